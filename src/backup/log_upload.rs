//! Uploads the committed log. Each round continues from what the target has, so it needs nothing
//! from an earlier leader, and notices if the target was emptied or replaced.

use std::io;
use std::ops::Range;

use quorate_storage::{Applied, LogEntry};

use crate::catalog::{continuation, fork, fulls, segments};
use crate::error::{Error, Result};
use crate::objects::{FORKS, Gap, HEAD, Head, Point, Segment, SegmentName};
use crate::repository::Repository;

/// Maximum size of the entries in a segment. From 8 MiB on, the allocator of a node would get new
/// pages from the system for each one.
pub const SEGMENT_BYTES: u64 = 7 << 20;

/// Reads the log of a node as [`quorate_storage::log::Log::read`] does.
pub type ReadLog<'a> = dyn Fn(Range<u64>, u64) -> io::Result<Vec<LogEntry>> + 'a;

/// The end of the log in the target.
pub struct Uploaded {
    pub head: Option<Head>,
    /// Log index of the last entry. It is beyond the head after an interrupted round.
    pub index: Option<u64>,
}

/// The state of the node that uploads. It must be read after [`Uploaded`], or it could seem to be
/// behind the target.
pub struct Present {
    pub epoch: u64,
    pub applied: Applied,
    /// See [`Point::of`]. Without it, another node may lead, and may have more entries.
    pub confirmed_ns: Option<u64>,
}

/// The result of a round that has something to report.
pub struct Round {
    /// The next head. The caller writes it.
    pub head: Head,
    pub gap: Option<Gap>,
}

/// Reads the head. A missing or damaged one is `None`, because the next round replaces it. So is a plain
/// one from before the first key.
pub fn usable_head(repository: &Repository<'_>) -> Result<Option<Head>> {
    match repository.head() {
        // This node may run on a copy from before that key, and cannot compare the histories.
        Err(Error::WrongKey { .. }) if repository.has_unknown_key(HEAD)? => {
            let why = "it has a key that this node lacks. If that key is lost, choose another backup_target";
            Err(repository.foreign(HEAD, why))
        }
        Err(error) if error.is_loss() => Ok(None),
        head => head.map(Some),
    }
}

/// Returns the log index up to which intact segments continue the log after `index`. The round that
/// wrote them was interrupted, so it may not have read the last one back.
fn readable_end(repository: &Repository<'_>, index: u64) -> Result<u64> {
    let mut listed = segments(repository, index)?;
    while let Some(last) = continuation(&listed, index).pop() {
        match repository.segment(last) {
            Err(error) if error.is_loss() => listed.remove(&last),
            read => return read.map(|_| last.last),
        };
    }
    Ok(index)
}

impl Uploaded {
    /// Finds the end of the log. `own` is the head of this node's last round, if that succeeded.
    pub fn find(repository: &Repository<'_>, own: Option<&Head>) -> Result<Uploaded> {
        let head = usable_head(repository)?;
        let index = match &head {
            // A list costs much more than a read, so the usual round does without it.
            Some(head) if Some(head) == own => Some(head.end.index),
            Some(Head { end, .. }) => Some(readable_end(repository, end.index)?),
            None => match segments(repository, 0)?.pop_last() {
                Some((name, _)) => Some(name.last),
                None => fulls(repository)?.pop().map(|full| full.index),
            },
        };
        Ok(Uploaded { head, index })
    }

    /// Uploads the entries up to `present`.
    pub fn extend(
        self,
        repository: &Repository<'_>,
        present: &Present,
        log: &ReadLog<'_>,
    ) -> Result<Option<Round>> {
        // A later state has all writes that the head has, so the end of the backups does not go back.
        let known_ns = self.head.as_ref().map(|head| head.end.time_ns);
        let end = Point::of(&present.applied, present.confirmed_ns.or(known_ns));
        let leads = present.confirmed_ns.is_some();
        if !leads && self.index.is_none_or(|index| index >= end.index) {
            return Ok(None);
        }
        self.check_history(repository, end, log)?;
        let is_idle = self
            .head
            .as_ref()
            .is_some_and(|head| head.end.index == end.index);
        let gap = match self.index {
            Some(after) if !is_idle => upload(repository, after, end, present.applied.digest, log)?,
            _ => None,
        };
        match gap {
            // The leader may still have these entries.
            Some(_) if !leads => return Ok(None),
            Some(gap) => repository.write(&gap.path(), &())?,
            None => {}
        }
        let mut head = Head {
            epoch: present.epoch,
            start: end,
            end,
            entry_hash: entry_hash(log, end.index)?,
            restorable: None,
            full: None,
        };
        if let Some(before) = self.head {
            (head.restorable, head.full) = (before.restorable, before.full);
            // A wipe may have purged the last entry since its upload.
            if is_idle {
                head.entry_hash = head.entry_hash.or(before.entry_hash);
            }
            if gap.is_none() {
                head.start = before.start;
                if before.restorable == Some(before.end) {
                    head.restorable = Some(end);
                }
            }
        }
        Ok(Some(Round { head, gap }))
    }

    /// Fails if the target has entries that this cluster never had. That happens if nodes run on
    /// copies of disks, which keep the id of the cluster. No node can tell whether it is the copy, so
    /// this records the fact for the restore.
    fn check_history(&self, repository: &Repository<'_>, end: Point, log: &ReadLog<'_>) -> Result {
        let hashes = match &self.head {
            Some(head) => head.entry_hash.zip(entry_hash(log, head.end.index)?),
            None => None,
        };
        if self.index > Some(end.index) || hashes.is_some_and(|(theirs, ours)| theirs != ours) {
            if fork(repository)?.is_none() {
                repository.write(&format!("{FORKS}/{}", end.name()), &())?;
            }
            let why = "the target has another history of this cluster, so these nodes or others run \
                       on copies of its disks. Choose another backup_target";
            return Err(repository.foreign(HEAD, why));
        }
        Ok(())
    }
}

/// Uploads the entries after the log index `after` and up to `end`, where the state has `digest`.
/// Returns the gap if some of them are purged.
fn upload(
    repository: &Repository<'_>,
    mut after: u64,
    end: Point,
    digest: [u8; 32],
    log: &ReadLog<'_>,
) -> Result<Option<Gap>> {
    loop {
        let entries = log(after + 1..end.index + 1, SEGMENT_BYTES)?;
        if after < end.index
            && entries
                .first()
                .is_none_or(|first| first.id.index != after + 1)
        {
            return Ok(Some(Gap { after, end }));
        }
        let last = after + entries.len() as u64;
        let is_final = last == end.index;
        let name = SegmentName {
            last,
            after,
            time_ns: is_final.then_some(end.time_ns),
        };
        let digest = is_final.then_some(digest);
        repository.write(&name.path(), &Segment { entries, digest })?;
        if is_final {
            return Ok(None);
        }
        after = last;
    }
}

/// Returns a hash of the entry at `index`, if the log has it.
fn entry_hash(log: &ReadLog<'_>, index: u64) -> io::Result<Option<[u8; 32]>> {
    Ok(log(index..index + 1, 1)?.first().map(|entry| {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&entry.id.term.to_le_bytes());
        hasher.update(&entry.body).finalize().into()
    }))
}
