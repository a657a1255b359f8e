use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::*;
use crate::endpoints::{of_node, routes as all_routes};

fn served() -> Value {
    let limits = Limits::default();
    serde_json::from_slice(&render(&all_routes(&limits), &limits, true)).unwrap()
}

/// Collects every `$ref` and every kind of credential below `value` in `found`.
fn references(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(members) => {
            for (name, member) in members {
                if name == "security" {
                    let accepted = member.as_array().unwrap().iter();
                    let names = accepted.flat_map(|one| one.as_object().unwrap().keys());
                    found.extend(names.map(|name| format!("#/components/securitySchemes/{name}")));
                    continue;
                }
                match member.as_str().filter(|_| name == "$ref") {
                    Some(target) => drop(found.insert(target.to_owned())),
                    None => references(member, found),
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|item| references(item, found)),
        _ => {}
    }
}

#[test]
fn the_document_is_the_one_that_was_reviewed() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/openapi.json");
    let limits = Limits::default();
    let text = render(&all_routes(&limits), &limits, true);
    let text = String::from_utf8(text.to_vec()).unwrap();
    if std::env::var_os("QUORATE_RENEW").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    let reviewed = std::fs::read_to_string(&path).unwrap_or_default();
    let differs = reviewed
        .lines()
        .zip(text.lines())
        .position(|(reviewed, now)| reviewed != now);
    assert!(
        reviewed == text,
        "the API differs from tests/openapi.json, first at line {}. If that is meant, renew the file and review it:\n  \
         QUORATE_RENEW=1 cargo test -p quorate-server --lib the_document_is_the_one",
        differs.map_or(reviewed.lines().count().min(text.lines().count()), |at| at) + 1
    );
}

#[test]
fn the_document_has_the_limits_of_the_node() {
    let limits = Limits {
        timeout_max: Duration::from_secs(1),
        value_bytes_max: 2048,
        page_bytes_max: 3072,
        batch_transfers_max: 7,
        ..Limits::default()
    };
    let text = String::from_utf8(render(&all_routes(&limits), &limits, true).to_vec()).unwrap();
    for limit in [
        "The longest one is 1s",
        "At most 2 KiB.",
        "3 KiB at most",
        "\"maxItems\": 7",
    ] {
        assert!(text.contains(limit), "{limit}");
    }
}

#[test]
fn every_endpoint_is_described_and_nothing_else() {
    let document = served();
    let mut described = BTreeSet::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for method in item.as_object().unwrap().keys() {
            described.insert(format!("{} {path}", method.to_uppercase()));
        }
    }
    let mut served = BTreeSet::new();
    for route in all_routes(&Limits::default()).listed() {
        let path = route.path.replace("{*", "{");
        served.insert(format!("{} {path}", route.method));
    }
    assert_eq!(described, served);
    assert!(served.len() > 20);
}

#[test]
fn each_component_of_the_document_exists_and_is_used() {
    let document = served();
    assert_eq!(document["openapi"], "3.1.0");
    let mut wanted = BTreeSet::new();
    references(&document, &mut wanted);
    let mut held = BTreeSet::new();
    for (kind, components) in document["components"].as_object().unwrap() {
        for name in components.as_object().unwrap().keys() {
            held.insert(format!("#/components/{kind}/{name}"));
        }
    }
    let missing: Vec<_> = wanted.difference(&held).collect();
    assert!(missing.is_empty(), "referred to, not there: {missing:?}");
    let idle: Vec<_> = held.difference(&wanted).collect();
    assert!(idle.is_empty(), "there, not referred to: {idle:?}");
}

#[test]
fn every_operation_has_a_name_of_its_own_a_success_and_problems() {
    let document = served();
    let mut names = BTreeSet::new();
    for item in document["paths"].as_object().unwrap().values() {
        for operation in item.as_object().unwrap().values() {
            let name = operation["operationId"].as_str().unwrap().to_owned();
            let responses = operation["responses"].as_object().unwrap();
            assert!(
                responses.keys().any(|status| status.starts_with('2')),
                "{name}"
            );
            let problem = json!({ "$ref": "#/components/responses/Problem" });
            assert_eq!(responses["default"], problem, "{name}");
            assert!(operation["summary"].is_string(), "{name}");
            assert!(names.insert(name), "twice: {operation}");
        }
    }
}

#[test]
fn every_parameter_and_field_of_a_request_is_described() {
    fn check(place: &str, schema: &Value, count: &mut usize) {
        let schema = schema.get("items").unwrap_or(schema);
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let place = format!("{place} {name}");
            assert_described(&place, field);
            *count += 1;
            check(&place, field, count);
        }
    }
    fn assert_described(place: &str, described: &Value) {
        let about = described["description"].as_str().unwrap_or_default();
        assert!(about.ends_with('.'), "{place}: {about:?}");
    }
    let limits = Limits::default();
    let routes = of_node(&limits, true);
    let document: Value = serde_json::from_slice(&render(&routes, &limits, true)).unwrap();
    let mut count = 0;
    for (path, item) in document["paths"].as_object().unwrap() {
        for operation in item.as_object().unwrap().values() {
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            for parameter in parameters.filter(|parameter| parameter["$ref"].is_null()) {
                assert_described(&format!("{path} {}", parameter["name"]), parameter);
            }
            let bodies = operation["requestBody"]["content"].as_object();
            for body in bodies.into_iter().flat_map(|bodies| bodies.values()) {
                check(path, &body["schema"], &mut count);
            }
        }
    }
    assert!(count > 30, "{count}");
    for (name, parameter) in document["components"]["parameters"].as_object().unwrap() {
        assert_described(name, parameter);
    }
}

#[test]
fn an_open_node_needs_no_credentials() {
    let limits = Limits::default();
    let open = render(&all_routes(&limits), &limits, false);
    let open: Value = serde_json::from_slice(&open).unwrap();
    let optional = &open["paths"]["/v1/kv"]["get"]["security"][1];
    assert_eq!(*optional, json!({}));
}

#[test]
fn memory_is_read_as_the_kernel_writes_it() {
    let process = "Name:\tquorate\nVmHWM:\t  999 kB\nVmRSS:\t    2048 kB\nRssAnon:\t 1 kB\n";
    assert_eq!(resident_bytes(process), Some(2 << 20));
    for unknown in ["", "VmRSS:\t 2048\n", "VmRSS:\t many kB\n"] {
        assert_eq!(resident_bytes(unknown), None, "{unknown:?}");
    }
}

#[test]
fn every_code_has_a_page_that_says_what_to_do() {
    for code in Code::ALL {
        let page = error_page(code.name()).unwrap();
        assert!(page.contains(code.title()), "{page}");
        assert!(page.contains(code.status().as_str()), "{page}");
        for sentence in [code.row().cause, code.row().remedy] {
            assert!(
                sentence.len() > 20 && sentence.ends_with('.'),
                "{code:?}: {sentence}"
            );
        }
    }
    assert_eq!(
        error_page("ledger_not_found")
            .unwrap()
            .matches("Status")
            .count(),
        2
    );
    assert_eq!(error_page("no_such_code"), None);
}
