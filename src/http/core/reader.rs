//! The only way from a handler to the state. A [`ReadHandle`] gives each read its state, its thread, its turn, its deadline and
//! its memory. A [`Turn`] is one of the few places for long work. The handler only says what the read can [`Cost`].
//!
//! Handlers know consensus as [`quorate_raft::Consensus`], which has no reads, and the fields here are private. A handler that
//! reads the state in another way therefore does not compile.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_raft::{RaftHandle, Written};
use quorate_storage::state::{At, Reading, View};
use tokio::time::timeout_at;

use crate::core::budget::{Budget, Kept, SMALL_BYTES_MAX, Share, Turn};
use crate::core::error::no_turn;
use crate::core::request::{ClientRequest, deadline};
use crate::core::response::Result;

/// The most that a read can cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cost {
    /// A few rows. The read stays on this thread, because two changes of thread would cost more. If it must wait for the
    /// disk, the storage moves the other tasks of the thread away first.
    Point,
    /// Work with a small limit. The read gets a thread that may block. It takes no turn, so it never waits behind long reads.
    Short,
    /// As much as the client chooses. The read waits for a turn.
    Long,
}

impl Cost {
    /// Returns the cost of looking up `count` objects.
    pub fn of_objects(count: usize) -> Cost {
        match count {
            0..=8 => Cost::Point,
            9..=32 => Cost::Short,
            _ => Cost::Long,
        }
    }
}

/// The state of this node, as handlers know it.
pub struct StateAccess {
    raft: RaftHandle,
    budget: Arc<Budget>,
}

impl StateAccess {
    pub fn new(raft: RaftHandle, budget: Arc<Budget>) -> Arc<StateAccess> {
        Arc::new(StateAccess { raft, budget })
    }

    /// Returns the log index of the last applied entry.
    #[inline]
    pub fn index(&self) -> u64 {
        self.raft.view().index()
    }

    /// Reads a few rows of the present state: see [`Cost::Point`].
    #[inline]
    pub fn point<T>(&self, read: impl FnOnce(&View) -> T) -> T {
        read(&self.raft.view())
    }

    /// Returns a reader for work that can no longer be refused, such as a stream or a part of a write. It has no deadline.
    #[inline]
    pub fn reader(self: &Arc<Self>) -> ReadHandle<'static> {
        ReadHandle {
            access: self.clone(),
            view: self.raft.view(),
            call: None,
        }
    }

    /// Returns a reader for the response to `call`, whose timeout ends at `deadline`.
    #[inline]
    pub fn reader_for<'c>(
        self: &Arc<Self>,
        call: &'c ClientRequest,
        deadline: Instant,
    ) -> ReadHandle<'c> {
        ReadHandle {
            call: Some(call),
            ..self.reader().until(Some(deadline))
        }
    }
}

/// Reads the state. All its reads use the same database, even if a snapshot replaces that meanwhile.
#[derive(Clone)]
pub struct ReadHandle<'c> {
    access: Arc<StateAccess>,
    view: View,
    /// The request that keeps the turn and the memory of the reads until its response is ready.
    call: Option<&'c ClientRequest>,
}

impl ReadHandle<'_> {
    /// Makes the reads whose work has no other limit fail at `deadline`.
    #[must_use]
    #[inline]
    pub fn until(mut self, deadline: Option<Instant>) -> Self {
        self.view = self.view.until(deadline);
        self
    }

    /// Returns the timeout of the request, if the reader serves one.
    pub fn timeout(&self) -> Option<Duration> {
        self.call.map(|call| deadline(call) - call.received)
    }

    /// Returns a reader of the same database that outlasts the request.
    pub fn detached(&self) -> ReadHandle<'static> {
        ReadHandle {
            access: self.access.clone(),
            view: self.view.clone().until(None),
            call: None,
        }
    }

    /// Reads a few rows: see [`Cost::Point`].
    #[inline]
    pub fn point<T>(&self, read: impl FnOnce(&View) -> T) -> T {
        read(&self.view)
    }

    /// Runs `read`, each of whose calls can see a later state.
    pub async fn read<T: Send + 'static>(
        &self,
        cost: Cost,
        read: impl FnOnce(&View) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        if cost == Cost::Point {
            return read(&self.view);
        }
        // The box keeps the futures of the frequent point reads small.
        let elsewhere = Box::pin(async move {
            let turn = match (cost, self.call) {
                (Cost::Long, None) => Some(self.access.budget.turn().await),
                (Cost::Long, Some(_)) => self.take_turn().await.map(|()| None)?,
                _ => None,
            };
            let view = self.view.clone();
            blocking(move || {
                let _turn = turn;
                read(&view)
            })
            .await
        });
        elsewhere.await
    }

    /// Reads the present ledger at one log index. `read` can be called more than once.
    pub async fn ledger<T: Send + 'static>(
        &self,
        cost: Cost,
        read: impl FnMut(&Reading<'_>) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        Ok(self
            .read(cost, move |view| view.read(None, read))
            .await?
            .value)
    }

    /// Reads the ledger as the write `written` has left it. If the request is a repetition, this node can have forgotten that
    /// state, and the result names the present one.
    pub async fn ledger_after<T: Send + 'static>(
        &self,
        written: &Written,
        cost: Cost,
        read: impl FnMut(&Reading<'_>) -> Result<T> + Send + 'static,
    ) -> Result<At<T>> {
        // The first execution of a repeated write may have left the memory long ago.
        let cost = if written.replayed {
            cost.max(Cost::Short)
        } else {
            cost
        };
        let index = written.index;
        self.read(cost, move |view| view.read(Some(index), read))
            .await
    }

    /// Runs a long `read` that counts its rows in the memory for the response. If it gives that share up, the request waits
    /// for the memory, and begins again.
    pub async fn collect<T: Send + 'static>(
        &self,
        read: impl FnOnce(&View, &mut Share) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.take_turn().await?;
        let mut share = self.answer_share();
        let read = self.read(Cost::Long, move |view| Ok((read(view, &mut share), share)));
        let (found, share) = read.await?;
        self.keep_for_answer(share);
        found
    }

    /// Takes the memory that the request has reserved for its response, if it has waited for some.
    pub(super) fn answer_share(&self) -> Share {
        let budget = &self.access.budget;
        self.call
            .map_or_else(|| budget.share(), |call| call.answer_share(budget))
    }

    /// Stores `share` in the request, so that the response stays counted. If the share could not grow, the request learns from it
    /// how much memory to wait for.
    pub(super) fn keep_for_answer(&self, share: Share) {
        if let Some(call) = self.call {
            call.drawn.lock().answer = Some(share);
        }
    }

    /// Counts `bytes` that a response keeps while it is being sent, until the result is dropped.
    pub fn keep(&self, bytes: usize) -> Result<Option<Kept>> {
        // A small scan is not counted, because the number of connections already limits the memory of all small ones.
        if bytes <= SMALL_BYTES_MAX {
            return Ok(None);
        }
        let budget = &self.access.budget;
        Ok(Some(budget.keep(bytes).ok_or_else(|| budget.exhausted())?))
    }

    /// Returns one page of the applied log: see [`RaftHandle::applied_page`].
    pub async fn applied_page(&self, from: u64, to: Option<u64>) -> Result<At<Vec<u8>>> {
        let raft = self.access.raft.clone();
        let read = self.read(Cost::Long, move |view| {
            let index = view.index();
            let value = raft.applied_page(from, to)?;
            Ok(At { index, value })
        });
        read.await
    }

    /// Lets the rest of the handler run in a turn, because the response to a long read is long too. The wait ends at the
    /// deadline of the request. A handler must wait for other nodes before that.
    pub async fn take_turn(&self) -> Result<()> {
        let Some(call) = self.call.filter(|call| call.drawn.lock().turn.is_none()) else {
            return Ok(());
        };
        let turn = timeout_at(deadline(call).into(), self.access.budget.turn()).await;
        call.drawn.lock().turn = Some(turn.map_err(|_| no_turn())?);
        // The service enters the turn when it next polls the handler.
        tokio::task::yield_now().await;
        Ok(())
    }
}

/// Runs `work` on a thread that may block.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    // The work continues if its client disconnects, so it must keep the turn.
    let turn = Turn::current();
    let work = move || {
        let _turn = turn;
        work()
    };
    quorate_raft::run_blocking(work)
        .await
        .expect("a read does not panic")
}
