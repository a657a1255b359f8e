//! The worst values that runs have reached, and their limits in `docs/reference/operations.md`.

use std::collections::BTreeMap;
use std::fmt;

use quorate_checkers::availability::LEADER_CHANGES_MAX;

/// The default times are chosen to replace a failed leader within this time.
pub(crate) const FAILOVER_MS: u64 = 5_000;
/// Writes resume within this time, and no probe is wrong for longer. A leader behind narrow links makes some progress, so it is found later.
pub(crate) const PROMISED_MS: u64 = 5_500;
/// A run goes on up to this multiple of a limit, so that a late recovery can be told from none.
const PATIENCE_FACTOR: u64 = 3;

/// A value for which the manual promises a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    OutageMs,
    /// The outage of a majority with slow disks or closed client ports.
    WeakOutageMs,
    /// The outage of any majority on a bad network.
    DistantOutageMs,
    LeaderChanges,
    WrongProbeMs,
}

impl Measure {
    fn limit(self) -> u64 {
        match self {
            Measure::OutageMs | Measure::WrongProbeMs => PROMISED_MS,
            Measure::WeakOutageMs => 2 * FAILOVER_MS,
            Measure::DistantOutageMs => 3 * FAILOVER_MS,
            Measure::LeaderChanges => LEADER_CHANGES_MAX as u64,
        }
    }

    /// The name with which a finding begins.
    pub(crate) fn promise(self) -> &'static str {
        match self {
            Measure::OutageMs | Measure::WeakOutageMs | Measure::DistantOutageMs => "available",
            Measure::LeaderChanges => "stable",
            Measure::WrongProbeMs => "truthful",
        }
    }
}

/// The highest value of each measure, with its description.
#[derive(Clone, Debug, Default)]
pub(crate) struct Extremes(BTreeMap<Measure, (u64, String)>);

impl Extremes {
    pub(crate) fn note(&mut self, measure: Measure, value: u64, what: impl fmt::Display) {
        if self.0.get(&measure).is_none_or(|(worst, _)| value > *worst) {
            self.0.insert(measure, (value, what.to_string()));
        }
    }

    pub(crate) fn add_run(&mut self, seed: u64, run: &Extremes) {
        for (measure, (value, what)) in &run.0 {
            self.note(*measure, *value, format_args!("{what} (seed {seed})"));
        }
    }

    /// Fails if a limit is exceeded.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.check_multiple(1)
    }

    /// Fails if a limit is exceeded by so much that the run need not go on.
    pub(crate) fn check_patience(&self) -> Result<(), String> {
        self.check_multiple(PATIENCE_FACTOR)
    }

    fn check_multiple(&self, factor: u64) -> Result<(), String> {
        for (measure, (value, what)) in &self.0 {
            if *value > factor * measure.limit() {
                return Err(format!("{}: {what}", measure.promise()));
            }
        }
        Ok(())
    }
}

impl fmt::Display for Extremes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut worst = self.0.values();
        worst.try_for_each(|(_, what)| write!(f, "\n  at worst, {what}"))
    }
}
