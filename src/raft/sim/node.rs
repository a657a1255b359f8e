//! One node of a simulation: its disk and state, its running process, and its crashes.

use std::convert::Infallible;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_storage::identity::{Boot, DataDir, Identity};
use quorate_storage::log::model::ModelDisk;
use quorate_storage::log::{Log, LogOptions};
use tokio::runtime;
use tokio::time::Instant;

use crate::core::{Health, Member, Options, Profile, Status};
use crate::handle::RaftHandle;
use crate::health::{BootHistory, Clocks, PeerHealth};
use crate::network::factory::Network;
use crate::peer::Peer;
use crate::sim::dice::Dice;
use crate::sim::disk::{Drive, STATE_SPEED, Speed};
use crate::sim::net::io::Listener;
use crate::sim::net::{Dialer, Door, Net, addr_of, clients, server};
use crate::sim::space;
use crate::sim::state::MemoryState;
use crate::start::Parts;

/// Time of a correct wall clock when the simulation began, in nanoseconds since 1970.
const EPOCH_NS: u64 = 1_700_000_000_000_000_000;
/// A process that is paused again and again runs for a time between these two in between, in milliseconds.
const RUNS_MS: (u64, u64) = (10, 100);

/// Environment that all nodes share.
pub(crate) struct Surroundings {
    pub(crate) net: Net,
    /// True time in nanoseconds since the simulation began.
    pub(crate) now_ns: Arc<AtomicU64>,
    pub(crate) options: Options,
    pub(crate) log: LogOptions,
    pub(crate) disk_bytes: u64,
}

/// Node of a simulation.
pub(crate) struct Node {
    id: u64,
    dir: PathBuf,
    /// Rate of its monotonic clock, in thousandths of the true rate.
    rate: u64,
    /// Lead of its wall clock in nanoseconds.
    pub(crate) ahead_ns: Arc<AtomicI64>,
    pub(crate) priority: u64,
    pub(crate) log_speed: Speed,
    pub(crate) state_speed: Speed,
    /// If this is above zero, the process is paused again and again, for up to this many milliseconds.
    pub(crate) pause_ms: u64,
    disk: ModelDisk,
    state: MemoryState,
    identity: Identity,
    /// Number of its starts.
    starts: u64,
    pub(crate) running: Option<Running>,
}

/// Running process of a node.
pub(crate) struct Running {
    // The first field is dropped first, and all tasks end with it.
    runtime: runtime::Runtime,
    began: Instant,
    /// Time since the start of the process, by its own clock.
    elapsed_ns: u64,
    /// The present or next pause, in the same time.
    pause_ns: Range<u64>,
    pub(crate) handle: RaftHandle<MemoryState>,
    pub(crate) state: MemoryState,
    drive: Drive,
    dir: Arc<DataDir>,
    faults: ReportedFaults,
}

/// The reasons for which a process has asked to stop.
type ReportedFaults = Arc<Mutex<Vec<String>>>;

/// The parts of a process before its start.
struct Unstarted {
    parts: Parts<MemoryState>,
    network: Network<Dialer>,
    drive: Drive,
    faults: ReportedFaults,
}

/// Returns the member record of node `id`.
pub(crate) fn member(id: u64) -> Member {
    Member {
        peer_addr: addr_of(id),
        client_url: format!("http://n{id}:2"),
        ..Member::default()
    }
}

impl Node {
    pub(crate) fn new(id: u64, dir: PathBuf, rate: u64, ahead_ns: i64, state: MemoryState) -> Node {
        Node {
            id,
            dir,
            rate,
            ahead_ns: Arc::new(ahead_ns.into()),
            priority: 0,
            log_speed: Speed::Normal,
            state_speed: Speed::Normal,
            pause_ms: 0,
            disk: ModelDisk::new(),
            state,
            identity: Identity {
                cluster_id: None,
                node_id: id,
                node_uuid: format!("{id:032x}"),
                recovered: None,
            },
            starts: 0,
            running: None,
        }
    }

    /// Starts the node on the data that its last process left.
    ///
    /// # Errors
    /// If the node refuses to start.
    pub(crate) fn start(&mut self, around: &Surroundings) -> Result<(), String> {
        let runtime = runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .map_err(|error| error.to_string())?;
        around.net.set_door(self.id, Door::Open);
        self.starts += 1;
        let Unstarted {
            parts,
            network,
            mut drive,
            faults,
        } = {
            let _entered = runtime.enter();
            self.parts(around)?
        };
        let dir = parts.dir.clone();
        let listener = Listener {
            net: around.net.clone(),
            node: self.id,
        };
        // Faults of the disks begin after the start, because no tick could end them before.
        STATE_SPEED.set(Speed::Normal);
        let started = runtime.block_on(async {
            let began = Instant::now();
            let assembling = crate::start::assemble(parts, |context| network.knowing(&context));
            let (handle, context) = tokio::select! {
                biased;
                assembled = assembling => assembled?,
                never = keep_writing(&mut drive) => match never {},
            };
            tokio::spawn(server::serve(Peer::new(context), listener));
            anyhow::Ok((began, handle))
        });
        let (began, handle) = started.map_err(|error| format!("{error:#}"))?;
        handle.set_client_probe(clients::probe(around.net.clone(), self.id));
        handle.set_profile(Profile {
            priority: self.priority,
            ..Profile::default()
        });
        self.running = Some(Running {
            runtime,
            began,
            elapsed_ns: 0,
            pause_ns: 0..0,
            handle,
            state: self.state.clone(),
            drive,
            dir,
            faults,
        });
        Ok(())
    }

    fn parts(&self, around: &Surroundings) -> Result<Unstarted, String> {
        let started = Instant::now();
        std::fs::create_dir_all(&self.dir).map_err(|error| error.to_string())?;
        let uuid = &self.identity.node_uuid;
        let opened = Log::with_writer(self.disk.clone(), uuid, around.log);
        let (log, writer) = opened.map_err(|error| error.to_string())?;
        let faults = Arc::new(Mutex::new(Vec::new()));
        let seen = faults.clone();
        let dialer = Dialer {
            net: around.net.clone(),
            from: self.id,
        };
        let (now_ns, ahead_ns) = (around.now_ns.clone(), self.ahead_ns.clone());
        let wall = move || {
            let true_ns = EPOCH_NS + now_ns.load(Ordering::Relaxed);
            true_ns.saturating_add_signed(ahead_ns.load(Ordering::Relaxed))
        };
        let space = space::of_disk(around.disk_bytes, &log, &around.options);
        let boot = Boot {
            number: self.starts,
            nonce: self.starts,
        };
        let dir = Arc::new(DataDir::simulated(
            self.dir.clone(),
            self.identity.clone(),
            boot,
        ));
        let health = PeerHealth::new(
            Clocks::around(Arc::new(wall)),
            space,
            BootHistory::default(),
        );
        let network = Network::with_connect(dir.clone(), &around.options, health.clone(), dialer);
        let parts = Parts {
            dir,
            log,
            state: self.state.clone(),
            options: around.options.clone(),
            health,
            me: member(self.id),
            call: network.calls(),
            on_fault: Arc::new(move |what| {
                let mut seen = seen.lock().expect("nobody panics holding it");
                seen.push(what.to_owned());
            }),
            started,
        };
        let drive = Drive::new(self.disk.clone(), writer);
        Ok(Unstarted {
            parts,
            network,
            drive,
            faults,
        })
    }

    /// Lets `ns` nanoseconds of true time pass.
    pub(crate) fn advance(&mut self, ns: u64, dice: &mut Dice) {
        let rate = self.rate;
        let Some(running) = &mut self.running else {
            return;
        };
        let before = running.began + Duration::from_millis(running.elapsed_ns / 1_000_000);
        running.elapsed_ns += ns * rate / 1000;
        if running.is_paused(self.pause_ms, dice) {
            return;
        }
        // Timers have a resolution of a millisecond.
        let until = running.began + Duration::from_millis(running.elapsed_ns / 1_000_000);
        STATE_SPEED.set(self.state_speed);
        running.runtime.block_on(async {
            // After a pause, all timers that are due end at once.
            if Instant::now() < before {
                tokio::time::advance(before - Instant::now()).await;
            }
            running.drive.step(self.log_speed);
            if Instant::now() < until {
                tokio::time::sleep_until(until).await;
            }
        });
    }

    /// Returns the reason why the node cannot go on, if it reported one.
    pub(crate) fn fault(&self) -> Option<String> {
        let running = self.running.as_ref()?;
        let faults = running.faults.lock().expect("nobody panics holding it");
        faults.first().cloned()
    }

    /// Kills the process. Returns whether it ran.
    pub(crate) fn kill(&mut self, net: &Net, dice: &mut Dice) -> bool {
        self.end(net, Door::Shut, |drive| drive.after_kill(dice))
    }

    /// Cuts the power of the machine. Returns whether the process ran.
    pub(crate) fn cut_power(&mut self, net: &Net, dice: &mut Dice) -> bool {
        self.end(net, Door::Dark, |drive| drive.after_power_cut(dice))
    }

    fn end(&mut self, net: &Net, door: Door, left: impl FnOnce(&mut Drive) -> ModelDisk) -> bool {
        let Some(mut running) = self.running.take() else {
            return false;
        };
        net.set_door(self.id, door);
        self.disk = left(&mut running.drive);
        self.state = running.state.after_crash();
        self.identity = running.dir.identity();
        true
    }
}

/// Steps the log of a node that is starting.
async fn keep_writing(drive: &mut Drive) -> Infallible {
    loop {
        tokio::time::sleep(Duration::from_millis(1)).await;
        drive.step(Speed::Normal);
    }
}

impl Running {
    /// Returns whether the process stands still now, if its pauses last up to `longest_ms`.
    fn is_paused(&mut self, longest_ms: u64, dice: &mut Dice) -> bool {
        if longest_ms == 0 {
            return false;
        }
        if self.elapsed_ns >= self.pause_ns.end {
            let start = self.elapsed_ns + dice.between(RUNS_MS.0, RUNS_MS.1) * 1_000_000;
            self.pause_ns = start..start + dice.between(longest_ms / 2, longest_ms) * 1_000_000;
        }
        self.pause_ns.contains(&self.elapsed_ns)
    }

    /// Returns the status of the node and its view of the cluster, by its own clock.
    pub(crate) fn view(&self) -> (Status, Health) {
        let _entered = self.runtime.enter();
        self.handle.status_and_health()
    }

    /// Runs a task in the process, beside all others.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(task);
    }
}
