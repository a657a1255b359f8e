//! Run directories: the kept samples, the files that a check writes, and the statements of a report.

use std::fs;
use std::path::{Path, PathBuf};

use super::red;
use crate::checkers::{Limits, judge};
use crate::report::summary::markdown;
use crate::report::{Report, check};
use crate::run::Evidence;

/// A recorded run of real nodes: `real`, or `mutant` with the injected bug `read-anywhere`.
fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("sample")
        .join(name)
}

fn report(evidence: &Evidence) -> Report {
    Report::new(evidence, judge(evidence, &Limits::default()))
}

#[test]
fn the_sample_of_real_nodes_is_green_and_that_of_an_injected_bug_is_red() {
    let real = Evidence::load(&sample("real")).expect("the sample keeps the format");
    let none: [&str; 0] = [];
    assert_eq!(red(&real), none);
    let mutant = Evidence::load(&sample("mutant")).expect("the sample keeps the format");
    assert_eq!(red(&mutant), ["linear", "witness"]);
}

/// A copy of a recorded run.
fn copy(name: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a temporary directory");
    fs::create_dir(dir.path().join("logs")).expect("a folder");
    for part in ["", "logs"] {
        for entry in fs::read_dir(sample(name).join(part)).expect("the sample is there") {
            let from = entry.expect("an entry").path();
            if from.is_file() {
                let file = from.file_name().expect("a file has a name");
                fs::copy(&from, dir.path().join(part).join(file)).expect("a copy");
            }
        }
    }
    dir
}

#[test]
fn a_check_writes_its_report_and_changes_no_evidence() {
    let dir = copy("real");
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).expect(name);
    let evidence = [
        "plan.json",
        "final.json",
        "history.jsonl",
        "logs/n1.applied.jsonl",
    ];
    let before = evidence.map(read);
    assert!(check(dir.path(), dir.path(), &Limits::default(), |_| ()).expect("a verdict"));
    assert_eq!(before, evidence.map(read));
    let run: serde_json::Value = serde_json::from_str(&read("run.json")).expect("JSON");
    assert_eq!(run["verdict"], "green");
    assert!(read("report.md").starts_with("# GREEN"));
    // The page works without a network, and no text of the run can end its script.
    let page = read("timeline.html");
    for outside in ["http:", "https:", "src=", "@import", "url("] {
        assert!(!page.contains(outside), "{outside}");
    }
    assert_eq!(page.matches("</script>").count(), 2);
    assert!(!read("nemesis.jsonl").is_empty());
}

#[test]
fn a_directory_that_breaks_its_format_is_refused_with_file_and_line() {
    let dir = copy("real");
    let path = dir.path().join("logs/n2.applied.jsonl");
    let log = fs::read_to_string(&path).expect("a log");
    let last = log.lines().last().expect("an entry");
    let first = log.lines().next().expect("an entry");
    fs::write(&path, format!("{last}\n{first}\n")).expect("a log in the wrong order");
    let error = check(dir.path(), dir.path(), &Limits::default(), |_| ());
    let error = error.expect_err("an index falls").to_string();
    assert!(error.contains("n2.applied.jsonl:2: index"), "{error}");
}

#[test]
fn a_report_names_the_stale_read_and_the_acknowledged_write() {
    let script = "0 > write k 1\n0 ok @1\n0 > write k 2\n0 ok @2\n1 > read k lease\n1 ok =1 @1";
    let text = markdown(&report(&super::history_builder::evidence(
        script,
        &["1 o0\n2 o1"],
    )));
    let fact = "- lease read of k = 1 [ok at 0.005 s, history index 4-5, applied 1], after write of 2 to k [ok at 0.003 s, \
                history index 2-3, log 2] was acknowledged; write of 1 to k [ok at 0.001 s, history index 0-1, log 1] is older\n";
    assert!(text.contains(fact), "{text}");
    assert!(text.contains("| linear | **VIOLATED** (1) |"), "{text}");
}
