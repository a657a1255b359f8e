//! The ledger at one log index, while later entries are applied: the snapshot of the [MVCC](super) of this folder.
//!
//! Records never change, so a comparison of their positions suffices. All that entries overwrite is read through
//! [`Locked`], which prefers the [undo log](crate::state::memory::old_values) to the present values.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::RwLockReadGuard;

use quorate_machine::id::AccountNumber;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::row_write::RowKey;
use quorate_machine::store::mark_key;
use quorate_machine::{Balance, Left, Position};

use super::indexes::open_holds::HoldsOfAccount;
use super::{At, Order, View};
use crate::state::core::Core;
use crate::state::memory::live::Live;
use crate::state::memory::old_values::{Forgotten, Versions};
use crate::state::read_fault::ReadFault;

/// Number of attempts of one read. An attempt on the present state fails only if writes replace all old values meanwhile.
const ATTEMPTS: usize = 8;

/// The ledger after one log entry. Each method shows that state or fails, and may wait for the disk.
pub struct Reading<'a> {
    pub(crate) view: &'a View,
    pub(crate) core: &'a Core,
    pub(crate) index: u64,
    /// Set once a method has needed a value that this node has forgotten.
    is_overtaken: Cell<bool>,
}

impl View {
    /// Calls `read` with the ledger after the applied entry at `index`, by default the last one. If `read` needs a value that
    /// this node has forgotten, it is called again with the present state. The result names the state of the last call.
    pub fn read<T, E: From<ReadFault>>(
        &self,
        mut index: Option<u64>,
        mut read: impl FnMut(&Reading<'_>) -> Result<T, E>,
    ) -> Result<At<T>, E> {
        for _ in 0..ATTEMPTS {
            // The lock waits for an entry that is being applied, so that a short read rarely needs old values.
            let applied = self.core.read().map_err(ReadFault::Store)?.index;
            let index = index.take().map_or(applied, |index| index.min(applied));
            let reading = Reading {
                view: self,
                core: &self.core,
                index,
                is_overtaken: Cell::new(false),
            };
            let result = read(&reading);
            if !reading.is_overtaken.get() {
                return result.map(|value| At { index, value });
            }
        }
        Err(ReadFault::Overtaken.into())
    }
}

impl Reading<'_> {
    /// Returns the log index of the state.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Fails if the deadline of the read has passed. A caller that makes many calls in a row asks between them.
    pub fn check_deadline(&self) -> Result<(), ReadFault> {
        self.view.check_deadline()
    }

    /// Keeps entries from being applied. The caller must drop the result before it calls another method.
    pub(crate) fn lock(&self) -> Result<Locked<'_>, ReadFault> {
        let live = self.core.read()?;
        Ok(Locked {
            reading: self,
            live,
        })
    }

    /// Gives this state up, so that the read begins again with the present one.
    pub(crate) fn give_up(&self) -> ReadFault {
        self.is_overtaken.set(true);
        ReadFault::Overtaken
    }
}

/// The values that entries overwrite, at the log index of a reading.
pub struct Locked<'a> {
    reading: &'a Reading<'a>,
    live: RwLockReadGuard<'a, Live>,
}

impl Locked<'_> {
    /// Returns the present state. The caller may take fixed fields from it, and must rewind balances.
    pub fn present(&self) -> &Live {
        &self.live
    }

    /// Returns whether the old auxiliary rows are gone, so that only the index of changes has the metadata.
    pub fn has_forgotten_rows(&self) -> bool {
        self.live.old.rows.has_forgotten(self.reading.index)
    }

    /// Returns the value of a key if a later entry has overwritten it.
    fn old<K: Ord + Clone, V: Clone>(
        &self,
        versions: &Versions<K, V>,
        key: impl FnOnce() -> K,
    ) -> Result<Option<V>, ReadFault> {
        if self.live.index == self.reading.index || mutants::on(Mutant::LaterValueShown) {
            return Ok(None);
        }
        let old = versions.get(self.reading.index, &key());
        old.map_err(|Forgotten| self.reading.give_up())
    }

    /// Returns the first `limit` keys of a set. `present` are its first members now, and `is_member` tells by an old value.
    /// The result can also have keys that became members later.
    fn members<K: Ord + Clone, V: Clone>(
        &self,
        versions: &Versions<K, V>,
        (keys, order, limit): (Range<K>, Order, usize),
        present: impl IntoIterator<Item = K>,
        is_member: impl Fn(&V) -> bool,
    ) -> Result<Vec<K>, ReadFault> {
        let is_reversed = order == Order::Descending;
        let changed = versions.changed(self.reading.index, keys, is_reversed, limit, is_member);
        let mut all = changed.map_err(|Forgotten| self.reading.give_up())?;
        if mutants::on(Mutant::LaterSelection) {
            all.clear();
        }
        all.append(&mut BTreeSet::from_iter(present));
        Ok(order.first(all.into_iter(), limit))
    }

    /// Returns an auxiliary row that is never removed. Its absence needs no old value.
    pub fn lasting_row(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadFault> {
        let Some(present) = self.reading.core.auxiliary_row(&self.live, key)? else {
            return Ok(None);
        };
        Ok(match self.old(&self.live.old.rows, || RowKey::new(key))? {
            Some(old) => old.map(|value| value.to_vec()),
            None => Some(present),
        })
    }

    /// Returns the auxiliary row that gives an account this `mark`.
    pub fn mark(&self, mark: u8, account: AccountNumber) -> Result<Option<Vec<u8>>, ReadFault> {
        match self.old(&self.live.old.rows, || {
            RowKey::new(&mark_key(mark, account))
        })? {
            Some(old) => Ok(old.map(|value| value.to_vec())),
            None => self.present_mark(mark, account),
        }
    }

    /// Does the same as [`Locked::mark`] for the present state.
    pub fn present_mark(
        &self,
        mark: u8,
        account: AccountNumber,
    ) -> Result<Option<Vec<u8>>, ReadFault> {
        if self.live.accounts.marks(account) & mark == 0 {
            return Ok(None);
        }
        Ok(self
            .reading
            .core
            .auxiliary_row(&self.live, &mark_key(mark, account))?)
    }

    /// Returns the first keys of auxiliary rows in a range, among them those of later rows.
    pub fn row_keys(
        &self,
        range: [&[u8]; 2],
        order: Order,
        limit: usize,
    ) -> Result<Vec<RowKey>, ReadFault> {
        let (core, [from, to]) = (self.reading.core, range.map(RowKey::new));
        let rows = core.auxiliary_rows_in(&self.live, range, order == Order::Descending, limit)?;
        let present = rows.iter().map(|(key, _)| RowKey::new(key));
        self.members(
            &self.live.old.rows,
            (from..to, order, limit),
            present,
            Option::is_some,
        )
    }

    /// Returns the remainder of the accepted hold at `at`, which has reserved `amount`.
    pub fn left_of_hold(&self, at: Position, amount: u128) -> Result<Left, ReadFault> {
        let present = self.reading.core.left_of_hold(&self.live, at, amount)?;
        if present == Left::of(None, amount) {
            return Ok(present);
        }
        let old = self.old(&self.live.old.holds, || at)?;
        Ok(old.map_or(present, |open| open.left))
    }

    /// Returns the first open holds at `positions`, among them later ones.
    pub fn open_holds(
        &self,
        positions: Range<Position>,
        order: Order,
        limit: usize,
    ) -> Result<Vec<Position>, ReadFault> {
        let present = self.live.holds.open.range(positions.start, positions.end);
        let present = order.first(present, limit);
        self.members(
            &self.live.old.holds,
            (positions, order, limit),
            present,
            |_| true,
        )
    }

    /// Returns the first open holds of `account` after the position `after`, among them later ones.
    pub fn open_holds_of(
        &self,
        account: AccountNumber,
        order: Order,
        after: Option<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, ReadFault> {
        let present = HoldsOfAccount {
            core: self.reading.core,
            live: &self.live,
            account,
            order,
            after,
        };
        let wanted = (order.beyond(after), order, limit);
        self.members(&self.live.old.holds, wanted, present.first(limit)?, |old| {
            old.accounts.contains(&account)
        })
    }

    pub fn pending(&self, account: AccountNumber) -> Result<Balance, ReadFault> {
        let old = self.old(&self.live.old.pending, || account)?;
        Ok(old.map_or_else(|| self.reading.core.pending(&self.live, account), Ok)?)
    }

    pub fn is_below_zero(&self, account: AccountNumber) -> Result<bool, ReadFault> {
        let old = self.old(&self.live.old.below_zero, || account)?;
        Ok(old.unwrap_or_else(|| self.live.accounts.below_zero.contains(account)))
    }

    /// Returns the first accounts after the number `after` that are below zero, among them some that became so later.
    pub fn below_zero(
        &self,
        after: AccountNumber,
        limit: usize,
    ) -> Result<Vec<AccountNumber>, ReadFault> {
        let present = self.live.accounts.below_zero.after(after).take(limit);
        let wanted = (after + 1..AccountNumber::MAX, Order::Ascending, limit);
        self.members(&self.live.old.below_zero, wanted, present, |was| *was)
    }
}
