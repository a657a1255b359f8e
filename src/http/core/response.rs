//! The responses that request handlers return: a body, and headers such as the log index and the consistency level of the data.

use std::io;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response as HttpResponse};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use hyper::body::Body as _;
use quorate_client::answer::parsed;
use quorate_client::api::answer::{Created, Existence, Indexed};
use quorate_machine::reply;
use quorate_raft::Written;
use quorate_storage::state::At;
use serde::Serialize;

use crate::core::error::{ApiError, Code};
use crate::core::headers::{Headers, INDEX, REPLAYED, Timing};
use crate::core::shown::Shown;

/// The result of a request handler, or of a part of it.
pub type Result<T = Response, E = ApiError> = std::result::Result<T, E>;

/// A response without the headers that every response has.
#[derive(Debug)]
pub struct Response {
    /// Status and body. If the response comes from another node, it also has headers.
    pub response: HttpResponse,
    /// Further headers.
    pub headers: Headers,
    /// Log index of the write, or of the state that was read. It is also in the headers.
    pub index: Option<u64>,
    /// Durations of the stages so far.
    pub timing: Timing,
}

impl Response {
    fn new(response: HttpResponse) -> Response {
        Response {
            response,
            headers: Headers::new(),
            index: None,
            timing: Timing::default(),
        }
    }

    /// Creates a response with a JSON body and status 200. The body ends with a newline, because terminals and text tools expect
    /// one.
    pub fn json(body: &impl Serialize) -> Response {
        let mut text = serde_json::to_vec(body).expect("our own types are JSON");
        text.push(b'\n');
        Response::bytes("application/json", text.into())
    }

    /// Creates a response with status 304 and no body. The response has no `Content-Type`, because a cache would apply this header
    /// to the body that it has stored.
    pub fn not_modified() -> Response {
        let mut response = HttpResponse::new(Body::empty());
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        Response::new(response)
    }

    /// Creates a response with status 200 and the given media type and body.
    pub fn bytes(content_type: &'static str, body: Bytes) -> Response {
        let content_type = HeaderValue::from_static(content_type);
        Response::new(HttpResponse::new(body.into())).header(header::CONTENT_TYPE, content_type)
    }

    /// Creates a response whose body is sent while it is still being produced.
    pub fn stream(content_type: &'static str, body: Body) -> Response {
        let mut response = Response::bytes(content_type, Bytes::new());
        *response.response.body_mut() = body;
        response
    }

    /// Announces that the streamed body has `len` bytes. A body of another length fails before its last byte, so that it cannot
    /// pass for a whole one.
    pub fn of_length(mut self, len: u64) -> Response {
        let pieces = std::mem::take(self.response.body_mut()).into_data_stream();
        let pieces = pieces.try_filter(|piece| std::future::ready(!piece.is_empty()));
        let wrong = || axum::Error::new(io::Error::other("the body lacks its announced length"));
        let checked =
            stream::try_unfold((pieces.fuse(), len), move |(mut pieces, left)| async move {
                let Some(piece) = pieces.try_next().await? else {
                    return if left == 0 { Ok(None) } else { Err(wrong()) };
                };
                let left = left.checked_sub(piece.len() as u64).ok_or_else(wrong)?;
                if left == 0 && pieces.try_next().await?.is_some() {
                    return Err(wrong());
                }
                Ok(Some((piece, (pieces, left))))
            });
        *self.response.body_mut() = Body::from_stream(checked);
        self.header(header::CONTENT_LENGTH, len.into())
    }

    /// Replaces the status of the response, which is 200 by default.
    pub fn status(mut self, status: StatusCode) -> Response {
        *self.response.status_mut() = status;
        self
    }

    /// Sets a header.
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Response {
        self.headers.set(name, value);
        self
    }

    /// Sets the header with the log index of the write, or of the state that was read.
    pub fn index(mut self, index: u64) -> Response {
        self.index = Some(index);
        self.header(INDEX, index.into())
    }

    /// Adds the log index of a write. If the response repeats that to an earlier request with the same idempotency key, marks it as
    /// such.
    pub fn written(self, written: &Written) -> Response {
        let response = self.index(written.index);
        match written.replayed {
            true => response.header(REPLAYED, HeaderValue::from_static("true")),
            false => response,
        }
    }

    /// Adds the headers that every response to a read has.
    pub fn read(mut self, shown: &Shown) -> Response {
        self.timing.add(&shown.stages());
        let response = self.index(shown.named_index());
        shown.headers().fold(response, |response, (name, value)| {
            response.header(name, value)
        })
    }

    /// Removes the body, for the response to a HEAD request. The response keeps the length of the body, if it is known.
    pub fn without_body(mut self) -> Response {
        let body = std::mem::take(self.response.body_mut());
        match body.size_hint().exact() {
            Some(length) if !self.headers.has(&header::CONTENT_LENGTH) => {
                self.header(header::CONTENT_LENGTH, length.into())
            }
            _ => self,
        }
    }
}

/// Completes a response that already has its log index and its timing in the headers.
impl From<HttpResponse> for Response {
    fn from(mut response: HttpResponse) -> Response {
        let headers = response.headers_mut();
        Response {
            index: parsed(headers, INDEX),
            timing: Timing::take(headers),
            headers: Headers::new(),
            response,
        }
    }
}

impl Response {
    /// Creates a response whose JSON body has the fields of `row` and the log index of the state that it shows.
    pub fn at(index: u64, row: impl Serialize) -> Response {
        Response::json(&Indexed { row, index })
    }

    /// Creates the response to a read of the object `id`. If there is none, the error has the code `absent`.
    pub fn found(row: Option<impl Serialize>, absent: Code, id: &str, shown: &Shown) -> Result {
        let row = row.ok_or_else(|| ApiError::absent(absent, id, shown))?;
        Ok(Response::at(shown.index(), row).read(shown))
    }

    /// Creates the response to a request to create an object. `existence` tells whether the object already existed, and `url` is the
    /// path of the object.
    pub fn created(
        existence: reply::Existence,
        written: &Written,
        url: &str,
        At { index, value: row }: At<impl Serialize>,
    ) -> Response {
        let (status, existence) = created_status(existence);
        let response = Response::at(index, Created { existence, row });
        location(response.status(status).written(written), url)
    }
}

/// Returns the HTTP status and the value of `result` for the response to a request that creates an object.
pub fn created_status(existence: reply::Existence) -> (StatusCode, Existence) {
    match existence {
        reply::Existence::Created => (StatusCode::CREATED, Existence::Created),
        reply::Existence::Existed => (StatusCode::OK, Existence::Existed),
    }
}

/// Adds the `Location` header with the path of the object. Ids contain only characters that need no percent-encoding in a path.
pub fn location(response: Response, url: &str) -> Response {
    let url = HeaderValue::from_str(url).expect("ids are visible ASCII");
    response.header(header::LOCATION, url)
}

impl IntoResponse for Response {
    fn into_response(mut self) -> HttpResponse {
        self.headers.add_to(self.response.headers_mut());
        self.response
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_body_of_another_length_fails_before_its_last_byte() {
        for len in 1..=6 {
            let pieces = stream::iter(["ab", "", "cd", ""].map(Ok::<_, io::Error>));
            let response = Response::stream("text/csv", Body::from_stream(pieces)).of_length(len);
            let body = response.response.into_body().into_data_stream();
            let sent: Vec<_> = body.collect().now_or_never().unwrap();
            let sent_len: usize = sent.iter().flatten().map(Bytes::len).sum();
            assert_eq!(sent.iter().all(|piece| piece.is_ok()), len == 4, "{len}");
            assert_eq!(sent_len as u64 >= len, len == 4, "{len}");
        }
    }
}
