//! The endpoint that tells a client who it is, and what it may do.

use quorate_client::api::tokens::{Identity, Permission};
use quorate_machine::ACCESS_KEY;
use quorate_machine::calendar::rfc3339;
use quorate_storage::state::View;

use crate::access::{AccessList, Need};
use crate::app::Shared;
use crate::core::{ClientRequest, Cost, Response, Result, Rules};
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    Routes::default().route(
        "GET /v1/whoami",
        Rules::read(Need::AnyToken),
        show,
        Operation::new(
            "getIdentity",
            "tokens",
            "Get the name and the permissions of the sender",
            "The asked node answers from its own copy of the tokens. A request that needs no token and has none gets all scopes and no name.",
        )
        .answers::<Identity>(200, "The sender of this request."),
    )
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    let expires_ns = match call.caller.token() {
        Some(name) => expiry(app, name.to_owned()).await?,
        None => None,
    };
    let permissions = call.caller.permissions().into_iter();
    let permissions = permissions.map(|(scope, prefix)| Permission {
        scope: scope.to_owned(),
        prefix: prefix.to_owned(),
    });
    Ok(Response::json(&Identity {
        name: call.caller.name().map(str::to_owned),
        expires_at: expires_ns.map(rfc3339),
        permissions: permissions.collect(),
    }))
}

/// Returns the time from which the token `name` is no longer valid. The access list can be long.
async fn expiry(app: &Shared, name: String) -> Result<Option<u64>> {
    let read = move |view: &View| {
        let row = view.key(ACCESS_KEY.as_bytes())?.value;
        let list = row.and_then(|row| AccessList::read(&row.value));
        Ok(list.and_then(|list| list.tokens.get(&name)?.expires_ns))
    };
    app.state.reader().read(Cost::Long, read).await
}
