//! Tests that the guarantees for clients hold while real nodes are killed, frozen and stopped.

mod backup;
mod client;
mod close_files;
mod dev;
mod distance;
mod encrypted;
mod etcd_certificates;
mod export;
mod formats;
mod hostile;
mod identity;
mod join;
mod keys;
mod laboratory;
mod long_list;
mod overload;
mod restores;
mod script;
mod starting;
mod states;
mod tokens;
mod wipes;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use quorate_test_support::cluster::{Cluster, PATIENCE, metric};
use quorate_test_support::http::{Connection, Response};
use quorate_test_support::load::{Book, Load, Verdict, verdict};
use quorate_test_support::wait::wait_for;

/// Sets a flag that ends some threads, even if the test fails. Their scope would otherwise wait for ever.
struct Ending<'a>(&'a AtomicBool);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Sends a `request` such as `PUT kv/a` to the `nodes` in turn, with an idempotency `key`. Returns the log index of the write.
fn write_once(nodes: &[SocketAddr], key: &str, request: &str, body: &serde_json::Value) -> u64 {
    let (method, path) = request.split_once(' ').expect("a method");
    let (path, body) = (format!("/v1/{path}"), body.to_string());
    wait_for(request, PATIENCE, || {
        nodes.iter().find_map(|node| {
            let response = Connection::open(*node)
                .ok()?
                .once(key, method, &path, body.as_bytes())
                .ok()?;
            assert!(
                !(400..429).contains(&response.status),
                "{request}: {}",
                response.text()
            );
            (response.status < 300).then(|| response.index())
        })
    })
}

/// Sends a write that may be repeated to the nodes in turn until it is done.
fn write_until_done(cluster: &Cluster, method: &str, path: &str, body: &str) -> Response {
    wait_for(&format!("{method} {path}"), PATIENCE, || {
        cluster.running().into_iter().find_map(|id| {
            let answer = cluster.ask(id, method, path, body).ok()?;
            (verdict(&answer) == Verdict::Done).then_some(answer)
        })
    })
}

/// Returns true if the leader knows that every voter has the write on its disk. The request needs `ack=all`.
fn is_acknowledged_by_all(answer: &Response) -> bool {
    answer.header("quorate-acknowledged-by") == Some("all")
}

/// A ledger with the two accounts that the load moves money between.
fn open_books(cluster: &Cluster) {
    let ledger = r#"{"id":"usd","asset":"USD","scale":2}"#;
    write_until_done(cluster, "POST", "/v1/ledgers", ledger);
    for id in ["debit", "credit"] {
        let account = format!(r#"{{"id":"{id}","ledger":"usd","code":1}}"#);
        write_until_done(cluster, "POST", "/v1/accounts", &account);
    }
}

/// One field of an account's balance, as node `id` has it.
fn balance(cluster: &Cluster, id: u64, account: &str, field: &str) -> u64 {
    let path = format!("/v1/accounts/{account}?consistency=follower");
    let answer = cluster.ask(id, "GET", &path, "").expect("an answer");
    assert_eq!(answer.status, 200, "{}", answer.text());
    let text = answer.json()["balance"][field].as_str().map(str::to_owned);
    text.expect("a balance is a text of digits")
        .parse()
        .expect("digits")
}

/// Fails unless every node holds each acknowledged transfer exactly once.
fn assert_books_agree(cluster: &Cluster, book: &Book) {
    cluster.wait_applied(book.last_index);
    for id in cluster.running() {
        // Exactly once: each is there, and together they moved exactly what was acknowledged.
        let mut connection = Connection::open(cluster.addr(id)).expect("a connection");
        let mut status = |transfer: &str| {
            let path = format!("/v1/transfers/{transfer}?consistency=follower");
            connection
                .request("GET", &path, b"")
                .expect("an answer")
                .status
        };
        let lost: Vec<_> = book
            .acked
            .keys()
            .filter(|acked| status(acked) != 200)
            .collect();
        assert!(
            lost.is_empty(),
            "node {id} lost acknowledged transfers: {lost:?}"
        );
        for (account, field) in [("debit", "debits_posted"), ("credit", "credits_posted")] {
            let moved = balance(cluster, id, account, field);
            assert_eq!(moved, book.moved(), "node {id}, {field} of {account}");
        }
    }
}

#[test]
fn a_cluster_is_formed_once_however_often_and_from_wherever_it_is_asked_for() {
    let cluster = Cluster::unformed(3);
    let answers: Vec<Response> = thread::scope(|scope| {
        let threads: Vec<_> = cluster
            .ids()
            .into_iter()
            .map(|id| (id, &cluster))
            .map(|(id, cluster)| scope.spawn(move || cluster.init(id, 3)))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().expect("no panic"))
            .collect()
    });
    for answer in &answers {
        assert!([200, 201].contains(&answer.status), "{}", answer.text());
    }
    assert!(
        answers.iter().any(|answer| answer.status == 201),
        "nobody formed it"
    );
    cluster.wait_all_ready();
    for id in cluster.ids() {
        assert_eq!(
            cluster.init(id, 3).status,
            200,
            "the same members again do nothing"
        );
    }
    let other = cluster.init(1, 2);
    assert_eq!(other.status, 409, "{}", other.text());
    assert_eq!(other.field("code"), "already_initialized");
    let cluster_ids: BTreeSet<String> = cluster
        .ids()
        .into_iter()
        .map(|id| {
            cluster
                .ask(id, "GET", "/v1/cluster", "")
                .expect("an answer")
                .field("cluster_id")
        })
        .collect();
    assert_eq!(cluster_ids.len(), 1, "one cluster: {cluster_ids:?}");
    assert!(!cluster_ids.contains(""), "and it has an id");
}

#[test]
fn a_write_waits_for_a_leader_that_is_without_its_lease_for_a_moment() {
    let lease = Duration::from_secs(4);
    let mut cluster = Cluster::formed_with(2, &["--election-min", "3s", "--election-max", "4s"]);
    let leader = cluster.wait_leader(&cluster.ids());
    let follower = 3 - leader;
    cluster.pause(follower);
    cluster.pause(leader);
    // Paused nodes show no condition to wait for.
    thread::sleep(lease);
    cluster.resume(leader);
    let mut connection = Connection::open(cluster.addr(leader)).unwrap();
    connection.send_with("PUT", "/v1/kv/a", "", b"1").unwrap();
    wait_for("the core to refuse the write", PATIENCE, || {
        metric(
            &cluster,
            leader,
            r#"quorate_proposals_total{outcome="not_leader"}"#,
        )
        .filter(|count| *count > 0.0)
    });
    cluster.resume(follower);
    let response = connection.receive().unwrap();
    assert_eq!(response.status, 201, "{}", response.text());
}

#[test]
fn a_minority_refuses_writes_at_once_and_still_answers_follower_reads() {
    // Once with a follower left alone, once with a leader.
    for leader_survives in [false, true] {
        let mut cluster = Cluster::formed(3);
        let last = write_until_done(&cluster, "PUT", "/v1/kv/a", "1");
        cluster.wait_applied(last.index());
        let leader = cluster.wait_leader(&cluster.ids());
        let followers: Vec<u64> = cluster
            .ids()
            .into_iter()
            .filter(|id| *id != leader)
            .collect();
        let survivor = if leader_survives {
            leader
        } else {
            followers[0]
        };
        for id in cluster.ids().into_iter().filter(|id| *id != survivor) {
            cluster.kill(id);
        }
        // A leader needs a while to know that it is alone; until then a write may only be unknown, never acknowledged.
        let refused = wait_for("a refusal", PATIENCE, || {
            let path = "/v1/kv/b?timeout=1s";
            let answer = cluster.ask(survivor, "PUT", path, "2").expect("an answer");
            assert!(answer.status >= 500, "{}: {}", answer.status, answer.text());
            (answer.status == 503).then_some(answer)
        });
        assert_eq!(refused.field("code"), "no_leader", "{}", refused.text());
        assert_eq!(refused.field("outcome"), "not_applied");
        assert!(refused.header("retry-after").is_some());
        for level in ["leader", "lease"] {
            let path = format!("/v1/kv/a?timeout=1s&consistency={level}");
            let strong = cluster.ask(survivor, "GET", &path, "").expect("an answer");
            assert!(
                strong.status >= 500,
                "{level}: {} {}",
                strong.status,
                strong.text()
            );
        }
        let stale = cluster.ask(survivor, "GET", "/v1/kv/a?consistency=follower", "");
        let stale = stale.expect("an answer");
        assert_eq!((stale.status, stale.text().as_str()), (200, "1"));
        assert_eq!(stale.header("consistency-effective"), Some("follower"));
    }
}

#[test]
fn a_leader_paused_for_less_than_its_lease_remains_the_leader() {
    // A silent leader is replaced after the lease and an election timeout. This leaves the most room
    // between the end of the pause and that moment.
    let flags = [
        "--heartbeat=100ms",
        "--election-min=3900ms",
        "--election-max=4s",
    ];
    let mut cluster = Cluster::formed_with(3, &flags);
    let leader = cluster.wait_leader(&cluster.ids());
    let other = cluster.ids().into_iter().find(|id| *id != leader);
    let other = other.expect("there are three nodes");
    let term = |cluster: &Cluster| {
        let answer = cluster.ask(other, "GET", "/livez", "").expect("an answer");
        answer.header("quorate-term").expect("a term").to_owned()
    };
    let before = term(&cluster);
    cluster.pause(leader);
    // The length of the pause is the fault under test, so it does not depend on a condition.
    thread::sleep(Duration::from_millis(3900));
    cluster.resume(leader);
    // A majority confirms the leader, or another one is elected.
    wait_for("a current read", PATIENCE, || {
        let path = "/v1/kv/a?max_staleness=0ms&route=local";
        let answer = cluster.ask(other, "GET", path, "").ok()?;
        (answer.status == 404).then_some(())
    });
    assert_eq!(term(&cluster), before, "there was an election");
}

#[test]
fn a_node_told_to_stop_hands_over_and_no_retrying_client_sees_a_failure() {
    let mut cluster = Cluster::formed_with(3, &["--stop-hand-over=10m"]);
    open_books(&cluster);
    let load = Load::start(&cluster.addrs(), 3);
    for _ in 0..3 {
        let leader = cluster.wait_leader(&cluster.ids());
        let status = cluster.terminate(leader);
        assert!(status.success(), "node {leader} ended with {status}");
        let others = cluster.running();
        cluster.wait_leader(&others);
        cluster.start(leader);
        cluster.wait_ready(leader);
    }
    let book = load.finish();
    // No client has waited for an election. `benches/soak/failover.sh` measures the interruption.
    let logs = [1, 2, 3].map(|id| cluster.log(id)).concat();
    assert!(logs.contains("transferring leadership to node"), "{logs}");
    assert!(!logs.contains("cannot transfer leadership"), "{logs}");
    assert_books_agree(&cluster, &book);
}
