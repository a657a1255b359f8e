//! Connects to a host with several addresses, as RFC 8305 describes.
//!
//! An address that drops packets fails only after minutes, and a caller waits far less. The attempts
//! therefore overlap, and the first connection wins.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time after which the next address is tried too. It is much shorter than usual, because the usual
/// quarter of a second would be a large part of a lease.
const HEAD_START: Duration = Duration::from_millis(20);

/// Returns the first connection that `connect` makes to one of the `addresses`.
///
/// # Errors
/// If all attempts fail. The error has the kind of the last one.
pub(crate) async fn first_of<T, F>(
    addresses: Vec<SocketAddr>,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T>
where
    T: Send + 'static,
    F: Future<Output = io::Result<T>> + Send + 'static,
{
    if let [only] = addresses[..] {
        return connect(only).await;
    }
    let (mut untried, mut running) = (addresses.into_iter(), JoinSet::new());
    let (mut kind, mut failures) = (io::ErrorKind::NotFound, Vec::new());
    loop {
        if let Some(address) = untried.next() {
            let connecting = connect(address);
            running.spawn(async move { (address, connecting.await) });
        }
        let ended = tokio::select! {
            biased;
            ended = running.join_next() => ended,
            () = sleep(HEAD_START), if untried.len() > 0 => continue,
        };
        match ended.transpose()? {
            Some((_, Ok(connection))) => return Ok(connection),
            Some((address, Err(error))) => {
                kind = error.kind();
                failures.push(format!("{kind} at {address}"));
            }
            None if failures.is_empty() => {
                return Err(io::Error::new(kind, "the host has no address"));
            }
            None => return Err(io::Error::new(kind, failures.join(", "))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::timeout;

    use super::*;

    const SILENT: u16 = 1;
    const CLOSED: u16 = 2;
    const OPEN: u16 = 3;

    async fn connect_to(ports: &[u16]) -> io::Result<u16> {
        let addresses = ports.iter().map(|port| ([127, 0, 0, 1], *port).into());
        let connecting = first_of(addresses.collect(), |address| async move {
            match address.port() {
                SILENT => pending().await,
                CLOSED => Err(io::ErrorKind::ConnectionRefused.into()),
                port => Ok(port),
            }
        });
        timeout(Duration::from_secs(60), connecting).await?
    }

    #[tokio::test]
    async fn a_silent_or_closed_address_hides_no_later_one() {
        let connected = connect_to(&[SILENT, CLOSED, SILENT, OPEN]).await;
        assert_eq!(connected.unwrap(), OPEN);
    }

    #[tokio::test]
    async fn the_error_names_each_address() {
        let error = connect_to(&[CLOSED, CLOSED]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        let one = "connection refused at 127.0.0.1:2";
        assert_eq!(error.to_string(), [one; 2].join(", "));
        connect_to(&[]).await.unwrap_err();
    }
}
