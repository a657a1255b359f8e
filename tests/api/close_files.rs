//! The digest of a close and its file: their content, who sees them, and the closes that have none.

use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

const CLOSE: &str = "ledgers/usd/close";

async fn post(market: &Market, id: &str, date: &str, posting: Value) {
    let body = json!({ "id": id, "metadata": { "date": date }, "postings": [posting] });
    market.must("POST", "transactions", body).await;
}

/// Closes the days before `before`, and returns the digest.
async fn close(market: &Market, before: &str) -> Value {
    let body = json!({ "before": before, "time_zone": "UTC" });
    let is_complete =
        || async { market.must("PUT", CLOSE, body.clone()).await["complete"] == true };
    market.nodes.wait_for(is_complete).await;
    market.get(CLOSE).await["digest"].take()
}

/// Returns the lines of a file, or else the status and the code of the error.
async fn file(market: &Market, before: &str) -> Result<Vec<Value>, (u16, String)> {
    let path = format!("ledgers/usd/closes/{before}");
    let answer = market.ask("GET", &path, Value::Null).await;
    if answer.status != 200 {
        return Err(answer.problem());
    }
    let lines = serde_json::Deserializer::from_slice(&answer.body).into_iter();
    Ok(lines.map(Result::unwrap).collect())
}

/// Returns the ids of the transfers and the accounts in `lines`.
fn ids(lines: &[Value]) -> String {
    let id = |line: &Value| {
        line["transfer"]
            .as_str()
            .or(line["account"].as_str())
            .map(str::to_owned)
    };
    Vec::from_iter(lines.iter().filter_map(id)).join(" ")
}

async fn change(market: &Market, id: &str, metadata: Value) -> u16 {
    let (path, body) = (format!("transfers/{id}"), json!({ "metadata": metadata }));
    market.ask("PATCH", &path, body).await.status
}

#[test]
fn a_file_has_the_transfers_of_its_days_and_needs_no_earlier_period_file() {
    run(async {
        let mut market = Market::open().await;
        post(&market, "jan", "2020-01-05", pay("ann", "bob", "700")).await;
        let hold = with(pay("ann", "fees", "50"), json!({ "kind": "hold" }));
        post(&market, "held", "2020-01-06", hold).await;
        assert_eq!(
            market.send("refused", &[pay("s:books", "ann", "1")]).await,
            "exceeds_credits"
        );
        let january = close(&market, "2020-02-01").await;
        let lines = file(&market, "2020-02-01").await.unwrap();
        assert_eq!(ids(&lines), "jan ann bob");
        let paid = lines[1]["position"].clone();
        market.archive().await;
        market.delete_period_files().await;

        post(&market, "march", "2020-03-01", pay("ann", "bob", "1")).await;
        let refund = with(step("refund", "jan"), json!({ "amount": "2.00" }));
        post(&market, "back", "2020-02-29", refund).await;
        post(&market, "taken", "2020-02-01", step("capture", "held")).await;
        let february = close(&market, "2020-03-01").await;
        let lines = file(&market, "2020-03-01").await.unwrap();
        assert_eq!(ids(&lines), "back taken ann bob fees");
        let head = json!({
            "format": "quorate-close-1", "ledger": "usd", "asset": "USD", "scale": 2, "time_zone": "UTC",
            "from": "2020-02-01", "before": "2020-03-01", "previous": january,
        });
        let back = market.get("transfers/back").await;
        let position = format!(
            "{}.{}",
            back["created_index"].as_str().unwrap(),
            back["seq"]
        );
        let transfer = json!({
            "transfer": "back", "position": position, "date": "2020-02-29", "time": back["created_at"], "author": "admin",
            "kind": "refund", "of": paid, "debit": "bob", "credit": "ann", "amount": "200", "code": 0,
            "metadata": { "date": "2020-02-29" },
        });
        let account = json!({
            "account": "ann", "opening": { "debits": "700", "credits": "0" }, "closing": { "debits": "750", "credits": "200" },
        });
        assert_eq!(
            [&lines[0], &lines[1], &lines[3]],
            [&head, &transfer, &account]
        );

        for (before, status, code) in [
            ("2020-02-01", 410, "history_archived"),
            ("2020-02-02", 404, "close_not_found"),
            ("2020-02-30", 400, "invalid_value"),
        ] {
            assert_eq!(file(&market, before).await, Err((status, code.to_owned())));
        }
        market.act_as("desk", &["ledger:read:s:"]).await;
        assert_eq!(market.get(CLOSE).await["digest"], february);
        assert_eq!(file(&market, "2020-03-01").await.unwrap_err().0, 403);
        market.nodes.end().await;
    });
}

#[test]
fn a_close_fixes_all_metadata_of_its_transfers_apart_from_erasure() {
    run(async {
        let market = Market::open().await;
        let metadata = json!({ "date": "2020-01-05", "invoice": "A1", "personal.a": "Ann", "personal.b": "Bob" });
        for (id, kind) in [("paid", json!({})), ("held", json!({ "kind": "hold" }))] {
            let posting = with(pay("ann", "bob", "5"), kind);
            let body = json!({ "id": id, "metadata": metadata, "postings": [posting] });
            market.must("POST", "transactions", body).await;
        }
        post(&market, "open", "2020-02-01", pay("ann", "bob", "1")).await;
        close(&market, "2020-02-01").await;
        let lines = file(&market, "2020-02-01").await.unwrap();
        for refused in [
            json!({ "invoice": "A2" }),
            json!({ "invoice": null }),
            json!({ "note": "late" }),
            json!({ "personal.a": "Eve" }),
            json!({ "personal.c": "Eve" }),
            json!({ "personal.a": null, "invoice": "A2" }),
        ] {
            let body = json!({ "metadata": refused });
            let answer = market.ask("PATCH", "transfers/paid", body).await;
            assert_eq!(
                answer.problem(),
                (422, "date_closed".to_owned()),
                "{refused}"
            );
            assert!(
                answer.json()["detail"]
                    .as_str()
                    .unwrap()
                    .contains("keeps its metadata")
            );
        }
        assert_eq!(market.get("transfers/paid").await["metadata"], metadata);
        for (id, metadata, status) in [
            ("paid", json!({ "invoice": "A1" }), 200),
            (
                "paid",
                json!({ "personal.a": null, "personal.c": null }),
                200,
            ),
            ("paid", json!({ "personal.a": "Ann" }), 422),
            (
                "paid",
                json!({ "personal.a": null, "personal.b": null }),
                200,
            ),
            ("held", json!({ "invoice": "A2" }), 200),
            ("open", json!({ "invoice": "A2" }), 200),
        ] {
            assert_eq!(
                change(&market, id, metadata.clone()).await,
                status,
                "{id} {metadata}"
            );
        }
        assert_eq!(file(&market, "2020-02-01").await, Ok(lines));
        market.nodes.end().await;
    });
}

#[test]
fn closes_of_cluster_version_7_get_their_digests_when_the_last_one_is_repeated() {
    run(async {
        let mut market = Market::open_at(7).await;
        for (date, before) in [("2020-01-05", "2020-02-01"), ("2020-02-05", "2020-03-01")] {
            post(&market, date, date, pay("ann", "bob", "5")).await;
            assert_eq!(close(&market, before).await, Value::Null);
        }
        let invoice = |number| json!({ "invoice": number });
        assert_eq!(change(&market, "2020-01-05", invoice("A2")).await, 200);
        market.restart().await;
        market.must("POST", "cluster/upgrade", json!({})).await;
        assert_eq!(change(&market, "2020-01-05", invoice("A3")).await, 422);
        assert_eq!(
            file(&market, "2020-02-01").await.unwrap_err().1,
            "close_not_found"
        );

        let february = close(&market, "2020-03-01").await;
        assert_eq!(
            file(&market, "2020-02-01").await.unwrap()[1]["metadata"]["invoice"],
            "A2"
        );
        let january = file(&market, "2020-03-01").await.unwrap()[0]["previous"].take();
        for (prefer, wanted) in [
            ("closes", vec![]),
            (
                "digests",
                vec![("2020-02-01", january), ("2020-03-01", february)],
            ),
        ] {
            let feed = market
                .ask_with(("prefer", prefer), "GET", "feed?since=0", "")
                .await
                .json();
            let events = feed["events"].as_array().unwrap().iter();
            let events = Vec::from_iter(events.filter(|event| event["event"] == "digest"));
            assert_eq!(events.len(), wanted.len());
            for (event, (before, digest)) in events.into_iter().zip(wanted) {
                assert_eq!(digest.as_str().unwrap().len(), 64);
                assert_eq!(
                    event["data"],
                    json!({ "ledger": "usd", "before": before, "digest": digest })
                );
                assert_eq!(event["changes"][0]["after"], json!({ "digest": digest }));
            }
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_close_without_its_period_file_gets_its_digest_until_a_later_close_has_one() {
    run(async {
        for is_back_in_time in [true, false] {
            let mut market = Market::open().await;
            // The sums need no file of this transfer, because the state has its changed metadata. But its id is only in the file.
            assert_eq!(
                market.send("jan", &[pay("ann", "bob", "5")]).await,
                "created"
            );
            assert_eq!(
                change(&market, "jan", json!({ "date": "2020-01-05" })).await,
                200
            );
            market.archive().await;
            let periods = market.get("periods").await["periods"].take();
            let paths = periods
                .as_array()
                .unwrap()
                .iter()
                .map(|period| period["path"].as_str().unwrap());
            let files = Vec::from_iter(paths.map(|path| (path, std::fs::read(path).unwrap())));
            market.delete_period_files().await;
            assert_eq!(close(&market, "2020-02-01").await, Value::Null);
            if !is_back_in_time {
                assert!(close(&market, "2020-03-01").await.is_string());
            }
            for (path, bytes) in files {
                std::fs::write(path, bytes).unwrap();
            }
            assert!(close(&market, "2020-03-01").await.is_string());
            assert_eq!(file(&market, "2020-02-01").await.is_ok(), is_back_in_time);
            let february = file(&market, "2020-03-01").await.unwrap();
            assert_eq!(february[0]["previous"].is_string(), is_back_in_time);
            market.nodes.end().await;
        }
    });
}
