//! Damage to single requests, and to their connections.
//!
//! TCP delivers bytes once and in order. To duplicate or reorder a message, the proxy must
//! therefore parse it and send it on a new connection, whose response it discards.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_raft::STREAM_PROTOCOL;
use quorate_test_support::secure;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::net::proxies::{PIECE, Shared};
use crate::net::{Odd, Table};
use crate::world::lock;

/// How long to wait for a discarded response. A node cancels a request whose connection closes.
const ANSWERED: Duration = Duration::from_secs(3);
/// Messages that may be kept or repeated at once. Beyond that they are lost instead of kept, and not repeated.
const APART_MAX: u64 = 64;

/// How a connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// Both sides see a normal close.
    Closed,
    /// Both sides see a reset.
    Reset,
    /// One side does not notice the end.
    HalfOpen,
}

impl From<io::Error> for End {
    fn from(_: io::Error) -> End {
        End::Closed
    }
}

/// A connection from one node to another.
pub(super) struct Line {
    pub(super) shared: Arc<Shared>,
    /// The node that opened it, and the other one.
    pub(super) direction: (u64, u64),
    /// Where the latter listens.
    pub(super) real: SocketAddr,
    /// Whether the next answer is lost.
    pub(super) is_unanswered: AtomicBool,
}

impl Line {
    /// Forwards requests until a fault ends the connection. If the sender closes it, the forwarded
    /// bytes are still delivered.
    pub(super) async fn requests(
        self: &Arc<Line>,
        from: impl AsyncRead + Unpin,
        to: DuplexStream,
    ) -> End {
        match self.pass(from, to).await {
            Ok(()) => std::future::pending().await,
            Err(end) => end,
        }
    }

    async fn pass(
        self: &Arc<Line>,
        mut from: impl AsyncRead + Unpin,
        mut to: DuplexStream,
    ) -> Result<(), End> {
        let mut splitter = Splitter::default();
        let mut piece = vec![0; PIECE];
        loop {
            // A connection that fails ends like any other.
            let count = from.read(&mut piece).await.unwrap_or(0);
            if count == 0 {
                // Half a message may be all that a node sent before its end.
                to.write_all(&splitter.into_rest()).await?;
                return Ok(());
            }
            // Encrypted messages cannot be told apart.
            if secure::is_on() {
                to.write_all(&piece[..count]).await?;
                continue;
            }
            splitter.push(&piece[..count]);
            for message in splitter.by_ref() {
                self.pass_one(message, &mut to).await?;
            }
        }
    }

    async fn pass_one(
        self: &Arc<Line>,
        message: Message,
        to: &mut DuplexStream,
    ) -> Result<(), End> {
        let odd = self.draw(&message.kind);
        match odd {
            Some(Odd::Held(most)) => {
                self.send_apart(message, most);
                return Err(End::Closed);
            }
            Some(Odd::Reset) => return Err(self.ended(End::Reset)),
            Some(Odd::HalfOpen) => return Err(self.ended(End::HalfOpen)),
            Some(Odd::Repeated | Odd::Unanswered) | None => to.write_all(&message.bytes).await?,
        }
        match odd {
            Some(Odd::Repeated) => self.send_apart(message, Duration::ZERO),
            Some(Odd::Unanswered) => self.is_unanswered.store(true, Ordering::Relaxed),
            _ => {}
        }
        Ok(())
    }

    /// Passes answers on until one is to be lost, together with the connection.
    pub(super) async fn answers(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: DuplexStream,
    ) -> End {
        let mut piece = vec![0; PIECE];
        loop {
            let count = from.read(&mut piece).await.unwrap_or(0);
            if count > 0 && self.is_unanswered.load(Ordering::Relaxed) {
                return self.ended(End::Closed);
            }
            if count == 0 || to.write_all(&piece[..count]).await.is_err() {
                drop(to);
                return std::future::pending().await;
            }
        }
    }

    /// Waits until the fault that leaves connections half open has ended.
    pub(super) async fn half_open(&self) {
        self.over(|odd| odd == Odd::HalfOpen).await;
    }

    /// Draws the damage to a message, if its kind permits any.
    fn draw(&self, kind: &Kind) -> Option<Odd> {
        let (odd, share) = odd_of(&self.shared.table.borrow(), self.direction)?;
        let comes_apart = matches!(odd, Odd::Held(_) | Odd::Repeated);
        let may_be = match kind {
            Kind::Lasting | Kind::Frame(_) => true,
            Kind::Named => odd != Odd::Repeated,
            Kind::Single => !comes_apart,
            Kind::Other => false,
        };
        (may_be && lock(&self.shared.random).percent(share)).then_some(odd)
    }

    /// Counts a connection that is ended so.
    fn ended(&self, end: End) -> End {
        lock(&self.shared.tally).met += 1;
        end
    }

    /// Sends a message on a new connection after a delay of at most `most`, or when the fault ends.
    fn send_apart(self: &Arc<Line>, message: Message, most: Duration) {
        let mut tally = lock(&self.shared.tally);
        if tally.under_way >= APART_MAX {
            return;
        }
        tally.met += 1;
        tally.under_way += 1;
        drop(tally);
        let line = Arc::clone(self);
        tokio::spawn(async move {
            let late = lock(&line.shared.random).time(most);
            // Either will do.
            let _ = timeout(late, line.over(|odd| matches!(odd, Odd::Held(_)))).await;
            let answered = timeout(ANSWERED, send(line.real, &message)).await;
            let mut tally = lock(&line.shared.tally);
            tally.under_way -= 1;
            tally.arrived += u64::from(matches!(answered, Ok(Ok(()))));
        });
    }

    /// Waits until this direction has no matching fault.
    async fn over(&self, is_it: impl Fn(Odd) -> bool) {
        let mut table = self.shared.table.subscribe();
        let is_over =
            |table: &Table| !odd_of(table, self.direction).is_some_and(|(odd, _)| is_it(odd));
        // Without a table there is no network any more.
        let _ = table.wait_for(is_over).await;
    }
}

fn odd_of(table: &Table, direction: (u64, u64)) -> Option<(Odd, u64)> {
    table.get(&direction)?.odd
}

/// Sends a message on a connection of its own, and waits until it is answered.
async fn send(to: SocketAddr, message: &Message) -> io::Result<()> {
    let mut node = TcpStream::connect(to).await?;
    if let Kind::Frame(opening) = &message.kind {
        node.write_all(opening).await?;
        let mut head = Vec::new();
        while !head.ends_with(HEAD_END) {
            head.push(node.read_u8().await?);
        }
    }
    node.write_all(&message.bytes).await?;
    node.read_u8().await?;
    Ok(())
}

// Finds the boundaries of the messages between nodes.
//
// It recognizes HTTP/1.1 requests with a length, and the frames of an append stream. Other bytes,
// such as snapshots, pass unchanged.

/// The longest message that is buffered, which exceeds the limit of a node. Longer ones pass
/// unchanged.
const WHOLE_MAX: usize = 16 << 20;
/// Longest head of a request, likewise.
const HEAD_MAX: usize = 64 << 10;
/// The end of a head.
pub(super) const HEAD_END: &[u8] = b"\r\n\r\n";

/// The kind of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A request of a peer or a read. It may be delayed or duplicated.
    Lasting,
    /// An idempotent write, which may be delayed but not duplicated. Of two copies, one could be
    /// refused and the other applied, and the sender would trust the refusal.
    Named,
    /// A request that may be neither delayed nor duplicated.
    Single,
    /// A frame of an append stream, which was opened by the request with these bytes.
    Frame(Arc<[u8]>),
    /// Bytes of which nothing is known.
    Other,
}

/// Bytes that are sent together or not at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    /// As it was sent.
    pub(crate) bytes: Vec<u8>,
    pub(crate) kind: Kind,
}

/// The protocol on a connection from here on.
#[derive(Default)]
enum Speech {
    /// One request after the other.
    #[default]
    Requests,
    /// Frames, after the request with these bytes.
    Frames(Arc<[u8]>),
    /// Something that is not known here.
    Other,
}

/// Cuts the bytes of one connection, from its client, into messages.
#[derive(Default)]
pub(crate) struct Splitter {
    /// Bytes without the end of their message.
    buffer: Vec<u8>,
    speech: Speech,
}

impl Splitter {
    /// Appends received bytes.
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The beginning of a message whose end never came.
    pub(crate) fn into_rest(self) -> Vec<u8> {
        self.buffer
    }

    /// Returns the length and the kind of the first message, or `None` if more bytes are needed.
    fn front(&mut self) -> Option<(usize, Kind)> {
        let front = match &self.speech {
            Speech::Requests => self.request(),
            Speech::Frames(opening) => {
                let length = self
                    .buffer
                    .first_chunk()
                    .map(|four| u32::from_le_bytes(*four));
                let length = length.map(|length| usize::try_from(length).unwrap_or(usize::MAX));
                length.map(|length| (length.saturating_add(4), Kind::Frame(Arc::clone(opening))))
            }
            Speech::Other => None,
        };
        let is_strange = match &front {
            Some((length, _)) => *length > WHOLE_MAX,
            None => self.buffer.len() > HEAD_MAX,
        };
        if is_strange {
            self.speech = Speech::Other;
        }
        match self.speech {
            Speech::Other => Some((self.buffer.len(), Kind::Other)),
            Speech::Requests | Speech::Frames(_) => front,
        }
    }

    /// The same for a request. One that changes the protocol has no body, so it is complete.
    fn request(&mut self) -> Option<(usize, Kind)> {
        let mut ends = self.buffer.windows(HEAD_END.len());
        let length = ends.position(|end| end == HEAD_END)? + HEAD_END.len();
        let head = String::from_utf8_lossy(&self.buffer[..length]).to_ascii_lowercase();
        let field = |name: &str| {
            let mut fields = head.lines().filter_map(|line| line.split_once(':'));
            fields.find_map(|(known, value)| (known == name).then(|| value.trim()))
        };
        if let Some(protocol) = field("upgrade") {
            self.speech = match protocol == STREAM_PROTOCOL {
                true => Speech::Frames(self.buffer[..length].into()),
                false => Speech::Other,
            };
            return Some((length, Kind::Other));
        }
        if field("transfer-encoding").is_some() {
            self.speech = Speech::Other;
            return None;
        }
        let body = field("content-length").map_or(Some(0), |length| length.parse().ok());
        let kind = match kind(&head) {
            Kind::Single if field("idempotency-key").is_some() => Kind::Named,
            kind => kind,
        };
        Some((length.saturating_add(body.unwrap_or(usize::MAX)), kind))
    }
}

impl Iterator for Splitter {
    type Item = Message;

    /// The next message, once it is whole.
    fn next(&mut self) -> Option<Message> {
        let (length, kind) = self.front()?;
        if length == 0 || length > self.buffer.len() {
            return None;
        }
        let bytes = self.buffer.drain(..length).collect();
        Some(Message { bytes, kind })
    }
}

/// The kind of a request by its first line.
fn kind(head: &str) -> Kind {
    let mut words = head.split(' ');
    let (method, target) = (words.next(), words.next().unwrap_or_default());
    match target.split('?').next().unwrap_or_default() {
        path if method == Some("get") || path.starts_with("/raft/") => Kind::Lasting,
        "/v1/transfers" | "/v1/requests" => Kind::Named,
        _ => Kind::Single,
    }
}
