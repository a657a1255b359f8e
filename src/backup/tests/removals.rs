//! Nothing is removed without a proof that no restore needs it.

use super::*;
use crate::cleanup::{clean_index, clean_up};
use crate::full_upload::is_unfinished;

/// Returns a node and its full backups, which are at the indexes 1, 3, 5 and 7.
fn backed_up() -> (Node, [Point; 4]) {
    let mut node = Node::new();
    let fulls = [1, 3, 5, 7].map(|index| {
        node.write_to(index);
        node.upload_log().unwrap();
        node.upload_full().unwrap()
    });
    (node, fulls)
}

#[test]
fn a_backup_that_a_list_lacks_stays_with_its_log() {
    let (node, fulls) = backed_up();
    let before = files(&node.folder());
    let mut cases = vec![vec!["/full/".to_owned()], vec!["/state/".to_owned()]];
    cases.push(vec!["/full/".to_owned(), "/done/".to_owned()]);
    cases.push(vec![fulls[0].name(), fulls[1].name()]);
    cases.extend(fulls.map(|full| vec![full.manifest_path()]));
    for unlisted in cases {
        node.faults.lock().unlisted.clone_from(&unlisted);
        clean_up(&node.repository(), 0, 7).unwrap();
        assert_eq!(files(&node.folder()), before, "{unlisted:?}");
    }
}

#[test]
fn a_backup_without_its_manifest_stays_until_it_is_old() {
    let (node, fulls) = backed_up();
    fs::remove_file(node.folder().join(fulls[1].manifest_path())).unwrap();
    let before = files(&node.folder());
    clean_up(&node.repository(), fulls[1].time_ns, 7).unwrap();
    assert_eq!(files(&node.folder()), before);
    clean_up(&node.repository(), fulls[2].time_ns, 7).unwrap();
    assert!(!node.folder().join(fulls[1].state_folder()).exists());
    assert_eq!(node.problems(), Ok(Vec::new()));
}

#[test]
fn a_failed_read_of_a_marker_ends_the_clean_up() {
    let (node, fulls) = backed_up();
    let full = fulls[3];
    // With a file in place of the folder, each read fails with another error than "not found".
    fs::remove_dir_all(node.folder().join("done")).unwrap();
    fs::write(node.folder().join("done"), "").unwrap();
    fs::remove_file(node.folder().join(full.manifest_path())).unwrap();
    node.faults.lock().unlisted = vec!["/done".to_owned()];
    let before = files(&node.folder());
    let cleaned = clean_up(&node.repository(), 0, 7);
    assert!(matches!(cleaned, Err(Error::Target(_))), "{cleaned:?}");
    let read = is_unfinished(&node.repository(), full);
    assert!(matches!(read, Err(Error::Target(_))), "{read:?}");
    assert_eq!(files(&node.folder()), before);
}

#[test]
fn a_failed_upload_spares_a_finished_backup_at_the_same_point() {
    let (node, fulls) = backed_up();
    let dir = node.dir.path().join("snapshot");
    let manifest = snapshot::make(|at| node.state.checkpoint(at), &dir, None, None).unwrap();
    let before = files(&node.folder());
    let deposed = || Err(Error::Local("deposed".to_owned()));
    upload_full(&node.repository(), fulls[3], &dir, &manifest, &deposed).unwrap_err();
    assert_eq!(files(&node.folder()), before);
}

#[test]
fn the_target_is_clean_only_up_to_its_oldest_object_of_any_kind() {
    let mut node = Node::new().begun();
    node.write_to(3);
    let straddled = node.upload_full().unwrap();
    node.write_to(4);
    node.upload_log().unwrap();
    let last = node.upload_full().unwrap();
    node.write_to(5);
    node.upload_full().unwrap();
    let clean = |oldest: Point| {
        clean_up(&node.repository(), oldest.time_ns, 5).unwrap();
        clean_index(&node.repository(), 5).unwrap()
    };
    // A segment has the entries 2 to 4.
    assert_eq!(clean(straddled), 1);
    assert_eq!(clean(last), 4);
    assert_eq!(clean_index(&node.repository(), 3), Ok(3));
    let interrupted = Point {
        index: 2,
        time_ns: 7,
    };
    fs::create_dir(node.folder().join(interrupted.state_folder())).unwrap();
    assert_eq!(clean_index(&node.repository(), 5), Ok(2));
}

#[test]
fn a_killed_upload_leaves_with_the_backups_of_its_time() {
    let (node, _) = backed_up();
    let leftover = node.folder().join("log/.tmp#1");
    fs::write(&leftover, "").unwrap();
    let delete = |oldest_ns| {
        let folder = node.repository().name("log");
        node.target.delete_leftovers(&folder, oldest_ns).unwrap();
        !leftover.exists()
    };
    let (now_ns, minute_ns) = (quorate_storage::now_ns(), 60_000_000_000);
    assert_eq!(
        [now_ns - minute_ns, now_ns + minute_ns].map(delete),
        [false, true]
    );
}
