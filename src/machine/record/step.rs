//! The kinds of transfers, and their encoding.
//!
//! A step takes 14 bytes, in the log and in the journal: its kind u8 (0 transfer, 1 hold, 2 capture, 3 void, 4 refund), 1 if a
//! capture keeps the hold u8, and the position of the earlier transfer (u64, u32) or the duration of the hold in nanoseconds (u64).
//! Only the log has the kinds 5 (sweep) and 6 (sweep that holds): see `commands/sweeps.rs`.

use serde::{Deserialize, Serialize};

use crate::bytes::{DecodeError, fixed};
use crate::position::Position;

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
    Capture {
        /// Position of the hold.
        of: Position,
        /// Keep holding the rest. Otherwise, the rest is released.
        keep: bool,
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
}

/// Length of an encoded step, in bytes.
pub(crate) const STEP_LEN: usize = 14;

impl Step {
    /// Returns the position of the earlier transfer that the step refers to.
    #[inline]
    pub fn of(&self) -> Option<Position> {
        match *self {
            Step::Transfer | Step::Hold { .. } | Step::Sweep | Step::SweepHold { .. } => None,
            Step::Capture { of, .. } | Step::Void { of } | Step::Refund { of } => Some(of),
        }
    }

    /// Returns true if the step moves money, so that it is in the lists of its accounts.
    #[inline]
    pub fn moves(&self) -> bool {
        match self {
            Step::Transfer | Step::Capture { .. } | Step::Refund { .. } | Step::Sweep => true,
            Step::Hold { .. } | Step::SweepHold { .. } | Step::Void { .. } => false,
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
            Step::Capture { .. } | Step::Void { .. } | Step::Refund { .. } => self,
        }
    }

    /// Returns the step that the record has. This reverses [`Step::sweeping`].
    #[inline]
    pub fn recorded(self) -> Step {
        match self {
            Step::Transfer | Step::Sweep => Step::Transfer,
            Step::Hold { lasts_ns } | Step::SweepHold { lasts_ns } => Step::Hold { lasts_ns },
            Step::Capture { .. } | Step::Void { .. } | Step::Refund { .. } => self,
        }
    }

    pub(crate) fn encode(&self) -> [u8; STEP_LEN] {
        let (kind, keep) = match self {
            Step::Transfer => (0, false),
            Step::Hold { .. } => (1, false),
            Step::Capture { keep, .. } => (2, *keep),
            Step::Void { .. } => (3, false),
            Step::Refund { .. } => (4, false),
            Step::Sweep => (5, false),
            Step::SweepHold { .. } => (6, false),
        };
        let (mut number, record) = self.of().map_or((0, 0), |of| (of.index, of.record));
        if let Step::Hold { lasts_ns } = self.recorded() {
            number = lasts_ns;
        }
        let mut bytes = [0; STEP_LEN];
        (bytes[0], bytes[1]) = (kind, u8::from(keep));
        bytes[2..10].copy_from_slice(&number.to_le_bytes());
        bytes[10..].copy_from_slice(&record.to_le_bytes());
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
                keep: bytes[1] == 1,
            },
            3 => Step::Void { of },
            4 => Step::Refund { of },
            5 => Step::Sweep,
            6 => Step::SweepHold { lasts_ns: number },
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
    /// A void released it.
    Voided = 2,
    /// It expired.
    Expired = 3,
}
