//! The API of etcd over gRPC.
//!
//! The framing is not that of tonic, which reserves memory for the length that a client announces,
//! and needs a whole response in memory.
//!
//! | file | content |
//! |---|---|
//! | `call` | the sender of a call, its limits, and the way to the service |
//! | `frames` | the framing of messages, and their memory |
//! | `watch`, `renewals` | many watches, or many leases, in one call |
//! | `recipes` | the services for locks and elections |
//! | `candidate` | a call that waits in their queue, or leaves it |
//! | `methods` | the list of the methods |

mod call;
mod candidate;
mod frames;
mod methods;
mod recipes;
mod renewals;
mod watch;

use std::convert::Infallible;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Request, Uri, Version, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::future::OptionFuture;
use futures_util::{FutureExt, Stream, StreamExt, TryFutureExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use tokio::time::sleep_until;
use tonic::Status;
use tonic::metadata::GRPC_CONTENT_TYPE;

use self::call::{Kind, Origin, Sender, interrupted, no_leader, stopped, unavailable};
use self::frames::{MESSAGE_LEN_MAX, PUBLIC_LEN_MAX, Reader};
use crate::etcd::error::LEFT_OUT;
use crate::gateway;
use crate::listener::{Phase, Remote};
use crate::service::ClientService;

/// Answers a request at the listener for clients of etcd, with gRPC or with JSON.
pub async fn answer_etcd(
    service: ClientService,
    mut request: Request<Incoming>,
    remote: Remote,
) -> Response {
    let is_http2 = request.version() == Version::HTTP_2;
    let media = request.headers().get(header::CONTENT_TYPE);
    if is_http2 && media.is_some_and(|media| media.as_bytes().starts_with(b"application/grpc")) {
        let response = answer_grpc(service, request, remote).await;
        return response.unwrap_or_else(Status::into_http);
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
    // The boxes keep the future of a call of gRPC small.
    if !is_http2 {
        return Box::pin(service.answer(gateway::adopt(request), Some(remote))).await;
    }
    let response = Box::pin(answer_json(service, request, remote)).await;
    response.unwrap_or_else(|status| gateway::json::render(&status).into_response())
}

/// Answers a request in JSON over HTTP/2. It counts towards the same limits as a call of gRPC.
async fn answer_json(
    service: ClientService,
    request: Request<Incoming>,
    remote: Remote,
) -> Result<Response, Status> {
    let (head, body) = request.into_parts();
    let origin = Origin::new(service.clone(), &head, remote, Kind::Unary);
    // The gateway decides whether the endpoint needs a token.
    let caller = origin.identify().await.ok();
    let call = origin.admit(caller)?;
    call.begin_work();
    let request = gateway::adopt(Request::from_parts(head, body));
    let response = tokio::select! {
        response = Box::pin(service.answer(request, Some(remote))) => response,
        status = call.expelled() => return Err(status),
    };
    let hold = move |frame| (&call, frame).1;
    Ok(response.map(|body| Body::new(body.map_frame(hold))))
}

/// Answers a call. An error from here has no headers before it, which lets the client's own policy
/// of retries apply.
async fn answer_grpc(
    service: ClientService,
    request: Request<Incoming>,
    remote: Remote,
) -> Result<Response, Status> {
    let (head, body) = request.into_parts();
    let Some((kind, serve)) = methods::find(head.uri.path()) else {
        return Err(Status::unimplemented(format!("etcdserver: {LEFT_OUT}")));
    };
    let origin = Origin::new(service, &head, remote, kind);
    drop(head);
    let (caller, len_max) = match kind {
        Kind::Public => (None, PUBLIC_LEN_MAX),
        Kind::Unary | Kind::Stream => (Some(origin.identify().await?), MESSAGE_LEN_MAX),
    };
    let call = origin.admit(caller)?;
    let serving = serve(
        call.clone(),
        Reader::new(call.clone(), Body::new(body), len_max),
    );
    let mut end = end_of(call).boxed();
    if kind == Kind::Stream {
        // The headers go out at once, because some clients send no request before they have them.
        let frames = serving.try_flatten_stream().map(|frame| match frame {
            // A request also fails in this way during an election, which a stream must outlast.
            Err(status) if status.message() == no_leader().message() => Err(interrupted()),
            frame => frame,
        });
        return Ok(respond(frames, end));
    }
    let frames = tokio::select! {
        biased;
        status = &mut end => return Err(status),
        frames = serving => frames?,
    };
    Ok(respond(frames, end))
}

/// Returns when the call must end early.
async fn end_of(call: Sender) -> Status {
    let Origin {
        service,
        kind,
        deadline,
        needs_leader,
        ..
    } = &call.origin;
    let mut phase = service.phase();
    let (last_phase, stopped): (_, fn() -> Status) = match kind {
        // This text tells the client that its write may have been applied.
        Kind::Unary | Kind::Public => (Phase::Closing, || unavailable("request timed out")),
        Kind::Stream => (Phase::Draining, stopped),
    };
    let overdue = OptionFuture::from(deadline.map(|deadline| sleep_until(deadline.into())));
    tokio::select! {
        biased;
        _ = phase.wait_for(|phase| *phase > last_phase) => stopped(),
        () = service.leader_lost(), if *needs_leader => no_leader(),
        Some(()) = overdue => Status::deadline_exceeded("context deadline exceeded"),
        status = call.expelled() => status,
    }
}

/// Returns the response with the `frames` until `end`, and with the status of the call after them.
fn respond(
    frames: impl Stream<Item = Result<Bytes, Status>> + Unpin + Send + 'static,
    end: impl Future<Output = Status> + Unpin + Send + 'static,
) -> Response {
    let frames = stream::unfold(Some((frames, end)), |open| async move {
        let (mut frames, mut end) = open?;
        let next = tokio::select! {
            biased;
            status = &mut end => Some(Err(status)),
            next = frames.next() => next,
        };
        let status = match next {
            Some(Ok(frame)) => return Some((Frame::data(frame), Some((frames, end)))),
            Some(Err(status)) => status,
            None => Status::ok(""),
        };
        let mut trailers = HeaderMap::new();
        status
            .add_header(&mut trailers)
            .expect("the text is escaped");
        Some((Frame::trailers(trailers), None))
    });
    let mut response = Response::new(Body::new(StreamBody::new(frames.map(Ok::<_, Infallible>))));
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, GRPC_CONTENT_TYPE);
    response
}
