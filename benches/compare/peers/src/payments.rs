//! The payments of one connection to PostgreSQL, as parameters of the functions in
//! `benches/compare/postgres.sql`. Ids and amounts have the forms of those of `quorate bench`.

use std::hash::{BuildHasher, RandomState};

use crate::options::{IdOrder, Options, Random, Workload};

/// The parameters of a statement, as text.
pub(crate) type Params = Vec<Vec<u8>>;

/// See the module.
#[derive(Debug)]
pub(crate) struct Payments {
    options: Options,
    random: Random,
    /// Has other keys in each connection of each run, so that no id repeats.
    hasher: RandomState,
    /// Beginning of all ascending ids.
    prefix: String,
    made: u64,
}

impl Payments {
    /// The payments of connection number `number`.
    pub(crate) fn new(options: &Options, number: usize) -> Payments {
        let hasher = RandomState::new();
        Payments {
            options: options.clone(),
            random: Random::new(number),
            prefix: format!("{:08x}-{number:05}", hasher.hash_one(number) >> 32),
            hasher,
            made: 0,
        }
    }

    /// Returns the parameters that place the next holds, and those that capture them.
    pub(crate) fn next(&mut self) -> (Params, Params) {
        let mut columns: [Vec<String>; 5] = Default::default();
        for _ in 0..self.options.items() {
            let (debit, credit) = self.random.accounts(self.options.accounts);
            let amount = 100 + self.random.below(1000);
            let row = [
                self.id(""),
                self.id("-c"),
                debit.to_string(),
                credit.to_string(),
                amount.to_string(),
            ];
            for (column, value) in columns.iter_mut().zip(row) {
                column.push(value);
            }
            self.made += 1;
        }
        let [holds, captures, debits, credits, amounts] = columns.map(|column| self.param(&column));
        (
            vec![holds.clone(), debits, credits, amounts],
            vec![captures, holds],
        )
    }

    fn id(&self, suffix: &str) -> String {
        if self.options.ids == IdOrder::Random {
            let [first, second] =
                [0, 1].map(|half| self.hasher.hash_one((self.made, suffix, half)));
            format!("{first:016x}{second:016x}")
        } else {
            format!("{}-{:010}{suffix}", self.prefix, self.made)
        }
    }

    /// Returns an array for a batch, and otherwise the only value.
    fn param(&self, values: &[String]) -> Vec<u8> {
        let values = values.join(",");
        if self.options.workload == Workload::PaymentBatch {
            format!("{{{values}}}").into_bytes()
        } else {
            values.into_bytes()
        }
    }
}
