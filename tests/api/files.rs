//! Files of transfers, from the command line and over HTTP.

use serde_json::{Value, json};

use crate::cli::{Ran, expect, fading, file, prepared, quorate};
use crate::nodes::{Nodes, run};

const HEADING: &str = "id,debit_account,credit_account,amount_minor\n";

async fn batch(url: &str, path: &str, options: &[&str]) -> Ran {
    quorate(url, &[&["transfer", "batch", path], options].concat()).await
}

async fn credits(nodes: &Nodes, account: &str) -> String {
    let account = nodes
        .get(1, &format!("/v1/accounts/{account}"))
        .await
        .json();
    account["balance"]["credits_posted"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[test]
fn a_file_of_a_spreadsheet_is_posted_and_one_wrong_row_keeps_all_back() {
    run(async {
        let (nodes, url) = prepared().await;
        let text = "\u{feff}ID;Debit Account;Credit Account;Amount\rs1;bank;users:alice;12,50\rs2;bank;users:alice;1.000,00\r";
        let (_dir, path) = file("Payments.CSV", text);
        let whole = batch(&url, &path, &[]).await;
        assert_eq!(whole.code, 2, "{whole:?}");
        assert!(
            whole
                .err
                .contains("Payments.CSV, line 2: \"12,50\" has no decimal point")
                && whole.err.contains("--decimal"),
            "{whole:?}"
        );
        let decimal = batch(&url, &path, &["--decimal"]).await;
        assert_eq!(decimal.code, 0, "{decimal:?}");
        assert_eq!(credits(&nodes, "users:alice").await, "101250");
        let (_dir, path) = file(
            "wrong.csv",
            format!("{HEADING}w1,bank,users:alice,5\nw2,bank,users:alice\n"),
        );
        let wrong = batch(&url, &path, &[]).await;
        assert_eq!(wrong.code, 2, "{wrong:?}");
        assert!(
            wrong.err.contains("line 3: 3 values under 4 columns"),
            "{wrong:?}"
        );
        assert_eq!(nodes.get(1, "/v1/transfers/w1").await.status, 404);
        nodes.end().await;
    });
}

#[test]
fn a_file_that_names_missing_accounts_uses_up_no_ids() {
    run(async {
        let (nodes, url) = prepared().await;
        let (_dir, path) = file(
            "t.csv",
            format!("{HEADING}m1,bank,users:alice,5\nm2,bank,users:bob,5\n"),
        );
        let missing = batch(&url, &path, &[]).await;
        assert_eq!(missing.code, 3, "{missing:?}");
        assert!(
            missing
                .err
                .contains("t.csv, line 3: the account users:bob does not exist"),
            "{missing:?}"
        );
        assert_eq!(nodes.get(1, "/v1/transfers/m1").await.status, 404);
        let bob = json!({ "id": "users:bob", "ledger": "usd" });
        assert_eq!(nodes.post(1, "/v1/accounts", &bob).await.status, 201);
        let again = batch(&url, &path, &["-o", "json"]).await;
        assert_eq!(
            (again.code, &again.json()["summary"]["created"]),
            (0, &json!(2)),
            "{again:?}"
        );
        nodes.end().await;
    });
}

#[test]
fn a_dry_run_tells_what_the_same_command_then_does() {
    run(async {
        let (nodes, url) = prepared().await;
        let old = json!({ "id": "old", "debit_account": "bank", "credit_account": "users:alice", "amount": "0.10" });
        let poor = json!({ "id": "poor", "debit_account": "users:alice", "credit_account": "bank", "amount": "0.99" });
        assert_eq!(nodes.post(1, "/v1/transfers", &old).await.status, 201);
        assert_eq!(nodes.post(1, "/v1/transfers", &poor).await.status, 422);
        let rows = "old,bank,users:alice,10,\npoor,users:alice,bank,99,\nd1,bank,users:alice,30,\nd2,users:alice,bank,35,\n\
            d3,users:alice,bank,6,\nc1,bank,users:alice,7,true\nc2,users:alice,bank,500,\nd4,bank,users:alice,1,\n";
        let (_dir, path) = file(
            "t.csv",
            format!("id,debit_account,credit_account,amount_minor,linked\n{rows}"),
        );
        let options = ["--batch", "3", "-o", "json"];
        let dry = batch(&url, &path, &[&options[..], &["--dry-run"]].concat()).await;
        assert_eq!(dry.code, 5, "{dry:?}");
        assert_eq!(nodes.get(1, "/v1/transfers/d1").await.status, 404);
        let told = dry.json();
        let wet = batch(&url, &path, &options).await;
        let done = wet.json();
        assert_eq!(
            told["summary"],
            json!({ "created": 3, "exists": 1, "refused": 4 }),
            "{told}"
        );
        for name in ["created", "exists", "refused"] {
            assert_eq!(
                told["summary"][name], done["summary"][name],
                "{told}\n{done}"
            );
        }
        let codes = |told: &Value| -> Vec<Value> {
            let refused = told["refused"].as_array().unwrap();
            refused
                .iter()
                .map(|row| json!([row["id"], row["code"]]))
                .collect()
        };
        assert_eq!(codes(&told), codes(&done));
        let alice = &told["accounts"][1];
        assert_eq!(
            (&alice["id"], &alice["new_credits"]),
            (&json!("users:alice"), &json!("31"))
        );
        assert_eq!(
            alice["credits_posted"],
            credits(&nodes, "users:alice").await
        );
        assert_eq!(
            told["ledgers"][0],
            json!({ "ledger": "usd", "asset": "USD", "transfers": 3, "amount": "66" })
        );
        nodes.end().await;
    });
}

#[test]
fn a_dry_run_counts_the_holds_of_an_account_beyond_its_limit() {
    run(async {
        let (nodes, url) = prepared().await;
        let hold = "transfer hold --id h --debit users:alice --credit bank --amount 1.00 --force";
        expect(&url, 0, hold).await;
        let rows = "in,bank,users:alice,100\nout,users:alice,bank,50\n";
        let (_dir, path) = file("t.csv", format!("{HEADING}{rows}"));
        for options in [&["-o", "json", "--dry-run"][..], &["-o", "json"]] {
            let ran = batch(&url, &path, options).await;
            assert_eq!(ran.json()["refused"][0]["id"], "out", "{ran:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn a_dry_run_names_missing_accounts() {
    run(async {
        let (nodes, url) = prepared().await;
        let (_dir, path) = file("t.csv", format!("{HEADING}m1,bank,users:bob,5\n"));
        let dry = batch(&url, &path, &["--dry-run"]).await;
        assert_eq!(dry.code, 5, "{dry:?}");
        assert!(
            dry.out.contains("the account users:bob does not exist"),
            "{dry:?}"
        );
        assert_eq!(nodes.get(1, "/v1/transfers/m1").await.status, 404);
        nodes.end().await;
    });
}

#[test]
fn refused_transfers_are_posted_once_under_new_ids() {
    run(async {
        let (nodes, url) = prepared().await;
        let rows = "r1,users:alice,bank,5,\nr2,bank,users:alice,3,true\nr3,users:alice,bank,7,\n";
        let (_dir, path) = file(
            "t.csv",
            format!("id,debit_account,credit_account,amount_minor,linked\n{rows}"),
        );
        let first = batch(&url, &path, &["--retry-refused", "-o", "json"]).await;
        // Nothing was refused before, so there is nothing to send again yet.
        assert_eq!(
            first.json()["summary"],
            json!({ "batches": 1, "created": 0, "exists": 0, "refused": 3 })
        );
        let fund = json!({ "id": "fund", "debit_account": "bank", "credit_account": "users:alice", "amount": "1.00" });
        assert_eq!(nodes.post(1, "/v1/transfers", &fund).await.status, 201);
        let refused = batch(&url, &path, &[]).await;
        assert_eq!(refused.code, 5, "{refused:?}");
        assert!(refused.err.contains("--retry-refused"), "{refused:?}");
        for result in ["created", "exists"] {
            let again = batch(&url, &path, &["--retry-refused", "-o", "json"]).await;
            assert_eq!(
                (again.code, &again.json()["summary"][result]),
                (0, &json!(3)),
                "{again:?}"
            );
        }
        assert_eq!(
            nodes.get(1, "/v1/transfers/r1.retry-1").await.json()["status"],
            "posted"
        );
        assert_eq!(
            nodes.get(1, "/v1/transfers/r2").await.json()["status"],
            "posted"
        );
        assert_eq!(credits(&nodes, "users:alice").await, "103");
        nodes.end().await;
    });
}

/// What an export says of each transfer besides its time and position.
fn lasting(rows: &[Value]) -> Vec<Value> {
    let without = |row: &Value| {
        let mut row = row.clone();
        for name in ["created_at", "created_index", "seq"] {
            row.as_object_mut().unwrap().remove(name).expect(name);
        }
        row
    };
    rows.iter().map(without).collect()
}

/// The rows of a CSV file, by column.
fn table(text: &str) -> Vec<Value> {
    let mut lines = text.lines().map(|line| line.split(',').collect::<Vec<_>>());
    let heading = lines.next().expect("a heading");
    let row = |cells: Vec<&str>| {
        heading
            .iter()
            .zip(cells)
            .map(|(name, cell)| (*name, json!(cell)))
            .collect()
    };
    lines.map(row).collect()
}

fn json_lines(text: &str) -> Vec<Value> {
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

#[test]
fn an_export_that_is_imported_gives_the_same_export() {
    run(async {
        let (nodes, url) = prepared().await;
        let rows = "e1,bank,users:alice,50,3,,a note\ne2,bank,users:alice,7,,true,\ne3,users:alice,bank,9,,,\"\"\n";
        let (_dir, path) = file(
            "t.csv",
            format!("id,debit_account,credit_account,amount_minor,code,linked,metadata.k\n{rows}"),
        );
        assert_eq!(batch(&url, &path, &[]).await.code, 0);
        let list = ["transfer", "list", "--account", "bank", "--all", "-o"];
        let by_http = async |nodes: &Nodes, media: &str| {
            let target = "/v1/accounts/bank/transfers";
            let answer = nodes.ask(1, "GET", target, &[("accept", media)], "").await;
            String::from_utf8(answer.body.to_vec()).unwrap()
        };
        type Parse = fn(&str) -> Vec<Value>;
        for (form, media, parse) in [
            ("csv", "text/csv", table as Parse),
            ("jsonl", "application/x-ndjson", json_lines as Parse),
        ] {
            let exported = quorate(&url, &[&list[..], &[form]].concat()).await.out;
            let from_http = by_http(&nodes, media).await;
            assert_eq!(parse(&exported).len(), 3, "{exported}");
            for text in [&exported, &from_http] {
                let (empty, other) = prepared().await;
                let (_dir, path) = file("export.txt", text);
                let import = batch(&other, &path, &["-o", "json"]).await;
                assert_eq!(import.json()["summary"]["created"], 3, "{text}\n{import:?}");
                let again = quorate(&other, &[&list[..], &[form]].concat()).await.out;
                assert_eq!(lasting(&parse(&again)), lasting(&parse(&exported)));
                let again = by_http(&empty, media).await;
                assert_eq!(lasting(&parse(&again)), lasting(&parse(&from_http)));
                empty.end().await;
            }
        }
        nodes.end().await;
    });
}

#[test]
fn a_body_may_be_a_file() {
    run(async {
        let (nodes, _) = prepared().await;
        let send = async |media: &str, body: &str| {
            nodes
                .ask(
                    1,
                    "POST",
                    "/v1/transfers/batch",
                    &[("content-type", media)],
                    body.to_owned(),
                )
                .await
        };
        let posted = send(
            "text/csv; charset=utf-8",
            &format!("{HEADING}h1,bank,users:alice,5\r\n"),
        )
        .await;
        assert_eq!(
            (posted.status, &posted.json()["summary"]["created"]),
            (200, &json!(1)),
            "{posted:?}"
        );
        let line = json!({ "id": "h2", "debit_account": "bank", "credit_account": "users:alice", "amount": "0.05" });
        let posted = send("application/x-ndjson", &format!("{line}\n")).await;
        assert_eq!(
            (posted.status, &posted.json()["summary"]["created"]),
            (200, &json!(1)),
            "{posted:?}"
        );
        let wrong = send(
            "text/csv",
            &format!("{HEADING}h3,bank,users:alice,5\nh4,bank,users:alice,12.50\n"),
        )
        .await;
        assert_eq!(wrong.problem(), (400, "invalid_value".to_owned()));
        assert_eq!(wrong.json()["errors"][0]["line"], 3, "{wrong:?}");
        assert_eq!(nodes.get(1, "/v1/transfers/h3").await.status, 404);
        assert_eq!(
            send("text/csv", HEADING).await.problem(),
            (400, "invalid_value".to_owned())
        );
        let other = format!("ledger,{HEADING}eur,h3,bank,users:alice,5\n");
        let other = send("text/csv", &other).await;
        assert_eq!(other.problem(), (400, "invalid_value".to_owned()));
        assert!(
            other.json()["detail"]
                .as_str()
                .unwrap()
                .contains("ledger usd, not eur")
        );
        assert_eq!(nodes.get(1, "/v1/transfers/h3").await.status, 404);
        assert_eq!(
            send("text/plain", HEADING).await.problem(),
            (415, "unsupported_media_type".to_owned())
        );
        nodes.end().await;
    });
}

#[test]
fn the_accounts_of_a_file_are_created_once() {
    run(async {
        let (nodes, url) = prepared().await;
        let create =
            async |path: &str| quorate(&url, &["account", "batch", path, "-o", "json"]).await;
        let rows: String = (0..600).map(|n| format!("c{n},usd,{n}\n")).collect();
        let (_dir, path) = file("accounts.csv", format!("id,ledger,code\n{rows}"));
        for result in ["created", "exists"] {
            let ran = create(&path).await;
            assert_eq!(ran.json()["summary"][result], 600, "{ran:?}");
            assert_eq!(ran.code, 0, "{ran:?}");
        }
        let last = nodes.get(1, "/v1/accounts/c599").await.json();
        assert_eq!(last["code"], 599);
        let (_dir, path) = file(
            "more.jsonl",
            "{\"id\":\"new\",\"ledger\":\"usd\"}\n{\"id\":\"c1\",\"ledger\":\"usd\"}\n{\"id\":\"other\",\"ledger\":\"eur\"}\n",
        );
        let some = create(&path).await;
        assert_eq!(some.code, 5, "{some:?}");
        let told = some.json();
        assert_eq!(
            told["summary"],
            json!({ "created": 1, "exists": 0, "refused": 2 })
        );
        let codes = [0, 1].map(|place| told["refused"][place]["code"].clone());
        assert_eq!(codes, ["exists_with_different_fields", "ledger_not_found"]);
        let (_dir, path) = file("wrong.csv", "id,ledger\nfine,usd\nnot fine,usd\n");
        let wrong = create(&path).await;
        assert_eq!(wrong.code, 2, "{wrong:?}");
        assert_eq!(nodes.get(1, "/v1/accounts/fine").await.status, 404);
        nodes.end().await;
    });
}

#[test]
fn the_accounts_of_many_transfers_are_found_with_one_request() {
    run(async {
        let (nodes, url) = prepared().await;
        let rows: String = (0..300).map(|n| format!("c{n},usd\n")).collect();
        let (_dir, path) = file("accounts.csv", format!("id,ledger\n{rows}"));
        let created = quorate(&url, &["account", "batch", &path]).await;
        assert_eq!(created.code, 0, "{created:?}");
        let rows: String = (0..300).map(|n| format!("t{n},bank,c{n},1\n")).collect();
        let (_dir, path) = file("transfers.csv", format!("{HEADING}{rows}"));
        let posted = batch(&url, &path, &["--verbose", "-o", "json"]).await;
        assert_eq!(posted.json()["summary"]["created"], 300, "{posted:?}");
        let requests = posted.err.matches("/v1/accounts").count();
        assert_eq!(requests, 1, "{posted:?}");
        nodes.end().await;
    });
}

#[test]
fn accounts_that_were_created_before_a_failure_are_counted() {
    run(async {
        let url = fading(json!({ "result": "created" })).await;
        let (_dir, path) = file("accounts.csv", "id,ledger\na,usd\nb,usd\nc,usd\n");
        let some = ["account", "batch", &path, "-o", "json"];
        let ran = quorate(&url, &some).await;
        assert_eq!(
            (ran.code, &ran.json()["summary"]["created"]),
            (10, &json!(1)),
            "{ran:?}"
        );
    });
}

#[test]
fn exported_accounts_can_be_created_in_another_cluster() {
    run(async {
        let (nodes, url) = prepared().await;
        let (others, other) = {
            let nodes = Nodes::formed(1).await;
            let url = format!("http://{}", nodes.addresses[0]);
            let ledger = json!({ "id": "usd", "asset": "USD", "scale": 2 });
            assert_eq!(nodes.post(1, "/v1/ledgers", &ledger).await.status, 201);
            (nodes, url)
        };
        for (form, result) in [("csv", "created"), ("jsonl", "exists")] {
            let list = ["account", "list", "--all", "-o", form];
            let (_dir, path) = file("export.txt", quorate(&url, &list).await.out);
            let ran = quorate(&other, &["account", "batch", &path, "-o", "json"]).await;
            assert_eq!(ran.json()["summary"][result], 2, "{ran:?}");
        }
        let alice = others.get(1, "/v1/accounts/users:alice").await.json();
        assert_eq!(alice["limits"]["debits_must_not_exceed_credits"], true);
        nodes.end().await;
        others.end().await;
    });
}

#[test]
fn a_repeated_id_refuses_the_file() {
    run(async {
        let (nodes, url) = prepared().await;
        let rows = "NONREF,bank,users:alice,5\n".repeat(3);
        let (_dir, path) = file("t.csv", format!("{HEADING}{rows}n1,bank,users:alice,5\n"));
        let ran = batch(&url, &path, &["-o", "json"]).await;
        let why = "line 3: the id NONREF stands in line 2 too";
        assert!(ran.code == 2 && ran.err.contains(why), "{ran:?}");
        assert_eq!(credits(&nodes, "users:alice").await, "0");
        nodes.end().await;
    });
}

#[test]
fn a_packed_file_is_named_by_each_command_that_reads_one() {
    run(async {
        let (nodes, url) = prepared().await;
        let gzip = [&b"\x1f\x8b\x08\0"[..], &[0; 1024]].concat();
        let (dir, path) = file("b.tar.gz", gzip);
        let data = dir.path().join("data").display().to_string();
        let restore = [
            "restore",
            &path,
            "--data-dir",
            &data,
            "--member",
            "1=127.0.0.1:1,http://127.0.0.1:2",
        ];
        for (args, cause) in [
            (&["transfer", "batch", &path][..], "an archive unpacked"),
            (&["account", "batch", &path], "an archive unpacked"),
            (&["config", "check", &path], "an archive unpacked"),
            (
                &["backup", "inspect", &path],
                "If it is compressed, unpack it",
            ),
            (
                &["backup", "verify", &path],
                "If it is compressed, unpack it",
            ),
            (&restore, "If it is compressed, unpack it"),
        ] {
            let ran = quorate(&url, args).await;
            assert!(ran.code != 0 && ran.err.contains(cause), "{args:?} {ran:?}");
        }
        nodes.end().await;
    });
}

#[test]
fn empty_input_is_an_error_but_a_heading_alone_is_not() {
    run(async {
        let (nodes, url) = prepared().await;
        for command in [
            ["transfer", "batch"],
            ["account", "batch"],
            ["journal", "import"],
        ] {
            for (name, text) in [
                ("a.jsonl", ""),
                ("a", "\u{feff}\r\n"),
                ("a.csv", "sep=;\n;;\n"),
            ] {
                let (_dir, path) = file(name, text);
                let ran = quorate(&url, &[command[0], command[1], &path]).await;
                assert!(ran.code == 2 && ran.err.contains("is empty"), "{ran:?}");
            }
        }
        let (_dir, path) = file("a.csv", HEADING);
        assert_eq!(batch(&url, &path, &[]).await.code, 0);
        nodes.end().await;
    });
}

#[test]
fn a_date_that_cannot_be_read_refuses_the_file() {
    run(async {
        let (nodes, url) = prepared().await;
        for (column, date, is_refused) in [
            ("metadata.date", "2024-02-29", false),
            ("metadata.date", "2023-02-29", true),
            ("metadata.date", "2024/01/31", true),
            ("metadata.date", "45322", true),
            ("METADATA.DATE", "2024-01-31", true),
            ("date", "31.01.2024", true),
            ("created_at", "31.01.2024 10:00", true),
        ] {
            let text = format!("{column},{HEADING}{date},t,bank,users:alice,5\n");
            let (_dir, path) = file("a.csv", &text);
            let ran = batch(&url, &path, &["--dry-run"]).await;
            assert_eq!(ran.code, if is_refused { 2 } else { 0 }, "{ran:?}");
            let csv = [("content-type", "text/csv")];
            let sent = nodes
                .ask(1, "POST", "/v1/transfers/batch", &csv, text)
                .await;
            assert_eq!(sent.status, if is_refused { 400 } else { 200 }, "{sent:?}");
        }
        nodes.end().await;
    });
}
