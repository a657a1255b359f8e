//! Finds the transfers that have one of some days in their metadata, in the order of the log.
//!
//! Each day has two lists: the transfers that were posted with it, and those that have got it by a change. The index of
//! [own days](crate::state::db::own_days) tells which of them exist, and where they begin. A k-way merge joins them, and opens a list
//! only when it has reached that place. The result also has holds and voids, and transfers that have lost their day since.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::ops::RangeInclusive;

use quorate_machine::day::Day;
use quorate_machine::{Fault, Position, changed_pair_key, parse_changed_pair_key};

use super::regions::DayBounds;
use crate::state::core::Core;
use crate::state::db::own_days::Extent;
use crate::state::read::Order;

/// Number of positions in the first read of a list. A page often needs few of each day, so later reads double this.
const FIRST_READ: usize = if cfg!(test) { 2 } else { 128 };
/// Largest number of positions in one read of a list.
const READ_MAX: usize = if cfg!(test) { 5 } else { 4096 };
/// Approximate limit for the positions that all lists have read ahead.
const AHEAD_MAX: usize = 1 << 18;

/// The state in which transfers must have their days.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DaysAt {
    /// That after the entry at this log index.
    Index(u64),
    /// Any state from there on, because the days that matter are closed.
    Latest,
}

impl Core {
    /// Returns those of `days` that a transfer may have, or `None` if the lists cannot tell.
    pub(crate) fn own_days(
        &self,
        days: DayBounds,
        state: DaysAt,
    ) -> Result<Option<Vec<(Day, Extent)>>, Fault> {
        let live = self.read()?;
        let has_lists = live.searchable.is_some_and(|lists| lists.complete_ns == 0);
        let days = live.own_days.lock().among(days);
        drop(live);
        let is_usable = has_lists && self.has_days_of(state)?;
        Ok(days.filter(|_| is_usable))
    }

    /// Returns whether all transfers still have the days of `state`. The lists have only the first and the present ones.
    pub(crate) fn has_days_of(&self, state: DaysAt) -> Result<bool, Fault> {
        Ok(match state {
            DaysAt::Index(index) => self.read()?.own_days.lock().changed_until <= index,
            DaysAt::Latest => true,
        })
    }
}

/// One list of one day.
struct DayList {
    day: Day,
    /// Set for the transfers that have got the day by a change.
    is_of_changes: bool,
    entries: RangeInclusive<u64>,
    /// The positions that were read ahead, the next one last.
    ahead: Vec<Position>,
    /// The position after which the next read begins, unless the list has ended.
    after: Option<Position>,
    /// Size of the last read.
    count: usize,
}

impl DayList {
    fn read(
        &mut self,
        core: &Core,
        order: Order,
        after: Position,
        count_max: usize,
    ) -> Result<(), Fault> {
        self.count = (2 * self.count).min(count_max).max(FIRST_READ);
        let pair = self.day.pair();
        self.ahead = if self.is_of_changes {
            let beyond = order.beyond(Some(after));
            let [from, to] = [beyond.start, beyond.end].map(|at| changed_pair_key(&pair, at));
            let is_reversed = order == Order::Descending;
            let rows =
                core.auxiliary_rows_in(&*core.read()?, [&from, &to], is_reversed, self.count)?;
            let keys = rows.iter().map(|(key, _)| parse_changed_pair_key(key));
            keys.flatten().collect()
        } else {
            let list = core.read()?.seed.list(&pair);
            core.positions_of(list, order, Some(after), self.count)?
        };
        self.ahead.retain(|at| self.entries.contains(&at.index));
        self.after = self.ahead.get(self.count - 1).copied();
        self.ahead.reverse();
        Ok(())
    }
}

/// The transfers of some entries with some own days.
pub struct DatedTransfers {
    order: Order,
    state: DaysAt,
    lists: Vec<DayList>,
    /// For each list that has not ended, a [rank](Order::rank) that none of its further transfers is before, and its index in `lists`.
    heads: BinaryHeap<Reverse<(u128, usize)>>,
    /// The last result. Several lists can have the same transfer.
    previous: Option<Position>,
}

impl DatedTransfers {
    /// Begins after the position `after`. Returns `None` if the lists cannot tell the transfers.
    pub fn new(
        core: &Core,
        (days, state): (DayBounds, DaysAt),
        entries: &RangeInclusive<u64>,
        order: Order,
        after: Option<Position>,
    ) -> Result<Option<DatedTransfers>, Fault> {
        let Some(days) = core.own_days(days, state)? else {
            return Ok(None);
        };
        let (mut lists, mut heads) = (Vec::new(), BinaryHeap::new());
        for (day, [first, last]) in days {
            let entries = first.max(*entries.start())..=last.min(*entries.end());
            let start = order.last(after.into_iter().chain(order.before(&entries)));
            let start = start.expect("no transfer has the log index 0");
            if entries.is_empty() || order.is_beyond(start, &entries) {
                continue;
            }
            for is_of_changes in [false, true] {
                heads.push(Reverse((order.rank(start), lists.len())));
                lists.push(DayList {
                    day,
                    is_of_changes,
                    entries: entries.clone(),
                    ahead: Vec::new(),
                    after: Some(start),
                    count: 0,
                });
            }
        }
        Ok(Some(DatedTransfers {
            order,
            state,
            lists,
            heads,
            previous: None,
        }))
    }

    /// Returns the next `limit` transfers, or fewer at the end. Returns `None` if a day has changed, so that the rest is unknown.
    pub fn next(&mut self, core: &Core, limit: usize) -> Result<Option<Vec<Position>>, Fault> {
        let count_max = READ_MAX.min(AHEAD_MAX / self.lists.len().max(1));
        let mut found = Vec::new();
        while found.len() < limit
            && let Some(mut head) = self.heads.peek_mut()
        {
            let Reverse((rank, place)) = &mut *head;
            let list = &mut self.lists[*place];
            if let Some(at) = list.ahead.pop() {
                if self.previous.replace(at) != Some(at) {
                    found.push(at);
                }
            } else if let Some(after) = list.after {
                list.read(core, self.order, after, count_max)?;
            }
            match list.ahead.last().or(list.after.as_ref()) {
                Some(next) => *rank = self.order.rank(*next),
                None => drop(PeekMut::pop(head)),
            }
        }
        // This is asked last, because a change during the reads can have removed a transfer from a list.
        Ok(core.has_days_of(self.state)?.then_some(found))
    }
}
