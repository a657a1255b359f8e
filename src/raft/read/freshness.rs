//! Regularly proves an upper bound on the age of this node's state. See [`crate::core::reads`].
//!
//! One task asks the leader for the read index, and all readers share the responses. The task asks at regular intervals, and at
//! once if a reader needs a newer proof. Readers that arrive before the leader has answered a question share the next question.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use quorate_storage::{LogId, Moment, millis, next_pulse, now, watch};

use crate::core::{Proofs, ReadQueue, Types, Waiter, reads, times};
use crate::health::PeerContext;
use crate::network::ask_member;
use crate::network::unary::UnaryCall;
use crate::wire::{Call, ReadIndexAsked, ReadIndexGiven, rare};

/// Time between two questions to the leader while clients read at level `follower`.
const PAUSE_BUSY: Duration = Duration::from_millis(50);
/// Time between two questions to the leader while no client reads at level `follower`. The responses are then used only for
/// monitoring.
const PAUSE_IDLE: Duration = Duration::from_millis(500);

/// Handle through which readers wait for a recent state. Clones share the proofs.
#[derive(Clone)]
pub struct Freshness {
    proofs: Proofs,
    applied: watch::Receiver<Option<LogId>>,
    /// Latest time when a reader needed a newer proof.
    demand: watch::Sender<Option<Moment>>,
    /// Number of questions that the leader has answered so far. The number changes with each new proof.
    answered: watch::Receiver<u64>,
    /// Set by each read at level `follower`.
    is_busy: Arc<AtomicBool>,
}

/// Task that asks the leader for the read index.
pub struct Prober {
    pub context: Arc<PeerContext>,
    pub server: WatchReceiverOf<Types, RaftServerMetrics<Types>>,
    pub call: UnaryCall,
    /// Queue for the questions while this node itself is the leader.
    pub queue: ReadQueue,
    freshness: Freshness,
    answered: watch::Sender<u64>,
}

impl Freshness {
    /// Returns the proofs of the age of this node's state, for a read at level `follower`.
    pub fn proofs(&self) -> Proofs {
        self.is_busy.store(true, Ordering::Relaxed);
        self.proofs.clone()
    }

    /// Waits until the state of this node is at most `age_max` old. If `age_max` is zero, waits until the state includes every
    /// write that was acknowledged before this call. Returns false if that is not proven by `deadline`.
    pub async fn wait(&self, age_max: Duration, deadline: Instant) -> bool {
        let arrived = Moment::now();
        let is_enough = |asked: Moment| match age_max.is_zero() {
            // The response to an earlier question can miss a write that was acknowledged since. Equal times do not show the
            // order.
            true => asked > arrived,
            false => asked.age() <= age_max,
        };
        let (mut applied, mut answered) = (self.applied.clone(), self.answered.clone());
        let proven = async {
            loop {
                // Both values are marked as seen before the proofs are read, so that no later change is missed by the waits
                // below.
                let reached = applied.borrow_and_update().map_or(0, |id| id.index);
                answered.borrow_and_update();
                if self.proofs.current_at(reached).is_some_and(is_enough) {
                    return Ok(());
                }
                if self.proofs.find(is_enough).is_some() {
                    // Without writes, only a proof can end this wait: one that has arrived between the two look-ups above, or
                    // a later one with a lower index.
                    tokio::select! {
                        biased;
                        changed = applied.changed() => changed?,
                        changed = answered.changed() => changed?,
                    }
                } else {
                    self.demand(Moment::now());
                    answered.changed().await?;
                }
            }
        };
        // An error means that the node is stopping.
        let proven = tokio::time::timeout_at(deadline.into(), proven).await;
        proven.is_ok_and(|proven: Result<(), tokio::sync::watch::error::RecvError>| proven.is_ok())
    }

    fn demand(&self, at: Moment) {
        self.demand.send_if_modified(|latest| {
            let is_later = *latest < Some(at);
            *latest = (*latest).max(Some(at));
            is_later
        });
    }
}

impl Prober {
    /// Creates the task of a node, and the handle for readers. `applied` receives the last entry that the state machine has
    /// applied.
    pub fn new(
        context: Arc<PeerContext>,
        server: WatchReceiverOf<Types, RaftServerMetrics<Types>>,
        call: UnaryCall,
        queue: ReadQueue,
        applied: watch::Receiver<Option<LogId>>,
    ) -> Prober {
        let (answered, seen) = watch::channel(0);
        let freshness = Freshness {
            proofs: Proofs::default(),
            applied,
            demand: watch::Sender::new(None),
            answered: seen,
            is_busy: Arc::default(),
        };
        Prober {
            context,
            server,
            call,
            queue,
            freshness,
            answered,
        }
    }

    /// Returns the handle for readers.
    pub fn freshness(&self) -> Freshness {
        self.freshness.clone()
    }

    /// Asks the leader for the read index again and again, until the node stops.
    pub async fn run(self) {
        let mut demand = self.freshness.demand.subscribe();
        let (mut last, mut count) = (None, 0);
        loop {
            let is_wanted = demand
                .borrow_and_update()
                .is_some_and(|at| Some(at) >= last);
            if !is_wanted {
                let is_busy = self.freshness.is_busy.swap(false, Ordering::Relaxed);
                let until = if is_busy {
                    now() + PAUSE_BUSY
                } else {
                    next_pulse(PAUSE_IDLE)
                };
                // The pause ends early if a reader needs a newer proof.
                let _ = tokio::time::timeout_at(until.into(), demand.changed()).await;
            }
            // A proof dates from its question. The response can be delayed for any time, and would make an old state look
            // recent.
            let asked = Moment::now();
            match self.ask().await {
                Ok(index) => {
                    self.freshness.proofs.add(asked, index);
                    last = Some(asked);
                    count += 1;
                    self.answered.send_replace(count);
                }
                Err(error) => {
                    tracing::trace!(%error, "the age of this node's state is not proven");
                    tokio::time::sleep(PAUSE_BUSY).await;
                }
            }
        }
    }

    /// Asks the current leader for the read index.
    async fn ask(&self) -> Result<u64, String> {
        let (me, is_replica, leader) = {
            let seen = self.server.borrow_watched();
            let member = |id| Some((id, seen.membership_config.get_node(&id)?.clone()));
            let me = seen.membership_config.get_node(&seen.id);
            let is_replica = me.is_some_and(|me| me.replica);
            (seen.id, is_replica, seen.current_leader.and_then(member))
        };
        let (id, member) = leader.ok_or("no leader is known")?;
        let limit = times::silence_max(&self.context.options);
        let deadline = now() + times::for_member(limit, is_replica);
        if id == me {
            let index = reads::ask(&self.queue, deadline, Waiter::Index).await;
            return index.map_err(|error| error.to_string());
        }
        let applied = self.freshness.applied.borrow().map_or(0, |id| id.index);
        let staleness = self.freshness.proofs.age(applied);
        let body = rare::encode(&ReadIndexAsked {
            applied,
            staleness_ms: staleness.map(millis),
        });
        let response = ask_member(
            &self.context.dir,
            &self.call,
            Call::ReadIndex,
            id,
            &member,
            &body,
        );
        let given = tokio::select! {
            biased;
            given = response => given.map_err(|error| error.to_string())?,
            () = replaced(self.server.clone(), id) => return Err("the leader was replaced".to_owned()),
            () = tokio::time::sleep_until(deadline.into()) => return Err("no answer in time".to_owned()),
        };
        match given {
            ReadIndexGiven::Confirmed(index) => Ok(index),
            ReadIndexGiven::Unconfirmed(why) => Err(why),
        }
    }
}

/// Waits until node `id` is no longer the leader that this node knows.
async fn replaced(mut server: WatchReceiverOf<Types, RaftServerMetrics<Types>>, id: u64) {
    while server.borrow_and_update().current_leader == Some(id) {
        if server.changed().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    #[tokio::test]
    async fn a_reader_that_waits_for_an_entry_is_released_by_a_proof_that_needs_none() {
        let (_applying, applied) = watch::channel(None);
        let (answering, answered) = watch::channel(0);
        let freshness = Freshness {
            proofs: Proofs::default(),
            applied,
            demand: watch::Sender::new(None),
            answered,
            is_busy: Arc::default(),
        };
        let prove = |index| {
            freshness.proofs.add(Moment::now(), index);
            answering.send_modify(|count| *count += 1);
        };
        let hour = Duration::from_secs(3600);
        let mut reader = pin!(freshness.wait(hour, now() + hour));
        let mut context = Context::from_waker(Waker::noop());

        prove(1);
        assert_eq!(reader.as_mut().poll(&mut context), Poll::Pending);
        prove(2);
        assert_eq!(reader.as_mut().poll(&mut context), Poll::Pending);
        prove(0);
        assert_eq!(reader.as_mut().poll(&mut context), Poll::Ready(true));
    }
}
