//! The balances of many accounts at one log index, while later entries are being applied.
//!
//! The state is locked only for a few accounts at a time. If an account has changed since the log
//! index, its next transfer has recorded the balance before it.

use std::collections::BTreeMap;
use std::mem;

use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::{Balance, Fault, Limits};

use super::selection::Selection;
use crate::state::read::View;
use crate::state::read::group_sums::{GroupSums, add};
use crate::state::read::indexes::account_ids::IdRange;
use crate::state::read::places::Places;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;
use crate::state::span::Span;

/// Number of ids that are in memory at once.
const LISTED_AT_ONCE: usize = if cfg!(test) { 3 } else { 1024 };

/// A reader of the balances at one log index. It needs no old values, so any [`Reading`] from that index on can serve it.
#[derive(Clone)]
pub struct BalanceReader {
    pub(crate) index: u64,
    /// Number of the last account that existed at `index`.
    pub(crate) last_account: AccountNumber,
    selection: Option<Selection>,
    pub(crate) is_for_download: bool,
}

impl Reading<'_> {
    /// Returns a reader of the balances after the entry at `index`.
    pub fn balances(&self, index: u64) -> Result<BalanceReader, ReadFault> {
        Ok(BalanceReader {
            index,
            last_account: self.last_account(index)?,
            selection: None,
            is_for_download: false,
        })
    }

    /// Returns whether a period file is missing, which a read may need.
    pub fn lacks_files(&self) -> bool {
        let is_missing = |period| self.view.period_path(period).is_none();
        self.view.periods().iter().any(is_missing)
    }
}

impl BalanceReader {
    /// Limits the balances to the transfers in `span`, with their dates as of the log index. A read
    /// fails if it needs a date from a missing period file. [`Span::Before`] excludes a `code`.
    /// With another span, all accounts must be of one ledger.
    pub fn select(&mut self, span: Span, code: Option<u32>) {
        self.selection = Some(Selection::new(span, code, self.index));
    }

    /// Returns the selected sums of all accounts that were read, by the codes of the transfers.
    pub fn into_codes(self) -> BTreeMap<u32, Balance> {
        self.selection
            .and_then(|selection| selection.by_code)
            .unwrap_or_default()
    }

    /// Adds up the accounts of `ledger` whose ids start with `prefix`, and returns the sums by the numbers of their groups. `group_of` gives
    /// each account such a number. It gets them sorted by id, with the limits that tell their normal side.
    pub fn add_up<E: From<ReadFault> + From<Fault>>(
        &mut self,
        reading: &Reading<'_>,
        ledger: &str,
        prefix: &str,
        mut group_of: impl FnMut(&str, Limits) -> Result<u32, E>,
    ) -> Result<Vec<Balance>, E> {
        let core = reading.core;
        let Some(&ledger) = core.read()?.ledger_numbers.get(ledger) else {
            return Ok(Vec::new());
        };
        let few = reading.few_early_ids(self.last_account)?;
        let (mut totals, mut numbers, mut groups, mut after) =
            (Vec::new(), Vec::new(), Vec::new(), None);
        loop {
            let mut listed = core.listed_accounts(IdRange {
                ledger: Some(ledger),
                prefix,
                ids: few.as_ref(),
                after: after.as_deref(),
                limit: LISTED_AT_ONCE,
            })?;
            after = listed.get(LISTED_AT_ONCE - 1).map(|(id, _)| id.clone());
            listed.retain(|(_, number)| *number <= self.last_account);
            let start = numbers.len();
            numbers.extend(listed.iter().map(|(_, number)| *number));
            for ((id, _), account) in listed.iter().zip(core.accounts(&numbers[start..])?) {
                groups.push(group_of(id, account.limits)?);
            }
            if after.is_none() || numbers.len() >= core.tuning.summed_accounts {
                let sums = GroupSums::new(mem::take(&mut groups));
                let sums = self.of_ledger(reading.view, ledger, &mem::take(&mut numbers), sums)?;
                totals.resize(sums.len().max(totals.len()), Balance::default());
                totals
                    .iter_mut()
                    .zip(sums)
                    .for_each(|(total, sum)| add(total, sum));
            }
            if after.is_none() {
                return Ok(totals);
            }
            reading.check_deadline()?;
        }
    }

    /// Returns the span and the code of the transfers that count, unless all do.
    pub(crate) fn terms(&self) -> Option<(Span, Option<u32>)> {
        self.selection.as_ref().map(Selection::terms)
    }

    /// Returns the balance of the account `id`, which is zero if it did not exist yet.
    pub fn of_account(&mut self, reading: &Reading<'_>, id: &str) -> Result<Balance, ReadFault> {
        let number = reading.core.account_number(id)?;
        let number = number.filter(|number| *number <= self.last_account);
        Ok(self
            .read(reading.view, number.as_slice())?
            .pop()
            .unwrap_or_default())
    }

    /// Returns the balance of each of the accounts with these different `numbers`.
    pub(crate) fn read(
        &mut self,
        view: &View,
        numbers: &[AccountNumber],
    ) -> Result<Vec<Balance>, ReadFault> {
        let mut of_ledgers = BTreeMap::<_, Vec<_>>::new();
        for (place, account) in view.core.accounts(numbers)?.iter().enumerate() {
            // Only a selection depends on the ledger, so all others share one pass.
            let ledger = self.selection.as_ref().map_or(0, |_| account.ledger);
            of_ledgers.entry(ledger).or_default().push(place);
        }
        let mut balances = vec![Balance::default(); numbers.len()];
        for (ledger, places) in of_ledgers {
            let own = Vec::from_iter(places.iter().map(|place| numbers[*place]));
            let sums = self.of_ledger(view, ledger, &own, GroupSums::of_each(own.len()))?;
            for (place, sum) in places.into_iter().zip(sums) {
                balances[place] = sum;
            }
        }
        Ok(balances)
    }

    /// Fills the `sums` of the accounts with these `numbers` in one pass through the transfers.
    fn of_ledger(
        &mut self,
        view: &View,
        ledger: LedgerNumber,
        numbers: &[AccountNumber],
        mut sums: GroupSums,
    ) -> Result<Vec<Balance>, ReadFault> {
        let (accounts, in_time) = (&Places::new(numbers), || view.check_deadline());
        match &mut self.selection {
            Some(selection) => selection.add(view, ledger, accounts, &mut sums)?,
            None => view
                .core
                .add_balances(self.index, accounts, &mut sums, &in_time)?,
        }
        Ok(sums.into_vec())
    }
}
