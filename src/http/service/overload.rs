//! An overloaded node refuses some requests early, so that it can answer the others in time.
//!
//! If a response arrives too late, the work on it was wasted and has delayed other requests. A write is therefore refused if one
//! of these values has reached its limit:
//!
//! - the scheduling delay of the threads that serve clients ([`Lag`])
//! - the number of writes in progress
//! - the length of the queue of writes ([`quorate_raft::RaftHandle::check_room`])
//!
//! Most of the work on a refused request is reading its body. The scheduling delay is therefore checked before the body is read.
//! For a large body, the queue is also checked at this time. A large body that has arrived waits for its turn before it is parsed
//! ([`quorate_raft::RaftHandle::wait_for_turn`]).

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use quorate_storage::{nanos, next_pulse};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::sleep_until;

use crate::core::budget::LARGE_BODY_LEN_MIN;
use crate::core::{Bound, ClientRequest, Code, Limits, Problem, Result, deadline};
use crate::input::too_large;

/// Decides whether the node has room for a request.
pub struct LoadLimits {
    limits: Arc<Limits>,
    raft: quorate_raft::Consensus,
    writes: Semaphore,
    lag: Lag,
}

impl LoadLimits {
    pub fn new(limits: Arc<Limits>, raft: quorate_raft::Consensus) -> LoadLimits {
        LoadLimits {
            writes: Semaphore::new(limits.writes_max),
            lag: Lag::new(),
            limits,
            raft,
        }
    }

    /// Measures the scheduling delay of the threads that run this future. Never returns.
    pub async fn measure_lag(&self) -> Infallible {
        self.lag.measure().await
    }

    /// Checks a request before its body is read. The body has at least `announced` bytes, and `bound` is the limit on its length.
    pub fn by_head(&self, call: &ClientRequest, bound: Bound, announced: u64) -> Result<()> {
        check_uri(call, self.limits.uri_bytes_max)?;
        if announced > bound.bytes as u64 {
            return Err(too_large(announced, bound));
        }
        if !call.rules().is_shed {
            return Ok(());
        }
        check_lag(self.lag.now(), self.limits.lag_max)?;
        match large_bytes(call, announced) {
            Some(bytes) => Ok(self.raft.check_room(bytes, deadline(call))?),
            None => Ok(()),
        }
    }

    /// Counts a write whose `len` is large among those that wait, until the returned permit is dropped.
    pub fn count_waiting(
        &self,
        call: &ClientRequest,
        len: usize,
    ) -> Result<Option<SemaphorePermit<'_>>> {
        match large_bytes(call, len as u64) {
            Some(bytes) if call.rules().is_shed => Ok(Some(self.raft.count_waiting(bytes)?)),
            _ => Ok(None),
        }
    }

    /// Counts the request as a write in progress until the returned permit is dropped. The number of these writes is limited,
    /// because too many of them would delay each other until every response is late. A request whose `len` is large first waits for its turn.
    pub async fn place(
        &self,
        call: &ClientRequest,
        len: usize,
    ) -> Result<Option<SemaphorePermit<'_>>> {
        if !call.rules().is_shed {
            return Ok(None);
        }
        if let Some(bytes) = large_bytes(call, len as u64) {
            // The box keeps the futures of all small requests small.
            Box::pin(self.raft.wait_for_turn(bytes, deadline(call))).await?;
        }
        self.writes.try_acquire().map(Some).map_err(|_| {
            let max = self.limits.writes_max;
            let detail =
                format!("the number of writes in progress has reached writes_max, which is {max}");
            Problem::limit(Code::Overloaded, detail, "writes_max", max).into()
        })
    }

    /// Refuses a joined request that has got one of the last places. Each body joins hundreds of writes, so a few clients could
    /// otherwise take all places and shut out the others.
    pub fn check_joined(&self) -> Result<()> {
        let max = self.limits.writes_max;
        if self.writes.available_permits() >= max / 4 {
            return Ok(());
        }
        let detail = format!(
            "joined requests leave the last quarter of writes_max, which is {max}, to other writes"
        );
        Err(Problem::limit(Code::Overloaded, detail, "writes_max", max).into())
    }
}

/// Returns the approximate size of the command for a large body of `len` bytes. Returns `None` for a small body, because a check of
/// the queue takes as long as parsing it.
fn large_bytes(call: &ClientRequest, len: u64) -> Option<usize> {
    let share = call.rules().body_per_entry?;
    (len >= LARGE_BODY_LEN_MIN as u64).then(|| usize::try_from(len).unwrap_or(usize::MAX) / share)
}

fn check_uri(call: &ClientRequest, max: usize) -> Result<()> {
    let target = call.uri.path_and_query();
    let have = target.map_or(0, |both| both.as_str().len());
    if have <= max {
        return Ok(());
    }
    let detail = format!("path and query have {have} bytes, but uri_bytes_max is {max}");
    Err(Problem::limit(Code::UriTooLong, detail, "uri_bytes_max", max).into())
}

fn check_lag(late: Duration, max: Duration) -> Result<()> {
    if late <= max {
        return Ok(());
    }
    let (late, max) = (late.as_millis(), max.as_millis());
    let detail = format!("requests wait {late} ms for a processor, but lag_max is {max} ms");
    Err(Problem::new(Code::Overloaded, detail)
        .with("setting", "lag_max")
        .into())
}

/// Interval between two measurements while the threads are late, so that refusals end soon after the delay.
const INTERVAL: Duration = Duration::from_millis(20);
/// Interval between two measurements while the threads are punctual. An idle node wakes this often anyway.
const PUNCTUAL_INTERVAL: Duration = Duration::from_millis(100);
/// Longest delay that counts as punctual. Timers are a little late even on an idle machine.
const PUNCTUAL_LAG_MAX: Duration = Duration::from_millis(5);

/// The current scheduling delay of the threads that serve clients. The node has no queue of the requests that wait for CPU time, so it
/// cannot limit their number. Instead, a periodic timer measures how late the threads run.
#[derive(Debug)]
struct Lag {
    origin: Instant,
    /// Time when the next measurement is due, in nanoseconds since `origin`. Zero before the first measurement.
    due_ns: AtomicU64,
    /// Delay that the last measurement found, in nanoseconds.
    last_ns: AtomicU64,
}

impl Lag {
    /// Creates a value with a delay of 0, which applies until the first measurement.
    fn new() -> Lag {
        Lag {
            origin: Instant::now(),
            due_ns: AtomicU64::new(0),
            last_ns: AtomicU64::new(0),
        }
    }

    /// Regularly measures the scheduling delay of the threads that run this future. Never returns.
    async fn measure(&self) -> Infallible {
        loop {
            let due = self.next_due(Instant::now());
            self.expect(due);
            sleep_until(due.into()).await;
            self.met(due, Instant::now());
        }
    }

    /// Returns the time of the measurement after the one at `now`.
    fn next_due(&self, now: Instant) -> Instant {
        if self.last_ns.load(Ordering::Relaxed) > nanos(PUNCTUAL_LAG_MAX) {
            now + INTERVAL
        } else {
            next_pulse(PUNCTUAL_INTERVAL)
        }
    }

    /// Returns the current delay: the delay that the last measurement found, or the time since the next measurement was due, if
    /// this time is longer.
    fn now(&self) -> Duration {
        self.at(Instant::now())
    }

    fn expect(&self, due: Instant) {
        // Relaxed ordering is enough for both values, because neither depends on the other.
        self.due_ns.store(self.ns(due), Ordering::Relaxed);
    }

    fn met(&self, due: Instant, now: Instant) {
        let late = self.ns(now).saturating_sub(self.ns(due));
        self.last_ns.store(late, Ordering::Relaxed);
    }

    fn at(&self, now: Instant) -> Duration {
        let due = self.due_ns.load(Ordering::Relaxed);
        let last = self.last_ns.load(Ordering::Relaxed);
        let overdue = match due {
            0 => 0,
            due => self.ns(now).saturating_sub(due),
        };
        Duration::from_nanos(overdue.max(last))
    }

    fn ns(&self, when: Instant) -> u64 {
        nanos(when.saturating_duration_since(self.origin))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::ApiError;

    #[test]
    fn threads_may_be_as_late_as_lag_max_and_no_later() {
        let max = Duration::from_millis(1000);
        assert!(check_lag(max, max).is_ok());
        let Err(ApiError::Problem(refused)) = check_lag(max + Duration::from_millis(1), max) else {
            panic!("it was let in");
        };
        assert_eq!(refused.code, Code::Overloaded);
        assert_eq!(refused.extra["setting"], "lag_max");
        assert!(refused.detail.contains("1001 ms"), "{}", refused.detail);
    }

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn threads_are_as_late_as_they_last_were_or_already_are_again() {
        let lag = Lag::new();
        let begun = lag.origin;
        assert_eq!(lag.at(begun + ms(1000)), ms(0), "nothing is measured yet");
        lag.expect(begun + ms(20));
        assert_eq!(lag.at(begun + ms(15)), ms(0), "not due yet");
        assert_eq!(lag.at(begun + ms(320)), ms(300), "overdue");
        lag.met(begun + ms(20), begun + ms(320));
        lag.expect(begun + ms(340));
        assert_eq!(lag.at(begun + ms(330)), ms(300), "as late as last time");
        assert_eq!(lag.at(begun + ms(940)), ms(600), "and already later");
        lag.met(begun + ms(340), begun + ms(340));
        assert_eq!(lag.at(begun + ms(340)), ms(0), "in time again");
    }

    #[test]
    fn only_late_threads_are_measured_often() {
        let lag = Lag::new();
        // No pulse is this far away.
        let due = lag.origin + ms(3_600_000);
        lag.met(due, due + ms(6));
        assert_eq!(lag.next_due(due), due + INTERVAL);
        lag.met(due, due + ms(5));
        assert!(lag.next_due(due) <= Instant::now() + PUNCTUAL_INTERVAL);
    }

    #[tokio::test]
    async fn a_thread_that_is_kept_busy_is_late() {
        let lag = Arc::new(Lag::new());
        let measured = lag.clone();
        tokio::spawn(async move { measured.measure().await });
        tokio::time::sleep(ms(30)).await;
        std::thread::sleep(ms(250));
        // A measurement was due at most 100 ms after the thread became busy.
        assert!(lag.now() >= ms(100), "{:?}", lag.now());
    }
}
