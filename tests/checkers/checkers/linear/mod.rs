//! Checks the linearizability of every register from the history alone, without trusting a node.
//!
//! Linearizability is local, so each key is searched separately: once with the reads of each
//! linearizable level, and once with all of them. [`search::prepare`] reduces the problem first.
//!
//! For a read at level `follower`, this checker only requires that its value was written.
//! [`super::log_oracle`] compares such reads with the log.

pub(crate) mod search;

use std::time::Instant;

use crate::checkers::linear::search::{Found, invented, is_over, prepare, search};
use crate::checkers::{Checker, Fact, Limits, Verdict};
use crate::history::{Answer, Call, Level, Operation, Outcome};
use crate::run::Evidence;

/// Every register is linearizable at each level that promises it.
pub(crate) const CHECKER: Checker = Checker {
    name: "linear",
    says: "every register is linearizable, for leader reads, for lease reads and for both together",
    check,
};

/// The result for one key.
pub(crate) enum OfKey {
    /// Some order explains every answer.
    Linear,
    /// No order does.
    Broken(Fact),
    /// Out of time.
    Unknown,
}

fn check(evidence: &Evidence, limits: &Limits) -> Verdict {
    let deadline = Instant::now() + limits.time;
    let (mut facts, mut undecided, mut checked) = (Vec::new(), Vec::new(), 0);
    for (key, operations) in evidence.history.by_key() {
        let operations: Vec<&Operation> = operations
            .into_iter()
            .filter(|o| is_of_register(o))
            .collect();
        checked += operations.len();
        if let Some(fact) = invented(&operations) {
            facts.push(fact);
            continue;
        }
        for levels in levels_of(&operations) {
            match of_key(&operations, &levels, deadline) {
                OfKey::Linear => {}
                OfKey::Broken(fact) => {
                    facts.push(fact);
                    break;
                }
                OfKey::Unknown => {
                    undecided.push(key);
                    break;
                }
            }
        }
    }
    if !facts.is_empty() || undecided.is_empty() {
        return Verdict::of(checked, facts);
    }
    let first = undecided[0];
    Verdict::unknown(format!(
        "out of time: {} keys not decided, the first is {first}",
        undecided.len()
    ))
}

/// Returns true for an operation on a register. A read without a response does not count.
fn is_of_register(operation: &Operation) -> bool {
    match (&operation.call, &operation.outcome) {
        (Call::Write(_) | Call::Cas(..), _) => true,
        (Call::Read, Outcome::Ok(answer)) => matches!(answer, Answer::Register(_)),
        _ => false,
    }
}

/// The sets of levels to search with: each that occurs alone, then all together.
fn levels_of(operations: &[&Operation]) -> Vec<Vec<Level>> {
    let occurs = |level: &Level| {
        operations
            .iter()
            .any(|operation| operation.level == Some(*level))
    };
    let levels: Vec<Level> = Level::ALL
        .into_iter()
        .filter(|level| level.is_linearizable() && occurs(level))
        .collect();
    let mut sets: Vec<Vec<Level>> = levels.iter().map(|level| vec![*level]).collect();
    if levels.len() != 1 {
        sets.push(levels);
    }
    sets
}

/// Decides one key, with the reads at `levels` and every write.
pub(crate) fn of_key(operations: &[&Operation], levels: &[Level], deadline: Instant) -> OfKey {
    let chosen = at_levels(operations, levels);
    match search(&prepare(&chosen, u64::MAX), deadline) {
        Found::Order => OfKey::Linear,
        Found::None => OfKey::Broken(explain(&chosen, deadline)),
        Found::OutOfTime => OfKey::Unknown,
    }
}

/// The reads at `levels` and every write.
fn at_levels<'a>(operations: &[&'a Operation], levels: &[Level]) -> Vec<&'a Operation> {
    let is_chosen = |level: Level| levels.contains(&level);
    operations
        .iter()
        .copied()
        .filter(|operation| operation.level.is_none_or(is_chosen))
        .collect()
}

// Why no order explains a register's history, in one fact.

/// The operation whose end made the history impossible, and the one that it contradicts.
///
/// Bisection finds the shortest prefix of the history that is not linearizable. Its last line is
/// the response of the operation at fault.
pub(crate) fn explain(operations: &[&Operation], deadline: Instant) -> Fact {
    let mut ends: Vec<u64> = operations
        .iter()
        .filter_map(|operation| operation.returned())
        .collect();
    ends.sort_unstable();
    let possible = |end: u64| search(&prepare(operations, end + 1), deadline) != Found::None;
    let at = ends.partition_point(|end| possible(*end));
    let Some(culprit) = ends
        .get(at)
        .and_then(|end| operations.iter().find(|o| o.returned() == Some(*end)))
    else {
        return Fact::new("out of time while the shortest impossible beginning was looked for");
    };
    let before: Vec<&Operation> = operations
        .iter()
        .copied()
        .filter(|operation| operation.invoked.index < ends[at])
        .collect();
    overwritten(culprit, &before).unwrap_or_else(|| {
        let what = format!(
            "no order explains {} together with what was answered before it",
            culprit.told()
        );
        Fact::new(what).about([*culprit])
    })
}

/// The plain case: a value was seen after another was acknowledged that must have come later.
fn overwritten(culprit: &Operation, before: &[&Operation]) -> Option<Fact> {
    let seen = observed(culprit)?;
    let writer = seen.and_then(|value| {
        before
            .iter()
            .find(|operation| put(operation) == Some(value))
    });
    // Every write is later than the initial absence. Otherwise the write must begin after the
    // writer has ended.
    let is_later = |newer: &Operation| match (seen, writer) {
        (None, _) => true,
        (Some(_), Some(writer)) => {
            is_over(writer, before).is_some_and(|end| end < newer.invoked.index)
        }
        (Some(_), None) => false,
    };
    let newest = before
        .iter()
        .filter(|newer| {
            newer.precedes(culprit) && put(newer).is_some_and(|value| Some(value) != seen)
        })
        .filter(|newer| is_later(newer))
        .max_by_key(|newer| newer.returned())?;
    let what = format!(
        "{}, after {} was acknowledged",
        culprit.told(),
        newest.told()
    );
    let fact = Fact::new(what).about([culprit, *newest]);
    Some(match writer {
        Some(writer) => Fact {
            what: format!("{}; {} is older", fact.what, writer.told()),
            ..fact
        }
        .about([*writer]),
        None => fact,
    })
}

/// The value that an answer proves to have been there.
fn observed(operation: &Operation) -> Option<Option<i64>> {
    match (operation.answer()?, &operation.call) {
        (Answer::Register(value), _) => Some(*value),
        (Answer::Applied(true), Call::Cas(old, _)) => Some(*old),
        _ => None,
    }
}

/// The value that an operation puts there, if it is known to have happened or could have.
fn put(operation: &Operation) -> Option<i64> {
    match (&operation.call, operation.answer()) {
        (_, Some(Answer::Applied(false))) => None,
        (Call::Write(value) | Call::Cas(_, value), _) => Some(*value),
        _ => None,
    }
}
