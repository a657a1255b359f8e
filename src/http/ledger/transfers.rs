//! The endpoints that post one transfer and show it. Holds, adjustments, captures, voids and refunds are
//! transfers too.

use std::slice;

use crate::ledger::posting::permission::write_postings;
use crate::ledger::posting::results::{show_as_made, skipped_in};
use crate::ledger::posting::{Chains, Prepared, Sent, prepare};
use quorate_client::api::schema;
use quorate_client::api::transfers::{PostedBody, TransferBody};
use quorate_machine::notes::Note;
use quorate_machine::{Reply, TransferResult, id, reply};
use quorate_storage::state::At;
use serde_json::{Value, json};

use crate::access::{Need, READ_LEDGER};
use crate::app::Shared;
use crate::core::{
    ApiError, BodyLimit, ClientRequest, Code, Cost, Repeat, Response, Result, Rules,
    created_status, location,
};
use crate::idempotency::WriteTerms;
use crate::input::fields::describe;
use crate::input::json::read_object;
use crate::ledger::refusals::refused;
use crate::ledger::transactions;
use crate::ledger::transfer_row::{Details, check_seen, transfer_body};
use crate::openapi::Operation;
use crate::routes::Routes;

pub const TRANSFERS: &str = "/v1/transfers/";

pub fn routes() -> Routes {
    Routes::default()
        .route(
            "POST /v1/transfers",
            Rules::write(Need::Post, Repeat::ById).large(BodyLimit::Plain, 3),
            create,
            Operation::new(
                "createTransfer",
                "transfers",
                "Post a transfer",
                "Debits one account and credits another, or changes nothing. A repeated request has no second effect. If the \
                 transfer is refused because of the ledger's state, such as insufficient funds, its id stays refused. If `of` names a \
                 transaction with several postings, the step is taken for all of them that have something left or for none. \
                 The answer is then a transaction, and `skipped` names the others. It is one with a fee or splits too. For a \
                 refund or a void, the scope `ledger:refund` can be enough.",
            )
            .writes()
            .takes(describe(Sent::read_alone), example("t1"))
            .answers::<PostedBody>(201, "The transfer was posted.")
            .answers::<PostedBody>(200, "The transfer was posted earlier, with the same fields.")
            .sends(&["Location"]),
        )
        .route(
            "GET /v1/transfers/{id}",
            Rules::read(READ_LEDGER),
            show,
            Operation::new(
                "getTransfer",
                "transfers",
                "Get a transfer",
                "Returns a transfer that was posted or permanently refused.",
            )
            .reads()
            .path("id", "The transfer.", schema::transfer_id())
            .answers::<TransferBody>(200, "The transfer."),
        )
}

/// Returns an example of a valid transfer.
pub fn example(id: &str) -> Value {
    json!({
        "id": id, "debit_account": "bank", "credit_account": "users:alice", "amount": "12.50", "code": 1,
        "metadata": { "order": "77" },
    })
}

async fn create(app: &Shared, call: &ClientRequest) -> Result {
    call.expect_json()?;
    let terms = call.terms("POST /v1/transfers")?;
    let mut sent = [read_object(&call.body, Sent::read_alone)?];
    let sent = (&mut sent[..], Chains::Transactions);
    let mut chain = prepare(app, call, sent, |_| String::new(), terms.deadline).await?;
    if chain.len() == 1 {
        post(app, call, &terms, chain.remove(0)).await
    } else {
        transactions::post(app, call, &terms, chain, "of").await
    }
}

/// Posts a single transfer.
async fn post(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    posting: Prepared<'_>,
) -> Result {
    let pending = write_postings(app, call, terms, slice::from_ref(&posting));
    let written = pending
        .await
        .map_err(|error| error.check(|| format!("{TRANSFERS}{}", posting.id)))?;
    let outcome = match &written.reply {
        Reply::Transfers(results) if results.len() == 1 => results[0],
        _ => return Err(ApiError::refused(&written)),
    };
    let (existence, at) = match outcome {
        TransferResult::Created(at) => (reply::Existence::Created, at),
        TransferResult::Exists(at) => (reply::Existence::Existed, at),
        TransferResult::Skipped => return Err(ApiError::lost("transfer")),
        TransferResult::Refused(refusal) => {
            return Err(refused(app, call, &posting, refusal, &written).await?);
        }
    };
    // A transfer that was just applied is still in memory, and has a note only if the request has terms.
    let is_new = existence == reply::Existence::Created;
    let (id, is_plain) = (
        posting.id.to_string(),
        is_new && posting.resolved.terms.is_none(),
    );
    let cost = if is_plain { Cost::Point } else { Cost::Short };
    let reader = app.state.reader();
    let read = reader.ledger_after(&written, cost, move |reading| {
        let mut row = reading.transfer_at(at, &id)?;
        reading.fill_transfers(slice::from_mut(&mut row))?;
        let note = if is_plain {
            Note::default()
        } else {
            reading.notes(slice::from_ref(&row))?.remove(0)
        };
        Ok((row, note))
    });
    let At {
        mut index,
        value: (mut row, note),
    } = read.await?;
    if is_new {
        show_as_made(slice::from_mut(&mut row), slice::from_ref(&posting));
        index = written.index;
    }
    let mut transfer = transfer_body(row, note);
    let (status, result) = created_status(existence);
    transfer.result = Some(result);
    transfer.index = Some(index);
    transfer.skipped = skipped_in(slice::from_ref(&posting), &[outcome]);
    let response = Response::json(&transfer).status(status).written(&written);
    Ok(location(response, &format!("{TRANSFERS}{}", posting.id)))
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?.into_owned();
    let permit = app.permit(call, call.only_read_terms()?).await?;
    let caller = call.caller.clone();
    let read = permit.ledger(Cost::Short, move |reading, shown| {
        let row = reading.transfer(id::named_transfer(&id))?;
        let row = row.ok_or_else(|| ApiError::absent(Code::TransferNotFound, &id, shown))?;
        check_seen(&caller, &row)?;
        Ok(Details::for_reader(&caller)
            .bodies(reading, vec![row])?
            .remove(0))
    });
    let (mut transfer, shown) = read.await?;
    transfer.index = Some(shown.index());
    Ok(Response::json(&transfer).read(&shown))
}
