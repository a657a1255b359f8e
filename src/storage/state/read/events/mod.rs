//! What has changed in the ledger: the changes for the feed, the fact of each change, and the history of one object.

pub mod changes;
pub mod facts;
pub mod history;
