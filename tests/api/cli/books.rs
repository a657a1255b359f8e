//! Turnover, time zones and the close of a ledger on the command line.

use super::{expect, file, prepared};
use crate::nodes::run;

/// No moment has the same day in these two time zones.
const EAST: &str = "--time-zone Pacific/Kiritimati";
const WEST: &str = "--time-zone Pacific/Pago_Pago";
const HEADING: &str = "id,debit_account,credit_account,amount,metadata.date";

#[test]
fn a_close_keeps_statements_by_date() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok("account create cash --ledger usd --credits-must-not-exceed-debits").await;
        let rows = "a,cash,bank,8.00,2020-03-05\nb,cash,bank,4.00,2020-01-09\nc,bank,cash,2.00,2020-02-01\nd,bank,cash,1.00,2019-12-31";
        let (_dir, path) = file("rows.csv", format!("{HEADING}\n{rows}\n"));
        ok(&format!("transfer batch {path}")).await;
        let statement =
            async |period| ok(&format!("account statement {period} --by date -o csv")).await;
        let mut open = Vec::new();
        for (period, is_final) in [
            ("cash", false),
            ("bank --from 2020-02-01", false),
            ("cash --from 2020-03-01 --to 2020-04-01", false),
            ("bank --from 2020-01-01 --to 2020-02-01", true),
        ] {
            let out = statement(period).await.out;
            open.push((period, out.replace("false", &is_final.to_string())));
        }
        expect(
            &url,
            2,
            "ledger close usd --before 2200-01-01 --time-zone UTC",
        )
        .await;
        let guessed = expect(&url, 2, "ledger close usd --before 2020-02-01").await;
        assert!(guessed.err.contains("--time-zone"), "{guessed:?}");
        ok("ledger close usd --before 2020-02-01 --time-zone Europe/Berlin").await;
        ok("ledger show usd")
            .await
            .assert_shows("closed before 2020-02-01 time zone Europe/Berlin");
        for (period, expected) in open {
            let closed = statement(period).await;
            assert_eq!(closed.out, expected, "{period}");
        }
        ok("account statement bank --by date --to 2020-02-01 -o spreadsheet")
            .await
            .assert_shows("transfer,2020-01-09,b,cash,,4.00,3.00,USD");
        let january = "account turnover usd bank --by date --from 2020-01-01 --to 2020-02-01";
        ok(january).await.assert_shows("bank 1 4.00 USD 0.00 4.00");
        ok(&format!("{january} -o spreadsheet"))
            .await
            .assert_shows(",0.00,4.00,4.00,USD");
        nodes.end().await;
    });
}

#[test]
fn days_begin_in_the_named_time_zone_or_in_that_of_the_close() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok("transfer send --debit bank --credit users:alice --amount 7.25").await;
        let dated = ok(&format!("account statement bank --by date -o jsonl {EAST}")).await;
        let day = &dated.each("date")[0];
        for line in [
            "account list --at",
            "account sum usd --at",
            "account turnover usd --to",
            "account statement bank --to",
            "account statement bank --by date --to",
            "trial-balance usd --by date --at",
            "transfer list --ledger usd --by date --to",
            "transaction list --by date --to",
            "journal export --to",
        ] {
            for (zone, is_earlier) in [(EAST, false), (WEST, true)] {
                let ran = ok(&format!("{line} {day} {zone}")).await;
                assert_eq!(
                    ran.out.contains("7.25"),
                    is_earlier,
                    "{line} {zone}: {ran:?}"
                );
            }
        }
        // At least one of the two has another day than UTC.
        let utc = ok("account statement bank --by date -o jsonl").await;
        let zone = if utc.each("date")[0] == *day {
            WEST
        } else {
            EAST
        };
        ok(&format!("ledger close usd --before 2020-01-01 {zone}")).await;
        for line in [
            "account statement bank --by date",
            "transfer list --account bank --by date",
            "journal export",
        ] {
            let out = ok(line).await.out;
            assert_eq!(out, ok(&format!("{line} {zone}")).await.out);
            assert_ne!(out, ok(&format!("{line} --time-zone UTC")).await.out);
        }
        expect(&url, 2, "account show bank --time-zone Berlin").await;
        nodes.end().await;
    });
}

#[test]
fn a_dry_run_agrees_with_the_cluster_on_freezes_and_closes() {
    run(async {
        let (nodes, url) = prepared().await;
        for line in [
            "account create gone --ledger usd",
            "account close gone",
            "account freeze users:alice --side debits",
            "ledger close usd --before 2020-02-01 --time-zone UTC",
        ] {
            expect(&url, 0, line).await;
        }
        let rows = "a,bank,users:alice,1.00,2020-02-01\nb,users:alice,bank,1.00,\nc,bank,users:alice,1.00,2020-01-31\nd,bank,gone,1.00,";
        let (_dir, path) = file("rows.csv", format!("{HEADING}\n{rows}\n"));
        for option in ["--dry-run", ""] {
            let ran = expect(&url, 5, &format!("transfer batch {path} {option} -o jsonl")).await;
            assert_eq!(
                ran.each("code"),
                ["account_frozen", "date_closed", "account_closed"]
            );
        }
        nodes.end().await;
    });
}
