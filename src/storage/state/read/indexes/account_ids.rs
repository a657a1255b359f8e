//! Finds accounts by their ids, and the fields of an account that never change.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use quorate_machine::Fault;

use crate::state::core::Core;
use crate::state::db::layout::{AccountFixed, account_id_key, after_prefix, ledger_account_key};
use crate::state::db::{Range, Table};
use crate::state::handle::State;
use crate::state::memory::live::Live;
use crate::state::read::view::View;

/// Maximum size of a set that a list reads whole, such as the accounts with a prefix. It is small in tests, so that they have
/// larger sets.
pub const FEW_MAX: usize = if cfg!(test) { 8 } else { 1000 };

/// A range in the index of account ids.
#[derive(Clone, Copy, Debug, Default)]
pub struct IdRange<'a> {
    pub ledger: Option<u32>,
    pub prefix: &'a str,
    pub ids: Option<&'a BTreeSet<String>>,
    pub after: Option<&'a str>,
    pub limit: usize,
}

impl<'a> IdRange<'a> {
    /// Returns the range of ids that begins after `after`, or with the prefix.
    fn range(&self) -> (Bound<&'a str>, Bound<&'a str>) {
        let after = self.after.filter(|after| *after >= self.prefix);
        let from = after.map_or(Bound::Included(self.prefix), Bound::Excluded);
        (from, Bound::Unbounded)
    }

    /// Returns those of `ids` that can be in the list.
    fn named(&self, ids: &'a BTreeSet<String>) -> impl Iterator<Item = &'a String> + use<'a> {
        let prefix = self.prefix;
        let ids = ids.range::<str, _>(self.range());
        ids.take_while(move |id| id.starts_with(prefix))
    }
}

/// The numbers of accounts, by id.
pub type AccountNumbers = BTreeMap<String, u64>;

impl State {
    /// Returns the number of each account in `ids`, or `None` for an unknown id. The leader looks the numbers up before it
    /// proposes an entry.
    pub fn resolve<'a>(
        &self,
        ids: impl Iterator<Item = &'a str>,
    ) -> Result<Vec<Option<u64>>, Fault> {
        self.view().account_numbers(ids)
    }
}

impl View {
    /// Returns the scale of each account in `ids`, or `None` unless all of them exist and are in memory. A batch needs thousands.
    pub fn scales_in_memory<'a>(
        &self,
        ids: impl Iterator<Item = &'a str>,
    ) -> Result<Option<Vec<u8>>, Fault> {
        let numbers = self.account_numbers(ids)?;
        let live = self.core.read()?;
        let scale = |number: Option<u64>| {
            let account = live.accounts.cached(number?)?.account;
            Some(live.ledger(account.ledger)?.fixed.scale)
        };
        Ok(numbers.into_iter().map(scale).collect())
    }

    fn account_numbers<'a>(
        &self,
        ids: impl Iterator<Item = &'a str>,
    ) -> Result<Vec<Option<u64>>, Fault> {
        let core = &self.core;
        let mut missing = Vec::new();
        let mut numbers: Vec<Option<u64>> = {
            let mut names = core.names.lock();
            let look = |(place, id)| {
                names
                    .get(id)
                    .or_else(|| (missing.push((id, place)), None).1)
            };
            ids.enumerate().map(look).collect()
        };
        if missing.is_empty() {
            return Ok(numbers);
        }
        {
            let live = core.read()?;
            if !live.overlay.accounts.is_empty() {
                for (id, place) in &missing {
                    numbers[*place] = live.overlay.accounts.get(*id).copied();
                }
                missing.retain(|(_, place)| numbers[*place].is_none());
            }
        }
        missing.sort_unstable();
        let keys: Vec<Vec<u8>> = missing.iter().map(|(id, _)| account_id_key(id)).collect();
        let found = core
            .db
            .get_sorted(Table::AccountIds, keys.iter().map(Vec::as_slice))?;
        let mut names = core.names.lock();
        for ((id, place), value) in missing.into_iter().zip(found) {
            if let Some(value) = value {
                let number = core.parse_number(&value)?;
                names.set(id, number);
                numbers[place] = Some(number);
            }
        }
        Ok(numbers)
    }
}

impl Core {
    /// Returns the number of the account with this id, from memory or the tables.
    pub fn account_number(&self, id: &str) -> Result<Option<u64>, Fault> {
        let recent = self.read()?.overlay.accounts.get(id).copied();
        recent.map_or_else(|| self.find_account(id), |number| Ok(Some(number)))
    }

    /// Returns the immutable fields of account `number`, from memory or the tables.
    pub fn fixed(&self, number: u64) -> Result<Arc<AccountFixed>, Fault> {
        if let Some(fixed) = self.fixed_accounts.lock().get(number) {
            return Ok(fixed);
        }
        let overlaid = self.read()?.overlay.account_rows.get(&number).cloned();
        let fixed = Arc::new(overlaid.map_or_else(|| self.account_fixed(number), Ok)?);
        self.fixed_accounts.lock().set(number, Arc::clone(&fixed));
        Ok(fixed)
    }

    /// Returns the numbers of the first accounts that match `wanted`.
    pub fn account_numbers(&self, wanted: IdRange<'_>) -> Result<AccountNumbers, Fault> {
        Ok(self.listed_accounts(wanted)?.into_iter().collect())
    }

    /// Returns the ids and the numbers of the first accounts that match `wanted`, sorted by id.
    pub fn listed_accounts(&self, wanted: IdRange<'_>) -> Result<Vec<(String, u64)>, Fault> {
        let mut recent = overlaid(&*self.read()?, wanted);
        let mut listed = list_tables(self, wanted)?;
        if !recent.is_empty() {
            // The stable sort merges the two runs in linear time. An account can have moved to the tables between the reads.
            listed.append(&mut recent);
            listed.sort();
            listed.dedup();
        }
        listed.truncate(wanted.limit);
        Ok(listed)
    }

    /// Returns the numbers of all accounts that match `wanted`, unless they are more than [`FEW_MAX`].
    pub fn few_accounts(&self, wanted: IdRange<'_>) -> Result<Option<Vec<u64>>, Fault> {
        let limit = FEW_MAX + 1;
        let listed = self.account_numbers(IdRange { limit, ..wanted })?;
        Ok((listed.len() <= FEW_MAX).then(|| listed.into_values().collect()))
    }

    /// Does the same as [`Core::fixed`] for the accounts of a list, which would displace all others from the cache.
    pub fn fixed_of(&self, numbers: Vec<u64>) -> Result<Vec<(u64, AccountFixed)>, Fault> {
        let live = self.read()?;
        let recent = Vec::from_iter(
            numbers
                .iter()
                .map(|number| live.overlay.account_rows.get(number).cloned()),
        );
        drop(live);
        let complete = |(number, fixed): (u64, Option<_>)| {
            Ok((
                number,
                fixed.map_or_else(|| self.account_fixed(number), Ok)?,
            ))
        };
        numbers.into_iter().zip(recent).map(complete).collect()
    }
}

/// Returns the accounts that match `wanted` and are not in the tables yet.
fn overlaid(live: &Live, wanted: IdRange<'_>) -> Vec<(String, u64)> {
    let all = &live.overlay.accounts;
    let accounts: Box<dyn Iterator<Item = (&String, &u64)>> = match wanted.ids {
        Some(ids) => Box::new(wanted.named(ids).filter_map(|id| all.get_key_value(id))),
        None => Box::new(all.range::<str, _>(wanted.range())),
    };
    accounts
        .take_while(|(id, _)| id.starts_with(wanted.prefix))
        .filter_map(|(id, number)| Some((id, *number, live.overlay.account_rows.get(number)?)))
        .filter(|(_, _, fixed)| wanted.ledger.is_none_or(|ledger| fixed.ledger == ledger))
        .take(wanted.limit)
        .map(|(id, number, _)| (id.clone(), number))
        .collect()
}

/// Returns the accounts that match `wanted` and are in the tables.
fn list_tables(core: &Core, wanted: IdRange<'_>) -> Result<Vec<(String, u64)>, Fault> {
    let key = |id: &str| match wanted.ledger {
        Some(ledger) => ledger_account_key(ledger, id),
        None => account_id_key(id),
    };
    if let Some(ids) = wanted.ids {
        let ids: Vec<&String> = wanted.named(ids).collect();
        let keys: Vec<Vec<u8>> = ids.iter().map(|id| key(id)).collect();
        let keys = keys.iter().map(Vec::as_slice);
        let found = core.db.get_sorted(Table::AccountIds, keys)?;
        let found = ids.into_iter().zip(found);
        let numbers = found.filter_map(|(id, value)| Some((id, value?)));
        return numbers
            .map(|(id, value)| Ok((id.clone(), core.parse_number(&value)?)))
            .collect();
    }
    let start = key("").len();
    let from = match wanted.after.filter(|after| *after >= wanted.prefix) {
        // The next possible key after `after` is `after` with a zero byte appended.
        Some(after) => [&key(after)[..], &[0]].concat(),
        None => key(wanted.prefix),
    };
    let to = after_prefix(&key(wanted.prefix)).expect("the key starts with a letter");
    let mut rows = core
        .db
        .rows(Table::AccountIds, Range::from(&from).to(&to), None);
    let mut listed = Vec::new();
    while listed.len() < wanted.limit
        && let Some((key, value)) = rows.next()?
    {
        let id = std::str::from_utf8(&key[start..])
            .map_err(|error| core.db.damaged(Table::AccountIds, error))?;
        listed.push((id.to_owned(), core.parse_number(value)?));
    }
    Ok(listed)
}
