//! The money that the open holds of the books reserve in an account, and its comparison with the stated sums.

use quorate_machine::decimal;
use serde::{Deserialize, Serialize};

/// The columns of the two pending sums.
pub const PENDING: [&str; 2] = ["debits_pending", "credits_pending"];
/// How far the clock of the cluster may be ahead of this machine, in nanoseconds.
const SKEW_NS: u64 = 60_000_000_000;

/// The holds on one side of an account that are open at the end of the books. Some may have expired since.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Held {
    pub sum: u128,
    /// The part of the sum that never expires.
    lasting: u128,
    first_expiry_ns: Option<u64>,
}

impl Held {
    pub fn add(&mut self, amount: u128, expires_ns: Option<u64>) {
        self.sum = self.sum.saturating_add(amount);
        match expires_ns {
            None => self.lasting = self.lasting.saturating_add(amount),
            Some(time_ns) => {
                self.first_expiry_ns = Some(time_ns.min(self.first_expiry_ns.unwrap_or(u64::MAX)));
            }
        }
    }

    /// Returns true if a cluster with exactly these holds can have the sum `pending` at the time `now_ns`.
    fn can_be(&self, pending: u128, now_ns: u64) -> bool {
        let is_due = |time_ns| time_ns <= now_ns.saturating_add(SKEW_NS);
        let least = if self.first_expiry_ns.is_some_and(is_due) {
            self.lasting
        } else {
            self.sum
        };
        (least..=self.sum).contains(&pending)
    }
}

/// Says how the `stated` sums of the account `id` differ from its holds in the books, or from the `pending` sums that the cluster has
/// or will have at the time `now_ns`.
pub fn difference(
    id: &str,
    stated: [Option<u128>; 2],
    held: [Held; 2],
    pending: [u128; 2],
    (scale, now_ns): (u8, u64),
) -> Option<String> {
    let number = |minor| decimal::format(minor, scale);
    (0..2).find_map(|side| {
        let (stated, held) = (stated[side]?, held[side]);
        let start = || format!("{id} should have {} {}, but", PENDING[side], number(stated));
        if held.sum != stated {
            return Some(format!(
                "{} its open holds give {}. A hold past its expires_at counts only with the status held",
                start(),
                number(held.sum)
            ));
        }
        (!held.can_be(pending[side], now_ns))
            .then(|| format!("{} the holds in the cluster give {}", start(), number(pending[side])))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_hold_that_is_due_may_be_missing_in_the_cluster() {
        let mut held = Held::default();
        held.add(5, None);
        held.add(30, Some(10 * SKEW_NS));
        let possible = |now_ns| [4, 5, 35, 36].map(|pending| held.can_be(pending, now_ns));
        assert_eq!(possible(0), [false, false, true, false]);
        assert_eq!(possible(10 * SKEW_NS), [false, true, true, false]);
    }
}
