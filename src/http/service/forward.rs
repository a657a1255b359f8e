//! Forwards requests that only the leader can serve. The node that receives a forwarded request never forwards it again. If the
//! leader may already have executed a write, this node does not send it again.

use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, header};
use axum::response::Response;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use quorate_client::answer::parsed;
use quorate_client::end_mark::END_MARK;
use quorate_client::{Content, SendError};
use quorate_raft::{Delivery, Member};

use crate::core::peers::Undelivered;
use crate::core::{
    ApiError, CONSISTENCY_HEADER, ClientRequest, Code, INDEX, LENGTH_HEADER, Problem, READ_PARAMS,
    ReadTerms, Result, add_forward, deadline, halfway_to,
};
use crate::service::ClientService;

/// Maximum number of attempts to serve a request. Three attempts are enough if the leader stops and another node takes over.
const ATTEMPTS: u32 = 3;
/// Shortest pause before the second attempt. The pause before the third attempt is twice as long.
const PAUSE: Duration = Duration::from_millis(50);
/// Headers that are not forwarded, because they apply only to one connection, or because this node sets them again.
const HOP_HEADERS: [HeaderName; 10] = [
    header::CONNECTION,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    header::HOST,
    header::CONTENT_LENGTH,
    header::EXPECT,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
];

/// Headers that change the effect of a request. They are forwarded even if the `Connection` header names them. A header that
/// `Connection` names is meant only for this node, but the leader executes the request in place of this node.
const EFFECTIVE_HEADERS: [HeaderName; 6] = [
    header::ACCEPT,
    header::CONTENT_TYPE,
    header::IF_MATCH,
    header::IF_NONE_MATCH,
    HeaderName::from_static("idempotency-key"),
    HeaderName::from_static(CONSISTENCY_HEADER),
];

impl ClientService {
    /// Serves the request with the handler `here`. If the handler reports that only the leader can serve the request, forwards
    /// the request to the leader. The request is repeated only if the leader certainly did not execute it, or if it is a read. If the
    /// answer to a write is lost, the client learns that the outcome is unknown. It can then decide whether to send the write again.
    ///
    /// `body` makes the body for the leader, and `of_leader` takes its response.
    pub(super) async fn serve<T, F: Future<Output = Result<T>>>(
        &self,
        call: &ClientRequest,
        here: impl Fn() -> F,
        body: impl Fn() -> Bytes,
        of_leader: impl FnOnce(Response) -> T,
    ) -> Result<T> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let (leader, check) = match here().await {
                Err(ApiError::NotLeader { leader, check }) => (leader, check),
                answered => return answered,
            };
            if leader.is_none() && Box::pin(self.may_repeat(call, attempts, None)).await {
                continue;
            }
            if call.is_forwarded() {
                let detail =
                    "the request was forwarded to this node, but this node is not the leader";
                return Err(ApiError::new(Code::NoLeader, detail));
            }
            let Some(leader) = leader else {
                let detail = "this node knows no leader with a majority";
                return Err(ApiError::new(Code::NoLeader, detail));
            };
            let why = match Box::pin(self.forward(call, body(), &leader)).await {
                Ok(mut response) => {
                    if call.is_safe() {
                        read_terms(call).check_forwarded(response.headers_mut())?;
                    }
                    // A client of etcd expects that its next read from this node sees the write.
                    if let Some(index) =
                        parsed(response.headers(), INDEX).filter(|_| call.is_of_etcd)
                        && !self.app.raft.wait_applied(index, deadline(call)).await
                    {
                        let detail = "this node has not applied the write in time";
                        return Err(ApiError::new(Code::CommitTimeout, detail));
                    }
                    return Ok(of_leader(response));
                }
                Err(SendError::NoAnswer(lost)) if !call.is_safe() => {
                    let detail = format!(
                        "the request was sent to node {}, and its result is not known: {lost}",
                        leader.0
                    );
                    let unknown = Problem::new(Code::CommitTimeout, detail);
                    return Err(match check {
                        Some(url) => unknown.with("check", &*url).into(),
                        None => unknown.into(),
                    });
                }
                Err(SendError::NotSent(why) | SendError::NoAnswer(why)) => why,
            };
            if !Box::pin(self.may_repeat(call, attempts, Some(leader.0))).await {
                let detail = format!("the leader cannot be reached: {why}");
                return Err(ApiError::new(Code::NoLeader, detail));
            }
        }
    }

    /// Waits until a further attempt is worthwhile, and returns false if none is. The last attempt has found no leader, or has not
    /// reached the leader `unreached`.
    ///
    /// The wait takes at most half of the remaining time. A write that is sent at the last moment would end with an unknown outcome,
    /// while the client now learns that it was not applied, and has the time to ask another node.
    async fn may_repeat(
        &self,
        call: &ClientRequest,
        attempts: u32,
        unreached: Option<u64>,
    ) -> bool {
        let (pause, until) = (PAUSE * attempts, halfway_to(deadline(call)));
        if attempts >= ATTEMPTS || until < Instant::now() + pause {
            return false;
        }
        let paused = tokio::time::sleep(pause);
        let is_led = self.app.raft.wait_for_leader(unreached, until).await;
        if is_led {
            paused.await;
        }
        is_led
    }

    /// Waits until this node knows another leader than `leader`.
    async fn successor_of(&self, leader: u64) {
        loop {
            tokio::time::sleep(PAUSE).await;
            if self
                .app
                .raft
                .standing()
                .leader
                .is_some_and(|(id, _)| id != leader)
            {
                return;
            }
        }
    }

    /// Sends the request to the leader, and returns its response.
    async fn forward(
        &self,
        call: &ClientRequest,
        body: Bytes,
        leader: &(u64, Member),
    ) -> Result<Response, SendError> {
        let to = self.app.addressee(leader.0, &leader.1);
        let (deadline, sent) = (deadline(call), Instant::now());
        let request = request(call, body, deadline);
        let sending = self.app.peers.send(&to, request, deadline, call.is_safe());
        let response = tokio::select! {
            biased;
            response = sending => response,
            // A frozen leader would keep a read for its whole timeout, although its successor could answer.
            () = self.successor_of(leader.0), if call.is_safe() => {
                Err(Undelivered::Lost(SendError::NoAnswer("another node leads now".to_owned())))
            }
        };
        match &response {
            Ok(_) => self.app.raft.note_forwarded(Delivery::Answered),
            // The leader may have the request, and only be slow.
            Err(Undelivered::Lost(SendError::NoAnswer(_))) => {}
            Err(_) => self.app.raft.note_forwarded(Delivery::Failed),
        }
        let (mut head, body) = response?.into_parts();
        let len = head.headers.get(header::CONTENT_LENGTH).cloned();
        // If the whole body is in memory, the HTTP library sets `Content-Length`. For a streamed body or a response to a HEAD
        // request, the value from the leader is kept.
        let keeps_len = call.method == Method::HEAD || matches!(body, Content::Stream(_));
        for name in HOP_HEADERS.iter().chain([&header::DATE]) {
            head.headers.remove(name);
        }
        add_forward(&mut head.headers, sent.elapsed());
        if let Some(len) = len.filter(|_| keeps_len) {
            head.headers.insert(header::CONTENT_LENGTH, len);
        }
        let body = match body {
            Content::Whole(bytes) => Body::from(bytes),
            // A streamed body, such as an export, may not fit into memory, and may take longer than the timeout of the request.
            Content::Stream(body) => Body::from_stream(body.into_data_stream()),
        };
        Ok(Response::from_parts(head, body))
    }
}

fn request(call: &ClientRequest, body: Bytes, deadline: Instant) -> Request<Full<Bytes>> {
    let mut request = Request::new(Full::new(body));
    *request.method_mut() = call.method.clone();
    let target = match call.uri.path_and_query() {
        Some(target) if call.is_safe() => read_terms(call).forwarded(target),
        Some(target) => target.to_string(),
        None => "/".to_owned(),
    };
    *request.uri_mut() = target
        .parse()
        .expect("it was the target of a request before");
    *request.headers_mut() = call.headers.clone();
    let headers = request.headers_mut();
    remove_hop_headers(headers);
    call.pass_on(headers, deadline);
    // This node appends the end mark to every response, so the body would have two.
    headers.remove(END_MARK);
    if call.needs_length {
        headers.insert(LENGTH_HEADER, HeaderValue::from_static("1"));
    } else {
        headers.remove(LENGTH_HEADER);
    }
    request
}

/// Returns the conditions of a read. Errors in the parameters are ignored here, because the handler has already reported them.
fn read_terms(call: &ClientRequest) -> ReadTerms {
    call.read_terms(&mut call.params(READ_PARAMS))
}

/// Removes the headers that apply only to the connection between the client and this node. These are the [`HOP_HEADERS`] and the
/// headers that `Connection` names (RFC 9110, 7.6.1).
fn remove_hop_headers(headers: &mut HeaderMap) {
    let values = headers.get_all(header::CONNECTION).iter();
    let named: Vec<HeaderName> = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|text| text.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .filter(|name| !EFFECTIVE_HEADERS.contains(name))
        .collect();
    for name in HOP_HEADERS.iter().chain(&named) {
        headers.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::headers::TIMEOUT_HEADER;
    use crate::core::request::tests::call;

    #[test]
    fn a_forwarded_request_keeps_its_content_and_says_how_long_is_left() {
        let headers = [
            ("connection", "keep-alive, X-Hop"),
            ("connection", "if-match"),
            ("keep-alive", "timeout=5"),
            ("x-hop", "1"),
            ("x-end", "1"),
            ("host", "elsewhere"),
            ("if-match", "\"4.0\""),
            ("quorate-timeout", "40s"),
        ];
        let call = call(Method::PUT, "/v1/kv/a%2Fb?timeout=2s", &headers, "value");
        let sent = request(&call, call.body.clone(), deadline(&call));
        assert_eq!(sent.uri(), "/v1/kv/a%2Fb?timeout=2s");
        assert_eq!(sent.headers()["if-match"], "\"4.0\"");
        for removed in ["connection", "keep-alive", "x-hop", "host", LENGTH_HEADER] {
            assert!(!sent.headers().contains_key(removed), "{removed}");
        }
        assert_eq!(sent.headers()["x-end"], "1");
        let left = sent.headers()[TIMEOUT_HEADER].to_str().unwrap();
        let left = crate::parse_duration(left).unwrap();
        assert!(
            left > Duration::from_secs(1) && left < Duration::from_secs(2),
            "{left:?}"
        );
    }
}
