use serde_json::Value;

use super::*;

fn shape(workload: Workload) -> Shape {
    Shape {
        workload,
        keys: 10,
        value_bytes: 7,
        accounts: 2,
        batch: 3,
        hold: false,
        capture: false,
        scattered: false,
        random_ids: false,
        metadata: false,
        query: "?consistency=lease".to_owned(),
        ack: "?ack=all",
        run: "r".to_owned(),
        captures: 0,
    }
}

fn request(workload: Workload) -> (String, Vec<u8>) {
    let mut out = Vec::new();
    Maker::new(&shape(workload), "", 0).next(&mut out);
    let head = out.windows(4).position(|end| end == b"\r\n\r\n").unwrap();
    (
        String::from_utf8(out[..head].to_vec()).unwrap(),
        out[head + 4..].to_vec(),
    )
}

#[test]
fn a_transfer_can_be_a_hold_and_can_have_metadata() {
    for (hold, metadata) in [(true, false), (false, true), (true, true)] {
        let shape = Shape {
            hold,
            metadata,
            ..shape(Workload::Transfer)
        };
        let mut maker = Maker::new(&shape, "", 0);
        maker.next(&mut Vec::new());
        let transfer: Value = serde_json::from_slice(&maker.body).unwrap();
        assert_eq!(transfer["kind"] == "hold", hold, "{transfer}");
        assert_eq!(
            transfer["metadata"]["order"] == transfer["id"],
            metadata,
            "{transfer}"
        );
    }
}

#[test]
fn a_client_captures_the_holds_that_another_one_has_placed() {
    let ids = |capture: bool, client, number, field: &str| {
        let shape = Shape {
            hold: !capture,
            capture,
            ..shape(Workload::TransferBatch)
        };
        let mut maker = Maker::new(&shape, "", client);
        maker.seek(number);
        maker.next(&mut Vec::new());
        let batch: Value = serde_json::from_slice(&maker.body).unwrap();
        [0, 1, 2].map(|place| {
            batch["transfers"][place][field]
                .as_str()
                .unwrap()
                .to_owned()
        })
    };
    let holds = ids(false, 1, 5, "id");
    assert_eq!(ids(true, 2, 5, "of"), holds);
    let others = [ids(true, 2, 5, "id"), ids(false, 1, 6, "id")].concat();
    assert!(others.iter().all(|id| !holds.contains(id)), "{others:?}");
}

/// Returns `field` of all transfers in the first ten batches of a run.
fn fields(shape: &Shape, field: &str) -> Vec<String> {
    let mut all = Vec::new();
    for number in 0..10 {
        let mut maker = Maker::new(shape, "", number % 4);
        maker.seek(number);
        maker.next(&mut Vec::new());
        let batch: Value = serde_json::from_slice(&maker.body).unwrap();
        for transfer in batch["transfers"].as_array().unwrap() {
            all.push(transfer[field].as_str().unwrap().to_owned());
        }
    }
    all
}

#[test]
fn scattered_captures_take_every_hold_once_in_another_order() {
    for random_ids in [false, true] {
        let plain = Shape {
            random_ids,
            ..shape(Workload::TransferBatch)
        };
        let holds = Shape {
            hold: true,
            ..plain.clone()
        };
        let captures = Shape {
            capture: true,
            scattered: true,
            captures: 30,
            ..plain
        };
        let (mut placed, mut captured) = (fields(&holds, "id"), fields(&captures, "of"));
        assert_eq!(placed.is_sorted(), !random_ids);
        assert_ne!(captured, placed);
        placed.sort_unstable();
        captured.sort_unstable();
        assert_eq!(captured, placed);
    }
}

#[test]
fn a_payment_is_a_hold_and_its_capture_with_a_fee() {
    for (workload, path, hold, capture) in [
        (Workload::Payment, "/v1/transactions", "", ""),
        (
            Workload::PaymentBatch,
            "/v1/transactions/batch",
            "/transfers/2",
            "/transactions/2",
        ),
    ] {
        let mut maker = Maker::new(&shape(workload), "", 7);
        let mut out = Vec::new();
        for _ in 0..2 {
            maker.next(&mut out);
            let holds: Value = serde_json::from_slice(&maker.body).unwrap();
            maker.complete_payments(&mut out);
            let captures: Value = serde_json::from_slice(&maker.body).unwrap();
            assert!(out.starts_with(format!("POST {path}?ack=all ").as_bytes()));
            let hold = holds.pointer(hold).unwrap();
            let capture = captures.pointer(capture).unwrap();
            assert_eq!(hold["kind"], "hold");
            assert_ne!(capture["id"], hold["id"]);
            assert_eq!(capture["postings"][0]["of"], hold["id"]);
            assert_eq!(capture["postings"][0]["fee"]["account"], FEE_ACCOUNT);
        }
    }
}

#[test]
fn a_batch_of_payments_has_room_for_their_fees() {
    let full = Shape {
        batch: 8190,
        ..shape(Workload::PaymentBatch)
    };
    assert_eq!(full.items(), 4095);
}

#[test]
fn requests_are_what_the_api_takes() {
    let (head, body) = request(Workload::KvPut);
    assert!(head.starts_with("PUT /v1/kv/bench/0000000"), "{head}");
    assert!(head.contains("?ack=all HTTP/1.1"), "{head}");
    assert_eq!(body.len(), 7);
    let (head, body) = request(Workload::KvGet);
    assert!(head.contains("?consistency=lease HTTP/1.1"), "{head}");
    assert!(body.is_empty());
    let (_, body) = request(Workload::Transfer);
    let transfer: Value = serde_json::from_slice(&body).unwrap();
    assert_ne!(transfer["debit_account"], transfer["credit_account"]);
    let (head, body) = request(Workload::TransferBatch);
    assert!(
        head.contains(&format!("content-length: {}", body.len())),
        "{head}"
    );
    let batch: Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(batch["transfers"].as_array().unwrap().len(), 3);
    assert_ne!(batch["transfers"][0]["id"], batch["transfers"][1]["id"]);
}
