use super::*;
use axum::http::Method;
use quorate_machine::KEY_LEN_MAX;

use crate::core::request::tests::call;

#[test]
fn a_key_is_a_decoded_path_of_bounded_length() {
    let of = |path: &str| {
        KeyForm::Text
            .key_after(&call(Method::GET, path, &[], ""), KV)
            .map(std::borrow::Cow::into_owned)
            .ok()
    };
    assert_eq!(
        of("/v1/kv/a/b%2Fc%20%C3%A9//"),
        Some("a/b/c \u{e9}//".into())
    );
    assert_eq!(of(&format!("/v1/kv/{}", "k".repeat(KEY_LEN_MAX + 1))), None);
    assert_eq!(of("/v1/kv/%ff"), None);
}

const AT: ModIndex = ModIndex {
    index: 40,
    command: 2,
};

#[test]
fn conditions_of_writes_come_from_headers() {
    let of = |headers: &[(&str, &str)]| {
        let call = call(Method::PUT, "/v1/kv/a", headers, "");
        write_condition(&call, call.params(&[]), "PUT")
            .map(|(expect, _)| expect)
            .ok()
    };
    assert_eq!(of(&[]), Some(Expect::Any));
    assert_eq!(of(&[("if-match", "*")]), Some(Expect::Present));
    assert_eq!(of(&[("if-match", "\"40.2\"")]), Some(Expect::At(AT)));
    assert_eq!(of(&[("if-match", "\"40.2-json\"")]), Some(Expect::At(AT)));
    assert_eq!(of(&[("if-none-match", "*")]), Some(Expect::Absent));
    assert_eq!(of(&[("if-none-match", "\"40.2\"")]), None);
    assert_eq!(of(&[("if-match", "*"), ("if-none-match", "*")]), None);
    assert_eq!(
        of(&[("if-match", "\"1.0\""), ("if-match", "\"2.0\"")]),
        None
    );
    for bad in [
        "40.2",
        "W/\"40.2\"",
        "\"040.2\"",
        "\"+40.2\"",
        "\"40\"",
        "\"*\"",
        "\"1.0\", \"2.0\"",
        "",
        "\"",
    ] {
        assert_eq!(of(&[("if-match", bad)]), None, "{bad}");
    }
}

#[test]
fn a_weak_tag_cannot_guard_a_write_and_the_refusal_says_why() {
    let headers = [("if-match", "W/\"40.2\"")];
    let call = call(Method::PUT, "/v1/kv/a", &headers, "");
    let Err(ApiError::Problem(problem)) = write_condition(&call, call.params(&[]), "PUT") else {
        panic!("it was taken")
    };
    assert!(problem.detail.contains("compress"), "{}", problem.detail);
}

#[test]
fn a_read_compares_weakly_and_ignores_what_is_no_tag_of_this_store() {
    let of = |headers: &[(&str, &str)], is_json: bool| {
        let call = call(Method::GET, "/v1/kv/a", headers, "");
        read_condition(&call.headers, AT, &etag(AT, is_json))
    };
    for known in [
        "\"40.2\"",
        "W/\"40.2\"",
        "\"a,b\" , \"40.2\"",
        "\"1.0\",W/\"40.2\"",
        "*",
    ] {
        let headers = [("if-none-match", known)];
        assert_eq!(of(&headers, false), ReadCondition::NotModified, "{known}");
    }
    for unknown in ["\"40.1\"", "\"40.2-json\"", "40.2", "\"abc\"", ""] {
        let headers = [("if-none-match", unknown)];
        assert_eq!(of(&headers, false), ReadCondition::Holds, "{unknown}");
    }
    let json = [("if-none-match", "\"40.2-json\"")];
    assert_eq!(of(&json, true), ReadCondition::NotModified);
    for (tag, result) in [
        ("*", ReadCondition::Holds),
        ("\"1.0\", \"40.2\"", ReadCondition::Holds),
        ("W/\"40.2\"", ReadCondition::Fails),
        ("\"40.1\"", ReadCondition::Fails),
    ] {
        assert_eq!(of(&[("if-match", tag)], false), result, "{tag}");
    }
}
