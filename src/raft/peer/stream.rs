//! Serves the append stream of a peer: reads the append requests, and writes the responses in the same order.
//!
//! The core accepts up to 64 appends before it has answered the first one, so reading and answering do not wait for each other.
//! The core reads the requests from [`Inbound`], and this task writes the responses.
//!
//! The stream ends with the first append that this node refuses or that the core does not accept. If the core does not accept it,
//! the response tells the sender how to continue. The stream also ends when a newer stream of the same peer replaces it, when the
//! sender resigns or falls silent, or when its removal from the cluster is committed. The last response always contains the reason.

use std::collections::VecDeque;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use futures_util::{FutureExt, Stream, StreamExt};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use parking_lot::Mutex;
use quorate_machine::mutants;
use quorate_machine::mutants::Mutant;
use quorate_storage::{Vote, next_pulse, now};
use tokio::io::{AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};
use tokio_util::sync::CancellationToken;

use crate::core::{Line, Types, convert, times};
use crate::health::PeerContext;
use crate::peer::fence::{
    Fence, Refusal, check_member, check_no_transfer, check_not_resigned, check_release, check_room,
};
use crate::peer::{Duplex, Peer, PeerError, failed};
use crate::wire;
use crate::wire::{Append, Call, Cursor, Header, PeerResponse, ResponseMeta, Segments, translate};

/// Minimum time limit for the first frame on a stream. A peer opens a stream only when it has something to send.
const FIRST_FRAME_LIMIT_MIN: Duration = Duration::from_secs(5);
/// Maximum size, in KiB, of the appends from one peer that have no response yet (32 MiB). Once this limit is reached, reading
/// pauses. The limit is twice the maximum that a sender of this version keeps in flight.
const UNANSWERED_KIB_MAX: u32 = 32 << 10;

pub type Io = Box<dyn Duplex>;

/// State shared by the half that reads requests and the half that writes responses.
#[derive(Default)]
struct Shared {
    /// Appends that the core has received and that have no response yet. Each append is stored with its sequence number and its
    /// share of the memory budget.
    unanswered: VecDeque<(u64, OwnedSemaphorePermit)>,
    /// Refusal after which no more requests are read, with the sequence number of the refused request.
    refused: Option<(u64, Refusal)>,
}

/// The half of the stream that reads requests. The core takes the requests from it.
struct Inbound {
    frames: FramedRead<ReadHalf<Io>, LengthDelimitedCodec>,
    /// The first frame, which was read before the stream was admitted.
    first: Option<Bytes>,
    /// Header that the next frame is expected to have. The sender must stay the same, and the sequence numbers must have no gaps.
    expected: Header,
    /// Blocking lock, held only for queue operations and never across an await.
    shared: Arc<Mutex<Shared>>,
    budget: Arc<Semaphore>,
    fence: Arc<Fence>,
    context: Arc<PeerContext>,
    line: Arc<Line>,
}

/// Returns whether `error` means that an encrypted connection was closed without the message that ends it. Each frame contains its
/// length, so an attacker cannot use this to cut off a frame.
fn is_end(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::UnexpectedEof
}

/// Serves the stream on `io` until it ends.
pub async fn serve(server: &Peer, io: Io) -> Result<(), PeerError> {
    let (read, mut write) = tokio::io::split(io);
    let mut frames = FramedRead::new(read, wire::codec());
    let limit = FIRST_FRAME_LIMIT_MIN.max(server.context.options.election_max);
    let first = match timeout(limit, frames.next()).await {
        Ok(Some(Ok(frame))) => frame.freeze(),
        Ok(None) => return Ok(()),
        Ok(Some(Err(error))) if is_end(&error) => return Ok(()),
        Ok(Some(Err(error))) => return Err(PeerError(format!("cannot read a frame: {error}"))),
        Err(_) => return Err(PeerError("no frame arrived in time".to_owned())),
    };
    let header = Header::decode(&mut Cursor::new(first.clone()));
    let (from, seq) = header.as_ref().map_or((0, 0), |h| (h.from, h.seq));
    let ended = match header {
        Ok(header) => admitted(server, &header, first, frames, &mut write).await,
        Err(error) => Err((seq, error.into())),
    };
    let Err((seq, refusal)) = ended else {
        return Ok(());
    };
    let mut responses = BytesMut::new();
    let refused = PeerResponse::Refused(refusal.reason.clone());
    put_response(refused, seq, server.context.health.signs(), &mut responses);
    // An error is ignored, because the stream is over even if the peer never reads the reason.
    let _ = send(
        &mut write,
        &mut responses,
        times::lease(&server.context.options),
    )
    .await;
    Err(server.refuse(from, "stream", refusal))
}

/// Serves the stream whose first frame starts with `header`. An error contains the refusal that ends the stream, and the sequence
/// number of the refused request.
async fn admitted(
    server: &Peer,
    header: &Header,
    first: Bytes,
    frames: FramedRead<ReadHalf<Io>, LengthDelimitedCodec>,
    write: &mut WriteHalf<Io>,
) -> Result<(), (u64, Refusal)> {
    let refused = |refusal| (header.seq, refusal);
    server.admit(header).map_err(refused)?;
    check_not_resigned(&server.context, header).map_err(refused)?;
    let raft = server.raft().map_err(refused)?;
    let admission = server.fence.admit(header).map_err(refused)?;
    let shared = Arc::new(Mutex::new(Shared::default()));
    let inbound = Inbound {
        frames,
        first: Some(first),
        expected: *header,
        shared: Arc::clone(&shared),
        budget: Arc::new(Semaphore::new(UNANSWERED_KIB_MAX as usize)),
        fence: Arc::clone(&server.fence),
        context: Arc::clone(&server.context),
        line: server.context.health.counters.peers.with(header.from),
    };
    // The core reads the requests in a task of its own, which would wait for a silent peer for ever. This token ends that task
    // when this function returns.
    let stop = CancellationToken::new();
    let _stop_on_return = stop.clone().drop_guard();
    let requests = inbound.into_requests().take_until(stop.cancelled_owned());
    let responses = pin!(raft.stream_append(requests));
    let answering = respond(server, header, responses, &shared, write);
    tokio::select! {
        biased;
        ended = answering => ended,
        () = admission.close.cancelled() => {
            Err((header.seq, Refusal::new("superseded", "a newer stream of this peer replaced this one")))
        }
    }
}

/// Writes the responses of the core to the peer until there are no more.
async fn respond(
    server: &Peer,
    header: &Header,
    mut responses: std::pin::Pin<
        &mut impl Stream<Item = Result<AppendResult<Types>, impl std::fmt::Display>>,
    >,
    shared: &Mutex<Shared>,
    write: &mut WriteHalf<Io>,
) -> Result<(), (u64, Refusal)> {
    let options = &server.context.options;
    // The metrics of the core change with each entry, so waiting for them would wake this task twice as often.
    let mut check = pin!(sleep(Duration::ZERO));
    let mut out = BytesMut::new();
    let (mut last_seq, began) = (0, now());
    loop {
        let next = tokio::select! {
            biased;
            () = &mut check => {
                check.as_mut().reset(next_pulse(options.heartbeat).into());
                check_sender(server, header, began).map_err(|refusal| (last_seq, refusal))?;
                continue;
            }
            next = responses.next() => next,
        };
        // All responses that are already available are sent in a single write.
        let mut next = Some(next);
        while let Some(Some(result)) = next {
            let (seq, _memory) = shared
                .lock()
                .unanswered
                .pop_front()
                .expect("asked, so counted");
            last_seq = seq;
            let result = result.map_err(|fatal| (seq, failed(fatal)))?;
            let response = translate::append_response(&result);
            put_response(response, seq, server.context.health.signs(), &mut out);
            next = responses.next().now_or_never();
        }
        let sent = send(write, &mut out, times::lease(options)).await;
        sent.map_err(|error| (last_seq, Refusal::new("write", error)))?;
        if next.is_some() {
            return shared.lock().refused.take().map_or(Ok(()), Err);
        }
        server.reported.recovered(header.from, "stream");
    }
}

/// Fails if the stream that `began` with `header` must end because of its sender.
fn check_sender(server: &Peer, header: &Header, began: Instant) -> Result<(), Refusal> {
    let (context, seen) = (&server.context, server.metrics()?);
    check_member(&seen, header)?;
    check_not_resigned(context, header)?;
    // The appends of a dead leader also arrive from those buffers, but its health reports end. A leader that is alive opens another
    // stream, which the same silence does not end.
    let is_voter = seen.membership_config.voter_ids().any(|id| id == seen.id);
    let facts = context.health.condition.lock();
    if is_voter && facts.has_fallen_silent(header.from, began, &context.options) {
        return Err(Refusal::new(
            "silent",
            "this leader sends no health reports",
        ));
    }
    Ok(())
}

impl Inbound {
    fn into_requests(self) -> impl Stream<Item = AppendEntriesRequest<Types>> + Send + 'static {
        futures_util::stream::unfold(self, |mut inbound| async {
            let request = inbound.next().await?;
            Some((request, inbound))
        })
    }

    /// Returns the next append for the core, or `None` if the peer has closed the stream or its request is refused.
    async fn next(&mut self) -> Option<AppendEntriesRequest<Types>> {
        let frame = match self.first.take() {
            Some(first) => first,
            None => match self.frames.next().await? {
                Ok(frame) => frame.freeze(),
                Err(error) if is_end(&error) => return None,
                Err(error) => {
                    let reason = format!("cannot read a frame: {error}");
                    return self.refuse(Refusal::new("malformed", reason));
                }
            },
        };
        self.line.received(frame.len());
        let kib = u32::try_from(frame.len() >> 10).expect("frames are bounded to 8 MiB") + 1;
        let budget = Arc::clone(&self.budget);
        let memory = budget.acquire_many_owned(kib).await.ok()?;
        match self.decode(frame) {
            Ok(request) => {
                let seq = self.expected.seq;
                self.shared.lock().unanswered.push_back((seq, memory));
                self.expected.seq += 1;
                Some(request)
            }
            Err(refusal) => self.refuse(refusal),
        }
    }

    fn refuse(&mut self, refusal: Refusal) -> Option<AppendEntriesRequest<Types>> {
        self.shared.lock().refused = Some((self.expected.seq, refusal));
        None
    }

    /// Returns the vote of the leader that this node knows if its term is later than that of `said`, and otherwise `said`. Only a
    /// deliberate bug for tests uses this ([`Mutant::StaleTerm`]).
    fn newest(&self, said: Vote) -> Vote {
        let raft = self.context.raft().ok();
        let known = raft.map(|raft| convert::vote(&raft.server_metrics().borrow_watched().vote));
        known
            .filter(|known| known.committed && known.term > said.term)
            .unwrap_or(said)
    }

    fn decode(&self, frame: Bytes) -> Result<AppendEntriesRequest<Types>, Refusal> {
        let mut cursor = Cursor::new(frame);
        let header = Header::decode(&mut cursor)?;
        if header.call != Call::Append {
            let reason = format!("unexpected {:?} on an append stream", header.call);
            return Err(Refusal::new("malformed", reason));
        }
        let sender = |header: &Header| (header.from, header.from_uuid, header.boot);
        if sender(&header) != sender(&self.expected) {
            return Err(Refusal::new("sender", "the sender of a stream changed"));
        }
        if header.seq != self.expected.seq {
            let reason = format!(
                "received frame {} instead of frame {}",
                header.seq, self.expected.seq
            );
            return Err(Refusal::new("sequence", reason));
        }
        // Each frame is checked against the current identity, because the cluster id can still change while the log is empty.
        self.fence.check(&self.context.dir.identity(), &header)?;
        // A newer process of the sender may have contacted this node since the stream was opened.
        let heard = &self.context.health.heard;
        let newest = heard.check(header.from, header.from_uuid, header.boot);
        newest.map_err(|reason| Refusal::new("start", reason))?;
        check_release(&self.context, &header)?;
        let append = Append::decode(&header, cursor)?;
        check_room(&self.context.health.space, &append)?;
        check_no_transfer(&self.context, header.vote, !append.entries.is_empty())?;
        let vote = match mutants::on(Mutant::StaleTerm) {
            true => self.newest(header.vote),
            false => header.vote,
        };
        translate::raft_append(vote, append).map_err(|reason| Refusal::new("malformed", reason))
    }
}

pub fn put_response(response: PeerResponse, seq: u64, signs: ResponseMeta, out: &mut BytesMut) {
    let mut message = Segments::default();
    response.encode(seq, signs, &mut message);
    let len = u32::try_from(message.len()).expect("answers are small");
    out.extend_from_slice(&len.to_le_bytes());
    out.extend_from_slice(&message.into_bytes());
}

/// Writes `out` to the peer and then empties `out`. Fails if this takes longer than `limit`.
pub async fn send(
    write: &mut WriteHalf<Io>,
    out: &mut BytesMut,
    limit: Duration,
) -> Result<(), String> {
    let writing = async {
        write.write_all(out).await?;
        write.flush().await
    };
    match timeout(limit, writing).await {
        Ok(Ok(())) => {
            out.clear();
            Ok(())
        }
        Ok(Err(error)) => Err(format!("cannot send answers: {error}")),
        Err(_) => Err("the peer does not read the answers".to_owned()),
    }
}
