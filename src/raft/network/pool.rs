//! The connection pool of one peer and purpose.
//!
//! A new connection costs up to two round trips and a TLS handshake, and so more than the exchange
//! for which it is made. On a slow link or a busy machine, a caller that made its own connection
//! and dropped it when it lost patience would never get a response. Connections therefore belong to
//! the pool. An attempt to connect, and an exchange that has begun, go on when their caller stops
//! waiting, and their connection then serves the next caller.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_storage::now;
use tokio::sync::oneshot;
use tokio::time::{timeout, timeout_at};

use crate::core::times::CALL_LIMIT_MIN;
use crate::network::connect::{Connect, Lane};
use crate::network::growing_limit::GrowingLimit;
use crate::network::unary::{CallError, Connection};
use crate::wire::Call;

/// A spare connection is tested after this time without use. The peer would otherwise close it, or a firewall forget it.
const TESTED_AFTER: Duration = Duration::from_secs(10);
/// Any other connection is closed after this time without use.
const CLOSED_AFTER: Duration = Duration::from_secs(30);

/// The time limits of one call.
#[derive(Clone, Copy, Debug)]
pub struct CallLimits {
    /// How long the call waits for a connection. Nothing is sent after that.
    pub connection: Duration,
    /// How long the peer may need for the response.
    pub response: Duration,
}

impl CallLimits {
    pub fn both(limit: Duration) -> CallLimits {
        CallLimits {
            connection: limit,
            response: limit,
        }
    }
}

/// The response to a call.
#[derive(Debug)]
pub struct Answer {
    /// The request was not sent before this time.
    pub sent: Instant,
    pub body: Bytes,
}

/// All pools of a node.
pub struct Pools<C> {
    connect: C,
    lease: Duration,
    /// Blocking lock, held only for map operations and never across an await.
    pools: Mutex<BTreeMap<PoolKey, Arc<Pool<C>>>>,
}

/// The id and the address of a peer, and the purpose of the connections.
type PoolKey = (u64, String, Lane);

impl<C: Connect> Pools<C> {
    pub fn new(connect: C, lease: Duration) -> Pools<C> {
        Pools {
            connect,
            lease,
            pools: Mutex::default(),
        }
    }

    /// Returns the connections for `lane` to node `id` at `addr`.
    pub fn get(&self, id: u64, addr: &str, lane: Lane) -> Arc<Pool<C>> {
        let create = || Pool::new(self.connect.only_to(id), addr, lane, self.lease);
        let mut pools = self.pools.lock();
        let pool = pools.entry((id, addr.to_owned(), lane));
        Arc::clone(pool.or_insert_with(create))
    }

    /// Closes the connections that are no longer used, and forgets the empty pools.
    pub fn close_unused(&self) {
        let mut pools = self.pools.lock();
        pools.retain(|_, pool| pool.close_unused() || Arc::strong_count(pool) > 1);
    }
}

pub struct Pool<C> {
    connect: C,
    addr: String,
    lane: Lane,
    lease: Duration,
    /// Blocking lock, never held across an await.
    state: Mutex<State>,
}

struct State {
    /// The connection that was used last is at the end. It is taken first, so that needless ones grow old.
    idle: Vec<Idle>,
    waiting: VecDeque<oneshot::Sender<Result<Taken, CallError>>>,
    /// When each running attempt to connect began.
    attempts: Vec<Instant>,
    limit: GrowingLimit,
}

struct Idle {
    connection: Connection,
    since: Instant,
}

/// A connection that a caller has got.
struct Taken {
    connection: Connection,
    /// Set if it was made just now. The peer may have closed any other one in the meantime.
    is_new: bool,
}

impl<C: Connect> Pool<C> {
    /// Creates an empty pool. `connect` must connect only to the peer at `addr`.
    pub fn new(connect: C, addr: &str, lane: Lane, lease: Duration) -> Arc<Pool<C>> {
        Arc::new(Pool {
            connect,
            addr: addr.to_owned(),
            lane,
            lease,
            state: Mutex::new(State {
                idle: Vec::new(),
                waiting: VecDeque::new(),
                attempts: Vec::new(),
                limit: GrowingLimit::new(lease),
            }),
        })
    }

    pub fn addr(&self) -> &str {
        &self.addr
    }

    /// Returns the present time limit for a step of an exchange: a lease, or more after timeouts.
    pub fn limit(&self) -> Duration {
        self.state.lock().limit.get()
    }

    /// Records that the peer has not finished a step within `limit`.
    pub fn note_timeout(&self, limit: Duration) {
        self.state.lock().limit.raise(limit);
    }

    /// Sends a request of kind `call` with `body`, and returns the response.
    pub async fn call(
        self: &Arc<Self>,
        call: Call,
        body: Bytes,
        limits: CallLimits,
    ) -> Result<Answer, CallError> {
        let deadline = now() + limits.connection;
        loop {
            let Taken { connection, is_new } = self.take_until(deadline).await?;
            let exchange =
                Arc::clone(self).exchange(connection, call, body.clone(), limits.response);
            let ended = tokio::spawn(exchange).await;
            match ended.map_err(|stopped| CallError::Lost(stopped.to_string()))? {
                // The repetition is safe, because a peer gives the same response to it as to the first call.
                Err(CallError::Lost(_)) if !is_new => {}
                answered => return answered,
            }
        }
    }

    /// Takes a connection out of the pool for good. Waits for one for at most `limit`.
    pub async fn take(self: &Arc<Self>, limit: Duration) -> Result<Connection, CallError> {
        Ok(self.take_until(now() + limit).await?.connection)
    }

    /// Keeps `spares` connections ready. `test` is a request without an effect.
    pub fn keep_spares(self: &Arc<Self>, spares: usize, test: (Call, &Bytes)) {
        let mut state = self.state.lock();
        state.idle.retain(|idle| idle.connection.is_open());
        for _ in state.idle.len() + state.attempts.len()..spares {
            self.begin_attempt(&mut state);
        }
        let limit = state.limit.get().max(CALL_LIMIT_MIN);
        let surplus = state.idle.len().saturating_sub(spares);
        for (number, idle) in std::mem::take(&mut state.idle).into_iter().enumerate() {
            let (is_spare, age) = (number >= surplus, now() - idle.since);
            if is_spare && age >= TESTED_AFTER {
                let (call, body) = (test.0, test.1.clone());
                tokio::spawn(Arc::clone(self).exchange(idle.connection, call, body, limit));
            } else {
                state.idle.push(idle);
            }
        }
    }

    /// Closes the connections that are no longer used. Returns whether the pool still has anything that a new one would lack.
    pub fn close_unused(&self) -> bool {
        let mut state = self.state.lock();
        let is_kept = |idle: &Idle| idle.connection.is_open() && now() - idle.since < CLOSED_AFTER;
        state.idle.retain(is_kept);
        !state.idle.is_empty() || state.limit.get() > self.lease
    }

    /// Returns an idle connection, or else the next one that is made or becomes free.
    async fn take_until(self: &Arc<Self>, deadline: Instant) -> Result<Taken, CallError> {
        let (sender, mut receiver) = oneshot::channel();
        {
            let mut state = self.state.lock();
            while let Some(Idle { connection, .. }) = state.idle.pop() {
                if connection.is_open() {
                    let is_new = false;
                    return Ok(Taken { connection, is_new });
                }
            }
            state.waiting.push_back(sender);
        }
        loop {
            self.connect_for_waiting();
            let until = deadline.min(now() + self.attempt_pause());
            if let Ok(Ok(taken)) = timeout_at(until.into(), &mut receiver).await {
                return taken;
            }
            if until == deadline {
                return Err(self.no_connection());
            }
        }
    }

    /// Returns the time after which a further attempt begins beside an unfinished one. The first one may have begun during a
    /// partition that is over now, and TCP waits ever longer before it tries again.
    fn attempt_pause(&self) -> Duration {
        self.lease / 2
    }

    /// Begins attempts to connect until there is a recent one for each waiting caller.
    fn connect_for_waiting(self: &Arc<Self>) {
        let mut state = self.state.lock();
        state.waiting.retain(|caller| !caller.is_closed());
        let is_recent = |began: &&Instant| now() - **began < self.attempt_pause();
        for _ in state.attempts.iter().filter(is_recent).count()..state.waiting.len() {
            self.begin_attempt(&mut state);
        }
    }

    fn begin_attempt(self: &Arc<Self>, state: &mut State) {
        let (pool, began) = (Arc::clone(self), now());
        let limit = state.limit.get().max(CALL_LIMIT_MIN);
        state.attempts.push(began);
        tokio::spawn(async move {
            let opening = Connection::open(&pool.connect, &pool.addr, pool.lane);
            let opened = timeout(limit, opening).await;
            let mut state = pool.state.lock();
            if let Some(at) = state.attempts.iter().position(|other| *other == began) {
                state.attempts.remove(at);
            }
            match opened {
                Ok(Ok(connection)) => state.give(Taken {
                    connection,
                    is_new: true,
                }),
                Ok(Err(refused)) => state.fail_waiting(&refused),
                // The waiting callers have their own limits, and later attempts.
                Err(_) => state.limit.raise(limit),
            }
        });
    }

    /// Makes one call on `connection`, and gives the connection back. After a timeout it is closed, because a late response would
    /// be mistaken for the response to the next call.
    async fn exchange(
        self: Arc<Self>,
        mut connection: Connection,
        call: Call,
        body: Bytes,
        limit: Duration,
    ) -> Result<Answer, CallError> {
        let sent = now();
        let Ok(answered) = timeout(limit, connection.call(&self.addr, call, body)).await else {
            self.note_timeout(limit);
            return Err(CallError::Timeout(limit));
        };
        if !matches!(answered, Err(CallError::Lost(_))) {
            let is_new = false;
            self.state.lock().give(Taken { connection, is_new });
        }
        answered.map(|body| Answer { sent, body })
    }

    fn no_connection(&self) -> CallError {
        CallError::Connect(format!("{}: no answer yet", self.addr))
    }
}

impl State {
    /// Gives a connection to the caller that has waited longest, or keeps it.
    fn give(&mut self, mut taken: Taken) {
        while let Some(caller) = self.waiting.pop_front() {
            match caller.send(Ok(taken)) {
                Err(Ok(unwanted)) => taken = unwanted,
                Ok(()) | Err(Err(_)) => return,
            }
        }
        self.idle.push(Idle {
            connection: taken.connection,
            since: now(),
        });
    }

    fn fail_waiting(&mut self, why: &CallError) {
        for caller in self.waiting.drain(..) {
            // The caller may have stopped waiting.
            drop(caller.send(Err(why.clone())));
        }
    }
}

#[cfg(test)]
mod tests;
