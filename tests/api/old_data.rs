//! Data of old releases that no folder of `tests/formats` can have.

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
