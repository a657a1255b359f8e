//! The product knows the past only where stored data or the previous release needs it.

use std::fs;

use super::source::{Source, files, root};
use super::{assert_caught, assert_clean, assert_passed};

/// Phrases about releases before the previous one, or about code that is kept for old programs.
const PHRASES: [&str; 10] = [
    "older node",
    "older leader",
    "older release",
    "old release",
    "earlier release",
    "first release",
    "released type",
    "released name",
    "released program",
    "#[deprecated",
];
/// The patch numbers of the releases 0.1.x that no longer work beside this one.
const UNSUPPORTED: std::ops::RangeInclusive<u8> = 0..=6;

fn is_old_data(path: &str) -> bool {
    path.replace('-', "_").contains("old_data")
}

/// Returns the words of `text` in lower case, so that a phrase is also found across the lines of a comment and in a name.
fn words(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || "/!*_".contains(c));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join(" ").to_lowercase()
}

/// Returns whether `text` has this version, and not only an address or a longer number that contains it.
fn has_version(text: &str, version: &str) -> bool {
    let mut numbers = text.split(|c: char| !c.is_ascii_digit() && c != '.');
    numbers.any(|number| number.trim_end_matches('.') == version)
}

fn past(sources: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for source in sources.iter().filter(|source| !is_old_data(&source.path)) {
        let text = words(&source.text);
        let phrases = PHRASES.iter().filter(|phrase| text.contains(**phrase));
        let versions = UNSUPPORTED.map(|patch| format!("0.1.{patch}"));
        let versions = versions.filter(|version| has_version(&text, version));
        for found in phrases.map(ToString::to_string).chain(versions) {
            let path = &source.path;
            complaints.push(format!("{path}: \"{found}\" belongs in a module old_data"));
        }
    }
    complaints
}

#[test]
fn only_the_modules_for_old_data_speak_of_older_releases() {
    let paths = ["rs", "py", "ts", "js", "sql"].map(|extension| files(&["src"], extension));
    let is_ours = |path: &&std::path::PathBuf| !path.iter().any(|part| part == "node_modules");
    let sources = paths.iter().flatten().filter(is_ours).map(|path| Source {
        path: (path.strip_prefix(root()).expect("below the root"))
            .display()
            .to_string(),
        text: fs::read_to_string(path).expect("source files are UTF-8"),
        code: String::new(),
    });
    assert_clean(&past(&sources.collect::<Vec<_>>()));
    assert_caught(past, "src/node.rs", "// Older\n// nodes send none.");
    assert_caught(past, "src/node.rs", "fn date_for_older_node() {}");
    assert_caught(past, "src/node.rs", "// Only 0.1.5.");
    assert_passed(past, "src/node.rs", "// 0.1.7 asks for it at 10.0.1.5.");
    assert_passed(past, "src/http/old_data.rs", "// Written by 0.1.5.");
}
