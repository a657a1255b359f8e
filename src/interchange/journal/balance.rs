//! Finds the transactions of a journal that lack a posting. Without this check, [`CONVERSION`](super::CONVERSION) would take its place.

use std::collections::BTreeMap;

use super::posting::Posting;
use super::reader::PostingReader;
use crate::problem::{Problem, Unreadable};

const UNBALANCED: &str = "the transaction does not balance: the file is cut, or a filter has left a posting out. Export whole transactions";

/// Checks the exact amounts of the transactions, before any is rounded.
pub struct BalanceCheck<'a> {
    reader: &'a PostingReader,
    /// For each commodity, the sum of the postings that stand apart, and the line at which it last left zero.
    open: BTreeMap<String, (i128, usize)>,
    wrong: Unreadable,
}

impl BalanceCheck<'_> {
    pub fn new(reader: &PostingReader) -> BalanceCheck<'_> {
        BalanceCheck {
            reader,
            open: BTreeMap::new(),
            wrong: Unreadable::default(),
        }
    }

    pub fn add(&mut self, transaction: &[&Posting]) {
        let line = transaction[0].line;
        // An amount that is too large is refused later.
        let Some(sums) = self.sums(transaction) else {
            return;
        };
        let has = |sign| sums.values().any(|sum| sum.signum() == sign);
        if has(1) == has(-1) {
            return;
        }
        if sums.len() > 1 {
            // Lots that change only their cost look the same, because the prices are missing. But a cut hits only the last transaction.
            if transaction.last().map(|last| last.line) == Some(self.reader.last_line) {
                let detail = format!(
                    "{UNBALANCED}. If this one is whole, balance it with the account equity:conversion"
                );
                self.wrong.add(Problem::new(line, detail));
            }
        } else if self.reader.has_postings_apart() {
            for (commodity, change) in sums {
                let (sum, first) = self.open.entry(commodity.to_owned()).or_default();
                if *sum == 0 {
                    *first = line;
                }
                *sum = sum.wrapping_add(change);
            }
        } else {
            self.wrong.add(Problem::new(line, UNBALANCED));
        }
    }

    pub fn finish(mut self) -> Result<(), Unreadable> {
        for (_, line) in self.open.into_values().filter(|(sum, _)| *sum != 0) {
            self.wrong.add(Problem::new(line, UNBALANCED));
        }
        self.wrong.unless(())
    }

    /// Returns the sum of each commodity in the postings that must balance.
    fn sums<'p>(&self, transaction: &[&'p Posting]) -> Option<BTreeMap<&'p str, i128>> {
        let mut sums: BTreeMap<&str, i128> = BTreeMap::new();
        for posting in transaction.iter().filter(|posting| !posting.is_unbalanced) {
            let (finest, _) = &self.reader.commodities[&posting.commodity].finest;
            let change = posting
                .signed(&posting.amount, finest.needed_places())
                .ok()?;
            if change != 0 {
                let sum = sums.entry(&posting.commodity).or_default();
                *sum = sum.checked_add(change)?;
            }
        }
        Some(sums)
    }
}
