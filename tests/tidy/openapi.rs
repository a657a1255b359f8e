//! Forms that the OpenAPI document must not have, because generators make broken clients from them. `tests/generated` tries the real
//! generator, and `src/http/openapi/forms.rs` gives most schemas the right form by itself.

#[path = "../cluster/states/reads.rs"]
mod reads;

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::assert_clean;
use crate::names::is_product;
use crate::source::{Source, root, rust_files};

fn document() -> Value {
    let text = fs::read_to_string(root().join("tests/openapi.json")).expect("it can be read");
    serde_json::from_str(&text).expect("JSON")
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn elements(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// The part of the API that a schema describes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Parameter,
    Request,
    Response,
}

/// Returns the fault that the schema itself causes, apart from the schemas in it.
fn fault_of(schema: &Value, part: Part) -> Option<&'static str> {
    let has = |keyword: &str| schema.get(keyword).is_some();
    let types = schema["type"].as_str().into_iter();
    let types = types.chain(elements(&schema["type"]).filter_map(Value::as_str));
    let types: Vec<_> = types.filter(|name| *name != "null").collect();
    let alternatives = elements(&schema["oneOf"]).chain(elements(&schema["anyOf"]));
    let alternatives = alternatives.filter(|one| one["type"] != "null").count();
    let is_integer = types == ["integer"];
    let maximum = schema["maximum"].as_u64();
    let is_small = maximum.is_some_and(|max| i32::try_from(max).is_ok());
    let faults = [
        (
            alternatives > 1 || types.len() > 1,
            "has several types: Java throws, and C# sends {}. Use a string, or `schema::either`",
        ),
        (
            is_integer && schema["format"] != "int64" && !is_small,
            "can exceed 31 bits, but has no format int64: Go does not compile",
        ),
        (
            maximum.is_some_and(|max| i64::try_from(max).is_err()),
            "can exceed 63 bits, which no format has. Use `schema::digits`",
        ),
        (
            schema["format"] == "binary" && (has("maxLength") || has("minLength")),
            "is binary and has a length: Go does not compile",
        ),
        (
            schema["format"] == "date-time",
            "has the format date-time: C# throws on nanoseconds. Use `schema::time`",
        ),
        (
            has("enum") && part != Part::Parameter,
            "is an enum: C# cannot omit it, and Java throws on a name of a later version",
        ),
        (
            part == Part::Response
                && (has("properties") || has("allOf"))
                && schema["additionalProperties"] != true,
            "is closed: Go fails on a field of a later version",
        ),
    ];
    let mut faults = faults.into_iter();
    faults.find_map(|(is_present, fault)| is_present.then_some(fault))
}

fn check_schema(place: &str, schema: &Value, part: Part, complaints: &mut Vec<String>) {
    complaints.extend(fault_of(schema, part).map(|fault| format!("{place} {fault}")));
    for (name, field) in members(&schema["properties"]) {
        check_schema(&format!("{place}.{name}"), field, part, complaints);
    }
    let lists = ["allOf", "oneOf", "anyOf"].map(|keyword| elements(&schema[keyword]));
    let single = ["items", "additionalProperties"].map(|keyword| schema.get(keyword));
    for inner in lists
        .into_iter()
        .flatten()
        .chain(single.into_iter().flatten())
    {
        check_schema(place, inner, part, complaints);
    }
}

fn check_operation(operation: &Value, complaints: &mut Vec<String>) {
    let id = operation["operationId"].as_str().unwrap_or_default();
    for parameter in elements(&operation["parameters"]) {
        let place = format!("{id} {}", parameter["name"]);
        check_schema(&place, &parameter["schema"], Part::Parameter, complaints);
    }
    // Both the document and `Value` sort the media types of a request.
    let request = &operation["requestBody"]["content"];
    let first = members(request).next().map(|(media, _)| media.as_str());
    if request.get("application/json").is_some() && first != Some("application/json") {
        complaints.push(format!(
            "{id} does not take JSON first: all clients get a plain string"
        ));
    }
    for (_, body) in members(request) {
        check_schema(id, &body["schema"], Part::Request, complaints);
    }
    let mut successes = Vec::new();
    for (status, response) in members(&operation["responses"]) {
        for (_, body) in members(&response["content"]) {
            check_schema(id, &body["schema"], Part::Response, complaints);
        }
        successes.extend(
            response["content"]
                .get("application/json")
                .filter(|_| status.starts_with('2')),
        );
    }
    if successes.windows(2).any(|pair| pair[0] != pair[1]) {
        complaints.push(format!(
            "{id} has successes of different types: Go and Java decode all as one"
        ));
    }
}

fn forms(document: &Value) -> Vec<String> {
    let mut complaints = Vec::new();
    let components = &document["components"];
    for (name, schema) in members(&components["schemas"]) {
        check_schema(name, schema, Part::Response, &mut complaints);
        // Go gets the function `NewX` and the type `NullableX` for each schema `X`.
        if name.starts_with("New") || name.starts_with("Nullable") {
            complaints.push(format!("{name} is a name that generated Go needs itself"));
        }
    }
    for (name, parameter) in members(&components["parameters"]) {
        check_schema(name, &parameter["schema"], Part::Parameter, &mut complaints);
    }
    for (name, scheme) in members(&components["securitySchemes"]) {
        if scheme["type"] == "mutualTLS" {
            complaints.push(format!(
                "{name} has a type that the generator reports as an error"
            ));
        }
    }
    for (_, operation) in members(&document["paths"]).flat_map(|(_, item)| members(item)) {
        check_operation(operation, &mut complaints);
    }
    complaints
}

/// Finds the calls of `Problem::with` whose member the schema lacks.
fn undescribed_members(sources: &[Source]) -> Vec<String> {
    let document = document();
    let described = &document["components"]["schemas"]["Problem"]["properties"];
    let mut complaints = Vec::new();
    for source in sources.iter().filter(|source| is_product(&source.path)) {
        for call in source.text.split(".with(").skip(1) {
            let Some(text) = call.trim_start().strip_prefix('"') else {
                continue;
            };
            if let Some((name, rest)) = text.split_once('"')
                && rest.starts_with(',')
                && described.get(name).is_none()
            {
                let path = &source.path;
                complaints.push(format!("{path}: add {name} to src/http/openapi/problem.rs"));
            }
        }
    }
    complaints
}

#[test]
fn the_document_has_no_form_that_breaks_generated_clients() {
    let document = document();
    assert_clean(&forms(&document));
    let transfer = "/paths/~1v1~1transfers/post";
    let amount =
        format!("{transfer}/requestBody/content/application~1json/schema/properties/amount");
    let created = format!("{transfer}/responses/201/content/application~1json/schema");
    let code = "/components/schemas/Transfer/properties/code";
    let (text, flag) = (json!({ "type": "string" }), json!({ "type": "boolean" }));
    for (pointer, wrong) in [
        (&*amount, json!({ "oneOf": [text, flag] })),
        (&*amount, json!({ "type": ["string", "boolean"] })),
        (&*amount, json!({ "enum": ["owed"] })),
        (&*amount, json!({ "format": "binary", "maxLength": 1 })),
        (
            code,
            json!({ "type": ["integer", "null"], "maximum": u32::MAX }),
        ),
        (code, json!({ "type": "integer", "format": "int32" })),
        (code, json!({ "items": { "format": "date-time" } })),
        (code, json!({ "properties": {} })),
        (code, json!({ "allOf": [] })),
        (
            "/components/parameters/MinIndex/schema",
            json!({ "maximum": u64::MAX }),
        ),
        ("/components/schemas", json!({ "NewToken": {} })),
        ("/components/securitySchemes/token/type", json!("mutualTLS")),
        (&*created, text.clone()),
        (
            &format!("{transfer}/requestBody/content"),
            json!({ "application/csv": {}, "application/json": {} }),
        ),
    ] {
        let mut broken = document.clone();
        *broken.pointer_mut(pointer).expect(pointer) = wrong.clone();
        assert_eq!(forms(&broken).len(), 1, "{pointer}: {wrong}");
    }
}

#[test]
fn the_document_has_all_members_of_problems() {
    assert_clean(&undescribed_members(&rust_files(&["src/http"])));
    let call = "problem.with(\n    \"colour\",\n    1,\n)";
    crate::assert_caught(undescribed_members, "src/http/app.rs", call);
}

#[test]
fn the_oracle_judges_every_read_of_the_api() {
    // The first three show the log or the files of one node, and the test of the oracle has no tokens. The file of a close is
    // the same in every state.
    const INCOMPARABLE: [&str; 5] = [
        "getAppliedLog",
        "getBackup",
        "getHistory",
        "listTokens",
        "getCloseFile",
    ];
    let document = document();
    let operations = members(&document["paths"]).map(|(_, path)| &path["get"]);
    let reads = operations.filter(|get| get["parameters"].to_string().contains("MaxStaleness"));
    let judged = reads::READS.iter().map(|(id, _)| *id).chain(INCOMPARABLE);
    assert_eq!(
        BTreeSet::from_iter(reads.filter_map(|get| get["operationId"].as_str())),
        judged.collect()
    );
}
