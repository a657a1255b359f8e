//! Writes and reads the fields of a message, within the version and the limits of the protocol.

use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use quorate_storage::LogId;

/// Version of the handshake and of all other messages between peers.
///
/// | version | change |
/// |---|---|
/// | 1 | |
/// | 2 | responses contain the clock of their sender |
/// | 3 | a hello names the data directory of its sender, and the response gives the sender's status |
/// | 4 | requests name the start of their sender and the data directory of the receiver |
pub const PROTOCOL: u32 = 4;

/// Maximum size of a frame of a stream, or of the body of a unary call, in bytes (8 MiB). The largest log entry (4 MiB) fits
/// easily.
pub const FRAME_LEN_MAX: usize = 8 << 20;

/// Maximum size of a response without snapshot data, in bytes.
pub const RESPONSE_LEN_MAX: usize = 64 << 10;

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
    pub(super) fn malformed(what: impl Into<String>) -> WireError {
        WireError::Malformed(what.into())
    }
}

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
