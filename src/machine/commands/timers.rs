//! Timers: everything that ends by itself, in the order of time.
//!
//! A [`Timer`] is an auxiliary row without a value. Its key is `a`, the clock u8, the due time u64
//! (big-endian), the kind u8 and the object. At the beginning of each entry, the due timers are
//! handled, the oldest first. As with idempotency keys, an entry with `n` commands handles at most
//! [`FORGET_MIN`] plus `n` of them. Leases [have a pace](leases_max). If an object is prolonged,
//! its timer can stay where it is: when the timer fires, the object is asked, and sets the timer
//! again.
//!
//! # Clocks
//! A hold must end at the time that its owner was told. A lease must not end because the cluster
//! stood still and its owner could not renew it. Items therefore use one of two clocks: log time,
//! or *lease time*, which is log time minus the time in which the cluster stood still. A cluster
//! stands still while two entries are more than [`GAP_MAX_NS`] apart. While a timer on lease time
//! exists, an idle leader therefore writes ticks ([`next_due`]). The total is an auxiliary row,
//! too. It grows only while such a timer exists, because nothing else uses it.
//!
//! The clock of a new leader can be ahead of the last one. From cluster version 4 on, the whole
//! time up to its first entry therefore counts as a standstill. Another auxiliary row has the term
//! whose clock log time follows.

#[cfg(test)]
mod tests;

use std::ops::Range;

use super::{Reviser, cluster_version, holds, leases};
use crate::idempotency::{self, FORGET_MIN};
use crate::mutants::{self, Mutant};
use crate::row_write::RowKey;
use crate::{Fault, Record, RowChange, Store, since};

/// Maximum time between two entries that still counts as lease time, in nanoseconds.
pub const GAP_MAX_NS: u64 = 1_000_000_000;
/// Time after the last entry at which an idle leader writes a tick while a timer on lease time
/// exists, in nanoseconds.
const LEASE_TICK_NS: u64 = GAP_MAX_NS / 2;
/// Log time for each timer on lease time while many are due, in nanoseconds.
const LEASE_PACE_NS: u64 = 450_000;
/// Maximum number of such timers that an entry handles after a pause.
const PACED_LEASES_MAX: u32 = 64;
/// First byte of the key of a timer.
const TIMER: u8 = b'a';
/// The beginning of the keys of all timers on lease time.
pub(super) const LEASE_TIMERS: [u8; 2] = [TIMER, Clock::Lease as u8];
/// Key of the auxiliary row with the total time in which the cluster stood still.
pub const STANDSTILL: &[u8] = b"c";
/// Key of the auxiliary row with the last term whose leader has set the log time while a timer on
/// lease time existed.
const CLOCK_TERM: &[u8] = b"T";

/// The clock that decides when a timer is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// Log time.
    Log = 0,
    /// Log time without the time in which the cluster stood still.
    Lease = 1,
}

/// The time at which a hold or a lease expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timer<'a> {
    /// Clock of the due time.
    pub clock: Clock,
    /// Time at which the timer is due, in nanoseconds since 1970.
    pub due_ns: u64,
    /// Kind of the object.
    pub kind: u8,
    /// Key of the object.
    pub object: &'a [u8],
}

impl<'a> Timer<'a> {
    /// Returns the auxiliary row that sets the timer.
    pub fn file(&self) -> RowChange {
        (self.key().to_vec(), Some(Vec::new()))
    }

    /// Returns the auxiliary row that removes the timer.
    pub fn remove(&self) -> RowChange {
        (self.key().to_vec(), None)
    }

    #[inline]
    pub(super) fn key(&self) -> RowKey {
        RowKey::concat([&key(self.clock, self.due_ns), &[self.kind], self.object])
    }

    /// Decodes the key of an auxiliary row. Returns `None` for a row that is not a timer.
    #[inline]
    fn parse(key: &'a [u8]) -> Option<Timer<'a>> {
        let (&[TIMER, clock], rest) = key.split_first_chunk()? else {
            return None;
        };
        let (due_ns, rest) = rest.split_first_chunk()?;
        let (&kind, object) = rest.split_first()?;
        Some(Timer {
            clock: [Clock::Log, Clock::Lease]
                .into_iter()
                .find(|known| *known as u8 == clock)?,
            due_ns: u64::from_be_bytes(*due_ns),
            kind,
            object,
        })
    }
}

/// Returns the beginning of the keys of all timers that are due at `due_ns`.
#[inline]
fn key(clock: Clock, due_ns: u64) -> RowKey {
    RowKey::concat([&[TIMER, clock as u8], &due_ns.to_be_bytes()])
}

/// For each clock, a time before which no timer is due. A store keeps these times in memory, so
/// that most entries need not read the timers. They are zero after a start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Upcoming([u64; 2]);

impl Upcoming {
    /// Returns the times after a start, when the timers were not read yet.
    pub fn unread() -> Upcoming {
        match mutants::on(Mutant::ItemLostAtRestart) {
            true => Upcoming([u64::MAX; 2]),
            false => Upcoming::default(),
        }
    }

    /// Takes into account that the auxiliary row `key` was set.
    #[inline]
    pub fn note(&mut self, key: &[u8]) {
        if let Some(timer) = Timer::parse(key) {
            self.note_due(timer.clock, timer.due_ns);
        }
    }

    /// Takes a new timer into account.
    #[inline]
    pub fn note_due(&mut self, clock: Clock, due_ns: u64) {
        let earliest = &mut self.0[clock as usize];
        *earliest = due_ns.min(*earliest);
    }
}

/// Does the work of [`Store::timers`] for the timers that are auxiliary rows.
pub fn in_rows<S: Store + ?Sized>(
    store: &mut S,
    clock: Clock,
    due_ns: Range<u64>,
    max: usize,
) -> Result<Vec<RowKey>, Fault> {
    let rows = store.rows(&key(clock, due_ns.start), &key(clock, due_ns.end), max)?;
    Ok(rows.iter().map(|(key, _)| RowKey::new(key)).collect())
}

/// Returns the current time of `clock`. `time_ns` is the log time.
pub fn now<S: Store>(store: &mut S, clock: Clock, time_ns: u64) -> Result<u64, Fault> {
    Ok(match clock {
        Clock::Log => time_ns,
        Clock::Lease => time_ns.saturating_sub(standstill(store)?),
    })
}

/// Returns the total time in which the cluster stood still.
fn standstill<S: Store>(store: &mut S) -> Result<u64, Fault> {
    store.row(STANDSTILL).map(parse_standstill)
}

/// Decodes the auxiliary row [`STANDSTILL`].
pub fn parse_standstill(row: Option<Vec<u8>>) -> u64 {
    let total = row.and_then(|row| row.first_chunk().copied());
    total.map_or(0, u64::from_le_bytes)
}

/// Returns the auxiliary row for this total time in which the cluster stood still.
pub(crate) fn standstill_row(total_ns: u64) -> RowChange {
    (STANDSTILL.to_vec(), Some(total_ns.to_le_bytes().to_vec()))
}

/// Returns the time of the first timer of `clock`.
pub(super) fn first<S: Store>(store: &mut S, clock: Clock) -> Result<Option<u64>, Fault> {
    let earliest = store.upcoming().0[clock as usize];
    if earliest == u64::MAX {
        return Ok(None);
    }
    let first = store.timers(clock, earliest..u64::MAX, 1)?;
    let first = first.first().and_then(|key| Timer::parse(key));
    let first = first.map(|timer| timer.due_ns);
    store.upcoming().0[clock as usize] = first.unwrap_or(u64::MAX);
    Ok(first)
}

/// Returns true if the leader of `term` has not set the log time yet, so that the next step of log time can be a difference of two clocks.
fn is_new_clock<S: Store>(store: &mut S, term: u64) -> Result<bool, Fault> {
    match store.row(CLOCK_TERM)? {
        Some(row) => Ok(row != term.to_le_bytes()),
        None => Ok(cluster_version::of(store)? >= since::STANDSTILL_AT_ELECTION),
    }
}

/// Records at the end of an entry that its log time is the time of the leader of `term`.
pub(crate) fn follow_clock<S: Store>(store: &mut S, term: u64) -> Result<(), Fault> {
    // The cheapest check comes first, because most entries end here.
    let may_have_timers = store.upcoming().0[Clock::Lease as usize] != u64::MAX;
    if may_have_timers && is_new_clock(store, term)? && first(store, Clock::Lease)?.is_some() {
        store.set_row((CLOCK_TERM.to_vec(), Some(term.to_le_bytes().to_vec())))?;
    }
    Ok(())
}

/// Handles everything that is due at the beginning of the entry of `reviser`, which is of `term`. `last_time_ns` is the log time of the
/// previous entry, and `commands` is the number of commands.
pub(crate) fn fire_due<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    term: u64,
    last_time_ns: u64,
    commands: u32,
) -> Result<(), Fault> {
    let time_ns = reviser.time_ns;
    idempotency::forget(store, time_ns, commands)?;
    // For nearly all entries, nothing else is due. This check reads only memory.
    let Upcoming([log_ns, lease_ns]) = *store.upcoming();
    if time_ns < log_ns && lease_ns == u64::MAX {
        return Ok(());
    }
    // Log time advances by a nanosecond even without a clock. That step needs no record.
    let counted_ns = if is_new_clock(store, term)? {
        1
    } else {
        GAP_MAX_NS
    };
    let stood_ns = time_ns
        .saturating_sub(last_time_ns)
        .saturating_sub(counted_ns);
    let stood_ns = match mutants::on(Mutant::StandstillTwice) {
        true => stood_ns.saturating_mul(2),
        false => stood_ns,
    };
    if stood_ns > 0 && first(store, Clock::Lease)?.is_some() {
        let total_ns = standstill(store)?.saturating_add(stood_ns);
        store.append(&Record::StoodStill { total_ns })?;
    }
    for clock in [Clock::Log, Clock::Lease] {
        let earliest_ns = store.upcoming().0[clock as usize];
        if time_ns < earliest_ns {
            continue;
        }
        let now_ns = now(store, clock, time_ns)?;
        if now_ns < earliest_ns {
            continue;
        }
        let max = match clock {
            Clock::Log => FORGET_MIN.saturating_add(commands),
            Clock::Lease => leases_max([last_time_ns, time_ns], commands),
        };
        let due = store.timers(clock, earliest_ns..now_ns.saturating_add(1), max as usize)?;
        // The next entry begins its scan at the first timer that is left, or shortly before it.
        match due.first().and_then(|key| Timer::parse(key)) {
            Some(timer) => store.upcoming().0[clock as usize] = timer.due_ns,
            None => drop(first(store, clock)?),
        }
        for key in due {
            // The end of an earlier lease can remove this timer. The end of a hold removes only its own.
            if clock == Clock::Lease && store.row(&key)?.is_none() {
                continue;
            }
            let timer = Timer::parse(&key).expect("the range contains only timers");
            assert!(timer.due_ns <= now_ns, "no timer fires before its time");
            end(store, reviser, &timer, now_ns)?;
        }
    }
    Ok(())
}

/// Returns the number of timers on lease time that an entry may handle, from the log times of the
/// previous entry and of this one. The end of a lease changes four rows. Many ends are therefore
/// spread evenly over the entries, so that no write waits for long.
fn leases_max(times_ns: [u64; 2], commands: u32) -> u32 {
    let [before, now] = times_ns.map(|time_ns| time_ns / LEASE_PACE_NS);
    let paced = u32::try_from(now.saturating_sub(before)).unwrap_or(u32::MAX);
    // Each command can add a timer, so fewer would let the timers fall behind.
    paced.clamp(1, PACED_LEASES_MAX).max(commands)
}

/// Lets the commands of its object handle a due timer. They must remove it or set it again.
/// `now_ns` is the time of its clock.
fn end<S: Store>(
    store: &mut S,
    reviser: &mut Reviser,
    timer: &Timer<'_>,
    now_ns: u64,
) -> Result<(), Fault> {
    match timer.kind {
        holds::HOLD => holds::expire(store, timer),
        leases::LEASE => leases::expire(store, reviser, timer, now_ns),
        kind => Err(Fault::new(format!("unknown kind {kind} in the agenda"))),
    }
}

/// Returns the log time at which the next entry is needed, even if it has no commands. `last_time_ns` is the log time of the last
/// entry. Returns `None` if nothing ends by itself.
pub fn next_due<S: Store>(store: &mut S, last_time_ns: u64) -> Result<Option<u64>, Fault> {
    let lease = first(store, Clock::Lease)?;
    // If the last entry has left due timers, the next one is needed at once.
    let pause_ns = match lease {
        Some(due_ns) if due_ns <= now(store, Clock::Lease, last_time_ns)? => 0,
        _ => LEASE_TICK_NS,
    };
    let dues = [
        idempotency::next_expiry(store)?,
        first(store, Clock::Log)?,
        lease.map(|_| last_time_ns.saturating_add(pause_ns)),
    ];
    Ok(dues.into_iter().flatten().min())
}
