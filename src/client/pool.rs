//! A small HTTP/1.1 client with persistent connections.
//!
//! A [`SendError`] tells whether the server may have received the request. If the server closed an idle connection
//! before any byte of the request was written, the client opens a new connection and reports no error.

use std::collections::HashMap;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::HeaderValue;
use hyper::{Request, Response, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use quorate_net::laboratory::{self, Laboratory};
use quorate_net::tls::connector::{CertificateFault, is_plain, refusal};
use quorate_net::tls::{Connector, MaybeTls};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{timeout, timeout_at};
use tokio_util::either::Either;

use super::plain_token::PlainToken;
use super::token::TokenSource;

/// Maximum time to establish a connection. An encrypted connection may take twice as long, because it needs two round trips.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Connections that were idle for longer than this are not used again, because the server closes idle connections. If
/// the server closes a connection while a request is being sent, the outcome of the request is unknown.
const IDLE_MAX: Duration = Duration::from_secs(20);
/// A late body is given up if nothing of it arrives for this time.
const BODY_SILENCE_MAX: Duration = Duration::from_secs(2);
/// Maximum number of idle connections kept per address.
const IDLE_CONNECTIONS_MAX: usize = 64;

/// The reason why a request got no response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SendError {
    /// No byte of the request was sent.
    #[error("{0}")]
    NotSent(String),
    /// The server may have executed the request.
    #[error("{0}")]
    NoAnswer(String),
}

/// A [`SendError`], with one more case that the client tells apart.
#[derive(Clone, Debug)]
pub(super) enum Lost {
    /// The server refuses the certificate of this client, and has not read the request.
    CertificateRefused(String),
    Other(SendError),
}

impl From<SendError> for Lost {
    fn from(error: SendError) -> Lost {
        Lost::Other(error)
    }
}

impl From<Lost> for SendError {
    fn from(lost: Lost) -> SendError {
        match lost {
            Lost::CertificateRefused(why) => SendError::NotSent(why),
            Lost::Other(error) => error,
        }
    }
}

/// The body of a response.
#[derive(Debug)]
pub enum Content {
    /// The complete body.
    Whole(Bytes),
    /// A body that is still being received.
    Stream(Incoming),
}

impl Content {
    /// Returns the complete body. A body that is still being received counts as empty.
    pub(super) fn whole(&self) -> Bytes {
        match self {
            Content::Whole(bytes) => bytes.clone(),
            Content::Stream(_) => Bytes::new(),
        }
    }
}

/// The limits on the time of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deadlines {
    pub(super) response: Instant,
    /// A body that keeps arriving may take until then.
    pub(super) arriving_body: Instant,
}

impl From<Instant> for Deadlines {
    fn from(deadline: Instant) -> Deadlines {
        Deadlines {
            response: deadline,
            arriving_body: deadline,
        }
    }
}

/// A pool of connections that stay open between requests.
#[derive(Debug, Default)]
pub struct Pool {
    // The lock is held only for a push or a pop, never across an await.
    idle: Mutex<HashMap<String, Vec<Idle>>>,
    /// Encrypts the connections to addresses that begin with [`ENCRYPTED`].
    connector: Option<Connector>,
    /// The token of all requests.
    token: Option<TokenSource>,
    /// Applies to every request with a token, also if the caller has set the header or chosen the address.
    plain_token: PlainToken,
    /// Set if the pool refuses addresses without encryption.
    needs_encryption: bool,
    /// Set if the connections go through the laboratory of `quorate dev`.
    laboratory: Option<Laboratory>,
    /// The time that a connection may take, if that is longer than [`CONNECT_TIMEOUT`] allows.
    connect_timeout: Duration,
    /// Creates the request that comes before a write on a new connection in a burst: see [`Pool::greeting_with`].
    greeting: Option<fn() -> Request<Full<Bytes>>>,
    /// Each request in progress has a clone.
    in_progress: Arc<()>,
    /// The last fault for which the pool has refused the certificate of a server.
    certificate_fault: Mutex<Option<CertificateFault>>,
}

#[derive(Debug)]
struct Idle {
    sender: SendRequest<Full<Bytes>>,
    since: Instant,
}

impl Pool {
    /// Creates a pool that encrypts connections with `connector`. Without one, it refuses addresses that require encryption.
    pub fn new(connector: Option<Connector>) -> Pool {
        Pool {
            plain_token: PlainToken::of(connector.is_some(), false),
            connector,
            ..Pool::default()
        }
    }

    /// Creates a pool for the requests that a node sends to other nodes. They can contain the tokens of clients, so the pool refuses
    /// addresses without encryption if `needs_encryption` is set. The connections go through `laboratory`, if it is set.
    #[doc(hidden)]
    pub fn between_nodes(
        connector: Option<Connector>,
        needs_encryption: bool,
        laboratory: Option<Laboratory>,
    ) -> Pool {
        Pool {
            // The settings of the node decide.
            plain_token: PlainToken::Anywhere,
            needs_encryption,
            laboratory,
            ..Pool::new(connector)
        }
    }

    /// Lets a connection take at least `limit`, for nodes whose settings expect a slow network.
    #[doc(hidden)]
    #[must_use]
    pub fn connecting_within(self, limit: Duration) -> Pool {
        Pool {
            connect_timeout: limit,
            ..self
        }
    }

    /// Lets each new connection of a burst begin with a harmless `request`, if it is opened for a write.
    ///
    /// The kernel of the server completes a connection before the server has accepted it. Under overload, a write could wait there until
    /// its deadline, and its outcome would be unknown. If the greeting waits instead, the write is certainly not sent.
    #[doc(hidden)]
    #[must_use]
    pub fn greeting_with(self, request: fn() -> Request<Full<Bytes>>) -> Pool {
        Pool {
            greeting: Some(request),
            ..self
        }
    }

    /// Returns a new pool with the same connector, which adds `token` to all requests.
    pub(super) fn with_token(&self, token: TokenSource) -> Pool {
        Pool {
            token: Some(token),
            plain_token: self.plain_token,
            ..Pool::new(self.connector.clone())
        }
    }

    /// Returns a new pool with the same connector and without a token, for a network that the user trusts.
    pub(super) fn trusting_the_network(&self) -> Pool {
        Pool {
            plain_token: PlainToken::of(self.connector.is_some(), true),
            ..Pool::new(self.connector.clone())
        }
    }

    pub(super) fn plain_token(&self) -> PlainToken {
        self.plain_token
    }

    pub(super) fn token(&self) -> Option<&TokenSource> {
        self.token.as_ref()
    }

    /// Sends `request` to the server at `address` (see [`super::authority`]), and reads the whole response. The URI of the request
    /// has only a path and a query.
    pub async fn send(
        &self,
        address: &str,
        request: Request<Full<Bytes>>,
        deadline: Instant,
    ) -> Result<Response<Bytes>, SendError> {
        let sent = self.deliver(address, request, deadline.into(), |_| false);
        let response = sent.await?;
        Ok(response.map(|body| body.whole()))
    }

    /// Sends a request as [`Pool::send`] does. If `streams` is set, a body that is very long or of unknown length is
    /// returned as a stream as soon as the response begins. Such a body may not fit into memory, and its end may arrive
    /// after `deadline`. Its connection is not reused.
    pub async fn begin(
        &self,
        address: &str,
        request: Request<Full<Bytes>>,
        deadline: Instant,
        streams: bool,
    ) -> Result<Response<Content>, SendError> {
        let is_long = |len: Option<u64>| len.is_none_or(|len| len > ANSWER_LEN_MAX as u64);
        let sent = self.deliver(address, request, deadline.into(), |response| {
            streams && is_long(response.body().size_hint().exact())
        });
        Ok(sent.await?)
    }

    /// Sends a request as [`Pool::begin`] does. The function `streams` decides whether the body is returned as a stream. The error is
    /// more precise.
    pub(super) async fn deliver(
        &self,
        address: &str,
        mut request: Request<Full<Bytes>>,
        deadlines: Deadlines,
        streams: impl Fn(&Response<Incoming>) -> bool,
    ) -> Result<Response<Content>, Lost> {
        let deadline = deadlines.response;
        let headers = request.headers_mut();
        headers.insert(header::HOST, host_header(address)?);
        if let Some(token) = &self.token {
            headers.insert(header::AUTHORIZATION, token.present());
        }
        if headers.contains_key(header::AUTHORIZATION) {
            let permitted = self.plain_token.check(address);
            permitted.map_err(SendError::NotSent)?;
        }
        let no_answer = |why: &str| SendError::NoAnswer(broken(address, why));
        let _counted = self.greeting.map(|_| Arc::clone(&self.in_progress));
        loop {
            let (mut sender, is_fresh) = match self.take(address) {
                Some(sender) => (sender, false),
                None => (self.connect(address, deadline).await?, true),
            };
            // Fewer requests keep their connections, and so spare a calm cluster the round trip. A handshake is a greeting too.
            if let (Some(greeting), true) = (self.greeting, is_fresh)
                && Arc::strong_count(&self.in_progress) > IDLE_CONNECTIONS_MAX
                && !request.method().is_safe()
                && !address.starts_with(ENCRYPTED)
                && let Some(refusal) =
                    Box::pin(greet(&mut sender, address, greeting(), deadline)).await?
            {
                return Ok(refusal.map(Content::Whole));
            }
            let began = Instant::now();
            let sending = timeout_at(deadline.into(), sender.try_send_request(request));
            let Ok(sent) = sending.await else {
                // A firewall may have forgotten the other connections too, and each would cost another request.
                if let Some(others) = self.idle.lock().get_mut(address) {
                    others.retain(|other| other.since > began);
                }
                return Err(silent(address).into());
            };
            let response = match sent {
                Ok(response) => response,
                Err(mut failed) => {
                    let back = failed.take_message();
                    if let Some(why) = refusal(failed.error()) {
                        return Err(self.refused(address, why));
                    }
                    let why = failed.error().to_string();
                    match back {
                        // The server closed an idle connection. A new connection shows whether the server is still running.
                        Some(back) if !is_fresh => {
                            request = back;
                            continue;
                        }
                        Some(_) => return Err(SendError::NotSent(broken(address, &why)).into()),
                        None => return Err(no_answer(&why).into()),
                    }
                }
            };
            if streams(&response) {
                return Ok(response.map(Content::Stream));
            }
            let (head, body) = response.into_parts();
            let body = collect(body, deadlines).await;
            let body = body.ok_or_else(|| silent(address))?;
            let body =
                body.map_err(|error| no_answer(&format!("the answer is incomplete: {error}")))?;
            self.put(address, sender);
            return Ok(Response::from_parts(head, Content::Whole(body)));
        }
    }

    /// Connects to `address` and starts a task that drives the connection. Encrypts the connection if the address requires it.
    async fn connect(
        &self,
        address: &str,
        deadline: Instant,
    ) -> Result<SendRequest<Full<Bytes>>, Lost> {
        let failed = |why: String| {
            Lost::from(SendError::NotSent(format!(
                "no node answers at {}: {why}",
                url(address)
            )))
        };
        if self.needs_encryption && !address.starts_with(ENCRYPTED) {
            let why =
                "connections between nodes must be encrypted, but its URL begins with http://";
            return Err(failed(why.to_owned()));
        }
        let round_trips = 1 + u32::from(address.starts_with(ENCRYPTED));
        let left = deadline
            .saturating_duration_since(Instant::now())
            .min(self.connect_timeout.max(CONNECT_TIMEOUT * round_trips));
        let opening = open(self.connector(), self.laboratory.as_ref(), address);
        let opened = timeout(left, opening).await;
        let stream = opened
            .map_err(|_| failed("the connection timed out".to_owned()))?
            .map_err(|error| match refusal(&error) {
                Some(why) => self.refused(address, why),
                None => {
                    if let Some(fault) = CertificateFault::of(&error) {
                        *self.certificate_fault.lock() = Some(fault);
                    }
                    failed(plain(&error))
                }
            })?;
        let (sender, connection) = handshake(TokioIo::new(Stream(stream)))
            .await
            .map_err(|error| failed(error.to_string()))?;
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!(%error, "a client connection ended");
            }
        });
        Ok(sender)
    }

    pub(super) fn connector(&self) -> Option<&Connector> {
        self.connector.as_ref()
    }

    pub(super) fn certificate_fault(&self) -> Option<CertificateFault> {
        *self.certificate_fault.lock()
    }

    /// Describes a server that refused the certificate of this client for the reason `why`. It has not read the request, because
    /// it checks the certificate first.
    fn refused(&self, address: &str, why: &str) -> Lost {
        let url = url(address);
        let expiry = self.connector().and_then(Connector::expired);
        let why = expiry.map_or(why.to_owned(), |expiry| format!("it expired on {expiry}"));
        let why = format!("{url} refuses the certificate of this client: {why}");
        Lost::CertificateRefused(why)
    }

    /// Forgets the idle connections to `address`, so that the next request gets a new one.
    pub(super) fn forget(&self, address: &str) {
        self.idle.lock().remove(address);
    }

    fn take(&self, address: &str) -> Option<SendRequest<Full<Bytes>>> {
        let mut idle = self.idle.lock();
        let connections = idle.get_mut(address)?;
        // The newest connection is used first, so the oldest ones expire.
        while let Some(connection) = connections.pop() {
            if connection.since.elapsed() < IDLE_MAX && connection.sender.is_ready() {
                return Some(connection.sender);
            }
        }
        None
    }

    fn put(&self, address: &str, sender: SendRequest<Full<Bytes>>) {
        if sender.is_closed() {
            return;
        }
        let mut idle = self.idle.lock();
        if !idle.contains_key(address) {
            idle.insert(address.to_owned(), Vec::new());
        }
        let connections = idle.get_mut(address).expect("inserted above");
        connections.retain(|old| !old.sender.is_closed());
        if connections.len() < IDLE_CONNECTIONS_MAX {
            connections.push(Idle {
                sender,
                since: Instant::now(),
            });
        }
    }
}

/// Sends `greeting` on a new connection, and waits until that can take the next request. If the server refuses the connection instead,
/// returns its response. Half of the time until `deadline` is left for the next request.
async fn greet(
    sender: &mut SendRequest<Full<Bytes>>,
    address: &str,
    mut greeting: Request<Full<Bytes>>,
    deadline: Instant,
) -> Result<Option<Response<Bytes>>, SendError> {
    greeting
        .headers_mut()
        .insert(header::HOST, host_header(address)?);
    let exchange = async {
        let (head, body) = sender.send_request(greeting).await.ok()?.into_parts();
        let body = Limited::new(body, ANSWER_LEN_MAX).collect().await.ok()?;
        if head.status == StatusCode::TOO_MANY_REQUESTS {
            return Some(Some(Response::from_parts(head, body.to_bytes())));
        }
        sender.ready().await.ok().map(|()| None)
    };
    let limit = deadline.saturating_duration_since(Instant::now()) / 2;
    let greeted = timeout(limit, exchange).await.ok().flatten();
    greeted.ok_or_else(|| {
        SendError::NotSent(format!(
            "the node at {} accepts no connection in time",
            url(address)
        ))
    })
}

/// Reads a whole body. Returns `None` if its time has passed.
async fn collect(body: Incoming, deadlines: Deadlines) -> Option<Result<Bytes, String>> {
    let has_grown = AtomicBool::new(false);
    let body = Limited::new(body, ANSWER_LEN_MAX).map_frame(|frame| {
        has_grown.store(true, Ordering::Relaxed);
        frame
    });
    let (mut reading, mut until) = (pin!(body.collect()), deadlines.response);
    loop {
        if let Ok(read) = timeout_at(until.into(), &mut reading).await {
            let read = read.map_err(|error| error.to_string());
            return Some(read.map(|body| body.to_bytes()));
        }
        if until >= deadlines.arriving_body || !has_grown.swap(false, Ordering::Relaxed) {
            return None;
        }
        until = deadlines.arriving_body.min(until + BODY_SILENCE_MAX);
    }
}

fn host_header(address: &str) -> Result<HeaderValue, SendError> {
    HeaderValue::from_str(host(address))
        .map_err(|_| SendError::NotSent(format!("{address:?} is not an address")))
}

/// Returns the description of `error` without the error number that the operating system adds.
fn plain(error: &io::Error) -> String {
    let text = error.to_string();
    let end = text.find(" (os error").unwrap_or(text.len());
    text[..end].to_lowercase()
}

fn broken(address: &str, why: &str) -> String {
    format!("the connection to {} broke: {why}", url(address))
}

pub(super) fn silent(address: &str) -> SendError {
    SendError::NoAnswer(format!(
        "the node at {} does not answer in time",
        url(address)
    ))
}

/// Maximum size of a response that is read into memory, in bytes. The largest page of a list and the results of the
/// largest batch are smaller.
const ANSWER_LEN_MAX: usize = 32 << 20;

/// Opens a connection to `address`, and encrypts it with `connector` if the address requires it. The connection goes through
/// `laboratory`, if it is set.
pub async fn open(
    connector: Option<&Connector>,
    laboratory: Option<&Laboratory>,
    address: &str,
) -> io::Result<MaybeTls> {
    let host = host(address);
    let connector = match (address.starts_with(ENCRYPTED), connector) {
        (true, None) => {
            let why = "https:// needs the certificate authority of the cluster";
            return Err(io::Error::other(why));
        }
        (true, connector) => connector,
        (false, _) => None,
    };
    let stream = laboratory::connect(laboratory, host).await?;
    let Some(connector) = connector else {
        return Ok(Either::Left(stream));
    };
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let stream = connector.connect(stream, name).await;
    let stream = stream.map_err(|error| match is_plain(&error) {
        true => {
            io::Error::other("it does not encrypt connections: use http:// instead of https://")
        }
        false => error,
    })?;
    Ok(Either::Right(Box::new(stream)))
}

/// A connection whose failed writes report that the server refused the certificate of this client.
///
/// The server sends an alert with the reason, and then closes the connection. If a client still sends a long request at this
/// moment, its write fails before it has read the alert.
#[derive(Debug)]
pub(super) struct Stream(pub(super) MaybeTls);

impl Stream {
    fn explain<T>(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let Poll::Ready(Err(error)) = written else {
            return written;
        };
        if matches!(self.0, Either::Left(_)) {
            return Poll::Ready(Err(error));
        }
        let mut buffer = [0];
        // The alert is in the buffer of the system, or the end of the connection. Both become readable soon.
        let read = ready!(Pin::new(&mut self.0).poll_read(context, &mut ReadBuf::new(&mut buffer)));
        Poll::Ready(Err(match read {
            Err(alert) if refusal(&alert).is_some() => alert,
            _ => error,
        }))
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.0).poll_write(context, bytes);
        self.explain(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.0).poll_write_vectored(context, slices);
        self.explain(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.0).poll_flush(context);
        self.explain(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

/// Beginning of the address of a server that requires encryption.
pub(super) const ENCRYPTED: &str = "https://";

/// Returns the base URL of the server at `address`.
pub fn url(address: &str) -> String {
    match address.starts_with(ENCRYPTED) {
        true => address.to_owned(),
        false => format!("http://{address}"),
    }
}

/// Returns `host:port` of the server at `address`.
pub(super) fn host(address: &str) -> &str {
    address.strip_prefix(ENCRYPTED).unwrap_or(address)
}

/// Refuses a text with the URL or the address of a node if it contains a user name or a password. The error does not contain
/// them, so callers must check this before they report any other error in the text.
///
/// # Errors
/// If the text contains an `@`, which no host name contains.
pub fn refuse_password(text: &str) -> Result<(), String> {
    match text.contains('@') {
        true => Err(
            "the URL of a node cannot contain a user name or a password: remove the part up to the @ (nodes know their \
             clients by tokens)"
                .to_owned(),
        ),
        false => Ok(()),
    }
}

/// Returns the address in a base URL such as `http://127.0.0.1:7001`. This is `host:port`, or `https://host:port` if the
/// connection must be encrypted.
pub fn authority(base_url: &str) -> Result<String, String> {
    refuse_password(base_url)?;
    let uri: Uri = base_url.parse().map_err(|error| {
        format!("{base_url:?} is not a URL such as http://127.0.0.1:7001: {error}")
    })?;
    let scheme = uri.scheme_str().unwrap_or("http");
    let (beginning, port) = match scheme {
        "http" => ("", 80),
        "https" => (ENCRYPTED, 443),
        _ => {
            return Err(format!(
                "{base_url:?}: Quorate does not support {scheme}://, use http:// or https://"
            ));
        }
    };
    match (uri.authority(), uri.path()) {
        (Some(authority), "" | "/") if authority.port().is_some() => {
            Ok(format!("{beginning}{authority}"))
        }
        (Some(authority), "" | "/") => Ok(format!("{beginning}{}:{port}", authority.host())),
        _ => Err(format!(
            "{base_url:?} is not a URL such as http://127.0.0.1:7001"
        )),
    }
}

#[cfg(test)]
mod tests;
