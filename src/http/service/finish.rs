//! The end of a request: counts it, converts its error, and adds the headers that every response has.

use axum::http::{HeaderName, HeaderValue, header};
use axum::response::Response as HttpResponse;
use quorate_client::answer::parsed;
use quorate_raft::Standing;
use serde_json::{Value, json};

use crate::core::{
    ACKNOWLEDGED_BY, APPLIED, ApiError, ClientRequest, Code, Headers, NODE, Problem, REQUEST_ID,
    Response, Result, SERVED_BY, SERVER_TIMING, SESSION, session_token,
};
use crate::listener::Phase;
use crate::service::{ClientService, end_mark, site};
use crate::{etcd, gateway};

const ROLE: HeaderName = HeaderName::from_static("quorate-role");
const LEADER: HeaderName = HeaderName::from_static("quorate-leader");
const LEADER_URL: HeaderName = HeaderName::from_static("quorate-leader-url");
const TERM: HeaderName = HeaderName::from_static("quorate-term");
const COMMITTED: HeaderName = HeaderName::from_static("quorate-commit-index");

impl ClientService {
    /// Converts an error to an error response, and adds the headers that every response has.
    pub(super) fn finish(&self, call: &ClientRequest, answer: Result) -> HttpResponse {
        // The cluster would refuse the token of an earlier epoch. Another node only learns from a token who has answered.
        let gives_token = self.app.raft.knows_lineage() || call.is_forwarded();
        let standing = self.app.raft.standing();
        let stopping = self.app.phase();
        let applied = self.app.state.index();
        let answer = answer.unwrap_or_else(|error| self.refuse(call, error, &standing, applied));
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
        // The response can show a higher log index than `applied`. In this case, the node has applied at least the index in the
        // answer.
        let is_of_leader = response.headers().contains_key(SERVED_BY);
        let applied = applied.max(index.unwrap_or(0));
        if gives_token && let Some(lineage) = standing.history {
            // A later page or a repeated write can show values from after its index, so the session covers all that the
            // serving node has applied.
            let served = if is_of_leader {
                parsed(response.headers(), APPLIED)
            } else {
                None
            };
            let seen = served.unwrap_or(applied).max(call.session_index);
            headers.set(SESSION, session_token(lineage, seen));
        }
        if let Some(is_on_all) = call.is_on_all_voters.get() {
            let by = if *is_on_all { "all" } else { "majority" };
            headers.set(ACKNOWLEDGED_BY, HeaderValue::from_static(by));
        }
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
        end_mark::append(call, &mut response);
        if let Some(origin) = call.headers.get(header::ORIGIN) {
            site::permit_origin(origin, &self.app.raft, response.headers_mut());
        }
        response
    }

    /// Returns the response with this `error`, without the headers that every response has.
    pub(super) fn refuse(
        &self,
        call: &ClientRequest,
        error: ApiError,
        standing: &Standing,
        applied: u64,
    ) -> Response {
        let raft = raft_json(standing, applied);
        self.count_error(self.render(call, error, &raft))
    }

    /// Counts and logs an error, and returns what the client must learn of it.
    pub(super) fn report(&self, call: &ClientRequest, error: ApiError) -> Problem {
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
            self.app.raft.note_overload();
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

fn raft_json(standing: &Standing, applied: u64) -> Value {
    json!({
        "node": standing.node,
        "leader": standing.leader.as_ref().map(|(id, _)| id),
        "term": standing.term.to_string(),
        "index": applied.to_string(),
    })
}

/// Adds headers with the id and role of this node, and with its view of the cluster. If the response comes from the leader, it already
/// has the leader's view of the cluster, which is kept.
fn add_standing(headers: &mut Headers, standing: &Standing, applied: u64, is_of_leader: bool) {
    headers.set(NODE, small_number(standing.node));
    headers.set(ROLE, HeaderValue::from_static(standing.role.name()));
    if is_of_leader {
        return;
    }
    headers.set(SERVED_BY, small_number(standing.node));
    if let Some((id, url)) = &standing.leader {
        headers.set(LEADER, small_number(*id));
        if let Ok(url) = HeaderValue::from_str(url) {
            headers.set(LEADER_URL, url);
        }
    }
    headers.set(TERM, small_number(standing.term));
    headers.set(APPLIED, applied.into());
    let committed = standing.committed_index.unwrap_or(0).max(applied);
    headers.set(COMMITTED, committed.into());
}

/// Returns the value of a header. A single digit, as most node ids are, needs no allocation.
fn small_number(number: u64) -> HeaderValue {
    let digit = usize::try_from(number)
        .ok()
        .and_then(|at| "0123456789".get(at..=at));
    digit.map_or_else(|| number.into(), HeaderValue::from_static)
}
