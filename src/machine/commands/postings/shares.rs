//! The arithmetic of fees and splits. No minor unit is lost or invented.

use serde::{Deserialize, Serialize};

use crate::mutants::{self, Mutant};
use crate::since;

/// Maximum number of decimal places of a percentage.
pub const SHARE_PLACES: u8 = 9;
/// The share that stands for 100%.
pub const WHOLE_SHARE: u64 = 100 * 10u64.pow(SHARE_PLACES as u32);

/// A share of a payment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// The size, from 0 to [`WHOLE_SHARE`].
    pub size: u64,
    /// Set if the part gets the fraction of a minor unit.
    pub rounds_up: bool,
}

impl Share {
    /// Returns this share of `paid`, rounded.
    fn of(self, paid: u128) -> u128 {
        if self.rounds_up {
            let others = WHOLE_SHARE.saturating_sub(self.size);
            paid.saturating_sub(fraction(paid, others.into(), WHOLE_SHARE.into()))
        } else {
            fraction(paid, self.size.into(), WHOLE_SHARE.into())
        }
    }
}

/// Returns the amounts of the `parts` of a payment, each of which has a fixed amount and a share.
/// Returns `None` if they exceed `paid` together.
///
/// A part that is rounded up takes its further unit from the payee. If the payee has no rest, the unit comes from the last
/// part that has more than its exact share.
pub fn divide(
    paid: u128,
    parts: impl Iterator<Item = (u128, Share)> + Clone,
    cluster_version: u8,
) -> Option<Vec<u128>> {
    if cluster_version < since::FEE_ROUNDED_ALONE
        || parts.clone().all(|(_, share)| !share.rounds_up)
    {
        return by_running_total(paid, parts);
    }
    let parts = Vec::from_iter(parts);
    let rounded_down = parts.iter().map(|&(fixed, share)| {
        (
            fixed,
            Share {
                rounds_up: false,
                ..share
            },
        )
    });
    let mut amounts = by_running_total(paid, rounded_down)?;
    let alone = |place: usize| parts[place].0.saturating_add(parts[place].1.of(paid));
    for place in (0..parts.len()).filter(|place| parts[*place].1.rounds_up) {
        if amounts[place] >= alone(place) {
            continue;
        }
        if amounts.iter().sum::<u128>() == paid {
            let Some(giver) = (0..parts.len()).rfind(|other| amounts[*other] > alone(*other))
            else {
                continue;
            };
            amounts[giver] = alone(giver);
        }
        amounts[place] = alone(place);
    }
    Some(amounts)
}

/// Rounds the running total of the shares, so that shares of 100% leave nothing over.
fn by_running_total(paid: u128, parts: impl Iterator<Item = (u128, Share)>) -> Option<Vec<u128>> {
    let (mut shares, mut shared, mut rest) = (0u64, 0u128, paid);
    let amount = |(fixed, share): (u128, Share)| {
        shares = shares
            .checked_add(share.size)
            .filter(|sum| *sum <= WHOLE_SHARE)?;
        let total = Share {
            size: shares,
            ..share
        }
        .of(paid);
        let amount = total.saturating_sub(shared).checked_add(fixed)?;
        shared = shared.max(total);
        rest = rest.checked_sub(amount)?;
        Some(amount)
    };
    parts.map(amount).collect()
}

/// The amounts of a transfer that a refund refers to.
#[derive(Clone, Copy, Debug, Default)]
pub struct Refundable {
    /// The amount that it has moved.
    pub whole: u128,
    /// The part that is not refunded yet.
    pub left: u128,
}

/// Returns what a refund of `amount` of `payment` returns of each of its `parts`.
/// `reversals` is the number of reversals that have restored the payment.
pub fn refunds_of_parts(
    amount: u128,
    payment: Refundable,
    parts: &[Refundable],
    reversals: u128,
) -> Vec<u128> {
    let wholes = Vec::from_iter(parts.iter().map(|part| part.whole));
    let refunded = if mutants::on(Mutant::RefundsRoundAlone) {
        0
    } else {
        payment.whole.saturating_sub(payment.left)
    };
    // Each refund returns the difference of two rounded totals. The errors of rounding thus never add up, and the last refund
    // completes each part.
    let [before, after] = [refunded, refunded.saturating_add(amount)]
        .map(|sum| returned(payment.whole, sum, &wholes));
    let due = after
        .into_iter()
        .zip(before)
        .map(|(after, before)| after.saturating_sub(before));
    // A part may have had refunds of its own.
    let mut amounts = Vec::from_iter(due.zip(parts).map(|(due, part)| due.min(part.left)));
    if amount == payment.left {
        add_rounding_rests(&mut amounts, parts, reversals);
    }
    amounts
}

/// Completes the `amounts` that the last refund of a payment returns of its `parts`.
///
/// A reversal restores the amounts of its own refund, which can have been rounded differently from the newest one. Each of the
/// `reversals` can thus leave up to two minor units for each part. A larger rest was kept on purpose.
fn add_rounding_rests(amounts: &mut [u128], parts: &[Refundable], reversals: u128) {
    let rest_max = reversals
        .saturating_mul(parts.len() as u128)
        .saturating_mul(2);
    for (amount, part) in amounts.iter_mut().zip(parts) {
        if part.left.saturating_sub(*amount) <= rest_max {
            *amount = part.left;
        }
    }
}

/// Returns how much of each of its `parts` belongs to the first `refunded` minor units of a payment
/// of `paid`. A refund returns the difference between this result after it and before it.
///
/// Each part takes its fraction of what the later parts leave. The amounts and the rest of the payee
/// therefore never fall as `refunded` grows. A fee is the first part, so it affects no split.
///
/// The parts of a refund can exceed it, if earlier refunds have left them out. A part for which the
/// later ones leave too little takes its fraction of the whole payment instead.
fn returned(paid: u128, refunded: u128, parts: &[u128]) -> Vec<u128> {
    let (mut paid_left, mut refunded_left) = (paid, refunded);
    let mut amounts = parts.to_vec();
    for amount in amounts.iter_mut().rev() {
        if let Some(rest) = paid_left.checked_sub(*amount) {
            *amount = fraction(*amount, refunded_left, paid_left);
            paid_left = rest;
            refunded_left = refunded_left.saturating_sub(*amount);
        } else {
            *amount = fraction(*amount, refunded, paid);
        }
    }
    amounts
}

/// Returns `amount * numerator / denominator`, rounded down and at most `amount`.
#[expect(
    clippy::arithmetic_side_effects,
    reason = "remainders stay below the denominator, and quotients below the amount"
)]
fn fraction(amount: u128, numerator: u128, denominator: u128) -> u128 {
    if numerator >= denominator {
        return amount;
    }
    if let Some(product) = amount.checked_mul(numerator) {
        return product / denominator;
    }
    // The product needs up to 256 bits, so it is built bit by bit as a quotient and a remainder.
    let add = |(quotient, remainder): (u128, u128), addend: u128| match remainder
        .checked_sub(denominator - addend)
    {
        Some(beyond) => (quotient + 1, beyond),
        None => (quotient, remainder + addend),
    };
    let (mut quotient, mut remainder) = (0, 0);
    for bit in (0..u128::BITS).rev() {
        (quotient, remainder) = add((2 * quotient, remainder), remainder);
        if amount >> bit & 1 == 1 {
            (quotient, remainder) = add((quotient, remainder), numerator);
        }
    }
    quotient
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fractions_of_the_largest_amounts_are_exact() {
        const MAX: u128 = u128::MAX;
        assert_eq!(fraction(MAX, MAX - 1, MAX), MAX - 1);
        assert_eq!(fraction(MAX - 1, MAX - 1, MAX), MAX - 2);
        assert_eq!(fraction(MAX, 2, 3), MAX / 3 * 2);
        assert_eq!(fraction(1 << 127, 3 << 100, 1 << 120), 3 << 107);
    }

    #[test]
    fn each_refunded_unit_comes_from_exactly_one_part() {
        let parts = [3, 33, 1, 33, 30];
        for refunded in 1..=100 {
            let [before, after] = [refunded - 1, refunded].map(|sum| returned(100, sum, &parts));
            assert!(
                before
                    .iter()
                    .zip(&after)
                    .all(|(before, after)| before <= after)
            );
            assert_eq!(after.iter().sum::<u128>(), refunded);
            assert_eq!(returned(100, refunded, &parts[1..]), after[1..]);
        }
        assert_eq!(returned(100, 100, &parts), parts);
    }

    #[test]
    fn parts_that_exceed_their_payment_return_in_full() {
        let parts = [1000, 70, 60];
        assert_eq!(returned(100, 0, &parts), [0; 3]);
        assert_eq!(returned(100, 50, &parts), [500, 35, 30]);
        assert_eq!(returned(100, 100, &parts), parts);
    }
}
