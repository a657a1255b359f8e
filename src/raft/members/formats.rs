//! Raises the cluster version at the end of an upgrade. All members must know the new version first, because a node stops at a
//! command that it cannot apply.
//!
//! The commands that a cluster may use follow from the cluster version
//! ([`entry::CLUSTER_VERSION`]). The leader raises it a day after all members know a higher one, or
//! earlier if an operator finishes the upgrade. Until then, each node can return to the previous release.

use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use quorate_machine::entry;
use quorate_machine::mutants::{self, Mutant};
use quorate_machine::since;
use quorate_storage::{now, pulse};

use crate::core::{Member, MemberError, WriteError};
use crate::health::contact;
use crate::members::Members;
use crate::network::ask_member;
use crate::network::unary::CallError;
use crate::wire::Call;
use crate::write::ticks;

/// Time for which all members must know a higher cluster version before the leader raises it.
const RETURN_MAX: Duration = Duration::from_secs(24 * 3600);

/// Reason why the cluster version is not raised yet although all members know the new one.
const CAN_FINISH: &str = "all nodes know the commands of this version, and accept them a day after the last one was upgraded: \
                          `quorate upgrade finish` ends the wait";

impl Members {
    /// Checks that the new node `id` knows all commands that the cluster may use. `member` holds the addresses of the new node.
    ///
    /// # Errors
    /// If the node does not answer, or knows only a lower cluster version.
    pub async fn check_formats(&self, id: u64, member: &Member) -> Result<(), MemberError> {
        let wanted = self
            .state
            .cluster_version()
            .max(self.context.options.lowest_version());
        let new = [(id, member.clone())];
        self.check_know(wanted, "all commands of this cluster", new)
            .await
    }

    /// Returns all members except this node.
    pub fn others(&self) -> Vec<(u64, Member)> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let others = metrics.membership_config.nodes();
        let others = others.filter(|(id, _)| **id != metrics.id);
        others.map(|(id, member)| (*id, member.clone())).collect()
    }

    /// Asks member `id` for the highest cluster version that it knows.
    pub(super) async fn ask_version(&self, id: u64, member: &Member) -> Result<u8, CallError> {
        match ask_member(
            &self.context.dir,
            &self.call,
            Call::ClusterVersion,
            id,
            member,
            &[],
        )
        .await
        {
            // Each node that knows more than the first cluster version also knows this question.
            Err(CallError::Unsupported) => Ok(since::FIRST),
            asked => asked,
        }
    }

    /// Checks that each of `nodes` knows the cluster version `wanted`. `what` describes this version in errors.
    async fn check_know(
        &self,
        wanted: u8,
        what: &str,
        nodes: impl IntoIterator<Item = (u64, Member)>,
    ) -> Result<(), MemberError> {
        let me = self.context.dir.identity().node_id;
        let mut old = Vec::new();
        // The leader may change its own address, but a node refuses connections to itself.
        for (id, member) in nodes.into_iter().filter(|(id, _)| *id != me) {
            match self.ask_version(id, &member).await {
                Ok(newest) if newest >= wanted => {}
                Ok(_) => old.push(format!("node {id}")),
                Err(error) => {
                    return Err(MemberError::PeerUnreachable(format!(
                        "node {id} at {} must confirm that it knows {what}: {error}",
                        member.peer_addr
                    )));
                }
            }
        }
        match old.is_empty() {
            true => Ok(()),
            false => Err(MemberError::TooOld(format!(
                "{} runs a version that does not know {what}: upgrade all nodes first",
                old.join(" and ")
            ))),
        }
    }

    /// Checks that all members know the highest cluster version of this node.
    async fn check_cluster_version(&self) -> Result<(), MemberError> {
        let newest = self.context.options.cluster_version;
        let what = "the commands of this version";
        self.check_know(newest, what, self.others()).await
    }

    /// Returns the reason why the cluster cannot use a command yet that this node knows.
    pub async fn upgrade_pending(&self) -> WriteError {
        match self.check_cluster_version().await {
            Ok(()) if self.is_new() && self.upgrade.lock().is_none() => {
                let why = "the cluster is new, and uses all commands of its nodes in a moment";
                WriteError::NotReady(why.to_owned())
            }
            Ok(()) => WriteError::UpgradePending(CAN_FINISH.to_owned()),
            Err(error) => WriteError::UpgradePending(error.to_string()),
        }
    }

    /// Returns whether this node helped to form the cluster, and the members have not changed since.
    fn is_new(&self) -> bool {
        let metrics = self.raft.metrics().borrow_watched().clone();
        // The first entry of a cluster contains its first members.
        let first = metrics.membership_config.log_id().as_ref();
        self.was_new && first.is_some_and(|id| id.index == 0)
    }

    /// Finishes upgrades for as long as the consensus core runs: raises the cluster version once all members have known the
    /// new one for [`RETURN_MAX`]. A new cluster has no release to return to, so its version is raised at once.
    pub async fn finish_upgrades(self) {
        self.reach_lowest_version().await;
        // Time since which all members are known to be upgraded.
        let mut since = None;
        // Set once a member knew only a lower version. The cluster can then return to that version, even if it is new.
        let mut was_old = false;
        loop {
            pulse(self.context.options.tick).await;
            let metrics = self.raft.metrics().borrow_watched().clone();
            let leads = metrics.state == ServerState::Leader;
            if !leads || self.state.cluster_version() >= self.context.options.cluster_version {
                since = None;
                *self.upgrade.lock() = None;
                continue;
            }
            let mut checked = self.check_cluster_version().await;
            if checked.is_ok() {
                let since = *since.get_or_insert_with(now);
                let is_new = !was_old && self.is_new();
                if is_new || now() - since >= RETURN_MAX {
                    checked = self.raise_cluster_version().await.map(drop);
                }
            } else if matches!(checked, Err(MemberError::TooOld(_))) {
                // Only a member with a lower version restarts the day, not one that is merely down. The raise asks all members
                // again anyway.
                (since, was_old) = (None, true);
            }
            let why = checked.map_or_else(|error| error.to_string(), |()| CAN_FINISH.to_owned());
            *self.upgrade.lock() = (self.state.cluster_version()
                < self.context.options.cluster_version)
                .then_some(why);
        }
    }

    /// Raises the cluster version to the highest one that this node knows, if all members know it. Returns the version.
    pub async fn raise_cluster_version(&self) -> Result<u8, MemberError> {
        // No node may be added between the check and the entry that raises the cluster version.
        let _running = self.running.lock().await;
        let metrics = self.raft.metrics().borrow_watched().clone();
        if metrics.state != ServerState::Leader {
            return Err(MemberError::NotLeader(contact::leader(&metrics)));
        }
        let (current, newest) = (
            self.state.cluster_version(),
            self.context.options.cluster_version,
        );
        if current >= newest {
            return Ok(current);
        }
        if !mutants::on(Mutant::VersionWithOldMember) {
            self.check_cluster_version().await?;
        }
        tracing::info!(
            "all members know cluster version {newest}, so the cluster uses it from now on"
        );
        match ticks::propose(&self.raft, entry::switch(newest)).await {
            true => Ok(newest),
            false => Err(MemberError::Unknown(
                "the leader changed before the upgrade was finished".to_owned(),
            )),
        }
    }
}
