//! Makes unary calls, which get exactly one response each, over keep-alive HTTP/1.1 connections.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::client::conn::http1::SendRequest;
use hyper::header::HOST;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use quorate_net::tls::connector::CertificateFault;
use quorate_storage::now;
use tokio_util::task::AbortOnDropHandle;

use crate::network::connect::{Connect, Lane};
use crate::wire::{Call, WireError};

/// Reason why a call has no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// No connection could be made, so nothing was sent.
    #[error("cannot connect to {0}")]
    Connect(String),
    /// The same, because one side does not accept the certificate of the other.
    #[error("cannot connect to {0}")]
    Certificate(String),
    /// The connection broke. It is unknown whether the peer has executed the call.
    #[error("connection lost: {0}")]
    Lost(String),
    /// The call was sent, but it was not answered in time.
    #[error("no answer within {} ms", .0.as_millis())]
    Timeout(Duration),
    /// The peer refused the call for this reason.
    #[error("refused: {0}")]
    Refused(String),
    /// The peer has no handler for this call.
    #[error("the peer does not support this call")]
    Unsupported,
}

impl From<WireError> for CallError {
    fn from(error: WireError) -> CallError {
        CallError::Lost(error.to_string())
    }
}

impl From<io::Error> for CallError {
    fn from(error: io::Error) -> CallError {
        CallError::Lost(error.to_string())
    }
}

/// An HTTP/1.1 connection.
#[derive(Debug)]
pub struct Connection {
    pub sender: SendRequest<Full<Bytes>>,
    /// When the connection was made, or has last brought a response.
    pub heard: Instant,
    /// Task that reads from the connection and writes to it.
    _driver: AbortOnDropHandle<()>,
}

impl Connection {
    /// Connects to `addr` and starts the task that drives the connection.
    pub async fn open<C: Connect>(
        connect: &C,
        addr: &str,
        lane: Lane,
    ) -> Result<Connection, CallError> {
        let failed = |error: &dyn std::fmt::Display| CallError::Connect(format!("{addr}: {error}"));
        let io = connect.connect(addr, lane).await;
        let io = io.map_err(|error| match CertificateFault::of(&error) {
            Some(_) => CallError::Certificate(format!("{addr}: {error}")),
            None => failed(&error),
        })?;
        let handshake = http1::handshake(TokioIo::new(io)).await;
        let (sender, driver) = handshake.map_err(|e| failed(&e))?;
        // The error is ignored here, because the request that waits for a response fails as well.
        let driver = tokio::spawn(async move {
            let _ = driver.with_upgrades().await;
        });
        Ok(Connection {
            sender,
            heard: now(),
            _driver: AbortOnDropHandle::new(driver),
        })
    }

    /// Returns false if the connection is known to have ended.
    pub fn is_open(&self) -> bool {
        !self.sender.is_closed()
    }

    /// Sends a request of kind `call` with `body` to the peer at `addr`, and returns the response.
    pub async fn call(&mut self, addr: &str, call: Call, body: Bytes) -> Result<Bytes, CallError> {
        let request = Request::post(call.path())
            .header(HOST, addr)
            .body(Full::new(body))
            .map_err(|error| CallError::Connect(format!("{addr}: {error}")))?;
        let lost = |error: hyper::Error| CallError::Lost(error.to_string());
        self.sender.ready().await.map_err(lost)?;
        let response = self.sender.send_request(request).await.map_err(lost)?;
        let status = response.status();
        let body = read_body(response, call.response_len_max()).await?;
        self.heard = now();
        match status {
            StatusCode::OK => Ok(body),
            status => Err(refusal(status, &body)),
        }
    }
}

/// Returns the body of `response`. Fails if it is longer than `len_max`.
pub async fn read_body(
    response: Response<hyper::body::Incoming>,
    len_max: usize,
) -> Result<Bytes, CallError> {
    let body = Limited::new(response.into_body(), len_max);
    match body.collect().await {
        Ok(body) => Ok(body.to_bytes()),
        Err(error) => Err(CallError::Lost(error.to_string())),
    }
}

/// Returns the error for a response whose status is not the expected one.
pub fn refusal(status: StatusCode, body: &[u8]) -> CallError {
    // A peer never refuses a call with this status. The status means that the peer has no handler for the path of the call.
    if status == StatusCode::NOT_FOUND {
        return CallError::Unsupported;
    }
    let reason = String::from_utf8_lossy(&body[..body.len().min(512)]);
    match reason.trim() {
        "" => CallError::Refused(format!("status {status}")),
        reason => CallError::Refused(reason.to_owned()),
    }
}

/// Function that sends a unary call to the peer listener at an address. Its arguments are the node, the kind of call and the body.
pub type UnaryCall =
    Arc<dyn Fn(Callee, Call, Bytes) -> BoxFuture<'static, Result<Bytes, CallError>> + Send + Sync>;

/// Node to which a call is sent: its id, and the address of its peer listener.
pub type Callee = (u64, String);
