//! Accounts. An account has two totals that only grow: the sum of its debits and the sum of its credits.
//!
//! If a create command is repeated with the same id and fields, it changes nothing, and the reply is that the account
//! exists. The possible refusals are `exists_with_different_fields`, `ledger_not_found`, and
//! `wrong_kind` for a credit limit that does not fit the limits, checked in this order.

use super::changes::is_original;
use super::credit;
use crate::bytes::{DecodeError, Reader};
use crate::fault::Fault;
use crate::id;
use crate::record::Record;
use crate::record::accounts::{AccountRecord, Balance, CreditLimitRecord};
use crate::record::changes::ChangeRecord;
use crate::record::limits::Limits;
use crate::reply::fields::{self, bit};
use crate::reply::{Existence, Refusal, Reply};
use crate::store::Store;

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
            return Ok(existed.unless_different(different));
        }
        let Some(ledger) = ledger else {
            return Ok(Reply::Refused(Refusal::LedgerNotFound));
        };
        if credit_limit.is_some() && !limits.allow_credit_limit() {
            return Ok(Reply::Refused(Refusal::WrongKind));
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
