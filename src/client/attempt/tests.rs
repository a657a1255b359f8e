use Event::{Busy, Done, Forbidden, Full, Lost, No, NotSent, TimedOut, Unreadable};
use bytes::Bytes;

use crate::pool::SendError;

use super::*;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Event {
    Done,
    /// The state refused the request.
    No,
    /// The state refused the request, but not for ever.
    Frozen,
    /// A node could not parse the request.
    Unreadable,
    Busy,
    Full,
    /// A proxy refused the request.
    Forbidden,
    NotSent,
    Lost,
    TimedOut,
}

const ALL: [Event; 9] = [
    Done, No, Unreadable, Busy, Full, Forbidden, NotSent, Lost, TimedOut,
];

fn attempt(ask: &Ask, event: Event) -> Attempt {
    let sent = match event {
        Done => Ok(Response::builder()
            .header(OF_A_NODE, "1")
            .body(Content::Whole(Bytes::new()))
            .unwrap()),
        No => Ok(refusal(422, "exceeds_credits", "not_applied", Some("7"))),
        Event::Frozen => Ok(refusal(422, "account_frozen", "not_applied", Some("7"))),
        Unreadable => Ok(refusal(400, "unknown_field", "not_applied", None)),
        Busy => Ok(refusal(503, "no_leader", "not_applied", None)),
        Full => Ok(refusal(
            429,
            "idempotency_keys_full",
            "not_applied",
            Some("7"),
        )),
        Forbidden => Ok(page(403)),
        NotSent => Err(SendError::NotSent("x".into())),
        Lost => Err(SendError::NoAnswer("x".into())),
        TimedOut => Ok(refusal(504, "commit_timeout", "unknown", None)),
    };
    judge(ask, "a:1", sent.map_err(SendError::into))
}

fn by_key() -> Ask {
    Ask::put(
        "/v1/kv/a",
        Bytes::new(),
        Repeat::ByKey(Key::Made("k".into())),
    )
}

fn by_given_key() -> Ask {
    let key = Key::Given("k".into());
    Ask::put("/v1/kv/a", Bytes::new(), Repeat::ByKey(key))
}

/// Returns one character per event: `+` applied, `-` certainly not applied, `?` unknown, `.` retry, `!` retry
/// without a key.
fn told(ask: &Ask, events: &[Event]) -> String {
    let mut fate = Fate::new(2);
    let mut told = String::new();
    for event in events {
        match fate.add(ask, attempt(ask, *event)) {
            Step::Again => told.push('.'),
            Step::WithoutKey => told.push('!'),
            Step::Over(Ok(_)) => return told + "+",
            Step::Over(Err(error)) => return told + if error.is_certain() { "-" } else { "?" },
        }
    }
    told + if fate.end(ask).is_certain() { "-" } else { "?" }
}

#[test]
fn the_weakest_attempt_counts_until_there_is_proof() {
    let ask = by_key();
    for (events, expected) in [
        (&[Done][..], "+"),
        (&[No], "-"),
        (&[Busy, NotSent], "..-"),
        (&[Lost, Done], ".+"),
        (&[Lost, No], ".-"),
        (&[Lost, Unreadable], ".?"),
        (&[Unreadable], "-"),
        (&[Lost, Busy, NotSent], "...?"),
        (&[TimedOut, Busy], "..?"),
        (&[Busy, TimedOut], "..?"),
        (&[Forbidden, Busy, Forbidden, NotSent, Forbidden], "....-"),
        (&[Lost, Forbidden, Forbidden], "...?"),
        (&[Full], "!-"),
        (&[Lost, Full], "..?"),
    ] {
        assert_eq!(told(&ask, events), expected, "{events:?}");
    }
}

#[test]
fn a_key_of_the_callers_is_never_left_out() {
    let ask = by_given_key();
    assert_eq!(told(&ask, &[Full, Full]), "..-");
    assert_eq!(told(&ask, &[Full, Done]), ".+");
}

#[test]
fn a_request_that_must_not_be_repeated_ends_at_the_first_doubt() {
    let ask = by_key().without_key();
    assert_eq!(told(&ask, &[Busy, NotSent, Lost, Done]), "..?");
    assert_eq!(told(&ask, &[Busy, Done]), ".+");
}

#[test]
fn no_sequence_of_attempts_is_certain_after_a_doubt_without_proof() {
    let ask = by_key();
    let all = ALL.iter();
    for (first, second, third) in all
        .clone()
        .flat_map(|a| ALL.iter().map(move |b| (a, b)))
        .flat_map(|(a, b)| ALL.iter().map(move |c| (*a, *b, *c)))
    {
        let events = [first, second, third];
        let told = told(&ask, &events);
        let heard = &events[..told.trim_end_matches('!').len().min(3)];
        let doubt = heard.iter().any(|event| [Lost, TimedOut].contains(event));
        let proof = heard.iter().any(|event| [Done, No].contains(event));
        if doubt && !proof {
            assert!(told.ends_with('?'), "{events:?} was told as {told}");
        }
        if !doubt {
            assert!(!told.ends_with('?'), "{events:?} was told as {told}");
        }
    }
}

#[test]
fn a_node_that_does_not_answer_hides_no_answer() {
    let ask = by_key();
    for (answer, reason) in [(Busy, "no_leader"), (Forbidden, "http_403")] {
        let mut fate = Fate::new(3);
        for event in [NotSent, answer, NotSent] {
            assert!(matches!(fate.add(&ask, attempt(&ask, event)), Step::Again));
        }
        assert_eq!(fate.end(&ask).code(), Some(reason));
    }
}

#[test]
fn an_unknown_outcome_names_the_key_to_ask_again_with() {
    let mut fate = Fate::default();
    let ask = by_key();
    assert!(matches!(fate.add(&ask, attempt(&ask, Lost)), Step::Again));
    let Error::Unknown(unknown) = fate.end(&ask) else {
        panic!("certain")
    };
    assert_eq!(unknown.idempotency_key.as_deref(), Some("k"));
    assert_eq!(unknown.attempts, 1);
}

/// Builds an answer that does not come from a node.
fn page(status: u16) -> Response<Content> {
    let page = Content::Whole(Bytes::from_static(b"<h1>Hello</h1>"));
    Response::builder().status(status).body(page).unwrap()
}

/// Builds a node's answer with this outcome.
fn refusal(status: u16, code: &str, outcome: &str, index: Option<&str>) -> Response<Content> {
    let body = serde_json::json!({
        "status": status, "code": code, "detail": "x", "outcome": outcome,
        "retryable": matches!(status, 408 | 429 | 500..), "index": index,
        "final": code == "exceeds_credits",
    });
    Response::builder()
        .status(status)
        .header("retry-after", "2")
        .body(Content::Whole(body.to_string().into()))
        .unwrap()
}

fn write() -> Ask {
    Ask::post("/v1/transfers", &(), Repeat::ById)
}

#[test]
fn an_answer_is_judged_by_its_outcome() {
    let judged = |status, outcome| judge(&write(), "a:1", Ok(refusal(status, "x", outcome, None)));
    assert!(matches!(judged(422, "not_applied"), Attempt::Refused(_)));
    let unnamed = refusal(421, "wrong_host", "not_applied", None);
    let unnamed = judge(&write(), "a:1", Ok(unnamed));
    assert!(matches!(unnamed, Attempt::Refused(_)));
    for busy in [408, 421, 429, 500, 503, 504] {
        let Attempt::NotNow(why) = judged(busy, "not_applied") else {
            panic!("{busy}")
        };
        assert_eq!(why.rest, Some(Duration::from_secs(2)));
        assert_eq!(why.problem.unwrap().status, busy);
    }
    for doubtful in [408, 422, 500, 503, 504] {
        for outcome in ["unknown", "", "something new"] {
            let judged = judged(doubtful, outcome);
            assert!(matches!(judged, Attempt::Doubtful { .. }), "{doubtful}");
        }
    }
}

#[test]
fn a_write_without_a_nodes_word_is_doubtful_and_a_read_is_not() {
    let lost = || Err(SendError::NoAnswer("cut".into()).into());
    for sent in [lost, || Ok(page(502)), || Ok(page(200))] {
        let judged = judge(&write(), "a:1", sent());
        assert!(matches!(judged, Attempt::Doubtful { .. }));
        let read = Ask::get("/v1/kv/a");
        assert!(matches!(judge(&read, "a:1", sent()), Attempt::NotNow(_)));
    }
    let unsent = Err(SendError::NotSent("refused".into()).into());
    let judged = judge(&write(), "a:1", unsent);
    assert!(matches!(judged, Attempt::NotNow(_)));
}

#[test]
fn a_clear_refusal_of_a_proxy_is_certain_and_a_failure_is_not() {
    let judged = |ask: &Ask, status: u16| judge(ask, "a:1", Ok(page(status)));
    let once = Ask::delete("/v1/kv/a", Repeat::Never);
    for (status, repeatable, other) in [
        (400, true, true),
        (401, true, true),
        (403, true, true),
        (413, true, true),
        (429, true, true),
        (404, true, false),
        (412, true, false),
        (408, false, false),
        (499, false, false),
        (502, false, false),
        (504, false, false),
    ] {
        for (ask, certain) in [(&write(), repeatable), (&once, other)] {
            let judged = judged(ask, status);
            let is_certain = matches!(judged, Attempt::NotNow(_));
            assert_eq!(is_certain, certain, "{status}: {judged:?}");
        }
    }
    let Attempt::NotNow(why) = judged(&once, 413) else {
        panic!("in doubt")
    };
    assert_eq!(why.refusal().unwrap().code, "http_413");
}

#[test]
fn another_program_that_knows_no_such_path_has_not_applied_a_write() {
    let absent = || Ok(page(404));
    let Attempt::NotNow(why) = judge(&write(), "a:1", absent()) else {
        panic!("in doubt")
    };
    assert!(why.why.starts_with("http://a:1 is not a client port"));
    // A proxy may have sent the request twice: the first copy removed the key, and the second did not find it.
    let once = Ask::delete("/v1/kv/a", Repeat::Never);
    let judged = judge(&once, "a:1", absent());
    assert!(matches!(judged, Attempt::Doubtful { .. }));
}

#[test]
fn only_a_final_refusal_settles_an_earlier_attempt() {
    let by_id = Ask::post("/v1/transfers", &(), Repeat::ById);
    assert_eq!(told(&by_id, &[Busy, Event::Frozen]), ".-");
    assert_eq!(told(&by_id, &[Lost, Event::Frozen]), ".?");
    assert_eq!(told(&by_key(), &[Lost, Event::Frozen]), ".?");
}
