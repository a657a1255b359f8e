//! The state of a hold, and the changes that records make to it.
//!
//! For the state machine, this state consists of the auxiliary rows in `record/holds.rs`. A store
//! may keep it in another form, and then replaces the methods of [`Store`](crate::Store) that read it.

use super::accounts::{Balance, HELD, mark_row_key};
use super::holds::{EndedRecord, FoundHold, Left, StepRecord, encode_sums, hold_row_key};
use super::step::{Ending, Step};
use super::timers::{Clock, HOLD, Timer};
use crate::id::AccountNumber;
use crate::position::Position;
use crate::row_write::{RowBefore, RowKey, RowValue, RowWrite};

/// How far the steps of a hold have come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldStatus {
    /// The hold is open, and has had no step.
    Whole {
        /// Set if it is linked to the next transfer, so that it may begin a transaction.
        is_linked: bool,
        /// Its code, which its steps inherit. A store need not keep it.
        code: Option<u32>,
    },
    /// The hold is open, and a part of it was captured.
    Partial,
    /// The hold is open, and was adjusted. It can have captures too.
    Adjusted,
    /// The hold has ended.
    Ended {
        /// The way in which it has ended.
        how: Ending,
        /// Position of the record that has ended it.
        by: Position,
        /// Set if it was adjusted before, or by that record.
        is_adjusted: bool,
    },
}

/// All that a later step needs to know about an accepted hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hold {
    /// Position of its record.
    pub at: Position,
    /// Debit account and credit account.
    pub accounts: [AccountNumber; 2],
    /// Log time at which the hold ends by itself, or 0.
    pub ends_ns: u64,
    /// Amount that is still held.
    pub amount: u128,
    /// How far its steps have come.
    pub status: HoldStatus,
}

impl Hold {
    /// Returns true if the hold has not ended.
    #[inline]
    pub fn is_open(&self) -> bool {
        !matches!(self.status, HoldStatus::Ended { .. })
    }

    /// Returns true if the hold has had no step.
    #[inline]
    pub fn is_whole(&self) -> bool {
        matches!(self.status, HoldStatus::Whole { .. })
    }

    /// Returns true if the hold has had an adjustment, so that its own record can have another end.
    #[inline]
    pub fn is_adjusted(&self) -> bool {
        matches!(
            self.status,
            HoldStatus::Adjusted
                | HoldStatus::Ended {
                    is_adjusted: true,
                    ..
                }
        )
    }

    /// Returns the position of the step that has ended the hold.
    #[inline]
    pub fn last_step(&self) -> Option<Position> {
        match self.status {
            HoldStatus::Ended { how, by, .. } if how != Ending::Expired => Some(by),
            HoldStatus::Whole { .. }
            | HoldStatus::Partial
            | HoldStatus::Adjusted
            | HoldStatus::Ended { .. } => None,
        }
    }

    /// Returns the remainder of the hold.
    #[inline]
    pub fn left(&self) -> Left {
        let ended = match self.status {
            HoldStatus::Whole { .. } | HoldStatus::Partial | HoldStatus::Adjusted => None,
            HoldStatus::Ended { how, .. } => Some(how),
        };
        Left {
            ended,
            amount: self.amount,
            adjusted_end_ns: self.is_adjusted().then_some(self.ends_ns),
        }
    }

    /// Returns the writes that bring the auxiliary rows of the hold into this state. Until then, it was to end at `old_end_ns`.
    pub fn row_writes(&self, old_end_ns: u64) -> Vec<RowWrite> {
        // The keys contain the position of the hold, so their rows exist exactly while it is open.
        let before = if self.is_whole() {
            RowBefore::Absent
        } else {
            RowBefore::Empty
        };
        let while_open = |key| {
            let value = self.is_open().then(|| RowValue::new(&[]));
            RowWrite { key, value, before }
        };
        let mut rows = Vec::with_capacity(6);
        let of_accounts = self.accounts.map(|account| hold_row_key(account, self.at));
        rows.extend(of_accounts.map(while_open));
        let timer = |ends_ns| while_open(timer_key(ends_ns, self.at));
        if self.ends_ns != old_end_ns {
            rows.extend((old_end_ns != 0).then(|| RowWrite {
                value: None,
                ..timer(old_end_ns)
            }));
            rows.push(RowWrite {
                before: RowBefore::Absent,
                ..timer(self.ends_ns)
            });
        } else if self.ends_ns != 0 {
            rows.push(timer(self.ends_ns));
        }
        if !self.is_whole() {
            rows.push(self.left().row(self.at));
        }
        rows
    }
}

/// Returns the key of the timer that ends the hold at `at` at the log time `due_ns`.
pub fn timer_key(due_ns: u64, at: Position) -> RowKey {
    let timer = Timer {
        clock: Clock::Log,
        due_ns,
        kind: HOLD,
        object: &at.key_bytes(),
    };
    timer.key()
}

/// Returns the write that gives `account` these pending sums.
#[inline]
pub fn pending_row(account: AccountNumber, sums: Balance) -> RowWrite {
    let value = (sums != Balance::default()).then(|| RowValue::new(&encode_sums(sums)));
    RowWrite::new(mark_row_key(HELD, account), value)
}

/// The effect of a record on a hold. It follows from the record alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldChange {
    /// The hold after the record. It is new if it is [`HoldStatus::Whole`].
    pub hold: Hold,
    /// Log time at which it was to end before the record, or 0. Only an adjustment that leaves it open moves the end.
    pub old_end_ns: u64,
    /// Pending sums of its debit account and of its credit account after the record.
    pub pending: [Balance; 2],
}

impl HoldChange {
    /// Returns the effect of the `record` at `at`, or `None` if it changes no hold.
    #[inline]
    pub(crate) fn of_step(record: &StepRecord<'_>, at: Position) -> Option<HoldChange> {
        let (is_adjusted, old_end_ns) = match record.found {
            FoundHold::Plain => (false, record.ends_ns),
            FoundHold::Adjusted { ends_ns, .. } => (true, ends_ns),
            FoundHold::Ended => return None,
        };
        let ended = |how| HoldStatus::Ended {
            how,
            by: at,
            is_adjusted,
        };
        let (at, amount, status) = match record.step {
            _ if record.transfer.refusal != 0 => return None,
            Step::Transfer | Step::Sweep | Step::Refund { .. } => return None,
            // The field `left` of a sweep has its maximum.
            Step::Hold { .. } | Step::SweepHold { .. } => {
                let (is_linked, code) = (record.transfer.linked, Some(record.transfer.code));
                (
                    at,
                    record.transfer.amount,
                    HoldStatus::Whole { is_linked, code },
                )
            }
            // A step that keeps a rest leaves the hold open. The rows of its accounts stay.
            Step::Capture { of, .. } | Step::Void { of } | Step::Adjust { of, .. }
                if record.left > 0 =>
            {
                let status = if is_adjusted {
                    HoldStatus::Adjusted
                } else {
                    HoldStatus::Partial
                };
                (of, record.left, status)
            }
            Step::Capture { of, .. } => (of, 0, ended(Ending::Captured)),
            Step::Void { of } | Step::Adjust { of, .. } => (of, 0, ended(Ending::Voided)),
        };
        let hold = Hold {
            at,
            accounts: [record.transfer.debit, record.transfer.credit],
            ends_ns: record.ends_ns,
            amount,
            status,
        };
        let pending = record.pending;
        Some(HoldChange {
            hold,
            old_end_ns,
            pending,
        })
    }

    /// Returns the effect of the expiry at `at`.
    pub(crate) fn of_expiry(record: &EndedRecord, at: Position) -> HoldChange {
        let hold = Hold {
            at: record.hold,
            accounts: record.accounts,
            ends_ns: record.ends_ns,
            amount: 0,
            status: HoldStatus::Ended {
                how: Ending::Expired,
                by: at,
                is_adjusted: record.adjusted_amount.is_some(),
            },
        };
        HoldChange {
            hold,
            old_end_ns: record.ends_ns,
            pending: record.pending,
        }
    }

    /// Returns both accounts with their new pending sums.
    #[inline]
    pub fn sums(&self) -> impl Iterator<Item = (AccountNumber, Balance)> + use<> {
        self.hold.accounts.into_iter().zip(self.pending)
    }

    /// Returns the auxiliary rows that change.
    pub(crate) fn row_writes(&self) -> Vec<RowWrite> {
        let mut rows = self.hold.row_writes(self.old_end_ns);
        rows.extend(
            self.sums()
                .map(|(account, sums)| pending_row(account, sums)),
        );
        rows
    }
}
