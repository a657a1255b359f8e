//! What is claimed of the checkers, and the runner that asks: every checker is red on a violation and green on its
//! nearest legal neighbour.
//!
//! The runner stands in for the usual one because this binary is also a program. It takes the usual arguments of
//! `cargo test` that make sense here.

pub(crate) mod books;
pub(crate) mod format;
pub(crate) mod harness;
pub(crate) mod history_builder;
pub(crate) mod linear;
pub(crate) mod log_oracle;
pub(crate) mod members;
pub(crate) mod others;
pub(crate) mod reports;

use std::panic::catch_unwind;
use std::time::Instant;

use crate::run::Evidence;

/// Something that must be true, and how to find out.
#[derive(Clone, Copy)]
pub(crate) struct Claim {
    /// The claim, with underscores.
    pub(crate) name: &'static str,
    /// Panics if it is not true.
    pub(crate) test: fn(),
}

/// Names a claim as its function is named.
macro_rules! claim {
    ($test:ident) => {
        $crate::claims::Claim {
            name: stringify!($test),
            test: $test,
        }
    };
}
pub(crate) use claim;

/// Every claim, by file.
const ALL: &[(&str, &[Claim])] = &[
    ("format", format::ALL),
    ("linear", linear::ALL),
    ("witness", log_oracle::ALL),
    ("books", books::WRITES),
    ("books", books::READS),
    ("books", books::SPELLED),
    ("books", books::STEPS),
    ("others", others::ALL),
    ("members", members::ALL),
    ("reports", reports::ALL),
    ("harness", harness::ALL),
];

/// The claims whose full name contains one of the filters, or is one of them; all if there are none.
fn chosen(filters: &[String], is_exact: bool) -> Vec<(String, Claim)> {
    let named = ALL.iter().flat_map(|(file, claims)| {
        claims
            .iter()
            .map(move |claim| (format!("{file}::{}", claim.name), *claim))
    });
    let fits = |name: &str| {
        let fits = |filter: &String| {
            if is_exact {
                name == filter
            } else {
                name.contains(filter.as_str())
            }
        };
        filters.is_empty() || filters.iter().any(fits)
    };
    named.filter(|(name, _)| fits(name)).collect()
}

/// Prints the claims, as test runners want to have them listed.
#[expect(clippy::print_stdout, reason = "a test runner speaks to a terminal")]
pub(crate) fn list(filters: &[String], is_exact: bool) {
    for (name, _) in chosen(filters, is_exact) {
        println!("{name}: test");
    }
}

/// Asks all that are chosen; whether all are true.
#[expect(clippy::print_stdout, reason = "a test runner speaks to a terminal")]
pub(crate) fn run(filters: &[String], is_exact: bool) -> bool {
    let claims = chosen(filters, is_exact);
    println!("\nrunning {} claims", claims.len());
    let start = Instant::now();
    let mut failed = Vec::new();
    for (name, claim) in &claims {
        let begin = Instant::now();
        let is_true = catch_unwind(claim.test).is_ok();
        let said = if is_true { "ok" } else { "FAILED" };
        println!(
            "claim {name} ... {said} ({:.2} s)",
            begin.elapsed().as_secs_f64()
        );
        if !is_true {
            failed.push(name);
        }
    }
    let said = if failed.is_empty() { "ok" } else { "FAILED" };
    let seconds = start.elapsed().as_secs_f64();
    println!(
        "\nclaims: {said}. {} true, {} false; {seconds:.2} s\n",
        claims.len() - failed.len(),
        failed.len()
    );
    for name in &failed {
        println!("    {name}");
    }
    failed.is_empty()
}

/// The names of the promises that are not kept.
pub(crate) fn red(evidence: &Evidence) -> Vec<&'static str> {
    let judgements = crate::checkers::judge(evidence, &crate::checkers::Limits::default());
    let red = judgements
        .iter()
        .filter(|judgement| !judgement.verdict.is_green());
    red.map(|judgement| judgement.promise).collect()
}

/// The verdict on one promise.
pub(crate) fn verdict(checker: &str, evidence: &Evidence) -> crate::checkers::Verdict {
    let checker = crate::checkers::ALL
        .iter()
        .find(|known| known.name == checker)
        .expect("a known checker");
    (checker.check)(evidence, &crate::checkers::Limits::default())
}

/// Fails unless the promise is kept, and there was something to check.
#[track_caller]
pub(crate) fn assert_green(checker: &str, evidence: &Evidence) {
    let verdict = verdict(checker, evidence);
    let is_green =
        matches!(verdict, crate::checkers::Verdict::Valid { checked, .. } if checked > 0);
    assert!(is_green, "{checker} must be green: {verdict:#?}");
}

/// Fails unless the promise is broken, and one of the facts says so in these words.
#[track_caller]
pub(crate) fn assert_red(checker: &str, evidence: &Evidence, words: &str) {
    let verdict = verdict(checker, evidence);
    let crate::checkers::Verdict::Violated { facts, .. } = &verdict else {
        panic!("{checker} must be red: {verdict:#?}");
    };
    assert!(
        facts.iter().any(|fact| fact.what.contains(words)),
        "{checker} must say {words:?}: {verdict:#?}"
    );
}
