//! What a node knows about wipes. [`crate::maintenance::wipe`] writes these facts, so that no report or status waits for the disk.

use crate::core::Warning;
use crate::store::Snapshots;

#[derive(Clone, Debug, Default)]
pub struct WipeFacts {
    /// Log index of the newest erasure that this node has applied, or 0.
    pub erased: u64,
    /// The files of this node lack the values that were erased up to this log index.
    pub clean: u64,
    /// The number of snapshots that this node had installed before it read `clean`.
    pub installed: u64,
    /// Set while a wipe waits for the purge of the log up to this index.
    pub purge_upto: Option<u64>,
    /// On the leader: the wipes that are overdue.
    pub late: Vec<Warning>,
}

impl WipeFacts {
    /// Returns the log index up to which this node is clean now. The snapshot of another node can bring erased values back.
    pub fn clean_index(&self, snapshots: &Snapshots) -> u64 {
        let is_receiving = snapshots.transfers().received().is_some();
        if is_receiving || snapshots.counters().installed.get() != self.installed {
            return 0;
        }
        self.clean
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::snapshot::SnapshotManifest;
    use quorate_storage::testing::log_id;

    use super::*;

    #[tokio::test]
    async fn a_node_is_not_clean_from_the_first_byte_of_a_snapshot_on() {
        let dir = tempfile::tempdir().unwrap();
        let snapshots = Snapshots::open(dir.path().join("snapshots"), None, None).unwrap();
        let facts = WipeFacts {
            clean: 7,
            ..WipeFacts::default()
        };
        let manifest = SnapshotManifest {
            cluster: None,
            applied: Default::default(),
            files: Vec::new(),
        };
        let receiving = snapshots
            .transfers()
            .receive(log_id(1, 1).vote(), &manifest)
            .await;
        assert_eq!(facts.clean_index(&snapshots), 0);
        drop(receiving);
        assert_eq!(facts.clean_index(&snapshots), 7);
        snapshots.counters().installed.inc();
        assert_eq!(facts.clean_index(&snapshots), 0);
    }
}
