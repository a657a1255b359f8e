use super::*;

const HEALTHY: &str = "replicating";

/// Returns the view of a leader that gives the third of its three voters this `state`.
fn view(state: &str) -> View {
    let member = |id: u64| {
        json!({ "id": id, "role": "voter", "client_url": "http://x:1", "matched_index": "7",
                    "peer_addr": "x:2", "lag_entries": "0", "last_ack_ms": 10 })
    };
    let healthy: &[u64] = if state == HEALTHY {
        &[1, 2, 3]
    } else {
        &[1, 2]
    };
    let json = json!({
        "cluster_id": "c", "node": 1, "role": "leader", "term": "3", "quorum": 2, "silence_max_ms": 1200, "version": "1.0.0",
        "leader": { "id": 1, "client_url": "http://x:1" }, "quorum_ack_ms": 3, "fault": null, "recovered": true, "changing": false,
        "members": [member(1), member(2), member(3)], "warnings": [], "problems": [], "placements": [], "index": "7",
        "states": [{ "node": 1, "state": "leader" }, { "node": 2, "state": HEALTHY }, { "node": 3, "state": state }],
        "tolerance": { "spare_voters": healthy.len() - 2, "healthy": healthy, "catching_up": [] },
    });
    View::new(json, "x:1".to_owned()).unwrap()
}

#[test]
fn a_member_that_answers_without_progress_degrades_a_cluster_and_is_named() {
    let with = |cause: &str, stops_writes| {
        let mut view = view(if stops_writes { cause } else { HEALTHY });
        view.cluster.problems.push(NodeProblem {
            node: 3,
            cause: cause.to_owned(),
            detail: "node 3 is ill".to_owned(),
            stops_writes,
        });
        view
    };
    let hung = with("disk_hangs", true);
    assert_eq!(hung.problems(), ["node 3 is ill"]);
    let shown = hung.render();
    assert!(
        shown.contains("can lose 0 more of 3") && shown.contains("disk_hangs"),
        "{shown}"
    );
    let low = with("disk_low", false);
    assert!(low.problems().is_empty());
    assert_eq!(low.warnings(), ["node 3 is ill"]);
}

#[test]
fn a_learner_that_catches_up_does_not_degrade_a_cluster() {
    let mut view = view("catching_up");
    view.cluster.members[2].role = "learner".to_owned();
    assert!(view.problems().is_empty());
}

#[test]
fn the_word_of_the_leader_is_shown_and_decides() {
    for (word, problem) in [
        (HEALTHY, None),
        ("unreachable", Some("n3 is unreachable")),
        ("catching_up", Some("n3 is catching up")),
        ("too_slow", Some("n3 has a disk that is too slow")),
        ("overheats", Some("n3 has the state overheats")),
    ] {
        let view = view(word);
        assert_eq!(view.state(&view.members()[2]), word);
        assert_eq!(view.problems(), Vec::from_iter(problem));
        let spare = format!("can lose {} more of 3", u8::from(problem.is_none()));
        assert!(view.render().contains(&spare), "{}", view.render());
    }
}

#[test]
fn a_leader_that_only_refuses_this_command_is_not_called_missing() {
    let mut view = view(HEALTHY);
    (view.cluster.node, view.cluster.role) = (2, NodeRole::Follower);
    view.cluster.last_contact_ms = Some(20);
    let named = "the leader n1 does not answer this command, although n2 hears it";
    assert_eq!(view.problems(), [named]);
}

#[test]
fn a_problem_that_two_nodes_report_is_named_once() {
    let clock = |detail: &str| NodeProblem {
        node: 3,
        cause: "wrong_clock".to_owned(),
        detail: detail.to_owned(),
        stops_writes: false,
    };
    let mut view = view(HEALTHY);
    view.cluster.problems.push(clock("8s ahead"));
    let report = Report {
        problems: vec![clock("7s ahead")],
        ..Report::default()
    };
    view.answers.insert(3, Ok(report));
    assert_eq!(view.warnings(), ["8s ahead"]);
}

#[test]
fn a_missing_replica_is_shown_and_does_not_degrade_a_cluster() {
    let mut view = view("unreachable");
    view.cluster.members[2].role = "replica".to_owned();
    view.ages.insert(2, 41);
    assert!(view.problems().is_empty());
    let shown = view.render();
    assert!(shown.contains("replica") && shown.contains("unreachable"));
    assert!(shown.contains("41ms") && shown.contains("can lose 0 more of 2"));
}

#[test]
fn a_cluster_that_takes_no_writes_is_degraded() {
    let mut view = view(HEALTHY);
    view.cluster.writes_refused = Some("the disk of node 1 is full".into());
    assert_eq!(
        view.problems(),
        ["writes are refused: the disk of node 1 is full"]
    );
    view.cluster.writes_refused = None;
    assert!(view.problems().is_empty());
}

#[test]
fn a_view_without_a_leader_is_degraded() {
    let mut follower = view(HEALTHY);
    follower.cluster.role = NodeRole::Follower;
    assert_eq!(follower.problems(), ["no leader answers"]);
    let mut empty = follower;
    empty.cluster.members.clear();
    assert_eq!(empty.problems().len(), 1);
}

#[test]
fn a_member_without_contact_is_shown_with_the_reason() {
    let mut view = view("unreachable");
    let gone = SendError::NotSent("connection refused".to_owned());
    view.answers = [(2, Ok(Report::default())), (3, Err(gone))].into();
    assert_eq!(view.problems(), ["n3 is unreachable: connection refused"]);
    view.answers.insert(3, Ok(Report::default()));
    assert!(view.problems()[0].contains("for the leader"), "{view:?}");
    view.cluster.role = NodeRole::Follower;
    let shown = view.render();
    assert!(
        shown.contains("answers") && !shown.contains("unreachable"),
        "{shown}"
    );
}

#[test]
fn only_a_fresh_message_proves_that_there_is_a_leader() {
    let mut follower = view(HEALTHY);
    assert!(follower.has_leader());
    follower.cluster.role = NodeRole::Follower;
    follower.cluster.last_contact_ms = Some(250);
    assert!(follower.has_leader());
    follower.cluster.last_contact_ms = Some(301);
    assert!(!follower.has_leader());
}

#[test]
fn a_dead_leader_is_the_only_change_to_the_json_of_a_node() {
    let mut follower = view("unreachable");
    follower.cluster.role = NodeRole::Follower;
    follower.json["of_a_later_version"] = 1.into();
    let mut expected = follower.json.clone();
    expected["leader"] = Value::Null;
    follower.forget_dead_leader();
    assert_eq!(follower.json, expected);
    assert!(follower.render().contains("leader none"));
}

#[test]
fn each_member_is_shown_with_the_build_that_it_reports_itself() {
    let mut view = view(HEALTHY);
    let of_node = |node| cluster::View {
        node,
        ..view.cluster.clone()
    };
    let (second, other) = (of_node(2), of_node(7));
    let second = view.report_of(&view.members()[1], second);
    let other = view.report_of(&view.members()[2], other);
    view.answers = [(2, Ok(second)), (3, Ok(other))].into();
    view.cluster.version = "1.1.0".to_owned();
    view.cluster.commit = Some("0123456789abcdef".to_owned());

    let table = view.render();
    let ends = table.lines().skip(2).map(|row| {
        let cells: Vec<&str> = row.split_whitespace().collect();
        cells[cells.len() - 2..].join(" ")
    });
    let ends: Vec<String> = ends.collect();
    assert_eq!(ends, ["1.1.0 0123456789", "1.0.0 unknown", "- -"]);
    let json = view.json_with_builds();
    let rows = json["members"].as_array().unwrap().iter();
    let builds: Vec<Value> = rows
        .map(|row| json!([row["version"], row["commit"]]))
        .collect();
    assert_eq!(
        json!(builds),
        json!([["1.1.0", "0123456789abcdef"], ["1.0.0", null], [null, null]])
    );
}
