//! The JSON gateway of etcd: an endpoint for each method in `etcd`.
//!
//! The endpoints are routes like all others, and their rules also apply to gRPC. Followers forward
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

use axum::http::{HeaderValue, Request, Uri, header};
use quorate_etcd::{
    AlarmRequest, AuthenticateRequest, CompactionRequest, DefragmentRequest, DeleteRangeRequest,
    HashKvRequest, LeaseGrantRequest, LeaseKeepAliveRequest, LeaseLeasesRequest,
    LeaseRevokeRequest, LeaseTimeToLiveRequest, MemberListRequest, MoveLeaderRequest, PutRequest,
    StatusRequest, TxnRequest,
};

use self::handlers::{health, range, read, show, url, version, watch, write};
use crate::access::{CHANGE_CLUSTER, Need, READ_KEYS, WRITE_KEYS};
use crate::core::{BodyLimit, Repeat, Rules};
use crate::openapi::Operation;
use crate::routes::{Handler, Routes};

const PUBLIC: Rules = Rules {
    body: BodyLimit::Public,
    ..Rules::public()
};
const KNOWN: Rules = Rules::read(Need::AnyToken);
const READ: Rules = Rules::read(READ_KEYS);
const WRITE: Rules = Rules::write(WRITE_KEYS, Repeat::Never).large(BodyLimit::Batch, 1);
/// A transaction may only read.
const TXN: Rules = Rules {
    need: READ_KEYS,
    ..WRITE
};
/// An overloaded node must not let leases end.
const KEEP: Rules = Rules {
    is_shed: false,
    ..WRITE
};
const CHANGE: Rules = Rules::change(CHANGE_CLUSTER, Repeat::ByState);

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
    fn with(
        self,
        endpoint: &'static str,
        rules: Rules,
        handler: impl for<'a> Handler<'a> + Send + Sync + 'static,
    ) -> Endpoints {
        Endpoints(
            self.0
                .route(endpoint, rules, handler, Operation::new("", "", "", "")),
        )
    }
}

pub fn routes() -> Routes {
    Endpoints(monitoring::routes())
        .with("POST /v3/kv/range", READ, range)
        .with("POST /v3/kv/put", WRITE, write::<PutRequest>)
        .with(
            "POST /v3/kv/deleterange",
            WRITE,
            write::<DeleteRangeRequest>,
        )
        .with("POST /v3/kv/txn", TXN, write::<TxnRequest>)
        .with("POST /v3/kv/compaction", WRITE, write::<CompactionRequest>)
        .with("POST /v3/watch", READ, watch)
        .with("POST /v3/lease/grant", WRITE, write::<LeaseGrantRequest>)
        .with(
            "POST /v3/lease/keepalive",
            KEEP,
            write::<LeaseKeepAliveRequest>,
        )
        .with("POST /v3/lease/revoke", KEEP, write::<LeaseRevokeRequest>)
        .with(
            "POST /v3/kv/lease/revoke",
            KEEP,
            write::<LeaseRevokeRequest>,
        )
        .with(
            "POST /v3/lease/timetolive",
            READ,
            read::<LeaseTimeToLiveRequest>,
        )
        .with(
            "POST /v3/kv/lease/timetolive",
            READ,
            read::<LeaseTimeToLiveRequest>,
        )
        .with("POST /v3/lease/leases", READ, show::<LeaseLeasesRequest>)
        .with("POST /v3/kv/lease/leases", READ, show::<LeaseLeasesRequest>)
        .with(
            "POST /v3/cluster/member/list",
            KNOWN,
            show::<MemberListRequest>,
        )
        .with("POST /v3/maintenance/status", KNOWN, show::<StatusRequest>)
        .with("POST /v3/maintenance/hash", READ, read::<HashKvRequest>)
        .with("POST /v3/maintenance/alarm", KNOWN, read::<AlarmRequest>)
        .with(
            "POST /v3/auth/authenticate",
            PUBLIC,
            read::<AuthenticateRequest>,
        )
        .with("GET /v3/version", PUBLIC, version)
        .with("GET /v3/health", PUBLIC, health)
        .with("POST /v3/health", PUBLIC, health)
        .with(
            "POST /v3/maintenance/defragment",
            KNOWN,
            show::<DefragmentRequest>,
        )
        .with(
            "POST /v3/maintenance/transfer-leadership",
            CHANGE,
            write::<MoveLeaderRequest>,
        )
        .with("GET /v3/url", PUBLIC, url)
        .0
}
