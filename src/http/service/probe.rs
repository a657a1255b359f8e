//! The request with which a node tests whether it could forward requests to another one.

use std::sync::Arc;

use axum::http::{HeaderValue, Request, Uri};
use futures_util::FutureExt as _;
use http_body_util::Full;
use quorate_client::{Pool, authority};
use quorate_raft::ClientProbe;

use crate::core::headers::FORWARDED_HEADER;
use crate::core::{ClientRequest, SERVED_BY};

/// Every release serves this path without a token.
const PATH: &str = "/livez";

/// Returns the probe that uses the connections of `pool`. Any response of a node counts, because an overloaded
/// leader would be no better replaced.
pub fn over(pool: Pool) -> ClientProbe {
    let pool = Arc::new(pool);
    Box::new(move |client_url, deadline| {
        let (pool, address) = (pool.clone(), authority(client_url));
        let probing = async move {
            let mut request = Request::new(Full::default());
            *request.uri_mut() = Uri::from_static(PATH);
            let headers = request.headers_mut();
            headers.insert(FORWARDED_HEADER, HeaderValue::from_static("1"));
            let response = pool.send(&address?, request, deadline).await;
            let response = response.map_err(|error| error.to_string())?;
            if response.headers().contains_key(SERVED_BY) {
                return Ok(());
            }
            let status = response.status();
            Err(format!(
                "the answer with HTTP status {status} does not come from a Quorate node"
            ))
        };
        probing.boxed()
    })
}

/// Returns whether `call` is the probe of another node.
pub fn is_probe(call: &ClientRequest) -> bool {
    call.uri.path() == PATH && call.is_forwarded()
}
