//! A voter must not forget acknowledged writes because its log is corrupt.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_checkers::history::Level;
use quorate_test_support::http::LazyConnection;
use quorate_test_support::wait::try_wait_for;

use super::probe::{Probe, ms};
use super::{Scenario, Stage, Tried};
use crate::PATIENCE;
use crate::corruption::harm::Harm;

/// Values that the third node does not get.
const WRITES: usize = 30;

/// Only one voter and the leader have the newest writes. A bit flips in the log of that voter, and
/// the leader is isolated.
///
/// If the voter treated the corruption as the end of its log, it would elect a leader with the
/// third node, and acknowledged writes would be lost. It must therefore refuse to start. After its
/// log is restored, only this voter can win the first election.
pub(super) const AMNESIA: Scenario = Scenario {
    name: "amnesia",
    says: "a bit flips in what only a voter and the leader have, the voter restarts, and the leader is cut off",
    attempt: amnesia,
    ..Scenario::PLAIN
};

fn amnesia(stage: &mut Stage) -> anyhow::Result<Tried> {
    let (leader, others) = stage.cast()?;
    let (short, harmed) = (others[0], others[1]);
    let probe = stage.probe(leader)?;
    stage.partition(&[(leader, short), (harmed, short)]);
    let before = Written::of(&stage.nodes.data_dir(harmed))?;
    let (target, mut connection) = (stage.target(leader), LazyConnection::default());
    let acked = (0..WRITES).filter_map(|_| probe.write(target, &mut connection));
    if acked.count() < WRITES / 2 {
        stage.heal()?;
        return Ok(Tried::skipped("the leader did not go on with one voter"));
    }
    stage.partition(&[(leader, harmed)]);
    let readers = [short, harmed].map(|id| stage.target(id));
    let played = thread::scope(|scope| {
        for reader in readers {
            let probe = &probe;
            scope.spawn(move || probe.keep_reading(reader, Level::Leader));
        }
        let played = forget(stage, &probe, (short, harmed), &before);
        probe.stop();
        played
    })?;
    let healed = stage.heal();
    let seen = probe.seen();
    // With a lost write, the nodes may not become ready again. That is not the finding.
    if seen.stale.is_none() {
        healed?;
    }
    Ok(Tried {
        skipped: None,
        is_set: played.is_refused,
        is_reached: seen.reads > 0,
        told: format!(
            "{}, then read without the leader after {}",
            played.outcome,
            ms(played.served)
        ),
        stale: seen.stale,
    })
}

/// The outcome of the flip.
struct Played {
    /// The node refused to start, and nobody answered a read.
    is_refused: bool,
    outcome: String,
    /// From the start with the log as it was to the first read.
    served: Duration,
}

/// Restarts `harmed` with a flipped bit in its newest writes, connected to `short` alone; and then with the true log.
fn forget(
    stage: &mut Stage,
    probe: &Probe,
    (short, harmed): (u64, u64),
    before: &Written,
) -> anyhow::Result<Played> {
    let random = &mut stage.random;
    let bit = u8::try_from(random.below(8))?;
    let nodes = &mut stage.nodes;
    nodes.rot(harmed, |home| before.flip_after(home, bit))?;
    nodes.net.heal(&[(short, harmed), (harmed, short)], true)?;
    let is_served = || probe.seen().reads > 0;
    try_wait_for("the node refuses or serves", PATIENCE, || {
        nodes.look_for_dead()?;
        Ok((!nodes.is_running(harmed) || is_served()).then_some(()))
    })?;
    let is_refused = !is_served();
    let outcome = nodes.cure(harmed)?;
    let start = Instant::now();
    try_wait_for("the two serve", PATIENCE, || Ok(is_served().then_some(())))?;
    Ok(Played {
        is_refused,
        outcome,
        served: start.elapsed(),
    })
}

/// How far the log of a node is written.
struct Written {
    segment: PathBuf,
    bytes: usize,
}

impl Written {
    fn of(home: &Path) -> anyhow::Result<Written> {
        let segments = fs::read_dir(home.join("log"))?.map(|entry| Ok(entry?.path()));
        let mut segments = segments.collect::<anyhow::Result<Vec<PathBuf>>>()?;
        segments.retain(|path| path.extension().is_some_and(|kind| kind == "log"));
        let segment = segments.into_iter().max().context("a log has a segment")?;
        let last = fs::read(&segment)?.iter().rposition(|byte| *byte != 0);
        let bytes = last.map_or(0, |last| last + 1);
        Ok(Written { segment, bytes })
    }

    /// A flip in the middle of the newest writes.
    fn flip_after(&self, home: &Path, bit: u8) -> anyhow::Result<Harm> {
        let now = Written::of(home)?;
        let from = match now.segment == self.segment {
            true => self.bytes,
            false => 0,
        };
        let bytes = fs::read(&now.segment)?;
        // Between two records there may be nothing.
        let middle = from + (now.bytes - from) / 2;
        let written = bytes[middle..].iter().position(|byte| *byte != 0);
        Ok(Harm::Flip {
            file: now.segment.strip_prefix(home)?.display().to_string(),
            byte: middle + written.context("nothing was written since")?,
            bit,
        })
    }
}
