//! Wipes this node: removes the bytes of erased personal values from all its files. Each node does this by itself, from its own state, so
//! one that was down catches up, and no leader is needed.
//!
//! | place | step |
//! |---|---|
//! | the log | begin a new segment, and have the [compactor](super::log_compactor) purge the earlier ones |
//! | the tables, damaged states | [`State::wipe`] |
//! | snapshots, staged files, checkpoints of backups | make a new snapshot, and wait until all earlier folders are gone |
//!
//! Only when all old files are deleted is the wipe recorded. After a crash it begins again.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_storage::state::{State, StateWipe, Wiped};
use quorate_storage::{directory, log, nanos, now, now_ns, pulse};

use crate::core::{DiskLevel, Faults, blocking};
use crate::health::PeerContext;
use crate::maintenance::shifts::Shifts;
use crate::maintenance::wipe_watch::Erasures;
use crate::store::log_store::written;

/// Time between two checks. It is shorter than the opening of a shift.
const EVERY: Duration = Duration::from_millis(500);
/// One customer is erased with many requests, which should not need two wipes.
const GATHERING: Duration = Duration::from_secs(10);
/// Pause after a failed wipe.
const PAUSE: Duration = Duration::from_secs(60);

/// Wipes one node.
#[derive(Clone)]
pub struct Wiper {
    pub context: Arc<PeerContext>,
    pub state: State,
    pub shifts: Shifts,
    pub faults: Faults,
}

/// A wipe that waits for the old files to leave.
struct Remains {
    state: StateWipe,
    /// The first segment of the log that stays.
    segment: u32,
    /// The folders beside the snapshots that can have the old tables.
    snapshots: Vec<PathBuf>,
    has_snapshot: bool,
}

impl Wiper {
    /// Works for as long as the node runs.
    pub async fn run(self) {
        let (condition, every) = (
            &self.context.health.condition,
            self.context.options.wipe_every,
        );
        let mut due_since = None;
        loop {
            pulse(EVERY).await;
            let is_pending = {
                let wipes = &condition.lock().wipes;
                wipes.erased > wipes.clean
            };
            if !is_pending {
                due_since = None;
                continue;
            }
            if now() - *due_since.get_or_insert_with(now) < GATHERING.min(every) {
                continue;
            }
            let wiped = self.wipe_if_due().await;
            condition.lock().wipes.purge_upto = None;
            if let Err(error) = wiped {
                tracing::warn!("cannot wipe erased values: {error:#}");
                tokio::time::sleep(PAUSE.min(every)).await;
            }
        }
    }

    /// The new files need space before the old ones leave.
    fn may_work(&self) -> bool {
        self.context.health.space.room() == DiskLevel::Enough && !self.faults.is_stopping()
    }

    async fn wipe_if_due(&self) -> anyhow::Result<()> {
        if !self.shifts.is_open() || !self.may_work() {
            return Ok(());
        }
        let (this, began) = (self.clone(), now());
        // This comes before all steps, because they miss the later erasures.
        let erasures = blocking::run(move || Erasures::read(&this.context, &this.state)).await??;
        if !is_due(&erasures, self.context.options.wipe_every, now_ns()) {
            return Ok(());
        }
        let Some(shift) = self.shifts.try_take() else {
            return Ok(());
        };
        let wiped = Wiped {
            index: erasures.last,
            node_uuid: self.context.dir.identity().node_uuid,
            time_ns: now_ns(),
        };
        written(|done| self.context.log.begin_segment(done)).await?;
        let this = self.clone();
        let Some(mut remains) = blocking::run(move || this.rewrite()).await?? else {
            return Ok(());
        };
        drop(shift);
        tracing::info!(
            index = wiped.index,
            "a wipe waits for the old log and snapshots to leave"
        );
        while !remains.state.is_void(&self.state) && !self.faults.is_stopping() {
            let (this, record) = (self.clone(), wiped.clone());
            let step = move || {
                this.step(&mut remains, &record)
                    .map(|is_done| (remains, is_done))
            };
            let (left, is_done) = blocking::run(step).await??;
            if is_done {
                let time_ms = (now() - began).as_millis();
                tracing::info!(index = wiped.index, "wiped erased values in {time_ms} ms");
                break;
            }
            remains = left;
            pulse(EVERY).await;
        }
        Ok(())
    }

    /// Rewrites the tables, and notes what must leave. Blocking.
    fn rewrite(&self) -> anyhow::Result<Option<Remains>> {
        let segment = self.context.log.last_segment();
        let Some(state) = self.state.wipe(&|| self.may_work())? else {
            return Ok(None);
        };
        // A folder exists before its checkpoint does, so a later one has only the new tables.
        let snapshots = directory::found(directory::paths(&self.context.dir.snapshots_dir()))?;
        Ok(Some(Remains {
            state,
            segment,
            snapshots: snapshots.unwrap_or_default(),
            has_snapshot: false,
        }))
    }

    /// Helps the `remains` to leave. If they are gone, records the wipe and returns true. Blocking.
    fn step(&self, remains: &mut Remains, wiped: &Wiped) -> anyhow::Result<bool> {
        let PeerContext {
            dir,
            health,
            log,
            snapshots,
            ..
        } = &*self.context;
        let upto = log.last_before(remains.segment);
        health.condition.lock().wipes.purge_upto = upto;
        // The log can be purged only up to the snapshot.
        if !remains.has_snapshot && self.state.applied().log_id.map(|id| id.index) >= upto {
            snapshots.make(&self.state)?;
            remains.has_snapshot = true;
        }
        remains
            .snapshots
            .retain(|path| path.try_exists().unwrap_or(true));
        let is_done = remains.has_snapshot
            && remains.snapshots.is_empty()
            && remains.state.is_complete()?
            && log::wipe_before(&dir.log_dir(), remains.segment)?;
        if is_done {
            directory::sync(&dir.snapshots_dir())?;
            remains.state.record(wiped)?;
        }
        Ok(is_done)
    }
}

/// Returns whether a wipe may begin at `now_ns`. The time of the last one is stored, so that restarts cause neither more nor fewer.
fn is_due(erasures: &Erasures, every: Duration, now_ns: u64) -> bool {
    match &erasures.wiped {
        // A clock that was far ahead must not postpone all wipes.
        Some(wiped) => {
            wiped.index < erasures.last && now_ns.abs_diff(wiped.time_ns) >= nanos(every)
        }
        None => erasures.last > 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wipe_needs_a_new_erasure_and_a_pause() {
        let due = |last, wiped: Option<(u64, u64)>, now_ns| {
            let wiped = wiped.map(|(index, time_ns)| Wiped {
                index,
                node_uuid: String::new(),
                time_ns,
            });
            is_due(&Erasures { last, wiped }, Duration::from_nanos(100), now_ns)
        };
        assert!(!due(0, None, 1000));
        assert!(due(7, None, 0));
        assert!(!due(7, Some((7, 500)), 1000));
        assert!(!due(8, Some((7, 500)), 599));
        assert!(due(8, Some((7, 500)), 600));
        assert!(due(8, Some((7, 9000)), 600));
    }
}
