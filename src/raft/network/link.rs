//! A link implements openraft's network interface to one peer for one purpose, such as replication.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::OptionalSend;
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption, RPCTypes};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::Vote;

use crate::core::{Member, RaftVote, Types, convert, times};
use crate::network::caller::Caller;
use crate::network::connect::{Connect, Lane};
use crate::network::heartbeats::Heartbeats;
use crate::network::laggards::Passed;
use crate::network::pool::{CallLimits, Pool};
use crate::network::stream::{Session, StreamLink};
use crate::network::unary::CallError;
use crate::network::{Shared, call_limit, snapshot, stream};
use crate::store::{RaftSnapshot, SnapshotData};
use crate::wire::{
    ASKS_FOR_PROMISE, Call, Header, PeerResponse, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, Segments, rare,
    translate,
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
    addr: String,
    lane: Lane,
    unary_seq: u64,
    /// Append stream that stays open after a replication session of openraft has ended. The next session uses it again.
    pub kept: Option<StreamLink<C::Io>>,
    /// Whether the last attempt to reach the peer ended without a connection, so that the peer received nothing.
    is_away: bool,
    /// Whether the peer is a permanent replica. This never changes for a member.
    is_replica: bool,
    heartbeats: Heartbeats,
}

impl<C: Connect> Link<C> {
    pub fn new(shared: Arc<Shared<C>>, target: u64, member: &Member, lane: Lane) -> Link<C> {
        let age_max = times::for_member(times::lease(&shared.options), member.replica);
        Link {
            addr: shared.dir.peer_addr(target, &member.peer_addr),
            shared,
            target,
            lane,
            unary_seq: ASKS_FOR_PROMISE,
            kept: None,
            is_away: false,
            is_replica: member.replica,
            heartbeats: Heartbeats::new(age_max),
        }
    }

    /// Returns the connections for `lane` to the current address of the peer. If the address has changed, the stream to the old one
    /// is closed.
    pub fn pool(&mut self, lane: Lane) -> Arc<Pool<C>> {
        if let Some(member) = self.shared.member(self.target) {
            let addr = self.shared.dir.peer_addr(self.target, &member.peer_addr);
            if addr != self.addr {
                self.addr = addr;
                self.kept = None;
            }
        }
        self.shared.pools.get(self.target, &self.addr, lane)
    }

    /// Returns the time limit for one step of an exchange over `pool`.
    pub fn limit(&self, pool: &Pool<C>) -> Duration {
        if mutants::on(Mutant::LateAnswerDropped) {
            return self.shared.options.heartbeat * 3 / 4;
        }
        times::for_member(pool.limit(), self.is_replica)
    }

    /// Prepares the next unary call, which is of the kind `call`.
    fn caller(&mut self, call: Call) -> Caller<C> {
        let pool = self.pool(Lane::Unary);
        let limit = match call {
            Call::Append => self.limit(&pool),
            _ => self
                .limit(&pool)
                .max(call_limit(&self.shared.options, call)),
        };
        self.unary_seq += 1;
        Caller {
            shared: Arc::clone(&self.shared),
            pool,
            target: self.target,
            seq: self.unary_seq,
            limits: CallLimits::both(limit),
        }
    }

    /// Logs the outcome of a unary call, and translates its error.
    fn conclude<T>(&mut self, call: Call, outcome: Result<T, CallError>) -> Result<T, RpcError> {
        self.log_outcome(Lane::Unary, outcome.as_ref().err());
        outcome.map_err(|error| self.rpc_error(call, error))
    }

    /// Sends a snapshot on a connection of its own. Returns the peer's vote once the transfer is over.
    async fn send_snapshot(
        &mut self,
        vote: Vote,
        snapshot: &SnapshotData,
    ) -> Result<Vote, CallError> {
        let pool = self.pool(Lane::Snapshot);
        let header = self.shared.header(Call::Snapshot, self.target, vote);
        let header = header.map_err(CallError::Connect)?;
        let to = (SNAPSHOT_PATH, SNAPSHOT_PROTOCOL);
        let halves = stream::upgraded(&pool, to, self.limit(&pool)).await?;
        let (snapshot, options) = (snapshot.clone(), self.shared.options.snapshots);
        let transfer = async move { snapshot::send(halves, header, &snapshot, &options).await };
        snapshot::outlast(transfer, &self.shared.health.condition).await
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

    /// Sends a heartbeat, and returns the newest outcome of one by the time when the next heartbeat is due.
    async fn beat(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: &RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        self.check_silence(&request.vote)?;
        let (mut caller, interval) = (self.caller(Call::Append), option.hard_ttl());
        // A heartbeat that finds no connection is replaced by the next one, while the pool goes on connecting.
        caller.limits.connection = option.soft_ttl();
        let result = match self.heartbeats.beat(caller, request, interval).await {
            Some(outcome) => self.conclude(Call::Append, outcome),
            None => Err(self.rpc_error(Call::Append, CallError::Timeout(interval))),
        };
        self.is_away &= !self.heartbeats.is_any_under_way();
        result
    }

    async fn ask_vote(
        &mut self,
        call: Call,
        request: &VoteRequest<Types>,
    ) -> Result<VoteResponse<Types>, RpcError> {
        let (vote, asked) = translate::vote(request);
        let response = self.call_rare(call, vote, &asked).await?;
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
    ) -> Result<G, RpcError> {
        let body = rare::encode(asked);
        let put = |header: &Header, out: &mut Segments| {
            header.encode(out);
            out.put(&body);
        };
        let outcome = self.caller(call).call(call, vote, put).await;
        let (_, received) = self.conclude(call, outcome)?;
        match received.response {
            PeerResponse::Rare(given) => rare::decode(&given).map_err(nonsense),
            other => Err(nonsense(format!(
                "unexpected answer to {call:?}: {other:?}"
            ))),
        }
    }
}

/// The time limits that openraft proposes are fractions of a lease. They are ignored, because openraft accepts late responses.
impl<C: Connect> RaftNetworkV2<Types> for Link<C> {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        self.check_silence(&request.vote)?;
        let outcome = self.caller(Call::Append).append(request).await;
        Ok(self.conclude(Call::Append, outcome)?.result)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            if self.lane == Lane::Stream {
                let (passed, needs) = (Passed::default(), self.shared.health.log_needs.clone());
                let responses = Session::new(self, passed.follow(input)).into_responses();
                return Ok(passed.end_if_overdue(responses, &needs).boxed());
            }
            // The input of any other link is one heartbeat.
            let response = match input.next().await {
                Some(request) => Some(self.beat(request, &option).await),
                None => None,
            };
            Ok(futures_util::stream::iter(response).boxed())
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        self.ask_vote(Call::Vote, &request).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        self.ask_vote(Call::PreVote, &request).await
    }

    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sent = tokio::select! {
            biased;
            sent = self.send_snapshot(convert::vote(&vote), &snapshot.snapshot) => sent,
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
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RpcError> {
        let (vote, asked) = translate::transfer(&request);
        let given = self.call_rare(Call::Transfer, vote, &asked).await?;
        Ok(translate::raft_transfer_given(given))
    }

    fn backoff(&self) -> Option<Backoff> {
        let longest = match self.lane {
            Lane::Stream | Lane::Unary => self.shared.options.heartbeat / 2,
            // A snapshot must not be offered ten times a second to a peer that is down or refuses it.
            Lane::Snapshot => self.shared.options.heartbeat * 10,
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

#[cfg(test)]
mod tests;
