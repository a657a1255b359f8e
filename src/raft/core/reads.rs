//! Reads: levels, conditions, permits and errors, the queue of reads that wait for a majority, and the proofs of a state's age.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use quorate_storage::Moment;
use tokio::sync::{mpsc, oneshot};

use crate::core::{Member, MemberError};

/// Required freshness of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadLevel {
    /// Linearizable: a quorum confirms the leader after the request has arrived.
    Leader,
    /// Linearizable as long as no clock drifts by 20 % or more. Needs a leader with a fresh lease, but no round trip to other
    /// nodes.
    Lease,
    /// Any state that this node has applied. It can be older than the state of the leader.
    Follower,
}

/// Conditions that a read must meet.
#[derive(Clone, Copy, Debug)]
pub struct ReadTerms {
    /// Required freshness.
    pub level: ReadLevel,
    /// Set if this node must serve the read from its own state, even at level `leader`.
    pub local: bool,
    /// Maximum age of the data at level `follower`. With zero, the read is linearizable.
    pub age_max: Option<Duration>,
    /// Log index that the state must have reached.
    pub index_min: u64,
    /// Time when this node gives up waiting for a state that meets `age_max` and `index_min`.
    pub patience: Instant,
    /// Time by which the read must be permitted. Otherwise, the read fails.
    pub deadline: Instant,
}

/// Permission to read the state of this node. The reader must open its view of the state after it has received the permit.
#[derive(Clone, Debug)]
pub struct Permit {
    /// Consistency level of the read: the requested level or a stronger one.
    pub effective: ReadLevel,
    /// Set if the view is current. Otherwise, `proofs` gives an upper bound on its age.
    is_current: bool,
    /// Time when a majority confirmed the leader for this read. This node then waited until it had applied enough of the log.
    pub confirmed_at: Option<Instant>,
    proofs: Proofs,
}

impl Permit {
    /// Creates the permit to read current data. The permit keeps `proofs` in case it is later used for older data
    /// ([`Permit::of_earlier_state`]).
    #[inline]
    pub(crate) fn current(
        effective: ReadLevel,
        confirmed_at: Option<Instant>,
        proofs: Proofs,
    ) -> Permit {
        let is_current = true;
        Permit {
            effective,
            is_current,
            confirmed_at,
            proofs,
        }
    }

    /// Creates the permit to read the data of this node, however old the data is.
    #[inline]
    pub(crate) fn replica(proofs: Proofs) -> Permit {
        Permit {
            effective: ReadLevel::Follower,
            is_current: false,
            confirmed_at: None,
            proofs,
        }
    }

    /// Returns the permit for a view of an earlier state. For example, the second page of a list shows the same state as the
    /// first page.
    #[must_use]
    #[inline]
    pub fn of_earlier_state(self) -> Permit {
        Permit {
            is_current: false,
            ..self
        }
    }

    /// Returns an upper bound on the age of a view that ends at log index `index`. Returns `None` if nothing is proven.
    #[inline]
    pub fn staleness(&self, index: u64) -> Option<Duration> {
        match self.is_current {
            true => Some(Duration::ZERO),
            false => self.proofs.age(index),
        }
    }
}

/// Reason why a read was not permitted.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ReadError {
    /// This node is not the leader. Contains the leader, if known.
    #[error("this node is not the leader")]
    NotLeader(Option<(u64, Member)>),
    /// This node is the leader, but no quorum confirmed that before the deadline.
    #[error("no quorum confirmed this leader before the deadline")]
    Timeout,
    /// The node is still recovering, or it is stopping.
    #[error("not ready: {0}")]
    NotReady(String),
    /// The data of this node is older than the read allows.
    #[error("the data of this node is older than the read allows")]
    TooOld {
        /// Proven upper bound on the age of the data, if there is one.
        staleness: Option<Duration>,
        /// Current leader, if known.
        leader: Option<(u64, Member)>,
    },
    /// This node has not applied the log index that the read requires.
    #[error("this node has applied log index {applied}, but the read requires {wanted}")]
    IndexNotReached {
        /// Required log index.
        wanted: u64,
        /// Last log index that this node has applied.
        applied: u64,
        /// Current leader, if known.
        leader: Option<(u64, Member)>,
    },
}

impl From<ReadError> for MemberError {
    /// Converts the error that occurs if this node cannot confirm that it still leads. A leader must confirm this before it
    /// reports that a requested membership or leader is already in effect.
    fn from(error: ReadError) -> MemberError {
        match error {
            ReadError::NotLeader(leader) => MemberError::NotLeader(leader),
            other => MemberError::NotReady(other.to_string()),
        }
    }
}

/// Sending half of the queue.
pub type ReadQueue = mpsc::Sender<Request>;

/// A waiting request.
#[derive(Debug)]
pub struct Request {
    pub deadline: Instant,
    pub waiter: Waiter,
}

/// Caller that receives the result of a request.
#[derive(Debug)]
pub enum Waiter {
    /// The caller wants to read the state of this node. It gets a permit once this node has applied the read index.
    View(oneshot::Sender<Result<Permit, ReadError>>),
    /// The caller wants the read index itself. Every write that was acknowledged before the request is in the log at or below this
    /// index, so the state of any node that has applied this index is current.
    Index(oneshot::Sender<Result<u64, ReadError>>),
}

impl Request {
    /// Returns whether the caller has given up.
    pub fn is_abandoned(&self) -> bool {
        match &self.waiter {
            Waiter::View(response) => response.is_closed(),
            Waiter::Index(response) => response.is_closed(),
        }
    }

    /// Answers the request with an error. Does nothing if the caller has given up.
    pub fn refuse(self, error: ReadError) {
        match self.waiter {
            Waiter::View(response) => drop(response.send(Err(error))),
            Waiter::Index(response) => drop(response.send(Err(error))),
        }
    }
}

/// Puts a request into `queue` and waits for its result. `waiter` makes the receiver of the result, such as [`Waiter::Index`].
pub async fn ask<T>(
    queue: &ReadQueue,
    deadline: Instant,
    waiter: impl FnOnce(oneshot::Sender<Result<T, ReadError>>) -> Waiter,
) -> Result<T, ReadError> {
    let (response, result) = oneshot::channel();
    let waiter = waiter(response);
    let wait = async {
        queue.send(Request { deadline, waiter }).await.ok()?;
        result.await.ok()
    };
    match tokio::time::timeout_at(deadline.into(), wait).await {
        Ok(Some(result)) => result,
        Ok(None) => Err(ReadError::NotReady("this node is stopping".to_owned())),
        Err(_) => Err(ReadError::Timeout),
    }
}

/// Maximum number of proofs kept. If this number is reached, every second proof is removed. A node that lags for hours therefore
/// still knows an upper bound on the age of its state.
const KEPT_MAX: usize = 1024;

/// Proofs of the age of this node's state, ordered by time and by index. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Proofs(Arc<Mutex<Vec<Proof>>>);

/// Every write that was acknowledged before `asked` is in the log at or below `index`.
#[derive(Clone, Copy, Debug)]
struct Proof {
    asked: Moment,
    index: u64,
}

impl Proofs {
    /// Records that the leader has answered with read index `index` to a question that this node sent at `asked`. The responses
    /// must be recorded in the order in which the questions were sent.
    pub fn add(&self, asked: Moment, index: u64) {
        let mut known = self.lock();
        // Without new writes, each new proof has the same index as the last one. The older proof is then no longer needed. An
        // older proof can even have a larger index, if it refers to an entry that was never committed.
        known.retain(|proof| proof.index < index);
        if known.len() == KEPT_MAX {
            let mut is_kept = false;
            known.retain(|_| {
                is_kept = !is_kept;
                is_kept
            });
        }
        known.push(Proof { asked, index });
    }

    /// Returns the latest time `t` with this property: a state with `applied` as its last log index is proven to include all
    /// writes that were acknowledged before `t`.
    pub fn current_at(&self, applied: u64) -> Option<Moment> {
        let known = self.lock();
        let covered = known.partition_point(|proof| proof.index <= applied);
        covered.checked_sub(1).map(|newest| known[newest].asked)
    }

    /// Returns an upper bound on the age of a state with `applied` as its last log index, if any is proven.
    pub fn age(&self, applied: u64) -> Option<Duration> {
        self.current_at(applied).map(Moment::age)
    }

    /// Returns the log index of the oldest proof whose time `is_enough` accepts.
    pub fn find(&self, is_enough: impl Fn(Moment) -> bool) -> Option<u64> {
        let known = self.lock();
        let found = known.iter().find(|proof| is_enough(proof.asked));
        found.map(|proof| proof.index)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Proof>> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proofs(known: &[(Moment, u64)]) -> Proofs {
        let proofs = Proofs::default();
        for (asked, index) in known {
            proofs.add(*asked, *index);
        }
        proofs
    }

    /// Returns moments that differ.
    fn moments<const N: usize>() -> [Moment; N] {
        std::array::from_fn(|_| {
            let moment = Moment::now();
            while moment.age().is_zero() {}
            moment
        })
    }

    #[test]
    fn a_state_is_as_old_as_the_last_question_whose_index_it_has_applied() {
        let [first, second, third] = moments();
        let proofs = proofs(&[(first, 10), (second, 20), (third, 30)]);
        let at = |applied| proofs.current_at(applied);
        assert_eq!(at(9), None, "nothing is proven");
        assert_eq!((at(10), at(19)), (Some(first), Some(first)));
        assert_eq!((at(20), at(30)), (Some(second), Some(third)));
        assert_eq!(at(u64::MAX), Some(third));
        assert_eq!(proofs.find(|asked| asked >= second), Some(20));
        assert_eq!(proofs.find(|asked| asked > third), None);
    }

    #[test]
    fn a_later_question_replaces_earlier_ones_with_the_same_or_a_larger_index() {
        let [first, second, third, fourth] = moments();
        let proofs = proofs(&[(first, 10), (second, 40), (third, 40), (fourth, 20)]);
        assert_eq!(proofs.current_at(10), Some(first));
        assert_eq!(proofs.current_at(20), Some(fourth));
        assert_eq!(proofs.lock().len(), 2);
    }

    #[test]
    fn a_node_that_lags_far_behind_still_knows_a_bound() {
        let [first] = moments();
        let proofs = proofs(&[(first, 1)]);
        for index in 2..100_000 {
            proofs.add(Moment::now(), index);
        }
        assert!(proofs.lock().len() <= KEPT_MAX);
        assert_eq!(proofs.current_at(1), Some(first));
        for applied in [2, 5_000, 60_000] {
            let exact = proofs.current_at(applied).unwrap();
            assert!(exact >= first && exact <= proofs.current_at(99_999).unwrap());
        }
    }
}
