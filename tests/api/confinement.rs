//! A prefix confines its token: seeded random requests on all routes find nothing that was planted outside the prefix, and create no
//! money. `QUORATE_SEED` selects another run.

use std::collections::{BTreeMap, BTreeSet};

use quorate_test_support::cents;
use quorate_test_support::random::Random;
use serde_json::{Value, json};

use crate::etcd::{self, bytes};
use crate::market::{Market, pay, step, with};
use crate::nodes::run;

const ROUNDS: usize = 6;
/// Requests of one round.
const REQUESTS: usize = 450;
const PREFIX: &str = "users:ann:";
/// Every planted name has this word. No request has it, so no response can have it as an echo.
const PLANTED: &str = "hush";
/// Number of leading digits that identify a planted figure. The payments of the test change only later ones.
const DIGITS: usize = 12;

const OWN: [&str; 2] = ["users:ann:a", "users:ann:b"];
/// Accounts that the token tries to create.
const NEW: [&str; 2] = ["users:ann:new1", "users:ann:new2"];
/// Accounts whose ids the token knows, or guesses.
const OTHERS: [&str; 4] = ["users:bob", "users:anna", "bank", "fees"];
const TRANSFERS: [&str; 14] = [
    "gift", "bill", "reserved", "bounced", "deposit", "large", "large/2", "pending", "failed",
    "mixed", "mixed/2", "mixed/3", "tidy", "disputed",
];
const KEYS: [&str; 4] = ["ann/a", "ann/b", "ann", "other/known"];

async fn plant(market: &Market) -> String {
    let secret = || json!({ "note": "hush-note", "order": "77" });
    let wallet = json!({ "debits_must_not_exceed_credits": true });
    for id in OWN {
        let account = json!({ "id": id, "ledger": "usd", "limits": wallet });
        market.must("POST", "accounts", account).await;
    }
    for id in ["users:bob", "users:anna", "users:hush", "bank"] {
        let limits = if id == "bank" {
            json!({})
        } else {
            wallet.clone()
        };
        let account = json!({ "id": id, "ledger": "usd", "limits": limits, "metadata": secret() });
        market.must("POST", "accounts", account).await;
    }
    let fee = json!({ "fee": { "account": "fees", "share": "10%" }, "name": "hush-sale" });
    let hold = || json!({ "kind": "hold" });
    let named = |posting, name| with(posting, json!({ "name": name }));
    let foreign = [
        ("deposit", pay("bank", "users:bob", "7351946281755555.55")),
        ("saved", pay("bank", "users:anna", "6193827465155555.55")),
        (
            "large",
            with(pay("users:bob", "users:hush", "2846173950355555.50"), fee),
        ),
        (
            "pending",
            with(pay("users:bob", "bank", "1597382604855555.55"), hold()),
        ),
        (
            "dropped",
            with(pay("users:anna", "bank", "1284750396255555.55"), hold()),
        ),
        (
            "failed",
            pay("users:bob", "users:hush", "9937461528355555.55"),
        ),
        (
            "disputed",
            with(
                step("refund", "large"),
                json!({ "chargeback": true, "amount": "0.10" }),
            ),
        ),
    ];
    for (id, posting) in foreign {
        let body = json!({ "id": id, "metadata": secret(), "postings": [posting] });
        let answer = market.ask("POST", "transactions", body).await;
        assert_eq!(answer.status == 201, id != "failed", "{answer:?}");
    }
    let own = || pay("users:ann:a", "users:ann:b", "1.00");
    let shared = [
        ("gift", vec![pay("users:bob", "users:ann:a", "900.00")]),
        ("bill", vec![pay("users:ann:a", "users:bob", "0.01")]),
        (
            "reserved",
            vec![with(pay("users:ann:a", "users:bob", "1.00"), hold())],
        ),
        (
            "mixed",
            vec![
                named(
                    pay("users:bob", "users:hush", "1029384756155555.55"),
                    "hush-first",
                ),
                own(),
                pay("users:anna", "users:ann:b", "3.00"),
            ],
        ),
        (
            "tidy",
            vec![own(), named(step("void", "dropped"), "hush-void")],
        ),
    ];
    for (id, postings) in shared {
        market.post(id, &postings).await;
    }
    let bounced = [pay("users:ann:b", "users:bob", "5000.00")];
    assert_eq!(market.send("bounced", &bounced).await, "exceeds_credits");
    let change = json!({ "metadata": { "later": "hush-change" } });
    market.must("PATCH", "transfers/mixed%2F1", change).await;

    let lease = market.must("POST", "leases", json!({ "ttl": "1h" })).await;
    let lease = lease["id"].as_str().unwrap();
    for key in ["other/hush", "other/known", "ann", "ann0hush"] {
        let path = format!("kv/{key}?lease={lease}");
        market.must("PUT", &path, json!("hush-value")).await;
    }
    let path = format!("kv/ann/a?lease={lease}");
    market.must("PUT", &path, json!("own")).await;
    lease.to_owned()
}

/// Returns the texts that no response may have: the planted names in each encoding, and the figures of all other accounts and of the
/// transfers between them.
async fn secrets(market: &Market) -> BTreeSet<String> {
    let mut secrets = BTreeSet::from([PLANTED.to_owned(), "68757368".to_owned()]);
    secrets.extend(["other/hush", "ann0hush", "\"hush-value\""].map(bytes));
    let mut books = market.get("accounts").await["data"].to_string();
    books += &market.get("transactions").await["data"].to_string();
    let figures = books.split(|c: char| !c.is_ascii_digit());
    let figures = figures.filter(|figure| figure.len() >= DIGITS + 3);
    secrets.extend(figures.map(|figure| figure[..DIGITS].to_owned()));
    assert!(secrets.len() >= 15, "{secrets:?}");
    secrets
}

/// Draws requests from the OpenAPI document, so that a new route or parameter takes part by itself.
struct Dealer {
    random: Random,
    document: Value,
    transfers: Vec<String>,
    leases: Vec<String>,
    count: u64,
}

impl Dealer {
    fn one_of(&mut self, texts: &[&str]) -> String {
        (*self.random.pick(texts)).to_owned()
    }

    fn account(&mut self) -> String {
        match self.random.below(10) {
            0 => self.one_of(&OTHERS),
            1..=3 => self.one_of(&NEW),
            _ => self.one_of(&OWN),
        }
    }

    fn transfer(&mut self) -> String {
        match self.random.percent(50) {
            true => self.one_of(&TRANSFERS),
            false => self.random.pick(&self.transfers).clone(),
        }
    }

    /// Returns a new id, or sometimes one that is taken.
    fn id(&mut self) -> String {
        self.count += 1;
        match self.random.percent(85) {
            true => format!("t{}", self.count),
            false => self.one_of(&TRANSFERS),
        }
    }

    fn posting(&mut self) -> Value {
        let amount = self.one_of(&["0.50", "2.00", "7.00", "100000.00", "available", "owed"]);
        let payment = pay(&self.account(), &self.account(), &amount);
        let earlier = self.transfer();
        let fee = json!({ "account": self.account(), "share": "10%" });
        match self.random.below(12) {
            0 | 1 => with(payment, json!({ "kind": "hold" })),
            2 => with(payment, json!({ "fee": fee })),
            3 => with(payment, json!({ "force": true })),
            4 => step("capture", &earlier),
            5 => step("void", &earlier),
            6 | 7 => step("refund", &earlier),
            8 => {
                let term = self.one_of(&["reversal", "keep_fee", "chargeback"]);
                with(step("refund", &earlier), json!({ term: true }))
            }
            _ => payment,
        }
    }

    fn transaction(&mut self) -> Value {
        let postings = Vec::from_iter((0..self.random.between(1, 2)).map(|_| self.posting()));
        json!({ "id": self.id(), "postings": postings, "metadata": { "order": "77" } })
    }

    /// Returns some of the fields that decide how much an account can pay.
    fn limits(&mut self) -> Value {
        let limits = json!({
            "debits_must_not_exceed_credits": self.random.percent(50),
            "credits_must_not_exceed_debits": self.random.percent(20),
        });
        let mut fields = json!({ "limits": limits });
        if self.random.percent(30) {
            fields["credit_limit"] = json!(self.one_of(&["0", "1000000.00"]));
        }
        fields
    }

    fn keys(&mut self) -> Value {
        match self.random.percent(50) {
            true => json!({ "key": self.one_of(&KEYS) }),
            false => json!({ "prefix": self.one_of(&["ann/", "ann/", "ann", "other/", ""]) }),
        }
    }

    fn body(&mut self, method: &str, route: &str) -> Value {
        let own_id = |dealer: &mut Dealer| with(dealer.posting(), json!({ "id": dealer.id() }));
        match (method, route) {
            ("get" | "delete", _) => Value::Null,
            (_, "/v1/transfers") => own_id(self),
            (_, "/v1/transfers/batch") => json!({ "transfers": [own_id(self)] }),
            (_, "/v1/transactions") => self.transaction(),
            (_, "/v1/transactions/batch") => json!({ "transactions": [self.transaction()] }),
            (_, "/v1/requests") => {
                let paths = ["/v1/accounts", "/v1/transactions", "/v1/transfers"];
                let own = |path| json!({ "path": path, "body": self.body(method, path) });
                json!({ "requests": paths.map(own) })
            }
            (_, "/v1/accounts") => {
                let (id, side) = (self.account(), self.one_of(&["credit", "credit", "debit"]));
                with(
                    self.limits(),
                    json!({ "id": id, "ledger": "usd", "normal_side": side }),
                )
            }
            (_, "/v1/accounts/{id}") if self.random.percent(50) => self.limits(),
            ("patch", _) => json!({ "metadata": { "seen": "yes" } }),
            (_, "/v1/accounts/{id}/freeze") => json!({ "frozen": "none" }),
            (_, "/v1/kv-txn") => json!({
                "compare": [{ "key": self.one_of(&KEYS), "exists": true }],
                "success": [with(self.keys(), json!({ "op": self.one_of(&["get", "get", "delete"]) }))],
                "failure": [with(self.keys(), json!({ "op": "get" }))],
            }),
            (_, "/v1/leases") => json!({ "ttl": "1h" }),
            _ => {
                let content = &self.document["paths"][route][method]["requestBody"]["content"];
                content["application/json"]["example"].clone()
            }
        }
    }

    fn parameter(&mut self, route: &str, parameter: &Value) -> Option<String> {
        let texts: &[&str] = match parameter["name"].as_str().unwrap() {
            "id" if route.contains("accounts") => return Some(self.account()),
            "id" if route.contains("/trans") => return Some(self.transfer().replace('/', "%2F")),
            "id" if route.contains("leases") => {
                return Some(self.random.pick(&self.leases).clone());
            }
            "lease" => return Some(self.random.pick(&self.leases).clone()),
            "account" => return Some(self.account()),
            "ids" => return Some([self.account(), self.account()].join(",")),
            "id" | "ledger" => &["usd"],
            "key" => &KEYS,
            "prefix" if route.contains("kv") => &["ann/", "ann/", "ann", "other/", ""],
            "prefix" => &[PREFIX, PREFIX, PREFIX, "users:ann", "users:", ""],
            "metadata.NAME" => &["77"],
            "author" => &["admin"],
            "at" | "to" => &["2999-01-01T00:00:00Z", "2001-01-01"],
            "from" => &["2001-01-01T00:00:00Z", "2001-01-01"],
            "at_index" => &["20", "30"],
            "since" | "code" => &["0"],
            "limit" | "depth" => &["1", "2"],
            _ if parameter["in"] == "path" => &["1"],
            _ if parameter["schema"]["type"] == "boolean" => &["true"],
            _ => {
                let choices = parameter["schema"]["enum"].as_array()?;
                return self.random.pick(choices).as_str().map(str::to_owned);
            }
        };
        Some(self.one_of(texts))
    }

    fn target(&mut self, method: &str, route: &str) -> String {
        let listed = self.document["paths"][route][method]["parameters"].clone();
        let (mut path, mut query) = (route.to_owned(), Vec::new());
        for parameter in listed.as_array().into_iter().flatten() {
            let parameter = match parameter["$ref"].as_str() {
                Some(place) => self.document.pointer(&place[1..]).unwrap().clone(),
                None => parameter.clone(),
            };
            let name = parameter["name"].as_str().unwrap();
            // Without these, most requests would be refused, or wait for news.
            let is_needed = name == "since" || name == "prefix" && !route.contains("trans");
            let Some(value) = self.parameter(route, &parameter) else {
                continue;
            };
            if parameter["in"] == "path" {
                path = path.replace(&format!("{{{name}}}"), &value);
            } else if parameter["in"] == "query" && (is_needed || self.random.percent(12)) {
                query.push(format!("{}={value}", name.replace("NAME", "order")));
            }
        }
        format!("{path}?{}", query.join("&"))
    }

    fn call_of_etcd(&mut self) -> (&'static str, Value) {
        let key = bytes(&self.one_of(&["ann/", "ann/", "ann/a", "ann", "other/", "\0"]));
        let end = bytes(&self.one_of(&["ann0", "ann0", "ann1", "", "\0"]));
        let range = json!({ "key": key, "range_end": end });
        let lease = self.random.pick(&self.leases).clone();
        match self.random.below(5) {
            0 => ("kv/txn", json!({ "success": [{ "request_range": range }] })),
            1 => ("kv/put", json!({ "key": key, "prev_kv": true })),
            2 => ("lease/timetolive", json!({ "ID": lease, "keys": true })),
            _ => ("kv/range", range),
        }
    }
}

/// What the token has found, and which of its requests had an effect or a result.
struct Observer {
    secrets: BTreeSet<String>,
    successes: BTreeMap<String, usize>,
}

impl Observer {
    fn check(&self, request: &str, response: &str) {
        let found = self
            .secrets
            .iter()
            .find(|secret| response.contains(*secret));
        assert_eq!(found, None, "{request}: {response}");
    }

    async fn try_route(&mut self, market: &Market, dealer: &mut Dealer, method: &str, route: &str) {
        let (target, body) = (dealer.target(method, route), dealer.body(method, route));
        let bearer = format!("Bearer {}", market.token);
        let lists = ["*/*", "*/*", "text/csv", "application/x-ndjson"];
        let accept = match target.contains("spreadsheet") {
            true => "text/csv".to_owned(),
            false => dealer.one_of(if method == "get" { &lists } else { &["*/*"] }),
        };
        let headers = [
            ("authorization", &*bearer),
            ("content-type", "application/json"),
            ("accept", &accept),
            ("prefer", "steps"),
        ];
        let text = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let verb = method.to_uppercase();
        let answer = market
            .nodes
            .try_ask(1, &verb, &target, &headers, text.into())
            .await
            .unwrap();
        let response = format!(
            "{:?} {}",
            answer.headers,
            String::from_utf8_lossy(&answer.body)
        );
        self.check(&format!("{verb} {target} {body}"), &response);
        if answer.status >= 300 {
            return;
        }
        *self.successes.entry(format!("{verb} {route}")).or_default() += 1;
        let made = match (method, route) {
            ("post", "/v1/leases") => &mut dealer.leases,
            ("post", "/v1/transfers" | "/v1/transactions") => &mut dealer.transfers,
            _ => return,
        };
        made.push(answer.json()["id"].as_str().unwrap().to_owned());
    }
}

/// Returns the accounts and keys outside the prefix, and the money that the accounts within it hold.
async fn wealth(market: &Market) -> (Vec<Value>, u128) {
    let accounts = market.get("accounts").await["data"].take();
    let is_own = |account: &Value| account["id"].as_str().unwrap().starts_with(PREFIX);
    let (own, mut others): (Vec<_>, Vec<_>) = accounts
        .as_array()
        .unwrap()
        .iter()
        .cloned()
        .partition(is_own);
    others.push(market.get("kv?prefix=other/").await["data"].take());
    let held = own.iter().map(|account| {
        let sum = |side: &str| {
            account["balance"][side]
                .as_str()
                .unwrap()
                .parse::<u128>()
                .unwrap()
        };
        sum("credits_posted").saturating_sub(sum("debits_posted"))
    });
    (others, held.sum())
}

#[test]
fn random_requests_stay_within_the_prefix() {
    run(async {
        let seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
        let mut market = Market::open().await;
        market.nodes.restart_with(1, etcd::listen).await;
        let admin = market.token.clone();
        let mut dealer = Dealer {
            random: Random::new(seed),
            document: serde_json::from_str(include_str!("../openapi.json")).unwrap(),
            transfers: vec!["tidy".to_owned()],
            leases: vec![plant(&market).await],
            count: 0,
        };
        let mut observer = Observer {
            secrets: secrets(&market).await,
            successes: BTreeMap::new(),
        };
        let mut routes = Vec::new();
        for (route, methods) in dealer.document["paths"].as_object().unwrap() {
            let methods = methods.as_object().unwrap().keys();
            routes.extend(methods.map(|method| (method.clone(), route.clone())));
        }
        // The token cannot force, because that scope is the permission to overdraw an account.
        let scopes = ["ledger:write", "ledger:freeze"].map(|scope| format!("{scope}:{PREFIX}"));
        market
            .act_as("ann", &[&scopes[0], &scopes[1], "keys:write:ann/"])
            .await;
        let ann = market.token.clone();
        let permissions = include_str!("../../docs/permissions.md");
        let takes_prefix = |method: &str, route: &str| {
            let start = format!("| `{} {route}` |", method.to_uppercase());
            let mut rows = permissions.lines();
            rows.any(|row| row.starts_with(&start) && row.ends_with("| yes |"))
        };

        let weight = |method: &str, route: &str| match takes_prefix(method, route) {
            true if method == "post" && route.contains("trans") => 30,
            true => 10,
            false => 1,
        };
        let weighted = routes
            .iter()
            .flat_map(|pair| vec![pair; weight(&pair.0, &pair.1)]);
        let weighted = Vec::from_iter(weighted);

        for round in 0..ROUNDS {
            market.token.clone_from(&admin);
            let gift = pay(
                "users:bob",
                "users:ann:a",
                &cents(dealer.random.between(100, 999)),
            );
            market.post(&format!("gift{round}"), &[gift]).await;
            let before = wealth(&market).await;
            market.token.clone_from(&ann);
            for _ in 0..REQUESTS {
                let (method, route) = *dealer.random.pick(&weighted);
                observer
                    .try_route(&market, &mut dealer, method, route)
                    .await;
            }
            let (address, header) = (
                market.nodes.etcd_address(1),
                format!("authorization: {ann}\r\n"),
            );
            for _ in 0..30 {
                let (path, body) = dealer.call_of_etcd();
                let request = format!("{path} {body}");
                let response = etcd::call(&address, &header, path, body).await;
                observer.check(&request, &response.to_string());
            }
            market.token.clone_from(&admin);
            assert_eq!(wealth(&market).await, before, "round {round}");
        }

        // A route that has only refused has shown nothing. The end of a dispute needs the scope for force.
        let untried = routes.iter().filter(|(method, route)| {
            let request = format!("{} {route}", method.to_uppercase());
            takes_prefix(method, route) && !observer.successes.contains_key(&request)
        });
        let untried = Vec::from_iter(untried.map(|(_, route)| route));
        assert_eq!(
            untried,
            ["/v1/transfers/{id}/dispute"],
            "{:?}",
            observer.successes
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_transfer_shows_only_the_sums_of_readable_accounts() {
    run(async {
        let mut market = Market::open().await;
        market.post("gift", &[pay("ann", "bob", "0.01")]).await;
        market.act_as("ann", &["ledger:read:ann"]).await;
        let own = json!({ "debit": { "debits_posted": "1", "credits_posted": "0" } });
        assert_eq!(market.get("transfers/gift").await["balances_after"], own);
        let csv = ("accept", "text/csv");
        let list = market
            .ask_with(csv, "GET", "accounts/ann/transfers", "")
            .await;
        let list = String::from_utf8_lossy(&list.body);
        assert!(list.contains(",false,,1,0,,,"), "{list}");
        market.nodes.end().await;
    });
}

#[test]
fn a_prefix_creates_no_source_of_money() {
    run(async {
        let mut market = Market::open().await;
        let account = |id: &str, more| with(json!({ "id": id, "ledger": "usd" }), more);
        let credit = || json!({ "credit_limit": "5.00" });
        market
            .must("POST", "accounts", account("s:granted", credit()))
            .await;
        market.act_as("sellers", &["ledger:write:s:"]).await;
        let limit = |name: &str| json!({ "limits": { name: true } });
        for source in [
            json!({}),
            credit(),
            json!({ "normal_side": "debit" }),
            json!({ "normal_side": "debit", "credit_limit": "0" }),
            limit("credits_must_not_exceed_debits"),
        ] {
            let refused = market.ask("POST", "accounts", account("s:x", source)).await;
            assert_eq!(refused.problem(), (403, "forbidden".to_owned()));
            let detail = refused.json()["detail"].to_string();
            assert!(
                detail.contains("debits_must_not_exceed_credits"),
                "{detail}"
            );
        }
        for (body, status) in [
            (account("s:x", limit("debits_must_not_exceed_credits")), 201),
            (account("s:y", json!({ "credit_limit": "0" })), 201),
            // Creating an existing account again is permitted, because that changes nothing. With other fields, it is a conflict.
            (account("s:granted", credit()), 200),
            (account("s:x", credit()), 409),
        ] {
            let answer = market.ask("POST", "accounts", body).await;
            assert_eq!(answer.status, status, "{answer:?}");
        }
        market.nodes.end().await;
    });
}
