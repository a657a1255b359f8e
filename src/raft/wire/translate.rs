//! Converts requests and responses between openraft's types and those of this crate's protocol.

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use quorate_storage::{LogId, Vote};

use crate::core::{RaftVote, Types, convert};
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

/// Converts openraft's result for one append into that of this protocol.
pub fn append_response(result: &AppendResult<Types>) -> PeerResponse {
    match result {
        Ok(matched) => PeerResponse::Matched(matched.map(convert::log_id)),
        Err(AppendError::Conflict { log_id, .. }) => {
            PeerResponse::Conflict(Some(convert::log_id(*log_id)))
        }
        Err(AppendError::HigherVote(vote)) => PeerResponse::HigherVote(convert::vote(vote)),
    }
}

/// Converts the response to an append into openraft's type. `Err` describes a response of another
/// kind. The protocol carries no hint with a conflict, so the leader searches the common entry.
pub fn raft_append_result(response: PeerResponse) -> Result<AppendResult<Types>, String> {
    match response {
        PeerResponse::Matched(matched) => Ok(Ok(matched.map(convert::raft_log_id))),
        PeerResponse::Conflict(Some(at)) => Ok(Err(AppendError::Conflict {
            log_id: convert::raft_log_id(at),
            hint: None,
        })),
        PeerResponse::HigherVote(vote) => {
            Ok(Err(AppendError::HigherVote(convert::raft_vote(vote))))
        }
        other => Err(format!("unexpected answer to an append: {other:?}")),
    }
}

/// Splits openraft's vote request into the vote, which belongs in the header, and the rest of the request.
pub fn vote(request: &VoteRequest<Types>) -> (Vote, VoteAsked) {
    let asked = VoteAsked {
        last: request.last_log_id.map(convert::log_id),
        leadership_transfer: request.leadership_transfer_from.is_some(),
    };
    (convert::vote(&request.vote), asked)
}

/// Converts a vote request into openraft's type.
///
/// A leader can give up only its own lease, so the core must know which leader has handed over. The
/// request does not name it. However, a successor stands only with the whole log of that leader, so
/// the last entry of the candidate is an entry of that leader.
pub fn raft_vote(vote: Vote, asked: VoteAsked) -> VoteRequest<Types> {
    let last = asked.last.map(convert::raft_log_id);
    let mut request = VoteRequest::new(convert::raft_vote(vote), last);
    if asked.leadership_transfer {
        let author = |last: LogId| RaftVote::new_committed(last.term, last.node);
        request.leadership_transfer_from = asked.last.map(author);
    }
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
