//! The monotonic clock that all timers use. A simulation replaces it with the clock of the simulated node.

use std::sync::LazyLock;
use std::time::{Duration, Instant, SystemTime};

pub use quorate_machine::units::{millis, nanos};
use rustix::time::{ClockId, clock_gettime};

use crate::clock_offset::ClockOffset;

/// Returns the current time of the monotonic clock. To measure the time since an earlier instant, callers must use
/// `now().duration_since(earlier)`. They must not use [`Instant::elapsed`], because it reads the real clock even in a simulation.
#[inline]
pub fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Returns the time of the next pulse with this `period`, which is at most `period` from now.
///
/// Waking a thread costs more than most regular checks do. All pulses of a process therefore count
/// from the same moment, so that checks with related periods share one wake-up.
pub fn next_pulse(period: Duration) -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(now);
    // Simulated nodes have their own clocks, and a run must not depend on earlier ones.
    if cfg!(feature = "simulation") {
        return now() + period;
    }
    pulse_after(*ORIGIN, now(), period)
}

/// Waits for the [next pulse](next_pulse). A caller that needs a minimum pause must sleep instead.
pub async fn pulse(period: Duration) {
    tokio::time::sleep_until(next_pulse(period).into()).await;
}

/// Returns the first time after `now` that is a whole number of periods from `origin`.
fn pulse_after(origin: Instant, now: Instant, period: Duration) -> Instant {
    let age_ns = nanos(now.saturating_duration_since(origin));
    let passed_ns = age_ns.checked_rem(nanos(period)).unwrap_or(0);
    now + (period - Duration::from_nanos(passed_ns))
}

/// Returns the current time on this machine's clock, in nanoseconds since 1970. In a node of `quorate dev`, a test can
/// have moved it forward.
#[inline]
pub fn now_ns() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let offset_ns = ClockOffset::of_process().map_or(0, ClockOffset::nanos);
    since.map_or(0, nanos).saturating_add(offset_ns)
}

/// Returns the current time on this machine's clock. The text is only for display, and no decision may depend on it.
pub fn rfc3339_now() -> String {
    quorate_machine::calendar::rfc3339(now_ns())
}

/// A point in time whose age must never be underestimated. The age includes the time while the machine was suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    monotonic: Instant,
    /// Time since the machine booted, including suspensions. Zero in a simulation, which has its own clocks.
    uptime: Duration,
}

impl Moment {
    /// Returns the current time.
    #[inline]
    pub fn now() -> Moment {
        Moment {
            monotonic: now(),
            uptime: match cfg!(feature = "simulation") {
                true => Duration::ZERO,
                false => read_clock(ClockId::Boottime),
            },
        }
    }

    /// Returns the time that has passed since this moment.
    #[inline]
    pub fn age(self) -> Duration {
        let now = Moment::now();
        let monotonic = now.monotonic.saturating_duration_since(self.monotonic);
        monotonic.max(now.uptime.saturating_sub(self.uptime))
    }
}

/// Detects whether the machine was suspended. During a suspension, the monotonic clock of this node stops, while time passes for
/// the other nodes.
#[derive(Debug)]
pub struct Wakes {
    /// Total time that the machine has spent suspended since it booted. This is the smallest value measured since the last
    /// detected suspension. A measurement can be too long but never too short, so the smallest measurement is the best estimate.
    asleep: Duration,
    last: Option<Instant>,
}

/// Tolerated error when the suspended time is measured. The measured time is too long if the thread is preempted between reading
/// the two clocks.
const TOLERANCE: Duration = Duration::from_millis(10);

impl Default for Wakes {
    fn default() -> Wakes {
        Wakes::new()
    }
}

impl Wakes {
    /// Starts to detect suspensions. Suspensions before this call are ignored.
    pub fn new() -> Wakes {
        Wakes {
            asleep: asleep(),
            last: None,
        }
    }

    /// Returns the time when the last suspension was detected, or `None` if there was no suspension. If the machine was suspended
    /// since the previous call, returns the current time.
    #[inline]
    pub fn last(&mut self) -> Option<Instant> {
        self.look(asleep())
    }

    #[inline]
    fn look(&mut self, asleep: Duration) -> Option<Instant> {
        if asleep > self.asleep + TOLERANCE {
            self.last = Some(now());
            self.asleep = asleep;
        }
        self.asleep = self.asleep.min(asleep);
        self.last
    }
}

/// Returns the total time that the machine has spent suspended since it booted, or slightly more. Returns zero in a simulation,
/// because a simulation has its own clocks.
fn asleep() -> Duration {
    if cfg!(feature = "simulation") {
        return Duration::ZERO;
    }
    // The monotonic clock is read first: a suspension between the two reads then makes the result longer, never shorter.
    let [awake, all] = [ClockId::Monotonic, ClockId::Boottime].map(read_clock);
    all.saturating_sub(awake)
}

fn read_clock(clock: ClockId) -> Duration {
    let time = clock_gettime(clock);
    let whole = Duration::from_secs(time.tv_sec.unsigned_abs());
    whole + Duration::from_nanos(time.tv_nsec.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pulses_coincide_whenever_their_waits_began() {
        let (origin, ms) = (Instant::now(), Duration::from_millis);
        let next = |at, period| pulse_after(origin, origin + ms(at), ms(period)) - origin;
        assert_eq!(
            [next(401, 100), next(499, 100), next(260, 250)],
            [ms(500); 3]
        );
        assert_eq!(next(500, 100), ms(600), "no pulse comes twice");
        assert_eq!(next(7, 0), ms(7));
    }

    #[test]
    fn a_suspension_is_noticed_once_and_what_clocks_read_slowly_seem_to_show_is_forgotten() {
        let at = Duration::from_millis;
        let mut wakes = Wakes {
            asleep: at(5000),
            last: None,
        };
        assert_eq!(wakes.look(at(5003)), None);
        let first = wakes.look(at(9000));
        assert!(first.is_some());
        assert_eq!(wakes.look(at(9001)), first);
        // A false alarm: the thread was preempted between reading the two clocks.
        let second = wakes.look(at(9500));
        assert!(second > first);
        assert_eq!(wakes.look(at(9000)), second);
        assert!(wakes.look(at(9400)) > second);
    }

    #[test]
    fn an_age_counts_a_suspension_of_the_machine() {
        let second = Duration::from_secs(1);
        let now = Moment::now();
        assert!(now.age() < 100 * second);
        // The monotonic clock stood still for the last 100 seconds.
        let suspended = Moment {
            uptime: now.uptime.saturating_sub(100 * second),
            ..now
        };
        assert!(suspended.age() >= 100 * second.min(now.uptime));
    }

    #[test]
    fn a_machine_that_runs_was_not_suspended() {
        // This is tried repeatedly, because the thread may be preempted between reading the two clocks.
        assert!((0..100).any(|_| Wakes::new().last().is_none()));
    }
}
