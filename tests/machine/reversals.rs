//! Long sequences of refunds and reversals of one payment. The balances are judged directly, so that a
//! wrong rule is found even if the model shares it.

use proptest::prelude::*;
use quorate_machine::Memory;

use crate::draw::{CASES, for_some};
use crate::history::assert_rebuilds;
use crate::market::draw::{Dice, pick, up_to};
use crate::market::model::Market;
use crate::market::{ACCOUNTS, Kind, Order, Posting, Rules, Subject};
use crate::payments::{apply, dice, open, parts, single, to_ann};

/// Number of steps after the payment.
const STEPS: usize = 60;

/// A payment with a fee and three splits, and its steps.
struct Sale {
    store: Memory,
    model: Market,
    /// The postings of each accepted transaction. The payment comes first.
    posted: Vec<Vec<Posting>>,
}

impl Sale {
    fn draw(dice: &mut Dice<'_>) -> Sale {
        let mut sale = Sale {
            store: open(Rules::Newest),
            model: Market::default(),
            posted: Vec::new(),
        };
        sale.post(Order {
            parts: parts(&[10, 30, 30, 30].map(|most| up_to(most, dice))),
            ..to_ann(Kind::Transfer, up_to(pick([20, 300], dice), dice))
        });
        sale
    }

    /// Forces `order`, so that no limit of an account hides a refund that is too large.
    fn post(&mut self, order: Order) {
        let deal = single(
            &format!("t{}", self.store.applied()),
            Order {
                force: true,
                ..order
            },
        );
        let receipt = apply(&mut self.store, &self.model, &deal);
        self.posted.extend(receipt.clone());
        for (kept, paid) in self.kept().into_iter().zip(&self.posted[0]) {
            assert!(
                (0..=paid.amount).contains(&kept),
                "{kept} of {paid:?} after {deal:?}"
            );
        }
        assert_eq!(receipt, self.model.apply(&deal), "{deal:?}");
    }

    /// Returns how much of the payment and of each part has not been returned.
    fn kept(&self) -> Vec<i64> {
        let balance = |id: &str| {
            let (_, number) = ACCOUNTS
                .iter()
                .zip(1..)
                .find(|(known, _)| known.0 == id)
                .expect("an account");
            let sums = self.store.account(number).expect("an account").balance;
            i64::try_from(sums.credits.cast_signed() - sums.debits.cast_signed())
                .expect("a small sum")
        };
        let kept = |paid: &Posting| match paid.role {
            None => -balance(&paid.accounts[0]),
            Some(_) => balance(&paid.accounts[1]),
        };
        self.posted[0].iter().map(kept).collect()
    }
}

fn refund(of: &[Posting], name: Option<String>, amount: Option<i64>) -> Order {
    Order::plain(
        Kind::Refund,
        Subject::Earlier(of[0].id.clone(), name),
        amount,
    )
}

#[test]
fn no_sequence_of_refunds_and_reversals_returns_more_than_was_paid() {
    for_some(CASES / 4, &any::<u64>().no_shrink(), |seed| {
        let dice = &mut dice(seed);
        let mut sale = Sale::draw(dice);
        for _ in 0..STEPS {
            let newest = sale.posted.iter().rev().take(3);
            let of = pick(
                newest.chain([&sale.posted[0], pick(&sale.posted, dice)]),
                dice,
            );
            let one = pick([&of[0], pick(of, dice)], dice);
            let amount = (one.name.is_some() && dice(3) > 0).then(|| up_to(one.amount, dice));
            sale.post(Order {
                reversal: one.kind == Kind::Refund && dice(3) > 0,
                keep_fee: one.role.is_none() && dice(4) == 0,
                ..refund(of, one.name.clone(), amount)
            });
        }
        assert_rebuilds(&sale.store);
        Ok(())
    });
}

#[test]
fn proportional_refunds_with_reversals_between_them_return_each_part_exactly() {
    for_some(CASES / 4, &any::<u64>().no_shrink(), |seed| {
        let dice = &mut dice(seed);
        let mut sale = Sale::draw(dice);
        let payment = sale.posted[0].clone();
        let largest = up_to(payment[0].amount / pick([1, 10], dice) + 1, dice);
        for step in 0.. {
            let kept = sale.kept();
            if kept[0] == 0 {
                prop_assert!(
                    kept.iter().all(|part| *part == 0),
                    "{kept:?} is left of {payment:?}"
                );
            }
            let refunds = Vec::from_iter(
                sale.posted[1..]
                    .iter()
                    .filter(|of| sale.model.left(&of[0]) > 0),
            );
            let reversal = step < STEPS && !refunds.is_empty() && (kept[0] == 0 || dice(5) < 2);
            let of = if reversal {
                pick(refunds, dice)
            } else {
                &payment
            };
            let amount = up_to(largest, dice).min(sale.model.left(&of[0]));
            if amount == 0 {
                prop_assert_eq!(kept[0], 0);
                break;
            }
            sale.post(Order {
                reversal,
                ..refund(of, None, Some(amount))
            });
        }
        Ok(())
    });
}
