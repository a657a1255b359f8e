//! Short forms of commands, for tests.

use crate::commands::Command;
use crate::commands::NewAccount;
use crate::commands::NewLedger;
use crate::commands::{Expect, KvDelete, KvPut};
use crate::new_transfer::{AccountRef, NewTransfer};
use crate::record::limits::Limits;
use crate::record::step::Step;

/// Returns a put without a condition.
pub fn put<'a>(key: &'a str, value: &'a [u8]) -> Command<'a> {
    let expect = Expect::Any;
    Command::KvPut(KvPut { key, value, expect })
}

/// Returns a removal without a condition.
pub fn delete(key: &str) -> Command<'_> {
    let expect = Expect::Any;
    Command::KvDelete(KvDelete { key, expect })
}

/// Returns the creation of a ledger in dollars and cents.
pub fn ledger(id: &str) -> Command<'_> {
    let (asset, scale) = ("USD", 2);
    Command::CreateLedger(NewLedger { id, asset, scale })
}

/// Returns the creation of an account without metadata.
pub fn account<'a>(id: &'a str, ledger: &'a str, limits: Limits) -> Command<'a> {
    let code = 0;
    Command::CreateAccount(NewAccount {
        id,
        ledger,
        code,
        limits,
        metadata: "",
    })
}

/// Returns a plain transfer.
pub fn transfer<'a>(
    id: &'a str,
    debit: AccountRef<'a>,
    credit: AccountRef<'a>,
    amount: u128,
) -> NewTransfer<'a> {
    NewTransfer {
        id,
        debit,
        credit,
        amount,
        code: 0,
        linked: false,
        metadata: "",
        step: Step::Transfer,
    }
}
