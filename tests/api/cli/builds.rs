//! An operator can tell which program runs.

use serde_json::json;

use super::quorate;
use crate::nodes::{Nodes, run};

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn the_program_prints_only_its_own_version() {
    run(async {
        // Scripts compare the whole line, so it has no commit.
        let printed = quorate("", &["--version"]).await.out;
        assert_eq!(printed, format!("quorate {VERSION}\n"));
        assert_ne!(printed, "quorate 0.1.0\n", "four releases print this");
    });
}

#[test]
fn status_and_metrics_show_the_version_and_the_commit_of_each_node() {
    run(async {
        let commit = env!("BUILD_COMMIT");
        let commit = (!commit.is_empty()).then_some(commit);
        let word = commit.unwrap_or("unknown");
        let nodes = Nodes::formed(3).await;
        for id in 1..=3 {
            for path in ["/version", "/v1/cluster"] {
                let said = nodes.get(id, path).await.json();
                let build = json!([said["version"], said["commit"]]);
                assert_eq!(build, json!([VERSION, commit]), "{path}");
            }
            let metrics = nodes.get(id, "/metrics").await.body;
            let line = format!("quorate_build_info{{version=\"{VERSION}\",commit=\"{word}\"}} 1\n");
            assert!(String::from_utf8_lossy(&metrics).contains(&line), "{line}");
        }

        // A member that answers late has no version in one run of the command.
        let url = format!("http://{}", nodes.addresses[0]);
        let has_all_in_json = async || {
            let status = quorate(&url, &["status", "-o", "json"]).await.json();
            let mut members = (0..3).map(|place| &status["members"][place]);
            members.all(|row| row["version"] == VERSION && row["commit"] == json!(commit))
        };
        nodes.wait_for(has_all_in_json).await;
        let short: String = word.chars().take(10).collect();
        let has_all_in_table = async || {
            let table = quorate(&url, &["status"]).await.out;
            let rows = table.lines().filter(|row| row.contains(VERSION));
            rows.filter(|row| row.ends_with(&short)).count() == 3
        };
        nodes.wait_for(has_all_in_table).await;
        nodes.end().await;
    });
}
