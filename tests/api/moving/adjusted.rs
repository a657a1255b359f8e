//! Holds that change, and captures beyond their holds, in the files of another database.

use serde_json::json;
use tempfile::TempDir;

use super::{Cluster, assert_says, folder};
use crate::nodes::run;

const HEADING: &str = "id,kind,of,debit_account,credit_account,amount,change,expires_at,status,excess,held_before,date";
const PAST: &str = "2025-03-02T00:00:00Z";
const FUTURE: &str = "2200-01-01T00:00:00Z";

/// Returns books in which Ann gets 100.00, and has this `balance` and this much `held` after the `rows`. These lack their last cells.
fn books(balance: &str, held: &str, rows: &[&str]) -> TempDir {
    let accounts = format!(
        "id,ledger,debits_must_not_exceed_credits,balance,debits_pending\nbank,usd,f,,\nshop,usd,f,,\nann,usd,t,{balance},{held}\n"
    );
    let complete = |row: &&str| {
        let commas = HEADING.matches(',').count() - row.matches(',').count();
        let row = row.replace("PAST", PAST).replace("FUTURE", FUTURE);
        format!("{row}{}2025-03-01\n", ",".repeat(commas))
    };
    let rows = ["in,,,bank,ann,100.00"].iter().chain(rows).map(complete);
    folder(accounts, format!("{HEADING}\n{}", String::from_iter(rows)))
}

#[test]
fn adjustments_give_the_held_money_and_the_end() {
    run(async {
        let cluster = Cluster::new().await;
        let rows = [
            "h,hold,,ann,shop,60.00,,PAST",
            "up,adjust,h,,,,+50.00,PAST",
            "down,adjust,h,,,,-30.00",
            "total,adjust,h,,,70.00,,,,,80.00",
            "longer,adjust,h,,,,,FUTURE",
        ];
        let wrong = cluster
            .import(5, &books("100.00", "60.00", &rows), "--dry-run")
            .await;
        assert_says(
            &wrong,
            "debits_pending 60.00, but its open holds give 70.00",
        );
        let books = books("100.00", "70.00", &rows);
        let dry = cluster.import(0, &books, "--dry-run -o json").await.json();
        assert_eq!(dry, cluster.import(0, &books, "-o json").await.json());
        assert_eq!(cluster.ids("transactions?forced=true").await, ["up"]);
        let hold = cluster.get("transfers/h").await;
        assert_eq!([&hold["amount"], &hold["remaining"]], ["6000", "7000"]);
        assert!(
            hold["expires_at"]
                .as_str()
                .unwrap()
                .starts_with("2200-01-01T00:0"),
            "{hold}"
        );
        assert_eq!(
            cluster.import(0, &books, "-o json").await.json()["exists"],
            6
        );
        cluster.nodes.end().await;
    });
}

#[test]
fn a_wrong_step_of_a_hold_is_refused_before_anything_is_sent() {
    run(async {
        let cluster = Cluster::new().await;
        let holds = [
            "h,hold,,ann,shop,60.00",
            "gone,hold,,ann,shop,1.00",
            "end,adjust,gone,,,0.00",
        ];
        for (row, why) in [
            (
                "x,adjust,h",
                "an adjustment needs change, amount or expires_at",
            ),
            (
                "x,adjust,h,,,5.00,6.00",
                "an adjustment has either a change, or",
            ),
            ("x,adjust,in,,,,5.00", "in is no hold"),
            ("x,adjust,end,,,,5.00", "end is no hold"),
            ("x,refund,end,,,5.00", "end has moved no money"),
            (
                "x,adjust,gone,,,,5.00",
                "gone has ended, so it cannot be raised",
            ),
            (
                "x,adjust,h,,,,5.00,,,,50.00",
                "held_before is 50.00, but the rows up to here give 60.00",
            ),
            (
                "x,adjust,h,,,,-5.00,,,,0.00",
                "held_before is 0.00, but the rows up to here give 60.00",
            ),
            (
                "x,capture,h,,,61.00",
                "only 60.00 is left of h: a capture above its hold needs excess",
            ),
            (
                "x,capture,h,,,,,,,t",
                "excess needs the kind capture, and an amount",
            ),
            ("x,,,ann,shop,1.00,,,,t", "excess needs the kind capture"),
            ("x,hold,,ann,shop,1.00,1.00", "change needs the kind adjust"),
        ] {
            let books = books("100.00", "60.00", &[&holds[..], &[row]].concat());
            assert_says(
                &cluster.import(2, &books, "").await,
                &format!("line 6: {why}"),
            );
        }
        assert_eq!(cluster.get("ledgers").await["data"], json!([]));
        cluster
            .import(0, &books("", "", &[holds[0], "x,adjust,h,,,,5.00"]), "")
            .await;
        for other in ["x,adjust,h,,,,-5.00", "x,adjust,h,,,5.00"] {
            let ran = cluster
                .import(4, &books("", "", &[holds[0], other]), "")
                .await;
            assert_says(&ran, "the cluster has x with another change");
        }
        cluster.nodes.end().await;
    });
}

#[test]
fn the_money_of_an_expired_hold_is_free_for_the_next_rows() {
    run(async {
        let cluster = Cluster::new().await;
        let rows = [
            "h,hold,,ann,shop,60.00,,FUTURE",
            "up,adjust,h,,,,30.00,PAST",
            "g,hold,,ann,shop,95.00,,PAST,expired",
            "paid,,,ann,shop,50.00",
            "late,capture,g,,,40.00,,,,t",
        ];
        let books = books("10.00", "0.00", &rows);
        assert_eq!(
            cluster.import(0, &books, "-o json").await.json()["forced"],
            0
        );
        assert_eq!(
            cluster
                .ids("transactions?status=expired&sort=created_at")
                .await,
            ["h", "g"]
        );
        assert_eq!(cluster.ids("transactions?status=refused").await, [""; 0]);
        assert_eq!(
            cluster.import(0, &books, "-o json").await.json()["exists"],
            6
        );
        cluster.nodes.end().await;
    });
}

#[test]
fn a_hold_that_expires_after_a_capture_is_ended_by_a_further_step() {
    run(async {
        let cluster = Cluster::new().await;
        let rows = "id,date,kind,of,debit_account,credit_account,amount,status,keep,excess
plain,2025-03-01,hold,,ann,shop,9.00,expired,,
part-1,2025-03-01,capture,plain,,,1.00,,t,
card,2025-03-01,hold,,ann,shop,9.00,expired,,
part-2,2025-03-01,capture,card,,,1.00,,t,
late,2025-03-09,capture,card,,,2.00,,,t
";
        let accounts = "id,ledger,balance,debits_pending\nann,usd,-4.00,0.00\nshop,usd,4.00,\n";
        for _ in 0..2 {
            cluster.import(0, &folder(accounts, rows), "").await;
            for (hold, status, kind) in [("plain", "voided", "void"), ("card", "expired", "adjust")]
            {
                assert_eq!(
                    cluster.get(&format!("transfers/{hold}")).await["status"],
                    status
                );
                assert_eq!(
                    cluster.get(&format!("transfers/{hold}.expired")).await["kind"],
                    kind
                );
            }
        }
        cluster.nodes.end().await;
    });
}

#[test]
fn a_hold_that_is_due_but_still_in_the_sums_does_not_stop_the_import() {
    run(async {
        let cluster = Cluster::new().await;
        cluster.import(0, &books("100.00", "0.00", &[]), "").await;
        let mut rows = Vec::new();
        // As after a kill: the hold is posted, and no later log entry has ended it yet. A tick can come first, but not each time.
        for number in 0..5 {
            rows.push(format!("h{number},hold,,ann,shop,1.00,,PAST"));
            let books = books(
                "100.00",
                "0.00",
                &Vec::from_iter(rows.iter().map(String::as_str)),
            );
            let hold = json!({ "id": format!("h{number}"), "kind": "hold", "debit_account": "ann", "credit_account": "shop", "amount": "1.00", "expires_in": "1ms" });
            assert_eq!(cluster.ask("POST", "transfers", &hold).await.0, 201);
            cluster.import(0, &books, "--dry-run").await;
        }
        cluster.nodes.end().await;
    });
}

#[test]
fn a_hold_that_expires_between_two_imports_is_captured_with_excess() {
    run(async {
        let cluster = Cluster::new().await;
        let first = ["h,hold,,ann,shop,60.00,,PAST,held"];
        cluster
            .import(0, &books("100.00", "60.00", &first), "")
            .await;
        cluster
            .run(
                0,
                "transfer send --id spent --debit ann --credit bank --amount 50.00",
            )
            .await;
        let (hold, longer) = (
            "h,hold,,ann,shop,60.00,,PAST",
            "up,adjust,h,,,,10.00,FUTURE",
        );
        for (rows, why) in [
            (&[hold, "c,capture,h,,,60.00"], "set excess in this row"),
            (&[hold, longer], "cannot open again"),
        ] {
            assert_says(&cluster.import(5, &books("", "", rows), "").await, why);
        }
        let books = books(
            "-20.00",
            "0.00",
            &[hold, longer, "c,capture,h,,,70.00,,,,t,70.00"],
        );
        for _ in 0..2 {
            cluster.import(0, &books, "").await;
            assert_eq!(cluster.ids("transactions?forced=true").await, ["c"]);
            assert_eq!(cluster.get("transfers/c").await["refundable"], "7000");
        }
        cluster.nodes.end().await;
    });
}
