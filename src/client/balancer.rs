//! Chooses the endpoint for the next request: the one of the leader, or else the endpoints in turn. A failed node is
//! avoided for a while. No request goes to another URL, because a proxy may be the only way, and the token must not leak.

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use hyper::HeaderMap;
use parking_lot::Mutex;

use super::answer::{OF_A_NODE, parsed};
use super::pool::authority;
use super::request::Place;

/// Time for which the client avoids a node after a failure, unless the node asks for another pause.
const REST: Duration = Duration::from_millis(250);
/// The search for the leader avoids an endpoint without a response for this multiple of the time that it has cost.
const AVOIDANCE_FACTOR: u32 = 30;
/// Minimum time for which the search avoids that endpoint.
const AVOIDANCE_MIN: Duration = Duration::from_secs(1);
/// Time for which a node counts as responsive after a response.
const AWAKE: Duration = Duration::from_secs(10);

/// The kind of program that has answered a client. If several kinds of program have answered, the last of them in this
/// list counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Contact {
    /// Nothing has answered.
    #[default]
    Nothing,
    /// A program other than a Quorate node answered.
    Stranger,
    /// A Quorate node answered.
    Node,
}

/// The information that a client keeps about the nodes: the leader, the last responses and recent failures.
#[derive(Debug)]
pub struct Balancer {
    endpoints: Vec<String>,
    follow_leader: bool,
    // The lock is held only for short reads and updates, never across an await.
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    /// The endpoint for requests that need the leader.
    leader: Option<String>,
    leader_id: Option<u64>,
    /// The endpoints that have forwarded a request to this leader. Each is tried once, so the search ends if the leader
    /// is not listed.
    forwarders: HashSet<String>,
    /// For each endpoint at which no node has responded, the time when the search for the leader may return to it.
    avoided_until: HashMap<String, Instant>,
    /// Index of the next endpoint to ask.
    turn: usize,
    /// For each node that failed, the time when the client may use it again.
    rest_until: HashMap<String, Instant>,
    /// For each node, the time of its last response.
    heard: HashMap<String, Instant>,
    contact: Contact,
}

impl Known {
    fn rests(&self, address: &str, now: Instant) -> Option<Instant> {
        self.rest_until
            .get(address)
            .copied()
            .filter(|until| *until > now)
    }

    fn may_lead(&self, address: &str, now: Instant) -> bool {
        let avoided = self.avoided_until.get(address);
        !self.forwarders.contains(address)
            && avoided.is_none_or(|until| *until <= now)
            && self.rests(address, now).is_none()
    }
}

impl Balancer {
    /// Creates a balancer. `endpoints` must not be empty.
    pub fn new(endpoints: Vec<String>, follow_leader: bool) -> Balancer {
        Balancer {
            endpoints,
            follow_leader,
            known: Mutex::default(),
        }
    }

    /// Returns `host:port` of each endpoint.
    pub fn endpoints(&self) -> &[String] {
        &self.endpoints
    }

    /// Returns the address for the next request. If all candidates failed recently, also returns the time when the
    /// client may use this address again.
    pub fn choose(&self, place: Place) -> (String, Option<Instant>) {
        let (now, known) = (Instant::now(), self.known.lock());
        if let (Place::Leader, Some(leader)) = (place, &known.leader)
            && known.rests(leader, now).is_none()
        {
            return (leader.clone(), None);
        }
        let count = self.endpoints.len();
        let in_turn = (0..count).map(|step| &self.endpoints[(known.turn + step) % count]);
        let soonest = in_turn
            .map(|address| (known.rests(address, now), address))
            .min_by_key(|(until, _)| *until)
            .expect("there is at least one endpoint");
        (soonest.1.clone(), soonest.0)
    }

    /// Returns all endpoints, in the order that the client would try them now.
    pub fn in_turn(&self) -> Vec<String> {
        let (now, known) = (Instant::now(), self.known.lock());
        let mut endpoints = self.endpoints.clone();
        endpoints.rotate_left(known.turn);
        endpoints.sort_by_key(|address| known.rests(address, now));
        endpoints
    }

    /// Returns true if the node at `address` answered recently.
    pub fn is_awake(&self, address: &str) -> bool {
        let known = self.known.lock();
        let heard = known.heard.get(address);
        heard.is_some_and(|heard| heard.elapsed() < AWAKE)
    }

    /// Returns the kind of program that has answered so far. If several kinds of program have answered, a Quorate node
    /// takes precedence.
    pub fn contact(&self) -> Contact {
        self.known.lock().contact
    }

    /// Records the kind of program that answered.
    pub fn met(&self, contact: Contact) {
        let mut known = self.known.lock();
        known.contact = known.contact.max(contact);
    }

    /// Moves towards the leader, by the headers of a response from `address`.
    pub fn seek_leader(&self, address: &str, headers: &HeaderMap) {
        let (node, served_by) = (parsed(headers, "quorate-node"), parsed(headers, OF_A_NODE));
        let is_forwarded = node.is_some() && node != served_by;
        let leader_id: Option<u64> = if is_forwarded {
            served_by
        } else {
            parsed(headers, "quorate-leader")
        };
        if !self.follow_leader || leader_id.is_none() {
            return;
        }
        let (now, mut known) = (Instant::now(), self.known.lock());
        if known.leader_id != leader_id {
            known.leader_id = leader_id;
            known.forwarders.clear();
        }
        if node == leader_id {
            known.leader = Some(address.to_owned());
            return;
        }
        if is_forwarded {
            known.forwarders.insert(address.to_owned());
        }
        let url: Option<String> = parsed(headers, "quorate-leader-url");
        let advertised = url.and_then(|url| authority(&url).ok());
        let endpoints = self.endpoints.iter();
        let mut candidates = endpoints.filter(|other| known.may_lead(other, now));
        let named = candidates
            .clone()
            .find(|other| advertised.as_ref() == Some(other));
        let untried = if is_forwarded {
            candidates.next()
        } else {
            None
        };
        if let Some(next) = named.or(untried) {
            known.leader = Some(next.clone());
        }
    }

    /// Records a failure of the node at `address`. The client avoids the node for the duration `rest`, or for [`REST`]
    /// if `rest` is absent.
    pub fn failed(&self, address: &str, rest: Option<Duration>) {
        let mut known = self.known.lock();
        known.heard.remove(address);
        let until = Instant::now() + rest.unwrap_or(REST);
        known.rest_until.insert(address.to_owned(), until);
        if known.leader.as_deref() == Some(address) {
            known.leader = None;
        }
        if self.endpoints[known.turn] == address {
            known.turn = (known.turn + 1) % self.endpoints.len();
        }
    }

    /// Records that no node has responded at `address`, which has cost the time `lost`. The followers may still reach a
    /// leader that this client cannot.
    pub fn avoid(&self, address: &str, lost: Duration) {
        let until = Instant::now() + AVOIDANCE_MIN.max(lost * AVOIDANCE_FACTOR);
        let mut known = self.known.lock();
        known.avoided_until.insert(address.to_owned(), until);
    }

    /// Records a response of the node at `address`.
    pub fn answered(&self, address: &str) {
        let mut known = self.known.lock();
        known.rest_until.remove(address);
        known.avoided_until.remove(address);
        known.heard.insert(address.to_owned(), Instant::now());
    }
}

#[cfg(test)]
mod tests;
