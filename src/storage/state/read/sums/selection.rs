//! Sums over the transfers of a period. Closed days come from their stored sums, and all others from the transfers in their
//! [regions](crate::state::read::indexes::regions) of the log.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::{Bound, Range};
use std::sync::Arc;

use quorate_machine::Balance;
use quorate_machine::closes::Close;
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::LedgerNumber;

use super::movements::{AccountPosting, Movements, Wanted};
use crate::state::core::Core;
use crate::state::read::View;
use crate::state::read::group_sums::{GroupSums, add, without};
use crate::state::read::indexes::dated::DaysAt;
use crate::state::read::indexes::regions::Region;
use crate::state::read::places::Places;
use crate::state::read_fault::ReadFault;
use crate::state::span::Span;

/// Sums by code end when there is one code more than this.
pub const CODES_MAX: usize = 10_000;

/// How the days of one ledger are read.
#[derive(Clone)]
struct Calendar {
    dating: Arc<Dating>,
    /// The last close with stored sums.
    closed: Option<Close>,
}

/// Adds up the transfers in a span, up to one log index.
#[derive(Clone)]
pub struct Selection {
    span: Span,
    /// Only transfers with this code count.
    code: Option<u32>,
    index: u64,
    movements: Movements,
    calendars: BTreeMap<LedgerNumber, Calendar>,
    /// The sums of all accounts so far. It is `None` for [`Span::Before`], whose accounts can be of several ledgers, so that their sum
    /// may overflow.
    pub by_code: Option<BTreeMap<u32, Balance>>,
}

/// The sums of some accounts, while they are being added up.
struct Sums<'a> {
    code: Option<u32>,
    by_group: &'a mut GroupSums,
    by_code: Option<&'a mut BTreeMap<u32, Balance>>,
}

impl Sums<'_> {
    #[inline]
    fn add(&mut self, place: usize, code: u32, amount: Balance) {
        if self.code.is_none_or(|wanted| wanted == code) {
            add(self.by_group.of(place), amount);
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
        let has_days = !matches!(span, Span::Since(_));
        Selection {
            span,
            code,
            index,
            movements: Movements::new(index, has_days.then_some(DaysAt::Index(index))),
            calendars: BTreeMap::new(),
            by_code: (!matches!(span, Span::Before { .. })).then(BTreeMap::new),
        }
    }

    /// Returns the span and the code of the transfers that count.
    pub fn terms(&self) -> (Span, Option<u32>) {
        (self.span, self.code)
    }

    /// Adds the transfers of `accounts`, which are of `ledger`, to the sums `by_group`. These must be zero.
    pub fn add(
        &mut self,
        view: &View,
        ledger: LedgerNumber,
        accounts: &Places<'_>,
        by_group: &mut GroupSums,
    ) -> Result<(), ReadFault> {
        let Calendar { dating, closed } = &self.calendar(&view.core, ledger)?;
        let mut report = Report {
            view,
            index: self.index,
            movements: &mut self.movements,
            wanted: Wanted {
                accounts,
                dating,
                closed: closed.as_ref(),
            },
            open: closed.as_ref().map_or(Day::FIRST, |close| close.before),
        };
        let mut sums = Sums {
            code: self.code,
            by_group,
            by_code: self.by_code.as_mut(),
        };
        match self.span {
            Span::Before { to, .. } => report.add_days_before(to, &mut sums),
            Span::Dates { from, to, .. } => report.add_days(from..to, &mut sums),
            Span::Since(time_ns) => report.add_since(time_ns, &mut sums),
        }
    }

    fn calendar(&mut self, core: &Core, ledger: LedgerNumber) -> Result<Calendar, ReadFault> {
        let (Span::Before { zone, .. } | Span::Dates { zone, .. }) = self.span else {
            // A close says nothing about times of posting.
            return Ok(Calendar {
                dating: Arc::default(),
                closed: None,
            });
        };
        Ok(match self.calendars.entry(ledger) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(new) => {
                let closes = core.closes(ledger)?.until(self.index);
                new.insert(Calendar {
                    dating: closes.dating(zone),
                    closed: closes.usable(zone).next_back().cloned(),
                })
                .clone()
            }
        })
    }
}

/// One call of [`Selection::add`].
struct Report<'a> {
    view: &'a View,
    index: u64,
    movements: &'a mut Movements,
    wanted: Wanted<'a>,
    /// The first day without stored sums.
    open: Day,
}

impl Report<'_> {
    fn add_since(&mut self, time_ns: u64, sums: &mut Sums<'_>) -> Result<(), ReadFault> {
        let first = self.view.core.entry_since(time_ns, self.index)?;
        let start = first.map_or(self.index, |first| first.saturating_sub(1));
        let (view, region) = (self.view, Region::whole([start, self.index]));
        self.movements.for_each(
            &view.core,
            self.wanted,
            region,
            &|| view.check_deadline(),
            |posting| sums.add(posting.place, posting.code, posting.amount),
        )
    }

    fn add_days(&mut self, days: Range<Day>, sums: &mut Sums<'_>) -> Result<(), ReadFault> {
        let (core, in_time) = (&*self.view.core, || self.view.check_deadline());
        let closed = days.start..days.end.min(self.open);
        if !closed.is_empty() {
            core.day_sums(self.wanted.accounts, closed, &in_time, |place, sum| {
                sums.add(place, sum.code, sum.own);
            })?;
        }
        let open = days.start.max(self.open)..days.end;
        if open.is_empty() {
            return Ok(());
        }
        let posted = (self.wanted.dating, [open.start, open.end]);
        for region in core.regions_of(&open, posted, self.index)? {
            self.for_each(region, |posting| {
                if open.contains(&posting.date) {
                    sums.add(posting.place, posting.code, posting.amount);
                }
            })?;
        }
        Ok(())
    }

    fn add_days_before(&mut self, to: Day, sums: &mut Sums<'_>) -> Result<(), ReadFault> {
        match self.add_corrected_balances(to, sums.by_group) {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            // A close can have made a period file needless that has a recorded balance.
            Err(fault) if fault.lacks_file() => sums.by_group.clear(),
            Err(fault) => return Err(fault),
        }
        let closed_to = to.min(self.open);
        if closed_to > Day::FIRST {
            for (place, &account) in self.wanted.accounts.numbers().iter().enumerate() {
                self.view.check_deadline()?;
                sums.add(place, 0, self.view.core.closed_balance(account, closed_to)?);
            }
        }
        self.add_days(closed_to..to, sums)
    }

    /// Adds the balances before the day `to`: those that were recorded when it began, corrected by the strays. Adds nothing and returns
    /// false if the strays are unknown, or if stored sums cost less.
    fn add_corrected_balances(&mut self, to: Day, sums: &mut GroupSums) -> Result<bool, ReadFault> {
        let (view, core, index) = (self.view, &*self.view.core, self.index);
        if to <= self.open {
            return Ok(false);
        }
        let closed = (Bound::Unbounded, Bound::Excluded(self.open));
        let Some(closed_days) = core.own_days(closed, DaysAt::Index(index))? else {
            return Ok(false);
        };
        let end = core.last_entry_before(self.wanted.dating, to, index)?;
        // In books that were imported and then closed, all closed transfers are strays.
        if closed_days.iter().any(|(_, [_, last])| *last > end) {
            return Ok(false);
        }
        core.add_balances(end, self.wanted.accounts, sums, &|| view.check_deadline())?;
        self.for_each(Region::strays([0, end], &(to..)), |early| {
            if early.date >= to {
                let sum = sums.of(early.place);
                *sum = without(*sum, early.amount);
            }
        })?;
        self.for_each(Region::strays([end, index], &(..to)), |late| {
            if late.date < to {
                add(sums.of(late.place), late.amount);
            }
        })?;
        Ok(true)
    }

    fn for_each(
        &mut self,
        region: Region,
        each: impl FnMut(AccountPosting),
    ) -> Result<(), ReadFault> {
        let (view, core) = (self.view, &*self.view.core);
        let proceed = || {
            view.check_deadline()
                .and_then(|()| core.narrow_gap_of_days())
        };
        self.movements
            .for_each(core, self.wanted, region, &proceed, each)
    }
}
