//! Accounts. An account has two totals that only grow: the sum of its debits and the sum of its credits.
//!
//! If a create command is repeated with the same id and fields, it changes nothing, and the reply is that the account
//! exists. The possible refusals are `exists_with_different_fields`, `ledger_not_found`, and
//! `wrong_kind` for a credit limit that does not fit the limits, checked in this order.

use serde::{Deserialize, Serialize};

use super::Limits;
use super::changes::{ChangeRecord, is_original};
use super::credit::{self, CreditLimitRecord};
use super::ledgers::{bit, unless_different};
use crate::bytes::{DecodeError, Reader};
use crate::id::{self, AccountNumber, LedgerNumber};
use crate::reply::{Existence, fields};
use crate::{Fault, Record, Rejection, Reply, Store};

/// An account to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewAccount<'a> {
    /// Id, chosen by the client; see [`id::is_valid`].
    pub id: &'a str,
    /// Id of the account's ledger.
    pub ledger: &'a str,
    /// Kind of account, chosen by the client, for example its number in a chart of accounts.
    pub code: u32,
    /// Limits on the balance of the account.
    pub limits: Limits,
    /// Metadata in the form of [`super::NewTransfer::metadata`].
    pub metadata: &'a str,
}

/// Total debits and total credits of an account, in minor units of the asset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Balance {
    /// Sum of all debits of the account.
    pub debits: u128,
    /// Sum of all credits of the account.
    pub credits: u128,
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

/// Bit beside those of the limits in an encoded command. It is set if the command contains
/// metadata, which needs cluster version 3.
const WITH_METADATA: u8 = 4;

impl<'a> NewAccount<'a> {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let with_metadata = match self.metadata {
            "" => 0,
            _ => WITH_METADATA,
        };
        out.push(self.limits.to_bits() | with_metadata);
        out.extend_from_slice(&self.code.to_le_bytes());
        out.extend_from_slice(&[self.id, self.ledger].map(id::encoded_len));
        out.extend_from_slice(self.id.as_bytes());
        out.extend_from_slice(self.ledger.as_bytes());
        out.extend_from_slice(self.metadata.as_bytes());
    }

    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<NewAccount<'a>, DecodeError> {
        let bits = reader.u8("limits")?;
        let limits = Limits::from_bits(bits & !WITH_METADATA).map_err(DecodeError::new)?;
        let code = reader.u32("code")?;
        let [id_len, ledger_len] = *reader.array("account")?;
        let mut new = NewAccount {
            id: reader.id(id_len.into(), "account id")?,
            ledger: reader.id(ledger_len.into(), "ledger id")?,
            code,
            limits,
            metadata: "",
        };
        if bits & WITH_METADATA != 0 {
            new.metadata = reader.text(reader.len(), "metadata")?;
            if new.metadata.is_empty() {
                return Err(DecodeError::new("the metadata of the account is missing"));
            }
        }
        Ok(new)
    }

    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        credit_limit: Option<u128>,
    ) -> Result<Reply, Fault> {
        let &NewAccount {
            id,
            code,
            limits,
            metadata,
            ..
        } = self;
        let ledger = store.find_ledger(self.ledger);
        if let Some(number) = store.find_account(id)? {
            let account = store.load_account(number)?.ok_or_else(|| {
                Fault::new(format!(
                    "account {id:?} has number {number}, which does not exist"
                ))
            })?;
            let original_limit = credit::original_limit(store, number)?;
            let different = bit(ledger != Some(account.ledger), fields::LEDGER)
                | bit(account.code != code, fields::CODE)
                | bit(account.limits != limits, fields::LIMITS)
                | bit(original_limit != credit_limit, fields::LIMITS)
                | bit(!is_original(store, number, metadata)?, fields::METADATA);
            let existed = Reply::Account {
                existence: Existence::Existed,
                balance: account.balance,
            };
            let (_, reply) = unless_different(different, existed);
            return Ok(reply);
        }
        let Some(ledger) = ledger else {
            return Ok(Reply::Rejected(Rejection::LedgerNotFound));
        };
        if credit_limit.is_some() && !limits.allow_credit_limit() {
            return Ok(Reply::Rejected(Rejection::WrongKind));
        }
        let number = store.account_count().checked_add(1);
        let number = number.ok_or_else(|| Fault::new("no account numbers are left"))?;
        let created = Record::AccountCreated(AccountRecord {
            number,
            id,
            ledger,
            code,
            limits,
        });
        store.append(&created)?;
        if !metadata.is_empty() {
            let described = ChangeRecord::of_new_account(number, id, metadata);
            store.append(&Record::Changed(described))?;
        }
        if let Some(credit_limit) = credit_limit {
            store.append(&Record::CreditLimit(CreditLimitRecord {
                account: number,
                credit_limit,
                is_new: true,
            }))?;
        }
        Ok(Reply::Account {
            existence: Existence::Created,
            balance: Balance::default(),
        })
    }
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
