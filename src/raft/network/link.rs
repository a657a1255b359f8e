//! A link implements openraft's network interface to one peer for one purpose, such as replication.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::OptionalSend;
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption, RPCTypes, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use quorate_storage::{Vote, now};
use tokio_util::task::AbortOnDropHandle;

use crate::core::{Member, RaftVote, Types, convert, times};
use crate::health::Ack;
use crate::network::connect::{Connect, Lane};
use crate::network::idle_limit::IdleLimit;
use crate::network::stream::{Session, StreamLink};
use crate::network::unary::{CallError, Unary};
use crate::network::window::check_held;
use crate::network::{Shared, snapshot, stream};
use crate::store::{RaftSnapshot, SnapshotData, SnapshotDir};
use crate::wire::append::ReceivedResponse;
use crate::wire::{
    ASKS_FOR_PROMISE, Call, Header, PeerResponse, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, Segments,
    check_response, rare, translate,
};

pub type BoxFuture<'s, T> = futures_util::future::BoxFuture<'s, T>;
pub type BoxStream<'s, T> = futures_util::stream::BoxStream<'s, T>;
pub type RpcError = RPCError<Types>;

/// Pause after the first failed attempt to reach a peer. Each further pause is twice as long, up to half a heartbeat interval, or
/// up to ten heartbeat intervals for a snapshot.
const BACKOFF_FIRST: Duration = Duration::from_millis(10);

/// Link to one peer for one purpose. It connects only when it is used.
pub struct Link<C: Connect> {
    pub shared: Arc<Shared<C>>,
    pub target: u64,
    pub addr: String,
    lane: Lane,
    unary: Unary,
    unary_seq: u64,
    /// Makes connections to the peer only.
    pub connect: C,
    /// Append stream that stays open after a replication session of openraft has ended. The next session uses it again.
    pub kept: Option<StreamLink<C::Io>>,
    pub idle_limit: IdleLimit,
    /// Whether the last attempt to reach the peer ended without a connection, so that the peer received nothing.
    is_away: bool,
    /// Whether the peer is a permanent replica. This never changes for a member.
    is_replica: bool,
    /// Heartbeats to a permanent replica. Created when they are first needed.
    beats: Option<Box<DistantBeats<C>>>,
}

impl<C: Connect> Link<C> {
    pub fn new(shared: Arc<Shared<C>>, target: u64, member: &Member, lane: Lane) -> Link<C> {
        let addr = shared.dir.peer_addr(target, &member.peer_addr);
        Link {
            connect: shared.connect.only_to(target),
            idle_limit: IdleLimit::new(shared.heartbeat * 2),
            shared,
            target,
            addr,
            lane,
            unary: Unary::default(),
            unary_seq: ASKS_FOR_PROMISE,
            kept: None,
            is_away: false,
            is_replica: member.replica,
            beats: None,
        }
    }

    /// Looks up the current address of the peer. If the address has changed, the connections to the old one are closed.
    pub fn look_up(&mut self) {
        let Some(member) = self.shared.member(self.target) else {
            return;
        };
        let addr = self.shared.dir.peer_addr(self.target, &member.peer_addr);
        if addr != self.addr {
            self.addr = addr;
            self.kept = None;
            self.unary = Unary::default();
        }
    }

    /// Returns the time limit for one step of an exchange with the peer, such as connecting. `limit` is the limit for voters.
    pub fn limit(&self, limit: Duration) -> Duration {
        times::for_member(limit, self.is_replica)
    }

    /// Sends one unary call and returns its response, which must arrive within `limit`. `body` writes the whole request, beginning
    /// with the given header.
    async fn call(
        &mut self,
        call: Call,
        vote: Vote,
        body: impl FnOnce(&Header, &mut Segments),
        limit: Duration,
    ) -> Result<ReceivedResponse, RpcError> {
        let answered = self.exchange(call, vote, body, limit).await;
        self.log_outcome(Lane::Unary, answered.as_ref().err());
        answered.map_err(|error| self.rpc_error(call, error))
    }

    async fn exchange(
        &mut self,
        call: Call,
        vote: Vote,
        body: impl FnOnce(&Header, &mut Segments),
        limit: Duration,
    ) -> Result<ReceivedResponse, CallError> {
        self.look_up();
        let header = self.shared.header(call, self.target, vote);
        let mut header = header.map_err(CallError::Connect)?;
        self.unary_seq += 1;
        header.seq = self.unary_seq;
        let mut message = Segments::default();
        body(&header, &mut message);
        let message = message.into_bytes();
        let shared = Arc::clone(&self.shared);
        let sent = now();
        let unary = &mut self.unary;
        let response = unary.call(&self.connect, &self.addr, call, message, limit);
        let received = PeerResponse::decode(response.await?)?;
        if let PeerResponse::Refused(reason) = received.response {
            return Err(CallError::Refused(reason));
        }
        if received.seq != header.seq {
            return Err(CallError::Lost(format!(
                "request {} received the answer to request {}",
                header.seq, received.seq
            )));
        }
        shared.health.hear(self.target, sent, received.signs);
        Ok(received)
    }

    /// Sends a snapshot on a connection of its own. Returns the peer's vote once the transfer is over.
    async fn send_snapshot(
        &mut self,
        vote: Vote,
        snapshot: &SnapshotDir,
        option: &RPCOption,
    ) -> Result<Vote, CallError> {
        self.look_up();
        let header = self.shared.header(Call::Snapshot, self.target, vote);
        let header = header.map_err(CallError::Connect)?;
        let (connect, addr) = (&self.connect, &self.addr);
        let to = (SNAPSHOT_PATH, SNAPSHOT_PROTOCOL);
        let step_max = self.limit(option.soft_ttl());
        let upgraded = stream::upgraded(connect, addr, Lane::Snapshot, to, step_max);
        let halves = upgraded.await?;
        let options = &self.shared.snapshots;
        snapshot::send(halves, header, snapshot, options).await
    }

    /// Returns an error if this node must send no appends under `vote` to the peer now (see [`crate::health::contact`]).
    pub fn check_silence(&self, vote: &RaftVote) -> Result<(), RpcError> {
        let health = &self.shared.health;
        // The return of a peer that accepts no connection can restore the majority. A peer in a later term renews no lease, and
        // its refusal frees this node to stand again.
        if !health.silence.is_on()
            || self.is_away
            || health
                .condition
                .lock()
                .is_beyond(self.target, vote.leader_id.term)
        {
            return Ok(());
        }
        Err(unreachable("this leader lets the others elect another one"))
    }

    /// Records whether a request on `lane` was answered, so that lasting problems with the peer are logged.
    pub fn log_outcome(&mut self, lane: Lane, error: Option<&CallError>) {
        self.is_away = matches!(
            error,
            Some(CallError::Connect(_) | CallError::Certificate(_))
        );
        let reach = &self.shared.reach;
        match error {
            None => reach.works(self.target, &self.addr, lane),
            Some(error) => reach.fails(self.target, &self.addr, lane, error),
        }
    }

    pub fn rpc_error(&self, call: Call, error: CallError) -> RpcError {
        match error {
            CallError::Connect(_)
            | CallError::Certificate(_)
            | CallError::Refused(_)
            | CallError::Unsupported => unreachable(error),
            CallError::Lost(_) => RPCError::Network(NetworkError::from_string(error)),
            CallError::Timeout(timeout) => RPCError::Timeout(Timeout {
                action: match call {
                    Call::Vote | Call::PreVote => RPCTypes::Vote,
                    Call::Transfer => RPCTypes::TransferLeader,
                    Call::Snapshot | Call::Fetch => RPCTypes::InstallSnapshot,
                    Call::Hello
                    | Call::Adopt
                    | Call::Append
                    | Call::Marks
                    | Call::CanLead
                    | Call::ReadIndex
                    | Call::MembershipFormat
                    | Call::Level => RPCTypes::AppendEntries,
                },
                id: self.shared.dir.identity().node_id,
                target: self.target,
                timeout,
            }),
        }
    }

    /// Sends an append on the connection for unary calls and returns its response, which must arrive within `limit`.
    pub async fn append(
        &mut self,
        request: AppendEntriesRequest<Types>,
        limit: Duration,
    ) -> Result<AppendResult<Types>, RpcError> {
        self.check_silence(&request.vote)?;
        let (vote, append) = translate::append(request);
        // Only the first frame is sent. Openraft continues from the response, so the next request contains the remaining entries.
        let append = append.into_frames().map_err(unreachable)?.swap_remove(0);
        let (prev, last) = (append.prev, append.last());
        let put = |header: &_, out: &mut Segments| append.encode(header, out);
        let sent = now();
        let received = self.call(Call::Append, vote, put, limit).await?;
        let (response, promise) = (received.response, received.signs.promise);
        check_response(&response, prev, last).map_err(nonsense)?;
        let health = &self.shared.health;
        let line = health.counters.peers.with(self.target);
        line.answered(now() - sent);
        if let Err(refused) =
            check_held(health, self.target, vote, Ack { sent, promise }, &response)
        {
            self.log_outcome(Lane::Unary, Some(&refused));
            return Err(unreachable(refused));
        }
        translate::raft_append_result(response).map_err(nonsense)
    }

    async fn ask_vote(
        &mut self,
        call: Call,
        request: &VoteRequest<Types>,
        option: &RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        let (vote, asked) = translate::vote(request);
        let response = self.call_rare(call, vote, &asked, option).await?;
        let mut response = translate::raft_vote_given(response);
        // After it has seen a longer log, the core waits two more leases for that voter, which often is the leader that has failed.
        // Pre-votes already keep a voter with a short log from disturbing the others.
        response.last_log_id = response.last_log_id.min(request.last_log_id);
        Ok(response)
    }

    async fn call_rare<A: serde::Serialize + Sync, G: serde::de::DeserializeOwned>(
        &mut self,
        call: Call,
        vote: Vote,
        asked: &A,
        option: &RPCOption,
    ) -> Result<G, RpcError> {
        let body = rare::encode(asked);
        let put = |header: &Header, out: &mut Segments| {
            header.encode(out);
            out.put(&body);
        };
        let limit = match call {
            Call::Vote => self.shared.vote_limit,
            _ => option.soft_ttl(),
        };
        match self.call(call, vote, put, limit).await?.response {
            PeerResponse::Rare(given) => rare::decode(&given).map_err(nonsense),
            other => Err(nonsense(format!(
                "unexpected answer to {call:?}: {other:?}"
            ))),
        }
    }
}

impl<C: Connect> RaftNetworkV2<Types> for Link<C> {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        if !self.is_replica {
            return self.append(request, option.soft_ttl()).await;
        }
        let beats = self.beats.get_or_insert_with(|| {
            let member = Member {
                peer_addr: self.addr.clone(),
                replica: true,
                ..Member::default()
            };
            let link = Link::new(self.shared.clone(), self.target, &member, self.lane);
            Box::new(DistantBeats::new(link))
        });
        beats.beat(request).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        match self.lane {
            // A heartbeat is a single request without entries, and has a connection of its own. A stream would have no advantage.
            Lane::Unary | Lane::Snapshot => stream_append_sequential(self, input, option),
            Lane::Stream => Box::pin(async move {
                let session = Session::new(self, input, option.soft_ttl());
                Ok(session.into_responses().boxed())
            }),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        self.ask_vote(Call::Vote, &request, &option).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        self.ask_vote(Call::PreVote, &request, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sent = tokio::select! {
            biased;
            sent = self.send_snapshot(convert::vote(&vote), &snapshot.snapshot, &option) => sent,
            closed = cancel => return Err(StreamingError::Closed(closed)),
        };
        self.log_outcome(Lane::Snapshot, sent.as_ref().err());
        match sent {
            Ok(now) => {
                let now = convert::raft_vote(now);
                if now <= vote {
                    let last = snapshot.snapshot.manifest.applied.log_id;
                    let heard = &self.shared.health.heard;
                    heard.acknowledged(self.target, convert::vote(&vote), last);
                }
                Ok(SnapshotResponse::new(now))
            }
            // Every error is reported as `Unreachable`, so that openraft always pauses before the next attempt.
            Err(error) => Err(StreamingError::Unreachable(Unreachable::from_string(error))),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RpcError> {
        let (vote, asked) = translate::transfer(&request);
        let given = self
            .call_rare(Call::Transfer, vote, &asked, &option)
            .await?;
        Ok(translate::raft_transfer_given(given))
    }

    fn backoff(&self) -> Option<Backoff> {
        let longest = match self.lane {
            Lane::Stream | Lane::Unary => self.shared.heartbeat / 2,
            // A snapshot must not be offered ten times a second to a peer that is down or refuses it.
            Lane::Snapshot => self.shared.heartbeat * 10,
        };
        let longest = longest.max(BACKOFF_FIRST);
        let pauses = std::iter::successors(Some(BACKOFF_FIRST), move |pause| {
            Some((*pause * 2).min(longest))
        });
        Some(Backoff::new(pauses))
    }
}

pub fn unreachable(what: impl ToString) -> RpcError {
    RPCError::Unreachable(Unreachable::from_string(what))
}

pub fn nonsense(what: impl ToString) -> RpcError {
    RPCError::Network(NetworkError::from_string(what))
}

/// Result of a heartbeat, with the link that has sent it.
type Outcome<C> = (Link<C>, Result<AppendResult<Types>, RpcError>);

/// Heartbeats to one replica, which may be far away. At most one of them waits for its response.
///
/// Openraft gives up a heartbeat after one heartbeat interval. The heartbeat to a replica then continues in a task of its own, and
/// openraft gets the response with a later heartbeat. It considers that response newer than it is. This is harmless, because
/// elections, commits and reads do not depend on the responses of replicas.
pub struct DistantBeats<C: Connect> {
    /// Link for the next heartbeat, unless a heartbeat waits for its response.
    idle: Option<Link<C>>,
    running: Option<AbortOnDropHandle<Outcome<C>>>,
}

impl<C: Connect> DistantBeats<C> {
    /// Creates the heartbeats that `link` sends.
    pub fn new(link: Link<C>) -> DistantBeats<C> {
        DistantBeats {
            idle: Some(link),
            running: None,
        }
    }

    /// Sends `request`, unless an earlier heartbeat still waits for its response. Returns the next response that arrives. If the
    /// caller stops waiting, the next call continues to wait.
    pub async fn beat(
        &mut self,
        request: AppendEntriesRequest<Types>,
    ) -> Result<AppendResult<Types>, RpcError> {
        if let Some(mut link) = self.idle.take() {
            let beating = tokio::spawn(async move {
                let response = link.append(request, times::REPLICA_LIMIT).await;
                (link, response)
            });
            self.running = Some(AbortOnDropHandle::new(beating));
        }
        let running = self.running.as_mut();
        let running = running.expect("a heartbeat is under way if the link is not idle");
        let (link, response) = running.await.expect("sending a heartbeat does not panic");
        self.running = None;
        self.idle = Some(link);
        response
    }
}

#[cfg(test)]
mod tests;
