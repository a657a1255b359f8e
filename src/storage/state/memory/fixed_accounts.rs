//! The fields of accounts that never change, for readers. Each transfer in a response needs the ids of both of its accounts.

use std::sync::Arc;

use quorate_machine::id::AccountNumber;

use crate::state::db::layout::{AccountFixed, as_index};

/// A direct-mapped cache. Accounts are numbered without gaps, so none displaces another while all of them fit.
#[derive(Debug)]
pub struct FixedAccounts {
    capacity: usize,
    slots: Vec<Option<(AccountNumber, Arc<AccountFixed>)>>,
}

impl FixedAccounts {
    pub fn new(capacity: usize) -> FixedAccounts {
        FixedAccounts {
            capacity,
            slots: Vec::new(),
        }
    }

    #[inline]
    pub fn get(&self, number: AccountNumber) -> Option<Arc<AccountFixed>> {
        let (own, fixed) = self.slots.get(as_index(number) % self.capacity)?.as_ref()?;
        (*own == number).then(|| Arc::clone(fixed))
    }

    pub fn set(&mut self, number: AccountNumber, fixed: Arc<AccountFixed>) {
        let slot = as_index(number) % self.capacity;
        if slot >= self.slots.len() {
            self.slots.resize(slot + 1, None);
        }
        self.slots[slot] = Some((number, fixed));
    }
}
