//! Checks that a run had enough operations and faults for the other verdicts to be meaningful.
//!
//! The plan sets the minimums ([`crate::run::Expect`]).

use std::collections::BTreeSet;

use crate::history::books::{Look, What};
use crate::history::nemesis::Done;
use crate::history::{Answer, Call, Happening, Level, Operation};
use crate::run::Evidence;
use crate::statistics;

use super::{Checker, Fact, Limits, Verdict};

/// Enough happened.
pub(crate) const CHECKER: Checker = Checker {
    name: "coverage",
    says: "what was planned happened often enough to prove something",
    check,
};

/// The name of the bank, which has no key.
const BANK: &str = "the bank";

/// A function that returns the missing things.
type Rule = fn(&Evidence) -> Vec<String>;

/// Rules that a correct cluster meets later by chance, or on a busy machine. Each has its description.
const OF_CHANCE: &[(&str, Rule)] = &[
    (
        "each fault was installed, and met the leader, as often as planned",
        installs,
    ),
    ("each kind of operation was answered", answered),
    ("enough operations were answered", answers),
    ("snapshots were made and installed as planned", snapshots),
    (
        "every node sealed its state as often as planned",
        index_flushes,
    ),
];

/// The other rules.
const STRICT: &[(&str, Rule)] = &[
    ("the harness did not fail", harness_failures),
    (
        "nobody is in doubt whether a fault was in force",
        indeterminate,
    ),
    (
        "leases served enough of the lease reads while nothing was broken",
        lease_share,
    ),
    (
        "the final phase wrote every key and read everything at every level",
        final_phase,
    ),
];

/// The number of rules.
pub(crate) const RULES: usize = OF_CHANCE.len() + STRICT.len();

/// So many writes fill the journal of a fault run for an index flush, with room to spare.
const WRITES_PER_INDEX_FLUSH: u64 = 200;

/// Returns whether a run in progress must go on, because too little has happened so far.
pub fn needs_more_time(so_far: &Evidence) -> bool {
    // The index flushes are known only after the nodes have stopped, so the writes stand for them.
    let operations = so_far.history.operations.iter();
    let writes = operations.filter(|one| one.call.is_write() && one.answer().is_some());
    let lacks_writes = (writes.count() as u64) < so_far.plan.expect.seals * WRITES_PER_INDEX_FLUSH;
    let mut rules = OF_CHANCE.iter();
    lacks_writes || rules.any(|(_, missing)| !missing(so_far).is_empty())
}

/// Returns whether the phase without faults must go on, because leases have served too few reads.
pub fn needs_more_calm(so_far: &Evidence) -> bool {
    !lease_share(so_far).is_empty()
}

fn check(evidence: &Evidence, _: &Limits) -> Verdict {
    let missing = STRICT.iter().chain(OF_CHANCE).flat_map(|(rule, missing)| {
        let missing = missing(evidence).into_iter();
        missing.map(move |what| Fact::new(format!("{what} ({rule})")))
    });
    Verdict::of(RULES, missing.collect())
}

fn harness_failures(evidence: &Evidence) -> Vec<String> {
    let moments = evidence.history.moments.iter();
    moments
        .filter_map(|moment| match &moment.what {
            Happening::Failure(what) => Some(format!("history index {}: {what}", moment.index)),
            _ => None,
        })
        .collect()
}

fn installs(evidence: &Evidence) -> Vec<String> {
    let windows = evidence.history.windows();
    let mut missing = Vec::new();
    for (fault, due) in &evidence.plan.expect.faults {
        let of_fault = || windows.iter().filter(|window| window.fault == *fault);
        let times = of_fault().count();
        if times < due.times {
            let why = why_skipped(evidence, fault);
            let due = due.times;
            missing.push(format!("{fault}: installed {times} times of {due}{why}"));
        }
        let times = of_fault().filter(|window| window.on_leader).count();
        if times < due.on_leader {
            missing.push(format!(
                "{fault}: met the leader {times} times of {}",
                due.on_leader
            ));
        }
    }
    missing
}

/// Returns the end of a sentence with the reasons for which `fault` was skipped, or nothing if there are none.
fn why_skipped(evidence: &Evidence, fault: &str) -> String {
    let moments = evidence.history.moments.iter();
    let reasons: BTreeSet<&str> = moments
        .filter_map(|moment| match &moment.what {
            Happening::Install(name, step) if name == fault && step.outcome == Done::Skipped => {
                step.reason.as_deref()
            }
            _ => None,
        })
        .collect();
    if reasons.is_empty() {
        return String::new();
    }
    format!(", skipped for: {}", Vec::from_iter(reasons).join("; "))
}

fn indeterminate(evidence: &Evidence) -> Vec<String> {
    let moments = evidence.history.moments.iter();
    moments
        .filter_map(|moment| match &moment.what {
            Happening::Install(fault, step) | Happening::Heal(fault, step)
                if step.outcome == Done::Indeterminate =>
            {
                let why = step.reason.as_deref().unwrap_or("nobody says why");
                Some(format!("history index {}: {fault}: {why}", moment.index))
            }
            _ => None,
        })
        .collect()
}

fn answered(evidence: &Evidence) -> Vec<String> {
    let answered = |operation: &&Operation| operation.answer().is_some();
    let first = evidence.history.operations.iter().filter(answered);
    let again = evidence.history.again.iter().filter(answered);
    let again = again.map(|operation| statistics::again(operation.call.name()));
    let kinds: BTreeSet<String> = first.flat_map(statistics::kinds).chain(again).collect();
    let due = evidence.plan.expect.operations.iter();
    due.filter(|kind| !kinds.contains(*kind))
        .map(|kind| format!("no {kind} was answered"))
        .collect()
}

fn answers(evidence: &Evidence) -> Vec<String> {
    let operations = evidence.history.operations.iter();
    let seen = operations.filter(|one| one.answer().is_some()).count();
    let due = evidence.plan.expect.answers_min;
    Vec::from_iter((seen < due).then(|| format!("{seen} answers of {due}")))
}

fn lease_share(evidence: &Evidence) -> Vec<String> {
    let due = evidence.plan.expect.lease_served_min_percent;
    let calm = statistics::phases(&evidence.history);
    let is_calm =
        |operation: &&Operation| statistics::phase_at(&calm, operation.invoked.time) == "calm";
    let lease: Vec<&Operation> = evidence
        .history
        .operations
        .iter()
        .filter(|operation| operation.level == Some(Level::Lease) && operation.answer().is_some())
        .filter(is_calm)
        .collect();
    if due <= 0.0 {
        return Vec::new();
    }
    let served = lease
        .iter()
        .filter(|operation| operation.reached == Some(Level::Lease))
        .count();
    let percent = 100.0 * served as f64 / lease.len().max(1) as f64;
    let is_short = percent < due;
    let what = || {
        format!(
            "{percent:.0} % of {} lease reads were served by a lease, due are {due:.0} %",
            lease.len()
        )
    };
    is_short.then(what).into_iter().collect()
}

fn snapshots(evidence: &Evidence) -> Vec<String> {
    let due = evidence.plan.expect.snapshots;
    let seen = statistics::Snapshots::of(&evidence.output);
    let few = |what: &str, seen: usize, due: usize| {
        (seen < due).then(|| format!("{seen} snapshots {what} of {due}"))
    };
    let mut missing = Vec::new();
    missing.extend(few("made", seen.made, due.made));
    missing.extend(few("installed", seen.installed, due.installed));
    let whole = evidence
        .finals
        .iter()
        .filter(|end| due.purged && end.first == 0);
    missing.extend(whole.map(|end| format!("the log of node {} was never purged", end.node)));
    missing
}

fn index_flushes(evidence: &Evidence) -> Vec<String> {
    let due = evidence.plan.expect.seals;
    let few = evidence.finals.iter().filter(|end| end.seals < due);
    few.map(|end| format!("node {}: sealed {} times of {due}", end.node, end.seals))
        .collect()
}

fn final_phase(evidence: &Evidence) -> Vec<String> {
    if !evidence.plan.expect.final_phase {
        return Vec::new();
    }
    let Some(start) = evidence.history.final_phase() else {
        return vec!["there was no final phase".to_owned()];
    };
    let levels: Vec<Level> = Level::ALL
        .into_iter()
        .filter(|level| {
            evidence
                .plan
                .expect
                .operations
                .contains(&format!("read/{level}"))
        })
        .collect();
    let mut missing = Vec::new();
    let mut subjects = evidence.history.by_key();
    let of_bank: Vec<&Operation> = (evidence.history.operations.iter())
        .filter(|operation| is_of_bank(operation))
        .collect();
    if !of_bank.is_empty() {
        subjects.insert(BANK, of_bank);
    }
    for (key, operations) in subjects {
        let last: Vec<&&Operation> = operations
            .iter()
            .filter(|operation| operation.invoked.index > start && operation.answer().is_some())
            .collect();
        // A read of the bank shows every account; a transfer would show no more of it.
        let is_due = key != BANK;
        if is_due && !last.iter().any(|operation| operation.call.is_write()) {
            missing.push(format!("{key} was not written"));
        }
        let unread = levels.iter().filter(|level| {
            !last
                .iter()
                .any(|operation| operation.level == Some(**level))
        });
        missing.extend(unread.map(|level| format!("{key} was not read at level {level}")));
    }
    missing.extend(books_unread(evidence, start));
    missing
}

/// Ledgers that were opened and whose trial balance and accounts were not read in the end, at levels at which that is due.
fn books_unread(evidence: &Evidence, start: u64) -> Vec<String> {
    let answered = || {
        let operations = evidence.history.operations.iter();
        operations.filter(|operation| operation.answer().is_some())
    };
    let opened: BTreeSet<&str> = answered()
        .filter_map(|operation| match (&operation.call, operation.answer()) {
            (Call::Book(write), Some(Answer::Fates(fates))) if fates[0].is_done() => {
                match &write.what {
                    What::Ledger(new) => Some(new.id.as_str()),
                    What::Account(_) | What::Credit { .. } | What::Transfers(_) => None,
                }
            }
            _ => None,
        })
        .collect();
    let read: BTreeSet<(&str, &str, Level)> = answered()
        .filter(|operation| operation.invoked.index > start)
        .filter_map(|operation| match &operation.call {
            Call::Look(Look::Trial(id)) => Some(("trial", id.as_str(), operation.level?)),
            Call::Look(Look::ListAccounts(list)) => {
                Some(("list-accounts", list.ledger.as_str(), operation.level?))
            }
            _ => None,
        })
        .collect();
    let mut missing = Vec::new();
    for (kind, level) in ["trial", "list-accounts"]
        .into_iter()
        .flat_map(|kind| Level::ALL.map(|level| (kind, level)))
    {
        let is_due = evidence
            .plan
            .expect
            .operations
            .contains(&format!("{kind}/{level}"));
        let unread = opened
            .iter()
            .filter(|id| is_due && !read.contains(&(kind, **id, level)));
        missing.extend(unread.map(|id| format!("{id} has no {kind} at level {level}")));
    }
    missing
}

fn is_of_bank(operation: &Operation) -> bool {
    let is_read = matches!(operation.answer(), Some(Answer::Balances(_)));
    is_read || matches!(operation.call, Call::Transfer(_))
}
