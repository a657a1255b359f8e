//! The time limit of the exchanges with one peer, with exponential backoff.
//!
//! A peer whose link, disk or processor is slower than a fixed limit would lose every connection
//! before its first response, and each new try would cost more than the one before. Each timeout
//! therefore doubles the limit for a while. A [dead connection](super::dead_connections) is found sooner.

use std::time::{Duration, Instant};

use quorate_storage::now;

/// Highest multiple of the shortest limit.
const FACTOR_MAX: u32 = 8;
/// A raised limit ends this many shortest limits after the last timeout.
const RAISED_FOR: u32 = 50;

#[derive(Debug)]
pub struct GrowingLimit {
    shortest: Duration,
    /// The time of the last timeout, and the limit after it.
    raised: Option<(Instant, Duration)>,
}

impl GrowingLimit {
    pub fn new(shortest: Duration) -> GrowingLimit {
        let raised = None;
        GrowingLimit { shortest, raised }
    }

    pub fn get(&self) -> Duration {
        match self.raised {
            Some((at, limit)) if now() - at < self.shortest * RAISED_FOR => limit,
            _ => self.shortest,
        }
    }

    /// Records that an exchange has failed after the time `exceeded`. Exchanges that fail together thus count once.
    pub fn raise(&mut self, exceeded: Duration) {
        let doubled = (exceeded * 2).min(self.shortest * FACTOR_MAX);
        self.raised = Some((now(), doubled.max(self.get())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_double_the_limit_up_to_a_maximum() {
        let mut limit = GrowingLimit::new(Duration::from_secs(60));
        let minutes = [(); 5].map(|()| {
            let before = limit.get();
            limit.raise(before);
            limit.raise(before);
            before.as_secs() / 60
        });
        assert_eq!(minutes, [1, 2, 4, 8, 8]);
    }
}
