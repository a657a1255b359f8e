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
        metadata: false,
        query: "?consistency=lease".to_owned(),
        ack: "?ack=all",
        run: "r".to_owned(),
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
