//! Connections in HTTP/2, which gRPC needs.

use std::future::{poll_fn, ready};
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::{Duration, Instant};

use axum::response::Response;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either};
use http_body_util::BodyExt;
use hyper::Request;
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use quorate_net::tls::MaybeTls;
use quorate_net::tls::node::Certified;
use tokio::sync::{Semaphore, watch};

use crate::core::Budget;
use crate::listener::batched::Batched;
use crate::listener::limit::ConnectionLimit;
use crate::listener::notice::Notice;
use crate::listener::reserve::is_probe;
use crate::listener::stream::{PRESSED, TICK};
use crate::listener::{ConnectionLimits, Phase};

/// Maximum number of open calls on one connection. The service refuses further ones.
pub(crate) const CALLS_MAX: usize = 16_384;
/// The limit that the protocol announces. It is above [`CALLS_MAX`], because a client that reaches it waits without an error.
const STREAMS_MAX: u32 = 20_000;
/// Maximum number of requests of one connection at which the node works at the same time.
const TURNS: usize = 256;
/// Number of unread bytes of one call after which its client must wait.
const STREAM_WINDOW: u32 = 128 << 10;
/// The same for all calls of a connection. The library counts each unread frame as 256 bytes, and cuts the connection if they reach half of
/// this window. There is room for a [`STREAM_WINDOW`] of the shortest messages, so a burst of them makes the client wait instead.
const CONNECTION_WINDOW: u32 = 10 << 20;
/// Number of unsent bytes after which a call makes no further message.
const SEND_BUFFER: usize = 16 << 10;
/// Size of [`Connection::buffer`], in bytes.
const BUFFER: usize = 256 << 10;
/// Number of bytes that a client may leave unread for longer than the idle time. They take memory that other requests need.
const OVERDUE_MAX: usize = 64 << 10;
/// A client gets one more second for each this many bytes of a message.
const RATE_MIN: usize = 64 << 10;
/// Interval of the pings that find a client that has gone.
const PING: Duration = Duration::from_secs(30);

/// Tells for how long a connection has been without a kind of calls.
#[derive(Debug)]
pub(crate) struct Usage {
    calls: Arc<()>,
    last: Mutex<Instant>,
}

/// Counts a call in a [`Usage`] until this value is dropped.
#[derive(Debug)]
pub(crate) struct InUse(#[expect(dead_code, reason = "held for its drop")] Arc<()>);

impl Usage {
    fn new() -> Usage {
        Usage {
            calls: Arc::default(),
            last: Mutex::new(Instant::now()),
        }
    }

    pub(crate) fn begin(&self) -> InUse {
        *self.last.lock() = Instant::now();
        InUse(Arc::clone(&self.calls))
    }

    /// The result is as exact as the interval between the calls of this function.
    fn idle(&self) -> Duration {
        let mut last = self.last.lock();
        if Arc::strong_count(&self.calls) > 1 {
            *last = Instant::now();
        }
        last.elapsed()
    }
}

/// The state of a connection. Each of its requests carries a reference.
#[derive(Debug)]
pub(crate) struct Connection {
    /// All calls.
    open: Usage,
    /// The calls in which a permitted sender has asked for something. Only they keep the connection if the listener is nearly full.
    pub(crate) work: Usage,
    /// Makes a burst of requests wait, which would otherwise be refused as overload.
    pub(crate) turns: Semaphore,
    /// Memory that the calls of this connection have even if other connections have taken all that they share.
    pub(crate) buffer: Arc<Budget>,
    /// The pieces of responses, each with the time by which it should be sent.
    unsent: Mutex<Vec<(Weak<Bytes>, Instant)>>,
}

/// A piece of a response. The library drops it once it is sent.
struct Unsent {
    piece: Arc<Bytes>,
    /// A call ends when the library has taken its last piece, but a large one needs the connection for longer.
    _in_use: Option<[InUse; 2]>,
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.piece
    }
}

impl Default for Connection {
    fn default() -> Connection {
        Connection {
            open: Usage::new(),
            work: Usage::new(),
            turns: Semaphore::new(TURNS),
            buffer: Budget::new(BUFFER),
            unsent: Mutex::default(),
        }
    }
}

impl Connection {
    fn track(&self, piece: Bytes, idle: Duration) -> Bytes {
        let due = Instant::now() + idle + Duration::from_secs((piece.len() / RATE_MIN) as u64);
        let piece = Arc::new(piece);
        self.unsent.lock().push((Arc::downgrade(&piece), due));
        let _in_use = (piece.len() > OVERDUE_MAX).then(|| [self.open.begin(), self.work.begin()]);
        Bytes::from_owner(Unsent { piece, _in_use })
    }

    fn overdue_bytes(&self) -> usize {
        let (mut unsent, now) = (self.unsent.lock(), Instant::now());
        unsent.retain(|(piece, _)| piece.strong_count() > 0);
        unsent.shrink_to_fit();
        let overdue = unsent.iter().filter(|(_, due)| *due < now);
        overdue
            .filter_map(|(piece, _)| Some(piece.upgrade()?.len()))
            .sum()
    }

    /// Returns whether the client makes too little use of the connection to keep it. Must be called at each tick.
    fn is_neglected(&self, idle: Duration, is_pressed: bool) -> bool {
        let (without_calls, without_work) = (self.open.idle(), self.work.idle());
        self.overdue_bytes() > OVERDUE_MAX
            || without_calls > idle
            || (is_pressed && without_work > PRESSED)
    }
}

/// Returns true if the client of `stream` speaks HTTP/2. Waits for its first bytes, unless the connection is encrypted.
pub async fn is_spoken(stream: &MaybeTls) -> bool {
    let mut first = [0; 2];
    match stream {
        MaybeTls::Left(plain) => plain.peek(&mut first).await.is_ok() && first == *b"PR",
        MaybeTls::Right(tls) => tls.get_ref().1.alpn_protocol() == Some(b"h2"),
    }
}

/// Returns when a new connection has had its time to send a first byte.
pub async fn first_byte_overdue(idle: Duration, door: &ConnectionLimit) {
    let began = Instant::now();
    while began.elapsed() < idle && !(door.is_pressed() && began.elapsed() >= PRESSED) {
        tokio::time::sleep(TICK).await;
    }
}

/// Answers the requests of a connection until its client neglects it, or this node stops. A [visitor](super::reserve) gets answers only to
/// probes, and is soon asked to leave.
pub(super) async fn connection(
    (stream, certified): (MaybeTls, Option<Certified>),
    notice: &Notice,
    answer: Box<dyn Fn(Request<Incoming>) -> BoxFuture<'static, Response> + Send>,
    (limits, door): (ConnectionLimits, &ConnectionLimit),
    mut phase: watch::Receiver<Phase>,
) {
    let (connection, is_visitor) = (Arc::new(Connection::default()), notice.is_for_visitor());
    let shared = Arc::clone(&connection);
    let owner = certified.as_ref().map(|certified| certified.owner.clone());
    let service = service_fn(move |mut request: Request<Incoming>| {
        if is_visitor && !is_probe(request.method().as_str(), request.uri().path()) {
            // This error says that the call has had no effect, so a client of gRPC repeats even a write, at its next endpoint.
            return Either::Left(ready(Err(h2::Error::from(h2::Reason::REFUSED_STREAM))));
        }
        if let Some(owner) = &owner {
            request.extensions_mut().insert(owner.clone());
        }
        request.extensions_mut().insert(Arc::clone(&shared));
        let (connection, in_use) = (Arc::clone(&shared), shared.open.begin());
        let track = move |frame: Frame<Bytes>| {
            let _until_the_end = &in_use;
            frame.map_data(|piece| connection.track(piece, limits.idle))
        };
        let answering = answer(request);
        Either::Right(answering.map(|response| Ok(response.map(|body| body.map_frame(track)))))
    });
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING)
        .max_concurrent_streams(STREAMS_MAX)
        // During a pause of the node, a client cancels each call whose deadline passes.
        .max_pending_accept_reset_streams(STREAMS_MAX as usize)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_send_buf_size(SEND_BUFFER)
        .max_header_list_size(u32::try_from(limits.head_len_max).unwrap_or(u32::MAX));
    let stream = Batched::new(stream);
    let mut serving =
        std::pin::pin!(builder.serve_connection(TokioIo::new(stream.clone()), service));
    let (mut is_told, mut was_due) = (false, false);
    loop {
        let ended =
            poll_fn(
                |context| match (serving.as_mut().poll(context), stream.poll_send(context)) {
                    (Poll::Ready(_), _) | (_, Poll::Ready(Err(_))) => Poll::Ready(()),
                    (Poll::Pending, _) => Poll::Pending,
                },
            );
        let is_closing = tokio::select! {
            () = ended => return,
            () = tokio::time::sleep(TICK) => false,
            _ = phase.wait_for(|phase| *phase >= Phase::Closing), if !is_told => true,
            () = notice.given(), if !is_told => true,
        };
        let is_due = connection.is_neglected(limits.idle, door.is_pressed())
            || *phase.borrow() == Phase::Closed
            || certified.as_ref().is_some_and(Certified::has_ended);
        // Calls can last for ever, so they get only one more tick. Their clients then connect again.
        if is_due && was_due {
            return;
        }
        was_due = is_due;
        if (is_due || is_closing || is_visitor) && !is_told {
            is_told = true;
            serving.as_mut().graceful_shutdown();
        }
    }
}
