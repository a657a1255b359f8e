//! Requests, responses and errors of etcd as JSON.

use axum::http::{StatusCode, header};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use serde_path_to_error::Segment;
use tonic::{Code, Status};

use crate::core::{ApiError, ClientRequest, Response, Result};
use crate::etcd::error::{TOO_LARGE, invalid, invalid_field, verbatim};
use crate::etcd::method::WriteMethod;
use crate::input::json::{VALUES_MAX, check_limits, too_deep};

/// Maximum length of a body, in bytes. It has room for the longest write in base64, and for the names of its fields.
const BODY_LEN_MAX: usize = 3 << 20;
/// Memory of a parsed object or array, and of each value in it, in bytes.
const CONTAINER_BYTES: usize = 640;
const VALUE_BYTES: usize = 96;

/// A response of a stream.
#[derive(Serialize, Deserialize)]
pub struct Streamed<T> {
    pub result: T,
}

#[derive(Serialize, Deserialize)]
struct ErrorBody {
    code: i32,
    error: String,
    message: String,
}

/// Returns the request in the body of `call`. Unknown fields are ignored, as by etcd.
pub fn request<T: DeserializeOwned>(call: &ClientRequest) -> Result<T> {
    serde_path_to_error::deserialize(&tree(call)?).map_err(|error| {
        let name = error.path().iter().rev().find_map(|segment| match segment {
            Segment::Map { key } => Some(key.as_str()),
            _ => None,
        });
        name.map_or_else(|| invalid(&error.to_string()), invalid_field)
    })
}

/// Parses the body of `call`. The limits on depth and values thus also apply to unknown fields.
fn tree(call: &ClientRequest) -> Result<Value> {
    // Clients of etcd name no media type. Without this check, any website could make a browser send writes.
    if call.headers.contains_key(header::ORIGIN) {
        call.expect_json()?;
    }
    if call.body.len() > BODY_LEN_MAX {
        return Err(invalid(TOO_LARGE));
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
        Err(_) if call.body.trim_ascii().is_empty() => Ok(Map::new().into()),
        other => {
            let why = other.err().as_ref().and_then(too_deep);
            Err(invalid(
                why.as_deref().unwrap_or("the body must be one JSON object"),
            ))
        }
    }
}

/// Returns `message` as one line.
pub fn line(message: &impl Serialize) -> Bytes {
    let mut text = serde_json::to_vec(message).expect("messages are JSON");
    text.push(b'\n');
    // The budget counts only the length.
    text.shrink_to_fit();
    text.into()
}

/// Reads the response of another gateway to a write.
pub fn response<W: WriteMethod>(body: &[u8]) -> Option<W::Response> {
    if W::IS_STREAMED {
        Some(serde_json::from_slice::<Streamed<_>>(body).ok()?.result)
    } else {
        serde_json::from_slice(body).ok()
    }
}

/// Reads an error of another gateway.
pub fn refusal(body: &[u8]) -> Option<ApiError> {
    let body: ErrorBody = serde_json::from_slice(body).ok()?;
    Some(verbatim(body.code.into(), body.error))
}

pub fn render(status: &Status) -> Response {
    let body = ErrorBody {
        code: status.code().into(),
        error: status.message().to_owned(),
        message: status.message().to_owned(),
    };
    Response::json(&body).status(http_status(status))
}

pub fn http_status(status: &Status) -> StatusCode {
    match status.code() {
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        _ => StatusCode::BAD_REQUEST,
    }
}
