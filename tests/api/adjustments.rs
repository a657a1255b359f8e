//! Adjustments, captures with excess and the amount `spendable`: their requests, responses, lists and facts. `hold_laws.rs` has their laws.

use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

fn hold(payer: &str, amount: &str) -> Value {
    with(pay(payer, "bob", amount), json!({ "kind": "hold" }))
}

fn adjust(of: &str, fields: Value) -> Value {
    with(step("adjust", of), fields)
}

fn clear(of: &str, amount: &str) -> Value {
    with(
        step("capture", of),
        json!({ "amount": amount, "excess": true }),
    )
}

/// Returns these fields of `object` in one line, with a dash for an absent one.
fn line(object: &Value, names: &str) -> String {
    let cell = |name| match &object[name] {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    Vec::from_iter(names.split(' ').map(cell)).join(" ")
}

impl Market {
    async fn transfer(&self, id: &str, posting: Value) -> Value {
        self.must("POST", "transfers", with(posting, json!({ "id": id })))
            .await
    }

    async fn problem(&self, id: &str, posting: Value) -> Value {
        let answer = self
            .ask("POST", "transfers", with(posting, json!({ "id": id })))
            .await;
        assert!(answer.status >= 400, "{answer:?}");
        answer.json()
    }

    async fn open_card(&self) {
        self.must(
            "POST",
            "accounts",
            json!({ "id": "card", "ledger": "usd", "credit_limit": "500.00" }),
        )
        .await;
        self.transfer("load", pay("ann", "card", "20.00")).await;
    }

    /// Returns what each event in the history of `hold` has made of its remainder.
    async fn remainders(&self, hold: &str) -> Vec<String> {
        let history = self.get(&format!("transfers/{hold}/history")).await;
        let describe = |fact: &Value| {
            let of_hold = fact["changes"]
                .as_array()
                .unwrap()
                .iter()
                .find(|change| change["id"] == hold);
            let effect = of_hold.map(|change| {
                [&change["before"], &change["after"]].map(|values| line(values, "remaining status"))
            });
            format!(
                "{}: {}",
                line(fact, "kind"),
                effect.map_or("nothing".to_owned(), |both| both.join(" to "))
            )
        };
        history["data"]
            .as_array()
            .unwrap()
            .iter()
            .map(describe)
            .collect()
    }
}

#[test]
fn a_hold_keeps_its_id_its_timeline_and_its_search_through_all_changes() {
    run(async {
        let mut market = Market::open().await;
        let terms = json!({ "expires_in": "7d", "code": 9, "metadata": { "stay": "7" } });
        let first = market
            .transfer("h", with(hold("ann", "100.00"), terms))
            .await;
        let mut shown = Vec::new();
        for (id, posting) in [
            ("up", adjust("h", json!({ "change": "+50.00" }))),
            ("part", with(clear("h", "50.00"), json!({ "keep": true }))),
            ("longer", adjust("h", json!({ "expires_in": "30d" }))),
            ("down", adjust("h", json!({ "change_minor": "-3000" }))),
            ("total", adjust("h", json!({ "amount": "130.00" }))),
            (
                "paid",
                with(step("capture", "h"), json!({ "amount": "100.00" })),
            ),
            ("reversed", adjust("h", json!({ "change": "-5.00" }))),
            ("minibar", clear("h", "8.00")),
        ] {
            let posted = market.transfer(id, posting).await;
            shown.push(line(
                &posted,
                "id kind status code amount change held_before held_after remaining excess",
            ));
        }
        assert_eq!(
            shown,
            [
                "up adjust adjusted 9 5000 5000 10000 15000 - -",
                "part capture posted 9 5000 - - - - true",
                "longer adjust adjusted 9 0 0 10000 10000 - -",
                "down adjust adjusted 9 3000 -3000 10000 7000 - -",
                "total adjust adjusted 9 13000 - 7000 13000 - -",
                "paid capture posted 9 10000 - - - - -",
                "reversed adjust adjusted 9 500 -500 0 0 - -",
                "minibar capture posted 9 800 - - - - true",
            ]
        );
        let moved_end = market.get("transfers/longer").await["expires_at"].take();
        assert!(moved_end.as_str() > first["expires_at"].as_str());
        let all = [
            "h", "up", "part", "longer", "down", "total", "paid", "reversed", "minibar",
        ];
        for _ in ["in the journal", "in a period file"] {
            let now = market.get("transfers/h").await;
            assert_eq!(
                (line(&now, "status amount remaining"), &now["expires_at"]),
                ("captured 10000 0".to_owned(), &moved_end)
            );
            assert_eq!(market.get("transfers/up").await["expires_at"], Value::Null);
            assert_eq!(market.balance("ann").await, "-158.00");
            assert_eq!(market.ids("transfers/down/steps?limit=4").await, all);
            assert_eq!(
                market.ids("transfers?metadata.stay=7&inherit=true").await,
                all
            );
            assert_eq!(
                market.ids("transfers?account=ann").await,
                ["part", "paid", "minibar"]
            );
            for filter in [
                "kind=adjust",
                "status=adjusted",
                "status=adjusted&account=bob",
            ] {
                assert_eq!(
                    market.ids(&format!("transfers?{filter}")).await,
                    ["up", "longer", "down", "total", "reversed"]
                );
            }
            assert_eq!(
                market.remainders("h").await,
                [
                    "hold: - - to 10000 held",
                    "adjust: 10000 - to 15000 -",
                    "capture: 15000 - to 10000 -",
                    "adjust: 10000 - to 10000 -",
                    "adjust: 10000 - to 7000 -",
                    "adjust: 7000 - to 13000 -",
                    "capture: 13000 held to 0 captured",
                    "adjust: nothing",
                    "capture: nothing",
                ]
            );
            let history = market.get("transfers/h/history").await["data"].take();
            assert_eq!(
                history[0]["changes"][0]["after"]["expires_at"],
                first["expires_at"]
            );
            let ends =
                ["before", "after"].map(|when| &history[3]["changes"][1][when]["expires_at"]);
            assert_eq!(ends, [&first["expires_at"], &moved_end]);
            market.archive().await;
        }
        market.nodes.end().await;
    });
}

#[test]
fn facts_have_what_was_held_before_a_tip_a_lowering_to_zero_and_an_expiry() {
    run(async {
        let market = Market::open().await;
        for id in ["tip", "zero", "short"] {
            market.transfer(id, hold("ann", "50.00")).await;
            market
                .transfer(
                    &format!("{id}-1"),
                    with(clear(id, "10.00"), json!({ "keep": true })),
                )
                .await;
        }
        market.transfer("tip-2", clear("tip", "50.00")).await;
        market
            .transfer(
                "zero-2",
                adjust("zero", json!({ "change": "-99.00", "expires_in": "1d" })),
            )
            .await;
        market
            .transfer(
                "short-2",
                adjust("short", json!({ "change": "2.00", "expires_in": "1ms" })),
            )
            .await;
        market
            .nodes
            .wait_for(|| async { market.get("transfers/short").await["status"] == "expired" })
            .await;
        for (id, last) in [
            ("tip", "capture: 4000 held to 0 captured"),
            ("zero", "adjust: 4000 held to 0 voided"),
            ("short", "expired: 4200 held to 0 expired"),
        ] {
            assert_eq!(market.remainders(id).await.last().unwrap(), last);
        }
        assert_eq!(market.ids("transfers?status=voided").await, ["zero"]);
        assert_eq!(
            market.get("transfers/zero").await["expires_at"],
            Value::Null
        );
        assert_eq!(market.get("accounts/ann").await["debits_pending"], "0");
        market.nodes.end().await;
    });
}

#[test]
fn a_list_at_an_earlier_log_index_has_the_earlier_remainder_and_end() {
    run(async {
        let market = Market::open().await;
        market
            .transfer(
                "h",
                with(hold("ann", "10.00"), json!({ "expires_in": "1d" })),
            )
            .await;
        let mut states = vec![market.get("transfers/h").await];
        for (id, change, lasts) in [
            ("a", "5.00", "2d"),
            ("b", "-5.00", "3d"),
            ("c", "1.00", "4d"),
        ] {
            market
                .transfer(
                    id,
                    adjust("h", json!({ "change": change, "expires_in": lasts })),
                )
                .await;
            states.push(market.get("transfers/h").await);
        }
        market.transfer("v", step("void", "h")).await;
        for state in states {
            let page = market
                .get(&format!(
                    "transfers?account=ann&status=held&at_index={}",
                    line(&state, "index")
                ))
                .await;
            assert_eq!(
                line(&page["data"][0], "remaining expires_at"),
                line(&state, "remaining expires_at")
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_request_that_does_not_fit_is_refused_with_the_field() {
    run(async {
        let market = Market::open().await;
        market.transfer("h", hold("ann", "10.00")).await;
        market
            .post("two", &[hold("ann", "1.00"), hold("ann", "2.00")])
            .await;
        for (posting, complaint) in [
            (adjust("h", json!({})), "\"change\" is required"),
            (
                adjust("h", json!({ "change": "1.00", "amount": "2.00" })),
                "excludes \"amount\"",
            ),
            (
                adjust("h", json!({ "change": "1.00", "change_minor": "100" })),
                "send either",
            ),
            (adjust("h", json!({ "change": "-12" })), "change_minor"),
            (adjust("h", json!({ "change": "-0.001" })), "0.001"),
            (
                adjust("h", json!({ "change": "--1.00" })),
                "\"change\" must be a number",
            ),
            (
                adjust("h", json!({ "change": -1 })),
                "\"change\" must be a number",
            ),
            (
                adjust("h", json!({ "change": null, "expires_in": "1d" })),
                "must not be null",
            ),
            (
                adjust("h", json!({ "amount": "-1.00" })),
                "lower a hold with \"change\"",
            ),
            (
                adjust("h", json!({ "amount": "spendable" })),
                "only in a transfer or a hold",
            ),
            (
                adjust(
                    "h",
                    json!({ "change": "1.00", "fee": { "account": "fees", "share": "1%" } }),
                ),
                "needs a capture",
            ),
            (
                adjust("h", json!({ "change": "1.00", "excess": true })),
                "\"excess\" needs the kind capture",
            ),
            (
                adjust("two", json!({ "expires_in": "1d" })),
                "stands for 2 postings",
            ),
            (clear("two", "9.00"), "stands for 2 postings"),
            (
                with(step("capture", "h"), json!({ "excess": true })),
                "\"excess\" needs an amount",
            ),
            (
                with(hold("ann", "1.00"), json!({ "change": "1.00" })),
                "\"change\" needs the kind adjust",
            ),
            (
                with(
                    hold("ann", "1.00"),
                    json!({ "amount": "spendable", "max_amount": "available" }),
                ),
                "about the other account",
            ),
        ] {
            let found = market.complaint("wrong", posting.clone()).await;
            assert!(found.contains(complaint), "{posting}: {found}");
        }
        market
            .transfer("a", adjust("h", json!({ "change": "1.00" })))
            .await;
        for (posting, fields) in [
            (adjust("h", json!({ "change": "-1.00" })), json!(["amount"])),
            (adjust("h", json!({ "amount": "1.00" })), json!(["amount"])),
            (
                adjust("h", json!({ "change": "1.00", "expires_in": "1d" })),
                json!(["expires_in"]),
            ),
        ] {
            assert_eq!(market.problem("a", posting).await["fields"], fields);
        }
        market
            .transfer("c", with(clear("h", "1.00"), json!({ "keep": true })))
            .await;
        let plain = with(
            step("capture", "h"),
            json!({ "amount": "1.00", "keep": true }),
        );
        assert_eq!(
            market.problem("c", plain).await["fields"],
            json!(["excess"])
        );
        let misfit = market
            .problem("b", adjust("a", json!({ "change": "1.00" })))
            .await;
        assert_eq!(
            line(&misfit, "code detail"),
            "wrong_kind Transfer a is an adjustment, which neither holds nor moves money itself: name its hold"
        );
        assert_eq!(market.get("transfers/h").await["remaining"], "1000");
        market.nodes.end().await;
    });
}

#[test]
fn a_partial_approval_uses_the_credit_limit_and_a_refusal_says_what_was_missing() {
    run(async {
        let market = Market::open().await;
        market.open_card().await;
        let pump = |max: &str| {
            with(
                hold("card", "1.00"),
                json!({ "amount": "spendable", "max_amount": max }),
            )
        };
        assert_eq!(
            market.transfer("first", pump("100.00")).await["amount"],
            "10000"
        );
        let raise = market
            .problem("raise", adjust("first", json!({ "amount": "600.00" })))
            .await;
        let tip = market.problem("tip", clear("first", "600.00")).await;
        for (problem, request) in [
            (raise, "the raise of first to 600.00 USD"),
            (tip, "the part of 600.00 USD beyond the hold first"),
        ] {
            let due = format!(
                "Account card had -80.00 USD available, because 100.00 USD are held: {request} would have exceeded its credit limit"
            );
            assert!(line(&problem, "detail").starts_with(&due), "{problem}");
        }
        for result in ["created", "exists"] {
            assert_eq!(
                line(
                    &market.transfer("second", pump("600.00")).await,
                    "result amount"
                ),
                format!("{result} 42000")
            );
        }
        assert_eq!(
            market.problem("third", pump("600.00")).await["code"],
            "exceeds_credits"
        );
        market.transfer("void", step("void", "second")).await;
        market.transfer("lend", pay("fees", "ann", "700.00")).await;
        let repay = with(
            pay("card", "fees", "owed"),
            json!({ "max_amount": "spendable" }),
        );
        assert_eq!(market.transfer("repay", repay).await["amount"], "42000");
        // The credit limit of an asset account is about what it receives.
        let asset = json!({ "id": "till", "ledger": "usd", "normal_side": "debit", "credit_limit": "9.00" });
        market.must("POST", "accounts", asset).await;
        let all = with(pump("5.00"), json!({ "debit_account": "till" }));
        assert_eq!(market.problem("till", all).await["code"], "exceeds_credits");
        market.nodes.end().await;
    });
}

#[test]
fn a_limit_counts_the_excess_of_a_capture_with_a_fee_or_a_name() {
    run(async {
        let market = Market::open().await;
        market.open_card().await;
        market
            .post(
                "ride",
                &[with(hold("card", "20.00"), json!({ "name": "fare" }))],
            )
            .await;
        let fee = json!({ "fee": { "account": "fees", "share": "10%" } });
        assert_eq!(
            market
                .send(
                    "raise",
                    &[adjust("ride/fare", json!({ "change": "500.01" }))]
                )
                .await,
            "exceeds_credits"
        );
        assert_eq!(
            market
                .send("far", &[with(clear("ride", "520.01"), fee.clone())])
                .await,
            "exceeds_credits"
        );
        let both = [
            adjust("ride", json!({ "change": "-5.00" })),
            with(clear("ride", "520.00"), fee),
        ];
        assert_eq!(
            market.post("paid", &both).await,
            [
                "paid 500 fare",
                "paid/2 52000 fare",
                "paid/3 5200 fare.fee fee paid/2"
            ]
        );
        market.transfer("back", step("refund", "paid")).await;
        assert_eq!(
            [market.balance("card").await, market.balance("fees").await],
            ["20.00", "0.00"]
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_transaction_that_ends_its_own_hold_is_not_refused_for_ever() {
    run(async {
        let market = Market::open().await;
        market.transfer("h", hold("ann", "10.00")).await;
        let part = with(
            step("capture", "h"),
            json!({ "amount": "10.00", "keep": true }),
        );
        let twice = json!({ "id": "twice", "postings": [part, part] });
        let refused = market
            .ask("POST", "transactions", twice.clone())
            .await
            .json();
        assert_eq!(line(&refused, "code final"), "hold_ended false");
        market
            .transfer("more", adjust("h", json!({ "change": "10.00" })))
            .await;
        assert_eq!(
            market.must("POST", "transactions", twice).await["result"],
            "created"
        );
        assert_eq!(
            line(&market.problem("third", part).await, "code final"),
            "hold_ended true"
        );
        market.nodes.end().await;
    });
}

#[test]
fn the_scope_for_refunds_adjusts_nothing_and_force_needs_its_scope() {
    run(async {
        let mut market = Market::open().await;
        market.transfer("h", hold("ann", "10.00")).await;
        let lower = adjust("h", json!({ "change": "-1.00" }));
        market
            .act_as("staff", &["ledger:refund:ann", "ledger:refund:bob"])
            .await;
        assert_eq!(
            market.problem("a", lower.clone()).await["code"],
            "forbidden"
        );
        market.act_as("payer", &["ledger:write:ann"]).await;
        assert_eq!(
            market.problem("a", lower.clone()).await["code"],
            "forbidden"
        );
        market.act_as("billing", &["ledger:write"]).await;
        assert_eq!(
            market
                .problem("a", with(lower.clone(), json!({ "force": true })))
                .await["code"],
            "forbidden"
        );
        assert_eq!(market.transfer("a", lower).await["held_after"], "900");
        market.nodes.end().await;
    });
}

#[test]
fn the_new_requests_and_the_final_refusals_wait_for_cluster_version_8() {
    run(async {
        let mut market = Market::open_at(7).await;
        market.transfer("h", hold("ann", "10.00")).await;
        market.restart().await;
        let spendable = with(hold("ann", "1.00"), json!({ "amount": "spendable" }));
        let raise = adjust("h", json!({ "change": "10.00" }));
        for posting in [
            raise.clone(),
            with(raise.clone(), json!({ "force": true })),
            clear("h", "1.00"),
            spendable,
        ] {
            assert_eq!(
                market.problem("new", posting).await["code"],
                "upgrade_pending"
            );
        }
        let large = with(step("capture", "h"), json!({ "amount": "15.00" }));
        assert_eq!(
            line(&market.problem("early", large.clone()).await, "code final"),
            "exceeds_remaining false"
        );
        market.must("POST", "cluster/upgrade", json!({})).await;
        assert_eq!(
            line(&market.problem("late", large.clone()).await, "code final"),
            "exceeds_remaining true"
        );
        assert_eq!(market.transfer("new", raise).await["held_after"], "2000");
        market.archive().await;
        market.delete_period_files().await;
        assert_eq!(
            line(
                &market.problem("late", large.clone()).await,
                "code remaining"
            ),
            "exceeds_remaining 1000"
        );
        assert_eq!(market.transfer("early", large).await["result"], "created");
        market.nodes.end().await;
    });
}
