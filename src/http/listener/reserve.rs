//! A listener that is full of clients still answers probes and other nodes. Otherwise, it would look like that of a dead node.
//!
//! Only a request shows who has connected. A connection beyond the limits is therefore accepted as a *visitor*, until the head of its first
//! request has arrived. A probe then gets its response, another node gets one of the places that are reserved for nodes, and any other client
//! gets the reason for the refusal.
//!
//! The number of visitors is limited too. A further one displaces the oldest visitor from the address that has the most. If the newest one
//! were refused instead, silent connections could keep the probes out.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures_util::future::AbortHandle;
use httparse::Status;
use parking_lot::Mutex;
use quorate_net::tls::MaybeTls;
use quorate_net::tls::names::Owner;
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use crate::core::headers::FORWARDED_HEADER;
use crate::listener::ConnectionLimits;
use crate::listener::limit::{ConnectionLimit, Refused, Slot, network};

/// Minimum number of visitors, and of places for other nodes.
pub(super) const PLACES_MIN: usize = 128;

/// The paths by which supervisors, load balancers, Prometheus and `quorate status` learn how a node is.
const PROBES: [&str; 6] = [
    "/livez",
    "/readyz",
    "/health",
    "/metrics",
    "/v1/cluster",
    "/v1/cluster/replication",
];

/// Returns whether a request with this method and target is a probe.
pub(super) fn is_probe(method: &str, target: &str) -> bool {
    let path = target.split_once('?').map_or(target, |(path, _)| path);
    (matches!(method, "GET" | "HEAD") && PROBES.contains(&path))
        || path == quorate_etcd::HEALTH_CHECK
}

/// The places of a listener beyond its limits.
#[derive(Debug)]
pub(super) struct Reserve {
    nodes: Arc<ConnectionLimit>,
    visitors_max: usize,
    visitors: Mutex<Visitors>,
}

#[derive(Debug, Default)]
struct Visitors {
    arrivals: u64,
    count: usize,
    /// The tasks that serve the visitors from each address, in the order of their arrival.
    tasks: HashMap<IpAddr, BTreeMap<u64, AbortHandle>>,
}

/// Counts a connection as a visitor until this value is dropped.
#[derive(Debug)]
pub(super) struct Visitor {
    reserve: Arc<Reserve>,
    address: IpAddr,
    number: u64,
    /// The limit that the connection has met.
    refused: Refused,
}

/// What a visitor gets for its first request.
pub(super) enum Reception {
    /// It stays a visitor, and its connection ends after the response.
    Probe(Visitor),
    /// It has a place now.
    Admitted(Slot),
    /// It stays a visitor while it is told this reason.
    Refused(Visitor, Refused),
}

/// The sender of a request, as far as a full listener cares.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sender {
    Probe,
    Node,
    Client,
}

impl Reserve {
    pub(super) fn new(limits: &ConnectionLimits) -> Arc<Reserve> {
        let nodes_max = (limits.connections_max / 4).max(PLACES_MIN);
        Arc::new(Reserve {
            nodes: ConnectionLimit::new(nodes_max, nodes_max),
            visitors_max: (limits.connections_max / 8).max(PLACES_MIN),
            visitors: Mutex::default(),
        })
    }

    /// Counts a visitor from `address`. If it must make room later, `task` is aborted.
    pub(super) fn visit(
        self: &Arc<Reserve>,
        address: IpAddr,
        refused: Refused,
        task: AbortHandle,
    ) -> Visitor {
        let address = network(address);
        let mut visitors = self.visitors.lock();
        if visitors.count >= self.visitors_max {
            visitors.displace();
        }
        visitors.arrivals += 1;
        visitors.count += 1;
        let number = visitors.arrivals;
        let tasks = visitors.tasks.entry(address).or_default();
        tasks.insert(number, task);
        Visitor {
            reserve: Arc::clone(self),
            address,
            number,
            refused,
        }
    }
}

impl Visitors {
    fn displace(&mut self) {
        let oldest = self.tasks.iter().filter_map(|(address, tasks)| {
            let (number, _) = tasks.first_key_value()?;
            Some((tasks.len(), Reverse(*number), *address))
        });
        if let Some((_, Reverse(number), address)) = oldest.max()
            && let Some(task) = self.remove(address, number)
        {
            task.abort();
        }
    }

    fn remove(&mut self, address: IpAddr, number: u64) -> Option<AbortHandle> {
        let tasks = self.tasks.get_mut(&address)?;
        let task = tasks.remove(&number)?;
        if tasks.is_empty() {
            self.tasks.remove(&address);
        }
        self.count -= 1;
        Some(task)
    }
}

impl Drop for Visitor {
    fn drop(&mut self) {
        let mut visitors = self.reserve.visitors.lock();
        visitors.remove(self.address, self.number);
    }
}

impl Visitor {
    /// Reads the head of the first request from `stream`, whose certificate belongs to `owner`, and decides. `clients` are the ordinary
    /// places. Also returns the bytes that were read.
    pub(super) async fn receive(
        self,
        (stream, owner): (&mut MaybeTls, Option<&Owner>),
        clients: &Arc<ConnectionLimit>,
        limits: &ConnectionLimits,
    ) -> (Reception, Bytes) {
        let mut read = BytesMut::new();
        let reading = read_sender((stream, owner), &mut read, limits);
        let Ok(Some(sender)) = timeout(limits.head, reading).await else {
            let refused = self.refused;
            return (Reception::Refused(self, refused), Bytes::new());
        };
        let reception = match (sender, clients.enter(self.address)) {
            // A place has become free meanwhile.
            (_, Ok(slot)) => Reception::Admitted(slot),
            (Sender::Probe, Err(_)) => Reception::Probe(self),
            (Sender::Node, Err(_)) if let Ok(slot) = self.reserve.nodes.enter(self.address) => {
                Reception::Admitted(slot)
            }
            (Sender::Node | Sender::Client, Err(refused)) => Reception::Refused(self, refused),
        };
        (reception, read.freeze())
    }
}

/// Reads from `stream` into `read` until a request head is complete. Returns `None` if no valid one comes.
async fn read_sender(
    (stream, owner): (&mut MaybeTls, Option<&Owner>),
    read: &mut BytesMut,
    limits: &ConnectionLimits,
) -> Option<Sender> {
    let is_encrypted = matches!(stream, MaybeTls::Right(_));
    while read.len() < limits.head_len_max {
        read.reserve(4096);
        if stream.read_buf(read).await.ok()? == 0 {
            break;
        }
        let mut headers = vec![httparse::EMPTY_HEADER; limits.headers_max];
        let mut head = httparse::Request::new(&mut headers);
        if head.parse(read).ok()? == Status::Partial {
            continue;
        }
        // Without encryption, a node has no proof. A client that claims to be one takes no place from the probes.
        let is_node = if is_encrypted {
            matches!(owner, Some(Owner::Node(_)))
        } else {
            let mut names = head.headers.iter().map(|header| header.name);
            names.any(|name| name.eq_ignore_ascii_case(FORWARDED_HEADER))
        };
        return Some(if is_probe(head.method?, head.path?) {
            Sender::Probe
        } else if is_node {
            Sender::Node
        } else {
            Sender::Client
        });
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crowd_from_one_address_displaces_only_its_own_oldest_visitors() {
        let reserve = Reserve::new(&ConnectionLimits::peers());
        let visit = |last: u8| {
            let (task, _) = AbortHandle::new_pair();
            let address = [10, 0, 0, last].into();
            let visitor = reserve.visit(address, Refused::Connections(1), task.clone());
            (visitor, task)
        };
        let probe = visit(1);
        let crowd: Vec<_> = (0..PLACES_MIN + 9).map(|_| visit(2)).collect();
        assert!(!probe.1.is_aborted());
        let displaced = crowd.iter().map(|(_, task)| task.is_aborted());
        assert!(displaced.eq((0..crowd.len()).map(|place| place < 10)));
        drop((probe, crowd));
        let visitors = reserve.visitors.lock();
        assert_eq!((visitors.count, visitors.tasks.len()), (0, 0));
    }
}
