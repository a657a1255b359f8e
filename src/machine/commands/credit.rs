//! Credit limits: how far the balance of an account may go below zero, holds included.
//!
//! A credit limit widens the limit that keeps the balance from going below zero, so the account must have this one and no other:
//! see [`allow_credit_limit`](crate::Limits::allow_credit_limit). Otherwise, the refusal is `wrong_kind`. The credit limit can be lowered below the present debt.
//! The debt then cannot grow, but open holds can still be captured and voided.
//!
//! A repeated create command is compared with the credit limit that the account got first. A change
//! therefore never turns the reply *exists* into a refusal.
//!
//! # Auxiliary rows
//! Account numbers in keys are big-endian.
//!
//! | key | value |
//! |---|---|
//! | `m`, [`HAS_CREDIT_LIMIT`], account u64 | credit limit u128 |
//! | `O`, account u64 | credit limit with which the account was created u128 |

use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::mutants::{self, Mutant};
use crate::record::accounts::{Account, HAS_CREDIT_LIMIT, mark_key, original_limit_key};
use crate::store::{Store, parse_amount};

/// Returns the present credit limit of `account`, which has this `number`.
pub(super) fn limit<S: Store>(
    store: &mut S,
    number: AccountNumber,
    account: &Account,
) -> Result<Option<u128>, Fault> {
    if account.marks & HAS_CREDIT_LIMIT == 0 {
        return Ok(None);
    }
    parse_amount(store.row(&mark_key(HAS_CREDIT_LIMIT, number))?)
}

/// Returns the debt that a transfer may leave on `account`, which has this `number`.
pub(super) fn debt_max<S: Store>(
    store: &mut S,
    number: AccountNumber,
    account: &Account,
) -> Result<u128, Fault> {
    let mut limit = limit(store, number, account)?;
    if mutants::on(Mutant::OldCreditLimit) {
        limit = limit.max(original_limit(store, number)?);
    }
    Ok(limit.unwrap_or(0))
}

/// Returns the credit limit with which the account was created.
pub(super) fn original_limit<S: Store>(
    store: &mut S,
    number: AccountNumber,
) -> Result<Option<u128>, Fault> {
    parse_amount(store.row(&original_limit_key(number))?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{account, ledger, transfer};
    use crate::{
        AccountRef, Change, ChangeOf, Command, Limits, Memory, NewAccount, NewTransfer, Refusal,
        Reply, Step, TransferResult, entry,
    };

    fn card(credit_limit: u128) -> Command<'static> {
        let limits = Limits {
            debits_must_not_exceed_credits: true,
            ..Limits::default()
        };
        let account = NewAccount {
            id: "card",
            ledger: "l",
            code: 0,
            limits,
            metadata: "",
        };
        Command::CreateAccountWithCredit {
            account,
            credit_limit,
        }
    }

    fn set(credit_limit: u128, metadata: &str) -> Command<'_> {
        let of = ChangeOf::CreditLimit {
            id: "card",
            closed: None,
            credit_limit,
        };
        Command::Change(Change { of, metadata })
    }

    fn spend(id: &str, amount: u128, step: Step) -> Command<'_> {
        let plain = transfer(id, AccountRef::Id("card"), AccountRef::Id("shop"), amount);
        Command::Transfers(vec![NewTransfer { step, ..plain }])
    }

    fn with_card(credit_limit: u128) -> Memory {
        let opening = [
            ledger("l"),
            card(credit_limit),
            account("shop", "l", Limits::default()),
        ];
        let mut memory = Memory::new();
        memory.apply(1, &entry::assemble(&opening, 0)).unwrap();
        memory
    }

    fn apply(memory: &mut Memory, command: Command<'_>) -> Reply {
        let outcome = memory.apply(
            memory.applied().saturating_add(1),
            &entry::assemble(&[command], 0),
        );
        outcome.unwrap().replies.remove(0)
    }

    fn is_posted(memory: &mut Memory, command: Command<'_>) -> bool {
        let Reply::Transfers(results) = apply(memory, command) else {
            panic!("the command is no batch");
        };
        matches!(results[..], [TransferResult::Created(_)])
    }

    #[test]
    fn credit_limits_and_sweeps_need_version_4() {
        let hold = Step::SweepHold { lasts_ns: 0 };
        for command in [
            card(1),
            set(1, ""),
            spend("t", 1, Step::Sweep),
            spend("t", 1, hold),
        ] {
            assert_eq!(command.cluster_version(), 4, "{command:?}");
        }
    }

    #[test]
    fn a_lowered_limit_stops_new_debt_but_no_capture_or_void() {
        let memory = &mut with_card(100);
        assert!(is_posted(
            memory,
            spend("h", 100, Step::Hold { lasts_ns: 0 })
        ));
        assert!(!is_posted(memory, spend("t1", 1, Step::Transfer)));
        assert_eq!(apply(memory, set(10, "")), Reply::Changed);
        let of = memory.find_transfer("h").unwrap().unwrap();
        assert!(is_posted(
            memory,
            spend(
                "c",
                60,
                Step::Capture {
                    of,
                    keep: true,
                    excess: false
                }
            )
        ));
        assert!(is_posted(memory, spend("v", 0, Step::Void { of })));
        assert!(!is_posted(memory, spend("t2", 1, Step::Transfer)));
    }

    #[test]
    fn a_change_with_refused_metadata_leaves_the_limit() {
        let memory = &mut with_card(0);
        let metadata = format!(r#"{{"a":"{}"}}"#, "x".repeat(crate::METADATA_LEN_MAX));
        assert_eq!(
            apply(memory, set(10, &metadata)),
            Reply::Refused(Refusal::MetadataTooLarge)
        );
        assert!(!is_posted(memory, spend("t", 1, Step::Transfer)));
    }
}
