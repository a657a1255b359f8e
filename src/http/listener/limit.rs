//! Who may connect: the number of connections, in total and from each address, and their encryption. If a connection is refused, the
//! client receives the reason. The failures of each address are counted, too.

use std::collections::HashMap;
use std::io::{Error, ErrorKind};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::StatusCode;
use parking_lot::Mutex;
use quorate_net::tls::node::{Accepted, Certified, Side};
use quorate_net::tls::{MaybeTls, NodeTls};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tokio_util::either::Either;

use crate::listener::notice::{Notice, SILENCE_MAX};

/// Maximum time for sending the reason to a refused client, and for the response to a visitor that has notice.
pub(super) const PARTING: Duration = Duration::from_secs(1);
/// Maximum number of bytes that the node reads from a refused client before it closes the connection. If bytes were left unread,
/// closing the connection would reset it, and the client might not receive the reason.
pub(crate) const PARTING_LEN_MAX: usize = 2 << 20;

/// Limits on the connections of a listener.
#[derive(Clone, Copy, Debug)]
pub struct ConnectionLimits {
    /// Maximum number of connections. Further ones are refused, except those of probes and of other nodes.
    pub connections_max: usize,
    /// Maximum number of connections from one address.
    pub per_address_max: usize,
    /// Maximum time between the first and the last byte of a request head.
    pub head: Duration,
    /// Maximum time that a connection may be idle between two requests.
    pub idle: Duration,
    /// Maximum number of headers of a request.
    pub headers_max: usize,
    /// Maximum length of a request head, in bytes.
    pub head_len_max: usize,
    /// Set if clients can use HTTP/2, too.
    pub has_http2: bool,
    /// Set if only other nodes connect, with calls that they can repeat. Closing an idle connection then does no harm.
    pub is_for_peers: bool,
}

impl ConnectionLimits {
    /// Returns the limits of the listener for other nodes. Only a few nodes connect to this listener.
    pub fn peers() -> ConnectionLimits {
        ConnectionLimits {
            connections_max: 512,
            per_address_max: 256,
            is_for_peers: true,
            ..ConnectionLimits::default()
        }
    }
}

impl Default for ConnectionLimits {
    fn default() -> ConnectionLimits {
        ConnectionLimits {
            connections_max: 4096,
            per_address_max: 1024,
            head: Duration::from_secs(5),
            idle: Duration::from_secs(75),
            headers_max: 64,
            head_len_max: 32 << 10,
            has_http2: false,
            is_for_peers: false,
        }
    }
}

/// The reason why a listener refuses a connection or a request head.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The listener already has this number of connections, which is the maximum.
    Connections(usize),
    /// The listener already has this number of connections from this address, which is the maximum.
    Address(IpAddr, usize),
    /// The listener is nearly full, and closes a connection that was idle.
    Displaced,
    /// The client does not use TLS, but this node requires it.
    NotEncrypted,
    /// The HTTP library cannot parse the head of a request, and chose this status for the response.
    Head(StatusCode),
}

/// A function that creates the response to a refused connection or request head, as bytes. The node sends the response and closes the
/// connection.
pub type Refuse = Arc<dyn Fn(Refused) -> Bytes + Send + Sync>;

/// Counts the open connections, in total and by address.
#[derive(Debug)]
pub(crate) struct ConnectionLimit {
    free: Arc<Semaphore>,
    max: usize,
    address_max: usize,
    here: Mutex<HashMap<IpAddr, usize>>,
    /// Connections that could not be encrypted.
    pub(crate) failures: Failures,
}

/// Counts one connection as open until this value is dropped.
#[derive(Debug)]
pub(crate) struct Slot {
    door: Arc<ConnectionLimit>,
    address: IpAddr,
    _permit: OwnedSemaphorePermit,
}

impl ConnectionLimit {
    pub(crate) fn new(max: usize, address_max: usize) -> Arc<ConnectionLimit> {
        Arc::new(ConnectionLimit {
            free: Arc::new(Semaphore::new(max)),
            max,
            address_max,
            here: Mutex::default(),
            failures: Failures::default(),
        })
    }

    /// Counts a connection from `address` as open until the returned slot is dropped. Fails if a limit is reached.
    pub(crate) fn enter(self: &Arc<ConnectionLimit>, address: IpAddr) -> Result<Slot, Refused> {
        let address = network(address);
        let mut here = self.here.lock();
        let count = here.get(&address).copied().unwrap_or(0);
        if count >= self.address_max {
            return Err(Refused::Address(address, self.address_max));
        }
        let permit = self.free.clone().try_acquire_owned();
        let permit = permit.map_err(|_| Refused::Connections(self.max))?;
        here.insert(address, count + 1);
        Ok(Slot {
            door: self.clone(),
            address,
            _permit: permit,
        })
    }

    /// Returns whether the listener is nearly full. Idle and slow connections are then closed sooner.
    pub(crate) fn is_pressed(&self) -> bool {
        self.free.available_permits() < self.max.div_ceil(8)
    }

    /// Returns whether `address` has more than half of the connections that it may have.
    pub(crate) fn is_crowded_by(&self, address: IpAddr) -> bool {
        let count = self.here.lock().get(&network(address)).copied();
        count.unwrap_or(0) > self.address_max / 2
    }
}

/// Sends the reason `refused` to the client of `stream`, if the listener has a way to `refuse`.
pub(super) async fn turn_away(
    mut stream: MaybeTls,
    refused: Refused,
    refuse: Option<&Refuse>,
    notice: &Notice,
) {
    let Some(refuse) = refuse else {
        return;
    };
    let farewell = async {
        stream.write_all(&refuse(refused)).await?;
        stream.shutdown().await?;
        let mut rest = stream.take(PARTING_LEN_MAX as u64);
        let mut scratch = vec![0; 8 << 10];
        while let Some(Ok(1..)) = notice.allows(SILENCE_MAX, rest.read(&mut scratch)).await {}
        Ok::<(), Error>(())
    };
    // An error is ignored, because the client may have disconnected.
    let _ = timeout(PARTING, farewell).await;
}

impl Slot {
    /// Returns the limit that counts this connection.
    pub(crate) fn door(&self) -> Arc<ConnectionLimit> {
        Arc::clone(&self.door)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut here = self.door.here.lock();
        match here.get_mut(&self.address) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(here.remove(&self.address)),
        }
    }
}

/// Returns the address under which a connection is counted. For IPv6, this is the address of the /64 network, because a single
/// client usually has a whole /64 network.
pub(crate) fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => {
            let [a, b, c, d, ..] = v6.segments();
            Ipv6Addr::new(a, b, c, d, 0, 0, 0, 0).into()
        }
        v4 @ IpAddr::V4(_) => v4,
    }
}

/// Encryption of the connections to one listener.
#[derive(Clone)]
pub struct Encryption {
    /// Certificates of this node.
    pub tls: NodeTls,
    /// The listener.
    pub side: Side,
}

/// Number of failed handshakes of an address that are logged at level `info`. The others are logged at level `debug`, because a
/// client or a load balancer may try again for ever.
const LOGGED_MAX: u32 = 3;

/// Accepts `stream`, which comes from `from`, with `encryption`, if the listener has any. The handshake must end within `limit`.
/// Also returns the certificate of the client, if it has one. Returns `None` if the connection is refused.
pub(crate) async fn accept(
    (stream, from): (TcpStream, SocketAddr),
    encryption: Option<Encryption>,
    limit: Duration,
    door: &ConnectionLimit,
    refuse: Option<&Refuse>,
) -> Option<(MaybeTls, Option<Certified>)> {
    let Some(Encryption { tls, side }) = encryption else {
        return Some((Either::Left(stream), None));
    };
    match timeout(limit, tls.accept(stream, side)).await {
        Ok(Ok(Accepted::Encrypted(stream, certified))) => Some((Either::Right(stream), certified)),
        Ok(Ok(Accepted::Plain(stream))) if tls.accepts_plain() => {
            Some((Either::Left(stream), None))
        }
        Ok(Ok(Accepted::Plain(stream))) => {
            turn_away(
                Either::Left(stream),
                Refused::NotEncrypted,
                refuse,
                &Notice::default(),
            )
            .await;
            None
        }
        Ok(Err(error)) => {
            log_failure(from, &error, door);
            None
        }
        Err(_) => {
            tracing::debug!("a connection was closed: its encryption took too long");
            None
        }
    }
}

/// Logs that a connection from `from` could not be encrypted.
fn log_failure(from: SocketAddr, error: &Error, door: &ConnectionLimit) {
    // Health checks often open a connection and close it again.
    let is_closed = error.kind() == ErrorKind::UnexpectedEof;
    match is_closed || door.failures.add(from.ip(), Instant::now()) > LOGGED_MAX {
        true => tracing::debug!(%from, "a connection could not be encrypted: {error}"),
        false => tracing::info!(%from, "a connection could not be encrypted: {error}"),
    }
}

/// Number of invalid tokens that an address can send without a delay.
const FREE: u32 = 5;
/// First delay. It doubles with each further invalid token.
const DELAY_MIN: Duration = Duration::from_millis(100);
/// Longest delay. It is shorter than the timeouts of clients, so that they learn that their token is invalid.
const DELAY_MAX: Duration = Duration::from_secs(1);
/// Time without a failure after which an address is forgotten.
const MEMORY: Duration = Duration::from_secs(60);
/// Maximum number of addresses.
const ADDRESSES_MAX: usize = 10_000;

/// The addresses with recent failures: invalid tokens, which make the responses to the sender slower, and failed handshakes, of which only
/// the first ones are logged.
#[derive(Debug, Default)]
pub(crate) struct Failures(Mutex<HashMap<IpAddr, Failed>>);

#[derive(Debug)]
struct Failed {
    count: u32,
    last: Instant,
}

impl Failures {
    /// Records a failure of `address`, and returns the number of its recent failures. If there are too many addresses to count them,
    /// returns [`u32::MAX`] for a new one.
    pub(crate) fn add(&self, address: IpAddr, now: Instant) -> u32 {
        let mut failures = self.0.lock();
        let address = network(address);
        let is_recent = |failed: &Failed| now.saturating_duration_since(failed.last) < MEMORY;
        if failures.len() >= ADDRESSES_MAX && !failures.contains_key(&address) {
            failures.retain(|_, failed| is_recent(failed));
            if failures.len() >= ADDRESSES_MAX {
                return u32::MAX;
            }
        }
        let failed = failures.entry(address);
        let failed = failed.or_insert(Failed {
            count: 0,
            last: now,
        });
        if !is_recent(failed) {
            failed.count = 0;
        }
        failed.count = failed.count.saturating_add(1);
        failed.last = now;
        failed.count
    }
}

/// Returns how long the response to an invalid token must wait, if it is the sender's recent failure number `count`. Only these
/// answers wait, so the node and all other clients keep their speed.
pub(crate) fn delay(count: u32) -> Duration {
    match count.checked_sub(FREE + 1) {
        None => Duration::ZERO,
        Some(doublings) => DELAY_MIN
            .saturating_mul(1 << doublings.min(16))
            .min(DELAY_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    #[test]
    fn connections_are_let_in_up_to_both_limits() {
        let door = ConnectionLimit::new(3, 2);
        let one = door.enter(address(1)).unwrap();
        let _two = door.enter(address(1)).unwrap();
        let by_address = door.enter(address(1)).unwrap_err();
        assert_eq!(by_address, Refused::Address(address(1), 2));
        let _three = door.enter(address(2)).unwrap();
        assert_eq!(door.enter(address(3)).unwrap_err(), Refused::Connections(3));
        drop(one);
        door.enter(address(1)).unwrap();
    }

    #[test]
    fn who_left_is_forgotten() {
        let door = ConnectionLimit::new(2, 2);
        for last in 0..100 {
            drop(door.enter(address(last)).unwrap());
        }
        assert!(door.here.lock().is_empty());
    }

    #[test]
    fn addresses_of_one_ipv6_network_are_one() {
        let door = ConnectionLimit::new(9, 1);
        let _one = door.enter("2001:db8::1".parse().unwrap()).unwrap();
        assert!(door.enter("2001:db8::ffff:2".parse().unwrap()).is_err());
        assert!(door.enter("2001:db8:0:1::1".parse().unwrap()).is_ok());
        let _mapped = door.enter("::ffff:10.0.0.1".parse().unwrap()).unwrap();
        assert!(door.enter(address(1)).is_err());
    }

    #[test]
    fn a_door_is_pressed_when_few_places_are_left() {
        let door = ConnectionLimit::new(16, 16);
        let mut slots: Vec<_> = (0..14).map(|_| door.enter(address(1)).unwrap()).collect();
        assert!(!door.is_pressed());
        slots.push(door.enter(address(1)).unwrap());
        assert!(door.is_pressed());
    }

    #[test]
    fn answers_to_invalid_tokens_become_slower() {
        let failures = Failures::default();
        let (one, other): (IpAddr, IpAddr) = ([10, 0, 0, 1].into(), [10, 0, 0, 2].into());
        let now = Instant::now();
        let delays: Vec<u128> = (0..11)
            .map(|_| delay(failures.add(one, now)).as_millis())
            .collect();
        assert_eq!(delays, [0, 0, 0, 0, 0, 100, 200, 400, 800, 1000, 1000]);
        assert_eq!(failures.add(other, now), 1);
        assert_eq!(failures.add(one, now + MEMORY), 1);
    }

    #[test]
    fn the_number_of_addresses_is_limited() {
        let failures = Failures::default();
        let now = Instant::now();
        for number in 0..ADDRESSES_MAX {
            let number = u32::try_from(number).unwrap();
            assert_eq!(failures.add(IpAddr::from(number.to_be_bytes()), now), 1);
        }
        let new = [99, 0, 0, 1].into();
        assert_eq!(delay(failures.add(new, now)), DELAY_MAX);
        assert_eq!(failures.add(new, now + MEMORY), 1);
        assert_eq!(failures.0.lock().len(), 1);
    }
}
