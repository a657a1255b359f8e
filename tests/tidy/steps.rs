//! Tests of `scripts/lib/steps.sh`, which runs the test steps: the selection of steps, failures, Ctrl-C, and the table at the end.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};

use super::source::root;

/// Steps of each kind. They stand for builds and tests.
const STEPS: &str = r#"
source "$ROOT/scripts/lib/steps.sh"
step build 1 '' 'a step that others need' 'true'
step broken 1 build 'a failure' 'echo RED: the cause; seq 100; false; echo not reached'
step after 1 broken 'a step that needs the broken one' 'true'
step later 1 after 'a step that needs it indirectly' 'true'
step poor 1 '' 'a step without its tool' 'echo "skipped: no browser"'
step slow 1 '' 'a step that is interrupted' 'echo begun; [[ -z $WAIT ]] || sleep 1000'
step last 1 '' 'a step that needs nothing' 'true'
run_steps "$@"
"#;

/// The first step ends only after the second one, so it must run in the background.
const BACKGROUND_STEPS: &str = r#"
source "$ROOT/scripts/lib/steps.sh"
background_step early 1 '' 'waits' 'touch "$CARGO_TARGET_DIR/early"; source scripts/lib/lib.sh
  wait_until 30 test -e "$CARGO_TARGET_DIR/go" || [[ -n $WAIT ]]'
step go 1 '' 'lets it end' 'source scripts/lib/lib.sh; wait_until 60 test -e "$CARGO_TARGET_DIR/early"
  echo begun; [[ -z $WAIT ]] || sleep 1000; touch "$CARGO_TARGET_DIR/go"'
step after 1 early 'needs it' 'true'
background_step busy 1 '' 'works' 'seq 300000 | sort >/dev/null; touch "$CARGO_TARGET_DIR/idle"'
exclusive_step alone 1 '' 'begins after it' 'test -e "$CARGO_TARGET_DIR/idle"'
background_step broken 1 '' 'a failure that no step waits for' 'false; true'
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
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// The name and the result of each row of the table.
fn table(output: &str) -> Vec<(&str, &str)> {
    let rows = output.lines().skip_while(|line| !line.starts_with("STEP"));
    let rows = rows.skip(1).map(str::split_whitespace);
    rows.filter_map(|mut row| Some((row.next()?, row.next()?)))
        .take_while(|(_, result)| ["passed", "failed", "skipped"].contains(result))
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
    assert!(text.contains("   no browser\n"), "{text}");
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
        (["--only", "last"], &["last"][..], 0),
        (["--only", "last,broken"], &["build", "broken", "last"], 1),
        (["--from", "slow"], &["slow", "last"], 0),
        (
            ["--from", "later"],
            &["build", "broken", "after", "later", "poor", "slow", "last"],
            1,
        ),
    ] {
        let output = steps(&args, false, &logs).output().expect("bash runs");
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
        &["--from", "gone"],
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

/// Sends Ctrl-C when a step has begun, and returns the output.
fn interrupt(mut command: Command) -> String {
    // Ctrl-C reaches all processes of the group.
    let mut child = command.process_group(0).spawn().expect("bash runs");
    let mut output = BufReader::new(child.stdout.take().expect("a pipe"));
    let mut text = String::new();
    while !text.ends_with("begun\n") {
        assert!(output.read_line(&mut text).expect("text") > 0, "{text}");
    }
    let group = Pid::from_child(&child);
    kill_process_group(group, Signal::INT).expect("the group exists");
    output.read_to_string(&mut text).expect("text");
    assert_eq!(child.wait().expect("an end").code(), Some(130), "{text}");
    text
}

#[test]
fn ctrl_c_ends_the_running_step_and_shows_the_table() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let text = interrupt(steps(&["--from", "poor"], true, &logs));
    let expected = [("poor", "skipped"), ("slow", "failed"), ("last", "skipped")];
    assert_eq!(table(&text), expected);
}

#[test]
fn steps_in_the_background_count_like_others() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let mut command = script(BACKGROUND_STEPS, &[], false, &logs);
    let output = command.output().expect("bash runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{text}");
    let expected = [
        ("early", "passed"),
        ("go", "passed"),
        ("after", "passed"),
        ("busy", "passed"),
        ("alone", "passed"),
        ("broken", "failed"),
    ];
    assert_eq!(table(&text), expected);
}

#[test]
fn ctrl_c_ends_a_step_in_the_background() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let text = interrupt(script(BACKGROUND_STEPS, &[], true, &logs));
    assert_eq!(table(&text)[0], ("early", "failed"));
}
