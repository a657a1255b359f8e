//! The record of a transfer, and its effect on balances.
//!
//! # Encoding
//! The first 112 bytes of a record have a fixed layout, so that balances and accounts can be read without decoding the
//! strings. The id, the debit id, the credit id and the metadata follow.
//!
//! | record bytes | field |
//! |---|---|
//! | 0 | kind of the record |
//! | 1 | flags: 1 linked |
//! | 2..4 | refusal u16 |
//! | 4..8 | code u32 |
//! | 8, 9, 10 | lengths of the id, the debit id and the credit id |
//! | 11 | reserved (0) |
//! | 12..14 | length of the metadata u16 |
//! | 14..16 | reserved (0) |
//! | 16..24, 24..32 | debit account u64, credit account u64 |
//! | 32..48 | amount u128 |
//! | 48..80 | the debit account's debits and credits after the transfer, u128 each |
//! | 80..112 | the same for the credit account |

use super::accounts::{Account, Balance};
use super::refusal;
use crate::bytes::{DecodeError, Reader, fixed};
use crate::id::{self, AccountNumber};
use crate::mutants::{self, Mutant};

/// Maximum length of the metadata of one transfer, in bytes of canonical JSON.
pub const METADATA_LEN_MAX: usize = 16 << 10;
/// Maximum number of metadata entries of one transfer.
pub const METADATA_PAIRS_MAX: usize = 32;
/// Maximum length of the name of a metadata entry, in bytes.
pub const METADATA_KEY_LEN_MAX: usize = 64;
/// Maximum length of the value of a metadata entry, in bytes.
pub const METADATA_VALUE_LEN_MAX: usize = 512;

/// A transfer in the journal. If `refusal` is 0, the transfer was posted. Otherwise it was refused, and this record
/// ensures that every retry is refused as well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferRecord<'a> {
    /// Id, chosen by the client.
    pub id: &'a str,
    /// Number of the debit account, or 0 if the account did not exist. Only the record of a refused transfer can
    /// contain 0.
    pub debit: AccountNumber,
    /// Number of the credit account, or 0 if the account did not exist. Only the record of a refused transfer can
    /// contain 0.
    pub credit: AccountNumber,
    /// Id that the client gave for the debit account, if no such account existed. Otherwise empty.
    pub debit_id: &'a str,
    /// Id that the client gave for the credit account, if no such account existed. Otherwise empty.
    pub credit_id: &'a str,
    /// Amount in minor units of the asset.
    pub amount: u128,
    /// A number that the client chooses, such as the type of a payment.
    pub code: u32,
    /// True if the transfer is linked to the next one of its batch.
    pub linked: bool,
    /// Metadata as a canonical JSON object. The text is empty if there is no metadata.
    pub metadata: &'a str,
    /// 0 if the transfer was posted. Otherwise the reason for the refusal, as a constant of [`refusal`].
    pub refusal: u16,
    /// Balance of the debit account after this record. A refusal does not change it.
    pub debit_after: Balance,
    /// Balance of the credit account after this record. A refusal does not change it.
    pub credit_after: Balance,
}

/// Length of the fixed part of a record, in bytes. The first byte is the kind of the record.
const RECORD_LEN: usize = 112;

impl<'a> TransferRecord<'a> {
    /// Appends the record to `out`, which already contains its kind.
    #[inline]
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.check_accounts()
            .expect("the machine names each account of a record once");
        let metadata_len = u16::try_from(self.metadata.len()).expect("metadata is at most 16 KiB");
        let texts = [self.id, self.debit_id, self.credit_id, self.metadata];
        let mut fixed = [0; RECORD_LEN];
        fixed[1] = u8::from(self.linked);
        fixed[2..4].copy_from_slice(&self.refusal.to_le_bytes());
        fixed[4..8].copy_from_slice(&self.code.to_le_bytes());
        for (len, text) in fixed[8..11].iter_mut().zip(texts) {
            *len = id::short_len(text);
        }
        fixed[12..14].copy_from_slice(&metadata_len.to_le_bytes());
        fixed[16..24].copy_from_slice(&self.debit.to_le_bytes());
        fixed[24..32].copy_from_slice(&self.credit.to_le_bytes());
        fixed[32..48].copy_from_slice(&self.amount.to_le_bytes());
        fixed[48..64].copy_from_slice(&self.debit_after.debits.to_le_bytes());
        fixed[64..80].copy_from_slice(&self.debit_after.credits.to_le_bytes());
        fixed[80..96].copy_from_slice(&self.credit_after.debits.to_le_bytes());
        fixed[96..112].copy_from_slice(&self.credit_after.credits.to_le_bytes());
        out.extend_from_slice(&fixed[1..]);
        for text in texts {
            out.extend_from_slice(text.as_bytes());
        }
    }

    /// Decodes the record in `bytes`, which begin with its kind.
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<TransferRecord<'a>, DecodeError> {
        let mut reader = Reader::new(bytes);
        let row: &[u8; RECORD_LEN] = reader.array("transfer record")?;
        if row[1] > 1 || row[11] != 0 || row[14..16] != [0; 2] {
            return Err(DecodeError::new(
                "unknown flags or reserved bytes of a transfer record",
            ));
        }
        let balance = |[debits, credits]: [usize; 2]| Balance {
            debits: u128::from_le_bytes(fixed(row, debits)),
            credits: u128::from_le_bytes(fixed(row, credits)),
        };
        let transfer = TransferRecord {
            id: reader.text(row[8].into(), "transfer id")?,
            debit: u64::from_le_bytes(fixed(row, 16)),
            credit: u64::from_le_bytes(fixed(row, 24)),
            debit_id: reader.text(row[9].into(), "debit account id")?,
            credit_id: reader.text(row[10].into(), "credit account id")?,
            amount: u128::from_le_bytes(fixed(row, 32)),
            code: u32::from_le_bytes(fixed(row, 4)),
            linked: row[1] == 1,
            metadata: reader.text(u16::from_le_bytes(fixed(row, 12)).into(), "metadata")?,
            refusal: u16::from_le_bytes(fixed(row, 2)),
            debit_after: balance([48, 64]),
            credit_after: balance([80, 96]),
        };
        reader.end("the transfer record")?;
        if transfer.refusal > refusal::LAST {
            return Err(DecodeError::new(format!(
                "unknown refusal {}",
                transfer.refusal
            )));
        }
        transfer.check_accounts()?;
        Ok(transfer)
    }

    /// Checks that a posted transfer is consistent with the state before it. `account` looks up an account in this state.
    ///
    /// # Errors
    /// The returned text describes the contradiction.
    pub fn check(&self, account: impl Fn(AccountNumber) -> Option<Account>) -> Result<(), String> {
        if self.refusal != 0 {
            return Ok(());
        }
        let accounts = account(self.debit).zip(account(self.credit));
        let (debit, credit) = accounts.ok_or("names an account that does not exist")?;
        if self.debit == self.credit || debit.ledger != credit.ledger {
            return Err(
                "debits and credits the same account, or accounts of two ledgers".to_owned(),
            );
        }
        let (mut debit, mut credit) = (debit.balance, credit.balance);
        let sum = |before: u128| before.checked_add(self.amount).ok_or("overflows a balance");
        debit.debits = sum(debit.debits)?;
        credit.credits = sum(credit.credits)?;
        if (debit, credit) != (self.debit_after, self.credit_after) {
            return Err("its new balances do not match the old balances and its amount".to_owned());
        }
        Ok(())
    }

    /// Checks that the record has either a number or an id for each account. Only the record of a refusal may have an
    /// id, which means that the account did not exist.
    #[inline]
    fn check_accounts(&self) -> Result<(), DecodeError> {
        let by_number = self.debit != 0 && self.credit != 0;
        let named_once = (self.debit == 0) != self.debit_id.is_empty()
            && (self.credit == 0) != self.credit_id.is_empty();
        if !named_once || (self.refusal == 0 && !by_number) {
            return Err(DecodeError::new(format!(
                "transfer {:?} does not name its accounts",
                self.id
            )));
        }
        Ok(())
    }
}

/// The effect of a posted transfer on one account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Side {
    /// Number of the account.
    pub account: AccountNumber,
    /// Balance before the transfer.
    pub before: Balance,
    /// Balance after the transfer.
    pub after: Balance,
}

/// Returns the effects of a transfer on the debit account and on the credit account, in this order. Returns `None` for
/// a refused transfer, which changes no balance.
///
/// # Panics
/// If the record contradicts itself: a sum after the transfer is smaller than the amount that the transfer added to it.
/// The state machine never creates such a record.
#[inline]
pub fn sides(transfer: &TransferRecord<'_>) -> Option<[Side; 2]> {
    if transfer.refusal != 0 {
        return leg_of_refused(transfer).filter(|_| mutants::on(Mutant::RefusalLeavesLeg));
    }
    let before = |sum: u128| {
        sum.checked_sub(transfer.amount)
            .expect("a sum after a transfer holds its amount")
    };
    let (debit, credit) = (transfer.debit_after, transfer.credit_after);
    Some([
        Side {
            account: transfer.debit,
            before: Balance {
                debits: before(debit.debits),
                ..debit
            },
            after: debit,
        },
        Side {
            account: transfer.credit,
            before: Balance {
                credits: before(credit.credits),
                ..credit
            },
            after: credit,
        },
    ])
}

/// Returns the debit of a refused transfer between existing accounts, without the matching credit. Only the deliberate
/// bug [`Mutant::RefusalLeavesLeg`] uses this function.
fn leg_of_refused(transfer: &TransferRecord<'_>) -> Option<[Side; 2]> {
    let (debit, credit) = (transfer.debit_after, transfer.credit_after);
    let has_both = transfer.debit != 0 && transfer.credit != 0 && transfer.debit != transfer.credit;
    let debits = debit.debits.checked_add(transfer.amount)?;
    let unmoved = |account, balance| Side {
        account,
        before: balance,
        after: balance,
    };
    let debited = Side {
        after: Balance { debits, ..debit },
        ..unmoved(transfer.debit, debit)
    };
    has_both.then_some([debited, unmoved(transfer.credit, credit)])
}
