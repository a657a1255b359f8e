//! The API of etcd over gRPC. Each call is translated into requests to the JSON gateway of the same node, so both have the same rules.
//!
//! | file | content |
//! |---|---|
//! | `wire`, `call` | the encoding of messages, and the way to the gateway |
//! | `watch` | many watches in one call |
//! | `recipes` | the services for locks and elections |

mod call;
mod recipes;
mod watch;
mod wire;

use std::convert::Infallible;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Request, Uri, Version, header};
use axum::response::Response;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use http_body_util::StreamBody;
use hyper::body::{Frame, Incoming};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::{Value, json};

#[cfg(any(test, feature = "fuzzing"))]
pub use self::wire::decode;

use self::call::{Messages, Sender, Status, next, requests};
use crate::http::etcd;
use crate::http::listener::{Phase, Remote};
use crate::http::service::ClientService;
use crate::tls::names::Owner;

const GRPC: &str = "application/grpc";

/// The methods: their names, the messages of the request and of the answer, and the path in the gateway, if there is one.
const METHODS: &[[&str; 4]] = &[
    ["/etcdserverpb.KV/Range", "Range", "Ranged", "kv/range"],
    ["/etcdserverpb.KV/Put", "Put", "Stored", "kv/put"],
    [
        "/etcdserverpb.KV/DeleteRange",
        "Delete",
        "Deleted",
        "kv/deleterange",
    ],
    ["/etcdserverpb.KV/Txn", "Txn", "Executed", "kv/txn"],
    [
        "/etcdserverpb.KV/Compact",
        "Revision",
        "Done",
        "kv/compaction",
    ],
    ["/etcdserverpb.Watch/Watch", "Watch", "Watched", "watch"],
    [
        "/etcdserverpb.Lease/LeaseGrant",
        "Grant",
        "Granted",
        "lease/grant",
    ],
    [
        "/etcdserverpb.Lease/LeaseRevoke",
        "Lease",
        "Done",
        "lease/revoke",
    ],
    [
        "/etcdserverpb.Lease/LeaseKeepAlive",
        "Lease",
        "Granted",
        "lease/keepalive",
    ],
    [
        "/etcdserverpb.Lease/LeaseTimeToLive",
        "Lease",
        "Lived",
        "lease/timetolive",
    ],
    [
        "/etcdserverpb.Lease/LeaseLeases",
        "Empty",
        "Leases",
        "lease/leases",
    ],
    [
        "/etcdserverpb.Cluster/MemberList",
        "Empty",
        "Members",
        "cluster/member/list",
    ],
    [
        "/etcdserverpb.Maintenance/Status",
        "Empty",
        "Status",
        "maintenance/status",
    ],
    [
        "/etcdserverpb.Maintenance/Alarm",
        "AskAlarms",
        "Alarms",
        "maintenance/alarm",
    ],
    [
        "/etcdserverpb.Maintenance/Defragment",
        "Empty",
        "Done",
        "maintenance/defragment",
    ],
    [
        "/etcdserverpb.Maintenance/Hash",
        "Empty",
        "Hashed",
        "maintenance/hash",
    ],
    [
        "/etcdserverpb.Maintenance/HashKV",
        "Revision",
        "Hashed",
        "maintenance/hash",
    ],
    [
        "/etcdserverpb.Maintenance/MoveLeader",
        "Move",
        "Done",
        "maintenance/transfer-leadership",
    ],
    [
        "/etcdserverpb.Auth/Authenticate",
        "Login",
        "Token",
        "auth/authenticate",
    ],
    ["/grpc.health.v1.Health/Check", "Probe", "Serving", "health"],
    ["/v3lockpb.Lock/Lock", "Candidate", "Locked", ""],
    ["/v3lockpb.Lock/Unlock", "Unlock", "Done", ""],
    [
        "/v3electionpb.Election/Campaign",
        "Candidate",
        "Elected",
        "",
    ],
    ["/v3electionpb.Election/Proclaim", "Proclaim", "Done", ""],
    ["/v3electionpb.Election/Leader", "Candidate", "Leading", ""],
    ["/v3electionpb.Election/Observe", "Candidate", "Leading", ""],
    ["/v3electionpb.Election/Resign", "Proclaim", "Done", ""],
];

/// Answers a request at the listener for clients of etcd, with gRPC or with JSON.
pub async fn answer_etcd(
    service: ClientService,
    mut request: Request<Incoming>,
    remote: Remote,
) -> Response {
    let media = request
        .headers()
        .get(header::CONTENT_TYPE)
        .map(HeaderValue::as_bytes);
    if request.version() != Version::HTTP_2
        || !media.is_some_and(|media| media.starts_with(GRPC.as_bytes()))
    {
        // HTTP/2 has the host in the target.
        let host = request
            .uri()
            .authority()
            .and_then(|host| host.as_str().parse::<HeaderValue>().ok());
        if let (Some(host), Some(target)) = (host, request.uri().path_and_query().cloned()) {
            request.headers_mut().insert(header::HOST, host);
            *request.uri_mut() = Uri::from(target);
        }
        return service.answer(etcd::adopt(request), Some(remote)).await;
    }
    let (mut head, body) = request.into_parts();
    let sender = Sender {
        token: head
            .headers
            .remove("token")
            .or_else(|| head.headers.remove(header::AUTHORIZATION)),
        certificate: head.extensions.remove::<Owner>(),
        service: service.clone(),
        remote,
    };
    let Some(&[method, asked, answered, path]) =
        METHODS.iter().find(|[name, ..]| *name == head.uri.path())
    else {
        let unknown = Status(12, format!("etcdserver: {}", etcd::LEFT_OUT));
        return respond(&service, "Empty", stream::iter([Err(unknown)]).boxed());
    };
    let mut requests = requests(&service, Body::new(body), asked);
    let answers = match path {
        "watch" => watch::watches(sender, requests),
        "lease/keepalive" => {
            let renew = move |lease| {
                let sender = sender.clone();
                async move { sender.ask(path, &lease).await }
            };
            requests.and_then(renew).boxed()
        }
        _ => {
            let answering = async move {
                let request = next(&mut requests).await?;
                match path {
                    "" => recipes::run(sender, method, request).await,
                    "health" => health(&sender, &request).await,
                    _ => sender.open(path, &request).await,
                }
            };
            stream::once(answering).try_flatten().boxed()
        }
    };
    respond(&service, answered, answers)
}

/// Answers a probe of gRPC's health service. Like etcd, a node knows only the empty name, which stands for the whole server.
async fn health(sender: &Sender, probe: &Value) -> Result<Messages, Status> {
    const SERVING: &str = "1";
    const NOT_SERVING: &str = "2";
    if probe["service"]
        .as_str()
        .is_some_and(|name| !name.is_empty())
    {
        return Err(Status(5, "unknown service".to_owned()));
    }
    let status = match sender.ask("health", &json!({})).await {
        Ok(_) => SERVING,
        Err(_) => NOT_SERVING,
    };
    Ok(stream::iter([Ok(json!({ "status": status }))]).boxed())
}

/// Returns the response with `answers`, which are of the type `message`.
fn respond(service: &ClientService, message: &'static str, answers: Messages) -> Response {
    const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');
    let frames = stream::unfold(Some((answers, service.phase())), move |state| async move {
        let (mut answers, mut phase) = state?;
        let answer = tokio::select! {
            answer = answers.next() => answer,
            _ = phase.wait_for(|phase| *phase == Phase::Closed) => Some(Err(Status::unavailable())),
        };
        let Status(code, text) = match answer {
            Some(Ok(answer)) => {
                let bytes = wire::encode(message, &answer);
                let len = u32::try_from(bytes.len()).expect("an answer is far below 4 GiB");
                let frame = [&[0][..], &len.to_be_bytes(), &bytes].concat();
                return Some((Frame::data(Bytes::from(frame)), Some((answers, phase))));
            }
            Some(Err(status)) => status,
            None => Status(0, String::new()),
        };
        let text = utf8_percent_encode(&text, ESCAPED).to_string();
        let mut trailers = HeaderMap::new();
        trailers.insert("grpc-status", code.into());
        trailers.insert("grpc-message", text.parse().expect("it is escaped"));
        Some((Frame::trailers(trailers), None))
    });
    let mut response = Response::new(Body::new(StreamBody::new(frames.map(Ok::<_, Infallible>))));
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, HeaderValue::from_static(GRPC));
    response
}
