//! A call of gRPC: its messages, and the requests to the JSON gateway that serve it.

use axum::body::Body;
use axum::http::{HeaderValue, Request, header};
use bytes::{Buf as _, Bytes, BytesMut};
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use http_body_util::Full;
use serde_json::Value;

use super::wire;
use crate::http::core::Share;
use crate::http::etcd;
use crate::http::listener::Remote;
use crate::http::service::ClientService;
use crate::tls::names::Owner;

/// Maximum length of a message of a client, in bytes.
const MESSAGE_LEN_MAX: usize = 2 << 20;

/// The code and the text of an error of gRPC.
#[derive(Clone, Debug)]
pub struct Status(pub u64, pub String);

impl Status {
    /// Returns the error after which a client asks another node.
    pub fn unavailable() -> Status {
        Status(14, "etcdserver: no leader".to_owned())
    }
}

/// Messages in their JSON form. The first error ends the call.
pub type Messages = BoxStream<'static, Result<Value, Status>>;

/// The sender of a call.
#[derive(Clone)]
pub struct Sender {
    pub service: ClientService,
    pub remote: Remote,
    pub token: Option<HeaderValue>,
    pub certificate: Option<Owner>,
}

impl Sender {
    /// Sends `message` to the gateway at `/v3/` and `path`, with the permissions of this sender.
    pub async fn open(&self, path: &str, message: &Value) -> Result<Messages, Status> {
        let mut request = Request::post(format!("/v3/{path}")).header(header::HOST, "localhost");
        if let Some(token) = &self.token {
            request = request.header(header::AUTHORIZATION, token);
        }
        if let Some(owner) = &self.certificate {
            request = request.extension(owner.clone());
        }
        let request = request.body(Full::new(Bytes::from(message.to_string())));
        let request = etcd::adopt(request.expect("the path is one of the gateway"));
        let response = self.service.answer(request, Some(self.remote)).await;
        let is_done = response.status().is_success();
        // Each piece of an answer has whole messages.
        let parse = |piece: Bytes| {
            let all = serde_json::Deserializer::from_slice(&piece).into_iter::<Value>();
            stream::iter(Vec::from_iter(
                all.map(|message| message.map_err(|_| Status::unavailable())),
            ))
        };
        let pieces = response
            .into_body()
            .into_data_stream()
            .map_err(|_| Status::unavailable());
        let unwrap = |mut message: Value| {
            message
                .get_mut("result")
                .map(Value::take)
                .unwrap_or(message)
        };
        let mut messages = pieces.map_ok(parse).try_flatten().map_ok(unwrap).boxed();
        if is_done {
            return Ok(messages);
        }
        let error = next(&mut messages).await?;
        let text = error["error"].as_str().unwrap_or_default();
        Err(Status(
            error["code"].as_u64().unwrap_or(14),
            text.to_owned(),
        ))
    }

    /// Does the same as [`Sender::open`], and returns the only answer.
    pub async fn ask(&self, path: &str, message: &Value) -> Result<Value, Status> {
        next(&mut self.open(path, message).await?).await
    }
}

/// Returns the next message of a stream that should not end.
pub async fn next(messages: &mut Messages) -> Result<Value, Status> {
    messages.next().await.ok_or_else(Status::unavailable)?
}

/// Returns a number in an answer of the gateway.
pub fn number(value: &Value) -> i64 {
    value
        .as_str()
        .and_then(|text| text.parse().ok())
        .unwrap_or(0)
}

/// Reads the messages of a client, which are of the type `message`. Their bytes count towards the limit on all bodies.
pub fn requests(service: &ClientService, body: Body, message: &'static str) -> Messages {
    let too_large = || Status(3, "etcdserver: request is too large".to_owned());
    let state = (body.into_data_stream(), BytesMut::new(), service.clone());
    let read = stream::try_unfold(state, move |(mut pieces, mut unread, service)| async move {
        let mut share: Share = service.share();
        loop {
            if let Some(&[is_compressed, ref len @ ..]) = unread.first_chunk::<5>() {
                let len = u32::from_be_bytes(*len) as usize;
                if is_compressed != 0 {
                    return Err(Status(
                        12,
                        "Quorate takes no compressed messages".to_owned(),
                    ));
                }
                if len > MESSAGE_LEN_MAX {
                    return Err(too_large());
                }
                if let Some(bytes) = unread.get(5..5 + len) {
                    let invalid = || {
                        Status(
                            3,
                            "the message is not valid, or has too many fields".to_owned(),
                        )
                    };
                    let decoded = wire::decode(message, bytes).ok_or_else(invalid)?;
                    unread.advance(5 + len);
                    // A long call must not keep the buffer of its largest message.
                    let unread = if unread.is_empty() {
                        BytesMut::new()
                    } else {
                        unread
                    };
                    return Ok(Some((decoded, (pieces, unread, service))));
                }
            }
            let piece = match unread.is_empty() {
                true => pieces.next().await,
                false => {
                    let waited =
                        tokio::time::timeout(service.limits().body_timeout, pieces.next()).await;
                    Some(waited.ok().flatten().ok_or_else(Status::unavailable)?)
                }
            };
            match piece {
                None => return Ok(None),
                Some(Ok(piece)) if share.grow(piece.len()) => unread.extend_from_slice(&piece),
                Some(_) => return Err(Status::unavailable()),
            }
        }
    });
    read.boxed()
}
