//! An account with its balance and its marks, and the records of its creation and of its credit limit.

use serde::{Deserialize, Serialize};

use super::limits::Limits;
use crate::bytes::{DecodeError, Reader};
use crate::id::{self, AccountNumber, LedgerNumber};
use crate::row_write::{RowChange, RowKey};

/// Total debits and total credits of an account, in minor units of the asset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Balance {
    /// Sum of all debits of the account.
    pub debits: u128,
    /// Sum of all credits of the account.
    pub credits: u128,
}

/// An account, without its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Account {
    /// Number of the account's ledger.
    pub ledger: LedgerNumber,
    /// Kind of account, chosen by the client.
    pub code: u32,
    /// The limits with which the account was created, and its normal side. With [`HAS_ADDED_LIMITS`], it has more limits now.
    pub limits: Limits,
    /// Total debits and total credits of the account.
    pub balance: Balance,
    /// Marks of the account, such as [`HELD`]. A mark is set while its auxiliary row exists, see
    /// [`mark_key`]. The row is read only for accounts with the mark, so that others need no
    /// look-up.
    pub marks: u8,
}

impl Account {
    /// Returns true if the balance is below zero on the normal side of the account.
    #[inline]
    pub fn is_below_zero(&self) -> bool {
        if self.limits.has_debit_as_normal_side() {
            self.balance.debits < self.balance.credits
        } else {
            self.balance.credits < self.balance.debits
        }
    }

    /// Sets or removes a mark.
    #[inline]
    pub fn set_mark(&mut self, mark: u8, is_set: bool) {
        self.marks = match is_set {
            true => self.marks | mark,
            false => self.marks & !mark,
        };
    }
}

/// Mark of an account that has pending debits or credits.
pub const HELD: u8 = 1;
/// Mark of an account that is closed.
pub const CLOSED: u8 = 2;
/// Mark of an account that has metadata. The auxiliary row contains the metadata.
pub const HAS_METADATA: u8 = 4;
/// Mark of an account that was debited by a transfer whose metadata was changed later.
pub const HAS_CHANGES: u8 = 8;
/// Mark of an account that has a credit limit. The auxiliary row contains the credit limit.
pub const HAS_CREDIT_LIMIT: u8 = 16;
/// Mark of an account that is frozen. The auxiliary row contains the sides.
pub const FROZEN: u8 = 32;
/// Mark of an account that has got limits after its creation. The auxiliary row contains them: see [`Limits::at`].
pub const HAS_ADDED_LIMITS: u8 = 64;

/// First byte of the keys of auxiliary rows that mark an account.
const MARK: u8 = b'm';

/// Returns the key of the auxiliary row that gives `account` this mark. The row can have any value.
pub fn mark_key(mark: u8, account: AccountNumber) -> Vec<u8> {
    mark_row_key(mark, account).to_vec()
}

/// Does the same as [`mark_key`] without an allocation.
#[inline]
pub(crate) fn mark_row_key(mark: u8, account: AccountNumber) -> RowKey {
    RowKey::concat([&[MARK, mark], &account.to_be_bytes()])
}

/// Returns the range of the keys of all auxiliary rows that mark an account.
pub fn mark_range() -> [&'static [u8]; 2] {
    [&[MARK], &[MARK + 1]]
}

/// Returns the account and the mark that belong to the auxiliary row `key`, or `None` if the row is
/// of another kind.
#[inline]
pub fn parse_mark(key: &[u8]) -> Option<(AccountNumber, u8)> {
    let (&[MARK, mark], account) = key.split_first_chunk()? else {
        return None;
    };
    Some((u64::from_be_bytes(account.try_into().ok()?), mark))
}

/// Record of an account that was created. Its debits and credits are zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccountRecord<'a> {
    /// Number of the account: one more than the number of the previous account.
    pub number: AccountNumber,
    /// Id, chosen by the client.
    pub id: &'a str,
    /// Number of the account's ledger.
    pub ledger: LedgerNumber,
    /// Kind of account, chosen by the client.
    pub code: u32,
    /// Limits on the balance of the account.
    pub limits: Limits,
}

impl<'a> AccountRecord<'a> {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&[self.limits.to_bits(), id::short_len(self.id), 0]);
        out.extend_from_slice(&self.ledger.to_le_bytes());
        out.extend_from_slice(&self.number.to_le_bytes());
        out.extend_from_slice(&self.code.to_le_bytes());
        out.extend_from_slice(self.id.as_bytes());
    }

    pub(crate) fn decode(reader: &mut Reader<'a>) -> Result<AccountRecord<'a>, DecodeError> {
        let [limits, id_len, reserved] = *reader.array("account record")?;
        if reserved != 0 {
            return Err(DecodeError::new(
                "the reserved byte of an account record is not zero",
            ));
        }
        let record = AccountRecord {
            limits: Limits::from_bits(limits).map_err(DecodeError::new)?,
            ledger: reader.u32("ledger number")?,
            number: reader.u64("account number")?,
            code: reader.u32("code")?,
            id: reader.text(id_len.into(), "account id")?,
        };
        reader.end("the account record")?;
        Ok(record)
    }
}

/// Record of a new credit limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CreditLimitRecord {
    /// Number of the account.
    pub account: AccountNumber,
    /// Credit limit in minor units of the asset.
    pub credit_limit: u128,
    /// True if the command has created the account.
    pub is_new: bool,
}

impl CreditLimitRecord {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.push(u8::from(self.is_new));
        out.extend_from_slice(&self.account.to_le_bytes());
        out.extend_from_slice(&self.credit_limit.to_le_bytes());
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<CreditLimitRecord, DecodeError> {
        let flags = reader.u8("flags")?;
        if flags > 1 {
            return Err(DecodeError::new("unknown flags of a credit limit"));
        }
        let record = CreditLimitRecord {
            is_new: flags == 1,
            account: reader.u64("account number")?,
            credit_limit: reader.u128("credit limit")?,
        };
        reader.end("the record of a credit limit")?;
        Ok(record)
    }

    /// Returns the auxiliary rows that the record sets.
    pub(crate) fn rows(&self) -> Vec<RowChange> {
        let value = || Some(self.credit_limit.to_le_bytes().to_vec());
        let mut rows = vec![(mark_key(HAS_CREDIT_LIMIT, self.account), value())];
        if self.is_new {
            rows.push((original_limit_key(self.account), value()));
        }
        rows
    }
}

/// Returns the key of the auxiliary row with the credit limit that the account got when it was created.
pub fn original_limit_key(account: AccountNumber) -> Vec<u8> {
    [b"O", &account.to_be_bytes()[..]].concat()
}
