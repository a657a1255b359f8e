//! The stream that the HTTP library uses for a connection. The stream records when a request begins to arrive, which reveals slow and
//! idle connections. Each connection is checked once per [`TICK`], because a timer for each request would cost more. The stream also
//! notices when a client leaves before it has a response.
//!
//! If the library cannot parse a request head, it answers with only a status. The stream replaces this response with one that states the
//! reason.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use hyper::StatusCode;
use quorate_net::tls::MaybeTls;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use crate::listener::ConnectionLimits;
use crate::listener::limit::{PARTING_LEN_MAX, Refuse, Refused};

/// Interval between two checks of a connection.
pub(crate) const TICK: Duration = Duration::from_secs(1);

/// Maximum idle time of a connection while the listener is nearly full. The same maximum then applies to the time that a client
/// may take to send a request head.
pub(crate) const PRESSED: Duration = Duration::from_secs(2);

/// No request has arrived yet, or the connection no longer uses HTTP.
pub(crate) const IDLE: u32 = 0;
/// The first bytes of a request head have arrived.
pub(crate) const HEAD: u32 = 1;
/// A request is being handled.
pub(crate) const BUSY: u32 = 2;

/// The last request has a response. The client may still be receiving it. Otherwise, the connection is idle.
pub(crate) const ANSWERED: u32 = 3;

/// The state of a connection: [`IDLE`], [`HEAD`], [`BUSY`] or [`ANSWERED`]. Each change also increments a counter, so that [`Watcher`] can
/// distinguish one long wait from several short ones.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    counted: AtomicU32,
    /// Set while the last response is [`Endless`](super::Endless).
    pub(crate) is_endless: AtomicBool,
    /// Set if another node forwards requests on this connection.
    pub(crate) is_of_node: AtomicBool,
    /// Set if the connection is closed early to make room, and has sent nothing since.
    pub(crate) is_displaced: AtomicBool,
}

impl Activity {
    // Relaxed ordering is enough, because a single task reads and writes the value. The value is atomic only because several
    // parts of this task share it.
    pub(crate) fn set(&self, state: u32) {
        let count = self.counted.load(Ordering::Relaxed) >> 2;
        self.counted
            .store(count.wrapping_add(1) << 2 | state, Ordering::Relaxed);
    }

    pub(crate) fn state(&self) -> u32 {
        self.counted.load(Ordering::Relaxed) & 3
    }

    pub(crate) fn is_endless(&self) -> bool {
        self.is_endless.load(Ordering::Relaxed)
    }

    fn is_idle(&self) -> bool {
        matches!(self.state(), IDLE | ANSWERED)
    }
}

/// Checks one connection, once per [`TICK`].
#[derive(Debug, Default)]
pub(crate) struct Watcher {
    seen: u32,
    ticks: u32,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The connection may stay open.
    Fine,
    /// The connection has been idle for too long.
    Idle,
    /// The client took too long to send a request head or to receive a response.
    Slow,
}

impl Watcher {
    /// Decides whether the connection may stay open. If `pressed` is set, the listener is nearly full, and the time limits are
    /// shorter.
    pub(crate) fn look(
        &mut self,
        activity: &Activity,
        limits: &ConnectionLimits,
        pressed: bool,
    ) -> Verdict {
        // The pauses of an endless response are longer than the short limit. A node does not expect that limit: it could send a write
        // just as the connection closes, and would never learn the outcome.
        let is_spared = activity.is_endless() || activity.is_of_node.load(Ordering::Relaxed);
        let (head, idle) = match pressed && !is_spared {
            true => (limits.head.min(PRESSED), limits.idle.min(PRESSED)),
            false => (limits.head, limits.idle),
        };
        let now = activity.counted.load(Ordering::Relaxed);
        if now != self.seen {
            self.seen = now;
            self.ticks = 0;
            return Verdict::Fine;
        }
        self.ticks += 1;
        let unchanged = TICK * self.ticks;
        match activity.state() {
            HEAD if unchanged >= head => Verdict::Slow,
            // The node began to close the connection when the idle limit was reached, but the client still has not received the
            // whole response.
            IDLE | ANSWERED if unchanged >= idle + limits.head => Verdict::Slow,
            IDLE | ANSWERED if unchanged >= idle => Verdict::Idle,
            _ => Verdict::Fine,
        }
    }
}

/// Maximum time for which the node keeps the connection of a refused client open. If the node closed the connection immediately,
/// the client might see a reset instead of the response.
const LINGER: Duration = Duration::from_secs(1);

/// Number of bytes of a response that a client must receive before the connection counts as active again. If this number were
/// small, a client could keep a connection open by reading a few bytes at a time.
const PROGRESS_LEN: usize = 64 << 10;

/// The stream of one connection.
pub(crate) struct Watched {
    stream: MaybeTls,
    /// The bytes that the listener has taken from `stream`, and that the library has not read yet.
    unread: Bytes,
    activity: Arc<Activity>,
    /// Number of bytes of a response that the client has received since the connection last counted as active.
    taken: usize,
    refuse: Option<Refuse>,
    /// The part of the replacement answer that has not been sent yet.
    instead: Bytes,
    /// Set after a refusal that the library has not made. Contains the timer after which the node stops reading, and the number of bytes that
    /// the node may still read.
    linger: Option<(Pin<Box<Sleep>>, usize)>,
}

impl Watched {
    pub(crate) fn new(
        (stream, unread): (MaybeTls, Bytes),
        activity: Arc<Activity>,
        refuse: Option<Refuse>,
    ) -> Watched {
        Watched {
            stream,
            unread,
            activity,
            taken: 0,
            refuse,
            instead: Bytes::new(),
            linger: None,
        }
    }

    /// Checks whether `bytes` are the library's answer to a request head that it cannot parse. If so, prepares a better response
    /// and returns true. The caller must then report `bytes` as written, but not send them.
    fn intercept(&mut self, bytes: &[u8]) -> bool {
        let Some(refuse) = &self.refuse else {
            return false;
        };
        if self.activity.state() != HEAD || self.linger.is_some() {
            return false;
        }
        let Some(status) = bare_refusal(bytes) else {
            return false;
        };
        self.part_with(refuse(Refused::Head(status)));
        true
    }

    /// Lets the connection end with `response`.
    fn part_with(&mut self, response: Bytes) {
        self.instead = response;
        self.linger = Some((Box::pin(sleep(LINGER)), PARTING_LEN_MAX));
    }

    /// Marks the connection as active while the client receives a long response. Otherwise, the connection might reach its idle
    /// limit before the client has received the whole response.
    fn note(&mut self, written: &Poll<io::Result<usize>>) {
        // The end of the connection can be what ends this response, so nothing may follow it.
        self.activity.is_displaced.store(false, Ordering::Relaxed);
        if let Poll::Ready(Ok(len)) = written
            && self.activity.is_idle()
        {
            self.taken += len;
            if self.taken >= PROGRESS_LEN || self.activity.is_endless() {
                self.taken = 0;
                self.activity.set(self.activity.state());
            }
        }
    }

    /// Returns an error if the client has closed the connection before it has received its response. The library then ends the
    /// request. The library could check this itself, but would allocate a new buffer of 8 KiB for each request to do so. Encrypted
    /// connections leave the check to the library, because their end is in the encrypted data.
    fn check_presence(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if let MaybeTls::Left(stream) = &self.stream
            && matches!(self.activity.state(), BUSY | ANSWERED)
            && let Poll::Ready(peeked) = stream.poll_peek(cx, &mut ReadBuf::new(&mut [0]))
            && peeked? == 0
        {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        Ok(())
    }

    fn poll_instead(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.instead.has_remaining() {
            let written = ready!(Pin::new(&mut self.stream).poll_write(cx, &self.instead))?;
            self.instead.advance(written);
        }
        Poll::Ready(Ok(()))
    }

    /// Reads and ignores bytes until the client closes the connection, has sent too many bytes, or [`LINGER`] is over.
    fn poll_linger(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some((end, left)) = &mut self.linger else {
            return Poll::Ready(());
        };
        let mut scratch = [0; 4096];
        while *left > 0 && end.as_mut().poll(cx).is_pending() {
            let mut buffer = ReadBuf::new(&mut scratch);
            match ready!(Pin::new(&mut self.stream).poll_read(cx, &mut buffer)) {
                Ok(()) if !buffer.filled().is_empty() => {
                    *left = left.saturating_sub(buffer.filled().len());
                }
                _ => break,
            }
        }
        Poll::Ready(())
    }
}

/// Returns the status if `bytes` are an error response without a body and without headers of this API. The library sends such an
/// answer if it cannot parse a request head.
fn bare_refusal(bytes: &[u8]) -> Option<StatusCode> {
    let head = bytes.strip_suffix(b"\r\n\r\n")?;
    let head = std::str::from_utf8(head).ok()?.to_ascii_lowercase();
    let mut lines = head.split("\r\n");
    let status = lines.next()?.strip_prefix("http/1.1 ")?.get(..3)?;
    let plain = ["connection: close", "content-length: 0"];
    let bare = lines.all(|line| plain.contains(&line) || line.starts_with("date: "));
    let status = status.parse::<StatusCode>().ok()?;
    (bare && status.is_client_error()).then_some(status)
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = if self.unread.is_empty() {
            Pin::new(&mut self.stream).poll_read(cx, buffer)
        } else {
            let len = self.unread.len().min(buffer.remaining());
            buffer.put_slice(&self.unread.split_to(len));
            Poll::Ready(Ok(()))
        };
        if buffer.filled().len() > before && self.activity.is_idle() {
            self.activity.set(HEAD);
        }
        polled
    }
}

impl AsyncWrite for Watched {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.intercept(bytes) {
            return Poll::Ready(Ok(bytes.len()));
        }
        let written = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.note(&written);
        written
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut full = slices.iter().filter(|slice| !slice.is_empty());
        if let (Some(only), None) = (full.next(), full.next())
            && self.intercept(only)
        {
            return Poll::Ready(Ok(only.len()));
        }
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.note(&written);
        written
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check_presence(cx)?;
        ready!(self.poll_instead(cx))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // The client does not expect the short limit, and may just have sent a write. Without a response, its outcome would be unknown.
        if self.activity.is_displaced.swap(false, Ordering::Relaxed)
            && let Some(refuse) = self.refuse.clone()
        {
            self.part_with(refuse(Refused::Displaced));
        }
        ready!(self.poll_instead(cx))?;
        ready!(Pin::new(&mut self.stream).poll_shutdown(cx))?;
        self.poll_linger(cx).map(Ok)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unchanged_connection_is_judged_by_what_it_waits_for() {
        let limits = ConnectionLimits {
            head: Duration::from_secs(2),
            idle: Duration::from_secs(3),
            ..ConnectionLimits::default()
        };
        let activity = Activity::default();
        for (state, verdicts) in [
            (
                BUSY,
                [Verdict::Fine, Verdict::Fine, Verdict::Fine, Verdict::Fine],
            ),
            (
                HEAD,
                [Verdict::Fine, Verdict::Fine, Verdict::Slow, Verdict::Slow],
            ),
            (
                IDLE,
                [Verdict::Fine, Verdict::Fine, Verdict::Fine, Verdict::Idle],
            ),
        ] {
            activity.set(state);
            let mut watcher = Watcher::default();
            for verdict in verdicts {
                assert_eq!(
                    watcher.look(&activity, &limits, false),
                    verdict,
                    "state {state}"
                );
            }
        }
    }

    #[test]
    fn while_places_are_few_who_does_nothing_goes_soon() {
        let limits = ConnectionLimits::default();
        let activity = Activity::default();
        for (state, pressed, last) in [
            (BUSY, true, Verdict::Fine),
            (HEAD, true, Verdict::Slow),
            (HEAD, false, Verdict::Fine),
            (IDLE, true, Verdict::Idle),
            (IDLE, false, Verdict::Fine),
        ] {
            activity.set(state);
            let mut watcher = Watcher::default();
            for _ in 0..2 {
                watcher.look(&activity, &limits, pressed);
            }
            assert_eq!(
                watcher.look(&activity, &limits, pressed),
                last,
                "state {state}"
            );
        }
    }

    #[test]
    fn the_idle_connection_of_a_node_stays_while_places_are_few() {
        let (activity, mut watcher) = (Activity::default(), Watcher::default());
        activity.is_of_node.store(true, Ordering::Relaxed);
        activity.set(ANSWERED);
        for _ in 0..20 {
            let verdict = watcher.look(&activity, &ConnectionLimits::default(), true);
            assert_eq!(verdict, Verdict::Fine);
        }
    }

    #[test]
    fn who_does_not_take_its_last_answer_is_cut_off() {
        let limits = ConnectionLimits {
            head: Duration::from_secs(2),
            idle: Duration::from_secs(3),
            ..ConnectionLimits::default()
        };
        let activity = Activity::default();
        activity.set(IDLE);
        let mut watcher = Watcher::default();
        let seen: Vec<_> = (0..6)
            .map(|_| watcher.look(&activity, &limits, false))
            .collect();
        assert_eq!(seen[3..], [Verdict::Idle, Verdict::Idle, Verdict::Slow]);
    }

    #[test]
    fn only_an_answer_of_nothing_but_a_status_is_replaced() {
        let bare = b"HTTP/1.1 431 Request Header Fields Too Large\r\nconnection: close\r\ncontent-length: 0\r\ndate: x\r\n\r\n";
        assert_eq!(
            bare_refusal(bare),
            Some(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE)
        );
        for other in [
            &b"HTTP/1.1 400 Bad Request\r\nquorate-node: 1\r\ncontent-length: 0\r\n\r\n"[..],
            b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n",
            b"HTTP/1.1 400 Bad Request\r\ncontent-length: 1\r\n\r\nx",
            b"HTTP/1.1 100 Continue\r\n\r\n",
            b"",
        ] {
            assert_eq!(bare_refusal(other), None);
        }
    }
}
