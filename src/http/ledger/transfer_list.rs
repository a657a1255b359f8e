//! Lists of transfers: those of an account, of a ledger, or with certain metadata. In JSON, the list is divided into pages, which all
//! show the state at the same log index. In CSV or NDJSON, a single answer contains the whole list. The transfers are then read while the
//! answer is being sent.
//!
//! All lists are in the order of the log time, and begin directly at the requested time. Long runs of transfers on the other side of the account are skipped, because the balances show where they end.
//! For a code, the node must read the transfers one by one. The node reads at most [`SCAN_MAX`] transfers for one page. A page can
//! therefore be short or empty even if more transfers match.

use std::borrow::Cow;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, header};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_client::api::answer::SearchPage;
use quorate_client::api::schema;
use quorate_client::api::transfers::TransferBody;
use quorate_interchange::record;
use quorate_machine::calendar::rfc3339;
use quorate_machine::{Balance, Fault, FaultKind, Position, metadata, position};
use quorate_storage::state::{At, Order, Part, Query, TransferRow, View};

use crate::access::{Access, Caller, READ_LEDGER, Scope};
use crate::app::{Shared, blocking};
use crate::core::{
    ApiError, ClientRequest, Code, JSON, METADATA, Params, Permitted, Place, READ_PARAMS, Range,
    ReadTerms, Response, Result, Rules, choose_media, list_params,
};
use crate::ledger::ledgers::{ACCOUNTS, check_ledger};
use crate::ledger::transfer_row::{is_seen, transfer_body};
use crate::openapi::Operation;
use crate::routes::Routes;

pub const CSV: &str = "text/csv";
pub const NDJSON: &str = "application/x-ndjson";
pub const MADE: &[&str] = &[JSON, CSV, NDJSON];
/// Maximum number of transfers that the node reads for one page.
const SCAN_MAX: usize = 10_000;
/// Valid values of the parameter `sort`.
const SORTS: &[&str; 2] = &["created_at", "-created_at"];
/// Valid values of the parameter `status`.
const STATUSES: &[&str; 2] = &["posted", "held"];
const SIDES: &[&str; 3] = &["debit", "credit", "any"];
pub const FILTERS: [&str; 7] = ["sort", "side", "code", "from", "to", "status", METADATA];
/// Header with the log time from which on a search is complete.
const COMPLETE_FROM: HeaderName = HeaderName::from_static("quorate-complete-from");

pub fn routes() -> Routes {
    let of_account = about("listAccountTransfers", "List the transfers of an account");
    let of_all = about(
        "listTransfers",
        "Find transfers by account, ledger or metadata",
    );
    Routes::default()
        .route(
            "GET /v1/accounts/{id}/transfers",
            Rules::read(READ_LEDGER),
            of_path,
            of_account.path("id", "The account.", schema::id()),
        )
        .route(
            "GET /v1/transfers",
            Rules::read(READ_LEDGER),
            of_query,
            of_all
                .query(
                    "account",
                    "Only transfers of this account. At least one of `account`, `ledger` and `metadata.NAME` is required.",
                    schema::id(),
                )
                .query("ledger", "Only transfers of this ledger.", schema::id())
                .sends(&["Quorate-Complete-From"]),
        )
}

fn about(id: &'static str, summary: &'static str) -> Operation {
    let description = "The list has the posted transfers, sorted by log time. All pages show the state at the log index of the \
        first page, so transfers that are posted later are not included. A page scans a limited number of rows for the filters, so \
        it can be short or empty even if more pages follow. As CSV or NDJSON, the answer is the whole list at one log index, \
        and `limit` and `cursor` are not allowed. If the body ends without its last chunk, the list is not complete. \
        Spreadsheets cannot mistake a CSV cell for a formula, because ids begin with a letter or a digit, and metadata begins \
        with a brace.";
    let time = "The format is RFC 3339, or a date, which means midnight UTC.";
    Operation::new(id, "transfers", summary, description)
        .reads()
        .pages()
        .makes(MADE)
        .query(
            "sort",
            "The order: `created_at` starts with the oldest transfer, `-created_at` with the newest.",
            schema::one_of(SORTS),
        )
        .query(
            "side",
            "Only transfers that debit the account, or only those that credit it. The default is `any`.",
            schema::one_of(SIDES),
        )
        .query(
            "status",
            "`held` lists the open holds instead of the posted transfers, the oldest first, as they are when the page is read.",
            schema::one_of(STATUSES),
        )
        .query("code", "Only transfers with this code.", schema::small())
        .query(
            METADATA,
            "Only transfers whose metadata has the value for NAME, such as `metadata.order=77`. Several names narrow the list. A value has \
             at most 64 bytes.",
            schema::text(),
        )
        .query(
            "from",
            &format!("Only transfers at or after this log time. {time}"),
            schema::moment(),
        )
        .query(
            "to",
            &format!("Only transfers before this log time. {time}"),
            schema::moment(),
        )
        .answers_also::<SearchPage<TransferBody>>(
            200,
            "A page of transfers as JSON, or all transfers as CSV or NDJSON.",
            &[(CSV, schema::text()), (NDJSON, schema::text())],
        )
}

async fn of_path(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?.into_owned();
    answer_list(app, call, &FILTERS, |_| id).await
}

async fn of_query(app: &Shared, call: &ClientRequest) -> Result {
    let filters = [&["account", "ledger"], &FILTERS[..]].concat();
    let account = |params: &mut Params<'_>| params.id("account").unwrap_or_default().into_owned();
    answer_list(app, call, &filters, account).await
}

async fn answer_list(
    app: &Shared,
    call: &ClientRequest,
    filters: &[&'static str],
    account: impl FnOnce(&mut Params<'_>) -> String,
) -> Result {
    let asked = Asked::read(call, "transfers", filters, |params, media| {
        let filter = filter(params, account);
        let search = Search::read(params, &filter, media);
        // Without a search, the text must stay the same, because cursors of older nodes depend on it.
        let more = match search == Search::default() {
            true => String::new(),
            false => format!("{search:?}"),
        };
        let fingerprint = format!("{filter:?}{more}");
        ((filter, search), fingerprint)
    })?;
    let (filter, search) = asked.filter;
    // Without an account, each transfer is checked.
    if !filter.account.is_empty() {
        call.check_access(Scope::Ledger, Access::Read, &filter.account)?;
    }
    let page = asked.begin.map_or(0, |(index, _)| index);
    let mut permit = app.permit(asked.terms.after(page)).await?;
    if asked.begin.is_some() {
        // A later page shows the same state as the first page, which may be old by now.
        permit = permit.of_earlier_state();
    }
    app.take_turn(call).await?;
    let view = app.raft.view();
    check_ledger(&view, search.ledger.as_deref(), &permit)?;
    let caller = call.caller.clone();
    let scan = Scan::new(view, filter, search, caller, asked.begin);
    match asked.media {
        JSON => answer_page(scan, &asked.range, call, &permit).await,
        media => answer_stream(scan, Layout::of_list(media), call.needs_length, permit).await,
    }
}

/// A request for a list of an account's transfers, or for a statement, which has the same pages and formats.
pub struct Asked<F> {
    /// Media type of the answer. Only answers in JSON have pages.
    pub media: &'static str,
    /// Conditions for the read.
    pub terms: ReadTerms,
    /// The requested page.
    pub range: Range,
    /// Log index that all pages show, and the position where the previous page ended. `None` for the first page.
    pub begin: Option<(u64, Position)>,
    /// Parameters of this kind of list.
    pub filter: F,
}

impl<F> Asked<F> {
    /// Reads a request for the list `name`. `read` reads its `filters`, and also returns a text that identifies them. A cursor is
    /// valid only for the same filters.
    pub fn read(
        call: &ClientRequest,
        name: &str,
        filters: &[&'static str],
        read: impl FnOnce(&mut Params<'_>, &str) -> (F, String),
    ) -> Result<Asked<F>> {
        let media = choose_media(&call.headers, MADE)?;
        let allowed = match media {
            JSON => list_params(filters),
            _ => {
                call.refuse_range()?;
                // A CSV or NDJSON answer contains the whole list, so the parameters `limit` and `cursor` are not valid.
                [filters, READ_PARAMS].concat()
            }
        };
        let mut params = call.params(&allowed);
        let terms = call.read_terms(&mut params);
        let (filter, fingerprint) = read(&mut params, media);
        let range = Range::read(&mut params, name, &[&fingerprint]);
        let begin = range.after.as_deref().map(parse_cursor);
        if begin == Some(None) {
            Range::bad_cursor(&mut params);
        }
        params.problems.finish()?;
        Ok(Asked {
            media,
            terms,
            range,
            begin: begin.flatten(),
            filter,
        })
    }
}

/// Reads the next transfers of `scan` on a thread for blocking work.
pub async fn step(mut scan: Scan, limit: usize) -> Result<(Scan, Option<Found>)> {
    blocking(move || {
        let found = scan.next(limit, SCAN_MAX)?;
        Ok((scan, found))
    })
    .await
}

async fn answer_page(
    scan: Scan,
    range: &Range,
    call: &ClientRequest,
    permit: &Permitted,
) -> Result {
    let (scan, found) = step(scan, range.limit).await?;
    let absent = || ApiError::absent(Code::AccountNotFound, scan.account(), scan.pin(), permit);
    let found = found.ok_or_else(absent)?;
    let pin = scan.pin();
    let next = found.more.map(|after| cursor(pin, after));
    let rows = found.rows.into_iter().map(transfer_body).collect();
    let page = SearchPage {
        page: range.page_to(pin, rows, next),
        complete_from: scan.complete_from(),
    };
    let answer = Response::json(&page)
        .link_next(call, &page.page)
        .read(pin, permit);
    Ok(with_start(answer, page.complete_from))
}

/// Adds the header with the time from which on the list is complete, if it does not have all older transfers.
fn with_start(answer: Response, complete_from: Option<String>) -> Response {
    let time = complete_from.and_then(|time| HeaderValue::try_from(time).ok());
    match time {
        Some(time) => answer.header(COMPLETE_FROM, time),
        None => answer,
    }
}

/// Parses a cursor. Returns the log index that all pages show, and the position where the previous page ended.
pub fn parse_cursor(text: &str) -> Option<(u64, Position)> {
    let (pin, after) = text.split_once(':')?;
    Some((pin.parse().ok()?, position::parse(after).ok()?))
}

/// Formats the output of [`parse_cursor`].
pub fn cursor(pin: u64, after: Position) -> String {
    format!("{pin}:{after}")
}

/// Reads the filters of the list. `account` returns the account whose transfers are listed.
pub fn filter(params: &mut Params<'_>, account: impl FnOnce(&mut Params<'_>) -> String) -> Filter {
    let order = params.choice(
        "sort",
        Code::UnsupportedSort,
        SORTS,
        [Order::Ascending, Order::Descending],
    );
    let side = params.choice(
        "side",
        Code::InvalidValue,
        SIDES,
        [Side::Debit, Side::Credit, Side::Any],
    );
    Filter {
        account: account(params),
        order: order.unwrap_or(Order::Ascending),
        side: side.unwrap_or(Side::Any),
        code: params.number("code"),
        from: params.time("from"),
        to: params.time("to"),
    }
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
    is_held: bool,
    /// Id of the ledger.
    ledger: Option<String>,
    /// Required pairs of metadata, as a canonical JSON object. Empty if there are none.
    metadata: String,
}

impl Search {
    /// Reads the conditions, and checks that they fit to `filter` and to the format `media`.
    fn read(params: &mut Params<'_>, filter: &Filter, media: &str) -> Search {
        let is_held = params.choice("status", Code::InvalidValue, STATUSES, [false, true]);
        let search = Search {
            is_held: is_held.unwrap_or(false),
            ledger: params.id("ledger").map(Cow::into_owned),
            metadata: params.metadata(),
        };
        if search.is_held && (filter.order == Order::Descending || media == CSV) {
            let detail = "open holds are listed as JSON or NDJSON, the oldest first";
            params.wrong("status", detail);
        }
        if !filter.account.is_empty() {
            return search;
        }
        if search.ledger.is_none() && search.metadata.is_empty() {
            let detail =
                "\"account\" is missing: transfers are listed by account, ledger or metadata.NAME";
            params.wrong("account", detail);
        }
        for (name, is_given) in [
            ("side", filter.side != Side::Any),
            ("status", search.is_held),
        ] {
            if is_given {
                params.wrong(name, format!("{name:?} needs an \"account\""));
            }
        }
        search
    }

    /// Returns whether `row` meets the conditions, or may meet them with its unknown metadata.
    fn accepts(&self, row: &TransferRow) -> bool {
        let has = |pair| metadata::pairs(&row.metadata).any(|own| own == pair);
        // A hold can get metadata after it was created.
        let is_posted = row.refusal == 0 && row.step.as_ref().is_none_or(|step| step.step.moves());
        (self.is_held || is_posted)
            && (self.ledger.is_none() || self.ledger == row.ledger)
            && (row.lacks_metadata || metadata::pairs(&self.metadata).all(has))
    }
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
        Scan {
            view,
            filter,
            search,
            caller,
            pin: begin.map(|(pin, _)| pin),
            after: begin.map(|(_, after)| after),
            complete_ns: 0,
        }
    }

    /// Returns the log time from which on the list is complete. Returns `None` if nothing is missing.
    fn complete_from(&self) -> Option<String> {
        let is_later = self.complete_ns > self.filter.from.unwrap_or(0);
        is_later.then(|| rfc3339(self.complete_ns))
    }

    /// Returns the id of the account.
    pub fn account(&self) -> &str {
        &self.filter.account
    }

    /// Returns the log index of the state that the list shows. Returns 0 if a new scan has not read anything yet.
    pub fn pin(&self) -> u64 {
        self.pin.unwrap_or_default()
    }

    /// Returns up to `limit` further transfers that match the filter. Reads at most `scan_max` transfers to find them. Returns
    /// `None` if the account does not exist. The result ends before a transfer whose period file is missing. If that is the next
    /// transfer, the function fails. This function may wait for the disk.
    pub fn next(&mut self, limit: usize, scan_max: usize) -> Result<Option<Found>, Fault> {
        if self.after.is_none() {
            self.after = self.start()?;
        }
        let mut found = Found::default();
        let mut looked_at = 0;
        while looked_at < scan_max {
            // One transfer more than requested is read, to find out whether any transfer follows a full page. If the filter skips
            // many transfers, more and more of them are read at once.
            let count = (limit + 1).max(looked_at).min(scan_max - looked_at);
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
            for row in rows {
                balance = row
                    .archived
                    .is_none()
                    .then(|| *row.balance_of(&self.filter.account));
                match self.filter.fate(&row, pin) {
                    Fate::End => return Ok(Some(found)),
                    Fate::Keep if !self.search.accepts(&row) || !is_seen(&self.caller, &row) => {
                        self.after = Some(row.position);
                    }
                    Fate::Keep
                        if found.rows.len() == limit
                            || (row.archived.is_some() && !found.rows.is_empty()) =>
                    {
                        found.more = self.after;
                        return Ok(Some(found));
                    }
                    Fate::Keep => {
                        if let Some(archived) = row.archived {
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

    /// Fails if the rest of the list needs a period file that is missing.
    fn check_files(&self) -> Result<(), Fault> {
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
                let found = scan.next(1, SCAN_MAX)?.unwrap_or_default();
                if found.more.is_none() || !found.rows.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Returns up to `count` further transfers that may match.
    fn look(&self, count: usize) -> Result<At<Option<Part>>, Fault> {
        let Filter { account, order, .. } = &self.filter;
        if self.search.is_held {
            let At { index, value } = self.view.holds_of(account, self.after, count)?;
            let value = value.map(|rows| {
                let last = rows.last().map(|row| row.position);
                let more = last.filter(|_| rows.len() == count);
                Part {
                    rows,
                    more,
                    complete_ns: 0,
                }
            });
            return Ok(At { index, value });
        }
        let since = |time_ns| Ok::<_, Fault>(self.view.entry_since(time_ns)?.value);
        // Without a limit, every entry can contain a transfer. An entry that is late enough may not exist yet.
        let (mut first, mut last) = (0, self.pin.unwrap_or(u64::MAX));
        if account.is_empty() {
            if let Some(from) = self.filter.from {
                first = since(from)?.unwrap_or(u64::MAX);
            }
            if let Some(later) = self.filter.to.map(since).transpose()?.flatten() {
                last = last.min(later.saturating_sub(1));
            }
        }
        let query = Query {
            account: Some(&account[..]).filter(|id| !id.is_empty()),
            metadata: &self.search.metadata,
            order: *order,
            entries: first..=last,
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
        if self.search.is_held || !self.search.metadata.is_empty() {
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
            Err(fault) if matches!(fault.kind(), FaultKind::Archived(_)) => return Ok(true),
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

/// Maximum number of transfers in one chunk of the body.
const ROWS: usize = 1000;

/// Columns of the CSV format. New columns can be added only at the end, because programs may read columns by their position.
const COLUMNS: [&str; 16] = [
    "id",
    "ledger",
    "debit_account",
    "credit_account",
    "amount",
    "code",
    "linked",
    "metadata",
    "debit_debits_posted",
    "debit_credits_posted",
    "credit_debits_posted",
    "credit_credits_posted",
    "created_at",
    "created_index",
    "seq",
    "status",
];

/// The text of a list that is sent as a whole.
pub struct Layout {
    /// `text/csv` or `application/x-ndjson`.
    pub media: &'static str,
    /// Text before the first transfer.
    pub beginning: String,
    /// Returns the text of a transfer.
    pub row: Box<dyn Fn(TransferRow) -> String + Send + Sync>,
    /// Text after the last transfer.
    pub end: String,
}

impl Layout {
    fn of_list(media: &'static str) -> Layout {
        Layout {
            media,
            beginning: match media {
                CSV => record(COLUMNS),
                _ => String::new(),
            },
            row: Box::new(|row| row_text(row, media)),
            end: String::new(),
        }
    }

    fn text(&self, found: Found) -> String {
        let mut text: String = found.rows.into_iter().map(&self.row).collect();
        if found.more.is_none() {
            text += &self.end;
        }
        text
    }
}

/// Creates the answer with all transfers that `scan` finds. The first transfers are read before the answer begins. If the account
/// does not exist or a period file is missing, the client can therefore still get an error response.
///
/// If `needs_length` is set, the node reads a long list twice: first to count the bytes of the answer, and then to send them. Both
/// times, the list has the same length, unless the metadata of a transfer has changed in between. The answer then ends too early, so that
/// the client notices it. Open holds change all the time, so a long list of them is refused.
pub async fn answer_stream(
    scan: Scan,
    mut layout: Layout,
    needs_length: bool,
    permit: Permitted,
) -> Result {
    let begin = scan.clone();
    let (scan, first) = step(scan, ROWS).await?;
    let (pin, complete_from) = (scan.pin(), scan.complete_from());
    let absent = || ApiError::absent(Code::AccountNotFound, scan.account(), pin, &permit);
    let first = first.ok_or_else(absent)?;
    if first.more.is_some() {
        let rest = scan.clone();
        blocking(move || rest.check_files()).await?;
    }
    let beginning = Bytes::from(std::mem::take(&mut layout.beginning));
    let length = match needs_length {
        false => None,
        true if first.more.is_none() => Some(layout.text(first.clone()).len() as u64),
        true if scan.search.is_held => {
            let detail = format!(
                "HTTP/1.0 allows at most {ROWS} open holds in one answer: use HTTP/1.1, or read them in pages as JSON"
            );
            return Err(ApiError::invalid(Place::parameter("status"), detail));
        }
        true => {
            let pin = Some(pin);
            Some(length(Scan { pin, ..begin }, &layout).await?)
        }
    };
    let length = length.map(|length| beginning.len() as u64 + length);
    let content_type = match layout.media {
        CSV => "text/csv; charset=utf-8; header=present",
        media => media,
    };
    let chunks = stream::try_unfold(Some((scan, layout, Some(first))), |state| async move {
        let Some((scan, layout, read)) = state else {
            return Ok::<_, ApiError>(None);
        };
        let (scan, found) = match read {
            Some(_) => (scan, read),
            None => step(scan, ROWS).await?,
        };
        let found = found.unwrap_or_default();
        let more = found.more.is_some();
        let text = Bytes::from(layout.text(found));
        Ok(Some((text, more.then_some((scan, layout, None)))))
    });
    // If an error occurs, the body ends without its last chunk, so that the client notices the error.
    let chunks = chunks.map_err(|_| std::io::Error::other("a read failed"));
    let mut left = length.map_or(u64::MAX, |length| length - beginning.len() as u64);
    let chunks = chunks.map(move |chunk| {
        let chunk = chunk?;
        let longer = || std::io::Error::other("the metadata of a transfer has changed");
        left = left.checked_sub(chunk.len() as u64).ok_or_else(longer)?;
        Ok::<_, std::io::Error>(chunk)
    });
    let body = stream::iter([Ok(beginning)]).chain(chunks);
    let answer = Response::stream(content_type, Body::from_stream(body)).read(pin, &permit);
    let answer = with_start(answer, complete_from);
    Ok(match length {
        Some(length) => answer.header(header::CONTENT_LENGTH, length.into()),
        None => answer,
    })
}

/// Returns the number of bytes that all transfers of `scan` need in the body. The transfers are read in parts, so that the work
/// stops when the client disconnects.
async fn length(mut scan: Scan, layout: &Layout) -> Result<u64> {
    let mut length = 0;
    loop {
        let (next, found) = step(scan, ROWS).await?;
        let found = found.unwrap_or_default();
        let is_last = found.more.is_none();
        length += layout.text(found).len() as u64;
        if is_last {
            return Ok(length);
        }
        scan = next;
    }
}

fn row_text(row: TransferRow, media: &str) -> String {
    if media != CSV {
        let json = serde_json::to_string(&transfer_body(row)).expect("our own types are JSON");
        return json + "\n";
    }
    let cells = [
        row.id,
        row.ledger.unwrap_or_default(),
        row.debit_account,
        row.credit_account,
        row.amount.to_string(),
        row.code.to_string(),
        row.linked.to_string(),
        row.metadata,
        row.debit_after.debits.to_string(),
        row.debit_after.credits.to_string(),
        row.credit_after.debits.to_string(),
        row.credit_after.credits.to_string(),
        rfc3339(row.time_ns),
        row.position.index.to_string(),
        row.position.record.to_string(),
        // A list never contains refused transfers.
        "posted".to_owned(),
    ];
    record(cells.iter().map(String::as_str))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_survives_a_cursor() {
        let at = Position {
            index: u64::MAX,
            record: 7,
        };
        assert_eq!(parse_cursor(&cursor(3, at)), Some((3, at)));
        assert_eq!(parse_cursor("3:7"), None);
        assert_eq!(parse_cursor("3:a.b"), None);
    }
}
