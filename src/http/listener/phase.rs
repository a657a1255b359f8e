//! The steps in which a node stops.

/// The progress of a node's shutdown. A node never returns to an earlier phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The node serves all requests.
    Serving,
    /// The node reports that it is not ready, so that load balancers choose other nodes. The node still serves all requests.
    Draining,
    /// The node accepts no new connections, and each response asks the client to close the connection.
    Closing,
    /// The node closes idle connections immediately, and busy ones after the current answer.
    Closed,
}
