//! The addresses of the nodes of `quorate dev`, and the search for free ports.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::{fmt, io};

use quorate_client::cluster::NewMember;
use tokio::net::TcpSocket;

use crate::cli::output::{Failure, Result};

/// Largest client port of node 1.
pub const PORT_MAX: u16 = 65_000;
/// Difference between the peer port and the client port of a node.
const PEER_OFFSET: u16 = 100;
/// Number of ports that the search for free ones tries for node 1.
const ATTEMPTS: usize = 100;
/// The address of all peer listeners, and by default of the client listeners.
pub const LOCAL: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The part of the addresses that a cluster keeps for life, because its members store them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    pub nodes: u16,
    /// The client port of node 1.
    pub port: u16,
    /// The address at which this machine reaches the client listeners.
    pub host: IpAddr,
}

/// Returns the address at which this machine reaches a listener on `listen`.
pub fn host_of(listen: IpAddr) -> IpAddr {
    match listen {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => LOCAL,
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        one => one,
    }
}

impl Layout {
    /// Returns the client address and the peer address of node `id`.
    pub fn addresses(self, id: u16) -> (SocketAddr, SocketAddr) {
        let client = self.port + id - 1;
        (
            (self.host, client).into(),
            (LOCAL, client + PEER_OFFSET).into(),
        )
    }

    pub fn ids(self) -> impl Iterator<Item = u16> {
        1..=self.nodes
    }

    /// Returns the node id of each client address and each peer address.
    pub fn by_address(self) -> BTreeMap<SocketAddr, u64> {
        let both = |id| {
            let (client, peer) = self.addresses(id);
            [(client, id.into()), (peer, id.into())]
        };
        self.ids().flat_map(both).collect()
    }

    pub fn members(self) -> Vec<NewMember> {
        let member = |id| {
            let (client, peer) = self.addresses(id);
            NewMember {
                id: id.into(),
                peer_addr: peer.to_string(),
                client_url: format!("http://{client}"),
            }
        };
        self.ids().map(member).collect()
    }

    /// Returns the addresses that the nodes bind if they listen for clients on `listen`. That of the clients of node 1 is the first.
    fn bound(self, listen: IpAddr) -> impl Iterator<Item = SocketAddr> {
        self.ids().flat_map(move |id| {
            let (client, peer) = self.addresses(id);
            [(listen, client.port()).into(), peer]
        })
    }

    /// Fails if another program listens on one of the ports.
    pub fn check_ports(self, listen: IpAddr) -> Result {
        for address in self.bound(listen) {
            TcpListener::bind(address).map_err(|error| cannot_listen(address, &error))?;
        }
        Ok(())
    }

    /// Returns this layout with free ports, and the sockets that keep these ports for the nodes.
    pub fn with_free_ports(self, listen: IpAddr) -> Result<(Layout, Vec<TcpSocket>)> {
        let any = SocketAddr::from((listen, 0));
        let failed = |error| cannot_listen(any, &error);
        for _ in 0..ATTEMPTS {
            let first = reserve(any).map_err(failed)?;
            let port = first.local_addr().map_err(failed)?.port();
            let layout = Layout { port, ..self };
            if port > PORT_MAX {
                continue;
            }
            let others = layout.bound(listen).skip(1).map(reserve);
            if let Ok(mut sockets) = others.collect::<io::Result<Vec<_>>>() {
                sockets.push(first);
                return Ok((layout, sockets));
            }
        }
        Err(Failure::refused("this machine has too few free ports"))
    }

    /// Parses the text that [`Display`](std::fmt::Display) writes.
    pub fn parse(text: &str) -> Option<Layout> {
        let mut words = text.split_whitespace();
        let layout = Layout {
            nodes: words.next()?.parse().ok()?,
            port: words.next()?.parse().ok()?,
            host: words.next().map_or(Ok(LOCAL), str::parse).ok()?,
        };
        words.next().is_none().then_some(layout)
    }
}

/// The usual host is left out.
impl fmt::Display for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.nodes, self.port)?;
        if self.host != LOCAL {
            write!(f, " {}", self.host)?;
        }
        Ok(())
    }
}

/// Binds a port that nobody uses, and does not listen. The system then gives the port to no other program that asks for a free one,
/// so tests can start many clusters at once.
fn reserve(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.bind(address)?;
    // This lets the node bind the port too. Before the call above, it would also have let two clusters reserve the same port.
    socket.set_reuseaddr(true)?;
    Ok(socket)
}

fn cannot_listen(address: SocketAddr, error: &io::Error) -> Failure {
    let remedy = if error.kind() == io::ErrorKind::AddrNotAvailable {
        "--listen needs an address of this machine, or 0.0.0.0 for all of them"
    } else {
        "If another cluster runs there, choose other ports with --port. --port 0 finds free ones"
    };
    Failure::usage(format!("cannot listen on {address}: {error}\n{remedy}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const THREE: Layout = Layout {
        nodes: 3,
        port: 7001,
        host: LOCAL,
    };

    #[test]
    fn nodes_have_neighbouring_ports_and_peer_ports_above_them() {
        let third = &THREE.members()[2];
        assert_eq!(third.client_url, "http://127.0.0.1:7003");
        assert_eq!(third.peer_addr, "127.0.0.1:7103");
    }

    #[test]
    fn a_taken_port_is_named_with_a_remedy() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = taken.local_addr().unwrap().port();
        let layout = Layout {
            nodes: 1,
            port,
            host: LOCAL,
        };
        let why = format!("{:?}", layout.check_ports(LOCAL).unwrap_err());
        assert!(
            why.contains(&port.to_string()) && why.contains("--port"),
            "{why}"
        );
    }

    #[test]
    fn free_ports_are_open_to_the_nodes_and_closed_to_other_clusters() {
        let (layout, _sockets) = THREE.with_free_ports(LOCAL).unwrap();
        layout.check_ports(LOCAL).unwrap();
        assert_eq!(layout.bound(LOCAL).count(), 6);
        assert!(layout.bound(LOCAL).all(|address| reserve(address).is_err()));
    }

    #[test]
    fn the_text_of_a_layout_reads_back() {
        assert_eq!(THREE.to_string(), "3 7001");
        let host = host_of("::".parse().unwrap());
        for layout in [THREE, Layout { host, ..THREE }] {
            assert_eq!(Layout::parse(&format!("{layout}\n")), Some(layout));
        }
    }
}
