//! Numbers that [`crate::TransferRecord::refusal`] uses for the reasons of refusals. Existing numbers must never change.

/// Stands for [`crate::Refusal::DebitAccountNotFound`].
pub const DEBIT_ACCOUNT_NOT_FOUND: u16 = 1;
/// Stands for [`crate::Refusal::CreditAccountNotFound`].
pub const CREDIT_ACCOUNT_NOT_FOUND: u16 = 2;
/// Stands for [`crate::Refusal::AmountOverflow`].
pub const AMOUNT_OVERFLOW: u16 = 3;
/// Stands for [`crate::Refusal::ExceedsCredits`].
pub const EXCEEDS_CREDITS: u16 = 4;
/// Stands for [`crate::Refusal::ExceedsDebits`].
pub const EXCEEDS_DEBITS: u16 = 5;
/// Stands for [`crate::Refusal::ChainFailed`]. Only the first posting of a transaction has it.
pub const CHAIN_FAILED: u16 = 6;
/// Stands for [`crate::Refusal::AccountClosed`], if this is the debit account.
pub const DEBIT_ACCOUNT_CLOSED: u16 = 7;
/// Stands for [`crate::Refusal::AccountClosed`], if this is the credit account.
pub const CREDIT_ACCOUNT_CLOSED: u16 = 8;
/// Stands for [`crate::Refusal::FrozenForHold`], if this is the debit account.
pub const DEBIT_ACCOUNT_FROZEN: u16 = 9;
/// Stands for [`crate::Refusal::FrozenForHold`], if this is the credit account.
pub const CREDIT_ACCOUNT_FROZEN: u16 = 10;
/// Stands for [`crate::Refusal::ExceedsHold`].
pub const EXCEEDS_HOLD: u16 = 11;
/// The highest number.
pub const LAST: u16 = EXCEEDS_HOLD;

/// The name of each refusal, as clients see it, beginning with number 1.
const NAMES: [&str; LAST as usize] = [
    "debit_account_not_found",
    "credit_account_not_found",
    "amount_overflow",
    "exceeds_credits",
    "exceeds_debits",
    "chain_failed",
    "account_closed",
    "account_closed",
    "account_frozen",
    "account_frozen",
    "exceeds_remaining",
];

/// Returns the name of the refusal with this number.
pub fn name(number: u16) -> Option<&'static str> {
    (1..)
        .zip(NAMES)
        .find_map(|(known, name)| (known == number).then_some(name))
}

/// Returns the number of the refusal with this name.
pub fn number(name: &str) -> Option<u16> {
    (1..)
        .zip(NAMES)
        .find_map(|(number, known)| (known == name).then_some(number))
}
