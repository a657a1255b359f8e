//! The JSON gateway of etcd: an endpoint for each method in `etcd`.
//!
//! The endpoints are routes like all others, with the rules of their methods. Followers forward
//! the writes of both protocols to them, through the client listener of the leader.
//!
//! | file | content |
//! |---|---|
//! | `json` | the form of requests, responses and errors |
//! | `handlers` | the handlers that call the methods |
//! | `monitoring` | probes and metrics |

mod handlers;
pub mod json;
mod monitoring;

use axum::http::{HeaderValue, Method, Request, Uri, header};
use quorate_etcd::{
    AlarmRequest, AuthenticateRequest, CompactionRequest, DefragmentRequest, DeleteRangeRequest,
    HashKvRequest, HealthCheckRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
    LeaseLeasesRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest, MemberListRequest,
    MoveLeaderRequest, PutRequest, RangeRequest, StatusRequest, TxnRequest, WatchCreateRequest,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::handlers::{health, range, read, show, url, version, watch, write};
use crate::etcd::method::{EtcdMethod, PUBLIC, ReadMethod, WriteMethod};
use crate::openapi::Operation;
use crate::routes::{Handler, Routes};

/// Marks a request that came through the listener for etcd's clients.
#[derive(Clone, Copy, Debug)]
pub struct OfEtcd;

/// Prepares a request of a client of etcd for [`ClientService`](crate::ClientService).
pub fn adopt<B>(mut request: Request<B>) -> Request<B> {
    request.extensions_mut().insert(OfEtcd);
    // The client listener has other routes with these paths.
    let shared = ["/version", "/health", "/metrics", "/livez", "/readyz"];
    if let Some(target) = request.uri().path_and_query()
        && shared.contains(&target.path())
        && let Ok(target) = Uri::try_from(format!("/v3{target}"))
    {
        *request.uri_mut() = target;
    }
    if let Some(token) = request.headers_mut().get_mut(header::AUTHORIZATION) {
        *token = with_scheme(token);
    }
    request
}

/// Returns a value for the header `Authorization`. Clients of etcd send the bare token.
pub fn with_scheme(token: &HeaderValue) -> HeaderValue {
    if token.as_bytes().contains(&b' ') {
        return token.clone();
    }
    HeaderValue::from_bytes(&[b"Bearer ", token.as_bytes()].concat()).expect("it was a header")
}

/// Endpoints that are not in the OpenAPI document, because etcd defines them.
struct Endpoints(Routes);

impl Endpoints {
    fn add(
        self,
        verb: Method,
        method: EtcdMethod,
        handler: impl for<'a> Handler<'a> + Send + Sync + 'static,
    ) -> Endpoints {
        let operation = Operation::new("", "", "", "");
        Endpoints(
            self.0
                .add(verb, method.path, method.rules, handler, operation),
        )
    }

    /// Adds the endpoint of `method`.
    fn post(
        self,
        method: EtcdMethod,
        handler: impl for<'a> Handler<'a> + Send + Sync + 'static,
    ) -> Endpoints {
        self.add(Method::POST, method, handler)
    }

    /// Adds a further path for `method`.
    fn alias(
        self,
        path: &'static str,
        method: EtcdMethod,
        handler: impl for<'a> Handler<'a> + Send + Sync + 'static,
    ) -> Endpoints {
        self.post(EtcdMethod { path, ..method }, handler)
    }

    /// Adds an endpoint that everyone may read, and that gRPC does not have.
    fn get(
        self,
        path: &'static str,
        handler: impl for<'a> Handler<'a> + Send + Sync + 'static,
    ) -> Endpoints {
        self.add(Method::GET, EtcdMethod::new(path, PUBLIC), handler)
    }

    fn read<R: ReadMethod<Response: Serialize> + DeserializeOwned>(self) -> Endpoints {
        self.post(R::METHOD, read::<R>)
    }

    fn show<R: ReadMethod<Response: Serialize>>(self) -> Endpoints {
        self.post(R::METHOD, show::<R>)
    }

    fn write<W: WriteMethod>(self) -> Endpoints {
        self.post(W::METHOD, write::<W>)
    }
}

pub fn routes() -> Routes {
    Endpoints(monitoring::routes())
        .post(RangeRequest::METHOD, range)
        .write::<PutRequest>()
        .write::<DeleteRangeRequest>()
        .write::<TxnRequest>()
        .write::<CompactionRequest>()
        .post(WatchCreateRequest::METHOD, watch)
        .write::<LeaseGrantRequest>()
        .write::<LeaseKeepAliveRequest>()
        .write::<LeaseRevokeRequest>()
        .alias(
            "/v3/kv/lease/revoke",
            LeaseRevokeRequest::METHOD,
            write::<LeaseRevokeRequest>,
        )
        .read::<LeaseTimeToLiveRequest>()
        .alias(
            "/v3/kv/lease/timetolive",
            LeaseTimeToLiveRequest::METHOD,
            read::<LeaseTimeToLiveRequest>,
        )
        .show::<LeaseLeasesRequest>()
        .alias(
            "/v3/kv/lease/leases",
            LeaseLeasesRequest::METHOD,
            show::<LeaseLeasesRequest>,
        )
        .read::<MemberListRequest>()
        .show::<StatusRequest>()
        .read::<HashKvRequest>()
        .read::<AlarmRequest>()
        .read::<AuthenticateRequest>()
        .get("/v3/version", version)
        .get("/v3/health", health)
        .post(HealthCheckRequest::METHOD, health)
        .show::<DefragmentRequest>()
        .write::<MoveLeaderRequest>()
        .get("/v3/url", url)
        .0
}
