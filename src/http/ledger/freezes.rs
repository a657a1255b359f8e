//! The endpoint that freezes an account.

use quorate_client::api::answer::Indexed;
use quorate_client::api::ledgers::AccountState;
use quorate_client::api::schema;
use quorate_machine::{Command, Freeze, FreezeCommand, Reply};
use serde_json::json;

use crate::access::{Access, Need, Scope};
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Repeat, Response, Result, Rules};
use crate::idempotency::write;
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::ledger::ledgers::{ACCOUNTS, account_after, account_body};
use crate::openapi::Operation;
use crate::routes::Routes;

const ROUTE: &str = "PUT /v1/accounts/{id}/freeze";
const SIDES: &[&str] = &["debits", "credits", "both", "none"];

pub fn routes() -> Routes {
    let description = "A frozen side takes part in no transfer, hold, capture or refund, unless it is forced. Such a refusal leaves the id \
        free. Without an idempotency key, a repeated request can undo a newer one.";
    Routes::default().route(
        ROUTE,
        Rules::write(Need::Some(Scope::Freeze, Access::Write), Repeat::ByKey).audited(),
        freeze,
        Operation::new(
            "freezeAccount",
            "accounts",
            "Freeze an account, or lift its freeze",
            description,
        )
        .writes()
        .path("id", "The account.", schema::id())
        .takes(describe(read), json!({ "frozen": "none" }))
        .answers::<Indexed<AccountState>>(200, "The account at `index`."),
    )
}

fn read(fields: &mut Fields<'_, '_>) -> Option<Freeze> {
    let name = fields.about("The frozen sides from now on.").text(
        "frozen",
        "debits, credits, both or none",
        || schema::one_of(SIDES),
        |name| SIDES.contains(&name),
    );
    [Freeze::Debits, Freeze::Credits, Freeze::Both]
        .into_iter()
        .find(|freeze| freeze.name() == name)
}

async fn freeze(app: &Shared, call: &ClientRequest) -> Result {
    let id = call.path_id(ACCOUNTS)?;
    call.expect_json()?;
    let terms = call.terms(ROUTE)?;
    let command = FreezeCommand {
        account: id.to_string(),
        freeze: read_object(&call.body, read)?,
    };
    let pending = write(app, call, &terms, Command::Freeze(command));
    let written = pending
        .await
        .map_err(|error| error.check(|| format!("{ACCOUNTS}{id}")))?;
    if written.reply != Reply::Changed {
        return Err(ApiError::refused(&written));
    }
    let account = account_after(app, &written, &id).await?;
    Ok(Response::at(account.index, account_body(account.value)).written(&written))
}
