//! Endpoints of the key-value store: keys, their transactions, and leases.
//!
//! [`keys`] has the endpoints for single keys and lists, and [`txn`] those for transactions and
//! leases. [`pages`] reads a page of a list, and [`form`] says how a request spells its keys.
//! [`revision`] raises the revision. The API of etcd shares the other two files:
//! [`key_commands`] writes the commands, and [`leases`] decides which leases a client may use.

pub mod form;
pub mod key_commands;
pub mod keys;
pub mod leases;
mod pages;
pub mod revision;
pub mod txn;
