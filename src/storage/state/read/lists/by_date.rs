//! Sorts the transfers of one account by date, for a statement.
//!
//! No index has this order. A search therefore reads the dates of the transfers in a few days at a time, and keeps a limited number
//! of the earliest. Without a [`DayWindow`] for these days, it reads all transfers since the last close.
//! Within one day, the order is that of posting, so a search that finds enough there ends early.

use std::cell::RefCell;
use std::collections::BinaryHeap;
use std::ops::Range;
use std::slice;
use std::sync::Arc;

use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Position};

use crate::state::core::Core;
use crate::state::read::reading::Reading;
use crate::state::read::sums::movements::{AccountPosting, Days, Movements, Proceed, Unread};
use crate::state::read::sums::strays::{DayWindow, last_entry_before};
use crate::state::read::{Order, TransferRow};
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

/// The dates and positions of the earliest transfers so far.
type Earliest = BinaryHeap<(Day, Position)>;

/// The search in some days. All earlier days are done.
struct Step<'a> {
    dating: &'a Dating,
    days: Range<Day>,
    /// The transfers of the first day up to this position are done too.
    after: Option<Position>,
    wanted: usize,
    earliest: RefCell<Earliest>,
}

impl Step<'_> {
    /// Adds the transfers of the days to the earliest ones. `unread` has them all, the oldest first.
    fn read(
        self,
        core: &Core,
        movements: &mut Movements,
        unread: Vec<Unread>,
        proceed: Proceed<'_, ReadFault>,
    ) -> Result<Earliest, ReadFault> {
        let proceed = &|| proceed().and_then(|()| core.narrow_gap_of_days());
        let unless_enough = || {
            if self.has_enough() {
                return Err(Stop::HasEnough);
            }
            proceed().map_err(Stop::Failed)
        };
        // The rest of the first day lies after the place.
        let mut later = unread.clone();
        for part in &mut later {
            part.carried.retain(|at| Some(*at) > self.after);
            part.after = part.after.max(self.after);
        }
        let read = movements.for_each(core, later, &unless_enough, |movement| self.keep(&movement));
        if let Err(Stop::Failed(error)) = read {
            return Err(error);
        }
        // A transfer of a later day can also lie before it.
        if self.after.is_some() && self.days.start.next() < self.days.end && !self.has_enough() {
            movements.for_each(core, unread, proceed, |movement| {
                if Some(movement.at) <= self.after {
                    self.keep(&movement);
                }
            })?;
        }
        Ok(self.earliest.into_inner())
    }

    fn keep(&self, movement: &AccountPosting) {
        let (date, mut earliest) = (movement.date(self.dating), self.earliest.borrow_mut());
        if (date, Some(movement.at)) > (self.days.start, self.after) && date < self.days.end {
            earliest.push((date, movement.at));
        }
        if earliest.len() > self.wanted {
            earliest.pop();
        }
    }

    /// Returns whether no transfer that is posted later can be among the earliest.
    fn has_enough(&self) -> bool {
        let earliest = self.earliest.borrow();
        let latest = earliest.peek().map(|(day, _)| *day);
        earliest.len() == self.wanted && latest == Some(self.days.start)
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

        let all = core.unread(account, opening)?;

        let (mut earliest, mut from) = (BinaryHeap::new(), day);
        while from < self.to && earliest.len() <= self.at_once {
            proceed()?;
            let mut days = from..self.end_of_step(core, account, &dating, from)?;
            let narrowed = match DayWindow::of(core, &dating, days.clone(), self.last, is_closed)? {
                Some(mut window) => window.narrow(core, slice::from_ref(&all), proceed)?,
                None => None,
            };
            movements.expect(narrowed.as_ref().map_or(usize::MAX, |_| self.at_once + 1));
            let unread = narrowed.unwrap_or_else(|| {
                days.end = self.to;
                vec![all.clone()]
            });
            let step = Step {
                dating: &dating,
                days: days.clone(),
                after: after.filter(|_| from == day),
                wanted: self.at_once + 1,
                earliest: RefCell::new(earliest),
            };
            (earliest, from) = (step.read(core, &mut movements, unread, proceed)?, days.end);
        }
        self.found = earliest.into_sorted_vec().into();
        Ok(())
    }

    /// Returns the end of the days that are read together from the day `from` on. They are one day, or have fewer postings than a
    /// search keeps.
    fn end_of_step(
        &self,
        core: &Core,
        account: AccountNumber,
        dating: &Dating,
        from: Day,
    ) -> Result<Day, ReadFault> {
        let start = end_of(last_entry_before(core, dating, from, self.last)?);
        let posted = core.positions_of(account, Order::Ascending, Some(start), self.at_once + 1)?;
        let further = match posted.get(self.at_once) {
            Some(at) => core.next_entry(at.index, self.last)?,
            None => None,
        };
        let end = further.map_or(self.to, |(_, time_ns)| dating.date(None, time_ns));
        Ok(end.max(from.next()).min(self.to))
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
