//! The balances of many accounts at one log index, while later entries are being applied.
//!
//! The state is locked only for a few accounts at a time. If an account has changed since the log
//! index, its next transfer has recorded the balance before it.

use std::collections::BTreeMap;

use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::store::Side;
use quorate_machine::{Balance, Fault};

use super::accounts::ListedAccount;
use super::movements::Proceed;
use super::reading::Reading;
use super::selection::{Selection, Span};
use super::times::partition_point;
use super::{AccountRow, Order, View, Wanted};
use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::{PAGE_ACCOUNTS, page_key, parse_page_row};
use crate::state::memory::accounts::slot;
use crate::state::memory::live::Live;

/// Number of accounts that are read under one lock. It is small in tests, so that they need several.
const ACCOUNTS_AT_ONCE: usize = if cfg!(test) { 3 } else { 1024 };

/// A reader of the balances at one log index. Its methods may wait for the disk.
pub struct BalanceReader {
    view: View,
    index: u64,
    /// Number of the last account that existed at `index`.
    last_account: AccountNumber,
    selection: Option<Selection>,
}

impl View {
    /// Returns the log index of the first entry after which the balance of an account is `reached`, or `None` if there is none.
    /// The debits and the credits of an account never decrease. If a balance is `reached`, every later balance must be as well.
    pub fn entry_reaching(
        &self,
        account: &str,
        reached: impl Fn(&Balance) -> bool,
    ) -> Result<Option<u64>, Fault> {
        let last = self.index();
        let first = partition_point(last, |index| {
            Ok(!self
                .balance_at(account, index)?
                .is_some_and(|balance| reached(&balance)))
        })?;
        Ok((first <= last).then_some(first))
    }

    /// Returns the balance of an account after the log entry at `index`, as the last transfer until then has recorded it. Returns
    /// `None` if there was no transfer until then. Fails if this transfer is archived.
    pub fn balance_at(&self, account: &str, index: u64) -> Result<Option<Balance>, Fault> {
        let number = self.core.account_number(account)?;
        number.map_or(Ok(None), |number| {
            self.core.after_last_transfer(number, index)
        })
    }

    /// Returns a reader of the balances after the applied entry at `index`, by default the last one.
    #[doc(hidden)]
    pub fn balances(&self, index: Option<u64>) -> Result<BalanceReader, Fault> {
        let (applied, mut last_account) = {
            let live = self.core.read()?;
            (live.index, live.account_count())
        };
        let index = index.unwrap_or(applied);
        if index < applied {
            // Accounts are numbered from 1 in the order of their creation.
            let existed =
                |number| Ok(number == 0 || self.core.fixed(number)?.created.index <= index);
            last_account = partition_point(last_account, existed)? - 1;
        }
        Ok(BalanceReader {
            view: self.clone(),
            index,
            last_account,
            selection: None,
        })
    }
}

impl Reading<'_> {
    /// Returns a reader of the balances after the entry at `index`. It needs no old values, so it can outlast this reading.
    pub fn balances(&self, index: u64) -> Result<BalanceReader, Fault> {
        self.view.balances(Some(index))
    }
}

impl BalanceReader {
    /// Returns the log index of the balances.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Returns whether a period file is missing, which a read may need.
    pub fn lacks_files(&self) -> bool {
        self.view
            .periods()
            .iter()
            .any(|period| self.view.period_path(period).is_none())
    }

    /// Limits the balances to the transfers in `span`, with their dates as of the log index. A read
    /// fails if it needs a date from a missing period file. [`Span::Before`] excludes a `code`.
    /// With another span, all accounts must be of one ledger.
    pub fn select(&mut self, span: Span, code: Option<u32>) {
        self.selection = Some(Selection::new(span, code, self.index));
    }

    /// Returns the selected sums of all accounts that were read, by the codes of the transfers.
    pub fn into_codes(self) -> BTreeMap<u32, Balance> {
        self.selection
            .and_then(|selection| selection.sums.by_code)
            .unwrap_or_default()
    }

    /// Calls `each` for the accounts of `ledger` whose ids start with `prefix`, sorted by id.
    pub fn for_each<E: From<Fault>>(
        &mut self,
        ledger: &str,
        prefix: &str,
        proceed: Proceed<'_, E>,
        mut each: impl FnMut(&str, Balance) -> Result<(), E>,
    ) -> Result<(), E> {
        let Some(&ledger) = self.view.core.read()?.ledger_numbers.get(ledger) else {
            return Ok(());
        };
        let mut after = None;
        loop {
            let wanted = Wanted {
                ledger: Some(ledger),
                prefix,
                ids: None,
                after: after.as_deref(),
                limit: ACCOUNTS_AT_ONCE,
            };
            let listed = self.view.core.account_numbers(wanted)?;
            let (ids, numbers): (Vec<&String>, Vec<AccountNumber>) = listed
                .iter()
                .map(|(id, number)| (id, *number))
                .filter(|(_, number)| *number <= self.last_account)
                .unzip();
            for (id, balance) in ids.into_iter().zip(self.read(&numbers, proceed)?) {
                each(id, balance)?;
            }
            after = listed.into_keys().nth(ACCOUNTS_AT_ONCE - 1);
            if after.is_none() {
                return Ok(());
            }
            proceed()?;
        }
    }

    /// Returns the `accounts` that existed at the log index, with their balances and without pending sums.
    pub fn of<E: From<Fault>>(
        &mut self,
        mut accounts: Vec<ListedAccount>,
        proceed: Proceed<'_, E>,
    ) -> Result<Vec<AccountRow>, E> {
        accounts.retain(|account| account.number <= self.last_account);
        let numbers = Vec::from_iter(accounts.iter().map(|account| account.number));
        let found = accounts.into_iter().zip(self.read(&numbers, proceed)?);
        Ok(Vec::from_iter(found.map(|(account, balance)| AccountRow {
            balance,
            ..account.row
        })))
    }

    /// Returns the balance of the account `id`, which is zero if it did not exist yet.
    pub fn of_account<E: From<Fault>>(
        &mut self,
        id: &str,
        proceed: Proceed<'_, E>,
    ) -> Result<Balance, E> {
        let number = self
            .view
            .core
            .account_number(id)?
            .filter(|number| *number <= self.last_account);
        Ok(self
            .read(number.as_slice(), proceed)?
            .pop()
            .unwrap_or_default())
    }

    fn read<E: From<Fault>>(
        &mut self,
        numbers: &[AccountNumber],
        proceed: Proceed<'_, E>,
    ) -> Result<Vec<Balance>, E> {
        match &mut self.selection {
            Some(selection) => selection.read(&self.view, numbers, proceed),
            None => Ok(self.recorded(numbers)?),
        }
    }

    /// Returns the balances with all transfers up to the log index.
    fn recorded(&self, numbers: &[AccountNumber]) -> Result<Vec<Balance>, Fault> {
        let db = &self.view.core.db;
        let live = self.view.core.read()?;
        let in_memory = numbers.iter().map(|&number| {
            let cached = live.accounts.cached(number);
            let balance = cached.map(|state| state.account.balance);
            (number, balance, may_have_changed(&live, number, self.index))
        });
        let in_memory: Vec<_> = in_memory.collect();
        // The table has the present balance of each account that is not in memory.
        let snapshot = db.snapshot();
        drop(live);
        // Reading the pages together and in order costs less than reading them one by one.
        let uncached = in_memory.iter().filter(|(_, cached, _)| cached.is_none());
        let mut slots = Vec::from_iter(uncached.map(|(number, ..)| slot(*number)));
        slots.sort_unstable();
        let keys = Vec::from_iter(slots.iter().map(|slot| page_key(slot / PAGE_ACCOUNTS)));
        let keys = keys.iter().map(|key| &key[..]);
        let in_table = db.map_sorted(Table::Balances, keys, Some(&snapshot), |place, page| {
            Some(parse_page_row(page?, slots[place] % PAGE_ACCOUNTS)?.balance)
        })?;
        let stored = |number| {
            let balance = in_table[slots.partition_point(|other| *other < slot(number))];
            db.intact(
                Table::Balances,
                format_args!("of account {number}"),
                balance,
            )
        };
        let balances = in_memory.into_iter().map(|(number, cached, is_doubtful)| {
            if is_doubtful
                && let Some(earlier) = self.view.core.before_next_transfer(number, self.index)?
            {
                return Ok(earlier);
            }
            cached.map_or_else(|| stored(number), Ok)
        });
        balances.collect()
    }
}

impl Core {
    /// Returns the balance of an account before its first transfer after the entry at `index`, if any.
    pub(super) fn before_next_transfer(
        &self,
        number: AccountNumber,
        index: u64,
    ) -> Result<Option<Balance>, Fault> {
        match self.side_next_to(number, index, Order::Ascending) {
            // The previous transfer has the same balance, and its file may be there.
            Err(fault) if fault.archived.is_some() => Ok(Some(
                self.after_last_transfer(number, index)?.unwrap_or_default(),
            )),
            next => Ok(next?.map(|side| side.before)),
        }
    }

    fn after_last_transfer(
        &self,
        number: AccountNumber,
        index: u64,
    ) -> Result<Option<Balance>, Fault> {
        Ok(self
            .side_next_to(number, index, Order::Descending)?
            .map(|side| side.after))
    }

    /// Returns the effect on an account of its first transfer in this `order`, beginning at the end of the entry at `index`.
    fn side_next_to(
        &self,
        number: AccountNumber,
        index: u64,
        order: Order,
    ) -> Result<Option<Side>, Fault> {
        let next = self.positions_of(number, order, Some(end_of(index)), 1)?;
        let mut side = None;
        self.records(&next, &mut |at, _, found| match found {
            Found::Whole(record) => {
                let own = record
                    .sides()
                    .into_iter()
                    .flatten()
                    .find(|side| side.account == number);
                side = Some(self.db.intact(Table::History, at, own)?);
                Ok(())
            }
            Found::Archived(_, period) => Err(period.archived().into()),
        })?;
        Ok(side)
    }
}

/// Returns false if the memory shows that an account has no transfer after the entry at `index`.
pub(super) fn may_have_changed(live: &Live, number: AccountNumber, index: u64) -> bool {
    let newest = || {
        // An account with recent transfers is always in memory.
        let head = live.accounts.cached(number)?.head;
        let posting = live.transfer_index.posting(head);
        posting.or_else(|| live.frozen.as_ref()?.posting(head))
    };
    live.index > index && (live.indexed > index || newest().is_some_and(|(at, _)| at.index > index))
}
