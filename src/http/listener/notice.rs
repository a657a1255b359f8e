//! The way in which a [visitor](super::reserve) makes room for a newer one.
//!
//! Cutting a connection whose request already waits would leave its sender without an outcome. A visitor therefore only gets
//! *notice*. It goes on while it makes progress, and ends at the first step at which it has been silent.

use std::time::Duration;

use futures_util::future::join;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// How long a visitor with notice may keep a step waiting. A longer time would let silent connections slow down the listener.
pub(super) const SILENCE_MAX: Duration = Duration::from_millis(50);

/// Tells a connection that it must make room. Clones share this. The default is for a connection that never gets notice.
#[derive(Clone, Debug, Default)]
pub(super) struct Notice(Option<CancellationToken>);

impl Notice {
    pub(super) fn for_visitor() -> Notice {
        Notice(Some(CancellationToken::new()))
    }

    pub(super) fn is_for_visitor(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn give(&self) {
        self.0.iter().for_each(CancellationToken::cancel);
    }

    /// Waits until the connection has got notice.
    pub(super) async fn given(&self) {
        match &self.0 {
            Some(token) => token.cancelled().await,
            None => std::future::pending().await,
        }
    }

    /// Runs `step`. Returns `None` if that has taken longer than `time`, and the connection has got notice.
    pub(super) async fn allows<T>(
        &self,
        time: Duration,
        step: impl Future<Output = T>,
    ) -> Option<T> {
        if !self.is_for_visitor() {
            return Some(step.await);
        }
        // The step comes first, because a busy node may look only now at what has arrived in time.
        tokio::select! {
            biased;
            done = step => Some(done),
            _ = Box::pin(join(self.given(), sleep(time))) => None,
        }
    }
}
