//! Sums over the transfers of a period. Closed days come from their stored sums, and all others from
//! the transfers, as far as a [`DayWindow`] cannot spare them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;
use std::sync::Arc;

use quorate_machine::Balance;
use quorate_machine::closes::{DaySum, Opening, sum_key};
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::position::end_of;
use quorate_machine::store::parse_row;
use quorate_machine::zone::Zone;

use super::movements::{Days, Movements, Unread, add};
use super::strays::DayWindow;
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
    /// The windows so far, by the log times of their bounds. Ledgers with the same days share one.
    windows: BTreeMap<[u64; 2], Option<DayWindow>>,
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
            windows: BTreeMap::new(),
            sums: Sums {
                code,
                by_account: BTreeMap::new(),
                by_code: (!matches!(span, Span::Before { .. })).then(BTreeMap::new),
            },
        }
    }

    /// Returns the sum for each of `accounts`, which come with their ledgers.
    pub fn read(
        &mut self,
        view: &View,
        accounts: &[(AccountNumber, LedgerNumber)],
    ) -> Result<Vec<Balance>, ReadFault> {
        let core = &*view.core;
        match self.span {
            Span::Before { to, zone } => self.add_days(view, accounts, Day::FIRST..to, zone)?,
            Span::Dates { from, to, zone } => self.add_days(view, accounts, from..to, zone)?,
            Span::Since(time_ns) => {
                let index = view
                    .entry_since(time_ns)?
                    .value
                    .map_or(self.index, |first| first.saturating_sub(1));
                let unread = accounts.iter().map(|&(account, _)| Unread {
                    account,
                    carried: Vec::new(),
                    after: Some(end_of(index)),
                    last: u64::MAX,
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
        Ok(accounts
            .iter()
            .map(|(number, _)| sums.get(number).copied().unwrap_or_default())
            .collect())
    }

    fn add_days(
        &mut self,
        view: &View,
        accounts: &[(AccountNumber, LedgerNumber)],
        days: Range<Day>,
        zone: Option<Zone>,
    ) -> Result<(), ReadFault> {
        let mut of_ledgers = BTreeMap::<_, Vec<_>>::new();
        for &(account, ledger) in accounts {
            of_ledgers.entry(ledger).or_default().push(account);
        }
        for (ledger, numbers) in of_ledgers {
            let calendar = self.calendar(&view.core, ledger, zone)?;
            self.add_days_of_ledger(view, &calendar, &numbers, days.clone())?;
        }
        Ok(())
    }

    fn add_days_of_ledger(
        &mut self,
        view: &View,
        Calendar { dating, open }: &Calendar,
        numbers: &[AccountNumber],
        days: Range<Day>,
    ) -> Result<(), ReadFault> {
        let (core, in_time) = (&*view.core, || view.check_deadline());
        let (mut openings, mut unread) = (Vec::new(), Vec::new());
        for &account in numbers {
            let opening = if *open > Day::FIRST {
                core.opening(account, *open)?
            } else {
                None
            };
            openings.extend(opening.map(|opening| (account, opening)));
            if *open < days.end {
                unread.push(core.unread(account, opening)?);
            }
        }
        if !unread.is_empty() && !days.is_empty() {
            let is_balance = matches!(self.span, Span::Before { .. });
            let bounds = [days.start, days.end].map(|day| dating.start_ns(day));
            let window = match self.windows.entry(bounds) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) if is_balance => {
                    new.insert(DayWindow::before(core, dating, days.end, self.index)?)
                }
                Entry::Vacant(new) => new.insert(DayWindow::of(
                    core,
                    dating,
                    days.clone(),
                    self.index,
                    false,
                )?),
            };
            match window {
                Some(window) if is_balance => {
                    let end = (&**dating, days.end);
                    let found =
                        window.balances(core, end, &unread, &mut self.movements, &in_time)?;
                    if let Some(balances) = found {
                        for (&account, balance) in numbers.iter().zip(balances) {
                            self.sums.add(account, 0, balance);
                        }
                        return Ok(());
                    }
                }
                Some(window) => unread = window.narrow(core, &unread, &in_time)?.unwrap_or(unread),
                None => {}
            }
            let proceed = || in_time().and_then(|()| core.narrow_gap_of_days());
            self.movements
                .for_each(core, unread, &proceed, |movement| {
                    if days.contains(&movement.date(dating)) {
                        self.sums
                            .add(movement.account, movement.code, movement.amount);
                    }
                })?;
        }
        for (account, opening) in openings {
            self.add_closed(view, account, opening, days.start..days.end.min(*open))?;
        }
        Ok(())
    }

    /// Adds the closed `days` of an account, whose last close has this `opening`.
    fn add_closed(
        &mut self,
        view: &View,
        account: AccountNumber,
        opening: Opening,
        days: Range<Day>,
    ) -> Result<(), ReadFault> {
        let balance = match self.span {
            Span::Before { .. } if opening.before <= days.end => opening.balance,
            Span::Before { .. } => {
                let [from, to] = [Day::FIRST, days.end].map(|day| sum_key(account, day, 0));
                let last: Option<DaySum> = view.core.last_row(&from, &to)?;
                last.map(|last| last.running).unwrap_or_default()
            }
            _ => return self.add_stored(view, account, days.start, days.end),
        };
        self.sums.add(account, 0, balance);
        Ok(())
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
        ledger: LedgerNumber,
        zone: Option<Zone>,
    ) -> Result<Calendar, ReadFault> {
        Ok(match self.calendars.entry(ledger) {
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
        })
    }
}
