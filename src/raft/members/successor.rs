//! Chooses the voter that takes over the leadership, by its health, its priority and its log.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ServerState;
use quorate_machine::mutants::{self, Mutant};

use crate::core::{Cause, MemberError, Problem, RaftMetrics as Metrics, is_quorum};
use crate::health::fitness::is_clearly_faster;
use crate::health::{Fitness, contact};
use crate::wire::{MemberReport, Support};

/// Time limits for waiting until a voter can take over leadership.
#[derive(Clone, Copy, Debug)]
pub struct Waits {
    /// Maximum time to wait for a response from a voter. A voter that has not answered for this long is not considered.
    pub lease: Duration,
    /// Maximum time to wait until a restarted voter may take part in elections again. See [`crate::health::vote_gate`].
    pub gate: Duration,
}

/// A voter that was asked to take over.
#[derive(Clone, Debug)]
pub struct Voter {
    pub ability: Ability,
    /// The result of its trial. A leader that leaves asks for none.
    pub support: Option<Support>,
}

impl From<Ability> for Voter {
    fn from(ability: Ability) -> Voter {
        let support = None;
        Voter { ability, support }
    }
}

/// Ability of a voter to take over leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ability {
    Able(Rank),
    /// The voter would be a good leader, but lacks entries of this one. The text gives the reason.
    Behind(String),
    /// The voter would be no good leader, but votes for other nodes. The text gives the reason.
    Unfit(String),
    /// The voter has restarted recently, and may not take part in elections yet. See [`crate::health::vote_gate`].
    Gated,
    /// The voter is stopping.
    Stopping,
    /// The voter accepts no connections.
    Gone,
    /// The voter cannot take over, and waiting does not change that. The text gives the reason.
    Unable(String),
}

/// Order of the voters that can take over. The fields are compared one after the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    is_current: bool,
    is_reached: bool,
    has_room: bool,
    is_quick: bool,
    is_rested: bool,
    priority: u64,
}

/// Reason why a leader hands over. It decides which voters are good enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The leader stops or loses its vote, so any voter is better than none.
    Leaving,
    /// An operator has asked for it.
    Request,
    /// A voter has a higher priority.
    Priority,
    /// The leader has this problem, so its successor must not have the same one.
    Failure(Cause),
}

impl Reason {
    /// Returns whether the leader has decided by itself. It must then be sure that its successor can serve.
    pub fn needs_trial(self) -> bool {
        matches!(self, Reason::Priority | Reason::Failure(_))
    }
}

/// The leader with which the voters are compared.
#[derive(Clone, Copy, Debug)]
pub struct Leader {
    pub reason: Reason,
    /// Whether its disk has enough free space.
    pub has_room: bool,
    /// The number of voters that its entries reach, itself included.
    pub linked_voters: usize,
    /// How long one step of its disk, its state or its commit has lately taken.
    pub delay: Duration,
    /// See [`crate::core::times::successor_disk`].
    pub disk_delay_max: Duration,
}

/// A voter that is ready, with the leader's facts about it.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<'a> {
    pub id: u64,
    pub fitness: Fitness,
    pub causes: &'a BTreeSet<Cause>,
    pub report: &'a MemberReport,
    /// Whether other nodes reach its client URL.
    pub is_reached: bool,
}

/// Returns whether `candidate` can take over from `leader`.
pub fn judge(candidate: Candidate<'_>, leader: Leader) -> Ability {
    let Candidate {
        id: node,
        fitness,
        causes,
        report,
        is_reached,
    } = candidate;
    let describe = |cause| Problem { node, cause }.to_string();
    match fitness {
        // A vote is written to the disk before it is given.
        Fitness::Impaired(Cause::DiskHangs) => return Ability::Unable(fitness.describe(node)),
        // The leader itself can be the cause of this one.
        Fitness::Impaired(Cause::ReplicationStalls) => {}
        Fitness::Impaired(_) | Fitness::TooSlow => return Ability::Unfit(fitness.describe(node)),
        Fitness::Silent | Fitness::CatchesUp | Fitness::Follows | Fitness::Current => {}
    }
    let support = report.support.as_ref();
    let reaches_more = support.is_some_and(|of| of.voters.len() > leader.linked_voters);
    // A successor with the problem of its leader would hand the leadership back.
    let (needs_room, must_be_reached) = match leader.reason {
        Reason::Leaving => (false, false),
        Reason::Request => (leader.has_room, false),
        Reason::Priority => (true, true),
        // A voter that this leader cannot use may be the only one that clients reach.
        Reason::Failure(Cause::Unreachable) => (true, !reaches_more),
        Reason::Failure(cause) => (cause == Cause::DiskLow, false),
    };
    let has_room = !causes.contains(&Cause::DiskLow);
    if needs_room && !has_room {
        return Ability::Unfit(describe(Cause::DiskLow));
    }
    if must_be_reached && !is_reached {
        return Ability::Unfit(describe(Cause::Unreachable));
    }
    let is_stalled = matches!(leader.reason, Reason::Failure(cause) if cause.is_stall());
    if is_stalled && !is_faster(report, leader.delay) {
        return Ability::Unfit(format!("node {node} is slow, too"));
    }
    // Under a leader that works, this voter catches up. Without one, it would lose the election, and its snapshot.
    if leader.reason == Reason::Failure(Cause::Unreachable) && fitness == Fitness::CatchesUp {
        return Ability::Unfit(fitness.describe(node));
    }
    // A priority is not worth a transfer that may fail.
    let disk_delay = Duration::from_millis(report.disk_delay_ms);
    if leader.reason == Reason::Priority && disk_delay > leader.disk_delay_max {
        return Ability::Unfit(format!(
            "the disk of node {node} is too slow for a transfer"
        ));
    }
    if leader.reason == Reason::Priority && support.is_some_and(|of| of.is_distant) {
        return Ability::Unfit(format!("node {node} is too far from a majority"));
    }
    let is_current = fitness == Fitness::Current;
    if !(is_current || (fitness.counts() && leader.reason == Reason::Leaving)) {
        return Ability::Behind(fitness.describe(node));
    }
    Ability::Able(Rank {
        is_current,
        is_reached,
        has_room,
        is_quick: !report.is_slow,
        is_rested: !report.is_resting,
        priority: report.profile.priority,
    })
}

/// Returns whether the author of `report` is clearly faster than a leader that stalls for `stall`.
fn is_faster(report: &MemberReport, stall: Duration) -> bool {
    if mutants::on(Mutant::FixedDiskLimit) {
        return !report.is_slow;
    }
    is_clearly_faster(Duration::from_millis(report.delay_ms), stall)
}

/// Reason why leadership cannot be transferred now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    pub why: String,
    /// Maximum time to wait for the obstacle to disappear. Zero if waiting does not help.
    pub patience: Duration,
}

/// Fails if this node is not the leader, or if the requested target `to` is not a voter.
pub fn check_target(seen: &Metrics, to: Option<u64>) -> Result<(), MemberError> {
    if seen.state != ServerState::Leader {
        return Err(MemberError::NotLeader(contact::leader(seen)));
    }
    let Some(id) = to else {
        return Ok(());
    };
    let membership = &seen.membership_config;
    if membership.get_node(&id).is_none() {
        return Err(MemberError::NoSuchMember(id));
    }
    if !membership.voter_ids().any(|voter| voter == id) {
        return Err(MemberError::NoVoter(id));
    }
    Ok(())
}

/// The responses of the other voters to one leader.
#[derive(Debug)]
pub struct Poll {
    pub voters: BTreeMap<u64, Voter>,
    /// Whether the leader itself can vote for its successor.
    pub can_leader_vote: bool,
}

impl Poll {
    /// Returns the voter to which leadership can be transferred. This is `to` if it is given, and otherwise the voter with the
    /// highest rank, and among those the one with the longest log.
    pub fn choose(&self, seen: &Metrics, to: Option<u64>, waits: Waits) -> Result<u64, Obstacle> {
        let voters: BTreeSet<u64> = seen.membership_config.voter_ids().collect();
        let others = voters.into_iter().filter(|id| *id != seen.id);
        let (mut best, mut obstacles) = (None, Vec::new());
        for id in others.filter(|id| to.is_none_or(|to| to == *id)) {
            match self.check(seen, id, waits) {
                Ok(rank) => best = best.max(Some((rank, contact::matched(seen, id), id))),
                Err(obstacle) => obstacles.push(obstacle),
            }
        }
        if let Some((.., id)) = best {
            return Ok(id);
        }
        let reasons: Vec<&str> = obstacles.iter().map(|obstacle| &*obstacle.why).collect();
        let patience = obstacles.iter().map(|obstacle| obstacle.patience).max();
        Err(Obstacle {
            why: if reasons.is_empty() {
                "no other node has a vote".to_owned()
            } else {
                reasons.join(", ")
            },
            patience: patience.unwrap_or_default(),
        })
    }

    /// Returns whether a majority without the leader could elect and follow a better one. That one may lack entries of this leader.
    pub fn can_others_elect(&self, seen: &Metrics) -> bool {
        let configs = seen.membership_config.get_joint_config();
        self.voters.values().any(|voter| {
            let supporters = self.supporters(voter, seen.id);
            matches!(voter.ability, Ability::Able(_) | Ability::Behind(_))
                && is_quorum(configs, |id| id != seen.id && supporters.contains(&id))
        })
    }

    /// Checks that node `id` can take over leadership, and returns its rank.
    fn check(&self, seen: &Metrics, id: u64, waits: Waits) -> Result<Rank, Obstacle> {
        let obstacle = |why: String, patience| Err(Obstacle { why, patience });
        // The node became a voter after the others had been asked.
        let Some(voter) = self.voters.get(&id) else {
            return obstacle(format!("node {id} has not been asked yet"), waits.lease);
        };
        let rank = match &voter.ability {
            Ability::Able(rank) => *rank,
            Ability::Behind(why) => return obstacle(why.clone(), waits.lease),
            Ability::Gated => {
                let why = format!("node {id} has just started and cannot vote yet");
                return obstacle(why, waits.gate);
            }
            Ability::Stopping => return obstacle(format!("node {id} is stopping"), Duration::ZERO),
            Ability::Gone => {
                return obstacle(format!("node {id} accepts no connections"), Duration::ZERO);
            }
            Ability::Unfit(why) | Ability::Unable(why) => {
                return obstacle(why.clone(), Duration::ZERO);
            }
        };
        let supporters = self.supporters(voter, seen.id);
        let configs = seen.membership_config.get_joint_config();
        if is_quorum(configs, |id| supporters.contains(&id)) {
            return Ok(rank);
        }
        let is_gated = self.voters.values().any(|of| of.ability == Ability::Gated);
        let patience = if is_gated { waits.gate } else { Duration::ZERO };
        obstacle(format!("too few voters can elect node {id} now"), patience)
    }

    /// Returns the nodes that would elect `voter`. Without a trial, these are the ones that the `leader` reaches.
    fn supporters(&self, voter: &Voter, leader: u64) -> BTreeSet<u64> {
        if let Some(support) = &voter.support {
            return support.voters.clone();
        }
        let voting = self.voters.iter().filter(|(_, other)| {
            matches!(
                other.ability,
                Ability::Able(_) | Ability::Behind(_) | Ability::Unfit(_)
            )
        });
        let own = self.can_leader_vote.then_some(leader);
        voting.map(|(id, _)| *id).chain(own).collect()
    }
}

#[cfg(test)]
mod tests;
