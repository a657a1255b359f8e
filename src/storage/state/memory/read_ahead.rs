//! The past balances that some lists of accounts will need next.
//!
//! Each page of a list is a request of its own, and would read the chunks of the journal again that the page before it has read. The
//! balances at a log index never change, so a list that continues adds up its next pages together, and keeps the result here.

use std::collections::VecDeque;

use hashbrown::HashMap;
use quorate_machine::Balance;
use quorate_machine::id::AccountNumber;

use crate::state::span::Span;

/// Number of lists that are remembered. A list that has lost its place begins to read ahead anew.
pub const LISTS_MAX: usize = 2;

/// A list, and the place at which it continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListPlace {
    /// Log index of the balances.
    pub index: u64,
    /// The span and the code of the transfers that count, unless all do.
    pub terms: Option<(Span, Option<u32>)>,
    pub ledger: Option<String>,
    pub prefix: String,
    pub after: Option<String>,
}

/// What is known about one list.
#[derive(Debug, Default)]
pub struct ListBalances {
    /// Number of accounts that it has shown.
    pub shown: usize,
    /// Set once a read ahead has not ended in time. The later pages then read only their own accounts.
    pub is_too_slow: bool,
    pub balances: HashMap<AccountNumber, Balance>,
}

/// The lists that have not ended, the one with the oldest page first.
#[derive(Debug, Default)]
pub struct ReadAhead(VecDeque<(ListPlace, ListBalances)>);

impl ReadAhead {
    /// Removes and returns the list that continues at `place`.
    pub fn take(&mut self, place: &ListPlace) -> Option<ListBalances> {
        let found = self.0.iter().position(|(other, _)| other == place)?;
        self.0.remove(found).map(|(_, ahead)| ahead)
    }

    pub fn keep(&mut self, place: ListPlace, ahead: ListBalances) {
        if self.0.len() == LISTS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((place, ahead));
    }
}
