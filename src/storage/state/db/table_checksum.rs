//! Table checksums: the number of rows that a table must hold, and the sum of the hashes of these rows.
//!
//! The checksum of a data block shows that the rows in the block have not changed since they were written. The checksum of a
//! block does not show that a row is the newest version, that the row should exist at all, or that no row is missing. A write may
//! be lost, or a deleted row may reappear. Every change of a table therefore removes the old row from the table checksum and adds
//! the new one. The table checksum is written in the same batch as the rows. Reading the whole table then shows whether it holds
//! exactly the rows that it must hold. Scrubs and the verification of snapshots make this check.
//!
//! | table | change of its checksum |
//! |---|---|
//! | ledgers, accounts and their ids | with the rows, which are never removed |
//! | keys | with the rows. The old row is known without a read, because each write to a key looks it up before |
//! | idempotency keys | with the rows. Only the key and the reply's position count: replies are removed without reading them |
//! | auxiliary rows | with the rows, in the checksum of the same table. The old row is known, because the record implies it or a change looks it up before |
//! | pending sums, from cluster version 5 on | with each batch of them that an index flush writes, in a second row for the same table |
//! | pages of holds, with their timers and lists | with the rows, in their stamp. The other rows of their table do not count |
//! | balances | with each batch of pages that an index flush writes |
//! | ids of transfers | at the end of an index flush, with the row `Indexed`: rows for later entries do not count |
//!
//! The journal needs no table checksum, because the digest of the state covers all its records in
//! order. The transfer lists and the table of filters have no checksum either.
//! `quorate verify` checks them by deriving their rows from the journal again.
//!
//! The method is `MSet-Add-Hash` by Clarke, Devadas, van Dijk, Gassend and Suh ("Incremental Multiset Hash Functions and Their
//! Application to Memory Integrity Checking", ASIACRYPT 2003). The sums here have 64 bits, and the hash function is that of
//! [`Seed`], which takes a few nanoseconds. The checksums protect against bugs and disk errors. They do not protect against an
//! attacker with write access to the files, because the key of the hash function is stored beside the rows. Two nodes may have
//! different keys, so their table checksums cannot be compared. To compare the states of two nodes, compare their digests
//! ([`quorate_machine::digest`]).

use quorate_machine::Position;
use serde::{Deserialize, Serialize};

use super::layout::{pair_list, position, reply_key, reply_order_key};

#[cfg(test)]
mod tests;

/// Checksum of the rows in a table, or a change of such a checksum. Both numbers are modulo 2^64.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableChecksum {
    /// Number of rows.
    rows: u64,
    /// Sum of the hashes of the rows.
    sum: u64,
}

impl TableChecksum {
    /// Returns the number of rows.
    pub fn rows(self) -> u64 {
        self.rows
    }

    /// Adds a row with this hash.
    #[inline]
    pub fn add(&mut self, hash: u64) {
        self.merge(TableChecksum { rows: 1, sum: hash });
    }

    /// Removes a row with this hash.
    #[inline]
    pub fn remove(&mut self, hash: u64) {
        self.rows = self.rows.wrapping_sub(1);
        self.sum = self.sum.wrapping_sub(hash);
    }

    /// Applies `change` to this checksum.
    #[inline]
    pub fn merge(&mut self, change: TableChecksum) {
        self.rows = self.rows.wrapping_add(change.rows);
        self.sum = self.sum.wrapping_add(change.sum);
    }
}

impl From<TableChecksum> for [u64; 2] {
    fn from(TableChecksum { rows, sum }: TableChecksum) -> [u64; 2] {
        [rows, sum]
    }
}

impl From<[u64; 2]> for TableChecksum {
    fn from([rows, sum]: [u64; 2]) -> TableChecksum {
        TableChecksum { rows, sum }
    }
}

/// Returns the hashes of the two rows that are stored for a reply. `key` is the idempotency key,
/// and `at` is the journal position of the reply.
pub fn reply(seed: Seed, key: &str, at: Position) -> [u64; 2] {
    [
        seed.row(&reply_key(key), &position(at)),
        seed.row(&reply_order_key(at), key.as_bytes()),
    ]
}

// Fast keyed hash function for transfer ids, account ids and rows.
//
// Clients choose ids. If the hash function had no key, a client could choose ids with equal hashes and make look-ups slow. The
// key is chosen at random when a database is created. The key is stored in the database, because the filters on the disk depend
// on it. Two nodes may have different keys. This is harmless, because the results of commands never depend on hashes.

/// The random key of the hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Seed(u64, u64);

/// Odd constants whose bits are evenly distributed (the fractional parts of the square roots of 2 and 3).
const MIX: [u64; 2] = [0x6a09_e667_f3bc_c909, 0xbb67_ae85_84ca_a73b];

impl Seed {
    /// Creates a random key.
    pub fn random() -> Seed {
        let (a, b) = uuid::Uuid::new_v4().as_u64_pair();
        Seed(a, b)
    }

    /// Returns the hash of `bytes`. Each step hashes 16 bytes: it multiplies two 64-bit words, and combines the two halves of the
    /// product. If the length is not a multiple of 16, the last step reads the last 16 bytes of the input, although some of them
    /// were hashed before. This is faster than copying the remaining bytes to a buffer. For an input of less than 16 bytes,
    /// [`ends`] also reads some bytes twice. These techniques come from the hash function wyhash.
    #[inline]
    pub fn hash(self, bytes: &[u8]) -> u64 {
        let len = bytes.len() as u64;
        let mut state = self.0 ^ MIX[0].wrapping_mul(len);
        let (blocks, rest) = bytes.as_chunks::<16>();
        for block in blocks {
            let (a, b) = halves(block);
            state = fold(a ^ self.1, b ^ state);
        }
        if !rest.is_empty() {
            let (a, b) = match bytes.last_chunk::<16>() {
                Some(block) => halves(block),
                None => ends(bytes),
            };
            state = fold(a ^ self.1, b ^ state);
        }
        fold(state ^ MIX[1], self.0 ^ MIX[0])
    }

    /// Returns the number of the transfer list with all transfers that have `pair` in their
    /// metadata.
    #[inline]
    pub fn list(self, pair: &str) -> u64 {
        pair_list(self.hash(pair.as_bytes()))
    }

    /// Returns the number of the transfer list with the steps that refer to the transfer at `of`.
    pub fn step_list(self, of: Position) -> u64 {
        pair_list(self.hash(&position(of)))
    }

    /// Returns the hash of a row. Key and value are hashed separately, so the hash changes if a byte moves from the key to the
    /// value.
    #[inline]
    pub fn row(self, key: &[u8], value: &[u8]) -> u64 {
        let mut both = [0; 16];
        both[..8].copy_from_slice(&self.hash(key).to_le_bytes());
        both[8..].copy_from_slice(&self.hash(value).to_le_bytes());
        self.hash(&both)
    }
}

#[inline]
fn halves(block: &[u8; 16]) -> (u64, u64) {
    let (a, b) = block.split_at(8);
    let word = |half: &[u8]| u64::from_le_bytes(half.try_into().expect("half of 16 bytes is 8"));
    (word(a), word(b))
}

/// Returns two words that together contain all bytes of an input of 1 to 15 bytes.
#[inline]
fn ends(bytes: &[u8]) -> (u64, u64) {
    if let (Some(first), Some(last)) = (bytes.first_chunk(), bytes.last_chunk()) {
        return (u64::from_le_bytes(*first), u64::from_le_bytes(*last));
    }
    if let (Some(first), Some(last)) = (bytes.first_chunk(), bytes.last_chunk()) {
        return (
            u32::from_le_bytes(*first).into(),
            u32::from_le_bytes(*last).into(),
        );
    }
    let middle = u64::from(bytes[bytes.len() / 2]);
    (
        u64::from(bytes[0]) << 8 | middle,
        u64::from(bytes[bytes.len() - 1]),
    )
}

#[inline]
#[expect(
    clippy::cast_possible_truncation,
    reason = "the result needs both halves of the product"
)]
fn fold(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ ((product >> 64) as u64)
}
