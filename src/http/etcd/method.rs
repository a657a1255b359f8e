//! What the methods have in common. Each is a trait implementation on the type of its request.

use std::time::Instant;

use quorate_etcd::{KeyValue, Message, ResponseHeader};
use quorate_machine::{Counter, Done, KeyCommand, KeyRange, KeyRow, Refusal, Reply};
use quorate_raft::{Permit, ReadLevel, ReadTerms};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{invalid, invalid_field};
use crate::access::{CHANGE_CLUSTER, Need, READ_KEYS, WRITE_KEYS};
use crate::app::{Served, Shared};
use crate::core::error::no_revisions_yet;
use crate::core::{
    ApiError, BodyLimit, ClientRequest, Code, Permitted, Repeat, Result, Rules, deadline,
};
use crate::idempotency::WriteTerms;
use crate::kv::key_commands;

/// The name and the rules of a method. The rules apply to gRPC and to JSON.
#[derive(Clone, Copy, Debug)]
pub struct EtcdMethod {
    /// The path of the method in the gateway.
    pub path: &'static str,
    pub rules: Rules,
}

impl EtcdMethod {
    pub const fn new(path: &'static str, rules: Rules) -> EtcdMethod {
        EtcdMethod { path, rules }
    }
}

pub const PUBLIC: Rules = Rules {
    body: BodyLimit::Public,
    ..Rules::public()
};
pub const KNOWN: Rules = Rules::read(Need::AnyToken);
pub const READ: Rules = Rules::read(READ_KEYS);
pub const WRITE: Rules = Rules::write(WRITE_KEYS, Repeat::Never).large(BodyLimit::Batch, 1);
/// A transaction may only read.
pub const TXN: Rules = Rules {
    need: READ_KEYS,
    ..WRITE
};
/// An overloaded node must not let leases end.
pub const KEEP: Rules = Rules {
    is_shed: false,
    ..WRITE
};
pub const CHANGE: Rules = Rules::change(CHANGE_CLUSTER, Repeat::ByState);

/// A request that each node serves itself.
pub trait ReadMethod: Message + Default + 'static {
    type Response: Send;
    const METHOD: EtcdMethod;

    fn serve(
        &self,
        app: &Shared,
        call: &ClientRequest,
    ) -> impl Future<Output = Result<Self::Response>> + Send;
}

/// A request that only the leader serves.
pub trait WriteMethod: Message + Default + Serialize + DeserializeOwned + 'static {
    type Response: Message + Serialize + DeserializeOwned;
    const METHOD: EtcdMethod;
    /// Set if the responses are a stream in gRPC. They then have an envelope in JSON.
    const IS_STREAMED: bool = false;

    fn serve(
        &self,
        app: &Shared,
        call: &ClientRequest,
    ) -> impl Future<Output = Result<Applied<Self::Response>>> + Send;
}

/// The response to a write.
pub struct Applied<T> {
    /// The log index of its entry, if it has one. A follower waits for it.
    pub index: Option<u64>,
    pub response: T,
}

impl<T> Applied<T> {
    pub fn at(index: u64, response: T) -> Applied<T> {
        Applied {
            index: Some(index),
            response,
        }
    }
}

/// The `range_end` of a range without an end.
pub const NO_END: &[u8] = &[0];

/// Returns the keys that the fields `key` and `range_end` name.
pub fn key_range(key: &[u8], range_end: &[u8]) -> KeyRange {
    let to = match range_end {
        [] => return KeyRange::key(key),
        NO_END => KeyRange::END.to_vec(),
        end => end.to_vec(),
    };
    KeyRange {
        from: key.to_vec(),
        to,
    }
}

pub fn required(key: &[u8]) -> Result<&[u8]> {
    if key.is_empty() {
        return Err(invalid("key is not provided"));
    }
    Ok(key)
}

/// Returns the value of an enumeration in the field `name`. The getters of the messages would take
/// an unknown number for the default, and so change the meaning of a condition.
pub fn known<E: TryFrom<i32>>(number: i32, name: &str) -> Result<E> {
    E::try_from(number).map_err(|_| invalid_field(name))
}

/// Returns a revision or a duration of a client. A negative one counts as 0.
pub fn unsigned(number: i64) -> u64 {
    u64::try_from(number).unwrap_or(0)
}

pub fn key_value(row: KeyRow) -> KeyValue {
    KeyValue {
        key: row.key.into(),
        create_revision: row.revisions.created.cast_signed(),
        mod_revision: row.revisions.modified.cast_signed(),
        version: row.version.cast_signed(),
        value: row.value,
        lease: row.revisions.lease.cast_signed(),
    }
}

/// Returns the header of a response, in the form of its field.
pub fn header(app: &Served, revision: u64) -> Option<ResponseHeader> {
    let standing = app.raft.standing();
    Some(ResponseHeader {
        // A restored cluster gets another id, so that clients do not trust their old revisions.
        cluster_id: standing
            .history
            .map_or(0, |of| u64::from(of.cluster) << 32 | of.epoch),
        member_id: standing.node,
        revision: revision.cast_signed(),
        raft_term: standing.term,
    })
}

/// Waits until this node can serve a read at `level`. Returns the counter of revisions.
pub async fn catch_up(app: &Shared, call: &ClientRequest, level: ReadLevel) -> Result<Counter> {
    let deadline = deadline(call);
    wait_for_level(app, level, deadline).await?;
    counter(app, deadline).await
}

/// Does the same as [`catch_up`] for a read that has its own revision.
pub async fn permit<'c>(
    app: &Shared,
    call: &'c ClientRequest,
    level: ReadLevel,
) -> Result<Permitted<'c>> {
    let deadline = deadline(call);
    let permit = wait_for_level(app, level, deadline).await?;
    counter(app, deadline).await?;
    let reader = app.state.reader_for(call, deadline);
    Ok(Permitted::new(reader, level, permit, call.received))
}

async fn wait_for_level(app: &Shared, level: ReadLevel, deadline: Instant) -> Result<Permit> {
    let terms = ReadTerms {
        level,
        local: true,
        age_max: None,
        index_min: 0,
        patience: deadline,
        deadline,
    };
    let permit = app.raft.read_with(&terms).await;
    // The request must not be forwarded, because a stream would not arrive.
    permit.map_err(|error| ApiError::new(Code::NoLeader, error.to_string()))
}

/// Returns the counter of revisions. A new cluster gets it with the first entries of its leader, so this may have to wait.
async fn counter(app: &Shared, deadline: Instant) -> Result<Counter> {
    loop {
        let counter = app.state.point(|view| view.counter())?;
        if let Some(counter) = counter.value {
            return Ok(counter);
        }
        if !app.raft.wait_applied(counter.index + 1, deadline).await {
            return Err(no_revisions_yet());
        }
    }
}

/// Executes a command. Returns the log index of its entry, and the revision with the results unless the command was refused.
pub async fn execute(
    app: &Shared,
    call: &ClientRequest,
    command: KeyCommand,
) -> Result<(u64, Result<(u64, Vec<Done>), Refusal>)> {
    let mut written =
        key_commands::execute(app, call, &WriteTerms::plain(deadline(call)), command).await?;
    if let Reply::Refused(refusal) = written.reply {
        return Ok((written.index, Err(refusal)));
    }
    let results = written.reply.take_results();
    Ok((
        written.index,
        Ok(results.ok_or_else(|| ApiError::lost("key"))?),
    ))
}
