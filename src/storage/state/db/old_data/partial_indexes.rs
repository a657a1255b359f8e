//! An index of transfers begins with the cluster version that has it, so it lacks the transfers of earlier releases:
//!
//! | index | lacks the transfers of | folder of `tests/formats` |
//! |---|---|---|
//! | pairs of metadata | 0.1.1 and 0.1.2 | `0.1.2` |
//! | [steps](crate::state::db::meta::StepLists) | 0.1.1 to 0.1.3 | `0.1.3` |
//! | [classes](crate::state::db::classes::ClassLists) | 0.1.1 to 0.1.4 | `0.1.4` |
//!
//! A read of such an index says from which log time on its result is complete.

use quorate_machine::Position;
use serde::{Deserialize, Serialize};

/// The transfers that an index has. As a row of its own, it is about the pairs of metadata. It is written in the same batch as the
/// format version of the cluster version that has the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Searchable {
    /// Log index of the entry that raised the cluster version. The index has all later transfers.
    pub after: u64,
    /// Log time of this entry, or 0 if there was no transfer before it. A search for later times is complete.
    pub complete_ns: u64,
}

impl Searchable {
    /// Returns whether the transfer at this position can be found.
    pub fn covers(&self, at: Position) -> bool {
        at.index > self.after
    }
}
