//! A link implements openraft's network interface to one peer for one purpose, such as replication.

mod interface;

use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{NetworkError, RPCError, Timeout, Unreachable};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{AppendEntriesRequest, AppendResult, VoteRequest, VoteResponse};
use quorate_machine::mutants::{self, Mutant};
use quorate_storage::Vote;

use crate::core::{Member, RaftVote, Types, times};
use crate::network::caller::Caller;
use crate::network::connect::{Connect, Lane};
use crate::network::heartbeats::Heartbeats;
use crate::network::pool::{CallLimits, Pool};
use crate::network::unary::CallError;
use crate::network::upgrade::{StreamLink, upgraded};
use crate::network::{Shared, call_limit, snapshot};
use crate::store::SnapshotData;
use crate::wire::{
    ASKS_FOR_PROMISE, Call, Header, PeerResponse, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, Segments, rare,
    translate,
};

pub type BoxFuture<'s, T> = futures_util::future::BoxFuture<'s, T>;
pub type RpcError = RPCError<Types>;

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
        let halves = upgraded(&pool, to, self.limit(&pool)).await?;
        let (snapshot, options) = (snapshot.clone(), self.shared.options.snapshots);
        let dead = pool.dead.clone();
        let transfer =
            async move { snapshot::send(halves, dead, header, &snapshot, &options).await };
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
                    | Call::ClusterVersion => RPCTypes::AppendEntries,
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

pub fn unreachable(what: impl ToString) -> RpcError {
    RPCError::Unreachable(Unreachable::from_string(what))
}

pub fn nonsense(what: impl ToString) -> RpcError {
    RPCError::Network(NetworkError::from_string(what))
}

#[cfg(test)]
mod tests;
