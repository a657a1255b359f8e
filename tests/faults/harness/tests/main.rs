//! The parts of the harness whose errors could hide a fault of the product: how answers are understood, how an exported log is
//! translated, and what a run counts.

mod ledger;

use quorate_checkers::history::export::translate;
use quorate_checkers::history::{Answer, Call, Level, Membership};
use quorate_fault_harness::api::{Asked, Said, said};
use quorate_fault_harness::collectors::{Piece, holes};
use quorate_fault_harness::mutants;
use quorate_fault_harness::operator::membership;
use quorate_test_support::http::Response;
use serde_json::json;

fn asked(call: Call, level: Option<Level>) -> Asked {
    Asked {
        op: call.is_write().then(|| "c1-1".to_owned()),
        call,
        key: Some("r1".to_owned()),
        level,
        tag: None,
        min_index: None,
        session: None,
        max_staleness: None,
    }
}

fn response(status: u16, headers: &[(&str, &str)], body: &str) -> Response {
    let header = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    Response {
        status,
        headers: headers.iter().map(header).collect(),
        body: body.as_bytes().to_vec(),
    }
}

#[test]
fn only_a_body_that_says_so_makes_an_answer_certain() {
    let write = asked(Call::Write(1), None);
    let cases = [
        (503, r#"{"code":"no_leader","outcome":"not_applied"}"#, true),
        (
            429,
            r#"{"code":"overloaded","outcome":"not_applied"}"#,
            true,
        ),
        (
            504,
            r#"{"code":"commit_timeout","outcome":"unknown"}"#,
            false,
        ),
        (500, r#"{"code":"internal","outcome":"unknown"}"#, false),
        (503, "", false),
        (502, "<html>", false),
    ];
    for (status, body, is_certain) in cases {
        let said = said(&write, &response(status, &[], body));
        let expected = match is_certain {
            true => matches!(said, Said::NotApplied(_)),
            false => matches!(said, Said::Unknown(_)),
        };
        assert!(expected, "{status} {body}: {said:?}");
    }
}

#[test]
fn an_absent_register_is_a_value_with_its_index() {
    let read = asked(Call::Read, Some(Level::Leader));
    let body = r#"{"code":"key_not_found","index":"17"}"#;
    let Said::Done(told) = said(&read, &response(404, &[], body)) else {
        panic!("an absent key is an answer");
    };
    assert_eq!(told.answer, Answer::Register(None));
    assert_eq!(told.index, Some(17));
    let headers = [
        ("quorate-index", "18"),
        ("quorate-staleness", "12ms"),
        ("consistency-effective", "lease"),
        ("etag", "\"18.0\""),
    ];
    let Said::Done(told) = said(&read, &response(200, &headers, "5")) else {
        panic!("a value is an answer");
    };
    assert_eq!(told.answer, Answer::Register(Some(5)));
    assert_eq!((told.index, told.staleness), (Some(18), Some(12_000_000)));
    assert_eq!(told.reached, Some(Level::Lease));
}

#[test]
fn an_answer_that_no_correct_node_gives_is_told_apart() {
    let cases = [
        (asked(Call::Read, Some(Level::Lease)), 200, "no number"),
        (
            asked(Call::Write(1), None),
            422,
            r#"{"code":"idempotency_key_reused"}"#,
        ),
        (
            asked(Call::Write(1), None),
            412,
            r#"{"code":"precondition_failed"}"#,
        ),
        (
            asked(Call::Cas(None, 1), None),
            404,
            r#"{"code":"key_not_found"}"#,
        ),
    ];
    for (asked, status, body) in cases {
        let said = said(&asked, &response(status, &[], body));
        assert!(
            matches!(said, Said::Absurd(_)),
            "{asked:?} {status}: {said:?}"
        );
    }
}

const EXPORT: &str = r#"{"index":2,"term":1,"at":"2.0","f":"ledger","key":"bank","value":{"asset":"USD","scale":2},"result":true}
{"index":3,"term":1,"at":"3.0","op":"setup-a0","f":"transfer","key":"setup-a0","value":{"from":"mint","to":"a0","amount":"40","code":1},"result":true}
{"index":4,"term":1,"at":"4.0","op":"c1-1","f":"put","key":"r1","value":"7","result":true}
{"index":5,"term":1,"at":"5.0","op":"c1-2","f":"put","key":"r1","value":"8","expect":"4.0","result":true}
{"index":5,"term":1,"at":"5.1","op":"c2-1","f":"put","key":"r1","value":"9","expect":"absent","result":false,"code":"precondition_failed"}
{"index":6,"term":2,"at":"6.0","op":"c1-2","f":"put","key":"r1","value":"8","expect":"4.0","result":true,"dup":true}
{"index":7,"term":2,"at":"7.0","op":"c3-1","f":"put","key":"s1/12","value":"12","result":true}
{"index":8,"term":2,"at":"8.0","op":"c4-1","f":"transfer","key":"c4-1","value":{"from":"a0","to":"a1","amount":"5","code":1},"result":false}
"#;

#[test]
fn an_export_becomes_what_the_clients_asked() {
    let text = translate(EXPORT).expect("an export");
    let told: Vec<serde_json::Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    let expected = [
        json!({"index":4,"term":1,"op":"c1-1","f":"write","key":"r1","value":7}),
        json!({"index":5,"term":1,"op":"c1-2","f":"cas","key":"r1","value":[7,8],"result":true}),
        json!({"index":5,"term":1,"op":"c2-1","f":"cas","key":"r1","value":[null,9],"result":false}),
        json!({"index":6,"term":2,"op":"c1-2","f":"cas","key":"r1","value":[7,8],"result":true,"dup":true}),
        json!({"index":7,"term":2,"op":"c3-1","f":"add","key":"s1","value":12}),
        json!({"index":8,"term":2,"op":"c4-1","f":"transfer","value":{"from":"a0","to":"a1","amount":5},"result":false}),
    ];
    assert_eq!(told, expected);
}

#[test]
fn an_export_of_what_nobody_asked_is_refused() {
    let strange = [
        EXPORT.replace("\"f\":\"put\"", "\"f\":\"delete\""),
        EXPORT.replace("\"value\":\"12\"", "\"value\":\"x\""),
        EXPORT.replace("\"expect\":\"4.0\"", "\"expect\":\"4.1\""),
        EXPORT.replace("\"term\":1", "\"term\":"),
    ];
    for export in strange {
        assert!(translate(&export).is_err(), "{export}");
    }
    // A write without a condition that was refused shows, and contradicts the model.
    let refused = EXPORT.replace(
        "\"value\":\"7\",\"result\":true",
        "\"value\":\"7\",\"result\":false",
    );
    assert!(translate(&refused).is_err(), "its tag is missing then");
}

#[test]
fn a_hole_between_the_pieces_of_a_log_is_found() {
    let holes = |ranges: &[(u64, u64)], upto: u64| {
        let piece = |(from, upto): &(u64, u64)| Piece {
            from: *from,
            upto: *upto,
            ..Piece::default()
        };
        holes(&ranges.iter().map(piece).collect::<Vec<_>>(), upto)
    };
    assert_eq!(holes(&[(0, 9)], 9), []);
    assert_eq!(holes(&[(5, 12), (0, 4)], 12), []);
    assert_eq!(holes(&[(0, 7), (3, 4), (6, 12)], 12), []);
    assert_eq!(holes(&[(0, 20), (30, 40)], 9), []);
    assert_eq!(holes(&[], 3), [(0, 3)]);
    assert_eq!(holes(&[(1, 9)], 9), [(0, 0)]);
    assert_eq!(holes(&[(0, 4), (6, 9)], 9), [(5, 5)]);
    assert_eq!(holes(&[(0, 4), (6, 9)], 11), [(5, 5), (10, 11)]);
}

#[test]
fn each_injected_bug_has_a_run_that_must_find_it() {
    assert_eq!(mutants::forgotten(), Vec::<&str>::new());
}

#[test]
fn a_change_that_is_half_done_is_no_answer() {
    let member = |id: u64, role: &str| json!({"id": id, "role": role});
    let members = json!([member(1, "voter"), member(2, "learner")]);
    let told = |changing: bool| membership(&json!({"changing": changing, "members": members}));
    let expected = Membership {
        learners: [2].into(),
        ..Membership::of_voters([1])
    };
    assert_eq!(told(false), Some(expected));
    assert_eq!(told(true), None);
    assert_eq!(membership(&json!({"code": "no_leader"})), None);
}
