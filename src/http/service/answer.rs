//! Takes a request over HTTP through the steps of the service, from its head to its response.

use std::fmt::Display;

use axum::http::{Request, Version, header};
use axum::response::Response as HttpResponse;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::Either;
use hyper::body::Body as HttpBody;
use quorate_net::tls::names::Owner;

use crate::core::{ApiError, ClientRequest, LENGTH_HEADER, Turn, values};
use crate::gateway;
use crate::input::discard_body;
use crate::listener::Remote;
use crate::service::admission::{Admitted, NotAdmitted, Payload};
use crate::service::request_log::request_id;
use crate::service::{ClientService, audit, end_mark, site};

impl ClientService {
    /// Answers one request.
    pub fn answer(
        &self,
        request: Request<impl HttpBody<Data = Bytes, Error: Display>>,
        remote: Option<Remote>,
    ) -> impl Future<Output = HttpResponse> {
        let (mut head, body) = request.into_parts();
        let is_old = head.version < Version::HTTP_11;
        let request_id = request_id(&head.headers);
        let lacks_chunks = is_old || values(&head.headers, LENGTH_HEADER).next().is_some();
        // The request is boxed, because futures that contain it would copy it several times.
        let mut call = Box::new(ClientRequest {
            needs_length: lacks_chunks && !end_mark::is_wanted(&head.headers),
            certificate: head.extensions.remove::<Owner>(),
            route: self.router.find(&head.method, head.uri.path()),
            ..ClientRequest::new(
                head.method,
                head.uri,
                head.headers,
                request_id,
                &self.app.limits,
            )
        });
        // The client listener takes requests in the protocol of etcd only as other nodes forward them.
        let has_etcd_route = call
            .route
            .is_some_and(|route| route.place >= self.etcd_from);
        call.is_of_etcd = head.extensions.get::<gateway::OfEtcd>().is_some()
            || (has_etcd_route && call.is_forwarded());
        call.route = call.route.filter(|_| has_etcd_route == call.is_of_etcd);
        if head.version < Version::HTTP_2 {
            call.occupies_connection_from = remote.map(|remote| remote.address.ip());
        }
        let remote = remote.filter(|remote| remote.is_encrypted || call.rules().is_audited);
        call.remote = remote.map(|remote| remote.address);
        let line = self.line(&call);
        let answering = match site::check_host(head.version, &call.headers) {
            Ok(()) => Either::Left(self.respond(call, body)),
            Err(refused) => Either::Right(Box::pin(async move {
                let _in_flight = self.app.meter.begin();
                self.turn_away(&call, refused, Payload::Body(Some(body)))
                    .await
            })),
        };
        answering.map(|response| {
            if let Some(line) = line {
                line.end(response.status());
            }
            response
        })
    }

    /// Admits and answers the request `call`, whose `body` is not read yet.
    pub(super) async fn respond(
        &self,
        mut call: Box<ClientRequest>,
        body: impl HttpBody<Data = Bytes, Error: Display>,
    ) -> HttpResponse {
        let _in_flight = self.app.meter.begin();
        let mut payload = Payload::Body(Some(body));
        let response = match self.admit(&mut call, &mut payload).await {
            Ok(Admitted { turn, place: _held }) => {
                if call.rules().is_audited {
                    return Box::pin(self.act(call, turn)).await;
                }
                if self.router.lacks_handler(&call) {
                    let here = || self.serve_joined(&call);
                    Box::pin(self.serve_in_budget(&call, turn, here)).await
                } else {
                    self.serve_in_budget(&call, turn, || self.route(&call))
                        .await
                }
            }
            Err(NotAdmitted::Refused(refused)) => {
                return Box::pin(self.turn_away(&call, refused, payload)).await;
            }
            Err(NotAdmitted::Dropped(error)) => Err(error),
        };
        self.finish(&call, response)
    }

    /// Answers a request that is refused, perhaps before its body is read.
    async fn turn_away(
        &self,
        call: &ClientRequest,
        refused: ApiError,
        payload: Payload<impl HttpBody<Data = Bytes, Error: Display>>,
    ) -> HttpResponse {
        // If the request has an `Expect` header, the client waits for permission and has not sent the body yet.
        if let Payload::Body(Some(body)) = payload
            && !call.headers.contains_key(header::EXPECT)
        {
            discard_body(body, &self.app.limits).await;
        }
        let response = self.finish(call, Err(refused));
        if call.rules().is_audited && call.caller.name().is_some() {
            return audit::note(&self.app.raft, call, response).await;
        }
        response
    }

    /// Serves a request that the audit log may record, and writes the line for the audit log (see [`audit`]). Both happen in a
    /// separate task, so that the line is written even if the client disconnects.
    async fn act(&self, call: Box<ClientRequest>, turn: Option<Turn>) -> HttpResponse {
        let edge = self.clone();
        let acting = tokio::spawn(async move {
            let response = edge
                .serve_in_budget(&call, turn, || edge.route(&call))
                .await;
            let response = edge.finish(&call, response);
            audit::note(&edge.app.raft, &call, response).await
        });
        acting.await.expect("an act does not panic")
    }
}
