//! The progress of this node, and what the leader and the members have reported to each other.
//!
//! Contact proves little: a node whose disk hangs, or whose large packets are lost, still answers
//! every heartbeat. The tasks that measure progress write here. The choice of the leader and all
//! probes read from here, so that they cannot disagree.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use quorate_storage::now;

use crate::core::{Cause, Options, Profile, times};
use crate::wire::{Candidacy, LeaderReport};

/// Clones share the facts.
#[derive(Clone, Default)]
pub struct Condition {
    facts: Arc<Mutex<Facts>>,
    /// The profile of this node. It is set once the node has started.
    pub profile: Arc<OnceLock<Profile>>,
}

#[derive(Default)]
pub struct Facts {
    /// The problems of this node that it has measured itself.
    pub causes: BTreeSet<Cause>,
    /// Until then, this node counts as slow.
    pub slow_until: Option<Instant>,
    /// Until then, this node leaves the leadership to others, because it has failed as the leader.
    pub rests_until: Option<Instant>,
    /// Set while this node does not stand for election.
    pub abstains: bool,
    /// The nodes whose client listeners this node cannot reach.
    pub unreached: BTreeSet<u64>,
    /// The term for which an operator has chosen this node as the leader.
    pub chosen_for: Option<u64>,
    /// The last report of a leader.
    pub of_leader: Option<FromLeader>,
    /// On the leader: the last response of each member.
    pub of_members: BTreeMap<u64, FromMember>,
    /// On the leader: when each member last answered within half a lease, even if it did not understand the request.
    pub answered_promptly: BTreeMap<u64, Instant>,
    /// On the leader: the members that acknowledge no entries.
    pub lacking: BTreeSet<u64>,
}

pub struct FromLeader {
    pub leader: u64,
    pub received: Instant,
    pub report: LeaderReport,
}

pub struct FromMember {
    pub received: Instant,
    pub candidacy: Candidacy,
}

impl Condition {
    /// Locks the facts. The caller must not hold the lock across an await.
    pub fn lock(&self) -> MutexGuard<'_, Facts> {
        self.facts.lock()
    }

    /// Returns the profile of this node.
    pub fn own_profile(&self) -> Profile {
        self.profile.get().cloned().unwrap_or_default()
    }
}

impl Facts {
    pub fn is_slow(&self) -> bool {
        self.slow_until.is_some_and(|until| now() < until)
    }

    pub fn is_resting(&self) -> bool {
        self.rests_until.is_some_and(|until| now() < until)
    }

    /// Returns the problems that this node sees by itself while it follows `leader`.
    pub fn own_causes(&self, leader: Option<u64>) -> BTreeSet<Cause> {
        let mut causes = self.causes.clone();
        if leader.is_some_and(|leader| self.unreached.contains(&leader)) {
            causes.insert(Cause::ForwardingFails);
        }
        causes
    }

    /// Returns whether member `id` has recently answered this leader in time.
    pub fn is_prompt(&self, id: u64, options: &Options) -> bool {
        let answered = self.answered_promptly.get(&id);
        answered.is_some_and(|at| now() - *at < times::report_age_max(options))
    }

    /// Returns the last response of member `id`, unless it is older than `age_max`.
    pub fn of_member(&self, id: u64, age_max: Duration) -> Option<&Candidacy> {
        let heard = self.of_members.get(&id)?;
        (now() - heard.received < age_max).then_some(&heard.candidacy)
    }
}

/// Measures how long work has waited without any progress.
#[derive(Debug, Default)]
pub struct Stall<T> {
    done: T,
    length: Duration,
}

impl<T: PartialEq> Stall<T> {
    /// Returns the length of the stall. `done` describes the finished work, `is_waiting` tells whether there
    /// is more, and `passed` is the time since the last call.
    pub fn observe(&mut self, done: T, is_waiting: bool, passed: Duration) -> Duration {
        self.length = if is_waiting && done == self.done {
            self.length + passed
        } else {
            Duration::ZERO
        };
        self.done = done;
        self.length
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_work_that_waits_without_any_progress_stalls() {
        let mut stall = Stall::default();
        let mut observe = |done: u64, is_waiting| {
            let length = stall.observe(done, is_waiting, Duration::from_secs(1));
            length.as_secs()
        };
        assert_eq!([observe(0, false), observe(0, false)], [0, 0], "idle");
        assert_eq!([observe(0, true), observe(0, true)], [1, 2]);
        assert_eq!([observe(1, true), observe(2, true)], [0, 0], "slow");
        assert_eq!([observe(2, true), observe(2, false)], [1, 0]);
    }
}
