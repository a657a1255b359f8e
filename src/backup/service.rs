//! The two threads that make the backups of a node: one for the log, and one for full backups, which
//! can take hours. No other part of the node ever waits for them.
//!
//! A follower reads the head. It thus knows the age of the backups, and which entries it must
//! keep in case it becomes the leader. Now and then, it also proves that it could write.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_raft::{BackupSource, BackupStatus};
use quorate_storage::nanos;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use crate::catalog::fork;
use crate::cleanup::{clean_index, clean_up};
use crate::dating::Dating;
use crate::error::{Error, Result};
use crate::full_upload::{Coverage, upload_full};
use crate::keys::Keys;
use crate::location::Location;
use crate::log_upload::{Present, Round, SEGMENT_BYTES, Uploaded, usable_head};
use crate::objects::{HEAD, Head, Point, periods_folder};
use crate::policy::KeyChoice;
use crate::repository::{Repository, clusters};
use crate::scrub::{Scrub, check_periods};
use crate::standby::Standby;
use crate::target::Target;

/// Interval at which the threads look for work.
const POLL: Duration = Duration::from_millis(100);
/// Interval at which the leader checks that no object of the newest restore has disappeared, and
/// reads some of them again.
const SURVEY_EVERY: Duration = Duration::from_secs(600);
/// Interval of clean-ups while the target refuses the log.
const RESCUE_EVERY: Duration = Duration::from_secs(30);
/// The pause after a failed full backup. It doubles with each further failure.
const PAUSE_FIRST: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// Time for which a full backup waits for a target that fails, before it begins again.
const PATIENCE: Duration = Duration::from_secs(600);
/// An idle cluster writes its head in one of so many rounds, because a bucket may keep each version.
const IDLE_ROUNDS: u32 = 20;
/// It writes no less often than this, or its backups would count as late.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// Time that a stopping node gives to its last upload.
const STOP_MAX: Duration = Duration::from_secs(5);

/// The settings of continuous backups.
#[derive(Clone, Debug)]
pub struct BackupOptions {
    /// Without a target, the node makes no backups by itself.
    pub target: Option<Location>,
    /// Without this file of keys, the backups are plain text.
    pub key_file: Option<PathBuf>,
    /// Time between two uploads of the log.
    pub log_every: Duration,
    /// Time between two full backups.
    pub full_every: Duration,
    /// Time for which each moment can be restored.
    pub keep: Duration,
    /// Maximum size of the log that a node keeps because the target lacks it.
    pub backlog_bytes_max: u64,
}

impl Default for BackupOptions {
    fn default() -> BackupOptions {
        BackupOptions {
            target: None,
            key_file: None,
            log_every: Duration::from_secs(3),
            full_every: Duration::from_hours(24),
            keep: Duration::from_hours(7 * 24),
            backlog_bytes_max: 4 << 30,
        }
    }
}

impl BackupOptions {
    /// Returns the time after which an erased value should have left the target. It waits for the next full backup, and the segment
    /// with it can reach beyond that one. Then the following backup must become old, or the last but one, and wait for a clean-up.
    /// One more interval is for the uploads.
    fn wipe_max(&self) -> Duration {
        self.keep.max(self.full_every) + self.full_every * 4
    }

    /// Returns the ids of the clusters that have backups in the target. It blocks the thread.
    ///
    /// # Errors
    /// If the target fails.
    pub fn clusters(&self) -> Result<Vec<String>> {
        match &self.target {
            Some(location) => clusters(&Target::open(location)?),
            None => Ok(Vec::new()),
        }
    }
}

/// The running threads. They end soon after this value is dropped.
pub struct Service {
    stop: DropGuard,
    threads: TaskTracker,
}

impl Service {
    /// Starts the backups of the node `source`, if `options` name a target.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn start(source: BackupSource, options: BackupOptions) -> Result<Option<Service>> {
        let Some(location) = options.target.clone() else {
            return Ok(None);
        };
        let stopping = CancellationToken::new();
        let service = Service {
            stop: stopping.clone().drop_guard(),
            threads: TaskTracker::new(),
        };
        source.enable(BackupStatus {
            target: location.to_string(),
            backlog_bytes_max: options.backlog_bytes_max,
            wipe_max: options.wipe_max(),
            ..BackupStatus::default()
        });
        let worker = Arc::new(Worker {
            source,
            options,
            stopping,
            leading: Mutex::default(),
            dating: Mutex::default(),
            is_refused: AtomicBool::new(false),
            due_from: Mutex::new(Instant::now()),
        });
        for job in [Job::Log, Job::Full] {
            let (worker, location) = (worker.clone(), location.clone());
            let running = service.threads.token();
            thread::Builder::new()
                .name("backup".to_owned())
                .spawn(move || {
                    worker.run(job, &location);
                    // The worker holds the data directory, which must be free after a stop.
                    drop(worker);
                    drop(running);
                })?;
        }
        service.threads.close();
        Ok(Some(service))
    }

    /// Uploads the last applied entries, and ends the threads.
    pub async fn stop(self) {
        drop(self.stop);
        if tokio::time::timeout(STOP_MAX, self.threads.wait())
            .await
            .is_err()
        {
            tracing::warn!("the backup target is too slow for a last upload");
        }
    }
}

#[derive(Clone, Copy)]
enum Job {
    Log,
    Full,
}

/// The progress that both threads share. It exists while this node leads and its rounds succeed.
#[derive(Clone)]
struct Leading {
    /// The head that this node wrote last.
    head: Head,
    /// The result of the last survey since `head.start`.
    coverage: Option<Coverage>,
}

impl Leading {
    /// Returns whether a full backup is complete that the head does not name yet.
    fn has_new_full(&self) -> bool {
        matches!(self.coverage, Some(Coverage::Current { full }) if Some(full) != self.head.full)
    }
}

struct Worker {
    source: BackupSource,
    options: BackupOptions,
    stopping: CancellationToken,
    leading: Mutex<Option<Leading>>,
    dating: Mutex<Dating>,
    /// Set while the target refuses the log. It may be full, and only a clean-up would help then.
    is_refused: AtomicBool,
    /// When this node last made a full backup, or was last a follower.
    due_from: Mutex<Instant>,
}

impl Worker {
    fn run(self: &Arc<Worker>, job: Job, location: &Location) {
        let key_file = self.options.key_file.as_deref();
        if let (Job::Log, Some(warning)) = (job, key_file.and_then(Keys::exposure)) {
            tracing::warn!("{warning}");
        }
        let target = match (Target::open(location), job) {
            // The next round continues the log anyway, and the status must show an outage soon.
            (Ok(target), Job::Log) => target,
            (Ok(target), Job::Full) => {
                let worker = self.clone();
                target.with_patience(PATIENCE, move || worker.may_go_on().is_ok())
            }
            // The variables of a bucket are wrong. The node serves anyway, as with any other target that fails.
            (Err(error), Job::Log) => {
                let error = Error::Local(format!("{error}. Then restart the node"));
                return self.report(job, &Err(error));
            }
            (Err(_), Job::Full) => return,
        };
        if let (Job::Log, None) = (job, self.source.cluster()) {
            // `quorate init` warns of them. The first round reports a target that fails.
            let earlier = clusters(&target).unwrap_or_default();
            self.source
                .update(|status| status.earlier_clusters = earlier);
        }
        self.wait_until(|| self.source.cluster().is_some());
        self.source.update(|status| status.earlier_clusters.clear());
        let Some(cluster) = self.source.cluster() else {
            return;
        };
        let repository = Repository::new(&target, cluster);
        match job {
            Job::Log => self.follow_log(&repository),
            Job::Full => self.make_fulls(&repository),
        }
    }

    fn key_choice(&self) -> KeyChoice<'_> {
        KeyChoice {
            source: &self.source,
            file: self.options.key_file.as_deref(),
        }
    }

    /// Returns `folder` with the keys that this node must use now.
    fn unlock<'a>(&self, folder: &Repository<'a>) -> Result<Repository<'a>> {
        Ok(folder.with_encryption(self.key_choice().encryption()?))
    }

    /// Waits until `is_due` holds. Returns false if the node stops first.
    fn wait_until(&self, is_due: impl Fn() -> bool) -> bool {
        while !self.stopping.is_cancelled() {
            if is_due() {
                return true;
            }
            thread::sleep(POLL);
        }
        false
    }

    /// Shows the result of a step in the status. Only a change between success and failure is
    /// logged.
    fn report(&self, job: Job, result: &Result) {
        let failure = result.as_ref().err().map(ToString::to_string);
        let mut before = None;
        self.source.update(|status| {
            let shown = match job {
                Job::Log => &mut status.log_failure,
                Job::Full => &mut status.full_failure,
            };
            before = std::mem::replace(shown, failure.clone());
        });
        match (before, failure) {
            (None, Some(why)) => tracing::warn!("backups fail: {why}"),
            (Some(_), None) => tracing::info!("backups work again"),
            _ => {}
        }
    }

    fn note_time(&self, head: Option<&Head>) {
        if let Some(head) = head {
            self.dating.lock().note(head.end.time_ns);
        }
    }

    fn now_ns(&self) -> u64 {
        self.dating
            .lock()
            .now_ns(self.source.agreed_ns(), self.source.now_ns())
    }

    /// Does the same as [`BackupSource::confirm_leadership`], with a time that is not in the future.
    fn confirm_leadership(&self) -> Option<u64> {
        let asked_ns = self.now_ns();
        self.source.confirm_leadership().and(Some(asked_ns))
    }

    fn show(&self, head: Option<&Head>) {
        self.note_time(head);
        self.source.update(|status| {
            let restorable = head.and_then(|head| head.restorable);
            // The next leader needs the last uploaded entry to compare the histories.
            status.uploaded_index = head.map_or(0, |head| head.end.index.saturating_sub(1));
            status.head_index = head.map_or(0, |head| head.end.index);
            status.restorable_index = restorable.map(|point| point.index);
            status.restorable_ns = restorable.map(|point| point.time_ns);
            status.full_ns = head.and_then(|head| Some(head.full?.time_ns));
            status.full_index = head.and_then(|head| Some(head.full?.index));
        });
    }

    fn own_head(&self) -> Option<Head> {
        Some(self.leading.lock().as_ref()?.head.clone())
    }

    /// Takes one round of a follower.
    fn stand_by(&self, folder: &Repository<'_>, standby: &mut Standby) -> Result {
        let repository = self.unlock(folder)?;
        let head = usable_head(&repository)?;
        self.show(head.as_ref());
        // Without a head, the probe would create the folder of the cluster, possibly in the wrong place or for the wrong user.
        if let (Some(_), Some(node)) = (head, self.source.eligible_id())
            && let Some(result) = standby.probe(&repository, node, Instant::now())
        {
            self.report_probe(&result);
        }
        Ok(())
    }

    fn report_probe(&self, result: &Result) {
        let failure = result.as_ref().err().map(ToString::to_string);
        let mut before = None;
        self.source.update(|status| {
            before = std::mem::replace(&mut status.standby_failure, failure.clone());
        });
        match (before, failure) {
            (None, Some(why)) => {
                tracing::warn!("this node could not write backups as the leader: {why}");
            }
            (Some(_), None) => tracing::info!("this node can write backups again"),
            _ => {}
        }
    }

    fn follow_log(&self, folder: &Repository<'_>) {
        let mut standby = Standby::default();
        loop {
            let (began, leads) = (Instant::now(), self.source.leads());
            // A deposed leader makes one more round, because it may have no successor.
            let result = if leads || self.own_head().is_some() {
                // The uploads show the truth now, and a former leader begins with a new probe.
                standby = Standby::default();
                self.source.update(|status| status.standby_failure = None);
                self.upload_log(folder)
            } else {
                self.source.update(|status| {
                    status.full_failure = None;
                    status.unsaved_periods.clear();
                    status.clean_index = None;
                });
                *self.due_from.lock() = began;
                self.stand_by(folder, &mut standby)
            };
            if result.is_err() {
                *self.leading.lock() = None;
            }
            self.is_refused
                .store(matches!(result, Err(Error::Target(_))), Relaxed);
            self.report(Job::Log, &result);
            // A full segment goes at once, while its entries are still in memory.
            let uploaded = self.own_head().map(|head| head.end.index);
            let is_due = || {
                began.elapsed() >= self.options.log_every
                    || self.source.leads() != leads
                    || self
                        .leading
                        .lock()
                        .as_ref()
                        .is_some_and(Leading::has_new_full)
                    || uploaded.is_some_and(|index| self.source.bytes_after(index) >= SEGMENT_BYTES)
            };
            if !self.wait_until(is_due) {
                return self.report(Job::Log, &self.upload_log(folder));
            }
        }
    }

    fn upload_log(&self, folder: &Repository<'_>) -> Result {
        // A key must be recorded before its first use. Plain backups begin with the state before that entry.
        if self.options.key_file.is_some()
            || self.own_head().is_some_and(|head| head.full.is_some())
        {
            self.key_choice().record()?;
        }
        let repository = &self.unlock(folder)?;
        let uploaded = Uploaded::find(repository, self.own_head().as_ref())?;
        let before = uploaded.head.clone();
        self.note_time(before.as_ref());
        let confirmed_ns = self.confirm_leadership();
        let present = Present {
            epoch: self.source.epoch(),
            applied: self.source.applied(),
            confirmed_ns,
        };
        // This comes after the read of the state, which can have entries of a leader with a newer key.
        if !self.key_choice().permits(&repository.encryption)? {
            *self.leading.lock() = None;
            return Ok(());
        }
        let log = |range: Range<u64>, bytes_max| {
            // The round reads in order, so the earlier entries no longer count as backlog.
            let done = range.start.saturating_sub(1);
            self.source
                .update(|status| status.uploaded_index = status.uploaded_index.max(done));
            self.source.entries(range, bytes_max)
        };
        let Some(Round { mut head, gap }) = uploaded.extend(repository, &present, &log)? else {
            *self.leading.lock() = None;
            return Ok(());
        };
        if let Some(gap) = gap {
            tracing::warn!(
                "the backups have a gap after log index {}, so a full backup follows",
                gap.after
            );
            self.source.update(|status| status.gaps += 1);
        }
        let start = head.start;
        let coverage_of = |leading: &Option<Leading>| {
            leading
                .as_ref()
                .filter(|leading| leading.head.start == start)?
                .coverage
        };
        if let Some(coverage) = coverage_of(&self.leading.lock()) {
            coverage.record_in(&mut head);
        }
        match before {
            Some(before) if self.can_keep(&before, &head) => head = before,
            _ => repository.write(HEAD, &head)?,
        }
        self.show(Some(&head));
        // A survey may have ended during the write.
        let mut leading = self.leading.lock();
        let coverage = coverage_of(&leading);
        *leading = confirmed_ns.is_some().then_some(Leading { head, coverage });
        Ok(())
    }

    /// Returns whether the head `before` may stay in the target, instead of `next`.
    fn can_keep(&self, before: &Head, next: &Head) -> bool {
        let every = self.options.log_every;
        let age = Duration::from_nanos(next.end.time_ns.abs_diff(before.end.time_ns));
        // After a failure, only a write shows that the target works again.
        self.own_head().as_ref() == Some(before)
            && next.only_prolongs(before)
            && age + every < IDLE_MAX.min(every * IDLE_ROUNDS)
            && !self.stopping.is_cancelled()
    }

    fn make_fulls(&self, folder: &Repository<'_>) {
        let mut scrub = Scrub::default();
        let (mut last, mut pause) = (Instant::now(), PAUSE_FIRST);
        while self.wait_until(|| self.has_work(last)) {
            last = Instant::now();
            if self.is_refused.load(Relaxed) {
                // The status already shows that the target fails.
                let _ = self
                    .unlock(folder)
                    .and_then(|repository| self.clean_up(&repository));
                continue;
            }
            let result = self
                .unlock(folder)
                .and_then(|repository| self.maintain(&repository, &mut scrub));
            // The work is left to the next leader, which is no failure.
            if !self.is_in_charge() {
                continue;
            }
            self.report(Job::Full, &result);
            if result.is_ok() {
                pause = PAUSE_FIRST;
            } else {
                // Each attempt costs a checkpoint.
                let until = Instant::now() + pause;
                pause = PAUSE_MAX.min(2 * pause);
                self.wait_until(|| Instant::now() >= until);
            }
        }
    }

    /// Takes one step of the thread for full backups.
    fn maintain(&self, repository: &Repository<'_>, scrub: &mut Scrub) -> Result {
        let log = |range, bytes_max| self.source.entries(range, bytes_max);
        let listed = if self.lacks_clean_index() {
            self.find_clean_index(repository)
        } else {
            Ok(())
        };
        let scrubbed = scrub.step(repository, &log, &|| self.may_upload(repository));
        // A new full backup is needed all the more if the old one cannot be read.
        let renewed = self.renew(repository);
        // After a rotation, the next step begins again with the new key.
        if !self.key_choice().permits(&repository.encryption)? {
            thread::sleep(POLL);
            return Ok(());
        }
        renewed
            .and(scrubbed)
            .and(listed)
            .and(self.look_for_lacks(repository))
    }

    fn is_in_charge(&self) -> bool {
        self.source.leads() && !self.stopping.is_cancelled()
    }

    /// Fails if long work must end.
    fn may_go_on(&self) -> Result {
        self.source.check_space()?;
        self.is_in_charge().then_some(()).ok_or_else(deposed)
    }

    /// Also fails if the key of `repository` is no longer the right one.
    fn may_upload(&self, repository: &Repository<'_>) -> Result {
        if !self.key_choice().permits(&repository.encryption)? {
            return Err(Error::Local("the key has changed".to_owned()));
        }
        self.may_go_on()
    }

    /// Returns whether an operator or a rotation has asked for a later full backup than `full`.
    fn is_superseded(&self, full: Point) -> bool {
        // The other thread reports a policy that cannot be read.
        matches!(self.source.policy(), Ok(Some(policy)) if policy.full_from > full.index)
    }

    /// Reports missing period files and a second history. A full backup repairs neither.
    fn look_for_lacks(&self, repository: &Repository<'_>) -> Result {
        let saved = repository.list_usable(&periods_folder(repository.encryption.key))?;
        let unsaved = self
            .source
            .absent_periods(|name| !saved.contains_key(name))?;
        self.source
            .update(|status| status.unsaved_periods = unsaved);
        fork(repository)?.map_or(Ok(()), Err)
    }

    /// Returns whether the thread for full backups has work. It last began some at `last`.
    fn has_work(&self, last: Instant) -> bool {
        let leading = self.leading.lock().clone();
        let is_due = match leading {
            _ if self.is_refused.load(Relaxed) => last.elapsed() >= RESCUE_EVERY,
            Some(Leading { coverage, .. }) => {
                coverage.is_none_or(|coverage| self.needs_full(coverage))
                    || last.elapsed() >= SURVEY_EVERY
                    || self.lacks_clean_index()
            }
            None => false,
        };
        is_due && self.is_in_charge()
    }

    fn needs_full(&self, coverage: Coverage) -> bool {
        let Coverage::Current { full } = coverage else {
            return true;
        };
        // The time of a backup is never before log time, which a wrong clock can have advanced.
        // Log time then stands still, and only the second condition keeps the schedule.
        let now = Point::of(&self.source.applied(), Some(self.now_ns()));
        now.time_ns.abs_diff(full.time_ns) >= nanos(self.options.full_every)
            || self.due_from.lock().elapsed() >= self.options.full_every
            || self.is_superseded(full)
    }

    /// Checks the newest backup in the target, and tells the other thread.
    fn survey(&self, repository: &Repository<'_>) -> Result<Option<Coverage>> {
        let Some(head) = self.own_head() else {
            return Ok(None);
        };
        let coverage = Coverage::find(repository, head.end.index)?;
        if let Some(leading) = &mut *self.leading.lock()
            && leading.head.start == head.start
        {
            leading.coverage = Some(coverage);
        }
        Ok(Some(coverage))
    }

    /// Makes a full backup if one is due.
    fn renew(&self, repository: &Repository<'_>) -> Result {
        let Some(coverage) = self
            .survey(repository)?
            .filter(|coverage| self.needs_full(*coverage))
        else {
            return Ok(());
        };
        // The reason for the request may be damage that a rehearsal has found.
        if matches!(coverage, Coverage::Current { full } if self.is_superseded(full)) {
            check_periods(repository, &|| self.may_go_on())?;
        }
        // The new backup may need the space. It is also made if the target refuses deletions.
        let cleaned = self.clean_up(repository);
        let confirmed_ns = self.confirm_leadership().ok_or_else(deposed)?;
        let snapshot = self.source.snapshot()?;
        self.key_choice().record()?;
        let (dir, manifest) = (snapshot.path(), snapshot.manifest());
        let full = Point::of(&manifest.applied, Some(confirmed_ns));
        upload_full(repository, full, dir, manifest, &|| {
            self.may_upload(repository)
        })?;
        tracing::info!(bytes = manifest.bytes(), "made a full backup at {full}");
        *self.due_from.lock() = Instant::now();
        match self.survey(repository)? {
            Some(Coverage::Current { .. }) | None => cleaned,
            Some(Coverage::Interrupted { .. } | Coverage::Nothing) => Err(Error::NotCovered(
                "the log after the new full backup is incomplete: the target may be too slow"
                    .into(),
            )),
        }
    }

    fn clean_up(&self, repository: &Repository<'_>) -> Result {
        let led_at = Point::of(&self.source.applied(), None).index;
        self.source.confirm_leadership().ok_or_else(deposed)?;
        // One wrong clock must not make all backups look old.
        let now_ns = self.source.agreed_ns().unwrap_or(0);
        clean_up(
            repository,
            now_ns.saturating_sub(nanos(self.options.keep)),
            led_at,
        )?;
        self.find_clean_index(repository)
    }

    fn lacks_clean_index(&self) -> bool {
        self.source.has_erased() && !self.source.knows_clean_index()
    }

    /// Shows in the status how far erased values have left the target. It lists all objects, so a cluster without erasures skips it.
    fn find_clean_index(&self, repository: &Repository<'_>) -> Result {
        if let Some(head) = self.own_head().filter(|_| self.source.has_erased()) {
            let index = clean_index(repository, head.end.index)?;
            self.source
                .update(|status| status.clean_index = Some(index));
        }
        Ok(())
    }
}

fn deposed() -> Error {
    Error::Local("this node is no longer the leader".to_owned())
}
