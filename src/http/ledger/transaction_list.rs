//! The list of transactions, which shows a payment with its fee and its splits as one element.

use quorate_client::api::answer::SearchPage;
use quorate_client::api::transfers::TransactionBody;
use quorate_machine::{Fault, Position, id};
use quorate_storage::state::{Listed, Reading, TransferRow, TransferScan};

use crate::access::{Caller, READ_LEDGER};
use crate::app::Shared;
use crate::core::{ClientRequest, JSON, Result, Rules, choose_media};
use crate::ledger::references::postings;
use crate::ledger::transactions::transaction_body;
use crate::ledger::transfer_list::select;
use crate::ledger::transfer_query::{describe_filters, describe_scope};
use crate::ledger::transfer_row::{Details, is_seen};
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
    let asked = select(call, Listed::Transactions, &["account", "ledger"], None)?;
    let caller = call.caller.clone();
    let read = move |reading: &Reading<'_>, scan: &mut TransferScan, limit| {
        let found = read_page(reading, scan, limit, &caller)?;
        // Postings are completed together, because they share entries.
        let mut bodies = Details::ALL
            .of_list(scan)
            .bodies(reading, found.postings)?
            .into_iter();
        let transaction = |(id, count)| TransactionBody {
            id,
            ..transaction_body(bodies.by_ref().take(count).collect(), reading.index())
        };
        Ok((
            found.transactions.into_iter().map(transaction).collect(),
            found.more,
        ))
    };
    asked.answer_page(app, call, read).await
}

#[derive(Default)]
struct Found {
    /// The id of each transaction, and how many of `postings` it has.
    transactions: Vec<(String, usize)>,
    postings: Vec<TransferRow>,
    /// The position after which the next page begins.
    more: Option<Position>,
}

/// Returns up to `limit` further transactions.
fn read_page(
    reading: &Reading<'_>,
    scan: &mut TransferScan,
    limit: usize,
    caller: &Caller,
) -> Result<Found, Fault> {
    let (mut page, mut count) = (Found::default(), 0);
    let order = scan.query().order;
    loop {
        let wanted = limit - page.transactions.len();
        let matches = match scan.next(reading, wanted) {
            // The page ends before a missing period file, and the next one names it.
            Err(fault) if fault.archived.is_some() && page.more.is_some() => return Ok(page),
            matches => matches?,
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
                postings(reading, &id)?
            } else {
                vec![row]
            };
            count += rows.len();
            page.more = order.last(rows.iter().map(|row| row.position));
            rows.retain(|row| is_seen(caller, row));
            page.transactions.push((id, rows.len()));
            page.postings.append(&mut rows);
            if count >= POSTINGS_MAX {
                return Ok(page);
            }
        }
        // The scan may have stopped within the last transaction.
        page.more = matches
            .more
            .and_then(|after| order.last(page.more.into_iter().chain([after])));
        match page.more {
            Some(after) if !is_short && page.transactions.len() < limit => scan.after = Some(after),
            _ => return Ok(page),
        }
    }
}
