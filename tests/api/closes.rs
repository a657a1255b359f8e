//! The turnover of a period, time zones, and the close of a ledger.

use quorate_machine::calendar::parse_time;
use quorate_machine::zone::Zone;
use serde_json::{Value, json};

use crate::market::{Market, pay, with};
use crate::nodes::run;

const CLOSE: &str = "ledgers/usd/close";
const CLOSE_EUROS: &str = "ledgers/eur/close";
const JANUARY: [&str; 5] = [
    "ledgers/usd/trial-balance?by=date&at=2020-02-01",
    "ledgers/usd/sums?by=date&at=2020-01-20&depth=1",
    "ledgers/usd/turnover?by=date&from=2020-01-01&to=2020-02-01&prefix=s:",
    "ledgers/usd/turnover?by=date&to=2020-02-01&prefix=s:&code=1",
    "accounts?ledger=usd&by=date&at=2020-02-01",
];

fn sale(id: &str, date: &str, amount: &str, code: u32) -> Value {
    with(
        pay("ann", "s:books", amount),
        json!({ "id": id, "code": code, "metadata": { "date": date } }),
    )
}

async fn close(market: &Market, body: Value) {
    close_at(market, CLOSE, body).await;
}

async fn close_at(market: &Market, path: &str, body: Value) {
    market
        .nodes
        .wait_for(|| async { market.must("PUT", path, body.clone()).await["complete"] == true })
        .await;
}

/// Creates the ledger `eur` with the accounts `eve` and `fees:eur`.
async fn open_euros(market: &Market) {
    let ledger = json!({ "id": "eur", "asset": "EUR", "scale": 2 });
    market.must("POST", "ledgers", ledger).await;
    for id in ["eve", "fees:eur"] {
        let account = json!({ "id": id, "ledger": "eur" });
        market.must("POST", "accounts", account).await;
    }
}

async fn january(market: &Market) -> Vec<Value> {
    let mut reports = Vec::new();
    for path in JANUARY {
        reports.push(market.get(path).await);
    }
    reports
}

#[test]
fn closed_figures_never_change_and_need_no_period_file() {
    run(async {
        let mut market = Market::open().await;
        let post = async |market: &Market, body| market.must("POST", "transfers", body).await;
        post(&market, sale("dec", "2019-12-31", "1", 1)).await;
        post(&market, sale("jan", "2020-01-05", "20", 1)).await;
        market.archive().await;
        post(&market, sale("feb", "2020-02-01", "300", 1)).await;
        post(&market, sale("late", "2020-01-31", "4000", 2)).await;
        let open = january(&market).await;
        assert_eq!(
            [
                &open[2]["display"],
                &open[2]["codes"][1]["display"],
                &open[3]["display"]
            ],
            ["40.20", "40.00", "0.21"]
        );
        close(
            &market,
            json!({ "before": "2020-02-01", "time_zone": "Europe/Berlin" }),
        )
        .await;
        let closed = january(&market).await;
        for (open, closed) in open.into_iter().zip(&closed).take(4) {
            assert_eq!(open["final"], false);
            assert_eq!(
                with(open, json!({ "final": true, "index": closed["index"] })),
                *closed
            );
        }

        let refused = market
            .ask("POST", "transfers", sale("x", "2020-01-31", "1", 0))
            .await
            .json();
        assert_eq!(
            [&refused["code"], &refused["closed_before"]],
            ["date_closed", "2020-02-01"]
        );
        assert_eq!(
            post(&market, sale("late", "2020-01-31", "4000", 2)).await["result"],
            "exists"
        );
        for (id, change, status) in [
            ("late", json!({ "date": "2020-02-02" }), 422),
            ("late", json!({ "date": null }), 422),
            ("feb", json!({ "date": "2020-01-31" }), 422),
            ("late", json!({ "invoice": "7" }), 422),
            ("feb", json!({ "date": "2020-02-29" }), 200),
        ] {
            assert_eq!(
                market
                    .ask(
                        "PATCH",
                        &format!("transfers/{id}"),
                        json!({ "metadata": change })
                    )
                    .await
                    .status,
                status,
                "{id} {change}"
            );
        }
        post(&market, sale("x", "2020-02-01", "50000", 0)).await;
        market
            .must(
                "POST",
                "accounts",
                json!({ "id": "s:new", "ledger": "usd" }),
            )
            .await;
        market.delete_period_files().await;
        for before in ["2020-01-01", "2020-03-01"] {
            close(&market, json!({ "before": before })).await;
            assert_eq!(january(&market).await, closed);
            assert_eq!(
                market
                    .get("ledgers/usd/trial-balance?by=date&at=2020-03-01")
                    .await["summed"]["debits_posted"],
                "54321"
            );
            assert_eq!(
                market
                    .get("ledgers/usd/turnover?by=date&from=2020-01-31&prefix=s:")
                    .await["display"],
                "543.00"
            );
            assert_eq!(
                market
                    .ids("transfers?ledger=usd&by=date&from=2020-02-01")
                    .await,
                ["feb", "x"]
            );
            assert_eq!(
                market
                    .ids("transfers?account=ann&by=date&from=2020-02-01&sort=-created_at")
                    .await,
                ["x", "feb"]
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_close_is_complete_only_with_all_its_transfers() {
    run(async {
        let mut market = Market::open().await;
        market
            .must("POST", "transfers", sale("jan", "2020-01-05", "20", 1))
            .await;
        let body = json!({ "before": "2020-02-01", "time_zone": "UTC" });
        for wrong in [
            json!({ "before": "2500-01-01" }),
            json!({ "before": "2020-02-30" }),
            json!({ "time_zone": "Mars" }),
        ] {
            assert_eq!(
                market
                    .ask("PUT", CLOSE, with(body.clone(), wrong))
                    .await
                    .status,
                400
            );
        }
        market
            .act_as("shop", &["ledger:write", "ledger:freeze:s:"])
            .await;
        assert_eq!(market.ask("PUT", CLOSE, body.clone()).await.status, 403);
        assert_eq!(market.get(CLOSE).await["before"], Value::Null);

        market.archive().await;
        let periods = market.get("periods").await;
        let paths = periods["periods"]
            .as_array()
            .unwrap()
            .iter()
            .map(|period| period["path"].as_str().unwrap());
        let files = Vec::from_iter(paths.map(|path| (path, std::fs::read(path).unwrap())));
        market.delete_period_files().await;
        assert_eq!(market.ask("PUT", CLOSE, body.clone()).await.status, 410);
        assert_eq!(market.get(CLOSE).await["before"], Value::Null);
        assert_eq!(market.ask("GET", JANUARY[0], Value::Null).await.status, 410);
        for (path, bytes) in files {
            std::fs::write(path, bytes).unwrap();
        }
        close(&market, body.clone()).await;
        assert_eq!(market.get(JANUARY[2]).await["display"], "0.20");
        assert_eq!(
            market
                .ask(
                    "PUT",
                    CLOSE,
                    with(body, json!({ "time_zone": "Asia/Tokyo" }))
                )
                .await
                .status,
            400
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_time_zone_decides_the_day_of_a_transfer() {
    run(async {
        let market = Market::open().await;
        let posted = market
            .must(
                "POST",
                "transfers",
                with(pay("ann", "fees", "7"), json!({ "id": "t" })),
            )
            .await;
        // These zones are 25 hours apart, so they never have the same day.
        let (east, west) = ("Pacific/Kiritimati", "Pacific/Pago_Pago");
        let day = Zone::parse(east)
            .unwrap()
            .day(parse_time(posted["created_at"].as_str().unwrap()).unwrap());
        for (zone, since, before) in [(east, "7", "0"), (west, "0", "7")] {
            for by in ["", "&by=date"] {
                let query = format!("{day}&time_zone={zone}{by}&prefix=fees");
                assert_eq!(
                    market
                        .get(&format!("ledgers/usd/turnover?from={query}"))
                        .await["balance"],
                    since
                );
                assert_eq!(
                    market
                        .get(&format!("ledgers/usd/turnover?to={query}"))
                        .await["balance"],
                    before
                );
                assert_eq!(
                    market.get(&format!("ledgers/usd/sums?at={query}")).await["balance"],
                    before
                );
                assert_eq!(
                    market
                        .ids(&format!(
                            "transfers?from={day}&time_zone={zone}&by=date&prefix=fees"
                        ))
                        .await
                        .is_empty(),
                    zone == west
                );
            }
            let path = format!("accounts/fees/statement?layout=spreadsheet&time_zone={zone}");
            let sheet = market
                .ask_with(("accept", "text/csv"), "GET", &path, "")
                .await;
            assert_eq!(
                String::from_utf8_lossy(&sheet.body).contains(&format!("transfer,{day},t,")),
                zone == east
            );
        }
        for path in [
            "accounts",
            "accounts/ann",
            "accounts/ann/statement",
            "transactions",
            "ledgers/usd/sums",
            "ledgers/usd/turnover",
        ] {
            assert_eq!(
                market
                    .ask("GET", &format!("{path}?time_zone=Mars"), Value::Null)
                    .await
                    .status,
                400,
                "{path}"
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_list_has_each_transfer_in_the_time_zone_of_its_ledger() {
    run(async {
        let market = Market::open().await;
        open_euros(&market).await;
        // These zones are 25 hours apart, so they never have the same day.
        let mut days = Vec::new();
        for (id, path, zone, payment) in [
            (
                "west",
                CLOSE_EUROS,
                "Pacific/Pago_Pago",
                pay("eve", "fees:eur", "7"),
            ),
            ("east", CLOSE, "Pacific/Kiritimati", pay("ann", "fees", "7")),
        ] {
            let body = json!({ "before": "2020-02-01", "time_zone": zone });
            close_at(&market, path, body).await;
            let payment = with(payment, json!({ "id": id, "metadata": { "order": "7" } }));
            let posted = market.must("POST", "transfers", payment).await;
            let time_ns = parse_time(posted["created_at"].as_str().unwrap()).unwrap();
            days.push((id, Zone::parse(zone).unwrap().day(time_ns)));
        }
        let day = days[1].1;
        for filter in ["prefix=fees", "author=admin", "metadata.order=7"] {
            for (limit, id) in [("to", "west"), ("from", "east")] {
                let list = format!("transfers?{filter}&by=date&{limit}={day}");
                assert_eq!(market.ids(&list).await, [id], "{list}");
            }
        }
        for (id, day) in days {
            let steps = format!("transfers/{id}/steps");
            for path in ["transfers?prefix=fees&layout=spreadsheet", steps.as_str()] {
                let sheet = market
                    .ask_with(("accept", "text/csv"), "GET", path, "")
                    .await;
                let sheet = String::from_utf8_lossy(&sheet.body);
                assert!(sheet.contains(&format!("{day},{id},")), "{sheet}");
            }
        }
        market.nodes.end().await;
    });
}

#[test]
fn lists_of_the_open_days_skip_closed_transfers_but_no_hold() {
    run(async {
        let mut market = Market::open().await;
        market
            .must("POST", "transfers", sale("jan", "2020-01-05", "20", 1))
            .await;
        market.archive().await;
        let hold = with(
            sale("held", "2020-02-02", "5", 1),
            json!({ "kind": "hold" }),
        );
        for body in [hold, sale("feb", "2020-02-03", "300", 1)] {
            market.must("POST", "transfers", body).await;
        }
        close(
            &market,
            json!({ "before": "2020-02-01", "time_zone": "UTC" }),
        )
        .await;
        market.delete_period_files().await;
        // In the second round, the list cannot begin at the close, because another ledger has none.
        for has_open_ledger in [false, true] {
            if has_open_ledger {
                open_euros(&market).await;
            }
            for (list, wanted) in [
                ("transactions?ledger=usd", "held feb"),
                ("transactions?ledger=usd&sort=-created_at", "feb held"),
                ("transactions?status=posted", "feb"),
                ("transfers?prefix=s:", "feb"),
                ("transfers?prefix=s:&sort=-created_at", "feb"),
            ] {
                let list = format!("{list}&by=date&from=2020-02-01");
                assert_eq!(market.ids(&list).await.join(" "), wanted, "{list}");
            }
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_close_does_not_begin_without_the_file_of_an_open_transfer() {
    run(async {
        let mut market = Market::open().await;
        open_euros(&market).await;
        for (id, date) in [("ahead", "2020-02-10"), ("jan", "2020-01-05")] {
            market
                .must("POST", "transfers", sale(id, date, "20", 1))
                .await;
        }
        let undated = with(pay("eve", "fees:eur", "7"), json!({ "id": "undated" }));
        market.must("POST", "transfers", undated).await;
        close(
            &market,
            json!({ "before": "2020-02-01", "time_zone": "UTC" }),
        )
        .await;
        market.archive().await;
        market.delete_period_files().await;
        let february = json!({ "before": "2020-03-01", "time_zone": "UTC" });
        let refused = market.ask("PUT", CLOSE, february.clone()).await;
        assert_eq!(refused.problem(), (410, "history_archived".to_owned()));
        assert_eq!(market.get(CLOSE).await["before"], "2020-02-01");
        // Neither a repetition nor a ledger without metadata needs the file.
        close(&market, json!({ "before": "2020-02-01" })).await;
        close_at(&market, CLOSE_EUROS, february).await;
        market.nodes.end().await;
    });
}

#[test]
fn a_list_of_accounts_by_date_does_not_add_up_different_ledgers() {
    run(async {
        let market = Market::open().await;
        open_euros(&market).await;
        let half = (1u128 << 127).to_string();
        for (payer, payee) in [("ann", "fees"), ("eve", "fees:eur")] {
            let fields = json!({ "id": payer, "metadata": { "date": "2020-01-05" } });
            let payment = with(pay(payer, payee, &half), fields);
            market.must("POST", "transfers", payment).await;
        }
        let page = market
            .get("accounts?prefix=fees&by=date&at=2020-02-01")
            .await;
        for place in 0..2 {
            assert_eq!(page["data"][place]["balance"]["credits_posted"], half);
        }
        market.nodes.end().await;
    });
}
