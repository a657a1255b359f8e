//! Metadata named `personal.*`: which responses have its values, and what an erasure changes.

use serde_json::{Value, json};

use crate::cli::{Ran, expect, file, prepared, quorate};
use crate::market::{Market, pay, step, with};
use crate::nodes::{Answer, run};

/// All personal values of these tests begin with this word, and no other text has it.
const SECRET: &str = "Zyxwv";

fn named(name: &str) -> Value {
    json!({ "metadata": { "order": "77", "personal.name": format!("{SECRET} {name}") } })
}

fn erasure() -> Value {
    json!({ "metadata": { "personal.name": null } })
}

fn text(answer: &Answer) -> String {
    assert_eq!(answer.status, 200, "{answer:?}");
    String::from_utf8_lossy(&answer.body).into_owned()
}

async fn read(market: &Market, media: &str, path: &str) -> String {
    text(&market.ask_with(("accept", media), "GET", path, "").await)
}

async fn keyed(market: &Market, key: &str, method: &str, path: &str, body: &Value) -> Answer {
    let header = ("idempotency-key", key);
    let body = body.to_string();
    market.ask_with(header, method, path, &body).await
}

/// Runs the words of `line` with the token of `market`, and checks the exit code.
async fn command(market: &Market, code: i32, line: &str) -> Ran {
    let url = format!("http://{}", market.nodes.addresses[0]);
    let (_dir, token) = file("token", &market.token);
    expect(&url, code, &format!("{line} --token-file {token}")).await
}

/// Returns a request of each kind that creates something for the account `eve`.
fn writes(name: &str) -> [(&'static str, Value); 6] {
    let new = |id: &str, body| with(with(json!({ "id": id }), body), named(name));
    let payment = pay("eve", "bob", "10.00");
    let fee = json!({ "fee": { "account": "fees", "share": "10%" } });
    let hold = with(payment.clone(), json!({ "kind": "hold" }));
    let postings = json!({ "postings": [payment, pay("bob", "fees", "1.00")] });
    [
        ("accounts", new("eve", json!({ "ledger": "usd" }))),
        ("transfers", new("single", payment.clone())),
        ("transfers", new("held", hold)),
        ("transfers", new("charged", with(payment.clone(), fee))),
        ("transactions", new("several", postings)),
        (
            "transfers/batch",
            json!({ "transfers": [new("row", payment)] }),
        ),
    ]
}

const OBJECTS: [&str; 6] = [
    "accounts/eve",
    "transfers/single",
    "transfers/held",
    "transactions/charged",
    "transactions/several",
    "transfers/row",
];

/// Returns the media type and the path of each read that shows values. Some are about the state at `index`.
fn showing(index: &str) -> Vec<(&'static str, String)> {
    let (json, csv) = ("application/json", "text/csv");
    let lists = [
        (json, "accounts?ids=eve"),
        (json, "accounts?metadata.order=77"),
        (csv, "accounts?layout=spreadsheet"),
        (json, "transfers?account=eve"),
        (json, "transfers?metadata.order=77&inherit=true"),
        (json, "transactions?account=eve"),
        (json, "transfers/held/steps"),
        (csv, "transfers?account=eve"),
        (csv, "transfers?account=eve&layout=spreadsheet"),
        ("application/x-ndjson", "transfers?account=eve"),
        (json, "accounts/eve/statement"),
        (csv, "accounts/eve/statement"),
        (csv, "accounts/eve/statement?layout=spreadsheet"),
    ];
    let present = OBJECTS.map(|path| (json, path)).into_iter().chain(lists);
    let past = [
        format!("accounts/eve?at_index={index}"),
        format!("accounts?at_index={index}"),
        format!("transfers?account=eve&at_index={index}"),
    ];
    let present = present.map(|(media, path)| (media, path.to_owned()));
    present.chain(past.map(|path| (json, path))).collect()
}

/// Checks the reads that never have a value.
async fn assert_only_hashes(market: &Market) {
    for path in [
        "feed?since=0",
        "accounts/eve/history",
        "transfers/charged/history",
    ] {
        let text = read(market, "application/json", path).await;
        assert!(text.contains(r#""personal.name":"sha256:"#), "{text}");
        assert!(!text.contains(SECRET), "{path}: {text}");
    }
    let log = command(market, 0, "log export").await.out;
    assert!(log.contains(r#""personal.name":"hidden""#), "{log}");
    assert!(!log.contains(SECRET), "{log}");
}

#[test]
fn reads_have_a_value_until_it_is_erased_and_records_never() {
    run(async {
        let mut market = Market::open().await;
        for (path, body) in writes("Eve") {
            let answer = market.must("POST", path, body).await;
            let has_value = answer.to_string().contains(SECRET);
            assert_eq!(has_value, !path.ends_with("batch"), "{answer}");
        }
        let account = market.get("accounts/eve").await;
        assert_eq!(account["metadata"], named("Eve")["metadata"]);
        assert_eq!(account["erasable"], json!(["personal.name"]));
        let reads = showing(account["index"].as_str().unwrap());
        for (media, path) in &reads {
            let text = read(&market, media, path).await;
            assert!(text.contains(SECRET), "{path}: {text}");
            assert!(!text.contains("sha256"), "{path}: {text}");
        }
        assert_only_hashes(&market).await;

        for path in OBJECTS {
            let erased = market.must("PATCH", path, erasure()).await;
            assert_eq!(erased["metadata"], json!({ "order": "77" }));
            assert_eq!(erased.get("erasable"), None);
        }
        for (media, path) in &reads {
            let text = read(&market, media, path).await;
            for hidden in [SECRET, "sha256", "erased"] {
                assert!(!text.contains(hidden), "{path}: {text}");
            }
        }
        assert_only_hashes(&market).await;
        assert_eq!(market.balance("eve").await, account["balance"]["display"]);

        // The history says who has erased which pair, and a second erasure adds nothing to it.
        market.must("PATCH", "accounts/eve", erasure()).await;
        let events = market.get("accounts/eve/history").await["data"].take();
        assert_eq!(events.as_array().unwrap().len(), 2, "{events}");
        assert_eq!(events[1]["author"], "admin");
        let [before, after] = ["before", "after"].map(|side| {
            let pairs = &events[1]["changes"][0][side]["metadata"];
            pairs["personal.name"].as_str().unwrap().to_owned()
        });
        assert_eq!(after, before.replace("sha256:", "erased:"));

        market.must("PATCH", "transfers/row", named("Kept")).await;
        market.archive().await;
        let mut files = Vec::new();
        for period in market.get("periods").await["periods"].as_array().unwrap() {
            files.extend(std::fs::read(period["path"].as_str().unwrap()).unwrap());
        }
        let files = String::from_utf8_lossy(&files);
        assert!(files.contains("personal.name") && !files.contains(SECRET));
        let kept = market.get("transfers/row").await;
        assert_eq!(kept["metadata"], named("Kept")["metadata"]);
        // The stubs recognize a repetition too.
        for (path, body) in writes("Guess") {
            let answer = market.must("POST", path, body).await;
            assert!(answer.to_string().contains("exists"), "{answer}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_repetition_confirms_no_guess_and_restores_nothing() {
    run(async {
        let market = Market::open().await;
        let mut statuses = Vec::new();
        for (place, (path, body)) in writes("Eve").iter().enumerate() {
            let first = keyed(&market, &place.to_string(), "POST", path, body).await;
            statuses.push(first.status);
        }
        keyed(&market, "set", "PATCH", "accounts/bob", &named("Eve")).await;
        for path in OBJECTS.into_iter().chain(["accounts/bob"]) {
            market.must("PATCH", path, erasure()).await;
        }
        let mut seen = Vec::new();
        for name in ["Eve", "Guess"] {
            let mut answers = Vec::new();
            for (place, (path, body)) in writes(name).into_iter().enumerate() {
                let again = keyed(&market, &place.to_string(), "POST", path, &body).await;
                assert_eq!(again.header("idempotency-replayed"), "true", "{again:?}");
                assert_eq!(again.status, statuses[place]);
                let mut by_id = market.must("POST", path, body).await;
                assert!(by_id.to_string().contains("exists"), "{by_id}");
                by_id["index"].take();
                answers.extend([again.json(), by_id]);
            }
            let again = keyed(&market, "set", "PATCH", "accounts/bob", &named(name)).await;
            assert_eq!(again.header("idempotency-replayed"), "true", "{again:?}");
            answers.push(again.json()["metadata"].take());
            seen.push(json!(answers));
        }
        assert_eq!(seen[0], seen[1]);
        assert!(!seen[0].to_string().contains(SECRET), "{}", seen[0]);
        for path in OBJECTS {
            assert_eq!(market.get(path).await["metadata"], json!({ "order": "77" }));
        }

        // The names count, so that no value is dropped without a word.
        let other = json!({ "metadata": { "order": "77", "personal.mail": SECRET } });
        for (path, body) in writes("Eve").into_iter().take(5) {
            let refused = market.ask("POST", path, with(body, other.clone())).await;
            assert_eq!(refused.status, 409, "{refused:?}");
            assert!(!refused.json().to_string().contains(SECRET), "{refused:?}");
        }
        market.nodes.end().await;
    });
}

#[test]
fn a_new_value_erases_the_old_one_and_each_posting_has_its_own() {
    run(async {
        let market = Market::open().await;
        for (path, body) in writes("Old") {
            market.must("POST", path, body).await;
        }
        let then = market.get("accounts/eve").await["index"].take();
        market.must("PATCH", "accounts/eve", named("New")).await;
        let past = format!("accounts/eve?at_index={}", then.as_str().unwrap());
        assert_eq!(
            market.get(&past).await["metadata"],
            json!({ "order": "77" })
        );
        let same = market.must("PATCH", "accounts/eve", named("New")).await;
        assert_eq!(same["metadata"], named("New")["metadata"]);
        let events = market.get("accounts/eve/history").await["data"].take();
        assert_eq!(events.as_array().unwrap().len(), 2, "{events}");

        market
            .must("PATCH", "transfers/several%2F1", erasure())
            .await;
        let other = json!({ "metadata": { "order": "78" } });
        let whole = market.must("PATCH", "transactions/several", other).await;
        assert_eq!(whole["postings"][0]["metadata"], json!({ "order": "78" }));
        let kept = &whole["postings"][1]["metadata"]["personal.name"];
        assert_eq!(kept, &format!("{SECRET} Old"));
        market.nodes.end().await;
    });
}

#[test]
fn a_refused_transfer_keeps_no_value() {
    run(async {
        let market = Market::open().await;
        let body = with(pay("s:books", "bob", "5.00"), named("Eve"));
        let body = with(body, json!({ "id": "bounced" }));
        let refused = market.ask("POST", "transfers", body).await;
        assert_eq!(refused.problem().1, "exceeds_credits");
        let stored = market.get("transfers/bounced").await;
        assert_eq!(stored["metadata"], json!({ "order": "77" }));
        market.nodes.end().await;
    });
}

#[test]
fn a_search_and_too_much_metadata_are_refused() {
    run(async {
        let market = Market::open().await;
        for list in ["accounts", "transfers", "transactions"] {
            let path = format!("{list}?metadata.personal.name=Eve");
            let refused = market.ask("GET", &path, Value::Null).await;
            assert_eq!(refused.problem(), (400, "invalid_value".to_owned()));
            assert!(refused.json().to_string().contains("cannot be searched"));
        }
        let pairs = |prefix: &str, count, len| {
            let pair = |number| (format!("{prefix}{number:02}"), json!("x".repeat(len)));
            Value::from_iter((0..count).map(pair))
        };
        let change = async |metadata| {
            let body = json!({ "metadata": metadata });
            market.ask("PATCH", "accounts/ann", body).await.status
        };
        // This would fit, but not with the hash in place of the empty value.
        let long = with(pairs("longer", 31, 512), json!({ "personal.a": "" }));
        let body = json!({ "id": "eve", "ledger": "usd", "metadata": long });
        let refused = market.ask("POST", "accounts", body).await;
        assert!(refused.json().to_string().contains("counts as at least"));
        // The hashes would fit, but not the values.
        assert_eq!(change(pairs("personal.a", 16, 512)).await, 200);
        assert_eq!(change(pairs("personal.b", 16, 512)).await, 422);
        // An erased pair gives its room to a new one.
        assert_eq!(change(pairs("plain", 16, 1)).await, 200);
        assert_eq!(change(json!({ "more": "1" })).await, 422);
        assert_eq!(change(json!({ "personal.a00": null })).await, 200);
        assert_eq!(change(json!({ "more": "1" })).await, 200);
        market.nodes.end().await;
    });
}

#[test]
fn no_value_is_accepted_before_it_can_be_erased() {
    run(async {
        let mut market = Market::open_at(7).await;
        market.restart().await;
        let new = writes("Eve").map(|(path, body)| ("POST", path, body));
        let changed = ("PATCH", "accounts/ann", named("Ann"));
        market
            .must("POST", "accounts", json!({ "id": "eve", "ledger": "usd" }))
            .await;
        for (method, path, body) in new.into_iter().chain([changed]) {
            let refused = market.ask(method, path, body).await;
            assert_eq!(refused.problem().1, "upgrade_pending", "{path}");
        }
        market.must("PATCH", "accounts/ann", erasure()).await;
        market.nodes.end().await;
    });
}

#[test]
fn one_command_erases_an_account_and_its_transfers() {
    run(async {
        let mut market = Market::open().await;
        for (path, body) in writes("Eve") {
            market.must("POST", path, body).await;
        }
        for (id, posting) in [
            ("voided", step("void", "held")),
            ("returned", step("refund", "single")),
            ("of-ann", pay("ann", "bob", "1.00")),
        ] {
            let body = with(with(json!({ "id": id }), posting), named("Eve"));
            market.must("POST", "transfers", body).await;
        }
        market.archive().await;
        let url = format!("http://{}", market.nodes.addresses[0]);
        let (_dir, token) = file("token", &market.token);
        let erase = format!("account erase eve --token-file {token} -o json");
        for (of_account, of_transfers) in [(1, 7), (0, 0)] {
            assert_eq!(
                expect(&url, 0, &erase).await.json(),
                json!({ "erased_of_account": of_account, "erased_of_transfers": of_transfers, "not_erasable": 0 })
            );
        }
        let all = market.get("transactions?ledger=usd").await["data"].take();
        let all = all.as_array().unwrap().iter();
        let left = all.filter(|own| own.to_string().contains(SECRET));
        assert_eq!(Vec::from_iter(left.map(|own| &own["id"])), ["of-ann"]);
        assert!(
            !market
                .get("accounts/eve")
                .await
                .to_string()
                .contains(SECRET)
        );
        expect(&url, 3, &erase.replace("eve", "nobody")).await;

        // Without its period file, nobody knows whether a transfer has values.
        market.delete_period_files().await;
        market.restart().await;
        let ran = quorate(&url, &Vec::from_iter(erase.split(' '))).await;
        assert!(ran.code != 0 && ran.err.contains("period"), "{ran:?}");
        market.nodes.end().await;
    });
}

#[test]
fn files_keep_a_value_erasable_or_leave_it_out() {
    run(async {
        let (nodes, url) = prepared().await;
        let pair = format!("personal.name={SECRET}");
        let send = "transfer send --id t --debit bank --credit users:alice --amount 5.00";
        expect(&url, 0, &format!("{send} --metadata {pair}")).await;
        expect(&url, 0, &format!("account set users:alice {pair}")).await;
        let journal = expect(&url, 0, "journal export").await;
        assert!(!journal.out.contains(SECRET), "{journal:?}");
        assert!(journal.err.contains("personal.*"), "{journal:?}");
        let head = format!("1,2026-01-03,Coffee,personal.name: {SECRET}");
        let rows = format!(
            "txnidx,date,description,comment,account,amount,commodity\n{head},food,3.50,USD\n{head},cash,-3.50,USD\n"
        );
        let (dir, rows) = file("journal.csv", rows);
        let refused = quorate(&url, &["journal", "import", &rows]).await;
        assert!(refused.code != 0 && refused.err.contains("never be erased"));

        let books = dir.path().join("books").display().to_string();
        expect(&url, 0, &format!("books export {books}")).await;
        let listed = expect(&url, 0, "transfer list --account bank -o jsonl").await;
        let (_dir, listed) = file("transfers.jsonl", listed.out);
        let accounts = expect(&url, 0, "account list -o csv").await;
        assert!(accounts.out.contains(SECRET) && !accounts.out.contains("erasable"));
        expect(&url, 0, "account erase users:alice").await;
        for options in ["--dry-run", ""] {
            let line = format!("transfer batch {listed} -o json {options}");
            let again = expect(&url, 0, &line).await;
            assert_eq!(again.json()["summary"]["exists"], 1, "{again:?}");
        }
        assert!(
            !expect(&url, 0, "transfer show t")
                .await
                .out
                .contains(SECRET)
        );
        nodes.end().await;

        let (nodes, url) = prepared().await;
        expect(&url, 0, &format!("books import {books}")).await;
        let erased = expect(&url, 0, "account erase users:alice -o json").await;
        assert_eq!(
            erased.json(),
            json!({ "erased_of_account": 1, "erased_of_transfers": 1, "not_erasable": 0 })
        );
        let feed = text(&nodes.get(1, "/v1/feed?since=0").await);
        assert!(feed.contains("erased:") && !feed.contains(SECRET), "{feed}");
        nodes.end().await;
    });
}
