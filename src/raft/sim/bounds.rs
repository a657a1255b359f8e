//! Checks that each simulated node uses its disk within the bounds that the manual states.

use std::collections::BTreeMap;

use quorate_storage::log::LogOptions;

use crate::core::{DiskLevel, Options};
use crate::sim::node::Running;
use crate::sim::state::SNAPSHOT_BYTES;
use crate::store::StateStore;

/// The time between two checks of a node.
const CHECK_EVERY_MS: u64 = 100;
/// The time in which a node with working disks must make a snapshot and purge its log.
const PURGED_WITHIN_MS: u64 = 1_000;

/// Checks the use of the disks.
#[derive(Default)]
pub(crate) struct Bounds(BTreeMap<u64, Checked>);

/// The last check of a node.
struct Checked {
    at_ms: u64,
    /// When its log was last within the bound, or had an excuse.
    within_ms: u64,
}

impl Bounds {
    /// Gives node `id` its whole time again, because it is down or one of its disks is slow.
    pub(crate) fn excuse(&mut self, id: u64) {
        self.0.remove(&id);
    }

    /// Checks node `id`, whose log has these `settings`.
    ///
    /// # Errors
    /// If its disk is low, or its log stays above the bound.
    pub(crate) fn look(
        &mut self,
        id: u64,
        running: &Running,
        settings: LogOptions,
        now_ms: u64,
    ) -> Result<(), String> {
        let (at_ms, within_ms) = (now_ms, now_ms);
        let last = self.0.entry(id).or_insert(Checked { at_ms, within_ms });
        if now_ms < last.at_ms + CHECK_EVERY_MS {
            return Ok(());
        }
        last.at_ms = now_ms;
        let node = &running.handle.node;
        let bytes = node.log.disk_bytes();
        if node.health.space.room() != DiskLevel::Enough {
            return Err(format!(
                "node {id} refuses writes for lack of space, with a log of {bytes} bytes"
            ));
        }
        let applied = running.state.applied().log_id;
        let unapplied = node.log.bytes_from(applied.map_or(0, |id| id.index + 1));
        let bound = stated_bound(&node.context.options, settings) + unapplied;
        if bytes <= bound {
            last.within_ms = now_ms;
        } else if now_ms - last.within_ms > PURGED_WITHIN_MS {
            return Err(format!(
                "node {id} keeps a log of {bytes} bytes, although its bound is {bound}"
            ));
        }
        Ok(())
    }
}

/// Returns the bound in `docs/reference/operations.md`. It shares no code with the node, so that it can contradict it.
fn stated_bound(options: &Options, log: LogOptions) -> u64 {
    let for_members = SNAPSHOT_BYTES.max(options.queue_bytes_max) as u64;
    let regular = options.snapshots.log_bytes + options.snapshots.log_keep_bytes;
    regular + for_members + 3 * log.segment_bytes
}
