//! A scrub reads all stored data again while the node runs. It finds damage to data that is rarely read, while other nodes still
//! have intact copies.
//!
//! The scrub first compares each period file in the data directory with its hash, and sets a damaged one aside. It then compares
//! every file of the node's current snapshot with its hash in the manifest of the snapshot. These files
//! include most table files of the state, because the snapshot contains hard links to them. A matching hash shows that a file has
//! not changed since it was first hashed, but not that the file was correct at that time. After each start of the node, the first
//! scrub of a table file therefore also reads the file row by row. This verifies the checksums of all blocks that are not in
//! memory. The scrub then checks RocksDB's list of files. Finally, it compares the rows of each table with the table checksum
//! ([`table_check`]), because rows can be missing or outdated although all files are intact. It also tests each transfer id against
//! the filter in use, because an id that the filter lacks can be posted again.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use quorate_machine::Fault;

use crate::file_check::{check_file, check_slowly};
use crate::snapshot::{FileEntry, SnapshotManifest};
use crate::state::archive::periods::Period;
use crate::state::core::Core;
use crate::state::db::dirs::is_unreadable;
use crate::state::db::{Range, Table, TableFile, table_check};
use crate::state::handle::State;
use crate::{Pace, snapshot};

/// Number of bytes that are read between two calls of `pace`, which limits the read rate.
const PIECE_BYTES: u64 = 256 << 10;

impl State {
    /// Reads all data of the state and of `snapshot`. Returns a description of each damaged period file and each damaged file of the
    /// snapshot. If the state uses the same file, the damage is an error instead. If `pace` ends the scrub early, the list covers only the
    /// files that were read. The caller may remove the snapshot meanwhile. This call blocks for a long time.
    ///
    /// # Errors
    /// If the state is damaged, or the disk fails.
    pub fn scrub(
        &self,
        snapshot: Option<(&Path, &SnapshotManifest)>,
        pace: &mut Pace<'_>,
    ) -> Result<Vec<String>, Fault> {
        let engine = self.engine();
        let core = &engine.core;
        core.check()?;
        let mut problems = Vec::new();
        let (periods, mut seen) = (core.catalog.periods(), BTreeSet::new());
        for period in periods {
            seen.insert(inode(&core.catalog.folders.local(&period)));
            match core.check_period(&period, pace) {
                Ok(true) => {}
                Ok(false) => return Ok(problems),
                Err(problem) => problems.push(problem),
            }
        }
        let mut hashed = Vec::new();
        if let Some((dir, manifest)) = snapshot {
            for entry in &manifest.files {
                let path = snapshot::state_dir(dir).join(&entry.name);
                let identity = inode(&path);
                if identity.is_some() && seen.contains(&identity) {
                    continue;
                }
                match check_slowly(&path, entry, pace) {
                    Ok(true) => hashed.extend(identity),
                    Ok(false) => return Ok(problems),
                    Err(_) if snapshot::is_removed(dir) => break,
                    Err(error) if is_unreadable(&error) || entry.is_period() => {
                        if core.has_file(&path, entry) {
                            return Err(core.db.damaged_file(&error));
                        }
                        problems.push(error.to_string());
                    }
                    Err(error) => {
                        let what = format!("read of {}: {error}", path.display());
                        return Err(Fault::new(what));
                    }
                }
            }
        }
        let mut scanned = engine.scanned.lock();
        let live = core.db.live()?;
        scanned.retain(|file| live.iter().any(|table| table.file == *file));
        for table in live {
            let path = core.path.join(&table.file);
            match inode(&path) {
                Some(inode) if hashed.contains(&inode) && scanned.contains(&table.file) => {}
                Some(_) => {
                    if !core.scan(&table, pace)? {
                        return Ok(problems);
                    }
                    scanned.insert(table.file);
                }
                // The file does not exist. Either a compaction has removed it in the meantime, or it is lost.
                None => core.check_gone(&table, &path)?,
            }
        }
        core.db.check_list()?;
        for table in Table::ALL {
            if !core.check_rows(table, pace)? {
                break;
            }
        }
        Ok(problems)
    }

    /// Checks the file `entry` of the snapshot in `dir` at full speed, if the next snapshot would get the same file. A damaged
    /// period file is set aside. This call blocks the thread.
    ///
    /// # Errors
    /// If it is a file of the state, and damaged.
    pub fn check_shared(&self, dir: &Path, entry: &FileEntry) -> Result<(), Fault> {
        let (core, path) = (self.core(), snapshot::state_dir(dir).join(&entry.name));
        let mut periods = core.catalog.periods().into_iter();
        if let Some(period) = periods.find(|period| period.file_name() == entry.name) {
            if let Err(problem) = core.check_period(&period, &mut |_| true) {
                tracing::error!("{problem}");
            }
        } else if core.has_file(&path, entry)
            && let Err(error) = check_file(&path, entry)
            && is_unreadable(&error)
        {
            return Err(core.db.damaged_file(&error));
        }
        Ok(())
    }
}

impl Core {
    /// Returns whether the file `entry` of a snapshot, which is at `path`, is a hard link to a file of the database.
    fn has_file(&self, path: &PathBuf, entry: &FileEntry) -> bool {
        inode(path).is_some_and(|identity| Some(identity) == inode(&self.path.join(&entry.name)))
    }

    /// Compares the file of `period` in the data directory with its hash, and sets a damaged one aside. Returns false if `pace` has
    /// ended the check. An error describes the problem. The node needs no period file, so it goes on.
    fn check_period(&self, period: &Period, pace: &mut Pace<'_>) -> Result<bool, String> {
        let path = self.catalog.folders.local(period);
        match period.check(&path, pace) {
            Ok(is_complete) => Ok(is_complete),
            // The operator may move the file at any time.
            Err(_) if matches!(path.try_exists(), Ok(false)) => Ok(true),
            Err(error) if is_unreadable(&error) => {
                // If this fails, the next scrub finds the file again.
                let _ = self.catalog.folders.set_aside(period);
                Err(format!("{error}; copy this period file from another node"))
            }
            Err(error) => Err(format!("read of {}: {error}", path.display())),
        }
    }

    /// Compares the rows of `table` with its checksum, and transfer ids also with the filter. Returns false if `pace` has ended the scrub.
    fn check_rows(&self, table: Table, pace: &mut Pace<'_>) -> Result<bool, Fault> {
        // The node applies entries during the scrub. Rows and checksum therefore match only if both are read from the same
        // RocksDB snapshot.
        let at = self.db.snapshot();
        // The filter must be taken after the snapshot. An earlier one could be replaced meanwhile, and would then get no more ids.
        let filter = self.read()?.filter.in_use();
        let Some(filter) = filter.filter(|_| table == Table::Ids) else {
            return table_check::check(&self.db, Some(&at), table, pace);
        };
        let mut missing = 0u64;
        let test = |key: &[u8]| missing += u64::from(!filter.has_key(key));
        let is_complete = table_check::check_and_visit(&self.db, Some(&at), table, pace, test)?;
        if missing > 0 && !table_check::is_left_to_other_checks() {
            // A new filter would not be enough, because the state may already have one of these transfers twice.
            let what = format_args!("the filter in memory lacks {missing} of its ids");
            return Err(self.db.damaged(table, what));
        }
        Ok(is_complete)
    }

    /// Reads every row of the table within the key range of one of its files. Returns false if `pace` has ended the scrub.
    fn scan(&self, table: &TableFile, pace: &mut Pace<'_>) -> Result<bool, Fault> {
        let mut end = table.last.clone();
        end.push(0);
        let range = Range::whole(&table.first).to(&end);
        let mut rows = self.db.rows(table.table, range, None);
        let mut bytes = 0;
        while let Some((key, value)) = rows.next()? {
            bytes += (key.len() + value.len()) as u64;
            if bytes >= PIECE_BYTES && !pace(std::mem::take(&mut bytes)) {
                return Ok(false);
            }
        }
        Ok(pace(bytes))
    }

    fn check_gone(&self, table: &TableFile, path: &Path) -> Result<(), Fault> {
        let still = self.db.live()?.iter().any(|live| live.file == table.file);
        // An error is no proof of a loss. The next scrub looks again.
        if !still || path.try_exists().unwrap_or(true) {
            return Ok(());
        }
        let gone = format!("file {} is missing", path.display());
        Err(self.db.damaged_file(gone))
    }
}

fn inode(path: &PathBuf) -> Option<(u64, u64)> {
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.dev(), metadata.ino()))
}
