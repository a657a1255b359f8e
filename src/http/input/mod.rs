//! Request bodies. This file reads whole bodies, and enforces the limits on their length and on the time until they have arrived. If
//! a body is refused, the client can still receive the reason. [`json`] and [`fields`] parse JSON bodies.

pub mod amount;
pub mod fields;
pub mod json;
pub mod value;

use std::fmt::Display;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Instant;

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Frame};
use tokio::time::timeout_at;

use crate::core::{ApiError, Bound, Code, Limits, Place, Problem, Result, Share};

/// Maximum number of bytes that the node reads and ignores after it has refused a body.
const DISCARD_LEN_MAX: usize = 16 << 20;

/// A body that is being read.
struct Reader<'a, B> {
    body: Pin<&'a mut B>,
    begun: Instant,
    have: usize,
    limits: &'a Limits,
}

/// Reads a complete body and counts its bytes in `share`. `bound` limits the length of the body. A body that arrives in a single
/// piece is not copied.
///
/// # Errors
/// If the body is too large, arrives too slowly or ends early, or if the bodies of all requests together use too much memory.
///
/// If the body exceeds a limit on its length or on the memory, the node still reads the rest of the body and ignores it, up to
/// [`DISCARD_LEN_MAX`] bytes. If the node closed the connection while the client is still sending, the client would see a reset
/// instead of the error.
pub async fn read_body(
    body: impl HttpBody<Data = Bytes, Error: Display>,
    bound: Bound,
    limits: &Limits,
    share: &mut Share,
) -> Result<Bytes> {
    let announced = body.size_hint().lower();
    let body = std::pin::pin!(body);
    let mut reader = Reader {
        body,
        begun: Instant::now(),
        have: 0,
        limits,
    };
    if announced > bound.bytes as u64 {
        reader.discard().await;
        return Err(too_large(announced, bound));
    }
    let announced = usize::try_from(announced).expect("checked against a usize above");
    let mut first = Bytes::new();
    let mut all = BytesMut::new();
    while let Some(data) = reader.next().await? {
        if reader.have > bound.bytes {
            let have = reader.have as u64;
            reader.discard().await;
            return Err(too_large(have, bound));
        }
        if !share.grow(data.len()) {
            // The other bodies can use this memory to become complete.
            drop((first, all, data));
            share.shrink_to(0);
            reader.discard().await;
            return Err(share.budget().exhausted().into());
        }
        if first.is_empty() && all.is_empty() {
            first = data;
            continue;
        }
        if all.is_empty() {
            all.extend_from_slice(&std::mem::take(&mut first));
        }
        // The capacity at most doubles. If the announced length were reserved at once, a client could occupy memory without
        // sending any bytes.
        let room = all.len().min(announced.saturating_sub(all.len()));
        all.reserve(room.max(data.len()));
        all.extend_from_slice(&data);
    }
    Ok(if all.is_empty() { first } else { all.freeze() })
}

/// Reads and ignores the body of a request that was already refused, so that the client can receive the error.
pub async fn discard_body(body: impl HttpBody<Data = Bytes, Error: Display>, limits: &Limits) {
    let body = std::pin::pin!(body);
    let begun = Instant::now();
    let mut reader = Reader {
        body,
        begun,
        have: 0,
        limits,
    };
    reader.discard().await;
}

impl<B: HttpBody<Data = Bytes, Error: Display>> Reader<'_, B> {
    /// Returns the next piece of the body, or an error if it does not arrive in time.
    async fn next(&mut self) -> Result<Option<Bytes>> {
        while !self.body.is_end_stream() {
            let frame = match self.soon().await {
                Some(frame) => frame,
                None => {
                    let until = self.begun + self.limits.patience(self.have);
                    let frame = timeout_at(until.into(), self.body.frame()).await;
                    frame.map_err(|_| self.too_slow())?
                }
            };
            let Some(frame) = frame else {
                return Ok(None);
            };
            let frame = frame.map_err(|error| {
                let detail = format!("the body ended early: {error}");
                ApiError::new(Code::MalformedRequest, detail)
            })?;
            if let Ok(data) = frame.into_data() {
                self.have += data.len();
                return Ok(Some(data));
            }
        }
        Ok(None)
    }

    /// Returns the next frame of the body if it has already arrived. No timer is needed for such a frame. The HTTP library parses
    /// the body only after it was asked for a frame, so this function asks twice.
    async fn soon(&mut self) -> Option<Option<Result<Frame<Bytes>, B::Error>>> {
        let mut is_asked = false;
        poll_fn(|cx| match self.body.as_mut().poll_frame(cx) {
            Poll::Ready(frame) => Poll::Ready(Some(frame)),
            Poll::Pending if is_asked => Poll::Ready(None),
            Poll::Pending => {
                is_asked = true;
                cx.waker().wake_by_ref();
                Poll::Pending
            }
        })
        .await
    }

    async fn discard(&mut self) {
        let end = self.have.saturating_add(DISCARD_LEN_MAX);
        while self.have < end && matches!(self.next().await, Ok(Some(_))) {}
    }

    fn too_slow(&self) -> ApiError {
        let Limits {
            body_timeout,
            body_grace,
            body_rate_min,
            ..
        } = self.limits;
        let took = self.begun.elapsed();
        let (setting, what) = match took < *body_timeout {
            true => (
                "body_rate_min",
                format!("at least {body_rate_min} bytes per second after the first {body_grace:?}"),
            ),
            false => (
                "body_timeout",
                format!("the whole body within {body_timeout:?}"),
            ),
        };
        let detail = format!(
            "{} bytes of the body arrived in {took:.1?}, but {setting} requires {what}",
            self.have
        );
        Problem::new(Code::RequestTimeout, detail)
            .with("setting", setting)
            .into()
    }
}

/// Returns the error for a body that exceeds the limit `bound`. The body has at least `have` bytes.
pub fn too_large(have: u64, bound: Bound) -> ApiError {
    let Bound { setting, bytes } = bound;
    let detail = format!("the body has at least {have} bytes, but {setting} is {bytes}");
    Problem::limit(Code::BodyTooLarge, detail, setting, bytes).into()
}

/// Refuses bodies that are compressed or partial, according to their headers (RFC 9110, 8.4 and 14.5). The node supports neither. If
/// the node ignored these headers, it would misinterpret the body.
pub fn check_content(headers: &HeaderMap) -> Result<()> {
    if headers.contains_key(header::CONTENT_RANGE) {
        let detail = "Content-Range is not supported: a request cannot replace a part of a value. Send the whole body without it";
        return Err(ApiError::invalid(Place::Header("Content-Range"), detail));
    }
    match encodings(headers, header::CONTENT_ENCODING) {
        None => Ok(()),
        Some(encoding) => {
            let detail = format!("Content-Encoding is {encoding:?}: send the body uncompressed");
            let identity = HeaderValue::from_static("identity");
            Err(Problem::new(Code::UnsupportedMediaType, detail)
                .header(header::ACCEPT_ENCODING, identity)
                .into())
        }
    }
}

/// Returns the encodings that the header `name` lists, except `identity`, which changes nothing.
fn encodings(headers: &HeaderMap, name: HeaderName) -> Option<String> {
    let values = headers.get_all(name).iter();
    let texts: Vec<_> = values
        .map(|value| String::from_utf8_lossy(value.as_bytes()))
        .collect();
    let names = texts.iter().flat_map(|text| text.split(',')).map(str::trim);
    let changing: Vec<_> = names
        .filter(|name| !name.is_empty() && !name.eq_ignore_ascii_case("identity"))
        .collect();
    (!changing.is_empty()).then(|| changing.join(", "))
}

#[cfg(test)]
mod tests;
