//! Index of recent transfers in memory. It finds a transfer by its id, and lists the transfers of
//! an account. From time to time, an index flush writes the index to the tables. During this time,
//! there are two indexes. The frozen index is being written to the tables, and a new index receives
//! further transfers.
//!
//! Each transfer takes one *slot*. Slots are numbered from 1 without gaps, and a new index continues the numbers of the previous
//! one. A transfer makes two *postings*: it debits one account and credits another. The postings of slot `s` have the numbers
//! `2s` (debit) and `2s + 1` (credit). Each account stores the number of its newest posting. Each posting stores the distance to
//! the previous posting of the same account. A reader can therefore follow the transfers of an account backwards without a
//! search. When an index is frozen, the numbers in the accounts need not be changed: a posting with a number below
//! [`TransferIndex::floor`] belongs to an older index.
//!
//! The pairs of metadata have transfer lists, too. They are in a structure of their own, so
//! transfers without metadata cost nothing more. The lists of steps use the same structure: see
//! [`StepLists`](crate::state::db::meta::StepLists).

use quorate_machine::Position;

use super::sharded::ShardedTable;
use crate::state::db::layout::as_index;

#[cfg(test)]
mod tests;

/// Number of a posting, which is one debit or credit. 0 means that there is no posting.
pub type Posting = u64;

/// Slot that holds one transfer.
#[derive(Clone, Copy, Debug)]
struct TransferSlot {
    /// Log index of the entry that contains the transfer. The journal position is stored in two fields, because a [`Position`]
    /// would take 8 bytes more.
    index: u64,
    record: u32,
    /// Offset of the transfer's id in [`TransferIndex::texts`]. The id ends where the next one begins.
    text: u32,
    /// Numbers of the debit account and the credit account. Both are 0 if the transfer was refused.
    accounts: [u32; 2],
    /// For each account in `accounts`, the distance to its previous posting. The distance is 0 if memory contained no previous
    /// posting when the transfer was added.
    back: [u32; 2],
}

impl TransferSlot {
    #[inline]
    fn at(&self) -> Position {
        Position {
            index: self.index,
            record: self.record,
        }
    }
}

/// A pair in the metadata of a transfer.
#[derive(Clone, Copy, Debug)]
struct PairSlot {
    /// Number of the transfer list that the pair belongs to: see
    /// [`pair_list`](crate::state::db::layout::pair_list).
    list: u64,
    /// Slot of the transfer.
    slot: u32,
    /// Distance to the previous pair of the same transfer list, or 0 if there is none in this
    /// index.
    back: u32,
}

/// Entry of the hash table that finds transfers by id. It stores a part of the hash, so that the table can grow without reading
/// the ids.
#[derive(Clone, Copy, Debug)]
struct Entry {
    hash: u32,
    slot: u32,
}

/// The newest pair of a transfer list. It repeats the fields of that pair, because reading them
/// would be a cache miss for each new pair.
#[derive(Clone, Copy, Debug)]
struct NewestPair {
    list: u64,
    /// Index in [`TransferIndex::pairs`].
    place: u32,
    slot: u32,
}

/// Index of recent transfers, in the order of their journal positions.
#[derive(Debug)]
pub struct TransferIndex {
    /// Number of the first slot.
    base: u64,
    slots: Vec<TransferSlot>,
    texts: Vec<u8>,
    by_id: ShardedTable<Entry>,
    /// Pairs of the transfers, in the order of the slots.
    pairs: Vec<PairSlot>,
    newest_pairs: ShardedTable<NewestPair>,
}

impl TransferIndex {
    /// Creates an empty index whose slots are numbered from `base`.
    pub fn new(base: u64) -> TransferIndex {
        assert!(base > 0, "posting 0 means none");
        TransferIndex {
            base,
            slots: Vec::new(),
            texts: Vec::new(),
            by_id: ShardedTable::default(),
            pairs: Vec::new(),
            newest_pairs: ShardedTable::default(),
        }
    }

    /// Removes all transfers, and keeps the memory, which is cheaper than new memory: each new page of memory causes a page fault, and
    /// the operating system must fill it with zeros.
    pub fn cleared(mut self) -> TransferIndex {
        self.slots.clear();
        self.texts.clear();
        self.by_id.clear();
        self.pairs.clear();
        self.newest_pairs.clear();
        self
    }

    /// Numbers the slots of an empty index from `base`.
    pub fn rebased(self, base: u64) -> TransferIndex {
        assert!(base > 0 && self.slots.is_empty());
        TransferIndex { base, ..self }
    }

    /// Returns the number of transfers that fit into the reserved memory.
    pub fn capacity(&self) -> usize {
        self.slots.capacity()
    }

    /// Returns the number of transfers.
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the size of the memory in use, in bytes.
    pub fn bytes(&self) -> usize {
        self.slots.len() * size_of::<TransferSlot>()
            + self.texts.len()
            + self.by_id.allocation_size()
            + self.pairs.len() * size_of::<PairSlot>()
            + self.newest_pairs.allocation_size()
    }

    /// Returns the number of the next slot.
    pub fn next_slot(&self) -> u64 {
        self.base + self.slots.len() as u64
    }

    /// Returns the number of the first posting in this index. Postings with lower numbers belong to older indexes.
    pub fn floor(&self) -> Posting {
        2 * self.base
    }

    /// Returns the journal position of the transfer with this id. `hash` is the hash of the id.
    #[inline]
    pub fn find(&self, hash: u64, id: &str) -> Option<Position> {
        let hash = short(hash);
        let found = self.by_id.find(spread(hash), |entry| {
            entry.hash == hash && self.id(entry.slot) == id.as_bytes()
        });
        found.map(|entry| self.slot(entry.slot).at())
    }

    /// Returns whether this index may contain an id with this hash. Reads only the hash table, not the ids.
    #[inline]
    pub fn may_contain(&self, hash: u64) -> bool {
        let hash = short(hash);
        self.by_id
            .find(spread(hash), |entry| entry.hash == hash)
            .is_some()
    }

    /// Adds a transfer. `sides` contains the debit account and the credit account, each with the distance to its previous
    /// posting. For a refused transfer, `sides` is `None`.
    #[inline]
    pub fn push(&mut self, hash: u64, id: &str, at: Position, sides: Option<[(u32, u32); 2]>) {
        let slot =
            u32::try_from(self.slots.len()).expect("recents are sealed long before 4 billion");
        let text =
            u32::try_from(self.texts.len()).expect("recents are sealed long before 4 GiB of ids");
        let [debit, credit] = sides.unwrap_or_default();
        self.slots.push(TransferSlot {
            index: at.index,
            record: at.record,
            text,
            accounts: [debit.0, credit.0],
            back: [debit.1, credit.1],
        });
        self.texts.extend_from_slice(id.as_bytes());
        let hash = short(hash);
        self.by_id
            .insert_unique(spread(hash), Entry { hash, slot }, |entry| {
                spread(entry.hash)
            });
    }

    /// Removes the newest transfer. `hash` is the hash of its id. Returns the distances to the previous postings of its two
    /// accounts.
    pub fn pop(&mut self, hash: u64) -> [u32; 2] {
        let newest = u32::try_from(self.slots.len() - 1).expect("push() checked it");
        let entry = self
            .by_id
            .remove(spread(short(hash)), |entry| entry.slot == newest);
        entry.expect("push() added it");
        let slot = self.slots.pop().expect("there is a newest one");
        self.texts.truncate(as_index(slot.text));
        while let Some(pair) = self.pairs.pop_if(|pair| pair.slot == newest) {
            let place = u32::try_from(self.pairs.len()).expect("push_pair() checked it");
            let hash = spread(pair_hash(pair.list));
            let is_newest = |entry: &NewestPair| entry.place == place;
            if pair.back == 0 {
                let entry = self.newest_pairs.remove(hash, is_newest);
                entry.expect("push_pair() added it");
            } else {
                let entry = self.newest_pairs.find_mut(hash, is_newest);
                let older = entry.expect("push_pair() added it");
                older.place = place - pair.back;
                older.slot = self.pairs[as_index(older.place)].slot;
            }
        }
        slot.back
    }

    /// Returns the log index of the newest transfer.
    pub fn newest_entry(&self) -> Option<u64> {
        self.slots.last().map(|slot| slot.index)
    }

    /// Adds a pair of the newest transfer to its transfer list.
    pub fn push_pair(&mut self, list: u64) {
        let slot = u32::try_from(self.slots.len() - 1).expect("push() checked it");
        let place = u32::try_from(self.pairs.len())
            .expect("recents are sealed long before 4 billion pairs");
        let mut pair = PairSlot {
            list,
            slot,
            back: 0,
        };
        let (hash, new) = (spread(pair_hash(list)), NewestPair { list, place, slot });
        match self.newest_pairs.find_mut(hash, |entry| entry.list == list) {
            // Two pairs of the transfer have the same hash, which practically never happens. Their
            // transfer list contains it once.
            Some(newest) if newest.slot == slot => return,
            Some(newest) => pair.back = place - std::mem::replace(newest, new).place,
            None => {
                let hasher = |entry: &NewestPair| spread(pair_hash(entry.list));
                self.newest_pairs.insert_unique(hash, new, hasher);
            }
        }
        self.pairs.push(pair);
    }

    /// Returns the id and the journal position of each transfer, in the order of the slots.
    pub fn ids(&self) -> impl Iterator<Item = (&[u8], Position)> {
        (0..)
            .zip(&self.slots)
            .map(|(number, slot)| (self.id(number), slot.at()))
    }

    /// Returns the transfer id in slot `number`, where 0 is the first slot of this index.
    #[inline]
    pub fn id(&self, number: u32) -> &[u8] {
        let start = self.slot(number).text;
        let next = self.slots.get(as_index(number) + 1);
        let texts = &self.texts[as_index(start)..];
        match next {
            Some(next) => &texts[..as_index(next.text - start)],
            None => texts,
        }
    }

    /// Returns the slot number and the two accounts of each posted transfer. Slot number 0 is the first slot of this index.
    pub fn posted(&self) -> impl Iterator<Item = (u32, [u32; 2])> {
        let numbered = (0..).zip(&self.slots);
        numbered
            .filter(|(_, slot)| slot.accounts[0] != 0)
            .map(|(number, slot)| (number, slot.accounts))
    }

    /// Returns the journal position of the transfer in slot `number`, where 0 is the first slot of this index.
    pub fn position(&self, number: u32) -> Position {
        self.slot(number).at()
    }

    /// Returns the journal position of the transfer that made `posting`, and the number of the account's previous posting. That
    /// number is 0 if memory contained no previous posting when `posting` was added. Returns `None` if `posting` is not in this
    /// index.
    #[inline]
    pub fn posting(&self, posting: Posting) -> Option<(Position, Posting)> {
        let number = (posting / 2).checked_sub(self.base)?;
        let slot = self.slots.get(usize::try_from(number).ok()?)?;
        let back = slot.back[usize::from(posting % 2 == 1)];
        Some((
            slot.at(),
            if back == 0 {
                0
            } else {
                posting - u64::from(back)
            },
        ))
    }

    /// Returns the journal positions of the transfers in a transfer list between two positions
    /// (exclusive), oldest first. `list` is the number of an account or of a pair. Reads every slot
    /// between the positions. If the transfer list has very many transfers, this is faster than
    /// following it back from the newest one.
    pub fn scan(
        &self,
        list: u64,
        after: Option<Position>,
        before: Option<Position>,
    ) -> Box<dyn DoubleEndedIterator<Item = Position> + '_> {
        let from = after.map_or(0, |after| {
            self.slots.partition_point(|slot| slot.at() <= after)
        });
        let to = before.map_or(self.slots.len(), |before| {
            self.slots.partition_point(|slot| slot.at() < before)
        });
        if let Ok(account) = u32::try_from(list) {
            let slots = self.slots[from..to].iter();
            let posted = slots.filter(move |slot| slot.accounts.contains(&account));
            return Box::new(posted.map(|slot| slot.at()));
        }
        let place = |end| self.pairs.partition_point(|pair| as_index(pair.slot) < end);
        let pairs = self.pairs[place(from)..place(to)].iter();
        let equal = pairs.filter(move |pair| pair.list == list);
        Box::new(equal.map(|pair| self.position(pair.slot)))
    }

    /// Returns the list number and the slot number of each pair. Slot number 0 is the first slot of
    /// this index.
    pub fn pairs(&self) -> impl Iterator<Item = (u64, u32)> {
        self.pairs.iter().map(|pair| (pair.list, pair.slot))
    }

    /// Returns the journal positions of the transfers in the transfer list of a pair, newest first.
    pub fn with_pair(&self, list: u64) -> impl Iterator<Item = Position> {
        let hash = pair_hash(list);
        let newest = self
            .newest_pairs
            .find(spread(hash), |entry| entry.list == list);
        let mut next = newest.map(|entry| entry.place);
        std::iter::from_fn(move || {
            let place = next?;
            let pair = self.pairs[as_index(place)];
            next = (pair.back != 0).then(|| place - pair.back);
            Some(self.position(pair.slot))
        })
    }

    #[inline]
    fn slot(&self, number: u32) -> &TransferSlot {
        &self.slots[as_index(number)]
    }
}

/// Returns the part of an id's hash that the hash table stores.
#[inline]
fn short(hash: u64) -> u32 {
    u32::try_from(hash >> 32).expect("32 bits are left")
}

/// Returns the part of a list number that the hash table of pairs stores. The first byte is the
/// same in all of them.
#[inline]
fn pair_hash(list: u64) -> u32 {
    short(list << 8)
}

/// Spreads the stored part of a hash over 64 bits. The hash table uses the middle bits to choose a shard, the low bits to choose
/// a bucket, and the high bits as a tag.
#[inline]
fn spread(hash: u32) -> u64 {
    u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
