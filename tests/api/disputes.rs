//! Won disputes, inherited codes and optional postings.

use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

fn parts() -> Value {
    json!({
        "fee": { "account": "fees", "share": "20%", "code": 20 },
        "splits": [{ "account": "bob", "share": "10%", "code": 10 }],
    })
}

fn refund(of: &str, more: Value) -> [Value; 1] {
    [with(step("refund", of), more)]
}

/// Opens a market in which the bank has taken `paid` back, but not its fee.
async fn with_chargeback() -> Market {
    let market = Market::open().await;
    market
        .post("paid", &[with(pay("ann", "s:books", "100.00"), parts())])
        .await;
    market
        .post(
            "chargeback",
            &refund("paid", json!({ "chargeback": true, "keep_fee": true })),
        )
        .await;
    market
}

async fn fields(market: &Market, id: &str, name: &str) -> Value {
    let path = format!("transactions/{id}");
    let found = market
        .ask_with(("prefer", "refunds, disputes"), "GET", &path, "")
        .await
        .json();
    found["postings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|posting| posting[name].clone())
        .collect()
}

#[test]
fn a_won_dispute_makes_the_payment_refundable_with_its_parts() {
    run(async {
        let mut market = with_chargeback().await;
        let index = market.get("accounts/ann").await["index"].take();
        let win = json!({ "dispute": "won" });
        assert_eq!(
            market.send("won", &refund("paid", win.clone())).await,
            "wrong_kind"
        );
        market
            .post(
                "half",
                &refund(
                    "chargeback",
                    with(win.clone(), json!({ "amount": "50.00" })),
                ),
            )
            .await;
        assert_eq!(
            market.ids("transactions?dispute=open").await,
            ["chargeback"]
        );
        let then = market
            .get(&format!(
                "transactions?limit=1&at_index={}",
                index.as_str().unwrap()
            ))
            .await;
        assert_eq!(then["data"][0]["postings"][0]["refundable"], "0");

        for result in ["created", "exists"] {
            assert_eq!(
                market.send("won", &refund("chargeback", win.clone())).await,
                result
            );
        }
        assert_eq!(
            market
                .send("won", &refund("chargeback", json!({ "reversal": false })))
                .await,
            "exists_with_different_fields"
        );
        market.archive().await;
        assert_eq!(market.ids("transactions?dispute=open").await, [""; 0]);
        assert_eq!(market.ids("transfers?dispute=won").await, ["chargeback"]);
        assert_eq!(
            fields(&market, "chargeback", "dispute").await,
            json!(["won", null])
        );
        assert_eq!(
            fields(&market, "paid", "refundable").await,
            json!(["10000", "2000", "1000"])
        );
        assert_eq!(
            market.send("back", &refund("won", json!({}))).await,
            "exceeds_remaining"
        );
        market
            .post(
                "goodwill",
                &refund("paid", json!({ "force": true, "chargeback": false })),
            )
            .await;
        assert_eq!(market.ids("transactions?dispute=any").await, ["chargeback"]);
        for id in ["ann", "bob", "fees", "s:books"] {
            assert_eq!(market.balance(id).await, "0.00", "{id}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn each_posting_of_a_step_inherits_its_code_unless_the_request_names_one() {
    run(async {
        let mut market = Market::open().await;
        for id in ["recent", "archived"] {
            market
                .post(
                    id,
                    &[with(
                        pay("ann", "s:books", "100.00"),
                        json!({ "kind": "hold", "code": 7 }),
                    )],
                )
                .await;
        }
        market.post("void", &[step("void", "recent")]).await;
        assert_eq!(fields(&market, "void", "code").await, json!([7]));
        market.archive().await;
        market.delete_period_files().await;
        for (id, postings, codes) in [
            (
                "paid",
                [with(step("capture", "archived"), parts())],
                [7, 20, 10],
            ),
            (
                "back",
                refund("paid", json!({ "amount": "10.00" })),
                [7, 20, 10],
            ),
            (
                "undone",
                refund("back", json!({ "reversal": true })),
                [7, 20, 10],
            ),
            ("named", refund("paid", json!({ "code": 0 })), [0, 0, 0]),
        ] {
            for result in ["created", "exists"] {
                assert_eq!(market.send(id, &postings).await, result, "{id}");
            }
            assert_eq!(fields(&market, id, "code").await, json!(codes), "{id}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn an_empty_source_is_skipped_at_any_place() {
    run(async {
        let market = Market::open().await;
        let from = |source| with(pay(source, "bob", "available"), json!({ "optional": true }));
        let postings = [
            from("s:books"),
            pay("ann", "s:books", "5"),
            from("s:books"),
            from("s:books"),
        ];
        assert_eq!(market.post("some", &postings).await, ["some 5", "some/2 5"]);
        assert_eq!(
            fields(&market, "some", "linked").await,
            json!([true, false])
        );
        assert_eq!(market.send("some", &postings).await, "exists");
        for _ in 0..2 {
            assert_eq!(
                market
                    .send("none", &[from("s:books"), from("s:bikes")])
                    .await,
                "exceeds_credits"
            );
        }
        assert_eq!(
            market
                .send("typo", &[from("s:boks"), pay("ann", "bob", "1")])
                .await,
            "debit_account_not_found"
        );
        let body =
            json!({ "id": "short", "postings": [from("s:books"), pay("s:bikes", "bob", "1")] });
        assert_eq!(
            market.ask("POST", "transactions", body).await.json()["errors"][0]["pointer"],
            "/postings/1"
        );
        market.nodes.end().await;
    });
}

#[test]
fn the_advised_reference_includes_the_parts() {
    run(async {
        let market = Market::open().await;
        market
            .post(
                "ride",
                &[
                    with(pay("ann", "s:books", "20.00"), parts()),
                    pay("ann", "s:books", "3.00"),
                ],
            )
            .await;
        let half = with(
            step("refund", "ride"),
            json!({ "id": "back", "amount": "10.00" }),
        );
        let refused = market.ask("POST", "transfers", half).await;
        assert!(
            refused.json()["detail"]
                .to_string()
                .contains("such as ride/1.all or ride/4"),
            "{refused:?}"
        );
        market
            .post("back", &refund("ride/1.all", json!({ "amount": "10.00" })))
            .await;
        assert_eq!(
            fields(&market, "back", "amount").await,
            json!(["1000", "200", "100"])
        );
        market.nodes.end().await;
    });
}
