//! Lets a report by date read little more than one by the time of posting.
//!
//! Most transfers count on their day of posting, so the days of a report are a stretch of the log, its *window*. A *stray* is a
//! transfer whose own day puts it on the other side of a bound. The index of [own days](crate::state::db::own_days) finds them.
//! A balance by date is thus the recorded balance at the end of the window, corrected by the strays.
//!
//! The strays are those of all accounts. If they outnumber the transfers of the accounts in a report, it reads these instead.

use std::collections::BTreeMap;
use std::ops::{Range, RangeBounds};

use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::{Balance, Position, changed_pair_key, parse_changed_pair_key};

use super::movements::{Movements, Proceed, Unread, add};
use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::read::Order;
use crate::state::read_fault::ReadFault;

/// Maximum number of strays, which bounds the memory of a report.
const STRAYS_MAX: usize = if cfg!(test) { 60 } else { 100_000 };
/// Number of rows that are read at once.
const AT_ONCE: usize = if cfg!(test) { 5 } else { 4096 };

/// The entries after the first log index and up to the second.
type Entries = [u64; 2];

/// The window of some days, and its strays.
#[derive(Clone)]
pub struct DayWindow {
    entries: Entries,
    /// The transfers that may be strays, in order.
    strays: Vec<Position>,
    /// The same by account, once they are read.
    of_accounts: Option<BTreeMap<AccountNumber, Vec<Position>>>,
}

impl DayWindow {
    /// Returns the window for the balances before the day `to`, in the state at the log index `index`. Returns `None` if its strays
    /// are unknown, or too many.
    pub fn before(
        core: &Core,
        dating: &Dating,
        to: Day,
        index: u64,
    ) -> Result<Option<DayWindow>, ReadFault> {
        let end = last_entry_before(core, dating, to, index)?;
        let mut strays = Vec::new();
        let is_known = add_dated(core, ..to, [end, index], &mut strays)?
            && add_dated(core, to.., [0, end], &mut strays)?;
        let is_known = is_known && has_days_of(core, index)?;
        Ok(is_known.then(|| DayWindow::new([0, end], strays)))
    }

    /// Does the same for the transfers of `days`. If these days are closed, no transfer can have left them since `index`.
    pub fn of(
        core: &Core,
        dating: &Dating,
        days: Range<Day>,
        index: u64,
        is_closed: bool,
    ) -> Result<Option<DayWindow>, ReadFault> {
        let start = last_entry_before(core, dating, days.start, index)?;
        let end = last_entry_before(core, dating, days.end, index)?;
        let mut strays = Vec::new();
        let is_known = add_dated(core, days.clone(), [0, start], &mut strays)?
            && add_dated(core, days, [end, index], &mut strays)?;
        let is_known = is_known && (is_closed || has_days_of(core, index)?);
        Ok(is_known.then(|| DayWindow::new([start, end], strays)))
    }

    fn new(entries: Entries, mut strays: Vec<Position>) -> DayWindow {
        strays.sort_unstable();
        strays.dedup();
        DayWindow {
            entries,
            strays,
            of_accounts: None,
        }
    }

    /// Returns the part of `unread` that can count for a window from [`DayWindow::of`], for each account the oldest first. Returns `None`
    /// if the window is of no use.
    pub fn narrow(
        &mut self,
        core: &Core,
        unread: &[Unread],
        proceed: Proceed<'_, ReadFault>,
    ) -> Result<Option<Vec<Unread>>, ReadFault> {
        let [start, end] = self.entries;
        let Some(strays) = self.strays_for(core, unread, proceed)? else {
            return Ok(None);
        };
        let mut narrowed = Vec::new();
        for all in unread {
            let own = strays.get(&all.account).into_iter().flatten().copied();
            let own = own.filter(|at| Some(*at) > all.after);
            let (early, late): (Vec<_>, Vec<_>) = own.partition(|at| at.index <= start);
            narrowed.push(Unread {
                account: all.account,
                carried: [&all.carried[..], &early].concat(),
                after: all.after.max(Some(end_of(start))),
                last: end,
            });
            narrowed.push(Unread::only(all.account, late));
        }
        Ok(Some(narrowed))
    }

    /// Returns the balances before the day `to` for a window from [`DayWindow::before`], in the order of `unread`. Returns `None` if the
    /// window is of no use.
    pub fn balances(
        &mut self,
        core: &Core,
        (dating, to): (&Dating, Day),
        unread: &[Unread],
        movements: &mut Movements,
        proceed: Proceed<'_, ReadFault>,
    ) -> Result<Option<Vec<Balance>>, ReadFault> {
        let [_, end] = self.entries;
        let Some(strays) = self.strays_for(core, unread, proceed)? else {
            return Ok(None);
        };
        let numbers = Vec::from_iter(unread.iter().map(|all| all.account));
        // A close can have made a period file needless that has a recorded balance.
        let Some(recorded) = unless_missing(core.accounts_after(end, &numbers))? else {
            return Ok(None);
        };
        let recorded = recorded.into_iter().map(|account| account.balance);
        let mut balances = BTreeMap::from_iter(numbers.iter().copied().zip(recorded));
        let own = |&account| Some(Unread::only(account, strays.get(&account)?.clone()));
        let own = numbers.iter().filter_map(own).collect();
        let read = movements.for_each(core, own, proceed, |stray| {
            let balance = balances.entry(stray.account).or_default();
            let (is_recorded, counts) = (stray.at.index <= end, stray.date(dating) < to);
            if counts && !is_recorded {
                add(balance, stray.amount);
            } else if is_recorded && !counts {
                balance.debits -= stray.amount.debits;
                balance.credits -= stray.amount.credits;
            }
        });
        let in_order = || numbers.iter().map(|number| balances[number]).collect();
        Ok(unless_missing(read)?.map(|()| in_order()))
    }

    /// Returns the strays by account, unless it costs less to read all of `unread`, or a period file is missing.
    fn strays_for(
        &mut self,
        core: &Core,
        unread: &[Unread],
        proceed: Proceed<'_, ReadFault>,
    ) -> Result<Option<&BTreeMap<AccountNumber, Vec<Position>>>, ReadFault> {
        if self.of_accounts.is_none() && has_at_least(core, unread, self.strays.len())? {
            self.of_accounts = unless_missing(by_account(core, &self.strays, proceed))?;
        }
        Ok(self.of_accounts.as_ref())
    }
}

/// Returns the log index of the last entry up to `index` that was posted before `day`.
pub fn last_entry_before(
    core: &Core,
    dating: &Dating,
    day: Day,
    index: u64,
) -> Result<u64, ReadFault> {
    let first = core.entry_since(dating.start_ns(day), index)?;
    Ok(first.map_or(index, |first| first.saturating_sub(1)))
}

/// Returns whether all transfers still have the days of the log index `index`. The lists have only the first and the present ones.
fn has_days_of(core: &Core, index: u64) -> Result<bool, ReadFault> {
    Ok(core.read()?.own_days.lock().changed_until <= index)
}

/// Adds the transfers of `entries` that were posted with one of `days`, or have it now, to `found`. Returns false if these are
/// unknown, or too many.
fn add_dated(
    core: &Core,
    days: impl RangeBounds<Day>,
    [start, end]: Entries,
    found: &mut Vec<Position>,
) -> Result<bool, ReadFault> {
    let live = core.read()?;
    let has_lists = live.searchable.is_some_and(|lists| lists.complete_ns == 0);
    let (days, seed) = (live.own_days.lock().among(days), live.seed);
    drop(live);
    let Some(days) = days.filter(|_| has_lists) else {
        return Ok(false);
    };
    for (day, [first, last]) in days {
        if start >= end || last <= start || first > end {
            continue;
        }
        let pair = day.pair();
        let posted =
            |after| core.positions_of(seed.list(&pair), Order::Ascending, Some(after), AT_ONCE);
        let changed = |after| {
            let from = [changed_pair_key(&pair, after), vec![0]].concat();
            let to = changed_pair_key(&pair, end_of(end));
            let rows = core.auxiliary_rows(&*core.read()?, &from, &to, AT_ONCE)?;
            let keys = rows.iter().map(|(key, _)| parse_changed_pair_key(key));
            Ok(keys.flatten().collect())
        };
        for next in [&posted as &dyn Fn(Position) -> _, &changed] {
            let mut after = Some(end_of(start));
            while let Some(reached) = after {
                let mut part: Vec<Position> = next(reached)?;
                part.retain(|at| at.index <= end);
                after = part.get(AT_ONCE - 1).copied();
                found.append(&mut part);
                if found.len() > STRAYS_MAX {
                    return Ok(false);
                }
            }
        }
    }
    Ok(true)
}

/// Returns whether `unread` has `count` transfers or more.
fn has_at_least(core: &Core, unread: &[Unread], mut count: usize) -> Result<bool, ReadFault> {
    for all in unread {
        count = count.saturating_sub(all.carried.len());
        if count == 0 {
            break;
        }
        count -= core
            .positions_of(all.account, Order::Ascending, all.after, count)?
            .len();
    }
    Ok(count == 0)
}

/// Divides `transfers` among their accounts. The lists of pairs also have holds and voids, which are left out.
fn by_account(
    core: &Core,
    transfers: &[Position],
    proceed: Proceed<'_, ReadFault>,
) -> Result<BTreeMap<AccountNumber, Vec<Position>>, ReadFault> {
    let mut of_accounts = BTreeMap::<_, Vec<_>>::new();
    for part in transfers.chunks(AT_ONCE) {
        proceed()?;
        core.records(part, &mut |at, _, found| match found {
            Found::Whole(record) => {
                for side in record.sides().into_iter().flatten() {
                    of_accounts.entry(side.account).or_default().push(at);
                }
                Ok(())
            }
            Found::Archived(_, period) => Err(period.archived().into()),
        })?;
    }
    Ok(of_accounts)
}

fn unless_missing<T>(read: Result<T, ReadFault>) -> Result<Option<T>, ReadFault> {
    match read {
        Err(fault) if fault.lacks_file() => Ok(None),
        read => read.map(Some),
    }
}
