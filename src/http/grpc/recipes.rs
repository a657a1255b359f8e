//! The services for locks and elections, for clients that have no recipes of their own. The keys are those of `quorate lock`.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use quorate_etcd::compare::CompareTarget;
use quorate_etcd::range_request::{SortOrder, SortTarget};
use quorate_etcd::request_op::Request;
use quorate_etcd::{
    Compare, DeleteRangeRequest, Event, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, PutRequest, RangeRequest, RequestOp, ResignRequest, ResignResponse,
    ResponseHeader, TxnRequest, UnlockRequest, UnlockResponse, WatchCreateRequest,
};
use quorate_machine::KEY_LEN_MAX;
use tonic::{Result, Status};

use super::call::{Messages, Sender, interrupted, stopped};
use super::frames::Received;
use crate::etcd::watch::Update;
use crate::listener::Phase;

/// The name of a lock or an election.
pub struct Name(Bytes);

impl Name {
    pub fn new(name: &[u8]) -> Result<Name> {
        if name.len() > KEY_LEN_MAX {
            let why = format!("a name can have at most {KEY_LEN_MAX} bytes");
            return Err(Status::invalid_argument(why));
        }
        // A slice would keep the whole request in memory.
        Ok(Name(Bytes::copy_from_slice(name)))
    }

    pub fn with(&self, end: &str) -> Bytes {
        [&self.0, end.as_bytes()].concat().into()
    }

    /// Returns a range with the oldest or the newest candidate.
    pub fn candidate(&self, order: SortOrder) -> RangeRequest {
        RangeRequest {
            key: self.with("/"),
            range_end: self.with("0"),
            sort_target: SortTarget::Create.into(),
            sort_order: order.into(),
            limit: 1,
            ..Default::default()
        }
    }

    /// Returns the elected candidate, if there is one.
    async fn first(&self, sender: &Sender) -> Result<LeaderResponse> {
        let mut found = sender
            .read(&self.candidate(SortOrder::Ascend))
            .await?
            .message;
        Ok(LeaderResponse {
            header: found.header,
            kv: found.kvs.pop(),
        })
    }
}

pub fn revision(header: Option<ResponseHeader>) -> i64 {
    header.unwrap_or_default().revision
}

pub fn removal(key: Bytes) -> DeleteRangeRequest {
    DeleteRangeRequest {
        key,
        ..Default::default()
    }
}

pub fn created_at(key: Bytes, create_revision: i64) -> Compare {
    Compare {
        key,
        target: CompareTarget::Create.into(),
        create_revision,
        ..Default::default()
    }
}

pub fn only_if(condition: Compare, change: Request) -> TxnRequest {
    TxnRequest {
        compare: vec![condition],
        success: vec![RequestOp {
            request: Some(change),
        }],
        failure: Vec::new(),
    }
}

/// Returns a transaction that makes a `change` if the key of `leader` still exists.
fn as_leader(
    leader: Option<LeaderKey>,
    change: impl FnOnce(LeaderKey) -> Request,
) -> Result<TxnRequest> {
    let leader = leader.ok_or_else(|| Status::unknown("\"leader\" field must be provided"))?;
    let leads = created_at(leader.key.clone(), leader.rev);
    Ok(only_if(leads, change(leader)))
}

pub async fn unlock(sender: Sender, request: Received<UnlockRequest>) -> Result<UnlockResponse> {
    let header = sender.write(&removal(request.message.key)).await?.header;
    Ok(UnlockResponse { header })
}

pub async fn proclaim(
    sender: Sender,
    request: Received<ProclaimRequest>,
) -> Result<ProclaimResponse> {
    let ProclaimRequest { leader, value } = request.message;
    let txn = as_leader(leader, |LeaderKey { key, lease, .. }| {
        Request::RequestPut(PutRequest {
            key,
            value,
            lease,
            ..Default::default()
        })
    })?;
    let done = sender.write(&txn).await?;
    if !done.succeeded {
        return Err(Status::unknown("election: not leader"));
    }
    Ok(ProclaimResponse {
        header: done.header,
    })
}

pub async fn resign(sender: Sender, request: Received<ResignRequest>) -> Result<ResignResponse> {
    let txn = as_leader(request.message.leader, |leader| {
        Request::RequestDeleteRange(removal(leader.key))
    })?;
    let header = sender.write(&txn).await?.header;
    Ok(ResignResponse { header })
}

pub async fn leader(sender: Sender, request: Received<LeaderRequest>) -> Result<LeaderResponse> {
    let first = Name::new(&request.message.name)?.first(&sender).await?;
    if first.kv.is_none() {
        return Err(Status::unknown("election: no leader"));
    }
    Ok(first)
}

/// Waits until a key from `key` to `range_end` changes after `revision`. Returns the first changes, unless they are compacted.
pub async fn wait(
    sender: &Sender,
    key: Bytes,
    range_end: Bytes,
    revision: i64,
) -> Result<Vec<Event>> {
    let create = WatchCreateRequest {
        key,
        range_end,
        start_revision: revision + 1,
        ..Default::default()
    };
    let mut watch = sender.read(&create).await?.watch.ok_or_else(interrupted)?;
    let mut phase = sender.origin.service.phase();
    loop {
        let update = tokio::select! {
            update = watch.next() => update.ok_or_else(interrupted)?,
            // A node that stops waits for its unary calls, and this one could take for ever.
            _ = phase.wait_for(|phase| *phase > Phase::Serving) => return Err(stopped()),
        };
        if let Update::Response(response) = update {
            return Ok(response.events);
        }
    }
}

/// Returns the elected candidate whenever it or its value has changed. Values that follow each other quickly can be left out.
pub fn observe(sender: Sender, request: &LeaderRequest) -> Result<Messages<LeaderResponse>> {
    let start = (sender, Name::new(&request.name)?, None);
    let changes = stream::try_unfold(start, |(sender, name, last)| async move {
        loop {
            let now = name.first(&sender).await?;
            let version = now.kv.as_ref().map(|kv| (kv.key.clone(), kv.mod_revision));
            if version.is_some() && version != last {
                return Ok(Some((now, (sender, name, version))));
            }
            drop(now.kv);
            wait(
                &sender,
                name.with("/"),
                name.with("0"),
                revision(now.header),
            )
            .await?;
        }
    });
    Ok(changes.boxed())
}
