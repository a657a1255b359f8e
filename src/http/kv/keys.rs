//! The endpoints of the key-value store. A value can consist of any bytes, a write can have a condition, and a client can list
//! all keys with a given prefix.
//!
//! A client can read a value as bytes or as a JSON record. The entity tag (RFC 9110, 8.8.3 and 13) of the bytes is the version of the value,
//! such as `"40.0"`. The JSON record has a different body, so it needs a different tag: `"40.0-json"`. A conditional write can use either
//! tag.

use std::sync::LazyLock;

use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use quorate_client::api::answer::{Indexed, KeyPage};
use quorate_client::api::kv::{Deleted, Record, Stored};
use quorate_client::api::schema;
use quorate_machine::{
    Attach, Command, Compare, Done, Expect, KeyCommand, KeyRange, KeyRow, KvDelete, KvPut,
    ModIndex, Op, Refusal, Relation, Reply, Target, leading_text,
};
use quorate_raft::Written;
use utoipa::openapi::Object;

use crate::access::{Access, READ_KEYS, Scope, WRITE_KEYS};
use crate::app::Shared;
use crate::core::{
    ApiError, BYTES, BodyLimit, ClientRequest, Code, JSON, Limits, Params, Place, Problem,
    Problems, READ_PARAMS, Range, Repeat, Response, Result, Rules, choose_media, list_params,
    mod_index_value,
};
use crate::idempotency::{WRITE_PARAMS, WriteTerms, write};
use crate::kv::form::{ESCAPED, KeyForm};
use crate::kv::key_commands::execute;
use crate::kv::pages::PageQuery;
use crate::kv::txn::{LEASE, TTL, lease_schema, parse_lease, parse_ttl, results, ttl_schema};
use crate::openapi::Operation;
use crate::routes::Routes;

const KV: &str = "/v1/kv/";
/// Media types of the response to a read of one key.
const MADE: &[&str] = &[BYTES, JSON];
/// The parameters of a read of one key, and those of its writes.
static GET_PARAMS: LazyLock<Vec<&str>> =
    LazyLock::new(|| [&["at_index", ESCAPED], READ_PARAMS].concat());
static PUT_PARAMS: LazyLock<Vec<&str>> =
    LazyLock::new(|| [WRITE_PARAMS, &["lease", "ttl", ESCAPED]].concat());
static DELETE_PARAMS: LazyLock<Vec<&str>> = LazyLock::new(|| [WRITE_PARAMS, &[ESCAPED]].concat());
const VERSION: HeaderName = HeaderName::from_static("kv-version");
const CREATE_INDEX: HeaderName = HeaderName::from_static("kv-create-index");

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&GET_PARAMS);
    let form = KeyForm::read(&mut params);
    let key = form.key_after(call, KV)?;
    let (terms, at_index) = (call.read_terms(&mut params), params.index("at_index"));
    params.problems.finish()?;
    call.check_access(Scope::Keys, Access::Read, leading_text(&key))?;
    let (found, shown) = match at_index {
        None => app
            .permit(call, terms)
            .await?
            .point(|view| view.key(&key))?,
        Some(_) => {
            let query = PageQuery {
                keys: KeyRange::key(&key),
                form,
                at_index,
                limit: 1,
            };
            let (mut page, shown) = Box::pin(query.read(app, call, terms)).await?;
            (page.rows.pop(), shown)
        }
    };
    let named = found.and_then(|mut row| Some((form.text(std::mem::take(&mut row.key))?, row)));
    let Some((key, row)) = named else {
        let key = call.path_tail(KV)?;
        return Err(ApiError::absent(Code::KeyNotFound, &key, &shown));
    };
    let is_json = choose_media(&call.headers, MADE)? == JSON;
    let tag = etag(row.modified, is_json);
    let (version, created) = (row.version, mod_index_value("", row.created, ""));
    let response = match read_condition(&call.headers, row.modified, &tag) {
        ReadCondition::Holds if is_json => Response::at(shown.index(), Record::new(key, &row)),
        ReadCondition::Holds => Response::bytes(BYTES, row.value),
        ReadCondition::NotModified => Response::not_modified(),
        ReadCondition::Fails => {
            let current = Some(row.modified);
            let problem = Problem::from(Refusal::PreconditionFailed { current });
            return Err(problem.read(&shown).into());
        }
    };
    Ok(response
        .read(&shown)
        .header(header::ETAG, tag)
        // With `no-cache`, a cache may store the value, but must ask the node before each use whether the value is still current.
        .header(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"))
        .header(VERSION, version.into())
        .header(CREATE_INDEX, created))
}

async fn list(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&list_params(&["prefix", "at_index", ESCAPED]));
    let (terms, form) = (call.read_terms(&mut params), KeyForm::read(&mut params));
    let (prefix, spelled) = (form.prefix(&mut params), params.get("prefix"));
    let range = Range::read_bytes(
        app.positions(),
        &mut params,
        "kv",
        &[&spelled.unwrap_or_default()],
    )?;
    let at_index = params.index("at_index");
    params.problems.finish()?;
    call.check_access(Scope::Keys, Access::Read, leading_text(&prefix))?;
    let keys = KeyRange::starting_with(&prefix);
    let query = PageQuery {
        keys: match &range.after {
            Some(last) => keys.beyond(last),
            None => keys,
        },
        form,
        at_index,
        limit: range.limit,
    };
    let (value, shown) = query.read(app, call, terms).await?;
    // `has_more` describes the same state as the rows. Keys that were written later do not count.
    let records = value.rows.into_iter().filter_map(|row| form.record(row));
    let mut page = range.page_to(shown.index(), records.collect(), value.continues_after);
    page.since = Some(format!("{}{}", app.positions().epoch, page.index));
    let body = KeyPage {
        page,
        omitted: value.omitted,
    };
    let response = Response::json(&body).link_next(call, &body.page);
    Ok(response.read(&shown))
}

async fn put(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&PUT_PARAMS);
    let key = KeyForm::read(&mut params).key_after(call, KV)?;
    let lease = read_lease(&mut params);
    let (expect, terms) = write_condition(call, params, "PUT /v1/kv/{key}")?;
    let written = if let (Ok(key), None) = (str::from_utf8(&key), lease) {
        let value = &call.body;
        write_plain(app, call, &terms, || {
            Command::KvPut(KvPut { key, value, expect })
        })
        .await
    } else {
        let lease = lease.unwrap_or(Attach::To(0));
        let put = Op::put(key.to_vec(), Some(call.body.clone()), lease, false);
        Box::pin(execute(app, call, &terms, only_if(&key, expect, vec![put]))).await
    };
    let mut written = written.map_err(|error| error.check(|| check_url(call)))?;
    let (created, modified, version) = match &written.reply {
        Reply::KvPut(meta) => (meta.created, meta.modified, meta.version),
        _ => match &results(&mut written)?.1[..] {
            [_, Done::Put(row, _)] => (row.created, row.modified, row.version),
            [_, Done::Got(rows)] => return Err(precondition_failed(rows, &written)),
            _ => return Err(ApiError::lost("key")),
        },
    };
    let body = Stored {
        index: written.index,
        tag: modified.into(),
        create_index: created.into(),
        version,
    };
    let status = match version {
        1 => StatusCode::CREATED,
        _ => StatusCode::OK,
    };
    let response = Response::json(&body).status(status).written(&written);
    Ok(response
        .header(header::ETAG, etag(modified, false))
        .header(VERSION, version.into()))
}

/// Writes a put or a delete, again if its entry had no room for a copy of the old value. Each entry
/// executes its first such commands, and the deadline ends the attempts.
async fn write_plain<'a>(
    app: &Shared,
    call: &ClientRequest,
    terms: &WriteTerms<'_>,
    command: impl Fn() -> Command<'a>,
) -> Result<Written> {
    loop {
        let written = write(app, call, terms, command()).await?;
        if written.reply != Reply::Refused(Refusal::Deferred) {
            return Ok(written);
        }
    }
}

/// Reads the parameters `ttl` and `lease`.
fn read_lease(params: &mut Params<'_>) -> Option<Attach> {
    let (name, text, wanted, lease) = match (params.get("ttl"), params.get("lease")) {
        (None, None) => return None,
        (Some(text), None) => ("ttl", text.clone(), TTL, parse_ttl(&text).map(Attach::Own)),
        (None, Some(text)) => (
            "lease",
            text.clone(),
            LEASE,
            parse_lease(&text).map(Attach::To),
        ),
        (Some(_), Some(_)) => {
            params.wrong("ttl", "\"ttl\" and \"lease\" exclude each other");
            return None;
        }
    };
    if lease.is_none() {
        params.wrong(name, format!("{text:?} is not {wanted}"));
    }
    lease
}

/// Returns a transaction that executes `success` if `key` meets the condition, and else reads the
/// key. A key with a lease needs one, and so does a key that is not UTF-8.
fn only_if(key: &[u8], expect: Expect, success: Vec<Op>) -> KeyCommand {
    let condition = match expect {
        Expect::Any => None,
        Expect::Absent => Some((Relation::Equal, Target::Version(0))),
        Expect::Present => Some((Relation::Greater, Target::Version(0))),
        Expect::At(at) => Some((Relation::Equal, Target::Index(at))),
    };
    let condition = condition.map(|(relation, target)| Compare {
        range: KeyRange::key(key),
        relation,
        target,
    });
    KeyCommand::Txn(Op::branch(
        Vec::from_iter(condition),
        success,
        vec![version_of(key)],
    ))
}

fn version_of(key: &[u8]) -> Op {
    Op::Get {
        range: KeyRange::key(key),
        values: false,
    }
}

/// Returns the refusal of a transaction of [`only_if`] that has read these `rows`.
fn precondition_failed(rows: &[KeyRow], written: &Written) -> ApiError {
    let current = rows.first().map(|row| row.modified);
    let problem = Problem::from(Refusal::PreconditionFailed { current });
    problem.written(written).into()
}

async fn delete(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&DELETE_PARAMS);
    let key = KeyForm::read(&mut params).key_after(call, KV)?;
    let (expect, terms) = write_condition(call, params, "DELETE /v1/kv/{key}")?;
    let written = if let Ok(key) = str::from_utf8(&key) {
        write_plain(app, call, &terms, || {
            Command::KvDelete(KvDelete { key, expect })
        })
        .await
    } else {
        let removal = Op::Delete {
            range: KeyRange::key(&key),
            previous: false,
        };
        let txn = only_if(&key, expect, vec![version_of(&key), removal]);
        Box::pin(execute(app, call, &terms, txn)).await
    };
    let mut written = written.map_err(|error| error.check(|| check_url(call)))?;
    let was = match written.reply {
        Reply::KvDeleted { was } => was,
        _ => match &results(&mut written)?.1[..] {
            [_, Done::Got(rows), Done::Deleted(..)] => {
                let absent = || Problem::from(Refusal::KeyNotFound).written(&written);
                rows.first().ok_or_else(absent)?.modified
            }
            [_, Done::Got(rows)] => return Err(precondition_failed(rows, &written)),
            _ => return Err(ApiError::lost("key")),
        },
    };
    let body = Deleted {
        deleted: 1,
        was: was.into(),
        index: written.index,
    };
    Ok(Response::json(&body).written(&written))
}

fn check_url(call: &ClientRequest) -> String {
    let form = match KeyForm::read(&mut call.params(&[ESCAPED])) {
        KeyForm::Text => "",
        KeyForm::Escaped => "&escaped=true",
    };
    format!("{}?consistency=leader{form}", call.uri.path())
}

pub fn routes(limits: &Limits) -> Routes {
    let list_about = format!(
        "The keys are sorted by their bytes and listed with their values. A page has {} at most.",
        schema::size(limits.page_bytes_max)
    );
    let past = "Shows the state after the log entry at this index. The entry must still be in the journal.";
    let rules = Rules::write(WRITE_KEYS, Repeat::ByKey).large(BodyLimit::Value, 1);
    Routes::default()
        .route(
            "GET /v1/kv",
            Rules::read(READ_KEYS),
            list,
            Operation::new("listKeys", "kv", "List keys", list_about)
                .reads()
                .pages()
                .query("at_index", past, schema::digits())
                .query("prefix", "Only keys that start with this prefix.", schema::text())
                .has_keys()
                .answers::<KeyPage<Record>>(200, "A page of keys."),
        )
        .route(
            "GET /v1/kv/{*key}",
            Rules::read(READ_KEYS),
            show,
            of_key(
                "getKey",
                "Get the value of a key",
                "Returns the bytes that were written, or a JSON record.",
            )
            .reads()
            .query("at_index", past, schema::digits())
            .reads_header(
                "If-None-Match",
                "Tags of the answers that the client already has, or `*`.",
                schema::text(),
            )
            .reads_header(
                "If-Match",
                "Tags of the versions that the client accepts, or `*`.",
                schema::text(),
            )
            .makes(MADE)
            .answers_also::<Indexed<Record>>(
                200,
                "The value.",
                &[(BYTES, schema::bytes())],
            )
            .answers_in(304, "The client already has this value.", &[])
            .sends(&["ETag", "Kv-Version", "Kv-Create-Index"]),
        )
        .route(
            "PUT /v1/kv/{*key}",
            rules,
            put,
            conditional(of_key(
                "putKey",
                "Write a key",
                "Creates the key or replaces its value. The value can be any bytes. The write can depend on a condition.",
            ))
            .query("ttl", "Removes the key after this time, unless it is written again.", ttl_schema())
            .query("lease", "Removes the key when this lease ends.", lease_schema())
            .takes_bytes(BYTES, limits.value_bytes_max)
            .answers::<Stored>(201, "The key was created.")
            .answers::<Stored>(200, "The value was replaced.")
            .sends(&["ETag", "Kv-Version"]),
        )
        .route(
            "DELETE /v1/kv/{*key}",
            rules,
            delete,
            conditional(of_key(
                "deleteKey",
                "Remove a key",
                "The removal can depend on a condition.",
            ))
            .answers::<Deleted>(200, "The key was removed."),
        )
}

/// Describes an endpoint for a single key.
fn of_key(id: &'static str, summary: &'static str, description: &'static str) -> Operation {
    let about = "The key: 1 to 4096 bytes, percent-encoded. Slashes need no encoding.";
    Operation::new(id, "kv", summary, description)
        .path("key", about, schema::key())
        .has_keys()
}

/// Adds the parameters and headers that all endpoints for conditional writes share.
fn conditional(operation: Operation) -> Operation {
    operation
        .writes()
        .reads_header(
            "If-Match",
            "The key must exist (`*`), or its current version must have this tag.",
            condition_tag(),
        )
        .reads_header(
            "If-None-Match",
            "The key must not exist.",
            schema::one_of(&["*"]),
        )
}

fn condition_tag() -> Object {
    schema::pattern(r#"^([*]|"(0|[1-9][0-9]{0,18})[.](0|[1-9][0-9]{0,8})(-json)?")$"#)
}

/// Suffix of the tag of a JSON record.
const JSON_SUFFIX: &str = "-json";

/// Returns the entity tag for a response that contains a value at version `at`. `is_json` tells whether the response is a JSON
/// record or only the bytes of the value.
pub fn etag(at: ModIndex, is_json: bool) -> HeaderValue {
    mod_index_value("\"", at, if is_json { "-json\"" } else { "\"" })
}

/// One entity tag in a header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Tag<'a> {
    is_weak: bool,
    /// The text between the quotes.
    opaque: &'a str,
}

impl Tag<'_> {
    /// Returns the version in the tag, or `None` if the tag does not come from this store. The version must be written exactly as
    /// this store writes it. For example, it must not have leading zeros.
    fn version(self) -> Option<ModIndex> {
        ModIndex::parse(self.opaque.strip_suffix(JSON_SUFFIX).unwrap_or(self.opaque))
    }
}

/// The tags that a conditional header lists.
#[derive(Debug, PartialEq, Eq)]
enum Tags<'a> {
    /// `*`, which stands for every version.
    Any,
    /// A list of tags.
    Listed(Vec<Tag<'a>>),
    /// The header contains a part that is not a tag. The list has only the tags before this part.
    Unreadable(Vec<Tag<'a>>),
}

impl<'a> Tags<'a> {
    /// Reads the tags in the header `name`, if the request has this header.
    fn read(headers: &'a HeaderMap, name: HeaderName) -> Option<Tags<'a>> {
        let mut values = headers.get_all(name).iter().peekable();
        values.peek()?;
        let mut tags = Vec::new();
        for value in values {
            match value.to_str().map(str::trim) {
                Ok("*") => return Some(Tags::Any),
                Ok(text) if read_list(text, &mut tags) => {}
                _ => return Some(Tags::Unreadable(tags)),
            }
        }
        Some(Tags::Listed(tags))
    }

    fn listed(&self) -> &[Tag<'a>] {
        match self {
            Tags::Any => &[],
            Tags::Listed(tags) | Tags::Unreadable(tags) => tags,
        }
    }
}

/// Reads a list such as `"a", W/"b"` into `tags`. A tag may contain commas. Returns `false` if a part of the list is not a tag.
fn read_list<'a>(text: &'a str, tags: &mut Vec<Tag<'a>>) -> bool {
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches([' ', '\t', ',']);
        if rest.is_empty() {
            return true;
        }
        let weak = rest.strip_prefix("W/");
        let quoted = weak.unwrap_or(rest).strip_prefix('"');
        let Some((opaque, after)) = quoted.and_then(|quoted| quoted.split_once('"')) else {
            return false;
        };
        let is_weak = weak.is_some();
        tags.push(Tag { is_weak, opaque });
        rest = after;
    }
}

/// The result of checking the conditions of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadCondition {
    /// The conditions hold, so the client gets the value.
    Holds,
    /// The tag of the value is in `If-None-Match`, so the client already has the value.
    NotModified,
    /// The key does not have any of the versions in `If-Match`.
    Fails,
}

/// Checks the conditions of a read. `at` is the current version of the key, and `etag` is the tag that the response will have.
pub fn read_condition(headers: &HeaderMap, at: ModIndex, etag: &HeaderValue) -> ReadCondition {
    let has_version = |tag: &Tag<'_>| !tag.is_weak && tag.version() == Some(at);
    match Tags::read(headers, header::IF_MATCH) {
        None | Some(Tags::Any) => {}
        Some(tags) if tags.listed().iter().any(has_version) => {}
        Some(_) => return ReadCondition::Fails,
    }
    // This is a weak comparison, which also accepts weak tags. A proxy that compresses answers makes their tags weak, but the
    // client still has the same value.
    let is_current =
        |tag: &Tag<'_>| etag.as_bytes() == [b"\"", tag.opaque.as_bytes(), b"\""].concat();
    match Tags::read(headers, header::IF_NONE_MATCH) {
        Some(Tags::Any) => ReadCondition::NotModified,
        Some(tags) if tags.listed().iter().any(is_current) => ReadCondition::NotModified,
        _ => ReadCondition::Holds,
    }
}

/// Returns the condition of a write, together with its deadline and its idempotency key.
pub fn write_condition<'c>(
    call: &'c ClientRequest,
    mut params: Params<'_>,
    route: &'static str,
) -> Result<(Expect, WriteTerms<'c>)> {
    let terms = call.terms_with(route, &mut params);
    let problems = &mut params.problems;
    let matching = guard(&call.headers, header::IF_MATCH, "If-Match", problems);
    let name = header::IF_NONE_MATCH;
    let none = guard(&call.headers, name, "If-None-Match", problems);
    let place = Place::Header("If-None-Match");
    let expect = match (matching, none) {
        (None, None) => Expect::Any,
        (Some(expect), None) => expect,
        (None, Some(Expect::Present)) => Expect::Absent,
        (None, Some(_)) => {
            let detail = "If-None-Match of a write must be *";
            problems.add(place, Code::InvalidValue, detail);
            Expect::Any
        }
        (Some(_), Some(_)) => {
            let detail = "If-Match and If-None-Match cannot be combined";
            problems.add(place, Code::InvalidValue, detail);
            Expect::Any
        }
    };
    params.problems.finish()?;
    Ok((expect, terms))
}

/// Reads the condition of a write from a header, which must contain `*` or a single tag. Any other value is an error, because a
/// write must not ignore a condition that this node does not understand.
fn guard(
    headers: &HeaderMap,
    name: HeaderName,
    shown: &'static str,
    problems: &mut Problems,
) -> Option<Expect> {
    let tags = Tags::read(headers, name)?;
    let detail = match &tags {
        Tags::Any => return Some(Expect::Present),
        Tags::Listed(tags) => match tags[..] {
            [tag] if tag.is_weak => format!(
                "{shown} has the weak tag W/\"{0}\", which cannot be the condition of a write. Proxies that compress answers \
                 make tags weak. Send \"{0}\", or disable the compression of this path",
                tag.opaque
            ),
            [tag] if tag.version().is_some() => return tag.version().map(Expect::At),
            _ => format!("{shown} must be * or one tag of this store, such as \"40.0\""),
        },
        Tags::Unreadable(_) => {
            format!("{shown} must be * or one tag of this store with its quotes, such as \"40.0\"")
        }
    };
    problems.add(Place::Header(shown), Code::InvalidValue, detail);
    None
}

#[cfg(test)]
mod tests;
