//! Sums by prefix, balances by date, and spreadsheets.

use std::cell::Cell;
use std::collections::BTreeSet;

use futures_util::future::{join, join_all};
use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::nodes::{Nodes, run};
use crate::permissions::{ask, closed, create};

const SUMS: &str = "/v1/ledgers/usd/sums";
/// More accounts than the node reads at once.
const SELLERS: usize = 1100;

async fn post(nodes: &Nodes, path: &str, body: Value) {
    // Under load, a write can time out or meet an election. Its id makes a repetition safe.
    let mut answer = nodes.post(1, path, &body).await;
    for _ in 0..5 {
        if matches!(answer.status, 429 | 503 | 504) {
            answer = nodes.post(1, path, &body).await;
        }
    }
    assert!(matches!(answer.status, 200 | 201), "{answer:?}");
}

async fn get(nodes: &Nodes, target: &str) -> Value {
    let answer = nodes.get(1, target).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()
}

async fn spreadsheet(nodes: &Nodes, target: &str) -> Vec<String> {
    let target = format!("{target}&layout=spreadsheet");
    let answer = nodes
        .ask(1, "GET", &target, &[("accept", "text/csv")], "")
        .await;
    assert_eq!(answer.status, 200, "{answer:?}");
    let text = std::str::from_utf8(&answer.body).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Returns the rows of `page` and of all later pages of the list `target`.
async fn rows_from(nodes: &Nodes, target: &str, mut page: Value) -> Vec<Value> {
    let mut rows = page["data"].as_array().unwrap().clone();
    while let Some(cursor) = page["next_cursor"].as_str() {
        page = get(nodes, &format!("{target}&cursor={cursor}")).await;
        rows.extend_from_slice(page["data"].as_array().unwrap());
    }
    rows
}

fn number(text: &Value) -> i64 {
    text.as_str().unwrap().parse().unwrap()
}

async fn open_account(nodes: &Nodes, id: String) {
    post(nodes, "/v1/accounts", json!({ "id": id, "ledger": "usd" })).await;
}

async fn with_books(nodes: &Nodes) {
    for (id, asset) in [("usd", "USD"), ("eur", "EUR")] {
        post(
            nodes,
            "/v1/ledgers",
            json!({ "id": id, "asset": asset, "scale": 2 }),
        )
        .await;
    }
    let foreign = json!({ "id": "s:eu:x", "ledger": "eur", "metadata": { "name": "@x" } });
    post(nodes, "/v1/accounts", foreign).await;
    open_account(nodes, "bank".to_owned()).await;
    for (id, account, amount, metadata) in [
        (
            "t1",
            "s:eu:a",
            "1250",
            json!({ "date": "1969-12-31", "note": "=1+1" }),
        ),
        ("t2", "s:eu:b", "300", json!({ "date": "2020-02-01" })),
        ("t3", "s:z", "7", json!({ "due": "soon" })),
    ] {
        open_account(nodes, account.to_owned()).await;
        let transfer = json!({
            "id": id, "debit_account": "bank", "credit_account": account, "amount": cents(amount), "metadata": metadata,
        });
        post(nodes, "/v1/transfers", transfer).await;
    }
}

#[test]
fn a_sum_equals_its_accounts_at_the_same_index_under_load() {
    run(async {
        let nodes = Nodes::formed_with(3, |config| config.state.accounts_bytes = 64 << 10).await;
        with_books(&nodes).await;
        let seller = |number: usize| format!("sellers:{}:{}", number % 4, number % SELLERS);
        for first in (0..SELLERS).step_by(50) {
            join_all((first..first + 50).map(|number| open_account(&nodes, seller(number)))).await;
        }
        let is_done = Cell::new(false);
        let write = &async |writer: usize| {
            for round in (writer..).step_by(3).take_while(|_| !is_done.get()) {
                let transfers = (round * 20..(round + 1) * 20).map(|number| {
                    json!({
                        "id": format!("load{number}"), "amount": cents(number + 1),
                        "debit_account": seller(number * 37), "credit_account": seller(number * 37 + 3),
                    })
                });
                let batch = json!({ "transfers": transfers.collect::<Vec<_>>() });
                post(&nodes, "/v1/transfers/batch", batch).await;
                open_account(&nodes, format!("sellers:3:new{round}")).await;
            }
        };
        let target = format!("{SUMS}?prefix=sellers:&depth=1");
        let read = async {
            let (mut answers, mut indexes) = (Vec::new(), BTreeSet::new());
            while answers.len() < 12 {
                let level = ["leader", "lease", "follower"][answers.len() % 3];
                let sums = get(&nodes, &format!("{target}&consistency={level}")).await;
                answers.extend(indexes.insert(number(&sums["index"])).then_some(sums));
            }
            is_done.set(true);
            answers
        };
        for mut sums in join(read, join_all((0..3).map(write))).await.0 {
            let at = format!("at_index={}", number(&sums["index"]));
            let list = format!("/v1/accounts?prefix=sellers:&limit=1000&{at}");
            let accounts = rows_from(&nodes, &list, get(&nodes, &list).await).await;
            let groups = sums["groups"].as_array().unwrap();
            assert_eq!(groups.len(), 4);
            for group in groups.iter().chain([&sums]) {
                let prefix = group["prefix"].as_str().unwrap();
                let is_member = |row: &&Value| row["id"].as_str().unwrap().starts_with(prefix);
                let members = accounts.iter().filter(is_member);
                assert_eq!(group["accounts"], members.clone().count().to_string());
                for field in ["debits_posted", "credits_posted", "balance"] {
                    let sum: i64 = members
                        .clone()
                        .map(|row| number(&row["balance"][field]))
                        .sum();
                    assert_eq!(number(&group[field]), sum, "{field} of {prefix} with {at}");
                }
            }
            sums["final"] = true.into();
            assert_eq!(get(&nodes, &format!("{target}&{at}")).await, sums);
        }
        let count = number(&get(&nodes, &target).await["accounts"]);
        let lines = spreadsheet(&nodes, "/v1/accounts?prefix=sellers:").await;
        assert_eq!(lines.len(), 1 + usize::try_from(count).unwrap());
        nodes.end().await;
    });
}

#[test]
fn transfers_count_by_their_dates_at_the_index_of_the_first_page() {
    run(async {
        let nodes = Nodes::formed(1).await;
        with_books(&nodes).await;
        for (day, cents) in [
            ("1969-12-31", 0),
            ("2020-02-01", 1250),
            ("2020-02-02", 1550),
            ("2400-01-01", 1557),
        ] {
            let sums = get(&nodes, &format!("{SUMS}?prefix=s:&by=date&at={day}")).await;
            assert_eq!(number(&sums["balance"]), cents, "{day}");
            let target = format!("/v1/ledgers/usd/trial-balance?by=date&at={day}");
            let trial = get(&nodes, &target).await;
            assert_eq!(number(&trial["summed"]["debits_posted"]), cents, "{day}");
            assert!(
                trial["balanced"] == true && trial["final"] == false,
                "{trial}"
            );
        }
        let list = "/v1/accounts?ledger=usd&by=date&at=2020-02-01&limit=1";
        let before = get(&nodes, list).await;
        let change = json!({ "metadata": { "date": "2020-01-31" } });
        let changed = ask(&nodes, 1, None, "PATCH", "/v1/transfers/t2", change).await;
        assert_eq!(changed.status, 200);
        let after = get(&nodes, list).await;
        for (first, wanted) in [
            (before, [-1250, 1250, 0, 0]),
            (after, [-1550, 1250, 300, 0]),
        ] {
            let rows = rows_from(&nodes, list, first).await;
            let balances = rows.iter().map(|row| number(&row["balance"]["balance"]));
            assert_eq!(balances.collect::<Vec<_>>(), wanted);
        }
        for wrong in [
            "by=date",
            "by=time&at=2020-01-01",
            "by=date&at=2020-01-01T00:00:00Z",
            "by=date&at=2020-01-01&at_index=1",
            "prefix=s:*",
            "depth=17",
            "layout=spreadsheet",
        ] {
            let answer = nodes.get(1, &format!("{SUMS}?{wrong}")).await;
            assert_eq!(answer.status, 400, "{wrong}");
        }
        nodes.end().await;
    });
}

#[test]
fn spreadsheets_have_decimals_and_columns_for_metadata() {
    run(async {
        let nodes = Nodes::formed(1).await;
        with_books(&nodes).await;
        assert_eq!(
            spreadsheet(&nodes, &format!("{SUMS}?depth=2")).await,
            [
                "prefix,depth,accounts,debits,credits,balance,asset,final,normal_side",
                ",0,4,15.57,15.57,0.00,USD,,credit",
                "s:,1,3,0.00,15.57,15.57,USD,,credit",
                "s:eu:,2,2,0.00,15.50,15.50,USD,,credit",
            ]
        );
        let accounts = "/v1/accounts?by=date&at=2020-02-01";
        let (transfers, statement) = ("/v1/transfers?ledger=usd", "/v1/accounts/bank/statement?");
        let names = ",metadata.date,metadata.due,metadata.note,other_metadata";
        for (target, row, start, end) in [
            (
                accounts,
                0,
                "account,debits,",
                ",final,metadata.name,other_metadata",
            ),
            (accounts, 1, "bank,12.50,0.00,-12.50,USD,", ",false,,"),
            (accounts, 4, "s:eu:x,0.00,0.00,0.00,EUR,", ",'@x,"),
            (transfers, 0, "date,id,", names),
            (
                transfers,
                1,
                "1969-12-31,t1,transfer,posted,bank,s:eu:a,12.50,USD,",
                ",'=1+1,",
            ),
            (statement, 0, "type,date,", names),
            (
                statement,
                2,
                "transfer,1969-12-31,t1,s:eu:a,12.50,,-12.50,USD,",
                ",'=1+1,",
            ),
        ] {
            let line = &spreadsheet(&nodes, target).await[row];
            assert!(line.starts_with(start) && line.ends_with(end), "{line}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_token_adds_up_only_its_prefix() {
    run(async {
        let (nodes, admin) = closed().await;
        let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        ask(&nodes, 1, Some(&admin), "POST", "/v1/ledgers", ledger).await;
        let account = json!({ "id": "s:a", "ledger": "usd" });
        ask(&nodes, 1, Some(&admin), "POST", "/v1/accounts", account).await;
        let token = create(&nodes, Some(&admin), "shop", &["ledger:read:s:"]).await;
        for (prefix, status) in [("s:", 200), ("s:eu:", 200), ("s", 403), ("", 403)] {
            let target = format!("{SUMS}?prefix={prefix}");
            let answer = ask(&nodes, 1, Some(&token), "GET", &target, Value::Null).await;
            assert_eq!(answer.status, status, "{prefix}");
        }
        nodes.end().await;
    });
}
