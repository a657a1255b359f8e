//! A call of gRPC: its sender, its limits, and the requests to the JSON gateway that serve it.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Request, header};
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use http_body_util::Full;
use quorate_net::tls::names::Owner;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::access::Caller;
use crate::core::Share;
use crate::core::budget::convert;
use crate::etcd;
use crate::listener::{Connection, InUse, Remote};
use crate::service::ClientService;
use crate::streams::{Holder, Lot};

pub const INVALID: u64 = 3;
pub const DENIED: u64 = 7;
pub const EXHAUSTED: u64 = 8;
pub const UNIMPLEMENTED: u64 = 12;
pub const UNAVAILABLE: u64 = 14;

/// Interval at which a long call checks that its token is still valid.
const TOKEN_CHECK: Duration = Duration::from_secs(5);
/// Memory for its head that the limit on calls already allows for, in bytes.
const HEAD_BYTES_FREE: usize = 2 << 10;
/// Memory for a header besides its text, in bytes.
const HEADER_BYTES: usize = 100;

/// The code and the text of an error of gRPC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status(pub u64, pub String);

impl Status {
    /// Returns an error after which a client tries again, perhaps on another node.
    pub fn unavailable(why: &str) -> Status {
        Status(UNAVAILABLE, format!("etcdserver: {why}"))
    }

    pub fn stopped() -> Status {
        Status::unavailable("server stopped")
    }

    pub fn interrupted() -> Status {
        Status::unavailable("this node cannot continue the call")
    }

    /// Returns the one error with the code 14 after which clients give up their watches and renewals.
    pub fn no_leader() -> Status {
        Status::unavailable("no leader")
    }

    /// Returns the error in a response of the gateway.
    async fn of(refusal: Response) -> Status {
        match next(&mut messages(refusal.into_body())).await {
            Ok(error) => Status(
                error["code"].as_u64().unwrap_or(UNAVAILABLE),
                error["error"].as_str().unwrap_or_default().to_owned(),
            ),
            Err(status) => status,
        }
    }
}

/// Messages in their JSON form. The first error ends the call.
pub type Messages = BoxStream<'static, Result<Value, Status>>;

/// What the head of a call says about its sender.
pub struct Origin {
    pub service: ClientService,
    pub remote: Remote,
    connection: Arc<Connection>,
    token: Option<HeaderValue>,
    certificate: Option<Owner>,
    head_bytes: usize,
}

impl Origin {
    pub fn new(service: ClientService, head: &Parts, remote: Remote) -> Origin {
        let headers = &head.headers;
        let token = headers
            .get("token")
            .or_else(|| headers.get(header::AUTHORIZATION));
        let sizes = headers
            .iter()
            .map(|(name, value)| HEADER_BYTES + name.as_str().len() + value.len());
        Origin {
            service,
            remote,
            connection: head.extensions.get().cloned().unwrap_or_default(),
            token: token.cloned(),
            certificate: head.extensions.get().cloned(),
            head_bytes: sizes.sum(),
        }
    }

    fn request<B>(&self, path: &str, body: B) -> Request<B> {
        let mut request = Request::post(format!("/v3/{path}")).header(header::HOST, "localhost");
        if let Some(token) = &self.token {
            request = request.header(header::AUTHORIZATION, token);
        }
        if let Some(owner) = &self.certificate {
            request = request.extension(owner.clone());
        }
        etcd::adopt(request.body(body).expect("the path is one of the gateway"))
    }

    /// Returns the sender, if it has a valid token or needs none.
    pub async fn identify(&self) -> Result<Caller, Status> {
        // Every token may use this endpoint. The scopes are checked for each message.
        let request = self.request("maintenance/status", ());
        let found = tokio::select! {
            // A known token needs no wait, and thus no room in the lobby.
            biased;
            found = Box::pin(self.service.identify(request, self.remote)) => found,
            why = self.service.calls().lobby.stay() => return Err(Status::unavailable(&why)),
        };
        match found {
            Ok(caller) => Ok(caller),
            Err(refusal) => Err(Status::of(refusal).await),
        }
    }

    /// Counts the call as one of `caller`, or as one without a token.
    pub fn admit(self, caller: Option<Caller>) -> Result<Sender, Status> {
        let address = self.remote.address;
        let holders = match &caller {
            Some(caller) => [vec![Holder::Connection(address)], Holder::of(caller)].concat(),
            None => vec![Holder::Anonymous(address)],
        };
        let lot = self.service.calls().open.take(holders);
        let lot = lot.map_err(|full| Status::unavailable(&full.detail))?;
        let head = self.buffer(self.head_bytes.saturating_sub(HEAD_BYTES_FREE))?;
        Ok(Arc::new(Call {
            origin: self,
            caller,
            working: OnceLock::new(),
            _held: (lot, head),
        }))
    }

    /// Draws memory for something small that stays as long as the client likes.
    pub fn buffer(&self, bytes: usize) -> Result<Share, Status> {
        for buffer in [&self.connection.buffer, &self.service.calls().buffer] {
            let mut share = buffer.share();
            if share.grow(bytes) {
                return Ok(share);
            }
        }
        Err(self.no_memory())
    }

    pub fn no_memory(&self) -> Status {
        Status::unavailable(&self.service.budget().exhausted().detail)
    }
}

/// An open call. It counts towards the limits until it is dropped.
pub struct Call {
    pub origin: Origin,
    caller: Option<Caller>,
    working: OnceLock<InUse>,
    _held: (Lot, Share),
}

/// Sends requests to the gateway, with the permissions of a call.
pub type Sender = Arc<Call>;

impl Call {
    /// Notes that the client has asked for something.
    pub fn begin_work(&self) {
        if self.caller.is_some() {
            self.working
                .get_or_init(|| self.origin.connection.work.begin());
        }
    }

    /// Returns when the sender may no longer keep this call open.
    pub async fn expelled(&self) -> Status {
        let Some(caller) = &self.caller else {
            return Status::unavailable(&self.origin.service.calls().lobby.stay().await);
        };
        if caller.name().is_none() {
            return std::future::pending().await;
        }
        loop {
            tokio::time::sleep(TOKEN_CHECK).await;
            if Box::pin(self.origin.identify()).await.is_err() {
                // The client learns the reason when it tries again.
                return Status::interrupted();
            }
        }
    }

    async fn send_in_turn(
        &self,
        turns: &Semaphore,
        path: &str,
        message: &Value,
    ) -> Result<Body, Status> {
        self.begin_work();
        let _turn = turns.acquire().await;
        let origin = &self.origin;
        let request = origin.request(path, Full::new(Bytes::from(message.to_string())));
        // Without the box, a call would have the size of this future even while it waits for something else.
        let response = Box::pin(origin.service.answer(request, Some(origin.remote))).await;
        if response.status().is_success() {
            Ok(response.into_body())
        } else {
            Err(Status::of(response).await)
        }
    }

    /// Sends `message` to the gateway at `/v3/` and `path`, and returns the body of the answer.
    pub async fn send(&self, path: &str, message: &Value) -> Result<Body, Status> {
        self.send_in_turn(&self.origin.connection.turns, path, message)
            .await
    }

    /// Does the same as [`Call::send`], and returns the messages of the answer.
    pub async fn open(&self, path: &str, message: &Value) -> Result<Messages, Status> {
        self.send(path, message).await.map(messages)
    }

    /// Does the same as [`Call::send`], and returns the only message.
    pub async fn ask(&self, path: &str, message: &Value) -> Result<Value, Status> {
        next(&mut self.open(path, message).await?).await
    }

    /// Renews a lease, without waiting for the other requests of the connection.
    pub async fn renew(&self, lease: i64) -> Result<Value, Status> {
        let (turns, request) = (
            &self.origin.service.calls().renewals,
            json!({ "ID": lease }),
        );
        let answer = self
            .send_in_turn(turns, "lease/keepalive", &request)
            .await?;
        next(&mut messages(answer)).await
    }
}

/// Returns the messages in an answer of the gateway. Each piece of it has whole messages.
fn messages(answer: Body) -> Messages {
    // A message stays text, which the budget counts, until it is needed.
    let parse = |mut piece: Bytes| {
        stream::iter(std::iter::from_fn(move || {
            let mut all = serde_json::Deserializer::from_slice(&piece).into_iter::<Value>();
            let message = convert(piece.len(), || all.next())?.map_err(|_| Status::interrupted());
            piece = piece.slice_ref(piece[all.byte_offset()..].trim_ascii_start());
            Some(message)
        }))
    };
    let unwrap = |mut message: Value| {
        message
            .get_mut("result")
            .map(Value::take)
            .unwrap_or(message)
    };
    let pieces = answer.into_data_stream().map_err(|_| Status::interrupted());
    pieces.map_ok(parse).try_flatten().map_ok(unwrap).boxed()
}

/// Returns the next item of a stream that should not end.
pub async fn next<T>(items: &mut BoxStream<'static, Result<T, Status>>) -> Result<T, Status> {
    items.next().await.ok_or_else(Status::interrupted)?
}

/// Returns a number in an answer of the gateway.
pub fn number(value: &Value) -> i64 {
    value
        .as_str()
        .and_then(|text| text.parse().ok())
        .unwrap_or(0)
}
