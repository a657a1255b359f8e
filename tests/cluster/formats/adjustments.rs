//! The open holds of a release can be adjusted, wherever it has stored them: in auxiliary rows, in pages, or only in the journal.

use quorate_test_support::cluster::{Cluster, PATIENCE};
use quorate_test_support::wait::wait_for;
use serde_json::{Value, json};

use super::fixture::{Fixture, copy, start, verified};
use super::responses::response;
use crate::write_until_done;

fn open_holds(cluster: &Cluster) -> Vec<Value> {
    let mut page = response(cluster, "/v1/transfers?status=held");
    serde_json::from_value(page["body"]["data"].take()).expect("rows")
}

/// Raises and extends each open hold, and after a restart lets it expire.
pub(super) fn check(fixture: &Fixture) {
    let mut cluster = Cluster::empty();
    copy(&fixture.node(), &cluster.data_dir(1));
    start(&mut cluster);
    write_until_done(&cluster, "POST", "/v1/cluster/upgrade", "{}");
    let holds = open_holds(&cluster);
    assert!(!holds.is_empty(), "{}", fixture.dir.display());
    let adjust = |cluster: &Cluster, round: &str, lasts: &str| {
        let adjusted = (1..).zip(&holds).map(|(number, hold)| {
            let id = hold["id"].as_str().expect("an id");
            // The id of a first posting stands for its whole transaction.
            let of = if hold["linked"] == true && !id.contains('/') { format!("{id}/1") } else { id.to_owned() };
            let step = json!({ "id": format!("{round}-{number}"), "kind": "adjust", "of": of, "change_minor": "7", "expires_in": lasts, "force": true });
            write_until_done(cluster, "POST", "/v1/transfers", &step.to_string()).json()
        });
        Vec::from_iter(adjusted)
    };
    let steps = adjust(&cluster, "longer", "40000d");
    assert!(cluster.terminate(1).success());
    verified(&cluster.data_dir(1));
    cluster.start(1);
    cluster.wait_ready(1);
    let adjusted = open_holds(&cluster);
    assert_eq!(adjusted.len(), holds.len());
    for ((before, step), after) in holds.iter().zip(steps).zip(adjusted) {
        let remaining = |hold: &Value| {
            hold["remaining"]
                .as_str()
                .and_then(|text| text.parse::<u64>().ok())
        };
        assert_eq!(
            remaining(&after),
            remaining(before).map(|held| held + 7),
            "{after}"
        );
        assert_eq!(after["expires_at"], step["expires_at"], "{after}");
    }
    adjust(&cluster, "shorter", "1ms");
    wait_for("the expiry of all holds", PATIENCE, || {
        open_holds(&cluster).is_empty().then_some(())
    });
    for account in response(&cluster, "/v1/accounts?limit=1000")["body"]["data"]
        .as_array()
        .expect("rows")
    {
        assert_eq!(
            [&account["debits_pending"], &account["credits_pending"]],
            ["0", "0"],
            "{account}"
        );
    }
    assert!(cluster.terminate(1).success());
    verified(&cluster.data_dir(1));
}
