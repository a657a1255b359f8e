//! Marks are digests of this node's state at certain log indexes. To compare their states, two nodes need marks at the same
//! index.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_storage::state::Applied;

/// A fine mark is recorded at each log index that is a multiple of this number. The newest [`KEPT`] fine marks are kept.
const FINE: u64 = 256;

/// A coarse mark is recorded at each log index that is a multiple of this number. The newest [`KEPT`] coarse marks are kept. They
/// reach far back, so that a node that lags far behind still has a mark in common with the others.
const COARSE: u64 = 64 * FINE;

const KEPT: usize = 64;

/// A log index, and the digest of all entries up to that index.
pub type Mark = (u64, [u8; 32]);

/// The marks of this node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    kept: Arc<Mutex<Kept>>,
}

impl Marks {
    /// Records a mark for the state that `applied` describes.
    pub fn note(&self, applied: &Applied) {
        let Some(last) = applied.log_id else { return };
        let mark = (last.index, applied.digest);
        let kept = &mut *self.kept.lock();
        kept.last = Some(mark);
        for (marks, every) in [(&mut kept.fine, FINE), (&mut kept.coarse, COARSE)] {
            if last.index.is_multiple_of(every) {
                marks.push_back(mark);
            }
            while marks.len() > KEPT {
                marks.pop_front();
            }
        }
    }

    /// Returns whether a mark is due at `index`. The mark must then be recorded before later entries are applied.
    pub fn is_due(index: u64) -> bool {
        index.is_multiple_of(FINE)
    }

    /// Deletes all marks. This is necessary when another state replaces the one that they describe.
    pub fn clear(&self) {
        *self.kept.lock() = Kept::default();
    }

    /// Returns all marks in the order of their indexes, to be compared with the marks of other nodes.
    pub fn all(&self) -> Vec<Mark> {
        let kept = self.kept.lock();
        let marks = kept.coarse.iter().chain(&kept.fine).chain(&kept.last);
        let marks: BTreeSet<Mark> = marks.copied().collect();
        marks.into_iter().collect()
    }
}

#[derive(Debug, Default)]
struct Kept {
    /// Mark at the last applied entry, whatever its index. While nothing is written, all nodes have applied the same last entry,
    /// so they can compare this mark.
    last: Option<Mark>,
    fine: VecDeque<Mark>,
    coarse: VecDeque<Mark>,
}

#[cfg(test)]
mod tests {
    use quorate_storage::LogId;

    use super::*;

    fn applied(index: u64) -> Applied {
        let term_and_node = 1;
        Applied {
            log_id: Some(LogId {
                term: term_and_node,
                node: term_and_node,
                index,
            }),
            digest: [u8::try_from(index % 251).unwrap(); 32],
            ..Applied::default()
        }
    }

    #[test]
    fn the_newest_marks_are_kept_and_some_that_reach_far_back() {
        let marks = Marks::default();
        marks.note(&Applied::default());
        assert_eq!(marks.all(), []);
        let end = 3 * COARSE + 10;
        for index in 1..=end {
            marks.note(&applied(index));
        }
        let all = marks.all();
        let indexes: Vec<u64> = all.iter().map(|(index, _)| *index).collect();
        assert!(indexes.is_sorted(), "{indexes:?}");
        assert_eq!(indexes.last(), Some(&end), "the newest, whatever it is");
        assert!(indexes.contains(&COARSE) && indexes.contains(&(3 * COARSE - FINE)));
        assert!(indexes.len() <= 2 * KEPT + 1);
        let digest = |index: u64| [u8::try_from(index % 251).unwrap(); 32];
        assert!(all.iter().all(|(index, kept)| *kept == digest(*index)));
        marks.clear();
        assert_eq!(marks.all(), []);
    }
}
