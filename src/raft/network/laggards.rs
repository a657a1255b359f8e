//! Ends an append stream that holds back a purge of the log.
//!
//! Openraft postpones a purge for as long as a stream needs the entries, however slow that stream is. After an error, it purges
//! them, and sends the member a snapshot.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use futures_util::{Stream, StreamExt, stream};
use openraft::errors::{RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest, AppendResult};

use crate::core::{RaftLogId, Types};
use crate::health::LogNeeds;

type Response = Result<AppendResult<Types>, RPCError<Types>>;

/// The number of entries that a stream no longer needs. Before its first request, it needs none.
#[derive(Clone)]
pub struct Passed(Arc<AtomicU64>);

impl Default for Passed {
    fn default() -> Passed {
        Passed(Arc::new(AtomicU64::new(u64::MAX)))
    }
}

impl Passed {
    /// Returns the `requests`, and notes where they begin.
    pub fn follow<S>(&self, requests: S) -> impl Stream<Item = S::Item> + Send + Unpin + use<S>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin,
    {
        let mut unset = Some(self.clone());
        requests.inspect(move |request| {
            if let Some(passed) = unset.take() {
                passed.note(request.prev_log_id);
            }
        })
    }

    /// Returns the `responses`. If the stream holds back an overdue purge, they end with an error instead.
    pub fn end_if_overdue<R>(
        self,
        responses: R,
        needs: &LogNeeds,
    ) -> impl Stream<Item = Response> + Send + use<R>
    where
        R: Stream<Item = Response> + Send,
    {
        let (mut purges, passed) = (needs.overdue_purges(), self.clone());
        let overdue = async move {
            while purges.changed().await.is_ok() {
                if passed.0.load(Relaxed) <= *purges.borrow() {
                    return;
                }
            }
            std::future::pending().await
        };
        let responses = responses.inspect(move |response| {
            if let Ok(Ok(matched)) = response {
                self.note(*matched);
            }
        });
        let running = Box::pin(responses).take_until(Box::pin(overdue));
        stream::unfold(Some(running), |running| async {
            let mut running = running?;
            if let Some(response) = running.next().await {
                return Some((response, Some(running)));
            }
            running.take_result()?;
            let why = "the member needs log entries that this node cannot keep";
            let error = RPCError::Unreachable(Unreachable::from_string(why));
            Some((Err(error), None))
        })
    }

    fn note(&self, last: Option<RaftLogId>) {
        self.0.store(last.map_or(0, |last| last.index + 1), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use quorate_storage::{LogId, Vote};

    use super::*;
    use crate::core::convert;

    fn id(index: u64) -> Option<RaftLogId> {
        Some(convert::raft_log_id(LogId {
            index,
            ..LogId::default()
        }))
    }

    #[test]
    fn a_stream_ends_only_if_it_needs_an_entry_whose_purge_is_overdue() {
        let (needs, passed) = (LogNeeds::default(), Passed::default());
        let mut requests = passed.follow(stream::iter([AppendEntriesRequest {
            vote: convert::raft_vote(Vote::default()),
            prev_log_id: id(5),
            entries: Vec::new(),
            leader_commit: None,
        }]));
        let (respond, mut sent) = tokio::sync::mpsc::unbounded_channel();
        let responses = stream::poll_fn(move |cx| sent.poll_recv(cx));
        let mut responses = Box::pin(passed.end_if_overdue(responses, &needs));
        let mut after_purge = |index| {
            needs.end_streams_before(index);
            let next = responses.next().now_or_never();
            next.map(|response| response.map(|response| response.is_ok()))
        };
        assert_eq!(after_purge(100), None, "it has not begun");
        requests.next().now_or_never().unwrap();
        respond.send(Ok(Ok(id(9)))).unwrap();
        assert_eq!(after_purge(5), Some(Some(true)));
        assert_eq!(after_purge(9), None);
        assert_eq!(after_purge(10), Some(Some(false)));
        assert_eq!(after_purge(10), Some(None));
    }
}
