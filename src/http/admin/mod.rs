//! Endpoints for operators: cluster, members, tokens, backups, health checks and metrics.

pub mod backup;
pub mod backup_policy;
pub mod clock;
pub mod cluster;
pub mod faults;
mod health;
pub mod identity;
pub mod pages;
pub mod replication;
pub mod retention;
pub mod tokens;
pub mod wipes;
