//! The steps before and after every handler. [`ClientService`] gives a request an id, finds its
//! route, admits it, serves it within the budget of the node or forwards it to the leader, and
//! finishes the response. The calls of gRPC take the same steps in [`typed`].

mod admission;
mod audit;
mod calls;
mod end_mark;
mod finish;
mod forward;
mod gate;
mod listener_errors;
mod overload;
mod probe;
pub mod request_log;
pub mod site;
pub mod spend;
pub mod starting;
mod typed;
mod unmatched;

use std::convert::Infallible;
use std::fmt::Display;
use std::sync::{Arc, LazyLock};

use axum::body::Body;
use axum::http::{Method, Request, Version, header};
use axum::response::Response as HttpResponse;
use bytes::Bytes;
use futures_util::future::Either;
use futures_util::{FutureExt, StreamExt};
use hyper::body::Body as HttpBody;
use quorate_client::Pool;
use quorate_net::tls::names::Owner;
use tokio::sync::watch;

use crate::admin::pages::render;
use crate::app::{App, Served, Shared};
use crate::core::peers::Peers;
use crate::core::{
    ApiError, Budget, ClientRequest, LENGTH_HEADER, Limits, Repeat, Response, Result, Share,
    StateAccess, Turn, values,
};
use crate::input::discard_body;
use crate::listener::{ConnectionLimits, Endless, Phase, Remote};
use crate::routes::Router;
use crate::service::admission::{Admitted, NotAdmitted, Payload};
use crate::service::calls::Calls;
use crate::service::gate::Gate;
use crate::service::overload::LoadLimits;
use crate::service::request_log::{Line, request_id};
use crate::service::unmatched::answer_unmatched;
use crate::streams::Quota;
use crate::watch::hub::Hub;
use crate::{endpoints, gateway};

/// The HTTP API for clients. Clones share their state.
#[derive(Clone)]
pub struct ClientService {
    app: Shared,
    router: Arc<Router>,
    /// Position of the first route for clients of etcd. These routes follow all others.
    etcd_from: usize,
    load: Arc<LoadLimits>,
    gate: Arc<Gate>,
    calls: Arc<Calls>,
}

impl ClientService {
    /// Creates the service with the shared state `app`.
    pub fn new(app: App) -> ClientService {
        ClientService::of_node(app, None, None)
    }

    /// Does the same for a program that knows the commit from which it was built, or the limits of its listeners.
    #[doc(hidden)]
    pub fn of_node(
        app: App,
        commit: Option<&'static str>,
        connections: Option<ConnectionLimits>,
    ) -> ClientService {
        let is_in_laboratory = app.laboratory.is_some();
        let routes = endpoints::of_node(&app.limits, is_in_laboratory);
        let etcd_from = routes.listed().len();
        let routes = routes.merge(gateway::routes());
        let calls = Arc::new(Calls::new(&app.limits, &routes));
        let (router, meter) = routes.into_router();
        let limits = app.limits.clone();
        let requires_tokens = app.access.requires_tokens;
        let describe = move || {
            let routes = endpoints::of_node(&limits, is_in_laboratory);
            render(&routes, &limits, requires_tokens)
        };
        let description = LazyLock::new(Box::new(describe) as Box<dyn FnOnce() -> _ + Send>);
        let connector = app.tls.as_ref().map(|tls| tls.connector().clone());
        let needs_encryption = app.tls.as_ref().is_some_and(|tls| !tls.accepts_plain());
        let (laboratory, silence_max) = (app.laboratory.clone(), app.silence_max);
        let new_peers = move || {
            let (connector, laboratory) = (connector.clone(), laboratory.clone());
            let pool = Pool::between_nodes(connector, needs_encryption, laboratory);
            Peers::new(pool.connecting_within(silence_max))
        };
        let peers = new_peers();
        let budget = Budget::new(app.limits.bodies_bytes_max);
        let app = Arc::new(Served {
            state: StateAccess::new(app.raft.clone(), budget.clone()),
            budget,
            watches: Quota::new("watches", &app.limits, connections),
            app: app.without_state(),
            commit,
            meter,
            peers,
            access_changes: tokio::sync::Mutex::default(),
            large_writes: tokio::sync::Mutex::default(),
            closing: Arc::default(),
            key_changes: Hub::default(),
            ledger_changes: Hub::default(),
            key_watches: Arc::default(),
            etcd_urls: Default::default(),
            description,
        });
        let probe = probe::over(new_peers, Arc::downgrade(&app));
        app.raft.set_client_probe(probe);
        ClientService {
            router: Arc::new(router),
            etcd_from,
            load: Arc::new(LoadLimits::new(app.limits.clone(), app.raft.clone())),
            calls,
            gate: Arc::new(Gate::new(&app)),
            app,
        }
    }

    /// Measures the scheduling delay of the threads that run this future. The future should run on the threads that call
    /// [`ClientService::answer`]. Never returns.
    pub async fn measure_lag(&self) -> Infallible {
        self.load.measure_lag().await
    }

    /// Returns an empty share of the memory for bodies.
    pub(crate) fn share(&self) -> Share {
        self.budget().share()
    }

    pub(crate) fn budget(&self) -> &Arc<Budget> {
        &self.app.budget
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.app.limits
    }

    pub(crate) fn phase(&self) -> watch::Receiver<Phase> {
        self.app.phase.clone()
    }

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

    /// Begins the log line of `call`, if the node logs requests.
    fn line(&self, call: &ClientRequest) -> Option<Box<Line>> {
        let is_logged = self.app.request_log && !probe::is_probe(call);
        is_logged.then(|| Box::new(Line::new(call)))
    }

    /// Admits and answers the request `call`, whose `body` is not read yet.
    async fn respond(
        &self,
        mut call: Box<ClientRequest>,
        body: impl HttpBody<Data = Bytes, Error: Display>,
    ) -> HttpResponse {
        let _in_flight = self.app.meter.begin();
        let mut payload = Payload::Body(Some(body));
        let answer = match self.admit(&mut call, &mut payload).await {
            Ok(Admitted { turn, place: _held }) => {
                if call.rules().is_audited {
                    return Box::pin(self.act(call, turn)).await;
                }
                self.serve_in_budget(&call, turn).await
            }
            Err(NotAdmitted::Refused(refused)) => {
                return Box::pin(self.turn_away(&call, refused, payload)).await;
            }
            Err(NotAdmitted::Dropped(error)) => Err(error),
        };
        self.finish(&call, answer)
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
            let response = edge.serve_in_budget(&call, turn).await;
            let response = edge.finish(&call, response);
            audit::note(&edge.app.raft, &call, response).await
        });
        acting.await.expect("an act does not panic")
    }

    /// Serves the request on this node by calling its handler.
    pub(crate) async fn route(&self, call: &ClientRequest) -> Result {
        let is_read = call.rules().repeat == Repeat::Read;
        if !is_read {
            self.gate.confirm_write(call).await?;
        }
        let Some(matched) = call.route else {
            let allowed = self.router.allowed(call.uri.path(), ..self.etcd_from);
            return answer_unmatched(call, allowed);
        };
        let answer = self.router.serve(&self.app, call, matched).await;
        // An error can also show data, for example that a key does not exist.
        if is_read && !matches!(answer, Err(ApiError::NotLeader { .. })) {
            self.gate.confirm(call)?;
        }
        answer.map(|answer| match call.method {
            Method::HEAD => answer.without_body(),
            _ if answer.response.extensions().get::<Endless>().is_some() => {
                self.guard(call, answer)
            }
            _ => answer,
        })
    }

    /// Ends an endless answer as soon as the sender of `call` has lost a permission. The check follows the read of each piece, so the access
    /// list is never older than the piece.
    fn guard(&self, call: &ClientRequest, mut answer: Response) -> Response {
        let call = ClientRequest {
            certificate: call.certificate.clone(),
            caller: call.caller.clone(),
            route: call.route,
            ..ClientRequest::new(
                call.method.clone(),
                call.uri.clone(),
                call.headers.clone(),
                call.request_id.clone(),
                &self.app.limits,
            )
        };
        let gate = Arc::clone(&self.gate);
        let is_permitted = move |_: &_| std::future::ready(gate.is_unchanged(&call));
        let pieces = std::mem::take(answer.response.body_mut()).into_data_stream();
        *answer.response.body_mut() = Body::from_stream(pieces.take_while(is_permitted));
        answer
    }
}
