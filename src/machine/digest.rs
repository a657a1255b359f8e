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

/// The hasher gets multiples of this number of bytes. BLAKE3 processes many blocks at once, but
/// only those of one call, and only from an aligned offset. Other input takes five times as long.
const GATHERED_LEN: usize = 16 << 10;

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
        self.framed(&len.to_le_bytes());
        self.framed(bytes);
    }

    /// Adds several records, each preceded by its length as u32. The result is the same as calling [`Chain::record`]
    /// for each of them.
    #[inline]
    pub fn framed(&mut self, records: &[u8]) {
        let room = GATHERED_LEN - self.gathered.len();
        let Some((head, rest)) = records.split_at_checked(room) else {
            return self.gathered.extend_from_slice(records);
        };
        let (aligned, tail) = rest.as_chunks::<GATHERED_LEN>();
        self.gathered.extend_from_slice(head);
        self.hasher.update(&self.gathered);
        self.hasher.update(aligned.as_flattened());
        self.gathered.clear();
        self.gathered.extend_from_slice(tail);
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

    #[test]
    fn the_digest_does_not_depend_on_how_the_records_are_divided() {
        let framed: Vec<u8> = (0..30_000u32).flat_map(u32::to_le_bytes).collect();
        let head = [GENESIS.as_slice(), &7u64.to_le_bytes(), &9u64.to_le_bytes()].concat();
        let wanted = blake3::hash(&[&head[..], &framed].concat());
        let first_room = GATHERED_LEN - head.len();
        for len in [1, first_room, GATHERED_LEN, 50_000, framed.len()] {
            let mut chain = Chain::start(&GENESIS, 7, 9);
            framed.chunks(len).for_each(|part| chain.framed(part));
            assert_eq!(chain.finish(), *wanted.as_bytes(), "{len}");
        }
    }
}
