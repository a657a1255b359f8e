//! Makes connections to peers. Production uses TCP, and encryption if the node has a certificate. Tests and simulations use
//! connections that can lose and delay data.

use std::io;

use quorate_net::laboratory::{self, Laboratory};
use quorate_net::tls::connector::is_plain;
use quorate_net::tls::{MaybeTls, NodeTls};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::either::Either;

/// Purpose of a connection to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Stream of append requests.
    Stream,
    /// Unary calls: requests that each get exactly one response.
    Unary,
    /// Transfer of a snapshot.
    Snapshot,
}

impl Lane {
    /// Returns the name of this purpose for log messages.
    pub fn name(self) -> &'static str {
        match self {
            Lane::Stream => "stream",
            Lane::Unary => "call",
            Lane::Snapshot => "snapshot",
        }
    }

    /// Returns the name of the data that a connection with this purpose carries, for log messages.
    pub fn carries(self) -> &'static str {
        match self {
            Lane::Stream => "log entries",
            Lane::Unary => "calls",
            Lane::Snapshot => "snapshots",
        }
    }
}

/// Makes connections to other nodes. An implementation sets no time limit, so callers must set one.
pub trait Connect: Clone + Send + Sync + 'static {
    /// Returns a copy that connects only to the node with id `node`. Without encryption, a connection does not prove the id, so
    /// the copy is the same.
    #[must_use]
    fn only_to(&self, _node: u64) -> Self {
        self.clone()
    }

    /// Type of a connection that can be read and written.
    type Io: AsyncRead + AsyncWrite + Unpin + Send + Sync + 'static;

    /// Connects to `addr` (`host:port`) for the purpose `lane`.
    fn connect(&self, addr: &str, lane: Lane) -> impl Future<Output = io::Result<Self::Io>> + Send;
}

/// Connects over TCP, with encryption if this node has a certificate.
#[derive(Clone, Default)]
pub struct Tcp {
    tls: Option<NodeTls>,
    /// The only node that may answer. Encrypted connections need it.
    node: Option<u64>,
    /// Set if the connections go through the laboratory of `quorate dev`.
    laboratory: Option<Laboratory>,
}

impl Tcp {
    /// Creates connections that are encrypted if `tls` is set.
    pub fn new(tls: Option<NodeTls>) -> Tcp {
        Tcp {
            tls,
            ..Tcp::default()
        }
    }

    /// Makes the connections go through `laboratory`, if it is set.
    pub fn through(self, laboratory: Option<Laboratory>) -> Tcp {
        Tcp { laboratory, ..self }
    }

    async fn open(&self, addr: &str) -> io::Result<MaybeTls> {
        let connect = || laboratory::connect(self.laboratory.as_ref(), addr);
        let stream = connect().await?;
        let Some(tls) = &self.tls else {
            return Ok(Either::Left(stream));
        };
        let node = self
            .node
            .ok_or_else(|| io::Error::other("the peer has no id"))?;
        match tls.connect(stream, node).await {
            Ok(stream) => Ok(Either::Right(Box::new(stream))),
            // The peer may not have switched to TLS yet.
            Err(error) if tls.accepts_plain() && is_plain(&error) => {
                Ok(Either::Left(connect().await?))
            }
            Err(error) => Err(error),
        }
    }
}

impl Connect for Tcp {
    type Io = MaybeTls;

    fn only_to(&self, node: u64) -> Tcp {
        Tcp {
            node: Some(node),
            ..self.clone()
        }
    }

    async fn connect(&self, addr: &str, _lane: Lane) -> io::Result<MaybeTls> {
        self.open(addr).await
    }
}

#[cfg(test)]
mod tests {
    use quorate_net::tls::TlsFiles;
    use quorate_net::tls::issue::Authority;
    use quorate_net::tls::names::Owner;
    use quorate_net::tls::node::{Accepted, Side};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    fn certified(dir: &std::path::Path, id: u64, accepts_plain: bool) -> NodeTls {
        let issued = Authority::open(dir).unwrap().issue(id, &[], 9).unwrap();
        let files = TlsFiles {
            cert: issued.cert,
            key: issued.key,
            ca: dir.join("ca.pem"),
        };
        NodeTls::load(files, None, id, accepts_plain).unwrap()
    }

    #[tokio::test]
    async fn a_node_connects_only_to_the_member_that_it_means() {
        let dir = tempfile::tempdir().unwrap();
        let (one, three) = (
            certified(dir.path(), 1, false),
            certified(dir.path(), 3, false),
        );
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let connect = Tcp::new(Some(one));
        for (connect, is_accepted) in [(connect.only_to(3), true), (connect.only_to(2), false)] {
            let accepting = async {
                let (stream, _) = listener.accept().await.unwrap();
                three.accept(stream, Side::Peers).await
            };
            let connecting = connect.connect(&address, Lane::Unary);
            let (connected, accepted) = tokio::join!(connecting, accepting);
            assert_eq!(connected.is_ok(), is_accepted);
            let sender = accepted.map(|accepted| match accepted {
                Accepted::Encrypted(_, certified) => certified.map(|certified| certified.owner),
                Accepted::Plain(_) => None,
            });
            assert_eq!(sender.ok().flatten(), is_accepted.then_some(Owner::Node(1)));
        }
    }

    #[tokio::test]
    async fn a_peer_without_encryption_is_reached_only_while_the_cluster_switches() {
        let dir = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let peer = tokio::spawn(async move {
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let first = stream.read_u8().await.unwrap_or_default();
                let response = match first {
                    b'x' => &b"y"[..],
                    _ => b"HTTP/1.1 400 Bad Request\r\n\r\n",
                };
                stream.write_all(response).await.unwrap();
                // The response would be lost if the connection were closed before the rest was read.
                stream.shutdown().await.unwrap();
                let _ = stream.read_to_end(&mut Vec::new()).await;
            }
        });
        let strict = Tcp::new(Some(certified(dir.path(), 1, false)));
        assert!(
            strict
                .only_to(2)
                .connect(&address, Lane::Unary)
                .await
                .is_err()
        );
        let switching = Tcp::new(Some(certified(dir.path(), 1, true)));
        let switching = switching.only_to(2);
        let mut stream = switching.connect(&address, Lane::Unary).await.unwrap();
        stream.write_all(b"x").await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), b'y');
        peer.abort();
    }
}
