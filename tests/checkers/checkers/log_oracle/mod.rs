//! The log oracle: the applied logs give one total order, which must explain every response.
//!
//! The check takes linear time, so it covers what a search cannot: the ledger, every follower read,
//! and strict serializability of all operations together. It has these parts:
//!
//! 1. [`merge`]: the nodes agree on what is at each index.
//! 2. [`once`]: each acknowledged write is there once, with its answer; nothing failed is; nothing unknown is twice.
//! 3. [`replay`]: an independent model ([`model`], [`books`]), fed with the log, gives every answer that the log and the clients were given.
//!    [`deals`] does the same for the marketplace.
//! 4. [`order`]: the order of the log does not contradict real time, nor do reads that promise to be fresh.
//! 5. [`order::sessions`]: reads of one client at one node never go back, and demands of freshness are met.
//! 6. [`order::times`]: log time does not run backwards.
//!
//! [`super::linear`] complements this checker, because it does not trust the logs.

pub(crate) mod books;
pub(crate) mod deals;
pub(crate) mod model;
pub(crate) mod once;
pub(crate) mod order;
pub(crate) mod replay;

use std::collections::BTreeMap;

use crate::checkers::{Checker, Fact, Limits, Verdict};
use crate::history::applied::{Entry, NodeLog};
use crate::history::{History, Operation};
use crate::run::Evidence;

/// Everything is explained by one log.
pub(crate) const CHECKER: Checker = Checker {
    name: "witness",
    says: "one log, the same on every node, explains every answer, in an order that real time does not contradict",
    check,
};

/// The merged log and how the clients' operations relate to it.
pub(crate) struct Oracle<'a> {
    /// The operations of the clients.
    pub(crate) history: &'a History,
    /// Every command in the order of application.
    pub(crate) log: Vec<&'a Entry>,
    /// By idempotency key, the operation.
    pub(crate) asked: BTreeMap<&'a str, &'a Operation>,
    /// By idempotency key, its place in `log` where it took effect: the first that is no recognised retry.
    pub(crate) placed: BTreeMap<&'a str, usize>,
}

impl<'a> Oracle<'a> {
    fn new(history: &'a History, log: Vec<&'a Entry>) -> Oracle<'a> {
        let asked = history
            .operations
            .iter()
            .filter_map(|operation| Some((operation.id.as_deref()?, operation)))
            .collect();
        let mut placed = BTreeMap::new();
        for (at, entry) in log.iter().enumerate().filter(|(_, entry)| !entry.dup) {
            placed.entry(entry.op.as_str()).or_insert(at);
        }
        Oracle {
            history,
            log,
            asked,
            placed,
        }
    }

    /// The operation that an entry carries out.
    pub(crate) fn operation(&self, entry: &Entry) -> Option<&'a Operation> {
        self.asked.get(entry.op.as_str()).copied()
    }
}

fn check(evidence: &Evidence, _: &Limits) -> Verdict {
    let history = &evidence.history;
    if evidence.logs.is_empty() {
        let has_writes = history
            .operations
            .iter()
            .any(|operation| operation.call.is_write());
        return if has_writes {
            Verdict::unknown("no applied log of any node")
        } else {
            Verdict::valid(0)
        };
    }
    let (log, mut facts) = merge(&evidence.logs);
    let oracle = Oracle::new(history, log);
    facts.extend(shared_ids(history));
    facts.extend(once::check(&oracle));
    facts.extend(order::check(&oracle));
    facts.extend(order::sessions(&oracle));
    facts.extend(order::times(&oracle));
    // With an inconsistent log, the replay would only repeat the findings above.
    facts.extend(replay::check(&oracle));
    facts.extend(deals::check(&oracle).err());
    Verdict::of(history.operations.len() + oracle.log.len(), facts)
}

/// One idempotency key for two operations: a fault of the harness that would hide faults of the cluster.
fn shared_ids(history: &History) -> Option<Fact> {
    let mut seen: BTreeMap<&str, &Operation> = BTreeMap::new();
    for operation in &history.operations {
        let Some(id) = operation.id.as_deref() else {
            continue;
        };
        if let Some(other) = seen.insert(id, operation) {
            let what = format!(
                "{} and {} share the idempotency key {id}",
                other.told(),
                operation.told()
            );
            return Some(Fact::new(what).about([other, operation]));
        }
    }
    None
}

// One log out of the logs of all nodes.

/// Merges the logs and says where two nodes disagree.
///
/// A node may be behind, and it may begin late (it was given the state by snapshot); between its first and last command
/// it must have what the others have, results included. At a disagreement the merged log follows the first node.
pub(crate) fn merge(logs: &[NodeLog]) -> (Vec<&Entry>, Vec<Fact>) {
    let indexed: Vec<(u64, BTreeMap<u64, &[Entry]>)> =
        logs.iter().map(|log| (log.node, log.by_index())).collect();
    let mut merged: BTreeMap<u64, (u64, &[Entry])> = BTreeMap::new();
    for (node, log) in &indexed {
        for (index, entries) in log {
            merged.entry(*index).or_insert((*node, entries));
        }
    }
    let mut facts = Vec::new();
    for (node, log) in &indexed {
        let (Some((first, _)), Some((last, _))) = (log.first_key_value(), log.last_key_value())
        else {
            continue;
        };
        let differs = merged
            .range(*first..=*last)
            .find(|(index, (_, entries))| log.get(index).copied() != Some(*entries));
        if let Some((index, (other, entries))) = differs {
            facts.push(disagreement(
                *index,
                *node,
                log.get(index).copied(),
                *other,
                entries,
            ));
        }
    }
    (
        merged
            .into_values()
            .flat_map(|(_, entries)| entries)
            .collect(),
        facts,
    )
}

fn disagreement(
    index: u64,
    node: u64,
    has: Option<&[Entry]>,
    other: u64,
    entries: &[Entry],
) -> Fact {
    let Some(has) = has else {
        let told = told(&entries[0]);
        return Fact::new(format!(
            "log index {index}: node {other} applied {told}, node {node} nothing"
        ));
    };
    let at = has.iter().zip(entries).position(|(a, b)| a != b);
    let what = match at {
        Some(at) => format!(
            "node {other} applied {}, node {node} {}",
            told(&entries[at]),
            told(&has[at])
        ),
        None => format!(
            "node {other} applied {} commands, node {node} {}",
            entries.len(),
            has.len()
        ),
    };
    Fact::new(format!("log index {index}: {what}"))
}

/// Describes an entry for a report.
pub(crate) fn told(entry: &Entry) -> String {
    let key = entry
        .key
        .as_deref()
        .map(|key| format!(" {key}"))
        .unwrap_or_default();
    let dup = if entry.dup { ", a retry" } else { "" };
    let result = if entry.result.is_null() {
        String::new()
    } else {
        format!(" -> {}", entry.result)
    };
    format!(
        "{}{key} {}{result} (op {}, term {}{dup})",
        entry.f, entry.value, entry.op, entry.term
    )
}
