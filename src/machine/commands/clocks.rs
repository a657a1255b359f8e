//! Reads the two clocks of the timers: see `expiry.rs`.

use crate::fault::Fault;
use crate::record::timers::{Clock, STANDSTILL, Timer, parse_standstill};
use crate::store::Store;

/// Maximum time between two entries that still counts as lease time, in nanoseconds.
pub const GAP_MAX_NS: u64 = 1_000_000_000;

/// Returns the current time of `clock`. `time_ns` is the log time.
pub(crate) fn now<S: Store>(store: &mut S, clock: Clock, time_ns: u64) -> Result<u64, Fault> {
    Ok(match clock {
        Clock::Log => time_ns,
        Clock::Lease => time_ns.saturating_sub(standstill(store)?),
    })
}

/// Returns the total time in which the cluster stood still.
pub(crate) fn standstill<S: Store>(store: &mut S) -> Result<u64, Fault> {
    store.row(STANDSTILL).map(parse_standstill)
}

/// Returns the time of the first timer of `clock`.
pub(crate) fn first<S: Store>(store: &mut S, clock: Clock) -> Result<Option<u64>, Fault> {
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
