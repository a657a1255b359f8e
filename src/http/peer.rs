//! The listener for the other nodes of the cluster. It maps each path to a call of [`Peer`], and does not interpret the bytes of
//! requests and answers.

use std::future::{pending, ready};

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::header::{CONNECTION, UPGRADE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use quorate_net::tls::names::Owner;
use quorate_raft::{
    CALL_LEN_MAX, Call, Peer, SNAPSHOT_PATH, SNAPSHOT_PROTOCOL, STREAM_PATH, STREAM_PROTOCOL,
};
use tokio::sync::watch;

use crate::listener::{ConnectionPlace, Phase};

/// Returns the router for requests from other nodes.
pub fn router(peer: Peer) -> Router {
    let calls = Call::ALL.into_iter().fold(Router::new(), |router, call| {
        let answer =
            move |State(peer): State<Peer>, owner: Option<Extension<Owner>>, body: Bytes| {
                answer(sent_by(peer, owner.as_deref()), call, body)
            };
        router.route(call.path(), post(answer))
    });
    let upgraded = |protocol| {
        get(move |State(peer): State<Peer>, request: Request| {
            ready(upgrade(peer, request, protocol))
        })
    };
    calls
        .route(STREAM_PATH, upgraded(STREAM_PROTOCOL))
        .route(SNAPSHOT_PATH, upgraded(SNAPSHOT_PROTOCOL))
        .layer(DefaultBodyLimit::max(CALL_LEN_MAX))
        .with_state(peer)
}

async fn answer(peer: Peer, call: Call, body: Bytes) -> Response {
    match peer.call(call, body).await {
        Ok(response) => response.into_response(),
        Err(error) => (StatusCode::CONFLICT, error.0).into_response(),
    }
}

/// Returns a handle that accepts only requests of `node`, if the certificate of the sender names one.
fn sent_by(peer: Peer, owner: Option<&Owner>) -> Peer {
    match owner {
        Some(Owner::Node(id)) => peer.only_from(*id),
        Some(Owner::User(_)) | None => peer,
    }
}

/// Upgrades the connection to `protocol`. `peer` serves the connection in a separate task, because the response to the upgrade request
/// must be sent first.
fn upgrade(peer: Peer, mut request: Request, protocol: &'static str) -> Response {
    let peer = sent_by(peer, request.extensions().get());
    let asked = request.headers().get(UPGRADE);
    let asked = asked.is_some_and(|asked| asked == protocol);
    let upgrade = request.extensions_mut().remove::<OnUpgrade>();
    let (true, Some(upgrade)) = (asked, upgrade) else {
        let reason = format!("this path accepts only connections that upgrade to {protocol}");
        return (StatusCode::UPGRADE_REQUIRED, reason).into_response();
    };
    // The upgraded connection counts as an open connection of the listener until it ends.
    let place = request.extensions_mut().remove::<ConnectionPlace>();
    let phase = request.extensions_mut().remove::<watch::Receiver<Phase>>();
    let serving = async move {
        match upgrade.await {
            // If the connection fails, `Peer` has already logged the reason.
            Ok(io) => drop(peer.serve(protocol, Box::new(TokioIo::new(io))).await),
            Err(error) => tracing::debug!("a peer connection was not upgraded: {error}"),
        }
    };
    tokio::spawn(async move {
        // A silent peer must not keep the data directory of a stopped node in use.
        tokio::select! {
            biased;
            () = serving => {}
            () = listener_closed(phase) => {}
        }
        drop(place);
    });
    let headers = [
        (CONNECTION, HeaderValue::from_static("upgrade")),
        (UPGRADE, HeaderValue::from_static(protocol)),
    ];
    (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
}

/// Waits until the listener is closed. Waits forever for a listener that reports no `phase`.
async fn listener_closed(phase: Option<watch::Receiver<Phase>>) {
    match phase {
        Some(mut phase) => drop(phase.wait_for(|phase| *phase == Phase::Closed).await),
        None => pending().await,
    }
}

#[cfg(test)]
mod tests;
