//! Faults of processes and their clocks.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use quorate_test_support::random::Random;

use super::{Fault, Installed, Need, NotInstalled, minority, no_clocks, part, targets};
use crate::clocks::Clocks;
use crate::nodes::Nodes;

/// Nodes are killed (SIGKILL) and started again: at once, within a lease, after it, after elections.
pub(super) const KILL: Fault = Fault {
    name: "kill",
    says: "one, a minority, a majority or all nodes are killed and started again",
    install: kill,
    ..Fault::PLAIN
};

fn kill(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let chosen = targets(nodes, leader, random)?;
    for id in &chosen {
        nodes.kill(*id)?;
    }
    let lease = nodes.pace().election_max;
    let lasts = match random.below(4) {
        0 => Duration::ZERO,
        1 => part(lease, 50),
        2 => part(lease, 130),
        _ => part(lease, 300),
    };
    let killed = chosen.clone();
    Ok(Installed::on(chosen, lasts, move |nodes| {
        for id in killed {
            nodes.start(id)?;
        }
        Ok(())
    }))
}

/// Nodes stand still for less than a lease, a little more, or several elections; now and then a minority does for much
/// longer (SIGSTOP).
pub(super) const PAUSE: Fault = Fault {
    name: "pause",
    says: "nodes are frozen around the length of a lease, for several elections, now and then for long",
    install: pause,
    ..Fault::PLAIN
};

fn pause(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let lease = nodes.pace().election_max;
    let several = part(lease, 300);
    let lasts = match random.below(13) {
        0..3 => Duration::from_millis(200),
        3..6 => part(lease, 90),
        6..9 => part(lease, 110),
        9..12 => several,
        _ => nodes.longest_pause().max(several),
    };
    let chosen = match lasts > several {
        // The other nodes must remain a majority.
        true => minority(nodes, leader, random)?,
        false => targets(nodes, leader, random)?,
    };
    for id in &chosen {
        nodes.pause(*id, true)?;
    }
    let paused = chosen.clone();
    Ok(Installed {
        how: Some(format!("{} ms", lasts.as_millis())),
        ..Installed::on(chosen, lasts, move |nodes| {
            for id in paused {
                // Another fault may have ended it meanwhile.
                if nodes.is_running(id) {
                    nodes.pause(id, false)?;
                }
            }
            Ok(())
        })
    })
}

/// The wall clocks of a minority jump, by seconds up to a day, back or ahead, once or many times a second, and in the end to the
/// right time.
pub(super) const JUMPS: Fault = Fault {
    name: "jumps",
    says: "wall clocks of a minority jump by seconds, an hour, a day or a year, or back and forth all the time (libfaketime)",
    install: jumps,
    needs: &[Need::Clocks],
    ..Fault::PLAIN
};

/// How far, in seconds.
const DISTANCES: &[i64] = &[2, 30, 3600, 86_400, 365 * 86_400];

/// Between two jumps of a clock that jumps back and forth.
const STROBE: Duration = Duration::from_millis(50);

fn jumps(
    nodes: &mut Nodes,
    leader: Option<u64>,
    random: &mut Random,
) -> Result<Installed, NotInstalled> {
    let chosen = minority(nodes, leader, random)?;
    let clocks = nodes.clocks().ok_or_else(no_clocks)?.clone();
    let mut jumps = Vec::new();
    for id in &chosen {
        let jump = *random.pick(DISTANCES);
        jumps.push((*id, if random.percent(50) { jump } else { -jump }));
    }
    set(&clocks, &jumps, 1)?;
    let is_strobe = random.percent(40);
    let (stop, stopped) = mpsc::channel::<()>();
    let strobe = is_strobe.then(|| {
        let (clocks, jumps) = (clocks.clone(), jumps.clone());
        thread::spawn(move || strobe(&clocks, &jumps, &stopped))
    });
    let ahead: Vec<String> = jumps
        .iter()
        .map(|(_, jump)| format!("{jump:+} s"))
        .collect();
    let how = if is_strobe { "back and forth" } else { "once" };
    let lasts = Duration::from_millis(random.between(1200, 4000));
    Ok(Installed {
        how: Some(format!("{how}: {}", ahead.join(", "))),
        ..Installed::on(chosen, lasts, move |_| {
            drop(stop);
            if let Some(strobe) = strobe {
                let ended = strobe.join();
                ended
                    .map_err(|_| anyhow::anyhow!("the thread that moves the clocks panicked"))??;
            }
            set(&clocks, &jumps, 0)
        })
    })
}

/// Sets the offset of each clock to `times` its jump.
fn set(clocks: &Clocks, jumps: &[(u64, i64)], times: i64) -> anyhow::Result<()> {
    let mut jumps = jumps.iter();
    jumps.try_for_each(|(id, jump)| clocks.set_ahead(*id, jump * times))
}

/// Makes clocks jump back and forth until the sender of `stopped` is dropped.
fn strobe(
    clocks: &Clocks,
    jumps: &[(u64, i64)],
    stopped: &mpsc::Receiver<()>,
) -> anyhow::Result<()> {
    let mut times = 1;
    while stopped.recv_timeout(STROBE) == Err(RecvTimeoutError::Timeout) {
        times = 1 - times;
        set(clocks, jumps, times)?;
    }
    Ok(())
}
