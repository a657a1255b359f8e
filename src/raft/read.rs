//! Read barriers decide when a read may use a view of this node's state. This depends on the requested consistency level.
//!
//! Each message to the consensus core can split a batch of writes. Even a hundred thousand reads per second must therefore not
//! send one message each. Instead, one task per level collects all waiting requests and asks the core once for all of them. It
//! then waits until the state has applied the required entries, and releases the requests. The response of the core counts only for
//! requests that arrived before the core was asked.
//!
//! - *leader*: a quorum confirms this leader after the request has arrived (ReadIndex).
//! - *lease*: a quorum has acknowledged a message that this leader sent less than
//!   [`LEASE_READ_FRACTION`](times::LEASE_READ_FRACTION) of the lease ago, and of the [promise](crate::health::promise) in each
//!   acknowledgement. No other node can lead yet, so the request is released without any message to other nodes. If the
//!   acknowledgement is older, the request becomes a *leader* request. The result of a check is never reused, because the core
//!   refuses lease reads as soon as it begins to transfer leadership.
//! - *follower*: the request is released immediately, or as soon as the state of this node is proven to be recent enough (see
//!   [`freshness`]). A linearizable read can be served in the same way by any node.
//!
//! The core does not know exactly when a quorum confirmed this leader, so reads also check [`QuorumAcks`].
//!
//! Before this node has recovered, it serves no reads at any level, because its state may be older than data that it has already
//! shown to clients.

pub mod freshness;

use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::type_config::alias::SerdeInstantOf;
use openraft::{Instant as _, LinearizerOption};
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::clock::Wakes;
use quorate_storage::{LogId, now, watch};
use tokio::sync::{mpsc, oneshot};

use crate::core::{
    Member, Permit, Proofs, ReadError, ReadLevel, ReadQueue, ReadTerms, Request, Types, Waiter,
    blocking, reads, times,
};
use crate::health::{Ack, PeerContext, QuorumAcks, contact};
use crate::network::unary::UnaryCall;
use crate::read::freshness::{Freshness, Prober};
use crate::store::Raft;
use crate::write::batcher;

type ViewAnswer = oneshot::Sender<Result<Permit, ReadError>>;

/// Maximum number of requests in the queue of one consistency level. If the queue is full, further requests wait to enter it.
const QUEUE_MAX: usize = 65_536;

/// Handle to the read barriers. Clones share them.
#[derive(Clone)]
pub struct Barriers {
    leader: ReadQueue,
    lease: ReadQueue,
    raft: Raft,
    freshness: Freshness,
    recovered: watch::Receiver<bool>,
    applied: watch::Receiver<Option<LogId>>,
    patience: Duration,
}

/// Data that the tasks for `leader` reads and for `lease` reads need.
#[derive(Clone)]
pub struct Checker {
    raft: Raft,
    confirmed: QuorumAcks,
    applied: watch::Receiver<Option<LogId>>,
    proofs: Proofs,
    /// Age up to which an acknowledgement counts, by the settings of this node.
    lease_age_max: Duration,
}

/// Reason why a check could not confirm that this node is still the leader.
enum Refusal {
    /// The last acknowledgement by a quorum is too old.
    Stale,
    /// The check failed with this error. Every waiting reader gets it.
    Error(ReadError),
}

/// Creates the barriers of the node with the core `raft`, and the task that serves them. The node reaches other nodes through
/// `call`. `applied` receives the last entry that the state machine has applied. `recovered` becomes true once reads are
/// permitted.
pub fn new(
    context: Arc<PeerContext>,
    raft: Raft,
    call: UnaryCall,
    applied: watch::Receiver<Option<LogId>>,
    recovered: watch::Receiver<bool>,
) -> (Barriers, impl Future<Output = ()> + Send + 'static) {
    let (leader, leader_queue) = mpsc::channel(QUEUE_MAX);
    let (lease, lease_queue) = mpsc::channel(QUEUE_MAX);
    let set = context.read_queue.set(leader.clone());
    assert!(set.is_ok(), "a node has one queue of reads");
    let options = &context.options;
    let patience = times::lease(options);
    let lease_age_max = usable(times::lease(options));
    let confirmed = context.health.confirmed.clone();
    let server = raft.server_metrics();
    let prober = Prober::new(context, server, call, leader.clone(), applied.clone());
    let freshness = prober.freshness();
    let checker = Checker {
        raft: raft.clone(),
        confirmed,
        applied: applied.clone(),
        proofs: freshness.proofs(),
        lease_age_max,
    };
    let barriers = Barriers {
        leader: leader.clone(),
        lease,
        raft,
        freshness,
        recovered,
        applied,
        patience,
    };
    let leaders = checker.clone().serve_leader(leader_queue);
    let leases = checker.serve_lease(lease_queue, leader);
    (barriers, async {
        tokio::join!(leaders, leases, prober.run());
        // All handles are gone, so no more requests can arrive. The task still waits for ever, because the end of a supervised
        // task counts as a fault.
        std::future::pending::<()>().await;
    })
}

impl Barriers {
    /// See [`crate::handle::RaftHandle::read`].
    pub async fn read(&self, level: ReadLevel, deadline: Instant) -> Result<Permit, ReadError> {
        self.recovered(deadline).await?;
        let queue = match level {
            ReadLevel::Leader => &self.leader,
            ReadLevel::Lease => &self.lease,
            ReadLevel::Follower => return Ok(self.permit_any()),
        };
        reads::ask(queue, deadline, Waiter::View).await
    }

    /// See [`crate::handle::RaftHandle::read_with`].
    pub async fn read_with(&self, terms: &ReadTerms) -> Result<Permit, ReadError> {
        let &ReadTerms {
            level,
            deadline,
            patience,
            index_min,
            ..
        } = terms;
        let patience = patience.min(deadline);
        let permit = match (level, terms.age_max) {
            (ReadLevel::Follower, Some(age_max)) => self.recent(age_max, patience).await?,
            (ReadLevel::Leader, _) if terms.local => match self.read(level, deadline).await {
                Err(ReadError::NotLeader(_)) => self.recent(Duration::ZERO, deadline).await?,
                response => response?,
            },
            _ => self.read(level, deadline).await?,
        };
        if !self.wait_applied(index_min, patience).await {
            return Err(ReadError::IndexNotReached {
                wanted: index_min,
                applied: self.applied_index(),
                leader: self.known_leader(),
            });
        }
        Ok(permit)
    }

    /// See [`crate::handle::RaftHandle::permit_any`].
    #[inline]
    pub fn permit_any(&self) -> Permit {
        Permit::replica(self.freshness.proofs())
    }

    /// Waits until the state of this node is at most `age_max` old. If `age_max` is zero, waits until the state is current.
    async fn recent(&self, age_max: Duration, until: Instant) -> Result<Permit, ReadError> {
        self.recovered(until).await?;
        let proofs = self.freshness.proofs();
        if !self.freshness.wait(age_max, until).await {
            return Err(ReadError::TooOld {
                staleness: proofs.age(self.applied_index()),
                leader: self.known_leader(),
            });
        }
        Ok(match age_max.is_zero() {
            true => Permit::current(ReadLevel::Leader, None, proofs),
            false => Permit::replica(proofs),
        })
    }

    #[inline]
    fn applied_index(&self) -> u64 {
        self.applied.borrow().map_or(0, |applied| applied.index)
    }

    fn known_leader(&self) -> Option<(u64, Member)> {
        contact::leader(&self.raft.metrics().borrow_watched())
    }

    /// See [`crate::handle::RaftHandle::wait_applied`].
    pub async fn wait_applied(&self, index: u64, deadline: Instant) -> bool {
        if self.applied_index() >= index {
            return true;
        }
        let mut applied = self.applied.clone();
        let reached = applied.wait_for(|applied| applied.is_some_and(|id| id.index >= index));
        matches!(
            tokio::time::timeout_at(deadline.into(), reached).await,
            Ok(Ok(_))
        )
    }

    /// Waits for the recovery of this node, but for at most one lease. Recovery normally ends soon after a start, or after a
    /// cluster is formed.
    async fn recovered(&self, deadline: Instant) -> Result<(), ReadError> {
        if *self.recovered.borrow() {
            return Ok(());
        }
        let patience = deadline.min(now() + self.patience);
        let mut recovered = self.recovered.clone();
        let wait = recovered.wait_for(|recovered| *recovered);
        match tokio::time::timeout_at(patience.into(), wait).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err(ReadError::NotReady(
                "this node has not yet caught up with the entries that were committed before it started"
                    .to_owned(),
            )),
        }
    }
}

impl Checker {
    async fn serve_leader(self, mut queue: mpsc::Receiver<Request>) {
        while let Some(requests) = next(&mut queue).await {
            // The check may take until the latest deadline of all requests. Requests with an earlier deadline time out by
            // themselves.
            let last = requests.iter().map(|request| request.deadline).max();
            if mutants::on(Mutant::ReadAnywhere) {
                self.release_now(requests, ReadLevel::Leader);
                continue;
            }
            let is_unconfirmed = mutants::on(Mutant::ReadIndexUnconfirmed);
            let last = last.filter(|_| !is_unconfirmed).unwrap_or_else(now);
            match self.confirm(last).await {
                Ok(index) => self.release_at(index, requests, ReadLevel::Leader),
                Err(Refusal::Stale) if is_unconfirmed => {
                    self.release_now(requests, ReadLevel::Leader);
                }
                Err(Refusal::Stale) => refuse(requests, &ReadError::Timeout),
                Err(Refusal::Error(error)) => refuse(requests, &error),
            }
        }
    }

    async fn serve_lease(self, mut queue: mpsc::Receiver<Request>, leader: mpsc::Sender<Request>) {
        let mut heard = (None, now());
        let mut wakes = Wakes::new();
        while let Some(requests) = next(&mut queue).await {
            let heard_lately = self.heard_lately(&mut heard);
            let option = LinearizerOption::new(Some(self.lease_age_max), false)
                .with_wait_timeout(Duration::ZERO);
            let asked = now();
            // After a suspension of this machine, a lease seems younger than it is, so messages sent before the suspension do not
            // count.
            let woke = wakes.last();
            // The age counts from the sending of the message. The promise of the voter began no earlier than that, but may have
            // begun long before its response arrived.
            let counts = |Ack { sent, promise }| {
                asked.saturating_duration_since(sent) < self.lease_age_max.min(usable(promise))
                    && woke.is_none_or(|woke| sent > woke)
            };
            match self.check(option, counts).await {
                Ok(index) => self.release_at(index, requests, ReadLevel::Lease),
                Err(Refusal::Stale) if heard_lately || mutants::on(Mutant::LeaseUnchecked) => {
                    self.release_now(requests, ReadLevel::Lease);
                }
                Err(Refusal::Stale) => {
                    for request in requests {
                        if leader.send(request).await.is_err() {
                            return;
                        }
                    }
                }
                Err(Refusal::Error(_)) if self.keeps_lease() => {
                    self.release_now(requests, ReadLevel::Lease);
                }
                Err(Refusal::Error(error)) => refuse(requests, &error),
            }
        }
    }

    /// Returns whether to serve a lease read although the core refuses it, for example during a leadership transfer. This happens
    /// only with a deliberate bug for tests ([`quorate_machine::mutants`]).
    fn keeps_lease(&self) -> bool {
        mutants::on(Mutant::LeaseKeptInTransfer) && {
            let metrics = self.raft.metrics();
            let now = metrics.borrow_watched();
            let acked = now.last_quorum_acked.as_ref();
            now.state.is_leader() && acked.is_some_and(|sent| sent.elapsed() < self.lease_age_max)
        }
    }

    /// Returns whether to serve a lease read because a quorum has answered recently, even if its requests were sent long ago.
    /// This happens only with a deliberate bug for tests ([`quorate_machine::mutants`]). `heard` holds the last answered request, and the
    /// time when the response was noticed.
    fn heard_lately(&self, heard: &mut (Option<SerdeInstantOf<Types>>, Instant)) -> bool {
        mutants::on(Mutant::LeaseFromReceiveTime) && {
            let metrics = self.raft.metrics();
            let seen = metrics.borrow_watched();
            if seen.last_quorum_acked != heard.0 {
                *heard = (seen.last_quorum_acked, now());
            }
            seen.state.is_leader() && now() - heard.1 < self.lease_age_max
        }
    }

    /// Waits until a quorum has confirmed this leader by answering new requests, but at most until `last`. Returns the log index
    /// that must be applied before a view may be used.
    async fn confirm(&self, last: Instant) -> Result<u64, Refusal> {
        // All requests of this check have arrived by now. A response to an earlier message may have been delayed in the network
        // while another leader acknowledged a write, so only later messages count.
        let began = now();
        loop {
            let left = last.saturating_duration_since(now());
            let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(left);
            match self.check(option, |ack| ack.sent >= began).await {
                // The core has counted a response to an older request, so it must be asked again.
                Err(Refusal::Stale) if now() < last => {}
                checked => return checked,
            }
        }
    }

    /// Asks the core to confirm this leader. Also checks that the confirmations satisfy `counts`.
    /// Returns the log index that must be applied before a view may be used.
    async fn check(
        &self,
        option: LinearizerOption,
        counts: impl Fn(Ack) -> bool,
    ) -> Result<u64, Refusal> {
        match self.raft.get_read_linearizer(option).await {
            Ok(_) if !self.is_confirmed(counts) => Err(Refusal::Stale),
            Ok(linearizer) => Ok(linearizer.read_log_id().index()),
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(Refusal::Stale)
            }
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => Err(
                Refusal::Error(ReadError::NotLeader(batcher::leader(forward))),
            ),
            Err(RaftError::Fatal(fatal)) => {
                Err(Refusal::Error(ReadError::NotReady(fatal.to_string())))
            }
        }
    }

    fn is_confirmed(&self, counts: impl Fn(Ack) -> bool) -> bool {
        let server = self.raft.server_metrics();
        let seen = server.borrow_watched();
        let configs = seen.membership_config.get_joint_config();
        let leader = (seen.id, seen.vote.leader_id.term);
        self.confirmed.by_majority(leader, configs, counts)
    }

    /// Answers `requests` although no quorum has confirmed this leader. Only a deliberate bug ([`quorate_machine::mutants`]) does so.
    fn release_now(&self, requests: Vec<Request>, effective: ReadLevel) {
        let index = self.applied.borrow().map_or(0, |applied| applied.index);
        self.release_at(index, requests, effective);
    }

    /// Releases `requests` once the log entry at `index` is applied. It is enough to compare the index, because only committed
    /// entries are applied.
    fn release_at(&self, index: u64, requests: Vec<Request>, effective: ReadLevel) {
        let confirmed_at = now();
        let mut views = Vec::with_capacity(requests.len());
        for request in requests {
            match request.waiter {
                Waiter::View(answer) => views.push((request.deadline, answer)),
                // An error is ignored here and below, because the caller may have given up.
                Waiter::Index(answer) => drop(answer.send(Ok(index))),
            }
        }
        let proofs = self.proofs.clone();
        let answer = move |views: Vec<(Instant, ViewAnswer)>, result: Result<(), ReadError>| {
            for (_, view) in views {
                let permit = || Permit::current(effective, Some(confirmed_at), proofs.clone());
                let _ = view.send(result.clone().map(|()| permit()));
            }
        };
        let is_applied =
            move |applied: &Option<LogId>| applied.is_some_and(|applied| applied.index >= index);
        if is_applied(&self.applied.borrow()) || mutants::on(Mutant::ReadUnapplied) {
            return answer(views, Ok(()));
        }
        let mut applied = self.applied.clone();
        let last = views.iter().map(|(deadline, _)| *deadline).max();
        let last = last.unwrap_or_else(now);
        // The wait has a task of its own, so that a slow state does not hold up the checks for later requests.
        tokio::spawn(async move {
            let reached = tokio::time::timeout_at(last.into(), applied.wait_for(is_applied)).await;
            let result = match reached {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(_)) => Err(ReadError::NotReady("this node is stopping".to_owned())),
                Err(_) => Err(ReadError::Timeout),
            };
            answer(views, result);
        });
    }
}

/// Returns the part of a lease or a promise during which a leader serves lease reads.
fn usable(lease: Duration) -> Duration {
    if mutants::on(Mutant::LeaseWithoutMargin) {
        return lease;
    }
    lease.mul_f64(times::LEASE_READ_FRACTION)
}

/// Waits for requests, and returns all that have arrived. Returns `None` once all senders are gone. Requests that have already arrived
/// at this node join the others, because each check costs the same for any number of requests.
async fn next(queue: &mut mpsc::Receiver<Request>) -> Option<Vec<Request>> {
    loop {
        let mut requests = vec![queue.recv().await?];
        blocking::let_others_run().await;
        while let Ok(request) = queue.try_recv() {
            requests.push(request);
        }
        requests.retain(|request| !request.is_abandoned());
        if !requests.is_empty() {
            return Some(requests);
        }
    }
}

fn refuse(requests: Vec<Request>, error: &ReadError) {
    for request in requests {
        request.refuse(error.clone());
    }
}
