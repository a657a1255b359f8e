//! The chain digest: one hash over all results that a node has computed so far. After the same log entry, all nodes
//! must have the same digest.
//!
//! The digest after an entry is `blake3(digest before, entry index u64, log time u64, then per record its length u32
//! and its bytes)`. Numbers are little-endian. The digest covers the results of the commands, including every new
//! balance, but not the commands themselves. If two nodes apply the same entry with different results, their digests
//! therefore differ from then on. An entry without records also changes the digest, because its index and time are
//! hashed.

/// The digest before the first entry.
pub const GENESIS: [u8; 32] = [0; 32];

/// Number of bytes that are collected before they are hashed. BLAKE3 processes many blocks at once, so hashing the
/// records of a large batch one by one would take five times as long.
const GATHERED_LEN: usize = 32 << 10;

/// Computes the new chain digest when a log entry is applied.
///
/// The records are read from the journal and added when the entry is complete. If a linked chain of transfers failed,
/// the transfers that were undone are not in the journal, and therefore not in the digest.
#[derive(Clone, Debug)]
pub struct Chain {
    hasher: blake3::Hasher,
    gathered: Vec<u8>,
}

impl Chain {
    /// Begins the computation for the entry at `index`, whose log time is `time_ns`. `prev` is the digest before this
    /// entry.
    #[inline]
    pub fn start(prev: &[u8; 32], index: u64, time_ns: u64) -> Chain {
        let mut gathered = Vec::new();
        gathered.extend_from_slice(prev);
        gathered.extend_from_slice(&index.to_le_bytes());
        gathered.extend_from_slice(&time_ns.to_le_bytes());
        Chain {
            hasher: blake3::Hasher::new(),
            gathered,
        }
    }

    /// Adds the next encoded record of the entry.
    #[inline]
    pub fn record(&mut self, bytes: &[u8]) {
        let len = u32::try_from(bytes.len()).expect("a record is far below 4 GiB");
        self.gathered.extend_from_slice(&len.to_le_bytes());
        self.gathered.extend_from_slice(bytes);
        if self.gathered.len() >= GATHERED_LEN {
            self.hasher.update(&self.gathered);
            self.gathered.clear();
        }
    }

    /// Adds several records, each preceded by its length as u32. The result is the same as calling [`Chain::record`]
    /// for each of them, but hashing them in one piece is several times as fast.
    #[inline]
    pub fn framed(&mut self, records: &[u8]) {
        self.hasher.update(&self.gathered);
        self.gathered.clear();
        self.hasher.update(records);
    }

    /// Returns the chain digest that the node has after this entry.
    #[inline]
    pub fn finish(mut self) -> [u8; 32] {
        self.hasher.update(&self.gathered);
        *self.hasher.finalize().as_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(prev: &[u8; 32], index: u64, time_ns: u64, records: &[&[u8]]) -> [u8; 32] {
        let mut chain = Chain::start(prev, index, time_ns);
        for record in records {
            chain.record(record);
        }
        chain.finish()
    }

    #[test]
    fn every_input_is_in_the_digest() {
        let base = link(&GENESIS, 7, 9, &[b"ab", b"c"]);
        assert_eq!(base, link(&GENESIS, 7, 9, &[b"ab", b"c"]));
        for other in [
            link(&base, 7, 9, &[b"ab", b"c"]),
            link(&GENESIS, 8, 9, &[b"ab", b"c"]),
            link(&GENESIS, 7, 8, &[b"ab", b"c"]),
            link(&GENESIS, 7, 9, &[b"a", b"bc"]),
            link(&GENESIS, 7, 9, &[b"c", b"ab"]),
            link(&GENESIS, 7, 9, &[b"ab"]),
            link(&GENESIS, 7, 9, &[b"ab", b"c", b""]),
        ] {
            assert_ne!(base, other);
        }
    }

    #[test]
    fn the_digest_is_the_hash_of_what_the_module_says() {
        let records: Vec<Vec<u8>> = (0..5000u32)
            .map(|number| vec![7; (number % 200) as usize])
            .collect();
        let mut wanted = [GENESIS.as_slice(), &7u64.to_le_bytes(), &9u64.to_le_bytes()].concat();
        for record in &records {
            wanted.extend_from_slice(&u32::try_from(record.len()).unwrap().to_le_bytes());
            wanted.extend_from_slice(record);
        }
        let records: Vec<&[u8]> = records.iter().map(Vec::as_slice).collect();
        assert_eq!(
            link(&GENESIS, 7, 9, &records),
            *blake3::hash(&wanted).as_bytes()
        );
    }
}
