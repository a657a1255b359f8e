//! The nodes: real processes of the built binary on directories of their own, with the network between them.
//!
//! They die with the thread that started them, so all of this belongs to the main thread. Their process ids are also in a
//! file of the run directory, after that of the harness, for `scripts/faults.sh clean`.

mod errors;
mod members;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
use std::net::SocketAddr;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_checkers::history::Membership;
use quorate_checkers::run::Exit;
use quorate_test_support::ports::Ports;
use quorate_test_support::process::{Process, Serve, Signal, bound_to_thread};
use quorate_test_support::secure::{self, Certificates};

use crate::clocks::Clocks;
use crate::disks::Disks;
use crate::errors::Errors;
use crate::net::{Addresses, Net};
use crate::roster::Roster;

/// Settings with a short log, so that a node needs a snapshot after a few seconds of absence. The
/// log still covers one poll interval of the collectors. Snapshots are sent slowly, so that other
/// faults hit them. An index flush about every two seconds makes most reads use the tables.
const SNAPSHOTS: &[&str] = &[
    "--log-segment-bytes",
    "32KiB",
    "--log-keep-bytes",
    "128KiB",
    "--snapshot-log-bytes",
    "1MiB",
    "--snapshot-every",
    "1s",
    "--snapshot-rate",
    "2MiB",
    "--seal-journal-bytes",
    "16KiB",
];

/// Timeouts of the nodes, shorter than those for a LAN: less waiting, the same code.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// Between heartbeats.
    pub(crate) heartbeat: Duration,
    /// The shortest time without a leader before an election.
    pub(crate) election_min: Duration,
    /// The longest such time, and the lease.
    pub(crate) election_max: Duration,
}

impl Pace {
    /// Returns the timeouts of a node without settings.
    pub(crate) fn of_defaults() -> Pace {
        let defaults = quorate_raft::Options::default();
        Pace {
            heartbeat: defaults.heartbeat,
            election_min: defaults.election_min,
            election_max: defaults.election_max,
        }
    }

    /// Returns the timeouts for this lease.
    pub(crate) fn of_lease(lease: Duration) -> Pace {
        Pace {
            heartbeat: lease / 10,
            election_min: lease / 2,
            election_max: lease,
        }
    }
}

/// The nodes of a run.
pub(crate) struct Nodes {
    dir: PathBuf,
    binary: PathBuf,
    pace: Pace,
    flags: Vec<String>,
    /// Blocks of ports, each for some nodes.
    ports: Vec<Ports>,
    /// The network between them.
    pub(crate) net: Net,
    /// How many the cluster began with.
    size: u64,
    roster: Arc<Roster>,
    /// The members of the cluster, as the last change left them.
    membership: Membership,
    /// The last change of the members, until it is taken.
    changed: Option<Membership>,
    /// Nodes that may be removed by the change under way, or were: they end by themselves.
    leaving: BTreeSet<u64>,
    /// The removed nodes, in the order of their removal.
    removed: Vec<u64>,
    /// Nodes whose directory is gone: they do not start again.
    wiped: BTreeSet<u64>,
    /// Nodes that came back without the directory that they had.
    hollow: BTreeSet<u64>,
    running: BTreeMap<u64, Running>,
    disks: Option<Disks>,
    errors: Option<Errors>,
    /// The current fault of each disk.
    failing: BTreeMap<u64, errors::Failing>,
    /// The damage in each directory.
    rotten: BTreeMap<u64, errors::Rot>,
    /// Nodes whose files were ever corrupted.
    rotted: BTreeSet<u64>,
    clocks: Option<Clocks>,
    certificates: Option<Certificates>,
    /// Flags for those that make snapshots.
    snapshots: Option<&'static [&'static str]>,
    longest_pause: Duration,
    /// The outcome of the last healed fault.
    told: Option<String>,
    exits: Vec<Exit>,
}

struct Running {
    process: Process,
    is_paused: bool,
    /// It ends by itself at a crash point, or may end where it sleeps at one.
    is_armed: bool,
}

impl Nodes {
    /// Nodes `1..=size` in `dir`, none of them started.
    pub(crate) fn new(
        dir: &Path,
        binary: &Path,
        size: u64,
        pace: Pace,
        flags: &[String],
    ) -> anyhow::Result<Nodes> {
        for part in ["logs", "data"] {
            fs::create_dir_all(dir.join(part)).with_context(|| dir.display().to_string())?;
        }
        let net = Net::start().context("the network")?;
        let mut nodes = Nodes {
            dir: dir.to_owned(),
            binary: binary.to_owned(),
            pace,
            flags: flags.to_vec(),
            ports: Vec::new(),
            net,
            size,
            roster: Arc::default(),
            membership: Membership::of_voters(1..=size),
            changed: None,
            leaving: BTreeSet::new(),
            removed: Vec::new(),
            wiped: BTreeSet::new(),
            hollow: BTreeSet::new(),
            running: BTreeMap::new(),
            disks: None,
            errors: None,
            failing: BTreeMap::new(),
            rotten: BTreeMap::new(),
            rotted: BTreeSet::new(),
            clocks: None,
            certificates: None,
            snapshots: None,
            longest_pause: Duration::ZERO,
            told: None,
            exits: Vec::new(),
        };
        (1..=size).try_for_each(|id| nodes.place(id))?;
        nodes.list(std::process::id(), &std::env::current_exe()?)?;
        Ok(nodes)
    }

    /// Adds a process to the list of this run's.
    fn list(&self, process: u32, program: &Path) -> anyhow::Result<()> {
        let pids = self.dir.join("pids");
        let mut pids = File::options().create(true).append(true).open(pids)?;
        writeln!(pids, "{process} {}", program.display())?;
        Ok(())
    }

    /// Returns the ids of all nodes that were not removed.
    pub(crate) fn ids(&self) -> Vec<u64> {
        let present = self.roster.present().into_iter();
        present.map(|(id, _)| id).collect()
    }

    /// Returns the program of the nodes.
    pub(crate) fn binary(&self) -> &Path {
        &self.binary
    }

    /// Its timeouts.
    pub(crate) fn pace(&self) -> Pace {
        self.pace
    }

    /// Returns the client address of a node, which bypasses its proxy.
    pub(crate) fn addr(&self, id: u64) -> SocketAddr {
        self.roster.addr(id)
    }

    /// Its data directory.
    pub(crate) fn data_dir(&self, id: u64) -> PathBuf {
        self.dir.join("data").join(format!("n{id}")).join("node")
    }

    /// Gives every node adjustable clocks. Call it before the first start.
    pub(crate) fn make_clocks(&mut self) -> anyhow::Result<()> {
        self.clocks = Some(Clocks::make(&self.dir.join("data"), &self.ids())?);
        Ok(())
    }

    /// Makes every node require TLS and tokens. Call it before the first start.
    pub(crate) fn secure(&mut self) -> anyhow::Result<()> {
        self.certificates = Some(Certificates::make(&self.dir, &self.binary)?);
        Ok(())
    }

    /// Those clocks, if the nodes have them.
    pub(crate) fn clocks(&self) -> Option<&Clocks> {
        self.clocks.as_ref()
    }

    /// The same, for changes that hold from the next start of a node on.
    pub(crate) fn clocks_mut(&mut self) -> Option<&mut Clocks> {
        self.clocks.as_mut()
    }

    /// Turns on snapshots and short logs. Call it before the first start.
    pub(crate) fn make_snapshots(&mut self) {
        self.set_snapshots(SNAPSHOTS);
    }

    /// The same, with these flags.
    pub(crate) fn set_snapshots(&mut self, flags: &'static [&'static str]) {
        self.snapshots = Some(flags);
    }

    /// Returns true if the nodes make snapshots.
    pub(crate) fn have_snapshots(&self) -> bool {
        self.snapshots.is_some()
    }

    /// Returns the file with the output of a node.
    pub(crate) fn log(&self, id: u64) -> PathBuf {
        self.dir.join("logs").join(format!("n{id}.log"))
    }

    /// Whether it runs, paused or not.
    pub(crate) fn is_running(&self, id: u64) -> bool {
        self.running.contains_key(&id)
    }

    /// Whether it is paused.
    pub(crate) fn is_paused(&self, id: u64) -> bool {
        self.running.get(&id).is_some_and(|node| node.is_paused)
    }

    /// Nodes that run and are not paused. Removed nodes are about to end.
    pub(crate) fn awake(&self) -> Vec<u64> {
        let awake = self.running.iter().filter(|(_, node)| !node.is_paused);
        let awake = awake.map(|(id, _)| *id);
        awake.filter(|id| self.roster.has(*id)).collect()
    }

    /// Notes the outcome of a healed fault.
    pub(crate) fn tell(&mut self, what: String) {
        self.told = Some(what);
    }

    /// Takes that note.
    pub(crate) fn take_told(&mut self) -> Option<String> {
        self.told.take()
    }

    /// Processes that ended so far.
    pub(crate) fn exits(&self) -> &[Exit] {
        &self.exits
    }

    /// Starts a node on its directory, unless that was wiped.
    pub(crate) fn start(&mut self, id: u64) -> anyhow::Result<()> {
        if self.wiped.contains(&id) {
            return Ok(());
        }
        self.start_with(id, None, &[])
    }

    /// Starts a node that ends by itself at a crash point, `log:synced=17`, or sleeps there, `log:synced=17,sleep=800ms`. Takes a
    /// build that has them. The `flags` apply only to this start.
    pub(crate) fn start_armed(
        &mut self,
        id: u64,
        crash: &str,
        flags: &[String],
    ) -> anyhow::Result<()> {
        self.start_with(id, Some(crash), flags)
    }

    fn start_with(&mut self, id: u64, crash: Option<&str>, flags: &[String]) -> anyhow::Result<()> {
        anyhow::ensure!(!self.is_running(id), "node {id} runs already");
        fs::create_dir_all(self.data_dir(id))?;
        let (listens, reached) = (self.net.listens(id), self.net.address(id));
        let serve = Serve {
            id: Some(id),
            data_dir: &self.data_dir(id),
            listen: listens.client,
            peer_listen: listens.peer,
            advertise_peer: reached.peer,
        };
        let mut command = serve.command(bound_to_thread(&self.binary));
        command
            .arg("--advertise-client-url")
            .arg(format!("{}://{}", secure::scheme(), reached.client))
            .args(["--heartbeat", &millis(self.pace.heartbeat)])
            .args(["--election-min", &millis(self.pace.election_min)])
            .args(["--election-max", &millis(self.pace.election_max)])
            // Without snapshots the checkers find every command from the first on in the log of any node.
            .args(self.snapshots.unwrap_or(&["--log-keep-bytes", "1TiB"]))
            .args(&self.flags)
            .args(flags);
        if let Some(crash) = crash {
            command.env(quorate_machine::mutants::CRASH_VARIABLE, crash);
        }
        if let Some(certificates) = &self.certificates {
            certificates.apply(id, reached.client.ip(), &mut command)?;
        }
        if let Some(clocks) = &self.clocks {
            clocks.apply(id, &mut command);
        }
        if let Some(errors) = &self.errors {
            errors.apply(id, &self.data_dir(id), &mut command);
        }
        let process = Process::spawn(&mut command, &self.log(id)).context("the binary starts")?;
        self.net.set_process(id, process.id());
        self.list(process.id(), &self.binary)?;
        let running = Running {
            process,
            is_paused: false,
            is_armed: crash.is_some(),
        };
        self.running.insert(id, running);
        Ok(())
    }

    /// Ends several nodes at the same moment.
    pub(crate) fn kill_together(&mut self, ids: &[u64]) -> anyhow::Result<()> {
        // The end of one process takes long enough for the others to write all that they have.
        for node in ids.iter().filter_map(|id| self.running.get(id)) {
            node.process.signal(Signal::STOP)?;
        }
        ids.iter().try_for_each(|id| self.kill(*id))
    }

    /// Ends a node with SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) -> anyhow::Result<()> {
        let mut node = self.running.remove(&id).context("it does not run")?;
        let status = match node.process.try_wait()? {
            Some(status) if self.may_end(id, node.is_armed, status) => {
                self.leave_down(id);
                status
            }
            Some(status) => {
                self.note_exit(id, status, false);
                anyhow::bail!("node {id} had ended by itself: {status}");
            }
            None => node.process.kill()?,
        };
        self.note_exit(id, status, true);
        Ok(())
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        // The processes must end before their disks are unmounted and their ports are released.
        self.running.clear();
        let _ = fs::remove_file(self.dir.join("pids"));
    }
}

fn local(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

fn millis(duration: Duration) -> String {
    format!("{}ms", duration.as_millis())
}

// How processes end: asked to, by themselves, or because the node was removed.

/// The signal of a process that ends itself.
const ABORT: i32 = Signal::ABORT.as_raw();

impl Nodes {
    /// Asks every node to stop (SIGTERM) and waits for it.
    pub(crate) fn stop_all(&mut self, limit: Duration) -> anyhow::Result<()> {
        for node in self.running.values() {
            node.process.signal(Signal::TERM)?;
        }
        let start = Instant::now();
        while !self.running.is_empty() {
            let mut ended = Vec::new();
            for (id, node) in &mut self.running {
                if let Some(status) = node.process.try_wait()? {
                    ended.push((*id, status));
                }
            }
            for (id, status) in ended {
                self.running.remove(&id);
                self.note_exit(id, status, status.success());
            }
            anyhow::ensure!(
                start.elapsed() < limit,
                "nodes {:?} do not stop within {limit:?}",
                self.running.keys()
            );
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    /// Records the nodes that have ended by themselves. Returns those whose end was unexpected.
    pub(crate) fn look_for_dead(&mut self) -> anyhow::Result<Vec<u64>> {
        let mut dead = Vec::new();
        for (id, node) in &mut self.running {
            if let Some(status) = node.process.try_wait()? {
                dead.push((*id, status, node.is_armed));
            }
        }
        let mut strange = Vec::new();
        for (id, status, is_armed) in dead {
            self.running.remove(&id);
            let is_due = self.may_end(id, is_armed, status);
            self.note_exit(id, status, is_due);
            if !is_due {
                strange.push(id);
            }
        }
        Ok(strange)
    }

    /// Returns true if a crash point, a removal or a disk fault explains this exit. A disk fault
    /// records that it has ended the node.
    pub(super) fn may_end(&mut self, id: u64, is_armed: bool, status: ExitStatus) -> bool {
        if let Some(failing) = self.failing.get_mut(&id)
            && failing.ends(status)
        {
            return true;
        }
        if let Some(rot) = self.rotten.get_mut(&id)
            && rot.ends(status)
        {
            return true;
        }
        // An armed node ends itself with an abort.
        (is_armed && status.signal() == Some(ABORT)) || self.is_due(id, status)
    }

    /// Marks a node as past its crash point, so that a later exit is unexpected.
    pub(crate) fn disarm(&mut self, id: u64) {
        if let Some(node) = self.running.get_mut(&id) {
            node.is_armed = false;
        }
    }

    /// Starts every node again that has ended by itself as expected. Returns them.
    pub(crate) fn revive(&mut self) -> anyhow::Result<Vec<u64>> {
        let before = self.exits.len();
        let dead = self.look_for_dead()?;
        for exit in &mut self.exits[before..] {
            exit.expected = true;
        }
        dead.iter().try_for_each(|id| self.start(*id))?;
        Ok(dead)
    }

    /// Returns true if a membership change explains this exit: a removed node stops cleanly, and a
    /// wiped node is refused.
    fn is_due(&self, id: u64, status: ExitStatus) -> bool {
        self.leaving.contains(&id) && (status.success() || self.hollow.contains(&id))
    }

    pub(super) fn note_exit(&mut self, node: u64, status: ExitStatus, expected: bool) {
        self.exits.push(Exit {
            node,
            status: status.to_string(),
            expected,
        });
    }
}

// Processes that stand still, or hardly run, for a while.

/// The longest pause of a node.
const LONGEST: Duration = Duration::from_secs(30);

/// The largest part of a run for which a node may be paused at once.
const PART: u32 = 4;

impl Nodes {
    /// Freezes a node (SIGSTOP), or lets one go on.
    pub(crate) fn pause(&mut self, id: u64, is_paused: bool) -> anyhow::Result<()> {
        let node = self.running.get_mut(&id).context("it does not run")?;
        let signal = if is_paused {
            Signal::STOP
        } else {
            Signal::CONT
        };
        node.process.signal(signal)?;
        node.is_paused = is_paused;
        Ok(())
    }

    /// Says how long faults will be installed.
    pub(crate) fn set_length(&mut self, of_run: Duration) {
        self.longest_pause = (of_run / PART).min(LONGEST);
    }

    /// The longest time for which a node may stand still in this run.
    pub(crate) fn longest_pause(&self) -> Duration {
        self.longest_pause
    }
}
