//! The index of *anchors*: changes of keys at which a reader can enter the past of a key.
//!
//! Each change in the journal links to the write that it replaced. No link leads to a removal, so
//! every removal is an anchor. Every [`VERSIONS_APART`]th version is one, too, which limits the
//! number of links between any change and the next anchor or the present row.
//!
//! The rows are in [`Table::Meta`]. They are no part of the digest.
//! [`Anchored`] says for which entries they are complete.

use quorate_machine::{ACCESS_KEY, Fault, KeyRecord, Position, Record};
use serde::{Deserialize, Serialize};

use super::layout::take;
use super::meta::MetaRow;
use super::table_checksum::{Seed, TableChecksum};
use super::{Db, Range, Row, Table};

/// Number of writes to a key from one anchor to the next. It is part of the stored format.
pub const VERSIONS_APART: u64 = 64;
/// First byte of the key of each row. All other rows of the table come earlier.
const PREFIX: u8 = b'~';
/// The lowest byte of a key that takes two bytes in a [`bound`].
const TWO_BYTES_FROM: u8 = 0xfe;
/// Approximate size of a batch that deletes rows, in bytes.
const TRIM_BYTES: usize = 256 << 10;

/// The entries whose changes all have their links and anchors. This row is written in the same
/// batch as the journal records.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Anchored {
    /// Log index before the first of these entries.
    pub after: u64,
    /// Log index of the last one.
    pub last: u64,
}

impl MetaRow for Anchored {
    const KEY: &'static str = "anchored";
}

/// A change of a key that clients can see, without its value.
#[derive(Clone, Copy, Debug)]
pub struct ChangeSummary<'a> {
    pub key: &'a [u8],
    /// At most 1 if revisions had not begun.
    pub revision: u64,
    /// New version of the key, unless it was removed.
    pub version: Option<u64>,
}

impl<'a> ChangeSummary<'a> {
    /// Returns the change in `record`, if there is one.
    #[inline]
    pub fn of(record: &Record<'a>) -> Option<ChangeSummary<'a>> {
        let (key, revision, version) = match record.of_key()? {
            KeyRecord::Put(put) => (put.key, put.meta.revisions.modified, Some(put.meta.version)),
            KeyRecord::Deleted { key, revision, .. } => (key, revision, None),
            KeyRecord::Was(_) => return None,
        };
        (key != ACCESS_KEY.as_bytes()).then_some(ChangeSummary {
            key,
            revision,
            version,
        })
    }

    /// Returns whether the record names the write that it replaced, if there was one.
    #[inline]
    pub fn is_linked(&self) -> bool {
        self.revision > 1
    }

    /// Returns whether the index has a row for this change, provided that it is linked.
    #[inline]
    pub fn is_anchor(&self) -> bool {
        self.version
            .is_none_or(|version| version.is_multiple_of(VERSIONS_APART))
    }
}

/// The journal position and the revision of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Anchor {
    pub at: Position,
    pub revision: u64,
}

impl Anchor {
    /// Returns the row for this anchor of `key`.
    pub fn row(&self, key: &[u8]) -> (Vec<u8>, [u8; 8]) {
        (row_key(key, self.at), self.revision.to_le_bytes())
    }

    /// Decodes a row of `db`.
    pub fn read(db: &Db, row: Row<'_>) -> Result<(Vec<u8>, Anchor), Fault> {
        db.intact(Table::Meta, "of an anchor", Anchor::parse(row))
    }

    fn parse((row_key, value): Row<'_>) -> Option<(Vec<u8>, Anchor)> {
        let mut parts = row_key
            .strip_prefix(&[PREFIX])?
            .splitn(2, |byte| *byte == 0);
        let (mut key, mut raised) = (Vec::new(), parts.next()?.iter());
        while let Some(&byte) = raised.next() {
            key.push(match byte {
                u8::MAX => TWO_BYTES_FROM.checked_add(raised.next()? - 1)?,
                byte => byte - 1,
            });
        }
        let mut rest = parts.next()?;
        let at = Position {
            index: u64::from_be_bytes(*take(&mut rest)?),
            record: u32::from_be_bytes(rest.try_into().ok()?),
        };
        let revision = u64::from_le_bytes(value.try_into().ok()?);
        Some((key, Anchor { at, revision }))
    }
}

/// Returns the bound between the rows of the keys below `key` and all other rows.
///
/// Each byte is raised by one, so that a zero can end the key without changing the order. The two
/// highest bytes, which UTF-8 does not use, become 255 followed by 1 or 2.
pub fn bound(key: &[u8]) -> Vec<u8> {
    let mut bound = Vec::with_capacity(key.len() + 1);
    bound.push(PREFIX);
    for &byte in key {
        match byte.checked_sub(TWO_BYTES_FROM) {
            Some(beyond) => bound.extend([u8::MAX, beyond + 1]),
            None => bound.push(byte + 1),
        }
    }
    bound
}

/// Returns the key of the row for an anchor of `key` at this position.
pub fn row_key(key: &[u8], at: Position) -> Vec<u8> {
    let (index, record) = (at.index.to_be_bytes(), at.record.to_be_bytes());
    [&bound(key)[..], &[0], &index, &record].concat()
}

/// Deletes the anchors of the entries up to `floor`.
pub fn trim(db: &Db, floor: u64) -> Result<(), Fault> {
    let mut batch = db.batch();
    let mut rows = db.rows(Table::Meta, Range::whole(&[PREFIX]), None);
    while let Some((key, value)) = rows.next()? {
        let (_, anchor) = Anchor::read(db, (key, value))?;
        if anchor.at.index <= floor {
            batch.delete(Table::Meta, key);
        }
        if batch.bytes() >= TRIM_BYTES {
            db.write(std::mem::replace(&mut batch, db.batch()))?;
        }
    }
    db.write(batch)
}

/// Returns the checksum of the anchors after the entry at `index`. Damaged rows count, too.
pub fn checksum(db: &Db, seed: Seed, index: u64) -> Result<TableChecksum, Fault> {
    let mut sum = TableChecksum::default();
    let mut rows = db.rows(Table::Meta, Range::whole(&[PREFIX]), None);
    while let Some((key, value)) = rows.next()? {
        if Anchor::parse((key, value)).is_none_or(|(_, anchor)| anchor.at.index > index) {
            sum.add(seed.row(key, value));
        }
    }
    Ok(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rows_of_keys_of_any_bytes_have_their_order() {
        let bytes = [0, 1, 0xfd, 0xfe, 0xff];
        let pairs = bytes.map(|first| bytes.map(|second| vec![first, second]));
        let mut keys = [pairs.concat(), bytes.map(|byte| vec![byte]).to_vec()].concat();
        keys.sort();
        let (index, record) = (u64::MAX, 0);
        let anchor = Anchor {
            at: Position { index, record },
            revision: 7,
        };
        for pair in keys.windows(2) {
            let (row_key, value) = anchor.row(&pair[0]);
            assert!(bound(&pair[0]) < row_key && row_key < bound(&pair[1]));
            let parsed = Anchor::parse((&row_key, &value));
            assert_eq!(parsed, Some((pair[0].clone(), anchor)));
        }
    }
}
