//! Tests of the model of the ledger: each violation, and the most similar valid history.

mod reads;
mod steps;
mod writes;

use super::history_builder::evidence;
use super::{assert_green, assert_red};
use crate::run::Evidence;

/// A ledger with a wallet `a`, a free account `b`, a loan `c`; another ledger with `z`. Log indexes 1 to 6.
pub(super) const OPEN: &str = r#"
0 > open-ledger {"under":"o0","ledger":{"id":"l","asset":"EUR","scale":2}}
0 ok =[{"result":"created","sums":[["0","0"]]}] @1
0 > open-account {"under":"o1","account":{"id":"a","ledger":"l","code":1,"limits":1}}
0 ok =[{"result":"created","sums":[["0","0"]]}] @2
0 > open-account {"under":"o2","account":{"id":"b","ledger":"l","code":2,"limits":0}}
0 ok =[{"result":"created","sums":[["0","0"]]}] @3
0 > open-account {"under":"o3","account":{"id":"c","ledger":"l","code":2,"limits":2}}
0 ok =[{"result":"created","sums":[["0","0"]]}] @4
0 > open-ledger {"under":"o4","ledger":{"id":"m","asset":"EUR","scale":2}}
0 ok =[{"result":"created","sums":[["0","0"]]}] @5
0 > open-account {"under":"o5","account":{"id":"z","ledger":"m","code":1,"limits":0}}
0 ok =[{"result":"created","sums":[["0","0"]]}] @6
"#;
const OPEN_LOG: &str = "1 o0 [\"done\"]\n2 o1 [\"done\"]\n3 o2 [\"done\"]\n4 o3 [\"done\"]\n5 o4 [\"done\"]\n6 o5 [\"done\"]\n";

pub(super) fn of(script: &str, log: &str) -> Evidence {
    evidence(&format!("{OPEN}{script}"), &[&format!("{OPEN_LOG}{log}")])
}

#[track_caller]
pub(super) fn green(script: &str, log: &str) {
    assert_green("witness", &of(script, log));
}

#[track_caller]
pub(super) fn red(script: &str, log: &str, words: &str) {
    assert_red("witness", &of(script, log), words);
}

/// A transfer as JSON.
pub(super) fn item(id: &str, from: &str, to: &str, amount: &str) -> String {
    format!(r#"{{"id":"{id}","from":"{from}","to":"{to}","amount":"{amount}","code":1}}"#)
}

/// One linked to the next.
pub(super) fn linked(id: &str, from: &str, to: &str, amount: &str) -> String {
    item(id, from, to, amount).replace("\"code\":1", "\"code\":1,\"linked\":true")
}

/// `b` pays `a` 5 as `o6`, at log index 7.
pub(super) fn paid() -> String {
    let item = item("o6", "b", "a", "5");
    format!(
        "0 > post {{\"transfers\":[{item}]}}\n0 ok =[{{\"result\":\"created\",\"sums\":[[\"5\",\"0\"],[\"0\",\"5\"]]}}] @7\n"
    )
}
pub(super) const PAID_LOG: &str = "7 o6 [\"created\"]\n";

/// A write and its answer at log index 8.
pub(super) fn then(f: &str, value: &str, answer: &str) -> String {
    format!("{}0 > {f} {value}\n0 ok ={answer} @8\n", paid())
}

pub(super) fn refused(code: &str) -> String {
    format!(r#"[{{"result":"{code}"}}]"#)
}
