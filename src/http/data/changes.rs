//! The endpoints that change accounts and transfers: their metadata, and whether an account is closed.

use std::borrow::Cow;

use serde_json::json;

use crate::api::schema;
use crate::api::text::Text;
use crate::http::access::WRITE_LEDGER;
use crate::http::app::{Shared, blocking};
use crate::http::core::{Answer, ApiError, ClientRequest, Code, Indexed, Repeat, Result, Rules};
use crate::http::data::idempotency::{Terms, write};
use crate::http::data::ledgers::{ACCOUNTS, Account};
use crate::http::data::steps::read_named;
use crate::http::data::transfers::{TRANSFERS, Transfer, check_writable};
use crate::http::doc::Operation;
use crate::http::input::fields::{Fields, describe};
use crate::http::input::json::read_object;
use crate::http::routes::Routes;
use crate::machine::{Change, ChangeOf, Command, Fault, Reply, id};
use crate::raft::Written;

pub fn routes() -> Routes {
    let example = json!({ "metadata": { "invoice": "A1", "phone": null } });
    let repeat = "Without an idempotency key, a repeated request can undo a newer change.";
    Routes::default()
        .route(
            "PATCH /v1/accounts/{id}",
            Rules::write(WRITE_LEDGER, Repeat::ByKey),
            change_account,
            Operation::new(
                "changeAccount",
                "accounts",
                "Change an account",
                format!("Changes metadata, and closes the account or opens it again. {repeat}"),
            )
            .writes()
            .path("id", "The account.", schema::id())
            .takes(describe(of_account), example.clone())
            .answers::<Indexed<Account>>(200, "The account as it is now."),
        )
        .route(
            "PATCH /v1/transfers/{id}",
            Rules::write(WRITE_LEDGER, Repeat::ByKey),
            change_transfer,
            Operation::new(
                "changeTransfer",
                "transfers",
                "Change the metadata of a transfer",
                format!("The client must be able to write to both accounts. {repeat}"),
            )
            .writes()
            .path("id", "The transfer.", schema::transfer_id())
            .takes(describe(of_transfer), example)
            .answers::<Transfer>(200, "The transfer as it is now."),
        )
}

fn of_transfer<'a>(fields: &mut Fields<'_, 'a>) -> Cow<'a, str> {
    fields
        .about("The pairs to set. Null removes a pair, and all others stay.")
        .metadata_changes("metadata")
}

/// Reads a change of an account: its metadata, and whether it is closed.
pub fn of_account<'a>(fields: &mut Fields<'_, 'a>) -> (Cow<'a, str>, Option<bool>) {
    let metadata = of_transfer(fields);
    let closed = fields
        .about(
            "True closes the account for new transfers, holds and refunds. False opens it again.",
        )
        .optional_flag("closed");
    (metadata, closed)
}

async fn change_account(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?;
    call.expect_json()?;
    let terms = call.terms("PATCH /v1/accounts/{id}")?;
    let (metadata, closed) = read_object(&call.body, of_account)?;
    let of = ChangeOf::Account { id: &id, closed };
    let metadata = &metadata;
    let written = change(app, call, &terms, Change { of, metadata }).await?;
    let account = app.raft.view().account(&id)?.value;
    let account = account.ok_or_else(|| ApiError::lost("account"))?;
    Ok(Answer::at(written.index, Account::from(account)).written(&written))
}

async fn change_transfer(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?;
    call.expect_json()?;
    let terms = call.terms("PATCH /v1/transfers/{id}")?;
    let metadata = read_object(&call.body, of_transfer)?;
    let found = read_named(app, vec![id.to_string()], terms.deadline).await?;
    let found =
        found.into_iter().flatten().next().ok_or_else(|| {
            ApiError::new(Code::TransferNotFound, format!("{id:?} does not exist"))
        })?;
    check_writable(call, &found)?;
    if let Some(archived) = found.archived.clone().filter(|_| found.lacks_metadata) {
        return Err(Fault::from(*archived).into());
    }
    let of = ChangeOf::Transfer {
        id: id::named_transfer(&id),
        original: if found.is_changed {
            ""
        } else {
            &found.metadata
        },
    };
    let metadata = &metadata;
    let written = change(app, call, &terms, Change { of, metadata }).await?;
    let view = app.raft.view();
    let row = blocking(move || view.transfer_at(found.position, &found.id)).await?;
    let mut transfer = Transfer::from(row.value);
    transfer.index = Some(Text(written.index));
    Ok(Answer::json(&transfer).written(&written))
}

async fn change(
    app: &Shared,
    call: &ClientRequest,
    terms: &Terms<'_>,
    change: Change<'_>,
) -> Result<Written> {
    let pending = write(app, call, terms, Command::Change(change));
    let written = pending
        .await
        .map_err(|error| error.check(|| call.uri.path().to_owned()))?;
    match written.reply {
        Reply::Changed => Ok(written),
        _ => Err(ApiError::refused(&written)),
    }
}
