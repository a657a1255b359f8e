//! Encoding of the messages between the nodes of a cluster. The layout is independent of openraft's types.
//!
//! Every request except a handshake ([`rare`]) starts with a [`Header`] of 112 bytes, which names the sender, the receiver, the
//! cluster and the vote. A request is the body of a unary call, which gets exactly one response, or one frame of a stream. Append
//! requests are on the hot path and have a fixed layout ([`append`]), so the bodies of entries are neither copied nor decoded.
//! All other requests are encoded with `postcard` ([`rare`]). Every response to a request with a header starts with 24 bytes of a
//! fixed layout ([`append::PeerResponse`]).
//!
//! Numbers are little-endian. Decoding never panics: any input gives a value or a [`WireError`], and the memory allocated is
//! bounded by the length of the input. This module does not check whether the ids in a header are correct. The module `peer`
//! does.

pub mod append;
pub mod rare;
mod report;
pub mod translate;

pub use append::{ASKS_FOR_PROMISE, Append, PeerResponse, ResponseMeta, check_response};
pub use rare::{
    AboutYou, AdoptRequest, AdoptResponse, CHUNK_LEN_MAX, FetchReply, FetchRequest, HelloRequest,
    HelloResponse, PROTOCOL, ReadIndexAsked, ReadIndexGiven, Readiness, SnapshotMessage,
    SnapshotReply, TransferAsked, TransferGiven, VoteAsked, VoteGiven,
};
pub use report::{
    Candidacy, LeaderReport, MemberReport, Question, Resignation, SnapshotProgress, Support,
    padding,
};

use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use quorate_storage::identity::Boot;
use quorate_storage::{LogId, Vote};

/// Maximum size of a frame of a stream, or of the body of a unary call, in bytes (8 MiB). The largest log entry (4 MiB) fits
/// easily.
pub const FRAME_LEN_MAX: usize = 8 << 20;
/// Maximum size of a response without snapshot data, in bytes.
pub const RESPONSE_LEN_MAX: usize = 64 << 10;
/// Size of a [`Header`] in bytes.
pub const HEADER_LEN: usize = 112;

/// Reason why received bytes are not a valid message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The message ends before its last field.
    #[error("a message ends before its last field")]
    Short,
    /// The message has another protocol version, so nothing else in it can be trusted.
    #[error("a message has protocol version {0}, but this node uses version {PROTOCOL}")]
    Version(u32),
    /// The message contains an invalid or contradictory value.
    #[error("a malformed message: {0}")]
    Malformed(String),
}

impl WireError {
    fn malformed(what: impl Into<String>) -> WireError {
        WireError::Malformed(what.into())
    }
}

/// First part of every request except a handshake. It names the sender, the receiver and the vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// Kind of the request. For a unary call, it must match the path of the HTTP request.
    pub call: Call,
    /// Id of the sender's cluster.
    pub cluster: [u8; 16],
    /// Node id of the sender.
    pub from: u64,
    /// Id of the sender's data directory.
    pub from_uuid: [u8; 16],
    /// Identifies the current start of the sender's process on that directory.
    pub boot: Boot,
    /// Node id of the intended receiver.
    pub to: u64,
    /// Id of the intended receiver's data directory, or zeros if the sender does not know it.
    pub to_uuid: [u8; 16],
    /// Vote that the request is about. For an append or a transfer, it is the vote that made the sender the leader. For a vote
    /// request, it is the vote that the candidate asks for.
    pub vote: Vote,
    /// Sequence number of the request on its connection. The response repeats this number.
    /// Its highest bit is [`ASKS_FOR_PROMISE`].
    pub seq: u64,
}

impl Header {
    /// Appends the encoded header to `out`.
    pub fn encode(&self, out: &mut Segments) {
        out.put_u32(PROTOCOL);
        let code = CODES.iter().find(|(call, _)| *call == self.call);
        out.put_u8(code.expect("a handshake has no header").1);
        out.put_u8(u8::from(self.vote.committed));
        out.put(&[0; 2]);
        out.put(&self.cluster);
        out.put_u64(self.from);
        out.put(&self.from_uuid);
        out.put_u64(self.boot.number);
        out.put_u64(self.boot.nonce);
        out.put_u64(self.to);
        out.put(&self.to_uuid);
        out.put_u64(self.vote.term);
        out.put_u64(self.vote.node);
        out.put_u64(self.seq);
    }

    /// Decodes a header from the next bytes of `cursor`.
    pub fn decode(cursor: &mut Cursor) -> Result<Header, WireError> {
        let version = cursor.u32()?;
        if version != PROTOCOL {
            return Err(WireError::Version(version));
        }
        let code = cursor.u8()?;
        let call = CODES.iter().find(|(_, known)| *known == code);
        let call = call.ok_or_else(|| WireError::malformed(format!("unknown call {code}")))?;
        let committed = cursor.flag()?;
        cursor.zeros(2)?;
        Ok(Header {
            call: call.0,
            cluster: cursor.array()?,
            from: cursor.u64()?,
            from_uuid: cursor.array()?,
            boot: Boot {
                number: cursor.u64()?,
                nonce: cursor.u64()?,
            },
            to: cursor.u64()?,
            to_uuid: cursor.array()?,
            vote: Vote {
                term: cursor.u64()?,
                node: cursor.u64()?,
                committed,
            },
            seq: cursor.u64()?,
        })
    }
}

/// Numbers that stand for the kinds of requests in a header. These numbers never change, and a new kind of request gets a new
/// number. A handshake is sent before there is a cluster to name in a header, so it has no number.
const CODES: [(Call, u8); 11] = [
    (Call::Append, 1),
    (Call::Vote, 2),
    (Call::PreVote, 3),
    (Call::Transfer, 4),
    (Call::Snapshot, 5),
    (Call::Fetch, 6),
    (Call::Marks, 7),
    (Call::CanLead, 8),
    (Call::ReadIndex, 9),
    (Call::MembershipFormat, 10),
    (Call::Level, 11),
];

/// Returns the 16 bytes of an id that is given as text: 32 hex digits, with or without hyphens.
///
/// # Errors
/// If `text` is not such an id. The message contains `text`.
pub fn id_bytes(text: &str) -> Result<[u8; 16], String> {
    uuid::Uuid::parse_str(text)
        .map(uuid::Uuid::into_bytes)
        .map_err(|_| format!("\"{text}\" is not an id of 32 hex digits"))
}

/// Returns the 16 bytes of an id, or zeros if `text` is empty because the id is unknown.
///
/// # Errors
/// The same errors as [`id_bytes`].
pub fn known_id(text: &str) -> Result<[u8; 16], String> {
    match text.is_empty() {
        true => Ok([0; 16]),
        false => id_bytes(text),
    }
}

/// Returns the text of an id: 32 hex digits.
pub fn id_text(id: [u8; 16]) -> String {
    uuid::Uuid::from_bytes(id).simple().to_string()
}

/// Returns the codec for the frames of a stream. The length of a frame precedes it, as four little-endian bytes.
pub fn codec() -> tokio_util::codec::LengthDelimitedCodec {
    tokio_util::codec::LengthDelimitedCodec::builder()
        .little_endian()
        .max_frame_length(FRAME_LEN_MAX)
        .new_codec()
}

#[cfg(test)]
mod tests;

/// Kind of a request between nodes. Each kind has its own HTTP path. Every request except [`Call::Snapshot`] gets exactly one
/// response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    /// Asks a node for its identity. This also works before a cluster is formed.
    Hello,
    /// Tells a node to join a cluster.
    Adopt,
    /// Sends a heartbeat, or an append outside an append stream.
    Append,
    /// Asks a node for its vote.
    Vote,
    /// Asks a node whether it would grant a vote.
    PreVote,
    /// Tells a node that the leader transfers leadership.
    Transfer,
    /// Asks a node whether it can take over leadership now. The leader also exchanges health reports in this way.
    CanLead,
    /// Asks the leader for the read index. The leader answers only after a majority has confirmed that it still leads.
    ReadIndex,
    /// Asks a node for the newest format of memberships that it can read.
    MembershipFormat,
    /// Asks a node for the highest cluster version that it knows: see [`quorate_machine::entry::CLUSTER_VERSION`].
    Level,
    /// Asks a node for the digests of its state at certain log indexes.
    Marks,
    /// Asks a node for the manifest or a piece of a snapshot. Only a node that has no state to start from sends this.
    Fetch,
    /// Sends a snapshot that the receiver installs. The transfer has a connection of its own, so that no other request waits
    /// behind it.
    Snapshot,
}

impl Call {
    /// All kinds of requests that get exactly one response.
    pub const ALL: [Call; 12] = [
        Call::Hello,
        Call::Adopt,
        Call::Append,
        Call::Vote,
        Call::PreVote,
        Call::Transfer,
        Call::CanLead,
        Call::ReadIndex,
        Call::MembershipFormat,
        Call::Level,
        Call::Marks,
        Call::Fetch,
    ];

    /// Returns the HTTP path of this kind of request.
    pub fn path(self) -> &'static str {
        match self {
            Call::Hello => "/raft/hello",
            Call::Adopt => "/raft/adopt",
            Call::Append => "/raft/append",
            Call::Vote => "/raft/vote",
            Call::PreVote => "/raft/pre-vote",
            Call::Transfer => "/raft/transfer",
            Call::CanLead => "/raft/can-lead",
            Call::ReadIndex => "/raft/read-index",
            Call::MembershipFormat => "/raft/membership-format",
            Call::Level => "/raft/level",
            Call::Marks => "/raft/marks",
            Call::Fetch => "/raft/fetch",
            Call::Snapshot => SNAPSHOT_PATH,
        }
    }

    /// Returns the maximum size of a response to this kind of request, in bytes.
    pub(crate) fn response_len_max(self) -> usize {
        match self {
            Call::Fetch => FRAME_LEN_MAX,
            _ => RESPONSE_LEN_MAX,
        }
    }
}

/// HTTP path of requests that open an append stream.
pub const STREAM_PATH: &str = "/raft/stream";

/// Protocol name in the HTTP upgrade to an append stream.
pub const STREAM_PROTOCOL: &str = "quorate-stream";

/// HTTP path of requests that send a snapshot.
pub const SNAPSHOT_PATH: &str = "/raft/snapshot";

/// Protocol name in the HTTP upgrade to a snapshot transfer.
pub const SNAPSHOT_PROTOCOL: &str = "quorate-snapshot";

/// Maximum size of the body of a request that gets exactly one response, in bytes.
pub const CALL_LEN_MAX: usize = FRAME_LEN_MAX;

/// Bodies smaller than this number of bytes are copied. For a small body, a copy costs less than another buffer in a vectored
/// write.
const COPY_BELOW: usize = 4 << 10;

/// A message that is being written. Small fields are collected in one buffer, and large bodies are kept by reference. The
/// finished message is read through [`Buf`].
#[derive(Debug, Default)]
pub struct Segments {
    done: VecDeque<Bytes>,
    tail: BytesMut,
    len: usize,
}

impl Segments {
    /// Returns the number of bytes that were written and have not been read yet.
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn put(&mut self, bytes: &[u8]) {
        self.tail.put_slice(bytes);
        self.len += bytes.len();
    }

    pub fn put_u8(&mut self, value: u8) {
        self.put(&[value]);
    }

    pub fn put_u32(&mut self, value: u32) {
        self.put(&value.to_le_bytes());
    }

    pub fn put_u64(&mut self, value: u64) {
        self.put(&value.to_le_bytes());
    }

    pub fn put_log_id(&mut self, id: LogId) {
        self.put_u64(id.term);
        self.put_u64(id.node);
        self.put_u64(id.index);
    }

    /// Appends `body`. A large body is not copied.
    pub fn put_body(&mut self, body: Bytes) {
        if body.len() < COPY_BELOW {
            return self.put(&body);
        }
        self.len += body.len();
        self.finish_tail();
        self.done.push_back(body);
    }

    /// Returns the whole message as one piece. Copies the message only if it consists of several pieces.
    pub fn into_bytes(mut self) -> Bytes {
        self.finish_tail();
        self.copy_to_bytes(self.len)
    }

    fn finish_tail(&mut self) {
        if !self.tail.is_empty() {
            self.done.push_back(self.tail.split().freeze());
        }
    }
}

/// Nothing may be added to a message after its first byte has been read.
impl Buf for Segments {
    fn remaining(&self) -> usize {
        self.len
    }

    fn chunk(&self) -> &[u8] {
        self.done.front().map_or(&self.tail, |piece| piece)
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let pieces = self.done.iter().map(|piece| &piece[..]);
        let tail = Some(&self.tail[..]).filter(|tail| !tail.is_empty());
        let mut filled = 0;
        for (slot, piece) in slices.iter_mut().zip(pieces.chain(tail)) {
            *slot = IoSlice::new(piece);
            filled += 1;
        }
        filled
    }

    fn advance(&mut self, mut count: usize) {
        assert!(count <= self.len, "advanced past the end of a message");
        self.len -= count;
        while let Some(front) = self.done.front_mut() {
            if count < front.len() {
                return front.advance(count);
            }
            count -= front.len();
            self.done.pop_front();
        }
        self.tail.advance(count);
    }

    fn copy_to_bytes(&mut self, len: usize) -> Bytes {
        if self.done.front().is_some_and(|front| front.len() == len) {
            self.len -= len;
            return self.done.pop_front().expect("checked above");
        }
        let mut whole = BytesMut::with_capacity(len);
        whole.put(self.take(len));
        whole.freeze()
    }
}

/// A received message that is read field by field. Bodies are slices of the message, not copies.
#[derive(Debug)]
pub struct Cursor {
    rest: Bytes,
}

impl Cursor {
    pub fn new(message: Bytes) -> Cursor {
        Cursor { rest: message }
    }

    /// Returns the next `len` bytes without copying them.
    pub fn take(&mut self, len: usize) -> Result<Bytes, WireError> {
        if len > self.rest.len() {
            return Err(WireError::Short);
        }
        Ok(self.rest.split_to(len))
    }

    /// Returns all remaining bytes.
    pub fn take_rest(&mut self) -> Bytes {
        std::mem::take(&mut self.rest)
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let bytes = self.rest.first_chunk::<N>().ok_or(WireError::Short)?;
        let bytes = *bytes;
        self.rest.advance(N);
        Ok(bytes)
    }

    pub fn u8(&mut self) -> Result<u8, WireError> {
        self.array::<1>().map(|[byte]| byte)
    }

    pub fn u32(&mut self) -> Result<u32, WireError> {
        self.array().map(u32::from_le_bytes)
    }

    pub fn u64(&mut self) -> Result<u64, WireError> {
        self.array().map(u64::from_le_bytes)
    }

    /// Reads a byte that must be 0 or 1.
    pub fn flag(&mut self) -> Result<bool, WireError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(WireError::malformed(format!("invalid flag {other}"))),
        }
    }

    /// Reads reserved bytes. They must be zero, so that a later version can give them a meaning.
    pub fn zeros(&mut self, count: usize) -> Result<(), WireError> {
        match self.take(count)?.iter().all(|byte| *byte == 0) {
            true => Ok(()),
            false => Err(WireError::malformed("reserved bytes are not zero")),
        }
    }

    pub fn log_id(&mut self) -> Result<LogId, WireError> {
        let id = LogId {
            term: self.u64()?,
            node: self.u64()?,
            index: self.u64()?,
        };
        id.checked()
            .ok_or_else(|| WireError::malformed("a log index is too large"))
    }

    /// Reads an optional log id. Its bytes are always part of the message. If `present` is false, they must be zero.
    pub fn maybe_log_id(&mut self, present: bool) -> Result<Option<LogId>, WireError> {
        let id = self.log_id()?;
        match (present, id == LogId::default()) {
            (true, _) => Ok(Some(id)),
            (false, true) => Ok(None),
            (false, false) => Err(WireError::malformed("an absent log id is not zero")),
        }
    }

    /// Fails if any bytes remain.
    pub fn end(&self) -> Result<(), WireError> {
        match self.rest.len() {
            0 => Ok(()),
            extra => Err(WireError::malformed(format!(
                "{extra} unexpected bytes at the end"
            ))),
        }
    }
}
