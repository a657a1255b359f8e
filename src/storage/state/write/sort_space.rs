//! Memory in which index flushes sort. It is kept from one index flush to the next, because each
//! new page of memory causes a page fault, and the operating system must fill it with zeros.

/// The memory is freed if it is more than this many times as large as an index flush has needed.
const SPARE_FACTOR_MAX: usize = 4;

/// Memory for one sort at a time.
#[derive(Debug, Default)]
pub struct SortSpace {
    words: Vec<u64>,
    /// Largest number of words that a sort has needed since the last [`SortSpace::trim`].
    needed: usize,
}

impl SortSpace {
    /// Returns room for `count` items of `N` words. Its content is left from earlier sorts.
    pub fn items<const N: usize>(&mut self, count: usize) -> &mut [[u64; N]] {
        let len = count * N;
        self.needed = self.needed.max(len);
        if len > self.words.capacity() {
            // The old memory is freed first, so that the two never add up.
            self.words = Vec::new();
            // The next index flush may be a little larger. Pages that it does not use cost nothing.
            self.words.reserve_exact(len + len / 8);
        }
        self.words.resize(len.max(self.words.len()), 0);
        self.words[..len].as_chunks_mut().0
    }

    /// Ends an index flush. Frees the memory if only a small part of it was needed.
    pub fn trim(&mut self) {
        if std::mem::take(&mut self.needed) < self.words.len() / SPARE_FACTOR_MAX {
            self.words = Vec::new();
        }
    }
}
