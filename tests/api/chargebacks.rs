//! Stated chargebacks, the ends of their disputes, and the steps that must not act on a part of a whole.

use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

fn refund(of: &str, more: Value) -> Value {
    with(step("refund", of), more)
}

fn win(of: &str) -> Value {
    refund(of, json!({ "dispute": "won" }))
}

async fn pay_with_fee(market: &Market, id: &str) {
    let fee = json!({ "fee": { "account": "fees", "share": "10%" } });
    market
        .post(id, &[with(pay("ann", "s:books", "100.00"), fee)])
        .await;
}

/// Returns the state of the first posting after the request, or the code of its refusal.
async fn lose(market: &Market, id: &str) -> Value {
    let mut body = market
        .ask(
            "PUT",
            &format!("transfers/{id}/dispute"),
            json!({ "dispute": "lost" }),
        )
        .await
        .json();
    if body["code"].is_string() {
        body["code"].take()
    } else {
        body["postings"][0]["dispute"].take()
    }
}

#[test]
fn a_chargeback_with_the_fee_of_the_bank_is_won_by_its_id() {
    run(async {
        let market = Market::open().await;
        pay_with_fee(&market, "paid").await;
        let bank_fee = json!({ "account": "bob", "amount": "15.00" });
        let taken = refund(
            "paid",
            json!({ "id": "taken", "chargeback": true, "keep_fee": true, "bank_fee": bank_fee }),
        );
        for result in ["created", "exists"] {
            let body = market.must("POST", "transfers", taken.clone()).await;
            assert_eq!(
                (&body["result"], &body["postings"][0]["chargeback"]),
                (&json!(result), &json!(true))
            );
        }
        assert_eq!(market.balance("s:books").await, "-25.00");
        assert_eq!(market.ids("transactions?dispute=open").await, ["taken"]);

        let plain = market
            .ask(
                "POST",
                "transfers",
                refund("taken", json!({ "id": "won", "reversal": true })),
            )
            .await;
        assert!(
            plain.json()["detail"]
                .to_string()
                .contains("such as taken/1"),
            "{plain:?}"
        );
        let won = market
            .must(
                "POST",
                "transfers",
                with(win("taken"), json!({ "id": "won" })),
            )
            .await;
        assert_eq!(
            won["skipped"],
            json!([{ "id": "taken/2", "name": "bank_fee" }])
        );
        assert_eq!(market.balance("s:books").await, "75.00");
        assert_eq!(market.ids("transactions?dispute=won").await, ["taken"]);
        assert_eq!(lose(&market, "taken").await, "dispute_ended");
        market.nodes.end().await;
    });
}

#[test]
fn only_a_chargeback_is_won_or_lost_and_only_once() {
    run(async {
        let mut market = Market::open().await;
        pay_with_fee(&market, "paid").await;
        let part = |more| refund("paid", with(json!({ "amount": "10.00" }), more));
        for (id, more) in [
            ("plain", json!({})),
            ("goodwill", json!({ "force": true, "chargeback": false })),
            ("undo-1", json!({ "force": true })),
        ] {
            market.post(id, &[part(more)]).await;
            assert_eq!(market.send("won", &[win(id)]).await, "wrong_kind", "{id}");
            assert_eq!(lose(&market, id).await, "wrong_kind", "{id}");
        }
        for of in ["plain", "paid/fee"] {
            assert_eq!(
                market
                    .send("taken", &[refund(of, json!({ "chargeback": true }))])
                    .await,
                "wrong_kind",
                "{of}"
            );
        }
        for id in ["lost", "wrong", "released"] {
            market
                .post(id, &[part(json!({ "chargeback": true }))])
                .await;
        }
        market
            .post("half", &[with(win("lost"), json!({ "amount": "5.00" }))])
            .await;
        market.act_as("shop", &["ledger:write"]).await;
        assert_eq!(lose(&market, "lost").await, "forbidden");
        market.archive().await;
        let since = market.get("accounts/ann").await["index"].take();
        for _ in 0..2 {
            assert_eq!(lose(&market, "lost").await, "lost");
        }
        assert_eq!(market.send("won", &[win("lost")]).await, "dispute_ended");
        market
            .post(
                "withdrawn",
                &[refund(
                    "wrong",
                    json!({ "reversal": true, "chargeback": false }),
                )],
            )
            .await;
        // A program may repeat with a newer client what it has sent with an older one.
        market
            .post(
                "won",
                &[refund(
                    "released",
                    json!({ "reversal": true, "force": true }),
                )],
            )
            .await;
        assert_eq!(market.send("won", &[win("released")]).await, "exists");
        for (state, ids) in [
            ("open", &[][..]),
            ("lost", &["lost"]),
            ("won", &["released"]),
            ("any", &["lost", "released"]),
        ] {
            assert_eq!(
                market.ids(&format!("transactions?dispute={state}")).await,
                ids,
                "{state}"
            );
        }
        let feed = market
            .get(&format!("feed?since={}", since.as_str().unwrap()))
            .await;
        let changes = feed["events"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|event| event["event"] == "transfer_changed");
        let changes = Vec::from_iter(
            changes.map(|event| json!([event["data"]["id"], event["data"]["dispute"]])),
        );
        assert_eq!(
            json!(changes),
            json!([["lost", "lost"], ["wrong", null], ["released", "won"]])
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_kept_fee_returns_only_once_the_payer_is_done() {
    run(async {
        let market = Market::open().await;
        pay_with_fee(&market, "paid").await;
        let taken = refund("paid", json!({ "chargeback": true, "keep_fee": true }));
        assert_eq!(
            market
                .send("both", &[taken.clone(), step("refund", "paid")])
                .await,
            "exceeds_remaining"
        );
        market.post("taken", &[taken]).await;
        let refused = market
            .ask("POST", "transfers", refund("paid", json!({ "id": "back" })))
            .await;
        assert!(
            refused.json()["detail"]
                .to_string()
                .contains("while its dispute is open"),
            "{refused:?}"
        );
        assert_eq!(
            market
                .send("both", &[step("refund", "taken"), step("refund", "paid")])
                .await,
            "exceeds_remaining"
        );
        market
            .post("named", &[refund("paid/fee", json!({ "amount": "1.00" }))])
            .await;
        assert_eq!(lose(&market, "taken").await, "lost");
        assert_eq!(
            market.post("back", &[step("refund", "paid")]).await,
            ["back 900 fee fee"]
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_posting_sees_the_reversals_before_it() {
    run(async {
        let market = Market::open().await;
        pay_with_fee(&market, "paid").await;
        market
            .post(
                "taken",
                &[refund(
                    "paid",
                    json!({ "chargeback": true, "keep_fee": true }),
                )],
            )
            .await;
        let some = refund("paid", json!({ "amount": "10.00" }));
        market
            .post("settled", &[win("taken"), some, step("refund", "paid")])
            .await;
        for id in ["ann", "fees", "s:books"] {
            assert_eq!(market.balance(id).await, "0.00", "{id}");
        }
        assert_eq!(
            market.send("more", &[step("refund", "paid")]).await,
            "exceeds_remaining"
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_win_after_a_withdrawn_part_counts_in_one_transaction_too() {
    run(async {
        let market = Market::open().await;
        pay_with_fee(&market, "paid").await;
        let taken = refund("paid", json!({ "chargeback": true }));
        market.post("taken", &[taken]).await;
        let mistake = json!({ "reversal": true, "chargeback": false, "amount": "30.00" });
        let postings = [refund("taken", mistake), win("taken")];
        market.post("settled", &postings).await;
        assert_eq!(market.ids("transactions?dispute=won").await, ["taken"]);
        market.nodes.end().await;
    });
}

#[test]
fn the_chargebacks_and_repayments_of_version_6_count_after_the_upgrade() {
    run(async {
        let mut market = Market::open_at(6).await;
        for id in ["open", "repaid", "refunded", "lost", "won"] {
            pay_with_fee(&market, id).await;
            market
                .post(
                    &format!("{id}-back"),
                    &[refund(id, json!({ "keep_fee": true, "force": true }))],
                )
                .await;
        }
        market.post("again", &[step("refund", "repaid-back")]).await;
        // Cluster version 6 stores a win as a forced reversal, also that of a refund which is no chargeback.
        let old_win = |of| refund(of, json!({ "reversal": true, "force": true }));
        market
            .post("refunded-won", &[old_win("refunded-back")])
            .await;
        market
            .post(
                "undo-1",
                &[refund(
                    "refunded",
                    json!({ "keep_fee": true, "force": true }),
                )],
            )
            .await;
        pay_with_fee(&market, "plain").await;
        market.post("plain-back", &[step("refund", "plain")]).await;
        market.post("older", &[old_win("plain-back")]).await;

        market.restart().await;
        market.archive().await;
        assert_eq!(
            market.send("refunded-won", &[win("refunded-back")]).await,
            "exists"
        );
        assert_eq!(market.send("older", &[win("plain-back")]).await, "exists");
        for id in ["open", "repaid"] {
            assert_eq!(
                market.send("fee", &[step("refund", id)]).await,
                "exceeds_remaining",
                "{id}"
            );
        }
        assert_eq!(market.send("late", &[win("undo-1")]).await, "wrong_kind");
        assert_eq!(
            market.post("fee", &[step("refund", "refunded")]).await,
            ["fee 1000 fee fee"]
        );
        assert_eq!(lose(&market, "lost-back").await, "lost");
        assert_eq!(market.send("won-won", &[win("won-back")]).await, "created");
        market.nodes.end().await;
    });
}

#[test]
fn a_capture_takes_no_side_of_an_exchange_without_the_other() {
    run(async {
        let market = Market::open().await;
        market
            .must(
                "POST",
                "ledgers",
                json!({ "id": "jpy", "asset": "JPY", "scale": 0 }),
            )
            .await;
        for id in ["desk", "ann-jpy"] {
            market
                .must("POST", "accounts", json!({ "id": id, "ledger": "jpy" }))
                .await;
        }
        let hold = |posting, name: &str, lasts: &str| {
            with(
                posting,
                json!({ "kind": "hold", "name": name, "expires_in": lasts }),
            )
        };
        let sell = hold(pay("ann", "bob", "100.00"), "sell", "1h");
        market
            .post(
                "cart",
                &[sell.clone(), hold(pay("ann", "fees", "1.00"), "tip", "1ms")],
            )
            .await;
        market
            .post(
                "quote",
                &[sell, hold(pay("desk", "ann-jpy", "15000"), "buy", "1ms")],
            )
            .await;
        market
            .nodes
            .wait_for(|| async { market.get("transfers/quote%2F2").await["status"] == "expired" })
            .await;

        let refused = market
            .ask(
                "POST",
                "transfers",
                with(step("capture", "quote"), json!({ "id": "accepted" })),
            )
            .await;
        assert_eq!(refused.problem(), (422, "hold_ended".to_owned()));
        assert_eq!(refused.json()["detail"], "The hold quote/buy has expired");
        let batch =
            json!({ "transactions": [{ "id": "paid", "postings": [step("capture", "cart")] }] });
        for result in ["created", "exists"] {
            let answer = market
                .ask("POST", "transactions/batch", batch.clone())
                .await;
            assert_eq!(
                answer.header("quorate-warning"),
                "nothing was posted for cart/2 (tip)"
            );
            let row = answer.json()["results"][0].take();
            assert_eq!(
                (&row["result"], &row["skipped"]),
                (&json!(result), &json!([{ "id": "cart/2", "name": "tip" }]))
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_statement_that_does_not_fit_its_posting_is_invalid() {
    run(async {
        let market = Market::open().await;
        pay_with_fee(&market, "paid").await;
        for (posting, field) in [
            (
                with(pay("ann", "bob", "1"), json!({ "chargeback": true })),
                "chargeback",
            ),
            (
                with(pay("ann", "bob", "1"), json!({ "dispute": "won" })),
                "dispute",
            ),
            (
                refund("paid", json!({ "chargeback": true, "reversal": true })),
                "chargeback",
            ),
            (refund("paid", json!({ "dispute": "lost" })), "dispute"),
            (
                refund(
                    "paid",
                    json!({ "bank_fee": { "account": "bob", "amount": "0.01" } }),
                ),
                "bank_fee",
            ),
            (
                refund(
                    "paid",
                    json!({ "chargeback": true, "bank_fee": { "account": "bob", "amount": "0" } }),
                ),
                "bank_fee/amount",
            ),
            (
                refund(
                    "paid",
                    json!({ "chargeback": true, "bank_fee": { "account": "bob", "amount": "0.001" } }),
                ),
                "bank_fee",
            ),
        ] {
            let refused = market
                .ask("POST", "transfers", with(posting, json!({ "id": "t" })))
                .await;
            assert_eq!(
                refused.json()["errors"][0]["pointer"],
                format!("/{field}"),
                "{refused:?}"
            );
        }
        market.nodes.end().await;
    });
}
