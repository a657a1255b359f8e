//! The `Idempotency-Key` header. The state machine executes a write with a key only once, and stores the reply under the key.
//!
//! A key has 1 to 255 printable ASCII characters, with or without quotes around them. Each key belongs to a single request. If a
//! client sends the same request again with this key, the write is not executed again. Two requests are the same if they have the
//! same method, path, query and conditions, and if their bodies have the same meaning. The parameters `timeout` and `consistency`
//! and the spaces in JSON may differ. A different request with the same key is refused with `idempotency_key_reused`.
//!
//! The answer to a repeated request has the same status, body and `Quorate-Index` as the first answer, and the header
//! `Idempotency-Replayed: true`. The node creates this answer from the stored reply. Only the fields `request_id` and `raft` of
//! an error response differ, because they describe the new request and the node that answers it. The answers to a `PATCH`, and to a
//! transfer that existed before, show the present state. So do personal values, which do not count when two requests are compared.
//!
//! The state machine stores its replies to successful and to refused writes. If a request fails before it is proposed, no reply
//! is stored, and the client can send the request again with the same key. [`quorate_machine::idempotency`] describes how long
//! replies are stored.

use std::future::ready;
use std::sync::atomic::Ordering;
use std::time::Instant;

use futures_util::FutureExt;
use futures_util::future::Either;
use quorate_client::api::answer::Indexed;
use quorate_client::api::schema;
use quorate_client::api::schema::key_schema;
use quorate_client::api::text::Text;
use quorate_machine::calendar::rfc3339;
use quorate_machine::id::{KEY_LEN_MAX, is_key};
use quorate_machine::idempotency::{RETENTION_NS, fingerprint};
use quorate_machine::{
    Command, KeyedCommand, PersonalCommand, Refusal, Reply, TransferResult, hiding,
};
use quorate_raft::Written;
use quorate_storage::state::ReplyRow;
use serde::Serialize;
use serde_json::{Value, json};
use utoipa::ToSchema;
use utoipa::openapi::Object;
use uuid::Uuid;

use crate::access::{Access, Need, Scope};
use crate::app::{Served, Shared};
use crate::core::request::{IDEMPOTENCY_KEY, without_quotes};
use crate::core::{
    ACKS, ApiError, ClientRequest, Code, Cost, Params, Place, Problems, READ_PARAMS, Response,
    Result, Rules, created_status, describe_refusal,
};
use crate::old_data::quoted_key;
use crate::openapi::Operation;
use crate::routes::Routes;

/// Name of the header with the idempotency key, for texts.
const HEADER: &str = "Idempotency-Key";

const KEYS: &str = "/v1/idempotency/";

pub fn routes() -> Routes {
    Routes::default().route(
        "GET /v1/idempotency/{*key}",
        Rules::read(Need::Whole(&[
            (Scope::Ledger, Access::Read),
            (Scope::Keys, Access::Read),
        ])),
        show,
        Operation::new(
            "getIdempotencyKey",
            "idempotency",
            "Get the result stored for an idempotency key",
            "Shows whether a write with this key was done, and its result. A write that failed before it was proposed has no stored \
             result.",
        )
        .reads()
        .path("key", "The key, percent-encoded.", key_schema())
        .answers::<Indexed<Held>>(200, "The stored result."),
    )
}

fn hex() -> Object {
    schema::pattern("^[0-9a-f]+$")
}

/// The deadline and the idempotency key of a write.
#[derive(Debug)]
pub struct WriteTerms<'c> {
    /// Deadline of the write.
    pub deadline: Instant,
    /// Set if the write must wait until all voters have it on disk.
    pub waits_for_all: bool,
    route: &'static str,
    key: Option<&'c str>,
}

/// Parameters that every write accepts.
pub const WRITE_PARAMS: &[&str] = &["ack", "timeout"];

impl WriteTerms<'_> {
    /// Returns the terms of a write without an idempotency key.
    pub fn plain(deadline: Instant) -> WriteTerms<'static> {
        WriteTerms {
            deadline,
            waits_for_all: false,
            route: "",
            key: None,
        }
    }

    /// Wraps `command` with the idempotency key, so that it is executed only once. Returns `command` unchanged if the request has
    /// no key and no personal values.
    pub fn once<'a>(&'a self, mut command: Command<'a>) -> Command<'a> {
        if hiding::is_needed(&command) {
            let plain = self.key.map(|_| fingerprint(self.route, &command));
            command = Command::Personal(PersonalCommand {
                seed: Uuid::new_v4().into_bytes(),
                plain_fingerprint: plain.unwrap_or_default(),
                command: Box::new(command),
            });
        }
        match self.key {
            None => command,
            Some(key) => Command::Keyed(KeyedCommand {
                key,
                fingerprint: fingerprint(self.route, &command),
                command: Box::new(command),
            }),
        }
    }
}

impl ClientRequest {
    /// Returns the deadline and the idempotency key of a write. This function is for endpoints that accept only the parameters in
    /// [`WRITE_PARAMS`]. `route` is the method and the path of the endpoint, such as `POST /v1/ledgers`.
    pub fn terms(&self, route: &'static str) -> Result<WriteTerms<'_>> {
        let mut params = self.params(WRITE_PARAMS);
        let terms = self.terms_with(route, &mut params);
        params.problems.finish()?;
        Ok(terms)
    }

    /// Returns the deadline and the idempotency key of a write. This function is for endpoints that also accept other parameters.
    /// The caller reads these parameters from `params`, which also collects the errors.
    pub fn terms_with(&self, route: &'static str, params: &mut Params<'_>) -> WriteTerms<'_> {
        let waits_for_all = params.choice("ack", Code::InvalidValue, ACKS, [false, true]);
        WriteTerms {
            deadline: self.deadline(params),
            waits_for_all: waits_for_all.unwrap_or(false),
            route,
            key: self.idempotency_key(&mut params.problems),
        }
    }

    fn idempotency_key(&self, problems: &mut Problems) -> Option<&str> {
        if !self.headers.contains_key(IDEMPOTENCY_KEY) {
            return None;
        }
        let sent = self.header(HEADER, problems)?;
        // Relaxed ordering is enough, because the same task sets the value before it calls the handler.
        let key = match self.key_has_quotes.load(Ordering::Relaxed) {
            true => sent,
            false => without_quotes(sent),
        };
        if !is_key(key.as_bytes()) {
            let detail = format!(
                "{HEADER} must have 1 to {KEY_LEN_MAX} printable ASCII characters; this one has {} bytes",
                key.len()
            );
            problems.add(Place::Header(HEADER), Code::InvalidValue, detail);
            return None;
        }
        Some(key)
    }
}

/// The stored result of a write with an idempotency key.
#[derive(Debug, Serialize, ToSchema)]
struct Held {
    #[schema(schema_with = key_schema)]
    key: String,
    /// Log index of the write.
    #[schema(schema_with = schema::digits)]
    written_index: Text<u64>,
    /// The log time of the write.
    #[schema(schema_with = schema::time)]
    written_at: String,
    /// The log time until which the key is kept at least.
    #[schema(schema_with = schema::time)]
    held_until: String,
    /// The fingerprint of the request, in hexadecimal digits.
    #[schema(schema_with = hex)]
    fingerprint: String,
    /// The result of the write.
    #[schema(value_type = Object)]
    result: Value,
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let key = call.path_tail(KEYS)?.into_owned();
    let mut params = call.params(READ_PARAMS);
    let terms = call.read_terms(&mut params);
    if !is_key(key.as_bytes()) {
        let detail =
            format!("an idempotency key must have 1 to {KEY_LEN_MAX} printable ASCII characters");
        params.wrong("key", detail);
    }
    params.problems.finish()?;
    let permit = app.permit(call, terms).await?;
    let wanted = without_quotes(&key).to_owned();
    let quoted = quoted_key(&wanted);
    let (stored, shown) = permit
        .single(Cost::Short, move |view| {
            view.first_reply(&[&wanted, &quoted])
        })
        .await?;
    let held = stored.map(|stored| held(key.clone(), &stored));
    Response::found(held, Code::IdempotencyKeyNotFound, &key, &shown)
}

fn held(key: String, stored: &ReplyRow) -> Held {
    Held {
        key,
        written_index: Text(stored.index),
        written_at: rfc3339(stored.time_ns),
        held_until: rfc3339(stored.time_ns.saturating_add(RETENTION_NS)),
        fingerprint: hex::encode(stored.fingerprint),
        result: result(&stored.reply),
    }
}

/// Returns the reply of the state machine as JSON. The JSON does not contain the request, because the state stores only a
/// fingerprint of the request.
fn result(reply: &Reply) -> Value {
    match reply {
        Reply::Refused(why) => refusal(why),
        Reply::KvPut(meta) => json!({
            "result": "put",
            "mod_index": meta.modified.to_string(),
            "version": meta.version.to_string(),
        }),
        Reply::KvDeleted { was } => json!({ "result": "deleted", "was": was.to_string() }),
        Reply::Ledger { existence, .. } | Reply::Account { existence, .. } => {
            json!({ "result": created_status(*existence).1 })
        }
        Reply::Transfers(results) => {
            let each: Vec<Value> = results.iter().filter_map(transfer).collect();
            json!({ "result": "transfers", "transfers": each })
        }
        Reply::Changed => json!({ "result": "changed" }),
        Reply::Keys { revision, .. } | Reply::ByteKeys { revision, .. } => {
            json!({ "result": "executed", "revision": revision.to_string() })
        }
        Reply::Replayed(before) => result(&before.reply),
    }
}

fn transfer(result: &TransferResult) -> Option<Value> {
    let (name, at) = match result {
        TransferResult::Created(at) => ("created", at),
        TransferResult::Exists(at) => ("exists", at),
        TransferResult::Refused(why) => return Some(refusal(why)),
        TransferResult::Skipped => return None,
    };
    Some(json!({ "result": name, "created_index": at.index.to_string(), "seq": at.record }))
}

fn refusal(refusal: &Refusal) -> Value {
    json!({ "result": "refused", "code": refusal.code(), "detail": describe_refusal(refusal) })
}

/// Writes `command`, and returns the reply once a majority of the voters has the command on disk. If the request has the
/// parameter `ack=all`, also waits until all voters have the command on disk, but at most until the deadline. If the deadline
/// passes first, the write is still in effect, and the answer tells the client that not all voters had it on disk in time.
///
/// # Errors
/// If the sender of the request may not execute the command, or the write fails.
///
/// This is not an `async fn`, so that the caller can drop the data in `command` before it awaits the result.
pub fn write<'c>(
    app: &Served,
    call: &'c ClientRequest,
    terms: &WriteTerms<'_>,
    command: Command<'_>,
) -> impl Future<Output = Result<Written>> + Send + use<'c> {
    let permission = call.caller.check_command(&command);
    write_if(permission, app, call, terms, command)
}

/// Does what [`write()`] does, for a caller that has checked the `permission` for the command by itself.
pub fn write_if<'c>(
    permission: Result<(), String>,
    app: &Served,
    call: &'c ClientRequest,
    terms: &WriteTerms<'_>,
    command: Command<'_>,
) -> impl Future<Output = Result<Written>> + Send + use<'c> {
    if let Err(detail) = permission {
        let refused = ApiError::new(Code::Forbidden, detail);
        return Either::Left(ready(Err(refused)));
    }
    let pending = app
        .raft
        .write_as(call.caller.name(), &terms.once(command), terms.deadline);
    let waiting = terms
        .waits_for_all
        .then(|| (app.raft.clone(), terms.deadline));
    // An `async` block would contain the future `pending` twice.
    Either::Right(pending.then(move |written| {
        if let Ok(written) = &written
            && written.reply != Reply::Refused(Refusal::Deferred)
        {
            // A request makes at most one write that is not deferred, so this value was not set before.
            let _ = call.stages.set(written.stages);
        }
        match (written, waiting) {
            (Ok(written), Some((raft, deadline)))
                if written.reply != Reply::Refused(Refusal::Deferred) =>
            {
                Either::Left(Box::pin(wait_for_all(raft, call, written, deadline)))
            }
            (written, _) => Either::Right(ready(written.map_err(ApiError::from))),
        }
    }))
}

/// Waits until all voters have the write `written` on disk, but not longer than until `deadline`. Records the result in `call`.
async fn wait_for_all(
    raft: quorate_raft::Consensus,
    call: &ClientRequest,
    written: Written,
    deadline: Instant,
) -> Result<Written> {
    // If another node forwarded the request, it must get the answer before the same deadline.
    let left = deadline.saturating_duration_since(Instant::now());
    let until = deadline - left / 10;
    let is_on_all = raft.is_on_all_voters(written.log_id.index, until).await;
    let _ = call.is_on_all_voters.set(is_on_all);
    Ok(written)
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::Method;

    use crate::core::request::tests::call;

    #[test]
    fn a_key_is_one_header_of_1_to_255_printable_bytes() {
        let of = |headers: &[(&str, &str)]| {
            let call = call(Method::POST, "/v1/ledgers", headers, "");
            call.terms("POST /v1/ledgers")
                .map(|terms| terms.key.map(str::to_owned))
                .ok()
        };
        assert_eq!(of(&[]), Some(None));
        let (longest, longer) = ("k".repeat(KEY_LEN_MAX), "k".repeat(KEY_LEN_MAX + 1));
        for good in ["k", "a b~!\"", &longest] {
            assert_eq!(of(&[("idempotency-key", good)]), Some(Some(good.into())));
        }
        for bad in ["", "a\tb", "\u{fc}", &longer] {
            assert_eq!(of(&[("idempotency-key", bad)]), None, "{bad}");
        }
        let twice = [("idempotency-key", "a"), ("idempotency-key", "a")];
        assert_eq!(of(&twice), None);
    }

    #[test]
    fn a_key_is_the_same_with_and_without_quotes() {
        for (sent, key) in [
            ("k", "k"),
            ("\"k\"", "k"),
            ("\"a b\"", "a b"),
            // The IETF draft does not allow these strings, so the quotes are part of the key.
            ("\"", "\""),
            ("\"\"", "\"\""),
            ("\"a\"b\"", "\"a\"b\""),
            ("\"a\\b\"", "\"a\\b\""),
        ] {
            assert_eq!(without_quotes(sent), key, "{sent}");
        }
    }
}
