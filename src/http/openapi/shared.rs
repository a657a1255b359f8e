//! Parameters, headers and error responses that many endpoints share. The OpenAPI document describes each of them once, and refers to the
//! description by its name. The file also describes the fields of responses whose name does not explain them.

use quorate_client::api::schema;
use quorate_client::api::schema::key_schema;
use utoipa::openapi::path::{ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::Object;
use utoipa::openapi::{
    Components, ContentBuilder, HeaderBuilder, Ref, RefOr, Required, Response, ResponseBuilder,
    Schema,
};

use crate::core::{ACKS, LEVELS, LIMIT_DEFAULT, LIMIT_MAX, Limits, ON_STALE, ROUTES};
use crate::openapi::problem::{self, PROBLEM};

/// Headers of every response.
pub const ALL_HEADERS: &[&str] = &[
    "X-Request-Id",
    "Quorate-Node",
    "Quorate-Role",
    "Quorate-Served-By",
    "Quorate-Leader",
    "Quorate-Leader-Url",
    "Quorate-Term",
    "Quorate-Applied-Index",
    "Quorate-Commit-Index",
    "Quorate-Session",
    "Server-Timing",
    "Quorate-End-Mark",
];

/// Headers of every response to a read.
pub const READ_HEADERS: &[&str] = &[
    "Quorate-Index",
    "Quorate-Staleness",
    "Consistency-Requested",
    "Consistency-Effective",
];

/// Headers that only some error responses have, beside [`ALL_HEADERS`] and [`READ_HEADERS`].
const PROBLEM_HEADERS: &[&str] = &[
    "Accept-Encoding",
    "ETag",
    "Idempotency-Replayed",
    "Quorate-Metadata-Index",
    "Quorate-Refused-Earlier",
    "Retry-After",
    "Upgrade",
    "WWW-Authenticate",
];

/// All headers that a response can have, with their descriptions.
const HEADERS: &[(&str, &str)] = &[
    (
        "X-Request-Id",
        "The id of the request, from the client or else from the node. The node's log uses the same id.",
    ),
    ("Quorate-Node", "The node that answers."),
    (
        "Quorate-Role",
        "The role of that node: `leader`, `follower`, `candidate`, `learner` or `stopped`.",
    ),
    (
        "Quorate-Served-By",
        "The node that handled the request. It is another node if the request was forwarded to the leader.",
    ),
    (
        "Quorate-Leader",
        "The leader known to the serving node. Absent if no leader is known.",
    ),
    (
        "Quorate-Leader-Url",
        "The URL of the leader for clients. Absent if no leader is known.",
    ),
    ("Quorate-Term", "The serving node's term."),
    (
        "Quorate-Applied-Index",
        "The last log index that the serving node has applied.",
    ),
    (
        "Quorate-Commit-Index",
        "The last log index that the serving node knows to be committed.",
    ),
    (
        "Quorate-Session",
        "A token. Send it in the same header with later requests to any node. Their answers then include all that this client has seen, also its own \
         writes. Absent if there is no cluster yet.",
    ),
    (
        "Server-Timing",
        "The time of each stage in milliseconds. A write has `queue`, `fsync`, `replicate` (until a majority had it on disk) and \
         `apply`. A read has `readindex` (until a majority confirmed the leader), `wait` (until the node had applied enough) and \
         `read`. A forwarded request has `leader`, the time at the leader, and `forward`, which includes the way to it. `total` \
         is the whole time at the node that received the request. Browsers show these times.",
    ),
    (
        "Quorate-End-Mark",
        "A random text that follows the last byte of a complete body. Only a successful `GET` that sent `Quorate-End-Mark: 1` has it.",
    ),
    (
        "Quorate-Index",
        "The log index of this write, or the index of the state that was read. Answers with status 404 have it too.",
    ),
    (
        "Quorate-Staleness",
        "The guaranteed maximum age of the data that was read: `0ms` at the levels `leader` and `lease`, and `unknown` if nothing \
         is proven.",
    ),
    ("Consistency-Requested", "The requested consistency level."),
    (
        "Consistency-Effective",
        "The effective consistency level: the requested one or a stronger one.",
    ),
    (
        "Link",
        "The path and query of the next page, with `rel=\"next\"`. Absent on the last page.",
    ),
    (
        "Quorate-Complete-From",
        "The log time from which on the list is complete. Transfers from before it cannot be found by their metadata alone or \
         as steps, because the cluster kept no such index then. Absent if nothing is missing.",
    ),
    (
        "Quorate-Metadata-Index",
        "The later log index whose `metadata` and `closed` a report of the past shows, because those at `Quorate-Index` are \
         from before cluster version 6 or in a missing period file. Absent otherwise.",
    ),
    (
        "X-Accel-Buffering",
        "`no` in a stream of events, so that nginx passes each event on at once.",
    ),
    (
        "Idempotency-Replayed",
        "`true` if this is the answer of an earlier, identical request with the same idempotency key.",
    ),
    (
        "Quorate-Acknowledged-By",
        "`all` if all voters had the write on disk in time, otherwise `majority`. Only answers to requests with `ack=all` have it.",
    ),
    (
        "Quorate-Refused-Earlier",
        "`true` if the answer has a refusal that was already given to an earlier request. The id of the transfer stays \
         refused.",
    ),
    (
        "Location",
        "The path of the created or already existing object.",
    ),
    (
        "WWW-Authenticate",
        "The kind of credential that the node requires: `Bearer`. Every answer with status 401 or 403 has it. If the request has a \
         token, `error` tells what is wrong: `invalid_token` or `insufficient_scope`.",
    ),
    (
        "Accept-Encoding",
        "`identity`: the node accepts no compressed body.",
    ),
    (
        "Upgrade",
        "`TLS`: the node accepts only encrypted connections.",
    ),
    (
        "Retry-After",
        "The number of seconds to wait before the next attempt. Every answer with status 429, 503 or 507 has it.",
    ),
    (
        "ETag",
        "The modification index of the key in quotes, for `If-Match` and `If-None-Match`. The tag of a JSON record ends with \
         `-json`.",
    ),
    (
        "Kv-Version",
        "The number of writes of the key, including the one that created it.",
    ),
    (
        "Kv-Create-Index",
        "The position in the log at which the key was created.",
    ),
    (
        "Content-Security-Policy",
        "What the page may do: run the scripts of this node, and send requests to the nodes of the cluster.",
    ),
    (
        "Referrer-Policy",
        "`no-referrer`: links on the page do not tell other sites its address.",
    ),
    (
        "X-Content-Type-Options",
        "`nosniff`: browsers use the media type as it is given.",
    ),
];

/// Returns a reference to the description of a shared parameter.
pub fn parameter(name: &str) -> Ref {
    Ref::new(format!("#/components/parameters/{name}"))
}

/// Returns a reference to the description of a header, which must be in the table of headers.
pub fn header(name: &str) -> Ref {
    assert!(
        HEADERS.iter().any(|(known, _)| *known == name),
        "{name} is not described"
    );
    Ref::new(format!("#/components/headers/{name}"))
}

/// Creates the descriptions of the shared headers and parameters, and the schemas of error responses.
pub fn components(limits: &Limits) -> Components {
    let mut components = Components::new();
    for (name, about) in HEADERS {
        let header = HeaderBuilder::new()
            .schema(Some(schema::text()))
            .description(Some(*about));
        components
            .headers
            .insert((*name).to_owned(), header.build().into());
    }
    add_parameters(&mut components, limits);
    components.schemas.extend(problem::schemas());
    components
        .responses
        .insert(PROBLEM.to_owned(), problem_response().into());
    components
}

/// Adds the descriptions of the shared parameters.
fn add_parameters(components: &mut Components, limits: &Limits) {
    use ParameterIn::{Header, Query};
    let consistency = "The required freshness of the answer. `leader` (or `linearizable`): includes every write that was \
        acknowledged before the request. `lease`: gives the same guarantee without a round trip, as long as clocks drift apart \
        by less than 20 %. `follower` (or `follower-stale`, `stale`): shows the applied state of this node, which can be old, \
        and works without a majority.";
    let timeout = format!(
        "The timeout of the request, such as `500ms`. The default is {:?}. The longest one is {:?}, and longer values are \
         reduced to it.",
        limits.timeout_default, limits.timeout_max
    );
    let limit = format!("The maximum number of rows in the page. The default is {LIMIT_DEFAULT}.");
    let mut add = |id: &str, name: &str, place: ParameterIn, about: &str, schema: Object| {
        let parameter = ParameterBuilder::new()
            .name(name)
            .parameter_in(place)
            .required(Required::False)
            .description(Some(about))
            .schema(Some(schema));
        let parameters = &mut components.parameters;
        parameters.insert(id.to_owned(), parameter.build().into());
    };
    add(
        "Consistency",
        "consistency",
        Query,
        consistency,
        schema::one_of(LEVELS),
    );
    add(
        "ConsistencyHeader",
        "Quorate-Consistency",
        Header,
        "The same as `consistency`, which takes precedence.",
        schema::one_of(LEVELS),
    );
    add(
        "MaxStaleness",
        "max_staleness",
        Query,
        "The maximum age of the data, such as `500ms`, for reads at level `follower`, which is then the default. With \
         `0ms`, the answer includes every write that was acknowledged before the request.",
        schema::duration(),
    );
    add(
        "MinIndex",
        "min_index",
        Query,
        "The answer shows at least this log index, such as the `Quorate-Index` of an earlier answer.",
        schema::digits(),
    );
    add(
        "OnStale",
        "on_stale",
        Query,
        "What a node does if its data does not meet `max_staleness`, `min_index` or the session. `auto`: waits for 100 ms, \
         then forwards the read to the leader. `wait`: waits until the deadline. `forward`: forwards the read at once. \
         `error`: answers 412 at once.",
        schema::one_of(ON_STALE),
    );
    add(
        "Route",
        "route",
        Query,
        "With `local`, the node that receives the read answers it from its own state, also at level `leader`, and never \
         forwards it.",
        schema::one_of(ROUTES),
    );
    add(
        "Session",
        "Quorate-Session",
        Header,
        "The `Quorate-Session` header of an earlier answer from any node. The answer then includes all that the client has seen, also \
         its own writes.",
        schema::pattern(r"^v1\.[0-9a-f]{8}\.[0-9]+\.[0-9]+$"),
    );
    add("Timeout", "timeout", Query, &timeout, schema::timeout());
    add(
        "TimeoutHeader",
        "Quorate-Timeout",
        Header,
        "The same as `timeout`. If both are given, the shorter one applies.",
        schema::timeout(),
    );
    add(
        "Limit",
        "limit",
        Query,
        &limit,
        schema::integer(1, LIMIT_MAX),
    );
    add(
        "Cursor",
        "cursor",
        Query,
        "The `next_cursor` of the previous page. All filters must be the same as for that page.",
        schema::pattern("^[0-9a-f]+$"),
    );
    add(
        "IdempotencyKey",
        "Idempotency-Key",
        Header,
        "A write with this key is done only once. A repeated request gets the first answer again. Another request with \
         the same key is refused. The key has 1 to 255 printable ASCII characters, with or without double quotes \
         around them, and is kept for at least one day.",
        key_schema(),
    );
    add(
        "Ack",
        "ack",
        Query,
        "With `all`, the answer also waits until all voters have the write on disk, but at most until the deadline. \
         `Quorate-Acknowledged-By` tells whether they have it. The default is `majority`.",
        schema::one_of(ACKS),
    );
    add(
        "RequestId",
        "X-Request-Id",
        Header,
        "The client's id for this request: 1 to 128 visible ASCII characters. The node replaces an invalid id.",
        schema::text(),
    );
}

/// Describes all error responses. A generated client has one type for them, because they have one schema.
fn problem_response() -> Response {
    let content = ContentBuilder::new().schema(Some(Ref::from_schema_name(PROBLEM)));
    let mut response = ResponseBuilder::new()
        .description("The request failed. `code` names the problem, and `/errors` lists all codes.")
        .content("application/problem+json", content.build());
    for name in [ALL_HEADERS, READ_HEADERS, PROBLEM_HEADERS].concat() {
        response = response.header_ref(name, header(name));
    }
    response.build()
}

/// Names of fields with their descriptions. A field has the same meaning in all responses. A field with the attribute `schema_with`
/// loses its doc comment in the OpenAPI document, because a function creates its schema.
const FIELDS: &[(&str, &str)] = &[
    (
        "agreement",
        "`differs`: a majority of the voters has another state. `disputed`: another node has another state, and no state has a \
         majority. `unknown`: the node was not reached, or was at no log index at which another node was.",
    ),
    (
        "applied_index",
        "The last log index that the node has applied.",
    ),
    ("commit_index", "The last log index that is committed."),
    (
        "create_index",
        "The position in the log at which the key was created.",
    ),
    ("created_at", "The time of the creation."),
    ("created_index", "The log index of the creation."),
    ("deleted", "The number of deleted keys."),
    ("digest", "A hash of all results up to `digest_index`."),
    (
        "digest_index",
        "The log index of the digest. Null if the node was not reached or has applied nothing.",
    ),
    (
        "encoding",
        "The encoding of `value`. Bytes that are not UTF-8 are in base64.",
    ),
    (
        "expires_at",
        "The time at which the token or the hold expires. Absent if it never does.",
    ),
    (
        "fingerprint",
        "A hash of the request, by which a repetition is recognised.",
    ),
    ("has_more", "Whether there is a next page."),
    (
        "held_until",
        "The log time until which the key is kept at least.",
    ),
    (
        "index",
        "The log index of this write, or of the state that the answer shows.",
    ),
    (
        "lag_bytes",
        "The size of the log entries that the member lacks.",
    ),
    (
        "lag_entries",
        "The number of log entries that the member lacks on its disk.",
    ),
    ("last_log_index", "The index of the last log entry."),
    (
        "matched_index",
        "The last log index on the disk of the member.",
    ),
    (
        "membership_index",
        "The log index of the change. Null if nothing was changed.",
    ),
    (
        "mod_index",
        "The position in the log at which the key was last written. It is also the `ETag`.",
    ),
    (
        "normal_side",
        "The side that increases the balance. It never changes.",
    ),
    ("refusal", "The code of the refusal."),
    (
        "refused_at",
        "The log time of the first refusal, if an earlier request had received it.",
    ),
    (
        "refused_index",
        "The log index of the first refusal, if an earlier request had received it.",
    ),
    (
        "seq",
        "The position of the transfer among the records of its log entry, from 0.",
    ),
    (
        "state",
        "The leader's judgement of the member. A majority can rely on one that is `replicating`. Later versions can add names.",
    ),
    ("term", "The current term of the leader election."),
    (
        "version",
        "The number of writes of the key, including the one that created it.",
    ),
    ("was", "The `mod_index` of the deleted value."),
    ("written_at", "The log time of the write."),
    ("written_index", "The log index of the write."),
];

/// Adds descriptions to the fields of `schema` that have none.
pub fn describe_fields(schema: RefOr<Schema>) -> RefOr<Schema> {
    match schema {
        RefOr::T(Schema::Object(mut object)) => {
            for (name, about) in FIELDS {
                if let Some(RefOr::T(Schema::Object(field))) = object.properties.get_mut(*name) {
                    field.description.get_or_insert((*about).to_owned());
                }
            }
            Schema::Object(object).into()
        }
        // A type with flattened fields consists of several schemas.
        RefOr::T(Schema::AllOf(mut all)) => {
            all.items = all.items.into_iter().map(describe_fields).collect();
            Schema::AllOf(all).into()
        }
        other => other,
    }
}
