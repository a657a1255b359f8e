//! The text of a refusal names the true reason, the amount, and what the client can do instead.

use serde_json::{Value, json};

use crate::holds::{funds, hold, opened, send};
use crate::nodes::{Nodes, run};
use crate::permissions::ask;

fn step(id: &str, kind: &str, of: &str) -> Value {
    json!({ "id": id, "kind": kind, "of": of })
}

async fn post_all(nodes: &Nodes, transfers: &[Value]) {
    for transfer in transfers {
        let answer = send(nodes, transfer).await;
        assert_eq!(answer.status, 201, "{answer:?}");
    }
}

#[track_caller]
fn assert_says(refusal: &Value, text: &str) {
    assert!(
        refusal["detail"].to_string().contains(text),
        "{text}: {refusal}"
    );
}

#[test]
fn a_step_that_does_not_fit_learns_what_the_earlier_transfer_is() {
    run(async {
        let nodes = opened(1).await;
        post_all(
            &nodes,
            &[
                hold("h1", "5"),
                step("c", "capture", "h1"),
                hold("h2", "5"),
                step("v", "void", "h2"),
            ],
        )
        .await;
        assert_eq!(send(&nodes, &hold("large", "99999")).await.status, 422);
        for (kind, of, text) in [
            ("refund", "h1", "name its capture"),
            ("refund", "v", "is a void"),
            ("capture", "large", "was refused"),
            ("capture", "c", "name its hold"),
            ("void", "pay", "only a refund"),
        ] {
            assert_says(&send(&nodes, &step("s", kind, of)).await.json(), text);
        }
        let change = json!({ "metadata": { "a": "1" } });
        let changed = ask(&nodes, 1, None, "PATCH", "/v1/transfers/large", change).await;
        assert_says(&changed.json(), "was refused");
        nodes.end().await;
    });
}

#[test]
fn a_refused_refund_of_the_rest_names_the_amount_at_that_time() {
    run(async {
        let nodes = opened(1).await;
        let order = json!({ "id": "o", "debit_account": "bank", "credit_account": "shop", "amount": "200.00" });
        let payout = json!({ "id": "out", "debit_account": "shop", "credit_account": "bank", "amount": "150.00" });
        post_all(&nodes, &[order, payout]).await;
        let part = |id| json!({ "id": id, "kind": "refund", "of": "o", "amount": "10.00" });
        let rest = async |id| send(&nodes, &step(id, "refund", "o")).await.json();
        let first = "only 50.00 USD available for the transfer of 200.00 USD";
        let second = "only 40.00 USD available for the transfer of 190.00 USD";
        assert_says(&rest("r1").await, first);
        let batch = json!({ "transfers": [part("p1"), step("r2", "refund", "o"), part("p2")] });
        let batch = nodes.post(1, "/v1/transfers/batch", &batch).await.json();
        assert_says(&batch["results"][1], second);
        assert_says(&rest("r1").await, first);
        assert_says(&rest("r2").await, second);
        nodes.end().await;
    });
}

#[test]
fn a_chain_that_ends_its_own_hold_is_refused_and_leaves_its_ids_free() {
    run(async {
        let nodes = opened(1).await;
        post_all(&nodes, &[hold("h", "100")]).await;
        let first =
            json!({ "id": "c1", "kind": "capture", "of": "h", "amount": "0.50", "linked": true });
        let last =
            json!({ "id": "c2", "kind": "capture", "of": "h", "amount": "0.10", "keep": true });
        let chain = json!({ "transfers": [first, last] });
        for _ in 0..2 {
            let refused = nodes.post(1, "/v1/transfers/batch", &chain).await.json();
            assert_says(
                &refused["results"][1],
                "captured after the earlier steps of this request",
            );
            assert_eq!(funds(&nodes, "alice").await, ["15000", "100", "14900"]);
        }
        post_all(&nodes, &[last]).await;
        for _ in 0..2 {
            assert_eq!(
                nodes.post(1, "/v1/transfers/batch", &chain).await.status,
                200
            );
            assert_eq!(funds(&nodes, "alice").await, ["14940", "0", "14940"]);
        }
        nodes.end().await;
    });
}
