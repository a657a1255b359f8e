//! Starts, signals, watches and stops the process of a node.

use std::env;
use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

pub use rustix::process::Signal;
use rustix::process::{Pid, kill_process};

/// Returns the program that `QUORATE_BIN` names, or else the one that was built with the tests.
pub fn program() -> PathBuf {
    let variables = ["QUORATE_BIN", "CARGO_BIN_EXE_quorate"];
    if let Some(named) = variables.into_iter().find_map(env::var_os) {
        return named.into();
    }
    // Scripts and older versions of cargo do not set the second variable. Cargo puts a test into
    // the folder `deps`, and the program beside that folder.
    let test = env::current_exe().expect("the path of the test");
    test.parent().expect("a folder").with_file_name("quorate")
}

/// Returns a command whose process is killed when the thread that started it ends. Without
/// `setpriv`, it returns an ordinary command.
pub fn bound_to_thread(program: &Path) -> Command {
    let setpriv = Path::new("/usr/bin/setpriv");
    if !setpriv.exists() {
        return Command::new(program);
    }
    let mut command = Command::new(setpriv);
    command.args(["--pdeathsig", "KILL", "--"]).arg(program);
    command
}

/// Sends a signal to a process.
pub fn signal(process: u32, signal: Signal) -> io::Result<()> {
    let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
    Ok(kill_process(
        pid.ok_or(io::ErrorKind::InvalidInput)?,
        signal,
    )?)
}

/// The arguments of `quorate serve` that every node needs.
pub struct Serve<'a> {
    /// Without an id, the node finds it in the setting `join`.
    pub id: Option<u64>,
    /// The data directory.
    pub data_dir: &'a Path,
    /// Where the node listens for clients.
    pub listen: SocketAddr,
    /// Where the node listens for peers.
    pub peer_listen: SocketAddr,
    /// Where peers reach the node, possibly through a proxy.
    pub advertise_peer: SocketAddr,
}

impl Serve<'_> {
    /// Adds the subcommand and its arguments to `program`.
    pub fn command(&self, mut program: Command) -> Command {
        program
            .arg("serve")
            .args(self.id.map(|id| format!("--node-id={id}")))
            .arg("--data-dir")
            .arg(self.data_dir)
            .args(["--listen", &self.listen.to_string()])
            .args(["--peer-listen", &self.peer_listen.to_string()])
            .args(["--advertise-peer", &self.advertise_peer.to_string()]);
        program
    }
}

/// The process of a node. Dropping it kills the process.
pub struct Process(Child);

impl Process {
    /// Starts `command` and appends its output to the file `log`.
    pub fn spawn(command: &mut Command, log: &Path) -> io::Result<Process> {
        let log = File::options().create(true).append(true).open(log)?;
        command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .map(Process)
    }

    /// Returns the process id.
    pub fn id(&self) -> u32 {
        self.0.id()
    }

    /// Sends a signal without waiting for its effect.
    pub fn signal(&self, kind: Signal) -> io::Result<()> {
        signal(self.id(), kind)
    }

    /// Returns the exit status if the process has ended.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.0.try_wait()
    }

    /// Ends the process with SIGKILL, even if it is frozen, and waits for it.
    pub fn kill(&mut self) -> io::Result<ExitStatus> {
        self.0.kill()?;
        self.0.wait()
    }

    /// Returns true if all threads have stopped after SIGSTOP.
    pub fn is_frozen(&self) -> io::Result<bool> {
        let threads = fs::read_dir(format!("/proc/{}/task", self.id()))?;
        let mut states = threads
            .flatten()
            .flat_map(|thread| fs::read_to_string(thread.path().join("stat")));
        Ok(states.all(|state| state.contains(") T ")))
    }

    /// Returns the resident memory in bytes, unless the process has ended.
    pub fn memory(&self) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.id())).ok()?;
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("VmRSS:"))?;
        let kib: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
        Some(1024 * kib)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.kill();
    }
}
