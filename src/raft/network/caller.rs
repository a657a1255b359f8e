//! One unary call of openraft to a peer: its header, and the checks of its response.

use std::sync::Arc;
use std::time::Instant;

use openraft::raft::{AppendEntriesRequest, AppendResult};
use quorate_storage::{Vote, now};

use crate::core::{RaftVote, Types, convert};
use crate::health::Ack;
use crate::network::Shared;
use crate::network::connect::Connect;
use crate::network::pool::{CallLimits, Pool};
use crate::network::unary::CallError;
use crate::network::window::check_held;
use crate::wire::append::ReceivedResponse;
use crate::wire::{Call, Header, PeerResponse, Segments, check_response, translate};

/// Makes one call. It borrows nothing from its link, so that several calls can run at once.
pub struct Caller<C> {
    pub shared: Arc<Shared<C>>,
    pub pool: Arc<Pool<C>>,
    pub target: u64,
    /// The number of the call, which the response must repeat.
    pub seq: u64,
    pub limits: CallLimits,
}

/// The response to an append.
pub struct Appended {
    pub sent: Instant,
    pub result: AppendResult<Types>,
}

impl<C: Connect> Caller<C> {
    /// Returns the time at which the request was sent, and the response. `body` writes the whole request, beginning with the given
    /// header.
    pub async fn call(
        &self,
        call: Call,
        vote: Vote,
        body: impl FnOnce(&Header, &mut Segments),
    ) -> Result<(Instant, ReceivedResponse), CallError> {
        let header = self.shared.header(call, self.target, vote);
        let mut header = header.map_err(CallError::Connect)?;
        header.seq = self.seq;
        let mut message = Segments::default();
        body(&header, &mut message);
        let calling = self.pool.call(call, message.into_bytes(), self.limits);
        let response = calling.await?;
        let received = PeerResponse::decode(response.body)?;
        if let PeerResponse::Refused(reason) = received.response {
            return Err(CallError::Refused(reason));
        }
        if received.seq != header.seq {
            return Err(CallError::Lost(format!(
                "request {} received the answer to request {}",
                header.seq, received.seq
            )));
        }
        let health = &self.shared.health;
        health.hear(self.target, response.sent, received.signs);
        Ok((response.sent, received))
    }

    /// Exchanges a message that has no effect on the peer.
    pub async fn ping(&self, vote: &RaftVote) -> Result<(), CallError> {
        let put = |header: &Header, out: &mut Segments| header.encode(out);
        self.call(Call::ClusterVersion, convert::vote(vote), put)
            .await
            .map(drop)
    }

    /// Sends an append. However late its response is, it confirms this leader as of the time when the request was sent.
    pub async fn append(self, request: AppendEntriesRequest<Types>) -> Result<Appended, CallError> {
        let (vote, append) = translate::append(request);
        // Only the first frame is sent. Openraft continues from the response, so the next request contains the remaining entries.
        let append = append
            .into_frames()
            .map_err(CallError::Refused)?
            .swap_remove(0);
        let (prev, last) = (append.prev, append.last());
        let put = |header: &_, out: &mut Segments| append.encode(header, out);
        let (sent, received) = self.call(Call::Append, vote, put).await?;
        let (response, promise) = (received.response, received.signs.promise);
        check_response(&response, prev, last).map_err(CallError::Lost)?;
        let health = &self.shared.health;
        let line = health.counters.peers.with(self.target);
        line.answered(now() - sent);
        check_held(health, self.target, vote, Ack { sent, promise }, &response)?;
        let result = translate::raft_append_result(response).map_err(CallError::Lost)?;
        Ok(Appended { sent, result })
    }
}
