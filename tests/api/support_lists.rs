//! Lists by kind, status, prefix, author and inherited metadata.

use serde_json::{Value, json};

use crate::market::{Market, pay, step, with};
use crate::nodes::run;

/// Each list of [`busy_market`] with its ids.
const LISTS: [(&str, &str); 18] = [
    (
        "transactions?ledger=usd",
        "ann bob open gone late both v no back",
    ),
    ("transactions?account=bob", "bob both no"),
    ("transactions?kind=capture", "both"),
    ("transactions?kind=transfer", "no"),
    ("transactions?status=held", "open"),
    ("transactions?status=expired", "late"),
    ("transactions?status=voided", "gone"),
    ("transactions?status=captured&account=ann", "ann"),
    ("transactions?status=refused", "no"),
    ("transactions?forced=true", "back"),
    ("transactions?author=late-shift", "v no back"),
    ("transactions?metadata.order=bob", "bob both"),
    ("transfers?prefix=fe", "both/2 both/4 back/2"),
    ("transfers?author=late-shift", "back back/2"),
    ("transfers?status=held&account=ann", "open"),
    (
        "transfers?metadata.order=ann&inherit=true",
        "ann both both/2 back back/2",
    ),
    (
        "transfers?metadata.order=bob&inherit=true&from=2020-01-01T00:00:00Z&status=posted",
        "both/3 both/4",
    ),
    (
        "transfers?metadata.order=ann&inherit=true&account=ann",
        "ann both back",
    ),
];

async fn busy_market() -> Market {
    let mut market = Market::open().await;
    for (id, payer, lasts) in [
        ("ann", "ann", "1d"),
        ("bob", "bob", "1d"),
        ("open", "ann", "1d"),
        ("gone", "ann", "1d"),
        ("late", "ann", "1ms"),
    ] {
        let hold =
            json!({ "id": id, "kind": "hold", "expires_in": lasts, "metadata": { "order": id } });
        market
            .must(
                "POST",
                "transfers",
                with(pay(payer, "s:books", "5.00"), hold),
            )
            .await;
    }
    let capture = |of| {
        with(
            step("capture", of),
            json!({ "name": of, "fee": { "account": "fees", "share": "10%" } }),
        )
    };
    market.post("both", &[capture("ann"), capture("bob")]).await;
    market.act_as("late-shift", &["admin"]).await;
    market.post("v", &[step("void", "gone")]).await;
    assert_eq!(
        market
            .send("no", &[pay("bob", "ann", "1"), pay("s:bikes", "bob", "1")])
            .await,
        "exceeds_credits"
    );
    market
        .post(
            "back",
            &[with(
                step("refund", "both/ann"),
                json!({ "chargeback": true, "amount": "1.00" }),
            )],
        )
        .await;
    market
        .nodes
        .wait_for(|| async { market.get("transfers/late").await["status"] == "expired" })
        .await;
    market
}

async fn check_lists(market: &Market) {
    for (list, wanted) in LISTS {
        for limit in [1, 2, 100] {
            let list = format!("{list}&limit={limit}");
            assert_eq!(market.ids(&list).await.join(" "), wanted, "{list}");
            let mut newest = market.ids(&format!("{list}&sort=-created_at")).await;
            newest.reverse();
            assert_eq!(newest.join(" "), wanted, "{list}, the newest first");
        }
    }
    for (status, wanted) in [
        ("negative", "ann bob"),
        ("negative&prefix=b", "bob"),
        ("frozen", "fees"),
        ("closed", "s:bikes"),
    ] {
        assert_eq!(
            market
                .ids(&format!("accounts?limit=1&status={status}"))
                .await
                .join(" "),
            wanted
        );
    }
    let feed = market.get("feed?since=0&author=late-shift").await;
    assert!(
        feed["events"]
            .as_array()
            .unwrap()
            .iter()
            .all(|event| event["data"]["author"] == "late-shift")
    );
}

#[test]
fn lists_and_authors_outlast_the_journal_and_open_holds_their_files() {
    run(async {
        let mut market = busy_market().await;
        market
            .must("PUT", "accounts/fees/freeze", json!({ "frozen": "both" }))
            .await;
        market
            .must("PATCH", "accounts/s:bikes", json!({ "closed": true }))
            .await;
        assert_eq!(
            market.get("feed?since=0&author=late-shift").await["events"]
                .as_array()
                .unwrap()
                .len(),
            3
        );
        check_lists(&market).await;
        market.archive().await;
        check_lists(&market).await;
        market.delete_period_files().await;
        for list in ["transactions?", "transfers?", "transfers?account=ann&"] {
            assert_eq!(market.ids(&format!("{list}status=held")).await, ["open"]);
        }
        assert_eq!(
            market
                .ask("GET", "transactions?author=late-shift", Value::Null)
                .await
                .status,
            410
        );
        let back = market
            .ask_with(("prefer", "authors"), "GET", "transfers/back", "")
            .await
            .json();
        assert_eq!(
            [&back["author"], &back["forced"]],
            [&json!("late-shift"), &json!(true)]
        );
        // The index still knows the metadata of the hold.
        let time = market
            .must(
                "POST",
                "transfers",
                with(step("capture", "open"), json!({ "id": "c" })),
            )
            .await["created_at"]
            .take();
        let search = format!(
            "transfers?inherit=true&from={}&metadata.order",
            time.as_str().unwrap()
        );
        assert_eq!(market.ids(&format!("{search}=open")).await, ["c"]);
        assert_eq!(market.ids(&format!("{search}=ann")).await, [""; 0]);
        market.nodes.end().await;
    });
}

#[test]
fn a_list_shows_nothing_of_hidden_accounts() {
    run(async {
        let mut market = busy_market().await;
        market.act_as("fees", &["ledger:read:fees"]).await;
        let page = market.get("transactions?limit=1").await;
        assert_eq!(page["data"][0]["id"], "both");
        assert!(
            page["data"][0]["postings"]
                .as_array()
                .unwrap()
                .iter()
                .all(|posting| posting["credit_account"] == "fees")
        );
        for list in [
            "transactions?prefix=ann",
            "transactions?metadata.order=ann",
            "transfers?status=held",
        ] {
            assert_eq!(market.ids(list).await, [""; 0], "{list}");
        }
        assert_eq!(
            market
                .ask("GET", "accounts?status=negative", Value::Null)
                .await
                .status,
            403
        );
        market.nodes.end().await;
    });
}

#[test]
fn a_search_keeps_its_meaning_with_any_number_of_matches() {
    run(async {
        let market = busy_market().await;
        for batch in 0..2 {
            let row = |number| {
                with(
                    pay("bob", "ann", "1"),
                    json!({ "id": format!("t{batch}-{number}"), "code": 1, "metadata": { "order": "ann" } }),
                )
            };
            market
                .must(
                    "POST",
                    "transfers/batch",
                    json!({ "transfers": Vec::from_iter((0..5001).map(row)) }),
                )
                .await;
            let search = "transfers?metadata.order=ann&inherit=true";
            assert_eq!(
                market.ids(&format!("{search}&code=0")).await.join(" "),
                "ann both both/2 back back/2"
            );
            assert_eq!(
                market
                    .get(&format!("{search}&sort=-created_at&limit=1"))
                    .await["data"][0]["id"],
                format!("t{batch}-5000")
            );
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_list_has_the_steps_of_each_payment_once() {
    run(async {
        let mut market = Market::open().await;
        let hold = with(pay("ann", "s:books", "300.00"), json!({ "kind": "hold" }));
        let fee = json!({ "fee": { "account": "fees", "share": "10%" } });
        market.post("long", std::slice::from_ref(&hold)).await;
        let part = |number| json!({ "id": format!("part{number}"), "kind": "capture", "of": "long", "amount": "0.01", "keep": true });
        let parts = json!({ "transfers": Vec::from_iter((0..200).map(part)) });
        market.must("POST", "transfers/batch", parts).await;
        market.post("h", &[hold]).await;
        market.post("plain", &[pay("ann", "bob", "1.00")]).await;
        market.post("c", &[with(step("capture", "h"), fee)]).await;
        market.post("r", &[step("refund", "c")]).await;
        let page = async |market: &Market, limit: usize| {
            let path = format!("transactions?sort=-created_at&limit={limit}");
            let answer = market.ask_with(("prefer", "steps"), "GET", &path, "").await;
            let line = |row: &Value| {
                let steps = row["steps"].as_array().into_iter().flatten();
                let ids = [row]
                    .into_iter()
                    .chain(steps)
                    .map(|row| row["id"].as_str().unwrap());
                Vec::from_iter(ids).join(" ")
            };
            Vec::from_iter(answer.json()["data"].as_array().unwrap().iter().map(line))
        };
        assert_eq!(
            page(&market, 5).await,
            ["r h c c/2 r r/2", "c", "plain", "h", "part199"]
        );
        // Each part costs a search through 200 steps.
        assert_eq!(page(&market, 1000).await.len(), 4 + 25);
        let plain = market.get("transactions?sort=-created_at&limit=1").await;
        assert_eq!(plain["data"][0].get("steps"), None);
        market.act_as("fees", &["ledger:read:fees"]).await;
        assert_eq!(page(&market, 5).await, ["r c/2 r/2", "c"]);
        market.archive().await;
        market.post("late", &[step("refund", "plain")]).await;
        market.delete_period_files().await;
        market.restart().await;
        assert_eq!(page(&market, 1).await, ["late"]);
        market.nodes.end().await;
    });
}
