//! The kinds of transfers, and their encoding.
//!
//! | bytes | field |
//! |---|---|
//! | 0 | kind: 0 transfer, 1 hold, 2 capture, 3 void, 4 refund, 7 adjustment. Only the log has 5 (sweep) and 6 (sweep that holds): see `commands/sweeps.rs` |
//! | 1 | for a capture 1 if it keeps the hold, plus 2 if it may exceed it; for an adjustment its [`Adjustment`] |
//! | 2..14 | the position of the earlier transfer (u64, u32), or the duration of a hold in nanoseconds (u64) |
//! | 14..22 | the duration of an adjustment u64. The records of other steps lack these bytes |

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::bytes::{DecodeError, fixed};
use crate::position::Position;
use crate::since;

/// Effect of a transfer. All but an ordinary transfer are called *steps*.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Moves the amount.
    #[default]
    Transfer,
    /// Reserves the amount.
    Hold {
        /// Time after which the hold ends by itself, in nanoseconds. If it is 0, the hold does not end by itself.
        lasts_ns: u64,
    },
    /// Moves money that is held.
    #[serde(serialize_with = "write_capture", deserialize_with = "read_capture")]
    Capture {
        /// Position of the hold.
        of: Position,
        /// Keep holding the rest. Otherwise, the rest is released.
        keep: bool,
        /// Move what the hold lacks as an ordinary transfer does. An ended hold lacks everything.
        excess: bool,
    },
    /// Releases everything that is held.
    Void {
        /// Position of the hold.
        of: Position,
    },
    /// Moves money back.
    Refund {
        /// Position of the transfer, capture or refund that moved the money.
        of: Position,
    },
    /// Moves all that is available, but at most the amount. Its record has [`Step::Transfer`].
    Sweep,
    /// Reserves all that is available, but at most the amount. Its record has [`Step::Hold`].
    SweepHold {
        /// The same as in [`Step::Hold`].
        lasts_ns: u64,
    },
    /// Changes how much a hold reserves, or until when.
    Adjust {
        /// Position of the hold.
        of: Position,
        /// What the amount of the step means.
        how: Adjustment,
        /// Time from now on after which the hold ends by itself, in nanoseconds. If it is 0, the end stays.
        lasts_ns: u64,
    },
}

/// The way in which the amount of an adjustment changes the remainder of its hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Adjustment {
    /// The amount is added. It is zero if only the end moves.
    Raise = 0,
    /// The amount is subtracted, down to zero.
    Lower = 1,
    /// The amount is the new remainder.
    To = 2,
}

impl Adjustment {
    /// Returns the remainder that an adjustment of `amount` makes of `held`, unless it overflows.
    pub fn applied(self, amount: u128, held: u128) -> Option<u128> {
        match self {
            Adjustment::Raise => held.checked_add(amount),
            Adjustment::Lower => Some(held.saturating_sub(amount)),
            Adjustment::To => Some(amount),
        }
    }
}

// The flags of a capture share one byte, which was a boolean before cluster version 8.
const KEEP: u8 = 1;
const EXCESS: u8 = 2;

fn capture_flags(keep: bool, excess: bool) -> u8 {
    (if keep { KEEP } else { 0 }) | (if excess { EXCESS } else { 0 })
}

fn write_capture<S: Serializer>(
    of: &Position,
    keep: &bool,
    excess: &bool,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    (of, capture_flags(*keep, *excess)).serialize(serializer)
}

fn read_capture<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<(Position, bool, bool), D::Error> {
    let (of, flags) = <(Position, u8)>::deserialize(deserializer)?;
    let (keep, excess) = (flags & KEEP != 0, flags & EXCESS != 0);
    if capture_flags(keep, excess) != flags {
        return Err(serde::de::Error::custom("unknown flags of a capture"));
    }
    Ok((of, keep, excess))
}

/// Length of an encoded step, in bytes.
pub(crate) const STEP_LEN: usize = 22;
/// Length of the part that every kind of step uses, in bytes.
pub(crate) const SHORT_STEP_LEN: usize = 14;
/// The first byte of an encoded adjustment.
pub(crate) const ADJUST: u8 = 7;

impl Step {
    /// Returns the position of the earlier transfer that the step refers to.
    #[inline]
    pub fn of(&self) -> Option<Position> {
        match *self {
            Step::Transfer | Step::Hold { .. } | Step::Sweep | Step::SweepHold { .. } => None,
            Step::Capture { of, .. }
            | Step::Void { of }
            | Step::Refund { of }
            | Step::Adjust { of, .. } => Some(of),
        }
    }

    /// Returns true if the step moves money, so that it is in the lists of its accounts.
    #[inline]
    pub fn moves(&self) -> bool {
        match self {
            Step::Transfer | Step::Capture { .. } | Step::Refund { .. } | Step::Sweep => true,
            Step::Hold { .. }
            | Step::SweepHold { .. }
            | Step::Void { .. }
            | Step::Adjust { .. } => false,
        }
    }

    /// Returns true if the state machine takes the amount from the balances of the accounts.
    #[inline]
    pub fn is_sweep(&self) -> bool {
        matches!(self, Step::Sweep | Step::SweepHold { .. })
    }

    /// Turns a transfer or a hold into a sweep. Other steps stay as they are.
    pub fn sweeping(self) -> Step {
        match self {
            Step::Transfer | Step::Sweep => Step::Sweep,
            Step::Hold { lasts_ns } | Step::SweepHold { lasts_ns } => Step::SweepHold { lasts_ns },
            Step::Capture { .. }
            | Step::Void { .. }
            | Step::Refund { .. }
            | Step::Adjust { .. } => self,
        }
    }

    /// Returns the step that the record has. This reverses [`Step::sweeping`].
    #[inline]
    pub fn recorded(self) -> Step {
        match self {
            Step::Transfer | Step::Sweep => Step::Transfer,
            Step::Hold { lasts_ns } | Step::SweepHold { lasts_ns } => Step::Hold { lasts_ns },
            Step::Capture { .. }
            | Step::Void { .. }
            | Step::Refund { .. }
            | Step::Adjust { .. } => self,
        }
    }

    /// Returns the cluster version that this step needs.
    #[inline]
    pub(crate) fn cluster_version(&self) -> u8 {
        match self {
            Step::Transfer => since::FIRST,
            Step::Adjust { .. } | Step::Capture { excess: true, .. } => since::ADJUSTMENTS,
            Step::Sweep | Step::SweepHold { .. } => since::SWEEPS,
            Step::Hold { .. } | Step::Capture { .. } | Step::Void { .. } | Step::Refund { .. } => {
                since::HOLDS_AND_POSTINGS
            }
        }
    }

    pub(crate) fn encode(&self) -> [u8; STEP_LEN] {
        let (kind, flags) = match *self {
            Step::Transfer => (0, 0),
            Step::Hold { .. } => (1, 0),
            Step::Capture { keep, excess, .. } => (2, capture_flags(keep, excess)),
            Step::Void { .. } => (3, 0),
            Step::Refund { .. } => (4, 0),
            Step::Sweep => (5, 0),
            Step::SweepHold { .. } => (6, 0),
            Step::Adjust { how, .. } => (ADJUST, how as u8),
        };
        let (mut number, record) = self.of().map_or((0, 0), |of| (of.index, of.record));
        if let Step::Hold { lasts_ns } = self.recorded() {
            number = lasts_ns;
        }
        let mut bytes = [0; STEP_LEN];
        (bytes[0], bytes[1]) = (kind, flags);
        bytes[2..10].copy_from_slice(&number.to_le_bytes());
        bytes[10..SHORT_STEP_LEN].copy_from_slice(&record.to_le_bytes());
        if let Step::Adjust { lasts_ns, .. } = self {
            bytes[SHORT_STEP_LEN..].copy_from_slice(&lasts_ns.to_le_bytes());
        }
        bytes
    }

    pub(crate) fn decode(bytes: &[u8; STEP_LEN]) -> Result<Step, DecodeError> {
        let number = u64::from_le_bytes(fixed(bytes, 2));
        let of = Position {
            index: number,
            record: u32::from_le_bytes(fixed(bytes, 10)),
        };
        let step = match bytes[0] {
            0 => Step::Transfer,
            1 => Step::Hold { lasts_ns: number },
            2 => Step::Capture {
                of,
                keep: bytes[1] & KEEP != 0,
                excess: bytes[1] & EXCESS != 0,
            },
            3 => Step::Void { of },
            4 => Step::Refund { of },
            5 => Step::Sweep,
            6 => Step::SweepHold { lasts_ns: number },
            ADJUST => Step::Adjust {
                of,
                how: match bytes[1] {
                    0 => Adjustment::Raise,
                    1 => Adjustment::Lower,
                    _ => Adjustment::To,
                },
                lasts_ns: u64::from_le_bytes(fixed(bytes, SHORT_STEP_LEN)),
            },
            kind => return Err(DecodeError::new(format!("unknown step {kind}"))),
        };
        if step.encode() != *bytes {
            return Err(DecodeError::new(
                "unknown flags or reserved bytes of a step",
            ));
        }
        Ok(step)
    }
}

/// The way in which a hold has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// A capture took the rest or released it.
    Captured = 1,
    /// A void released it, or an adjustment lowered it to zero.
    Voided = 2,
    /// It expired.
    Expired = 3,
}
