//! The steps before and after every handler. [`ClientService`] reads the body, gives the request an id, adds the common headers
//! to the answer, and creates error responses. If only the leader can serve a request, it forwards the request to the leader.
//!
//! While the node is starting, [`Starting`] answers. Health checks then report that the node is alive but not ready, and name the
//! condition that the node is waiting for. Most nodes start within a moment, so a request that arrives in the first seconds waits until
//! the node has started. A start takes longer if the disk is full, or if the node must fetch its state from another node. In this case,
//! a process manager must not restart the node, because the next start would wait for the same condition.

mod admission;
mod audit;
mod calls;
mod forward;
mod gate;
pub mod site;
pub mod spend;
mod typed;

use std::convert::Infallible;
use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::{
    HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode, Uri, Version, header,
};
use axum::response::{IntoResponse, Response as HttpResponse};
use bytes::{Bytes, BytesMut};
use futures_util::future::Either;
use futures_util::{FutureExt, StreamExt};
use http_body_util::BodyExt;
use hyper::body::Body as HttpBody;
use quorate_client::Pool;
use quorate_client::request::new_key;
use quorate_machine::calendar::http_date;
use quorate_net::tls::names::Owner;
use quorate_raft::Standing;
use quorate_storage::millis;
use serde_json::{Value, json};
use tokio::sync::{SetOnce, watch};
use tokio::time::timeout_at;

use crate::admin::pages::{lines, render};
use crate::app::{App, Served, Shared};
use crate::core::{
    ACKNOWLEDGED_BY, APPLIED, ApiError, Bound, Budget, ClientRequest, Code, Headers, LENGTH_HEADER,
    Limits, NODE, Problem, REQUEST_ID, Repeat, Response, Result, SERVED_BY, SERVER_TIMING, SESSION,
    Share, Turn, session_index_of, session_token, values,
};
use crate::input::{discard_body, read_body};
use crate::listener::{Endless, Phase, Refused, Remote};
use crate::routes::Router;
use crate::service::admission::Admission;
use crate::service::calls::Calls;
use crate::service::gate::Gate;
use crate::streams::Quota;
use crate::watch::hub::Hub;
use crate::{console, endpoints, etcd, gateway};

const ROLE: HeaderName = HeaderName::from_static("quorate-role");
const LEADER: HeaderName = HeaderName::from_static("quorate-leader");
const LEADER_URL: HeaderName = HeaderName::from_static("quorate-leader-url");
const TERM: HeaderName = HeaderName::from_static("quorate-term");
const COMMITTED: HeaderName = HeaderName::from_static("quorate-commit-index");

/// The HTTP API for clients. Clones share their state.
#[derive(Clone)]
pub struct ClientService {
    app: Shared,
    router: Arc<Router>,
    /// Position of the first route for clients of etcd. These routes follow all others.
    etcd_from: usize,
    admission: Arc<Admission>,
    gate: Arc<Gate>,
    calls: Arc<Calls>,
}

impl ClientService {
    /// Creates the service with the shared state `app`.
    pub fn new(app: App) -> ClientService {
        let is_in_laboratory = app.laboratory.is_some();
        let routes = endpoints::of_node(&app.limits, is_in_laboratory);
        let etcd_from = routes.listed().len();
        let (router, meter) = routes.merge(gateway::routes()).into_router();
        let limits = app.limits.clone();
        let requires_tokens = app.access.requires_tokens;
        let describe = move || {
            let routes = endpoints::of_node(&limits, is_in_laboratory);
            render(&routes, &limits, requires_tokens)
        };
        let description = LazyLock::new(Box::new(describe) as Box<dyn FnOnce() -> _ + Send>);
        let connector = app.tls.as_ref().map(|tls| tls.connector().clone());
        let needs_encryption = app.tls.as_ref().is_some_and(|tls| !tls.accepts_plain());
        let peers = Pool::between_nodes(connector, needs_encryption, app.laboratory.clone());
        let app = Arc::new(Served {
            budget: Budget::new(app.limits.bodies_bytes_max),
            watches: Quota::new("watches", &app.limits),
            app,
            meter,
            peers,
            access_changes: tokio::sync::Mutex::default(),
            large_writes: tokio::sync::Mutex::default(),
            key_changes: Hub::default(),
            ledger_changes: Hub::default(),
            key_watches: Arc::default(),
            etcd_urls: Default::default(),
            description,
        });
        ClientService {
            router: Arc::new(router),
            etcd_from,
            admission: Arc::new(Admission::new(app.limits.clone(), app.raft.clone())),
            calls: Arc::new(Calls::new(&app.limits)),
            gate: Arc::new(Gate::new(app.raft.clone(), app.access, app.urls.clone())),
            app,
        }
    }

    /// Measures the scheduling delay of the threads that run this future. The future should run on the threads that call
    /// [`ClientService::answer`]. Never returns.
    pub async fn measure_lag(&self) -> Infallible {
        self.admission.measure_lag().await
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
        // The request is boxed, because futures that contain it would copy it several times.
        let mut call = Box::new(ClientRequest {
            needs_length: is_old || values(&head.headers, LENGTH_HEADER).next().is_some(),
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
        let remote = remote.filter(|remote| remote.is_encrypted || call.rules().is_audited);
        call.remote = remote.map(|remote| remote.address);
        let line = self.line(&call);
        let answering = self.respond(call, head.version, body);
        answering.map(|response| {
            if let Some(line) = line {
                line.end(response.status());
            }
            response
        })
    }

    /// Begins the log line of `call`, if the node logs requests.
    fn line(&self, call: &ClientRequest) -> Option<Box<Line>> {
        self.app.request_log.then(|| Box::new(Line::new(call)))
    }

    /// Reads the `body` of the request `call` and answers the request. `version` is the version of HTTP that the client uses.
    async fn respond(
        &self,
        mut call: Box<ClientRequest>,
        version: Version,
        body: impl HttpBody<Data = Bytes, Error: Display>,
    ) -> HttpResponse {
        let _in_flight = self.app.meter.begin();
        let limits = &self.app.limits;
        let bound = limits.body(call.rules().body);
        let announced = body.size_hint().lower();
        let admitted = match self.check_head(&mut call, version, bound, announced) {
            Ok(()) => self.gate.admit(&mut call).await,
            refused => refused,
        };
        if let Err(refused) = admitted {
            return Box::pin(self.turn_away(&call, refused, body)).await;
        }
        if !body.is_end_stream() {
            let share = call.drawn.get_mut().request.insert(self.share());
            match read_body(body, bound, limits, share).await {
                Ok(body) => call.body = body,
                Err(error) => return self.finish(&call, Err(error)),
            }
        }
        // The turn comes first, so that a write joins the queue of writes as soon as it has found room there.
        let turn = match self.parse_turn(&call, call.body.len()).await {
            Ok(turn) => turn,
            Err(refused) => return Box::pin(self.turn_away(&call, refused, Body::empty())).await,
        };
        let answer = match self.admission.place(&call, call.body.len()).await {
            Ok(_held) if call.rules().is_audited => return Box::pin(self.act(call, turn)).await,
            Ok(_held) => self.serve_in_budget(&call, turn).await,
            Err(refused) => Err(refused),
        };
        self.finish(&call, answer)
    }

    /// Checks a request before its body is read. The body has at least `announced` bytes, and `bound` is the limit on its length.
    fn check_head(
        &self,
        call: &mut ClientRequest,
        version: Version,
        bound: Bound,
        announced: u64,
    ) -> Result<()> {
        site::check_host(version, &call.headers)?;
        self.admission.by_head(call, bound, announced)?;
        // The session token of other requests is not checked, because an error about the unknown path or method is more useful to
        // the client.
        if call.route.is_some() {
            call.session_index = session_index_of(call, || self.app.raft.standing().history)?;
        }
        Ok(())
    }

    /// Answers a request that is refused before its body is read.
    async fn turn_away(
        &self,
        call: &ClientRequest,
        refused: ApiError,
        body: impl HttpBody<Data = Bytes, Error: Display>,
    ) -> HttpResponse {
        // If the request has an `Expect` header, the client waits for permission and has not sent the body yet.
        if !call.headers.contains_key(header::EXPECT) {
            discard_body(body, &self.app.limits).await;
        }
        let response = self.finish(call, Err(refused));
        match call.rules().is_audited && call.caller.name().is_some() {
            true => audit::note(&self.app.raft, call, response).await,
            false => response,
        }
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

    /// Converts an error to an error response, and adds the headers that every answer has.
    fn finish(&self, call: &ClientRequest, answer: Result) -> HttpResponse {
        let standing = self.app.raft.standing();
        let stopping = self.app.phase();
        let applied = self.app.raft.view().index();
        let answer = answer.unwrap_or_else(|error| {
            let raft = raft_json(&standing, applied);
            self.count_error(self.render(call, error, &raft))
        });
        let Response {
            mut response,
            mut headers,
            index,
            mut timing,
        } = answer;
        let took = call.received.elapsed();
        let place = call.route.map(|route| route.place);
        self.app.meter.count(place, response.status(), took);
        call.add_stages(&mut timing, took);
        headers.set(SERVER_TIMING, timing.value());
        if let Some(lineage) = standing.history {
            let seen = index.unwrap_or(applied).max(call.session_index);
            headers.set(SESSION, session_token(lineage, seen));
        }
        if let Some(is_on_all) = call.is_on_all_voters.get() {
            let by = if *is_on_all { "all" } else { "majority" };
            headers.set(ACKNOWLEDGED_BY, HeaderValue::from_static(by));
        }
        // The answer can show a higher log index than `applied`. In this case, the node has applied at least the index in the
        // answer.
        let is_of_leader = response.headers().contains_key(SERVED_BY);
        let applied = applied.max(index.unwrap_or(0));
        add_standing(&mut headers, &standing, applied, is_of_leader);
        headers.set(
            REQUEST_ID,
            HeaderValue::from_str(&call.request_id).expect("checked or made as visible ASCII"),
        );
        // Caches must not store answers. Otherwise, a client could get an old answer or an old error from a cache after the state
        // has changed.
        let name = header::CACHE_CONTROL;
        if !headers.has(&name) && !response.headers().contains_key(&name) {
            headers.set(name, HeaderValue::from_static("no-store"));
        }
        if stopping >= Phase::Closing {
            headers.set(header::CONNECTION, HeaderValue::from_static("close"));
        }
        headers.add_to(response.headers_mut());
        if let Some(origin) = call.headers.get(header::ORIGIN) {
            site::permit_origin(origin, &self.app.raft, response.headers_mut());
        }
        response
    }

    /// Counts and logs an error, and returns what the client must learn of it.
    fn report(&self, call: &ClientRequest, error: ApiError) -> Problem {
        let mut problem = match error {
            ApiError::Problem(problem) => *problem,
            // [`ClientService::serve`] should already have handled this error. If it has not, the client still gets an error response.
            ApiError::NotLeader { .. } => {
                Problem::new(Code::NoLeader, "this node is not the leader")
            }
        };
        if problem.code == Code::NotReady && self.app.phase() > Phase::Serving {
            problem.code = Code::ShuttingDown;
        }
        // Counts every request that this node refuses because of overload. If this node forwarded the request and the leader
        // refused it, only the leader counts it.
        if problem.code == Code::Overloaded {
            let setting = problem.extra.get("setting").and_then(Value::as_str);
            self.app.meter.overloaded(setting);
        }
        // With the request id from a client, an operator can find the cause of the error in the log.
        if problem.code == Code::Internal {
            let request_id = call.request_id.as_str();
            tracing::error!(request_id, "a request failed: {}", problem.detail);
        }
        problem
    }

    /// Converts an error to an error response. `raft` is this node's view of the cluster.
    fn render(&self, call: &ClientRequest, error: ApiError, raft: &Value) -> Response {
        let mut problem = self.report(call, error);
        if call.is_of_etcd {
            return gateway::json::render(&etcd::error::status(call, &problem));
        }
        let has_token = call.headers.contains_key(header::AUTHORIZATION);
        if let Some(challenge) = problem.code.challenge(has_token) {
            let challenge = HeaderValue::from_static(challenge);
            problem.headers.push((header::WWW_AUTHENTICATE, challenge));
        }
        problem.render(call, raft).into()
    }
}

/// Returns the error response for a connection or a request head that the listener refuses.
pub fn refusal(refused: Refused) -> Problem {
    match refused {
        Refused::Connections(max) => {
            let detail =
                format!("the number of connections has reached connections_max, which is {max}");
            Problem::limit(Code::Overloaded, detail, "connections_max", max)
        }
        Refused::Address(address, max) => {
            let detail = format!(
                "the number of connections from {address} has reached connections_per_address_max, which is {max}"
            );
            Problem::limit(Code::Overloaded, detail, "connections_per_address_max", max)
        }
        Refused::NotEncrypted => Problem::new(
            Code::TlsRequired,
            "this node accepts only encrypted connections: use https:// instead of http://",
        )
        .header(header::UPGRADE, HeaderValue::from_static("TLS, HTTP/1.1"))
        .header(header::CONNECTION, HeaderValue::from_static("upgrade")),
        Refused::Head(status) => match status {
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE => {
                let detail =
                    "the head has more bytes than head_bytes_max or more headers than headers_max";
                Problem::new(Code::HeadTooLarge, detail)
            }
            StatusCode::URI_TOO_LONG => {
                let detail = "path and query have more bytes than uri_bytes_max";
                Problem::new(Code::UriTooLong, detail)
            }
            _ => Problem::new(
                Code::MalformedRequest,
                "the head of the request is not HTTP/1.1",
            ),
        },
    }
}

/// Encodes a complete answer as an HTTP/1.1 message, after which the connection is closed.
pub fn wire_bytes(response: HttpResponse) -> Bytes {
    let (head, body) = response.into_parts();
    let body = body.collect().now_or_never();
    let body = body
        .expect("a problem is in memory")
        .map(http_body_util::Collected::to_bytes);
    let body = body.unwrap_or_default();
    let mut bytes = BytesMut::new();
    let mut put = |piece: &[u8]| bytes.extend_from_slice(piece);
    put(b"HTTP/1.1 ");
    put(head.status.as_str().as_bytes());
    put(b" ");
    put(head
        .status
        .canonical_reason()
        .unwrap_or_default()
        .as_bytes());
    put(b"\r\n");
    for (name, value) in &head.headers {
        put(name.as_str().as_bytes());
        put(b": ");
        put(value.as_bytes());
        put(b"\r\n");
    }
    let (date, length) = (http_date(quorate_storage::now_ns()), body.len());
    put(
        format!("date: {date}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n").as_bytes(),
    );
    put(&body);
    bytes.freeze()
}

fn raft_json(standing: &Standing, applied: u64) -> Value {
    json!({
        "node": standing.node,
        "leader": standing.leader.as_ref().map(|(id, _)| id),
        "term": standing.term.to_string(),
        "index": applied.to_string(),
    })
}

/// Adds headers with the id and role of this node, and with its view of the cluster. If the answer comes from the leader, it already
/// has the leader's view of the cluster, which is kept.
fn add_standing(headers: &mut Headers, standing: &Standing, applied: u64, is_of_leader: bool) {
    headers.set(NODE, standing.node.into());
    headers.set(ROLE, HeaderValue::from_static(standing.role.name()));
    if is_of_leader {
        return;
    }
    headers.set(SERVED_BY, standing.node.into());
    if let Some((id, url)) = &standing.leader {
        headers.set(LEADER, (*id).into());
        if let Ok(url) = HeaderValue::from_str(url) {
            headers.set(LEADER_URL, url);
        }
    }
    headers.set(TERM, standing.term.into());
    headers.set(APPLIED, applied.into());
    let committed = standing.committed_index.unwrap_or(0).max(applied);
    headers.set(COMMITTED, committed.into());
}

/// Answers the request `call`, which matches no endpoint. `allowed` is the value of the header `Allow`, if the path exists.
pub fn answer_unmatched(call: &ClientRequest, allowed: Option<HeaderValue>) -> Result {
    let (method, path) = (&call.method, call.uri.path());
    let is_question = method == Method::OPTIONS;
    match allowed {
        Some(allowed) if is_question => Ok((StatusCode::NO_CONTENT, [(header::ALLOW, allowed)])
            .into_response()
            .into()),
        Some(allowed) => {
            let detail = format!("the path {path} does not accept the method {method}");
            let problem = Problem::new(Code::MethodNotAllowed, detail);
            Err(problem.header(header::ALLOW, allowed).into())
        }
        // `OPTIONS *` is a request about the whole server, and not about a path.
        None if is_question && path == "*" => Ok(StatusCode::NO_CONTENT.into_response().into()),
        None => match page_without_slash(path).filter(|_| call.is_safe()) {
            Some(location) => Ok((StatusCode::PERMANENT_REDIRECT, [location])
                .into_response()
                .into()),
            None => {
                let detail = format!("the path {path} does not exist");
                Err(ApiError::new(Code::NotFound, detail))
            }
        },
    }
}

/// If `path` is that of a page for browsers with a slash at the end, returns the header that leads to the page. The target is
/// relative, so that it is also correct behind a proxy that serves the node below another path.
fn page_without_slash(path: &str) -> Option<(HeaderName, HeaderValue)> {
    let name = path.strip_prefix('/')?.strip_suffix('/')?;
    let name = console::PAGES.iter().find(|page| **page == name)?;
    let target = HeaderValue::from_str(&format!("../{name}")).ok()?;
    Some((header::LOCATION, target))
}

/// Maximum length of a request id that a client can choose, in bytes.
const REQUEST_ID_LEN_MAX: usize = 128;

/// Returns the request id that the client chose. If there is none, or if it is too long or has invalid characters, returns a new id.
/// It consists of a prefix, which is random for each process, and a counter.
pub fn request_id(headers: &HeaderMap) -> String {
    static PROCESS: LazyLock<String> = LazyLock::new(new_key);
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let given = headers
        .get(REQUEST_ID)
        .and_then(|value| value.to_str().ok());
    match given {
        Some(id) if is_request_id(id) => id.to_owned(),
        _ => {
            // Relaxed ordering is enough, because the ids only have to be unique.
            let count = COUNT.fetch_add(1, Ordering::Relaxed);
            format!("{}-{count:x}", &PROCESS[..12])
        }
    }
}

fn is_request_id(id: &str) -> bool {
    (1..=REQUEST_ID_LEN_MAX).contains(&id.len()) && id.bytes().all(|b| b.is_ascii_graphic())
}

/// The log line of one request. The line is written when this value is dropped, so that a request is also logged if its client
/// disconnects.
pub struct Line {
    method: Method,
    path: String,
    request_id: String,
    received: Instant,
    status: Option<StatusCode>,
}

impl Line {
    /// Creates the log line for the request `call`, which has no answer yet.
    pub fn new(call: &ClientRequest) -> Line {
        Line {
            method: call.method.clone(),
            path: call.uri.path().to_owned(),
            request_id: call.request_id.clone(),
            received: call.received,
            status: None,
        }
    }

    /// Records the status of the answer and writes the line.
    pub fn end(mut self, status: StatusCode) {
        self.status = Some(status);
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let Line {
            method,
            path,
            request_id,
            ..
        } = self;
        let duration_ms = millis(self.received.elapsed());
        match self.status.map(|status| status.as_u16()) {
            Some(status) => {
                tracing::info!(%method, path, status, duration_ms, request_id, "request");
            }
            None => {
                tracing::info!(%method, path, duration_ms, request_id, "request without an answer: the client disconnected");
            }
        }
    }
}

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
        if let Some(answer) = self.probe(&request) {
            return self.mark(answer, &request_id(request.headers()));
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

    /// Returns the bytes of the answer to a connection or a request head that the listener refuses.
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

    /// Returns the answer if the request is a health check. Returns `None` for any other request.
    fn probe(&self, request: &Request<impl HttpBody>) -> Option<HttpResponse> {
        let is_probe = [Method::GET, Method::HEAD].contains(request.method());
        let answer = match request.uri().path() {
            "/livez" if is_probe => lines(&[("core", None)]),
            "/readyz" if is_probe => {
                let waits = self.stage.borrow().to_string();
                lines(&[("core", None), ("started", Some(waits))])
            }
            _ => return None,
        };
        Some(answer.into_response())
    }

    fn refused(&self, call: &ClientRequest, problem: &Problem) -> HttpResponse {
        let raft = json!({"node": self.node, "leader": null, "term": "0", "index": "0"});
        self.mark(problem.render(call, &raft), &call.request_id)
    }

    fn mark(&self, mut answer: HttpResponse, id: &str) -> HttpResponse {
        let headers = answer.headers_mut();
        headers.insert(NODE, self.node.into());
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert(
            REQUEST_ID,
            HeaderValue::from_str(id).expect("checked or made as visible ASCII"),
        );
        answer
    }
}

#[cfg(test)]
mod tests;
