//! The messages of a call as bytes, each with a flag and its length before it. They draw their memory from the budget of the node.

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use quorate_etcd::Message;
use quorate_etcd::shape::{DEPTH_MAX, FIELDS_MAX, Shape};
use tonic::Status;

use super::call::{Call, Messages, Sender, interrupted, unavailable};
use crate::core::budget::{SMALL_BYTES_MAX, convert};
use crate::core::{ClientRequest, Purpose, Result, Share};
use crate::etcd::error::TOO_LARGE;

/// Maximum length of a message of a client, in bytes.
pub const MESSAGE_LEN_MAX: usize = 2 << 20;
/// The same for the methods that need no token.
pub const PUBLIC_LEN_MAX: usize = 4 << 10;
/// Length of the flag and the length before a message.
const PREFIX_LEN: usize = 5;
/// Maximum memory of a decoded field besides its content, in bytes.
const FIELD_BYTES: usize = 160;

/// A message of a client.
pub struct Received<T> {
    pub message: T,
    pub share: Share,
}

/// Encoded messages for a client, or pieces of one.
pub type Frames = Messages<Bytes>;

/// Reads the messages of a client.
pub struct Reader {
    sender: Sender,
    pieces: BodyDataStream,
    /// The rest of the last piece.
    unread: Bytes,
    shape: Shape,
    len_max: usize,
}

impl Reader {
    pub fn new(sender: Sender, body: Body, len_max: usize) -> Reader {
        Reader {
            sender,
            pieces: body.into_data_stream(),
            unread: Bytes::new(),
            shape: Shape::Flat,
            len_max,
        }
    }

    /// Prepares the reader for messages with repeated fields.
    pub fn of(self, shape: Shape) -> Reader {
        Reader { shape, ..self }
    }

    /// Returns the first message. The library then discards whatever else the client sends.
    pub async fn only<T: Message + Default>(mut self) -> Result<Received<T>, Status> {
        self.one().await
    }

    /// Returns all messages. The client may pause between them for as long as it likes.
    pub fn all<T: Message + Default + 'static>(self) -> Messages<Received<T>> {
        let all = stream::try_unfold(self, |mut reader| async move {
            if !reader.has_more().await? {
                return Ok(None);
            }
            Ok(Some((reader.one().await?, reader)))
        });
        all.boxed()
    }

    /// Returns the next message, which must arrive in the time for a body.
    async fn one<T: Message + Default>(&mut self) -> Result<Received<T>, Status> {
        let limit = self.sender.origin.service.limits().body_timeout;
        let read = tokio::time::timeout(limit, self.read()).await;
        read.map_err(|_| {
            unavailable(&format!(
                "the message did not arrive within body_timeout, which is {limit:?}"
            ))
        })?
    }

    async fn read<T: Message + Default>(&mut self) -> Result<Received<T>, Status> {
        let mut share = self.sender.origin.service.share();
        let prefix = self.take(PREFIX_LEN, &mut share).await?;
        let [is_compressed, len @ ..] =
            <[u8; PREFIX_LEN]>::try_from(&*prefix).expect("it has this length");
        if is_compressed != 0 {
            return Err(Status::unimplemented(
                "Quorate takes no compressed messages",
            ));
        }
        let len = u32::from_be_bytes(len) as usize;
        if len > self.len_max {
            return Err(Status::invalid_argument(format!("etcdserver: {TOO_LARGE}")));
        }
        let bytes = self.take(len, &mut share).await?;
        let invalid = || {
            let limits = format!("more than {FIELDS_MAX} fields or {DEPTH_MAX} levels");
            Status::invalid_argument(format!("the message is not valid, or has {limits}"))
        };
        let fields = self.shape.fields(&bytes).ok_or_else(invalid)?;
        if !share.grow(fields * FIELD_BYTES) {
            return Err(self.sender.origin.no_memory());
        }
        // The fields are copied. A name that a call keeps would otherwise keep all these bytes.
        let message = T::decode(&*bytes).map_err(|_| invalid())?;
        Ok(Received { message, share })
    }

    /// Returns the next `len` bytes. They are counted as they arrive, so that a client cannot occupy memory by announcing them.
    async fn take(&mut self, len: usize, share: &mut Share) -> Result<Bytes, Status> {
        let mut bytes = Vec::new();
        while bytes.len() < len {
            if !self.has_more().await? {
                return Err(interrupted());
            }
            let piece = self
                .unread
                .split_to(self.unread.len().min(len - bytes.len()));
            if !share.grow(piece.len()) {
                return Err(self.sender.origin.no_memory());
            }
            if piece.len() == len {
                return Ok(piece);
            }
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes.into())
    }

    /// Waits for a byte. Returns false if the client has ended its half of the call.
    async fn has_more(&mut self) -> Result<bool, Status> {
        while self.unread.is_empty() {
            let Some(piece) = self.pieces.next().await else {
                return Ok(false);
            };
            self.unread = piece.map_err(|_| interrupted())?;
        }
        Ok(true)
    }
}

/// Encodes `message` with its prefix. `later` further bytes of it will follow.
pub fn frame(message: &impl Message, later: usize) -> Bytes {
    let len = message.encoded_len();
    let announced = u32::try_from(len + later).expect("a response is below 4 GiB");
    let mut frame = Vec::with_capacity(PREFIX_LEN + len);
    frame.push(0);
    frame.extend_from_slice(&announced.to_be_bytes());
    convert(len, || message.encode(&mut frame)).expect("a vector has room");
    frame.into()
}

/// Encodes the responses of a stream, and counts each until it is sent.
pub fn encoded<T: Message + 'static>(sender: Sender, messages: Messages<T>) -> Frames {
    messages
        .map(move |message| hold(&sender, frame(&message?, 0), Purpose::Stream))
        .boxed()
}

/// Encodes the response to a write, and counts it until it is sent.
pub fn of_write(call: &Call, response: &impl Message) -> Result<Bytes, Status> {
    hold(call, frame(response, 0), Purpose::Finished)
}

/// Counts the `frame` of a read until it is sent. If a large one does not fit, the read can wait
/// for memory.
pub fn of_read(call: &Call, request: &ClientRequest, frame: Bytes) -> Result<Bytes> {
    let service = &call.origin.service;
    if frame.len() > SMALL_BYTES_MAX {
        return service.hold(request, frame);
    }
    let share = call.origin.buffer(frame.len());
    Ok(share.map_err(|_| service.budget().exhausted())?.hold(frame))
}

fn hold(call: &Call, frame: Bytes, purpose: Purpose) -> Result<Bytes, Status> {
    let held = if frame.len() <= SMALL_BYTES_MAX {
        let share = call.origin.buffer(frame.len()).ok();
        share.map(|share| share.hold(frame))
    } else {
        call.origin.service.budget().hold(frame, purpose)
    };
    held.ok_or_else(|| {
        // The request was executed, and this text tells the client that a write may have been applied.
        let limit = call.origin.service.budget().exhausted().detail;
        unavailable(&format!("request timed out: the answer is lost: {limit}"))
    })
}
