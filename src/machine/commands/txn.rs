//! Transactions of keys, and the other commands that need revisions.
//!
//! A transaction is a flat list of operations, in which conditions skip the branch that does not apply. Nested transactions therefore need
//! no recursion. All conditions see the keys as they were before the transaction. The other operations see the changes before them. The
//! transaction is planned completely before its first change, so nothing is ever undone.
//!
//! The encoding of these commands is that of `postcard`, so variants can be added only at the end.

mod plan;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::plan::{Stop, TxnPlan};
use super::copies::Cause;
use super::leases::{self, Purpose, TTL_MAX};
use super::revisions::Reviser;
use super::work::Allowance;
use super::{
    ACCESS_KEY, Effort, KEY_LEN_MAX, KeyRange, KeyRow, LARGE_VALUE_LEN_MAX, ModIndex, Selection,
    Sender, VALUE_LEN_MAX, is_long_key, revision_of_time,
};
use crate::bytes::{DecodeError, Reader, push_postcard};
use crate::{Fault, Rejection, Reply, Store, since};

/// Maximum number of conditions of a transaction, and of operations in one of its branches.
pub const OPS_MAX: usize = 128;
/// Maximum number of keys that a transaction compares, reads and removes. No other entry is applied meanwhile.
pub const TXN_KEYS_MAX: usize = 100_000;
/// Maximum size of the keys and values that a transaction returns, in bytes.
pub const TXN_BYTES_MAX: usize = 2 << 20;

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
    /// Continue at this revision unless the present one is higher, and refuse reads before it.
    RaiseRevision(u64),
}

/// A command for keys or leases, with the facts that the leader adds from cluster version 4 on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRequest {
    /// The client.
    pub sender: Sender,
    /// The work that a transaction may do.
    pub effort: Effort,
    /// The command.
    pub command: KeyCommand,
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
    /// Count keys, and read some of them.
    Select {
        /// The keys.
        range: KeyRange,
        /// The keys among them to return.
        selection: Selection,
        /// Return their values, too.
        values: bool,
    },
    /// The same as [`Op::Put`] for a key that is not UTF-8. [`Op::put`] chooses between the two.
    PutBytes {
        /// The key.
        key: Vec<u8>,
        /// The new value. Without it, the key must exist and keeps its value.
        value: Option<Bytes>,
        /// The new lease.
        lease: Attach,
        /// Return the key as it was.
        previous: bool,
    },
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
    Put(Box<KeyRow>, Option<Box<KeyRow>>),
    /// The number of removed keys, and these keys if they were asked for.
    Deleted(u64, Vec<KeyRow>),
    /// The keys that were read.
    Got(Vec<KeyRow>),
    /// The lease.
    Lease {
        /// Its id.
        id: u64,
        /// Its time to live, in seconds.
        ttl: u64,
    },
    /// The result of [`Op::Select`].
    Selected {
        /// Number of all keys in the range.
        count: usize,
        /// The selected keys.
        rows: Vec<KeyRow>,
        /// Set if the limit has left keys out.
        more: bool,
    },
    /// Follows the result of a revocation if later entries must remove the rest of the keys.
    KeysLeft,
}

impl Done {
    /// Returns the rows of the result.
    pub fn rows(&self) -> impl Iterator<Item = &KeyRow> {
        let (rows, previous) = match self {
            Done::Put(row, previous) => (std::slice::from_ref(&**row), previous.as_deref()),
            Done::Deleted(_, rows) | Done::Got(rows) | Done::Selected { rows, .. } => {
                (&rows[..], None)
            }
            Done::If(_) | Done::Lease { .. } | Done::KeysLeft => (&[][..], None),
        };
        rows.iter().chain(previous)
    }
}

impl Op {
    /// Returns the key, the value and the lease of a write.
    #[inline]
    pub fn written(&self) -> Option<(&[u8], Option<&Bytes>, Attach)> {
        match self {
            Op::Put {
                key, value, lease, ..
            } => Some((key.as_bytes(), value.as_ref(), *lease)),
            Op::PutBytes {
                key, value, lease, ..
            } => Some((key, value.as_ref(), *lease)),
            Op::If(..)
            | Op::Skip(_)
            | Op::Delete { .. }
            | Op::Get { .. }
            | Op::Recall(_)
            | Op::Select { .. } => None,
        }
    }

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
        let (mut written, mut removed) = (Vec::new(), Vec::new());
        for op in ops {
            if let Op::Delete { range, .. } = op {
                removed.push(range);
            }
            written.extend(op.written().map(|(key, ..)| key));
        }
        written.sort_unstable();
        let has_written = |range: &KeyRange| {
            let first = written.partition_point(|key| *key < &range.from[..]);
            written.get(first).is_some_and(|key| range.includes(key))
        };
        written.windows(2).any(|pair| pair[0] == pair[1]) || removed.into_iter().any(has_written)
    }

    /// Does the same as [`Op::collide`] for two operations, without sorting.
    pub fn collides_with(&self, other: &Op) -> bool {
        let changes = |op: &Op, key: &[u8]| {
            op.written().is_some_and(|(own, ..)| own == key)
                || matches!(op, Op::Delete { range, .. } if range.includes(key))
        };
        let written = self.written().map(|(key, ..)| (other, key));
        let written = written.or_else(|| other.written().map(|(key, ..)| (self, key)));
        written.is_some_and(|(op, key)| changes(op, key))
    }

    /// Returns the cluster version that this operation needs.
    fn level(&self) -> u8 {
        match self {
            Op::PutBytes { .. } => since::BYTE_KEYS,
            Op::Put { key, .. } if is_long_key(key) => since::BYTE_KEYS,
            Op::Select { .. } => since::SELECT,
            Op::Put {
                value: Some(value), ..
            } if value.len() > VALUE_LEN_MAX => since::LARGE_VALUES,
            Op::If(..)
            | Op::Skip(_)
            | Op::Put { .. }
            | Op::Delete { .. }
            | Op::Get { .. }
            | Op::Recall(_) => since::KEY_COMMANDS,
        }
    }

    fn check(&self) -> Result<(), String> {
        let Some((key, value, lease)) = self.written() else {
            return Ok(());
        };
        if !(1..=KEY_LEN_MAX).contains(&key.len()) {
            return Err(format!("a key must have 1 to {KEY_LEN_MAX} bytes"));
        }
        if matches!(self, Op::PutBytes { .. }) && str::from_utf8(key).is_ok() {
            return Err("a key in UTF-8 has another encoding".to_owned());
        }
        if key == ACCESS_KEY.as_bytes() {
            return Err("the cluster uses this key itself".to_owned());
        }
        if value.is_some_and(|value| value.len() > LARGE_VALUE_LEN_MAX) {
            return Err(format!("a value has at most {LARGE_VALUE_LEN_MAX} bytes"));
        }
        match lease {
            Attach::Own(ttl) => check_ttl(ttl),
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

/// Decodes all unread bytes of `reader`.
fn decode_whole<T: Serialize + DeserializeOwned>(
    reader: &mut Reader<'_>,
) -> Result<T, DecodeError> {
    let bytes = reader.remainder();
    let decoded: T =
        postcard::from_bytes(bytes).map_err(|error| DecodeError::new(error.to_string()))?;
    // Every other encoding of the same command is longer, so the lengths are enough for a comparison.
    if postcard::experimental::serialized_size(&decoded) != Ok(bytes.len()) {
        return Err(DecodeError::new(
            "the command for keys has another encoding",
        ));
    }
    Ok(decoded)
}

impl KeyRequest {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        assert_eq!(
            self.command.check(),
            Ok(()),
            "the caller has checked the command"
        );
        push_postcard(self, out);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<KeyRequest, DecodeError> {
        let request: KeyRequest = decode_whole(reader)?;
        request.command.check().map_err(DecodeError::new)?;
        Ok(request)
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
            // No clock gives a higher revision, and this one is far from an overflow.
            KeyCommand::RaiseRevision(to) if *to > revision_of_time(u64::MAX) => {
                Err(format!("revision {to} is too high"))
            }
            KeyCommand::Renew(_)
            | KeyCommand::Revoke(_)
            | KeyCommand::Compact(_)
            | KeyCommand::RaiseRevision(_) => Ok(()),
        }
    }

    /// Returns the operations of a transaction. Other commands have none.
    #[inline]
    pub fn ops(&self) -> &[Op] {
        match self {
            KeyCommand::Txn(ops) => ops,
            KeyCommand::Grant { .. }
            | KeyCommand::Renew(_)
            | KeyCommand::Revoke(_)
            | KeyCommand::Compact(_)
            | KeyCommand::RaiseRevision(_) => &[],
        }
    }

    /// Returns the cluster version that this command needs.
    pub(super) fn level(&self) -> u8 {
        if let KeyCommand::RaiseRevision(_) = self {
            return since::RAISE_REVISION;
        }
        let levels = self.ops().iter().map(Op::level);
        levels.max().unwrap_or(since::KEY_COMMANDS)
    }

    /// Returns true if the command can create keys or leases.
    pub(super) fn adds(&self) -> bool {
        matches!(self, KeyCommand::Grant { .. })
            || self.ops().iter().any(|op| op.written().is_some())
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        assert_eq!(self.check(), Ok(()), "the caller has checked the command");
        push_postcard(self, out);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<KeyCommand, DecodeError> {
        let command: KeyCommand = decode_whole(reader)?;
        command.check().map_err(DecodeError::new)?;
        Ok(command)
    }

    /// Executes the command, which is at position `at` of the log. Without a `sender`, it may use all leases.
    pub(super) fn execute<S: Store>(
        &self,
        store: &mut S,
        at: ModIndex,
        reviser: &mut Reviser,
        sender: Option<&Sender>,
        effort: Effort,
    ) -> Result<Reply, Fault> {
        let time_ns = reviser.time_ns;
        let counter = reviser.begin(store)?;
        let one = |done: Result<Done, Rejection>| done.map(|done| vec![done]);
        let results = match *self {
            KeyCommand::Txn(ref ops) => {
                let counter = *counter;
                let allowance = if reviser.cluster_version(store)? >= since::WORK_BUDGET {
                    reviser.work.allow(effort)
                } else {
                    Allowance::UNLIMITED
                };
                let mut plan = TxnPlan::new(store, at, time_ns, counter, sender, allowance);
                let planned = plan.make(ops);
                reviser.work.add(effort, plan.allowance);
                match planned {
                    Ok(_) if reviser.copies.defers(Cause::Txn(effort)) && plan.replaces_value() => {
                        Err(Rejection::Deferred)
                    }
                    Ok(results) => plan.commit(reviser, effort).map(|()| Ok(results))?,
                    Err(Stop::Refused(rejection)) => Err(rejection),
                    Err(Stop::Failed(fault)) => return Err(fault),
                }
            }
            KeyCommand::Grant { id, ttl } => {
                let id = match id {
                    0 => leases::free_id(store, at, time_ns, 0)?,
                    id => id,
                };
                let purpose = Purpose::Client(sender.map(|sender| sender.name));
                one(leases::grant(store, reviser, id, ttl, purpose)?)
            }
            KeyCommand::Renew(id) => one(leases::renew(store, time_ns, id, sender)?),
            KeyCommand::Revoke(id) => leases::revoke(store, reviser, id, sender)?,
            KeyCommand::Compact(revision) if revision <= counter.compacted => {
                Err(Rejection::Compacted)
            }
            KeyCommand::Compact(revision) => counter.check(revision).map(|()| {
                counter.compacted = revision;
                Vec::new()
            }),
            KeyCommand::RaiseRevision(to) => {
                counter.raise_to(to);
                Ok(Vec::new())
            }
        };
        let revision = reviser.begin(store)?.revision;
        Ok(results.map_or_else(Reply::Rejected, |results| Reply::Keys { revision, results }))
    }
}
