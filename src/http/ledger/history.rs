//! The endpoints that list the history of an account or a payment.

use quorate_client::api::answer::SearchPage;
use quorate_client::api::history::Fact;
use quorate_client::api::schema;
use quorate_machine::calendar::rfc3339;
use quorate_machine::id;
use quorate_storage::state::{HistoryPage, HistoryQuery, Order, Reading};

use crate::access::{Access, READ_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{
    ApiError, ClientRequest, Code, Range, Response, Result, Rules, Shown, list_params,
};
use crate::ledger::fact_body::fact_bodies;
use crate::ledger::ledgers::ACCOUNTS;
use crate::ledger::steps;
use crate::ledger::transfer_list::{cursor, parse_cursor};
use crate::ledger::transfer_row::is_seen;
use crate::ledger::transfers::TRANSFERS;
use crate::openapi::Operation;
use crate::routes::Routes;

const SORTS: &[&str; 2] = &["time", "-time"];

pub fn routes() -> Routes {
    let of_account = "Lists the creation of the account, and each change of its credit limit, its freeze, its metadata and \
        whether it is closed. Its transfers have their own list.";
    let of_payment = "Lists the steps of the payment as `listSteps` finds them, but as they were posted, with the expiries of \
        holds and each change of metadata or of a dispute. Steps that the token may not read are left out.";
    Routes::default()
        .route(
            "GET /v1/accounts/{id}/history",
            Rules::read(READ_LEDGER),
            account_history,
            about(Operation::new(
                "listAccountHistory",
                "accounts",
                "List who changed what in an account",
                of_account,
            ))
            .path("id", "The account.", schema::id()),
        )
        .route(
            "GET /v1/transfers/{id}/history",
            Rules::read(READ_LEDGER),
            payment_history,
            about(Operation::new(
                "listPaymentHistory",
                "transfers",
                "List who changed what in a payment",
                of_payment,
            ))
            .path("id", "A step or a transaction.", schema::transfer_id()),
        )
}

fn about(operation: Operation) -> Operation {
    operation
        .reads()
        .pages()
        .query(
            "sort",
            "The order: `time` starts with the oldest event, `-time` with the newest.",
            schema::one_of(SORTS),
        )
        .answers::<SearchPage<Fact>>(200, "A page of events, with the values before and after.")
}

async fn account_history(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?.into_owned();
    call.check_access(Scope::Ledger, Access::Read, &id)?;
    answer(app, call, move |reading, shown, query| {
        let page = reading.account_history(&id, query)?;
        page.ok_or_else(|| ApiError::absent(Code::AccountNotFound, &id, shown))
    })
    .await
}

async fn payment_history(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?.into_owned();
    let caller = call.caller.clone();
    answer(app, call, move |reading, shown, query| {
        let steps = steps::find(reading, shown, &id, query.last, &caller)?;
        Ok(reading.payment_history(&steps.positions, |row| is_seen(&caller, row), query)?)
    })
    .await
}

/// Answers with the page that `read` finds.
async fn answer(
    app: &Shared,
    call: &ClientRequest,
    read: impl Fn(&Reading<'_>, &Shown, HistoryQuery) -> Result<HistoryPage> + Send + 'static,
) -> Result {
    let mut params = call.params(&list_params(&["sort"]));
    let terms = call.read_terms(&mut params);
    let orders = [Order::Ascending, Order::Descending];
    let order = params.choice("sort", Code::UnsupportedSort, SORTS, orders);
    let order = order.unwrap_or_default();
    let range = Range::read(
        app.positions(),
        &mut params,
        call.uri.path(),
        &[&format!("{order:?}")],
    )?;
    let begin = range.after.as_deref().map(parse_cursor);
    if begin == Some(None) {
        Range::bad_cursor(&mut params);
    }
    params.problems.finish()?;
    // Facts never change, so the log index of the first page only says where the list ends.
    let (first_page, after) = begin.flatten().unzip();
    let permit = app
        .permit(call, terms.after(first_page.unwrap_or(0)))
        .await?;
    let epoch = app.positions().epoch;
    let read = permit.page(app.limits.page_bytes_max, move |reading, shown, room| {
        let (last, mut complete_ns) = (first_page.unwrap_or(reading.index()), None);
        let (facts, more) = room.fill(range.limit, |end, limit| {
            let query = HistoryQuery {
                order,
                after: end.copied().or(after),
                last,
                limit,
            };
            let page = read(reading, shown, query)?;
            complete_ns = page.complete_ns;
            let mut facts = fact_bodies(reading, page.facts)?;
            // The feed has the same ids, and continues after them.
            for fact in &mut facts {
                fact.id = format!("{epoch}{}", fact.id);
            }
            Ok((facts, page.more))
        })?;
        let next = more.map(|after| cursor(last, after));
        Ok(SearchPage {
            page: range.page_to(shown.index(), facts, next),
            complete_from: complete_ns.map(rfc3339),
        })
    });
    let (page, shown) = read.await?;
    let response = Response::json(&page).link_next(call, &page.page);
    Ok(response.read(&shown))
}
