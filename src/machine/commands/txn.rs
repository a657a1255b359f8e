//! Transactions of keys, and the other commands that need revisions.
//!
//! A transaction is a flat list of operations, in which conditions skip the branch that does not apply. Nested transactions therefore need
//! no recursion. All conditions see the keys as they were before the transaction. The other operations see the changes before them. The
//! transaction is planned completely before its first change, so nothing is ever undone.
//!
//! The encoding of these commands is that of `postcard`, so variants can be added only at the end.

mod ops;
mod plan;
#[cfg(test)]
mod tests;

pub use self::ops::{Attach, Compare, Op, Relation, Target};
pub use self::plan::{TXN_BYTES_MAX, TXN_KEYS_MAX};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::ops::check_ttl;
use self::plan::TxnPlan;
use super::copies::Cause;
use super::leases::{self, Purpose};
use super::owners::Sender;
use super::revisions::{Reviser, revision_of_time};
use super::stop::Stop;
use super::work::{Allowance, Effort};
use crate::bytes::{DecodeError, Reader, push_postcard};
use crate::fault::Fault;
use crate::record::keys::ModIndex;
use crate::reply::{Done, Refusal, Reply};
use crate::since;
use crate::store::Store;

/// Maximum number of conditions of a transaction, and of operations in one of its branches.
pub const OPS_MAX: usize = 128;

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
    pub(super) fn cluster_version(&self) -> u8 {
        if let KeyCommand::RaiseRevision(_) = self {
            return since::RAISE_REVISION;
        }
        let versions = self.ops().iter().map(Op::cluster_version);
        versions.max().unwrap_or(since::KEY_COMMANDS)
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
        let one = |done: Result<Done, Refusal>| done.map(|done| vec![done]);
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
                        Err(Refusal::Deferred)
                    }
                    Ok(results) => plan.commit(reviser, effort).map(|()| Ok(results))?,
                    Err(Stop::Refused(refusal)) => Err(refusal),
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
                Err(Refusal::Compacted)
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
        Ok(results.map_or_else(Reply::Refused, |results| Reply::Keys { revision, results }))
    }
}
