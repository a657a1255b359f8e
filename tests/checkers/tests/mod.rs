//! Tests of the checkers: each one rejects a violation and accepts the most similar valid history.

mod books;
mod format;
mod history_builder;
mod linear;
mod log_oracle;
mod market;
mod members;
mod others;
mod reports;

use crate::checkers::{self, Limits, Verdict};
use crate::run::Evidence;

/// Returns the names of the checkers that are not green.
fn red(evidence: &Evidence) -> Vec<&'static str> {
    let judgements = checkers::judge(evidence, &Limits::default());
    let red = judgements
        .iter()
        .filter(|judgement| !judgement.verdict.is_green());
    red.map(|judgement| judgement.promise).collect()
}

/// Returns the verdict of one checker.
fn verdict(checker: &str, evidence: &Evidence) -> Verdict {
    let checker = checkers::ALL
        .iter()
        .find(|known| known.name == checker)
        .expect("a known checker");
    (checker.check)(evidence, &Limits::default())
}

/// Fails unless the checker is green and had something to check.
#[track_caller]
fn assert_green(checker: &str, evidence: &Evidence) {
    let verdict = verdict(checker, evidence);
    let is_green = matches!(verdict, Verdict::Valid { checked, .. } if checked > 0);
    assert!(is_green, "{checker} must be green: {verdict:#?}");
}

/// Fails unless the checker reports a violation that contains `words`.
#[track_caller]
fn assert_red(checker: &str, evidence: &Evidence, words: &str) {
    let verdict = verdict(checker, evidence);
    let Verdict::Violated { facts, .. } = &verdict else {
        panic!("{checker} must be red: {verdict:#?}");
    };
    assert!(
        facts.iter().any(|fact| fact.what.contains(words)),
        "{checker} must say {words:?}: {verdict:#?}"
    );
}
