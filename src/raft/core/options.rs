//! Settings of the consensus layer, and the configuration of openraft that follows from them.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy, StepDownPolicy};
use quorate_machine::entry;
use quorate_net::laboratory::Laboratory;
use quorate_storage::millis;

/// Maximum number of entries in one request to a peer. Their size in bytes is limited when they are read from the log
/// ([`crate::store::log_store::READ_BYTES_MAX`]).
const PAYLOAD_ENTRIES_MAX: u64 = 1024;
/// Maximum number of entries in one write to the log.
const APPEND_ENTRIES_MAX: u64 = 4096;
/// Maximum number of log entries that openraft purges at once.
const PURGE_BATCH: u64 = 4096;
/// Maximum number of commands that openraft queues for the state machine. For example, one such command applies a group of
/// entries. If this queue is full, the whole consensus core waits and sends no heartbeats. The limit is high, so that heartbeats
/// continue while a slow disk delays the state machine.
const APPLY_QUEUE_MAX: u64 = 65_536;

/// Settings of the consensus layer. The defaults are meant for nodes in one local network.
#[derive(Clone, Debug)]
pub struct Options {
    /// Interval between two heartbeats of a leader that has no writes to send.
    pub heartbeat: Duration,
    /// Minimum election timeout. If a node has no contact with a leader for the duration of the leader lease, it waits for a
    /// random time between `election_min` and `election_max`, and then stands for election.
    /// The node skips this wait if the leader refuses connections.
    pub election_min: Duration,
    /// Maximum election timeout. It is also the duration of the leader lease.
    pub election_max: Duration,
    /// A leader that has lost its quorum alternates between pausing its heartbeats and sending them. This setting is the duration
    /// of each phase.
    pub quorum_loss_probe: Duration,
    /// Maximum number of log entries in flight (proposed but not applied yet). The limit does not apply to full entries. Below
    /// the limit, an entry that is not full is proposed only if at least as many commands wait as are in flight. While answers take
    /// only milliseconds, at most two such entries are in flight.
    pub batch_in_flight: usize,
    /// Maximum number of commands in one entry.
    pub batch_commands_max: usize,
    /// Maximum total size of the commands in one entry, in bytes. A single large command may exceed it.
    pub batch_bytes_max: usize,
    /// Maximum number of commands that wait to be proposed or are in flight. Once this limit is reached, new writes are refused
    /// because of overload.
    pub queue_commands_max: usize,
    /// Maximum total size, in bytes, of the commands that wait to be proposed or are in flight.
    pub queue_bytes_max: usize,
    /// Maximum time that the oldest command may wait for its response. If it has waited longer, and the unanswered commands are
    /// larger than a few full log entries, new writes are refused because of overload. Large commands wait for their turn while the
    /// state would need more than a quarter of this time for the queue.
    pub queue_wait_max: Duration,
    /// Maximum number of bytes that may wait in the log to be written to the disk. Above this limit, no more entries are
    /// proposed.
    pub unflushed_bytes_max: u64,
    /// If a flush to the disk takes longer than this, the process aborts.
    pub flush_abort: Duration,
    /// Maximum difference at which two clocks still count as agreeing.
    pub clock_tolerance: Duration,
    /// Interval at which a leader checks whether something ends by itself, such as an idempotency key. Leases need a quarter of a
    /// second: see [`quorate_machine::timers`].
    pub tick: Duration,
    /// Minimum time for which entries that are too old for the journal are collected before the leader truncates it.
    pub truncation_every: Duration,
    /// Minimum time between two wipes, which remove erased values from the files of this node.
    pub wipe_every: Duration,
    /// Folders to which the operator has moved period files, separated by commas.
    pub history_dirs: Option<String>,
    /// Highest cluster version that this node announces to the cluster, and to which it raises the cluster as the leader.
    pub cluster_version: u8,
    /// Lowest cluster version at which this node accepts writes, unless `cluster_version` is lower.
    pub cluster_version_min: u8,
    /// Settings for snapshots and for purging the log.
    pub snapshots: SnapshotOptions,
    /// Thresholds of free disk space below which writes are refused.
    pub space: SpaceOptions,
    /// Settings for scrubbing, which regularly reads all files to find damage.
    pub scrub: ScrubOptions,
    /// Set if the connections to other nodes go through the laboratory of `quorate dev`.
    pub laboratory: Option<Laboratory>,
}

impl Options {
    /// Checks that the times do not contradict each other. The start of a node makes the same check.
    ///
    /// # Errors
    /// If some of the times contradict each other. The error message names these times.
    pub fn check(&self) -> anyhow::Result<()> {
        self.raft_config().map(drop)
    }

    /// Returns the lowest cluster version at which this node accepts writes. Each member must know it.
    pub(crate) fn lowest_version(&self) -> u8 {
        self.cluster_version_min.min(self.cluster_version)
    }

    /// Returns openraft's configuration for these options.
    ///
    /// # Errors
    /// If the times contradict each other. The error message names these times.
    pub(crate) fn raft_config(&self) -> anyhow::Result<Config> {
        let heartbeat = millis(self.heartbeat);
        let config = Config {
            cluster_name: "quorate".to_owned(),
            heartbeat_interval: heartbeat,
            // Openraft sends no heartbeat to a peer that has acknowledged another request sent within this time, because that
            // acknowledgement renews the lease as well.
            heartbeat_min_interval: Some(heartbeat / 2),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: millis(self.election_max),
            // Openraft's own mechanism is disabled. [`crate::health::contact`] replaces it.
            quorum_loss_probe_interval: None,
            enable_pre_vote: Some(true),
            // After a restart, a node must not stand for election at once ([`crate::health::vote_gate`]). Elections are enabled
            // later.
            enable_elect: false,
            // By default, a restarted leader stands for election at once, although its vote gate is closed.
            enable_leader_restore: Some(false),
            allow_log_reversion: None,
            // This crate itself decides when to make a snapshot, purge the log, or step down. Its decisions take into account the
            // size of the log in bytes and how much of the state is durable.
            snapshot_policy: SnapshotPolicy::Never,
            removed_leader_step_down: StepDownPolicy::Never,
            purge_batch_size: PURGE_BATCH,
            // This value prevents openraft from purging the log after each snapshot, based on the number of entries.
            max_in_snapshot_log_to_keep: u64::MAX,
            max_payload_entries: PAYLOAD_ENTRIES_MAX,
            max_append_entries: Some(APPEND_ENTRIES_MAX),
            state_machine_channel_size: Some(APPLY_QUEUE_MAX),
            ..Config::default()
        };
        Ok(config.validate()?)
    }
}

impl Default for Options {
    fn default() -> Options {
        Options {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(500),
            election_max: Duration::from_millis(700),
            quorum_loss_probe: Duration::from_millis(1400),
            batch_in_flight: 4,
            batch_commands_max: 8192,
            batch_bytes_max: 256 << 10,
            queue_commands_max: 16_384,
            queue_bytes_max: 64 << 20,
            queue_wait_max: Duration::from_secs(1),
            unflushed_bytes_max: 16 << 20,
            flush_abort: Duration::from_secs(10),
            clock_tolerance: Duration::from_secs(5),
            tick: Duration::from_millis(250),
            truncation_every: Duration::from_secs(3600),
            wipe_every: Duration::from_secs(24 * 3600),
            history_dirs: None,
            cluster_version: entry::CLUSTER_VERSION,
            cluster_version_min: entry::CLUSTER_VERSION_MIN,
            snapshots: SnapshotOptions::default(),
            space: SpaceOptions::default(),
            scrub: ScrubOptions::default(),
            laboratory: None,
        }
    }
}

/// Interval and rate of scrubbing, which reads all files again to find damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScrubOptions {
    /// Time between the starts of two rounds. If a round takes longer than that, the next one starts immediately after it.
    pub every: Duration,
    /// Maximum number of bytes read per second. If it is 0, there are no regular rounds. A round then starts only if a file that
    /// was sent to a peer turns out to be damaged.
    pub rate: u64,
}

impl Default for ScrubOptions {
    fn default() -> ScrubOptions {
        ScrubOptions {
            every: Duration::from_secs(24 * 3600),
            rate: 8 << 20,
        }
    }
}

/// Thresholds of free disk space. The value 0 disables a threshold. On a small disk, `low_bytes` is limited to 15 percent of the
/// disk's size, and `full_bytes` to 5 percent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceOptions {
    /// Number of free bytes below which writes that add data are refused.
    pub low_bytes: u64,
    /// Number of free bytes below which all client writes are refused, even deletes.
    pub full_bytes: u64,
}

impl Default for SpaceOptions {
    fn default() -> SpaceOptions {
        SpaceOptions {
            low_bytes: 2 << 30,
            full_bytes: 512 << 20,
        }
    }
}

/// Settings for making and sending snapshots, and for purging the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotOptions {
    /// The next snapshot is due once the log has grown by this number of bytes since the last snapshot.
    pub log_bytes: u64,
    /// Maximum time between two snapshots. Even if the log has grown by less than `log_bytes`, the next snapshot is due after
    /// this time, unless nothing was written.
    pub every: Duration,
    /// Number of bytes at the end of the log that are not purged unless the disk is nearly full. With this part of the log, a
    /// node that was away for a short time can catch up without a snapshot.
    pub log_keep_bytes: u64,
    /// Maximum number of bytes that one snapshot transfer sends per second; 0 for no limit.
    pub rate: u64,
    /// Time without progress after which a snapshot transfer is aborted. The next transfer reuses the data that has already
    /// arrived.
    pub stall: Duration,
}

impl Default for SnapshotOptions {
    fn default() -> SnapshotOptions {
        SnapshotOptions {
            log_bytes: 1 << 30,
            every: Duration::from_secs(3600),
            log_keep_bytes: 256 << 20,
            rate: 256 << 20,
            stall: Duration::from_secs(30),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Call;

    #[test]
    fn the_default_options_give_a_safe_config() {
        let config = Options::default().raft_config().unwrap();
        assert_eq!(config.enable_leader_restore, Some(false));
        assert_eq!(config.enable_pre_vote, Some(true));
        assert_eq!(config.allow_log_reversion, None);
        assert!(!config.enable_elect);
        assert_eq!(config.snapshot_policy, SnapshotPolicy::Never);
        assert_eq!(config.max_in_snapshot_log_to_keep, u64::MAX);
    }

    #[test]
    fn limits_for_connections_follow_the_election_times() {
        let far = Options {
            heartbeat: Duration::from_secs(4),
            election_min: Duration::from_secs(10),
            election_max: Duration::from_secs(20),
            quorum_loss_probe: Duration::from_secs(40),
            ..Options::default()
        };
        let limit = |call| crate::network::call_limit(&far, call);
        assert_eq!(limit(Call::Hello), far.election_max);
        assert_eq!(limit(Call::Fetch), far.snapshots.stall);
    }

    #[test]
    fn times_that_contradict_each_other_are_refused() {
        let options = Options {
            heartbeat: Duration::from_secs(2),
            ..Options::default()
        };
        assert!(options.raft_config().is_err());
    }
}
