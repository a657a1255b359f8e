//! Limits on what clients keep open: watches, and the calls on connections in HTTP/2.
//!
//! Each of them takes a few KiB for as long as its client likes. They are counted apart from the memory for requests, so that they cannot
//! keep writes out. A connection or a token can have only a part of them, so that a client with a leak leaves room for the others.
//!
//! In HTTP/1, a watch also takes a whole connection. Such watches must leave an eighth of the connections to other requests.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::access::Caller;
use crate::core::{ClientRequest, Code, Limits, Problem};
use crate::listener::limit::network;
use crate::listener::{CALLS_MAX, ConnectionLimits};

/// A node takes one watch and one call for each this many bytes of `bodies_bytes_max`.
const BYTES_EACH: usize = 8 << 10;
/// Maximum number of calls without a token on one connection.
const ANONYMOUS_MAX: usize = 1000;
/// Maximum number of calls in the [`Lobby`].
const LOBBY_MAX: usize = 2048;

/// Those who share a limit.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Holder {
    Node,
    Token(Arc<str>),
    /// The connection from this address.
    Connection(SocketAddr),
    /// The callers without a token on the connection from this address.
    Anonymous(SocketAddr),
    /// The connections in HTTP/1 of a listener.
    Listener(Listener),
    /// Those of them that come from this address.
    Address(Listener, IpAddr),
}

/// A listener for clients. Each has its own connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Listener {
    Native,
    Etcd,
}

impl Holder {
    /// Returns the token of `caller`, if there is one, and the node.
    pub fn of(caller: &Caller) -> Vec<Holder> {
        let token = caller.name().map(|name| Holder::Token(name.into()));
        token.into_iter().chain([Holder::Node]).collect()
    }

    /// Returns all whose limits apply to a watch that `call` opens.
    pub fn of_watch(call: &ClientRequest) -> Vec<Holder> {
        let mut holders = Holder::of(&call.caller);
        if let Some(address) = call.occupies_connection_from {
            let listener = if call.is_of_etcd {
                Listener::Etcd
            } else {
                Listener::Native
            };
            holders.push(Holder::Listener(listener));
            holders.push(Holder::Address(listener, network(address)));
        }
        holders
    }
}

/// Counts the open watches, or the open calls.
#[derive(Debug)]
pub struct Quota {
    /// Their name in errors.
    what: &'static str,
    node_max: usize,
    /// The limits of each listener, if what is counted can take a whole connection.
    connections: Option<ConnectionLimits>,
    open: Mutex<HashMap<Holder, usize>>,
}

/// Counts one watch or call until this value is dropped.
#[derive(Debug)]
pub struct Lot {
    quota: Arc<Quota>,
    holders: Vec<Holder>,
}

impl Quota {
    pub fn new(
        what: &'static str,
        limits: &Limits,
        connections: Option<ConnectionLimits>,
    ) -> Arc<Quota> {
        Arc::new(Quota {
            what,
            node_max: limits.bodies_bytes_max / BYTES_EACH,
            connections,
            open: Mutex::default(),
        })
    }

    /// Returns the number on this node.
    pub fn count(&self) -> usize {
        self.open.lock().get(&Holder::Node).copied().unwrap_or(0)
    }

    /// Returns the words for `holder` in an error, the setting from which its limit follows, and that limit.
    fn limit(&self, holder: &Holder) -> (&'static str, &'static str, usize) {
        let by_memory = |whose, max| (whose, "bodies_bytes_max", max);
        let most_of = |limit: fn(ConnectionLimits) -> usize| {
            let all = self.connections.map_or(usize::MAX, limit);
            (all - all.div_ceil(8)).max(1)
        };
        match holder {
            Holder::Node => by_memory("of this node", self.node_max),
            Holder::Token(_) => by_memory("of this token", self.node_max / 4 * 3),
            Holder::Connection(_) => {
                by_memory("of this connection", CALLS_MAX.min(self.node_max / 2))
            }
            Holder::Anonymous(_) => by_memory("without a token on this connection", ANONYMOUS_MAX),
            Holder::Listener(_) => (
                "that take a whole connection",
                "connections_max",
                most_of(|limits| limits.connections_max),
            ),
            Holder::Address(..) => (
                "that take a whole connection from this address",
                "connections_per_address_max",
                most_of(|limits| limits.per_address_max),
            ),
        }
    }

    /// Counts one more for each of the `holders`.
    ///
    /// # Errors
    /// If one of them has reached its limit. Nothing is counted then.
    pub fn take(self: &Arc<Quota>, holders: Vec<Holder>) -> Result<Lot, Box<Problem>> {
        let mut open = self.open.lock();
        for holder in &holders {
            let (whose, setting, max) = self.limit(holder);
            if open.get(holder).is_some_and(|count| *count >= max) {
                let detail = format!(
                    "the {} {whose} have reached their limit of {max}",
                    self.what
                );
                return Err(Box::new(Problem::limit(
                    Code::Overloaded,
                    detail,
                    setting,
                    max,
                )));
            }
        }
        for holder in &holders {
            *open.entry(holder.clone()).or_default() += 1;
        }
        Ok(Lot {
            quota: Arc::clone(self),
            holders,
        })
    }
}

impl Drop for Lot {
    fn drop(&mut self) {
        let mut open = self.quota.open.lock();
        for holder in &self.holders {
            match open.get_mut(holder) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(open.remove(holder)),
            }
        }
    }
}

/// The calls whose senders have shown no valid token. A full lobby ends its oldest call. If it refused the newest one, anybody could fill
/// it with silent calls, and no client could log in.
#[derive(Debug, Default)]
pub struct Lobby(Mutex<Guests>);

#[derive(Debug, Default)]
struct Guests {
    arrivals: u64,
    /// The calls in the order of their arrival. A call ends when its sender is dropped.
    waiting: BTreeMap<u64, oneshot::Sender<()>>,
}

/// Removes a call from the lobby when this value is dropped.
struct Guest<'a>(&'a Lobby, u64);

impl Lobby {
    /// Counts a call until this future is dropped. Returns the reason if the call must make room.
    pub async fn stay(&self) -> String {
        let (stays, displaced) = oneshot::channel();
        let _guest = {
            let mut guests = self.0.lock();
            guests.arrivals += 1;
            let number = guests.arrivals;
            guests.waiting.insert(number, stays);
            if guests.waiting.len() > LOBBY_MAX {
                guests.waiting.pop_first();
            }
            Guest(self, number)
        };
        // The only result is that the sender was dropped.
        let _ = displaced.await;
        format!("the calls without a token on this node have reached their limit of {LOBBY_MAX}")
    }
}

impl Drop for Guest<'_> {
    fn drop(&mut self) {
        self.0.0.lock().waiting.remove(&self.1);
    }
}
