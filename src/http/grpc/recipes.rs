//! The services for locks and elections, for clients that have no recipes of their own. The keys are those of `quorate lock`.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures_util::{StreamExt, stream};
use quorate_machine::KEY_LEN_MAX;
use serde_json::{Value, json};

use super::call::{INVALID, Messages, Sender, Status, next, number};
use super::frames::Received;
use crate::core::Share;

/// Time to live of a candidate that has brought no lease, in seconds.
const TTL_DEFAULT: u64 = 60;

fn failed(text: &str) -> Status {
    Status(2, text.to_owned())
}

/// Executes the `method` of one of these services.
pub async fn run(sender: Sender, method: &str, received: Received) -> Result<Messages, Status> {
    let Received {
        message: request,
        share,
    } = received;
    if name(&request).len() > KEY_LEN_MAX {
        return Err(Status(
            INVALID,
            format!("a name can have at most {KEY_LEN_MAX} bytes"),
        ));
    }
    let leader = &request["leader"];
    let if_leads = |change: Value| {
        let leads =
            json!({ "key": leader["key"], "target": "CREATE", "create_revision": leader["rev"] });
        json!({ "compare": [leads], "success": [change] })
    };
    let answer = match method.rsplit('/').next() {
        Some("Lock" | "Campaign") => Box::pin(campaign(&sender, request, share)).await?,
        Some("Unlock") => sender.ask("kv/deleterange", &request).await?,
        Some("Proclaim" | "Resign") if leader.is_null() => {
            return Err(failed("\"leader\" field must be provided"));
        }
        Some("Proclaim") => {
            let put = json!({ "key": leader["key"], "value": request["value"], "lease": leader["lease"] });
            let done = sender
                .ask("kv/txn", &if_leads(json!({ "request_put": put })))
                .await?;
            Some(done)
                .filter(|done| done["succeeded"] == true)
                .ok_or_else(|| failed("election: not leader"))?
        }
        Some("Resign") => {
            let delete = json!({ "request_delete_range": { "key": leader["key"] } });
            sender.ask("kv/txn", &if_leads(delete)).await?
        }
        Some("Leader") => {
            let first = first(&sender, &request).await?;
            Some(first)
                .filter(|first| first["kv"].is_object())
                .ok_or_else(|| failed("election: no leader"))?
        }
        _ => return Ok(observe(sender, json!({ "name": request["name"] }))),
    };
    Ok(stream::iter([Ok(answer)]).boxed())
}

fn name(request: &Value) -> Vec<u8> {
    BASE64_STANDARD
        .decode(request["name"].as_str().unwrap_or_default())
        .unwrap_or_default()
}

/// Returns the name in `request` with `end` after it, in the form of a message.
fn named(request: &Value, end: &str) -> String {
    BASE64_STANDARD.encode([&name(request), end.as_bytes()].concat())
}

/// Returns a range with the oldest or the newest candidate for the name in `request`.
fn candidates(request: &Value, order: &str) -> Value {
    json!({ "key": named(request, "/"), "range_end": named(request, "0"), "sort_target": "CREATE", "sort_order": order, "limit": 1 })
}

/// Returns the elected candidate as `kv`, and the header of the read.
async fn first(sender: &Sender, request: &Value) -> Result<Value, Status> {
    let found = sender
        .ask("kv/range", &candidates(request, "ASCEND"))
        .await?;
    Ok(json!({ "header": found["header"], "kv": found["kvs"][0] }))
}

/// Waits until a key of `range` changes after the read with this `header`.
async fn wait(sender: &Sender, mut range: Value, header: &Value) -> Result<(), Status> {
    range["start_revision"] = (number(&header["revision"]) + 1).into();
    let mut messages = sender
        .open("watch", &json!({ "create_request": range }))
        .await?;
    loop {
        let message = next(&mut messages).await?;
        if message["events"].is_array() || message["canceled"] == true {
            return Ok(());
        }
    }
}

/// Removes the key of a candidate whose client has stopped waiting. A later call with the same lease may have been elected meanwhile, so
/// the key must not have changed.
struct Leaving<'a>(&'a Sender, Option<Value>);

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        if let Some(txn) = self.1.take() {
            let sender = self.0.clone();
            // If this fails, the key ends with its lease.
            tokio::spawn(async move { sender.ask("kv/txn", &txn).await });
        }
    }
}

async fn campaign(sender: &Sender, mut request: Value, share: Share) -> Result<Value, Status> {
    let lease = match request["lease"].as_i64() {
        None | Some(0) => number(
            &sender
                .ask("lease/grant", &json!({ "TTL": TTL_DEFAULT }))
                .await?["ID"],
        ),
        Some(lease) => lease,
    };
    let key = json!({ "key": named(&request, &format!("/{lease:x}")) });
    let put = json!({ "key": key["key"], "value": request["value"].take(), "lease": lease, "prev_kv": true });
    let stored = sender.ask("kv/put", &put).await?;
    let written = stored["header"]["revision"].clone();
    let revision = stored["prev_kv"]
        .get("create_revision")
        .unwrap_or(&written)
        .clone();
    // A waiting candidate must not keep values in memory.
    drop((put, stored, share));
    let unchanged = json!({ "key": key["key"], "target": "MOD", "mod_revision": written });
    let leave = json!({ "compare": [unchanged], "success": [{ "request_delete_range": key }] });
    // If the key was there before, an earlier call with this lease could be the holder.
    let mut leaving = Leaving(sender, Some(leave).filter(|_| revision == written));
    let mut ahead = candidates(&request, "DESCEND");
    ahead["max_create_revision"] = (number(&revision) - 1).into();
    ahead["keys_only"] = true.into();
    loop {
        let found = sender.ask("kv/range", &ahead).await?;
        let Some(before) = found["kvs"].get(0) else {
            break;
        };
        wait(sender, json!({ "key": before["key"] }), &found["header"]).await?;
    }
    let own = sender.ask("kv/range", &key).await?;
    if own["kvs"][0]["create_revision"] != revision {
        return Err(failed("mutex: session is expired"));
    }
    leaving.1 = None;
    let leader = json!({ "name": request["name"], "key": key["key"], "rev": revision, "lease": lease.to_string() });
    Ok(json!({ "header": own["header"], "key": key["key"], "leader": leader }))
}

/// Returns the elected candidate whenever it or its value has changed. Values that follow each other quickly can be left out.
fn observe(sender: Sender, request: Value) -> Messages {
    let changes = stream::try_unfold(
        (sender, request, Value::Null),
        |(sender, request, last)| async move {
            loop {
                let mut now = first(&sender, &request).await?;
                let version = json!([now["kv"]["key"], now["kv"]["mod_revision"]]);
                if now["kv"].is_object() && version != last {
                    return Ok(Some((now, (sender, request, version))));
                }
                now["kv"] = Value::Null;
                wait(&sender, candidates(&request, "NONE"), &now["header"]).await?;
            }
        },
    );
    changes.boxed()
}
