//! The audit log, with one line for each administrative request and its response. See [`quorate_raft::RaftHandle::audit`].
//!
//! An administrative request changes the cluster or downloads a backup. Backups are included because they contain all data of the
//! cluster. If a node forwards an administrative request, both nodes write a line with the same `request_id`. The line of the
//! node that received the request from the client contains the address of the client. The line of the node that executed the
//! request is marked `forwarded`. A request that matches no endpoint has no line.

use std::net::SocketAddr;

use axum::body::Body;
use axum::http::response::Parts;
use axum::response::Response;
use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::BodyExt;
use quorate_client::answer::parsed;
use quorate_storage::clock::rfc3339_now;
use serde_json::{Map, Value, json};

use crate::core::{ClientRequest, INDEX, SERVED_BY};

/// Maximum length of a request body that is copied to the audit log, in bytes.
const BODY_LEN_MAX: usize = 4 << 10;

/// Fields of the JSON answer that are copied to the audit log.
const TOLD: [&str; 4] = ["code", "outcome", "result", "membership_index"];

/// Writes the line for `call` and its `response` to the audit log. Returns the response unchanged.
pub async fn note(
    raft: &quorate_raft::Consensus,
    call: &ClientRequest,
    response: Response,
) -> Response {
    let (head, mut body) = response.into_parts();
    let mut told = Bytes::new();
    // The body of a backup is produced while it is being sent, so it cannot be read here.
    if !(call.is_safe() && head.status.is_success()) {
        told = match body.collect().now_or_never() {
            Some(Ok(bytes)) => bytes.to_bytes(),
            Some(Err(_)) | None => unreachable!("the answer to an act is in memory"),
        };
        body = Body::from(told.clone());
    }
    let standing = raft.standing();
    let line = line(call, &head, &told, standing.node, &rfc3339_now());
    raft.audit(line.to_string()).await;
    Response::from_parts(head, body)
}

/// Returns the line for the audit log. The fields that link the line to the previous one are added later.
fn line(call: &ClientRequest, head: &Parts, body: &Bytes, node: u64, at: &str) -> Value {
    let target = call
        .uri
        .path_and_query()
        .map_or("/", |target| target.as_str());
    let mut line = json!({
        "at": at,
        "node": node,
        "from": call.remote.map(|from: SocketAddr| from.to_string()),
        "forwarded": call.is_forwarded(),
        "subject": call.caller.name(),
        "request_id": call.request_id,
        "method": call.method.as_str(),
        "target": target,
        "body": asked(&call.body),
        "served_by": parsed::<u64>(&head.headers, SERVED_BY.as_str()),
        "status": head.status.as_u16(),
        "index": parsed::<u64>(&head.headers, INDEX.as_str()).map(|index| index.to_string()),
    });
    let told: Map<String, Value> = serde_json::from_slice(body).unwrap_or_default();
    for name in TOLD {
        if let Some(value) = told.get(name) {
            line[name] = value.clone();
        }
    }
    line
}

/// Returns the body of a request as the audit log contains it: as JSON if it is valid JSON, and otherwise as text. A long body is
/// replaced by its length.
fn asked(body: &Bytes) -> Value {
    if body.is_empty() {
        return Value::Null;
    }
    if body.len() > BODY_LEN_MAX {
        return json!({ "bytes": body.len() });
    }
    serde_json::from_slice(body).unwrap_or_else(|_| String::from_utf8_lossy(body).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::Method;

    use crate::core::request::tests::call;

    #[test]
    fn a_line_says_what_was_asked_and_what_came_of_it() {
        let call = call(
            Method::DELETE,
            "/v1/cluster/members/2?force=true",
            &[],
            "{\"a\": 1}",
        );
        let response = Response::builder()
            .status(409)
            .header(INDEX, 17)
            .header(SERVED_BY, 3)
            .body(())
            .unwrap();
        let body =
            Bytes::from_static(br#"{"code":"last_voter","outcome":"not_applied","title":"x"}"#);
        let at = "1970-01-02T00:00:00.000000000Z";
        let told = line(&call, &response.into_parts().0, &body, 1, at);
        let expected = json!({
            "at": "1970-01-02T00:00:00.000000000Z", "node": 1, "from": null, "forwarded": false, "subject": null, "request_id": call.request_id,
            "method": "DELETE", "target": "/v1/cluster/members/2?force=true", "body": {"a": 1}, "served_by": 3,
            "status": 409, "index": "17", "code": "last_voter", "outcome": "not_applied",
        });
        assert_eq!(told, expected);
    }

    #[test]
    fn a_body_is_taken_over_as_what_it_is_and_not_without_bound() {
        assert_eq!(asked(&Bytes::new()), Value::Null);
        assert_eq!(
            asked(&Bytes::from_static(b"{no json\n")),
            json!("{no json\n")
        );
        let long = Bytes::from(vec![b'x'; BODY_LEN_MAX + 1]);
        assert_eq!(asked(&long), json!({ "bytes": BODY_LEN_MAX + 1 }));
    }
}
