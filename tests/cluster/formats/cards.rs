//! The holds and the accounts that cluster version 8 has added, and the effects that they must keep.

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::CENTURY;
use super::marketplace::Age;
use super::responses::{amounts, check_repeated, post, post_step, response, write};

/// Creates the ledger, and the accounts that all cards share.
pub(super) fn open(cluster: &Cluster) {
    let ledger = json!({ "id": "cad", "asset": "CAD", "scale": 2, "time_zone": "America/Toronto" });
    write(cluster, "POST ledgers", &ledger);
    for id in ["hotel", "scheme"] {
        let account = json!({ "id": id, "ledger": "cad" });
        write(cluster, "POST accounts", &account);
    }
}

fn hold(age: Age, amount: &str) -> Value {
    json!({ "kind": "hold", "debit_account": age.id("card"), "credit_account": "hotel", "amount": amount, "expires_in": CENTURY })
}

fn transaction(age: Age, (step, posting): (&str, Value)) -> Value {
    json!({ "id": age.id(step), "postings": [posting], "metadata": { "date": age.date() } })
}

/// The transactions of a trip. In the end, the hold `stay` still reserves 200.00, and the card can spend nothing.
fn trip(age: Age) -> Vec<Value> {
    let (stay, card) = (age.id("stay"), age.id("card"));
    let fee = json!({ "account": "scheme", "share": "10%" });
    let mut fuel = hold(age, "spendable");
    fuel["max_amount"] = json!("50.00");
    let steps = [
        ("stay", hold(age, "200.00")),
        (
            "night",
            json!({ "kind": "adjust", "of": stay, "change": "100.00", "expires_in": CENTURY }),
        ),
        (
            "discount",
            json!({ "kind": "adjust", "of": stay, "change": "-20.00" }),
        ),
        (
            "advice",
            json!({ "kind": "adjust", "of": stay, "amount": "290.00", "force": true }),
        ),
        (
            "bill",
            json!({ "kind": "capture", "of": stay, "amount": "90.00", "keep": true, "fee": fee }),
        ),
        (
            "apology",
            json!({ "kind": "refund", "of": age.id("bill/1"), "amount": "30.00" }),
        ),
        ("taxi", hold(age, "10.00")),
        (
            "fare",
            json!({ "kind": "capture", "of": age.id("taxi"), "amount": "12.00", "excess": true }),
        ),
        // The hold has ended, so it covers nothing.
        (
            "toll",
            json!({ "kind": "capture", "of": age.id("taxi"), "amount": "3.00", "excess": true, "force": true }),
        ),
        // The first change voids the hold, and the second one finds it ended.
        ("parking", hold(age, "5.00")),
        (
            "left",
            json!({ "kind": "adjust", "of": age.id("parking"), "change": "-9.00" }),
        ),
        (
            "gone",
            json!({ "kind": "adjust", "of": age.id("parking"), "change": "-1.00" }),
        ),
        ("fuel", fuel),
        (
            "cash",
            json!({ "debit_account": card, "credit_account": age.id("till"), "amount": "spendable" }),
        ),
        (
            "tank",
            json!({ "kind": "adjust", "of": age.id("fuel"), "expires_in": "1ms" }),
        ),
    ];
    steps.map(|step| transaction(age, step)).into()
}

/// Steps that were refused for the state of their moment, each with its code. Their ids stay refused.
fn declined(age: Age) -> [(Value, &'static str); 3] {
    let stay = age.id("stay");
    let raise = json!({ "kind": "adjust", "of": stay, "change": "60.00" });
    let capture = json!({ "kind": "capture", "of": stay, "amount": "200.01" });
    [
        (transaction(age, ("suite", raise)), "exceeds_credits"),
        (transaction(age, ("minibar", capture)), "exceeds_remaining"),
        (
            transaction(age, ("spa", hold(age, "1.00"))),
            "account_frozen",
        ),
    ]
}

fn check_refused(cluster: &Cluster, (transaction, code): &(Value, &str)) {
    let refused = post(cluster, "transactions", transaction);
    assert_eq!(refused.field("code"), *code, "{}", refused.text());
}

/// An account whose side no limit implies, and which gets the limit of the other side later.
fn till(age: Age) -> Value {
    json!({ "id": age.id("till"), "ledger": "cad", "normal_side": "debit" })
}

/// Adds a card with a trip, and its refusals.
pub(super) fn add_trip(cluster: &Cluster, age: Age) {
    let card = json!({ "id": age.id("card"), "ledger": "cad", "credit_limit": "500.00" });
    write(cluster, "POST accounts", &card);
    write(cluster, "POST accounts", &till(age));
    for transaction in trip(age) {
        write(cluster, "POST transactions", &transaction);
    }
    wait_for("the expiry of an adjusted hold", PATIENCE, || {
        let fuel = response(cluster, &format!("/v1/transfers/{}", age.id("fuel")));
        (fuel["body"]["status"] == "expired").then_some(())
    });
    let limit = json!({ "limits": { "debits_must_not_exceed_credits": true } });
    write(
        cluster,
        &format!("PATCH accounts/{}", age.id("till")),
        &limit,
    );

    let [raise, capture, frozen] = declined(age);
    check_refused(cluster, &raise);
    check_refused(cluster, &capture);
    let freeze = format!("PUT accounts/{}/freeze", age.id("card"));
    write(cluster, &freeze, &json!({ "frozen": "debits" }));
    check_refused(cluster, &frozen);
    write(cluster, &freeze, &json!({ "frozen": "none" }));
}

/// The requests whose responses are kept.
pub(super) fn questions() -> Vec<String> {
    let of_trip = |age: Age| {
        let steps = ["stay", "taxi", "parking", "fuel"];
        let steps = steps.map(|hold| format!("/v1/transfers/{}/steps", age.id(hold)));
        steps.into_iter().chain([
            format!("/v1/accounts/{}", age.id("card")),
            format!("/v1/accounts/{}", age.id("till")),
            format!("/v1/accounts/{}/history", age.id("till")),
            format!("/v1/transfers/{}", age.id("cash")),
        ])
    };
    let lists = [
        "/v1/ledgers/cad/trial-balance",
        "/v1/transactions?ledger=cad&status=refused",
        "/v1/transfers?ledger=cad&status=held",
    ];
    let of_trips = Age::ALL.into_iter().flat_map(of_trip);
    of_trips.chain(lists.map(String::from)).collect()
}

/// The requests of the release are recognized, its refusals last, and its adjustments and limits decide about new requests.
pub(super) fn check_effects(cluster: &Cluster) {
    for age in Age::ALL {
        for transaction in trip(age) {
            check_repeated(cluster, "transactions", &transaction);
        }
        check_repeated(cluster, "accounts", &till(age));

        // After these two changes, each of the declined steps would succeed with a new id.
        let credit = json!({ "credit_limit": "900.00" });
        write(
            cluster,
            &format!("PATCH accounts/{}", age.id("card")),
            &credit,
        );
        let raise = json!({ "kind": "adjust", "of": age.id("stay"), "change": "0.01" });
        post_step(cluster, &age.id("cent"), &raise);
        for refusal in declined(age) {
            check_refused(cluster, &refusal);
        }

        let step = |kind: &str, of: &str| {
            let posting = json!({ "kind": kind, "of": age.id(of) });
            post_step(cluster, &age.id(&format!("{of}-{kind}")), &posting)
        };
        assert_eq!(amounts(&step("capture", "stay")), ["20001"]);
        assert_eq!(amounts(&step("refund", "fare")), ["1200"]);
        // A third of the bill was refunded without its fee of 9.00.
        assert_eq!(amounts(&step("refund", "bill")), ["6000", "600"]);
        let theft = json!({ "debit_account": age.id("till"), "credit_account": "hotel", "amount": "175.01" });
        check_refused(
            cluster,
            &(transaction(age, ("theft", theft)), "exceeds_credits"),
        );
    }
}
