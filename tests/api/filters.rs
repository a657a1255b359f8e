//! Filters of lists: a name that does not exist is an error, and a page spends its work on the rows that can match.

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use crate::cli::quorate;
use crate::history::all;
use crate::holds::{ids, opened, send};
use crate::nodes::{Nodes, run};
use crate::window::{cluster, set_age, wait_closed};

async fn create(nodes: &Nodes, list: &str, body: Value) {
    let answer = nodes.post(1, list, &body).await;
    assert!(matches!(answer.status, 200 | 201), "{answer:?}");
}

async fn create_eur(nodes: &Nodes) {
    create(
        nodes,
        "/v1/ledgers",
        json!({ "id": "eur", "asset": "EUR", "scale": 2 }),
    )
    .await;
}

#[test]
fn a_filter_that_names_nothing_is_an_error() {
    run(async {
        let nodes = opened(1).await;
        for (list, code) in [
            ("accounts?ledger=USD", "ledger_not_found"),
            ("accounts?ledger=USD&at_index=1", "ledger_not_found"),
            (
                "accounts?ledger=USD&ids=alice&metadata.a=1",
                "ledger_not_found",
            ),
            ("transfers?ledger=USD&account=alice", "ledger_not_found"),
            ("transfers?ledger=usd&account=Alice", "account_not_found"),
            ("transfers?account=Alice&status=held", "account_not_found"),
            ("accounts/Alice/statement", "account_not_found"),
        ] {
            let answer = nodes.get(1, &format!("/v1/{list}")).await;
            assert_eq!(answer.problem(), (404, code.to_owned()), "{list}");
        }
        let url = format!("http://{}", nodes.addresses[0]);
        let ran = quorate(&url, &["account", "list", "--ledger", "USD"]).await;
        assert!(
            ran.code != 0 && ran.out.is_empty() && ran.err.contains("USD"),
            "{ran:?}"
        );
        create_eur(&nodes).await;
        assert_eq!(ids(&nodes, "/v1/accounts?ledger=eur").await, [""; 0]);
        nodes.end().await;
    });
}

#[test]
fn a_search_for_accounts_follows_its_rarest_condition() {
    run(async {
        let nodes = opened(1).await;
        create_eur(&nodes).await;
        let account = |number: usize| {
            let ledger = if number.is_multiple_of(1100) {
                "eur"
            } else {
                "usd"
            };
            let metadata = json!({ "a": "all", "b": ledger, "c": "all" });
            let account =
                json!({ "id": format!("u{number:04}"), "ledger": ledger, "metadata": metadata });
            create(&nodes, "/v1/accounts", account)
        };
        stream::iter(0..=1100)
            .for_each_concurrent(32, account)
            .await;
        // A page compares 1,000 accounts at once, so the list of a common pair would give only the first of the two.
        for rare in ["metadata.b=eur", "ledger=eur", "ids=u0000,u1100"] {
            let list = format!("/v1/accounts?metadata.a=all&metadata.c=all&{rare}");
            assert_eq!(ids(&nodes, &list).await, ["u0000", "u1100"], "{rare}");
        }
        let common = "/v1/accounts?metadata.a=all&metadata.b=usd&ledger=usd&limit=1000";
        let wanted: Vec<_> = (1..1100).map(|number| format!("u{number:04}")).collect();
        assert_eq!(all(&nodes, common).await, wanted);
        nodes.end().await;
    });
}

#[test]
fn the_list_of_a_small_ledger_skips_the_transfers_of_a_large_one() {
    run(async {
        let archive = tempfile::tempdir().unwrap();
        let nodes = cluster(1, &archive).await;
        create_eur(&nodes).await;
        for id in ["x", "y"] {
            create(&nodes, "/v1/accounts", json!({ "id": id, "ledger": "eur" })).await;
        }
        let small =
            |id| json!({ "id": id, "debit_account": "x", "credit_account": "y", "amount": "0.01" });
        send(&nodes, &small("e1")).await;
        // A page builds at most 10,000 rows.
        for batch in 0..6 {
            let large = |number| json!({ "id": format!("t{batch}-{number}"), "debit_account": "a", "credit_account": "b", "amount": "0.01" });
            let transfers: Vec<_> = (0..1700).map(large).collect();
            create(
                &nodes,
                "/v1/transfers/batch",
                json!({ "transfers": transfers }),
            )
            .await;
        }
        let last = send(&nodes, &small("e2")).await;
        let check = async || {
            let list = "/v1/transfers?ledger=eur";
            assert_eq!(ids(&nodes, list).await, ["e1", "e2"]);
            assert_eq!(
                ids(&nodes, &format!("{list}&sort=-created_at")).await,
                ["e2", "e1"]
            );
            let other = nodes.get(1, &format!("{list}&account=a")).await.json();
            assert_eq!(
                (&other["data"], &other["has_more"]),
                (&json!([]), &json!(false))
            );
        };
        check().await;
        set_age(&nodes, "1s").await;
        wait_closed(&nodes, 1, &last).await;
        check().await;
        nodes.end().await;
    });
}
