//! Ends everything that ends by itself, in the order of time.
//!
//! At the beginning of each entry, the due timers are handled, the oldest first. As with idempotency keys, an entry with `n` commands
//! handles at most [`FORGET_MIN`] plus `n` of them. Leases [have a pace](leases_max). If an object is prolonged, its timer can stay
//! where it is: when the timer fires, the object is asked, and sets the timer again.
//!
//! # Clocks
//! A hold must end at the time that its owner was told. A lease must not end because the cluster
//! stood still and its owner could not renew it. Timers therefore use one of two clocks: log time,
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

use crate::commands::Reviser;
use crate::commands::clocks::{self, GAP_MAX_NS};
use crate::commands::{cluster_version, holds, leases};
use crate::fault::Fault;
use crate::idempotency::{self, FORGET_MIN};
use crate::mutants::{self, Mutant};
use crate::record::Record;
use crate::record::timers::{Clock, HOLD, LEASE, Timer, Upcoming};
use crate::since;
use crate::store::Store;

/// Time after the last entry at which an idle leader writes a tick while a timer on lease time
/// exists, in nanoseconds.
const LEASE_TICK_NS: u64 = GAP_MAX_NS / 2;
/// Log time for each timer on lease time while many are due, in nanoseconds.
const LEASE_PACE_NS: u64 = 450_000;
/// Maximum number of such timers that an entry handles after a pause.
const PACED_LEASES_MAX: u32 = 64;
/// Key of the auxiliary row with the last term whose leader has set the log time while a timer on
/// lease time existed.
const CLOCK_TERM: &[u8] = b"T";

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
    if may_have_timers
        && is_new_clock(store, term)?
        && clocks::first(store, Clock::Lease)?.is_some()
    {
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
    if stood_ns > 0 && clocks::first(store, Clock::Lease)?.is_some() {
        let total_ns = clocks::standstill(store)?.saturating_add(stood_ns);
        store.append(&Record::StoodStill { total_ns })?;
    }
    for clock in [Clock::Log, Clock::Lease] {
        let earliest_ns = store.upcoming().0[clock as usize];
        if time_ns < earliest_ns {
            continue;
        }
        let now_ns = clocks::now(store, clock, time_ns)?;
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
            None => drop(clocks::first(store, clock)?),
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
        HOLD => holds::expire(store, timer),
        LEASE => leases::expire(store, reviser, timer, now_ns),
        kind => Err(Fault::new(format!("unknown kind {kind} of timer"))),
    }
}

/// Returns the log time at which the next entry is needed, even if it has no commands. `last_time_ns` is the log time of the last
/// entry. Returns `None` if nothing ends by itself.
pub fn next_due<S: Store>(store: &mut S, last_time_ns: u64) -> Result<Option<u64>, Fault> {
    let lease = clocks::first(store, Clock::Lease)?;
    // If the last entry has left due timers, the next one is needed at once.
    let pause_ns = match lease {
        Some(due_ns) if due_ns <= clocks::now(store, Clock::Lease, last_time_ns)? => 0,
        _ => LEASE_TICK_NS,
    };
    let dues = [
        idempotency::next_expiry(store)?,
        clocks::first(store, Clock::Log)?,
        lease.map(|_| last_time_ns.saturating_add(pause_ns)),
    ];
    Ok(dues.into_iter().flatten().min())
}
