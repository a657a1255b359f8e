//! Openraft's network interface, as a [`Link`] implements it.

use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::OptionalSend;
use openraft::errors::{ReplicationClosed, StreamingError, Unreachable};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};

use crate::core::{RaftVote, Types, convert};
use crate::network::connect::{Connect, Lane};
use crate::network::laggards::Passed;
use crate::network::link::{BoxFuture, Link, RpcError};
use crate::network::stream::Session;
use crate::store::{RaftSnapshot, SnapshotData};
use crate::wire::{Call, translate};

type BoxStream<'s, T> = futures_util::stream::BoxStream<'s, T>;

/// Pause after the first failed attempt to reach a peer. Each further pause is twice as long, up to half a heartbeat interval, or
/// up to ten heartbeat intervals for a snapshot.
const BACKOFF_FIRST: Duration = Duration::from_millis(10);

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
