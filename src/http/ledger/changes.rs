//! The endpoints that change accounts, transfers and transactions: their metadata, limits,
//! and whether an account is closed.

use std::borrow::Cow;

use quorate_client::api::answer::Indexed;
use quorate_client::api::ledgers::AccountState;
use quorate_client::api::schema;
use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_machine::{
    ALL_POSTINGS, Change, ChangeOf, Command, Limits, METADATA_LEN_MAX, METADATA_PAIRS_MAX, Refusal,
    Reply, TRANSACTION_METADATA_MAX, id,
};
use quorate_raft::Written;
use quorate_storage::state::{At, ReadFault, TransferRow};
use serde_json::json;

use crate::access::{Access, Scope, WRITE_LEDGER};
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Cost, Repeat, Response, Result, Rules};
use crate::idempotency::{WriteTerms, write};
use crate::input::amount::SentAmount;
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::ledger::ledgers::{
    ACCOUNTS, NEEDS_ONE_LIMIT, account_after, account_body, limits, resolve_credit_limit,
};
use crate::ledger::metadata::{read_account_changes, read_changes};
use crate::ledger::references::{RowDetail, postings, read_named};
use crate::ledger::scales;
use crate::ledger::transactions::{TRANSACTIONS, transaction_body};
use crate::ledger::transfer_row::{Details, check_writable};
use crate::ledger::transfers::TRANSFERS;
use crate::openapi::Operation;
use crate::routes::Routes;

/// A change of more postings than this counts as a large write.
const SHORT_MAX: usize = 16;

pub fn routes() -> Routes {
    let example = json!({ "metadata": { "invoice": "A1", "coupon": null } });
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
                format!("Changes metadata and the credit limit, adds a limit, and closes the account or opens it again. {repeat}"),
            )
            .writes()
            .path("id", "The account.", schema::id())
            .takes(describe(of_account), example.clone())
            .answers::<Indexed<AccountState>>(200, "The account at `index`."),
        )
        .route(
            "PATCH /v1/transfers/{id}",
            Rules::write(WRITE_LEDGER, Repeat::ByKey),
            change_transfer,
            Operation::new(
                "changeTransfer",
                "transfers",
                "Change the metadata of a transfer",
                format!(
                    "The id of a transaction stands for all of its postings, and `o77/1` only for the first one. The client must be \
                     able to write to all their accounts. {repeat}"
                ),
            )
            .writes()
            .path("id", "The transfer.", schema::transfer_id())
            .takes(describe(read_changes), example.clone())
            .answers::<TransferBody>(200, "The transfer, or the first posting, at `index`."),
        )
        .route(
            "PATCH /v1/transactions/{id}",
            Rules::write(WRITE_LEDGER, Repeat::ByKey),
            change_transaction,
            Operation::new(
                "changeTransaction",
                "transfers",
                "Change the metadata of a transaction",
                format!("Changes all postings or none. The client must be able to write to all their accounts. {repeat}"),
            )
            .writes()
            .path("id", "The transaction.", schema::id())
            .takes(describe(read_changes), example)
            .answers::<TransactionBody>(200, "The transaction at `index`."),
        )
}

/// The change of an account that a request body describes.
pub struct AccountChange<'a> {
    pub metadata: Cow<'a, str>,
    pub closed: Option<bool>,
    limits: Option<Limits>,
    credit_limit: Option<SentAmount>,
}

pub fn of_account<'a>(fields: &mut Fields<'_, 'a>) -> AccountChange<'a> {
    let metadata = read_account_changes(fields);
    let closed = fields
        .about(
            "True closes the account for new transfers, holds and refunds. False opens it again.",
        )
        .optional_flag("closed");
    let limits = fields
        .about(
            "All limits that the account has afterwards. None can be removed, and the normal side stays. An account that is beyond \
             a new limit cannot go further. A token needs `ledger:write` without a prefix.",
        )
        .object("limits", |fields| Some(limits(fields)));
    let credit_limit = fields
        .about(
            "How far the balance may go below zero, such as `50.00`. It can be less than the present debt. The account needs \
             exactly one of the two limits, and a token needs `ledger:write` without a prefix.",
        )
        .amount("credit_limit");
    AccountChange {
        metadata,
        closed,
        limits,
        credit_limit,
    }
}

async fn change_account(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?;
    call.expect_json()?;
    let terms = call.terms("PATCH /v1/accounts/{id}")?;
    let AccountChange {
        metadata,
        closed,
        limits,
        credit_limit,
    } = read_object(&call.body, of_account)?;
    call.check_access(Scope::Ledger, Access::Write, &id)?;
    let scale = scales::of_account(app, &id, terms.deadline);
    let of = match (limits, resolve_credit_limit(credit_limit, scale).await?) {
        (None, None) => ChangeOf::Account { id: &id, closed },
        (Some(limits), credit_limit) => ChangeOf::Limits {
            id: &id,
            closed,
            limits,
            credit_limit,
        },
        (None, Some(credit_limit)) => ChangeOf::CreditLimit {
            id: &id,
            closed,
            credit_limit,
        },
    };
    let metadata = &metadata;
    let written = change(app, call, &terms, Change { of, metadata }).await?;
    let account = account_after(app, &written, &id).await?;
    Ok(Response::at(account.index, account_body(account.value)).written(&written))
}

async fn change_transfer(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id_if(TRANSFERS, id::names_transfer)?;
    call.expect_json()?;
    let terms = call.terms("PATCH /v1/transfers/{id}")?;
    let metadata = read_object(&call.body, read_changes)?;
    let found = find_writable(app, call, &terms, &id).await?;
    let (at, first) = (found[0].position, found[0].id.clone());
    let written = change_postings(app, call, &terms, found, &metadata).await?;
    let (reader, details) = (app.state.reader(), Details::for_reader(&call.caller));
    let read = reader.ledger_after(&written, Cost::Short, move |reading| {
        Ok(details.bodies(reading, vec![reading.transfer_at(at, &first)?])?)
    });
    let At { index, mut value } = read.await?;
    let transfer = TransferBody {
        index: Some(index),
        ..value.remove(0)
    };
    Ok(Response::json(&transfer).written(&written))
}

async fn change_transaction(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(TRANSACTIONS)?.into_owned();
    call.expect_json()?;
    let terms = call.terms("PATCH /v1/transactions/{id}")?;
    let metadata = read_object(&call.body, read_changes)?;
    let found = find_writable(app, call, &terms, &id).await?;
    if matches!(&found[..], [only] if only.linked && only.refusal == 0) {
        let detail = format!(
            "{id} is not a transaction, but a transfer of a batch: change /v1/transfers/{id}"
        );
        return Err(ApiError::new(Code::TransferNotFound, detail));
    }
    let is_large = found.len() > SHORT_MAX;
    let written = change_postings(app, call, &terms, found, &metadata).await?;
    let response = async move {
        let (reader, details) = (app.state.reader(), Details::for_reader(&call.caller));
        let read = reader.ledger_after(&written, Cost::Short, move |reading| {
            Ok(details.bodies(reading, postings(reading, &id)?)?)
        });
        let At { index, value } = read.await?;
        let transaction = transaction_body(value, index);
        Ok(Response::json(&transaction).written(&written))
    };
    app.budget.run_if(is_large, response).await
}

/// Returns the transfer `name`, or all postings of the transaction `name`, if the client can change them. The result is not empty.
async fn find_writable(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    name: &str,
) -> Result<Vec<TransferRow>> {
    let mut found = read_named(
        app,
        call,
        vec![name.to_owned()],
        terms.deadline,
        RowDetail::Whole,
    )
    .await?;
    let found = Vec::from_iter(found.pop().into_iter().flatten().map(|found| found.row));
    if found.is_empty() {
        let detail = format!("{name:?} does not exist");
        return Err(ApiError::new(Code::TransferNotFound, detail));
    }
    found.iter().try_for_each(|row| check_writable(call, row))?;
    let unknown = found.iter().find(|row| row.lacks_metadata);
    match unknown.and_then(|row| row.archived.clone()) {
        Some(archived) => Err(ReadFault::Archived(archived).into()),
        None => Ok(found),
    }
}

/// Changes the result of [`find_writable`] with one command.
async fn change_postings(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    found: Vec<TransferRow>,
    metadata: &str,
) -> Result<Written> {
    let id = &match &found[..] {
        [only] => only.id.clone(),
        all => format!("{}{ALL_POSTINGS}", all[0].id),
    };
    let is_large = found.len() > SHORT_MAX;
    // All postings were posted with the same metadata.
    let unchanged = found.into_iter().find(|row| !row.is_changed);
    let original = &unchanged.map(|row| row.metadata).unwrap_or_default();
    let of = ChangeOf::Transfer { id, original };
    let _turn = if is_large {
        Some(app.turn_for_large_write(terms.deadline).await?)
    } else {
        None
    };
    change(app, call, terms, Change { of, metadata }).await
}

async fn change(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    change: Change<'_>,
) -> Result<Written> {
    let pending = write(app, call, terms, Command::Change(change));
    let written = pending
        .await
        .map_err(|error| error.check(|| call.uri.path().to_owned()))?;
    let detail = match written.reply {
        Reply::Changed => return Ok(written),
        Reply::Refused(Refusal::WrongKind) if matches!(change.of, ChangeOf::CreditLimit { .. }) => {
            format!("{NEEDS_ONE_LIMIT}. The same request can add it")
        }
        Reply::Refused(Refusal::WrongKind) if matches!(change.of, ChangeOf::Limits { .. }) => {
            format!("No limit can be removed, so name the present ones too. {NEEDS_ONE_LIMIT}")
        }
        Reply::Refused(Refusal::WrongKind) => {
            "The transfer was refused, so its metadata cannot be changed".to_owned()
        }
        Reply::Refused(Refusal::DateClosed { before }) => format!(
            "The ledger is closed for dates before {before}. No transfer can get such a date. One that has it keeps its metadata, \
             except that null erases a personal value"
        ),
        Reply::Refused(Refusal::MetadataTooLarge) => format!(
            "Metadata can have at most {METADATA_PAIRS_MAX} pairs and {}, and {} in all postings of a transaction together",
            schema::size(METADATA_LEN_MAX),
            schema::size(TRANSACTION_METADATA_MAX)
        ),
        _ => return Err(ApiError::refused(&written)),
    };
    Err(ApiError::refused(&written).explained(detail))
}
