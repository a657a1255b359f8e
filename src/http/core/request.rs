//! A client's request as its handler receives it, with its credential and the media types that it accepts. Unknown query parameters are
//! errors, and are never ignored.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri, header};
use bytes::Bytes;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use quorate_interchange::metadata_json;
use quorate_machine::metadata::SEARCHED_LEN_MAX;
use quorate_machine::personal;
use quorate_machine::zone::Zone;
use quorate_machine::{METADATA_KEY_LEN_MAX, ModIndex, id, units};
use quorate_net::tls::names::Owner;
use quorate_raft::{ReadLevel, WriteStages};

use crate::access::{Access, Caller, Need, Scope};
use crate::core::budget::{Budget, Drawn, Share};
use crate::core::error::{ApiError, Code, Place, Problem, Problems};
use crate::core::headers::{
    CONSISTENCY_HEADER, FORWARDED_HEADER, LEVELS, REQUEST_ID, SENDER_HEADER, TIMEOUT_HEADER, Timing,
};
use crate::core::limits::{Limits, Repeat, Rules};
use crate::core::response::Result;

/// Part of the remaining time that the leader must not use, so that its response reaches this node before the deadline.
const RESERVE: Duration = Duration::from_millis(20);

/// Header with the idempotency key.
pub const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// Returns the idempotency key that a client sent, without the quotes around it. The IETF draft that defines the header requires
/// quotes, but most clients omit them.
pub fn without_quotes(sent: &str) -> &str {
    let inner = sent
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    inner
        .filter(|key| !key.is_empty() && !key.contains(['"', '\\']))
        .unwrap_or(sent)
}

/// A client's request with its complete body. The handler only borrows it, because `ClientService` may have to forward the request
/// to the leader afterwards.
#[derive(Debug)]
pub struct ClientRequest {
    /// HTTP method of the request.
    pub method: Method,
    /// Path and query, as received.
    pub uri: Uri,
    /// Headers.
    pub headers: HeaderMap,
    /// The whole body.
    pub body: Bytes,
    /// Id of the request in logs and answers. The client can choose the id. Otherwise, the node generates one.
    pub request_id: String,
    /// Time when the request line and all headers had arrived.
    pub received: Instant,
    /// Timeout if the request does not set one.
    pub timeout_default: Duration,
    /// Maximum timeout that the request can set.
    pub timeout_max: Duration,
    /// Address of the client. Set only if the connection is encrypted, or the audit log records the request.
    pub remote: Option<SocketAddr>,
    /// Address of the client, if its connection can carry no other request meanwhile, as in HTTP/1.
    pub occupies_connection_from: Option<IpAddr>,
    /// Owner of the certificate of the connection, if it has one.
    pub certificate: Option<Owner>,
    /// The sender of the request. It has no permissions until the node has identified it.
    pub caller: Caller,
    /// Version of the access list that was used to identify the sender.
    pub access_version: Option<ModIndex>,
    /// Route that the request matches, if there is one.
    pub route: Option<Matched>,
    /// True if the request is in the protocol of etcd.
    pub is_of_etcd: bool,
    /// True if the response must have a `Content-Length`. That is the only sign of an incomplete body for a client that gets
    /// neither chunks nor an end mark.
    pub needs_length: bool,
    /// True if the replicated state has a response that is stored under the idempotency key with its quotes: see
    /// [`crate::old_data`].
    pub key_has_quotes: AtomicBool,
    /// Log index that the client has already seen, from its session token. Zero if the request has no token.
    pub session_index: u64,
    /// Duration of each stage of the write, once the outcome of the write is known.
    pub stages: OnceLock<WriteStages>,
    /// Set if the request asked for an acknowledgement by all voters. True if all voters had the write on disk in time.
    pub is_on_all_voters: OnceLock<bool>,
    /// The part of the budget of the node that this request holds.
    pub drawn: Mutex<Drawn>,
}

impl ClientRequest {
    /// Creates a request that has just arrived. It has no body yet, and its sender may use only public endpoints.
    pub fn new(
        method: Method,
        uri: Uri,
        headers: HeaderMap,
        request_id: String,
        limits: &Limits,
    ) -> ClientRequest {
        ClientRequest {
            method,
            uri,
            headers,
            body: Bytes::new(),
            request_id,
            received: Instant::now(),
            timeout_default: limits.timeout_default,
            timeout_max: limits.timeout_max,
            remote: None,
            occupies_connection_from: None,
            certificate: None,
            caller: Caller::unknown(),
            access_version: None,
            route: None,
            is_of_etcd: false,
            needs_length: false,
            key_has_quotes: AtomicBool::new(false),
            session_index: 0,
            stages: OnceLock::new(),
            is_on_all_voters: OnceLock::new(),
            drawn: Mutex::default(),
        }
    }

    /// Counts `bytes` that are parsed from the body or read for it, until the request is answered.
    pub fn draw(&self, bytes: usize) -> Result<()> {
        if let Some(share) = &mut self.drawn.lock().request
            && !share.grow(bytes)
        {
            return Err(share.budget().exhausted().into());
        }
        Ok(())
    }

    /// Takes out the share for the response. It is empty, unless the request has waited for memory.
    pub fn answer_share(&self, budget: &Arc<Budget>) -> Share {
        let share = self.drawn.lock().answer.take();
        share.unwrap_or_else(|| budget.share())
    }

    /// Returns whether the request is a read (GET or HEAD), which changes nothing.
    pub fn is_safe(&self) -> bool {
        self.method == Method::GET || self.method == Method::HEAD
    }

    /// Returns the rules of the request's route. If the request matches no route, the default rules for a read or a write apply,
    /// depending on its method.
    pub fn rules(&self) -> &Rules {
        const READ: Rules = Rules::public();
        const WRITE: Rules = Rules::write(Need::Nothing, Repeat::Never);
        match &self.route {
            Some(route) => &route.rules,
            None if self.is_safe() => &READ,
            None => &WRITE,
        }
    }

    /// Returns whether the request can be sent again without making a further change. A write that matches no route counts as
    /// unsafe.
    pub fn is_retry_safe(&self) -> bool {
        match self.rules().repeat {
            Repeat::Read | Repeat::ById | Repeat::ByState => true,
            Repeat::ByKey => self.headers.contains_key(IDEMPOTENCY_KEY),
            Repeat::Never => false,
        }
    }

    /// Returns whether the replicated state stores its reply to this request, so that every copy gets the same.
    pub fn is_keyed(&self) -> bool {
        self.rules().repeat.knows_keys() && self.headers.contains_key(IDEMPOTENCY_KEY)
    }

    /// Returns whether another node forwarded the request to this node.
    pub fn is_forwarded(&self) -> bool {
        let mut values = values(&self.headers, FORWARDED_HEADER);
        values.next().is_some_and(|value| value == "1")
    }

    /// Checks that the sender has `access` to all accounts or keys that begin with `start`.
    pub fn check_access(&self, scope: Scope, access: Access, start: &str) -> Result<()> {
        let checked = self.caller.check_start(scope, access, start);
        checked.map_err(|detail| ApiError::new(Code::Forbidden, detail))
    }

    /// Parses the query. A parameter that is not in `allowed` is recorded as an error.
    pub fn params(&self, allowed: &[&str]) -> Params<'_> {
        Params::parse(self.uri.query().unwrap_or(""), allowed)
    }

    /// Checks that the request has no parameters.
    pub fn no_params(&self) -> Result<()> {
        self.params(&[]).problems.finish()
    }

    /// Returns the deadline of a request whose only parameter is the timeout.
    pub fn only_deadline(&self) -> Result<Instant> {
        let mut params = self.params(&["timeout"]);
        let deadline = self.deadline(&mut params);
        params.problems.finish()?;
        Ok(deadline)
    }

    /// Checks that the `Content-Type` of the request is JSON, and returns the deadline of the request.
    pub fn body_deadline(&self) -> Result<Instant> {
        self.expect_json()?;
        self.only_deadline()
    }

    /// Returns the deadline of the request. If the request does not set a timeout, the default timeout applies.
    pub fn deadline(&self, params: &mut Params<'_>) -> Instant {
        let timeout = self.timeout(params);
        self.received + timeout.unwrap_or(self.timeout_default)
    }

    /// Returns the timeout that the request sets with the parameter or the header, if any. If it sets both, the shorter one
    /// applies. A timeout above the maximum is reduced to the maximum, because clients need not know the settings of the node.
    pub fn timeout(&self, params: &mut Params<'_>) -> Option<Duration> {
        let mut timeout = None;
        if let Some(text) = params.get("timeout") {
            let place = || Place::parameter("timeout");
            timeout = checked_timeout(&text, place, &mut params.problems);
        }
        if let Some(text) = self.header(TIMEOUT_HEADER, &mut params.problems) {
            let place = || Place::Header("Quorate-Timeout");
            let given = checked_timeout(text, place, &mut params.problems);
            timeout = timeout.into_iter().chain(given).min();
        }
        timeout.map(|timeout| timeout.min(self.timeout_max))
    }

    /// Returns the consistency level that the request sets with the parameter or the header, if any. The parameter takes
    /// precedence, but an invalid header is an error even then.
    pub fn level(&self, params: &mut Params<'_>) -> Option<ReadLevel> {
        let mut level = None;
        if let Some(text) = params.get("consistency") {
            let place = || Place::parameter("consistency");
            level = checked_level(&text, place, &mut params.problems);
        }
        if let Some(text) = self.header(CONSISTENCY_HEADER, &mut params.problems) {
            let place = || Place::Header("Quorate-Consistency");
            level = level.or(checked_level(text, place, &mut params.problems));
        }
        level
    }

    /// Adds the duration of each stage of a write to `timing`, and the `total` time on this node.
    pub fn add_stages(&self, timing: &mut Timing, total: Duration) {
        if let Some(stages) = self.stages.get() {
            timing.add(&[
                ("queue", stages.queue),
                ("fsync", stages.fsync),
                ("replicate", stages.replicate),
                ("apply", stages.apply),
            ]);
        }
        timing.add(&[("total", total)]);
    }

    /// Refuses a request unless its `Content-Type` is JSON. Browsers ask for permission (a CORS preflight) before they send JSON
    /// to another site, but not before they send a body without a type. Without this check, any website could therefore make the
    /// browsers of its visitors send writes to this node.
    pub fn expect_json(&self) -> Result<()> {
        let declared = self
            .headers
            .get(header::CONTENT_TYPE)
            .and_then(|value| value.to_str().ok());
        let essence = declared
            .and_then(|text| text.split(';').next())
            .map(str::trim);
        if essence.is_some_and(|text| text.eq_ignore_ascii_case("application/json")) {
            return Ok(());
        }
        let detail = match declared {
            Some(text) => format!("Content-Type is {text:?}, not \"application/json\""),
            None => "Content-Type is missing: send \"application/json\"".to_owned(),
        };
        Err(ApiError::new(Code::UnsupportedMediaType, detail))
    }

    /// Refuses a request for a part of a download whose content differs from call to call. A program that continues an interrupted
    /// download would otherwise join two different contents. If the request has `If-Range`, the program accepts a complete response.
    pub fn refuse_range(&self) -> Result<()> {
        let is_part = self.headers.contains_key(header::RANGE) && self.method == Method::GET;
        if !is_part || self.headers.contains_key(header::IF_RANGE) {
            return Ok(());
        }
        let detail = "this download cannot be continued, because its content differs from call to call: delete the first part, and \
                      download everything again without Range";
        Err(ApiError::invalid(Place::Header("Range"), detail))
    }

    /// Returns the part of the path after `prefix`, with percent-encoding decoded.
    pub fn path_tail(&self, prefix: &str) -> Result<Cow<'_, str>> {
        let raw = self.uri.path().strip_prefix(prefix).unwrap_or("");
        decode(raw, Plus::Literal)
            .map_err(|detail| ApiError::new(Code::InvalidValue, format!("the path {detail}")))
    }

    /// Returns the id that follows `prefix` in the path. An invalid id is an error.
    pub fn path_id(&self, prefix: &str) -> Result<Cow<'_, str>> {
        self.path_id_if(prefix, id::is_valid)
    }

    /// Returns the id that follows `prefix` in the path. It is an error if `is_valid` returns false for the id.
    pub fn path_id_if(&self, prefix: &str, is_valid: fn(&str) -> bool) -> Result<Cow<'_, str>> {
        let raw = self.uri.path().strip_prefix(prefix).unwrap_or("");
        let raw = raw.split('/').next().unwrap_or("");
        let detail = match decode(raw, Plus::Literal) {
            Ok(text) if is_valid(&text) => return Ok(text),
            Ok(text) => format!("{text:?} is not an id"),
            Err(detail) => format!("the id {detail}"),
        };
        Err(ApiError::invalid(Place::parameter("id"), detail))
    }

    /// Returns the value of a header, if the request has this header. Records an error if the header occurs twice or is not
    /// ASCII.
    pub fn header(&self, name: &'static str, problems: &mut Problems) -> Option<&str> {
        let mut values = values(&self.headers, name);
        let value = values.next()?;
        if values.next().is_some() {
            problems.add(
                Place::Header(name),
                Code::InvalidValue,
                format!("{name} is given twice"),
            );
        }
        let text = value.to_str().ok();
        if text.is_none() {
            problems.add(
                Place::Header(name),
                Code::InvalidValue,
                format!("{name} is not ASCII"),
            );
        }
        text
    }

    /// Returns whether the header `Prefer` has this preference.
    pub fn prefers(&self, wanted: &str) -> bool {
        let values = self.headers.get_all("prefer").iter();
        let mut preferences = values
            .filter_map(|value| value.to_str().ok())
            .flat_map(|text| text.split(','));
        preferences.any(|name| name.trim().eq_ignore_ascii_case(wanted))
    }
}

/// Returns the values of the header `name`. Most requests have only a few headers, so comparing their names is faster than hashing
/// `name`.
pub fn values<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a HeaderValue> {
    let named = headers.iter().filter(move |(known, _)| *known == name);
    named.map(|(_, value)| value)
}

/// Stands for all parameters `metadata.NAME` in a list of allowed parameters.
pub const METADATA: &str = "metadata.NAME";
/// Name of the parameter with the time zone in which days begin.
pub const TIME_ZONE: &str = "time_zone";

/// The decoded parameters of a query. Unknown and duplicate parameters are not included, but recorded as errors.
#[derive(Debug)]
pub struct Params<'a> {
    pairs: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    /// Errors found so far. After a handler has read all parameters, it reports the errors with [`Problems::finish`].
    pub problems: Problems,
}

impl<'a> Params<'a> {
    fn parse(query: &'a str, allowed: &[&str]) -> Params<'a> {
        let mut params = Params {
            pairs: Vec::new(),
            problems: Problems::default(),
        };
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let (name, value) = match (decode(name, Plus::Space), decode(value, Plus::Space)) {
                (Ok(name), Ok(value)) => (name, value),
                (Err(detail), _) | (_, Err(detail)) => {
                    let detail = format!("the parameter {detail}");
                    params.wrong(name, detail);
                    continue;
                }
            };
            let place = || Place::Parameter(name.clone().into_owned());
            let group = match name.starts_with("metadata.") {
                true => METADATA,
                false => &name,
            };
            if !allowed.contains(&group) {
                let detail = match allowed {
                    [] => format!("unknown parameter {name:?}: this path has no parameters"),
                    _ => format!(
                        "unknown parameter {name:?}; known parameters: {}",
                        allowed.join(", ")
                    ),
                };
                params.problems.add(place(), Code::UnknownParameter, detail);
            } else if params.pairs.iter().any(|(known, _)| *known == name) {
                let detail = format!("{name:?} is given twice");
                params
                    .problems
                    .add(place(), Code::DuplicateParameter, detail);
            } else {
                params.pairs.push((name, value));
            }
        }
        params
    }

    /// Records that the parameter `name` is invalid.
    pub fn wrong(&mut self, name: &str, detail: impl Into<String>) {
        let place = Place::parameter(name);
        self.problems.add(place, Code::InvalidValue, detail);
    }

    /// Returns the value of the parameter `name`, if given.
    pub fn get(&self, name: &str) -> Option<Cow<'a, str>> {
        self.pairs
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.clone())
    }

    /// Returns the value of the parameter `name`, if given. Each of the valid `texts` stands for the element of `values` at the same
    /// position. Any other text is recorded as an error with `code`.
    pub fn choice<T: Copy, const N: usize>(
        &mut self,
        name: &str,
        code: Code,
        texts: &'static [&'static str; N],
        values: [T; N],
    ) -> Option<T> {
        let text = self.get(name)?;
        let chosen = texts.iter().position(|known| *known == text);
        if chosen.is_none() {
            let detail = format!("{text:?} is not one of {}", texts.join(", "));
            let place = Place::parameter(name);
            self.problems.add_allowed(place, code, detail, texts);
        }
        chosen.map(|place| values[place])
    }

    /// Returns the value of the parameter `name`, if given. It must be an integer from 0 to 2^32 - 1.
    pub fn number(&mut self, name: &str) -> Option<u32> {
        self.digits(name, 0..=u32::MAX, "a number from 0 to 4294967295")
    }

    /// Returns the value of the parameter `name`, if given. It must be a log index.
    pub fn index(&mut self, name: &str) -> Option<u64> {
        self.digits(name, 0..=u64::MAX, "a log index")
    }

    /// Returns the value of the parameter `name`, if given. It must be a number in `range` without a sign. `wanted` describes the valid
    /// values.
    pub fn digits<T: FromStr + PartialOrd>(
        &mut self,
        name: &str,
        range: RangeInclusive<T>,
        wanted: &str,
    ) -> Option<T> {
        let text = self.get(name)?;
        let parsed = text.parse().ok().filter(|value| range.contains(value));
        let parsed = parsed.filter(|_| id::is_digits(&text));
        if parsed.is_none() {
            self.wrong(name, format!("{text:?} is not {wanted}"));
        }
        parsed
    }

    /// Returns the value of the parameter [`TIME_ZONE`], if given.
    pub fn zone(&mut self) -> Option<Zone> {
        let name = self.get(TIME_ZONE)?;
        let zone = Zone::parse(&name);
        if zone.is_none() {
            self.wrong(
                TIME_ZONE,
                format!("{name:?} is not a time zone such as Europe/Berlin"),
            );
        }
        zone
    }

    /// Returns the metadata that the parameters `metadata.NAME` ask for, as the canonical JSON object that the ledger stores. Returns an
    /// empty text if there are none. Allow [`METADATA`] for these parameters.
    pub fn metadata(&mut self) -> String {
        let mut wanted = BTreeMap::new();
        for (parameter, value) in self.pairs.clone() {
            let Some(name) = parameter.strip_prefix("metadata.") else {
                continue;
            };
            if !(1..=METADATA_KEY_LEN_MAX).contains(&name.len()) {
                let detail = format!("a metadata name has 1 to {METADATA_KEY_LEN_MAX} bytes");
                self.wrong(&parameter, detail);
            }
            if personal::is_name(name) {
                let detail = "personal metadata cannot be searched, because an index would keep its values: search by a pair \
                              such as a customer number";
                self.wrong(&parameter, detail);
            }
            if value.len() > SEARCHED_LEN_MAX {
                let detail = format!(
                    "the value has {} bytes, but only values of up to {SEARCHED_LEN_MAX} bytes can be searched",
                    value.len()
                );
                self.wrong(&parameter, detail);
            }
            wanted.insert(name.to_owned(), value.into_owned());
        }
        metadata_json(&wanted)
    }

    /// Returns the value of the parameter `name`, if given. It must be a valid id.
    pub fn id(&mut self, name: &str) -> Option<Cow<'a, str>> {
        let text = self.get(name)?;
        if !id::is_valid(&text) {
            self.wrong(name, format!("{text:?} is not an id"));
        }
        Some(text)
    }
}

/// The meaning of `+`: a space in a query, and a plus sign in a path.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Plus {
    Space,
    Literal,
}

/// Decodes percent-encoded text. The text of an error is the second part of a sentence, such as "has a % without two hex digits
/// after it". The caller adds the subject.
fn decode(raw: &str, plus: Plus) -> Result<Cow<'_, str>, String> {
    if !raw.bytes().any(|byte| matches!(byte, b'%' | b'+')) {
        return Ok(Cow::Borrowed(raw));
    }
    let is_escape = |tail: &str| {
        let digits = tail.as_bytes().first_chunk::<2>();
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    if !raw.split('%').skip(1).all(is_escape) {
        return Err("has a % without two hex digits after it".to_owned());
    }
    let decoded = if plus == Plus::Space && raw.contains('+') {
        let spaced = raw.replace('+', " ");
        let decoded = percent_decode_str(&spaced).decode_utf8();
        decoded.map(|text| Cow::Owned(text.into_owned()))
    } else {
        percent_decode_str(raw).decode_utf8()
    };
    decoded.map_err(|_| "is not valid UTF-8 after decoding".to_owned())
}

fn checked_timeout(
    text: &str,
    place: impl FnOnce() -> Place,
    problems: &mut Problems,
) -> Option<Duration> {
    let timeout = parse_duration(text).filter(|timeout| !timeout.is_zero());
    if timeout.is_none() {
        let detail = format!(
            "{text:?} is not a duration above zero, such as 500ms or 5s ({DURATION_UNITS})"
        );
        problems.add(place(), Code::InvalidValue, detail);
    }
    timeout
}

fn checked_level(
    text: &str,
    place: impl FnOnce() -> Place,
    problems: &mut Problems,
) -> Option<ReadLevel> {
    let level = parse_level(text);
    if level.is_none() {
        let detail = format!("{text:?} is not a consistency level");
        problems.add_allowed(place(), Code::InvalidValue, detail, LEVELS);
    }
    level
}

fn parse_level(text: &str) -> Option<ReadLevel> {
    match text {
        "leader" | "linearizable" => Some(ReadLevel::Leader),
        "lease" => Some(ReadLevel::Lease),
        "follower" | "follower-stale" | "stale" => Some(ReadLevel::Follower),
        _ => None,
    }
}

/// Describes the form of a duration in errors.
pub const DURATION_UNITS: &str = "a whole number with the unit ms, s, m, h or d";

/// Parses a duration such as `500ms`, `5s`, `2m`, `1h` or `7d`. The text must be a whole number, followed by one of these units.
pub fn parse_duration(text: &str) -> Option<Duration> {
    units::parse_duration(text).ok()
}

/// The route that a request matches.
#[derive(Clone, Copy, Debug)]
pub struct Matched {
    /// Position of the route among all routes. It leads to the handler and to the counters of the route.
    pub place: usize,
    /// Rules of the route.
    pub rules: Rules,
}

/// Returns the deadline of a request, for code that runs before or after the handler. Errors in the parameters are ignored here,
/// because the handler reports them.
pub fn deadline(call: &ClientRequest) -> Instant {
    call.deadline(&mut call.params(&["timeout"]))
}

/// Returns the time at which half of the time until `deadline` has passed.
pub fn halfway_to(deadline: Instant) -> Instant {
    deadline - deadline.saturating_duration_since(Instant::now()) / 2
}

/// The credential of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential<'a> {
    /// The request has none.
    Missing,
    /// The `Authorization` header contains this token.
    Token(&'a str),
    /// The request has an `Authorization` header, but it contains no token.
    Invalid,
    /// The user proved this name with a certificate.
    User(&'a str),
    /// The request comes from the node with this id, and not from one of its clients.
    Node(u64),
}

impl ClientRequest {
    /// Returns the credential of the request. A token takes precedence over a certificate.
    pub fn credential(&self) -> Credential<'_> {
        let mut values = self.headers.get_all(header::AUTHORIZATION).iter();
        if let Some(value) = values.next() {
            let token = value.to_str().ok().and_then(bearer);
            return match (token, values.next()) {
                (Some(token), None) => Credential::Token(token),
                _ => Credential::Invalid,
            };
        }
        match &self.certificate {
            Some(Owner::User(name)) => Credential::User(name),
            Some(Owner::Node(id)) => match self.headers.get(SENDER_HEADER) {
                Some(sender) => sender
                    .to_str()
                    .ok()
                    .and_then(named)
                    .unwrap_or(Credential::Invalid),
                None if self.is_forwarded() => Credential::Missing,
                None => Credential::Node(*id),
            },
            None => Credential::Missing,
        }
    }

    /// Adds to `headers` what the leader must know of this request, if this node sends it a request on behalf of the client.
    pub fn pass_on(&self, headers: &mut HeaderMap, deadline: Instant) {
        let left = deadline.saturating_duration_since(Instant::now());
        let left = left.saturating_sub(RESERVE).as_millis().max(1);
        let text =
            |text: &str| HeaderValue::from_str(text).expect("checked or made as visible ASCII");
        headers.insert(TIMEOUT_HEADER, text(&format!("{left}ms")));
        headers.insert(REQUEST_ID, text(&self.request_id));
        self.pass_credential(headers);
    }

    /// Adds the credential of this request to `headers`, the headers of a request that this node sends to another node on behalf
    /// of the client. The other node does not see the certificate of the client, but trusts the certificate of this node.
    pub fn pass_credential(&self, headers: &mut HeaderMap) {
        headers.remove(SENDER_HEADER);
        if let Some(token) = self.headers.get(header::AUTHORIZATION) {
            headers.insert(header::AUTHORIZATION, token.clone());
        }
        let sender = match self.credential() {
            Credential::User(name) => format!("user {name}"),
            Credential::Node(id) => format!("node {id}"),
            Credential::Missing | Credential::Invalid | Credential::Token(_) => return,
        };
        if let Ok(sender) = HeaderValue::from_str(&sender) {
            headers.insert(SENDER_HEADER, sender);
        }
    }
}

/// Returns the sender in a [`SENDER_HEADER`].
fn named(sender: &str) -> Option<Credential<'_>> {
    match sender.split_once(' ')? {
        ("user", name) => Some(Credential::User(name)),
        ("node", id) => id.parse().ok().map(Credential::Node),
        _ => None,
    }
}

/// Returns the token in an `Authorization` header.
fn bearer(value: &str) -> Option<&str> {
    let (scheme, token) = value.split_once(' ')?;
    let is_bearer = scheme.eq_ignore_ascii_case("bearer");
    is_bearer.then_some(token.trim())
}

/// JSON, the media type of nearly every response.
pub const JSON: &str = "application/json";
/// Raw bytes, the media type of the values in the key-value store.
pub const BYTES: &str = "application/octet-stream";
/// Plain text, the media type of the responses to health checks.
pub const TEXT: &str = "text/plain";

/// Returns the media type in `made` that the client prefers: the one with the highest weight. If several have the same weight,
/// the most specific match decides. If several matches are equally specific, the first one in `made` is chosen.
///
/// Returns the first media type in `made` if the request has no `Accept` header. Also returns the first media type in `made` if
/// none matches and a part of the header cannot be parsed, because that part might accept any media type.
///
/// # Errors
/// If the client accepts none of the media types in `made`.
pub fn choose_media(headers: &HeaderMap, made: &'static [&'static str]) -> Result<&'static str> {
    if !headers.contains_key(header::ACCEPT) {
        return Ok(made[0]);
    }
    let (mut ranges, mut is_whole) = (Vec::new(), true);
    for value in headers.get_all(header::ACCEPT) {
        let parts = value.to_str().unwrap_or("?").split(',').map(str::trim);
        for part in parts.filter(|part| !part.is_empty()) {
            match media_range(part) {
                Some(range) => ranges.push(range),
                None => is_whole = false,
            }
        }
    }
    // `max` returns the last one of several maxima, so the order is reversed.
    let liked = made
        .iter()
        .rev()
        .map(|media| (liking(&ranges, media), *media));
    if let Some(((1.., _), media)) = liked.max_by_key(|(liking, _)| *liking) {
        return Ok(media);
    }
    if ranges.is_empty() || !is_whole {
        return Ok(made[0]);
    }
    let detail = format!(
        "the Accept header excludes every media type of this path: {}",
        made.join(", ")
    );
    Err(Problem::new(Code::NotAcceptable, detail)
        .with("available", made)
        .into())
}

/// A part of an `Accept` header. The weight is in thousandths.
struct MediaRange<'a> {
    kind: &'a str,
    sub: &'a str,
    weight: u32,
}

fn media_range(text: &str) -> Option<MediaRange<'_>> {
    let mut parts = text.split(';').map(str::trim);
    // Java's `HttpURLConnection` sends `*` instead of `*/*`.
    let (kind, sub) = match parts.next()? {
        "*" => ("*", "*"),
        media => media.split_once('/')?,
    };
    let weight = parts.find_map(|part| {
        let (name, value) = part.split_once('=')?;
        name.trim()
            .eq_ignore_ascii_case("q")
            .then_some(value.trim())
    });
    let weight = weight.map_or(Some(1000), thousandths)?;
    Some(MediaRange { kind, sub, weight })
}

/// Parses a weight between 0 and 1, and returns it in thousandths. RFC 9110 requires a digit before the point and allows only
/// three decimals. This function is more lenient, because some clients send `.5` or more decimals.
fn thousandths(text: &str) -> Option<u32> {
    let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
    let is_number =
        text.bytes().any(|b| b.is_ascii_digit()) && decimals.bytes().all(|b| b.is_ascii_digit());
    let whole = match whole {
        "" | "0" => 0,
        "1" => 1000,
        _ => return None,
    };
    let digits: String = decimals.chars().chain("000".chars()).take(3).collect();
    let weight = whole + digits.parse::<u32>().ok()?;
    (is_number && weight <= 1000).then_some(weight)
}

/// Returns the client's preference for `media`: the weight, and the specificity of the match, which is 1 for `*/*`, 2 for a type with
/// any subtype such as `text/*`, and 3 for the exact media type. If several `ranges` match `media`, the most specific one decides. If
/// none matches, the weight is 0.
fn liking(ranges: &[MediaRange<'_>], media: &str) -> (u32, u8) {
    let (kind, sub) = media.split_once('/').expect("a media type has two parts");
    let is_same = |ours: &str, theirs: &str| ours.eq_ignore_ascii_case(theirs);
    let matches = ranges.iter().filter_map(|range| {
        let exactness = match (range.kind, range.sub) {
            ("*", "*") => 1,
            (k, "*") if is_same(kind, k) => 2,
            (k, s) if is_same(kind, k) && is_same(sub, s) => 3,
            _ => return None,
        };
        Some((exactness, range.weight))
    });
    let best = matches.max();
    best.map_or((0, 0), |(exactness, weight)| (weight, exactness))
}

#[cfg(test)]
pub mod tests;
