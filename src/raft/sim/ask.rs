//! Requests of clients to a simulated node, and the node's answers.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_machine::{
    Command, Expect, KeyedCommand, KvMeta, KvPut, ModIndex, Refusal, Reply, idempotency,
};
use quorate_storage::now;

use crate::core::{MemberChange, MemberError, ReadError, ReadLevel, WriteError, Written};
use crate::handle::RaftHandle;
use crate::sim::state::{MemoryState, Value};

/// Request of a client to a node.
#[derive(Clone, Debug)]
pub enum Ask {
    /// Reads the value of a key.
    Read {
        /// Read level.
        level: ReadLevel,
        /// Key to read.
        key: String,
    },
    /// Writes a value to a key, under an idempotency key.
    Put {
        /// The idempotency key.
        op: String,
        /// Key to write.
        key: String,
        /// New value.
        value: String,
        /// Condition of the write.
        expect: Expect,
    },
    /// Transfers leadership to this node, or else to any other.
    HandOver(Option<u64>),
    /// Changes the members.
    Change(MemberChange),
}

/// Answer to a request.
#[derive(Clone, Debug)]
pub enum Said {
    /// The response to a read.
    Value {
        /// Applied index when the value was read.
        applied: u64,
        /// Read level that was reached.
        level: ReadLevel,
        /// The value, if there is one.
        value: Option<Value>,
    },
    /// The write was done, or refused because of its condition.
    Put {
        /// Index of the entry that decided the write.
        index: u64,
        /// Index of the written value, if the write was done.
        done: Option<ModIndex>,
    },
    /// The leader or the members are as requested.
    Arranged,
    /// The request certainly had no effect.
    NotDone {
        /// Reason for the failure.
        why: String,
        /// Current leader, if it is known.
        leader: Option<u64>,
    },
    /// The outcome of the request is unknown.
    Unknown(String),
}

/// Place for a response that is still to come.
#[derive(Clone, Debug, Default)]
pub struct Slot(Arc<Mutex<Option<Said>>>);

impl Slot {
    pub(crate) fn put(&self, said: Said) {
        *self.0.lock() = Some(said);
    }

    /// Removes the response, if it has arrived.
    pub fn take(&self) -> Option<Said> {
        self.0.lock().take()
    }
}

/// Sends a request and gives up after `patience`.
pub(crate) async fn answer(handle: &RaftHandle<MemoryState>, ask: Ask, patience: Duration) -> Said {
    let deadline = now() + patience;
    match ask {
        Ask::Read { level, key } => match handle.read(level, deadline).await {
            Ok(permit) => {
                let (applied, value) = handle.node.state.look(&key);
                let level = permit.effective;
                Said::Value {
                    applied,
                    level,
                    value,
                }
            }
            Err(error) => Said::NotDone {
                why: error.to_string(),
                leader: match error {
                    ReadError::NotLeader(leader) => leader.map(|(id, _)| id),
                    _ => None,
                },
            },
        },
        Ask::Put {
            op,
            key,
            value,
            expect,
        } => {
            let put = Command::KvPut(KvPut {
                key: &key,
                value: value.as_bytes(),
                expect,
            });
            let once = KeyedCommand {
                key: &op,
                fingerprint: idempotency::fingerprint("PUT", &put),
                command: Box::new(put),
            };
            let written = handle.write(&Command::Keyed(once), deadline).await;
            told(written)
        }
        Ask::HandOver(to) => arranged(handle.transfer(to, deadline).await),
        Ask::Change(change) => arranged(handle.change_members(change, deadline).await),
    }
}

fn arranged<T>(result: Result<T, MemberError>) -> Said {
    match result {
        Ok(_) => Said::Arranged,
        Err(MemberError::Unknown(why)) => Said::Unknown(why),
        Err(refusal) => Said::NotDone {
            why: refusal.to_string(),
            leader: None,
        },
    }
}

fn told(written: Result<Written, WriteError>) -> Said {
    let not_done = |why: &WriteError, leader| Said::NotDone {
        why: why.to_string(),
        leader,
    };
    match written {
        Ok(written) => match written.reply {
            Reply::KvPut(KvMeta { modified, .. }) => Said::Put {
                index: written.index,
                done: Some(modified),
            },
            Reply::Refused(Refusal::PreconditionFailed { .. }) => Said::Put {
                index: written.index,
                done: None,
            },
            other => Said::Unknown(format!("a put was answered {other:?}")),
        },
        Err(WriteError::Unknown(why)) => Said::Unknown(why),
        Err(ref error @ WriteError::NotLeader(ref leader)) => {
            not_done(error, leader.as_ref().map(|(id, _)| *id))
        }
        Err(
            ref error @ (WriteError::Overloaded { .. }
            | WriteError::Expired
            | WriteError::NotReady(_)
            | WriteError::NoRoom(_)
            | WriteError::UpgradePending(_)
            | WriteError::TooLarge { .. }),
        ) => not_done(error, None),
    }
}
