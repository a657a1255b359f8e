//! No node dies of itself: nothing in its output looks like a crash, and no process ended that was not to end. Nor does one find its
//! own state damaged, while it runs or by a check of its directory in the end.

use std::collections::BTreeSet;

use crate::run::Evidence;

use super::{Checker, Fact, Limits, Verdict};

/// Nobody crashed.
pub const CHECKER: Checker = Checker {
    name: "crash",
    says: "no node panics, aborts, ends for no reason, or finds its state damaged or unreadable that nobody harmed",
    check,
};

/// Signs of a crash in a line of output.
const SIGNS: &[&str] = &[
    "panicked at",
    "assertion failed",
    "assertion `",
    "stack overflow",
    "fatal runtime error",
    "memory allocation of",
    "SIGSEGV",
    "SIGABRT",
    "SIGBUS",
    "AddressSanitizer",
    "ThreadSanitizer",
    "core dumped",
    "double free",
    "corrupted size vs. prev_size",
    // A state that was found damaged, though nobody harmed it, and set aside: the node gets it back, and nothing else would show.
    "; it is kept as ",
    // A node that could not read its own state. Its client is told `internal`, which is as good as no answer, and tries again.
    "a read failed",
];

/// What is no finding where disks fail on purpose, or those of the nodes `rotted` had files harmed: a state that such a node sets aside
/// for a read that the device failed, or for the harm, and the reads of clients until it has another. Damage that is found for any
/// other reason, or by another node, stays one.
pub fn expected(disks_fail: bool, rotted: &BTreeSet<u64>) -> Vec<String> {
    let mut lines = Vec::new();
    if disks_fail {
        lines.push("Input/output error; it is kept as ".to_owned());
    }
    if disks_fail || !rotted.is_empty() {
        lines.push("a read failed".to_owned());
    }
    lines.extend(
        rotted
            .iter()
            .map(|id| format!("/n{id}/node/state.damaged-")),
    );
    lines
}

fn check(evidence: &Evidence, _: &Limits) -> Verdict {
    let expected = &evidence.plan.expect.crash_lines;
    let (mut facts, mut lines, mut excused) = (Vec::new(), 0, 0);
    for (name, text) in &evidence.output {
        for (number, line) in text.lines().enumerate() {
            lines += 1;
            if !SIGNS.iter().any(|sign| line.contains(sign)) {
                continue;
            }
            if expected
                .iter()
                .any(|expected| line.contains(expected.as_str()))
            {
                excused += 1;
            } else {
                let shown: String = line.trim().chars().take(200).collect();
                facts.push(Fact::new(format!("{name}:{}: {shown}", number + 1)));
            }
        }
    }
    let ends = evidence.plan.exits.iter().filter(|exit| !exit.expected);
    facts.extend(
        ends.map(|exit| Fact::new(format!("node {} ended with {}", exit.node, exit.status))),
    );
    facts.extend(evidence.damage.iter().map(Fact::new));
    match Verdict::of(lines, facts) {
        Verdict::Valid { checked, .. } if excused > 0 => Verdict::Valid {
            checked,
            notes: vec![format!("{excused} lines that the plan expected")],
        },
        verdict => verdict,
    }
}
