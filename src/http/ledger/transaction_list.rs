//! The list of transactions, which shows a payment with its fee and its splits as one element.

use std::collections::BTreeSet;

use quorate_client::api::answer::SearchPage;
use quorate_client::api::schema;
use quorate_client::api::transfers::TransactionBody;
use quorate_machine::{Position, id};
use quorate_storage::state::{Listed, ReadFault, Reading, TransferRow, TransferScan};

use crate::access::{Caller, READ_LEDGER};
use crate::app::Shared;
use crate::core::{ClientRequest, JSON, PageRoom, Result, Rules, choose_media, encode_row};
use crate::ledger::references::postings;
use crate::ledger::transactions::transaction_body;
use crate::ledger::transfer_list::select;
use crate::ledger::transfer_query::{describe_filters, describe_scope};
use crate::ledger::transfer_row::{Details, is_seen};
use crate::openapi::Operation;
use crate::routes::Routes;

/// A page ends with the transaction in which it reaches this number of postings.
const POSTINGS_MAX: usize = 1000;
/// Usual size of a posting without its metadata, in bytes of JSON.
const FIELDS_BYTES: usize = 500;
/// A payment with more steps is listed without them.
const STEPS_MAX: usize = 200;
/// A page also ends with the transaction at which it has looked through this number of steps.
const STEPS_OF_PAGE_MAX: usize = 5000;

pub fn routes() -> Routes {
    let description = "Lists each transaction or single transfer of which a posting meets all filters, with the postings that the token \
        may read. Holds, voids and remembered refusals are included. A search by metadata also finds the later steps of a match, and finds \
        refusals only with `status=refused`. Each posting has its refunds and its author. A page can be short or empty even if more follow.";
    let operation = Operation::new(
        "listTransactions",
        "transfers",
        "List payments with their postings",
        description,
    )
    .reads_header(
        "Prefer",
        "With `steps`, the first transaction of each payment in the page has `steps`.",
        schema::text(),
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
    let asked = select(
        app,
        call,
        Listed::Transactions,
        &["account", "ledger"],
        None,
    )?;
    let (caller, has_steps) = (call.caller.clone(), call.prefers("steps"));
    let read =
        move |reading: &Reading<'_>, scan: &mut TransferScan, room: &mut PageRoom<'_>, limit| {
            let steps = has_steps.then(StepSearch::default);
            let found = read_page(reading, scan, room, limit, &caller, steps)?;
            // Postings are completed together, because they share entries.
            let mut bodies = Details::for_reader(&caller)
                .of_list(scan)
                .bodies(reading, found.rows)?
                .into_iter();
            let transaction = |element: Element| {
                let postings = bodies.by_ref().take(element.postings).collect();
                encode_row(&TransactionBody {
                    id: element.id,
                    steps: bodies.by_ref().take(element.steps).collect(),
                    ..transaction_body(postings, reading.index())
                })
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
    transactions: Vec<Element>,
    /// For each transaction its postings, and then its steps.
    rows: Vec<TransferRow>,
    /// The position after which the next page begins.
    more: Option<Position>,
}

/// A transaction, and how many of the rows of the page belong to it.
struct Element {
    id: String,
    postings: usize,
    steps: usize,
}

/// Finds the steps of the payments in one page.
#[derive(Default)]
struct StepSearch {
    found: BTreeSet<Position>,
    /// Number of steps that were looked through, also in vain.
    cost: usize,
}

impl StepSearch {
    /// Returns the steps of the payment with these `postings`, or nothing if the page has no use for them or cannot have them.
    fn next(
        &mut self,
        reading: &Reading<'_>,
        postings: &[TransferRow],
    ) -> Result<Vec<TransferRow>, ReadFault> {
        let is_new =
            |first: &&TransferRow| first.refusal == 0 && !self.found.contains(&first.position);
        let Some(first) = postings.first().filter(is_new) else {
            return Ok(Vec::new());
        };
        let steps = match reading.steps(&[first.position], reading.index(), STEPS_MAX) {
            Err(fault) if fault.lacks_file() => None,
            steps => steps?,
        };
        let Some(steps) = steps else {
            self.cost += STEPS_MAX;
            return Ok(Vec::new());
        };
        self.cost += steps.positions.len();
        if steps.positions.len() <= postings.len() {
            return Ok(Vec::new());
        }
        self.found.extend(&steps.positions);
        reading.transfers_at(&steps.positions)
    }
}

/// Returns whether `rows`, which are sorted, are all postings of the transaction `id`.
fn is_whole(id: &str, rows: &[TransferRow]) -> bool {
    let mut later = rows.iter().zip(1..).skip(1);
    rows.first().is_some_and(|first| first.id == id)
        && later.all(|(row, number)| row.refusal == 0 && row.id == id::posting(id, number))
        && rows.last().is_some_and(|last| !last.linked)
}

/// Returns up to `limit` further transactions.
fn read_page(
    reading: &Reading<'_>,
    scan: &mut TransferScan,
    room: &mut PageRoom<'_>,
    limit: usize,
    caller: &Caller,
    mut search: Option<StepSearch>,
) -> Result<Found> {
    let (mut page, mut count) = (Found::default(), 0);
    let order = scan.query().order;
    loop {
        let wanted = room.portion(limit - page.transactions.len());
        let matches = match scan.next(reading, wanted) {
            // The page ends before a missing period file, and the next one names it.
            Err(fault) if fault.lacks_file() && page.more.is_some() => return Ok(page),
            matches => matches?,
        };
        let is_short = matches.rows.len() < wanted;
        let mut rest = matches.rows.into_iter().peekable();
        while let Some(row) = rest.next() {
            let (id, mut rows) = (id::transaction_of(&row.id).to_owned(), vec![row]);
            rows.extend(std::iter::from_fn(|| {
                rest.next_if(|row| id::transaction_of(&row.id) == id)
            }));
            if page.transactions.last().is_some_and(|last| last.id == id) {
                continue;
            }
            rows.sort_by_key(|row| row.position);
            // Most filters match all postings, which spares a look-up by id for each.
            if !is_whole(&id, &rows) {
                rows = postings(reading, &id)?;
            }
            count += rows.len();
            page.more = order.last(rows.iter().map(|row| row.position));
            let mut steps = match &mut search {
                Some(search) => search.next(reading, &rows)?,
                None => Vec::new(),
            };
            rows.retain(|row| is_seen(caller, row));
            steps.retain(|row| is_seen(caller, row));
            // A value can need far more room than its hash.
            reading.fill_transfers(&mut rows)?;
            reading.fill_transfers(&mut steps)?;
            page.transactions.push(Element {
                id,
                postings: rows.len(),
                steps: steps.len(),
            });
            // The transaction shows the metadata of its first posting once more.
            let shown = rows.iter().chain(&steps).chain(rows.first());
            room.add(shown.map(|row| FIELDS_BYTES + row.metadata.len()).sum())?;
            page.rows.append(&mut rows);
            page.rows.append(&mut steps);
            let cost = search.as_ref().map_or(0, |search| search.cost);
            if count >= POSTINGS_MAX || cost >= STEPS_OF_PAGE_MAX || room.is_full() {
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
