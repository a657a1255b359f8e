//! The connection between a node and the laboratory of `quorate dev`.
//!
//! In the laboratory, a user delays and interrupts the connections between the nodes of a local
//! cluster, and pauses and kills the nodes. The process `quorate dev` contains the laboratory and
//! runs each node as a child process. Its nodes make their connections to each other through this
//! process. They also pass on requests about faults to it. Nodes that were started in any other way
//! have no [`Laboratory`], and connect to each other directly.
//!
//! A node begins every connection to the laboratory with a [`Message`], which is one line of JSON.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

pub use crate::faults::{Faults, LinkState, NodeProcess, Preset, PresetInfo, ProcessState};
use crate::names;

/// Maximum time for the response to an order.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum delay of a connection, in milliseconds.
pub const DELAY_MS_MAX: u32 = 10_000;

/// The laboratory, as one of its nodes sees it.
#[derive(Clone, Debug)]
pub struct Laboratory {
    /// Address at which `quorate dev` listens.
    pub address: SocketAddr,
    /// Id of this node.
    pub node: u64,
}

/// The first line of a connection to the laboratory.
#[derive(Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for a connection from node `from` to the address `to`. The laboratory responds with a
    /// [`Reply`], and then carries bytes in both directions.
    Connect {
        /// Id of the node that connects.
        from: u64,
        /// `host:port` of the other end.
        to: String,
    },
    /// Gives an order. The response is a `Result<Faults, Refusal>` in JSON.
    Order {
        /// Id of the node that received the order from a client.
        from: u64,
        /// The current leader, if this node knows it.
        leader: Option<u64>,
        /// The order.
        order: Order,
    },
}

/// The first byte of the response to [`Message::Connect`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Reply {
    /// The connection is established.
    Connected = b'c',
    /// The other end accepts no connection.
    Refused = b'r',
    /// The address belongs to no node of the laboratory, so the node must connect to it directly.
    Unknown = b'u',
}

/// A request about faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Order {
    /// Changes nothing.
    Show,
    /// Replaces all faults.
    Replace(FaultPlan),
    /// Replaces all faults by those of a preset.
    Preset(Preset),
    /// Breaks all connections between two nodes once.
    Reset([u64; 2]),
    /// Kills the process of a node. It starts again after a while.
    Kill(u64),
}

/// A set of faults. Connections and nodes that it does not name have none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FaultPlan {
    /// Connections with faults.
    pub links: Vec<LinkState>,
    /// Ids of the nodes to pause.
    pub paused: Vec<u64>,
    /// Ids of the nodes to kill and to keep down.
    pub stopped: Vec<u64>,
}

/// The reason why the laboratory refuses an order. It has changed nothing then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// A value of the order is invalid.
    Invalid {
        /// JSON pointer to the value in the body of the request.
        pointer: String,
        /// Description of the problem.
        detail: String,
    },
    /// The order depends on the leader, and the node that received the order knows none.
    NoLeader,
}

impl Laboratory {
    /// Gives an order to the laboratory. `leader` is the current leader, if this node knows it.
    ///
    /// # Errors
    /// If the laboratory does not respond. It may have executed the order.
    pub async fn order(
        &self,
        order: Order,
        leader: Option<u64>,
    ) -> io::Result<Result<Faults, Refusal>> {
        let message = Message::Order {
            from: self.node,
            leader,
            order,
        };
        let exchange = async {
            let mut response = Vec::new();
            self.open(&message)
                .await?
                .read_to_end(&mut response)
                .await?;
            Ok(serde_json::from_slice(&response)?)
        };
        timeout(RESPONSE_TIMEOUT, exchange).await?
    }

    async fn connect(&self, addr: &str) -> io::Result<TcpStream> {
        let message = Message::Connect {
            from: self.node,
            to: addr.to_owned(),
        };
        let mut stream = self.open(&message).await?;
        match stream.read_u8().await? {
            reply if reply == Reply::Connected as u8 => Ok(stream),
            reply if reply == Reply::Unknown as u8 => names::connect(addr).await,
            _ => Err(io::ErrorKind::ConnectionRefused.into()),
        }
    }

    /// Connects to the laboratory and sends the first line.
    async fn open(&self, message: &Message) -> io::Result<TcpStream> {
        let mut line = serde_json::to_vec(message)?;
        line.push(b'\n');
        let mut stream = TcpStream::connect(self.address).await?;
        stream.write_all(&line).await?;
        Ok(stream)
    }
}

/// Connects to another node at `addr` (`host:port`), with Nagle's algorithm disabled. The connection goes through the
/// `laboratory`, if this node belongs to one.
///
/// # Errors
/// If the other node accepts no connection.
pub async fn connect(laboratory: Option<&Laboratory>, addr: &str) -> io::Result<TcpStream> {
    let stream = match laboratory {
        None => names::connect(addr).await?,
        Some(laboratory) => laboratory.connect(addr).await?,
    };
    stream.set_nodelay(true)?;
    Ok(stream)
}
