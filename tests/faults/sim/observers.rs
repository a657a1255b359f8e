//! Writes through every node as a load balancer would, and records what is acknowledged. The checkers of safety ignore these writes.

use std::collections::BTreeMap;
use std::fmt::{Arguments, Write as _};
use std::time::Duration;

use quorate_checkers::history::export::SETUP;
use quorate_machine::Expect;
use quorate_raft::sim::{Ask, Said, Slot, World};
use quorate_raft::{Health, Role, Status, silence_max};

use super::stage::default_options;

/// How long a node may try. This is the default of the HTTP API.
const PATIENCE: Duration = Duration::from_secs(5);
/// Size of a value that needs a large packet.
const VALUE_LEN: usize = 1_500;

/// The observers of one run.
#[derive(Default)]
pub(crate) struct Observers {
    /// The time between two writes, which go to the members in turn. `None` while the observers rest.
    pause_ms: Option<u64>,
    next_ms: u64,
    turns: usize,
    sent: usize,
    waiting: Vec<Write>,
    /// For each node, the time of the last acknowledgement that came through it.
    pub(crate) acknowledged_ms: BTreeMap<u64, u64>,
    /// Lines about the run, for the reader of a red one.
    pub(crate) sights: String,
}

struct Write {
    /// The node that the client has asked.
    through: u64,
    /// Set until the write is forwarded.
    ask: Option<Ask>,
    slot: Slot,
    until_ms: u64,
}

impl Observers {
    /// Writes from now on, without waiting for earlier writes. Those no longer count.
    pub(crate) fn start(&mut self, pause_ms: u64) {
        self.set_pause(pause_ms);
        self.waiting.clear();
        self.acknowledged_ms.clear();
    }

    pub(crate) fn set_pause(&mut self, pause_ms: u64) {
        self.pause_ms = Some(pause_ms);
    }

    pub(crate) fn stop(&mut self) {
        self.pause_ms = None;
    }

    pub(crate) fn last_acknowledged_ms(&self) -> Option<u64> {
        self.acknowledged_ms.values().copied().max()
    }

    pub(crate) fn note(&mut self, now_ms: u64, what: Arguments<'_>) {
        writeln!(self.sights, "{now_ms:>6} ms  {what}").expect("memory can be written");
    }

    /// Sends the write that is due, and takes the responses.
    pub(crate) fn look(&mut self, world: &World) {
        let now_ms = world.now_ms();
        if let Some(pause_ms) = self.pause_ms.filter(|_| now_ms >= self.next_ms) {
            self.next_ms = now_ms + pause_ms;
            self.send(world);
        }
        self.waiting.retain_mut(|write| {
            let said = write.slot.take();
            match said {
                None => now_ms < write.until_ms,
                Some(Said::Put { .. }) => {
                    self.acknowledged_ms.insert(write.through, now_ms);
                    false
                }
                Some(Said::NotDone {
                    leader: Some(leader),
                    ..
                }) => write.forward(world, leader).is_some(),
                Some(_) => false,
            }
        });
    }

    fn send(&mut self, world: &World) {
        let mut open = world.members();
        open.retain(|id| world.accepts_clients(*id));
        self.turns += 1;
        if let Some(at) = self.turns.checked_rem(open.len()) {
            self.write_through(world, open[at]);
        }
    }

    pub(crate) fn write_through(&mut self, world: &World, through: u64) {
        self.sent += 1;
        let ask = large_put(&self.sent.to_string());
        let write = world.ask(through, ask.clone(), PATIENCE).map(|slot| Write {
            through,
            ask: Some(ask),
            slot,
            until_ms: world.now_ms() + 1_000 * PATIENCE.as_secs(),
        });
        self.waiting.extend(write);
    }
}

/// Returns a write that the checkers ignore. Each needs its own `name`.
pub(crate) fn large_put(name: &str) -> Ask {
    Ask::Put {
        op: format!("{SETUP}probe-{name}"),
        key: "probe".to_owned(),
        value: "0".repeat(VALUE_LEN),
        expect: Expect::Any,
    }
}

impl Write {
    fn forward(&mut self, world: &World, leader: u64) -> Option<()> {
        let arrives = world.can_forward(self.through, leader);
        let ask = self.ask.take().filter(|_| arrives)?;
        self.slot = world.ask(leader, ask, PATIENCE)?;
        Some(())
    }
}

/// The results of the probes of one node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Probes {
    /// `/readyz`
    pub(crate) is_ready: bool,
    /// `/readyz?exclude=shared`
    pub(crate) is_in_balancer: bool,
}

impl Probes {
    pub(crate) fn of(status: &Status, health: &Health) -> Probes {
        let missing = status.leader_missing(silence_max(&default_options()));
        let has_leader = status.recovered && missing.is_none();
        Probes {
            is_ready: has_leader && health.obstacle.is_none(),
            is_in_balancer: has_leader && health.unshared_obstacle.is_none(),
        }
    }
}

/// Describes what a node reports.
pub(crate) fn sight(status: &Status, health: &Health) -> String {
    let (role, term, probes) = (status.role, status.term, Probes::of(status, health));
    let problems = health.problems.iter().map(|of| (of.node, of.cause));
    let mut text = format!("{role:?} in term {term}, ready: {}", probes.is_ready);
    if status.receiving.is_some() {
        text += ", receives a snapshot";
    }
    if role == Role::Leader {
        text += &format!(", healthy: {:?}", health.healthy);
    }
    text += &format!(", {:?}", Vec::from_iter(problems));
    text
}
