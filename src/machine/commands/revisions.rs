//! Revisions, and the past of keys.
//!
//! A command that changes at least one key takes the next *revision*, and all its changes share it.
//! The log index cannot serve as this number, because one entry has many commands. Revisions begin
//! when the cluster reaches version 3. Earlier keys have revision 1.
//!
//! The past of keys is in the journal. The record of a change names the write that it replaces. That write leaves the journal first, so
//! a copy of an old value precedes the change. Values that were written since the last *mark* need no copy, which keeps frequent writes
//! cheap. A mark also tells readers where a revision is in the journal. The past is therefore complete from the oldest mark on, except
//! for values beyond the limits in `commands/copies.rs`.
//!
//! | key | value |
//! |---|---|
//! | `r` | the [`Counter`]; from cluster version 4 on followed by its [`Removals`], and by its range of version tags unless that is 0 |
//! | `R`, revision u64 (big-endian) | log index u64 of the entry with this revision; a mark |

use serde::{Deserialize, Serialize};

use super::copies::{Cause, Copies};
use super::owners::LeaseCounts;
use super::work::Work;
use super::{cluster_version, lease_rows};
use crate::fault::Fault;
use crate::mutants::{self, Mutant};
use crate::record::Record;
use crate::record::keys::{KeyRecord, KvMeta, KvPutRecord, ModIndex};
use crate::reply::Refusal;
use crate::since;
use crate::store::{AuxiliaryRow, Store};

/// Key of the auxiliary row with the [`Counter`].
pub const COUNTER_KEY: &[u8] = b"r";
/// First byte of the key of a mark.
const MARK: u8 = b'R';
/// Minimum log time between two marks, in nanoseconds.
const MARK_NS: u64 = 10_000_000_000;
/// Number of records after which an entry accepts no further command that can change many keys.
pub(super) const RECORDS_MAX: u32 = 500_000;
/// Number of revisions that a restored cluster skips if the clock of its node is too far behind to give a higher revision.
const SKIPPED_WITHOUT_CLOCK: u64 = 1_000_000_000;
/// Number of ranges of version tags for restored clusters. A tag has at most nine digits after its dot.
const TAG_RANGES: u32 = 15_000;
/// The clock chooses the next range after so many microseconds.
const TAG_RANGE_MICROS: u64 = 100_000;

/// The newest revision, and the part of the past that can be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counter {
    /// Revision of the last change, or 1.
    pub revision: u64,
    /// Oldest revision that can be read, or 0.
    pub compacted: u64,
    /// Oldest log index at which keys can be read.
    pub oldest_index: u64,
    /// Revision of the last mark. It is 0 if there is none.
    mark: u64,
    /// Log time of the last mark.
    mark_ns: u64,
    /// Not known before cluster version 4.
    #[serde(skip)]
    removals: Option<Removals>,
    /// See [`ModIndex::command`].
    #[serde(skip)]
    tag_range: u32,
}

/// Tells which revisions are known to have removed no key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Removals {
    /// All revisions after this one.
    last: u64,
    /// This earlier one, too. Watches can thus still begin at the compacted revision after later removals.
    none_at: u64,
}

impl Counter {
    /// Decodes the auxiliary row with the counter. Without this row, revisions have not begun.
    pub fn of(row: Option<Vec<u8>>) -> Result<Option<Counter>, Fault> {
        let counter = row.map(|row| Counter::decode(&row)).transpose();
        counter.map_err(|error| Fault::damage(format!("the counter of revisions: {error}")))
    }

    fn decode(row: &[u8]) -> postcard::Result<Counter> {
        let (mut counter, rest) = postcard::take_from_bytes::<Counter>(row)?;
        // Later cluster versions have appended fields. Each row keeps the length of its version, because the digest covers it.
        if !rest.is_empty() {
            let (removals, rest) = postcard::take_from_bytes(rest)?;
            counter.removals = Some(removals);
            if !rest.is_empty() {
                counter.tag_range = postcard::from_bytes(rest)?;
            }
        }
        Ok(counter)
    }

    fn encode(&self) -> Vec<u8> {
        let row = match self.removals {
            Some(removals) if self.tag_range > 0 => {
                postcard::to_allocvec(&(self, removals, self.tag_range))
            }
            Some(removals) => postcard::to_allocvec(&(self, removals)),
            None => postcard::to_allocvec(self),
        };
        row.expect("a counter is plain data")
    }

    /// Returns true if `revision` is known to have removed no key. The keys at this revision then show all its changes, even after these
    /// have left the journal.
    pub fn only_wrote(&self, revision: u64) -> bool {
        revision <= 1
            || self
                .removals
                .is_some_and(|known| known.last < revision || known.none_at == revision)
    }

    /// Begins to record the last removal. Any earlier revision may have been one.
    pub(super) fn track_removals(&mut self) {
        self.removals.get_or_insert(Removals {
            last: self.revision,
            none_at: 0,
        });
        self.keep_watchable();
    }

    fn note_removal(&mut self, revision: u64) {
        if let Some(known) = &mut self.removals {
            // So far, `last` proves that the compacted revision has removed nothing. This removal replaces that proof, so it is kept
            // apart.
            if known.last < self.compacted {
                known.none_at = self.compacted;
            }
            known.last = revision;
        }
    }

    /// Takes a revision without changes if the removals of the newest one are gone. Clients begin a watch at the revision of their last
    /// read. On an idle cluster, they would otherwise be refused again after each new read.
    fn keep_watchable(&mut self) {
        let is_gone = self.compacted == self.revision && !self.only_wrote(self.revision);
        if is_gone && self.removals.is_some() {
            self.revision = self.revision.saturating_add(1);
            self.compacted = self.revision;
        }
    }

    /// Continues at `revision` or above. Clients may know the earlier revisions from another cluster,
    /// so these count as compacted, which makes the clients read their keys again.
    pub(super) fn raise_to(&mut self, revision: u64) {
        self.revision = self.revision.max(revision);
        self.compacted = self.compacted.max(revision);
    }

    /// Does the same after a restore, where lost writes may have taken further revisions.
    pub(super) fn skip_to(&mut self, revision: u64) {
        self.raise_to(if revision > self.revision {
            revision
        } else {
            self.revision.saturating_add(SKIPPED_WITHOUT_CLOCK)
        });
    }

    /// Leaves the version tags of the old cluster, whose log indexes a restored one uses again. One
    /// backup can be restored twice, so the range follows the revision, which is the time of the restore.
    #[expect(
        clippy::arithmetic_side_effects,
        reason = "the numbers are remainders of constants"
    )]
    pub(super) fn change_tag_range(&mut self) {
        let by_time = self.revision / TAG_RANGE_MICROS % u64::from(TAG_RANGES);
        let range = u32::try_from(by_time).expect("a remainder of a u32") + 1;
        // A backup of a restored cluster can have this range already, and its tags would then return.
        self.tag_range = if range == self.tag_range {
            range + 1
        } else {
            range
        };
    }

    /// Checks that the keys can be read at `revision`.
    pub fn check(&self, revision: u64) -> Result<(), Refusal> {
        match revision {
            _ if revision > self.revision => Err(Refusal::FutureRevision),
            _ if revision < self.compacted => Err(Refusal::Compacted),
            _ => Ok(()),
        }
    }
}

/// Returns the revision with which a cluster continues if it is restored `time_ns` nanoseconds after
/// 1970. No cluster takes a revision each microsecond, and clients with floating-point numbers can
/// represent this count exactly.
pub fn revision_of_time(time_ns: u64) -> u64 {
    time_ns / 1000
}

/// Returns the key of the auxiliary row for a mark at `revision`.
pub fn revision_key(revision: u64) -> Vec<u8> {
    [&[MARK], &revision.to_be_bytes()[..]].concat()
}

/// Returns the revision and the log index of a mark.
pub fn parse_revision((key, value): &AuxiliaryRow) -> Option<(u64, u64)> {
    let revision = u64::from_be_bytes(*key.last_chunk()?);
    Some((revision, u64::from_le_bytes(*value.first_chunk()?)))
}

/// Changes keys while one entry is applied. It journals the counter only once, at the end of the entry.
#[derive(Debug)]
pub(crate) struct Reviser {
    pub(super) index: u64,
    pub(crate) time_ns: u64,
    /// The counter before the entry and now. Entries that change no key do not read it.
    counters: Option<[Option<Counter>; 2]>,
    cluster_version: Option<u8>,
    pub(super) copies: Copies,
    pub(super) work: Work,
    pub(super) lease_counts: LeaseCounts,
}

impl Reviser {
    /// Begins the entry at `index`, whose log time is `time_ns`.
    #[inline]
    pub(crate) fn new(index: u64, time_ns: u64, saves_space: bool) -> Reviser {
        Reviser {
            index,
            time_ns,
            counters: None,
            cluster_version: None,
            copies: Copies::new(saves_space),
            work: Work::default(),
            lease_counts: LeaseCounts::default(),
        }
    }

    #[inline]
    fn counter<S: Store>(&mut self, store: &mut S) -> Result<&mut Option<Counter>, Fault> {
        let [_, now] = match &mut self.counters {
            Some(counters) => counters,
            none => none.insert([Counter::of(store.row(COUNTER_KEY)?)?; 2]),
        };
        Ok(now)
    }

    /// Gives the state at least this cluster version. An entry does this before everything else.
    pub(crate) fn raise_cluster_version<S: Store>(
        &mut self,
        store: &mut S,
        version: u8,
    ) -> Result<(), Fault> {
        // Nearly all entries name the first version, and need no read.
        if version > since::FIRST {
            self.begin(store)?;
            if cluster_version::raise(store, version, self.index)? {
                self.begin(store)?.track_removals();
            }
        }
        Ok(())
    }

    /// Returns the cluster version. One read is enough, because an entry raises it first of all.
    #[inline]
    pub(crate) fn cluster_version<S: Store>(&mut self, store: &mut S) -> Result<u8, Fault> {
        match self.cluster_version {
            Some(version) => Ok(version),
            None => Ok(*self.cluster_version.insert(cluster_version::of(store)?)),
        }
    }

    /// Returns the version tag for the writes of the command at the position `at`.
    #[inline]
    pub(super) fn version_tag<S: Store>(
        &mut self,
        store: &mut S,
        at: ModIndex,
    ) -> Result<ModIndex, Fault> {
        let range = self
            .counter(store)?
            .as_ref()
            .map_or(0, |counter| counter.tag_range);
        let command = range
            .saturating_mul(ModIndex::RANGE_LEN)
            .saturating_add(at.command);
        Ok(ModIndex { command, ..at })
    }

    /// Lets revisions begin, unless they have. Returns the counter.
    pub(crate) fn begin<S: Store>(&mut self, store: &mut S) -> Result<&mut Counter, Fault> {
        let first = Counter {
            revision: 1,
            oldest_index: self.index,
            ..Counter::default()
        };
        Ok(self.counter(store)?.get_or_insert(first))
    }

    /// Takes the next revision. Returns `None` if revisions have not begun.
    #[inline]
    pub(super) fn next<S: Store>(&mut self, store: &mut S) -> Result<Option<u64>, Fault> {
        let (index, time_ns) = (self.index, self.time_ns);
        self.counter(store)?;
        let Some([before, Some(counter)]) = &mut self.counters else {
            return Ok(None);
        };
        let has_taken = before.is_some_and(|before| before.revision < counter.revision);
        if !(has_taken && mutants::on(Mutant::RevisionShared)) {
            counter.revision = counter.revision.saturating_add(1);
        }
        // Each mark makes the next change of every key copy its old value. Rare marks save space, but a truncation gives up the past
        // only in steps of one mark.
        if counter.mark == 0 || time_ns.saturating_sub(counter.mark_ns) >= MARK_NS {
            (counter.mark, counter.mark_ns) = (counter.revision, time_ns);
            let row = (revision_key(counter.mark), Some(index.to_le_bytes().into()));
            store.set_row(row)?;
        }
        Ok(Some(counter.revision))
    }

    /// Changes `key` from `old` to `new`, or removes it. `revision` is the result of [`Reviser::next`].
    #[inline]
    pub(super) fn change<S: Store>(
        &mut self,
        store: &mut S,
        cause: Cause,
        revision: Option<u64>,
        key: &[u8],
        old: Option<KvMeta>,
        new: Option<(KvMeta, &[u8])>,
    ) -> Result<(), Fault> {
        // Without a revision, a key has neither a past nor a lease.
        let old = old.filter(|_| revision.is_some());
        let lease = |meta: Option<KvMeta>| meta.map_or(0, |meta| meta.revisions.lease);
        let leases = [old, new.map(|(meta, _)| meta)].map(lease);
        if leases[0] != leases[1] {
            lease_rows::move_key(store, key, leases)?;
        }
        // The copy comes before the change, while the store still has the old value.
        if let Some(meta) = old {
            self.copy(store, cause, key, meta)?;
        }
        if new.is_none()
            && let Some(revision) = revision
            && let Some(counter) = self.counter(store)?
        {
            counter.note_removal(revision);
        }
        let was = old.map_or_else(ModIndex::default, |meta| meta.modified);
        let record = match new {
            Some((meta, value)) => KeyRecord::Put(KvPutRecord {
                key,
                value,
                meta,
                was,
            }),
            None => KeyRecord::Deleted {
                key,
                revision: revision.unwrap_or(0),
                was,
            },
        };
        store.append(&Record::Key(record))?;
        Ok(())
    }

    /// Journals a copy of the value of `key`, if it is older than the last mark.
    #[inline]
    fn copy<S: Store>(
        &mut self,
        store: &mut S,
        cause: Cause,
        key: &[u8],
        meta: KvMeta,
    ) -> Result<(), Fault> {
        let mark = self.counter(store)?.map_or(0, |counter| counter.mark);
        // A truncation gives up all revisions before a mark. This write is after the last mark, so it stays as long as a readable
        // revision needs it.
        if meta.revisions.modified >= mark {
            return Ok(());
        }
        let version = self.cluster_version(store)?;
        if let Some(len_max) = self.copies.len_max(version, cause)
            && let Some(value) = store.key_value(key, len_max)?
        {
            self.copies.add(version, cause, value.len());
            let copy = KeyRecord::Was(KvPutRecord {
                key,
                value: &value,
                meta,
                was: ModIndex::default(),
            });
            store.append(&Record::Key(copy))?;
        }
        Ok(())
    }

    /// Gives up the past up to the entry at `last`, after which the journal was truncated.
    pub(super) fn truncate<S: Store>(&mut self, store: &mut S, last: u64) -> Result<(), Fault> {
        let Some(counter) = self.counter(store)? else {
            return Ok(());
        };
        counter.oldest_index = counter.oldest_index.max(last.saturating_add(1));
        let (mut from, end) = (revision_key(0), revision_key(u64::MAX));
        while let Some(row) = store.rows(&from, &end, 1)?.pop() {
            let (revision, index) =
                parse_revision(&row).ok_or_else(|| Fault::damage("a mark of a revision"))?;
            // This is the first mark that stays. The changes from here on have their copies, so the revision before it is the oldest
            // that can be read.
            if index > last {
                counter.compacted = counter.compacted.max(revision.saturating_sub(1));
                return Ok(());
            }
            from.clone_from(&row.0);
            store.set_row((row.0, None))?;
        }
        // No mark stays, so only the present can be read. The next change sets a new mark.
        (counter.compacted, counter.mark) = (counter.revision, 0);
        counter.keep_watchable();
        Ok(())
    }

    /// Ends the entry.
    pub(crate) fn end<S: Store>(self, store: &mut S) -> Result<(), Fault> {
        self.lease_counts.save(store)?;
        if let Some([Some(before), Some(now)]) = &self.counters {
            assert!(
                before.revision <= now.revision && before.compacted <= now.compacted,
                "no revision is taken twice, and no past returns"
            );
        }
        match self.counters {
            Some([before, Some(now)]) if before != Some(now) => {
                store.set_row((COUNTER_KEY.to_vec(), Some(now.encode())))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::testing::put;
    use crate::{Memory, ModIndex, Store as _, entry};

    /// Returns the tag of a write at one fixed log index, after restores at these times.
    fn tag_after(restores_ns: &[u64], version: u8) -> ModIndex {
        let mut memory = Memory::new();
        for (time_ns, index) in restores_ns.iter().zip(1..) {
            memory
                .apply(index, &entry::new_epoch(*time_ns, version))
                .unwrap();
        }
        memory
            .apply(
                9,
                &entry::assemble(&[put("other", b""), put("key", b"")], 0),
            )
            .unwrap();
        memory.kv("key").unwrap().unwrap().modified
    }

    #[test]
    fn a_restored_cluster_repeats_no_version_tag() {
        const FIRST: u64 = 1_499_900_000_000;
        // The clock chooses the same range, which is the last one, at both times of the fourth history.
        let histories: [&[u64]; 4] = [
            &[],
            &[FIRST],
            &[FIRST + 1_000_000_000],
            &[FIRST, FIRST + 1_500_000_000_000],
        ];
        let tags = BTreeSet::from(histories.map(|restores| tag_after(restores, 5)));
        assert_eq!(tags.len(), 4, "{tags:?}");
        assert!(
            tags.iter()
                .all(|tag| tag.position() == 1 && tag.command < 1_000_000_000)
        );
        assert_eq!(
            tag_after(&[FIRST], 4).to_string(),
            "9.1",
            "a frozen rule has changed"
        );
    }
}
