//! Sends a write as a client does that joins it with others.

use quorate_test_support::http::{Request, Response};
use serde_json::{Value, json};

/// Returns `request` behind an invalid one, which must not affect it. Returns `None` if it cannot be joined.
pub(crate) fn wrap(request: &Request) -> Option<Request> {
    let (path, query) = request.path.split_once('?')?;
    let can_join = ["/v1/accounts", "/v1/transactions", "/v1/transfers"].contains(&path);
    (can_join && request.method == "POST").then(|| {
        let headers = Value::from_iter(request.headers.iter().cloned());
        let own = format!(
            r#"{{"path":"{path}","headers":{headers},"body":{}}}"#,
            request.body
        );
        let invalid = json!({ "path": path, "body": {} });
        Request {
            method: "POST",
            path: format!("/v1/requests?{query}"),
            headers: Vec::new(),
            body: format!(r#"{{"requests":[{invalid},{own}]}}"#),
        }
    })
}

/// Returns the response to the request of [`wrap`]. An error of the whole is its own.
pub(crate) fn unwrap(mut whole: Response) -> Response {
    if whole.status != 200 {
        return whole;
    }
    let body: Value = serde_json::from_slice(&whole.body).unwrap_or_default();
    let own = &body["responses"][1];
    for (name, value) in own["headers"].as_object().into_iter().flatten() {
        let value = value.as_str().unwrap_or_default().to_owned();
        whole.headers.insert(0, (name.clone(), value));
    }
    // No correct node sends the status 0.
    let status = own["status"].as_u64().and_then(|it| it.try_into().ok());
    Response {
        status: status.unwrap_or(0),
        headers: whole.headers,
        body: own["body"].to_string().into(),
    }
}
