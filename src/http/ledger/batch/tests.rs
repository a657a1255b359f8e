use std::iter::{empty, once};

use axum::response::IntoResponse;
use http_body_util::BodyExt;
use quorate_machine::{BATCH_LEN_MAX, Position};
use serde_json::{Value, json};

use super::*;
use crate::ledger::posting::prepare_without_state;

fn body(transfers: &Value) -> Vec<u8> {
    json!({ "transfers": transfers }).to_string().into_bytes()
}

fn transfer(id: &str) -> Value {
    json!({ "id": id, "debit_account": "a", "credit_account": "b", "amount_minor": "1" })
}

#[test]
fn a_full_batch_is_read_and_one_more_is_refused() {
    let many: Vec<_> = (0..BATCH_LEN_MAX)
        .map(|i| transfer(&i.to_string()))
        .collect();
    assert_eq!(
        read(&body(&json!(many)), BATCH_LEN_MAX).unwrap().len(),
        BATCH_LEN_MAX
    );
    let more: Vec<_> = (0..=BATCH_LEN_MAX)
        .map(|i| transfer(&i.to_string()))
        .collect();
    let Err(ApiError::Problem(refused)) = read(&body(&json!(more)), BATCH_LEN_MAX) else {
        panic!("it was taken")
    };
    assert_eq!(refused.code.name(), "too_many_items");
}

#[tokio::test]
async fn the_answer_tells_the_fate_of_each_in_order() {
    let text = body(&json!([transfer("a"), transfer("b"), transfer("c")]));
    let sent = read(&text, BATCH_LEN_MAX).unwrap();
    let postings = prepare_without_state(&sent, Chains::OfTransfers).unwrap();
    let at = Position {
        index: 4,
        record: 1,
    };
    let results = [
        TransferResult::Created(at),
        TransferResult::Exists(at),
        TransferResult::Refused(Refusal::ChainFailed),
    ];
    let some = answer(&describe(
        5,
        &postings,
        &results,
        once((String::new(), None)),
        true,
    ))
    .into_response();
    assert_eq!(some.status(), StatusCode::MULTI_STATUS);
    assert!(!some.headers().contains_key(REFUSED_EARLIER));
    let json: Value =
        serde_json::from_slice(&some.into_body().collect().await.unwrap().to_bytes()).unwrap();
    assert_eq!(
        json["summary"],
        json!({ "created": 1, "exists": 1, "refused": 1 })
    );
    assert_eq!(
        json["results"][0],
        json!({ "id": "a", "result": "created", "seq": 1 })
    );
    assert_eq!(json["results"][1]["created_index"], "4");
    assert_eq!(json["results"][2]["code"], "chain_failed");
    let all = answer(&describe(5, &postings[..1], &results[..1], empty(), true)).into_response();
    assert_eq!(all.status(), StatusCode::OK);
}
