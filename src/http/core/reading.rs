//! The way from a request to the state that its response shows.
//!
//! A request gets one [`Permitted`], and one read uses it up. That read returns its data together with the [`Shown`] that the
//! response needs. Only a [`Download`] shows the results of several reads.
//!
//! A handler gets the permit from `Served::permit`, which waits for the read level. `show_ledger` in `ledger/ledgers.rs` is the
//! shortest example. The handler still checks which objects the token may see.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::Fault;
use quorate_raft::{Permit, ReadLevel};
use quorate_storage::state::{At, ReadFault, Reading, View};

use crate::core::budget::Kept;
use crate::core::error::{ApiError, Code};
use crate::core::page_room::PageRoom;
use crate::core::reader::{Cost, ReadHandle};
use crate::core::response::Result;
use crate::core::shown::Shown;

/// A read that this node may serve from its own state.
pub struct Permitted<'c> {
    reader: ReadHandle<'c>,
    earlier: Option<EarlierState>,
    /// The state to read. `None` stands for the present one.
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

impl<'c> Permitted<'c> {
    /// Records that a read at level `requested` has just got `permit`, for which it has waited since `asked`.
    pub fn new(
        reader: ReadHandle<'c>,
        requested: ReadLevel,
        permit: Permit,
        asked: Instant,
    ) -> Permitted<'c> {
        let shown = Shown {
            index: 0,
            metadata_index: None,
            requested,
            permit,
            waited: (asked, Instant::now()),
        };
        Permitted {
            reader,
            earlier: None,
            index: None,
            shown,
        }
    }

    /// Makes the read show an `earlier` state, which may be old by now.
    #[must_use]
    pub fn of(mut self, earlier: EarlierState) -> Permitted<'c> {
        let (EarlierState::Page(index) | EarlierState::Report(index) | EarlierState::Exact(index)) =
            earlier;
        (self.earlier, self.index) = (Some(earlier), Some(index));
        self.shown.permit = self.shown.permit.of_earlier_state();
        self
    }

    /// Returns a permit for a preliminary read of the present, such as the search for the state to show.
    pub fn preliminary(&self) -> Permitted<'c> {
        Permitted {
            reader: self.reader.clone(),
            earlier: None,
            index: None,
            shown: self.shown.clone(),
        }
    }

    /// Returns the reader, for a response that names its state with [`Permitted::up_to`].
    pub fn reader(&self) -> &ReadHandle<'c> {
        &self.reader
    }

    /// Names the entry at which a copy of the log or of the whole state ends.
    pub fn up_to(self, index: u64) -> Shown {
        Shown {
            index,
            ..self.shown
        }
    }

    /// Reads the ledger at one log index. `read` can be called more than once.
    pub async fn ledger<T: Send + 'static>(
        self,
        cost: Cost,
        mut read: impl FnMut(&Reading<'_>, &Shown) -> Result<T> + Send + 'static,
    ) -> Result<(T, Shown)> {
        let Permitted {
            reader,
            earlier,
            index,
            mut shown,
        } = self;
        let read = reader.read(cost, move |view| {
            let found = view.read(index, |reading| {
                Ok(name_state(&mut shown, earlier, reading.index())
                    .and_then(|()| read(reading, &shown)))
            });
            match found {
                Ok(found) => Ok((found.value?, shown)),
                Err(fault @ ReadFault::Overtaken) => {
                    Err(ApiError::new(Code::Overloaded, fault.to_string()))
                }
                Err(fault) => Err(fault.into()),
            }
        });
        read.await
    }

    /// Does what [`Permitted::ledger`] does, for a page that ends at `bytes_max`.
    pub async fn page<T: Send + 'static>(
        self,
        bytes_max: usize,
        mut read: impl FnMut(&Reading<'_>, &Shown, &mut PageRoom<'_>) -> Result<T> + Send + 'static,
    ) -> Result<(T, Shown)> {
        let reader = self.reader.clone();
        // The share must come back from a read that fails too, because it knows how much memory to wait for.
        let share = Arc::new(Mutex::new(reader.answer_share()));
        let counted = share.clone();
        let page = self.ledger(Cost::Long, move |reading, shown| {
            read(
                reading,
                shown,
                &mut PageRoom::new(&mut counted.lock(), bytes_max),
            )
        });
        let page = page.await;
        if let Some(share) = Arc::into_inner(share) {
            reader.keep_for_answer(share.into_inner());
        }
        page
    }

    /// Makes a call to the storage that names its own state, such as a read of keys.
    pub async fn single<T: Send + 'static>(
        self,
        cost: Cost,
        read: impl FnOnce(&View) -> Result<At<T>, Fault> + Send + 'static,
    ) -> Result<(T, Shown)> {
        let At { index, value } = self.reader.read(cost, |view| Ok(read(view)?)).await?;
        Ok((value, self.up_to(index)))
    }

    /// Does the same as [`Permitted::single`] for a [`Cost::Point`], so `read` can borrow.
    #[inline]
    pub fn point<T, E>(
        self,
        read: impl FnOnce(&View) -> Result<At<T>, E>,
    ) -> Result<(T, Shown), E> {
        let At { index, value } = self.reader.point(read)?;
        Ok((value, self.up_to(index)))
    }

    /// Begins a download with the scan that `begin` returns.
    pub async fn download<S: Scan>(
        self,
        begin: impl FnMut(&Reading<'_>, &Shown) -> Result<S> + Send + 'static,
    ) -> Result<Download<S>> {
        let (reader, earlier) = (self.reader.clone(), self.earlier);
        let (scan, shown) = self.ledger(Cost::Long, begin).await?;
        Ok(Download {
            _memory: reader.keep(scan.kept_bytes())?.map(Arc::new),
            reader: reader.detached(),
            timeout: reader.timeout(),
            earlier,
            shown,
            scan,
        })
    }
}

/// Lets `shown` name the state at `index`, which a read of the `earlier` state has got.
fn name_state(shown: &mut Shown, earlier: Option<EarlierState>, index: u64) -> Result<()> {
    (shown.index, shown.metadata_index) = match earlier {
        Some(EarlierState::Exact(wanted)) if wanted != index => {
            let detail =
                format!("this node no longer has the holds and the metadata of log index {wanted}");
            return Err(ApiError::new(Code::StateForgotten, detail));
        }
        Some(EarlierState::Report(past)) if past != index => (past, Some(index)),
        _ => (index, None),
    };
    Ok(())
}

/// The place of a download in its list.
pub trait Scan: Clone + Send + 'static {
    /// Returns the memory that the scan keeps between its parts, in bytes. It must not grow later.
    fn kept_bytes(&self) -> usize;
}

/// A read of the ledger in parts, which waits for its client between them. It keeps no old values alive, so it can have to
/// continue with a later state.
#[derive(Clone)]
pub struct Download<S> {
    reader: ReadHandle<'static>,
    /// Time for each part. The time of the whole response depends on the client.
    timeout: Option<Duration>,
    earlier: Option<EarlierState>,
    /// The state of the last part.
    pub shown: Shown,
    pub scan: S,
    _memory: Option<Arc<Kept>>,
}

impl<S: Scan> Download<S> {
    /// Reads the next part. `read` can be called more than once, each time with the scan after the last part.
    pub async fn part<T: Send + 'static>(
        &mut self,
        read: impl Fn(&Reading<'_>, &mut S) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let permit = Permitted {
            reader: self
                .reader
                .clone()
                .until(self.timeout.map(|timeout| Instant::now() + timeout)),
            earlier: self.earlier,
            index: self.shown.metadata_index.or(Some(self.shown.index)),
            shown: self.shown.clone(),
        };
        let start = self.scan.clone();
        let part = permit.ledger(Cost::Long, move |reading, _| {
            let mut scan = start.clone();
            Ok((read(reading, &mut scan)?, scan))
        });
        let found;
        ((found, self.scan), self.shown) = part.await?;
        Ok(found)
    }
}
