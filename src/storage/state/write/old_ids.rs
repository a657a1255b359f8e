//! Looks up the ids of a log entry in the table before the state is locked, so that no reader waits for the disk.

use hashbrown::HashTable;
use quorate_machine::{DecodedEntry, Fault, Position};

use crate::state::core::Core;
use crate::state::id_lookup::IdLookup;

/// The ids of an entry that have passed the filter, each with the position of the older transfer that has it.
#[derive(Debug, Default)]
pub struct OldIds<'a> {
    found: HashTable<(u64, &'a str, Option<Position>)>,
}

impl<'a> OldIds<'a> {
    /// Looks up the ids of `entry`, which must be applied next.
    pub fn look_up(core: &Core, entry: &DecodedEntry<'a>) -> Result<OldIds<'a>, Fault> {
        let (mut passed, mut lookup) = (Vec::new(), IdLookup::default());
        let live = core.read()?;
        if live.indexed_ids == 0 {
            return Ok(OldIds::default());
        }
        entry.transfer_ids(|id| passed.push((live.seed.hash(id.as_bytes()), id)));
        // The cache misses of the filter overlap only in a short loop.
        passed.retain(|(hash, id)| live.filter.may_contain(*hash, id));
        // A running index flush can move a recent transfer to the table after the look-up, so its absence there proves nothing.
        passed.retain(|(hash, id)| live.find_recent(*hash, id).is_none());
        for (place, (_, id)) in passed.iter().enumerate() {
            lookup.add(&live.filter, id, place);
        }
        drop(live);
        let mut found = HashTable::with_capacity(passed.len());
        if !passed.is_empty() {
            let mut positions = vec![None; passed.len()];
            lookup.run(core, &mut positions)?;
            core.counters.passed_ids.add(passed.len() as u64);
            for ((hash, id), at) in passed.into_iter().zip(positions) {
                found.insert_unique(hash, (hash, id, at), |(hash, ..)| *hash);
            }
            core.point("apply:looked-up")?;
        }
        Ok(OldIds { found })
    }

    /// Returns the result for `id`, which has this `hash`, if it was looked up.
    pub fn get(&self, hash: u64, id: &str) -> Option<Option<Position>> {
        let found = self.found.find(hash, |(_, other, _)| *other == id);
        found.map(|(.., at)| *at)
    }
}
