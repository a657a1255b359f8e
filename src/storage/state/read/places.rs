//! A set of accounts for a read that meets them in the order of the log.

use hashbrown::HashMap;
use quorate_machine::id::AccountNumber;

use crate::state::db::layout::as_index;

/// An array may have this many cells for each account. It is then at most as large as a hash table.
const CELLS_PER_ACCOUNT: usize = 4;

/// Some different accounts, each with its *place*: its index in the list, and in the lists of results.
pub struct Places<'a> {
    numbers: &'a [AccountNumber],
    by_number: ByNumber,
}

/// A sweep looks up two accounts for each transfer, so its time depends on whether this fits into the caches of the processor.
enum ByNumber {
    /// Has a cell for each number from `first` on, with the place or with `u32::MAX`.
    Dense {
        first: AccountNumber,
        cells: Vec<u32>,
    },
    Sparse(HashMap<AccountNumber, usize>),
}

impl<'a> Places<'a> {
    pub fn new(numbers: &'a [AccountNumber]) -> Places<'a> {
        let first = numbers.iter().copied().min().unwrap_or(0);
        let len = numbers
            .iter()
            .max()
            .map_or(0, |last| as_index(last - first) + 1);
        let by_number = if len <= CELLS_PER_ACCOUNT * numbers.len() {
            let mut cells = vec![u32::MAX; len];
            for (number, place) in numbers.iter().zip(0..) {
                cells[as_index(number - first)] = place;
            }
            ByNumber::Dense { first, cells }
        } else {
            ByNumber::Sparse(numbers.iter().copied().zip(0..).collect())
        };
        Places { numbers, by_number }
    }

    pub fn numbers(&self) -> &'a [AccountNumber] {
        self.numbers
    }

    #[inline]
    pub fn of(&self, number: AccountNumber) -> Option<usize> {
        match &self.by_number {
            ByNumber::Dense { first, cells } => {
                let cell = *cells.get(as_index(number.checked_sub(*first)?))?;
                (cell != u32::MAX).then_some(as_index(cell))
            }
            ByNumber::Sparse(places) => places.get(&number).copied(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_and_distant_numbers_have_their_places() {
        for numbers in [&[][..], &[7], &[9, 5, 6], &[900, 5, 60]] {
            let places = Places::new(numbers);
            for number in 0..1000 {
                let wanted = numbers.iter().position(|own| *own == number);
                assert_eq!(places.of(number), wanted, "{number} in {numbers:?}");
            }
        }
    }
}
