//! An exported transfer that is posted again keeps its meaning, or is refused.

use serde_json::{Value, json};

use crate::cli::{expect, file, prepared, quorate};
use crate::market::with;
use crate::nodes::{Nodes, run};

const PAY: &str = "--debit bank --credit users:alice --amount 1.00";
const REFUSAL: &str = "a file contains only ordinary transfers";
const MEDIA: [(&str, &str); 2] = [("csv", "text/csv"), ("jsonl", "application/x-ndjson")];

async fn download(nodes: &Nodes, target: &str, media: &str) -> String {
    let response = nodes.ask(1, "GET", target, &[("accept", media)], "").await;
    assert_eq!(response.status, 200, "{response:?}");
    String::from_utf8(response.body.to_vec()).unwrap()
}

/// Checks that the command line and the API refuse `text` with a message that has `cause`.
async fn assert_refused((nodes, url): &(Nodes, String), text: &str, media: &str, cause: &str) {
    let (_dir, path) = file("export.txt", text);
    let ran = expect(url, 2, &format!("transfer batch {path}")).await;
    assert!(ran.err.contains(cause), "{text}\n{ran:?}");
    let headers = [("content-type", media)];
    let response = nodes
        .ask(1, "POST", "/v1/transfers/batch", &headers, text.to_owned())
        .await;
    assert_eq!(response.status, 400, "{text}\n{response:?}");
    assert!(response.json().to_string().contains(cause), "{response:?}");
}

#[test]
fn no_export_of_a_hold_or_a_step_is_posted_as_an_ordinary_transfer() {
    run(async {
        let (old, url) = prepared().await;
        let new = prepared().await;
        // Each list begins with an ordinary transfer, which has no kind.
        for line in [
            format!("send --id sent {PAY}"),
            format!("hold --id open {PAY}"),
            format!("hold --id taken {PAY}"),
            format!("hold --id freed {PAY}"),
            "capture taken --id capture".to_owned(),
            "void freed --id void".to_owned(),
            "refund sent --id refund".to_owned(),
        ] {
            expect(&url, 0, &format!("transfer {line}")).await;
        }
        let adjustment = json!({ "id": "raise", "kind": "adjust", "of": "open", "change": "1.00" });
        assert_eq!(old.post(1, "/v1/transfers", &adjustment).await.status, 201);
        for (format, media) in MEDIA {
            for command in [
                "list --ledger usd",
                "list --ledger usd --limit 2",
                "list --account bank --newest-first",
                "list --account bank --held",
                "steps sent",
                "steps freed",
                "show capture",
                "show void",
                "show raise",
            ] {
                let text = expect(&url, 0, &format!("transfer {command} -o {format}")).await;
                assert_refused(&new, &text.out, media, REFUSAL).await;
            }
            for target in ["/v1/transfers?ledger=usd", "/v1/accounts/bank/transfers"] {
                let text = download(&old, target, media).await;
                for cause in ["capture", "refund", REFUSAL] {
                    assert_refused(&new, &text, media, cause).await;
                }
            }
        }
        let forced = expect(&url, 0, &format!("transfer send {PAY} --force -o jsonl")).await;
        assert_refused(&new, &forced.out, "application/x-ndjson", REFUSAL).await;
        let sheet = expect(&url, 0, "transfer list --ledger usd -o spreadsheet").await;
        assert_refused(&new, &sheet.out, "text/csv", "unknown columns").await;
        assert_eq!(new.0.get(1, "/v1/transfers/sent").await.status, 404);
        old.end().await;
        new.0.end().await;
    });
}

#[test]
fn a_step_after_the_first_page_keeps_its_kind_in_csv() {
    run(async {
        let cluster = prepared().await;
        let (nodes, url) = &cluster;
        let transfer = |number| json!({ "id": format!("t{number}"), "debit_account": "bank", "credit_account": "users:alice", "amount": "0.01" });
        let batch = json!({ "transfers": Vec::from_iter((0..1001).map(transfer)) });
        assert_eq!(
            nodes.post(1, "/v1/transfers/batch", &batch).await.status,
            200
        );
        let ordinary = download(nodes, "/v1/transfers?ledger=usd", "text/csv").await;
        expect(url, 0, "transfer refund t0 --id back").await;
        let with_step = download(nodes, "/v1/transfers?ledger=usd", "text/csv").await;
        assert_eq!(ordinary.lines().next(), with_step.lines().next());
        for text in [
            expect(url, 0, "transfer list --ledger usd -o csv")
                .await
                .out,
            download(nodes, "/v1/transfers?ledger=usd", "text/csv").await,
        ] {
            let mut lines: Vec<&str> = text.lines().collect();
            assert!(
                lines[0].contains(",seq,status,kind,of,forced,decimal_amount,"),
                "{}",
                lines[0]
            );
            assert!(
                lines
                    .pop()
                    .unwrap()
                    .contains(",posted,refund,t0,false,0.01,")
            );
            assert_refused(&cluster, &text, "text/csv", REFUSAL).await;
            let (_dir, path) = file("ordinary.csv", lines.join("\n"));
            let ran = expect(url, 0, &format!("transfer batch {path} -o json")).await;
            assert_eq!(ran.json()["summary"]["exists"], 1001);
        }
        cluster.0.end().await;
    });
}

/// Returns the decimal amount, the date and the metadata of the transfer `id`.
async fn meaning(nodes: &Nodes, id: &str) -> Value {
    let row = nodes.get(1, &format!("/v1/transfers/{id}")).await.json();
    json!([row["decimal_amount"], row["date"], row["metadata"]])
}

#[test]
fn a_printed_transfer_is_posted_again_as_it_is_or_refused() {
    run(async {
        let (nodes, url) = prepared().await;
        expect(&url, 0, &format!("transfer send --id t {PAY}")).await;
        let printed = nodes.get(1, "/v1/transfers/t").await.json();
        let send = async |changes: Value| {
            let row = with(printed.clone(), changes);
            nodes.post(1, "/v1/transfers", &row).await
        };
        assert_eq!(send(json!({})).await.json()["result"], "exists");
        assert_eq!(send(json!({ "id": "copy" })).await.status, 201);
        assert_eq!(meaning(&nodes, "copy").await, meaning(&nodes, "t").await);
        for mut changes in [
            json!({ "amount": "200" }),
            json!({ "amount": "2.00" }),
            json!({ "decimal_amount": "2.00" }),
            json!({ "ledger": "eur" }),
            json!({ "status": "refused" }),
            json!({ "date": "31.01.2026" }),
            json!({ "forced": true }),
        ] {
            changes["id"] = json!("wrong");
            let refused = send(changes.clone()).await;
            assert_eq!(refused.status, 400, "{changes}: {refused:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_row_keeps_its_day_at_every_door() {
    run(async {
        let (nodes, url) = prepared().await;
        let ledger =
            json!({ "id": "nzd", "asset": "NZD", "scale": 2, "time_zone": "Pacific/Auckland" });
        assert_eq!(nodes.post(1, "/v1/ledgers", &ledger).await.status, 201);
        for id in ["a", "b"] {
            expect(&url, 0, &format!("account create {id} --ledger nzd")).await;
        }
        let row = |id: &str| {
            json!({ "id": id, "debit_account": "a", "credit_account": "b", "amount": "4700", "decimal_amount": "47.00",
                    "created_at": "2026-01-31T20:00:00Z", "created_index": "7" })
        };
        // Returns whether the door has accepted the row.
        let post = async |door: &str, id: &str| {
            let line = format!("{}\n", row(id));
            let (target, media) = match door {
                "json" => ("/v1/transfers", "application/json"),
                "upload" => ("/v1/transfers/batch", "application/x-ndjson"),
                _ => {
                    let (_dir, path) = file("rows.jsonl", line);
                    return quorate(&url, &["transfer", "batch", &path]).await.code == 0;
                }
            };
            nodes
                .ask(1, "POST", target, &[("content-type", media)], line)
                .await
                .status
                < 300
        };
        // This transfer has no date of its own, as if the row were from its list.
        expect(
            &url,
            0,
            "transfer send --id known --debit a --credit b --amount 47.00",
        )
        .await;
        for door in ["json", "upload", "command"] {
            for id in [door, door, "known"] {
                assert!(post(door, id).await, "{door}: {id}");
            }
            let dated = json!(["47.00", "2026-02-01", { "date": "2026-02-01" }]);
            assert_eq!(meaning(&nodes, door).await, dated, "{door}");
        }
        nodes.end().await;
    });
}

#[test]
fn no_csv_of_a_forced_transfer_is_posted_as_an_ordinary_one() {
    run(async {
        let cluster = prepared().await;
        let (nodes, url) = &cluster;
        for options in ["--id plain", "--id seized --force --code 7"] {
            let line = format!("transfer send {PAY} --metadata case=1 {options}");
            expect(url, 0, &line).await;
        }
        for command in [
            "transfer list --ledger usd",
            "transfer list --ledger usd --newest-first",
            "transfer list --metadata case=1",
            "transfer list --metadata case=1 --steps",
            "transfer show seized",
        ] {
            let text = expect(url, 0, &format!("{command} -o csv")).await.out;
            assert_refused(&cluster, &text, "text/csv", "the row has forced").await;
        }
        let text = download(nodes, "/v1/transfers?ledger=usd", "text/csv").await;
        assert_refused(&cluster, &text, "text/csv", "the row has forced").await;
        cluster.0.end().await;
    });
}

#[test]
fn a_copy_of_accounts_refuses_the_states_that_it_would_lack() {
    run(async {
        let (nodes, url) = prepared().await;
        let ok = async |line: &str| expect(&url, 0, line).await;
        let copy = async |code, format: &str| {
            let list = ok(&format!("account list -o {format}")).await;
            let (_dir, path) = file("accounts.txt", list.out);
            expect(&url, code, &format!("account batch {path}"))
                .await
                .err
        };
        copy(0, "csv").await;
        let without_freezes = ok("account list -o spreadsheet").await;
        ok("account close bank").await;
        ok("account freeze users:alice --side credits").await;
        for format in ["csv", "jsonl"] {
            let text = copy(2, format).await;
            assert!(
                text.contains("the account is closed") && text.contains("the account is frozen"),
                "{text}"
            );
        }
        let sheet = ok("account list -o spreadsheet").await;
        assert!(sheet.out.contains(",final,frozen,other_"), "{sheet:?}");
        assert_eq!(sheet.out.lines().next(), without_freezes.out.lines().next());
        assert!(sheet.out.ends_with(",credits,\r\n"), "{sheet:?}");
        nodes.end().await;
    });
}
