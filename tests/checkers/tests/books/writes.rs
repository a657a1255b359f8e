//! Results of writes to the ledger.

use super::super::{assert_green, assert_red};
use super::{PAID_LOG, green, item, linked, of, paid, red, refused, then};

#[test]
fn a_transfer_is_answered_as_the_rules_have_it() {
    green(&paid(), PAID_LOG);
    red(
        &paid().replace("[\"0\",\"5\"]", "[\"0\",\"6\"]"),
        PAID_LOG,
        "the model says",
    );
    red(
        &paid().replace("created\",\"sums\":[[\"5", "exists\",\"sums\":[[\"5"),
        PAID_LOG,
        "was answered",
    );
    red(
        &paid(),
        "7 o6 [\"refused\"]\n",
        "the model says [\"created\"]",
    );
    red(
        &paid(),
        "7 o6 [\"exists\"]\n",
        "the model says [\"created\"]",
    );
    red(
        &paid(),
        "7 o6 [\"created\"]\n8 o6 [\"created\"]\n",
        "the model says [\"exists\"]",
    );
    green(&paid(), "7 o6 [\"created\"]\n8 o6 [\"exists\"] dup\n");
    red(&paid(), "7 o6 []\n", "the model says [\"created\"]");
    red(
        &paid(),
        "9 o6 [\"created\"]\n",
        "was answered with log index 7",
    );
    red(&paid(), "", "was acknowledged and is in no log: lost");
}

#[test]
fn each_refusal_is_the_one_that_comes_first() {
    let cases = [
        (item("o7", "a", "b", "0"), "amount_must_not_be_zero"),
        (item("o7", "a", "a", "1"), "accounts_must_differ"),
        (item("o7", "x", "y", "1"), "debit_account_not_found"),
        (item("o7", "a", "y", "1"), "credit_account_not_found"),
        (item("o7", "a", "z", "1"), "ledger_mismatch"),
        (
            item("o7", "b", "a", &u128::MAX.to_string()),
            "amount_overflow",
        ),
        (item("o7", "a", "b", "6"), "exceeds_credits"),
        (item("o7", "b", "c", "1"), "exceeds_debits"),
        (linked("o7", "x", "y", "0"), "chain_open"),
    ];
    for (item, code) in cases {
        let value = format!("{{\"transfers\":[{item}]}}");
        for (said, other) in [(code, "ledger_not_found"), ("refused", "chain_failed")] {
            let log = format!("{PAID_LOG}8 o7 [\"{said}\"]\n");
            green(&then("post", &value, &refused(code)), &log);
            red(
                &then("post", &value, &refused(other)),
                &log,
                "the model says",
            );
        }
        let created = format!("{PAID_LOG}8 o7 [\"created\"]\n");
        red(
            &then("post", &value, &refused(code)),
            &created,
            &format!("the model says [\"{code}\"]"),
        );
    }
    // The sums that an answer tells are those of the account whose limit it is.
    for (item, code, sums) in [
        (item("o7", "a", "b", "6"), "exceeds_credits", r#"["0","5"]"#),
        (item("o7", "b", "c", "1"), "exceeds_debits", r#"["0","0"]"#),
    ] {
        let value = format!("{{\"transfers\":[{item}]}}");
        let told = |sums: &str| format!(r#"[{{"result":"{code}","sums":[{sums}]}}]"#);
        let log = format!("{PAID_LOG}8 o7 [\"{code}\"]\n");
        green(&then("post", &value, &told(sums)), &log);
        red(
            &then("post", &value, &told(r#"["5","0"]"#)),
            &log,
            "the model says",
        );
    }
    // The limit is reached exactly.
    let all = format!("{{\"transfers\":[{}]}}", item("o7", "a", "b", "5"));
    let answer = r#"[{"result":"created","sums":[["5","5"],["5","5"]]}]"#;
    green(
        &then("post", &all, answer),
        &format!("{PAID_LOG}8 o7 [\"created\"]\n"),
    );
}

#[test]
fn a_refused_transfer_stays_refused() {
    // `a` has nothing when it pays first, and enough when that is sent again.
    let pays = format!("{{\"transfers\":[{}]}}", item("o6", "a", "b", "5"));
    let funds = format!("{{\"transfers\":[{}]}}", item("o7", "b", "a", "9"));
    let script = format!(
        "0 > post {pays}\n0 ok ={} @7\n0 > post {funds}\n0 ok =[{{\"result\":\"created\",\"sums\":[[\"9\",\"0\"],[\"0\",\"9\"]]}}] @8\n\
         1 > again o6\n1 ok =ANSWER @9\n",
        refused("exceeds_credits")
    );
    let log = "7 o6 [\"exceeds_credits\"]\n8 o7 [\"created\"]\n9 o6 [\"RETRY\"] dup\n";
    let no = script.replace("ANSWER", &refused("exceeds_credits"));
    let yes = script.replace("ANSWER", r#"[{"result":"created"}]"#);
    green(&no, &log.replace("RETRY", "exceeds_credits"));
    assert_green("once", &of(&no, log));
    red(
        &yes,
        &log.replace("RETRY", "exceeds_credits"),
        "the model says",
    );
    red(
        &yes,
        &log.replace("RETRY", "created"),
        "the model says [\"exceeds_credits\"]",
    );
    assert_red("once", &of(&yes, log), "sent again, was answered");
}

#[test]
fn an_id_stands_for_one_body_and_a_key_for_one_request() {
    let other =
        |under: &str, body: &str| format!("{{\"under\":\"{under}\",\"transfers\":[{body}]}}");
    let answer = r#"[{"result":"exists_with_different_fields","fields":["amount"]}]"#;
    let value = other("o7", &item("o6", "b", "a", "6"));
    let log = format!("{PAID_LOG}8 o7 [\"exists_with_different_fields\"]\n");
    green(&then("post", &value, answer), &log);
    red(
        &then("post", &value, &answer.replace("amount", "code")),
        &log,
        "the model says",
    );
    red(
        &then("post", &value, r#"[{"result":"exists"}]"#),
        &format!("{PAID_LOG}8 o7 [\"exists\"]\n"),
        "the model says",
    );
    // The key that opened the ledger.
    let reused = other("o0", &item("o7", "b", "a", "1"));
    let log = |said: &str| format!("{PAID_LOG}8 o7 [\"{said}\"]\n");
    green(
        &then("post", &reused, &refused("idempotency_key_reused")),
        &log("idempotency_key_reused"),
    );
    red(
        &then("post", &reused, r#"[{"result":"created"}]"#),
        &log("created"),
        "the model says [\"idempotency_key_reused\"]",
    );
}

#[test]
fn a_chain_is_posted_whole_or_not_at_all() {
    let chain = |first: String, last: String| format!("{{\"transfers\":[{first},{last}]}}");
    let whole = chain(linked("o7", "b", "a", "1"), item("o7.1", "a", "b", "6"));
    let broken = chain(linked("o7", "b", "a", "1"), item("o7.1", "a", "b", "7"));
    let both = r#"[{"result":"created"},{"result":"created"}]"#;
    let none = r#"[{"result":"chain_failed"},{"result":"exceeds_credits"}]"#;
    let half = r#"[{"result":"created"},{"result":"exceeds_credits"}]"#;
    let log = |one: &str, two: &str| format!("{PAID_LOG}8 o7 [\"{one}\",\"{two}\"]\n");
    green(&then("chain", &whole, both), &log("created", "created"));
    red(
        &then("chain", &whole, none),
        &log("chain_failed", "exceeds_credits"),
        "the model says",
    );
    green(
        &then("chain", &broken, none),
        &log("refused", "exceeds_credits"),
    );
    red(
        &then("chain", &broken, half),
        &log("created", "exceeds_credits"),
        "the model says [\"chain_failed\"",
    );
    red(
        &then("chain", &broken, half),
        &log("refused", "exceeds_credits"),
        "was answered",
    );
    red(
        &then("chain", &broken, both),
        &log("created", "created"),
        "the model says",
    );
    // The removed transfer is not visible, but the refused one is.
    let look = |id: &str, seen: &str| {
        let show =
            format!("0 > show-transfer leader {{\"show-transfer\":\"{id}\"}}\n0 ok ={seen} @8\n");
        then("chain", &broken, none) + &show
    };
    let log = log("refused", "exceeds_credits");
    green(&look("o7", "\"absent\""), &log);
    red(&look("o7.1", "\"absent\""), &log, "but at that index it is");
    let refused = r#"{"transfer":{"item":ITEM,"refusal":"exceeds_credits","ledger":"l","debit":["0","5"],"credit":["5","0"],"created":8}}"#;
    let refused = refused.replace("ITEM", &item("o7.1", "a", "b", "7"));
    green(&look("o7.1", &refused), &log);
    red(
        &look("o7", &refused.replace("o7.1", "o7")),
        &log,
        "but at that index it is \"absent\"",
    );
}

#[test]
fn an_account_and_a_ledger_are_opened_once() {
    let open = |limits: u8| {
        format!(
            "{{\"under\":\"o7\",\"account\":{{\"id\":\"a\",\"ledger\":\"l\",\"code\":1,\"limits\":{limits}}}}}"
        )
    };
    let exists = r#"[{"result":"exists","sums":[["0","5"]]}]"#;
    let differs = r#"[{"result":"exists_with_different_fields","fields":["limits"]}]"#;
    let done = format!("{PAID_LOG}8 o7 [\"done\"]\n");
    let not = format!("{PAID_LOG}8 o7 [\"exists_with_different_fields\"]\n");
    green(&then("open-account", &open(1), exists), &done);
    red(
        &then("open-account", &open(1), &exists.replace('5', "6")),
        &done,
        "at that index the account has",
    );
    red(
        &then(
            "open-account",
            &open(1),
            &exists.replace("exists", "created"),
        ),
        &done,
        "was answered",
    );
    green(&then("open-account", &open(0), differs), &not);
    red(
        &then("open-account", &open(0), exists),
        &done,
        "the model says",
    );
    let ledger = r#"{"under":"o7","ledger":{"id":"l","asset":"EUR","scale":3}}"#;
    let differs = differs.replace("limits", "scale");
    green(&then("open-ledger", ledger, &differs), &not);
    red(
        &then("open-ledger", ledger, &differs.replace("scale", "asset")),
        &not,
        "the model says",
    );
    let nowhere = open(1)
        .replace("\"a\"", "\"n\"")
        .replace("\"l\"", "\"nowhere\"");
    let log = format!("{PAID_LOG}8 o7 [\"ledger_not_found\"]\n");
    green(
        &then("open-account", &nowhere, &refused("ledger_not_found")),
        &log,
    );
    red(
        &then("open-account", &nowhere, r#"[{"result":"created"}]"#),
        &done,
        "the model says",
    );
}

#[test]
fn a_repeated_ledger_write_gets_the_same_answer() {
    let again =
        |answer: &str, at: u64| format!("{}1 > again o6\n1 ok ={answer} @{at} n3\n", paid());
    let exists = r#"[{"result":"exists","sums":[["5","0"],["0","5"]]}]"#;
    let log = format!("{PAID_LOG}8 o6 [\"exists\"] dup\n");
    green(&again(exists, 8), &log);
    assert_green("once", &of(&again(exists, 8), &log));
    let other = exists.replace("\"0\",\"5\"", "\"0\",\"9\"");
    red(&again(&other, 8), &log, "the model says");
    assert_red(
        "once",
        &of(&again(&other, 8), &log),
        "sent again, was answered",
    );
    assert_red(
        "once",
        &of(&again(&refused("exceeds_credits"), 8), &log),
        "sent again",
    );
    red(
        &again(exists, 9),
        &log,
        "nothing of it stands there in the log",
    );
    // With an idempotency key, the response is identical to the first one, including its log index.
    let keyed = paid().replace("{\"transfers\"", "{\"under\":\"o6\",\"transfers\"");
    let created = r#"[{"result":"created","sums":[["5","0"],["0","5"]]}]"#;
    let again = |answer: &str, at: u64| format!("{keyed}1 > again o6\n1 ok ={answer} @{at} n3\n");
    let log = format!("{PAID_LOG}8 o6 [\"done\"] dup\n");
    green(&again(created, 7), &log);
    assert_green("once", &of(&again(created, 7), &log));
    red(&again(exists, 7), &log, "the model says");
    assert_red("once", &of(&again(exists, 7), &log), "sent again");
}

#[test]
fn a_chain_that_was_refused_is_never_posted() {
    let chain = [linked("o7", "b", "a", "1"), item("o7.1", "a", "b", "7")].join(",");
    let alone = item("o7.2", "b", "a", "1");
    let value = format!("{{\"transfers\":[{chain},{alone}]}}");
    let told = |results: &str| {
        let results = results.split(' ');
        let fates: Vec<String> = results
            .map(|code| format!(r#"{{"result":"{code}"}}"#))
            .collect();
        format!("[{}]", fates.join(","))
    };
    let twice = |first: &str, second: &str| {
        let first = then("chain", &value, &told(first));
        of(
            &format!("{first}1 > again o7\n1 ok ={} @9 n3\n", told(second)),
            "",
        )
    };
    let first = "chain_failed exceeds_credits created";
    for right in [
        "chain_failed exceeds_credits exists",
        "exceeds_credits chain_failed exists",
        "exists exceeds_credits exists",
    ] {
        assert_green("once", &twice(first, right));
    }
    for wrong in [
        "created created exists",
        "chain_failed exceeds_credits exceeds_credits",
    ] {
        assert_red("once", &twice(first, wrong), "sent again, was answered");
    }
    let posted = "created created created";
    assert_green("once", &twice(posted, "exists exists exists"));
    assert_red("once", &twice(posted, first), "sent again, was answered");
}

#[test]
fn a_repeated_opening_shows_the_account_at_the_index_that_it_names() {
    let opening = r#"{"under":"o6","account":{"id":"b","ledger":"l","code":2,"limits":0}}"#;
    let exists = |debits: u8, more: &str| {
        format!(r#"[{{"result":"exists","sums":[["{debits}","0"]]{more}}}]"#)
    };
    let (first, payment) = (exists(0, ""), item("o7", "b", "a", "5"));
    let script = |again: String| {
        format!(
            "0 > open-account {opening}\n0 ok ={first} @7\n\
             0 > post {{\"transfers\":[{payment}]}}\n0 ok =[{{\"result\":\"created\"}}] @8\n\
             1 > again o6\n1 ok ={again} @7\n"
        )
    };
    let (log, later) = ("7 o6 [\"done\"]\n8 o7 [\"created\"]\n", r#","shown_at":8"#);
    for right in [exists(0, ""), exists(5, later)].map(script) {
        green(&right, log);
        assert_green("once", &of(&right, log));
    }
    red(
        &script(exists(0, later)),
        log,
        "at that index the account has",
    );
    red(&script(exists(5, "")), log, "at that index the account has");
    assert_red("once", &of(&script(exists(5, "")), log), "sent again");
}

#[test]
fn an_opening_shows_a_found_account_after_all_commands_of_its_entry() {
    let opening = r#"{"account":{"id":"b","ledger":"l","code":2,"limits":0}}"#;
    let payment = item("o7", "b", "a", "5");
    let script = |debits: u8| {
        format!(
            "0 > open-account {opening}\n1 > post {{\"transfers\":[{payment}]}}\n\
             0 ok =[{{\"result\":\"exists\",\"sums\":[[\"{debits}\",\"0\"]]}}] @7\n\
             1 ok =[{{\"result\":\"created\"}}] @7\n"
        )
    };
    let log = "7 o6 [\"done\"]\n7 o7 [\"created\"]\n";
    green(&script(5), log);
    red(&script(0), log, "at that index the account has");
}
