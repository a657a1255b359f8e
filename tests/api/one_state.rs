//! Each response shows the state that it names, also after the node has forgotten an earlier one.

use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

/// Opens a market in which `ann` has the two holds of `cart`.
async fn with_cart() -> Market {
    let market = Market::open().await;
    let hold = |seller| with(pay("ann", seller, "5.00"), json!({ "kind": "hold" }));
    market
        .post("cart", &[hold("s:books"), hold("s:bikes")])
        .await;
    market
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

async fn set_region(market: &Market, account: &str, region: &str) -> Value {
    let change = json!({ "metadata": { "region": region } });
    market
        .must("PATCH", &format!("accounts/{account}"), change)
        .await
}

#[test]
fn a_later_page_shows_the_state_of_the_first_one_or_names_a_later_one() {
    run(async {
        let mut market = with_cart().await;
        let list = "transfers/cart/steps?limit=1";
        let first = market.get(list).await;
        let next = format!("{list}&cursor={}", text(&first["next_cursor"]));
        market.post("paid", &[step("capture", "cart")]).await;
        let second = market.get(&next).await;
        assert_eq!(second["index"], first["index"]);
        assert_eq!(second["data"][0]["status"], "held");

        market.nodes.restart(1).await;
        let second = market.get(&next).await;
        assert_ne!(second["index"], first["index"]);
        assert_eq!(second["data"][0]["status"], "captured");
        assert_eq!(
            second["has_more"], false,
            "the list gets no later transfers"
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_later_page_of_a_statement_does_not_take_the_time_zone_of_a_later_close() {
    run(async {
        // At any moment, one of these zones has another day than UTC.
        for zone in ["Pacific/Kiritimati", "Pacific/Pago_Pago"] {
            let market = Market::open().await;
            market
                .post("both", &[pay("ann", "bob", "1"), pay("ann", "bob", "2")])
                .await;
            let statement = "accounts/bob/statement?limit=1";
            let first = market.get(statement).await;
            let next = format!("{statement}&cursor={}", text(&first["next_cursor"]));
            let before = market.get(&next).await;
            assert!(before["data"][0]["date"].is_string(), "{before}");
            let close = json!({ "before": "2020-01-01", "time_zone": zone });
            market.must("PUT", "ledgers/usd/close", close).await;
            assert_eq!(
                market.get(&next).await["data"][0],
                before["data"][0],
                "{zone}"
            );
            market.nodes.end().await;
        }
    });
}

#[test]
fn the_open_holds_at_the_index_of_an_account_are_exact_or_refused() {
    run(async {
        let mut market = with_cart().await;
        let account = market.get("accounts/ann").await;
        assert_eq!(account["debits_pending"], "1000");
        market.post("paid", &[step("capture", "cart")]).await;
        market
            .post(
                "more",
                &[with(pay("ann", "bob", "1.00"), json!({ "kind": "hold" }))],
            )
            .await;
        let holds = format!(
            "transfers?account=ann&status=held&limit=1&at_index={}",
            text(&account["index"])
        );
        assert_eq!(market.ids(&holds).await, ["cart", "cart/2"]);

        market.nodes.restart(1).await;
        let refused = market.ask("GET", &holds, Value::Null).await;
        assert_eq!(refused.problem(), (410, "state_forgotten".to_owned()));
        market.nodes.end().await;
    });
}

#[test]
fn a_repeated_write_gets_its_first_response_or_the_present_object() {
    run(async {
        let mut market = with_cart().await;
        let writes = [
            ("POST", "accounts", r#"{"id":"ann","ledger":"usd"}"#),
            ("PATCH", "accounts/ann", r#"{"metadata":{"region":"eu"}}"#),
            ("PUT", "accounts/ann/freeze", r#"{"frozen":"credits"}"#),
            ("PATCH", "transfers/cart", r#"{"metadata":{"n":"1"}}"#),
            ("PATCH", "transactions/cart", r#"{"metadata":{"n":"2"}}"#),
        ];
        let send_all = async |market: &Market| {
            let mut responses = Vec::new();
            for (method, path, body) in writes {
                let response = market
                    .ask_with(("idempotency-key", path), method, path, body)
                    .await;
                assert_eq!(response.status, 200, "{response:?}");
                responses.push((response.header("quorate-index").to_owned(), response.json()));
            }
            responses
        };
        let first = send_all(&market).await;
        market.post("paid", &[step("capture", "cart")]).await;
        assert_eq!(send_all(&market).await, first);

        market.nodes.restart(1).await;
        let again = send_all(&market).await;
        for ((index, body), (first_index, _)) in again.iter().zip(&first) {
            assert_eq!(index, first_index);
            assert_ne!(text(&body["index"]), index);
        }
        let account = &again[0].1;
        assert_eq!(
            [
                &account["balance"]["balance"],
                &account["debits_pending"],
                &account["frozen"]
            ],
            ["-1000", "0", "credits"]
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_report_has_the_metadata_of_its_state_unless_a_period_file_is_missing() {
    run(async {
        let mut market = Market::open().await;
        let then = set_region(&market, "ann", "eu").await;
        market
            .must(
                "PUT",
                "ledgers/usd/close",
                json!({ "before": "2020-02-01", "time_zone": "UTC" }),
            )
            .await;
        set_region(&market, "ann", "us").await;
        set_region(&market, "bob", "eu").await;
        market
            .must("PATCH", "accounts/fees", json!({ "closed": true }))
            .await;
        let report = async |market: &Market, moment: &str| {
            let path = format!("accounts?ledger=usd&metadata.region=eu&{moment}");
            let response = market.ask("GET", &path, Value::Null).await;
            let row = &response.json()["data"][0];
            let is_mixed = !response.header("quorate-metadata-index").is_empty();
            format!(
                "{} final: {}, mixed: {is_mixed}",
                text(&row["id"]),
                row["final"]
            )
        };
        let past = format!("at_index={}", text(&then["index"]));
        let check_exact = async |market: &Market| {
            for moment in [&past, "by=date&at=2020-02-01"] {
                assert_eq!(
                    report(market, moment).await,
                    "ann final: true, mixed: false"
                );
            }
            assert_eq!(
                market.get(&format!("accounts/fees?{past}")).await["closed"],
                false
            );
        };
        check_exact(&market).await;
        market.archive().await;
        check_exact(&market).await;

        market.delete_period_files().await;
        assert_eq!(
            report(&market, &past).await,
            "bob final: false, mixed: true"
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_final_balance_names_the_same_index_after_archiving() {
    run(async {
        let mut market = with_cart().await;
        let last = market.get("transfers/cart").await["created_index"].clone();
        market.must("PUT", "kv/between", json!(1)).await;
        market.post("paid", &[step("capture", "cart")]).await;
        let path = format!(
            "accounts/ann?at={}",
            text(&market.get("transfers/paid").await["created_at"])
        );
        let first = market.get(&path).await;
        assert_eq!((&first["index"], &first["final"]), (&last, &json!(true)));
        market.archive().await;
        assert_eq!(market.get(&path).await, first);
        market.nodes.end().await;
    });
}

#[test]
fn a_cursor_begins_as_in_earlier_releases_so_that_their_nodes_continue_the_list() {
    let lists = [
        (
            "transfers?account=ann&side=debit&code=0&from=2020-01-01T00:00:00Z",
            "01ff95b5cfeef520ab",
        ),
        ("transfers?account=ann&status=held", "010881298f8a1a0551"),
        (
            "transfers?account=ann&status=held&sort=-created_at",
            "01034a3ac8c964be77",
        ),
        (
            "transfers?ledger=usd&status=posted&by=date&from=2020-01-01&time_zone=Asia/Tokyo",
            "0171fd444728f079d9",
        ),
        ("transfers?metadata.n=1&steps=true", "019020cb9d99fdae4d"),
        ("transactions?kind=hold&prefix=a", "016c8114a145efff14"),
        ("accounts?ledger=usd&code=0", "015a0f81de27b88661"),
    ];
    run(async {
        let market = with_cart().await;
        market
            .post(
                "paid",
                &[pay("ann", "bob", "1.00"), pay("ann", "fees", "1.00")],
            )
            .await;
        market
            .must(
                "PATCH",
                "transactions/cart",
                json!({ "metadata": { "n": "1" } }),
            )
            .await;
        for (list, beginning) in lists {
            let page = market.get(&format!("{list}&limit=1")).await;
            assert!(text(&page["next_cursor"]).starts_with(beginning), "{list}");
        }
        market.nodes.end().await;
    });
}
