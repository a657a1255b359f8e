//! The progress of this node, and what the leader and the members have reported to each other.
//!
//! Contact proves little: a node whose disk hangs, or whose large packets are lost, still answers
//! every heartbeat. The tasks that measure progress write here. The choice of the leader and all
//! probes read from here, so that they cannot disagree.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use quorate_storage::{Vote, now};

use crate::core::{Cause, Options, Profile, times};
use crate::health::gauges::{Peak, Timeline};
use crate::health::round_trips::RoundTrips;
use crate::health::wipes::WipeFacts;
use crate::wire::{Candidacy, LeaderReport, MemberReport};

/// Clones share the facts.
#[derive(Clone, Default)]
pub struct Condition {
    facts: Arc<Mutex<Symptoms>>,
    /// The profile of this node. It is set once the node has started.
    pub profile: Arc<OnceLock<Profile>>,
}

#[derive(Default)]
pub struct Symptoms {
    /// The problems of this node that it has measured itself.
    pub causes: BTreeSet<Cause>,
    /// How long the disk has lately needed for one write.
    pub disk_delay: Peak,
    /// How long the state has lately needed for one step.
    pub apply_delay: Peak,
    /// How long the oldest committed entry has waited to be applied.
    pub apply_lag: Duration,
    /// When the entries were appended to the log of this node.
    pub appended: Timeline,
    /// When this node learned that they are committed.
    pub committed: Timeline,
    /// For each node whose client listener this node fails to reach: the time from the first failure to the latest.
    pub client_failures: BTreeMap<u64, Range<Instant>>,
    pub round_trips: RoundTrips,
    pub wipes: WipeFacts,

    /// Until then, this node leaves the leadership to others, because it has failed as the leader.
    pub rests_until: Option<Instant>,
    /// Set if this node has no leader, and has just failed a [trial](crate::members::trial), or its first one is overdue.
    pub has_failed_trial: bool,
    /// When this node last knew a leader with a majority.
    pub led_at: Option<Instant>,
    /// The last time when the other voters had no occasion to win an election: there was a leader, or no majority.
    pub vacant_since: Option<Instant>,
    /// The vote of this node while its election is open, and when it was given.
    pub open_vote: Option<(Vote, Instant)>,
    /// The number of leaders in a row that have made way, and when the last one did.
    pub failed_leaders: Option<(u32, Instant)>,
    /// The term for which an operator has chosen this node as the leader.
    pub chosen_for: Option<u64>,
    /// The newest leader that has resigned.
    pub resigned: Option<Resigned>,
    /// The last report of a leader.
    pub of_leader: Option<FromLeader>,

    /// On the leader: the last response of each member.
    pub of_members: BTreeMap<u64, FromMember>,
    /// On the leader: when each member last answered within a lease, even if it did not understand the request.
    pub answered_promptly: BTreeMap<u64, Instant>,
    /// On the leader: the members that acknowledge no entries.
    pub lacking: BTreeSet<u64>,
    /// On the leader: how long it has been unable to commit new entries.
    pub uncommitted: Duration,
    /// On the leader: the age of its oldest entry that is not committed.
    pub commit_wait: Duration,
    /// On the leader: set while commits are late, and no majority passes the [test of the links](crate::members::link_test).
    pub has_narrow_links: bool,
}

pub struct FromLeader {
    pub leader: u64,
    pub received: Instant,
    pub report: LeaderReport,
}

/// A leader that is silent `until` that time. Reports can overtake each other, so the order tells which one is the newest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resigned {
    pub term: u64,
    pub leader: u64,
    pub until: Instant,
}

pub struct FromMember {
    pub received: Instant,
    pub candidacy: Candidacy,
}

impl Condition {
    /// Locks the facts. The caller must not hold the lock across an await.
    pub fn lock(&self) -> MutexGuard<'_, Symptoms> {
        self.facts.lock()
    }

    /// Returns the profile of this node.
    pub fn own_profile(&self) -> Profile {
        self.profile.get().cloned().unwrap_or_default()
    }
}

impl Symptoms {
    /// Returns the longest recent wait for the disk or the state. Nodes compare each other by it.
    pub fn delay(&self) -> Duration {
        self.disk_delay.get().max(self.apply_delay.get())
    }

    /// Returns whether the disk or the state has lately come near to a stall.
    pub fn is_slow(&self, options: &Options) -> bool {
        self.disk_delay.get() > times::flush_hang(options) / 2
            || self.apply_delay.get() > times::apply_stall(options) / 2
    }

    /// Returns how long after the last leader the other voters get the first chance, if this node is a poor choice. A present
    /// problem weighs more than an earlier one.
    pub fn abstention(&self, options: &Options) -> Option<Duration> {
        let (longest, lease) = (times::abstention(options), times::lease(options));
        let is_stalled = self.causes.iter().any(|cause| cause.is_stall());
        if is_stalled || self.has_failed_trial || self.is_slow(options) {
            return Some(longest);
        }
        // After a leader has made way, the other voters do not wait for their election timeouts.
        let is_early = self
            .failed_leaders
            .is_some_and(|(count, at)| count > 1 && now() - at < longest);
        let relief = if is_early { lease * 3 / 2 } else { lease / 2 };
        self.is_resting().then(|| longest - relief)
    }

    pub fn is_resting(&self) -> bool {
        self.rests_until.is_some_and(|until| now() < until)
    }

    /// Returns whether the leader with this `vote` wants the others to elect.
    pub fn has_resigned(&self, vote: Vote) -> bool {
        self.resigned
            .is_some_and(|of| (of.term, of.leader) == (vote.term, vote.node) && now() < of.until)
    }

    /// Returns whether member `id` has reported a later term than `term`.
    pub fn is_beyond(&self, id: u64, term: u64) -> bool {
        let report = self
            .of_members
            .get(&id)
            .and_then(|of| of.candidacy.report.as_ref());
        report.is_some_and(|report| report.term > term)
    }

    /// Returns whether the client listener of node `id` has failed for a while.
    pub fn is_unreached(&self, id: u64, options: &Options) -> bool {
        let failures = self.client_failures.get(&id);
        failures.is_some_and(|span| span.end - span.start >= times::stall(options))
    }

    /// Returns the problems that this node sees by itself while it follows `leader`.
    pub fn own_causes(&self, leader: Option<u64>, options: &Options) -> BTreeSet<Cause> {
        let mut causes = self.causes.clone();
        if leader.is_some_and(|leader| self.is_unreached(leader, options)) {
            causes.insert(Cause::ForwardingFails);
        }
        causes
    }

    /// Returns the last report of `leader`, unless it is too old.
    pub fn report_of_leader(&self, leader: u64, options: &Options) -> Option<&LeaderReport> {
        let heard = self.of_leader.as_ref()?;
        let is_recent = now() - heard.received < times::report_age_max(options);
        (heard.leader == leader && is_recent).then_some(&heard.report)
    }

    /// Returns whether the last report of `leader` has become too old after the moment `since`.
    pub fn has_fallen_silent(&self, leader: u64, since: Instant, options: &Options) -> bool {
        self.of_leader.as_ref().is_some_and(|heard| {
            let expires = heard.received + times::report_age_max(options);
            heard.leader == leader && (since..=now()).contains(&expires)
        })
    }

    /// Returns whether member `id` has recently answered this leader in time.
    pub fn is_prompt(&self, id: u64, options: &Options) -> bool {
        let answered = self.answered_promptly.get(&id);
        answered.is_some_and(|at| now() - *at < times::report_age_max(options))
    }

    /// Returns the last response of member `id`, unless it is too old.
    pub fn of_member(&self, id: u64, options: &Options) -> Option<&Candidacy> {
        let heard = self.of_members.get(&id)?;
        (now() - heard.received < times::report_age_max(options)).then_some(&heard.candidacy)
    }

    /// Returns the report in that response.
    pub fn report_of(&self, id: u64, options: &Options) -> Option<&MemberReport> {
        self.of_member(id, options)?.report.as_ref()
    }
}
