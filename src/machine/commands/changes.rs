//! Changes: new metadata for an account or a transfer, and the end and the new beginning of an account.
//!
//! A change sets some pairs of the metadata, and removes others. It can also set a credit limit or add a limit:
//! see `commands/credit.rs` and `commands/limits.rs`. No other field of an account or a transfer ever changes. A *closed*
//! account takes part in no new transfer, hold or refund. Its open holds can still be captured and voided.
//!
//! The possible refusals are `account_not_found` or `transfer_not_found`, `wrong_kind` for a refused transfer or for other
//! original metadata, `metadata_too_large` and `date_closed`, checked in this order.
//!
//! # Transactions
//! Each posting of a transaction has its own copy of the metadata. From cluster version 4 on, one
//! change can name all postings. It changes all of them or none, and writes a record for each
//! posting that differs afterwards.
//!
//! # Original metadata
//! A repeated create command is compared with the metadata that the account or the transfer got
//! first. A change therefore never turns the reply *exists* into a refusal. For a transfer, this is
//! the metadata in its record. Of an account, the state keeps only a hash of it. A removed pair is not
//! erased: its record moves to a period file, and stays in the backups.
//!
//! # Personal pairs
//! `null` and a new value erase the value of a [personal] pair. The erased pair stays in the stored metadata, unless
//! a change needs its room. An erasure therefore never fails for the size of the metadata.

use std::iter::once;

use super::change_index::{self, IndexedChange, Subject};
use super::lookup::account;
use super::personal::{ask_for_wipe, values, values_key};
use super::transfers::LogPoint;
use super::{closes, cluster_version, credit, limits};
use crate::bytes::{DecodeError, Reader};
use crate::fault::Fault;
use crate::id::{self, AccountNumber};
use crate::personal::{self, Pairs, Seed, Value, Values};
use crate::record::Record;
use crate::record::accounts::{CLOSED, CreditLimitRecord, HAS_METADATA, mark_key};
use crate::record::changes::{
    ChangeRecord, Changed, metadata_key, original_metadata_key, original_metadata_row,
    parse_metadata,
};
use crate::record::limits::Limits;
use crate::record::transfers::{METADATA_LEN_MAX, METADATA_PAIRS_MAX};
use crate::reply::{Refusal, Reply};
use crate::since;
use crate::store::Store;
use crate::stub::TransferStub;

/// Follows the id of a transaction in a change of all its postings.
pub const ALL_POSTINGS: &str = "/*";
/// Maximum size to which a change can grow the metadata of all postings together, in bytes. A new transaction has the same limit.
pub const TRANSACTION_METADATA_MAX: usize = 4 << 20;

/// A change of an account or a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change<'a> {
    /// The object to change.
    pub of: ChangeOf<'a>,
    /// The pairs to set, as a canonical JSON object. A pair with the value `null` is removed. The text is empty if the metadata stays
    /// as it is.
    pub metadata: &'a str,
}

/// The object of a [`Change`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeOf<'a> {
    /// An account.
    Account {
        /// Id of the account.
        id: &'a str,
        /// True closes the account, and false opens it again.
        closed: Option<bool>,
    },
    /// A transfer that was accepted.
    Transfer {
        /// Id of the transfer. `o77/*` stands for all postings of the transaction `o77`.
        id: &'a str,
        /// Metadata with which the transfer was posted. Of an archived transfer, the state has only
        /// the hash. It is ignored if the metadata was changed before.
        original: &'a str,
    },
    /// An account that also gets a new credit limit.
    CreditLimit {
        /// Id of the account.
        id: &'a str,
        /// True closes the account, and false opens it again.
        closed: Option<bool>,
        /// Credit limit in minor units of the asset.
        credit_limit: u128,
    },
    /// An account that also gets more limits.
    Limits {
        /// Id of the account.
        id: &'a str,
        /// True closes the account, and false opens it again.
        closed: Option<bool>,
        /// The two limits afterwards, which must include the present ones. Their side is ignored.
        limits: Limits,
        /// A new credit limit in minor units of the asset.
        credit_limit: Option<u128>,
    },
}

impl ChangeOf<'_> {
    /// Returns the credit limit that the change sets.
    pub fn credit_limit(&self) -> Option<u128> {
        match *self {
            ChangeOf::CreditLimit { credit_limit, .. } => Some(credit_limit),
            ChangeOf::Limits { credit_limit, .. } => credit_limit,
            ChangeOf::Account { .. } | ChangeOf::Transfer { .. } => None,
        }
    }
}

/// Returns true if the account was created with this metadata.
pub(crate) fn is_original<S: Store>(
    store: &mut S,
    account: AccountNumber,
    metadata: &str,
) -> Result<bool, Fault> {
    let original = store.row(&original_metadata_key(account))?;
    Ok(original == (!metadata.is_empty()).then(|| original_metadata_row(metadata)))
}

/// Bit in the object of an encoded change. It is set if a credit limit follows the id.
const WITH_CREDIT_LIMIT: u8 = 8;
/// The same for limits, which come before a credit limit.
const WITH_LIMITS: u8 = 16;

impl<'a> Change<'a> {
    /// Returns the id of the transaction, if the change is for all of its postings.
    pub(crate) fn transaction(&self) -> Option<&'a str> {
        match self.of {
            ChangeOf::Transfer { id, .. } => id.strip_suffix(ALL_POSTINGS),
            ChangeOf::Account { .. } | ChangeOf::CreditLimit { .. } | ChangeOf::Limits { .. } => {
                None
            }
        }
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let account = |closed: Option<bool>| closed.map_or(0, |closed| if closed { 3 } else { 2 });
        let (object, id, id_len) = match self.of {
            ChangeOf::Account { id, closed } | ChangeOf::CreditLimit { id, closed, .. } => {
                (account(closed), id, id::encoded_len(id))
            }
            ChangeOf::Limits { id, closed, .. } => {
                (account(closed) | WITH_LIMITS, id, id::encoded_len(id))
            }
            ChangeOf::Transfer { id, .. } => match self.transaction() {
                Some(transaction) => {
                    assert!(id::is_valid(transaction), "id {id:?} is not valid");
                    (4, id, id::short_len(id))
                }
                None => (1, id, id::encoded_transfer_len(id)),
            },
        };
        let credit_limit = self.of.credit_limit();
        out.extend_from_slice(&[
            object | credit_limit.map_or(0, |_| WITH_CREDIT_LIMIT),
            id_len,
        ]);
        out.extend_from_slice(id.as_bytes());
        if let ChangeOf::Limits { limits, .. } = self.of {
            out.push(limits.limit_bits());
        }
        if let Some(credit_limit) = credit_limit {
            out.extend_from_slice(&credit_limit.to_le_bytes());
        }
        if let ChangeOf::Transfer { original, .. } = self.of {
            let len = u16::try_from(original.len()).expect("metadata is at most 16 KiB");
            out.extend_from_slice(&len.to_le_bytes());
            out.extend_from_slice(original.as_bytes());
        }
        out.extend_from_slice(self.metadata.as_bytes());
    }

    pub(super) fn decode(reader: &mut Reader<'a>) -> Result<Change<'a>, DecodeError> {
        let [object, id_len] = *reader.array("change")?;
        let len = id_len.into();
        let has_credit_limit = object & WITH_CREDIT_LIMIT != 0;
        let mut account = |closed| {
            let id = reader.id(len, "account id")?;
            if object & WITH_LIMITS != 0 {
                let limits = Limits::from_bits(reader.u8("limits")?).map_err(DecodeError::new)?;
                if limits.is_side_reversed {
                    return Err(DecodeError::new("the limits of a change have a side"));
                }
                let credit_limit = has_credit_limit.then(|| reader.u128("credit limit"));
                return Ok(ChangeOf::Limits {
                    id,
                    closed,
                    limits,
                    credit_limit: credit_limit.transpose()?,
                });
            }
            if has_credit_limit {
                let credit_limit = reader.u128("credit limit")?;
                return Ok(ChangeOf::CreditLimit {
                    id,
                    closed,
                    credit_limit,
                });
            }
            Ok::<_, DecodeError>(ChangeOf::Account { id, closed })
        };
        let of = match object & !(WITH_CREDIT_LIMIT | WITH_LIMITS) {
            0 => account(None)?,
            plain @ (1 | 4) if plain == object => {
                let id = match object {
                    1 => reader.transfer_id(len)?,
                    _ => decode_all_postings(reader, len)?,
                };
                let len = reader.u16("length of the original metadata")?;
                let original = reader.text(len.into(), "original metadata")?;
                ChangeOf::Transfer { id, original }
            }
            2 => account(Some(false))?,
            3 => account(Some(true))?,
            _ => {
                return Err(DecodeError::new(format!(
                    "unknown object {object} of a change"
                )));
            }
        };
        Ok(Change {
            of,
            metadata: reader.text(reader.len(), "metadata")?,
        })
    }

    /// Executes the change in `entry`. With a `seed`, its personal values are kept out of the records.
    pub(crate) fn execute<S: Store>(
        &self,
        store: &mut S,
        entry: LogPoint,
        seed: Option<&Seed>,
    ) -> Result<Reply, Fault> {
        let (id, wanted) = match self.of {
            ChangeOf::CreditLimit { id, .. } => (id, None),
            ChangeOf::Limits { id, limits, .. } => (id, Some(limits)),
            ChangeOf::Account { .. } | ChangeOf::Transfer { .. } => {
                return self.change_targets(store, entry, seed);
            }
        };
        let Some(number) = store.find_account(id)? else {
            return Ok(Reply::Refused(Refusal::AccountNotFound));
        };
        let account = account(store, number)?;
        let before = limits::present(store, number, &account)?;
        let old = credit::limit(store, number, &account)?;
        let credit_limit = self.of.credit_limit().or(old);
        let after = before.changed_to(wanted.unwrap_or(before));
        let Some(after) =
            after.filter(|after| credit_limit.is_none() || after.allow_credit_limit())
        else {
            return Ok(Reply::Refused(Refusal::WrongKind));
        };
        // The metadata can still be refused, so the limits come last.
        let reply = self.change_targets(store, entry, seed)?;
        if reply != Reply::Changed {
            return Ok(reply);
        }
        if after != before {
            limits::add(store, number, after, entry.index)?;
        }
        if let Some(credit_limit) = credit_limit.filter(|new| Some(*new) != old) {
            let record = Record::CreditLimit(CreditLimitRecord {
                account: number,
                credit_limit,
                is_new: false,
            });
            let old = old.map(|limit| limit.to_le_bytes().to_vec());
            change_index::replace(store, Subject::Account(number), &record, old)?;
        }
        Ok(reply)
    }

    /// Changes the metadata, and closes or opens an account.
    fn change_targets<S: Store>(
        &self,
        store: &mut S,
        entry: LogPoint,
        seed: Option<&Seed>,
    ) -> Result<Reply, Fault> {
        let found = match (self.of, self.transaction()) {
            (
                ChangeOf::Account { id, closed }
                | ChangeOf::CreditLimit { id, closed, .. }
                | ChangeOf::Limits { id, closed, .. },
                _,
            ) => find_account(store, id, closed)?,
            (ChangeOf::Transfer { id, original }, None) => {
                find_transfers(store, [id.to_owned()], original)?
            }
            (ChangeOf::Transfer { original, .. }, Some(id)) => {
                let later = (2..=id::POSTINGS_MAX).map(|number| id::posting(id, number));
                find_transfers(store, once(id.to_owned()).chain(later), original)?
            }
        };
        let targets = match found {
            Ok(targets) => targets,
            Err(refusal) => return Ok(Reply::Refused(refusal)),
        };
        let too_large = Ok(Reply::Refused(Refusal::MetadataTooLarge));
        let mut change = personal::parse(self.metadata)?;
        let given = seed.map(|seed| Values::take_from(&mut change, seed, ""));
        let given = given.unwrap_or_default();
        let mut has_erased = false;
        let mut total: usize = targets.iter().map(|target| target.old.len()).sum();
        // Changes of single postings can exceed the limit. It must stay possible to remove a pair from all of them.
        let total_max = total.max(TRANSACTION_METADATA_MAX);
        let mut changed = Vec::new();
        // Most postings have the same metadata, so the result is calculated once for all of them.
        for alike in targets.chunk_by(|a, b| a.old == b.old) {
            let before = personal::parse(&alike[0].old)?;
            // Equal hashes stand for equal values.
            let held = values(store, alike[0].of, &alike[0].old)?;
            let (mut after, mut kept) = (before.clone(), held.clone());
            kept.change(&mut after, &change, &given);
            if before == after && !alike[0].closes_or_opens {
                continue;
            }
            let Some(new) = text_within_limits(after, &kept) else {
                return too_large;
            };
            has_erased |= kept.has_lost(&held);
            for target in alike {
                if let Changed::Transfer { at, debit } = target.of
                    && let Some(refusal) =
                        closes::refusal_of_change(store, at, debit, &target.old, &new)?
                {
                    return Ok(Reply::Refused(refusal));
                }
                total = total
                    .saturating_sub(target.old.len())
                    .saturating_add(new.len());
            }
            changed.push((alike, new, (kept != held).then_some(kept)));
        }
        if total > total_max {
            return too_large;
        }
        let is_indexed = cluster_version::of(store)? >= since::CHANGE_INDEX;
        for (alike, new, new_values) in &changed {
            for &Object {
                of,
                ref old,
                closes_or_opens,
            } in *alike
            {
                let record = ChangeRecord { of, old, new };
                let at = store.append(&Record::Changed(record))?;
                if is_indexed {
                    let was_closed = matches!(
                        of,
                        Changed::Account {
                            is_closed: true,
                            ..
                        }
                    ) != closes_or_opens;
                    change_index::add(store, &record, IndexedChange { at, was_closed })?;
                }
                if let Some(values) = new_values {
                    store.set_row((values_key(of), values.row()))?;
                }
            }
        }
        if has_erased {
            ask_for_wipe(store, entry)?;
        }
        Ok(Reply::Changed)
    }
}

/// Returns the text of `pairs`, unless it exceeds a limit as it is stored or with its `values`. Erased pairs give way if necessary.
fn text_within_limits(mut pairs: Pairs, values: &Values) -> Option<String> {
    let fitting = |pairs: &Pairs| {
        let text = personal::text(pairs);
        let len = text.len().max(values.fill(&text).len());
        (pairs.len() <= METADATA_PAIRS_MAX && len <= METADATA_LEN_MAX).then_some(text)
    };
    fitting(&pairs).or_else(|| {
        pairs.retain(|_, value| !matches!(value, Some(Value::Erased(_))));
        fitting(&pairs)
    })
}

/// Decodes the id of a transaction, followed by [`ALL_POSTINGS`].
fn decode_all_postings<'a>(reader: &mut Reader<'a>, len: usize) -> Result<&'a str, DecodeError> {
    let name = reader.text(len, "transaction id")?;
    if !name.strip_suffix(ALL_POSTINGS).is_some_and(id::is_valid) {
        return Err(DecodeError::new(format!(
            "{name:?} does not name the postings of a transaction"
        )));
    }
    Ok(name)
}

/// An object that a change applies to.
struct Object<'a> {
    of: Changed<'a>,
    /// Its metadata before the change.
    old: String,
    /// True if the change closes an open account, or opens a closed one.
    closes_or_opens: bool,
}

/// The objects of a change, or the reason to refuse it.
type Objects<'a> = Result<Vec<Object<'a>>, Refusal>;

fn find_account<'a, S: Store>(
    store: &mut S,
    id: &'a str,
    closed: Option<bool>,
) -> Result<Objects<'a>, Fault> {
    let Some(number) = store.find_account(id)? else {
        return Ok(Err(Refusal::AccountNotFound));
    };
    let marks = account(store, number)?.marks;
    let old = match marks & HAS_METADATA {
        0 => None,
        _ => parse_metadata(store.row(&mark_key(HAS_METADATA, number))?)?,
    };
    let was_closed = marks & CLOSED != 0;
    let is_closed = closed.unwrap_or(was_closed);
    Ok(Ok(vec![Object {
        of: Changed::Account {
            number,
            id,
            is_closed,
            is_new: false,
        },
        old: old.unwrap_or_default(),
        closes_or_opens: is_closed != was_closed,
    }]))
}

/// Finds the transfers with these `ids`, up to the first one that does not exist.
fn find_transfers<S: Store>(
    store: &mut S,
    ids: impl IntoIterator<Item = String>,
    original: &str,
) -> Result<Objects<'static>, Fault> {
    let (mut targets, hash) = (Vec::new(), TransferStub::hash(original));
    for id in ids {
        let Some(at) = store.find_transfer(&id)? else {
            break;
        };
        let stub = store.stub(at)?;
        let changed = parse_metadata(store.row(&metadata_key(at))?)?;
        let is_known = changed.is_some() || stub.metadata == hash;
        if stub.refusal.is_some() || !is_known {
            return Ok(Err(Refusal::WrongKind));
        }
        let debit = stub.accounts[0];
        targets.push(Object {
            of: Changed::Transfer { at, debit },
            old: changed.unwrap_or_else(|| original.to_owned()),
            closes_or_opens: false,
        });
    }
    if targets.is_empty() {
        return Ok(Err(Refusal::TransferNotFound));
    }
    Ok(Ok(targets))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{account, ledger, transfer};
    use crate::{AccountRef, Command, Memory, TransferResult, entry};

    fn set(metadata: &str) -> Command<'_> {
        let of = ChangeOf::Account {
            id: "a",
            closed: None,
        };
        Command::Change(Change { of, metadata })
    }

    #[test]
    fn only_new_forms_of_commands_need_the_new_version() {
        let mut new = account("a", "l", Limits::default());
        assert_eq!(
            (new.cluster_version(), set("").cluster_version()),
            (since::FIRST, 3)
        );
        if let Command::CreateAccount(new) = &mut new {
            new.metadata = "{}";
        }
        assert_eq!(new.cluster_version(), 3);
    }

    #[test]
    fn a_change_of_all_postings_has_its_own_object_number_and_needs_version_4() {
        let (id, original, metadata) = ("o/*", "{}", "{}");
        let of = ChangeOf::Transfer { id, original };
        let change = Change { of, metadata };
        assert_eq!(Command::Change(change).cluster_version(), 4);
        let mut bytes = Vec::new();
        change.encode(&mut bytes);
        assert_eq!(bytes, b"\x04\x03o/*\x02\0{}{}");
        assert_eq!(Change::decode(&mut Reader::new(&bytes)), Ok(change));
        for wrong in [b"\x01\x03o/*\0\0", b"\x04\x03o/2\0\0", b"\x04\x03-/*\0\0"] {
            assert!(Change::decode(&mut Reader::new(wrong)).is_err());
        }
    }

    #[test]
    fn a_closed_account_neither_pays_nor_is_paid_until_it_is_opened_again() {
        let close = |closed| {
            let (id, closed) = ("a", Some(closed));
            let of = ChangeOf::Account { id, closed };
            Command::Change(Change { of, metadata: "" })
        };
        let [a, b] = ["a", "b"].map(AccountRef::Id);
        let pay =
            |from, to| Command::Transfers(vec![transfer(from, a, b, 1), transfer(to, b, a, 1)]);
        let commands = [
            ledger("l"),
            account("a", "l", Limits::default()),
            account("b", "l", Limits::default()),
            close(true),
            pay("t1", "t2"),
            close(false),
            pay("t3", "t4"),
        ];
        let entry = entry::assemble(&commands, 0);
        let replies = Memory::new().apply(1, &entry).unwrap().replies;
        let refused = |is_debit| TransferResult::Refused(Refusal::AccountClosed { is_debit });
        assert_eq!(
            replies[4],
            Reply::Transfers([true, false].map(refused).into())
        );
        let Reply::Transfers(later) = &replies[6] else {
            panic!("{replies:?}");
        };
        assert!(
            matches!(
                later[..],
                [TransferResult::Created(_), TransferResult::Created(_)]
            ),
            "{later:?}"
        );
    }

    #[test]
    fn metadata_cannot_grow_beyond_its_limits_but_can_shrink() {
        let pairs = |from: usize, count: usize, value: &str| {
            let pair = |name| format!("\"{name:03}\":{value}");
            let pairs: Vec<String> = (from..from + count).map(pair).collect();
            format!("{{{}}}", pairs.join(","))
        };
        let mut memory = Memory::new();
        let opening = [ledger("l"), account("a", "l", Limits::default())];
        memory.apply(1, &entry::assemble(&opening, 0)).unwrap();
        let too_large = Reply::Refused(Refusal::MetadataTooLarge);
        for (index, metadata, expected) in [
            (2, pairs(0, METADATA_PAIRS_MAX, "\"\""), Reply::Changed),
            (3, pairs(99, 1, "\"\""), too_large.clone()),
            (
                4,
                pairs(0, METADATA_PAIRS_MAX, &format!("\"{}\"", "x".repeat(512))),
                too_large,
            ),
            (5, pairs(0, 1, "null"), Reply::Changed),
            (6, pairs(99, 1, "\"\""), Reply::Changed),
        ] {
            let entry = entry::assemble(&[set(&metadata)], 0);
            assert_eq!(
                memory.apply(index, &entry).unwrap().replies,
                [expected],
                "{index}"
            );
        }
    }
}
