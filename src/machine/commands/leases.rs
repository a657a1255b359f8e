//! Leases: the keys of a lease are removed unless its owner renews it in time.
//!
//! Leases end on lease time (see `expiry.rs`), so an outage of the cluster does not end them. A
//! renewal changes only the row of the lease. Its timer fires too early, and is then set again.

use super::copies::Cause;
use super::lease_rows::{self, Lease, end_of_lease, lease_key, lease_keys};
use super::owners::{LEASES_MAX, Owner, Sender};
use super::revisions::{RECORDS_MAX, Reviser};
use super::{clocks, work};
use crate::fault::Fault;
use crate::key_range::KeyRange;
use crate::record::keys::ModIndex;
use crate::record::timers::{Clock, Timer};
use crate::reply::{Done, Refusal};
use crate::since;
use crate::store::Store;

/// Maximum time to live of a lease, in seconds.
pub const TTL_MAX: u64 = 9_000_000_000;
/// Maximum number of keys that the end of a lease removes in one revision.
const KEYS_AT_ONCE: usize = 1000;

/// The use for which a lease is created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The time to live of one key.
    OneKey,
    /// Any keys of this client.
    Client(Option<Owner>),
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
    reviser: &mut Reviser,
    id: u64,
    ttl: u64,
    purpose: Purpose,
) -> Result<Result<Done, Refusal>, Fault> {
    if store.row(&lease_key(id))?.is_some() {
        return Ok(Err(Refusal::LeaseExists));
    }
    let owner = match purpose {
        Purpose::OneKey => None,
        Purpose::Client(owner) => owner,
    };
    if let Some(owner) = owner {
        let count = reviser.lease_counts.of(store, owner)?;
        if *count >= LEASES_MAX {
            return Ok(Err(Refusal::TooManyLeases));
        }
        *count = count.saturating_add(1);
    }
    let ends_ns = end_of_lease(ttl, clocks::now(store, Clock::Lease, reviser.time_ns)?);
    let lease = Lease {
        ttl,
        ends_ns,
        filed_ns: ends_ns,
        is_own: purpose == Purpose::OneKey,
        owner,
    };
    lease_rows::set(store, id, Some(lease))?;
    Ok(Ok(Done::Lease { id, ttl }))
}

/// Lets the time to live of the lease `id` begin again.
pub(super) fn renew<S: Store>(
    store: &mut S,
    time_ns: u64,
    id: u64,
    sender: Option<&Sender>,
) -> Result<Result<Done, Refusal>, Fault> {
    let Some(mut lease) = Lease::find(store, id, sender)? else {
        return Ok(Err(Refusal::LeaseNotFound));
    };
    lease.ends_ns = end_of_lease(lease.ttl, clocks::now(store, Clock::Lease, time_ns)?);
    lease_rows::set(store, id, Some(lease))?;
    Ok(Ok(Done::Lease { id, ttl: lease.ttl }))
}

/// Ends the lease `id` before its time.
pub(super) fn revoke<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    id: u64,
    sender: Option<&Sender>,
) -> Result<Result<Vec<Done>, Refusal>, Fault> {
    let Some(lease) = Lease::find(store, id, sender)? else {
        return Ok(Err(Refusal::LeaseNotFound));
    };
    let now_ns = clocks::now(store, Clock::Lease, reviser.time_ns)?;
    end(store, reviser, id, lease, now_ns)?;
    let mut results = vec![Done::Lease { id, ttl: lease.ttl }];
    if reviser.cluster_version(store)? >= since::BOUNDED_LEASE_ENDS
        && store.row(&lease_key(id))?.is_some()
    {
        results.push(Done::KeysLeft);
    }
    Ok(Ok(results))
}

/// Handles the timer of a lease. `now_ns` is the lease time.
pub(crate) fn expire<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    timer: &Timer<'_>,
    now_ns: u64,
) -> Result<(), Fault> {
    let wrong = || Fault::damage("a timer names a lease that does not exist");
    let id = u64::from_be_bytes(*timer.object.first_chunk().ok_or_else(wrong)?);
    let lease = Lease::of(store.row(&lease_key(id))?)?.ok_or_else(wrong)?;
    if lease.ends_ns <= now_ns {
        return end(store, reviser, id, lease, now_ns);
    }
    let filed_ns = lease.ends_ns;
    lease_rows::set(store, id, Some(Lease { filed_ns, ..lease }))
}

/// Ends a lease and removes its keys. If they are many, later entries remove the rest.
fn end<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    id: u64,
    lease: Lease,
    now_ns: u64,
) -> Result<(), Fault> {
    let is_bounded = reviser.cluster_version(store)? >= since::BOUNDED_LEASE_ENDS;
    let work_max = if is_bounded {
        work::ENDINGS_MAX
    } else {
        usize::MAX
    };
    let has_room = store.record_count() < RECORDS_MAX / 10 && reviser.work.endings < work_max;
    let max = if has_room { KEYS_AT_ONCE } else { 0 };
    let [from, to] = lease_keys(id);
    let rows = store.rows(&from, &to, max.saturating_add(1))?;

    // A lease that begins to lose its keys may do all this work itself, so that other leases do not split its revision.
    let (mut keys, mut work_done) = (Vec::new(), 0usize);
    for (row, _) in rows.iter().take(max) {
        let wrong = || Fault::damage(format!("lease {id} names a key that does not exist"));
        let key = &row[from.len()..];
        let mut old = None;
        store.scan_keys(&KeyRange::key(key), &mut |_, meta, value_len| {
            old = Some(meta);
            work_done = work_done.saturating_add(work::of_key(key, value_len));
            false
        })?;
        keys.push((key, old.ok_or_else(wrong)?));
        if work_done >= work_max {
            break;
        }
    }
    reviser.work.endings = reviser.work.endings.saturating_add(work_done);

    if keys.len() < rows.len() {
        // A client may wait for the last key, so the rest comes before other leases that are due.
        let first_ns = if is_bounded {
            clocks::first(store, Clock::Lease)?
        } else {
            None
        };
        let rest = Lease {
            ends_ns: 0,
            filed_ns: first_ns.map_or(now_ns, |first_ns| first_ns.saturating_sub(1).min(now_ns)),
            ..lease
        };
        lease_rows::set(store, id, Some(rest))?;
    } else {
        lease_rows::set(store, id, None)?;
        if let Some(owner) = lease.owner {
            let count = reviser.lease_counts.of(store, owner)?;
            *count = count.saturating_sub(1);
        }
    }
    if keys.is_empty() {
        return Ok(());
    }
    let revision = reviser.next(store)?;
    keys.into_iter().try_for_each(|(key, old)| {
        reviser.change(store, Cause::LeaseEnd, revision, key, Some(old), None)
    })
}
