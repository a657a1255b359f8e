//! The promise of a voter: the time after a message of a leader during which it votes for no other
//! node. Nodes can have different settings, so a leader never infers this time from its own.
//!
//! Each response to an append states the promise, and the leader counts the response for lease
//! reads only within that time. A promise thus belongs to the process that made it, whatever
//! restarts or changes of the membership follow.
//!
//! A voter can restart with a shorter time. It therefore saves a promise before it states it, and
//! the [vote gate](crate::health::vote_gate) of the next process outlasts the saved one.

use std::sync::Weak;
use std::time::Duration;

use quorate_storage::identity::DataDir;

use crate::core::blocking;
use crate::health::Gate;

/// The longest lease that the setting `election_max` allows.
const LEASE_MAX: Duration = Duration::from_secs(120);

/// The promises of a node at its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promises {
    /// The longest promise of an earlier process that may still be running.
    pub earlier: Duration,
    /// The promise that this process may state.
    pub own: Duration,
}

impl Promises {
    /// Reads the saved promise, and raises it to `lease`. Blocking. A failure of the disk does not
    /// keep the node from starting: the node then waits longer, or promises less.
    pub fn begin(dir: &DataDir, lease: Duration) -> Promises {
        let (saved, earlier) = match dir.promise() {
            Ok(saved) => (saved, saved),
            Err(why) => {
                tracing::warn!("cannot read the file promise, so the longest is assumed: {why}");
                (Duration::ZERO, LEASE_MAX)
            }
        };
        let mut own = lease;
        // The saved time must not fall yet. If this process ends soon, the next one must still outlast the earlier promise.
        if lease > saved
            && let Err(error) = dir.save_promise(lease.max(earlier))
        {
            tracing::warn!("cannot save the file promise, so lease reads may be slower: {error}");
            // The next process would not know of a longer promise, and could vote while a leader still relies on it.
            own = saved;
        }
        Promises { earlier, own }
    }

    /// Lowers the saved promise once `gate` has outlasted it, so that the next start waits less.
    /// The reference is weak, because the directory must be released once its node has ended.
    pub async fn forget_earlier(self, dir: Weak<DataDir>, gate: Gate) {
        gate.opened().await;
        if let Some(dir) = dir.upgrade()
            && let Err(error) = blocking::io(move || dir.save_promise(self.own)).await
        {
            tracing::warn!("cannot save the file promise: {error}");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_node_promises_only_what_it_has_saved_and_assumes_the_most_after_damage() {
        let root = tempfile::tempdir().unwrap();
        let dir = DataDir::open(root.path(), 1).unwrap();
        let begin = |seconds| {
            let Promises { earlier, own } = Promises::begin(&dir, Duration::from_secs(seconds));
            (earlier.as_secs(), own.as_secs())
        };
        assert_eq!([4, 1, 2].map(begin), [(0, 4), (4, 1), (4, 2)]);
        // A folder in the place of the temporary file makes the write fail.
        fs::create_dir(root.path().join("promise.new")).unwrap();
        assert_eq!(begin(9), (4, 4));
        fs::write(root.path().join("promise"), "damaged").unwrap();
        assert_eq!(begin(1), (120, 0));
        fs::remove_dir(root.path().join("promise.new")).unwrap();
        assert_eq!([1, 1].map(begin), [(120, 1), (120, 1)]);
    }
}
