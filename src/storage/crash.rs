//! Crash points: places between the steps of a durable change where fault tests can end the process or suspend a thread. The
//! tests then check that the node restarts or continues correctly.

use std::thread;
use std::time::Duration;

use quorate_machine::mutants::{self, Strike};

/// Marks a place in the code as the crash point `point`, which must be one of [`mutants::CRASH_POINTS`]. A test can request that
/// the process ends when it passes this place for the n-th time. Nothing is flushed and no caller is notified, as with `kill -9`.
/// If the test has requested a pause instead, the thread sleeps, so this function may be called only on threads that may block.
/// In a build without the feature `mutants`, the function does nothing.
#[inline]
pub fn at(point: &str) {
    match mutants::strikes(point) {
        None => {}
        Some(Strike::End) => {
            tracing::error!("crash point {point}: this process ends here, as it was told to");
            std::process::abort();
        }
        Some(Strike::Sleep(millis)) => {
            tracing::warn!("crash point {point}: asleep for {millis} ms, as it was told to");
            thread::sleep(Duration::from_millis(millis));
            tracing::warn!("crash point {point}: awake again");
        }
    }
}
