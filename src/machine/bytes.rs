//! Decodes fixed little-endian layouts. No input causes a panic, and memory is allocated only for error messages.

use std::fmt::Display;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::id;

/// Bytes are not a valid encoding. Callers treat all causes alike, so there is only a description.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct DecodeError(String);

impl DecodeError {
    #[cold]
    pub(crate) fn new(description: impl Into<String>) -> DecodeError {
        DecodeError(description.into())
    }

    /// Names the element of a list that has the error, such as `transfer 3`.
    #[cold]
    pub(crate) fn within(self, element: &str, number: impl Display) -> DecodeError {
        DecodeError(format!("{element} {number}: {self}"))
    }
}

impl From<DecodeError> for String {
    #[inline]
    fn from(error: DecodeError) -> String {
        error.0
    }
}

/// Reads a byte slice from front to back, and holds the part that is not yet read. Its methods take the name of the
/// expected field as `what`, and every `Err` contains this name.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Creates a reader that starts at the beginning of `bytes`.
    #[inline]
    pub(super) fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { rest: bytes }
    }

    /// Returns the next `len` bytes.
    #[inline]
    pub(super) fn take(&mut self, len: usize, what: &str) -> Result<&'a [u8], DecodeError> {
        match self.rest.split_at_checked(len) {
            Some((taken, rest)) => {
                self.rest = rest;
                Ok(taken)
            }
            None => Err(short(what, len, self.rest.len())),
        }
    }

    /// Returns the next `N` bytes.
    #[inline]
    pub(super) fn array<const N: usize>(&mut self, what: &str) -> Result<&'a [u8; N], DecodeError> {
        match self.rest.split_first_chunk() {
            Some((taken, rest)) => {
                self.rest = rest;
                Ok(taken)
            }
            None => Err(short(what, N, self.rest.len())),
        }
    }

    /// Reads one byte.
    #[inline]
    pub(super) fn u8(&mut self, what: &str) -> Result<u8, DecodeError> {
        self.array(what).map(|&[byte]| byte)
    }

    /// Reads a two-byte number.
    #[inline]
    pub(super) fn u16(&mut self, what: &str) -> Result<u16, DecodeError> {
        self.array(what).map(|bytes| u16::from_le_bytes(*bytes))
    }

    /// Reads a four-byte number.
    #[inline]
    pub(super) fn u32(&mut self, what: &str) -> Result<u32, DecodeError> {
        self.array(what).map(|bytes| u32::from_le_bytes(*bytes))
    }

    /// Reads an eight-byte number.
    #[inline]
    pub(super) fn u64(&mut self, what: &str) -> Result<u64, DecodeError> {
        self.array(what).map(|bytes| u64::from_le_bytes(*bytes))
    }

    /// Reads a sixteen-byte number.
    #[inline]
    pub(super) fn u128(&mut self, what: &str) -> Result<u128, DecodeError> {
        self.array(what).map(|bytes| u128::from_le_bytes(*bytes))
    }

    /// Returns the next `len` bytes as text. Fails if they are not UTF-8.
    #[inline]
    pub(super) fn text(&mut self, len: usize, what: &str) -> Result<&'a str, DecodeError> {
        utf8(self.take(len, what)?, what)
    }

    /// Returns the next `len` bytes as the id of a ledger or an account.
    #[inline]
    pub(super) fn id(&mut self, len: usize, what: &str) -> Result<&'a str, DecodeError> {
        id::parse(self.take(len, what)?)
            .ok_or_else(|| DecodeError::new(format!("{what} of {len} bytes is not valid")))
    }

    /// Returns the next `len` bytes as the id of a transfer, which can be a posting of a transaction.
    #[inline]
    pub(super) fn transfer_id(&mut self, len: usize) -> Result<&'a str, DecodeError> {
        id::parse_transfer(self.take(len, "id")?)
            .ok_or_else(|| DecodeError::new(format!("id of {len} bytes is not valid")))
    }

    /// Returns the next `len` bytes as an idempotency key.
    pub(super) fn key(&mut self, len: usize) -> Result<&'a str, DecodeError> {
        let key = self.take(len, "idempotency key")?;
        if !id::is_key(key) {
            return Err(DecodeError::new("idempotency key is not valid"));
        }
        utf8(key, "idempotency key")
    }

    /// Returns the number of unread bytes.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.rest.len()
    }

    /// Returns all unread bytes and leaves the reader empty.
    #[inline]
    pub(super) fn remainder(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.rest)
    }

    /// Fails if any bytes have not been read.
    #[inline]
    pub(super) fn end(&self, what: &str) -> Result<(), DecodeError> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(DecodeError::new(format!(
                "{} bytes after the end of {what}",
                self.rest.len()
            )))
        }
    }
}

/// Returns `bytes` as text. Fails if they are not UTF-8.
#[inline]
pub(super) fn utf8<'a>(bytes: &'a [u8], what: &str) -> Result<&'a str, DecodeError> {
    std::str::from_utf8(bytes).map_err(|_| DecodeError::new(format!("{what} is not UTF-8")))
}

/// Returns the `N` bytes of `layout` that begin at offset `at`. Panics if `layout` is too short.
#[inline]
pub(super) fn fixed<const N: usize>(layout: &[u8], at: usize) -> [u8; N] {
    *layout[at..]
        .first_chunk()
        .expect("a field lies inside its fixed layout")
}

/// Encodes a command or an auxiliary row that needs no fixed layout.
pub(super) fn to_postcard(value: &impl Serialize) -> Vec<u8> {
    // Most values are short, and a vector that grows to their size would be copied several times.
    let mut bytes = Vec::with_capacity(64);
    push_postcard(value, &mut bytes);
    bytes
}

/// Appends the result of [`to_postcard`] to `out`.
pub(super) fn push_postcard(value: &impl Serialize, out: &mut Vec<u8>) {
    let append = Pieces(|piece: &[u8]| {
        // Without room for the short fields after a long value, the vector would grow again and copy that value.
        if out.capacity() - out.len() < piece.len() {
            out.reserve(piece.len() + 64);
        }
        out.extend_from_slice(piece);
    });
    postcard::serialize_with_flavor(value, append).expect("plain data into memory");
}

/// Returns whether [`to_postcard`] gives these `bytes`, without a copy of `value`.
fn is_postcard_of(value: &impl Serialize, bytes: &[u8]) -> bool {
    let mut rest = Some(bytes);
    let compare = Pieces(|piece: &[u8]| {
        rest = match (piece, rest) {
            // Most pieces are too short to pay for a call.
            ([byte], Some([first, later @ ..])) => (byte == first).then_some(later),
            _ => rest.and_then(|rest| rest.strip_prefix(piece)),
        };
    });
    postcard::serialize_with_flavor(value, compare).is_ok() && rest == Some(&[])
}

/// Passes the pieces of an encoding to a function.
struct Pieces<F>(F);

impl<F: FnMut(&[u8])> postcard::ser_flavors::Flavor for Pieces<F> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.try_extend(&[byte])
    }

    #[inline]
    fn try_extend(&mut self, piece: &[u8]) -> postcard::Result<()> {
        (self.0)(piece);
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

/// Decodes the result of [`to_postcard`], and refuses every other encoding of the same value.
pub(super) fn from_postcard<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    what: &str,
) -> Result<T, DecodeError> {
    let value = postcard::from_bytes(bytes)
        .ok()
        .filter(|value| is_postcard_of(value, bytes));
    value.ok_or_else(|| DecodeError::new(format!("the encoding of the {what} is not valid")))
}

/// Appends `byte` to `out`, and returns `out`.
#[inline]
pub(super) fn push(byte: u8, out: &mut Vec<u8>) -> &mut Vec<u8> {
    out.push(byte);
    out
}

#[cold]
fn short(what: &str, wanted: usize, left: usize) -> DecodeError {
    DecodeError::new(format!(
        "too few bytes for {what}: {wanted} are needed, {left} are left"
    ))
}
