//! Reads the changes of the ledger: for the feed, and for the history of one account or payment.

pub mod changes;
pub mod facts;
pub mod history;
