//! Files with more rows than an import keeps in memory. Their first rows still count when the last ones are read.

use serde_json::json;

use super::{Cluster, assert_says, folder};
use crate::cli::{expect, file, prepared};
use crate::nodes::run;

/// More than the 4,096 values of a map in memory, and more than one piece of a file.
const ROWS: usize = 4200;

fn rows(row: impl Fn(usize) -> String) -> String {
    (0..ROWS).map(row).collect()
}

#[test]
fn a_batch_is_sorted_and_its_repeated_ids_are_found() {
    run(async {
        let (nodes, url) = prepared().await;
        let heading = "id,debit_account,credit_account,amount_minor,created_index,seq\n";
        let id = |number| format!("{number:050}");
        // The newest row comes first, and spends what all others bring.
        let all = format!("{heading}out,users:alice,bank,{ROWS},9,0\n")
            + &rows(|number| format!("{},bank,users:alice,1,8,{number}\n", id(number)));
        let (_dir, path) = file("t.csv", format!("{all}out,users:alice,bank,1,9,0\n"));
        let ran = expect(&url, 2, &format!("transfer batch {path} --timeout 100s")).await;
        assert_says(&ran, "the id out stands in line 2 with other values");
        let (_dir, path) = file("t.csv", format!("{all}out,users:alice,bank,{ROWS},9,0\n"));
        let ran = expect(
            &url,
            0,
            &format!("transfer batch {path} -o json --timeout 100s"),
        )
        .await;
        assert_eq!(ran.json()["summary"]["created"], ROWS + 1);
        nodes.end().await;
    });
}

#[test]
fn the_postings_of_a_journal_find_each_other() {
    run(async {
        let cluster = Cluster::new().await;
        let side =
            |account: &str| rows(|number| format!("{number},2025-03-01,{account}1.00,EUR\n"));
        let text = format!(
            "txnidx,date,account,amount,commodity\n{}{}",
            side("food,"),
            side("bank,-")
        );
        let (_dir, path) = file("j.csv", text);
        let ran = cluster
            .run(0, &format!("journal import {path} --dry-run -o json"))
            .await;
        let ledger = json!({ "ledger": "eur", "asset": "EUR", "transfers": ROWS, "amount": (ROWS * 100).to_string() });
        assert_eq!(ran.json()["ledgers"], json!([ledger]));
        cluster.nodes.end().await;
    });
}

#[test]
fn the_last_rows_of_books_take_only_what_the_first_ones_have_left() {
    run(async {
        let cluster = Cluster::new().await;
        let accounts = "id,ledger,debits_must_not_exceed_credits\nann,usd,f\nshop,usd,t\n";
        let paid = rows(|number| {
            format!(
                "p{number},2025-03-01,,,ann,shop,1.00\nr{number},2025-03-01,refund,p{number},,,0.60\n"
            )
        });
        let transfers = format!(
            "id,date,kind,of,debit_account,credit_account,amount\n{paid}x,2025-03-02,refund,p0,,,0.41\n"
        );
        let ran = cluster.import(2, &folder(accounts, transfers), "").await;
        assert_says(&ran, "only 0.40 is left of p0");
        cluster.nodes.end().await;
    });
}
