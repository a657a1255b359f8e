//! The pending sums of accounts in memory: a cache in front of their auxiliary rows.
//!
//! From cluster version 5 on, a change stays here until an index flush has written it, as that of a
//! balance does. Until then, the account is *pinned*.

use quorate_machine::Balance;
use quorate_machine::id::AccountNumber;

use super::sharded::ShardedMap;

/// Approximate memory that the sums of an account take, in bytes. The hash table is often half empty.
pub const SUMS_BYTES: usize = 2 * size_of::<(AccountNumber, Cached)>();
/// Number of accounts that each change examines for eviction while the cache is too large.
const SWEPT_PER_CHANGE: usize = 8;

#[derive(Clone, Copy, Debug)]
struct Cached {
    sums: Balance,
    /// The round in which the account was last pinned, or 0.
    round: u32,
}

/// The cache of pending sums.
#[derive(Debug)]
pub struct PendingSums {
    cached: ShardedMap<AccountNumber, Cached>,
    /// The accounts that were pinned in the current round.
    changed: Vec<AccountNumber>,
    /// Number of the current round. A round ends when an index flush begins.
    round: u32,
    /// Last round whose changes are in the table.
    written: u32,
    /// Maximum number of accounts that are not pinned.
    capacity: usize,
    /// Number of accounts that the running index flush writes.
    frozen: usize,
}

impl PendingSums {
    /// Creates an empty cache for `capacity` accounts besides the pinned ones.
    pub fn new(capacity: usize) -> PendingSums {
        PendingSums {
            cached: ShardedMap::default(),
            changed: Vec::new(),
            round: 1,
            written: 0,
            capacity,
            frozen: 0,
        }
    }

    /// Returns the sums of `account` if they are in memory.
    #[inline]
    pub fn get(&self, account: AccountNumber) -> Option<Balance> {
        self.cached.get(account).map(|cached| cached.sums)
    }

    /// Notes the sums that `account` has in its auxiliary row.
    pub fn keep(&mut self, account: AccountNumber, sums: Balance) {
        let round = self.cached.get(account).map_or(0, |cached| cached.round);
        self.set(account, Cached { sums, round });
    }

    /// Changes the sums of `account`, and pins it.
    #[inline]
    pub fn change(&mut self, account: AccountNumber, sums: Balance) {
        let round = self.round;
        let before = self.set(account, Cached { sums, round });
        if before.is_none_or(|before| before.round != round) {
            self.changed.push(account);
        }
    }

    /// Stores the sums of `account`, and returns the earlier ones. Accounts that are not pinned may leave. Those that are in use come
    /// back with one read each.
    #[inline]
    fn set(&mut self, account: AccountNumber, cached: Cached) -> Option<Cached> {
        if self.cached.len() > self.capacity + self.frozen + self.changed.len() {
            let is_pinned = |cached: &Cached| cached.round > self.written;
            self.cached.sweep(SWEPT_PER_CHANGE, is_pinned);
        }
        self.cached.insert(account, cached)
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
        self.frozen = self.changed.len();
        std::mem::take(&mut self.changed)
    }

    /// Unpins the accounts that have not changed in the current round, because an index flush has
    /// written the sums of all earlier rounds.
    pub fn unpin(&mut self) {
        self.written = self.round - 1;
        self.frozen = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_accounts_that_are_not_pinned_leave() {
        let sums = Balance {
            debits: 1,
            credits: 2,
        };
        let mut pending = PendingSums::new(100);
        let has_all = |pending: &PendingSums, mut accounts: std::ops::Range<u64>| {
            accounts.all(|account| pending.get(account) == Some(sums))
        };
        (0..1000).for_each(|account| pending.change(account, sums));
        assert_eq!(pending.end_round().len(), 1000);
        (1000..1500).for_each(|account| pending.change(account, sums));
        (500..9000).for_each(|account| pending.keep(account, sums));
        assert!(has_all(&pending, 0..1500) && pending.cached.len() < 2000);
        pending.unpin();
        (9000..10_000).for_each(|account| pending.keep(account, sums));
        assert!(has_all(&pending, 1000..1500) && pending.cached.len() < 800);
    }
}
