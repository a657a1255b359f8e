//! Random books move from one cluster into another, which must then answer as the first one does.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::{Duration, Instant};

use quorate_machine::calendar::parse_time;
use quorate_storage::clock::now_ns;
use quorate_test_support::random::Random;
use quorate_test_support::wait::PATIENCE;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::Cluster;
use crate::cli::program;
use crate::market::{pay, step, with};
use crate::nodes::run;

const REQUESTS: u64 = 360;
/// Each ledger with its scale and its time zone.
const LEDGERS: [(&str, u8, &str); 2] = [("usd", 2, "America/New_York"), ("jpy", 0, "Asia/Tokyo")];
const ACCOUNTS: [&str; 7] = ["bank", "fees", "ann", "bob", "shop", "courier", "till"];
const MONTHS: [&str; 4] = ["2025-01-01", "2025-02-01", "2025-03-01", "2100-01-01"];

/// Writes random books.
struct Author<'c> {
    cluster: &'c Cluster,
    random: Random,
    /// The postings so far.
    postings: Vec<Value>,
}

impl Author<'_> {
    async fn must(&self, method: &str, path: &str, body: Value) {
        let (status, answer) = self.cluster.ask(method, path, &body).await;
        assert!(status < 300, "{path}: {answer}");
    }

    async fn write(&mut self) {
        for (ledger, scale, zone) in LEDGERS {
            self.must(
                "POST",
                "ledgers",
                json!({ "id": ledger, "asset": ledger, "scale": scale, "time_zone": zone }),
            )
            .await;
            for name in ACCOUNTS {
                let terms = match name {
                    "ann" | "bob" => {
                        json!({ "credit_limit_minor": "20000", "metadata": { "name": name } })
                    }
                    "shop" | "courier" => {
                        json!({ "limits": { "debits_must_not_exceed_credits": true } })
                    }
                    "till" => {
                        json!({ "limits": { "credits_must_not_exceed_debits": true }, "code": 7 })
                    }
                    "bank" => json!({ "normal_side": "debit" }),
                    _ => json!({}),
                };
                self.must(
                    "POST",
                    "accounts",
                    with(
                        json!({ "id": format!("{ledger}:{name}"), "ledger": ledger }),
                        terms,
                    ),
                )
                .await;
            }
        }
        for number in 0..REQUESTS {
            let date = self.date();
            let metadata = self
                .random
                .pick(&[
                    json!({}),
                    json!({ "date": date }),
                    json!({ "date": date, "order": "7" }),
                ])
                .clone();
            let postings = if number < 5 || self.random.percent(30) {
                self.new_postings()
            } else {
                self.steps()
            };
            let body =
                json!({ "id": format!("t{number}"), "postings": postings, "metadata": metadata });
            if let (201, mut answer) = self.cluster.ask("POST", "transactions", &body).await {
                self.postings
                    .append(answer["postings"].as_array_mut().unwrap());
            }
            if number > 5 && self.random.percent(12) {
                self.amend().await;
            }
        }
        self.write_disputes().await;
        self.write_cards().await;
        // The old books then have overdrafts, holds beyond a limit, and accounts and days that accept nothing.
        let limited = json!({ "limits": { "debits_must_not_exceed_credits": true } });
        self.must("PATCH", "accounts/usd:bank", limited).await;
        self.must("PATCH", "accounts/usd:ann", json!({ "credit_limit": "0" }))
            .await;
        self.must(
            "PATCH",
            "accounts/jpy:bob",
            json!({ "credit_limit_minor": "5", "closed": true }),
        )
        .await;
        self.must(
            "PUT",
            "accounts/usd:shop/freeze",
            json!({ "frozen": "both" }),
        )
        .await;
        self.cluster
            .run(0, "ledger close usd --before 2025-02-01")
            .await;
    }

    /// Posts a dispute in each state. Random steps reach some of them only with a few seeds.
    async fn write_disputes(&self) {
        let post = async |id: String, posting: Value| {
            self.must(
                "POST",
                "transactions",
                json!({ "id": id, "postings": [posting] }),
            )
            .await;
        };
        for state in ["open", "won", "lost", "withdrawn"] {
            let (paid, taken) = (format!("paid-{state}"), format!("taken-{state}"));
            post(paid.clone(), pay("usd:bank", "usd:fees", "1.00")).await;
            post(
                taken,
                with(step("refund", &paid), json!({ "chargeback": true })),
            )
            .await;
        }
        let withdrawal = json!({ "reversal": true, "force": true, "chargeback": false });
        for (state, fields) in [
            ("won", json!({ "dispute": "won" })),
            ("withdrawn", withdrawal),
        ] {
            let back = with(step("refund", &format!("taken-{state}")), fields);
            post(format!("back-{state}"), back).await;
        }
        self.must(
            "PUT",
            "transfers/taken-lost/dispute",
            json!({ "dispute": "lost" }),
        )
        .await;
    }

    /// Posts each way in which a hold can change and end, followed by the steps that an ended hold accepts.
    async fn write_cards(&self) {
        let adjust = |fields| with(json!({ "kind": "adjust" }), fields);
        let capture = |amount: &str, keep: bool| json!({ "kind": "capture", "amount": amount, "excess": true, "keep": keep });
        let [raise, lapse] = [
            json!({ "change": "2.00", "expires_in": "9d" }),
            json!({ "expires_in": "1ms" }),
        ]
        .map(adjust);
        let cases = [
            (
                "held",
                "7d",
                vec![
                    raise.clone(),
                    adjust(json!({ "amount": "0.70" })),
                    adjust(json!({ "expires_in": "20d" })),
                ],
            ),
            ("voided", "7d", vec![adjust(json!({ "change": "-5.00" }))]),
            (
                "voided",
                "7d",
                vec![raise.clone(), json!({ "kind": "void" })],
            ),
            ("captured", "7d", vec![raise.clone(), capture("3.50", true)]),
            ("expired", "1ms", vec![]),
            ("expired", "7d", vec![raise, lapse.clone()]),
            ("expired", "7d", vec![capture("0.10", true), lapse]),
        ];
        let late = [
            capture("0.20", true),
            adjust(json!({ "change": "-0.10" })),
            with(capture("4.00", false), json!({ "force": true })),
            adjust(json!({ "amount": "0.00" })),
        ];
        let card = json!({ "id": "usd:card", "ledger": "usd", "credit_limit": "50.00" });
        self.must("POST", "accounts", card).await;
        for (number, (status, lasts, timely)) in cases.into_iter().enumerate() {
            let id = format!("card{number}");
            let hold = json!({ "id": id, "kind": "hold", "amount": "spendable", "max_amount": "1.00", "expires_in": lasts });
            self.must(
                "POST",
                "transfers",
                with(pay("usd:card", "usd:fees", "1.00"), hold),
            )
            .await;
            let post = async |name: &str, steps: &[Value]| {
                for (place, step) in steps.iter().enumerate() {
                    let fields = json!({ "id": format!("{id}-{name}{place}"), "of": id });
                    self.must("POST", "transfers", with(step.clone(), fields))
                        .await;
                }
            };
            post("timely", &timely).await;
            self.cluster.await_status(&id, status).await;
            if status != "held" {
                post("late", &late).await;
            }
        }
    }

    fn date(&mut self) -> String {
        format!(
            "2025-0{}-{:02}",
            self.random.between(1, 4),
            self.random.between(1, 28)
        )
    }

    fn parts(&mut self, ledger: &str) -> Value {
        let mut parts = json!({});
        if self.random.percent(70) {
            let share = format!("{}%", self.random.between(1, 20));
            parts["fee"] = json!({ "account": format!("{ledger}:fees"), "share": share, "code": self.random.below(2) });
        }
        if self.random.percent(30) {
            let share = format!("{}%", self.random.between(1, 50));
            parts["splits"] =
                json!([{ "account": format!("{ledger}:courier"), "share": share, "name": "way" }]);
        }
        parts
    }

    fn new_postings(&mut self) -> Vec<Value> {
        let (is_hold, count) = (self.random.percent(40), *self.random.pick(&[1, 1, 1, 2]));
        let posting = |number| {
            let ledger = self.random.pick(&LEDGERS).0;
            let pairs = [
                ["ann", "shop"],
                ["bob", "shop"],
                ["ann", "shop"],
                ["bank", "ann"],
                ["shop", "bank"],
                ["till", "bob"],
                ["bob", "till"],
            ];
            let [debit, credit] = self
                .random
                .pick(&pairs)
                .map(|name| format!("{ledger}:{name}"));
            let minor = self.random.between(20, 2000).to_string();
            let mut posting =
                json!({ "debit_account": debit, "credit_account": credit, "amount_minor": minor });
            posting["code"] = json!(self.random.below(3));
            if self.random.percent(40) {
                posting["name"] = json!(format!("item{number}"));
            }
            if !is_hold {
                return with(posting, self.parts(ledger));
            }
            let expiry = [
                json!({}),
                json!({ "expires_in": "30d" }),
                json!({ "expires_in": "7d" }),
                json!({ "expires_in": "1ms" }),
            ];
            if self.random.percent(15) {
                let most = posting.as_object_mut().unwrap().remove("amount_minor");
                posting = with(
                    posting,
                    json!({ "amount": "spendable", "max_amount_minor": most }),
                );
            }
            with(
                with(posting, json!({ "kind": "hold" })),
                self.random.pick(&expiry).clone(),
            )
        };
        (0..count).map(posting).collect()
    }

    fn recent(&mut self) -> Value {
        self.random
            .pick(&self.postings[self.postings.len().saturating_sub(14)..])
            .clone()
    }

    fn steps(&mut self) -> Vec<Value> {
        (0..*self.random.pick(&[1, 1, 1, 1, 2]))
            .map(|_| self.step())
            .collect()
    }

    fn adjustment(&mut self, of: &str) -> Value {
        let size = self.random.between(1, 900);
        let ways = [
            json!({ "change_minor": size.to_string() }),
            json!({ "change_minor": size.to_string(), "force": true, "expires_in": "9d" }),
            json!({ "change_minor": format!("-{size}") }),
            json!({ "amount_minor": size.to_string(), "code": 5 }),
            json!({ "amount_minor": "0" }),
            json!({ "expires_in": "20d" }),
            json!({ "expires_in": "1ms" }),
        ];
        with(step("adjust", of), self.random.pick(&ways).clone())
    }

    fn step(&mut self) -> Value {
        let mut earlier = self.recent();
        if earlier["kind"] == "adjust" {
            let hold = self
                .postings
                .iter()
                .find(|hold| hold["id"] == earlier["of_id"]);
            earlier = hold.unwrap().clone();
        }
        let (id, ledger) = (
            earlier["id"].as_str().unwrap(),
            earlier["ledger"].as_str().unwrap(),
        );
        let (transaction, number) = id.split_once('/').unwrap_or((id, "1"));
        let alone = format!("{transaction}/{number}");
        let of = self
            .random
            .pick(&[
                transaction.to_owned(),
                format!("{alone}.all"),
                format!("{alone}.all"),
                alone,
            ])
            .clone();
        let mut step = match earlier["kind"].as_str() {
            Some("hold") if self.random.percent(45) => return self.adjustment(&of),
            Some("hold") if self.random.percent(15) => return step("void", &of),
            Some("hold") if self.random.percent(45) => {
                let fields = json!({
                    "amount_minor": self.random.between(20, 2500).to_string(),
                    "excess": true,
                    "keep": self.random.percent(50),
                    "force": self.random.percent(30),
                });
                return with(with(step("capture", &of), fields), self.parts(ledger));
            }
            Some("hold") => with(
                with(
                    step("capture", &of),
                    json!({ "keep": self.random.percent(50) }),
                ),
                self.parts(ledger),
            ),
            Some("refund") => {
                let ways = [
                    json!({ "reversal": false }),
                    json!({ "reversal": true }),
                    json!({ "dispute": "won" }),
                    json!({ "reversal": true, "force": true, "chargeback": false }),
                ];
                with(step("refund", &of), self.random.pick(&ways).clone())
            }
            _ => {
                let ways = [
                    json!({}),
                    json!({ "code": 9 }),
                    json!({ "force": true, "chargeback": false }),
                    json!({ "chargeback": true }),
                    json!({ "chargeback": true, "code": 8 }),
                    json!({ "chargeback": true, "bank_fee": { "account": format!("{ledger}:bank"), "amount_minor": "15" } }),
                ];
                let refund = with(
                    step("refund", &of),
                    json!({ "keep_fee": self.random.percent(30) }),
                );
                with(refund, self.random.pick(&ways).clone())
            }
        };
        if self.random.percent(50) {
            let whole: u64 = earlier["amount"].as_str().unwrap().parse().unwrap();
            step["amount_minor"] = json!(self.random.between(1, whole / 2 + 2).to_string());
        }
        step
    }

    /// Loses a dispute, or changes the metadata of one posting.
    async fn amend(&mut self) {
        let open = self.cluster.ids("transactions?dispute=open").await;
        if let (Some(id), true) = (open.first(), self.random.percent(40)) {
            return self
                .must(
                    "PUT",
                    &format!("transfers/{id}/dispute"),
                    json!({ "dispute": "lost" }),
                )
                .await;
        }
        let id = self.recent()["id"].as_str().unwrap().replace('/', "%2F");
        let metadata = json!({ "date": self.date(), "order": null });
        self.must(
            "PATCH",
            &format!("transfers/{id}"),
            json!({ "metadata": metadata }),
        )
        .await;
    }
}

/// Removes what a move changes: the place in the log, and the metadata that keeps the old times.
fn without_log(mut value: Value) -> Value {
    match &mut value {
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| *item = without_log(item.take())),
        Value::Object(fields) => {
            for name in [
                "index",
                "created_index",
                "created_at",
                "time",
                "seq",
                "balances_after",
            ] {
                fields.remove(name);
            }
            // A digest covers the times of posting, so only its presence stays.
            if let Some(digest) = fields.get_mut("digest") {
                *digest = Value::Bool(digest.is_string());
            }
            if let Some(Value::Object(mut pairs)) = fields.remove("metadata") {
                pairs.retain(|name, _| name != "date" && name != "created_at");
                fields.extend(
                    pairs
                        .into_iter()
                        .map(|(name, value)| (format!("metadata.{name}"), value)),
                );
            }
            fields
                .values_mut()
                .for_each(|field| *field = without_log(field.take()));
        }
        _ => {}
    }
    value
}

/// Returns all postings by their ids, except refusals.
async fn postings(cluster: &Cluster) -> BTreeMap<String, Value> {
    let mut transactions = cluster.rows("transactions?sort=created_at").await;
    transactions.retain(|transaction| transaction["status"] == "posted");
    let postings = transactions
        .iter()
        .flat_map(|transaction| transaction["postings"].as_array().unwrap());
    postings
        .map(|posting| {
            (
                posting["id"].as_str().unwrap().to_owned(),
                without_log(posting.clone()),
            )
        })
        .collect()
}

/// Returns the events of the payment with this `hold`, each with what it has done to that hold.
async fn timeline(cluster: &Cluster, hold: &str) -> Vec<Value> {
    let path = format!("transfers/{}/history?limit=1000", hold.replace('/', "%2F"));
    let effect = |event: &Value| {
        let mut changes = event["changes"].as_array().unwrap().iter();
        let change =
            changes.find(|change| change["id"] == hold && event["kind"] != "transfer_changed")?;
        let after = &change["after"];
        Some(json!([
            event["kind"],
            event["changes"][0]["id"],
            change["before"]["remaining"],
            after["remaining"],
            after["status"]
        ]))
    };
    let events = cluster.get(&path).await;
    Vec::from_iter(events["data"].as_array().unwrap().iter().filter_map(effect))
}

async fn assert_same(source: &Cluster, target: &Cluster) {
    let (originals, mut copies) = (postings(source).await, postings(target).await);
    for (id, mut posting) in originals.clone() {
        let mut copy = copies
            .remove(&id)
            .unwrap_or_else(|| panic!("{id} is missing"));
        let void = format!("{}.expired", id.replace('/', "."));
        if !originals.contains_key(&void) && copies.remove(&void).is_some() {
            let steps = || originals.values().filter(|step| step["of_id"] == id);
            let events = timeline(source, &id).await;
            assert_eq!(events[events.len() - 2][0], "capture", "{id}");
            let stays_expired =
                steps().any(|step| step["kind"] == "adjust" || step["excess"] == true);
            assert_eq!(
                copy["status"],
                if stays_expired { "expired" } else { "voided" }
            );
            assert_eq!(posting["status"], "expired");
            copy["status"] = json!("expired");
        } else if posting["kind"] == "hold" {
            assert_eq!(timeline(source, &id).await, timeline(target, &id).await);
        }
        let [(expiry, was_forced), (new_expiry, is_forced)] =
            [&mut posting, &mut copy].map(|posting| {
                let fields = posting.as_object_mut().unwrap();
                // This field says only that a forced refund is none.
                fields.retain(|name, value| name != "chargeback" || *value == true);
                let expiry = fields
                    .remove("expires_at")
                    .map(|time| parse_time(time.as_str().unwrap()).unwrap());
                (expiry, fields.remove("forced").is_some())
            });
        assert_eq!(posting, copy);
        assert!(is_forced || !was_forced, "{id}");
        let hold = posting["of_id"]
            .as_str()
            .map_or(&posting, |of| &originals[of]);
        // An end that has passed would let the hold expire before its next adjustment.
        if hold["status"] == "held" && expiry.is_none_or(|end_ns| end_ns > now_ns()) {
            let delay = expiry
                .zip(new_expiry)
                .map(|(old, new)| Duration::from_nanos(new.abs_diff(old)));
            assert!(
                delay.map_or(expiry == new_expiry, |delay| delay < PATIENCE),
                "{id}"
            );
        }
    }
    assert_eq!(copies, BTreeMap::new());
    assert_eq!(target.ids("transactions?status=refused").await, [""; 0]);

    let mut reports = vec!["accounts".to_owned()];
    for (ledger, ..) in LEDGERS {
        reports.push(format!("ledgers/{ledger}/close"));
        for [from, to] in [0, 1, 2].map(|month| [MONTHS[month], MONTHS[month + 1]]) {
            reports.push(format!("accounts?ledger={ledger}&by=date&at={to}"));
            reports.push(format!("ledgers/{ledger}/trial-balance?by=date&at={to}"));
            reports.push(format!("ledgers/{ledger}/sums?depth=1&by=date&at={to}"));
            reports.push(format!(
                "ledgers/{ledger}/turnover?by=date&from={from}&to={to}"
            ));
            reports.extend(ACCOUNTS.map(|name| {
                format!("accounts/{ledger}:{name}/statement?limit=1000&by=date&from={from}&to={to}")
            }));
        }
    }
    for path in reports {
        assert_eq!(
            without_log(source.get(&path).await),
            without_log(target.get(&path).await),
            "{path}"
        );
    }
}

/// Starts an import, and kills it once the log of `target` has grown by `entries`.
async fn kill_import(target: &Cluster, books: &TempDir, entries: u64) {
    let index = async || {
        target.get("ledgers").await["index"]
            .as_str()
            .unwrap()
            .parse::<u64>()
            .unwrap()
    };
    let (goal, deadline) = (index().await + entries, Instant::now() + PATIENCE);
    let mut command = program(&target.url);
    command
        .args(["books", "import", "--batch", "3", "--timeout", "100s"])
        .arg(books.path());
    let mut child = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    while index().await < goal && child.try_wait().unwrap().is_none() {
        assert!(Instant::now() < deadline, "the import does not advance");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    child.kill().unwrap();
    assert_eq!(
        child.wait().unwrap().code(),
        None,
        "the import has ended by itself"
    );
}

#[test]
fn random_books_are_the_same_in_a_new_cluster_also_after_kills() {
    run(async {
        let seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
        let (source, books) = (Cluster::new().await, tempfile::tempdir().unwrap());
        Author {
            cluster: &source,
            random: Random::new(seed),
            postings: Vec::new(),
        }
        .write()
        .await;
        source
            .run(0, &format!("books export {}", books.path().display()))
            .await;
        let exported = std::fs::read_to_string(books.path().join("transfers.jsonl")).unwrap();
        for word in [
            "held",
            "expired",
            "void",
            "keep",
            "adjust",
            "excess",
            "split",
            "bank_fee",
            "reversal",
            "open",
            "won",
            "lost",
            "withdrawn",
        ] {
            assert!(
                seed != 1 || exported.contains(&format!("\"{word}\"")),
                "the books have no {word}"
            );
        }

        let target = Cluster::new().await;
        let done = target.import(0, &books, "-o json").await.json();
        assert!(done["forced"].as_u64().unwrap() > 0, "{done}");
        assert_same(&source, &target).await;
        // The times of these books are those of the import, while their metadata has the first ones.
        let (again, third) = (tempfile::tempdir().unwrap(), Cluster::new().await);
        target
            .run(0, &format!("books export {}", again.path().display()))
            .await;
        third.import(0, &again, "").await;
        assert_same(&target, &third).await;
        third.nodes.end().await;
        target.nodes.end().await;

        let target = Cluster::new().await;
        for entries in [3, 25, 20] {
            kill_import(&target, &books, entries).await;
        }
        let done = target.import(0, &books, "-o json").await.json();
        assert!(
            done["exists"] != 0 && done["exists"] != done["transactions"],
            "{done}"
        );
        assert_same(&source, &target).await;
        target.nodes.end().await;
        source.nodes.end().await;
    });
}
