//! The two laws about a single step that has succeeded.

use std::collections::BTreeSet;

use quorate_test_support::http::Response;
use serde_json::Value;

use super::draw::Step;
use super::node::postings_of;

/// The minor units that the rounding of two parts and a few reversals can add to the refund of a part.
const ROUNDING_MAX: u64 = 12;

/// Asserts that a refund has paid the payer, and has returned at most the same fraction of each part. Returns whether it had a part.
pub(super) fn check_refund(step: &Step, response: &Response) -> bool {
    let Step::Of(reference, _) = step else {
        return false;
    };
    let named = |id: &Value| {
        reference
            .postings
            .iter()
            .find(|posting| posting["id"] == *id)
    };
    let amount = |posting: &Value| posting["amount"].as_str().unwrap().parse::<u64>().unwrap();
    let (posted, mut has_part) = (postings_of(response), false);
    for refund in posted.iter().filter(|posting| posting["kind"] == "refund") {
        let earlier = named(&refund["of_id"]).unwrap();
        assert_eq!(refund["credit_account"], earlier["debit_account"]);
        let Some(payment) = named(&earlier["part_of"]) else {
            continue;
        };
        let to_payer = posted.iter().find(|other| other["of_id"] == payment["id"]);
        let to_payer =
            to_payer.unwrap_or_else(|| panic!("a part has moved without its payment: {step:?}"));
        let fraction = amount(earlier) * amount(to_payer) / amount(payment);
        assert!(
            amount(refund) <= fraction + ROUNDING_MAX,
            "{refund} is more than its fraction of {fraction}: {step:?}"
        );
        has_part = true;
    }
    has_part
}

/// Asserts that the response names each posting that the step has left out, and that a capture has left out no ledger.
/// Returns whether a posting was left out.
pub(super) fn check_skipped(step: &Step, response: &Response) -> bool {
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
            assert!(
                posted.iter().any(|other| other["ledger"] == hold["ledger"]),
                "a capture has left out the ledger {}: {step:?}",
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
    !named.is_empty()
}
