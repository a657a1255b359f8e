//! Tests of the log oracle: each violation, and the most similar valid history.

use super::history_builder::evidence;
use super::{assert_green, assert_red};

fn red(script: &str, logs: &[&str], words: &str) {
    assert_red("witness", &evidence(script, logs), words);
}

fn green(script: &str, logs: &[&str]) {
    assert_green("witness", &evidence(script, logs));
}

const TWO_WRITES: &str = "0 > write k 1\n0 ok @1\n0 > write k 2\n0 ok @2";

#[test]
fn nodes_must_agree_on_every_index() {
    green(TWO_WRITES, &["1 o0\n2 o1", "1 o0\n2 o1"]);
    red(
        TWO_WRITES,
        &["1 o0\n2 o1", "1 o1\n2 o0"],
        "log index 1: node 1 applied write k 1",
    );
}

#[test]
fn a_node_may_be_behind_or_begin_late_but_not_skip() {
    let script = format!("{TWO_WRITES}\n0 > write k 3\n0 ok @3");
    green(&script, &["1 o0\n2 o1\n3 o2", "1 o0"]);
    green(&script, &["1 o0\n2 o1\n3 o2", "3 o2"]);
    red(
        &script,
        &["1 o0\n2 o1\n3 o2", "1 o0\n3 o2"],
        "log index 2: node 1 applied write k 2 (op o1, term 1), node 2 nothing",
    );
}

#[test]
fn an_acknowledged_write_is_in_the_log_once() {
    red(
        TWO_WRITES,
        &["1 o0"],
        "write of 2 to k [ok at 0.003 s, history index 2-3, log 2] was acknowledged and is in no log: lost",
    );
    red(
        TWO_WRITES,
        &["1 o0\n2 o1\n3 o1"],
        "was applied twice, at log indexes 2 and 3",
    );
}

#[test]
fn a_retry_is_recognised_and_answered_as_before() {
    green(TWO_WRITES, &["1 o0\n2 o1\n3 o1 dup"]);
    red(
        TWO_WRITES,
        &["1 o0 dup\n2 o1"],
        "of which there is no original",
    );
    let script = "0 > cas k - 1\n0 ok yes @1";
    green(script, &["1 o0 yes\n2 o0 yes dup"]);
    green(&script.replace("@1", "@2"), &["1 o0 yes\n2 o0 yes dup"]);
    red(script, &["1 o0 yes\n2 o0 no dup"], "but the original is");
}

#[test]
fn a_failed_write_is_in_no_log() {
    let script = "0 > write k 1\n0 END";
    red(
        &script.replace("END", "fail"),
        &["1 o0"],
        "is said not to have happened, but was applied at log index 1",
    );
    green(&script.replace("END", "info"), &["1 o0"]);
}

#[test]
fn an_unknown_write_is_in_the_log_at_most_once() {
    let script = "0 > write k 1\n0 info";
    green(script, &["1 o0\n2 o0 dup"]);
    green(script, &[""]);
    red(script, &["1 o0\n2 o0"], "was applied twice");
}

#[test]
fn the_log_carries_what_was_asked_and_nothing_else() {
    let mut other = evidence(TWO_WRITES, &["1 o0\n2 o1"]);
    other.logs[0].entries[1].value = 7.into();
    assert_red("witness", &other, "but asked was write of 2 to k");
    let mut stray = evidence(TWO_WRITES, &["1 o0\n2 o1"]);
    stray.logs[0].entries[1].op = "nobody".to_owned();
    assert_red("witness", &stray, "which nobody asked for");
}

#[test]
fn an_answer_is_the_one_in_the_log() {
    red(
        "0 > cas k - 1\n0 ok no @1",
        &["1 o0 yes"],
        "was answered false, the log has",
    );
    red(
        &TWO_WRITES.replace("@2", "@3"),
        &["1 o0\n2 o1"],
        "was answered with log index 3, but it was applied at 2",
    );
}

#[test]
fn the_model_explains_every_result() {
    let script = "0 > write k 1\n0 ok @1\n0 > cas k 1 2\n0 ok ANSWER @2";
    green(&script.replace("ANSWER", "yes"), &["1 o0\n2 o1 yes"]);
    red(
        &script.replace("ANSWER", "no"),
        &["1 o0\n2 o1 no"],
        "the model says true",
    );
}

#[test]
fn the_order_of_the_log_is_not_against_real_time() {
    let logs = &["1 o1\n2 o0"];
    red(
        "0 > write k 1\n0 ok @2\n0 > write k 2\n0 ok @1",
        logs,
        "which was over before it began",
    );
    green("0 > write k 1\n1 > write k 2\n0 ok @2\n1 ok @1", logs);
    // Separate keys do not help, because all operations share one order.
    red(
        "0 > write j 1\n0 ok @2\n0 > write k 2\n0 ok @1",
        logs,
        "which was over before it began",
    );
}

#[test]
fn a_fresh_read_is_not_below_what_was_shown_before_it_began() {
    let script = "0 > write k 1\n0 ok @1\n0 > write j 2\n0 ok @2\n1 > read k LEVEL\n1 ok =1 @1";
    let logs = &["1 o0\n2 o1"];
    red(
        &script.replace("LEVEL", "leader"),
        logs,
        "saw the state at 1, though write of 2 to j",
    );
    red(&script.replace("LEVEL", "lease"), logs, "stale");
    green(&script.replace("LEVEL", "follower"), logs);
    green(
        &script.replace("LEVEL", "leader").replace("=1 @1", "=1 @2"),
        logs,
    );
    // A follower has applied only committed entries, so a fresh read must not be behind it either.
    let shown =
        "0 > write k 1\n1 > read k follower\n1 ok =1 @1 n2\n1 > read k leader\n1 ok =SEEN\n0 ok @1";
    red(&shown.replace("SEEN", "- @0"), &["1 o0"], "stale");
    green(&shown.replace("SEEN", "1 @1"), &["1 o0"]);
}

#[test]
fn a_read_shows_exactly_its_prefix() {
    let script =
        "0 > write k 1\n0 ok @1\n0 > write k 2\n0 ok @2\n1 > read k follower\n1 ok =SEEN n1";
    let logs = &["1 o0\n2 o1"];
    green(&script.replace("SEEN", "1 @1"), logs);
    green(&script.replace("SEEN", "- @0"), logs);
    green(&script.replace("SEEN", "2 @9"), logs);
    red(
        &script.replace("SEEN", "2 @1"),
        logs,
        "but at that index k = 1",
    );
    red(
        &script.replace("SEEN", "1 @2"),
        logs,
        "but at that index k = 2",
    );
    red(
        &script.replace("SEEN", "1"),
        logs,
        "does not say which index it saw",
    );
    // Reordered: the second entry without the first.
    let two_keys =
        "0 > write a 1\n1 > write b 2\n0 ok @1\n1 ok @2\n2 > read b follower\n2 ok =SEEN @1 n3";
    red(
        &two_keys.replace("SEEN", "2"),
        logs,
        "but at that index b = absent",
    );
    green(&two_keys.replace("SEEN", "-"), logs);
}

#[test]
fn no_read_sees_what_was_not_asked_yet() {
    let script = "1 > read k follower\n1 ok =SEEN n1\n0 > write j 1\n0 ok @1";
    red(
        &script.replace("SEEN", "- @1"),
        &["1 o0"],
        "which was not asked for yet",
    );
    green(&script.replace("SEEN", "- @0"), &["1 o0"]);
}

#[test]
fn one_client_does_not_go_back_at_one_node() {
    let script = "0 > write k 1\n0 ok @1\n1 > read k follower\n1 ok =1 @1 n2\n1 > read k follower\n1 ok =- @0 n";
    red(&format!("{script}2"), &["1 o0"], "process 1 at node 2");
    green(&format!("{script}3"), &["1 o0"]);
}

#[test]
fn a_demanded_index_is_seen() {
    let script = "0 > write k 1\n0 ok @1\n0 > read k follower min=1\n0 ok =SEEN n2";
    red(
        &script.replace("SEEN", "- @0"),
        &["1 o0"],
        "demanded to see index 1",
    );
    green(&script.replace("SEEN", "1 @1"), &["1 o0"]);
}

#[test]
fn a_bound_on_age_holds() {
    // Written at 1 ms, not seen by a read that begins at 4 ms: at least 3 ms old.
    let script = "0 > write k 1\n0 ok @1\n-1 phase a\n-1 phase b\n1 > read k follower max=BOUND\n1 ok =- @0 n2";
    red(
        &script.replace("BOUND", "2"),
        &["1 o0"],
        "is 3 ms old, its bound is 2 ms: it misses write of 1 to k",
    );
    green(&script.replace("BOUND", "3"), &["1 o0"]);
}

#[test]
fn log_time_does_not_run_backwards() {
    let with = |times: [&[(u64, &str)]; 2]| {
        let mut run = evidence(TWO_WRITES, &["1 o0\n2 o1"]);
        for (operation, times) in run.history.operations.iter_mut().zip(times) {
            let times = times
                .iter()
                .map(|(index, time)| (*index, (*time).to_owned()));
            operation.times = times.collect();
        }
        run
    };
    assert_green(
        "witness",
        &with([&[(1, "T1"), (3, "T3")], &[(2, "T2"), (3, "T3")]]),
    );
    let two = "log index 3 is of T4, and of T3 by write of 1 to k";
    assert_red("witness", &with([&[(3, "T3")], &[(3, "T4")]]), two);
    let back = "log index 2 is of T3, index 3 of T2: log time ran backwards";
    assert_red("witness", &with([&[(3, "T2")], &[(2, "T3")]]), back);
}

#[test]
fn several_commands_may_share_an_entry() {
    let script = "0 > write k 1\n1 > write k 2\n0 ok @1\n1 ok @1\n2 > read k leader\n2 ok =SEEN @1";
    green(&script.replace("SEEN", "2"), &["1 o0\n1 o1"]);
    red(
        &script.replace("SEEN", "1"),
        &["1 o0\n1 o1"],
        "but at that index k = 2",
    );
}

#[test]
fn the_bank_and_the_set_are_replayed() {
    let bank = "-1 accounts {\"balances\":{\"a\":5,\"b\":0}}\n0 > transfer a b 4\n0 ok yes @1\n0 > transfer a b 4\n0 ok SECOND @2\n1 > read * leader\n1 ok =READ @2";
    let sound = bank
        .replace("SECOND", "no")
        .replace("READ", "{\"a\":1,\"b\":4}");
    green(&sound, &["1 o0 yes\n2 o1 no"]);
    red(
        &bank
            .replace("SECOND", "yes")
            .replace("READ", "{\"a\":-3,\"b\":8}"),
        &["1 o0 yes\n2 o1 yes"],
        "the model says false",
    );
    // The sum is right and nobody is overdrawn, but a transfer was applied twice.
    red(
        &sound.replace("{\"a\":1,\"b\":4}", "{\"a\":5,\"b\":0}"),
        &["1 o0 yes\n2 o1 no"],
        "but at that index a = 1",
    );
    let set = "0 > add s 1\n0 ok @1\n1 > read s follower\n1 ok =SEEN @1 n1";
    green(&set.replace("SEEN", "[1]"), &["1 o0"]);
    red(&set.replace("SEEN", "[]"), &["1 o0"], "1 is in the set");
    red(
        &set.replace("SEEN", "[1,1]"),
        &["1 o0"],
        "each element once",
    );
}

#[test]
fn without_logs_nothing_is_known() {
    let verdict = super::verdict("witness", &evidence(TWO_WRITES, &[]));
    assert_eq!(verdict.name(), "unknown");
}
