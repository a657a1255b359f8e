//! Step of an index flush that writes the transfer ids to their table, as sorted rows.

use std::sync::atomic::Ordering;

use quorate_machine::{Fault, since};

use super::id_files::{SortedIds, common_len, files_max};
use super::sink::Sink;
use super::sort_space::SortSpace;
use crate::state::core::Core;
use crate::state::db::layout::{ID_KEY_MAX, IdKey, position};
use crate::state::db::table_checksum::TableChecksum;
use crate::state::db::{BloomLayout, Table};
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

/// Writes one row for each transfer: its id as the key, and its journal position as the value.
/// Returns the checksum of these rows.
pub fn write_ids(
    core: &Core,
    transfer_index: &TransferIndex,
    large: bool,
    space: &mut SortSpace,
) -> Result<TableChecksum, Fault> {
    let mut tally = TableChecksum::default();
    if transfer_index.len() == 0 {
        return Ok(tally);
    }
    let seed = core.read()?.seed;
    let items = sorted(transfer_index, space);
    let key = |item: &Item| IdKey::new(transfer_index.id(slot_of(item)));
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
        if large {
            let (first, last) = (key(&items[start]), key(&items[end - 1]));
            sink.begin_file(bloom_layout(core, &first, &last)?);
        }
        for some in items[start..end].chunks(GATHERED) {
            let slots = some.iter().map(slot_of);
            rows.clear();
            rows.extend(slots.map(|slot| (transfer_index.id(slot), transfer_index.position(slot))));
            // The texts of the ids are in another place than their slots.
            let edges = rows.iter().flat_map(|(id, _)| [id.first(), id.last()]);
            std::hint::black_box(edges.flatten().fold(0, |seen, byte| seen ^ *byte));
            for &(id, at) in &rows {
                let value = position(at);
                with_key(id, |key| {
                    tally.add(seed.row(key, &value));
                    sink.put(key, &value)
                })?;
            }
        }
        start = end;
    }
    sink.end()?;
    Ok(tally)
}

/// Returns the layout for a file with the ids from `first` to `last`.
///
/// Once the filter in memory is given up, each random id is looked up in the files of all recent
/// index flushes. Only a file that spans older ids is merged later. The whole filter of any other
/// file would take memory for ever.
fn bloom_layout(core: &Core, first: &IdKey, last: &IdKey) -> Result<BloomLayout, Fault> {
    let is_given_up = !core.read()?.filter.complete;
    if is_given_up
        && core.cluster_version.load(Ordering::Acquire) >= since::WHOLE_BLOOM_FILTERS
        && core
            .db
            .has_row_between(Table::Ids, first.as_bytes(), last.as_bytes())?
    {
        return Ok(BloomLayout::Whole);
    }
    Ok(BloomLayout::Partitioned)
}

/// Calls `read` with the bytes of the [`IdKey`] of `id`. Most ids need no copy for this.
#[inline]
fn with_key<T>(id: &[u8], read: impl FnOnce(&[u8]) -> T) -> T {
    if id.len() <= ID_KEY_MAX {
        read(id)
    } else {
        read(IdKey::new(id).as_bytes())
    }
}

#[inline]
fn slot_of(item: &Item) -> u32 {
    u32::try_from(item[1] & u64::from(u32::MAX)).expect("32 bits are left")
}

/// Returns all transfers, sorted by the keys of their ids.
fn sorted<'a>(transfer_index: &TransferIndex, space: &'a mut SortSpace) -> &'a [Item] {
    let items = space.items(transfer_index.len());
    for (slot, item) in (0..).zip(items.iter_mut()) {
        *item = [0, slot];
    }
    sort_from(transfer_index, items, 0);
    items
}

/// Sorts `items`, whose keys begin with the same `depth` bytes. Items with equal parts get another
/// round. They are then in the order of their slots, so ascending ids are already sorted.
fn sort_from(transfer_index: &TransferIndex, items: &mut [Item], depth: usize) {
    let depth = depth + shared_len(transfer_index, items, depth);
    for item in items.iter_mut() {
        let slot = slot_of(item);
        let pack = |key: &[u8]| packed(key.get(depth..).unwrap_or_default(), slot);
        *item = with_key(transfer_index.id(slot), pack);
    }
    items.sort_unstable_by_key(|&[high, low]| u128::from(high) << 64 | u128::from(low));
    if depth + PART_LEN > ID_KEY_MAX {
        return;
    }
    for equal in items.chunk_by_mut(|a, b| a[0] == b[0] && a[1] >> 32 == b[1] >> 32) {
        if equal.len() > 1 {
            sort_from(transfer_index, equal, depth + PART_LEN);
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
fn shared_len(transfer_index: &TransferIndex, items: &[Item], depth: usize) -> usize {
    let mut rests = items.iter().map(|item| {
        let id = transfer_index.id(slot_of(item));
        // The key of a long id has only its first 8 bytes. The hash after them is not worth it.
        let known = if id.len() > ID_KEY_MAX { &id[..8] } else { id };
        known.get(depth..).unwrap_or_default()
    });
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
