//! Records from where each member that catches up needs the log.
//!
//! The leader observes the members, and its health reports carry the result to the others. Every voter therefore keeps the same
//! entries, so a member can go on from the log after a change of the leader. [`crate::maintenance::log_compactor`] decides for which
//! members a node has the disk space.
//!
//! A member that is down must not hold the log. Its need therefore counts only for a moment, unless it has answered since it fell
//! behind. Such a member keeps its need through a restart or a lost connection, for as long as a snapshot may stall.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_storage::watch;

use crate::core::{Options, times};

/// A health report must stay small, so it has only this many needs.
const REPORTED_MAX: usize = 16;

/// The needs that this node knows. Clones share them.
#[derive(Clone, Default)]
pub struct LogNeeds {
    inner: Arc<Inner>,
}

#[derive(Default)]
struct Inner {
    needs: Mutex<BTreeMap<u64, Need>>,
    /// The log index of the last purge that had to wait for a stream.
    overdue: watch::Sender<u64>,
}

#[derive(Clone, Copy)]
struct Need {
    /// The member needs the entries after this log index.
    after: u64,
    /// When this node learned that the member is behind.
    since: Instant,
    /// The need counts until then.
    until: Instant,
}

/// What a leader knows about the log of one member.
#[derive(Clone, Copy, Debug, Default)]
pub struct Position {
    /// The last entry that it is known to have.
    pub matched: Option<u64>,
    /// The last entry in the snapshot that it receives.
    pub incoming: Option<u64>,
    /// The time since its last response. `None` if it has not answered this leader.
    pub silence: Option<Duration>,
    pub is_replica: bool,
}

/// The part of its log that a leader may purge.
#[derive(Clone, Copy, Debug)]
pub struct Purgeable {
    /// The last entry that is already given up, or zero.
    pub purged: u64,
    /// The last entry in its snapshot, or zero.
    pub snapshot: u64,
}

impl LogNeeds {
    /// Records the positions of all other `members`, as their leader sees them at `now`.
    pub fn observe(
        &self,
        members: &BTreeMap<u64, Position>,
        log: Purgeable,
        options: &Options,
        now: Instant,
    ) {
        let mut needs = self.inner.needs.lock();
        needs.retain(|id, _| members.contains_key(id));
        for (&id, member) in members {
            let unconfirmed = |after| Need {
                after,
                since: now,
                until: now + times::for_member(times::sign_of_life(options), member.is_replica),
            };
            match member.matched.max(member.incoming) {
                // A new leader must first find the end of each log.
                None => {
                    needs.entry(id).or_insert_with(|| unconfirmed(log.purged));
                }
                // The member waits for a snapshot, and may still get the one whose transfer was interrupted.
                Some(after) if after < log.purged => {}
                Some(after) if after >= log.snapshot && member.incoming.is_none() => {
                    needs.remove(&id);
                }
                Some(after) => {
                    let need = needs.entry(id).or_insert_with(|| unconfirmed(after));
                    need.after = after;
                    let answered = match member.incoming {
                        Some(_) => Some(now),
                        None => member.silence.and_then(|ago| now.checked_sub(ago)),
                    };
                    if let Some(at) = answered.filter(|at| *at >= need.since) {
                        need.until = need.until.max(at + options.snapshots.stall);
                    }
                }
            }
        }
    }

    /// Replaces all needs with those that a leader has `reported` at `now`.
    pub fn hear(&self, reported: &[(u64, u64)], options: &Options, now: Instant) {
        let (since, until) = (now, now + options.snapshots.stall);
        let need = |&(id, after): &(u64, u64)| {
            let need = Need {
                after,
                since,
                until,
            };
            (id, need)
        };
        *self.inner.needs.lock() = reported.iter().map(need).collect();
    }

    /// Returns for each member the log index after which it needs the entries. A log that is `purged` up to that index is of no
    /// use to those that are further behind, so they are left out.
    pub fn get(&self, purged: u64, now: Instant) -> BTreeMap<u64, u64> {
        let needs = self.inner.needs.lock();
        let valid = needs
            .iter()
            .filter(|(_, need)| now < need.until && need.after >= purged);
        let mut lowest = Vec::from_iter(valid.map(|(id, need)| (*id, need.after)));
        lowest.sort_by_key(|(_, after)| *after);
        lowest.into_iter().take(REPORTED_MAX).collect()
    }

    /// Ends the append streams that still need the entry at `index`, because they hold back its purge.
    pub fn end_streams_before(&self, index: u64) {
        self.inner.overdue.send_replace(index);
    }

    /// Returns a receiver for the arguments of the later calls of [`LogNeeds::end_streams_before`].
    pub fn overdue_purges(&self) -> watch::Receiver<u64> {
        self.inner.overdue.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: Purgeable = Purgeable {
        purged: 10,
        snapshot: 50,
    };

    /// The needs of node 2 on a leader, with a clock in seconds.
    struct Leader {
        needs: LogNeeds,
        start: Instant,
    }

    impl Leader {
        fn new() -> Leader {
            Leader {
                needs: LogNeeds::default(),
                start: Instant::now(),
            }
        }

        fn sees(&self, second: u64, member: Position) -> Option<u64> {
            let now = self.start + Duration::from_secs(second);
            let members = [(2, member)].into();
            self.needs.observe(&members, LOG, &Options::default(), now);
            self.needs.get(LOG.purged, now).get(&2).copied()
        }
    }

    fn at(matched: u64, silent_for: u64) -> Position {
        Position {
            matched: Some(matched),
            silence: Some(Duration::from_secs(silent_for)),
            ..Position::default()
        }
    }

    #[test]
    fn only_a_member_that_has_answered_since_it_fell_behind_keeps_its_need() {
        let leader = Leader::new();
        assert_eq!(leader.sees(1, at(20, 1)), Some(20));
        assert_eq!(leader.sees(2, at(20, 2)), None, "it is down");
        assert_eq!(leader.sees(3, at(25, 0)), Some(25));
        assert_eq!(leader.sees(32, at(25, 29)), Some(25), "it may restart");
        assert_eq!(leader.sees(33, at(25, 30)), None);
        assert_eq!(leader.sees(34, at(49, 0)), Some(49));
        assert_eq!(leader.sees(35, at(50, 0)), None, "it has caught up");
    }

    #[test]
    fn the_need_after_a_snapshot_outlasts_an_interruption_of_its_transfer() {
        let leader = Leader::new();
        assert_eq!(leader.sees(0, at(5, 0)), None, "the log cannot serve it");
        let receives = Position {
            incoming: Some(50),
            ..at(5, 0)
        };
        assert_eq!(leader.sees(1, receives), Some(50));
        assert_eq!(leader.sees(30, at(5, 0)), Some(50));
        assert_eq!(leader.sees(31, at(5, 0)), None, "it refuses the snapshot");
    }

    #[test]
    fn a_new_leader_keeps_what_it_was_told_and_else_all_until_it_knows_a_member() {
        let unknown = Position::default();
        let leader = Leader::new();
        assert_eq!(leader.sees(0, unknown), Some(LOG.purged));
        assert_eq!(leader.sees(1, unknown), None);
        let told = Leader::new();
        let reported = [(2, 30), (3, 40)];
        told.needs.hear(&reported, &Options::default(), told.start);
        assert_eq!(told.needs.get(35, told.start), [(3, 40)].into());
        assert_eq!(told.sees(29, unknown), Some(30));
        assert_eq!(told.needs.get(35, told.start), [].into(), "3 was removed");
    }
}
