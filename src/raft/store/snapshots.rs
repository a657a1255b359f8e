//! Snapshots of this node: the current one, older ones that transfers still read, and the staged files of an incoming one.
//!
//! Each snapshot has a numbered directory beside the state. A snapshot is used only if it is complete
//! ([`quorate_storage::snapshot`]). The current snapshot is kept across restarts, so that its files need not be hashed again. Once
//! a newer snapshot replaces it and no transfer reads it any more, it is deleted. The start of a node also deletes all files that
//! a crash has left behind.

mod counters;
mod outflow;
pub mod transfers;

pub use transfers::Transfers;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fs, io};

use parking_lot::Mutex;
use quorate_machine::mutants::Mutant;
use quorate_machine::{Fault, mutants};
use quorate_storage::identity::DataDir;
use quorate_storage::snapshot::{FileEntry, SnapshotManifest, Staging};
use quorate_storage::state::{Applied, PeriodFiles, State};
use quorate_storage::{LogId, directory, now, snapshot};

use self::counters::SnapshotCounters;
use self::outflow::Outflow;
use crate::core::{RaftSnapshotMeta, RaftStoredMembership, Types, blocking, convert};
use crate::store::StateStore;

/// Name of the directory for the staged files of an incoming snapshot.
const INCOMING: &str = "incoming";

/// The snapshots of one node; clones share them.
#[derive(Clone)]
pub struct Snapshots {
    inner: Arc<Inner>,
}

struct Inner {
    dir: PathBuf,
    /// Data directory that provides the cluster id for the manifests of snapshots. `None` in some tests.
    identity: Option<Arc<DataDir>>,
    next: AtomicU64,
    current: Mutex<Option<RaftSnapshot>>,
    /// Held while a snapshot is being made, so that only one is made at a time.
    making: Mutex<()>,
    counters: SnapshotCounters,
    transfers: Transfers,
    /// Log index that the next snapshot must reach, because a peer has asked for such a snapshot. Zero if no peer has asked for
    /// one.
    wanted: AtomicU64,
    /// Snapshots that peers are fetching piece by piece, by node id of the peer. Each has the time of the peer's last request.
    lent: Mutex<BTreeMap<u64, (Instant, SnapshotData)>>,
}

/// Directory of a snapshot. It is deleted when its last handle is dropped, unless this is the current snapshot. A transfer holds
/// a handle, so it can finish even if a newer snapshot has replaced this one.
#[derive(Debug)]
pub struct SnapshotDir {
    /// Path of the directory.
    pub path: PathBuf,
    /// Manifest of the snapshot.
    pub manifest: SnapshotManifest,
    /// Set if this process has checked every file against the manifest.
    pub verified: bool,
    /// Record of this node's snapshot transfers.
    pub transfers: Transfers,
    keep: AtomicBool,
    outflow: Outflow,
}

impl SnapshotDir {
    /// Reads `len` bytes of the file `entry` for `peer`. Blocking.
    ///
    /// # Errors
    /// If the file cannot be read. The snapshot then has [damage](SnapshotDir::damage), as it has after a wrong hash.
    pub fn read(&self, peer: u64, entry: &FileEntry, offset: u64, len: u64) -> io::Result<Vec<u8>> {
        let path = snapshot::state_dir(&self.path).join(&entry.name);
        let read = self.outflow.read(peer, (&path, entry), offset, len);
        if self.damage().is_some() {
            self.transfers.note_damage();
        }
        read
    }

    /// Returns the first file that has failed on its way to a peer, with the reason.
    pub fn damage(&self) -> Option<&(FileEntry, String)> {
        self.outflow.damage()
    }

    /// Keeps the directory on the disk when its last handle is dropped, until another snapshot replaces this one.
    pub fn keep(&self) {
        self.keep.store(true, Ordering::Relaxed);
    }
}

impl Drop for SnapshotDir {
    fn drop(&mut self) {
        if !*self.keep.get_mut() {
            // The next start of the node removes any files that are left.
            let _ = snapshot::remove(&self.path);
        }
    }
}

impl Snapshots {
    /// Opens the snapshots in `dir`. `applied` is the last entry that the node's state has applied. The newest complete snapshot
    /// becomes the current one. A snapshot that ends after `applied` is deleted, because it was never installed. A snapshot of
    /// another cluster is deleted, too, because no other node would accept it. Such a snapshot exists if a recovery has made a
    /// new cluster of this node. All other files are deleted as well, except the staged files of an incoming snapshot.
    ///
    /// # Errors
    /// If `dir` cannot be created, read or cleaned up.
    pub fn open(
        dir: PathBuf,
        identity: Option<Arc<DataDir>>,
        applied: Option<LogId>,
    ) -> io::Result<Snapshots> {
        // The directory must be durable, because log entries are purged once a snapshot in this directory contains their effects.
        directory::make_in_ours(&dir)?;
        let cluster = identity.as_ref().map(|dir| dir.identity().cluster_id);
        let is_ours = |of: &SnapshotManifest| {
            cluster
                .as_ref()
                .is_none_or(|cluster| *cluster == of.cluster)
        };
        let mut newest: Option<(Option<LogId>, PathBuf, SnapshotManifest)> = None;
        let mut next = 0;
        for entry in fs::read_dir(&dir)? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str());
            if name == Some(INCOMING) {
                continue;
            }
            let number = name.and_then(|name| name.parse::<u64>().ok());
            next = next.max(number.map_or(0, |number| number + 1));
            let held = snapshot::read(&path)
                .ok()
                .filter(is_ours)
                .map(|manifest| (manifest.applied.log_id, manifest));
            let unneeded = match held {
                Some((last, manifest)) if number.is_some() && last <= applied => {
                    let better = newest.as_ref().is_none_or(|(known, ..)| *known < last);
                    match better {
                        true => newest
                            .replace((last, path, manifest))
                            .map(|(_, path, _)| path),
                        false => Some(path),
                    }
                }
                _ => Some(path),
            };
            unneeded.map_or(Ok(()), |path| remove(&path))?;
        }
        let snapshots = Snapshots {
            inner: Arc::new(Inner {
                dir,
                identity,
                next: AtomicU64::new(next),
                current: Mutex::default(),
                making: Mutex::default(),
                counters: SnapshotCounters::default(),
                transfers: Transfers::default(),
                wanted: AtomicU64::new(0),
                lent: Mutex::default(),
            }),
        };
        if let Some((_, path, manifest)) = newest {
            snapshots.replace(snapshots.hold(path, manifest, false)?);
        }
        Ok(snapshots)
    }

    /// Returns the current snapshot.
    pub fn current(&self) -> Option<RaftSnapshot> {
        self.inner.current.lock().clone()
    }

    /// Returns the current snapshot if it has [damage](SnapshotDir::damage).
    pub fn damaged(&self) -> Option<SnapshotData> {
        let current = self.inner.current.lock();
        let current = &current.as_ref()?.snapshot;
        current.damage().map(|_| current.clone())
    }

    /// Returns the last entry in the current snapshot.
    pub fn last(&self) -> Option<LogId> {
        let current = self.inner.current.lock();
        current.as_ref()?.snapshot.manifest.applied.log_id
    }

    /// Returns the record of the snapshot transfers.
    pub fn transfers(&self) -> &Transfers {
        &self.inner.transfers
    }

    /// Returns the counters of this node's snapshots.
    pub fn counters(&self) -> &SnapshotCounters {
        &self.inner.counters
    }

    /// Returns the size of the files of the current snapshot, or 0 if there is none.
    pub fn bytes(&self) -> u64 {
        self.current()
            .map_or(0, |current| current.snapshot.manifest.bytes())
    }

    /// Returns the directory for the staged files of an incoming snapshot.
    pub fn incoming(&self) -> PathBuf {
        self.inner.dir.join(INCOMING)
    }

    /// Deletes the files that an abandoned transfer has staged. Does nothing if a snapshot was arriving within the last
    /// `patience`.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn clear_abandoned(&self, patience: Duration) -> io::Result<()> {
        let Some(turn) = self.inner.transfers.quiet(patience) else {
            return Ok(());
        };
        let incoming = self.incoming();
        let clearing = move || {
            // The work goes on even if its caller is dropped. It therefore holds the turn itself, or it could delete the files
            // of the next transfer.
            let _turn = turn;
            if incoming.exists() {
                tracing::info!(
                    "deleting a partly received snapshot, because its transfer has stopped"
                );
                Staging::clear(&incoming)?;
            }
            Ok(())
        };
        blocking::io(clearing).await
    }

    /// Makes a snapshot of the current content of `state`. It becomes the current snapshot. Blocking.
    ///
    /// # Errors
    /// If the disk fails. The previous snapshot then remains the current one.
    pub fn make(&self, state: &dyn StateStore) -> io::Result<RaftSnapshot> {
        self.make_with(state, true)
    }

    /// Makes a snapshot like [`Snapshots::make`], but hashes all files again instead of trusting the hashes in the current
    /// snapshot. Blocking.
    ///
    /// # Errors
    /// If the disk fails. The previous snapshot then remains the current one.
    pub fn make_afresh(&self, state: &dyn StateStore) -> io::Result<RaftSnapshot> {
        self.make_with(state, false)
    }

    fn make_with(&self, state: &dyn StateStore, believe: bool) -> io::Result<RaftSnapshot> {
        let _one = self.inner.making.lock();
        let began = now();
        let path = self.new_path();
        let checkpoint = |at: &Path| {
            let mut held = state.checkpoint(at)?;
            if mutants::on(Mutant::SnapshotMislabelled) {
                held = state.applied();
            }
            Ok(held)
        };
        let made = self.make_at(checkpoint, &path, believe);
        let made = made.and_then(|manifest| self.hold(path, manifest, false));
        if let Ok(made) = &made {
            self.replace(made.clone());
        }
        match &made {
            Ok(_) => self.inner.counters.made(now().duration_since(began)),
            Err(_) => self.inner.counters.failed.inc(),
        }
        made
    }

    /// Makes a snapshot of the current content of `state` for a backup, with these period `files`. It does not replace the current
    /// snapshot, and is deleted when its handle is dropped. Only one snapshot with the directory `name`
    /// may exist at a time. The name must not be a number, so that a start deletes it. Blocking.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn make_apart(
        &self,
        name: &str,
        state: &State,
        files: PeriodFiles,
    ) -> io::Result<SnapshotData> {
        let _one = self.inner.making.lock();
        assert!(
            name.parse::<u64>().is_err(),
            "only regular snapshots have numbers as names"
        );
        let path = self.inner.dir.join(name);
        directory::remove(&path)?;
        let manifest = self.make_at(|at| state.checkpoint_with(at, files), &path, true)?;
        Ok(self.hold(path, manifest, false)?.snapshot)
    }

    /// Makes a snapshot in `path`. If this fails, deletes all files there.
    fn make_at(
        &self,
        checkpoint: impl FnOnce(&Path) -> Result<Applied, Fault>,
        path: &Path,
        believe: bool,
    ) -> io::Result<SnapshotManifest> {
        // Somebody may have deleted the whole directory to free space.
        directory::make_in_ours(&self.inner.dir)?;
        let known = self.current().filter(|_| believe);
        let known = known.as_ref().map(|known| &known.snapshot);
        let known = known.map(|known| (known.path.as_path(), &known.manifest));
        let identity = self.inner.identity.as_ref();
        let cluster = identity.and_then(|dir| dir.identity().cluster_id);
        let made = snapshot::make(checkpoint, path, cluster, known);
        if made.is_err() {
            let _ = fs::remove_dir_all(path);
        }
        made
    }

    /// Returns the current snapshot for `peer`, and keeps it for as long as the peer asks for pieces of it. If that snapshot ends
    /// before log index `reach`, returns `None` and records that a later one is wanted.
    pub fn open_transfer(&self, peer: u64, reach: u64) -> Option<SnapshotData> {
        let ends = |of: &SnapshotData| of.manifest.applied.log_id.map(|last| last.index);
        let current = self.current().map(|current| current.snapshot);
        let lent = current.filter(|current| ends(current) >= Some(reach));
        match &lent {
            Some(lent) => {
                self.inner.lent.lock().insert(peer, (now(), lent.clone()));
            }
            None => {
                self.inner.wanted.fetch_max(reach, Ordering::Relaxed);
            }
        }
        lent
    }

    /// Returns the snapshot that `peer` is fetching, if `last` is its last entry.
    pub fn lent(&self, peer: u64, last: LogId) -> Option<SnapshotData> {
        let mut lent = self.inner.lent.lock();
        let (asked, snapshot) = lent.get_mut(&peer)?;
        *asked = now();
        let is_it = snapshot.manifest.applied.log_id == Some(last);
        is_it.then(|| snapshot.clone())
    }

    /// Releases each snapshot whose peer has not asked for a piece of it for `patience`.
    pub fn expire_transfers(&self, patience: Duration) {
        let now = now();
        self.inner
            .lent
            .lock()
            .retain(|_, (asked, _)| now.duration_since(*asked) < patience);
    }

    /// Ends the transfers of older snapshots that keep more than `bytes_max` bytes on the disk beside the current one. Their peers
    /// get the current snapshot instead, and reuse the files that both have.
    pub fn give_up_outdated(&self, bytes_max: u64) {
        let Some(current) = self.current() else {
            return;
        };
        let current = &current.snapshot.manifest;
        let is_costly = |old: &SnapshotManifest| {
            let files = old.files.iter();
            let unshared = files.filter(|file| current.find(&file.name) != Some(file));
            old.bytes() > bytes_max && unshared.map(|file| file.size).sum::<u64>() > bytes_max
        };
        self.inner.transfers.give_up(|_, old| is_costly(old));
        let mut lent = self.inner.lent.lock();
        lent.retain(|_, (_, old)| !is_costly(&old.manifest));
    }

    /// Returns whether a new snapshot must be made for a peer. This is the case if the peer wants a later one than the current
    /// one, and the state has applied enough entries. `applied` is the last entry that the state has applied.
    pub fn is_wanted(&self, applied: Option<LogId>) -> bool {
        let wanted = self.inner.wanted.load(Ordering::Relaxed);
        let reaches = |id: Option<LogId>| id.is_some_and(|id| id.index >= wanted);
        wanted > 0 && !reaches(self.last()) && reaches(applied)
    }

    /// Makes `snapshot` the current one after it was received from another node and installed.
    pub fn installed(&self, snapshot: RaftSnapshot) {
        self.inner.counters.installed.inc();
        self.replace(snapshot);
    }

    /// Creates a handle to the complete snapshot in `path`. The snapshot is deleted when its last handle is dropped, unless it
    /// becomes the current one or [`SnapshotDir::keep`] is called.
    pub fn hold(
        &self,
        path: PathBuf,
        manifest: SnapshotManifest,
        verified: bool,
    ) -> io::Result<RaftSnapshot> {
        Ok(RaftSnapshot {
            meta: meta_of(&manifest.applied)?,
            snapshot: Arc::new(SnapshotDir {
                path,
                manifest,
                verified,
                transfers: self.inner.transfers.clone(),
                keep: AtomicBool::new(false),
                outflow: Outflow::default(),
            }),
        })
    }

    /// Returns a path for a new snapshot. No other snapshot has used it.
    pub fn new_path(&self) -> PathBuf {
        let number = self.inner.next.fetch_add(1, Ordering::Relaxed);
        self.inner.dir.join(format!("{number:010}"))
    }

    /// Makes `snapshot` the current one, unless the current one is newer. A newer one may have been installed while `snapshot`
    /// was being made.
    fn replace(&self, snapshot: RaftSnapshot) {
        let mut current = self.inner.current.lock();
        let last = |of: &RaftSnapshot| of.snapshot.manifest.applied.log_id;
        if current
            .as_ref()
            .is_some_and(|current| last(current) > last(&snapshot))
        {
            snapshot.snapshot.keep.store(false, Ordering::Relaxed);
            return;
        }
        snapshot.snapshot.keep();
        let old = current.replace(snapshot);
        // Dropping the last handle deletes the directory, which is too slow to do under the lock.
        drop(current);
        if let Some(old) = old {
            old.snapshot.keep.store(false, Ordering::Relaxed);
        }
    }
}

/// Returns openraft's metadata for a snapshot: its last entry and its membership, as given by `applied`.
pub fn meta_of(applied: &Applied) -> io::Result<RaftSnapshotMeta> {
    let last_membership = match &applied.membership {
        Some(bytes) => convert::decode_membership(bytes)
            .map_err(|what| io::Error::new(io::ErrorKind::InvalidData, what))?,
        None => RaftStoredMembership::default(),
    };
    Ok(RaftSnapshotMeta {
        last_log_id: applied.log_id.map(convert::raft_log_id),
        last_membership,
    })
}

fn remove(path: &Path) -> io::Result<()> {
    match path.is_dir() {
        true => fs::remove_dir_all(path),
        false => fs::remove_file(path),
    }
}

/// Shared handle to the directory of a snapshot. For openraft, this is the data of the snapshot.
pub type SnapshotData = Arc<SnapshotDir>;

/// Openraft's snapshot.
pub type RaftSnapshot = openraft::type_config::alias::SnapshotOf<Types, SnapshotData>;

#[cfg(test)]
mod tests;
