//! The plan of a transaction: its results and its changes, which are found within its limits before the first change is made.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use bytes::Bytes;

use super::ops::{Attach, Compare, Op, Relation, Target};
use crate::commands::copies::Cause;
use crate::commands::keys::ACCESS_KEY;
use crate::commands::lease_rows::Lease;
use crate::commands::leases::{self, Purpose};
use crate::commands::owners::Sender;
use crate::commands::revisions::{Counter, RECORDS_MAX, Reviser};
use crate::commands::selection::{Selection, SortBy};
use crate::commands::stop::Stop;
use crate::commands::work::{self, Allowance, Effort};
use crate::fault::Fault;
use crate::key_range::KeyRange;
use crate::record::keys::{KeyRow, KvMeta, ModIndex};
use crate::reply::{Done, Refusal};
use crate::store::Store;

/// Maximum number of keys that a transaction compares, reads and removes. No other entry is applied meanwhile.
pub const TXN_KEYS_MAX: usize = 100_000;
/// Maximum size of the keys and values that a transaction returns, in bytes.
pub const TXN_BYTES_MAX: usize = 2 << 20;
/// Size that each returned key counts in addition, in bytes.
const ROW_BYTES: usize = 32;

/// The changes of a transaction, before they are made.
pub(super) struct TxnPlan<'s, S> {
    store: &'s mut S,
    at: ModIndex,
    time_ns: u64,
    /// The counter before the transaction.
    counter: Counter,
    sender: Option<&'s Sender>,
    pub(super) allowance: Allowance,
    /// The new state of each changed key.
    changed: BTreeMap<Vec<u8>, Option<(KvMeta, Bytes)>>,
    /// The changed keys in the order of the operations, with their old metadata.
    order: Vec<(Vec<u8>, Option<KvMeta>)>,
    /// Id and time to live of each new lease.
    granted: Vec<(u64, u64)>,
    keys_left: usize,
    bytes_left: usize,
}

/// Takes `used` from the budget `left`.
fn spend(left: &mut usize, used: usize) -> Result<(), Refusal> {
    *left = left.checked_sub(used).ok_or(Refusal::TxnTooLarge)?;
    Ok(())
}

impl<'s, S: Store> TxnPlan<'s, S> {
    pub(super) fn new(
        store: &'s mut S,
        at: ModIndex,
        time_ns: u64,
        counter: Counter,
        sender: Option<&'s Sender>,
        allowance: Allowance,
    ) -> TxnPlan<'s, S> {
        TxnPlan {
            keys_left: if store.record_count() < RECORDS_MAX {
                TXN_KEYS_MAX
            } else {
                0
            },
            store,
            at,
            time_ns,
            counter,
            sender,
            allowance,
            changed: BTreeMap::new(),
            order: Vec::new(),
            granted: Vec::new(),
            bytes_left: TXN_BYTES_MAX,
        }
    }

    pub(super) fn make(&mut self, ops: &[Op]) -> Result<Vec<Done>, Stop> {
        // The conditions come first, because they must not see the changes.
        let (mut path, mut skipped, mut recalled) = (Vec::new(), 0u32, Ok(()));
        for op in ops {
            match op {
                _ if skipped > 0 => skipped = skipped.saturating_sub(1),
                Op::Skip(count) => skipped = *count,
                Op::Recall(revision) => recalled = recalled.and(self.counter.check(*revision)),
                Op::If(conditions, count) => {
                    let mut holds = true;
                    for condition in conditions {
                        holds = holds && self.holds(condition)?;
                    }
                    skipped = if holds { 0 } else { *count };
                    path.push((op, holds));
                }
                Op::Put { .. }
                | Op::PutBytes { .. }
                | Op::Delete { .. }
                | Op::Get { .. }
                | Op::Select { .. } => path.push((op, true)),
            }
        }
        if Op::collide(&Vec::from_iter(path.iter().map(|(op, _)| *op))) {
            return Err(Refusal::DuplicateKey.into());
        }
        let each = path.into_iter().map(|(op, holds)| match op {
            Op::If(..) | Op::Skip(_) | Op::Recall(_) => Ok(Done::If(holds)),
            Op::Put {
                key,
                value,
                lease,
                previous,
            } => self.put(key.as_bytes(), value.clone(), *lease, *previous),
            Op::PutBytes {
                key,
                value,
                lease,
                previous,
            } => self.put(key, value.clone(), *lease, *previous),
            Op::Delete { range, previous } => self.delete(range, *previous),
            Op::Get { range, values } => {
                let keys = self.keys(range)?;
                let rows = keys.iter().map(|(key, meta)| self.row(key, *meta, *values));
                Ok(Done::Got(rows.collect::<Result<_, _>>()?))
            }
            Op::Select {
                range,
                selection,
                values,
            } => self.select(range, selection, *values),
        });
        let results = each.collect::<Result<_, _>>()?;
        Ok(recalled.map(|()| results)?)
    }

    /// Returns the first `max` keys of a range, as they were before the transaction.
    fn stored(&mut self, range: &KeyRange, max: usize) -> Result<Vec<(Vec<u8>, KvMeta)>, Stop> {
        self.allowance.spend(work::LOOKUP)?;
        let (mut keys, mut paid) = (Vec::new(), Ok(()));
        self.store.scan_keys(range, &mut |key, meta, value_len| {
            paid = self.allowance.spend(work::of_key(key, value_len));
            if key != ACCESS_KEY.as_bytes() {
                keys.push((key.to_owned(), meta));
            }
            paid.is_ok() && keys.len() < max
        })?;
        paid?;
        Ok(keys)
    }

    /// Returns the keys of a range, with the changes so far.
    fn keys(&mut self, range: &KeyRange) -> Result<BTreeMap<Vec<u8>, KvMeta>, Stop> {
        // One more key shows that there are too many.
        let mut keys = BTreeMap::from_iter(self.stored(range, self.keys_left.saturating_add(1))?);
        spend(&mut self.keys_left, keys.len())?;
        for (key, new) in range.within(&self.changed) {
            self.allowance.spend(work::of_key(key, 0))?;
            match new {
                Some((meta, _)) => keys.insert(key.clone(), *meta),
                None => keys.remove(key),
            };
        }
        Ok(keys)
    }

    /// Returns the value of an existing key, with the changes so far.
    fn value(&mut self, key: &[u8]) -> Result<Bytes, Stop> {
        let value = match self.changed.get(key) {
            Some(Some((_, value))) => value.clone(),
            _ => self.store.key_value(key, usize::MAX)?.unwrap_or_default(),
        };
        self.allowance.spend(value.len())?;
        Ok(value)
    }

    /// Returns a key for the reply.
    fn row(&mut self, key: &[u8], meta: KvMeta, has_value: bool) -> Result<KeyRow, Stop> {
        Ok(KeyRow::new(
            key.to_vec(),
            meta,
            self.returned(key, has_value)?,
        ))
    }

    /// Counts `key` as part of the reply. Returns its value there.
    fn returned(&mut self, key: &[u8], has_value: bool) -> Result<Bytes, Stop> {
        let value = if has_value {
            self.value(key)?
        } else {
            Bytes::new()
        };
        for len in [ROW_BYTES, key.len(), value.len()] {
            spend(&mut self.bytes_left, len)?;
        }
        Ok(value)
    }

    fn select(
        &mut self,
        range: &KeyRange,
        selection: &Selection,
        has_values: bool,
    ) -> Result<Done, Stop> {
        let keys = self.keys(range)?;
        let (count, mut rows) = (keys.len(), Vec::new());
        for (key, meta) in keys {
            if selection.admits(rows.len(), meta.revisions) {
                let value = if selection.by == SortBy::Value {
                    self.value(&key)?
                } else {
                    Bytes::new()
                };
                rows.push(KeyRow::new(key, meta, value));
            }
        }
        let more = selection.finish(&mut rows);
        // Only the keys that are left count towards the size of the reply.
        for row in &mut rows {
            row.value = self.returned(&row.key, has_values)?;
        }
        Ok(Done::Selected { count, rows, more })
    }

    fn holds(
        &mut self,
        Compare {
            range,
            relation,
            target,
        }: &Compare,
    ) -> Result<bool, Stop> {
        let keys = self.keys(range)?;
        let absent = keys.is_empty().then_some(None);
        for found in keys.iter().map(Some).chain(absent) {
            let number =
                |of: fn(&KvMeta) -> u64| found.map_or(0, |(_, meta)| of(meta).cast_signed());
            let order = match (target, found) {
                (Target::Version(other), _) => number(|meta| meta.version).cmp(other),
                (Target::Created(other), _) => number(|meta| meta.revisions.created).cmp(other),
                (Target::Modified(other), _) => number(|meta| meta.revisions.modified).cmp(other),
                (Target::Lease(other), _) => number(|meta| meta.revisions.lease).cmp(other),
                (Target::Index(other), Some((_, meta))) => meta.modified.cmp(other),
                (Target::Value(other), Some((key, _))) => self.value(key)?.cmp(other),
                (Target::Index(_) | Target::Value(_), None) => return Ok(false),
            };
            let holds = match relation {
                Relation::Equal => order == Ordering::Equal,
                Relation::Greater => order == Ordering::Greater,
                Relation::Less => order == Ordering::Less,
                Relation::NotEqual => order != Ordering::Equal,
            };
            if !holds {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn put(
        &mut self,
        key: &[u8],
        value: Option<Bytes>,
        lease: Attach,
        previous: bool,
    ) -> Result<Done, Stop> {
        let old = self
            .stored(&KeyRange::key(key), 1)?
            .pop()
            .map(|(_, meta)| meta);
        let present = old.map(|meta| meta.revisions.lease);
        let lease = match lease {
            Attach::Keep => present.ok_or(Refusal::KeyNotFound)?,
            Attach::To(0) => 0,
            Attach::To(id) => match Lease::find(self.store, id, self.sender)? {
                Some(lease) if !lease.is_own || present == Some(id) => id,
                _ => return Err(Refusal::LeaseNotFound.into()),
            },
            Attach::Own(ttl) => {
                let salt = self.granted.len() as u64;
                let id = leases::free_id(self.store, self.at, self.time_ns, salt)?;
                self.granted.push((id, ttl));
                id
            }
        };
        let value = match (value, old) {
            (Some(value), _) => value,
            (None, Some(_)) => {
                // A short command could otherwise journal many large values.
                let value = self.value(key)?;
                spend(&mut self.bytes_left, value.len())?;
                value
            }
            (None, None) => return Err(Refusal::KeyNotFound.into()),
        };
        let previous = old
            .filter(|_| previous)
            .map(|meta| self.row(key, meta, true));
        let previous = previous.transpose()?;
        let revision = self.counter.revision.saturating_add(1);
        let mut meta = KvMeta::after(old, self.at, Some(revision));
        meta.revisions.lease = lease;
        self.changed.insert(key.to_owned(), Some((meta, value)));
        self.order.push((key.to_owned(), old));
        Ok(Done::Put(
            KeyRow::new(key.to_vec(), meta, Bytes::new()).into(),
            previous.map(Box::new),
        ))
    }

    fn delete(&mut self, range: &KeyRange, previous: bool) -> Result<Done, Stop> {
        let keys = self.keys(range)?;
        let (count, mut rows) = (keys.len() as u64, Vec::new());
        for (key, meta) in keys {
            if previous {
                rows.push(self.row(&key, meta, true)?);
            }
            self.changed.insert(key.clone(), None);
            self.order.push((key, Some(meta)));
        }
        Ok(Done::Deleted(count, rows))
    }

    /// Returns whether the plan overwrites or removes an existing key.
    pub(super) fn replaces_value(&self) -> bool {
        self.order.iter().any(|(_, old)| old.is_some())
    }

    pub(super) fn commit(self, reviser: &mut Reviser, effort: Effort) -> Result<(), Fault> {
        if self.order.is_empty() {
            return Ok(());
        }
        for (id, ttl) in self.granted {
            let granted = leases::grant(self.store, reviser, id, ttl, Purpose::OneKey)?;
            granted.map_err(|_| Fault::new("two new leases have the same id"))?;
        }
        let revision = reviser.next(self.store)?;
        for (key, old) in &self.order {
            let new = self.changed[key].as_ref();
            let new = new.map(|(meta, value)| (*meta, &value[..]));
            reviser.change(self.store, Cause::Txn(effort), revision, key, *old, new)?;
        }
        Ok(())
    }
}
