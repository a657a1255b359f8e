//! In-memory filters over the ids of the transfers that are in the tables. For most new ids, the filters show that the id does
//! not exist, so the disk need not be read. The filters take about 16 bits per id. For about one in a thousand new ids, they
//! wrongly report that the id may exist.
//!
//! The filters are split-block Bloom filters. An id sets eight bits of one 32-byte block, so a
//! look-up reads one cache line per segment. Each new segment is twice as large as the previous
//! one, up to a limit. New ids are added only to the last segment. An index flush moves transfers
//! to the tables and adds their ids, while other threads look up ids. This is safe because bits are
//! only ever set, and readers still find these transfers in memory until the index flush is
//! complete.
//!
//! When the filter reaches its memory limit, it is given up for good, and every id is looked up in
//! the table. More ids in the same segments would only postpone this: a look-up asks all segments,
//! so at three times their capacity they would let most new ids pass. The stored segments stay,
//! because older releases load them.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use quorate_machine::Fault;

use crate::state::db::layout::{as_index, hashes_key, segment_key};
use crate::state::db::meta::Indexed;
use crate::state::db::{Db, DbBatch, Range, Table};

#[cfg(test)]
mod tests;

/// Number of 64-bit words in a block of 32 bytes.
const BLOCK_WORDS: usize = 4;
/// Number of ids per block. A block has 256 bits, and each id takes 16 bits.
const BLOCK_IDS: usize = 16;
/// One odd multiplier per 32-bit lane, from the Parquet specification.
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

/// A Bloom filter of fixed size.
#[derive(Debug)]
pub struct FilterSegment {
    words: Box<[AtomicU64]>,
}

impl FilterSegment {
    /// Creates an empty segment for about `capacity` ids.
    pub fn new(capacity: usize) -> FilterSegment {
        FilterSegment {
            words: (0..FilterSegment::words_for(capacity))
                .map(|_| AtomicU64::new(0))
                .collect(),
        }
    }

    fn words_for(capacity: usize) -> usize {
        capacity.div_ceil(BLOCK_IDS).max(1) * BLOCK_WORDS
    }

    /// Returns the number of ids that the segment is designed for.
    pub fn capacity(&self) -> usize {
        self.words.len() / BLOCK_WORDS * BLOCK_IDS
    }

    /// Returns the size of the segment in bytes.
    pub fn bytes(&self) -> usize {
        self.words.len() * 8
    }

    /// Adds the hash of an id. Only one thread may insert at a time.
    pub fn insert(&self, hash: u64) {
        for (word, mask) in self.block(hash).iter().zip(mask(hash)) {
            // A separate load and store are enough, because only one thread writes. An atomic read-modify-write instruction costs
            // ten times as much.
            word.store(word.load(Relaxed) | mask, Relaxed);
        }
    }

    /// Returns false if the hash was never inserted, and true if it was probably inserted. `mask`
    /// is the result of [`mask`], which is the same for all segments.
    #[inline]
    fn has_bits(&self, hash: u64, mask: [u64; BLOCK_WORDS]) -> bool {
        // A test of each word would be a branch that the processor cannot predict. It would then
        // wait for the memory of one segment after the other.
        let words = self.block(hash).iter().zip(mask);
        let absent = words.map(|(word, mask)| mask & !word.load(Relaxed));
        absent.fold(0, |all, bits| all | bits) == 0
    }

    /// Returns the words of the segment in little-endian form, for storage.
    pub fn to_bytes(&self) -> Vec<u8> {
        bytes_of(&self.words)
    }

    /// Restores a segment from the result of [`FilterSegment::to_bytes`]. Returns `None` if `bytes` cannot be a segment.
    pub fn from_bytes(bytes: &[u8]) -> Option<FilterSegment> {
        let (words, rest) = bytes.as_chunks::<8>();
        if words.is_empty() || !rest.is_empty() || words.len() % BLOCK_WORDS != 0 {
            return None;
        }
        Some(FilterSegment {
            words: words
                .iter()
                .map(|word| AtomicU64::new(u64::from_le_bytes(*word)))
                .collect(),
        })
    }

    #[inline]
    fn block(&self, hash: u64) -> &[AtomicU64] {
        // The high half of the hash selects the block, without a division. The low half selects the bits.
        let blocks = (self.words.len() / BLOCK_WORDS) as u64;
        let block = ((hash >> 32) * blocks) >> 32;
        let start = as_index(block) * BLOCK_WORDS;
        &self.words[start..start + BLOCK_WORDS]
    }
}

fn bytes_of(words: &[AtomicU64]) -> Vec<u8> {
    let words = words.iter().map(|word| word.load(Relaxed).to_le_bytes());
    Vec::from_iter(words).into_flattened()
}

#[inline]
#[expect(
    clippy::cast_possible_truncation,
    reason = "the low half of the hash picks the bits"
)]
fn mask(hash: u64) -> [u64; BLOCK_WORDS] {
    let low = hash as u32;
    let bit = |lane: usize| 1u64 << (low.wrapping_mul(SALT[lane]) >> 27);
    std::array::from_fn(|word| bit(2 * word) | bit(2 * word + 1) << 32)
}

/// Filter over the ids of all transfers in the tables. Cheap to clone. Index flushes add ids, and
/// readers use a copy.
#[derive(Clone, Debug)]
pub struct Filter {
    /// Segments of the filter, oldest first. All but the last are full.
    pub segments: Arc<Vec<Arc<FilterSegment>>>,
    /// Set if the segments contain the id of every transfer in the tables. False once the filter has reached its memory limit.
    /// The filter can then no longer show that an id is new, and needs no segments.
    pub complete: bool,
}

impl Filter {
    /// Returns false if the tables contain no transfer id with this hash, and true if they may contain one.
    #[inline]
    pub fn may_contain(&self, hash: u64) -> bool {
        let (mut segments, mask) = (self.segments.iter(), mask(hash));
        !self.complete || segments.any(|segment| segment.has_bits(hash, mask))
    }

    /// Returns the size of all segments in bytes.
    pub fn bytes(&self) -> usize {
        self.segments.iter().map(|segment| segment.bytes()).sum()
    }

    /// Returns the filter that has reached its memory limit.
    fn given_up() -> Filter {
        Filter {
            segments: Arc::default(),
            complete: false,
        }
    }
}

impl Default for Filter {
    fn default() -> Filter {
        Filter {
            segments: Arc::default(),
            complete: true,
        }
    }
}

/// Sizes of the segments, and their memory limit.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// Number of ids that the first segment is designed for. Each further segment is designed for twice as many ids as the
    /// previous one.
    pub first: usize,
    /// Number of ids that the largest segments are designed for.
    pub largest: usize,
    /// Maximum size of all segments together, in bytes. If another segment would exceed this size, the filter is given up.
    pub bytes_max: usize,
}

impl Sizes {
    /// Returns the number of ids that segment `number` is designed for. The first segment has number 0.
    pub fn capacity(&self, number: usize) -> usize {
        let doublings = u32::try_from(number).unwrap_or(u32::MAX).min(32);
        self.first.saturating_mul(1 << doublings).min(self.largest)
    }

    /// Returns the size of a filter with all segments that fit into the limit, in bytes.
    pub fn final_bytes(&self) -> usize {
        let (mut bytes, mut number) = (0, 0);
        while bytes + self.segment_bytes(number) <= self.bytes_max {
            bytes += self.segment_bytes(number);
            number += 1;
        }
        bytes
    }

    fn segment_bytes(&self, number: usize) -> usize {
        FilterSegment::words_for(self.capacity(number)) * 8
    }
}

// Stores and loads the filters over the ids of the transfers in the tables, and adds new ids to them.
//
// A filter consists of several segments. New ids are added by index flushes. When a segment is
// full, it is stored once, as a whole. Until then, each index flush stores only the hashes of the
// ids that it has added, with 8 bytes per id. If the bits of the segment were stored instead, even
// a small index flush would have to write the whole segment.

/// Maximum number of words or hashes in a stored row, which then has 512 KiB.
const PART_WORDS: usize = 64 << 10;

impl Filter {
    /// Adds the `hashes` of transfer ids to the filters, and updates the counts in `indexed`. `put`
    /// writes the rows of [`Table::Filter`] that are needed to load the filters after a restart.
    /// Changes that must be written together with the new [`Indexed`] row go to the batch `stamp`.
    pub fn add(
        &mut self,
        mut hashes: impl ExactSizeIterator<Item = u64>,
        sizes: Sizes,
        indexed: &mut Indexed,
        stamp: &mut DbBatch<'_>,
        put: impl Fn(&[u8], &[u8]) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let (mut rest, mut added) = (hashes.len(), Vec::<[u8; 8]>::new());
        while rest > 0 && self.has_room(indexed, sizes) {
            let number = indexed.segments_full;
            let capacity = sizes.capacity(as_index(number));
            let room = capacity.saturating_sub(as_index(indexed.segment_ids));
            let segment = &self.segments[as_index(number)];
            let (count, is_filled) = (rest.min(room), rest >= room);
            // One row at a time needs little memory.
            for (part, done) in (0..).zip((0..count).step_by(PART_WORDS)) {
                let some = hashes.by_ref().take(PART_WORDS.min(count - done));
                added.clear();
                added.extend(some.map(u64::to_le_bytes));
                for hash in &added {
                    segment.insert(u64::from_le_bytes(*hash));
                }
                if !is_filled {
                    let key = hashes_key(number, indexed.transfers.index, part);
                    put(&key, added.as_flattened())?;
                }
            }
            rest -= count;
            indexed.segment_ids += count as u64;
            if is_filled {
                for (part, words) in (0..).zip(segment.words.chunks(PART_WORDS)) {
                    put(&segment_key(number, part), &bytes_of(words))?;
                }
                stamp.delete_range(
                    Table::Filter,
                    &hashes_key(number, 0, 0),
                    &hashes_key(number + 1, 0, 0),
                );
                indexed.segments_full += 1;
                indexed.segment_ids = 0;
            }
        }
        indexed.unfiltered += rest as u64;
        if indexed.unfiltered > 0 {
            *self = Filter::given_up();
        }
        Ok(())
    }

    /// Returns whether the filters can take another id. If all segments are full, creates the next one, unless this would exceed
    /// the memory limit.
    fn has_room(&mut self, indexed: &Indexed, sizes: Sizes) -> bool {
        // If an id was left out before, the filters can never again show that an id is new. Another segment would therefore only
        // waste memory.
        if indexed.unfiltered > 0 {
            return false;
        }
        if as_index(indexed.segments_full) == self.segments.len() {
            if self.bytes() + sizes.segment_bytes(self.segments.len()) > sizes.bytes_max {
                return false;
            }
            let capacity = sizes.capacity(self.segments.len());
            Arc::make_mut(&mut self.segments).push(Arc::new(FilterSegment::new(capacity)));
        }
        true
    }
}

/// Loads the filter that `indexed` describes. One that was given up gets no segments.
pub fn load_filter(db: &Db, indexed: &Indexed, sizes: Sizes) -> Result<Filter, Fault> {
    if indexed.unfiltered > 0 {
        return Ok(Filter::given_up());
    }
    stored_filter(db, indexed, sizes)
}

/// Loads the filter with all stored segments, even if it was given up.
pub fn stored_filter(db: &Db, indexed: &Indexed, sizes: Sizes) -> Result<Filter, Fault> {
    let mut segments = Vec::new();
    for number in 0..indexed.segments_full {
        let (from, to) = (segment_key(number, 0), segment_key(number + 1, 0));
        let segment = FilterSegment::from_bytes(&parts(db, &from, &to, |_| true)?);
        let segment = db.intact(Table::Filter, format_args!("of segment {number}"), segment)?;
        segments.push(Arc::new(segment));
    }
    let open = indexed.segments_full;
    if indexed.segment_ids > 0 {
        let bytes = stored_hashes(db, indexed)?;
        let (hashes, rest) = bytes.as_chunks::<8>();
        if !rest.is_empty() || hashes.len() as u64 != indexed.segment_ids {
            let (found, wanted) = (hashes.len(), indexed.segment_ids);
            let what = format!("{found} ids in segment {open}, not {wanted}");
            return Err(db.damaged(Table::Filter, what));
        }
        let segment = FilterSegment::new(sizes.capacity(as_index(open)));
        let hashes = hashes.iter().map(|hash| u64::from_le_bytes(*hash));
        hashes.for_each(|hash| segment.insert(hash));
        segments.push(Arc::new(segment));
    }
    Ok(Filter {
        segments: Arc::new(segments),
        complete: indexed.unfiltered == 0,
    })
}

/// Returns the stored id hashes of the filter segment that is not yet full, from the oldest to the
/// newest. Leaves out the hashes that an interrupted index flush has stored, because the repeated
/// index flush adds them again.
pub fn stored_hashes(db: &Db, indexed: &Indexed) -> Result<Vec<u8>, Fault> {
    let open = indexed.segments_full;
    let (from, to) = (hashes_key(open, 0, 0), hashes_key(open + 1, 0, 0));
    parts(db, &from, &to, |key| within(key, indexed))
}

/// Returns whether the row of hashes with this key belongs to a finished index flush. An unfinished
/// index flush is repeated, and writes its rows again.
fn within(key: &[u8], indexed: &Indexed) -> bool {
    key.get(5..13)
        .is_some_and(|to| to <= &indexed.transfers.index.to_be_bytes()[..])
}

fn parts(
    db: &Db,
    from: &[u8],
    to: &[u8],
    wanted: impl Fn(&[u8]) -> bool,
) -> Result<Vec<u8>, Fault> {
    let mut cursor = db.rows(Table::Filter, Range::whole(from).to(to), None);
    let mut bytes = Vec::new();
    while let Some((key, value)) = cursor.next()? {
        if wanted(key) {
            bytes.extend_from_slice(value);
        }
    }
    Ok(bytes)
}
