//! Compares the status, the headers and the media type of an answer with the OpenAPI document. All tests of the API do so with each answer.

use std::fs;
use std::sync::LazyLock;

use hyper::HeaderMap;
use serde_json::Value;

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| {
    let text = fs::read(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/openapi.json"));
    serde_json::from_slice(&text.expect("it can be read")).expect("JSON")
});

/// Headers that belong to HTTP itself.
const UNDESCRIBED: [&str; 8] = [
    "allow",
    "cache-control",
    "connection",
    "content-length",
    "content-type",
    "date",
    "transfer-encoding",
    "vary",
];

/// Tells whether `path` is one of those that `template` stands for. Only a key can have several segments.
fn matches(template: &str, path: &str) -> bool {
    if let Some(prefix) = template.strip_suffix("{key}") {
        return path.starts_with(prefix);
    }
    let mut segments = template.split('/').zip(path.split('/'));
    template.split('/').count() == path.split('/').count()
        && segments.all(|(wanted, given)| {
            wanted == given || (wanted.starts_with('{') && !given.is_empty())
        })
}

/// Returns the description of the endpoint. The document has none for the API of etcd, or for a request that no endpoint takes.
fn operation(method: &str, target: &str) -> Option<&'static Value> {
    let path = target.split('?').next()?;
    let method = method.to_lowercase().replace("head", "get");
    // `batch` is sorted before `{id}`, and so takes precedence, as it does in the node.
    let paths = DOCUMENT["paths"].as_object()?.iter();
    let mut matching = paths.filter(|(template, _)| matches(template, path));
    matching.find_map(|(_, item)| item.get(&method))
}

pub(crate) fn assert_described(method: &str, target: &str, status: u16, headers: &HeaderMap) {
    let Some(operation) = operation(method, target) else {
        return;
    };
    let what = format!("tests/openapi.json lacks for {method} {target}");
    let mut response = &operation["responses"][status.to_string()];
    if response.is_null() && status >= 400 {
        response = &DOCUMENT["components"]["responses"]["Problem"];
    }
    let Some(described) = response["headers"].as_object() else {
        panic!("{what} the status {status}");
    };
    for name in headers.keys().map(|name| name.as_str()) {
        let is_described = described
            .keys()
            .any(|known| known.eq_ignore_ascii_case(name));
        let is_of_http = UNDESCRIBED.contains(&name) || name.starts_with("access-control-");
        assert!(
            is_described || is_of_http,
            "{what} the header {name} of {status}"
        );
    }
    if status != 304 && method != "HEAD" {
        let media = headers["content-type"].to_str().expect("ASCII");
        let media = media.split(';').next().unwrap_or_default();
        assert!(
            response["content"][media].is_object(),
            "{what} {media} in {status}"
        );
    }
}
