//! Enforces the retention of the journal: the leader proposes truncations, and each node archives
//! the entries up to them. The storage decides what is due ([`State::next_truncation`],
//! [`State::archive_next`]).

use std::sync::Arc;
use std::time::Duration;

use quorate_machine::Command;
use quorate_storage::state::State;
use quorate_storage::{nanos, now, pulse};

use crate::core::{DiskLevel, Faults, Options, blocking};
use crate::health::Space;
use crate::maintenance::shifts::{HEAVY_BYTES, Shifts};
use crate::write::ticks::Ticker;

/// Number of ticks between two rounds.
const TICKS: u32 = 4;
/// Time between the choice of a truncation and its proposal.
const NOTICE: Duration = Duration::from_millis(500);
/// Pause after a failed attempt to archive entries.
const PAUSE: Duration = Duration::from_secs(10);

/// Truncates and archives the journal on one node.
pub struct ArchiveTask {
    pub state: State,
    pub ticker: Arc<Ticker>,
    pub shifts: Shifts,
    pub space: Space,
    pub faults: Faults,
    pub options: Options,
}

impl ArchiveTask {
    /// Works for as long as the node runs.
    pub async fn run(self) {
        loop {
            if !self.archive().await {
                pulse(self.options.tick * TICKS).await;
            }
            self.propose_truncation().await;
        }
    }

    /// Archives the entries up to the next truncation. Returns whether there was one, and it did not have to wait for the shift of
    /// this node.
    async fn archive(&self) -> bool {
        let (state, faults, began) = (self.state.clone(), self.faults.clone(), now());
        // Archiving needs space before it frees any, and the log must have the rest of a full disk.
        let space = self.space.clone();
        let goes_on = move || !faults.is_stopping() && space.room() < DiskLevel::Full;
        let (shifts, is_short) = (self.shifts.clone(), self.space.room() > DiskLevel::Enough);
        let archived = blocking::run(move || {
            let next = state.next_archiving()?;
            if next.bytes < HEAVY_BYTES {
                return state.archive_next(&goes_on);
            }
            let shift = shifts.try_take();
            if shift.is_none() && !next.is_urgent && !is_short {
                return Ok(false);
            }
            state.archive_next(&goes_on)
        })
        .await;
        let archived = archived.map_err(|error| error.to_string());
        match archived.and_then(|archived| archived.map_err(|fault| fault.to_string())) {
            Ok(false) => false,
            Ok(true) => {
                tracing::info!(
                    "closed a part of the journal in {} ms",
                    (now() - began).as_millis()
                );
                true
            }
            // If the state is damaged, its alarm stops the node. Otherwise, nothing is lost, and the disk may have room again later.
            Err(why) => {
                tracing::warn!("cannot close a part of the journal, so it keeps growing: {why}");
                tokio::time::sleep(PAUSE).await;
                false
            }
        }
    }

    /// Proposes a truncation if this node leads and one is due.
    async fn propose_truncation(&self) {
        // This entry does not pass the queue, so it must itself wait until the cluster version has been raised.
        let is_known =
            self.state.cluster_version() >= Command::Truncation { last: 0 }.cluster_version();
        let Some(now_ns) = self.ticker.now().filter(|_| is_known) else {
            return;
        };
        let (state, pause_ns) = (self.state.clone(), nanos(self.options.truncation_every));
        let is_short = self.space.room() > DiskLevel::Enough;
        // A read that fails because of damage has raised the alarm of the state. Any other read is repeated in the next round.
        if let Ok(Ok(Some(last))) =
            blocking::run(move || state.next_truncation(now_ns, pause_ns, is_short)).await
        {
            // After an outage, entries can be old when they are applied. A running export must still get its turn to read them.
            tokio::time::sleep(NOTICE).await;
            let commands = [Command::Truncation { last }];
            // Without a majority, the response may never come, and this node may have its own work meanwhile.
            let _ = tokio::time::timeout(PAUSE, self.ticker.propose(&commands, now_ns)).await;
        }
    }
}
