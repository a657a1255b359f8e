//! Responses of nodes to client requests, and the errors that the methods of a client return.

use std::fmt;
use std::ops::Deref;
use std::str::FromStr;

use bytes::Bytes;
use hyper::header::{AsHeaderName, HeaderMap};
use hyper::{Response, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::pool::Content;
pub use crate::api::answer::{Created, Existence, Page, SearchPage};
use crate::api::problem::{InvalidPart, Outcome, ProblemBody};
use crate::api::text;

/// Name of a header that every response of a node contains. A response without this header comes from another program.
pub(super) const OF_A_NODE: &str = "quorate-served-by";

/// Returns the value of the header `name`, or `None` if it is absent or invalid.
#[doc(hidden)]
pub fn parsed<T: FromStr>(headers: &HeaderMap, name: impl AsHeaderName) -> Option<T> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}

/// The HTTP response to a request.
#[derive(Clone, Debug)]
pub struct Answer {
    /// HTTP status.
    pub status: StatusCode,
    /// Headers.
    pub headers: HeaderMap,
    /// The body of the response.
    pub body: Bytes,
    /// `host:port` of the node that sent the response.
    pub asked: String,
    /// Number of attempts that the call needed.
    pub attempts: u32,
}

impl Answer {
    pub(super) fn new(response: Response<Content>, asked: &str, attempts: u32) -> Answer {
        let (head, body) = response.into_parts();
        Answer {
            status: head.status,
            headers: head.headers,
            body: body.whole(),
            asked: asked.to_owned(),
            attempts,
        }
    }

    /// Returns the value of a header, or `None` if the header is absent or not ASCII.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Returns the body as JSON, or null if it is not JSON.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// Returns the body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Returns the log index of the write, or of the state that was read.
    pub fn index(&self) -> Option<u64> {
        parsed(&self.headers, "quorate-index")
    }

    /// Returns true if an earlier request with the same idempotency key was executed, and this response repeats its
    /// result.
    pub fn is_replayed(&self) -> bool {
        self.header("idempotency-replayed") == Some("true")
    }

    /// Decodes the response to a read.
    pub(super) fn read<T: DeserializeOwned>(&self) -> Result<Read<T>, Error> {
        Ok(self.read_as(self.decode().map_err(Error::Protocol)?))
    }

    /// Combines `value`, which comes from this response, with the headers that describe the read.
    pub(super) fn read_as<T>(&self, value: T) -> Read<T> {
        Read {
            value,
            index: self.index().unwrap_or(0),
            staleness: self.header("quorate-staleness").map(str::to_owned),
            requested: self.header("consistency-requested").map(str::to_owned),
            effective: self.header("consistency-effective").map(str::to_owned),
            served_by: parsed(&self.headers, "quorate-served-by"),
        }
    }

    /// Decodes the body.
    pub(super) fn decode<T: DeserializeOwned>(&self) -> Result<T, String> {
        serde_json::from_slice(&self.body)
            .map_err(|error| format!("HTTP {} with a body that {error}", self.status))
    }
}

/// A value that was read, with the log index and the age of the state that it came from. It
/// dereferences to the value.
#[derive(Clone, Debug)]
pub struct Read<T> {
    /// The value that was read.
    pub value: T,
    /// Log index of the state that the value came from.
    pub index: u64,
    /// Proven upper bound on the age of the state, such as `12ms`, or `unknown`.
    pub staleness: Option<String>,
    /// The read level that the client requested.
    pub requested: Option<String>,
    /// The read level that was reached. It is the requested one or a stronger one.
    pub effective: Option<String>,
    /// Id of the node that provided the state.
    pub served_by: Option<u64>,
}

impl<T> Deref for Read<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

/// The result of a write. It dereferences to its value.
#[derive(Clone, Debug)]
pub struct Written<T> {
    /// The written value, or the results of a batch.
    pub value: T,
    /// Log index of the write.
    pub index: u64,
    /// Set if an earlier attempt with the same idempotency key executed the write.
    pub replayed: bool,
    /// Number of attempts that the write needed.
    pub attempts: u32,
}

impl<T> Deref for Written<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> Written<Created<T>> {
    /// Returns true if this call created the object.
    pub fn is_new(&self) -> bool {
        self.value.existence == Existence::Created
    }
}

/// The reason why a call failed. The variant of the error tells whether the change may have been applied.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The request was refused and certainly not applied. [`Problem::is_final`] tells whether it could succeed later.
    #[error(transparent)]
    Rejection(Box<Rejection>),
    /// No node could execute the request in time. The request was certainly not applied, and a later attempt may
    /// succeed.
    #[error(transparent)]
    Unavailable(Box<Unavailable>),
    /// The request may have been applied, or may still be applied later.
    #[error(transparent)]
    Unknown(Box<Unknown>),
    /// A read was answered, but not in the format of this API.
    #[error("the answer does not have the format of this API: {0}")]
    Protocol(String),
    /// The request is invalid, so the client did not send it.
    #[error("{0}")]
    Invalid(String),
}

/// An error that a node reported, in the format of RFC 9457.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "ProblemBody<'_, ProblemExtra>")]
pub struct Problem {
    /// HTTP status.
    pub status: u16,
    /// Machine-readable error code. It stays the same in later versions. If the refusal does not come from a node, the client
    /// sets the code: `certificate_refused` if the server refused the certificate of this client, or `http_` and the HTTP
    /// status with which another program answered, such as `http_413`.
    pub code: String,
    /// Human-readable description of the error.
    pub detail: String,
    /// Outcome of the request: `not_applied`, `unknown`, or for a batch `partly_applied`.
    pub outcome: String,
    /// Set if a retry of the request may succeed.
    pub retryable: bool,
    /// Set if no copy of the request can ever succeed. Only this settles an earlier call whose outcome was unknown.
    pub is_final: bool,
    /// Id of the request. If the node logs requests, its log output contains the same id.
    pub request_id: String,
    /// All errors found in the request.
    pub errors: Vec<Value>,
    /// Log index of the state that refused the request. Absent if a node refused the request without reading the state.
    pub index: Option<u64>,
    /// The API path where the client can look up the result of the request.
    pub check: Option<String>,
    /// Further JSON members of this problem, such as `fields` or `current`.
    pub extra: Map<String, Value>,
}

/// The fields of a [`Problem`] that only some errors have.
#[derive(Deserialize)]
struct ProblemExtra {
    #[serde(default, with = "text::option")]
    index: Option<u64>,
    check: Option<String>,
    #[serde(flatten)]
    others: Map<String, Value>,
}

impl From<ProblemBody<'_, ProblemExtra>> for Problem {
    fn from(body: ProblemBody<'_, ProblemExtra>) -> Problem {
        Problem {
            status: body.status,
            code: body.code.into_owned(),
            detail: body.detail.into_owned(),
            outcome: body.outcome.into_owned(),
            retryable: body.retryable,
            is_final: body.is_final,
            request_id: body.request_id.into_owned(),
            errors: body.errors,
            index: body.extra.index,
            check: body.extra.check,
            extra: body.extra.others,
        }
    }
}

impl Problem {
    /// Returns true if the request has certainly changed nothing.
    pub fn is_not_applied(&self) -> bool {
        self.outcome == Outcome::NotApplied.name()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.errors.len();
        match self.errors.as_slice() {
            [] => f.write_str(&self.detail)?,
            [only] => f.write_str(&invalid(only))?,
            several => {
                write!(f, "the request has {count} errors")?;
                for wrong in several {
                    write!(f, "\n  {}", invalid(wrong))?;
                }
                f.write_str("\n ")?;
            }
        }
        write!(f, " ({})", self.code)
    }
}

/// Describes one error in a request. The description begins with the location of the error, such as `/amount`, unless
/// it already contains that location.
fn invalid(wrong: &Value) -> String {
    let part = InvalidPart::of(wrong);
    let place = part.pointer.or(part.parameter).or(part.header);
    let (place, detail) = (place.unwrap_or_default(), part.detail);
    if detail.contains(place.trim_start_matches('/')) {
        detail.to_owned()
    } else {
        format!("{place}: {detail}")
    }
}

/// The refusal of a request that was certainly not applied.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{problem}")]
pub struct Rejection {
    /// The reason for the refusal.
    pub problem: Problem,
    /// Number of attempts.
    pub attempts: u32,
}

/// No node could execute the request in time.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{why}")]
pub struct Unavailable {
    /// The last error that a node reported, or the failure of the last attempt if no node answered.
    pub why: String,
    /// The error that the last node reported, if it answered.
    pub problem: Option<Problem>,
    /// Number of attempts.
    pub attempts: u32,
}

/// The request may have been applied.
///
/// To learn the outcome, send the same request again: a transfer with its id, any other write with
/// [`Unknown::idempotency_key`]. The cluster remembers the key for at least a day, so the write is executed at most
/// once.
#[derive(Clone, Debug, thiserror::Error)]
#[error("it is not known whether the change was applied: {why}")]
pub struct Unknown {
    /// The failure of the first attempt whose outcome is unknown.
    pub why: String,
    /// The idempotency key of the write.
    pub idempotency_key: Option<String>,
    /// The API path where the client can look up the result, if a node provided one.
    pub check: Option<String>,
    /// Number of attempts.
    pub attempts: u32,
}

impl Error {
    /// Returns true if the change was certainly not applied.
    pub fn is_certain(&self) -> bool {
        !matches!(self, Error::Unknown(_))
    }

    /// Returns true for a rejection because the token or the certificate is missing, is not valid, or does not permit
    /// the request. The id of a transfer then stays free.
    pub fn is_unauthorized(&self) -> bool {
        matches!(self, Error::Rejection(refused) if matches!(refused.problem.status, 401 | 403 | 407))
    }

    /// Returns the error response of a node, if there was one.
    pub fn problem(&self) -> Option<&Problem> {
        match self {
            Error::Rejection(rejection) => Some(&rejection.problem),
            Error::Unavailable(unavailable) => unavailable.problem.as_ref(),
            Error::Unknown(_) | Error::Protocol(_) | Error::Invalid(_) => None,
        }
    }

    /// Returns the error code of the API, if a node sent one.
    pub fn code(&self) -> Option<&str> {
        self.problem().map(|problem| &*problem.code)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_problem_keeps_its_other_fields_as_extra() {
        let body = json!({
            "status": 412, "code": "precondition_failed", "outcome": "not_applied", "index": "7",
            "errors": [{ "line": 3 }], "current": null,
        });
        let problem = Problem::deserialize(body).unwrap();
        assert!(problem.is_not_applied());
        assert_eq!((problem.index, problem.errors.len()), (Some(7), 1));
        assert_eq!(json!(problem.extra), json!({ "current": null }));
    }

    #[test]
    fn a_problem_names_each_place_once() {
        let amount = json!({ "pointer": "/amount", "detail": "\"amount\" must be a whole number" });
        let id = json!({ "pointer": "/transfers/3/id", "detail": "too long" });
        let problem = |errors| Problem {
            code: "invalid_value".to_owned(),
            detail: "the first".to_owned(),
            errors,
            ..Problem::default()
        };
        assert_eq!(problem(Vec::new()).to_string(), "the first (invalid_value)");
        assert_eq!(
            problem(vec![amount.clone()]).to_string(),
            "\"amount\" must be a whole number (invalid_value)"
        );
        assert_eq!(
            problem(vec![amount, id]).to_string(),
            "the request has 2 errors\n  \"amount\" must be a whole number\n  /transfers/3/id: too long\n  (invalid_value)"
        );
    }
}
