//! State that all handlers share.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_client::api::cluster::Joining;
use quorate_machine::day::Day;
use quorate_net::laboratory::Laboratory;
use quorate_net::tls::NodeTls;
use quorate_raft::Consensus;
use tokio::sync::watch;

use crate::access::AccessRules;
use crate::core::peers::{Addressee, Peers};
use crate::core::{
    Budget, ClientRequest, Limits, Permitted, Positions, ReadTerms, Result, StateAccess,
};
use crate::listener::{ConnectionLimits, Phase};
use crate::meter::Meter;
use crate::streams::Quota;
use crate::watch::dispatch::Dispatcher;
use crate::watch::hub::Hub;

/// What a node tells its handlers about itself.
pub struct App {
    /// The commit from which the program was built, if it is known.
    pub commit: Option<&'static str>,
    /// Limits of each listener for clients.
    pub connections: ConnectionLimits,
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
    /// The file with the keys that encrypt the backups of this node.
    pub backup_key_file: Option<PathBuf>,
    /// Set while this node forms or joins a cluster by itself.
    pub joining: watch::Receiver<Option<Joining>>,
    /// The laboratory, if `quorate dev` runs this node.
    pub laboratory: Option<Laboratory>,
}

impl App {
    /// Returns the progress of this node's shutdown.
    pub(crate) fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Returns how this node forms or joins a cluster, if it is doing so.
    pub(crate) fn joining(&self) -> Option<Joining> {
        self.joining.borrow().clone()
    }
}

/// [`App`], together with the shared state that the HTTP layer creates itself.
pub struct Served {
    pub app: App,
    /// This handle cannot read the state, so that every read passes through `state`.
    pub raft: Consensus,
    pub state: Arc<StateAccess>,
    pub meter: Meter,
    /// The memory and the turns that all requests share.
    pub budget: Arc<Budget>,
    /// Connections to the client listeners of other nodes, for forwarded requests, and for handlers that need data from these nodes.
    pub peers: Peers,
    /// Held while this node changes the access list, so that concurrent changes do not have to be repeated.
    pub access_changes: tokio::sync::Mutex<()>,
    /// See [`Served::turn_for_large_write`].
    pub large_writes: tokio::sync::Mutex<()>,
    /// Held while this node adds up a close. It has the results that no client has got yet, by ledger: the day of the last close, or an error.
    pub closing: Arc<tokio::sync::Mutex<BTreeMap<String, Result<Day>>>>,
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
    /// See [`crate::ledger::posting::old_data`].
    pub has_old_ledgers: OnceLock<bool>,
    /// The OpenAPI document. The node creates the document when a client requests it for the first time.
    pub description: LazyLock<Bytes, Box<dyn FnOnce() -> Bytes + Send>>,
}

impl Served {
    /// Describes the problem that keeps this node, or its leader, from serving writes. Every probe reports it.
    pub fn obstacle(&self) -> Option<String> {
        let problem = self.raft.health().obstacle;
        problem.map(|problem| problem.to_string())
    }

    /// Names member `id` of this cluster as the only node that may serve a request.
    pub fn addressee(&self, id: u64, member: &quorate_raft::Member) -> Addressee {
        Addressee {
            lineage: self.raft.standing().history,
            id,
            client_url: member.client_url.clone(),
        }
    }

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

    /// Returns how this node writes positions and cursors at present, and which ones it accepts.
    pub fn positions(&self) -> Positions {
        Positions::new(self.raft.lineage(), self.raft.cluster_version())
    }

    /// Waits until this node can serve a read that meets `terms` from its own state.
    ///
    /// # Errors
    /// If this node cannot serve the read. If the error is [`NotLeader`](crate::core::ApiError::NotLeader), the caller returns it,
    /// and the read is forwarded to the leader.
    pub async fn permit<'c>(
        &self,
        call: &'c ClientRequest,
        terms: ReadTerms,
    ) -> Result<Permitted<'c>> {
        let asked = Instant::now();
        // The future of the general function is large, and most reads do not need it.
        let permit = match terms.has_only_level() {
            true => self.raft.read(terms.level, terms.deadline).await,
            false => Box::pin(self.raft.read_with(&terms.of_raft())).await,
        };
        match permit {
            Ok(permit) => {
                let reader = self.state.reader_for(call, terms.deadline);
                Ok(Permitted::new(reader, terms.level, permit, asked))
            }
            Err(error) => Err(terms.refused(self.raft.standing().node, error)),
        }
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

#[cfg(test)]
mod tests {
    use std::any::{type_name, type_name_of_val};

    use super::*;

    /// The compiler uses the methods of this trait only if `Consensus` has none of these names.
    trait Missing {
        fn view(&self) -> Absent {
            Absent
        }

        fn applied_page(&self, _: u64, _: Option<u64>) -> Absent {
            Absent
        }
    }

    struct Absent;

    impl Missing for Consensus {}

    fn result_of<T>(_: impl Fn(&Served) -> T) -> &'static str {
        type_name::<T>()
    }

    #[test]
    fn handlers_cannot_reach_the_state_through_consensus() {
        let absent = type_name_of_val(&Absent);
        assert_eq!(result_of(|app| app.raft.view()), absent);
        assert_eq!(result_of(|app| app.raft.applied_page(0, None)), absent);
    }
}
