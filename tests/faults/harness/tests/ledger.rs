//! The ledger in the words of the API, of an export and of the history.

use quorate_checkers::history::export::translate;
use quorate_checkers::history::{Call, Level};
use quorate_fault_harness::api::{Asked, Said, said};
use serde_json::{Value, json};

use super::response;

/// A call of `f` with that value.
fn asked(f: &str, value: &Value) -> Asked {
    let call = Call::parse(f, value).expect("the format");
    Asked {
        op: call.is_write().then(|| "q1".to_owned()),
        level: (!call.is_write()).then_some(Level::Lease),
        call,
        key: None,
        tag: None,
        min_index: None,
        session: None,
        max_staleness: None,
    }
}

#[track_caller]
fn answer(asked: &Asked, status: u16, body: &Value) -> Value {
    match said(
        asked,
        &response(status, &[("quorate-index", "9")], &body.to_string()),
    ) {
        Said::Done(told) => told.answer.value(),
        other => json!(format!("{other:?}")),
    }
}

#[test]
fn answers_about_the_ledger_are_understood_or_impossible() {
    let one = json!({"id": "q1", "from": "a", "to": "b", "amount": "5", "code": 1});
    let post = asked("post", &json!({"under": "k", "transfers": [one]}));
    let sums =
        |debits: &str, credits: &str| json!({"debits_posted": debits, "credits_posted": credits});
    let after = json!({"debit": sums("5", "0"), "credit": sums("0", "5")});
    let row = json!({
        "id": "q1", "debit_account": "a", "credit_account": "b", "amount": "5", "code": 1, "linked": false, "metadata": {},
        "result": "created", "status": "posted", "ledger": "l", "balances_after": after, "created_index": "9",
    });
    let created = json!([{"result": "created", "sums": [["5", "0"], ["0", "5"]], "made_at": 9}]);
    assert_eq!(answer(&post, 201, &row), created);
    let short = json!({"code": "exceeds_credits", "debits_posted": "5", "credits_posted": "7"});
    let exceeds = json!([{"result": "exceeds_credits", "sums": [["5", "7"]]}]);
    assert_eq!(answer(&post, 422, &short), exceeds);
    let problem = json!({"code": "exists_with_different_fields", "fields": ["amount"]});
    let differs = json!([{"result": "exists_with_different_fields", "fields": ["amount"]}]);
    assert_eq!(answer(&post, 409, &problem), differs);
    let batch = asked("batch", &json!({"transfers": [one, one]}));
    let results = json!([
        {"id": "q1", "result": "created", "seq": 0}, {"id": "q1", "result": "exists", "created_index": "9", "seq": 0},
    ]);
    let body = json!({"summary": {"refused": 0}, "results": results});
    let both = json!([{"result": "created"}, {"result": "exists", "made_at": 9}]);
    assert_eq!(answer(&batch, 200, &body), both);
    let list = asked(
        "list-accounts",
        &json!({"list-accounts": {"ledger": "l", "limit": 2}}),
    );
    let key = asked("show-key", &json!({"show-key": "k"}));
    let each = json!([{"result": "created", "created_index": "7", "seq": 0}, {"result": "refused", "code": "chain_open"}]);
    let held = json!({"key": "k", "written_index": "8", "result": {"result": "transfers", "transfers": each}});
    let fates = json!([{"result": "created", "made_at": 7}, {"result": "chain_open"}]);
    assert_eq!(
        answer(&key, 200, &held),
        json!({"key": {"written": 8, "fates": fates}})
    );
    let held = json!({"key": "k", "written_index": "8", "result": {"result": "exists"}});
    let fates = json!([{"result": "exists"}]);
    assert_eq!(
        answer(&key, 200, &held),
        json!({"key": {"written": 8, "fates": fates}})
    );
    let show = asked("show-account", &json!({"show-account": "a"}));
    assert_eq!(
        answer(&show, 404, &json!({"code": "account_not_found"})),
        json!("absent")
    );
    let odd = |field: &str, value: Value| {
        let mut odd = row.clone();
        odd[field] = value;
        odd
    };
    let absurd = [
        (&post, 200, row.clone()),
        (&post, 201, json!({"result": "created"})),
        (&post, 201, odd("amount", json!("6"))),
        (&post, 201, odd("status", json!("refused"))),
        (&post, 422, json!({"code": "exceeds_credits"})),
        (
            &post,
            409,
            json!({"code": "exists_with_different_fields", "fields": []}),
        ),
        (
            &post,
            422,
            json!({"code": "exists_with_different_fields", "fields": []}),
        ),
        (&post, 409, json!({"code": "exists_with_different_fields"})),
        (&post, 422, json!({"code": "unheard_of"})),
        (&batch, 207, body.clone()),
        (
            &batch,
            200,
            json!({"summary": {"refused": 0}, "results": [results[0]]}),
        ),
        (
            &batch,
            200,
            json!({"summary": {"refused": 0}, "results": [results[0], {"id": "q2", "result": "created"}]}),
        ),
        (&show, 404, json!({"code": "ledger_not_found"})),
        (&show, 200, json!({"id": "a"})),
        (&list, 404, json!({"code": "account_not_found"})),
    ];
    for (asked, status, body) in absurd {
        let told = answer(asked, status, &body).to_string();
        assert!(told.contains("Absurd"), "{status} {body}: {told}");
    }
}

const EXPORT: &str = r#"{"index":2,"term":1,"at":"2.0","f":"ledger","key":"bank","value":{"asset":"USD","scale":2},"result":true}
{"index":3,"term":1,"at":"3.0","op":"q1","f":"ledger","key":"l","value":{"asset":"EUR","scale":2},"result":true}
{"index":4,"term":1,"at":"4.0","f":"account","key":"q2","value":{"ledger":"l","code":1,"limits":1},"result":true}
{"index":5,"term":1,"at":"5.0","f":"account","key":"q2","value":{"ledger":"l","code":1,"limits":1}}
{"index":6,"term":1,"at":"6.0","op":"q3","f":"transfer","key":"q3","value":{"from":"a","to":"b","amount":"5","code":1},"result":true}
{"index":6,"term":1,"at":"6.1","op":"q3","f":"transfer","key":"q3","value":{"from":"a","to":"b","amount":"5","code":1},"result":true,"dup":true}
{"index":7,"term":1,"at":"7.0","op":"q4","f":"transfer","key":"q4.0","value":{"from":"a","to":"b","amount":"5","code":1,"linked":true},"result":false,"code":"chain_failed"}
{"index":7,"term":1,"at":"7.0","op":"q4","f":"transfer","key":"q4.1","value":{"from":"a","to":"b","amount":"6","code":1},"result":false,"code":"exceeds_credits"}
{"index":8,"term":1,"at":"8.0","op":"q5","f":"transfer","key":"q5","value":{"from":"a","to":"b","amount":"5","code":1},"result":true}
{"index":8,"term":1,"at":"8.0","op":"q3","f":"transfer","key":"q3","value":{"from":"a","to":"b","amount":"5","code":1},"result":true,"dup":true}
{"index":9,"term":1,"at":"9.0","op":"q4","f":"transfer","key":"q6","value":{"from":"a","to":"b","amount":"5","code":1},"result":false,"code":"idempotency_key_reused"}
{"index":9,"term":1,"at":"9.1","op":"q7","f":"transfer","key":"q7.0","value":{"from":"a","to":"b","amount":"5","code":1},"result":true,"dup":true}
{"index":9,"term":1,"at":"9.2","op":"q7","f":"transfer","key":"q7.0","value":{"from":"a","to":"b","amount":"5","code":1},"result":true,"dup":true}
"#;

#[test]
fn an_exported_ledger_command_becomes_its_request() {
    let text = translate(EXPORT).expect("an export");
    let lines = text
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"));
    let told: Vec<Value> = lines.collect();
    let brief: Vec<(&str, &str, bool)> = told
        .iter()
        .map(|entry| {
            (
                entry["op"].as_str().expect("a name"),
                entry["f"].as_str().expect("what"),
                entry["dup"] == true,
            )
        })
        .collect();
    let expected = [
        ("q1", "open-ledger", false),
        ("q2", "open-account", false),
        ("q2", "open-account", false),
        ("q3", "post", false),
        ("q3", "post", true),
        ("q4", "chain", false),
        ("q5", "batch", false),
        ("q6", "post", false),
        // The key is new, but its transfer exists by another command.
        ("q7", "post", false),
        ("q7", "post", true),
    ];
    assert_eq!(brief, expected);
    let results: Vec<String> = told
        .iter()
        .map(|entry| entry["result"].to_string())
        .collect();
    let said = [
        r#"["done"]"#,
        r#"["created"]"#,
        r#"["unsaid"]"#,
        r#"["created"]"#,
        r#"["exists"]"#,
        r#"["chain_failed","exceeds_credits"]"#,
        r#"["created","exists"]"#,
        r#"["idempotency_key_reused"]"#,
        r#"["exists"]"#,
        r#"["done"]"#,
    ];
    assert_eq!(results, said);
    assert_eq!(told[7]["value"]["under"], "q4");
    assert_eq!(told[6]["value"]["under"], Value::Null);
    let value = json!({"under": "q1", "ledger": {"id": "l", "asset": "EUR", "scale": 2}});
    assert_eq!(told[0]["value"], value);
}
