//! The size of a simulated disk.
//!
//! Each disk is large enough for the state and the regular log of its node. A low disk therefore shows that the node has kept too
//! much log for other members.

use std::sync::Arc;

use quorate_storage::directory::FreeSpace;
use quorate_storage::log::Log;

use crate::core::Options;
use crate::health::Space;
use crate::sim::state::SNAPSHOT_BYTES;

/// The state, its snapshot, and one more in transit.
const STATE_BYTES: u64 = 3 * SNAPSHOT_BYTES as u64;

/// Returns the free space of a disk of `size` bytes that has the `log`.
pub(crate) fn of_disk(size: u64, log: &Log, options: &Options) -> Space {
    let log = log.clone();
    let measure = move || {
        Ok(FreeSpace {
            bytes: size.saturating_sub(log.disk_bytes() + STATE_BYTES),
            size,
            files: u64::MAX,
        })
    };
    Space::new(options.space, Arc::new(measure))
}
