//! The methods of the Rust client that no command uses.

mod books;
mod holds;
mod operations;

use quorate_client::accounts::{AccountQuery, AccountTerms};
use quorate_client::ledgers::{Change, Ledger, Range};
use quorate_client::transactions::{NewPosting, TransactionTerms};
use quorate_client::{Amount, AsOf, Client, answer};
use serde_json::json;

use crate::nodes::{Nodes, patient, run};
use crate::window;

#[test]
fn the_further_fields_of_a_newer_node_are_ignored() {
    let ledger = json!({
        "result": "exists", "id": "usd", "asset": "USD", "scale": 2, "created_at": "", "created_index": "7",
        "totals": { "debits_posted": "5", "credits_posted": "5", "newer": null }, "index": "9", "newer": [],
    });
    let created: answer::Created<Ledger> = serde_json::from_value(ledger).unwrap();
    assert_eq!(created.existence, answer::Existence::Existed);
    assert_eq!(created.row.totals.debits_posted, 5);
}

fn client_of(nodes: &Nodes) -> Client {
    Client::new(&nodes.addresses, patient()).unwrap()
}

/// Moves 5 minor units from the account `a` to `b`. Returns the log index of the transfer.
async fn pay(client: &Client, id: &str) -> u64 {
    let terms = TransactionTerms::new(id, NewPosting::transfer("a", "b", Amount::minor_units(5)));
    client.post(&terms).await.unwrap().index
}

#[test]
fn an_account_has_its_metadata_and_says_whether_it_is_closed() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = window::cluster(1, &archive).await;
        let client = client_of(&nodes);
        assert!(client.account_state("c").await.unwrap().is_none());
        let terms = |customer| {
            AccountTerms::new("c", "usd")
                .code(7)
                .metadata("customer", customer)
        };
        for is_new in [true, false] {
            let opened = client.open_account(&terms("9")).await.unwrap();
            assert_eq!(
                (opened.is_new(), opened.code, opened.closed),
                (is_new, 7, false)
            );
        }
        let close = Change {
            closed: Some(true),
            ..Change::default()
        };
        client.update_account("c", &close).await.unwrap();
        let read = client.account_state("c").await.unwrap().unwrap();
        assert_eq!((&*read.metadata["customer"], read.closed), ("9", true));
        let refused = client.open_account(&terms("10")).await.unwrap_err();
        assert_eq!(refused.code(), Some("exists_with_different_fields"));
        nodes.end().await;
    });
}

#[test]
fn accounts_are_read_as_they_were_at_a_past_moment() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = window::cluster(1, &archive).await;
        let client = client_of(&nodes);
        let first = pay(&client, "t1").await;
        pay(&client, "t2").await;
        client
            .open_account(&AccountTerms::new("c", "usd"))
            .await
            .unwrap();
        let (past, future) = (AsOf::Index(first), AsOf::Before("2500-01-01".into()));
        for (moment, wanted) in [
            (&past, ("0.05", Some(true))),
            (&future, ("0.10", Some(false))),
        ] {
            let read = client.account_state_at("b", moment).await.unwrap().unwrap();
            assert_eq!((&*read.balance.display, read.is_final), wanted);
        }
        assert!(client.account_state_at("c", &past).await.unwrap().is_none());

        let list = async |query: AccountQuery, limit| {
            let mut rows = client.find_accounts(&query.as_of(past.clone()));
            let page = rows
                .page(&Range {
                    limit,
                    cursor: None,
                })
                .await
                .unwrap();
            assert_eq!(page.index, first);
            Vec::from_iter(page.data.iter().map(|row| row.balance.display.clone()))
        };
        let all = AccountQuery::default;
        assert_eq!(list(all(), None).await, ["-0.05", "0.05"]);
        assert_eq!(list(all(), Some(1)).await, ["-0.05"]);
        assert_eq!(list(all().prefix("b"), None).await, ["0.05"]);
        nodes.end().await;
    });
}

#[test]
fn a_transfer_names_its_missing_period_file() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = window::cluster(1, &archive).await;
        window::set_age(&nodes, "1s").await;
        let client = client_of(&nodes);
        let read = async |id| client.transfer_state(id).await.unwrap().unwrap().value;
        let written = nodes
            .post(1, "/v1/transfers", &window::transfer("old"))
            .await;
        window::wait_closed(&nodes, 1, &written).await;
        assert_eq!(read("old").await.missing_file, None);

        let (path, _) = window::file_of(&nodes, "old").await;
        std::fs::remove_file(path).unwrap();
        nodes
            .wait_for(|| async { read("old").await.missing_file.is_some() })
            .await;
        let stub = read("old").await;
        assert_eq!((stub.minor_units, stub.metadata.len()), (5, 0));
        assert_eq!(stub.balances_after, None);
        nodes.end().await;
    });
}
