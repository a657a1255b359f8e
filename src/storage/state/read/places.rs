//! A set of accounts for a read that meets them in the order of the log.

use hashbrown::HashTable;
use quorate_machine::id::AccountNumber;

use crate::state::memory::accounts::hash;

/// Some different accounts, each with its *place*: its index in the list, and in the lists of results.
pub struct Places<'a> {
    numbers: &'a [AccountNumber],
    by_number: HashTable<(AccountNumber, usize)>,
}

impl<'a> Places<'a> {
    pub fn new(numbers: &'a [AccountNumber]) -> Places<'a> {
        let mut by_number = HashTable::with_capacity(numbers.len());
        for (place, &number) in numbers.iter().enumerate() {
            by_number.insert_unique(hash(number), (number, place), |(other, _)| hash(*other));
        }
        Places { numbers, by_number }
    }

    pub fn numbers(&self) -> &'a [AccountNumber] {
        self.numbers
    }

    #[inline]
    pub fn of(&self, number: AccountNumber) -> Option<usize> {
        let is_it = |(other, _): &(AccountNumber, usize)| *other == number;
        Some(self.by_number.find(hash(number), is_it)?.1)
    }
}
