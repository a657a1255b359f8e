//! Lets the voters do their heavy background work in shifts: snapshots, index flushes and archiving.
//!
//! All nodes apply the same entries, so the same work becomes due on all of them at once, and no majority would stay fast. The voters
//! therefore divide the time by their wall clocks, in the order of their ids (time-division multiplexing). This needs no messages, and a
//! node that is down holds nobody up.
//!
//! Only speed depends on the shifts. Work that has reached its limit begins without one, so a wrong clock or a long piece of work merely
//! lets two nodes work at the same time.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use quorate_storage::nanos;
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::health::Clocks;
use crate::store::Raft;

/// Work for less log or journal than this is over before clients notice it, and needs no shift.
pub const HEAVY_BYTES: u64 = 32 << 20;
/// Length of a shift.
const SHIFT: Duration = Duration::from_secs(3);
/// Work begins only in this first part of a shift, so that it usually ends within the shift. Callers must ask more often than this.
const OPENING: Duration = Duration::from_millis(1200);

/// The shifts of one node. Clones share them.
#[derive(Clone)]
pub struct Shifts {
    raft: Raft,
    clocks: Clocks,
    taken: Arc<Mutex<()>>,
}

/// Keeps other heavy work of this node from taking a shift, until it is dropped.
pub type Shift = OwnedMutexGuard<()>;

impl Shifts {
    pub fn new(raft: Raft, clocks: Clocks) -> Shifts {
        Shifts {
            raft,
            clocks,
            taken: Arc::default(),
        }
    }

    /// Returns whether a shift of this node is beginning.
    pub fn is_open(&self) -> bool {
        let (me, members) = {
            let server = self.raft.server_metrics();
            let server = server.borrow_watched();
            (server.id, Arc::clone(&server.membership_config))
        };
        is_open(me, members.voter_ids(), self.clocks.wall_ns())
    }

    /// Returns the shift if it is beginning, and no other work of this node has it.
    pub fn try_take(&self) -> Option<Shift> {
        if !self.is_open() {
            return None;
        }
        Arc::clone(&self.taken).try_lock_owned().ok()
    }
}

/// Returns whether node `me` may begin work at the time `wall_ns`. No majority needs a node that is none of the `voters`, and a single
/// voter has nobody to wait for.
fn is_open(me: u64, voters: impl Iterator<Item = u64>, wall_ns: u64) -> bool {
    let (mut count, mut rank, mut is_voter) = (0, 0, false);
    for id in voters {
        count += 1;
        rank += u64::from(id < me);
        is_voter |= id == me;
    }
    let (number, passed_ns) = (wall_ns / nanos(SHIFT), wall_ns % nanos(SHIFT));
    !is_voter || count == 1 || (number % count == rank && passed_ns < nanos(OPENING))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the `voters` that may begin work at this time.
    fn open_at(voters: &[u64], time: Duration) -> Vec<u64> {
        let is_open = |me: &u64| is_open(*me, voters.iter().copied(), nanos(time));
        voters.iter().copied().filter(is_open).collect()
    }

    #[test]
    fn each_voter_begins_alone_and_leaves_time_before_the_next() {
        let voters = [9, 2, 5];
        for (number, id) in (300..).zip([2, 5, 9, 2]) {
            let start = SHIFT * number;
            assert_eq!(open_at(&voters, start), [id]);
            assert_eq!(open_at(&voters, start + OPENING / 2), [id]);
            assert_eq!(open_at(&voters, start + OPENING), [0; 0]);
        }
    }

    #[test]
    fn a_single_voter_and_a_node_without_a_vote_never_wait() {
        for time in [Duration::ZERO, OPENING, SHIFT] {
            assert_eq!(open_at(&[4], time), [4]);
            assert!(is_open(7, [1, 2, 3].into_iter(), nanos(time)));
            assert!(is_open(7, [].into_iter(), nanos(time)));
        }
    }
}
