//! The position of a record in the journal, and its text form `index.record`.

use std::fmt;
use std::num::ParseIntError;

use serde::{Deserialize, Serialize};

/// Position of a record in the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position {
    /// Log index of the entry that the record belongs to.
    pub index: u64,
    /// Number of the record within the entry, counted from 0.
    pub record: u32,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.index, self.record)
    }
}

/// A text is not a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not a position such as 40.2")]
pub struct PositionError;

impl From<ParseIntError> for PositionError {
    fn from(_: ParseIntError) -> PositionError {
        PositionError
    }
}

/// Returns the position after all records of the entry at `index`.
#[inline]
pub fn end_of(index: u64) -> Position {
    Position {
        index,
        record: u32::MAX,
    }
}

/// Parses a position such as `40.2`.
pub fn parse(text: &str) -> Result<Position, PositionError> {
    let (index, record) = text.split_once('.').ok_or(PositionError)?;
    Ok(Position {
        index: index.parse()?,
        record: record.parse()?,
    })
}

/// Parses the id of an event: a position, or a log index for the [end of](end_of) that entry.
/// Unlike in [`parse`], the numbers must not have a sign.
pub fn parse_event_id(text: &str) -> Result<Position, PositionError> {
    if text.contains('+') {
        Err(PositionError)
    } else if text.contains('.') {
        parse(text)
    } else {
        Ok(end_of(text.parse()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_two_numbers_with_a_point() {
        let at = Position {
            index: 40,
            record: 2,
        };
        assert_eq!(at.to_string(), "40.2");
        for parse in [parse, parse_event_id] {
            assert_eq!(parse("40.2"), Ok(at));
            assert_eq!(parse("040.02"), Ok(at));
            for text in [
                "",
                ".",
                "40.",
                ".2",
                "40.2.1",
                "-4.2",
                "4.4294967296",
                "4 .2",
            ] {
                assert_eq!(parse(text), Err(PositionError), "{text:?}");
            }
        }
    }

    #[test]
    fn the_id_of_an_event_may_be_an_index_and_has_no_sign() {
        assert_eq!(parse_event_id("40"), Ok(end_of(40)));
        assert_eq!(parse("40"), Err(PositionError));
        for text in ["+40", "+40.2", "40.+2"] {
            assert_eq!(parse_event_id(text), Err(PositionError), "{text}");
        }
    }
}
