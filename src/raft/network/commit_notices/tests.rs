use futures_util::{FutureExt, stream};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::*;
use crate::network::scenarios::append;

/// Returns an append of `count` entries from log index `from` on. All earlier ones are committed.
fn request(from: u64, count: u64) -> Request {
    let mut request = append(from, count, 8);
    request.leader_commit = request.prev_log_id;
    request
}

/// Returns the number of entries in each request that is sent.
async fn sent(input: Vec<Request>) -> Vec<usize> {
    let (mut requests, mut sent) = (Requests::new(stream::iter(input)), Vec::new());
    while let Some(request) = requests.next().await {
        sent.push(request.entries.len());
    }
    sent
}

#[tokio::test]
async fn the_next_entries_replace_notices_and_the_last_notice_is_sent() {
    let input = [(1, 1), (2, 0), (2, 0), (2, 3), (5, 0)];
    let input = input.map(|(from, count)| request(from, count));
    assert_eq!(sent(input.into()).await, [1, 3, 0]);
}

#[tokio::test]
async fn a_request_that_says_something_else_replaces_no_notice() {
    let mut of_other_leader = request(2, 1);
    of_other_leader.vote.leader_id.term += 1;
    let without_commit = append(2, 1, 8);
    for later in [of_other_leader, without_commit, request(3, 1)] {
        assert_eq!(sent(vec![request(2, 0), later]).await, [0, 1]);
    }
}

fn open_session() -> (
    UnboundedSender<Request>,
    Requests<impl Stream<Item = Request> + Unpin>,
) {
    let (input, mut received) = unbounded_channel();
    let received = stream::poll_fn(move |context| received.poll_recv(context));
    (input, Requests::new(received))
}

#[tokio::test]
async fn a_client_that_needs_each_notice_rarely_waits() {
    let (input, mut requests) = open_session();
    let mut waited = Vec::new();
    for index in 1..=1100 {
        // Otherwise, the runtime would interrupt the task at some point, which looks like a wait.
        tokio::task::yield_now().await;
        input.send(request(index, 0)).unwrap();
        let mut next = Box::pin(requests.next());
        if (&mut next).now_or_never().is_none() {
            waited.push(index);
            assert!(next.await.is_some());
        }
    }
    assert_eq!(
        waited,
        [1, 2, 4, 7, 12, 21, 38, 71, 136, 265, 522, 779, 1036]
    );
}
