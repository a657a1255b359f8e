//! Leases: the keys of a lease are removed unless its owner renews it in time.
//!
//! Leases end on lease time (see [`timers`]), so an outage of the cluster does not end them. A
//! renewal changes only the row of the lease. Its timer fires too early, and is then set again.
//!
//! | key | value |
//! |---|---|
//! | `e`, id u64 (big-endian) | the [`Lease`], and then its [`Owner`] if it has one |
//! | `k`, id u64 (big-endian), key | empty; the key belongs to the lease |

use serde::{Deserialize, Serialize};

use super::copies::Cause;
use super::revisions::{RECORDS_MAX, Reviser};
use super::timers::{self, Clock, GAP_MAX_NS, Timer};
use super::{Done, KeyRange, LEASES_MAX, ModIndex, Owner, Sender, work};
use crate::mutants::{self, Mutant};
use crate::{Fault, Rejection, Store, since};

/// Kind of the timers of leases.
pub(super) const LEASE: u8 = 10;
/// The beginnings of the keys of all auxiliary rows that belong to leases.
pub const LEASE_ROWS: [&[u8]; 3] = [&timers::LEASE_TIMERS, b"e", b"k"];
/// Maximum time to live of a lease, in seconds.
pub const TTL_MAX: u64 = 9_000_000_000;
/// Time by which a lease outlives its time to live, in nanoseconds. The entry with a renewal that
/// was sent in time can be one gap later, and timers fire before the commands of that entry. Clocks
/// that are set forward together use up the same gap.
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
    /// Due time of its timer.
    filed_ns: u64,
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

/// The use for which a lease is created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The time to live of one key.
    OneKey,
    /// Any keys of this client.
    Client(Option<Owner>),
}

fn ends_ns(ttl: u64, now_ns: u64) -> u64 {
    let lasts_ns = match mutants::on(Mutant::LeaseEndsEarly) {
        true => ttl.saturating_mul(SECOND_NS / 2),
        false => ttl.saturating_mul(SECOND_NS).saturating_add(GRACE_NS),
    };
    // A timer at the highest time never fires.
    now_ns.saturating_add(lasts_ns).min(u64::MAX - 1)
}

/// Replaces the lease `id`, and moves its timer.
fn set<S: Store>(store: &mut S, id: u64, new: Option<Lease>) -> Result<(), Fault> {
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
) -> Result<Result<Done, Rejection>, Fault> {
    if store.row(&lease_key(id))?.is_some() {
        return Ok(Err(Rejection::LeaseExists));
    }
    let owner = match purpose {
        Purpose::OneKey => None,
        Purpose::Client(owner) => owner,
    };
    if let Some(owner) = owner {
        let count = reviser.lease_counts.of(store, owner)?;
        if *count >= LEASES_MAX {
            return Ok(Err(Rejection::TooManyLeases));
        }
        *count = count.saturating_add(1);
    }
    let ends_ns = ends_ns(ttl, timers::now(store, Clock::Lease, reviser.time_ns)?);
    let lease = Lease {
        ttl,
        ends_ns,
        filed_ns: ends_ns,
        is_own: purpose == Purpose::OneKey,
        owner,
    };
    set(store, id, Some(lease))?;
    Ok(Ok(Done::Lease { id, ttl }))
}

/// Lets the time to live of the lease `id` begin again.
pub(super) fn renew<S: Store>(
    store: &mut S,
    time_ns: u64,
    id: u64,
    sender: Option<&Sender>,
) -> Result<Result<Done, Rejection>, Fault> {
    let Some(mut lease) = Lease::find(store, id, sender)? else {
        return Ok(Err(Rejection::LeaseNotFound));
    };
    lease.ends_ns = ends_ns(lease.ttl, timers::now(store, Clock::Lease, time_ns)?);
    set(store, id, Some(lease))?;
    Ok(Ok(Done::Lease { id, ttl: lease.ttl }))
}

/// Ends the lease `id` before its time.
pub(super) fn revoke<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    id: u64,
    sender: Option<&Sender>,
) -> Result<Result<Vec<Done>, Rejection>, Fault> {
    let Some(lease) = Lease::find(store, id, sender)? else {
        return Ok(Err(Rejection::LeaseNotFound));
    };
    let now_ns = timers::now(store, Clock::Lease, reviser.time_ns)?;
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
pub(super) fn expire<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    timer: &Timer<'_>,
    now_ns: u64,
) -> Result<(), Fault> {
    let wrong = || Fault::damage("the agenda names a lease that does not exist");
    let id = u64::from_be_bytes(*timer.object.first_chunk().ok_or_else(wrong)?);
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
            timers::first(store, Clock::Lease)?
        } else {
            None
        };
        let rest = Lease {
            ends_ns: 0,
            filed_ns: first_ns.map_or(now_ns, |first_ns| first_ns.saturating_sub(1).min(now_ns)),
            ..lease
        };
        set(store, id, Some(rest))?;
    } else {
        set(store, id, None)?;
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
