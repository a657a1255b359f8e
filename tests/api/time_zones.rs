//! The time zone of a ledger, and one account by date.

use serde_json::{Value, json};

use crate::market::{Market, pay, with};
use crate::nodes::run;

/// These zones are 25 hours apart, so they never have the same day.
const ZONES: [&str; 2] = ["Pacific/Kiritimati", "Pacific/Pago_Pago"];

async fn date_of(market: &Market, query: &str) -> Value {
    market.get(&format!("transactions?{query}")).await["data"][0]["postings"][0]["date"].take()
}

#[test]
fn a_ledger_gets_its_time_zone_once() {
    run(async {
        let mut market = Market::open().await;
        let create = async |market: &Market, id, zone: Value| {
            let ledger = json!({ "id": id, "asset": "USD", "scale": 2, "time_zone": zone });
            market.ask("POST", "ledgers", ledger).await.status
        };
        for (id, zone, status) in [
            ("new", json!(ZONES[0]), 201),
            ("new", json!(ZONES[0]), 200),
            ("new", Value::Null, 200),
            ("new", json!(ZONES[1]), 409),
            ("usd", json!(ZONES[1]), 409),
            ("odd", json!("Mars/Olympus"), 400),
        ] {
            assert_eq!(
                create(&market, id, zone.clone()).await,
                status,
                "{id} {zone}"
            );
        }
        for (zone, status) in [(ZONES[1], 200), (ZONES[1], 200), (ZONES[0], 409)] {
            let answer = market
                .ask("PUT", "ledgers/usd/time-zone", json!({ "time_zone": zone }))
                .await;
            assert_eq!(answer.status, status, "{answer:?}");
        }
        assert_eq!(create(&market, "usd", json!(ZONES[1])).await, 200);
        market.archive().await;
        let listed = market.get("ledgers").await;
        assert_eq!(
            [0, 1].map(|place| listed["data"][place]["time_zone"].clone()),
            ZONES
        );

        let other = market
            .ask(
                "PUT",
                "ledgers/new/close",
                json!({ "before": "2020-01-01", "time_zone": "UTC" }),
            )
            .await;
        assert_eq!(other.status, 400);
        let closed = market
            .ask(
                "PUT",
                "ledgers/new/close",
                json!({ "before": "2020-01-01" }),
            )
            .await;
        assert_eq!(closed.json()["time_zone"], ZONES[0]);
        market.act_as("shop", &["ledger:write"]).await;
        assert_eq!(
            market
                .ask(
                    "PUT",
                    "ledgers/usd/time-zone",
                    json!({ "time_zone": ZONES[1] })
                )
                .await
                .status,
            403
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_new_time_zone_dates_the_earlier_transfers_and_tells_the_feed() {
    run(async {
        let market = Market::open().await;
        let index = market
            .must(
                "POST",
                "transfers",
                with(pay("ann", "bob", "1"), json!({ "id": "t" })),
            )
            .await["index"]
            .take();
        let in_utc = date_of(&market, "ledger=usd").await;
        let is_same = date_of(&market, &format!("time_zone={}", ZONES[0])).await == in_utc;
        let zone = ZONES[usize::from(is_same)];
        let in_zone = date_of(&market, &format!("time_zone={zone}")).await;
        market
            .must("PUT", "ledgers/usd/time-zone", json!({ "time_zone": zone }))
            .await;
        assert_ne!(in_zone, in_utc);
        assert_eq!(date_of(&market, "ledger=usd").await, in_zone);
        let index = index.as_str().unwrap();
        assert_eq!(date_of(&market, &format!("at_index={index}")).await, in_utc);

        let path = format!("feed?since={index}");
        let event = market
            .ask_with(("prefer", "closes"), "GET", &path, "")
            .await
            .json()["events"][0]
            .take();
        assert_eq!(event["event"], "time_zone");
        assert!(
            event["data"]["days"]
                .as_array()
                .unwrap()
                .iter()
                .any(|day| day["day"] == in_zone),
            "{event}"
        );
        market.nodes.end().await;
    });
}

#[test]
fn one_account_by_date_equals_its_closed_month() {
    run(async {
        let market = Market::open().await;
        for (id, date) in [("january", "2020-01-31"), ("february", "2020-02-01")] {
            market
                .must(
                    "POST",
                    "transfers",
                    with(
                        pay("ann", "bob", "4.72"),
                        json!({ "id": id, "metadata": { "date": date } }),
                    ),
                )
                .await;
        }
        for is_closed in [false, true] {
            if is_closed {
                let close = || async {
                    market
                        .must(
                            "PUT",
                            "ledgers/usd/close",
                            json!({ "before": "2020-02-01", "time_zone": "UTC" }),
                        )
                        .await["complete"]
                        == true
                };
                market.nodes.wait_for(close).await;
            }
            let account = market.get("accounts/ann?by=date&at=2020-02-01").await;
            assert_eq!(
                (&account["balance"]["display"], &account["final"]),
                (&json!("-4.72"), &json!(is_closed))
            );
        }
        assert_eq!(
            market
                .ask("GET", "accounts/ann?by=date", Value::Null)
                .await
                .status,
            400
        );
        market.nodes.end().await;
    });
}
