//! Answers requests of peers. Requests and responses are passed as encoded bytes, because the network listener is in the crate
//! `quorate-server`.
//!
//! Each request is decoded ([`crate::wire`]) and checked against this node's identity (`fence`). Requests for votes and
//! leadership transfers are also refused for a while after a restart ([`crate::health::vote_gate`]). Only then is the
//! request passed to the consensus core. A refusal contains its reason. The sender logs that reason, and this node logs it once
//! per peer and kind of problem.

pub mod fence;
mod report;
pub mod snapshot;
pub mod stream;
#[cfg(test)]
mod tests;
mod upgraded;

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::identity::{Boot, Identity};
use quorate_storage::{Moment, now};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::core::{ReportedProblems, Types, Waiter, blocking, convert, is_removed, reads, times};
use crate::health::{PeerContext, Report};
use crate::peer::fence::{
    Fence, Refusal, check_candidate, check_member, check_no_transfer, check_not_resigned,
    check_release, check_room,
};
use crate::store::{Raft, SnapshotDir};
use crate::wire;
use crate::wire::{
    AboutYou, AdoptRequest, AdoptResponse, Append, CHUNK_LEN_MAX, Call, Cursor, FetchReply,
    FetchRequest, Header, HelloRequest, HelloResponse, PROTOCOL, PeerResponse, ReadIndexGiven,
    Segments, WireError, rare, translate,
};

/// Reason why a request of a peer failed. The peer includes this text in its log messages.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct PeerError(pub String);

impl From<WireError> for PeerError {
    fn from(error: WireError) -> PeerError {
        PeerError(error.to_string())
    }
}

impl From<Refusal> for PeerError {
    fn from(refusal: Refusal) -> PeerError {
        PeerError(refusal.reason)
    }
}

/// Answers the requests of peers. Clones share its state.
#[derive(Clone)]
pub struct Peer {
    pub(crate) context: Arc<PeerContext>,
    pub(crate) fence: Arc<Fence>,
    pub(crate) reported: Arc<ReportedProblems>,
    /// The only node that may send requests, according to its certificate. `None` if the connection is not encrypted.
    sender: Option<u64>,
}

/// An upgraded connection, which can be read and written.
pub trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Duplex for S {}

impl Peer {
    /// Creates a handle that answers requests to the node of `context`.
    pub(crate) fn new(context: Arc<PeerContext>) -> Peer {
        Peer {
            context,
            fence: Arc::default(),
            reported: Arc::default(),
            sender: None,
        }
    }

    /// Returns a handle that refuses all requests except those of the node with id `node`.
    #[must_use]
    pub fn only_from(&self, node: u64) -> Peer {
        Peer {
            sender: Some(node),
            ..self.clone()
        }
    }

    /// Answers one unary call.
    ///
    /// # Errors
    /// If the request is malformed or refused. The text gives the reason.
    pub async fn call(&self, call: Call, body: Bytes) -> Result<Bytes, PeerError> {
        match call {
            Call::Hello => self.hello(&body),
            Call::Adopt => self.adopt(&body).await,
            Call::Snapshot => Err(PeerError("a snapshot must be sent on a stream".to_owned())),
            _ => self.consensus(call, body).await,
        }
    }
}

impl Peer {
    /// Checks that the request of node `from` was sent with the certificate of that node.
    fn check_sender(&self, from: u64) -> Result<(), Refusal> {
        match self.sender {
            Some(sender) if sender != from => {
                let reason = format!("node {from} uses the certificate of node {sender}");
                Err(Refusal::new("certificate", reason))
            }
            _ => Ok(()),
        }
    }

    /// Checks a request against this node's identity, the membership, and the latest known process start of the sender.
    pub(crate) fn admit(&self, header: &Header) -> Result<(), Refusal> {
        if mutants::on(Mutant::OldIdAfterWipe) && self.context.dir.identity().cluster_id.is_none() {
            let cluster = wire::id_text(header.cluster);
            let adopted = self.context.dir.set_cluster_id(&cluster, false);
            adopted.map_err(|error| Refusal::new("identity", error.to_string()))?;
        }
        self.check_sender(header.from)?;
        self.fence.check(&self.context.dir.identity(), header)?;
        check_member(&self.metrics()?, header)?;
        check_release(&self.context, header)?;
        let heard = &self.context.health.heard;
        let newest = heard.start(header.from, header.from_uuid, header.boot);
        newest.map_err(|reason| Refusal::new("start", reason))
    }

    pub(crate) fn raft(&self) -> Result<&Raft, Refusal> {
        let raft = self.context.raft();
        raft.map_err(|reason| Refusal::new("starting", reason))
    }

    pub(crate) fn metrics(&self) -> Result<RaftServerMetrics<Types>, Refusal> {
        Ok(self.raft()?.server_metrics().borrow_watched().clone())
    }

    /// Logs a refusal, but only once per peer and problem. Returns the error to send to the peer.
    pub(crate) fn refuse(&self, from: u64, lane: &'static str, refusal: Refusal) -> PeerError {
        let Refusal { problem, reason } = refusal;
        match problem {
            // These refusals are normal. The first two occur after a start of this node, and the others after the peer has
            // given up its term or the connection, or after a change of the leader.
            "gate" | "starting" | "resigned" | "silent" | "superseded" | "write" | "receiving" => {
                tracing::debug!(peer = from, "{lane} refused: {reason}")
            }
            // The core of a stopping node ends before its listener does, so such refusals are normal, too.
            "core" if self.context.stopping.load(Ordering::SeqCst) => {
                tracing::debug!(peer = from, "{lane} refused: {reason}")
            }
            _ if self.reported.is_new(from, lane, problem) => {
                tracing::warn!(peer = from, "{lane} refused: {reason}");
            }
            _ => {}
        }
        PeerError(reason)
    }

    fn hello(&self, body: &Bytes) -> Result<Bytes, PeerError> {
        let request: HelloRequest = rare::decode(body)?;
        self.check_sender(request.from)?;
        let response = answer_hello(&self.context, &request).map_err(PeerError)?;
        Ok(rare::encode(&response).into())
    }

    async fn adopt(&self, body: &Bytes) -> Result<Bytes, PeerError> {
        let request: AdoptRequest = rare::decode(body)?;
        let context = Arc::clone(&self.context);
        let answered = blocking::run(move || {
            let response = answer_adopt(&context, &request);
            rare::encode(&response)
        });
        match answered.await {
            Ok(response) => Ok(response.into()),
            Err(error) => Err(PeerError(format!("cannot store the cluster id: {error}"))),
        }
    }

    /// Decodes a request, checks its sender, handles it and encodes the response.
    async fn consensus(&self, call: Call, body: Bytes) -> Result<Bytes, PeerError> {
        let mut cursor = Cursor::new(body);
        let header = Header::decode(&mut cursor)?;
        if header.call != call {
            return Err(PeerError(format!(
                "the path is for {call:?}, but the message is for {:?}",
                header.call
            )));
        }
        let response = match self.admit(&header) {
            Ok(()) => self.respond(&header, cursor).await,
            Err(refusal) => Err(refusal),
        };
        match response {
            Ok(response) => {
                self.reported.recovered(header.from, "call");
                let mut out = Segments::default();
                response.encode(header.seq, self.context.health.signs(), &mut out);
                Ok(out.into_bytes())
            }
            Err(refusal) => Err(self.refuse(header.from, "call", refusal)),
        }
    }

    async fn respond(&self, header: &Header, cursor: Cursor) -> Result<PeerResponse, Refusal> {
        match header.call {
            Call::Append => self.append(header, cursor).await,
            Call::Vote | Call::PreVote => self.vote(header, cursor).await,
            Call::Transfer => self.transfer(header, cursor).await,
            Call::CanLead => report::exchange(&self.context, header.from, cursor).await,
            Call::ReadIndex => self.read_index(header, cursor).await,
            Call::MembershipFormat => rare_response(&convert::MEMBERSHIP_FORMAT),
            Call::ClusterVersion => rare_response(&self.context.options.cluster_version),
            Call::Marks => rare_response(&self.context.marks.all()),
            Call::Fetch => self.fetch(header, cursor).await,
            Call::Hello | Call::Adopt => unreachable!("handshakes carry no header"),
            Call::Snapshot => unreachable!("a snapshot is not a call"),
        }
    }

    async fn append(&self, header: &Header, cursor: Cursor) -> Result<PeerResponse, Refusal> {
        check_not_resigned(&self.context, header)?;
        let append = Append::decode(header, cursor)?;
        check_room(&self.context.health.space, &append)?;
        check_no_transfer(&self.context, header.vote, !append.entries.is_empty())?;
        let request = translate::raft_append(header.vote, append)
            .map_err(|reason| Refusal::new("malformed", reason))?;
        let response = self.raft()?.append_entries(request).await.map_err(failed)?;
        Ok(translate::append_response(&response))
    }

    async fn vote(&self, header: &Header, cursor: Cursor) -> Result<PeerResponse, Refusal> {
        let asked: rare::VoteAsked = asked(cursor)?;
        self.gate()?;
        check_candidate(&self.metrics()?, header.from, asked.last)?;
        let request = translate::raft_vote(header.vote, asked);
        let response = match header.call {
            Call::Vote => self.raft()?.vote(request).await,
            _ => self.raft()?.pre_vote(request).await,
        };
        let mut given = translate::vote_given(&response.map_err(failed)?);
        if mutants::on(Mutant::VoteGrantedTwice) {
            (given.vote, given.granted) = (header.vote, true);
        }
        rare_response(&given)
    }

    async fn transfer(&self, header: &Header, cursor: Cursor) -> Result<PeerResponse, Refusal> {
        let asked: rare::TransferAsked = asked(cursor)?;
        let checked = self.context.check_transfer(asked.heir);
        checked.map_err(|reason| Refusal::new("gate", reason))?;
        let request = translate::raft_transfer(header.vote, asked);
        let response = self.raft()?.handle_transfer_leader(request).await;
        let given = translate::transfer_given(&response.map_err(failed)?);
        rare_response(&given)
    }

    async fn read_index(&self, header: &Header, cursor: Cursor) -> Result<PeerResponse, Refusal> {
        let asked: rare::ReadIndexAsked = asked(cursor)?;
        let report = Report {
            received: Moment::now(),
            applied: asked.applied,
            staleness: asked.staleness_ms.map(Duration::from_millis),
        };
        self.context
            .health
            .reports
            .lock()
            .insert(header.from, report);
        let starting = || Refusal::new("starting", "this node is still starting");
        let queue = self.context.read_queue.get().ok_or_else(starting)?;
        let deadline = now() + times::silence_max(&self.context.options);
        let given = match reads::ask(queue, deadline, Waiter::Index).await {
            Ok(index) => ReadIndexGiven::Confirmed(index),
            Err(error) => ReadIndexGiven::Unconfirmed(error.to_string()),
        };
        rare_response(&given)
    }

    /// Fails while the vote gate is closed. After a restart, this node helps to elect no leader until the promises that it gave
    /// before the restart have expired.
    fn gate(&self) -> Result<(), Refusal> {
        let gate = self.context.gate.check();
        gate.map_err(|reason| Refusal::new("gate", reason))
    }
}

/// Decodes the part of a rare request after its header.
fn asked<T: DeserializeOwned>(mut cursor: Cursor) -> Result<T, Refusal> {
    Ok(rare::decode(&cursor.take_rest())?)
}

/// Returns the response to a rare request.
fn rare_response(value: &impl Serialize) -> Result<PeerResponse, Refusal> {
    Ok(PeerResponse::Rare(rare::encode(value).into()))
}

pub fn failed(error: impl std::fmt::Display) -> Refusal {
    Refusal::new("core", format!("this node's consensus failed: {error}"))
}

/// Answers [`HelloRequest`]. Fails if the request is meant for another node or uses another protocol version.
pub fn answer_hello(
    context: &PeerContext,
    request: &HelloRequest,
) -> Result<HelloResponse, String> {
    let identity = context.dir.identity();
    if request.protocol != PROTOCOL {
        return Err(format!(
            "node {} uses peer protocol {}, but this node uses {PROTOCOL}",
            request.from, request.protocol
        ));
    }
    if request.to != identity.node_id {
        return Err(format!(
            "node {} was expected at this address, but this is node {}",
            request.to, identity.node_id
        ));
    }
    let about_you = about(context, &identity, request);
    Ok(HelloResponse {
        protocol: PROTOCOL,
        node_id: identity.node_id,
        node_uuid: identity.node_uuid,
        cluster_id: identity.cluster_id,
        pristine: context.is_pristine(),
        me: context.me.clone(),
        about_you,
    })
}

/// Returns the status of the sender according to the committed membership that this node knows.
fn about(context: &PeerContext, me: &Identity, request: &HelloRequest) -> AboutYou {
    let Ok(raft) = context.raft() else {
        return AboutYou::Unknown;
    };
    if me.cluster_id.is_none() || me.cluster_id != request.cluster_id {
        return AboutYou::Unknown;
    }
    let server = raft.server_metrics().borrow_watched().clone();
    let committed = &server.committed_membership_config;
    match committed.get_node(&request.from) {
        Some(member)
            if !member.uuid.is_empty()
                && member.uuid != request.uuid
                && !mutants::on(Mutant::OldIdAfterWipe) =>
        {
            AboutYou::OtherDirectory(member.uuid.clone())
        }
        Some(_) => match copied(context, request) {
            Some(why) => AboutYou::Copy(why),
            None => AboutYou::Member,
        },
        None if is_removed(committed, request.from) => AboutYou::Removed,
        None => AboutYou::Unknown,
    }
}

/// Returns a description of the problem if the sender's data directory was restored from an older copy or is in use twice.
/// Otherwise, records the sender's process start and returns `None`.
fn copied(context: &PeerContext, request: &HelloRequest) -> Option<String> {
    let (number, nonce) = request.boot;
    let uuid = wire::id_bytes(&request.uuid).ok()?;
    let boot = Boot { number, nonce };
    context.health.heard.start(request.from, uuid, boot).err()
}

/// Answers [`AdoptRequest`]. Blocking. If the response is [`AdoptResponse::Adopted`], the cluster id is already on the disk.
pub fn answer_adopt(context: &PeerContext, request: &AdoptRequest) -> AdoptResponse {
    let identity = context.dir.identity();
    if (request.to, &request.node_uuid) != (identity.node_id, &identity.node_uuid) {
        return AdoptResponse::Refused(format!(
            "the request is for node {} ({}), but this is node {} ({})",
            request.to, request.node_uuid, identity.node_id, identity.node_uuid
        ));
    }
    if identity.cluster_id.as_ref() == Some(&request.cluster_id) {
        return AdoptResponse::Adopted;
    }
    match context
        .dir
        .set_cluster_id(&request.cluster_id, context.is_pristine())
    {
        Ok(()) => AdoptResponse::Adopted,
        Err(error) => AdoptResponse::Refused(error.to_string()),
    }
}

impl Peer {
    /// Returns the requested manifest of a snapshot, or the requested chunk of one of its files.
    pub(crate) async fn fetch(
        &self,
        header: &Header,
        cursor: Cursor,
    ) -> Result<PeerResponse, Refusal> {
        let asked: FetchRequest = asked(cursor)?;
        let snapshots = &self.context.snapshots;
        let given = match asked {
            FetchRequest::SnapshotManifest { reach } => {
                match snapshots.open_transfer(header.from, reach) {
                    Some(lent) => FetchReply::SnapshotManifest(lent.manifest.encode().into_bytes()),
                    None => FetchReply::NotYet,
                }
            }
            FetchRequest::Chunk { last, file, offset } => match snapshots.lent(header.from, last) {
                Some(lent) => {
                    let peer = header.from;
                    FetchReply::Chunk(blocking::io(move || read(&lent, peer, file, offset)).await?)
                }
                None => FetchReply::NotYet,
            },
        };
        rare_response(&given)
    }
}

/// Reads the bytes of a snapshot file from `offset` on, up to the maximum size of a chunk.
fn read(lent: &SnapshotDir, peer: u64, file: u32, offset: u64) -> io::Result<Vec<u8>> {
    let entry = lent.manifest.file_from(file, offset);
    let entry = entry.ok_or_else(|| io::Error::other("the requested bytes do not exist"))?;
    let len = (entry.size - offset).min(CHUNK_LEN_MAX as u64);
    lent.read(peer, entry, offset, len)
}
