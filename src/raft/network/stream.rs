//! Append stream to one peer. Requests are sent without waiting for the responses to earlier ones.
//!
//! Openraft replicates in sessions. A session is a stream of requests, and openraft expects the responses in the order of the
//! requests. The connection stays open from one session to the next. Within a session, requests are written and responses are read
//! independently.
//!
//! The amount of data in flight is limited ([`Window`]). While requests are in flight, the connection must make progress. If the
//! peer has neither accepted a byte nor sent a response for a lease, the connection is closed, and openraft is
//! told that the peer is unreachable. Permanent replicas have more time, and so has a peer after a timeout.
//! Meanwhile, the oldest request is [hedged](super::dead_connections).
//!
//! Openraft polls the stream of responses. Writing the requests is part of that stream, not a task of its own. When openraft drops
//! a session, its source of requests is therefore dropped immediately. This is necessary because openraft feeds the requests of
//! all sessions from one shared state. If an old source still existed, it would take requests away from the next session.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Buf, BytesMut};
use futures_util::{Stream, StreamExt};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use quorate_storage::{Vote, now};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadHalf};
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};

use crate::core::Types;
use crate::health::PeerHealth;
use crate::network::commit_notices::Requests;
use crate::network::connect::{Connect, Lane};
use crate::network::dead_connections::dead_connection;
use crate::network::link::{BoxFuture, Link, RpcError, unreachable};
use crate::network::pool::Pool;
use crate::network::unary::{CallError, Connection};
use crate::network::upgrade::{Outbound, StreamLink, upgraded};
use crate::network::window::{InFlight, Window};
use crate::wire::{ASKS_FOR_PROMISE, Call, STREAM_PATH, STREAM_PROTOCOL, Segments, translate};

type Item = Result<AppendResult<Types>, RpcError>;

/// One replication session of openraft.
pub struct Session<'s, C: Connect, S> {
    link: &'s mut Link<C>,
    pool: Arc<Pool<C>>,
    phase: Phase<S, C::Io>,
}

#[expect(
    clippy::large_enum_variant,
    reason = "there is one per session, and it is not moved"
)]
enum Phase<S, Io> {
    /// Openraft has not sent a request yet. Contains the source of its requests.
    New(S),
    Running(Running<Io>),
    Over,
}

struct Running<Io> {
    frames: FramedRead<ReadHalf<Io>, LengthDelimitedCodec>,
    /// Future that writes openraft's requests until there are no more, and then returns the writing half.
    writer: Option<BoxFuture<'static, Written<Io>>>,
    /// Result of `writer`, once it has ended.
    written: Option<Written<Io>>,
    window: Arc<Window>,
    /// See [`StreamLink::heard`].
    heard: Instant,
}

type Written<Io> = Result<Outbound<Io>, CallError>;

/// Next event in a session.
enum Event<Io> {
    Response(Option<Result<BytesMut, std::io::Error>>),
    Written(Written<Io>),
    Failed(CallError),
}

impl<'s, C, S> Session<'s, C, S>
where
    C: Connect,
    S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
{
    pub fn new(link: &'s mut Link<C>, input: S) -> Self {
        Session {
            pool: link.pool(Lane::Stream),
            link,
            phase: Phase::New(input),
        }
    }

    /// Returns the responses in the order of the requests. The stream ends after the first error, or after the first append that
    /// the peer does not accept.
    pub fn into_responses(self) -> impl Stream<Item = Item> + Send + 's {
        futures_util::stream::unfold(self, |mut session| async {
            let item = session.next().await?;
            Some((item, session))
        })
    }

    async fn next(&mut self) -> Option<Item> {
        let running = match std::mem::replace(&mut self.phase, Phase::Over) {
            // Openraft pauses after a failure by delaying the next request. A connection that is opened before the first request
            // would ignore that pause.
            Phase::New(mut input) => {
                let first = input.next().await?;
                if let Err(silent) = self.link.check_silence(&first.vote) {
                    return Some(Err(silent));
                }
                self.open(first, input).await
            }
            Phase::Running(running) => Ok(running),
            Phase::Over => return None,
        };
        let stepped = match running {
            Ok(running) => self.step(running).await,
            Err(error) => Err(error),
        };
        self.link.log_outcome(Lane::Stream, stepped.as_ref().err());
        match stepped {
            Ok(item) => item.map(Ok),
            // A peer that makes no progress counts as unreachable, even if it is still connected.
            Err(error @ CallError::Timeout(_)) => Some(Err(unreachable(error))),
            Err(error) => Some(Err(self.link.rpc_error(Call::Append, error))),
        }
    }

    /// Connects unless a connection is already open, and prepares to write `first` and then all requests from `input`.
    async fn open(
        &mut self,
        first: AppendEntriesRequest<Types>,
        input: S,
    ) -> Result<Running<C::Io>, CallError> {
        let link = &mut *self.link;
        self.pool = link.pool(Lane::Stream);
        let kept = match link.kept.take() {
            Some(kept) => kept,
            None => StreamLink::open(link, &self.pool).await?,
        };
        let health = self.link.shared.health.clone();
        let window = Arc::new(Window::new(self.link.target, health));
        let writer = write(kept.out, first, Requests::new(input), Arc::clone(&window));
        Ok(Running {
            frames: kept.frames,
            writer: Some(Box::pin(writer)),
            written: None,
            window,
            heard: kept.heard,
        })
    }

    /// Waits for the next response. Returns `None` when the session is over and all its requests are answered.
    async fn step(
        &mut self,
        mut running: Running<C::Io>,
    ) -> Result<Option<AppendResult<Types>>, CallError> {
        let (idle_max, heard) = (self.link.limit(&self.pool), running.heard);
        let (pool, window) = (&*self.pool, Arc::clone(&running.window));
        let health = &self.link.shared.health;
        let mut failure = pin!(async {
            // Nearly all responses come sooner, and so cost only this one timer.
            window.silent(pool.hedge_after().min(idle_max)).await;
            Box::pin(judge_silence(pool, &window, health, heard, idle_max)).await
        });
        loop {
            if running.window.is_empty()
                && let Some(written) = running.written.take()
            {
                self.link.kept = Some(StreamLink {
                    frames: running.frames,
                    out: written?,
                    heard,
                });
                return Ok(None);
            }
            match running.event(&mut failure).await {
                Event::Failed(error) => return Err(error),
                Event::Written(written) => {
                    // A peer that refuses a request closes the connection while this node is still writing. The peer's response can
                    // still be read, and explains more than the failed write.
                    running.writer = None;
                    running.written = Some(written);
                }
                Event::Response(frame) => {
                    let result = running.window.answered(frame)?;
                    running.heard = now();
                    if result.is_ok() {
                        self.phase = Phase::Running(running);
                    }
                    return Ok(Some(result));
                }
            }
        }
    }
}

/// Waits until the silent stream with this `window` is dead or stuck, and returns the error. It was last `heard` at that time.
async fn judge_silence<C: Connect>(
    pool: &Pool<C>,
    window: &Window,
    health: &PeerHealth,
    heard: Instant,
    idle_max: Duration,
) -> CallError {
    let oldest = window.oldest();
    let is_hedged = oldest.is_some();
    // The response is ignored. The next session sends the entries again.
    let repeat = |mut connection: Connection| async move {
        // A leader that lets the others elect must not renew its lease.
        let (header, append) = oldest.filter(|_| !health.silence.is_on())?;
        let mut message = Segments::default();
        append.encode(&header, &mut message);
        let calling = connection.call(pool.addr(), Call::Append, message.into_bytes());
        calling.await.ok()
    };
    tokio::select! {
        biased;
        () = window.stuck(idle_max) => {
            pool.note_timeout(idle_max);
            CallError::Timeout(idle_max)
        }
        dead = pool.dead.wait_for(heard) => dead,
        _ = pool.hedge(repeat), if is_hedged => dead_connection(),
    }
}

impl<Io: AsyncRead + Send> Running<Io> {
    async fn event(&mut self, failure: impl Future<Output = CallError>) -> Event<Io> {
        let writer = async {
            match &mut self.writer {
                Some(writer) => writer.await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            frame = self.frames.next() => Event::Response(frame),
            written = writer => Event::Written(written),
            error = failure => Event::Failed(error),
        }
    }
}

impl<Io: AsyncRead + AsyncWrite + Unpin + Send + 'static> StreamLink<Io> {
    /// Connects to the peer and upgrades the connection.
    async fn open<C: Connect<Io = Io>>(
        link: &Link<C>,
        pool: &Arc<Pool<C>>,
    ) -> Result<StreamLink<Io>, CallError> {
        let header = link
            .shared
            .header(Call::Append, link.target, Vote::default());
        let mut header = header.map_err(CallError::Connect)?;
        header.seq = ASKS_FOR_PROMISE;
        let to = (STREAM_PATH, STREAM_PROTOCOL);
        let (frames, write) = upgraded(pool, to, link.limit(pool)).await?;
        Ok(StreamLink {
            frames,
            out: Outbound { write, header },
            heard: now(),
        })
    }
}

/// Writes `first` and then all requests from `input`. Waits whenever the window is full.
async fn write<S, Io>(
    mut out: Outbound<Io>,
    first: AppendEntriesRequest<Types>,
    mut input: Requests<S>,
    window: Arc<Window>,
) -> Written<Io>
where
    S: Stream<Item = AppendEntriesRequest<Types>> + Unpin,
    Io: AsyncWrite,
{
    let mut next = Some(first);
    while let Some(request) = next {
        let (vote, append) = translate::append(request);
        out.header.vote = vote;
        for frame in append.into_frames().map_err(CallError::Refused)? {
            let in_flight = InFlight {
                seq: out.header.seq,
                vote,
                prev: frame.prev,
                last: frame.last(),
                len: frame.frame_len(),
                sent: now(),
            };
            window.enter(in_flight).await;
            let mut message = Segments::default();
            let len = u32::try_from(in_flight.len).expect("frames are bounded to 8 MiB");
            message.put_u32(len);
            frame.encode(&out.header, &mut message);
            window.keep((out.header, frame));
            assert_eq!(
                message.len(),
                in_flight.len + 4,
                "the frame has the length in its header"
            );
            while message.has_remaining() {
                match out.write.write_buf(&mut message).await? {
                    0 => return Err(CallError::Lost("the peer closed the connection".into())),
                    _ => window.moved(),
                }
            }
            // An encrypted connection keeps the end of a frame until it is flushed.
            out.write.flush().await?;
            out.header.seq += 1;
        }
        next = input.next().await;
    }
    Ok(out)
}
