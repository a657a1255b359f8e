//! The date of a transfer in responses, in the feed and in statements.

use quorate_test_support::random::Random;
use serde_json::{Value, json};

use crate::cli::{expect, file};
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
        // Only up to this cluster version can the metadata of a closed transfer change.
        let (mut market, mut random) = (Market::open_at(7).await, Random::new(1));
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
fn every_write_refuses_a_date_that_reports_cannot_read() {
    run(async {
        let market = Market::open().await;
        let pairs = [
            ("date", "2026-01-31"),
            ("date", "2026-01-31T10:00:00Z"),
            ("date", "31.01.2026"),
            ("date", "2026-02-29"),
            ("date", " 2026-01-31"),
            ("date", ""),
            ("date", &"x".repeat(100)),
            ("Date", "2026-01-31"),
            ("DATE ", "2026-01-31"),
        ];
        for (place, (name, value)) in pairs.into_iter().enumerate() {
            let metadata = json!({ "metadata": { name: value } });
            let posting = pay("ann", "bob", "1.00");
            let new = |kind, fields| {
                let id = json!({ "id": format!("{kind}{place}") });
                with(with(fields, metadata.clone()), id)
            };
            let postings = json!({ "postings": [posting] });
            for (method, path, body) in [
                ("POST", "transfers", new("a", posting.clone())),
                (
                    "POST",
                    "transfers/batch",
                    json!({ "transfers": [new("b", posting.clone())] }),
                ),
                ("POST", "transactions", new("c", postings.clone())),
                (
                    "POST",
                    "transactions/batch",
                    json!({ "transactions": [new("d", postings.clone())] }),
                ),
                ("PATCH", "transfers/a0", metadata.clone()),
                ("PATCH", "transactions/c0", metadata.clone()),
            ] {
                let response = market.ask(method, path, body).await;
                let is_refused = response.status == 400
                    && response.json()["errors"]
                        .to_string()
                        .contains("another name");
                assert_eq!(
                    (is_refused, response.status < 300),
                    (place > 0, place == 0),
                    "{path}: {response:?}"
                );
            }
            // The metadata of an account has no date.
            market.must("PATCH", "accounts/ann", metadata).await;
        }
        let january = market.get("accounts/bob?at=2026-02-01").await;
        assert_eq!(january["balance"]["display"], "4.00");
        let removal = json!({ "metadata": { "date": null, "Date": null } });
        market.must("PATCH", "transfers/a0", removal).await;
        market.nodes.end().await;
    });
}

/// Posts a sale that counts for January 2020, and closes that month.
async fn with_closed_january() -> Market {
    let market = Market::open().await;
    let sale = json!({ "id": "sale", "metadata": { "date": "2020-01-31" } });
    market
        .must("POST", "transfers", with(pay("ann", "bob", "47.00"), sale))
        .await;
    close(&market, "2020-02-01", "America/New_York").await;
    market
}

#[test]
fn in_a_report_a_day_is_a_date_and_a_time_is_that_of_posting() {
    run(async {
        let market = with_closed_january().await;
        for report in [
            "accounts/bob?at=",
            "accounts?ledger=usd&at=",
            "accounts?at=",
            "accounts/bob/statement?to=",
            "ledgers/usd/sums?at=",
            "ledgers/usd/trial-balance?at=",
            "ledgers/usd/turnover?to=",
        ] {
            for (bound, has_sale) in [("2020-02-01", true), ("2020-02-01T05:00:00Z", false)] {
                let found = market
                    .ask("GET", &format!("{report}{bound}"), Value::Null)
                    .await;
                let text = found.json().to_string();
                let shows_sale = text.contains(r#""4700""#) || text.contains(r#""47.00""#);
                assert_eq!(shows_sale, has_sale, "{report}{bound}: {text}");
            }
        }
        let url = format!("http://{}", market.nodes.addresses[0]);
        let (_dir, token) = file("token", market.token.clone());
        for line in [
            "account show bob --at",
            "account list --at",
            "account statement bob --limit 5 --to",
            "account sum usd bob --at",
            "account turnover usd bob --to",
            "trial-balance usd --at",
        ] {
            let ran = expect(&url, 0, &format!("{line} 2020-02-01 --token-file {token}")).await;
            assert!(ran.out.contains("47.00"), "{line}: {ran:?}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_day_that_could_mean_either_is_refused_with_the_way_to_say_which() {
    run(async {
        let market = with_closed_january().await;
        let either = "add by=date, or write a time such as 2020-02-01T00:00:00Z";
        for (target, advice) in [
            ("transfers?ledger=usd&to=2020-02-01", either),
            ("transactions?from=2020-02-01", either),
            ("accounts/bob/transfers?from=2020-02-01", either),
            (
                "transactions?to=2020-02-01&time_zone=Asia/Tokyo",
                "such as 2020-01-31T15:00:00Z",
            ),
            ("feed?since=2020-02-01", "such as 2020-02-01T00:00:00Z"),
            (
                "accounts/bob/statement?from=2020-01-01&to=2020-02-01T00:00:00Z",
                "all bounds as days",
            ),
            (
                "ledgers/usd/turnover?from=2020-01-01T00:00:00Z&to=2020-02-01",
                "all bounds as days",
            ),
        ] {
            let refused = market.ask("GET", target, Value::Null).await;
            let says_it = refused.json()["errors"].to_string().contains(advice);
            assert!(refused.status == 400 && says_it, "{target}: {refused:?}");
        }
        let url = format!("http://{}", market.nodes.addresses[0]);
        for (line, advice) in [
            (
                "transfer list --ledger usd --to 2020-02-01",
                "add --by date",
            ),
            ("transaction list --from 2020-02-01", "add --by date"),
            ("feed --since 2020-02-01", "2020-02-01T00:00:00Z"),
            (
                "undo --author a --from 2020-02-01 --to 2020-02-02T00:00:00Z",
                "2020-02-01T00:00:00Z",
            ),
            (
                "account turnover usd --from 2020-01-01 --to 2020-02-01T00:00:00Z",
                "both bounds as days",
            ),
        ] {
            let ran = expect(&url, 2, line).await;
            assert!(ran.err.contains(advice), "{line}: {ran:?}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_sum_has_the_side_that_its_accounts_share() {
    run(async {
        let market = Market::open().await;
        for (id, side) in [
            ("x:cash:1", "debit"),
            ("x:cash:2", "debit"),
            ("x:owed:1", "credit"),
        ] {
            let account = json!({ "id": id, "ledger": "usd", "normal_side": side });
            market.must("POST", "accounts", account).await;
        }
        let postings = [
            pay("x:cash:1", "x:owed:1", "3.00"),
            pay("x:cash:2", "bob", "4.00"),
        ];
        market.post("t", &postings).await;
        let shown = |group: &Value| json!([group["normal_side"], group["display"]]);
        for report in ["sums", "turnover"] {
            let all = market
                .get(&format!("ledgers/usd/{report}?prefix=x:&depth=1"))
                .await;
            assert_eq!(
                json!([&all, &all["groups"][0], &all["groups"][1]].map(shown)),
                json!([["credit", "-4.00"], ["debit", "7.00"], ["credit", "3.00"]])
            );
        }
        let cash = market.get("ledgers/usd/turnover?prefix=x:cash:").await;
        assert_eq!(shown(&cash["codes"][0]), json!(["debit", "7.00"]));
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
