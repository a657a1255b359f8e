//! Limits on the depth and the fields of a request. Two bytes of a message can become more than a
//! hundred in memory, so a node counts the fields before it decodes them.

use prost::encoding::{WireType, decode_key, decode_varint};

/// Maximum depth of messages within each other.
pub const DEPTH_MAX: usize = 32;
/// Maximum number of fields in a request.
pub const FIELDS_MAX: usize = 20_000;

/// Tells which fields of a message have further fields within them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A message without repeated fields.
    Flat,
    /// A `TxnRequest`.
    Txn,
    /// A `RequestOp`.
    Op,
    /// A `WatchRequest`.
    Watch,
    /// A `WatchCreateRequest`.
    Create,
    /// Repeated numbers in one field.
    Packed,
}

impl Shape {
    fn of_field(self, number: u32) -> Option<Shape> {
        match (self, number) {
            (Shape::Txn, 1) | (Shape::Op, 1..=3) => Some(Shape::Flat),
            (Shape::Txn, 2 | 3) => Some(Shape::Op),
            (Shape::Op, 4) => Some(Shape::Txn),
            (Shape::Watch, 1) => Some(Shape::Create),
            (Shape::Create, 5) => Some(Shape::Packed),
            _ => None,
        }
    }

    /// Returns the number of fields in an encoded `message`, or `None` if it is broken or beyond a
    /// limit.
    pub fn fields(self, message: &[u8]) -> Option<usize> {
        let mut left = FIELDS_MAX;
        self.count(message, DEPTH_MAX, &mut left)?;
        Some(FIELDS_MAX - left)
    }

    fn count(self, mut rest: &[u8], depth: usize, left: &mut usize) -> Option<()> {
        while !rest.is_empty() {
            *left = left.checked_sub(1)?;
            if self == Shape::Packed {
                decode_varint(&mut rest).ok()?;
                continue;
            }
            let (number, wire_type) = decode_key(&mut rest).ok()?;
            let len = match wire_type {
                WireType::Varint => decode_varint(&mut rest).map(|_| 0).ok()?,
                WireType::LengthDelimited => decode_varint(&mut rest).ok()?,
                WireType::ThirtyTwoBit => 4,
                WireType::SixtyFourBit => 8,
                WireType::StartGroup | WireType::EndGroup => return None,
            };
            let content = rest.split_off(..usize::try_from(len).ok()?)?;
            if let Some(inner) = self.of_field(number) {
                inner.count(content, depth.checked_sub(1)?, left)?;
            }
        }
        Some(())
    }
}
