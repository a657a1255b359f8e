//! Names, fees and splits of postings, their refunds, force and freezes.

use quorate_test_support::cents;
use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

fn fee(share: &str) -> Value {
    json!({ "fee": { "account": "fees", "share": share } })
}

fn cart() -> [Value; 2] {
    [("books", "30.00"), ("bikes", "70.00")].map(|(name, amount)| {
        with(
            pay("ann", &format!("s:{name}"), amount),
            json!({ "kind": "hold", "name": name }),
        )
    })
}

fn refund(of: &str, amount: &str) -> Value {
    with(step("refund", of), json!({ "amount": cents(amount) }))
}

#[test]
fn names_and_roles_outlast_captures_refunds_and_period_files() {
    run(async {
        let mut market = Market::open().await;
        market.post("cart", &cart()).await;
        let capture = [with(step("capture", "cart"), fee("10%"))];
        let paid = [
            "paid 3000 books",
            "paid/2 300 books.fee fee paid",
            "paid/3 7000 bikes",
            "paid/4 700 bikes.fee fee paid/3",
        ];
        assert_eq!(market.post("paid", &capture).await, paid);
        market.archive().await;
        market.delete_period_files().await;
        assert_eq!(market.post("paid", &capture).await, paid);
        assert_eq!(
            market.post("r1", &[refund("paid/3.all", "10.00")]).await,
            ["r1 1000 bikes", "r1/2 100 bikes.fee fee r1"]
        );
        let without_fee = with(refund("paid/bikes", "10.00"), json!({ "keep_fee": true }));
        assert_eq!(market.post("r2", &[without_fee]).await, ["r2 1000 bikes"]);
        assert_eq!(
            market.post("r3", &[step("refund", "paid/books.fee")]).await,
            ["r3 300 books.fee fee"]
        );
        assert_eq!(
            market.post("r4", &[step("refund", "paid/books")]).await,
            ["r4 3000 books"]
        );
        // The seller bears the fee that was kept.
        market
            .post("float", &[pay("fees", "s:bikes", "1.00")])
            .await;
        for _ in 0..2 {
            assert_eq!(
                market.post("rest", &[step("refund", "paid")]).await,
                ["rest 5000 bikes", "rest/2 500 bikes.fee fee rest"]
            );
        }
        market
            .post("kept", &[step("refund", "paid/bikes.fee")])
            .await;
        market.post("float-back", &[step("refund", "float")]).await;
        assert_eq!(
            market.send("more", &[step("refund", "paid")]).await,
            "exceeds_remaining"
        );
        for id in ["ann", "fees", "s:books", "s:bikes"] {
            assert_eq!(market.balance(id).await, "0.00");
        }
        market.nodes.end().await;
    });
}

#[test]
fn splits_and_their_refunds_leave_nothing_with_a_payee_who_passes_all_on() {
    run(async {
        let market = Market::open().await;
        let splits = json!({ "splits": [{ "account": "bob", "share": "48.55%", "name": "bob" }, { "account": "s:bikes", "share": "48.55%" }] });
        let posted = market
            .post(
                "p",
                &[with(
                    with(pay("ann", "s:books", "1.01"), fee("2.9%")),
                    splits,
                )],
            )
            .await;
        assert_eq!(
            posted,
            [
                "p 101",
                "p/2 2 fee fee p",
                "p/3 49 bob split p",
                "p/4 50 split p"
            ]
        );
        for amount in ["1", "2", "3", "7", "31", "57"] {
            market
                .post(&format!("r{amount}"), &[refund("p", amount)])
                .await;
            assert_eq!(market.balance("s:books").await, "0.00");
        }
        for id in ["ann", "bob", "fees", "s:bikes"] {
            assert_eq!(market.balance(id).await, "0.00");
        }
        let first = market.get("transfers/r1").await;
        assert_eq!([&first["of"], &first["of_id"]], ["p/1", "p"]);
        let sheet = market
            .ask_with(
                ("accept", "text/csv"),
                "GET",
                "transfers?ledger=usd&layout=spreadsheet",
                "",
            )
            .await;
        let sheet = String::from_utf8_lossy(&sheet.body);
        assert!(
            sheet.contains(",bob,split,p,,admin,") && !sheet.contains("p/1"),
            "{sheet}"
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_repetition_is_compared_with_the_request_and_not_with_its_amounts() {
    run(async {
        let market = Market::open().await;
        market.post("cart", &cart()).await;
        let all = with(step("capture", "cart/bikes"), fee("3%"));
        let part = with(all.clone(), json!({ "amount": "40.00", "keep": true }));
        // The skipped fee changes the id of the posting that is refused.
        let doomed = json!({ "id": "no", "postings": [with(pay("ann", "bob", "1"), fee("1%")), all, pay("s:books", "ann", "1")] });
        let send_once = async || {
            market
                .ask_with(
                    ("idempotency-key", "k"),
                    "POST",
                    "transactions",
                    &doomed.to_string(),
                )
                .await
        };
        assert_eq!(send_once().await.problem().1, "exceeds_credits");
        market.post("c", std::slice::from_ref(&part)).await;
        assert_eq!(send_once().await.problem().1, "exceeds_credits");
        let again = market.ask("POST", "transactions", doomed.clone()).await;
        assert_eq!(again.header("quorate-refused-earlier"), "true");
        assert_eq!(again.json()["errors"][0]["pointer"], "/postings/2");
        for other in [
            all,
            with(part.clone(), fee("4%")),
            with(part.clone(), json!({ "name": "x" })),
        ] {
            assert_eq!(
                market.send("c", &[other]).await,
                "exists_with_different_fields"
            );
        }
        assert_eq!(
            market
                .send("c", &[with(part, json!({ "amount": "40.00" }))])
                .await,
            "exists"
        );
        market.post("books", &[step("capture", "cart/books")]).await;
        assert_eq!(
            market.post("v", &[step("void", "cart")]).await,
            ["v 3000 bikes"]
        );
        market.nodes.end().await;
    });
}

#[test]
fn unclear_and_impossible_terms_change_nothing() {
    run(async {
        let market = Market::open().await;
        market.post("cart", &cart()).await;
        let plain = |more| with(pay("ann", "bob", "1.00"), more);
        let split = |amount| json!({ "splits": [{ "account": "fees", "share": "60%" }, { "account": "s:books", "amount": cents(amount) }] });
        for postings in [
            vec![plain(split("0.41"))],
            vec![with(plain(split("0")), fee("41%"))],
            vec![with(step("capture", "cart/bikes"), split("28.01"))],
            vec![with(step("capture", "cart"), json!({ "amount": "0.01" }))],
            vec![plain(json!({ "name": "2" }))],
            vec![plain(json!({ "name": "a" })); 2],
            vec![plain(json!({ "keep_fee": true }))],
            vec![with(step("void", "cart"), json!({ "force": true }))],
        ] {
            assert_eq!(
                market.send("x", &postings).await,
                "invalid_value",
                "{postings:?}"
            );
        }
        assert_eq!(
            market.send("x", &[step("void", "cart/toys")]).await,
            "transfer_not_found"
        );
        assert_eq!(market.ids("transactions?limit=9").await, ["cart"]);
        market.nodes.end().await;
    });
}

#[test]
fn a_reference_neither_guesses_a_fee_nor_reveals_a_payee() {
    run(async {
        let mut market = Market::open().await;
        market
            .post("p", &[pay("ann", "bob", "100"), pay("bob", "fees", "10")])
            .await;
        let without_fee = |of| [with(step("refund", of), json!({ "keep_fee": true }))];
        assert_eq!(market.send("r", &without_fee("p")).await, "invalid_value");
        assert_eq!(market.post("r", &without_fee("p/1")).await, ["r 100"]);
        // The transaction counts once against the limit, however many steps name its postings.
        let named = (0..150).map(|number| {
            with(
                pay("ann", "bob", "1"),
                json!({ "name": format!("n{number}") }),
            )
        });
        market.post("many", &Vec::from_iter(named)).await;
        market
            .post(
                "all",
                &Vec::from_iter((0..150).map(|number| step("refund", &format!("many/n{number}")))),
            )
            .await;
        market.act_as("sellers", &["ledger:write:s:"]).await;
        for guess in ["p/bob", "p/eve"] {
            assert_eq!(
                market.send("x", &[step("refund", guess)]).await,
                "forbidden"
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_chargeback_needs_its_scope_and_later_payments_cover_the_debt() {
    run(async {
        let mut market = Market::open().await;
        market
            .post("p", &[with(pay("ann", "s:books", "100.00"), fee("10%"))])
            .await;
        market
            .post("out", &[pay("s:books", "bob", "available")])
            .await;
        assert_eq!(
            market.send("r", &[step("refund", "p")]).await,
            "exceeds_credits"
        );
        market
            .must("PATCH", "accounts/s:books", json!({ "closed": true }))
            .await;
        let chargeback = with(
            step("refund", "p"),
            json!({ "id": "back", "chargeback": true, "keep_fee": true }),
        );
        market
            .act_as("shop", &["ledger:write", "ledger:force:s:"])
            .await;
        assert_eq!(
            market
                .ask("POST", "transfers", chargeback.clone())
                .await
                .status,
            403
        );
        market
            .act_as("disputes", &["ledger:write", "ledger:force"])
            .await;
        assert_eq!(
            market.must("POST", "transfers", chargeback).await["forced"],
            true
        );
        market
            .must("PATCH", "accounts/s:books", json!({ "closed": false }))
            .await;
        market
            .post("next", &[with(pay("ann", "s:books", "50.00"), fee("10%"))])
            .await;
        assert_eq!(market.balance("s:books").await, "-55.00");
        // Only the parts of a payment are covered by it.
        let spend = [
            with(pay("ann", "s:books", "50.00"), fee("10%")),
            pay("s:books", "bob", "1"),
        ];
        assert_eq!(market.send("spend", &spend).await, "exceeds_credits");
        market.nodes.end().await;
    });
}

#[test]
fn a_freeze_stops_one_side_and_leaves_the_id_of_a_transfer_free() {
    run(async {
        let mut market = Market::open().await;
        market.post("cart", &cart()).await;
        let freeze = async |market: &Market, sides| {
            market
                .ask("PUT", "accounts/ann/freeze", json!({ "frozen": sides }))
                .await
        };
        let since = market.get("accounts/ann").await["index"].take();
        assert_eq!(freeze(&market, "debits").await.json()["frozen"], "debits");
        let feed = market
            .get(&format!("feed?since={}", since.as_str().unwrap()))
            .await;
        assert_eq!(feed["events"][0]["data"]["frozen"], "debits");
        market
            .post(
                "seize",
                &[with(pay("ann", "bob", "1"), json!({ "force": true }))],
            )
            .await;
        market.act_as("shop", &["ledger:write"]).await;
        assert_eq!(freeze(&market, "none").await.status, 403);
        market
            .post("in", &[with(pay("bob", "ann", "1.00"), fee("10%"))])
            .await;
        market.post("v", &[step("void", "cart/books")]).await;
        let blocked = [
            pay("ann", "bob", "1"),
            cart()[0].clone(),
            step("capture", "cart"),
            step("refund", "in"),
        ];
        for (number, posting) in blocked.chunks(1).enumerate() {
            assert_eq!(
                market.send(&format!("t{number}"), posting).await,
                "account_frozen"
            );
        }
        market
            .act_as("risk", &["ledger:write", "ledger:freeze:ann"])
            .await;
        assert_eq!(freeze(&market, "credits").await.status, 200);
        for (number, posting) in blocked.chunks(1).enumerate() {
            let mut result = market.send(&format!("t{number}"), posting).await;
            // Only the refusals of the hold and of the capture are final.
            if matches!(number, 1 | 2) {
                assert_eq!(result, "account_frozen");
                result = market.send(&format!("new{number}"), posting).await;
            }
            assert_eq!(result, "created");
        }
        assert_eq!(
            market.send("gift", &[pay("bob", "ann", "1")]).await,
            "account_frozen"
        );
        assert_eq!(freeze(&market, "none").await.json().get("frozen"), None);
        assert_eq!(
            market.send("gift", &[pay("bob", "ann", "1")]).await,
            "created"
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_step_leaves_out_the_voids_of_a_transaction() {
    run(async {
        let market = Market::open().await;
        market.post("cart", &cart()).await;
        let settle = [step("capture", "cart/books"), step("void", "cart/bikes")];
        market.post("settle", &settle).await;
        assert_eq!(
            market.post("r1", &[refund("settle", "10.00")]).await,
            ["r1 1000 books"]
        );
        assert_eq!(
            market.post("r2", &[step("refund", "settle")]).await,
            ["r2 2000 books"]
        );
        for unfit in [step("capture", "settle"), step("refund", "settle/bikes")] {
            assert_eq!(market.send("x", &[unfit]).await, "wrong_kind");
        }
        let hold = |amount| with(pay("ann", "bob", amount), json!({ "kind": "hold" }));
        market.post("h1", &[hold("100")]).await;
        market.post("h2", &[step("void", "h1"), hold("200")]).await;
        market.post("h3", &[step("void", "h2"), hold("300")]).await;
        assert_eq!(market.post("c", &[step("capture", "h3")]).await, ["c 300"]);
        market.nodes.end().await;
    });
}

#[test]
fn a_posting_is_named_by_its_number_and_not_by_its_payee() {
    run(async {
        let market = Market::open().await;
        for id in ["2", "4000"] {
            let account = json!({ "id": id, "ledger": "usd" });
            market.must("POST", "accounts", account).await;
        }
        let sale = |payee| with(pay("ann", payee, "20.00"), fee("10%"));
        market
            .post("p", &["2", "4000", "bob", "bob"].map(sale))
            .await;
        let detail = market.complaint("x", refund("p", "1.00")).await;
        assert!(detail.contains("p/1.all or p/3.all or p/5.all"), "{detail}");
        for (of, advice) in [
            ("p/4000", "write p/3.all"),
            ("p/bob", "write p/5.all or p/7.all"),
        ] {
            let detail = market.complaint("x", refund(of, "10.00")).await;
            assert!(detail.ends_with(advice), "{detail}");
        }
        assert_eq!(
            market.post("r", &[refund("p/3.all", "10.00")]).await,
            ["r 1000", "r/2 100 fee fee r"]
        );
        market.nodes.end().await;
    });
}

#[test]
fn advice_names_no_hidden_account() {
    run(async {
        let mut market = Market::open().await;
        let postings = [
            pay("ann", "bob", "100"),
            pay("bob", "s:books", "10"),
            pay("s:books", "s:bikes", "1"),
            pay("s:books", "s:bikes", "2"),
        ];
        market.post("p", &postings).await;
        market.act_as("sellers", &["ledger:write:s:"]).await;
        for of in ["p", "p/s:bikes"] {
            let body = json!({ "id": "x", "postings": [refund(of, "0.01")] });
            let refused = market.ask("POST", "transactions", body).await;
            assert_eq!(refused.status, 403);
            assert!(!refused.json().to_string().contains("bob"), "{refused:?}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_repetition_must_keep_its_own_terms_but_not_an_inherited_name() {
    run(async {
        const DIFFERS: &str = "exists_with_different_fields";
        let market = Market::open().await;
        let plain = || pay("ann", "bob", "100");
        for (id, terms) in [
            ("forced", json!({ "force": true })),
            ("named", json!({ "name": "a" })),
        ] {
            market.post(id, &[with(plain(), terms)]).await;
            assert_eq!(market.send(id, &[plain()]).await, DIFFERS);
        }
        let splits = json!({ "splits": [{ "account": "fees", "amount": "0.10" }] });
        market.post("split", &[with(plain(), splits)]).await;
        let spelled_out = [plain(), pay("bob", "fees", "10")];
        assert_eq!(market.send("split", &spelled_out).await, DIFFERS);

        market.post("cart", &cart()).await;
        market.post("books", &[step("capture", "cart/books")]).await;
        for (id, result) in [("books", "exists"), ("bikes", "created")] {
            let capture = step("capture", &format!("cart/{id}"));
            let batch = json!({ "transfers": [
                with(plain(), json!({ "id": format!("before-{id}"), "linked": true })),
                with(capture.clone(), json!({ "id": id })),
            ] });
            let answer = market.must("POST", "transfers/batch", batch).await;
            assert_eq!(answer["results"][1]["result"], result);
            assert_eq!(market.send(id, &[capture]).await, "exists");
        }
        market.nodes.end().await;
    });
}

#[test]
fn refunds_return_the_whole_of_a_part_that_exceeds_its_payment() {
    run(async {
        // Only a refund of this cluster version can have such a part.
        let mut market = Market::open_at(7).await;
        market
            .post("p", &[with(pay("ann", "bob", "100.00"), fee("10%"))])
            .await;
        let most = with(refund("p", "99.00"), json!({ "keep_fee": true }));
        market.post("r1", &[most]).await;
        assert_eq!(
            market.post("r2", &[step("refund", "p")]).await,
            ["r2 100", "r2/2 1000 fee fee r2"]
        );
        market.restart().await;
        let again = |amount| with(refund("r2", amount), json!({ "reversal": false }));
        assert_eq!(
            market.post("r3", &[again("0.40")]).await,
            ["r3 40", "r3/2 400 fee fee r3"]
        );
        market.post("r4", &[again("0.60")]).await;
        assert_eq!(market.balance("fees").await, "10.00");
        market.nodes.end().await;
    });
}

#[test]
fn a_single_transfer_can_have_a_fee() {
    run(async {
        let market = Market::open().await;
        let sale = |id: &str, payer| {
            with(
                with(pay(payer, "bob", "20.00"), fee("10%")),
                json!({ "id": id }),
            )
        };
        let posted = market.must("POST", "transfers", sale("p", "ann")).await;
        assert_eq!(posted["postings"][1]["role"], "fee");
        let same = with(pay("ann", "bob", "20.00"), fee("10%"));
        assert_eq!(market.send("p", &[same]).await, "exists");
        assert_eq!(market.balance("fees").await, "2.00");
        let refused = market.ask("POST", "transfers", sale("q", "s:books")).await;
        assert_eq!(refused.problem(), (422, "exceeds_credits".to_owned()));
        assert_eq!(refused.json()["errors"][0]["pointer"], "");
        let batch = json!({ "transfers": [sale("r", "ann")] });
        assert_eq!(
            market.ask("POST", "transfers/batch", batch).await.status,
            400
        );
        market.nodes.end().await;
    });
}
