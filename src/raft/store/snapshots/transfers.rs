//! Tracks snapshot transfers: their progress, and the part of the log that must be kept for them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_storage::{now, watch};
use tokio::sync::OwnedMutexGuard;
use tokio_util::sync::CancellationToken;

use super::counters::TransferBytes;
use crate::core::Progress;

/// After a snapshot is delivered, the log entries that follow it are kept for at least this long. By then, replication has
/// continued from the end of the snapshot.
const GRACE: Duration = Duration::from_secs(5);

/// The snapshot transfers of one node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Transfers {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    next: AtomicU64,
    sending: Mutex<BTreeMap<u64, Entry>>,
    receiving: Mutex<Option<Entry>>,
    /// Held by the incoming transfer, so that only one runs at a time.
    turn: Arc<tokio::sync::Mutex<()>>,
    /// Cancelled to end the incoming transfer when a newer one replaces it.
    give_way: Mutex<CancellationToken>,
    /// Time of the first call of [`Transfers::quiet`] after the last incoming transfer ended.
    quiet: Mutex<Option<Instant>>,
    bytes: TransferBytes,
    /// Last file that did not match the manifest when it was sent, until [`Transfers::doubted`] has returned it.
    doubted: watch::Sender<Option<String>>,
}

#[derive(Debug)]
struct Entry {
    peer: u64,
    /// Log index of the last entry in the snapshot.
    last: u64,
    done: Arc<AtomicU64>,
    total: u64,
    ended: Option<Instant>,
}

/// Record of an outgoing transfer. The transfer counts as running until this record is dropped.
pub struct Sending {
    transfers: Transfers,
    number: u64,
    done: Arc<AtomicU64>,
}

/// Record of an incoming transfer. The transfer counts as running until this record is dropped.
pub struct Receiving {
    transfers: Transfers,
    done: Arc<AtomicU64>,
    /// Cancelled when this transfer must end, because a newer one replaces it.
    pub give_way: CancellationToken,
    _turn: OwnedMutexGuard<()>,
}

impl Transfers {
    /// Records that a transfer to `peer` has started. Its snapshot has `total` bytes and ends at log index `last`.
    pub fn send(&self, peer: u64, last: u64, total: u64) -> Sending {
        let number = self.inner.next.fetch_add(1, Relaxed);
        let entry = Entry::new(peer, last, total);
        let done = entry.done.clone();
        self.inner.sending.lock().insert(number, entry);
        Sending {
            transfers: self.clone(),
            number,
            done,
        }
    }

    /// Records that a transfer from `peer` has started. Its snapshot has `total` bytes and ends at log index `last`. If an older
    /// incoming transfer is still running, tells it to end and waits until it has ended. The newer transfer has priority, because
    /// it comes from a newer leader, or from a leader that has given up the older transfer.
    pub async fn receive(&self, peer: u64, last: u64, total: u64) -> Receiving {
        let give_way = CancellationToken::new();
        std::mem::replace(&mut *self.inner.give_way.lock(), give_way.clone()).cancel();
        let turn = self.inner.turn.clone().lock_owned().await;
        let entry = Entry::new(peer, last, total);
        let done = entry.done.clone();
        *self.inner.receiving.lock() = Some(entry);
        Receiving {
            transfers: self.clone(),
            done,
            give_way,
            _turn: turn,
        }
    }

    /// Returns the lock for incoming transfers if there has been no such transfer for `patience`, and otherwise `None`. No
    /// transfer begins while the caller holds the lock. After a call has returned the lock, the following calls return `None`
    /// until another `patience` has passed.
    pub fn quiet(&self, patience: Duration) -> Option<OwnedMutexGuard<()>> {
        let turn = self.inner.turn.clone().try_lock_owned().ok()?;
        let mut quiet = self.inner.quiet.lock();
        let since = *quiet.get_or_insert_with(now);
        if now().saturating_duration_since(since) < patience {
            return None;
        }
        *quiet = None;
        Some(turn)
    }

    /// Returns the log index after which all entries must be kept for outgoing transfers. Returns `None` if there are no such
    /// transfers.
    pub fn needs_after(&self) -> Option<u64> {
        let mut sending = self.inner.sending.lock();
        sending.retain(|_, entry| {
            entry
                .ended
                .is_none_or(|ended| now().duration_since(ended) < GRACE)
        });
        sending.values().map(|entry| entry.last).min()
    }

    /// Returns the progress of the latest running transfer to each peer.
    pub fn sending(&self) -> Vec<Progress> {
        let sending = self.inner.sending.lock();
        let running = sending.values().filter(|entry| entry.ended.is_none());
        let newest: BTreeMap<u64, Progress> = running
            .map(|entry| (entry.peer, entry.progress()))
            .collect();
        newest.into_values().collect()
    }

    /// Returns the progress of the incoming transfer, if there is one.
    pub fn receiving(&self) -> Option<Progress> {
        self.inner.receiving.lock().as_ref().map(Entry::progress)
    }

    /// Returns how many bytes of snapshot files this node has sent and received since it started.
    pub fn bytes(&self) -> &TransferBytes {
        &self.inner.bytes
    }
}

impl Transfers {
    /// Reports that the content of `file`, which was sent to a peer, did not match the manifest.
    pub fn doubt(&self, file: &str) {
        self.inner.doubted.send_replace(Some(file.to_owned()));
    }

    /// Waits until a file is reported with [`Transfers::doubt`], and returns its name. Only one task may call this.
    pub async fn doubted(&self) -> String {
        let doubted = &self.inner.doubted;
        loop {
            let _ = doubted.subscribe().wait_for(Option::is_some).await;
            if let Some(file) = doubted.send_replace(None) {
                return file;
            }
        }
    }
}

impl Entry {
    fn new(peer: u64, last: u64, total: u64) -> Entry {
        Entry {
            peer,
            last,
            done: Arc::default(),
            total,
            ended: None,
        }
    }
    fn progress(&self) -> Progress {
        Progress {
            peer: self.peer,
            done: self.done.load(Relaxed),
            total: self.total,
        }
    }
}

impl Sending {
    /// Records that the receiver lacks `bytes` bytes of the snapshot.
    pub fn lacks(&self, bytes: u64) {
        let sending = self.transfers.inner.sending.lock();
        let total = sending.get(&self.number).map_or(0, |entry| entry.total);
        self.done.store(total.saturating_sub(bytes), Relaxed);
    }

    /// Records that another `bytes` bytes were sent.
    pub fn sent(&self, bytes: u64) {
        self.done.fetch_add(bytes, Relaxed);
        self.transfers.inner.bytes.sent.inc_by(bytes);
    }

    /// Records that the peer has the whole snapshot.
    pub fn delivered(self) {
        if let Some(entry) = self.transfers.inner.sending.lock().get_mut(&self.number) {
            entry.ended = Some(now());
        }
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        let mut sending = self.transfers.inner.sending.lock();
        // After a failed transfer, the log entries that follow its snapshot need not be kept. The next attempt sends the newest
        // snapshot, and needs only the entries that follow that one.
        sending.retain(|number, entry| *number != self.number || entry.ended.is_some());
    }
}

impl Receiving {
    /// Records that this node already had `bytes` bytes of the snapshot before the transfer.
    pub fn had(&self, bytes: u64) {
        self.done.fetch_add(bytes, Relaxed);
    }

    /// Records that another `bytes` bytes have arrived.
    pub fn received(&self, bytes: u64) {
        self.done.fetch_add(bytes, Relaxed);
        self.transfers.inner.bytes.received.inc_by(bytes);
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        *self.transfers.inner.quiet.lock() = None;
        *self.transfers.inner.receiving.lock() = None;
    }
}
