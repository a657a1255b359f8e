//! Ends the body of a response with a mark, so that its client can tell a whole body from a cut one behind any proxy. The
//! counterpart is [`quorate_client::end_mark`].

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::Response as HttpResponse;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use hyper::body::Body as _;
use quorate_client::answer::parsed;
use quorate_client::end_mark::END_MARK;
use uuid::Uuid;

use crate::core::ClientRequest;
use crate::listener::Endless;

/// Returns whether a request with these `headers` asks for a mark.
pub(super) fn is_wanted(headers: &HeaderMap) -> bool {
    headers.contains_key(END_MARK)
}

/// Appends a mark to `response`, if `call` asks for one. The end of a stream of events has no meaning, because its client resumes.
pub(super) fn append(call: &ClientRequest, response: &mut HttpResponse) {
    if call.method != Method::GET
        || !is_wanted(&call.headers)
        || response.status() != StatusCode::OK
        || response.extensions().get::<Endless>().is_some()
    {
        return;
    }
    // The mark is random, so that no stored text can imitate it.
    let mark = Bytes::from(Uuid::new_v4().simple().to_string());
    let body = std::mem::take(response.body_mut());
    let headers = response.headers_mut();
    let len = parsed(headers, header::CONTENT_LENGTH).or(body.size_hint().exact());
    if let Some(len) = len {
        headers.insert(header::CONTENT_LENGTH, (len + mark.len() as u64).into());
    }
    let announced = HeaderValue::from_maybe_shared(mark.clone()).expect("hexadecimal digits");
    headers.insert(END_MARK, announced);
    // A cache could give this body to a client that expects no mark.
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // The listener closes the connection at the first error of a body, and so never reaches the mark.
    let pieces = body.into_data_stream().chain(stream::iter([Ok(mark)]));
    *response.body_mut() = Body::from_stream(pieces);
}
