//! The two forms of the messages, and their limits.

mod generator;

use serde_json::json;

use crate::event::EventType;
use crate::request_op::Request;
use crate::shape::{DEPTH_MAX, FIELDS_MAX, Shape};
use crate::{
    Event, Message, RangeRequest, RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
    WatchResponse, watch_request,
};

#[test]
fn messages_have_the_bytes_of_the_protocol() {
    let create = b"\x0a\x01a\x2a\x02\x00\x01\x28\x01\x30\x01\x78\x05";
    let wanted = WatchCreateRequest {
        key: "a".into(),
        filters: vec![0, 1, 1],
        prev_kv: true,
        ..Default::default()
    };
    assert_eq!(WatchCreateRequest::decode(&create[..]), Ok(wanted));
    let watched = WatchResponse {
        watch_id: -1,
        events: vec![Event {
            r#type: EventType::Delete.into(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let bytes = b"\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x5a\x02\x08\x01";
    assert_eq!(watched.encode_to_vec(), bytes);
    let text = json!({ "watch_id": "-1", "events": [{ "type": "DELETE" }] });
    assert_eq!(json!(watched), text);
}

#[test]
fn json_is_read_in_each_form_that_clients_send() {
    let read = |range| {
        serde_json::from_value::<TxnRequest>(json!({ "success": [{ "requestRange": range }] }))
    };
    let usual = json!({ "key": "+/8=", "limit": "7", "sort_order": "DESCEND" });
    let other = json!({ "key": "-_\n8", "limit": 7, "sortOrder": 2, "revision": null, "new": 1 });
    assert_eq!(
        json!(read(other).unwrap()),
        json!({ "success": [{ "request_range": usual }] })
    );
    for wrong in [
        json!({ "key": "!" }),
        json!({ "limit": "seven" }),
        json!({ "sort_order": "UP" }),
    ] {
        assert!(read(wrong.clone()).is_err(), "{wrong}");
    }
}

#[test]
fn broken_deep_and_huge_requests_are_refused() {
    for broken in [&b"\x0a\x02a"[..], b"\x18\x80", b"\x0b"] {
        assert_eq!(Shape::Flat.fields(broken), None, "{broken:?}");
    }
    for mistyped in [&b"\x08\x01"[..], b"\x1a\x00"] {
        assert!(RangeRequest::decode(mistyped).is_err(), "{mistyped:?}");
    }
    let nest = |inner, _| TxnRequest {
        failure: vec![RequestOp {
            request: Some(Request::RequestTxn(inner)),
        }],
        ..Default::default()
    };
    let deep = |count| {
        let txn = (0..count).fold(TxnRequest::default(), nest);
        Shape::Txn.fields(&txn.encode_to_vec())
    };
    assert_eq!(deep(DEPTH_MAX / 2), Some(DEPTH_MAX));
    assert_eq!(deep(DEPTH_MAX / 2 + 1), None);
    let wide = |count| Shape::Txn.fields(&b"\x0a\x00".repeat(count));
    assert_eq!(
        [FIELDS_MAX, FIELDS_MAX + 1].map(wide),
        [Some(FIELDS_MAX), None]
    );
    let create = WatchCreateRequest {
        filters: vec![1; FIELDS_MAX],
        ..Default::default()
    };
    let request_union = Some(watch_request::RequestUnion::CreateRequest(create));
    let watch = WatchRequest { request_union }.encode_to_vec();
    assert_eq!(Shape::Watch.fields(&watch), None);
}
