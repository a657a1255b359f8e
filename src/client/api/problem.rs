//! The body of an error response (RFC 9457).

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The fields that every client of the API relies on. [`crate::Problem`] explains them.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProblemBody<'a, E> {
    pub status: u16,
    pub code: Cow<'a, str>,
    #[serde(default)]
    pub detail: Cow<'a, str>,
    pub outcome: Cow<'a, str>,
    #[serde(default)]
    pub retryable: bool,
    #[serde(default, rename = "final")]
    pub is_final: bool,
    #[serde(default)]
    pub request_id: Cow<'a, str>,
    /// The other fields.
    #[serde(flatten)]
    pub extra: E,
    /// Each element is an [`InvalidPart`]. The client passes the JSON on to its caller.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<Value>,
}

/// Tells whether the requested change may have been made, although the request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// The change was not made and never will be, unless the client requests it again.
    NotApplied,
    /// Some rows of a batch were applied, and its results say which.
    PartlyApplied,
    /// The change may have been made, may still be made later, or may never be made.
    Unknown,
}

impl Outcome {
    /// Returns the name of the outcome in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Outcome::NotApplied => "not_applied",
            Outcome::PartlyApplied => "partly_applied",
            Outcome::Unknown => "unknown",
        }
    }
}

/// One validation error. One of the first four fields names its place in the request.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InvalidPart<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pointer: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parameter: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub header: Option<&'a str>,
    pub code: &'a str,
    pub detail: &'a str,
    /// The valid values, if they can be listed.
    #[serde(borrow, skip_serializing_if = "<[_]>::is_empty")]
    pub allowed: Cow<'a, [&'a str]>,
}

impl<'a> InvalidPart<'a> {
    /// Decodes an element of `errors`. An element of another form has no place and no detail.
    pub fn of(error: &'a Value) -> InvalidPart<'a> {
        InvalidPart::deserialize(error).unwrap_or_default()
    }
}

/// The extra field of a problem that repeats the stored refusal of a transfer.
#[derive(Debug, Deserialize)]
pub struct RepeatedRefusal {
    /// Log time of the first refusal.
    pub refused_at: String,
}
