//! Converts requests and responses between openraft's types and those of this crate's protocol.

use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, StreamAppendError, StreamAppendResult,
    TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use quorate_storage::{LogId, Vote};

use crate::core::{Types, convert};
use crate::wire::{Append, PeerResponse, TransferAsked, TransferGiven, VoteAsked, VoteGiven};

/// Splits openraft's append request into the vote, which belongs in the header, and the rest of the request.
pub fn append(request: AppendEntriesRequest<Types>) -> (Vote, Append) {
    let append = Append {
        prev: request.prev_log_id.map(convert::log_id),
        commit: request.leader_commit.map(convert::log_id),
        entries: request.entries.into_iter().map(convert::entry).collect(),
    };
    (convert::vote(&request.vote), append)
}

/// Converts an append request into openraft's type. `Err` describes an entry whose body is invalid.
pub fn raft_append(vote: Vote, append: Append) -> Result<AppendEntriesRequest<Types>, String> {
    let entries = append.entries.into_iter().map(convert::raft_entry);
    Ok(AppendEntriesRequest {
        vote: convert::raft_vote(vote),
        prev_log_id: append.prev.map(convert::raft_log_id),
        entries: entries.collect::<Result<_, _>>()?,
        leader_commit: append.commit.map(convert::raft_log_id),
    })
}

/// Converts openraft's result for one append on a stream into that of this protocol.
pub fn stream_response(result: &StreamAppendResult<Types>) -> PeerResponse {
    match result {
        Ok(matched) => PeerResponse::Matched(matched.map(convert::log_id)),
        Err(StreamAppendError::Conflict(id)) => PeerResponse::Conflict(Some(convert::log_id(*id))),
        Err(StreamAppendError::HigherVote(vote)) => PeerResponse::HigherVote(convert::vote(vote)),
    }
}

/// Converts openraft's response to an append outside a stream into that of this protocol. `prev` is the entry before the first one of that
/// append, and `last` is its last entry.
pub fn unary_response(
    response: &AppendEntriesResponse<Types>,
    prev: Option<LogId>,
    last: Option<LogId>,
) -> PeerResponse {
    match response {
        AppendEntriesResponse::Success => PeerResponse::Matched(last),
        AppendEntriesResponse::PartialSuccess(matched) => {
            PeerResponse::Matched(matched.map(convert::log_id))
        }
        AppendEntriesResponse::Conflict => PeerResponse::Conflict(prev),
        AppendEntriesResponse::HigherVote(vote) => PeerResponse::HigherVote(convert::vote(vote)),
    }
}

/// Splits openraft's vote request into the vote, which belongs in the header, and the rest of the request.
pub fn vote(request: &VoteRequest<Types>) -> (Vote, VoteAsked) {
    let asked = VoteAsked {
        last: request.last_log_id.map(convert::log_id),
        leadership_transfer: request.leadership_transfer,
    };
    (convert::vote(&request.vote), asked)
}

/// Converts a vote request into openraft's type.
pub fn raft_vote(vote: Vote, asked: VoteAsked) -> VoteRequest<Types> {
    let last = asked.last.map(convert::raft_log_id);
    let mut request = VoteRequest::new(convert::raft_vote(vote), last);
    request.leadership_transfer = asked.leadership_transfer;
    request
}

/// Converts openraft's response to a vote request into that of this protocol.
pub fn vote_given(response: &VoteResponse<Types>) -> VoteGiven {
    VoteGiven {
        vote: convert::vote(&response.vote),
        granted: response.vote_granted,
        last: response.last_log_id.map(convert::log_id),
    }
}

/// Converts the response to a vote request into openraft's type.
pub fn raft_vote_given(given: VoteGiven) -> VoteResponse<Types> {
    let last = given.last.map(convert::raft_log_id);
    VoteResponse::new(convert::raft_vote(given.vote), last, given.granted)
}

/// Splits openraft's transfer request into the vote, which belongs in the header, and the rest of the request.
pub fn transfer(request: &TransferLeaderRequest<Types>) -> (Vote, TransferAsked) {
    let asked = TransferAsked {
        heir: *request.to_node_id(),
        last: request.last_log_id().copied().map(convert::log_id),
    };
    (convert::vote(request.from_leader()), asked)
}

/// Converts a transfer request into openraft's type.
pub fn raft_transfer(vote: Vote, asked: TransferAsked) -> TransferLeaderRequest<Types> {
    let last = asked.last.map(convert::raft_log_id);
    TransferLeaderRequest::new(convert::raft_vote(vote), asked.heir, last)
}

/// Converts openraft's response to a transfer request into that of this protocol.
pub fn transfer_given(response: &TransferLeaderResponse<Types>) -> TransferGiven {
    match response {
        Ok(()) => TransferGiven::Accepted,
        Err(TransferLeaderError::VoteChanged { expected, actual }) => TransferGiven::VoteChanged {
            expected: convert::vote(expected),
            actual: convert::vote(actual),
        },
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            TransferGiven::LogNotFlushed {
                expected: expected.map(convert::log_id),
                actual: actual.map(convert::log_id),
            }
        }
    }
}

/// Converts the response to a transfer request into openraft's type.
pub fn raft_transfer_given(given: TransferGiven) -> TransferLeaderResponse<Types> {
    match given {
        TransferGiven::Accepted => Ok(()),
        TransferGiven::VoteChanged { expected, actual } => Err(TransferLeaderError::VoteChanged {
            expected: convert::raft_vote(expected),
            actual: convert::raft_vote(actual),
        }),
        TransferGiven::LogNotFlushed { expected, actual } => {
            Err(TransferLeaderError::LogNotFlushed {
                expected: expected.map(convert::raft_log_id),
                actual: actual.map(convert::raft_log_id),
            })
        }
    }
}
