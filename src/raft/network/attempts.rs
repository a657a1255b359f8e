//! Keeps an attempt to connect whose caller has stopped waiting, so that the next caller can use its connection.
//!
//! A link waits less than a heartbeat interval for a connection. A TLS handshake on a busy machine, or a slow name server, can take longer
//! every time. If each attempt ended with its caller, the peer would never be reached.

use std::collections::HashMap;
use std::io;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

/// An attempt that began longer ago is not used, because its packets may be lost, or its peer may have closed the connection.
const AGE_MAX: Duration = Duration::from_secs(5);

/// Id and address of a peer.
type Peer = (Option<u64>, String);

/// The abandoned attempts of a node, at most one for each peer.
pub struct Attempts<Io> {
    abandoned: Mutex<HashMap<Peer, Attempt<Io>>>,
}

struct Attempt<Io> {
    began: Instant,
    task: AbortOnDropHandle<io::Result<Io>>,
}

impl<Io> Default for Attempts<Io> {
    fn default() -> Self {
        Attempts {
            abandoned: Mutex::default(),
        }
    }
}

impl<Io: Send + 'static> Attempts<Io> {
    /// Returns the result of `opening`, or the connection of an abandoned attempt to the same peer if that is ready first.
    pub async fn connect(
        &self,
        peer: Peer,
        opening: impl Future<Output = io::Result<Io>> + Send + 'static,
    ) -> io::Result<Io> {
        let Some(earlier) = self.take(&peer) else {
            let attempt = Attempt {
                began: Instant::now(),
                task: AbortOnDropHandle::new(tokio::spawn(opening)),
            };
            return self.wait(peer, attempt).await;
        };
        // The earlier attempt may have begun during a partition that is over now, so it must not delay a new one.
        tokio::select! {
            biased;
            Ok(io) = self.wait(peer, earlier) => Ok(io),
            opened = opening => opened,
        }
    }

    fn take(&self, peer: &Peer) -> Option<Attempt<Io>> {
        let mut abandoned = self.abandoned.lock();
        abandoned.retain(|_, attempt| attempt.began.elapsed() < AGE_MAX);
        abandoned.remove(peer)
    }

    async fn wait(&self, peer: Peer, attempt: Attempt<Io>) -> io::Result<Io> {
        let mut waiting = Waiting {
            attempts: self,
            unfinished: None,
        };
        let (_, attempt) = waiting.unfinished.insert((peer, attempt));
        let opened = (&mut attempt.task).await;
        waiting.unfinished = None;
        opened.map_err(io::Error::other)?
    }
}

/// Keeps an attempt for the next caller if it is dropped before the attempt has ended.
struct Waiting<'a, Io> {
    attempts: &'a Attempts<Io>,
    unfinished: Option<(Peer, Attempt<Io>)>,
}

impl<Io> Drop for Waiting<'_, Io> {
    fn drop(&mut self) {
        if let Some((peer, attempt)) = self.unfinished.take() {
            let mut abandoned = self.attempts.abandoned.lock();
            abandoned.entry(peer).or_insert(attempt);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt as _;
    use tokio::sync::oneshot;
    use tokio::time::timeout;

    use super::*;
    use crate::tests::cluster::PATIENCE;

    type Named = Attempts<&'static str>;
    type Opened = io::Result<&'static str>;

    fn peer(id: u64) -> Peer {
        (Some(id), "node:1".to_owned())
    }

    /// Begins an attempt to node 2, and stops waiting. The sender ends the attempt.
    fn abandon(attempts: &Named) -> oneshot::Sender<Opened> {
        let (end, ended) = oneshot::channel();
        let connecting = attempts.connect(peer(2), async { ended.await.unwrap() });
        assert!(connecting.now_or_never().is_none());
        end
    }

    #[tokio::test]
    async fn a_connection_that_takes_longer_than_every_caller_waits_is_used() {
        let attempts = Named::default();
        let first = abandon(&attempts);
        let _second = abandon(&attempts);
        first.send(Ok("first")).unwrap();
        let third = timeout(PATIENCE, attempts.connect(peer(2), pending())).await;
        assert_eq!(third.unwrap().unwrap(), "first");
    }

    #[tokio::test]
    async fn an_attempt_that_hangs_or_fails_does_not_hinder_a_new_one() {
        let attempts = Named::default();
        let first = abandon(&attempts);
        let connect = || attempts.connect(peer(2), ready(Ok("new")));
        assert_eq!(connect().await.unwrap(), "new");
        first.send(Err(io::ErrorKind::TimedOut.into())).unwrap();
        tokio::task::yield_now().await;
        assert_eq!(connect().await.unwrap(), "new");
    }

    #[tokio::test]
    async fn a_connection_serves_neither_another_node_nor_a_much_later_caller() {
        let attempts = Named::default();
        abandon(&attempts).send(Ok("first")).unwrap();
        tokio::task::yield_now().await;
        let connect = |id| attempts.connect(peer(id), ready(Ok("new")));
        assert_eq!(connect(3).await.unwrap(), "new");
        attempts.abandoned.lock().get_mut(&peer(2)).unwrap().began -= AGE_MAX;
        assert_eq!(connect(2).await.unwrap(), "new");
    }
}
