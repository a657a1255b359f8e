//! Limits that an account gets after its creation.
//!
//! From [`since::ADDED_LIMITS`](crate::since::ADDED_LIMITS) on, a change can add a limit. It never removes one, and keeps the normal
//! side. As with a lowered credit limit, an account that is already beyond its new limit cannot go further, but its open holds can
//! still be captured and voided.
//!
//! The record of an account and [`Account::limits`] keep the limits of its creation, with which a repeated create command is compared.
//!
//! # Auxiliary rows
//! An account gains limits at most twice, so one row answers for each log index.
//!
//! | key | value |
//! |---|---|
//! | `m`, [`HAS_ADDED_LIMITS`], account u64 (big-endian) | for each change, the oldest first: [`Limits::to_bits`] u8, log index u64 |

use super::change_index::{self, Subject};
use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::record::Record;
use crate::record::accounts::{Account, HAS_ADDED_LIMITS, mark_key};
use crate::record::limits::Limits;
use crate::store::Store;

/// Returns the present limits of `account`, which has this `number`.
pub(super) fn present<S: Store>(
    store: &mut S,
    number: AccountNumber,
    account: &Account,
) -> Result<Limits, Fault> {
    if account.marks & HAS_ADDED_LIMITS == 0 {
        return Ok(account.limits);
    }
    let row = store.row(&mark_key(HAS_ADDED_LIMITS, number))?;
    account.limits.at(u64::MAX, &row.unwrap_or_default())
}

/// Gives the account `number` these `limits` from the entry at `index` on.
pub(super) fn add<S: Store>(
    store: &mut S,
    number: AccountNumber,
    limits: Limits,
    index: u64,
) -> Result<(), Fault> {
    let key = mark_key(HAS_ADDED_LIMITS, number);
    let old = store.row(&key)?;
    let mut row = old.clone().unwrap_or_default();
    row.push(limits.to_bits());
    row.extend_from_slice(&index.to_le_bytes());
    let record = Record::LedgerRow(&key, Some(&row));
    change_index::replace(store, Subject::Account(number), &record, old)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NormalSide;
    use crate::testing::{account, ledger, transfer};
    use crate::{
        AccountRef, Change, ChangeOf, Command, Memory, NewTransfer, Refusal, Reply, Step,
        TransferResult, entry, reply, since,
    };

    const WRONG_KIND: Reply = Reply::Refused(Refusal::WrongKind);

    fn bits(bits: u8) -> Limits {
        Limits::from_bits(bits).unwrap()
    }

    fn set(limits: u8, credit_limit: Option<u128>, metadata: &str) -> Command<'_> {
        let of = ChangeOf::Limits {
            id: "a",
            closed: None,
            limits: bits(limits),
            credit_limit,
        };
        Command::Change(Change { of, metadata })
    }

    fn apply(memory: &mut Memory, command: Command<'_>) -> Reply {
        let index = memory.applied().saturating_add(1);
        let outcome = memory.apply(index, &entry::assemble(&[command], 0));
        outcome.unwrap().replies.remove(0)
    }

    fn with_account(limits: Limits) -> Memory {
        let mut memory = Memory::new();
        memory
            .apply(1, &entry::switch(since::ADDED_LIMITS))
            .unwrap();
        for command in [
            ledger("l"),
            account("a", "l", limits),
            account("b", "l", bits(0)),
        ] {
            apply(&mut memory, command);
        }
        memory
    }

    fn posts(memory: &mut Memory, id: &str, accounts: [&str; 2], amount: u128, step: Step) -> bool {
        let [debit, credit] = accounts.map(AccountRef::Id);
        let new = NewTransfer {
            step,
            ..transfer(id, debit, credit, amount)
        };
        let reply = apply(memory, Command::Transfers(vec![new]));
        matches!(reply, Reply::Transfers(results) if matches!(results[..], [TransferResult::Created(_)]))
    }

    #[test]
    fn no_change_of_the_limits_turns_the_side_or_removes_a_limit() {
        for (first, side) in (0..4).flat_map(|first| NormalSide::ALL.map(|side| (first, side))) {
            let limits = bits(first).on_side(side);
            assert_eq!(
                (bits(limits.to_bits()), limits.normal_side()),
                (limits, side)
            );
            for wanted in 0..4 {
                let changed = limits.changed_to(bits(wanted));
                assert_eq!(
                    changed.map(|limits| (limits.limit_bits(), limits.normal_side())),
                    (first & wanted == first).then_some((wanted, side))
                );
            }
        }
    }

    #[test]
    fn only_a_side_that_the_limits_do_not_imply_needs_version_8() {
        let version =
            |limits: u8, side| account("a", "l", bits(limits).on_side(side)).cluster_version();
        assert_eq!(version(0, NormalSide::Credit), since::FIRST);
        assert_eq!(version(2, NormalSide::Debit), since::FIRST);
        assert_eq!(version(0, NormalSide::Debit), 8);
        assert_eq!(set(1, None, "").cluster_version(), 8);
    }

    #[test]
    fn an_account_beyond_its_new_limit_goes_no_further_but_ends_its_holds() {
        for (limit, away, back) in [(1, ["a", "b"], ["b", "a"]), (2, ["b", "a"], ["a", "b"])] {
            let memory = &mut with_account(bits(0));
            assert!(posts(memory, "t", away, 10, Step::Transfer));
            assert!(posts(memory, "h", away, 10, Step::Hold { lasts_ns: 0 }));
            assert_eq!(apply(memory, set(limit, None, "")), Reply::Changed);
            let of = memory.find_transfer("h").unwrap().unwrap();
            assert!(posts(
                memory,
                "c",
                away,
                4,
                Step::Capture {
                    of,
                    keep: true,
                    excess: false
                }
            ));
            assert!(posts(memory, "v", away, 0, Step::Void { of }));
            assert!(!posts(memory, "further", away, 1, Step::Transfer));
            assert!(posts(memory, "back", back, 15, Step::Transfer));
            assert!(!posts(memory, "two", away, 2, Step::Transfer));
            assert!(posts(memory, "one", away, 1, Step::Transfer));
        }
    }

    #[test]
    fn a_repeated_create_is_compared_with_the_first_limits() {
        let debit = bits(0).on_side(NormalSide::Debit);
        let memory = &mut with_account(debit);
        assert_eq!(apply(memory, set(2, Some(5), "")), Reply::Changed);
        let again = apply(memory, account("a", "l", debit));
        let existed = reply::Existence::Existed;
        assert!(matches!(again, Reply::Account { existence, .. } if existence == existed));
        for other in [bits(0), bits(2)] {
            assert!(matches!(
                apply(memory, account("a", "l", other)),
                Reply::Refused(_)
            ));
        }
    }

    #[test]
    fn a_refused_change_adds_no_limit() {
        let memory = &mut with_account(bits(0));
        let metadata = format!(r#"{{"a":"{}"}}"#, "x".repeat(crate::METADATA_LEN_MAX));
        let too_large = Reply::Refused(Refusal::MetadataTooLarge);
        assert_eq!(apply(memory, set(1, None, &metadata)), too_large);
        assert_eq!(apply(memory, set(3, Some(5), "")), WRONG_KIND);
        assert_eq!(apply(memory, set(2, Some(5), "")), WRONG_KIND);
        assert!(posts(memory, "out", ["a", "b"], 1, Step::Transfer));
        assert!(posts(memory, "in", ["b", "a"], 9, Step::Transfer));
        assert_eq!(apply(memory, set(1, Some(5), "")), Reply::Changed);
        assert_eq!(apply(memory, set(3, None, "")), WRONG_KIND);
        assert_eq!(apply(memory, set(0, None, "")), WRONG_KIND);
        assert!(!posts(memory, "beyond", ["a", "b"], 14, Step::Transfer));
        assert!(posts(memory, "within", ["a", "b"], 13, Step::Transfer));
    }

    #[test]
    fn the_row_has_the_limits_of_each_log_index() {
        let memory = &mut with_account(bits(0));
        for limits in [1, 1, 3] {
            assert_eq!(apply(memory, set(limits, None, "")), Reply::Changed);
        }
        let row = memory.row(&mark_key(HAS_ADDED_LIMITS, 1)).unwrap().unwrap();
        assert_eq!(row, b"\x01\x05\0\0\0\0\0\0\0\x03\x07\0\0\0\0\0\0\0");
        let at = |index| bits(0).at(index, &row).unwrap().to_bits();
        assert_eq!([4, 5, 6, 7].map(at), [0, 1, 1, 3]);
        assert!(bits(0).at(9, &row[1..]).is_err());
    }
}
