//! The request with which a node tests whether it could forward requests to another one.

use std::sync::Weak;
use std::time::Instant;

use crate::core::headers::FORWARDED_HEADER;
use axum::http::{HeaderName, HeaderValue, Request, Uri};
use bytes::Bytes;
use futures_util::FutureExt as _;
use http_body_util::Full;
use quorate_raft::{ClientProbe, ProbeError, padding};

use crate::app::Served;
use crate::core::peers::{Addressee, Peers, Undelivered};
use crate::core::{ClientRequest, SESSION};

/// This path needs no token.
const PATH: &str = "/livez";

/// This header makes a probe as large as a request with data, because a network can lose only the large packets.
const PADDING: HeaderName = HeaderName::from_static("quorate-padding");

/// Returns the probe of the node `app`. The node keeps its probe, so a strong reference would never release it.
///
/// Each probe gets new `peers`, and so a new connection. A firewall can refuse those and let the open ones pass.
pub fn over(peers: impl Fn() -> Peers + Send + Sync + 'static, app: Weak<Served>) -> ClientProbe {
    Box::new(move |id, member, deadline| {
        let (peers, to) = (peers(), app.upgrade().map(|app| app.addressee(id, member)));
        let probing = async move {
            match to {
                Some(to) => probe(&peers, &to, deadline).await,
                // This node serves no clients any more, and so forwards nothing.
                None => Ok(()),
            }
        };
        probing.boxed()
    })
}

/// Any response of the member counts, because an overloaded leader would be no better replaced.
async fn probe(peers: &Peers, to: &Addressee, deadline: Instant) -> Result<(), ProbeError> {
    let mut request = Request::new(Full::default());
    *request.uri_mut() = Uri::from_static(PATH);
    let padding = HeaderValue::try_from(padding()).expect("it is plain ASCII");
    request.headers_mut().insert(PADDING, padding);
    let response = peers.send(to, request, deadline, false).await;
    let response = response.map_err(|why| match why {
        Undelivered::Lost(why) => ProbeError::NoMember(why.to_string()),
        Undelivered::WrongNode(why) => ProbeError::WrongNode(why.to_string()),
    })?;
    // A node without a cluster refuses the session token, if this node has one to send.
    if response.status().is_success() || response.headers().contains_key(SESSION) {
        return Ok(());
    }
    let why = format!("the node at {} belongs to no cluster", to.client_url);
    Err(ProbeError::NoMember(why))
}

/// Returns the request that tests a new connection for a write. With the method of a probe, a full listener would close that afterwards.
pub fn greeting() -> Request<Full<Bytes>> {
    let request = Request::options(PATH).header(FORWARDED_HEADER, "1");
    request.body(Full::default()).expect("its parts are valid")
}

/// Returns whether `call` is the probe of another node.
pub fn is_probe(call: &ClientRequest) -> bool {
    call.uri.path() == PATH && call.is_forwarded()
}
