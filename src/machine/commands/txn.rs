//! Transactions of keys, and the other commands that need revisions.
//!
//! A transaction is a flat list of operations, in which conditions skip the branch that does not apply. Nested transactions therefore need
//! no recursion. All conditions see the keys as they were before the transaction. The other operations see the changes before them. The
//! transaction is planned completely before its first change, so nothing is ever undone.
//!
//! The encoding of these commands is that of `postcard`, so variants can be added only at the end.

#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::leases::{self, Lease, TTL_MAX};
use super::revisions::{Counter, RECORDS_MAX, Reviser};
use super::{ACCESS_KEY, KEY_LEN_MAX, KeyRange, KvMeta, KvRow, ModIndex, VALUE_LEN_MAX};
use crate::machine::bytes::Reader;
use crate::machine::{Fault, Rejection, Reply, Store};

/// Maximum number of conditions of a transaction, and of operations in one of its branches.
pub const OPS_MAX: usize = 128;
/// Maximum number of keys that a transaction compares, reads and removes. No other entry is applied meanwhile.
pub const TXN_KEYS_MAX: usize = 100_000;
/// Maximum size of the keys and values that a transaction returns, in bytes.
pub const TXN_BYTES_MAX: usize = 2 << 20;
/// Size that each returned key counts in addition, in bytes.
const ROW_BYTES: usize = 32;

/// A command for keys or leases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyCommand {
    /// Execute all of these operations in one revision, or none.
    Txn(Vec<Op>),
    /// Create a lease.
    Grant {
        /// Id of the lease. With 0, the cluster chooses one.
        id: u64,
        /// Time to live, in seconds.
        ttl: u64,
    },
    /// Let the time to live of this lease begin again.
    Renew(u64),
    /// End this lease, and remove its keys.
    Revoke(u64),
    /// Refuse reads before this revision from now on.
    Compact(u64),
}

/// An operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    /// Skip this number of operations unless all conditions hold.
    If(Vec<Compare>, u32),
    /// Skip this number of operations.
    Skip(u32),
    /// Write a key.
    Put {
        /// The key.
        key: String,
        /// The new value. Without it, the key must exist and keeps its value.
        value: Option<Bytes>,
        /// The new lease.
        lease: Attach,
        /// Return the key as it was.
        previous: bool,
    },
    /// Remove keys.
    Delete {
        /// The keys.
        range: KeyRange,
        /// Return the keys as they were.
        previous: bool,
    },
    /// Read keys.
    Get {
        /// The keys.
        range: KeyRange,
        /// Return their values, too.
        values: bool,
    },
    /// Refuse the transaction unless the keys can be read at this revision. The caller reads them afterwards.
    Recall(u64),
}

/// The lease that a write gives its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attach {
    /// The lease with this id, or none for 0.
    To(u64),
    /// The present one. The key must exist.
    Keep,
    /// A new one for this key alone, with this time to live in seconds.
    Own(u64),
}

/// A condition that all keys of a range must meet. An empty range counts as one key with all numbers 0 and without a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compare {
    /// The keys.
    pub range: KeyRange,
    /// The required relation of the property to the target.
    pub relation: Relation,
    /// The property of the keys, with the value for the comparison.
    pub target: Target,
}

/// The result of a comparison that a condition requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Relation {
    /// The property equals the target.
    Equal,
    /// The property is greater.
    Greater,
    /// The property is less.
    Less,
    /// The property differs.
    NotEqual,
}

/// A property of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// Number of writes since the creation.
    Version(i64),
    /// Revision of the creation.
    Created(i64),
    /// Revision of the last write.
    Modified(i64),
    /// The value.
    Value(Bytes),
    /// Id of the lease.
    Lease(i64),
    /// Modification index of the last write.
    Index(ModIndex),
}

/// The result of an executed operation, or of a command for a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Done {
    /// Whether the conditions hold.
    If(bool),
    /// The key without its value, and the key as it was, if that was asked for.
    Put(Box<KvRow>, Option<Box<KvRow>>),
    /// The number of removed keys, and these keys if they were asked for.
    Deleted(u64, Vec<KvRow>),
    /// The keys that were read.
    Got(Vec<KvRow>),
    /// The lease.
    Lease {
        /// Its id.
        id: u64,
        /// Its time to live, in seconds.
        ttl: u64,
    },
}

impl Op {
    /// Returns the operations that execute `success` if all `conditions` hold, and `failure` otherwise.
    pub fn branch(conditions: Vec<Compare>, success: Vec<Op>, failure: Vec<Op>) -> Vec<Op> {
        let len = |ops: &[Op]| u32::try_from(ops.len()).unwrap_or(u32::MAX);
        let mut ops = vec![Op::If(conditions, len(&success).saturating_add(1))];
        ops.extend(success);
        ops.push(Op::Skip(len(&failure)));
        ops.extend(failure);
        ops
    }

    /// Returns true if `ops` write a key that another one of them writes or removes.
    pub fn collide(ops: &[&Op]) -> bool {
        let changes = |op: &Op, written: &str| match op {
            Op::Put { key, .. } => key == written,
            Op::Delete { range, .. } => range.contains(written),
            Op::If(..) | Op::Skip(_) | Op::Get { .. } | Op::Recall(_) => false,
        };
        let is_twice = |key: &str| ops.iter().filter(|op| changes(op, key)).count() > 1;
        ops.iter()
            .any(|op| matches!(op, Op::Put { key, .. } if is_twice(key)))
    }

    fn check(&self) -> Result<(), String> {
        let Op::Put {
            key, value, lease, ..
        } = self
        else {
            return Ok(());
        };
        if !(1..=KEY_LEN_MAX).contains(&key.len()) {
            return Err(format!("a key must have 1 to {KEY_LEN_MAX} bytes"));
        }
        if key == ACCESS_KEY {
            return Err("the cluster uses this key itself".to_owned());
        }
        if value
            .as_ref()
            .is_some_and(|value| value.len() > VALUE_LEN_MAX)
        {
            return Err(format!("a value has at most {VALUE_LEN_MAX} bytes"));
        }
        match lease {
            Attach::Own(ttl) => check_ttl(*ttl),
            Attach::To(_) | Attach::Keep => Ok(()),
        }
    }
}

fn check_ttl(ttl: u64) -> Result<(), String> {
    match (1..=TTL_MAX).contains(&ttl) {
        true => Ok(()),
        false => Err(format!("a time to live must be 1 to {TTL_MAX} seconds")),
    }
}

impl KeyCommand {
    /// Checks that the command may be in the log. An `Err` describes the problem.
    pub fn check(&self) -> Result<(), String> {
        match self {
            KeyCommand::Txn(ops) if ops.len() > 8 * OPS_MAX => {
                Err("the transaction has too many operations".to_owned())
            }
            KeyCommand::Txn(ops) => ops.iter().try_for_each(Op::check),
            KeyCommand::Grant { ttl, .. } => check_ttl(*ttl),
            KeyCommand::Renew(_) | KeyCommand::Revoke(_) | KeyCommand::Compact(_) => Ok(()),
        }
    }

    /// Returns the operations of a transaction. Other commands have none.
    pub fn ops(&self) -> &[Op] {
        match self {
            KeyCommand::Txn(ops) => ops,
            KeyCommand::Grant { .. }
            | KeyCommand::Renew(_)
            | KeyCommand::Revoke(_)
            | KeyCommand::Compact(_) => &[],
        }
    }

    /// Returns true if the command can create keys or leases.
    pub(super) fn adds(&self) -> bool {
        matches!(self, KeyCommand::Grant { .. })
            || self.ops().iter().any(|op| matches!(op, Op::Put { .. }))
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        assert_eq!(self.check(), Ok(()), "the caller has checked the command");
        out.extend(postcard::to_allocvec(self).expect("a command is plain data"));
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<KeyCommand, String> {
        let bytes = reader.remainder();
        let command: KeyCommand = postcard::from_bytes(bytes).map_err(|error| error.to_string())?;
        command.check()?;
        // Every other encoding of the same command is longer, so the lengths are enough for a comparison.
        match postcard::experimental::serialized_size(&command) == Ok(bytes.len()) {
            true => Ok(command),
            false => Err("the command for keys has another encoding".to_owned()),
        }
    }

    /// Executes the command, which is at position `at` of the log.
    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        at: ModIndex,
        reviser: &mut Reviser,
    ) -> Result<Reply, Fault> {
        let time_ns = reviser.time_ns;
        let counter = reviser.begin(store)?;
        let one = |done: Result<Done, Rejection>| done.map(|done| vec![done]);
        let results = match *self {
            KeyCommand::Txn(ref ops) => {
                let (counter, revision) = (*counter, counter.revision.saturating_add(1));
                let mut plan = Plan::new(store, at, time_ns, revision);
                match plan.make(ops, counter) {
                    Ok(results) => plan.commit(reviser).map(|()| Ok(results))?,
                    Err(Stop::Refused(rejection)) => Err(rejection),
                    Err(Stop::Failed(fault)) => return Err(fault),
                }
            }
            KeyCommand::Grant { id, ttl } => {
                let id = match id {
                    0 => leases::free_id(store, at, time_ns, 0)?,
                    id => id,
                };
                one(leases::grant(store, time_ns, id, ttl, false)?)
            }
            KeyCommand::Renew(id) => one(leases::renew(store, reviser, id, false)?),
            KeyCommand::Revoke(id) => one(leases::renew(store, reviser, id, true)?),
            KeyCommand::Compact(revision) if revision <= counter.compacted => {
                Err(Rejection::Compacted)
            }
            KeyCommand::Compact(revision) => counter.check(revision).map(|()| {
                counter.compacted = revision;
                Vec::new()
            }),
        };
        let revision = reviser.begin(store)?.revision;
        Ok(results.map_or_else(Reply::Rejected, |results| Reply::Keys { revision, results }))
    }
}

/// The reason why a transaction has no plan.
enum Stop {
    Refused(Rejection),
    Failed(Fault),
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Stop {
        Stop::Failed(fault)
    }
}

impl From<Rejection> for Stop {
    fn from(rejection: Rejection) -> Stop {
        Stop::Refused(rejection)
    }
}

/// The changes of a transaction, before they are made.
struct Plan<'s, S> {
    store: &'s mut S,
    at: ModIndex,
    time_ns: u64,
    revision: u64,
    /// The new state of each changed key.
    changed: BTreeMap<String, Option<(KvMeta, Bytes)>>,
    /// The changed keys in the order of the operations, with their old metadata.
    order: Vec<(String, Option<KvMeta>)>,
    /// Id and time to live of each new lease.
    granted: Vec<(u64, u64)>,
    keys_left: usize,
    bytes_left: usize,
}

/// Takes `used` from the budget `left`.
fn spend(left: &mut usize, used: usize) -> Result<(), Rejection> {
    *left = left.checked_sub(used).ok_or(Rejection::TxnTooLarge)?;
    Ok(())
}

impl<'s, S: Store> Plan<'s, S> {
    fn new(store: &'s mut S, at: ModIndex, time_ns: u64, revision: u64) -> Plan<'s, S> {
        Plan {
            keys_left: if store.mark() < RECORDS_MAX {
                TXN_KEYS_MAX
            } else {
                0
            },
            store,
            at,
            time_ns,
            revision,
            changed: BTreeMap::new(),
            order: Vec::new(),
            granted: Vec::new(),
            bytes_left: TXN_BYTES_MAX,
        }
    }

    fn make(&mut self, ops: &[Op], counter: Counter) -> Result<Vec<Done>, Stop> {
        // The conditions come first, because they must not see the changes.
        let (mut path, mut skipped, mut recalled) = (Vec::new(), 0u32, Ok(()));
        for op in ops {
            match op {
                _ if skipped > 0 => skipped = skipped.saturating_sub(1),
                Op::Skip(count) => skipped = *count,
                Op::Recall(revision) => recalled = recalled.and(counter.check(*revision)),
                Op::If(conditions, count) => {
                    let mut holds = true;
                    for condition in conditions {
                        holds = holds && self.holds(condition)?;
                    }
                    skipped = if holds { 0 } else { *count };
                    path.push((op, holds));
                }
                Op::Put { .. } | Op::Delete { .. } | Op::Get { .. } => path.push((op, true)),
            }
        }
        if Op::collide(&Vec::from_iter(path.iter().map(|(op, _)| *op))) {
            return Err(Rejection::DuplicateKey.into());
        }
        let each = path.into_iter().map(|(op, holds)| match op {
            Op::If(..) | Op::Skip(_) | Op::Recall(_) => Ok(Done::If(holds)),
            Op::Put {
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
        });
        let results = each.collect::<Result<_, _>>()?;
        Ok(recalled.map(|()| results)?)
    }

    /// Returns the keys of a range, with the changes so far.
    fn keys(&mut self, range: &KeyRange) -> Result<BTreeMap<String, KvMeta>, Stop> {
        let stored = match range.only() {
            Some(key) => Vec::from_iter(self.store.kv(key)?.map(|meta| (key.to_owned(), meta))),
            // One more key shows that there are too many, and another one may be the access list.
            None => self
                .store
                .kv_range(range, self.keys_left.saturating_add(2))?,
        };
        let mut keys = BTreeMap::from_iter(stored);
        keys.remove(ACCESS_KEY);
        spend(&mut self.keys_left, keys.len())?;
        for (key, new) in range.of(&self.changed) {
            match new {
                Some((meta, _)) => keys.insert(key.clone(), *meta),
                None => keys.remove(key),
            };
        }
        Ok(keys)
    }

    /// Returns the value of an existing key, with the changes so far.
    fn value(&mut self, key: &str) -> Result<Bytes, Fault> {
        match self.changed.get(key) {
            Some(Some((_, value))) => Ok(value.clone()),
            _ => Ok(self.store.kv_value(key, usize::MAX)?.unwrap_or_default()),
        }
    }

    /// Returns a key for the reply.
    fn row(&mut self, key: &str, meta: KvMeta, has_value: bool) -> Result<KvRow, Stop> {
        let value = if has_value {
            self.value(key)?
        } else {
            Bytes::new()
        };
        for len in [ROW_BYTES, key.len(), value.len()] {
            spend(&mut self.bytes_left, len)?;
        }
        Ok(KvRow::new(key, meta, value))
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
        key: &str,
        value: Option<Bytes>,
        lease: Attach,
        previous: bool,
    ) -> Result<Done, Stop> {
        let old = self.store.kv(key)?;
        let present = old.map(|meta| meta.revisions.lease);
        let lease = match lease {
            Attach::Keep => present.ok_or(Rejection::KeyNotFound)?,
            Attach::To(0) => 0,
            Attach::To(id) => match Lease::find(self.store, id)? {
                Some(lease) if !lease.is_own || present == Some(id) => id,
                _ => return Err(Rejection::LeaseNotFound.into()),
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
            (None, None) => return Err(Rejection::KeyNotFound.into()),
        };
        let previous = old
            .filter(|_| previous)
            .map(|meta| self.row(key, meta, true));
        let previous = previous.transpose()?;
        let mut meta = KvMeta::after(old, self.at, Some(self.revision));
        meta.revisions.lease = lease;
        self.changed.insert(key.to_owned(), Some((meta, value)));
        self.order.push((key.to_owned(), old));
        Ok(Done::Put(
            KvRow::new(key, meta, Bytes::new()).into(),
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

    fn commit(self, reviser: &mut Reviser) -> Result<(), Fault> {
        if self.order.is_empty() {
            return Ok(());
        }
        for (id, ttl) in self.granted {
            let granted = leases::grant(self.store, self.time_ns, id, ttl, true)?;
            granted.map_err(|_| Fault::new("two new leases have the same id"))?;
        }
        let revision = reviser.next(self.store)?;
        for (key, old) in &self.order {
            let new = self.changed[key].as_ref();
            let new = new.map(|(meta, value)| (*meta, &value[..]));
            reviser.change(self.store, revision, key, *old, new)?;
        }
        Ok(())
    }
}
