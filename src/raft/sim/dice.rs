//! Random choices in a simulation, made by numbers from its seed.

use std::cell::RefCell;

/// Sequence of numbers (SplitMix64) that is the same on every machine and in every version.
#[derive(Clone, Debug)]
pub(crate) struct Dice(u64);

impl Dice {
    pub(crate) fn new(seed: u64) -> Dice {
        Dice(seed)
    }

    /// Returns any number.
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a number below `end`, which must not be zero.
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    /// Returns a number from `low` up to and including `high`.
    pub(crate) fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low + 1)
    }

    /// Returns true in `share` of a hundred cases.
    pub(crate) fn percent(&mut self, share: u64) -> bool {
        self.below(100) < share
    }
}

thread_local! {
    /// Source of random numbers for the nodes of the simulation on this thread. The nodes take turns, so the order of draws is
    /// deterministic.
    static SHARED: RefCell<Option<Dice>> = const { RefCell::new(None) };
}

/// Starts a simulation on this thread, or ends it if there is no seed.
pub(crate) fn set(seed: Option<u64>) {
    SHARED.set(seed.map(Dice::new));
}

/// Returns whether this thread runs a simulation.
pub(crate) fn is_simulated() -> bool {
    SHARED.with_borrow(Option::is_some)
}

/// Calls `roll` with the dice of the simulation on this thread. Returns `None` if there is no simulation.
pub(crate) fn roll<T>(roll: impl FnOnce(&mut Dice) -> T) -> Option<T> {
    SHARED.with_borrow_mut(|dice| dice.as_mut().map(roll))
}
