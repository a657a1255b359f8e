//! Gives a list of accounts the balances of a report, and [reads ahead](crate::state::memory::read_ahead) for its next pages.

use quorate_machine::Fault;
use quorate_machine::id::AccountNumber;

use super::accounts::{AccountPage, AccountQuery};
use crate::state::memory::read_ahead::{LISTS_MAX, ListBalances, ListPlace};
use crate::state::read::indexes::account_ids::IdRange;
use crate::state::read::reading::Reading;
use crate::state::read::sums::balances::BalanceReader;
use crate::state::read::{AccountRow, View};
use crate::state::read_fault::ReadFault;

/// A list reads this many times as many accounts ahead as it has shown. One that ends early thus wastes little, and a long one needs
/// few passes through the transfers.
const AHEAD_FACTOR: usize = 16;

impl BalanceReader {
    /// Says that the list will be read to its end.
    #[must_use]
    pub fn for_download(mut self) -> BalanceReader {
        self.is_for_download = true;
        self
    }

    /// Returns those accounts of `page` that existed at the log index, with their balances and without pending sums. It is the part
    /// of the list `query` that begins `after` this place.
    pub fn of_page(
        &mut self,
        reading: &Reading<'_>,
        query: &AccountQuery,
        after: Option<String>,
        page: AccountPage,
    ) -> Result<AccountPage<AccountRow>, ReadFault> {
        let AccountPage { mut rows, more } = page;
        rows.retain(|account| account.number <= self.last_account);
        let mut place = ListPlace {
            index: self.index,
            terms: self.terms(),
            ledger: query.ledger.clone(),
            prefix: query.prefix.clone(),
            after,
        };
        let known = reading.core.read_ahead.lock().take(&place);
        let mut ahead = known.unwrap_or_default();
        let numbers = Vec::from_iter(rows.iter().map(|account| account.number));
        if !numbers
            .iter()
            .all(|number| ahead.balances.contains_key(number))
        {
            let mut limit = reading.core.tuning.report_accounts / LISTS_MAX;
            if !(self.is_for_download && query.is_range()) {
                limit = limit.min(AHEAD_FACTOR * ahead.shown);
            }
            // A missing period file of a later account must not fail this page.
            let later = if limit > numbers.len() && !ahead.is_too_slow && !reading.lacks_files() {
                self.next_accounts(reading.view, &place, limit)?
            } else {
                Vec::new()
            };
            self.read_ahead(
                [reading.view, &reading.view.hurried()],
                numbers,
                later,
                &mut ahead,
            )?;
        }
        ahead.shown += rows.len();
        let rows = rows.into_iter().map(|account| {
            let balance = ahead.balances[&account.number];
            account.at(self.index, balance)
        });
        let rows = rows.collect::<Result<_, _>>()?;
        // With other conditions, most of the next accounts may not be in the list.
        if more.is_some() && query.is_range() {
            place.after.clone_from(&more);
            reading.core.read_ahead.lock().keep(place, ahead);
        }
        Ok(AccountPage { rows, more })
    }

    /// Returns up to `limit` accounts of a list from `place` on.
    fn next_accounts(
        &self,
        view: &View,
        place: &ListPlace,
        limit: usize,
    ) -> Result<Vec<AccountNumber>, Fault> {
        let live = view.core.read()?;
        let ledger = place
            .ledger
            .as_ref()
            .and_then(|id| live.ledger_numbers.get(id).copied());
        drop(live);
        let listed = view.core.listed_accounts(IdRange {
            ledger,
            prefix: &place.prefix,
            ids: None,
            after: place.after.as_deref(),
            limit,
        })?;
        let numbers = listed.into_iter().map(|(_, number)| number);
        Ok(numbers
            .filter(|number| *number <= self.last_account)
            .collect())
    }

    /// Replaces the balances in `ahead` by those of the accounts `needed`. It adds the `later` ones if `hurried` has time for that.
    pub(crate) fn read_ahead(
        &mut self,
        [view, hurried]: [&View; 2],
        needed: Vec<AccountNumber>,
        mut later: Vec<AccountNumber>,
        ahead: &mut ListBalances,
    ) -> Result<(), ReadFault> {
        if !later.is_empty() {
            later.extend(&needed);
            later.sort_unstable();
            later.dedup();
            match self.read(hurried, &later) {
                Err(ReadFault::TimedOut) => ahead.is_too_slow = true,
                balances => {
                    ahead.balances = later.into_iter().zip(balances?).collect();
                    return Ok(());
                }
            }
        }
        let balances = self.read(view, &needed)?;
        ahead.balances = needed.into_iter().zip(balances).collect();
        Ok(())
    }
}
