//! Waits for conditions.

use std::thread;
use std::time::{Duration, Instant};

/// The deadline of everything that must happen by itself. It only ends a test that hangs, so it is
/// far beyond the needs of a busy machine. It is shorter than the lease of a cluster without
/// elections, so that no timer of such a cluster can make a test pass.
pub const PATIENCE: Duration = Duration::from_secs(100);

/// Short enough not to delay a test, and long enough to leave the CPU to the nodes.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Polls `condition` until it returns a value. Panics after `limit`.
pub fn wait_for<T>(what: &str, limit: Duration, mut condition: impl FnMut() -> Option<T>) -> T {
    poll(what, limit, POLL_INTERVAL, || Ok(condition())).unwrap_or_else(|error| panic!("{error}"))
}

/// Polls `condition` until it returns a value or an error. Fails after `limit`. It polls half as
/// often as [`wait_for`], because the nodes of the fault tests are under load.
pub fn try_wait_for<T>(
    what: &str,
    limit: Duration,
    condition: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    poll(what, limit, 2 * POLL_INTERVAL, condition)
}

fn poll<T>(
    what: &str,
    limit: Duration,
    interval: Duration,
    mut condition: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let start = Instant::now();
    loop {
        if let Some(found) = condition()? {
            return Ok(found);
        }
        let waited = start.elapsed();
        anyhow::ensure!(waited < limit, "waited {waited:?} in vain: {what}");
        thread::sleep(interval);
    }
}
