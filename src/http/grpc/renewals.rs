//! A call that renews leases. Go's client has one for all its leases, and repeats each unanswered request twice a second.
//!
//! The call works in rounds. A round takes all requests that have arrived, and renews each of their leases once. Its renewals run at the
//! same time, so they share log entries. Each request gets its own answer, in order, from a renewal that began after it had arrived.

use std::collections::{HashMap, HashSet};

use futures_util::{StreamExt, stream};
use quorate_etcd::{LeaseKeepAliveRequest, LeaseKeepAliveResponse};
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use super::call::{Messages, Sender, interrupted, stopped};
use super::frames::Received;
use crate::core::Share;

/// Maximum number of requests that wait for the next round. The client must wait with further ones.
const WAITING_MAX: usize = 65_536;
/// Memory for one request until its response, in bytes.
const REQUEST_BYTES: usize = 128;
/// Maximum number of renewals that one call has in progress. A follower keeps this many connections to the leader open.
const CONCURRENT_MAX: usize = 64;

type Requests = Messages<Received<LeaseKeepAliveRequest>>;
type Responses = Messages<LeaseKeepAliveResponse>;
/// The lease of a request, or the error that ends the call.
type Asked = Result<(i64, Share), Status>;

/// Returns the responses to `requests`.
pub fn renewals(sender: Sender, requests: Requests) -> Responses {
    let (queue, waiting) = mpsc::channel(WAITING_MAX);
    // Repeated requests can only be merged if they are read during the round.
    let reader = AbortOnDropHandle::new(tokio::spawn(read(sender.clone(), requests, queue)));
    let rounds = stream::unfold((waiting, reader), |(mut waiting, reader)| async move {
        let mut asked = Vec::new();
        waiting.recv_many(&mut asked, WAITING_MAX).await;
        (!asked.is_empty()).then_some((asked, (waiting, reader)))
    });
    rounds
        .flat_map(move |asked| round(sender.clone(), asked))
        .boxed()
}

async fn read(sender: Sender, mut requests: Requests, queue: mpsc::Sender<Asked>) {
    while let Some(request) = requests.next().await {
        let lease = request.map(|request| request.message.id);
        let asked = lease.and_then(|lease| Ok((lease, sender.origin.buffer(REQUEST_BYTES)?)));
        if queue.send(asked).await.is_err() {
            return;
        }
    }
}

struct Round {
    /// One result for each lease, in the order of their first requests.
    results: Responses,
    /// The results so far.
    renewed: HashMap<i64, LeaseKeepAliveResponse>,
}

fn round(sender: Sender, asked: Vec<Asked>) -> Responses {
    let mut seen = HashSet::new();
    let leases = asked.iter().flatten().map(|(lease, _)| *lease);
    let leases: Vec<i64> = leases.filter(|lease| seen.insert(*lease)).collect();
    let results = stream::iter(leases).map(move |lease| renew(sender.clone(), lease));
    let round = Round {
        results: results.buffered(CONCURRENT_MAX).boxed(),
        renewed: HashMap::new(),
    };
    let answers = stream::unfold(
        (round, asked.into_iter()),
        |(mut round, mut asked)| async move {
            Some((round.answer(asked.next()?).await, (round, asked)))
        },
    );
    answers.boxed()
}

impl Round {
    async fn answer(&mut self, asked: Asked) -> Result<LeaseKeepAliveResponse, Status> {
        let (lease, _share) = asked?;
        if let Some(result) = self.renewed.get(&lease) {
            return Ok(*result);
        }
        let result = self.results.next().await.ok_or_else(interrupted)??;
        self.renewed.insert(lease, result);
        Ok(result)
    }
}

/// Renews a lease in a task of its own. The call of a client that does not read is not polled, and would keep its turns.
async fn renew(sender: Sender, lease: i64) -> Result<LeaseKeepAliveResponse, Status> {
    const TASK_BYTES: usize = 2 << 10;
    let _share = sender.origin.buffer(TASK_BYTES)?;
    let renewal = AbortOnDropHandle::new(tokio::spawn(async move { sender.renew(lease).await }));
    renewal.await.map_err(|_| stopped())?
}
