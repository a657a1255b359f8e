//! The data that cluster version 6 has added, and the effects that it must keep.

use quorate_test_support::cluster::Cluster;
use serde_json::{Value, json};

use super::marketplace::Age;
use super::responses::{amounts, check_repeated, post, post_step};
use crate::write_until_done;

/// The code of each sale, which its steps take over.
const CODE: u16 = 5;

/// Creates the ledger and its accounts.
pub(super) fn open(cluster: &Cluster) {
    let create = |path, body: Value| write_until_done(cluster, "POST", path, &body.to_string());
    create(
        "/v1/ledgers",
        json!({ "id": "chf", "asset": "CHF", "scale": 2 }),
    );
    for id in ["card", "store", "platform", "voucher"] {
        create("/v1/accounts", json!({ "id": id, "ledger": "chf" }));
    }
}

/// An id above 40 bytes, which earlier cluster versions store as a hash.
fn long_id(age: Age) -> String {
    age.id(&"tip".repeat(20))
}

/// The transactions of a sale. In the end, all of its payment can be refunded again.
fn sale(age: Age) -> Vec<Value> {
    let (goods, fee) = (
        age.id("sale/goods"),
        json!({ "account": "platform", "share": "10%" }),
    );
    let steps = [
        // The voucher is empty, so its posting is skipped.
        (
            age.id("sale"),
            json!([
                { "name": "credit", "debit_account": "voucher", "credit_account": "card", "amount": "available", "optional": true },
                { "name": "goods", "debit_account": "card", "credit_account": "store", "amount": "100.00", "code": CODE, "fee": fee }
            ]),
        ),
        (
            age.id("mistake"),
            json!([{ "kind": "refund", "of": goods, "amount": "20.00" }]),
        ),
        (
            age.id("corrected"),
            json!([{ "kind": "refund", "of": age.id("mistake"), "reversal": true }]),
        ),
        (
            age.id("disputed"),
            json!([{ "kind": "refund", "of": goods, "force": true, "chargeback": true, "keep_fee": true }]),
        ),
        (
            age.id("won"),
            json!([{ "kind": "refund", "of": age.id("disputed"), "dispute": "won" }]),
        ),
        (
            long_id(age),
            json!([{ "debit_account": "card", "credit_account": "store", "amount": "0.50" }]),
        ),
    ];
    let transaction = |(id, postings)| json!({ "id": id, "postings": postings });
    steps.map(transaction).into()
}

/// Adds a sale. Then changes metadata, which gives rows in the index of changes.
pub(super) fn add_sale(cluster: &Cluster, age: Age) {
    for transaction in sale(age) {
        let created = post(cluster, "transactions", &transaction);
        assert_eq!(created.status, 201, "{}", created.text());
    }
    let change = json!({ "metadata": { "last": age.id("sale") } }).to_string();
    let tip = format!("/v1/transfers/{}", long_id(age));
    for path in ["/v1/accounts/store", &tip] {
        write_until_done(cluster, "PATCH", path, &change);
    }
}

/// The requests whose responses are kept.
pub(super) fn questions() -> Vec<String> {
    let of_sale = |age: Age| {
        [
            format!("/v1/transactions/{}", age.id("sale")),
            format!("/v1/transfers/{}/steps", age.id("won")),
            format!("/v1/transfers/{}", long_id(age)),
        ]
    };
    let lists = ["/v1/accounts/store", "/v1/transactions?dispute=won"].map(String::from);
    let of_sales = Age::ALL.into_iter().flat_map(of_sale);
    of_sales.chain(lists).collect()
}

/// The requests of the release are recognized, and its reversals have made each sale refundable.
pub(super) fn check_effects(cluster: &Cluster) {
    for age in Age::ALL {
        for transaction in sale(age) {
            check_repeated(cluster, "transactions", &transaction);
        }
        let refund = json!({ "kind": "refund", "of": age.id("sale/goods") });
        let postings = post_step(cluster, &age.id("cancelled"), &refund);
        assert_eq!(amounts(&postings), ["10000", "1000"]);
        assert_eq!(postings[0]["code"], CODE);
    }
}
