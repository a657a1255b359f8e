//! Freezes. A frozen side of an account takes part in no transfer, hold, capture or refund, unless
//! it is forced. Holds can still be lowered, extended and voided, and still expire.
//!
//! The refusal `account_frozen` comes directly after `account_closed`. Unless it is that of a hold or of a
//! step of one, it is not remembered, so the same id can be posted after the freeze.
//!
//! | key | value |
//! |---|---|
//! | `m`, [`FROZEN`], account u64 (big-endian) | the [`Freeze`], encoded with `postcard` |

use serde::{Deserialize, Serialize};

use super::change_index::{self, Subject};
use crate::bytes::to_postcard;
use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::record::Record;
use crate::record::accounts::{Account, FROZEN, mark_key};
use crate::reply::{Refusal, Reply};
use crate::store::{Store, parse_row};

/// The frozen sides of an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Freeze {
    /// The account cannot be debited.
    Debits,
    /// The account cannot be credited.
    Credits,
    /// Neither is possible.
    Both,
}

impl Freeze {
    /// Returns the name of the freeze, as clients see it.
    pub fn name(self) -> &'static str {
        match self {
            Freeze::Debits => "debits",
            Freeze::Credits => "credits",
            Freeze::Both => "both",
        }
    }
}

/// Replaces the freeze of an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FreezeCommand {
    /// Id of the account.
    pub account: String,
    /// `None` lifts the freeze.
    pub freeze: Option<Freeze>,
}

impl FreezeCommand {
    pub(super) fn execute<S: Store>(&self, store: &mut S) -> Result<Reply, Fault> {
        let Some(number) = store.find_account(&self.account)? else {
            return Ok(Reply::Refused(Refusal::AccountNotFound));
        };
        let (key, value) = (
            mark_key(FROZEN, number),
            self.freeze.as_ref().map(to_postcard),
        );
        let old = store.row(&key)?;
        if old != value {
            let record = Record::LedgerRow(&key, value.as_deref());
            change_index::replace(store, Subject::Account(number), &record, old)?;
        }
        Ok(Reply::Changed)
    }
}

/// Returns the refusal of a transfer between two accounts, if a side is frozen and not `waived`.
pub(super) fn refusal<S: Store>(
    store: &mut S,
    numbers: [AccountNumber; 2],
    accounts: &[Account; 2],
    waived: [bool; 2],
) -> Result<Option<Refusal>, Fault> {
    for (side, own) in [Freeze::Debits, Freeze::Credits].into_iter().enumerate() {
        if accounts[side].marks & FROZEN != 0
            && !waived[side]
            && let Some(row) = store.row(&mark_key(FROZEN, numbers[side]))?
            && [own, Freeze::Both].contains(&parse_row(&row)?)
        {
            return Ok(Some(Refusal::AccountFrozen {
                is_debit: own == Freeze::Debits,
            }));
        }
    }
    Ok(None)
}
