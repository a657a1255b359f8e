//! Tests of the choice of a successor by node 1.

use std::sync::Arc;

use quorate_storage::testing::log_id;

use super::*;
use crate::core::{Member, RaftMembership, RaftStoredMembership, convert};

const WAITS: Waits = Waits {
    lease: Duration::from_secs(60),
    gate: Duration::from_secs(100),
};
const HUNG: Reason = Reason::Failure(Cause::DiskHangs);

/// Returns the ability of node 3 for a leader with room that has stalled for two seconds.
fn judged(fitness: Fitness, causes: &[Cause], report: &MemberReport, reason: Reason) -> Ability {
    let candidate = Candidate {
        id: 3,
        fitness,
        causes: &causes.iter().copied().collect(),
        report,
        is_reached: !causes.contains(&Cause::Unreachable),
    };
    let leader = Leader {
        reason,
        has_room: true,
        linked_voters: 2,
        delay: Duration::from_secs(2),
        disk_delay_max: Duration::from_millis(100),
    };
    judge(candidate, leader)
}

fn with_fitness(fitness: Fitness, reason: Reason) -> Ability {
    judged(fitness, &[], &MemberReport::default(), reason)
}

fn able() -> Ability {
    with_fitness(Fitness::Current, Reason::Leaving)
}

fn full() -> Ability {
    with_fitness(Fitness::Impaired(Cause::DiskFull), Reason::Leaving)
}

/// Returns the responses of the voters from node 2 on, and the metrics of their leader. A voter with a lower id has a longer log.
fn poll(abilities: &[Ability]) -> (Poll, Metrics) {
    let voters = (2..).zip(abilities.iter().cloned().map(Voter::from));
    let voters: BTreeMap<u64, Voter> = voters.collect();
    let ids = voters.keys().copied().chain([1]);
    let nodes: BTreeMap<u64, Member> = ids.map(|id| (id, Member::default())).collect();
    let membership = RaftMembership::new(vec![nodes.keys().copied().collect()], nodes).unwrap();
    let mut seen = Metrics::new_initial(1);
    seen.membership_config = Arc::new(RaftStoredMembership::new(None, membership));
    let matched = |id: &u64| (*id, Some(convert::raft_log_id(log_id(1, 100 - id))));
    seen.replication = Some(voters.keys().map(matched).collect());
    let poll = Poll {
        voters,
        can_leader_vote: true,
    };
    (poll, seen)
}

fn chosen(abilities: &[Ability], to: Option<u64>) -> Result<u64, Obstacle> {
    let (poll, seen) = poll(abilities);
    poll.choose(&seen, to, WAITS)
}

#[test]
fn the_target_is_the_named_voter_or_the_one_with_most_of_the_log() {
    assert_eq!(chosen(&[able(), able()], None), Ok(2));
    assert_eq!(chosen(&[able(), able()], Some(3)), Ok(3));
}

#[test]
fn a_voter_that_cannot_take_over_is_passed_over_and_the_reason_told() {
    let requested = |fitness| with_fitness(fitness, Reason::Request);
    for (ability, why, is_for_good) in [
        (full(), "has a full disk", true),
        (Ability::Gated, "has just started", false),
        (Ability::Stopping, "is stopping", true),
        (Ability::Gone, "accepts no connections", true),
        (requested(Fitness::Silent), "has not answered", false),
        (requested(Fitness::CatchesUp), "is still catching up", false),
        (requested(Fitness::Follows), "lacks the newest", false),
    ] {
        assert_eq!(chosen(&[ability.clone(), able()], None), Ok(3));
        let named = chosen(&[able(), ability], Some(3)).unwrap_err();
        assert!(named.why.starts_with(&format!("node 3 {why}")), "{named:?}");
        assert_eq!(named.patience.is_zero(), is_for_good, "{why}");
    }
}

#[test]
fn a_leader_does_not_wait_when_all_others_are_stopping() {
    let obstacle = chosen(&[Ability::Stopping, Ability::Stopping], None).unwrap_err();
    assert_eq!(obstacle.why, "node 2 is stopping, node 3 is stopping");
    assert_eq!(obstacle.patience, Duration::ZERO);
}

#[test]
fn a_transfer_waits_until_enough_voters_may_elect_the_target() {
    let with = |three| chosen(&[able(), three, Ability::Gated, Ability::Gated], Some(2));
    assert_eq!(with(Ability::Gated).unwrap_err().patience, WAITS.gate);
    assert_eq!(with(able()), Ok(2));
    assert_eq!(with(full()), Ok(2));
}

#[test]
fn health_counts_before_priority_and_priority_before_the_log() {
    let mut preferred = MemberReport::default();
    preferred.profile.priority = 1;
    let chosen = |fitness, causes, report: &MemberReport| {
        let third = judged(fitness, causes, report, Reason::Leaving);
        chosen(&[able(), third], None).unwrap()
    };
    let current = Fitness::Current;
    assert_eq!(chosen(current, &[], &preferred), 3);
    assert_eq!(chosen(current, &[Cause::ForwardingFails], &preferred), 3);
    assert_eq!(chosen(current, &[Cause::DiskLow], &preferred), 2);
    assert_eq!(chosen(current, &[Cause::Unreachable], &preferred), 2);
    assert_eq!(chosen(Fitness::Follows, &[], &preferred), 2);
    for (is_slow, is_resting) in [(true, false), (false, true)] {
        let report = MemberReport {
            is_slow,
            is_resting,
            ..preferred.clone()
        };
        assert_eq!(chosen(current, &[], &report), 2);
    }
}

#[test]
fn a_leader_hands_over_only_to_a_voter_that_is_clearly_better() {
    let is_able = |causes, delay_ms, cause| {
        let report = MemberReport {
            is_slow: true,
            delay_ms,
            ..MemberReport::default()
        };
        let ability = judged(Fitness::Current, causes, &report, Reason::Failure(cause));
        matches!(ability, Ability::Able(_))
    };
    for stall in [Cause::DiskHangs, Cause::ApplyStalls, Cause::CommitStalls] {
        assert!(is_able(&[], 999, stall) && !is_able(&[], 1000, stall));
    }
    let (low, unreachable) = (Cause::DiskLow, Cause::Unreachable);
    assert!(is_able(&[], 0, low) && !is_able(&[Cause::DiskLow], 0, low));
    assert!(is_able(&[Cause::DiskLow], 0, Cause::DiskFull));
    assert!(!is_able(&[Cause::Unreachable], 0, unreachable));
}

#[test]
fn a_leader_whose_disk_hangs_does_not_count_its_own_vote() {
    let (mut poll, seen) = poll(&[able(), Ability::Gone]);
    assert_eq!(poll.choose(&seen, None, WAITS), Ok(2));
    poll.can_leader_vote = false;
    assert!(poll.choose(&seen, None, WAITS).is_err());
}

#[test]
fn a_trial_counts_instead_of_the_contacts_of_the_leader() {
    let after_trial = |second, third, voters: &[u64]| {
        let (mut poll, seen) = poll(&[second, third]);
        poll.voters.get_mut(&2).unwrap().support = Some(Support {
            voters: voters.iter().copied().collect(),
            ..Support::default()
        });
        let chosen = poll.choose(&seen, Some(2), WAITS);
        (chosen.is_ok(), poll.can_others_elect(&seen))
    };
    let behind = with_fitness(Fitness::Impaired(Cause::ReplicationStalls), HUNG);
    assert_eq!(after_trial(able(), Ability::Gone, &[2, 3]), (true, true));
    assert_eq!(after_trial(behind, Ability::Gone, &[2, 3]), (false, true));
    assert_eq!(after_trial(able(), full(), &[1, 2]), (true, false));
    assert_eq!(after_trial(able(), full(), &[2]), (false, false));
}

#[test]
fn an_unreachable_voter_succeeds_an_unreachable_leader_only_with_more_links() {
    let is_able = |voters: &[u64]| {
        let support = Some(Support {
            voters: voters.iter().copied().collect(),
            ..Support::default()
        });
        let report = MemberReport {
            support,
            ..MemberReport::default()
        };
        let reason = Reason::Failure(Cause::Unreachable);
        matches!(
            judged(Fitness::Current, &[Cause::Unreachable], &report, reason),
            Ability::Able(_)
        )
    };
    assert!(is_able(&[1, 2, 3]));
    assert!(!is_able(&[2, 3]));
}

#[test]
fn only_a_stalled_leader_resigns_for_a_voter_that_catches_up() {
    let resigns = |reason| {
        let (poll, seen) = poll(&[with_fitness(Fitness::CatchesUp, reason), full()]);
        poll.can_others_elect(&seen)
    };
    assert!(resigns(HUNG));
    assert!(!resigns(Reason::Failure(Cause::Unreachable)));
}

#[test]
fn a_priority_is_not_worth_a_transfer_to_a_distant_voter() {
    let report = MemberReport {
        support: Some(Support {
            is_distant: true,
            ..Support::default()
        }),
        ..MemberReport::default()
    };
    let is_able = |reason| {
        matches!(
            judged(Fitness::Current, &[], &report, reason),
            Ability::Able(_)
        )
    };
    assert!(!is_able(Reason::Priority));
    assert!(is_able(HUNG));
}
