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
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use quorate_storage::now;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout, timeout_at};

use crate::core::times::CALL_LIMIT_MIN;
use crate::network::connect::{Connect, Lane};
use crate::network::dead_connections::DeadConnections;
use crate::network::growing_limit::GrowingLimit;
use crate::network::unary::{CallError, Connection};
use crate::wire::Call;

/// A spare connection is tested after this time without use. The peer would otherwise close it, or a firewall forget it.
const TESTED_AFTER: Duration = Duration::from_secs(10);
/// Any other connection is closed after this time without use.
const CLOSED_AFTER: Duration = Duration::from_secs(30);
/// After the response to a hedge, the first request gets another lease divided by this number. A peer that wakes from a pause
/// answers both at once, in any order.
const LAST_CHANCE_PART: u32 = 8;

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
        let mut pools = self.pools.lock();
        let key = (id, addr.to_owned(), lane);
        if let Some(pool) = pools.get(&key) {
            return Arc::clone(pool);
        }
        let sibling = pools.iter().find(|(of, _)| of.0 == id && of.1 == addr);
        let dead = sibling.map(|(_, pool)| pool.dead.clone());
        let connect = self.connect.only_to(id);
        let pool = Pool::new(connect, addr, lane, self.lease, dead.unwrap_or_default());
        Arc::clone(pools.entry(key).or_insert(pool))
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
    /// All pools of a peer share this.
    pub dead: DeadConnections,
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
pub struct Taken {
    pub connection: Connection,
    /// Set if it was made just now. The peer may have closed any other one in the meantime. A new one is not hedged,
    /// because a peer that hangs would then get twice as many.
    pub is_new: bool,
}

impl<C: Connect> Pool<C> {
    /// Creates an empty pool. `connect` must connect only to the peer at `addr`.
    pub fn new(
        connect: C,
        addr: &str,
        lane: Lane,
        lease: Duration,
        dead: DeadConnections,
    ) -> Arc<Pool<C>> {
        Arc::new(Pool {
            connect,
            addr: addr.to_owned(),
            lane,
            lease,
            dead,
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

    /// Returns how long a request may be without a response before it is [hedged](Pool::hedge).
    pub fn hedge_after(&self) -> Duration {
        self.lease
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
            let taken = self.take_until(deadline).await?;
            let is_new = taken.is_new;
            let exchange = Arc::clone(self).exchange(taken, call, body.clone(), limits.response);
            let ended = tokio::spawn(exchange).await;
            match ended.map_err(|stopped| CallError::Lost(stopped.to_string()))? {
                // The repetition is safe, because a peer gives the same response to it as to the first call.
                Err(CallError::Lost(_)) if !is_new => {}
                answered => return answered,
            }
        }
    }

    /// Takes a connection out of the pool for good. Waits for one for at most `limit`.
    pub async fn take(self: &Arc<Self>, limit: Duration) -> Result<Taken, CallError> {
        self.take_until(now() + limit).await
    }

    /// Keeps `spares` connections ready. `test` is a request without an effect.
    pub fn keep_spares(self: &Arc<Self>, spares: usize, test: (Call, &Bytes)) {
        let mut state = self.state.lock();
        state.idle.retain(|idle| self.is_usable(&idle.connection));
        for _ in state.idle.len() + state.attempts.len()..spares {
            self.begin_attempt(&mut state);
        }
        let limit = state.limit.get().max(CALL_LIMIT_MIN);
        let surplus = state.idle.len().saturating_sub(spares);
        for (number, idle) in std::mem::take(&mut state.idle).into_iter().enumerate() {
            let (is_spare, age) = (number >= surplus, now() - idle.since);
            if is_spare && age >= TESTED_AFTER {
                let (call, body) = (test.0, test.1.clone());
                let (connection, is_new) = (idle.connection, false);
                let taken = Taken { connection, is_new };
                tokio::spawn(Arc::clone(self).exchange(taken, call, body, limit));
            } else {
                state.idle.push(idle);
            }
        }
    }

    /// Closes the connections that are no longer used. Returns whether the pool still has anything that a new one would lack.
    pub fn close_unused(&self) -> bool {
        let mut state = self.state.lock();
        let is_kept =
            |idle: &Idle| self.is_usable(&idle.connection) && now() - idle.since < CLOSED_AFTER;
        state.idle.retain(is_kept);
        !state.idle.is_empty() || state.limit.get() > self.lease
    }

    /// Runs `exchange` on `connection`, and [hedges](Pool::hedge) it after a lease if it `is_hedged`. Fails as soon as the
    /// connection counts as dead.
    pub async fn run<T, F: Future<Output = Result<T, CallError>>>(
        &self,
        connection: Connection,
        is_hedged: bool,
        exchange: impl Fn(Connection) -> F,
    ) -> Result<T, CallError> {
        let heard = connection.heard;
        let hedging = async {
            sleep(self.hedge_after()).await;
            Box::pin(self.hedge(|new| exchange(new).map(Result::ok))).await
        };
        tokio::select! {
            biased;
            ended = exchange(connection) => ended,
            response = hedging, if is_hedged => Ok(response),
            dead = self.dead.wait_for(heard) => Err(dead),
        }
    }

    /// Lets `exchange` repeat a request on a new connection. If that succeeds, declares the silent connections
    /// [dead](super::dead_connections). Otherwise, it never returns. The caller must drop this call when the first request gets
    /// its response.
    pub async fn hedge<T, F: Future<Output = Option<T>>>(
        &self,
        exchange: impl FnOnce(Connection) -> F,
    ) -> T {
        let began = now();
        if let Ok(connection) = self.open_new().await
            && let Some(response) = exchange(connection).await
        {
            sleep(self.lease / LAST_CHANCE_PART).await;
            tracing::debug!(addr = self.addr, "only a new connection answers");
            self.dead.declare(began);
            return response;
        }
        std::future::pending().await
    }

    /// Makes a connection that no other caller gets. An attempt that hangs gets a further one beside it after each lease.
    async fn open_new(&self) -> Result<Connection, CallError> {
        let mut attempts = FuturesUnordered::new();
        loop {
            attempts.push(Connection::open(&self.connect, &self.addr, self.lane));
            if let Ok(Some(opened)) = timeout(self.lease, attempts.next()).await {
                return opened;
            }
        }
    }

    fn is_usable(&self, connection: &Connection) -> bool {
        connection.is_open() && !self.dead.contain(connection.heard)
    }

    /// Returns an idle connection, or else the next one that is made or becomes free.
    async fn take_until(self: &Arc<Self>, deadline: Instant) -> Result<Taken, CallError> {
        let (sender, mut receiver) = oneshot::channel();
        {
            let mut state = self.state.lock();
            while let Some(Idle { connection, .. }) = state.idle.pop() {
                if self.is_usable(&connection) {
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
        Taken { connection, is_new }: Taken,
        call: Call,
        body: Bytes,
        limit: Duration,
    ) -> Result<Answer, CallError> {
        let sent = now();
        // The next heartbeat replaces this one, and a late copy would prolong the lease. A piece of a snapshot is too large.
        let is_hedged = !is_new && !matches!(call, Call::Append | Call::Fetch);
        let (addr, body) = (&self.addr, &body);
        let ask = |mut connection: Connection| async move {
            match connection.call(addr, call, body.clone()).await {
                Err(lost @ CallError::Lost(_)) => Err(lost),
                answered => Ok((connection, answered)),
            }
        };
        let Ok(ended) = timeout(limit, self.run(connection, is_hedged, ask)).await else {
            self.note_timeout(limit);
            return Err(CallError::Timeout(limit));
        };
        let ((connection, answered), is_new) = (ended?, false);
        self.state.lock().give(Taken { connection, is_new });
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
