//! Connections to a peer that are upgraded from HTTP to a stream of frames.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONNECTION, HOST, UPGRADE};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadHalf, WriteHalf};
use tokio::time::timeout;
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};

use crate::network::connect::Connect;
use crate::network::pool::{Pool, Taken};
use crate::network::snapshot::Halves;
use crate::network::unary::{CallError, Connection, read_body, refusal};
use crate::wire;
use crate::wire::{Header, RESPONSE_LEN_MAX};

/// Append stream that is open between two sessions. No requests are in flight.
pub struct StreamLink<Io> {
    pub(super) frames: FramedRead<ReadHalf<Io>, LengthDelimitedCodec>,
    pub(super) out: Outbound<Io>,
    /// When the stream was opened, or has last brought a response.
    pub(super) heard: Instant,
}

/// Writing half of an append stream.
pub(super) struct Outbound<Io> {
    pub(super) write: WriteHalf<Io>,
    /// Header of the next frame. The vote in it is set before each request.
    pub(super) header: Header,
}

/// Takes a connection from `pool`, and upgrades it at `path` to `protocol`. Each of these steps has the time limit `step_max`.
pub async fn upgraded<C: Connect>(
    pool: &Arc<Pool<C>>,
    (path, protocol): (&str, &'static str),
    step_max: Duration,
) -> Result<Halves<C::Io>, CallError> {
    let Taken { connection, is_new } = pool.take(step_max).await?;
    let exchange = |connection| upgrade::<C::Io>(connection, pool.addr(), path, protocol);
    let upgrading = pool.run(connection, !is_new, exchange);
    timeout(step_max, upgrading).await.unwrap_or_else(|_| {
        pool.note_timeout(step_max);
        let why = CallError::Timeout(step_max);
        Err(CallError::Connect(format!("{}: {why}", pool.addr())))
    })
}

async fn upgrade<Io: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    mut connection: Connection,
    addr: &str,
    path: &str,
    protocol: &'static str,
) -> Result<Halves<Io>, CallError> {
    let failed = |error: &dyn std::fmt::Display| CallError::Connect(format!("{addr}: {error}"));
    let request = Request::get(path)
        .header(HOST, addr)
        .header(CONNECTION, "upgrade")
        .header(UPGRADE, protocol)
        .body(Full::new(Bytes::new()))
        .map_err(|e| failed(&e))?;
    connection.sender.ready().await.map_err(|e| failed(&e))?;
    let response = connection
        .sender
        .send_request(request)
        .await
        .map_err(|e| failed(&e))?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        let status = response.status();
        return Err(refusal(
            status,
            &read_body(response, RESPONSE_LEN_MAX).await?,
        ));
    }
    let upgraded = hyper::upgrade::on(response).await.map_err(|e| failed(&e))?;
    let parts = upgraded.downcast::<TokioIo<Io>>();
    let parts = parts.expect("the upgraded connection has the type that connect() returned");
    let (read, write) = tokio::io::split(parts.io.into_inner());
    let mut frames = FramedRead::new(read, wire::codec());
    frames.read_buffer_mut().extend_from_slice(&parts.read_buf);
    Ok((frames, write))
}
