//! Compares state digests between nodes, because nodes that have applied the same entries must have the same state.
//!
//! Applying entries is deterministic, so the chain of digests ([`quorate_machine::digest`]) is the same on every node at the same
//! log index. A flipped bit in memory, a bug, or two versions that behave differently can still make the states differ. No other
//! check would notice the difference, because the logs and checksums are intact while the nodes return different data. Each node
//! therefore keeps digests of its state at certain log indexes ([marks](crate::store::digest_marks::Marks)), and
//! periodically asks all other nodes for theirs.
//!
//! The majority of the voters decides which digest is correct ([`judge()`]). If a node's digest differs from that of the
//! majority, the node marks its state as damaged and stops. The next start of the node restores the state as after any other
//! damage, but uses none of the node's own snapshots, because they may be wrong as well. If digests differ and none has a
//! majority, the correct state is unknown. The leader then refuses writes until another node returns and settles the dispute, or
//! until a node that is known to be wrong is replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use quorate_storage::now;

use crate::core::{
    Agreement, Consistency, Dispute, Member, NodeDigest, RaftStoredMembership, is_quorum, times,
};
use crate::health::PeerContext;
use crate::network::ask_member;
use crate::network::unary::UnaryCall;
use crate::store::{Mark, Raft, StateStore};
use crate::wire::Call;

/// Number of heartbeat intervals between two comparisons.
const HEARTBEATS: u32 = 25;

impl Consistency {
    /// Checks whether a leader may accept writes.
    ///
    /// # Errors
    /// If a dispute is open. The text describes it.
    #[inline]
    pub fn check(&self) -> Result<(), String> {
        match &self.disputed {
            Some(dispute) => Err(dispute.why.clone()),
            None => Ok(()),
        }
    }
    /// Returns the dispute that remains open after a comparison. `judgement` is the result of that comparison.
    fn dispute_after(&self, judgement: &Judgement) -> Option<Dispute> {
        // A dispute can seem to be over only because some of the nodes in dispute did not answer. The dispute is really over once
        // a majority agrees at the log index of the dispute or at a later one.
        let is_open = |known: &&Dispute| judgement.settled_at < Some(known.from);
        let open = self.disputed.as_ref().filter(is_open);
        judgement.disputed.as_ref().or(open).cloned()
    }
}

/// Result of the last comparison. Clones share it.
pub type Compared = Arc<Mutex<Consistency>>;

/// Compares the state of this node with the states of the other nodes.
pub struct Comparer {
    pub context: Arc<PeerContext>,
    pub raft: Raft,
    pub call: UnaryCall,
    pub state: Arc<dyn StateStore>,
    pub compared: Compared,
}

impl Comparer {
    /// Makes one comparison after another, for as long as the consensus core runs.
    pub async fn run(self) {
        let every = self.context.options.heartbeat * HEARTBEATS;
        loop {
            tokio::time::sleep(every).await;
            let members = {
                let metrics = self.raft.server_metrics();
                let metrics = metrics.borrow_watched();
                metrics.membership_config.clone()
            };
            if members.nodes().nth(1).is_none() {
                // A node that is the only member, or belongs to no cluster, has no other node to compare with.
                *self.compared.lock() = Consistency::default();
                continue;
            }
            let lease = times::lease(&self.context.options);
            self.round(&members, every.max(lease)).await;
        }
    }

    async fn round(&self, members: &RaftStoredMembership, within: Duration) {
        let me = self.context.dir.identity().node_id;
        let others = members.nodes().filter(|(id, _)| **id != me);
        let asked = others.map(|(id, member)| async {
            let asked = self.ask(*id, member);
            let marks = tokio::time::timeout(within, asked).await;
            (*id, marks.map_err(|_| "no answer".to_owned()).flatten())
        });
        let mut heard: BTreeMap<u64, Vec<Mark>> = BTreeMap::new();
        for (id, marks) in join_all(asked).await {
            match marks {
                Ok(marks) => drop(heard.insert(id, marks)),
                Err(why) => {
                    tracing::debug!(peer = id, "cannot get the state digests of the peer: {why}")
                }
            }
        }
        // This node's marks are taken last, because it may have caught up with the others while they answered.
        heard.insert(me, self.context.marks.all());
        let ids: BTreeSet<u64> = members.nodes().map(|(id, _)| *id).collect();
        let judgement = judge(&ids, &heard, members.membership().get_joint_config());
        self.act(me, &judgement, &heard);
    }

    /// Logs differences and stores the result. Marks this node's state as damaged if it differs from the majority's.
    fn act(&self, me: u64, judgement: &Judgement, heard: &BTreeMap<u64, Vec<Mark>>) {
        let mine = judgement.agreement.get(&me).copied();
        if let Some(agreement) = mine {
            self.context.health.counters.compared(agreement);
        }
        let alone = mine == Some(Agreement::Differs);
        let before = self.compared.lock().clone();
        let nodes = judgement.agreement.iter().map(|(id, agreement)| {
            let mark = heard.get(id).and_then(|marks| marks.last()).copied();
            let agreement = *agreement;
            (*id, NodeDigest { mark, agreement })
        });
        let nodes: BTreeMap<u64, NodeDigest> = nodes.collect();
        for (id, node) in &nodes {
            let differs = node.agreement == Agreement::Differs;
            let known = before.nodes.get(id);
            if differs && known.is_none_or(|known| known.agreement != Agreement::Differs) {
                tracing::error!(
                    node = id,
                    "the state of the node differs from the state of the majority"
                );
            }
        }
        let disputed = before.dispute_after(judgement);
        if let Some(Dispute { why, .. }) = &disputed
            && before.disputed.is_none()
        {
            tracing::error!("writes are refused: {why}");
        }
        *self.compared.lock() = Consistency {
            at: Some(now()),
            nodes,
            disputed,
        };
        if alone {
            let at = judgement.differs_at.get(&me).copied().unwrap_or_default();
            self.state
                .mark_damaged(&format!("its digest differs at index {at}"));
        }
    }

    /// Asks node `id` for its marks. `member` holds the addresses of that node.
    async fn ask(&self, id: u64, member: &Member) -> Result<Vec<Mark>, String> {
        let (dir, call) = (&self.context.dir, &self.call);
        let marks = ask_member(dir, call, Call::Marks, id, member, &[]).await;
        marks.map_err(|error| error.to_string())
    }
}

/// Result of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Judgement {
    /// Result for each member, by node id.
    pub agreement: BTreeMap<u64, Agreement>,
    /// Nodes whose digest differs from that of a majority of the voters, each with the first log index at which the digests
    /// differ.
    pub differs_at: BTreeMap<u64, u64>,
    /// First dispute, if there is one. In a dispute, digests differ and none of them has a majority.
    pub disputed: Option<Dispute>,
    /// Last log index at which a majority of the voters has the same digest.
    pub settled_at: Option<u64>,
}

/// Compares the states of `members` by their marks, which are digests at certain log indexes. `heard` contains the marks that
/// each node has reported. Each of `configs` is a set of voters. A digest is correct if a majority of every set has it.
///
/// If a state differs at one log index, it also differs at all later ones. A single index at which a majority of the voters
/// agrees is therefore enough to find the nodes whose state is wrong there. An index that only one node reports is ignored.
pub fn judge(
    members: &BTreeSet<u64>,
    heard: &BTreeMap<u64, Vec<Mark>>,
    configs: &[BTreeSet<u64>],
) -> Judgement {
    let mut judgement = Judgement::default();
    let mut disputes: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
    let mut compared: BTreeSet<u64> = BTreeSet::new();
    for (index, digests) in by_index(heard) {
        let nodes: BTreeSet<u64> = digests.values().flatten().copied().collect();
        if nodes.len() < 2 {
            continue;
        }
        compared.extend(&nodes);
        let most = digests
            .values()
            .find(|nodes| !configs.is_empty() && is_quorum(configs, |id| nodes.contains(&id)));
        match most {
            Some(most) => {
                judgement.settled_at = Some(index);
                for wrong in nodes.difference(most) {
                    judgement.differs_at.entry(*wrong).or_insert(index);
                }
            }
            None if digests.len() > 1 => drop(disputes.insert(index, nodes)),
            None => {}
        }
    }
    // Nodes that are certainly wrong do not count in a dispute. Without them, the remaining nodes may agree.
    let mut disputed: BTreeSet<u64> = BTreeSet::new();
    for (index, nodes) in &disputes {
        let open = nodes.iter().copied();
        let open = open.filter(|id| !judgement.differs_at.contains_key(id));
        let open: BTreeSet<u64> = open.collect();
        let at = |id: &u64| heard[id].iter().find(|(at, _)| at == index);
        let digests: BTreeSet<_> = open.iter().filter_map(at).collect();
        if digests.len() > 1 {
            disputed.extend(&open);
            judgement.disputed.get_or_insert_with(|| Dispute {
                why: format!(
                    "at log index {index}, nodes {open:?} have different states although they applied the same entries, and \
                     no majority has the same state"
                ),
                from: *index,
            });
        }
    }
    for id in members {
        let agreement = if judgement.differs_at.contains_key(id) {
            Agreement::Differs
        } else if disputed.contains(id) {
            Agreement::Disputed
        } else if compared.contains(id) {
            Agreement::Agrees
        } else {
            Agreement::Unknown
        };
        judgement.agreement.insert(*id, agreement);
    }
    judgement
}

/// Groups the nodes by log index, and then by the digest that they have at that index.
fn by_index(heard: &BTreeMap<u64, Vec<Mark>>) -> BTreeMap<u64, BTreeMap<[u8; 32], BTreeSet<u64>>> {
    let mut found: BTreeMap<u64, BTreeMap<[u8; 32], BTreeSet<u64>>> = BTreeMap::new();
    for (id, marks) in heard {
        for (index, digest) in marks {
            let at = found.entry(*index).or_default();
            at.entry(*digest).or_default().insert(*id);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dispute_lasts_until_a_majority_has_the_same_from_there_on() {
        let dispute = |from: u64| Dispute {
            why: format!("at {from}"),
            from,
        };
        let judgement = |from: Option<u64>, settled_at| Judgement {
            disputed: from.map(dispute),
            settled_at,
            ..Judgement::default()
        };
        let after = |before: Option<u64>, judgement: &Judgement| {
            let known = Consistency {
                disputed: before.map(dispute),
                ..Consistency::default()
            };
            let left = known.dispute_after(judgement);
            left.map(|left| left.from)
        };
        assert_eq!(after(None, &judgement(None, None)), None);
        assert_eq!(after(None, &judgement(Some(10), Some(5))), Some(10));
        assert_eq!(after(Some(10), &judgement(None, Some(5))), Some(10));
        assert_eq!(after(Some(10), &judgement(None, None)), Some(10));
        assert_eq!(after(Some(10), &judgement(None, Some(10))), None);
    }
}

#[cfg(test)]
mod judge_tests {
    use super::*;
    use Agreement::{Agrees, Differs, Disputed, Unknown};

    /// Compares the members 1 to `count`, which are all voters. `heard` holds their marks, each as `(index, digest)`.
    fn judged(count: u64, heard: &[(u64, &[(u64, u8)])]) -> Judgement {
        let members: BTreeSet<u64> = (1..=count).collect();
        let heard = heard.iter().map(|(id, marks)| {
            let marks = marks.iter().map(|(index, digest)| (*index, [*digest; 32]));
            (*id, marks.collect())
        });
        judge(&members, &heard.collect(), std::slice::from_ref(&members))
    }

    fn agreements(judgement: &Judgement) -> Vec<Agreement> {
        judgement.agreement.values().copied().collect()
    }

    #[test]
    fn nodes_that_were_at_no_common_index_say_nothing_of_each_other() {
        let alone = judged(3, &[(1, &[(10, 1)]), (2, &[(11, 2)])]);
        assert_eq!(agreements(&alone), [Unknown; 3]);
        assert_eq!(alone.disputed, None);
        let two = judged(3, &[(1, &[(10, 1), (20, 2)]), (2, &[(11, 2), (20, 2)])]);
        assert_eq!(agreements(&two), [Agrees, Agrees, Unknown]);
    }

    #[test]
    fn who_differs_from_most_voters_is_wrong_at_the_first_index_where_it_does() {
        let marks: &[(u64, u8)] = &[(10, 1), (20, 2), (30, 3)];
        let wrong: &[(u64, u8)] = &[(10, 1), (20, 9), (30, 8)];
        let judgement = judged(3, &[(1, marks), (2, wrong), (3, marks)]);
        assert_eq!(agreements(&judgement), [Agrees, Differs, Agrees]);
        assert_eq!(judgement.differs_at, BTreeMap::from([(2, 20)]));
        assert_eq!(judgement.disputed, None);
        // A node that lags behind has no marks yet at the indexes where the others differ.
        let behind = judged(3, &[(1, marks), (2, wrong), (3, &[(10, 1)])]);
        assert_eq!(agreements(&behind), [Disputed, Disputed, Agrees]);
    }

    #[test]
    fn where_no_majority_has_the_same_nobody_is_wrong_and_it_is_disputed() {
        let judgement = judged(3, &[(1, &[(10, 1)]), (2, &[(10, 2)])]);
        assert_eq!(agreements(&judgement), [Disputed, Disputed, Unknown]);
        let Dispute { why, from } = judgement.disputed.unwrap();
        assert_eq!(from, 10);
        assert!(why.contains("index 10") && why.contains("{1, 2}"), "{why}");
        let all = judged(3, &[(1, &[(10, 1)]), (2, &[(10, 2)]), (3, &[(10, 3)])]);
        assert_eq!(agreements(&all), [Disputed; 3]);
        let halves = judged(
            4,
            &[
                (1, &[(10, 1)]),
                (2, &[(10, 1)]),
                (3, &[(10, 2)]),
                (4, &[(10, 2)]),
            ],
        );
        assert_eq!(agreements(&halves), [Disputed; 4]);
    }

    #[test]
    fn one_index_that_a_majority_was_at_settles_what_is_disputed_at_others() {
        let judgement = judged(
            3,
            &[
                (1, &[(20, 2), (30, 3)]),
                (2, &[(20, 9), (30, 8)]),
                (3, &[(20, 2)]),
            ],
        );
        assert_eq!(agreements(&judgement), [Agrees, Differs, Agrees]);
        assert_eq!(judgement.disputed, None);
    }

    #[test]
    fn learners_are_judged_and_do_not_decide_and_of_two_sets_of_voters_both_must() {
        let members = BTreeSet::from([1, 2, 3]);
        let mark = |digest: u8| vec![(10, [digest; 32])];
        let heard = BTreeMap::from([(1, mark(1)), (2, mark(2)), (3, mark(2))]);
        let voters = BTreeSet::from([1]);
        let judgement = judge(&members, &heard, std::slice::from_ref(&voters));
        assert_eq!(agreements(&judgement), [Agrees, Differs, Differs]);
        let joint = [voters, BTreeSet::from([2, 3])];
        assert_eq!(agreements(&judge(&members, &heard, &joint)), [Disputed; 3]);
        assert_eq!(agreements(&judge(&members, &heard, &[])), [Disputed; 3]);
    }
}
