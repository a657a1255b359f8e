//! The interval of a ratio, and the verdict on it.

use std::fmt;

use anyhow::{Result, ensure};
use serde::Serialize;
use statrs::distribution::{ContinuousCDF, StudentsT};
use statrs::statistics::Statistics;

/// The share of all intervals that contain the true ratio.
const CONFIDENCE: f64 = 0.95;

/// A geometric mean with its confidence interval.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Interval {
    pub(crate) mean: f64,
    pub(crate) low: f64,
    pub(crate) high: f64,
}

impl Interval {
    /// Returns Student's interval for the ratios of independent rounds. It uses their logarithms, so
    /// that the verdict is the same whichever side is the numerator.
    pub(crate) fn of(ratios: &[f64]) -> Result<Interval> {
        ensure!(
            ratios.len() >= 2,
            "an interval needs two rounds, but there are {}",
            ratios.len()
        );
        let logs: Vec<f64> = ratios.iter().map(|ratio| ratio.ln()).collect();
        ensure!(
            logs.iter().all(|log| log.is_finite()),
            "not every ratio is a positive number: {ratios:?}"
        );
        let count = logs.len() as f64;
        let quantile = StudentsT::new(0.0, 1.0, count - 1.0)?.inverse_cdf((1.0 + CONFIDENCE) / 2.0);
        let mean = logs.iter().mean();
        let margin = quantile * logs.iter().std_dev() / count.sqrt();
        Ok(Interval {
            mean: mean.exp(),
            low: (mean - margin).exp(),
            high: (mean + margin).exp(),
        })
    }
}

impl fmt::Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} ({:.3}-{:.3})", self.mean, self.low, self.high)
    }
}

/// The bound of a ratio.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

/// Where an interval lies relative to a bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Holds,
    /// The bound is inside the interval. This passes, because noise must not fail a benchmark.
    Undecided,
    Fails,
}

impl Bound {
    pub(crate) fn judge(self, interval: Interval) -> Verdict {
        let is_met = |ratio: f64| match self {
            Bound::AtLeast(least) => ratio >= least,
            Bound::AtMost(most) => ratio <= most,
        };
        match (is_met(interval.low), is_met(interval.high)) {
            (true, true) => Verdict::Holds,
            (false, false) => Verdict::Fails,
            _ => Verdict::Undecided,
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Bound::AtLeast(least) => write!(f, "at least {least}"),
            Bound::AtMost(most) => write!(f, "at most {most}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use statrs::distribution::Normal;

    use super::*;

    fn interval(ratios: &[f64]) -> Interval {
        Interval::of(ratios).expect("valid ratios")
    }

    fn assert_near(found: f64, expected: f64) {
        assert!(
            (found / expected - 1.0).abs() < 1e-3,
            "{found} is not {expected}"
        );
    }

    #[test]
    fn the_interval_is_that_of_the_printed_tables() {
        // The logarithms have the mean 0.3 and the standard error 0.0707, and t is 2.776.
        let found = interval(&[0.1, 0.2, 0.3, 0.4, 0.5].map(f64::exp));
        assert_near(found.mean, 0.3f64.exp());
        assert_near(found.low, 0.1037f64.exp());
        assert_near(found.high, 0.4963f64.exp());
    }

    #[test]
    fn swapping_the_sides_inverts_the_interval() {
        let ratios = [0.5, 1.1, 2.0, 3.0];
        let (one, other) = (interval(&ratios), interval(&ratios.map(f64::recip)));
        assert_near(one.low, other.high.recip());
        assert_near(one.high, other.low.recip());
    }

    #[test]
    fn too_few_or_impossible_ratios_give_no_interval() {
        let invalid: [&[f64]; 6] = [
            &[],
            &[1.0],
            &[1.0, 0.0],
            &[1.0, -1.0],
            &[1.0, f64::NAN],
            &[1.0, f64::INFINITY],
        ];
        for ratios in invalid {
            assert!(Interval::of(ratios).is_err(), "{ratios:?}");
        }
    }

    #[test]
    fn a_bound_fails_only_if_the_whole_interval_is_beyond_it() {
        let found = Interval {
            mean: 1.1,
            low: 1.0,
            high: 1.2,
        };
        for (bound, verdict) in [
            (Bound::AtMost(0.99), Verdict::Fails),
            (Bound::AtMost(1.0), Verdict::Undecided),
            (Bound::AtMost(1.05), Verdict::Undecided),
            (Bound::AtMost(1.2), Verdict::Holds),
            (Bound::AtLeast(1.0), Verdict::Holds),
            (Bound::AtLeast(1.15), Verdict::Undecided),
            (Bound::AtLeast(1.2), Verdict::Undecided),
            (Bound::AtLeast(1.21), Verdict::Fails),
        ] {
            assert_eq!(bound.judge(found), verdict, "{bound}");
        }
    }

    /// Returns how many of 1,000 comparisons fail, each of six rounds that scatter by 2 %.
    fn failures(truth: f64, bound: Bound) -> usize {
        let mut random = fastrand::Rng::with_seed(1);
        let noise = Normal::new(0.0, 0.02).expect("a valid deviation");
        let mut round = |()| truth * noise.inverse_cdf(random.f64()).exp();
        let verdicts = (0..1000).map(|_| bound.judge(interval(&[(); 6].map(&mut round))));
        verdicts
            .filter(|verdict| *verdict == Verdict::Fails)
            .count()
    }

    #[test]
    fn noise_seldom_fails_and_a_regression_does() {
        let bound = Bound::AtMost(1.03);
        assert_eq!(failures(1.0, bound), 0);
        assert_eq!(failures(1.1, bound), 1000);
        let on_the_bound = failures(1.03, bound);
        assert!((10..=40).contains(&on_the_bound), "{on_the_bound}");
    }
}
