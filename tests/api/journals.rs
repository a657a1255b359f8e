//! Journals of plain text accounting, from the command line.

use std::slice;

use serde_json::{Value, json};

use crate::cli::{Ran, expect, file, prepared, quorate};
use crate::nodes::{Nodes, run};
use crate::window::{cluster, set_age, transfer, wait_closed};

const HEADING: &str = "\"txnidx\",\"date\",\"date2\",\"status\",\"code\",\"description\",\"comment\",\"account\",\"amount\",\"commodity\"\n";

/// A transaction that moves an amount from the bank to `account`, as rows of `hledger print`.
fn paid(number: u32, day: u32, description: &str, account: &str, amount: &str) -> String {
    let head = format!("\"{number}\",\"2026-01-{day:02}\",\"\",\"*\",\"\",\"{description}\",\"\"");
    format!("{head},\"{account}\",\"{amount}\",\"$\"\n{head},\"assets:bank\",\"-{amount}\",\"$\"\n")
}

async fn import(url: &str, rows: &[String], options: &[&str]) -> Ran {
    let (_dir, path) = file("journal.csv", format!("{HEADING}{}", rows.concat()));
    let command = [
        "journal",
        "import",
        &path,
        "--commodity",
        "$=USD",
        "-o",
        "json",
    ];
    quorate(url, &[&command[..], options].concat()).await
}

fn summary(created: u64, exists: u64) -> Value {
    json!({ "created": created, "exists": exists, "refused": 0 })
}

async fn balance(nodes: &Nodes, account: &str) -> String {
    let account = nodes.get(1, &format!("/v1/accounts/{account}")).await;
    let balance = account.json()["balance"]["display"]
        .as_str()
        .map(str::to_owned);
    balance.unwrap_or_else(|| panic!("{account:?}"))
}

#[test]
fn a_journal_is_posted_once_and_additions_later() {
    run(async {
        let (nodes, url) = prepared().await;
        let coffee = paid(1, 3, "Coffee", "expenses:food", "3.50");
        let second = paid(2, 3, "Coffee", "expenses:food", "3.50");
        let rent = paid(3, 5, "Rent", "expenses:rent", "980");
        let dry = import(&url, &[coffee.clone(), second.clone()], &["--dry-run"]).await;
        assert_eq!(dry.json()["summary"], summary(2, 0), "{dry:?}");
        assert_eq!(dry.json()["accounts"][0]["id"], "assets:bank@USD");
        assert_eq!(
            nodes.get(1, "/v1/accounts/assets:bank@USD").await.status,
            404
        );
        for (rows, created, exists) in [
            (vec![coffee.clone(), second.clone()], 2, 0),
            (vec![coffee.clone(), second.clone()], 0, 2),
            (vec![rent, coffee, second], 1, 2),
        ] {
            let ran = import(&url, &rows, &[]).await;
            assert_eq!(
                (ran.code, &ran.json()["summary"]),
                (0, &summary(created, exists)),
                "{ran:?}"
            );
        }
        let dry = import(
            &url,
            &[paid(1, 3, "Coffee", "expenses:food", "3.50")],
            &["--dry-run"],
        )
        .await;
        assert_eq!(dry.json()["summary"], summary(0, 1), "{dry:?}");
        assert_eq!(balance(&nodes, "expenses:food@USD").await, "7.00");
        assert_eq!(balance(&nodes, "assets:bank@USD").await, "-987.00");
        nodes.end().await;
    });
}

#[test]
fn an_edited_transaction_is_reported_and_can_replace_the_old_one() {
    run(async {
        let (nodes, url) = prepared().await;
        let old = [
            paid(1, 3, "Coffee", "expenses:food", "3.50"),
            paid(2, 4, "Tea", "expenses:food", "2.00"),
        ];
        let new = [
            paid(1, 3, "Coffee", "expenses:food", "5.30"),
            old[1].clone(),
        ];
        assert_eq!(import(&url, &old, &[]).await.code, 0);
        let ran = import(&url, &new, &[]).await;
        assert_eq!(ran.code, 4, "{ran:?}");
        assert!(
            ran.err.contains("Coffee") && ran.err.contains("--edited replace"),
            "{ran:?}"
        );
        assert!(
            ran.err.contains("assets:bank@USD  -5.30   -3.50 "),
            "{ran:?}"
        );
        assert_eq!(balance(&nodes, "expenses:food@USD").await, "5.50");
        for (created, exists) in [(2, 1), (0, 2)] {
            let ran = import(&url, &new, &["--edited", "replace"]).await;
            assert_eq!(ran.json()["summary"], summary(created, exists), "{ran:?}");
            assert_eq!(balance(&nodes, "expenses:food@USD").await, "7.30");
        }
        // The old version returns. It was reversed, so it is posted again.
        let ran = import(&url, &old, &["--edited", "replace"]).await;
        assert_eq!(ran.json()["summary"], summary(2, 1), "{ran:?}");
        assert_eq!(balance(&nodes, "expenses:food@USD").await, "5.50");
        let ran = import(&url, &new, &["--edited", "add"]).await;
        assert_eq!(ran.json()["summary"], summary(1, 1), "{ran:?}");
        assert_eq!(balance(&nodes, "expenses:food@USD").await, "10.80");
        nodes.end().await;
    });
}

#[test]
fn a_corrected_date_at_the_end_of_a_journal_is_an_edit() {
    run(async {
        let (nodes, url) = prepared().await;
        let coffee = paid(1, 3, "Coffee", "expenses:food", "3.50");
        let rent = |day| paid(2, day, "Rent", "expenses:rent", "980");
        assert_eq!(import(&url, &[coffee.clone(), rent(5)], &[]).await.code, 0);
        let ran = import(&url, &[coffee, rent(4)], &[]).await;
        assert_eq!(ran.code, 4, "{ran:?}");
        assert_eq!(balance(&nodes, "expenses:rent@USD").await, "980.00");
        nodes.end().await;
    });
}

#[test]
fn payments_follow_the_deposits_of_the_days_before() {
    run(async {
        let (nodes, url) = prepared().await;
        let bank = ["account", "create", "assets:bank@USD", "--ledger", "usd"];
        let limit = ["--debits-must-not-exceed-credits"];
        assert_eq!(quorate(&url, &[&bank[..], &limit].concat()).await.code, 0);
        // The last day comes first in the file.
        let rows = (1..=28).rev().map(|day| match day % 2 {
            0 => paid(30 - day, day, "Rent", "expenses:rent", "10"),
            _ => paid(30 - day, day, "Salary", "to", "10")
                .replace("assets:bank", "income:salary")
                .replace("\"to\"", "\"assets:bank\""),
        });
        let ran = import(&url, &rows.collect::<Vec<_>>(), &[]).await;
        assert_eq!(ran.json()["summary"], summary(28, 0), "{ran:?}");
        assert_eq!(balance(&nodes, "assets:bank@USD").await, "0.00");
        nodes.end().await;
    });
}

#[test]
fn a_closed_account_stops_the_import() {
    run(async {
        let (nodes, url) = prepared().await;
        let coffee = paid(1, 3, "Coffee", "expenses:food", "3.50");
        assert_eq!(import(&url, &[coffee], &[]).await.code, 0);
        let closed = quorate(&url, &["account", "close", "expenses:food@USD"]).await;
        assert_eq!(closed.code, 0, "{closed:?}");
        let rows = [
            paid(1, 4, "Rent", "expenses:rent", "980"),
            paid(2, 5, "Tea", "expenses:food", "2"),
        ];
        let ran = import(&url, &rows, &[]).await;
        assert_eq!(ran.code, 2, "{ran:?}");
        let remedy = "line 4: the account expenses:food@USD is closed. Open it again: quorate account reopen expenses:food@USD";
        assert!(ran.err.contains(remedy), "{ran:?}");
        assert_eq!(balance(&nodes, "assets:bank@USD").await, "-3.50");
        nodes.end().await;
    });
}

#[test]
fn a_new_ledger_of_a_currency_has_cents() {
    run(async {
        let (nodes, url) = prepared().await;
        for (day, amount) in [(3, "4"), (4, "2.50")] {
            let row = paid(1, day, "Tea", "expenses:food", amount).replace('$', "EUR");
            let ran = import(&url, &[row], &[]).await;
            assert_eq!(ran.code, 0, "{ran:?}");
        }
        assert_eq!(balance(&nodes, "expenses:food@EUR").await, "6.50");
        nodes.end().await;
    });
}

#[test]
fn a_wrong_journal_changes_nothing() {
    run(async {
        let (nodes, url) = prepared().await;
        let good = paid(1, 3, "Coffee", "expenses:food", "3.50");
        let precise = paid(2, 3, "Fuel", "expenses:car", "3.505");
        let ran = import(&url, &[good, precise], &[]).await;
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(
            ran.err
                .contains("journal.csv, line 4: \"3.505\" has 3 decimal places"),
            "{ran:?}"
        );
        let (_dir, path) = file(
            "journal.csv",
            format!("{HEADING}{}", paid(1, 3, "x", "a", "1")),
        );
        let ran = quorate(&url, &["journal", "import", &path]).await;
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.err.contains("--commodity '$=CODE'"), "{ran:?}");
        let accounts = nodes.get(1, "/v1/accounts").await.json();
        assert_eq!(
            accounts["data"].as_array().map(Vec::len),
            Some(2),
            "{accounts}"
        );
        nodes.end().await;
    });
}

#[test]
fn an_export_has_every_transaction_once() {
    run(async {
        let (nodes, url) = prepared().await;
        let rows = [paid(1, 3, "Coffee; black", "expenses:food", "3.50")];
        assert_eq!(import(&url, &rows, &[]).await.code, 0);
        let postings = json!([
            { "debit_account": "bank", "credit_account": "users:alice", "amount": "12.50" },
            { "debit_account": "users:alice", "credit_account": "bank", "amount": "0.30" },
        ]);
        let order = json!({ "id": "o77", "metadata": { "date": "2026-01-02", "order": "7:7" }, "postings": postings });
        assert_eq!(nodes.post(1, "/v1/transactions", &order).await.status, 201);
        let journal = quorate(&url, &["journal", "export"]).await;
        assert_eq!(
            journal.out,
            "; Exported from Quorate. Prices and balance assertions are not kept.\n\n\
             2026-01-02 * o77\n    ; order: 7:7\n    ; quorate-id: o77\n    bank  -12.20 USD\n    users:alice  12.20 USD\n\n\
             2026-01-03 * Coffee, black\n    assets:bank  -3.50 USD\n    expenses:food  3.50 USD\n",
            "{journal:?}"
        );
        let beancount = quorate(&url, &["journal", "export", "--beancount"]).await;
        for part in [
            "2026-01-02 open Equity:Users:Alice\n  name: \"users:alice\"\n",
            "2026-01-03 * \"Coffee; black\"\n    Assets:Bank  -3.50 USD\n    Expenses:Food  3.50 USD\n",
        ] {
            assert!(beancount.out.contains(part), "{beancount:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_journal_has_the_whole_of_a_capture_with_excess_and_no_adjustment() {
    run(async {
        let (nodes, url) = prepared().await;
        let raise = json!({ "kind": "adjust", "of": "h", "change": "2.00" });
        let capture =
            |amount| json!({ "kind": "capture", "of": "h", "amount": amount, "excess": true });
        let hold = json!({ "kind": "hold", "debit_account": "bank", "credit_account": "users:alice", "amount": "5.00" });
        for (id, postings) in [
            ("h", json!([hold])),
            ("raise", json!([raise])),
            ("tip", json!([raise, capture("10.00")])),
            ("late", json!([capture("0.50")])),
        ] {
            let body =
                json!({ "id": id, "metadata": { "date": "2026-01-02" }, "postings": postings });
            assert_eq!(nodes.post(1, "/v1/transactions", &body).await.status, 201);
        }
        let journal = expect(&url, 0, "journal export").await.out;
        let amounts = Vec::from_iter(
            journal
                .lines()
                .filter(|line| line.ends_with(" USD"))
                .map(str::trim),
        );
        assert_eq!(
            amounts,
            [
                "bank  -10.00 USD",
                "users:alice  10.00 USD",
                "bank  -0.50 USD",
                "users:alice  0.50 USD"
            ],
            "{journal}"
        );
        nodes.end().await;
    });
}

#[test]
fn an_exported_transaction_is_not_posted_again() {
    run(async {
        let (nodes, url) = prepared().await;
        for args in [
            &["ledger", "create", "yen", "--asset", "JPY", "--scale", "0"][..],
            &["account", "create", "cash", "--ledger", "yen"],
            &["account", "create", "shop", "--ledger", "yen"],
        ] {
            assert_eq!(quorate(&url, args).await.code, 0);
        }
        for (id, debit, credit, amount) in [
            ("fee-1", "bank", "users:alice", "5.00"),
            ("fee-2", "cash", "shop", "500"),
        ] {
            let posting =
                json!({ "debit_account": debit, "credit_account": credit, "amount": amount });
            let fee = json!({ "id": id, "postings": [posting] });
            assert_eq!(nodes.post(1, "/v1/transactions", &fee).await.status, 201);
        }
        // The rows that hledger makes of an export.
        let exported = |id: &str, from: &str, to: &str, amount: &str| {
            let rows = paid(1, 2, id, to, amount).replace("assets:bank", from);
            let tag = format!("\"{id}\",\"quorate-id: {id}\"");
            rows.replace(&format!("\"{id}\",\"\""), &tag)
        };
        let fee = exported("fee-1", "bank", "users:alice", "5.00");
        let yen = exported("fee-2", "cash", "shop", "500").replace('$', "JPY");
        for (rows, options) in [(fee.clone(), &[][..]), (yen, &["--scale", "JPY=0"])] {
            let ran = import(&url, &[rows], options).await;
            assert_eq!(ran.json()["summary"], summary(0, 1), "{ran:?}");
        }
        for target in ["/v1/accounts/bank@USD", "/v1/ledgers/jpy"] {
            assert_eq!(nodes.get(1, target).await.status, 404, "{target}");
        }
        for wrong in [
            exported("fee-1", "bank", "users:alice", "6.00"),
            exported("fee-1", "bank", "users:bob", "5.00"),
        ] {
            let ran = import(&url, &[wrong], &[]).await;
            assert_eq!(ran.code, 2, "{ran:?}");
            let why = "line 2: fee-1 was posted with other amounts or accounts";
            assert!(ran.err.contains(why), "{ran:?}");
        }
        // This transaction comes from another cluster.
        let other = exported("fee-3", "bank", "users:alice", "7.00");
        for (created, exists) in [(1, 0), (0, 1)] {
            let ran = import(&url, slice::from_ref(&other), &[]).await;
            assert_eq!(ran.json()["summary"], summary(created, exists), "{ran:?}");
        }
        // The new accounts have the names of the old ones, which now get numbers.
        let journal = quorate(&url, &["journal", "export"]).await;
        for part in [
            "\n    bank-2  -5.00 USD\n    users:alice-2  5.00 USD\n",
            "\n    bank  -7.00 USD\n    users:alice  7.00 USD\n",
        ] {
            assert!(journal.out.contains(part), "{journal:?}");
        }
        let numbered = exported("fee-1", "bank-2", "users:alice-2", "5.00");
        for rows in [fee, numbered] {
            let ran = import(&url, &[rows], &[]).await;
            assert_eq!(ran.json()["summary"], summary(0, 1), "{ran:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn customers_with_the_same_name_stay_two_accounts() {
    run(async {
        let (nodes, url) = prepared().await;
        for id in ["c1", "c2"] {
            let create = ["account", "create", id, "--ledger", "usd"];
            let name = ["--metadata", "name=Anna"];
            let ran = quorate(&url, &[&create[..], &name].concat()).await;
            assert_eq!(ran.code, 0, "{ran:?}");
        }
        let posting = json!({ "debit_account": "c1", "credit_account": "c2", "amount": "1.00" });
        let gift = json!({ "id": "gift", "postings": [posting] });
        assert_eq!(nodes.post(1, "/v1/transactions", &gift).await.status, 201);
        let journal = quorate(&url, &["journal", "export"]).await;
        assert!(
            journal
                .out
                .ends_with("\n    c1  -1.00 USD\n    c2  1.00 USD\n"),
            "{journal:?}"
        );
        nodes.end().await;
    });
}

#[test]
fn an_account_keeps_its_full_name() {
    run(async {
        let (nodes, url) = prepared().await;
        let first = import(&url, &[paid(1, 3, "Tea", "caf\u{e9}:no 1", "2")], &[]).await;
        assert_eq!(first.code, 0, "{first:?}");
        let journal = quorate(&url, &["journal", "export"]).await;
        assert!(
            journal.out.contains("\n    caf\u{e9}:no 1  2.00 USD\n"),
            "{journal:?}"
        );
        for (account, code) in [("x y", 0), ("x_y", 2)] {
            let ran = import(&url, &[paid(1, 4, "Tea", account, "2")], &[]).await;
            assert_eq!(ran.code, code, "{ran:?}");
        }
        assert_eq!(balance(&nodes, "x_y@USD").await, "2.00");
        nodes.end().await;
    });
}

#[test]
fn import_and_export_work_without_a_period_file() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(1, &archive).await;
        let url = format!("http://{}", nodes.addresses[0]);
        set_age(&nodes, "forever").await;
        let coffee = |amount| paid(1, 3, "Coffee", "expenses:food", amount);
        // The first version is reversed, and returns under another id.
        for amount in ["3.50", "5.30", "3.50"] {
            let ran = import(&url, &[coffee(amount)], &["--edited", "replace"]).await;
            assert_eq!(ran.code, 0, "{ran:?}");
        }
        let written = nodes.post(1, "/v1/transfers", &transfer("old")).await;
        set_age(&nodes, "1s").await;
        wait_closed(&nodes, 1, &written).await;
        set_age(&nodes, "forever").await;
        let periods = nodes.get(1, "/v1/periods").await.json();
        for period in periods["periods"].as_array().unwrap() {
            std::fs::remove_file(period["path"].as_str().unwrap()).unwrap();
        }
        let is_missing = || async { nodes.get(1, "/v1/accounts/a/transfers").await.status == 410 };
        nodes.wait_for(is_missing).await;

        let exported =
            paid(3, 2, "old", "b", "0.05").replace("\"old\",\"\"", "\"old\",\"quorate-id: old\"");
        let second = paid(2, 3, "Coffee", "expenses:food", "3.50");
        let ran = import(&url, &[coffee("3.50"), second, exported], &[]).await;
        assert_eq!(ran.json()["summary"], summary(1, 2), "{ran:?}");
        assert!(ran.err.contains("lacks period files"), "{ran:?}");
        assert_eq!(balance(&nodes, "expenses:food@USD").await, "7.00");
        // A journal that begins later needs only the sums of the missing transfers, which the balances have recorded.
        let ran = quorate(&url, &["journal", "export", "--from", "2400-01-01"]).await;
        let wanted = " * Opening balances\n    ; quorate-opening: usd\n    \
            a  -0.05 USD\n    assets:bank  -7.00 USD\n    b  0.05 USD\n    expenses:food  7.00 USD\n";
        assert!(ran.out.ends_with(wanted) && ran.err.is_empty(), "{ran:?}");
        let ran = expect(&url, 0, "journal export --to 2020-01-01").await;
        assert_eq!(ran.out.lines().count(), 1, "{ran:?}");
        for period in ["", "--to 2026-01-04", "--from 2026-01-03"] {
            let ran = expect(&url, 1, format!("journal export {period}").trim()).await;
            assert!(
                ran.out.is_empty() && ran.err.contains("period file"),
                "{ran:?}"
            );
        }
        nodes.end().await;
    });
}

#[test]
fn a_transaction_that_moves_to_a_closed_date_is_not_reversed() {
    run(async {
        let (nodes, url) = prepared().await;
        let rent = |day| {
            [
                paid(1, day, "Rent", "expenses:rent", "980"),
                paid(2, 25, "Coffee", "expenses:food", "3.50"),
            ]
            .map(|rows| rows.replace("2026", "2020"))
        };
        assert_eq!(import(&url, &rent(20), &[]).await.code, 0);
        expect(
            &url,
            0,
            "ledger close usd --before 2020-01-10 --time-zone UTC",
        )
        .await;
        for (day, code) in [(9, 5), (10, 0)] {
            let ran = import(&url, &rent(day), &["--edited", "replace"]).await;
            assert_eq!(
                (ran.code, ran.err.contains("nothing was sent")),
                (code, code != 0),
                "{ran:?}"
            );
            assert_eq!(balance(&nodes, "expenses:rent@USD").await, "980.00");
        }
        nodes.end().await;
    });
}
