//! Keeps the journal within its window: the leader proposes cuts, and each node closes the entries up to them. The storage decides what is
//! due ([`State::next_cut`], [`State::close_next`]).

use std::sync::Arc;
use std::time::Duration;

use crate::machine::{Command, entry};
use crate::raft::core::{DiskLevel, Faults, Options, blocking};
use crate::raft::health::Space;
use crate::raft::store::Snapshots;
use crate::raft::write::ticks::{self, Ticker};
use crate::storage::state::State;
use crate::storage::{nanos, now};

/// Number of ticks between two rounds.
const TICKS: u32 = 4;
/// Time between the choice of a cut and its proposal.
const NOTICE: Duration = Duration::from_millis(500);
/// Pause after a failed attempt to close entries.
const PAUSE: Duration = Duration::from_secs(10);
/// A check of the snapshot looks at each of its files, so a large snapshot is checked less often.
const PAUSE_PER_FILE: Duration = Duration::from_millis(1);
/// A snapshot of this age is renewed for less space. Under load, the next regular snapshot usually comes earlier.
const SNAPSHOT_AGE: Duration = Duration::from_secs(60);
/// No snapshot is made to free fewer bytes.
const STALE_BYTES: u64 = 16 << 20;

/// Cuts and closes the journal on one node.
pub struct Closer {
    pub state: State,
    pub ticker: Arc<Ticker>,
    pub snapshots: Snapshots,
    pub space: Space,
    pub faults: Faults,
    pub options: Options,
}

impl Closer {
    /// Works for as long as the node runs.
    pub async fn run(self) {
        // Both closing and a snapshot can take many seconds, and the disk fills while one waits for the other.
        tokio::join!(self.keep_window(), self.keep_snapshot_fresh());
    }

    async fn keep_window(&self) {
        loop {
            if !self.close().await {
                tokio::time::sleep(self.options.tick * TICKS).await;
            }
            self.cut().await;
        }
    }

    /// Closes the entries up to the next cut. Returns whether there was one.
    async fn close(&self) -> bool {
        let (state, faults, began) = (self.state.clone(), self.faults.clone(), now());
        // Closing needs space before it frees any, and the log must have the rest of a full disk.
        let space = self.space.clone();
        let goes_on = move || !faults.is_stopping() && space.room() < DiskLevel::Full;
        let closed = blocking::run(move || state.close_next(&goes_on)).await;
        let closed = closed.map_err(|error| error.to_string());
        match closed.and_then(|closed| closed.map_err(|fault| fault.what)) {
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

    /// Proposes a cut if this node leads and one is due.
    async fn cut(&self) {
        // A node of an earlier release would stop at a cut.
        let is_known = self.state.level() >= Command::Cut { last: 0 }.level();
        let Some(now_ns) = self.ticker.now().filter(|_| is_known) else {
            return;
        };
        let (state, pause_ns) = (self.state.clone(), nanos(self.options.cut_every));
        let is_short = self.space.room() > DiskLevel::Enough;
        // A read that fails because of damage has raised the alarm of the state. Any other read is repeated in the next round.
        if let Ok(Ok(Some(last))) =
            blocking::run(move || state.next_cut(now_ns, pause_ns, is_short)).await
        {
            // After an outage, entries can be old when they are applied. A running export must still get its turn to read them.
            tokio::time::sleep(NOTICE).await;
            let entry = entry::assemble(&[Command::Cut { last }], now_ns);
            // Without a majority, the answer may never come, and this node may have its own work meanwhile.
            let _ = tokio::time::timeout(PAUSE, ticks::propose(&self.ticker.raft, entry)).await;
        }
    }

    /// Makes a new snapshot whenever the current one keeps many files on the disk that were deleted or moved.
    async fn keep_snapshot_fresh(&self) {
        let mut seen = (now(), self.snapshots.last());
        loop {
            let current = self.snapshots.current();
            let files = current.map_or(0, |current| current.snapshot.manifest.files.len());
            let pause = PAUSE_PER_FILE.saturating_mul(files.try_into().unwrap_or(u32::MAX));
            tokio::time::sleep(pause.max(self.options.tick * TICKS)).await;
            if self.snapshots.last() != seen.1 {
                seen = (now(), self.snapshots.last());
            }
            let is_old = now() - seen.0 >= SNAPSHOT_AGE;
            let is_short = self.space.room() > DiskLevel::Enough;
            let much = self.options.snapshots.log_bytes / 2;
            let (state, snapshots) = (self.state.clone(), self.snapshots.clone());
            let renew = move || {
                let is_stale = snapshots.current().is_some_and(|current| {
                    let (manifest, dir) = (&current.snapshot.manifest, &current.snapshot.path);
                    // A snapshot must read all new files, so the space that it frees must pay for that.
                    let least = match (is_old, is_short) {
                        (false, _) => much.max(manifest.bytes() / 4),
                        (true, false) => manifest.bytes() / 10,
                        (true, true) => 0,
                    };
                    manifest.stale_bytes(dir) >= least.max(STALE_BYTES)
                });
                is_stale
                    .then(|| snapshots.make(&state).map(drop))
                    .transpose()
            };
            if let Err(error) = blocking::io(renew).await {
                tracing::warn!(
                    "cannot make a snapshot, so deleted files stay on the disk: {error}"
                );
                tokio::time::sleep(SNAPSHOT_AGE).await;
            }
        }
    }
}
