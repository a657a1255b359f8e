//! The identity of a node, and the file that stores it.

use std::io;
use std::path::Path;

use crate::checksummed::{self, ABSENT, TextFormat, exact, log_id_text};
use crate::log::disk::Disk;
use crate::{LogId, OpenError, crash, io_error};

/// Version of the layout of a data directory.
///
/// | version | change |
/// |---|---|
/// | 1 | |
/// | 2 | a cluster made of one node records its previous cluster and the first entry of the new one |
pub const FORMAT: u32 = 2;

pub(super) const IDENTITY: &str = "identity";
pub(super) const IDENTITY_NEW: &str = "identity.new";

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

impl Identity {
    /// Returns a copy of this identity with the id of a new cluster, which begins with log entry `at`. Fails if the node belongs to
    /// no cluster.
    pub(super) fn recovered(&self, at: LogId) -> Result<Identity, String> {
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

pub(super) fn new_uuid() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}

fn encode(identity: &Identity) -> String {
    let Identity {
        node_id, node_uuid, ..
    } = identity;
    let cluster_id = identity.cluster_id.as_deref().unwrap_or(ABSENT);
    let lines = format!("cluster_id {cluster_id}\nnode_id {node_id}\nnode_uuid {node_uuid}\n");
    // Each identity has one encoding, and the format tells whether the lines of a recovery follow.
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

pub(super) fn read<D: Disk>(path: &Path, disk: &D) -> Result<Identity, OpenError> {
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
pub(super) fn write<D: Disk>(disk: &D, identity: &Identity) -> io::Result<()> {
    let new = checksummed::write_beside(disk, IDENTITY, encode(identity).as_bytes())?;
    crash::at("identity:written");
    disk.rename(&new, IDENTITY)?;
    crash::at("identity:renamed");
    disk.sync_dir()
}
