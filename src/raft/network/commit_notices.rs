//! Saves the appends that only announce a commit.
//!
//! After each commit, openraft sends an append without entries: a *commit notice*. It doubles the
//! messages of an entry, although the next entry carries the commit index, too. A notice therefore
//! waits for a moment, and is dropped if another append follows. Openraft needs no response to it,
//! because it matches responses to requests by their log ids.
//!
//! The follower applies the entry later by that moment. If a client waits for the follower, no
//! entry may follow at all. Each wait that ends without one therefore makes waits rarer.

#[cfg(test)]
mod tests;

use std::pin::Pin;
use std::time::Duration;

use futures_util::stream::Peekable;
use futures_util::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout_at};

use crate::core::Types;

/// Time for which a notice waits for the next entry.
const WAIT: Duration = Duration::from_millis(2);
/// Maximum number of notices that are sent at once between two that wait.
const PROMPT_MAX: u32 = 256;

type Request = AppendEntriesRequest<Types>;

/// The requests of a replication session, without the notices that a later request replaces.
pub struct Requests<S: Stream> {
    input: Peekable<S>,
    /// Number of notices to send at once before the next one waits.
    prompt: u32,
    /// Value of `prompt` after the next wait that ends without an entry.
    backoff: u32,
}

impl<S: Stream<Item = Request> + Unpin> Requests<S> {
    pub fn new(input: S) -> Requests<S> {
        Requests {
            input: input.peekable(),
            prompt: 0,
            backoff: 0,
        }
    }

    /// Returns the next request to send, or `None` at the end of the session.
    pub async fn next(&mut self) -> Option<Request> {
        let request = self.input.next().await?;
        if !request.entries.is_empty() {
            return Some(request);
        }
        if self.prompt > 0 {
            self.prompt -= 1;
            return Some(request);
        }
        let request = self.wait_for_entries(request).await;
        if request.entries.is_empty() {
            self.prompt = self.backoff;
            self.backoff = (2 * self.backoff).clamp(1, PROMPT_MAX);
        } else {
            self.backoff = 0;
        }
        Some(request)
    }

    /// Returns the request that replaces the notice `request` within [`WAIT`], or else the notice.
    async fn wait_for_entries(&mut self, mut request: Request) -> Request {
        let deadline = Instant::now() + WAIT;
        while request.entries.is_empty() {
            let later = Pin::new(&mut self.input).next_if(|later| replaces(later, &request));
            let Ok(Some(later)) = timeout_at(deadline, later).await else {
                break;
            };
            request = later;
        }
        request
    }
}

/// Returns whether `later` tells the follower all that `notice` does.
fn replaces(later: &Request, notice: &Request) -> bool {
    later.vote == notice.vote
        && later.prev_log_id == notice.prev_log_id
        && later.leader_commit >= notice.leader_commit
}
