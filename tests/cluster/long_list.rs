//! A long list is paged through a killed node and an installed snapshot, while its holds and their metadata change.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Instant;

use quorate_test_support::cluster::{Cluster, PATIENCE, SMALL, metric};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use crate::states::open_books;
use crate::{Ending, write_once};

const HOLDS: usize = 100_000;
const PAGE: usize = 1000;

/// Changes one hold after the other, all over the list. Returns the log index of the change of each.
fn change_until(ends: &AtomicBool, change: impl Fn(usize) -> u64) -> BTreeMap<usize, u64> {
    let holds = (0..HOLDS).map(|turn| turn * 7919 % HOLDS);
    let holds = holds.take_while(|_| !ends.load(Ordering::Relaxed));
    holds.map(|hold| (hold, change(hold))).collect()
}

fn place_holds(nodes: &[SocketAddr]) -> u64 {
    let hold = |number| json!({"id": format!("h{number}"), "kind": "hold", "debit_account": "ann", "credit_account": "shop", "amount": "0.01"});
    let place = |first| {
        let batch = json!({"transfers": Vec::from_iter((first..first + PAGE).map(hold))});
        write_once(
            nodes,
            &format!("batch{first}"),
            "POST transfers/batch",
            &batch,
        )
    };
    (0..HOLDS).step_by(PAGE).map(place).fold(0, u64::max)
}

/// Keeps a follower away until it needs a snapshot.
fn install_snapshot(cluster: &mut Cluster) {
    let follower = 1 + cluster.wait_leader(&cluster.ids()) % 3;
    cluster.kill(follower);
    let (nodes, filler) = (cluster.addrs(), json!("-".repeat(500_000)));
    let missed = write_once(&nodes, "missed", "PUT kv/filler", &filler);
    let has_purged = |id| metric(cluster, id, "quorate_raft_purged_index") > Some(missed as f64);
    let mut count = 0;
    wait_for("shorter logs", PATIENCE, || {
        count += 1;
        write_once(&nodes, &format!("filler{count}"), "PUT kv/filler", &filler);
        cluster.running().into_iter().all(has_purged).then_some(())
    });
    cluster.start(follower);
    wait_for("the snapshot", PATIENCE, || {
        metric(cluster, follower, "quorate_snapshots_installed_total").filter(|count| *count >= 1.0)
    });
}

/// A hold on a page that names this log `index`.
struct Row {
    index: u64,
    is_voided: bool,
    is_labelled: bool,
}

/// Reads the pages from all nodes in turn.
fn read_list(cluster: &mut Cluster) -> Vec<Row> {
    let (mut rows, mut cursor) = (Vec::new(), String::new());
    for number in 0.. {
        if number == 20 {
            let leader = cluster.wait_leader(&cluster.ids());
            cluster.kill(leader);
            cluster.start(leader);
        } else if number == 50 {
            install_snapshot(cluster);
        }
        let path = format!(
            "/v1/transfers?kind=hold&consistency=follower&route=local&limit={PAGE}{cursor}"
        );
        let response = wait_for("a page", PATIENCE, || {
            cluster
                .ask(1 + number % 3, "GET", &path, "")
                .ok()
                .filter(|page| page.status == 200)
        });
        let page = response.json();
        for row in page["data"].as_array().expect("rows") {
            assert_eq!(row["id"], format!("h{}", rows.len()));
            rows.push(Row {
                index: response.index(),
                is_voided: row["status"] == "voided",
                is_labelled: row["metadata"]["seen"] == "yes",
            });
        }
        let Value::String(next) = &page["next_cursor"] else {
            break;
        };
        cursor = format!("&cursor={next}");
    }
    rows
}

#[test]
fn each_page_is_the_state_that_it_names() {
    let mut cluster = Cluster::formed_with(3, SMALL);
    let (nodes, ends) = (&cluster.addrs(), &AtomicBool::new(false));
    open_books(nodes);
    cluster.wait_applied(place_holds(nodes));
    let void = |hold| {
        let id = format!("v{hold}");
        write_once(
            nodes,
            &id,
            "POST transfers",
            &json!({"id": id, "kind": "void", "of": format!("h{hold}")}),
        )
    };
    let label = |hold| {
        write_once(
            nodes,
            &format!("l{hold}"),
            &format!("PATCH transfers/h{hold}"),
            &json!({"metadata": {"seen": "yes"}}),
        )
    };
    let begun = Instant::now();
    let (rows, [voided, labelled]) = thread::scope(|scope| {
        let ending = Ending(ends);
        let writers = [
            scope.spawn(|| change_until(ends, void)),
            scope.spawn(|| change_until(ends, label)),
        ];
        let rows = read_list(&mut cluster);
        drop(ending);
        (rows, writers.map(|writer| writer.join().expect("changes")))
    });
    println!(
        "{} voids and {} changes of metadata in {:?}",
        voided.len(),
        labelled.len(),
        begun.elapsed()
    );
    assert_eq!(rows.len(), HOLDS);
    for (hold, row) in rows.iter().enumerate() {
        let wanted = [&voided, &labelled]
            .map(|changes| changes.get(&hold).is_some_and(|index| *index <= row.index));
        assert_eq!(
            [row.is_voided, row.is_labelled],
            wanted,
            "h{hold} at {}",
            row.index
        );
    }
    assert!(
        rows.iter()
            .any(|row| row.index > rows[0].index && row.is_voided),
        "no page has a later state"
    );
    assert_eq!(rows[10 * PAGE].index, rows[0].index);
}
