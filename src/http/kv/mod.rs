//! Endpoints of the key-value store: keys, their transactions, and leases.

pub mod key_commands;
pub mod keys;
pub mod leases;
pub mod txn;
