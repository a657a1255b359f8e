//! The pending sums of accounts in memory: a cache in front of their auxiliary rows.
//!
//! From cluster version 5 on, a change stays here until an index flush has written it, as that of a
//! balance does. Until then, the account is *pinned*.

use hashbrown::HashMap;
use quorate_machine::Balance;
use quorate_machine::id::AccountNumber;

/// Approximate memory that the sums of an account take, in bytes. The hash table is often half empty.
pub const SUMS_BYTES: usize = 2 * size_of::<(AccountNumber, Cached)>();

#[derive(Clone, Copy, Debug)]
struct Cached {
    sums: Balance,
    /// The round in which the account was last pinned, or 0.
    round: u32,
}

/// The cache of pending sums.
#[derive(Debug)]
pub struct PendingSums {
    cached: HashMap<AccountNumber, Cached>,
    /// The accounts that were pinned in the current round.
    changed: Vec<AccountNumber>,
    /// Number of the current round. A round ends when an index flush begins.
    round: u32,
    /// Last round whose changes are in the table.
    written: u32,
    /// Maximum number of accounts that are not pinned.
    capacity: usize,
    /// Number of accounts at which those that are not pinned leave.
    limit: usize,
}

impl PendingSums {
    /// Creates an empty cache for `capacity` accounts besides the pinned ones.
    pub fn new(capacity: usize) -> PendingSums {
        PendingSums {
            cached: HashMap::new(),
            changed: Vec::new(),
            round: 1,
            written: 0,
            capacity,
            limit: capacity,
        }
    }

    /// Returns the sums of `account` if they are in memory.
    #[inline]
    pub fn get(&self, account: AccountNumber) -> Option<Balance> {
        self.cached.get(&account).map(|cached| cached.sums)
    }

    /// Notes the sums that `account` has in its auxiliary row.
    pub fn keep(&mut self, account: AccountNumber, sums: Balance) {
        self.entry(account).sums = sums;
    }

    /// Changes the sums of `account`, and pins it.
    #[inline]
    pub fn change(&mut self, account: AccountNumber, sums: Balance) {
        let round = self.round;
        let before = std::mem::replace(self.entry(account), Cached { sums, round });
        if before.round != round {
            self.changed.push(account);
        }
    }

    #[inline]
    fn entry(&mut self, account: AccountNumber) -> &mut Cached {
        if self.cached.len() > self.limit {
            self.evict();
        }
        let sums = Balance::default();
        self.cached
            .entry(account)
            .or_insert(Cached { sums, round: 0 })
    }

    /// Removes all accounts that are not pinned. Those that are in use come back with one read each.
    #[cold]
    fn evict(&mut self) {
        self.cached.retain(|_, cached| cached.round > self.written);
        // The next scan waits for at least as many new accounts as it must pass over.
        self.limit = self.cached.len() + self.capacity.max(self.cached.len());
        self.cached.shrink_to(self.limit);
    }

    /// Returns the pinned accounts with their sums, in any order.
    pub fn pinned(&self) -> impl Iterator<Item = (AccountNumber, Balance)> {
        let pinned = self.cached.iter();
        let pinned = pinned.filter(|(_, cached)| cached.round > self.written);
        pinned.map(|(account, cached)| (*account, cached.sums))
    }

    /// Returns the memory that the changes of the current round take, in bytes.
    pub fn changed_bytes(&self) -> usize {
        self.changed.len() * SUMS_BYTES
    }

    /// Ends the round, because an index flush begins. Returns the accounts that have changed.
    pub fn end_round(&mut self) -> Vec<AccountNumber> {
        self.round += 1;
        std::mem::take(&mut self.changed)
    }

    /// Unpins the accounts that have not changed in the current round, because an index flush has
    /// written the sums of all earlier rounds.
    pub fn unpin(&mut self) {
        self.written = self.round - 1;
        self.limit = self.capacity + self.changed.len();
    }
}
