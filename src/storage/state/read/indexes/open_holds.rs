//! Finds the open holds of an account. From the oldest to the newest, they are in three places: the auxiliary rows of the holds
//! from before cluster version 5, the stored lists, and the recent transfers.

use std::ops::Range;

use quorate_machine::hold_state::Hold;
use quorate_machine::id::AccountNumber;
use quorate_machine::{Fault, Position, hold_key, parse_hold_key};

use super::transfer_lists::recent;
use crate::state::core::Core;
use crate::state::db::classes::Class;
use crate::state::db::hold_rows::HoldList;
use crate::state::db::layout::LAST;
use crate::state::db::{self, Table, wait_for_disk};
use crate::state::memory::live::Live;
use crate::state::read::Order;

/// The open holds of `account` that follow the position `after` in this `order`.
pub struct HoldsOfAccount<'a> {
    pub core: &'a Core,
    pub live: &'a Live,
    pub account: AccountNumber,
    pub order: Order,
    pub after: Option<Position>,
}

impl HoldsOfAccount<'_> {
    /// Returns the first `limit` of these holds.
    pub fn first(&self, limit: usize) -> Result<Vec<Position>, Fault> {
        let places = [Self::in_rows, Self::in_lists, Self::in_memory];
        let mut open = Vec::new();
        for find in self.order.first(places.into_iter(), places.len()) {
            if open.len() < limit {
                open.extend(find(self, limit - open.len())?);
            }
        }
        Ok(open)
    }

    fn in_rows(&self, limit: usize) -> Result<Vec<Position>, Fault> {
        let Range { start, end } = self.order.beyond(self.after);
        let [from, to] = [start, end].map(|at| hold_key(self.account, at));
        let is_reversed = self.order == Order::Descending;
        let rows = self
            .core
            .auxiliary_rows_in(self.live, [&from, &to], is_reversed, limit)?;
        let holds = rows.iter().filter_map(|(key, _)| parse_hold_key(key));
        Ok(holds.collect())
    }

    fn in_lists(&self, limit: usize) -> Result<Vec<Position>, Fault> {
        let (db, holds) = (&self.core.db, &self.live.holds);
        let wanted = self.order.beyond(self.after);
        if wanted.start.index > holds.stored_to {
            return Ok(Vec::new());
        }
        // A running index flush may have added later holds. They count as recent until it has ended.
        let is_wanted = |at: &Position| {
            wanted.contains(at) && at.index <= holds.stored_to && holds.open.contains(*at)
        };
        let [from, to, end] =
            [wanted.start, wanted.end, LAST].map(|at| HoldList::key(self.account, at));
        wait_for_disk(|| {
            let snapshot = db.snapshot();
            let rows = |range| db.rows(Table::History, range, Some(&snapshot));
            // The key of a row is its newest hold, so the row with the end of the range has a later key.
            let last = rows(db::Range::from(&to).to(&end))
                .next()?
                .map(|(key, _)| [key, &[0]].concat());
            let range = db::Range::from(&from).to(last.as_deref().unwrap_or(&end));
            let mut rows = rows(match self.order {
                Order::Ascending => range,
                Order::Descending => range.reversed(),
            });
            let mut open = Vec::new();
            while open.len() < limit
                && let Some((key, value)) = rows.next()?
            {
                let listed = HoldList::read(db, key, value)?.holds.into_iter();
                open.extend(
                    self.order
                        .first(listed.filter(is_wanted), limit - open.len()),
                );
            }
            Ok(open)
        })
    }

    /// The transfer index has the recent holds in the list of the account's holds, voids and refusals. Beyond one row's worth
    /// of these, a scan of all recent holds is faster: it takes about 10 ms for a million.
    fn in_memory(&self, limit: usize) -> Result<Vec<Position>, Fault> {
        let (live, holds) = (self.live, &self.live.holds);
        // The number of a list is a hash, so two accounts can share it.
        let is_wanted = |hold: &Hold| {
            hold.accounts.contains(&self.account)
                && hold.is_open()
                && hold.at.index > holds.stored_to
                && holds.open.contains(hold.at)
        };
        let list = Class::Unposted(self.account).list(live.seed);
        let listed_max = self.core.tuning.list_row_max;
        let listed = recent(live, list, self.order, self.after, listed_max);
        let mut open = Vec::from_iter(
            listed
                .iter()
                .filter_map(|at| holds.get(*at))
                .filter(is_wanted)
                .take(limit),
        );
        if let Some(&last) = listed.get(listed_max - 1) {
            let rest = self.order.beyond(Some(last));
            for generation in self.order.first(holds.generations().rev(), usize::MAX) {
                let placed = generation.placed();
                let [start, end] =
                    [rest.start, rest.end].map(|at| placed.partition_point(|hold| hold.at < at));
                let found = placed[start..end].iter().copied().filter(is_wanted);
                open.extend(self.order.first(found, limit - open.len()));
            }
        }
        Ok(Vec::from_iter(open.iter().map(|hold| hold.at)))
    }
}
