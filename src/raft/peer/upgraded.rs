//! Passes an upgraded connection to the server of its protocol.

use crate::peer::{Duplex, Peer, PeerError, snapshot, stream};
use crate::wire::SNAPSHOT_PROTOCOL;

impl Peer {
    /// Serves a connection that was upgraded to `protocol`, until it ends. On an append stream, both directions consist of
    /// length-delimited frames. A connection for a snapshot ends once the peer has been told the result: the snapshot is installed,
    /// was not needed, or came from an outdated leader.
    ///
    /// # Errors
    /// If the connection fails, or the snapshot is refused or does not arrive completely. The text gives the reason. It is not an
    /// error if the peer closes an append stream between two requests. The next attempt to send a snapshot reuses the data that has
    /// arrived.
    pub async fn serve(&self, protocol: &str, io: Box<dyn Duplex>) -> Result<(), PeerError> {
        match protocol {
            SNAPSHOT_PROTOCOL => snapshot::serve(self, io).await,
            _ => stream::serve(self, io).await,
        }
    }
}
