//! The endpoints for transactions of keys, and for leases.

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::time::Duration;

use axum::http::StatusCode;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use quorate_client::api::answer::Indexed;
use quorate_client::api::kv::{LeaseBody, OpResult, TxnBody};
use quorate_client::api::schema;
use quorate_machine::id::is_digits;
use quorate_machine::units::parse_duration;
use quorate_machine::{
    Attach, Compare, Done, KEY_LEN_MAX, KeyCommand, KeyRange, ModIndex, OPS_MAX, Op, Relation,
    TTL_MAX, Target,
};
use quorate_raft::Written;
use serde_json::json;
use utoipa::openapi::Object;

use crate::access::{READ_KEYS, WRITE_KEYS};
use crate::app::Shared;
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{
    ApiError, BodyLimit, ClientRequest, Code, Place, READ_PARAMS, Repeat, Response, Result, Rules,
};
use crate::idempotency::{WRITE_PARAMS, WriteTerms};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::kv::form::{ESCAPED, ESCAPES, KeyForm};
use crate::kv::key_commands::execute;
use crate::kv::leases::{Keys, find_lease};
use crate::openapi::Operation;
use crate::routes::Routes;

const LEASES: &str = "/v1/leases/";
/// Describes a valid time to live in errors.
pub const TTL: &str = "a duration in whole seconds, such as 30s, 5m, 2h or 7d";
/// Describes a valid id of a lease in errors.
pub const LEASE: &str = "the id of a lease";

pub fn routes() -> Routes {
    let of_lease = |id, summary, about: &str| {
        Operation::new(id, "kv", summary, about).path("id", "The lease.", lease_schema())
    };
    // An overloaded node must not let leases end.
    let keeps = Rules {
        is_shed: false,
        ..Rules::write(WRITE_KEYS, Repeat::ByKey)
    };
    let example = json!({
        "compare": [{ "key": "a", "exists": false }],
        "success": [{ "op": "put", "key": "a", "value": "1" }, { "op": "delete", "prefix": "old/" }],
        "failure": [{ "op": "get", "key": "a" }],
    });
    let renewals = "The keys of a lease are removed when it ends. It lives at least its time to live after the last confirmed renewal \
        was sent. Without faults, it ends within three more seconds.";
    Routes::default()
        .route(
            "POST /v1/kv-txn",
            Rules::write(WRITE_KEYS, Repeat::ByKey).large(BodyLimit::Batch, 1),
            txn,
            Operation::new(
                "runKeyTransaction",
                "kv",
                "Change several keys at once",
                "Executes `success` if all conditions hold, and `failure` otherwise. Each operation sees the changes before it.",
            )
            .writes()
            .has_keys()
            .takes(describe(|fields| read_txn(fields, KeyForm::Text)), example)
            .answers::<TxnBody>(200, "The results of the executed operations."),
        )
        .route(
            "POST /v1/leases",
            Rules::write(WRITE_KEYS, Repeat::ByKey),
            grant,
            Operation::new("createLease", "kv", "Create a lease", renewals)
                .writes()
                .takes(describe(read_grant), json!({ "ttl": "30s" }))
                .answers::<Indexed<LeaseBody>>(201, "The lease."),
        )
        .route(
            "GET /v1/leases/{id}",
            Rules::read(READ_KEYS),
            show,
            of_lease("getLease", "Get a lease", "The client must be able to read all its keys.")
                .reads()
                .has_keys()
                .answers::<Indexed<LeaseBody>>(200, "The lease with its keys."),
        )
        .route(
            "POST /v1/leases/{id}/renew",
            Rules {
                repeat: Repeat::ByState,
                ..keeps
            },
            renew,
            of_lease("renewLease", "Renew a lease", renewals)
                .waits()
                .sends(&["Quorate-Index"])
                .answers::<Indexed<LeaseBody>>(200, "The time to live has begun again."),
        )
        .route(
            "DELETE /v1/leases/{id}",
            keeps,
            revoke,
            of_lease("revokeLease", "End a lease", "Removes its keys, up to 1000 in one revision, and answers when the last one is gone.")
                .writes()
                .answers::<Indexed<LeaseBody>>(200, "The lease has ended."),
        )
}

pub fn ttl_schema() -> Object {
    schema::pattern("^([1-9][0-9]{0,5}[smh]|[1-9][0-9]{0,4}d)$")
}

pub fn lease_schema() -> Object {
    schema::pattern("^[1-9][0-9]{0,18}$")
}

/// Parses a time to live. The result is in seconds.
pub fn parse_ttl(text: &str) -> Option<u64> {
    let is_valid =
        |ttl: &Duration| ttl.subsec_nanos() == 0 && (1..=TTL_MAX).contains(&ttl.as_secs());
    Some(parse_duration(text).ok().filter(is_valid)?.as_secs())
}

pub fn parse_lease(text: &str) -> Option<u64> {
    text.parse().ok().filter(|id| *id > 0 && is_digits(text))
}

/// Takes the revision and the results out of an executed command, or returns its refusal.
pub fn results(written: &mut Written) -> Result<(u64, Vec<Done>)> {
    let results = written.reply.take_results();
    results.ok_or_else(|| ApiError::refused(written))
}

async fn txn(app: &Shared, call: &ClientRequest) -> Result {
    call.expect_json()?;
    let mut params = call.params(&[WRITE_PARAMS, &[ESCAPED]].concat());
    let terms = call.terms_with("POST /v1/kv-txn", &mut params);
    let form = KeyForm::read(&mut params);
    params.problems.finish()?;
    let ops = read_object(&call.body, |fields| read_txn(fields, form))?;
    let mut written = execute(app, call, &terms, KeyCommand::Txn(ops)).await?;
    let (revision, done) = results(&mut written)?;
    let needs_turn = is_large(&done);
    let response = async {
        let body = TxnBody {
            succeeded: done.first() == Some(&Done::If(true)),
            results: Vec::from_iter(done.into_iter().filter_map(|done| op_result(done, form))),
            revision,
            index: written.index,
        };
        Ok(Response::json(&body).written(&written))
    };
    app.budget.run_if(needs_turn, response).await
}

/// Returns whether the response with these results needs a turn.
pub fn is_large(results: &[Done]) -> bool {
    let rows = results.iter().flat_map(Done::rows);
    let sizes = rows.map(|row| size_of_val(row) + row.key.len() + row.value.len());
    sizes.sum::<usize>() > SMALL_BYTES_MAX
}

fn op_result(done: Done, form: KeyForm) -> Option<OpResult> {
    match done {
        Done::Put(row, _) => Some(OpResult::ModIndex(row.modified.to_string())),
        Done::Deleted(count, _) => Some(OpResult::Deleted(count)),
        Done::Got(rows) => {
            let records = rows.into_iter().filter_map(|row| form.record(row));
            Some(OpResult::Keys(records.collect()))
        }
        Done::If(_) | Done::Lease { .. } | Done::Selected { .. } | Done::KeysLeft => None,
    }
}

pub fn read_txn(fields: &mut Fields<'_, '_>, form: KeyForm) -> Vec<Op> {
    let lengths = Some(&(0..=OPS_MAX));
    let conditions = fields
        .about("The conditions. Each has a key and one more field.")
        .objects("compare", false, lengths, |fields| {
            read_condition(fields, form)
        });
    let success = fields
        .about("The operations if all conditions hold.")
        .objects("success", false, lengths, |fields| read_op(fields, form));
    let failure =
        fields
            .about("The operations otherwise.")
            .objects("failure", false, lengths, |fields| read_op(fields, form));
    let [success, failure] = [success, failure].map(|ops| ops.into_iter().flatten().collect());
    Op::branch(conditions.into_iter().flatten().collect(), success, failure)
}

/// Reads the field `name` with a key or a prefix, whose length must be among `lengths`.
fn read_bytes(
    fields: &mut Fields<'_, '_>,
    name: &str,
    schema: fn() -> Object,
    wanted: &str,
    form: KeyForm,
    lengths: RangeInclusive<usize>,
) -> Option<Vec<u8>> {
    let wanted = match form {
        KeyForm::Text => Cow::Borrowed(wanted),
        KeyForm::Escaped => format!("{wanted}, in which {ESCAPES}").into(),
    };
    fields.parsed(name, schema, &wanted, |text| {
        let bytes = form.bytes(text.into())?;
        lengths.contains(&bytes.len()).then(|| bytes.into_owned())
    })
}

fn read_key(fields: &mut Fields<'_, '_>, form: KeyForm) -> Option<Vec<u8>> {
    let fields = fields.about("The key.");
    read_bytes(
        fields,
        "key",
        schema::key,
        "1 to 4096 bytes",
        form,
        1..=KEY_LEN_MAX,
    )
}

fn read_value(fields: &mut Fields<'_, '_>, about: &'static str) -> Option<Bytes> {
    let value = fields
        .about(about)
        .parsed("value", schema::text, "a string", |text| {
            Some(text.to_owned())
        });
    let is_base64 = fields
        .about("The encoding of the value. The default is `utf8`.")
        .choice("encoding", &["utf8", "base64"], |name| match name {
            "utf8" | "base64" => Some(name == "base64"),
            _ => None,
        });
    if is_base64 != Some(true) {
        return value.map(Bytes::from);
    }
    let decoded = BASE64_STANDARD.decode(value?).unwrap_or_else(|_| {
        fields.wrong("value", "\"value\" is not base64");
        Vec::new()
    });
    Some(decoded.into())
}

fn read_condition(fields: &mut Fields<'_, '_>, form: KeyForm) -> Option<Compare> {
    let key = read_key(fields, form);
    let exists = fields
        .about("Whether the key must exist.")
        .optional_flag("exists");
    let at = fields
        .about("The version tag that the key must have.")
        .parsed(
            "mod_index",
            schema::mod_index,
            "a tag such as \"40.0\"",
            ModIndex::parse,
        );
    let value = read_value(fields, "The value that the key must have.");
    let (relation, target) = match (exists, at, value) {
        (Some(true), None, None) => (Relation::Greater, Target::Version(0)),
        (Some(false), None, None) => (Relation::Equal, Target::Version(0)),
        (None, Some(at), None) => (Relation::Equal, Target::Index(at)),
        (None, None, Some(value)) => (Relation::Equal, Target::Value(value)),
        _ => {
            fields.wrong(
                "key",
                "a condition needs one of \"exists\", \"mod_index\" and \"value\"",
            );
            return None;
        }
    };
    if key.is_none() {
        fields.missing("key");
    }
    let range = KeyRange::key(key?);
    Some(Compare {
        range,
        relation,
        target,
    })
}

fn read_op(fields: &mut Fields<'_, '_>, form: KeyForm) -> Option<Op> {
    const NAMES: &[&str] = &["put", "delete", "get"];
    let name = fields.about("The operation.").text(
        "op",
        "put, delete or get",
        || schema::one_of(NAMES),
        |name| NAMES.contains(&name),
    );
    let key = read_key(fields, form);
    fields.about("Instead of `key`: get or delete all keys that start with this prefix.");
    let prefix = read_bytes(
        fields,
        "prefix",
        schema::text,
        "a string",
        form,
        0..=usize::MAX,
    );
    let is_forced = fields
        .about("Lets `delete` take the empty prefix, and so delete every key.")
        .flag("force");
    // A program whose variable is empty by mistake sends the same prefix.
    if name == "delete" && key.is_none() && prefix.as_ref().is_some_and(Vec::is_empty) && !is_forced
    {
        let detail =
            "the empty prefix would delete every key: name a prefix, or add \"force\": true";
        fields.wrong("prefix", detail);
    }
    let value = read_value(fields, "The value to put.");
    let lease =
        fields
            .about("The lease of the key.")
            .parsed("lease", lease_schema, LEASE, parse_lease);
    let ttl = read_ttl(
        fields,
        "Instead of `lease`: the time after which the key is removed.",
    );
    let lease = match (lease, ttl) {
        (Some(_), Some(_)) => {
            fields.wrong("ttl", "\"ttl\" and \"lease\" exclude each other");
            None
        }
        _ => lease.map(Attach::To).or(ttl.map(Attach::Own)),
    };
    let (previous, values) = (false, true);
    let range = match (&*name, key, prefix, value, lease) {
        ("put", Some(key), None, value @ Some(_), lease) => {
            let lease = lease.unwrap_or(Attach::To(0));
            return Some(Op::put(key, value, lease, previous));
        }
        ("delete" | "get", Some(key), None, None, None) => KeyRange::key(key),
        ("delete" | "get", None, Some(prefix), None, None) => KeyRange::starting_with(&prefix),
        ("", ..) => return None,
        _ => {
            let detail =
                "put needs \"key\" and \"value\"; get and delete take only \"key\" or \"prefix\"";
            fields.wrong("op", detail);
            return None;
        }
    };
    Some(match &*name {
        "get" => Op::Get { range, values },
        _ => Op::Delete { range, previous },
    })
}

fn read_ttl(fields: &mut Fields<'_, '_>, about: &'static str) -> Option<u64> {
    fields
        .about(about)
        .parsed("ttl", ttl_schema, TTL, parse_ttl)
}

fn read_grant(fields: &mut Fields<'_, '_>) -> u64 {
    let ttl = fields
        .about("The time to live.")
        .text("ttl", TTL, ttl_schema, |text| parse_ttl(text).is_some());
    parse_ttl(&ttl).unwrap_or_default()
}

fn lease_id(call: &ClientRequest) -> Result<u64> {
    let id = call.path_id(LEASES)?;
    let wrong = || ApiError::invalid(Place::parameter("id"), format!("{id:?} is not {LEASE}"));
    parse_lease(&id).ok_or_else(wrong)
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let id = lease_id(call)?;
    let mut params = call.params(&[&[ESCAPED], READ_PARAMS].concat());
    let (terms, form) = (call.read_terms(&mut params), KeyForm::read(&mut params));
    params.problems.finish()?;
    let permit = app.permit(call, terms).await?;
    let (found, shown) = find_lease(call, permit, id, Keys::Listed).await?;
    let absent = || ApiError::absent(Code::LeaseNotFound, &id.to_string(), &shown);
    let row = found.value.ok_or_else(absent)?;
    let lease = LeaseBody {
        id,
        ttl: format!("{}s", row.ttl),
        left: Some(format!("{}s", row.left)),
        keys: Some(Vec::from_iter(
            row.keys.into_iter().filter_map(|key| form.text(key)),
        )),
    };
    Ok(Response::at(shown.index(), lease).read(&shown))
}

async fn grant(app: &Shared, call: &ClientRequest) -> Result {
    call.expect_json()?;
    let terms = call.terms("POST /v1/leases")?;
    let ttl = read_object(&call.body, read_grant)?;
    let response = change(app, call, &terms, KeyCommand::Grant { id: 0, ttl }).await?;
    Ok(response.status(StatusCode::CREATED))
}

async fn renew(app: &Shared, call: &ClientRequest) -> Result {
    // A stored reply would confirm a renewal that has not happened, so an idempotency key has no effect.
    let terms = WriteTerms::plain(call.only_deadline()?);
    change(app, call, &terms, KeyCommand::Renew(lease_id(call)?)).await
}

async fn revoke(app: &Shared, call: &ClientRequest) -> Result {
    let terms = call.terms("DELETE /v1/leases/{id}")?;
    change(app, call, &terms, KeyCommand::Revoke(lease_id(call)?)).await
}

async fn change(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    command: KeyCommand,
) -> Result {
    let mut written = execute(app, call, terms, command).await?;
    let [Done::Lease { id, ttl }] = results(&mut written)?.1[..] else {
        return Err(ApiError::lost("lease"));
    };
    let lease = LeaseBody {
        id,
        ttl: format!("{ttl}s"),
        left: None,
        keys: None,
    };
    Ok(Response::at(written.index, lease).written(&written))
}
