//! Plans membership changes. Planning uses only facts that the leader already knows, so it sends no requests.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{ChangeMembers, ServerState};
use quorate_machine::mutants::{self, Mutant};

use crate::core::{
    Member, MemberChange, MemberError, RaftLogId, RaftMetrics as Metrics, RaftStoredMembership,
    types as ids,
};
use crate::health::{Fitness, contact};

/// Maximum number of log entries that a node may lack when it becomes a voter, unless the request sets another limit.
pub const LAG_MAX: u64 = 1024;

type Changes = ChangeMembers<u64, Member>;

/// Next step of a membership change.
#[derive(Debug)]
pub enum NextStep {
    /// No step is necessary, because the change is already in effect.
    Done,
    /// This leader must first transfer leadership, because the change takes away its vote.
    HandOver,
    /// This change must be proposed to the cluster.
    Propose(Proposal),
}

/// A membership change that is ready to be proposed.
#[derive(Debug)]
pub struct Proposal {
    pub changes: Changes,
    /// Set if voters that lose their vote stay in the cluster as learners.
    pub retain: bool,
    /// Log id of the membership on which the proposal is based. It must still be the last membership when the change is made.
    pub decided_on: Option<RaftLogId>,
}

/// Returns the next step of `change`, according to the leader's metrics `now` and its judgement of each member.
///
/// # Errors
/// If the change is refused. The error gives the reason.
pub fn plan(
    now: &Metrics,
    change: &MemberChange,
    fitness: impl Fn(u64) -> Fitness,
) -> Result<NextStep, MemberError> {
    if now.state != ServerState::Leader {
        return Err(MemberError::NotLeader(contact::leader(now)));
    }
    let stored = &*now.membership_config;
    if now.committed_membership_config.log_id() != stored.log_id()
        || stored.get_joint_config().len() != 1
    {
        let why = "the previous membership change is not finished yet".to_owned();
        return Err(MemberError::InProgress(why));
    }
    let at = At {
        now,
        stored,
        fitness: &fitness,
    };
    match change {
        MemberChange::Add { id, member } => at.add(*id, member),
        MemberChange::Move { id, member } => at.relocate(*id, member),
        MemberChange::Promote { id, lag_max, force } => at.promote(*id, *lag_max, *force),
        MemberChange::Demote { id, force } => at.demote(*id, *force),
        MemberChange::Remove { id, force } => at.remove(*id, *force),
        MemberChange::Replace {
            old,
            new,
            lag_max,
            force,
        } => at.replace(*old, *new, *lag_max, *force),
    }
}

/// Facts on which a plan is based.
struct At<'a> {
    now: &'a Metrics,
    stored: &'a RaftStoredMembership,
    fitness: &'a dyn Fn(u64) -> Fitness,
}

impl At<'_> {
    fn add(&self, id: u64, member: &Member) -> Result<NextStep, MemberError> {
        if let Some(known) = self.stored.get_node(&id) {
            if !is_same_directory(known, member) {
                return Err(MemberError::IdUsed(format!(
                    "node {id} is already a member with another data directory ({}). Node ids cannot be reused: give the new \
                     node an id of {} or more (quorate node replace)",
                    known.uuid,
                    ids::next_id(self.stored)
                )));
            }
            if !known.is_reached_as(member) {
                return Err(MemberError::Exists(format!(
                    "node {id} is already a member with the addresses {known}; change them with PUT"
                )));
            }
            return match (member.replica, known.replica) {
                (true, false) => Err(MemberError::Exists(format!(
                    "node {id} is already a member, and cannot become a permanent replica: remove it, and add a new node"
                ))),
                (false, true) => Err(MemberError::Replica(id)),
                _ => Ok(NextStep::Done),
            };
        }
        let next = ids::next_id(self.stored);
        if id < next {
            return Err(MemberError::IdUsed(format!(
                "node ids cannot be reused, and all ids below {next} are used up: give the new node an id of {next} or more"
            )));
        }
        if id - next > ids::LEAP_MAX {
            return Err(MemberError::IdUsed(format!(
                "node id {id} is too far above the others: new nodes need larger ids than all existing ones, so the unused \
                 smaller ids would be lost. Give the new node an id from {next} to {}",
                next.saturating_add(ids::LEAP_MAX)
            )));
        }
        self.check_addresses(id, member)?;
        let nodes = BTreeMap::from([(id, self.joining(member))]);
        Ok(self.propose(ChangeMembers::AddNodes(nodes), true))
    }

    /// Returns the record of a new member. Sets the fields that must not come from the request.
    fn joining(&self, member: &Member) -> Member {
        Member {
            ids_upto: 0,
            leaving: false,
            epoch: ids::epoch_carried(self.stored),
            ..member.clone()
        }
    }

    fn relocate(&self, id: u64, member: &Member) -> Result<NextStep, MemberError> {
        let known = self.known(id)?;
        if !is_same_directory(known, member) {
            return Err(MemberError::PeerUnreachable(format!(
                "the node at {} has another data directory than member {id} ({}): its directory is a copy or was wiped. Give \
                 that node a new id (quorate node replace)",
                member.peer_addr, known.uuid
            )));
        }
        let is_named = known.uuid == member.uuid || member.uuid.is_empty();
        if known.is_reached_as(member) && is_named {
            return Ok(NextStep::Done);
        }
        self.check_addresses(id, member)?;
        let moved = Member {
            ids_upto: known.ids_upto,
            leaving: known.leaving,
            epoch: known.epoch,
            replica: known.replica,
            ..member.clone()
        };
        let nodes = BTreeMap::from([(id, moved)]);
        Ok(self.propose(ChangeMembers::SetNodes(nodes), true))
    }

    fn promote(&self, id: u64, lag_max: Option<u64>, force: bool) -> Result<NextStep, MemberError> {
        if self.known(id)?.replica {
            return Err(MemberError::Replica(id));
        }
        if self.is_voter(id) {
            return Ok(NextStep::Done);
        }
        let mut voters = self.voters();
        voters.insert(id);
        if !force {
            self.check_caught_up(id, lag_max)?;
            self.check_quorum(&voters, Some(id))?;
        }
        let ids = BTreeSet::from([id]);
        Ok(self.propose(ChangeMembers::AddVoterIds(ids), true))
    }

    fn demote(&self, id: u64, force: bool) -> Result<NextStep, MemberError> {
        self.known(id)?;
        if !self.is_voter(id) {
            return Ok(NextStep::Done);
        }
        self.check_without(id, force)?;
        if id == self.now.id {
            return Ok(NextStep::HandOver);
        }
        let ids = BTreeSet::from([id]);
        Ok(self.propose(ChangeMembers::RemoveVoters(ids), true))
    }

    fn remove(&self, id: u64, force: bool) -> Result<NextStep, MemberError> {
        if ids::is_removed(self.stored, id) {
            return Ok(NextStep::Done);
        }
        let known = self.known(id)?;
        let mut changed = self.memory_without(id);
        if !self.is_voter(id) {
            let gone = ChangeMembers::RemoveNodes(BTreeSet::from([id]));
            return Ok(self.propose(batch(changed, gone), true));
        }
        self.check_without(id, force)?;
        if id == self.now.id {
            return Ok(NextStep::HandOver);
        }
        changed.insert(id, leaving(known));
        let gone = ChangeMembers::RemoveVoters(BTreeSet::from([id]));
        Ok(self.propose(batch(changed, gone), false))
    }

    fn replace(
        &self,
        old: u64,
        new: u64,
        lag_max: Option<u64>,
        force: bool,
    ) -> Result<NextStep, MemberError> {
        if self.known(new)?.replica {
            return Err(MemberError::Replica(new));
        }
        if ids::is_removed(self.stored, old) && self.is_voter(new) {
            return Ok(NextStep::Done);
        }
        let known = self.known(old)?;
        if !self.is_voter(old) {
            return Err(MemberError::NoVoter(old));
        }
        if self.is_voter(new) {
            return Err(MemberError::Exists(format!(
                "node {new} is already a voter: remove node {old} instead of replacing it"
            )));
        }
        let mut voters = self.voters();
        voters.remove(&old);
        voters.insert(new);
        if !force {
            self.check_caught_up(new, lag_max)?;
            self.check_quorum(&voters, Some(new))?;
        }
        if old == self.now.id {
            return Ok(NextStep::HandOver);
        }
        let mut changed = self.memory_without(old);
        changed.insert(old, leaving(known));
        let exchanged = ChangeMembers::ReplaceAllVoters(voters);
        Ok(self.propose(batch(changed, exchanged), false))
    }

    fn propose(&self, changes: Changes, retain: bool) -> NextStep {
        NextStep::Propose(Proposal {
            changes,
            retain,
            decided_on: *self.stored.log_id(),
        })
    }

    fn known(&self, id: u64) -> Result<&Member, MemberError> {
        let known = self.stored.get_node(&id);
        known.ok_or(MemberError::NoSuchMember(id))
    }

    fn voters(&self) -> BTreeSet<u64> {
        self.stored.voter_ids().collect()
    }

    fn is_voter(&self, id: u64) -> bool {
        self.stored.voter_ids().any(|voter| voter == id)
    }

    /// Checks whether the largest used node id would be forgotten if node `id` were removed. If so, returns the record of another
    /// member, changed so that it stores that id. Otherwise, returns an empty map.
    fn memory_without(&self, id: u64) -> BTreeMap<u64, Member> {
        let upto = ids::upto(self.stored);
        let mut others = self.stored.nodes().filter(|(other, _)| **other != id);
        if others.any(|(other, member)| member.ids_upto.max(*other) >= upto) {
            return BTreeMap::new();
        }
        let keeper = self.stored.voter_ids().find(|voter| *voter != id);
        let noted = keeper.and_then(|keeper| {
            let member = self.stored.get_node(&keeper)?.clone();
            let ids_upto = upto;
            Some((keeper, Member { ids_upto, ..member }))
        });
        noted.into_iter().collect()
    }

    fn check_addresses(&self, id: u64, member: &Member) -> Result<(), MemberError> {
        let mut others = self.stored.nodes().filter(|(other, _)| **other != id);
        let taken = others.find(|(_, other)| {
            other.peer_addr == member.peer_addr || other.client_url == member.client_url
        });
        match taken {
            Some((other, known)) => Err(MemberError::Exists(format!(
                "node {other} already has this address: its addresses are {known}. If a new node has taken its place, remove node {other} \
                 first, and then add and promote the new one"
            ))),
            None => Ok(()),
        }
    }

    /// Checks that learner `id` can get a vote. A caller that sets `lag_max` accepts a learner that is still catching up.
    fn check_caught_up(&self, id: u64, lag_max: Option<u64>) -> Result<(), MemberError> {
        let fitness = (self.fitness)(id);
        if !(counts(fitness) || (fitness.advances() && lag_max.is_some())) {
            return Err(MemberError::NotCaughtUp(fitness.describe(id)));
        }
        let last = self.now.last_log_index.unwrap_or(0);
        let lag_max = lag_max.unwrap_or(LAG_MAX);
        let why = match contact::matched(self.now, id) {
            Some(matched) if matched.saturating_add(lag_max) >= last => return Ok(()),
            Some(matched) => {
                format!(
                    "has log entries up to {matched} of {last}, but at most {lag_max} can be missing"
                )
            }
            None => format!("has none of the log entries up to {last} yet"),
        };
        Err(MemberError::NotCaughtUp(format!("node {id} {why}")))
    }

    /// Checks that the cluster can continue without the vote of node `id`.
    fn check_without(&self, id: u64, force: bool) -> Result<(), MemberError> {
        let mut voters = self.voters();
        voters.remove(&id);
        if voters.is_empty() {
            return Err(MemberError::LastVoter(id));
        }
        if force {
            return Ok(());
        }
        self.check_quorum(&voters, None)
    }

    /// Checks that a majority of `voters` is healthy now. Otherwise, no writes would be possible after the change. The `new`
    /// voter has been checked already.
    fn check_quorum(&self, voters: &BTreeSet<u64>, new: Option<u64>) -> Result<(), MemberError> {
        let judged = voters.iter().map(|id| (*id, (self.fitness)(*id)));
        let unfit = judged.filter(|(id, fitness)| !counts(*fitness) && Some(*id) != new);
        let reasons: Vec<String> = unfit.map(|(id, fitness)| fitness.describe(id)).collect();
        let (healthy, needed) = (voters.len() - reasons.len(), voters.len() / 2 + 1);
        if healthy >= needed {
            return Ok(());
        }
        Err(MemberError::QuorumLost(format!(
            "the change would give {} voters, of which only {healthy} are healthy, but {needed} are needed: no writes would be \
             possible, because {}",
            voters.len(),
            reasons.join(", and ")
        )))
    }
}

fn counts(fitness: Fitness) -> bool {
    fitness.counts() || (mutants::on(Mutant::StalledVoterCounts) && fitness != Fitness::Silent)
}

/// Returns whether both records can belong to the same data directory. An unknown directory matches any other.
fn is_same_directory(known: &Member, member: &Member) -> bool {
    known.uuid.is_empty() || member.uuid.is_empty() || known.uuid == member.uuid
}

fn leaving(member: &Member) -> Member {
    Member {
        leaving: true,
        ..member.clone()
    }
}

fn batch(noted: BTreeMap<u64, Member>, change: Changes) -> Changes {
    match noted.is_empty() {
        true => change,
        false => ChangeMembers::Batch(vec![ChangeMembers::SetNodes(noted), change]),
    }
}

#[cfg(test)]
mod tests;
