//! The position of a record in the journal, and its text form `index.record`, and the epoch that clients get before it.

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

impl Position {
    /// Returns the position as a part of the key of an auxiliary row. It is big-endian, so that the rows are in the order of the log.
    #[inline]
    pub(crate) fn key_bytes(self) -> [u8; 12] {
        let mut bytes = [0; 12];
        bytes[..8].copy_from_slice(&self.index.to_be_bytes());
        bytes[8..].copy_from_slice(&self.record.to_be_bytes());
        bytes
    }

    /// Reverses [`Position::key_bytes`].
    pub(crate) fn from_key_bytes(bytes: &[u8]) -> Option<Position> {
        let (index, record) = bytes.split_first_chunk()?;
        Some(Position {
            index: u64::from_be_bytes(*index),
            record: u32::from_be_bytes(record.try_into().ok()?),
        })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.index, self.record)
    }
}

/// The beginning of a position or a cursor that a client gets, as in `e2-c7c89869-40.2`. It names the lineage, because a restored
/// cluster uses log indexes again. The number alone would not do: one backup can be restored twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Epoch {
    /// The empty text, which a cluster writes until it is restored or recovered.
    #[default]
    Unnamed,
    /// A later epoch.
    Named {
        /// Its number.
        number: u64,
        /// First four bytes of the id of its cluster.
        cluster: u32,
    },
}

impl Epoch {
    /// Returns the epoch with which `text` begins, and the rest.
    pub fn split(text: &str) -> (Epoch, &str) {
        let named = || {
            let (number, rest) = text.strip_prefix('e')?.split_once('-')?;
            let (cluster, _) = rest.split_once('-')?;
            let epoch = Epoch::Named {
                number: number.parse().ok()?,
                cluster: u32::from_str_radix(cluster, 16).ok()?,
            };
            // Only the spelling that a node writes counts.
            Some((epoch, text.strip_prefix(&epoch.to_string())?))
        };
        named().unwrap_or((Epoch::Unnamed, text))
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Epoch::Unnamed => Ok(()),
            Epoch::Named { number, cluster } => write!(f, "e{number}-{cluster:08x}-"),
        }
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

/// Parses the id of an event after its [`Epoch`]: a position, or a log index for the [end of](end_of) that entry.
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
    fn an_epoch_has_one_spelling() {
        let epoch = Epoch::Named {
            number: 2,
            cluster: 0xc89869,
        };
        assert_eq!(Epoch::split(&format!("{epoch}40.2")), (epoch, "40.2"));
        for text in [
            "40.2",
            "2026-02-01T00:00:00Z",
            "e2-00c89869",
            "e2-c89869-40",
            "e02-00c89869-40",
            "e+2-00c89869-40",
            "e2-00C89869-40",
        ] {
            assert_eq!(Epoch::split(text), (Epoch::Unnamed, text));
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
