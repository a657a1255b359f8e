//! Receives a snapshot: first the manifest, then the files that this node requests.
//!
//! This node requests only the data that it lacks. It reuses files that an interrupted transfer has staged, and files of its own
//! snapshot. Each complete file is verified against the manifest. Once all files are verified, they become a snapshot that the
//! consensus core installs. The old state stays in use until the installation is complete, even if the transfer fails. While this
//! node verifies files and while the core installs the snapshot, it regularly tells the sender that it is busy.
//!
//! A node receives only one snapshot at a time. A newer transfer replaces an older one, because it comes from a newer leader, or
//! from a leader that has given up the older transfer. But a change of the leader alone ends no transfer. For as long as its bytes
//! arrive, the new leader must wait: see [`check_no_transfer`](crate::peer::fence::check_no_transfer).

use std::io;
use std::pin::pin;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use openraft::async_runtime::watch::WatchReceiver;
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::snapshot::{Missing, SnapshotManifest, Staging};
use quorate_storage::{LogId, Vote, now};
use tokio::io::{ReadHalf, WriteHalf};
use tokio::time::timeout;
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};

use crate::core::{RaftVote, blocking, convert, times};
use crate::health::PeerHealth;
use crate::peer::fence::{Refusal, check_disk, check_fits};
use crate::peer::stream::{Io, put_response, send};
use crate::peer::{Peer, PeerError, failed};
use crate::store::{Raft, RaftSnapshot, Receiving, Snapshots};
use crate::wire;
use crate::wire::{Call, Cursor, Header, PeerResponse, SnapshotMessage, SnapshotReply, rare};

/// Connection to the sender of the snapshot.
struct Line {
    frames: FramedRead<ReadHalf<Io>, LengthDelimitedCodec>,
    write: WriteHalf<Io>,
    /// Sequence number of the last frame that arrived.
    seq: u64,
    health: PeerHealth,
    /// Maximum time to wait for the next frame, and for the sender to read a response.
    stall: Duration,
    /// When the sender last got a response.
    responded: Instant,
}

/// A running transfer that this node has accepted.
struct Transfer<'s> {
    server: &'s Peer,
    line: &'s mut Line,
    /// Header of the last frame that arrived.
    header: Header,
    receiving: Receiving,
    /// Staged files. `None` before the first file is staged, and while a blocking task works on the files.
    staging: Option<Staging>,
}

/// Kind of the refusal if this node's vote is higher than the sender's. The sender gets this vote instead of the reason.
const OUTDATED: &str = "outdated";

/// Receives the snapshot that a peer sends on `io`.
pub async fn serve(server: &Peer, io: Io) -> Result<(), PeerError> {
    let (read, write) = tokio::io::split(io);
    let mut line = Line {
        frames: FramedRead::new(read, wire::codec()),
        write,
        seq: 0,
        health: server.context.health.clone(),
        stall: server.context.options.snapshots.stall,
        responded: now(),
    };
    let mut cursor = Cursor::new(line.frame().await?);
    let header = Header::decode(&mut cursor)?;
    line.seq = header.seq;
    let vote = match offered(server, &mut line, &header, cursor).await {
        Ok(vote) => vote,
        Err(refusal) if refusal.problem == OUTDATED => vote(server)?,
        Err(refusal) => {
            // An error is ignored, because the transfer is over even if the peer never reads the reason.
            let _ = line
                .respond(PeerResponse::Refused(refusal.reason.clone()))
                .await;
            return Err(server.refuse(header.from, "snapshot", refusal));
        }
    };
    server.reported.recovered(header.from, "snapshot");
    Ok(line.say(SnapshotReply::Over(vote)).await?)
}

/// Checks the offered snapshot, and receives it if this node needs it. Returns this node's vote.
async fn offered(
    server: &Peer,
    line: &mut Line,
    header: &Header,
    cursor: Cursor,
) -> Result<Vote, Refusal> {
    if header.call != Call::Snapshot {
        let reason = format!("unexpected {:?} on a snapshot stream", header.call);
        return Err(Refusal::new("malformed", reason));
    }
    server.admit(header)?;
    let SnapshotMessage::Offer(bytes) = SnapshotMessage::decode(cursor)? else {
        return Err(Refusal::new(
            "malformed",
            "the first message is not a manifest",
        ));
    };
    let manifest = SnapshotManifest::decode(&bytes);
    let manifest =
        manifest.map_err(|what| Refusal::new("manifest", format!("manifest: {what}")))?;
    let last = check_offer(server, header, &manifest)?;
    check_vote(server, header)?;
    check_disk(&server.context.health.space)?;
    let committed = {
        let metrics = server.raft()?.metrics();
        metrics
            .borrow_watched()
            .local_committed
            .map(convert::log_id)
    };
    let vote = match committed.filter(|committed| committed.index >= last.index) {
        Some(committed) if last > committed => {
            let reason = format!(
                "the snapshot ends at {last:?}, which contradicts the committed entry {committed:?} of this node"
            );
            return Err(Refusal::new("contradiction", reason));
        }
        // This node needs no more data. The sender may have missed the response to an earlier offer, and therefore repeats the
        // offer.
        Some(_) => vote(server)?,
        None => {
            let transfers = server.context.snapshots.transfers().clone();
            let turn = transfers.receive(header.vote, &manifest);
            let receiving = line.busy(turn).await?;
            // From here on, no newer leader can append entries beside the transfer.
            check_vote(server, header)?;
            let transfer = Transfer {
                server,
                line,
                header: *header,
                receiving,
                staging: None,
            };
            transfer.run(manifest).await?
        }
    };
    let is_taken = convert::raft_vote(vote) <= convert::raft_vote(header.vote);
    if is_taken && !mutants::on(Mutant::SnapshotOfferedTwice) {
        // The core counts a snapshot as committed as soon as its installation begins. If this node crashed before the end of the
        // installation, it would start again with its old state. The sender must therefore not count on the snapshot earlier.
        line.busy(applied(server.raft()?, last.index)).await??;
    }
    Ok(vote)
}

/// Waits until the state of this node contains the log entry `index`.
async fn applied(raft: &Raft, index: u64) -> Result<(), Refusal> {
    let mut metrics = raft.data_metrics();
    let applied =
        metrics.wait_until(|now| now.last_applied.is_some_and(|last| last.index >= index));
    let applied = applied.await.map(drop);
    applied.map_err(|_| Refusal::new("core", "this node is stopping"))
}

/// Checks that a manifest belongs to this node's cluster, and that the snapshot does not end with an entry of a later term than
/// the sender's. Returns the last entry of the snapshot.
fn check_offer(
    server: &Peer,
    header: &Header,
    manifest: &SnapshotManifest,
) -> Result<LogId, Refusal> {
    let refused = |reason: String| Refusal::new("manifest", reason);
    let mine = server.context.dir.identity().cluster_id;
    if manifest.cluster != mine {
        let other = manifest.cluster.as_deref().unwrap_or("no cluster");
        return Err(refused(format!(
            "the snapshot belongs to another cluster: {other}"
        )));
    }
    let last = manifest.applied.log_id;
    let last = last.ok_or_else(|| refused("the snapshot is empty".to_owned()))?;
    // A snapshot cannot end with an entry of a later leader than the sender. The core would stop if it received such a snapshot.
    let leader = (header.vote.term, header.vote.node);
    if (last.term, last.node) > leader {
        return Err(refused(format!(
            "the snapshot ends at {last:?}, which is later than the sender's term {leader:?}"
        )));
    }
    Ok(last)
}

/// Returns this node's vote.
fn vote(server: &Peer) -> Result<Vote, Refusal> {
    Ok(convert::vote(&server.metrics()?.vote))
}

/// Fails if this node's vote is higher than the sender's.
fn check_vote(server: &Peer, header: &Header) -> Result<(), Refusal> {
    match server.metrics()?.vote > convert::raft_vote(header.vote) {
        true => Err(Refusal::new(OUTDATED, "this node knows a newer leader")),
        false => Ok(()),
    }
}

impl Transfer<'_> {
    async fn run(mut self, manifest: SnapshotManifest) -> Result<Vote, Refusal> {
        let total = manifest.bytes();
        let missing = self.begin(manifest.clone()).await?;
        let lacks = manifest.lacks(&missing);
        self.receiving.had(total.saturating_sub(lacks));
        check_fits(&self.server.context.health.space, lacks)?;
        self.line.say(SnapshotReply::Lacks(lacks)).await?;
        let from = self.header.from;
        tracing::info!(from, total, lacks, "receiving a snapshot");
        for missing in missing {
            self.file(missing).await?;
        }
        let vote = self.install().await?;
        tracing::info!(from, total, "installed the snapshot");
        Ok(vote)
    }

    fn size(&self, file: usize) -> u64 {
        let staging = self.staging.as_ref();
        staging.map_or(0, |staging| staging.manifest().files[file].size)
    }

    async fn begin(&mut self, manifest: SnapshotManifest) -> Result<Vec<Missing>, Refusal> {
        let snapshots = &self.server.context.snapshots;
        let (dir, own) = (snapshots.incoming(), snapshots.current());
        let begin = blocking::io(move || {
            let own = own.as_ref().map(|own| &own.snapshot);
            let own = own.map(|own| (own.path.as_path(), &own.manifest));
            Staging::begin(&dir, manifest, own)
        });
        let (staging, missing) = self.line.busy(begin).await??;
        self.staging = Some(staging);
        Ok(missing)
    }

    /// Requests the missing part of a file, and receives it until the file is complete and verified.
    async fn file(&mut self, missing: Missing) -> Result<(), Refusal> {
        let place = u32::try_from(missing.file).expect("a manifest fits into a frame");
        let (mut offset, size) = (missing.offset, self.size(missing.file));
        let want = SnapshotReply::Want {
            file: place,
            offset,
        };
        self.line.say(want).await?;
        while offset < size {
            let bytes = self.chunk(place, offset).await?;
            let len = bytes.len() as u64;
            self.put(missing.file, offset, bytes).await?;
            offset += len;
            self.receiving.received(len);
        }
        Ok(())
    }

    /// Waits for the next frame, however long it takes, as long as its bytes keep arriving.
    async fn frame(&mut self) -> Result<Bytes, Refusal> {
        let options = &self.server.context.options;
        let step = options.heartbeat.min(self.line.stall);
        let (mut buffered, mut idle) = (0, Duration::ZERO);
        loop {
            self.check_turn()?;
            // The sender may have written its last bytes long ago, and waits for a response.
            if idle.is_zero() && now() - self.line.responded >= self.line.stall / 4 {
                self.line.say(SnapshotReply::Busy).await?;
            }
            if let Ok(frame) = timeout(step, self.line.next()).await {
                return frame;
            }
            let arrived = self.line.frames.read_buffer().len();
            if arrived == buffered {
                idle += step;
            } else {
                (buffered, idle) = (arrived, Duration::ZERO);
                self.receiving.arriving(arrived as u64);
            }
            if idle >= self.line.stall {
                return Err(stalled());
            }
            // A newer leader waits for this transfer, and can send its own snapshot instead.
            if idle >= times::stall(options) {
                check_vote(self.server, &self.header)?;
            }
        }
    }

    fn check_turn(&self) -> Result<(), Refusal> {
        if self.receiving.give_way.is_cancelled() {
            let reason = "a newer snapshot transfer replaced this one";
            return Err(Refusal::new("superseded", reason));
        }
        Ok(())
    }

    /// Receives the next chunk, which must contain the bytes of file `file` from `offset` on.
    async fn chunk(&mut self, file: u32, offset: u64) -> Result<Bytes, Refusal> {
        let frame = self.frame().await?;
        let mut cursor = Cursor::new(frame);
        let header = Header::decode(&mut cursor)?;
        let due = Header {
            seq: self.header.seq + 1,
            ..self.header
        };
        if header != due {
            return Err(Refusal::new("sender", "the sender of a snapshot changed"));
        }
        // A transfer can take long, and its sender may have been removed from the cluster since the offer.
        self.server.admit(&header)?;
        (self.header, self.line.seq) = (header, header.seq);
        check_disk(&self.server.context.health.space)?;
        match SnapshotMessage::decode(cursor)? {
            SnapshotMessage::Chunk {
                file: f,
                offset: o,
                bytes,
            } if (f, o) == (file, offset) => Ok(bytes),
            other => {
                let reason = format!(
                    "received {} unexpected bytes instead of file {file} from offset {offset}",
                    other.frame_len()
                );
                Err(Refusal::new("sequence", reason))
            }
        }
    }

    async fn put(&mut self, file: usize, offset: u64, bytes: Bytes) -> Result<(), Refusal> {
        let mut staging = self.staging.take().expect("it is there between two steps");
        let put = blocking::io(move || {
            let put = staging.put(file, offset, &bytes);
            Ok((staging, put))
        });
        let (staging, put) = self.line.busy(put).await??;
        self.staging = Some(staging);
        put?;
        Ok(())
    }

    /// Makes a snapshot of the staged files, and lets the core install it. Returns this node's vote.
    async fn install(mut self) -> Result<Vote, Refusal> {
        let staging = self.staging.take().expect("it is there between two steps");
        let snapshots = self.server.context.snapshots.clone();
        let filter_bytes_max = self.server.context.filter_bytes_max;
        let assembled = self.line.busy(blocking::io(move || {
            assemble(&snapshots, &staging, filter_bytes_max)
        }));
        let snapshot = assembled.await??;
        loop {
            let vote = self.vote_of_leader().await?;
            let raft = self.server.raft()?;
            let installing = raft.install_full_snapshot(vote, snapshot.clone());
            let response = self.line.busy(installing).await?.map_err(failed)?;
            // A higher vote means that an election came in between, and the core has ignored the snapshot. It is then offered
            // again in the name of the new leader, so that the transfer is not wasted.
            if response.vote <= vote {
                let incoming = self.server.context.snapshots.incoming();
                blocking::io(move || Staging::clear(&incoming)).await?;
                return Ok(convert::vote(&response.vote));
            }
        }
    }

    /// Returns the vote of the sender, or that of a later leader, and waits for the end of an election. The core accepts a snapshot
    /// only from its leader. A later one has all entries of this snapshot, because they are committed, and could have sent it too.
    async fn vote_of_leader(&mut self) -> Result<RaftVote, Refusal> {
        let of_sender = convert::raft_vote(self.header.vote);
        let mut server = self.server.raft()?.server_metrics();
        loop {
            let seen = server.borrow_watched().clone();
            if seen.vote <= of_sender {
                return Ok(of_sender);
            }
            if seen.vote.committed {
                // A leader has all committed entries.
                if seen.vote.leader_id.node_id == seen.id {
                    return Err(Refusal::new(OUTDATED, "this node is the leader"));
                }
                return Ok(seen.vote);
            }
            self.check_turn()?;
            let changed = timeout(self.server.context.options.heartbeat, server.changed());
            if let Ok(Err(_)) = self.line.busy(changed).await? {
                return Err(Refusal::new("core", "this node is stopping"));
            }
        }
    }
}

fn stalled() -> Refusal {
    Refusal::new("stalled", "the sender sends no data")
}

fn assemble(
    snapshots: &Snapshots,
    staging: &Staging,
    filter_bytes_max: usize,
) -> io::Result<RaftSnapshot> {
    let path = snapshots.new_path();
    staging.assemble(&path, filter_bytes_max)?;
    snapshots.hold(path, staging.manifest().clone(), true)
}

impl Line {
    /// Waits for the next frame.
    async fn frame(&mut self) -> Result<Bytes, Refusal> {
        let frame = timeout(self.stall, self.next()).await;
        frame.unwrap_or_else(|_| Err(stalled()))
    }

    /// Does the same without a time limit. If the caller stops waiting, no byte is lost.
    async fn next(&mut self) -> Result<Bytes, Refusal> {
        match self.frames.next().await {
            Some(Ok(frame)) => Ok(frame.freeze()),
            Some(Err(error)) => Err(Refusal::new(
                "lost",
                format!("cannot read a frame: {error}"),
            )),
            None => Err(Refusal::new("lost", "the sender closed the connection")),
        }
    }

    async fn say(&mut self, asked: SnapshotReply) -> Result<(), Refusal> {
        self.respond(PeerResponse::Rare(rare::encode(&asked).into()))
            .await
    }

    async fn respond(&mut self, response: PeerResponse) -> Result<(), Refusal> {
        self.responded = now();
        let mut out = BytesMut::new();
        put_response(response, self.seq, self.health.signs(), &mut out);
        let sent = send(&mut self.write, &mut out, self.stall).await;
        sent.map_err(|reason| Refusal::new("write", reason))
    }

    /// Waits until `work` is done, and meanwhile tells the sender regularly that this node is busy. Continues to wait even if the
    /// sender is gone, because the next transfer must not start while `work` still uses the files.
    async fn busy<T>(&mut self, work: impl Future<Output = T>) -> Result<T, Refusal> {
        let mut work = pin!(work);
        let mut told = Ok(());
        loop {
            tokio::select! {
                biased;
                done = &mut work => return told.map(|()| done),
                () = tokio::time::sleep(self.stall / 4), if told.is_ok() => {
                    told = self.say(SnapshotReply::Busy).await;
                }
            }
        }
    }
}
