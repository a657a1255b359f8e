//! Walks through the keys of both sides, and finds those whose values or leases differ.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_etcd::KeyValue;
use quorate_etcd::client::{CallError, EtcdClient, Pager, UNBOUNDED};

use super::progress::PassProgress;
use super::writer::MARKER_KEY;

#[derive(Debug)]
pub enum KeyDifference {
    /// Only the source has this key.
    Missing(KeyValue),
    /// The target has another value or lease than this key of the source.
    Changed(KeyValue),
    /// Only the target has this key.
    Extra(KeyValue),
}

/// The result for one range of keys.
#[derive(Debug)]
pub struct ComparedRange {
    pub differences: Vec<KeyDifference>,
    /// The revision at which the source was read.
    pub revision: i64,
}

/// A pass over all keys. It keeps no rows between two ranges, so the caller can apply newer changes
/// to the target meanwhile.
pub struct KeyPass<'a> {
    source: Pager<'a>,
    target: Pager<'a>,
    next: Option<Bytes>,
    progress: PassProgress,
    /// The number of keys that the source has had so far.
    pub keys: usize,
    /// The size of these keys and their values.
    pub bytes: usize,
}

impl<'a> KeyPass<'a> {
    pub fn new(label: &'static str, source: &'a EtcdClient, target: &'a EtcdClient) -> KeyPass<'a> {
        KeyPass {
            source: Pager::new(source),
            target: Pager::new(target),
            next: Some(UNBOUNDED),
            progress: PassProgress::new(label),
            keys: 0,
            bytes: 0,
        }
    }

    /// Compares the next range, which ends with the shorter one of two pages.
    pub async fn next_range(&mut self) -> Result<Option<ComparedRange>, CallError> {
        let Some(start) = self.next.take() else {
            return Ok(None);
        };
        let mut source = self.source.read(start.clone(), UNBOUNDED).await?;
        let end = source.next.clone().unwrap_or(UNBOUNDED);
        let target = self.target.read(start, end).await?;
        if let Some(end) = &target.next {
            source.rows.retain(|row| row.key < *end);
        }
        self.next = target.next.or(source.next);
        self.keys += source.rows.len();
        self.progress.advance(source.rows.len(), source.count);

        let copies = target.rows.into_iter().map(|row| (row.key.clone(), row));
        let mut copies: BTreeMap<Bytes, KeyValue> = copies.collect();
        copies.retain(|key, _| *key != MARKER_KEY);
        let mut differences = Vec::new();
        for row in source.rows {
            self.bytes += row.key.len() + row.value.len();
            match copies.remove(&row.key) {
                Some(copy) if copy.value == row.value && copy.lease == row.lease => {}
                Some(_) => differences.push(KeyDifference::Changed(row)),
                None => differences.push(KeyDifference::Missing(row)),
            }
        }
        differences.extend(copies.into_values().map(KeyDifference::Extra));
        Ok(Some(ComparedRange {
            differences,
            revision: source.revision,
        }))
    }
}
