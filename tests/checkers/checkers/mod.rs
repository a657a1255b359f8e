//! One checker for each guarantee of the cluster.
//!
//! To add a checker, write its file and add its line to [`ALL`].
//!
//! The verdict is *unknown* if a checker runs out of time, panics, or finds nothing to check
//! although the plan expects something. Such a verdict makes the run red, like a violation.

pub(crate) mod bank;
pub(crate) mod closes;
pub mod coverage;
pub mod crash;
pub(crate) mod digests;
pub(crate) mod durable;
pub(crate) mod linear;
pub(crate) mod log_oracle;
pub(crate) mod members;
pub(crate) mod once;
pub(crate) mod set;
pub(crate) mod shop;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::run::Evidence;

/// Decides whether a run has kept one guarantee.
pub struct Checker {
    /// The name in commands and reports.
    pub name: &'static str,
    /// A description in one sentence.
    pub says: &'static str,
    /// Judges the evidence. Must give up after [`Limits::time`].
    pub check: fn(&Evidence, &Limits) -> Verdict,
}

/// All checkers, in the order of the report.
pub const ALL: &[Checker] = &[
    linear::CHECKER,
    log_oracle::CHECKER,
    bank::CHECKER,
    set::CHECKER,
    shop::CHECKER,
    closes::CHECKER,
    once::CHECKER,
    durable::CHECKER,
    digests::CHECKER,
    members::CHECKER,
    crash::CHECKER,
    coverage::CHECKER,
];

/// How much a checker may use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The time limit of each checker.
    pub time: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            time: Duration::from_secs(60),
        }
    }
}

/// One reason for a red verdict, short and exact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Fact {
    /// A read, an earlier acknowledgement, or a log index.
    pub what: String,
    /// The lines of the history that the fact refers to.
    pub lines: Vec<u64>,
}

impl Fact {
    /// A fact about no line in particular.
    pub fn new(what: impl Into<String>) -> Fact {
        Fact {
            what: what.into(),
            lines: Vec::new(),
        }
    }

    /// The same fact, about these operations.
    pub fn about<'a>(
        mut self,
        operations: impl IntoIterator<Item = &'a crate::history::Operation>,
    ) -> Fact {
        self.lines.extend(
            operations
                .into_iter()
                .map(|operation| operation.invoked.index),
        );
        self
    }
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
pub enum Verdict {
    /// The guarantee was kept.
    Valid {
        /// The number of checked operations, reads or lines. With zero, the verdict proves nothing.
        checked: usize,
        /// Further information.
        notes: Vec<String>,
    },
    /// The guarantee was violated.
    Violated {
        /// The shortest first; at most [`FACTS_MAX`].
        facts: Vec<Fact>,
        /// How many were found.
        found: usize,
    },
    /// The checker could not decide.
    Unknown {
        /// Why the checker could not decide.
        reason: String,
    },
}

/// The maximum number of facts that one checker reports.
pub const FACTS_MAX: usize = 8;

impl Verdict {
    /// Returns a valid verdict without notes.
    pub fn valid(checked: usize) -> Verdict {
        Verdict::Valid {
            checked,
            notes: Vec::new(),
        }
    }

    /// Returns an undecided verdict.
    pub fn unknown(reason: impl Into<String>) -> Verdict {
        Verdict::Unknown {
            reason: reason.into(),
        }
    }

    /// Returns a violation if there are facts, and a valid verdict otherwise.
    pub fn of(checked: usize, facts: Vec<Fact>) -> Verdict {
        if facts.is_empty() {
            Verdict::valid(checked)
        } else {
            Verdict::violated(facts)
        }
    }

    /// Returns a violation with the first [`FACTS_MAX`] facts.
    pub fn violated(mut facts: Vec<Fact>) -> Verdict {
        let found = facts.len();
        facts.truncate(FACTS_MAX);
        Verdict::Violated { facts, found }
    }

    /// Returns true if the guarantee was kept.
    pub fn is_green(&self) -> bool {
        matches!(self, Verdict::Valid { .. })
    }

    /// A word for reports.
    pub fn name(&self) -> &'static str {
        match self {
            Verdict::Valid { .. } => "valid",
            Verdict::Violated { .. } => "violated",
            Verdict::Unknown { .. } => "unknown",
        }
    }
}

/// The verdict of one checker, as in `run.json`.
#[derive(Clone, Debug, Serialize)]
pub struct Judgement {
    /// The name of the checker.
    pub promise: &'static str,
    /// The guarantee in one sentence.
    pub says: &'static str,
    /// The verdict.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
}

/// Runs all checkers.
pub fn judge(evidence: &Evidence, limits: &Limits) -> Vec<Judgement> {
    ALL.iter()
        .map(|checker| ask(checker, evidence, limits))
        .collect()
}

/// Returns true if every guarantee was kept.
pub fn is_green(judgements: &[Judgement]) -> bool {
    judgements
        .iter()
        .all(|judgement| judgement.verdict.is_green())
}

fn ask(checker: &Checker, evidence: &Evidence, limits: &Limits) -> Judgement {
    let start = Instant::now();
    let checked = catch_unwind(AssertUnwindSafe(|| (checker.check)(evidence, limits)));
    let verdict = checked.unwrap_or_else(|_| Verdict::unknown("the checker crashed"));
    let is_due = evidence
        .plan
        .expect
        .promises
        .iter()
        .any(|name| name == checker.name);
    let verdict = match verdict {
        Verdict::Valid { checked: 0, .. } if is_due => {
            Verdict::unknown("the run left nothing to check")
        }
        verdict => verdict,
    };
    Judgement {
        promise: checker.name,
        says: checker.says,
        verdict,
        took_ms: u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX),
    }
}
