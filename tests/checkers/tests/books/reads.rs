//! Reads of the ledger, and the least number of them.

use super::super::history_builder::evidence;
use super::super::{assert_green, assert_red};
use super::{OPEN, PAID_LOG, green, item, linked, paid, red, refused};

/// A read after the payment, seen as it is at log index `at`.
fn seen(look: &str, seen: &str, at: u64) -> String {
    let name = look.split('"').nth(1).expect("a name");
    format!(
        "{}0 > {name} follower {look}\n0 ok ={seen} @{at} n2\n",
        paid()
    )
}

#[test]
fn a_read_of_the_books_shows_its_moment() {
    let account = r#"{"account":{"new":{"id":"a","ledger":"l","code":1,"limits":1},"sums":["0","5"],"balance":"5","created":2}}"#;
    let ledger = r#"{"ledger":{"asset":"EUR","scale":2,"totals":["5","5"],"created":1}}"#;
    let trial = r#"{"trial":{"accounts":3,"totals":["5","5"],"summed":["5","5"],"balanced":true}}"#;
    let transfer = r#"{"transfer":{"item":ITEM,"ledger":"l","debit":["5","0"],"credit":["0","5"],"created":7}}"#;
    let transfer = &transfer.replace("ITEM", &item("o6", "b", "a", "5"));
    let cases = [
        (
            r#"{"show-account":"a"}"#,
            account,
            ["\"5\"", "\"limits\":1", "\"created\":2"],
        ),
        (
            r#"{"show-ledger":"l"}"#,
            ledger,
            ["\"5\"", "\"scale\":2", "\"created\":1"],
        ),
        (
            r#"{"trial":"l"}"#,
            trial,
            ["\"5\"", "true", "\"accounts\":3"],
        ),
        (
            r#"{"show-transfer":"o6"}"#,
            transfer,
            ["\"5\"", "\"ledger\":\"l\"", "\"created\":7"],
        ),
    ];
    for (look, right, parts) in cases {
        green(&seen(look, right, 7), PAID_LOG);
        red(&seen(look, right, 6), PAID_LOG, "but at that index it is");
        red(
            &seen(look, "\"absent\"", 7),
            PAID_LOG,
            "but at that index it is",
        );
        for part in parts {
            let other = match part {
                "true" => "false".to_owned(),
                text if text.ends_with('"') => text.replace('5', "4").replace(":\"l\"", ":\"m\""),
                number => format!("{number}1"),
            };
            assert_ne!(part, other);
            red(
                &seen(look, &right.replacen(part, &other, 1), 7),
                PAID_LOG,
                "but at that index it is",
            );
        }
    }
    // A loan grows by debits, everything else by credits.
    let free = r#"{"account":{"new":{"id":"b","ledger":"l","code":2,"limits":0},"sums":["5","0"],"balance":"-5","created":3}}"#;
    green(&seen(r#"{"show-account":"b"}"#, free, 7), PAID_LOG);
    red(
        &seen(r#"{"show-account":"b"}"#, &free.replace("-5", "5"), 7),
        PAID_LOG,
        "it is",
    );
    green(&seen(r#"{"show-account":"n"}"#, "\"absent\"", 7), PAID_LOG);
}

#[test]
fn a_key_shows_what_became_of_its_write() {
    let keyed = paid().replace("{\"transfers\"", "{\"under\":\"o6\",\"transfers\"");
    let of = |key: &str, seen: &str, at: u64| {
        format!("{keyed}0 > show-key follower {{\"show-key\":\"{key}\"}}\n0 ok ={seen} @{at} n2\n")
    };
    let held = r#"{"key":{"written":7,"fates":[{"result":"created","made_at":7}]}}"#;
    green(&of("o6", held, 7), PAID_LOG);
    green(&of("o6", "\"absent\"", 6), PAID_LOG);
    green(&of("o9", "\"absent\"", 7), PAID_LOG);
    // Of a ledger it does not say where it is.
    let opened = r#"{"key":{"written":1,"fates":[{"result":"created"}]}}"#;
    green(&of("o0", opened, 7), PAID_LOG);
    for wrong in [
        "\"absent\"",
        &held.replace("created", "exists"),
        &held.replace("\"written\":7", "\"written\":8"),
        &held.replace("\"made_at\":7", "\"made_at\":6"),
        opened,
    ] {
        red(&of("o6", wrong, 7), PAID_LOG, "but at that index it is");
    }
}

#[test]
fn a_list_shows_every_row_of_one_moment() {
    let ledger = |id: &str, sum: u8, at: u8| {
        format!(
            r#"{{"new":{{"id":"{id}","asset":"EUR","scale":2}},"totals":["{sum}","{sum}"],"created":{at}}}"#
        )
    };
    let all = |rows: &[String]| format!("{{\"ledgers\":[{}]}}", rows.join(","));
    let of = |seen: &str| {
        format!(
            "{}0 > list-ledgers lease \"list-ledgers\"\n0 ok ={seen} @7\n",
            paid()
        )
    };
    green(&of(&all(&[ledger("l", 5, 1), ledger("m", 0, 5)])), PAID_LOG);
    for wrong in [
        all(&[ledger("l", 5, 1)]),
        all(&[ledger("l", 4, 1), ledger("m", 0, 5)]),
        all(&[ledger("m", 0, 5), ledger("l", 5, 1)]),
    ] {
        red(&of(&wrong), PAID_LOG, "but at that index it is");
    }
    let row = |id: &str, code: u8, limits: u8, sums: &str, balance: &str, at: u8| {
        format!(
            r#"{{"new":{{"id":"{id}","ledger":"l","code":{code},"limits":{limits}}},"sums":[{sums}],"balance":"{balance}","created":{at}}}"#
        )
    };
    let (a, b) = (
        row("a", 1, 1, "\"0\",\"5\"", "5", 2),
        row("b", 2, 0, "\"5\",\"0\"", "-5", 3),
    );
    let c = row("c", 2, 2, "\"0\",\"0\"", "0", 4);
    let page = |rows: &[&String], more: bool| {
        let rows: Vec<&str> = rows.iter().map(|row| row.as_str()).collect();
        format!(
            "{{\"accounts\":{{\"rows\":[{}],\"more\":{more}}}}}",
            rows.join(",")
        )
    };
    let list = r#"{"list-accounts":{"ledger":"l","limit":2}}"#;
    green(&seen(list, &page(&[&a, &b], true), 7), PAID_LOG);
    for wrong in [
        page(&[&a, &b], false),
        page(&[&a], true),
        page(&[&b, &a], true),
        page(&[&a, &c], true),
    ] {
        red(&seen(list, &wrong, 7), PAID_LOG, "but at that index it is");
    }
    // Torn: one row from before the payment.
    let before = row("a", 1, 1, "\"0\",\"0\"", "0", 2);
    red(
        &seen(list, &page(&[&before, &b], true), 7),
        PAID_LOG,
        "but at that index it is",
    );
    let next = r#"{"list-accounts":{"ledger":"l","after":"a","limit":2}}"#;
    green(&seen(next, &page(&[&b, &c], false), 7), PAID_LOG);
    let coded = r#"{"list-accounts":{"ledger":"l","code":1,"limit":2}}"#;
    green(&seen(coded, &page(&[&a], false), 7), PAID_LOG);

    let moved = r#"{"item":ITEM,"ledger":"l","debit":["5","0"],"credit":["0","5"],"created":7}"#;
    let moved = moved.replace("ITEM", &item("o6", "b", "a", "5"));
    let of = |rows: &str, indexes: &str| {
        format!("{{\"transfers\":{{\"rows\":[{rows}],\"more\":false,\"indexes\":[{indexes}]}}}}")
    };
    let all = r#"{"list-transfers":{"account":"a","side":"SIDE","newest_first":true,"limit":1,"pages":2}}"#;
    let (any, debit) = (all.replace("SIDE", "any"), all.replace("SIDE", "debit"));
    green(&seen(&any, &of(&moved, "7"), 7), PAID_LOG);
    red(
        &seen(&any, &of("", "7"), 7),
        PAID_LOG,
        "but at that index it is",
    );
    red(
        &seen(&any, &of(&moved, "8"), 7),
        PAID_LOG,
        "but at that index it is",
    );
    green(&seen(&debit, &of("", "7"), 7), PAID_LOG);
    red(
        &seen(&debit, &of(&moved, "7"), 7),
        PAID_LOG,
        "but at that index it is",
    );
}

#[test]
fn the_books_must_be_read_in_the_end_and_each_refusal_met() {
    let look = "0 > trial leader {\"trial\":\"l\"}\n0 ok =\"absent\" @7\n0 > list-accounts leader {\"list-accounts\":{\"ledger\":\"l\",\"limit\":9}}\n0 ok ={\"accounts\":{\"rows\":[],\"more\":false}} @7\n";
    let with = |script: &str, operations: &[&str]| {
        let mut evidence = evidence(script, &[]);
        evidence.plan.expect.final_phase = true;
        let operations = operations.iter().map(|kind| (*kind).to_owned());
        evidence.plan.expect.operations = operations.collect();
        evidence
    };
    let opened: String = OPEN
        .trim()
        .lines()
        .take(2)
        .map(|line| format!("{line}\n"))
        .collect();
    let script = format!("{opened}-1 phase final\n{look}");
    let due = ["trial/leader", "list-accounts/leader", "open-ledger"];
    assert_green("coverage", &with(&script, &due));
    let unread = format!("{opened}{look}-1 phase final\n");
    assert_red(
        "coverage",
        &with(&unread, &due),
        "l has no trial at level leader",
    );
    assert_red(
        "coverage",
        &with(&unread, &due),
        "l has no list-accounts at level leader",
    );
    assert_red(
        "coverage",
        &with(&script, &["refused/chain_open"]),
        "no refused/chain_open was answered",
    );
    let value = format!("{{\"transfers\":[{}]}}", linked("o1", "a", "b", "1"));
    let met = format!(
        "{opened}0 > post {value}\n0 ok ={} @2\n-1 phase final\n{look}",
        refused("chain_open")
    );
    assert_green("coverage", &with(&met, &["refused/chain_open", "post"]));
    // That it was answered the first time is not enough.
    let (answer, due) = (r#"=[{"result":"created"}] @1"#, ["again/open-ledger"]);
    let words = "no again/open-ledger was answered";
    assert_red("coverage", &with(&script, &due), words);
    let resent = |end: &str| format!("{opened}1 > again o0\n1 {end}\n-1 phase final\n{look}");
    assert_red("coverage", &with(&resent("info"), &due), words);
    assert_green("coverage", &with(&resent(&format!("ok {answer}")), &due));
}
