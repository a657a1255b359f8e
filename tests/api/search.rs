//! Searches for transfers by metadata, and lists of whole ledgers.

use serde_json::{Value, json};

use crate::history::all;
use crate::holds::hold;
use crate::nodes::{Answer, Nodes, run};
use crate::permissions::{ask, closed, create};

/// Metadata of the transfer with this number.
fn metadata(number: usize) -> Value {
    json!({ "order": (number % 7).to_string(), "a & \"b\"": (number % 2).to_string(), "text": "x".repeat(65) })
}

/// Creates the ledgers `usd` and `eur` with three accounts each, and posts `count` transfers in both of them in turn.
async fn fill(nodes: &Nodes, token: Option<&str>, count: usize) {
    let post = async |target: &str, body: Value| {
        let answer = ask(nodes, 1, token, "POST", target, body).await;
        assert!(answer.status < 300, "{answer:?}");
    };
    for ledger in ["usd", "eur"] {
        let new = json!({ "id": ledger, "asset": "X", "scale": 0 });
        post("/v1/ledgers", new).await;
        for account in ["bank", "shop", "alice"] {
            let account = json!({ "id": format!("{account}:{ledger}"), "ledger": ledger });
            post("/v1/accounts", account).await;
        }
    }
    // A new cluster accepts holds as soon as it indexes metadata.
    let mut first = hold("hold", "1.0");
    first["debit_account"] = json!("alice:usd");
    first["credit_account"] = json!("shop:usd");
    first["metadata"] = json!({ "order": "1" });
    post("/v1/transfers", first).await;
    for number in 0..count {
        let ledger = ["usd", "eur"][number % 2];
        let credit = ["shop", "alice"][number / 2 % 2];
        let transfer = json!({
            "id": format!("t{number:05}"), "debit_account": format!("bank:{ledger}"),
            "credit_account": format!("{credit}:{ledger}"), "amount": "1", "metadata": metadata(number),
        });
        post("/v1/transfers", transfer).await;
    }
}

fn expected(count: usize, keep: impl Fn(usize) -> bool) -> Vec<String> {
    let kept = (0..count).filter(|number| keep(*number));
    kept.map(|number| format!("t{number:05}")).collect()
}

#[test]
fn a_search_finds_what_a_scan_finds_on_pages_and_in_files() {
    run(async {
        let mut nodes = Nodes::formed(1).await;
        fill(&nodes, None, 40).await;
        let moment = nodes.get(1, "/v1/transfers/t00020").await.json();
        let moment = moment["created_at"].as_str().expect("a time").to_owned();
        let (from, to) = (format!("from={moment}"), format!("to={moment}"));
        type Keep = fn(usize) -> bool;
        let cases: [(&str, Keep); 9] = [
            ("metadata.order=3", |n| n % 7 == 3),
            ("metadata.order=8", |_| false),
            ("metadata.order=3&metadata.a+%26+%22b%22=1", |n| n % 14 == 3),
            ("metadata.order=3&ledger=eur", |n| n % 14 == 3),
            ("metadata.order=3&account=shop:usd", |n| {
                n % 7 == 3 && n % 4 == 0
            }),
            ("ledger=usd", |n| n % 2 == 0),
            ("ledger=usd&account=alice:usd", |n| n % 4 == 2),
            ("ledger=usd&account=alice:eur", |_| false),
            ("ledger=eur&code=1", |_| false),
        ];
        let ranges: [(&str, Keep); 3] = [("", |_| true), (&from, |n| n >= 20), (&to, |n| n < 20)];
        for round in ["before a restart", "after it"] {
            for (filter, keep) in cases {
                for (range, is_within) in ranges {
                    let target = format!("/v1/transfers?{filter}&{range}");
                    let mut wanted = expected(40, |n| keep(n) && is_within(n));
                    let what = format!("{target} {round}");
                    assert_eq!(
                        all(&nodes, &format!("{target}&limit=3")).await,
                        wanted,
                        "{what}"
                    );
                    for media in ["text/csv", "application/x-ndjson"] {
                        let whole = nodes.ask(1, "GET", &target, &[("accept", media)], "").await;
                        assert_eq!(
                            (whole.status, whole.header("quorate-complete-from")),
                            (200, "")
                        );
                        assert_eq!(ids_of_lines(&whole, media), wanted, "{what} as {media}");
                    }
                    wanted.reverse();
                    let newest = format!("{target}&sort=-created_at&limit=4");
                    assert_eq!(all(&nodes, &newest).await, wanted, "{what}, newest first");
                }
            }
            nodes.restart(1).await;
        }
        let page = nodes.get(1, "/v1/transfers?metadata.order=3").await;
        assert!(page.json().get("complete_from").is_none(), "{page:?}");
        let of_account = "/v1/accounts/shop:usd/transfers?metadata.order=3";
        assert_eq!(
            all(&nodes, of_account).await,
            expected(40, |n| n % 28 == 24)
        );
        let held = "/v1/transfers?account=alice:usd&status=held&metadata.order=";
        assert_eq!(all(&nodes, &format!("{held}1")).await, ["hold"]);
        assert_eq!(all(&nodes, &format!("{held}2")).await, [""; 0]);
        nodes.end().await;
    });
}

fn ids_of_lines(answer: &Answer, media: &str) -> Vec<String> {
    let text = String::from_utf8(answer.body.to_vec()).expect("text");
    let id = |line: &str| match media {
        "text/csv" => line.split(',').next().expect("an id").to_owned(),
        _ => {
            let row: Value = serde_json::from_str(line).expect("JSON");
            row["id"].as_str().expect("an id").to_owned()
        }
    };
    let head = usize::from(media == "text/csv");
    text.lines().skip(head).map(id).collect()
}

#[test]
fn changed_metadata_is_found_under_its_new_value_only() {
    run(async {
        let mut nodes = Nodes::formed(1).await;
        fill(&nodes, None, 16).await;
        for (id, order) in [
            ("t00003", json!("99")),
            ("t00010", Value::Null),
            ("t00005", json!("99")),
        ] {
            let target = format!("/v1/transfers/{id}");
            let change = json!({ "metadata": { "order": order } });
            let changed = ask(&nodes, 1, None, "PATCH", &target, change).await;
            assert_eq!(changed.status, 200, "{changed:?}");
        }
        for _ in 0..2 {
            for (order, mut wanted) in [
                ("3", vec![]),
                ("5", vec!["t00012"]),
                ("99", vec!["t00003", "t00005"]),
            ] {
                let target = format!("/v1/transfers?metadata.order={order}&limit=1");
                assert_eq!(all(&nodes, &target).await, wanted, "{target}");
                wanted.reverse();
                let newest = format!("{target}&sort=-created_at");
                assert_eq!(all(&nodes, &newest).await, wanted, "{newest}");
            }
            nodes.restart(1).await;
        }
        nodes.end().await;
    });
}

/// `QUORATE_CASES` sets the number of changes, for a long run.
#[test]
fn searches_and_closed_accounts_follow_random_changes() {
    run(async {
        let mut nodes = Nodes::formed(1).await;
        fill(&nodes, None, 0).await;
        let mut random = 1_usize;
        let mut below = |bound: usize| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (random >> 33) % bound
        };
        // The id and the value of `tag` of each account and each posted transfer, in the order of their lists.
        let untagged = |id: &str| (id.to_owned(), Value::Null);
        let mut accounts = ["alice:usd", "bank:usd", "shop:usd"].map(untagged);
        let (mut transfers, mut closed) = (Vec::<(String, Value)>::new(), [false; 3]);
        let rounds = std::env::var("QUORATE_CASES").map_or(200, |count| count.parse().unwrap());
        for round in 1..=rounds {
            let tag = [json!("a"), json!("b"), json!("c"), Value::Null][below(4)].clone();
            let change = json!({ "metadata": { "tag": tag } });
            let patch = async |target: String, change| {
                let answer = ask(&nodes, 1, None, "PATCH", &target, change).await;
                assert_eq!(answer.status, 200, "{answer:?}");
            };
            let (one, step) = (below(3), below(4));
            let of_account = format!("/v1/accounts/{}", accounts[one].0);
            match step {
                0 => {
                    closed[one] = below(4) == 0;
                    patch(of_account, json!({ "closed": closed[one] })).await;
                }
                1 => {
                    patch(of_account, change).await;
                    accounts[one].1 = tag;
                }
                2 if !transfers.is_empty() => {
                    let which = below(transfers.len());
                    patch(format!("/v1/transfers/{}", transfers[which].0), change).await;
                    transfers[which].1 = tag;
                }
                _ => {
                    let (id, other) = (format!("t{round}"), (one + 1) % 3);
                    let transfer = json!({
                        "id": id, "debit_account": accounts[one].0, "credit_account": accounts[other].0,
                        "amount_minor": "1", "metadata": (!tag.is_null()).then(|| &change["metadata"]),
                    });
                    let answer = nodes.post(1, "/v1/transfers", &transfer).await;
                    if closed[one] || closed[other] {
                        assert_eq!(answer.problem(), (422, "account_closed".to_owned()));
                    } else {
                        assert_eq!(answer.status, 201, "{answer:?}");
                        transfers.push((id, tag));
                    }
                }
            }
            if round % 100 == 50 {
                nodes.restart(1).await;
            }
            let wanted = ["a", "b", "c"][below(3)];
            for (list, objects) in [("accounts", &accounts[..]), ("transfers", &transfers)] {
                let scanned = objects.iter().filter(|(_, tag)| tag == wanted);
                let scanned: Vec<&str> = scanned.map(|(id, _)| &**id).collect();
                let target = format!("/v1/{list}?metadata.tag={wanted}&limit=5");
                assert_eq!(
                    all(&nodes, &target).await,
                    scanned,
                    "{target} in round {round}"
                );
            }
        }
        nodes.end().await;
    });
}

#[test]
fn a_search_that_cannot_be_answered_is_refused_with_the_reason() {
    run(async {
        let nodes = Nodes::formed(1).await;
        fill(&nodes, None, 0).await;
        let long = format!("metadata.text={}", "x".repeat(65));
        let longest = format!("metadata.text={}", "%C3%A9".repeat(32));
        let name = format!("metadata.{}=1", "x".repeat(65));
        for (query, code, reason) in [
            (
                "",
                "invalid_value",
                "listed by account, ledger or metadata.NAME",
            ),
            (
                "code=1",
                "invalid_value",
                "listed by account, ledger or metadata.NAME",
            ),
            (
                &*long,
                "invalid_value",
                "65 bytes, but only values of up to 64 bytes",
            ),
            (&*name, "invalid_value", "a metadata name has 1 to 64 bytes"),
            (
                "metadata.=1",
                "invalid_value",
                "a metadata name has 1 to 64 bytes",
            ),
            ("metadata=1", "unknown_parameter", "metadata.NAME"),
            (
                "metadata.a=1&metadata.a=2",
                "duplicate_parameter",
                "given twice",
            ),
            (
                "metadata.a=1&side=debit",
                "invalid_value",
                "needs an \"account\"",
            ),
            ("ledger=usd&inherit=true", "invalid_value", "needs a search"),
            ("ledger=%20", "invalid_value", "is not an id"),
        ] {
            let answer = nodes.get(1, &format!("/v1/transfers?{query}")).await;
            assert_eq!(answer.problem(), (400, code.to_owned()), "{query}");
            assert!(
                answer.json().to_string().replace('\\', "").contains(reason),
                "{answer:?}"
            );
        }
        let longest = nodes.get(1, &format!("/v1/transfers?{longest}")).await;
        assert_eq!(longest.status, 200, "{longest:?}");
        let absent = nodes.get(1, "/v1/transfers?ledger=gbp").await;
        assert_eq!(absent.problem(), (404, "ledger_not_found".to_owned()));
        let first = nodes.get(1, "/v1/transfers?ledger=usd&limit=1").await;
        assert_eq!(first.json()["data"], json!([]));
        nodes.end().await;
    });
}

#[test]
fn a_search_leaves_out_transfers_that_the_token_may_not_read() {
    run(async {
        let (nodes, admin) = closed().await;
        fill(&nodes, Some(&admin), 12).await;
        let token = create(&nodes, Some(&admin), "shop", &["ledger:read:shop:"]).await;
        for (filter, wanted) in [
            (
                "metadata.order=1",
                expected(12, |n| n % 7 == 1 && n / 2 % 2 == 0),
            ),
            ("ledger=usd", expected(12, |n| n % 4 == 0)),
        ] {
            for node in 1..=3 {
                let target = format!("/v1/transfers?{filter}");
                let found = ask(&nodes, node, Some(&token), "GET", &target, Value::Null).await;
                let rows = found.json()["data"].as_array().expect("rows").clone();
                let ids: Vec<_> = rows.iter().map(|row| row["id"].as_str().unwrap()).collect();
                assert_eq!(ids, wanted, "{filter}");
            }
        }
        let keys = create(&nodes, Some(&admin), "keys", &["keys:read"]).await;
        let target = "/v1/transfers?metadata.order=1";
        let refused = ask(&nodes, 1, Some(&keys), "GET", target, Value::Null).await;
        assert_eq!(refused.status, 403);
        nodes.end().await;
    });
}
