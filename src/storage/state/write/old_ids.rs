//! Reads the older transfers that a log entry names before the state is locked, so that no reader waits for the disk.

use hashbrown::HashTable;
use quorate_machine::notes::ByPosition;
use quorate_machine::row_write::{RowKey, RowValue};
use quorate_machine::{DecodedEntry, Fault, Position, TransferStub};

use crate::state::core::Core;
use crate::state::id_lookup::IdLookup;
use crate::state::memory::overlay::Overlay;
use crate::state::stubs::StubReader;

/// The results of the look-ups for one entry.
#[derive(Debug, Default)]
pub struct OldIds<'a> {
    /// The ids that have passed the filter, each with the position of the older transfer that has it.
    found: HashTable<(u64, &'a str, Option<Position>)>,
    /// These older transfers, and the archived ones that steps refer to, sorted by position.
    stubs: Vec<(Position, TransferStub)>,
    /// The notes of the transfers with these ids, with which a repetition is compared. A note never changes.
    notes: Vec<(RowKey, Option<RowValue>)>,
}

impl<'a> OldIds<'a> {
    /// Looks up the ids of `entry`, which must be applied next.
    pub fn look_up(core: &Core, entry: &DecodedEntry<'a>) -> Result<OldIds<'a>, Fault> {
        let (mut passed, mut lookup) = (Vec::new(), IdLookup::default());
        let mut earlier = Vec::new();
        let live = core.read()?;
        if live.indexed_ids == 0 {
            return Ok(OldIds::default());
        }
        entry.transfers(|new| {
            passed.push((live.seed.hash(new.id.as_bytes()), new.id));
            // The page of an open hold has all that a step needs.
            earlier.extend(new.step.of().filter(|of| !live.holds.open.contains(*of)));
        });
        // The cache misses of the filter overlap only in a short loop.
        passed.retain(|(hash, id)| live.filter.may_contain(*hash, id));
        // A running index flush can move a recent transfer to the table after the look-up, so its absence there proves nothing.
        passed.retain(|(hash, id)| live.find_recent(*hash, id).is_none());
        for (place, (_, id)) in passed.iter().enumerate() {
            lookup.add(&live.filter, id, place);
        }
        drop(live);
        earlier.retain(|of| of.index <= core.floor());
        let mut found = HashTable::with_capacity(passed.len());
        if !passed.is_empty() {
            let mut positions = vec![None; passed.len()];
            lookup.run(core, &mut positions)?;
            core.counters.passed_ids.add(passed.len() as u64);
            for ((hash, id), at) in passed.into_iter().zip(positions) {
                found.insert_unique(hash, (hash, id, at), |(hash, ..)| *hash);
                earlier.extend(at);
            }
        }
        // In the order of their positions, each row is read once.
        earlier.sort_unstable();
        earlier.dedup();
        let (mut reader, mut stubs) = (StubReader::default(), Vec::with_capacity(earlier.len()));
        for at in earlier {
            stubs.extend(reader.find(core, at)?.map(|stub| (at, stub)));
        }
        let mut notes = Vec::new();
        if !found.is_empty() {
            notes = read_notes(core, found.iter().filter_map(|(.., at)| *at).collect())?;
            core.point("apply:looked-up")?;
        }
        Ok(OldIds {
            found,
            stubs,
            notes,
        })
    }

    /// Moves the notes to `overlay`, where the commands find them.
    pub fn keep_notes(&mut self, overlay: &mut Overlay) -> Result<(), Fault> {
        for (key, stored) in self.notes.drain(..) {
            overlay.keep_row(key, |_| Ok(stored))?;
        }
        Ok(())
    }

    /// Returns the result for `id`, which has this `hash`, if it was looked up.
    pub fn get(&self, hash: u64, id: &str) -> Option<Option<Position>> {
        let found = self.found.find(hash, |(_, other, _)| *other == id);
        found.map(|(.., at)| *at)
    }

    /// Returns the transfer at `at`, if it was read.
    pub fn stub(&self, at: Position) -> Option<&TransferStub> {
        let place = self.stubs.binary_search_by_key(&at, |(own, _)| *own);
        place.ok().map(|place| &self.stubs[place].1)
    }
}

/// Returns the key and the stored value of the note of each transfer at `positions`.
fn read_notes(
    core: &Core,
    mut positions: Vec<Position>,
) -> Result<Vec<(RowKey, Option<RowValue>)>, Fault> {
    positions.sort_unstable();
    let key_of = |at| RowKey::new(&ByPosition::Notes.key(at));
    core.stored_auxiliary_rows(positions.into_iter().map(key_of).collect())
}
