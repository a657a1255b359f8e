use super::*;
use crate::core::{Member, MemberState, MemberStatus, Traffic};

/// Returns the status of a node with this role. The node knows a leader, and had contact with it one second ago.
fn status(role: Role) -> Status {
    Status {
        node: 1,
        cluster_id: None,
        epoch: 1,
        role,
        leader: Some((1, Member::default())),
        term: 1,
        last_log_index: None,
        committed_index: None,
        applied_index: None,
        purged_index: None,
        quorum_ack_age: Some(Duration::from_secs(9)),
        leading: None,
        last_contact: Some(Duration::from_secs(1)),
        recovered: true,
        members: Vec::new(),
        clock_disputes: 0,
        receiving: None,
        changing: false,
        next_id: 4,
        writes_refused: None,
        upgrade: None,
        removed: None,
        fault: None,
    }
}

#[test]
fn a_leader_is_missing_if_it_is_silent_or_alone() {
    let missing = |status: &Status, millis| status.leader_missing(Duration::from_millis(millis));
    let follower = status(Role::Follower);
    assert!(
        missing(&status(Role::Leader), 5000)
            .unwrap()
            .contains("quorum")
    );
    let elected = Status {
        quorum_ack_age: None,
        leading: Some(Duration::from_secs(1)),
        ..status(Role::Leader)
    };
    assert_eq!(missing(&elected, 5000), None);
    assert!(missing(&elected, 500).unwrap().contains("its election"));
    assert_eq!(missing(&follower, 5000), None);
    assert!(missing(&follower, 500).unwrap().contains("1000 ms"));
    let unheard = Status {
        last_contact: None,
        ..status(Role::Follower)
    };
    let why = missing(&unheard, 5000).unwrap();
    assert!(why.contains("no contact with the leader"), "{why}");
    let unknown = Status {
        leader: None,
        ..follower
    };
    assert_eq!(missing(&unknown, 5000).unwrap(), "unknown");
}

fn page(status: &Status) -> String {
    page_with(status, [])
}

fn page_with(status: &Status, states: impl IntoIterator<Item = (u64, MemberState)>) -> String {
    let health = Health {
        states: states.into_iter().collect(),
        ..Health::default()
    };
    let mut page = Metrics::default();
    let silence_max = Duration::from_secs(4);
    of_node(&mut page, status, silence_max);
    let log_bytes_after = |index: Option<u64>| 9000 - 10 * index.unwrap_or(0);
    of_replication(&mut page, status, &health, log_bytes_after);
    page.text()
}

fn member(id: u64) -> MemberStatus {
    MemberStatus {
        id,
        member: Member::default(),
        voter: true,
        matched: None,
        last_ack: None,
        snapshot: None,
        applied: None,
        staleness: None,
        round_trip: None,
    }
}

#[test]
fn a_peer_that_was_away_before_this_node_led_is_seen() {
    let mut seen = status(Role::Leader);
    seen.last_log_index = Some(700);
    seen.leading = Some(Duration::from_secs(90));
    seen.members = vec![member(1), member(2)];
    let page = page_with(&seen, [(2, MemberState::Unreachable)]);
    for series in [
        "quorate_replication_last_ack_age_seconds{peer=\"2\"} 90",
        "quorate_replication_lag_entries{peer=\"2\"} 700",
        "quorate_replication_lag_bytes{peer=\"2\"} 9000",
        "quorate_replication_state{peer=\"2\",state=\"unreachable\"} 1",
    ] {
        assert!(page.lines().any(|line| line == series), "{page}");
    }
    assert!(!page.contains("peer=\"1\""), "of itself it says nothing");
}

#[test]
fn a_leader_says_what_each_peer_does_that_it_knows_of() {
    let mut seen = status(Role::Leader);
    seen.leading = Some(Duration::from_secs(1));
    let answers = |id| MemberStatus {
        matched: Some(600),
        last_ack: Some(Duration::from_secs(1)),
        ..member(id)
    };
    seen.members = vec![member(1), answers(2), answers(3)];
    let full = MemberState::Impaired(Cause::DiskFull);
    let page = page_with(&seen, [(2, MemberState::Replicating), (3, full)]);
    for series in [
        "quorate_replication_lag_bytes{peer=\"2\"} 3000",
        "quorate_replication_state{peer=\"2\",state=\"replicating\"} 1",
        "quorate_replication_state{peer=\"2\",state=\"unreachable\"} 0",
        "quorate_replication_state{peer=\"3\",state=\"disk_full\"} 1",
        "quorate_replication_state{peer=\"3\",state=\"replicating\"} 0",
    ] {
        assert!(page.lines().any(|line| line == series), "{series}\n{page}");
    }
}

#[test]
fn what_went_between_nodes_is_told_of_members_only() {
    let mut seen = status(Role::Follower);
    seen.members = vec![member(1), member(2), member(3)];
    let traffic = Traffic::default();
    for (peer, heartbeats) in [(2, 5), (3, 0), (4, 5)] {
        let line = traffic.with(peer);
        line.sent(70);
        for _ in 0..heartbeats {
            line.answered(Duration::from_millis(1));
        }
    }
    let mut page = Metrics::default();
    traffic.show(&mut page, &seen.members);
    let page = page.text();
    for series in [
        "quorate_peer_rtt_seconds_count{peer=\"2\"} 5",
        "quorate_peer_bytes_total{peer=\"2\",direction=\"out\"} 70",
        "quorate_peer_bytes_total{peer=\"3\",direction=\"in\"} 0",
    ] {
        assert!(page.lines().any(|line| line == series), "{series}\n{page}");
    }
    let never_asked = "quorate_peer_rtt_seconds_count{peer=\"3\"}";
    assert!(!page.contains(never_asked), "{page}");
    assert!(!page.contains("peer=\"4\""), "it is no member: {page}");
}

#[test]
fn a_leader_that_is_known_and_not_heard_of_is_none() {
    let mut seen = status(Role::Follower);
    assert!(page(&seen).contains("\nquorate_raft_has_leader 1\n"));
    for contact in [None, Some(Duration::from_secs(5))] {
        seen.last_contact = contact;
        assert!(page(&seen).contains("\nquorate_raft_has_leader 0\n"));
    }
    // This node leads, but no majority has answered for nine seconds.
    let alone = status(Role::Leader);
    assert!(page(&alone).contains("\nquorate_raft_has_leader 0\n"));
}

#[test]
fn an_alarm_is_on_off_or_not_known() {
    let shown = |alarms: &Alarms| {
        let mut page = Metrics::default();
        alarms.show(&mut page);
        let page = page.text();
        let series = page
            .lines()
            .filter_map(|line| line.strip_prefix("quorate_alarms{kind="));
        series.map(str::to_owned).collect::<Vec<_>>()
    };
    let mut alarms = Alarms {
        no_leader: false,
        no_progress: false,
        zone_critical: None,
        settings_differ: None,
        disk: DiskLevel::Enough,
        state_disputed: None,
        state_damaged: None,
        certificate_left: None,
        ledger_imbalance: false,
    };
    let quiet = [
        "\"no_leader\"} 0",
        "\"no_progress\"} 0",
        "\"disk_low\"} 0",
        "\"disk_full\"} 0",
        "\"ledger_imbalance\"} 0",
    ];
    assert_eq!(shown(&alarms), quiet);
    alarms.disk = DiskLevel::Full;
    alarms.state_disputed = Some(true);
    alarms.state_damaged = Some(true);
    alarms.ledger_imbalance = true;
    let loud = [
        "\"no_leader\"} 0",
        "\"no_progress\"} 0",
        "\"disk_low\"} 0",
        "\"disk_full\"} 1",
        "\"state_disputed\"} 1",
        "\"state_damaged\"} 1",
        "\"ledger_imbalance\"} 1",
    ];
    assert_eq!(shown(&alarms), loud);
    for (days, expires) in [(15, "0"), (13, "1")] {
        alarms.certificate_left = Some(Duration::from_secs(days * 24 * 3600));
        let line = format!("\"certificate_expires\"}} {expires}");
        assert!(shown(&alarms).contains(&line), "{days}");
    }
}
