//! Rules of the source that the compiler cannot enforce: what a file may look like, and what may lie where.
//!
//! Each rule is a function from sources to complaints. It runs over the project, and over a small sample that breaks it:
//! a rule that cannot fail is no rule.

mod rows;
mod source;

mod commit;
mod imports;
mod limits;
mod manual;
mod mutants;
mod names;
mod openapi;
mod past;
mod steps;
mod tiers;
mod version;

use std::fs;

use names::is_product;
use source::{Source, root, rust_files};

/// The layers of the package `quorate`, from the lowest. All other layers are crates.
const LAYERS: [&str; 3] = ["config", "node", "cli"];

/// A file tells one story. Above this length it tells several.
const LINES_MAX: usize = 1000;
const FOLDERS: &[&str] = &["src", "tests", "scripts", "benches", "docs"];
const FILES: &[&str] = &[
    "Cargo.toml",
    "Cargo.lock",
    "LICENSE",
    "README.md",
    "CHANGELOG.md",
];

fn project() -> Vec<Source> {
    rust_files(&["src", "tests", "benches"])
}

/// Fails with every complaint on its own line.
fn assert_clean(complaints: &[String]) {
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

/// Fails unless `rule` complains about the one-file sample.
fn assert_caught(rule: impl Fn(&[Source]) -> Vec<String>, path: &str, text: &str) {
    let complaints = rule(&[Source::new(path, text)]);
    assert!(!complaints.is_empty(), "not caught: {text}");
}

/// Fails if `rule` complains about the one-file sample.
fn assert_passed(rule: impl Fn(&[Source]) -> Vec<String>, path: &str, text: &str) {
    assert_clean(&rule(&[Source::new(path, text)]));
}

/// Every path in the code, as its segments: `a::b` of `use a::b;`. Braced lists are followed one level: `a::{b, c::d}`
/// gives `a::b` and `a::c`.
fn paths(code: &str) -> Vec<Vec<String>> {
    let word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let mut found = Vec::new();
    let mut rest = code;
    while let Some(start) = rest.find(word) {
        let joined = rest[..start].ends_with("::");
        let tail = &rest[start..];
        let len = tail.find(|c| !word(c)).unwrap_or(tail.len());
        let mut path = vec![tail[..len].to_owned()];
        let after = tail[len..].trim_start();
        if !joined && let Some(next) = after.strip_prefix("::") {
            for name in heads(next.trim_start()) {
                path.truncate(1);
                path.push(name);
                found.push(path.clone());
            }
        }
        rest = &tail[len..];
    }
    found
}

/// The first name of what follows `::`, or of each item of the braced list that does.
fn heads(next: &str) -> Vec<String> {
    let word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let name = |text: &str| text.trim().chars().take_while(|c| word(*c)).collect();
    let Some(list) = next.strip_prefix('{') else {
        return vec![name(next)];
    };
    let mut depth = 0;
    let (mut items, mut item) = (Vec::new(), String::new());
    for c in list.chars() {
        match c {
            '}' if depth == 0 => break,
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => items.push(std::mem::take(&mut item)),
            _ => item.push(c),
        }
    }
    items.push(item);
    items.iter().map(|item| name(item)).collect()
}

fn layering(sources: &[Source]) -> Vec<String> {
    let height = |name: &str| LAYERS.iter().position(|layer| *layer == name);
    let mut complaints = Vec::new();
    for source in sources.iter().filter(|source| is_product(&source.path)) {
        let Some(own) = source.layer().and_then(height) else {
            continue;
        };
        for path in paths(&source.code) {
            if path[0] == "crate" && height(&path[1]).is_some_and(|named| named > own) {
                complaints.push(format!("{}: names {}", source.path, path[1]));
            }
        }
    }
    complaints
}

/// The manifest of the machine keeps other crates out, but not the standard library.
fn machine_purity(sources: &[Source]) -> Vec<String> {
    let effects = ["fs", "net", "thread", "env", "process", "time", "io"];
    let mut complaints = Vec::new();
    for source in sources.iter().filter(|s| s.layer() == Some("machine")) {
        for path in paths(&source.code) {
            // Unit tests choose an injected bug by a variable. No bug is in the released program.
            let is_choice = source.path == mutants::HOME && path[1] == "env";
            if path[0] == "std" && effects.contains(&path[1].as_str()) && !is_choice {
                let named = path.join("::");
                complaints.push(format!("{}: the pure core names {named}", source.path));
            }
        }
    }
    complaints
}

fn module_prose(sources: &[Source]) -> Vec<String> {
    sources
        .iter()
        .filter(|source| {
            ["mod.rs", "lib.rs", "main.rs"]
                .iter()
                .any(|n| source.path.ends_with(n))
        })
        .filter(|source| !source.text.starts_with("//!"))
        .map(|source| format!("{}: does not open with //!", source.path))
        .collect()
}

fn file_length(sources: &[Source]) -> Vec<String> {
    sources
        .iter()
        .filter(|source| source.text.lines().count() > LINES_MAX)
        .map(|source| format!("{}: over {LINES_MAX} lines, split it by verb", source.path))
        .collect()
}

fn ascii(sources: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for source in sources {
        for (number, line) in source.text.lines().enumerate() {
            if !line.is_ascii() {
                complaints.push(format!("{}:{}: not ASCII", source.path, number + 1));
            }
        }
    }
    complaints
}

fn unfinished(sources: &[Source]) -> Vec<String> {
    let banned = ["#[ignore", "todo!(", "unimplemented!(", "dbg!("];
    let mut complaints = Vec::new();
    for source in sources {
        for (number, line) in source.code.lines().enumerate() {
            if let Some(what) = banned.iter().find(|what| line.contains(**what)) {
                complaints.push(format!("{}:{}: {what}", source.path, number + 1));
            }
        }
    }
    complaints
}

/// `select!` without `biased` chooses at random among the branches that are ready. The simulation plays the code of these two layers,
/// and a seed must always give the same run.
fn random_choices(sources: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    let is_played = |path: &str| path.starts_with("src/raft/") || path.starts_with("src/storage/");
    let played = |source: &&Source| is_product(&source.path) && is_played(&source.path);
    for source in sources.iter().filter(played) {
        for choice in source.code.split("select! {").skip(1) {
            if !choice.trim_start().starts_with("biased;") {
                let branch = choice.trim_start().lines().next().unwrap_or_default();
                complaints.push(format!("{}: a random choice: {branch}", source.path));
            }
        }
    }
    complaints
}

/// Names at the top of the tree that nobody agreed to. `ignored` are those that version control ignores.
fn top_level(entries: &[(String, bool)], ignored: &[String]) -> Vec<String> {
    entries
        .iter()
        .filter(|(name, _)| !name.starts_with('.') && !ignored.contains(name))
        .filter(|(name, is_dir)| {
            let agreed = if *is_dir { FOLDERS } else { FILES };
            !agreed.contains(&name.as_str())
        })
        .map(|(name, _)| format!("{name}: not agreed at the top level"))
        .collect()
}

#[test]
fn strings_and_comments_are_not_code() {
    let text =
        "let a = \"x::y\\\"\"; /* b::c */ let r = r#\"d\"::e\"#; let c = '\"'; f::<'a>() // g::h";
    let code = source::blank(text);
    assert_eq!(code.len(), text.len());
    for gone in ["x::y", "b::c", "e\"#", "g::h"] {
        assert!(!code.contains(gone), "{gone} in {code}");
    }
    assert!(code.contains("f::<'a>()"), "{code}");
}

#[test]
fn each_layer_names_only_those_below_it() {
    assert_clean(&layering(&project()));
    assert_caught(layering, "src/node.rs", "use crate::cli::Args;");
    assert_caught(layering, "src/config/mod.rs", "use crate::{config, node};");
    assert_passed(layering, "src/node.rs", "// crate::cli\nuse crate::config;");
}

#[test]
fn the_machine_names_no_clock_disk_or_network() {
    assert_clean(&machine_purity(&project()));
    assert_caught(
        machine_purity,
        "src/machine/apply.rs",
        "use std::{fmt, time};",
    );
    assert_caught(
        machine_purity,
        "src/machine/apply.rs",
        "let a = std::fs::read(p);",
    );
    assert_passed(
        machine_purity,
        "src/machine/apply.rs",
        "use serde::Serialize;",
    );
}

#[test]
fn every_module_opens_with_its_prose() {
    assert_clean(&module_prose(&project()));
    assert_caught(
        module_prose,
        "src/http/mod.rs",
        "use axum::Router;\n//! Late.",
    );
}

#[test]
fn no_file_is_longer_than_a_thousand_lines() {
    assert_clean(&file_length(&project()));
    assert_caught(file_length, "src/node.rs", &"\n".repeat(LINES_MAX + 1));
    assert_passed(file_length, "src/node.rs", &"\n".repeat(LINES_MAX));
}

#[test]
fn source_is_ascii() {
    assert_clean(&ascii(&project()));
    assert_caught(ascii, "src/node.rs", "// at most \u{2264} 3\n");
}

#[test]
fn a_simulated_run_can_be_repeated() {
    assert_clean(&random_choices(&project()));
    let choice = "select! {\n    () = a => {}\n}";
    assert_caught(random_choices, "src/raft/read.rs", choice);
}

#[test]
fn nothing_is_unfinished_or_switched_off() {
    assert_clean(&unfinished(&project()));
    assert_caught(
        unfinished,
        "tests/a.rs",
        "#[test]\n#[ignore = \"slow\"]\nfn a() {}",
    );
    assert_caught(unfinished, "src/node.rs", "fn f() { todo!() }");
    assert_passed(unfinished, "src/node.rs", "// todo!() was here\n");
}

#[test]
fn the_top_level_holds_only_what_was_agreed() {
    let ignore = fs::read_to_string(root().join(".gitignore")).unwrap_or_default();
    let ignored: Vec<String> = ignore
        .lines()
        .map(|l| l.trim_matches('/').to_owned())
        .collect();
    let entries = fs::read_dir(root())
        .expect("the root can be read")
        .flatten();
    let entries: Vec<(String, bool)> = entries
        .map(|entry| {
            (
                entry.file_name().to_string_lossy().into_owned(),
                entry.path().is_dir(),
            )
        })
        .collect();
    assert_clean(&top_level(&entries, &ignored));
    let stray = [("notes".to_owned(), true), ("Makefile".to_owned(), false)];
    assert_eq!(top_level(&stray, &[]).len(), 2);
}
