//! Data of old releases that no folder of `tests/formats` has.

use std::time::Instant;

use quorate_machine::idempotency::fingerprint;
use quorate_machine::notes::Label;
use quorate_machine::postings::{Posting, PostingTerms};
use quorate_machine::{
    AccountRef, Command, Expect, KeyedCommand, KvPut, Limits, NewAccount, NewTransfer, Position,
    Reply, Step, TransferResult,
};
use quorate_test_support::wait::PATIENCE;
use serde_json::{Value, json};

use crate::cli::{expect, file};
use crate::market::{Market, pay, step, with};
use crate::nodes::{Nodes, run};

#[test]
fn a_reply_that_is_stored_under_a_key_with_quotes_is_found() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let put = Command::KvPut(KvPut {
            key: "a",
            value: b"v",
            expect: Expect::Any,
        });
        let stored = Command::Keyed(KeyedCommand {
            key: "\"k\"",
            fingerprint: fingerprint("PUT /v1/kv/{key}", &put),
            command: Box::new(put),
        });
        let raft = nodes.nodes[0].as_ref().unwrap().raft();
        let first = raft.write(&stored, Instant::now() + PATIENCE);
        let first = first.await.unwrap().index.to_string();

        let headers = [("idempotency-key", "\"k\"")];
        let again = nodes.put(1, "/v1/kv/a", &headers, "v").await;
        assert_eq!(again.header("idempotency-replayed"), "true", "{again:?}");
        assert_eq!(again.header("quorate-index"), first);
        let shown = nodes.get(1, "/v1/idempotency/k").await;
        assert_eq!(shown.json()["written_index"], first);
        nodes.end().await;
    });
}

#[test]
fn the_plain_chains_of_version_4_repeat_and_are_refunded() {
    run(async {
        let mut market = Market::open_at(4).await;
        let hold = |payee| with(pay("ann", payee, "100.00"), json!({ "kind": "hold" }));
        let capture = |more| with(step("capture", "held"), more);
        market.post("held", &[hold("bob")]).await;
        let part = capture(json!({ "amount": "30.00", "keep": true }));
        market.post("part", &[part]).await;
        // The leader has calculated the rest and its fee, and has reversed the steps for a whole transaction.
        let rest = capture(json!({ "amount": "70.00" }));
        market
            .post("rest", &[rest, pay("bob", "fees", "7.00")])
            .await;
        market
            .post("cart", &[hold("s:books"), hold("s:bikes")])
            .await;
        let reversed = ["cart/2", "cart/1"].map(|of| step("capture", of));
        market.post("bought", &reversed).await;

        market.restart().await;
        let rest = capture(json!({ "fee": { "account": "fees", "share": "10%" } }));
        assert_eq!(market.send("rest", &[rest]).await, "exists");
        let whole = step("capture", "cart");
        assert_eq!(market.send("bought", &[whole]).await, "exists");

        let keeping = with(step("refund", "rest"), json!({ "keep_fee": true }));
        let body = json!({ "id": "back", "postings": [keeping] });
        let refused = market.ask("POST", "transactions", body).await.json();
        let says_why = refused.to_string().contains("does not mark its fees");
        assert!(says_why, "{refused}");
        market.post("back", &[step("refund", "rest")]).await;
        assert_eq!(market.balance("bob").await, "30.00");
        market.nodes.end().await;
    });
}

/// Stores a refund as a leader did that had prepared it before the end of an upgrade, and returns the result of its repetition.
async fn repeat_refund_without_code(market: &Market) -> String {
    let payment = with(pay("ann", "bob", "5.00"), json!({ "code": 7 }));
    market.post("paid", &[payment]).await;
    let stored = with(step("refund", "paid"), json!({ "code": 0 }));
    market.post("back", &[stored]).await;
    market.send("back", &[step("refund", "paid")]).await
}

#[test]
fn a_step_without_an_inherited_code_repeats_although_it_came_after_the_upgrade() {
    run(async {
        let mut market = Market::open_at(5).await;
        market.restart().await;
        assert_eq!(repeat_refund_without_code(&market).await, "exists");
        market.nodes.end().await;
    });
}

#[test]
fn a_cluster_without_old_ledgers_looks_for_no_old_form() {
    run(async {
        let market = Market::open().await;
        assert_eq!(
            repeat_refund_without_code(&market).await,
            "exists_with_different_fields"
        );
        market.nodes.end().await;
    });
}

/// Writes a refund of all of the transfer `of`, without its parts, that says nothing about a dispute. No request gives this command.
async fn refund_silently(market: &Market, id: &str, of: &str, flags: &[&str]) {
    let earlier = market.get(&format!("transfers/{of}")).await;
    let text = |name: &str| earlier[name].as_str().unwrap();
    let of = Position {
        index: text("created_index").parse().unwrap(),
        record: earlier["seq"].as_u64().unwrap().try_into().unwrap(),
    };
    let transfer = NewTransfer {
        id,
        debit: AccountRef::Id(text("credit_account")),
        credit: AccountRef::Id(text("debit_account")),
        amount: 0,
        code: 0,
        linked: false,
        metadata: "",
        step: Step::Refund { of },
    };
    let terms = PostingTerms {
        label: Label {
            is_forced: flags.contains(&"force"),
            is_reversal: flags.contains(&"reversal"),
            ..Label::default()
        },
        ..PostingTerms::default()
    };
    let command = Command::Postings(vec![Posting { transfer, terms }]);
    let raft = market.nodes.nodes[0].as_ref().unwrap().raft();
    let reply = raft
        .write(&command, Instant::now() + PATIENCE)
        .await
        .unwrap()
        .reply;
    let is_created =
        matches!(&reply, Reply::Transfers(all) if matches!(all[..], [TransferResult::Created(_)]));
    assert!(is_created, "{id}: {reply:?}");
}

fn refund(of: &str, more: Value) -> Value {
    with(step("refund", of), more)
}

#[test]
fn a_refund_without_a_statement_repeats_only_with_the_one_that_it_has_meant() {
    run(async {
        let mut market = Market::open_at(6).await;
        for id in ["a", "b", "c", "d", "e", "f", "g"] {
            market.post(id, &[pay("ann", "bob", "10.00")]).await;
        }
        let (opens, denies) = (
            json!({ "chargeback": true }),
            json!({ "force": true, "chargeback": false }),
        );
        let (wins, repays) = (json!({ "dispute": "won" }), json!({ "reversal": false }));
        let withdraws = with(denies.clone(), json!({ "reversal": true }));
        let (force, both) = (&["force"][..], &["force", "reversal"][..]);
        let mut cases = vec![("undo-a", "a", force, &denies, &opens)];
        for (id, of) in [
            ("cb", "b"),
            ("cc", "c"),
            ("cd", "d"),
            ("ce", "e"),
            ("cf", "f"),
            ("cg", "g"),
        ] {
            cases.push((id, of, force, &opens, &denies));
        }
        cases.extend([
            ("won", "cb", both, &wins, &withdraws),
            ("gently", "cc", &["reversal"][..], &wins, &withdraws),
            ("repaid", "cd", &[][..], &repays, &wins),
            ("undo-e", "ce", both, &withdraws, &repays),
        ]);
        for (id, of, flags, _, _) in &cases {
            refund_silently(&market, id, of, flags).await;
        }
        market.restart().await;
        market.archive().await;
        for (id, of, _, meant, other) in cases {
            assert_eq!(
                market.send(id, &[refund(of, meant.clone())]).await,
                "exists",
                "{id}"
            );
            assert_eq!(
                market.send(id, &[refund(of, other.clone())]).await,
                "exists_with_different_fields",
                "{id}"
            );
        }
        market
            .complaint("cb", refund("b", json!({ "force": true })))
            .await;

        // The old chargebacks are not listed with their payments, but their disputes can end.
        assert_eq!(
            market.send("late", &[refund("undo-a", wins.clone())]).await,
            "wrong_kind"
        );
        assert_eq!(market.send("late", &[refund("cf", wins)]).await, "created");
        market
            .must("PUT", "transfers/cg/dispute", json!({ "dispute": "lost" }))
            .await;
        assert_eq!(market.ids("transactions?dispute=lost").await, ["cg"]);
        market.nodes.end().await;
    });
}

#[test]
fn during_an_upgrade_a_kept_fee_returns_once_the_payer_is_done_but_not_for_staff() {
    run(async {
        let mut market = Market::open_at(7).await;
        let admin = market.token.clone();
        let fee = json!({ "fee": { "account": "fees", "share": "10%" } });
        market
            .post("paid", &[with(pay("ann", "bob", "100.00"), fee)])
            .await;
        let taken = refund("paid", json!({ "chargeback": true, "keep_fee": true }));
        market.post("taken", &[taken]).await;
        let rest = [step("refund", "paid")];
        assert_eq!(market.send("back", &rest).await, "exceeds_remaining");
        market
            .must(
                "PUT",
                "transfers/taken/dispute",
                json!({ "dispute": "lost" }),
            )
            .await;
        market.act_as("staff", &crate::refund_scope::STAFF).await;
        assert_eq!(market.send("back", &rest).await, "forbidden");
        market.token = admin;
        assert_eq!(market.post("back", &rest).await, ["back 1000 fee fee"]);
        market.restart().await;
        assert_eq!(market.send("back", &rest).await, "exists");
        market.nodes.end().await;
    });
}

#[test]
fn personal_pairs_of_version_7_stay_readable_and_are_never_called_erased() {
    run(async {
        let mut market = Market::open_at(7).await;
        // This value even looks like a hash.
        let pairs = json!({ "personal.mail": format!("sha256:{}", "0".repeat(64)) });
        let metadata = &pairs.to_string();
        let account = Command::CreateAccount(NewAccount {
            id: "eve",
            ledger: "usd",
            code: 0,
            limits: Limits::default(),
            metadata,
        });
        let [eve, bob] = ["eve", "bob"].map(AccountRef::Id);
        let payment = Command::Transfers(vec![NewTransfer {
            id: "old",
            debit: eve,
            credit: bob,
            amount: 100,
            code: 0,
            linked: false,
            metadata,
            step: Step::Transfer,
        }]);
        let keyed = Command::Keyed(KeyedCommand {
            key: "k",
            fingerprint: fingerprint("POST /v1/accounts", &account),
            command: Box::new(account),
        });
        for command in [keyed, payment] {
            let raft = market.nodes.nodes[0].as_ref().unwrap().raft();
            raft.write(&command, Instant::now() + PATIENCE)
                .await
                .unwrap();
        }
        market.restart().await;
        market.must("POST", "cluster/upgrade", json!({})).await;

        let account = json!({ "id": "eve", "ledger": "usd", "metadata": pairs });
        let (key, body) = (("idempotency-key", "k"), account.to_string());
        let again = market.ask_with(key, "POST", "accounts", &body).await;
        assert_eq!(again.header("idempotency-replayed"), "true", "{again:?}");
        let payment = json!({ "id": "old", "metadata": pairs });
        let payment = with(pay("eve", "bob", "1.00"), payment);
        for (path, body) in [("accounts", account), ("transfers", payment)] {
            let again = market.must("POST", path, body).await;
            assert_eq!(again["result"], "exists");
            assert_eq!((&again["metadata"], again.get("erasable")), (&pairs, None));
        }

        let more = json!({ "metadata": { "personal.name": "Eve" } });
        market.must("PATCH", "transfers/old", more).await;
        let url = format!("http://{}", market.nodes.addresses[0]);
        let (_dir, token) = file("token", &market.token);
        let erase = format!("account erase eve --token-file {token} -o json");
        assert_eq!(
            expect(&url, 10, &erase).await.json(),
            json!({ "erased_of_account": 0, "erased_of_transfers": 1, "not_erasable": 2 })
        );
        assert_eq!(market.get("transfers/old").await["metadata"], pairs);

        let removal = json!({ "metadata": { "personal.mail": null } });
        market.must("PATCH", "accounts/eve", removal).await;
        let removed = &market.get("accounts/eve/history").await["data"][1]["changes"][0];
        assert_eq!(removed["before"]["metadata"], pairs);
        assert_eq!(removed["after"]["metadata"], json!({}));
        market.nodes.end().await;
    });
}
