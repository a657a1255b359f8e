//! Watches the leaders, for the timeline.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use quorate_checkers::history::Happening;
use quorate_test_support::endpoint::Endpoint;
use quorate_test_support::http::{LazyConnection, Request};

use crate::nodes::Nodes;
use crate::world::World;

/// The poll interval.
const PACE: Duration = Duration::from_millis(100);

/// A thread that watches.
pub(crate) struct Watch {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Watch {
    /// Starts to watch. Each new leader becomes a line of the history.
    pub(crate) fn start(world: Arc<World>) -> Watch {
        let stop = Arc::new(AtomicBool::new(false));
        let ends = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let mut last = (0, 0);
            while !ends.load(Ordering::Relaxed) {
                for (node, addr) in world.roster.present() {
                    if let Some(term) = term_of_leader(addr).filter(|term| (*term, node) > last) {
                        last = (term, node);
                        world.say(&Happening::Leader { node, term });
                    }
                }
                thread::sleep(PACE);
            }
        });
        Watch { stop, thread }
    }

    /// Ends it.
    pub(crate) fn end(self) {
        self.stop.store(true, Ordering::Relaxed);
        // The history is complete without a watcher that panicked.
        let _ = self.thread.join();
    }
}

// Short questions to running nodes: the leader, and the progress.

/// The timeout of a poll.
const GLANCE: Duration = Duration::from_millis(250);

impl Nodes {
    /// The leader with its term: of the awake nodes that claim to lead, the one with the highest term.
    pub(crate) fn leader(&self) -> Option<(u64, u64)> {
        let awake = self.awake().into_iter();
        let leading = awake.filter_map(|id| Some((id, term_of_leader(self.addr(id))?)));
        leading.max_by_key(|(_, term)| *term)
    }

    /// The last index in any log of those that are awake.
    pub(crate) fn last_index(&self) -> Option<u64> {
        let awake = self.awake().into_iter();
        let last = awake.filter_map(|id| metric(self.addr(id), "quorate_raft_last_log_index"));
        last.max()
    }

    /// Whether the logs of all but `away` begin after `index`.
    pub(crate) fn all_purged(&self, away: u64, index: u64) -> bool {
        let others = self.ids().into_iter().filter(|id| *id != away);
        let purged = |id| metric(self.addr(id), "quorate_raft_purged_index");
        let awake = self.awake();
        let mut others = others.map(|id| awake.contains(&id).then(|| purged(id)).flatten());
        others.all(|purged| purged >= Some(index))
    }
}

/// The term in which the node at `addr` says it leads.
pub(crate) fn term_of_leader(addr: SocketAddr) -> Option<u64> {
    leading(addr, &mut LazyConnection::default())
}

/// The same, over a connection that is kept.
pub(crate) fn leading(addr: SocketAddr, connection: &mut LazyConnection) -> Option<u64> {
    let request = Request {
        method: "GET",
        path: "/livez".to_owned(),
        ..Request::default()
    };
    let response = connection.ask(addr, &request, GLANCE).ok()?;
    let leads = response.header("quorate-role") == Some("leader");
    response.number("quorate-term").filter(|_| leads)
}

/// The metric `name` of the node at `addr`, a whole number.
pub(crate) fn metric(addr: SocketAddr, name: &str) -> Option<u64> {
    Endpoint::with_timeout(addr, GLANCE).metric(name)
}
