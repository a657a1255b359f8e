//! Every place that states the version of the release has the one in `Cargo.toml`.

use std::fs;

use super::assert_clean;
use super::source::root;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Each file, with the text that stands right before the version.
const PLACES: &[(&str, &str)] = &[
    ("src/client/python/pyproject.toml", "\nversion = \""),
    ("src/client/typescript/package.json", "\"version\": \""),
    ("scripts/package/Containerfile", "ARG VERSION="),
    ("scripts/package/kubernetes.yaml", "image: quorate:"),
    ("docs/deployment.md", "`quorate:"),
    ("docs/application-tests.md", "7001 quorate:"),
    ("docs/application-tests.md", "image: quorate:"),
    ("docs/reference/deployment.md", "--tag quorate:"),
    ("docs/reference/deployment.md", "7101 quorate:"),
    // The first row of the table of releases.
    ("docs/upgrades.md", "| Cluster version |\n|---|---|---|\n| "),
];

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect("a text file")
}

/// Returns a complaint unless `before` occurs in `text`, always followed by the version.
fn wrong_version(path: &str, text: &str, before: &str) -> Option<String> {
    let is_end = |c: char| !c.is_ascii_alphanumeric() && !".-+".contains(c);
    let rests = text.split(before).skip(1);
    let found: Vec<&str> = rests.filter_map(|rest| rest.split(is_end).next()).collect();
    let is_right = !found.is_empty() && found.iter().all(|found| *found == VERSION);
    (!is_right).then(|| format!("{path}: {found:?} after {before:?}, instead of {VERSION}"))
}

#[test]
fn clients_image_and_manual_have_the_version_of_the_program() {
    let complaints = PLACES
        .iter()
        .filter_map(|(path, before)| wrong_version(path, &read(path), before));
    assert_clean(&complaints.collect::<Vec<_>>());
    for wrong in [
        "none".to_owned(),
        format!("v={VERSION}1"),
        format!("v={VERSION} v=0.1.0"),
    ] {
        assert!(wrong_version("sample", &wrong, "v=").is_some(), "{wrong}");
    }
}

#[test]
fn all_crates_have_the_version_of_the_program() {
    let lock = read("Cargo.lock");
    let packages = lock.split("[[package]]\n");
    let ours: Vec<&str> = packages
        .filter(|package| package.starts_with("name = \"quorate"))
        .collect();
    let complaint = wrong_version("Cargo.lock", &ours.concat(), "\nversion = \"");
    assert_eq!(complaint, None);
}
