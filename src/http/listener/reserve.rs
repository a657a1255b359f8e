//! A listener that is full of clients still answers probes and other nodes. Otherwise, it would look like that of a dead node.
//!
//! Only a request shows who has connected. A connection beyond the limits is therefore accepted as a *visitor*, until the head of its first
//! request has arrived. A probe then gets its response, another node gets one of the places that are reserved for nodes, and any other client
//! gets the reason for the refusal.
//!
//! The number of visitors is limited too. Once half of their places are taken, a further one gives [notice](super::notice) to the oldest
//! visitor from the address that has the most. If the newest one were refused instead, silent connections could keep the probes out. While
//! all places are taken, the listener accepts nothing, and new connections wait in the kernel.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use httparse::Status;
use parking_lot::Mutex;
use quorate_net::tls::MaybeTls;
use quorate_net::tls::names::Owner;
use tokio::io::AsyncReadExt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::core::headers::FORWARDED_HEADER;
use crate::listener::ConnectionLimits;
use crate::listener::limit::{ConnectionLimit, Refused, Slot, network};
use crate::listener::notice::{Notice, SILENCE_MAX};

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

/// Returns whether a request comes from another node. `owner` is that of the certificate. Without encryption, a node has no proof but the
/// header of a forwarded request.
pub(super) fn is_of_node(is_encrypted: bool, owner: Option<&Owner>, is_forwarded: bool) -> bool {
    if is_encrypted {
        matches!(owner, Some(Owner::Node(_)))
    } else {
        is_forwarded
    }
}

/// The places of a listener beyond its limits.
#[derive(Debug)]
pub(super) struct Reserve {
    nodes: Arc<ConnectionLimit>,
    places: Arc<Semaphore>,
    /// Maximum number of visitors without notice.
    staying_max: usize,
    visitors: Mutex<Visitors>,
}

/// The visitors without notice.
#[derive(Debug, Default)]
struct Visitors {
    arrivals: u64,
    count: usize,
    /// Those from each address, in the order of their arrival.
    by_address: HashMap<IpAddr, BTreeMap<u64, Notice>>,
}

/// Counts a connection as a visitor until this value is dropped.
#[derive(Debug)]
pub(super) struct Visitor {
    reserve: Arc<Reserve>,
    address: IpAddr,
    number: u64,
    /// The limit that the connection has met.
    pub(super) refused: Refused,
    pub(super) notice: Notice,
    _place: OwnedSemaphorePermit,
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
        let visitors_max = (limits.connections_max / 8).max(PLACES_MIN);
        Arc::new(Reserve {
            nodes: ConnectionLimit::new(nodes_max, nodes_max),
            places: Arc::new(Semaphore::new(visitors_max)),
            staying_max: visitors_max / 2,
            visitors: Mutex::default(),
        })
    }

    /// Waits for a place, and counts a visitor from `address`.
    pub(super) async fn visit(self: &Arc<Reserve>, address: IpAddr, refused: Refused) -> Visitor {
        let place = Arc::clone(&self.places).acquire_owned().await;
        let (address, notice) = (network(address), Notice::for_visitor());
        let mut visitors = self.visitors.lock();
        if visitors.count >= self.staying_max {
            visitors.displace();
        }
        visitors.arrivals += 1;
        visitors.count += 1;
        let number = visitors.arrivals;
        let from_there = visitors.by_address.entry(address).or_default();
        from_there.insert(number, notice.clone());
        Visitor {
            reserve: Arc::clone(self),
            address,
            number,
            refused,
            notice,
            _place: place.expect("nobody closes the places"),
        }
    }
}

impl Visitors {
    fn displace(&mut self) {
        let oldest = self.by_address.iter().filter_map(|(address, from_there)| {
            let (number, _) = from_there.first_key_value()?;
            Some((from_there.len(), Reverse(*number), *address))
        });
        if let Some((_, Reverse(number), address)) = oldest.max()
            && let Some(notice) = self.remove(address, number)
        {
            notice.give();
        }
    }

    fn remove(&mut self, address: IpAddr, number: u64) -> Option<Notice> {
        let from_there = self.by_address.get_mut(&address)?;
        let notice = from_there.remove(&number)?;
        if from_there.is_empty() {
            self.by_address.remove(&address);
        }
        self.count -= 1;
        Some(notice)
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
        let reading = self
            .notice
            .allows(SILENCE_MAX, timeout(limits.head, reading));
        let Some(Ok(Some(sender))) = reading.await else {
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
        let mut names = head.headers.iter().map(|header| header.name);
        let is_forwarded = names.any(|name| name.eq_ignore_ascii_case(FORWARDED_HEADER));
        // A client that claims to be a node takes no place from the probes.
        return Some(if is_probe(head.method?, head.path?) {
            Sender::Probe
        } else if is_of_node(is_encrypted, owner, is_forwarded) {
            Sender::Node
        } else {
            Sender::Client
        });
    }
    None
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_crowd_from_one_address_displaces_only_its_own_oldest_visitors() {
        let reserve = Reserve::new(&ConnectionLimits::peers());
        let visit = |last: u8| {
            let visiting = reserve.visit([10, 0, 0, last].into(), Refused::Connections(1));
            visiting.now_or_never()
        };
        let has_notice = |visitor: &Visitor| visitor.notice.given().now_or_never().is_some();
        let probe = visit(1).unwrap();
        let mut crowd: Vec<_> = (1..PLACES_MIN).map(|_| visit(2).unwrap()).collect();
        assert!(!has_notice(&probe));
        let displaced = crowd.iter().map(has_notice);
        assert!(displaced.eq((0..crowd.len()).map(|place| place < PLACES_MIN / 2)));
        assert!(
            visit(3).is_none(),
            "no place is free before one of them has left"
        );
        crowd.remove(0);
        assert!(visit(3).is_some());
        drop((probe, crowd));
        let visitors = reserve.visitors.lock();
        assert_eq!((visitors.count, visitors.by_address.len()), (0, 0));
    }
}
