//! A leader must not answer from a lease that is over: after it was suspended, or when its clock runs slowly.

use std::thread;
use std::time::{Duration, Instant};

use quorate_checkers::history::Level;
use quorate_test_support::http::{self, LazyConnection};

use super::probe::ms;
use super::{Scenario, Stage, Tried};

/// The number of reads that queue at the frozen leader.
const WAITING: u32 = 12;
/// How long they wait.
const PATIENCE: Duration = Duration::from_secs(8);

/// The leader is frozen for longer than its lease, while reads queue in its sockets.
///
/// It is also cut off. Otherwise a message of the new leader often arrives before the reads, and the lease decides nothing.
pub(super) const PAUSED_LEADER: Scenario = Scenario {
    name: "paused-leader",
    says: "the leader is frozen beyond its lease, others lead and write, and it wakes up to reads that waited for it",
    attempt: paused_leader,
    ..Scenario::PLAIN
};

fn paused_leader(stage: &mut Stage) -> anyhow::Result<Tried> {
    let (leader, others) = stage.cast()?;
    let probe = stage.probe(leader)?;
    let reader = stage.target(leader);
    let writers: Vec<_> = others.iter().map(|id| stage.target(*id)).collect();
    // The trial, the election and the first write of the new leader take about ten round trips.
    let frozen = stage.part(200) + stage.chance(stage.part(100)) + stage.round_trip * 10;
    let after = |number: u32| frozen * number / WAITING;
    let probe_at = |level: Level, after: Duration| {
        let probe = &probe;
        move || {
            let mut connection = LazyConnection::default();
            thread::sleep(after);
            probe.read(reader, &mut connection, level, PATIENCE);
        }
    };
    let last_read_at = thread::scope(|scope| -> anyhow::Result<_> {
        for _ in 0..2 {
            scope.spawn(|| probe.keep_reading(reader, Level::Lease));
        }
        for writer in &writers {
            scope.spawn(|| probe.keep_writing(*writer));
        }
        let played = (|| {
            thread::sleep(Duration::from_millis(50));
            let began = Instant::now();
            stage.nodes.pause(leader, true)?;
            stage.partition(&[(leader, others[0]), (leader, others[1])]);
            let last_read_at = probe.now() + after(WAITING - 1);
            for number in 0..WAITING {
                let level = if number % 4 == 0 {
                    Level::Leader
                } else {
                    Level::Lease
                };
                scope.spawn(probe_at(level, after(number)));
            }
            thread::sleep(frozen.saturating_sub(began.elapsed()));
            stage.nodes.pause(leader, false)?;
            thread::sleep(Duration::from_millis(400));
            Ok(last_read_at)
        })();
        probe.stop();
        // The scope ends with the last read, and a correct leader answers none while it is cut off.
        stage.heal()?;
        played
    })?;
    let seen = probe.seen();
    let led = seen.led_by_another(leader, Duration::ZERO);
    Ok(Tried {
        skipped: None,
        is_set: true,
        // Only a read that began after a write of the new leader can be stale.
        is_reached: led.is_some_and(|led| led < last_read_at),
        told: format!("frozen for {}, {} reads answered", ms(frozen), seen.reads),
        stale: seen.stale,
    })
}

/// The node whose clock is slow.
const SLOW: u64 = 1;

/// One voter was cut off first and wants to be elected; the other one's promise ends early by its fast clock.
pub(super) const FAST_FOLLOWERS: Scenario = Scenario {
    name: "fast-followers",
    says: "a leader with a slow clock is cut off from voters with fast ones, of whom one wanted to lead before (libfaketime)",
    rates: &[81, 119, 119],
    attempt: fast_followers,
    ..Scenario::PLAIN
};

fn fast_followers(stage: &mut Stage) -> anyhow::Result<Tried> {
    let (leader, others) = stage.cast()?;
    if leader != SLOW {
        return Ok(let_slow_lead(stage, leader));
    }
    let probe = stage.probe(leader)?;
    let (early, late) = (others[0], others[1]);
    stage.partition(&[(leader, early)]);
    // After a lease without messages, the node asks for votes. It repeats this at intervals of half a lease to a whole one. The
    // random wait ends at any moment of such an interval.
    let wait = stage.part(200) + stage.chance(stage.part(75));
    thread::sleep(wait);
    if stage.nodes.leader().map(|(id, _)| id) != Some(leader) {
        stage.heal()?;
        return Ok(Tried::skipped("another node leads before it began"));
    }
    let reader = stage.target(leader);
    let writers = [stage.target(early), stage.target(late)];
    let window = stage.part(160);
    let partitioned_at = thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| probe.keep_reading(reader, Level::Lease));
        }
        for writer in writers {
            let probe = &probe;
            scope.spawn(move || probe.keep_writing(writer));
        }
        let (partitioned_at, since) = (probe.now(), Instant::now());
        stage.partition(&[(leader, late)]);
        thread::sleep(window.saturating_sub(since.elapsed()));
        probe.stop();
        partitioned_at
    });
    stage.heal()?;
    let seen = probe.seen();
    let led = seen.led_by_another(leader, partitioned_at);
    Ok(Tried {
        skipped: None,
        is_set: true,
        // The clock of the old leader is slow. In this time, its lease had not ended on that clock.
        is_reached: led.is_some_and(|led| led < stage.lease() * 100 / 81),
        told: seen.told(leader, partitioned_at),
        stale: seen.stale,
    })
}

/// Transfers the leadership to the node with the slow clock.
fn let_slow_lead(stage: &Stage, leader: u64) -> Tried {
    let (body, path) = (format!("{{\"to\":{SLOW}}}"), "/v1/cluster/leader/transfer");
    let limit = Duration::from_secs(5);
    // The next try shows whether the transfer succeeded.
    let _ = http::ask(stage.target(leader).1, "POST", path, &body, limit);
    Tried::skipped("the node with the slow clock did not lead")
}
