//! A call of `Lock` or `Campaign`, from its first write until it is elected or has left the queue.
//!
//! Calls with the same lease share a key, also on different nodes, and know each other only by its revisions. Two rules keep a call that
//! leaves from removing the key of a holder:
//!
//! 1. A call is elected only while it is the last writer of the key. If necessary, it writes the key again.
//! 2. A call removes the key only while it is the last writer, and only if nobody can have been elected before that write: it has created
//!    the key, or another candidate was ahead.

use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_etcd::compare::CompareTarget;
use quorate_etcd::event::EventType;
use quorate_etcd::range_request::SortOrder;
use quorate_etcd::request_op::Request;
use quorate_etcd::response_op::Response;
use quorate_etcd::{
    CampaignRequest, CampaignResponse, Compare, KeyValue, LeaderKey, LeaseGrantRequest,
    LeaseRevokeRequest, LockRequest, LockResponse, PutRequest, RangeRequest, RangeResponse,
    RequestOp, ResponseHeader, TxnRequest, TxnResponse,
};
use tokio::sync::{oneshot, watch};
use tonic::{Code, Result, Status};

use super::call::{Sender, interrupted};
use super::frames::Received;
use super::recipes::{Name, created_at, only_if, removal, revision, wait};
use crate::core::Share;
use crate::etcd::error::may_be_applied;
use crate::listener::Phase;

/// Time to live of a candidate that has brought no lease, in seconds.
const TTL_DEFAULT: i64 = 60;
/// Maximum length of a value that a call keeps in memory while it waits, in bytes.
const KEPT_LEN_MAX: usize = 512;
/// Time for the attempts to leave. The call counts towards the limits meanwhile.
const LEAVING_MAX: Duration = Duration::from_secs(60);
const LEAVING_PAUSE: Duration = Duration::from_millis(250);

/// The result of a call, and the way to confirm that it goes to the client.
type Answer = (Result<CampaignResponse>, oneshot::Sender<()>);

pub async fn campaign(
    sender: Sender,
    request: Received<CampaignRequest>,
) -> Result<CampaignResponse> {
    let (client, _waiting) = watch::channel(());
    let (reply, response) = oneshot::channel();
    // The task outlasts a cancelled call, because only the result of a write tells what there is to remove.
    tokio::spawn(Candidate::new(sender, client, request)?.run(reply));
    let (result, receipt) = response.await.map_err(|_| interrupted())?;
    receipt.send(()).map_err(|()| interrupted())?;
    result
}

pub async fn lock(sender: Sender, request: Received<LockRequest>) -> Result<LockResponse> {
    let Received { message, share } = request;
    let message = CampaignRequest {
        name: message.name,
        lease: message.lease,
        value: Bytes::new(),
    };
    let elected = campaign(sender, Received { message, share }).await?;
    Ok(LockResponse {
        header: elected.header,
        key: elected.leader.unwrap_or_default().key,
    })
}

fn expired() -> Status {
    Status::unknown("mutex: session is expired")
}

/// Returns the key that the last operation of a transaction has read.
fn key_after(mut done: TxnResponse) -> Option<KeyValue> {
    match done.responses.pop()?.response? {
        Response::ResponseRange(mut found) => found.kvs.pop(),
        _ => None,
    }
}

/// What a call may leave behind.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trace {
    Nothing,
    Key,
    /// A lease that this node has granted. No other call knows it.
    Lease,
}

/// The reasons to write the key.
#[derive(Clone, Copy)]
enum Step<'a> {
    Create,
    /// Takes over the key of another call, while it is behind another candidate.
    Join {
        own: &'a KeyValue,
        ahead: &'a KeyValue,
    },
    /// Becomes the last writer of a key that is first in the queue.
    Claim(&'a KeyValue),
}

/// The key after a write that is known to be of this call.
#[derive(Clone, Copy)]
struct Written {
    created: i64,
    modified: i64,
    is_removable: bool,
}

struct Candidate {
    sender: Sender,
    /// Closes when the client has given up.
    client: watch::Sender<()>,
    name: Name,
    lease: i64,
    value: Option<Bytes>,
    share: Option<Share>,
    trace: Trace,
    written: Option<Written>,
}

impl Candidate {
    fn new(
        sender: Sender,
        client: watch::Sender<()>,
        Received { message, share }: Received<CampaignRequest>,
    ) -> Result<Candidate> {
        Ok(Candidate {
            sender,
            client,
            name: Name::new(&message.name)?,
            lease: message.lease,
            value: Some(message.value),
            share: Some(share),
            trace: Trace::Nothing,
            written: None,
        })
    }

    async fn run(mut self, reply: oneshot::Sender<Answer>) {
        let result = self.stand().await;
        let (is_elected, (receipt, received)) = (result.is_ok(), oneshot::channel());
        let is_told = reply.send((result, receipt)).is_ok() && received.await.is_ok();
        if !(is_elected && is_told) {
            Box::pin(self.leave()).await;
        }
    }

    /// Returns when this call is elected.
    async fn stand(&mut self) -> Result<CampaignResponse> {
        if self.lease == 0 {
            let grant = LeaseGrantRequest {
                ttl: TTL_DEFAULT,
                id: 0,
            };
            self.lease = self.sender.write(&grant).await?.id;
            self.trace = Trace::Lease;
        }
        let mut found = None;
        loop {
            let Some(own) = found else {
                found = Box::pin(self.enter()).await?;
                continue;
            };
            let mut queue = self.while_wanted(self.ahead_of(&own)).await?;
            found = match queue.kvs.pop() {
                Some(ahead) if self.has_joined(&own) => {
                    self.release_request();
                    let since = revision(queue.header);
                    self.while_wanted(wait(&self.sender, ahead.key, Bytes::new(), since))
                        .await?;
                    self.while_wanted(self.read()).await?.kvs.pop()
                }
                Some(ref ahead) => key_after(self.write(Step::Join { own: &own, ahead }).await?),
                None if self.is_last_writer(&own) => {
                    // Until the queue was read, another call could join, or the lease could end.
                    let mut now = self.while_wanted(self.read()).await?;
                    if now.kvs.iter().any(|own| self.is_last_writer(own)) {
                        return Ok(self.elected(&own, now.header));
                    }
                    now.kvs.pop()
                }
                None => {
                    let done = self.write(Step::Claim(&own)).await?;
                    if done.succeeded {
                        return Ok(self.elected(&own, done.header));
                    }
                    key_after(done)
                }
            };
        }
    }

    /// Creates the key unless it exists, and returns it.
    async fn enter(&mut self) -> Result<Option<KeyValue>> {
        if let Some(written) = self.written {
            // A call that leaves has written the key before it removes it. Any other removal is meant for this call.
            let changes = wait(&self.sender, self.key(), Bytes::new(), written.modified);
            let changes = self.while_wanted(changes).await.unwrap_or_default();
            if changes
                .first()
                .is_some_and(|next| next.r#type() == EventType::Delete)
            {
                return Err(expired());
            }
        }
        if self.value.is_none() || self.client.is_closed() {
            return Err(interrupted());
        }
        match self.write(Step::Create).await {
            Err(status) if status.code() == Code::NotFound && self.written.is_some() => {
                Err(expired())
            }
            done => done.map(key_after),
        }
    }

    /// Removes what this call has left. If that fails for good, the key ends with its lease.
    async fn leave(&mut self) {
        (self.value, self.share) = (None, None);
        let (began, phase) = (Instant::now(), self.sender.origin.service.phase());
        loop {
            let result = match self.trace {
                Trace::Nothing => return,
                Trace::Key => self.remove_key().await,
                Trace::Lease => {
                    let revoke = LeaseRevokeRequest { id: self.lease };
                    self.sender.write(&revoke).await.map(drop)
                }
            };
            let is_transient = result.is_err_and(|status| status.code() == Code::Unavailable);
            if !is_transient || began.elapsed() > LEAVING_MAX || *phase.borrow() > Phase::Draining {
                return;
            }
            tokio::time::sleep(LEAVING_PAUSE).await;
        }
    }

    async fn remove_key(&mut self) -> Result<()> {
        loop {
            let txn = match self.written.filter(|written| written.is_removable) {
                Some(written) => only_if(
                    self.modified_at(written.modified),
                    Request::RequestDeleteRange(removal(self.key())),
                ),
                // Unlike a read, this comes after a write that is still in the log with an unknown result.
                None => TxnRequest::default(),
            };
            let left = key_after(self.sender.write(&self.then_read(txn)).await?);
            // If this call has joined, the key now belongs to a later writer.
            let Some(own) = &left.filter(|own| !self.has_joined(own)) else {
                return Ok(());
            };
            // The first key of the queue may be that of a holder.
            let Some(ahead) = &self.ahead_of(own).await?.kvs.pop() else {
                return Ok(());
            };
            self.write(Step::Join { own, ahead }).await?;
        }
    }

    /// Writes the key if the reason for `step` still holds, and reads it in any case.
    async fn write(&mut self, step: Step<'_>) -> Result<TxnResponse> {
        let app = self.sender.origin.service.app();
        let (modified, ahead, is_removable) = match step {
            Step::Create => (0, None, true),
            Step::Join { own, ahead } => (
                own.mod_revision,
                Some(created_at(ahead.key.clone(), ahead.create_revision)),
                true,
            ),
            Step::Claim(own) => (own.mod_revision, None, false),
        };
        let put = Request::RequestPut(PutRequest {
            key: self.key(),
            value: self.value.clone().unwrap_or_default(),
            ignore_value: self.value.is_none(),
            lease: self.lease,
            ..Default::default()
        });
        let mut txn = self.then_read(only_if(self.modified_at(modified), put));
        txn.compare.extend(ahead);

        let early = Instant::now() + app.limits.timeout_default / 2;
        let mut result = self.sender.write(&txn).await;
        let is_unknown = result.as_ref().is_err_and(may_be_applied);
        if self.trace == Trace::Nothing && (result.is_ok() || is_unknown) {
            self.trace = Trace::Key;
        }
        // An early failure means that the leader is gone. After a late one, the client needs its time for another node.
        if is_unknown && Instant::now() < early && !self.client.is_closed() {
            result = self.sender.write(&txn).await;
        }
        let done = result?;
        if done.succeeded {
            self.written = key_after(done.clone()).map(|own| Written {
                created: own.create_revision,
                modified: own.mod_revision,
                is_removable,
            });
        }
        Ok(done)
    }

    /// Ends `reading` as soon as the client has given up.
    async fn while_wanted<T>(&self, reading: impl Future<Output = Result<T>>) -> Result<T> {
        tokio::select! {
            biased;
            () = self.client.closed() => Err(interrupted()),
            result = reading => result,
        }
    }

    /// Returns the memory of the request before a wait. A short value stays, since the call may have to create its key again.
    fn release_request(&mut self) {
        let short = self
            .value
            .take()
            .filter(|value| value.len() <= KEPT_LEN_MAX);
        self.value = short.as_deref().map(Bytes::copy_from_slice);
        self.share = None;
    }

    fn has_joined(&self, own: &KeyValue) -> bool {
        self.written
            .is_some_and(|written| written.created == own.create_revision)
    }

    fn is_last_writer(&self, own: &KeyValue) -> bool {
        self.written
            .is_some_and(|written| written.modified == own.mod_revision)
    }

    fn key(&self) -> Bytes {
        self.name.with(&format!("/{:x}", self.lease))
    }

    fn modified_at(&self, mod_revision: i64) -> Compare {
        Compare {
            key: self.key(),
            target: CompareTarget::Mod.into(),
            mod_revision,
            ..Default::default()
        }
    }

    fn range(&self) -> RangeRequest {
        RangeRequest {
            key: self.key(),
            keys_only: true,
            ..Default::default()
        }
    }

    fn then_read(&self, mut txn: TxnRequest) -> TxnRequest {
        for branch in [&mut txn.success, &mut txn.failure] {
            let request = Some(Request::RequestRange(self.range()));
            branch.push(RequestOp { request });
        }
        txn
    }

    async fn read(&self) -> Result<RangeResponse> {
        Ok(self.sender.read(&self.range()).await?.message)
    }

    /// Reads the candidate directly ahead of `own`.
    async fn ahead_of(&self, own: &KeyValue) -> Result<RangeResponse> {
        let ahead = RangeRequest {
            max_create_revision: own.create_revision - 1,
            keys_only: true,
            ..self.name.candidate(SortOrder::Descend)
        };
        Ok(self.sender.read(&ahead).await?.message)
    }

    fn elected(&self, own: &KeyValue, header: Option<ResponseHeader>) -> CampaignResponse {
        let leader = Some(LeaderKey {
            name: self.name.with(""),
            key: self.key(),
            rev: own.create_revision,
            lease: self.lease,
        });
        CampaignResponse { header, leader }
    }
}
