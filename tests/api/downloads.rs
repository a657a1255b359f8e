//! The signs by which a client knows that a body is whole. tests/deployment cuts downloads behind real proxies.

use futures_util::future::join_all;
use serde_json::json;

use crate::nodes::{Nodes, run};

const MARK: &str = "quorate-end-mark";

/// The targets and media types of bodies that do not show their own end. The lists have several parts.
const DOWNLOADS: [(&str, &str); 7] = [
    ("/v1/transfers?ledger=usd", "text/csv"),
    ("/v1/transfers?ledger=usd", "application/x-ndjson"),
    ("/v1/accounts/a0/transfers", "text/csv"),
    ("/v1/accounts?ledger=usd&layout=spreadsheet", "text/csv"),
    ("/v1/ledgers/usd/sums?layout=spreadsheet", "text/csv"),
    ("/v1/kv/text", "*/*"),
    ("/v1/kv/empty", "*/*"),
];

async fn filled() -> Nodes {
    let nodes = Nodes::formed(2).await;
    let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
    nodes.post(1, "/v1/ledgers", &ledger).await;
    let accounts =
        Vec::from_iter((0..1100).map(|n| json!({ "id": format!("a{n}"), "ledger": "usd" })));
    for some in accounts.chunks(50) {
        join_all(
            some.iter()
                .map(|account| nodes.post(1, "/v1/accounts", account)),
        )
        .await;
    }
    let transfer = |n| json!({ "id": format!("t{n}"), "debit_account": "a0", "credit_account": "a1099", "amount": "0.01" });
    let batch = json!({ "transfers": Vec::from_iter((0..1100).map(transfer)) });
    assert_eq!(
        nodes.post(1, "/v1/transfers/batch", &batch).await.status,
        200
    );
    for (key, value) in [("/v1/kv/text", "a value"), ("/v1/kv/empty", "")] {
        assert_eq!(nodes.ask(1, "PUT", key, &[], value).await.status, 201);
    }
    nodes
}

#[test]
fn each_download_can_have_an_end_mark_or_a_length() {
    run(async {
        let nodes = filled().await;
        for (target, media) in DOWNLOADS {
            let accept = ("accept", media);
            let whole = nodes.ask(1, "GET", target, &[accept], "").await;
            assert!(whole.status == 200 && !whole.headers.contains_key(MARK));
            // One of the nodes forwards the request.
            for id in 1..=2 {
                let counts = ("quorate-length", "1");
                let counted = nodes.ask(id, "GET", target, &[accept, counts], "").await;
                assert_eq!(counted.body, whole.body, "{target} from {id}");
                assert_eq!(
                    counted.header("content-length"),
                    whole.body.len().to_string()
                );

                let headers = [accept, counts, (MARK, "1")];
                let marked = nodes.ask(id, "GET", target, &headers, "").await;
                let mark = marked.header(MARK).as_bytes();
                assert_eq!(mark.len(), 32);
                assert_eq!(
                    marked.body,
                    [&whole.body, mark].concat(),
                    "{target} from {id}"
                );
                assert_eq!(marked.header("cache-control"), "no-store");
                // With a mark, the node need not read a list twice.
                let has_length = marked.headers.contains_key("content-length");
                assert_eq!(has_length, whole.headers.contains_key("content-length"));
            }
        }
        for (method, target) in [
            ("GET", "/v1/kv/absent"),
            ("HEAD", "/v1/kv/text"),
            ("PUT", "/v1/kv/text"),
        ] {
            let answer = nodes.ask(1, method, target, &[(MARK, "1")], "").await;
            assert!(!answer.headers.contains_key(MARK), "{method} {target}");
        }
        nodes.end().await;
    });
}
