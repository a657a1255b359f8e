//! Access to the present state.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::At;
use crate::state::core::Core;
use crate::state::handle::State;
use crate::state::memory::live::Live;
use crate::state::read_fault::ReadFault;

/// A view of the applied state. Each call shows one state, but the next call can show a later one. A call may wait for the
/// disk, so async code makes long calls on a thread that may block.
#[derive(Clone, Debug)]
pub struct View {
    pub(crate) core: Arc<Core>,
    deadline: Option<Instant>,
}

impl State {
    /// Returns a view for reading the applied state. Installing a snapshot replaces the database, but an existing view continues
    /// to read the old one. Callers must therefore take a new view for each request.
    #[inline]
    pub fn view(&self) -> View {
        View {
            core: self.core(),
            deadline: None,
        }
    }
}

impl View {
    /// Returns the log index of the last applied entry.
    #[inline]
    pub fn index(&self) -> u64 {
        self.core.index.load(Ordering::Acquire)
    }

    /// Makes each read whose work has no other limit fail at `deadline`.
    #[must_use]
    #[inline]
    pub fn until(self, deadline: Option<Instant>) -> View {
        View { deadline, ..self }
    }

    /// Returns a view with half of the remaining time, for work that the read can do without.
    pub(crate) fn hurried(&self) -> View {
        let now = Instant::now();
        let half = |end: Instant| now + end.saturating_duration_since(now) / 2;
        self.clone().until(self.deadline.map(half))
    }

    /// Fails if the deadline has passed. A long read calls this between its parts.
    pub(crate) fn check_deadline(&self) -> Result<(), ReadFault> {
        if self.deadline.is_some_and(|end| end <= Instant::now()) {
            return Err(ReadFault::TimedOut);
        }
        Ok(())
    }
}

impl Live {
    /// Returns `value` as of the last applied entry.
    pub fn at<T>(&self, value: T) -> At<T> {
        At {
            index: self.index,
            value,
        }
    }
}
