//! Single accounts and lists of accounts. As for transfers, an index gives the candidates, and one comparison decides.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::change_index::{Subject, former_pair_key};
use quorate_machine::id::AccountNumber;
use quorate_machine::metadata::pairs;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::store::{
    CLOSED, FROZEN, HAS_CREDIT_LIMIT, HAS_METADATA, mark_key, parse_amount, parse_mark, parse_row,
};
use quorate_machine::{Balance, Fault, Freeze, account_pair_key, parse_metadata};

use super::balances::may_have_changed;
use super::reading::{Locked, Reading};
use super::{AccountRow, AccountWithCredit, Order, Wanted, ledger_of};
use crate::state::db::Table;
use crate::state::db::layout::{AccountFixed, after_prefix};

/// Maximum number of accounts that one page leaves out.
const SKIPPED_MAX: usize = 10_000;
/// No entry is applied while this many accounts are read.
const AT_ONCE: usize = if cfg!(test) { 3 } else { 256 };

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

/// An account without its sums, which a report takes from another moment.
#[derive(Debug)]
pub struct ListedAccount {
    pub(super) number: AccountNumber,
    pub(super) row: AccountRow,
}

impl ListedAccount {
    /// Returns its metadata as a canonical JSON object.
    pub fn metadata(&self) -> &str {
        &self.row.metadata
    }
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
    fn includes(self, state: &Locked<'_>, number: AccountNumber) -> Result<bool, Fault> {
        Ok(match self {
            Standing::Negative => state.is_below_zero(number)?,
            Standing::Frozen => state.mark(FROZEN, number)?.is_some(),
            Standing::Closed => state.mark(CLOSED, number)?.is_some(),
        })
    }
}

impl AccountQuery {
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
    /// Returns whether the account `id` exists.
    pub fn has_account(&self, id: &str) -> Result<bool, Fault> {
        Ok(self.find_account(id)?.is_some())
    }

    pub(super) fn find_account(
        &self,
        id: &str,
    ) -> Result<Option<(AccountNumber, AccountFixed)>, Fault> {
        let Some(number) = self.core.account_number(id)? else {
            return Ok(None);
        };
        let fixed = self.core.fixed(number)?;
        Ok((fixed.created.index <= self.index).then_some((number, fixed)))
    }

    /// Returns an account by id.
    pub fn account(&self, id: &str) -> Result<Option<AccountWithCredit>, Fault> {
        let Some((number, fixed)) = self.find_account(id)? else {
            return Ok(None);
        };
        let state = self.lock()?;
        let found = self.add_sums(&state, self.listed(&state, number, fixed, Locked::mark)?)?;
        drop(state);
        self.rewind(found).map(Some)
    }

    /// Returns up to `limit` accounts that meet `query`, beginning `after` the end of an earlier part.
    pub fn accounts(
        &self,
        query: &AccountQuery,
        mut after: Option<String>,
        limit: usize,
    ) -> Result<AccountPage, Fault> {
        let (mut rows, mut skipped) = (Vec::<ListedAccount>::new(), 0);
        loop {
            // One more account shows whether the list continues.
            let count = (limit - rows.len())
                .saturating_add(1)
                .max(skipped)
                .min(AT_ONCE);
            let next = match query.standing {
                Some(standing) => self.next_in(standing, after.as_deref(), count)?,
                None => self.next_by_id(query, after.as_deref(), count)?,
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
            skipped += count - (rows.len() - before);
            after = next.more;
            if after.is_none() || skipped >= SKIPPED_MAX {
                return Ok(AccountPage { rows, more: after });
            }
        }
    }

    /// Returns the accounts with these `numbers` that exist and have the `standing`.
    fn candidates(
        &self,
        numbers: Vec<AccountNumber>,
        standing: Option<Standing>,
    ) -> Result<Vec<ListedAccount>, Fault> {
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
            for ListedAccount { number, row } in &mut found {
                if let Some(old) = changes.before_first(Subject::Account(*number))? {
                    (row.metadata, row.is_closed) = (old.metadata, old.is_closed);
                }
            }
        }
        Ok(found)
    }

    /// Returns the frozen sides of those `accounts` that have any, by id. If the node has forgotten the freezes of the log
    /// index, they are the present ones.
    pub fn freezes(&self, accounts: &[ListedAccount]) -> Result<BTreeMap<String, Freeze>, Fault> {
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
    pub fn with_sums(&self, accounts: Vec<ListedAccount>) -> Result<Vec<AccountWithCredit>, Fault> {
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

    /// A part ends at the number of an account, because its id may be hidden from the client.
    fn next_in(
        &self,
        standing: Standing,
        after: Option<&str>,
        count: usize,
    ) -> Result<AccountPage<AccountNumber>, Fault> {
        let after = after.and_then(|number| number.parse::<u32>().ok());
        let (after, state) = (after.map_or(0, u64::from), self.lock()?);
        let marked = |mark| {
            let [from, to] = [after + 1, u64::MAX].map(|number| mark_key(mark, number));
            let keys = state.row_keys([&from, &to], Order::Ascending, count)?;
            Ok(Vec::from_iter(
                keys.iter().filter_map(|key| Some(parse_mark(key)?.0)),
            ))
        };
        let rows = match standing {
            Standing::Negative => state.below_zero(after, count),
            Standing::Frozen => marked(FROZEN),
            Standing::Closed => marked(CLOSED),
        }?;
        let more = rows.get(count - 1).map(u64::to_string);
        Ok(AccountPage { rows, more })
    }

    /// Each pair and each ledger has a list of its accounts. The candidates come from the one that leads furthest.
    fn next_by_id(
        &self,
        query: &AccountQuery,
        after: Option<&str>,
        count: usize,
    ) -> Result<AccountPage<AccountNumber>, Fault> {
        let live = self.core.read()?;
        // No ledger has the number 0.
        let ledger = query
            .ledger
            .as_ref()
            .map(|id| live.ledger_numbers.get(id).copied().unwrap_or(0));
        drop(live);
        let wanted = Wanted {
            ledger,
            prefix: &query.prefix,
            ids: query.ids.as_ref(),
            after,
            limit: count,
        };
        let mut listed = self.core.account_numbers(wanted)?;
        let mut more = listed.keys().nth(count - 1).cloned();
        // A client that names ids may know no others, and the end of a part is an id.
        for pair in pairs(&query.metadata).filter(|_| query.ids.is_none()) {
            let Some(end) = &more else { break };
            let ids = self.accounts_with(pair, &query.prefix, after, count)?;
            let own_end = ids.iter().nth(count - 1);
            if own_end.is_none_or(|own| own > end) {
                more = own_end.cloned();
                listed = self.core.account_numbers(Wanted {
                    ids: Some(&ids),
                    ..wanted
                })?;
            }
        }
        let rows = listed.into_values().collect();
        Ok(AccountPage { rows, more })
    }

    /// Returns the next ids of the accounts that have `pair`, among them some that have it only at other times.
    pub(super) fn accounts_with(
        &self,
        pair: &str,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<BTreeSet<String>, Fault> {
        let state = self.lock()?;
        let is_forgotten = state.has_forgotten_rows();
        let ids_in = |key: fn(&str, &str) -> Vec<u8>| {
            let (first, start) = (key(pair, prefix), key(pair, "").len());
            let to = after_prefix(&first).expect("the key starts with a letter");
            let from = match after.filter(|after| *after >= prefix) {
                Some(after) => [&key(pair, after)[..], &[0]].concat(),
                None => first,
            };
            Ok::<_, Fault>(if is_forgotten {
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
        ids.map_err(|error| self.core.db.damaged(Table::KeyedCommand, error))
    }

    fn listed<'s>(
        &self,
        state: &Locked<'s>,
        number: AccountNumber,
        fixed: AccountFixed,
        mark: impl Fn(&Locked<'s>, u8, AccountNumber) -> Result<Option<Vec<u8>>, Fault>,
    ) -> Result<ListedAccount, Fault> {
        let ledger = ledger_of(self.core, state.present(), &fixed)?.fixed;
        let row = AccountRow {
            id: fixed.id,
            ledger: ledger.id,
            asset: ledger.asset,
            scale: ledger.scale,
            code: fixed.code,
            limits: fixed.limits,
            balance: Balance::default(),
            pending: Balance::default(),
            metadata: parse_metadata(mark(state, HAS_METADATA, number)?)?.unwrap_or_default(),
            is_closed: mark(state, CLOSED, number)?.is_some(),
            created: fixed.created,
            created_ns: fixed.created_ns,
        };
        Ok(ListedAccount { number, row })
    }

    fn add_sums(
        &self,
        state: &Locked<'_>,
        ListedAccount { number, mut row }: ListedAccount,
    ) -> Result<WithPresentBalance, Fault> {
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
    ) -> Result<AccountWithCredit, Fault> {
        if let Some(number) = changed.filter(|_| !mutants::on(Mutant::BankReadTorn)) {
            match self.core.before_next_transfer(number, self.index) {
                Err(fault) if fault.archived.is_some() => return Err(self.give_up()),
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
