//! Connections in HTTP/2, which gRPC needs.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::response::Response;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};

use crate::tls::MaybeTls;
use crate::tls::node::Certified;

/// Maximum number of requests in progress on one connection.
const STREAMS_MAX: u32 = 256;
/// Interval of the pings that find a client that has gone.
const PING: Duration = Duration::from_secs(30);

/// Returns true if the client of `stream` speaks HTTP/2. Waits for its first bytes, unless the connection is encrypted.
pub async fn is_spoken(stream: &MaybeTls) -> bool {
    let mut first = [0; 2];
    match stream {
        MaybeTls::Left(plain) => plain.peek(&mut first).await.is_ok() && first == *b"PR",
        MaybeTls::Right(tls) => tls.get_ref().1.alpn_protocol() == Some(b"h2"),
    }
}

/// Answers the requests of a connection until it has been without any for `idle`, or until `closed` ends. Heads have at most `head_len_max`
/// bytes. `tick` is the interval of these checks.
pub async fn connection(
    (stream, certified): (MaybeTls, Option<Certified>),
    answer: Box<dyn Fn(Request<Incoming>) -> BoxFuture<'static, Response> + Send>,
    (idle, head_len_max, tick): (Duration, usize, Duration),
    closed: &(dyn Fn() -> bool + Sync),
) {
    // Each request has a reference until its answer has ended.
    let busy = Arc::new(());
    let (shared, owner) = (
        Arc::downgrade(&busy),
        certified.as_ref().map(|certified| certified.owner.clone()),
    );
    let last = Arc::new(parking_lot::Mutex::new(Instant::now()));
    let began = last.clone();
    let service = service_fn(move |mut request: Request<Incoming>| {
        if let Some(owner) = &owner {
            request.extensions_mut().insert(owner.clone());
        }
        *began.lock() = Instant::now();
        let held = shared.upgrade();
        let hold = move |frame| (&held, frame).1;
        answer(request)
            .map(|response| Ok::<_, Infallible>(response.map(|body| body.map_frame(hold))))
    });
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(u32::try_from(head_len_max).unwrap_or(u32::MAX));
    let mut serving = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    let mut is_ending = false;
    while tokio::time::timeout(tick, serving.as_mut()).await.is_err() && !is_ending {
        if Arc::strong_count(&busy) > 1 {
            *last.lock() = Instant::now();
        }
        // Calls can last for ever, so they get only one more tick. Their clients then connect again.
        is_ending = closed()
            || last.lock().elapsed() > idle
            || certified.as_ref().is_some_and(Certified::has_ended);
        if is_ending {
            serving.as_mut().graceful_shutdown();
        }
    }
}
