//! A network inside one process, that can be partitioned.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::future::Future;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use bytes::Bytes;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{RPCOption, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use quorate_storage::Vote;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio_util::codec::FramedRead;
use tokio_util::sync::CancellationToken;

use crate::core::{Member, RaftVote, Types, convert, is_removed};
use crate::health::{Ack, PeerContext};
use crate::network::snapshot::{outlast, send as send_snapshot};
use crate::network::unary::{CallError, UnaryCall};
use crate::peer::Peer;
use crate::peer::fence::check_no_transfer;
use crate::store::{Raft, RaftSnapshot, SnapshotData};
use crate::wire;
use crate::wire::{Call, Header, SNAPSHOT_PROTOCOL, id_bytes};

const DOWN: &str = "the node is down";

#[derive(Default)]
struct Wires {
    nodes: BTreeMap<u64, Arc<PeerContext>>,
    /// For each node, a token that is cancelled when the node leaves.
    departures: BTreeMap<u64, CancellationToken>,
    partitions: BTreeSet<(u64, u64)>,
    /// After so many bytes the connection of a snapshot breaks.
    break_after: Option<usize>,
    /// The snapshots of this node wait after so many bytes.
    held: Option<(u64, usize)>,
    /// Why snapshots did not arrive.
    failures: Vec<String>,
    /// Nobody notes who confirmed a leader, but for the core.
    forgets: bool,
    /// This node begins its stop right after it has said that it can lead.
    stops_once_asked: Option<u64>,
}

/// The network; clones are the same.
#[derive(Clone, Default)]
pub(crate) struct TestNet {
    wires: Arc<Mutex<Wires>>,
}

/// How `id` is reached.
pub(crate) fn member(id: u64) -> Member {
    Member {
        peer_addr: format!("node{id}:1"),
        client_url: format!("http://node{id}:2"),
        ..Member::default()
    }
}

impl TestNet {
    /// Connects a node that started.
    pub(crate) fn join(&self, id: u64, context: Arc<PeerContext>) {
        let mut wires = self.wires.lock().unwrap();
        wires.nodes.insert(id, context);
        wires.departures.insert(id, CancellationToken::new());
    }

    /// Takes a node that stopped away.
    pub(crate) fn leave(&self, id: u64) {
        let mut wires = self.wires.lock().unwrap();
        wires.nodes.remove(&id);
        if let Some(departure) = wires.departures.remove(&id) {
            departure.cancel();
        }
    }

    /// Waits for the response of node `id`, and fails when that node leaves, as a real connection does. A core never answers a
    /// request that enters its queue while it ends. The caller would wait for ever, and keep the directory of the node locked.
    async fn response_of<T, E: Display>(
        &self,
        id: u64,
        response: impl Future<Output = Result<T, E>>,
    ) -> Result<T, String> {
        let departure = self.wires.lock().unwrap().departures.get(&id).cloned();
        let departure = departure.ok_or(DOWN)?;
        let response = departure.run_until_cancelled(response).await;
        response.ok_or(DOWN)?.map_err(|error| error.to_string())
    }

    /// Nothing passes between `a` and `b` any more, in either direction.
    pub(crate) fn partition(&self, a: u64, b: u64) {
        self.wires
            .lock()
            .unwrap()
            .partitions
            .extend([(a, b), (b, a)]);
    }

    /// Nothing passes between `id` and the other nodes any more.
    pub(crate) fn isolate(&self, id: u64) {
        let others: Vec<u64> = self.wires.lock().unwrap().nodes.keys().copied().collect();
        for other in others.into_iter().filter(|other| *other != id) {
            self.partition(id, other);
        }
    }

    /// The connection of a snapshot breaks after so many bytes from now on, if any are given.
    pub(crate) fn break_after(&self, bytes: Option<usize>) {
        self.wires.lock().unwrap().break_after = bytes;
    }

    /// The snapshots of a node wait after so many bytes from now on, if both are given.
    pub(crate) fn hold_snapshots(&self, held: Option<(u64, usize)>) {
        self.wires.lock().unwrap().held = held;
    }

    fn holds(&self, from: u64, end: usize) -> bool {
        let held = self.wires.lock().unwrap().held;
        held.is_some_and(|(sender, after)| sender == from && end > after)
    }

    /// Why snapshots did not arrive so far.
    pub(crate) fn failures(&self) -> Vec<String> {
        self.wires.lock().unwrap().failures.clone()
    }

    /// Whether the first `end` bytes of a connection get through.
    fn carries(&self, (from, to): (u64, u64), end: usize) -> bool {
        let wires = self.wires.lock().unwrap();
        !wires.partitions.contains(&(from, to))
            && wires.break_after.is_none_or(|after| end <= after)
    }

    /// From now on only the core hears of it when a leader is confirmed.
    pub(crate) fn forget_confirmations(&self) {
        self.wires.lock().unwrap().forgets = true;
    }

    fn forgets(&self) -> bool {
        self.wires.lock().unwrap().forgets
    }

    /// Requests of node `to` still reach node `from`, but the responses are lost. Requests from `from` to `to` are lost, too.
    pub(crate) fn partition_one_way(&self, from: u64, to: u64) {
        self.wires.lock().unwrap().partitions.insert((from, to));
    }

    /// Everything passes again.
    pub(crate) fn heal(&self) {
        self.wires.lock().unwrap().partitions.clear();
    }

    /// Node `id` begins its stop right after it has said that it can lead.
    pub(crate) fn stop_once_asked(&self, id: u64) {
        self.wires.lock().unwrap().stops_once_asked = Some(id);
    }

    /// What a node started with this network uses.
    pub(crate) fn of(&self, from: u64) -> Factory {
        Factory {
            net: self.clone(),
            from,
        }
    }

    /// Calls before there is a cluster.
    pub(crate) fn unary(&self, from: u64) -> UnaryCall {
        let net = self.clone();
        Arc::new(move |(_, addr), call, body| {
            let net = net.clone();
            Box::pin(async move {
                let response = net.answer(from, &addr, call, body).await;
                response.map_err(CallError::Refused)
            })
        })
    }

    async fn answer(
        &self,
        from: u64,
        addr: &str,
        call: Call,
        body: Bytes,
    ) -> Result<Bytes, String> {
        let to = addr.trim_start_matches("node").trim_end_matches(":1");
        let to = to.parse().map_err(|_| "no such host")?;
        let context = self.reach(from, to)?;
        let peer = Peer::new(context.clone());
        let answered = self.response_of(to, peer.call(call, body)).await;
        let stops = self.wires.lock().unwrap().stops_once_asked;
        if call == Call::CanLead && stops == Some(context.dir.identity().node_id) {
            context.stopping.store(true, Ordering::SeqCst);
        }
        answered
    }

    fn reach(&self, from: u64, to: u64) -> Result<Arc<PeerContext>, String> {
        let wires = self.wires.lock().unwrap();
        if wires.partitions.contains(&(from, to)) {
            return Err("the wire is cut".to_owned());
        }
        let node = wires.nodes.get(&to);
        node.cloned().ok_or_else(|| DOWN.to_owned())
    }
}

/// Makes connections of one node.
pub(crate) struct Factory {
    net: TestNet,
    from: u64,
}

/// A connection to one peer.
pub(crate) struct Connection {
    net: TestNet,
    from: u64,
    to: u64,
    /// The data directory that the membership says the peer has.
    uuid: String,
}

impl RaftNetworkFactory<Types> for Factory {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, member: &Member) -> Connection {
        Connection {
            net: self.net.clone(),
            from: self.from,
            to: target,
            uuid: member.uuid.clone(),
        }
    }
}

fn lost(why: impl Display) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::from_string(why.to_string()))
}

impl Connection {
    /// The peer, if the request gets there.
    fn there(&self) -> Result<(Raft, Arc<PeerContext>), RPCError<Types>> {
        let context = self.net.reach(self.from, self.to).map_err(lost)?;
        if !self.uuid.is_empty() && context.dir.identity().node_uuid != self.uuid {
            return Err(lost("the peer has another data directory"));
        }
        let raft = context.raft().map_err(lost)?.clone();
        let known = raft.server_metrics();
        if is_removed(
            &known.borrow_watched().committed_membership_config,
            self.from,
        ) {
            return Err(lost("the sender was removed"));
        }
        Ok((raft, context))
    }

    /// What the peer says to requests that could make a leader.
    fn gated(&self) -> Result<Raft, RPCError<Types>> {
        let (raft, context) = self.there()?;
        context.gate.check().map_err(lost)?;
        Ok(raft)
    }

    /// The response to what was sent at `sent`, if it gets back, and with it what the peer's clock shows.
    async fn back<T, E: Display>(
        &self,
        sent: Instant,
        response: impl Future<Output = Result<T, E>>,
    ) -> Result<T, RPCError<Types>> {
        let response = self.net.response_of(self.to, response).await;
        let (_, there) = self.there()?;
        let me = self.net.reach(self.to, self.from).map_err(lost)?;
        me.health.hear(self.to, sent, there.health.signs());
        response.map_err(lost)
    }
}

impl Connection {
    async fn send_snapshot(&self, vote: Vote, snapshot: &SnapshotData) -> Result<Vote, String> {
        let there = self.net.reach(self.from, self.to)?;
        let here = self.net.reach(self.to, self.from)?;
        let me = here.dir.identity();
        let header = Header {
            call: Call::Snapshot,
            cluster: id_bytes(&me.cluster_id.unwrap()).unwrap(),
            from: self.from,
            from_uuid: id_bytes(&me.node_uuid).unwrap(),
            boot: here.dir.boot(),
            to_uuid: [0; 16],
            to: self.to,
            vote,
            seq: 0,
        };
        let (near, left) = tokio::io::duplex(PIPE);
        let (right, far) = tokio::io::duplex(PIPE);
        tokio::spawn(async move {
            Peer::new(there)
                .serve(SNAPSHOT_PROTOCOL, Box::new(far))
                .await
        });
        tokio::spawn(pump(self.net.clone(), (self.from, self.to), left, right));
        let (read, write) = tokio::io::split(near);
        let halves = (FramedRead::new(read, wire::codec()), write);
        let (snapshot, options) = (snapshot.clone(), here.options.snapshots);
        let transfer = async move {
            send_snapshot(halves, Default::default(), header, &snapshot, &options).await
        };
        let sent = outlast(transfer, &here.health.condition);
        sent.await.map_err(|error| error.to_string())
    }
}

/// Bytes that a wire holds.
const PIPE: usize = 64 << 10;

/// Carries bytes both ways until a partition separates the nodes.
async fn pump(net: TestNet, ends: (u64, u64), left: DuplexStream, right: DuplexStream) {
    let (mut from_left, mut to_left) = tokio::io::split(left);
    let (mut from_right, mut to_right) = tokio::io::split(right);
    let out = async {
        let mut buffer = vec![0; PIPE];
        let mut carried = 0;
        loop {
            let len = from_left.read(&mut buffer).await?;
            carried += len;
            if len == 0 || !net.carries(ends, carried) {
                return Ok::<(), std::io::Error>(());
            }
            while net.holds(ends.0, carried) {
                tokio::time::sleep(std::time::Duration::from_millis(2)).await;
            }
            to_right.write_all(&buffer[..len]).await?;
        }
    };
    let back = tokio::io::copy(&mut from_right, &mut to_left);
    tokio::select! {
        _ = out => {}
        _ = back => {}
    }
}

impl RaftNetworkV2<Types> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let here = self.net.reach(self.from, self.from).map_err(lost)?;
        if here.health.silence.is_on() {
            return Err(lost("this leader has lost its majority"));
        }
        let (raft, there) = self.there()?;
        let (vote, has_entries) = (convert::vote(&request.vote), !request.entries.is_empty());
        check_no_transfer(&there, vote, has_entries).map_err(|refusal| lost(refusal.reason))?;
        let sent = Instant::now();
        let term = request.vote.leader_id.term;
        let response = self.back(sent, raft.append_entries(request)).await?;
        let me = self.net.reach(self.to, self.from).map_err(lost)?;
        if !matches!(response, Err(AppendError::HigherVote(_))) && !self.net.forgets() {
            let promise = there.health.signs().promise;
            me.health
                .confirmed
                .note(self.to, term, Ack { sent, promise });
        }
        Ok(response)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let sent = Instant::now();
        self.back(sent, self.gated()?.vote(request)).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let sent = Instant::now();
        self.back(sent, self.gated()?.pre_vote(request)).await
    }

    /// By the real protocol, over a wire that a partition can break.
    async fn full_snapshot(
        &mut self,
        vote: RaftVote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sent = tokio::select! {
            sent = self.send_snapshot(convert::vote(&vote), &snapshot.snapshot) => sent,
            closed = cancel => return Err(StreamingError::Closed(closed)),
        };
        sent.map(|vote| SnapshotResponse::new(convert::raft_vote(vote)))
            .map_err(|why| {
                self.net.wires.lock().unwrap().failures.push(why.clone());
                StreamingError::Unreachable(Unreachable::from_string(why))
            })
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let sent = Instant::now();
        let (raft, context) = self.there()?;
        context
            .check_transfer(*request.to_node_id())
            .map_err(lost)?;
        self.back(sent, raft.handle_transfer_leader(request)).await
    }
}
