//! Watches of keys, and the feed of the ledger. [`events`] has the endpoints and serves each
//! subscriber. [`hub`] reads the changes once for all of them.

pub mod events;
pub mod hub;
