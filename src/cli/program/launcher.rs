//! Makes a program known to the guard before it runs.
//!
//! The supervisor learns the id of a process only after its start. If the supervisor were killed in
//! between, the program would go on without its lock. The child therefore begins as a *launcher*:
//! this binary, which writes its own id to the guard and then replaces itself with the program.
//! `CommandExt::pre_exec` could do the same, but needs unsafe code.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::{AsRawFd as _, RawFd};
use std::os::unix::process::{CommandExt as _, parent_id};
use std::path::PathBuf;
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
    /// Returns a command that launches `program`, or `None` if an upgrade has replaced this binary.
    pub fn command(guard: &ChildStdin, leads_group: bool, program: &OsStr) -> Option<Command> {
        let binary = env::current_exe().ok().filter(|path| path.exists())?;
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
        let is_orphan = || parent_id() != self.supervisor;
        // Another process can get the id of a supervisor that has ended.
        if is_orphan() {
            return false;
        }
        let pipe = PathBuf::from(format!("/proc/{}/fd/{}", self.supervisor, self.guard));
        let mut guard = match File::options().write(true).open(&pipe) {
            Ok(guard) => guard,
            // A process that ends closes its descriptors before it gives up its children.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return false,
            // A sandbox can deny access. The guard then relies on the line of the supervisor.
            Err(_) => return !is_orphan(),
        };
        let sign = if self.leads_group { "-" } else { "" };
        // A write fails only if the guard has ended.
        let _ = guard.write_all(format!("{sign}{}\n", process::id()).as_bytes());
        pipe.exists()
    }
}

/// Returns the failure of a command whose `program` does not start.
pub fn cannot_start(program: &OsStr, error: &io::Error) -> Failure {
    Failure::refused(format!("cannot start {}: {error}", program.display()))
}
