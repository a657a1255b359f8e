//! Compares the order of the log with real time.

use std::collections::BTreeMap;

use crate::checkers::Fact;
use crate::checkers::log_oracle::{Oracle, told};
use crate::history::{Level, Operation};

/// Writes among each other, then reads against the writes.
pub(crate) fn check(oracle: &Oracle<'_>) -> Vec<Fact> {
    let mut facts = writes(oracle);
    facts.extend(floors(oracle));
    facts.extend(ceilings(oracle));
    facts
}

/// A write that was over before another began comes before it in the log.
fn writes(oracle: &Oracle<'_>) -> Vec<Fact> {
    let mut facts = Vec::new();
    let mut latest: Option<&Operation> = None;
    let placed = oracle
        .log
        .iter()
        .enumerate()
        .filter(|(at, entry)| oracle.placed.get(entry.op.as_str()) == Some(at));
    for (_, entry) in placed {
        let Some(operation) = oracle.operation(entry) else {
            continue;
        };
        if let Some(latest) = latest.filter(|latest| operation.precedes(latest)) {
            let what = format!(
                "{} is in the log before {}, which was over before it began",
                latest.told(),
                operation.told()
            );
            facts.push(Fact::new(what).about([latest, operation]));
        }
        if latest.is_none_or(|latest| latest.invoked.index < operation.invoked.index) {
            latest = Some(operation);
        }
    }
    facts
}

/// A leader or lease read sees everything that was acknowledged, or seen by another read, before it began.
fn floors(oracle: &Oracle<'_>) -> Vec<Fact> {
    let operations = &oracle.history.operations;
    let mut known: Vec<(u64, u64, &Operation)> = operations
        .iter()
        .filter_map(|operation| Some((operation.returned()?, index_shown(operation)?, operation)))
        .collect();
    known.sort_by_key(|(end, _, _)| *end);
    let (mut next, mut floor) = (0, None::<(u64, &Operation)>);
    let mut facts = Vec::new();
    // Operations are in the order of their invokes, so the floor only rises.
    for read in operations
        .iter()
        .filter(|operation| operation.level.is_some_and(|level| level.is_linearizable()))
    {
        while let Some((_, index, operation)) = known
            .get(next)
            .filter(|(end, _, _)| *end < read.invoked.index)
        {
            if floor.is_none_or(|(highest, _)| highest < *index) {
                floor = Some((*index, operation));
            }
            next += 1;
        }
        let (Some(applied), Some((index, operation))) = (read.applied, floor) else {
            continue;
        };
        if applied < index {
            let what = format!(
                "{} saw the state at {applied}, though {} had shown {index} before: stale",
                read.told(),
                operation.told()
            );
            facts.push(Fact::new(what).about([read, operation]));
        }
    }
    facts
}

/// No read at any level sees a write that was invoked after the read had ended.
fn ceilings(oracle: &Oracle<'_>) -> Vec<Fact> {
    // For each prefix of the log, the write that was invoked last.
    let mut newest: Vec<Option<&Operation>> = vec![None];
    for entry in &oracle.log {
        let last = *newest.last().expect("begins with one");
        let asked = oracle.operation(entry).filter(|_| !entry.dup);
        let later = match (last, asked) {
            (Some(last), Some(asked)) if last.invoked.index > asked.invoked.index => Some(last),
            (last, asked) => asked.or(last),
        };
        newest.push(later);
    }
    let reads = oracle
        .history
        .operations
        .iter()
        .filter(|operation| !operation.call.is_write());
    reads
        .filter_map(|read| {
            let (end, applied) = (read.returned()?, read.applied?);
            let seen = oracle.log.partition_point(|entry| entry.index <= applied);
            let write = newest[seen].filter(|write| write.invoked.index > end)?;
            let entry = told(oracle.log[*oracle.placed.get(write.id.as_deref()?)?]);
            let what = format!("{} saw {entry}, which was not asked for yet", read.told());
            Some(Fact::new(what).about([read, write]))
        })
        .collect()
}

/// The log index that an answer shows to be committed.
pub(crate) fn index_shown(operation: &Operation) -> Option<u64> {
    operation.log_index.or(operation.applied)
}

// Session guarantees, and the freshness that a read demands.

/// Checks every follower read that was answered.
pub(crate) fn sessions(oracle: &Oracle<'_>) -> Vec<Fact> {
    let mut facts = going_back(oracle);
    facts.extend(demands(oracle));
    facts.extend(beyond_bound(oracle));
    facts
}

fn follower_reads<'a>(oracle: &Oracle<'a>) -> impl Iterator<Item = &'a Operation> {
    let operations = oracle.history.operations.iter();
    operations.filter(|operation| {
        operation.level == Some(Level::Follower) && operation.answer().is_some()
    })
}

/// The applied index of a node never decreases, even across a restart. Reads at different nodes are
/// only ordered if they demand an index.
fn going_back(oracle: &Oracle<'_>) -> Vec<Fact> {
    let mut last: BTreeMap<(i64, u64), &Operation> = BTreeMap::new();
    let mut facts = Vec::new();
    for read in follower_reads(oracle) {
        let (Some(node), Some(_)) = (read.node, read.applied) else {
            continue;
        };
        let before = last.insert((read.process, node), read);
        if let Some(before) = before.filter(|before| before.applied > read.applied) {
            let what = format!(
                "process {} at node {node}: {} after {}",
                read.process,
                read.told(),
                before.told()
            );
            facts.push(Fact::new(what).about([read, before]));
        }
    }
    facts
}

/// A read that demands an index (its session's token) sees at least that, at every level.
fn demands(oracle: &Oracle<'_>) -> Vec<Fact> {
    let reads = oracle
        .history
        .operations
        .iter()
        .filter(|operation| operation.answer().is_some());
    reads
        .filter(|read| {
            read.min_index
                .is_some_and(|min| read.applied.is_none_or(|applied| applied < min))
        })
        .map(|read| {
            let min = read.min_index.unwrap_or_default();
            Fact::new(format!("{} demanded to see index {min}", read.told())).about([read])
        })
        .collect()
}

/// A read that demands a bound on its age, or names one, is no older.
fn beyond_bound(oracle: &Oracle<'_>) -> Vec<Fact> {
    let ages = Ages::new(&oracle.history.operations);
    follower_reads(oracle)
        .filter_map(|read| {
            let bound = [read.max_staleness, read.staleness]
                .into_iter()
                .flatten()
                .min()?;
            let (age, missed) = ages.of(read)?;
            let (age_ms, bound_ms) = (age / 1_000_000, bound / 1_000_000);
            let what = || {
                format!(
                    "{} is {age_ms} ms old, its bound is {bound_ms} ms: it misses {}",
                    read.told(),
                    missed.told()
                )
            };
            (age > bound).then(|| Fact::new(what()).about([read, missed]))
        })
        .collect()
}

/// Lower bounds for the staleness of reads: the time since a client saw a newer state.
pub(crate) struct Ages<'a> {
    /// By index shown, from the highest down: the earliest moment at which that index or a higher one was shown.
    shown: Vec<(u64, u64, &'a Operation)>,
}

impl<'a> Ages<'a> {
    /// From every answer of a run.
    pub(crate) fn new(operations: &'a [Operation]) -> Ages<'a> {
        let mut shown: Vec<(u64, u64, &Operation)> = operations
            .iter()
            .filter(|operation| operation.answer().is_some())
            .filter_map(|operation| {
                Some((index_shown(operation)?, operation.ended?.time, operation))
            })
            .collect();
        shown.sort_by_key(|(index, time, _)| (*index, *time));
        for at in (1..shown.len()).rev() {
            if shown[at].1 < shown[at - 1].1 {
                (shown[at - 1].1, shown[at - 1].2) = (shown[at].1, shown[at].2);
            }
        }
        Ages { shown }
    }

    /// The age at the invoke, in nanoseconds, and the operation that had shown more by then. `None` if there was none.
    pub(crate) fn of(&self, read: &Operation) -> Option<(u64, &'a Operation)> {
        let applied = read.applied?;
        let at = self
            .shown
            .partition_point(|(index, _, _)| *index <= applied);
        let (_, time, missed) = self.shown.get(at)?;
        let age = read.invoked.time.checked_sub(*time)?;
        Some((age, missed))
    }
}

// Each entry has one log time, and log time never decreases.

/// Checks every time in every answer, whichever node gave it and however its clock goes.
pub(crate) fn times(oracle: &Oracle<'_>) -> Vec<Fact> {
    let mut told: BTreeMap<u64, (&str, &Operation)> = BTreeMap::new();
    let mut facts = Vec::new();
    let all = oracle
        .history
        .operations
        .iter()
        .chain(&oracle.history.again);
    for (operation, (index, time)) in all.flat_map(|one| one.times.iter().map(move |at| (one, at)))
    {
        let (first, by) = *told.entry(*index).or_insert((time.as_str(), operation));
        if first != time {
            let what = format!(
                "{}: log index {index} is of {time}, and of {first} by {}",
                operation.told(),
                by.told()
            );
            facts.push(Fact::new(what).about([operation, by]));
        }
    }
    let entries: Vec<(u64, (&str, &Operation))> = told.into_iter().collect();
    let backwards = entries.windows(2).filter(|pair| pair[0].1.0 > pair[1].1.0);
    facts.extend(backwards.map(|pair| {
        let [(before, (later, one)), (after, (earlier, other))] = [pair[0], pair[1]];
        let what = format!(
            "log index {before} is of {later}, index {after} of {earlier}: log time ran backwards"
        );
        Fact::new(what).about([one, other])
    }));
    facts
}
