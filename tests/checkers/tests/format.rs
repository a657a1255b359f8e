//! The formats of histories and applied logs. A file that cannot come from one run is refused, so no checker judges it.

use super::history_builder::history;
use crate::history::History;

const INVOKE: &str =
    r#"{"index":0,"time":5,"process":0,"type":"invoke","f":"write","key":"k","value":1,"op":"a"}"#;
const OK: &str =
    r#"{"index":1,"time":6,"process":0,"type":"ok","f":"write","key":"k","op":"a","log_index":1}"#;

#[test]
fn a_history_that_cannot_have_happened_is_refused_with_its_line() {
    let told = |text: &str| {
        History::parse("h", text)
            .err()
            .map(|error| error.to_string())
    };
    assert_eq!(told(&format!("{INVOKE}\n{OK}\n")), None);
    let cut = told(&format!("{INVOKE}\n{OK}"));
    assert_eq!(
        cut.as_deref(),
        Some("h:2: the last line has no end: the file was cut")
    );
    // A change of the second line, and the complaint about it.
    let second = [
        ("\"f\"", "\"F\"", "h:2: unknown field `F`"),
        (
            "\"index\":1",
            "\"index\":2",
            "h:2: index is 2, the line is number 1 from 0",
        ),
        (
            "\"time\":6",
            "\"time\":4",
            "h:2: time 4 is before the line above, 5",
        ),
        (
            "\"process\":0",
            "\"process\":1",
            "h:2: process 1 ends an operation that it did not begin",
        ),
        (
            "write",
            "read",
            "h:2: process 0 ends read, but it began write of 1 to k",
        ),
        ("\"k\"", "\"j\"", "but it began write of 1 to k"),
        (
            "\"op\":\"a\"",
            "\"op\":\"b\"",
            "the op of the end is not that of the invoke",
        ),
    ];
    // The same for the first line.
    let first = [
        (
            ",\"op\":\"a\"",
            "",
            "h:1: a write without op, its idempotency key",
        ),
        ("\"key\":\"k\",", "", "h:1: a write without a key"),
        (
            "\"op\":\"a\"",
            "\"op\":\"a\",\"level\":\"leader\"",
            "h:1: a write has a level",
        ),
        (
            "\"value\":1",
            "\"value\":\"1\"",
            "h:1: \"1\" is not a whole number",
        ),
        ("write", "fly", "h:1: unknown operation \"fly\""),
        (
            "\"process\":0",
            "\"process\":-2",
            "process -2 is neither a client nor the nemesis",
        ),
    ];
    let texts =
        second.map(|(old, new, words)| (format!("{INVOKE}\n{}\n", OK.replace(old, new)), words));
    let first = first.map(|(old, new, words)| (format!("{}\n", INVOKE.replace(old, new)), words));
    for (text, words) in texts.into_iter().chain(first) {
        let told = told(&text).unwrap_or_default();
        assert!(told.contains(words), "{words:?} is not in {told:?}");
    }
}

#[test]
fn windows_are_paired_by_class_and_id() {
    let step =
        |id: u64, outcome: &str| format!("{{\"id\":{id},\"nodes\":[2],\"outcome\":\"{outcome}\"}}");
    let script = [
        format!("-1 install kill {}", step(1, "installed")),
        format!("-1 install pause {}", step(1, "installed")),
        format!("-1 install kill {}", step(2, "skipped")),
        format!("-1 heal kill {}", step(1, "installed")),
        "-1 phase final".to_owned(),
    ];
    let windows = history(&script.join("\n")).windows();
    let shown: Vec<_> = windows
        .iter()
        .map(|w| (w.fault.as_str(), w.start, w.end))
        .collect();
    assert_eq!(
        shown,
        [("kill", 0, 3_000_000), ("pause", 1_000_000, 4_000_000)]
    );
}
