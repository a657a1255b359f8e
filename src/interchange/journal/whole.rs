//! Finds the transactions of a journal that lack a posting. Without this check, [`CONVERSION`](super::CONVERSION) would take its place.

use std::collections::BTreeMap;

use super::{Posting, by_transaction};
use crate::problem::{Problem, Unreadable};

const UNBALANCED: &str = "the transaction does not balance: the file is cut, or a filter has left a posting out. Export whole transactions";

/// Checks the exact amounts of `postings`, before any is rounded. If `are_apart`, a posting with a date of its own stands as a
/// transaction of its own, as in `ledger csv`, so that only the sum of a commodity counts.
pub fn check(postings: &[Posting], are_apart: bool) -> Result<(), Unreadable> {
    let mut places: BTreeMap<&str, u8> = BTreeMap::new();
    for posting in postings {
        let most = places.entry(&posting.commodity).or_default();
        *most = posting.amount.needed_places().max(*most);
    }
    let mut wrong = Unreadable::default();
    // For each commodity, the sum so far and the line at which it last left zero.
    let mut open: BTreeMap<&str, (i128, usize)> = BTreeMap::new();
    for transaction in by_transaction(postings) {
        let line = transaction[0].line;
        // An amount that is too large is refused later.
        let Some(sums) = sums(&transaction, &places) else {
            continue;
        };
        let has = |sign| sums.values().any(|sum| sum.signum() == sign);
        if has(1) == has(-1) {
            continue;
        }
        if sums.len() > 1 {
            // Lots that change only their cost look the same, because the prices are missing. But a cut hits only the last transaction.
            if transaction.last().map(|last| last.line) == postings.last().map(|last| last.line) {
                let detail = format!(
                    "{UNBALANCED}. If this one is whole, balance it with the account equity:conversion"
                );
                wrong.add(Problem::new(line, detail));
            }
        } else if are_apart {
            for (commodity, change) in sums {
                let (sum, first) = open.entry(commodity).or_default();
                if *sum == 0 {
                    *first = line;
                }
                *sum = sum.wrapping_add(change);
            }
        } else {
            wrong.add(Problem::new(line, UNBALANCED));
        }
    }
    for (_, line) in open.into_values().filter(|(sum, _)| *sum != 0) {
        wrong.add(Problem::new(line, UNBALANCED));
    }
    wrong.unless(())
}

/// Returns the sum of each commodity in the postings that must balance, with its number of decimal `places`.
fn sums<'a>(
    transaction: &[&'a Posting],
    places: &BTreeMap<&str, u8>,
) -> Option<BTreeMap<&'a str, i128>> {
    let mut sums: BTreeMap<&str, i128> = BTreeMap::new();
    for posting in transaction.iter().filter(|posting| !posting.is_unbalanced) {
        let change = posting.change(places[&*posting.commodity]).ok()?;
        if change != 0 {
            let sum = sums.entry(&posting.commodity).or_default();
            *sum = sum.checked_add(change)?;
        }
    }
    Some(sums)
}
