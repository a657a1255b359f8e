//! The HTTP API over real nodes in this process: every endpoint, every error that can be brought about, every header.

#![expect(
    clippy::unwrap_used,
    reason = "a test that meets the unexpected is to fail"
)]

mod addressees;
mod adjustments;
mod amounts;
mod audit;
mod authors;
mod backup;
mod books;
mod budget;
mod byte_keys;
mod changes;
mod chargebacks;
mod cli;
mod client;
mod close_files;
mod closes;
mod cluster;
mod confinement;
mod dates;
mod described;
mod disputes;
mod downloads;
mod erasure;
mod etcd;
mod etcd_monitoring;
mod events;
mod facts;
mod files;
mod filters;
mod finality;
mod freshness;
mod full;
mod headers;
mod history;
mod hold_laws;
mod holds;
mod idempotency;
mod joined;
mod journals;
mod kv;
mod laws;
mod ledger;
mod locks;
mod market;
mod metrics;
mod moving;
mod nodes;
mod old_data;
mod one_state;
mod openapi;
mod owed;
mod parts;
mod past;
mod permissions;
mod postings;
mod problems;
mod reasons;
mod recipes;
mod refund_scope;
mod reposting;
mod revision;
mod search;
mod sessions;
mod sides;
mod steps;
mod stopping;
mod support_lists;
mod time_zones;
mod transactions;
mod values;
mod window;
