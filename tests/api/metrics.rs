//! What a node measures, as Prometheus would read it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use quorate_test_support::cents;
use quorate_test_support::wait::PATIENCE;
use serde_json::json;

use crate::nodes::{Nodes, certify, run};
use crate::permissions::{ask, closed};

/// Every series and its value, after checking the page as strictly as Prometheus' own linter: each family has a help and a
/// type before its series, its name tells its type and unit, no series stands twice, and histograms add up.
pub(crate) fn series(page: &str) -> BTreeMap<String, f64> {
    let (mut types, mut helps) = (BTreeMap::new(), BTreeSet::new());
    let mut found = BTreeMap::new();
    for line in page.lines() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, text) = help.split_once(' ').expect("a name and a text");
            assert!(text.ends_with('.') && helps.insert(name), "{line}");
        } else if let Some(kind) = line.strip_prefix("# TYPE ") {
            let (name, kind) = kind.split_once(' ').expect("a name and a type");
            assert!(helps.contains(name), "no help: {line}");
            assert_eq!(name.ends_with("_total"), kind == "counter", "{line}");
            assert!(kind != "histogram" || name.ends_with("_seconds"), "{line}");
            assert!(types.insert(name, kind).is_none(), "{line}");
        } else {
            let (series, value) = line.rsplit_once(' ').expect("a series and a value");
            let name = series.split('{').next().expect("a name");
            let base = ["_bucket", "_sum", "_count"].iter().find_map(|end| {
                name.strip_suffix(end)
                    .filter(|base| types.contains_key(base))
            });
            assert!(types.contains_key(base.unwrap_or(name)), "no type: {line}");
            let value = value.parse().expect("a number");
            assert!(
                found.insert(series.to_owned(), value).is_none(),
                "twice: {line}"
            );
        }
    }
    for (series, value) in &found {
        if let Some(count) = series.split_once("_count") {
            let inner = count.1.trim_matches(['{', '}']);
            let comma = if inner.is_empty() { "" } else { "," };
            let all = format!("{}_bucket{{{inner}{comma}le=\"+Inf\"}}", count.0);
            assert_eq!(found.get(&all), Some(value), "{all}");
        }
    }
    found
}

/// What a rule asks for: a name, and for each label all the values that it takes.
type Selector = (String, Vec<(String, Vec<String>)>);

/// Everything that the rules ask of a node.
fn selectors(rules: &str) -> Vec<Selector> {
    let is_name = |c: char| c.is_ascii_lowercase() || c == '_';
    let mut found = Vec::new();
    let names = ["quorate_", "process_"];
    for (at, _) in names.into_iter().flat_map(|name| rules.match_indices(name)) {
        let name: String = rules[at..].chars().take_while(|c| is_name(*c)).collect();
        let rest = &rules[at + name.len()..];
        let labels = rest.strip_prefix('{').and_then(|rest| rest.split_once('}'));
        let labels = labels.map_or("", |(labels, _)| labels).split(',');
        let labels = labels.filter_map(|label| {
            let (label, values) = label.split_once('=')?;
            let values = values.trim_start_matches('~').trim_matches('"').split('|');
            Some((label.to_owned(), values.map(str::to_owned).collect()))
        });
        found.push((name, labels.collect()));
    }
    found
}

/// Starts three nodes with certificates, a token, and backups in `dir`. Waits for the first backup.
async fn with_all_metrics(dir: &std::path::Path) -> Nodes {
    let nodes = Nodes::formed_with(3, |config| {
        certify(config, dir, 99);
        // The metrics of tokens need one, but the requests of these tests have none.
        config.insecure_no_auth = true;
        config.backup.target = Some(quorate_backup::Location::Directory(dir.into()));
        config.backup.log_every = Duration::from_millis(100);
        config.zone = "a".to_owned();
        config.memory_max = Some(1 << 40);
    })
    .await;
    let leader = nodes.leader().await;
    let has_backup =
        || async { nodes.get(leader, "/v1/cluster").await.json()["backup"]["age_ms"].is_u64() };
    nodes.wait_for(has_backup).await;
    let token = json!({ "name": "shop", "scopes": ["admin"], "valid_for": "1h" });
    assert_eq!(nodes.post(leader, "/v1/tokens", &token).await.status, 201);
    nodes
}

#[test]
fn the_rules_ask_for_nothing_that_a_leader_does_not_show() {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        let nodes = with_all_metrics(dir.path()).await;
        let leader = nodes.leader().await;
        let rules = include_str!("../../src/cli/alerts.yml");
        let asked = selectors(rules);
        assert!(asked.len() > 15, "{asked:?}");
        // Of its peers it tells all as soon as they have answered.
        nodes
            .wait_for(|| async {
                let page = nodes.get(leader, "/metrics").await;
                let found = series(std::str::from_utf8(&page.body).expect("text"));
                found
                    .keys()
                    .any(|series| series.starts_with("quorate_peer_rtt_seconds_count"))
            })
            .await;
        let page = nodes.get(leader, "/metrics").await;
        let found = series(std::str::from_utf8(&page.body).expect("text"));
        for (name, labels) in asked {
            let shown = |wanted: &str| {
                found.keys().any(|series| {
                    let (own, labels) = series.split_once('{').unwrap_or((series, ""));
                    own == name && labels.contains(wanted)
                })
            };
            assert!(shown(""), "{name}");
            for (label, values) in labels {
                for value in values {
                    let wanted = format!("{label}=\"{value}\"");
                    assert!(shown(&wanted), "{name}{{{wanted}}}");
                }
            }
        }
        nodes.end().await;
    });
}

#[test]
fn the_leader_names_the_member_whose_memory_limit_is_too_small() {
    run(async {
        let nodes = Nodes::formed_with(3, |config| {
            let is_small = config.node_id == 3;
            config.memory_max = Some(if is_small { 256 << 20 } else { 1 << 40 });
        })
        .await;
        let leader = nodes.leader().await;
        let warnings = || async {
            let status = nodes.get(leader, "/v1/cluster").await.json();
            let mut problems = status["problems"].as_array().cloned().unwrap_or_default();
            problems.retain(|problem| problem["cause"] == "low_memory");
            problems
        };
        nodes
            .wait_for(|| async { !warnings().await.is_empty() })
            .await;
        let found = warnings().await;
        assert_eq!((found.len(), &found[0]["node"]), (1, &json!(3)));
        let detail = found[0]["detail"].as_str().unwrap();
        assert!(detail.contains("its limit is 256 MiB"), "{detail}");
        nodes.end().await;
    });
}

#[test]
fn a_token_shows_the_time_until_it_expires() {
    run(async {
        let (nodes, admin) = closed().await;
        let admin = Some(&*admin);
        for (name, time) in [("shop", "24h"), ("past", "1ms")] {
            let token = json!({ "name": name, "scopes": ["metrics"], "valid_for": time });
            let created = ask(&nodes, 1, admin, "POST", "/v1/tokens", token).await;
            assert_eq!(created.status, 201);
        }
        let left = async |name: &str| {
            let page = ask(&nodes, 1, admin, "GET", "/metrics", json!(null)).await;
            let found = series(std::str::from_utf8(&page.body).expect("text"));
            let wanted = format!("quorate_token_valid_seconds{{token=\"{name}\"}}");
            found.get(&wanted).copied()
        };
        let has_expired = || async { left("past").await == Some(0.0) };
        nodes.wait_for(has_expired).await;
        assert!((80_000.0..86_400.0).contains(&left("shop").await.unwrap()));
        assert_eq!(left("admin").await, None);
        nodes.end().await;
    });
}

#[test]
fn a_node_measures_itself_its_peers_and_its_requests() {
    run(async {
        let nodes = Nodes::formed(3).await;
        let leader = nodes.leader().await;
        let follower = leader % 3 + 1;
        for _ in 0..3 {
            assert_eq!(
                nodes.put(leader, "/v1/kv/a", &[], "1").await.status / 100,
                2
            );
        }
        let key = [("idempotency-key", "a-key")];
        nodes.put(leader, "/v1/kv/b", &key, "1").await;
        nodes.get(leader, "/v1/kv/a?consistency=leader").await;
        nodes
            .get(leader, "/v1/kv/missing?consistency=follower")
            .await;
        nodes.get(leader, "/nowhere").await;
        let page = nodes.get(leader, "/metrics").await;
        assert_eq!(
            page.header("content-type"),
            "text/plain; version=0.0.4; charset=utf-8"
        );
        let text = String::from_utf8(page.body.to_vec()).expect("text");
        let found = series(&text);
        let value = |series: &str| {
            let value = found.get(series);
            *value.unwrap_or_else(|| panic!("no {series} in\n{text}"))
        };
        assert!((value("quorate_raft_role{role=\"leader\"}") - 1.0).abs() < 0.1);
        assert!(value("quorate_proposals_total{outcome=\"applied\"}") > 2.5);
        assert!(value("quorate_raft_applied_index") >= 4.0);
        assert!(value("quorate_memory_budget_bytes") > f64::from(256 << 20));
        assert!(value("process_resident_memory_bytes") > f64::from(1 << 20));
        assert!(value("quorate_log_fsync_seconds_count") > 2.5);
        assert!(value("quorate_log_bytes") > 4096.0);
        assert!((value("quorate_idempotency_keys") - 1.0).abs() < 0.1);
        assert!(value("quorate_clock_disputes_total") < 0.5);
        assert!(value("quorate_http_in_flight") > 0.5);
        for (route, method, class) in [
            ("/v1/kv/{*key}", "PUT", "2xx"),
            ("/v1/kv/{*key}", "GET", "4xx"),
            ("none", "other", "4xx"),
        ] {
            let labels = format!("route=\"{route}\",method=\"{method}\"");
            assert!(
                value(&format!(
                    "quorate_http_requests_total{{{labels},status=\"{class}\"}}"
                )) > 0.5
            );
            assert!(value(&format!("quorate_http_request_seconds_count{{{labels}}}")) > 0.5);
        }
        for level in ["leader", "follower"] {
            let labels =
                format!("consistency_requested=\"{level}\",consistency_effective=\"{level}\"");
            assert!(value(&format!("quorate_reads_total{{{labels}}}")) > 0.5);
        }
        for series in [
            "quorate_replication_lag_entries",
            "quorate_replication_lag_bytes",
        ] {
            value(&format!("{series}{{peer=\"{follower}\"}}"));
        }
        let sent = format!("quorate_peer_bytes_total{{peer=\"{follower}\",direction=\"out\"}}");
        assert!(value(&sent) > 100.0);
        let own = format!("quorate_replication_lag_entries{{peer=\"{leader}\"}}");
        assert!(
            !found.contains_key(&own),
            "a leader does not lag behind itself"
        );

        let page = nodes.get(follower, "/metrics").await;
        let found = series(std::str::from_utf8(&page.body).expect("text"));
        let known = found
            .keys()
            .filter(|series| series.starts_with("quorate_replication"));
        assert_eq!(
            known.count(),
            0,
            "only a leader knows how far its peers are"
        );
        let received = format!("quorate_peer_bytes_total{{peer=\"{leader}\",direction=\"in\"}}");
        assert!(found[&received] > 100.0);
        nodes.end().await;
    });
}

#[test]
fn a_node_counts_what_it_did() {
    run(async {
        let nodes = Nodes::formed(1).await;
        let post = async |target, body, status| {
            let answer = nodes.post(1, target, &body).await;
            assert_eq!(answer.status, status, "{answer:?}");
        };
        let usd = json!({ "id": "usd", "asset": "USD", "scale": 2 });
        post("/v1/ledgers", usd, 201).await;
        for (id, is_limited) in [("bank", false), ("alice", true)] {
            let limits = json!({ "debits_must_not_exceed_credits": is_limited });
            let account = json!({ "id": id, "ledger": "usd", "code": 1, "limits": limits });
            post("/v1/accounts", account, 201).await;
        }
        // The second is the first again, and alice has only 5.
        for (id, debit, credit, amount, status) in [
            ("t1", "bank", "alice", "5", 201),
            ("t1", "bank", "alice", "5", 200),
            ("t2", "alice", "bank", "6", 422),
            ("t3", "alice", "bank", "4", 201),
        ] {
            let transfer = json!({ "id": id, "debit_account": debit, "credit_account": credit, "amount": cents(amount) });
            post("/v1/transfers", transfer, status).await;
        }
        for _ in 0..3 {
            let key = [("idempotency-key", "a-key")];
            assert_eq!(nodes.put(1, "/v1/kv/a", &key, "1").await.status, 201);
        }
        let page = nodes.get(1, "/metrics").await;
        let found = series(std::str::from_utf8(&page.body).expect("text"));
        for (series, value) in [
            ("quorate_raft_leader_changes_total", 1.0),
            ("quorate_raft_elections_total{result=\"won\"}", 1.0),
            ("quorate_raft_elections_total{result=\"lost\"}", 0.0),
            ("quorate_proposals_total{outcome=\"applied\"}", 10.0),
            ("quorate_write_stage_seconds_count{stage=\"queue\"}", 10.0),
            ("quorate_write_stage_seconds_count{stage=\"commit\"}", 10.0),
            ("quorate_idempotency_replays_total", 2.0),
            ("quorate_ledger_transfers_total{result=\"posted\"}", 2.0),
            ("quorate_ledger_transfers_total{result=\"refused\"}", 1.0),
            ("quorate_ledger_accounts", 2.0),
            ("quorate_ledger_imbalance", 0.0),
            ("quorate_alarms{kind=\"no_leader\"}", 0.0),
            ("quorate_alarms{kind=\"state_damaged\"}", 0.0),
        ] {
            assert_eq!(found.get(series), Some(&value), "{series}");
        }
        assert!(found.contains_key("quorate_state_bytes{table=\"journal\"}"));
        let of_peers = found.keys().find(|series| series.contains("peer="));
        assert_eq!(of_peers, None, "it has none");
        nodes.end().await;
    });
}

/// The types, help texts and labels of all metrics on a page. Labels whose values depend on the cluster or on its requests have the
/// value `*`.
fn shape(page: &str) -> BTreeSet<String> {
    let label = |label: &str| {
        let (name, value) = label.split_once("=\"").expect("a label and its value");
        match ["peer", "route", "method", "status", "version", "commit"].contains(&name) {
            true => format!("{name}=\"*\""),
            false => format!("{name}=\"{}\"", value.trim_end_matches('"')),
        }
    };
    let series = |line: &str| {
        let (series, _) = line.rsplit_once(' ').expect("a series and a value");
        let Some((name, labels)) = series.split_once('{') else {
            return series.to_owned();
        };
        let labels = labels.strip_suffix('}').expect("the end of the labels");
        let labels: Vec<String> = labels.split("\",").map(label).collect();
        format!("{name}{{{}}}", labels.join(","))
    };
    let lines = page.lines().filter(|line| !line.contains("_bucket{"));
    lines
        .map(|line| match line.starts_with('#') {
            true => line.to_owned(),
            false => series(line),
        })
        .collect()
}

/// Dashboards and alerts depend on the names, the types and the labels of the metrics.
#[test]
fn metrics_keep_their_names_types_and_labels() {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        let nodes = with_all_metrics(dir.path()).await;
        let leader = nodes.leader().await;
        let reviewed = include_str!("metrics.txt").lines().map(str::to_owned);
        let reviewed: BTreeSet<String> = reviewed.collect();
        let began = Instant::now();
        // A node knows some of the values only after the first messages and comparisons.
        loop {
            nodes.put(leader, "/v1/kv/a", &[], "1").await;
            let page = nodes.get(leader, "/metrics").await;
            let shown = shape(std::str::from_utf8(&page.body).expect("text"));
            let differ: Vec<_> = shown.symmetric_difference(&reviewed).collect();
            if differ.is_empty() {
                break;
            }
            assert!(began.elapsed() < PATIENCE, "{differ:#?}");
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        nodes.end().await;
    });
}
