//! The probes of etcd, and the metrics that its usual alerts need.
//!
//! The metrics are aliases of native ones, so both pages always agree. A metric without a
//! counterpart is absent, because a constant would look like a healthy measurement.

use axum::http::StatusCode;
use quorate_raft::{ReadLevel, ReadTerms};

use crate::admin::pages::{METRICS_FORMAT, READ_METRICS, metrics_page, plain_text};
use crate::app::{Served, Shared};
use crate::core::{ClientRequest, Response, Result, Rules, TEXT, blocking, deadline};
use crate::listener::Phase;
use crate::openapi::Operation;
use crate::routes::Routes;

/// Returns the endpoints. Clients name them without `/v3`.
pub fn routes() -> Routes {
    let text = || Operation::new("", "", "", "").makes(&[TEXT]);
    Routes::default()
        .route(
            "GET /v3/metrics",
            Rules::read(READ_METRICS),
            metrics,
            text(),
        )
        .route("GET /v3/livez", Rules::public(), livez, text())
        .route("GET /v3/readyz", Rules::public(), readyz, text())
}

/// A part of a probe.
#[derive(Clone, Copy)]
enum HealthCheck {
    DataCorruption,
    SerializableRead,
    LinearizableRead,
    /// Not a check of etcd. Reads can work while every write fails.
    Progress,
}

impl HealthCheck {
    const ALL: [HealthCheck; 4] = [
        HealthCheck::DataCorruption,
        HealthCheck::SerializableRead,
        HealthCheck::LinearizableRead,
        HealthCheck::Progress,
    ];

    fn name(self) -> &'static str {
        match self {
            HealthCheck::DataCorruption => "data_corruption",
            HealthCheck::SerializableRead => "serializable_read",
            HealthCheck::LinearizableRead => "linearizable_read",
            HealthCheck::Progress => "progress",
        }
    }

    fn is_excluded(self, parameters: &[(&str, &str)]) -> bool {
        let is_named = |check: HealthCheck| parameters.contains(&("exclude", check.name()));
        match self {
            // A client that needs no leader needs no writes either.
            HealthCheck::Progress => is_named(self) || is_named(HealthCheck::LinearizableRead),
            _ => is_named(self),
        }
    }

    /// Returns the reason if the check fails.
    async fn failure(self, app: &Served, call: &ClientRequest) -> Option<String> {
        match self {
            HealthCheck::DataCorruption => {
                let dispute = app.raft.consistency().disputed;
                dispute.map(|_| "the states of the nodes differ".to_owned())
            }
            // After a start, a real read can wait for a leader, and another restart would not help.
            // A node that cannot read its state has a fault.
            HealthCheck::SerializableRead => app.raft.status().fault,
            HealthCheck::LinearizableRead if app.phase() > Phase::Serving => {
                Some("this node is stopping".to_owned())
            }
            HealthCheck::LinearizableRead => {
                let deadline = deadline(call);
                let terms = ReadTerms {
                    level: ReadLevel::Leader,
                    local: true,
                    age_max: None,
                    index_min: 0,
                    patience: deadline,
                    deadline,
                };
                let permit = app.raft.read_with(&terms).await;
                permit.err().map(|error| error.to_string())
            }
            HealthCheck::Progress => app.obstacle(),
        }
    }
}

async fn livez(app: &Shared, call: &ClientRequest) -> Result {
    Ok(probe(app, call, &[HealthCheck::SerializableRead]).await)
}

async fn readyz(app: &Shared, call: &ClientRequest) -> Result {
    Ok(probe(app, call, &HealthCheck::ALL).await)
}

/// Runs the `checks` that the client does not exclude. Like etcd, it ignores unknown parameters and
/// the names of unknown checks.
async fn probe(app: &Served, call: &ClientRequest, checks: &[HealthCheck]) -> Response {
    let pairs = call.uri.query().unwrap_or_default().split('&');
    let parameters: Vec<_> = pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .collect();
    let (mut lines, mut has_failed) = (String::new(), false);
    for check in checks {
        if check.is_excluded(&parameters) {
            continue;
        }
        let (name, failure) = (check.name(), check.failure(app, call).await);
        has_failed |= failure.is_some();
        lines += &match failure {
            Some(why) => format!("[-]{name} failed: {why}\n"),
            None => format!("[+]{name} ok\n"),
        };
    }
    if has_failed {
        plain_text(lines + "\n").status(StatusCode::SERVICE_UNAVAILABLE)
    } else if parameters.iter().any(|(name, _)| *name == "verbose") {
        plain_text(lines + "ok\n")
    } else {
        plain_text("ok\n".to_owned())
    }
}

async fn metrics(app: &Shared, _: &ClientRequest) -> Result {
    let app = app.clone();
    let native = blocking(move || Ok(metrics_page(&app)?)).await?;
    Ok(Response::bytes(METRICS_FORMAT, aliases(&native).into()))
}

/// Converts the native page of metrics to that of etcd.
fn aliases(native: &str) -> String {
    ALIASES.iter().map(|alias| alias.render(native)).collect()
}

/// A metric of etcd.
struct Alias {
    name: &'static str,
    help: &'static str,
    source: AliasSource,
}

/// The type of a metric in etcd, where some gauges end with `_total`, and the native series that
/// have its value. Gauges and counters are sums: a name without labels stands for all its series.
enum AliasSource {
    Gauge(&'static str),
    Counter(&'static [&'static str]),
    Histogram(&'static str),
}

const ALIASES: &[Alias] = &[
    Alias {
        name: "etcd_server_has_leader",
        help: "1 if this node is in contact with a leader, or leads a majority.",
        source: AliasSource::Gauge("quorate_raft_has_leader"),
    },
    Alias {
        name: "etcd_server_is_leader",
        help: "1 if this node is the leader.",
        source: AliasSource::Gauge("quorate_raft_role{role=\"leader\"}"),
    },
    Alias {
        name: "etcd_server_is_learner",
        help: "1 if this node has no vote.",
        source: AliasSource::Gauge("quorate_raft_role{role=\"learner\"}"),
    },
    Alias {
        name: "etcd_server_leader_changes_seen_total",
        help: "Leaders seen by this node, including itself.",
        source: AliasSource::Counter(&["quorate_raft_leader_changes_total"]),
    },
    Alias {
        name: "etcd_server_proposals_committed_total",
        help: "Index of the last entry known to be committed. An entry can have many writes.",
        source: AliasSource::Gauge("quorate_raft_commit_index"),
    },
    Alias {
        name: "etcd_server_proposals_applied_total",
        help: "Index of the last applied entry.",
        source: AliasSource::Gauge("quorate_raft_applied_index"),
    },
    Alias {
        name: "etcd_server_proposals_pending",
        help: "On the leader, writes without a result.",
        source: AliasSource::Gauge("quorate_proposals_in_flight"),
    },
    Alias {
        name: "etcd_server_proposals_failed_total",
        help: "Writes that consensus did not take in time, or whose outcome is unknown.",
        source: AliasSource::Counter(&[
            "quorate_proposals_total{outcome=\"expired\"}",
            "quorate_proposals_total{outcome=\"not_ready\"}",
            "quorate_proposals_total{outcome=\"overloaded\"}",
            "quorate_proposals_total{outcome=\"unknown\"}",
        ]),
    },
    Alias {
        name: "etcd_disk_wal_fsync_duration_seconds",
        help: "Time to write a group of entries to the log and sync it.",
        source: AliasSource::Histogram("quorate_log_fsync_seconds"),
    },
    Alias {
        name: "etcd_network_peer_round_trip_time_seconds",
        help: "On the current leader and earlier ones, time until a peer answered a heartbeat.",
        source: AliasSource::Histogram("quorate_peer_rtt_seconds"),
    },
    Alias {
        name: "etcd_mvcc_db_total_size_in_bytes",
        help: "Size of the state's files on the disk.",
        source: AliasSource::Gauge("quorate_state_bytes"),
    },
    Alias {
        name: "etcd_mvcc_db_total_size_in_use_in_bytes",
        help: "The same as the total size, because a defragmentation would free nothing.",
        source: AliasSource::Gauge("quorate_state_bytes"),
    },
    Alias {
        name: "process_resident_memory_bytes",
        help: "Resident memory of this process.",
        source: AliasSource::Gauge("process_resident_memory_bytes"),
    },
];

impl Alias {
    /// Returns the lines of this metric, with the values in the page `native`. The result is empty
    /// if this node does not know the value.
    fn render(&self, native: &str) -> String {
        let Alias { name, help, source } = self;
        let (kind, series) = match *source {
            AliasSource::Gauge(source) => ("gauge", self.sum(native, &[source])),
            AliasSource::Counter(sources) => ("counter", self.sum(native, sources)),
            AliasSource::Histogram(source) => ("histogram", self.renamed(native, source)),
        };
        if series.is_empty() {
            return series;
        }
        format!("# HELP {name} {help}\n# TYPE {name} {kind}\n{series}")
    }

    fn sum(&self, native: &str, sources: &[&str]) -> String {
        let values = native.lines().filter_map(|line| {
            let (series, value) = line.rsplit_once(' ')?;
            let metric = series.split('{').next()?;
            let is_source = sources.contains(&series) || sources.contains(&metric);
            is_source.then_some(value)?.parse::<u64>().ok()
        });
        let sum = values.reduce(u64::saturating_add);
        sum.map_or_else(String::new, |sum| format!("{} {sum}\n", self.name))
    }

    fn renamed(&self, native: &str, source: &str) -> String {
        let mut lines = String::new();
        for rest in native.lines().filter_map(|line| line.strip_prefix(source)) {
            lines.extend([
                self.name,
                with_etcd_peer(rest).as_deref().unwrap_or(rest),
                "\n",
            ]);
        }
        lines
    }
}

/// If `line` has the label `peer`, replaces it with that of etcd, whose ids are hexadecimal.
fn with_etcd_peer(line: &str) -> Option<String> {
    let (before, rest) = line.split_once("peer=\"")?;
    let (id, after) = rest.split_once('"')?;
    let id: u64 = id.parse().ok()?;
    Some(format!("{before}To=\"{id:x}\"{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alias_has_the_values_of_exactly_its_sources() {
        let native = "# TYPE quorate_state_bytes gauge\n\
            quorate_state_bytes{table=\"kv\"} 1\n\
            quorate_state_bytes{table=\"journal\"} 2\n\
            quorate_state_bytes_other 4\n\
            quorate_proposals_total{outcome=\"applied\"} 1\n\
            quorate_proposals_total{outcome=\"not_leader\"} 2\n\
            quorate_proposals_total{outcome=\"expired\"} 4\n\
            quorate_proposals_total{outcome=\"unknown\"} 8\n\
            quorate_peer_rtt_seconds_bucket{peer=\"26\",le=\"0.1\"} 7\n";
        let page = aliases(native);
        let lines = page.lines().filter(|line| !line.starts_with('#'));
        assert_eq!(
            lines.collect::<Vec<_>>(),
            [
                "etcd_server_proposals_failed_total 12",
                "etcd_network_peer_round_trip_time_seconds_bucket{To=\"1a\",le=\"0.1\"} 7",
                "etcd_mvcc_db_total_size_in_bytes 3",
                "etcd_mvcc_db_total_size_in_use_in_bytes 3",
            ]
        );
    }
}
