//! Finds transfers by their ids in [`Table::Ids`], for the state machine and for readers.

use std::panic::resume_unwind;
use std::time::Instant;

use quorate_machine::{Fault, Position};

use super::core::Core;
use super::db::layout::parse_position;
use super::db::old_data::id_keys::IdKey;
use super::db::{Table, wait_for_disk};
use super::memory::filter::Filter;
use super::stubs::StubReader;

/// Fewer keys are read one by one, which needs no change of thread while the blocks are cached. More are read together and in
/// order, which costs far less for each.
const TOGETHER_MIN: usize = 32;
/// Minimum number of keys for a search of their range. If the ids ascend, it shows that all of them are new. With random ids, it reads
/// a block of each sorted run in vain.
const RANGE_MIN: usize = 256;
/// Maximum number of threads that wait for the disk in one look-up.
const THREADS_MAX: usize = 8;

/// A key to read.
struct WantedKey<'a> {
    key: IdKey<'a>,
    id: &'a str,
    /// The place of the result.
    place: usize,
}

/// The look-up of several ids.
#[derive(Default)]
pub struct IdLookup<'a> {
    keys: Vec<WantedKey<'a>>,
}

impl<'a> IdLookup<'a> {
    /// Adds an id that has passed `filter`. Its position will go to this `place`.
    pub fn add(&mut self, filter: &Filter, id: &'a str, place: usize) {
        let keys = filter.keys_of(id).map(|key| WantedKey { key, id, place });
        self.keys.extend(keys);
    }

    /// Sets the `positions` of the ids that the table has.
    pub fn run(mut self, core: &Core, positions: &mut [Option<Position>]) -> Result<(), Fault> {
        if self.keys.len() < TOGETHER_MIN {
            for WantedKey { key, id, place } in self.keys {
                positions[place] = positions[place].or(core.find_indexed(id, [key])?);
            }
            return Ok(());
        }
        self.keys
            .sort_unstable_by(|a, b| a.key.as_bytes().cmp(b.key.as_bytes()));
        if self.keys.len() >= RANGE_MIN
            && let [first, .., last] = &self.keys[..]
            && !core
                .db
                .has_row_between(Table::Ids, first.key.as_bytes(), last.key.as_bytes())?
        {
            return Ok(());
        }
        for (place, at) in wait_for_disk(|| read_all(core, &self.keys))? {
            positions[place] = Some(at);
        }
        Ok(())
    }
}

/// Reads the sorted `keys`. Only the time of the first ones shows whether their blocks come from the page cache or from the disk.
fn read_all(core: &Core, keys: &[WantedKey<'_>]) -> Result<Vec<(usize, Position)>, Fault> {
    let ((first, rest), start) = (keys.split_at(TOGETHER_MIN), Instant::now());
    let mut found = read(core, first)?;
    if start.elapsed() < core.tuning.slow_id_reads {
        found.extend(read(core, rest)?);
        return Ok(found);
    }
    // A disk serves several reads in the time of one.
    std::thread::scope(|scope| {
        let parts = rest.chunks(rest.len().div_ceil(THREADS_MAX).max(TOGETHER_MIN / 4));
        let spawn =
            |part| std::thread::Builder::new().spawn_scoped(scope, move || read(core, part));
        for (part, thread) in Vec::from_iter(parts.map(|part| (part, spawn(part)))) {
            found.extend(match thread {
                Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic))?,
                Err(_) => read(core, part)?,
            });
        }
        Ok(found)
    })
}

/// Returns the place and the position of each of the sorted `keys` that the table has.
fn read(core: &Core, keys: &[WantedKey<'_>]) -> Result<Vec<(usize, Position)>, Fault> {
    let sorted = keys.iter().map(|wanted| wanted.key.as_bytes());
    let mut found = Vec::new();
    for (wanted, row) in keys.iter().zip(core.db.get_sorted(Table::Ids, sorted)?) {
        if let Some(row) = row {
            found.push((
                wanted.place,
                core.indexed_position(wanted.id, &wanted.key, &row)?,
            ));
        }
    }
    Ok(found)
}

impl Core {
    /// Returns the journal position of the transfer `id`, if the table has one of its `keys`.
    pub fn find_indexed<'a>(
        &self,
        id: &str,
        keys: impl IntoIterator<Item = IdKey<'a>>,
    ) -> Result<Option<Position>, Fault> {
        for key in keys {
            if let Some(row) = self.db.get(Table::Ids, key.as_bytes())? {
                return self.indexed_position(id, &key, &row).map(Some);
            }
        }
        Ok(None)
    }

    /// Parses the journal position in `value`, the value of the row for transfer `id` in
    /// [`Table::Ids`]. If the row's key is a hash of the id, also checks that the journal record at
    /// this position has the same id, unless it is archived.
    fn indexed_position(&self, id: &str, key: &IdKey<'_>, value: &[u8]) -> Result<Position, Fault> {
        let damaged = |what: String| {
            self.db
                .damaged(Table::Ids, format_args!("row of {id:?} {what}"))
        };
        let at = parse_position(value).ok_or_else(|| damaged("is not a position".to_owned()))?;
        // Two long ids have the same key only if their BLAKE3 hashes are equal. In this practically impossible case, the node stops
        // instead of confusing the two transfers.
        if matches!(key, IdKey::Digest(_)) && !StubReader::default().read(self, at)?.may_be(id) {
            return Err(damaged(format!(
                "leads to record {at}, which has another id"
            )));
        }
        Ok(at)
    }
}
