//! With a key, the target can neither read nor forge the backups.

use std::io::{Cursor, Read as _};
use std::os::unix::fs::PermissionsExt as _;

use quorate_machine::testing::ledger;

use super::*;
use crate::cleanup::clean_up;
use crate::key_use;
use crate::objects::{SegmentName, periods_folder};
use crate::scrub::check_periods;

const PLANTED: &str = "planted-secret";

fn reveals_secret(node: &Node) -> bool {
    let has_it =
        |path: &PathBuf| String::from_utf8_lossy(&fs::read(path).unwrap()).contains(PLANTED);
    files(&node.folder()).iter().any(has_it)
}

/// Uploads a period file, a table and a segment, each with the planted text. The last index is 5.
fn filled(mut node: Node) -> Node {
    node.execute(ledger(PLANTED));
    node.archive();
    let mut node = node.begun();
    for _ in 0..2 {
        node.execute(put("key", PLANTED.as_bytes()));
        node.upload_log().unwrap();
    }
    node
}

fn encrypted() -> Node {
    let mut node = Node::new();
    node.rotate();
    filled(node)
}

fn renew(node: &mut Node) {
    node.write_to(node.index() + 1);
    node.upload_log().unwrap();
    node.upload_full().unwrap();
}

fn needed(node: &Node) -> Vec<Option<BackupKeyId>> {
    let keyless = node.repository().with_encryption(Encryption::default());
    key_use(&keyless, &mut |_, _| {})
        .unwrap()
        .into_keys()
        .collect()
}

#[test]
fn each_changed_shortened_moved_or_plain_object_is_refused() {
    let (node, plain) = (encrypted(), filled(Node::new()));
    assert!(reveals_secret(&plain) && !reveals_secret(&node));
    let mut paths = files(&node.folder());
    paths.retain(|path| !path.starts_with(node.folder().join("done")));
    for (path, neighbor) in paths.iter().zip(paths.iter().cycle().skip(1)) {
        let whole = fs::read(path).unwrap();
        let name = path.strip_prefix(node.folder()).unwrap().to_str().unwrap();
        let mut wrong = vec![
            whole[..whole.len() - 1].to_vec(),
            fs::read(neighbor).unwrap(),
        ];
        wrong.extend(fs::read(plain.folder().join(name)));
        wrong.extend([0, 12, 20, whole.len() - 1].map(|place| {
            let mut flipped = whole.clone();
            flipped[place] ^= 1;
            flipped
        }));
        for bytes in wrong {
            fs::write(path, bytes).unwrap();
            node.assert_refused(Moment::Latest, name);
        }
        fs::write(path, whole).unwrap();
    }
    assert_eq!(node.restored_index(Moment::Latest), 5);
}

#[test]
fn a_forged_name_does_not_make_old_backups_look_new() {
    let node = encrypted();
    let full = Point {
        index: 5,
        time_ns: 900,
    };
    let segment = SegmentName {
        last: 5,
        after: 4,
        time_ns: Some(900),
    };
    for path in [full.manifest_path(), segment.path()] {
        fs::write(node.folder().join(&path), "forged").unwrap();
        node.assert_refused(Moment::Before(800), "--at-index 5");
        assert_eq!(
            node.rebuild(Moment::Latest, None).unwrap().point.time_ns,
            55
        );
        fs::remove_file(node.folder().join(&path)).unwrap();
    }
}

#[test]
fn plain_text_and_old_keys_end_with_their_last_backup() {
    let mut node = filled(Node::new());
    // The target has the only copy of the period file.
    fs::remove_dir_all(node.dir.path().join("periods")).unwrap();
    let first = node.rotate();
    renew(&mut node);
    let second = node.rotate();
    renew(&mut node);
    renew(&mut node);
    clean_up(&node.repository(), 0, 8).unwrap();
    assert_eq!(needed(&node), [None, first, second]);
    node.assert_refused(Moment::Index(5), "--allow-plain");
    assert_eq!(node.problems().unwrap().len(), 1);
    let strict = node.encryption.clone();
    node.encryption = strict.clone().allowing_plain();
    assert!((3..=8).all(|index| node.restored_index(Moment::Index(index)) == index));

    node.encryption = strict;
    for (index, keys) in [(6, vec![first, second]), (7, vec![second])] {
        clean_up(&node.repository(), 10 * index + 5, 8).unwrap();
        assert_eq!((needed(&node), node.problems()), (keys, Ok(Vec::new())));
        assert_eq!(node.restored_index(Moment::Index(index)), index);
    }
    assert!(!reveals_secret(&node));
}

#[test]
fn a_restore_with_an_outdated_key_file_names_the_last_state_that_it_can_read() {
    let mut node = encrypted();
    let (outdated, last) = (node.encryption.clone(), node.index());
    node.rotate();
    renew(&mut node);
    node.encryption = outdated;
    node.assert_refused(Moment::Latest, &format!("--at-index {last},"));
    assert_eq!(node.restored_index(Moment::Index(last)), last);
}

#[test]
fn a_period_file_stays_unless_it_has_a_new_copy() {
    let mut node = encrypted();
    let lost = node.encryption.key;
    fs::remove_dir_all(node.dir.path().join("periods")).unwrap();
    node.rotate();
    let path = node.dir.path().join("keys");
    fs::write(
        &path,
        fs::read_to_string(&path).unwrap().lines().last().unwrap(),
    )
    .unwrap();
    let new = node.rotate();
    fs::remove_file(node.folder().join(HEAD)).unwrap();
    renew(&mut node);
    renew(&mut node);
    clean_up(&node.repository(), u64::MAX, 7).unwrap();
    assert_eq!(needed(&node), [lost, new]);
}

#[test]
fn a_copy_from_before_the_key_adds_no_plain_text() {
    let mut node = encrypted();
    node.encryption = Encryption::default();
    node.execute(put("key", PLANTED.as_bytes()));
    assert!(matches!(node.upload_log(), Err(Error::Foreign { .. })));
    assert!(!reveals_secret(&node));
}

#[test]
fn a_requested_backup_replaces_a_damaged_period_file() {
    let mut node = encrypted();
    let path = files(&node.folder().join(periods_folder(node.encryption.key))).remove(0);
    fs::write(&path, vec![0; fs::read(&path).unwrap().len()]).unwrap();
    check_periods(&node.repository(), &|| Ok(())).unwrap();
    renew(&mut node);
    assert_eq!(node.problems(), Ok(Vec::new()));
}

#[test]
fn a_saved_backup_opens_only_whole_and_with_its_key() {
    let (own, other) = (encrypted().encryption, encrypted().encryption);
    let (content, mut saved) = (vec![7; 100_000], Vec::new());
    own.save(&mut saved, |out| out.write_all(&content)).unwrap();
    let open = |encryption: &Encryption, stored: &[u8]| -> Result<Vec<u8>> {
        let mut plain = Vec::new();
        encryption
            .open_saved(Cursor::new(stored.to_vec()))?
            .read_to_end(&mut plain)?;
        Ok(plain)
    };
    assert_eq!(open(&own, &saved).unwrap(), content);
    assert!(matches!(
        open(&own, &saved[..50_000]),
        Err(Error::Damaged { .. })
    ));
    for (encryption, stored) in [
        (&other, &saved),
        (&Encryption::default(), &saved),
        (&own, &content),
    ] {
        assert!(matches!(
            open(encryption, stored),
            Err(Error::WrongKey { .. })
        ));
    }
}

#[test]
fn a_key_file_survives_an_editor_but_no_typo() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("keys");
    let first = Keys::add_to(&path).unwrap();
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let text = fs::read_to_string(&path).unwrap();
    fs::write(
        &path,
        format!("\u{feff}{}", text.trim_end().replace('\n', " \r\n\r\n")),
    )
    .unwrap();
    let second = Keys::add_to(&path).unwrap();
    assert!(Keys::load(&path).unwrap().ids().eq([first, second]));

    let secret = text.split_whitespace().last().unwrap();
    let mistyped = text.replace(&secret[32..], &secret[..32]);
    fs::write(&path, &mistyped).unwrap();
    for error in [
        Keys::load(&path).unwrap_err(),
        Keys::add_to(&path).unwrap_err(),
    ] {
        let error = error.to_string();
        assert!(
            error.contains("line 2") && !error.contains(&secret[..32]),
            "{error}"
        );
    }
    assert_eq!(fs::read_to_string(&path).unwrap(), mistyped);
    for path in ["/dev/null", "/dev/zero"] {
        Keys::load(Path::new(path)).unwrap_err();
    }
}

#[test]
fn a_key_in_place_of_the_path_is_not_repeated_and_an_open_file_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("keys");
    Keys::add_to(&path).unwrap();
    let text = fs::read_to_string(&path).unwrap();
    let line = text.lines().last().unwrap();
    let error = Keys::load(Path::new(line)).unwrap_err().to_string();
    assert!(!error.contains(&line[line.len() - 16..]), "{error}");
    for (mode, is_exposed) in [(0o640, false), (0o644, true), (0o602, true)] {
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        assert_eq!(Keys::exposure(&path).is_some(), is_exposed, "{mode:o}");
    }
}

/// The package `cryptography` for Python has written this backup, as `docs/formats.md` describes it.
#[test]
fn another_implementation_of_the_format_is_understood() {
    const KEY: &str = "1-357b7ce4 5384641575447284475cfb9bd2fe95fc2040d2039102d678592aab3ec14a894d";
    const SAVED: &str = "51554f52454e430100000001357b7ce4c6263fcf549658d70e4acb620d4132f0b673e3a01803b12db9a7d4ba473c0fe5\
                         8cc9895a16451ec6634d8cb3c9634d4e50dc7273b9bac8177f89c834a8469b8cabd46f7ef1fc01c77337750e7bb3e4";
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, KEY).unwrap();
    let encryption = Encryption::new(Keys::load(file.path()).unwrap());
    let content = encryption
        .open_saved(Cursor::new(hex::decode(SAVED).unwrap()))
        .unwrap();
    assert_eq!(std::io::read_to_string(content).unwrap(), "content");
}
