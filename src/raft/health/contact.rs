//! Records the last contact of a node with a leader, and of a leader with a majority.
//!
//! # Confirmations of a leader
//!
//! [`QuorumAcks`] records when each of the other voters last confirmed this leader. The recorded time is the time when this node sent the
//! confirmed request, not the time when the response arrived.
//!
//! Openraft keeps such times as well, but they can be too late. If several requests in flight end at the same log entry, openraft
//! counts the response to one of them as a response to all, and uses the send time of the latest request (`drain_acked` in its
//! replication). But the voter may never have received that request. The leader would therefore count as confirmed for longer
//! than it should. The error can be as large as the delay of the responses. This could cause stale reads at level `lease`, and also
//! at level `leader` if responses are delayed by more than a lease. Reads therefore check the times recorded here, too.
//!
//! # A leader without a majority
//!
//! [`Silence`] stops the messages of a leader that has lost its majority.
//!
//! The followers may still receive the messages of a leader, although their responses do not arrive. Each message would then renew
//! the lease of a leader that cannot commit anything. For a while, such a leader sends nothing to the followers, so that they
//! can elect another leader. Then it sends messages again for the same time, because the connections may work again. It always
//! continues to try followers that accept no connection.
//!
//! Messages that are delayed by more than the silence would still renew the lease without a gap. The leader therefore resumes only
//! if a majority promptly answers its health reports, which renew nothing.
//!
//! Openraft has a similar mechanism (`quorum_loss_probe_interval`), which does not suffice, because it counts the time during
//! which the process was suspended. After a suspension that is slightly shorter than the lease, the leader would send no
//! heartbeats, although nothing is wrong with its connections, and the followers would elect another leader.
//! But a leader that is suspended for longer than the lease again and again serves nothing, and each of its returns would interrupt
//! the election. Its suspensions therefore count as time without a majority.
//!
//! A leader also falls silent if it makes no progress and cannot hand over: see [`crate::members::succession`].

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, ServerState};
use parking_lot::Mutex;
use quorate_storage::{millis, now, pulse};

use crate::core::{Member, Options, RaftMetrics, Role, is_quorum, times};
use crate::health::condition::Condition;
use crate::store::Raft;
use crate::wire::Resignation;

/// Time of the last contact with a leader, and time when this node itself became the leader. Clones share them.
#[derive(Clone, Default)]
pub struct LastContact(Arc<Mutex<Contact>>);

impl LastContact {
    /// Returns the time since the last contact with a leader.
    pub fn get(&self) -> Option<Duration> {
        let contact = self.0.lock().contact;
        contact.map(|contact| now().saturating_duration_since(contact))
    }

    fn note(&self, metrics: &RaftMetrics) {
        self.note_leading(leads_in(metrics));
        if let Some(heard) = &metrics.last_leader_contact {
            let contact = now() - heard.elapsed();
            self.0.lock().contact = Some(contact);
        }
    }

    /// Records the term in which this node is the leader, or `None` if it is not the leader.
    fn note_leading(&self, term: Option<u64>) {
        let mut heard = self.0.lock();
        if heard.leading.map(|(term, _)| term) != term {
            heard.leading = term.map(|term| (term, now()));
        }
    }

    /// Returns how long this node has been the leader in `term`. Returns `None` if it is not the leader in that term.
    pub fn leading(&self, term: u64) -> Option<Duration> {
        let (_, since) = self.0.lock().leading.filter(|(known, _)| *known == term)?;
        Some(now().saturating_duration_since(since))
    }
}

#[derive(Clone, Copy, Default)]
struct Contact {
    contact: Option<Instant>,
    /// Term in which this node is the leader, and the time when it was first seen to lead.
    leading: Option<(u64, Instant)>,
}

/// Regularly records when this node became the leader, and when it last had contact with a leader. The core forgets that
/// time with each vote.
pub async fn watch_contact(raft: Raft, contact: LastContact, options: Options) {
    let metrics = raft.metrics();
    loop {
        contact.note(&metrics.borrow_watched());
        pulse(options.heartbeat).await;
    }
}

/// Returns the term in which this node is the leader, or `None` if it is not the leader.
fn leads_in(metrics: &RaftMetrics) -> Option<u64> {
    (role(metrics) == Role::Leader).then_some(metrics.current_term)
}

/// Returns the time since a majority last acknowledged this leader.
pub fn quorum_ack_age(metrics: &RaftMetrics) -> Option<Duration> {
    // A sole voter is its own quorum, so it needs no acknowledgement.
    let mut voters = metrics.membership_config.voter_ids();
    if voters.next() == Some(metrics.id) && voters.next().is_none() {
        return Some(Duration::ZERO);
    }
    Some(metrics.last_quorum_acked.as_ref()?.elapsed())
}

/// Returns the last log index that is known to be on the disk of node `id`. Only a leader knows this.
pub fn matched(metrics: &RaftMetrics, id: u64) -> Option<u64> {
    let replication = metrics.replication.as_ref()?;
    Some(replication.get(&id)?.as_ref()?.index)
}

/// Returns how long ago this leader sent the last request that node `id` has answered. Returns `None` if it has answered none.
pub fn last_response(metrics: &RaftMetrics, id: u64) -> Option<Duration> {
    let heartbeat = metrics.heartbeat.as_ref()?;
    Some(heartbeat.get(&id)?.as_ref()?.elapsed())
}

/// Returns the leader named by `metrics`, with its addresses.
pub fn leader(metrics: &RaftMetrics) -> Option<(u64, Member)> {
    let id = metrics.current_leader?;
    let member = metrics.membership_config.get_node(&id)?;
    Some((id, member.clone()))
}

/// Returns the role of this node.
#[inline]
pub fn role(metrics: &RaftMetrics) -> Role {
    match metrics.state {
        ServerState::Leader => Role::Leader,
        ServerState::Follower => Role::Follower,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner => Role::Learner,
        ServerState::Shutdown => Role::Stopped,
    }
}

/// Confirmation of a leader by one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ack {
    /// Time when the leader sent the confirmed request.
    pub sent: Instant,
    /// The promise in the response: see [`crate::health::promise`].
    pub promise: Duration,
}

/// For each voter: the latest term in which it confirmed this leader, and its confirmation of the latest request of that term.
/// Clones share the record.
#[derive(Clone, Debug, Default)]
pub struct QuorumAcks(Arc<Mutex<BTreeMap<u64, (u64, Ack)>>>);

impl QuorumAcks {
    /// Records that `peer` has confirmed this node as the leader of `term`.
    pub fn note(&self, peer: u64, term: u64, ack: Ack) {
        let mut known = self.0.lock();
        let newest = known.entry(peer).or_insert((term, ack));
        *newest = (*newest).max((term, ack));
    }

    /// Returns whether a majority of each voter set in `configs` has confirmed node `me` as the leader of `term`. A confirmation
    /// counts only if `counts` accepts it. If the leader is a voter itself, its own confirmation always counts.
    pub fn by_majority(
        &self,
        (me, term): (u64, u64),
        configs: &[BTreeSet<u64>],
        counts: impl Fn(Ack) -> bool,
    ) -> bool {
        let known = self.0.lock();
        is_quorum(configs, |voter| {
            let latest = known.get(&voter).filter(|(of, _)| *of == term);
            voter == me || latest.is_some_and(|(_, ack)| counts(*ack))
        })
    }
}

/// Set while this node must not send log entries or heartbeats. Clones share the value.
#[derive(Clone, Default)]
pub struct Silence {
    is_on: Arc<AtomicBool>,
    /// The term whose leadership this node has given up, and the end of the silence for it.
    resigned: Arc<Mutex<Option<(u64, Instant)>>>,
}

impl Silence {
    /// Returns whether this node must not send log entries or heartbeats now.
    pub fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// Silences this node as the leader of `term` for long enough that the others can elect another one.
    pub fn resign(&self, term: u64, options: &Options) {
        let until = now() + times::resignation(options);
        *self.resigned.lock() = Some((term, until));
        self.is_on.store(true, Ordering::Relaxed);
    }

    /// Returns the resignation of this node, while it is silent for that reason.
    pub fn resignation(&self) -> Option<Resignation> {
        let (term, until) = (*self.resigned.lock())?;
        let remaining_ms = millis(until.checked_duration_since(now())?);
        Some(Resignation { term, remaining_ms })
    }

    /// Returns whether this node is silent because it has given up the leadership of `term`.
    pub fn has_resigned(&self, term: u64) -> bool {
        // Each write asks, so a working leader takes no lock.
        self.is_on() && self.resignation().is_some_and(|of| of.term == term)
    }

    /// Returns whether a resignation has just ended. The others have had their chance, so no further silence follows.
    fn has_just_resumed(&self, options: &Options) -> bool {
        let ago = self
            .resigned
            .lock()
            .and_then(|(_, until)| now().checked_duration_since(until));
        ago.is_some_and(|ago| ago < options.quorum_loss_probe)
    }

    /// Sets the value for the node with the core `raft`, for as long as the node runs. `contact` provides the time since the node
    /// became the leader.
    pub async fn keep(
        self,
        raft: Raft,
        contact: LastContact,
        condition: Condition,
        options: Options,
    ) {
        let mut majority = Majority::new(now(), &options);
        loop {
            pulse(options.heartbeat).await;
            let phase = majority.phase(now(), unconfirmed(&raft, &contact));
            let seen = raft.server_metrics().borrow_watched().clone();
            let is_prompt = |id| id == seen.id || condition.lock().is_prompt(id, &options);
            let is_silent = match phase {
                Phase::Confirmed => false,
                Phase::Silent if !self.has_just_resumed(&options) => true,
                Phase::Silent | Phase::Trying => {
                    !is_quorum(seen.membership_config.get_joint_config(), is_prompt)
                }
            };
            let resigned_term = self.resignation().map(|of| of.term);
            let has_resigned = resigned_term == Some(seen.vote.leader_id.term);
            self.is_on
                .store(is_silent || has_resigned, Ordering::Relaxed);
        }
    }

    /// Sets the value.
    #[cfg(test)]
    pub fn set(&self, is_on: bool) {
        self.is_on.store(is_on, Ordering::Relaxed);
    }
}

/// What a leader does about its majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// It has a majority.
    Confirmed,
    /// It has lost its majority, and lets the others elect.
    Silent,
    /// It has lost its majority, and may try to get it back.
    Trying,
}

/// Decides when a leader is silent.
struct Majority {
    suspensions: Suspensions,
    /// The ends of the recent suspensions that were longer than the lease.
    lapses: VecDeque<Instant>,
    lapse_kept_for: Duration,
    lease: Duration,
    period: Duration,
}

/// With more recent lapses of its lease than this, no suspension excuses a leader.
const LAPSES_EXCUSED: usize = 2;

impl Majority {
    fn new(now: Instant, options: &Options) -> Majority {
        let lease = times::lease(options);
        // A shorter delay of a tick cannot make an acknowledgement older than the lease, because there are at least two
        // heartbeats in an election timeout.
        Majority {
            suspensions: Suspensions::new(now, options.heartbeat, lease / 4),
            lapses: VecDeque::new(),
            lapse_kept_for: times::probation(options),
            lease,
            period: options.quorum_loss_probe,
        }
    }

    /// Returns the phase of the leader from `now` on. The caller must call this function once per heartbeat interval.
    /// `unconfirmed` is the time since the last acknowledgement by a majority.
    fn phase(&mut self, now: Instant, unconfirmed: Duration) -> Phase {
        if now.saturating_duration_since(self.suspensions.last) > self.lease {
            self.lapses.push_back(now);
        }
        self.lapses.retain(|at| now - *at < self.lapse_kept_for);
        self.suspensions.tick(now);
        let awake = self.suspensions.awake(now, unconfirmed);
        let age = if self.lapses.len() > LAPSES_EXCUSED {
            unconfirmed
        } else {
            awake
        };
        phase(age, self.lease, self.period)
    }
}

/// Returns how long this node has been the leader without an acknowledgement by a majority. Returns zero if it is not the leader.
fn unconfirmed(raft: &Raft, contact: &LastContact) -> Duration {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let leading = contact.leading(metrics.current_term);
    leading.map_or(Duration::ZERO, |leading| {
        quorum_ack_age(&metrics).map_or(leading, |age| age.min(leading))
    })
}

/// Returns the phase of a leader. `age` is the time since its last acknowledgement by a majority, without suspensions.
/// Once `age` exceeds `lease`, silent phases and other phases alternate. Each phase lasts for `period`.
fn phase(age: Duration, lease: Duration, period: Duration) -> Phase {
    match age.checked_sub(lease) {
        None => Phase::Confirmed,
        Some(lost) if (lost.as_nanos() / period.as_nanos()).is_multiple_of(2) => Phase::Silent,
        Some(_) => Phase::Trying,
    }
}

/// Recent suspensions of the process. A suspension is detected when a timer tick comes much too late.
#[derive(Debug)]
pub struct Suspensions {
    /// Time of the last tick.
    last: Instant,
    /// Time between two ticks.
    tick: Duration,
    /// Maximum delay of a tick that is attributed to a busy machine. A longer delay means that the process was suspended.
    long: Duration,
    /// Start and end of each suspension, the oldest first. Each suspension is recorded from the time when a tick was due to the
    /// time when that tick came.
    spans: VecDeque<(Instant, Instant)>,
}

impl Suspensions {
    /// Creates a tracker without suspensions. From `now` on, the caller must call [`Suspensions::tick`] once every `tick`. A call that
    /// is late by more than `long` counts as a suspension.
    pub fn new(now: Instant, tick: Duration, long: Duration) -> Suspensions {
        Suspensions {
            last: now,
            tick,
            long,
            spans: VecDeque::new(),
        }
    }

    /// Records a tick at `now`. If the tick comes too late, records a suspension.
    pub fn tick(&mut self, now: Instant) {
        let due = self.last + self.tick;
        if now.saturating_duration_since(due) > self.long {
            self.spans.push_back((due, now));
        }
        self.last = now;
    }

    /// Returns the time for which the process was running during the last `age`. Deletes all suspensions that ended before that
    /// time, so `age` must be the age of the oldest running operation.
    pub fn awake(&mut self, now: Instant, age: Duration) -> Duration {
        let asleep = |(from, to): &(Instant, Instant)| {
            let length = to.saturating_duration_since(*from);
            length.min(age.saturating_sub(now.saturating_duration_since(*to)))
        };
        self.spans.retain(|span| !asleep(span).is_zero());
        age.saturating_sub(self.spans.iter().map(asleep).sum())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_majority_of_every_set_of_voters_must_have_been_asked_late_enough_in_this_term() {
        let (confirmed, start) = (QuorumAcks::default(), Instant::now());
        let at = |seconds| Ack {
            sent: start + Duration::from_secs(seconds),
            promise: Duration::ZERO,
        };
        let three = [BTreeSet::from([1, 2, 3])];
        let since = |seconds, configs: &[BTreeSet<u64>]| {
            confirmed.by_majority((1, 7), configs, |ack| ack.sent >= at(seconds).sent)
        };
        assert!(!since(0, &three));
        confirmed.note(2, 7, at(5));
        // Responses on different connections may arrive in any order.
        confirmed.note(2, 7, at(4));
        assert!(since(5, &three) && !since(6, &three));
        let joint = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 4, 5])];
        assert!(!since(5, &joint));
        confirmed.note(4, 7, at(5));
        assert!(since(5, &joint));
        // A leader without a vote does not count, and neither does a response from another term.
        assert!(!since(5, &[BTreeSet::from([2, 3])]));
        confirmed.note(3, 6, at(9));
        assert!(!since(6, &three));
        assert!(since(9, &[BTreeSet::from([1])]));
    }
}

#[cfg(test)]
mod quorum_loss_tests {
    use super::*;

    #[test]
    fn a_leader_without_a_majority_is_silent_half_of_the_time() {
        let ms = Duration::from_millis;
        let silent = |age| phase(ms(age), ms(700), ms(1400)) == Phase::Silent;
        assert!(!silent(0) && !silent(699));
        assert!(silent(700) && silent(2099));
        assert!(!silent(2100) && !silent(3499));
        assert!(silent(3500));
    }

    #[test]
    fn a_suspension_does_not_silence_a_leader() {
        let ms = Duration::from_millis;
        let options = Options::default();
        let (lease, start) = (times::lease(&options), Instant::now());
        let mut majority = Majority::new(start, &options);
        // The last acknowledgement is one heartbeat old when the process is suspended.
        let wakes = start + options.heartbeat + lease - ms(20);
        let unconfirmed = wakes - start + options.heartbeat;
        assert!(unconfirmed > lease);
        assert_eq!(majority.phase(wakes, unconfirmed), Phase::Confirmed);
        // If no response arrives after the suspension, the majority is lost all the same.
        let mut now = wakes;
        while majority.phase(now, now - start + options.heartbeat) != Phase::Silent {
            now += options.heartbeat;
            assert!(now < wakes + 2 * lease, "the leader never becomes silent");
        }
        assert!(now >= wakes + lease / 2);
    }

    #[test]
    fn the_third_long_suspension_in_a_short_time_silences_a_leader() {
        let (options, mut now) = (Options::default(), Instant::now());
        let mut majority = Majority::new(now, &options);
        let mut is_silent_after = |seconds| {
            let suspension = Duration::from_secs(seconds);
            now += suspension;
            majority.phase(now, suspension) == Phase::Silent
        };
        assert_eq!([1, 1, 1].map(&mut is_silent_after), [false, false, true]);
        assert_eq!([11, 1].map(&mut is_silent_after), [false, false]);
    }
}

#[cfg(test)]
mod suspensions_tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(100);
    const LONG: Duration = Duration::from_secs(1);

    fn seconds(number: u64) -> Duration {
        Duration::from_secs(number)
    }

    #[test]
    fn a_process_that_runs_waits_as_long_as_the_clock_says() {
        let start = Instant::now();
        let mut suspensions = Suspensions::new(start, TICK, LONG);
        // Every tick is late by the maximum that is still attributed to a busy machine.
        for number in 1..=10 {
            suspensions.tick(start + (TICK + LONG) * number);
        }
        let now = start + (TICK + LONG) * 10;
        assert_eq!(suspensions.awake(now, seconds(9)), seconds(9));
    }

    #[test]
    fn a_suspension_is_not_waited_for_by_what_was_under_way_when_it_began() {
        let start = Instant::now();
        let mut suspensions = Suspensions::new(start, TICK, LONG);
        let wakes = start + TICK + seconds(30);
        suspensions.tick(wakes);
        assert_eq!(suspensions.awake(wakes, seconds(30) + TICK), TICK);
        // After the suspension, an operation that hangs continues to age.
        suspensions.tick(wakes + TICK);
        let hangs = suspensions.awake(wakes + TICK, seconds(30) + 2 * TICK);
        assert_eq!(hangs, 2 * TICK);
    }

    #[test]
    fn what_began_in_the_middle_of_a_suspension_or_after_it_is_not_younger_for_it() {
        let start = Instant::now();
        let mut suspensions = Suspensions::new(start, TICK, LONG);
        let wakes = start + TICK + seconds(30);
        suspensions.tick(wakes);
        let now = wakes + seconds(1);
        suspensions.tick(now);
        // The operation began between the last tick and the freeze. Only the suspension is subtracted from its age.
        assert_eq!(suspensions.awake(now, seconds(11)), seconds(1));
        assert_eq!(suspensions.awake(now, seconds(1)), seconds(1));
        assert_eq!(suspensions.awake(now, TICK), TICK);
        // A suspension is deleted once all operations are younger than it.
        assert!(suspensions.spans.is_empty());
        assert_eq!(suspensions.awake(now, seconds(40)), seconds(40));
    }

    #[test]
    fn several_suspensions_are_all_taken_off() {
        let start = Instant::now();
        let mut suspensions = Suspensions::new(start, TICK, LONG);
        let mut now = start;
        for _ in 0..3 {
            now += TICK + seconds(5);
            suspensions.tick(now);
            now += TICK;
            suspensions.tick(now);
        }
        assert_eq!(suspensions.awake(now, now - start), 6 * TICK);
    }
}
