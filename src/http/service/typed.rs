//! Serves a typed request of etcd, with the same admission, tokens, budget and forwarding as a
//! request with a body. Each method has its own rules: see [`EtcdMethod`].

use std::pin::pin;

use axum::body::Body;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::Response as HttpResponse;
use http_body_util::{BodyExt, Full};
use tokio::time::timeout_at;
use tonic::Status;

use crate::access::Caller;
use crate::core::budget::SMALL_BYTES_MAX;
use crate::core::{ApiError, ClientRequest, Code, Matched, Result, deadline};
use crate::etcd::error;
use crate::etcd::method::{EtcdMethod, ReadMethod, WriteMethod};
use crate::gateway::json;
use crate::service::ClientService;
use crate::service::admission::{Admitted, Payload};
use crate::service::request_log::{Line, request_id};
use crate::service::spend::in_turns;

/// The response to a write.
enum Executed<T> {
    Here(T),
    ByLeader(HttpResponse),
}

impl ClientService {
    /// Returns the context for a request to `method`. `headers` have the token. The log output, the
    /// audit log and the leader know the method by its endpoint in the gateway.
    pub(crate) fn context(&self, method: EtcdMethod, headers: HeaderMap) -> Box<ClientRequest> {
        let (uri, id) = (Uri::from_static(method.path), request_id(&headers));
        Box::new(ClientRequest {
            route: Some(Matched {
                place: self.calls.places[method.path],
                rules: method.rules,
            }),
            is_of_etcd: true,
            ..ClientRequest::new(Method::POST, uri, headers, id, &self.app.limits)
        })
    }

    /// Returns the sender of `call`, if it may use the method.
    pub(crate) async fn identify(&self, mut call: Box<ClientRequest>) -> Result<Caller, Status> {
        match self.gate.admit(&mut call).await {
            Ok(()) => Ok(call.caller),
            Err(refused) => self.conclude(&call, None, Err(refused)),
        }
    }

    /// Returns whether the sender of `call` still has the permissions in it.
    pub(crate) fn is_unchanged(&self, call: &ClientRequest) -> bool {
        self.gate.is_unchanged(call)
    }

    /// Serves a read. `finish` gets the response within the turn of the read, if it has one.
    pub(crate) async fn read<R: ReadMethod, T>(
        &self,
        mut call: Box<ClientRequest>,
        request: &R,
        finish: impl Fn(&ClientRequest, R::Response) -> Result<T>,
    ) -> Result<T, Status> {
        let (_in_flight, line) = (self.app.meter.begin(), self.line(&call));
        let serving = async {
            let mut payload = Payload::<Body>::Message(request.encoded_len());
            let Admitted {
                mut turn,
                place: _held,
            } = self.admit(&mut call, &mut payload).await?;
            loop {
                let reading = pin!(async {
                    let response = request.serve(&self.app, &call).await;
                    // An error can also show data.
                    self.gate.confirm(&call)?;
                    finish(&call, response?)
                });
                let error = match in_turns(&call, turn.take(), reading).await {
                    Ok(found) => return Ok(found),
                    Err(error) => error,
                };
                call.drawn.lock().turn = None;
                Box::pin(self.wait_for_memory(&call, error)).await?;
            }
        };
        let result = serving.await;
        self.conclude(&call, line, result)
    }

    /// Serves a write. A follower forwards it as JSON.
    pub(crate) async fn write<W: WriteMethod>(
        &self,
        mut call: Box<ClientRequest>,
        request: &W,
    ) -> Result<W::Response, Status> {
        if W::METHOD.rules.is_audited {
            return Box::pin(self.write_audited(call, request)).await;
        }
        let (_in_flight, line) = (self.app.meter.begin(), self.line(&call));
        let serving = async {
            let mut payload = Payload::<Body>::Message(request.encoded_len());
            let Admitted { turn, place: _held } = self.admit(&mut call, &mut payload).await?;
            let here = || async {
                self.gate.confirm_write(&call).await?;
                let applied = request.serve(&self.app, &call).await?;
                Ok(Executed::Here(applied.response))
            };
            let body = || json::line(request);
            let writing = pin!(self.serve(&call, here, body, Executed::ByLeader));
            match in_turns(&call, turn, writing).await? {
                Executed::Here(response) => Ok(response),
                Executed::ByLeader(response) => Box::pin(self.of_json::<W>(&call, response)).await,
            }
        };
        let result = serving.await;
        self.conclude(&call, line, result)
    }

    /// Serves a write that the audit log records. It goes through the gateway, because that log has
    /// requests and responses as JSON.
    async fn write_audited<W: WriteMethod>(
        &self,
        call: Box<ClientRequest>,
        request: &W,
    ) -> Result<W::Response, Status> {
        let (body, line) = (Full::new(json::line(request)), self.line(&call));
        let response = self.respond(call, body).await;
        if let Some(line) = line {
            line.end(response.status());
        }
        let call = self.context(W::METHOD, HeaderMap::new());
        let result = self.of_json::<W>(&call, response).await;
        result.map_err(|refused| error::status(&call, &self.report(&call, refused)))
    }

    /// Counts and logs the end of a request.
    fn conclude<T>(
        &self,
        call: &ClientRequest,
        line: Option<Box<Line>>,
        result: Result<T>,
    ) -> Result<T, Status> {
        let result = result.map_err(|refused| error::status(call, &self.report(call, refused)));
        let status = result
            .as_ref()
            .map_or_else(json::http_status, |_| StatusCode::OK);
        let place = call.route.map(|route| route.place);
        self.app.meter.count(place, status, call.received.elapsed());
        if let Some(line) = line {
            line.end(status);
        }
        result
    }

    /// Reads the response of a gateway to a write.
    async fn of_json<W: WriteMethod>(
        &self,
        call: &ClientRequest,
        response: HttpResponse,
    ) -> Result<W::Response> {
        let lost = || ApiError::new(Code::CommitTimeout, "the response to the write is lost");
        let (head, body) = response.into_parts();
        let Ok(Ok(body)) = timeout_at(deadline(call).into(), body.collect()).await else {
            return Err(lost());
        };
        let body = body.to_bytes();
        if head.status.is_success() {
            let body = self.hold(call, body)?;
            let is_large = body.len() > SMALL_BYTES_MAX;
            let decoding = async { json::response::<W>(&body).ok_or_else(lost) };
            self.app.budget.run_if(is_large, decoding).await
        } else {
            Err(json::refusal(&body).unwrap_or_else(lost))
        }
    }
}
