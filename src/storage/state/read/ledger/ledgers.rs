//! Ledgers, and their stored totals.

use quorate_machine::rows::{LedgerRow, TrialBalance};
use quorate_machine::{Account, Balance, Fault};

use crate::state::core::Core;
use crate::state::db::layout::{AccountFixed, PAGE_ACCOUNTS, as_index, page_key, parse_page};
use crate::state::db::{Range, Table};
use crate::state::memory::accounts::slot;
use crate::state::memory::live::{LedgerState, Live};
use crate::state::read::reading::Reading;
use crate::state::read::{At, View};

impl View {
    /// Returns a ledger by id.
    pub fn ledger(&self, id: &str) -> Result<At<Option<LedgerRow>>, Fault> {
        let live = self.core.read()?;
        let value = live
            .ledger_numbers
            .get(id)
            .and_then(|&number| live.ledger(number))
            .map(ledger_row);
        Ok(live.at(value))
    }

    /// Returns up to `limit` ledgers in the order of their ids, beginning after the id `after`.
    pub fn ledgers(&self, after: Option<&str>, limit: usize) -> Result<At<Vec<LedgerRow>>, Fault> {
        let live = self.core.read()?;
        let ids = live
            .ledger_numbers
            .iter()
            .skip_while(|(id, _)| after.is_some_and(|after| id.as_str() <= after));
        let value = ids
            .take(limit)
            .filter_map(|(_, &number)| live.ledger(number))
            .map(ledger_row)
            .collect();
        Ok(live.at(value))
    }

    /// Adds up the balances of all accounts in a ledger. Returns `None` if there is no such ledger. No entry is applied while
    /// the accounts in memory are read, which takes about 10 ms per million, because all balances must be from the same point in the
    /// log. The other accounts are read afterwards, from a snapshot of the tables.
    pub fn trial_balance(&self, ledger: &str) -> Result<At<Option<TrialBalance>>, Fault> {
        let live = self.core.read()?;
        let Some((&number, ledger)) = live
            .ledger_numbers
            .get(ledger)
            .and_then(|number| Some((number, live.ledger(*number)?)))
        else {
            return Ok(live.at(None));
        };
        let mut trial = TrialBalance {
            ledger: ledger_row(ledger),
            summed: Balance::default(),
            accounts: 0,
        };
        let mut add = |account: &Account| {
            if account.ledger == number {
                // The sums cannot overflow, because they are at most the totals of the ledger.
                let (sums, own) = (&mut trial.summed, account.balance);
                sums.debits = sums.debits.saturating_add(own.debits);
                sums.credits = sums.credits.saturating_add(own.credits);
                trial.accounts += 1;
            }
        };
        // For each page, the accounts that are not in memory, as one bit for each account.
        let mut missing = Vec::new();
        if !live.accounts.is_complete() {
            missing = vec![u32::MAX; as_index(live.account_count()).div_ceil(PAGE_ACCOUNTS)];
        }
        for (number, account) in live.accounts.all_cached() {
            add(account);
            if let Some(page) = missing.get_mut(slot(number) / PAGE_ACCOUNTS) {
                *page &= !(1 << (slot(number) % PAGE_ACCOUNTS));
            }
        }
        let db = &self.core.db;
        let (index, snapshot) = (live.index, db.snapshot());
        drop(live);
        let end = page_key(missing.len());
        let mut pages = db.rows(Table::Balances, Range::whole(&[]).to(&end), Some(&snapshot));
        let mut missing = missing.into_iter();
        while let Some(((key, page), bits)) = pages.next()?.zip(missing.next()) {
            let page = db.intact(Table::Balances, key.escape_ascii(), parse_page(page))?;
            let rows = (0..).zip(&page).filter(|(row, _)| bits >> row & 1 == 1);
            rows.for_each(|(_, account)| add(account));
        }
        let value = Some(trial);
        Ok(At { index, value })
    }
}

impl Reading<'_> {
    /// Returns the ledger `id` as it was created, without totals.
    pub fn ledger(&self, id: &str) -> Result<Option<LedgerRow>, Fault> {
        let row = self.view.ledger(id)?.value;
        let existing = row.filter(|row| row.created.index <= self.index);
        Ok(existing.map(|row| LedgerRow {
            totals: Balance::default(),
            ..row
        }))
    }
}

fn ledger_row(ledger: &LedgerState) -> LedgerRow {
    LedgerRow {
        id: ledger.fixed.id.clone(),
        asset: ledger.fixed.asset.clone(),
        scale: ledger.fixed.scale,
        created: ledger.fixed.created,
        created_ns: ledger.fixed.created_ns,
        totals: Balance {
            debits: ledger.ledger.debits,
            credits: ledger.ledger.credits,
        },
    }
}

/// Returns the ledger of an account, which must exist.
pub fn ledger_of<'a>(
    core: &Core,
    live: &'a Live,
    account: &AccountFixed,
) -> Result<&'a LedgerState, Fault> {
    let row = format_args!("of account {:?} names no ledger", account.id);
    core.db
        .intact(Table::Accounts, row, live.ledger(account.ledger))
}
