//! Builds the state of one moment from a full backup and the log after it, and proves it.
//!
//! Only the ends of some segments have a digest. For a moment between two of them, the restore
//! saves a checkpoint, applies the entries up to the next digest, and then returns to the
//! checkpoint. Each digest is a hash over the one before it, so the later one proves the earlier.

use std::fs::{self, File};
use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::Path;
use std::slice;

use quorate_machine::entry::Entry;
use quorate_machine::{Fault, log_time};
use quorate_storage::OpenError;
use quorate_storage::snapshot::SnapshotManifest;
use quorate_storage::state::{PeriodFiles, State, StateOptions, Summary};
use quorate_storage::{Applied, Kind, LogEntry, directory};

use crate::catalog::{Catalog, Chain, Moment, ends_at};
use crate::clocks::{check_time, stamp_of};
use crate::error::{Error, Result};
use crate::files::Files;
use crate::objects::{Point, SegmentName};
use crate::read_ahead::read_segments;
use crate::repository::Repository;

/// A restore serves no reads, so it needs less memory than a node.
const STATE_OPTIONS: StateOptions = StateOptions {
    index_flush_journal_bytes: 128 << 20,
    cache_bytes: 64 << 20,
    accounts_bytes: 256 << 20,
    id_filter_bytes: 512 << 20,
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
    /// If it is set, the restore does not begin unless about this many bytes of the disk would stay free.
    pub spare_bytes: Option<u64>,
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
    let mut catalog = Catalog::read(repository)?;
    match (&catalog.fork, request.moment) {
        (Some(fork), Moment::Index(_)) => tracing::warn!("{fork}"),
        (Some(fork), _) => return Err(fork.clone()),
        (None, Moment::Before(time_ns)) => check_time(repository, &catalog, time_ns)?,
        (None, _) => {}
    }
    let chosen = choose_full(repository, &mut catalog, request);
    let (chain, files, mut manifest) =
        chosen.map_err(|error| with_last_readable(error, repository, &catalog))?;
    manifest
        .files
        .retain(|file| request.has_periods || !file.is_period());
    let total = manifest.bytes() + log_bytes(&catalog, &chain, request.moment);
    if let Some(spare) = request.spare_bytes {
        check_room(directory::holder(root), total, spare)?;
    }
    let mut done = 0;
    let mut advance = |bytes: u64| {
        done += bytes;
        progress(done.min(total), total);
    };
    let missing_periods = fetch_full(repository, files, &manifest, root, &mut advance)?;

    let state = State::open(root, STATE_OPTIONS).map_err(OpenError::from)?;
    let mut replay = Replay {
        state,
        moment: request.moment,
        scratch,
        saved: None,
        proven: chain.full,
        mismatch: None,
        is_undated: false,
    };
    replay.follow(repository, &catalog, &chain, &mut advance)?;
    let end = proven_end(repository, &mut catalog, replay.proven)?;
    if matches!(request.moment, Moment::Before(time_ns) if time_ns > end.time_ns && !replay.is_proven())
    {
        return Err(ends_at(
            end,
            "no readable object shows that the backups reach this moment",
        ));
    }
    let (proven_at, is_undated) = (replay.proven.index, replay.is_undated);
    let (applied, summary) = replay.finish()?;
    let complete_ns = match request.moment {
        Moment::Before(_) if is_undated => {
            tracing::warn!(
                "the clocks of the nodes disagreed around this moment, so its writes have no time. The \
                 result can have later writes, or lack earlier ones. --at-index is exact"
            );
            None
        }
        Moment::Before(time_ns) => Some(time_ns),
        Moment::Index(index) if index < chain.end.index => None,
        Moment::Index(_) | Moment::Latest => Some(end.time_ns),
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

fn check_room(dir: &Path, needed: u64, spare: u64) -> Result {
    let free = directory::free_space(dir)?.bytes;
    if free < needed.saturating_add(spare) {
        return Err(Error::Local(format!(
            "{} has {} MiB free, but the state needs {} MiB, and the node {} MiB (disk_low_bytes): choose another disk with \
             --scratch",
            directory::holder(dir).display(),
            free >> 20,
            needed.div_ceil(1 << 20),
            spare >> 20
        )));
    }
    Ok(())
}

/// Returns the chain for `request`, with its full backup. An earlier one gives the same state, so
/// it takes the place of one whose manifest is lost.
fn choose_full<'a>(
    repository: &'a Repository<'a>,
    catalog: &mut Catalog,
    request: Request,
) -> Result<(Chain, Files<'a>, SnapshotManifest)> {
    let mut chain = catalog.chain_to(request.moment, request.full)?;
    loop {
        let error = match Files::open(repository, chain.full) {
            Err(error) if error.is_loss() => error,
            opened => return opened.map(|(files, manifest)| (chain, files, manifest)),
        };
        catalog.fulls.retain(|full| *full != chain.full);
        chain = match catalog.chain_to(request.moment, request.full) {
            Ok(earlier) if earlier.end.index >= chain.end.index => earlier,
            _ => return Err(error),
        };
        tracing::warn!("{error}. The restore begins with an earlier full backup");
    }
}

/// Adds the last state that the present keys can restore to an `error` about a missing key.
fn with_last_readable(error: Error, repository: &Repository<'_>, catalog: &Catalog) -> Error {
    let Error::WrongKey { object, why } = &error else {
        return error;
    };
    // After a failed read, the state could be too early, so none is named.
    let Ok(Some(last)) = last_readable(repository, catalog) else {
        return error;
    };
    Error::WrongKey {
        object: object.clone(),
        why: ends_at(last, why).to_string(),
    }
}

fn last_readable(repository: &Repository<'_>, catalog: &Catalog) -> Result<Option<Point>> {
    for &full in catalog.fulls.iter().rev() {
        if repository.has_unknown_key(&full.manifest_path())? {
            continue;
        }
        let mut last = full;
        for name in catalog.chain(full).segments {
            if repository.has_unknown_key(&name.path())? {
                break;
            }
            last = name.proven_end().unwrap_or(last);
        }
        return Ok(Some(last));
    }
    Ok(None)
}

/// Returns the state `proven` with the latest time that a readable object gives it. A name alone
/// proves nothing, because it needs no key.
fn proven_end(repository: &Repository<'_>, catalog: &mut Catalog, proven: Point) -> Result<Point> {
    loop {
        let end = catalog.prolonged(proven);
        if end == proven || !catalog.fulls.contains(&end) {
            return Ok(end);
        }
        match Files::open(repository, end) {
            Err(error) if error.is_loss() => catalog.fulls.retain(|full| *full != end),
            opened => return opened.map(|_| end),
        }
    }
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

/// Makes the full backup in `files` the state in `root`. Returns the period files that it lacks.
fn fetch_full(
    repository: &Repository<'_>,
    files: Files<'_>,
    manifest: &SnapshotManifest,
    root: &Path,
    advance: &mut dyn FnMut(u64),
) -> Result<Vec<String>> {
    let dir = State::first_dir(root);
    fs::create_dir_all(&dir)?;
    for file in &manifest.files {
        let mut out = File::create_new(dir.join(&file.name))?;
        files.download(file, &mut |part| {
            advance(part.len() as u64);
            Ok(out.write_all(part)?)
        })?;
        out.sync_all()?;
    }
    // Hashes cannot show that rows were already wrong on the node.
    if State::inspect_checkpoint(&dir)? != manifest.applied {
        return Err(repository.damaged(&files.full.manifest_path(), "it describes another state"));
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
    /// The last state that a digest has proven.
    proven: Point,
    /// The first wrong digest after that state.
    mismatch: Option<Error>,
    /// Whether the last write before the moment or the first one after it has no stamp.
    is_undated: bool,
}

impl Replay<'_> {
    /// Applies the segments of `chain` until a digest proves the state of the moment.
    fn follow(
        &mut self,
        repository: &Repository<'_>,
        catalog: &Catalog,
        chain: &Chain,
        advance: &mut dyn FnMut(u64),
    ) -> Result {
        if self.is_proven() {
            return Ok(());
        }
        let mut loss = None;
        let segments = chain
            .segments
            .iter()
            .map(|name| (*name, catalog.segments[name]));
        read_segments(repository, segments, |name, read| {
            advance(catalog.segments[&name]);
            let index = self.index();
            let is_over = match read {
                Err(error) if error.is_loss() => {
                    loss = Some(error);
                    // A leader uploads the entries again if it finds its last segment damaged.
                    let mut later = chain.segments.iter().filter(|other| **other > name);
                    later.all(|other| other.after > index)
                }
                _ if name.after > index => false,
                read => {
                    let segment = read?;
                    self.apply(&segment.entries)?;
                    self.compare(repository, name, segment.digest);
                    self.is_proven()
                }
            };
            Ok(if is_over {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            })
        })?;
        if let Some(error) = self.mismatch.take() {
            return Err(error);
        }
        let Some(loss) = loss else { return Ok(()) };
        let reached = catalog.prolonged(self.proven);
        let is_enough = reached.index == chain.end.index
            || matches!(self.moment, Moment::Before(time_ns) if time_ns <= reached.time_ns);
        if self.is_proven() || (is_enough && self.index() == reached.index) {
            tracing::warn!("{loss}. This restore does not need it");
            return Ok(());
        }
        Err(ends_at(reached, &loss.to_string()))
    }

    /// Compares the state with the `digest` of the segment `name`, which was just applied.
    fn compare(
        &mut self,
        repository: &Repository<'_>,
        name: SegmentName,
        digest: Option<[u8; 32]>,
    ) {
        let Some((digest, end)) = digest.zip(name.proven_end()) else {
            return;
        };
        let own = self.state.applied().digest;
        // A leader with a wrong state uploads wrong digests until the majority stops it. The digest
        // of its successor still proves the entries.
        if digest == own {
            (self.proven, self.mismatch) = (end, None);
        } else if self.mismatch.is_none() {
            let why = format!(
                "the cluster had the digest {} at log index {}, but the restore has {}. The entries \
                 after log index {} belong to another history, or the node that uploaded them was wrong",
                hex::encode(digest),
                name.last,
                hex::encode(own),
                self.proven.index
            );
            self.mismatch = Some(repository.foreign(&name.path(), why));
        }
    }

    fn index(&self) -> u64 {
        Point::of(&self.state.applied(), None).index
    }

    /// Returns whether a digest has proven the state of the moment.
    fn is_proven(&self) -> bool {
        match (&self.saved, self.moment) {
            (Some(saved), _) => Point::of(saved, None).index <= self.proven.index,
            (None, moment) => moment == Moment::Index(self.proven.index),
        }
    }

    fn apply(&mut self, entries: &[LogEntry]) -> Result {
        for entry in entries {
            let applied = self.state.applied();
            // Segments overlap the full backup, and those of different leaders can overlap too.
            if entry.id.index <= Point::of(&applied, None).index {
                continue;
            }
            if self.saved.is_none() {
                let stamp_ns = stamp_of(entry);
                if self.is_later(entry, &applied)? {
                    self.saved = Some(self.save()?);
                    self.is_undated |= stamp_ns == Some(0);
                } else if let Some(stamp_ns) = stamp_ns {
                    self.is_undated = stamp_ns == 0;
                }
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
                (stamp_ns == 0 && self.proven.time_ns >= time_ns)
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
