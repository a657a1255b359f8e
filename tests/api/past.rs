//! Past balances and statements, compared with sums over all transfers.

use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::cli::quorate;
use crate::nodes::{Nodes, run};

const ACCOUNTS: [&str; 3] = ["bank", "shop", "alice"];

/// A posted transfer.
#[derive(Debug)]
struct Payment {
    id: String,
    time: String,
    index: u64,
    debit: &'static str,
    credit: &'static str,
    cents: i64,
}

/// Posts transfers between three accounts, one to three in each log entry.
async fn with_payments(nodes: &Nodes) -> Vec<Payment> {
    let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
    assert_eq!(nodes.post(1, "/v1/ledgers", &ledger).await.status, 201);
    for id in ACCOUNTS {
        let account = json!({ "id": id, "ledger": "usd" });
        assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 201);
    }
    let mut payments = Vec::new();
    for entry in 0..30 {
        let new: Vec<Payment> = (0..=entry % 3)
            .map(|place| Payment {
                id: format!("t{entry}-{place}"),
                time: String::new(),
                index: 0,
                debit: ACCOUNTS[(entry + place) % 3],
                credit: ACCOUNTS[(entry + place + 1 + entry % 2) % 3],
                cents: 1 + i64::try_from(entry * 37 + place).unwrap(),
            })
            .collect();
        let transfers = new.iter().map(|payment| {
            json!({
                "id": payment.id, "debit_account": payment.debit, "credit_account": payment.credit,
                "amount": cents(payment.cents), "metadata": { "date": "2026-01-02" },
            })
        });
        let batch = json!({ "transfers": transfers.collect::<Vec<_>>() });
        let posted = nodes.post(1, "/v1/transfers/batch", &batch).await;
        assert_eq!(posted.status, 200, "{posted:?}");
        let shown = nodes.get(1, &format!("/v1/transfers/{}", new[0].id)).await;
        let shown = shown.json();
        let (time, index) = (&shown["created_at"], &shown["created_index"]);
        payments.extend(new.into_iter().map(|payment| Payment {
            time: time.as_str().unwrap().to_owned(),
            index: index.as_str().unwrap().parse().unwrap(),
            ..payment
        }));
    }
    payments
}

/// Adds up all transfers of an account before `time`. Times in this format have the order of their texts.
fn balance(payments: &[Payment], account: &str, time: &str) -> String {
    let before = payments.iter().filter(|payment| *payment.time < *time);
    let cents: i64 = before
        .map(|payment| match account {
            _ if account == payment.credit => payment.cents,
            _ if account == payment.debit => -payment.cents,
            _ => 0,
        })
        .sum();
    let sign = if cents < 0 { "-" } else { "" };
    format!("{sign}{}.{:02}", cents.abs() / 100, cents.abs() % 100)
}

/// Returns `time` moved by some nanoseconds.
fn moved(time: &str, by: i64) -> String {
    let (seconds, fraction) = time.split_once('.').unwrap();
    let nanos: i64 = fraction.trim_end_matches('Z').parse().unwrap();
    format!("{seconds}.{:09}Z", (nanos + by).clamp(0, 999_999_999))
}

/// Returns the time of each entry, and the moments right before and right after it.
fn moments(payments: &[Payment]) -> Vec<String> {
    let around = |payment: &Payment| [-1, 0, 1].map(|by| moved(&payment.time, by));
    let mut moments: Vec<String> = payments.iter().flat_map(around).collect();
    moments.extend(["2001-01-31T00:00:00Z", "2200-01-31T00:00:00Z"].map(str::to_owned));
    moments.sort();
    moments.dedup();
    moments
}

/// Returns the lines of a statement from all its pages.
async fn statement(nodes: &Nodes, target: &str) -> Vec<Value> {
    let (mut lines, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = nodes.get(1, &format!("{target}&limit=7{cursor}")).await;
        assert_eq!(page.status, 200, "{page:?}");
        let page = page.json();
        lines.extend(page["data"].as_array().unwrap().clone());
        match page["next_cursor"].as_str() {
            Some(next) => cursor = format!("&cursor={next}"),
            None => return lines,
        }
    }
}

#[test]
fn a_past_balance_is_the_sum_of_all_transfers_before_that_moment() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let payments = with_payments(&nodes).await;
        for time in moments(&payments) {
            let list = nodes.get(1, &format!("/v1/accounts?at={time}")).await;
            let list = list.json();
            for account in ACCOUNTS {
                let target = format!("/v1/accounts/{account}?at={time}");
                let shown = nodes.get(1, &target).await;
                if time.starts_with("2001") {
                    assert_eq!(shown.problem(), (404, "account_not_found".to_owned()));
                    assert!(
                        shown.json()["detail"]
                            .to_string()
                            .contains("did not exist yet")
                    );
                    assert_eq!(list["data"], json!([]));
                    continue;
                }
                let shown = shown.json();
                let expected = balance(&payments, account, &time);
                assert_eq!(shown["balance"]["display"], expected, "{account} at {time}");
                let mut rows = list["data"].as_array().unwrap().iter();
                let row = rows.find(|row| row["id"] == account).unwrap();
                assert_eq!(row["balance"], shown["balance"], "{account} at {time}");
            }
        }
        for payment in &payments {
            let target = format!("/v1/accounts/bank?at_index={}", payment.index);
            let shown = nodes.get(1, &target).await;
            assert_eq!(shown.header("quorate-index"), payment.index.to_string());
            let expected = balance(&payments, "bank", &moved(&payment.time, 1));
            assert_eq!(shown.json()["balance"]["display"], expected);
        }
        nodes.end().await;
    });
}

/// `QUORATE_CASES` sets the number of periods, for a long run.
#[test]
fn a_statement_leads_from_the_opening_to_the_closing_balance() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let payments = with_payments(&nodes).await;
        let moments = moments(&payments);
        let mut random = 1_usize;
        let rounds = std::env::var("QUORATE_CASES").map_or(200, |count| count.parse().unwrap());
        for round in 0..rounds {
            let mut period = [0, 1].map(|_| {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                &moments[(random >> 33) % moments.len()]
            });
            period.sort();
            let ([from, to], account) = (period, ACCOUNTS[round % 3]);
            let target = format!("/v1/accounts/{account}/statement?from={from}&to={to}");
            let lines = statement(&nodes, &target).await;
            let balance = |time: &str| balance(&payments, account, time);
            let [opening, transfers @ .., closing] = &lines[..] else {
                panic!("{lines:?}")
            };
            let ends = [&opening["type"], &opening["balance"]];
            assert_eq!(ends, [&json!("opening"), &json!(balance(from))], "{target}");
            let ends = [&closing["type"], &closing["balance"]];
            assert_eq!(ends, [&json!("closing"), &json!(balance(to))], "{target}");

            let expected = payments.iter().filter(|payment| {
                let is_inside = *payment.time >= **from && *payment.time < **to;
                is_inside && [payment.debit, payment.credit].contains(&account)
            });
            let expected: Vec<&str> = expected.map(|payment| &*payment.id).collect();
            let found = transfers.iter().map(|line| line["id"].as_str().unwrap());
            assert_eq!(found.collect::<Vec<_>>(), expected, "{target}");
            let cents = |value: &Value| {
                let text = value.as_str().unwrap_or("0").replace('.', "");
                text.parse::<i64>().unwrap()
            };
            for (before, line) in lines.iter().zip(transfers) {
                let sum =
                    cents(&before["balance"]) + cents(&line["credit"]) - cents(&line["debit"]);
                assert_eq!(cents(&line["balance"]), sum, "{target}: {line}");
            }
        }

        let target = "/v1/accounts/shop/statement?";
        let lines = statement(&nodes, target).await;
        let ask = async |media| {
            let answer = nodes.ask(1, "GET", target, &[("accept", media)], "").await;
            String::from_utf8(answer.body.to_vec()).unwrap()
        };
        let text = ask("application/x-ndjson").await;
        let parsed = text.lines().map(|line| serde_json::from_str(line).unwrap());
        assert_eq!(parsed.collect::<Vec<Value>>(), lines);
        let csv = ask("text/csv").await;
        let csv: Vec<&str> = csv.split_terminator("\r\n").collect();
        assert_eq!(csv.len(), lines.len() + 1);
        assert_eq!(
            csv[..2],
            [
                "type,time,date,id,other_account,debit,credit,balance,asset,metadata,final",
                "opening,,,,,,,0.00,USD,,"
            ]
        );
        let first = &payments
            .iter()
            .find(|payment| payment.debit == "shop" || payment.credit == "shop");
        let first = first.unwrap();
        let start = format!("transfer,{},2026-01-02,{},", first.time, first.id);
        assert!(csv[2].starts_with(&start), "{}", csv[2]);
        assert!(
            csv[2].ends_with(r#",USD,"{""date"":""2026-01-02""}","#),
            "{}",
            csv[2]
        );
        nodes.end().await;
    });
}

#[test]
fn every_node_shows_the_same_past_also_after_a_restart() {
    run(async {
        let mut nodes = Nodes::formed(3).await;
        let payments = with_payments(&nodes).await;
        let (middle, last) = (&payments[payments.len() / 2], payments.last().unwrap());
        let (time, index) = (&middle.time, middle.index);
        let targets = [
            format!("/v1/accounts/shop?at={time}"),
            format!("/v1/accounts/shop?at_index={index}"),
            format!("/v1/accounts?limit=2&at={time}"),
            format!("/v1/accounts/shop/statement?limit=5&to={time}"),
        ];
        let mut expected = Vec::new();
        for target in &targets {
            let answer = nodes.get(1, target).await;
            assert_eq!(answer.status, 200, "{answer:?}");
            expected.push(answer.body);
        }
        let written = nodes.put(1, "/v1/kv/a", &[], "later").await;
        let session = [("quorate-session", written.header("quorate-session"))];
        for restarted in [None, Some(2), Some(3)] {
            if let Some(id) = restarted {
                nodes.restart(id).await;
            }
            for id in 1..=3 {
                for level in ["leader", "lease", "follower"] {
                    for (target, expected) in targets.iter().zip(&expected) {
                        let target =
                            format!("{target}&consistency={level}&min_index={}", last.index);
                        let answer = nodes.ask(id, "GET", &target, &session, "").await;
                        assert_eq!(answer.body, expected, "node {id}: {target}");
                    }
                }
            }
        }
        nodes.end().await;
    });
}

#[test]
fn the_past_of_an_idle_cluster_becomes_final() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let payments = with_payments(&nodes).await;
        let last = &payments.last().unwrap().time;
        let is_final = async |time: &str, level: &str| {
            let target = format!("/v1/accounts/bank?at={time}&consistency={level}");
            nodes.get(1, &target).await.json()["final"] == true
        };
        let now = moved(last, 1);
        assert!(is_final(last, "follower").await);
        assert!(
            !is_final(&now, "follower").await,
            "an entry can still follow"
        );
        // The leader lets time pass in the log, because nothing else does.
        nodes.wait_for(|| is_final(&now, "leader")).await;
        assert!(is_final(&now, "follower").await);
        assert!(!is_final("2200-01-31", "leader").await);
        nodes.end().await;
    });
}

#[test]
fn a_wrong_moment_is_refused_with_its_reason() {
    run(async {
        let nodes = Nodes::formed(1).await;
        with_payments(&nodes).await;
        for (target, status, code) in [
            ("bank?at=yesterday", 400, "invalid_value"),
            ("bank?at=2026-02-30", 400, "invalid_value"),
            ("bank?at_index=-1", 400, "invalid_value"),
            ("bank?at=2026-01-31&at_index=5", 400, "invalid_value"),
            ("bank?at_index=1000000", 412, "index_not_reached"),
            ("nobody?at=2200-01-31", 404, "account_not_found"),
            ("nobody/statement", 404, "account_not_found"),
            (
                "bank/statement?from=2026-02-01&to=2026-01-01",
                400,
                "invalid_value",
            ),
            ("bank/statement?at=2026-02-01", 400, "unknown_parameter"),
        ] {
            let refused = nodes.get(1, &format!("/v1/accounts/{target}")).await;
            assert_eq!(refused.problem(), (status, code.to_owned()), "{target}");
        }
        let first = nodes.get(1, "/v1/accounts/bank/statement?limit=1").await;
        let first = first.json();
        let cursor = first["next_cursor"].as_str().unwrap();
        for other in ["bank/statement?from=2026-01-01&", "shop/statement?"] {
            let target = format!("/v1/accounts/{other}cursor={cursor}");
            let refused = nodes.get(1, &target).await.problem();
            assert_eq!(refused, (400, "invalid_cursor".to_owned()));
        }
        nodes.end().await;
    });
}

#[test]
fn a_past_trial_balance_lists_all_accounts_and_their_sums() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let payments = with_payments(&nodes).await;
        let url = format!("http://{}", nodes.addresses[0]);
        let time = &payments[payments.len() / 2].time;
        let ran = quorate(&url, &["trial-balance", "usd", "--at", time, "-o", "csv"]).await;
        assert_eq!(ran.code, 0, "{ran:?}");
        let lines: Vec<&str> = ran.out.lines().collect();
        assert_eq!(lines[0], "account,debits,credits,balance,asset");
        assert_eq!(lines.len(), 4, "{lines:?}");
        for (line, account) in lines[1..].iter().zip(["alice", "bank", "shop"]) {
            let end = format!(",{},USD", balance(&payments, account, time));
            assert!(line.starts_with(account) && line.ends_with(&end), "{line}");
        }
        let before = payments.iter().filter(|payment| payment.time < *time);
        let total: i64 = before.map(|payment| payment.cents).sum();
        let total = format!("{}.{:02} USD", total / 100, total % 100);
        let sums = format!("debits {total}, credits {total}");
        assert!(ran.err.contains(&sums), "{sums}: {ran:?}");

        let shown = quorate(&url, &["account", "show", "bank", "--at", time]).await;
        let expected = format!("{} USD", balance(&payments, "bank", time));
        assert!(shown.out.contains(&expected), "{shown:?}");
        let args = ["account", "statement", "bank", "--to", time, "-o", "csv"];
        let printed = quorate(&url, &args).await;
        let last = printed.out.lines().last().unwrap();
        let expected = format!(
            "closing,{time},,,,,,{},USD,,true",
            balance(&payments, "bank", time)
        );
        assert_eq!(last, expected);
        let unknown = quorate(&url, &["trial-balance", "eur", "--at", time]).await;
        assert_ne!(unknown.code, 0, "{unknown:?}");
        nodes.end().await;
    });
}

#[test]
fn a_statement_by_date_counts_each_transfer_on_the_day_in_its_metadata() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let url = format!("http://{}", nodes.addresses[0]);
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        assert_eq!(nodes.post(1, "/v1/ledgers", &ledger).await.status, 201);
        for (id, is_loan) in [("bank", false), ("loan", true)] {
            let limits = json!({ "credits_must_not_exceed_debits": is_loan });
            let account = json!({ "id": id, "ledger": "usd", "limits": limits });
            assert_eq!(nodes.post(1, "/v1/accounts", &account).await.status, 201);
        }
        let transfer = |id: &str, [debit, credit]: [&str; 2], amount: &str, date: &str| json!({ "id": id, "debit_account": debit, "credit_account": credit, "amount": cents(amount), "metadata": { "date": date } });
        let (lent, paid) = (["loan", "bank"], ["bank", "loan"]);
        // The first page of the whole statement has nothing of the period.
        let old = (0..1200).map(|n| transfer(&format!("old{n}"), lent, "1", "2019-12-31"));
        let transfers = Value::from_iter(old.chain([
            transfer("february", lent, "7", "2020-02-01"),
            transfer("last", lent, "500", "2020-01-31"),
            json!({ "id": "today", "debit_account": "loan", "credit_account": "bank", "amount": "0.09" }),
            transfer("first", paid, "1250", "2020-01-01"),
        ]));
        let batch = json!({ "transfers": transfers });
        let posted = nodes.post(1, "/v1/transfers/batch", &batch).await;
        assert_eq!(posted.status, 200, "{posted:?}");
        let statement = async |more: &str| {
            let args = format!("account statement loan --by date {more}");
            quorate(&url, &args.split(' ').collect::<Vec<_>>()).await
        };
        let january = statement("--from 2020-01-01 --to 2020-02-01").await;
        assert_eq!(
            january.out.lines().collect::<Vec<_>>(),
            [
                "TYPE      DATE        ID     OTHER ACCOUNT  DEBIT  CREDIT  BALANCE  ASSET  FINAL",
                "opening   2020-01-01  -      -              -      -       12.00    USD    -",
                "transfer  2020-01-01  first  bank           -      12.50   -0.50    USD    -",
                "transfer  2020-01-31  last   bank           5.00   -       4.50     USD    -",
                "closing   2020-02-01  -      -              -      -       4.50     USD    false",
            ]
        );
        let rest = statement("--from 2020-02-01 -o json").await;
        let rest = rest.json();
        let [_, february, today, closing] = &rest["data"].as_array().unwrap()[..] else {
            panic!("{rest}")
        };
        assert_eq!(
            [&february["balance"], &closing["balance"]],
            ["4.57", "4.66"]
        );
        assert_eq!(today["date"], today["time"].as_str().unwrap()[..10]);
        for wrong in [
            "--from 2020-01-01T10:00:00Z",
            "--to 20-01-01",
            "--from 2020-01-02 --to 2020-01-01",
        ] {
            let ran = statement(wrong).await;
            assert_eq!((ran.code, &*ran.out), (2, ""), "{ran:?}");
        }
        let huge = transfer("huge", lent, &(1_u128 << 127).to_string(), "2020-03-01");
        assert_eq!(nodes.post(1, "/v1/transfers", &huge).await.status, 201);
        let ran = statement("-o csv").await;
        assert!(
            ran.out
                .contains(",1701411834604692317316873037158841061.94,"),
            "{ran:?}"
        );
        nodes.end().await;
    });
}
