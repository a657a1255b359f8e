//! What the cluster promises, one file a promise, and the judge that asks each whether it was kept.
//!
//! To add a promise, write its file and add its line to [`ALL`].
//!
//! A verdict rests on evidence alone. What could not be decided is *unknown*, and unknown is red like a violation: a
//! checker that ran out of time, one that crashed, or one that should have found something to check and did not.

pub(crate) mod bank;
pub(crate) mod coverage;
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

/// A promise and how to check it.
pub struct Checker {
    /// A word.
    pub name: &'static str,
    /// A sentence.
    pub says: &'static str,
    /// Judges the evidence. Must give up after [`Limits::time`].
    pub check: fn(&Evidence, &Limits) -> Verdict,
}

/// Every promise, in the order of the report.
pub const ALL: &[Checker] = &[
    linear::CHECKER,
    log_oracle::CHECKER,
    bank::CHECKER,
    set::CHECKER,
    shop::CHECKER,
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
    /// For one checker.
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
    /// The lines of the history it speaks of.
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
    /// Kept, in so many cases.
    Valid {
        /// How much was looked at: operations, reads, lines. Zero says nothing.
        checked: usize,
        /// Further information.
        notes: Vec<String>,
    },
    /// Broken.
    Violated {
        /// The shortest first; at most [`FACTS_MAX`].
        facts: Vec<Fact>,
        /// How many were found.
        found: usize,
    },
    /// Not decided.
    Unknown {
        /// Why.
        reason: String,
    },
}

/// So many facts of one promise are reported.
pub const FACTS_MAX: usize = 8;

impl Verdict {
    /// Kept.
    pub fn valid(checked: usize) -> Verdict {
        Verdict::Valid {
            checked,
            notes: Vec::new(),
        }
    }

    /// Not decided.
    pub fn unknown(reason: impl Into<String>) -> Verdict {
        Verdict::Unknown {
            reason: reason.into(),
        }
    }

    /// Kept if there is nothing against it.
    pub fn of(checked: usize, facts: Vec<Fact>) -> Verdict {
        if facts.is_empty() {
            Verdict::valid(checked)
        } else {
            Verdict::violated(facts)
        }
    }

    /// Broken. The facts come in the order in which they were found, of which only the first few are kept.
    pub fn violated(mut facts: Vec<Fact>) -> Verdict {
        let found = facts.len();
        facts.truncate(FACTS_MAX);
        Verdict::Violated { facts, found }
    }

    /// Whether it is good news.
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

/// A promise's verdict.
#[derive(Clone, Debug, Serialize)]
pub struct Judgement {
    /// Of the promise.
    pub promise: &'static str,
    /// Of the promise, in a sentence.
    pub says: &'static str,
    /// The verdict.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
}

/// Asks every promise.
pub fn judge(evidence: &Evidence, limits: &Limits) -> Vec<Judgement> {
    ALL.iter()
        .map(|checker| ask(checker, evidence, limits))
        .collect()
}

/// Whether a run with these judgements is green: every promise kept.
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
