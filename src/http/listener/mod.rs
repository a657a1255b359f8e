//! The connections of clients and other nodes. The listener for clients and the listener for other nodes both use this code.
//!
//! A connection may be idle for [`ConnectionLimits::idle`]. Once the first byte of a request head has arrived, the rest must
//! follow within [`ConnectionLimits::head`]. Otherwise, a client that sends one byte at a time could keep a connection open
//! forever.
//!
//! A full listener still answers probes and other nodes: see [`reserve`]. A busy one does not hold up consensus: see [`run_queue`].
//!
//! A node stops in several steps (see [`Phase`]). Clients that use several nodes therefore have time to switch to another node,
//! and see no failed requests.

mod batched;
mod http2;
pub(crate) mod limit;
mod notice;
mod phase;
mod reserve;
mod run_queue;
mod stream;

pub(crate) use http2::{CALLS_MAX, Connection, InUse};
pub use limit::{ConnectionLimits, Encryption, Refuse, Refused};
pub use phase::Phase;
pub use run_queue::RunQueue;

use std::cell::Cell;
use std::convert::Infallible;
use std::io;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::response::Response;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hyper::body::Incoming;
use hyper::header::UPGRADE;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use quorate_net::tls::MaybeTls;
use quorate_net::tls::node::Certified;
use quorate_storage::next_pulse;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{Interval, MissedTickBehavior, interval_at};

use crate::core::headers::FORWARDED_HEADER;
use crate::listener::limit::{ConnectionLimit, PARTING, Slot, accept, turn_away};
use crate::listener::notice::{Notice, SILENCE_MAX};
use crate::listener::reserve::{Reception, Reserve, Visitor, is_of_node};
use crate::listener::stream::{ANSWERED, Activity, BUSY, IDLE, TICK, Verdict, Watched, Watcher};

/// Maximum number of new connections that wait in the kernel until the node accepts them. The usual value of 128 is too small if
/// many clients reconnect after a failover. The kernel drops the connections above the maximum, and their clients try again only
/// after a second. A forwarded write or a probe would then fail although this node works. Linux allows no more by default.
const QUEUED_MAX: u32 = 4096;

/// Listens at `address`.
///
/// # Errors
/// If the address is in use or not an address of this machine.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()?
    } else {
        TcpSocket::new_v6()?
    };
    // Without this option, a node could not listen at the same address again for about a minute after it has stopped.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(QUEUED_MAX)
}

/// Counts a connection as open. A request to upgrade the connection carries this value, so that the connection is also counted
/// after the upgrade.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionPlace(Arc<Place>);

/// The way in which a connection is counted.
#[derive(Debug)]
enum Place {
    Admitted(Slot),
    Visiting(Visitor),
}

impl Place {
    fn notice(&self) -> Notice {
        match self {
            Place::Admitted(_) => Notice::default(),
            Place::Visiting(visitor) => visitor.notice.clone(),
        }
    }
}

/// Marks a response whose body may never end. Its connection is active as long as the client takes any bytes, and is cut instead of
/// being closed after the response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Endless;

/// The client of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Remote {
    /// Address of the client.
    pub address: SocketAddr,
    /// Set if the connection is encrypted.
    pub is_encrypted: bool,
}

/// Accepts connections on `listener`, and answers their requests with `answer`. Accepts no more connections once `phase` is
/// [`Phase::Closing`], and returns when all connections have ended.
///
/// `refuse` creates the responses to refused connections and to request heads that cannot be parsed. If `refuse` is `None`, the
/// node closes a refused connection without a response, and the HTTP library answers an invalid head with only a status. The
/// connections are encrypted if `encryption` is set. Those of clients wait for a thread in `queue`.
pub async fn serve<A: Future<Output = Response> + Send + 'static>(
    listener: TcpListener,
    answer: impl Fn(Remote, Request<Incoming>) -> A + Clone + Send + 'static,
    limits: ConnectionLimits,
    encryption: Option<Encryption>,
    refuse: Option<Refuse>,
    phase: watch::Receiver<Phase>,
    queue: RunQueue,
) {
    // Every connection holds the sender, so the channel closes when the last connection has ended.
    let (alive, mut all_gone) = mpsc::channel::<()>(1);
    let entrance = Arc::new(Entrance {
        clients: ConnectionLimit::new(limits.connections_max, limits.per_address_max),
        reserve: Reserve::new(&limits),
        client_queue: queue,
        visitor_queue: RunQueue::default(),
        limits,
        encryption,
        refuse,
        phase: phase.clone(),
        _alive: alive,
    });
    let mut stopping = phase.clone();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = stopping.wait_for(|phase| *phase >= Phase::Closing) => break,
        };
        match accepted {
            Ok(accepted) => entrance.start(accepted, answer.clone()).await,
            Err(error) => {
                // One possible cause is too many open files. New connections then wait in the kernel's queue until some files are
                // closed.
                tracing::warn!(%error, "a connection could not be accepted");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
    for accepted in accept_queued(listener) {
        entrance.start(accepted, answer.clone()).await;
    }
    drop(entrance);
    while all_gone.recv().await.is_some() {}
}

/// What the connections of one listener share.
struct Entrance {
    clients: Arc<ConnectionLimit>,
    reserve: Arc<Reserve>,
    client_queue: RunQueue,
    /// Behind thousands of clients, the few visitors would advance so slowly that new connections time out in the kernel.
    visitor_queue: RunQueue,
    limits: ConnectionLimits,
    encryption: Option<Encryption>,
    refuse: Option<Refuse>,
    phase: watch::Receiver<Phase>,
    _alive: mpsc::Sender<()>,
}

impl Entrance {
    /// Finds a place for a new connection, and starts its task. Waits while even the places for visitors are taken.
    async fn start<A: Future<Output = Response> + Send + 'static>(
        self: &Arc<Entrance>,
        (stream, from): (TcpStream, SocketAddr),
        answer: impl Fn(Remote, Request<Incoming>) -> A + Send + 'static,
    ) {
        let (place, queue) = match self.clients.enter(from.ip()) {
            Ok(slot) => (Place::Admitted(slot), &self.client_queue),
            Err(refused) => {
                let visitor = self.reserve.visit(from.ip(), refused).await;
                (Place::Visiting(visitor), &self.visitor_queue)
            }
        };
        tokio::spawn(queue.run(Arc::clone(self).attend((stream, from), place, answer)));
    }

    /// Serves a new connection until it ends.
    async fn attend<A: Future<Output = Response> + Send + 'static>(
        self: Arc<Entrance>,
        (stream, from): (TcpStream, SocketAddr),
        place: Place,
        answer: impl Fn(Remote, Request<Incoming>) -> A + Send + 'static,
    ) {
        let mut phase = self.phase.clone();
        let opened = tokio::select! {
            opened = Box::pin(self.open((stream, from), place)) => opened,
            _ = phase.wait_for(|phase| *phase == Phase::Closed) => None,
        };
        let Some(opened) = opened else {
            return;
        };
        let remote = Remote {
            address: from,
            is_encrypted: matches!(opened.stream, MaybeTls::Right(_)),
        };
        let notice = opened.place.notice();
        if opened.is_http2 {
            let serving = http2::connection(
                (opened.stream, opened.certified),
                &notice,
                Box::new(move |request| answer(remote, request).boxed()),
                (self.limits, &self.clients),
                phase,
            );
            notice.allows(SILENCE_MAX, Box::pin(serving)).await;
            return;
        }
        let serving = pin!(connection(
            opened,
            move |request| answer(remote, request),
            &self
        ));
        notice.allows(PARTING, serving).await;
    }

    /// Encrypts a new connection, finds its protocol, and decides about a visitor. Returns `None` if the connection has ended.
    async fn open(&self, (stream, from): (TcpStream, SocketAddr), place: Place) -> Option<Opened> {
        let (limits, clients, refuse) = (&self.limits, &self.clients, self.refuse.as_ref());
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%error, "a new connection failed");
            return None;
        }
        let encryption = self.encryption.clone();
        let accepting = accept((stream, from), encryption, limits.head, clients, refuse);
        let notice = place.notice();
        let (mut stream, certified) = notice.allows(SILENCE_MAX, accepting).await??;
        let is_http2 = if limits.has_http2 {
            tokio::select! {
                biased;
                is_spoken = notice.allows(SILENCE_MAX, http2::is_spoken(&stream)) => is_spoken,
                () = http2::first_byte_overdue(limits.idle, clients) => return None,
            }
        } else {
            Some(false)
        };
        let (place, unread) = match place {
            Place::Visiting(visitor) if is_http2 != Some(true) => {
                let owner = certified.as_ref().map(|certified| &certified.owner);
                let refused = visitor.refused;
                let received = match is_http2 {
                    Some(_) => visitor.receive((&mut stream, owner), clients, limits).await,
                    // Its request may be on the way, so it learns that nothing was done.
                    None => (Reception::Refused(visitor, refused), Bytes::new()),
                };
                match received {
                    (Reception::Admitted(slot), read) => (Place::Admitted(slot), read),
                    (Reception::Probe(visitor), read) => (Place::Visiting(visitor), read),
                    (Reception::Refused(_until_told, refused), _) => {
                        tracing::debug!(%from, ?refused, "a connection was refused");
                        turn_away(stream, refused, refuse, &notice).await;
                        return None;
                    }
                }
            }
            place => (place, Bytes::new()),
        };
        Some(Opened {
            stream,
            unread,
            certified,
            place,
            from: from.ip(),
            is_http2: is_http2 == Some(true),
        })
    }
}

/// A connection that is ready for the HTTP library.
struct Opened {
    stream: MaybeTls,
    /// The first bytes, if they are already taken from `stream`.
    unread: Bytes,
    certified: Option<Certified>,
    place: Place,
    from: IpAddr,
    is_http2: bool,
}

/// A function that answers requests.
type Handler = dyn Fn(Remote, Request<Incoming>) -> BoxFuture<'static, Response> + Send + Sync;

/// Does the same as [`serve`] without `refuse`, at the cost of one allocation for each request. The program has a copy of the whole HTTP
/// server for each type of `answer`, so all listeners but the busiest one share this type.
pub async fn serve_boxed(
    listener: TcpListener,
    answer: Arc<Handler>,
    (limits, encryption): (ConnectionLimits, Option<Encryption>),
    phase: watch::Receiver<Phase>,
) {
    let answer = move |remote, request| answer(remote, request);
    serve(
        listener,
        answer,
        limits,
        encryption,
        None,
        phase,
        RunQueue::default(),
    )
    .await;
}

/// Accepts the connections that still wait in the kernel's queue, and closes the listener. For the clients, these connections are
/// already open, and closing the listener first would reset them. This function accepts the connections without the async
/// runtime, because the runtime would interrupt the task after a certain number of operations, possibly before the queue is
/// empty.
fn accept_queued(listener: TcpListener) -> Vec<(TcpStream, SocketAddr)> {
    let mut queued = Vec::new();
    let Ok(listener) = listener.into_std() else {
        return queued;
    };
    loop {
        let accepted = listener.accept().and_then(|(stream, from)| {
            stream.set_nonblocking(true)?;
            Ok((TcpStream::from_std(stream)?, from))
        });
        match accepted {
            Ok(accepted) => queued.push(accepted),
            // The client closed this connection while it was in the queue. The next one may be fine.
            Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(_) => return queued,
        }
    }
}

async fn connection<A: Future<Output = Response> + Send>(
    opened: Opened,
    answer: impl Fn(Request<Incoming>) -> A + Send,
    entrance: &Entrance,
) {
    let (stream, certified) = (opened.stream, opened.certified);
    let (limits, phase) = (entrance.limits, entrance.phase.clone());
    let place = ConnectionPlace(Arc::new(opened.place));
    let (door, is_admitted) = match &*place.0 {
        Place::Admitted(slot) => (slot.door(), true),
        Place::Visiting(_) => (Arc::clone(&entrance.clients), false),
    };
    let is_encrypted = matches!(stream, MaybeTls::Right(_));
    let activity = Arc::new(Activity::default());
    let refuse = entrance.refuse.clone();
    let io = TokioIo::new(Watched::new(
        (stream, opened.unread),
        activity.clone(),
        refuse,
    ));
    let marks = activity.clone();
    let owner = certified.as_ref().map(|certified| certified.owner.clone());
    let (upgraded_phase, is_first) = (phase.clone(), Cell::new(true));
    let service = service_fn(move |mut request: Request<Incoming>| {
        // Only the first request counts, so that the others cost no look-up.
        if is_first.replace(false) && !limits.is_for_peers {
            let is_forwarded = request.headers().contains_key(FORWARDED_HEADER);
            let is_of_node = is_of_node(is_encrypted, owner.as_ref(), is_forwarded);
            marks.is_of_node.store(is_of_node, Ordering::Relaxed);
        }
        marks.set(BUSY);
        if request.headers().contains_key(UPGRADE) {
            request.extensions_mut().insert(place.clone());
            request.extensions_mut().insert(upgraded_phase.clone());
        }
        if let Some(owner) = &owner {
            request.extensions_mut().insert(owner.clone());
        }
        let activity = marks.clone();
        // An `async` block would contain the future of the response twice, and the HTTP library copies the result.
        answer(request).map(move |response| {
            let is_endless = response.extensions().get::<Endless>().is_some();
            activity.is_endless.store(is_endless, Ordering::Relaxed);
            activity.set(match response.status() {
                StatusCode::SWITCHING_PROTOCOLS => IDLE,
                _ => ANSWERED,
            });
            Ok::<_, Infallible>(response)
        })
    });
    let mut builder = Builder::new();
    builder
        .timer(TokioTimer::new())
        .keep_alive(is_admitted)
        // `Watched` notices when a client leaves, unless the connection is encrypted.
        .half_close(!is_encrypted)
        // `Watcher` enforces this time limit instead. The timeout of hyper would also close idle connections, and would need a
        // timer for each request.
        .header_read_timeout(None)
        .max_headers(limits.headers_max)
        .max_header_size(limits.head_len_max);
    let mut serving = pin!(builder.serve_connection(io, service).with_upgrades());
    let supervisor = Supervisor::new(activity, limits, (door, opened.from), certified, phase);
    // A set polls a future only after this future was woken. Without the set, each request would also poll the timer and the phase.
    let mut orders = FuturesUnordered::from_iter([supervisor.next()]);
    loop {
        tokio::select! {
            biased;
            ended = serving.as_mut() => {
                if let Err(error) = ended {
                    tracing::debug!(%error, "a connection ended with an error");
                }
                return;
            }
            Some((order, supervisor)) = orders.next() => {
                match order {
                    Order::Finish if supervisor.activity.is_endless() => return,
                    Order::Finish => serving.as_mut().graceful_shutdown(),
                    Order::Cut => return,
                }
                orders.push(supervisor.next());
            }
        }
    }
}

/// The way in which the supervisor ends a connection.
#[derive(Clone, Copy, Debug)]
enum Order {
    /// The connection ends after the current answer.
    Finish,
    /// The connection ends at once.
    Cut,
}

/// Period of the pulse at which connections are checked. It is a fraction of [`TICK`], so that many
/// connections do not all need the processor at the same moment.
const PULSE: Duration = Duration::from_millis(100);

/// Decides when a connection must end.
struct Supervisor {
    activity: Arc<Activity>,
    watcher: Watcher,
    tick: Interval,
    limits: ConnectionLimits,
    door: Arc<ConnectionLimit>,
    from: IpAddr,
    certified: Option<Certified>,
    phase: watch::Receiver<Phase>,
    /// Set after the connection was told that the node stops.
    is_told: bool,
}

impl Supervisor {
    fn new(
        activity: Arc<Activity>,
        limits: ConnectionLimits,
        (door, from): (Arc<ConnectionLimit>, IpAddr),
        certified: Option<Certified>,
        phase: watch::Receiver<Phase>,
    ) -> Supervisor {
        // Each check counts as a whole tick of waiting, so the first one must not happen at once.
        let mut tick = interval_at((next_pulse(PULSE) + TICK).into(), TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Supervisor {
            activity,
            watcher: Watcher::default(),
            tick,
            limits,
            door,
            from,
            certified,
            phase,
            is_told: false,
        }
    }

    /// Waits for the next order, and returns it together with this value.
    async fn next(mut self) -> (Order, Supervisor) {
        let order = self.wait().await;
        (order, self)
    }

    async fn wait(&mut self) -> Order {
        loop {
            tokio::select! {
                _ = self.tick.tick() => {
                    // A late check would otherwise leave the pulse for good.
                    self.tick.reset_at((next_pulse(PULSE) + (TICK - PULSE)).into());
                    // The end of a dead connection never arrives. Those of a peer must not keep its new ones out.
                    let is_pressed = self.door.is_pressed()
                        || (self.limits.is_for_peers && self.door.is_crowded_by(self.from));
                    match self.watcher.look(&self.activity, &self.limits, is_pressed) {
                        // The client can connect again with a new certificate.
                        Verdict::Fine if self.certified.as_ref().is_some_and(Certified::has_ended) => {
                            return Order::Finish;
                        }
                        Verdict::Fine => {}
                        Verdict::Idle => {
                            self.activity.is_displaced.store(is_pressed && !self.limits.is_for_peers, Ordering::Relaxed);
                            return Order::Finish;
                        }
                        Verdict::Slow => {
                            tracing::debug!(
                                "a connection was closed: its client was too slow to send a head or to take an answer"
                            );
                            return Order::Cut;
                        }
                    }
                }
                _ = self.phase.wait_for(|phase| *phase == Phase::Closed), if !self.is_told => {
                    self.is_told = true;
                    return Order::Finish;
                }
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
