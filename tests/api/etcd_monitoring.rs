//! The probes and the metrics on the listener for clients of etcd.

use std::time::Instant;

use http_body_util::Full;
use hyper::Request;
use quorate::program::Config;
use quorate_client::Pool;
use quorate_test_support::wait::PATIENCE;
use tokio::net::TcpSocket;

use crate::nodes::{Nodes, run, short_timers};
use crate::permissions::create;

fn listen(config: &mut Config) {
    config.etcd_listen = Some("127.0.0.1:0".parse().unwrap());
}

/// Returns the status and the text of a page of node `id`.
async fn get(nodes: &Nodes, id: u64, target: &str, token: Option<&str>) -> (u16, String) {
    let mut request = Request::get(target).header("accept", "text/plain, application/json");
    if let Some(token) = token {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    let request = request.body(Full::default()).unwrap();
    let (pool, address) = (Pool::default(), nodes.etcd_address(id));
    let deadline = Instant::now() + PATIENCE;
    let response = pool.send(&address, request, deadline).await.unwrap();
    let text = String::from_utf8(response.body().to_vec()).unwrap();
    (response.status().as_u16(), text)
}

/// Waits until the series `name` of node `id` has a value that `is_expected`.
async fn wait_metric(nodes: &Nodes, id: u64, name: &str, is_expected: fn(u64) -> bool) {
    let has_value = || async {
        let (_, page) = get(nodes, id, "/metrics", None).await;
        let mut values = page.lines().filter_map(|line| line.strip_prefix(name));
        values.any(|value| value.trim().parse().is_ok_and(is_expected))
    };
    nodes.wait_for(has_value).await;
}

#[test]
fn probes_and_metrics_show_the_loss_of_the_majority() {
    run(async {
        let mut nodes = Nodes::formed_with(2, |config| {
            listen(config);
            short_timers(config);
        })
        .await;
        let leader = nodes.leader().await;
        let follower = 3 - leader;
        let round_trips =
            format!("etcd_network_peer_round_trip_time_seconds_count{{To=\"{follower}\"}}");
        for name in [
            "etcd_server_is_leader",
            "etcd_server_has_leader",
            "etcd_server_leader_changes_seen_total",
            "etcd_server_proposals_committed_total",
            "etcd_server_proposals_applied_total",
            "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"}",
            "process_resident_memory_bytes",
            &round_trips,
        ] {
            wait_metric(&nodes, leader, name, |value| value > 0).await;
        }
        for name in [
            "etcd_server_is_leader",
            "etcd_server_is_learner",
            "etcd_server_proposals_pending",
        ] {
            wait_metric(&nodes, follower, name, |value| value == 0).await;
        }
        let (_, page) = get(&nodes, follower, "/metrics", None).await;
        for declared in [
            "etcd_server_proposals_committed_total gauge",
            "etcd_server_proposals_failed_total counter",
            "etcd_disk_wal_fsync_duration_seconds histogram",
            "etcd_mvcc_db_total_size_in_bytes gauge",
        ] {
            assert!(page.contains(&format!("# TYPE {declared}\n")), "{page}");
        }
        let all = "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]progress ok\nok\n";
        let is_ready = || async {
            get(&nodes, follower, "/readyz?verbose", None).await == (200, all.to_owned())
        };
        nodes.wait_for(is_ready).await;

        nodes.stop(follower).await;
        wait_metric(&nodes, leader, "etcd_server_has_leader", |value| value == 0).await;
        let (status, text) = get(&nodes, leader, "/readyz?timeout=100ms", None).await;
        assert_eq!(status, 503);
        assert!(text.contains("[-]linearizable_read failed: "), "{text}");
        for target in ["/livez", "/readyz?exclude=other&exclude=linearizable_read"] {
            assert_eq!(
                get(&nodes, leader, target, None).await,
                (200, "ok\n".to_owned())
            );
        }
        nodes.end().await;
    });
}

#[test]
fn the_probes_fail_on_a_node_that_can_read_but_cannot_forward_writes() {
    run(async {
        // A socket that does not listen refuses every connection.
        let closed = [(); 2].map(|()| TcpSocket::new_v4().unwrap());
        let mut urls = Vec::new();
        for socket in &closed {
            socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
            urls.push(format!("http://{}", socket.local_addr().unwrap()));
        }
        let url_of = |id: u64| urls[usize::from(id == 2)].clone();
        let nodes = Nodes::start_with(2, |config| {
            listen(config);
            short_timers(config);
            config.advertise_client_url = Some(url_of(config.node_id));
        })
        .await;
        let mut members = nodes.members();
        members["members"][0]["client_url"] = url_of(1).into();
        members["members"][1]["client_url"] = url_of(2).into();
        let formed = nodes.post(1, "/v1/cluster/init", &members).await;
        assert_eq!(formed.status, 201, "{formed:?}");

        let is_honest = || async {
            let follower = 3 - nodes.leader().await;
            let cause = format!("node {follower} cannot");
            let (status, text) = get(&nodes, follower, "/readyz", None).await;
            let (health, reason) = get(&nodes, follower, "/health", None).await;
            let reads = get(&nodes, follower, "/readyz?exclude=progress", None).await;
            let lives = get(&nodes, follower, "/health?serializable=true", None).await;
            (status, health, reads.0, lives.0) == (503, 503, 200, 200)
                && text.contains(&format!("[-]progress failed: {cause}"))
                && reason.contains(&cause)
        };
        nodes.wait_for(is_honest).await;
        nodes.end().await;
    });
}

#[test]
fn metrics_need_their_scope_and_probes_need_none() {
    run(async {
        let nodes = Nodes::formed_with(1, |config| {
            listen(config);
            config.require_tokens = true;
        })
        .await;
        let admin = create(&nodes, None, "admin", &["admin"]).await;
        for (name, scope, status) in [("monitor", "metrics", 200), ("app", "keys:write", 403)] {
            let token = create(&nodes, Some(&admin), name, &[scope]).await;
            assert_eq!(get(&nodes, 1, "/metrics", Some(&token)).await.0, status);
        }
        for (target, status) in [("/metrics", 400), ("/livez", 200), ("/readyz", 200)] {
            assert_eq!(get(&nodes, 1, target, None).await.0, status, "{target}");
        }
        nodes.end().await;
    });
}
