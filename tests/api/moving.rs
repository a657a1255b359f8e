//! Tests `quorate books import` with the files of another database.

mod adjusted;
mod forms;
mod large;
mod late_request;
mod other_clock;
mod random;
mod whole;

use std::time::{Duration, Instant};

use quorate_test_support::wait::PATIENCE;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cli::{Ran, expect, file, prepared, quorate};
use crate::nodes::{Nodes, run};

const LEDGERS: &str =
    "id,asset,scale,time_zone,closed_before\nusd,USD,2,America/New_York,2025-02-01\n";
const ACCOUNTS: &str =
    "id,ledger,balance,debits_must_not_exceed_credits,credit_limit,closed,frozen,debits_pending
bank,usd,-115.00,f,,f,,
fees,usd,1.60,f,,f,,
ann,usd,35.00,t,,f,debits,40.00
bob,usd,0.00,t,5.00,t,,
shop,usd,78.40,t,,f,,
";
/// Bob was overdrawn once, and the shop could not cover its refund. Ann's last hold exceeds her balance.
const TRANSFERS: &str = "id,created_at,kind,of,debit_account,credit_account,amount,fee,fee_account,expires_at,dispute,metadata.note
in-1,2025-01-10 15:00:00+00,,,bank,ann,100.00,,,,,\"caf\u{e9}, \"\"first\"\"\"
h1,2025-01-31 20:00:00+00,hold,,ann,shop,60.00,,,2025-02-07 20:00:00+00,,
c1,2025-02-01 03:00:00+00,capture,h1,,,50.00,2.00,fees,,,
out-1,2025-02-02 12:00:00+00,,,shop,bank,48.00,,,,,
r1,2025-02-03 12:00:00+00,refund,c1,,,10.00,0.40,,,,
p2,2025-02-04 12:00:00+00,,,bob,shop,63.00,,,,,
in-2,2025-02-05 12:00:00+00,,,bank,bob,63.00,,,,,
p3,2025-02-06 12:00:00+00,,,ann,shop,30.00,,,,,
cb3,2025-02-07 12:00:00+00,refund,p3,,,5.00,,,,lost,
h2,2025-02-08 12:00:00+00,hold,,ann,shop,7.00,,,2025-02-09 12:00:00+00,,
h3,2025-02-09 12:00:00+00,hold,,ann,shop,40.00,,,2200-01-01 00:00:00+00,,
";

/// A cluster of one node without ledgers.
struct Cluster {
    nodes: Nodes,
    url: String,
}

impl Cluster {
    async fn new() -> Cluster {
        let nodes = Nodes::formed(1).await;
        let url = format!("http://{}", nodes.addresses[0]);
        Cluster { nodes, url }
    }

    async fn run(&self, code: i32, line: &str) -> Ran {
        expect(&self.url, code, &format!("{line} --timeout 100s")).await
    }

    async fn import(&self, code: i32, folder: &TempDir, options: &str) -> Ran {
        self.run(
            code,
            &format!("books import {} {options}", folder.path().display()),
        )
        .await
    }

    /// Returns the status and the body of the response.
    async fn ask(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let headers = [
            ("content-type", "application/json"),
            ("prefer", "refunds, dates, disputes"),
        ];
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let answer = self
            .nodes
            .ask(1, method, &format!("/v1/{path}"), &headers, body)
            .await;
        (answer.status, answer.json())
    }

    async fn get(&self, path: &str) -> Value {
        let (status, body) = self.ask("GET", path, &Value::Null).await;
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    /// Returns the rows of a list that fits into one page.
    async fn rows(&self, path: &str) -> Vec<Value> {
        let mut page = self.get(&format!("{path}&limit=1000")).await;
        assert_eq!(page["has_more"], false, "{path}");
        std::mem::take(page["data"].as_array_mut().unwrap())
    }

    async fn await_status(&self, id: &str, status: &str) {
        let deadline = Instant::now() + PATIENCE;
        while self.get(&format!("transfers/{id}")).await["status"] != status {
            assert!(Instant::now() < deadline, "{id} is not {status}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    async fn ids(&self, path: &str) -> Vec<String> {
        let rows = self.rows(path).await;
        rows.iter()
            .map(|row| row["id"].as_str().unwrap().to_owned())
            .collect()
    }
}

fn folder(accounts: impl AsRef<[u8]>, transfers: impl AsRef<[u8]>) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, bytes) in [
        ("ledgers", LEDGERS.as_bytes()),
        ("accounts", accounts.as_ref()),
        ("transfers", transfers.as_ref()),
    ] {
        std::fs::write(dir.path().join(name).with_extension("csv"), bytes).unwrap();
    }
    dir
}

#[track_caller]
fn assert_says(ran: &Ran, words: &str) {
    assert!(ran.err.contains(words), "{words}:\n{}", ran.err);
}

#[test]
fn books_that_would_arrive_wrong_are_refused_before_anything_is_sent() {
    run(async {
        const HEADING: &str = "id,date,debit_account,credit_account,amount\n";
        let cluster = Cluster::new().await;
        let accounts = "id,ledger\nann,usd\nshop,usd\n";
        let invoices = format!(
            "{HEADING}INV-7/1,2025-01-05,ann,shop,1.00\nINV-7/2,2025-02-05,ann,shop,2.00\n"
        );
        for (transfers, cause) in [
            ("", "transfers.csv is empty"),
            (HEADING, "has no transfers"),
            (&invoices, "\"INV-7/1\" has a slash"),
        ] {
            assert_says(
                &cluster.import(2, &folder(accounts, transfers), "").await,
                cause,
            );
        }
        let books = folder(accounts, invoices.replace('/', "-"));
        let ledgers = books.path().join("ledgers.csv");
        std::fs::write(&ledgers, LEDGERS.replace("America/New_York", "")).unwrap();
        assert_says(&cluster.import(2, &books, "").await, "name it in time_zone");
        assert_eq!(cluster.get("ledgers").await["data"], json!([]));
        std::fs::write(&ledgers, LEDGERS).unwrap();
        assert_eq!(
            cluster.import(0, &books, "-o json").await.json()["transactions"],
            2
        );
        cluster.nodes.end().await;
    });
}

#[test]
fn old_books_keep_their_dates_refunds_holds_and_overdrafts() {
    run(async {
        let (cluster, books) = (Cluster::new().await, folder(ACCOUNTS, TRANSFERS));
        let dry = cluster.import(0, &books, "--dry-run -o json").await.json();
        assert_eq!(cluster.get("ledgers").await["data"], json!([]));
        let done = cluster.import(0, &books, "-o json").await.json();
        assert_eq!(dry, done);
        assert_eq!([&done["transactions"], &done["balances_compared"]], [11, 5]);

        // It was still January in New York.
        let paid = cluster.get("transfers/c1").await;
        assert_eq!([&paid["date"], &paid["refundable"]], ["2025-01-31", "4000"]);
        assert_eq!(paid["metadata"]["created_at"], "2025-02-01 03:00:00+00");
        let fee_back = cluster.get("transfers/r1%2F2").await;
        assert_eq!(
            [&fee_back["of"], &fee_back["part_of"], &fee_back["amount"]],
            ["c1/2", "r1", "40"]
        );
        assert_eq!(
            cluster.ids("transactions?forced=true").await,
            ["r1", "p2", "cb3", "h3", "h2"]
        );
        assert_eq!(cluster.ids("transactions?dispute=any").await, ["cb3"]);
        assert_eq!(cluster.ids("transactions?dispute=lost").await, ["cb3"]);
        assert_eq!(cluster.ids("transactions?status=expired").await, ["h2"]);
        assert_eq!(cluster.ids("transactions?status=refused").await, [""; 0]);
        let held = cluster.rows("transfers?status=held&ledger=usd").await;
        assert!(
            held.len() == 1
                && held[0]["expires_at"]
                    .as_str()
                    .unwrap()
                    .starts_with("2200-01-01T00:0"),
            "{held:?}"
        );
        assert_eq!(cluster.get("accounts/ann").await["frozen"], "debits");
        assert_eq!(cluster.ids("accounts?status=closed").await, ["bob"]);
        let january = cluster.get("accounts/shop?by=date&at=2025-02-01").await;
        assert_eq!(
            (&january["balance"]["display"], &january["final"]),
            (&json!("48.00"), &json!(true))
        );

        let again = cluster.import(0, &books, "-o json").await.json();
        assert_eq!(again["exists"], 11);
        cluster.nodes.end().await;
    });
}

#[test]
fn a_wrong_last_row_changes_nothing() {
    run(async {
        let cluster = Cluster::new().await;
        for (code, row, why) in [
            (
                2,
                "x,2025-03-01,,,ann,nobody,1.00,,,,,",
                "the account nobody is not in",
            ),
            (2, "x,,,,ann,shop,1.00,,,,,", "no date"),
            (
                2,
                "x,2025-03-01,,,ann,ann,1.00,,,,,",
                "the two accounts are the same",
            ),
            (2, "x,2025-03-01,,,ann,shop,0.00,,,,,", "the amount is 0"),
            (
                2,
                "x,2025-03-01,,,ann,shop,1.001,,,,,",
                "amount \"1.001\" has 3 decimal places",
            ),
            (
                2,
                "x,2025-03-01,,,ann,shop,1.00,1.01,fees,,,",
                "the fee and the splits are more than the payment",
            ),
            (
                2,
                "p2,2025-03-01,,,ann,shop,1.00,,,,,",
                "the id p2 stands in line 7 too",
            ),
            (2, "x/2,2025-03-01,,,ann,shop,1.00,,,,,", "x/2 must follow"),
            (
                2,
                "x,2025-03-01,refund,c1,,,40.01,,,,,",
                "only 40.00 is left of c1",
            ),
            (
                2,
                "x,2025-03-01,refund,c1,ann,shop,1.00,,,,,",
                "this refund must debit shop",
            ),
            (
                2,
                "x,2025-03-01,refund,p2,,,1.00,0.10,,,,",
                "p2 has no fee to return",
            ),
            (
                2,
                "x,2025-03-01,refund,h1,,,1.00,,,,,",
                "h1 has moved no money",
            ),
            (2, "x,2025-03-01,capture,p2,,,1.00,,,,,", "p2 is no hold"),
            (
                2,
                "x,2025-03-01,refund,c1/2,,,1.00,,,,open,",
                "c1/2 is no payment",
            ),
            (
                2,
                "x,2025-03-01,refund,c1,,,1.00,1.61,,,,",
                "the fee: only 1.60 is left of c1/2",
            ),
            (
                2,
                "x,2025-03-01,refund,r1,,,1.00,,,,open,",
                "a refund of a refund needs reversal",
            ),
            (
                2,
                "x,2025-03-01,refund,later,,,1.00,,,,,",
                "of later is no earlier transaction",
            ),
            (2, "x,2025-03-01,capture,h1,,,1.00,,,,,", "h1 has ended"),
            (
                2,
                "x,2025-03-01,hold,,ann,shop,1.00,,,2200-01-01,,",
                "expires_at \"2200-01-01\" lacks a time",
            ),
            (
                5,
                "x,2025-03-01,refund,p2,,,1.00,,,,won,",
                "no later row brings the money",
            ),
        ] {
            let ran = cluster
                .import(code, &folder(ACCOUNTS, format!("{TRANSFERS}{row}\n")), "")
                .await;
            assert_says(&ran, &format!("transfers.csv, line 13: {why}"));
            assert_says(&ran, "nothing was sent");
        }
        let extra = folder(
            ACCOUNTS,
            format!("{TRANSFERS}x,2025-03-01,,,ann,shop,1.00,,,,,\n"),
        );
        assert_says(
            &cluster.import(5, &extra, "").await,
            "accounts.csv, line 4: ann should have 35.00, but its transfers give 34.00",
        );
        let refunded = "id,date,debit_account,credit_account,amount,refunded\nx,2025-03-01,ann,shop,1.00,0.50\n";
        assert_says(
            &cluster.import(5, &folder(ACCOUNTS, refunded), "").await,
            "refunded is 0.50, but the later rows give 0.00",
        );
        assert_eq!(cluster.get("ledgers").await["data"], json!([]));
        cluster.nodes.end().await;
    });
}

#[test]
fn newer_files_continue_the_books_through_closed_and_frozen_accounts() {
    run(async {
        let cluster = Cluster::new().await;
        cluster.import(0, &folder(ACCOUNTS, TRANSFERS), "").await;
        let newer = "c3,2025-03-01,capture,h3,,,30.00,,,,,\nr2,2025-03-02,refund,p2,,,3.00,,,,,\n";
        let transfers = format!("{}{newer}", TRANSFERS.replace(",,\nin-2", ",,edited\nin-2"));
        let accounts = ACCOUNTS
            .replace("35.00", "5.00")
            .replace("40.00", "0.00")
            .replace("0.00,t,5.00", "3.00,t,9.00")
            .replace("78.40", "105.40");
        let done = cluster
            .import(0, &folder(&accounts, &transfers), "-o json")
            .await
            .json();
        assert_eq!([&done["transactions"], &done["exists"]], [13, 11]);
        assert_eq!(cluster.ids("transactions?dispute=any").await, ["cb3"]);
        assert_eq!(cluster.get("accounts/bob").await["credit_limit"], "900");
        assert_eq!(
            cluster.get("transfers/p2").await["metadata"]["note"],
            "edited"
        );
        cluster.nodes.end().await;
    });
}

#[test]
fn an_obstacle_in_the_cluster_is_found_before_anything_is_sent() {
    run(async {
        let cluster = Cluster::new().await;
        let books = folder(ACCOUNTS, TRANSFERS);
        cluster
            .run(0, "ledger create eur --asset EUR --scale 2")
            .await;
        for line in [
            "a --ledger eur",
            "b --ledger eur --debits-must-not-exceed-credits",
        ] {
            cluster.run(0, &format!("account create {line}")).await;
        }
        cluster
            .run(
                0,
                "transfer send --id p3 --debit a --credit b --amount 1.00",
            )
            .await;
        cluster
            .run(
                5,
                "transfer send --id in-2 --debit b --credit a --amount 2.00",
            )
            .await;
        // The second time, the cluster has so many transactions that the import reads only its own ids.
        for round in 0..2 {
            let ran = cluster.import(4, &books, "").await;
            assert_says(&ran, "line 8: the cluster has in-2 as a refusal");
            assert_says(&ran, "line 9: the cluster has p3 with other accounts");
            let transfer = |number| json!({ "id": format!("t{round}-{number}"), "debit_account": "a", "credit_account": "b", "amount": "0.01" });
            cluster
                .ask(
                    "POST",
                    "transfers/batch",
                    &json!({ "transfers": Vec::from_iter((0..50).map(transfer)) }),
                )
                .await;
        }
        let books = folder(
            ACCOUNTS,
            TRANSFERS.replace("p3", "p4").replace("in-2", "in-3"),
        );
        cluster
            .run(
                0,
                "ledger create usd --asset USD --scale 2 --time-zone America/New_York",
            )
            .await;
        cluster.run(0, "account create fees --ledger usd").await;
        cluster.run(0, "account freeze fees --side credits").await;
        assert_says(
            &cluster.import(2, &books, "").await,
            "line 3: the cluster has the account fees frozen",
        );
        cluster.run(0, "account unfreeze fees").await;
        cluster.run(0, "ledger close usd --before 2025-01-11").await;
        assert_says(
            &cluster.import(5, &books, "").await,
            "line 2: the date 2025-01-10 is closed",
        );
        assert_eq!(cluster.ids("accounts?ledger=usd").await, ["fees"]);
        cluster.nodes.end().await;
    });
}

#[test]
fn a_copy_of_accounts_names_the_columns_that_it_leaves_out() {
    run(async {
        let (nodes, url) = prepared().await;
        let (_dir, path) = file(
            "rows",
            "id,ledger,balance,created_at\nnew,usd,12.50,2025-03-04T10:00:00Z\n",
        );
        let ran = expect(&url, 0, &format!("account batch {path}")).await;
        assert_says(&ran, "the values of balance, created_at are not kept");
        nodes.end().await;
    });
}

#[test]
fn an_export_says_so_if_the_books_change_meanwhile() {
    run(async {
        let (nodes, url) = prepared().await;
        let dir = tempfile::tempdir().unwrap();
        let line = [
            "books",
            "export",
            dir.path().to_str().unwrap(),
            "--timeout",
            "100s",
        ];
        let write = async {
            for number in 0.. {
                let id = format!("t{number}");
                let transfer = json!({ "id": id, "debit_account": "bank", "credit_account": "users:alice", "amount": "0.01" });
                nodes.post(1, "/v1/transfers", &transfer).await;
            }
        };
        let export = async {
            loop {
                let ran = quorate(&url, &line).await;
                if ran.code != 0 {
                    return ran;
                }
            }
        };
        let ran = tokio::select! {
            ran = tokio::time::timeout(PATIENCE, export) => ran.expect("no export has noticed a change"),
            () = write => unreachable!(),
        };
        assert_eq!(ran.code, 10, "{ran:?}");
        assert_says(&ran, "the books have changed during the export");
        nodes.end().await;
    });
}
