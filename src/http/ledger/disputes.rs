//! The endpoint that ends a dispute as lost. A chargeback and its win move money, so they are transfers.

use quorate_client::api::schema;
use quorate_client::api::transfers::TransactionBody;
use quorate_machine::disputes::DisputeCommand;
use quorate_machine::kinds::Dispute;
use quorate_machine::{Command, Refusal, Reply, id};
use serde_json::json;

use crate::access::{Access, FORCE_LEDGER, Scope};
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Cost, Repeat, Response, Result, Rules};
use crate::idempotency::write;
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::ledger::fixed_data::{FixedData, Recorded};
use crate::ledger::posting::old_data;
use crate::ledger::transactions::transaction_body;
use crate::ledger::transfer_row::{Details, check_both_accounts};
use crate::ledger::transfers::TRANSFERS;
use crate::openapi::Operation;
use crate::routes::Routes;

const ROUTE: &str = "PUT /v1/transfers/{id}/dispute";
const LOST: &str = Dispute::Lost.name();

pub fn routes() -> Routes {
    let description = "The payer keeps what has not come back, and the dispute can no longer be won. No money moves. The id of a \
        transaction stands for all its chargebacks. A repeated request changes nothing. To win a dispute, post a refund of the \
        chargeback with `\"dispute\": \"won\"`.";
    Routes::default().route(
        ROUTE,
        Rules::write(FORCE_LEDGER, Repeat::ById),
        lose,
        Operation::new(
            "loseDispute",
            "transfers",
            "End a dispute as lost",
            description,
        )
        .writes()
        .path("id", "The chargeback.", schema::transfer_id())
        .takes(describe(read), json!({ "dispute": LOST }))
        .answers::<TransactionBody>(200, "The postings that the id stands for."),
    )
}

fn read(fields: &mut Fields<'_, '_>) {
    fields.about("The end of the dispute.").text(
        "dispute",
        "lost. A win moves money, so it is a refund of the chargeback",
        || schema::one_of(&[LOST]),
        |state| state == LOST,
    );
}

async fn lose(app: &Shared, call: &ClientRequest) -> Result {
    let name = call.path_id_if(TRANSFERS, id::names_transfer)?;
    call.expect_json()?;
    let terms = call.terms(ROUTE)?;
    let deadline = terms.deadline;
    read_object(&call.body, read)?;
    let found = FixedData::new(app, deadline)
        .transactions(call, vec![name.to_string()])
        .await?
        .concat();
    if found.is_empty() {
        return Err(ApiError::new(
            Code::TransferNotFound,
            format!("{name:?} does not exist"),
        ));
    }
    found
        .iter()
        .try_for_each(|posting| check_access(call, posting))?;
    let chargebacks = found.iter().filter(|posting| posting.is_chargeback);
    let payments = Vec::from_iter(chargebacks.filter_map(|chargeback| chargeback.step.of()));
    old_data::recall_claims(app, payments, deadline).await?;

    let positions = Vec::from_iter(found.iter().map(|posting| posting.position));
    let command = Command::Dispute(DisputeCommand::Lose(positions));
    let pending = write(app, call, &terms, command);
    let written = pending.await?;
    match written.reply {
        Reply::Changed => {}
        Reply::Refused(Refusal::WrongKind) => {
            let detail = format!("{name} is no chargeback, so it has no dispute");
            return Err(ApiError::refused(&written).explained(detail));
        }
        _ => return Err(ApiError::refused(&written)),
    }
    let (reader, details) = (app.state.reader(), Details::for_reader(&call.caller));
    let read = reader.ledger_after(&written, Cost::Short, move |reading| {
        let row = |posting: &Recorded| reading.transfer_at(posting.position, &posting.id);
        Ok(details.bodies(reading, found.iter().map(row).collect::<Result<_, _>>()?)?)
    });
    let bodies = read.await?;
    Ok(Response::json(&transaction_body(bodies.value, bodies.index)).written(&written))
}

/// The end of a dispute needs the same scopes as its beginning.
fn check_access(call: &ClientRequest, posting: &Recorded) -> Result<()> {
    let accounts = [&*posting.debit_account, &*posting.credit_account];
    check_both_accounts(call, Scope::Ledger, &posting.id, accounts)?;
    if !posting.is_chargeback {
        return Ok(());
    }
    accounts
        .into_iter()
        .try_for_each(|account| call.check_access(Scope::Force, Access::Write, account))
}
