//! Up to cluster version 4, a fee is a posting like any other. A refund can therefore not find it in order to keep it.

use crate::ledger::facts::Recorded;

/// Returns whether a payee passes money on in `postings`, although their transaction has no terms. `first` is its first posting.
pub fn may_be_among<'a>(
    postings: impl Iterator<Item = &'a Recorded> + Clone,
    first: &Recorded,
) -> bool {
    let mut pairs = postings.clone().zip(postings.skip(1));
    first.note.request.is_none()
        && pairs.any(|(payment, next)| next.debit_account == payment.credit_account)
}
