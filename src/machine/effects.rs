//! The effects of a record on balances and on auxiliary rows.

use super::commands::{Balance, TransferRecord};
use super::id::AccountNumber;
use super::mutants::{self, Mutant};

/// Key and new value of an auxiliary row that changes. The value is `None` if the row is removed.
pub type RowChange = (Vec<u8>, Option<Vec<u8>>);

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
