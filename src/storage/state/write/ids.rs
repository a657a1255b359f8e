//! Step of an index flush that writes the transfer ids to their table, as sorted rows.

use quorate_machine::Fault;

use super::id_files::{SortedIds, common_len, files_max};
use super::sink::Sink;
use super::sort_space::SortSpace;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::position;
use crate::state::db::old_data::id_keys::{DIGEST_PREFIX_LEN, IdKey, IdKeyRule};
use crate::state::db::table_checksum::TableChecksum;
use crate::state::memory::transfer_index::TransferIndex;

#[cfg(test)]
mod tests;

/// Number of rows that are read from memory before they are written together. Rows that follow each
/// other in key order are far apart in memory, so each read is a cache miss. The processor can
/// handle several misses at the same time, but only if there is no other work between the reads.
const GATHERED: usize = 64;

/// Number of the bytes of a key that one round of the sort compares.
const PART_LEN: usize = 12;

/// A transfer in the sort: [`PART_LEN`] bytes of its key, and then its slot number. Integers are
/// compared much faster than keys that are spread over the memory.
type Item = [u64; 2];

/// The keys of the transfers of an index flush.
#[derive(Clone, Copy)]
pub struct RecentKeys<'a> {
    pub transfers: &'a TransferIndex,
    pub rule: IdKeyRule,
}

impl<'a> RecentKeys<'a> {
    #[inline]
    pub fn key(self, slot: u32) -> IdKey<'a> {
        self.rule
            .key(self.transfers.id(slot), || self.transfers.position(slot))
    }

    /// Returns the beginning of a key, as far as it needs no hash.
    #[inline]
    fn prefix(self, slot: u32) -> &'a [u8] {
        let id = self.transfers.id(slot);
        if self.rule.has_digest(id, || self.transfers.position(slot)) {
            &id[..DIGEST_PREFIX_LEN]
        } else {
            id
        }
    }
}

/// Writes one row for each transfer: its id as the key, and its journal position as the value.
/// Returns the checksum of these rows.
pub fn write_ids(
    core: &Core,
    keys: RecentKeys<'_>,
    large: bool,
    space: &mut SortSpace,
) -> Result<TableChecksum, Fault> {
    let (transfer_index, mut tally) = (keys.transfers, TableChecksum::default());
    if transfer_index.len() == 0 {
        return Ok(tally);
    }
    let seed = core.read()?.seed;
    let items = sorted(keys, space);
    let key = |item: &Item| keys.key(slot_of(item));
    let mut ends = Vec::new();
    if large {
        let files = core.db.live()?.into_iter();
        let files = files.filter(|file| file.table == Table::Ids);
        let lasts = Vec::from_iter(files.map(|file| file.last));
        let ids = SortedIds {
            items,
            slot: slot_of,
            key,
        };
        let max = files_max(items.len(), core.tuning.ingest_transfers_min);
        ends = ids.cuts(&lasts, max);
    }
    ends.push(items.len());
    let mut sink = Sink::new(core, Table::Ids, "ids", large);
    let (mut rows, mut start) = (Vec::with_capacity(GATHERED), 0);
    for end in ends {
        sink.begin_file();
        for some in items[start..end].chunks(GATHERED) {
            let slots = some.iter().map(slot_of);
            rows.clear();
            rows.extend(slots.map(|slot| (transfer_index.id(slot), transfer_index.position(slot))));
            // The texts of the ids are in another place than their slots.
            let edges = rows.iter().flat_map(|(id, _)| [id.first(), id.last()]);
            std::hint::black_box(edges.flatten().fold(0, |seen, byte| seen ^ *byte));
            for &(id, at) in &rows {
                let (key, value) = (keys.rule.key(id, || at), position(at));
                tally.add(seed.row(key.as_bytes(), &value));
                sink.put(key.as_bytes(), &value)?;
            }
        }
        start = end;
    }
    sink.end()?;
    Ok(tally)
}

#[inline]
fn slot_of(item: &Item) -> u32 {
    u32::try_from(item[1] & u64::from(u32::MAX)).expect("32 bits are left")
}

/// Returns all transfers, sorted by the keys of their ids.
fn sorted<'a>(keys: RecentKeys<'_>, space: &'a mut SortSpace) -> &'a [Item] {
    let items = space.items(keys.transfers.len());
    for (slot, item) in (0..).zip(items.iter_mut()) {
        *item = [0, slot];
    }
    sort_from(keys, items, 0);
    items
}

/// Sorts `items`, whose keys begin with the same `depth` bytes. Items with equal parts get another
/// round. They are then in the order of their slots, so ascending ids are already sorted.
fn sort_from(keys: RecentKeys<'_>, items: &mut [Item], depth: usize) {
    let depth = depth + shared_len(keys, items, depth);
    for item in items.iter_mut() {
        let slot = slot_of(item);
        *item = packed(
            keys.key(slot).as_bytes().get(depth..).unwrap_or_default(),
            slot,
        );
    }
    items.sort_unstable_by_key(|&[high, low]| u128::from(high) << 64 | u128::from(low));
    // Only equal keys get this far, because the length of an id fits into a byte.
    if depth > usize::from(u8::MAX) {
        return;
    }
    for equal in items.chunk_by_mut(|a, b| a[0] == b[0] && a[1] >> 32 == b[1] >> 32) {
        if equal.len() > 1 {
            sort_from(keys, equal, depth + PART_LEN);
        }
    }
}

/// Returns the item with the first bytes of `rest`. Zeros fill a short part, so a key comes before
/// all longer keys that begin with it.
#[inline]
fn packed(rest: &[u8], slot: u32) -> Item {
    let mut bytes = [0; 16];
    match rest.first_chunk::<PART_LEN>() {
        Some(part) => bytes[..PART_LEN].copy_from_slice(part),
        None => bytes[..rest.len()].copy_from_slice(rest),
    }
    let (words, _) = bytes.as_chunks::<8>();
    let [high, low] = [words[0], words[1]].map(u64::from_be_bytes);
    [high, low | u64::from(slot)]
}

/// Returns a number of bytes after `depth` that are the same in the keys of all `items`.
fn shared_len(keys: RecentKeys<'_>, items: &[Item], depth: usize) -> usize {
    let prefixes = items.iter().map(|item| keys.prefix(slot_of(item)));
    let mut rests = prefixes.map(|prefix| prefix.get(depth..).unwrap_or_default());
    let mut shared = rests.next().unwrap_or_default();
    while !shared.is_empty()
        && let Some(rest) = rests.next()
    {
        if !rest.starts_with(shared) {
            shared = &shared[..common_len(shared, rest)];
        }
    }
    shared.len()
}
