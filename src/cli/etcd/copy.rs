//! Copies the keys, follows their changes, and compares both sides at the end.
//!
//! A watch begins before the first page is read. Pages and events are written in turns, so a page is
//! never older than an event before it. An event can be older than a page, but the watch then also
//! has the later events of its key. Both sides are therefore equal when the watch has caught up.

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_etcd::client::{Changes, EtcdClient, Watcher};
use quorate_machine::text::Text;
use serde::Serialize;
use tokio::time::sleep;

use super::differences::{KeyDifference, KeyPass};
use super::error::{CopyError, Findings, key_name};
use super::leases::LeaseMirror;
use super::progress::{REPORT_INTERVAL, Schedule};
use super::writer::{KeyWriter, Marker};
use crate::cli::output::{Failure, Result, at, note};

/// Time between two looks at something that no event announces.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time between two lists of the leases of the source.
const LEASE_INTERVAL: Duration = Duration::from_secs(1);
/// Longest wait for the events of a revision. Some revisions of Quorate have none.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The conditions for the end of a copy.
#[derive(Clone, Copy, Debug)]
pub struct Switch<'a> {
    /// The file whose existence tells that the clients of the source have stopped.
    pub file: Option<&'a Path>,
    /// Minimum time without a write to the source.
    pub settle: Duration,
}

/// The output of the command.
#[derive(Debug, Serialize)]
pub struct CopyReport {
    pub keys: Text<usize>,
    pub bytes: Text<usize>,
    pub leases: Text<usize>,
    pub source_revision: Text<i64>,
    pub target_revision: Text<i64>,
}

/// Makes `target` equal to `source`. The target has `marker` until this has succeeded.
pub async fn copy_store(
    source: &EtcdClient,
    target: &EtcdClient,
    marker: Marker,
    switch: Switch<'_>,
) -> Result<CopyReport> {
    let leases = LeaseMirror::new(source, target);
    let mut copier = Copier {
        source,
        target,
        base_revision: marker.base_revision,
        writer: KeyWriter::begin(target, marker).await?,
        watcher: Watcher::begin(source).await?,
        leases: &leases,
        lease_updates: Schedule::default(),
    };
    let mut report = tokio::select! {
        report = Box::pin(copier.run(switch)) => report?,
        error = leases.keep_alive() => return Err(error.into()),
    };
    report.target_revision = Text(copier.writer.finish().await?);
    Ok(report)
}

struct Copier<'a> {
    source: &'a EtcdClient,
    target: &'a EtcdClient,
    base_revision: i64,
    writer: KeyWriter<'a>,
    watcher: Watcher<'a>,
    leases: &'a LeaseMirror<'a>,
    lease_updates: Schedule,
}

impl Copier<'_> {
    async fn run(&mut self, switch: Switch<'_>) -> Result<CopyReport> {
        loop {
            match self.attempt(switch).await {
                Ok(report) => return Ok(report),
                Err(CopyError::Fatal(failure)) => return Err(failure),
                Err(CopyError::Stale(why)) => note(&format!("reading all keys again: {why}")),
            }
            sleep(POLL_INTERVAL).await;
            self.watcher = Watcher::begin(self.source).await?;
        }
    }

    async fn attempt(&mut self, switch: Switch<'_>) -> Result<CopyReport, CopyError> {
        self.leases.adopt().await?;
        self.copy_keys().await?;
        if let Some(file) = switch.file {
            self.follow(file).await?;
        }
        self.leases.update().await?;
        let revision = self.source.revision().await?;
        while let Some(changes) = self.changes_up_to(revision).await? {
            self.apply(changes).await?;
        }
        self.verify(switch.settle).await
    }

    async fn copy_keys(&mut self) -> Result<(), CopyError> {
        let mut pass = KeyPass::new("copying", self.source, self.target);
        while let Some(range) = pass.next_range().await? {
            let repair = |difference| match difference {
                KeyDifference::Missing(row) | KeyDifference::Changed(row) => {
                    (row.key.clone(), Some(row))
                }
                KeyDifference::Extra(row) => (row.key, None),
            };
            let repairs = range.differences.into_iter().map(repair);
            self.apply(repairs.collect()).await?;
            // Events that wait for the end of a long pass could be compacted.
            while self.watcher.revision() < range.revision {
                let changes = self.watcher.changes(Duration::ZERO).await?;
                if changes.is_empty() {
                    break;
                }
                self.apply(changes).await?;
            }
        }
        Ok(())
    }

    async fn follow(&mut self, file: &Path) -> Result<(), CopyError> {
        let mut reports = Schedule::default();
        while !file.try_exists().map_err(at(file))? {
            let changes = self.watcher.changes(POLL_INTERVAL).await?;
            self.apply(changes).await?;
            if reports.is_due(REPORT_INTERVAL) {
                let behind = self.source.revision().await? - self.watcher.revision();
                note(&format!(
                    "following: {behind} revisions behind. To switch, stop the clients and create {}",
                    file.display()
                ));
            }
        }
        Ok(())
    }

    /// Returns the next changes, unless the watch has reached `revision`.
    async fn changes_up_to(&mut self, revision: i64) -> Result<Option<Changes>, CopyError> {
        if self.watcher.revision() >= revision {
            return Ok(None);
        }
        let changes = self.watcher.changes(SILENCE_MAX).await?;
        if changes.is_empty() {
            let why = format!("the source has sent no event for revision {revision}");
            return Err(CopyError::Stale(why));
        }
        Ok(Some(changes))
    }

    /// Writes `changes` to the target, after their leases.
    async fn apply(&mut self, mut changes: Changes) -> Result<(), CopyError> {
        if self.lease_updates.is_due(LEASE_INTERVAL) {
            self.leases.update().await?;
        }
        let ids = changes.values().flatten().map(|row| row.lease);
        self.leases.copy(ids.collect()).await?;
        for (key, row) in &mut changes {
            // The lease has ended since the key was read, or the leader of etcd has not applied
            // its grant yet. The present state of the key tells which.
            while row
                .as_ref()
                .is_some_and(|row| row.lease != 0 && !self.leases.has(row.lease))
            {
                *row = self.source.get(key.clone()).await?;
                self.leases
                    .copy(row.iter().map(|row| row.lease).collect())
                    .await?;
            }
        }
        self.writer.write(changes).await
    }

    /// Reads both sides again. Fails if they differ, or if a client writes to one of them.
    async fn verify(&mut self, settle: Duration) -> Result<CopyReport, CopyError> {
        let (begun, target_revision) = (Instant::now(), self.target.revision().await?);
        let mut findings = Findings::default();
        let mut pass = KeyPass::new("comparing", self.source, self.target);
        while let Some(range) = pass.next_range().await? {
            for difference in range.differences {
                let (row, what) = match difference {
                    KeyDifference::Missing(row) => (row, "is missing in the target"),
                    KeyDifference::Changed(row) => (row, "has another value or lease"),
                    KeyDifference::Extra(row) => (row, "is only in the target"),
                };
                if !self.leases.has_ended(row.lease).await? {
                    findings.add(format!("{} {what}", key_name(&row.key)));
                }
            }
        }
        sleep(settle.saturating_sub(begun.elapsed())).await;
        self.leases.compare(&mut findings).await?;
        if self.target.revision().await? != target_revision {
            findings.add("the target has changed during the comparison".to_owned());
        }
        // Writes to the source would explain the differences, so they are reported first.
        let source_revision = self.check_source_is_quiet().await?;
        findings.verdict("the two sides differ")?;
        if source_revision >= self.base_revision {
            let why = "the source has reached the revisions of the copied keys";
            return Err(Failure::refused(why).into());
        }
        Ok(CopyReport {
            keys: Text(pass.keys),
            bytes: Text(pass.bytes),
            leases: Text(self.leases.count()),
            source_revision: Text(source_revision),
            target_revision: Text(target_revision),
        })
    }

    /// Fails if the source has changes that were not copied. Leases expire even without clients, so
    /// their ends are copied instead. Returns the revision of the source.
    async fn check_source_is_quiet(&mut self) -> Result<i64, CopyError> {
        let revision = self.source.revision().await?;
        self.leases.update().await?;
        while let Some(changes) = self.changes_up_to(revision).await? {
            // The changes can go beyond `revision`.
            self.leases.update().await?;
            for (key, row) in changes {
                let name = key_name(&key);
                if row.is_some() || self.target.get(key).await?.is_some() {
                    let why = format!("the source still changes ({name}): stop all its clients");
                    return Err(Failure::refused(why).into());
                }
            }
        }
        Ok(self.watcher.revision())
    }
}
