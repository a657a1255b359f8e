//! Joined requests get the responses of single ones, and the Rust client joins its calls. `QUORATE_SEED` selects another run.

use std::collections::BTreeSet;

use futures_util::FutureExt;
use futures_util::future::join_all;
use hyper::header::HeaderName;
use quorate_client::{Ask, Client, Repeat};
use quorate_test_support::random::Random;
use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::{Nodes, patient, run};

const ROUNDS: u64 = 60;
/// Joined requests have no order. Each therefore has a lane with its own accounts and ids.
const LANES: u64 = 12;

/// Returns a request of `lane`. Few ids make repetitions, conflicts and steps frequent.
fn draw(random: &mut Random, lane: u64, round: u64) -> Value {
    let mut recent = || format!("l{lane}.t{}", round.saturating_sub(random.below(4)));
    let (id, of) = (recent(), recent());
    let names = ["bank", "bank", "wallet", "shop", "shop", "missing"];
    let [debit, credit] = [(); 2].map(|()| format!("l{lane}:{}", random.pick(&names)));
    let payment = pay(&debit, &credit, random.pick::<&str>(&["100", "100", "700"]));
    let fee = json!({ "fee": { "account": format!("l{lane}:bank"), "share": "3%" } });
    let posting = match random.below(14) {
        0..=2 => with(payment, json!({ "kind": "hold" })),
        3 => with(step("capture", &of), fee),
        4 => step("capture", &of),
        5 => step("void", &of),
        6 => step("refund", &of),
        7 => with(payment, json!({ "force": true })),
        8 => {
            let wrong = [json!(5), json!("1.005"), json!("-1"), json!(null)];
            with(payment, json!({ "amount": random.pick(&wrong) }))
        }
        _ => payment,
    };
    let (path, body) = match random.below(20) {
        0..=2 => {
            let id = format!("l{lane}:new{}", random.below(4));
            let ledger = random.pick(&["usd", "usd", "usd", "none"]);
            let body = json!({ "id": id, "ledger": ledger, "code": random.below(2) });
            ("accounts", body)
        }
        3..=7 => ("transactions", json!({ "id": id, "postings": [posting] })),
        8 => ("transfers", with(posting, json!({ "id": "no id", "x": 1 }))),
        9 => ("transfers", json!([id])),
        _ => ("transfers", with(posting, json!({ "id": id }))),
    };
    let key = json!({ "idempotency-key": format!("l{lane}.k{}", random.below(6)) });
    let headers = if random.percent(15) { key } else { json!({}) };
    json!({ "path": format!("/v1/{path}"), "headers": headers, "body": body })
}

/// Removes the positions and times, in which two clusters differ.
fn timeless(mut value: Value) -> Value {
    match &mut value {
        Value::Object(fields) => {
            let ends = ["index", "_at", "seq", "request_id", "raft"];
            for (name, field) in fields.iter_mut() {
                let varies = ends.iter().any(|end| name.ends_with(end));
                *field = if varies {
                    json!(0)
                } else {
                    timeless(field.take())
                };
            }
        }
        Value::String(detail) if detail.contains("log index") => {
            detail.retain(|character| !character.is_ascii_digit());
        }
        Value::Array(all) => all.iter_mut().for_each(|one| *one = timeless(one.take())),
        _ => {}
    }
    value
}

async fn open_lanes() -> Market {
    let market = Market::open().await;
    for lane in 0..LANES {
        for name in ["bank", "wallet", "shop"] {
            let limits = json!({ "debits_must_not_exceed_credits": name != "bank" });
            let body =
                json!({ "id": format!("l{lane}:{name}"), "ledger": "usd", "limits": limits });
            market.must("POST", "accounts", body).await;
        }
    }
    market
}

/// Sends `request` alone, and returns its response in the form of a joined one.
async fn send_alone(market: &Market, request: &Value) -> Value {
    let path = request["path"].as_str().unwrap().trim_start_matches("/v1/");
    let key = request["headers"]["idempotency-key"].as_str();
    let header = key.map_or(("accept", "*/*"), |key| ("idempotency-key", key));
    let body = request["body"].to_string();
    let answer = market.ask_with(header, "POST", path, &body).await;
    // These describe the node and the connection, or are in the body too.
    let shared = market.ask("GET", "ledgers", Value::Null).await.headers;
    let is_own = |name: &&HeaderName| *name == "quorate-index" || !shared.contains_key(*name);
    let names = answer.headers.keys().filter(is_own);
    let headers = Value::from_iter(names.map(|name| (name.as_str(), answer.header(name.as_str()))));
    json!({ "status": answer.status, "headers": headers, "body": answer.json() })
}

#[test]
fn joined_requests_get_the_responses_and_the_books_of_single_ones() {
    run(async {
        let seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
        let (mut random, mut statuses) = (Random::new(seed), BTreeSet::new());
        let mut markets = [open_lanes().await, open_lanes().await];
        let admins = markets.each_ref().map(|market| market.token.clone());
        for round in 0..ROUNDS {
            if round == ROUNDS * 3 / 4 {
                for market in &mut markets {
                    // This token reaches the lanes 1, 10 and 11.
                    market.act_as("few", &["ledger:write:l1"]).await;
                }
            }
            let requests = Vec::from_iter((0..LANES).map(|lane| draw(&mut random, lane, round)));
            let body = json!({ "requests": requests });
            let mut joined = markets[0].must("POST", "requests", body).await;
            assert_eq!(
                joined["responses"].as_array().unwrap().len(),
                requests.len()
            );
            for (place, request) in requests.iter().enumerate() {
                let alone = send_alone(&markets[1], request).await;
                statuses.insert(alone["status"].as_u64().unwrap());
                let joined = timeless(joined["responses"][place].take());
                assert_eq!(joined, timeless(alone), "seed {seed}: {request}");
            }
        }
        assert_eq!(
            Vec::from_iter(statuses),
            [200, 201, 400, 403, 404, 409, 422]
        );
        let mut books = Vec::new();
        for (mut market, admin) in markets.into_iter().zip(admins) {
            market.token = admin;
            let mut ids = market.ids("transactions?ledger=usd").await;
            ids.sort();
            books.push((ids, timeless(market.get("accounts?limit=1000").await)));
            market.nodes.end().await;
        }
        assert_eq!(books[0], books[1], "seed {seed}");
    });
}

fn transfer(id: &str) -> Value {
    with(pay("ann", "bob", "100"), json!({ "id": id }))
}

#[test]
fn a_request_that_cannot_be_read_fails_alone_and_names_no_other_sender() {
    run(async {
        let mut market = Market::open().await;
        let admin = format!("Bearer {}", market.token);
        let good = |id| json!({ "path": "/v1/transfers", "body": transfer(id) });
        let headers = |id, headers| with(good(id), json!({ "headers": headers }));
        let requests = json!([
            7,
            { "path": "/v1/transfers" },
            { "path": "/v1/tokens", "body": { "name": "x", "scopes": ["admin"] } },
            { "path": "/v1/requests", "body": { "requests": [good("inner")] } },
            with(good("a"), json!({ "method": "PUT" })),
            headers("b", json!({ "authorization": admin })),
            headers("c", json!({ "x-request-id": "line\nbreak" })),
            headers("d", json!({ "quorate-timeout": "soon", "X-Request-Id": "mine" })),
            good("twice"),
            good("twice"),
        ]);
        let body = json!({ "requests": requests }).to_string();
        // The key of the whole must not become that of each.
        let key = ("idempotency-key", "shared");
        let joined = market.ask_with(key, "POST", "requests", &body).await;
        let responses = joined.json()["responses"].take();
        let responses = responses.as_array().unwrap();
        let mut statuses = Vec::from_iter(responses.iter().map(|own| own["status"].as_u64()));
        statuses[8..].sort();
        assert_eq!(statuses[..8], [Some(400); 8]);
        assert_eq!(statuses[8..], [Some(200), Some(201)]);
        assert_eq!(
            responses[2]["body"]["errors"][0]["pointer"],
            "/requests/2/path"
        );
        let ids = [1, 7].map(|place| responses[place]["body"]["request_id"].as_str().unwrap());
        assert_eq!(
            ids,
            [&format!("{}.1", joined.header("x-request-id")), "mine"]
        );
        assert_eq!(market.ids("transfers?ledger=usd").await, ["twice"]);

        let many = json!({ "requests": vec![good("many"); 257] });
        for (body, wanted) in [
            (many, "too_many_items"),
            (json!({}), "invalid_value"),
            (json!({ "requests": [good("e")], "x": 1 }), "invalid_value"),
        ] {
            let refused = market.ask("POST", "requests", body).await;
            assert_eq!(refused.problem().1, wanted);
        }
        assert_eq!(market.balance("bob").await, "1.00");

        market.act_as("reader", &["ledger:read"]).await;
        let body = json!({ "requests": [good("f")] });
        let joined = market.must("POST", "requests", body).await;
        assert_eq!(joined["responses"][0]["body"]["code"], "forbidden");
        market.nodes.end().await;
    });
}

/// Returns the number of successful requests to `route` that `node` has counted.
async fn successes(nodes: &Nodes, node: u64, route: &str) -> u64 {
    let metrics = nodes.get(node, "/metrics").await.body;
    let is_wanted = |line: &&str| {
        let parts = ["quorate_http_requests_total", "\"POST\"", "2xx"];
        parts.iter().all(|part| line.contains(part)) && line.contains(&format!("\"{route}\""))
    };
    let line = str::from_utf8(&metrics).unwrap().lines().find(is_wanted);
    line.map_or(0, |line| line.rsplit(' ').next().unwrap().parse().unwrap())
}

#[test]
fn a_follower_forwards_joined_calls_together_and_a_dropped_call_leaves_the_others_alone() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let (leader, ledger) = (
            nodes.leader().await,
            json!({ "id": "usd", "asset": "USD", "scale": 2 }),
        );
        nodes.post(leader, "/v1/ledgers", &ledger).await;
        for id in ["ann", "bob"] {
            let account = json!({ "id": id, "ledger": "usd" });
            nodes.post(leader, "/v1/accounts", &account).await;
        }
        let follower = leader % 3 + 1;
        let url = format!(
            "http://{}",
            nodes.addresses[usize::try_from(follower).unwrap() - 1]
        );
        let client = Client::new(&[url], patient()).unwrap();
        let asks = Vec::from_iter((0..40).map(|number| {
            Ask::post(
                "/v1/transfers",
                &transfer(&format!("t{number}")),
                Repeat::ById,
            )
        }));
        let mut calls = Vec::from_iter(asks.iter().map(|ask| Box::pin(client.ask(ask))));
        // The first call goes alone. The second opens a group, and is dropped.
        for call in &mut calls {
            assert!(call.now_or_never().is_none());
        }
        drop(calls.remove(1));
        for answer in join_all(calls).await {
            let answer = answer.unwrap();
            assert_eq!((answer.status.as_u16(), answer.attempts), (201, 1));
            assert_eq!(
                json!(answer.index().unwrap().to_string()),
                answer.json()["created_index"]
            );
        }
        let joined = successes(&nodes, leader, "/v1/requests").await;
        assert!(joined > 0 && successes(&nodes, leader, "/v1/transfers").await >= 39);
        assert!(successes(&nodes, follower, "/v1/transfers").await < 39);
        nodes.end().await;
    });
}
