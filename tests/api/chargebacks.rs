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
                refund(
                    "taken",
                    json!({ "id": "won", "reversal": true, "chargeback": false }),
                ),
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
        assert_eq!(market.send("won", &[win("released")]).await, "created");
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
fn only_a_request_that_says_so_opens_or_ends_a_dispute() {
    // The server decides this, so it holds during an upgrade too.
    for version in [7, 8] {
        run(async {
            let market = Market::open_at(version).await;
            pay_with_fee(&market, "paid").await;
            let part = |more| refund("paid", with(json!({ "amount": "10.00" }), more));
            for id in ["goodwill", "undo-1"] {
                let advice = market.complaint(id, part(json!({ "force": true }))).await;
                assert!(advice.contains("required in a forced refund"), "{advice}");
            }
            for id in ["open", "undo-lost"] {
                market
                    .post(id, &[part(json!({ "chargeback": true }))])
                    .await;
            }
            assert_eq!(lose(&market, "undo-lost").await, "lost");
            for more in [
                json!({}),
                json!({ "reversal": true }),
                json!({ "reversal": true, "force": true }),
                json!({ "reversal": false }),
                json!({ "reversal": false, "force": true, "chargeback": false }),
            ] {
                for (id, of) in [("back", "open"), ("undo-2", "undo-lost/1")] {
                    let advice = market.complaint(id, refund(of, more.clone())).await;
                    assert!(advice.contains("is a chargeback: write"), "{advice}");
                }
            }
            let linked = refund(
                "open/1",
                json!({ "id": "a", "reversal": false, "linked": true }),
            );
            let last = with(pay("ann", "bob", "1.00"), json!({ "id": "b" }));
            let batch = json!({ "transfers": [linked, last] });
            assert_eq!(
                market.ask("POST", "transfers/batch", batch).await.status,
                400
            );
            assert_eq!(
                market.send("won", &[win("undo-lost")]).await,
                "dispute_ended"
            );
            assert_eq!(market.ids("transactions?dispute=lost").await, ["undo-lost"]);
            market.post("undo-won", &[win("open")]).await;
            assert_eq!(market.ids("transactions?dispute=won").await, ["open"]);
            market.nodes.end().await;
        });
    }
}

#[test]
fn a_refund_of_a_refund_says_whether_it_is_a_reversal() {
    run(async {
        let market = Market::open().await;
        for (id, is_reversal, refundable) in
            [("a", true, "created"), ("b", false, "exceeds_remaining")]
        {
            let back = format!("{id}-back");
            pay_with_fee(&market, id).await;
            market.post(&back, &[step("refund", id)]).await;
            let advice = market.complaint("x", step("refund", &back)).await;
            assert!(advice.contains(r#"write "reversal": true"#), "{advice}");
            let stated = refund(&back, json!({ "reversal": is_reversal }));
            market.post(&format!("{id}-again"), &[stated]).await;
            assert_eq!(
                market
                    .send(&format!("{id}-last"), &[step("refund", id)])
                    .await,
                refundable
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_kept_fee_returns_only_by_its_name() {
    run(async {
        let market = Market::open().await;
        pay_with_fee(&market, "paid").await;
        let half = refund("paid", json!({ "amount": "50.00", "keep_fee": true }));
        market.post("half", &[half]).await;
        market.post("float", &[pay("bob", "s:books", "5.00")]).await;
        assert_eq!(
            market.post("rest", &[step("refund", "paid")]).await,
            ["rest 5000", "rest/2 500 fee fee rest"]
        );
        for more in [
            json!({}),
            json!({ "amount": "1.00" }),
            json!({ "chargeback": true }),
        ] {
            let again = with(refund("paid", more), json!({ "id": "again" }));
            let refused = market.ask("POST", "transfers", again).await;
            assert_eq!(refused.problem(), (422, "exceeds_remaining".to_owned()));
            let advice = refused.json()["detail"].to_string();
            assert!(advice.contains("such as paid/fee"), "{advice}");
        }
        assert_eq!(
            market.post("kept", &[step("refund", "paid/fee")]).await,
            ["kept 500 fee fee"]
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_fixed_fee_is_not_taken_for_each_hold() {
    run(async {
        let market = Market::open().await;
        let hold = |name| {
            with(
                pay("ann", "bob", "30.00"),
                json!({ "kind": "hold", "name": name }),
            )
        };
        market.post("cart", &[hold("books"), hold("bikes")]).await;
        let fixed = json!({ "account": "fees", "share": "1%", "amount": "0.30" });
        let fee = json!({ "fee": fixed });
        for parts in [fee.clone(), json!({ "splits": [fixed] })] {
            let advice = market
                .complaint("paid", with(step("capture", "cart"), parts))
                .await;
            assert!(advice.contains("such as cart/books"), "{advice}");
        }
        let each = [
            with(step("capture", "cart/books"), fee),
            step("capture", "cart/bikes"),
        ];
        market.post("paid", &each).await;
        assert_eq!(market.balance("fees").await, "0.60");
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
        let advice = refused.json()["detail"].to_string();
        assert!(
            advice.contains("quote/buy is expired, so the capture would leave out its ledger"),
            "{advice}"
        );
        let buy = hold(pay("desk", "ann-jpy", "15000"), "buy", "1h");
        market
            .post(
                "offer",
                &[hold(pay("ann", "bob", "100.00"), "sell", "1h"), buy],
            )
            .await;
        market.post("withdrawn", &[step("void", "offer/buy")]).await;
        assert_eq!(
            market.send("accepted", &[step("capture", "offer")]).await,
            "hold_ended"
        );
        let batch =
            json!({ "transactions": [{ "id": "paid", "postings": [step("capture", "cart")] }] });
        for result in ["created", "exists"] {
            let answer = market
                .ask("POST", "transactions/batch", batch.clone())
                .await;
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
