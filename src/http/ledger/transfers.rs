//! The endpoints that post one transfer and show it. Holds, captures, voids and refunds are
//! transfers too.

use std::slice;

use quorate_client::api::schema;
use quorate_client::api::transfers::{PostedBody, TransferBody};
use quorate_machine::notes::Note;
use quorate_machine::{Position, Reply, TransferResult, id, reply};
use quorate_storage::state::{At, TransferRow};
use serde_json::{Value, json};

use crate::access::{READ_LEDGER, WRITE_LEDGER};
use crate::app::{Shared, blocking};
use crate::core::{
    ApiError, BodyLimit, ClientRequest, Code, Repeat, Response, Result, Rules, created_status,
    location,
};
use crate::idempotency::{Terms, write};
use crate::input::fields::describe;
use crate::input::json::read_object;
use crate::ledger::draft::{Draft, command, show_as_made};
use crate::ledger::prepare::{Chains, prepare};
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
            Rules::write(WRITE_LEDGER, Repeat::ById).large(BodyLimit::Plain, 3),
            create,
            Operation::new(
                "createTransfer",
                "transfers",
                "Post a transfer",
                "Debits one account and credits another, or changes nothing. A repeated request has no second effect. If the \
                 transfer is refused because of the ledger's state, such as insufficient funds, its id stays refused. If `of` names a \
                 transaction with several postings, the step is taken for all of them that have not ended or for none, and the answer is a transaction.",
            )
            .writes()
            .takes(describe(Draft::read), example("t1"))
            .answers::<PostedBody>(201, "The transfer was posted.")
            .answers::<PostedBody>(200, "The transfer was posted earlier, with the same fields.")
            .sends(&["Location"]),
        )
        .route(
            "GET /v1/transfers/{id}",
            Rules::read(READ_LEDGER),
            show,
            Details::describe(Operation::new(
                "getTransfer",
                "transfers",
                "Get a transfer",
                "Returns a transfer that was posted or permanently refused.",
            ))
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
    let mut chain = vec![read_object(&call.body, Draft::read)?];
    prepare(
        app,
        call,
        Chains::Transactions,
        |_| String::new(),
        &mut chain,
        terms.deadline,
    )
    .await?;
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
    terms: &Terms<'_>,
    mut draft: Draft<'_>,
) -> Result {
    let pending = write(app, call, terms, command(slice::from_ref(&draft)));
    let written = pending
        .await
        .map_err(|error| error.check(|| format!("{TRANSFERS}{}", draft.id)))?;
    let result = match &written.reply {
        Reply::Transfers(results) if results.len() == 1 => results[0],
        _ => return Err(ApiError::refused(&written)),
    };
    let (existence, row) = match result {
        // The transfer was just applied, so it is still in memory, and reading it does not block.
        TransferResult::Created(at) if !written.replayed => (
            reply::Existence::Created,
            app.raft.view().transfer_at(at, &draft.id)?,
        ),
        TransferResult::Created(at) => (reply::Existence::Created, old(app, at, &draft.id).await?),
        TransferResult::Exists(at) => (reply::Existence::Existed, old(app, at, &draft.id).await?),
        TransferResult::Skipped => return Err(ApiError::lost("transfer")),
        TransferResult::Refused(rejection) => {
            return Err(refused(app, call, &mut draft, rejection, &written).await?);
        }
    };
    let mut row = row.value;
    if existence == reply::Existence::Created {
        show_as_made(slice::from_mut(&mut row), slice::from_ref(&draft));
    }
    let mut transfer = if draft.has_terms() || existence == reply::Existence::Existed {
        Details::default()
            .read(app.raft.view(), vec![row], written.index)
            .await?
            .remove(0)
    } else {
        transfer_body(row, Note::default())
    };
    let (status, result) = created_status(existence);
    transfer.result = Some(result);
    transfer.index = Some(written.index);
    let answer = Response::json(&transfer).status(status).written(&written);
    Ok(location(answer, &format!("{TRANSFERS}{}", draft.id)))
}

/// Reads a transfer on a thread for blocking work, because the transfer may no longer be in memory.
async fn old(app: &Shared, at: Position, id: &str) -> Result<At<TransferRow>> {
    let (view, id) = (app.raft.view(), id.to_owned());
    blocking(move || view.transfer_at(at, &id)).await
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?.into_owned();
    let permit = app.permit(call.only_read_terms()?).await?;
    let (view, wanted) = (app.raft.view(), id.clone());
    let details = Details::preferred_by(call);
    let (mut bodies, row) = blocking(move || {
        let row = view.transfer(id::named_transfer(&wanted))?;
        Ok((
            details.bodies(&view, row.value.as_slice().to_vec(), row.index)?,
            row,
        ))
    })
    .await?;
    let found = row
        .value
        .ok_or_else(|| ApiError::absent(Code::TransferNotFound, &id, row.index, &permit))?;
    check_seen(call, &found)?;
    let mut transfer = bodies.remove(0);
    transfer.index = Some(row.index);
    Ok(Response::json(&transfer).read(row.index, &permit))
}
