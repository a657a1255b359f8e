//! Lists of accounts. As for transfers, an index gives the candidates, and one comparison decides.

use std::collections::BTreeSet;

use quorate_machine::account_pair_key;
use quorate_machine::change_index::{Subject, former_pair_key};
use quorate_machine::id::AccountNumber;
use quorate_machine::metadata::pairs;
use quorate_machine::store::{CLOSED, FROZEN, mark_key, parse_mark};

use crate::state::db::Table;
use crate::state::db::layout::after_prefix;
use crate::state::read::indexes::account_ids::{FEW_MAX, IdRange};
use crate::state::read::ledger::accounts::{AT_ONCE, ListedAccount};
use crate::state::read::reading::{Locked, Reading};
use crate::state::read::{AccountRow, Order};
use crate::state::read_fault::ReadFault;

/// Maximum number of accounts that one page leaves out.
const SKIPPED_MAX: usize = 10_000;

/// A state that few accounts are in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The balance on the normal side is below zero.
    Negative,
    /// One side or both are frozen.
    Frozen,
    /// The account is closed.
    Closed,
}

/// The conditions of a list of accounts, which is sorted by id.
#[derive(Clone, Debug, Default)]
pub struct AccountQuery {
    /// Id of the ledger.
    pub ledger: Option<String>,
    /// Beginning of the ids.
    pub prefix: String,
    /// The possible ids.
    pub ids: Option<BTreeSet<String>>,
    /// Code of the accounts.
    pub code: Option<u32>,
    /// Pairs of metadata, as a canonical JSON object.
    pub metadata: String,
    /// With this condition, the list is in the order of creation.
    pub standing: Option<Standing>,
}

/// A part of a list of accounts. It can be short or empty although more follow.
#[derive(Debug)]
pub struct AccountPage<T = ListedAccount> {
    /// The accounts in the order of the list.
    pub rows: Vec<T>,
    /// The place after which the next part begins, unless this is the last one.
    pub more: Option<String>,
}

impl Standing {
    fn includes(self, state: &Locked<'_>, number: AccountNumber) -> Result<bool, ReadFault> {
        Ok(match self {
            Standing::Negative => state.is_below_zero(number)?,
            Standing::Frozen => state.mark(FROZEN, number)?.is_some(),
            Standing::Closed => state.mark(CLOSED, number)?.is_some(),
        })
    }
}

impl AccountQuery {
    /// Returns whether the list has no conditions but the ledger and the prefix.
    pub(crate) fn is_range(&self) -> bool {
        self.ids.is_none()
            && self.code.is_none()
            && self.metadata.is_empty()
            && self.standing.is_none()
    }

    /// Compares all conditions but the standing.
    fn accepts(&self, row: &AccountRow) -> bool {
        self.ledger.as_ref().is_none_or(|id| *id == row.ledger)
            && row.id.starts_with(&self.prefix)
            && self.ids.as_ref().is_none_or(|ids| ids.contains(&row.id))
            && self.code.is_none_or(|code| code == row.code)
            && pairs(&self.metadata).all(|wanted| pairs(&row.metadata).any(|pair| pair == wanted))
    }

    fn place_of(&self, account: &ListedAccount) -> String {
        match self.standing {
            Some(_) => account.number.to_string(),
            None => account.row.id.clone(),
        }
    }
}

impl Reading<'_> {
    /// Returns up to `limit` accounts that meet `query`, beginning `after` the end of an earlier part.
    pub fn accounts(
        &self,
        query: &AccountQuery,
        mut after: Option<String>,
        limit: usize,
    ) -> Result<AccountPage, ReadFault> {
        let (mut rows, mut skipped) = (Vec::<ListedAccount>::new(), 0);
        let mut few = None;
        loop {
            // One more account shows whether the list continues.
            let count = (limit - rows.len())
                .saturating_add(1)
                .max(skipped)
                .min(AT_ONCE);
            let ids = query.ids.as_ref().or(few.as_ref());
            let next = match query.standing {
                Some(standing) => self.next_in(standing, ids, after.as_deref(), count)?,
                None => self.next_by_id(query, ids, after.as_deref(), count)?,
            };
            let before = rows.len();
            for account in self.candidates(next.rows, query.standing)? {
                if !query.accepts(&account.row) {
                    continue;
                }
                if rows.len() == limit {
                    let more = rows.last().map(|last| query.place_of(last));
                    return Ok(AccountPage { rows, more });
                }
                rows.push(account);
            }
            let was_cheap = skipped < AT_ONCE;
            skipped += count - (rows.len() - before);
            after = next.more;
            if after.is_none() || skipped >= SKIPPED_MAX {
                return Ok(AccountPage { rows, more: after });
            }
            if was_cheap && skipped >= AT_ONCE && query.ids.is_none() {
                few = self.few_ids(query)?;
            }
        }
    }

    /// Returns a small set of ids that has the whole list, if there is one. The set is read whole, which only pays if the
    /// usual index gives many candidates in vain.
    fn few_ids(&self, query: &AccountQuery) -> Result<Option<BTreeSet<String>>, ReadFault> {
        // A list with a standing is in the order of creation, so it cannot follow an index of ids.
        if query.standing.is_some()
            && let AccountPage { rows, more: None } =
                self.next_by_id(query, None, None, FEW_MAX + 1)?
        {
            return self.ids_of(rows).map(Some);
        }
        self.few_early_ids(self.last_account(self.index)?)
    }

    /// Returns the accounts with these `numbers` that exist and have the `standing`.
    fn candidates(
        &self,
        numbers: Vec<AccountNumber>,
        standing: Option<Standing>,
    ) -> Result<Vec<ListedAccount>, ReadFault> {
        let (all, mut found) = (self.core.fixed_of(numbers)?, Vec::new());
        let state = self.lock()?;
        let is_forgotten = state.has_forgotten_rows();
        for (number, fixed) in all {
            if fixed.created.index <= self.index
                && standing.map_or(Ok(true), |standing| standing.includes(&state, number))?
            {
                let mark = if is_forgotten {
                    Locked::present_mark
                } else {
                    Locked::mark
                };
                found.push(self.listed(&state, number, fixed, mark)?);
            }
        }
        drop(state);
        if is_forgotten {
            let changes = self.change_index()?;
            for ListedAccount { number, row, .. } in &mut found {
                if let Some(old) = changes.before_first(Subject::Account(*number))? {
                    (row.metadata, row.is_closed) = (old.metadata, old.is_closed);
                }
            }
        }
        Ok(found)
    }

    /// Returns the next accounts in the order of creation that may have the `standing` and one of the `ids`.
    /// A part ends at the number of an account, because its id may be hidden from the client.
    fn next_in(
        &self,
        standing: Standing,
        ids: Option<&BTreeSet<String>>,
        after: Option<&str>,
        count: usize,
    ) -> Result<AccountPage<AccountNumber>, ReadFault> {
        let after = after.and_then(|number| number.parse::<u32>().ok());
        let after = after.map_or(0, u64::from);
        let marked = |mark| {
            let [from, to] = [after + 1, u64::MAX].map(|number| mark_key(mark, number));
            let keys = self
                .lock()?
                .row_keys([&from, &to], Order::Ascending, count)?;
            Ok::<_, ReadFault>(Vec::from_iter(
                keys.iter().filter_map(|key| Some(parse_mark(key)?.0)),
            ))
        };
        let rows = match standing {
            _ if ids.is_some() => {
                let named = self.core.account_numbers(IdRange {
                    ids,
                    limit: usize::MAX,
                    ..IdRange::default()
                })?;
                let later = named.into_values().filter(|number| *number > after);
                BTreeSet::from_iter(later).into_iter().take(count).collect()
            }
            Standing::Negative => self.lock()?.below_zero(after, count)?,
            Standing::Frozen => marked(FROZEN)?,
            Standing::Closed => marked(CLOSED)?,
        };
        let more = rows.get(count - 1).map(u64::to_string);
        Ok(AccountPage { rows, more })
    }

    /// Each pair and each ledger has a list of its accounts. The candidates come from the one that leads furthest.
    fn next_by_id(
        &self,
        query: &AccountQuery,
        ids: Option<&BTreeSet<String>>,
        after: Option<&str>,
        count: usize,
    ) -> Result<AccountPage<AccountNumber>, ReadFault> {
        let live = self.core.read()?;
        // No ledger has the number 0.
        let ledger = query
            .ledger
            .as_ref()
            .map(|id| live.ledger_numbers.get(id).copied().unwrap_or(0));
        drop(live);
        let wanted = IdRange {
            ledger,
            prefix: &query.prefix,
            ids,
            after,
            limit: count,
        };
        let mut listed = self.core.account_numbers(wanted)?;
        let mut more = listed.keys().nth(count - 1).cloned();
        for pair in pairs(&query.metadata) {
            // A client that names ids may know no others, and the end of a part is an id.
            let (Some(end), None) = (&more, ids) else {
                break;
            };
            let ids = self.accounts_with(pair, &query.prefix, after, count)?;
            let own_end = ids.iter().nth(count - 1);
            if own_end.is_none_or(|own| own > end) {
                more = own_end.cloned();
                listed = self.core.account_numbers(IdRange {
                    ids: Some(&ids),
                    ..wanted
                })?;
            }
        }
        let rows = listed.into_values().collect();
        Ok(AccountPage { rows, more })
    }

    /// Returns the next ids of the accounts that have `pair`, among them some that have it only at other times.
    pub(crate) fn accounts_with(
        &self,
        pair: &str,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<BTreeSet<String>, ReadFault> {
        let state = self.lock()?;
        let is_forgotten = state.has_forgotten_rows();
        let ids_in = |key: fn(&str, &str) -> Vec<u8>| {
            let (first, start) = (key(pair, prefix), key(pair, "").len());
            let to = after_prefix(&first).expect("the key starts with a letter");
            let from = match after.filter(|after| *after >= prefix) {
                Some(after) => [&key(pair, after)[..], &[0]].concat(),
                None => first,
            };
            Ok::<_, ReadFault>(if is_forgotten {
                let rows = self
                    .core
                    .auxiliary_rows(state.present(), &from, &to, limit)?;
                BTreeSet::from_iter(rows.iter().map(|(key, _)| key[start..].to_vec()))
            } else {
                let keys = state.row_keys([&from, &to], Order::Ascending, limit)?;
                BTreeSet::from_iter(keys.iter().map(|key| key[start..].to_vec()))
            })
        };
        let mut ids = ids_in(account_pair_key)?;
        if is_forgotten {
            ids.extend(ids_in(former_pair_key)?);
            drop(state);
            self.change_index()?;
        }
        let ids = ids.into_iter().take(limit).map(String::from_utf8);
        let ids = ids.collect::<Result<_, _>>();
        Ok(ids.map_err(|error| self.core.db.damaged(Table::KeyedCommand, error))?)
    }
}
