//! Builds the state of one moment from a full backup and the log after it, and proves it.
//!
//! Only the ends of some segments have a digest. For a moment between two of them, the restore
//! saves a checkpoint, applies the entries up to the next digest, and then returns to the
//! checkpoint. Each digest is a hash over the one before it, so the later one proves the earlier.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::slice;

use quorate_machine::entry::Entry;
use quorate_machine::{Fault, log_time};
use quorate_storage::snapshot::SnapshotManifest;
use quorate_storage::state::{PeriodFiles, State, StateOptions, Summary};
use quorate_storage::{Applied, Kind, LogEntry, directory};

use crate::catalog::{Catalog, Chain, Moment};
use crate::error::Result;
use crate::objects::Point;
use crate::repository::Repository;

/// A restore serves no reads, so it needs less memory than a node.
const STATE_OPTIONS: StateOptions = StateOptions {
    seal_journal_bytes: 128 << 20,
    cache_bytes: 64 << 20,
    accounts_bytes: 256 << 20,
};

/// The choices of a restore.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    /// The state to restore.
    pub moment: Moment,
    /// Log index of the full backup to begin with. The default is the newest one before the moment.
    pub full: Option<u64>,
    /// Whether the restore fetches the period files.
    pub has_periods: bool,
}

/// A state that was built and proven.
#[derive(Clone, Debug)]
pub struct Rebuilt {
    /// The last entry, with the digest as of it.
    pub applied: Applied,
    /// The log index of that entry, and the time up to which the state is complete.
    pub point: Point,
    /// The full backup with which the restore began.
    pub full: Point,
    /// Log index of the last digest of the cluster that was compared.
    pub proven_at: u64,
    /// Names of the period files that were not restored.
    pub missing_periods: Vec<String>,
    /// Counts and sums of the state.
    pub summary: Summary,
}

/// Builds the requested state durably in the directory `root`. `scratch` is for temporary files on
/// the same file system. Neither may exist yet. `progress` gets the bytes so far and their total.
///
/// # Errors
/// If the backups do not cover the moment, an object is missing or wrong, or the disk fails. The
/// caller must then delete both directories.
pub fn rebuild(
    repository: &Repository<'_>,
    request: Request,
    root: &Path,
    scratch: &Path,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Rebuilt> {
    let catalog = Catalog::read(repository)?;
    let chain = catalog.chain_to(request.moment, request.full)?;
    let mut manifest = repository.manifest(chain.full)?;
    manifest
        .files
        .retain(|file| request.has_periods || !file.is_period());
    let total = manifest.bytes() + log_bytes(&catalog, &chain, request.moment);
    let mut done = 0;
    let mut advance = |bytes: u64| {
        done += bytes;
        progress(done.min(total), total);
    };
    let missing_periods = fetch_full(repository, chain.full, &manifest, root, &mut advance)?;

    let state = State::open(root, STATE_OPTIONS)?;
    let mut replay = Replay {
        state,
        moment: request.moment,
        scratch,
        saved: None,
        passed_ns: chain.full.time_ns,
    };
    let (mut proven_at, mut mismatch) = (chain.full.index, None);
    for name in &chain.segments {
        if replay.is_proven_at(proven_at) {
            break;
        }
        let segment = repository.segment(*name)?;
        replay.apply(&segment.entries)?;
        let own = replay.state.applied().digest;
        match segment.digest {
            // A leader with a wrong state uploads wrong digests until the majority stops it. The
            // digest of its successor still proves the entries.
            Some(digest) if digest == own => {
                (proven_at, mismatch) = (name.last, None);
                replay.passed_ns = name.time_ns.unwrap_or(0);
            }
            Some(digest) if mismatch.is_none() => {
                let why = format!(
                    "the cluster had the digest {} at log index {}, but the restore has {}. The \
                     entries after log index {proven_at} belong to another history, or the node \
                     that uploaded them was wrong",
                    hex::encode(digest),
                    name.last,
                    hex::encode(own)
                );
                mismatch = Some(repository.foreign(&name.path(), why));
            }
            _ => {}
        }
        advance(catalog.segments[name]);
    }
    if let Some(error) = mismatch {
        return Err(error);
    }
    let (applied, summary) = replay.finish()?;
    let complete_ns = match request.moment {
        Moment::Before(time_ns) => Some(time_ns),
        Moment::Index(index) if index < chain.end.index => None,
        Moment::Index(_) | Moment::Latest => Some(chain.end.time_ns),
    };
    Ok(Rebuilt {
        point: Point::of(&applied, complete_ns),
        applied,
        full: chain.full,
        proven_at,
        missing_periods,
        summary,
    })
}

/// Returns the size of the segments up to the first digest after `moment`.
fn log_bytes(catalog: &Catalog, chain: &Chain, moment: Moment) -> u64 {
    let mut bytes = 0;
    for name in &chain.segments {
        bytes += catalog.segments[name];
        match (name.proven_end(), moment) {
            (Some(end), Moment::Index(index)) if end.index >= index => break,
            (Some(end), Moment::Before(time_ns)) if end.time_ns >= time_ns => break,
            _ => {}
        }
    }
    bytes
}

/// Makes the full backup `full` the state in `root`. Returns the period files that it lacks.
fn fetch_full(
    repository: &Repository<'_>,
    full: Point,
    manifest: &SnapshotManifest,
    root: &Path,
    advance: &mut dyn FnMut(u64),
) -> Result<Vec<String>> {
    let dir = State::first_dir(root);
    fs::create_dir_all(&dir)?;
    for file in &manifest.files {
        let mut out = File::create_new(dir.join(&file.name))?;
        repository.download(full, file, &mut |part| {
            advance(part.len() as u64);
            Ok(out.write_all(part)?)
        })?;
        out.sync_all()?;
    }
    // Hashes cannot show that rows were already wrong on the node.
    if State::inspect_checkpoint(&dir)? != manifest.applied {
        return Err(repository.damaged(&full.manifest_path(), "it describes another state"));
    }
    State::count_checkpoint(&dir)?;
    let periods = State::period_files(&dir)?.into_keys();
    State::adopt(root)?;
    Ok(periods
        .filter(|name| manifest.find(name).is_none())
        .collect())
}

/// Applies entries, and saves a checkpoint when it passes the moment.
struct Replay<'a> {
    state: State,
    moment: Moment,
    scratch: &'a Path,
    /// The state in the checkpoint.
    saved: Option<Applied>,
    /// All further entries were acknowledged after this time.
    passed_ns: u64,
}

impl Replay<'_> {
    /// Returns whether the right digest at `index` proves the state of the moment.
    fn is_proven_at(&self, index: u64) -> bool {
        match (&self.saved, self.moment) {
            (Some(saved), _) => Point::of(saved, None).index <= index,
            (None, moment) => moment == Moment::Index(index),
        }
    }

    fn apply(&mut self, entries: &[LogEntry]) -> Result {
        for entry in entries {
            let applied = self.state.applied();
            // Segments overlap the full backup, and those of different leaders can overlap too.
            if entry.id.index <= Point::of(&applied, None).index {
                continue;
            }
            if self.saved.is_none() && self.is_later(entry, &applied)? {
                self.saved = Some(self.save()?);
            }
            self.state.apply(slice::from_ref(entry))?;
        }
        // Archiving keeps the journal as small as that of a node. After the moment, it would leave
        // period files that do not belong to the result.
        while self.saved.is_none() && self.state.archive_next(&|| true)? {}
        Ok(())
    }

    /// Returns whether `entry`, which follows `applied`, is after the moment.
    fn is_later(&self, entry: &LogEntry, applied: &Applied) -> Result<bool> {
        Ok(match self.moment {
            Moment::Index(index) => entry.id.index > index,
            Moment::Before(time_ns) if entry.kind == Kind::Commands => {
                let stamp_ns = Entry::parse(&entry.body).map_err(Fault::new)?.stamp_ns;
                // While the clocks disagree, entries have no stamp and log time stands still. Only
                // the uploads then show how late it is.
                (stamp_ns == 0 && self.passed_ns >= time_ns)
                    || log_time(applied.time_ns, stamp_ns).map_err(Fault::new)? >= time_ns
            }
            Moment::Before(_) | Moment::Latest => false,
        })
    }

    fn save(&self) -> Result<Applied> {
        Ok(self
            .state
            .checkpoint_with(self.scratch, PeriodFiles::None)?)
    }

    /// Returns to the state of the moment, and closes it.
    fn finish(self) -> Result<(Applied, Summary)> {
        if self.saved.is_some() {
            self.state.install(self.scratch)?;
        } else {
            self.save()?;
        }
        self.state.close()?;
        let applied = self.state.applied();
        drop(self.state);
        // This also computes the digest again, from the records that are now on the disk.
        let summary = State::summarize(self.scratch)?;
        directory::remove(self.scratch)?;
        Ok((applied, summary))
    }
}
