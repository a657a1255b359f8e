//! Amounts, fees, credit limits, steps and sums on the command line.

use super::{expect, file, prepared};
use crate::nodes::run;

const DEPOSIT: &str = "--debit bank --credit users:alice";
const PAYOUT: &str = "--debit users:alice --credit bank";

#[test]
fn every_command_refuses_a_whole_number() {
    run(async {
        let (nodes, url) = prepared().await;
        for (id, amount) in [("decimal", "0.12"), ("whole", "12")] {
            let rows = format!(
                "id,debit_account,credit_account,amount\nb{id},bank,users:alice,{amount}\n"
            );
            let (_dir, path) = file("rows.csv", rows);
            let posting = format!(
                r#"{{"debit_account":"bank","credit_account":"users:alice","amount":"{amount}"}}"#
            );
            for line in [
                format!("transfer send {DEPOSIT} --amount {amount} -o json"),
                format!("transfer hold --id h{id} {DEPOSIT} --amount {amount}"),
                format!("transfer capture hdecimal --id c{id} --amount {amount}"),
                format!("transfer refund cdecimal --amount {amount}"),
                format!("transfer batch {path}"),
                format!(r#"transaction post {{"id":"t{id}","postings":[{posting}]}}"#),
                format!("transfer send {PAYOUT} --amount available --max-amount {amount}"),
                format!("account set users:alice --credit-limit {amount}"),
                format!("transfer send {DEPOSIT} --amount 0.12 --split bank={amount}"),
                format!(
                    r#"transaction post {{"id":"s{id}","postings":[{{"name":"a","debit_account":"bank","credit_account":"users:alice","amount":"0.12","splits":[{{"account":"bank","amount":"{amount}"}}]}}]}}"#
                ),
                format!(
                    r#"transaction post {{"id":"r{id}","postings":[{{"kind":"refund","of":"sdecimal/a","amount":"{amount}"}}]}}"#
                ),
            ] {
                let is_whole = id == "whole";
                let err = expect(&url, if is_whole { 2 } else { 0 }, &line).await.err;
                let advises = err.contains("12 has no decimal point: write 12.00, or 0.12");
                assert!(
                    if is_whole { advises } else { err.is_empty() },
                    "{line}: {err}"
                );
            }
        }
        let alice = expect(&url, 0, "account show users:alice -o json").await;
        assert_eq!(alice.json()["balance"]["display"], "0.24");
        nodes.end().await;
    });
}

#[test]
fn new_fields_do_not_shift_the_columns_of_csv() {
    run(async {
        let (nodes, url) = prepared().await;
        expect(
            &url,
            0,
            &format!("transfer send --id t {DEPOSIT} --amount 5.00 --force"),
        )
        .await;
        expect(
            &url,
            0,
            &format!("transfer hold --id h {DEPOSIT} --amount 1.00"),
        )
        .await;
        let heading = async |line: &str| {
            let out = expect(&url, 0, &format!("{line} -o csv")).await.out;
            out.lines().next().unwrap().to_owned()
        };
        for line in ["transfer show t", "transfer list --account bank"] {
            let heading = heading(line).await;
            assert!(heading.contains(",metadata,seq,status,kind,of,forced,decimal_amount,"));
        }
        assert_eq!(
            heading("transfer show h").await,
            heading("transfer show t").await
        );
        let before = heading("account list --prefix users:").await;
        expect(&url, 0, "account set users:alice --credit-limit 1.00").await;
        expect(&url, 0, "account freeze users:alice").await;
        assert_eq!(heading("account list --prefix users:").await, before);
        nodes.end().await;
    });
}

#[test]
fn an_order_with_a_fee_shows_its_steps_and_sums() {
    run(async {
        let (nodes, url) = prepared().await;
        for line in [
            "account create users:bob --ledger usd --credit-limit 20.00",
            "transfer hold --id h --debit users:bob --credit users:alice --amount 19.99 --metadata order=9",
            "transfer capture h --id c --fee 2.9%+0.30 --fee-account bank --remainder fee",
            "transfer refund c/1 --id r --minor-units 500",
        ] {
            expect(&url, 0, line).await;
        }
        for (line, part) in [
            ("transfer show c", "remaining  14.99 USD"),
            ("transfer show h", "0.88 USD"),
            ("transfer list --metadata order=9 --steps", "refund"),
            ("transfer steps r -o spreadsheet", ",19.99,"),
            ("account show users:bob", "5.01 USD"),
            ("account sum usd users:", "-0.88"),
            ("trial-balance usd --at 2200-01-01 --by date", "-14.99"),
        ] {
            let out = expect(&url, 0, line).await.out;
            assert!(out.contains(part), "{line}: {out}");
        }
        let search = expect(&url, 0, "transfer list --metadata order=9").await;
        assert!(search.err.contains("--inherit"), "{search:?}");
        for wrong in [
            "--max-amount 2.00",
            "--fee 1%",
            "--split bank",
            "--split bank=60% --split bank=60%",
            "--fee 1%+2% --fee-account bank",
            "-o spreadsheet",
        ] {
            expect(
                &url,
                2,
                &format!("transfer send {DEPOSIT} --amount 1.00 {wrong}"),
            )
            .await;
        }
        nodes.end().await;
    });
}

#[test]
fn a_dry_run_agrees_with_the_cluster_on_credit_limits_and_held_money() {
    run(async {
        let (nodes, url) = prepared().await;
        let (_dir, path) = file("accounts.csv", "id,ledger,credit_limit\nbob,usd,5.00\n");
        expect(&url, 0, &format!("account batch {path}")).await;
        expect(
            &url,
            0,
            "transfer hold --debit bob --credit bank --amount 1.00",
        )
        .await;
        let rows = "id,debit_account,credit_account,amount
a,bob,bank,4.00
b,bob,bank,0.01
";
        let (_dir, path) = file("rows.csv", rows);
        for posted in ["created", "exists"] {
            for option in ["--dry-run", ""] {
                let ran =
                    expect(&url, 5, &format!("transfer batch {path} {option} -o jsonl")).await;
                let results = Vec::from_iter(ran.lines().iter().map(|row| row["result"].clone()));
                assert_eq!(results, [posted, "refused"], "{ran:?}");
            }
        }
        nodes.end().await;
    });
}

#[test]
fn no_file_changes_the_unit_of_an_amount_silently() {
    run(async {
        let (nodes, url) = prepared().await;
        for (rows, why) in [
            ("a,usd,500\nb,usd,250.50", "credit_limit_minor"),
            ("a,usd,500.0\nc,usd,0", "ends in .0"),
        ] {
            let (_dir, path) = file("accounts.csv", format!("id,ledger,credit_limit\n{rows}\n"));
            assert!(
                expect(&url, 2, &format!("account batch {path}"))
                    .await
                    .err
                    .contains(why)
            );
            expect(&url, 0, &format!("account batch {path} --decimal")).await;
            assert_eq!(
                nodes.get(1, "/v1/accounts/a").await.json()["credit_limit"],
                "50000"
            );
        }
        for line in ["ledger create jpy --asset JPY --scale 0", "ledger show jpy"] {
            expect(&url, 0, line).await.assert_shows("scale 0");
        }
        for id in ["x", "y"] {
            expect(&url, 0, &format!("account create {id} --ledger jpy")).await;
        }
        for (rows, places, code) in [
            ("t1,a,b,12.50", 8, 2),
            ("t1,a,b,12.50\nt2,x,y,1200", 2, 2),
            ("t3,x,y,12.50", 2, 0),
        ] {
            let (_dir, path) = file(
                "rows.csv",
                format!("id,debit_account,credit_account,amount\n{rows}\n"),
            );
            let ran = expect(
                &url,
                code,
                &format!("transfer batch {path} --decimal={places}"),
            )
            .await;
            assert_eq!(ran.err.contains("decimal places"), code != 0, "{ran:?}");
        }
        assert_eq!(nodes.get(1, "/v1/transfers/t1").await.status, 404);
        nodes.end().await;
    });
}
