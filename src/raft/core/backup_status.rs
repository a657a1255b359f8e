//! The status of continuous backups on one node, with its warning and its metrics.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_machine::BackupKeyId;
use quorate_storage::metrics::Metrics;
use quorate_storage::{nanos, now_ns};

/// Backups of this age need an operator. It is twice the longest interval of uploads.
const LATE: Duration = Duration::from_secs(120);
/// The clocks of two nodes can differ by this much, which is the default of `clock_tolerance`.
const SKEW_MAX: Duration = Duration::from_secs(5);

/// The status of a node that has a backup target.
pub type SharedBackupStatus = Arc<Mutex<Option<BackupStatus>>>;

/// The backups as this node last saw them in the target. Times are in nanoseconds since 1970.
#[derive(Clone, Debug, Default)]
pub struct BackupStatus {
    /// The directory or the bucket.
    pub target: String,
    /// Log index up to which the target needs no more entries.
    pub uploaded_index: u64,
    /// Log index of the last entry in the target. The node keeps this entry too, unless a wipe needs its removal.
    pub head_index: u64,
    /// The node keeps the later entries unless they exceed this size.
    pub backlog_bytes_max: u64,
    /// Log index of the newest state that can be restored.
    pub restorable_index: Option<u64>,
    /// Time up to which that state is complete.
    pub restorable_ns: Option<u64>,
    /// Time of the newest full backup.
    pub full_ns: Option<u64>,
    /// Its log index.
    pub full_index: Option<u64>,
    /// The key with which the backups are encrypted.
    pub key: Option<BackupKeyId>,
    /// Before this node belongs to a cluster: the clusters whose backups are in the target.
    pub earlier_clusters: Vec<String>,
    /// Why the last upload of the log has failed, or on a follower the last read.
    pub log_failure: Option<String>,
    /// Why the last full backup or clean-up has failed.
    pub full_failure: Option<String>,
    /// On a follower: why its last attempt to write to the target has failed.
    pub standby_failure: Option<String>,
    /// Number of gaps that this process has recorded.
    pub gaps: u64,
    /// On the leader: the period files that neither the target nor this node has.
    pub unsaved_periods: Vec<String>,
    /// On the leader of a cluster with erasures: no object has a value that was erased up to this log index.
    pub clean_index: Option<u64>,
    /// The time after which an erased value should have left the target.
    pub wipe_max: Duration,
}

impl BackupStatus {
    /// Returns the status of a node that lacks the target which its cluster has had.
    pub(crate) fn without_target() -> BackupStatus {
        let why = "this cluster has had backups, but this node has no backup_target. Set it, or run \
                   `quorate backup forget`";
        BackupStatus {
            log_failure: Some(why.to_owned()),
            ..BackupStatus::default()
        }
    }

    /// Returns the newest time that a restore accepts. While a wrong clock has left the backups in the
    /// future, there is none.
    pub fn restorable_time_ns(&self) -> Option<u64> {
        if self.lead().is_some() {
            return None;
        }
        self.restorable_ns
    }

    /// Returns how far the backups are in the future, unless the usual skew of clocks explains it.
    fn lead(&self) -> Option<Duration> {
        let lead_ns = self
            .restorable_ns
            .max(self.full_ns)?
            .checked_sub(now_ns())?;
        (lead_ns > nanos(SKEW_MAX)).then(|| Duration::from_nanos(lead_ns))
    }

    /// Returns the age of the newest state that can be restored.
    pub fn age(&self) -> Option<Duration> {
        self.restorable_ns.map(age_of)
    }

    fn failure(&self) -> Option<&String> {
        self.log_failure.as_ref().or(self.full_failure.as_ref())
    }

    /// Returns what an operator must know, unless the backups are current.
    pub fn warning(&self) -> Option<String> {
        if !self.earlier_clusters.is_empty() {
            return Some(format!(
                "{} has backups of cluster {}. A new cluster begins without their data; `quorate restore` brings it back",
                self.target,
                self.earlier_clusters.join(" and ")
            ));
        }
        if let (None, Some(lead)) = (self.failure(), self.lead()) {
            return Some(format!(
                "the backups are {} s ahead of this clock, so a restore needs a log index instead of a time",
                lead.as_secs()
            ));
        }
        if let (None, Some(why)) = (self.failure(), &self.standby_failure) {
            return Some(format!(
                "this node could not write backups as the leader: {why}"
            ));
        }
        match (self.failure(), self.age()) {
            (Some(why), _) => Some(format!("backups fail: {why}")),
            (None, None) => Some(format!("{} has no complete backup yet", self.target)),
            (None, Some(age)) if age > LATE => Some(format!("the newest backup is {} s old", age.as_secs())),
            (None, Some(_)) => self.unsaved_periods.last().map(|last| {
                format!(
                    "the backups and this node lack period files ({}, up to {last}): copy them from another node",
                    self.unsaved_periods.len()
                )
            }),
        }
    }

    pub(crate) fn show(&self, page: &mut Metrics) {
        page.value(
            "quorate_backup_age_seconds",
            "Age of the newest moment that can be restored. Absent while there is none.",
            self.age(),
        );
        page.value(
            "quorate_backup_full_age_seconds",
            "Age of the newest full backup.",
            self.full_ns.map(age_of),
        );
        page.value(
            "quorate_backup_failing",
            "1 if the last use of the backup target has failed, or if this voter has lost its target. Absent in a cluster without backups.",
            self.failure().is_some() || self.standby_failure.is_some(),
        );
        page.value(
            "quorate_backup_gaps_total",
            "Times that this node as the leader found log entries purged before their upload.",
            self.gaps,
        );
    }
}

/// A time in the future comes from wrong clocks, and must not let old backups look current.
fn age_of(time_ns: u64) -> Duration {
    Duration::from_nanos(now_ns().abs_diff(time_ns))
}
