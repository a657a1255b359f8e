//! The node of a run: `quorate dev`, with accounts that have each kind of limit.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use quorate_machine::calendar::{parse_time, rfc3339};
use quorate_machine::units::{nanos, parse_duration};
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::process::program;
use quorate_test_support::random::Random;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::market::{pay, pay_minor_units, with};

/// The wallet cannot go below zero, and the card has a credit limit.
pub(super) const PAYERS: [&str; 2] = ["wallet", "card"];
/// The loan cannot be overpaid.
pub(super) const PAYEES: [&str; 3] = ["shop", "hotel", "loan"];

pub(super) fn number(text: &Value) -> u64 {
    text.as_str().unwrap().parse().unwrap()
}

/// The side of an account on which it takes part in holds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Sums {
    pub(super) posted: u64,
    pub(super) held: u64,
    /// Set if the account is frozen or closed.
    pub(super) is_barred: bool,
}

impl Sums {
    fn of(account: &Value) -> Sums {
        let side = if PAYERS.contains(&account["id"].as_str().unwrap()) {
            "debits"
        } else {
            "credits"
        };
        Sums {
            posted: number(&account["balance"][format!("{side}_posted")]),
            held: number(&account[format!("{side}_pending")]),
            is_barred: account["closed"] == true || account["frozen"] == "both",
        }
    }

    /// Returns the sums after a hold has gone from `before` to `after`.
    pub(super) fn with_held(self, before: u64, after: u64) -> Sums {
        Sums {
            held: self.held - before + after,
            ..self
        }
    }

    pub(super) fn with_moved(self, amount: u64) -> Sums {
        Sums {
            posted: self.posted + amount,
            ..self
        }
    }
}

/// The response to a transfer.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    /// `accepted`, or the code of the refusal.
    pub(super) code: String,
    pub(super) body: Value,
}

impl Outcome {
    pub(super) fn is_accepted(&self) -> bool {
        self.code == "accepted"
    }

    /// Returns the parts that a repetition must have too. It shows a hold as it is by then.
    pub(super) fn lasting(&self) -> (&str, [&Value; 7]) {
        let last = if self.is_accepted() {
            "created_at"
        } else {
            "remaining"
        };
        let names = [
            "amount",
            "change",
            "held_before",
            "held_after",
            "ended",
            "final",
            last,
        ];
        (&self.code, names.map(|name| &self.body[name]))
    }

    /// Returns the time that lies `duration` after this transfer.
    pub(super) fn end_after(&self, duration: &Value) -> Value {
        let posted_ns = parse_time(self.body["created_at"].as_str().unwrap()).unwrap();
        json!(rfc3339(
            posted_ns + nanos(parse_duration(duration.as_str().unwrap()).unwrap())
        ))
    }
}

pub(super) struct Node {
    process: Child,
    connection: Connection,
    ids: usize,
}

impl Drop for Node {
    fn drop(&mut self) {
        // After this signal, the program deletes its data.
        kill_process(Pid::from_child(&self.process), Signal::TERM).unwrap();
        self.process.wait().unwrap();
    }
}

impl Node {
    pub(super) fn start() -> Node {
        let mut process = Command::new(program())
            .args(["dev", "--port", "0", "--output", "json"])
            .envs([
                ("QUORATE_TIMEOUT_DEFAULT", "60s"),
                ("QUORATE_FLUSH_ABORT", "10m"),
                ("QUORATE_LAG_MAX", "10m"),
            ])
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut ready = String::new();
        BufReader::new(process.stdout.as_mut().unwrap())
            .read_line(&mut ready)
            .unwrap();
        let ready: Value = serde_json::from_str(&ready).unwrap();
        let address = ready["endpoints"][0]
            .as_str()
            .unwrap()
            .strip_prefix("http://")
            .unwrap();
        let connection = Connection::open(address.parse().unwrap()).unwrap();
        let mut node = Node {
            process,
            connection,
            ids: 0,
        };
        node.must(
            "POST",
            "ledgers",
            &json!({ "id": "usd", "asset": "USD", "scale": 2 }),
        );
        for (id, terms) in [
            ("bank", json!({})),
            ("shop", json!({})),
            ("hotel", json!({})),
            (
                "wallet",
                json!({ "limits": { "debits_must_not_exceed_credits": true } }),
            ),
            ("card", json!({ "credit_limit": "5.00" })),
            (
                "loan",
                json!({ "limits": { "credits_must_not_exceed_debits": true } }),
            ),
        ] {
            node.must(
                "POST",
                "accounts",
                &with(json!({ "id": id, "ledger": "usd" }), terms),
            );
        }
        node
    }

    fn ask(&mut self, method: &str, path: &str, body: &Value) -> Response {
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        self.connection
            .request(method, &format!("/v1/{path}"), body.as_bytes())
            .unwrap()
    }

    fn must(&mut self, method: &str, path: &str, body: &Value) -> Value {
        let response = self.ask(method, path, body);
        assert!(response.status < 300, "{path}: {body}: {}", response.text());
        response.json()
    }

    pub(super) fn get(&mut self, path: &str) -> Value {
        self.must("GET", path, &Value::Null)
    }

    pub(super) fn new_id(&mut self) -> String {
        self.ids += 1;
        format!("t{}", self.ids)
    }

    pub(super) fn post(&mut self, transfer: &Value) -> Outcome {
        let response = self.ask("POST", "transfers", transfer);
        assert!(
            matches!(response.status, 200 | 201 | 422),
            "{transfer}: {}",
            response.text()
        );
        let body = response.json();
        let code = if response.status < 300 {
            "accepted"
        } else {
            body["code"].as_str().unwrap()
        };
        Outcome {
            code: code.to_owned(),
            body,
        }
    }

    /// Returns what `postings` would get, and posts none of them: their transaction ends with one that is always refused.
    pub(super) fn rehearse(&mut self, mut postings: Vec<Value>) -> String {
        postings.push(pay("bank", "bank", "1.00"));
        let transaction = json!({ "id": self.new_id(), "postings": postings });
        let code = self.ask("POST", "transactions", &transaction).field("code");
        code.replace("accounts_must_differ", "accepted")
    }

    pub(super) fn sums(&mut self, account: &str) -> Sums {
        Sums::of(&self.get(&format!("accounts/{account}")))
    }

    /// Returns the accounts that take part in holds, and the open holds.
    pub(super) fn books(&mut self) -> (Vec<(String, Sums)>, Vec<Value>) {
        let mut rows =
            |path| -> Vec<Value> { serde_json::from_value(self.get(path)["data"].take()).unwrap() };
        let accounts = rows("accounts?ledger=usd").into_iter().map(|account| {
            (
                account["id"].as_str().unwrap().to_owned(),
                Sums::of(&account),
            )
        });
        (
            accounts.collect(),
            rows("transfers?ledger=usd&status=held&limit=1000"),
        )
    }

    /// Moves the clock by a day and an hour, so that no hold ends within the seconds of a run. Returns the new time.
    pub(super) fn advance_clock(&mut self) -> String {
        let clock = self.must("POST", "clock/advance", &json!({ "by": "25h" }));
        clock["now"].as_str().unwrap().to_owned()
    }

    fn bar(&mut self, account: &str, is_frozen: bool, is_closed: bool) {
        let frozen = if is_frozen { "both" } else { "none" };
        self.must(
            "PUT",
            &format!("accounts/{account}/freeze"),
            &json!({ "frozen": frozen }),
        );
        self.must(
            "PATCH",
            &format!("accounts/{account}"),
            &json!({ "closed": is_closed }),
        );
    }

    /// Gives an account with a limit exactly this `room` below it. It can have been beyond its limit.
    fn make_room(&mut self, account: &str, room: u64) {
        let found = self.get(&format!("accounts/{account}"));
        let present: i64 = found
            .get("spendable")
            .unwrap_or(&found["available"])
            .as_str()
            .unwrap()
            .parse()
            .unwrap();
        let missing = i64::try_from(room).unwrap() - present;
        let [debit, credit] = if (missing > 0) == (account == "loan") {
            [account, "bank"]
        } else {
            ["bank", account]
        };
        if missing != 0 {
            let terms = json!({ "id": self.new_id(), "force": true });
            self.must(
                "POST",
                "transfers",
                &with(
                    pay_minor_units(debit, credit, missing.unsigned_abs()),
                    terms,
                ),
            );
        }
    }

    pub(super) fn change_an_account(&mut self, random: &mut Random) {
        let account = *random.pick(&["wallet", "card", "loan"]);
        // Only a third of the holds are for the loan, so its room lasts longer.
        self.make_room(
            account,
            random.below(if account == "loan" { 500 } else { 1000 }),
        );
        self.bar(account, random.percent(20), random.percent(12));
    }

    pub(super) fn open_all_accounts(&mut self) {
        for account in ["wallet", "card", "loan"] {
            self.make_room(account, 1_000_000);
            self.bar(account, false, false);
        }
    }
}
