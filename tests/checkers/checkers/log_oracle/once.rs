//! Checks that the log contains an acknowledged write exactly once, a failed write never, and a
//! write with an unknown outcome at most once.

use std::collections::BTreeMap;

use serde_json::json;

use crate::checkers::Fact;
use crate::history::applied::Entry;
use crate::history::{Answer, Call, Operation, Outcome};

use super::Oracle;
use crate::checkers::log_oracle::told;

/// Compares every operation with its entries, and every entry with its operation.
pub(crate) fn check(oracle: &Oracle<'_>) -> Vec<Fact> {
    let mut carried: BTreeMap<&str, Vec<&Entry>> = BTreeMap::new();
    for entry in &oracle.log {
        carried.entry(&entry.op).or_default().push(entry);
    }
    let nothing = Vec::new();
    let writes = oracle
        .history
        .operations
        .iter()
        .filter(|operation| operation.call.is_write());
    let mut facts: Vec<Fact> = writes
        .filter_map(|operation| {
            let entries = carried.get(operation.id.as_deref()?).unwrap_or(&nothing);
            of_operation(operation, entries).map(|what| Fact::new(what).about([operation]))
        })
        .collect();
    facts.extend(
        carried
            .values()
            .filter_map(|entries| of_entries(oracle, entries)),
    );
    facts
}

fn of_operation(operation: &Operation, entries: &[&Entry]) -> Option<String> {
    let done: Vec<&&Entry> = entries.iter().filter(|entry| !entry.dup).collect();
    match (&operation.outcome, done.as_slice()) {
        // The model decides whether the second had an effect, because a refused write may be judged again.
        (Outcome::Ok(_), [_, ..]) if is_of_books(operation) => of_place(operation, entries),
        (Outcome::Info, _) if is_of_books(operation) => None,
        (_, [first, second, ..]) => Some(format!(
            "{} was applied twice, at log indexes {} and {}",
            operation.told(),
            first.index,
            second.index
        )),
        (Outcome::Ok(_), []) => Some(format!(
            "{} was acknowledged and is in no log: lost",
            operation.told()
        )),
        (Outcome::Fail, [entry]) => Some(format!(
            "{} is said not to have happened, but was applied at log index {}",
            operation.told(),
            entry.index
        )),
        (Outcome::Ok(answer), [entry]) => of_answer(operation, answer, entry, entries),
        (Outcome::Fail | Outcome::Info, _) => None,
    }
}

fn of_answer(
    operation: &Operation,
    answer: &Answer,
    entry: &Entry,
    entries: &[&Entry],
) -> Option<String> {
    let expected = match answer {
        Answer::Applied(applied) => json!(applied),
        other => other.value(),
    };
    if expected != entry.result {
        return Some(format!(
            "{} was answered {expected}, the log has {}",
            operation.told(),
            told(entry)
        ));
    }
    of_place(operation, entries)
}

fn is_of_books(operation: &Operation) -> bool {
    matches!(operation.call, Call::Book(_) | Call::Deal(_))
}

/// A retry may be answered with the place of the retry or with that of the original.
fn of_place(operation: &Operation, entries: &[&Entry]) -> Option<String> {
    let known = |index: u64| entries.iter().any(|entry| entry.index == index);
    let index = operation.log_index.filter(|index| !known(*index))?;
    let entry = entries.iter().find(|entry| !entry.dup)?;
    Some(format!(
        "{} was answered with log index {index}, but it was applied at {}",
        operation.told(),
        entry.index
    ))
}

/// Whether the entries of one idempotency key have the request of the client, and its retries the first result.
fn of_entries(oracle: &Oracle<'_>, entries: &[&Entry]) -> Option<Fact> {
    let first = entries.first()?;
    let Some(operation) = oracle.operation(first) else {
        return Some(Fact::new(format!(
            "log index {}: {}, which nobody asked for",
            first.index,
            told(first)
        )));
    };
    for entry in entries {
        let is_asked = entry.f == operation.call.name()
            && entry.key == operation.key
            && (matches!(operation.call, Call::Deal(_)) || entry.value == operation.call.value());
        if !is_asked {
            let what = format!(
                "log index {}: {}, but asked was {}",
                entry.index,
                told(entry),
                operation.told()
            );
            return Some(Fact::new(what).about([operation]));
        }
    }
    let original = entries.iter().find(|entry| !entry.dup);
    let Some(original) = original else {
        let what = format!(
            "log index {}: {}, of which there is no original",
            first.index,
            told(first)
        );
        return Some(Fact::new(what).about([operation]));
    };
    if is_of_books(operation) {
        return None;
    }
    let odd = entries
        .iter()
        .find(|entry| entry.result != original.result || entry.index < original.index)?;
    let what = format!(
        "log index {}: {}, but the original is {}",
        odd.index,
        told(odd),
        told(original)
    );
    Some(Fact::new(what).about([operation]))
}
