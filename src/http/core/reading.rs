//! The way from a request to the state that its response shows.
//!
//! A request gets one [`Permitted`], and one read uses it up. That read returns its data together with the [`Shown`] that the
//! response needs. Only a [`Download`] shows the results of several reads.

use std::time::Instant;

use quorate_machine::Fault;
use quorate_raft::{Permit, RaftHandle, ReadLevel};
use quorate_storage::state::{At, Reading, View};

use crate::core::budget::Turn;
use crate::core::error::{ApiError, Code, Result};
use crate::core::shown::Shown;

/// A read that this node may serve from its own state.
#[derive(Debug)]
pub struct Permitted(Download);

/// A read of the ledger in parts, which waits for its client between them. It keeps no old values alive, so it can have to
/// continue with a later state.
#[derive(Clone, Debug)]
pub struct Download {
    view: View,
    earlier: Option<EarlierState>,
    /// The state for the next part. `None` stands for the present one.
    index: Option<u64>,
    shown: Shown,
}

/// The log index of an earlier state of the ledger. Each variant describes the read on a node that has forgotten this state.
#[derive(Clone, Copy, Debug)]
pub enum EarlierState {
    /// That of the first page. The read shows and names the present state.
    Page(u64),
    /// That of the balances in a report. The read shows the present metadata beside them, and names both states.
    Report(u64),
    /// The read fails.
    Exact(u64),
}

impl Permitted {
    /// Records that a read at level `requested` has just got `permit`, for which it has waited since `asked`.
    pub fn new(
        raft: &RaftHandle,
        requested: ReadLevel,
        permit: Permit,
        asked: Instant,
    ) -> Permitted {
        let shown = Shown {
            index: 0,
            metadata_index: None,
            requested,
            permit,
            waited: (asked, Instant::now()),
        };
        Permitted(Download {
            view: raft.view(),
            earlier: None,
            index: None,
            shown,
        })
    }

    /// Makes the read show an `earlier` state, which may be old by now.
    #[must_use]
    pub fn of(mut self, earlier: EarlierState) -> Permitted {
        let (EarlierState::Page(index) | EarlierState::Report(index) | EarlierState::Exact(index)) =
            earlier;
        (self.0.earlier, self.0.index) = (Some(earlier), Some(index));
        self.0.shown.permit = self.0.shown.permit.of_earlier_state();
        self
    }

    /// Reads the ledger at one log index on a thread for blocking work. `read` can be called more than once.
    pub async fn ledger<T: Send + 'static>(
        self,
        read: impl FnMut(&Reading<'_>, &Shown) -> Result<T> + Send + 'static,
    ) -> Result<(T, Shown)> {
        blocking(move || Ok(self.ledger_here(read))).await?
    }

    /// Does the same as [`Permitted::ledger`] on this thread.
    pub fn ledger_here<T>(
        mut self,
        read: impl FnMut(&Reading<'_>, &Shown) -> Result<T>,
    ) -> Result<(T, Shown)> {
        Ok((self.0.part_here(read)?, self.0.shown))
    }

    /// Makes a single call to the storage that names its own state, such as a read of keys, on a thread for blocking work.
    pub async fn single<T: Send + 'static>(
        self,
        read: impl FnOnce(&View) -> Result<At<T>, Fault> + Send + 'static,
    ) -> Result<(T, Shown)> {
        blocking(move || self.single_here(read)).await
    }

    /// Does the same as [`Permitted::single`] on this thread.
    #[inline]
    pub fn single_here<T>(
        self,
        read: impl FnOnce(&View) -> Result<At<T>, Fault>,
    ) -> Result<(T, Shown), Fault> {
        let At { index, value } = read(&self.0.view)?;
        Ok((
            value,
            Shown {
                index,
                ..self.0.shown
            },
        ))
    }

    /// Names the entry at which a copy of the log or of the whole state ends.
    pub fn up_to(self, index: u64) -> Shown {
        Shown {
            index,
            ..self.0.shown
        }
    }

    /// Returns a permit for a preliminary read. That read can see another state than the main one.
    pub fn for_attempt(&self) -> Permitted {
        Permitted(self.0.clone())
    }

    pub fn download(self) -> Download {
        self.0
    }
}

impl Download {
    /// Reads the next part on a thread for blocking work. `read` can be called more than once.
    pub async fn part<T: Send + 'static>(
        &mut self,
        read: impl FnMut(&Reading<'_>, &Shown) -> Result<T> + Send + 'static,
    ) -> Result<(T, Shown)> {
        let mut moved = self.clone();
        let (part, moved) = blocking(move || Ok((moved.part_here(read), moved))).await?;
        *self = moved;
        Ok((part?, self.shown.clone()))
    }

    /// Reads the next part on this thread.
    pub fn part_here<T>(
        &mut self,
        mut read: impl FnMut(&Reading<'_>, &Shown) -> Result<T>,
    ) -> Result<T> {
        let found = self.view.read(self.index, |reading| {
            let index = reading.index();
            (self.shown.index, self.shown.metadata_index) = match self.earlier {
                Some(EarlierState::Exact(wanted)) if wanted != index => {
                    let detail = format!(
                        "this node no longer has the holds and the metadata of log index {wanted}"
                    );
                    return Ok(Err(ApiError::new(Code::StateForgotten, detail)));
                }
                Some(EarlierState::Report(past)) if past != index => (past, Some(index)),
                _ => (index, None),
            };
            Ok::<_, Fault>(read(reading, &self.shown))
        });
        let At { index, value } = match found {
            Err(fault) if fault.is_overtaken() => {
                return Err(ApiError::new(Code::Overloaded, fault.what));
            }
            found => found?,
        };
        self.index = Some(index);
        value
    }
}

/// Runs `read` on a thread for blocking work, because `read` may wait for the disk.
pub async fn blocking<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, Fault> + Send + 'static,
) -> Result<T> {
    // The read continues if its client disconnects, so it must keep the turn.
    let turn = Turn::current();
    let read = move || {
        let _turn = turn;
        read()
    };
    Ok(quorate_raft::run_blocking(read)
        .await
        .expect("a read does not panic")?)
}
