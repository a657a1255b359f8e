//! Lists of transfers: those of an account, of a ledger, of a payment, or with certain metadata. In
//! JSON, the list is divided into pages, which all show the state at the same log index. In CSV or
//! NDJSON, a single answer contains the whole list. The transfers are then read while the answer is
//! being sent.

use quorate_client::api::answer::SearchPage;
use quorate_client::api::schema;
use quorate_client::api::transfers::TransferBody;
use quorate_machine::zone::Zone;
use quorate_machine::{Position, id, position};
use quorate_storage::state::{Order, Recorded};

use crate::access::{Access, READ_LEDGER, Scope};
use crate::app::{Shared, blocking};
use crate::core::{
    ApiError, ClientRequest, Code, JSON, METADATA, Params, Permitted, READ_PARAMS, Range,
    ReadTerms, Response, Result, Rules, TIME_ZONE, choose_media, list_params,
};
use crate::ledger::dates::{self, BY};
use crate::ledger::ledgers::{ACCOUNTS, check_ledger};
use crate::ledger::narrowing::{INHERIT, Listed, NARROWING, Narrowing};
use crate::ledger::spreadsheet::{self, CSV, LAYOUT};
use crate::ledger::steps::{self, STEPS};
use crate::ledger::transfer_row::Details;
use crate::ledger::transfer_scan::{Days, Filter, Scan, Search, Side};
use crate::ledger::transfer_stream::{Layout, NDJSON, answer_stream, survey, with_start};
use crate::ledger::transfers::TRANSFERS;
use crate::openapi::Operation;
use crate::routes::Routes;

pub const MADE: &[&str] = &[JSON, CSV, NDJSON];
/// Valid values of the parameter `sort`.
const SORTS: &[&str; 2] = &["created_at", "-created_at"];
const SIDES: &[&str; 3] = &["debit", "credit", "any"];
pub const FILTERS: [&str; 8] = [
    "sort", "side", "code", "from", "to", TIME_ZONE, BY, METADATA,
];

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
            describe_scope(of_all)
                .query(
                    INHERIT,
                    "With `true`, a search by metadata also finds holds and voids, and the captures, refunds and fees \
                     that follow from a match. The other filters apply to each listed transfer.",
                    schema::flag(),
                )
                .query(
                    STEPS,
                    "With `true`, a search by metadata also finds holds and voids, and lists all steps of each \
                     match as `listSteps` does. The other filters apply only to the matches.",
                    schema::flag(),
                ),
        )
        .route(
            "GET /v1/transfers/{id}/steps",
            Rules::read(READ_LEDGER),
            of_payment,
            about_steps(),
        )
}

fn about_steps() -> Operation {
    let description = "Lists the hold, the captures, the void and the refunds of a payment, and the \
        other postings of their transactions, the oldest first. Each step leads to the same list. \
        An expiry shows as the status of the hold. A refused transfer has no steps. Steps that the \
        token may not read are left out. As CSV, the list always has the layout `spreadsheet`.";
    about_list("listSteps", "List the steps of a payment", description)
        .path("id", "A step or a transaction.", schema::transfer_id())
        .sends(&["Quorate-Complete-From"])
}

/// Describes the pages and formats that all these lists have.
fn about_list(id: &'static str, summary: &'static str, description: &'static str) -> Operation {
    let operation = Operation::new(id, "transfers", summary, description);
    spreadsheet::describe(operation.reads().pages().makes(MADE))
        .answers_also::<SearchPage<TransferBody>>(
            200,
            "A page of transfers as JSON, or all transfers as CSV or NDJSON.",
            &[(CSV, schema::text()), (NDJSON, schema::text())],
        )
}

fn about(id: &'static str, summary: &'static str) -> Operation {
    let description = "By default, the list has the posted transfers, sorted by log time. All pages show the state at the log index of the \
        first page, so transfers that are posted later are not included. A page scans a limited number of rows for the filters, so \
        it can be short or empty even if more pages follow. As CSV or NDJSON, the answer is the whole list at one log index, \
        and `limit` and `cursor` are not allowed. If the body ends without its last chunk, the list is not complete. \
        Spreadsheets cannot mistake a CSV cell for a formula, because ids begin with a letter or a digit, and metadata begins \
        with a brace.";
    describe_filters(Details::describe(about_list(id, summary, description)))
}

/// Describes the parameters `account` and `ledger` of a list.
pub fn describe_scope(list: Operation) -> Operation {
    list.query("account", "Only transfers of this account.", schema::id())
        .query("ledger", "Only transfers of this ledger.", schema::id())
        .sends(&["Quorate-Complete-From"])
}

/// Describes the parameters in [`FILTERS`] and [`NARROWING`].
pub fn describe_filters(list: Operation) -> Operation {
    let time = "The format is RFC 3339, or a date, which means midnight.";
    dates::describe(Narrowing::describe(list), "`from` and `to`")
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
}

async fn of_path(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?.into_owned();
    answer_list(app, call, &[], |_| id).await
}

async fn of_query(app: &Shared, call: &ClientRequest) -> Result {
    answer_list(
        app,
        call,
        &["account", "ledger", STEPS, INHERIT],
        account_in_query,
    )
    .await
}

pub fn account_in_query(params: &mut Params<'_>) -> String {
    params.id("account").unwrap_or_default().into_owned()
}

async fn of_payment(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?.into_owned();
    let mut asked = Asked::read(call, STEPS, &[], |_, _| ((), id.clone()))?;
    asked.show_steps();
    let permit = asked.permit(app, call).await?;
    let (all, caller) = (Filter::all(Order::Ascending), call.caller.clone());
    let scan = Scan::new(app.raft.view(), all, Search::default(), caller, asked.begin);
    let page = asked.begin.map(|(index, _)| index);
    let scan = steps::of_transfer(scan, &id, page, call, &permit).await?;
    asked.answer(scan, call, permit).await
}

/// The parameters that select the transfers of a list.
#[derive(Clone)]
pub struct Selection {
    filter: Filter,
    narrowing: Narrowing,
    zone: Option<Zone>,
    search: Search,
    days: Option<Days>,
    has_steps: bool,
}

impl Selection {
    fn read(params: &mut Params<'_>, filter: Filter, listed: Listed, media: &str) -> Selection {
        let mut narrowing = Narrowing::read(params, listed);
        let search = Search::read(params, &filter, &mut narrowing);
        if media == CSV
            && params.get(LAYOUT).is_none()
            && (search.is_held || narrowing.recorded() == Recorded::All)
        {
            // A program that posts the file again would move their money.
            params.wrong(
                "status",
                "holds, voids and refusals are listed as JSON, NDJSON or a spreadsheet",
            );
        }
        if listed == Listed::Transfers && narrowing.inherits && search.metadata.is_empty() {
            params.wrong(INHERIT, "\"inherit\" needs a search by metadata.NAME");
        }
        let steps = params.choice(STEPS, Code::InvalidValue, &["false", "true"], [false, true]);
        let has_steps = steps.unwrap_or(false);
        if has_steps && search.metadata.is_empty() {
            params.wrong(STEPS, "\"steps\" needs a search by metadata.NAME");
        }
        if has_steps && narrowing != Narrowing::default() {
            params.wrong(STEPS, "these filters need \"inherit\" instead of \"steps\"");
        }
        let days = dates::is_asked(params).then(|| Days {
            from: dates::day(params, "from").map(|day| day.to_string()),
            to: dates::day(params, "to").map(|day| day.to_string()),
        });
        Selection {
            filter,
            narrowing,
            zone: params.zone(),
            search,
            days,
            has_steps,
        }
    }

    /// Returns a text that identifies the selection. Unused parts add nothing to it, so that the
    /// cursors of older nodes stay valid.
    fn fingerprint(&self) -> String {
        let parts = [
            Some(format!("{:?}", self.filter)),
            (self.search != Search::default()).then(|| format!("{:?}", self.search)),
            self.days.as_ref().map(|days| format!("{days:?}")),
            self.has_steps.then(|| STEPS.to_owned()),
            (self.narrowing != Narrowing::default()).then(|| format!("{:?}", self.narrowing)),
            self.zone.map(|zone| zone.name().to_owned()),
        ];
        parts.into_iter().flatten().collect()
    }
}

async fn answer_list(
    app: &Shared,
    call: &ClientRequest,
    own: &[&'static str],
    account: impl FnOnce(&mut Params<'_>) -> String,
) -> Result {
    let (mut asked, mut scan, permit) = select(app, call, Listed::Transfers, own, account).await?;
    asked.details.authors |= asked.filter.narrowing.author.is_some();
    if asked.filter.has_steps {
        asked.show_steps();
        scan = steps::of_matches(scan, &permit).await?;
    }
    asked.answer(scan, call, permit).await
}

/// Reads a request for a list that has the common filters and its `own`, and begins the scan.
pub async fn select(
    app: &Shared,
    call: &ClientRequest,
    listed: Listed,
    own: &[&'static str],
    account: impl FnOnce(&mut Params<'_>) -> String,
) -> Result<(Asked<Selection>, Scan, Permitted)> {
    let asked = Asked::read(
        call,
        "transfers",
        &[own, &FILTERS, &NARROWING].concat(),
        |params, media| {
            let filter = filter(params, account);
            let selection = Selection::read(params, filter, listed, media);
            let fingerprint = selection.fingerprint();
            (selection, fingerprint)
        },
    )?;
    let Selection {
        filter,
        search,
        narrowing,
        days,
        zone,
        ..
    } = asked.filter.clone();
    // Without an account, each transfer is checked.
    if !filter.account.is_empty() {
        call.check_access(Scope::Ledger, Access::Read, &filter.account)?;
    }
    let permit = asked.permit(app, call).await?;
    let view = app.raft.view();
    check_ledger(&view, search.ledger.as_deref(), &permit)?;
    let mut scan =
        Scan::new(view, filter, search, call.caller.clone(), asked.begin).narrowed(narrowing);
    if days.is_some() || asked.media == CSV {
        scan = blocking(move || scan.within(days, zone)).await?;
    }
    Ok((asked, scan, permit))
}

/// A request for a list of an account's transfers, or for a statement, which has the same pages and formats.
pub struct Asked<F> {
    /// Media type of the answer. Only answers in JSON have pages.
    pub media: &'static str,
    /// Set if a list in CSV has the layout for people.
    pub is_spreadsheet: bool,
    details: Details,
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
        let filters = &[filters, &[LAYOUT]].concat()[..];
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
        let is_spreadsheet = spreadsheet::is_asked(&mut params, media);
        let (filter, fingerprint) = read(&mut params, media);
        let range = Range::read(&mut params, name, &[&fingerprint]);
        let begin = range.after.as_deref().map(parse_cursor);
        if begin == Some(None) {
            Range::bad_cursor(&mut params);
        }
        params.problems.finish()?;
        Ok(Asked {
            media,
            is_spreadsheet,
            details: Details::preferred_by(call),
            terms,
            range,
            begin: begin.flatten(),
            filter,
        })
    }

    /// Selects the form for the steps of payments.
    fn show_steps(&mut self) {
        self.details.refunds = true;
        // Plain CSV cannot show holds and voids: a program that posts the file again would move
        // their money.
        self.is_spreadsheet = self.media == CSV;
    }

    /// Waits until this node may read the requested page.
    async fn permit(&self, app: &Shared, call: &ClientRequest) -> Result<Permitted> {
        let page = self.begin.map_or(0, |(index, _)| index);
        let mut permit = app.permit(self.terms.after(page)).await?;
        if self.begin.is_some() {
            // A later page shows the same state as the first page, which may be old by now.
            permit = permit.of_earlier_state();
        }
        app.take_turn(call).await?;
        Ok(permit)
    }

    /// Answers with the transfers of `scan` in the requested format.
    async fn answer(&self, scan: Scan, call: &ClientRequest, permit: Permitted) -> Result {
        let (scan, layout) = match self.media {
            JSON => return answer_page(scan, &self.range, self.details, call, &permit).await,
            CSV if self.is_spreadsheet => {
                let columns = survey(scan.clone()).await?;
                (scan, Layout::of_spreadsheet(columns))
            }
            CSV => Layout::of_csv(scan).await?,
            _ => (scan, Layout::of_json_lines(self.details)),
        };
        answer_stream(scan, layout, call.needs_length, permit).await
    }
}

async fn answer_page(
    mut scan: Scan,
    range: &Range,
    details: Details,
    call: &ClientRequest,
    permit: &Permitted,
) -> Result {
    let limit = range.limit;
    let (scan, found) = blocking(move || {
        let Some(found) = scan.next(limit)? else {
            return Ok((scan, None));
        };
        let rows = details.bodies(scan.view(), found.rows, scan.pin())?;
        Ok((scan, Some((rows, found.more))))
    })
    .await?;
    let absent = || ApiError::absent(Code::AccountNotFound, scan.account(), scan.pin(), permit);
    let (rows, more) = found.ok_or_else(absent)?;
    let pin = scan.pin();
    let next = more.map(|after| cursor(pin, after));
    let page = SearchPage {
        page: range.page_to(pin, rows, next),
        complete_from: scan.complete_from(),
    };
    let answer = Response::json(&page)
        .link_next(call, &page.page)
        .read(pin, permit);
    Ok(with_start(answer, page.complete_from))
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
    // With `by`, the limits are days and do not restrict the log time.
    let is_by_time = params.get(BY).is_none();
    Filter {
        account: account(params),
        order: order.unwrap_or(Order::Ascending),
        side: side.unwrap_or(Side::Any),
        code: params.number("code"),
        from: is_by_time.then(|| params.time("from")).flatten(),
        to: is_by_time.then(|| params.time("to")).flatten(),
    }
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
