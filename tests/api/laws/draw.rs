//! Random steps. They refer to few recent payments, so that they get in each other's way.

use std::collections::VecDeque;

use quorate_test_support::random::Random;
use serde_json::{Value, json};

use super::node::{ACCOUNTS, ASSETS, World};
use crate::market::{pay, pay_minor_units, with};

/// Number of payments whose postings later steps can refer to.
const THREADS_MAX: usize = 4;

/// Something that `of` can name.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    /// Its text in each world.
    of: [String; 2],
    /// The postings that it stands for in [`World::Apart`], as they were posted.
    pub(super) postings: Vec<Value>,
    /// The ids of the first one in each world.
    ids: [String; 2],
}

/// One request in [`World::Apart`].
#[derive(Clone, Debug)]
pub(super) enum Step {
    /// New postings, whose accounts lack their world.
    New(Vec<Value>),
    /// A capture, a void or a refund with these fields.
    Of(Reference, Value),
}

/// Gives all accounts in `value` the ids that they have in `world`.
fn in_world(value: &mut Value, world: World) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| in_world(item, world)),
        Value::Object(fields) => {
            for (name, field) in fields {
                match field.as_str() {
                    Some(account) if name.ends_with("account") => *field = json!(world.id(account)),
                    _ => in_world(field, world),
                }
            }
        }
        _ => {}
    }
}

impl Step {
    pub(super) fn postings(&self, world: World) -> Vec<Value> {
        let mut postings = match self {
            Step::New(postings) => postings.clone(),
            Step::Of(reference, fields) => vec![with(
                json!({ "of": reference.of[world as usize] }),
                fields.clone(),
            )],
        };
        postings
            .iter_mut()
            .for_each(|posting| in_world(posting, world));
        postings
    }
}

#[derive(Default)]
pub(super) struct Dealer {
    /// For each recent payment, the references to it and to its later steps.
    threads: VecDeque<Vec<Reference>>,
    /// Set if the last steps have continued the first of the threads.
    continues: bool,
}

fn asset_of(posting: &Value) -> &str {
    posting["ledger"]
        .as_str()
        .unwrap()
        .split_once(':')
        .unwrap()
        .1
}

/// Draws a fee and a split in the ledger of `asset`.
fn parts(asset: &str, random: &mut Random) -> Value {
    let mut parts = json!({});
    if random.percent(80) {
        parts["fee"] = json!({ "account": format!("{asset}:fees"), "share": format!("{}%", random.between(3, 20)) });
    }
    if random.percent(25) {
        parts["splits"] = json!([{ "account": format!("{asset}:courier"), "share": format!("{}%", random.between(1, 50)) }]);
    }
    parts
}

impl Dealer {
    /// Lets later steps refer to the postings of one request, as they are in each world. If the request `is_whole`, it was one
    /// transaction in both.
    pub(super) fn learn(&mut self, together: &[Value], apart: &[Value], is_whole: bool) {
        let mut references = Vec::new();
        for (place, posting) in apart
            .iter()
            .enumerate()
            .filter(|(_, posting)| posting["kind"] != "void")
        {
            let ids = [together, apart]
                .map(|postings| postings[place]["id"].as_str().unwrap().to_owned());
            let numbered = ids.clone().map(|id| {
                if id.contains('/') {
                    id
                } else {
                    format!("{id}/1")
                }
            });
            let parts = apart
                .iter()
                .filter(|other| other["part_of"] == posting["id"]);
            let postings = Vec::from_iter([posting].into_iter().chain(parts).cloned());
            let mut add = |of, postings, times| {
                references.extend(std::iter::repeat_n(
                    Reference {
                        of,
                        postings,
                        ids: ids.clone(),
                    },
                    times,
                ));
            };
            if is_whole && place == 0 {
                add(ids.clone(), apart.to_vec(), 5);
            }
            if posting["role"].is_null() {
                add(numbered.clone().map(|id| id + ".all"), postings, 4);
            }
            add(numbered, vec![posting.clone()], 1);
        }
        if self.continues {
            self.threads[0].append(&mut references);
        } else if !references.is_empty() {
            self.threads.push_front(references);
            self.threads.truncate(THREADS_MAX);
        }
    }

    /// Returns the ids of the newest forced refund in each world.
    pub(super) fn forced_refund(&self) -> Option<[String; 2]> {
        let mut references = self.threads.iter().flat_map(|thread| thread.iter().rev());
        let is_forced_refund = |first: &Value| {
            first["forced"] == true && first["kind"] == "refund" && first["role"].is_null()
        };
        references
            .find(|known| is_forced_refund(&known.postings[0]))
            .map(|known| known.ids.clone())
    }

    /// Draws new payments, or some steps for one earlier payment.
    pub(super) fn draw(&mut self, random: &mut Random) -> Vec<Step> {
        self.continues = !self.threads.is_empty() && random.percent(80);
        if !self.continues {
            return Vec::from_iter(
                (0..*random.pick(&[1, 1, 1, 2])).map(|_| self.new_postings(random)),
            );
        }
        let chosen = usize::try_from(random.below(self.threads.len() as u64)).unwrap();
        self.threads.swap(0, chosen);
        let count = random.between(1, 4);
        Vec::from_iter((0..count).map(|_| self.step(random.pick(&self.threads[0]).clone(), random)))
    }

    fn new_postings(&self, random: &mut Random) -> Step {
        let kind = random.below(10);
        let posting = |_| {
            let asset = random.pick(&ASSETS).0;
            let [payer, payee] = [["ann", "bob"], ["shop", "bank"]]
                .map(|names| format!("{asset}:{}", random.pick(&names)));
            let payment = pay_minor_units(&payer, &payee, random.between(20, 2000));
            match kind {
                0..5 => with(payment, parts(asset, random)),
                5..9 if random.percent(35) => {
                    with(payment, json!({ "kind": "hold", "expires_in": "1ms" }))
                }
                5..9 => with(payment, json!({ "kind": "hold" })),
                _ => self.sweep(asset, random),
            }
        };
        let count = if (5..9).contains(&kind) {
            3
        } else {
            1 + u64::from(kind == 0)
        };
        Step::New((0..count).map(posting).collect())
    }

    fn sweep(&self, asset: &str, random: &mut Random) -> Value {
        let [debit, credit] = [&ACCOUNTS[2..5], &ACCOUNTS[..2]]
            .map(|names| format!("{asset}:{}", random.pick(names)));
        match random.below(4) {
            0 => pay_minor_units(&debit, &credit, 500),
            1 => pay(&debit, &credit, "available"),
            2 => with(
                pay(&debit, &credit, "owed"),
                json!({ "max_amount_minor": "700" }),
            ),
            _ => with(
                pay(&debit, &credit, "available"),
                json!({ "max_amount": "owed" }),
            ),
        }
    }

    fn step(&self, reference: Reference, random: &mut Random) -> Step {
        let first = &reference.postings[0];
        let (asset, is_one) = (
            asset_of(first),
            reference
                .postings
                .iter()
                .filter(|posting| posting["part_of"].is_null())
                .count()
                == 1,
        );
        let mut fields = match first["kind"].as_str() {
            Some("hold") if random.percent(20) => {
                return Step::Of(reference, json!({ "kind": "void" }));
            }
            Some("hold") if is_one => with(
                json!({ "kind": "capture", "keep": random.percent(30) }),
                parts(asset, random),
            ),
            Some("hold") => json!({ "kind": "capture" }),
            Some("refund") => self.taking_back(random),
            _ => self.refund(first, is_one, random),
        };
        if is_one && random.percent(30) {
            let whole: u64 = first["amount"].as_str().unwrap().parse().unwrap();
            fields["amount_minor"] = json!(random.between(1, whole / 2 + 2).to_string());
        }
        Step::Of(reference, fields)
    }

    fn refund(&self, payment: &Value, is_one: bool, random: &mut Random) -> Value {
        let refund = json!({ "kind": "refund", "keep_fee": payment["role"].is_null() && random.percent(50) });
        let bank_fee =
            json!({ "account": format!("{}:loan", asset_of(payment)), "amount_minor": "15" });
        let more = match random.below(10) {
            0 if is_one => {
                json!({ "chargeback": true, "bank_fee": bank_fee })
            }
            0..3 => json!({ "chargeback": true }),
            3 => json!({ "force": true, "chargeback": false }),
            _ => json!({}),
        };
        with(refund, more)
    }

    /// Draws a refund of a refund.
    fn taking_back(&self, random: &mut Random) -> Value {
        match random.below(10) {
            0..3 => json!({ "kind": "refund", "dispute": "won" }),
            3..5 => json!({ "kind": "refund", "reversal": true, "chargeback": false }),
            5..8 => json!({ "kind": "refund", "reversal": true, "force": random.percent(50) }),
            _ => json!({ "kind": "refund", "reversal": false }),
        }
    }
}
