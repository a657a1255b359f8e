//! Prefetches the data that the next transfers of a batch need, shortly before the state machine checks these transfers.
//!
//! To check a transfer id, the state machine reads three or four places in memory, in structures of tens of megabytes. Each of
//! these reads is a cache miss. Without prefetching, the processor would wait for each miss separately. The data of sixteen
//! transfers is therefore prefetched together. These misses overlap, because no read depends on an earlier one.
//!
//! Filters in memory usually show that a transfer id is new. Once the filters have reached their memory limit, nearly every id
//! must be looked up in the database. The ids of a batch are then looked up together, in key order. This costs a tenth as much as
//! separate look-ups.

use quorate_machine::{AccountRef, Fault, NewTransfer, Position};

use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::IdKey;
use crate::state::memory::live::Live;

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
}

/// Transfers of a batch that the state machine has yet to check.
#[derive(Debug, Default)]
pub struct Ahead {
    coming: Vec<Coming>,
    /// Index of the next transfer whose id the state machine will look up.
    next: usize,
    /// Index of the first transfer that is not prefetched yet.
    touched: usize,
    /// Result of looking up the ids of the batch in [`Table::Ids`], in key order. Used only if the filters can no longer show
    /// that an id is new.
    indexed: Vec<(IdKey, Option<Position>)>,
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
        }));
        (self.next, self.touched) = (0, 0);
        self.touch(live);
        self.indexed.clear();
        if !live.filter.complete {
            self.look_up(core, live, batch)?;
        }
        Ok(())
    }

    /// Returns the numbers of the accounts in the batch, with 0 for those that it names by id.
    pub fn accounts(&self) -> impl Iterator<Item = u64> {
        self.coming.iter().flat_map(|coming| coming.accounts)
    }

    fn look_up(
        &mut self,
        core: &Core,
        live: &Live,
        batch: &[NewTransfer<'_>],
    ) -> Result<(), Fault> {
        let unknown = self
            .coming
            .iter()
            .zip(batch)
            .filter(|(coming, transfer)| live.find_recent(coming.hash, transfer.id).is_none());
        let mut keyed: Vec<(IdKey, &str)> = unknown
            .map(|(_, transfer)| (IdKey::new(transfer.id.as_bytes()), transfer.id))
            .collect();
        keyed.sort_unstable_by(|(a, _), (b, _)| a.as_bytes().cmp(b.as_bytes()));
        let found = core
            .db
            .get_sorted(Table::Ids, keyed.iter().map(|(key, _)| key.as_bytes()))?;
        for ((key, id), value) in keyed.into_iter().zip(found) {
            let at = value
                .map(|value| core.indexed_position(id, &key, &value))
                .transpose()?;
            self.indexed.push((key, at));
        }
        Ok(())
    }

    /// Returns the result of looking up `id` together with its batch. This is the journal position of an older transfer with this
    /// id, or `Some(None)` if there is none. Returns `None` if `id` was not looked up with the batch. The result stays valid for
    /// the whole batch, because transfers move from memory to the tables only between two log entries.
    pub fn indexed(&self, id: &str) -> Option<Option<Position>> {
        if self.indexed.is_empty() {
            return None;
        }
        let key = IdKey::new(id.as_bytes());
        let place = self
            .indexed
            .binary_search_by(|(other, _)| other.as_bytes().cmp(key.as_bytes()))
            .ok()?;
        Some(self.indexed[place].1)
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
        for coming in self.coming.get(self.touched..to).unwrap_or_default() {
            let frozen = live
                .frozen
                .as_ref()
                .is_some_and(|frozen| frozen.may_contain(coming.hash));
            let known = live.transfer_index.may_contain(coming.hash)
                | frozen
                | live.filter.may_contain(coming.hash);
            seen ^= u64::from(known);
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
