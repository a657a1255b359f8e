//! The readers of messages between nodes, for the fuzzer.

use bytes::{Bytes, BytesMut};
use quorate_machine::fuzzing::FuzzTarget;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio_util::codec::Decoder;

use crate::core::{RaftStoredMembership, convert};
use crate::wire::{
    AdoptRequest, AdoptResponse, Append, Call, Candidacy, Cursor, FetchReply, FetchRequest, Header,
    HelloRequest, HelloResponse, PeerResponse, Question, ReadIndexAsked, ReadIndexGiven, Readiness,
    Segments, SnapshotMessage, SnapshotReply, TransferAsked, TransferGiven, VoteAsked, VoteGiven,
    codec, rare, translate,
};

/// The fuzz targets of this crate.
pub const READERS: &[FuzzTarget] = &[
    FuzzTarget::new("handshake", handshake),
    FuzzTarget::new("membership", membership),
    FuzzTarget::new("peer-answer", response),
    FuzzTarget::new("peer-request", request),
    FuzzTarget::new("peer-stream", stream),
];

/// Reads the frames of a stream.
fn stream(bytes: &[u8]) {
    let (mut codec, mut bytes) = (codec(), BytesMut::from(bytes));
    while let Ok(Some(frame)) = codec.decode(&mut bytes) {
        request(&frame);
    }
}

/// Reads a request of a peer. A message with a fixed layout has exactly one encoding.
fn request(bytes: &[u8]) {
    let message = Bytes::copy_from_slice(bytes);
    let mut cursor = Cursor::new(message.clone());
    let Ok(header) = Header::decode(&mut cursor) else {
        return;
    };
    let mut out = Segments::default();
    match header.call {
        Call::Append => {
            let Ok(append) = Append::decode(&header, cursor) else {
                return;
            };
            append.encode(&header, &mut out);
            assert_eq!(out.into_bytes(), message);
            let Ok(request) = translate::raft_append(header.vote, append.clone()) else {
                return;
            };
            // A membership can have several encodings, so only the ids are compared.
            let (vote, again) = translate::append(request);
            assert_eq!((vote, again.last()), (header.vote, append.last()));
        }
        Call::Snapshot => {
            if let Ok(part) = SnapshotMessage::decode(cursor) {
                part.encode(&header, &mut out);
                assert_eq!(out.into_bytes(), message);
            }
        }
        Call::Vote | Call::PreVote => {
            if let Some(asked) = plain::<VoteAsked>(&cursor.take_rest()) {
                translate::raft_vote(header.vote, asked);
            }
        }
        Call::Transfer => {
            if let Some(asked) = plain::<TransferAsked>(&cursor.take_rest()) {
                translate::raft_transfer(header.vote, asked);
            }
        }
        Call::ReadIndex => drop(plain::<ReadIndexAsked>(&cursor.take_rest())),
        Call::Fetch => drop(plain::<FetchRequest>(&cursor.take_rest())),
        Call::Hello
        | Call::Adopt
        | Call::CanLead
        | Call::Marks
        | Call::MembershipFormat
        | Call::ClusterVersion => {}
    }
}

/// Reads the response of a peer.
fn response(bytes: &[u8]) {
    let Ok(received) = PeerResponse::decode(Bytes::copy_from_slice(bytes)) else {
        return;
    };
    let mut out = Segments::default();
    let response = received.response.clone();
    response.encode(received.seq, received.signs, &mut out);
    let again = PeerResponse::decode(out.into_bytes()).expect("an answer that was just encoded");
    assert_eq!((again.seq, again.signs), (received.seq, received.signs));
    if let PeerResponse::Rare(given) = &received.response {
        assert_eq!(again.response, received.response);
        plain::<VoteGiven>(given);
        plain::<TransferGiven>(given);
        plain::<Readiness>(given);
        drop((Candidacy::decode(given), Question::decode(given)));
        plain::<ReadIndexGiven>(given);
        plain::<SnapshotReply>(given);
        plain::<FetchReply>(given);
    }
}

/// Reads the messages of nodes that do not know each other yet.
fn handshake(bytes: &[u8]) {
    let message = Bytes::copy_from_slice(bytes);
    plain::<HelloRequest>(&message);
    plain::<HelloResponse>(&message);
    plain::<AdoptRequest>(&message);
    plain::<AdoptResponse>(&message);
}

/// Decodes a message. If it is encoded again, the result must be the same message.
fn plain<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(
    bytes: &Bytes,
) -> Option<T> {
    let value: T = rare::decode(bytes).ok()?;
    assert_eq!(
        rare::decode(&rare::encode(&value).into()).as_ref(),
        Ok(&value)
    );
    Some(value)
}

/// Reads the members of a cluster from a log entry.
fn membership(bytes: &[u8]) {
    let Ok(stored) = convert::decode_membership(bytes) else {
        return;
    };
    let encode = |stored: &RaftStoredMembership| {
        let id = stored.log_id().map(convert::log_id);
        convert::encode_membership(id, stored.membership())
    };
    // The decoded values can differ, because the epochs 0 and 1 have the same meaning.
    let encoded = encode(&stored);
    let again = convert::decode_membership(&encoded).expect("a membership that was just encoded");
    assert_eq!(encode(&again), encoded);
}
