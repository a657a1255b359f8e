//! Tests of `scripts/lib/tiers.sh`, which chooses the steps of a test run, and of the areas in `scripts/test.sh`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_test_support::wait::try_wait_for;
use rustix::process::{Pid, Signal, kill_process_group};

use super::source::root;
use super::steps::table;

/// A step fails, skips, hangs or edits a file if a file in the folder `$ORDERS` says so.
const STEPS: &str = r#"
source scripts/lib/tiers.sh
obey() {
  step "$1" all "${2:-}" "about $1" "! test -e $ORDERS/$1.fail || exit 1
    ! test -e $ORDERS/$1.skip || echo 'skipped: no tool'
    ! test -e $ORDERS/$1.edit || echo edit >>src/left/file
    ! test -e $ORDERS/$1.hang || { touch $ORDERS/begun; sleep 1000; }"
}
preparations() { obey build; obey long-build; }
core() { obey units build; }
areas() { takes 1 obey left build; obey right build; }
rest() { takes 60 obey long long-build; obey last; }
tier preparation preparations
tier core core
tier changed areas
tier release rest
area left left src/left
area right right src/right
area python right '*.py'
area long long 'tests/long.*'
area manual '' docs
run_tiers "$@"
"#;

/// A repository with a copy of the scripts, on a machine that has never run its tests.
struct Machine(tempfile::TempDir);

impl Machine {
    fn new() -> Machine {
        let machine = Machine(tempfile::tempdir().expect("a temporary directory"));
        for folder in ["orders", "clone"] {
            fs::create_dir(machine.path(folder)).expect("a folder");
        }
        machine.shell("git init --quiet; cp --recursive \"$SOURCE/scripts\" .");
        machine.edit("src/left/file");
        machine
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn command(&self, script: &str, args: &[&str]) -> Command {
        // A shell starts its background jobs with SIGINT ignored, and bash cannot change that.
        let mut command = Command::new("env");
        command
            .args(["--default-signal=INT", "bash", "-euo", "pipefail", "-c"])
            .args([script, "tiers"])
            .args(args)
            .current_dir(self.path("clone"))
            .env("SOURCE", root())
            .env("ORDERS", self.path("orders"))
            .env("XDG_CACHE_HOME", self.path("cache"))
            .env("CARGO_TARGET_DIR", self.path("target"))
            .env_remove("CI")
            .env_remove("QUORATE_BIN")
            .stdout(Stdio::piped());
        command
    }

    fn shell(&self, script: &str) -> String {
        let output = self.command(script, &[]).output().expect("bash runs");
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    fn edit(&self, path: &str) {
        self.shell(&format!("mkdir -p $(dirname {path}); echo more >>{path}"));
    }

    fn order(&self, order: &str) {
        fs::write(self.path("orders").join(order), "").expect("a file");
    }

    fn revoke(&self, order: &str) {
        fs::remove_file(self.path("orders").join(order)).expect("the file");
    }

    /// Returns the exit code of a run, and its table as `STEP:RESULT STEP:RESULT`.
    fn run(&self, args: &[&str]) -> (i32, String) {
        let output = self.command(STEPS, args).output().expect("bash runs");
        let code = output.status.code().expect("an exit code");
        (code, results(&output.stdout))
    }

    /// Returns the steps that a run of this tier would choose, without the preparations.
    fn due(&self, tier: &str) -> String {
        let output = self.command(STEPS, &[tier, "--list"]).output();
        let output = output.expect("bash runs");
        assert!(output.status.success(), "{output:?}");
        listed(&String::from_utf8_lossy(&output.stdout)).join(" ")
    }
}

fn results(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let rows = table(&text).into_iter();
    let rows: Vec<String> = rows
        .map(|(step, result)| format!("{step}:{result}"))
        .collect();
    rows.join(" ")
}

fn listed(output: &str) -> Vec<&str> {
    let rows = output.lines().filter(|line| *line != "No step is due.");
    rows.filter_map(|row| row.split(' ').next()).collect()
}

#[test]
fn the_core_always_runs_and_an_area_only_after_a_change() {
    let machine = Machine::new();
    for _ in 0..2 {
        assert_eq!(machine.run(&[]), (0, "build:passed units:passed".into()));
    }
    let all = "build:passed left:passed right:passed";
    assert_eq!(machine.run(&["changed"]), (0, all.into()));
    assert_eq!(machine.run(&["changed"]), (0, String::new()));
    for (path, due) in [
        ("docs/page.md", ""),
        ("src/left/file", "left"),
        ("src/right/new/file", "right"),
        ("src/left/tool.py", "left right"),
        ("src/leftover", "left right"),
        ("tool.py", "left right"),
        ("Cargo.toml", "left right"),
    ] {
        machine.edit(path);
        assert_eq!(machine.due("changed"), due, "{path}");
        assert_eq!(machine.run(&["changed"]).0, 0);
    }
    let file = machine.path("clone/src/left/file");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("the file");
    assert_eq!(machine.due("changed"), "left");
    machine.run(&["changed"]);
    fs::remove_file(file).expect("the file");
    assert_eq!(machine.due("changed"), "left");

    machine.run(&["changed"]);
    let other = STEPS.replace("run_tiers", "COMMAND[right]=true; run_tiers");
    let output = machine.command(&other, &["changed"]).output();
    let ran = results(&output.expect("bash runs").stdout);
    assert_eq!(ran, "build:passed right:passed");
}

#[test]
fn a_step_that_did_not_pass_is_due_again() {
    let machine = Machine::new();
    machine.run(&["changed"]);
    // Nothing changes, so the step was green with the very files with which it now fails.
    machine.order("left.fail");
    assert_eq!(machine.run(&["--only", "left"]).0, 1);
    let red = (1, "build:passed left:failed".into());
    assert_eq!(machine.run(&["changed"]), red);
    assert_eq!(machine.run(&["changed"]), red);
    machine.revoke("left.fail");
    for order in ["left.skip", "build.fail"] {
        machine.order(order);
        machine.run(&["changed"]);
        assert_eq!(machine.due("changed"), "left", "{order}");
        machine.revoke(order);
    }
    machine.run(&["changed"]);
    assert_eq!(machine.due("changed"), "");
}

#[test]
fn a_run_counts_only_for_files_that_it_is_known_to_have_tested() {
    let machine = Machine::new();
    machine.order("left.edit");
    machine.run(&["changed"]);
    machine.shell("echo more >src/left/file");
    assert_eq!(machine.due("changed"), "left right");
    machine.revoke("left.edit");

    let mut command = machine.command(STEPS, &["changed"]);
    let output = command.env("QUORATE_BIN", "other").output();
    assert!(output.expect("bash runs").status.success());
    assert_eq!(machine.due("changed"), "left right");

    machine.shell("rm --recursive --force .git");
    assert_eq!(machine.run(&["changed"]).0, 0);
    assert_eq!(machine.due("changed"), "left right");
}

#[test]
fn an_interrupted_release_run_continues_with_the_steps_that_are_due() {
    let machine = Machine::new();
    machine.order("right.hang");
    let mut command = machine.command(STEPS, &["release"]);
    // Ctrl-C reaches all processes of the group.
    let child = command.process_group(0).spawn().expect("bash runs");
    let has_begun = || Ok(machine.path("orders/begun").exists().then_some(()));
    try_wait_for("the step begins", Duration::from_secs(120), has_begun).expect("the step begins");
    kill_process_group(Pid::from_child(&child), Signal::INT).expect("the group exists");
    let output = child.wait_with_output().expect("an end");
    assert_eq!(output.status.code(), Some(130));
    let text = results(&output.stdout);
    let end = "units:passed left:passed right:due long:due last:due";
    assert!(text.ends_with(end), "{text}");

    machine.revoke("right.hang");
    let rest = "build:passed long-build:passed right:passed long:passed last:passed";
    assert_eq!(machine.run(&["release"]), (0, rest.into()));
    assert_eq!(machine.due("release"), "");
    for (path, due) in [
        ("docs/page.md", "units"),
        ("tests/long.sh", "units long"),
        ("src/left/file", "units left right long last"),
    ] {
        machine.edit(path);
        assert_eq!(machine.due("release"), due, "{path}");
    }
}

#[test]
fn a_limit_of_time_leaves_steps_due() {
    let machine = Machine::new();
    let fitting = "build:passed units:passed left:passed right:passed long:due last:passed";
    assert_eq!(
        machine.run(&["release", "--for", "50m"]),
        (2, fitting.into())
    );
    assert_eq!(machine.due("release"), "long");

    // The step has been quick so far, so it begins, and the limit ends it. A slow machine can use
    // up the time before that, with the same result.
    machine.edit("src/left/file");
    machine.order("last.hang");
    let args = ["--only", "last", "--for", "3s"];
    assert_eq!(machine.run(&args), (2, "last:due".into()));
    assert!(machine.due("release").ends_with("long last"));

    for wrong in [&["--for", "soon"][..], &["--for"], &["changed", "release"]] {
        assert_eq!(machine.run(wrong), (1, String::new()), "{wrong:?}");
    }
}

#[test]
fn the_areas_of_the_project_select_their_steps() {
    const ALL_GREEN: &str = r#"source scripts/test.sh --list; mkdir --parents "$RECORDS"
        for name in "${STEPS[@]}"; do new_record "${COMMAND[$name]}" >"$RECORDS/$name"; done"#;
    let machine = Machine::new();
    let steps = machine.shell("scripts/test.sh changed --list");
    let steps = listed(&steps);
    let due_after = |path: &str| {
        machine.shell(ALL_GREEN);
        machine.edit(path);
        machine.shell("scripts/test.sh changed --list")
    };
    for page in ["README.md", "docs/tour.md", "docs/clients.md"] {
        assert_eq!(listed(&due_after(page)), ["site"], "{page}");
    }
    let consensus = [
        "scenarios",
        "half-failures",
        "slow-units",
        "zones",
        "service",
        "simulation",
        "lints",
    ];
    assert_eq!(listed(&due_after("src/raft/handle.rs")), consensus);
    assert_eq!(listed(&due_after("Cargo.lock")), steps);
}
