//! Sends requests to the node, records its responses, and compares them with those of a release.

use std::path::Path;

use quorate_machine::position::Epoch;
use quorate_test_support::cluster::Cluster;
use quorate_test_support::http::{Connection, Response};
use serde_json::{Value, json};

use crate::write_until_done;

/// Sends a request with one more header.
fn ask_with(cluster: &Cluster, header: &str, method: &str, path: &str, body: &str) -> Response {
    let mut connection = Connection::open(cluster.addr(1)).expect("a connection");
    let sent = connection.send_with(method, path, &format!("{header}\r\n"), body.as_bytes());
    sent.and_then(|()| connection.receive())
        .expect("a response")
}

/// Sends a request with the secret of a token.
pub(super) fn ask_as(
    cluster: &Cluster,
    token: &str,
    method: &str,
    path: &str,
    body: &str,
) -> Response {
    ask_with(
        cluster,
        &format!("authorization: Bearer {token}"),
        method,
        path,
        body,
    )
}

pub(super) fn post(cluster: &Cluster, list: &str, body: &Value) -> Response {
    let response = cluster.ask(1, "POST", &format!("/v1/{list}"), &body.to_string());
    response.expect("a response")
}

/// Sends a `request` such as `POST ledgers`, which must succeed.
pub(super) fn write(cluster: &Cluster, request: &str, body: &Value) -> Response {
    let (method, path) = request.split_once(' ').expect("a method");
    let response = write_until_done(cluster, method, &format!("/v1/{path}"), &body.to_string());
    assert!(
        response.status < 300,
        "{request} {body}: {}",
        response.text()
    );
    response
}

/// Returns a transaction of a release in which each step of a dispute says what it has meant.
fn stated(body: &Value) -> Value {
    let mut body = body.clone();
    let is_undo = body["id"]
        .as_str()
        .is_some_and(|id| id.starts_with("undo-"));
    let postings = body.get_mut("postings").and_then(Value::as_array_mut);
    for posting in postings.into_iter().flatten() {
        let says = ["chargeback", "dispute"].map(|name| posting.get(name).is_some());
        if posting["kind"] != "refund" || says.contains(&true) {
            continue;
        }
        if posting["force"] == true && posting["reversal"] == true {
            posting["dispute"] = json!("won");
        } else if posting["force"] == true {
            posting["chargeback"] = json!(!is_undo);
        } else if posting["reversal"].is_null() {
            posting["reversal"] = json!(false);
        }
    }
    body
}

/// Gives each amount of a release that has no point the name of minor units.
fn name_minor_units(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(name_minor_units),
        Value::Object(fields) => {
            for name in ["amount", "max_amount", "credit_limit"] {
                let text = fields.get(name).and_then(Value::as_str);
                if text.is_some_and(|text| text.parse::<u128>().is_ok()) {
                    let digits = fields.remove(name).expect("it has text");
                    fields.insert(format!("{name}_minor"), digits);
                }
            }
            fields.values_mut().for_each(name_minor_units);
        }
        _ => {}
    }
}

/// Sends a request that a release has executed, in its present spelling. The node must recognize it.
pub(super) fn check_repeated(cluster: &Cluster, list: &str, body: &Value) {
    let mut present = stated(body);
    name_minor_units(&mut present);
    let repeated = post(cluster, list, &present);
    assert_eq!(
        repeated.field("result"),
        "exists",
        "{body}: {}",
        repeated.text()
    );
}

/// Posts a new transaction of one posting. Returns all postings that it has become.
pub(super) fn post_step(cluster: &Cluster, id: &str, posting: &Value) -> Vec<Value> {
    let transaction = json!({ "id": id, "postings": [posting] });
    let created = post(cluster, "transactions", &transaction);
    assert_eq!(created.status, 201, "{transaction}: {}", created.text());
    check_repeated(cluster, "transactions", &transaction);
    created.json()["postings"]
        .as_array()
        .expect("postings")
        .clone()
}

pub(super) fn amounts(postings: &[Value]) -> Vec<&str> {
    let amounts = postings.iter().map(|posting| posting["amount"].as_str());
    amounts.collect::<Option<_>>().expect("amounts")
}

/// The response of the node to a `GET`, in the form in which it is kept.
pub(super) fn response(cluster: &Cluster, path: &str) -> Value {
    kept(path, &cluster.ask(1, "GET", path, "").expect("a response"))
}

/// The same with the header `Prefer`, without which the releases up to 0.1.7 left out some fields.
fn preferred_response(cluster: &Cluster, path: &str, prefer: &str) -> Value {
    let mut found = kept(
        path,
        &ask_with(cluster, &format!("prefer: {prefer}"), "GET", path, ""),
    );
    found["prefer"] = prefer.into();
    found
}

/// Of the headers, only the version of a key is kept.
fn kept(path: &str, response: &Response) -> Value {
    // These fields depend on the request, the length of the log, the time or the directory.
    let mut body = response.json();
    if let Some(body) = body.as_object_mut() {
        for volatile in ["request_id", "raft", "index", "left"] {
            body.remove(volatile);
        }
        if path == "/v1/kv" {
            body.remove("since");
        }
    }
    // The file of a close is kept byte for byte.
    if path.contains("/closes/") {
        body = response.text().into();
    }
    if path.starts_with("/v1/transactions?") {
        let rows = body["data"].as_array_mut().expect("transactions");
        for row in rows.iter_mut().filter_map(Value::as_object_mut) {
            row.remove("index");
        }
    }
    if let Some(Value::Array(periods)) = body.get_mut("periods") {
        for period in periods {
            period["path"] = period["path"].is_string().into();
        }
    }
    let etag = response.header("etag");
    json!({ "path": path, "status": response.status, "etag": etag, "body": body, "text": response.text().starts_with("value") })
}

/// Removes the members that an answer did not have in the earlier version. New versions may add members.
pub(super) fn remove_new(answer: &mut Value, earlier: &Value) {
    match (answer, earlier) {
        (Value::Object(members), Value::Object(earlier)) => {
            members.retain(|name, _| earlier.contains_key(name));
            for (name, member) in members {
                remove_new(member, &earlier[name]);
            }
        }
        (Value::Array(items), Value::Array(earlier)) => {
            for (item, earlier) in items.iter_mut().zip(earlier) {
                remove_new(item, earlier);
            }
        }
        _ => {}
    }
}

/// Removes the epoch that positions and cursors begin with after a restore.
fn remove_epochs(answer: &mut Value) {
    match answer {
        Value::String(text) => *text = Epoch::split(text).1.to_owned(),
        Value::Array(items) => items.iter_mut().for_each(remove_epochs),
        Value::Object(members) => members.values_mut().for_each(remove_epochs),
        _ => {}
    }
}

/// Compares the responses of the node with those of the earlier version.
pub(super) fn check_responses(cluster: &Cluster, dir: &Path, expected: &Value) {
    for earlier in expected["answers"].as_array().expect("responses") {
        let path = earlier["path"].as_str().expect("a path");
        let mut found = match earlier["prefer"].as_str() {
            Some(prefer) => preferred_response(cluster, path, prefer),
            None => response(cluster, path),
        };
        remove_new(&mut found, earlier);
        remove_epochs(&mut found);
        assert_eq!(&found, earlier, "{}", dir.display());
    }
}
