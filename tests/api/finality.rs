//! A request that a client has reported as refused for certain never succeeds, even if its delayed first attempt arrives later.
//! `QUORATE_SEED` selects another run.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::{Ask, Client, Error, Options, Repeat};
use quorate_test_support::cents;
use quorate_test_support::random::Random;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::market::{Market, pay, step, with};
use crate::nodes::{patient, run};

const REQUESTS: u64 = 500;
const ACCOUNTS: [&str; 4] = ["ann", "bob", "s:books", "s:bikes"];

/// The response of a proxy that no longer waits for the node.
const GIVEN_UP: &[u8] =
    b"HTTP/1.1 504 Gateway Timeout\r\nretry-after: 0\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

/// A client whose first attempt of each call does not reach the node.
struct Unlucky {
    client: Client,
    is_first: Arc<AtomicBool>,
}

impl Unlucky {
    async fn new(market: &Market) -> Unlucky {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (node, is_first) = (
            market.nodes.addresses[0].clone(),
            Arc::<AtomicBool>::default(),
        );
        let flag = is_first.clone();
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                let far = TcpStream::connect(&node).await.unwrap();
                tokio::spawn(carry(near, far, flag.clone()));
            }
        });
        let options = Options {
            pause_max: Duration::from_millis(1),
            ..patient()
        };
        let client = Client::new(&[url], options).unwrap();
        let client = client.with_token(&market.token).unwrap();
        Unlucky { client, is_first }
    }

    /// Returns the code of a certain refusal, or else `posted` or `unknown`.
    async fn send(&self, Request { path, body }: &Request) -> String {
        self.is_first.store(true, Ordering::SeqCst);
        let ask = match path.strip_suffix("/batch") {
            Some(kind) => Ask::batch(kind, body, Repeat::ById),
            None => Ask::post(format!("/v1/{path}"), body, Repeat::ById),
        };
        match self.client.ask(&ask).await {
            Ok(answer) => {
                let rows = answer.json()["results"].take();
                rows[0]["code"].as_str().unwrap_or("posted").to_owned()
            }
            Err(Error::Unknown(_)) => "unknown".to_owned(),
            Err(Error::Rejection(refused)) => {
                assert!(refused.attempts > 1, "{refused}");
                refused.problem.code
            }
            Err(other) => panic!("{other}"),
        }
    }
}

async fn carry(
    mut near: TcpStream,
    mut far: TcpStream,
    is_first: Arc<AtomicBool>,
) -> std::io::Result<()> {
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (mut request, mut response) = (vec![0; 1 << 16], vec![0; 1 << 16]);
    loop {
        tokio::select! {
            len = near.read(&mut request) => match &request[..len?] {
                [] => return Ok(()),
                sent if sent.starts_with(b"POST") && is_first.swap(false, Ordering::SeqCst) => {
                    return near.write_all(GIVEN_UP).await;
                }
                sent => far.write_all(sent).await?,
            },
            len = far.read(&mut response) => match &response[..len?] {
                [] => return Ok(()),
                sent => near.write_all(sent).await?,
            },
        }
    }
}

#[derive(Debug)]
struct Request {
    path: &'static str,
    body: Value,
}

impl Request {
    /// Delivers the first attempt, and returns whether it has succeeded.
    async fn arrive(&self, market: &Market) -> bool {
        market
            .ask("POST", self.path, self.body.clone())
            .await
            .status
            < 300
    }
}

struct Dealer {
    random: Random,
    /// The ids of the transactions that exist.
    posted: Vec<String>,
    closed_months: u64,
}

impl Dealer {
    fn posting(&mut self) -> Value {
        let [debit, credit] = [(); 2].map(|()| *self.random.pick(&ACCOUNTS));
        let payment = pay(debit, credit, &self.random.between(50, 900).to_string());
        // Several steps meet at the same few payments.
        let recent = self.posted.rchunks(5).next().unwrap();
        let of = self.random.pick(recent).clone();
        let part = json!({ "amount": cents(self.random.between(1, 600)) });
        let fee = json!({ "fee": { "account": "fees", "amount": "0.30" } });
        let refund = step("refund", &of);
        match self.random.below(16) {
            0..=2 => with(payment, json!({ "kind": "hold" })),
            3 => with(payment, fee),
            4 => with(step("capture", &of), fee),
            5 => with(step("capture", &of), with(part, json!({ "keep": true }))),
            6 | 7 => step("void", &of),
            8 | 9 => refund,
            10 => with(refund, part),
            11 => with(refund, json!({ "chargeback": true })),
            12 => with(refund, json!({ "dispute": "won" })),
            13 => with(refund, json!({ "reversal": true })),
            _ => payment,
        }
    }

    fn request(&mut self, id: &str) -> Request {
        let metadata = match self.random.percent(10) {
            true => json!({ "date": format!("2001-{:02}-15", self.random.between(1, 6)) }),
            false => json!({}),
        };
        let postings = Vec::from_iter((0..self.random.between(1, 2)).map(|_| self.posting()));
        let body = json!({ "id": id, "metadata": metadata, "postings": postings });
        let (path, body) = match self.random.below(20) {
            0 => {
                let ledger = *self.random.pick(&["usd", "later"]);
                ("accounts", json!({ "id": id, "ledger": ledger }))
            }
            1..=4 => ("transactions/batch", json!({ "transactions": [body] })),
            5..=8 => ("transfers", with(self.posting(), json!({ "id": id }))),
            _ => ("transactions", body),
        };
        Request { path, body }
    }

    /// Changes what decides about later requests, without a posting.
    async fn intervene(&mut self, market: &Market) {
        let (path, body) = match self.random.below(8) {
            0 if self.closed_months < 4 => {
                self.closed_months += 1;
                let before = format!("2001-{:02}-01", self.closed_months + 1);
                (
                    "ledgers/usd/close".to_owned(),
                    json!({ "before": before, "time_zone": "UTC" }),
                )
            }
            1 | 2 => {
                let chargeback = self.posted.last().unwrap();
                (
                    format!("transfers/{chargeback}/dispute"),
                    json!({ "dispute": "lost" }),
                )
            }
            _ => {
                let frozen = *self.random.pick(&["debits", "none", "none"]);
                let account = self.random.pick(&ACCOUNTS);
                (
                    format!("accounts/{account}/freeze"),
                    json!({ "frozen": frozen }),
                )
            }
        };
        market.ask("PUT", &path, body).await;
    }
}

/// Removes every obstacle that can be removed.
async fn clear_the_way(market: &Market, posted: &[String]) {
    let ledger = json!({ "id": "later", "asset": "USD", "scale": 2 });
    market.must("POST", "ledgers", ledger).await;
    for account in ACCOUNTS {
        let path = format!("accounts/{account}/freeze");
        market.must("PUT", &path, json!({ "frozen": "none" })).await;
        let funds = [pay("fees", account, "100000.00")];
        market.post(&format!("funds-{account}"), &funds).await;
    }
    for id in posted {
        let reversal = with(step("refund", id), json!({ "reversal": true }));
        market
            .send(&format!("{id}-void"), &[step("void", id)])
            .await;
        market.send(&format!("{id}-back"), &[reversal]).await;
    }
}

#[test]
fn no_request_succeeds_after_a_certain_refusal() {
    run(async {
        let seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
        let market = Market::open().await;
        let client = Unlucky::new(&market).await;
        market
            .post("first", &[pay("ann", "s:books", "20.00")])
            .await;
        let mut dealer = Dealer {
            random: Random::new(seed),
            posted: vec!["first".to_owned()],
            closed_months: 0,
        };
        let (mut refused, mut unknown) = (Vec::new(), Vec::new());
        for number in 0..REQUESTS {
            if dealer.random.percent(15) {
                dealer.intervene(&market).await;
            }
            let id = format!("t{number}");
            let request = dealer.request(&id);
            match client.send(&request).await.as_str() {
                "posted" if request.path == "accounts" => {}
                "posted" => dealer.posted.push(id),
                "unknown" => unknown.push(request),
                code => refused.push((code.to_owned(), request)),
            }
            // An obstacle may be gone only for a moment, so recent attempts also arrive in between.
            if let Some(recent) = refused.rchunks(4).next() {
                let (code, late) = dealer.random.pick(recent);
                assert!(!late.arrive(&market).await, "{code}: {late:?}");
            }
        }
        clear_the_way(&market, &dealer.posted).await;
        for (code, late) in &refused {
            assert!(!late.arrive(&market).await, "{code}: {late:?}");
        }

        // A client that called everything unknown would also pass, and so would a run in which no obstacle ever ends.
        let codes = BTreeSet::from_iter(refused.iter().map(|(code, _)| code.as_str()));
        for code in ["exceeds_credits", "hold_ended", "date_closed", "wrong_kind"] {
            assert!(codes.contains(code), "{codes:?}");
        }
        let mut successes = 0;
        for late in &unknown {
            successes += usize::from(late.arrive(&market).await);
        }
        assert!(successes >= 10, "{successes} of {}", unknown.len());
        market.nodes.end().await;
    });
}

#[test]
fn an_idempotency_key_makes_every_refusal_of_the_ledger_final() {
    run(async {
        let market = Market::open().await;
        let freeze =
            |frozen| market.must("PUT", "accounts/ann/freeze", json!({ "frozen": frozen }));
        freeze("both").await;
        let transfer = with(pay("ann", "bob", "1.00"), json!({ "id": "t" }));
        let batch = json!({ "transfers": [transfer] });
        let plain = market.ask("POST", "transfers", transfer.clone()).await;
        assert_eq!(plain.json()["final"], false);
        let plain = market
            .ask("POST", "transfers/batch", batch.clone())
            .await
            .json();
        assert_eq!([&plain["final"], &plain["results"][0]["final"]], [false; 2]);
        for frozen in ["both", "none"] {
            freeze(frozen).await;
            let key = |key| ("idempotency-key", key);
            let keyed = market
                .ask_with(key("a"), "POST", "transfers", &transfer.to_string())
                .await;
            assert_eq!(keyed.json()["final"], true, "{keyed:?}");
            let keyed = market
                .ask_with(key("b"), "POST", "transfers/batch", &batch.to_string())
                .await
                .json();
            assert_eq!([&keyed["final"], &keyed["results"][0]["final"]], [true; 2]);
            // This refusal has not reached the log.
            let invalid = market.ask_with(key("c"), "POST", "transfers", "{}").await;
            assert_eq!(invalid.json()["final"], false);
        }
        market.nodes.end().await;
    });
}
