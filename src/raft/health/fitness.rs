//! The one judgement of a member: whether it can lead now, counts for a majority, or catches up.
//!
//! The choice of a successor, priorities, membership changes, zones, the status and the metrics all use it.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_machine::mutants::{self, Mutant};

use crate::core::{Cause, MemberState, Options, Problem, times};

/// The facts by which a leader judges one member.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    /// The time since its last response. `None` if it has not answered this leader.
    pub silence: Option<Duration>,
    pub causes: BTreeSet<Cause>,
    /// The age of the first entry that it lacks. `None` until the leader has found the end of its log.
    pub log_lag: Option<Duration>,
    /// How long ago that entry was committed. If all members are equally slow, this stays short.
    pub commit_lag: Duration,
    /// How long its oldest committed entry has waited to be applied.
    pub apply_lag: Duration,
    pub receives_snapshot: bool,
    /// Set for a permanent replica, which may be farther away than a lease allows.
    pub is_replica: bool,
    /// How long its disk has lately needed for one write.
    pub disk_delay: Delays,
    /// The longest recent wait for its disk or its state.
    pub delay: Delays,
}

/// The times that a member and its leader need for the same step.
#[derive(Clone, Copy, Debug, Default)]
pub struct Delays {
    pub member: Duration,
    pub leader: Duration,
}

impl Delays {
    /// Returns whether the member is clearly the slower one. Up to `harmless`, no difference matters.
    fn is_member_slower(self, harmless: Duration) -> bool {
        self.member > harmless && is_clearly_faster(self.leader, self.member)
    }
}

/// The judgement of a member, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fitness {
    /// The member does not answer.
    Silent,
    /// The member answers, but does not store or apply entries.
    Impaired(Cause),
    /// The member could not keep pace under load, even if it is up to date while the writes pause.
    TooSlow,
    /// The member makes progress, but a commit would have to wait for it.
    CatchesUp,
    /// The member counts for a majority, but would need too long to take over.
    Follows,
    /// The member can lead now.
    Current,
}

impl Observation {
    pub fn judge(&self, options: &Options) -> Fitness {
        let silence_max = times::for_member(times::lease(options), self.is_replica);
        if self.silence.is_none_or(|ago| ago >= silence_max) {
            return Fitness::Silent;
        }
        if let Some(cause) = self.causes.iter().find(|cause| impairs(**cause)) {
            return Fitness::Impaired(*cause);
        }
        if self.disk_delay.is_member_slower(times::flush_hang(options)) {
            return Fitness::TooSlow;
        }
        if mutants::on(Mutant::LagIgnored) {
            return Fitness::Current;
        }
        let stall = times::stall(options);
        if self.receives_snapshot || self.commit_lag.max(self.apply_lag) > stall {
            return Fitness::CatchesUp;
        }
        let lag_max = times::successor_lag(options);
        // A new leader serves no write before it has applied all earlier ones.
        if self.log_lag.is_some_and(|lag| lag <= lag_max) && self.apply_lag <= stall / 2 {
            Fitness::Current
        } else {
            Fitness::Follows
        }
    }

    /// Returns the word for the judgement of a member other than the leader.
    pub fn state(&self, options: &Options) -> MemberState {
        match self.judge(options) {
            Fitness::Silent => MemberState::Unreachable,
            Fitness::Impaired(cause) => MemberState::Impaired(cause),
            Fitness::TooSlow => MemberState::TooSlow,
            Fitness::CatchesUp if self.receives_snapshot => MemberState::Snapshot,
            Fitness::CatchesUp => MemberState::CatchingUp,
            Fitness::Follows | Fitness::Current => MemberState::Replicating,
        }
    }

    /// Returns whether the member would lead as well as its leader. Only then is a priority worth a transfer.
    pub fn is_flawless(&self, options: &Options) -> bool {
        self.judge(options).counts()
            && self.causes.is_empty()
            && !self.delay.is_member_slower(times::successor_disk(options))
    }
}

/// Returns all results that [`Observation::state`] can have.
pub fn all_states() -> impl Iterator<Item = MemberState> {
    use MemberState::{CatchingUp, Impaired, Replicating, Snapshot, TooSlow, Unreachable};
    let causes = Cause::ALL.iter().copied().filter(|cause| impairs(*cause));
    let plain = [Replicating, CatchingUp, Snapshot, TooSlow, Unreachable];
    plain.into_iter().chain(causes.map(Impaired))
}

/// Returns whether a node with this problem is of no use to a majority. The other problems concern
/// only its clients, or the whole cluster.
pub fn impairs(cause: Cause) -> bool {
    matches!(
        cause,
        Cause::DiskHangs | Cause::DiskFull | Cause::ApplyStalls | Cause::ReplicationStalls
    )
}

/// Returns whether a node that waits for `delay` is clearly faster than one that waits for `other`.
/// The factor covers the differences between nodes on the same kind of disk.
pub fn is_clearly_faster(delay: Duration, other: Duration) -> bool {
    delay.saturating_mul(2) < other
}

impl Fitness {
    /// Returns whether a majority can rely on the member now.
    pub fn counts(self) -> bool {
        self >= Fitness::Follows
    }

    /// Returns whether the member counts, or will do so by itself.
    pub fn advances(self) -> bool {
        self >= Fitness::CatchesUp
    }

    /// Returns whether the network carries the entries of the leader to the member.
    pub fn is_linked(self) -> bool {
        !matches!(
            self,
            Fitness::Silent | Fitness::Impaired(Cause::ReplicationStalls)
        )
    }

    /// Describes member `node`.
    pub fn describe(self, node: u64) -> String {
        match self {
            Fitness::Silent => format!("node {node} has not answered recently"),
            Fitness::Impaired(cause) => Problem { node, cause }.to_string(),
            Fitness::TooSlow => {
                format!("node {node} has a slow disk, or does not answer a large message in time")
            }
            Fitness::CatchesUp => format!("node {node} is still catching up"),
            Fitness::Follows => format!("node {node} lacks the newest log entries"),
            Fitness::Current => format!("node {node} is up to date"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(number: u64) -> Duration {
        Duration::from_millis(number)
    }

    fn judged(change: impl FnOnce(&mut Observation)) -> Fitness {
        let mut member = Observation {
            silence: Some(ms(699)),
            log_lag: Some(ms(250)),
            ..Observation::default()
        };
        change(&mut member);
        member.judge(&Options::default())
    }

    #[test]
    fn a_lag_in_time_decides_whether_a_member_can_lead_and_counts() {
        use Fitness::{CatchesUp, Current, Follows, Silent};
        assert_eq!(judged(|_| {}), Current);
        assert_eq!(judged(|of| of.log_lag = Some(ms(251))), Follows);
        assert_eq!(judged(|of| of.log_lag = None), Follows);
        assert_eq!(judged(|of| of.apply_lag = ms(1001)), Follows);
        assert_eq!(judged(|of| of.apply_lag = ms(2001)), CatchesUp);
        assert_eq!(judged(|of| of.commit_lag = ms(2001)), CatchesUp);
        assert_eq!(judged(|of| of.receives_snapshot = true), CatchesUp);
        assert_eq!(judged(|of| of.silence = Some(ms(700))), Silent);
        assert_eq!(judged(|of| of.silence = None), Silent);
    }

    #[test]
    fn the_word_for_a_member_follows_its_judgement() {
        let word = |change: fn(&mut Observation)| {
            let mut member = Observation {
                silence: Some(ms(1)),
                ..Observation::default()
            };
            change(&mut member);
            let state = member.state(&Options::default());
            assert!(all_states().any(|known| known == state));
            state.name()
        };
        assert_eq!(word(|_| {}), "replicating");
        assert_eq!(word(|of| of.apply_lag = ms(9000)), "catching_up");
        assert_eq!(word(|of| of.receives_snapshot = true), "snapshot");
        assert_eq!(word(|of| of.disk_delay.member = ms(9000)), "too_slow");
        assert_eq!(word(|of| of.causes = [Cause::DiskFull].into()), "disk_full");
        assert_eq!(
            word(|of| of.causes = [Cause::DiskLow].into()),
            "replicating"
        );
        assert_eq!(word(|of| of.silence = None), "unreachable");
    }

    #[test]
    fn a_replica_has_more_time_to_answer() {
        let after = |silence| judged(|of| (of.is_replica, of.silence) = (true, Some(ms(silence))));
        assert_eq!(
            (after(4999), after(5000)),
            (Fitness::Current, Fitness::Silent)
        );
    }

    #[test]
    fn a_disk_is_too_slow_only_beside_a_faster_one() {
        let with = |member, leader| judged(|of| of.disk_delay = Delays { member, leader });
        assert_eq!(with(ms(1200), ms(5)), Fitness::TooSlow);
        assert_eq!(with(ms(1200), ms(600)), Fitness::Current);
        assert_eq!(with(ms(1000), ms(5)), Fitness::Current);
    }

    #[test]
    fn only_a_problem_with_entries_takes_a_member_out_of_the_majority() {
        let counts = |cause: &&Cause| judged(|of| of.causes = [**cause].into()).counts();
        let impairing = Cause::ALL.iter().filter(|cause| !counts(cause));
        let names: Vec<&str> = impairing.map(|cause| cause.name()).collect();
        assert_eq!(
            names.join(" "),
            "disk_hangs disk_full apply_stalls replication_stalls"
        );
    }
}
