//! Ledgers, accounts and transfers as they were at the log index of a [`Reading`](super::reading::Reading). Only `holds.rs`
//! reads the present, because it prepares writes.

pub mod accounts;
mod disputes;
pub mod holds;
pub mod ledgers;
pub mod past_balances;
mod past_metadata;
mod personal;
pub mod steps;
mod transfers;
