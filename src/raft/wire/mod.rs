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
mod header;
mod message;
pub mod rare;
mod report;
pub mod translate;

pub use append::{ASKS_FOR_PROMISE, Append, PeerResponse, ResponseMeta, check_response};
pub use header::{
    Call, HEADER_LEN, Header, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, STREAM_PATH, STREAM_PROTOCOL,
};
pub use message::{Cursor, FRAME_LEN_MAX, PROTOCOL, RESPONSE_LEN_MAX, Segments, WireError};
pub use rare::{
    AboutYou, AdoptRequest, AdoptResponse, CHUNK_LEN_MAX, FetchReply, FetchRequest, HelloRequest,
    HelloResponse, ReadIndexAsked, ReadIndexGiven, Readiness, SnapshotMessage, SnapshotReply,
    TransferAsked, TransferGiven, VoteAsked, VoteGiven,
};
pub use report::{
    Candidacy, LeaderReport, MemberReport, Question, Resignation, SnapshotProgress, Support,
    padding,
};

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

/// Maximum size of the body of a request that gets exactly one response, in bytes.
pub const CALL_LEN_MAX: usize = FRAME_LEN_MAX;
