//! Reads the changes of the state once for all clients that follow them.
//!
//! A client has a log index and no queue, so a slow one costs no memory and delays no other. Clients that keep up get the same [`Batch`].
//! The others read the journal by themselves.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::value::RawValue;
use tokio::time::{Instant, sleep_until};

use crate::machine::Position;
use crate::raft::KeyChange;

/// Minimum time between two reads of new changes. Each batch wakes all clients, so their work does not grow with the number of entries.
const PAUSE: Duration = Duration::from_millis(10);
/// Maximum number of batches that are kept.
const KEPT_MAX: usize = 64;
/// Maximum size of the events in these batches, in bytes.
const KEPT_BYTES_MAX: usize = 8 << 20;

/// A change as clients get it.
#[derive(Debug)]
pub struct Notice {
    /// Position of its record in the journal.
    pub at: Position,
    /// Kind of the change, such as `put`.
    pub name: &'static str,
    /// The key, or the id of the ledger.
    pub subject: String,
    pub data: Box<RawValue>,
    /// The change of a key, for clients that get it in another form.
    pub change: Option<KeyChange>,
}

/// All changes in the entries after `after` and up to `last`.
#[derive(Debug)]
pub struct Batch {
    pub after: u64,
    pub last: u64,
    /// Set if the node had applied later entries when it read these.
    pub has_more: bool,
    pub notices: Vec<Notice>,
}

/// The newest changes of one kind.
#[derive(Debug, Default)]
pub struct Hub {
    /// Batches with their sizes, in the order in which they were read.
    kept: Mutex<VecDeque<(Arc<Batch>, usize)>>,
    /// Held by the client that reads for all. The value is the earliest time of the next such read.
    turn: tokio::sync::Mutex<Option<Instant>>,
}

impl Hub {
    /// Returns a batch with the entry after `index`, unless that entry is not applied yet. The batch can begin earlier. `read` reads the
    /// batch after `index`, and runs only if no other client has done so.
    pub async fn after<E>(
        &self,
        index: u64,
        read: impl Future<Output = Result<Batch, E>>,
    ) -> Result<Arc<Batch>, E> {
        if let Some(batch) = self.find(index) {
            return Ok(batch);
        }
        let is_behind = self
            .kept
            .lock()
            .front()
            .is_some_and(|(oldest, _)| index < oldest.after);
        if is_behind {
            return read.await.map(Arc::new);
        }
        let mut turn = self.turn.lock().await;
        if let Some(batch) = self.find(index) {
            return Ok(batch);
        }
        if let Some(earliest) = *turn {
            sleep_until(earliest).await;
        }
        let batch = Arc::new(read.await?);
        *turn = (!batch.has_more).then(|| Instant::now() + PAUSE);
        self.keep(&batch);
        Ok(batch)
    }

    fn find(&self, index: u64) -> Option<Arc<Batch>> {
        let kept = self.kept.lock();
        let mut batches = kept.iter().rev().map(|(batch, _)| batch);
        batches
            .find(|batch| (batch.after..batch.last).contains(&index))
            .cloned()
    }

    fn keep(&self, batch: &Arc<Batch>) {
        let size = |notice: &Notice| {
            size_of::<Notice>()
                + notice.subject.len()
                + notice.data.get().len()
                + notice.change.as_ref().map_or(0, KeyChange::bytes)
        };
        let mut kept = self.kept.lock();
        kept.push_back((Arc::clone(batch), batch.notices.iter().map(size).sum()));
        let bytes =
            |kept: &VecDeque<(_, usize)>| kept.iter().map(|(_, bytes)| bytes).sum::<usize>();
        // The newest batch always stays, because the other clients are waiting for it.
        while kept.len() > KEPT_MAX || (kept.len() > 1 && bytes(&kept) > KEPT_BYTES_MAX) {
            kept.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn clients_share_a_read_and_one_that_is_behind_displaces_nothing() {
        let (hub, reads) = (Hub::default(), AtomicU32::new(0));
        let ask = async |after: u64| {
            let read = async {
                reads.fetch_add(1, Ordering::Relaxed);
                tokio::task::yield_now().await;
                Ok::<_, ()>(Batch {
                    after,
                    last: after + 5,
                    has_more: true,
                    notices: Vec::new(),
                })
            };
            hub.after(after, read).await.unwrap().last
        };
        assert_eq!(join_all([1000, 1000, 1004].map(&ask)).await, [1005; 3]);
        assert_eq!(reads.swap(0, Ordering::Relaxed), 1);
        for after in 0..100 {
            assert_eq!(ask(after).await, after + 5);
        }
        assert_eq!([ask(1002).await, ask(1005).await], [1005, 1010]);
        assert_eq!(reads.load(Ordering::Relaxed), 101);
        join_all((0..100).map(|step| ask(2000 + 5 * step))).await;
        assert_eq!(hub.kept.lock().len(), KEPT_MAX);
    }
}
