//! A session token covers all that its response shows.

use std::cell::Cell;

use quorate_client::Session;
use serde_json::{Value, json};

use crate::nodes::{Answer, Nodes, run};

fn index(answer: &Answer) -> u64 {
    answer.header("quorate-index").parse().unwrap()
}

fn session_index(answer: &Answer) -> u64 {
    let session: Session = answer.header("quorate-session").parse().unwrap();
    session.index
}

async fn create(nodes: &Nodes, path: &str, body: Value) -> Answer {
    let created = nodes.post(1, path, &body).await;
    assert_eq!(created.status, 201, "{created:?}");
    created
}

async fn with_books(count: u64) -> Nodes {
    let nodes = Nodes::formed(count).await;
    let ledger = json!({"id": "usd", "asset": "USD", "scale": 2});
    create(&nodes, "/v1/ledgers", ledger).await;
    for id in ["ann", "shop"] {
        create(&nodes, "/v1/accounts", json!({"id": id, "ledger": "usd"})).await;
    }
    nodes
}

async fn hold(nodes: &Nodes, id: &str) {
    let hold = json!({"id": id, "kind": "hold", "debit_account": "ann", "credit_account": "shop", "amount": "1.00"});
    create(nodes, "/v1/transfers", hold).await;
}

#[test]
fn the_session_of_a_later_page_covers_a_capture_after_the_first_one() {
    run(async {
        let nodes = with_books(2).await;
        hold(&nodes, "h1").await;
        hold(&nodes, "h2").await;
        let holds = "/v1/transfers?kind=hold&limit=1";
        let first = nodes.get(1, holds).await.json();
        let second = format!("{holds}&cursor={}", first["next_cursor"].as_str().unwrap());
        let capture = json!({"id": "c2", "kind": "capture", "of": "h2"});
        let captured = create(&nodes, "/v1/transfers", capture).await;
        // One of the two nodes forwards the read.
        for id in [1, 2] {
            let page = nodes.get(id, &second).await;
            assert_eq!(page.json()["data"][0]["id"], "h2");
            assert!(session_index(&page) >= index(&captured), "{page:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn no_page_of_the_feed_goes_beyond_its_index() {
    run(async {
        let (nodes, is_writing) = (with_books(1).await, Cell::new(true));
        let writing = async {
            for number in 0..200 {
                hold(&nodes, &format!("h{number}")).await;
            }
            is_writing.set(false);
        };
        let reading = async || {
            let mut since = 0;
            while is_writing.get() {
                let page = nodes.get(1, &format!("/v1/feed?since={since}")).await;
                since = page.json()["since"].as_str().unwrap().parse().unwrap();
                assert!(since <= index(&page), "{page:?}");
            }
        };
        tokio::join!(writing, reading(), reading());
        nodes.end().await;
    });
}
