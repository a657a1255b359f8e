//! A node of `quorate dev`: a child process that starts again if it is killed, and that is paused or stopped if the laboratory
//! demands that.

use std::fs::{self, File};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use quorate_net::laboratory::ProcessState;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use crate::cli::output::{Failure, Result, note};

/// Interval at which the command checks the processes of the nodes, and whether a node is ready.
pub(super) const POLL: Duration = Duration::from_millis(10);
/// Pause before a killed node is restarted. It is long enough for the user to see the other nodes elect a leader.
const AWAY: Duration = Duration::from_secs(5);
/// Minimum age of a process that is paused. By then, the process has asked the system to kill it when this process ends. A younger
/// one would remain.
const PAUSE_AGE_MIN: Duration = Duration::from_secs(1);
/// Settings for nodes that all run on one machine. Environment variables that the user has set take precedence. With
/// these election timeouts, the nodes elect a new leader within about a second. A stopping leader does not transfer its
/// leadership, because all nodes stop together.
const SETTINGS: [(&str, &str); 4] = [
    ("QUORATE_HEARTBEAT", "100ms"),
    ("QUORATE_ELECTION_MIN", "300ms"),
    ("QUORATE_ELECTION_MAX", "600ms"),
    ("QUORATE_STOP_HAND_OVER", "0ms"),
];
/// Number of log lines that the error message about a failed node contains.
const LOG_LINES: usize = 5;

/// A node of the local cluster. Its owner calls [`DevNode::step`] again and again.
#[derive(Debug)]
pub struct DevNode {
    id: u16,
    arguments: Vec<String>,
    log: PathBuf,
    process: Option<Process>,
    demand: Demand,
    /// Set once the process has got the signal for the last demand.
    is_met: bool,
    /// Set if the node has ended by itself. It does not start again then.
    pub has_failed: bool,
    /// Set once the whole cluster stops. Later demands have no effect: a paused node would never stop.
    is_stopping: bool,
}

#[derive(Debug)]
struct Process {
    child: Child,
    started: Instant,
    is_killed: bool,
}

/// The state that the laboratory demands of a node.
#[derive(Clone, Copy, Debug)]
pub struct Demand {
    pub state: ProcessState,
    /// Set if the present process must be killed. The node then starts again after a while.
    pub kill: bool,
    /// Time before which the node gets no signal and no new process.
    pub due: Instant,
}

impl DevNode {
    /// Creates a node without a process. `flags` are its addresses and other options.
    pub fn new(id: u16, dir: &Path, flags: Vec<String>) -> DevNode {
        let mut arguments = vec![
            "serve".to_owned(),
            format!("--parent={}", std::process::id()),
            format!("--node-id={id}"),
            format!("--data-dir={}", dir.join(format!("node{id}")).display()),
        ];
        arguments.extend(flags);
        DevNode {
            id,
            arguments,
            log: dir.join(format!("node{id}.log")),
            process: None,
            demand: Demand {
                state: ProcessState::Running,
                kill: false,
                due: Instant::now(),
            },
            is_met: false,
            has_failed: false,
            is_stopping: false,
        }
    }

    /// Replaces the last demand.
    pub fn demand(&mut self, demand: Demand) {
        self.demand = demand;
        self.is_met = false;
        // An error occurs again in the next step, which reports it.
        let _ = self.signal();
    }

    /// Returns the state of the node after all demands are met, and the id of its process.
    pub fn process(&self) -> (ProcessState, Option<u32>) {
        let state = self.demand.state;
        match &self.process {
            Some(process) if !process.is_killed && !self.demand.kill => match state {
                ProcessState::Stopped => (state, None),
                ProcessState::Running | ProcessState::Paused => (state, process.child.id()),
            },
            _ => (ProcessState::Stopped, None),
        }
    }

    /// Starts the process, sends it a signal or notices its end, if any of these is due.
    ///
    /// # Errors
    /// If the node cannot start, or ended by itself.
    pub fn step(&mut self) -> Result {
        let why = match self.meet_demand() {
            Ok(None) => return Ok(()),
            Ok(Some(status)) => self.ended(status),
            Err(error) => Failure::refused(format!("node {}: {error}", self.id)),
        };
        self.has_failed = true;
        self.process = None;
        Err(why)
    }

    /// Returns the exit status if the process has ended by itself.
    fn meet_demand(&mut self) -> io::Result<Option<ExitStatus>> {
        let (id, now) = (self.id, Instant::now());
        let is_stopped = self.demand.state == ProcessState::Stopped;
        let Some(process) = &mut self.process else {
            if !is_stopped && !self.has_failed && now >= self.demand.due {
                self.process = Some(self.start()?);
                self.is_met = false;
            }
            return Ok(None);
        };
        if let Some(status) = process.child.try_wait()? {
            self.process = None;
            let Some(signal) = status.signal() else {
                return Ok(Some(status));
            };
            self.demand.kill = false;
            if is_stopped {
                note(&format!("node {id} is stopped until it is healed"));
                return Ok(None);
            }
            let away = AWAY.as_secs();
            note(&format!(
                "node {id} was killed by signal {signal}; it starts again in {away} s"
            ));
            // If the user has healed all faults in the meantime, the node starts at once.
            if self.is_met {
                self.demand.due = now + AWAY;
            }
            return Ok(None);
        }
        self.signal().map(|()| None)
    }

    /// Sends the process the signal that the last demand needs, if it is due.
    fn signal(&mut self) -> io::Result<()> {
        let Demand { state, kill, due } = self.demand;
        let Some(process) = self.process.as_mut().filter(|_| !self.is_stopping) else {
            return Ok(());
        };
        let is_young = process.started.elapsed() < PAUSE_AGE_MIN;
        let signal = match state {
            // A demand after the kill is for the next process.
            _ if self.is_met || process.is_killed || Instant::now() < due => return Ok(()),
            _ if kill => Signal::KILL,
            ProcessState::Stopped => Signal::KILL,
            ProcessState::Paused if is_young => return Ok(()),
            ProcessState::Paused => Signal::STOP,
            // The process does not notice this signal, unless it is paused.
            ProcessState::Running => Signal::CONT,
        };
        send(&process.child, signal)?;
        process.is_killed = signal == Signal::KILL;
        self.is_met = true;
        Ok(())
    }

    fn start(&self) -> io::Result<Process> {
        let log = File::options().create(true).append(true).open(&self.log)?;
        let unset = |(name, _): &(&str, &str)| std::env::var_os(name).is_none();
        let child = Command::new(std::env::current_exe()?)
            .args(&self.arguments)
            .envs(SETTINGS.into_iter().filter(unset))
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            // The node gets its own process group. On Ctrl-C, the terminal sends a signal to all processes of a group,
            // and `quorate dev` then stops its nodes with another signal. A node that received both signals would exit
            // at once.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()?;
        let process = child.id().unwrap_or_default();
        note(&format!("node {} is process {process}", self.id));
        Ok(Process {
            child,
            started: Instant::now(),
            is_killed: false,
        })
    }

    fn ended(&self, status: ExitStatus) -> Failure {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let mut lines: Vec<&str> = log.lines().rev().take(LOG_LINES).collect();
        lines.reverse();
        Failure::refused(format!(
            "node {} ended by itself ({status}). The end of its log:\n{}",
            self.id,
            lines.join("\n")
        ))
    }

    /// Makes the process stop cleanly, or kills it if `kills` is set.
    pub fn stop(&mut self, kills: bool) {
        self.is_stopping = true;
        let Some(process) = &self.process else {
            return;
        };
        // A paused process reacts to SIGTERM only after it continues.
        let signals = match kills {
            true => &[Signal::KILL][..],
            false => &[Signal::TERM, Signal::CONT],
        };
        for signal in signals {
            if let Err(error) = send(&process.child, *signal) {
                note(&format!("node {} could not be stopped: {error}", self.id));
            }
        }
    }

    /// Returns whether the node has no process any more.
    pub fn has_ended(&mut self) -> bool {
        let process = self.process.as_mut();
        process.is_none_or(|process| !matches!(process.child.try_wait(), Ok(None)))
    }
}

/// Sends a signal to a process, unless its end was noticed.
fn send(child: &Child, signal: Signal) -> io::Result<()> {
    let id = child.id().map(u32::cast_signed);
    match id.and_then(Pid::from_raw) {
        Some(process) => Ok(kill_process(process, signal)?),
        None => Ok(()),
    }
}
