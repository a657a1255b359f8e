use super::*;
use axum::http::{HeaderName, HeaderValue, Method};

use crate::core::limits::Repeat;

/// Creates a request as the service does.
pub fn call(method: Method, uri: &str, headers: &[(&str, &str)], body: &str) -> ClientRequest {
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        let name: HeaderName = name.parse().unwrap();
        let value = HeaderValue::from_bytes(value.as_bytes()).unwrap();
        map.append(name, value);
    }
    let request_id = "test".to_owned();
    ClientRequest {
        body: Bytes::copy_from_slice(body.as_bytes()),
        caller: Caller::unchecked(),
        ..ClientRequest::new(
            method,
            uri.parse().unwrap(),
            map,
            request_id,
            &Limits::default(),
        )
    }
}

/// Creates a request that reached a route with this effect of a second copy.
pub fn routed(
    method: Method,
    uri: &str,
    headers: &[(&str, &str)],
    repeat: Repeat,
) -> ClientRequest {
    ClientRequest {
        route: Some(Matched {
            place: 0,
            rules: Rules::write(Need::Nothing, repeat),
        }),
        ..call(method, uri, headers, "{}")
    }
}

fn codes(problems: Problems) -> Vec<&'static str> {
    match problems.finish() {
        Ok(()) => Vec::new(),
        Err(ApiError::Problem(problem)) => problem.errors.iter().map(|e| e.code.name()).collect(),
        Err(other) => panic!("{other:?}"),
    }
}

#[test]
fn unknown_and_duplicate_parameters_are_problems() {
    let call = call(Method::GET, "/v1/x?a=1&b=2&a=3&c=%zz", &[], "");
    let params = call.params(&["a"]);
    assert_eq!(params.get("a").as_deref(), Some("1"));
    let found = codes(params.problems);
    assert_eq!(
        found,
        ["unknown_parameter", "duplicate_parameter", "invalid_value"]
    );
}

#[test]
fn a_header_that_makes_no_sense_is_refused_though_the_parameter_wins() {
    let of = |header: &str| {
        let headers = [("quorate-consistency", header)];
        let call = call(Method::GET, "/v1/x?consistency=lease", &headers, "");
        let mut params = call.params(&["consistency"]);
        let level = call.level(&mut params);
        (level, codes(params.problems))
    };
    assert_eq!(of("follower"), (Some(ReadLevel::Lease), Vec::new()));
    assert_eq!(of("weak").1, ["invalid_value"]);
}

#[test]
fn every_alias_of_a_level_works_and_nothing_else() {
    for (text, level) in [
        ("leader", ReadLevel::Leader),
        ("linearizable", ReadLevel::Leader),
        ("lease", ReadLevel::Lease),
        ("follower", ReadLevel::Follower),
        ("follower-stale", ReadLevel::Follower),
        ("stale", ReadLevel::Follower),
    ] {
        assert_eq!(parse_level(text), Some(level));
        assert!(LEVELS.contains(&text));
    }
    let call = call(Method::GET, "/v1/x?consistency=Leader", &[], "");
    let mut params = call.params(&["consistency"]);
    call.level(&mut params);
    assert_eq!(codes(params.problems), ["invalid_value"]);
}

#[test]
fn the_consistency_parameter_wins_over_the_header() {
    let headers = [(CONSISTENCY_HEADER, "lease")];
    let call = call(Method::GET, "/v1/x?consistency=stale", &headers, "");
    let mut params = call.params(&["consistency"]);
    assert_eq!(call.level(&mut params), Some(ReadLevel::Follower));
    let mut without = Params::parse("", &[]);
    assert_eq!(call.level(&mut without), Some(ReadLevel::Lease));
}

#[test]
fn the_shorter_timeout_counts() {
    for (query, header, expected) in [
        ("timeout=2s", "500ms", 500),
        ("timeout=200ms", "5s", 200),
        ("", "1m", 60_000),
        // More than timeout_max.
        ("timeout=2h", "", 60_000),
        ("timeout=2h", "2m", 60_000),
    ] {
        let uri = format!("/v1/x?{query}");
        let header = (!header.is_empty()).then_some((TIMEOUT_HEADER, header));
        let call = call(Method::GET, &uri, header.as_slice(), "");
        let mut params = call.params(&["timeout"]);
        let deadline = call.deadline(&mut params);
        assert_eq!(deadline - call.received, Duration::from_millis(expected));
        assert!(params.problems.is_empty());
    }
}

#[test]
fn a_duration_is_digits_and_a_unit() {
    assert_eq!(parse_duration("500ms"), Some(Duration::from_millis(500)));
    assert_eq!(parse_duration("1h"), Some(Duration::from_secs(3600)));
    for bad in [
        "",
        "5",
        "s",
        "-1s",
        "1.5s",
        "1 s",
        "5S",
        "99999999999999999999s",
        "1h1m",
    ] {
        assert_eq!(parse_duration(bad), None, "{bad:?}");
    }
    for bad in ["0s", "x"] {
        let mut problems = Problems::default();
        checked_timeout(bad, || Place::Header("t"), &mut problems);
        assert!(!problems.is_empty(), "{bad:?}");
    }
}

#[test]
fn paths_and_queries_are_decoded_once_and_must_be_utf8() {
    assert_eq!(decode("a%2Fb+c", Plus::Literal).unwrap(), "a/b+c");
    assert_eq!(decode("a%2fb+c", Plus::Space).unwrap(), "a/b c");
    assert_eq!(decode("%2541", Plus::Literal).unwrap(), "%41");
    assert!(decode("%", Plus::Literal).is_err());
    assert!(decode("%f", Plus::Literal).is_err());
    assert!(decode("%ff", Plus::Literal).is_err());
}

#[test]
fn the_id_in_a_path_is_checked() {
    let good = call(Method::GET, "/v1/accounts/a%3Ab/transfers", &[], "");
    assert_eq!(good.path_id("/v1/accounts/").unwrap(), "a:b");
    let bad = call(Method::GET, "/v1/accounts/%20", &[], "");
    assert!(bad.path_id("/v1/accounts/").is_err());
}

#[test]
fn a_body_must_be_declared_as_json() {
    for (declared, good) in [
        ("application/json", true),
        ("Application/JSON; charset=utf-8", true),
        ("text/plain", false),
        ("application/jsonx", false),
    ] {
        let call = call(Method::POST, "/v1/x", &[("content-type", declared)], "{}");
        assert_eq!(call.expect_json().is_ok(), good, "{declared}");
    }
    assert!(
        call(Method::POST, "/v1/x", &[], "{}")
            .expect_json()
            .is_err()
    );
}

#[test]
fn only_nodes_can_name_the_user_of_a_request() {
    let user = Some(Owner::User("eve".to_owned()));
    let node = Some(Owner::Node(3));
    let (token, named) = (("authorization", "bearer t"), (SENDER_HEADER, "user admin"));
    let forwarded = ("quorate-forwarded", "1");
    let basic = ("authorization", "Basic eA==");
    for (certificate, headers, expected) in [
        (&None, vec![], Credential::Missing),
        (&None, vec![named, forwarded], Credential::Missing),
        (&None, vec![token], Credential::Token("t")),
        (&None, vec![token, token], Credential::Invalid),
        (&None, vec![basic], Credential::Invalid),
        (&user, vec![named, forwarded], Credential::User("eve")),
        (&user, vec![token], Credential::Token("t")),
        (&node, vec![], Credential::Node(3)),
        (&node, vec![forwarded], Credential::Missing),
        (&node, vec![named, forwarded], Credential::User("admin")),
        (&node, vec![token, forwarded], Credential::Token("t")),
    ] {
        let mut call = call(Method::GET, "/", &headers, "");
        call.certificate = certificate.clone();
        assert_eq!(call.credential(), expected, "{certificate:?} {headers:?}");
    }
}

#[test]
fn a_node_replaces_the_name_that_a_client_sends() {
    let mut sent = call(Method::GET, "/", &[(SENDER_HEADER, "user admin")], "");
    let mut headers = sent.headers.clone();
    sent.pass_credential(&mut headers);
    assert!(!headers.contains_key(SENDER_HEADER));
    sent.certificate = Some(Owner::User("eve".to_owned()));
    sent.pass_credential(&mut headers);
    assert_eq!(headers[SENDER_HEADER], "user eve");
    sent.certificate = Some(Owner::Node(3));
    sent.headers.clear();
    sent.pass_credential(&mut headers);
    assert_eq!(headers[SENDER_HEADER], "node 3");
    let mut passed = call(Method::GET, "/", &[("quorate-forwarded", "1")], "");
    passed.headers.extend(headers);
    passed.certificate = Some(Owner::Node(2));
    assert_eq!(passed.credential(), Credential::Node(3));
}

fn chosen(accept: &str) -> Option<&'static str> {
    let mut headers = HeaderMap::new();
    headers.insert(header::ACCEPT, accept.parse().unwrap());
    choose_media(&headers, &[BYTES, JSON]).ok()
}

#[test]
fn the_type_a_client_likes_best_is_chosen() {
    for (accept, media) in [
        ("*/*", BYTES),
        ("application/*", BYTES),
        ("application/json", JSON),
        ("Application/JSON; charset=utf-8", JSON),
        ("application/json, */*", JSON),
        ("application/json;q=0.5, */*;q=0.4", JSON),
        ("application/json;q=0.5, */*", BYTES),
        ("text/html, application/xml;q=0.9, */*;q=0.8", BYTES),
        ("application/octet-stream;q=0, */*", JSON),
        ("nonsense, application/json", JSON),
        ("application/json;q=.5, */*;q=0.49999", JSON),
    ] {
        assert_eq!(chosen(accept), Some(media), "{accept}");
    }
    assert_eq!(
        choose_media(&HeaderMap::new(), &[BYTES, JSON]).unwrap(),
        BYTES
    );
}

#[test]
fn a_part_that_cannot_be_read_refuses_nothing() {
    for accept in [
        // Sent by Java's HttpURLConnection.
        "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2",
        "application/json;q=2",
        "image/png, nonsense",
        "json",
        "",
        ",",
    ] {
        assert_eq!(chosen(accept), Some(BYTES), "{accept}");
    }
    let mut headers = HeaderMap::new();
    let latin = HeaderValue::from_bytes(b"\xe9").unwrap();
    headers.insert(header::ACCEPT, latin);
    assert_eq!(choose_media(&headers, &[BYTES, JSON]).unwrap(), BYTES);
}

#[test]
fn a_client_that_accepts_nothing_we_make_is_told_what_there_is() {
    for accept in ["text/html", "application/json;q=0", "application/json;q=.0"] {
        assert_eq!(chosen(accept), None, "{accept}");
    }
    let mut headers = HeaderMap::new();
    headers.insert(header::ACCEPT, "text/html".parse().unwrap());
    let Err(ApiError::Problem(problem)) = choose_media(&headers, &[BYTES, JSON]) else {
        panic!("chosen")
    };
    assert_eq!(problem.code, Code::NotAcceptable);
    assert_eq!(problem.extra["available"][1], JSON);
}

#[test]
fn a_second_copy_is_safe_by_id_by_key_or_by_state() {
    let is_safe = |repeat, headers: &[(&str, &str)]| {
        routed(Method::PUT, "/v1/x", headers, repeat).is_retry_safe()
    };
    let key = [("idempotency-key", "k")];
    for repeat in [Repeat::ById, Repeat::ByState] {
        assert!(is_safe(repeat, &[]), "{repeat:?}");
    }
    assert!(!is_safe(Repeat::ByKey, &[]));
    assert!(is_safe(Repeat::ByKey, &key));
    assert!(!is_safe(Repeat::Never, &key), "it knows no keys");
}
