//! Requests to nodes, and the rules for repeating them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{ACCEPT_ENCODING, HeaderName, HeaderValue, USER_AGENT};
use hyper::{Method, Request};
use quorate_machine::bound;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::answer::Error;
use super::api::joined::{JOINABLE_PATHS, JoinedRequest};
use super::pool::url;

/// Name of the HTTP header that contains the idempotency key.
pub const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// Name of the query parameter for the read level.
pub(super) const LEVEL: &str = "consistency";
/// No node grants a request a longer timeout, whatever its settings are.
const SERVER_TIMEOUT_MAX: Duration = Duration::from_secs(3600);
/// A longer body is sent alone, because it would delay the calls beside it.
const JOINED_BYTES_MAX: usize = 4096;

/// The read level, which determines how current the data of a read must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// The read sees every write that was acknowledged before the read began. A majority confirms that the leader still
    /// leads.
    #[default]
    Leader,
    /// The same guarantee as `Leader` without a round trip to a majority, as long as the clocks of the nodes drift
    /// apart by less than 20 %.
    Lease,
    /// The node that receives the request reads its own state, which may be old.
    Follower,
}

impl Level {
    /// Returns the name of the level in the API.
    pub fn name(self) -> &'static str {
        match self {
            Level::Leader => "leader",
            Level::Lease => "lease",
            Level::Follower => "follower",
        }
    }
}

/// The rule for repeating a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Repeat {
    /// The request changes nothing.
    Read,
    /// The request contains an id, and a retry with the same id changes nothing.
    ById,
    /// The cluster stores the response under this idempotency key for at least a day. A retry gets the same response.
    ByKey(Key),
    /// If two copies of the request arrived, both could be executed. The client repeats the request only if no byte of
    /// it was sent.
    Never,
}

/// An idempotency key. The variant tells whether the caller chose the key or the client generated it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Key {
    /// The caller chose the key, and may have used it before. The write is never sent without this key.
    Given(String),
    /// The client generated the key for this write. If the cluster can hold no more keys, the write is sent once
    /// without it.
    Made(String),
}

impl Key {
    /// Generates a key for one write.
    pub fn make() -> Key {
        Key::Made(new_key())
    }

    /// Returns the text of the key.
    pub fn text(&self) -> &str {
        match self {
            Key::Given(text) | Key::Made(text) => text,
        }
    }
}

/// The nodes that can execute a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// The leader. Other nodes forward the request.
    Leader,
    /// Any node.
    Anywhere,
}

/// A request to a node.
#[derive(Clone, Debug)]
pub struct Ask {
    method: Method,
    target: String,
    headers: Vec<(&'static str, String)>,
    body: Bytes,
    repeat: Repeat,
    place: Place,
    /// Why the request must not be sent, if a node might misread it.
    mistake: Option<String>,
}

impl Ask {
    /// Builds a read that any node can answer without the leader, such as a health probe.
    pub fn get(target: impl Into<String>) -> Ask {
        Ask {
            method: Method::GET,
            target: target.into(),
            headers: Vec::new(),
            body: Bytes::new(),
            repeat: Repeat::Read,
            place: Place::Anywhere,
            mistake: None,
        }
    }

    /// Builds a request that reads replicated data at the read level `level`.
    pub fn read(target: impl Into<String>, level: Level) -> Ask {
        let mut ask = Ask::get(target);
        ask.add_param(LEVEL, level.name());
        if level != Level::Follower {
            ask.place = Place::Leader;
        }
        ask
    }

    /// Builds a write with a JSON body.
    pub fn post(target: impl Into<String>, body: &impl Serialize, repeat: Repeat) -> Ask {
        Ask::json(Method::POST, target.into(), body, repeat)
    }

    /// Builds a batch of `transfers` or `transactions`, whose refusals are results.
    pub fn batch(resource: &str, body: &impl Serialize, repeat: Repeat) -> Ask {
        Ask::post(
            format!("/v1/{resource}/batch?on_refusal=result"),
            body,
            repeat,
        )
    }

    /// Builds a change of an existing object with a JSON body.
    pub fn patch(target: impl Into<String>, body: &impl Serialize, repeat: Repeat) -> Ask {
        Ask::json(Method::PATCH, target.into(), body, repeat)
    }

    /// Builds a write that replaces an object by a JSON body.
    pub(super) fn put_json(target: String, body: &impl Serialize, repeat: Repeat) -> Ask {
        Ask::json(Method::PUT, target, body, repeat)
    }

    fn json(method: Method, target: String, body: &impl Serialize, repeat: Repeat) -> Ask {
        let body = serde_json::to_vec(body).expect("our own types are JSON");
        Ask::write(method, target, body.into(), repeat).header("content-type", "application/json")
    }

    /// Builds a write with a binary body.
    pub fn put(target: impl Into<String>, body: Bytes, repeat: Repeat) -> Ask {
        Ask::write(Method::PUT, target.into(), body, repeat)
    }

    /// Builds a deletion.
    pub fn delete(target: impl Into<String>, repeat: Repeat) -> Ask {
        Ask::write(Method::DELETE, target.into(), Bytes::new(), repeat)
    }

    fn write(method: Method, target: String, body: Bytes, repeat: Repeat) -> Ask {
        Ask {
            method,
            target,
            headers: Vec::new(),
            body,
            repeat,
            place: Place::Leader,
            mistake: None,
        }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: &'static str, value: impl Into<String>) -> Ask {
        self.headers.push((name, value.into()));
        self
    }

    /// Asks for the fields that a node of 0.1.7 sends only on request: refunds, authors, dates and disputes.
    #[must_use]
    pub fn with_details(self) -> Ask {
        self.header("prefer", "refunds, authors, dates, disputes")
    }

    /// Says that the keys of the request and of its response are in the escaped form, if they are.
    #[doc(hidden)]
    #[must_use]
    pub fn escaping_keys(self, are_escaped: bool) -> Ask {
        self.param("escaped", are_escaped.then_some("true"))
    }

    /// Adds a query parameter if `value` is present.
    #[must_use]
    pub fn param(mut self, name: &str, value: Option<&str>) -> Ask {
        if let Some(value) = value {
            self.add_param(name, value);
        }
        self
    }

    /// Adds the `bounds` of a report, which are names and values. A day selects transfers by their dates, and so does `is_by_date`.
    #[doc(hidden)]
    #[must_use]
    pub fn bounds(self, bounds: &[(&str, Option<&str>)], is_by_date: bool) -> Ask {
        // A node of 0.1.7 does not conclude this from a day.
        let is_by_date =
            is_by_date || bound::is_by_date(bounds.iter().filter_map(|(_, text)| *text));
        let ask = bounds
            .iter()
            .fold(self, |ask, (name, text)| ask.param(name, *text));
        ask.param("by", is_by_date.then_some("date"))
    }

    /// Lets the request fail with [`Error::Invalid`] if `check` has failed.
    pub(super) fn checked(mut self, check: Result<(), String>) -> Ask {
        self.mistake = self.mistake.or(check.err());
        self
    }

    /// Adds the parameter `metadata.NAME` for each of `pairs`, which are names and values.
    #[must_use]
    pub fn metadata(mut self, pairs: &BTreeMap<String, String>) -> Ask {
        for (name, value) in pairs {
            self.add_param(&format!("metadata.{}", escaped(name, "")), value);
        }
        self
    }

    fn add_param(&mut self, name: &str, value: &str) {
        let mark = if self.target.contains('?') { '&' } else { '?' };
        let _ = write!(self.target, "{mark}{name}={}", escaped(value, ""));
    }

    /// Returns the rule for repeating the request.
    pub fn repeat(&self) -> &Repeat {
        &self.repeat
    }

    /// Returns a copy of the request without its idempotency key. The copy must not be repeated.
    pub(super) fn without_key(&self) -> Ask {
        let mut ask = self.clone();
        ask.repeat = Repeat::Never;
        ask
    }

    /// Returns a copy of the request whose JSON body is changed by `edit`. Returns `None` unless that returns true.
    pub(super) fn edited(&self, edit: impl FnOnce(&mut Value) -> bool) -> Option<Ask> {
        let mut body = serde_json::from_slice(&self.body).ok()?;
        edit(&mut body).then(|| Ask {
            body: body.to_string().into(),
            ..self.clone()
        })
    }

    /// Returns the idempotency key, if the request has one.
    pub(super) fn key(&self) -> Option<&Key> {
        match &self.repeat {
            Repeat::ByKey(key) => Some(key),
            Repeat::Read | Repeat::ById | Repeat::Never => None,
        }
    }

    pub(super) fn place(&self) -> Place {
        self.place
    }

    /// Returns true if the request changes nothing.
    pub fn is_read(&self) -> bool {
        self.repeat == Repeat::Read
    }

    /// Returns true for a read whose work can grow with the books: a list or a report of the ledger, a read of the past, or a download.
    pub(super) fn is_report(&self) -> bool {
        if !self.is_read() {
            return false;
        }
        let (path, query) = self.target.split_once('?').unwrap_or((&self.target, ""));
        let mut segments = path.strip_prefix("/v1/").unwrap_or_default().split('/');
        let is_long = match (segments.next(), segments.count()) {
            // A single further segment names one object.
            (Some("accounts" | "ledgers" | "transfers" | "transactions"), further) => further != 1,
            (Some("log" | "periods"), further) => further > 0,
            (first, _) => first == Some("backup"),
        };
        let is_past = |pair: &str| pair.starts_with("at=") || pair.starts_with("at_index=");
        is_long || query.split('&').any(is_past)
    }

    /// Returns false for a watch, which would keep its turn for long, and for the renewal of a lease, which must not
    /// expire behind a burst.
    pub(super) fn needs_turn(&self) -> bool {
        let path = self.target.split('?').next().unwrap_or_default();
        let is_renewal = path.starts_with("/v1/leases/") && path.ends_with("/renew");
        !is_renewal && !matches!(path, "/v1/feed" | "/v1/kv-watch")
    }

    /// Returns whether the request can share an HTTP request with others.
    pub(super) fn can_join(&self) -> bool {
        // A `POST` always has a body of JSON, and its type as the first header.
        let is_plain = self.method == Method::POST && self.headers.len() == 1;
        is_plain
            && JOINABLE_PATHS.contains(&&*self.target)
            && self.body.len() <= JOINED_BYTES_MAX
            && (self.repeat != Repeat::Never && self.mistake.is_none())
    }

    /// Returns the text of a request that [can join](Ask::can_join) others.
    pub(super) fn joined(&self) -> Box<RawValue> {
        let key = self.key().map(|key| key.text().to_owned());
        let request = JoinedRequest {
            path: self.target.as_str().into(),
            headers: BTreeMap::from_iter(key.map(|key| (IDEMPOTENCY_KEY.to_owned(), key))),
            body: serde_json::from_slice(&self.body).expect("the body is JSON"),
        };
        serde_json::value::to_raw_value(&request).expect("our own types are JSON")
    }

    /// Returns all headers except the one for the timeout, which differs between attempts.
    fn all_headers(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let given = self.headers.iter().map(|(name, value)| (*name, &**value));
        let key = self.key().map(|key| (IDEMPOTENCY_KEY, key.text()));
        given.chain(key)
    }

    /// Builds the HTTP request for one attempt. `left` is the timeout that is sent to the node.
    pub(super) fn request(&self, left: Duration) -> Result<Request<Full<Bytes>>, Error> {
        let invalid = |error: &dyn std::fmt::Display| Error::Invalid(error.to_string());
        if let Some(mistake) = &self.mistake {
            return Err(invalid(mistake));
        }
        let mut request = Request::new(Full::new(self.body.clone()));
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = self.target.parse().map_err(|error| invalid(&error))?;
        // Firewalls refuse requests without the first, and without the second a proxy may compress the response.
        for (name, value) in [(USER_AGENT, "quorate-rust"), (ACCEPT_ENCODING, "identity")] {
            let value = HeaderValue::from_static(value);
            request.headers_mut().insert(name, value);
        }
        for (name, value) in self.all_headers() {
            let value = HeaderValue::from_str(value).map_err(|_| {
                invalid(&format_args!(
                    "the header {name} cannot contain {value:?}: use printable ASCII characters"
                ))
            })?;
            request
                .headers_mut()
                .insert(HeaderName::from_static(name), value);
        }
        // The timeout is sent in a header and not in the query, because the request target must be the same in every
        // attempt.
        let left = left.min(SERVER_TIMEOUT_MAX).as_millis().max(1);
        let left = HeaderValue::from_str(&format!("{left}ms")).expect("digits and letters");
        let name = HeaderName::from_static("quorate-timeout");
        request.headers_mut().insert(name, left);
        Ok(request)
    }

    /// Returns a `curl` command that sends the same request to the node at `address` (`host:port`).
    pub fn curl(&self, address: &str) -> String {
        let mut line = "curl".to_owned();
        if self.method != Method::GET {
            let _ = write!(line, " --request {}", self.method);
        }
        for (name, value) in self.all_headers() {
            let _ = write!(line, " --header {}", quoted(&format!("{name}: {value}")));
        }
        if !self.body.is_empty() {
            let body = match std::str::from_utf8(&self.body) {
                Ok(text) if !text.starts_with('@') && !text.contains('\0') => quoted(text),
                _ => "@-".to_owned(),
            };
            let _ = write!(line, " --data-binary {body}");
        } else if self.method == Method::PUT {
            line.push_str(" --data-binary ''");
        }
        let _ = write!(
            line,
            " {}",
            quoted(&format!("{}{}", url(address), self.target))
        );
        line
    }
}

/// Quotes a text for use in a shell command.
#[doc(hidden)]
pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Percent-encodes every byte except letters, digits, `-._~` and those in `also`.
pub(super) fn escaped(text: &str, also: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        let plain = byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        if plain || also.as_bytes().contains(&byte) {
            out.push(char::from(byte));
        } else {
            let _ = write!(out, "%{byte:02X}");
        }
    }
    out
}

/// Returns a new random idempotency key.
pub fn new_key() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_carries_its_key_and_deadline_but_not_in_its_target() {
        let ask = Ask::put(
            "/v1/kv/a",
            Bytes::from_static(b"v"),
            Repeat::ByKey(Key::Given("k".into())),
        );
        let request = ask.request(Duration::from_millis(1500)).unwrap();
        assert_eq!(request.uri(), "/v1/kv/a");
        assert_eq!(request.headers()[IDEMPOTENCY_KEY], "k");
        assert_eq!(request.headers()["quorate-timeout"], "1500ms");
        let bare = ask.without_key().request(Duration::ZERO).unwrap();
        assert!(!bare.headers().contains_key(IDEMPOTENCY_KEY));
        assert_eq!(bare.headers()["quorate-timeout"], "1ms");
        assert!(ask.header("x", "a\nb").request(Duration::ZERO).is_err());
    }

    #[test]
    fn parameters_are_escaped() {
        let ask = Ask::read("/v1/kv", Level::Lease)
            .param("prefix", Some("a b&c/\u{e9}"))
            .param("cursor", None);
        assert_eq!(
            ask.target,
            "/v1/kv?consistency=lease&prefix=a%20b%26c%2F%C3%A9"
        );
        assert_eq!(escaped("a/b c", "/"), "a/b%20c");
    }

    #[test]
    fn a_curl_line_survives_the_shell() {
        let ask = Ask::post("/v1/x", &"it's", Repeat::ById);
        assert_eq!(
            ask.curl("a:1"),
            r#"curl --request POST --header 'content-type: application/json' --data-binary '"it'\''s"' 'http://a:1/v1/x'"#
        );
        let file = Ask::put("/v1/kv/a", Bytes::from_static(b"@etc"), Repeat::Never);
        assert!(file.curl("a:1").contains("--data-binary @- "));
    }
}
