//! Requests to the client listeners of other nodes.
//!
//! A client URL can lead to a wrong node, as after a wrong port mapping or a reused address. Each
//! request therefore names its node in a header, and its cluster in a session token. Any other node
//! refuses it. The sender also checks who has answered, because a proxy can drop the header.

use std::time::Instant;

use axum::http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode};
use bytes::Bytes;
use http_body_util::Full;
use quorate_client::answer::parsed;
use quorate_client::{Content, Pool, SendError, Session, authority};
use quorate_raft::Lineage;

use crate::core::error::{ApiError, Code};
use crate::core::headers::{FORWARDED_HEADER, SERVED_BY};
use crate::core::read_terms::{SESSION, session_token};
use crate::core::response::Result;

/// Header with the id of the only node that may serve a request of another node.
const ADDRESSEE: HeaderName = HeaderName::from_static("quorate-addressee");

/// The node for which a request is meant.
#[derive(Clone, Debug)]
pub struct Addressee {
    /// The lineage of the sender, if it belongs to a cluster.
    pub lineage: Option<Lineage>,
    pub id: u64,
    pub client_url: String,
}

/// The reason why a request has no response of its addressee.
#[derive(Clone, Debug)]
pub enum Undelivered {
    /// No node has answered.
    Lost(SendError),
    /// Another node has answered.
    WrongNode(SendError),
}

impl From<Undelivered> for SendError {
    fn from(why: Undelivered) -> SendError {
        match why {
            Undelivered::Lost(error) | Undelivered::WrongNode(error) => error,
        }
    }
}

/// Connections to the client listeners of other nodes.
#[derive(Debug)]
pub struct Peers(Pool);

impl Peers {
    pub fn new(pool: Pool) -> Peers {
        Peers(pool)
    }

    /// Returns the response of the node `to`, which does not forward the request again. `streams`
    /// has the same meaning as in [`Pool::begin`].
    pub async fn send(
        &self,
        to: &Addressee,
        mut request: Request<Full<Bytes>>,
        deadline: Instant,
        streams: bool,
    ) -> Result<Response<Content>, Undelivered> {
        let address = authority(&to.client_url);
        let address = address.map_err(|why| Undelivered::Lost(SendError::NotSent(why)))?;
        to.name_in(request.headers_mut());
        let response = self.0.begin(&address, request, deadline, streams).await;
        let response = response.map_err(Undelivered::Lost)?;
        to.check_origin(response.status(), response.headers())?;
        Ok(response)
    }
}

impl Addressee {
    fn name_in(&self, headers: &mut HeaderMap) {
        headers.insert(FORWARDED_HEADER, HeaderValue::from_static("1"));
        headers.insert(ADDRESSEE, self.id.into());
        // This node has already checked that the token of a client names the same lineage.
        if let Some(lineage) = self.lineage {
            let token = headers.entry(SESSION);
            token.or_insert_with(|| session_token(lineage, 0));
        }
    }

    /// Checks that a response comes from this node.
    fn check_origin(&self, status: StatusCode, headers: &HeaderMap) -> Result<(), Undelivered> {
        let Addressee { id, client_url, .. } = self;
        let Some(served_by) = parsed::<u64>(headers, SERVED_BY) else {
            let why =
                format!("the answer with HTTP status {status} does not come from a Quorate node");
            return Err(Undelivered::Lost(SendError::NoAnswer(why)));
        };
        let theirs = parsed(headers, SESSION)
            .map(|Session { cluster, epoch, .. }| Lineage { cluster, epoch });
        if self
            .lineage
            .zip(theirs)
            .is_some_and(|(own, theirs)| own != theirs)
        {
            let why =
                format!("the client URL of node {id}, {client_url}, leads to another cluster");
            return Err(Undelivered::WrongNode(SendError::NotSent(why)));
        }
        if served_by == *id {
            return Ok(());
        }
        let why = format!("the client URL of node {id}, {client_url}, leads to node {served_by}");
        // With any other status, that node may have executed the request.
        Err(Undelivered::WrongNode(
            if status == StatusCode::SERVICE_UNAVAILABLE {
                SendError::NotSent(why)
            } else {
                SendError::NoAnswer(why)
            },
        ))
    }
}

/// Refuses a request that is meant for another node. `own_id` returns the id of this one.
pub fn check_addressee(headers: &HeaderMap, own_id: impl FnOnce() -> u64) -> Result<()> {
    if !headers.contains_key(ADDRESSEE) {
        return Ok(());
    }
    let own_id = own_id();
    if parsed(headers, ADDRESSEE) == Some(own_id) {
        return Ok(());
    }
    let detail = format!("this is node {own_id}, but the request is meant for another node");
    Err(ApiError::new(Code::NoLeader, detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Lineage = Lineage {
        cluster: 7,
        epoch: 2,
    };

    /// Judges a response to a request for node 1.
    fn judge(status: u16, served_by: u64, lineage: Option<Lineage>) -> &'static str {
        let to = Addressee {
            lineage: Some(OWN),
            id: 1,
            client_url: String::new(),
        };
        let mut headers = HeaderMap::from_iter([(SERVED_BY, served_by.into())]);
        headers.extend(lineage.map(|lineage| (SESSION, session_token(lineage, 5))));
        match to.check_origin(StatusCode::from_u16(status).unwrap(), &headers) {
            Ok(()) => "accepted",
            Err(Undelivered::WrongNode(SendError::NotSent(_))) => "not executed",
            Err(Undelivered::WrongNode(SendError::NoAnswer(_))) => "unknown",
            Err(Undelivered::Lost(_)) => "no node",
        }
    }

    #[test]
    fn only_a_response_of_the_addressee_is_accepted() {
        assert_eq!(judge(201, 1, Some(OWN)), "accepted");
        assert_eq!(judge(503, 1, None), "accepted", "it is in no cluster yet");
        for other in [Lineage { cluster: 8, ..OWN }, Lineage { epoch: 1, ..OWN }] {
            assert_eq!(judge(409, 1, Some(other)), "not executed");
        }
        assert_eq!(judge(503, 2, Some(OWN)), "not executed");
        assert_eq!(judge(201, 2, Some(OWN)), "unknown");
        assert_eq!(judge(201, 2, None), "unknown");
    }
}
