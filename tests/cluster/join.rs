//! Nodes that join a cluster, replace others, or only serve reads.

use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Output};

use quorate_client::cluster::Effect;
use quorate_client::kv::Put;
use quorate_client::{Client, Level, Options, Session};
use quorate_test_support::cluster::{Cluster, PATIENCE, SMALL, VALUE, metric};
use quorate_test_support::load::Load;
use quorate_test_support::wait::wait_for;
use tokio::runtime::Runtime;

use crate::{assert_books_agree, open_books, write_until_done};

/// The list of the nodes `ids`, all on this machine.
fn hosts(cluster: &Cluster, ids: &[u64]) -> String {
    let hosts = ids.iter().map(|id| format!("{id}={}", cluster.addr(*id)));
    hosts.collect::<Vec<_>>().join(",")
}

/// Starts node `id` with the list of the nodes `listed`. The node finds its id in the list.
fn start(cluster: &mut Cluster, id: u64, listed: &[u64]) {
    let list = hosts(cluster, listed);
    cluster.set(id, vec![("QUORATE_JOIN", list)]);
    cluster.start_listed(id);
}

/// Waits until node `id` says in `/readyz` that it waits for `condition`.
fn wait_waits(cluster: &Cluster, id: u64, condition: &str) {
    wait_for(&format!("node {id} to wait"), PATIENCE, || {
        let answer = cluster.ask(id, "GET", "/readyz", "").ok()?;
        (answer.status == 503 && answer.text().contains(condition)).then_some(())
    });
}

/// Waits until the leader knows that exactly `ids` have a vote.
fn wait_voters(cluster: &Cluster, ids: &[u64]) {
    wait_for(&format!("the voters {ids:?}"), PATIENCE, || {
        let answer = cluster.ask(ids[0], "GET", "/v1/cluster", "").ok()?.json();
        let members = answer["members"].as_array()?.clone();
        let voters = members.iter().filter(|member| member["role"] == "voter");
        let voters: Vec<u64> = voters.filter_map(|member| member["id"].as_u64()).collect();
        (voters == ids).then_some(())
    });
}

/// Fails unless all running nodes belong to the same cluster. Returns its id.
fn only_cluster(cluster: &Cluster) -> String {
    let ids = cluster.running().into_iter().map(|id| {
        let answer = cluster.ask(id, "GET", "/v1/cluster", "");
        answer.expect("an answer").field("cluster_id")
    });
    let ids: BTreeSet<String> = ids.collect();
    assert_eq!(ids.len(), 1, "{ids:?}");
    ids.into_iter().next().expect("one")
}

/// Three nodes that have formed a cluster by themselves.
fn joined() -> Cluster {
    let mut cluster = Cluster::empty();
    for id in [1, 2, 3] {
        start(&mut cluster, id, &[1, 2, 3]);
    }
    cluster.wait_all_ready();
    cluster
}

#[test]
fn empty_nodes_form_one_cluster_and_restart_as_its_members() {
    let mut cluster = joined();
    wait_voters(&cluster, &[1, 2, 3]);
    let formed = only_cluster(&cluster);
    write_until_done(&cluster, "PUT", "/v1/kv/a", "1");
    for id in [1, 2, 3] {
        cluster.kill(id);
    }
    // The list no longer matters, even if it names hosts that do not exist.
    for id in [3, 1, 2] {
        start(&mut cluster, id, &[1, 2, 3, 4, 5]);
    }
    cluster.wait_all_ready();
    assert_eq!(only_cluster(&cluster), formed);
    wait_voters(&cluster, &[1, 2, 3]);
    let read = cluster.ask(2, "GET", "/v1/kv/a", "").expect("an answer");
    assert_eq!(read.text(), "1");
}

#[test]
fn nodes_that_start_one_after_the_other_wait_for_the_last_one() {
    let mut cluster = Cluster::empty();
    start(&mut cluster, 2, &[1, 2, 3]);
    let first = cluster.addr(1);
    wait_waits(&cluster, 2, &format!("1={first}"));
    start(&mut cluster, 1, &[1, 2, 3]);
    let last = cluster.addr(3);
    wait_waits(&cluster, 1, &format!("waits for 3={last}"));
    wait_waits(&cluster, 2, &format!("waits for 3={last}"));
    // A crash while the node waits changes nothing.
    cluster.kill(1);
    wait_waits(&cluster, 2, &format!("1={first}"));
    start(&mut cluster, 1, &[1, 2, 3]);
    start(&mut cluster, 3, &[1, 2, 3]);
    cluster.wait_all_ready();
    wait_voters(&cluster, &[1, 2, 3]);
    only_cluster(&cluster);
    let log = cluster.log(2);
    let lines = log.lines().filter(|line| line.contains("waits for"));
    let lines = lines.count();
    assert!(
        (1..=8).contains(&lines),
        "{lines} lines about waiting:\n{log}"
    );
}

#[test]
fn a_later_node_joins_the_running_cluster_and_gets_a_vote() {
    let mut cluster = joined();
    let formed = only_cluster(&cluster);
    write_until_done(&cluster, "PUT", "/v1/kv/a", "1");
    start(&mut cluster, 4, &[1, 2, 3, 4]);
    cluster.wait_ready(4);
    wait_voters(&cluster, &[1, 2, 3, 4]);
    assert_eq!(only_cluster(&cluster), formed);
    // A node whose vote was taken away does not get it back by itself.
    wait_for("the end of joining", PATIENCE, || {
        (!cluster.data_dir(4).join("joining").exists()).then_some(())
    });
    write_until_done(&cluster, "POST", "/v1/cluster/members/4/demote", "{}");
    cluster.kill(4);
    start(&mut cluster, 4, &[1, 2, 3, 4]);
    cluster.wait_ready(4);
    let index = write_until_done(&cluster, "PUT", "/v1/kv/a", "2").index();
    cluster.wait_applied(index);
    wait_voters(&cluster, &[1, 2, 3]);
}

#[test]
fn a_node_that_crashed_before_it_got_its_vote_gets_it_after_the_next_start() {
    let mut cluster = joined();
    start(&mut cluster, 4, &[1, 2, 3, 4]);
    cluster.wait_ready(4);
    wait_voters(&cluster, &[1, 2, 3, 4]);
    write_until_done(&cluster, "POST", "/v1/cluster/members/4/demote", "{}");
    cluster.kill(4);
    // As if the node had crashed between the two steps.
    fs::write(cluster.data_dir(4).join("joining"), "").expect("a file");
    start(&mut cluster, 4, &[1, 2, 3, 4]);
    wait_voters(&cluster, &[1, 2, 3, 4]);
}

#[test]
fn a_node_that_lost_its_disk_is_refused_and_comes_back_with_a_new_id() {
    let mut cluster = joined();
    let formed = only_cluster(&cluster);
    let index = write_until_done(&cluster, "PUT", "/v1/kv/a", "1").index();
    cluster.wait_applied(index);
    // Node 1 is the one that forms a cluster.
    cluster.kill(1);
    fs::remove_dir_all(cluster.data_dir(1)).expect("it had a directory");
    start(&mut cluster, 1, &[1, 2, 3]);
    assert_eq!(cluster.wait_end(1).code(), Some(1));
    let log = cluster.log(1);
    for says in [
        "quorate node remove 1",
        "quorate node replace",
        "4=127.0.0.1",
    ] {
        assert!(log.contains(says), "{says}: {log}");
    }
    assert_eq!(only_cluster(&cluster), formed);

    write_until_done(&cluster, "DELETE", "/v1/cluster/members/1", "");
    fs::remove_dir_all(cluster.data_dir(1)).expect("it had a directory");
    let list = hosts(&cluster, &[1, 2, 3]).replace("1=", "4=");
    cluster.set(1, vec![("QUORATE_JOIN", list)]);
    cluster.start_listed(1);
    cluster.wait_ready(1);
    wait_voters(&cluster, &[2, 3, 4]);
    assert_eq!(only_cluster(&cluster), formed);
}

#[test]
fn a_node_that_lost_its_disk_forms_no_second_cluster_while_the_others_are_down() {
    let mut cluster = joined();
    let formed = only_cluster(&cluster);
    for id in [1, 2, 3] {
        cluster.kill(id);
    }
    for id in [1, 2] {
        fs::remove_dir_all(cluster.data_dir(id)).expect("it had a directory");
        start(&mut cluster, id, &[1, 2, 3]);
    }
    let last = cluster.addr(3);
    wait_waits(&cluster, 1, &format!("waits for 3={last}"));
    wait_waits(&cluster, 2, &format!("waits for 3={last}"));
    // Node 3 cannot lead alone, but it shows that there is a cluster.
    start(&mut cluster, 3, &[1, 2, 3]);
    wait_waits(&cluster, 1, &format!("waits for the cluster of 3={last}"));
    let third = cluster.ask(3, "GET", "/v1/cluster", "").expect("an answer");
    assert_eq!(third.field("cluster_id"), formed);
}

#[test]
fn nodes_with_different_lists_wait_until_the_lists_are_the_same() {
    let mut cluster = Cluster::empty();
    start(&mut cluster, 1, &[1, 2]);
    start(&mut cluster, 2, &[1, 2, 3]);
    wait_waits(&cluster, 1, "the same list on all hosts");
    cluster.kill(2);
    start(&mut cluster, 2, &[1, 2]);
    cluster.wait_all_ready();
    wait_voters(&cluster, &[1, 2]);
}

// Every node of a cluster is replaced in turn, while clients write: none of them notices more than a change of the leader.

/// Clients at work.
const CLIENTS: usize = 4;
/// Transfers that are acknowledged between two replacements, at least.
const ACKS: u64 = 200;
/// Values written before, so that no new node can catch up from the log alone.
const BALLAST: usize = 160;

/// Runs `quorate node` against the nodes that run, as a user would.
pub(crate) fn node(cluster: &Cluster, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    for id in cluster.running() {
        command.arg("--endpoint");
        command.arg(format!("http://{}", cluster.addr(id)));
    }
    let output = command
        .args(["--timeout", "60s", "node"])
        .args(args)
        .output();
    output.expect("it runs")
}

fn replace(cluster: &mut Cluster, old: u64, new: u64) {
    cluster.join(new);
    let with = cluster.member(new);
    let replaced = node(cluster, &["replace", &old.to_string(), "--with", &with]);
    let said = String::from_utf8_lossy(&replaced.stdout);
    assert!(
        replaced.status.success() && said.contains("is removed for good"),
        "{said}{}",
        String::from_utf8_lossy(&replaced.stderr)
    );
}

#[test]
fn every_node_of_a_cluster_is_replaced_under_load_and_no_request_fails() {
    let mut cluster = Cluster::formed_with(3, SMALL);
    open_books(&cluster);
    for key in 0..BALLAST {
        write_until_done(
            &cluster,
            "PUT",
            &format!("/v1/kv/key-{key}"),
            &" ".repeat(VALUE),
        );
    }
    let everyone: Vec<_> = (1..=6).map(|id| cluster.addr(id)).collect();
    let load = Load::start(&everyone, CLIENTS);
    load.go_on(ACKS);

    // Node 1 loses its disk. Under its own id it stays outside; a new node takes its place.
    cluster.kill(1);
    fs::remove_dir_all(cluster.data_dir(1)).expect("it had a directory");
    cluster.start(1);
    let again = node(&cluster, &["add", &cluster.member(1)]);
    let refused = String::from_utf8_lossy(&again.stderr);
    assert!(refused.contains("Node ids cannot be reused"), "{refused}");
    assert_eq!(again.status.code(), Some(4), "{refused}");
    cluster.kill(1);
    replace(&mut cluster, 1, 4);
    load.go_on(ACKS);

    // Nodes 2 and 3 go while they work, one of them as the leader. They stop by themselves.
    for (old, new) in [(2, 5), (3, 6)] {
        replace(&mut cluster, old, new);
        assert!(cluster.wait_end(old).success(), "node {old}");
        load.go_on(ACKS);
    }
    for id in [4, 5, 6] {
        let installed = metric(&cluster, id, "quorate_snapshots_installed_total");
        assert!(installed >= Some(1.0), "node {id} caught up from the log");
    }

    let book = load.finish();
    assert_books_agree(&cluster, &book);
    let listed = node(&cluster, &["list", "--output", "json"]);
    let listed: serde_json::Value = serde_json::from_slice(&listed.stdout).expect("JSON");
    let members = listed["members"].as_array().expect("members");
    let ids: Vec<_> = members.iter().map(|member| &member["id"]).collect();
    assert_eq!(ids, [4, 5, 6]);
    assert!(members.iter().all(|member| member["role"] == "voter"));
    assert_eq!(listed["next_node_id"], 7);
    library_calls(&cluster);
}

/// The library does the same as the command.
fn library_calls(cluster: &Cluster) {
    let urls: Vec<_> = cluster
        .running()
        .iter()
        .map(|id| cluster.addr(*id))
        .collect();
    let urls: Vec<_> = urls.iter().map(|addr| format!("http://{addr}")).collect();
    let options = Options {
        timeout: PATIENCE,
        attempt: PATIENCE,
        ..Options::default()
    };
    let client = Client::new(&urls, options).expect("addresses");
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a thread");
    let demoted = runtime.block_on(client.demote_member(6, false));
    assert_eq!(demoted.expect("done").result, Effect::Changed);
    let terms = quorate_client::cluster::Terms::default();
    let promoted = runtime.block_on(client.promote_member(6, terms));
    assert_eq!(promoted.expect("done").result, Effect::Changed);
    let again = runtime.block_on(client.promote_member(6, terms));
    assert_eq!(again.expect("done").result, Effect::Unchanged);
}

// A permanent replica serves reads, and the cluster does not depend on it.

fn status(cluster: &Cluster) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    for id in [1, 2, 3] {
        command.arg("--endpoint");
        command.arg(format!("http://{}", cluster.addr(id)));
    }
    command.arg("status").output().expect("it runs")
}

#[test]
fn a_replica_serves_reads_gets_no_vote_and_may_be_missing() {
    let mut cluster = Cluster::formed(3);
    cluster.join(4);
    let added = node(&cluster, &["add", "--replica", &cluster.member(4)]);
    let said = String::from_utf8_lossy(&added.stdout);
    assert!(said.contains("node 4 is a permanent replica"), "{added:?}");
    cluster.wait_ready(4);

    let ask = |id, method, path, body| cluster.ask(id, method, path, body).expect("an answer");
    let written = ask(4, "PUT", "/v1/kv/a", "1");
    assert_eq!(written.status, 201, "{}", written.text());
    assert_ne!(written.header("quorate-served-by"), Some("4"));
    let read = ask(4, "GET", "/v1/kv/a?max_staleness=0ms&route=local", "");
    assert_eq!((read.status, read.text().as_str()), (200, "1"));
    assert_eq!(read.header("quorate-served-by"), Some("4"));

    let refused = node(&cluster, &["promote", "4", "--force"]);
    let why = String::from_utf8_lossy(&refused.stderr);
    assert!(why.contains("is a permanent replica"), "{why}");

    cluster.kill(4);
    let shown = wait_for("the replica to be missed", PATIENCE, || {
        let output = status(&cluster);
        let shown = String::from_utf8_lossy(&output.stdout).into_owned();
        shown.contains("unreachable").then_some((output, shown))
    });
    assert!(shown.0.status.success(), "{:?}", shown.0);
    assert!(shown.1.contains("replica"), "{}", shown.1);
}

#[test]
fn a_client_can_wait_until_all_voters_have_its_write() {
    let mut cluster = Cluster::without_elections(3);
    let leader = cluster.wait_leader(&[1, 2, 3]);
    let (via, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let put = |cluster: &Cluster, path: &str| {
        let answer = cluster.ask(via, "PUT", path, "1").expect("an answer");
        assert!([200, 201].contains(&answer.status), "{}", answer.text());
        let by = answer.header("quorate-acknowledged-by");
        by.map(str::to_owned)
    };
    assert_eq!(put(&cluster, "/v1/kv/a"), None);
    assert_eq!(put(&cluster, "/v1/kv/a?ack=all").as_deref(), Some("all"));
    cluster.pause(other);
    // The deadline must pass after the commit. The status 504 says that it passed before.
    let late = wait_for("a commit before the deadline", PATIENCE, || {
        let answer = cluster.ask(via, "PUT", "/v1/kv/a?ack=all&timeout=1s", "1");
        Some(answer.expect("an answer")).filter(|answer| answer.status != 504)
    });
    assert_eq!(late.status, 200, "{}", late.text());
    assert_eq!(late.header("quorate-acknowledged-by"), Some("majority"));
    cluster.resume(other);
    let refused = cluster.ask(via, "PUT", "/v1/kv/a?ack=one", "1");
    assert_eq!(refused.expect("an answer").status, 400);
}

#[test]
fn a_session_never_goes_back_across_nodes_a_failover_and_a_replica() {
    let runtime = Runtime::new().expect("threads");
    let mut cluster = Cluster::formed(3);
    cluster.join(4);
    let added = node(&cluster, &["add", "--replica", &cluster.member(4)]);
    assert!(added.status.success(), "{added:?}");
    // Each node has a client of its own that knows no other node.
    let at = |cluster: &Cluster, id, session: Option<Session>| {
        let options = Options {
            timeout: PATIENCE,
            level: Level::Follower,
            follow_leader: false,
            ..Options::default()
        };
        let client = Client::new(&[format!("http://{}", cluster.addr(id))], options);
        let client = client.expect("a valid address");
        if let Some(session) = session {
            client.resume(session);
        }
        client
    };
    let mut session = None;
    for round in 0..80_usize {
        if round == 40 {
            cluster.kill(cluster.wait_leader(&[1, 2, 3]));
        }
        let voters = cluster.running().into_iter().filter(|id| *id != 4);
        let voters: Vec<u64> = voters.collect();
        let leader = cluster.wait_leader(&voters);
        // One node misses the write. It is not needed for a majority.
        let late = match voters.iter().find(|id| **id != leader) {
            Some(follower) if voters.len() == 3 && round % 2 == 0 => *follower,
            _ => 4,
        };
        let value = round.to_string();
        let writer = at(&cluster, leader, session);
        let put = Put::new("a", value.clone());
        cluster.pause(late);
        runtime.block_on(writer.put(&put)).expect("it is written");
        cluster.resume(late);
        for id in [late].into_iter().chain(voters) {
            let reader = at(&cluster, id, writer.session());
            let read = runtime.block_on(reader.get("a")).expect("an answer");
            let read = read.expect("the key exists").value;
            assert_eq!(read.value, value.as_bytes(), "round {round}, node {id}");
            session = reader.session();
        }
    }
}
