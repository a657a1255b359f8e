//! The endpoints that post one transfer and show it. Holds, captures, voids and refunds are
//! transfers too.

use std::borrow::Cow;
use std::slice;
use std::time::Instant;

use quorate_client::api::schema;
use quorate_client::api::transfers::{PostedBody, TransferBody};
use quorate_machine::{Command, Position, Reply, TransferResult, id, reply};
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
use crate::ledger::draft::{Draft, resolve_amounts, show_as_made};
use crate::ledger::references::{read_earlier, several_postings};
use crate::ledger::refusals::refused;
use crate::ledger::transactions::{self, link};
use crate::ledger::transfer_row::{Refunds, author, check_seen, show_refunds, transfer_body};
use crate::openapi::Operation;
use crate::routes::Routes;

pub const TRANSFERS: &str = "/v1/transfers/";
/// Maximum number of postings for which a step does not count as a large write.
const QUICK_STEPS_MAX: usize = 256;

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
                 transaction with several postings, the step is taken for each of them or for none, and the answer is a transaction.",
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
            Refunds::describe(Operation::new(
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
    let draft = read_object(&call.body, Draft::read)?;
    let mut chain = steps(app, call, draft, terms.deadline).await?;
    resolve_amounts(app, call, |_| String::new(), &mut chain, terms.deadline).await?;
    match chain.len() {
        1 => post(app, call, &terms, chain.remove(0)).await,
        2..=QUICK_STEPS_MAX => transactions::post(app, call, &terms, chain, "of").await,
        _ => {
            // Admission control has judged this write by its short body.
            let _turn = app.turn_for_large_write(terms.deadline).await?;
            transactions::post(app, call, &terms, chain, "of").await
        }
    }
}

/// Looks up the transfer that `draft` refers to, if any. If it is a transaction with several postings, returns the step for each posting.
async fn steps<'a>(
    app: &Shared,
    call: &ClientRequest,
    mut draft: Draft<'a>,
    deadline: Instant,
) -> Result<Vec<Draft<'a>>> {
    let Some(of) = draft.of.clone() else {
        return Ok(vec![draft]);
    };
    let found = read_earlier(app, slice::from_ref(&draft), deadline).await?;
    let mut earlier = found.into_iter().next().unwrap_or_default();
    let count = earlier.len();
    if count < 2 {
        draft.refer_to(call, earlier.pop())?;
        return Ok(vec![draft]);
    }
    let mut chain = Vec::with_capacity(count);
    for (place, posting) in earlier.into_iter().enumerate().rev() {
        let mut step = draft.clone();
        step.of = Some(format!("{of}/{}", place + 1).into());
        step.metadata = Cow::default();
        step.refer_to(call, Some(posting))?;
        chain.push(step);
    }
    if !draft.takes_all() {
        return Err(several_postings("/of", &of, count));
    }
    link(&mut chain, draft.id, draft.metadata);
    // The ledger refuses a chain without an end.
    chain[count - 1].linked = draft.linked;
    Ok(chain)
}

/// Posts a single transfer.
async fn post(
    app: &Shared,
    call: &ClientRequest,
    terms: &Terms<'_>,
    mut draft: Draft<'_>,
) -> Result {
    let command = Command::Transfers(vec![draft.command()]);
    let pending = write(app, call, terms, command);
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
        TransferResult::Refused(rejection) => {
            return Err(refused(app, call, &mut draft, rejection, &written).await?);
        }
    };
    let mut row = row.value;
    if existence == reply::Existence::Created {
        show_as_made(slice::from_mut(&mut row), slice::from_ref(&draft));
    }
    let mut transfer = transfer_body(row);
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
    let refunds = Refunds::preferred_by(call);
    let (refunded, row) = blocking(move || {
        let row = view.transfer(id::named_transfer(&wanted))?;
        Ok((refunds.read(&view, row.value.as_slice(), row.index)?, row))
    })
    .await?;
    let found = row
        .value
        .ok_or_else(|| ApiError::absent(Code::TransferNotFound, &id, row.index, &permit))?;
    check_seen(call, &found)?;
    let author = author(app.raft.view(), call, &found).await?;
    let mut transfer = transfer_body(found);
    transfer.author = author;
    show_refunds(slice::from_mut(&mut transfer), &refunded);
    transfer.index = Some(row.index);
    Ok(Response::json(&transfer).read(row.index, &permit))
}
