//! A call of gRPC: its sender, its limits, and its requests to the service.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, header};
use futures_util::stream::BoxStream;
use quorate_etcd::{LeaseKeepAliveRequest, LeaseKeepAliveResponse, StatusRequest};
use quorate_net::tls::names::Owner;
use tokio::sync::Semaphore;
use tonic::Status;

use crate::access::Caller;
use crate::core::{ClientRequest, Result, Share};
use crate::etcd::method::{EtcdMethod, ReadMethod, WriteMethod};
use crate::gateway::with_scheme;
use crate::listener::{Connection, InUse, Remote};
use crate::service::ClientService;
use crate::streams::{Holder, Lot};

/// Interval at which a long call checks that its token is still valid.
const TOKEN_CHECK: Duration = Duration::from_secs(5);
/// Memory for its head that the limit on calls already allows for, in bytes.
const HEAD_BYTES_FREE: usize = 2 << 10;
/// Memory for a header besides its text, in bytes.
const HEADER_BYTES: usize = 100;

/// Returns an error after which a client tries again, perhaps on another node.
pub fn unavailable(why: &str) -> Status {
    Status::unavailable(format!("etcdserver: {why}"))
}

pub fn stopped() -> Status {
    unavailable("server stopped")
}

pub fn interrupted() -> Status {
    unavailable("this node cannot continue the call")
}

/// Returns the one error with this code after which clients give up their watches and renewals.
pub fn no_leader() -> Status {
    unavailable("no leader")
}

/// The messages of a call in one direction. The first error ends the call.
pub type Messages<T> = BoxStream<'static, Result<T, Status>>;

/// The kinds of methods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A call has one response, which may come in parts.
    Unary,
    /// The same, but it needs no token.
    Public,
    /// A call has many responses, and its client resumes it after a transient fault.
    Stream,
}

/// Returns the duration in the header `grpc-timeout`: up to eight digits, and a unit.
fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit = match unit {
        "H" => Duration::from_secs(3600),
        "M" => Duration::from_secs(60),
        "S" => Duration::from_secs(1),
        "m" => Duration::from_millis(1),
        "u" => Duration::from_micros(1),
        "n" => Duration::from_nanos(1),
        _ => return None,
    };
    unit.checked_mul(digits.parse().ok()?)
}

/// What the head of a call says about its sender.
pub struct Origin {
    pub service: ClientService,
    pub remote: Remote,
    pub kind: Kind,
    /// The time at which the client gives up.
    pub deadline: Option<Instant>,
    /// Set if the client wants its stream to end while this node has no leader.
    pub needs_leader: bool,
    connection: Arc<Connection>,
    token: Option<HeaderValue>,
    certificate: Option<Owner>,
    head_bytes: usize,
}

impl Origin {
    pub fn new(service: ClientService, head: &Parts, remote: Remote, kind: Kind) -> Origin {
        let headers = &head.headers;
        let token = headers
            .get("token")
            .or_else(|| headers.get(header::AUTHORIZATION));
        let sizes = headers
            .iter()
            .map(|(name, value)| HEADER_BYTES + name.as_str().len() + value.len());
        let timeout = headers
            .get("grpc-timeout")
            .and_then(|text| parse_timeout(text.to_str().ok()?));
        Origin {
            service,
            remote,
            kind,
            deadline: timeout.and_then(|timeout| Instant::now().checked_add(timeout)),
            needs_leader: kind == Kind::Stream
                && headers
                    .get("hasleader")
                    .is_some_and(|value| value == "true"),
            connection: head.extensions.get().cloned().unwrap_or_default(),
            token: token.map(with_scheme),
            certificate: head.extensions.get().cloned(),
            head_bytes: sizes.sum(),
        }
    }

    /// Returns the context for a request of this sender to `method`.
    fn context(&self, method: EtcdMethod) -> Box<ClientRequest> {
        let token = self
            .token
            .clone()
            .map(|token| (header::AUTHORIZATION, token));
        let mut context = self.service.context(method, HeaderMap::from_iter(token));
        context.certificate = self.certificate.clone();
        if self.remote.is_encrypted || context.rules().is_audited {
            context.remote = Some(self.remote.address);
        }
        if let (Kind::Unary, Some(deadline)) = (self.kind, self.deadline) {
            // If this node is cut off, the client needs the rest of its time to ask another one.
            let patience = deadline.saturating_duration_since(context.received) / 4 * 3;
            context.timeout_default = patience
                .min(context.timeout_max)
                .max(context.timeout_default);
        }
        context
    }

    /// Returns the sender, if it has a valid token or needs none.
    pub async fn identify(&self) -> Result<Caller, Status> {
        // Every token may use this method. The scopes are checked for each message.
        let context = self.context(StatusRequest::METHOD);
        tokio::select! {
            // A known token needs no wait, and thus no room in the lobby.
            biased;
            found = self.service.identify(context) => found,
            why = self.service.calls().lobby.stay() => Err(unavailable(&why)),
        }
    }

    /// Returns whether the sender still has the permissions of `caller`.
    pub fn is_still(&self, caller: &Caller) -> bool {
        let mut context = self.context(StatusRequest::METHOD);
        context.caller = caller.clone();
        self.service.is_unchanged(&context)
    }

    /// Counts the call as one of `caller`, or as one without a token.
    pub fn admit(self, caller: Option<Caller>) -> Result<Sender, Status> {
        let address = self.remote.address;
        let holders = match &caller {
            Some(caller) => [vec![Holder::Connection(address)], Holder::of(caller)].concat(),
            None => vec![Holder::Anonymous(address)],
        };
        let lot = self.service.calls().open.take(holders);
        let lot = lot.map_err(|full| unavailable(&full.detail))?;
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
        unavailable(&self.service.budget().exhausted().detail)
    }
}

/// An open call. It counts towards the limits until it is dropped.
pub struct Call {
    pub origin: Origin,
    caller: Option<Caller>,
    working: OnceLock<InUse>,
    _held: (Lot, Share),
}

/// Sends requests to the service, with the permissions of a call.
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
            return unavailable(&self.origin.service.calls().lobby.stay().await);
        };
        if caller.name().is_none() {
            return std::future::pending().await;
        }
        loop {
            tokio::time::sleep(TOKEN_CHECK).await;
            if Box::pin(self.origin.identify()).await.is_err() {
                // The client learns the reason when it tries again.
                return interrupted();
            }
        }
    }

    /// Runs `serve` with the context for `method`, once it has one of these `turns`.
    async fn in_turn<F: Future>(
        &self,
        turns: &Semaphore,
        method: EtcdMethod,
        serve: impl FnOnce(Box<ClientRequest>) -> F,
    ) -> F::Output {
        self.begin_work();
        let _turn = turns.acquire().await;
        // Without the box, a call would have the size of this future even while it waits for something else.
        Box::pin(serve(self.origin.context(method))).await
    }

    pub async fn read<R: ReadMethod>(&self, request: &R) -> Result<R::Response, Status> {
        self.read_with(request, |_, response| Ok(response)).await
    }

    /// Serves a read as [`ClientService::read`] does.
    pub async fn read_with<R: ReadMethod, T>(
        &self,
        request: &R,
        finish: impl Fn(&ClientRequest, R::Response) -> Result<T>,
    ) -> Result<T, Status> {
        let serve = |context| self.origin.service.read(context, request, finish);
        self.in_turn(&self.origin.connection.turns, R::METHOD, serve)
            .await
    }

    pub async fn write<W: WriteMethod>(&self, request: &W) -> Result<W::Response, Status> {
        let serve = |context| self.origin.service.write(context, request);
        self.in_turn(&self.origin.connection.turns, W::METHOD, serve)
            .await
    }

    /// Renews a lease, without waiting for the other requests of the connection.
    pub async fn renew(&self, id: i64) -> Result<LeaseKeepAliveResponse, Status> {
        let (service, request) = (&self.origin.service, LeaseKeepAliveRequest { id });
        let serve = |context| service.write(context, &request);
        self.in_turn(
            &service.calls().renewals,
            LeaseKeepAliveRequest::METHOD,
            serve,
        )
        .await
    }
}
