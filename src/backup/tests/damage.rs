//! A restore refuses wrong objects, and names them.

use super::*;
use crate::full_upload::Coverage;
use crate::objects::SegmentName;
use crate::scrub::Scrub;

/// Fills `node` up to index 7. The entry at index 2 has this `value`.
fn filled(node: Node, value: &[u8]) -> Node {
    let mut node = node.begun();
    node.execute(put("key", value));
    for index in [6, 7] {
        node.write_to(index);
        node.upload_log().unwrap();
    }
    node
}

#[test]
fn each_changed_shortened_or_missing_object_is_named() {
    let node = filled(Node::new(), b"1");
    // The markers are empty, and no restore needs them.
    let mut paths = files(&node.folder());
    paths.retain(|path| !path.starts_with(node.folder().join("done")));
    for path in paths {
        let whole = fs::read(&path).unwrap();
        let name = path.strip_prefix(node.folder()).unwrap().to_str().unwrap();
        let assert_named = |name: &str| {
            node.assert_refused(Moment::Latest, name);
            let problems = node.problems().unwrap();
            assert!(
                problems.len() == 1 && problems[0].to_string().contains(name),
                "{name}: {problems:?}"
            );
        };
        if !whole.is_empty() {
            let mut flipped = whole.clone();
            flipped[whole.len() / 2] ^= 1;
            for wrong in [&flipped, &whole[..whole.len() / 2]] {
                fs::write(&path, wrong).unwrap();
                assert_named(&format!("{name} is damaged"));
            }
        }
        fs::remove_file(&path).unwrap();
        // Only the beginning of the name of a missing segment is known.
        assert_named(if name.starts_with("log/") {
            &name[..25]
        } else {
            name
        });
        fs::write(&path, whole).unwrap();
    }
    assert_eq!(node.restored_index(Moment::Latest), 7);
}

#[test]
fn a_lost_head_is_replaced_without_a_gap() {
    let mut node = filled(Node::new(), b"1");
    fs::remove_file(node.folder().join(HEAD)).unwrap();
    assert_eq!(node.restored_index(Moment::Index(7)), 7);
    node.write_to(9);
    node.upload_log().unwrap();
    assert_eq!(node.restored_index(Moment::Latest), 9);
}

#[test]
fn two_clusters_are_never_mixed() {
    let node = filled(Node::new(), b"1");
    let other = filled(
        Node {
            cluster: "b".repeat(32),
            ..Node::new()
        },
        b"1",
    );
    copy_tree(&other.folder().join("log"), &node.folder().join("log"));
    node.assert_refused(Moment::Latest, "belongs to cluster bbbb");
    copy_tree(
        &other.folder(),
        &node.folder().with_file_name(&other.cluster),
    );
    let chosen = |prefix| Repository::choose(&node.target, prefix).map(|found| found.cluster);
    assert!(chosen("").unwrap_err().to_string().contains("--cluster"));
    assert_eq!(chosen("bb"), Ok(other.cluster));
}

#[test]
fn the_digest_exposes_an_entry_of_another_history() {
    let (node, other) = (filled(Node::new(), b"1"), filled(Node::new(), b"2"));
    let first = |node: &Node| files(&node.folder().join("log")).remove(0);
    fs::copy(first(&other), first(&node)).unwrap();
    for moment in [Moment::Index(2), Moment::Before(25), Moment::Latest] {
        node.assert_refused(moment, "another history");
    }
}

#[test]
fn a_later_digest_outweighs_that_of_a_wrong_leader() {
    let node = filled(Node::new(), b"1");
    let name = SegmentName {
        last: 6,
        after: 4,
        time_ns: Some(65),
    };
    let mut segment = node.repository().segment(name).unwrap();
    segment.digest = Some([1; 32]);
    node.repository().write(&name.path(), &segment).unwrap();
    assert_eq!(node.rebuild(Moment::Index(6), None).unwrap().proven_at, 7);
}

#[test]
fn a_cluster_on_older_disks_does_not_write_into_its_later_backups() {
    let (later, mut node) = (filled(Node::new(), b"1"), Node::new());
    copy_tree(&later.folder(), &node.folder());
    while node.index() < 9 {
        node.execute(put("other", b""));
        assert!(
            node.upload_log()
                .unwrap_err()
                .to_string()
                .contains("another history")
        );
    }
    // Nobody knows which of the two is the copy, so only an explicit index is restored.
    assert_eq!(files(&node.folder().join("forks")).len(), 1);
    copy_tree(&node.folder(), &later.folder());
    for moment in [Moment::Latest, Moment::Before(60)] {
        later.assert_refused(moment, "two histories");
    }
    assert!(
        later.problems().unwrap()[0]
            .to_string()
            .contains("two histories")
    );
    assert_eq!(later.restored_index(Moment::Index(7)), 7);
}

#[test]
fn an_older_head_hides_no_missing_segment() {
    let node = filled(Node::new(), b"1");
    let older = Node::new().begun().repository().head().unwrap();
    node.repository().write(HEAD, &older).unwrap();
    assert_eq!(node.restored_index(Moment::Latest), 7);
    fs::remove_file(&files(&node.folder().join("log"))[0]).unwrap();
    node.assert_refused(Moment::Latest, "(log index 2 to 4) is missing");
}

/// Overwrites the object with this `number` in `folder`, and keeps its size.
fn spoil(node: &Node, folder: &str, number: usize) {
    let mut paths = files(&node.folder().join(folder));
    paths.retain(|path| path.metadata().unwrap().len() > 0);
    let len = fs::read(&paths[number]).unwrap().len();
    fs::write(&paths[number], vec![0; len]).unwrap();
}

/// Returns the coverage after one step of `scrub`.
fn scrubbed(node: &Node, scrub: &mut Scrub) -> Coverage {
    let log = |range, _| Ok(node.entries(&range));
    scrub.step(&node.repository(), &log, &|| Ok(())).unwrap();
    Coverage::find(&node.repository(), node.index()).unwrap()
}

#[test]
fn the_leader_uploads_a_damaged_segment_again() {
    let node = filled(Node::new(), b"1");
    spoil(&node, "log", 0);
    spoil(&node, "log", 1);
    assert!(matches!(
        scrubbed(&node, &mut Scrub::default()),
        Coverage::Current { .. }
    ));
    assert_eq!(node.problems(), Ok(Vec::new()));
    assert_eq!(node.restored_index(Moment::Latest), 7);
}

#[test]
fn damage_that_the_log_cannot_repair_ends_the_coverage() {
    let (mut node, mut scrub) = (filled(Node::new(), b"1"), Scrub::default());
    node.log.clear();
    spoil(&node, "log", 2);
    node.assert_refused(Moment::Latest, "nearest earlier state is --at-index 6");
    assert_eq!(node.restored_index(Moment::Before(65)), 6);
    assert!(
        matches!(scrubbed(&node, &mut scrub), Coverage::Interrupted { end, .. } if end.index == 6)
    );
    // This file was intact in the first step, and is read again within a day of steps.
    spoil(&node, "state", 0);
    assert!((0..144).any(|_| scrubbed(&node, &mut scrub) == Coverage::Nothing));
    node.write_to(8);
    let full = node.upload_full().unwrap();
    assert_eq!(scrubbed(&node, &mut scrub), Coverage::Current { full });
}

#[test]
fn objects_that_an_interrupted_upload_has_left_damaged_are_bypassed() {
    let mut node = filled(Node::new(), b"1");
    let head = node.repository().head().unwrap();
    node.write_to(8);
    node.upload_log().unwrap();
    node.upload_full().unwrap();
    node.repository().write(HEAD, &head).unwrap();
    spoil(&node, "log", 3);
    spoil(&node, "full", 1);
    node.assert_refused(Moment::Latest, "is damaged");
    node.write_to(9);
    node.upload_log().unwrap();
    assert_eq!(node.restored_index(Moment::Latest), 9);
}
