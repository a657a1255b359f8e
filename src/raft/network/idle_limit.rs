//! The time for which an append stream may make no progress.
//!
//! A short limit replaces a dead connection soon. However, a follower whose disk or processor is
//! slower than the limit would lose every stream before its first response, and would get the same
//! entries again and again. Each timeout therefore doubles the limit for a while.

use std::time::{Duration, Instant};

use quorate_storage::now;

/// Highest multiple of the shortest limit.
const FACTOR_MAX: u32 = 16;
/// A raised limit ends this many shortest limits after the last timeout.
const RAISED_FOR: u32 = 50;

/// The limit of one link.
#[derive(Debug)]
pub struct IdleLimit {
    shortest: Duration,
    /// The time of the last timeout, and the limit after it.
    raised: Option<(Instant, Duration)>,
}

impl IdleLimit {
    pub fn new(shortest: Duration) -> IdleLimit {
        let raised = None;
        IdleLimit { shortest, raised }
    }

    pub fn get(&self) -> Duration {
        match self.raised {
            Some((at, limit)) if now() - at < self.shortest * RAISED_FOR => limit,
            _ => self.shortest,
        }
    }

    /// Records a timeout.
    pub fn raise(&mut self) {
        let limit = (self.get() * 2).min(self.shortest * FACTOR_MAX);
        self.raised = Some((now(), limit));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_double_the_limit_up_to_a_maximum() {
        let mut limit = IdleLimit::new(Duration::from_secs(1));
        let limits = [(); 6].map(|()| {
            let before = limit.get().as_secs();
            limit.raise();
            before
        });
        assert_eq!(limits, [1, 2, 4, 8, 16, 16]);
    }
}
