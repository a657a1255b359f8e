//! Each response shows the state that it names, while holds, metadata and freezes change and nodes are killed.
//!
//! The oracle is a second cluster. It gets the same writes afterwards, and answers each read while nothing changes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread;

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::random::Random;
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::{Ending, write_once};

/// Requests for each operation. `#` stands for the number of the newest cart.
const READS: &[(&str, &str)] = &[
    ("listAccounts", "accounts?limit=2"),
    ("listAccounts", "accounts?metadata.tier=1"),
    ("listAccounts", "accounts?status=negative"),
    ("listAccounts", "accounts?status=frozen"),
    ("getAccount", "accounts/ann?"),
    ("getStatement", "accounts/shop/statement?limit=3"),
    (
        "listAccountTransfers",
        "accounts/ann/transfers?status=held&limit=1",
    ),
    (
        "listTransfers",
        "transfers?kind=hold&sort=-created_at&limit=1",
    ),
    (
        "listTransfers",
        "transfers?metadata.tier=1&inherit=true&sort=-created_at&limit=1",
    ),
    (
        "listTransfers",
        "transfers?ledger=usd&sort=-created_at&limit=1",
    ),
    ("listTransfers", DOWNLOAD),
    ("listTransactions", "transactions?sort=-created_at&limit=2"),
    ("listSteps", "transfers/cart#/steps?limit=1"),
    ("getTransfer", "transfers/cart#?"),
    ("getTransaction", "transactions/cart#?"),
    ("listLedgers", "ledgers?"),
    ("getLedger", "ledgers/usd?"),
    ("getClose", "ledgers/usd/close?"),
    ("getSums", "ledgers/usd/sums?prefix=s"),
    ("getTrialBalance", "ledgers/usd/trial-balance?"),
    ("getTurnover", "ledgers/usd/turnover?by=date&to=2020-01-02"),
    ("getIdempotencyKey", "idempotency/write-#9?"),
    ("listKeys", "kv?limit=1"),
    ("getKey", "kv/k1?"),
    ("getKeyHistory", "kv-history/k1?"),
];
const DOWNLOAD: &str = "transfers?kind=hold";

/// The reads that a second cluster cannot answer in the same way, because they show the log, random ids or facts of one node.
const INCOMPARABLE: [&str; 7] = [
    "getAppliedLog",
    "getBackup",
    "getFeed",
    "getHistory",
    "getLease",
    "listTokens",
    "watchKeys",
];

const WRITES_PER_CART: usize = 10;

#[test]
fn the_oracle_judges_every_read_of_the_api() {
    let document: Value = serde_json::from_str(include_str!("../openapi.json")).expect("JSON");
    let operations = document["paths"]
        .as_object()
        .expect("paths")
        .values()
        .map(|path| &path["get"]);
    let reads = operations.filter(|get| get["parameters"].to_string().contains("MaxStaleness"));
    let judged = READS.iter().map(|(id, _)| *id).chain(INCOMPARABLE);
    assert_eq!(
        BTreeSet::from_iter(reads.filter_map(|get| get["operationId"].as_str())),
        judged.collect()
    );
}

/// Creates the ledger and its accounts. Returns the last log index.
pub(crate) fn open_books(nodes: &[SocketAddr]) -> u64 {
    write_once(
        nodes,
        "usd",
        "POST ledgers",
        &json!({"id": "usd", "asset": "USD", "scale": 2}),
    );
    let create = |id| {
        write_once(
            nodes,
            id,
            "POST accounts",
            &json!({"id": id, "ledger": "usd"}),
        )
    };
    ["ann", "bob", "shop"].map(create)[2]
}

/// Makes the write with this `number`, and returns its log index.
fn write(nodes: &[SocketAddr], number: usize) -> u64 {
    let (cart, turn) = (number / WRITES_PER_CART, number / WRITES_PER_CART % 2);
    let id = |name| format!("{name}{cart}");
    let hold =
        json!({"kind": "hold", "debit_account": "ann", "credit_account": "shop", "amount": "2.00"});
    let step = |name, kind, of| json!({"id": id(name), "kind": kind, "of": id(of)});
    let labels = |tier: usize| json!({"metadata": {"tier": tier.to_string(), "date": format!("2020-01-0{}", 1 + tier)}});
    let frozen = ["both", "none"][turn];
    let (request, body) = match number % WRITES_PER_CART {
        0 => (
            "POST transactions".to_owned(),
            json!({"id": id("cart"), "postings": [hold, hold]}),
        ),
        1 => (id("PATCH transactions/cart"), labels(1)),
        2 => ("PATCH accounts/ann".to_owned(), labels(turn)),
        3 => ("POST transfers".to_owned(), step("paid", "capture", "cart")),
        4 => (id("PATCH transactions/cart"), labels(0)),
        5 => (id("PATCH transactions/paid"), labels(turn)),
        6 => (
            "PUT accounts/bob/freeze".to_owned(),
            json!({"frozen": frozen}),
        ),
        7 => ("POST transfers".to_owned(), step("back", "refund", "paid")),
        8 => ("PATCH transactions/back0".to_owned(), labels(turn)),
        _ => (format!("PUT kv/k{turn}"), json!(cart)),
    };
    write_once(nodes, &format!("write-{number}"), &request, &body)
}

fn get(node: SocketAddr, path: &str, more: &str) -> Option<Response> {
    let media = if path == DOWNLOAD { "x-ndjson" } else { "json" };
    let headers = format!("accept: application/{media}\r\nprefer: refunds\r\n");
    let mut connection = Connection::open(node).ok()?;
    connection
        .send_with("GET", &format!("/v1/{path}&{more}"), &headers, b"")
        .ok()?;
    let response = connection.receive().ok()?;
    assert!(
        matches!(response.status, 200 | 404 | 429 | 503 | 504),
        "{path}: {}",
        response.text()
    );
    matches!(response.status, 200 | 404).then_some(response)
}

fn next_page(response: &Response) -> Option<String> {
    let body: Value = serde_json::from_str(&response.text()).ok()?;
    Some(format!("cursor={}", body["next_cursor"].as_str()?))
}

/// Returns the objects of a response without their times and positions, in which two clusters differ.
fn content(response: &Response) -> Vec<Value> {
    fn clean(value: &mut Value) {
        const OWN: [&str; 8] = [
            "index", "_at", "time", "until", "seq", "cursor", "since", "position",
        ];
        match value {
            Value::Array(items) => items.iter_mut().for_each(clean),
            Value::Object(fields) => {
                if fields.contains_key("event") {
                    fields.remove("id");
                }
                fields.retain(|name, _| !OWN.iter().any(|end| name.ends_with(end)));
                fields.values_mut().for_each(clean);
            }
            _ => {}
        }
    }
    if response.status == 404 {
        return Vec::new();
    }
    let mut lines = Vec::from_iter(
        response
            .text()
            .lines()
            .map(|line| serde_json::from_str(line).expect("JSON")),
    );
    lines.iter_mut().for_each(clean);
    lines
}

/// How the oracle asks for the same page.
enum Page {
    First,
    /// The second page of a list that shows one state.
    Second,
    /// The page at this cursor, in a list whose pages each show their own state.
    At(String),
}

struct Read {
    path: String,
    page: Page,
    response: Response,
}

/// Reads a first page, and after some writes the second one, each from a random node.
fn read(
    nodes: &[SocketAddr],
    random: &mut Random,
    written: &AtomicUsize,
    ends: &AtomicBool,
) -> Vec<Read> {
    let (operation, path) = *random.pick(READS);
    let before = written.load(Relaxed);
    let path = path.replace('#', &(before / WRITES_PER_CART).to_string());
    let level = format!(
        "consistency={}&timeout=1s",
        random.pick(&["leader", "lease", "follower"])
    );
    let Some(first) = get(*random.pick(nodes), &path, &level) else {
        return Vec::new();
    };
    let second = next_page(&first).and_then(|cursor| {
        wait_for("further writes", PATIENCE, || {
            (written.load(Relaxed) > before + 3 || ends.load(Relaxed)).then_some(())
        });
        let second = get(*random.pick(nodes), &path, &format!("{level}&{cursor}"))?;
        if matches!(operation, "listAccounts" | "listKeys") {
            return Some((Page::At(cursor), second));
        }
        // The test of long lists judges the pages of a node that has forgotten the first state.
        let is_remembered =
            second.index() == first.index() && second.header("quorate-metadata-index").is_none();
        is_remembered.then_some((Page::Second, second))
    });
    let pages = [(Page::First, first)].into_iter().chain(second);
    Vec::from_iter(pages.map(|(page, response)| Read {
        path: path.clone(),
        page,
        response,
    }))
}

#[test]
fn each_response_is_that_of_an_idle_cluster_after_the_same_writes() {
    let mut cluster = Cluster::formed(3);
    let nodes = &cluster.addrs();
    cluster.wait_applied(open_books(nodes));
    let (written, ends) = (&AtomicUsize::new(0), &AtomicBool::new(false));
    let (indexes, reads) = thread::scope(|scope| {
        let ending = Ending(ends);
        let until_the_end = || (0..).take_while(|_| !ends.load(Relaxed));
        let writer = scope.spawn(move || {
            Vec::from_iter(until_the_end().map(|_| write(nodes, written.fetch_add(1, Relaxed))))
        });
        let readers = [1, 2, 3, 4].map(Random::new).map(|mut random| {
            scope.spawn(move || {
                Vec::from_iter(
                    until_the_end().flat_map(|_| read(nodes, &mut random, written, ends)),
                )
            })
        });
        let wait_for_writes = || {
            let goal = written.load(Relaxed) + 60;
            wait_for("further writes", PATIENCE, || {
                (written.load(Relaxed) > goal).then_some(())
            });
        };
        for id in cluster.ids() {
            wait_for_writes();
            cluster.kill(id);
            wait_for_writes();
            cluster.start(id);
            cluster.wait_ready(id);
        }
        drop(ending);
        (
            writer.join().expect("writes"),
            readers.map(|reader| reader.join().expect("reads")),
        )
    });
    drop(cluster);
    judge(&indexes, reads.into_iter().flatten());
}

/// Repeats the writes, which have got these log `indexes`, and compares each read between them.
fn judge(indexes: &[u64], reads: impl Iterator<Item = Read>) {
    let mut by_writes = BTreeMap::<usize, Vec<Read>>::new();
    for read in reads {
        let writes = indexes.partition_point(|index| *index <= read.response.index());
        by_writes.entry(writes).or_default().push(read);
    }
    let oracle = Cluster::formed(1);
    let (node, mut second_pages) = (oracle.addr(1), 0);
    open_books(&[node]);
    for number in 0..=indexes.len() {
        for Read {
            path,
            page,
            response,
        } in by_writes.remove(&number).unwrap_or_default()
        {
            let ask = |cursor: &str| wait_for("the oracle", PATIENCE, || get(node, &path, cursor));
            let wanted = match page {
                Page::First => ask(""),
                Page::At(cursor) => ask(&cursor),
                Page::Second => {
                    second_pages += 1;
                    ask(&next_page(&ask("")).expect("the first pages are equal"))
                }
            };
            assert_eq!(
                content(&response),
                content(&wanted),
                "{path} after {number} writes"
            );
        }
        write(&[node], number);
    }
    assert!(second_pages >= 20, "only {second_pages} second pages");
}
