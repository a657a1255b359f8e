//! CPU time, from the clocks of the processes.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nix::time::clock_getcpuclockid;
use nix::unistd::{Pid, getpid};

/// Clock ticks a second in `/proc`, on every Linux system.
const TICKS: f64 = 100.0;
/// Time for which servers must be quiet to count as idle.
const QUIET: Duration = Duration::from_millis(300);
/// Longest wait for idle servers.
const PATIENCE: Duration = Duration::from_secs(60);

/// The processes of a system. Their children count too.
#[derive(Clone, Debug)]
pub(crate) struct Servers {
    pub(crate) pids: Vec<i32>,
    /// The cores that they use without clients. This differs too much between systems and machines
    /// for a fixed limit.
    pub(crate) idle_cores: f64,
}

/// Returns the CPU time of a process and its children, in seconds.
fn seconds_of(pid: i32) -> Result<f64> {
    let own = Duration::from(clock_getcpuclockid(Pid::from_raw(pid))?.now()?);
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The name of the program is in brackets and may contain spaces.
    let (_, fields) = stat.rsplit_once(") ").context("no name in /proc")?;
    let ended_children = fields.split(' ').skip(13).take(2).map(str::parse::<f64>);
    let ended_children = ended_children.sum::<Result<f64, _>>()? / TICKS;
    let children = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"))?;
    // A child can end meanwhile.
    let children = children
        .split_whitespace()
        .filter_map(|id| seconds_of(id.parse().ok()?).ok());
    Ok(own.as_secs_f64() + ended_children + children.sum::<f64>())
}

fn seconds_of_all(pids: &[i32]) -> Result<f64> {
    let of =
        |&pid: &i32| seconds_of(pid).with_context(|| format!("reading the clock of process {pid}"));
    pids.iter().map(of).sum()
}

/// Returns the cores that these processes use in the next moment.
fn cores_of(pids: &[i32], length: Duration) -> Result<f64> {
    let (before, begun) = (seconds_of_all(pids)?, Instant::now());
    sleep(length);
    Ok((seconds_of_all(pids)? - before) / begun.elapsed().as_secs_f64())
}

/// Returns the cores that processes without clients use. It takes the quietest of three seconds,
/// because their start may have left work.
pub(crate) fn idle_cores(pids: &[i32]) -> Result<f64> {
    let second = || cores_of(pids, Duration::from_secs(1));
    Ok(second()?.min(second()?).min(second()?))
}

/// Waits until the work that a load has left is done, such as compactions.
pub(crate) fn wait_until_idle(systems: &[&Servers]) -> Result<()> {
    let pids: Vec<i32> = systems.iter().flat_map(|each| each.pids.clone()).collect();
    let base: f64 = systems.iter().map(|each| each.idle_cores).sum();
    let begun = Instant::now();
    // The margin covers periodic work, which falls unevenly into such short times.
    while cores_of(&pids, QUIET)? > base * 1.5 + 0.05 {
        if begun.elapsed() > PATIENCE {
            eprintln!("peers: the servers are still busy, so some of their CPU time is missing");
            break;
        }
    }
    Ok(())
}

/// Returns the CPU time of the whole machine in seconds, with the time that a hypervisor took.
fn machine_seconds() -> Result<f64> {
    const BUSY_COLUMNS: [usize; 6] = [1, 2, 3, 6, 7, 8];
    let stat = fs::read_to_string("/proc/stat")?;
    let columns = stat.split_whitespace().enumerate().take(9);
    let busy = columns.filter(|(column, _)| BUSY_COLUMNS.contains(column));
    let ticks = busy.map(|(_, ticks)| ticks.parse::<f64>());
    Ok(ticks.sum::<Result<f64, _>>()? / TICKS)
}

/// All clocks at one moment, in seconds.
#[derive(Debug)]
pub(crate) struct Clocks {
    at: Instant,
    systems: Vec<f64>,
    generator: f64,
    machine: f64,
}

/// The CPU time between two readings of the clocks.
#[derive(Debug)]
pub(crate) struct Usage {
    pub(crate) elapsed: Duration,
    /// Seconds for each system.
    pub(crate) systems: Vec<f64>,
    /// The cores that other programs used.
    pub(crate) other_cores: f64,
}

impl Clocks {
    pub(crate) fn read(systems: &[&Servers]) -> Result<Clocks> {
        let each = systems.iter().map(|each| seconds_of_all(&each.pids));
        Ok(Clocks {
            at: Instant::now(),
            systems: each.collect::<Result<_>>()?,
            generator: seconds_of(getpid().as_raw())?,
            machine: machine_seconds()?,
        })
    }

    pub(crate) fn since(&self, before: &Clocks) -> Usage {
        let elapsed = self.at - before.at;
        let pairs = self.systems.iter().zip(&before.systems);
        let systems: Vec<f64> = pairs.map(|(now, before)| now - before).collect();
        let ours = systems.iter().sum::<f64>() + self.generator - before.generator;
        let other = (self.machine - before.machine - ours).max(0.0);
        Usage {
            elapsed,
            systems,
            other_cores: other / elapsed.as_secs_f64(),
        }
    }
}

impl Usage {
    /// Returns the CPU time of the system at `place`, without its base load while it had no clients.
    /// Otherwise its cost would grow with the number of systems that take turns.
    pub(crate) fn for_load(&self, place: usize, servers: &Servers, loaded: Duration) -> f64 {
        let unloaded = self.elapsed.saturating_sub(loaded);
        self.systems[place] - servers.idle_cores * unloaded.as_secs_f64()
    }
}
