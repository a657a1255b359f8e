//! Reads a list of transfers part by part. A scan keeps only its place, so each part can come from another
//! [`Reading`], even on another node.

use std::ops::RangeInclusive;
use std::sync::Arc;

use quorate_machine::day::Day;
use quorate_machine::{Balance, Fault, Position};

use super::by_date::{ByDate, DatePlace};
use super::calendars::Calendars;
use super::movements::Proceed;
use super::plan::Plan;
use super::query::{Listed, Side, TransferQuery};
use super::reading::Reading;
use super::search::{Part, Recorded};
use super::sources::Source;
use super::steps::PaymentSteps;
use super::{Order, TransferRow, ledger_of};

/// Maximum number of transfers that are compared for one part. It can therefore be short or empty although more follow.
const SCAN_MAX: usize = 10_000;

/// Tells whether a client may see a transfer.
pub type Visibility = Arc<dyn Fn(&TransferRow) -> bool + Send + Sync>;

/// A list of transfers, and the place in it.
#[derive(Clone)]
pub struct TransferScan {
    query: Arc<TransferQuery>,
    is_seen: Visibility,
    plan: Arc<Plan>,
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
    ) -> Result<TransferScan, Fault> {
        let first_day = query.dates.and_then(|dates| dates.from);
        // A later close must not change which transfers the list has.
        let last_close = if query.dates.is_some() {
            self.index
        } else {
            u64::MAX
        };
        let mut calendars = Calendars::new(query.zone, first_day, last_close);
        let (mut first, last) = self.entries_in_time(&query, last)?.into_inner();
        if first_day.is_some() && query.recorded() == Recorded::Posted {
            let open_from = calendars.open_from(self.view, self.ledger_in(&query)?.as_deref())?;
            first = first.max(open_from.map_or(0, |at| at.index));
        }
        Ok(TransferScan {
            plan: Arc::new(Plan::new(self, &query, first..=last)?),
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
    ) -> Result<RangeInclusive<u64>, Fault> {
        let end = last.min(self.index) + 1;
        let since = |time_ns| {
            Ok::<_, Fault>(
                self.view
                    .entry_since(time_ns)?
                    .value
                    .map_or(end, |first| first.min(end)),
            )
        };
        Ok(query.from_ns.map_or(Ok(0), since)?
            ..=query.to_ns.map_or(Ok(end), since)?.saturating_sub(1))
    }

    /// Returns the ledger to which `query` is limited.
    fn ledger_in(&self, query: &TransferQuery) -> Result<Option<String>, Fault> {
        if let (None, Some(id)) = (&query.ledger, &query.account)
            && let Some((_, fixed)) = self.find_account(id)?
        {
            return Ok(Some(
                ledger_of(self.core, &*self.core.read()?, &fixed)?.fixed.id,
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
        let plan = Plan {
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
    ) -> Result<Vec<Option<Day>>, Fault> {
        self.calendars.dates(reading.view, rows)
    }

    /// Sorts the rest after `place` by date. The query must have only an account and dates. Each `at_once` transfers
    /// cost a search, the first of which happens now.
    pub fn sort_by_date<E: From<Fault>>(
        &mut self,
        reading: &Reading<'_>,
        place: DatePlace,
        at_once: usize,
        proceed: Proceed<'_, E>,
    ) -> Result<(), E> {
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
        by_date.search(reading, proceed)
    }

    /// Returns the place of a list that is sorted by date.
    pub fn date_place(&self) -> Option<DatePlace> {
        self.by_date.as_ref().map(|by_date| by_date.place)
    }

    /// Returns up to `limit` further transfers. The result ends before a transfer whose period file is missing. If that is
    /// the next transfer, the call fails.
    pub fn next(&mut self, reading: &Reading<'_>, limit: usize) -> Result<Part, Fault> {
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
    ) -> Result<bool, Fault> {
        let (query, mut compared) = (Arc::clone(&self.query), 0);
        while compared < SCAN_MAX {
            // One more transfer shows whether any follows a full part. If many are skipped, more and more are read at once.
            let count = (limit + 1).max(compared).min(SCAN_MAX - compared);
            let Part { rows, more, .. } =
                self.plan.candidates(reading, &query, self.after, count)?;
            let is_short = rows.len() < count;
            let last = rows.last().filter(|row| row.archived.is_none());
            let balance = last
                .zip(query.account.as_ref())
                .map(|(row, id)| *row.balance_of(id));
            compared += rows.len();

            let matches = query.retain(reading, &mut self.calendars, &*self.is_seen, rows)?;
            let has_matches = !matches.is_empty();
            for row in matches {
                let needs_file = query.needs_file(&row);
                if found.len() == limit || (needs_file && !found.is_empty()) {
                    return Ok(true);
                }
                if needs_file && let Some(archived) = row.archived {
                    return Err((*archived).into());
                }
                self.after = Some(row.position);
                found.push(row);
            }

            self.after = more.or(self.after);
            // A short part that continues has cost a large part of the journal.
            if more.is_none() || is_short {
                return Ok(more.is_some());
            }
            if !has_matches
                && let Some(balance) = balance
                && !self.skip_other_side(reading, balance)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Skips the transfers up to the next one on the requested side. `balance` is that of the account after the last
    /// transfer that was read. The balances show which entry changed the total of this side, so the transfers between need not be
    /// read. Returns false if no further transfer is on this side.
    fn skip_other_side(&mut self, reading: &Reading<'_>, balance: Balance) -> Result<bool, Fault> {
        let TransferQuery {
            account,
            side,
            order,
            ..
        } = &*self.query;
        // The candidates of another source need not have the account, and the balances do not show holds.
        let (Some(account), [Source::Accounts(_)], Recorded::Posted) =
            (account, &self.plan.sources[..], self.query.recorded())
        else {
            return Ok(true);
        };
        let total: fn(&Balance) -> u128 = match side {
            Side::Debit => |balance| balance.debits,
            Side::Credit => |balance| balance.credits,
            Side::Any => return Ok(true),
        };
        let wanted = match order {
            Order::Ascending => total(&balance).checked_add(1),
            // The next transfer on this side is the one that led to the present total.
            Order::Descending => Some(total(&balance)).filter(|total| *total > 0),
        };
        let Some(wanted) = wanted else {
            return Ok(false);
        };
        match reading
            .view
            .entry_reaching(account, |balance| total(balance) >= wanted)
        {
            Ok(Some(index)) => self.skip_to(&(index..=index)),
            Ok(None) => return Ok(false),
            // The search has met a missing file, which this list may not need.
            Err(fault) if fault.archived.is_some() => {}
            Err(fault) => return Err(fault),
        }
        Ok(true)
    }

    fn skip_to(&mut self, entries: &RangeInclusive<u64>) {
        let order = self.query.order;
        self.after = order.last(self.after.into_iter().chain(order.before(entries)));
    }

    /// Fails if the rest of the list needs a period file that is missing.
    pub fn check_files(&self, reading: &Reading<'_>) -> Result<(), Fault> {
        let mut missing = reading.view.periods();
        missing.retain(|period| reading.view.period_path(period).is_none());
        for period in missing {
            let (mut scan, entries) = (self.clone(), period.after + 1..=period.last);
            scan.by_date = None;
            scan.skip_to(&entries);
            while scan
                .after
                .is_some_and(|at| !self.query.order.is_beyond(at, &entries))
            {
                let found = scan.next(reading, 1)?;
                if found.more.is_none() || !found.rows.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }
}
