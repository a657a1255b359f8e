//! The schema of all error responses.

use quorate_client::api::schema;
use utoipa::openapi::schema::{Array, Object, ObjectBuilder, Schema, SchemaType};
use utoipa::openapi::{Ref, RefOr};

use crate::core::LISTED_MAX;

/// Name of the description of all error responses.
pub const PROBLEM: &str = "Problem";
/// Name of the schema of one validation error.
const INVALID: &str = "Invalid";

/// The name, the schema and the description of a member of a problem.
type Member<S> = (&'static str, S, &'static str);

/// Returns the schemas that only error responses use, with their names.
pub fn schemas() -> [(String, RefOr<Schema>); 2] {
    [
        (PROBLEM.to_owned(), problem().into()),
        (INVALID.to_owned(), invalid().into()),
    ]
}

fn problem() -> ObjectBuilder {
    let mut problem = ObjectBuilder::new().description(Some(
        "A problem as in RFC 9457. The optional members belong to certain codes.",
    ));
    for (name, member, about) in common_members() {
        let member = schema::described(member.into(), about);
        problem = problem.property(name, member).required(name);
    }
    for (name, member, about) in optional_members() {
        problem = problem.property(name, schema::described(member, about));
    }
    problem.property("summary", Ref::from_schema_name("Summary"))
}

/// Returns the members that every problem has.
fn common_members() -> Vec<Member<Object>> {
    let raft = schema::with_fields([("node", schema::small())])
        .property("leader", maybe_node())
        .required("leader")
        .property("term", schema::digits())
        .required("term")
        .property("index", schema::digits())
        .required("index");
    vec![
        (
            "type",
            schema::pattern("^/errors/[a-z_]+$"),
            "The path of the page that explains the code, on every node.",
        ),
        ("title", schema::text(), "A short description of the code."),
        (
            "status",
            schema::integer(400, 599),
            "The HTTP status of the answer.",
        ),
        (
            "code",
            schema::pattern("^[a-z_]+$"),
            "The stable code, for decisions by programs.",
        ),
        (
            "detail",
            schema::text(),
            "A description of this occurrence, for people.",
        ),
        ("instance", schema::text(), "The path of the request."),
        (
            "outcome",
            schema::one_of(&["not_applied", "partly_applied", "unknown"]),
            "`not_applied` if the requested change was certainly not made, `partly_applied` if the `results` of a batch say which rows were posted, `unknown` if it may have been made. A failed read changes \
             nothing.",
        ),
        (
            "retryable",
            schema::flag(),
            "True if the same request can be repeated safely and may then succeed.",
        ),
        ("request_id", schema::text(), "The request's id."),
        (
            "raft",
            raft.build(),
            "The node that served the request, the leader that it knows, and its term and applied index.",
        ),
    ]
}

/// Returns the members that only some problems have.
#[rustfmt::skip]
fn optional_members() -> Vec<Member<Schema>> {
    let digits = || schema::digits().into();
    let text = || schema::text().into();
    let texts = || Array::new(schema::text()).into();
    let time = || schema::time().into();
    let maybe_text = || schema::or_null(text());
    let anything = ObjectBuilder::new().schema_type(SchemaType::AnyValue).build();
    let mut errors = Array::new(Ref::from_schema_name(INVALID));
    errors.max_items = Some(LISTED_MAX);
    vec![
        ("final", schema::flag().into(), "True if no copy of this request can ever succeed. Only this settles an earlier attempt with an unknown outcome."),
        ("index", digits(), "The log index at which the state refused the write, or of the state that was read."),
        ("check", text(), "If the outcome is unknown: the path where the result can be read."),
        ("errors", errors.into(), "The invalid parts of the request."),
        ("fields", texts(), "The fields that differ from those of the existing object."),
        ("refused_at", time(), "The log time of the first refusal, if an earlier request had received it."),
        ("refused_index", digits(), "The log index of that refusal."),
        ("debits_posted", digits(), "The debits of the account whose limit would have been exceeded, in minor units."),
        ("credits_posted", digits(), "The credits of that account."),
        ("debits_pending", digits(), "The held debits of that account, if they count."),
        ("credits_pending", digits(), "The held credits of that account, if they count."),
        ("remaining", digits(), "The minor units that can still be captured or refunded."),
        ("ended", text(), "The way in which the hold or the dispute has ended."),
        ("closed_before", text(), "The first day that is not closed."),
        ("results", Array::new(Ref::from_schema_name("Fate")).into(), "The results of a batch that has posted nothing. `summary` counts them."),
        ("first_used_at", time(), "The log time of the other request with this idempotency key."),
        ("first_used_index", digits(), "The log index of that request."),
        ("current", maybe_text(), "The present `mod_index` of the key. Null if the key does not exist."),
        ("limit", anything.into(), "The limit that was exceeded: a number, or beside `length` a string of digits."),
        ("length", digits(), "The number of bytes of a write that is too large for the log."),
        ("setting", text(), "The setting of the node that has the limit."),
        ("available", texts(), "The media types in which the node can answer."),
        ("leader", maybe_node(), "The leader, if this node is not the leader. Null if it knows none."),
        ("staleness", maybe_text(), "The age of the data of this node, such as `700ms`. Null if it is unknown."),
        ("wanted", digits(), "The log index that the read needs."),
        ("applied", digits(), "The last log index that this node has applied, if it is below `wanted`."),
        ("oldest_index", digits(), "The oldest log index that is still kept."),
        ("file", text(), "The period file that the node cannot read."),
        ("hash", text(), "The BLAKE3 hash of that file."),
        ("from", time(), "The log time at which that file begins."),
        ("to", time(), "The first log time after that file."),
    ]
}

fn maybe_node() -> Schema {
    schema::or_null(schema::small().into())
}

/// Returns the schema of one validation error.
fn invalid() -> ObjectBuilder {
    ObjectBuilder::new()
        .property("pointer", schema::text())
        .property("parameter", schema::text())
        .property("header", schema::text())
        .property("line", schema::integer(1, u32::MAX as usize))
        .property("code", schema::pattern("^[a-z_]+$"))
        .property("detail", schema::text())
        .property("allowed", Array::new(schema::text()))
        .required("code")
        .required("detail")
        .description(Some(
            "An error and its place: a JSON pointer into the body, a line of the body, a parameter or a header.",
        ))
}
