//! Data of old releases that no folder of `tests/formats` has.

use std::time::Instant;

use quorate_machine::idempotency::fingerprint;
use quorate_machine::{Command, Expect, KeyedCommand, KvPut};
use quorate_test_support::wait::PATIENCE;
use serde_json::json;

use crate::market::{Market, pay, step, with};
use crate::nodes::{Nodes, run};

#[test]
fn a_reply_that_is_stored_under_a_key_with_quotes_is_found() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let put = Command::KvPut(KvPut {
            key: "a",
            value: b"v",
            expect: Expect::Any,
        });
        let stored = Command::Keyed(KeyedCommand {
            key: "\"k\"",
            fingerprint: fingerprint("PUT /v1/kv/{key}", &put),
            command: Box::new(put),
        });
        let raft = nodes.nodes[0].as_ref().unwrap().raft();
        let first = raft.write(&stored, Instant::now() + PATIENCE);
        let first = first.await.unwrap().index.to_string();

        let headers = [("idempotency-key", "\"k\"")];
        let again = nodes.put(1, "/v1/kv/a", &headers, "v").await;
        assert_eq!(again.header("idempotency-replayed"), "true", "{again:?}");
        assert_eq!(again.header("quorate-index"), first);
        let shown = nodes.get(1, "/v1/idempotency/k").await;
        assert_eq!(shown.json()["written_index"], first);
        nodes.end().await;
    });
}

#[test]
fn the_plain_chains_of_version_4_repeat_and_are_refunded() {
    run(async {
        let mut market = Market::open_at(4).await;
        let hold = |payee| with(pay("ann", payee, "100.00"), json!({ "kind": "hold" }));
        let capture = |more| with(step("capture", "held"), more);
        market.post("held", &[hold("bob")]).await;
        let part = capture(json!({ "amount": "30.00", "keep": true }));
        market.post("part", &[part]).await;
        // The leader has calculated the rest and its fee, and has reversed the steps for a whole transaction.
        let rest = capture(json!({ "amount": "70.00" }));
        market
            .post("rest", &[rest, pay("bob", "fees", "7.00")])
            .await;
        market
            .post("cart", &[hold("s:books"), hold("s:bikes")])
            .await;
        let reversed = ["cart/2", "cart/1"].map(|of| step("capture", of));
        market.post("bought", &reversed).await;

        market.restart().await;
        let rest = capture(json!({ "fee": { "account": "fees", "share": "10%" } }));
        assert_eq!(market.send("rest", &[rest]).await, "exists");
        let whole = step("capture", "cart");
        assert_eq!(market.send("bought", &[whole]).await, "exists");

        let keeping = with(step("refund", "rest"), json!({ "keep_fee": true }));
        let body = json!({ "id": "back", "postings": [keeping] });
        let refused = market.ask("POST", "transactions", body).await.json();
        let says_why = refused.to_string().contains("does not mark its fees");
        assert!(says_why, "{refused}");
        market.post("back", &[step("refund", "rest")]).await;
        assert_eq!(market.balance("bob").await, "30.00");
        market.nodes.end().await;
    });
}

/// Stores a refund as a leader did that had prepared it before the end of an upgrade, and returns the result of its repetition.
async fn repeat_refund_without_code(market: &Market) -> String {
    let payment = with(pay("ann", "bob", "5.00"), json!({ "code": 7 }));
    market.post("paid", &[payment]).await;
    let stored = with(step("refund", "paid"), json!({ "code": 0 }));
    market.post("back", &[stored]).await;
    market.send("back", &[step("refund", "paid")]).await
}

#[test]
fn a_step_without_an_inherited_code_repeats_although_it_came_after_the_upgrade() {
    run(async {
        let mut market = Market::open_at(5).await;
        market.restart().await;
        assert_eq!(repeat_refund_without_code(&market).await, "exists");
        market.nodes.end().await;
    });
}

#[test]
fn a_cluster_without_old_ledgers_looks_for_no_old_form() {
    run(async {
        let market = Market::open().await;
        assert_eq!(
            repeat_refund_without_code(&market).await,
            "exists_with_different_fields"
        );
        market.nodes.end().await;
    });
}
