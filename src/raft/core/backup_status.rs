//! The status of continuous backups on one node, with its warning and its metrics.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_storage::metrics::Metrics;
use quorate_storage::now_ns;

/// Backups of this age need an operator. It is twice the longest interval of uploads.
const LATE: Duration = Duration::from_secs(120);

/// The status of a node that has a backup target.
pub type SharedBackupStatus = Arc<Mutex<Option<BackupStatus>>>;

/// The backups as this node last saw them in the target. Times are in nanoseconds since 1970.
#[derive(Clone, Debug, Default)]
pub struct BackupStatus {
    /// The directory or the bucket.
    pub target: String,
    /// Log index up to which the target needs no more entries.
    pub uploaded_index: u64,
    /// The node keeps the later entries unless they exceed this size.
    pub backlog_bytes_max: u64,
    /// Log index of the newest state that can be restored.
    pub restorable_index: Option<u64>,
    /// Time up to which that state is complete.
    pub restorable_ns: Option<u64>,
    /// Time of the newest full backup.
    pub full_ns: Option<u64>,
    /// Why the last upload of the log has failed, or on a follower the last read.
    pub log_failure: Option<String>,
    /// Why the last full backup or clean-up has failed.
    pub full_failure: Option<String>,
    /// Number of gaps that this process has recorded.
    pub gaps: u64,
    /// On the leader: the period files that neither the target nor this node has.
    pub unsaved_periods: Vec<String>,
}

impl BackupStatus {
    /// Returns the age of the newest state that can be restored.
    pub fn age(&self) -> Option<Duration> {
        self.restorable_ns.map(age_of)
    }

    fn failure(&self) -> Option<&String> {
        self.log_failure.as_ref().or(self.full_failure.as_ref())
    }

    /// Returns what an operator must know, unless the backups are current.
    pub fn warning(&self) -> Option<String> {
        match (self.failure(), self.age()) {
            (Some(why), _) => Some(format!("backups fail: {why}")),
            (None, None) => Some(format!("{} has no complete backup yet", self.target)),
            (None, Some(age)) if age > LATE && self.restorable_ns > Some(now_ns()) => Some(format!(
                "log time is {} s ahead of this clock, so a restore needs a log index instead of a time",
                age.as_secs()
            )),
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
            "1 if the last use of the backup target has failed. Absent without a target.",
            self.failure().is_some(),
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
