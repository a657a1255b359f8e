//! Sorts the transfers of one account by date, for a statement.
//!
//! No index has this order. A search therefore reads the dates of the transfers in a few days at a time, and keeps a limited number
//! of the earliest. Without the index of own days, it reads all transfers since the last close.
//! Within one day, the order is that of posting, so a search that finds enough there ends early.

use std::cell::RefCell;
use std::collections::BinaryHeap;
use std::ops::{Bound, Range};
use std::sync::Arc;

use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Position};

use crate::state::core::Core;
use crate::state::read::indexes::dated::DaysAt;
use crate::state::read::indexes::regions::Region;
use crate::state::read::places::Places;
use crate::state::read::reading::Reading;
use crate::state::read::sums::movements::{AccountPosting, Movements, Wanted};
use crate::state::read::{Order, TransferRow};
use crate::state::read_fault::{Proceed, ReadFault};

/// All transfers of an account with fewer than this many cost less than the search for those of a day.
const FEW_TRANSFERS: usize = if cfg!(test) { 4 } else { 64 };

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
    wanted: Wanted<'a>,
    days: Range<Day>,
    /// The transfers of the first day up to this position are done too.
    after: Option<Position>,
    /// Number of transfers that are kept.
    count: usize,
    earliest: RefCell<Earliest>,
}

impl Step<'_> {
    /// Adds the transfers of the days to the earliest ones. `regions` have them all, the oldest first.
    fn read(
        self,
        core: &Core,
        movements: &mut Movements,
        regions: &[Region],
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
        let read = regions.iter().try_for_each(|region| {
            let (later, keep) = (region.beyond(self.after), |posting| self.keep(&posting));
            movements.for_each(core, self.wanted, later, &unless_enough, keep)
        });
        if let Err(Stop::Failed(error)) = read {
            return Err(error);
        }
        // A transfer of a later day can also lie before it.
        if let Some(after) = self.after
            && self.days.start.next() < self.days.end
            && !self.has_enough()
        {
            for region in regions {
                let earlier = Region {
                    last: region.last.min(after.index),
                    ..*region
                };
                movements.for_each(core, self.wanted, earlier, proceed, |posting| {
                    if posting.at <= after {
                        self.keep(&posting);
                    }
                })?;
            }
        }
        Ok(self.earliest.into_inner())
    }

    fn keep(&self, movement: &AccountPosting) {
        let (date, mut earliest) = (movement.date, self.earliest.borrow_mut());
        if (date, Some(movement.at)) > (self.days.start, self.after) && date < self.days.end {
            earliest.push((date, movement.at));
        }
        if earliest.len() > self.count {
            earliest.pop();
        }
    }

    /// Returns whether no transfer that is posted later can be among the earliest.
    fn has_enough(&self) -> bool {
        let earliest = self.earliest.borrow();
        let latest = earliest.peek().map(|(day, _)| *day);
        earliest.len() == self.count && latest == Some(self.days.start)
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
        let wanted = Wanted {
            accounts: &Places::new(std::slice::from_ref(&account)),
            dating: &dating,
            closed: closes.usable(self.zone).rfind(|close| close.before <= day),
        };
        let is_closed = closes
            .usable(self.zone)
            .any(|close| self.to <= close.before);
        let state = if is_closed {
            DaysAt::Latest
        } else {
            DaysAt::Index(self.last)
        };
        let mut movements = Movements::new(self.last, Some(state));
        let first = core.positions_of(account, Order::Ascending, None, FEW_TRANSFERS)?;
        let rest = (Bound::Included(day), Bound::Excluded(self.to.max(day)));
        let own_days = core.own_days(rest, state)?;
        let own_days = own_days.filter(|_| first.len() == FEW_TRANSFERS);

        let (mut earliest, mut from, mut own_days_at_once) = (BinaryHeap::new(), day, 1);
        while from < self.to && earliest.len() <= self.at_once {
            proceed()?;
            let (mut days, mut regions) = (from..self.to, vec![Region::whole([0, self.last])]);
            if let Some(own_days) = &own_days {
                days.end = self.end_of_step(core, account, &dating, from)?;
                // The times of posting do not show how many strays a day has. So the steps begin with one own day, and double.
                let next = own_days.partition_point(|(own, _)| *own < from) + own_days_at_once;
                if let Some((last, _)) = own_days.get(next - 1) {
                    days.end = days.end.min(last.next());
                }
                own_days_at_once = own_days.len().min(2 * own_days_at_once).max(1);
                let posted = (&*dating, [days.start, days.end]);
                regions = core.regions_of(&days, posted, self.last)?.into();
                movements.expect(self.at_once + 1);
            }
            let step = Step {
                wanted,
                days: days.clone(),
                after: after.filter(|_| from == day),
                count: self.at_once + 1,
                earliest: RefCell::new(earliest),
            };
            (earliest, from) = (
                step.read(core, &mut movements, &regions, proceed)?,
                days.end,
            );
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
        let start = end_of(core.last_entry_before(dating, from, self.last)?);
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
