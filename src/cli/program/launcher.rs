//! Makes a program known to the guard before it runs.
//!
//! The supervisor learns the id of a process only after its start. If the supervisor were killed in
//! between, the program would go on without its lock. The child therefore begins as a *launcher*:
//! this binary, which writes its own id to the guard and then replaces itself with the program.
//! `CommandExt::pre_exec` could do the same, but needs unsafe code.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::fd::{AsRawFd as _, RawFd};
use std::os::unix::process::{CommandExt as _, parent_id};
use std::process::{self, ChildStdin, Command};

use crate::cli::output::Failure;

/// The first argument of a launcher.
const FLAG: &str = "--launch-program";

/// The arguments of a launcher.
#[derive(Debug)]
pub struct Launcher {
    /// Process id of the supervisor.
    supervisor: u32,
    /// The descriptor with which the supervisor writes to the guard.
    guard: RawFd,
    leads_group: bool,
    program: OsString,
    arguments: Vec<OsString>,
}

impl Launcher {
    /// Returns a command that launches `program`. Returns `None` unless the running file is called
    /// `quorate`, because a dynamic loader, a program that embeds this crate, or a file that an
    /// upgrade has deleted cannot serve as a launcher.
    pub fn command(guard: &ChildStdin, leads_group: bool, program: &OsStr) -> Option<Command> {
        let binary = env::current_exe()
            .ok()
            .filter(|path| path.ends_with("quorate"))?;
        let (supervisor, guard) = (process::id().to_string(), guard.as_raw_fd().to_string());
        let mut command = Command::new(binary);
        command
            .args([FLAG, &supervisor, &guard, &leads_group.to_string()])
            .arg(program);
        Some(command)
    }

    /// Returns the arguments of this process if it is a launcher.
    pub fn of_this_process() -> Option<Launcher> {
        let mut arguments = env::args_os().skip(1);
        arguments.next().filter(|first| first == FLAG)?;
        Some(Launcher {
            supervisor: arguments.next()?.to_str()?.parse().ok()?,
            guard: arguments.next()?.to_str()?.parse().ok()?,
            leads_group: arguments.next()?.to_str()?.parse().ok()?,
            program: arguments.next()?,
            arguments: arguments.collect(),
        })
    }

    /// Replaces this process with the program. Returns only if that fails.
    pub fn run(self) -> Failure {
        let error = if self.register() {
            Command::new(&self.program).args(&self.arguments).exec()
        } else {
            io::Error::other("the command that supervises it has ended")
        };
        cannot_start(&self.program, &error)
    }

    /// Makes this process the target of the guard, together with its group if it leads one. Returns
    /// false if the supervisor has ended, because the guard may then have missed the line.
    fn register(&self) -> bool {
        // Another process can get the id of a supervisor that has ended.
        if self.is_orphan() {
            return false;
        }
        let pipe = format!("/proc/{}/fd/{}", self.supervisor, self.guard);
        let Ok(mut guard) = File::options().write(true).open(pipe) else {
            // A sandbox can deny access. The guard then relies on the line of the supervisor.
            return !self.is_orphan();
        };
        let sign = if self.leads_group { "-" } else { "" };
        // A write fails only if the guard has ended.
        let _ = guard.write_all(format!("{sign}{}\n", process::id()).as_bytes());
        !self.is_orphan()
    }

    /// Returns whether the supervisor has begun to end. A process first loses its command line, then
    /// its descriptors, and then its children.
    fn is_orphan(&self) -> bool {
        let command_line = fs::read(format!("/proc/{}/cmdline", self.supervisor));
        command_line.is_ok_and(|line| line.is_empty()) || parent_id() != self.supervisor
    }
}

/// Returns the failure of a command whose `program` does not start.
pub fn cannot_start(program: &OsStr, error: &io::Error) -> Failure {
    Failure::refused(format!("cannot start {}: {error}", program.display()))
}
