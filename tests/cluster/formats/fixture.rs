//! A folder of `tests/formats`, and the commands that read its files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use quorate_test_support::cluster::{Cluster, said};
use quorate_test_support::process::program;
use serde_json::Value;

/// A hundred years, so that no hold or lease expires before a run of this test.
pub(super) const CENTURY: &str = "876000h";

/// Each release with its cluster version.
const RELEASES: [(&str, u8); 8] = [
    ("0.1.1", 2),
    ("0.1.2", 2),
    ("0.1.3", 3),
    ("0.1.4", 4),
    ("0.1.5", 5),
    ("0.1.6", 6),
    ("0.1.7", 7),
    ("0.2.0", 8),
];

/// The files that one release has written.
pub(super) struct Fixture {
    pub(super) dir: PathBuf,
    pub(super) cluster_version: u8,
}

impl Fixture {
    pub(super) fn of(release: &str) -> Fixture {
        let listed = RELEASES.into_iter().find(|(name, _)| *name == release);
        let (_, cluster_version) = listed.expect("a release of the list");
        let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats");
        Fixture {
            dir: kept.join(release),
            cluster_version,
        }
    }

    pub(super) fn all() -> [Fixture; RELEASES.len()] {
        RELEASES.map(|(release, _)| Fixture::of(release))
    }

    /// The release before this one.
    pub(super) fn previous(&self) -> Fixture {
        let earlier = Fixture::all().into_iter();
        let earlier = earlier.take_while(|other| other.dir != self.dir);
        earlier.last().expect("an earlier release")
    }

    /// A second node of the release, with commands that the first one lacks. Only its log is kept.
    pub(super) fn extra(&self) -> Fixture {
        Fixture {
            dir: self.dir.join("extra"),
            ..*self
        }
    }

    /// A node of 0.1.4 whose tables have the hashes of long ids, and whose log has the fingerprint of a prefix.
    pub(super) fn hashes() -> Fixture {
        let release = Fixture::of("0.1.4");
        Fixture {
            dir: release.dir.join("hashes"),
            ..release
        }
    }

    /// The data directory.
    pub(super) fn node(&self) -> PathBuf {
        self.dir.join("node")
    }

    /// The backup in one file.
    pub(super) fn saved(&self) -> Backup {
        self.backup("backup.tar")
    }

    /// The target of continuous backups.
    pub(super) fn target(&self) -> Backup {
        self.backup("continuous")
    }

    /// The keys of both backups. They protect nothing but these invented data.
    pub(super) fn key_file(&self) -> PathBuf {
        self.dir.join("backup.key")
    }

    /// The file with the responses and the outputs of the release.
    fn expected_file(&self) -> PathBuf {
        self.dir.join("expected.json")
    }

    pub(super) fn expected(&self) -> Value {
        let text = fs::read_to_string(self.expected_file()).expect("what to expect");
        serde_json::from_str(&text).expect("JSON")
    }

    pub(super) fn keep_expected(&self, expected: &Value) {
        let text = serde_json::to_string_pretty(expected).expect("JSON");
        fs::write(self.expected_file(), text + "\n").expect("written");
    }

    fn backup(&self, name: &str) -> Backup {
        let key_file = self.key_file();
        Backup {
            path: self.dir.join(name),
            key_file: key_file.exists().then_some(key_file),
        }
    }
}

/// A backup in one file, or a target.
pub(super) struct Backup {
    pub(super) path: PathBuf,
    /// With it, a command refuses plain text.
    pub(super) key_file: Option<PathBuf>,
}

impl Backup {
    /// A command of the program about this backup.
    pub(super) fn command(&self, args: &[&str]) -> Command {
        let mut command = quorate(args, &self.path);
        if let Some(key_file) = &self.key_file {
            command.arg("--backup-key-file").arg(key_file);
        }
        command
    }

    /// Saves the state of the only node of `cluster` as this backup.
    pub(super) fn save(&self, cluster: &Cluster) {
        let endpoint = format!("--endpoint=http://{}", cluster.addr(1));
        run(&mut self.command(&["backup", "save", "--output", "json", &endpoint]));
    }

    /// Runs `quorate backup verify`.
    pub(super) fn verify(&self) -> Output {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let mut command = self.command(&["backup", "verify", "--output", "json"]);
        if self.path.is_dir() {
            // A frozen target only gets older.
            command.args(["--age-max", CENTURY]);
        }
        command.arg("--scratch").arg(scratch.path());
        command.output().expect("it runs")
    }

    /// The output of `quorate backup verify`, which must succeed.
    pub(super) fn verified(&self) -> Value {
        json_of(&self.verify())
    }

    /// Restores the backup with these `options`. Returns the output, and a cluster whose only node
    /// runs on the result.
    pub(super) fn restore(&self, options: &[&str]) -> (Value, Cluster) {
        let mut cluster = Cluster::empty();
        let mut command = self.command(&["restore", "--tokens", "keep", "--output", "json"]);
        command.args(options).args(["--member", &cluster.member(1)]);
        let report = run(command.arg("--data-dir").arg(cluster.data_dir(1)));
        start(&mut cluster);
        (report, cluster)
    }
}

/// Starts the only node of `cluster` on the files that its directory already has.
pub(super) fn start(cluster: &mut Cluster) {
    // The data has tokens, whose secrets the folders lack.
    cluster.set(1, vec![("QUORATE_INSECURE_NO_AUTH", "true".to_owned())]);
    cluster.join(1);
    cluster.wait_ready(1);
}

/// A command of the program about a path.
pub(super) fn quorate(args: &[&str], path: &Path) -> Command {
    let mut command = Command::new(program());
    command.args(args).arg(path);
    command
}

/// Runs a command that must succeed, and returns the JSON that it prints.
pub(super) fn run(command: &mut Command) -> Value {
    json_of(&command.output().expect("it runs"))
}

fn json_of(output: &Output) -> Value {
    assert!(output.status.success(), "{}", said(output));
    serde_json::from_slice(&output.stdout).expect("JSON")
}

/// The output of `quorate verify` for a data directory.
pub(super) fn verified(dir: &Path) -> Value {
    run(&mut quorate(
        &["verify", "--complete", "--output", "json"],
        dir,
    ))
}

/// The files below `dir`, in the order of their paths.
pub(super) fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Removes all from a data directory that its log can give again.
pub(super) fn remove_derived(node: &Path) {
    for derived in ["state", "snapshots", "periods"].map(|name| node.join(name)) {
        if derived.exists() {
            fs::remove_dir_all(derived).expect("removed");
        }
    }
}

/// Every file and folder below `from`, except for locks and the log files of RocksDB.
pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a directory");
    for entry in fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type().expect("a type").is_dir() {
            copy(&entry.path(), &target);
        } else if !name.eq_ignore_ascii_case("lock") && !name.starts_with("LOG") {
            fs::copy(entry.path(), target).expect("a copy");
        }
    }
}
