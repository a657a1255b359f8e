//! Numbers of keys in ranges that readers have counted. A count belongs to one revision, so it never
//! becomes wrong, and writes need not update it.

use quorate_machine::{KEY_LEN_MAX, KeyRange};

use super::cache::BoundedCache;
use crate::state::db::table_checksum::Seed;

/// Approximate memory for all counts, in bytes.
const BYTES_MAX: usize = 4 << 20;
/// Approximate memory that a count takes in addition to its name, in bytes.
const COUNT_BYTES: usize = 64;

/// The number of keys that a range has at one revision.
#[derive(Clone, Copy, Debug)]
pub struct KeyCount {
    pub keys: u64,
    pub revision: u64,
    /// A log index after which the journal has the changes of all later revisions.
    pub after: u64,
}

/// The counts that were used last.
#[derive(Debug)]
pub struct KeyCounts(BoundedCache<KeyCount>);

impl KeyCounts {
    pub fn new(seed: Seed) -> KeyCounts {
        KeyCounts(BoundedCache::new(seed, BYTES_MAX, |name, _| {
            name.len() + COUNT_BYTES
        }))
    }

    /// Returns a count of `range` at `revision`, or else at an earlier one.
    pub fn get(&mut self, range: &KeyRange, revision: u64) -> Option<KeyCount> {
        let name = name_of(range);
        let exact = self.0.get(&format!("{name}@{revision}"));
        exact.or_else(|| {
            self.0
                .get(&name)
                .filter(|newest| newest.revision <= revision)
        })
    }

    /// Remembers a count of `range`.
    pub fn set(&mut self, range: &KeyRange, count: KeyCount) {
        let name = name_of(range);
        self.0.set(&format!("{name}@{}", count.revision), count);
        let newest = self.0.peek(&name);
        if newest
            .is_none_or(|newest| (newest.revision, newest.after) < (count.revision, count.after))
        {
            self.0.set(&name, count);
        }
    }
}

/// Returns the name under which the cache has the newest count of `range`.
fn name_of(range: &KeyRange) -> String {
    // Further bytes do not change the order of a bound and any key.
    let text = |bound: &[u8]| hex::encode(&bound[..bound.len().min(KEY_LEN_MAX + 1)]);
    format!("{}-{}", text(&range.from), text(&range.to))
}
