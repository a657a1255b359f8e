//! Scrubbing regularly reads the whole state and the whole log again, at a limited rate. It can thereby find damage on the disk
//! while other nodes still have an intact copy of the data. If the state is damaged, the node stops, and its next start restores
//! the state ([`crate::recovery::repair`]). If the log is damaged, the node stops for good. If only a snapshot is damaged,
//! a new one replaces it.
//!
//! A snapshot that fails on its way to a peer is replaced at once, without waiting for a round, because the peer may be needed for
//! a majority. An extra round then checks the rest.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_machine::Fault;
use quorate_storage::log::Log;
use quorate_storage::metrics::{CounterFamily, IntCounter, Metrics, counter};
use quorate_storage::now;
use tokio::sync::Notify;

use crate::core::{Faults, ScrubOptions, blocking, stops_for};
use crate::store::{SnapshotDir, Snapshots, StateStore};

/// Delay of the first round after the start of the node, unless the regular interval is shorter. The start itself already reads a
/// lot of data.
const FIRST: Duration = Duration::from_secs(600);

/// While the rate limit delays a round, the scrubber checks at least this often whether the node is stopping.
const STOP_POLL: Duration = Duration::from_millis(250);

/// Pause after a failed attempt to replace a damaged snapshot.
const REPLACE_PAUSE: Duration = Duration::from_secs(2);

/// Counters of scrubbing. Clones share them.
#[derive(Clone, Debug)]
pub struct ScrubCounters {
    pub rounds: IntCounter,
    pub state_bytes: IntCounter,
    pub log_bytes: IntCounter,
    pub findings: IntCounter,
}

impl Default for ScrubCounters {
    fn default() -> ScrubCounters {
        let mut bytes = CounterFamily::new(
            "quorate_scrub_bytes_total",
            "Bytes read to check the log, and the state with the snapshot, for damage.",
            ["part"],
        );
        ScrubCounters {
            rounds: counter(
                "quorate_scrub_rounds_total",
                "Complete checks of state and log that found no damage.",
            ),
            state_bytes: bytes.create(["state"]),
            log_bytes: bytes.create(["log"]),
            findings: counter(
                "quorate_scrub_findings_total",
                "Damaged files found. The node stops if its state or log is damaged.",
            ),
        }
    }
}

impl ScrubCounters {
    /// Adds the counters to `page`.
    pub fn show(&self, page: &mut Metrics) {
        page.add([&self.rounds]);
        page.add([&self.state_bytes, &self.log_bytes]);
        page.add([&self.findings]);
    }
}

/// Scrubs the files of one node. Clones share the counters.
#[derive(Clone)]
pub struct Scrubber {
    pub log: Log,
    pub state: Arc<dyn StateStore>,
    pub snapshots: Snapshots,
    pub options: ScrubOptions,
    pub faults: Faults,
    pub counters: ScrubCounters,
}

impl Scrubber {
    /// Runs as long as the node.
    pub async fn run(mut self) {
        let is_regular = self.options.rate > 0;
        if !is_regular {
            self.options.rate = ScrubOptions::default().rate;
        }
        let extra_round = Notify::new();
        // A round can take hours, so the replacement of a snapshot runs beside it.
        tokio::select! {
            biased;
            never = self.keep_replacing(&extra_round) => match never {},
            never = self.keep_scrubbing(is_regular, &extra_round) => match never {},
        }
    }

    /// Runs one round after another if they are regular, and one whenever `extra_round` asks for it.
    async fn keep_scrubbing(&self, is_regular: bool, extra_round: &Notify) -> Infallible {
        let mut next = now() + self.options.every.min(FIRST);
        loop {
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(next.into()), if is_regular => {}
                () = extra_round.notified() => {}
            }
            next = now() + self.options.every;
            let round = self.clone();
            if let Err(error) = blocking::run(move || round.round()).await {
                self.faults.report(&error.to_string());
            }
        }
    }

    /// Replaces the current snapshot whenever one of its files has failed on the way to a peer.
    async fn keep_replacing(&self, extra_round: &Notify) -> Infallible {
        loop {
            self.snapshots.transfers().damage_noted().await;
            let mut has_failed = false;
            while let Some(damaged) = self.snapshots.damaged() {
                if !has_failed && let Some((_, why)) = damaged.damage() {
                    self.note_damaged_snapshot(why);
                }
                let this = self.clone();
                if let Err(error) = blocking::io(move || this.replace(&damaged)).await {
                    if !std::mem::replace(&mut has_failed, true) {
                        tracing::error!("cannot replace the damaged snapshot yet: {error}");
                    }
                    tokio::time::sleep(REPLACE_PAUSE).await;
                }
            }
            extra_round.notify_one();
        }
    }

    /// Makes a snapshot in the place of the `damaged` one. Blocking.
    fn replace(&self, damaged: &SnapshotDir) -> io::Result<()> {
        // The new snapshot would have the same file if that belongs to the state.
        if let Some((file, _)) = damaged.damage()
            && let Err(fault) = self.state.check_shared(&damaged.path, file)
        {
            let why = reason_to_stop(fault);
            self.faults.report(&why);
            return Err(io::Error::other(why));
        }
        // The hashes of the other tables are taken over. That is fast, and they can still show damage.
        self.snapshots.make(&*self.state).map(drop)
    }

    fn note_damaged_snapshot(&self, problem: &str) {
        self.counters.findings.inc();
        tracing::error!("the snapshot of this node is damaged and will be made again: {problem}");
    }

    /// Runs one round. Reports a damaged state or log as a fault, and replaces a damaged snapshot with a new one. Blocking.
    pub fn round(&self) {
        let began = now();
        if let Err(why) = self.state().and_then(|()| self.log()) {
            if !self.faults.is_stopping() {
                self.counters.findings.inc();
                self.faults.report(&why);
            }
            return;
        }
        self.counters.rounds.inc();
        let seconds = now().duration_since(began).as_secs();
        tracing::info!(seconds, "checked the state and the log: no damage found");
    }

    fn state(&self) -> Result<(), String> {
        let current = self.snapshots.current().map(|current| current.snapshot);
        let manifest = current.as_ref().map(|held| held.manifest.clone());
        // A round can take hours. It must not keep the files of the snapshot on the disk after a newer one has replaced it.
        let path = current.map(|held| held.path.clone());
        let snapshot = path.as_deref().zip(manifest.as_ref());
        let mut pace = self.pace(&self.counters.state_bytes);
        let scrubbed = self.state.scrub(snapshot, &mut pace);
        let problems = scrubbed.map_err(reason_to_stop)?;
        for problem in &problems {
            self.note_damaged_snapshot(problem);
        }
        if problems.is_empty() {
            return Ok(());
        }
        let made = self.snapshots.make_afresh(&*self.state);
        made.map(drop).map_err(|error| {
            format!("cannot make a new snapshot to replace the damaged one: {error}")
        })
    }

    fn log(&self) -> Result<(), String> {
        let mut pace = self.pace(&self.counters.log_bytes);
        self.log.scrub(&mut pace).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => format!(
                "the log is damaged: {error}. Set the data directory aside and rejoin with a new node id (quorate node \
                 replace)"
            ),
            _ => format!("the log cannot be read: {error}"),
        })
    }

    /// Returns a function that is called after each read with the number of bytes. The function adds this number to `read`, and
    /// waits for as long as the rate limit requires. It returns `false` if the node is stopping, which ends the round.
    fn pace(&self, read: &IntCounter) -> impl FnMut(u64) -> bool {
        let mut due = now();
        move |bytes| {
            read.inc_by(bytes);
            due = turn(due, now(), bytes, self.options.rate);
            while let Some(left) = due
                .checked_duration_since(now())
                .filter(|left| !left.is_zero())
            {
                if self.faults.is_stopping() {
                    return false;
                }
                std::thread::sleep(left.min(STOP_POLL));
            }
            !self.faults.is_stopping()
        }
    }
}

fn reason_to_stop(fault: Fault) -> String {
    match fault {
        Fault::Corrupt(what) => stops_for(&what),
        Fault::Fatal(what) => what,
    }
}

/// Returns the time when the next bytes may be read, if `bytes` bytes were read at `now`. `due` is the previous result.
fn turn(due: Instant, now: Instant, bytes: u64, rate: u64) -> Instant {
    due.max(now) + Duration::from_secs_f64(bytes as f64 / rate as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_kept_without_bursts() {
        let start = now();
        let next = turn(start, start, 500, 1000);
        assert_eq!(next - start, Duration::from_millis(500));
        assert_eq!(turn(next, start, 500, 1000) - start, Duration::from_secs(1));
        let later = start + Duration::from_secs(60);
        assert_eq!(
            turn(next, later, 1000, 1000) - later,
            Duration::from_secs(1)
        );
    }
}
