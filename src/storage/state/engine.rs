//! One open database with its background work. Installing a snapshot replaces the whole engine.
//!
//! # Order of the locks
//!
//! A thread that holds one of these locks may only wait for a lock further down the list.
//!
//! 1. `Root::installing`, `Archiver::swept` or [`Engine::scanned`], for a whole installation,
//!    archiving step or scan of the tables. No thread holds two of them.
//! 2. [`Core::writer`].
//! 3. `Flusher::joining`, and then `Flusher::flush_state`. Joining the thread of an index flush counts
//!    as taking the latter. `FilterBuilder::thread` and then `FilterFile::content` follow them.
//! 4. `Core::live`. A reader must not take it twice: a waiting writer would block the second read.
//! 5. [`Core::applied`] or [`Core::names`].
//! 6. Locks under which no other lock of the state is taken: `Root::engine`, [`Core::written`],
//!    `Core::durable`, [`Core::fixed_accounts`], [`Core::read_ahead`], [`Core::key_counts`], [`Core::dir_lock`],
//!    `Flusher::thread`, `Flusher::rested_at`, those of [`Catalog`] and [`Folders`], and `Db::alarm`, which any failed
//!    access to the database can take.
//!
//! There is one exception. An index flush holds lock 3 while [`Core::wait_written`] asks for
//! lock 2. That wait has a timeout, after which the thread checks whether it still needs the lock.
//! The holder of lock 2 writes all results to the tables before it waits for lock 3, so the index
//! flush then goes on without lock 2.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_machine::Fault;
use quorate_machine::since;

use super::archive::archiver::Archiver;
use super::archive::catalog::Catalog;
use super::archive::periods::Folders;
use super::core::{Core, Hook};
use super::db::table_checksum::Seed;
use super::db::{Access, Db, meta, room};
use super::load::{Replay, Stamps, joined, load_stored};
use super::memory::cache::{BoundedCache, CachedKey};
use super::memory::filter::Filter;
use super::memory::lease_rows::LeaseRows;
use super::memory::old_values::OldValues;
use super::memory::stored_rows::StoredRows;
use super::options::Tuning;
use super::write::filter_file::FilterFile;
use super::write::index_flush::{Flusher, Overflow};

/// A [`Core`] and the parts that maintain it. The core knows none of them.
pub struct Engine {
    pub core: Arc<Core>,
    pub flusher: Arc<Flusher>,
    pub archiver: Archiver,
    /// Names of the table files that a scrub has already read row by row.
    pub scanned: Mutex<BTreeSet<String>>,
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.core.fmt(f)
    }
}

impl Engine {
    /// Opens the database in `path`.
    pub fn open(
        path: &Path,
        tuning: Tuning,
        hook: Option<Hook>,
        folders: Arc<Folders>,
    ) -> Result<Engine, Fault> {
        let db = Db::open_scaled(path, Access::Existing, tuning.cache_bytes, tuning.scale)?;
        room::forget(path);
        Engine::load(db, path, tuning, hook, folders)
    }

    /// Creates an empty database in `path`.
    pub fn create(
        path: &Path,
        tuning: Tuning,
        hook: Option<Hook>,
        folders: Arc<Folders>,
    ) -> Result<Engine, Fault> {
        let db = Db::open_scaled(path, Access::Create, tuning.cache_bytes, tuning.scale)?;
        let origin = meta::Origin {
            format: meta::format(since::FIRST),
            seed: Seed::random(),
        };
        let mut batch = db.batch();
        meta::put(&mut batch, &origin);
        db.write(batch)?;
        db.flush()?;
        Engine::load(db, path, tuning, hook, folders)
    }

    /// Loads the state from `db`, the database in `path`.
    fn load(
        db: Db,
        path: &Path,
        tuning: Tuning,
        hook: Option<Hook>,
        folders: Arc<Folders>,
    ) -> Result<Engine, Fault> {
        let catalog = Catalog::load(&db, path, folders)?;
        let seed = Stamps::read(&db)?.origin.seed;
        let meta::IdsTally(ids) = meta::get(&db)?.unwrap_or_default();
        // The filter does not depend on the journal, so a second thread reads it meanwhile.
        let (loaded, (filter_file, bloom)) = std::thread::scope(|scope| {
            let filter = scope.spawn(|| FilterFile::open(path, seed, ids, tuning.filter.bytes_max));
            let loaded =
                load_stored(&db, &tuning).and_then(|(mut loaded, mut state, mut replay)| {
                    let overflow = replay.advance(&db, &mut loaded.live, &mut state)?;
                    Ok((loaded, state, replay, overflow))
                });
            (loaded, joined(filter))
        });
        let (mut loaded, flush_state, replay, overflow) = loaded?;
        let live = &mut loaded.live;
        if let Some(bloom) = bloom {
            live.filter = Filter::of(bloom);
        }
        live.keys = BoundedCache::new(live.seed, tuning.key_cache_bytes, CachedKey::size);
        let leases = LeaseRows::load(&db, tuning.lease_cache_bytes)?;
        live.stored_rows = StoredRows::new(live.seed, leases, tuning.amount_cache_bytes);
        let core = Arc::new(Core::new(db, path, tuning, loaded, catalog, hook));
        let flusher = Arc::new(Flusher::new(Arc::clone(&core), flush_state, filter_file));
        let archiver = Archiver::new(Arc::clone(&core), Arc::clone(&flusher));
        let engine = Engine {
            core,
            flusher,
            archiver,
            scanned: Mutex::default(),
        };
        let ended = engine.end_replay(replay, overflow);
        ended.inspect_err(|_| engine.halt()).map(|()| engine)
    }

    /// Alternates between index flushes and the rest of the `replay`, if that has ended with an `overflow`.
    fn end_replay(&self, mut replay: Replay, mut overflow: Option<Overflow>) -> Result<(), Fault> {
        let core = &self.core;
        while let Some(due) = overflow {
            self.flusher.flush_replayed(due)?;
            let mut flush_state = self.flusher.flush_state.lock();
            overflow = replay.advance(&core.db, &mut *core.write()?, &mut flush_state)?;
        }
        core.writer.lock().journal_bytes = replay.unflushed_bytes;
        core.counters.rolled_bytes.add(replay.bytes);
        Ok(())
    }

    /// Stops a running index flush at its next crash point, and waits for its thread. After this
    /// call, nothing is written to the database.
    pub fn halt(&self) {
        self.core.halt();
        self.flusher.join_halted();
    }

    /// Stops all writes to a database that was replaced. Its directory is removed when no reader
    /// uses the database any more.
    pub fn retire(&self) {
        // The remaining readers may still find damage in the old database. Such damage must not
        // raise the alarm for the new database.
        self.core.db.set_alarm(None);
        // A client that does not read can keep this database, but must not keep its old values.
        if let Ok(mut live) = self.core.write() {
            live.old = OldValues::new(live.index, 0);
        }
        self.halt();
        self.core.retire();
    }
}
