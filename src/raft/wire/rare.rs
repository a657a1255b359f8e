//! Vote requests, leadership transfers and other rare messages, encoded with `postcard`. A new field needs a new protocol
//! version.
//!
//! # Snapshots
//!
//! The sender of a snapshot first offers the manifest. The receiver then requests one file after another, each
//! from a given offset to its end. In every frame of the sender, these fields follow the header: kind (u8), 3 reserved bytes,
//! file (u32), offset (u64), and the bytes. The receiver sends a [`SnapshotReply`], encoded with `postcard`, in each of its
//! responses.

use bytes::Bytes;
use quorate_storage::identity::DataDir;
use quorate_storage::{LogId, Vote};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::core::Member;
use crate::wire::{Cursor, HEADER_LEN, Header, PROTOCOL, Segments, WireError};

/// Request for a vote or a pre-vote. The header contains the term and the candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteAsked {
    /// Last entry of the candidate's log.
    pub last: Option<LogId>,
    /// Set if the candidate stands for election because the leader transfers leadership to it.
    pub leadership_transfer: bool,
}

/// Response to [`VoteAsked`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteGiven {
    /// Current vote of the answering node.
    pub vote: Vote,
    /// Set if the answering node votes for the candidate.
    pub granted: bool,
    /// Last entry of the answering node's log.
    pub last: Option<LogId>,
}

/// Tells a voter that the leader transfers leadership. The vote in the header identifies the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferAsked {
    /// Node id of the new leader.
    pub heir: u64,
    /// Last entry of the current leader's log. The new leader must have this entry.
    pub last: Option<LogId>,
}

/// Response to [`TransferAsked`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransferGiven {
    /// The voter accepts the transfer.
    Accepted,
    /// The voter's vote differs from the leader's, so the transfer is no longer valid.
    VoteChanged {
        /// Vote of the leader in the request.
        expected: Vote,
        /// Current vote of the answering node.
        actual: Vote,
    },
    /// The chosen new leader does not have the last entry of the old leader on its disk yet.
    LogNotFlushed {
        /// Last entry of the old leader's log.
        expected: Option<LogId>,
        /// Last entry on the answering node's disk.
        actual: Option<LogId>,
    },
}

/// Readiness of a voter to take over leadership. Add new variants only at the end. A node that cannot decode a variant
/// chooses another voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Readiness {
    /// The voter can take over now.
    Ready,
    /// The voter cannot take over yet, because it has just restarted. For a while, it may not take part in elections
    /// ([`crate::health::vote_gate`]).
    Gated,
    /// The voter can no longer take over, because it is stopping.
    Stopping,
}

/// Request for the read index of the leader. The request also reports the progress of the sender, for monitoring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadIndexAsked {
    /// Last log index that the sender has applied, or zero if it has applied nothing.
    pub applied: u64,
    /// Proven upper bound on the age of the sender's state, in milliseconds, if there is one.
    pub staleness_ms: Option<u64>,
}

/// The response to [`ReadIndexAsked`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadIndexGiven {
    /// A majority confirmed the leader after the request arrived. Every write that was acknowledged before that is in the log at
    /// or below this index.
    Confirmed(u64),
    /// The answering node does not lead, or no majority confirmed in time that it leads. The text gives the reason.
    Unconfirmed(String),
}

/// Encodes a message with `postcard`.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_stdvec(value).expect("plain data into memory")
}

/// Decodes a message that [`encode`] has encoded.
pub fn decode<T: DeserializeOwned>(bytes: &Bytes) -> Result<T, WireError> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok((_, rest)) => Err(WireError::malformed(format!(
            "{} unexpected bytes at the end",
            rest.len()
        ))),
        Err(error) => Err(WireError::malformed(error.to_string())),
    }
}

/// Asks a node for its identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HelloRequest {
    /// Protocol version of the sender ([`PROTOCOL`]).
    pub protocol: u32,
    /// Node id of the sender.
    pub from: u64,
    /// Node id that the sender expects the receiver to have.
    pub to: u64,
    /// Id of the sender's data directory.
    pub uuid: String,
    /// Id of the sender's cluster, if the sender belongs to one.
    pub cluster_id: Option<String>,
    /// Identifies the current start of the sender's process: the number of starts on the data directory so far, and a random
    /// number.
    pub boot: (u64, u64),
}

impl HelloRequest {
    /// Creates the request that the node with data directory `dir` sends to node `to`.
    pub fn of(dir: &DataDir, to: u64) -> HelloRequest {
        let (me, boot) = (dir.identity(), dir.boot());
        HelloRequest {
            protocol: PROTOCOL,
            from: me.node_id,
            to,
            uuid: me.node_uuid,
            cluster_id: me.cluster_id,
            boot: (boot.number, boot.nonce),
        }
    }
}

/// Status of the sender of a request, according to the receiver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AboutYou {
    /// The status is unknown. Either the two nodes do not belong to the same cluster, or the receiver has not learned yet that
    /// the sender joined.
    Unknown,
    /// The sender is a member.
    Member,
    /// The sender was a member and was removed.
    Removed,
    /// The sender's node id belongs to a member with this data directory, but the sender uses another directory.
    OtherDirectory(String),
    /// The sender runs on a copy of the member's data directory, or on a directory that was restored from an older copy. The
    /// sender must stop. The text gives the reason.
    Copy(String),
}

/// Identity of the answering node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HelloResponse {
    /// Protocol version of the answering node ([`PROTOCOL`]).
    pub protocol: u32,
    /// Node id of the answering node.
    pub node_id: u64,
    /// Random id of the answering node's data directory.
    pub node_uuid: String,
    /// Id of the cluster to which the answering node belongs, if any.
    pub cluster_id: Option<String>,
    /// Set if the answering node has an empty log and has never voted. Such a node can still join another cluster.
    pub pristine: bool,
    /// Addresses of the answering node, as that node reports them.
    pub me: Member,
    /// Status of the sender of the request.
    pub about_you: AboutYou,
}

/// Tells a node to store the id of a cluster. From then on, the node belongs to that cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptRequest {
    /// Node id that the sender expects the receiver to have.
    pub to: u64,
    /// Id of the data directory that the sender expects the receiver to have.
    pub node_uuid: String,
    /// Id of the cluster.
    pub cluster_id: String,
}

/// Response to [`AdoptRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdoptResponse {
    /// The node belongs to the cluster. The cluster id is on the node's disk.
    Adopted,
    /// The node does not join the cluster. The text gives the reason.
    Refused(String),
}

/// Request that a node without a state sends to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FetchRequest {
    /// Asks for the manifest of a snapshot that ends at log index `reach` or later. If the peer has no such snapshot, it answers
    /// `NotYet` and makes one.
    SnapshotManifest {
        /// Minimum log index of the last entry in the snapshot.
        reach: u64,
    },
    /// Asks for bytes of a file in the snapshot whose manifest the peer has sent.
    Chunk {
        /// Last entry in the snapshot. It identifies the snapshot.
        last: LogId,
        /// Position of the file in the manifest.
        file: u32,
        /// Offset in the file at which the requested bytes begin.
        offset: u64,
    },
}

/// Response to a `FetchRequest`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FetchReply {
    /// The encoded manifest.
    SnapshotManifest(Vec<u8>),
    /// Bytes of the file from the requested offset on. The response contains at least one byte, unless the file ends at that
    /// offset.
    Chunk(Vec<u8>),
    /// The peer does not have the snapshot yet, or no longer has it. The node must ask for a manifest again later.
    NotYet,
}

/// Maximum number of file bytes in one frame.
pub const CHUNK_LEN_MAX: usize = 1 << 20;
/// Number of bytes in a frame before the file bytes.
const PREFIX_LEN: usize = HEADER_LEN + 16;

/// Message from the sender to the receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotMessage {
    /// The manifest of the snapshot.
    Offer(Bytes),
    /// A piece of a file.
    Chunk {
        /// Position of the file in the manifest.
        file: u32,
        /// Offset in the file at which the bytes begin.
        offset: u64,
        /// The bytes of the file, at least one.
        bytes: Bytes,
    },
}

/// Message from the receiver to the sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotReply {
    /// Number of bytes of the snapshot that the receiver lacks.
    Lacks(u64),
    /// Asks for the bytes of a file from an offset to the end of the file.
    Want {
        /// Position of the file in the manifest.
        file: u32,
        /// Offset at which the requested bytes begin. The receiver already has the bytes before it.
        offset: u64,
    },
    /// The receiver needs no data right now, because it is verifying files or installing the snapshot.
    Busy,
    /// The transfer is over. Contains the receiver's vote. If this vote is higher than the sender's, the receiver rejected the
    /// snapshot. Otherwise, the snapshot is installed or was not needed.
    Over(Vote),
}

impl SnapshotMessage {
    /// Returns the size of the whole frame in bytes.
    pub fn frame_len(&self) -> usize {
        let (SnapshotMessage::Offer(bytes) | SnapshotMessage::Chunk { bytes, .. }) = self;
        PREFIX_LEN + bytes.len()
    }

    /// Appends the encoded frame to `out`.
    pub fn encode(self, header: &Header, out: &mut Segments) {
        let (code, file, offset, bytes) = match self {
            SnapshotMessage::Offer(bytes) => (0, 0, 0, bytes),
            SnapshotMessage::Chunk {
                file,
                offset,
                bytes,
            } => (1, file, offset, bytes),
        };
        header.encode(out);
        out.put_u8(code);
        out.put(&[0; 3]);
        out.put_u32(file);
        out.put_u64(offset);
        out.put_body(bytes);
    }

    /// Decodes the part of a frame after its header.
    pub fn decode(mut cursor: Cursor) -> Result<SnapshotMessage, WireError> {
        let code = cursor.u8()?;
        cursor.zeros(3)?;
        let (file, offset) = (cursor.u32()?, cursor.u64()?);
        let bytes = cursor.take_rest();
        match code {
            0 if (file, offset) == (0, 0) => Ok(SnapshotMessage::Offer(bytes)),
            1 if bytes.is_empty() || bytes.len() > CHUNK_LEN_MAX => Err(WireError::malformed(
                format!("invalid chunk size of {} bytes", bytes.len()),
            )),
            1 => Ok(SnapshotMessage::Chunk {
                file,
                offset,
                bytes,
            }),
            other => Err(WireError::malformed(format!(
                "unknown part {other} of a snapshot"
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::identity::Boot;

    use super::*;
    use crate::wire::Call;

    fn header() -> Header {
        Header {
            call: Call::Snapshot,
            cluster: [7; 16],
            from: 1,
            from_uuid: [8; 16],
            boot: Boot {
                number: 3,
                nonce: 4,
            },
            to_uuid: [6; 16],
            to: 2,
            vote: Vote::default(),
            seq: 3,
        }
    }

    #[test]
    fn what_is_sent_is_read_back() {
        for sent in [
            SnapshotMessage::Offer(Bytes::from_static(b"manifest")),
            SnapshotMessage::Chunk {
                file: 9,
                offset: 1 << 40,
                bytes: Bytes::from(vec![5; CHUNK_LEN_MAX]),
            },
        ] {
            let mut out = Segments::default();
            let len = sent.frame_len();
            sent.clone().encode(&header(), &mut out);
            assert_eq!(out.len(), len);
            let mut cursor = Cursor::new(out.into_bytes());
            assert_eq!(Header::decode(&mut cursor), Ok(header()));
            assert_eq!(SnapshotMessage::decode(cursor), Ok(sent));
        }
    }

    #[test]
    fn a_chunk_of_nothing_or_of_too_much_is_refused() {
        for len in [0, CHUNK_LEN_MAX + 1] {
            let mut out = Segments::default();
            let chunk = SnapshotMessage::Chunk {
                file: 0,
                offset: 0,
                bytes: vec![0; len].into(),
            };
            chunk.encode(&header(), &mut out);
            let mut cursor = Cursor::new(out.into_bytes());
            Header::decode(&mut cursor).unwrap();
            assert!(SnapshotMessage::decode(cursor).is_err(), "{len}");
        }
    }
}
