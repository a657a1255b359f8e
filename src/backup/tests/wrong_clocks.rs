//! A restore promises no time that wrong clocks have made meaningless.

use super::*;

const SECOND: u64 = 1_000_000_000;

/// Returns a node with one upload for each group of `stamps`, which are in seconds.
fn stamped(uploads: &[&[u64]]) -> Node {
    let mut node = Node::new().begun();
    for stamps in uploads {
        for stamp in *stamps {
            node.append(entry::assemble(&[put("key", b"")], stamp * SECOND));
        }
        let uploaded = Uploaded::find(&node.repository(), None).unwrap();
        node.extend(uploaded, stamps.last().map(|stamp| (stamp + 1) * SECOND))
            .unwrap();
    }
    node
}

#[test]
fn times_from_a_jump_to_the_end_of_the_standstill_are_refused() {
    let apart: &[&[u64]] = &[
        &[100],
        &[110],
        &[7320],
        &[7330],
        &[140],
        &[150],
        &[8000],
        &[8010],
    ];
    let together: &[&[u64]] = &[&[100], &[110], &[7320, 7330, 140], &[150, 8000], &[8010]];
    for node in [apart, together].map(stamped) {
        for time in [125, 145, 7325] {
            node.assert_refused(Moment::Before(time * SECOND), "went back");
        }
        assert_eq!(node.restored_index(Moment::Before(105 * SECOND)), 2);
        assert_eq!(node.restored_index(Moment::Before(8005 * SECOND)), 8);
        assert_eq!(node.restored_index(Moment::Index(6)), 6);
    }
}

#[test]
fn an_idle_time_and_the_clock_of_another_leader_are_no_jump() {
    let node = stamped(&[&[100], &[7320], &[7318], &[7330]]);
    assert_eq!(node.restored_index(Moment::Before(125 * SECOND)), 2);
}

#[test]
fn a_moment_among_writes_without_a_stamp_is_not_promised() {
    let node = stamped(&[&[100], &[0, 0, 200]]);
    let rebuilt = node.rebuild(Moment::Before(150 * SECOND), None).unwrap();
    assert_eq!(rebuilt.point.time_ns / SECOND, 100);
}

#[test]
fn the_last_upload_of_a_follower_keeps_the_end_of_the_backups() {
    let mut node = stamped(&[&[100]]);
    let find = |node: &Node| Uploaded::find(&node.repository(), None).unwrap();
    node.extend(find(&node), Some(900 * SECOND)).unwrap();
    node.append(entry::assemble(&[], 0));
    node.extend(find(&node), None).unwrap();
    assert_eq!(node.restored_index(Moment::Before(900 * SECOND)), 3);
}
