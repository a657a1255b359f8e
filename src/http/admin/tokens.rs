//! The endpoints that create, list, rotate and revoke tokens.
//!
//! To change a token, the leader reads the access list and writes a new one. The write fails if the list has changed since it was
//! read. The leader then tries again with the newer list.

use std::borrow::Cow;
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use quorate_client::api::answer::Indexed;
use quorate_client::api::schema;
use quorate_client::api::tokens::{NewToken, Token, Tokens};
use quorate_machine::calendar::rfc3339;
use quorate_machine::units::nanos;
use quorate_machine::{ACCESS_KEY, Command, Expect, KvPut, Refusal, Reply, VALUE_LEN_MAX};
use quorate_raft::ReadLevel;
use quorate_storage::now_ns;
use serde_json::json;

use crate::access;
use crate::access::{AccessList, AccessToken, Grant, Need, new_secret, scope_names};
use crate::app::{Served, Shared};
use crate::core::{
    ApiError, ClientRequest, Code, Problem, Repeat, Response, Result, Rules, location,
};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::openapi::Operation;
use crate::routes::Routes;

const TOKENS: &str = "/v1/tokens/";

/// Number of attempts to change the list. Only a change by another leader makes a second one necessary.
const ATTEMPTS: usize = 3;

pub fn routes() -> Routes {
    let about = |id, summary, description: &str| Operation::new(id, "tokens", summary, description);
    let scopes: Vec<_> = scope_names().map(|name| format!("`{name}`")).collect();
    let create_about = format!(
        "The answer contains the secret, which is not shown again. The scopes are {}. `write` includes `refund` and `read`. A scope for \
         ledgers or keys can be limited to accounts or keys with a prefix: `ledger:write:shop:` permits only transfers between accounts \
         that begin with `shop:`. `ledger:refund` needs a prefix. Once the cluster has a token, every request needs one.",
        scopes.join(", ")
    );
    let one = |operation: Operation| operation.path("name", "Name of the token.", schema::id());
    let example = json!({ "name": "shop", "scopes": ["ledger:write:shop:", "keys:read"], "valid_for": "720h" });
    Routes::default()
        .route(
            "GET /v1/tokens",
            Rules::read(Need::Tokens),
            all,
            about("listTokens", "List tokens", "The answer has no secrets.")
                .reads()
                .answers::<Indexed<Tokens>>(200, "The tokens, sorted by name."),
        )
        .route(
            "POST /v1/tokens",
            Rules::write(Need::Tokens, Repeat::Never).audited(),
            create,
            about("createToken", "Create a token", &create_about)
                .waits()
                .takes(describe(new_token), example)
                .answers::<NewToken>(201, "The token was created.")
                .sends(&["Location", "Quorate-Index"]),
        )
        .route(
            "POST /v1/tokens/{name}/rotate",
            Rules::write(Need::Tokens, Repeat::Never).audited(),
            rotate,
            one(about(
                "rotateToken",
                "Replace the secret of a token",
                "The answer contains the new secret, which is not shown again. The old one remains valid for the time in `overlap`.",
            ))
            .waits()
            .takes(describe(rotation), json!({ "overlap": "24h" }))
            .sends(&["Quorate-Index"])
            .answers::<NewToken>(200, "The token has a new secret."),
        )
        .route(
            "DELETE /v1/tokens/{name}",
            Rules::write(Need::Tokens, Repeat::ByState).audited(),
            revoke,
            one(about(
                "revokeToken",
                "Revoke a token",
                "From the answer on, the leader refuses the token. A node that serves reads at level `follower` accepts it until \
                 the node has applied this change.",
            ))
            .waits()
            .sends(&["Quorate-Index"])
            .answers::<Token>(200, "The token that was revoked."),
        )
}

/// The token that a request body describes.
pub struct TokenDraft<'a> {
    name: Cow<'a, str>,
    scopes: Vec<String>,
    valid_for: Option<Duration>,
}

pub fn new_token<'a>(fields: &mut Fields<'_, 'a>) -> TokenDraft<'a> {
    TokenDraft {
        name: fields
            .about("The name of the token, chosen by the client.")
            .id("name"),
        scopes: fields
            .about("What the token permits, such as `ledger:write` or `keys:read:config/`.")
            .texts("scopes", Grant::check_new),
        valid_for: fields
            .about("The time after which the token expires. By default, it never does.")
            .duration("valid_for"),
    }
}

/// Reads for how long the old secret remains valid, and the new validity of the token.
pub fn rotation(fields: &mut Fields<'_, '_>) -> (Option<Duration>, Option<Duration>) {
    (
        fields
            .about("The time for which the old secret remains valid. By default, it ends at once.")
            .duration("overlap"),
        fields
            .about("The time after which the token expires. By default, its end does not change.")
            .duration("valid_for"),
    )
}

fn shown(name: &str, token: &AccessToken) -> Token {
    Token {
        name: name.to_owned(),
        scopes: token.scopes.clone(),
        created_at: rfc3339(token.created_ns),
        expires_at: token.expires_ns.map(rfc3339),
    }
}

fn after(now_ns: u64, time: Duration) -> u64 {
    now_ns.saturating_add(nanos(time))
}

fn absent(name: &str) -> ApiError {
    ApiError::new(Code::TokenNotFound, format!("there is no token {name:?}"))
}

async fn all(app: &Shared, call: &ClientRequest) -> Result {
    let terms = call.only_read_terms()?;
    let permit = app.permit(call, terms).await?;
    let (row, state) = permit.point(|view| view.key(ACCESS_KEY.as_bytes()))?;
    let list = row.and_then(|row| AccessList::read(&row.value));
    let list = list.unwrap_or_default();
    let tokens = list.tokens.iter().map(|(name, token)| shown(name, token));
    let tokens = Tokens {
        tokens: tokens.collect(),
    };
    Ok(Response::at(state.index(), tokens).read(&state))
}

async fn create(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.body_deadline()?;
    let draft = read_object(&call.body, new_token)?;
    let (secret, stored) = new_secret();
    let (about, index) = change(app, call, deadline, |list, now| {
        if list.tokens.contains_key(&*draft.name) {
            let detail = format!("there is already a token {:?}", draft.name);
            return Err(ApiError::new(Code::TokenExists, detail));
        }
        let token = AccessToken {
            scopes: draft.scopes.clone(),
            created_ns: now,
            expires_ns: draft.valid_for.map(|time| after(now, time)),
            secrets: vec![stored.clone()],
        };
        let about = shown(&draft.name, &token);
        list.tokens.insert(draft.name.to_string(), token);
        Ok(about)
    })
    .await?;
    let url = format!("{TOKENS}{}", draft.name);
    let response = Response::json(&NewToken { about, secret }).status(StatusCode::CREATED);
    Ok(location(response.index(index), &url))
}

async fn rotate(app: &Shared, call: &ClientRequest) -> Result {
    let (name, deadline) = (call.path_id(TOKENS)?, call.body_deadline()?);
    let (overlap, valid_for) = read_object(&call.body, rotation)?;
    let (secret, stored) = new_secret();
    let (about, index) = change(app, call, deadline, |list, now| {
        let token = list.tokens.get_mut(&*name).ok_or_else(|| absent(&name))?;
        let until = after(now, overlap.unwrap_or_default());
        token.secrets.retain_mut(|old| {
            let until = old.until_ns.unwrap_or(u64::MAX).min(until);
            old.until_ns = Some(until);
            until > now
        });
        token.secrets.push(stored.clone());
        if let Some(time) = valid_for {
            token.expires_ns = Some(after(now, time));
        }
        Ok(shown(&name, token))
    })
    .await?;
    Ok(Response::json(&NewToken { about, secret }).index(index))
}

async fn revoke(app: &Shared, call: &ClientRequest) -> Result {
    let name = call.path_id(TOKENS)?;
    let deadline = call.only_deadline()?;
    let revoke = |list: &mut AccessList, _| {
        let removed = list.tokens.remove(&*name);
        removed
            .map(|token| shown(&name, &token))
            .ok_or_else(|| absent(&name))
    };
    let (revoked, index) = change(app, call, deadline, revoke).await?;
    Ok(Response::json(&revoked).index(index))
}

/// Changes the access list with `edit`, which also gets the time of the change. Returns the result of `edit` and the log index of
/// the write. If another request changes the list at the same time, `edit` is called again with the new list.
async fn change<T>(
    app: &Served,
    call: &ClientRequest,
    deadline: Instant,
    edit: impl Fn(&mut AccessList, u64) -> Result<T>,
) -> Result<(T, u64)> {
    let _changing = app.access_changes.lock().await;
    for _ in 0..ATTEMPTS {
        app.raft.read(ReadLevel::Leader, deadline).await?;
        let row = app
            .state
            .point(|view| view.key(ACCESS_KEY.as_bytes()))?
            .value;
        let (mut list, expect) = match &row {
            Some(row) => {
                let list = AccessList::read(&row.value).unwrap_or_default();
                (list, Expect::At(row.modified))
            }
            None => (AccessList::default(), Expect::Absent),
        };
        // The token of the caller may have been revoked a moment ago.
        if let Some(name) = call.caller.token()
            && !list.tokens.contains_key(name)
        {
            let detail = "the token was revoked during the request";
            return Err(ApiError::new(Code::Unauthenticated, detail));
        }
        // The check below uses the same time, so that a new token cannot expire before it is checked.
        let now = now_ns();
        let edited = edit(&mut list, now)?;
        // The owner of a certificate can always create a token with the scope `admin`. Without certificates, the first token needs
        // no credential, and all others need such a token.
        if app.tls.is_none()
            && !list.tokens.is_empty()
            && !access::Tokens::new(&list).has_admin(now)
        {
            let detail = "there would be tokens, but none with the scope admin, so nobody could change tokens any more: create a \
                          token with the scope admin first, and revoke the last one only after all other tokens";
            return Err(ApiError::new(Code::NoAdminToken, detail));
        }
        let value = serde_json::to_vec(&list).expect("the list is JSON");
        if value.len() > VALUE_LEN_MAX {
            let detail = "the access list has no room for another token: revoke one first";
            return Err(ApiError::new(Code::TooManyItems, detail));
        }
        let command = Command::KvPut(KvPut {
            key: ACCESS_KEY,
            value: &value,
            expect,
        });
        let written = app.raft.write(&command, deadline).await?;
        match written.reply {
            Reply::Refused(Refusal::PreconditionFailed { .. }) => {}
            Reply::Refused(_) => return Err(ApiError::refused(&written)),
            _ => return Ok((edited, written.index)),
        }
    }
    let detail = "other requests changed the access list at the same time";
    Err(Problem::new(Code::PreconditionFailed, detail).into())
}
