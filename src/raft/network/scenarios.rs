//! Tests of the connections between peers, over real sockets. The tests of the peer listener run them, and provide the listener
//! as `serve`.

pub(crate) mod calls;
pub(crate) mod refusals;
pub(crate) mod replication;
pub(crate) mod snapshots;

pub use calls::*;
pub use refusals::*;
pub use replication::*;
pub use snapshots::*;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use openraft::errors::RPCError;
use openraft::metrics::RaftMetrics;
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2;
use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderRequest, VoteRequest};
use openraft::{EntryPayload, RaftNetworkFactory};
use quorate_storage::{LogId, Vote};
use tokio::net::TcpListener;
use tokio::time::{Instant, timeout};

use crate::core::{Member, RaftEntry, RaftMembership, RaftVote, convert};
use crate::health::PeerHealth;
use crate::network::testing::*;
use crate::peer::Peer;
use crate::wire::{Call, rare};

/// Function that serves peers on a listener, in a task of its own.
pub type Serve = fn(TcpListener, Peer);

const OTHER_CLUSTER: &str = "ffeeddccbbaa99887766554433221100";
/// Time limit for events that must happen soon. It is long because the machine may be busy.
const SOON: Duration = Duration::from_secs(30);

fn ttl() -> RPCOption {
    RPCOption::new(Duration::from_secs(20))
}

fn leader_vote(term: u64, node: u64) -> RaftVote {
    convert::raft_vote(Vote {
        term,
        node,
        committed: true,
    })
}

/// Returns the vote of `node`, which asks for votes in `term`.
fn candidate_vote(term: u64, node: u64) -> RaftVote {
    convert::raft_vote(Vote {
        term,
        node,
        committed: false,
    })
}

fn log_id(term: u64, node: u64, index: u64) -> LogId {
    LogId { term, node, index }
}

/// Returns an append request of node 1, which leads in term 1. It has `count` entries from log index `from` on, each with a body
/// of `len` bytes.
pub(crate) fn append(from: u64, count: u64, len: usize) -> AppendEntriesRequest<Types> {
    let entry = |index: u64| {
        let mut body = vec![0; len.max(8)];
        body[..8].copy_from_slice(&index.to_le_bytes());
        entry(
            log_id(1, 1, index),
            EntryPayload::Normal(Commands(body.into())),
        )
    };
    AppendEntriesRequest {
        vote: leader_vote(1, 1),
        prev_log_id: from
            .checked_sub(1)
            .map(|i| convert::raft_log_id(log_id(1, 1, i))),
        entries: (from..from + count).map(entry).collect(),
        leader_commit: None,
    }
}

fn entry(id: LogId, payload: EntryPayload<Commands, RaftMembership>) -> RaftEntry {
    RaftEntry {
        log_id: convert::raft_log_id(id),
        payload,
    }
}

/// Starts a node that never stands for election.
async fn follower(id: u64, serve: Serve) -> Arc<Node> {
    let node = Node::start(id, Gate::open(), serve).await;
    node.raft.runtime_config().elect(false);
    node
}

/// Sends one append and waits for its response. The stream stays open.
async fn open_stream<'s, C: Connect>(
    link: &'s mut Link<C>,
    request: AppendEntriesRequest<Types>,
) -> impl Stream<Item = String> + Unpin + 's {
    let input = stream::iter([request]).chain(stream::pending());
    let mut responses = link.stream_append(Box::pin(input), ttl()).await.unwrap();
    let response = timeout(SOON, responses.next()).await.unwrap();
    assert!(matches!(response, Some(Ok(Ok(_)))), "{response:?}");
    responses.map(|response| match response {
        Err(error) => error.to_string(),
        Ok(response) => panic!("{response:?}"),
    })
}

/// Starts a node that is served until the test ends. Returns its address.
pub async fn serving(serve: Serve) -> String {
    let node = follower(2, serve).await;
    let addr = node.addr.clone();
    // The data directory is deleted when the node is dropped. The listener and the core continue until the runtime ends.
    drop(node);
    addr
}
