//! Handle to an open state database.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::{Mutex, RwLock};
use quorate_machine::Fault;
use quorate_machine::mutants::{self, Mutant};

use super::archive::archiver::NextArchiving;
use super::archive::periods::{Folders, Period, PeriodFiles};
use super::core::{Core, Hook};
use super::db::dirs::{Alarm, Unusable};
use super::db::layout::REPLIES_END;
use super::db::{Access, Db, SCAN_CACHE_BYTES, Table, dirs, meta, room, table_check, wipe};
use super::engine::Engine;
use super::load::Stamps;
use super::options::{StateOptions, Tuning};
use super::stats::Stats;
use super::write::filter_file::{self, FilterFile};
use crate::checksummed::FileEntry;
use crate::identity::DataDir;
use crate::{Applied, LogId, directory, watch};

/// Handle to the state of a node: its ledgers, accounts, transfers and keys. All clones refer to the same state.
///
/// Dropping the last handle stops background writes and closes the database without a flush, as a crash would. After the next
/// start, the entries that were not flushed are applied again from the Raft log. To avoid this, call [`State::close`] first.
#[derive(Clone, Debug)]
pub struct State {
    pub(crate) root: Arc<Root>,
}

impl State {
    /// Opens the state in `dir`. Replays the journal to restore the data that was only in memory. If `dir` is absent or empty,
    /// creates an empty state.
    ///
    /// # Errors
    /// If the state is damaged, has a newer format or is already open, or if the disk fails. The error tells a state that must be
    /// replaced from one that may be intact, and its message says how to proceed.
    pub fn open(dir: &Path, options: StateOptions) -> Result<State, Unusable> {
        State::open_tuned(dir, Tuning::new(options), None)
    }

    /// Returns how many bytes the state in `dir` could not write when its last process ended for lack of space, and otherwise 0.
    /// This call blocks the thread.
    pub fn room_needed(dir: &Path) -> u64 {
        // Opening the state reports any problem.
        let current = dirs::inspect(dir).ok().flatten();
        current.map_or(0, |path| room::needed(&path))
    }

    /// Moves a damaged state out of the way: renames `dir` within its parent directory, and marks the state as damaged for the
    /// reason `why`, unless the state is already marked. Deletes all but the two newest of these renamed directories. No process
    /// may have the state open. Returns the new path.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn set_aside(dir: &Path, why: &str) -> std::io::Result<PathBuf> {
        dirs::set_aside(dir, why)
    }

    /// Returns the directories to which [`State::set_aside`] has moved damaged states of `dir`, the oldest first.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn aside(dir: &Path) -> std::io::Result<Vec<PathBuf>> {
        let aside = dirs::aside(dir)?.into_iter();
        Ok(aside.map(|(_, path)| path).collect())
    }

    pub(crate) fn open_tuned(
        dir: &Path,
        tuning: Tuning,
        hook: Option<Hook>,
    ) -> Result<State, Unusable> {
        let folders = Arc::new(Folders::beside(dir, Vec::new()));
        let engine = match dirs::find(dir)? {
            Some(path) => Engine::open(&path, tuning, hook, folders)?,
            None => {
                let path = dirs::first(dir);
                let engine = Engine::create(&path, tuning, hook, folders)?;
                dirs::finish(dir, &path).map_err(|error| dirs::failed(dir, &error))?;
                engine
            }
        };
        let engine = Arc::new(engine);
        let alarm = Alarm::new(dir);
        engine.core.db.set_alarm(Some(alarm.clone()));
        engine.flusher.resume()?;
        let root = Root {
            dir: dir.to_owned(),
            tuning,
            alarm,
            engine: RwLock::new(engine),
            installing: Mutex::new(()),
        };
        Ok(State {
            root: Arc::new(root),
        })
    }

    /// Returns the id of the last applied log entry, with the membership, log time and digest as of that entry.
    #[inline]
    pub fn applied(&self) -> Applied {
        self.core().applied.lock().clone()
    }

    /// Returns a receiver whose value becomes `Some` when the state is damaged or a write to it fails. The state can then no
    /// longer be used. Damage is recorded on the disk first, so that no later start opens the state again.
    pub fn fault(&self) -> watch::Receiver<Option<Fault>> {
        self.root.alarm.watch()
    }

    /// Notifies the receivers of [`State::fault`] if the database has failed in the background. This call blocks the thread.
    pub fn probe(&self) {
        self.core().db.probe();
    }

    /// Records on the disk that this state is wrong, because it differs from the state of the majority. Also notifies the
    /// receivers that [`State::fault`] has returned. `how` describes the difference.
    pub fn mark_damaged(&self, how: &str) {
        let why = format!("{}: {how}", dirs::OUTVOTED);
        self.root.alarm.raise(&Fault::damage(why));
    }

    /// Moves the stored log time forward by an hour, so that this node computes wrong results for all further entries.
    #[cfg(any(test, feature = "testing"))]
    pub fn falsify(&self) {
        self.core().applied.lock().time_ns += 3600 * 1_000_000_000;
    }

    /// Flushes the results of all applied entries to the disk. Returns the id of the last log entry whose results are durable in
    /// the database. This call blocks the thread.
    pub fn flush(&self) -> Result<Option<LogId>, Fault> {
        let core = self.core();
        core.write_overlay()?;
        core.flush()
    }

    /// Keeps `dir` locked until the database is closed. The last handle or view closes it, on
    /// whichever thread drops that handle or view.
    pub fn keep_locked(&self, dir: &DataDir) {
        self.core().dir_lock.lock().clone_from(&dir.lock);
    }

    /// Makes the node look for period files in these folders, too.
    pub fn look_in(&self, folders: Vec<PathBuf>) {
        self.core().catalog.folders.set_others(folders);
    }

    /// Returns the cluster version as of the last applied entry: see
    /// [`quorate_machine::entry::CLUSTER_VERSION`].
    #[inline]
    pub fn cluster_version(&self) -> u8 {
        self.core().cluster_version.load(Ordering::Acquire)
    }

    /// Returns the number of idempotency keys with a stored reply.
    ///
    /// # Errors
    /// If an earlier entry failed while it was being applied.
    pub fn replies_held(&self) -> Result<u64, Fault> {
        Ok(self.core().read()?.replies.row.count)
    }

    /// Returns the number of accounts.
    ///
    /// # Errors
    /// If an earlier entry failed while it was being applied.
    pub fn account_count(&self) -> Result<u64, Fault> {
        Ok(self.core().read()?.account_count())
    }

    /// Returns the memory of the filter of transfer ids in bytes, or `None` until the node has
    /// built it after its start.
    ///
    /// # Errors
    /// If an earlier entry failed while it was being applied.
    pub fn id_filter_bytes(&self) -> Result<Option<u64>, Fault> {
        Ok(self.core().read()?.filter.bytes().map(|bytes| bytes as u64))
    }

    /// Returns the largest value of [`State::id_filter_bytes`] that the settings permit.
    pub fn id_filter_max_bytes(&self) -> u64 {
        self.core().tuning.filter.bytes_for(u64::MAX) as u64
    }

    /// Returns [`StateOptions::filter_bytes_max`] of the settings of this state.
    pub fn filter_bytes_max(&self) -> usize {
        self.root.tuning.filter.bytes_max
    }

    /// Returns whether the filter of transfer ids would grow if the settings permitted it.
    pub fn is_id_filter_full(&self) -> Result<bool, Fault> {
        let core = self.core();
        let ids = core.read()?.indexed_ids;
        Ok(core.tuning.filter.is_exceeded_by(ids))
    }

    /// Returns the number of ledgers whose total debits and total credits differ. The number is 0 unless memory is corrupt. All
    /// ledgers are checked when the database is opened, and after each entry, the ledgers that it has changed are checked again.
    ///
    /// # Errors
    /// If an earlier entry failed while it was being applied.
    pub fn unbalanced(&self) -> Result<u64, Fault> {
        let core = self.core();
        let live = core.read()?;
        let ledgers = live.ledgers.iter().map(|ledger| &ledger.ledger);
        let wrong = ledgers.filter(|ledger| ledger.debits != ledger.credits);
        Ok(wrong.count() as u64)
    }

    /// Returns the id of the last log entry whose results are known to be durable in the database. Later entries must stay in the
    /// Raft log. This id advances at each call of [`State::flush`], and when the state flushes its tables in the background.
    #[inline]
    pub fn durable(&self) -> Option<LogId> {
        self.core().durable()
    }

    /// Returns statistics about applying entries, counted since the database was opened.
    pub fn stats(&self) -> Stats {
        self.core().counters.read()
    }

    /// Returns the size of each table on the disk, in bytes. Does not count data that is only in memory.
    ///
    /// # Errors
    /// If RocksDB returns an error.
    pub fn table_bytes(&self) -> Result<Vec<(&'static str, u64)>, Fault> {
        self.core().db.table_bytes()
    }

    /// Waits for the filter of ids, and until RocksDB has finished all flushes and compactions. Benchmarks use this function.
    /// This call blocks the thread.
    pub fn settle(&self) -> Result<(), Fault> {
        self.engine().flusher.filter_builder.join();
        self.core().db.settle()
    }

    /// Writes all recent transfers and balances to their tables now, instead of later in the background. This call blocks the
    /// thread.
    pub fn flush_index(&self) -> Result<(), Fault> {
        self.engine().flusher.run_now()
    }

    /// Returns whether [`State::start_index_flush`] would now shorten the next start at little cost. This call does not wait.
    pub fn is_index_flush_cheap(&self) -> bool {
        self.engine().flusher.is_worth_starting_early()
    }

    /// Starts an index flush in the background, unless one is running. This call blocks the thread.
    pub fn start_index_flush(&self) -> Result<(), Fault> {
        self.engine().flusher.start_unless_running()
    }

    /// Returns whether an index flush is running.
    pub fn is_flushing_index(&self) -> bool {
        self.engine().flusher.is_running()
    }

    /// Describes the work that [`State::archive_next`] would do now. This call blocks the thread.
    pub fn next_archiving(&self) -> Result<NextArchiving, Fault> {
        self.engine().archiver.next()
    }

    /// Archives the entries up to the next truncation. Returns false if there is none, if an index
    /// flush must end first, or if `goes_on` has returned false. This call blocks the thread.
    ///
    /// # Errors
    /// If a file cannot be written, or if the state is damaged. In the first case, a later call can succeed.
    pub fn archive_next(&self, goes_on: &(dyn Fn() -> bool + Sync)) -> Result<bool, Fault> {
        self.engine().archiver.archive_next(goes_on)
    }

    /// Returns whether [`State::archive_next`] is deleting the table files of archived entries.
    pub fn is_freeing_files(&self) -> bool {
        self.engine().archiver.is_sweeping()
    }

    /// Prepares for a clean shutdown: waits for background writes, then flushes the database. The node then need not apply any
    /// entry again at its next start. Returns the id of the last log entry whose results are durable in the database. This call
    /// blocks the thread.
    pub fn close(&self) -> Result<Option<LogId>, Fault> {
        self.engine().archiver.wait_briefly();
        self.engine().flusher.join()?;
        self.flush()
    }

    /// Returns the open database with its data in memory.
    #[inline]
    pub(crate) fn core(&self) -> Arc<Core> {
        Arc::clone(&self.root.engine.read().core)
    }

    /// Returns the open database with its background work.
    #[inline]
    pub(super) fn engine(&self) -> Arc<Engine> {
        self.root.engine.read().clone()
    }
}

#[derive(Debug)]
pub struct Root {
    pub dir: PathBuf,
    pub tuning: Tuning,
    /// Alarm that is raised when damage is found in the state or a write to it fails.
    pub alarm: Arc<Alarm>,
    /// The open database. Installing a snapshot replaces it with another one.
    engine: RwLock<Arc<Engine>>,
    /// Lock that is held while a snapshot is installed, so that only one installation runs at a time.
    installing: Mutex<()>,
}

impl Drop for Root {
    fn drop(&mut self) {
        self.engine.get_mut().halt();
    }
}

impl From<Fault> for Unusable {
    fn from(fault: Fault) -> Unusable {
        match fault {
            Fault::Corrupt(what) => Unusable::Damaged(what),
            Fault::Fatal(_) => Unusable::Refused(fault.into()),
        }
    }
}

// Checkpoints, which are copies of the whole state in separate directories. This module writes checkpoints, and replaces the
// state with one of them.

/// What a checkpoint is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Snapshot,
    Backup,
}

/// Whether a copy of the state gets the file with the filter of ids.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WithFilter {
    Yes,
    No,
}

impl State {
    /// Writes a checkpoint to the directory `dir`, which must not exist yet and must be on the same file system as the state. The
    /// table files of the checkpoint are hard links. The checkpoint is therefore written quickly, and takes little space until
    /// the state has changed a lot. The node can apply entries at the same time. Opening the checkpoint is like opening the state
    /// after a crash. The period files of the data directory are linked, too, and the filter of ids is copied. Returns the last log entry
    /// in the checkpoint. This call blocks the thread.
    ///
    /// # Errors
    /// If the checkpoint cannot be written or opened. If its files are damaged, the state is damaged too, because both share the
    /// same table files.
    pub fn checkpoint(&self, dir: &Path) -> Result<Applied, Fault> {
        self.write_checkpoint(dir, PeriodFiles::Local, Purpose::Snapshot)
    }

    /// Writes a checkpoint as [`State::checkpoint`] does, with the period files that `files` selects. It is meant for a backup,
    /// and lacks the filter of ids, which can be derived. Its files have no value that was erased up to its last entry.
    ///
    /// # Errors
    /// The same as for [`State::checkpoint`].
    pub fn checkpoint_with(&self, dir: &Path, files: PeriodFiles) -> Result<Applied, Fault> {
        self.write_checkpoint(dir, files, Purpose::Backup)
    }

    fn write_checkpoint(
        &self,
        dir: &Path,
        files: PeriodFiles,
        purpose: Purpose,
    ) -> Result<Applied, Fault> {
        let core = self.core();
        core.check()?;
        core.write_overlay()?;
        core.flush()?;
        core.point("checkpoint:flushed")?;
        core.db.checkpoint(dir)?;
        core.point("checkpoint:linked")?;
        // Entries are applied and archived meanwhile, so only the checkpoint itself can tell where it ends and which periods it
        // has.
        let inspected = Db::read_only(dir).and_then(|db| {
            let meta::IdsTally(ids) = meta::get(&db)?.unwrap_or_default();
            let needs_wipe = purpose == Purpose::Backup && wipe::is_due(&db)?;
            Ok((Stamps::read(&db)?, Period::all(&db)?, ids, needs_wipe))
        });
        let (stamps, periods, ids, needs_wipe) = inspected.map_err(|fault| match fault {
            Fault::Corrupt(what) => core.db.damaged_file(what),
            Fault::Fatal(_) => fault,
        })?;
        if needs_wipe {
            wipe::wipe_checkpoint(dir)?;
        }
        let linked = core.catalog.folders.link(dir, &periods, files);
        linked.map_err(|error| core.db.fault("links to period files", error.to_string()))?;
        if purpose == Purpose::Snapshot {
            FilterFile::copy(&core.path, dir, stamps.origin.seed, ids);
        }
        Ok(stamps.applied())
    }

    /// Returns the last log entry that the checkpoint in `dir` includes, with the membership, log time and digest as of that entry.
    pub fn inspect_checkpoint(dir: &Path) -> Result<Applied, Fault> {
        Ok(Stamps::read(&Db::read_only(dir)?)?.applied())
    }

    /// Returns the period files that the checkpoint in `dir` has recorded, by the names that they
    /// have there. The files need not exist.
    pub fn period_files(dir: &Path) -> Result<BTreeMap<String, FileEntry>, Fault> {
        let files = Period::all(&Db::read_only(dir)?)?
            .into_iter()
            .map(|period| FileEntry {
                name: period.file_name(),
                size: period.bytes,
                hash: period.hash,
            });
        Ok(files.map(|file| (file.name.clone(), file)).collect())
    }

    /// Checks that the tables of the checkpoint in `dir` hold exactly the rows that were written, by comparing the rows with the
    /// stored table checksums. This call blocks until all rows are read.
    ///
    /// # Errors
    /// If the rows differ from those that were written, or cannot be read.
    pub fn count_checkpoint(dir: &Path) -> Result<(), Fault> {
        let db = Db::read_only(dir)?;
        table_check::check_all(&db)
    }

    /// Returns a path in `root`. The caller must copy a checkpoint to this path before it calls [`State::adopt`].
    pub fn first_dir(root: &Path) -> PathBuf {
        dirs::first(root)
    }

    /// Makes the checkpoint in the directory [`State::first_dir`] the current state of `root`. The caller must have synced the
    /// files of the checkpoint to the disk. The files are not checked here. When this call returns, the new state is durable.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn adopt(root: &Path) -> std::io::Result<()> {
        let first = dirs::first(root);
        std::fs::File::open(&first)?.sync_all()?;
        dirs::set_current(root, &first)
    }

    /// Replaces the whole state with a copy of the checkpoint in `dir`. After a crash during this call, the next start opens
    /// either the old state or the new one. When the call returns, the replacement is durable. [`State::apply`] must not run at
    /// the same time. Existing views continue to read the old state. The directory of the old state is removed when the last of
    /// these views is dropped. This call blocks the thread.
    pub fn install(&self, dir: &Path) -> Result<(), Fault> {
        self.replace_with(dir, WithFilter::Yes)
    }

    /// Does the same as [`State::install`], but builds the filter of ids anew. This is for a checkpoint of a node that was found
    /// damaged later, because its filter may have been the damage.
    pub fn install_without_filter(&self, dir: &Path) -> Result<(), Fault> {
        self.replace_with(dir, WithFilter::No)
    }

    fn replace_with(&self, dir: &Path, filter: WithFilter) -> Result<(), Fault> {
        let _one = self.root.installing.lock();
        let old = self.engine();
        let failed = |error: std::io::Error| {
            Fault::new(format!(
                "cannot install checkpoint {}: {error}",
                dir.display()
            ))
        };
        let next = dirs::next(&self.root.dir, &old.core.path).map_err(failed)?;
        dirs::copy(dir, &next).map_err(failed)?;
        if filter == WithFilter::No {
            directory::found(std::fs::remove_file(next.join(filter_file::NAME))).map_err(failed)?;
            directory::sync(&next).map_err(failed)?;
        }
        if mutants::on(Mutant::KeysNotInSnapshot) {
            forget_keys(&next)?;
        }
        old.core.point("install:copied")?;
        // The new database is opened before it becomes the current one, so a database that cannot be opened never replaces the
        // old state.
        let new = Arc::new(Engine::open(
            &next,
            self.root.tuning,
            old.core.hook(),
            old.core.catalog.folders.clone(),
        )?);
        let dir_lock = old.core.dir_lock.lock().clone();
        *new.core.dir_lock.lock() = dir_lock;
        old.core.point("install:opened")?;
        dirs::set_current(&self.root.dir, &next).map_err(failed)?;
        old.core.point("install:current")?;
        // The alarm marks the whole state directory. Damage in a copy that never became current must not condemn the old state.
        new.core.db.set_alarm(Some(self.root.alarm.clone()));
        new.flusher.resume()?;
        *self.root.engine.write() = new;
        // This lets the old directory be deleted, so it must not happen while `CURRENT` on the disk can still name it.
        old.retire();
        Ok(())
    }
}

/// Deletes all idempotency keys from the database in `path`. Tests use this to inject the bug [`Mutant::KeysNotInSnapshot`].
fn forget_keys(path: &Path) -> Result<(), Fault> {
    let db = Db::open(path, Access::Existing, SCAN_CACHE_BYTES)?;
    let mut batch = db.batch();
    batch.delete_range(Table::KeyedCommand, &[], REPLIES_END);
    meta::put(&mut batch, &meta::RepliesRow::default());
    db.write(batch)?;
    db.flush()
}
