//! Reads the closes of a ledger, and adds up the transfers of a new one: see
//! [`quorate_machine::closes`].

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_machine::closes::{
    Boundary, Close, ClosedRow, DaySum, LedgerZone, Opening, boundary_key, close_key, days_key,
    zone_key,
};
use quorate_machine::dating::Dating;
use quorate_machine::day::{Day, DayStart};
use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::store::parse_row;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Fault, Position};

use super::movements::{AccountPosting, Movements, Wanted};
use crate::state::core::Core;
use crate::state::memory::closes::Closes;
use crate::state::memory::live::Live;
use crate::state::read::View;
use crate::state::read::group_sums::add;
use crate::state::read::indexes::account_ids::IdRange;
use crate::state::read::indexes::dated::DaysAt;
use crate::state::read::indexes::regions::Region;
use crate::state::read::places::Places;
use crate::state::read::reading::Reading;
use crate::state::read_fault::{Proceed, ReadFault};

/// Approximate limit for the sums and the open transfers that are in memory at once. Only a single account can have more.
const TALLIED_MAX: usize = if cfg!(test) { 12 } else { 1 << 19 };
/// Number of positions in a [`ClosedRow::Carried`].
const CARRIED_PER_ROW: usize = if cfg!(test) { 2 } else { 128 };

/// The results of a close for some accounts.
#[derive(Debug, Default)]
pub struct ClosedPart {
    /// The rows that are not stored yet.
    pub rows: Vec<(AccountNumber, ClosedRow)>,
    /// The oldest transfer of these accounts that was open at the close.
    pub first_open: Option<Position>,
    /// The place where the next part begins, if more accounts may follow.
    pub more: Option<ClosePlace>,
}

/// The beginning of a later part of a close.
#[derive(Clone, Debug)]
pub struct ClosePlace {
    /// Id of the last account so far.
    after: String,
    /// Number of accounts that are likely to fit into the memory of a part.
    accounts: usize,
}

/// The transfers of an account that its previous opening lacks.
#[derive(Default)]
struct Tally {
    previous: Option<Opening>,
    closed: BTreeMap<(Day, u32), Balance>,
    last_closed: Option<Position>,
    open: Vec<Position>,
}

impl Tally {
    /// Adds a posting for the close of the days before `before`.
    fn add(&mut self, posting: &AccountPosting, before: Day) {
        // An earlier close has stored these days. So has an earlier attempt, if it has finished this account.
        if self
            .previous
            .is_some_and(|previous| posting.date < previous.before)
        {
            return;
        }
        if posting.date < before {
            let sum = self.closed.entry((posting.date, posting.code)).or_default();
            add(sum, posting.amount);
            self.last_closed = Some(posting.at);
        } else {
            self.open.push(posting.at);
        }
    }

    fn len(&self) -> usize {
        self.closed.len() + self.open.len()
    }

    fn into_rows(mut self, before: Day) -> Vec<ClosedRow> {
        let Some(last) = self.last_closed else {
            return Vec::new();
        };
        let last = self
            .previous
            .map_or(last, |previous| previous.last.max(last));
        let mut running = self
            .previous
            .map(|previous| previous.balance)
            .unwrap_or_default();
        let mut rows = Vec::new();
        for ((day, code), own) in self.closed {
            add(&mut running, own);
            rows.push(ClosedRow::Sum(DaySum {
                day,
                code,
                own,
                running,
            }));
        }
        self.open.retain(|at| *at < last);
        let mut pages = 0;
        for positions in self.open.chunks(CARRIED_PER_ROW) {
            rows.push(ClosedRow::Carried {
                before,
                page: pages,
                positions: positions.to_vec(),
            });
            pages += 1;
        }
        rows.push(ClosedRow::Opening(Opening {
            before,
            balance: running,
            last,
            pages,
        }));
        rows
    }
}

impl View {
    /// Returns the closes of the ledger `id`, if it exists.
    pub fn closes(&self, id: &str) -> Result<Option<Closes>, Fault> {
        let number = self.core.read()?.ledger_numbers.get(id).copied();
        number.map(|number| self.core.closes(number)).transpose()
    }

    /// Adds up the accounts from `place` on for `close`, one of `closes`. All earlier closes must be complete.
    pub fn add_up_close<E: From<ReadFault> + From<Fault>>(
        &self,
        closes: &Closes,
        close: &Close,
        place: Option<&ClosePlace>,
        proceed: Proceed<'_, E>,
    ) -> Result<ClosedPart, E> {
        let core = &self.core;
        // A tally is several times as large as a sum.
        let limit_max = (core.tuning.report_accounts / 4).max(2);
        let limit = place.map_or(limit_max, |place| place.accounts.min(limit_max));
        let mut listed = core.listed_accounts(IdRange {
            ledger: Some(closes.ledger),
            after: place.map(|place| &*place.after),
            limit,
            ..IdRange::default()
        })?;
        let numbers = Vec::from_iter(listed.iter().map(|(_, number)| *number));
        let mut tallies = Vec::with_capacity(numbers.len());
        for &account in &numbers {
            tallies.push(Tally {
                previous: core.opening(account, close.before)?,
                ..Tally::default()
            });
        }
        let wanted = Wanted {
            accounts: &Places::new(&numbers),
            dating: &closes.days,
            closed: closes
                .all
                .iter()
                .rfind(|earlier| earlier.before < close.before),
        };
        let (region, mut tallied) = (Region::whole([0, close.index]), 0);
        // A closed date cannot change, and an open one stays open.
        let mut movements = Movements::new(close.index, Some(DaysAt::Latest));
        movements.for_each(core, wanted, region, proceed, |posting| {
            let Some(tally) = tallies.get_mut(posting.place) else {
                return;
            };
            tallied -= tally.len();
            tally.add(&posting, close.before);
            tallied += tally.len();
            // The last accounts are left to the next part.
            while tallied > TALLIED_MAX && tallies.len() > 1 {
                tallied -= tallies.pop().map_or(0, |last| last.len());
            }
        })?;
        let has_more = listed.len() == limit || tallies.len() < listed.len();
        listed.truncate(tallies.len());
        let more = listed
            .pop()
            .filter(|_| has_more)
            .map(|(after, _)| ClosePlace {
                after,
                accounts: 2 * tallies.len(),
            });
        let first_open = tallies.iter().filter_map(|tally| tally.open.first());
        let first_open = first_open.copied().min();
        let rows = numbers
            .into_iter()
            .zip(tallies)
            .flat_map(|(account, tally)| {
                let rows = tally.into_rows(close.before).into_iter();
                rows.map(move |row| (account, row))
            });
        Ok(ClosedPart {
            rows: rows.collect(),
            first_open,
            more,
        })
    }

    /// Fails if a new close of the days before `before` would need a period file that is missing.
    pub fn check_close(&self, closes: &Closes, before: Day) -> Result<(), ReadFault> {
        let proceed = &|| self.check_deadline();
        let open_from = closes.all.iter().rev().find_map(|close| close.open_from);
        let Some(index) = self.last_missing(open_from.map_or(0, |first| first.index))? else {
            return Ok(());
        };
        // The files may have only other ledgers, closed transfers, or transfers without metadata.
        let trial = Close {
            before,
            time_zone: closes.days.zone().name().to_owned(),
            index,
            open_from: None,
        };
        let mut place = None;
        loop {
            let part = self.add_up_close(closes, &trial, place.as_ref(), proceed)?;
            place = part.more;
            if place.is_none() {
                return Ok(());
            }
            proceed()?;
        }
    }

    /// Returns the last log index whose period file is missing, unless it is before `first`.
    fn last_missing(&self, first: u64) -> Result<Option<u64>, ReadFault> {
        for period in self.periods().iter().rev() {
            if period.last >= first && self.find_period(period)?.is_none() {
                return Ok(Some(period.last));
            }
        }
        Ok(None)
    }
}

impl Reading<'_> {
    /// Returns the closes of the ledger `id`, if it exists.
    pub fn closes(&self, id: &str) -> Result<Option<Closes>, Fault> {
        let existing = self.ledger(id)?.and(self.view.closes(id)?);
        Ok(existing.map(|closes| closes.until(self.index)))
    }

    /// Returns the name of the time zone of the ledger `id`, if that is fixed.
    pub fn time_zone(&self, id: &str) -> Result<Option<String>, Fault> {
        let live = self.core.read()?;
        let Some(&ledger) = live.ledger_numbers.get(id) else {
            return Ok(None);
        };
        let zone = self.core.ledger_zone(&live, ledger)?;
        Ok(zone
            .filter(|zone| zone.index <= self.index)
            .map(|zone| zone.name))
    }
}

fn unknown_zone(name: &str) -> Fault {
    Fault::new(format!("the time zone {name} needs a newer version"))
}

impl Core {
    /// Returns the time zone that a ledger got on its own, or else with its first close.
    pub(crate) fn ledger_zone(
        &self,
        live: &Live,
        ledger: LedgerNumber,
    ) -> Result<Option<LedgerZone>, Fault> {
        if let Some(row) = self.auxiliary_row(live, &zone_key(ledger))? {
            return parse_row(&row).map(Some);
        }
        // Most ledgers without that row have no close either, and a look-up costs far less than a cursor.
        if self.auxiliary_row(live, &boundary_key(ledger))?.is_none() {
            return Ok(None);
        }
        let [from, to] = [Day::FIRST, Day::LAST].map(|day| close_key(ledger, day));
        let first = self.auxiliary_rows(live, &from, &to, 1)?.pop();
        let first: Option<Close> = first.map(|(_, row)| parse_row(&row)).transpose()?;
        Ok(first.map(|first| LedgerZone {
            name: first.time_zone,
            index: first.index,
        }))
    }

    pub(crate) fn closes(&self, ledger: LedgerNumber) -> Result<Closes, Fault> {
        let live = self.read()?;
        let mut closes = Closes {
            ledger,
            created_ns: live
                .ledger(ledger)
                .map_or(0, |found| found.fixed.created_ns),
            days: Arc::default(),
            zone_since: None,
            all: Arc::default(),
            index: live.index,
        };
        let boundary = self.auxiliary_row(&live, &boundary_key(ledger))?;
        let last: Option<Boundary> = boundary.as_deref().map(parse_row).transpose()?;
        if let Some(known) = last.and_then(|last| self.closes.lock().get(ledger, last.before)) {
            return Ok(Closes {
                index: live.index,
                ..known
            });
        }
        if let Some(LedgerZone { name, index }) = self.ledger_zone(&live, ledger)? {
            let zone = Zone::parse(&name).ok_or_else(|| unknown_zone(&name))?;
            (closes.days, closes.zone_since) = (Arc::new(Dating::new(zone)), Some(index));
        }
        let Some(last) = last else {
            return Ok(closes);
        };
        let [from, to] = [Day::FIRST, Day::LAST].map(|day| close_key(ledger, day));
        let rows = self.auxiliary_rows(&live, &from, &to, usize::MAX)?;
        drop(live);
        closes.all = rows
            .iter()
            .map(|(_, row)| parse_row(row))
            .collect::<Result<_, _>>()?;
        closes.days = Arc::new(self.closed_days(&closes, last)?);
        self.closes.lock().offer(&closes);
        Ok(closes)
    }

    fn closed_days(&self, closes: &Closes, last: Boundary) -> Result<Dating, Fault> {
        let mut days = Dating::new(closes.days.zone());
        for &Close { before, .. } in &*closes.all {
            let stored = self.auxiliary_row(&*self.read()?, &days_key(closes.ledger, before))?;
            let starts: Vec<DayStart> = match stored {
                Some(stored) => parse_row(&stored)?,
                None => self.unstored_days(closes, &days, before, last)?,
            };
            days.fix(starts);
        }
        Ok(days)
    }
}
