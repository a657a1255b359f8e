//! The responses to connections and request heads that the listener refuses. The HTTP library does
//! not send them, so they are encoded here.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response as HttpResponse;
use bytes::{Bytes, BytesMut};
use futures_util::FutureExt;
use http_body_util::BodyExt;
use quorate_machine::calendar::http_date;

use crate::core::{Code, Problem};
use crate::listener::Refused;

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
        Refused::Displaced => {
            let detail = "the number of connections is near connections_max, so this idle connection was closed";
            Problem::new(Code::Overloaded, detail).with("setting", "connections_max")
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

/// Encodes a complete response as an HTTP/1.1 message, after which the connection is closed.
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
