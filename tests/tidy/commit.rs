//! Tests of `src/build/main.rs`, which finds the commit. They give it to a program of one line.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;

use super::source::root;

const MANIFEST: &str = r#"
[package]
name = "sample"
version = "1.0.0"
edition = "2024"
build = "src/build/main.rs"

[workspace]
"#;

const PROGRAM: &str = r#"fn main() { print!("{}", env!("BUILD_COMMIT")) }"#;

/// Returns a command that knows nothing about the repository and the build of this test.
fn command(program: &str, dir: &Path) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        let prefixes = ["GIT_", "QUORATE_", "CARGO_TARGET_DIR", "CARGO_BUILD_"];
        let text = name.to_string_lossy();
        if prefixes.iter().any(|prefix| text.starts_with(prefix)) {
            command.env_remove(&name);
        }
    }
    command
        .current_dir(dir)
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("CARGO_TERM_COLOR", "never")
        .env("CARGO_TERM_QUIET", "false");
    command
}

fn succeed(command: &mut Command) -> Output {
    let output = command.output().expect("the program is installed");
    assert!(output.status.success(), "{command:?}: {output:?}");
    output
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim().to_owned()
}

fn git(dir: &Path, arguments: &str) -> String {
    let author = ["-c", "user.name=Test", "-c", "user.email=test@localhost"];
    let arguments = author.into_iter().chain(arguments.split(' '));
    text(&succeed(command("git", dir).args(arguments)).stdout)
}

fn new_commit(dir: &Path) -> String {
    git(dir, "commit --allow-empty --message=next");
    git(dir, "rev-parse HEAD")
}

/// Writes the source into the folder `sample` of a temporary directory, and returns both.
fn source() -> (TempDir, PathBuf) {
    let temporary = tempfile::tempdir().expect("a temporary directory");
    let dir = temporary.path().join("sample");
    fs::create_dir_all(dir.join("src/build")).expect("a folder");
    for name in ["main.rs", ".gitattributes"] {
        let path = Path::new("src/build").join(name);
        fs::copy(root().join(&path), dir.join(path)).expect("a copy");
    }
    for (path, content) in [
        ("Cargo.toml", MANIFEST),
        ("src/main.rs", PROGRAM),
        // The project's own file has a commit instead if this test runs in an archive.
        ("src/build/archived-commit", "$Format:%H$\n"),
    ] {
        fs::write(dir.join(path), content).expect("a file");
    }
    (temporary, dir)
}

/// Makes a repository of `dir`, and returns its commit.
fn init(dir: &Path) -> String {
    git(dir, "init --initial-branch=topic/one");
    git(dir, "add .");
    new_commit(dir)
}

fn cargo_run(dir: &Path) -> Command {
    let mut cargo = command(env!("CARGO"), dir);
    cargo.args(["run", "--offline"]);
    cargo
}

/// Returns the commit that the program gets, and checks that a second build compiles nothing.
fn built(dir: &Path) -> String {
    let first = succeed(&mut cargo_run(dir));
    let second = text(&succeed(&mut cargo_run(dir)).stderr);
    assert!(!second.contains("Compiling"), "{second}");
    text(&first.stdout)
}

#[test]
fn the_commit_follows_head_in_packed_branches_and_worktrees() {
    let (temporary, dir) = source();
    let first = init(&dir);
    assert_eq!(built(&dir), first);
    assert_eq!(new_commit(&dir), built(&dir));
    git(&dir, "pack-refs --all");
    assert_eq!(git(&dir, "rev-parse HEAD"), built(&dir));
    assert_eq!(new_commit(&dir), built(&dir));
    git(&dir, &format!("checkout --detach {first}"));
    assert_eq!(built(&dir), first);

    git(&dir, "worktree add ../tree topic/one");
    let tree = temporary.path().join("tree");
    assert_eq!(built(&tree), git(&dir, "rev-parse topic/one"));
    assert_eq!(new_commit(&tree), built(&tree));
}

#[test]
fn an_archive_keeps_its_commit_in_another_repository() {
    let (temporary, dir) = source();
    let commit = init(&dir);
    git(&dir, "archive --prefix=copy/ --output=../copy.tar HEAD");
    succeed(command("tar", temporary.path()).args(["--extract", "--file=copy.tar"]));
    let copy = temporary.path().join("copy");
    assert_ne!(init(&copy), commit);
    assert_eq!(built(&copy), commit);
}

#[test]
fn source_inside_a_foreign_repository_has_only_a_given_commit() {
    let (temporary, dir) = source();
    init(temporary.path());
    assert_eq!(built(&dir), "");
    let given = succeed(cargo_run(&dir).env("QUORATE_COMMIT", "0123abc"));
    assert_eq!(text(&given.stdout), "0123abc");
    let wrong = cargo_run(&dir).env("QUORATE_COMMIT", "main").output();
    let wrong = wrong.expect("cargo runs");
    assert!(!wrong.status.success());
    assert!(text(&wrong.stderr).contains("QUORATE_COMMIT must be"));
}

#[test]
fn an_installation_from_git_has_its_commit() {
    let (temporary, dir) = source();
    let commit = init(&dir);
    let home = temporary.path().join("cargo");
    let url = format!("file://{}", dir.display());
    let mut cargo = command(env!("CARGO"), temporary.path());
    cargo
        .args(["install", "--debug", "--git", &url, "--root"])
        .arg(&home)
        .env("CARGO_HOME", &home);
    succeed(&mut cargo);
    let printed = succeed(&mut Command::new(home.join("bin/sample")));
    assert_eq!(text(&printed.stdout), commit);
}
