//! The balances of many accounts at one log index, while later entries are being applied.
//!
//! The state is locked only for a few accounts at a time. If an account has changed since the log
//! index, its next transfer has recorded the balance before it.

use std::collections::BTreeMap;

use quorate_machine::id::AccountNumber;
use quorate_machine::{Account, Balance, Fault, Limits};

use super::selection::{Selection, Span};
use crate::state::read::AccountRow;
use crate::state::read::indexes::account_ids::IdRange;
use crate::state::read::ledger::accounts::ListedAccount;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// A reader of the balances at one log index. It needs no old values, so any [`Reading`] from that index on can serve it.
#[derive(Clone)]
pub struct BalanceReader {
    index: u64,
    /// Number of the last account that existed at `index`.
    last_account: AccountNumber,
    selection: Option<Selection>,
}

impl Reading<'_> {
    /// Returns a reader of the balances after the entry at `index`.
    pub fn balances(&self, index: u64) -> Result<BalanceReader, ReadFault> {
        Ok(BalanceReader {
            index,
            last_account: self.last_account(index)?,
            selection: None,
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

    /// Calls `each` for the accounts of `ledger` whose ids start with `prefix`, sorted by id. Their limits tell their normal side.
    pub fn for_each<E: From<ReadFault> + From<Fault>>(
        &mut self,
        reading: &Reading<'_>,
        ledger: &str,
        prefix: &str,
        mut each: impl FnMut(&str, Limits, Balance) -> Result<(), E>,
    ) -> Result<(), E> {
        let Some(&ledger) = reading.core.read()?.ledger_numbers.get(ledger) else {
            return Ok(());
        };
        let few = reading.few_early_ids(self.last_account)?;
        let (mut after, limit) = (None, reading.core.tuning.report_accounts);
        loop {
            let mut listed = reading.core.listed_accounts(IdRange {
                ledger: Some(ledger),
                prefix,
                ids: few.as_ref(),
                after: after.as_deref(),
                limit,
            })?;
            after = listed.get(limit - 1).map(|(id, _)| id.clone());
            listed.retain(|(_, number)| *number <= self.last_account);
            let numbers = Vec::from_iter(listed.iter().map(|(_, number)| *number));
            for ((id, _), account) in listed.iter().zip(self.read(reading, &numbers)?) {
                each(id, account.limits, account.balance)?;
            }
            if after.is_none() {
                return Ok(());
            }
            reading.check_deadline()?;
        }
    }

    /// Returns the `accounts` that existed at the log index, with their balances and without pending sums.
    pub fn of(
        &mut self,
        reading: &Reading<'_>,
        mut accounts: Vec<ListedAccount>,
    ) -> Result<Vec<AccountRow>, ReadFault> {
        accounts.retain(|account| account.number <= self.last_account);
        let numbers = Vec::from_iter(accounts.iter().map(|account| account.number));
        let found = accounts.into_iter().zip(self.read(reading, &numbers)?);
        found
            .map(|(account, read)| account.at(self.index, read.balance))
            .collect()
    }

    /// Returns the balance of the account `id`, which is zero if it did not exist yet.
    pub fn of_account(&mut self, reading: &Reading<'_>, id: &str) -> Result<Balance, ReadFault> {
        let number = reading.core.account_number(id)?;
        let number = number.filter(|number| *number <= self.last_account);
        Ok(self
            .read(reading, number.as_slice())?
            .pop()
            .map(|account| account.balance)
            .unwrap_or_default())
    }

    fn read(
        &mut self,
        reading: &Reading<'_>,
        numbers: &[AccountNumber],
    ) -> Result<Vec<Account>, ReadFault> {
        let (core, in_time) = (reading.core, || reading.check_deadline());
        let Some(selection) = &mut self.selection else {
            return core.accounts_after(self.index, numbers, &in_time);
        };
        let mut accounts = core.accounts_after(u64::MAX, numbers, &in_time)?;
        let mut of_ledgers = BTreeMap::<_, Vec<_>>::new();
        for (place, account) in accounts.iter().enumerate() {
            of_ledgers.entry(account.ledger).or_default().push(place);
        }
        for (ledger, places) in of_ledgers {
            let own = Vec::from_iter(places.iter().map(|place| numbers[*place]));
            for (place, sum) in
                places
                    .into_iter()
                    .zip(selection.read(reading.view, ledger, &own)?)
            {
                accounts[place].balance = sum;
            }
        }
        Ok(accounts)
    }
}
