//! The steps before and after every handler. [`ClientService`] gives a request an id, finds its
//! route, admits it, serves it within the budget of the node or forwards it to the leader, and
//! finishes the response. Requests over HTTP take these steps in [`answer`], and the calls of gRPC in [`typed`].

mod admission;
mod answer;
mod audit;
mod calls;
mod end_mark;
mod finish;
mod forward;
mod gate;
mod joined;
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
use std::sync::{Arc, LazyLock};

use axum::body::Body;
use axum::http::Method;
use futures_util::StreamExt;
use quorate_client::Pool;
use quorate_raft::{RaftHandle, Status};
use tokio::sync::watch;

use crate::admin::pages::{failed_checks, render};
use crate::app::{App, Served, Shared};
use crate::core::peers::Peers;
use crate::core::{
    ApiError, Budget, ClientRequest, Limits, Repeat, Response, Result, Share, StateAccess,
};
use crate::listener::{Endless, Phase};
use crate::routes::Router;
use crate::service::calls::Calls;
use crate::service::gate::Gate;
use crate::service::overload::LoadLimits;
use crate::service::request_log::Line;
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
    /// Creates the service of the node `raft`.
    pub fn new(app: App, raft: &RaftHandle) -> ClientService {
        let is_in_laboratory = app.laboratory.is_some();
        let routes = endpoints::of_node(&app.limits, is_in_laboratory);
        let etcd_from = routes.listed().len();
        let routes = routes.merge(gateway::routes());
        let calls = Arc::new(Calls::new(&app.limits, &routes));
        let (router, meter) = routes.into_router();
        let limits = app.limits.clone();
        let requires_tokens = app.access.requires_tokens();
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
            Peers::new(
                pool.connecting_within(silence_max)
                    .greeting_with(probe::greeting),
            )
        };
        let peers = new_peers();
        let budget = Budget::new(app.limits.bodies_bytes_max);
        let app = Arc::new(Served {
            state: StateAccess::new(raft.clone(), budget.clone()),
            budget,
            watches: Quota::new("watches", &app.limits, Some(app.connections)),
            app,
            raft: raft.without_state(),
            meter,
            peers,
            access_changes: tokio::sync::Mutex::default(),
            large_writes: tokio::sync::Mutex::default(),
            closing: Arc::default(),
            key_changes: Hub::default(),
            ledger_changes: Hub::default(),
            key_watches: Arc::default(),
            etcd_urls: Default::default(),
            has_old_ledgers: Default::default(),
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

    /// Returns the status of this node, and the name and the reason of each check of `/readyz` that fails in it.
    pub fn failed_checks(&self) -> (Status, Vec<(&'static str, String)>) {
        failed_checks(&self.app)
    }

    /// Returns an empty share of the memory for bodies.
    pub(crate) fn share(&self) -> Share {
        self.budget().share()
    }

    pub(crate) fn budget(&self) -> &Arc<Budget> {
        &self.app.budget
    }

    pub(crate) fn calls(&self) -> &Calls {
        &self.calls
    }

    pub(crate) fn app(&self) -> &Shared {
        &self.app
    }

    /// Returns when this node has been without a leader for longer than an election takes.
    pub(crate) async fn leader_lost(&self) {
        self.calls.leader_lost(&self.app).await;
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.app.limits
    }

    pub(crate) fn phase(&self) -> watch::Receiver<Phase> {
        self.app.phase.clone()
    }

    /// Begins the log line of `call`, if the node logs requests.
    fn line(&self, call: &ClientRequest) -> Option<Box<Line>> {
        let is_logged = self.app.request_log && !probe::is_probe(call);
        is_logged.then(|| Box::new(Line::new(call)))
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
        let response = self.router.serve(&self.app, call, matched).await;
        // An error can also show data, for example that a key does not exist.
        if is_read && !matches!(response, Err(ApiError::NotLeader { .. })) {
            self.gate.confirm(call)?;
        }
        response.map(|response| match call.method {
            Method::HEAD => response.without_body(),
            _ if response.response.extensions().get::<Endless>().is_some() => {
                self.guard(call, response)
            }
            _ => response,
        })
    }

    /// Ends an endless response as soon as the sender of `call` has lost a permission. The check follows the read of each piece, so the access
    /// list is never older than the piece.
    fn guard(&self, call: &ClientRequest, mut response: Response) -> Response {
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
        let pieces = std::mem::take(response.response.body_mut()).into_data_stream();
        *response.response.body_mut() = Body::from_stream(pieces.take_while(is_permitted));
        response
    }
}
