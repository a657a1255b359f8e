//! The recipes of `docs/payments.md`, which these tests read from the page.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

/// The accounts that belong to Ann or to one of her orders.
const OWN: [&str; 7] = [
    "ann",
    "promo:ann:old",
    "promo:ann:new",
    "loan:ann",
    "interest:ann",
    "checkout:trip",
    "checkout:instalment-1",
];
const SHARED: [&str; 4] = ["driver", "fees", "platform", "bank"];

/// The balances of [`OWN`] and of [`SHARED`] after each recipe.
const BALANCES: [[&str; 2]; 9] = [
    [
        "-15.00 0.00 0.00 0.00 0.00 0.00 0.00",
        "0.00 3.00 -8.00 20.00",
    ],
    [
        "-18.00 0.00 0.00 0.00 0.00 0.00 0.00",
        "12.00 3.00 -17.00 20.00",
    ],
    [
        "-15.00 0.00 2.00 0.00 0.00 0.00 0.00",
        "7.00 3.00 -17.00 20.00",
    ],
    [
        "-15.00 0.00 0.00 0.00 0.00 0.00 0.00",
        "7.00 3.00 -15.00 20.00",
    ],
    [
        "55.00 0.00 0.00 -71.50 0.00 0.00 0.00",
        "7.00 4.50 -15.00 20.00",
    ],
    [
        "-16.50 0.00 0.00 0.00 0.00 0.00 0.00",
        "7.00 4.50 -15.00 20.00",
    ],
    [
        "-16.50 0.00 0.00 0.00 0.00 0.00 0.00",
        "7.00 4.50 -15.00 20.00",
    ],
    [
        "-22.45 0.00 0.00 0.00 0.00 0.00 0.00",
        "7.00 4.50 -10.00 20.00",
    ],
    [
        "-29.45 0.00 0.00 0.00 0.00 0.00 0.00",
        "7.00 11.50 -10.00 20.00",
    ],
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

/// A market that creates each account when a request first names it.
struct Shop {
    market: Market,
    accounts: BTreeSet<String>,
    /// The ids of the requests on the page.
    orders: Vec<String>,
}

impl Shop {
    async fn open() -> Shop {
        let market = Market::open().await;
        let quota = json!({ "id": "quota", "asset": "USD", "scale": 2 });
        market.must("POST", "ledgers", quota).await;
        let all = requests().concat();
        let ids = all
            .iter()
            .map(|request| request["id"].as_str().unwrap().to_owned());
        Shop {
            market,
            accounts: ["ann", "fees"].map(str::to_owned).into(),
            orders: ids.collect(),
        }
    }

    /// Returns the account of `customer` for this one of the page. It is the same unless its id names Ann or one of her orders.
    fn account(&self, customer: &str, id: &str) -> String {
        let own = |word: &str| match word {
            "ann" => customer.to_owned(),
            _ if self.orders.iter().any(|order| order == word) => format!("{customer}.{word}"),
            _ => word.to_owned(),
        };
        Vec::from_iter(id.split(':').map(own)).join(":")
    }

    async fn create(&mut self, id: &str) {
        if !self.accounts.insert(id.to_owned()) {
            return;
        }
        let terms = match id.split(':').next() {
            _ if id == "quota:used" => json!({ "ledger": "quota" }),
            Some("quota") => json!({ "ledger": "quota", "credit_limit": "50.00" }),
            Some("driver" | "promo") => {
                json!({ "ledger": "usd", "limits": { "debits_must_not_exceed_credits": true } })
            }
            _ => json!({ "ledger": "usd" }),
        };
        self.market
            .must("POST", "accounts", with(json!({ "id": id }), terms))
            .await;
    }

    /// Returns the `request` of the page as `customer` sends it.
    async fn request_of(&mut self, customer: &str, request: &Value) -> Value {
        let mut request = request.clone();
        let own = |id: &Value| json!(format!("{customer}.{}", id.as_str().unwrap()));
        request["id"] = own(&request["id"]);
        for posting in request["postings"].as_array_mut().unwrap() {
            if let Some(of) = posting.get_mut("of") {
                *of = own(of);
                continue;
            }
            for side in ["debit_account", "credit_account"] {
                let account = self.account(customer, posting[side].as_str().unwrap());
                self.create(&account).await;
                posting[side] = json!(account);
            }
            for split in posting["splits"].as_array().into_iter().flatten() {
                self.create(split["account"].as_str().unwrap()).await;
            }
        }
        request
    }

    /// Posts a request of the page for `customer`, and returns its postings.
    async fn post(&mut self, customer: &str, request: &Value) -> Vec<Value> {
        let request = self.request_of(customer, request).await;
        let mut posted = self.market.must("POST", "transactions", request).await;
        std::mem::take(posted["postings"].as_array_mut().unwrap())
    }

    async fn balances(&self, customer: &str, accounts: &[&str]) -> String {
        let mut balances = Vec::new();
        for id in accounts.iter().map(|id| self.account(customer, id)) {
            balances.push(if self.accounts.contains(&id) {
                self.market.balance(&id).await.as_str().unwrap().to_owned()
            } else {
                "0.00".to_owned()
            });
        }
        balances.join(" ")
    }

    /// Posts `requests` for `customer`, and returns the postings of the last one.
    async fn post_all(&mut self, customer: &str, requests: &[Value]) -> Vec<Value> {
        let mut postings = Vec::new();
        for request in requests {
            postings = self.post(customer, request).await;
        }
        postings
    }

    /// Pays the debt of the driver, whose limit would rightly refuse a payout or a refund.
    async fn settle_driver(&mut self, id: &str) {
        self.create("platform").await;
        let result = self
            .market
            .send(id, &[pay("platform", "driver", "owed")])
            .await;
        assert!(
            ["created", "exceeds_debits"].contains(&&*result),
            "{result}"
        );
    }
}

/// Returns the steps that take `posting` back, each without its `of`.
fn ways_back(posting: &Value) -> Vec<Value> {
    let refund = json!({ "kind": "refund", "force": true, "chargeback": false });
    match posting["kind"].as_str() {
        Some("void") => Vec::new(),
        Some("hold") => vec![json!({ "kind": "void" })],
        Some("refund") => vec![with(refund, json!({ "reversal": true }))],
        _ if posting["role"].is_string() => vec![refund],
        _ => vec![refund, json!({ "kind": "refund", "chargeback": true })],
    }
}

#[test]
fn the_recipes_of_the_manual_give_their_balances() {
    run(async {
        let mut shop = Shop::open().await;
        let mut results = Vec::new();
        for recipe in requests() {
            shop.post_all("ann", &recipe).await;
            results.push([
                shop.balances("ann", &OWN).await,
                shop.balances("ann", &SHARED).await,
            ]);
        }
        assert_eq!(results, BALANCES);

        let market = shop.market;
        assert_eq!(market.balance("tax:vat:19").await, "0.95");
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
fn a_refund_or_a_chargeback_of_one_customer_costs_the_next_one_nothing() {
    run(async {
        let (mut shop, all) = (Shop::open().await, requests().concat());
        let mut cases = Vec::new();
        for (last, request) in all.iter().enumerate() {
            for (place, posting) in shop.post("ann", request).await.iter().enumerate() {
                cases.extend(
                    ways_back(posting)
                        .into_iter()
                        .map(|way| (last, place + 1, way)),
                );
            }
        }
        assert!(cases.len() > 40, "{cases:?}");
        for (case, (last, number, way)) in cases.into_iter().enumerate() {
            let [first, second] = ["first", "second"].map(|name| format!("{name}{case}"));
            let postings = shop.post_all(&first, &all[..=last]).await;
            let of = format!("{}/{number}.all", postings[0]["id"].as_str().unwrap());
            let back = with(step("refund", &of), way);
            shop.market
                .post(&format!("back{case}"), std::slice::from_ref(&back))
                .await;
            shop.settle_driver(&format!("debt{case}")).await;
            for recipe in requests() {
                shop.post_all(&second, &recipe).await;
            }
            let [due, _] = BALANCES[BALANCES.len() - 1];
            assert_eq!(shop.balances(&second, &OWN).await, due, "after {back}");
        }
        shop.market.nodes.end().await;
    });
}

#[test]
fn the_daily_limit_refuses_a_second_payout_until_the_first_is_released() {
    run(async {
        let mut shop = Shop::open().await;
        let recipe = requests()
            .into_iter()
            .find(|recipe| recipe[0]["id"] == "out-1")
            .unwrap();
        shop.post("ann", &recipe[0]).await;
        let postings = recipe[0]["postings"].as_array().unwrap();
        assert_eq!(shop.market.send("out-2", postings).await, "exceeds_credits");
        shop.post_all("ann", &recipe[1..]).await;
        assert_eq!(
            shop.market.post("out-3", postings).await,
            ["out-3 4000 money", "out-3/2 4000 quota"]
        );
        shop.market.nodes.end().await;
    });
}
