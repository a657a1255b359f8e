//! Export of the applied log: every command that a node has applied, in order, with its outcome.
//!
//! The write-ahead log contains the commands, and the journal of the state contains their results. An export begins with the first
//! entry that the write-ahead log still contains. It derives the state before this entry from the journal, and then applies each
//! entry again to learn the outcome of every command. An export fails if the results differ from the journal, or if the digest of
//! the journal differs from the digest that the node has stored.
//!
//! Once a part of the journal is archived, the state before the first entry is gone. The export
//! then begins after the floor at the earliest, and has only the outcomes that the records of each
//! entry show ([`line::pair`]). The same holds once a purged entry has set personal values, which the journal lacks.
//!
//! [`export`] reads the data directory of a stopped node. A running node only returns its log and its journal, in pages (see
//! [`page`]). The client that receives the pages uses [`ExportPages`] to apply the entries, so the node needs no memory for this.
//! A page can be requested at any time, because applied entries never change.
//!
//! [`ExportPages::take`] keeps the derived state in memory. The command line keeps it on the disk instead: see [`Replica`].

#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub(super) mod line;
mod replica;

pub use line::Line;
pub use replica::Replica;

use std::collections::{BTreeMap, btree_map};
use std::io;
use std::path::Path;

use quorate_machine::personal::VALUE_ROWS;
use quorate_machine::{Fault, Memory, Record, since};
use serde::{Deserialize, Serialize};

use super::log::{Entries, Log, LogState};
use super::state::{Floor, Journal, JournalReader, JournalRow, Journaled, State, journal_index};
use super::{Applied, Kind, LogEntry, LogId, OpenError};

/// The last log entry of an export, and the chain digest of the state after this entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exported {
    /// Log index of the last exported entry.
    pub index: u64,
    /// Chain digest after the last exported entry: a hash over all results so far. All nodes have the same digest after the same
    /// entry.
    pub digest: [u8; 32],
}

/// Exports the commands that a stopped node has applied: calls `each` for every command, in order. `log` and `state` are the directories
/// of its log and of its state. The entries are applied to `replica`. If `until` is given, the export ends with that log index.
/// This call blocks the thread.
///
/// # Errors
/// If the log or the state cannot be read, if they do not match each other or the stored digest, if the node has not applied
/// entry `until`, or if `each` fails. After an error, the caller must discard the commands that `each` has received.
pub fn export(
    log: &Path,
    state: &Path,
    replica: &mut dyn Replica,
    until: Option<u64>,
    mut each: impl FnMut(&Line) -> io::Result<()>,
) -> Result<Exported, OpenError> {
    let entries = Entries::open(log)?;
    let read = |index: u64| entries.get(index).map_err(|error| error.to_string());
    let journal = Journal::open(state)?;
    let last = journal.applied().log_id.map_or(0, |id| id.index);
    let first = begin(entries.first(), entries.end(), journal.applied().log_id);
    let mut export = Export::new(first, until, journal.floor().into())?;
    let name = |number| journal.account(number).map(|fixed| fixed.id);
    journal.follow(|journaled| export.journaled(replica, journaled, &read, &name, &mut each))?;
    export.silent(last, &read).map_err(OpenError)?;
    export.end(last)
}

/// Returns the index of the first entry that can be exported. The log contains the entries `first..end`, and `applied` is the
/// last applied entry.
///
/// If the log ends before `applied`, nothing can be exported from it. In this case, the node has installed a snapshot and has not
/// yet purged its old log. That log may contain entries that were never committed, because their leader had no contact with a
/// quorum.
fn begin(first: u64, end: u64, applied: Option<LogId>) -> u64 {
    match applied {
        Some(applied) if end <= applied.index => applied.index + 1,
        _ => first,
    }
}

/// The state of an export that is in progress.
#[derive(Clone, Debug)]
struct Export {
    /// False if the state cannot be derived, because the export began after a floor, or after personal values.
    derives_state: bool,
    /// Index of the first entry that is exported.
    first: u64,
    /// Log index of the next entry that must be checked.
    next: u64,
    until: Option<u64>,
    digest: [u8; 32],
}

impl Export {
    /// Begins an export after `floor`, or with the entry at `first` if that is later.
    fn new(first: u64, until: Option<u64>, floor: Mark) -> Result<Export, OpenError> {
        let archived = floor.index;
        if let Some(until) = until.filter(|until| *until < archived) {
            let what = format!(
                "the journal is closed up to {archived}, so the digest at {until} is not known any more"
            );
            return Err(OpenError(what));
        }
        let first = if archived > 0 {
            first.max(archived.saturating_add(1))
        } else {
            first
        };
        Ok(Export {
            derives_state: archived == 0,
            first,
            next: first,
            until,
            digest: floor.digest,
        })
    }

    /// Skips the entries that the log no longer contains, unless they were already exported. `first` is the index of the first
    /// entry in the log.
    fn leave_out(&mut self, first: u64) {
        if first > self.next {
            (self.first, self.next) = (first, first);
        }
    }

    /// Processes `journaled`, the next entry in the journal. Every entry of the type [`Kind::Commands`] is in the journal, so
    /// this function also checks that the entries between the previous one and this one are of other types.
    fn journaled(
        &mut self,
        replica: &mut dyn Replica,
        journaled: &Journaled,
        read: &impl Fn(u64) -> Result<Option<LogEntry>, String>,
        name: &line::Name<'_>,
        each: &mut impl FnMut(&Line) -> io::Result<()>,
    ) -> Result<(), String> {
        let index = journaled.index;
        let in_entry = |what: String| format!("entry {index}: {what}");
        let there = |index: u64| {
            let missing = || format!("entry {index} is in the journal, but not in the log");
            read(index)?.ok_or_else(missing)
        };
        if self.until.is_none_or(|until| index <= until) {
            self.digest = journaled.digest;
        }
        if index < self.first {
            let has_values = |record: &Record<'_>| matches!(record, Record::Row(key, _) if key.starts_with(VALUE_ROWS));
            if self.derives_state
                && journaled
                    .records()
                    .map_err(in_entry)?
                    .iter()
                    .any(has_values)
            {
                self.derives_state = false;
            }
            if self.derives_state {
                replica.follow(journaled).map_err(in_entry)?;
            }
            return Ok(());
        }
        for silent in self.next..index {
            if there(silent)?.kind == Kind::Commands {
                return Err(format!(
                    "entry {silent} has commands, but no records in the journal"
                ));
            }
        }
        self.next = index + 1;
        let lines = if self.derives_state {
            replica.apply(&there(index)?)
        } else {
            let records = journaled.records().map_err(in_entry)?;
            line::pair(&there(index)?, journaled.time_ns, &records, name)
        };
        let lines = lines.map_err(|fault| in_entry(fault.to_string()))?;
        if self.derives_state && replica.digest() != journaled.digest {
            return Err(in_entry(
                "its commands have other results than those in the journal".to_owned(),
            ));
        }
        if self.until.is_some_and(|until| index > until) {
            return Ok(());
        }
        for line in lines {
            each(&line).map_err(|error| format!("cannot write: {error}"))?;
        }
        Ok(())
    }

    /// Checks that no entry of the type [`Kind::Commands`] is missing at the end of the journal. `last` is the index of the last
    /// applied entry.
    fn silent(
        &mut self,
        last: u64,
        read: &impl Fn(u64) -> Result<Option<LogEntry>, String>,
    ) -> Result<(), String> {
        for silent in self.next..=last {
            if read(silent)?.is_some_and(|entry| entry.kind == Kind::Commands) {
                return Err(format!(
                    "entry {silent} has commands and should be applied, but has no records in the journal"
                ));
            }
        }
        self.next = self.next.max(last + 1);
        Ok(())
    }

    /// Returns the last entry of the export and its digest. `last` is the index of the last applied entry. All entries up to this
    /// index must have been checked.
    fn end(&self, last: u64) -> Result<Exported, OpenError> {
        match self.until {
            Some(until) if until > last => Err(OpenError(format!(
                "entries are applied only up to {last}, not up to {until}"
            ))),
            _ => Ok(Exported {
                index: self.until.unwrap_or(last),
                digest: self.digest,
            }),
        }
    }
}

/// Version of the encoding of pages.
const FORMAT: u32 = 1;
/// Approximate maximum size of the journal rows in a page, in bytes. The same maximum applies to the log entries in the page. A
/// page contains at least one entry, even if this entry is larger.
const PAGE_BYTES: usize = 4 << 20;

/// A page: a part of the applied log, with the journal rows of the same entries.
#[derive(Debug, Serialize, Deserialize)]
struct Page {
    format: u32,
    /// The last entry that the node had applied when it created the page.
    applied: Mark,
    /// Index of the first entry that the node can export.
    first: u64,
    /// Index of the last entry in the page. The page begins with the entry that was requested.
    upto: u64,
    rows: Vec<JournalRow>,
    entries: Vec<LogEntry>,
}

/// The bytes after a page, if the client may be unable to derive the state.
#[derive(Debug, Default, Serialize, Deserialize)]
struct ArchivedPart {
    /// The last archived entry.
    floor: Mark,
    /// Ids of the accounts that the entries of the page name by number.
    accounts: BTreeMap<u64, String>,
}

impl From<Floor> for Mark {
    fn from(floor: Floor) -> Mark {
        Mark {
            index: floor.index,
            time_ns: floor.progress.time_ns,
            digest: floor.progress.digest,
        }
    }
}

/// Index of an entry, with the log time and the chain digest as of that entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Mark {
    index: u64,
    time_ns: u64,
    digest: [u8; 32],
}

/// Returns a page of the applied log for [`ExportPages`]. The page begins with entry `from`. The page ends with entry `to` or
/// with the last applied entry, whichever comes first, or earlier if it would become too large. This call blocks the thread.
///
/// # Errors
/// If the disk fails, or if data on it is damaged.
pub fn page(log: &Log, state: &State, from: u64, to: Option<u64>) -> Result<Vec<u8>, Fault> {
    page_of(PAGE_BYTES, log, state, from, to)
}

/// Returns a page as [`page`] does, but with `bytes_max` instead of [`PAGE_BYTES`].
pub(crate) fn page_of(
    bytes_max: usize,
    log: &Log,
    state: &State,
    from: u64,
    to: Option<u64>,
) -> Result<Vec<u8>, Fault> {
    let Applied {
        log_id,
        time_ns,
        digest,
        ..
    } = state.applied();
    let applied = Mark {
        index: log_id.map_or(0, |id| id.index),
        time_ns,
        digest,
    };
    let to = to.map_or(applied.index, |to| to.min(applied.index));
    let (mut rows, mut upto, floor) = state.journal(from, to, bytes_max)?;
    let after = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
    // The state of the log is read only after the journal, because a snapshot may have been installed in the meantime. The log
    // entries before that snapshot are then purged.
    let LogState { purged, last, .. } = log.state();
    let first = begin(after(purged), after(last), log_id);
    let wanted = from
        .max(first)
        .max(floor.index + u64::from(floor.index > 0))..upto + 1;
    let mut entries = Vec::new();
    if !wanted.is_empty() {
        let read = log.read(wanted, bytes_max as u64);
        entries = read.map_err(|error| Fault::new(format!("cannot read the log: {error}")))?;
    }
    if let Some(last) = entries.last().map(|entry| entry.id.index) {
        upto = upto.min(last);
        rows.retain(|(key, _)| journal_index(key) <= upto);
    }
    let mut archived = ArchivedPart {
        floor: floor.into(),
        accounts: BTreeMap::new(),
    };
    let may_lack_state =
        floor.index > 0 || (first > 0 && state.cluster_version() >= since::PERSONAL_VALUES);
    for entry in entries.iter().filter(|_| may_lack_state) {
        for number in line::accounts(entry)? {
            if let btree_map::Entry::Vacant(new) = archived.accounts.entry(number) {
                new.insert(state.account_id(number)?);
            }
        }
    }
    let page = Page {
        format: FORMAT,
        applied,
        first,
        upto,
        rows,
        entries,
    };
    let bytes = if may_lack_state {
        postcard::to_stdvec(&(page, archived))
    } else {
        postcard::to_stdvec(&page)
    };
    Ok(bytes.expect("plain data into memory"))
}

/// Creates an export from the pages that a running node returns. The first page determines the end of the export: entries that
/// the node applies later are not included.
#[derive(Clone, Debug)]
pub struct ExportPages {
    until: Option<u64>,
    next: u64,
    under_way: Option<UnderWay>,
    /// The replica of [`ExportPages::take`].
    memory: Memory,
}

#[derive(Clone, Debug)]
struct UnderWay {
    /// The last entry that the node had applied when it created the first page. The export ends with this entry. After this
    /// entry, the digest of the journal must equal the digest in this field. `None` until the first page has arrived.
    end: Option<Mark>,
    follower: JournalReader,
    export: Export,
}

impl ExportPages {
    /// Begins an export. If `until` is given, the export ends with that log index.
    pub fn new(until: Option<u64>) -> ExportPages {
        ExportPages {
            until,
            next: 0,
            under_way: None,
            memory: Memory::without_old_values(),
        }
    }

    /// Returns the log indexes to request in the next page: the first one, and the last one if it is already known.
    pub fn wanted(&self) -> (u64, Option<u64>) {
        let end = self.under_way.as_ref().and_then(|way| way.end);
        (self.next, end.map(|end| end.index))
    }

    /// Continues a finished export with the entries that the node has applied since then. Entries that the log no longer contains
    /// are skipped. If entries were skipped, [`ExportPages::first`] returns a higher index afterwards.
    pub fn go_on(&mut self) {
        if let Some(way) = &mut self.under_way {
            way.end = None;
        }
    }

    /// Returns the index of the first log entry in the part of the export that has no gaps. This part continues to the end of the
    /// export. Returns `None` until the first page has been processed.
    pub fn first(&self) -> Option<u64> {
        Some(self.under_way.as_ref()?.export.first)
    }

    /// Processes the page that was requested, and passes each command in it to `each`, in order. After the last page, returns the
    /// last entry of the export. Before that, returns `None`. This call blocks the thread if `each` does.
    ///
    /// # Errors
    /// If the bytes are not a page, if the log and the journal do not match each other or the stored digest, if the node has
    /// applied fewer entries than the export needs, or if `each` fails. After an error, the caller must discard the commands that
    /// `each` has received.
    pub fn take(
        &mut self,
        page: &[u8],
        each: impl FnMut(&Line) -> io::Result<()>,
    ) -> Result<Option<Exported>, OpenError> {
        let mut memory = std::mem::take(&mut self.memory);
        let taken = self.take_into(&mut memory, page, each);
        self.memory = memory;
        taken
    }

    /// Processes a page as [`ExportPages::take`] does, but applies its entries to `replica`, which must be the same for all pages.
    pub fn take_into(
        &mut self,
        replica: &mut dyn Replica,
        page: &[u8],
        mut each: impl FnMut(&Line) -> io::Result<()>,
    ) -> Result<Option<Exported>, OpenError> {
        let decoded = postcard::take_from_bytes(page).and_then(|(page, rest)| match rest {
            [] => Ok((page, ArchivedPart::default())),
            rest => Ok((page, postcard::from_bytes(rest)?)),
        });
        let (page, archived): (Page, ArchivedPart) = decoded.map_err(|error| {
            OpenError(format!(
                "the answer is not a page of an applied log: {error}"
            ))
        })?;
        if page.format != FORMAT {
            return Err(OpenError(format!(
                "the page has format {}, but this program supports {FORMAT}",
                page.format
            )));
        }
        let next = page.upto.checked_add(1);
        let next = next.ok_or_else(|| OpenError("the page has no valid end".to_owned()))?;
        if page.upto < self.next {
            return Err(OpenError(format!(
                "the node has applied less than index {}, which another node had applied",
                self.next
            )));
        }
        let floor = archived.floor;
        let way = match &mut self.under_way {
            Some(_) if floor.index > 0 && floor.index >= self.next => {
                let next = self.next;
                let what = format!(
                    "entry {next} is not in the journal: it was purged meanwhile. Start again"
                );
                return Err(OpenError(what));
            }
            Some(way) => way,
            none => none.insert(UnderWay {
                end: None,
                follower: JournalReader::after(floor.time_ns, floor.digest),
                export: Export::new(page.first, self.until, floor)?,
            }),
        };
        let end = match way.end {
            Some(end) => end,
            None => {
                way.export.leave_out(page.first);
                *way.end.insert(page.applied)
            }
        };
        self.next = next;
        way.take(replica, &page, &archived.accounts, &mut each)
            .map_err(OpenError)?;
        if page.upto < end.index {
            return Ok(None);
        }
        let check = way.follower.check(&end.digest, end.time_ns);
        check.map_err(OpenError)?;
        way.export.end(end.index).map(Some)
    }
}

impl UnderWay {
    fn take(
        &mut self,
        replica: &mut dyn Replica,
        page: &Page,
        accounts: &BTreeMap<u64, String>,
        each: &mut impl FnMut(&Line) -> io::Result<()>,
    ) -> Result<(), String> {
        let entries = page.entries.iter().map(|entry| (entry.id.index, entry));
        let entries: BTreeMap<u64, &LogEntry> = entries.collect();
        let first = self.export.first;
        let read = |index: u64| match entries.get(&index) {
            Some(entry) => Ok(Some((*entry).clone())),
            None if index < first => Ok(None),
            None => Err(format!(
                "entry {index} is not in the log: it was purged meanwhile, or another node answered. Start again with a \
                 single endpoint"
            )),
        };
        let name = |number| {
            let missing = || Fault::new(format!("the page lacks account number {number}"));
            accounts.get(&number).cloned().ok_or_else(missing)
        };
        let export = &mut self.export;
        let mut whole = |journaled: &_| export.journaled(replica, journaled, &read, &name, each);
        for (key, value) in &page.rows {
            self.follower.row(key, value, &mut whole)?;
        }
        self.export.silent(page.upto, &read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_that_no_other_could_follow_is_refused() {
        let page = Page {
            format: FORMAT,
            applied: Mark {
                index: u64::MAX,
                time_ns: 0,
                digest: [0; 32],
            },
            first: 0,
            upto: u64::MAX,
            rows: Vec::new(),
            entries: Vec::new(),
        };
        let page = postcard::to_stdvec(&page).unwrap();
        let taken = ExportPages::new(None).take(&page, |_| Ok(()));
        assert!(taken.unwrap_err().0.contains("valid end"));
    }
}
