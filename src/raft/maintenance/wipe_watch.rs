//! Keeps the [facts about wipes](crate::health::wipes) current. The leader also finds the members and the backups whose wipe is overdue.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::Fault;
use quorate_storage::state::{State, Wiped};
use quorate_storage::{now, pulse};

use crate::core::{SharedBackupStatus, Warning, blocking};
use crate::health::{PeerContext, overview};
use crate::store::Raft;

const EVERY: Duration = Duration::from_secs(1);
/// A wipe is overdue after this many of its intervals: one for its turn, and one for its work.
const INTERVALS_MAX: u32 = 2;

/// The erasures in the state of this node.
pub struct Erasures {
    /// Log index of the newest one, or 0.
    pub last: u64,
    /// The last wipe of this node.
    pub wiped: Option<Wiped>,
}

impl Erasures {
    /// Blocking.
    pub fn read(context: &PeerContext, state: &State) -> Result<Erasures, Fault> {
        let (view, uuid) = (state.view(), context.dir.identity().node_uuid);
        Ok(Erasures {
            last: view.last_erasure()?.map_or(0, |last| last.index),
            // The wipe of the node that has sent a snapshot says nothing about the log of this one.
            wiped: view.wiped()?.filter(|wiped| wiped.node_uuid == uuid),
        })
    }
}

pub struct WipeWatch {
    pub context: Arc<PeerContext>,
    pub raft: Raft,
    pub state: State,
    pub backup_status: SharedBackupStatus,
}

impl WipeWatch {
    /// Works for as long as the node runs.
    pub async fn run(self) {
        let (mut read_at, mut erased, mut waits) = (None, 0, Waits::default());
        loop {
            // Only an entry can bring the first erasure.
            let applied = Some(self.state.applied().log_id);
            // Damage raises the alarm of the state. Any other failed read is repeated.
            if (erased > 0 || read_at != applied)
                && let Some(last) = self.read().await
            {
                (read_at, erased) = (applied, last);
                let late = self.late(erased, &mut waits);
                self.context.health.condition.lock().wipes.late = late;
            }
            pulse(EVERY).await;
        }
    }

    /// Reads the facts from the disk. Returns the log index of the newest erasure.
    async fn read(&self) -> Option<u64> {
        let (context, state) = (self.context.clone(), self.state.clone());
        let read = move || {
            let installed = context.snapshots.counters().installed.get();
            let Erasures { last, wiped } = Erasures::read(&context, &state).ok()?;
            // An interrupted transfer leaves files of another node behind.
            let wiped =
                wiped.filter(|_| matches!(context.snapshots.incoming().try_exists(), Ok(false)));
            let wipes = &mut context.health.condition.lock().wipes;
            (wipes.erased, wipes.installed) = (last, installed);
            wipes.clean = wiped.map_or(0, |wiped| wiped.index);
            Some(last)
        };
        blocking::run(read).await.ok()?
    }

    fn late(&self, erased: u64, waits: &mut Waits) -> Vec<Warning> {
        if erased == 0 || self.raft.server_metrics().borrow_watched().state != ServerState::Leader {
            *waits = Waits::default();
            return Vec::new();
        }
        let seen = self.raft.metrics().borrow_watched().clone();
        let limit = self.context.options.wipe_every * INTERVALS_MAX;
        let members = overview::clean_indexes(&self.context, &seen);
        waits.members.retain(|id, _| members.contains_key(id));
        let mut late = Vec::new();
        for (id, clean) in members {
            if waits
                .members
                .entry(id)
                .or_default()
                .observe(erased, clean, now())
                > limit
            {
                late.push(Warning::LateWipe(id));
            }
        }
        if let Some(backups) = &*self.backup_status.lock()
            && waits.backups.observe(erased, backups.clean_index, now()) > backups.wipe_max
        {
            late.push(Warning::LateBackupWipe(seen.id));
        }
        late
    }
}

#[derive(Default)]
struct Waits {
    members: BTreeMap<u64, Wait>,
    backups: Wait,
}

/// The oldest erasure that this leader has seen and that has not left a place, and when it saw it. The newest one would never become old
/// in a cluster that erases all day.
#[derive(Default)]
struct Wait(Option<(u64, Instant)>);

impl Wait {
    /// Returns for how long the place has been waited for, if it is `clean` up to this log index at `now`.
    fn observe(&mut self, erased: u64, clean: Option<u64>, now: Instant) -> Duration {
        self.0.take_if(|(index, _)| clean >= Some(*index));
        if clean >= Some(erased) {
            return Duration::ZERO;
        }
        now - self.0.get_or_insert((erased, now)).1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_erasures_neither_hide_a_late_wipe_nor_make_a_timely_one_late() {
        let (mut wait, start) = (Wait::default(), Instant::now());
        let mut waited = |erased, clean, second| {
            let now = start + Duration::from_secs(second);
            wait.observe(erased, clean, now).as_secs()
        };
        assert_eq!(waited(5, Some(0), 0), 0);
        assert_eq!(waited(9, None, 10), 10);
        assert_eq!(waited(12, Some(9), 20), 0);
        assert_eq!(waited(15, Some(9), 25), 5);
        assert_eq!(waited(15, Some(15), 99), 0);
    }
}
