//! Holds, refunds and transactions: each violation, and the most similar valid history.

use super::super::history_builder::evidence;
use super::super::{assert_green, assert_red};
use super::{PAID_LOG, green, paid, red};
use crate::run::Evidence;

/// A transfer as JSON.
fn item(id: &str, more: &str) -> String {
    let accounts = match more.contains("refund") {
        true => r#""from":"b","to":"a""#,
        false => r#""from":"a","to":"b""#,
    };
    format!(r#"{{"id":"{id}",{accounts},"code":0,{more}}}"#)
}

/// Steps at these log times, as a script and its log. `a` has 5 before them. The first one is `o7`, at log index 8.
fn script(steps: &[(u64, &str, &str)]) -> (String, String) {
    let (mut script, mut log) = (paid(), PAID_LOG.to_owned());
    for ((seconds, more, answer), number) in steps.iter().zip(7..) {
        let kind = ["hold", "adjust", "capture", "void", "refund"];
        let kind = kind
            .into_iter()
            .find(|kind| more.contains(&format!(r#""kind":"{kind}""#)));
        let item = item(&format!("o{number}"), more);
        let (code, why) = answer.split_once(' ').unwrap_or((answer, ""));
        let why = match why {
            "" => String::new(),
            why => format!(r#","fields":["{why}"]"#),
        };
        let at = number + 1;
        script.push_str(&format!(
            "0 > {} {{\"transfers\":[{item}]}}\n",
            kind.unwrap_or("post")
        ));
        script.push_str(&format!("0 ok =[{{\"result\":\"{code}\"{why}}}] @{at}\n"));
        log.push_str(&format!("{at} o{number} [\"{code}\"] ~{seconds}\n"));
    }
    (script, log)
}

const HOLD: (u64, &str, &str) = (
    10,
    r#""kind":"hold","amount":"4","expires_in":"2000ms""#,
    "created",
);
const PART: &str = r#""kind":"capture","of":"o7","amount":"3","keep":true"#;
const REST: &str = r#""kind":"capture","of":"o7","amount":"0""#;
const VOID: &str = r#""kind":"void","of":"o7","amount":"0""#;

/// Checks that the oracle accepts the answers of `case`, and no other answer to its last step.
fn assert_is_only_answer(case: &[(u64, &str, &str)]) {
    let (told, log) = script(case);
    green(&told, &log);
    let mut other = case.to_vec();
    let last = other.last_mut().expect("there are steps");
    last.2 = match last.2 {
        "created" => "exceeds_credits",
        _ => "created",
    };
    let (told, log) = script(&other);
    red(&told, &log, "the model says");
}

#[test]
fn a_step_is_answered_as_the_rules_have_it() {
    let two = r#""amount":"2""#;
    let five = r#""amount":"5""#;
    let refund = |amount: u8| format!(r#""kind":"refund","of":"o8","amount":"{amount}""#);
    let (some, more, all) = (refund(2), refund(4), refund(0));
    // Each ends with the answer that the model gives.
    let cases: [&[(u64, &str, &str)]; 12] = [
        &[HOLD, (10, two, "exceeds_credits")],
        &[HOLD, (12, two, "created")],
        &[
            HOLD,
            (10, PART, "created"),
            (10, PART, "exceeds_remaining 1"),
        ],
        &[HOLD, (10, PART, "created"), (10, REST, "created")],
        &[
            HOLD,
            (10, REST, "created"),
            (10, PART, "hold_ended captured"),
        ],
        &[HOLD, (11, REST, "created")],
        &[HOLD, (12, REST, "hold_ended expired")],
        &[HOLD, (10, VOID, "created"), (10, five, "created")],
        &[HOLD, (10, VOID, "created"), (10, REST, "hold_ended voided")],
        &[
            HOLD,
            (10, PART, "created"),
            (10, more.as_str(), "exceeds_remaining 3"),
        ],
        &[
            HOLD,
            (10, PART, "created"),
            (20, some.as_str(), "created"),
            (20, all.as_str(), "created"),
        ],
        &[
            HOLD,
            (10, VOID, "created"),
            (10, some.as_str(), "wrong_kind"),
        ],
    ];
    for case in cases {
        assert_is_only_answer(case);
    }
    let (told, log) = script(&[
        HOLD,
        (10, PART, "created"),
        (10, PART, "exceeds_remaining 2"),
    ]);
    red(&told, &log, "the model says");
}

const RAISE: &str = r#""kind":"adjust","of":"o7","amount":"1","change":"1""#;
const LOWER: &str = r#""kind":"adjust","of":"o7","amount":"9","change":"-9""#;
const EXTEND: &str = r#""kind":"adjust","of":"o7","amount":"0","change":"0","expires_in":"5000ms""#;
const TO_TWO: &str = r#""kind":"adjust","of":"o7","amount":"2""#;
const TIP: &str = r#""kind":"capture","of":"o7","amount":"5","excess":true"#;

#[test]
fn a_hold_changes_and_is_exceeded_as_the_rules_have_it() {
    let done = |seconds, step| (seconds, step, "created");
    let cases: [&[(u64, &str, &str)]; 11] = [
        &[HOLD, done(10, RAISE)],
        &[HOLD, done(10, RAISE), (10, RAISE, "exceeds_credits")],
        &[HOLD, done(10, TO_TWO), (10, PART, "exceeds_remaining 2")],
        &[HOLD, done(10, LOWER), (10, RAISE, "hold_ended voided")],
        &[HOLD, done(12, LOWER)],
        &[HOLD, (12, EXTEND, "hold_ended expired")],
        &[HOLD, done(11, EXTEND), done(15, REST)],
        &[HOLD, done(11, EXTEND), (16, REST, "hold_ended expired")],
        &[HOLD, done(10, TIP)],
        &[HOLD, done(10, PART), (10, TIP, "exceeds_credits")],
        &[HOLD, done(12, TIP), (12, REST, "hold_ended expired")],
    ];
    cases.into_iter().for_each(assert_is_only_answer);
}

#[test]
fn a_capture_above_its_hold_stays_refused_after_a_raise() {
    let five = r#""kind":"capture","of":"o7","amount":"5""#;
    let (told, log) = script(&[
        HOLD,
        (10, five, "exceeds_remaining 4"),
        (10, RAISE, "created"),
    ]);
    let again = |code: &str| {
        (
            format!("{told}1 > again o8\n1 ok =[{{\"result\":\"{code}\"}}] @11\n"),
            format!("{log}11 o8 [\"{code}\"] dup ~10\n"),
        )
    };
    let (told, log) = again("exceeds_remaining");
    green(&told, &log);
    let (told, log) = again("created");
    red(&told, &log, "the model says");
}

#[test]
fn only_a_raise_or_excess_lets_captures_exceed_their_hold() {
    let of = r#""kind":"capture","of":"o7","#;
    let paid = |more, amount| [("o6", "", "5"), ("x", more, amount)];
    let (told, _) = script(&[HOLD, (10, RAISE, "created"), (10, LOWER, "created")]);
    assert_green("shop", &listed(&told, &paid(of, "5")));
    assert_red(
        "shop",
        &listed(&told, &paid(of, "6")),
        "moved 6, but it is of 5",
    );
    let excess = format!(r#"{of}"excess":true,"#);
    assert_green("shop", &listed(&told, &paid(&excess, "6")));
}

#[test]
fn a_transaction_is_posted_whole_or_not_at_all() {
    let first = item("o7", r#""amount":"1","linked":true"#);
    let second = item("o7/2", r#""kind":"hold","amount":"1","linked":true"#);
    let told = |last: &str, codes: [&str; 3], free: &str| {
        let last = item("o7/3", &format!(r#""amount":"{last}""#));
        let fates = codes
            .map(|code| format!(r#"{{"result":"{code}"}}"#))
            .join(",");
        let codes = codes.map(|code| format!(r#""{code}""#)).join(",");
        let again = |text: &str| text.replace("created", "exists");
        let rest = item("o8", r#""amount":"5""#);
        let told = format!(
            "{}0 > transaction {{\"transfers\":[{first},{second},{last}]}}\n0 ok =[{fates}] @8\n\
             1 > again o7\n1 ok =[{}] @9\n\
             2 > post {{\"transfers\":[{rest}]}}\n2 ok =[{{\"result\":\"{free}\"}}] @10\n",
            paid(),
            again(&fates)
        );
        let codes = format!("8 o7 [{codes}]\n9 o7 [{}] dup\n", again(&codes));
        (told, format!("{PAID_LOG}{codes}10 o8 [\"{free}\"]\n"))
    };
    let failed = "chain_failed";
    let short = [failed, failed, "exceeds_credits"];
    // Nothing stays of the first two postings, so that all 5 can be spent.
    let (script, log) = told("4", short, "created");
    green(&script, &log);
    let (script, log) = told("4", short, "exceeds_credits");
    red(&script, &log, "the model says");
    let (script, log) = told("3", ["created"; 3], "exceeds_credits");
    green(&script, &log);
    let (script, log) = told("3", ["created", failed, "created"], "exceeds_credits");
    red(&script, &log, "the model says");
}

#[test]
fn a_read_shows_what_is_held() {
    let (told, log) = script(&[HOLD]);
    let read = |look: &str, index: u64, sums: &str, more: &str| {
        let new = r#"{"id":"a","ledger":"l","code":1,"limits":1}"#;
        let balance = if sums.ends_with("\"0\"") { 0 } else { 5 };
        let row =
            format!(r#"{{"new":{new},"sums":[{sums}],"balance":"{balance}","created":2{more}}}"#);
        format!("{told}1 > show-{look}\n1 ok ={{\"account\":{row}}} @{index}\n")
    };
    let now = r#"account leader {"show-account":"a"}"#;
    let held = r#","pending":["4","0"],"available":"1""#;
    let paid = r#""0","5""#;
    green(&read(now, 8, paid, held), &log);
    red(
        &read(now, 8, paid, &held.replace('4', "3")),
        &log,
        "/pending",
    );
    // A later entry without commands may have ended the hold, but not one before the next command.
    green(&read(now, 9, paid, ""), &log);
    let next = format!(
        "{told}0 > post {{\"transfers\":[{}]}}\n0 info\n",
        item("o8", r#""amount":"1""#)
    );
    let later = read(now, 9, paid, "").replace(&told, &next);
    red(
        &later,
        &format!("{log}10 o8 [\"created\"] ~11\n"),
        "at that index",
    );
    let past =
        |index: u64| format!(r#"past leader {{"show-past":{{"account":"a","index":{index}}}}}"#);
    green(&read(&past(7), 8, paid, ""), &log);
    green(&read(&past(6), 8, r#""0","0""#, ""), &log);
    red(&read(&past(6), 8, paid, ""), &log, "at that index");
}

/// Returns the verdict about a history in which the account `a` lists these transfers at the end.
fn listed(told: &str, rows: &[(&str, &str, &str)]) -> Evidence {
    let rows = rows.iter().map(|(id, more, amount)| {
        let item = item(id, &format!(r#"{more}"amount":"{amount}""#));
        format!(
            r#"{{"item":{item},"ledger":"l","debit":["0","0"],"credit":["0","0"],"created":9}}"#
        )
    });
    let rows = rows.collect::<Vec<_>>().join(",");
    let list = r#"{"account":"a","side":"any","newest_first":false,"limit":9,"pages":1}"#;
    let look = format!("list-transfers follower {{\"list-transfers\":{list}}}");
    let answer = format!(r#"{{"transfers":{{"rows":[{rows}],"more":false,"indexes":[9]}}}}"#);
    let end = format!("-1 phase final\n1 > {look}\n1 ok ={answer} @99\n");
    evidence(&format!("{told}{end}"), &[])
}

#[test]
fn captures_and_refunds_fit_their_payment() {
    let (told, _) = script(&[HOLD, (10, PART, "created"), (10, REST, "created")]);
    let of = r#""kind":"capture","of":"o7","#;
    let refund = r#""kind":"refund","of":"o8","#;
    let parts = [("o6", "", "5"), ("o8", of, "3"), ("o9", of, "1")];
    let and = |more: &[(&'static str, &'static str, &'static str)]| [&parts[..], more].concat();
    assert_green("shop", &listed(&told, &parts));
    assert_red("shop", &listed(&told, &parts[..2]), "no account lists o9");
    assert_red("shop", &listed(&told, &and(&parts[2..])), "there twice");
    let more = [parts[0], parts[1], ("o9", of, "2")];
    let words = "steps of o7 moved 5, but it is of 4";
    assert_red("shop", &listed(&told, &more), words);
    assert_green("shop", &listed(&told, &and(&[("x", refund, "3")])));
    let words = "steps of o8 moved 4, but it is of 3";
    let more = and(&[("x", refund, "3"), ("y", refund, "1")]);
    assert_red("shop", &listed(&told, &more), words);
    // A transaction, whose answer was lost, gives back all that was captured.
    let all = [("o10", "o8", r#","linked":true"#), ("o10/2", "o9", "")];
    let all = all.map(|(id, of, more)| {
        let more = format!(r#""kind":"refund","of":"{of}","amount":"0"{more}"#);
        item(id, &more)
    });
    let all = all.join(",");
    let told = format!("{told}0 > transaction {{\"transfers\":[{all}]}}\n0 info\n");
    let (first, second) = (refund, r#""kind":"refund","of":"o9","#);
    assert_green("shop", &listed(&told, &parts));
    let both = and(&[("o10", first, "3"), ("o10/2", second, "1")]);
    assert_green("shop", &listed(&told, &both));
    let half = and(&[("o10", first, "3")]);
    assert_red("shop", &listed(&told, &half), "1 of 2 postings");
    let less = and(&[("o10", first, "2"), ("o10/2", second, "1")]);
    assert_red("shop", &listed(&told, &less), "o10 leaves something");
}

#[test]
fn nothing_held_is_spent_or_released_early() {
    let account = |available: &str| {
        let (told, _) = script(&[HOLD]);
        let new = r#"{"id":"a","ledger":"l","code":1,"limits":1}"#;
        let row = format!(
            r#"{{"new":{new},"sums":["0","5"],"balance":"5","created":2,"available":"{available}"}}"#
        );
        let read = r#"show-account leader {"show-account":"a"}"#;
        evidence(
            &format!("{told}1 > {read}\n1 ok ={{\"account\":{row}}} @8\n"),
            &[],
        )
    };
    assert_green("shop", &account("0"));
    assert_red("shop", &account("-1"), "a has -1 available");
    // A line of a script takes a millisecond.
    let ended = |lasts: &str| {
        let hold = HOLD.1.replace("2000ms", lasts);
        let (told, _) = script(&[
            (10, hold.as_str(), "created"),
            (10, REST, "hold_ended expired"),
        ]);
        evidence(&told, &[])
    };
    assert_green("shop", &ended("9000ms"));
    assert_red("shop", &ended("11000ms"), "o7 ended after");
}
