//! Leases of etcd.

use quorate_client::api::text::Text;
use quorate_machine::{Done, KeyCommand, LEASES_MAX, TTL_MAX};
use serde::Serialize;
use serde_json::{Value, json};

use super::message::{
    Message, OUT_OF_RANGE, answer, body, catch_up, encoded, error, execute, header, object,
    refusal, too_large, with_header,
};
use crate::access::{Access, Scope};
use crate::app::{Shared, blocking};
use crate::core::{ClientRequest, Response, Result};
use crate::kv::leases::{Keys, find_lease};

/// Shortest time to live that etcd grants with its default settings, in seconds.
const TTL_MIN: u64 = 2;

fn id(body: &Value) -> Result<u64> {
    Ok(Message(body).number("ID")?.cast_unsigned())
}

/// Returns the message for the lease in `results`. A lease that has ended has only the id that the client has asked for.
fn granted(asked: u64, results: &[Done]) -> Value {
    let (id, ttl) = match results {
        [Done::Lease { id, ttl }] => (*id, *ttl),
        _ => (asked, 0),
    };
    object([("ID", id.cast_signed().into()), ("TTL", ttl.into())])
}

pub async fn grant(app: &Shared, call: &ClientRequest) -> Result {
    let (id, ttl) = {
        let body = body(call)?;
        (id(&body)?, Message(&body).number("TTL")?)
    };
    let ttl = u64::try_from(ttl).unwrap_or(0).max(TTL_MIN);
    if ttl > TTL_MAX {
        return Err(error(OUT_OF_RANGE, "too large lease TTL"));
    }
    let (index, done) = execute(app, call, KeyCommand::Grant { id, ttl }).await?;
    let (revision, results) = done.map_err(refusal)?;
    Ok(answer(app, revision, granted(id, &results)).index(index))
}

pub async fn renew(app: &Shared, call: &ClientRequest) -> Result {
    let id = id(&body(call)?)?;
    let (index, done) = execute(app, call, KeyCommand::Renew(id)).await?;
    let (revision, results) = match done {
        Ok(done) => done,
        Err(_) => (catch_up(app, call, true).await?.revision, Vec::new()),
    };
    let result = with_header(app, revision, granted(id, &results));
    Ok(Response::json(&json!({ "result": result })).index(index))
}

pub async fn revoke(app: &Shared, call: &ClientRequest) -> Result {
    let id = id(&body(call)?)?;
    let (index, done) = execute(app, call, KeyCommand::Revoke(id)).await?;
    Ok(answer(app, done.map_err(refusal)?.0, object([])).index(index))
}

pub async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let (id, has_keys) = {
        let body = body(call)?;
        (id(&body)?, Message(&body).flag("keys")?)
    };
    let counter = catch_up(app, call, false).await?;
    let keys = if has_keys {
        Keys::Listed
    } else {
        Keys::Omitted
    };
    let lease = find_lease(app, call, id, keys).await?.value;
    let keys = lease.iter().flat_map(|lease| &lease.keys);
    let message = object([
        ("ID", id.cast_signed().into()),
        (
            "TTL",
            lease
                .as_ref()
                .map_or(-1, |lease| lease.left.cast_signed())
                .into(),
        ),
        ("grantedTTL", lease.as_ref().map(|lease| lease.ttl).into()),
        ("keys", keys.map(encoded).collect()),
    ]);
    Ok(answer(app, counter.revision, message))
}

/// The answer with all leases.
#[derive(Serialize)]
struct LeaseList {
    header: Value,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    leases: Vec<ListedLease>,
}

#[derive(Serialize)]
struct ListedLease {
    #[serde(rename = "ID")]
    id: Text<i64>,
}

pub async fn list(app: &Shared, call: &ClientRequest) -> Result {
    call.check_access(Scope::Keys, Access::Read, "")?;
    let counter = catch_up(app, call, false).await?;
    app.take_turn(call).await?;
    let view = app.raft.view();
    let leases = blocking(move || {
        let mut leases = Vec::new();
        view.scan_leases(&mut |id| {
            let id = Text(id.cast_signed());
            leases.push(ListedLease { id });
            leases.len() as u64 <= LEASES_MAX
        })?;
        Ok(leases)
    })
    .await?;
    if leases.len() as u64 > LEASES_MAX {
        return Err(too_large(&format!("a list can have {LEASES_MAX} leases")));
    }
    let header = header(app, counter.revision);
    Ok(Response::json(&LeaseList { header, leases }))
}
