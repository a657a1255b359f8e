//! The balances of many accounts at one log index, while later entries are being applied.
//!
//! The state is locked only for a few accounts at a time. If an account has changed since the log
//! index, its next transfer has recorded the balance before it.

use std::collections::BTreeMap;

use quorate_machine::id::AccountNumber;
use quorate_machine::{Balance, Fault, Position};

use super::movements::Proceed;
use super::selection::{Selection, Span};
use super::transfers::partition_point;
use super::{Order, View, Wanted, list_tables, overlaid};
use crate::state::archive::rows::Found;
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

impl BalanceReader {
    /// Returns the log index of the balances.
    pub fn index(&self) -> u64 {
        self.index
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
            let recent = overlaid(&*self.view.core.read()?, wanted);
            let mut listed = list_tables(&self.view.core, wanted)?;
            listed.extend(recent);
            let (ids, numbers): (Vec<&String>, Vec<AccountNumber>) = listed
                .iter()
                .take(ACCOUNTS_AT_ONCE)
                .map(|(id, (number, _))| (id, *number))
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

    /// Returns the balances of a page of accounts, which must exist.
    pub fn of<'a, E: From<Fault>>(
        &mut self,
        ids: impl Iterator<Item = &'a str>,
        proceed: Proceed<'_, E>,
    ) -> Result<Vec<Balance>, E> {
        let core = &self.view.core;
        let numbers = ids.map(|id| {
            let number = core.account_number(id)?.value;
            core.db.intact(Table::AccountIds, id, number)
        });
        let numbers = numbers.collect::<Result<Vec<_>, Fault>>()?;
        self.read(&numbers, proceed)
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
            if is_doubtful && let Some(earlier) = self.before_next_transfer(number)? {
                return Ok(earlier);
            }
            cached.map_or_else(|| stored(number), Ok)
        });
        balances.collect()
    }

    /// Returns the balance of an account before its first transfer after the log index, if any.
    fn before_next_transfer(&self, number: AccountNumber) -> Result<Option<Balance>, Fault> {
        let core = &self.view.core;
        let end = Position {
            index: self.index,
            record: u32::MAX,
        };
        let next = core.positions_of(number, Order::Ascending, Some(end), 1)?;
        let mut before = None;
        core.records(&next.value, &mut |at, _, found| {
            before = Some(match found {
                Found::Whole(record) => {
                    let mut sides = record.sides().into_iter().flatten();
                    let side = sides.find(|side| side.account == number);
                    core.db.intact(Table::History, at, side)?.before
                }
                // The previous transfer has the same balance, and its file may be there.
                Found::Archived(..) => {
                    let balance = self.view.balance_at(&core.fixed(number)?.id, self.index)?;
                    balance.unwrap_or_default()
                }
            });
            Ok(())
        })?;
        Ok(before)
    }
}

/// Returns false if the memory shows that an account has no transfer after the entry at `index`.
fn may_have_changed(live: &Live, number: AccountNumber, index: u64) -> bool {
    let newest = || {
        // An account with recent transfers is always in memory.
        let head = live.accounts.cached(number)?.head;
        let posting = live.transfer_index.posting(head);
        posting.or_else(|| live.frozen.as_ref()?.posting(head))
    };
    live.index > index && (live.indexed > index || newest().is_some_and(|(at, _)| at.index > index))
}
