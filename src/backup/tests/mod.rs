//! Backups of a real state in a directory. `tests/backups` has real nodes and a real bucket.

mod damage;
mod encrypted;
mod faulty;
mod removals;
mod secrets;
mod trouble;
mod uploads;
mod wrong_clocks;

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_machine::testing::put;
use quorate_machine::{BackupKeyId, Command, entry};
use quorate_storage::state::{State, StateOptions};
use quorate_storage::{Applied, Kind, LogEntry, LogId, snapshot};
use tempfile::TempDir;

use self::faulty::{Faults, Faulty};
use crate::error::Result;
use crate::files::Files;
use crate::full_upload::upload_full;
use crate::log_upload::{Present, Uploaded};
use crate::objects::HEAD;
use crate::store::directory::Directory;
use crate::{
    Catalog, Encryption, Error, Keys, Location, Moment, Point, Rebuilt, Repository, Request,
    Target, check_objects, rebuild,
};

/// The log gives at most this many entries at once, so that uploads have several segments.
const SEGMENT_LEN: usize = 3;

/// A node whose entry at index `n` has the log time `10 * n`.
struct Node {
    state: State,
    log: Vec<LogEntry>,
    /// The state after each entry.
    past: Vec<Applied>,
    target: Target,
    faults: Arc<Mutex<Faults>>,
    cluster: String,
    encryption: Encryption,
    dir: TempDir,
}

impl Node {
    fn new() -> Node {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("target")).unwrap();
        let faults = Arc::default();
        let mut node = Node {
            state: State::open(&dir.path().join("state"), StateOptions::default()).unwrap(),
            log: Vec::new(),
            past: vec![Applied::default()],
            target: target_of(dir.path(), &faults),
            faults,
            cluster: "a".repeat(32),
            encryption: Encryption::default(),
            dir,
        };
        node.append(entry::switch(entry::CLUSTER_VERSION));
        node
    }

    /// Uploads a full backup at index 1.
    fn begun(self) -> Node {
        self.upload_log().unwrap();
        self.upload_full().unwrap();
        self
    }

    fn repository(&self) -> Repository<'_> {
        Repository {
            target: &self.target,
            cluster: self.cluster.clone(),
            encryption: self.encryption.clone(),
        }
    }

    /// Adds a key to the file `keys`, and uses it from now on.
    fn rotate(&mut self) -> Option<BackupKeyId> {
        let path = self.dir.path().join("keys");
        Keys::add_to(&path).unwrap();
        self.encryption = Encryption::new(Keys::load(&path).unwrap());
        self.encryption.key
    }

    fn folder(&self) -> PathBuf {
        self.dir.path().join("target").join(&self.cluster)
    }

    fn index(&self) -> u64 {
        self.past.len() as u64 - 1
    }

    fn append(&mut self, body: Vec<u8>) {
        let id = LogId {
            term: 1,
            node: 1,
            index: self.index() + 1,
        };
        let entry = LogEntry {
            id,
            kind: Kind::Commands,
            body: body.into(),
        };
        self.state.apply(std::slice::from_ref(&entry)).unwrap();
        self.log.push(entry);
        self.past.push(self.state.applied());
    }

    fn execute(&mut self, command: Command<'_>) {
        self.append(entry::assemble(&[command], 10 * (self.index() + 1)));
    }

    /// Writes one new key in each entry up to `index`.
    fn write_to(&mut self, index: u64) {
        while self.index() < index {
            self.execute(put(&format!("key {}", self.index()), b"value"));
        }
    }

    /// Moves all entries so far to a period file.
    fn archive(&mut self) {
        self.execute(Command::Truncation { last: self.index() });
        let began = Instant::now();
        while !self.state.archive_next(&|| true).unwrap() {
            assert!(began.elapsed() < Duration::from_secs(60));
        }
    }

    fn now_ns(&self) -> Option<u64> {
        Some(10 * self.index() + 5)
    }

    fn upload_log(&self) -> Result {
        self.extend(Uploaded::find(&self.repository(), None)?, self.now_ns())
    }

    fn entries(&self, range: &Range<u64>) -> Vec<LogEntry> {
        let entries = self
            .log
            .iter()
            .filter(|entry| range.contains(&entry.id.index));
        entries.take(SEGMENT_LEN).cloned().collect()
    }

    fn extend(&self, uploaded: Uploaded, confirmed_ns: Option<u64>) -> Result {
        let present = Present {
            epoch: 1,
            applied: self.state.applied(),
            confirmed_ns,
        };
        let log = |range, _| Ok(self.entries(&range));
        match uploaded.extend(&self.repository(), &present, &log)? {
            Some(round) => self.repository().write(HEAD, &round.head),
            None => Ok(()),
        }
    }

    fn upload_full(&self) -> Result<Point> {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("snapshot");
        let manifest = snapshot::make(|at| self.state.checkpoint(at), &dir, None, None).unwrap();
        let full = Point::of(&manifest.applied, self.now_ns());
        upload_full(&self.repository(), full, &dir, &manifest, &|| Ok(()))?;
        Ok(full)
    }

    /// Restores a state, and compares the result on the disk with the past of this node.
    fn rebuild(&self, moment: Moment, full: Option<u64>) -> Result<Rebuilt> {
        let dir = tempfile::tempdir().unwrap();
        let (root, scratch) = (dir.path().join("state"), dir.path().join("scratch"));
        let request = Request {
            moment,
            full,
            has_periods: true,
            spare_bytes: None,
        };
        let rebuilt = rebuild(&self.repository(), request, &root, &scratch, &mut |_, _| {})?;
        let wanted = &self.past[usize::try_from(rebuilt.point.index).unwrap()];
        let found = State::verify(&root).unwrap();
        assert_eq!(&rebuilt.applied, wanted);
        assert_eq!(
            (found.applied, found.digest),
            (wanted.log_id, wanted.digest)
        );
        assert_eq!(found.summary(), rebuilt.summary);
        assert!(found.is_ok() && found.missing.is_empty(), "{found:?}");
        assert!(rebuilt.proven_at >= rebuilt.point.index);
        Ok(rebuilt)
    }

    fn problems(&self) -> Result<Vec<Error>> {
        let repository = self.repository();
        check_objects(&repository, &Catalog::read(&repository)?, &mut |_, _| {})
    }

    fn restored_index(&self, moment: Moment) -> u64 {
        self.rebuild(moment, None).unwrap().point.index
    }

    #[track_caller]
    fn assert_refused(&self, moment: Moment, cause: &str) {
        let text = self.rebuild(moment, None).unwrap_err().to_string();
        assert!(text.contains(cause), "{text:?} lacks {cause:?}");
    }
}

/// Returns the target of the node in `dir`.
fn target_of(dir: &Path, faults: &Arc<Mutex<Faults>>) -> Target {
    let store = Faulty {
        directory: Directory(dir.join("target")),
        faults: faults.clone(),
    };
    Target::over(Box::new(store), Location::Directory(dir.join("target")))
}

/// Returns all files below `path`, sorted.
fn files(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else {
        return vec![path.to_owned()];
    };
    let mut found: Vec<_> = entries
        .flat_map(|entry| files(&entry.unwrap().path()))
        .collect();
    found.sort();
    found
}

fn copy_tree(from: &Path, to: &Path) {
    for file in files(from) {
        let copy = to.join(file.strip_prefix(from).unwrap());
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(file, copy).unwrap();
    }
}
