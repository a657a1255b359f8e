//! Decodes the request of an endpoint, calls its method, and encodes the response.

use axum::body::Body;
use axum::http::StatusCode;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use quorate_etcd::health_check_response::ServingStatus;
use quorate_etcd::watch_request::RequestUnion;
use quorate_etcd::{HealthCheckRequest, Message, RangeRequest, WatchRequest, WatchResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tonic::Code;

use super::json::{Streamed, line, request};
use crate::app::Shared;
use crate::core::budget::{SMALL_BYTES_MAX, convert};
use crate::core::{ClientRequest, JSON, Response, Result};
use crate::etcd::cluster::VERSION;
use crate::etcd::error::error;
use crate::etcd::method::{Applied, ReadMethod, WriteMethod};
use crate::etcd::range::FoundRange;
use crate::etcd::watch::{Opened, Update, Watch, response_at};
use crate::watch::events::endless;

/// Number of quiet intervals after which a client gets a notice of progress without having asked.
/// An idle connection would be closed.
const QUIET_MAX: u32 = 6;

pub async fn read<R>(app: &Shared, call: &ClientRequest) -> Result
where
    R: ReadMethod<Response: Serialize> + DeserializeOwned,
{
    Ok(Response::json(&request::<R>(call)?.serve(app, call).await?))
}

/// Serves a read whose request has no fields, and ignores the body.
pub async fn show<R: ReadMethod<Response: Serialize>>(
    app: &Shared,
    call: &ClientRequest,
) -> Result {
    Ok(Response::json(&R::default().serve(app, call).await?))
}

pub async fn write<W: WriteMethod>(app: &Shared, call: &ClientRequest) -> Result {
    let Applied { index, response } = request::<W>(call)?.serve(app, call).await?;
    let is_large = response.encoded_len() > SMALL_BYTES_MAX;
    let encoding = async move {
        if W::IS_STREAMED {
            line(&Streamed { result: response })
        } else {
            line(&response)
        }
    };
    let response = Response::bytes(JSON, app.budget.run_if(is_large, encoding).await);
    Ok(match index {
        Some(index) => response.index(index),
        None => response,
    })
}

pub async fn range(app: &Shared, call: &ClientRequest) -> Result {
    let FoundRange { message, pages } = request::<RangeRequest>(call)?.serve(app, call).await?;
    let text = line(&message);
    let Some(pages) = pages else {
        return Ok(Response::bytes(JSON, text));
    };
    // The keys become the last field of the object.
    let open = text.slice(..text.len() - "}\n".len());
    let mut separator = ",\"kvs\":[";
    let pages = pages.encode(move |page| {
        let mut text = Vec::new();
        for row in page {
            text.extend_from_slice(std::mem::replace(&mut separator, ",").as_bytes());
            serde_json::to_writer(&mut text, &row).expect("messages are JSON");
        }
        text.shrink_to_fit();
        text.into()
    });
    let close = stream::iter([Ok(Bytes::from_static(b"]}\n"))]);
    let pieces = stream::iter([Ok(open)]).chain(pages).chain(close);
    Ok(Response::stream(JSON, Body::from_stream(pieces)))
}

/// Creates one watch, whose responses are lines.
pub async fn watch(app: &Shared, call: &ClientRequest) -> Result {
    let Some(RequestUnion::CreateRequest(create)) = request::<WatchRequest>(call)?.request_union
    else {
        return Err(error(
            Code::Unimplemented,
            "a request can only create a watch",
        ));
    };
    let Opened { created, watch } = create.serve(app, call).await?;
    if watch.is_none() {
        return Ok(Response::json(&Streamed { result: created }));
    }
    let watch_id = create.watch_id;
    let encode = move |response| {
        let result = WatchResponse {
            watch_id,
            ..response
        };
        convert(result.encoded_len(), || line(&Streamed { result }))
    };
    let quiet_max = if create.progress_notify { 1 } else { QUIET_MAX };
    let rest = stream::unfold((app.clone(), watch), move |(app, watch)| async move {
        let mut watch = watch?;
        let response = next_response(&app, &mut watch, quiet_max).await?;
        let watch = (!response.canceled).then_some(watch);
        Some((encode(response), (app, watch)))
    });
    Ok(endless(app, JSON, encode(created), rest))
}

async fn next_response(app: &Shared, watch: &mut Watch, quiet_max: u32) -> Option<WatchResponse> {
    for _ in 0..quiet_max {
        if let Update::Response(response) = watch.next().await? {
            return Some(response);
        }
    }
    Some(response_at(app, watch.revision()))
}

pub async fn version(_: &Shared, _: &ClientRequest) -> Result {
    Ok(Response::json(
        &json!({ "etcdserver": VERSION, "etcdcluster": "3.5.0" }),
    ))
}

pub async fn health(app: &Shared, call: &ClientRequest) -> Result {
    let mut parameters = call.uri.query().unwrap_or_default().split('&');
    // This is etcd's probe for liveness, which must not depend on a majority.
    let failure = if parameters.any(|parameter| parameter == "serializable=true") {
        app.raft.status().fault
    } else {
        let checked = HealthCheckRequest::default().serve(app, call).await?;
        let has_failed = checked.status() != ServingStatus::Serving;
        has_failed.then(|| app.obstacle().unwrap_or("RAFT NO LEADER".to_owned()))
    };
    Ok(match failure {
        None => Response::json(&json!({ "health": "true", "reason": "" })),
        Some(reason) => Response::json(&json!({ "health": "false", "reason": reason }))
            .status(StatusCode::SERVICE_UNAVAILABLE),
    })
}

/// Tells another node the URL of the gateway of this one. It is null if there is none.
pub async fn url(app: &Shared, _: &ClientRequest) -> Result {
    Ok(Response::json(&app.etcd_url))
}
