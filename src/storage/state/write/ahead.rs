//! Prefetches the data that the next transfers of a batch need, shortly before the state machine checks these transfers.
//!
//! To check a transfer id, the state machine reads three or four places in memory, in structures of tens of megabytes. Each of
//! these reads is a cache miss. Without prefetching, the processor would wait for each miss separately. The data of sixteen
//! transfers is therefore prefetched together. These misses overlap, because no read depends on an earlier one.
//!
//! Filters in memory usually show that a transfer id is new. Once the filters have reached their memory limit, every id
//! must be looked up in the database. The ids of a large batch are then looked up together. If they ascend, one search shows that
//! the table has no key in their range. Otherwise, they are read in key order, which costs a tenth as much as separate look-ups.

use hashbrown::HashTable;
use quorate_machine::{AccountRef, Fault, NewTransfer, Position};

use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::IdKey;
use crate::state::memory::live::Live;

/// Fewer ids are looked up one by one, which needs no change of thread while the blocks are cached.
const TOGETHER_MIN: usize = 32;
/// Minimum number of ids for a search of their range. With random ids, it reads a block of each
/// level in vain.
const RANGE_MIN: usize = 256;

/// Number of transfers that are prefetched together. The number is small enough that the data is still in the processor's caches,
/// including the TLB, when it is used.
const WINDOW: usize = 16;
/// Maximum number of remaining transfers that are searched for the one that the state machine is checking now. A search is
/// necessary because the state machine may skip some transfers of a batch.
const SKIPPED_MAX: usize = 64;

/// A transfer that the state machine has yet to check.
#[derive(Clone, Copy, Debug)]
struct Coming {
    hash: u64,
    /// Numbers of the debit account and the credit account. A number is 0 if only the id of the account is known.
    accounts: [u64; 2],
    /// Set once the filters have shown that the tables have no id with this hash.
    is_new: bool,
}

/// Result of the look-up of one id in [`Table::Ids`].
#[derive(Debug)]
struct LookedUp {
    hash: u64,
    key: IdKey,
    at: Option<Position>,
}

/// Transfers of a batch that the state machine has yet to check.
#[derive(Debug, Default)]
pub struct Ahead {
    coming: Vec<Coming>,
    /// Index of the next transfer whose id the state machine will look up.
    next: usize,
    /// Index of the first transfer that is not prefetched yet.
    touched: usize,
    /// Results of looking up the ids of the batch together.
    looked_up: HashTable<LookedUp>,
    /// The first and the last key of a range in which [`Table::Ids`] has no row.
    unused: Option<[IdKey; 2]>,
}

impl Ahead {
    /// Begins a new batch of transfers, and prefetches the data for the first of them.
    pub fn expect(
        &mut self,
        core: &Core,
        live: &Live,
        batch: &[NewTransfer<'_>],
    ) -> Result<(), Fault> {
        self.coming.clear();
        self.coming.extend(batch.iter().map(|transfer| Coming {
            hash: live.seed.hash(transfer.id.as_bytes()),
            accounts: [transfer.debit, transfer.credit].map(|account| match account {
                AccountRef::Number(number) => number,
                AccountRef::Id(_) => 0,
            }),
            is_new: false,
        }));
        (self.next, self.touched) = (0, 0);
        self.touch(live);
        self.looked_up.clear();
        self.unused = None;
        if !live.filter.complete && batch.len() >= TOGETHER_MIN {
            self.look_up(core, batch)?;
        }
        Ok(())
    }

    /// Returns the numbers of the accounts in the batch, with 0 for those that it names by id.
    pub fn accounts(&self) -> impl Iterator<Item = u64> {
        self.coming.iter().flat_map(|coming| coming.accounts)
    }

    fn look_up(&mut self, core: &Core, batch: &[NewTransfer<'_>]) -> Result<(), Fault> {
        let keys = batch.iter().map(|new| IdKey::new(new.id.as_bytes()));
        let mut keys: Vec<(IdKey, usize)> = keys.zip(0..).collect();
        keys.sort_unstable_by(|(a, _), (b, _)| a.as_bytes().cmp(b.as_bytes()));
        if keys.len() >= RANGE_MIN
            && let [(first, _), .., (last, _)] = keys[..]
            && !core
                .db
                .has_row_between(Table::Ids, first.as_bytes(), last.as_bytes())?
        {
            self.unused = Some([first, last]);
            return Ok(());
        }
        let sorted = keys.iter().map(|(key, _)| key.as_bytes());
        let values = core.db.get_sorted(Table::Ids, sorted)?;
        self.looked_up.reserve(keys.len(), |other| other.hash);
        for ((key, place), value) in keys.into_iter().zip(values) {
            let (id, hash) = (batch[place].id, self.coming[place].hash);
            let at = value.map(|value| core.indexed_position(id, &key, &value));
            let at = at.transpose()?;
            self.looked_up
                .insert_unique(hash, LookedUp { hash, key, at }, |other| other.hash);
        }
        Ok(())
    }

    /// Returns what the preparation of the batch has shown about `id`, which has this `hash` and is
    /// not a recent transfer. This is the journal position of an older transfer with this id, or
    /// `Some(None)` if there is none. Returns `None` if `id` must still be looked up. The result
    /// stays valid for the whole batch, because transfers leave the memory only between two log
    /// entries.
    #[inline]
    pub fn indexed(&self, hash: u64, id: &str) -> Option<Option<Position>> {
        // The filters know only hashes, so their result holds for each id with this one.
        let asked = self.coming[..self.next].last();
        if asked.is_some_and(|asked| asked.hash == hash && asked.is_new) {
            return Some(None);
        }
        if self.unused.is_none() && self.looked_up.is_empty() {
            return None;
        }
        let key = IdKey::new(id.as_bytes());
        let key = key.as_bytes();
        if let Some([first, last]) = &self.unused {
            return (first.as_bytes() <= key && key <= last.as_bytes()).then_some(None);
        }
        let found = self.looked_up.find(hash, |one| one.key.as_bytes() == key);
        found.map(|found| found.at)
    }

    /// Records that the state machine has looked up the id with this hash. Prefetches more data if fewer than [`WINDOW`]
    /// prefetched transfers are left.
    #[inline]
    pub fn asked(&mut self, live: &Live, hash: u64) {
        let rest = self.coming.get(self.next..).unwrap_or_default();
        let Some(skipped) = rest
            .iter()
            .take(SKIPPED_MAX)
            .position(|coming| coming.hash == hash)
        else {
            return;
        };
        self.next += skipped + 1;
        if self.next + WINDOW > self.touched {
            self.touch(live);
        }
    }

    /// Prefetches the data of the next [`WINDOW`] transfers.
    #[inline(never)]
    fn touch(&mut self, live: &Live) {
        let to = self.coming.len().min(self.touched + WINDOW);
        let mut seen = 0;
        for coming in self.coming.get_mut(self.touched..to).unwrap_or_default() {
            let frozen = live
                .frozen
                .as_ref()
                .is_some_and(|frozen| frozen.may_contain(coming.hash));
            seen ^= u64::from(live.transfer_index.may_contain(coming.hash) | frozen);
            coming.is_new = !live.filter.may_contain(coming.hash);
            for account in coming.accounts {
                seen ^= live
                    .accounts
                    .cached(account)
                    .map_or(0, |account| account.head);
            }
        }
        std::hint::black_box(seen);
        self.touched = to;
    }
}
