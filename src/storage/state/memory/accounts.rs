//! Accounts in memory: a cache of fixed size in front of the table of balances.
//!
//! Each account has one *home* slot, its number modulo the size of the cache. While all accounts
//! fit, every account is at home, and a look-up is one access to an array. An account is *pinned*
//! from its first change until an index flush has written its page. Only an account that is not
//! pinned can lose its slot, so the table has the current balance of every account that is not in
//! memory. An account whose home is pinned goes to a small hash table instead. When this table
//! fills up, the next index flush starts early. Nothing else writes balances.
//!
//! The marks of the accounts are not in the pages. They stay in memory, at one byte for each account.

use quorate_machine::mutants::{self, Mutant};
use quorate_machine::{Account, Fault};

use super::bit_sets::AccountSet;
use super::sharded::ShardedTable;
use super::transfer_index::Posting;
use crate::state::db::layout::{PAGE_ACCOUNTS, as_index, page_key, parse_page_row};
use crate::state::db::{Db, Table};

/// Maximum number of accounts, because the cache and the transfer index store their numbers in 32 bits.
pub const ACCOUNTS_MAX: u64 = u32::MAX as u64;

/// An index flush starts when the hash table has one account for this many slots. With an even
/// load, a quarter of the slots are pinned then. Later index flushes would rewrite the pages less
/// often, but a start would have to replay more.
const SLOTS_PER_SPILLED: usize = 64;
/// Entries wait for the running index flush when the hash table has one account for this many
/// slots. The table grows with the square of the pinned accounts, and an index flush of all pages
/// can take many seconds.
const SLOTS_PER_SPILLED_MIN: usize = 8;

/// An account in memory. It takes exactly one cache line.
#[derive(Clone, Copy, Debug)]
pub struct AccountState {
    /// The account in the form that the state machine uses.
    pub account: Account,
    /// Number of the account's newest posting in the transfer index, or 0 if there is none. A posting is one debit or credit.
    pub head: Posting,
    number: u32,
    /// The round in which the account was last pinned, or 0.
    round: u32,
}

const _: () = assert!(size_of::<AccountState>() == 64);

/// The cache of accounts.
#[derive(Debug)]
pub struct Accounts {
    count: u64,
    /// Maximum number of slots.
    capacity: usize,
    slots: Vec<AccountState>,
    /// Pinned accounts whose home was taken.
    spilled: ShardedTable<AccountState>,
    /// Marks by account. Accounts beyond the end have none.
    marks: Vec<u8>,
    /// The accounts whose balance is below zero. Code that changes a balance keeps it up to date.
    pub below_zero: AccountSet,
    /// Number of the current round. A round ends when an index flush begins.
    round: u32,
    /// Last round whose changes are in the table.
    written: u32,
    /// Pages that have changed in the current round, as one bit for each page.
    dirty: Vec<u64>,
}

/// Converts the number of an account or a ledger to its index in a list. Numbers begin at 1, and indexes at 0.
#[inline]
pub fn slot(number: u64) -> usize {
    as_index(number - 1)
}

fn hash(number: u64) -> u64 {
    number.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(26)
}

impl Accounts {
    /// Creates a cache without accounts that takes at most about `bytes` bytes.
    pub fn new(bytes: u64) -> Accounts {
        let slots = (bytes / size_of::<AccountState>() as u64).clamp(1, ACCOUNTS_MAX);
        Accounts {
            count: 0,
            capacity: as_index(slots),
            slots: Vec::new(),
            spilled: ShardedTable::default(),
            marks: Vec::new(),
            below_zero: AccountSet::default(),
            round: 1,
            written: 0,
            dirty: Vec::new(),
        }
    }

    /// Returns the number of accounts, in memory or not.
    #[inline]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns true if every account is in memory.
    #[inline]
    pub fn is_complete(&self) -> bool {
        self.count == self.slots.len() as u64
    }

    /// Returns whether the hash table has enough accounts to start an index flush.
    pub fn is_crowded(&self) -> bool {
        self.spilled.len() > self.capacity / SLOTS_PER_SPILLED
    }

    /// Returns whether the hash table must not grow before an index flush has ended.
    pub fn is_full(&self) -> bool {
        self.spilled.len() > self.capacity / SLOTS_PER_SPILLED_MIN
    }

    /// Returns whether the hash table has far more accounts than entries may add to it. Only the journal of a node with a larger
    /// cache leads there.
    pub fn is_overfull(&self) -> bool {
        self.spilled.len() > 2 * self.capacity / SLOTS_PER_SPILLED_MIN
    }

    /// Returns a number of pinned accounts with which the hash table is [full](Accounts::is_full) under an even load, but not overfull.
    pub fn pinned_max(&self) -> usize {
        self.capacity / 3 * 2
    }

    #[inline]
    fn home(&self, number: u64) -> usize {
        match as_index(number.wrapping_sub(1)) {
            first if first < self.capacity => first,
            later => later % self.capacity,
        }
    }

    /// Returns an account if it is in memory.
    #[inline]
    pub fn cached(&self, number: u64) -> Option<&AccountState> {
        let is_it = |state: &AccountState| u64::from(state.number) == number;
        let home = self.slots.get(self.home(number))?;
        match is_it(home) {
            true => Some(home),
            false => self.spilled.find(hash(number), is_it),
        }
    }

    #[inline]
    fn cached_mut(&mut self, number: u64) -> Option<&mut AccountState> {
        let is_it = |state: &AccountState| u64::from(state.number) == number;
        let home = self.home(number);
        let home = self.slots.get_mut(home)?;
        match is_it(home) {
            true => Some(home),
            false => self.spilled.find_mut(hash(number), is_it),
        }
    }

    /// Returns all accounts in memory with their numbers.
    pub fn all_cached(&self) -> impl Iterator<Item = (u64, &Account)> {
        let all = self.slots.iter().chain(self.spilled.iter());
        all.map(|state| (state.number.into(), &state.account))
    }

    /// Returns an account, from memory or from `db`. The cache does not change.
    #[inline]
    pub fn get(&self, db: &Db, number: u64) -> Result<Option<Account>, Fault> {
        match self.cached(number) {
            Some(state) => Ok(Some(state.account)),
            None if (1..=self.count).contains(&number) => self.read(db, number).map(Some),
            None => Ok(None),
        }
    }

    #[cold]
    fn read(&self, db: &Db, number: u64) -> Result<Account, Fault> {
        let page = db.get(Table::Balances, &page_key(slot(number) / PAGE_ACCOUNTS))?;
        self.parse(db, number, page.as_deref())
    }

    /// Returns an account as it is in `page`, with its marks.
    pub fn parse(&self, db: &Db, number: u64, page: Option<&[u8]>) -> Result<Account, Fault> {
        let row = page.and_then(|page| parse_page_row(page, slot(number) % PAGE_ACCOUNTS));
        let account = db.intact(Table::Balances, format_args!("of account {number}"), row)?;
        let marks = self.marks(number);
        Ok(Account { marks, ..account })
    }

    /// Returns the marks of an account.
    pub fn marks(&self, number: u64) -> u8 {
        self.marks.get(slot(number)).copied().unwrap_or(0)
    }

    /// Sets or removes a mark. Does nothing if there is no such account.
    pub fn set_mark(&mut self, number: u64, mark: u8, is_set: bool) {
        if !(1..=self.count).contains(&number) {
            return;
        }
        let before = self.marks(number);
        let marks = if is_set {
            before | mark
        } else {
            before & !mark
        };
        if marks != before {
            self.marks.resize(self.marks.len().max(slot(number) + 1), 0);
            self.marks[slot(number)] = marks;
        }
        if let Some(state) = self.cached_mut(number) {
            state.account.marks = marks;
        }
    }

    /// Returns true if this many accounts fit into the cache.
    pub fn has_room(&self, count: u64) -> bool {
        count <= self.capacity as u64
    }

    /// Adds the next account as it is in the table. If it `will_change`, it is pinned. Otherwise, it stays in memory only if a slot is free.
    pub fn push_stored(&mut self, account: Account, will_change: bool) {
        self.count += 1;
        self.below_zero.set(self.count, account.is_below_zero());
        if will_change {
            self.insert(self.count, account, self.round);
        } else if self.has_room(self.count) {
            self.insert(self.count, account, 0);
        }
    }

    /// Adds the next account, which is not in the table yet.
    pub fn push_new(&mut self, account: Account) {
        self.count += 1;
        self.insert(self.count, account, self.round);
        self.mark_dirty(self.count);
    }

    /// Puts an account into memory that is not there yet.
    fn insert(&mut self, number: u64, account: Account, round: u32) {
        // Two copies would get different balances.
        debug_assert!(
            self.cached(number).is_none(),
            "an account is in memory at most once"
        );
        let state = AccountState {
            account,
            head: 0,
            number: u32::try_from(number).expect("at most ACCOUNTS_MAX are created"),
            round,
        };
        let (home, len) = (self.home(number), self.slots.len());
        if home == len {
            // The vector doubles as usual, but never beyond the size of the cache.
            if len == self.slots.capacity() {
                self.slots.reserve_exact(len.clamp(1, self.capacity - len));
            }
            self.slots.push(state);
        } else if self.slots[home].round <= self.written || mutants::on(Mutant::ChangedEvicted) {
            self.slots[home] = state;
        } else {
            let hasher = |state: &AccountState| hash(state.number.into());
            self.spilled.insert_unique(hash(number), state, hasher);
        }
    }

    /// Pins the existing accounts among `numbers`, and reads those that are not in memory. Reading their pages together and in order
    /// costs far less than reading them one by one.
    pub fn fetch(&mut self, db: &Db, numbers: impl Iterator<Item = u64>) -> Result<(), Fault> {
        let (round, count) = (self.round, self.count);
        // Those of `numbers` that are in memory are pinned first. Inserting a missing account could otherwise evict one of them.
        let mut missing = Vec::new();
        for number in numbers.filter(|number| (1..=count).contains(number)) {
            match self.cached_mut(number) {
                Some(state) => state.round = round,
                None => missing.push(number),
            }
        }
        missing.sort_unstable();
        missing.dedup();
        let page_of = |number: &u64| page_key(slot(*number) / PAGE_ACCOUNTS);
        let keys: Vec<_> = missing.iter().map(page_of).collect();
        if keys.is_empty() {
            return Ok(());
        }
        let pages = db.get_sorted(Table::Balances, keys.iter().map(|key| &key[..]))?;
        for (number, page) in missing.into_iter().zip(pages) {
            let account = self.parse(db, number, page.as_deref())?;
            self.insert(number, account, round);
        }
        Ok(())
    }

    /// Returns an account for a change, and pins it. Unless all accounts are in memory, the caller must have fetched it.
    #[inline]
    pub fn change(&mut self, number: u64) -> &mut AccountState {
        let round = self.round;
        self.mark_dirty(number);
        let state = self.cached_mut(number).expect("the account was fetched");
        state.round = round;
        state
    }

    #[inline]
    fn mark_dirty(&mut self, number: u64) {
        let page = slot(number) / PAGE_ACCOUNTS;
        if page / 64 >= self.dirty.len() {
            self.dirty.resize(page / 64 + 1, 0);
        }
        self.dirty[page / 64] |= 1 << (page % 64);
    }

    /// Ends the round, because an index flush begins. Returns the pages that have changed, as one
    /// bit for each page.
    pub fn end_round(&mut self) -> Vec<u64> {
        self.round += 1;
        std::mem::take(&mut self.dirty)
    }

    /// Unpins the accounts that have not changed in the current round, because an index flush has
    /// written the pages of all earlier rounds.
    pub fn unpin(&mut self) {
        // An account that has changed during the index flush stays pinned, because its page may have been copied before the
        // change.
        self.written = self.round - 1;
        for state in std::mem::take(&mut self.spilled).iter() {
            if state.round > self.written {
                let number = state.number.into();
                self.insert(number, state.account, state.round);
                self.cached_mut(number).expect("it was inserted").head = state.head;
            }
        }
    }
}
