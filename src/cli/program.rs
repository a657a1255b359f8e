//! Runs the programs of `quorate lock`, `quorate elect` and `quorate kv watch --exec`: passes signals on, and ends what they leave behind.
//!
//! This process adopts the orphans of a program, so all processes that the program has started stay its descendants. A process that
//! begins a session of its own, as a daemon does, is left alone.

mod launcher;

use std::ffi::OsStr;
use std::fs;
use std::io::{self, IsTerminal as _, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{ChildStdin, Command, ExitStatus, Stdio};
use std::time::Duration;

use futures_util::future::select_all;
use rustix::process::{
    Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, set_child_subreaper, wait,
};
use tokio::signal::unix::{self, SignalKind};
use tokio::time::{Instant, timeout};

use super::output::{Failure, Result, note};
pub use launcher::{Launcher, cannot_start};

/// The signals that users send to programs, and that would otherwise end this process.
const PASSED: [Signal; 7] = [
    Signal::TERM,
    Signal::INT,
    Signal::HUP,
    Signal::QUIT,
    Signal::USR1,
    Signal::USR2,
    Signal::ALARM,
];

/// Kills the target in the last line of its input, once the end of this process has closed the pipe.
const GUARD: &str = "target=; while read -r line; do target=$line; done; [ -z \"$target\" ] || kill -s KILL -- \"$target\"";

/// Time between two searches for remaining processes.
const POLL: Duration = Duration::from_millis(50);
/// Maximum time to wait for the effect of SIGKILL. It has none on a process of another user.
const KILL_TIME_MAX: Duration = Duration::from_secs(5);

/// Something that a command must react to.
#[derive(Clone, Copy, Debug)]
pub enum Occurrence {
    /// This process has received a signal.
    Signal(Signal),
    /// The program has ended.
    Ended(ExitStatus),
}

/// Runs one program at a time. It waits for all children of this process, so nothing else may do that.
#[derive(Debug)]
pub struct Supervisor {
    signals: Vec<(Signal, unix::Signal)>,
    child_ends: unix::Signal,
    /// The input of the guard, which starts with the first program.
    guard: Option<ChildStdin>,
    /// Children that no program has started: the guard, and those of a shell that this process has replaced.
    unrelated: Vec<Pid>,
    /// A group lets signals reach the children of a program. But only the group in the foreground can read a terminal.
    uses_group: bool,
    running: Option<Pid>,
}

impl Supervisor {
    /// Begins to catch signals.
    pub fn new() -> Result<Supervisor> {
        let listen = |signal: Signal| {
            unix::signal(SignalKind::from_raw(signal.as_raw()))
                .map_err(|error| Failure::refused(format!("cannot listen for signals: {error}")))
        };
        let mut signals = Vec::new();
        for signal in PASSED {
            // A handler would undo `nohup`, also for the program.
            if signal != Signal::HUP || !is_ignored(signal) {
                signals.push((signal, listen(signal)?));
            }
        }
        Ok(Supervisor {
            signals,
            child_ends: listen(Signal::CHILD)?,
            guard: None,
            unrelated: Vec::new(),
            uses_group: !io::stdin().is_terminal(),
            running: None,
        })
    }

    /// Keeps programs in the foreground whenever there is a terminal, so that they can ask for a password although their input is a pipe.
    pub fn in_foreground(mut self) -> Supervisor {
        self.uses_group &= fs::File::open("/dev/tty").is_err();
        self
    }

    /// Starts `program`, and returns its input if that is a pipe. `configure` adds its arguments and
    /// its environment.
    pub fn start(
        &mut self,
        program: &OsStr,
        configure: impl FnOnce(&mut Command),
    ) -> io::Result<Option<ChildStdin>> {
        if self.guard.is_none() {
            self.prepare()?;
        }
        // A launcher reaches the guard through `/proc`.
        let guard = self.guard.as_ref().filter(|_| Process::own().is_some());
        let mut command = guard
            .and_then(|guard| Launcher::command(guard, self.uses_group, program))
            .unwrap_or_else(|| Command::new(program));
        configure(&mut command);
        if self.uses_group {
            command.process_group(0);
        }
        let child = command.spawn()?;
        self.running = Some(Pid::from_child(&child));
        let sign = if self.uses_group { "-" } else { "" };
        self.tell_guard(&format!("{sign}{}\n", child.id()));
        Ok(child.stdin)
    }

    fn prepare(&mut self) -> io::Result<()> {
        let guard = Command::new("/bin/sh")
            .args(["-c", GUARD])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|error| io::Error::other(format!("/bin/sh: {error}")))?;
        self.guard = guard.stdin;
        self.unrelated = descendants(&[]).iter().map(|process| process.id).collect();
        // Some emulators lack this call, which is no reason to refuse the program.
        if let Err(error) = set_child_subreaper(Some(getpid())) {
            note(&format!(
                "processes that the program leaves behind cannot be ended: {error}"
            ));
        }
        Ok(())
    }

    fn tell_guard(&mut self, line: &str) {
        if let Some(guard) = &mut self.guard {
            // A write fails only if the guard was killed.
            let _ = guard.write_all(line.as_bytes());
        }
    }

    /// Waits for a signal or for the end of the program. Cancelling the call loses neither.
    pub async fn next(&mut self) -> Occurrence {
        loop {
            while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
                if self.running == Some(pid) {
                    self.running = None;
                    // Another process can get the id from now on.
                    self.tell_guard("\n");
                    return Occurrence::Ended(ExitStatus::from_raw(status.as_raw()));
                }
            }
            let signals = self.signals.iter_mut().map(|(signal, arrivals)| {
                Box::pin(async move {
                    arrivals.recv().await;
                    *signal
                })
            });
            tokio::select! {
                (signal, ..) = select_all(signals) => return Occurrence::Signal(signal),
                _ = self.child_ends.recv() => {}
            }
        }
    }

    /// Waits for a signal while no program runs.
    pub async fn signal(&mut self) -> Signal {
        loop {
            if let Occurrence::Signal(signal) = self.next().await {
                return signal;
            }
        }
    }

    /// Sends a signal to the running program, and to its group if it has one.
    pub fn pass(&self, signal: Signal) {
        // A signal fails only if the program has ended, or belongs to another user.
        let _ = match self.running {
            Some(pid) if self.uses_group => kill_process_group(pid, signal),
            Some(pid) => kill_process(pid, signal),
            None => Ok(()),
        };
    }

    /// Waits until the program and all that it has started have ended. Returns false if `time` passes first.
    pub async fn settle(&mut self, time: Duration) -> bool {
        let deadline = Instant::now() + time;
        while self.running.is_some() || !self.processes().is_empty() {
            let left = deadline.saturating_duration_since(Instant::now());
            // Also after a slow search, because only this call removes the processes that have ended.
            if let Ok(Occurrence::Signal(signal)) = timeout(left.min(POLL), self.next()).await {
                self.pass_to_all(signal);
            }
            if left.is_zero() {
                return false;
            }
        }
        true
    }

    /// Sends `signal` to the program and to all that it has started, and SIGKILL to those that remain after `grace`.
    pub async fn end(&mut self, signal: Signal, grace: Duration) {
        let group = self.running.filter(|_| self.uses_group);
        self.pass_to_all(signal);
        if self.settle(grace).await {
            // Without `/proc`, the rest of the group has gone unnoticed.
            if let Some(group) = group {
                let _ = kill_process_group(group, Signal::KILL);
            }
            return;
        }
        // A process can start another one between the search and the signal.
        let deadline = Instant::now() + KILL_TIME_MAX;
        while Instant::now() < deadline {
            self.pass_to_all(Signal::KILL);
            if self.settle(POLL).await {
                return;
            }
        }
        note("a process of the program cannot be killed, and still runs");
    }

    fn pass_to_all(&self, signal: Signal) {
        // The search comes first, so that the signal does not reach what a handler of it starts.
        let processes = self.processes();
        self.pass(signal);
        for process in processes {
            let reached_as = if self.uses_group {
                process.group
            } else {
                Some(process.id)
            };
            if self.running.is_none() || reached_as != self.running {
                let _ = kill_process(process.id, signal);
            }
        }
    }

    /// Returns the programs and the processes that they have started.
    fn processes(&self) -> Vec<Process> {
        if self.guard.is_none() {
            return Vec::new();
        }
        let mut found = descendants(&self.unrelated);
        if self.uses_group {
            // No program has started a process in this group. It is an adopted orphan of an unrelated child.
            let own = Process::read("self").and_then(|own| own.group);
            found.retain(|process| process.group != own);
        }
        found
    }
}

/// Ends this process as `signal` does without a handler. A service manager takes that for a clean stop, but not an exit code.
pub fn die_of(signal: Signal) -> ! {
    let (number, code) = (signal.as_raw(), 128 + signal.as_raw());
    // Only a new program loses the handlers without unsafe code.
    let _ = Command::new("/bin/sh")
        .args([
            "-c",
            &format!("ulimit -c 0; kill -{number} $$; exit {code}"),
        ])
        .exec();
    std::process::exit(code)
}

fn is_ignored(signal: Signal) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask & (1 << (signal.as_raw() - 1)) != 0)
}

/// A process as `/proc` shows it. An id from outside the namespace of this process is `None`.
#[derive(Clone, Copy, Debug)]
struct Process {
    id: Pid,
    parent: Option<Pid>,
    group: Option<Pid>,
    session: Option<Pid>,
}

impl Process {
    fn own() -> Option<Process> {
        // In the `/proc` of another namespace, the ids would name other processes.
        Process::read("self").filter(|own| own.id == getpid())
    }

    fn read(folder: &str) -> Option<Process> {
        let pid = |text: &str| {
            text.parse()
                .ok()
                .filter(|id| *id > 0)
                .and_then(Pid::from_raw)
        };
        let stat = fs::read(format!("/proc/{folder}/stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        // The name of the program can contain spaces and brackets. The state follows it.
        let mut ids = stat.rsplit_once(") ")?.1.split(' ').skip(1).map(pid);
        Some(Process {
            id: pid(stat.split_once(' ')?.0)?,
            parent: ids.next()?,
            group: ids.next()?,
            session: ids.next()?,
        })
    }
}

/// Returns the descendants of this process in its session, without those in `except` and theirs.
fn descendants(except: &[Pid]) -> Vec<Process> {
    let Some(own) = Process::own() else {
        return Vec::new();
    };
    let folders = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut others: Vec<_> = folders
        .filter_map(|folder| Process::read(folder.file_name().to_str()?))
        .filter(|process| process.session == own.session && !except.contains(&process.id))
        .collect();
    let (mut found, mut parents) = (Vec::new(), vec![own.id]);
    while let Some(parent) = parents.pop() {
        for child in others.extract_if(.., |process| process.parent == Some(parent)) {
            parents.push(child.id);
            found.push(child);
        }
    }
    found
}
