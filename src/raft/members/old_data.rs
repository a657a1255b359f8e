//! Raises a cluster to the lowest cluster version at which this node accepts writes. Releases 0.1.1 to 0.1.6 left their data below
//! it, and every new cluster begins there. `tests/formats/0.1.1` to `tests/formats/0.1.6` prove that such data opens.
//!
//! The leader does not wait for a member that is silent, because that one may be gone for good. If it returns with an old release,
//! it stops at the entry that raises the version, and asks for a newer one. But while an old release answers, nothing is raised:
//! the operator has not stopped all nodes, and can still go back.

use futures_util::future::join_all;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::entry;
use quorate_storage::pulse;
use tokio::time::timeout;

use crate::core::{Member, times};
use crate::members::Members;
use crate::write::ticks;

impl Members {
    /// Returns once the state of this node has that version. Until then, every node looks for outdated members, so that it neither
    /// follows nor elects one.
    pub(super) async fn reach_lowest_version(&self) {
        let (options, outdated) = (&self.context.options, &self.context.health.outdated);
        while self.state.cluster_version() < options.lowest_version() {
            let others = self.others();
            let asked = others.iter().map(|(id, member)| self.examine(*id, member));
            let known = join_all(asked).await;
            if self.leads_and_is_current() && outdated.check_all().is_ok() {
                // Any raise ends the way back, so nothing is gained by stopping below a version that all members know.
                let all_know = known
                    .iter()
                    .all(|cluster_version| *cluster_version >= Some(options.cluster_version));
                let cluster_version = if all_know {
                    options.cluster_version
                } else {
                    options.lowest_version()
                };
                if self.raise_among(&others, cluster_version).await {
                    break;
                }
            }
            pulse(options.heartbeat).await;
        }
        outdated.clear();
    }

    /// Returns whether this node leads, and has applied the entries of earlier leaders. One of those may have raised the version.
    fn leads_and_is_current(&self) -> bool {
        let applied = self.state.applied().log_id.map(|id| (id.term, id.node));
        let metrics = self.raft.server_metrics();
        let seen = metrics.borrow_watched();
        seen.state == ServerState::Leader && applied == Some((seen.vote.leader_id.term, seen.id))
    }

    /// Records whether member `id` is outdated. Returns the highest cluster version that it knows, unless it is silent.
    async fn examine(&self, id: u64, member: &Member) -> Option<u8> {
        let options = &self.context.options;
        let asked = timeout(times::probe(options), self.ask_version(id, member)).await;
        let cluster_version = asked.ok().and_then(Result::ok);
        let is_outdated = cluster_version
            .is_some_and(|cluster_version| cluster_version < options.lowest_version());
        self.context.health.outdated.set(id, is_outdated);
        cluster_version
    }

    /// Raises the cluster version to `cluster_version`, if `others` are still the other members. Returns whether it has done so.
    async fn raise_among(&self, others: &[(u64, Member)], cluster_version: u8) -> bool {
        let _running = self.running.lock().await;
        let is_raised = self.state.cluster_version() >= self.context.options.lowest_version();
        if is_raised || self.others() != others {
            return false;
        }
        tracing::info!("raising the cluster version to {cluster_version}");
        ticks::propose(&self.raft, entry::switch(cluster_version)).await
    }
}
