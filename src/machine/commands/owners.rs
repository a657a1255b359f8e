//! The owners of leases, and the number of leases that each one has. Leases have owners from
//! cluster version 4 on.
//!
//! | key | value |
//! |---|---|
//! | `N`, owner | number of its leases u64, unless it is 0 |

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::store::Store;

/// Maximum number of leases of one owner. Keys with a time to live of their own do not count.
pub const LEASES_MAX: u64 = 1_000_000;
/// The range of the keys of the auxiliary rows with the numbers of leases.
pub const LEASE_COUNT_ROWS: [&[u8]; 2] = [b"N", b"O"];

/// The client that has created a lease. This is a hash of its name, so that all leases have the same small size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Owner(pub(super) [u8; 16]);

impl Owner {
    /// Returns the owner for the token or the user with this name. Clients without a credential share the empty name.
    pub fn named(name: &str) -> Owner {
        let hash = blake3::hash(name.as_bytes());
        Owner(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"))
    }

    pub(super) fn count_key(self) -> Vec<u8> {
        [LEASE_COUNT_ROWS[0], &self.0].concat()
    }
}

/// The leases that a client may renew, end and give to keys, beside its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OtherLeases {
    /// All of them.
    All,
    /// Those with these ids. The leader has checked their keys.
    Only(Vec<u64>),
}

/// The client that has sent a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sender {
    /// It owns the leases that it creates.
    pub name: Owner,
    /// The other leases that it may use.
    pub may_use: OtherLeases,
}

impl Sender {
    /// Returns whether the client may use the lease `id`, which belongs to `owner`.
    pub(super) fn may_use(&self, id: u64, owner: Option<Owner>) -> bool {
        match &self.may_use {
            OtherLeases::All => true,
            OtherLeases::Only(ids) => owner == Some(self.name) || ids.contains(&id),
        }
    }
}

/// The numbers of leases that an entry changes. Many leases can end in one entry, so each number is journaled only at its end.
#[derive(Debug, Default)]
pub(super) struct LeaseCounts(BTreeMap<Owner, u64>);

impl LeaseCounts {
    /// Returns the number of leases of `owner`, for a change.
    pub(super) fn of<S: Store>(&mut self, store: &mut S, owner: Owner) -> Result<&mut u64, Fault> {
        Ok(match self.0.entry(owner) {
            Entry::Occupied(count) => count.into_mut(),
            Entry::Vacant(place) => {
                let row = store.row(&owner.count_key())?;
                let count = row.and_then(|row| row.first_chunk().copied());
                place.insert(count.map_or(0, u64::from_le_bytes))
            }
        })
    }

    /// Journals the numbers.
    pub(super) fn save<S: Store>(self, store: &mut S) -> Result<(), Fault> {
        self.0.into_iter().try_for_each(|(owner, count)| {
            let row = (count > 0).then(|| count.to_le_bytes().to_vec());
            store.set_row((owner.count_key(), row))
        })
    }
}
