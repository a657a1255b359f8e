//! Disputes, reversals, and the rules that the command line leaves to the node.

use serde_json::json;

use super::{expect, file, prepared};
use crate::nodes::run;

const SEND: &str = "transfer send --debit bank --credit users:alice";

#[test]
fn a_won_dispute_leaves_a_payment_that_is_refunded_under_its_codes() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        let disputes = async |state| {
            ok(&format!("transfer list --dispute {state} -o jsonl"))
                .await
                .each("id")
        };
        ok("account create fees --ledger usd").await;
        ok(&format!(
            "{SEND} --id paid --amount 100.00 --code 7 --fee 20% --fee-account fees --fee-code 20"
        ))
        .await;
        let vague = expect(&url, 2, "transfer refund paid --id taken --force").await;
        assert!(vague.err.contains("--no-chargeback"), "{vague:?}");
        ok("transfer chargeback paid --id taken --keep-fee").await;
        assert_eq!(disputes("open").await, ["taken"]);
        assert!(disputes("won").await.is_empty());
        ok("transfer show taken").await.assert_shows("dispute open");
        expect(&url, 5, "transfer win-dispute paid").await;
        ok("transfer win-dispute taken")
            .await
            .assert_shows("forced true reversal true");
        assert!(disputes("open").await.is_empty());
        for list in ["transfer", "transaction"] {
            ok(&format!("{list} list --dispute any"))
                .await
                .assert_shows("Z won");
        }
        let csv = ok("transfer list --dispute won -o csv").await.out;
        assert!(csv.contains(",true,won,"), "{csv}");

        ok("transfer refund paid --id wrong").await;
        expect(&url, 2, "transfer refund wrong").await;
        ok("transfer refund wrong --reversal")
            .await
            .assert_shows("fee reversal");
        for (option, codes) in [("", [7, 20]), ("--code 0", [0, 0])] {
            let back = ok(&format!(
                "transfer refund paid --amount 10.00 {option} -o json"
            ))
            .await;
            assert_eq!(
                [0, 1].map(|place| back.json()["postings"][place]["code"].clone()),
                codes
            );
            assert_eq!(back.err, "");
        }
        ok("transfer chargeback paid --id last --keep-fee").await;
        expect(&url, 5, "transfer refund paid").await;
        ok("transfer lose-dispute last").await;
        let nothing = expect(&url, 5, "transfer refund paid").await;
        assert!(nothing.err.contains("paid/fee"), "{nothing:?}");
        ok("transfer refund paid/fee --id part --amount 1.00").await;
        ok("transfer refund paid/fee").await;
        ok("transfer refund part --no-reversal --force --no-chargeback").await;
        ok("transfer steps paid")
            .await
            .assert_shows("fee return paid/2 fees users:alice 15.00");
        nodes.end().await;
    });
}

#[test]
fn a_chargeback_is_stated_and_only_a_chargeback_has_a_dispute() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok(&format!("{SEND} --id paid --amount 100.00")).await;
        ok("transfer refund paid --id goodwill --amount 10.00 --force --no-chargeback").await;
        for end in ["win-dispute", "lose-dispute"] {
            expect(&url, 5, &format!("transfer {end} goodwill")).await;
        }
        let bank_fee = "--bank-fee 15.00 --bank-fee-account bank";
        ok(&format!("transfer chargeback paid --id taken {bank_fee}")).await;
        let won = ok("transfer win-dispute taken --amount 40.00").await;
        won.assert_shows("skipped taken/2 (bank_fee)");
        assert_eq!(won.err, "");
        ok("transfer lose-dispute taken").await.assert_shows("lost");
        expect(&url, 5, "transfer win-dispute taken").await;
        assert_eq!(
            ok("transfer list --dispute any -o jsonl")
                .await
                .each("dispute"),
            ["lost"]
        );
        ok("transfer send --debit bank --credit users:alice --amount 50.00").await;
        ok("transfer send --debit users:alice --credit bank --amount available --max-amount owed")
            .await
            .assert_shows("75.00");
        nodes.end().await;
    });
}

#[test]
fn each_amount_is_judged_with_the_scale_of_its_ledger() {
    run(async {
        let (nodes, url) = prepared().await;
        for (ledger, scale, code) in [("kwd", 3, 0), ("eur", 2, 2)] {
            let asset = ledger.to_uppercase();
            expect(
                &url,
                0,
                &format!("ledger create {ledger} --asset {asset} --scale {scale}"),
            )
            .await;
            for name in ["a", "b", "c"] {
                expect(
                    &url,
                    0,
                    &format!(
                        "account create {ledger}:{name} --ledger {ledger} --credit-limit 900.0"
                    ),
                )
                .await;
            }
            let send = format!("transfer send --debit {ledger}:a --credit {ledger}:b");
            for line in [
                format!("{send} --amount 20.0 --fee 1.250 --fee-account {ledger}:c"),
                format!("{send} --amount 20.0 --split {ledger}:c=1.250"),
                format!(
                    "transfer send --debit {ledger}:b --credit {ledger}:a --amount owed --max-amount 1.250"
                ),
                format!("account create {ledger}:d --ledger {ledger} --credit-limit 1.250"),
                format!("account set {ledger}:a --credit-limit 1.250"),
            ] {
                expect(&url, code, &line).await;
            }
        }
        nodes.end().await;
    });
}

#[test]
fn a_ledger_gets_its_time_zone_at_its_creation_or_once_later() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok("ledger create aud --asset AUD --scale 2 --time-zone Australia/Sydney").await;
        ok("ledger set usd --time-zone Australia/Sydney").await;
        for ledger in ["aud", "usd"] {
            expect(&url, 4, &format!("ledger set {ledger} --time-zone UTC")).await;
            ok(&format!("ledger show {ledger}"))
                .await
                .assert_shows("time zone Australia/Sydney");
        }
        ok(&format!("{SEND} --amount 7.00 --metadata date=2020-01-31")).await;
        assert_eq!(ok("ledger close usd --before 2020-02-01").await.err, "");
        ok("account show users:alice --by date --at 2020-02-01")
            .await
            .assert_shows("balance 7.00");
        nodes.end().await;
    });
}

#[test]
fn an_amount_has_the_unit_of_the_posting_that_the_node_selects_or_is_refused() {
    run(async {
        let (nodes, url) = prepared().await;
        for line in [
            "ledger create kwd --asset KWD --scale 3",
            "account create guest --ledger kwd",
            "account create 7f3a --ledger kwd",
            "transfer hold --id deposit --debit bank --credit users:alice --amount 200.00",
            r#"transaction post {"id":"bill","postings":[{"kind":"void","of":"deposit"},{"debit_account":"guest","credit_account":"7f3a","amount":"900.0"}]}"#,
        ] {
            expect(&url, 0, line).await;
        }
        for (line, minor) in [
            ("refund bill --amount 5.0", Some("5000")),
            ("refund bill/2.all --amount 5.0", Some("5000")),
            ("refund bill/2 --amount 1.500", Some("1500")),
            ("refund bill --amount 1.500", None),
            ("capture deposit --amount 1.500", None),
            (
                "send --id t --debit guest --credit 7f3a --amount 2.500",
                Some("2500"),
            ),
        ] {
            let code = if minor.is_some() { 0 } else { 2 };
            let ran = expect(&url, code, &format!("transfer {line} -o jsonl")).await;
            if let Some(minor) = minor {
                assert!(
                    ran.out.contains(&format!("\"amount\":{}", json!(minor))),
                    "{line}: {ran:?}"
                );
            }
        }
        nodes.end().await;
    });
}

#[test]
fn the_date_is_shown() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        ok(&format!("{SEND} --id t --amount 1.00")).await;
        assert_eq!(ok("transfer set t date=2020-01-31").await.err, "");
        ok("transfer show t").await.assert_shows("date 2020-01-31");
        for list in ["transfer", "transaction"] {
            ok(&format!(
                "{list} list --ledger usd --by date --from 2020-01-01"
            ))
            .await
            .assert_shows("Z 2020-01-31");
        }
        let (_dir, path) = file(
            "t.jsonl",
            ok("transfer list --ledger usd -o jsonl")
                .await
                .out
                .replace(r#""t""#, r#""u""#),
        );
        ok(&format!("transfer batch {path}")).await;
        nodes.end().await;
    });
}
