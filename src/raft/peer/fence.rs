//! Rejects requests from nodes that were removed, belong to another cluster, or use the id of another node.
//!
//! Consensus is safe only if each node id stands for a single node. If two nodes used the same id, or a node of another cluster
//! took part, an entry could count as stored on nodes that do not have it. Every request therefore names its cluster, the node
//! ids of its sender and receiver, and the sender's data directory. These are checked against this node's identity before the
//! rest of the request is read.
//!
//! A sender is *not* refused merely because this node does not know it. If this node lags behind, the leader may have joined
//! after the last membership that this node knows, and this node learns that only from the leader's requests. It does refuse a
//! sender whose removal is committed, because ids are never reused. It refuses a sender whose data directory differs from the one
//! in the membership. It also refuses a candidate that is not in the last membership that this node knows, unless the candidate's
//! log has entries after that membership.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use openraft::metrics::RaftServerMetrics;
use parking_lot::Mutex;
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::identity::Identity;
use quorate_storage::{Kind, LogId, Vote};
use tokio_util::sync::CancellationToken;

use crate::core::{DiskLevel, Types, convert, is_removed};
use crate::health::{PeerContext, Space};
use crate::wire;
use crate::wire::{Append, Header, WireError};

/// Reason for refusing a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Kind of the problem. Each kind is logged once per peer.
    pub problem: &'static str,
    /// The reason as a full sentence, which is sent to the peer.
    pub reason: String,
}

impl Refusal {
    pub fn new(problem: &'static str, reason: impl Into<String>) -> Refusal {
        Refusal {
            problem,
            reason: reason.into(),
        }
    }
}

impl From<WireError> for Refusal {
    fn from(error: WireError) -> Refusal {
        Refusal::new("malformed", error.to_string())
    }
}

/// The error of a file operation. Either the disk has failed, or a file does not match its manifest. The error names the file.
impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Refusal {
        let problem = match error.kind() {
            io::ErrorKind::InvalidData => "damaged",
            _ => "disk",
        };
        Refusal::new(problem, error.to_string())
    }
}

/// Checks the senders of requests, and tracks their open streams.
#[derive(Debug, Default)]
pub struct Fence {
    /// Blocking lock, held only for map operations and never across an await.
    roster: Mutex<Roster>,
}

#[derive(Debug, Default)]
struct Roster {
    /// The open append stream of each peer.
    streams: BTreeMap<u64, Live>,
    /// Number of streams that were admitted so far. Each stream gets the next number.
    admitted: u64,
}

#[derive(Debug)]
struct Live {
    uuid: [u8; 16],
    number: u64,
    close: CancellationToken,
}

/// Registration of an open stream. The registration ends when this value is dropped.
#[derive(Debug)]
pub struct Admission {
    fence: Arc<Fence>,
    node: u64,
    number: u64,
    /// Cancelled when a newer stream of the same peer replaces this one.
    pub close: CancellationToken,
}

impl Fence {
    /// Checks that the request with `header` is meant for this node of this cluster. Also checks that the sender has no open
    /// stream from another data directory.
    pub fn check(&self, me: &Identity, header: &Header) -> Result<(), Refusal> {
        check_identity(me, header)?;
        self.roster.lock().check_uuid(header)
    }

    /// Registers the stream that starts with `header` as the only one of its sender. An older stream from the same data directory
    /// is closed, because the sender must have given up its connection.
    pub fn admit(self: &Arc<Fence>, header: &Header) -> Result<Admission, Refusal> {
        let mut roster = self.roster.lock();
        // The check is repeated under the lock that registers the stream. Two nodes with the same id could otherwise both pass
        // it.
        roster.check_uuid(header)?;
        roster.admitted += 1;
        let close = CancellationToken::new();
        let live = Live {
            uuid: header.from_uuid,
            number: roster.admitted,
            close: close.clone(),
        };
        let number = live.number;
        if let Some(older) = roster.streams.insert(header.from, live) {
            older.close.cancel();
        }
        Ok(Admission {
            fence: Arc::clone(self),
            node: header.from,
            number,
            close,
        })
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        let mut roster = self.fence.roster.lock();
        let live = roster.streams.get(&self.node);
        // A newer stream of the same peer may have replaced this one, and must stay registered.
        if live.is_some_and(|live| live.number == self.number) {
            roster.streams.remove(&self.node);
        }
    }
}

impl Roster {
    fn check_uuid(&self, header: &Header) -> Result<(), Refusal> {
        match self.streams.get(&header.from) {
            Some(live) if live.uuid != header.from_uuid => Err(Refusal::new(
                "uuid",
                format!(
                    "node {} is already connected with another data directory; a node id cannot be used twice",
                    header.from
                ),
            )),
            _ => Ok(()),
        }
    }
}

fn check_identity(me: &Identity, header: &Header) -> Result<(), Refusal> {
    let from = header.from;
    if header.to != me.node_id {
        let reason = format!(
            "node {from} sent a request for node {}, but this is node {}",
            header.to, me.node_id
        );
        return Err(Refusal::new("target", reason));
    }
    if from == me.node_id {
        let reason = format!("node {from} is connected to itself, or another node has the same id");
        return Err(Refusal::new("self", reason));
    }
    let own = wire::id_bytes(&me.node_uuid).map_err(|reason| Refusal::new("identity", reason))?;
    let is_meant =
        header.to_uuid == [0; 16] || header.to_uuid == own || mutants::on(Mutant::OldIdAfterWipe);
    let Some(cluster) = &me.cluster_id else {
        return Err(match is_meant {
            true => Refusal::new("no cluster", "this node does not belong to a cluster yet"),
            false => Refusal::new(
                "wiped",
                not_meant(me, header, "is new because the node was wiped"),
            ),
        });
    };
    let id = wire::id_bytes(cluster).map_err(|reason| Refusal::new("identity", reason))?;
    if id != header.cluster {
        let reason = format!(
            "node {from} belongs to another cluster; this node belongs to cluster {cluster}"
        );
        return Err(Refusal::new("cluster", reason));
    }
    if !is_meant {
        let reason = not_meant(me, header, "belongs to another node");
        return Err(Refusal::new("directory", reason));
    }
    if header.vote.node != from {
        let reason = format!(
            "node {from} sent a request with the vote of node {}",
            header.vote.node
        );
        return Err(Refusal::new("vote", reason));
    }
    Ok(())
}

/// Returns the reason for refusing a request that was meant for a data directory other than that of `me`. The caller describes
/// the directory of `me` in `is`.
fn not_meant(me: &Identity, header: &Header, is: &str) -> String {
    format!(
        "node {} has data directory {} in this cluster, but this directory, {}, {is}. A node that lost its disk must rejoin \
         with a new id (quorate node replace)",
        me.node_id,
        wire::id_text(header.to_uuid),
        me.node_uuid
    )
}

/// Refuses a sender whose removal is committed, or whose data directory differs from the one in the membership.
pub fn check_member(metrics: &RaftServerMetrics<Types>, header: &Header) -> Result<(), Refusal> {
    let node = header.from;
    if is_removed(&metrics.committed_membership_config, node) {
        let reason = format!("node {node} was removed from the cluster");
        return Err(Refusal::new("removed", reason));
    }
    let Some(member) = metrics.membership_config.get_node(&node) else {
        return Ok(());
    };
    let is_the_member = wire::id_bytes(&member.uuid) == Ok(header.from_uuid);
    if member.uuid.is_empty() || is_the_member || mutants::on(Mutant::OldIdAfterWipe) {
        return Ok(());
    }
    let reason = format!(
        "node {node} has data directory {}, but the member has {}: the directory was wiped or belongs to another node. Set \
         that directory aside and rejoin with a new node id (quorate node replace)",
        wire::id_text(header.from_uuid),
        member.uuid
    );
    Err(Refusal::new("directory", reason))
}

/// Refuses a sender that does not know the lowest cluster version of this node.
pub fn check_release(context: &PeerContext, header: &Header) -> Result<(), Refusal> {
    let checked = context.health.outdated.check(header.from);
    checked.map_err(|reason| Refusal::new("outdated", reason))
}

/// Refuses a candidate that is not in the last membership of this node's log, unless the candidate's log reaches past that
/// membership. Only a later membership could have added the candidate. `last` is the last entry of the candidate's log. The
/// refusal is harmless, because a log that ends earlier is not ahead of this node's log.
pub fn check_candidate(
    metrics: &RaftServerMetrics<Types>,
    candidate: u64,
    last: Option<LogId>,
) -> Result<(), Refusal> {
    let membership = &metrics.membership_config;
    let at = membership.log_id().map(convert::log_id);
    if at.is_none() || membership.nodes().any(|(id, _)| *id == candidate) || last > at {
        return Ok(());
    }
    let reason = format!("node {candidate} is not a member of the cluster");
    Err(Refusal::new("not a member", reason))
}

/// Refuses log entries with client commands while this node's disk is full. Heartbeats, the first entry of a new leader and
/// membership changes are still accepted. The leader cannot serve reads before its first entry is committed, and a membership
/// change may be needed to replace this node.
pub fn check_room(space: &Space, append: &Append) -> Result<(), Refusal> {
    let mut kinds = append.entries.iter().map(|entry| entry.kind);
    match kinds.any(|kind| kind == Kind::Commands) {
        true => check_disk(space),
        false => Ok(()),
    }
}

/// Fails if this node's disk is full. The leader then treats this node as if it were down, until enough disk space is free.
pub fn check_disk(space: &Space) -> Result<(), Refusal> {
    if space.room() != DiskLevel::Full {
        return Ok(());
    }
    let reason = format!("the disk is full: {} bytes are free", space.get().free);
    Err(Refusal::new("disk full", reason))
}

/// Refuses a snapshot that would fill the disk. `lacks` is the number of its bytes that have not arrived yet.
pub fn check_fits(space: &Space, lacks: u64) -> Result<(), Refusal> {
    space.fits(lacks).map_err(|why| {
        let reason = format!("the snapshot needs {lacks} more bytes on the disk: {why}");
        Refusal::new("disk full", reason)
    })
}

/// Fails if the sender has given up its leadership. Each append renews its lease, and those in the buffers of a slow network would
/// keep the others from electing.
pub fn check_not_resigned(context: &PeerContext, header: &Header) -> Result<(), Refusal> {
    if context.health.condition.lock().has_resigned(header.vote) {
        return Err(Refusal::new("resigned", "this leader has resigned"));
    }
    Ok(())
}

/// Refuses the entries of the leader with `vote` while this node still receives a snapshot from an earlier leader. The new one
/// would otherwise find that this node lacks its log, and replace the transfer with one of its own, which begins at zero.
pub fn check_no_transfer(
    context: &PeerContext,
    vote: Vote,
    has_entries: bool,
) -> Result<(), Refusal> {
    match context.snapshots.transfers().sender() {
        Some(sender) if has_entries && (sender.term, sender.node) < (vote.term, vote.node) => {
            let reason = format!("it first finishes the snapshot from node {}", sender.node);
            Err(Refusal::new("receiving", reason))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::Vote;
    use quorate_storage::identity::Boot;

    use super::*;
    use crate::core::{Member, RaftMembership, RaftStoredMembership};
    use crate::wire::Call;

    const OWN: &str = "11111111111111111111111111111111";

    /// Metrics of a node once `members`, all with data directory [`OWN`], are committed and the ids up to 5 are used up.
    fn knowing(members: &[u64]) -> RaftServerMetrics<Types> {
        let id = LogId {
            term: 1,
            node: 1,
            index: 7,
        };
        let member = Member {
            uuid: OWN.to_owned(),
            ids_upto: 5,
            ..Member::default()
        };
        let nodes: BTreeMap<u64, Member> = members.iter().map(|id| (*id, member.clone())).collect();
        let voters = vec![members.iter().copied().collect()];
        let membership = RaftMembership::new(voters, nodes).unwrap();
        let stored = RaftStoredMembership::new(Some(convert::raft_log_id(id)), membership);
        let mut known = openraft::RaftMetrics::<Types>::new_initial(1);
        known.membership_config = Arc::new(stored);
        RaftServerMetrics {
            id: 1,
            vote: known.vote,
            state: known.state,
            current_leader: None,
            last_leader_contact: None,
            membership_config: known.membership_config.clone(),
            committed_membership_config: known.membership_config,
        }
    }

    fn from(node: u64, uuid: &str) -> Header {
        Header {
            call: Call::Append,
            cluster: [0; 16],
            from: node,
            from_uuid: wire::id_bytes(uuid).unwrap(),
            boot: Boot::default(),
            to_uuid: [0; 16],
            to: 1,
            vote: Vote::default(),
            seq: 0,
        }
    }

    #[test]
    fn who_was_removed_is_refused_for_ever_and_who_may_have_joined_since_is_not() {
        let known = knowing(&[1, 2]);
        check_member(&known, &from(2, OWN)).unwrap();
        check_member(&known, &from(6, OWN)).unwrap();
        for gone in [3, 5] {
            let refused = check_member(&known, &from(gone, OWN)).unwrap_err();
            assert_eq!(refused.problem, "removed");
        }
    }

    #[test]
    fn a_member_on_another_data_directory_is_refused_and_told_what_to_do() {
        let other = "22222222222222222222222222222222";
        let refused = check_member(&knowing(&[1, 2]), &from(2, other)).unwrap_err();
        assert_eq!(refused.problem, "directory");
        for says in [OWN, other, "quorate node replace"] {
            assert!(refused.reason.contains(says), "{}", refused.reason);
        }
    }
}
