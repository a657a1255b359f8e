//! An import gives the books that were exported, or sends nothing.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::{Cluster, assert_says, folder};
use crate::nodes::run;

const HEADING: &str = "id,date,kind,of,debit_account,credit_account,amount";
const PLAIN: &str = "id,ledger\nann,usd\nshop,usd\n";

#[test]
fn money_on_hold_must_be_stated_and_must_agree() {
    run(async {
        let cluster = Cluster::new().await;
        let accounts = |held: &str| {
            format!(
                "id,ledger,balance,debits_pending,credits_pending\nann,usd,0.00,{held},\nshop,usd,0.00,,{held}\n"
            )
        };
        let rows = |more: &str| {
            format!("{HEADING},expires_at,status\nstay,2025-03-01,hold,,ann,shop,80.00,,\n{more}")
        };
        let lapsed = |status: &str| {
            rows(&format!(
                "old,2025-03-01,hold,,ann,shop,5.00,2025-03-02T00:00:00Z,{status}\n"
            ))
        };
        for (held, transfers, cause) in [
            ("", rows(""), "ann has open holds"),
            (
                "90.00",
                rows(""),
                "ann should have debits_pending 90.00, but its open holds give 80.00",
            ),
            (
                "0",
                rows(""),
                "shop should have credits_pending 0.00, but its open holds give 80.00",
            ),
            ("85.00", lapsed(""), "only with the status held"),
            ("80.00", lapsed("held"), "its open holds give 85.00"),
        ] {
            assert_says(
                &cluster
                    .import(5, &folder(accounts(held), transfers), "")
                    .await,
                cause,
            );
        }
        assert_eq!(cluster.get("ledgers").await["data"], json!([]));

        // The second hold has expired since the files were written.
        let books = folder(accounts("85.00"), lapsed("held"));
        for _ in 0..2 {
            assert_eq!(
                cluster.import(0, &books, "-o json").await.json()["balances_compared"],
                2
            );
            assert_eq!(cluster.get("accounts/ann").await["debits_pending"], "8000");
        }
        cluster.run(0, "transfer void stay --id gone").await;
        let books = folder(accounts("80.00"), rows(""));
        assert_says(
            &cluster.import(5, &books, "").await,
            "the holds in the cluster give 0.00",
        );
        cluster.nodes.end().await;
    });
}

#[test]
fn a_row_means_only_what_it_says() {
    run(async {
        let cluster = Cluster::new().await;
        let paid = "INV-7,2025-03-01,,,ann,shop,9.00,\n";
        let refund = "r,2025-03-02,refund,INV-7,,,1.00,";
        for (column, rows, cause) in [
            (
                "code",
                "INV-7/2,2025-03-01,,,ann,shop,2.00,".to_owned(),
                "write INV-7 in a column transaction",
            ),
            (
                "transaction",
                "other,2025-03-01,,,ann,shop,2.00,INV-7".to_owned(),
                "need the ids INV-7, INV-7/2",
            ),
            (
                "forced",
                format!("{refund}true"),
                "a forced refund needs chargeback",
            ),
            (
                "code",
                format!("{refund}\nx,2025-03-03,refund,r,,,1.00,"),
                "a refund of a refund needs reversal",
            ),
            (
                "decimal_amount",
                "x,2025-03-01,,,ann,shop,1250.00,12.50".to_owned(),
                "amount and decimal_amount differ",
            ),
            (
                "created_at",
                "x,,,,ann,shop,1.00,2025-03-01\ny,,,,ann,shop,1.00,1.3.2025".to_owned(),
                "is neither a day",
            ),
        ] {
            let books = folder(PLAIN, format!("{HEADING},{column}\n{paid}{rows}\n"));
            assert_says(&cluster.import(2, &books, "").await, cause);
        }
        let heading = "id,created_at,debit_account,credit_account,amount";
        for name in ["date", "Date"] {
            let rows = format!("{heading},metadata.{name}\nx,2025-03-01,ann,shop,1.00,1.2.2025\n");
            assert_says(
                &cluster.import(2, &folder(PLAIN, rows), "").await,
                "add a column date",
            );
        }
        let books = folder(
            PLAIN,
            format!("{heading}\nx,2025-03-01T02:00:00Z,ann,shop,1.00\n"),
        );
        fs::write(
            books.path().join("ledgers.csv"),
            "id,asset,scale\nusd,USD,2\n",
        )
        .unwrap();
        assert_says(
            &cluster.import(2, &books, "").await,
            "depends on the time zone",
        );
        assert_eq!(cluster.get("ledgers").await["data"], json!([]));

        let rows =
            format!("{HEADING},transaction\n{paid}INV-7/2,2025-03-01,,,ann,shop,2.00,INV-7\n");
        let done = cluster.import(0, &folder(PLAIN, rows), "-o json").await;
        assert_eq!(done.json()["transactions"], 1);
        cluster.nodes.end().await;
    });
}

#[test]
fn a_blank_or_cut_file_is_refused() {
    run(async {
        let cluster = Cluster::new().await;
        let rows = "id,date,debit_account,credit_account,amount\nx,2025-03-01,ann,shop,10.55\n";
        for name in ["ledgers", "accounts", "transfers"] {
            for (extension, blank) in [
                ("csv", "\u{feff}"),
                ("csv", "\r\n,,\n"),
                ("jsonl", ""),
                ("jsonl", "\u{feff}\n\n"),
            ] {
                let books = folder(PLAIN, rows);
                let path = books.path().join(name);
                fs::remove_file(path.with_extension("csv")).unwrap();
                fs::write(path.with_extension(extension), blank).unwrap();
                assert_says(
                    &cluster.import(2, &books, "").await,
                    &format!("{name}.{extension} is empty"),
                );
            }
        }
        let limited = "id,ledger,debits_must_not_exceed_credits\nshop,usd,f\nann,usd,";
        for (accounts, transfers) in [(PLAIN, &rows[..rows.len() - 2]), (limited, rows)] {
            assert_says(
                &cluster.import(2, &folder(accounts, transfers), "").await,
                "has no line end",
            );
        }
        assert_eq!(cluster.get("ledgers").await["data"], json!([]));
        cluster.nodes.end().await;
    });
}

#[test]
fn an_export_arrives_whole_or_not_at_all() {
    run(async {
        let (source, target) = (Cluster::new().await, Cluster::new().await);
        let books = tempfile::tempdir().unwrap();
        let export = format!("books export --force {}", books.path().display());
        for line in [
            "ledger create usd --asset USD --scale 2",
            "account create bank --ledger usd --normal-side debit",
            "account create ann --ledger usd",
            "account create idle --ledger usd",
            &export,
        ] {
            source.run(0, line).await;
        }
        // Stated balances show that no transfer is missing.
        target.import(0, &books, "").await;
        for line in [
            "transfer send --id in --debit bank --credit ann --amount 100.00",
            "account set ann --debits-must-not-exceed-credits --credit-limit 5.00",
            "account set bank --credits-must-not-exceed-debits",
            "transfer hold --id stay --debit ann --credit bank --amount 80.00",
            // These two change no sum together.
            "transfer send --id paid --debit ann --credit bank --amount 1.00",
            "transfer refund paid --id back",
            &export,
        ] {
            source.run(0, line).await;
        }
        for name in ["accounts.jsonl", "transfers.jsonl"] {
            let path = books.path().join(name);
            let whole = fs::read_to_string(&path).unwrap();
            let ends = whole.match_indices('\n').map(|(end, _)| end + 1);
            for len in ends
                .flat_map(|end| [end - 9, end])
                .filter(|len| *len < whole.len())
            {
                fs::write(&path, &whole[..len]).unwrap();
                assert_says(&target.import(2, &books, "").await, "nothing was sent");
            }
            fs::write(&path, whole).unwrap();
        }
        assert_eq!(
            target.import(0, &books, "-o json").await.json()["balances_compared"],
            3
        );
        for id in ["ann", "bank"] {
            let path = format!("accounts/{id}");
            let (old, new) = (source.get(&path).await, target.get(&path).await);
            for field in [
                "normal_side",
                "limits",
                "credit_limit",
                "balance",
                "debits_pending",
                "credits_pending",
            ] {
                assert_eq!(old[field], new[field], "{field} of {id}");
            }
        }
        source.nodes.end().await;
        target.nodes.end().await;
    });
}

#[test]
fn an_export_of_0_1_7_arrives_whole() {
    run(async {
        let cluster = Cluster::new().await;
        let books = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/api/moving/export-0.1.7");
        let ran = cluster
            .run(0, &format!("books import {} -o json", books.display()))
            .await;
        // Nothing proves the money that ann has on hold.
        assert_eq!(
            [
                &ran.json()["transactions"],
                &ran.json()["balances_compared"]
            ],
            [10, 3]
        );
        assert_says(&ran, "debits_pending");
        let first = cluster.get("transactions/in").await;
        assert_eq!(first["postings"].as_array().unwrap().len(), 2);
        assert_eq!(first["metadata"]["original-Date"], "2025-01-05");
        assert_eq!(cluster.ids("transactions?dispute=any").await, ["cb"]);
        assert_eq!(cluster.ids("transactions?dispute=won").await, ["cb"]);
        assert_eq!(cluster.get("transfers/paid").await["refundable"], "0");
        assert_eq!(cluster.get("accounts/ann").await["debits_pending"], "3000");
        cluster.nodes.end().await;
    });
}

#[test]
fn only_what_a_node_would_refuse_is_forced() {
    run(async {
        let cluster = Cluster::new().await;
        let accounts = "id,ledger,frozen,closed\nann,usd,debits,f\nshop,usd,,t\nbank,usd,,f\n";
        let first = format!("{HEADING},fee,fee_account\nh,2025-03-01,hold,,bank,shop,9.00,,\n");
        cluster.import(0, &folder(accounts, &first), "").await;
        let later = "in,2025-03-02,,,bank,ann,5.00,,\nc,2025-03-02,capture,h,,,9.00,1.00,bank\n\
            via,2025-03-02,,,bank,ann,5.00,1.00,bank\nout,2025-03-02,,,ann,bank,1.00,,\nlate,2025-03-02,,,bank,shop,1.00,,\n";
        cluster
            .import(0, &folder(accounts, first + later), "")
            .await;
        assert_eq!(
            cluster.ids("transactions?forced=true").await,
            ["out", "late"]
        );
        cluster.nodes.end().await;
    });
}
