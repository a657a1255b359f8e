//! Transfers leadership to another voter.
//!
//! Once a transfer has started, the core of the old leader accepts no writes, serves no reads and sends no heartbeats. It also
//! has no time limit for the transfer. If the chosen node is down or stopping, lags behind, or must still refuse votes
//! ([`crate::health::vote_gate`]), the cluster has no leader until an election. This node therefore first asks all other
//! voters whether they can take over.
//!
//! Nodes of the first release do not support that request, so this node estimates their response. If it learned of a node's latest
//! process start only recently, it assumes that the node must still refuse votes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_storage::now;
use tokio::sync::Mutex;
use tokio::time::{timeout, timeout_at};

use crate::core::{
    Member, MemberError, RaftMetrics as Metrics, Transferred, is_quorum, is_removed, times,
};
use crate::health::{PeerContext, contact};
use crate::network::ask_member;
use crate::network::unary::{CallError, UnaryCall};
use crate::store::Raft;
use crate::wire::{Call, Readiness};

/// Handle for leadership transfers. Clones share its state.
#[derive(Clone)]
pub struct HandOver {
    context: Arc<PeerContext>,
    raft: Raft,
    call: UnaryCall,
    waits: Waits,
    /// Held during a transfer, so that only one runs at a time. A second transfer would mistake the result of the first one for
    /// its own.
    running: Arc<Mutex<()>>,
}

impl HandOver {
    pub fn new(context: Arc<PeerContext>, raft: Raft, call: UnaryCall) -> HandOver {
        let lease = times::lease(&context.options);
        let waits = Waits {
            lease,
            gate: times::vote_gate(&context.options) + lease / 2,
        };
        HandOver {
            context,
            raft,
            call,
            waits,
            running: Arc::default(),
        }
    }

    /// See [`crate::handle::RaftHandle::hand_over`].
    pub async fn stop(&self, deadline: Instant) -> Result<(), MemberError> {
        // The flag is set first. Otherwise, another stopping node could still transfer its leadership to this one.
        self.context.stopping.store(true, Ordering::SeqCst);
        self.run(deadline).await
    }

    /// Transfers leadership to the most suitable voter. Does nothing if this node is not the leader.
    pub async fn run(&self, deadline: Instant) -> Result<(), MemberError> {
        match self.transfer(None, deadline).await {
            Ok(_) | Err(MemberError::NotLeader(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// See [`crate::handle::RaftHandle::transfer`].
    pub async fn transfer(
        &self,
        to: Option<u64>,
        deadline: Instant,
    ) -> Result<Transferred, MemberError> {
        let Ok(_running) = timeout_at(deadline.into(), self.running.lock()).await else {
            let why = "another leadership transfer is in progress".to_owned();
            return Err(MemberError::NoHeir(why));
        };
        let seen = self.raft.metrics().borrow_watched().clone();
        if seen.state == ServerState::Leader && to == Some(seen.id) {
            return Ok(Transferred {
                leader: seen.id,
                term: seen.current_term,
                moved: false,
            });
        }
        let mut target = self.find_target(to, deadline).await?;
        loop {
            tracing::info!("transferring leadership to node {target}");
            let triggered = self.raft.trigger().transfer_leader(target).await;
            triggered.map_err(|fatal| MemberError::Unknown(fatal.to_string()))?;
            if let Some(transferred) = self.wait_successor(target, deadline).await? {
                return Ok(transferred);
            }
            tracing::warn!("node {target} can no longer take over leadership");
            // This node has already stopped acting as the leader, so any voter is now a better leader than none, even if the
            // caller requested a particular one.
            let next = self.find_target(None, deadline).await;
            target = next.map_err(|error| match error {
                MemberError::NoHeir(why) => MemberError::Unknown(why),
                other => other,
            })?;
        }
    }

    /// Returns a voter that can take over leadership now. If `to` is given, only that node is considered. If there is no such
    /// voter yet, but there may be one soon, waits for it. For example, the vote gate of a restarted voter may open, or a new
    /// leader may hear from the other voters.
    async fn find_target(&self, to: Option<u64>, deadline: Instant) -> Result<u64, MemberError> {
        let began = now();
        let mut is_waiting = false;
        loop {
            let seen = self.raft.metrics().borrow_watched().clone();
            check_target(&seen, to)?;
            let abilities = self.ask_voters(&seen).await;
            let seen = self.raft.metrics().borrow_watched().clone();
            check_target(&seen, to)?;
            let obstacle = match choose(&seen, to, self.waits, &abilities) {
                Ok(target) => return Ok(target),
                Err(obstacle) => obstacle,
            };
            if now() >= deadline.min(began + obstacle.patience) {
                return Err(MemberError::NoHeir(obstacle.why));
            }
            if !is_waiting {
                tracing::debug!("leadership is not transferred yet: {}", obstacle.why);
                is_waiting = true;
            }
            tokio::time::sleep(self.poll()).await;
        }
    }

    /// Waits until another node leads. Returns `None` if `target` can no longer take over, so that another voter must be chosen.
    async fn wait_successor(
        &self,
        target: u64,
        deadline: Instant,
    ) -> Result<Option<Transferred>, MemberError> {
        let mut metrics = self.raft.metrics();
        let leads =
            metrics.wait_until(|now| now.current_leader.is_some_and(|leader| leader != now.id));
        let led = tokio::select! {
            // Without an order, the choice would be random if both are ready, and a simulation could not be repeated.
            biased;
            led = timeout_at(deadline.into(), leads) => led,
            () = self.wait_unable(target) => return Ok(None),
        };
        match led {
            Ok(Ok(now)) => Ok(Some(Transferred {
                leader: now.current_leader.unwrap_or(target),
                term: now.current_term,
                moved: true,
            })),
            Ok(Err(_)) => Err(MemberError::Unknown("this node stopped".to_owned())),
            Err(_) => {
                let why = format!("node {target} did not take over in time");
                Err(MemberError::Unknown(why))
            }
        }
    }

    /// Waits until node `target` reports that it is stopping, no longer accepts connections, or is removed from the cluster.
    /// Other nodes may already have voted for it by then, so the cluster may have no leader.
    ///
    /// Any other answer is ignored, and so is a missing one. `target` may still win the election, and a second candidate would
    /// take votes from it. A stopping node never becomes able to lead again, so this node never returns to an earlier candidate.
    async fn wait_unable(&self, target: u64) {
        loop {
            tokio::time::sleep(self.poll()).await;
            let seen = self.raft.metrics().borrow_watched().clone();
            let Some(member) = seen.membership_config.get_node(&target) else {
                return;
            };
            if let Ability::Stopping | Ability::Gone = self.ask(target, member).await {
                return;
            }
        }
    }

    /// Returns the pause between two checks of the voters' ability to take over.
    fn poll(&self) -> Duration {
        self.context.options.heartbeat / 4
    }

    /// Asks all other voters whether they can take over leadership now. A voter that has stopped answering this leader is not
    /// asked.
    async fn ask_voters(&self, seen: &Metrics) -> BTreeMap<u64, Ability> {
        let voters: BTreeSet<u64> = seen.membership_config.voter_ids().collect();
        let members = seen.membership_config.nodes();
        let others = members.filter(|(id, _)| **id != seen.id && voters.contains(id));
        // After a leader has completed its own removal, it still leads, but the other nodes no longer answer it. Their abilities
        // are therefore estimated.
        let is_gone = is_removed(&seen.committed_membership_config, seen.id);
        let asked = others.map(|(id, member)| async move {
            let is_silent =
                contact::last_response(seen, *id).is_some_and(|ago| ago >= self.waits.lease);
            let ability = match () {
                () if is_silent => Ability::Unable(format!("node {id} has not answered recently")),
                () if is_gone => self.estimate(*id),
                () => self.ask(*id, member).await,
            };
            (*id, ability)
        });
        join_all(asked).await.into_iter().collect()
    }

    async fn ask(&self, id: u64, member: &Member) -> Ability {
        let asked = ask_member(
            &self.context.dir,
            &self.call,
            Call::CanLead,
            id,
            member,
            &[],
        );
        match timeout(self.waits.lease / 2, asked).await {
            Ok(Ok(Readiness::Ready)) if self.context.health.space.is_full(id) => Ability::Full,
            Ok(Ok(Readiness::Ready)) => Ability::Able,
            Ok(Ok(Readiness::Gated)) => Ability::Gated,
            Ok(Ok(Readiness::Stopping)) => Ability::Stopping,
            Ok(Err(CallError::Unsupported)) => self.estimate(id),
            Ok(Err(CallError::Connect(_) | CallError::Certificate(_))) => Ability::Gone,
            Ok(Err(why)) => Ability::Unable(format!("node {id} does not answer ({why})")),
            Err(_) => Ability::Unable(format!("node {id} does not answer")),
        }
    }

    /// Estimates whether node `id` can take over leadership, without asking that node.
    fn estimate(&self, id: u64) -> Ability {
        let gate = times::vote_gate(&self.context.options);
        match self.context.health.heard.is_new(id, gate) {
            true => Ability::Gated,
            false => Ability::Able,
        }
    }
}

/// Maximum number of log entries that the target of a transfer may lack. The target receives these entries before it stands for
/// election.
const LAG_MAX: u64 = 1024;

/// Time limits for waiting until a voter can take over leadership.
#[derive(Clone, Copy, Debug)]
pub struct Waits {
    /// Maximum time to wait for a response from a voter. A voter that has not answered for this long is not considered.
    pub lease: Duration,
    /// Maximum time to wait until a restarted voter may take part in elections again. See [`crate::health::vote_gate`].
    pub gate: Duration,
}

/// Ability of a voter to take over leadership. The end of the voter's log is checked separately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ability {
    Able,
    /// The voter's disk is full. The voter still votes for other nodes.
    Full,
    /// The voter has restarted recently, and may not take part in elections yet. See [`crate::health::vote_gate`].
    Gated,
    /// The voter is stopping.
    Stopping,
    /// The voter accepts no connections.
    Gone,
    /// The voter cannot take over, and waiting does not change that. The text gives the reason.
    Unable(String),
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

/// Returns the voter to which leadership can be transferred. This is `to` if it is given, and otherwise the voter with the
/// longest log.
pub fn choose(
    seen: &Metrics,
    to: Option<u64>,
    waits: Waits,
    abilities: &BTreeMap<u64, Ability>,
) -> Result<u64, Obstacle> {
    let voters: BTreeSet<u64> = seen.membership_config.voter_ids().collect();
    let others = voters.into_iter().filter(|id| *id != seen.id);
    let (mut best, mut obstacles) = (None, Vec::new());
    for id in others.filter(|id| to.is_none_or(|to| to == *id)) {
        match check_voter(seen, id, waits, abilities.get(&id)) {
            Ok(matched) => best = best.max(Some((matched, id))),
            Err(obstacle) => obstacles.push(obstacle),
        }
    }
    if let Some((_, id)) = best {
        return check_votes(seen, waits, abilities).map(|()| id);
    }
    let reasons: Vec<&str> = obstacles.iter().map(|obstacle| &*obstacle.why).collect();
    Err(Obstacle {
        why: match reasons.is_empty() {
            true => "no other node has a vote".to_owned(),
            false => reasons.join(", "),
        },
        patience: obstacles
            .iter()
            .map(|o| o.patience)
            .max()
            .unwrap_or_default(),
    })
}

/// Fails if too few voters can vote for another leader now.
fn check_votes(
    seen: &Metrics,
    waits: Waits,
    abilities: &BTreeMap<u64, Ability>,
) -> Result<(), Obstacle> {
    let votes = |id| {
        let ability = abilities.get(&id);
        id == seen.id || matches!(ability, Some(Ability::Able | Ability::Full))
    };
    let configs = seen.membership_config.membership().get_joint_config();
    if is_quorum(configs, votes) {
        return Ok(());
    }
    let is_gated = abilities.values().any(|ability| *ability == Ability::Gated);
    Err(Obstacle {
        why: "too few voters can elect another leader now".to_owned(),
        patience: if is_gated { waits.gate } else { Duration::ZERO },
    })
}

/// Checks that node `id` can take over leadership, and returns its last log index.
fn check_voter(
    seen: &Metrics,
    id: u64,
    waits: Waits,
    ability: Option<&Ability>,
) -> Result<u64, Obstacle> {
    let obstacle = |why: String, patience| Err(Obstacle { why, patience });
    match ability {
        Some(Ability::Able) => {}
        Some(Ability::Gated) => {
            let why = format!("node {id} has just started and cannot vote yet");
            return obstacle(why, waits.gate);
        }
        Some(Ability::Full) => {
            return obstacle(format!("the disk of node {id} is full"), Duration::ZERO);
        }
        Some(Ability::Stopping) => {
            return obstacle(format!("node {id} is stopping"), Duration::ZERO);
        }
        Some(Ability::Gone) => {
            return obstacle(format!("node {id} accepts no connections"), Duration::ZERO);
        }
        Some(Ability::Unable(why)) => return obstacle(why.clone(), Duration::ZERO),
        // The node became a voter after the others had been asked.
        None => return obstacle(format!("node {id} has not been asked yet"), waits.lease),
    }
    if contact::last_response(seen, id).is_none_or(|ago| ago >= waits.lease) {
        return obstacle(
            format!("node {id} has not answered this leader yet"),
            waits.lease,
        );
    }
    let matched = contact::matched(seen, id).unwrap_or(0);
    let last = seen.last_log_index.unwrap_or(0);
    if matched + LAG_MAX < last {
        return obstacle(
            format!("node {id} has log entries only up to {matched} of {last}"),
            waits.lease,
        );
    }
    Ok(matched)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use openraft::Instant as _;
    use quorate_storage::LogId;

    use super::*;
    use crate::core::{Member, RaftMembership, RaftStoredMembership, convert};

    const LEASE: Duration = Duration::from_secs(60);
    const WAITS: Waits = Waits {
        lease: LEASE,
        gate: Duration::from_secs(100),
    };
    const NOW: Duration = Duration::ZERO;

    /// Metrics of node 1 as the leader of three voters, with entries up to `last`. `others` holds each other voter that it heard
    /// of, with the last log index of that voter and the time since its last response.
    fn leader(last: u64, others: &[(u64, u64, Duration)]) -> Metrics {
        let nodes = (1..=3).map(|id| (id, Member::default()));
        let nodes: BTreeMap<u64, Member> = nodes.collect();
        let voters: BTreeSet<u64> = nodes.keys().copied().collect();
        let membership = RaftMembership::new(vec![voters], nodes).unwrap();
        let mut now = Metrics::new_initial(1);
        now.membership_config = Arc::new(RaftStoredMembership::new(None, membership));
        now.last_log_index = Some(last);
        let matched = others.iter().map(|(id, index, _)| {
            let (term, node, index) = (1, 1, *index);
            let matched = LogId { term, node, index };
            (*id, Some(convert::raft_log_id(matched)))
        });
        now.replication = Some(matched.collect());
        let answered = others
            .iter()
            .map(|(id, _, ago)| (*id, Some((openraft::TokioInstant::now() - *ago).into())));
        now.heartbeat = Some(answered.collect());
        now
    }

    /// Returns the abilities of the other voters, as given by `ability`.
    fn others(ability: impl Fn(u64) -> Ability) -> BTreeMap<u64, Ability> {
        [2, 3].map(|id| (id, ability(id))).into()
    }

    fn chosen(now: &Metrics, to: Option<u64>) -> Result<u64, String> {
        let abilities = others(|_| Ability::Able);
        choose(now, to, WAITS, &abilities).map_err(|obstacle| obstacle.why)
    }

    #[test]
    fn the_target_is_the_voter_with_most_of_the_log_among_those_that_answer() {
        let both = leader(100, &[(2, 98, NOW), (3, 99, NOW)]);
        assert_eq!(chosen(&both, None), Ok(3));
        assert_eq!(chosen(&both, Some(2)), Ok(2));
        let gone = leader(100, &[(2, 98, NOW), (3, 99, LEASE * 2)]);
        assert_eq!(chosen(&gone, None), Ok(2));
        assert!(chosen(&gone, Some(3)).is_err());
    }

    #[test]
    fn a_leader_waits_for_the_first_responses_of_the_others() {
        let abilities = others(|_| Ability::Able);
        let obstacle = choose(&leader(100, &[]), None, WAITS, &abilities).unwrap_err();
        assert_eq!(obstacle.patience, LEASE, "{}", obstacle.why);
    }

    #[test]
    fn a_voter_that_cannot_take_over_is_passed_over_and_the_reason_told() {
        let both = leader(100, &[(2, 98, NOW), (3, 99, NOW)]);
        let gone = Ability::Unable("node 3 has not answered recently".to_owned());
        for (ability, why, is_for_good) in [
            (Ability::Full, "the disk of node 3 is full", true),
            (Ability::Gated, "node 3 has just started", false),
            (Ability::Stopping, "node 3 is stopping", true),
            (gone, "node 3 has not answered recently", true),
        ] {
            let abilities = others(|id| match id {
                3 => ability.clone(),
                _ => Ability::Able,
            });
            assert_eq!(choose(&both, None, WAITS, &abilities), Ok(2));
            let named = choose(&both, Some(3), WAITS, &abilities).unwrap_err();
            assert!(named.why.starts_with(why), "{}", named.why);
            assert_eq!(named.patience.is_zero(), is_for_good, "{why}");
        }
    }

    #[test]
    fn a_leader_does_not_wait_when_all_others_are_stopping() {
        let both = leader(100, &[(2, 98, NOW), (3, 99, NOW)]);
        let abilities = others(|_| Ability::Stopping);
        let obstacle = choose(&both, None, WAITS, &abilities).unwrap_err();
        assert_eq!(obstacle.why, "node 2 is stopping, node 3 is stopping");
        assert_eq!(obstacle.patience, Duration::ZERO);
    }

    #[test]
    fn a_transfer_waits_until_enough_voters_may_elect_the_target() {
        let mut five = leader(100, &[(2, 100, NOW), (3, 100, NOW)]);
        let nodes: BTreeMap<u64, Member> = (1..=5).map(|id| (id, Member::default())).collect();
        let membership = RaftMembership::new(vec![nodes.keys().copied().collect()], nodes);
        five.membership_config = Arc::new(RaftStoredMembership::new(None, membership.unwrap()));
        let with = |three| {
            BTreeMap::from([
                (2, Ability::Able),
                (3, three),
                (4, Ability::Gated),
                (5, Ability::Gated),
            ])
        };
        let obstacle = choose(&five, None, WAITS, &with(Ability::Gated)).unwrap_err();
        assert!(obstacle.patience > LEASE, "{}", obstacle.why);
        assert_eq!(choose(&five, None, WAITS, &with(Ability::Able)), Ok(3));
        assert_eq!(choose(&five, None, WAITS, &with(Ability::Full)), Ok(2));
    }

    #[test]
    fn a_voter_that_lags_is_not_chosen() {
        let near = leader(LAG_MAX + 7, &[(2, 7, NOW)]);
        assert_eq!(chosen(&near, None), Ok(2));
        let far = leader(LAG_MAX + 8, &[(2, 7, NOW)]);
        let why = chosen(&far, Some(2)).unwrap_err();
        assert_eq!(why, "node 2 has log entries only up to 7 of 1032");
        assert!(chosen(&far, None).is_err());
    }
}
