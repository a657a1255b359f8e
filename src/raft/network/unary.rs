//! Makes unary calls, which get exactly one response each, over a single keep-alive HTTP/1.1 connection.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::client::conn::http1::SendRequest;
use hyper::header::HOST;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use quorate_net::tls::connector::CertificateFault;
use tokio::time::{Instant, timeout};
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
    /// The peer runs an older release that does not support this call.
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
            _driver: AbortOnDropHandle::new(driver),
        })
    }
}

/// Connection for unary calls. It is opened when it is needed, and kept for the next call.
#[derive(Debug, Default)]
pub struct Unary {
    kept: Option<Connection>,
}

impl Unary {
    /// Sends a request of kind `call` with `body` to `addr`, and returns the response. `limit` is the time limit for connecting and
    /// answering together. If the caller stops waiting, the connection is closed. Otherwise, a late response could be mistaken for
    /// the response to the next call.
    ///
    /// Connecting to a distant peer takes about as long as waiting for its response, and both together may exceed `limit`. The call
    /// then fails, but the new connection is kept for the next call. Otherwise, every call would spend its time on connecting,
    /// and none would ever be answered.
    pub async fn call<C: Connect>(
        &mut self,
        connect: &C,
        addr: &str,
        call: Call,
        body: Bytes,
        limit: Duration,
    ) -> Result<Bytes, CallError> {
        let deadline = Instant::now() + limit;
        if let Some(kept) = self.kept.take().filter(|kept| !kept.sender.is_closed()) {
            // A kept connection fails immediately if the peer has closed it in the meantime. The call is then repeated on a new
            // connection. This is safe, because the core gives the same response to a repeated call as to the first one.
            match self
                .exchange(kept, addr, call, body.clone(), deadline)
                .await
            {
                Err(CallError::Lost(_)) => {}
                Err(CallError::Timeout(_)) => return Err(CallError::Timeout(limit)),
                answered => return answered,
            }
        }
        let began = Instant::now();
        let opening = Connection::open(connect, addr, Lane::Unary);
        let opened = in_time(deadline - began, addr, opening).await?;
        if began.elapsed() > deadline - Instant::now() {
            self.kept = Some(opened);
            return Err(CallError::Connect(format!(
                "{addr}: no time left to send the request"
            )));
        }
        match self.exchange(opened, addr, call, body, deadline).await {
            Err(CallError::Timeout(_)) => Err(CallError::Timeout(limit)),
            answered => answered,
        }
    }

    async fn exchange(
        &mut self,
        mut connection: Connection,
        addr: &str,
        call: Call,
        body: Bytes,
        deadline: Instant,
    ) -> Result<Bytes, CallError> {
        let request = Request::post(call.path())
            .header(HOST, addr)
            .body(Full::new(body))
            .map_err(|error| CallError::Connect(format!("{addr}: {error}")))?;
        let exchange = async {
            let lost = |error: hyper::Error| CallError::Lost(error.to_string());
            connection.sender.ready().await.map_err(lost)?;
            let response = connection
                .sender
                .send_request(request)
                .await
                .map_err(lost)?;
            let status = response.status();
            let body = read_body(response, call.response_len_max()).await?;
            Ok::<_, CallError>((status, body))
        };
        let limit = deadline - Instant::now();
        let (status, body) = match timeout(limit, exchange).await {
            Ok(answered) => answered?,
            Err(_) => return Err(CallError::Timeout(limit)),
        };
        self.kept = Some(connection);
        match status {
            StatusCode::OK => Ok(body),
            status => Err(refusal(status, &body)),
        }
    }
}

/// Runs `step`, which is part of connecting to `addr`, for at most `limit`.
pub async fn in_time<T>(
    limit: Duration,
    addr: &str,
    step: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    match timeout(limit, step).await {
        Ok(done) => done,
        // The limit follows from the heartbeat interval.
        Err(_) => Err(CallError::Connect(format!(
            "{addr}: no answer within {} ms (nodes that are far apart need a longer heartbeat interval)",
            limit.as_millis()
        ))),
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
