//! The reply of the model when an id is taken.

use quorate_machine::reply::fields;
use quorate_machine::{Adjustment, Balance, Refusal, TransferResult, refusal};

use crate::model::{Does, Taken, Transfer};

/// The refusal of an id that is taken by something else, in the fields that differ.
pub(crate) fn existing(bits: &[(bool, u16)]) -> Option<Refusal> {
    let fields: u16 = bits
        .iter()
        .filter(|(different, _)| *different)
        .map(|(_, bit)| bit)
        .sum();
    (fields != 0).then_some(Refusal::ExistsWithDifferentFields { fields })
}

/// The reply to a transfer whose id is taken.
pub(crate) fn again(taken: &Taken, transfer: &Transfer) -> TransferResult {
    let held = &taken.transfer;
    // The accounts of a step are those of the earlier transfer, and not the client's choice.
    let chosen = transfer.does.of().is_none();
    let different = existing(&[
        (
            chosen && held.debit != transfer.debit,
            fields::DEBIT_ACCOUNT,
        ),
        (
            chosen && held.credit != transfer.credit,
            fields::CREDIT_ACCOUNT,
        ),
        (
            (held.amount, held.is_sweep) != (transfer.amount, transfer.is_sweep)
                || kind(held) == kind(transfer) && how(held) != how(transfer),
            fields::AMOUNT,
        ),
        (held.code != transfer.code, fields::CODE),
        (held.metadata != transfer.metadata, fields::METADATA),
        (held.linked != transfer.linked, fields::LINKED),
        (kind(held) != kind(transfer), fields::KIND),
        (
            kind(held) == kind(transfer) && held.does.of() != transfer.does.of(),
            fields::OF,
        ),
        (
            keeps(held) != keeps(transfer) && kind(held) == kind(transfer),
            fields::KEEP,
        ),
        (
            exceeds(held) != exceeds(transfer) && kind(held) == kind(transfer),
            fields::EXCESS,
        ),
        (
            kind(held) == kind(transfer) && lasts_ns(held) != lasts_ns(transfer),
            fields::EXPIRES_IN,
        ),
    ]);
    let ([debit, credit], [held, awaited]) = (taken.balances, taken.pending);
    match (different, taken.refused) {
        (Some(rejection), _) => TransferResult::Refused(rejection),
        (None, None) => TransferResult::Exists(taken.at),
        (None, Some(refusal::DEBIT_ACCOUNT_NOT_FOUND)) => {
            TransferResult::Refused(Refusal::DebitAccountNotFound)
        }
        (None, Some(refusal::CREDIT_ACCOUNT_NOT_FOUND)) => {
            TransferResult::Refused(Refusal::CreditAccountNotFound)
        }
        (None, Some(refusal::AMOUNT_OVERFLOW)) => TransferResult::Refused(Refusal::AmountOverflow),
        (None, Some(refusal::EXCEEDS_CREDITS)) => {
            TransferResult::Refused(too_much(true, debit, held))
        }
        (None, Some(refusal::EXCEEDS_DEBITS)) => {
            TransferResult::Refused(too_much(false, credit, awaited))
        }
        (None, Some(number @ (refusal::DEBIT_ACCOUNT_CLOSED | refusal::CREDIT_ACCOUNT_CLOSED))) => {
            let is_debit = number == refusal::DEBIT_ACCOUNT_CLOSED;
            TransferResult::Refused(Refusal::AccountClosed { is_debit })
        }
        (None, Some(refusal::EXCEEDS_HOLD)) => TransferResult::Refused(Refusal::ExceedsHold {
            remaining: taken.remaining,
        }),
        (None, Some(refusal::CHAIN_FAILED)) => TransferResult::Refused(Refusal::ChainFailed),
        (None, Some(other)) => panic!("the model never remembers {other}"),
    }
}

fn kind(transfer: &Transfer) -> &'static str {
    match transfer.does {
        Does::Move => "transfer",
        Does::Hold { .. } => "hold",
        Does::Capture { .. } => "capture",
        Does::Adjust { .. } => "adjust",
        Does::Void { .. } => "void",
        Does::Refund { .. } => "refund",
    }
}

fn keeps(transfer: &Transfer) -> bool {
    matches!(transfer.does, Does::Capture { keep: true, .. })
}

fn exceeds(transfer: &Transfer) -> bool {
    matches!(transfer.does, Does::Capture { excess: true, .. })
}

fn how(transfer: &Transfer) -> Option<Adjustment> {
    match transfer.does {
        Does::Adjust { how, .. } => Some(how),
        _ => None,
    }
}

fn lasts_ns(transfer: &Transfer) -> u64 {
    match transfer.does {
        Does::Hold { lasts_ns } | Does::Adjust { lasts_ns, .. } => lasts_ns,
        _ => 0,
    }
}

/// The refusal of the debit account or of the credit account, whose limit would be exceeded.
pub(crate) fn too_much(is_debit: bool, balance: Balance, pending: Balance) -> Refusal {
    match (is_debit, pending.debits, pending.credits) {
        (true, 0, _) => Refusal::ExceedsCredits { balance },
        (true, pending, _) => Refusal::ExceedsCreditsWithHolds { balance, pending },
        (false, _, 0) => Refusal::ExceedsDebits { balance },
        (false, _, pending) => Refusal::ExceedsDebitsWithHolds { balance, pending },
    }
}

/// The refusals that are for ever.
pub(crate) fn number(rejection: &Refusal) -> Option<u16> {
    match rejection {
        Refusal::DebitAccountNotFound => Some(refusal::DEBIT_ACCOUNT_NOT_FOUND),
        Refusal::CreditAccountNotFound => Some(refusal::CREDIT_ACCOUNT_NOT_FOUND),
        Refusal::AmountOverflow => Some(refusal::AMOUNT_OVERFLOW),
        Refusal::ExceedsCredits { .. } | Refusal::ExceedsCreditsWithHolds { .. } => {
            Some(refusal::EXCEEDS_CREDITS)
        }
        Refusal::ExceedsDebits { .. } | Refusal::ExceedsDebitsWithHolds { .. } => {
            Some(refusal::EXCEEDS_DEBITS)
        }
        Refusal::AccountClosed { is_debit: true } => Some(refusal::DEBIT_ACCOUNT_CLOSED),
        Refusal::AccountClosed { is_debit: false } => Some(refusal::CREDIT_ACCOUNT_CLOSED),
        Refusal::ExceedsHold { .. } => Some(refusal::EXCEEDS_HOLD),
        _ => None,
    }
}
