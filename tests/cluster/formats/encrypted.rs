//! The encrypted target that release 0.1.5 has written. Its key was rotated, and its first full
//! backup is older than all data. The same holds for the targets of later releases.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_test_support::cluster::said;

use super::fixture::{Backup, Fixture, copy, files};

const RELEASE: &str = "0.1.5";
/// The plain text in a chunk of Cobblestone, in bytes.
const CHUNK_LEN: usize = 16 << 10;

/// An object of a target.
struct Object {
    path: PathBuf,
    bytes: Vec<u8>,
}

/// The id of the key in the header of an object, as `docs/formats.md` describes it.
fn key_id(bytes: &[u8]) -> Option<String> {
    let id = u64::from_be_bytes(*bytes.strip_prefix(b"QUORENC\x01")?.first_chunk()?);
    Some(format!("{}-{:08x}", id >> 32, id & 0xffff_ffff))
}

fn is_in(folder: &str, path: &Path) -> bool {
    path.parent().is_some_and(|parent| parent.ends_with(folder))
}

/// The objects of a target by the ids of their keys. Only the marks of full backups have none.
fn objects_by_key(target: &Path) -> BTreeMap<String, Vec<Object>> {
    let mut objects = BTreeMap::<_, Vec<_>>::new();
    for path in files(target)
        .into_iter()
        .filter(|path| !is_in("done", path))
    {
        let bytes = fs::read(&path).expect("an object");
        let key = key_id(&bytes).unwrap_or_else(|| panic!("{} is plain", path.display()));
        objects.entry(key).or_default().push(Object { path, bytes });
    }
    objects
}

/// The log indexes of the complete full backups in a target, the oldest first.
pub(super) fn full_backups(target: &Path) -> Vec<u64> {
    let marks = files(target).into_iter().filter(|path| is_in("done", path));
    let index = |path: PathBuf| path.file_name()?.to_str()?.split_once('-')?.0.parse().ok();
    marks.filter_map(index).collect()
}

fn assert_refused(backup: &Backup, cause: &str) {
    let output = backup.verify();
    let is_refused = !output.status.success() && said(&output).contains(cause);
    assert!(is_refused, "not {cause:?}: {}", said(&output));
}

#[test]
fn the_target_needs_two_keys() {
    let fixture = Fixture::of(RELEASE);
    let objects = objects_by_key(&fixture.target().path);
    assert_eq!(objects.len(), 2, "{:?}", objects.keys());
    let keys = fs::read_to_string(fixture.key_file()).expect("a key file");
    for (key, objects) in objects {
        for folder in ["full", "log"] {
            let is_used = objects.iter().any(|object| is_in(folder, &object.path));
            assert!(is_used, "the key {key} has no object in {folder}");
        }
        let others: Vec<&str> = keys
            .lines()
            .filter(|line| !line.starts_with(&key))
            .collect();
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        fs::write(&file, others.join("\n")).expect("written");
        let target = Backup {
            key_file: Some(file.path().to_owned()),
            ..fixture.target()
        };
        assert_refused(&target, &format!("with the key {key}"));
    }
}

#[test]
fn each_key_protects_an_object_of_several_chunks_to_its_end() {
    let fixture = Fixture::of(RELEASE);
    let dir = tempfile::tempdir().expect("a temporary directory");
    copy(&fixture.target().path, dir.path());
    let target = Backup {
        path: dir.path().to_owned(),
        ..fixture.target()
    };
    for (key, objects) in objects_by_key(dir.path()) {
        let largest = objects.into_iter().max_by_key(|object| object.bytes.len());
        let Object { path, bytes } = largest.expect("an object");
        assert!(bytes.len() > 3 * CHUNK_LEN, "{key}: {} bytes", bytes.len());
        let mut changed = bytes.clone();
        *changed.last_mut().expect("a byte") ^= 1;
        fs::write(&path, changed).expect("written");
        assert_refused(&target, "fails authentication");
        fs::write(&path, bytes).expect("written");
    }
}
