//! Uploads and clean-ups, also interrupted ones, leave the moments that they promise.

use std::os::unix::fs::MetadataExt as _;

use quorate_machine::testing::ledger;
use quorate_storage::snapshot::FileEntry;

use super::*;
use crate::cleanup::clean_up;
use crate::full_upload::Coverage;

fn spans(node: &Node) -> Vec<[u64; 2]> {
    let spans = Catalog::read(&node.repository()).unwrap().spans();
    spans
        .iter()
        .map(|span| [span.from.index, span.to.index])
        .collect()
}

/// Returns a node with full backups at index 1 and at these `indexes`.
fn with_fulls(indexes: &[u64]) -> Node {
    let mut node = Node::new().begun();
    for index in indexes {
        node.write_to(*index);
        node.upload_log().unwrap();
        node.upload_full().unwrap();
    }
    node
}

#[test]
fn every_index_and_every_time_is_restored() {
    let mut node = Node::new().begun();
    node.write_to(6);
    node.upload_full().unwrap();
    for index in [9, 11] {
        node.write_to(index);
        node.upload_log().unwrap();
    }
    for index in 1..=11 {
        assert_eq!(node.restored_index(Moment::Index(index)), index);
    }
    for (time_ns, index) in [(15, 1), (60, 5), (61, 6), (100, 9), (101, 10), (115, 11)] {
        assert_eq!(node.restored_index(Moment::Before(time_ns)), index);
    }
    node.assert_refused(Moment::Before(14), "begin later, at log index 1");
    node.assert_refused(Moment::Before(116), "end before this moment");
    node.assert_refused(Moment::Index(12), "--at-index 11");
    // An idle cluster stays restorable up to the present.
    node.extend(Uploaded::find(&node.repository(), None).unwrap(), Some(900))
        .unwrap();
    let latest = node.rebuild(Moment::Latest, None).unwrap();
    assert_eq!(
        latest.point,
        Point {
            index: 11,
            time_ns: 900
        }
    );
}

#[test]
fn the_segments_of_two_leaders_may_overlap() {
    let mut node = Node::new().begun();
    let stale = Uploaded::find(&node.repository(), None).unwrap();
    for index in [3, 8] {
        node.write_to(index);
        node.upload_log().unwrap();
    }
    node.write_to(9);
    node.extend(stale, None).unwrap();
    assert_eq!(spans(&node), [[1, 9]]);
    assert_eq!(node.restored_index(Moment::Index(5)), 5);
    assert_eq!(node.restored_index(Moment::Latest), 9);
}

#[test]
fn purged_entries_are_a_recorded_gap_until_the_next_full_backup() {
    let mut node = with_fulls(&[3]);
    node.write_to(8);
    node.log.drain(..5);
    // A follower leaves the decision to the leader.
    node.extend(Uploaded::find(&node.repository(), None).unwrap(), None)
        .unwrap();
    assert_eq!(node.restored_index(Moment::Latest), 3);
    node.upload_log().unwrap();
    node.assert_refused(Moment::Latest, "gap from log index 4 to log index 8");
    let coverage = Coverage::find(&node.repository(), 8).unwrap();
    assert!(matches!(coverage, Coverage::Interrupted { end, .. } if end.index == 3));
    node.write_to(9);
    let full = node.upload_full().unwrap();
    node.write_to(10);
    node.upload_log().unwrap();
    assert_eq!(
        Coverage::find(&node.repository(), 10),
        Ok(Coverage::Current { full })
    );
    assert_eq!(spans(&node), [[1, 3], [9, 10]]);
    node.assert_refused(Moment::Before(60), "gap");
    assert_eq!(node.problems(), Ok(Vec::new()));
}

#[test]
fn a_kill_before_any_request_leaves_a_restorable_target() {
    let mut node = with_fulls(&[3, 5]);
    node.write_to(12);
    let before = node.dir.path().join("before");
    copy_tree(&node.folder(), &before);
    let work = || {
        node.upload_log()?;
        node.upload_full()?;
        clean_up(&node.repository(), u64::MAX, 12)
    };
    for requests in 0.. {
        fs::remove_dir_all(node.folder()).unwrap();
        copy_tree(&before, &node.folder());
        node.faults.lock().changes_left = Some(requests);
        let is_done = work().is_ok();
        node.faults.lock().changes_left = None;
        let problems = node.problems();
        assert_eq!(problems, Ok(Vec::new()), "after {requests} requests");
        let [[first, last]] = spans(&node)[..] else {
            panic!("a gap after {requests} requests")
        };
        assert!(first <= 5 && last >= 5);
        assert_eq!(
            node.rebuild(Moment::Latest, Some(first))
                .unwrap()
                .point
                .index,
            last
        );
        work().unwrap();
        assert_eq!(spans(&node), [[5, 12]]);
        assert_eq!(
            fs::read_dir(node.folder().join("state")).unwrap().count(),
            2
        );
        if is_done {
            assert!(requests > 15);
            break;
        }
    }
}

#[test]
fn a_clean_up_keeps_what_the_oldest_moment_needs() {
    let node = with_fulls(&[3, 5, 7, 9]);
    clean_up(&node.repository(), 54, 9).unwrap();
    assert_eq!(spans(&node), [[3, 9]]);
    assert_eq!(node.restored_index(Moment::Before(54)), 5);
    // A full backup that has lost a file replaces no older one.
    fs::remove_file(files(&node.folder().join("state")).last().unwrap()).unwrap();
    assert_eq!(Coverage::find(&node.repository(), 9), Ok(Coverage::Nothing));
    clean_up(&node.repository(), u64::MAX, 9).unwrap();
    assert_eq!(spans(&node), [[5, 9]]);
    assert_eq!(files(&node.folder().join("log")).len(), 2);
}

#[test]
fn a_clean_up_spares_running_uploads() {
    let node = Node::new().begun();
    let in_state = |index| format!("{}/CURRENT", Point { index, time_ns: 7 }.state_folder());
    let paths = [
        in_state(1),
        in_state(2),
        "head#1".to_owned(),
        "head#2".to_owned(),
    ];
    let paths = paths.map(|path| node.folder().join(path));
    for path in &paths {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "").unwrap();
    }
    fs::File::open(&paths[2])
        .unwrap()
        .set_modified(std::time::UNIX_EPOCH)
        .unwrap();
    clean_up(&node.repository(), 0, 1).unwrap();
    assert_eq!(paths.map(|path| path.exists()), [false, true, false, true]);
}

#[test]
fn a_period_file_is_uploaded_once_and_outlives_its_original() {
    let mut node = Node::new().begun();
    node.execute(ledger("usd"));
    node.archive();
    node.upload_full().unwrap();
    let object = node.folder().join("periods/000001.ledger");
    let inode = object.metadata().unwrap().ino();
    node.write_to(4);
    node.upload_full().unwrap();
    assert_eq!(object.metadata().unwrap().ino(), inode);
    fs::remove_dir_all(node.dir.path().join("periods")).unwrap();
    node.write_to(5);
    node.upload_full().unwrap();
    node.upload_log().unwrap();
    for full in [1, 5] {
        assert!(
            node.rebuild(Moment::Latest, Some(full))
                .unwrap()
                .missing_periods
                .is_empty()
        );
    }
    fs::remove_file(object).unwrap();
    node.assert_refused(Moment::Latest, "periods/000001.ledger is missing");
}

#[test]
fn a_file_travels_in_parts_unless_it_is_damaged() {
    send_large_file(&Node::new());
    let mut node = Node::new();
    node.rotate();
    send_large_file(&node);
}

fn send_large_file(node: &Node) {
    let (repository, dir, full) = (
        node.repository(),
        node.dir.path(),
        Point {
            index: 1,
            time_ns: 1,
        },
    );
    let content = b"0123456".repeat(3 << 20);
    fs::write(dir.join("large"), &content).unwrap();
    let mut file = FileEntry {
        name: "large".to_owned(),
        size: content.len() as u64,
        hash: [0; 32],
    };
    let place = Files::new(&repository, full);
    assert!(matches!(
        place.upload(&file, dir, &|| Ok(())),
        Err(Error::Local(_))
    ));
    assert!(files(&node.folder()).is_empty());
    file.hash = blake3::hash(&content).into();
    place.upload(&file, dir, &|| Ok(())).unwrap();
    let mut received = Vec::new();
    let mut keep = |piece: &[u8]| {
        assert!(piece.len() <= 8 << 20);
        received.extend_from_slice(piece);
        Ok(())
    };
    place.download(&file, &mut keep).unwrap();
    assert!(received == content);
}

#[test]
fn an_absent_directory_is_not_created() {
    let node = Node::new().begun();
    let dir = node.dir.path().join("target");
    fs::remove_dir_all(&dir).unwrap();
    assert!(matches!(node.upload_log(), Err(Error::Target(_))));
    assert!(!dir.exists());
}

#[test]
fn entries_without_a_stamp_are_dated_by_their_upload() {
    let mut node = Node::new().begun();
    for _ in 2..=5 {
        node.append(entry::assemble(&[put("key", b"")], 0));
        node.upload_log().unwrap();
    }
    assert_eq!(node.restored_index(Moment::Before(35)), 3);
}

#[test]
fn a_failed_full_backup_frees_its_space() {
    let node = Node::new();
    let dir = node.dir.path().join("snapshot");
    let mut manifest = snapshot::make(|at| node.state.checkpoint(at), &dir, None, None).unwrap();
    manifest.files.last_mut().unwrap().hash = [0; 32];
    let full = Point::of(&manifest.applied, None);
    upload_full(&node.repository(), full, &dir, &manifest, &|| Ok(())).unwrap_err();
    assert!(files(&node.folder()).is_empty());
}

#[test]
fn the_head_keeps_the_hash_of_an_entry_that_a_wipe_has_purged() {
    let mut node = Node::new().begun();
    let hash = node.repository().head().unwrap().entry_hash;
    node.log.clear();
    node.upload_log().unwrap();
    assert!(hash.is_some());
    assert_eq!(node.repository().head().unwrap().entry_hash, hash);
}
