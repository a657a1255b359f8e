//! Sorts the transfers of one account by date, for a statement.
//!
//! No index has this order. A search therefore reads the dates of the transfers since the last close, and keeps a limited number
//! of the earliest. Within one day, the order is that of posting, so a search that finds enough there ends early.

use std::cell::RefCell;
use std::collections::BinaryHeap;
use std::sync::Arc;

use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Position};

use crate::state::read::TransferRow;
use crate::state::read::reading::Reading;
use crate::state::read::sums::movements::{Days, Movements, Proceed};
use crate::state::read_fault::ReadFault;

/// The place in a statement by date.
#[derive(Clone, Copy, Debug)]
pub struct DatePlace {
    /// The date of the last line.
    pub day: Day,
    /// The position of that line, unless it is the opening one.
    pub after: Option<Position>,
    /// The balance in that line.
    pub balance: Balance,
}

/// The rest of a statement by date.
#[derive(Clone, Debug)]
pub struct ByDate {
    pub account: String,
    pub zone: Option<Zone>,
    /// The day after the last one.
    pub to: Day,
    /// Log index of the last entry that counts.
    pub last: u64,
    pub place: DatePlace,
    /// Number of transfers that one search keeps.
    pub at_once: usize,
    /// The result of the last search. A further transfer shows that the statement continues.
    pub found: Arc<[(Day, Position)]>,
}

/// The reason why a search ends early.
enum Stop {
    HasEnough,
    Failed(ReadFault),
}

impl From<ReadFault> for Stop {
    fn from(fault: ReadFault) -> Stop {
        Stop::Failed(fault)
    }
}

impl ByDate {
    /// Finds the transfers that follow the place.
    pub fn search(
        &mut self,
        reading: &Reading<'_>,
        proceed: Proceed<'_, ReadFault>,
    ) -> Result<(), ReadFault> {
        let (core, DatePlace { day, after, .. }) = (reading.core, self.place);
        let Some((account, fixed)) = reading.find_account(&self.account)? else {
            return Ok(());
        };
        let closes = core.closes(fixed.ledger)?.until(self.last);
        let dating = closes.dating(self.zone);
        let opening = match closes.usable(self.zone).rfind(|close| close.before <= day) {
            Some(close) => core.opening(account, close.before)?,
            None => None,
        };
        let is_closed = closes
            .usable(self.zone)
            .any(|close| self.to <= close.before);
        let mut movements = Movements::new(
            self.last,
            if is_closed {
                Days::Latest
            } else {
                Days::AtIndex
            },
        );

        let earliest = RefCell::new(BinaryHeap::new());
        let keep = |date: Day, at: Position| {
            let mut earliest = earliest.borrow_mut();
            if (date, Some(at)) > (day, after) && date < self.to {
                earliest.push((date, at));
            }
            if earliest.len() > self.at_once + 1 {
                earliest.pop();
            }
        };
        let has_enough = || {
            let earliest = earliest.borrow();
            earliest.len() > self.at_once
                && earliest.peek().is_some_and(|(latest, _)| *latest == day)
        };
        let unless_enough = || {
            if has_enough() {
                Err(Stop::HasEnough)
            } else {
                proceed().map_err(Stop::Failed)
            }
        };

        // The rest of the day lies after the place.
        let mut later = core.unread(account, opening)?;
        later.carried.retain(|at| Some(*at) > after);
        later.after = later.after.max(after);
        let read = movements.for_each(core, vec![later], &unless_enough, |movement| {
            keep(movement.date(&dating), movement.at)
        });
        if let Err(Stop::Failed(error)) = read {
            return Err(error);
        }
        // A transfer of a later day can also lie before it.
        if after.is_some() && !has_enough() {
            movements.for_each(
                core,
                vec![core.unread(account, opening)?],
                proceed,
                |movement| {
                    if Some(movement.at) <= after {
                        keep(movement.date(&dating), movement.at);
                    }
                },
            )?;
        }
        self.found = earliest.into_inner().into_sorted_vec().into();
        Ok(())
    }

    /// Adds up to `limit` further transfers to `rows`, and returns whether more follow. Each has the balance by date for the account.
    pub fn fill(
        &mut self,
        reading: &Reading<'_>,
        rows: &mut Vec<TransferRow>,
        limit: usize,
    ) -> Result<bool, ReadFault> {
        let mut start = self
            .found
            .partition_point(|(day, at)| (*day, Some(*at)) <= (self.place.day, self.place.after));
        if start == self.at_once {
            // The first search has ended in time, and a deadline could now only cut a download off.
            self.search(reading, &|| Ok(()))?;
            start = 0;
        }
        let end = (start + limit).min(self.at_once).min(self.found.len());
        let (days, positions): (Vec<_>, Vec<_>) = self.found[start..end].iter().copied().unzip();
        for (mut row, day) in reading.transfers_at(&positions)?.into_iter().zip(days) {
            if let Some(archived) = row.archived.take() {
                return Err(ReadFault::Archived(archived));
            }
            // The first balance can come from a cursor, which a client can forge.
            let mut balance = self.place.balance;
            if row.debit_account == self.account {
                balance.debits = balance.debits.saturating_add(row.amount);
                row.debit_after = balance;
            } else {
                balance.credits = balance.credits.saturating_add(row.amount);
                row.credit_after = balance;
            }
            self.place = DatePlace {
                day,
                after: Some(row.position),
                balance,
            };
            rows.push(row);
        }
        Ok(end < self.found.len())
    }
}
