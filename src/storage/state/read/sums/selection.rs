//! Sums over the transfers of a period. Closed days come from their stored sums, and all others from
//! the transfers.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use quorate_machine::Balance;
use quorate_machine::closes::{DaySum, sum_key};
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::position::end_of;
use quorate_machine::store::parse_row;
use quorate_machine::zone::Zone;

use super::movements::{Days, Movements, Unread, add};
use crate::state::core::Core;
use crate::state::read::View;
use crate::state::read_fault::ReadFault;

/// Number of stored sums that are read under one lock.
const SUMS_AT_ONCE: usize = if cfg!(test) { 2 } else { 256 };
/// Sums by code end when there is one code more than this.
pub const CODES_MAX: usize = 10_000;

/// The transfers that count for a sum. A `zone` of `None` stands for that of each ledger.
#[derive(Clone, Copy, Debug)]
pub enum Span {
    /// Those whose date is before a day. There are no sums by code, so closed days cost nothing.
    Before {
        /// The day after the last one.
        to: Day,
        /// The time zone of the days.
        zone: Option<Zone>,
    },
    /// Those whose date is in a period.
    Dates {
        /// The first day.
        from: Day,
        /// The day after the last one.
        to: Day,
        /// The time zone of the days.
        zone: Option<Zone>,
    },
    /// Those from this log time on, in nanoseconds since 1970.
    Since(u64),
}

/// How the days of one ledger are read.
#[derive(Clone)]
struct Calendar {
    dating: Arc<Dating>,
    /// The first day without stored sums.
    open: Day,
}

/// Adds up the transfers in a span, up to one log index.
#[derive(Clone)]
pub struct Selection {
    span: Span,
    index: u64,
    movements: Movements,
    calendars: BTreeMap<LedgerNumber, Calendar>,
    pub sums: Sums,
}

#[derive(Clone)]
pub struct Sums {
    /// Only transfers with this code count.
    code: Option<u32>,
    by_account: BTreeMap<AccountNumber, Balance>,
    /// `None` for [`Span::Before`]. Its accounts can be of several ledgers, whose sum may overflow.
    pub by_code: Option<BTreeMap<u32, Balance>>,
}

impl Sums {
    fn add(&mut self, account: AccountNumber, code: u32, amount: Balance) {
        if self.code.is_none_or(|wanted| wanted == code) {
            add(self.by_account.entry(account).or_default(), amount);
            if let Some(by_code) = &mut self.by_code
                && by_code.len() <= CODES_MAX
            {
                add(by_code.entry(code).or_default(), amount);
            }
        }
    }
}

impl Selection {
    pub fn new(span: Span, code: Option<u32>, index: u64) -> Selection {
        let days = if matches!(span, Span::Since(_)) {
            Days::Ignored
        } else {
            Days::AtIndex
        };
        Selection {
            span,
            index,
            movements: Movements::new(index, days),
            calendars: BTreeMap::new(),
            sums: Sums {
                code,
                by_account: BTreeMap::new(),
                by_code: (!matches!(span, Span::Before { .. })).then(BTreeMap::new),
            },
        }
    }

    /// Returns the sum for each account in `numbers`.
    pub fn read(
        &mut self,
        view: &View,
        numbers: &[AccountNumber],
    ) -> Result<Vec<Balance>, ReadFault> {
        let core = &*view.core;
        match self.span {
            Span::Before { to, zone } => self.add_days(view, numbers, Day::FIRST..to, zone)?,
            Span::Dates { from, to, zone } => self.add_days(view, numbers, from..to, zone)?,
            Span::Since(time_ns) => {
                let index = view
                    .entry_since(time_ns)?
                    .value
                    .map_or(self.index, |first| first.saturating_sub(1));
                let unread = numbers.iter().map(|&account| Unread {
                    account,
                    carried: Vec::new(),
                    after: Some(end_of(index)),
                });
                self.movements.for_each(
                    core,
                    unread.collect(),
                    &|| view.check_deadline(),
                    |movement| {
                        self.sums
                            .add(movement.account, movement.code, movement.amount)
                    },
                )?;
            }
        }
        let sums = std::mem::take(&mut self.sums.by_account);
        Ok(numbers
            .iter()
            .map(|number| sums.get(number).copied().unwrap_or_default())
            .collect())
    }

    fn add_days(
        &mut self,
        view: &View,
        numbers: &[AccountNumber],
        days: std::ops::Range<Day>,
        zone: Option<Zone>,
    ) -> Result<(), ReadFault> {
        let core = &*view.core;
        let (mut unread, mut datings) = (Vec::new(), BTreeMap::new());
        for &account in numbers {
            let Calendar { dating, open } = self.calendar(core, account, zone)?;
            let opening = if open > Day::FIRST {
                core.opening(account, open)?
            } else {
                None
            };
            match (opening, self.span) {
                (None, _) => {}
                (Some(opening), Span::Before { .. }) if opening.before <= days.end => {
                    self.sums.add(account, 0, opening.balance)
                }
                (Some(_), Span::Before { .. }) => {
                    let last: Option<DaySum> = core.last_row(
                        &sum_key(account, Day::FIRST, 0),
                        &sum_key(account, days.end, 0),
                    )?;
                    self.sums.add(
                        account,
                        0,
                        last.map(|last| last.running).unwrap_or_default(),
                    );
                }
                (Some(_), _) => self.add_stored(view, account, days.start, days.end.min(open))?,
            }
            if open < days.end {
                unread.push(core.unread(account, opening)?);
                datings.insert(account, dating);
            }
        }
        self.movements
            .for_each(core, unread, &|| view.check_deadline(), |movement| {
                if days.contains(&movement.date(&datings[&movement.account])) {
                    self.sums
                        .add(movement.account, movement.code, movement.amount);
                }
            })
    }

    /// Adds the stored sums of an account from the day `from` (inclusive) to `to` (exclusive).
    fn add_stored(
        &mut self,
        view: &View,
        account: AccountNumber,
        from: Day,
        to: Day,
    ) -> Result<(), ReadFault> {
        let core = &*view.core;
        let (mut from, to) = (sum_key(account, from, 0), sum_key(account, to, 0));
        loop {
            let rows = core.auxiliary_rows(&*core.read()?, &from, &to, SUMS_AT_ONCE)?;
            for (_, row) in &rows {
                let sum: DaySum = parse_row(row)?;
                self.sums.add(account, sum.code, sum.own);
            }
            let Some((last, _)) = rows.get(SUMS_AT_ONCE - 1) else {
                return Ok(());
            };
            from = [last, &[0][..]].concat();
            view.check_deadline()?;
        }
    }

    fn calendar(
        &mut self,
        core: &Core,
        account: AccountNumber,
        zone: Option<Zone>,
    ) -> Result<Calendar, ReadFault> {
        let found = core.read()?.accounts.get(&core.db, account)?;
        Ok(
            match self.calendars.entry(found.map_or(0, |found| found.ledger)) {
                Entry::Occupied(known) => known.get().clone(),
                Entry::Vacant(new) => {
                    let closes = core.closes(*new.key())?.until(self.index);
                    new.insert(Calendar {
                        dating: closes.dating(zone),
                        open: closes
                            .usable(zone)
                            .next_back()
                            .map_or(Day::FIRST, |close| close.before),
                    })
                    .clone()
                }
            },
        )
    }
}
