//! The four laws of payments, for seeded random requests against a node in a process of its own.
//!
//! The node has two *worlds* with the same ledgers and accounts. One gets each step as a request of its own. The other one gets the
//! same steps together: in a transaction, in a batch, or at the same time.
//!
//! `QUORATE_LAW_OPERATIONS` and `QUORATE_LAW_SEED` change the size and the seed of the run with all laws. `QUORATE_BIN` selects another
//! program.

mod closes;
mod draw;
mod node;
mod steps;

use std::collections::BTreeMap;
use std::{env, thread};

use quorate_test_support::http::Response;
use quorate_test_support::random::Random;
use serde_json::{Value, json};

use self::draw::{Dealer, Step};
use self::node::{Node, World, postings_of};

/// Number of closes in a run, however long it is.
const CLOSES: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Law {
    Order,
    RefundPaysPayer,
    NothingSkippedSilently,
    CloseChangesNoFigure,
}

struct Run {
    node: Node,
    dealer: Dealer,
    laws: &'static [Law],
    /// The month of the next close, from 1.
    month: usize,
    ids: usize,
    /// How often each outcome was seen. A law holds trivially for requests that never meet its case.
    seen: BTreeMap<String, usize>,
}

/// A request that was sent on its own, with its response.
struct Single {
    step: Step,
    response: Response,
}

impl Single {
    fn is_posted(&self) -> bool {
        self.response.status < 300
    }
}

/// Returns what `postings` have moved, in a form that is equal in both worlds.
fn movements(postings: &[Value]) -> Vec<String> {
    let describe = |posting: &Value| {
        let account = |side: &str| posting[side].as_str().unwrap().split_once(':').unwrap().1;
        let [debit, credit] = ["debit_account", "credit_account"].map(account);
        format!(
            "{} {} {} from {debit} to {credit}",
            posting["kind"], posting["role"], posting["amount"]
        )
    };
    postings.iter().map(describe).collect()
}

impl Run {
    fn new_id(&mut self) -> String {
        self.ids += 1;
        format!("t{}", self.ids)
    }

    fn count(&mut self, outcome: &str) {
        *self.seen.entry(outcome.to_owned()).or_default() += 1;
    }

    /// Returns a transaction of `steps` in `world`.
    fn transaction(&mut self, world: World, steps: &[&Step], date: &Value) -> Value {
        let postings = Vec::from_iter(steps.iter().flat_map(|step| step.postings(world)));
        json!({ "id": self.new_id(), "metadata": date, "postings": postings })
    }

    /// Sends `step` on its own, and checks the laws about single steps.
    fn send_alone(&mut self, step: Step, date: &Value) -> Single {
        let body = self.transaction(World::Apart, &[&step], date);
        let response = self.node.ask("POST", "transactions", &body);
        assert!(
            matches!(response.status, 201 | 400 | 422),
            "{body}: {}",
            response.text()
        );
        let single = Single { step, response };
        if !single.is_posted() {
            self.count(&single.response.field("code"));
            return single;
        }
        self.count("posted");
        if self.laws.contains(&Law::RefundPaysPayer)
            && steps::check_refund(&single.step, &single.response)
        {
            self.count("part returned");
        }
        if self.laws.contains(&Law::NothingSkippedSilently)
            && steps::check_skipped(&single.step, &single.response)
        {
            self.count("posting skipped");
        }
        single
    }

    /// Asserts the law of order. Without that law, the worlds may differ, and the run forgets the difference.
    fn agree<T: PartialEq + std::fmt::Debug>(&self, together: &T, apart: &T, body: &Value) -> bool {
        if self.laws.contains(&Law::Order) {
            assert_eq!(together, apart, "together, and one after the other: {body}");
        }
        together == apart
    }

    /// Compares the `postings` of one request in the first world with those of `singles`, and lets later steps refer to them.
    fn compare(&mut self, body: &Value, postings: &[Value], singles: &[&Single]) {
        let apart = Vec::from_iter(
            singles
                .iter()
                .flat_map(|single| postings_of(&single.response)),
        );
        if self.agree(&movements(postings), &movements(&apart), body) {
            self.node.wait_for_expiry(postings.iter().chain(&apart));
            self.dealer.learn(postings, &apart, singles.len() == 1);
        }
    }

    fn in_a_transaction(&mut self, steps: Vec<Step>, date: &Value) {
        let singles = Vec::from_iter(steps.into_iter().map(|step| self.send_alone(step, date)));
        let mut posted: Vec<&Single> = Vec::new();
        for single in &singles {
            if single.is_posted() {
                posted.push(single);
                continue;
            }
            // The same steps before it must lead to the same refusal.
            let steps = Vec::from_iter(posted.iter().chain([&single]).map(|single| &single.step));
            let body = self.transaction(World::Together, &steps, date);
            let code = self.node.ask("POST", "transactions", &body).json()["code"].take();
            self.agree(&code, &single.response.json()["code"], &body);
        }
        if posted.is_empty() {
            return;
        }
        let body = self.transaction(
            World::Together,
            &Vec::from_iter(posted.iter().map(|single| &single.step)),
            date,
        );
        let response = self.node.ask("POST", "transactions", &body);
        if self.agree(&response.json()["code"], &Value::Null, &body) {
            self.compare(&body, &postings_of(&response), &posted);
        }
    }

    fn in_a_batch(&mut self, steps: Vec<Step>, date: &Value) {
        let mut singles = Vec::from_iter(steps.into_iter().map(|step| self.send_alone(step, date)));
        // One invalid request refuses its whole batch.
        singles.retain(|single| single.response.status != 400);
        if singles.is_empty() {
            return;
        }
        let bodies = Vec::from_iter(
            singles
                .iter()
                .map(|single| self.transaction(World::Together, &[&single.step], date)),
        );
        let batch = json!({ "transactions": bodies });
        let results = self
            .node
            .must("POST", "transactions/batch?on_refusal=result", &batch)["results"]
            .take();
        for (single, result) in singles.iter().zip(results.as_array().unwrap()) {
            let apart = single.response.json();
            let count = |body: &Value| body["skipped"].as_array().map(Vec::len);
            if self.agree(
                &(&result["code"], count(result)),
                &(&apart["code"], count(&apart)),
                &batch,
            ) && single.is_posted()
            {
                let path = format!("transactions/{}", result["id"].as_str().unwrap());
                let postings = postings_of(&self.node.ask("GET", &path, &Value::Null));
                self.compare(&batch, &postings, &[single]);
            }
        }
    }

    /// Sends `steps` at the same time, and then one after the other in the order of the log.
    fn at_the_same_time(&mut self, steps: Vec<Step>, date: &Value) {
        let bodies = Vec::from_iter(
            steps
                .iter()
                .map(|step| self.transaction(World::Together, &[step], date)),
        );
        let responses = thread::scope(|scope| {
            let send = |body| {
                let mut connection = self.node.connect();
                scope.spawn(move || node::ask(&mut connection, "POST", "transactions", body))
            };
            let threads = Vec::from_iter(bodies.iter().map(send));
            Vec::from_iter(threads.into_iter().map(|thread| thread.join().unwrap()))
        });
        let place = |response: &Response| {
            (
                response.number("quorate-index"),
                response.json()["postings"][0]["seq"].as_u64(),
            )
        };
        let entries = Vec::from_iter(responses.iter().map(|response| place(response).0));
        let mut sent = Vec::from_iter(steps.into_iter().zip(bodies).zip(responses));
        sent.sort_by_key(|(_, response)| place(response));
        for ((step, body), response) in sent {
            // A refusal does not show its place within an entry. It has changed nothing, so the other world can do without it.
            let shares_entry = entries
                .iter()
                .filter(|entry| **entry == place(&response).0)
                .count()
                > 1;
            if response.status >= 300 && shares_entry {
                continue;
            }
            let single = self.send_alone(step, date);
            if self.agree(
                &response.json()["code"],
                &single.response.json()["code"],
                &body,
            ) && single.is_posted()
            {
                self.compare(&body, &postings_of(&response), &[&single]);
            }
        }
    }

    fn lose_a_dispute(&mut self) {
        let Some(ids) = self.dealer.forced_refund() else {
            return;
        };
        let body = json!({ "dispute": "lost" });
        let [together, apart] = ids.map(|id| {
            self.node
                .ask(
                    "PUT",
                    &format!("transfers/{}/dispute", id.replace('/', "%2F")),
                    &body,
                )
                .status
        });
        self.agree(&together, &apart, &body);
        if apart == 200 {
            self.count("dispute lost");
        }
    }

    /// Draws and sends some steps, and returns their number.
    fn round(&mut self, random: &mut Random) -> usize {
        let date = match random.below(4) {
            0 => json!({}),
            _ => {
                json!({ "date": closes::day(self.month + usize::from(random.percent(20)), random.between(1, 28)) })
            }
        };
        let steps = self.dealer.draw(random);
        let count = steps.len();
        match random.below(20) {
            0 => self.lose_a_dispute(),
            1..10 => self.in_a_transaction(steps, &date),
            // The seed does not determine the order of concurrent requests, so only the law that is about them has some.
            17.. if self.laws.contains(&Law::Order) => self.at_the_same_time(steps, &date),
            _ => self.in_a_batch(steps, &date),
        }
        count
    }
}

/// Checks `laws` for this many random `operations`, and returns how often each outcome was seen.
fn check(laws: &'static [Law], seed: u64, operations: usize) -> BTreeMap<String, usize> {
    let (node, mut random) = (Node::start(), Random::new(seed));
    let dealer = Dealer::default();
    let mut run = Run {
        node,
        dealer,
        laws,
        month: 1,
        ids: 0,
        seen: BTreeMap::new(),
    };
    let mut done = 0;
    for month in 1..=CLOSES {
        run.month = month;
        while done < operations * month / CLOSES {
            done += run.round(&mut random);
        }
        if laws.contains(&Law::CloseChangesNoFigure) {
            closes::check(&mut run.node, month);
        }
        closes::close_all(&mut run.node, month);
        let [together, apart] = World::BOTH.map(|world| run.node.balances(world));
        run.agree(&together, &apart, &json!("the balances"));
    }
    run.seen
}

#[expect(clippy::print_stdout, reason = "a long run shows what it has covered")]
fn assert_seen(seen: &BTreeMap<String, usize>, outcomes: &[&str]) {
    println!("{seen:?}");
    for outcome in outcomes {
        assert!(
            seen.contains_key(*outcome),
            "no request had the outcome {outcome}: {seen:?}"
        );
    }
}

#[test]
fn steps_together_move_what_they_move_one_after_the_other() {
    assert_seen(
        &check(&[Law::Order], 1, 400),
        &["posted", "exceeds_remaining", "hold_ended"],
    );
}

#[test]
fn a_refund_pays_the_payer() {
    assert_seen(&check(&[Law::RefundPaysPayer], 2, 400), &["part returned"]);
}

#[test]
fn nothing_is_skipped_silently() {
    assert_seen(
        &check(&[Law::NothingSkippedSilently], 3, 300),
        &["posting skipped", "hold_ended"],
    );
}

#[test]
fn a_close_changes_no_figure() {
    assert_seen(&check(&[Law::CloseChangesNoFigure], 4, 100), &["posted"]);
}

#[test]
fn all_laws_hold_together() {
    let number =
        |name, default| env::var(name).map_or(default, |text| text.parse::<u64>().unwrap());
    let laws = &[
        Law::Order,
        Law::RefundPaysPayer,
        Law::NothingSkippedSilently,
        Law::CloseChangesNoFigure,
    ];
    let operations = number("QUORATE_LAW_OPERATIONS", 150).try_into().unwrap();
    let seen = check(laws, number("QUORATE_LAW_SEED", 5), operations);
    assert_seen(&seen, &["posted"]);
}
