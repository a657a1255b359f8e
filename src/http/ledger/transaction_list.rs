//! The list of transactions, which shows a payment with its fee and its splits as one element.

use quorate_client::api::answer::SearchPage;
use quorate_client::api::transfers::TransactionBody;
use quorate_machine::{Fault, Position, id};
use quorate_storage::state::TransferRow;

use crate::access::{Caller, READ_LEDGER};
use crate::app::{Shared, blocking};
use crate::core::{ApiError, ClientRequest, Code, JSON, Response, Result, Rules, choose_media};
use crate::ledger::narrowing::Listed;
use crate::ledger::references::postings;
use crate::ledger::transactions::transaction_body;
use crate::ledger::transfer_list::{
    account_in_query, cursor, describe_filters, describe_scope, select,
};
use crate::ledger::transfer_row::{Details, is_seen};
use crate::ledger::transfer_scan::Scan;
use crate::ledger::transfer_stream::with_start;
use crate::openapi::Operation;
use crate::routes::Routes;

/// A page ends with the transaction in which it reaches this number of postings.
const POSTINGS_MAX: usize = 1000;

pub fn routes() -> Routes {
    let description = "Lists each transaction or single transfer of which a posting meets all filters, with the postings that the token \
        may read. Holds, voids and remembered refusals are included. A search by metadata also finds the later steps of a match, and finds \
        refusals only with `status=refused`. Each posting has its refunds and its author. A page can be short or empty even if more follow.";
    let operation = Operation::new(
        "listTransactions",
        "transfers",
        "List payments with their postings",
        description,
    );
    Routes::default().route(
        "GET /v1/transactions",
        Rules::read(READ_LEDGER),
        list,
        describe_scope(describe_filters(operation.reads().pages()))
            .answers::<SearchPage<TransactionBody>>(200, "A page of transactions."),
    )
}

async fn list(app: &Shared, call: &ClientRequest) -> Result {
    choose_media(&call.headers, &[JSON])?;
    let (asked, mut scan, permit) = select(
        app,
        call,
        Listed::Transactions,
        &["account", "ledger"],
        account_in_query,
    )
    .await?;
    let (limit, caller) = (asked.range.limit, call.caller.clone());
    let (found, scan) = blocking(move || Ok((read_page(&mut scan, limit, &caller)?, scan))).await?;
    let pin = scan.pin();
    let found = found
        .ok_or_else(|| ApiError::absent(Code::AccountNotFound, scan.account(), pin, &permit))?;
    // Postings are completed together, because they share entries.
    let mut bodies = Details::ALL
        .read(scan.view().clone(), found.postings, pin)
        .await?
        .into_iter();
    let transactions = found
        .transactions
        .into_iter()
        .map(|(id, count)| TransactionBody {
            id,
            ..transaction_body(bodies.by_ref().take(count).collect(), pin)
        });
    let next = found.more.map(|after| cursor(pin, after));
    let page = SearchPage {
        page: asked.range.page_to(pin, transactions.collect(), next),
        complete_from: scan.complete_from(),
    };
    let answer = Response::json(&page)
        .link_next(call, &page.page)
        .read(pin, &permit);
    Ok(with_start(answer, page.complete_from))
}

#[derive(Default)]
struct Found {
    /// The id of each transaction, and how many of `postings` it has.
    transactions: Vec<(String, usize)>,
    postings: Vec<TransferRow>,
    /// The position after which the next page begins.
    more: Option<Position>,
}

/// Returns up to `limit` further transactions, or `None` if the account does not exist.
fn read_page(scan: &mut Scan, limit: usize, caller: &Caller) -> Result<Option<Found>, Fault> {
    let (mut page, mut count) = (Found::default(), 0);
    loop {
        let wanted = limit - page.transactions.len();
        let matches = match scan.next(wanted) {
            Ok(Some(matches)) => matches,
            // The page ends before a missing period file, and the next one names it.
            Err(fault) if fault.archived.is_some() && page.more.is_some() => return Ok(Some(page)),
            other => return other.map(|_| None),
        };
        let is_short = matches.rows.len() < wanted;
        for row in matches.rows {
            let id = row.id.split('/').next().unwrap_or_default().to_owned();
            if page
                .transactions
                .last()
                .is_some_and(|(last, _)| *last == id)
            {
                continue;
            }
            let mut rows = if row.linked || id::is_posting(&row.id) {
                postings(scan.view(), &id)?.value
            } else {
                vec![row]
            };
            count += rows.len();
            page.more = scan.last_of(rows.iter().map(|row| row.position));
            rows.retain(|row| is_seen(caller, row));
            page.transactions.push((id, rows.len()));
            page.postings.append(&mut rows);
            if count >= POSTINGS_MAX {
                return Ok(Some(page));
            }
        }
        // The scan may have stopped within the last transaction.
        page.more = matches
            .more
            .and_then(|after| scan.last_of(page.more.into_iter().chain([after])));
        match page.more {
            Some(after) if !is_short && page.transactions.len() < limit => {
                scan.continue_after(after)
            }
            _ => return Ok(Some(page)),
        }
    }
}
