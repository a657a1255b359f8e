//! Ordered sets that take little memory if their members lie close together.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use quorate_machine::Position;

use crate::state::db::layout::as_index;

/// A set of positions, with a word of bits for up to 64 neighbors in an entry.
#[derive(Debug, Default)]
pub struct PositionSet(BTreeMap<Position, u64>);

fn word_of(at: Position) -> Position {
    Position {
        record: at.record / 64,
        ..at
    }
}

fn ones(bits: u64) -> impl DoubleEndedIterator<Item = u32> {
    (bits.trailing_zeros()..64 - bits.leading_zeros()).filter(move |bit| bits >> bit & 1 == 1)
}

impl PositionSet {
    /// Adds or removes a position.
    pub fn set(&mut self, at: Position, is_member: bool) {
        let (word, bit) = (self.0.entry(word_of(at)), 1 << (at.record % 64));
        if is_member {
            *word.or_default() |= bit;
        } else if let Entry::Occupied(mut word) = word {
            *word.get_mut() &= !bit;
            if *word.get() == 0 {
                word.remove();
            }
        }
    }

    /// Returns whether `at` is a member.
    #[inline]
    pub fn contains(&self, at: Position) -> bool {
        let word = self.0.get(&word_of(at));
        word.is_some_and(|word| word >> (at.record % 64) & 1 == 1)
    }

    /// Returns the members from `from` (inclusive) to `to` (exclusive), in order.
    pub fn range(&self, from: Position, to: Position) -> impl DoubleEndedIterator<Item = Position> {
        let words = self.0.range(word_of(from)..=word_of(to.max(from)));
        let all = words.flat_map(|(word, bits)| {
            ones(*bits).map(|bit| Position {
                record: word.record * 64 + bit,
                ..*word
            })
        });
        all.filter(move |at| (from..to).contains(at))
    }
}

/// A set of accounts, with one bit for each account.
#[derive(Debug, Default)]
pub struct AccountSet(Vec<u64>);

impl AccountSet {
    /// Adds or removes the account with this number. Returns whether it was a member.
    #[inline]
    pub fn set(&mut self, number: u64, is_member: bool) -> bool {
        let (word, bit) = (as_index(number / 64), number % 64);
        if word >= self.0.len() {
            self.0.resize(word + 1, 0);
        }
        let before = self.0[word];
        self.0[word] = before & !(1 << bit) | u64::from(is_member) << bit;
        before >> bit & 1 == 1
    }

    /// Returns whether the account with this number is a member.
    pub fn contains(&self, number: u64) -> bool {
        let word = self.0.get(as_index(number / 64));
        word.is_some_and(|word| word >> (number % 64) & 1 == 1)
    }

    /// Returns the members above the number `after`, in order.
    pub fn after(&self, after: u64) -> impl Iterator<Item = u64> {
        let words = (0u64..).zip(&self.0).skip(as_index(after / 64));
        let all =
            words.flat_map(|(word, bits)| ones(*bits).map(move |bit| word * 64 + u64::from(bit)));
        all.filter(move |number| *number > after)
    }
}
