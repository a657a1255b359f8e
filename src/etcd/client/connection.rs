//! One connection of HTTP/2 to a member, with the token of its user.

use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream;
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::http::uri::{PathAndQuery, Uri};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use prost::Message;
use quorate_client::Connector;
use tonic::body::Body;
use tonic::client::{Grpc, GrpcService};
use tonic::metadata::AsciiMetadataValue;
use tonic::{Request, Streaming};
use tonic_prost::ProstCodec;

use super::error::{CallError, CallErrorKind};
use crate::{AUTH_AUTHENTICATE, AuthenticateRequest, AuthenticateResponse};

/// Maximum size of a response, in bytes.
const MESSAGE_LEN_MAX: usize = 64 << 20;
/// Time between the pings that reveal a dead connection. etcd permits one in 5 s.
const PING_INTERVAL: Duration = Duration::from_secs(10);

/// The way in which a client names its user.
pub enum Login {
    /// The client sends no token. The certificate of its connection can identify it.
    Implicit,
    /// The client sends a fixed token, such as one of Quorate.
    Token(String),
    /// By a name and a password, for which each connection gets a token.
    Password(AuthenticateRequest),
}

#[derive(Clone)]
struct Transport(SendRequest<Body>);

impl GrpcService<Body> for Transport {
    type ResponseBody = Incoming;
    type Error = hyper::Error;
    type Future = BoxFuture<'static, hyper::Result<hyper::Response<Incoming>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<hyper::Result<()>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: hyper::Request<Body>) -> Self::Future {
        Box::pin(self.0.send_request(request))
    }
}

pub(super) struct Connection {
    grpc: Grpc<Transport>,
    token: Option<AsciiMetadataValue>,
}

impl Connection {
    pub(super) async fn open(
        address: &str,
        connector: Option<&Connector>,
        login: &Login,
    ) -> Result<Connection, CallError> {
        let origin = Uri::try_from(quorate_client::url(address))
            .map_err(|error| CallError::new(CallErrorKind::Refused, error.to_string()))?;
        let stream = quorate_client::open(connector, None, address)
            .await
            .map_err(|error| CallError::transient(error.to_string()))?;
        let (sender, driver) = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_INTERVAL)
            .handshake(TokioIo::new(stream))
            .await
            .map_err(|error| CallError::transient(error.to_string()))?;
        tokio::spawn(driver);
        let grpc = Grpc::with_origin(Transport(sender), origin);
        let mut connection = Connection {
            grpc: grpc.max_decoding_message_size(MESSAGE_LEN_MAX),
            token: None,
        };
        let token = match login {
            Login::Implicit => return Ok(connection),
            Login::Token(token) => token.clone(),
            Login::Password(request) => {
                let call = connection.unary(AUTH_AUTHENTICATE, request.clone());
                let response: AuthenticateResponse = call.await?;
                response.token
            }
        };
        let invalid = |_| CallError::new(CallErrorKind::Forbidden, "the token is malformed");
        connection.token = Some(token.parse().map_err(invalid)?);
        Ok(connection)
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let metadata = request.metadata_mut();
        // Without this, the watch of a member that is cut off would only be silent.
        metadata.insert("hasleader", AsciiMetadataValue::from_static("true"));
        if let Some(token) = &self.token {
            metadata.insert("token", token.clone());
        }
        request
    }

    pub(super) async fn unary<R: Message + Default + 'static>(
        &self,
        path: &'static str,
        message: impl Message + 'static,
    ) -> Result<R, CallError> {
        let (mut grpc, path) = (self.grpc.clone(), PathAndQuery::from_static(path));
        let call = grpc.unary(self.request(message), path, ProstCodec::default());
        Ok(call.await?.into_inner())
    }

    /// Sends all `messages` in one call, and closes this half of it.
    pub(super) async fn streaming<R: Message + Default + 'static>(
        &self,
        path: &'static str,
        messages: Vec<impl Message + 'static>,
    ) -> Result<Streaming<R>, CallError> {
        let (mut grpc, path) = (self.grpc.clone(), PathAndQuery::from_static(path));
        let request = self.request(stream::iter(messages));
        let call = grpc.streaming(request, path, ProstCodec::default());
        Ok(call.await?.into_inner())
    }
}

/// Returns the next message of a call that must not end yet.
pub(super) async fn receive<R>(responses: &mut Streaming<R>) -> Result<R, CallError> {
    let message = responses.message().await?;
    message.ok_or_else(|| CallError::transient("the call has ended early"))
}
