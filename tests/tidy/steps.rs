//! Tests of `scripts/lib/steps.sh`, which runs the test steps: their order, failures, Ctrl-C, and the table at the end.

use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_test_support::wait::try_wait_for;
use rustix::process::{Pid, Signal, kill_process_group};

use super::source::root;

/// Steps of each kind. They stand for builds and tests.
const STEPS: &str = r#"
source "$ROOT/scripts/lib/tiers.sh"
all() {
step build 1 '' 'a step that others need' 'true'
step broken 1 build 'a failure' 'echo RED: the cause; seq 100; false; echo not reached'
step after 1 broken 'a step that needs the broken one' 'true'
step later 1 after 'a step that needs it indirectly' 'true'
step poor 1 '' 'a step without its tools' 'printf "skipped: %s\n" "no browser" "no browser"; echo "..skipped: no S3"'
step slow all poor 'a step that is interrupted' '[[ -z $WAIT ]] || { touch "$CARGO_TARGET_DIR/begun"; sleep 1000; }'
step last 1 poor 'a step that needs one with a skipped part' 'true'
}
tier core all
run_tiers "$@"
"#;

/// Each of the first three steps ends only after the others have begun. The fourth needs all lanes.
const SIDE_BY_SIDE: &str = r#"
source "$ROOT/scripts/lib/steps.sh"
meet='source scripts/lib/lib.sh; cd "$CARGO_TARGET_DIR"; touch "$name"
  wait_until 120 test -e left -a -e right -a -e compile; touch "$name.ended"'
step left 1 '' 'waits for the others' "name=left; $meet"
step right 1 '' 'waits for the others' "name=right; $meet"
computing_step compile '' 'has a lower priority' "name=compile; $meet; test \$(nice) -gt $(nice) -o $(nice) = 19"
step alone all '' 'begins after the first two' 'cd "$CARGO_TARGET_DIR"; ls left.ended right.ended; touch alone'
step late 1 '' 'does not pass the wide step' 'ls "$CARGO_TARGET_DIR/alone"'
for name in "${STEPS[@]}"; do CHOSEN[$name]=yes; done
run_steps
"#;

fn steps(args: &[&str], is_slow: bool, logs: &tempfile::TempDir) -> Command {
    script(STEPS, args, is_slow, logs)
}

fn script(text: &str, args: &[&str], is_slow: bool, logs: &tempfile::TempDir) -> Command {
    // A shell starts its background jobs with SIGINT ignored, and bash cannot change that.
    let mut command = Command::new("env");
    command.args(["--default-signal=INT", "bash"]);
    command
        .args(["-euo", "pipefail", "-c", text, "steps"])
        .args(args)
        .env("ROOT", root())
        .env("WAIT", if is_slow { "yes" } else { "" })
        .env("CARGO_TARGET_DIR", logs.path())
        .env("XDG_CACHE_HOME", logs.path())
        .env("QUORATE_TEST_LANES", "3")
        .env_remove("CI")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// The name and the result of each row of the table.
pub(super) fn table(output: &str) -> Vec<(&str, &str)> {
    let rows = output.lines().skip_while(|line| !line.starts_with("STEP"));
    let rows = rows.skip(1).map(str::split_whitespace);
    rows.filter_map(|mut row| Some((row.next()?, row.next()?)))
        .take_while(|(_, result)| ["passed", "failed", "skipped", "due"].contains(result))
        .collect()
}

#[test]
fn a_failed_step_stops_only_the_steps_that_need_it() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let output = steps(&[], false, &logs).output().expect("bash runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{text}");
    let expected = [
        ("build", "passed"),
        ("broken", "failed"),
        ("after", "skipped"),
        ("later", "skipped"),
        ("poor", "skipped"),
        ("slow", "passed"),
        ("last", "passed"),
    ];
    assert_eq!(table(&text), expected);
    assert!(text.contains("needs broken"), "{text}");
    assert!(
        text.contains("broken has failed:\nRED: the cause\n"),
        "{text}"
    );
    assert!(text.contains("   no browser; no S3\n"), "{text}");
    assert!(
        text.ends_with("\n3 passed, 1 failed, 3 skipped\n"),
        "{text}"
    );
    assert!(!text.contains("not reached"), "{text}");
}

#[test]
fn chosen_steps_run_with_the_steps_that_they_need() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    for (args, expected, code) in [
        (&["--only", "build"][..], &["build"][..], 0),
        (
            &["--only", "last,broken"],
            &["build", "broken", "poor", "last"],
            1,
        ),
        (&["--only", "slow"], &["poor", "slow"], 0),
    ] {
        let output = steps(args, false, &logs).output().expect("bash runs");
        let text = String::from_utf8_lossy(&output.stdout);
        let names: Vec<&str> = table(&text).iter().map(|(name, _)| *name).collect();
        assert_eq!(names, expected, "{args:?}");
        assert_eq!(output.status.code(), Some(code), "{args:?}: {text}");
    }
}

#[test]
fn a_wrong_selection_names_the_steps_and_runs_nothing() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    for args in [
        &["--only", "gone"][..],
        &["--only", "last,gone"],
        &["--only", ""],
        &["--only"],
    ] {
        let output = steps(args, false, &logs).output().expect("bash runs");
        let text = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{args:?}: {text}");
        assert!(
            text.contains("build broken after later"),
            "{args:?}: {text}"
        );
        assert!(output.stdout.is_empty(), "{args:?}");
    }
}

#[test]
fn a_skipped_step_makes_the_run_fail_only_in_ci() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    for (ci, code) in [("", 0), ("true", 1)] {
        let mut command = steps(&["--only", "poor"], false, &logs);
        let output = command.env("CI", ci).output().expect("bash runs");
        let text = String::from_utf8_lossy(&output.stdout);
        assert_eq!(table(&text), [("poor", "skipped")]);
        assert_eq!(output.status.code(), Some(code), "{text}");
    }
}

#[test]
fn ctrl_c_ends_the_running_step_and_shows_the_table() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let mut command = steps(&["--only", "slow,last"], true, &logs);
    // Ctrl-C reaches all processes of the group.
    let child = command.process_group(0).spawn().expect("bash runs");
    let begun = logs.path().join("begun");
    try_wait_for("the step begins", Duration::from_secs(120), || {
        Ok(begun.exists().then_some(()))
    })
    .expect("the step begins");
    kill_process_group(Pid::from_child(&child), Signal::INT).expect("the group exists");
    let output = child.wait_with_output().expect("an end");
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(130), "{text}");
    let expected = [("poor", "skipped"), ("slow", "due"), ("last", "due")];
    assert_eq!(table(&text), expected);
}

#[test]
fn steps_run_side_by_side_as_far_as_the_lanes_allow() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let mut command = script(SIDE_BY_SIDE, &[], false, &logs);
    let output = command.output().expect("bash runs");
    let text = String::from_utf8_lossy(&output.stdout);
    let expected = ["left", "right", "compile", "alone", "late"].map(|name| (name, "passed"));
    assert_eq!(table(&text), expected, "{text}");
}
