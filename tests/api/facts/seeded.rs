//! Seeded random changes by three tokens. `QUORATE_FACT_SEED` selects another run.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::time::Duration;

use quorate::program::Config;
use quorate_machine::position::Epoch;
use quorate_test_support::cents;
use quorate_test_support::cluster::{Cluster, said};
use quorate_test_support::http::Connection;
use quorate_test_support::random::Random;
use serde_json::{Value, json};

use super::replay::{Books, as_read};
use crate::market::{pay, step, with};
use crate::nodes::{Nodes, run};
use crate::permissions::{ask, create};

const REQUESTS: u64 = 260;
/// The books are read after every so many requests.
const READ_EVERY: u64 = 5;
const AUTHORS: [&str; 3] = ["admin", "desk", "shop"];

fn configure(config: &mut Config) {
    config.require_tokens = true;
    config.raft.truncation_every = Duration::from_secs(1);
}

fn index_of(text: &Value) -> u64 {
    let index = text.as_str().unwrap().split('.').next();
    index.unwrap().parse().unwrap()
}

fn rows(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().unwrap().iter()
}

/// Draws requests. Many are refused, because they take no notice of freezes, limits and ended holds.
struct Dealer {
    random: Random,
    accounts: Vec<String>,
    /// The ids of the accepted postings, by their kind.
    postings: BTreeMap<String, Vec<String>>,
    closed_months: u64,
}

impl Dealer {
    fn recent(&mut self, kinds: &[&str]) -> String {
        let ids = self.postings.get(*self.random.pick(kinds));
        let recent = ids.and_then(|ids| ids.rchunks(3).next());
        recent.map_or_else(|| "none".into(), |ids| self.random.pick(ids).clone())
    }

    fn metadata(&mut self) -> Value {
        let value = json!(self.random.below(4).to_string());
        let date = json!(format!("2001-12-{:02}", self.random.between(1, 28)));
        let pairs = [("a", value.clone()), ("b", value), ("date", date)];
        let (name, value) = self.random.pick(&pairs).clone();
        json!({ name: value })
    }

    fn posting(&mut self) -> Value {
        let [debit, credit] = [(); 2].map(|()| self.random.pick(&self.accounts).clone());
        let payment = pay(&debit, &credit, &self.random.between(50, 900).to_string());
        let fee = json!({ "fee": { "account": "a0", "share": "10%" }, "name": "sale" });
        let part = json!({ "amount": cents(self.random.between(1, 40)) });
        let hold = self.recent(&["hold"]);
        let refund = step("refund", &self.recent(&["transfer", "capture"]));
        let reversal = step("refund", &self.recent(&["chargeback"]));
        match self.random.below(17) {
            0 => payment,
            1 => with(payment, fee),
            2 | 3 => with(payment, json!({ "kind": "hold" })),
            4 => with(payment, json!({ "kind": "hold", "expires_in": "300ms" })),
            5..8 => with(step("capture", &hold), with(part, json!({ "keep": true }))),
            8 => with(step("capture", &hold), part),
            9 => step("capture", &hold),
            10 => step("void", &hold),
            11 => with(refund, part),
            12 | 13 => with(refund, json!({ "chargeback": true, "keep_fee": true })),
            14 => with(reversal, json!({ "dispute": "won" })),
            15 => with(
                reversal,
                json!({ "reversal": true, "force": true, "chargeback": false }),
            ),
            _ => with(
                reversal,
                with(part, json!({ "reversal": true, "chargeback": false })),
            ),
        }
    }

    fn draw(&mut self, number: u64) -> (&'static str, String, Value) {
        let account = format!("accounts/{}", self.random.pick(&self.accounts));
        let transfer = |id: String| format!("transfers/{}", id.replace('/', "%2F"));
        let (metadata, limit) = (self.metadata(), self.random.between(20, 90) * 100);
        let limit = limit.to_string();
        let removal = json!({ "metadata": { "a": null }, "closed": false });
        match self.random.below(26) {
            0 => {
                let id = format!("a{number}");
                let account = json!({ "id": id, "ledger": "usd", "code": number, "metadata": metadata, "credit_limit": cents(limit) });
                self.accounts.push(id);
                ("POST", "accounts".into(), account)
            }
            1 => ("PATCH", account, json!({ "credit_limit": cents(limit) })),
            2 => (
                "PATCH",
                account,
                json!({ "credit_limit": cents(limit), "metadata": metadata }),
            ),
            3 => (
                "PATCH",
                account,
                json!({ "closed": self.random.percent(40) }),
            ),
            4 => ("PATCH", account, removal),
            5 | 6 => {
                let frozen = *self
                    .random
                    .pick(&["debits", "both", "none", "none", "none", "none"]);
                ("PUT", account + "/freeze", json!({ "frozen": frozen }))
            }
            7..10 => {
                let id = self.recent(&["transfer", "hold", "capture", "refund"]);
                ("PATCH", transfer(id), json!({ "metadata": metadata }))
            }
            10 => {
                let path = transfer(self.recent(&["chargeback"])) + "/dispute";
                ("PUT", path, json!({ "dispute": "lost" }))
            }
            11 if self.closed_months < 3 => {
                self.closed_months += 1;
                let before = format!("2001-{:02}-01", self.closed_months);
                let close = json!({ "before": before, "time_zone": "Asia/Tokyo" });
                ("PUT", "ledgers/usd/close".into(), close)
            }
            _ => {
                let count = *self.random.pick(&[1, 1, 1, 1, 2]);
                let postings = Vec::from_iter((0..count).map(|_| self.posting()));
                let body = json!({ "id": format!("t{number}"), "metadata": metadata, "postings": postings });
                ("POST", "transactions".into(), body)
            }
        }
    }

    fn learn(&mut self, response: &Value) {
        for posting in response["postings"].as_array().into_iter().flatten() {
            let kind = if posting["chargeback"] == true {
                "chargeback"
            } else {
                posting["kind"].as_str().unwrap_or("transfer")
            };
            let id = posting["id"].as_str().unwrap().to_owned();
            self.postings.entry(kind.to_owned()).or_default().push(id);
        }
    }
}

/// Returns one request for each kind of change. Which random steps succeed depends on the moments at which holds expire.
fn each_kind_of_change() -> Vec<(&'static str, String, Value)> {
    let payment = pay("a0x", "a1x", "100");
    let hold = with(payment.clone(), json!({ "kind": "hold" }));
    let refund = |of: &str, fields: Value| with(step("refund", of), fields);
    let withdrawal = json!({ "reversal": true, "force": true, "chargeback": false });
    let chargeback = json!({ "chargeback": true, "amount": "0.10" });
    let part = json!({ "amount": "0.10", "keep": true });
    let postings = [
        ("x1", hold.clone()),
        ("x2", with(step("capture", "x1"), part)),
        (
            "x3",
            with(step("capture", "x1"), json!({ "amount": "0.20" })),
        ),
        ("x4", hold.clone()),
        ("x5", step("void", "x4")),
        ("x6", with(hold, json!({ "expires_in": "1ms" }))),
        ("x7", payment),
        ("x8", refund("x7", chargeback.clone())),
        ("x9", refund("x8", json!({ "dispute": "won" }))),
        ("x10", refund("x7", chargeback.clone())),
        ("x11", refund("x10", withdrawal)),
        ("x12", refund("x7", chargeback)),
    ];
    let mut requests = Vec::new();
    for id in ["a0x", "a1x"] {
        let account = json!({ "id": id, "ledger": "usd", "credit_limit": "90.00" });
        requests.push(("POST", "accounts", account));
    }
    for (id, posting) in postings {
        requests.push(("POST", "transfers", with(posting, json!({ "id": id }))));
    }
    let change = json!({ "credit_limit": "0.01", "closed": true, "metadata": { "a": "1" } });
    requests.extend([
        ("PUT", "transfers/x12/dispute", json!({ "dispute": "lost" })),
        ("PATCH", "transfers/x7", json!({ "metadata": { "a": "1" } })),
        ("PUT", "accounts/a0x/freeze", json!({ "frozen": "both" })),
        ("PUT", "accounts/a0x/freeze", json!({ "frozen": "none" })),
        ("PATCH", "accounts/a0x", change),
    ]);
    let owned = |(method, path, body): (_, &str, _)| (method, path.to_owned(), body);
    requests.into_iter().map(owned).collect()
}

struct Run {
    nodes: Nodes,
    tokens: Vec<String>,
    /// The author of the entries up to each log index.
    authors: BTreeMap<u64, &'static str>,
    /// The lists of all accounts and of all transactions, by their log indexes.
    accounts: BTreeMap<u64, Value>,
    transactions: BTreeMap<u64, Value>,
}

impl Run {
    async fn start() -> Run {
        let nodes = Nodes::formed_with(3, configure).await;
        let mut tokens = vec![create(&nodes, None, AUTHORS[0], &["admin"]).await];
        for name in &AUTHORS[1..] {
            tokens.push(create(&nodes, Some(&tokens[0]), name, &["admin"]).await);
        }
        let [accounts, transactions] = Default::default();
        Run {
            nodes,
            tokens,
            authors: BTreeMap::new(),
            accounts,
            transactions,
        }
    }

    async fn get(&self, node: u64, path: &str) -> Value {
        let bearer = format!("Bearer {}", self.tokens[0]);
        let headers = [("authorization", &*bearer), ("prefer", "closes")];
        let target = format!("/v1/{path}");
        let answer = self.nodes.ask(node, "GET", &target, &headers, "").await;
        assert_eq!(answer.status, 200, "{path}: {answer:?}");
        answer.json()
    }

    async fn send(&mut self, author: usize, (method, path, body): (&str, String, Value)) -> Value {
        let (token, target) = (Some(&*self.tokens[author]), format!("/v1/{path}"));
        let answer = ask(&self.nodes, 1, token, method, &target, body).await;
        assert!(answer.status < 500, "{path}: {answer:?}");
        let index = index_of(&self.get(1, "ledgers").await["index"]);
        self.authors.entry(index).or_insert(AUTHORS[author]);
        answer.json()
    }

    async fn read_books(&mut self) {
        let accounts = self.get(1, "accounts?limit=1000").await;
        self.accounts.insert(index_of(&accounts["index"]), accounts);
        let list = self.get(1, "transactions?limit=1000").await;
        assert_eq!(list["has_more"], false);
        self.transactions.insert(index_of(&list["index"]), list);
    }

    async fn write(&mut self, seed: u64) {
        let post = |path: &str, body| ("POST", path.to_owned(), body);
        self.send(0, post("cluster/upgrade", json!({}))).await;
        let usd = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        let [yen, euro] = ["jpy", "eur"].map(|id| with(usd.clone(), json!({ "id": id })));
        let zone = json!({ "time_zone": "Europe/Berlin" });
        for ledger in [usd, yen, with(euro, zone.clone())] {
            self.send(1, post("ledgers", ledger)).await;
        }
        self.send(2, ("PUT", "ledgers/jpy/time-zone".into(), zone))
            .await;
        let accounts = Vec::from_iter((0..4).map(|number| format!("a{number}")));
        for id in &accounts {
            let limits = json!({ "debits_must_not_exceed_credits": id == "a3" });
            let account = json!({ "id": id, "ledger": "usd", "limits": limits });
            self.send(2, post("accounts", account)).await;
        }
        let mut dealer = Dealer {
            random: Random::new(seed),
            accounts,
            postings: BTreeMap::new(),
            closed_months: 0,
        };
        for number in 10..10 + REQUESTS {
            let author = *dealer.random.pick(&[0, 1, 2]);
            let request = dealer.draw(number);
            dealer.learn(&self.send(author, request).await);
            if number % READ_EVERY == 0 {
                self.read_books().await;
            }
        }
        for request in each_kind_of_change() {
            self.send(1, request).await;
        }
        let have_expired = || async {
            let held = self.get(1, "transfers?status=held&limit=1000").await;
            rows(&held["data"]).all(|hold| hold.get("expires_at").is_none())
        };
        self.nodes.wait_for(have_expired).await;
        self.read_books().await;
    }

    async fn facts(&self, node: u64) -> Vec<Value> {
        let mut feed = Feed::default();
        while let Some(path) = feed.next_path() {
            feed.add(self.get(node, &path).await);
        }
        feed.facts
    }

    /// Compares the rebuilt books with each read.
    async fn check_replay(&self, facts: &[Value]) {
        let (mut books, mut unread) = (Books::default(), facts.iter().peekable());
        let indexes = BTreeSet::from_iter(self.accounts.keys().chain(self.transactions.keys()));
        for index in indexes {
            while let Some(fact) = unread.next_if(|fact| index_of(&fact["id"]) <= *index) {
                books.apply(fact);
                let (_, sender) = self.authors.range(index_of(&fact["id"])..).next().unzip();
                let author = sender.copied().filter(|_| fact["kind"] != "expired");
                assert_eq!(fact["author"].as_str(), author, "{fact}");
                assert_eq!(fact.get("unknown"), None, "{fact}");
            }
            if let Some(page) = self.accounts.get(index) {
                assert_eq!(books.accounts(), as_read(rows(&page["data"])), "at {index}");
            }
            if let Some(page) = self.transactions.get(index) {
                let accepted = rows(&page["data"]).filter(|row| row["status"] != "refused");
                let read = as_read(accepted.flat_map(|row| rows(&row["postings"])));
                let rebuilt = books.transfers();
                assert!(rebuilt.keys().eq(read.keys()), "at {index}");
                for (id, transfer) in read {
                    assert_eq!(rebuilt[&id], transfer, "{id} at {index}");
                }
            }
        }
        assert_eq!(unread.next(), None);
        assert!(facts.is_sorted_by_key(|fact| fact["time"].as_str()));
        for id in ["usd", "jpy", "eur"] {
            let close = self.get(1, &format!("ledgers/{id}/close")).await;
            let ledger = Value::from(books.ledger(id).clone());
            assert_eq!(ledger["closed_before"], close["before"]);
            assert_eq!(ledger["time_zone"], close["time_zone"]);
        }
    }

    /// Checks that the history of `object` has the facts about these `ids`, in pages of both orders.
    async fn check_history(&self, object: &str, ids: &[&Value], facts: &[Value]) {
        let is_own = |fact: &&Value| ids.contains(&&fact["changes"][0]["id"]);
        let mut expected = Vec::from_iter(facts.iter().filter(is_own).cloned());
        for sort in ["time&limit=3", "-time&limit=2"] {
            let path = format!("{object}/history?sort={sort}");
            let (mut found, mut page) = (Vec::new(), self.get(1, &path).await);
            found.extend(rows(&page["data"]).cloned());
            while let Some(cursor) = page["next_cursor"].as_str() {
                page = self.get(1, &format!("{path}&cursor={cursor}")).await;
                found.extend(rows(&page["data"]).cloned());
            }
            assert_eq!(found, expected, "{path}");
            expected.reverse();
        }
    }

    async fn check_histories(&self, facts: &[Value]) {
        let mut checked = BTreeSet::new();
        for fact in facts {
            let id = &fact["changes"][0]["id"];
            if fact["kind"] == "account" {
                let object = format!("accounts/{}", id.as_str().unwrap());
                self.check_history(&object, &[id], facts).await;
            } else if fact["changes"][0]["object"] == "transfer"
                && !checked.contains(&id.to_string())
            {
                let object = format!("transfers/{}", id.as_str().unwrap().replace('/', "%2F"));
                let steps = self.get(1, &format!("{object}/steps?limit=1000")).await;
                let ids = Vec::from_iter(rows(&steps["data"]).map(|step| &step["id"]));
                self.check_history(&object, &ids, facts).await;
                checked.extend(ids.iter().map(ToString::to_string));
            }
        }
    }

    async fn archive(&mut self) {
        let last = index_of(&self.get(1, "ledgers").await["index"]);
        self.send(0, ("PUT", "history".into(), json!({ "age": "1s" })))
            .await;
        for node in 1..=3 {
            let is_archived = || async {
                let retention = self.get(node, "history?consistency=follower").await;
                retention["closed_index"].is_string()
                    && index_of(&retention["closed_index"]) >= last
            };
            self.nodes.wait_for(is_archived).await;
        }
    }

    /// Restores a backup as a new cluster, and returns its facts.
    async fn restored_facts(&self) -> Vec<Value> {
        let token = Some(&*self.tokens[0]);
        let backup = ask(&self.nodes, 1, token, "GET", "/v1/backup", Value::Null).await;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, backup.body).unwrap();
        let mut cluster = Cluster::empty();
        let mut restore = Command::new(env!("CARGO_BIN_EXE_quorate"));
        restore
            .args(["restore", "--tokens", "keep"])
            .arg(file.path());
        restore.args(["--member", &cluster.member(1), "--data-dir"]);
        let output = restore.arg(cluster.data_dir(1)).output().unwrap();
        assert!(output.status.success(), "{}", said(&output));
        cluster.join(1);
        cluster.wait_ready(1);
        let mut connection = Connection::open(cluster.addr(1)).unwrap();
        let mut feed = Feed::default();
        while let Some(path) = feed.next_path() {
            let headers = format!(
                "prefer: closes\r\nauthorization: Bearer {}\r\n",
                self.tokens[0]
            );
            let sent = connection.send_with("GET", &format!("/v1/{path}"), &headers, b"");
            feed.add(sent.and_then(|()| connection.receive()).unwrap().json());
        }
        feed.facts
    }
}

/// The events of all pages of the feed, in the form of a history.
#[derive(Default)]
struct Feed {
    facts: Vec<Value>,
    since: Option<String>,
    is_complete: bool,
}

impl Feed {
    fn next_path(&self) -> Option<String> {
        let since = self.since.as_deref().unwrap_or("0");
        (!self.is_complete).then(|| format!("feed?since={since}"))
    }

    fn add(&mut self, mut page: Value) {
        for event in page["events"].as_array_mut().unwrap() {
            let fields = event.as_object_mut().unwrap();
            fields.remove("data").unwrap();
            let kind = fields.remove("event").unwrap();
            fields.insert("kind".into(), kind);
            // After a restore, the id begins with the epoch.
            fields["id"] = Epoch::split(fields["id"].as_str().unwrap()).1.into();
            self.facts.push(event.take());
        }
        self.since = page["since"].as_str().map(str::to_owned);
        self.is_complete = page["has_more"] == false;
    }
}

/// A run proves nothing about the changes that it never makes.
fn assert_variety(facts: &[Value]) {
    let mut seen = BTreeSet::new();
    for change in facts.iter().flat_map(|fact| rows(&fact["changes"])) {
        for (name, value) in change["after"].as_object().unwrap() {
            if change.get("before").is_some() {
                let name = format!("{}.{name}", change["object"].as_str().unwrap());
                seen.insert(format!("{name}={}", value.as_str().unwrap_or_default()));
                seen.insert(name);
            }
        }
    }
    let wanted = "ledger.time_zone ledger.closed_before account.credit_limit account.closed account.metadata account.frozen=none \
        transfer.metadata transfer.status=captured transfer.status=voided transfer.status=expired transfer.dispute=won \
        transfer.dispute=lost transfer.dispute=withdrawn";
    let missing = Vec::from_iter(wanted.split(' ').filter(|name| !seen.contains(*name)));
    assert!(missing.is_empty(), "the run has no {missing:?}");
}

#[test]
fn the_facts_alone_rebuild_the_books_and_never_change() {
    run(async {
        let seed = std::env::var("QUORATE_FACT_SEED").ok();
        let mut run = Run::start().await;
        run.write(seed.as_ref().map_or(1, |seed| seed.parse().unwrap()))
            .await;
        let facts = run.facts(1).await;
        if seed.is_none() {
            assert_variety(&facts);
        }
        run.check_replay(&facts).await;
        run.check_histories(&facts).await;
        for node in [2, 3] {
            assert_eq!(run.facts(node).await, facts, "node {node}");
        }
        run.nodes.restart_with(3, configure).await;
        assert_eq!(run.facts(3).await, facts, "after a restart");
        run.archive().await;
        for node in 1..=3 {
            assert_eq!(run.facts(node).await, facts, "node {node} after archiving");
        }
        run.check_histories(&facts).await;
        assert_eq!(run.restored_facts().await, facts, "after a restore");
        run.nodes.end().await;
    });
}
