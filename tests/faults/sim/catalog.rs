//! The names of the scenarios.

use crate::{Play, connections, distance, elections, scenario, snapshots, succession};

/// Every scenario: its name, its steps and its function.
pub(super) const ALL: &[(&str, &str, Play)] = &[
    (
        "bridge-restart",
        "a voter is cut off and wants to lead; then the leader is cut off and the voter that prevented the election restarts",
        scenario::bridge_restart,
    ),
    (
        "late-answers",
        "the same without the restart, with clocks that drift apart and late answers to the leader",
        scenario::late_answers,
    ),
    (
        "deaf-transfer",
        "the leader hands over and no longer hears the others",
        scenario::deaf_transfer,
    ),
    (
        "clocks-in-turn",
        "clocks of a minority are a day ahead, their nodes stop or are cut off, then other clocks are wrong by the same amount; \
         a write is sent again",
        scenario::clocks_in_turn,
    ),
    (
        "dead-leader",
        "the voter with the longest log replaces a dead leader in one term, before any election timeout",
        elections::dead_leader,
    ),
    (
        "rejecting-leader",
        "a leader behind a firewall is replaced early, but only after its lease",
        elections::rejecting_leader,
    ),
    (
        "rejected-voter",
        "a voter that the leader rejects does not disturb it",
        elections::rejected_voter,
    ),
    (
        "silent-leader",
        "a leader that is only silent gets the whole election timeout",
        elections::silent_leader,
    ),
    (
        "deaf-leader",
        "a leader that hears nobody stops renewing its lease, although it has spare connections",
        elections::deaf_leader,
    ),
    (
        "restarted-voter",
        "a restarted voter neither votes nor stands before its vote gate opens",
        elections::restarted_voter,
    ),
    (
        "shorter-lease",
        "the voters restart with a shorter lease, and keep their earlier promises",
        elections::shorter_lease,
    ),
    (
        "lossy-leader",
        "the leader loses large packets, and lets the others elect",
        succession::lossy_leader,
    ),
    (
        "no-better-voter",
        "the same while a follower is dead: the leader stays, and says why it commits nothing",
        succession::no_better_voter,
    ),
    (
        "lossy-follower",
        "a follower loses large packets: it is named, and does not take over",
        succession::lossy_follower,
    ),
    (
        "idle-hung-disk",
        "an idle leader finds that its disk hangs, and hands over",
        succession::idle_hung_disk,
    ),
    (
        "hung-successor",
        "the state of a new leader hangs, and it hands over sooner than an older one would",
        succession::hung_successor,
    ),
    (
        "slow-disks",
        "all disks are slow, and then hang: the leader stays, and a load balancer keeps its nodes",
        succession::slow_disks,
    ),
    (
        "closed-ports",
        "all client ports are closed, and the leader hands over to the first voter that opens its own",
        succession::closed_ports,
    ),
    (
        "failed-trial",
        "the leader dies while the client port of a follower closes, and the other follower wins",
        succession::failed_trial,
    ),
    (
        "preferred-voter",
        "the preferred voter leads, unless an operator has chosen another",
        succession::preferred_voter,
    ),
    (
        "resting-voter",
        "a voter that has failed as the leader stands if no other one can win",
        succession::resting_voter,
    ),
    (
        "every-leader-fails",
        "the disk of each leader becomes slow, and each waits longer before it hands over",
        succession::every_leader_fails,
    ),
    (
        "idle-and-distant",
        "an idle leader keeps its lease with a round trip of half that lease",
        distance::idle_and_distant,
    ),
    (
        "distant-transfer",
        "with that round trip, the leadership is transferred while clients write",
        distance::distant_transfer,
    ),
    (
        "distant-closed-port",
        "with that round trip, a leader whose client port is closed finds a successor",
        distance::distant_closed_port,
    ),
    (
        "distant-old-leader",
        "a leader that serves lease reads with a round trip of 100 or 300 ms is cut off and replaced",
        distance::distant_old_leader,
    ),
    (
        "slow-handshakes",
        "a dead leader is replaced without a new connection",
        distance::slow_handshakes,
    ),
    (
        "unreadable-snapshot",
        "the majority needs a voter that needs a snapshot, and that of the leader is damaged",
        snapshots::unreadable_snapshot,
    ),
    (
        "dead-connections",
        "after earlier timeouts, a firewall forgets some or all connections, and a node may die at the same time",
        connections::dead_connections,
    ),
];
