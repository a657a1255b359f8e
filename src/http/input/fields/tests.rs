use super::*;
use crate::core::ApiError;
use crate::input::json::{read_list, read_object};

/// Returns the pointer and the code of every problem of `body`, read by `read`.
fn problems<'a, T>(body: &'a str, read: impl Fn(&mut Fields<'_, 'a>) -> T) -> Vec<String> {
    match read_object(body.as_bytes(), read) {
        Ok(_) => Vec::new(),
        Err(ApiError::Problem(problem)) if problem.errors.is_empty() => {
            vec![problem.code.name().to_owned()]
        }
        Err(ApiError::Problem(problem)) => problem
            .errors
            .iter()
            .map(|wrong| match &wrong.place {
                Place::Pointer(pointer) => format!("{pointer} {}", wrong.code.name()),
                other => panic!("{other:?}"),
            })
            .collect(),
        Err(other) => panic!("{other:?}"),
    }
}

fn amount(json: &str) -> Option<u128> {
    let body = format!("{{\"amount\":{json}}}");
    read_object(body.as_bytes(), |fields| fields.amount("amount"))
        .ok()??
        .minor("amount", 2)
        .ok()
}

#[test]
fn an_amount_is_text_with_a_point() {
    assert_eq!(amount("\"12.5\""), Some(1250));
    assert_eq!(amount("\"12.0000\""), Some(1200));
    assert_eq!(amount("\"0\""), Some(0));
    for bad in [
        "\"1250\"",
        "1250",
        "\"1.500\"",
        "-1",
        "1.0",
        "1e3",
        "\"\"",
        "\"-1\"",
        "\"1.505\"",
        "\"1.\"",
        "\".5\"",
        "\"1,5\"",
        "\"available\"",
        "\"340282366920938463463374607431768211455.0\"",
        "\" 1\"",
        "\"0x1\"",
        "\"340282366920938463463374607431768211456\"",
        "null",
        "{}",
    ] {
        assert_eq!(amount(bad), None, "{bad}");
    }
}

#[test]
fn minor_units_are_digits_in_a_field_of_their_own() {
    let minor = |fields: &str| {
        let body = format!("{{{fields}}}");
        let sent = read_object(body.as_bytes(), |fields| fields.amount("amount"));
        sent.ok()??.minor("amount", 2).ok()
    };
    let largest = format!(r#""amount_minor":"{}""#, u128::MAX);
    assert_eq!(minor(&largest), Some(u128::MAX));
    for bad in [
        r#""amount_minor":12"#,
        r#""amount_minor":"12.0""#,
        r#""amount_minor":null"#,
        r#""amount_minor":"12","amount":"0.12""#,
    ] {
        assert_eq!(minor(bad), None, "{bad}");
    }
}

#[test]
fn a_wrong_amount_is_refused_with_the_right_way_to_write_it() {
    for (json, expected) in [
        ("12.50", "in a string, such as \"12.50\""),
        ("\"12,50\"", "in a string, such as \"12.50\""),
        ("\"-5\"", "swap the accounts instead"),
        ("12", r#"write "12.0", or "amount_minor": "12""#),
        ("true", "not a boolean"),
        ("null", "must not be null"),
    ] {
        let body = format!("{{\"amount\":{json}}}");
        let refused = read_object(body.as_bytes(), |fields| fields.amount("amount"));
        let Err(ApiError::Problem(problem)) = refused else {
            panic!("{json} was taken")
        };
        assert!(problem.detail.contains(expected), "{}", problem.detail);
    }
}

#[test]
fn null_stands_for_an_absent_field_and_for_no_other() {
    let body = br#"{"code":null,"linked":null,"limits":null,"metadata":null,"to":null}"#;
    let read = read_object(body, |fields| {
        let read = (
            fields.optional_integer("code", u32::MAX),
            fields.flag("linked"),
            fields.node("to"),
        );
        let limits = fields.object("limits", |limits| limits.flag("a"));
        let metadata = fields.metadata("metadata", |_, _| Ok(()));
        (read, limits, metadata.into_owned())
    });
    assert_eq!(read.unwrap(), ((0, false, None), false, String::new()));
    let found = problems(r#"{"id":null,"other":null}"#, |fields| fields.id("id"));
    assert_eq!(found, ["/id invalid_value", "/other unknown_field"]);
}

#[test]
fn a_byte_order_mark_before_json_is_skipped() {
    assert_eq!(problems("\u{feff}{}", |_| ()), [""; 0]);
    let pairs = read_list("\u{feff}{\"a\":[]}".as_bytes(), "a", |_| ()).unwrap();
    assert_eq!(pairs.len(), 1);
}

#[test]
fn every_problem_of_a_body_is_listed_with_its_pointer() {
    let body = r#"{"id":"-bad","amount":1.5,"code":"7","linked":1,"extra":1,"a/b~c":2,"code":8}"#;
    let found = problems(body, |fields| {
        fields.id("id");
        fields.id("debit_account");
        fields.amount("amount");
        fields.optional_integer("code", u32::MAX);
        fields.flag("linked");
    });
    assert_eq!(
        found[..5],
        [
            "/id invalid_value",
            "/debit_account missing_field",
            "/amount invalid_value",
            "/code invalid_value",
            "/linked invalid_value",
        ]
    );
    let mut rest = found[5..].to_vec();
    rest.sort();
    assert_eq!(
        rest,
        [
            "/a~1b~0c unknown_field",
            "/code duplicate_field",
            "/extra unknown_field"
        ]
    );
}

#[test]
fn trailing_data_bad_syntax_and_bad_utf8_are_malformed() {
    for body in [
        "{} x",
        "{}{}",
        "{",
        "",
        "{\"a\":}",
        "{'a':1}",
        "[1,]",
        "{}\u{feff}",
    ] {
        assert_eq!(problems(body, |_| ()), ["malformed_json"], "{body:?}");
    }
    assert!(read_object(b"{\"a\":\"\xff\"}", |fields| fields.id("a").into_owned()).is_err());
    let deep = format!("{}{}", "[".repeat(1000), "]".repeat(1000));
    assert_eq!(problems(&deep, |_| ()), ["malformed_json"]);
    assert_eq!(problems("[]", |_| ()), [" invalid_value"]);
}

#[test]
fn metadata_becomes_canonical() {
    let read = |body: &str| {
        read_object(body.as_bytes(), |f| {
            f.metadata("m", |_, _| Ok(())).into_owned()
        })
        .map_err(|_| "refused")
    };
    assert_eq!(
        read(r#"{"m":{"b":"2", "a":"\u0031"}}"#),
        Ok(r#"{"a":"1","b":"2"}"#.to_owned())
    );
    assert_eq!(read(r#"{"m":{}}"#), Ok(String::new()));
    assert_eq!(read("{}"), Ok(String::new()));
    let long = "x".repeat(METADATA_KEY_LEN_MAX + 1);
    let many: Vec<_> = (0..=METADATA_PAIRS_MAX)
        .map(|i| format!("\"{i}\":\"\""))
        .collect();
    for bad in [
        r#"{"m":{"a":"1","a":"2"}}"#.to_owned(),
        r#"{"m":{"a":1}}"#.to_owned(),
        r#"{"m":{"":"1"}}"#.to_owned(),
        r#"{"m":[]}"#.to_owned(),
        format!("{{\"m\":{{\"{long}\":\"1\"}}}}"),
        format!(
            "{{\"m\":{{\"a\":\"{}\"}}}}",
            "x".repeat(METADATA_VALUE_LEN_MAX + 1)
        ),
        format!("{{\"m\":{{{}}}}}", many.join(",")),
    ] {
        assert_eq!(read(&bad), Err("refused"), "{bad}");
    }
    let change = |body: &str| {
        let read = read_object(body.as_bytes(), |f| {
            f.metadata_changes("m", |_, _| Ok(())).into_owned()
        });
        read.map_err(|_| "refused")
    };
    let removal = r#"{"m":{"b":null,"a":"1"}}"#;
    assert_eq!(change(removal), Ok(r#"{"a":"1","b":null}"#.to_owned()));
    assert_eq!(read(removal), Err("refused"));
}

#[test]
fn objects_and_lists_of_objects_carry_their_place() {
    let body = r#"{"limits":{"x":true},"members":[{"id":1},{"id":"2"},3]}"#;
    let found = problems(body, |fields| {
        fields.object("limits", |limits| limits.flag("a"));
        fields.objects("members", true, None, |member| member.integer("id", 9));
    });
    assert_eq!(
        found,
        [
            "/limits/x unknown_field",
            "/members/1/id invalid_value",
            "/members/2 invalid_value"
        ]
    );
}

#[test]
fn a_list_is_read_object_by_object() {
    let body = br#"{"transfers":[{"id":"a"},7,{"id":"b","z":1}],"other":true}"#;
    let mut seen = Vec::new();
    let pairs = read_list(body, "transfers", |element| {
        seen.push(match element {
            Value::Object(pairs) => Ok(pairs.len()),
            other => Err(other.kind()),
        });
    });
    assert_eq!(seen, [Ok(1), Err("an integer"), Ok(2)]);
    let list = ("transfers".into(), Value::List(Vec::new()));
    assert_eq!(pairs.unwrap(), [list, ("other".into(), Value::Bool(true))]);

    let wrong = read_list(br#"{"transfers":"x"}"#, "transfers", |_| ()).unwrap();
    assert_eq!(wrong[0].1.kind(), "a string");
    assert!(read_list(b"[]", "transfers", |_| ()).is_err());
}

#[test]
fn elements_of_lists_carry_their_place() {
    let found = problems(r#"{"scopes":["a",1],"nodes":[1,"2"]}"#, |fields| {
        fields.texts("scopes", |_| Ok(()));
        fields.two_nodes("nodes");
    });
    let expected = ["/scopes/1", "/nodes/1", "/nodes"];
    assert_eq!(
        found,
        expected.map(|place| format!("{place} invalid_value"))
    );
    let empty = problems(r#"{"scopes":[]}"#, |fields| {
        fields.texts("scopes", |_| Ok(()))
    });
    assert_eq!(empty, ["/scopes invalid_value"]);
}
