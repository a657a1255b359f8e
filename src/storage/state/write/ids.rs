//! Step of an index flush that writes the transfer ids to their table, as sorted rows.

use quorate_machine::Fault;

use super::sink::Sink;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::{IdKey, position};
use crate::state::db::table_checksum::TableChecksum;
use crate::state::memory::transfer_index::TransferIndex;

/// Number of rows that are read from memory before they are written together. Rows that follow each other in key order are far
/// apart in memory, so each read is a cache miss. The processor can handle several misses at the same time, but only if there is
/// no other work between the reads.
const GATHERED: usize = 64;

/// Writes one row for each transfer: its id as the key, and its journal position as the value. Returns the checksum of these
/// rows.
pub fn write_ids(
    core: &Core,
    transfer_index: &TransferIndex,
    large: bool,
) -> Result<TableChecksum, Fault> {
    let mut tally = TableChecksum::default();
    if transfer_index.len() == 0 {
        return Ok(tally);
    }
    let seed = core.read()?.seed;
    let mut sink = Sink::new(core, Table::Ids, "ids", large);
    let mut rows = Vec::with_capacity(GATHERED);
    for numbers in slots_by_key(transfer_index).chunks(GATHERED) {
        rows.clear();
        rows.extend(numbers.iter().map(|&number| {
            (
                key_of(transfer_index, number),
                transfer_index.position(number),
            )
        }));
        for (key, at) in &rows {
            let (key, value) = (key.as_bytes(), position(*at));
            tally.add(seed.row(key, &value));
            sink.put(key, &value)?;
        }
    }
    sink.end()?;
    Ok(tally)
}

fn key_of(transfer_index: &TransferIndex, number: u32) -> IdKey {
    IdKey::new(transfer_index.id(number))
}

/// Returns the slot numbers of all transfers, sorted by the keys of their ids ([`IdKey`]). For speed, this function first sorts
/// integers. Each integer consists of the 12 bytes that follow the common prefix of all ids, and the slot number. The few slots
/// with the same 12 bytes are then sorted by their whole keys.
fn slots_by_key(transfer_index: &TransferIndex) -> Vec<u32> {
    let skip = common_prefix(transfer_index);
    let mut packed: Vec<u128> = (0u32..)
        .zip(transfer_index.ids())
        .map(|(number, (id, _))| {
            let mut bytes = [0; 16];
            // The key of an id with more than 40 bytes contains only the first 8 bytes of the id. The rest of the key is a hash.
            // Without computing the hash, only these 8 bytes can be compared.
            let part = if id.len() > 40 {
                &id[skip.min(8)..8]
            } else {
                &id[skip..]
            };
            let len = part.len().min(12);
            bytes[..len].copy_from_slice(&part[..len]);
            u128::from_be_bytes(bytes) | u128::from(number)
        })
        .collect();
    packed.sort_unstable();
    let mut slots: Vec<u32> = packed.iter().map(|packed| low(*packed)).collect();
    let mut start = 0;
    for run in packed.chunk_by(|a, b| a >> 32 == b >> 32) {
        let end = start + run.len();
        if run.len() > 1 {
            slots[start..end]
                .sort_by_cached_key(|&slot| key_of(transfer_index, slot).as_bytes().to_vec());
        }
        start = end;
    }
    slots
}

/// Returns the last 32 bits of a number.
pub fn low(packed: u128) -> u32 {
    u32::try_from(packed & u128::from(u32::MAX)).expect("32 bits are left")
}

/// Returns the length of the common prefix of all ids, in bytes. If an id has more than 40 bytes, the result is at most 8,
/// because the key of such an id contains only its first 8 bytes.
fn common_prefix(transfer_index: &TransferIndex) -> usize {
    let mut ids = transfer_index.ids().map(|(id, _)| id);
    let first = ids.next().unwrap_or_default();
    let mut common = first.len();
    let mut has_long = first.len() > 40;
    for id in ids {
        has_long |= id.len() > 40;
        common = id
            .iter()
            .zip(&first[..common])
            .take_while(|(a, b)| a == b)
            .count();
    }
    if has_long { common.min(8) } else { common }
}
