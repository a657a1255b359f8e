//! The released reads of keys, whose types have room only for text. They leave out the keys that
//! are not UTF-8.

use quorate_machine::{Fault, KeyRange, KeyRow, KvRow, text_key};

use crate::state::read::events::changes::{StateChange, StateChanges};
use crate::state::read::keys::history::KeyLog;
use crate::state::read::keys::links::{KeyChange, Recalled};
use crate::state::read::keys::present::LeaseRow;
use crate::state::read::keys::ranges::When;
use crate::state::read::{At, View};

/// One page of a list of keys, in byte order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KvPage {
    /// The keys with their values.
    pub rows: Vec<KvRow>,
    /// Set if more keys follow after this page.
    pub more: bool,
}

fn text_row(row: KeyRow) -> Option<KvRow> {
    row.convert(text_key)
}

impl<K> KeyChange<K> {
    /// Returns the change with its key in another type, if `convert` has a result for the key.
    fn convert<T>(self, convert: fn(K) -> Option<T>) -> Option<KeyChange<T>> {
        Some(KeyChange {
            key: convert(self.key)?,
            revision: self.revision,
            new: self.new.and_then(|row| row.convert(convert)),
            was: self.was,
            copy: self.copy.and_then(|row| row.convert(convert)),
        })
    }
}

impl View {
    /// Returns the value and the metadata of a key.
    pub fn kv(&self, key: &str) -> Result<At<Option<KvRow>>, Fault> {
        let At { index, value } = self.key(key.as_bytes())?;
        let value = value.and_then(text_row);
        Ok(At { index, value })
    }

    /// Returns the first page of the keys in `range`. A page contains at most `limit` keys, and at most `bytes_max` bytes of keys and
    /// values. A single key that is larger than `bytes_max` gets a page of its own.
    pub fn kv_list(
        &self,
        range: &KeyRange,
        when: When,
        limit: usize,
        bytes_max: usize,
    ) -> Recalled<At<KvPage>> {
        let (mut page, mut bytes) = (KvPage::default(), 0);
        let scanned = self.kv_scan(range, when, &mut |row| {
            bytes += row.key.len() + row.value.len();
            page.more = page.rows.len() >= limit || (bytes > bytes_max && !page.rows.is_empty());
            if !page.more {
                page.rows.push(row);
            }
            !page.more
        })?;
        Ok(scanned.map(|At { index, .. }| At { index, value: page }))
    }

    /// Calls `each` with the keys in `range` that are UTF-8 in byte order, until it returns false. Returns the present log index and
    /// revision.
    pub fn kv_scan(
        &self,
        range: &KeyRange,
        when: When,
        each: &mut dyn FnMut(KvRow) -> bool,
    ) -> Recalled<At<Option<u64>>> {
        self.scan_keys(range, when, &mut |row| text_row(row).is_none_or(&mut *each))
    }

    /// Returns the key as it was before `change`. Writes before the log index `oldest` count as gone.
    pub fn previous(&self, change: &KeyChange, oldest: u64) -> Recalled<Option<KvRow>> {
        let change = change.clone().convert(|key| Some(key.into_bytes()));
        let previous = self.previous_row(&change.expect("text consists of bytes"), oldest)?;
        Ok(previous.map(|row| row.and_then(text_row)))
    }

    /// Returns the last changes of `key` that the journal has, the newest first. They are at most `limit`, and have at most `bytes_max`
    /// bytes.
    pub fn kv_log(&self, key: &str, limit: usize, bytes_max: usize) -> Result<At<KeyLog>, Fault> {
        let At { index, value } = self.key_log(key.as_bytes(), limit, bytes_max)?;
        let (changes, since) = (value.0.into_iter(), value.1);
        let changes = changes.filter_map(|(at, change)| Some((at, change.convert(text_key)?)));
        let value = (changes.collect(), since);
        Ok(At { index, value })
    }

    /// Returns the next changes of keys that are UTF-8 after the entry at `index`, or `None` if this
    /// node has archived the next entry. This call may wait for the disk.
    pub fn key_changes(&self, index: u64) -> Result<Option<StateChanges>, Fault> {
        Ok(self.all_key_changes(index)?.map(|At { index, value }| {
            let changes = value
                .into_iter()
                .filter_map(|(at, change)| Some((at, StateChange::Key(change.convert(text_key)?))));
            let value = changes.collect();
            At { index, value }
        }))
    }

    /// Returns the lease `id` with its keys that are UTF-8, unless it has ended.
    pub fn lease(&self, id: u64) -> Result<At<Option<LeaseRow>>, Fault> {
        let mut keys = Vec::new();
        let At { index, value } = self.scan_lease(id, &mut |key| {
            keys.extend(text_key(key.to_vec()));
            true
        })?;
        let value = value
            .value
            .map(|LeaseRow { ttl, left, .. }| LeaseRow { ttl, left, keys });
        Ok(At { index, value })
    }
}
