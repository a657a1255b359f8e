//! The identity, the lock and the format version of a data directory.
//!
//! The identity file is readable text with a checksum at the end. To change the identity, the node writes a second file and
//! renames it over the first one. If a directory contains files but no identity file, the node refuses it and does not create a
//! new identity. A node that has lost its identity could otherwise vote twice in the same term.

mod boot;
mod file;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod layout;
mod moved;
mod promise;
mod restoring;
#[cfg(test)]
mod tests;

use std::fs;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

pub use super::OpenError;
pub use boot::{Boot, Starts};
pub use file::{FORMAT, Identity, Recovered};
pub use moved::Moved;
pub use restoring::Restoring;

use self::file::{IDENTITY, IDENTITY_NEW, new_uuid, read, write};
use self::layout::{LOST_AND_FOUND, SNAPSHOTS, STATE, create_log};
use super::audit::Audit;
use super::dir_lock::{DirLock, LOCK};
use super::directory::{LOG, found};
use super::log::disk::{Disk, RealDisk};
use super::{LogId, directory, io_error, log};
use crate::checksummed;

/// Marks a data directory that its cluster has refused because it is a copy. No node may start on this directory again. Each start
/// gets a higher number. After another start on the copy, the other nodes would therefore mistake the copy for the newest
/// directory.
const REFUSED: &str = "refused";
/// Marks a node that joins a running cluster by itself, until it has its vote. After a crash, the node finishes what it began. A
/// node without this mark never asks for a vote, because an operator may have taken the vote away.
const JOINING: &str = "joining";

/// An open data directory. It stays locked until this value is dropped, and until a state that
/// shares the lock is closed.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    identity: Mutex<Identity>,
    audit: Audit,
    boot: Boot,
    moved: moved::Members,
    pub(crate) lock: Option<Arc<DirLock>>,
    /// True in a simulation. Changes of the identity, refusals and audit lines are then not written to the disk.
    #[cfg(feature = "simulation")]
    is_simulated: bool,
}

impl DataDir {
    /// Opens and locks the data directory at `path` for node `node_id`. Creates it if the directory is absent or empty.
    ///
    /// # Errors
    /// If the directory is locked by another process, belongs to another node, has a newer format, is damaged, or is not a data
    /// directory.
    pub fn open(path: &Path, node_id: u64) -> Result<DataDir, OpenError> {
        let here = io_error(path);
        directory::make(path).map_err(here)?;
        let disk = RealDisk::new(path);
        // The check comes before the lock file is created, because nothing may be written to a directory that is not a data
        // directory.
        check_kind(path, &disk)?;
        let lock = DirLock::exclusive(path)?;
        if check_kind(path, &disk)? == DirKind::New {
            create(path, &disk, node_id).map_err(here)?;
        }
        // An earlier process may have renamed a new identity file and crashed before it synced the directory.
        disk.sync_dir().map_err(here)?;
        restoring::clear_mark(&disk).map_err(here)?;
        let identity = read(path, &disk)?;
        if identity.node_id != node_id {
            return Err(OpenError(format!(
                "data directory {} belongs to node {}, not to node {node_id}: give node {node_id} a directory of its own, \
                 or start node {} here",
                path.display(),
                identity.node_id,
                identity.node_id
            )));
        }
        check_log(path)?;
        check_refused(path)?;
        let boot = boot::next(&disk).map_err(|why| {
            OpenError(format!(
                "cannot use data directory {}: {why}. Restore the correct file from a copy, or set this directory aside and \
                 rejoin with a new node id (quorate node replace)",
                path.display()
            ))
        })?;
        Ok(DataDir {
            path: path.to_owned(),
            identity: Mutex::new(identity),
            audit: Audit::of(path),
            boot,
            moved: moved::Members::load(path)?,
            lock: Some(Arc::new(lock)),
            #[cfg(feature = "simulation")]
            is_simulated: false,
        })
    }

    /// Opens the existing data directory at `path` to inspect it. The directory may belong to any node. This function writes
    /// nothing.
    ///
    /// # Errors
    /// In the same cases as [`DataDir::open`], and if `path` is not a data directory yet.
    pub fn inspect(path: &Path) -> Result<DataDir, OpenError> {
        if !path.is_dir() {
            return Err(OpenError(format!(
                "directory {} does not exist",
                path.display()
            )));
        }
        let disk = RealDisk::new(path);
        if check_kind(path, &disk)? == DirKind::New {
            return Err(OpenError(format!(
                "{} is not a data directory: it contains no node data",
                path.display()
            )));
        }
        let lock = DirLock::shared(path)?;
        let identity = Mutex::new(read(path, &disk)?);
        Ok(DataDir {
            path: path.to_owned(),
            identity,
            audit: Audit::of(path),
            boot: Boot::default(),
            moved: moved::Members::default(),
            lock: lock.map(Arc::new),
            #[cfg(feature = "simulation")]
            is_simulated: false,
        })
    }

    /// Returns whether a node or a restore is using the directory at `path`.
    pub fn is_locked(path: &Path) -> bool {
        DirLock::is_held(path)
    }

    /// Returns whether `path` is known to have no data of a cluster yet. That includes a directory whose
    /// restore is not complete.
    pub fn is_unused(path: &Path) -> bool {
        let disk = RealDisk::new(path);
        match disk.list() {
            Ok(names) if names.iter().any(|name| name == IDENTITY) => {
                read(path, &disk).is_ok_and(|identity| identity.cluster_id.is_none())
            }
            Ok(_) => true,
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        }
    }

    /// Returns the id of the cluster whose data is in `path`, if it can be read. A node may be running there.
    pub fn cluster_at(path: &Path) -> Option<String> {
        read(path, &RealDisk::new(path)).ok()?.cluster_id
    }

    /// Returns a future that ends when all holders of the lock have released it.
    pub fn released(&self) -> impl Future<Output = ()> + use<> {
        let released = self.lock.as_deref().map(DirLock::released);
        async move {
            if let Some(released) = released {
                released.await;
            }
        }
    }

    /// Returns the current identity.
    pub fn identity(&self) -> Identity {
        self.identity.lock().clone()
    }

    /// Returns the number and the nonce of the node's current start.
    pub fn boot(&self) -> Boot {
        self.boot
    }

    /// Returns the latest known start of every other node.
    ///
    /// # Errors
    /// If the file cannot be read or is damaged. The returned text describes the reason.
    pub fn starts_heard(&self) -> Result<Starts, String> {
        boot::read_starts(&RealDisk::new(&self.path))
    }

    /// Saves the latest known starts durably.
    ///
    /// # Errors
    /// If the write fails. The file may then still have its previous content.
    pub fn keep_starts(&self, heard: &Starts) -> io::Result<()> {
        boot::write_starts(&RealDisk::new(&self.path), heard)
    }

    /// Returns the members whose address differs from the address that the cluster has recorded.
    pub fn moved(&self) -> Vec<Moved> {
        self.moved.0.lock().clone()
    }

    /// Returns the current address of the peer listener of member `id`. The result is `recorded`, the address that the cluster
    /// has recorded, unless a new address replaces it.
    pub fn peer_addr(&self, id: u64, recorded: &str) -> String {
        let moved = self.moved.0.lock();
        let new = moved
            .iter()
            .find(|moved| moved.id == id && moved.from == recorded);
        new.map_or(recorded, |new| &new.peer_addr).to_owned()
    }

    /// Replaces the list of the members whose addresses have changed. On return, the new list is durable.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn set_moved(&self, moved: Vec<Moved>) -> io::Result<()> {
        moved::write(&RealDisk::new(&self.path), &moved)?;
        *self.moved.0.lock() = moved;
        Ok(())
    }

    /// Marks the directory durably as refused by its cluster, for the reason `why`. Afterwards, no node can start on it.
    ///
    /// # Errors
    /// If the write fails.
    pub fn refuse(&self, why: &str) -> Result<(), OpenError> {
        #[cfg(feature = "simulation")]
        if self.is_simulated {
            return Ok(());
        }
        let disk = RealDisk::new(&self.path);
        // The file has its name before its text, because even an empty one keeps a node from starting.
        let note = || {
            let file = disk.create(REFUSED)?;
            file.write(0, &[IoSlice::new(why.as_bytes())])?;
            file.sync()?;
            disk.sync_dir()
        };
        note().map_err(io_error(&self.path))
    }

    /// Returns whether the node has begun to join a cluster by itself and has not finished.
    pub fn is_joining(&self) -> bool {
        self.path.join(JOINING).exists()
    }

    /// Records durably whether the node is joining a cluster by itself.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn set_joining(&self, joining: bool) -> io::Result<()> {
        let disk = RealDisk::new(&self.path);
        match joining {
            true => checksummed::replace(&disk, JOINING, &[]),
            false => disk.remove(JOINING).and_then(|()| disk.sync_dir()),
        }
    }

    /// Appends `object`, the text of a JSON object, as a line to the audit file.
    ///
    /// # Errors
    /// If the write fails.
    pub fn audit(&self, object: &str) -> io::Result<()> {
        #[cfg(feature = "simulation")]
        if self.is_simulated {
            return Ok(());
        }
        self.audit.add(object)
    }

    /// Stores the cluster id durably. If `replace` is true, the new id may replace a different one. Callers may set `replace`
    /// only while the log contains neither a vote nor an entry.
    ///
    /// # Errors
    /// If the write fails, or another cluster id is set and `replace` is false.
    pub fn set_cluster_id(&self, cluster_id: &str, replace: bool) -> Result<(), OpenError> {
        if cluster_id.len() != 32 || !cluster_id.bytes().all(|b| b.is_ascii_hexdigit()) {
            return Err(OpenError(format!(
                "a cluster id is 32 hex digits, not {cluster_id:?}"
            )));
        }
        let mut identity = self.identity.lock();
        match &identity.cluster_id {
            Some(set) if set == cluster_id => return Ok(()),
            Some(set) if !replace => {
                return Err(OpenError(format!(
                    "data directory {} belongs to cluster {set}, not to cluster {cluster_id}: to join another cluster, a node \
                     needs an empty data directory and a new node id",
                    self.path.display()
                )));
            }
            _ => {}
        }
        let changed = Identity {
            cluster_id: Some(cluster_id.to_owned()),
            ..identity.clone()
        };
        self.replace(&mut identity, changed)
    }

    /// Moves this node durably to a new cluster. Log entry `at` makes the node the only member of the new cluster. After a crash,
    /// the directory has either the old or the new identity. Returns the id of the new cluster.
    ///
    /// # Errors
    /// If the node belongs to no cluster, or the write fails.
    pub fn recover(&self, at: LogId) -> Result<String, OpenError> {
        let mut identity = self.identity.lock();
        let changed = identity
            .recovered(at)
            .map_err(|why| OpenError(format!("data directory {}: {why}", self.path.display())))?;
        self.replace(&mut identity, changed)?;
        Ok(identity.cluster_id.clone().unwrap_or_default())
    }

    /// Replaces `identity`, which is this directory's identity, on the disk and in memory.
    fn replace(&self, identity: &mut Identity, changed: Identity) -> Result<(), OpenError> {
        #[cfg(feature = "simulation")]
        if self.is_simulated {
            *identity = changed;
            return Ok(());
        }
        let written = write(&RealDisk::new(&self.path), &changed);
        written.map_err(io_error(&self.path))?;
        *identity = changed;
        Ok(())
    }

    /// Creates the data directory of a simulated node. It uses `identity` and `boot` instead of reading files.
    #[cfg(feature = "simulation")]
    pub fn simulated(path: PathBuf, identity: Identity, boot: Boot) -> DataDir {
        DataDir {
            audit: Audit::of(&path),
            path,
            identity: Mutex::new(identity),
            boot,
            moved: moved::Members::default(),
            lock: None,
            is_simulated: true,
        }
    }

    /// Returns the path of the data directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the path of the log directory.
    pub fn log_dir(&self) -> PathBuf {
        self.path.join(LOG)
    }

    /// Returns the path of the state directory.
    pub fn state_dir(&self) -> PathBuf {
        self.path.join(STATE)
    }

    /// Returns the path of the directory for snapshots. The directory must be on the same file system as the state, because
    /// snapshots contain hard links to files of the state.
    pub fn snapshots_dir(&self) -> PathBuf {
        self.path.join(SNAPSHOTS)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum DirKind {
    /// The directory is empty, or its creation was interrupted.
    New,
    /// The directory has an identity file.
    Old,
}

/// Determines whether the directory is new or an existing data directory. Fails if it is neither.
fn check_kind(path: &Path, disk: &RealDisk) -> Result<DirKind, OpenError> {
    let names = disk.list().map_err(io_error(path))?;
    if names.iter().any(|name| name == IDENTITY) {
        return Ok(DirKind::Old);
    }
    if names.iter().any(|name| name == restoring::RESTORING) {
        return Err(OpenError(format!(
            "{}: the restore of a backup into this directory was interrupted: repeat it (quorate restore)",
            path.display()
        )));
    }
    for name in &names {
        let expected = match name.as_str() {
            LOCK | IDENTITY_NEW | LOST_AND_FOUND => true,
            LOG => holds_only(&path.join(LOG), &[log::FRESH]).map_err(io_error(path))?,
            STATE => holds_only(&path.join(STATE), &[]).map_err(io_error(path))?,
            _ => false,
        };
        if !expected {
            return Err(OpenError(format!(
                "{} contains {name:?} but no identity file: it is not a data directory, or its identity file is lost. Give \
                 the node an empty directory. If this is the damaged directory of a node, set it aside and rejoin with a new \
                 node id (quorate node replace)",
                path.display()
            )));
        }
    }
    Ok(DirKind::New)
}

fn holds_only(path: &Path, allowed: &[&str]) -> io::Result<bool> {
    let names = RealDisk::new(path).list()?;
    Ok(names.iter().all(|name| allowed.contains(&name.as_str())))
}

/// Creates the content of a new data directory. The identity file is written last. If the process crashes before that, the
/// directory still counts as new.
fn create(path: &Path, disk: &RealDisk, node_id: u64) -> io::Result<()> {
    create_log(path)?;
    let identity = Identity {
        cluster_id: None,
        node_id,
        node_uuid: new_uuid(),
        recovered: None,
    };
    write(disk, &identity)
}

/// Fails if the directory at `path` is marked as refused.
fn check_refused(path: &Path) -> Result<(), OpenError> {
    let note = path.join(REFUSED);
    match found(fs::read(&note)).map_err(io_error(path))? {
        Some(why) => Err(OpenError(format!(
            "data directory {} was refused by its cluster: {}. (Only if no other data of the cluster is left: delete {})",
            path.display(),
            String::from_utf8_lossy(&why),
            note.display()
        ))),
        None => Ok(()),
    }
}

/// Fails if the log is missing. Every directory with an identity has a log, or at least the file `fresh`, which marks a log that
/// was never opened. A lost log must not be replaced by an empty one, because the node would forget its votes and acknowledged
/// entries.
fn check_log(path: &Path) -> Result<(), OpenError> {
    let log_dir = path.join(LOG);
    let has = |name| log_dir.join(name).try_exists().map_err(io_error(path));
    if has(log::FRESH)? || has(log::SYNC_MARK)? {
        return Ok(());
    }
    Err(OpenError(format!(
        "the log in {} is missing, and with it votes and entries that this node acknowledged. Restore the log, or set this \
         directory aside and rejoin with a new node id (quorate node replace)",
        log_dir.display()
    )))
}
