//! Accounts with their metadata, balances and pending sums.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::id::AccountNumber;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::store::{
    CLOSED, FROZEN, HAS_ADDED_LIMITS, HAS_CREDIT_LIMIT, HAS_METADATA, parse_amount, parse_row,
};
use quorate_machine::{Balance, Freeze, Limits, parse_metadata};

use super::ledgers::ledger_of;
use super::past_balances::may_have_changed;
use crate::state::db::Table;
use crate::state::db::layout::AccountFixed;
use crate::state::read::indexes::account_ids::FEW_MAX;
use crate::state::read::journal::times::partition_point;
use crate::state::read::reading::{Locked, Reading};
use crate::state::read::{AccountRow, AccountWithCredit};
use crate::state::read_fault::ReadFault;

/// No entry is applied while this many accounts are read.
pub const AT_ONCE: usize = if cfg!(test) { 3 } else { 256 };

/// An account without its sums, which a report takes from another moment.
#[derive(Debug)]
pub struct ListedAccount {
    pub(crate) number: AccountNumber,
    pub(crate) row: AccountRow,
    /// The limits of its creation, and the auxiliary row with the later ones.
    first_limits: Limits,
    added_limits: Vec<u8>,
}

impl ListedAccount {
    /// Returns its metadata as a canonical JSON object.
    pub fn metadata(&self) -> &str {
        &self.row.metadata
    }

    /// Returns the account with the `balance` and the limits that it had after the entry at `index`.
    pub(crate) fn at(self, index: u64, balance: Balance) -> Result<AccountRow, ReadFault> {
        Ok(AccountRow {
            balance,
            limits: self.first_limits.at(index, &self.added_limits)?,
            ..self.row
        })
    }
}

impl Reading<'_> {
    /// Returns whether the account `id` exists.
    pub fn has_account(&self, id: &str) -> Result<bool, ReadFault> {
        Ok(self.find_account(id)?.is_some())
    }

    pub(crate) fn find_account(
        &self,
        id: &str,
    ) -> Result<Option<(AccountNumber, AccountFixed)>, ReadFault> {
        let Some(number) = self.core.account_number(id)? else {
            return Ok(None);
        };
        let fixed = AccountFixed::clone(&*self.core.fixed(number)?);
        Ok((fixed.created.index <= self.index).then_some((number, fixed)))
    }

    /// Returns the number of the newest account after the entry at `index`. Accounts are numbered from 1 in the order of
    /// their creation.
    pub(crate) fn last_account(&self, index: u64) -> Result<AccountNumber, ReadFault> {
        let present = self.core.read().map(|live| live.at(live.account_count()))?;
        if index >= present.index {
            return Ok(present.value);
        }
        let existed = |number| {
            Ok::<_, ReadFault>(number == 0 || self.core.fixed(number)?.created.index <= index)
        };
        Ok(partition_point(present.value, existed)? - 1)
    }

    /// Returns the ids of the accounts up to the number `last`, if they are few and most accounts came later. A read of their
    /// time then need not go through the index of all ids.
    pub(crate) fn few_early_ids(
        &self,
        last: AccountNumber,
    ) -> Result<Option<BTreeSet<String>>, ReadFault> {
        if last > FEW_MAX as u64 || self.core.read()?.account_count() <= 2 * last {
            return Ok(None);
        }
        self.ids_of((1..=last).collect()).map(Some)
    }

    pub(crate) fn ids_of(
        &self,
        numbers: Vec<AccountNumber>,
    ) -> Result<BTreeSet<String>, ReadFault> {
        let accounts = self.core.fixed_of(numbers)?.into_iter();
        Ok(accounts.map(|(_, fixed)| fixed.id).collect())
    }

    /// Returns an account by id.
    pub fn account(&self, id: &str) -> Result<Option<AccountWithCredit>, ReadFault> {
        let Some((number, fixed)) = self.find_account(id)? else {
            return Ok(None);
        };
        let state = self.lock()?;
        let found = self.add_sums(&state, self.listed(&state, number, fixed, Locked::mark)?)?;
        drop(state);
        self.rewind(found).map(Some)
    }

    /// Returns the frozen sides of those `accounts` that have any, by id. If the node has forgotten the freezes of the log
    /// index, they are the present ones.
    pub fn freezes(
        &self,
        accounts: &[ListedAccount],
    ) -> Result<BTreeMap<String, Freeze>, ReadFault> {
        let mut freezes = BTreeMap::new();
        for part in accounts.chunks(AT_ONCE) {
            let state = self.lock()?;
            for account in part {
                let mark = if state.has_forgotten_rows() {
                    state.present_mark(FROZEN, account.number)
                } else {
                    state.mark(FROZEN, account.number)
                };
                if let Some(mark) = mark? {
                    freezes.insert(account.row.id.clone(), parse_row(&mark)?);
                }
            }
        }
        Ok(freezes)
    }

    /// Adds to `accounts` their sums, credit limits and freezes.
    pub fn with_sums(
        &self,
        accounts: Vec<ListedAccount>,
    ) -> Result<Vec<AccountWithCredit>, ReadFault> {
        let is_torn = mutants::on(Mutant::BankReadTorn);
        let at_once = if is_torn {
            accounts.len().div_ceil(2)
        } else {
            AT_ONCE
        };
        let (mut found, mut rest) = (Vec::new(), accounts.into_iter());
        while !rest.as_slice().is_empty() {
            if is_torn {
                std::thread::sleep(std::time::Duration::from_millis(5));
            }
            let state = self.lock()?;
            for account in rest.by_ref().take(at_once) {
                found.push(self.add_sums(&state, account)?);
            }
        }
        found.into_iter().map(|found| self.rewind(found)).collect()
    }

    /// Returns an account without its sums. `mark` reads its marks in the state at the log index, or in the present one.
    pub(crate) fn listed<'s>(
        &self,
        state: &Locked<'s>,
        number: AccountNumber,
        fixed: AccountFixed,
        mark: impl Fn(&Locked<'s>, u8, AccountNumber) -> Result<Option<Vec<u8>>, ReadFault>,
    ) -> Result<ListedAccount, ReadFault> {
        let ledger = &ledger_of(self.core, state.present(), &fixed)?.fixed;
        let added_limits = state
            .present_mark(HAS_ADDED_LIMITS, number)?
            .unwrap_or_default();
        let row = AccountRow {
            id: fixed.id,
            ledger: ledger.id.clone(),
            asset: ledger.asset.clone(),
            scale: ledger.scale,
            code: fixed.code,
            limits: fixed.limits.at(self.index, &added_limits)?,
            balance: Balance::default(),
            pending: Balance::default(),
            metadata: parse_metadata(mark(state, HAS_METADATA, number)?)?.unwrap_or_default(),
            erasable: Vec::new(),
            is_closed: mark(state, CLOSED, number)?.is_some(),
            created: fixed.created,
            created_ns: fixed.created_ns,
        };
        Ok(ListedAccount {
            number,
            row,
            first_limits: fixed.limits,
            added_limits,
        })
    }

    fn add_sums(
        &self,
        state: &Locked<'_>,
        ListedAccount {
            number, mut row, ..
        }: ListedAccount,
    ) -> Result<WithPresentBalance, ReadFault> {
        let (db, live) = (&self.core.db, state.present());
        let what = format_args!("of account {number}");
        row.balance = db
            .intact(Table::Balances, what, live.accounts.get(db, number)?)?
            .balance;
        row.pending = state.pending(number)?;
        let freeze = state.mark(FROZEN, number)?;
        Ok(WithPresentBalance {
            account: AccountWithCredit {
                row,
                credit_limit: parse_amount(state.mark(HAS_CREDIT_LIMIT, number)?)?,
                freeze: freeze.as_deref().map(parse_row).transpose()?,
            },
            changed: may_have_changed(live, number, self.index).then_some(number),
        })
    }

    /// An earlier balance is in the journal, which is read without the lock.
    fn rewind(
        &self,
        WithPresentBalance {
            mut account,
            changed,
        }: WithPresentBalance,
    ) -> Result<AccountWithCredit, ReadFault> {
        if let Some(number) = changed.filter(|_| !mutants::on(Mutant::BankReadTorn)) {
            match self.core.before_next_transfer(number, self.index) {
                Err(fault) if fault.lacks_file() => return Err(self.give_up()),
                earlier => account.row.balance = earlier?.unwrap_or(account.row.balance),
            }
        }
        Ok(account)
    }
}

struct WithPresentBalance {
    account: AccountWithCredit,
    /// The number of the account, if its balance may have changed since the log index.
    changed: Option<AccountNumber>,
}
