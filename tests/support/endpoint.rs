//! Requests that form a cluster and watch its nodes.

use std::io;
use std::net::SocketAddr;
use std::str::FromStr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::http::{Connection, Response, Timeouts};
use crate::secure;

/// Describes a node for the requests that form a cluster or add a member.
pub fn member(id: u64, peer: SocketAddr, client: SocketAddr) -> Value {
    json!({
        "id": id,
        "peer_addr": peer.to_string(),
        "client_url": format!("{}://{client}", secure::scheme()),
    })
}

/// The client port of a node. Each request uses a new connection.
#[derive(Clone, Copy, Debug)]
pub struct Endpoint {
    addr: SocketAddr,
    timeouts: Timeouts,
}

impl Endpoint {
    /// Returns an endpoint with the default timeouts.
    pub fn new(addr: SocketAddr) -> Endpoint {
        Endpoint {
            addr,
            timeouts: Timeouts::DEFAULT,
        }
    }

    /// Returns an endpoint that waits at most `timeout` for each step of a request.
    pub fn with_timeout(addr: SocketAddr, timeout: Duration) -> Endpoint {
        Endpoint {
            addr,
            timeouts: Timeouts::all(timeout),
        }
    }

    /// Sends a request and waits for its response.
    pub fn ask(&self, method: &str, path: &str, body: &str) -> io::Result<Response> {
        Connection::open_with(self.addr, self.timeouts)?.request(method, path, body.as_bytes())
    }

    /// Asks the node to form a cluster of these nodes, each described by [`member`].
    pub fn init(&self, members: &[Value]) -> io::Result<Response> {
        let body = json!({ "members": members }).to_string();
        self.ask("POST", "/v1/cluster/init", &body)
    }

    /// Returns true if the node responds and is ready.
    pub fn is_ready(&self) -> bool {
        self.get("/readyz")
            .is_some_and(|response| response.status == 200)
    }

    /// Returns the role of the node, if it responds.
    pub fn role(&self) -> Option<String> {
        self.get("/livez")?
            .header("quorate-role")
            .map(str::to_owned)
    }

    /// Returns the applied index of the node, if it responds.
    pub fn applied_index(&self) -> Option<u64> {
        self.get("/livez")?.number("quorate-applied-index")
    }

    /// Returns the value of a metric, whose `name` includes its labels.
    pub fn metric<T: FromStr>(&self, name: &str) -> Option<T> {
        let text = self.get("/metrics")?.text();
        let value = text
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value?.parse().ok()
    }

    fn get(&self, path: &str) -> Option<Response> {
        self.ask("GET", path, "").ok()
    }
}
