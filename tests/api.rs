//! The HTTP API over real nodes in this process: every endpoint, every error that can be brought about, every header.

#![expect(
    clippy::unwrap_used,
    reason = "a test that meets the unexpected is to fail"
)]

#[path = "api/audit.rs"]
mod audit;
#[path = "api/backup.rs"]
mod backup;
#[path = "api/budget.rs"]
mod budget;
#[path = "api/changes.rs"]
mod changes;
#[path = "api/cli.rs"]
mod cli;
#[path = "api/client.rs"]
mod client;
#[path = "api/cluster.rs"]
mod cluster;
#[path = "api/etcd.rs"]
mod etcd;
#[path = "api/events.rs"]
mod events;
#[path = "api/files.rs"]
mod files;
#[path = "api/filters.rs"]
mod filters;
#[path = "api/freshness.rs"]
mod freshness;
#[path = "api/headers.rs"]
mod headers;
#[path = "api/history.rs"]
mod history;
#[path = "api/holds.rs"]
mod holds;
#[path = "api/idempotency.rs"]
mod idempotency;
#[path = "api/journals.rs"]
mod journals;
#[path = "api/kv.rs"]
mod kv;
#[path = "api/ledger.rs"]
mod ledger;
#[path = "api/locks.rs"]
mod locks;
#[path = "api/metrics.rs"]
mod metrics;
#[path = "api/nodes.rs"]
mod nodes;
#[path = "api/openapi.rs"]
mod openapi;
#[path = "api/past.rs"]
mod past;
#[path = "api/permissions.rs"]
mod permissions;
#[path = "api/postings.rs"]
mod postings;
#[path = "api/problems.rs"]
mod problems;
#[path = "api/reasons.rs"]
mod reasons;
#[path = "api/search.rs"]
mod search;
#[path = "api/transactions.rs"]
mod transactions;
#[path = "api/values.rs"]
mod values;
#[path = "api/window.rs"]
mod window;
