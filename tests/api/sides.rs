//! The normal side of an account, and limits that are added later.

use serde_json::{Value, json};

use crate::cli::{expect, file, prepared};
use crate::market::{Market, pay, with};
use crate::nodes::run;

fn limits(debits: bool, credits: bool) -> Value {
    json!({ "debits_must_not_exceed_credits": debits, "credits_must_not_exceed_debits": credits })
}

fn account(id: &str, more: Value) -> Value {
    with(json!({ "id": id, "ledger": "usd" }), more)
}

async fn refusal(market: &Market, method: &str, path: &str, body: Value) -> Value {
    market.ask(method, path, body).await.json()["code"].take()
}

#[test]
fn the_side_is_named_without_a_limit_and_outlasts_a_new_one() {
    run(async {
        let mut market = Market::open().await;
        let bank = account("bank", json!({ "normal_side": "debit" }));
        let created = market.must("POST", "accounts", bank.clone()).await;
        assert_eq!(created["limits"], limits(false, false));
        market.post("in", &[pay("bank", "ann", "100.00")]).await;
        market.post("out", &[pay("bob", "bank", "130.00")]).await;
        let negative = market.get("accounts?status=negative").await;
        assert_eq!(
            [&negative["data"][0]["id"], &negative["data"][1]["id"]],
            ["bob", "bank"]
        );

        // Each limit would imply the other side.
        for (id, new, side, balance) in [
            ("bank", limits(true, false), "debit", "-30.00"),
            ("bob", limits(false, true), "credit", "-130.00"),
        ] {
            let changed = market
                .must("PATCH", &format!("accounts/{id}"), json!({ "limits": new }))
                .await;
            assert_eq!(changed["limits"], new);
            assert_eq!(
                [&changed["normal_side"], &changed["balance"]["display"]],
                [side, balance]
            );
        }
        market.archive().await;
        market.restart().await;
        assert_eq!(
            market.send("beyond", &[pay("bank", "ann", "30.01")]).await,
            "exceeds_credits"
        );
        assert_eq!(
            market.send("within", &[pay("bank", "ann", "30.00")]).await,
            "created"
        );
        assert_eq!(
            market.must("POST", "accounts", bank).await["result"],
            "exists"
        );
        let other = market
            .ask("POST", "accounts", account("bank", json!({})))
            .await
            .json();
        assert!(
            other["detail"]
                .as_str()
                .unwrap()
                .contains("normal_side is debit, not credit"),
            "{other}"
        );
        let same = account("ann", json!({ "normal_side": "credit" }));
        assert_eq!(
            market.must("POST", "accounts", same).await["result"],
            "exists"
        );

        let till = account(
            "till",
            json!({ "normal_side": "debit", "credit_limit": "5.00" }),
        );
        assert_eq!(
            market.must("POST", "accounts", till.clone()).await["limits"],
            limits(false, true)
        );
        let contrary = with(till, json!({ "limits": limits(true, false) }));
        assert_eq!(
            refusal(&market, "POST", "accounts", contrary).await,
            "invalid_value"
        );
        market.nodes.end().await;
    });
}

#[test]
fn the_history_and_the_past_show_when_a_limit_came() {
    run(async {
        let mut market = Market::open().await;
        let paid = with(pay("ann", "bob", "8.00"), json!({ "id": "paid" }));
        market.must("POST", "transfers", paid).await;
        let before = market.get("accounts/ann").await["index"].take();
        let limited = json!({ "limits": limits(true, false), "credit_limit": "10.00" });
        market.act_as("own", &["ledger:write:ann"]).await;
        let alone = json!({ "limits": limits(true, false) });
        assert_eq!(market.ask("PATCH", "accounts/ann", alone).await.status, 403);
        market.act_as("desk", &["ledger:write"]).await;
        for _ in 0..2 {
            assert_eq!(
                market.must("PATCH", "accounts/ann", limited.clone()).await["spendable"],
                "200"
            );
        }
        for other in [
            limits(false, false),
            limits(false, true),
            limits(true, true),
        ] {
            let body = json!({ "limits": other });
            assert_eq!(
                refusal(&market, "PATCH", "accounts/ann", body).await,
                "wrong_kind"
            );
        }
        let since = before.as_str().unwrap();
        let feed = market.get(&format!("feed?since={since}")).await;
        assert_eq!(feed["events"][0]["event"], "account_changed", "{feed}");
        assert_eq!(feed["events"][0]["data"]["limits"], limits(true, false));
        let past = market.get(&format!("accounts/ann?at_index={since}")).await;
        assert_eq!(past["limits"], limits(false, false));

        market.archive().await;
        market.restart().await;
        let history = market.get("accounts/ann/history").await["data"].take();
        assert_eq!(history.as_array().unwrap().len(), 3, "{history}");
        assert_eq!(history[0]["changes"][0]["after"]["normal_side"], "credit");
        let (fact, change) = (&history[1], &history[1]["changes"][0]);
        assert_eq!(fact["author"], "desk");
        assert_eq!(change["before"], json!({ "limits": limits(false, false) }));
        assert_eq!(change["after"], json!({ "limits": limits(true, false) }));
        let past = market
            .get(&format!("accounts?ids=ann&at_index={since}"))
            .await;
        assert_eq!(past["data"][0]["limits"], limits(false, false));
        market.nodes.end().await;
    });
}

#[test]
fn a_cluster_at_version_7_asks_for_the_upgrade() {
    run(async {
        let mut market = Market::open_at(7).await;
        market.restart().await;
        let bank = account("bank", json!({ "normal_side": "debit" }));
        assert_eq!(
            refusal(&market, "POST", "accounts", bank.clone()).await,
            "upgrade_pending"
        );
        let limited = json!({ "limits": limits(true, false) });
        assert_eq!(
            refusal(&market, "PATCH", "accounts/ann", limited).await,
            "upgrade_pending"
        );
        market
            .must(
                "POST",
                "accounts",
                with(bank, json!({ "limits": limits(false, true) })),
            )
            .await;
        market.nodes.end().await;
    });
}

#[test]
fn a_printed_account_gives_the_same_account_or_a_refusal() {
    run(async {
        let (source, url) = prepared().await;
        for line in [
            "create c:bank --ledger usd --normal-side debit --metadata note==1+1",
            "create c:card --ledger usd --credit-limit 500.00 --code 7",
            "create c:late --ledger usd",
            "set c:late --credits-must-not-exceed-debits",
            "create c:till --ledger usd --normal-side debit --credit-limit 0",
        ] {
            expect(&url, 0, &format!("account {line}")).await;
        }
        expect(
            &url,
            0,
            "transfer send --debit c:card --credit c:bank --amount 1.25",
        )
        .await;
        expect(&url, 0, "account history c:late")
            .await
            .assert_shows("credits_must_not_exceed_debits false true");
        expect(&url, 0, "account show c:bank")
            .await
            .assert_shows("normal side debit");
        let list = async |url: &str, options: &str| {
            expect(url, 0, &format!("account list --prefix c: {options}")).await
        };
        let terms = async |url: &str| {
            let fields = [
                "id",
                "code",
                "normal_side",
                "limits",
                "credit_limit",
                "metadata",
            ];
            let rows = list(url, "-o jsonl").await.lines();
            Vec::from_iter(rows.iter().map(|row| fields.map(|name| row[name].clone())))
        };
        for format in ["csv", "jsonl"] {
            let (target, copy) = prepared().await;
            let batch = async |code, text: &str, options: &str| {
                let (_dir, path) = file("accounts.txt", text);
                expect(&copy, code, &format!("account batch {path} {options}"))
                    .await
                    .err
            };
            let printed = list(&url, &format!("-o {format}")).await.out;
            let past = list(&url, &format!("-o {format} --at 2200-01-01T00:00:00Z"))
                .await
                .out;
            batch(2, &past, "").await;
            batch(2, &list(&url, "-o spreadsheet").await.out, "").await;
            assert!(
                batch(2, &printed.replace("50000", "800"), "")
                    .await
                    .contains("credit_limit_minor")
            );
            batch(2, "id,ledger,credit_limit\nc:card,usd,500\n", "").await;
            batch(2, "id,ledger,balance\nc:card,usd,12.50\n", "").await;
            assert_eq!(terms(&copy).await.len(), 0);
            batch(0, &printed, "--decimal").await;
            assert_eq!(terms(&copy).await, terms(&url).await);
            batch(0, &printed, "").await;
            batch(
                0,
                "id,ledger,code,credit_limit_minor\nc:card,usd,7,50000\n",
                "",
            )
            .await;
            batch(
                0,
                "id,ledger,code,credit_limit\nc:card,usd,7,500\n",
                "--decimal",
            )
            .await;
            batch(
                0,
                "id,ledger,code,credit_limit\nc:card,usd,7,50000\n",
                "--minor-units",
            )
            .await;
            target.end().await;
        }
        source.end().await;
    });
}
