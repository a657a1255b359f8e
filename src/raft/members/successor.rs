//! Chooses the voter that takes over the leadership, by its health, its priority and its log.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ServerState;

use crate::core::{Cause, MemberError, Problem, RaftMetrics as Metrics, is_quorum};
use crate::health::contact;
use crate::wire::MemberReport;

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
    Able(Rank),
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

/// Returns the ability of voter `node`, which is ready and has the problems `causes`. `leader_has_room` tells
/// whether the disk of the leader has enough free space.
pub fn judge(
    (node, causes): (u64, &BTreeSet<Cause>),
    report: &MemberReport,
    reason: Reason,
    leader_has_room: bool,
) -> Ability {
    let describe = |cause| Problem { node, cause }.to_string();
    // A vote is written to the disk before it is given.
    if causes.contains(&Cause::DiskHangs) {
        return Ability::Unable(describe(Cause::DiskHangs));
    }
    let needs_room = match reason {
        Reason::Leaving => false,
        // The successor would hand the leadership back at once.
        Reason::Request => leader_has_room,
        Reason::Priority => true,
        Reason::Failure(cause) => matches!(cause, Cause::DiskLow | Cause::Unreachable),
    };
    let disqualifies = |cause: &&Cause| match cause {
        Cause::DiskLow => needs_room,
        // A leader forwards nothing.
        Cause::ForwardingFails => false,
        other => other.stops_writes(),
    };
    if let Some(cause) = causes.iter().find(disqualifies) {
        return Ability::Unfit(describe(*cause));
    }
    if report.is_slow && matches!(reason, Reason::Failure(cause) if cause.is_stall()) {
        return Ability::Unfit(format!("node {node} is slow, too"));
    }
    Ability::Able(Rank {
        is_reached: !causes.contains(&Cause::Unreachable),
        has_room: !causes.contains(&Cause::DiskLow),
        is_quick: !report.is_slow,
        is_rested: !report.is_resting,
        priority: report.profile.priority,
    })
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
/// highest rank, and among those the one with the longest log. `can_vote` tells whether the leader itself can vote for it.
pub fn choose(
    seen: &Metrics,
    to: Option<u64>,
    waits: Waits,
    abilities: &BTreeMap<u64, Ability>,
    can_vote: bool,
) -> Result<u64, Obstacle> {
    let voters: BTreeSet<u64> = seen.membership_config.voter_ids().collect();
    let others = voters.into_iter().filter(|id| *id != seen.id);
    let (mut best, mut obstacles) = (None, Vec::new());
    for id in others.filter(|id| to.is_none_or(|to| to == *id)) {
        match check_voter(seen, id, waits, abilities.get(&id)) {
            Ok(merit) => best = best.max(Some((merit, id))),
            Err(obstacle) => obstacles.push(obstacle),
        }
    }
    if let Some((_, id)) = best {
        return check_votes(seen, waits, abilities, can_vote).map(|()| id);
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
    can_vote: bool,
) -> Result<(), Obstacle> {
    let votes = |id| {
        let ability = abilities.get(&id);
        (id == seen.id && can_vote) || matches!(ability, Some(Ability::Able(_) | Ability::Unfit(_)))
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

/// Checks that node `id` can take over leadership, and returns its rank and its last log index.
fn check_voter(
    seen: &Metrics,
    id: u64,
    waits: Waits,
    ability: Option<&Ability>,
) -> Result<(Rank, u64), Obstacle> {
    let obstacle = |why: String, patience| Err(Obstacle { why, patience });
    let rank = match ability {
        Some(Ability::Able(rank)) => *rank,
        Some(Ability::Gated) => {
            let why = format!("node {id} has just started and cannot vote yet");
            return obstacle(why, waits.gate);
        }
        Some(Ability::Stopping) => {
            return obstacle(format!("node {id} is stopping"), Duration::ZERO);
        }
        Some(Ability::Gone) => {
            return obstacle(format!("node {id} accepts no connections"), Duration::ZERO);
        }
        Some(Ability::Unfit(why) | Ability::Unable(why)) => {
            return obstacle(why.clone(), Duration::ZERO);
        }
        // The node became a voter after the others had been asked.
        None => return obstacle(format!("node {id} has not been asked yet"), waits.lease),
    };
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
    Ok((rank, matched))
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
    const ABLE: Ability = Ability::Able(Rank {
        is_reached: true,
        has_room: true,
        is_quick: true,
        is_rested: true,
        priority: 0,
    });

    /// Returns the ability of node 3 for a leader with room.
    fn judged(causes: &[Cause], report: &MemberReport, reason: Reason) -> Ability {
        judge((3, &causes.iter().copied().collect()), report, reason, true)
    }

    fn full() -> Ability {
        judged(
            &[Cause::DiskFull],
            &MemberReport::default(),
            Reason::Leaving,
        )
    }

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
        let abilities = others(|_| ABLE);
        choose(now, to, WAITS, &abilities, true).map_err(|obstacle| obstacle.why)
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
        let abilities = others(|_| ABLE);
        let obstacle = choose(&leader(100, &[]), None, WAITS, &abilities, true).unwrap_err();
        assert_eq!(obstacle.patience, LEASE, "{}", obstacle.why);
    }

    #[test]
    fn a_voter_that_cannot_take_over_is_passed_over_and_the_reason_told() {
        let both = leader(100, &[(2, 98, NOW), (3, 99, NOW)]);
        let gone = Ability::Unable("node 3 has not answered recently".to_owned());
        for (ability, why, is_for_good) in [
            (full(), "node 3 has a full disk", true),
            (Ability::Gated, "node 3 has just started", false),
            (Ability::Stopping, "node 3 is stopping", true),
            (gone, "node 3 has not answered recently", true),
        ] {
            let abilities = others(|id| match id {
                3 => ability.clone(),
                _ => ABLE,
            });
            assert_eq!(choose(&both, None, WAITS, &abilities, true), Ok(2));
            let named = choose(&both, Some(3), WAITS, &abilities, true).unwrap_err();
            assert!(named.why.starts_with(why), "{}", named.why);
            assert_eq!(named.patience.is_zero(), is_for_good, "{why}");
        }
    }

    #[test]
    fn a_leader_does_not_wait_when_all_others_are_stopping() {
        let both = leader(100, &[(2, 98, NOW), (3, 99, NOW)]);
        let abilities = others(|_| Ability::Stopping);
        let obstacle = choose(&both, None, WAITS, &abilities, true).unwrap_err();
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
                (2, ABLE),
                (3, three),
                (4, Ability::Gated),
                (5, Ability::Gated),
            ])
        };
        let obstacle = choose(&five, None, WAITS, &with(Ability::Gated), true).unwrap_err();
        assert!(obstacle.patience > LEASE, "{}", obstacle.why);
        assert_eq!(choose(&five, None, WAITS, &with(ABLE), true), Ok(3));
        assert_eq!(choose(&five, None, WAITS, &with(full()), true), Ok(2));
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

    #[test]
    fn health_counts_before_priority_and_priority_before_the_log() {
        let both = leader(100, &[(2, 100, NOW), (3, 99, NOW)]);
        let mut preferred = MemberReport::default();
        preferred.profile.priority = 1;
        let chosen = |causes, report: &MemberReport| {
            let abilities = [(2, ABLE), (3, judged(causes, report, Reason::Leaving))];
            choose(&both, None, WAITS, &abilities.into(), true).unwrap()
        };
        assert_eq!(chosen(&[], &preferred), 3);
        assert_eq!(chosen(&[Cause::ForwardingFails], &preferred), 3);
        assert_eq!(chosen(&[Cause::DiskLow], &preferred), 2);
        assert_eq!(chosen(&[Cause::Unreachable], &preferred), 2);
        assert_eq!(chosen(&[Cause::ApplyStalls], &preferred), 2);
        for (is_slow, is_resting) in [(true, false), (false, true)] {
            let report = MemberReport {
                is_slow,
                is_resting,
                ..preferred.clone()
            };
            assert_eq!(chosen(&[], &report), 2);
        }
    }

    #[test]
    fn a_leader_does_not_hand_its_problem_to_a_voter_with_the_same_one() {
        let slow = MemberReport {
            is_slow: true,
            ..MemberReport::default()
        };
        let is_able = |causes, cause| {
            let ability = judged(causes, &slow, Reason::Failure(cause));
            matches!(ability, Ability::Able(_))
        };
        assert!(!is_able(&[], Cause::DiskHangs) && !is_able(&[], Cause::ApplyStalls));
        assert!(is_able(&[], Cause::DiskLow) && !is_able(&[Cause::DiskLow], Cause::DiskLow));
        assert!(is_able(&[Cause::DiskLow], Cause::DiskFull));
    }

    #[test]
    fn a_leader_whose_disk_hangs_does_not_count_its_own_vote() {
        let both = leader(100, &[(2, 100, NOW), (3, 100, NOW)]);
        let abilities = [(2, ABLE), (3, Ability::Gone)].into();
        assert_eq!(choose(&both, None, WAITS, &abilities, true), Ok(2));
        assert!(choose(&both, None, WAITS, &abilities, false).is_err());
    }
}
