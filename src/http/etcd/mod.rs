//! The JSON gateway of etcd, version 3, on a listener of its own.
//!
//! Its endpoints are routes like all others, so they have the same limits, tokens and forwarding. A node forwards writes to the client
//! listener of the leader, and answers once it has applied them itself. It always answers reads itself.
//!
//! | file | content |
//! |---|---|
//! | `message` | numbers, bytes and errors in the form of the gateway |
//! | `kv` | ranges, writes and transactions |
//! | `response` | the answers with keys |
//! | `lease`, `watch` | leases, and streams of changes |
//! | `cluster` | members, status and tokens |
//! | `monitoring` | probes and metrics |

mod cluster;
mod kv;
mod lease;
mod message;
mod monitoring;
mod response;
mod watch;

use axum::http::{HeaderValue, Request, Uri, header};

#[cfg(feature = "fuzzing")]
pub use kv::txn_ops;
pub use message::{LEFT_OUT, render};

use crate::access::{CHANGE_CLUSTER, Need, READ_KEYS, WRITE_KEYS};
use crate::core::{BodyLimit, Repeat, Rules};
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
    let headers = request.headers_mut();
    // These clients send the bare token.
    let bare = headers
        .get(header::AUTHORIZATION)
        .map(HeaderValue::as_bytes);
    if let Some(token) = bare.filter(|token| !token.contains(&b' '))
        && let Ok(value) = HeaderValue::from_bytes(&[b"Bearer ", token].concat())
    {
        headers.insert(header::AUTHORIZATION, value);
    }
    request
}

/// Returns the endpoints. They are not in the OpenAPI document, because etcd defines them.
pub fn routes() -> Routes {
    fn add(
        routes: Routes,
        endpoints: &[&'static str],
        rules: Rules,
        handler: impl for<'a> Handler<'a> + Copy + Send + Sync + 'static,
    ) -> Routes {
        endpoints.iter().fold(routes, |routes, endpoint| {
            routes.route(endpoint, rules, handler, Operation::new("", "", "", ""))
        })
    }
    let (read, public, known) = (
        Rules::read(READ_KEYS),
        Rules {
            body: BodyLimit::Public,
            ..Rules::public()
        },
        Rules::read(Need::AnyToken),
    );
    let write = Rules::write(WRITE_KEYS, Repeat::Never).large(BodyLimit::Batch, 1);
    // A transaction may only read. An overloaded node must not let leases end.
    let txn = Rules {
        need: READ_KEYS,
        ..write
    };
    let keep = Rules {
        is_shed: false,
        ..write
    };
    let mut all = monitoring::routes();
    all = add(all, &["POST /v3/kv/range"], read, kv::range);
    all = add(all, &["POST /v3/kv/put"], write, kv::put);
    all = add(all, &["POST /v3/kv/deleterange"], write, kv::delete);
    all = add(all, &["POST /v3/kv/txn"], txn, kv::txn);
    all = add(all, &["POST /v3/kv/compaction"], write, kv::compact);
    all = add(all, &["POST /v3/watch"], read, watch::watch);
    all = add(all, &["POST /v3/lease/grant"], write, lease::grant);
    all = add(all, &["POST /v3/lease/keepalive"], keep, lease::renew);
    all = add(
        all,
        &["POST /v3/lease/revoke", "POST /v3/kv/lease/revoke"],
        keep,
        lease::revoke,
    );
    all = add(
        all,
        &["POST /v3/lease/timetolive", "POST /v3/kv/lease/timetolive"],
        read,
        lease::show,
    );
    all = add(
        all,
        &["POST /v3/lease/leases", "POST /v3/kv/lease/leases"],
        read,
        lease::list,
    );
    all = add(
        all,
        &["POST /v3/cluster/member/list"],
        known,
        cluster::members,
    );
    all = add(
        all,
        &["POST /v3/maintenance/status"],
        known,
        cluster::status,
    );
    all = add(all, &["POST /v3/maintenance/hash"], read, cluster::hash);
    all = add(all, &["POST /v3/maintenance/alarm"], known, cluster::alarms);
    all = add(
        all,
        &["POST /v3/auth/authenticate"],
        public,
        cluster::authenticate,
    );
    all = add(all, &["GET /v3/version"], public, cluster::version);
    // Calls of gRPC become POST requests.
    let health = ["GET /v3/health", "POST /v3/health"];
    all = add(all, &health, public, cluster::health);
    all = add(
        all,
        &["POST /v3/maintenance/defragment"],
        known,
        cluster::defragment,
    );
    let change = Rules::change(CHANGE_CLUSTER, Repeat::ByState);
    all = add(
        all,
        &["POST /v3/maintenance/transfer-leadership"],
        change,
        cluster::move_leader,
    );
    add(all, &["GET /v3/url"], public, cluster::url)
}
