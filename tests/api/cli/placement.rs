//! `quorate status` warns of zones and settings that put the cluster at risk.

use std::time::Duration;

use super::quorate;
use crate::nodes::{Nodes, run};

#[test]
fn status_names_a_zone_with_a_majority_and_a_setting_that_differs() {
    run(async {
        let nodes = Nodes::formed_with(3, |config| {
            config.zone = "east".to_owned();
            if config.node_id == 3 {
                config.zone = "west".to_owned();
                config.raft.clock_tolerance = Duration::from_secs(9);
            }
        })
        .await;
        let url = format!("http://{}", nodes.addresses[0]);
        let names_all = async || {
            let told = quorate(&url, &["status"]).await;
            let warnings = [
                "the loss of zone east would stop writes",
                "clock_tolerance should be equal on all nodes, but is 5s on n1 and n2, 9s on n3",
            ];
            warnings.iter().all(|warning| told.err.contains(warning))
                && told.code == 0
                && told.out.matches(" east ").count() == 2
        };
        nodes.wait_for(names_all).await;
        let page = nodes.get(nodes.leader().await, "/metrics").await.body;
        let page = String::from_utf8_lossy(&page);
        assert!(
            page.contains("quorate_zone_critical{zone=\"east\"} 1\n"),
            "{page}"
        );
        assert!(
            page.contains("quorate_zone_critical{zone=\"west\"} 0\n"),
            "{page}"
        );
        nodes.end().await;
    });
}
