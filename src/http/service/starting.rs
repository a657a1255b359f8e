//! Answers while the node is starting. Health checks then report that the node is alive but not ready, and name the
//! condition that the node is waiting for. Most nodes start within a moment, so a request that arrives in the first seconds waits until
//! the node has started. A start takes longer if the disk is full, or if the node must fetch its state from another node. In this case,
//! a process manager must not restart the node, because the next start would wait for the same condition.

use std::convert::Infallible;
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::http::{HeaderMap, HeaderValue, Method, Request, Uri, header};
use axum::response::{IntoResponse, Response as HttpResponse};
use bytes::Bytes;
use futures_util::future::Either;
use hyper::body::Body as HttpBody;
use serde_json::json;
use tokio::sync::{SetOnce, watch};
use tokio::time::timeout_at;

use crate::admin::pages::lines;
use crate::core::{ClientRequest, Code, Limits, NODE, Problem, REQUEST_ID};
use crate::input::discard_body;
use crate::listener::{Refused, Remote};
use crate::service::ClientService;
use crate::service::listener_errors::{refusal, wire_bytes};
use crate::service::request_log::request_id;

/// Time after the start of the process during which requests wait until the node is ready. Later requests are refused
/// immediately.
const PATIENCE: Duration = Duration::from_secs(5);

/// Answers requests from the time when the node begins to listen. Once the node has started, passes all requests to its
/// [`ClientService`].
pub struct Starting {
    edge: SetOnce<ClientService>,
    node: u64,
    /// Condition that the start of the node is currently waiting for.
    stage: watch::Receiver<&'static str>,
    since: Instant,
    limits: Arc<Limits>,
}

impl Starting {
    /// Creates the service for the node with the id `node`. `stage` contains the condition that the start of the node is
    /// currently waiting for.
    pub fn new(node: u64, stage: watch::Receiver<&'static str>, limits: Arc<Limits>) -> Starting {
        Starting {
            edge: SetOnce::new(),
            node,
            stage,
            since: Instant::now(),
            limits,
        }
    }

    /// Passes all further requests to `edge`. The caller must do this exactly once, when the node has started.
    pub fn open(&self, edge: ClientService) {
        assert!(self.edge.set(edge).is_ok(), "a node starts once");
    }

    /// Waits until the node has started, and then runs [`ClientService::measure_lag`].
    pub async fn measure_lag(&self) -> Infallible {
        self.edge.wait().await.measure_lag().await
    }

    /// Answers one request.
    pub fn answer(
        &self,
        request: Request<impl HttpBody<Data = Bytes, Error: Display>>,
        remote: Option<Remote>,
    ) -> impl Future<Output = HttpResponse> {
        match self.edge.get() {
            Some(edge) => Either::Left(edge.answer(request, remote)),
            None => Either::Right(Box::pin(self.answer_early(request, remote))),
        }
    }

    /// Answers a request that arrived before the node had started.
    async fn answer_early(
        &self,
        request: Request<impl HttpBody<Data = Bytes, Error: Display>>,
        remote: Option<Remote>,
    ) -> HttpResponse {
        if let Some(response) = self.probe(&request) {
            return self.mark(response, &request_id(request.headers()));
        }
        match timeout_at((self.since + PATIENCE).into(), self.edge.wait()).await {
            Ok(edge) => edge.answer(request, remote).await,
            Err(_) => {
                let (head, body) = request.into_parts();
                discard_body(body, &self.limits).await;
                let call = self.request(head.method, head.uri, head.headers);
                let detail = format!("this node is starting: {}", *self.stage.borrow());
                self.refused(&call, &Problem::new(Code::NotReady, detail))
            }
        }
    }

    /// Returns the bytes of the response to a connection or a request head that the listener refuses.
    pub fn refuse(&self, refused: Refused) -> Bytes {
        // Nothing is known about the request, not even its method.
        let call = self.request(Method::GET, Uri::from_static("/"), HeaderMap::new());
        let problem = refusal(refused);
        wire_bytes(match self.edge.get() {
            Some(edge) => edge.finish(&call, Err(problem.into())),
            None => self.refused(&call, &problem),
        })
    }

    fn request(&self, method: Method, uri: Uri, headers: HeaderMap) -> ClientRequest {
        let id = request_id(&headers);
        ClientRequest::new(method, uri, headers, id, &self.limits)
    }

    /// Returns the response if the request is a health check. Returns `None` for any other request.
    fn probe(&self, request: &Request<impl HttpBody>) -> Option<HttpResponse> {
        let is_probe = [Method::GET, Method::HEAD].contains(request.method());
        let response = match request.uri().path() {
            "/livez" if is_probe => lines(&[("core", None)]),
            "/readyz" if is_probe => {
                let waits = self.stage.borrow().to_string();
                lines(&[("core", None), ("started", Some(waits))])
            }
            _ => return None,
        };
        Some(response.into_response())
    }

    fn refused(&self, call: &ClientRequest, problem: &Problem) -> HttpResponse {
        let raft = json!({"node": self.node, "leader": null, "term": "0", "index": "0"});
        self.mark(problem.render(call, &raft), &call.request_id)
    }

    fn mark(&self, mut response: HttpResponse, id: &str) -> HttpResponse {
        let headers = response.headers_mut();
        headers.insert(NODE, self.node.into());
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert(
            REQUEST_ID,
            HeaderValue::from_str(id).expect("checked or made as visible ASCII"),
        );
        response
    }
}

#[cfg(test)]
mod tests;
