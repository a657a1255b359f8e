//! The id of a request, and its line in the log output.

use std::fmt::Write as _;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use axum::http::{HeaderMap, Method, StatusCode};
use quorate_client::request::new_key;
use quorate_storage::millis;

use crate::core::{ClientRequest, REQUEST_ID};

/// Maximum length of a request id that a client can choose, in bytes.
const REQUEST_ID_LEN_MAX: usize = 128;

/// Returns the request id that the client chose. If there is none, or if it is too long or has invalid characters, returns a new id.
/// It consists of a prefix, which is random for each process, and a counter.
pub fn request_id(headers: &HeaderMap) -> String {
    static PROCESS: LazyLock<String> = LazyLock::new(new_key);
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let given = headers
        .get(REQUEST_ID)
        .and_then(|value| value.to_str().ok());
    match given {
        Some(id) if is_request_id(id) => id.to_owned(),
        _ => {
            // Relaxed ordering is enough, because the ids only have to be unique.
            let count = COUNT.fetch_add(1, Ordering::Relaxed);
            let mut id = String::with_capacity(32);
            id.push_str(&PROCESS[..12]);
            let _ = write!(id, "-{count:x}");
            id
        }
    }
}

fn is_request_id(id: &str) -> bool {
    (1..=REQUEST_ID_LEN_MAX).contains(&id.len()) && id.bytes().all(|b| b.is_ascii_graphic())
}

/// The log line of one request. The line is written when this value is dropped, so that a request is also logged if its client
/// disconnects.
pub struct Line {
    method: Method,
    path: String,
    request_id: String,
    received: Instant,
    status: Option<StatusCode>,
}

impl Line {
    /// Creates the log line for the request `call`, which has no response yet.
    pub fn new(call: &ClientRequest) -> Line {
        Line {
            method: call.method.clone(),
            path: call.uri.path().to_owned(),
            request_id: call.request_id.clone(),
            received: call.received,
            status: None,
        }
    }

    /// Records the status of the response and writes the line.
    pub fn end(mut self, status: StatusCode) {
        self.status = Some(status);
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let Line {
            method,
            path,
            request_id,
            ..
        } = self;
        let duration_ms = millis(self.received.elapsed());
        match self.status.map(|status| status.as_u16()) {
            Some(status) => {
                tracing::info!(%method, path, status, duration_ms, request_id, "request");
            }
            None => {
                tracing::info!(%method, path, duration_ms, request_id, "request without an answer: the client disconnected");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn a_request_id_is_taken_over_if_it_is_harmless() {
        let mut headers = HeaderMap::new();
        headers.insert(REQUEST_ID, HeaderValue::from_static("mine-1"));
        assert_eq!(request_id(&headers), "mine-1");
        for bad in ["", "a b", &"x".repeat(REQUEST_ID_LEN_MAX + 1)] {
            headers.insert(REQUEST_ID, HeaderValue::from_str(bad).unwrap());
            let made = request_id(&headers);
            assert_ne!(made, bad);
            assert_ne!(made, request_id(&headers));
        }
    }
}
