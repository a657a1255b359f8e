//! Each response shows the state that it names, while holds, disputes, metadata, freezes and keys change and nodes are killed.
//!
//! The oracle is a second cluster. It gets the same writes afterwards, and answers each read while nothing changes.

mod reads;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread;

use parking_lot::Mutex;
use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::{Connection, Response, request};
use quorate_test_support::random::Random;
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::{Ending, write_once};
use reads::{DOWNLOAD, READS};

const WRITES_PER_CART: usize = 14;
/// The least number of writes between two faults.
const WRITES_PER_PHASE: usize = 3 * WRITES_PER_CART;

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

/// Returns the address at which the node `id` serves the API of etcd.
fn gateway(cluster: &Cluster, id: u64) -> SocketAddr {
    cluster.addr(id + 3)
}

/// Starts a cluster with the books and the lease 7. Returns it with the last log index.
fn start(size: u64) -> (Cluster, u64) {
    let mut cluster = Cluster::empty();
    let hosts = Vec::from_iter((1..=size).map(|id| format!("{id}={}", cluster.addr(id))));
    for id in 1..=size {
        let settings = vec![
            ("QUORATE_JOIN", hosts.join(",")),
            ("QUORATE_ETCD_LISTEN", gateway(&cluster, id).to_string()),
        ];
        cluster.set(id, settings);
        cluster.start_listed(id);
    }
    cluster.wait_all_ready();
    // Only the API of etcd lets a client choose the id, which must be the same in both clusters.
    wait_for("the lease", PATIENCE, || {
        let lease = br#"{"ID": 7, "TTL": 86400}"#;
        request(gateway(&cluster, 1), "POST", "/v3/lease/grant", lease).ok()?;
        get(cluster.addr(1), "leases/7?", "").filter(|response| response.status == 200)
    });
    let index = open_books(&cluster.addrs());
    cluster.wait_applied(index);
    (cluster, index)
}

/// Makes the write with this `number`, and returns its log index.
fn write(nodes: &[SocketAddr], number: usize) -> u64 {
    let (cart, turn) = (number / WRITES_PER_CART, number / WRITES_PER_CART % 2);
    let id = |name| format!("{name}{cart}");
    let hold =
        json!({"kind": "hold", "debit_account": "ann", "credit_account": "shop", "amount": "2.00"});
    let step = |name, kind, of| json!({"id": id(name), "kind": kind, "of": id(of)});
    let labels = |tier: usize| json!({"metadata": {"tier": tier.to_string(), "date": format!("2020-01-0{}", 1 + tier)}});
    let chargeback =
        json!({"id": id("chargeback"), "kind": "refund", "of": id("paid"), "chargeback": true});
    let win = json!({"id": id("won"), "kind": "refund", "of": id("chargeback"), "dispute": "won"});
    let (frozen, lease) = [("both", "?lease=7"), ("none", "")][turn];
    let place = number % WRITES_PER_CART;
    let (request, body) = match place {
        0 => (
            "POST transactions".to_owned(),
            json!({"id": id("cart"), "postings": [hold, hold]}),
        ),
        1 => (id("PATCH transactions/cart"), labels(1)),
        2 => ("PATCH accounts/ann".to_owned(), labels(turn)),
        3 => (format!("PUT kv/k{turn}"), json!(cart)),
        4 => (
            "PATCH accounts/bob".to_owned(),
            json!({"closed": turn == 0}),
        ),
        5 => ("POST transfers".to_owned(), step("paid", "capture", "cart")),
        6 => ("POST transfers".to_owned(), chargeback),
        7 => (id("PATCH transactions/cart"), labels(0)),
        8 => (id("PATCH transactions/paid"), labels(turn)),
        9 => (
            "PUT accounts/bob/freeze".to_owned(),
            json!({"frozen": frozen}),
        ),
        10 => ("POST transfers".to_owned(), win),
        11 => ("POST transfers".to_owned(), step("back", "refund", "paid")),
        12 => ("PATCH transactions/back0".to_owned(), labels(turn)),
        _ => (format!("PUT kv/k{}{lease}", cart % 3), json!(cart)),
    };
    write_once(nodes, &format!("write-{cart}-{place}"), &request, &body)
}

fn get(node: SocketAddr, path: &str, more: &str) -> Option<Response> {
    let media = if path == DOWNLOAD { "x-ndjson" } else { "json" };
    let headers = format!("accept: application/{media}\r\nprefer: refunds, dates, disputes\r\n");
    let mut connection = Connection::open(node).ok()?;
    connection
        .send_with("GET", &format!("/v1/{path}&{more}"), &headers, b"")
        .ok()?;
    let response = connection.receive().ok()?;
    assert_eq!(response.header("quorate-metadata-index"), None, "{path}");
    // Only a list of transfers or transactions may refuse a state that the node has forgotten.
    let is_forgotten = response.status == 410
        && response.field("code") == "state_forgotten"
        && path.contains("at_index")
        && (path.contains("transfers?") || path.contains("transactions?"));
    // A node that has just started may know no leader to which it could forward the read.
    let is_behind = response.status == 412
        && response.field("code") == "index_not_reached"
        && more.contains("consistency=follower");
    assert!(
        is_forgotten || is_behind || matches!(response.status, 200 | 404 | 429 | 503 | 504),
        "{path}: {}",
        response.text()
    );
    matches!(response.status, 200 | 404).then_some(response)
}

/// Reads all keys through the API of etcd. Returns the revision that the response names, and its content.
fn range(gateway: SocketAddr, is_serializable: bool) -> Option<(String, Value)> {
    let all = json!({"key": "AA==", "range_end": "AA==", "serializable": is_serializable});
    let response = request(gateway, "POST", "/v3/kv/range", all.to_string().as_bytes()).ok()?;
    let mut body = (response.status == 200).then(|| response.json())?;
    let header = body["header"].take();
    Some((
        header["revision"].as_str().expect("a revision").to_owned(),
        body,
    ))
}

fn next_page(response: &Response) -> Option<String> {
    let body: Value = serde_json::from_str(&response.text()).ok()?;
    Some(format!("cursor={}", body["next_cursor"].as_str()?))
}

/// Returns the objects of a response without their times and positions, in which two clusters differ.
fn content(response: &Response) -> Vec<Value> {
    fn clean(value: &mut Value) {
        const OWN: [&str; 10] = [
            "index", "_at", "time", "until", "seq", "cursor", "since", "position", "origin", "left",
        ];
        match value {
            Value::Array(items) => items.iter_mut().for_each(clean),
            Value::Object(fields) => {
                // The id of an event is a position.
                if fields.contains_key("event") || fields.contains_key("changes") {
                    fields.remove("id");
                }
                // The feed shows each object as it is when the node reads the event.
                if let Some(Value::Object(data)) = fields.get_mut("data")
                    && !data.contains_key("key")
                {
                    data.retain(|name, _| matches!(name.as_str(), "id" | "amount" | "of"));
                }
                // The oracle may post on the next day.
                fields.retain(|name, day| name != "date" || day.as_str() < Some("2021"));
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

/// An entry of [`READS`] with the values of its placeholders.
#[derive(Clone, Copy)]
struct Question {
    template: &'static str,
    cart: usize,
    /// The log index in the request is that after this number of writes.
    writes: usize,
}

impl Question {
    fn draw(template: &'static str, written: usize, random: &mut Random) -> Question {
        let reach = if template.contains('~') {
            written
        } else {
            written.min(WRITES_PER_CART)
        };
        Question {
            template,
            cart: written / WRITES_PER_CART,
            writes: *random.pick(&Vec::from_iter(written - reach..=written)),
        }
    }

    /// Returns the request for a cluster with these [`Load::indexes`].
    fn path(self, indexes: &[u64]) -> String {
        let path = self.template.replace('#', &self.cart.to_string());
        if path.contains(['@', '~']) {
            let index = indexes[self.writes];
            return path.replace(['@', '~'], &format!("{index}&min_index={index}"));
        }
        path
    }
}

struct Read {
    question: Question,
    page: Page,
    response: Response,
}

/// The state that the writer and the readers share.
#[derive(Default)]
struct Load {
    nodes: Vec<SocketAddr>,
    gateways: Vec<SocketAddr>,
    /// The log index after each number of writes, from 0.
    indexes: Mutex<Vec<u64>>,
    /// Number of reads that have begun. They take the entries of [`READS`] in turn.
    asked: AtomicUsize,
    reads: Mutex<Vec<Read>>,
    /// The results of [`range`].
    ranges: Mutex<Vec<(String, Value)>>,
    ends: AtomicBool,
}

impl Load {
    fn written(&self) -> usize {
        self.indexes.lock().len() - 1
    }

    /// Waits until `counter` has grown by `more`, or the load ends. Each step has its own deadline.
    fn wait(&self, more: usize, counter: impl Fn(&Load) -> usize) {
        for passed in (counter(self)..).take(more) {
            wait_for("further requests", PATIENCE, || {
                (counter(self) > passed || self.ends.load(Relaxed)).then_some(())
            });
        }
    }

    /// Waits for some carts, and for each entry of [`READS`].
    fn wait_for_phase(&self) {
        let goal = self.written() + WRITES_PER_PHASE;
        self.wait(READS.len(), |load| load.asked.load(Relaxed));
        self.wait(goal.saturating_sub(self.written()), Load::written);
    }

    /// Repeats `work` until the load ends. A panic ends the load.
    fn repeat(&self, mut work: impl FnMut()) {
        let _ending = Ending(&self.ends);
        while !self.ends.load(Relaxed) {
            work();
        }
    }

    fn write(&self) {
        let index = write(&self.nodes, self.written());
        self.indexes.lock().push(index);
    }

    fn read_range(&self, random: &mut Random) {
        let keys = range(*random.pick(&self.gateways), random.percent(50));
        self.ranges.lock().extend(keys);
    }

    /// Reads a first page, and after some writes the second one, each from a random node.
    fn read(&self, random: &mut Random) {
        let (operation, template) = READS[self.asked.fetch_add(1, Relaxed) % READS.len()];
        let level = format!(
            "consistency={}&timeout=1s",
            random.pick(&["leader", "lease", "follower"])
        );
        let (question, path, first) = wait_for(template, PATIENCE, || {
            let question = Question::draw(template, self.written(), random);
            let path = question.path(&self.indexes.lock());
            let first = get(*random.pick(&self.nodes), &path, &level)?;
            Some((question, path, first))
        });
        let second = next_page(&first).and_then(|cursor| {
            self.wait(4, Load::written);
            let second = get(
                *random.pick(&self.nodes),
                &path,
                &format!("{level}&{cursor}"),
            )?;
            if template.contains("at_index") || operation == "getStatement" {
                assert_eq!(second.index(), first.index(), "{path}");
            } else if matches!(operation, "listAccounts" | "listKeys") {
                return Some((Page::At(cursor), second));
            }
            // The test of long lists judges the pages of a node that has forgotten the first state.
            (second.index() == first.index()).then_some((Page::Second, second))
        });
        let pages = [(Page::First, first)].into_iter().chain(second);
        self.reads.lock().extend(pages.map(|(page, response)| Read {
            question,
            page,
            response,
        }));
    }
}

#[test]
fn each_response_is_that_of_an_idle_cluster_after_the_same_writes() {
    let (mut cluster, index) = start(3);
    let load = &Load {
        nodes: cluster.addrs(),
        gateways: Vec::from_iter(cluster.ids().into_iter().map(|id| gateway(&cluster, id))),
        indexes: Mutex::new(vec![index]),
        ..Load::default()
    };
    thread::scope(|scope| {
        let _ending = Ending(&load.ends);
        scope.spawn(|| load.repeat(|| load.write()));
        for mut random in [1, 2, 3, 4].map(Random::new) {
            scope.spawn(move || {
                load.repeat(|| {
                    load.read(&mut random);
                    load.read_range(&mut random);
                });
            });
        }
        load.wait_for_phase();
        for id in cluster.ids() {
            cluster.kill(id);
            load.wait_for_phase();
            cluster.start(id);
            cluster.wait_ready(id);
            load.wait_for_phase();
        }
    });
    drop(cluster);
    judge(load);
}

/// Returns the reads by the number of writes that they must show.
fn by_writes(load: &Load) -> BTreeMap<usize, Vec<Read>> {
    let (indexes, mut sorted) = (load.indexes.lock(), BTreeMap::<_, Vec<_>>::new());
    for read in load.reads.lock().drain(..) {
        let (question, named) = (read.question, read.response.index());
        if question.template.contains("at_index") {
            assert_eq!(named, indexes[question.writes], "{}", question.template);
        }
        let writes = indexes[1..].partition_point(|index| *index <= named);
        sorted.entry(writes).or_default().push(read);
    }
    sorted
}

/// Repeats the writes, and compares each read between them.
fn judge(load: &Load) {
    let (oracle, index) = start(1);
    let (node, mut indexes) = (oracle.addr(1), vec![index]);
    let (mut reads, mut revisions) = (by_writes(load), BTreeMap::new());
    let mut second_pages = 0;
    for number in 0..=load.written() {
        for Read {
            question,
            page,
            response,
        } in reads.remove(&number).unwrap_or_default()
        {
            let path = question.path(&indexes);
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
        let (revision, keys) =
            wait_for("the oracle", PATIENCE, || range(gateway(&oracle, 1), true));
        revisions.insert(revision, keys);
        indexes.push(write(&[node], number));
    }
    let ranges = load.ranges.lock();
    for (revision, keys) in &*ranges {
        assert_eq!(Some(keys), revisions.get(revision), "revision {revision}");
    }
    assert!(second_pages >= 20, "only {second_pages} second pages");
    assert!(ranges.len() >= 20, "only {} ranges", ranges.len());
}
