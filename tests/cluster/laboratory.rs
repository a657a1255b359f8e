//! The laboratory of `quorate dev`: the faults that a user creates over HTTP.

use std::fs;
use std::path::Path;

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::http::Response;
use quorate_test_support::process::{Signal, signal};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::dev::Dev;

const FAULTS: &str = "/v1/faults";

/// Asks node `id` for a change of the faults. Gives those in force afterwards.
fn order(dev: &Dev, id: u16, method: &str, path: &str, body: &Value) -> Value {
    let answer = dev.ask(id, method, path, &body.to_string());
    let answer = answer.expect("an answer");
    assert_eq!(answer.status, 200, "{method} {path}: {}", answer.text());
    answer.json()
}

fn put(dev: &Dev, id: u16, body: &Value) -> Value {
    order(dev, id, "PUT", FAULTS, body)
}

fn faults(dev: &Dev) -> Value {
    order(dev, 1, "GET", FAULTS, &Value::Null)
}

/// The state and the process of node `id`, from `faults`.
fn process(faults: &Value, id: u16) -> (&str, Option<u64>) {
    let node = &faults["nodes"][usize::from(id) - 1];
    assert_eq!(node["id"], id);
    let state = node["state"].as_str().expect("a state");
    (state, node["process"].as_u64())
}

/// Waits until the system says that a process is in one of these states: `T` is a paused one.
fn wait_state(process: u64, states: &str) {
    wait_for(
        &format!("process {process} to be {states}"),
        PATIENCE,
        || {
            let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
            let (_, after) = stat.rsplit_once(") ")?;
            states.contains(after.chars().next()?).then_some(())
        },
    );
}

fn wait_gone(process: u64) {
    let path = format!("/proc/{process}/exe");
    wait_for("the end of a process", PATIENCE, || {
        (!Path::new(&path).exists()).then_some(())
    });
}

/// Waits until one of `among` leads.
fn wait_leader(dev: &Dev, among: &[u16]) -> u16 {
    wait_for("a leader", PATIENCE, || {
        among.iter().copied().find(|id| {
            let answer = dev.ask(*id, "GET", "/livez", "");
            answer.is_ok_and(|answer| answer.header("quorate-role") == Some("leader"))
        })
    })
}

fn others(id: u16) -> Vec<u16> {
    (1..=3).filter(|other| *other != id).collect()
}

/// Writes through node `id` until it succeeds.
fn write(dev: &Dev, id: u16) -> Response {
    wait_for("a write", PATIENCE, || {
        let answer = dev.ask(id, "PUT", "/v1/kv/a?timeout=2s", "1").ok()?;
        (answer.status < 300).then_some(answer)
    })
}

/// The proven age of the data on node `id`, in milliseconds.
fn age(dev: &Dev, id: u16) -> Option<u64> {
    let answer = dev.ask(id, "GET", "/v1/kv/a?consistency=follower", "");
    let answer = answer.ok()?;
    answer
        .header("quorate-staleness")?
        .strip_suffix("ms")?
        .parse()
        .ok()
}

#[test]
fn only_nodes_of_quorate_dev_have_faults_and_a_movable_clock() {
    let dir = tempfile::tempdir().expect("a directory");
    let dev = Dev::start(1, dir.path());
    let alone = faults(&dev);
    assert_eq!(alone["links"], json!([]));
    assert_eq!(process(&alone, 1).0, "running");
    let preset = json!({ "preset": "three-regions" }).to_string();
    let refused = dev.ask(1, "PUT", FAULTS, &preset).expect("an answer");
    assert_eq!(refused.status, 400, "{}", refused.text());
    let described = dev.ask(1, "GET", "/openapi.json", "").expect("an answer");
    assert!(described.json()["paths"][FAULTS]["put"].is_object());

    let cluster = Cluster::formed(1);
    for (method, path) in [
        ("GET", FAULTS),
        ("PUT", FAULTS),
        ("DELETE", FAULTS),
        ("POST", "/v1/faults/reset"),
        ("POST", "/v1/faults/kill"),
        ("GET", "/v1/clock"),
        ("POST", "/v1/clock/advance"),
    ] {
        let answer = cluster.ask(1, method, path, "{}").expect("an answer");
        assert_eq!(answer.status, 404, "{method} {path}: {}", answer.text());
    }
    let described = cluster.ask(1, "GET", "/openapi.json", "");
    assert!(!described.expect("an answer").text().contains(FAULTS));
}

#[test]
fn the_data_of_a_follower_without_its_leader_gets_old_until_the_link_is_healed() {
    let dir = tempfile::tempdir().expect("a directory");
    let dev = Dev::start(3, dir.path());
    let leader = wait_leader(&dev, &[1, 2, 3]);
    let follower = others(leader)[0];
    write(&dev, leader);
    wait_for("a proven age", PATIENCE, || age(&dev, follower));
    let cut = json!({ "links": [{ "nodes": [follower, leader], "cut": true }] });
    let shown = put(&dev, follower, &cut);
    let links = shown["links"].as_array().expect("a list").iter();
    assert_eq!(
        links.filter(|link| link["cut"] == true).count(),
        1,
        "{shown}"
    );
    wait_for("old data", PATIENCE, || {
        (age(&dev, follower)? > 2000).then_some(())
    });
    write(&dev, leader);
    order(&dev, follower, "DELETE", FAULTS, &Value::Null);
    wait_for("new data", PATIENCE, || {
        (age(&dev, follower)? < 1000).then_some(())
    });
}

#[test]
fn an_isolated_leader_is_replaced_and_refuses_writes() {
    let dir = tempfile::tempdir().expect("a directory");
    let dev = Dev::start(3, dir.path());
    let old = wait_leader(&dev, &[1, 2, 3]);
    let shown = put(&dev, old, &json!({ "preset": "isolated-leader" }));
    assert_eq!(shown["preset"], "isolated-leader");
    let new = wait_leader(&dev, &others(old));
    write(&dev, new);
    wait_for("a refusal", PATIENCE, || {
        let answer = dev.ask(old, "PUT", "/v1/kv/a?timeout=1s", "2").ok()?;
        assert!(answer.status >= 500, "{}", answer.text());
        (answer.field("code") == "no_leader").then_some(())
    });
    order(&dev, old, "DELETE", FAULTS, &Value::Null);
    write(&dev, old);
}

#[test]
fn nodes_are_paused_stopped_and_killed_even_by_a_request_to_themselves() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut dev = Dev::start(3, dir.path());
    let before = faults(&dev);
    let first = |id| process(&before, id).1.expect("a process");

    let shown = put(&dev, 3, &json!({ "paused": [3], "stopped": [2] }));
    assert_eq!(process(&shown, 3), ("paused", Some(first(3))));
    assert_eq!(process(&shown, 2), ("stopped", None));
    wait_state(first(3), "T");
    wait_gone(first(2));
    dev.note("node 2 is stopped until it is healed");

    let shown = order(&dev, 1, "DELETE", FAULTS, &Value::Null);
    assert_eq!(process(&shown, 3), ("running", Some(first(3))));
    wait_state(first(3), "SR");
    let (state, second) = process(&shown, 2);
    assert_eq!(state, "running");
    assert_ne!(second.expect("a process"), first(2));
    write(&dev, 2);

    // The processes end after different times, so one attempt proves little.
    let mut last = second;
    for _ in 0..10 {
        put(&dev, 1, &json!({ "stopped": [2] }));
        let shown = order(&dev, 1, "DELETE", FAULTS, &Value::Null);
        let (state, next) = process(&shown, 2);
        assert_eq!(state, "running");
        assert_ne!(next, last, "the answer shows a process that was killed");
        last = next;
    }

    let shown = order(&dev, 1, "POST", "/v1/faults/kill", &json!({ "node": 1 }));
    assert_eq!(process(&shown, 1), ("stopped", None));
    wait_gone(first(1));
    dev.note("it starts again");
    write(&dev, 1);
}

#[test]
fn an_invalid_request_changes_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let dev = Dev::start(3, dir.path());
    let plan = json!({ "links": [{ "nodes": [1, 2], "delay_ms": 7 }] });
    let before = put(&dev, 1, &plan);
    assert_eq!(
        before["links"][0],
        json!({ "nodes": [1, 2], "delay_ms": 7, "cut": false })
    );
    for (body, code, pointer) in [
        (json!({ "preset": "none" }), "invalid_value", "/preset"),
        (
            json!({ "preset": "three-regions", "paused": [1] }),
            "invalid_value",
            "/preset",
        ),
        (json!({ "link": [] }), "unknown_field", "/link"),
        (
            json!({ "links": [{ "nodes": [1, 2], "delay": 1 }] }),
            "unknown_field",
            "/links/0/delay",
        ),
        (
            json!({ "links": [{ "nodes": [1, 2], "delay_ms": 10_001 }] }),
            "invalid_value",
            "/links/0/delay_ms",
        ),
        (
            json!({ "links": [{ "nodes": [1, 2], "cut": 1 }] }),
            "invalid_value",
            "/links/0/cut",
        ),
        (
            json!({ "links": [{ "nodes": [1] }] }),
            "invalid_value",
            "/links/0/nodes",
        ),
        (
            json!({ "links": [{ "nodes": [1, 1] }] }),
            "invalid_value",
            "/links/0/nodes",
        ),
        (
            json!({ "links": [{ "nodes": [1, 4] }] }),
            "invalid_value",
            "/links/0/nodes/1",
        ),
        (
            json!({ "links": [{ "nodes": [1, 2] }, { "nodes": [2, 1] }] }),
            "invalid_value",
            "/links/1/nodes",
        ),
        (json!({ "paused": ["1"] }), "invalid_value", "/paused/0"),
        (json!({ "stopped": [2, 9] }), "invalid_value", "/stopped/1"),
        (
            json!({ "paused": [2], "stopped": [2] }),
            "invalid_value",
            "/paused/0",
        ),
        (
            json!({ "paused": [1, 2], "stopped": [3] }),
            "invalid_value",
            "/paused",
        ),
        (
            json!({ "links": vec![json!({ "nodes": [1, 2] }); 10_000] }),
            "invalid_value",
            "/links/1/nodes",
        ),
    ] {
        let answer = dev.ask(2, "PUT", FAULTS, &body.to_string());
        let answer = answer.expect("an answer");
        assert_eq!(
            (answer.status, answer.field("code").as_str()),
            (400, code),
            "{body}: {}",
            answer.text()
        );
        assert_eq!(
            answer.json()["errors"][0]["pointer"],
            pointer,
            "{body}: {}",
            answer.text()
        );
    }
    for (path, body) in [
        ("/v1/faults/reset", json!({ "nodes": [3, 4] })),
        ("/v1/faults/reset", json!({})),
        ("/v1/faults/kill", json!({ "node": 4 })),
    ] {
        let answer = dev.ask(2, "POST", path, &body.to_string());
        assert_eq!(answer.expect("an answer").status, 400, "{path} {body}");
    }
    assert_eq!(faults(&dev), before);
}

#[test]
fn a_node_that_ended_by_itself_is_shown_as_stopped() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut dev = Dev::start(3, dir.path());
    let ended = process(&faults(&dev), 2).1.expect("a process");
    signal(ended.try_into().expect("a process id"), Signal::TERM).expect("it runs");
    dev.note("node 2 ended by itself");
    assert_eq!(process(&faults(&dev), 2), ("stopped", None));
}

#[test]
fn no_node_remains_if_quorate_dev_is_killed_while_one_is_paused() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut dev = Dev::start(3, dir.path());
    let shown = put(&dev, 1, &json!({ "paused": [2] }));
    let paused = process(&shown, 2).1.expect("a process");
    wait_state(paused, "T");
    assert!(!dev.end(Signal::KILL).success());
}

#[test]
fn quorate_dev_stops_cleanly_while_a_node_is_paused_and_the_network_is_partitioned() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut dev = Dev::start(3, dir.path());
    let plan = json!({ "paused": [2], "links": [{ "nodes": [1, 3], "cut": true }] });
    let shown = put(&dev, 1, &plan);
    wait_state(process(&shown, 2).1.expect("a process"), "T");
    assert!(dev.end(Signal::INT).success());
}
