//! The life of a payment: its refunded amount, its steps, and the search for an order.

use serde_json::{Value, json};

use crate::history::all;
use crate::holds::{hold, opened, part, send, step};
use crate::nodes::{Nodes, run};
use crate::permissions::{ask, closed, create};

/// The steps that [`post_order`] takes for order 77.
const ORDER: [&str; 6] = ["h", "c", "c/2", "v", "r", "fee-back"];
const SEARCH: &str = "/v1/transfers?metadata.order=77&steps=true";

/// Posts an order of which only the hold has metadata, and another hold.
async fn post_order(nodes: &Nodes, token: Option<&str>) {
    let post = async |list: &str, body: Value| {
        let answer = ask(nodes, 1, token, "POST", &format!("/v1/{list}"), body).await;
        assert_eq!(answer.status, 201, "{answer:?}");
    };
    post(
        "ledgers",
        json!({ "id": "usd", "asset": "USD", "scale": 2 }),
    )
    .await;
    for id in ["alice", "shop", "fees"] {
        post("accounts", json!({ "id": id, "ledger": "usd" })).await;
    }
    for (id, order) in [("h", "77"), ("other", "78")] {
        let mut held = hold(id, "10000");
        held["metadata"] = json!({ "order": order });
        post("transfers", held).await;
    }
    let postings = json!([
        { "kind": "capture", "of": "h", "amount": "60.00", "keep": true },
        { "debit_account": "shop", "credit_account": "fees", "amount": "3.00" },
    ]);
    post("transactions", json!({ "id": "c", "postings": postings })).await;
    post("transfers", step("v", "void", "h")).await;
    post("transfers", part("r", "refund", "c/1", "1500")).await;
    post("transfers", step("fee-back", "refund", "c/2")).await;
}

async fn ordered() -> Nodes {
    let nodes = Nodes::formed(1).await;
    post_order(&nodes, None).await;
    nodes
}

fn amounts(transfer: &Value) -> Value {
    json!([transfer["refunded"], transfer["refundable"]])
}

#[test]
fn each_step_and_the_order_number_lead_to_the_whole_payment() {
    run(async {
        let mut nodes = ordered().await;
        // The second posting fails, so the refund in the first one is undone.
        let undone = json!({ "id": "undone", "postings": [
            { "kind": "refund", "of": "c/1" },
            { "debit_account": "shop", "credit_account": "nobody", "amount": "0.01" },
        ]});
        assert_eq!(nodes.post(1, "/v1/transactions", &undone).await.status, 422);
        assert_eq!(all(&nodes, "/v1/transfers/undone/steps").await, [""; 0]);
        assert_eq!(all(&nodes, SEARCH).await, ORDER);
        nodes.restart(1).await;
        for id in ["h", "c", "c%2F1", "c%2F2", "v", "r", "fee-back"] {
            let target = format!("/v1/transfers/{id}/steps?limit=2");
            assert_eq!(all(&nodes, &target).await, ORDER, "{id}");
        }
        for (more, wanted) in [
            ("limit=1", &ORDER[..]),
            ("account=alice&side=debit&ledger=usd", &ORDER),
            ("account=fees", &[]),
        ] {
            assert_eq!(all(&nodes, &format!("{SEARCH}&{more}")).await, wanted);
        }
        let mut newest = all(&nodes, &format!("{SEARCH}&sort=-created_at&limit=4")).await;
        newest.reverse();
        assert_eq!(newest, ORDER);
        assert_eq!(nodes.get(1, SEARCH).await.json().get("complete_from"), None);
        assert_eq!(
            all(&nodes, "/v1/transfers?metadata.order=77").await,
            [""; 0]
        );
        let file = nodes
            .ask(1, "GET", SEARCH, &[("accept", "text/csv")], "")
            .await;
        assert!(
            String::from_utf8_lossy(&file.body).contains(",h,hold,voided,alice,shop,100.00,USD,"),
            "{file:?}"
        );

        for (id, order, wanted) in [("h", "1", &[][..]), ("r", "77", &ORDER)] {
            let (target, change) = (
                format!("/v1/transfers/{id}"),
                json!({ "metadata": { "order": order } }),
            );
            assert_eq!(
                ask(&nodes, 1, None, "PATCH", &target, change).await.status,
                200
            );
            assert_eq!(all(&nodes, SEARCH).await, wanted);
        }
        for (target, status) in [
            ("/v1/transfers/nothing/steps", 404),
            (&format!("{SEARCH}&account=nobody"), 404),
            ("/v1/transfers?account=alice&steps=true", 400),
            ("/v1/transfers/h/steps?layout=spreadsheet", 400),
        ] {
            assert_eq!(nodes.get(1, target).await.status, status, "{target}");
        }
        nodes.end().await;
    });
}

#[test]
fn every_read_shows_the_refunds_up_to_its_log_index() {
    run(async {
        let nodes = ordered().await;
        let partly = json!(["1500", "4500"]);
        for (target, pointer, wanted) in [
            ("transfers/c", "", &partly),
            ("transfers/r", "", &json!(["0", "1500"])),
            ("transfers/other", "", &json!([null, null])),
            ("transfers/v", "", &json!([null, null])),
            ("transactions/c", "/postings/1", &json!(["300", "0"])),
            ("transfers?ledger=usd", "/data/0", &partly),
            (
                "transfers?account=alice&sort=-created_at",
                "/data/1",
                &partly,
            ),
        ] {
            let target = format!("/v1/{target}");
            let body = nodes.get(1, &target).await.json();
            assert_eq!(&amounts(body.pointer(pointer).unwrap()), wanted, "{target}");
        }
        let first = nodes.get(1, "/v1/transfers/h/steps?limit=1").await.json();
        assert_eq!(
            send(&nodes, &step("rest", "refund", "c/1")).await.status,
            201
        );
        let cursor = first["next_cursor"].as_str().unwrap();
        let rest = nodes
            .get(1, &format!("/v1/transfers/h/steps?cursor={cursor}"))
            .await
            .json();
        assert_eq!(rest["data"].as_array().unwrap().len(), ORDER.len() - 1);
        assert_eq!(amounts(&rest["data"][0]), partly);
        let now = nodes.get(1, "/v1/transfers/c").await.json();
        assert_eq!(amounts(&now), json!(["6000", "0"]));
        nodes.end().await;
    });
}

#[test]
fn a_token_sees_only_the_steps_of_its_accounts() {
    run(async {
        let (nodes, admin) = closed().await;
        post_order(&nodes, Some(&admin)).await;
        let alice = create(&nodes, Some(&admin), "alice", &["ledger:read:alice"]).await;
        let fees = create(&nodes, Some(&admin), "fees", &["ledger:read:fees"]).await;
        let get = async |token: &str, target: &str| {
            ask(&nodes, 1, Some(token), "GET", target, Value::Null).await
        };
        for (token, target, wanted) in [
            (&alice, SEARCH, &["h", "c", "v", "r"][..]),
            (&fees, "/v1/transfers/fee-back/steps", &["c/2", "fee-back"]),
            // A result would reveal the metadata of the hidden hold.
            (&fees, SEARCH, &[]),
        ] {
            let page = get(token, target).await.json();
            let rows = page["data"].as_array().unwrap().iter();
            let ids: Vec<_> = rows.map(|row| row["id"].as_str().unwrap()).collect();
            assert_eq!(ids, wanted, "{target}");
        }
        assert_eq!(get(&fees, "/v1/transfers/h/steps").await.status, 403);
        nodes.end().await;
    });
}

#[test]
fn a_search_with_too_many_steps_is_refused_and_not_cut() {
    run(async {
        let nodes = ordered().await;
        for batch in 0..2 {
            let rows = (0..5000).map(|number| format!("t{batch}-{number},alice,shop,1,77\n"));
            let mut file =
                "id,debit_account,credit_account,amount_minor,metadata.order\n".to_owned();
            file.extend(rows);
            let csv = [("content-type", "text/csv")];
            let answer = nodes
                .ask(1, "POST", "/v1/transfers/batch", &csv, file)
                .await;
            assert_eq!(answer.status, 200);
            assert_eq!(nodes.get(1, SEARCH).await.status, [200, 400][batch]);
        }
        nodes.end().await;
    });
}

#[test]
fn a_list_by_date_counts_each_transfer_on_its_own_day() {
    run(async {
        let nodes = opened(1).await;
        for (id, date) in [
            ("feb", "2020-02-01"),
            ("old", "1931-05-11"),
            ("jan", "2020-01-31"),
        ] {
            let transfer = json!({
                "id": id, "debit_account": "bank", "credit_account": "alice", "amount": "0.01",
                "metadata": { "date": date },
            });
            assert_eq!(send(&nodes, &transfer).await.status, 201);
        }
        for list in [
            "transfers?ledger=usd",
            "accounts/alice/transfers?side=credit",
        ] {
            let list = format!("/v1/{list}&by=date&limit=1");
            for (days, wanted) in [
                ("from=1931-05-11&to=2020-02-01", &["old", "jan"][..]),
                ("from=2020-02-01", &["pay", "feb"]),
                ("to=1931-05-11", &[]),
            ] {
                assert_eq!(all(&nodes, &format!("{list}&{days}")).await, wanted);
            }
            let with_time = format!("{list}&to=2020-02-01T10:00:00Z");
            assert_eq!(nodes.get(1, &with_time).await.status, 400);
        }
        nodes.end().await;
    });
}
