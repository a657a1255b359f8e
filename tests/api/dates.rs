//! The date of a transfer in responses, in the feed and in statements.

use quorate_test_support::random::Random;
use serde_json::{Value, json};

use crate::market::{Market, pay, with};
use crate::nodes::run;

async fn close(market: &Market, before: &str, zone: &str) {
    let body = json!({ "before": before, "time_zone": zone });
    market
        .nodes
        .wait_for(|| async {
            market.must("PUT", "ledgers/usd/close", body.clone()).await["complete"] == true
        })
        .await;
}

async fn lines(market: &Market, path: &str) -> Vec<Value> {
    let (mut lines, mut page) = (Vec::new(), market.get(path).await);
    loop {
        lines.append(page["data"].as_array_mut().unwrap());
        let Some(cursor) = page["next_cursor"].as_str() else {
            return lines;
        };
        page = market.get(&format!("{path}&cursor={cursor}")).await;
    }
}

#[test]
fn a_statement_by_date_is_sorted_in_every_form_and_final_after_the_close() {
    const STATEMENT: &str = "accounts/bob/statement?by=date&from=2020-01-03&to=2020-01-07";
    run(async {
        let (mut market, mut random) = (Market::open().await, Random::new(1));
        let mut dated = Vec::from_iter((10..70).map(|number| {
            (
                format!("2020-01-0{}", random.pick(&[1, 2, 3, 4, 6, 7])),
                format!("t{number}"),
            )
        }));
        let transfers = dated.iter().map(|(date, id)| {
            with(
                pay("ann", "bob", "1.00"),
                json!({ "id": id, "metadata": { "date": date } }),
            )
        });
        market
            .must(
                "POST",
                "transfers/batch",
                json!({ "transfers": Vec::from_iter(transfers) }),
            )
            .await;
        dated.sort();
        let [first, end] = ["2020-01-03", "2020-01-07"]
            .map(|day| dated.partition_point(|(date, _)| date.as_str() < day));
        let mut wanted = vec![json!(["2020-01-03", null, format!("{first}.00")])];
        wanted.extend(
            (first..end)
                .map(|place| json!([dated[place].0, dated[place].1, format!("{}.00", place + 1)])),
        );
        wanted.push(json!(["2020-01-07", null, format!("{end}.00")]));

        let mut whole = Vec::new();
        for (before, is_final) in [
            ("2019-01-01", false),
            ("2020-01-04", false),
            ("2020-01-07", true),
        ] {
            close(&market, before, "UTC").await;
            whole = lines(&market, STATEMENT).await;
            assert_eq!(
                Vec::from_iter(whole.iter().map(|line| json!([
                    line["date"],
                    line["id"],
                    line["balance"]
                ]))),
                wanted
            );
            assert_eq!(whole.last().unwrap()["final"], is_final);
            for limit in [1, 7] {
                assert_eq!(
                    lines(&market, &format!("{STATEMENT}&limit={limit}")).await,
                    whole
                );
            }
            let download = market
                .ask_with(("accept", "application/x-ndjson"), "GET", STATEMENT, "")
                .await;
            let download =
                serde_json::Deserializer::from_slice(download.body.as_ref()).into_iter::<Value>();
            assert_eq!(Vec::from_iter(download.map(Result::unwrap)), whole);
        }
        market
            .must(
                "PATCH",
                &format!("transfers/{}", dated[first].1),
                json!({ "metadata": { "note": "later" } }),
            )
            .await;
        market.archive().await;
        assert_eq!(lines(&market, STATEMENT).await, whole);
        market.nodes.end().await;
    });
}

#[test]
fn every_write_warns_of_a_date_that_is_no_day_and_the_first_close_of_its_zone() {
    run(async {
        let market = Market::open().await;
        for (name, date, warns) in [
            ("a", "2026-01-31", false),
            ("b", "2026/01/31 \u{e9}\n", true),
        ] {
            let (metadata, posting) = (
                json!({ "metadata": { "date": date } }),
                pay("ann", "bob", "1"),
            );
            let new = |number, fields| {
                with(
                    with(fields, metadata.clone()),
                    json!({ "id": format!("{name}{number}") }),
                )
            };
            for (method, path, body) in [
                ("POST", "transfers", new(1, posting.clone())),
                (
                    "POST",
                    "transfers/batch",
                    json!({ "transfers": [new(2, posting.clone())] }),
                ),
                (
                    "POST",
                    "transactions",
                    new(3, json!({ "postings": [posting] })),
                ),
                (
                    "POST",
                    "transactions/batch",
                    json!({ "transactions": [new(4, json!({ "postings": [posting] }))] }),
                ),
                ("PATCH", "transfers/a1", metadata.clone()),
                ("PATCH", "transactions/a3", metadata.clone()),
            ] {
                let response = market.ask(method, path, body).await;
                assert!(response.status < 300, "{response:?}");
                assert_eq!(
                    response.header("quorate-warning").contains("is not a day"),
                    warns,
                    "{path}"
                );
            }
        }
        market.nodes.end().await;
    });
}

#[test]
fn no_close_guesses_a_time_zone() {
    run(async {
        let market = Market::open().await;
        let plain = json!({ "before": "2020-02-01" });
        let refused = market.ask("PUT", "ledgers/usd/close", plain.clone()).await;
        assert_eq!(refused.status, 400);
        assert_eq!(refused.json()["errors"][0]["pointer"], "/time_zone");
        let open = market.get("ledgers/usd/close").await;
        assert_eq!(open["has_time_zone"], false);
        assert!(open["before"].is_null(), "{open}");
        close(&market, "2020-01-01", "Australia/Sydney").await;
        let later = market.must("PUT", "ledgers/usd/close", plain).await;
        assert_eq!(later["time_zone"], "Australia/Sydney");
        market.nodes.end().await;
    });
}

#[test]
fn the_first_close_moves_a_date_to_its_zone_and_the_feed_says_so_on_request() {
    run(async {
        let market = Market::open().await;
        market.post("t", &[pay("ann", "bob", "1")]).await;
        let read = async |path| {
            market
                .ask_with(("prefer", "dates, closes"), "GET", path, "")
                .await
                .json()
        };
        let first = read("transfers/t").await;
        let time = first["created_at"].as_str().unwrap();
        assert_eq!(first["date"], time[..10]);
        close(
            &market,
            "2020-01-01",
            if &time[11..13] < "12" {
                "Etc/GMT+12"
            } else {
                "Etc/GMT-12"
            },
        )
        .await;

        let date = read("transfers/t").await["date"].take();
        assert_ne!(date, first["date"]);
        assert_eq!(
            market.get("accounts/bob/statement").await["data"][1]["date"],
            date
        );
        assert_eq!(
            market.get("transactions").await["data"][0]["postings"][0]["date"],
            date
        );
        let last_event =
            |page: Value| page["events"].as_array().unwrap().last().unwrap()["data"].clone();
        assert_eq!(last_event(market.get("feed?since=0").await)["date"], date);
        let event = last_event(read("feed?since=0").await);
        let has_transfer =
            |day: &&Value| (day["from"].as_str()..day["to"].as_str()).contains(&Some(time));
        assert_eq!(
            event["days"]
                .as_array()
                .unwrap()
                .iter()
                .find(has_transfer)
                .unwrap()["day"],
            date
        );
        market.nodes.end().await;
    });
}
