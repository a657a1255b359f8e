//! Checks that no node crashed, ended unexpectedly or found its own state corrupt, neither while it
//! ran nor in the final verification of its directory.

use std::collections::BTreeSet;

use crate::run::Evidence;

use super::{Checker, Fact, Limits, Verdict};

/// No node crashed.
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
    // The node set a corrupt state aside. It restores the state, so only this line shows the
    // problem.
    "; it is kept as ",
    // The node could not read its state. The client gets `internal` and retries, which hides the
    // problem.
    "a read failed",
];

/// Returns the log messages that injected faults explain: a state that is set aside, and failed
/// reads until it is restored. The faults are disk errors, and corruption on the nodes `rotted`.
/// Corruption with another cause or on another node remains a finding.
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
