//! Sends the responses that are ready together with one system call. The library for HTTP/2 would
//! make one for each of them.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Number of collected bytes at which a write first sends them.
const BATCH_BYTES: usize = 48 << 10;

/// A stream that ignores flushes. The owner of a clone must call [`Batched::poll_send`] after each
/// poll of the connection.
pub struct Batched<S>(Arc<Mutex<Outgoing<S>>>);

struct Outgoing<S> {
    stream: S,
    bytes: Vec<u8>,
}

impl<S: AsyncWrite + Unpin> Outgoing<S> {
    fn poll_drain(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.bytes.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, &self.bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => drop(self.bytes.drain(..sent)),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S> Clone for Batched<S> {
    fn clone(&self) -> Batched<S> {
        Batched(Arc::clone(&self.0))
    }
}

impl<S: AsyncWrite + Unpin> Batched<S> {
    pub fn new(stream: S) -> Batched<S> {
        let bytes = Vec::new();
        Batched(Arc::new(Mutex::new(Outgoing { stream, bytes })))
    }

    /// Sends all that was written.
    pub fn poll_send(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut outgoing = self.0.lock();
        ready!(outgoing.poll_drain(context))?;
        // An idle connection must not keep the memory.
        outgoing.bytes = Vec::new();
        Pin::new(&mut outgoing.stream).poll_flush(context)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Batched<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Batched<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut outgoing = self.0.lock();
        if outgoing.bytes.len() == BATCH_BYTES {
            ready!(outgoing.poll_drain(context))?;
        }
        let before = outgoing.bytes.len();
        outgoing.bytes.reserve_exact(BATCH_BYTES - before);
        for piece in pieces {
            let room = BATCH_BYTES - outgoing.bytes.len();
            outgoing
                .bytes
                .extend_from_slice(&piece[..piece.len().min(room)]);
        }
        Poll::Ready(Ok(outgoing.bytes.len() - before))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut self.0.lock().stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn a_writer_waits_for_a_slow_reader_and_loses_nothing_at_the_end() {
        let (near, mut far) = duplex(1000);
        let sent = Vec::from_iter((0..=250).cycle().take(3 * BATCH_BYTES + 7));
        let mut writing = Box::pin(async {
            let mut near = Batched::new(near);
            near.write_all(&sent).await.unwrap();
            near.shutdown().await.unwrap();
        });
        assert!((&mut writing).now_or_never().is_none());
        let mut received = Vec::new();
        tokio::join!(writing, far.read_to_end(&mut received))
            .1
            .unwrap();
        assert!(received == sent);
    }
}
