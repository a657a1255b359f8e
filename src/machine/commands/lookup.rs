//! Reads of accounts and notes that several commands need.

use crate::fault::Fault;
use crate::id::AccountNumber;
use crate::new_transfer::AccountRef;
use crate::position::Position;
use crate::record::accounts::{Account, Balance, HELD};
use crate::record::notes::{ByPosition, Note};
use crate::store::{Store, parse_row};

/// Returns the number of an account, or `None` if no account has the given id. If a number is given, it is returned
/// without a check, because [`account`] checks it.
#[inline]
pub(super) fn resolve<S: Store>(
    store: &mut S,
    given: AccountRef<'_>,
) -> Result<Option<AccountNumber>, Fault> {
    match given {
        AccountRef::Number(number) => Ok(Some(number)),
        AccountRef::Id(id) => store.find_account(id),
    }
}

#[inline]
pub(super) fn account<S: Store>(store: &S, number: AccountNumber) -> Result<Account, Fault> {
    store
        .load_account(number)?
        .ok_or_else(|| missing_account(number))
}

#[cold]
pub(super) fn missing_account(number: AccountNumber) -> Fault {
    Fault::new(format!("account number {number} does not exist"))
}

/// Returns the pending sums of two accounts. The number 0 stands for an account that does not exist.
pub(super) fn pending_pair<S: Store>(
    store: &mut S,
    [debit, credit]: [AccountNumber; 2],
) -> Result<[Balance; 2], Fault> {
    let mut of = |number| match store.load_account(number)? {
        Some(account) => pending_of(store, number, &account),
        None => Ok(Balance::default()),
    };
    Ok([of(debit)?, of(credit)?])
}

/// Returns the pending sums of `account`, which has this `number`.
#[inline]
pub(super) fn pending_of<S: Store>(
    store: &mut S,
    number: AccountNumber,
    account: &Account,
) -> Result<Balance, Fault> {
    if account.marks & HELD == 0 {
        return Ok(Balance::default());
    }
    store.pending(number)
}

impl Note {
    /// Returns the note of the transfer at `at`. It is the default if the transfer has none.
    pub(super) fn read<S: Store>(store: &mut S, at: Position) -> Result<Note, Fault> {
        match store.row(&ByPosition::Notes.key(at))? {
            Some(row) => parse_row(&row),
            None => Ok(Note::default()),
        }
    }
}
