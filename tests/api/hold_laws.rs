//! The eight laws of holds in `docs/reference/ledger.md`, for seeded random requests against a node whose clock the test moves.
//!
//! No model stands behind the checks. Each request is judged by the state before and after it, or by what other requests would have done.
//!
//! `QUORATE_LAW_OPERATIONS` and `QUORATE_LAW_SEED` change the size of a run and the first seed.

mod node;

use std::collections::BTreeSet;
use std::env;

use quorate_test_support::random::Random;
use serde_json::{Value, json};

use self::node::{Node, Outcome, PAYEES, PAYERS, Sums, number};
use crate::market::{pay_minor_units, step, with};

/// Number of recent holds that steps refer to, so that they get in each other's way.
const HOLDS_MAX: usize = 6;
/// Runs with further seeds follow until each case was met, but at most this many.
const RUNS_MAX: u64 = 8;

/// A hold and its accounts at one moment.
#[derive(Debug, PartialEq)]
struct Seen {
    status: String,
    remaining: u64,
    expires_at: Value,
    payer: Sums,
    payee: Sums,
}

impl Seen {
    fn is_open(&self) -> bool {
        self.status == "held"
    }
}

#[derive(Clone)]
struct Hold {
    id: String,
    payer: &'static str,
    payee: &'static str,
}

struct Run {
    node: Node,
    random: Random,
    holds: Vec<Hold>,
    /// Each request about a hold, with its first outcome.
    sent: Vec<(Value, Outcome)>,
    /// A law holds trivially for requests that never meet its case.
    cases: BTreeSet<String>,
}

impl Run {
    fn see(&mut self, hold: &Hold) -> Seen {
        let found = self.node.get(&format!("transfers/{}", hold.id));
        Seen {
            status: found["status"].as_str().unwrap().to_owned(),
            remaining: number(&found["remaining"]),
            expires_at: found["expires_at"].clone(),
            payer: self.node.sums(hold.payer),
            payee: self.node.sums(hold.payee),
        }
    }

    fn note(&mut self, case: &str, outcome: &Outcome) {
        self.cases.insert(format!("{case}: {}", outcome.code));
    }

    fn send(&mut self, posting: Value) -> Outcome {
        let request = with(posting, json!({ "id": self.node.new_id() }));
        let outcome = self.node.post(&request);
        self.sent.push((request, outcome.clone()));
        outcome
    }

    fn amount(&mut self) -> u64 {
        self.random.between(1, 400)
    }

    /// Adds `force` and an end to some of the postings.
    fn vary(&mut self, mut posting: Value) -> Value {
        if self.random.percent(15) {
            posting["force"] = json!(true);
        }
        if posting["kind"] != "capture" && self.random.percent(40) {
            posting["expires_in"] = json!(format!("{}d", self.random.between(1, 4)));
        }
        posting
    }

    fn place(&mut self) {
        let (payer, payee) = (*self.random.pick(&PAYERS), *self.random.pick(&PAYEES));
        let hold = with(
            pay_minor_units(payer, payee, self.amount()),
            json!({ "kind": "hold" }),
        );
        let hold = self.vary(hold);
        let outcome = self.send(hold);
        self.note("hold", &outcome);
        if outcome.is_accepted() {
            let id = outcome.body["id"].as_str().unwrap().to_owned();
            self.holds.insert(0, Hold { id, payer, payee });
            self.holds.truncate(HOLDS_MAX);
        }
    }

    /// Laws 2, 3 and 4.
    fn adjust(&mut self, hold: &Hold) {
        let (before, size) = (self.see(hold), self.amount());
        let held = before.remaining;
        let (fields, wanted, only_lowers) = match self.random.below(10) {
            0..4 => (
                json!({ "change_minor": size.to_string() }),
                held + size,
                false,
            ),
            4..7 => (
                json!({ "change_minor": format!("-{size}") }),
                held.saturating_sub(size),
                true,
            ),
            7 => (json!({ "amount_minor": size.to_string() }), size, false),
            8 if self.random.percent(50) => (json!({ "amount_minor": "0" }), 0, true),
            _ => (json!({ "expires_in": "2d" }), held, false),
        };
        let request = self.vary(with(step("adjust", &hold.id), fields));
        let (case, due) = if !before.is_open() {
            (
                if only_lowers {
                    "lower an ended hold"
                } else {
                    "raise an ended hold"
                },
                if only_lowers {
                    "accepted"
                } else {
                    "hold_ended"
                }
                .to_owned(),
            )
        } else if wanted > held {
            let fields = json!({ "kind": "hold", "force": request["force"] == true });
            let new = with(
                pay_minor_units(hold.payer, hold.payee, wanted - held),
                fields,
            );
            ("raise", self.node.rehearse(vec![new]))
        } else if wanted == 0 {
            ("lower to zero", "accepted".to_owned())
        } else {
            (
                if before.payer.is_barred {
                    "lower on a barred account"
                } else {
                    "lower"
                },
                "accepted".to_owned(),
            )
        };
        let outcome = self.send(request.clone());
        self.note(case, &outcome);
        assert_eq!(outcome.code, due, "{request} after {before:?}");
        let after = self.see(hold);
        if !outcome.is_accepted() || !before.is_open() {
            return assert_eq!(after, before, "{request}");
        }
        let moves_end = request["expires_in"].is_string() && wanted > 0;
        let due = Seen {
            status: if wanted == 0 { "voided" } else { "held" }.to_owned(),
            remaining: wanted,
            expires_at: if moves_end {
                outcome.end_after(&request["expires_in"])
            } else {
                before.expires_at.clone()
            },
            payer: before.payer.with_held(held, wanted),
            payee: before.payee.with_held(held, wanted),
        };
        assert_eq!(after, due, "{request}");
        let shown = ["held_before", "held_after"].map(|name| number(&outcome.body[name]));
        assert_eq!(shown, [held, wanted], "{request}");
    }

    /// Laws 4, 5 and 6.
    fn capture(&mut self, hold: &Hold) {
        let (before, amount) = (self.see(hold), self.amount());
        let (keep, excess) = (self.random.percent(60), self.random.percent(65));
        let fields = json!({ "amount_minor": amount.to_string(), "keep": keep, "excess": excess });
        let request = self.vary(with(step("capture", &hold.id), fields));
        let (covered, is_forced) = (amount.min(before.remaining), request["force"] == true);
        let due = if excess {
            let mut parts = Vec::new();
            if covered > 0 {
                parts.push(with(
                    request.clone(),
                    json!({ "amount_minor": covered.to_string(), "excess": false }),
                ));
            }
            if amount > covered {
                parts.push(with(
                    pay_minor_units(hold.payer, hold.payee, amount - covered),
                    json!({ "force": is_forced }),
                ));
            }
            Some(self.node.rehearse(parts))
        } else {
            (amount > covered).then(|| {
                if before.is_open() {
                    "exceeds_remaining"
                } else {
                    "hold_ended"
                }
                .to_owned()
            })
        };
        let outcome = self.send(request.clone());
        let case = match (excess && amount > covered, before.is_open()) {
            (false, _) => "capture".to_owned(),
            (true, true) => "tip".to_owned(),
            (true, false) => format!("capture of a hold that is {}", before.status),
        };
        self.note(&case, &outcome);
        // A freeze refuses the first of the two parts, and a closing only the second. The capture names the closing first.
        let is_same = |due: &String| {
            *due == outcome.code || (due == "account_frozen" && outcome.code == "account_closed")
        };
        assert!(
            due.as_ref().is_none_or(is_same),
            "{request} after {before:?}: {outcome:?} instead of {due:?}"
        );
        if excess && is_forced {
            assert!(outcome.is_accepted(), "{request}: {outcome:?}");
            self.note(
                if before.payer.is_barred {
                    "forced on a barred account"
                } else {
                    "forced"
                },
                &outcome,
            );
        }
        let after = self.see(hold);
        if !outcome.is_accepted() {
            return assert_eq!(after, before, "{request}");
        }
        let remaining = if keep { before.remaining - covered } else { 0 };
        let due = Seen {
            status: if before.is_open() && remaining == 0 {
                "captured".to_owned()
            } else {
                before.status.clone()
            },
            remaining,
            expires_at: before.expires_at.clone(),
            payer: before
                .payer
                .with_held(before.remaining, remaining)
                .with_moved(amount),
            payee: before
                .payee
                .with_held(before.remaining, remaining)
                .with_moved(amount),
        };
        assert_eq!(after, due, "{request}");
        if amount > covered && self.random.percent(40) {
            self.refund(outcome.body["id"].as_str().unwrap(), amount);
        }
    }

    /// Law 6, for a `capture` of this `amount`.
    fn refund(&mut self, capture: &str, amount: u64) {
        let first = self.random.between(1, amount + 1);
        let rest = amount - first;
        for (size, due) in [
            (first, "accepted"),
            (rest + 1, "exceeds_remaining"),
            (rest, "accepted"),
            (1, "exceeds_remaining"),
        ] {
            if size > 0 {
                let fields =
                    json!({ "amount_minor": size.to_string(), "force": true, "chargeback": false });
                // A refund is no step of the hold, so the law of repetition is not about its refusal.
                let id = json!({ "id": self.node.new_id() });
                let outcome = self
                    .node
                    .post(&with(with(step("refund", capture), fields), id));
                self.note("refund of an excess", &outcome);
                assert_eq!(
                    outcome.code, due,
                    "{size} of {capture}, which has moved {amount}"
                );
            }
        }
    }

    /// Law 8.
    fn commute(&mut self) {
        let (payer, payee) = (*self.random.pick(&PAYERS), *self.random.pick(&PAYEES));
        let mut steps = Vec::new();
        for _ in 0..4 {
            let size = self.amount();
            steps.push(match self.random.below(3) {
                0 => json!({ "kind": "adjust", "change_minor": size.to_string() }),
                1 => json!({ "kind": "adjust", "change_minor": format!("-{size}") }),
                _ => json!({ "kind": "capture", "amount_minor": size.to_string(), "keep": true }),
            });
        }
        let effects = [(); 2].map(|()| {
            // No order of four steps uses this amount up.
            let hold = with(
                pay_minor_units(payer, payee, 1600),
                json!({ "kind": "hold", "force": true }),
            );
            let id = self.send(hold).body["id"].as_str().unwrap().to_owned();
            let hold = Hold { id, payer, payee };
            let before = self.see(&hold);
            steps.sort_by_cached_key(|_| self.random.next_u64());
            for step in &steps {
                let outcome =
                    self.send(with(step.clone(), json!({ "of": hold.id, "force": true })));
                self.note("in any order", &outcome);
                assert!(outcome.is_accepted(), "{step}: {outcome:?}");
            }
            let after = self.see(&hold);
            self.send(step("void", &hold.id));
            (
                after.status,
                after.remaining,
                after.payer.posted - before.payer.posted,
            )
        });
        assert_eq!(effects[0], effects[1], "{steps:?}");
    }

    /// Law 7, for the requests at these `places` of the run.
    fn repeat(&mut self, places: impl Iterator<Item = usize>) {
        let before = self.node.books();
        for place in places {
            let (request, first) = self.sent[place].clone();
            let again = self.node.post(&request);
            self.note(
                &format!("repeated {}", request["kind"].as_str().unwrap()),
                &again,
            );
            assert_eq!(again.lasting(), first.lasting(), "{request}");
        }
        assert_eq!(self.node.books(), before);
    }

    /// Law 1.
    fn check_pending_sums(&mut self) {
        let (accounts, open) = self.node.books();
        for (id, sums) in accounts {
            let own = open
                .iter()
                .filter(|hold| hold["debit_account"] == id || hold["credit_account"] == id);
            assert_eq!(
                sums.held,
                own.map(|hold| number(&hold["remaining"])).sum::<u64>(),
                "{id}: {open:?}"
            );
        }
    }

    /// Law 4: a hold expires exactly at its present end, and nothing else about it changes with the time.
    fn pass_time(&mut self) {
        let holds = self.holds.clone();
        let before = Vec::from_iter(holds.iter().map(|hold| self.see(hold)));
        let now = self.node.advance_clock();
        for (hold, before) in holds.iter().zip(before) {
            let is_due =
                before.is_open() && before.expires_at.as_str().is_some_and(|end| *end <= *now);
            let (status, remaining) = if is_due {
                ("expired".to_owned(), 0)
            } else {
                (before.status, before.remaining)
            };
            let after = self.see(hold);
            assert_eq!(
                (after.status, after.remaining, after.expires_at),
                (status, remaining, before.expires_at),
                "{} at {now}",
                hold.id
            );
        }
    }

    fn operate(&mut self) {
        if self.holds.is_empty() {
            return self.place();
        }
        let hold = self.random.pick(&self.holds).clone();
        match self.random.below(100) {
            0..18 => self.place(),
            18..50 => self.adjust(&hold),
            50..70 => self.capture(&hold),
            70..72 => drop(self.send(step("void", &hold.id))),
            72..74 => self.commute(),
            74..79 => self.pass_time(),
            79..85 => {
                let place = self.random.below(self.sent.len() as u64);
                self.repeat([usize::try_from(place).unwrap()].into_iter());
            }
            _ => self.node.change_an_account(&mut self.random),
        }
        self.check_pending_sums();
    }
}

/// Checks all laws for this many random `operations`, and returns the cases that it has met.
fn check(seed: u64, operations: u64) -> BTreeSet<String> {
    let mut run = Run {
        node: Node::start(),
        random: Random::new(seed),
        holds: Vec::new(),
        sent: Vec::new(),
        cases: BTreeSet::new(),
    };
    (0..operations).for_each(|_| run.operate());
    // Now every reason for a refusal goes away that can.
    run.node.open_all_accounts();
    let count = run.sent.len();
    for hold in run.node.books().1 {
        let raise = json!({ "change_minor": "1000", "force": true });
        run.send(with(step("adjust", hold["id"].as_str().unwrap()), raise));
    }
    run.repeat(0..count);
    run.cases
}

#[test]
fn the_laws_of_holds_hold_in_each_of_their_cases() {
    let number = |name, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let (first, operations) = (
        number("QUORATE_LAW_SEED", 1),
        number("QUORATE_LAW_OPERATIONS", 400),
    );
    let mut missing = vec![
        "lower: accepted",
        "lower on a barred account: accepted",
        "lower to zero: accepted",
        "lower an ended hold: accepted",
        "raise: accepted",
        "raise: exceeds_credits",
        "raise: exceeds_debits",
        "raise: account_frozen",
        "raise: account_closed",
        "raise an ended hold: hold_ended",
        "tip: accepted",
        "tip: exceeds_credits",
        "capture of a hold that is expired: accepted",
        "capture of a hold that is captured: accepted",
        "capture of a hold that is voided: accepted",
        "forced on a barred account: accepted",
        "refund of an excess: exceeds_remaining",
        "in any order: accepted",
        "repeated hold: account_frozen",
        "repeated adjust: account_frozen",
        "repeated capture: account_frozen",
        "repeated capture: exceeds_remaining",
    ];
    for seed in first..first + RUNS_MAX {
        let cases = check(seed, operations);
        missing.retain(|case| !cases.contains(*case));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no request had the cases {missing:?}");
}
