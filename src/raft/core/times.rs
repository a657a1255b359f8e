//! All durations that depend on the leader lease, and the reason for each factor.
//!
//! The lease lasts `election_max`. During this time after a message from a leader, a node votes for no other node. The leader can
//! therefore answer reads without asking a majority. If a leader fails, a new one is elected once the lease and an election
//! timeout have passed. If the leader refuses connections, only the lease must pass.
//!
//! Only the lease decides whether a peer is too slow. No exchange with a peer is given up sooner, so the cluster works as long
//! as the responses of a majority arrive well within a lease.
//!
//! | time | length | use |
//! |---|---|---|
//! | [`lease`] | `election_max` | wait for a leader or a majority before a response |
//! | [`LEASE_READ_FRACTION`] | 0.6 leases, or of a voter's shorter promise | reads at level `lease` |
//! | [`vote_gate`] | 1.3 leases | refusal of votes after a restart |
//! | [`silence_max`] | 2 leases | a node counts as unreachable |
//! | [`forming_max`] | 10 leases and 1 s | the first election of a cluster |
//! | [`probe`] | 2 leases, and at least a [`stall`] | a node tests the client URL of another one |
//! | [`trial`] | a probe and 1 lease | a voter tests its connections to the others |
//! | [`quick_trial`] | 0.5 leases | a trial counts as overdue, but goes on |
//! | [`vacancy_max`] | 5 leases | requests wait for an election |
//! | [`abstention`] | 3 leases | a node with a problem lets the others stand first |
//! | [`resignation`] | 5 leases | a leader that cannot hand over lets the others elect |
//!
//! The times that judge progress are multiples of the shortest election timeout. By default, each of
//! them leaves enough time to replace the leader within 5 s.
//!
//! | time | timeouts | use |
//! |---|---|---|
//! | [`successor_disk`] | 0.3 | a disk is too slow for a transfer that is not necessary |
//! | [`successor_lag`] | 0.5 | a voter is too far behind to take over |
//! | [`backoff`] | 0.5, 1, 2, ... | a leader stays although it fails, because those before it have failed too |
//! | [`flush_hang`] | 2 | a disk counts as hanging |
//! | [`vote`] | 4 | a voter saves its vote and answers |
//! | [`probe_every`] | 4 | an idle node tests its disk |
//! | [`stall`] | 4 | commits, replication or forwarding count as stalled, and a member as catching up |
//! | [`apply_stall`] | 6 | the state counts as stalled; that of a new leader after half of this time |
//! | [`probation`] | 20 | a preferred voter must be healthy before it leads again |
//! | [`rest`] | 120 | a leader that has failed is the last choice |

use std::time::Duration;

use crate::core::Options;

/// Fraction of the leader lease during which the leader serves lease reads. This is safe even if the clocks of two nodes drift by
/// 20 % each, in opposite directions.
pub const LEASE_READ_FRACTION: f64 = 0.6;

/// Time after a restart during which a voter grants no vote, as a multiple of the duration of its promise to a leader. The wait
/// is necessary because a voter keeps its promise only in memory, and has forgotten it after the restart.
pub const VOTE_GATE_FACTOR: f64 = 1.3;

/// Number of elections that may fail while a cluster is being formed. Elections can fail then because the nodes start at
/// different times.
const FORMING_ELECTIONS: u32 = 10;

/// An entry can wait for this many writes of one disk: an earlier one, the sync mark, its own, and its repetition on a new stream.
/// Only a longer wait is not explained by that disk.
pub const WRITES_PER_ENTRY: u32 = 4;

/// With default settings, the longest [`backoff`] is three days.
const BACKOFF_DOUBLINGS_MAX: u32 = 20;

/// Minimum time limit for an attempt to connect, and for a call that is no heartbeat. No later request replaces such a call.
pub const CALL_LIMIT_MIN: Duration = Duration::from_secs(5);

/// Minimum time limit for each step of an exchange with a permanent replica. The cluster does not depend on replicas, so this
/// limit does not follow the election timeouts.
pub const REPLICA_LIMIT: Duration = Duration::from_secs(5);

/// Returns the time limit for an exchange between the leader and a member. `limit` is that for a voter.
pub fn for_member(limit: Duration, is_replica: bool) -> Duration {
    if is_replica {
        limit.max(REPLICA_LIMIT)
    } else {
        limit
    }
}

/// Returns the duration of the leader lease. During this time after the last message from a leader, a node votes for no other
/// node.
pub fn lease(options: &Options) -> Duration {
    options.election_max
}

/// Returns how long a voter grants no vote after the start of its process. Before a restart, the voter may have promised a leader
/// to vote for no other node, and it has forgotten that promise.
pub fn vote_gate(options: &Options) -> Duration {
    lease(options).mul_f64(VOTE_GATE_FACTOR)
}

/// Returns the time without contact after which a node counts as unreachable. One lease would be too short, because a normal
/// election takes longer than that.
pub fn silence_max(options: &Options) -> Duration {
    lease(options) * 2
}

/// Returns the time limit for the first election of a cluster, which includes the time to connect the nodes.
pub fn forming_max(options: &Options) -> Duration {
    lease(options) * FORMING_ELECTIONS + Duration::from_secs(1)
}

/// Returns the time after which an unfinished write to the log means that the disk hangs. A leader then looks for a voter
/// with a faster one.
pub fn flush_hang(options: &Options) -> Duration {
    options.election_min * 2
}

/// Returns the time between two tests of the disk. Without them, an idle node would not notice that its disk hangs.
pub fn probe_every(options: &Options) -> Duration {
    options.election_min * 4
}

/// Returns how long entries may wait for a commit or for a follower, and how long the leader may refuse forwarded requests. This
/// is longer than [`flush_hang`], so that a disk that hangs is named as the cause.
pub fn stall(options: &Options) -> Duration {
    options.election_min * 4
}

/// Returns how long committed entries may wait for the state. It is the longest of the limits, because a single entry can be much work.
pub fn apply_stall(options: &Options) -> Duration {
    options.election_min * 6
}

/// Returns how long a cluster must be without a leader before a node with a problem stands for election. A healthy voter stands
/// after at most two leases.
pub fn abstention(options: &Options) -> Duration {
    lease(options) * 3
}

/// Returns how long a leader is silent after it has resigned. The voter with the longest log may abstain at first.
pub fn resignation(options: &Options) -> Duration {
    abstention(options) + silence_max(options)
}

/// Returns the time limit of a request for a vote. The voter must write to its disk, which may be slow without hanging.
pub fn vote(options: &Options) -> Duration {
    flush_hang(options) * 2
}

/// Returns how long a node lets an election run before it begins another one, if its disk needs `disk_delay` for a write.
/// Candidate, voter and new leader write one after the other, and each may wait for an earlier write.
pub fn election(disk_delay: Duration) -> Duration {
    disk_delay * 6
}

/// Returns the time limit for a probe of a client URL. With TLS, a probe takes three round trips.
pub fn probe(options: &Options) -> Duration {
    stall(options).max(lease(options) * 2)
}

/// Returns the time limit of a [trial](crate::members::trial), in which each other voter gets a message and makes a [`probe`].
pub fn trial(options: &Options) -> Duration {
    probe(options) + lease(options)
}

/// Returns the time in which a trial ends on a fast network. A voter that has lost its leader then knows the result before the
/// lease ends.
pub fn quick_trial(options: &Options) -> Duration {
    lease(options) / 2
}

/// Returns how long after the last leader a request waits for the next one. The voters may abstain before they elect it.
pub fn vacancy_max(options: &Options) -> Duration {
    abstention(options) + silence_max(options)
}

/// Returns how far a voter may be behind to take over. The core gives it only `election_min` for the missing entries, and the old
/// leader serves nothing meanwhile.
pub fn successor_lag(options: &Options) -> Duration {
    options.election_min / 2
}

/// Returns how long the disk of a voter may need for a write, so that it certainly has the last entries of its leader in time.
pub fn successor_disk(options: &Options) -> Duration {
    options.election_min / 3
}

/// Returns how long a leader bears a problem if this many leaders in a row have made way before it. The time grows until it
/// suffices for any work that a change of the leader would interrupt.
pub fn backoff(options: &Options, failed_leaders: u32) -> Duration {
    match failed_leaders.checked_sub(1) {
        Some(doublings) => options.election_min / 2 * (1 << doublings.min(BACKOFF_DOUBLINGS_MAX)),
        None => Duration::ZERO,
    }
}

/// Returns how long a voter with a higher priority must be healthy before the leader hands over to it.
pub fn probation(options: &Options) -> Duration {
    options.election_min * 20
}

/// Returns how long a node leaves the leadership to others after it has failed as the leader.
pub fn rest(options: &Options) -> Duration {
    options.election_min * 120
}

/// Returns the time between two exchanges of health reports.
pub fn report_every(options: &Options) -> Duration {
    options.heartbeat * 5
}

/// Returns the time in which a member that is not down gives a sign of life. Until then, its leader keeps the log for it, and logs no
/// failure.
pub fn sign_of_life(options: &Options) -> Duration {
    lease(options).min(options.heartbeat * 10)
}

/// Returns the age at which a health report no longer counts.
pub fn report_age_max(options: &Options) -> Duration {
    report_every(options) + silence_max(options)
}

/// Returns the longest round trip between two voters with which the cluster is sure to work. A lease counts from the sending of a
/// request, and must last until the response to the next one arrives.
pub fn round_trip_max(options: &Options) -> Duration {
    lease(options) / 2
}
