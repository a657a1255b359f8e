//! Encoding of append requests. They have a fixed layout, because they are on the hot path.
//!
//! After the [`Header`] come flags (u32: bit 0 if the previous log id is present, bit 1 if the committed log id is present), the
//! number of entries (u32), and these two log ids (24 bytes each, zero if absent). A table follows with 32 bytes per entry: log
//! id (24 bytes), kind (u8), 3 reserved bytes, and length of the body (u32). The bodies of all entries come last. They are
//! separate from the table, so that a frame with a few large entries consists of only a few buffers in one vectored write.
//!
//! # Responses
//!
//! Each response starts with 24 bytes: protocol version (u32), status (u8), disk level of the answering node
//! (u8), promise (u16), sequence number (u64), and wall clock of the answering node (u64, nanoseconds since 1970). The data
//! that follows depends on the status.
//!
//! The promise counts in [`PROMISE_UNIT`]. It is zero unless the request has [`ASKS_FOR_PROMISE`].

use std::time::Duration;

use bytes::Bytes;
use quorate_storage::{Kind, LogEntry, LogId, Vote};

use crate::core::DiskLevel;
use crate::wire::{Cursor, FRAME_LEN_MAX, HEADER_LEN, Header, PROTOCOL, Segments, WireError};

/// Number of bytes in a frame before the table.
const FIXED_LEN: usize = HEADER_LEN + 4 + 4 + 24 + 24;
/// Number of bytes in the table for each entry.
const ROW_LEN: usize = 32;
/// Target size of a frame, in bytes. It is well below the limit, so that a node that catches up on a long log answers often and
/// shows progress. An entry that is larger than this gets a frame of its own.
const FRAME_LEN_TARGET: usize = 1 << 20;

/// Bit of a sequence number that asks for [`ResponseMeta::promise`]. Without it, a node of 0.1.7 states no promise.
pub const ASKS_FOR_PROMISE: u64 = 1 << 63;
/// A response rounds the promise down to a multiple of this time.
const PROMISE_UNIT: Duration = Duration::from_millis(10);

/// Content of an append request after its header. The header contains the leader's vote.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Append {
    /// Entry before the first of `entries`; `None` if `entries` start the log.
    pub prev: Option<LogId>,
    /// Last entry that the leader knows to be committed.
    pub commit: Option<LogId>,
    /// Entries to append, without gaps. A heartbeat has none.
    pub entries: Vec<LogEntry>,
}

impl Append {
    /// Returns the last entry that the receiver's log must contain after it has accepted the whole append.
    pub fn last(&self) -> Option<LogId> {
        self.entries.last().map(|entry| entry.id).or(self.prev)
    }

    /// Returns the size of the whole frame in bytes.
    pub fn frame_len(&self) -> usize {
        self.entries.iter().map(entry_len).sum::<usize>() + FIXED_LEN
    }

    /// Splits the append into one or more frames, which must be sent in order. Only an append without entries gives a frame
    /// without entries.
    ///
    /// # Errors
    /// If a single entry exceeds the maximum size of a frame.
    pub fn into_frames(mut self) -> Result<Vec<Append>, String> {
        if let Some(entry) = self.entries.iter().find(|entry| {
            let len = entry_len(entry) + FIXED_LEN;
            len > FRAME_LEN_MAX
        }) {
            return Err(format!(
                "log entry {} has {} bytes, which is too large for a frame",
                entry.id.index,
                entry.body.len()
            ));
        }
        let mut frames = Vec::new();
        while let Some(count) = self.split_point() {
            let rest = self.entries.split_off(count);
            let last = self.last();
            frames.push(Append {
                prev: self.prev,
                commit: self.commit,
                entries: std::mem::replace(&mut self.entries, rest),
            });
            self.prev = last;
        }
        frames.push(self);
        Ok(frames)
    }

    /// Returns how many entries fill the next frame, or `None` if all remaining entries go into it.
    fn split_point(&self) -> Option<usize> {
        let mut len = FIXED_LEN;
        let over = self.entries.iter().position(|entry| {
            len += entry_len(entry);
            len > FRAME_LEN_TARGET
        })?;
        let count = over.max(1);
        (count < self.entries.len()).then_some(count)
    }

    /// Appends the encoded request to `out`. Large bodies are not copied.
    pub fn encode(&self, header: &Header, out: &mut Segments) {
        header.encode(out);
        let flags = u32::from(self.prev.is_some()) | u32::from(self.commit.is_some()) << 1;
        out.put_u32(flags);
        out.put_u32(u32::try_from(self.entries.len()).expect("a frame holds fewer entries"));
        out.put_log_id(self.prev.unwrap_or_default());
        out.put_log_id(self.commit.unwrap_or_default());
        for entry in &self.entries {
            out.put_log_id(entry.id);
            out.put_u8(entry.kind as u8);
            out.put(&[0; 3]);
            out.put_u32(u32::try_from(entry.body.len()).expect("an entry fits in a frame"));
        }
        for entry in &self.entries {
            out.put_body(entry.body.clone());
        }
    }

    /// Decodes the part of a request after `header`. The bodies of entries are slices of the message, not copies. Also checks the
    /// properties that the core relies on: the entries have no gaps, are in order, and have no later term than the leader.
    pub fn decode(header: &Header, mut cursor: Cursor) -> Result<Append, WireError> {
        let flags = cursor.u32()?;
        if flags > 3 {
            return Err(WireError::malformed(format!(
                "unknown append flags {flags}"
            )));
        }
        let count = cursor.u32()? as usize;
        let prev = cursor.maybe_log_id(flags & 1 != 0)?;
        let commit = cursor.maybe_log_id(flags & 2 != 0)?;
        let table_len = count.checked_mul(ROW_LEN).ok_or(WireError::Short)?;
        let mut table = Cursor::new(cursor.take(table_len)?);
        let mut entries = Vec::with_capacity(count);
        for _ in 0..count {
            entries.push(decode_entry(&mut table, &mut cursor)?);
        }
        cursor.end()?;
        let append = Append {
            prev,
            commit,
            entries,
        };
        append.check(header)?;
        Ok(append)
    }

    fn check(&self, header: &Header) -> Result<(), WireError> {
        if !header.vote.committed || header.vote.node != header.from {
            return Err(WireError::malformed(
                "an append from a node that is not the leader",
            ));
        }
        let mut before = self.prev;
        for entry in &self.entries {
            let expected = match before {
                Some(id) => id.index.checked_add(1),
                None => Some(0),
            };
            if Some(entry.id.index) != expected || before.is_some_and(|id| id >= entry.id) {
                return Err(WireError::malformed("entries are not in order"));
            }
            before = Some(entry.id);
        }
        let leader = (header.vote.term, header.vote.node);
        if before.is_some_and(|last| (last.term, last.node) > leader) {
            return Err(WireError::malformed(
                "an entry has a later term than its leader",
            ));
        }
        Ok(())
    }
}

fn entry_len(entry: &LogEntry) -> usize {
    ROW_LEN + entry.body.len()
}

fn decode_entry(table: &mut Cursor, bodies: &mut Cursor) -> Result<LogEntry, WireError> {
    let id = table.log_id()?;
    let kind = match table.u8()? {
        0 => Kind::Blank,
        1 => Kind::Commands,
        2 => Kind::Membership,
        other => return Err(WireError::malformed(format!("unknown entry kind {other}"))),
    };
    table.zeros(3)?;
    let len = table.u32()? as usize;
    if kind == Kind::Blank && len != 0 {
        return Err(WireError::malformed("a blank entry has a body"));
    }
    Ok(LogEntry {
        id,
        kind,
        body: bodies.take(len)?,
    })
}

/// Maximum length of the reason for a refusal, in bytes.
const REASON_LEN_MAX: usize = 512;

/// Response of the receiver to one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerResponse {
    /// The receiver accepted the append. All entries of its log up to this one are on its disk.
    Matched(Option<LogId>),
    /// The receiver's log lacks this entry, which precedes the first entry of the append. This response ends a stream.
    Conflict(Option<LogId>),
    /// The receiver knows a newer leader, or has voted for a newer candidate. This response ends a stream.
    HigherVote(Vote),
    /// The receiver refused the request for this reason. This response ends a stream.
    Refused(String),
    /// Response to a request other than an append, such as a vote request. [`crate::wire::rare`] encodes it.
    Rare(Bytes),
}

/// A received response, with its sequence number and the health data of the answering node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceivedResponse {
    /// Sequence number of the request that was answered.
    pub seq: u64,
    /// Wall clock and disk level of the answering node.
    pub signs: ResponseMeta,
    /// The response itself.
    pub response: PeerResponse,
}

impl PeerResponse {
    /// Appends the encoded response to request `seq` to `out`. `signs` holds the wall clock and disk level of this node.
    pub fn encode(self, seq: u64, signs: ResponseMeta, out: &mut Segments) {
        out.put_u32(PROTOCOL);
        let status = match self {
            PeerResponse::Matched(_) => 0,
            PeerResponse::Conflict(_) => 1,
            PeerResponse::HigherVote(_) => 2,
            PeerResponse::Refused(_) => 3,
            PeerResponse::Rare(_) => 4,
        };
        out.put_u8(status);
        out.put_u8(signs.room as u8);
        let units = match seq & ASKS_FOR_PROMISE {
            0 => 0,
            _ => signs.promise.as_millis() / PROMISE_UNIT.as_millis(),
        };
        out.put(&u16::try_from(units).unwrap_or(u16::MAX).to_le_bytes());
        out.put_u64(seq);
        out.put_u64(signs.wall_ns);
        match self {
            PeerResponse::Matched(id) | PeerResponse::Conflict(id) => {
                out.put_u8(u8::from(id.is_some()));
                out.put_log_id(id.unwrap_or_default());
            }
            PeerResponse::HigherVote(vote) => {
                out.put_u8(u8::from(vote.committed));
                out.put_u64(vote.term);
                out.put_u64(vote.node);
            }
            PeerResponse::Refused(reason) => {
                out.put(&reason.as_bytes()[..reason.len().min(REASON_LEN_MAX)]);
            }
            PeerResponse::Rare(body) => out.put_body(body),
        }
    }

    /// Decodes a response, its sequence number, and the health data of the answering node.
    pub fn decode(message: Bytes) -> Result<ReceivedResponse, WireError> {
        let mut cursor = Cursor::new(message);
        let version = cursor.u32()?;
        if version != PROTOCOL {
            return Err(WireError::Version(version));
        }
        let status = cursor.u8()?;
        let room = cursor.u8()?;
        let room = DiskLevel::ALL.get(usize::from(room)).copied();
        let room = room.ok_or_else(|| WireError::malformed("unknown disk level".to_owned()))?;
        let promise = PROMISE_UNIT * u32::from(u16::from_le_bytes(cursor.array()?));
        let seq = cursor.u64()?;
        if seq & ASKS_FOR_PROMISE == 0 && !promise.is_zero() {
            return Err(WireError::malformed("a promise that was not asked for"));
        }
        let wall_ns = cursor.u64()?;
        let response = match status {
            0 => PeerResponse::Matched(decode_place(&mut cursor)?),
            1 => PeerResponse::Conflict(decode_place(&mut cursor)?),
            2 => PeerResponse::HigherVote(decode_vote(&mut cursor)?),
            3 => {
                let reason = cursor.take_rest();
                let reason = &reason[..reason.len().min(REASON_LEN_MAX)];
                PeerResponse::Refused(String::from_utf8_lossy(reason).into_owned())
            }
            4 => PeerResponse::Rare(cursor.take_rest()),
            other => return Err(WireError::malformed(format!("unknown status {other}"))),
        };
        cursor.end()?;
        Ok(ReceivedResponse {
            seq,
            signs: ResponseMeta {
                wall_ns,
                room,
                promise,
            },
            response,
        })
    }
}

fn decode_place(cursor: &mut Cursor) -> Result<Option<LogId>, WireError> {
    let present = cursor.flag()?;
    cursor.maybe_log_id(present)
}

fn decode_vote(cursor: &mut Cursor) -> Result<Vote, WireError> {
    let committed = cursor.flag()?;
    Ok(Vote {
        term: cursor.u64()?,
        node: cursor.u64()?,
        committed,
    })
}

/// Health data of the answering node, which is part of every response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResponseMeta {
    /// Wall clock of the answering node, in nanoseconds since 1970.
    pub wall_ns: u64,
    /// Level of free space on the answering node's disk.
    pub room: DiskLevel,
    /// Time after an accepted append during which the answering node votes for no other node, even
    /// if it restarts. Zero if the node does not say it: see [`crate::health::promise`].
    pub promise: Duration,
}

/// Checks the response to an append request against that request, because the core relies on the response to commit entries. `prev`
/// is the entry before the first one of the request, and `last` is its last entry.
pub fn check_response(
    response: &PeerResponse,
    prev: Option<LogId>,
    last: Option<LogId>,
) -> Result<(), String> {
    match response {
        PeerResponse::Matched(matched) if *matched < prev || *matched > last => Err(format!(
            "an append from {prev:?} to {last:?} received the wrong match {matched:?}"
        )),
        PeerResponse::Conflict(at) if *at != prev || at.is_none() => Err(format!(
            "an append after {prev:?} received the wrong conflict {at:?}"
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_has_the_promise_only_on_request_and_never_a_longer_one() {
        let ms = Duration::from_millis;
        for (seq, promise, received) in [
            (7, ms(700), Duration::ZERO),
            (ASKS_FOR_PROMISE + 7, ms(700), ms(700)),
            (ASKS_FOR_PROMISE, ms(709), ms(700)),
            (ASKS_FOR_PROMISE, ms(700_000), ms(655_350)),
        ] {
            let signs = ResponseMeta {
                promise,
                ..ResponseMeta::default()
            };
            let mut out = Segments::default();
            PeerResponse::Matched(None).encode(seq, signs, &mut out);
            let bytes = out.into_bytes();
            assert_eq!(bytes[6..8] == [0, 0], received.is_zero());
            assert_eq!(PeerResponse::decode(bytes).unwrap().signs.promise, received);
        }
    }

    #[test]
    fn a_response_that_claims_more_than_was_asked_is_not_believed() {
        let id = |index| {
            Some(LogId {
                term: 1,
                node: 1,
                index,
            })
        };
        for (response, believed) in [
            (PeerResponse::Matched(id(5)), true),
            (PeerResponse::Matched(id(4)), true),
            (PeerResponse::Matched(id(3)), true),
            (PeerResponse::Matched(id(6)), false),
            (PeerResponse::Matched(id(2)), false),
            (PeerResponse::Matched(None), false),
            (PeerResponse::Conflict(id(3)), true),
            (PeerResponse::Conflict(id(4)), false),
            (PeerResponse::Conflict(None), false),
        ] {
            assert_eq!(
                check_response(&response, id(3), id(5)).is_ok(),
                believed,
                "{response:?}"
            );
        }
        // An append at the start of the log cannot conflict. The core would panic on such a response.
        assert!(check_response(&PeerResponse::Conflict(None), None, id(0)).is_err());
    }
}
