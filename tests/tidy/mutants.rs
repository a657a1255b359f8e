//! Bugs that are built in on purpose stay where they belong: in builds that the fault tests alone make.

use std::fs;
use std::path::PathBuf;

use super::source::{Source, files, root};
use super::{assert_clean, project};

/// The one script that makes such builds.
const MAKER: &str = "scripts/faults.sh";
/// The option of the script that builds the fuzzer.
const HARMLESS: &str = "--features fuzzing ";
/// Where they are named.
pub(super) const HOME: &str = "src/machine/mutants.rs";

/// Lines of a manifest that turn on a feature of the fault tests, other than the feature of the same name.
fn manifest(text: &str) -> Vec<String> {
    let turns_on = |line: &&str| {
        ["mutants", "simulation"].iter().any(|feature| {
            line.contains(&format!("{feature}\"")) && !line.starts_with(&format!("{feature} = "))
        })
    };
    let only_names =
        |line: &&str| line.starts_with("name = ") || line.starts_with("required-features = ");
    let lines = text.lines().filter(|line| !only_names(line));
    lines.filter(turns_on).map(str::to_owned).collect()
}

/// Scripts, by path and text, that build with features.
fn scripts(files: &[(String, String)]) -> Vec<String> {
    let mut complaints = Vec::new();
    for (path, text) in files.iter().filter(|(path, _)| path != MAKER) {
        for (number, line) in text.lines().enumerate() {
            let line = line.replace(HARMLESS, "");
            if line.contains("--features") || line.contains("--all-features") {
                complaints.push(format!("{path}:{}: builds with features", number + 1));
            }
        }
    }
    complaints
}

/// The feature asked about elsewhere than in [`HOME`], where being off costs nothing.
fn conditions(sources: &[Source]) -> Vec<String> {
    let asks = |source: &&Source| source.text.contains("feature = \"mutants\"");
    let others = sources
        .iter()
        .filter(|source| source.path.starts_with("src/") && source.path != HOME);
    others
        .filter(asks)
        .map(|source| format!("{}: asks for the feature itself", source.path))
        .collect()
}

/// Mutants that are named and built in nowhere.
fn unused(sources: &[Source]) -> Vec<String> {
    let home = sources.iter().find(|source| source.path == HOME);
    let list = home.map_or("", |home| &home.text);
    let list = list.split("\nmutants! {").nth(1).unwrap_or_default();
    let names = list.lines().map_while(|line| match line {
        "}" => None,
        // A released name stays when its bug has become impossible.
        line if line.contains("\"Has no effect:") => Some(""),
        line => Some(line.split_whitespace().next().unwrap_or_default()),
    });
    let is_used = |name: &&str| {
        let use_of = format!("Mutant::{name})");
        let mut others = sources.iter().filter(|source| source.path != HOME);
        others.any(|source| source.path.starts_with("src/") && source.code.contains(&use_of))
    };
    names
        .filter(|name| !name.is_empty() && !is_used(name))
        .map(|name| format!("{HOME}: {name} is built in nowhere"))
        .collect()
}

/// Crash points that are listed and passed nowhere, or passed and not listed.
fn crash_points(listed: &[&str], sources: &[Source]) -> Vec<String> {
    let sources = || {
        let others = sources.iter().filter(|source| source.path != HOME);
        others.filter(|source| source.path.starts_with("src/"))
    };
    let is_passed = |name: &&&str| {
        let ways = ["crash::at", ".point"].map(|way| format!("{way}(\"{name}\")"));
        sources().any(|source| ways.iter().any(|way| source.text.contains(way)))
    };
    let unpassed = listed.iter().filter(|name| !is_passed(name));
    let unpassed = unpassed.map(|name| format!("{HOME}: {name} is passed nowhere"));
    let unlisted = sources().flat_map(|source| {
        let passed = source.text.split("crash::at(\"").skip(1);
        let names = passed.filter_map(|rest| rest.split_once('"'));
        let strange = names.filter(|(name, _)| !listed.contains(name));
        strange.map(|(name, _)| format!("{}: {name} is not listed", source.path))
    });
    unpassed.chain(unlisted).collect()
}

#[test]
fn every_crash_point_is_passed_and_every_one_passed_is_listed() {
    let listed = quorate_machine::mutants::CRASH_POINTS.iter();
    let listed: Vec<&str> = listed.map(|(name, _)| *name).collect();
    assert_clean(&crash_points(&listed, &project()));
    let at = |name: &str| Source::new("src/node.rs", &format!("crash::at(\"{name}\");"));
    assert_clean(&crash_points(&["a:b"], &[at("a:b")]));
    assert_eq!(crash_points(&["a:b"], &[]).len(), 1);
    assert_eq!(crash_points(&["a:b"], &[at("a:c")]).len(), 2);
}

#[cfg(not(feature = "mutants"))]
#[test]
fn nothing_of_the_crash_points_is_in_the_program() {
    let program = fs::read(env!("CARGO_BIN_EXE_quorate")).expect("the program that was built");
    let has = |text: &str| program.windows(text.len()).any(|at| at == text.as_bytes());
    assert!(has("QUORATE_MUTANT"), "what is looked for is not found");
    // No build can activate a crash point. Their texts are unused, but only the optimizer removes them.
    let mut traces = vec![quorate_machine::mutants::CRASH_VARIABLE];
    if !cfg!(debug_assertions) {
        traces.extend(["crash point", "awake again", "log:synced", "purge:removed"]);
    }
    assert_clean(
        &traces
            .into_iter()
            .filter(|trace| has(trace))
            .map(str::to_owned)
            .collect::<Vec<_>>(),
    );
}

#[test]
fn no_mutant_is_built_unless_asked_for() {
    let mut manifests = files(&["src", "tests"], "toml");
    manifests.push(root().join("Cargo.toml"));
    let read = |path| fs::read_to_string(path).expect("a manifest");
    let text: String = manifests.iter().map(read).collect();
    assert!(text.contains("\nmutants = []\n"), "the feature is there");
    assert_clean(&manifest(&text));
    for broken in [
        "default = [\"mutants\"]",
        "fast = [\"quorate-machine/mutants\"]",
        "quorate-raft = { workspace = true, features = [\"simulation\"] }",
    ] {
        let broken = format!("[features]\nmutants = []\n{broken}\n[lints]\n");
        assert_eq!(manifest(&broken).len(), 1, "{broken}");
    }
    assert_clean(&conditions(&project()));
    let broken = Source::new("src/node.rs", "if cfg!(feature = \"mutants\") {}");
    assert_eq!(conditions(&[broken]).len(), 1);
}

#[test]
fn no_script_but_that_of_the_fault_tests_builds_mutants() {
    let mut paths = files(&["scripts", "tests", "benches"], "sh");
    paths.push(root().join(".ci/run"));
    let read = |path: &PathBuf| {
        let name = path.strip_prefix(root()).expect("below the root");
        let text = fs::read_to_string(path).expect("scripts are text");
        (name.display().to_string(), text)
    };
    let files: Vec<(String, String)> = paths.iter().map(read).collect();
    let maker = files.iter().find(|(path, _)| path == MAKER);
    assert!(maker.is_some_and(|(_, text)| text.contains("--features mutants")));
    assert_clean(&scripts(&files));
    let broken = (
        "scripts/demo.sh".to_owned(),
        "cargo build --features x".to_owned(),
    );
    assert_eq!(scripts(&[broken]).len(), 1);
}

#[test]
fn every_mutant_is_built_in_somewhere() {
    assert_clean(&unused(&project()));
    let named = "\nmutants! {\n    Gone \"gone\" \"It is gone.\"\n}\n";
    let home = Source::new(HOME, named);
    let used = Source::new("src/node.rs", "if mutants::on(Mutant::Gone) {}");
    assert_eq!(unused(std::slice::from_ref(&home)).len(), 1);
    assert_clean(&unused(&[home, used]));
}
