//! Each event says what was set, by whom and when. Histories list these facts for one account or payment.

mod replay;
mod seeded;

use quorate_client::Client;
use quorate_client::history::HistoryOrder;
use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::cli::quorate;
use crate::market::{Market, pay, step, with};
use crate::nodes::{Nodes, patient, run};

/// Returns the author, the kind, the values and the unknown parts of each event in a page.
fn outline(events: &Value) -> Vec<Value> {
    let outline = |event: &Value| {
        let changes = event["changes"].as_array().unwrap().iter();
        let changes =
            changes.map(|change| json!([change["id"], change["before"], change["after"]]));
        let changes = Vec::from_iter(changes);
        let kind = event.get("kind").unwrap_or(&event["event"]);
        json!([event["author"], kind, changes, event["unknown"]])
    };
    events.as_array().unwrap().iter().map(outline).collect()
}

async fn history(market: &Market, object: &str) -> Vec<Value> {
    outline(&market.get(&format!("{object}/history")).await["data"])
}

async fn set_limit(market: &Market, limit: &str) {
    let body = json!({ "credit_limit": cents(limit) });
    market.must("PATCH", "accounts/s:books", body).await;
}

fn limit_change(author: &str, before: &Value, after: &str) -> Value {
    let change = json!(["s:books", before, { "credit_limit": after }]);
    json!([author, "account_changed", [change], null])
}

#[test]
fn a_raised_limit_keeps_its_author_and_outlasts_the_period_file_of_its_account() {
    run(async {
        let mut market = Market::open().await;
        market.act_as("desk", &["ledger:write"]).await;
        set_limit(&market, "100.00").await;
        market.archive().await;
        let old = history(&market, "accounts/s:books").await;
        assert_eq!(old[1], limit_change("desk", &json!({}), "10000"));

        market.delete_period_files().await;
        set_limit(&market, "77777.00").await;
        let page = market.get("accounts/s:books/history").await;
        assert_eq!(
            outline(&page["data"]),
            [
                json!(["admin", "account", [], ["changes"]]),
                json!(["desk", "account_changed", [], ["changes"]]),
                limit_change("admin", &json!({ "credit_limit": "10000" }), "7777700"),
            ]
        );
        assert!(page["data"][1]["archived"]["file"].is_string(), "{page}");
        assert_eq!(page.get("complete_from"), None);
        market.nodes.end().await;
    });
}

#[test]
fn an_event_of_an_older_cluster_version_says_what_is_unknown_before_and_after_archiving() {
    run(async {
        let mut market = Market::open_at(6).await;
        let since = market.get("accounts/ann").await["index"].take();
        let feed = format!("feed?since={}", since.as_str().unwrap());
        set_limit(&market, "1.00").await;
        let freeze = json!({ "frozen": "credits" });
        market.must("PUT", "accounts/s:books/freeze", freeze).await;
        let closing = json!({ "closed": true });
        market.must("PATCH", "accounts/s:books", closing).await;
        market.post("t", &[pay("ann", "bob", "5")]).await;
        let old = outline(&market.get(&feed).await["events"]);
        let changed = |before, after, unknown| {
            json!([
                null,
                "account_changed",
                [["s:books", before, after]],
                unknown
            ])
        };
        let unknown = |field| json!(["author", format!("before.{field}")]);
        let closed = [false, true].map(|is_closed| json!({ "closed": is_closed }));
        assert_eq!(
            old[..3],
            [
                changed(
                    json!({}),
                    json!({ "credit_limit": "100" }),
                    unknown("credit_limit")
                ),
                changed(json!({}), json!({ "frozen": "credits" }), unknown("frozen")),
                changed(closed[0].clone(), closed[1].clone(), json!(["author"])),
            ]
        );
        assert_eq!([&old[3][0], &old[3][3]], [&json!("admin"), &Value::Null]);

        market.restart().await;
        market.must("POST", "cluster/upgrade", json!({})).await;
        market.archive().await;
        assert_eq!(outline(&market.get(&feed).await["events"]), old);
        set_limit(&market, "2.00").await;
        let page = market.get("accounts/s:books/history?sort=-time").await;
        let newest = limit_change("admin", &json!({ "credit_limit": "100" }), "200");
        assert_eq!(outline(&page["data"])[..2], [newest, old[2].clone()]);
        let times = [1, 0].map(|place| page["data"][place]["time"].as_str());
        let complete_from = page["complete_from"].as_str();
        assert!(
            times[0] < complete_from && complete_from <= times[1],
            "{page}"
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_token_with_a_prefix_reads_only_the_history_of_its_accounts() {
    run(async {
        let mut market = Market::open().await;
        let cart = [pay("ann", "s:books", "5"), pay("ann", "s:bikes", "7")];
        market.post("cart", &cart).await;
        market.post("back", &[step("refund", "cart/2")]).await;
        let note = json!({ "metadata": { "note": "gift" } });
        market.must("PATCH", "transfers/cart", note).await;
        assert_eq!(history(&market, "transfers/back").await.len(), 5);

        market.act_as("books", &["ledger:read:s:books"]).await;
        assert_eq!(history(&market, "accounts/s:books").await.len(), 1);
        let own = market.get("transfers/cart/history").await;
        assert_eq!(own["data"].as_array().unwrap().len(), 2, "{own}");
        assert!(!own.to_string().contains("bikes"), "{own}");
        for hidden in ["accounts/s:bikes", "accounts/nobody", "transfers/back"] {
            let path = format!("{hidden}/history");
            let refused = market.ask("GET", &path, Value::Null).await;
            assert_eq!(refused.problem(), (403, "forbidden".into()), "{hidden}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_history_refuses_wrong_requests() {
    run(async {
        let market = Market::open().await;
        set_limit(&market, "1").await;
        let cursor = market.get("accounts/s:books/history?limit=1").await["next_cursor"].take();
        let cursor = cursor.as_str().unwrap();
        for (path, code) in [
            ("accounts/nobody/history".to_owned(), "account_not_found"),
            ("transfers/nothing/history".to_owned(), "transfer_not_found"),
            (
                "accounts/ann/history?sort=id".to_owned(),
                "unsupported_sort",
            ),
            (
                format!("accounts/ann/history?cursor={cursor}"),
                "invalid_cursor",
            ),
            (
                format!("accounts/s:books/history?sort=-time&cursor={cursor}"),
                "invalid_cursor",
            ),
        ] {
            let refused = market.ask("GET", &path, Value::Null).await;
            assert!(refused.status >= 400, "{path}: {refused:?}");
            assert!(
                refused.json().to_string().contains(code),
                "{path}: {refused:?}"
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn the_client_and_the_command_line_show_the_values_before_and_after() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let url = format!("http://{}", nodes.addresses[0]);
        nodes.post(1, "/v1/cluster/upgrade", &json!({})).await;
        let cli = async |line: &str| {
            let ran = quorate(&url, &Vec::from_iter(line.split(' '))).await;
            assert_eq!(ran.code, 0, "{ran:?}");
            ran.out
        };
        cli("ledger create usd --asset USD --scale 2").await;
        cli("account create shop --ledger usd").await;
        cli("account create ann --ledger usd --credit-limit 100.00 --metadata a=1").await;
        cli("account set ann --credit-limit 250.00 a= b==SUM(1)").await;
        let hold = with(
            pay("ann", "shop", "9.00"),
            json!({ "id": "h", "kind": "hold" }),
        );
        let capture = with(step("capture", "h"), json!({ "id": "c", "amount": "4.00" }));
        for transfer in [hold, capture] {
            assert_eq!(nodes.post(1, "/v1/transfers", &transfer).await.status, 201);
        }
        let without_times = |text: String| {
            let words = |line: &str| Vec::from_iter(line.split_whitespace().skip(1)).join(" ");
            Vec::from_iter(text.lines().skip(1).map(words))
        };
        assert_eq!(
            without_times(cli("account history ann").await),
            [
                "- account ann credit_limit - 100.00",
                r#"- account ann metadata.a - "1""#,
                r#"- account_changed ann metadata.a "1" -"#,
                r#"- account_changed ann metadata.b - "=SUM(1)""#,
                "- account_changed ann credit_limit 100.00 250.00",
            ]
        );
        assert_eq!(
            without_times(cli("transfer history h --newest-first --limit 1").await),
            [
                "- capture c amount - 4.00",
                "- capture h remaining 9.00 0.00",
                "- capture h status held captured",
            ]
        );
        let csv = cli("account history ann -o csv").await;
        assert!(
            csv.starts_with("time,author,event,id,field,before,after"),
            "{csv}"
        );
        assert!(csv.contains(r#",metadata.b,,"""=SUM(1)""""#), "{csv}");
        let listed = nodes.get(1, "/v1/accounts/ann/history").await.json();
        let printed: Value = cli("account history ann -o json").await.parse().unwrap();
        assert_eq!(printed["data"], listed["data"]);

        let client = Client::new(&[&url], patient()).unwrap();
        let facts = client.payment_history("c", HistoryOrder::OldestFirst);
        let facts = facts.collect().await.unwrap();
        assert_eq!(facts[0].changes[0].after.status.as_deref(), Some("held"));
        let first = client.account_history("ann", HistoryOrder::NewestFirst);
        let last_change = first.limit(1).collect().await.unwrap().remove(0);
        let mut feed = client.feed(None, Some(&last_change.id)).with_closes();
        for fact in facts {
            let event = feed.next().await.unwrap();
            assert_eq!(event.time, Some(fact.time.clone()));
            assert_eq!(event.changes().unwrap(), Some(fact.changes));
            assert!(event.kind().is_ok());
        }
        drop((feed, client));
        nodes.end().await;
    });
}
