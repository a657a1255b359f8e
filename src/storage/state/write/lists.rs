//! Step of an index flush that writes the transfer lists to their table, as sorted rows.
//!
//! A transfer list consists of the journal positions of its transfers. The key of a row contains
//! the number of the transfer list and the first position. The value contains the following
//! positions.

use quorate_machine::{Fault, Position};

use super::sink::Sink;
use super::sort_space::SortSpace;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::{as_index, list_key, pair_list, push_list};
use crate::state::memory::transfer_index::TransferIndex;

#[cfg(test)]
mod tests;

/// The sort has two to this power of buckets. With more, the ends of the buckets would not stay in
/// the processor's cache.
const BUCKET_BITS: u32 = 14;
/// Number of slots whose positions [`Positions`] stores as one.
const STRETCH_SLOTS: u32 = 128;

/// Writes the transfer lists of the accounts, and then those of the pairs of metadata.
pub fn write_transfer_lists(
    core: &Core,
    transfer_index: &TransferIndex,
    large: bool,
    space: &mut SortSpace,
) -> Result<(), Fault> {
    if transfer_index.len() == 0 {
        return Ok(());
    }
    let accounts = core.read()?.account_count();
    let mut sink = Sink::new(core, Table::History, "history", large);
    let put = |key: &[u8], value: &[u8]| sink.put(key, value);
    let row_max = core.tuning.list_row_max;
    each_row(transfer_index, accounts, row_max, space, put)?;
    sink.end()
}

/// Calls `put` for each row, in key order. A row has at most `row_max` positions. `accounts` is the
/// number of all accounts.
fn each_row(
    transfer_index: &TransferIndex,
    accounts: u64,
    row_max: usize,
    space: &mut SortSpace,
    put: impl FnMut(&[u8], &[u8]) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let mut rows = Rows {
        positions: Positions::new(transfer_index),
        row_max,
        put,
    };
    // An account number and a slot number fit into one word.
    let postings = || {
        transfer_index.posted().flat_map(|(slot, accounts)| {
            accounts.map(|account| [u64::from(account) << 32 | u64::from(slot)])
        })
    };
    let account = |posting: &[u64; 1]| posting[0] >> 32;
    rows.write(by_list(space, postings, account, [0, accounts]), account)?;
    let pairs = || {
        let pairs = transfer_index.pairs();
        pairs.map(|(list, slot)| [list, u64::from(slot)])
    };
    let list = |pair: &[u64; 2]| pair[0];
    let lists = [0, u64::MAX].map(pair_list);
    rows.write(by_list(space, pairs, list, lists), list)
}

/// Returns `items`, sorted by the numbers of their lists. The items of one list keep their order.
/// The sort is fast if these numbers are spread from `first` to `last`: a counting sort then leaves
/// only a few lists in each bucket.
fn by_list<const N: usize, I: Iterator<Item = [u64; N]>>(
    space: &mut SortSpace,
    items: impl Fn() -> I,
    list_of: impl Fn(&[u64; N]) -> u64,
    [first, last]: [u64; 2],
) -> &[[u64; N]] {
    let shift = (u64::BITS - (last - first).leading_zeros()).saturating_sub(BUCKET_BITS);
    let bucket = |item: &[u64; N]| as_index((list_of(item).clamp(first, last) - first) >> shift);
    // For each bucket, this is at first its size, and then the place of its next item.
    let mut places = vec![0_usize; 1 << BUCKET_BITS];
    items().for_each(|item| places[bucket(&item)] += 1);
    let mut count = 0;
    for place in &mut places {
        (*place, count) = (count, count + *place);
    }
    let sorted = space.items::<N>(count);
    items().for_each(|item| {
        let place = &mut places[bucket(&item)];
        sorted[*place] = item;
        *place += 1;
    });
    let mut start = 0;
    for end in places {
        sorted[start..end].sort_by_key(&list_of);
        start = end;
    }
    sorted
}

/// Encodes the rows of transfer lists.
struct Rows<'a, P> {
    positions: Positions<'a>,
    row_max: usize,
    put: P,
}

impl<P: FnMut(&[u8], &[u8]) -> Result<(), Fault>> Rows<'_, P> {
    /// Writes the rows for the result of [`by_list`]. The last 32 bits of an item are its slot.
    fn write<const N: usize>(
        &mut self,
        items: &[[u64; N]],
        list_of: impl Fn(&[u64; N]) -> u64,
    ) -> Result<(), Fault> {
        let slot_of = |item: &[u64; N]| {
            u32::try_from(item[N - 1] & u64::from(u32::MAX)).expect("32 bits are left")
        };
        let (mut row, mut positions) = (Vec::new(), Vec::new());
        for list in items.chunk_by(|a, b| list_of(a) == list_of(b)) {
            for part in list.chunks(self.row_max) {
                // Cache misses overlap only if there is no other work between the reads.
                positions.clear();
                positions.extend(part.iter().map(|item| self.positions.of(slot_of(item))));
                row.clear();
                for two in positions.windows(2) {
                    push_list(two[0], two[1], &mut row);
                }
                (self.put)(&list_key(list_of(&part[0]), positions[0]), &row)?;
            }
        }
        Ok(())
    }
}

/// The journal positions of the slots. The transfers of a list are far apart, so each read of a slot
/// is a cache miss. Those of a batch have consecutive positions, which a small table can give.
struct Positions<'a> {
    transfer_index: &'a TransferIndex,
    /// For every [`STRETCH_SLOTS`] slots the first position, if the others follow without a gap.
    firsts: Vec<Option<Position>>,
}

impl<'a> Positions<'a> {
    fn new(transfer_index: &'a TransferIndex) -> Positions<'a> {
        let count = u32::try_from(transfer_index.len()).expect("slot numbers have 32 bits");
        let firsts = (0..count / STRETCH_SLOTS).map(|stretch| {
            let start = stretch * STRETCH_SLOTS;
            let first = transfer_index.position(start);
            let last = transfer_index.position(start + STRETCH_SLOTS - 1);
            // Positions rise from slot to slot, so the two ends decide for all of them.
            let is_dense =
                first.index == last.index && last.record - first.record == STRETCH_SLOTS - 1;
            is_dense.then_some(first)
        });
        Positions {
            transfer_index,
            firsts: firsts.collect(),
        }
    }

    #[inline]
    fn of(&self, slot: u32) -> Position {
        match self.firsts.get(as_index(slot / STRETCH_SLOTS)) {
            Some(Some(first)) => Position {
                index: first.index,
                record: first.record + slot % STRETCH_SLOTS,
            },
            _ => self.transfer_index.position(slot),
        }
    }
}
