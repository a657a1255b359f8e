//! The API of etcd over gRPC. Each call is translated into requests to the JSON gateway of the same node, so both have the same rules.
//!
//! | file | content |
//! |---|---|
//! | `wire`, `frames` | the encoding of messages, and their memory |
//! | `call` | the sender of a call, its limits, and the way to the gateway |
//! | `watch`, `renewals` | many watches, or many leases, in one call |
//! | `recipes` | the services for locks and elections |

mod call;
mod frames;
mod recipes;
mod renewals;
mod watch;
mod wire;

use std::convert::Infallible;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Request, StatusCode, Uri, Version, header};
use axum::response::{IntoResponse, Response};
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::{Value, json};

#[cfg(feature = "fuzzing")]
pub use self::wire::decode;

use self::call::{Messages, Origin, Sender, Status, UNIMPLEMENTED};
use self::frames::{Answers, MESSAGE_LEN_MAX, PUBLIC_LEN_MAX, Reader, encoded, transcoded};
use crate::core::JSON;
use crate::etcd;
use crate::listener::{Phase, Remote};
use crate::service::ClientService;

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

/// The ways in which a call ends early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// The call has one answer.
    Unary,
    /// The call has many answers, and its client resumes it after a transient fault.
    Stream,
    /// The same, but the client has asked for an error if the node has no leader.
    StreamWithLeader,
}

/// Answers a request at the listener for clients of etcd, with gRPC or with JSON.
pub async fn answer_etcd(
    service: ClientService,
    mut request: Request<Incoming>,
    remote: Remote,
) -> Response {
    let is_http2 = request.version() == Version::HTTP_2;
    let media = request.headers().get(header::CONTENT_TYPE);
    if is_http2 && media.is_some_and(|media| media.as_bytes().starts_with(GRPC.as_bytes())) {
        let answers = answer_grpc(service, request, remote).await;
        return respond(answers.unwrap_or_else(|refusal| stream::iter([Err(refusal)]).boxed()));
    }
    // HTTP/2 has the host in the target.
    let host = request
        .uri()
        .authority()
        .and_then(|host| host.as_str().parse::<HeaderValue>().ok());
    if let (Some(host), Some(target)) = (host, request.uri().path_and_query().cloned()) {
        request.headers_mut().insert(header::HOST, host);
        *request.uri_mut() = Uri::from(target);
    }
    if !is_http2 {
        return service.answer(etcd::adopt(request), Some(remote)).await;
    }
    let answer = answer_json(service, request, remote).await;
    answer.unwrap_or_else(|Status(code, text)| {
        let error = json!({ "error": text, "code": code, "message": text }).to_string();
        (
            StatusCode::SERVICE_UNAVAILABLE,
            [(header::CONTENT_TYPE, JSON)],
            error,
        )
            .into_response()
    })
}

/// Answers a request in JSON over HTTP/2. It counts towards the same limits as a call of gRPC.
async fn answer_json(
    service: ClientService,
    request: Request<Incoming>,
    remote: Remote,
) -> Result<Response, Status> {
    let (head, body) = request.into_parts();
    let origin = Origin::new(service.clone(), &head, remote);
    // The gateway decides whether the endpoint needs a token.
    let caller = origin.identify().await.ok();
    let call = origin.admit(caller)?;
    call.begin_work();
    let request = etcd::adopt(Request::from_parts(head, body));
    let response = tokio::select! {
        response = Box::pin(service.answer(request, Some(remote))) => response,
        status = call.expelled() => return Err(status),
    };
    let hold = move |frame| (&call, frame).1;
    Ok(response.map(|body| Body::new(body.map_frame(hold))))
}

async fn answer_grpc(
    service: ClientService,
    request: Request<Incoming>,
    remote: Remote,
) -> Result<Answers, Status> {
    let (head, body) = request.into_parts();
    let found = METHODS.iter().find(|[name, ..]| *name == head.uri.path());
    let Some(&[method, asked, answered, path]) = found else {
        return Err(Status(
            UNIMPLEMENTED,
            format!("etcdserver: {}", etcd::LEFT_OUT),
        ));
    };
    let kind = if !matches!(path, "watch" | "lease/keepalive") && !method.ends_with("Observe") {
        Kind::Unary
    } else if head
        .headers
        .get("hasleader")
        .is_some_and(|value| value == "true")
    {
        Kind::StreamWithLeader
    } else {
        Kind::Stream
    };
    let origin = Origin::new(service, &head, remote);
    drop(head);
    let (caller, len_max) = match path {
        "auth/authenticate" | "health" => (None, PUBLIC_LEN_MAX),
        _ => (Some(origin.identify().await?), MESSAGE_LEN_MAX),
    };
    let call = origin.admit(caller)?;
    let sender = call.clone();
    let mut reader = Reader::new(call.clone(), Body::new(body), asked, len_max);
    let answers = match path {
        "watch" => encoded(call.clone(), answered, watch::watches(sender, reader.all())),
        "lease/keepalive" => encoded(
            call.clone(),
            answered,
            renewals::renewals(sender, reader.all()),
        ),
        _ => {
            let answering = async move {
                let request = reader.one().await?;
                // The library then discards whatever else the client sends.
                drop(reader);
                let messages = match path {
                    "" => recipes::run(sender.clone(), method, request).await?,
                    "health" => health(&sender, &request.message).await?,
                    _ => {
                        let answer = sender.send(path, &request.message).await?;
                        return Ok(transcoded(sender, answered, answer).into_stream().boxed());
                    }
                };
                Ok::<_, Status>(encoded(sender, answered, messages))
            };
            stream::once(answering).try_flatten().boxed()
        }
    };
    Ok(supervised(call, kind, answers))
}

/// Returns `answers` until the call must end.
fn supervised(call: Sender, kind: Kind, answers: Answers) -> Answers {
    let end = async move {
        let service = &call.origin.service;
        let mut phase = service.phase();
        let (last_phase, stopped) = match kind {
            // This text tells the client that its write may have been applied.
            Kind::Unary => (Phase::Closing, Status::unavailable("request timed out")),
            Kind::Stream | Kind::StreamWithLeader => (Phase::Draining, Status::stopped()),
        };
        tokio::select! {
            biased;
            _ = phase.wait_for(|phase| *phase > last_phase) => stopped,
            () = service.leader_lost(), if kind == Kind::StreamWithLeader => Status::no_leader(),
            status = call.expelled() => status,
        }
    };
    let all = stream::unfold(
        (answers, end.boxed()),
        move |(mut answers, mut end)| async move {
            let answer = tokio::select! {
                biased;
                status = &mut end => Err(status),
                answer = answers.next() => match answer? {
                    // A request also fails in this way during an election, which a stream must outlast.
                    Err(status) if kind != Kind::Unary && status == Status::no_leader() => Err(Status::interrupted()),
                    answer => answer,
                },
            };
            Some((answer, (answers, end)))
        },
    );
    all.boxed()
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

/// Returns the response with `answers`, and with the status of the call after them.
fn respond(answers: Answers) -> Response {
    const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');
    let frames = stream::unfold(Some(answers), |answers| async move {
        let mut answers = answers?;
        let Status(code, text) = match answers.next().await {
            Some(Ok(answer)) => return Some((Frame::data(answer), Some(answers))),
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
