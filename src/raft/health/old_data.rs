//! The members that still run a release before 0.1.7. They exist only beside data of such a release, and this node takes no part
//! in consensus with them. `members::old_data` finds them.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

/// Handle to the set of these members; clones share it.
#[derive(Clone, Debug, Default)]
pub struct Outdated(Arc<Mutex<BTreeSet<u64>>>);

impl Outdated {
    /// Records whether member `id` is outdated, and logs it once.
    pub fn set(&self, id: u64, is_outdated: bool) {
        if !is_outdated {
            self.0.lock().remove(&id);
        } else if self.0.lock().insert(id) {
            tracing::warn!(peer = id, "{}", remedy(id));
        }
    }

    pub fn clear(&self) {
        self.0.lock().clear();
    }

    /// Fails with the remedy if member `id` is outdated.
    pub fn check(&self, id: u64) -> Result<(), String> {
        if self.0.lock().contains(&id) {
            return Err(remedy(id));
        }
        Ok(())
    }

    /// Fails with the remedy if any member is outdated.
    pub fn check_all(&self) -> Result<(), String> {
        self.0.lock().first().map_or(Ok(()), |id| Err(remedy(*id)))
    }
}

/// The outdated node logs this text too, so it names that node by its id.
fn remedy(id: u64) -> String {
    format!(
        "node {id} runs a release before 0.1.7, which cannot work beside a later one than 0.1.7: stop all nodes and start them \
         with the new release, or upgrade them one by one to 0.1.7 first"
    )
}
