//! Keys and leases. A read of keys is one call of a [`View`](super::View), so it needs no undo log. A past value comes from the
//! journal, in which each write links to the one that it has replaced.

mod first_changes;
pub mod history;
pub mod links;
pub mod present;
pub mod ranges;
mod snapshot;
