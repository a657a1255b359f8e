//! The two laws about a single step that has succeeded.

use std::collections::BTreeSet;

use quorate_test_support::http::Response;
use serde_json::Value;

use super::draw::Step;
use super::node::{Node, postings_of};

/// Asserts that a refund has paid the payer, unless it names a part or returns a kept fee. Returns whether it has done the last.
pub(super) fn check_refund(node: &mut Node, step: &Step, response: &Response) -> bool {
    let Step::Of(reference, _) = step else {
        return false;
    };
    let mut has_returned_fee = false;
    for refund in postings_of(response)
        .iter()
        .filter(|posting| posting["kind"] == "refund")
    {
        let named = |id: &Value| {
            reference
                .postings
                .iter()
                .find(|posting| posting["id"] == *id)
        };
        let earlier = named(&refund["of_id"]).unwrap();
        assert_eq!(refund["credit_account"], earlier["debit_account"]);
        let Some(payment) = named(&earlier["part_of"]).filter(|_| refund["part_of"].is_null())
        else {
            continue;
        };
        assert_eq!(
            refund["role"], "fee",
            "a split has moved without its payment: {step:?}"
        );
        let steps = node.transfer(&payment["id"], "/steps?limit=1000")["data"].take();
        let is_open_dispute =
            |other: &Value| other["of_id"] == payment["id"] && other["dispute"] == "open";
        assert!(
            !steps.as_array().unwrap().iter().any(is_open_dispute),
            "only the fee has moved while a dispute is open: {step:?}"
        );
        has_returned_fee = true;
    }
    has_returned_fee
}

/// Asserts that the response names each posting that the step has left out, and that a capture has left out no ledger because its
/// holds have expired. Returns whether a posting was left out.
pub(super) fn check_skipped(node: &mut Node, step: &Step, response: &Response) -> bool {
    let Step::Of(reference, fields) = step else {
        return false;
    };
    let posted = postings_of(response);
    let is_left_out = |earlier: &&Value| {
        let is_kept = fields["keep_fee"] == true && earlier["role"] == "fee";
        !is_kept
            && posted
                .iter()
                .all(|posting| posting["of_id"] != earlier["id"])
    };
    let left_out = Vec::from_iter(reference.postings.iter().filter(is_left_out));
    if fields["kind"] == "capture" {
        for hold in &left_out {
            let of_ledger = reference
                .postings
                .iter()
                .filter(|other| other["ledger"] == hold["ledger"]);
            let statuses = Vec::from_iter(
                of_ledger.map(|other| node.transfer(&other["id"], "")["status"].take()),
            );
            assert!(
                statuses.contains(&"captured".into()) || !statuses.contains(&"expired".into()),
                "a capture has left out the expired ledger {}: {step:?}",
                hold["ledger"]
            );
        }
    }
    let id = |posting: &Value| posting["id"].as_str().unwrap().to_owned();
    let named = BTreeSet::from_iter(
        response.json()["skipped"]
            .as_array()
            .into_iter()
            .flatten()
            .map(id),
    );
    assert_eq!(
        named,
        left_out.into_iter().map(id).collect(),
        "the response names other postings than were left out: {step:?}"
    );
    let warning = response.header("quorate-warning");
    assert_eq!(
        warning.is_some_and(|text| named.iter().any(|id| text.contains(id))),
        !named.is_empty(),
        "{warning:?}"
    );
    !named.is_empty()
}
