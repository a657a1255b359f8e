//! Hands the result of a proposal to its callers on the task that has applied the entry. A task that waits for the result would
//! wake another thread twice for each entry.

use std::time::Instant;

use openraft::RaftTypeConfig;
use openraft::raft::responder::Responder;
use openraft::type_config::alias::LogIdOf;
use quorate_storage::now;

/// The result of a proposal.
pub struct Completion<T> {
    /// The time of the commit, unless the proposal was refused.
    pub committed: Option<Instant>,
    pub result: T,
}

/// Gets `None` if consensus has stopped before it knew the result.
type Receive<T> = dyn FnOnce(Option<Completion<T>>) + Send + Sync;

/// Calls a function exactly once. The function must not block.
pub struct DirectResponder<T> {
    committed: Option<Instant>,
    receive: Option<Box<Receive<T>>>,
}

impl<T> DirectResponder<T> {
    pub(crate) fn new(
        receive: impl FnOnce(Option<Completion<T>>) + Send + Sync + 'static,
    ) -> DirectResponder<T> {
        DirectResponder {
            committed: None,
            receive: Some(Box::new(receive)),
        }
    }
}

impl<C: RaftTypeConfig, T: Send + 'static> Responder<C, T> for DirectResponder<T> {
    fn on_commit(&mut self, _: LogIdOf<C>) {
        self.committed = Some(now());
    }

    fn on_complete(mut self, result: T) {
        let committed = self.committed;
        if let Some(receive) = self.receive.take() {
            receive(Some(Completion { committed, result }));
        }
    }
}

impl<T> Drop for DirectResponder<T> {
    fn drop(&mut self) {
        if let Some(receive) = self.receive.take() {
            receive(None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_responder_reports_that_there_is_no_result() {
        let (sender, receiver) = std::sync::mpsc::channel();
        drop(DirectResponder::<()>::new(move |done| {
            sender.send(done.is_none()).unwrap()
        }));
        assert_eq!(Vec::from_iter(receiver), [true]);
    }
}
