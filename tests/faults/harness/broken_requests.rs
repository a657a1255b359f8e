//! Requests whose client breaks the connection.

use std::io;
use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use quorate_test_support::http::{LazyConnection, Lost, Request};
use rustix::net::sockopt::set_socket_linger;

/// Sends `request` and closes the connection without reading the response.
pub(crate) fn abandon(
    connection: &mut LazyConnection,
    addr: SocketAddr,
    request: &Request,
    timeout: Duration,
) {
    // The caller treats the outcome as unknown in any case.
    let _ = connection.send(addr, &request.encode(), timeout);
}

/// Closes the connection after half of the body, or after half of a request without a body.
pub(crate) fn tear(
    connection: &mut LazyConnection,
    addr: SocketAddr,
    request: &Request,
    timeout: Duration,
) -> Result<(), Lost> {
    let whole = request.encode();
    let missing = match request.body.len() {
        0 => whole.len() / 2,
        body => body.div_ceil(2),
    };
    connection
        .send(addr, &whole[..whole.len() - missing], timeout)
        .map(drop)
}

/// Sends `request` and resets the connection after `delay`, with or without a response.
pub(crate) fn reset(
    connection: &mut LazyConnection,
    addr: SocketAddr,
    request: &Request,
    timeout: Duration,
    delay: Duration,
) -> Result<(), Lost> {
    let connection = connection.send(addr, &request.encode(), timeout)?;
    thread::sleep(delay);
    // A connection without linger time is reset when it closes.
    set_socket_linger(connection.socket(), Some(Duration::ZERO)).map_err(io::Error::from)?;
    Ok(())
}
