//! Reads a list of transfers part by part. A scan keeps only its place, so each part can come from another
//! [`Reading`], even on another node.

use std::ops::RangeInclusive;
use std::sync::Arc;

use quorate_machine::Position;
use quorate_machine::day::Day;

use super::by_date::{ByDate, DatePlace};
use super::calendars::Calendars;
use super::part::{ListScope, Part};
use super::plan::ListPlan;
use super::query::{Listed, TransferQuery};
use super::sources::Source;
use crate::state::read::TransferRow;
use crate::state::read::ledger::ledgers::ledger_of;
use crate::state::read::ledger::steps::PaymentSteps;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// Maximum number of transfers that are compared for one part. It can therefore be short or empty although more follow.
const SCAN_MAX: usize = 10_000;

/// Tells whether a client may see a transfer.
pub type Visibility = Arc<dyn Fn(&TransferRow) -> bool + Send + Sync>;

/// A list of transfers, and the place in it.
#[derive(Clone)]
pub struct TransferScan {
    query: Arc<TransferQuery>,
    is_seen: Visibility,
    plan: Arc<ListPlan>,
    calendars: Calendars,
    /// Set if the list is sorted by date instead of by position.
    by_date: Option<ByDate>,
    /// The next part begins after this position.
    pub after: Option<Position>,
}

impl Reading<'_> {
    /// Begins the list of the transfers up to the entry `last` that meet `query`.
    pub fn scan(
        &self,
        query: TransferQuery,
        last: u64,
        is_seen: Visibility,
    ) -> Result<TransferScan, ReadFault> {
        let first_day = query.dates.and_then(|dates| dates.from);
        let mut calendars = Calendars::new(query.zone, first_day, self.index);
        let (mut first, last) = self.entries_in_time(&query, last)?.into_inner();
        let mut calendar = None;
        if query.dates.is_some() {
            let ledger = self.ledger_in(&query)?;
            if first_day.is_some() && query.recorded() == ListScope::Posted {
                let open_from = calendars.open_from(self.view, ledger.as_deref())?;
                first = first.max(open_from.map_or(0, |at| at.index));
            }
            calendar = ledger
                .map(|id| calendars.of(self.view, Some(&id)).cloned())
                .transpose()?;
        }
        let dating = calendar.as_ref().map(|calendar| &*calendar.days);
        Ok(TransferScan {
            plan: Arc::new(ListPlan::new(self, &query, dating, first..=last)?),
            query: Arc::new(query),
            is_seen,
            calendars,
            by_date: None,
            after: None,
        })
    }

    /// Log time never goes back, so its limits select consecutive entries.
    fn entries_in_time(
        &self,
        query: &TransferQuery,
        last: u64,
    ) -> Result<RangeInclusive<u64>, ReadFault> {
        let end = last.min(self.index) + 1;
        let since = |time_ns| {
            let first = self.entry_since(time_ns)?;
            Ok::<_, ReadFault>(first.map_or(end, |first| first.min(end)))
        };
        Ok(query.from_ns.map_or(Ok(0), since)?
            ..=query.to_ns.map_or(Ok(end), since)?.saturating_sub(1))
    }

    /// Returns the ledger to which `query` is limited.
    fn ledger_in(&self, query: &TransferQuery) -> Result<Option<String>, ReadFault> {
        if let (None, Some(id)) = (&query.ledger, &query.account)
            && let Some((_, fixed)) = self.find_account(id)?
        {
            return Ok(Some(
                ledger_of(self.core, &*self.core.read()?, &fixed)?
                    .fixed
                    .id
                    .clone(),
            ));
        }
        Ok(query.ledger.clone())
    }
}

impl TransferScan {
    /// Returns the list of `steps`, with the order and the time zone of this one.
    pub fn of_steps(self, steps: PaymentSteps) -> TransferScan {
        let query = TransferQuery {
            listed: Listed::Steps,
            order: self.query.order,
            zone: self.query.zone,
            ..TransferQuery::default()
        };
        let plan = ListPlan {
            entries: 0..=steps.positions.last().map_or(0, |last| last.index),
            complete_ns: steps.complete_ns.max(self.complete_ns().unwrap_or(0)),
            sources: vec![Source::Listed(steps.positions)],
        };
        TransferScan {
            query: Arc::new(query),
            plan: Arc::new(plan),
            after: None,
            ..self
        }
    }

    /// Returns the conditions of the list.
    pub fn query(&self) -> &TransferQuery {
        &self.query
    }

    /// Returns the log time from which on the list is complete. Returns `None` if nothing is missing.
    pub fn complete_ns(&self) -> Option<u64> {
        Some(self.plan.complete_ns).filter(|time_ns| *time_ns > self.query.from_ns.unwrap_or(0))
    }

    /// Returns the date of each of `rows`.
    pub fn dates(
        &mut self,
        reading: &Reading<'_>,
        rows: &[TransferRow],
    ) -> Result<Vec<Option<Day>>, ReadFault> {
        Ok(self.calendars.dates(reading.view, rows)?)
    }

    /// Sorts the rest after `place` by date. The query must have only an account and dates. Each `at_once` transfers
    /// cost a search, the first of which happens now.
    pub fn sort_by_date(
        &mut self,
        reading: &Reading<'_>,
        place: DatePlace,
        at_once: usize,
    ) -> Result<(), ReadFault> {
        let by_date = self.by_date.insert(ByDate {
            account: self.query.account.clone().unwrap_or_default(),
            zone: self.query.zone,
            to: self
                .query
                .dates
                .and_then(|dates| dates.to)
                .unwrap_or(Day::LAST),
            last: *self.plan.entries.end(),
            place,
            at_once,
            found: Arc::default(),
        });
        by_date.search(reading, &|| reading.check_deadline())
    }

    /// Returns the memory that the scan keeps between its parts, in bytes, as far as it grows with the ledger.
    pub fn memory_bytes(&self) -> usize {
        let listed = self.plan.sources.iter().map(|source| match source {
            Source::Listed(positions) => size_of_val(&positions[..]),
            Source::Accounts(numbers) => size_of_val(&numbers[..]),
            _ => 0,
        });
        let sorted = self
            .by_date
            .iter()
            .map(|by_date| size_of_val(&*by_date.found));
        listed.chain(sorted).sum()
    }

    /// Returns the place of a list that is sorted by date.
    pub fn date_place(&self) -> Option<DatePlace> {
        self.by_date.as_ref().map(|by_date| by_date.place)
    }

    /// Returns up to `limit` further transfers. The result ends before a transfer whose period file is missing. If that is
    /// the next transfer, the call fails.
    pub fn next(&mut self, reading: &Reading<'_>, limit: usize) -> Result<Part, ReadFault> {
        let mut rows = Vec::new();
        let (has_more, after) = match &mut self.by_date {
            Some(by_date) => (
                by_date.fill(reading, &mut rows, limit)?,
                by_date.place.after,
            ),
            None => (self.fill(reading, &mut rows, limit)?, self.after),
        };
        let more = if has_more { after } else { None };
        Ok(Part {
            rows,
            more,
            complete_ns: self.plan.complete_ns,
        })
    }

    /// Adds the next transfers to `found`, and returns whether more can follow.
    fn fill(
        &mut self,
        reading: &Reading<'_>,
        found: &mut Vec<TransferRow>,
        limit: usize,
    ) -> Result<bool, ReadFault> {
        let (query, mut compared) = (Arc::clone(&self.query), 0);
        while compared < SCAN_MAX {
            // One more transfer shows whether any follows a full part. Rows beyond that are built in vain, so the share of the matches
            // so far decides how many are read, but their number at most doubles.
            let missing = limit + 1 - found.len();
            let likely = missing.saturating_mul(compared) / found.len().max(1);
            let count = likely.min(compared).max(missing).min(SCAN_MAX - compared);
            let Part { rows, more, .. } =
                self.plan.candidates(reading, &query, self.after, count)?;
            let is_short = rows.len() < count;
            compared += rows.len();

            let matches = query.retain(reading, &mut self.calendars, &*self.is_seen, rows)?;
            for row in matches {
                let needs_file = query.needs_file(&row);
                if found.len() == limit || (needs_file && !found.is_empty()) {
                    return Ok(true);
                }
                if needs_file && let Some(archived) = row.archived {
                    return Err(ReadFault::Archived(archived));
                }
                self.after = Some(row.position);
                found.push(row);
            }

            self.after = more.or(self.after);
            // A short part that continues has cost a large part of the journal.
            if more.is_none() || is_short {
                return Ok(more.is_some());
            }
        }
        Ok(true)
    }

    /// Fails if the rest of the list needs a period file that is missing.
    pub fn check_files(&self, reading: &Reading<'_>) -> Result<(), ReadFault> {
        let mut missing = reading.view.periods();
        missing.retain(|period| reading.view.period_path(period).is_none());
        for period in missing {
            let (mut scan, entries) = (self.clone(), period.after + 1..=period.last);
            scan.by_date = None;
            let order = self.query.order;
            scan.after = order.last(scan.after.into_iter().chain(order.before(&entries)));
            while scan.after.is_some_and(|at| !order.is_beyond(at, &entries)) {
                let found = scan.next(reading, 1)?;
                if found.more.is_none() || !found.rows.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }
}
