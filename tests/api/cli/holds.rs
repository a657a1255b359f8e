//! Adjustments, captures with excess and the amount `spendable` on the command line.

use super::{Ran, expect, prepared};
use crate::nodes::run;

const HOLD: &str = "transfer hold --id h --debit bank --credit users:alice --amount 40.00";

/// Checks that a table has `cells`, with nothing between them but empty ones.
fn assert_row(table: &Ran, cells: &str) {
    let words = table.out.split_whitespace().filter(|word| *word != "-");
    assert!(
        Vec::from_iter(words).join(" ").contains(cells),
        "{cells}:\n{}",
        table.out
    );
}

#[test]
fn the_tables_show_what_each_adjustment_did() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok(HOLD).await;
        assert!(!ok("transfer steps h").await.out.contains("THEN HELD"));
        for (options, shown) in [
            (
                "--id up --change +50.00",
                "change +50.00 USD held before 40.00 USD held after 90.00 USD debit",
            ),
            (
                "--id down --change -30.00",
                "change -30.00 USD held before 90.00 USD held after 60.00 USD debit",
            ),
            (
                "--id cents --minor-units 5000",
                "amount 50.00 USD held before 60.00 USD",
            ),
            (
                "--id total --amount 42.10 --expires-in 7d",
                "amount 42.10 USD held before 50.00 USD held after 42.10 USD expires 2",
            ),
        ] {
            ok(&format!("transfer adjust h {options}"))
                .await
                .assert_shows(shown);
        }
        assert_row(
            &ok("transfer list --status held").await,
            "h bank users:alice 42.10 USD 40.00 USD 2",
        );
        let other = expect(&url, 4, "transfer adjust h --id down --change 30.00").await;
        assert!(!other.err.contains("not empty"), "{other:?}");
        ok("transfer adjust h --id all --change=-99.00").await;
        ok("transfer adjust h --id late --change -1.00").await;
        for list in [
            "transfer steps h",
            "transfer show h",
            "transfer list --kind adjust",
            "transfer list --status adjusted",
        ] {
            let table = ok(list).await;
            for row in [
                "up adjust h bank users:alice +50.00 USD 90.00 USD adjusted",
                "total adjust h bank users:alice -7.90 USD 42.10 USD 2",
                "all adjust h bank users:alice -42.10 USD 0.00 USD adjusted",
                "late adjust h bank users:alice 0.00 USD 0.00 USD adjusted",
            ] {
                assert_row(&table, row);
            }
        }
        assert_row(
            &ok("transaction list --kind adjust").await,
            "down adjust bank users:alice -30.00 USD adjusted",
        );
        let history = ok("transfer history h").await;
        for line in [
            "adjust down change -30.00",
            "adjust h remaining 90.00 60.00",
            "adjust total amount 42.10",
            "adjust h expires_at 2",
        ] {
            assert_row(&history, line);
        }
        assert!(
            !history.out.contains("3000") && history.out.matches("30.00").count() == 1,
            "{history:?}"
        );
        nodes.end().await;
    });
}

#[test]
fn an_unclear_adjustment_or_excess_is_not_sent() {
    run(async {
        let (nodes, url) = prepared().await;
        expect(&url, 0, HOLD).await;
        for (line, words) in [
            ("adjust h", "--expires-in"),
            (
                "adjust h --change 1.00 --amount 1.00",
                "cannot be used with",
            ),
            (
                "adjust h --change 100 --minor-units 100",
                "cannot be used with",
            ),
            ("adjust h --change 12", "write 12.00"),
            ("adjust h --change -12", "after the minus"),
            ("adjust h --change -1.500", "after the minus"),
            ("adjust h --change +-1.00", "12.50 or -12.50"),
            ("adjust h --amount -1.00", "decimal point"),
            ("capture h --excess", "--excess needs --amount"),
        ] {
            let ran = expect(&url, 2, &format!("transfer {line} --id x")).await;
            assert!(ran.err.contains(words), "{line}: {ran:?}");
        }
        expect(&url, 0, "transfer adjust h --id x --expires-in 1h").await;
        nodes.end().await;
    });
}

#[test]
fn a_clearing_posts_after_refusals_that_have_used_up_their_ids() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        let refused = async |line: &str| {
            let ran = expect(&url, 5, line).await;
            assert!(
                ran.err.contains("new id") && !ran.err.contains("same id"),
                "{line}: {ran:?}"
            );
        };
        ok(HOLD).await;
        refused("transfer capture h --id tip --amount 46.00").await;
        ok("account freeze bank").await;
        refused("transfer capture h --id cold").await;
        refused("transfer adjust h --id more --amount 50.00").await;
        assert_row(
            &ok("transfer list --status refused").await,
            "more adjust h bank users:alice to 50.00 USD refused",
        );
        ok("transfer adjust h --id forced --change 1.00 --force").await;
        ok("transfer void h").await;
        let paid = ok("transfer capture h --id paid --amount 46.00 --excess --force").await;
        paid.assert_shows("forced true excess true amount 46.00 USD");
        assert_row(
            &ok("transfer steps h").await,
            "paid forced capture with excess h bank users:alice 46.00 USD",
        );
        assert_row(&ok("transfer history h").await, "capture paid excess true");
        nodes.end().await;
    });
}

#[test]
fn spendable_money_includes_the_credit_limit() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok("account create card --ledger usd --credit-limit 500.00").await;
        ok("transfer send --debit bank --credit users:alice --amount 130.00").await;
        let hold = "transfer hold --debit card --credit bank --amount";
        expect(&url, 2, &format!("{hold} spendable --max-amount available")).await;
        for (amount, shown) in [
            ("owed --max-amount spendable", "amount 130.00 USD"),
            ("spendable --max-amount 70.00", "amount 70.00 USD"),
            ("spendable", "amount 300.00 USD"),
        ] {
            ok(&format!("{hold} {amount}")).await.assert_shows(shown);
        }
        nodes.end().await;
    });
}
