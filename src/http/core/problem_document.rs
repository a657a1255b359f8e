//! Writes a [`Problem`] as the response to a request.

use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response as HttpResponse};
use quorate_client::api::problem::ProblemBody;
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::core::error::{Finality, Outcome, Problem, ValidationErrors};
use crate::core::request::ClientRequest;

/// The fields of an error response beside those of [`ProblemBody`].
#[derive(Serialize)]
struct ProblemContext<'a> {
    r#type: String,
    title: &'a str,
    instance: &'a str,
    raft: &'a Value,
    #[serde(flatten)]
    extra: &'a Map<String, Value>,
}

impl Problem {
    /// Creates the HTTP response to the request `call`. `raft` is a JSON object with this node's id, the current leader, the term and the
    /// applied log index.
    pub fn render(&self, call: &ClientRequest, raft: &Value) -> HttpResponse {
        let code = self.code;
        // A read never changes anything, even if it fails.
        let outcome = if call.is_safe() {
            Outcome::NotApplied
        } else {
            self.outcome
        };
        let body = ProblemBody {
            status: code.status().as_u16(),
            code: code.name().into(),
            detail: self.detail.as_str().into(),
            outcome: outcome.name().into(),
            retryable: code.retryable() && (outcome == Outcome::NotApplied || call.is_retry_safe()),
            is_final: match self.finality {
                Finality::Open => false,
                Finality::WithKey => call.is_keyed(),
                Finality::Final => true,
            },
            request_id: call.request_id.as_str().into(),
            extra: ProblemContext {
                r#type: format!("/errors/{}", code.name()),
                title: code.title(),
                instance: call.uri.path(),
                raft,
                extra: &self.extra,
            },
            errors: self.errors.iter().map(ValidationErrors::json).collect(),
        };
        // A JSON value sorts the fields, and has each name only once.
        let body = json!(body);
        let mut response = (code.status(), format!("{body}\n")).into_response();
        let headers = response.headers_mut();
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static("application/problem+json"),
        );
        if let Some(seconds) = self.code.retry_after() {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        for (name, value) in &self.headers {
            headers.insert(name.clone(), value.clone());
        }
        response
    }
}
