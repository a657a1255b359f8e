//! An HTTP server that sends the same answer to every request, and a client that loads it. The server stores no data. The processor time
//! of its requests therefore shows the cost of HTTP over TCP on this machine.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::protocol::{Event, Protocol, broken};

const REQUEST: &[u8] = b"GET /v1/kv/key HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n";
/// End of the head of a request or an answer.
const HEAD_END: &[u8] = b"\r\n\r\n";
/// Size of the body of each answer, in bytes.
const BODY_BYTES: usize = 256;

/// Answers requests on this port for ever, on one thread.
///
/// # Errors
/// If the port is in use.
pub(crate) async fn serve(port: u16) -> io::Result<()> {
    let listener = TcpListener::bind(("127.0.0.1", port)).await?;
    let body = "x".repeat(BODY_BYTES);
    let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {BODY_BYTES}\r\n\r\n{body}");
    loop {
        let (stream, _) = listener.accept().await?;
        // A connection that breaks ends its own task only.
        tokio::spawn(answer_all(stream, answer.clone().into_bytes()));
    }
}

async fn answer_all(mut stream: TcpStream, answer: Vec<u8>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut input = Vec::with_capacity(4 << 10);
    while stream.read_buf(&mut input).await? > 0 {
        if input.ends_with(HEAD_END) {
            input.clear();
            stream.write_all(&answer).await?;
        }
    }
    Ok(())
}

/// A connection to [`serve`].
#[derive(Debug, Default)]
pub(crate) struct Bare {
    is_open: bool,
}

impl Protocol for Bare {
    /// The first answer shows that the server is there.
    fn open(&mut self, out: &mut Vec<u8>) {
        out.extend_from_slice(REQUEST);
    }

    fn request(&mut self, _: usize, _: u64, out: &mut Vec<u8>) -> io::Result<()> {
        out.extend_from_slice(REQUEST);
        Ok(())
    }

    fn take(
        &mut self,
        input: &[u8],
        _: &mut Vec<u8>,
        events: &mut Vec<Event>,
    ) -> io::Result<usize> {
        let head = input
            .windows(HEAD_END.len())
            .position(|four| four == HEAD_END);
        let Some(end) = head.map(|head| head + HEAD_END.len() + BODY_BYTES) else {
            return Ok(0);
        };
        if input.len() < end {
            return Ok(0);
        }
        if !input.starts_with(b"HTTP/1.1 200 ") {
            return Err(broken("an answer that is no success"));
        }
        events.push(match std::mem::replace(&mut self.is_open, true) {
            true => Event::Answer(0, None),
            false => Event::Ready,
        });
        Ok(end)
    }
}
