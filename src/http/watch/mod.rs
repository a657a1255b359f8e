//! Watches of keys, and the feed of the ledger.

pub mod events;
pub mod hub;
