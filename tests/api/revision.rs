//! Raising the revision, as operators and the clients of etcd see it.

use serde_json::{Value, json};

use crate::etcd::{Messages, bytes, call, listen};
use crate::nodes::{Answer, Nodes, run};
use crate::permissions::ask;

const PATH: &str = "/v1/kv-revision";

async fn raise(nodes: &Nodes, id: u64, at_least: Value) -> Answer {
    ask(
        nodes,
        id,
        None,
        "PUT",
        PATH,
        json!({ "at_least": at_least }),
    )
    .await
}

#[test]
fn clients_of_etcd_must_read_again_and_can_then_watch() {
    run(async {
        let nodes = Nodes::formed_with(3, listen).await;
        let follower = nodes.leader().await % 3 + 1;
        nodes.put(follower, "/v1/kv/k", &[], "old").await;
        let raised = raise(&nodes, follower, json!("5000")).await;
        assert_eq!(raised.json()["revision"], "5000");
        nodes.put(follower, "/v1/kv/k", &[], "new").await;
        let repeated = raise(&nodes, follower, json!("5000")).await;
        assert_eq!(repeated.json()["revision"], "5001");

        let at = &nodes.etcd_address(follower);
        let read = |revision: u64| {
            let range = json!({ "key": bytes("k"), "revision": revision });
            call(at, "", "kv/range", range)
        };
        let watch = |start: u64| async move {
            let create = json!({ "key": bytes("k"), "start_revision": start, "prev_kv": true });
            let body = json!({ "create_request": create });
            let mut messages = Messages::open(at, "", "watch", &body).await;
            assert_eq!(messages.next().await["result"]["created"], true);
            messages.next().await["result"].take()
        };
        for old in [2, 4999] {
            assert!(read(old).await.to_string().contains("has been compacted"));
            assert_eq!(watch(old).await["compact_revision"], "5000");
        }
        assert_eq!(read(5000).await["kvs"][0]["value"], bytes("old"));
        for start in [5000, 5001] {
            let event = watch(start).await["events"][0].take();
            assert_eq!(event["kv"]["mod_revision"], "5001");
            assert_eq!(event["prev_kv"]["value"], bytes("old"));
        }
        nodes.end().await;
    });
}

#[test]
fn an_invalid_revision_changes_nothing_and_a_raise_is_audited() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let texts = ["", "0", "+5", "9000000000000000", "18446744073709551616"];
        for wrong in texts
            .map(Value::from)
            .into_iter()
            .chain([json!(5), Value::Null])
        {
            let refused = raise(&nodes, 1, wrong).await;
            assert_eq!(refused.status, 400, "{refused:?}");
        }
        assert_eq!(raise(&nodes, 1, json!("3")).await.json()["revision"], "3");
        let audit = std::fs::read_to_string(nodes.data_dir(1).join("audit.jsonl")).unwrap();
        let last: Value = serde_json::from_str(audit.lines().last().unwrap()).unwrap();
        assert_eq!(last["target"], PATH);
        assert_eq!(last["body"]["at_least"], "3");
        nodes.end().await;
    });
}
