//! The auxiliary rows of leases.
//!
//! | key | value |
//! |---|---|
//! | `e`, id u64 (big-endian) | the [`Lease`], and then its [`Owner`] if it has one |
//! | `k`, id u64 (big-endian), key | empty; the key belongs to the lease |

use serde::{Deserialize, Serialize};

use super::clocks::GAP_MAX_NS;
use super::owners::{Owner, Sender};
use crate::fault::Fault;
use crate::key_range::KeyRange;
use crate::mutants::{self, Mutant};
use crate::record::timers::{Clock, LEASE, LEASE_TIMERS, Timer};
use crate::store::Store;

/// The beginnings of the keys of all auxiliary rows that belong to leases.
pub const LEASE_ROWS: [&[u8]; 3] = [&LEASE_TIMERS, b"e", b"k"];
/// Time by which a lease outlives its time to live, in nanoseconds. The entry with a renewal that
/// was sent in time can be one gap later, and timers fire before the commands of that entry. Clocks
/// that are set forward together use up the same gap.
const GRACE_NS: u64 = GAP_MAX_NS + 1;
const SECOND_NS: u64 = 1_000_000_000;

/// A lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Time to live, in seconds.
    pub ttl: u64,
    /// Lease time at which the lease ends. It is 0 if the lease has ended, but some of its keys are left.
    pub(super) ends_ns: u64,
    /// Due time of its timer.
    pub(super) filed_ns: u64,
    /// Set if the lease was created for one key. It then ends when that key changes.
    pub(super) is_own: bool,
    /// The client that has created the lease. Leases for one key, and those from before cluster
    /// version 4, have no owner.
    #[serde(skip)]
    pub owner: Option<Owner>,
}

/// Returns the key of the auxiliary row with the lease `id`.
pub fn lease_key(id: u64) -> Vec<u8> {
    [&b"e"[..], &id.to_be_bytes()].concat()
}

/// Returns the range of the auxiliary rows with the keys of the lease `id`. Each of these rows has
/// its key after the first bound.
pub fn lease_keys(id: u64) -> [Vec<u8>; 2] {
    let KeyRange { from, to } = KeyRange::starting_with(&[&b"k"[..], &id.to_be_bytes()].concat());
    [from, to]
}

impl Lease {
    /// Decodes the auxiliary row of a lease.
    pub fn of(row: Option<Vec<u8>>) -> Result<Option<Lease>, Fault> {
        let Some(row) = row else {
            return Ok(None);
        };
        let (lease, rest) = postcard::take_from_bytes(&row)
            .map_err(|error| Fault::damage(format!("a lease: {error}")))?;
        let owner = rest.first_chunk().copied().map(Owner);
        Ok(Some(Lease { owner, ..lease }))
    }

    fn encode(&self) -> Vec<u8> {
        let mut row = postcard::to_allocvec(self).expect("a lease is plain data");
        row.extend(self.owner.iter().flat_map(|owner| owner.0));
        row
    }

    /// Returns true unless the lease has ended.
    #[inline]
    pub fn is_alive(&self) -> bool {
        self.ends_ns != 0
    }

    /// Returns the whole seconds that are left of the time to live at the lease time `now_ns`.
    pub fn left(&self, now_ns: u64) -> u64 {
        self.ends_ns.saturating_sub(GRACE_NS).saturating_sub(now_ns) / SECOND_NS
    }

    /// Returns the lease `id`, unless it has ended or `sender` may not use it. The leader has refused the use of all leases that existed
    /// when it checked the request, so for this sender a newer one does not exist yet.
    pub(super) fn find<S: Store>(
        store: &mut S,
        id: u64,
        sender: Option<&Sender>,
    ) -> Result<Option<Lease>, Fault> {
        let lease = Lease::of(store.row(&lease_key(id))?)?.filter(Lease::is_alive);
        Ok(lease.filter(|lease| sender.is_none_or(|sender| sender.may_use(id, lease.owner))))
    }
}

/// Returns the lease time at which a lease ends that is granted or renewed at `now_ns`.
pub(super) fn end_of_lease(ttl: u64, now_ns: u64) -> u64 {
    let lasts_ns = match mutants::on(Mutant::LeaseEndsEarly) {
        true => ttl.saturating_mul(SECOND_NS / 2),
        false => ttl.saturating_mul(SECOND_NS).saturating_add(GRACE_NS),
    };
    // A timer at the highest time never fires.
    now_ns.saturating_add(lasts_ns).min(u64::MAX - 1)
}

/// Replaces the lease `id`, and moves its timer.
pub(super) fn set<S: Store>(store: &mut S, id: u64, new: Option<Lease>) -> Result<(), Fault> {
    let (key, object) = (lease_key(id), id.to_be_bytes());
    let timer = |lease: Lease| Timer {
        clock: Clock::Lease,
        due_ns: lease.filed_ns,
        kind: LEASE,
        object: &object,
    };
    let (old, timer) = (Lease::of(store.row(&key)?)?.map(timer), new.map(timer));
    if old != timer {
        let mut rows = old
            .iter()
            .map(Timer::remove)
            .chain(timer.iter().map(Timer::file));
        rows.try_for_each(|row| store.set_row(row))?;
    }
    store.set_row((key, new.as_ref().map(Lease::encode)))
}

/// Moves `key` from one lease to another. 0 stands for none.
pub(super) fn move_key<S: Store>(
    store: &mut S,
    key: &[u8],
    [old, new]: [u64; 2],
) -> Result<(), Fault> {
    let row = |id| [&lease_keys(id)[0], key].concat();
    if old != 0 {
        store.set_row((row(old), None))?;
        if Lease::find(store, old, None)?.is_some_and(|lease| lease.is_own) {
            set(store, old, None)?;
        }
    }
    if new != 0 {
        store.set_row((row(new), Some(Vec::new())))?;
    }
    Ok(())
}
