//! Metrics of this node: consensus, the state, the disk and snapshots. All values are collected when a client requests the metrics.
//!
//! If this node does not know a value, the metric is absent instead of 0. For example, only the leader knows how much of the log the
//! other nodes have.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_machine::Fault;
use quorate_net::tls::names::RENEWAL;
use quorate_storage::metrics::Metrics;
use quorate_storage::state;
use quorate_storage::state::State;

use crate::core::log_output::LogOutput;
use crate::core::{
    Agreement, Cause, Consistency, DiskLevel, Health, Problem, Progress, Role, Status, Warning,
};
use crate::handle::RaftHandle;
use crate::health::fitness;
use crate::store::Snapshots;

impl<A> RaftHandle<State, A> {
    /// Returns the metrics of this node. A leader that has been silent for longer than `silence_max` counts as missing.
    /// `certificate_left` is the time until the certificate of this node expires. This reads files, so it must not run on an async
    /// thread.
    ///
    /// # Errors
    /// If the database cannot be queried.
    pub fn metrics(
        &self,
        silence_max: Duration,
        certificate_left: Option<Duration>,
    ) -> Result<Metrics, Fault> {
        let mut page = Metrics::default();
        let ((status, health), seen) = (self.status_and_health(), self.consistency());
        of_node(&mut page, &status, silence_max);
        let log_bytes_after = |index| self.log_bytes_after(index);
        of_replication(&mut page, &status, &health, log_bytes_after);
        let counters = &self.node.health.counters;
        counters.peers.show(&mut page, &status.members);
        counters.show(&mut page);
        self.of_log(&mut page);
        of_apply(&mut page, &self.node.state.stats());
        of_snapshots(&mut page, &self.node.snapshots);
        if let Some(backups) = self.backup_status() {
            backups.show(&mut page);
        }
        let unbalanced = self.of_state(&mut page)?;
        of_health(&mut page, &health, &status);
        let memory = self.node.health.condition.own_profile().memory;
        page.value(
            "quorate_memory_limit_bytes",
            "Memory limit of this node, from its cgroup or memory_max; absent if it has none.",
            memory.map(|memory| memory.limit_bytes),
        );
        let leads = status.role == Role::Leader;
        let alarms = Alarms {
            no_leader: status.leader_missing(silence_max).is_some(),
            no_progress: health.obstacle.is_some(),
            zone_critical: leads.then_some(!health.critical_zones.is_empty()),
            settings_differ: leads.then_some(!health.unequal_settings.is_empty()),
            disk: self.of_disk(&mut page),
            state_disputed: seen.at.map(|_| seen.disputed.is_some()),
            state_damaged: self.of_damage(&mut page, &seen),
            certificate_left,
            ledger_imbalance: unbalanced > 0,
        };
        alarms.show(&mut page);
        Ok(page)
    }

    fn of_log(&self, page: &mut Metrics) {
        let (log, queue) = (&self.node.log, &self.node.queue);
        let backlog = queue.backlog();
        page.value(
            "quorate_proposals_waiting",
            "Writes that wait to be proposed.",
            backlog.commands,
        );
        page.value(
            "quorate_proposals_waiting_bytes",
            "Bytes of the writes that wait to be proposed.",
            backlog.bytes,
        );
        page.value(
            "quorate_proposals_in_flight",
            "Writes without a result: waiting to be proposed, or proposed and not yet applied.",
            queue.pending(),
        );
        page.histogram(
            "quorate_log_fsync_seconds",
            "Time to write a group of entries to the log and sync it.",
            [],
            [([""; 0], log.writes())],
        );
        page.value(
            "quorate_log_bytes",
            "Size of the log on the disk.",
            log.disk_bytes(),
        );
        page.value(
            "quorate_log_unflushed_bytes",
            "Bytes passed to the log that are not yet on the disk.",
            log.unflushed_bytes(),
        );
        page.value(
            "quorate_log_oldest_unflushed_seconds",
            "Age of the oldest bytes that were passed to the log and are not yet on the disk.",
            log.oldest_unflushed(),
        );
    }

    /// Adds metrics of the content of the state. Returns the number of ledgers whose debits and credits differ.
    fn of_state(&self, page: &mut Metrics) -> Result<u64, Fault> {
        let state = &self.node.state;
        let tables = state.table_bytes()?.into_iter();
        page.series(
            "quorate_state_bytes",
            "Size of the state's files on the disk, by table.",
            ["table"],
            tables.map(|(table, bytes)| ([table], bytes)),
        );
        page.value(
            "quorate_idempotency_keys",
            "Stored idempotency keys, each with its answer.",
            state.replies_held()?,
        );
        page.value(
            "quorate_ledger_accounts",
            "Number of accounts.",
            state.account_count()?,
        );
        page.value(
            "quorate_id_filter_bytes",
            "Memory of the filter of transfer ids.",
            state.id_filter_bytes()?.unwrap_or(0),
        );
        page.value(
            "quorate_id_filter_max_bytes",
            "Size to which the filter of transfer ids can grow within id_filter_bytes.",
            state.id_filter_max_bytes(),
        );
        page.value(
            "quorate_id_filter_full",
            "1 if the filter of transfer ids has outgrown its limit, so that more and more new ids are looked up in the database.",
            u64::from(state.is_id_filter_full()?),
        );
        let view = state.view();
        page.value("quorate_keys", "Number of keys.", view.key_count()?);
        page.value(
            "quorate_leases",
            "Leases that clients were granted and that have not ended, without those from before cluster version 4.",
            view.lease_count()?,
        );
        let retention = view.retention()?;
        page.value(
            "quorate_history_closed_index",
            "Log index of the last entry that has left the journal.",
            retention.floor,
        );
        page.value(
            "quorate_history_backlog_bytes",
            "Bytes by which the journal exceeds its window.",
            retention.backlog_bytes(),
        );
        let unbalanced = state.unbalanced()?;
        page.value(
            "quorate_ledger_imbalance",
            "Ledgers whose debits and credits differ. A value above 0 means a fault.",
            unbalanced,
        );
        Ok(unbalanced)
    }

    /// Adds metrics of the free disk space, and returns its level.
    fn of_disk(&self, page: &mut Metrics) -> DiskLevel {
        let disk = self.node.health.space.get();
        page.value(
            "quorate_disk_free_bytes",
            "Bytes free for this node on the disk of its data directory.",
            disk.free,
        );
        page.value(
            "quorate_disk_size_bytes",
            "Size of the disk of the data directory.",
            disk.size,
        );
        page.series(
            "quorate_disk_room",
            "1 for the current level of free disk space: enough, low (only deletes are accepted) or full (no writes are accepted).",
            ["room"],
            DiskLevel::ALL.map(|room| ([room.name()], room == disk.room)),
        );
        disk.room
    }

    /// Adds metrics of the searches for damage, and of the comparison `seen` with the other nodes. Returns whether the data directory
    /// contains a damaged state, if that is known.
    fn of_damage(&self, page: &mut Metrics, seen: &Consistency) -> Option<bool> {
        self.node.scrubbed.show(page);
        let results = Agreement::ALL.map(|agreement| {
            let nodes = seen.nodes.values();
            let count = nodes.filter(|node| node.agreement == agreement).count();
            ([agreement.name()], count)
        });
        page.series(
            "quorate_consistency_nodes",
            "Members by the result of the last comparison of states. Any member that differs or is disputed means a fault.",
            ["agreement"],
            results,
        );
        let aside = State::aside(&self.node.dir.state_dir());
        let aside = aside.ok().map(|aside| aside.len());
        page.value(
            "quorate_state_set_aside",
            "Damaged states that were set aside at a start and are still in the data directory.",
            aside,
        );
        aside.map(|aside| aside > 0)
    }
}

/// The problems that need an operator. Other metrics contain the details. A problem is `None` if this node cannot know it.
struct Alarms {
    no_leader: bool,
    no_progress: bool,
    zone_critical: Option<bool>,
    settings_differ: Option<bool>,
    disk: DiskLevel,
    state_disputed: Option<bool>,
    state_damaged: Option<bool>,
    certificate_left: Option<Duration>,
    ledger_imbalance: bool,
}

impl Alarms {
    fn show(&self, page: &mut Metrics) {
        let alarms = [
            (["no_leader"], Some(self.no_leader)),
            (["no_progress"], Some(self.no_progress)),
            (["zone_critical"], self.zone_critical),
            (["settings_differ"], self.settings_differ),
            (["disk_low"], Some(self.disk == DiskLevel::Low)),
            (["disk_full"], Some(self.disk == DiskLevel::Full)),
            (["state_disputed"], self.state_disputed),
            (["state_damaged"], self.state_damaged),
            (
                ["certificate_expires"],
                self.certificate_left.map(|left| left < RENEWAL),
            ),
            (["ledger_imbalance"], Some(self.ledger_imbalance)),
        ];
        page.series(
            "quorate_alarms",
            "1 for each kind of problem that currently needs an operator, else 0.",
            ["kind"],
            alarms,
        );
    }
}

impl Status {
    /// Returns the reason if this node has no working leader. The leader that this node knows may have failed without a successor,
    /// because an election needs a majority. This function therefore also checks the time since the last contact, which must not be
    /// longer than `silence_max`.
    pub fn leader_missing(&self, silence_max: Duration) -> Option<String> {
        let (since, what) = match (&self.leader, self.role) {
            (None, _) => return Some("unknown".to_owned()),
            (Some(_), Role::Leader) => match self.quorum_ack_age {
                Some(age) => (Some(age), "the last acknowledgement by a quorum"),
                // The voters can fail between their vote and their first acknowledgement.
                None => (
                    self.leading,
                    "its election, without an acknowledgement by a quorum",
                ),
            },
            (Some(_), _) if self.last_contact.is_none() => {
                return Some("no contact with the leader since this node started".to_owned());
            }
            (Some(_), _) => (self.last_contact, "the last contact with the leader"),
        };
        let age = since.filter(|age| *age > silence_max)?;
        Some(format!("missing: {} ms since {what}", age.as_millis()))
    }
}

fn of_health(page: &mut Metrics, health: &Health, status: &Status) {
    let (node, leads) = (status.node, status.role == Role::Leader);
    let has = |cause: Cause| health.problems.contains(&Problem { node, cause });
    page.series(
        "quorate_problems",
        "1 for each cause that currently hinders this node in serving writes, else 0.",
        ["cause"],
        Cause::ALL.iter().map(|cause| ([cause.name()], has(*cause))),
    );
    page.value(
        "quorate_spare_voters",
        "On the leader: how many more voters can fail before writes stop.",
        leads.then(|| health.spare_voters.unwrap_or(0)),
    );
    let is_late =
        |warning: &Warning| matches!(warning, Warning::LateWipe(_) | Warning::LateBackupWipe(_));
    page.value(
        "quorate_wipe_late",
        "On the leader: 1 if erased values should have left a member or the backups by now, else 0.",
        leads.then(|| health.warnings.iter().any(is_late)),
    );
    let zones = health.profiles.values();
    let zones: BTreeSet<&String> = zones.filter_map(|of| of.zone.as_ref()).collect();
    let is_critical = |zone| health.critical_zones.contains(zone);
    page.series(
        "quorate_zone_critical",
        "For each zone that this node knows, 1 if it leads and the loss of that zone would stop writes.",
        ["zone"],
        zones.into_iter().map(|zone| ([zone], is_critical(zone))),
    );
    page.value(
        "quorate_log_lines_lost_total",
        "Lines that were not logged, because standard error did not accept them.",
        LogOutput::lost_lines(),
    );
}

fn of_node(page: &mut Metrics, status: &Status, silence_max: Duration) {
    page.series(
        "quorate_raft_role",
        "1 for the current role of this node, 0 for the others.",
        ["role"],
        Role::ALL.map(|role| ([role.name()], status.role == role)),
    );
    page.value(
        "quorate_raft_has_leader",
        "1 if this node is in contact with the leader, or is the leader and in contact with a majority.",
        status.leader_missing(silence_max).is_none(),
    );
    page.value(
        "quorate_raft_term",
        "Current term of this node.",
        status.term,
    );
    page.value(
        "quorate_raft_last_log_index",
        "Index of the last entry in the log.",
        status.last_log_index,
    );
    page.value(
        "quorate_raft_commit_index",
        "Index of the last entry known to be committed.",
        status.committed_index,
    );
    page.value(
        "quorate_raft_applied_index",
        "Index of the last applied entry.",
        status.applied_index,
    );
    page.value(
        "quorate_raft_purged_index",
        "Index of the last entry purged from the log. A node that lacks this entry receives a snapshot.",
        status.purged_index,
    );
    page.value(
        "quorate_raft_last_quorum_ack_age_seconds",
        "On the leader, time since a majority last acknowledged it.",
        status.quorum_ack_age,
    );
    page.value(
        "quorate_raft_last_contact_age_seconds",
        "Time since the last contact with the leader; 0 on the leader.",
        status.last_contact,
    );
    page.value(
        "quorate_clock_disputes_total",
        "Log entries that did not get this leader's time, because its clock differs from those of most voters.",
        status.clock_disputes,
    );
    let kinds = ["voter", "learner", "replica"].map(|kind| {
        let members = status.members.iter();
        (
            [kind],
            members.filter(|member| member.role() == kind).count(),
        )
    });
    page.series(
        "quorate_raft_members",
        "Members of the cluster, by kind.",
        ["kind"],
        kinds,
    );
}

/// Adds metrics of the other members, if this node is the leader. Only the leader knows the progress of the members.
/// `log_bytes_after` returns the size of all log entries after an index, in bytes.
///
/// If a peer has never answered this leader, its log is assumed to be empty, and the age of its last response is counted from the time
/// when this node became the leader. If these series were absent, the failure of such a peer would go unnoticed.
fn of_replication(
    page: &mut Metrics,
    status: &Status,
    health: &Health,
    log_bytes_after: impl Fn(Option<u64>) -> u64,
) {
    let leads = status.role == Role::Leader;
    let peers = || {
        let members = status.members.iter();
        members.filter(|member| leads && member.id != status.node)
    };
    let last = status.last_log_index.unwrap_or(0);
    page.series(
        "quorate_replication_lag_entries",
        "On the leader, log entries that a peer does not have.",
        ["peer"],
        peers().map(|peer| ([peer.id], last.saturating_sub(peer.matched.unwrap_or(0)))),
    );
    page.series(
        "quorate_replication_lag_bytes",
        "On the leader, bytes of the log that a peer does not have, without purged entries.",
        ["peer"],
        peers().map(|peer| ([peer.id], log_bytes_after(peer.matched))),
    );
    page.series(
        "quorate_replication_staleness_seconds",
        "On the leader, proven maximum age of a peer's data. Absent while nothing is proven.",
        ["peer"],
        peers().map(|peer| ([peer.id], peer.staleness)),
    );
    page.series(
        "quorate_replication_last_ack_age_seconds",
        "On the leader, time since a peer's last acknowledgement, or since the leader took over if there was none.",
        ["peer"],
        peers().map(|peer| ([peer.id], peer.last_ack.or(status.leading))),
    );
    let states = peers().flat_map(|peer| {
        let now = health.states.get(&peer.id).copied();
        fitness::all_states().map(move |state| {
            (
                [peer.id.to_string(), state.name().to_owned()],
                now.map(|now| now == state),
            )
        })
    });
    page.series(
        "quorate_replication_state",
        "On the leader, 1 for the current state of a peer, 0 for the others.",
        ["peer", "state"],
        states,
    );
}

fn of_apply(page: &mut Metrics, apply: &state::Stats) {
    page.value(
        "quorate_apply_entries_total",
        "Applied entries that have commands.",
        apply.entries,
    );
    let stages = [
        (["decide"], apply.decide),
        (["digest"], apply.digest),
        (["encode"], apply.encode),
        (["write"], apply.write),
        (["stall"], apply.stall),
    ];
    page.series(
        "quorate_apply_seconds_total",
        "Time spent on applying entries, by stage.",
        ["stage"],
        stages,
    );
    page.value(
        "quorate_seals_total",
        "Finished seals, which write recent transfers to sorted tables.",
        apply.index_flushes,
    );
    page.value(
        "quorate_seal_seconds_total",
        "Time spent on seals, in the background.",
        apply.index_flush,
    );
    page.value(
        "quorate_journal_bytes_total",
        "Bytes written to the journal.",
        apply.journal_bytes,
    );
    let posted = apply.transfers - apply.refused;
    page.series(
        "quorate_ledger_transfers_total",
        "Transfers written to the journal, by result. Only refusals because of balances or accounts are written.",
        ["result"],
        [(["posted"], posted), (["refused"], apply.refused)],
    );
}

fn of_snapshots(page: &mut Metrics, snapshots: &Snapshots) {
    snapshots.counters().show(page);
    page.value(
        "quorate_snapshot_index",
        "Index of the last log entry in the current snapshot.",
        snapshots.last().map(|last| last.index),
    );
    page.value(
        "quorate_snapshot_bytes",
        "Size of the files of the current snapshot. It shares most of them with the state.",
        snapshots.bytes(),
    );
    let transfers = snapshots.transfers();
    page.add([&transfers.bytes().sent, &transfers.bytes().received]);
    let (sending, receiving) = (transfers.sending(), transfers.receiving());
    let running = |bytes: fn(&Progress) -> u64| {
        let sending = sending.iter().map(|transfer| ("out", transfer));
        let receiving = receiving.iter().map(|transfer| ("in", transfer));
        let transfers = sending.chain(receiving);
        transfers.map(move |(direction, transfer)| {
            (
                [direction.to_owned(), transfer.peer.to_string()],
                bytes(transfer),
            )
        })
    };
    page.series(
        "quorate_snapshot_transfer_done_bytes",
        "Bytes that the receiver already has of a snapshot in transfer.",
        ["direction", "peer"],
        running(|transfer| transfer.done),
    );
    page.series(
        "quorate_snapshot_transfer_size_bytes",
        "Size of a snapshot in transfer.",
        ["direction", "peer"],
        running(|transfer| transfer.total),
    );
}

#[cfg(test)]
mod tests;
