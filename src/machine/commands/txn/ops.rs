//! The operations of a transaction of keys.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::commands::keys::{ACCESS_KEY, LARGE_VALUE_LEN_MAX, VALUE_LEN_MAX, is_long_key};
use crate::commands::leases::TTL_MAX;
use crate::commands::selection::Selection;
use crate::key_range::KeyRange;
use crate::record::keys::{KEY_LEN_MAX, ModIndex};
use crate::since;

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
    pub(super) fn cluster_version(&self) -> u8 {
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

    pub(super) fn check(&self) -> Result<(), String> {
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

pub(super) fn check_ttl(ttl: u64) -> Result<(), String> {
    match (1..=TTL_MAX).contains(&ttl) {
        true => Ok(()),
        false => Err(format!("a time to live must be 1 to {TTL_MAX} seconds")),
    }
}
