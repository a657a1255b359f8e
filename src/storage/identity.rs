//! The identity, the lock and the format version of a data directory.
//!
//! The identity file is readable text with a checksum at the end. To change the identity, the node writes a second file and
//! renames it over the first one. If a directory contains files but no identity file, the node refuses it and does not create a
//! new identity. A node that has lost its identity could otherwise vote twice in the same term.

mod boot;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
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
pub use moved::Moved;
pub use restoring::Restoring;

use super::audit::Audit;
use super::dir_lock::{DirLock, LOCK};
use super::directory::{LOG, found};
use super::log::disk::{Disk, RealDisk};
use super::{LogId, crash, directory, io_error, log};
use crate::checksummed::{self, ABSENT, TextFormat, exact, log_id_text};

/// Version of the layout of a data directory.
///
/// | version | change |
/// |---|---|
/// | 1 | |
/// | 2 | a cluster made of one node records its previous cluster and the first entry of the new one |
pub const FORMAT: u32 = 2;

const IDENTITY: &str = "identity";
const IDENTITY_NEW: &str = "identity.new";
/// Marks a data directory that its cluster has refused because it is a copy. No node may start on this directory again. Each start
/// gets a higher number. After another start on the copy, the other nodes would therefore mistake the copy for the newest
/// directory.
const REFUSED: &str = "refused";
/// Marks a node that joins a running cluster by itself, until it has its vote. After a crash, the node finishes what it began. A
/// node without this mark never asks for a vote, because an operator may have taken the vote away.
const JOINING: &str = "joining";
const STATE: &str = "state";
const SNAPSHOTS: &str = "snapshots";

/// Directory that some file systems create in their root. A new data directory may contain this directory, because it may be the
/// root of a file system.
const LOST_AND_FOUND: &str = "lost+found";

const TEXT: TextFormat = TextFormat::of_record("quorate data directory", FORMAT);

/// Content of the identity file. The file is written when the directory is created. The cluster id is added when the node becomes
/// part of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Identity {
    /// Id of the cluster that this node belongs to (32 hex digits). `None` until the node is part of a cluster.
    pub cluster_id: Option<String>,
    /// Id of the node. Node ids are never reused.
    pub node_id: u64,
    /// Random id that is created with the directory. If the directory is deleted and created again, the new one has another id.
    pub node_uuid: String,
    /// Origin of the cluster, if it was created from this node alone after the loss of a majority, or from a backup.
    pub recovered: Option<Recovered>,
}

/// Origin of a cluster that was created from a single node, after the loss of a majority or from a backup.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Recovered {
    /// Id of the previous cluster (32 hex digits).
    pub from: String,
    /// Log id of the entry that makes this node the only member. If a crash interrupted the recovery, this entry may be missing
    /// at the end of the log. The node then writes it at the next start.
    pub at: LogId,
}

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
    #[doc(hidden)]
    pub fn is_locked(path: &Path) -> bool {
        DirLock::is_held(path)
    }

    /// Returns whether `path` is known to have no data of a cluster yet. That includes a directory whose
    /// restore is not complete.
    #[doc(hidden)]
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
    #[doc(hidden)]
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

impl Identity {
    /// Returns a copy of this identity with the id of a new cluster, which begins with log entry `at`. Fails if the node belongs to
    /// no cluster.
    fn recovered(&self, at: LogId) -> Result<Identity, String> {
        let Some(from) = self.cluster_id.clone() else {
            return Err(format!(
                "node {} does not belong to a cluster",
                self.node_id
            ));
        };
        let salt = uuid::Uuid::new_v4().simple().to_string();
        Ok(Identity {
            cluster_id: Some(self.derived(&from, at, &salt)),
            recovered: Some(Recovered { from, at }),
            ..self.clone()
        })
    }

    /// Derives the id of the new cluster (32 hex digits), which always differs from `from`, the id of the old one. An operator may
    /// create two new clusters from the same old one: from two of its nodes, or from a node and a copy of that node's directory. The
    /// two clusters must have different ids, so the hashed text includes the uuid of the directory and the random `salt`.
    fn derived(&self, from: &str, at: LogId, salt: &str) -> String {
        let (uuid, at) = (&self.node_uuid, log_id_text(Some(at)));
        let mut text = format!("quorate recovered {from} {uuid} {at} {salt}");
        loop {
            let mut hex = blake3::hash(text.as_bytes()).to_hex().to_string();
            hex.truncate(32);
            if hex != from {
                return hex;
            }
            text.push('+');
        }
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

/// Creates the log directory in the data directory at `path`, with a file that marks the log as never opened.
fn create_log(path: &Path) -> io::Result<()> {
    let log_dir = path.join(LOG);
    fs::create_dir_all(&log_dir)?;
    let log_disk = RealDisk::new(&log_dir);
    if log_disk.list()?.is_empty() {
        log_disk.create(log::FRESH)?;
    }
    log_disk.sync_dir()?;
    let path = path.canonicalize()?;
    directory::sync(&path)?;
    path.parent().map_or(Ok(()), directory::sync)
}

fn new_uuid() -> String {
    uuid::Uuid::new_v4().simple().to_string()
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

fn encode(identity: &Identity) -> String {
    let Identity {
        node_id, node_uuid, ..
    } = identity;
    let cluster_id = identity.cluster_id.as_deref().unwrap_or(ABSENT);
    let lines = format!("cluster_id {cluster_id}\nnode_id {node_id}\nnode_uuid {node_uuid}\n");
    // Format 1 is used whenever it can represent the identity, because older versions of Quorate can read only this format.
    let Some(Recovered { from, at }) = &identity.recovered else {
        return TEXT.checksummed(1, &lines);
    };
    let at = log_id_text(Some(*at));
    let lines = format!("{lines}recovered_from {from}\nrecovered_at {at}\n");
    TEXT.checksummed(FORMAT, &lines)
}

/// Parses an identity file. `Err` holds the reason if it is not valid.
fn decode(bytes: &[u8]) -> Result<Identity, String> {
    let (format, mut lines) = TEXT.open(bytes)?;
    let mut identity = Identity {
        cluster_id: lines.field("cluster_id")?.present()?.map(str::to_owned),
        node_id: lines.field("node_id")?.number()?,
        node_uuid: lines.field("node_uuid")?.word()?.to_owned(),
        recovered: None,
    };
    if format > 1 {
        let from = lines.field("recovered_from")?.word()?.to_owned();
        let at = lines.field("recovered_at")?.log_id()?;
        identity.recovered = at.map(|at| Recovered { from, at });
    }
    exact(identity, bytes, encode)
}

fn read<D: Disk>(path: &Path, disk: &D) -> Result<Identity, OpenError> {
    let bytes = checksummed::read(disk, IDENTITY).map_err(io_error(path))?;
    decode(&bytes.unwrap_or_default()).map_err(|reason| {
        OpenError(format!(
            "cannot use the identity file {}: {reason}. Do not create a new one. Restore the correct file from a copy, or set \
             this directory aside and rejoin with a new node id (quorate node replace)",
            path.join(IDENTITY).display()
        ))
    })
}

/// Writes the identity file. After a crash, it holds either the old or the new identity.
fn write<D: Disk>(disk: &D, identity: &Identity) -> io::Result<()> {
    let new = checksummed::write_beside(disk, IDENTITY, encode(identity).as_bytes())?;
    crash::at("identity:written");
    disk.rename(&new, IDENTITY)?;
    crash::at("identity:renamed");
    disk.sync_dir()
}
