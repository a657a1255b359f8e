//! Answers the peers of a simulated node over HTTP. The listener of the product is in a crate above this one.

use std::convert::Infallible;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;

use crate::peer::Peer;
use crate::sim::net::io::Listener;
use crate::wire::{Call, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, STREAM_PROTOCOL};

/// Runs as long as the node.
pub(crate) async fn serve(peer: Peer, listener: Listener) -> Infallible {
    loop {
        let (io, peer) = (TokioIo::new(listener.accept().await), peer.clone());
        let service = service_fn(move |request| answer(peer.clone(), request));
        let connection = http1::Builder::new().serve_connection(io, service);
        tokio::spawn(connection.with_upgrades());
    }
}

async fn answer(peer: Peer, request: Request<Incoming>) -> hyper::Result<Response<Full<Bytes>>> {
    let path = request.uri().path();
    let Some(call) = Call::ALL.into_iter().find(|call| call.path() == path) else {
        tokio::spawn(serve_upgraded(peer, request));
        return Ok(response(StatusCode::SWITCHING_PROTOCOLS, Bytes::new()));
    };
    let body = request.into_body().collect().await?.to_bytes();
    Ok(match peer.call(call, body).await {
        Ok(body) => response(StatusCode::OK, body),
        Err(error) => response(StatusCode::CONFLICT, error.0.into()),
    })
}

async fn serve_upgraded(peer: Peer, request: Request<Incoming>) {
    let protocol = match request.uri().path() {
        SNAPSHOT_PATH => SNAPSHOT_PROTOCOL,
        _ => STREAM_PROTOCOL,
    };
    if let Ok(io) = hyper::upgrade::on(request).await {
        // If the connection fails, `Peer` has already logged the reason.
        drop(peer.serve(protocol, Box::new(TokioIo::new(io))).await);
    }
}

fn response(status: StatusCode, body: Bytes) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = status;
    response
}
