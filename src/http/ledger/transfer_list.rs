//! Lists of transfers: those of an account, of a ledger, of a payment, or with certain metadata. In
//! JSON, the list is divided into pages, which all show the state at the same log index. In CSV or
//! NDJSON, a single answer contains the whole list. The transfers are then read while the response is
//! being sent.

use quorate_client::api::answer::SearchPage;
use quorate_client::api::schema;
use quorate_client::api::transfers::TransferBody;
use quorate_machine::calendar::rfc3339;
use quorate_machine::{Position, id, position};
use quorate_storage::state::{Listed, Reading, TransferQuery, TransferScan};

use crate::access::{Access, Caller, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, EarlierState, EncodedRow, JSON, PageRoom, Params, Permitted,
    READ_PARAMS, Range, ReadTerms, Response, Result, Rows, Rules, Shown, choose_media, list_params,
};
use crate::ledger::ledgers::{ACCOUNTS, check_ledger};
use crate::ledger::spreadsheet::{self, CSV, LAYOUT};
use crate::ledger::steps;
use crate::ledger::transfer_query::{
    self, FILTERS, INHERIT, STEPS, describe_filters, describe_scope,
};
use crate::ledger::transfer_row::{Details, visibility};
use crate::ledger::transfer_stream::{Layout, List, NDJSON, with_start};
use crate::ledger::transfers::TRANSFERS;
use crate::openapi::Operation;
use crate::routes::Routes;

pub const MADE: &[&str] = &[JSON, CSV, NDJSON];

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
    let description = "Lists the hold, its adjustments, the captures, the void and the refunds of a payment, and the \
        other postings of their transactions, the oldest first. Each step leads to the same list. \
        An expiry shows as the status of the hold. A refused transfer has no steps. Steps that the \
        token may not read are left out. As CSV, the list always has the layout `spreadsheet`.";
    about_list("listSteps", "List the steps of a payment", description).path(
        "id",
        "A step or a transaction.",
        schema::transfer_id(),
    )
}

/// Describes the pages and formats that all these lists have.
fn about_list(id: &'static str, summary: &'static str, description: &'static str) -> Operation {
    let operation = Operation::new(id, "transfers", summary, description);
    spreadsheet::describe(operation.reads().pages().makes(MADE))
        .sends(&["Quorate-Complete-From"])
        .answers_also::<SearchPage<TransferBody>>(
            200,
            "A page of transfers as JSON, or all transfers as CSV or NDJSON.",
            &[(CSV, schema::text()), (NDJSON, schema::text())],
        )
}

fn about(id: &'static str, summary: &'static str) -> Operation {
    let description = "By default, the list has the posted transfers, sorted by log time. All pages show the state at the log index of the \
        first page, so transfers that are posted later are not included. If a node has forgotten the holds or the metadata of that \
        state, its page shows and names a later one. A page scans a limited number of rows for the filters, so \
        it can be short or empty even if more pages follow. As CSV or NDJSON, the answer is the whole list at one log index, \
        and `limit` and `cursor` are not allowed. If the body ends without its last chunk, the list is not complete. \
        Spreadsheets cannot mistake a CSV cell for a formula, because ids begin with a letter or a digit, and metadata begins \
        with a brace.";
    describe_filters(about_list(id, summary, description))
}

async fn of_path(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?.into_owned();
    select(app, call, Listed::Transfers, &[], Some(id))?
        .answer(app, call)
        .await
}

async fn of_query(app: &Shared, call: &ClientRequest) -> Result {
    let own = ["account", "ledger", STEPS, INHERIT];
    select(app, call, Listed::Transfers, &own, None)?
        .answer(app, call)
        .await
}

async fn of_payment(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?.into_owned();
    let asked = Asked::read(app, call, STEPS, &[], |_, _| {
        (Selection::Payment(id.clone()), id)
    })?;
    asked.answer(app, call).await
}

/// The transfers of a list.
#[derive(Clone)]
pub enum Selection {
    Matches(Box<TransferQuery>),
    /// The steps of the payment that contains this transfer.
    Payment(String),
}

/// Reads a request for a list that has the common filters and its `own`. `account` is that in the path.
pub fn select(
    app: &Shared,
    call: &ClientRequest,
    listed: Listed,
    own: &[&'static str],
    account: Option<String>,
) -> Result<Asked<Selection>> {
    let asked = Asked::read(
        app,
        call,
        "transfers",
        &[own, &FILTERS].concat(),
        |params, media| {
            let query = transfer_query::read(params, listed, account, media);
            let fingerprint = transfer_query::fingerprint(&query);
            (Selection::Matches(Box::new(query)), fingerprint)
        },
    )?;
    // Without an account, each transfer is checked.
    if let Selection::Matches(query) = &asked.filter
        && let Some(account) = &query.account
    {
        call.check_access(Scope::Ledger, Access::Read, account)?;
    }
    Ok(asked)
}

impl Selection {
    /// Begins the list of the transfers up to the entry `last`.
    fn scan(
        &self,
        reading: &Reading<'_>,
        shown: &Shown,
        last: u64,
        caller: &Caller,
    ) -> Result<TransferScan> {
        let query = match self {
            Selection::Matches(query) => &**query,
            Selection::Payment(id) => return steps::of_transfer(reading, shown, id, last, caller),
        };
        check_ledger(reading, query.ledger.as_deref(), shown)?;
        if let Some(id) = &query.account
            && !reading.has_account(id)?
        {
            return Err(ApiError::absent(Code::AccountNotFound, id, shown));
        }
        let scan = reading.scan(query.clone(), last, visibility(caller))?;
        if query.listed == Listed::Steps {
            return steps::of_matches(reading, scan, last);
        }
        Ok(scan)
    }
}

/// A request for a list of an account's transfers, or for a statement, which has the same pages and formats.
pub struct Asked<F> {
    /// Media type of the response. Only answers in JSON have pages.
    pub media: &'static str,
    /// Set if a list in CSV has the layout for people.
    pub is_spreadsheet: bool,
    /// The state that the client has chosen.
    at_index: Option<u64>,
    /// Conditions for the read.
    pub terms: ReadTerms,
    /// The requested page.
    pub range: Range,
    /// Log index of the first page, and the position where the previous page ended. `None` for the first page.
    pub begin: Option<(u64, Position)>,
    /// Parameters of this kind of list.
    pub filter: F,
}

impl<F> Asked<F> {
    /// Reads a request for the list `name`. `read` reads its `filters`, and also returns a text that identifies them. A cursor is
    /// valid only for the same filters.
    pub fn read(
        app: &Shared,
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
        let (filter, mut fingerprint) = read(&mut params, media);
        let at_index = params.index("at_index");
        fingerprint.extend(at_index.map(|index| format!("@{index}")));
        let range = Range::read(app.positions(), &mut params, name, &[&fingerprint])?;
        let begin = range.after.as_deref().map(parse_cursor);
        if begin == Some(None) {
            Range::bad_cursor(&mut params);
        }
        params.problems.finish()?;
        Ok(Asked {
            media,
            is_spreadsheet,
            at_index,
            terms,
            range,
            begin: begin.flatten(),
            filter,
        })
    }
}

impl Asked<Selection> {
    /// Waits until this node may read the requested page.
    async fn permit<'c>(&self, app: &Shared, call: &'c ClientRequest) -> Result<Permitted<'c>> {
        let page = self.begin.map(|(index, _)| index);
        let permit = app
            .permit(call, self.terms.after(self.at_index.or(page).unwrap_or(0)))
            .await?;
        Ok(
            match self
                .at_index
                .map(EarlierState::Exact)
                .or(page.map(EarlierState::Page))
            {
                Some(earlier) => permit.of(earlier),
                None => permit,
            },
        )
    }

    /// Answers with the transfers in the requested format.
    async fn answer(self, app: &Shared, call: &ClientRequest) -> Result {
        let has_steps = match &self.filter {
            Selection::Matches(query) => query.listed == Listed::Steps,
            Selection::Payment(_) => true,
        };
        let details = Details::for_reader(&call.caller);
        if self.media == JSON {
            let read = move |reading: &Reading<'_>,
                             scan: &mut TransferScan,
                             room: &mut PageRoom<'_>,
                             limit| {
                let details = details.of_list(scan);
                room.fill(limit, |_, count| {
                    let found = scan.next(reading, count)?;
                    Ok((details.bodies(reading, found.rows)?, found.more))
                })
            };
            return self.answer_page(app, call, read).await;
        }
        let (permit, caller) = (self.permit(app, call).await?, call.caller.clone());
        let list = List::begin(permit, move |reading, shown| {
            self.filter.scan(reading, shown, reading.index(), &caller)
        })
        .await?;
        let layout = match self.media {
            // A list of steps is for people.
            CSV if self.is_spreadsheet || has_steps => {
                Layout::of_spreadsheet(list.clone().survey().await?, details)
            }
            CSV => Layout::of_csv(details),
            _ => Layout::of_json_lines(details),
        };
        list.answer(layout, call.needs_length).await
    }

    /// Answers with the page that `read` takes from the list. Its last argument is the limit.
    pub async fn answer_page(
        self,
        app: &Shared,
        call: &ClientRequest,
        read: impl Fn(
            &Reading<'_>,
            &mut TransferScan,
            &mut PageRoom<'_>,
            usize,
        ) -> Result<Rows<EncodedRow, Position>>
        + Send
        + 'static,
    ) -> Result {
        let (permit, caller) = (self.permit(app, call).await?, call.caller.clone());
        let read_page = move |reading: &Reading<'_>, shown: &Shown, room: &mut PageRoom<'_>| {
            // Even a page of a later state has no later transfers, so that every list ends.
            let (first_page, after) = self.begin.unzip();
            let last = first_page.unwrap_or(reading.index());
            let mut scan = self.filter.scan(reading, shown, last, &caller)?;
            scan.after = after;
            let (rows, more) = read(reading, &mut scan, room, self.range.limit)?;
            let next = more.map(|after| cursor(last, after));
            Ok(SearchPage {
                page: self.range.page_to(shown.index(), rows, next),
                complete_from: scan.complete_ns().map(rfc3339),
            })
        };
        let (page, shown) = permit.page(app.limits.page_bytes_max, read_page).await?;
        let response = Response::json(&page)
            .link_next(call, &page.page)
            .read(&shown);
        Ok(with_start(response, page.complete_from))
    }
}

/// Parses a cursor. Returns the log index of the first page, and the position where the previous page ended. A list can
/// add further words.
pub fn parse_cursor(text: &str) -> Option<(u64, Position)> {
    let (first_index, after) = text.split(' ').next()?.split_once(':')?;
    Some((first_index.parse().ok()?, position::parse(after).ok()?))
}

/// Formats the output of [`parse_cursor`].
pub fn cursor(first_index: u64, after: Position) -> String {
    format!("{first_index}:{after}")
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
