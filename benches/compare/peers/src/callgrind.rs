//! Reads the counters of running processes under callgrind. It takes the totals of each process, so
//! it needs no names of functions, which differ between versions.

use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};

/// The counters of one or more processes since their start.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Counters {
    pub(crate) instructions: u64,
    pub(crate) system_calls: u64,
}

/// Sends a command to all these processes at once, and returns their answers.
fn ask(pids: &[i32], command: &str) -> Result<Vec<String>> {
    let spawn = |pid: &i32| {
        // Without a wait, vgdb needs no right to trace the process. The timers of a node wake it.
        Command::new("vgdb")
            .arg(format!("--pid={pid}"))
            .args(["--max-invoke-ms=0", "--cmd-time-out=120"])
            .args(command.split(' '))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
    };
    let asked: Result<Vec<Child>, _> = pids.iter().map(spawn).collect();
    let answer = |vgdb: Child| {
        let output = vgdb.wait_with_output()?;
        let complaint = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "vgdb failed: {}", complaint.trim());
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    };
    asked
        .context("running vgdb of valgrind")?
        .into_iter()
        .map(answer)
        .collect()
}

/// Begins to count, unless the processes already do. Before, they run several times faster.
pub(crate) fn start(pids: &[i32]) -> Result<()> {
    ask(pids, "instrumentation on").map(drop)
}

/// Returns the sum of the counters for each group of processes.
pub(crate) fn read(groups: &[&[i32]]) -> Result<Vec<Counters>> {
    let mut answers = ask(&groups.concat(), "status internal")?.into_iter();
    let mut sums = vec![Counters::default(); groups.len()];
    for (sum, pids) in sums.iter_mut().zip(groups) {
        for (&pid, status) in pids.iter().zip(&mut answers) {
            let context = || format!("asking callgrind in process {pid}");
            sum.instructions += total(&status, "Ir").with_context(context)?;
            sum.system_calls += total(&status, "sysCount").with_context(context)?;
        }
    }
    Ok(sums)
}

/// Returns the sum of an event over all threads.
fn total(status: &str, event: &str) -> Result<u64> {
    let names = status.lines().find_map(|line| line.strip_prefix("events:"));
    let column = names.and_then(|names| names.split_whitespace().position(|name| name == event));
    let column = column.with_context(|| format!("{event} is not counted"))?;
    let mut sum = 0;
    for line in status.lines() {
        // The lines for the frames of a stack have a second number, as in `events-1-0`.
        if let Some((thread, counts)) = line
            .strip_prefix("events-")
            .and_then(|rest| rest.split_once(':'))
            && !thread.contains('-')
        {
            // Zeros at the end of a line are left out.
            sum += counts
                .split_whitespace()
                .nth(column)
                .map_or(Ok(0), str::parse::<u64>)?;
        }
    }
    ensure!(sum > 0, "no thread has counted {event}");
    Ok(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_are_added_up_without_their_frames() {
        let status = "events: Ir sysCount sysTime\nthreads: 1 2 12\nevents-1: 100 7 3\n\
                      events-1-0: 90 6 3\nevents-2: 20\nevents-12: 3 1\n";
        assert_eq!(total(status, "Ir").ok(), Some(123));
        assert_eq!(total(status, "sysCount").ok(), Some(8));
        assert!(total(status, "Dr").is_err());
        assert!(total("events: Ir\n", "Ir").is_err());
    }
}
