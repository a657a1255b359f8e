//! Look-ups in the tables that both the state machine and readers need: records,
//! accounts, stored replies and auxiliary rows. Only [`Core::rows_at`] locks the live state, so the caller
//! of another one may hold that lock.

use std::collections::BTreeMap;
use std::ops::Bound;

use quorate_machine::row_write::{RowKey, RowValue};
use quorate_machine::{AuxiliaryRow, Fault, OldReply, Position, StoredReply};

use super::core::Core;
use super::db::journal::{CHUNK_RECORDS, Chunk, chunk_of};
use super::db::layout::{
    AccountFixed, FIRST, KvCell, REPLIES_END, account_id_key, as_index, auxiliary_row_key,
    journal_key, next_position, parse_auxiliary_row_key, parse_old_reply, parse_reply, reply_key,
    reply_order_key,
};
use super::db::{Db, Range, Table};
use super::memory::live::Live;

/// Number of look-ups of auxiliary rows that cost about as much as one seek. A seek opens every
/// level of the table, whereas most look-ups end in memory or at a Bloom filter.
const LOOK_UPS_PER_SEEK: usize = 4;

impl Core {
    /// Reads the record at journal position `at` from [`Table::Journal`]. Returns `None` if its
    /// entry is archived.
    pub fn journal_record(&self, at: Position) -> Result<Option<Vec<u8>>, Fault> {
        let mut record = Vec::new();
        let is_retained = self.journal_records(&[at], &mut |_, _, bytes| {
            record.extend_from_slice(bytes);
            Ok::<_, Fault>(())
        })?;
        Ok(is_retained.then_some(record))
    }

    /// Reads the records at `positions`, which are all in the same chunk, from [`Table::Journal`].
    /// Calls `each` with the position, the log time and the bytes of every record. Returns false
    /// instead if their entry is archived.
    pub fn journal_records<E: From<Fault>>(
        &self,
        positions: &[Position],
        each: &mut impl FnMut(Position, u64, &[u8]) -> Result<(), E>,
    ) -> Result<bool, E> {
        let read = self.with_chunk(positions[0], |chunk| {
            let mut records = [None; CHUNK_RECORDS];
            for (place, (_, bytes)) in records.iter_mut().zip(chunk.records()) {
                *place = Some(bytes);
            }
            positions.iter().try_for_each(|at| {
                let record = records[as_index(at.record) % CHUNK_RECORDS];
                each(
                    *at,
                    chunk.time_ns,
                    record.ok_or_else(|| self.missing_record(*at))?,
                )
            })
        })?;
        Ok(read.transpose()?.is_some())
    }

    /// Calls `read` with the chunk of [`Table::Journal`] that has the record `at`. Returns `None`
    /// instead if its entry is archived.
    pub fn with_chunk<T>(
        &self,
        at: Position,
        read: impl FnOnce(&Chunk<'_>) -> T,
    ) -> Result<Option<T>, Fault> {
        let missing = || self.missing_record(at);
        let key = journal_key(at.index, chunk_of(at.record).ok_or_else(missing)?);
        let value = self.db.get(Table::Journal, &key)?;
        // The floor is read last, because it rises before the rows below it are deleted.
        if at.index <= self.floor() {
            return Ok(None);
        }
        let value = value.ok_or_else(missing)?;
        self.counters.read_cost.add(value.len() as u64);
        Ok(Some(read(&Chunk::read(&self.db, &key, &value)?)))
    }

    fn missing_record(&self, at: Position) -> Fault {
        self.db
            .damaged(Table::Journal, format_args!("no record {at}"))
    }

    /// Returns the number of the account with this id, from the cache or the tables.
    pub fn find_account(&self, id: &str) -> Result<Option<u64>, Fault> {
        if let Some(number) = self.names.lock().get(id) {
            return Ok(Some(number));
        }
        let Some(value) = self.db.get(Table::AccountIds, &account_id_key(id))? else {
            return Ok(None);
        };
        let number = self.parse_number(&value)?;
        self.names.lock().set(id, number);
        Ok(Some(number))
    }

    /// Parses the account number in a value from [`Table::AccountIds`].
    pub fn parse_number(&self, value: &[u8]) -> Result<u64, Fault> {
        let number = value.try_into().ok().map(u64::from_le_bytes);
        self.db.intact(Table::AccountIds, "of an account", number)
    }

    /// Reads the immutable fields of account `number` from [`Table::Accounts`].
    pub fn account_fixed(&self, number: u64) -> Result<AccountFixed, Fault> {
        AccountFixed::read(&self.db, number)
    }

    /// Returns the stored reply for the idempotency key `key`, from `live` or the tables.
    pub fn find_reply(&self, live: &Live, key: &str) -> Result<Option<StoredReply>, Fault> {
        if let Some(reply) = live.overlay.replies.by_key.get(key) {
            return Ok(*reply);
        }
        if live.replies.row.count == 0 {
            return Ok(None);
        }
        let row = self.db.get(Table::KeyedCommand, &reply_key(key))?;
        row.map(|row| self.parse_reply(key, &row)).transpose()
    }

    pub fn parse_reply(&self, key: &str, row: &[u8]) -> Result<StoredReply, Fault> {
        let parsed = parse_reply(row);
        self.db
            .intact(Table::KeyedCommand, format_args!("of {key:?}"), parsed)
    }

    /// Returns the oldest stored replies that were given at or before log time `until_ns`. Returns
    /// at most `max` replies, the oldest first. The scan of the table begins after the reply that
    /// was removed last. Otherwise, RocksDB would have to skip all deleted rows one by one.
    pub fn oldest_replies(
        &self,
        live: &Live,
        until_ns: u64,
        max: u32,
    ) -> Result<Vec<OldReply>, Fault> {
        let max = as_index(max);
        let mut oldest = Vec::new();
        let forgotten = live.replies.row.forgotten;
        let from = reply_order_key(forgotten.map_or(FIRST, next_position));
        let range = Range::from(&from).to(REPLIES_END);
        let mut rows = self.db.rows(Table::KeyedCommand, range, None);
        while oldest.len() < max {
            let Some((key, value)) = rows.next()? else {
                break;
            };
            let old = parse_old_reply(key, value);
            let row = key.escape_ascii();
            let old = self.db.intact(Table::KeyedCommand, row, old)?;
            if old.time_ns > until_ns {
                return Ok(oldest);
            }
            oldest.push(old);
        }
        let newer = live.overlay.replies.in_order.values().flatten();
        let newer = newer
            .filter(|newer| forgotten.is_none_or(|forgotten| newer.at > forgotten))
            .take_while(|newer| newer.time_ns <= until_ns);
        let missing = max - oldest.len();
        oldest.extend(newer.take(missing).cloned());
        Ok(oldest)
    }

    /// Returns the value of the auxiliary row with this key.
    pub fn auxiliary_row(&self, live: &Live, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        if let Some(row) = live.overlay.rows.get(key) {
            return Ok(row.value.as_deref().map(<[u8]>::to_vec));
        }
        let stored = live.stored_rows.get(&self.db, &live.accounts, key)?;
        Ok(stored.map(|value| value.to_vec()))
    }

    /// Returns the present auxiliary row with this `key` of each transfer at `positions`. The keys must sort as their positions do.
    pub fn rows_at<K: AsRef<[u8]>>(
        &self,
        positions: &[Position],
        key: impl Fn(Position) -> K,
    ) -> Result<Vec<Option<Vec<u8>>>, Fault> {
        // Few transfers have such a row, so one scan usually finds all of them. It ends before it costs more than the look-ups.
        let (mut scanned, mut is_complete) = (Vec::new(), false);
        if let Some((first, last)) = positions.iter().min().zip(positions.iter().max())
            && positions.len() > LOOK_UPS_PER_SEEK
        {
            let [from, to] = [*first, next_position(*last)].map(&key);
            let max = positions.len();
            scanned = self.auxiliary_rows(&*self.read()?, from.as_ref(), to.as_ref(), max)?;
            is_complete = scanned.len() < max;
        }
        if is_complete && scanned.is_empty() {
            return Ok(vec![None; positions.len()]);
        }
        let row = |at: &Position| {
            let key = key(*at);
            match scanned.binary_search_by(|(other, _)| other[..].cmp(key.as_ref())) {
                Ok(place) => Ok(Some(scanned[place].1.clone())),
                Err(place) if is_complete || place < scanned.len() => Ok(None),
                Err(_) => self.auxiliary_row(&*self.read()?, key.as_ref()),
            }
        };
        positions.iter().map(row).collect()
    }

    /// Returns each of the sorted `keys` with the value that its auxiliary row has in the table.
    /// The overlay may have a newer one.
    pub fn stored_auxiliary_rows(
        &self,
        keys: Vec<RowKey>,
    ) -> Result<Vec<(RowKey, Option<RowValue>)>, Fault> {
        let in_table = Vec::from_iter(keys.iter().map(|key| auxiliary_row_key(key)));
        let in_table = in_table.iter().map(|key| &key[..]);
        let values = self
            .db
            .map_sorted(Table::KeyedCommand, in_table, None, |_, value| {
                value.map(RowValue::new)
            })?;
        Ok(keys.into_iter().zip(values).collect())
    }

    /// Returns the auxiliary rows with keys from `from` (inclusive) to `to` (exclusive) in order,
    /// but at most `max` of them.
    pub fn auxiliary_rows(
        &self,
        live: &Live,
        from: &[u8],
        to: &[u8],
        max: usize,
    ) -> Result<Vec<AuxiliaryRow>, Fault> {
        self.auxiliary_rows_in(live, [from, to], false, max)
    }

    /// Returns the same rows as [`Core::auxiliary_rows`]. If `is_reversed` is set, the last row
    /// comes first.
    pub fn auxiliary_rows_in(
        &self,
        live: &Live,
        [from, to]: [&[u8]; 2],
        is_reversed: bool,
        max: usize,
    ) -> Result<Vec<AuxiliaryRow>, Fault> {
        let newer = &live.overlay.rows;
        // A client can ask for a range that begins after its end. The map would panic.
        let to = to.max(from);
        let range = newer.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to)));
        let held =
            range.filter_map(|(key, row)| Some((key.to_vec(), row.value.as_ref()?.to_vec())));
        let mut found: BTreeMap<Vec<u8>, Vec<u8>> = match is_reversed {
            true => held.rev().take(max).collect(),
            false => held.take(max).collect(),
        };
        let current = |(key, value): (&[u8], &[u8])| {
            (!newer.contains_key(key)).then(|| (key.to_vec(), value.to_vec()))
        };
        if let Some(stored) = live
            .stored_rows
            .leases
            .range([from, to])
            .filter(|_| !is_reversed)
        {
            found.extend(stored.filter_map(current).take(max));
        } else {
            let (from, to) = (auxiliary_row_key(from), auxiliary_row_key(to));
            let range = Range::from(&from).to(&to);
            let range = if is_reversed { range.reversed() } else { range };
            let take = |(key, value): (&[u8], &[u8])| {
                let key =
                    parse_auxiliary_row_key(key).expect("the range contains only auxiliary rows");
                current((key, value))
            };
            found.extend(self.db.first_rows(Table::KeyedCommand, range, max, take)?);
        }
        let found = found.into_iter();
        Ok(match is_reversed {
            true => found.rev().take(max).collect(),
            false => found.take(max).collect(),
        })
    }
}

impl AccountFixed {
    /// Reads the immutable fields of account `number` from `db`.
    pub fn read(db: &Db, number: u64) -> Result<AccountFixed, Fault> {
        let value = db.get(Table::Accounts, &number.to_be_bytes())?;
        let fixed = value.and_then(|value| AccountFixed::decode(&value));
        db.intact(Table::Accounts, format_args!("of account {number}"), fixed)
    }
}

impl KvCell {
    /// Decodes `value`, the row of `key` in `db`.
    pub fn read(db: &Db, key: &[u8], value: &[u8]) -> Result<KvCell, Fault> {
        let what = format_args!("of \"{}\"", key.escape_ascii());
        db.intact(Table::Kv, what, KvCell::decode(value))
    }
}
