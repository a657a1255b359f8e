//! Tracks snapshot transfers: their progress, and the snapshots that they keep on the disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_storage::snapshot::SnapshotManifest;
use quorate_storage::{Vote, now};
use tokio::sync::{Notify, OwnedMutexGuard};
use tokio_util::sync::CancellationToken;

use super::counters::TransferBytes;
use crate::core::Progress;
use crate::wire::SnapshotProgress;

/// The snapshot transfers of one node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Transfers {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    next: AtomicU64,
    sending: Mutex<BTreeMap<u64, Outgoing>>,
    receiving: Mutex<Option<Incoming>>,
    /// Held by the incoming transfer, so that only one runs at a time.
    turn: Arc<tokio::sync::Mutex<()>>,
    /// Cancelled to end the incoming transfer when a newer one replaces it.
    give_way: Mutex<CancellationToken>,
    /// Time of the first call of [`Transfers::quiet`] after the last incoming transfer ended.
    quiet: Mutex<Option<Instant>>,
    bytes: TransferBytes,
    damage: Notify,
}

#[derive(Debug)]
struct Outgoing {
    peer: u64,
    manifest: SnapshotManifest,
    progress: SnapshotProgress,
    given_up: CancellationToken,
}

#[derive(Clone, Copy, Debug)]
struct Incoming {
    /// The vote of the leader that began the transfer.
    sender: Vote,
    progress: SnapshotProgress,
    /// The bytes of the next chunk that have arrived. On a slow link, a whole chunk takes longer than a stall.
    partial: u64,
}

/// Record of an outgoing transfer. The transfer counts as running until this record is dropped.
pub struct Sending {
    transfers: Transfers,
    number: u64,
    /// Cancelled when this transfer must end: see [`Transfers::give_up`].
    pub given_up: CancellationToken,
}

/// Record of an incoming transfer. The transfer counts as running until this record is dropped.
pub struct Receiving {
    transfers: Transfers,
    /// Cancelled when this transfer must end, because a newer one replaces it.
    pub give_way: CancellationToken,
    _turn: OwnedMutexGuard<()>,
}

impl Transfers {
    /// Records that the transfer of the snapshot with `manifest` to `peer` has started.
    pub fn send(&self, peer: u64, manifest: &SnapshotManifest) -> Sending {
        let number = self.inner.next.fetch_add(1, Relaxed);
        let given_up = CancellationToken::new();
        let outgoing = Outgoing {
            peer,
            manifest: manifest.clone(),
            progress: begun(manifest),
            given_up: given_up.clone(),
        };
        self.inner.sending.lock().insert(number, outgoing);
        Sending {
            transfers: self.clone(),
            number,
            given_up,
        }
    }

    /// Records that the leader with the vote `sender` has started to send the snapshot with `manifest`. If an older
    /// incoming transfer is still running, tells it to end and waits until it has ended. The newer transfer has priority, because
    /// it comes from a newer leader, or from a leader that has given up the older transfer.
    pub async fn receive(&self, sender: Vote, manifest: &SnapshotManifest) -> Receiving {
        let give_way = CancellationToken::new();
        std::mem::replace(&mut *self.inner.give_way.lock(), give_way.clone()).cancel();
        let turn = self.inner.turn.clone().lock_owned().await;
        *self.inner.receiving.lock() = Some(Incoming {
            sender,
            progress: begun(manifest),
            partial: 0,
        });
        Receiving {
            transfers: self.clone(),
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

    /// Ends each outgoing transfer for whose peer and snapshot `is_unwanted` holds.
    pub fn give_up(&self, is_unwanted: impl Fn(u64, &SnapshotManifest) -> bool) {
        for outgoing in self.inner.sending.lock().values() {
            if is_unwanted(outgoing.peer, &outgoing.manifest) {
                outgoing.given_up.cancel();
            }
        }
    }

    /// Returns the progress of the latest running transfer to each peer.
    pub fn sending(&self) -> Vec<Progress> {
        let sending = self.inner.sending.lock();
        let newest: BTreeMap<u64, Progress> = sending
            .values()
            .map(|of| (of.peer, of.progress.with(of.peer)))
            .collect();
        newest.into_values().collect()
    }

    /// Returns how much the latest running transfer to `peer` has written to its connection.
    pub fn sent_to(&self, peer: u64) -> Option<SnapshotProgress> {
        let sending = self.inner.sending.lock();
        Some(sending.values().rfind(|of| of.peer == peer)?.progress)
    }

    /// Returns the progress of the incoming transfer, if there is one.
    pub fn receiving(&self) -> Option<Progress> {
        let incoming = (*self.inner.receiving.lock())?;
        Some(incoming.arrived().with(incoming.sender.node))
    }

    /// Returns the same for a health report.
    pub fn received(&self) -> Option<SnapshotProgress> {
        self.inner.receiving.lock().map(Incoming::arrived)
    }

    /// Returns the vote of the leader that began the incoming transfer.
    pub fn sender(&self) -> Option<Vote> {
        self.inner.receiving.lock().map(|of| of.sender)
    }

    /// Returns how many bytes of snapshot files this node has sent and received since it started.
    pub fn bytes(&self) -> &TransferBytes {
        &self.inner.bytes
    }
}

impl Transfers {
    /// Reports that a snapshot has [damage](super::SnapshotDir::damage).
    pub fn note_damage(&self) {
        self.inner.damage.notify_one();
    }

    /// Waits for a call of [`Transfers::note_damage`]. Only one task may call this.
    pub async fn damage_noted(&self) {
        self.inner.damage.notified().await;
    }
}

fn begun(manifest: &SnapshotManifest) -> SnapshotProgress {
    SnapshotProgress {
        index: manifest.applied.log_id.map_or(0, |last| last.index),
        done: 0,
        total: manifest.bytes(),
    }
}

impl Incoming {
    fn arrived(self) -> SnapshotProgress {
        let SnapshotProgress { done, total, .. } = self.progress;
        // The partial bytes include the header of their frame, and must not make the snapshot look complete.
        let partial = self.partial.min(total.saturating_sub(done + 1));
        SnapshotProgress {
            done: done + partial,
            ..self.progress
        }
    }
}

impl Sending {
    /// Records that the receiver lacks `bytes` bytes of the snapshot.
    pub fn lacks(&self, bytes: u64) {
        self.change(|progress| progress.done = progress.total.saturating_sub(bytes));
    }

    /// Records that another `bytes` bytes were sent.
    pub fn sent(&self, bytes: u64) {
        self.change(|progress| progress.done += bytes);
        self.transfers.inner.bytes.sent.inc_by(bytes);
    }

    fn change(&self, change: impl FnOnce(&mut SnapshotProgress)) {
        if let Some(outgoing) = self.transfers.inner.sending.lock().get_mut(&self.number) {
            change(&mut outgoing.progress);
        }
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        self.transfers.inner.sending.lock().remove(&self.number);
    }
}

impl Receiving {
    /// Records that this node already had `bytes` bytes of the snapshot before the transfer.
    pub fn had(&self, bytes: u64) {
        self.change(|incoming| incoming.progress.done += bytes);
    }

    /// Records that `bytes` bytes of the next chunk have arrived.
    pub fn arriving(&self, bytes: u64) {
        self.change(|incoming| incoming.partial = bytes);
    }

    /// Records that another chunk with `bytes` bytes is complete.
    pub fn received(&self, bytes: u64) {
        self.change(|incoming| {
            incoming.progress.done += bytes;
            incoming.partial = 0;
        });
        self.transfers.inner.bytes.received.inc_by(bytes);
    }

    fn change(&self, change: impl FnOnce(&mut Incoming)) {
        if let Some(incoming) = self.transfers.inner.receiving.lock().as_mut() {
            change(incoming);
        }
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        *self.transfers.inner.quiet.lock() = None;
        *self.transfers.inner.receiving.lock() = None;
    }
}
