//! Finds the transfers of a list, part by part.
//!
//! All lists are in the order of the log time, and begin directly at the requested time. Long runs of transfers on the other side of the account are skipped, because the balances show where they end.
//! For a code or a date, the node must read the transfers one by one. The node reads at most [`SCAN_MAX`] transfers for one page. A page can
//! therefore be short or empty even if more transfers match.

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::sync::Arc;

use quorate_machine::calendar::rfc3339;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use quorate_machine::{Balance, Fault, FaultKind, Position, metadata};
use quorate_storage::state::{
    At, Order, Part, PaymentSteps, Query, Recorded, Source, Stretch, TransferRow, View,
};

use crate::access::Caller;
use crate::app::blocking;
use crate::core::{Params, Result};
use crate::ledger::calendars::Calendars;
use crate::ledger::narrowing::Narrowing;
use crate::ledger::transfer_row::{Status, is_seen};

/// Maximum number of transfers that the node reads for one page.
const SCAN_MAX: usize = 10_000;
/// Number of transfers that a reader of a whole list takes at once.
pub const ROWS: usize = 1000;

/// Reads the next transfers of `scan` on a thread for blocking work.
pub async fn step(mut scan: Scan, limit: usize) -> Result<(Scan, Option<Found>)> {
    blocking(move || {
        let found = scan.next(limit)?;
        Ok((scan, found))
    })
    .await
}

/// Tells whether the account must be the debit account or the credit account of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The transfer debits the account.
    Debit,
    /// The transfer credits the account.
    Credit,
    /// The transfer debits or credits the account.
    Any,
}

/// The filter of a list of transfers.
#[derive(Clone, Debug)]
pub struct Filter {
    /// Id of the account. Empty if the list has the transfers of all accounts.
    pub account: String,
    /// Order of the list.
    pub order: Order,
    /// Required side of the account in each transfer.
    pub side: Side,
    /// Required code of the transfers. `None` accepts every code.
    pub code: Option<u32>,
    /// Minimum log time of the transfers, in nanoseconds since 1970.
    pub from: Option<u64>,
    /// Upper limit on the log time of the transfers, in nanoseconds since 1970. The limit itself is excluded.
    pub to: Option<u64>,
}

impl Filter {
    /// Returns the filter that accepts every transfer.
    pub fn all(order: Order) -> Filter {
        Filter {
            account: String::new(),
            order,
            side: Side::Any,
            code: None,
            from: None,
            to: None,
        }
    }

    /// Decides whether a transfer belongs to a list that shows the state at log index `pin`. Transfers are read in the order of
    /// their log index, and this is also the order of their log time. The scan can therefore end at the first transfer beyond the
    /// requested range.
    fn fate(&self, row: &TransferRow, pin: u64) -> Fate {
        let late = row.position.index > pin || self.to.is_some_and(|to| row.time_ns >= to);
        let early = self.from.is_some_and(|from| row.time_ns < from);
        match self.order {
            Order::Ascending if late => return Fate::End,
            Order::Descending if early => return Fate::End,
            _ if late || early => return Fate::Skip,
            _ => {}
        }
        let (debits, credits) = (
            row.debit_account == self.account,
            row.credit_account == self.account,
        );
        let side = match self.side {
            Side::Debit => debits,
            Side::Credit => credits,
            Side::Any => debits || credits || self.account.is_empty(),
        };
        match side && self.code.is_none_or(|code| code == row.code) {
            true => Fate::Keep,
            false => Fate::Skip,
        }
    }
}

/// The conditions of a search.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Search {
    /// Set if the list has the open holds instead of the posted transfers.
    pub is_held: bool,
    /// Id of the ledger.
    pub ledger: Option<String>,
    /// Required pairs of metadata, as a canonical JSON object. Empty if there are none.
    pub metadata: String,
}

impl Search {
    /// Reads the conditions, and checks that they fit to `filter`. Takes the status out of `narrowing` if
    /// the lists of an account can serve it.
    pub fn read(params: &mut Params<'_>, filter: &Filter, narrowing: &mut Narrowing) -> Search {
        let (has_account, has_only_status) =
            (!filter.account.is_empty(), narrowing.has_only_status());
        let is_served = |status: &mut Status| {
            *status == Status::Posted
                || (*status == Status::Held && has_account && filter.order == Order::Ascending)
        };
        let status = narrowing
            .status
            .take_if(|status| has_only_status && is_served(status));
        let search = Search {
            is_held: status == Some(Status::Held),
            ledger: params.id("ledger").map(Cow::into_owned),
            metadata: params.metadata(),
        };
        if !has_account && search == Search::default() && *narrowing == Narrowing::default() {
            params.wrong(
                "account",
                "\"account\" is missing: transfers are listed by account, ledger or metadata.NAME",
            );
        }
        if !has_account && filter.side != Side::Any {
            params.wrong("side", "\"side\" needs an \"account\"");
        }
        search
    }

    /// Returns whether `row` has the metadata, or may have it in its missing period file.
    fn has_metadata(&self, row: &TransferRow) -> bool {
        let has = |pair| metadata::pairs(&row.metadata).any(|own| own == pair);
        row.lacks_metadata || metadata::pairs(&self.metadata).all(has)
    }
}

/// Limits for the dates of the transfers.
#[derive(Clone, Debug)]
pub struct Days {
    /// The first day.
    pub from: Option<String>,
    /// The day after the last one.
    pub to: Option<String>,
}

impl Days {
    /// Returns whether `row` is within the limits, or may be with its unknown metadata.
    fn contain(&self, row: &TransferRow, zone: Zone) -> bool {
        let date = &*zone.date_of(&row.metadata, row.time_ns).to_string();
        let is_within = self.from.as_deref().is_none_or(|from| from <= date)
            && self.to.as_deref().is_none_or(|to| date < to);
        is_within || row.lacks_metadata
    }
}

/// The transfers that a scan compares with its conditions.
#[derive(Clone)]
enum Candidates {
    /// Transfers that moved money.
    Posted,
    /// The open holds of the account.
    OpenHolds,
    /// Transfers with the wanted metadata, including holds and voids.
    WithMetadata,
    /// The steps of some payments.
    Steps(Arc<PaymentSteps>),
    /// The transfers in the sources of a [`Narrowing`], which the first read finds.
    Narrowed(Option<Arc<[Source]>>),
}

/// Returns the position right before or right after all transfers of the log entry at `index`. A list in this order that
/// continues after the returned position begins with the transfers of this entry.
fn beside(order: Order, index: u64) -> Option<Position> {
    match order {
        Order::Ascending => index.checked_sub(1).map(|index| Position {
            index,
            record: u32::MAX,
        }),
        Order::Descending => Some(Position {
            index: index + 1,
            record: 0,
        }),
    }
}

enum Fate {
    Keep,
    Skip,
    /// Neither this transfer nor any transfer after it matches.
    End,
}

/// A scan of transfers.
#[derive(Clone)]
pub struct Scan {
    view: View,
    filter: Filter,
    search: Search,
    days: Option<Days>,
    calendars: Calendars,
    /// The posted transfers before this position have closed dates before `days`.
    open_from: Option<Position>,
    narrowing: Narrowing,
    candidates: Candidates,
    caller: Caller,
    pin: Option<u64>,
    after: Option<Position>,
    /// Log time from which on the list is complete, or 0.
    complete_ns: u64,
}

/// The result of one step of a scan.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// Transfers that match the filter.
    pub rows: Vec<TransferRow>,
    /// Position of the last transfer that was read. `None` if no further transfer can match.
    pub more: Option<Position>,
}

impl Scan {
    /// Creates a scan of the transfers that `filter` and `search` select and `caller` may see. To continue an earlier scan, the caller of
    /// this function passes its log index and its last position in `begin`. Otherwise, the scan begins at the first transfer and shows
    /// the current state.
    pub fn new(
        view: View,
        filter: Filter,
        search: Search,
        caller: Caller,
        begin: Option<(u64, Position)>,
    ) -> Scan {
        let candidates = if search.is_held {
            Candidates::OpenHolds
        } else {
            Candidates::Posted
        };
        Scan {
            view,
            filter,
            search,
            days: None,
            calendars: Calendars::default(),
            open_from: None,
            narrowing: Narrowing::default(),
            candidates,
            caller,
            pin: begin.map(|(pin, _)| pin),
            after: begin.map(|(_, after)| after),
            complete_ns: 0,
        }
    }

    /// Limits the scan to the transfers whose dates are within `days`. Dates are in `zone`, by default in
    /// that of the ledger of each transfer.
    pub fn within(mut self, days: Option<Days>, zone: Option<Zone>) -> Result<Scan, Fault> {
        let from = days
            .as_ref()
            .and_then(|days| Day::parse(days.from.as_deref()?));
        self.days = days;
        self.calendars = Calendars::new(zone, from);
        if from.is_some() {
            let ledger = match &self.search.ledger {
                Some(ledger) => Some(ledger.clone()),
                None => self
                    .view
                    .account(self.account())?
                    .value
                    .map(|account| account.ledger),
            };
            self.open_from = self.calendars.open_from(&self.view, ledger.as_deref())?;
        }
        Ok(self)
    }

    /// Adds further conditions.
    pub fn narrowed(self, narrowing: Narrowing) -> Scan {
        if narrowing == Narrowing::default() {
            return self;
        }
        Scan {
            narrowing,
            candidates: Candidates::Narrowed(None),
            ..self
        }
    }

    /// Returns the date of each of `rows`. It may wait for the disk.
    pub fn dates(&self, rows: &[TransferRow]) -> Result<Vec<Day>, Fault> {
        let mut calendars = self.calendars.clone();
        let mut dates = Vec::with_capacity(rows.len());
        for row in rows {
            let zone = calendars.of(&self.view, row.ledger.as_deref())?.zone;
            dates.push(zone.date_of(&row.metadata, row.time_ns));
        }
        Ok(dates)
    }

    /// Returns the one of `positions` that comes last in this list.
    pub fn last_of(&self, positions: impl Iterator<Item = Position>) -> Option<Position> {
        match self.filter.order {
            Order::Ascending => positions.max(),
            Order::Descending => positions.min(),
        }
    }

    /// Skips the transfers up to the position `after`.
    pub fn continue_after(&mut self, after: Position) {
        self.after = Some(after);
    }

    /// Returns a scan from the beginning of this search by metadata that also finds holds and voids.
    pub fn with_holds(&self) -> Scan {
        let mut scan = Scan {
            after: None,
            ..self.clone()
        };
        if !self.search.is_held {
            scan.candidates = Candidates::WithMetadata;
        }
        scan
    }

    /// Replaces the conditions with `steps`, which were found at the log index `pin`.
    pub fn of_steps(self, steps: PaymentSteps, pin: u64) -> Scan {
        Scan {
            filter: Filter::all(self.filter.order),
            search: Search::default(),
            days: None,
            candidates: Candidates::Steps(Arc::new(steps)),
            ..self.pinned(pin)
        }
    }

    /// Makes the scan show the state at the log index `pin`.
    pub fn pinned(&self, pin: u64) -> Scan {
        Scan {
            pin: Some(pin),
            ..self.clone()
        }
    }

    /// Returns the state that the scan reads.
    pub fn view(&self) -> &View {
        &self.view
    }

    /// Returns whether the list has only open holds.
    pub fn is_of_open_holds(&self) -> bool {
        matches!(self.candidates, Candidates::OpenHolds)
            || self.narrowing.status == Some(Status::Held)
    }

    /// Returns the log time from which on the list is complete. Returns `None` if nothing is missing.
    pub fn complete_ns(&self) -> Option<u64> {
        Some(self.complete_ns).filter(|time_ns| *time_ns > self.filter.from.unwrap_or(0))
    }

    /// Returns [`Scan::complete_ns`] as answers show it.
    pub fn complete_from(&self) -> Option<String> {
        self.complete_ns().map(rfc3339)
    }

    /// Returns the id of the account.
    pub fn account(&self) -> &str {
        &self.filter.account
    }

    /// Returns the log index of the state that the list shows. Returns 0 if a new scan has not read anything yet.
    pub fn pin(&self) -> u64 {
        self.pin.unwrap_or_default()
    }

    /// Returns up to `limit` further transfers that match the filter. Reads at most [`SCAN_MAX`] transfers to find them. Returns
    /// `None` if the account does not exist. The result ends before a transfer whose period file is missing. If that is the next
    /// transfer, the function fails. This function may wait for the disk.
    pub fn next(&mut self, limit: usize) -> Result<Option<Found>, Fault> {
        if self.after.is_none() {
            self.after = self.start()?;
        }
        if let Candidates::Narrowed(None) = self.candidates {
            self.find_sources()?;
        }
        let mut found = Found::default();
        let mut looked_at = 0;
        while looked_at < SCAN_MAX {
            // One transfer more than requested is read, to find out whether any transfer follows a full page. If the filter skips
            // many transfers, more and more of them are read at once.
            let count = (limit + 1).max(looked_at).min(SCAN_MAX - looked_at);
            let looked = self.look(count)?;
            let pin = *self.pin.get_or_insert(looked.index);
            let Some(Part {
                rows,
                more,
                complete_ns,
            }) = looked.value
            else {
                return Ok(None);
            };
            self.complete_ns = complete_ns;
            let is_short = rows.len() < count;
            let found_before = found.rows.len();
            let mut balance = None;
            let verdicts = match self.candidates {
                Candidates::Narrowed(_) => {
                    self.narrowing
                        .judge(&self.view, &self.caller, &self.search.metadata, &rows)?
                }
                _ => vec![true; rows.len()],
            };
            for (row, verdict) in rows.into_iter().zip(verdicts) {
                let needs_file = self.needs_file(&row);
                balance = row
                    .archived
                    .is_none()
                    .then(|| *row.balance_of(&self.filter.account));
                match self.filter.fate(&row, pin) {
                    Fate::End => return Ok(Some(found)),
                    _ if self.filter.order == Order::Descending
                        && Some(row.position) < self.first_open() =>
                    {
                        return Ok(Some(found));
                    }
                    Fate::Keep
                        if !verdict || !self.accepts(&row) || !self.is_within_days(&row)? =>
                    {
                        self.after = Some(row.position);
                    }
                    Fate::Keep
                        if found.rows.len() == limit || (needs_file && !found.rows.is_empty()) =>
                    {
                        found.more = self.after;
                        return Ok(Some(found));
                    }
                    Fate::Keep => {
                        if needs_file && let Some(archived) = row.archived {
                            return Err((*archived).into());
                        }
                        self.after = Some(row.position);
                        found.rows.push(row);
                    }
                    Fate::Skip => self.after = Some(row.position),
                }
                looked_at += 1;
            }
            if more.is_none() {
                return Ok(Some(found));
            }
            self.after = more;
            // Few transfers were found in a large part of the journal.
            if is_short {
                break;
            }
            if let Some(balance) = balance.filter(|_| found.rows.len() == found_before)
                && !self.skip_other_side(balance)?
            {
                return Ok(Some(found));
            }
        }
        found.more = self.after;
        Ok(Some(found))
    }

    fn accepts(&self, row: &TransferRow) -> bool {
        // The transfer lists of metadata also contain holds and voids.
        (row.is_posted() || !matches!(self.candidates, Candidates::Posted))
            && (self.search.ledger.is_none() || self.search.ledger == row.ledger)
            && (self.narrowing.inherits || self.search.has_metadata(row))
            && is_seen(&self.caller, row)
    }

    /// Returns whether the date of `row` is one of the list, or may be with its unknown metadata.
    fn is_within_days(&mut self, row: &TransferRow) -> Result<bool, Fault> {
        let Some(days) = &self.days else {
            return Ok(true);
        };
        let calendar = self.calendars.of(&self.view, row.ledger.as_deref())?;
        let is_closed = row.is_posted() && Some(row.position) < calendar.open_from;
        Ok(!is_closed && days.contain(row, calendar.zone))
    }

    /// Returns the position before which a close rules out all transfers of the list.
    fn first_open(&self) -> Option<Position> {
        let has_only_posted = matches!(
            self.candidates,
            Candidates::Posted | Candidates::Narrowed(_)
        ) && self.narrowing.recorded() == Recorded::Posted;
        if has_only_posted {
            self.open_from
        } else {
            None
        }
    }

    /// Returns whether the list cannot show `row` without its missing period file. An open hold still
    /// binds money, so its id is enough, unless a filter asks for its metadata.
    fn needs_file(&self, row: &TransferRow) -> bool {
        let is_in_doubt =
            row.lacks_metadata && (self.days.is_some() || !self.search.metadata.is_empty());
        row.archived.is_some() && (!self.is_of_open_holds() || row.id.is_empty() || is_in_doubt)
    }

    /// Finds the sources of the narrowing, unless the account does not exist.
    fn find_sources(&mut self) -> Result<(), Fault> {
        let before = self.view.index();
        let account = self.view.source_of_account(self.account())?;
        // The account may be created at any moment, so an absence is certain only before the look-up,
        // and a presence only after it. The other sources are found later, because they must have
        // all transfers up to the log index of the list.
        let index = if account.is_some() {
            self.view.index()
        } else {
            before
        };
        self.pin.get_or_insert(index);
        if account.is_some() || self.account().is_empty() {
            let mut sources = self.narrowing.sources(&self.view, &self.search.metadata)?;
            sources.extend(account);
            self.candidates = Candidates::Narrowed(Some(sources.into()));
        }
        Ok(())
    }

    /// Fails if the rest of the list needs a period file that is missing.
    pub fn check_files(&self) -> Result<(), Fault> {
        let order = self.filter.order;
        for period in self.view.periods() {
            if self.view.period_path(&period).is_some() {
                continue;
            }
            let is_within = |at: &Position| match order {
                Order::Ascending => at.index <= period.last,
                Order::Descending => at.index > period.after,
            };
            let after = match order {
                Order::Ascending => self.after.max(beside(order, period.after + 1)),
                Order::Descending => self.after.min(beside(order, period.last)),
            };
            let mut scan = Scan {
                after,
                ..self.clone()
            };
            while scan.after.as_ref().is_some_and(is_within) {
                let found = scan.next(1)?.unwrap_or_default();
                if found.more.is_none() || !found.rows.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Returns up to `count` further transfers that may match.
    fn look(&self, count: usize) -> Result<At<Option<Part>>, Fault> {
        let account = Some(self.account()).filter(|id| !id.is_empty());
        let part = |rows: Vec<TransferRow>, complete_ns| {
            let last = rows.last().map(|row| row.position);
            let more = last.filter(|_| rows.len() == count);
            Part {
                rows,
                more,
                complete_ns,
            }
        };
        match &self.candidates {
            Candidates::Posted => self.search(account, count),
            Candidates::OpenHolds => {
                let At { index, value } = self.view.holds_of(self.account(), self.after, count)?;
                let value = value.map(|rows| part(rows, 0));
                Ok(At { index, value })
            }
            Candidates::WithMetadata => {
                let account = account.map(|id| self.view.account(id)).transpose()?;
                if let Some(At { index, value: None }) = account {
                    return Ok(At { index, value: None });
                }
                // The transfer list of an account has no holds, so the search must not follow it.
                let mut found = self.search(None, count)?;
                if let Some(part) = &mut found.value {
                    part.complete_ns = part.complete_ns.max(self.view.steps_complete_ns()?);
                }
                Ok(found)
            }
            Candidates::Narrowed(None) => Ok(At {
                index: self.pin(),
                value: None,
            }),
            Candidates::Narrowed(Some(sources)) => {
                let stretch = Stretch {
                    ledger: self.search.ledger.as_deref(),
                    recorded: self.narrowing.recorded(),
                    order: self.filter.order,
                    entries: self.entries()?,
                    after: self.after,
                    limit: count,
                };
                let At {
                    index,
                    value: mut part,
                } = self.view.candidates(sources, &stretch)?;
                if !self.search.metadata.is_empty() {
                    part.complete_ns = self.view.steps_complete_ns()?;
                }
                Ok(At {
                    index,
                    value: Some(part),
                })
            }
            Candidates::Steps(steps) => {
                let rows = self
                    .view
                    .transfers_at(&self.next_of(&steps.positions, count))?;
                let (index, value) = (self.pin(), Some(part(rows, steps.complete_ns)));
                Ok(At { index, value })
            }
        }
    }

    /// Returns up to `count` of the sorted `positions` that the scan has not passed yet.
    fn next_of(&self, positions: &[Position], count: usize) -> Vec<Position> {
        let (all, after) = (positions.iter().copied(), self.after);
        match self.filter.order {
            Order::Ascending => all.filter(|at| after < Some(*at)).take(count).collect(),
            Order::Descending => {
                let rest = all.filter(|at| after.is_none_or(|after| *at < after));
                rest.rev().take(count).collect()
            }
        }
    }

    /// Returns the log indexes of the entries within the limits of the log time.
    fn entries(&self) -> Result<RangeInclusive<u64>, Fault> {
        let since = |time_ns| Ok::<_, Fault>(self.view.entry_since(time_ns)?.value);
        // Without a limit, every entry can contain a transfer.
        let (mut first, mut last) = (0, self.pin.unwrap_or(u64::MAX));
        if let Some(from) = self.filter.from {
            // If no entry is late enough yet, the next one may be, and the list may show its state.
            let At { index, value } = self.view.entry_since(from)?;
            first = value.unwrap_or(index + 1);
        }
        if let Some(later) = self.filter.to.map(since).transpose()?.flatten() {
            last = last.min(later.saturating_sub(1));
        }
        Ok(first..=last)
    }

    /// Returns up to `count` further transfers from the journal or its transfer lists.
    fn search(&self, account: Option<&str>, count: usize) -> Result<At<Option<Part>>, Fault> {
        let query = Query {
            account,
            metadata: &self.search.metadata,
            order: self.filter.order,
            entries: if account.is_some() {
                0..=self.pin.unwrap_or(u64::MAX)
            } else {
                self.entries()?
            },
        };
        let ledger = self.search.ledger.as_deref();
        self.view.search_in(ledger, &query, self.after, count)
    }

    /// Returns the position where a new scan begins, which is at the requested limit of the log time. Returns `None` if the scan
    /// begins with the oldest or the newest transfer.
    fn start(&self) -> Result<Option<Position>, Fault> {
        let (from, to) = (self.filter.from, self.filter.to);
        Ok(match (self.filter.order, from, to) {
            (Order::Ascending, Some(from), _) => {
                let At { index, value } = self.view.entry_since(from)?;
                beside(Order::Ascending, value.unwrap_or(index + 1))
            }
            (Order::Ascending, None, _) => self
                .first_open()
                .and_then(|first| beside(Order::Ascending, first.index)),
            (Order::Descending, _, Some(to)) => {
                let first = self.view.entry_since(to)?.value;
                first.map(|index| Position { index, record: 0 })
            }
            _ => None,
        })
    }

    /// Skips the transfers up to the next one on the requested side. `balance` is the balance of the account after the last
    /// transfer that was read. The balances show which entry changed the total of this side, so the transfers between need not be
    /// read. Returns false if no further transfer is on this side.
    fn skip_other_side(&mut self, balance: Balance) -> Result<bool, Fault> {
        if !matches!(self.candidates, Candidates::Posted) || !self.search.metadata.is_empty() {
            // The balances do not show where holds or the next transfers with the same metadata are.
            return Ok(true);
        }
        let total: fn(&Balance) -> u128 = match self.filter.side {
            Side::Debit => |balance: &Balance| balance.debits,
            Side::Credit => |balance: &Balance| balance.credits,
            Side::Any => return Ok(true),
        };
        let order = self.filter.order;
        let wanted = match order {
            Order::Ascending => total(&balance).checked_add(1),
            // The next transfer on this side is the one that led to the present total.
            Order::Descending => Some(total(&balance)).filter(|total| *total > 0),
        };
        let Some(wanted) = wanted else {
            return Ok(false);
        };
        let reached = |balance: &Balance| total(balance) >= wanted;
        let entry = match self.view.entry_reaching(&self.filter.account, reached) {
            // The search has met a missing file, which this list may not need.
            Err(fault)
                if matches!(
                    fault.kind(),
                    FaultKind::Archived(_) | FaultKind::Unavailable(_)
                ) =>
            {
                return Ok(true);
            }
            entry => entry?,
        };
        let next = entry.and_then(|index| beside(order, index));
        // The last transfer that was read may be in the same entry. The scan then continues after this transfer.
        self.after = match order {
            Order::Ascending => self.after.max(next),
            Order::Descending => self.after.min(next),
        };
        Ok(entry.is_some())
    }
}
