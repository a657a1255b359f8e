//! Sums by group, while a read adds them up.
//!
//! Most reports show few groups of many accounts. Without a sum for each account, one pass through the transfers serves several times as
//! many accounts, and the sums stay in the caches of the processor.

use quorate_machine::Balance;

use crate::state::db::layout::as_index;

/// Adds `amount` to `sum`. Sums cannot overflow, because they are at most the totals of their ledger.
#[inline]
pub fn add(sum: &mut Balance, amount: Balance) {
    sum.debits += amount.debits;
    sum.credits += amount.credits;
}

/// Returns `sum` without `amount`, which is a part of it.
#[inline]
pub fn without(sum: Balance, amount: Balance) -> Balance {
    Balance {
        debits: sum.debits - amount.debits,
        credits: sum.credits - amount.credits,
    }
}

/// The sums of some groups of accounts. The accounts of a group are of one ledger.
pub struct GroupSums {
    /// The group of each account, by its [place](super::places).
    groups: Vec<u32>,
    sums: Vec<Balance>,
}

impl GroupSums {
    pub fn new(groups: Vec<u32>) -> GroupSums {
        let count = groups.iter().max().map_or(0, |last| as_index(*last) + 1);
        GroupSums {
            groups,
            sums: vec![Balance::default(); count],
        }
    }

    /// Gives each of so many accounts a group of its own.
    pub fn of_each(accounts: usize) -> GroupSums {
        GroupSums::new((0..).take(accounts).collect())
    }

    /// Returns the sum of the group that has the account at `place`.
    #[inline]
    pub fn of(&mut self, place: usize) -> &mut Balance {
        &mut self.sums[as_index(self.groups[place])]
    }

    pub fn clear(&mut self) {
        self.sums.fill(Balance::default());
    }

    /// Returns the sums by the numbers of their groups.
    pub fn into_vec(self) -> Vec<Balance> {
        self.sums
    }
}
