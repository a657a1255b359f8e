//! The recipes of `docs/payments.md`.

use serde_json::{Value, json};

use crate::market::Market;
use crate::nodes::run;

const ACCOUNTS: [&str; 10] = [
    "ann",
    "promo:old",
    "promo:new",
    "checkout",
    "driver",
    "fees",
    "platform",
    "bank",
    "loan",
    "interest",
];

/// The balances of [`ACCOUNTS`] after each recipe.
const BALANCES: [&str; 9] = [
    "-25.00 0.00 0.00 0.00 20.00 5.00 0.00 0.00 0.00 0.00",
    "-15.00 0.00 0.00 0.00 0.00 3.00 -8.00 20.00 0.00 0.00",
    "-18.00 0.00 0.00 0.00 12.00 3.00 -17.00 20.00 0.00 0.00",
    "-15.00 0.00 2.00 0.00 7.00 3.00 -17.00 20.00 0.00 0.00",
    "-15.00 0.00 0.00 0.00 7.00 3.00 -15.00 20.00 0.00 0.00",
    "55.00 0.00 0.00 0.00 7.00 4.50 -15.00 20.00 -71.50 0.00",
    "-16.50 0.00 0.00 0.00 7.00 4.50 -15.00 20.00 0.00 0.00",
    "-16.50 0.00 0.00 0.00 7.00 4.50 -15.00 20.00 0.00 0.00",
    "-23.50 0.00 0.00 0.00 7.00 11.50 -15.00 20.00 0.00 0.00",
];

fn recipes() -> &'static str {
    let page = include_str!("../../docs/payments.md");
    let (_, rest) = page.split_once("\n## Recipes\n").unwrap();
    rest.split_once("\n## ").unwrap().0
}

/// Returns the requests of each recipe.
fn requests() -> Vec<Vec<Value>> {
    let blocks = recipes().split("```json\n").skip(1);
    let parse = |rest: &str| {
        let block = rest.split_once("```").unwrap().0;
        let requests = serde_json::Deserializer::from_str(block).into_iter();
        requests.map(Result::unwrap).collect()
    };
    blocks.map(parse).collect()
}

async fn open_with_accounts() -> Market {
    let market = Market::open().await;
    // Each market has the other two.
    for id in ACCOUNTS
        .into_iter()
        .filter(|id| !["ann", "fees"].contains(id))
    {
        let is_limited = id == "driver" || id.starts_with("promo:");
        let limits = json!({ "debits_must_not_exceed_credits": is_limited });
        let account = json!({ "id": id, "ledger": "usd", "limits": limits });
        market.must("POST", "accounts", account).await;
    }
    let quota = json!({ "id": "quota", "asset": "USD", "scale": 2 });
    market.must("POST", "ledgers", quota).await;
    for account in [
        json!({ "id": "quota:ann", "ledger": "quota", "credit_limit": "50.00" }),
        json!({ "id": "quota:used", "ledger": "quota" }),
    ] {
        market.must("POST", "accounts", account).await;
    }
    market
}

#[test]
fn the_recipes_of_the_manual_give_their_balances() {
    run(async {
        let market = open_with_accounts().await;
        let mut results = Vec::new();
        for recipe in requests() {
            for request in recipe {
                market.must("POST", "transactions", request).await;
            }
            let mut balances = Vec::new();
            for id in ACCOUNTS {
                balances.push(market.balance(id).await.as_str().unwrap().to_owned());
            }
            results.push(balances.join(" "));
        }
        assert_eq!(results, BALANCES);

        let close = json!({ "before": "2026-01-01", "time_zone": "UTC" });
        while market.must("PUT", "ledgers/usd/close", close.clone()).await["complete"] != true {}
        let (_, path) = recipes().split_once("`GET /v1/").unwrap();
        let year = market
            .must("GET", path.split_once('`').unwrap().0, Value::Null)
            .await;
        assert_eq!(
            (&year["final"], &year["credits_posted"]),
            (&json!(true), &json!("700")),
            "{year}"
        );
        market.nodes.end().await;
    });
}

#[test]
fn the_daily_limit_refuses_a_second_payout_until_the_first_is_released() {
    run(async {
        let market = open_with_accounts().await;
        let recipe = requests()
            .into_iter()
            .find(|recipe| recipe[0]["id"] == "out-1");
        let [payout, returned, released] = &recipe.unwrap()[..] else {
            panic!("the recipe has three requests");
        };
        let postings = payout["postings"].as_array().unwrap();
        market.post("out-1", postings).await;
        assert_eq!(market.send("out-2", postings).await, "exceeds_credits");
        for request in [returned, released] {
            market.must("POST", "transactions", request.clone()).await;
        }
        assert_eq!(
            market.post("out-3", postings).await,
            ["out-3 4000 money", "out-3/2 4000 quota"]
        );
        market.nodes.end().await;
    });
}
