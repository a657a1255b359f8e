//! State that all handlers share.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_client::api::cluster::Joining;
use quorate_net::laboratory::Laboratory;
use quorate_net::tls::NodeTls;
use quorate_raft::Written;
use quorate_storage::state::{At, Reading};
use tokio::sync::watch;
use tokio::time::timeout_at;

use crate::access::AccessRules;
use crate::core::error::no_turn;
use crate::core::peers::{Addressee, Peers};
pub use crate::core::reading::blocking;
use crate::core::{
    ApiError, Budget, ClientRequest, Limits, Permitted, ReadTerms, Result, Share, Turn, deadline,
};
use crate::listener::Phase;
use crate::meter::Meter;
use crate::streams::Quota;
use crate::watch::dispatch::Dispatcher;
use crate::watch::hub::Hub;

/// State that all handlers share.
#[derive(Clone)]
pub struct App {
    /// Access to consensus and to the replicated state.
    pub raft: quorate_raft::RaftHandle,
    /// Progress of this node's shutdown.
    pub phase: watch::Receiver<Phase>,
    /// Maximum time without contact with the leader. On the leader, maximum time without an acknowledgement by a majority. After
    /// this time, the node reports that it is not ready.
    pub silence_max: Duration,
    /// Limits on requests.
    pub limits: Arc<Limits>,
    /// Memory that this node may use according to its settings, in bytes.
    pub memory_budget_bytes: u64,
    /// True if the node writes a line to its log for each request.
    pub request_log: bool,
    /// Settings that decide which requests need a token.
    pub access: AccessRules,
    /// Client URLs of nodes in the settings of this node. They are valid names of the node before it belongs to a cluster.
    pub urls: Vec<String>,
    /// URL of the listener for clients of etcd, if this node has one.
    pub etcd_url: Option<String>,
    /// Certificates of this node, if its connections are encrypted.
    pub tls: Option<NodeTls>,
    /// Set while this node forms or joins a cluster by itself.
    pub joining: watch::Receiver<Option<Joining>>,
    /// The laboratory, if `quorate dev` runs this node.
    pub laboratory: Option<Laboratory>,
}

impl App {
    /// Returns the progress of this node's shutdown.
    pub fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Describes the problem that keeps this node, or its leader, from serving writes. Every probe reports it.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let problem = self.raft.health().obstacle;
        problem.map(|problem| problem.to_string())
    }

    /// Names member `id` of this cluster as the only node that may serve a request.
    pub(crate) fn addressee(&self, id: u64, member: &quorate_raft::Member) -> Addressee {
        Addressee {
            lineage: self.raft.standing().history,
            id,
            client_url: member.client_url.clone(),
        }
    }

    /// Returns how this node forms or joins a cluster, if it is doing so.
    pub(crate) fn joining(&self) -> Option<Joining> {
        self.joining.borrow().clone()
    }
}

/// [`App`], together with the shared state that the HTTP layer creates itself.
pub struct Served {
    pub app: App,
    /// The commit from which the program was built, if it is known.
    pub commit: Option<&'static str>,
    pub meter: Meter,
    /// The memory and the turns that all requests share.
    pub budget: Arc<Budget>,
    /// Connections to the client listeners of other nodes, for forwarded requests, and for handlers that need data from these nodes.
    pub peers: Peers,
    /// Held while this node changes the access list, so that concurrent changes do not have to be repeated.
    pub access_changes: tokio::sync::Mutex<()>,
    /// See [`Served::turn_for_large_write`].
    pub large_writes: tokio::sync::Mutex<()>,
    /// Held while this node adds up a close. It has the errors that no client has got yet, by ledger.
    pub closing: Arc<tokio::sync::Mutex<BTreeMap<String, ApiError>>>,
    /// The newest changes of keys, for the clients that follow them.
    pub key_changes: Hub,
    /// The same for the ledger.
    pub ledger_changes: Hub,
    /// The keys that clients watch.
    pub key_watches: Arc<Dispatcher>,
    /// The open watches and feeds, in all protocols.
    pub watches: Arc<Quota>,
    /// The last known [`App::etcd_url`] of each member.
    pub etcd_urls: parking_lot::Mutex<BTreeMap<u64, Option<String>>>,
    /// The OpenAPI document. The node creates the document when a client requests it for the first time.
    pub description: LazyLock<Bytes, Box<dyn FnOnce() -> Bytes + Send>>,
}

impl Served {
    /// Waits for the right to write a short command that takes long to apply. The caller holds the result until it has the reply, so that
    /// other writes wait for only one such command.
    ///
    /// # Errors
    /// If the turn does not come within half of the time until `deadline`. A later write could end with an unknown outcome.
    pub async fn turn_for_large_write(
        &self,
        deadline: Instant,
    ) -> Result<tokio::sync::MutexGuard<'_, ()>> {
        let patience = deadline.saturating_duration_since(Instant::now()) / 2;
        let turn = tokio::time::timeout(patience, self.large_writes.lock()).await;
        turn.map_err(|_| {
            let waited = patience.as_millis();
            let limit = format!("at most 1 large transaction is applied at a time, and this one has waited {waited} ms");
            quorate_raft::WriteError::Overloaded { limit }.into()
        })
    }

    /// Waits for a turn to read, but only until the deadline of `call`.
    pub async fn turn(&self, call: &ClientRequest) -> Result<Turn> {
        let turn = timeout_at(deadline(call).into(), self.budget.turn()).await;
        turn.map_err(|_| no_turn())
    }

    /// Lets the rest of the handler of `call` run in a turn. A handler calls this before it reads an amount of data that the client
    /// chooses, and after it has waited for other nodes.
    pub async fn take_turn(&self, call: &ClientRequest) -> Result<()> {
        let turn = self.turn(call).await?;
        call.drawn.lock().turn = Some(turn);
        // The service enters the turn when it next polls the handler.
        tokio::task::yield_now().await;
        Ok(())
    }

    /// Takes the share for the answer out of `call`. It is empty, unless the request has waited for memory.
    pub fn answer_share(&self, call: &ClientRequest) -> Share {
        let share = call.drawn.lock().answer.take();
        share.unwrap_or_else(|| self.budget.share())
    }

    /// Waits until this node can serve a read that meets `terms` from its own state.
    ///
    /// # Errors
    /// If this node cannot serve the read. If the error is [`ApiError::NotLeader`], the caller returns it,
    /// and the read is forwarded to the leader.
    pub async fn permit(&self, terms: ReadTerms) -> Result<Permitted> {
        let asked = Instant::now();
        // The future of the general function is large, and most reads do not need it.
        let permit = match terms.has_only_level() {
            true => self.raft.read(terms.level, terms.deadline).await,
            false => Box::pin(self.raft.read_with(&terms.of_raft())).await,
        };
        match permit {
            Ok(permit) => Ok(Permitted::new(&self.raft, terms.level, permit, asked)),
            Err(error) => Err(terms.refused(self.raft.standing().node, error)),
        }
    }

    /// Reads the ledger as the write `written` has left it. If the request is a repetition, this node can have forgotten that
    /// state, and the result names the present one. See [`blocking_unless`] for `is_small`.
    pub async fn read_after<T: Send + 'static>(
        &self,
        written: &Written,
        is_small: bool,
        read: impl FnMut(&Reading<'_>) -> Result<T, quorate_machine::Fault> + Send + 'static,
    ) -> Result<At<T>> {
        let (view, index) = (self.raft.view(), written.index);
        blocking_unless(is_small && !written.replayed, move || {
            view.read(Some(index), read)
        })
        .await
    }
}

impl std::ops::Deref for Served {
    type Target = App;

    fn deref(&self) -> &App {
        &self.app
    }
}

/// The shared state, in the form that the router passes to the handlers.
pub type Shared = Arc<Served>;

/// Runs `read` on this thread if it `is_small`, and as [`blocking`] does otherwise. Two changes of
/// thread cost more than a few reads of single transfers. If one of these must wait for the disk,
/// the storage moves the other tasks of this thread away first.
pub async fn blocking_unless<T: Send + 'static>(
    is_small: bool,
    read: impl FnOnce() -> Result<T, quorate_machine::Fault> + Send + 'static,
) -> Result<T> {
    if is_small {
        return Ok(read()?);
    }
    blocking(read).await
}
