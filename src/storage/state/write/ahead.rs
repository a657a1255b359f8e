//! Prefetches the data that the next transfers of a batch need, shortly before the state machine checks these transfers.
//!
//! To check a transfer id, the state machine reads three or four places in memory, in structures of tens of megabytes. Each of
//! these reads is a cache miss. Without prefetching, the processor would wait for each miss separately. The data of sixteen
//! transfers is therefore prefetched together. These misses overlap, because no read depends on an earlier one.

use quorate_machine::{AccountRef, NewTransfer};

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
}

impl Ahead {
    /// Begins a new batch of transfers, and prefetches the data for the first of them.
    pub fn expect(&mut self, live: &Live, batch: &[NewTransfer<'_>]) {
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
    }

    /// Returns the numbers of the accounts in the batch, with 0 for those that it names by id.
    pub fn accounts(&self) -> impl Iterator<Item = u64> {
        self.coming.iter().flat_map(|coming| coming.accounts)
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
            seen ^= u64::from(live.transfer_index.may_contain(coming.hash) | frozen);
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
