//! Converts between openraft's types and those of this crate: log ids, votes, entries and memberships.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::EntryPayload;
use quorate_storage::{Kind, LogEntry, LogId, Vote};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::core::{
    Commands, Member, RaftEntry, RaftLeaderId, RaftLogId, RaftMembership, RaftStoredMembership,
    RaftVote,
};

/// Newest version of the encoding of memberships. A membership is written in the lowest version that has all its fields.
///
/// | version | written |
/// |---|---|
/// | 1 | never |
/// | 2 | while the cluster is in its first epoch |
/// | 3 | since a recovery or a restore of the cluster |
/// | 4 | while the cluster has a permanent replica |
pub const MEMBERSHIP_FORMAT: u8 = 4;

/// Encoding of a membership in the body of a log entry, on the disk and between nodes. `M` is the record of a member. In version
/// 2, it is a [`Member`]. Version 3 adds the epoch, and version 4 also the mark `replica`. Any other field needs a new version.
#[derive(Serialize, Deserialize)]
struct MembershipBody<M> {
    format: u8,
    /// Id of the log entry that contains this membership. `None` only before the first entry was proposed.
    log_id: Option<LogId>,
    /// The set of voters. During a change of voters there are two sets, the old one and the new one.
    configs: Vec<BTreeSet<u64>>,
    /// All members, both voters and learners, by node id.
    nodes: BTreeMap<u64, M>,
}

/// Converts openraft's log id into this crate's.
pub fn log_id(id: RaftLogId) -> LogId {
    LogId {
        term: id.leader_id.term,
        node: id.leader_id.node_id,
        index: id.index,
    }
}

/// Converts this crate's log id into openraft's.
pub fn raft_log_id(id: LogId) -> RaftLogId {
    RaftLogId {
        leader_id: RaftLeaderId {
            term: id.term,
            node_id: id.node,
        },
        index: id.index,
    }
}

/// Converts openraft's vote into this crate's.
pub fn vote(vote: &RaftVote) -> Vote {
    Vote {
        term: vote.leader_id.term,
        node: vote.leader_id.node_id,
        committed: vote.committed,
    }
}

/// Converts this crate's vote into openraft's.
pub fn raft_vote(vote: Vote) -> RaftVote {
    RaftVote {
        leader_id: RaftLeaderId {
            term: vote.term,
            node_id: vote.node,
        },
        committed: vote.committed,
    }
}

/// Converts openraft's log entry into this crate's. The bytes of commands are not copied.
pub fn entry(entry: RaftEntry) -> LogEntry {
    let id = log_id(entry.log_id);
    let (kind, body) = match entry.payload {
        EntryPayload::Blank => (Kind::Blank, Bytes::new()),
        EntryPayload::Normal(Commands(bytes)) => (Kind::Commands, bytes),
        EntryPayload::Membership(membership) => {
            (Kind::Membership, encode_membership(Some(id), &membership))
        }
    };
    LogEntry { id, kind, body }
}

/// Converts this crate's log entry into openraft's. The bytes of commands are not copied. `Err` describes the invalid data.
pub fn raft_entry(entry: LogEntry) -> Result<RaftEntry, String> {
    let payload = match entry.kind {
        Kind::Blank => EntryPayload::Blank,
        Kind::Commands => EntryPayload::Normal(Commands(entry.body)),
        Kind::Membership => {
            let stored = decode_membership(&entry.body)?;
            if *stored.log_id() != Some(raft_log_id(entry.id)) {
                return Err(format!(
                    "the membership in entry {} contains the id of another entry",
                    entry.id.index
                ));
            }
            EntryPayload::Membership(stored.membership().clone())
        }
    };
    Ok(RaftEntry {
        log_id: raft_log_id(entry.id),
        payload,
    })
}

/// Encodes a membership for the body of a log entry. The state uses the same encoding for the last membership that it has
/// applied.
pub fn encode_membership(id: Option<LogId>, membership: &RaftMembership) -> Bytes {
    let has = |field: fn(&Member) -> bool| membership.nodes().any(|(_, member)| field(member));
    if has(|member| member.replica) {
        let row = |member: &Member| (member.clone(), member.epoch, member.replica);
        encode_as(MEMBERSHIP_FORMAT, id, membership, row)
    } else if has(|member| member.epoch > 1) {
        encode_as(3, id, membership, |member| (member.clone(), member.epoch))
    } else {
        encode_as(2, id, membership, Member::clone)
    }
}

fn encode_as<M: Serialize>(
    format: u8,
    id: Option<LogId>,
    membership: &RaftMembership,
    row: impl Fn(&Member) -> M,
) -> Bytes {
    let nodes = membership.nodes();
    let body = MembershipBody {
        format,
        log_id: id,
        configs: membership.get_joint_config().clone(),
        nodes: nodes.map(|(id, member)| (*id, row(member))).collect(),
    };
    let bytes = postcard::to_stdvec(&body);
    bytes.expect("plain data into memory").into()
}

/// Decodes the result of [`encode_membership`]. `Err` describes the invalid data.
pub fn decode_membership(bytes: &[u8]) -> Result<RaftStoredMembership, String> {
    match bytes.first() {
        Some(2) => decode_as(bytes, |member: Member| member),
        Some(3) => decode_as(bytes, |(member, epoch): (Member, u64)| Member {
            epoch,
            ..member
        }),
        Some(&format) if format != MEMBERSHIP_FORMAT => Err(format!(
            "a membership has format {format}, but this version supports the formats 2 to {MEMBERSHIP_FORMAT}"
        )),
        _ => decode_as(bytes, |(member, epoch, replica): (Member, u64, bool)| {
            Member {
                epoch,
                replica,
                ..member
            }
        }),
    }
}

fn decode_as<M: DeserializeOwned>(
    bytes: &[u8],
    member: impl Fn(M) -> Member,
) -> Result<RaftStoredMembership, String> {
    let body: MembershipBody<M> = postcard::from_bytes(bytes)
        .map_err(|error| format!("a membership cannot be decoded: {error}"))?;
    let nodes = body.nodes.into_iter();
    let nodes: BTreeMap<_, _> = nodes.map(|(id, row)| (id, member(row))).collect();
    let membership = RaftMembership::new(body.configs, nodes)
        .map_err(|error| format!("a membership is not valid: {error}"))?;
    Ok(RaftStoredMembership::new(
        body.log_id.map(raft_log_id),
        membership,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_membership_of_another_version_is_refused_by_name() {
        for format in [1, 5] {
            let refused = decode_membership(&[format, 0, 0, 0]).unwrap_err();
            assert!(refused.contains(&format!("format {format}")), "{refused}");
        }
    }

    #[test]
    fn a_newer_version_is_written_only_if_a_field_needs_it() {
        let with = |epoch, replica| {
            let member = Member {
                peer_addr: "a:1".to_owned(),
                epoch,
                replica,
                ..Member::default()
            };
            let nodes = BTreeMap::from([(1, member)]);
            RaftMembership::new(vec![BTreeSet::from([1])], nodes).unwrap()
        };
        for (epoch, replica, format) in [
            (0, false, 2),
            (1, false, 2),
            (2, false, 3),
            (1, true, 4),
            (7, true, 4),
        ] {
            let written = with(epoch, replica);
            let bytes = encode_membership(None, &written);
            assert_eq!(bytes[0], format, "epoch {epoch}");
            let read = decode_membership(&bytes).unwrap();
            assert_eq!(crate::core::types::epoch(&read), epoch.max(1));
            assert_eq!(read.get_node(&1).unwrap().replica, replica);
        }
    }

    #[test]
    fn a_membership_is_believed_only_in_the_entry_it_was_written_for() {
        let nodes = BTreeMap::from([(1, Member::default())]);
        let membership = RaftMembership::new(vec![BTreeSet::from([1])], nodes).unwrap();
        let id = |index| LogId {
            term: 1,
            node: 1,
            index,
        };
        let body = encode_membership(Some(id(3)), &membership);
        let at = |index| LogEntry {
            id: id(index),
            kind: Kind::Membership,
            body: body.clone(),
        };
        let read = raft_entry(at(3)).unwrap();
        assert!(matches!(read.payload, EntryPayload::Membership(found) if found == membership));
        let refused = raft_entry(at(4)).unwrap_err();
        assert!(refused.contains("of another entry"), "{refused}");
    }
}
