//! Implements openraft's network interface with this crate's protocol between peers.
//!
//! Openraft gets one [`Link`](link::Link) per peer and purpose. Replication uses an append stream (`stream`). Each snapshot transfer has a
//! connection of its own (`snapshot`). All other requests, such as heartbeats and votes, are unary calls on separate keep-alive
//! connections (`unary`). A heartbeat therefore never waits behind four megabytes of log entries.
//!
//! Only the lease decides whether a peer is too slow. No exchange is given up sooner than a lease, and the limit grows after each
//! timeout (`growing_limit`). All links and calls of a node share its connections (`pool`), and a voter keeps spare ones to each
//! other voter, so that an election waits for no handshake. A dead connection does not get the time of a slow peer
//! (`dead_connections`).
//!
//! The kind of an error tells openraft when to try again. `Unreachable` means that the peer is not available now: it accepts no
//! connection, makes no progress on a stream, or refuses the request. Openraft then pauses before the next attempt. `Network`
//! means that an established connection broke, and openraft tries again at once. `Timeout` means that a unary call was not
//! answered in time.
//!
//! # Log messages
//!
//! [`Reach`] logs when a peer becomes unreachable and when it can be reached again, with one message each.
//!
//! A leader contacts each peer several times a second, on several connections. A failure is logged only if it lasts, because a
//! peer that restarts or is busy refuses or drops connections for a moment.

mod caller;
mod commit_notices;
pub mod connect;
mod dead_connections;
pub mod factory;
mod growing_limit;
mod heartbeats;
mod laggards;
pub mod link;
mod pool;
pub mod snapshot;
pub mod stream;
pub mod unary;
mod upgrade;
pub mod window;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use quorate_storage::identity::DataDir;
use quorate_storage::{Vote, now};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::core::{Member, Options, RaftStoredMembership, ReportedProblems, times};
use crate::health::{PeerContext, PeerHealth};
use crate::network::connect::{Connect, Lane};
use crate::network::pool::Pools;
use crate::network::unary::{CallError, UnaryCall};
use crate::wire;
use crate::wire::{Call, Header, PeerResponse, Segments, rare};

#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, missing_docs, reason = "only tests use it")]
pub mod scenarios;
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, missing_docs, reason = "only tests use it")]
pub mod testing;

/// The spare connections from a voter to each other one. An election needs one each for a trial, a vote and a heartbeat. The first
/// stream of a new leader ends if the logs differ, so a second one must be ready.
const SPARES: [(Lane, usize); 2] = [(Lane::Unary, 3), (Lane::Stream, 2)];

/// State shared by all links of a node.
pub struct Shared<C> {
    dir: Arc<DataDir>,
    options: Options,
    pools: Arc<Pools<C>>,
    reach: Reach,
    /// Health data of this node and of its peers. The links store the health data from the responses of peers here.
    health: PeerHealth,
    /// The context of the core, once that is built. The reference is weak to avoid a cycle, because the core holds the network.
    context: OnceLock<Weak<PeerContext>>,
}

impl<C: Connect> Shared<C> {
    /// Returns the current membership of the core.
    fn members(&self) -> Option<Arc<RaftStoredMembership>> {
        let context = self.context.get()?.upgrade()?;
        let server = context.raft().ok()?.server_metrics();
        Some(Arc::clone(&server.borrow_watched().membership_config))
    }

    fn member(&self, id: u64) -> Option<Member> {
        self.members()?.get_node(&id).cloned()
    }

    /// Keeps the [`SPARES`] of a voter ready, and closes the connections that are no longer used.
    fn tend_pools(&self) {
        let (me, members) = (
            self.dir.identity().node_id,
            self.members().unwrap_or_default(),
        );
        let is_voter = |id| members.voter_ids().any(|voter| voter == id);
        let others = members.nodes().filter(|(id, _)| **id != me);
        for (&id, member) in others.filter(|(id, _)| is_voter(me) && is_voter(**id)) {
            let Ok(test) = request(&self.dir, Call::ClusterVersion, id, member, &[]) else {
                continue;
            };
            let addr = self.dir.peer_addr(id, &member.peer_addr);
            for (lane, spares) in SPARES {
                let pool = self.pools.get(id, &addr, lane);
                pool.keep_spares(spares, (Call::ClusterVersion, &test));
            }
        }
        self.pools.close_unused();
    }

    /// Creates the header of a request to node `to` with the vote `vote`. The header cannot be created in advance, because there
    /// is no cluster id before the cluster is formed.
    fn header(&self, call: Call, to: u64, vote: Vote) -> Result<Header, String> {
        if let Some(why) = self.health.heard.refuses(to) {
            return Err(why);
        }
        self.health.outdated.check(to)?;
        header(
            &self.dir,
            call,
            to,
            &self.member(to).unwrap_or_default(),
            vote,
        )
    }
}

/// Creates the header of a request from the node with data directory `dir` to node `to`, whose record is `member`.
fn header(
    dir: &DataDir,
    call: Call,
    to: u64,
    member: &Member,
    vote: Vote,
) -> Result<Header, String> {
    let me = dir.identity();
    let cluster = me
        .cluster_id
        .ok_or("this node does not belong to a cluster yet")?;
    Ok(Header {
        call,
        cluster: wire::id_bytes(&cluster)?,
        from: me.node_id,
        from_uuid: wire::id_bytes(&me.node_uuid)?,
        boot: dir.boot(),
        to,
        to_uuid: wire::known_id(&member.uuid)?,
        vote,
        seq: 0,
    })
}

/// Returns the shortest time limit for `call`, unless it is a heartbeat. Some calls give the peer work, which needs more time.
pub fn call_limit(options: &Options, call: Call) -> Duration {
    let limit = times::CALL_LIMIT_MIN.max(times::lease(options));
    match call {
        Call::Fetch => limit.max(options.snapshots.stall),
        Call::Vote => limit.max(times::vote(options)),
        Call::CanLead => limit.max(times::trial(options) + times::lease(options)),
        _ => limit,
    }
}

/// Sends a request of kind `call` with `body` to node `id`, and decodes the response. `member` holds the addresses of that node,
/// `dir` is this node's data directory, and `over` is the function that sends the request.
///
/// # Errors
/// If this node belongs to no cluster, or if the member does not answer, refuses the request or does not know it.
pub async fn ask_member<G: DeserializeOwned>(
    dir: &DataDir,
    over: &UnaryCall,
    call: Call,
    id: u64,
    member: &Member,
    body: &[u8],
) -> Result<G, CallError> {
    let given = call_member(dir, over, call, id, member, body).await?;
    Ok(rare::decode(&given)?)
}

/// Does the same as [`ask_member`], but does not decode the response.
pub async fn call_member(
    dir: &DataDir,
    over: &UnaryCall,
    call: Call,
    id: u64,
    member: &Member,
    body: &[u8],
) -> Result<Bytes, CallError> {
    let message = request(dir, call, id, member, body).map_err(CallError::Connect)?;
    let addr = dir.peer_addr(id, &member.peer_addr);
    let response = over((id, addr), call, message).await?;
    match PeerResponse::decode(response)?.response {
        PeerResponse::Rare(given) => Ok(given),
        PeerResponse::Refused(why) => Err(CallError::Refused(why)),
        other => Err(CallError::Lost(format!("unexpected answer: {other:?}"))),
    }
}

/// Returns a request of kind `call` with `body` to node `id`, whose record is `member`.
fn request(
    dir: &DataDir,
    call: Call,
    id: u64,
    member: &Member,
    body: &[u8],
) -> Result<Bytes, String> {
    // This request neither asks for a vote nor comes from a leader. The vote must still name the sender, because the receiver
    // checks that.
    let vote = Vote {
        node: dir.identity().node_id,
        ..Vote::default()
    };
    let mut message = Segments::default();
    header(dir, call, id, member, vote)?.encode(&mut message);
    message.put(body);
    Ok(message.into_bytes())
}

/// Sends `request` to node `id` at `addr`. `over` is the function that sends the request. `Err` gives the reason if there is no
/// valid response.
pub async fn ask<A: Serialize, B: DeserializeOwned>(
    over: &UnaryCall,
    (id, addr): (u64, &str),
    call: Call,
    request: &A,
) -> Result<B, String> {
    let body = postcard::to_stdvec(request).expect("plain data into memory");
    let response = over((id, addr.to_owned()), call, body.into()).await;
    let response = response.map_err(|error| error.to_string())?;
    postcard::from_bytes(&response).map_err(|error| format!("a malformed answer: {error}"))
}

/// Lane name in [`ReportedProblems`] for problems that affect all connections to a peer.
const NODE: &str = "node";

/// Time after which a lasting failure on one lane (kind of connection) is logged if the peer still answers on other lanes.
const LANE_PATIENCE: Duration = Duration::from_secs(10);

/// Tracks which peers can be reached.
#[derive(Debug)]
pub struct Reach {
    reported: ReportedProblems,
    /// Time after which a peer that does not answer at all is logged as unreachable.
    patience: Duration,
    /// Blocking lock, held only for map operations and never across an await.
    peers: Mutex<BTreeMap<u64, Peer>>,
}

#[derive(Debug, Default)]
struct Peer {
    /// Time of the peer's last response, on any lane.
    answered: Option<Instant>,
    /// Lanes on which requests fail, each with the time of the first failure.
    failing: BTreeMap<&'static str, Instant>,
}

/// Assessment of a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    /// The problem is too recent to be logged.
    Brief,
    /// The peer refuses requests on this lane.
    Refused,
    /// The peer answers on no lane.
    Silent,
    /// The peer answers, but not on this lane.
    OneLane,
}

impl Reach {
    /// Creates the tracker of a node. A peer is logged as unreachable once its requests have failed for `patience`.
    pub fn new(patience: Duration) -> Reach {
        Reach {
            reported: ReportedProblems::default(),
            patience,
            peers: Mutex::default(),
        }
    }

    /// Records that a request to `peer` at `addr` was answered.
    pub fn works(&self, peer: u64, addr: &str, lane: Lane) {
        let before = {
            let mut peers = self.peers.lock();
            let known = peers.entry(peer).or_default();
            known.answered = Some(now());
            known.failing.remove(lane.name())
        };
        if self.reported.recovered(peer, NODE) {
            tracing::info!(peer, addr, "node {peer} answers again");
        }
        if before.is_some() && self.reported.recovered(peer, lane.name()) {
            tracing::info!(peer, addr, "node {peer} accepts {} again", lane.carries());
        }
    }

    /// Records that a request to `peer` at `addr` failed.
    pub fn fails(&self, peer: u64, addr: &str, lane: Lane, error: &CallError) {
        let carries = lane.carries();
        match self.judge(now(), peer, lane, error) {
            Trouble::Silent if self.reported.is_new(peer, NODE, problem(error)) => {
                tracing::warn!(peer, addr, "node {peer} does not answer: {error}");
            }
            Trouble::Refused if self.reported.is_new(peer, lane.name(), "refused") => {
                tracing::warn!(peer, addr, "node {peer} refuses {carries}: {error}");
            }
            Trouble::OneLane if self.reported.is_new(peer, lane.name(), "lost") => {
                tracing::warn!(peer, addr, "cannot send {carries} to node {peer}: {error}");
            }
            _ => tracing::debug!(peer, addr, "{} failed: {error}", lane.name()),
        }
    }

    fn judge(&self, now: Instant, peer: u64, lane: Lane, error: &CallError) -> Trouble {
        let mut peers = self.peers.lock();
        let known = peers.entry(peer).or_default();
        let age = |since: Instant| now.saturating_duration_since(since);
        let failing = age(*known.failing.entry(lane.name()).or_insert(now));
        let is_refused = matches!(error, CallError::Refused(_) | CallError::Unsupported);
        if is_refused {
            known.answered = Some(now);
        }
        match known.answered {
            _ if failing < self.patience => Trouble::Brief,
            _ if is_refused => Trouble::Refused,
            Some(answered) if age(answered) < self.patience => match failing < LANE_PATIENCE {
                true => Trouble::Brief,
                false => Trouble::OneLane,
            },
            _ => Trouble::Silent,
        }
    }
}

/// Returns the name of the problem in [`ReportedProblems`]. A peer with an expired certificate is often silent for another reason first,
/// because it restarts. Both reasons are logged.
fn problem(error: &CallError) -> &'static str {
    match error {
        CallError::Certificate(_) => "certificate",
        _ => "silent",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_lasts_is_reported_and_a_silent_peer_is_told_from_a_broken_lane() {
        let reach = Reach::new(Duration::from_millis(400));
        let lost = CallError::Lost("closed".to_owned());
        let refused = CallError::Refused("another cluster".to_owned());
        let start = now();
        let judge = |millis, lane, error| {
            let at = start + Duration::from_millis(millis);
            reach.judge(at, 2, lane, error)
        };
        assert_eq!(judge(0, Lane::Unary, &lost), Trouble::Brief);
        assert_eq!(judge(200, Lane::Unary, &lost), Trouble::Brief);
        assert_eq!(judge(400, Lane::Unary, &lost), Trouble::Silent);
        assert_eq!(judge(500, Lane::Unary, &refused), Trouble::Refused);
        // The peer answers now, so a lasting failure of the other lane is a problem of that lane.
        assert_eq!(judge(500, Lane::Snapshot, &lost), Trouble::Brief);
        for millis in [5_000, 10_400, 10_500] {
            judge(millis, Lane::Unary, &refused);
            let expected = match millis < 10_500 {
                true => Trouble::Brief,
                false => Trouble::OneLane,
            };
            assert_eq!(judge(millis, Lane::Snapshot, &lost), expected, "{millis}");
        }
        reach.works(2, "a:1", Lane::Unary);
        let again = now() + Duration::from_secs(3600);
        assert_eq!(reach.judge(again, 2, Lane::Unary, &lost), Trouble::Brief);
    }
}
