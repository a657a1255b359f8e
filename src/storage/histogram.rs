//! Histograms for the durations of frequent events. Recording a duration takes no lock.

use std::time::Duration;

use prometheus::HistogramOpts;
use prometheus::core::Metric;

use super::nanos;

/// Upper bounds of the buckets of a histogram, in microseconds. An additional bucket counts all longer durations.
pub const BOUNDS_US: [u64; 16] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 5_000_000, 10_000_000,
];

/// Histogram of durations. Several threads can use it at the same time.
#[derive(Debug)]
pub struct Histogram {
    /// Whole nanoseconds add up without rounding, which fractions of a second do not.
    nanos: prometheus::Histogram,
}

/// The content of a histogram at one point in time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counted {
    /// For each bound in [`BOUNDS_US`], the number of durations that are not longer than this bound.
    pub up_to: [u64; BOUNDS_US.len()],
    /// Number of recorded durations.
    pub count: u64,
    /// Sum of all recorded durations.
    pub sum: Duration,
}

impl Default for Histogram {
    fn default() -> Histogram {
        let bounds = BOUNDS_US.map(|micros| (micros * 1000) as f64);
        // The page of metrics shows the content in seconds, under a name that its caller gives.
        let options = HistogramOpts::new("nanoseconds", "Durations.").buckets(bounds.into());
        let nanos = prometheus::Histogram::with_opts(options).expect("the bounds increase");
        Histogram { nanos }
    }
}

impl Histogram {
    /// Adds a duration to the histogram.
    #[inline]
    pub fn record(&self, duration: Duration) {
        self.nanos.observe(nanos(duration) as f64);
    }

    /// Returns the current content of the histogram.
    #[allow(clippy::cast_possible_truncation, reason = "the sum is whole")]
    pub fn read(&self) -> Counted {
        let series = self.nanos.metric();
        let histogram = series.get_histogram();
        let buckets = histogram.get_bucket();
        Counted {
            up_to: std::array::from_fn(|bucket| buckets[bucket].cumulative_count()),
            count: histogram.get_sample_count(),
            sum: Duration::from_nanos(histogram.get_sample_sum() as u64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_counts_for_every_bound_it_does_not_pass() {
        let histogram = Histogram::default();
        for micros in [0, 100, 101, 10_000_000, 10_000_001] {
            histogram.record(Duration::from_micros(micros));
        }
        histogram.record(Duration::from_nanos(100_001));
        let counted = histogram.read();
        assert_eq!(counted.count, 6);
        assert_eq!(counted.up_to[0], 2, "0 and 100");
        assert_eq!(
            counted.up_to[1], 4,
            "a nanosecond beyond a bound is beyond it"
        );
        assert_eq!(counted.up_to[BOUNDS_US.len() - 1], 5);
        assert_eq!(counted.sum, Duration::from_nanos(20_000_302_001));
    }
}
