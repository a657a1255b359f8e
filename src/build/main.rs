//! Cargo's build script. It gives the package the commit of its source, in the variable
//! `BUILD_COMMIT`, which is empty if the commit is unknown.
//!
//! Only the top package has this script, so a new commit compiles no other crate again. Changes
//! that are not committed go unnoticed, because the script would have to run after every edit.

#![expect(clippy::print_stdout, reason = "cargo reads the output")]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// Names the commit of source that has no repository. It wins over everything else.
const VARIABLE: &str = "QUORATE_COMMIT";

/// `git archive` replaces the content of this file with the commit.
const ARCHIVED: &str = "src/build/archived-commit";

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    println!("cargo::rerun-if-changed={ARCHIVED}");
    let commit = given().or_else(archived).or_else(checked_out);
    println!(
        "cargo::rustc-env=BUILD_COMMIT={}",
        commit.unwrap_or_default()
    );
}

fn is_commit(text: &str) -> bool {
    let is_digit = |c: char| matches!(c, '0'..='9' | 'a'..='f');
    (7..=64).contains(&text.len()) && text.chars().all(is_digit)
}

fn given() -> Option<String> {
    let given = env::var_os(VARIABLE).filter(|given| !given.is_empty())?;
    let given = given.to_string_lossy().into_owned();
    if !is_commit(&given) {
        println!("cargo::error={VARIABLE} must be 7 to 64 digits of 0-9 and a-f, but is {given:?}");
        return None;
    }
    Some(given)
}

fn archived() -> Option<String> {
    let text = fs::read_to_string(ARCHIVED).ok()?;
    let text = text.trim();
    is_commit(text).then(|| text.to_owned())
}

fn checked_out() -> Option<String> {
    watch_head()?;
    git(&["rev-parse", "--verify", "HEAD"]).filter(|commit| is_commit(commit))
}

/// Lets cargo run this script again when `HEAD` leads to another commit. Only existing paths are
/// named, because cargo takes a missing one for changed in every build.
fn watch_head() -> Option<()> {
    let watch = |path: &Path| {
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    };
    let own = PathBuf::from(git(&["rev-parse", "--git-dir"])?);
    // Worktrees share the branches.
    let shared = PathBuf::from(git(&["rev-parse", "--git-common-dir"])?);
    watch(&own.join("HEAD"));
    // A repository has either these tables, or the files below.
    watch(&own.join("reftable"));
    watch(&shared.join("reftable"));
    if let Some(branch) = git(&["symbolic-ref", "--quiet", "HEAD"]) {
        let file = shared.join(branch);
        // A packed branch gets its file back with the next commit, which changes a folder above.
        watch(file.ancestors().find(|path| path.exists())?);
        if !file.exists() {
            watch(&shared.join("packed-refs"));
        }
    }
    Some(())
}

/// Returns the output of git, if it is installed and succeeds.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        // Git would otherwise search the folders above, which can belong to another project.
        .env("GIT_DIR", ".git")
        .env_remove("GIT_COMMON_DIR")
        .args(arguments)
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
