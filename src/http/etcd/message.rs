//! Messages in the JSON form of Protocol Buffers, and the errors of etcd.
//!
//! Clients compare the code and the text of an error. They ask another node only after the code 14, so every transient fault has this code.

use axum::http::{StatusCode, header};
use base64::Engine as _;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::prelude::BASE64_STANDARD;
use quorate_machine::{Counter, Done, KeyCommand, KeyRange, KvRow, Rejection, Reply};
use quorate_raft::{ReadLevel, ReadTerms};
use serde_json::{Map, Value, json};

use super::response::KeyValue;
use crate::app::{Served, Shared, blocking};
use crate::core::{
    ApiError, BodyLimit, ClientRequest, Code, Problem, Response, Result, deadline, describe_refusal,
};
use crate::idempotency::Terms;
use crate::input::json::{VALUES_MAX, check_limits, too_deep};
use crate::kv::key_commands;

pub const INVALID: u8 = 3;
const NOT_FOUND: u8 = 5;
const DENIED: u8 = 7;
pub const EXHAUSTED: u8 = 8;
pub const PRECONDITION: u8 = 9;
pub const OUT_OF_RANGE: u8 = 11;
pub const UNIMPLEMENTED: u8 = 12;
const UNAVAILABLE: u8 = 14;
const UNAUTHENTICATED: u8 = 16;

/// The text of the error for a call that Quorate does not serve.
pub const LEFT_OUT: &str = "Quorate has no such call in this protocol. It has `quorate token` for users, `quorate node` for members, \
    and `quorate backup` for snapshots";
/// Field of a [`Problem`] with the code of etcd.
const CODE: &str = "etcd";
/// Maximum length of a body, in bytes. It has room for the 1.5 MiB that etcd accepts.
const BODY_LEN_MAX: usize = 2 << 20;
/// Memory of a parsed object or array, and of each value in it, in bytes.
const CONTAINER_BYTES: usize = 640;
const VALUE_BYTES: usize = 96;

/// Returns the error with this code of gRPC.
pub fn error(code: u8, text: &str) -> ApiError {
    let problem = Problem::new(Code::InvalidValue, format!("etcdserver: {text}"));
    problem.with(CODE, code).into()
}

/// Returns the error for a request beyond this `limit`.
pub fn too_large(limit: &str) -> ApiError {
    error(INVALID, &format!("request is too large: {limit}"))
}

/// Returns the error for a refusal of the state machine.
pub fn refusal(rejection: Rejection) -> ApiError {
    match rejection {
        Rejection::Compacted => error(OUT_OF_RANGE, "mvcc: required revision has been compacted"),
        Rejection::FutureRevision => {
            error(OUT_OF_RANGE, "mvcc: required revision is a future revision")
        }
        Rejection::LeaseNotFound => error(NOT_FOUND, "requested lease not found"),
        Rejection::LeaseExists => error(PRECONDITION, "lease already exists"),
        Rejection::KeyNotFound => error(INVALID, "key not found"),
        Rejection::DuplicateKey => error(INVALID, "duplicate key given in txn request"),
        Rejection::TxnTooLarge => too_large(&describe_refusal(&rejection)),
        Rejection::TooManyLeases => error(EXHAUSTED, &describe_refusal(&rejection)),
        other => Problem::from(other).into(),
    }
}

/// Returns the answer to `call` for an error of any step of the service.
pub fn render(call: &ClientRequest, problem: &Problem) -> Response {
    let has_token = call.headers.contains_key(header::AUTHORIZATION);
    let groups = [
        "/v3/auth/",
        "/v3/cluster/",
        "/v3/maintenance/",
        "/v3/lock/",
        "/v3/election/",
    ];
    let is_of_group = groups
        .iter()
        .any(|group| call.uri.path().starts_with(group));
    let known = |code, text: &str| (code, format!("etcdserver: {text}"));
    let own = problem
        .extra
        .get(CODE)
        .and_then(|code| u8::try_from(code.as_u64()?).ok());
    let (code, text) = match problem.code {
        _ if own.is_some() => (own.unwrap_or(INVALID), problem.detail.clone()),
        Code::Unauthenticated if has_token => known(UNAUTHENTICATED, "invalid auth token"),
        Code::Unauthenticated => known(INVALID, "user name is empty"),
        Code::Forbidden => known(DENIED, "permission denied"),
        Code::DiskFull => known(EXHAUSTED, "mvcc: database space exceeded"),
        // Clients know the exact text only for the limits that etcd has too.
        Code::BodyTooLarge if call.rules().body == BodyLimit::Public => known(
            INVALID,
            &format!("request is too large: {}", problem.detail),
        ),
        Code::Overloaded => known(
            UNAVAILABLE,
            &format!("too many requests: {}", problem.detail),
        ),
        Code::CommitTimeout if problem.extra.contains_key("limit") => known(
            UNAVAILABLE,
            &format!("request timed out: {}", problem.detail),
        ),
        Code::BodyTooLarge => known(INVALID, "request is too large"),
        Code::NoLeader | Code::NotTheLeader => known(UNAVAILABLE, "no leader"),
        Code::UpgradePending | Code::MemberTooOld => (UNAVAILABLE, problem.detail.clone()),
        Code::NotFound if is_of_group => known(UNIMPLEMENTED, LEFT_OUT),
        Code::NotFound | Code::MethodNotAllowed => (NOT_FOUND, "Not Found".to_owned()),
        code if code.retryable() || code.status().is_server_error() => {
            known(UNAVAILABLE, "request timed out")
        }
        _ => (INVALID, problem.detail.clone()),
    };
    let status = match code {
        NOT_FOUND => StatusCode::NOT_FOUND,
        DENIED => StatusCode::FORBIDDEN,
        EXHAUSTED => StatusCode::TOO_MANY_REQUESTS,
        UNIMPLEMENTED => StatusCode::NOT_IMPLEMENTED,
        UNAVAILABLE => StatusCode::SERVICE_UNAVAILABLE,
        UNAUTHENTICATED => StatusCode::UNAUTHORIZED,
        _ => StatusCode::BAD_REQUEST,
    };
    Response::json(&json!({ "error": text, "code": code, "message": text })).status(status)
}

/// Returns the message in the body of `call`.
pub fn body(call: &ClientRequest) -> Result<Value> {
    // Clients of etcd name no media type. Without this check, any website could make a browser send writes.
    if call.headers.contains_key(header::ORIGIN) {
        call.expect_json()?;
    }
    if call.body.len() > BODY_LEN_MAX {
        // Clients of etcd recognize exactly this text.
        return Err(error(INVALID, "request is too large"));
    }
    // Each value but the first follows one of these bytes. Strings can contain them too, so the counts are upper bounds.
    let count = |wanted: fn(&&u8) -> bool| call.body.iter().filter(wanted).count();
    let containers = count(|byte| matches!(byte, b'{' | b'['));
    let values = 1 + containers + count(|byte| matches!(byte, b','));
    if values > VALUES_MAX {
        check_limits(&call.body)?;
    }
    let tree_bytes =
        containers.min(VALUES_MAX) * CONTAINER_BYTES + values.min(VALUES_MAX) * VALUE_BYTES;
    // The service has already counted more than a small tree for a large body.
    if tree_bytes > call.body.len() / 2 {
        call.draw(tree_bytes)?;
    }
    match serde_json::from_slice(&call.body) {
        Ok(Value::Object(fields)) => Ok(fields.into()),
        Err(_) if call.body.trim_ascii().is_empty() => Ok(Value::Null),
        other => {
            let why = other.err().as_ref().and_then(too_deep);
            Err(error(
                INVALID,
                why.as_deref().unwrap_or("the body must be one JSON object"),
            ))
        }
    }
}

/// A message of a client. An absent field has its default value, and unknown fields are ignored, as by etcd.
#[derive(Clone, Copy, Debug)]
pub struct Message<'a>(pub &'a Value);

impl<'a> Message<'a> {
    /// Returns the field with this name, or with its form in camel case.
    pub fn field(self, name: &str) -> Option<&'a Value> {
        let camel = || {
            let mut words = name.split('_');
            let first = words.next().unwrap_or_default().to_owned();
            words.fold(first, |text, word| {
                text + &word[..1].to_uppercase() + &word[1..]
            })
        };
        let found = self.0.get(name).or_else(|| self.0.get(camel()));
        found.filter(|value| !value.is_null())
    }

    fn read<T: Default>(self, name: &str, parse: impl FnOnce(&'a Value) -> Option<T>) -> Result<T> {
        let wrong = || error(INVALID, &format!("the field {name} is not valid"));
        self.field(name)
            .map_or_else(|| Ok(T::default()), |value| parse(value).ok_or_else(wrong))
    }

    pub fn number(self, name: &str) -> Result<i64> {
        self.read(name, |value| {
            value.as_i64().or_else(|| value.as_str()?.parse().ok())
        })
    }

    pub fn flag(self, name: &str) -> Result<bool> {
        self.read(name, Value::as_bool)
    }

    pub fn text(self, name: &str) -> Result<&'a str> {
        self.read(name, Value::as_str)
    }

    pub fn bytes(self, name: &str) -> Result<Vec<u8>> {
        let config =
            GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
        self.read(name, |value| {
            // Some libraries break long lines.
            let text = value.as_str()?.replace(['\n', '\r'], "");
            let decode = |alphabet| GeneralPurpose::new(alphabet, config).decode(&text).ok();
            decode(&STANDARD).or_else(|| decode(&URL_SAFE))
        })
    }

    /// Returns the number of the value of an enumeration, whose values have these `names`.
    pub fn choice(self, name: &str, names: &[&str]) -> Result<usize> {
        self.read(name, |value| place(value, names))
    }

    /// Returns the numbers of several values of an enumeration.
    pub fn choices(self, name: &str, names: &[&str]) -> Result<Vec<usize>> {
        self.read(name, |value| {
            value
                .as_array()?
                .iter()
                .map(|value| place(value, names))
                .collect()
        })
    }

    pub fn message(self, name: &str) -> Result<Option<Message<'a>>> {
        self.read(name, |value| {
            value.is_object().then_some(Some(Message(value)))
        })
    }

    pub fn messages(self, name: &str) -> Result<Vec<Message<'a>>> {
        let each = |value: &'a Value| value.is_object().then_some(Message(value));
        self.read(name, |value| value.as_array()?.iter().map(each).collect())
    }

    /// Returns the keys that the fields `key` and `range_end` name.
    pub fn range(self) -> Result<KeyRange> {
        let (from, to) = (self.bytes("key")?, self.bytes("range_end")?);
        Ok(match to[..] {
            [] => KeyRange::key(from),
            [0] => KeyRange {
                from,
                ..KeyRange::prefix("")
            },
            _ => KeyRange { from, to },
        })
    }

    /// Returns the same as [`Message::range`], but requires a key.
    pub fn keys(self) -> Result<KeyRange> {
        let range = Some(self.range()?).filter(|range| !range.from.is_empty());
        range.ok_or_else(|| error(INVALID, "key is not provided"))
    }
}

fn place(value: &Value, names: &[&str]) -> Option<usize> {
    let mut places = 0..names.len();
    places.find(|place| *value == names[*place] || *value == *place)
}

/// Returns a message for a client. Fields with their default value are left out, and numbers become strings.
pub fn object<const N: usize>(fields: [(&str, Value); N]) -> Value {
    let fields = fields.into_iter().filter_map(|(name, value)| {
        let value = match value {
            Value::Null | Value::Bool(false) => return None,
            Value::Number(number) if number.as_u64() == Some(0) => return None,
            Value::String(text) if text.is_empty() => return None,
            Value::Array(items) if items.is_empty() => return None,
            Value::Number(number) => number.to_string().into(),
            other => other,
        };
        Some((name.to_owned(), value))
    });
    Value::Object(fields.collect::<Map<_, _>>())
}

pub fn encoded(bytes: impl AsRef<[u8]>) -> Value {
    BASE64_STANDARD.encode(bytes).into()
}

pub fn key_value(row: &KvRow) -> Value {
    json!(KeyValue::from(row))
}

/// Adds the header that every answer has to `message`.
pub fn with_header(app: &Served, revision: u64, mut message: Value) -> Value {
    message["header"] = header(app, revision);
    message
}

/// Returns the header that every answer has.
pub fn header(app: &Served, revision: u64) -> Value {
    let standing = app.raft.standing();
    // A restored cluster gets another id, so that clients do not trust their old revisions.
    let cluster = standing
        .history
        .map(|of| u64::from(of.cluster) << 32 | of.epoch);
    object([
        ("cluster_id", cluster.into()),
        ("member_id", standing.node.into()),
        ("revision", revision.into()),
        ("raft_term", standing.term.into()),
    ])
}

pub fn answer(app: &Served, revision: u64, message: Value) -> Response {
    Response::json(&with_header(app, revision, message))
}

/// Waits until this node has applied all acknowledged writes, unless the client accepts stale data. Returns the counter of revisions.
pub async fn catch_up(app: &Shared, call: &ClientRequest, accepts_stale: bool) -> Result<Counter> {
    let deadline = deadline(call);
    let terms = ReadTerms {
        level: if accepts_stale {
            ReadLevel::Follower
        } else {
            ReadLevel::Leader
        },
        local: true,
        age_max: None,
        index_min: 0,
        patience: deadline,
        deadline,
    };
    let permit = app.raft.read_with(&terms).await;
    // The request must not be forwarded, because a stream would not arrive.
    permit.map_err(|error| ApiError::new(Code::NoLeader, error.to_string()))?;
    let view = app.raft.view();
    let counter = blocking(move || view.counter()).await?.value;
    counter.ok_or_else(|| {
        let detail = "keys have no revisions until the upgrade is finished: see `quorate status`";
        ApiError::new(Code::UpgradePending, detail)
    })
}

/// Executes a command. Returns the log index of its entry, and the revision with the results unless the command was refused.
pub async fn execute(
    app: &Shared,
    call: &ClientRequest,
    command: KeyCommand,
) -> Result<(u64, Result<(u64, Vec<Done>), Rejection>)> {
    let written = key_commands::execute(app, call, &Terms::plain(deadline(call)), command).await?;
    match written.reply {
        Reply::Keys { revision, results } => Ok((written.index, Ok((revision, results)))),
        Reply::Rejected(rejection) => Ok((written.index, Err(rejection))),
        _ => Err(ApiError::lost("key")),
    }
}
