//! The stored filter of ids, which only the releases up to 0.1.5 load. They can open this database until their upgrade ends.
//!
//! That filter is a list of segments in [`Table::Filter`]. The last segment is stored as the hashes of its ids until it is full.
//! Once [`Indexed::unfiltered`] is above zero, those releases look up each id in the table.
//!
//! Before [`since::STEP_LISTS`], some of them take a database without a segment for one without transfers. Such a database
//! therefore keeps its full segments, or gets the smallest one that their `verify` accepts.

use quorate_machine::{Fault, since};

use super::meta::{self, Indexed, Origin};
use super::{Db, DbBatch, Range, Table};

/// Number of the ids in the smallest segment.
const SEGMENT_IDS: usize = 16;
/// An id sets one bit in each 32-bit word of that segment. These multipliers of the Parquet specification choose the bits.
const SALT: [u32; 8] = [
    0x47b6_137b,
    0x4497_4d91,
    0x8824_ad5b,
    0xa2b7_289d,
    0x7054_95c7,
    0x2df1_424b,
    0x9efc_4947,
    0x5c6b_fb31,
];
/// The key of the first segment: `s`, segment u32, part u32.
const FIRST_SEGMENT: &[u8; 9] = b"s\0\0\0\0\0\0\0\0";
/// The first possible key of hashes: `h`, segment u32, log index u64, part u32.
const FIRST_HASHES: &[u8; 17] = b"h\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
/// A key after all rows.
const END: &[u8] = b"t";

/// Accounts for the ids of an index flush in `indexed`, so that no release trusts a filter that lacks them. `hashes` are those of
/// these ids, in the order of the journal. The caller must write `indexed` with the batch `stamp`.
pub fn leave_out(
    db: &Db,
    hashes: impl ExactSizeIterator<Item = u64>,
    indexed: &mut Indexed,
    stamp: &mut DbBatch<'_>,
) -> Result<(), Fault> {
    if hashes.len() == 0 {
        return Ok(());
    }
    let stored = std::mem::take(&mut indexed.segment_ids);
    let mut left_out = stored + hashes.len() as u64;
    // The cluster version in memory can be ahead of the one that a crash leaves.
    let format = meta::get(db)?.map(|origin: Origin| origin.format);
    if format >= Some(meta::format(since::STEP_LISTS)) {
        if std::mem::take(&mut indexed.segments_full) > 0 || stored > 0 {
            stamp.delete_range(Table::Filter, &[], END);
        }
    } else if indexed.segments_full == 0 && indexed.unfiltered == 0 {
        let all = first_hashes(db, stored)?.into_iter().chain(hashes);
        let first = Vec::from_iter(all.take(SEGMENT_IDS));
        left_out -= first.len() as u64;
        stamp.delete_range(Table::Filter, &[], END);
        if first.len() == SEGMENT_IDS {
            indexed.segments_full = 1;
            stamp.put(Table::Filter, FIRST_SEGMENT, segment(&first).as_flattened());
        } else {
            indexed.segment_ids = first.len() as u64;
            let row = Vec::from_iter(first.into_iter().flat_map(u64::to_le_bytes));
            stamp.put(Table::Filter, FIRST_HASHES, &row);
        }
    }
    indexed.unfiltered += left_out;
    Ok(())
}

/// Returns the oldest of the `stored` hashes, enough for a segment. An interrupted index flush can have left more rows.
fn first_hashes(db: &Db, stored: u64) -> Result<Vec<u64>, Fault> {
    let range = Range::from(FIRST_HASHES).to(FIRST_SEGMENT);
    let rows = db.first_rows(Table::Filter, range, SEGMENT_IDS, |(_, row)| {
        let hashes = row.as_chunks().0.iter().take(SEGMENT_IDS);
        Some(Vec::from_iter(hashes.copied().map(u64::from_le_bytes)))
    })?;
    let finished = rows.into_iter().flatten().zip(0..stored);
    Ok(finished.map(|(hash, _)| hash).collect())
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "the low half of a hash picks the bits"
)]
fn segment(hashes: &[u64]) -> [[u8; 4]; 8] {
    SALT.map(|salt| {
        let bit = |hash: &u64| 1u32 << ((*hash as u32).wrapping_mul(salt) >> 27);
        hashes
            .iter()
            .fold(0, |word, hash| word | bit(hash))
            .to_le_bytes()
    })
}
