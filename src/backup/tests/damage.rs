//! A restore refuses wrong objects, and names them.

use super::*;
use crate::objects::SegmentName;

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
