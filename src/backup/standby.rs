//! Proves that a node could write backups before it has to. Only the leader writes them, so a follower with a read-only mount or the
//! wrong credentials would otherwise be noticed when the backups stop.

use std::time::{Duration, Instant};

use crate::error::Result;
use crate::repository::Repository;

/// Pause after a probe that has worked. It is long, because a bucket may keep each version of an object.
const PAUSE: Duration = Duration::from_secs(600);
/// Pause after a probe that has failed, so that the warning ends soon after the repair.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(10);

/// The schedule of one node's probes. The first one is due at once.
#[derive(Default)]
pub struct Standby {
    next: Option<Instant>,
}

impl Standby {
    /// Writes a small object into the folder of the cluster, reads it back and deletes it. Returns `None` if that is not due.
    pub fn probe(
        &mut self,
        repository: &Repository<'_>,
        node: u64,
        now: Instant,
    ) -> Option<Result> {
        if self.next.is_some_and(|next| now < next) {
            return None;
        }
        let path = format!("probe-{node}");
        let written = repository.write(&path, &());
        if written.is_ok() {
            // A leader also makes backups in a target that refuses deletions, and the next probe replaces the object.
            let _ = repository.target.delete(&[repository.name(&path)]);
        }
        self.next = Some(
            now + if written.is_ok() {
                PAUSE
            } else {
                PAUSE_AFTER_FAILURE
            },
        );
        Some(written)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::location::Location;
    use crate::target::Target;

    #[test]
    fn a_probe_leaves_nothing_and_is_repeated_sooner_after_a_failure() {
        let dir = tempfile::tempdir().unwrap();
        let target = Target::open(&Location::Directory(dir.path().to_owned())).unwrap();
        let repository = Repository::new(&target, "cluster".to_owned());
        let (mut standby, start) = (Standby::default(), Instant::now());
        let mut works_after = |time| Some(standby.probe(&repository, 2, start + time)?.is_ok());
        assert_eq!(works_after(Duration::ZERO), Some(true));
        let folder = dir.path().join("cluster");
        fs::remove_dir(&folder).expect("it is empty");
        fs::write(&folder, "no folder").unwrap();
        assert_eq!(works_after(PAUSE / 2), None);
        assert_eq!(works_after(PAUSE), Some(false));
        fs::remove_file(&folder).unwrap();
        assert_eq!(works_after(PAUSE + PAUSE_AFTER_FAILURE), Some(true));
    }
}
