//! Released methods that the node itself no longer uses.

use std::time::Duration;

use crate::core::{MemberStatus, Status};

impl Status {
    /// Returns `replicating`, `snapshot` or `unreachable`, only by the contact with `peer`. Returns `None` if `peer` has not
    /// answered this leader yet, but `silence_max` has not passed either.
    #[doc(hidden)]
    #[deprecated(since = "0.1.7", note = "use the states in `GET /v1/cluster`")]
    pub fn replication_to(
        &self,
        peer: &MemberStatus,
        silence_max: Duration,
    ) -> Option<&'static str> {
        if peer.last_ack.or(self.leading)? > silence_max {
            return Some("unreachable");
        }
        if peer.snapshot.is_some() {
            return Some("snapshot");
        }
        peer.last_ack.map(|_| "replicating")
    }
}
