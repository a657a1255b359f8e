//! Records the responses of a node, and compares them with those of a release.

use std::path::Path;

use quorate_test_support::cluster::Cluster;
use serde_json::{Value, json};

/// The response of the node to a `GET`. Of the headers, it has the version of a key.
pub(super) fn response(cluster: &Cluster, path: &str) -> Value {
    let response = cluster.ask(1, "GET", path, "").expect("a response");
    // These fields depend on the request, the length of the log, the time or the directory.
    let mut body = response.json();
    if let Some(body) = body.as_object_mut() {
        for volatile in ["request_id", "raft", "index", "left"] {
            body.remove(volatile);
        }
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

/// Compares the responses of the node with those of the earlier version.
pub(super) fn check_responses(cluster: &Cluster, dir: &Path, expected: &Value) {
    for earlier in expected["answers"].as_array().expect("responses") {
        let mut found = response(cluster, earlier["path"].as_str().expect("a path"));
        remove_new(&mut found, earlier);
        assert_eq!(&found, earlier, "{}", dir.display());
    }
}
