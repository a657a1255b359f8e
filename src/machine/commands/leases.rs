//! Leases: the keys of a lease are removed unless its owner renews it in time.
//!
//! Leases end on lease time (see [`agenda`]), so an outage of the cluster does not end them. A renewal changes only the row of the lease.
//! Its item in the agenda comes up too early, and is then filed again.
//!
//! | key | value |
//! |---|---|
//! | `e`, id u64 (big-endian) | the [`Lease`] |
//! | `k`, id u64 (big-endian), key | empty; the key belongs to the lease |

use serde::{Deserialize, Serialize};

use super::agenda::{self, Clock, GAP_MAX_NS, Item};
use super::revisions::{RECORDS_MAX, Reviser};
use super::{Done, ModIndex};
use crate::machine::{Fault, Rejection, Store};
use crate::mutants::{self, Mutant};

/// Kind of the items of leases in the agenda.
pub(super) const LEASE: u8 = 10;
/// The beginnings of the keys of all small rows that belong to leases.
pub const LEASE_ROWS: [&[u8]; 3] = [&agenda::LEASE_ITEMS, b"e", b"k"];
/// Maximum time to live of a lease, in seconds.
pub const TTL_MAX: u64 = 9_000_000_000;
/// Time by which a lease outlives its time to live, in nanoseconds. The entry with a renewal that was sent in time can be one gap later,
/// and the agenda comes before the commands of that entry. Clocks that are set forward together use up the same gap.
const GRACE_NS: u64 = GAP_MAX_NS + 1;
/// Maximum number of keys that the end of a lease removes in one revision.
const KEYS_AT_ONCE: usize = 1000;
const SECOND_NS: u64 = 1_000_000_000;

/// A lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Time to live, in seconds.
    pub ttl: u64,
    /// Lease time at which the lease ends. It is 0 if the lease has ended, but some of its keys are left.
    ends_ns: u64,
    /// Due time of its item in the agenda.
    filed_ns: u64,
    /// Set if the lease was created for one key. It then ends when that key changes.
    pub(super) is_own: bool,
}

/// Returns the key of the small row with the lease `id`.
pub fn lease_key(id: u64) -> Vec<u8> {
    [&b"e"[..], &id.to_be_bytes()].concat()
}

/// Returns the range of the small rows with the keys of the lease `id`. Each of these rows has its key after the first bound.
pub fn lease_keys(id: u64) -> [Vec<u8>; 2] {
    [b"", &[u8::MAX][..]].map(|end| [&b"k"[..], &id.to_be_bytes(), end].concat())
}

impl Lease {
    /// Decodes the small row of a lease.
    pub fn of(row: Option<Vec<u8>>) -> Result<Option<Lease>, Fault> {
        let lease = row.map(|row| postcard::from_bytes(&row)).transpose();
        lease.map_err(|error| Fault::damage(format!("a lease: {error}")))
    }

    /// Returns true unless the lease has ended.
    pub fn is_alive(&self) -> bool {
        self.ends_ns != 0
    }

    /// Returns the whole seconds that are left of the time to live at the lease time `now_ns`.
    pub fn left(&self, now_ns: u64) -> u64 {
        self.ends_ns.saturating_sub(GRACE_NS).saturating_sub(now_ns) / SECOND_NS
    }

    /// Returns the lease `id`, unless it has ended.
    pub(super) fn find<S: Store>(store: &mut S, id: u64) -> Result<Option<Lease>, Fault> {
        Ok(Lease::of(store.row(&lease_key(id))?)?.filter(Lease::is_alive))
    }
}

fn ends_ns(ttl: u64, now_ns: u64) -> u64 {
    let lasts_ns = match mutants::on(Mutant::LeaseEndsEarly) {
        true => ttl.saturating_mul(SECOND_NS / 2),
        false => ttl.saturating_mul(SECOND_NS).saturating_add(GRACE_NS),
    };
    // The agenda does not find an item at the highest time.
    now_ns.saturating_add(lasts_ns).min(u64::MAX - 1)
}

/// Replaces the lease `id`, and moves its item in the agenda.
fn set<S: Store>(store: &mut S, id: u64, new: Option<Lease>) -> Result<(), Fault> {
    let (key, object) = (lease_key(id), id.to_be_bytes());
    let item = |lease: Lease| Item {
        clock: Clock::Lease,
        due_ns: lease.filed_ns,
        kind: LEASE,
        object: &object,
    };
    let (old, item) = (Lease::of(store.row(&key)?)?.map(item), new.map(item));
    if old != item {
        let mut rows = old
            .iter()
            .map(Item::remove)
            .chain(item.iter().map(Item::file));
        rows.try_for_each(|row| store.set_row(row))?;
    }
    let value = new.map(|lease| postcard::to_allocvec(&lease).expect("a lease is plain data"));
    store.set_row((key, value))
}

/// Returns an id for a new lease of the command at `at`. Ids follow from the log time, so they are not used again after a restore.
pub(super) fn free_id<S: Store>(
    store: &mut S,
    at: ModIndex,
    time_ns: u64,
    salt: u64,
) -> Result<u64, Fault> {
    let mut hasher = blake3::Hasher::new();
    for number in [time_ns, at.command.into(), salt] {
        hasher.update(&number.to_le_bytes());
    }
    loop {
        let hash = hasher.update(&[0]).finalize();
        let bytes = hash.as_bytes().first_chunk().expect("a hash has 32 bytes");
        // Many clients have signed numbers.
        let id = u64::from_le_bytes(*bytes) >> 1;
        if id != 0 && store.row(&lease_key(id))?.is_none() {
            return Ok(id);
        }
    }
}

/// Creates the lease `id`, unless it exists.
pub(super) fn grant<S: Store>(
    store: &mut S,
    time_ns: u64,
    id: u64,
    ttl: u64,
    is_own: bool,
) -> Result<Result<Done, Rejection>, Fault> {
    if store.row(&lease_key(id))?.is_some() {
        return Ok(Err(Rejection::LeaseExists));
    }
    let ends_ns = ends_ns(ttl, agenda::now(store, Clock::Lease, time_ns)?);
    let lease = Lease {
        ttl,
        ends_ns,
        filed_ns: ends_ns,
        is_own,
    };
    set(store, id, Some(lease))?;
    Ok(Ok(Done::Lease { id, ttl }))
}

/// Lets the time to live of the lease `id` begin again. With `revokes`, ends the lease instead.
pub(super) fn renew<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    id: u64,
    revokes: bool,
) -> Result<Result<Done, Rejection>, Fault> {
    let Some(mut lease) = Lease::find(store, id)? else {
        return Ok(Err(Rejection::LeaseNotFound));
    };
    let now_ns = agenda::now(store, Clock::Lease, reviser.time_ns)?;
    if revokes {
        end(store, reviser, id, lease, now_ns)?;
    } else {
        lease.ends_ns = ends_ns(lease.ttl, now_ns);
        set(store, id, Some(lease))?;
    }
    Ok(Ok(Done::Lease { id, ttl: lease.ttl }))
}

/// Handles the item of a lease in the agenda. `now_ns` is the lease time.
pub(super) fn expire<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    item: &Item<'_>,
    now_ns: u64,
) -> Result<(), Fault> {
    let wrong = || Fault::damage("the agenda names a lease that does not exist");
    let id = u64::from_be_bytes(*item.object.first_chunk().ok_or_else(wrong)?);
    let lease = Lease::of(store.row(&lease_key(id))?)?.ok_or_else(wrong)?;
    if lease.ends_ns <= now_ns {
        return end(store, reviser, id, lease, now_ns);
    }
    let filed_ns = lease.ends_ns;
    set(store, id, Some(Lease { filed_ns, ..lease }))
}

/// Ends a lease and removes its keys. If they are many, later entries remove the rest.
fn end<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    id: u64,
    lease: Lease,
    now_ns: u64,
) -> Result<(), Fault> {
    let max = if store.mark() < RECORDS_MAX / 10 {
        KEYS_AT_ONCE
    } else {
        0
    };
    let [from, to] = lease_keys(id);
    let rows = store.rows(&from, &to, max.saturating_add(1))?;
    let rest = Lease {
        ends_ns: 0,
        filed_ns: now_ns,
        ..lease
    };
    set(store, id, (rows.len() > max).then_some(rest))?;
    if rows.is_empty() || max == 0 {
        return Ok(());
    }
    let revision = reviser.next(store)?;
    for (row, _) in rows.iter().take(max) {
        let wrong = || Fault::damage(format!("lease {id} names a key that does not exist"));
        let key = std::str::from_utf8(&row[from.len()..]).map_err(|_| wrong())?;
        let old = store.kv(key)?.ok_or_else(wrong)?;
        reviser.change(store, revision, key, Some(old), None)?;
    }
    Ok(())
}

/// Moves `key` from one lease to another. 0 stands for none.
pub(super) fn move_key<S: Store>(
    store: &mut S,
    key: &str,
    [old, new]: [u64; 2],
) -> Result<(), Fault> {
    let row = |id| [&lease_keys(id)[0], key.as_bytes()].concat();
    if old != 0 {
        store.set_row((row(old), None))?;
        if Lease::find(store, old)?.is_some_and(|lease| lease.is_own) {
            set(store, old, None)?;
        }
    }
    if new != 0 {
        store.set_row((row(new), Some(Vec::new())))?;
    }
    Ok(())
}
