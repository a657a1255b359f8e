//! The messages of a call as bytes, each with a flag and its length before it. They draw their memory from the budget of the node.

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use http_body_util::BodyExt;
use serde_json::Value;

use super::call::{Call, INVALID, Messages, Sender, Status, UNIMPLEMENTED};
use super::wire;
use crate::core::budget::{SMALL_BYTES_MAX, convert};
use crate::core::{Purpose, Share};

/// Maximum length of a message of a client, in bytes.
pub const MESSAGE_LEN_MAX: usize = 2 << 20;
/// The same for the methods that need no token.
pub const PUBLIC_LEN_MAX: usize = 4 << 10;
/// Length of the flag and the length before a message.
const PREFIX_LEN: usize = 5;

/// A message of a client in its JSON form.
pub struct Received {
    pub message: Value,
    pub share: Share,
}

pub type Requests = BoxStream<'static, Result<Received, Status>>;
/// Encoded messages for a client. The first error ends the call.
pub type Answers = BoxStream<'static, Result<Bytes, Status>>;

/// Reads the messages of a client.
pub struct Reader {
    sender: Sender,
    pieces: BodyDataStream,
    /// The rest of the last piece.
    unread: Bytes,
    /// The type of the messages.
    message: &'static str,
    len_max: usize,
}

impl Reader {
    pub fn new(sender: Sender, body: Body, message: &'static str, len_max: usize) -> Reader {
        Reader {
            sender,
            pieces: body.into_data_stream(),
            unread: Bytes::new(),
            message,
            len_max,
        }
    }

    /// Returns all messages. The client may pause between them for as long as it likes.
    pub fn all(self) -> Requests {
        let all = stream::try_unfold(self, |mut reader| async move {
            if !reader.has_more().await? {
                return Ok(None);
            }
            Ok(Some((reader.one().await?, reader)))
        });
        all.boxed()
    }

    /// Returns the next message, which must arrive in the time for a body.
    pub async fn one(&mut self) -> Result<Received, Status> {
        let limit = self.sender.origin.service.limits().body_timeout;
        let read = tokio::time::timeout(limit, self.read()).await;
        read.map_err(|_| {
            Status::unavailable(&format!(
                "the message did not arrive within body_timeout, which is {limit:?}"
            ))
        })?
    }

    async fn read(&mut self) -> Result<Received, Status> {
        let mut share = self.sender.origin.service.share();
        let prefix = self.take(PREFIX_LEN, &mut share).await?;
        let [is_compressed, len @ ..] =
            <[u8; PREFIX_LEN]>::try_from(prefix).expect("it has this length");
        if is_compressed != 0 {
            return Err(Status(
                UNIMPLEMENTED,
                "Quorate takes no compressed messages".to_owned(),
            ));
        }
        let len = u32::from_be_bytes(len) as usize;
        if len > self.len_max {
            // Clients compare this text.
            return Err(Status(
                INVALID,
                "etcdserver: request is too large".to_owned(),
            ));
        }
        let bytes = self.take(len, &mut share).await?;
        let message =
            wire::decode(self.message, &bytes).ok_or_else(|| Status(INVALID, wire::refusal()))?;
        if !share.grow(footprint(&message).saturating_sub(len)) {
            return Err(self.sender.origin.no_memory());
        }
        Ok(Received { message, share })
    }

    /// Returns the next `len` bytes. They are counted as they arrive, so that a client cannot occupy memory by announcing them.
    async fn take(&mut self, len: usize, share: &mut Share) -> Result<Vec<u8>, Status> {
        let mut bytes = Vec::new();
        while bytes.len() < len {
            if !self.has_more().await? {
                return Err(Status::interrupted());
            }
            let piece = self
                .unread
                .split_to(self.unread.len().min(len - bytes.len()));
            if !share.grow(piece.len()) {
                return Err(self.sender.origin.no_memory());
            }
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes)
    }

    /// Waits for a byte. Returns false if the client has ended its half of the call.
    async fn has_more(&mut self) -> Result<bool, Status> {
        while self.unread.is_empty() {
            let Some(piece) = self.pieces.next().await else {
                return Ok(false);
            };
            self.unread = piece.map_err(|_| Status::interrupted())?;
        }
        Ok(true)
    }
}

/// Returns the approximate memory of `value`, in bytes.
fn footprint(value: &Value) -> usize {
    /// A map allocates room for eleven fields at once.
    const OBJECT_BYTES: usize = 700;
    size_of::<Value>()
        + match value {
            Value::Object(fields) => OBJECT_BYTES + fields.values().map(footprint).sum::<usize>(),
            Value::Array(items) => items.iter().map(footprint).sum(),
            Value::String(text) => text.len(),
            Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        }
}

/// Encodes `messages`, which are of the type `message`.
pub fn encoded(sender: Sender, message: &'static str, messages: Messages) -> Answers {
    let encode = move |answer: Result<Value, Status>| {
        let answer = answer?;
        let frame = convert(footprint(&answer), move || {
            [&[0; PREFIX_LEN][..], &wire::encode(message, &answer)].concat()
        });
        finish(&sender, frame, Purpose::Stream)
    };
    messages.map(encode).boxed()
}

/// Encodes the only message in an answer of the gateway, which can be very large.
pub async fn transcoded(
    sender: Sender,
    message: &'static str,
    answer: Body,
) -> Result<Bytes, Status> {
    let text = answer
        .collect()
        .await
        .map_err(|_| Status::interrupted())?
        .to_bytes();
    let (is_heavy, budget) = (
        text.len() > SMALL_BYTES_MAX,
        sender.origin.service.budget().clone(),
    );
    let transcode = async move {
        let mut frame = vec![0; PREFIX_LEN];
        wire::transcode(message, &text, &mut frame).map_err(|_| Status::interrupted())?;
        // The text is longer than the frame, so this makes room for it.
        drop(text);
        finish(&sender, frame, Purpose::Finished)
    };
    budget.run_if(is_heavy, transcode).await
}

/// Fills in the prefix of `frame`, and counts the frame until it is sent.
fn finish(call: &Call, mut frame: Vec<u8>, purpose: Purpose) -> Result<Bytes, Status> {
    let len = u32::try_from(frame.len() - PREFIX_LEN).expect("an answer is far below 4 GiB");
    frame[1..PREFIX_LEN].copy_from_slice(&len.to_be_bytes());
    frame.shrink_to_fit();
    let held = if frame.len() <= SMALL_BYTES_MAX {
        let share = call.origin.buffer(frame.len()).ok();
        share.map(|share| share.hold(frame.into()))
    } else {
        call.origin.service.budget().hold(frame.into(), purpose)
    };
    held.ok_or_else(|| {
        // The request was executed, and this text tells the client that a write may have been applied.
        let limit = call.origin.service.budget().exhausted().detail;
        Status::unavailable(&format!("request timed out: the answer is lost: {limit}"))
    })
}
