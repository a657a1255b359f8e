//! Pseudorandom numbers from SplitMix64. Recorded seeds rely on its sequence, so it must not
//! change.

use std::time::Duration;

/// Returns number `n` of the sequence of `seed`. Threads can share a sequence through a counter.
pub fn nth(seed: u64, n: u64) -> u64 {
    let state = seed.wrapping_add(n.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A generator of pseudorandom numbers.
#[derive(Clone, Debug)]
pub struct Random {
    seed: u64,
    drawn: u64,
}

impl Random {
    /// Begins the sequence of a seed.
    pub fn new(seed: u64) -> Random {
        Random { seed, drawn: 0 }
    }

    /// Returns the next number.
    pub fn next_u64(&mut self) -> u64 {
        self.drawn += 1;
        nth(self.seed, self.drawn)
    }

    /// A number below `end`, which is not zero.
    pub fn below(&mut self, end: u64) -> u64 {
        self.next_u64() % end
    }

    /// A number from `low` up to but not including `high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low)
    }

    /// Returns true with a probability of `share` percent.
    pub fn percent(&mut self, share: u64) -> bool {
        self.below(100) < share
    }

    /// Returns a random element. The slice must not be empty.
    pub fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        let at = self.below(from.len() as u64);
        &from[usize::try_from(at).expect("below the length of a slice")]
    }

    /// Some time below `most`.
    pub fn time(&mut self, most: Duration) -> Duration {
        let most = u64::try_from(most.as_micros()).unwrap_or(u64::MAX);
        Duration::from_micros(self.below(most.max(1)))
    }

    /// A latency in nanoseconds around `mean_ms`, with a long tail, as networks and disks have it.
    pub fn latency(&mut self, mean_ms: f64) -> u64 {
        let uniform = (self.below(1_000_000) as f64 + 1.0) / 1_000_001.0;
        let latency = Duration::from_secs_f64(mean_ms / 1e3 * (0.4 - 0.6 * uniform.ln()));
        u64::try_from(latency.as_nanos()).expect("far below centuries")
    }
}
