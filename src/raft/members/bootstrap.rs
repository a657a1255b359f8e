//! Forms a cluster from new nodes. A node can be initialized only once. The operator sends the command to one of the nodes, or to
//! several at once.
//!
//! The node that gets the command asks every listed node for its identity. It then makes each of them store the id of the
//! cluster. Only after that does it write the first entry to its own log. The id is computed from the list of members and from
//! the random ids of their data directories. If several nodes get the same command, they therefore agree on the id without
//! coordination, and no node can become a member of two clusters. If a crash interrupts the command, some nodes know the cluster
//! id but have an empty log. Repeating the command then completes the cluster.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{InitializeError, RaftError};

use crate::core::{
    Initialized, LEAP_MAX, Member, MemberError, RaftMetrics, RaftStoredMembership, blocking, times,
};
use crate::members::Members;
use crate::members::handshake::{adopt, check_free, identify, unreachable};
use crate::peer::answer_adopt;
use crate::wire::{AdoptRequest, AdoptResponse, HelloResponse};

/// A node from the list of members, with the identity that it reported.
struct Found {
    id: u64,
    addr: String,
    hello: HelloResponse,
}

impl Members {
    /// See [`crate::handle::RaftHandle::initialize`].
    pub async fn initialize(
        &self,
        members: BTreeMap<u64, Member>,
    ) -> Result<Initialized, MemberError> {
        let me = self.context.dir.identity().node_id;
        check_list(me, &members)?;
        if let Some(verdict) = self.already(&members) {
            return verdict;
        }
        let found = self.find(me, &members).await?;
        let cluster_id = cluster_id(&members, &found);
        for node in &found {
            check_free(&node.hello, &node.addr, Some(&cluster_id))?;
        }
        self.adopt_all(me, &found, &cluster_id).await?;
        match self
            .raft
            .initialize(with_directories(&members, &found))
            .await
        {
            Ok(()) => {}
            // Another node with the same command was faster, and this node has already received the first log entry from it.
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(error) => return Err(MemberError::Failed(error.to_string())),
        }
        self.wait(&members).await?;
        // Clients can then use all commands at once. If this attempt fails, the leader repeats it.
        if let Err(error) = self.raise_cluster_version().await {
            tracing::debug!("the new cluster does not use all commands yet: {error}");
        }
        // If a node already had log entries or a vote, the cluster was formed before, even if this node did not know that.
        Ok(if found.iter().all(|node| node.hello.pristine) {
            Initialized::Formed
        } else {
            Initialized::Already
        })
    }

    /// Compares `members` with the membership of this node. Returns `None` if this node has no membership yet.
    fn already(&self, members: &BTreeMap<u64, Member>) -> Option<Result<Initialized, MemberError>> {
        let stored = self
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .clone();
        stored.log_id().as_ref()?;
        if is_membership(&stored, members) {
            return Some(Ok(Initialized::Already));
        }
        let cluster = self.context.dir.identity().cluster_id;
        let ids: Vec<_> = stored.nodes().map(|(id, _)| id.to_string()).collect();
        let nodes = match ids.as_slice() {
            [first @ .., last] if !first.is_empty() => {
                format!("nodes {} and {last}", first.join(", "))
            }
            _ => format!("node {}", ids.concat()),
        };
        Some(Err(MemberError::AlreadyInitialized(format!(
            "cluster {} with {nodes}",
            cluster.unwrap_or_default()
        ))))
    }

    /// Asks every listed node for its identity. This node asks itself too, to check that the address listed for it is correct.
    async fn find(
        &self,
        me: u64,
        members: &BTreeMap<u64, Member>,
    ) -> Result<Vec<Found>, MemberError> {
        let asked = members.iter().map(|(id, member)| async move {
            let addr = member.peer_addr.clone();
            let hello = identify(&self.context.dir, &self.call, *id, &addr).await?;
            Ok::<_, MemberError>(Found {
                id: *id,
                addr,
                hello,
            })
        });
        let found: Vec<Found> = join_all(asked)
            .await
            .into_iter()
            .collect::<Result<_, _>>()?;
        let uuid = self.context.dir.identity().node_uuid;
        for node in &found {
            if (node.id == me) != (node.hello.node_uuid == uuid) {
                let why = "a node with another data directory answers at this address";
                return Err(unreachable(node.id, &node.addr, why));
            }
        }
        Ok(found)
    }

    /// Makes every listed node store the id of the cluster. This node comes last, so that it is not left alone in a cluster if
    /// another node refuses.
    async fn adopt_all(
        &self,
        me: u64,
        found: &[Found],
        cluster_id: &str,
    ) -> Result<(), MemberError> {
        let others = found.iter().filter(|node| node.id != me);
        let asked = others.map(|node| {
            let uuid = node.hello.node_uuid.clone();
            adopt(&self.call, node.id, &node.addr, uuid, cluster_id.to_owned())
        });
        join_all(asked)
            .await
            .into_iter()
            .collect::<Result<(), _>>()?;
        let own = AdoptRequest {
            to: me,
            node_uuid: self.context.dir.identity().node_uuid,
            cluster_id: cluster_id.to_owned(),
        };
        let context = self.context.clone();
        let adopted = blocking::run(move || answer_adopt(&context, &own)).await;
        match adopted {
            Ok(AdoptResponse::Adopted) => Ok(()),
            Ok(AdoptResponse::Refused(why)) => Err(MemberError::AlreadyInitialized(format!(
                "another cluster: {why}"
            ))),
            Err(error) => Err(MemberError::Failed(error.to_string())),
        }
    }

    /// Waits until a leader has committed the membership.
    async fn wait(&self, members: &BTreeMap<u64, Member>) -> Result<(), MemberError> {
        let within = times::forming_max(&self.context.options);
        let formed = |metrics: &RaftMetrics| {
            metrics.current_leader.is_some()
                && metrics.committed_membership_config.log_id().is_some()
        };
        let waited = self
            .raft
            .wait(Some(within))
            .metrics(formed, "a leader")
            .await;
        waited.map_err(|error| {
            MemberError::Failed(format!(
                "the cluster is formed but has no leader yet: {error}"
            ))
        })?;
        match self.already(members) {
            Some(Err(error)) => Err(error),
            _ => Ok(()),
        }
    }
}

/// Checks that a cluster can be formed from the list of members.
fn check_list(me: u64, members: &BTreeMap<u64, Member>) -> Result<(), MemberError> {
    if members.is_empty() {
        return Err(MemberError::Invalid(
            "the list of members is empty".to_owned(),
        ));
    }
    if !members.contains_key(&me) {
        return Err(MemberError::Invalid(format!(
            "this node, {me}, is not in the list of members"
        )));
    }
    let least = members.keys().next().copied().unwrap_or(me);
    let (mut peers, mut clients) = (BTreeSet::new(), BTreeSet::new());
    for (id, member) in members {
        if id - least > LEAP_MAX {
            return Err(MemberError::Invalid(format!(
                "node id {id} is too far above {least}: new nodes need larger ids than all existing ones, so the unused \
                 smaller ids would be lost"
            )));
        }
        if member.peer_addr.is_empty() || member.client_url.is_empty() {
            return Err(MemberError::Invalid(format!("node {id} has no address")));
        }
        if !peers.insert(&member.peer_addr) || !clients.insert(&member.client_url) {
            return Err(MemberError::Invalid(format!(
                "node {id} has the same address as another node"
            )));
        }
    }
    Ok(())
}

/// Returns the id of the cluster: 32 hex digits that depend only on the list of members and on the ids of their data directories.
fn cluster_id(members: &BTreeMap<u64, Member>, found: &[Found]) -> String {
    let uuids: BTreeMap<u64, &str> = found
        .iter()
        .map(|node| (node.id, node.hello.node_uuid.as_str()))
        .collect();
    let identity: Vec<(u64, &str, &str, &str)> = members
        .iter()
        .map(|(id, member)| {
            let uuid = uuids.get(id).expect("every listed node was found");
            (*id, &*member.peer_addr, &*member.client_url, *uuid)
        })
        .collect();
    let bytes = postcard::to_stdvec(&identity).expect("plain data into memory");
    let mut hex = blake3::hash(&bytes).to_hex().to_string();
    hex.truncate(32);
    hex
}

/// Returns a copy of `members` that also contains the id of each member's data directory.
fn with_directories(members: &BTreeMap<u64, Member>, found: &[Found]) -> BTreeMap<u64, Member> {
    let mut members = members.clone();
    for node in found {
        if let Some(member) = members.get_mut(&node.id) {
            member.uuid.clone_from(&node.hello.node_uuid);
        }
    }
    members
}

/// Returns whether the membership `stored` consists of exactly `members`, all of them voters.
fn is_membership(stored: &RaftStoredMembership, members: &BTreeMap<u64, Member>) -> bool {
    let voters: BTreeSet<u64> = stored.voter_ids().collect();
    let same = |((id, known), (other, member)): ((&u64, &Member), (&u64, &Member))| {
        id == other && known.is_reached_as(member)
    };
    voters.iter().eq(members.keys())
        && stored.nodes().count() == members.len()
        && stored.nodes().zip(members).all(same)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{AboutYou, PROTOCOL};

    fn member(name: &str) -> Member {
        Member {
            peer_addr: format!("{name}:1"),
            client_url: format!("http://{name}:2"),
            ..Member::default()
        }
    }

    fn found(id: u64, uuid: &str) -> Found {
        Found {
            id,
            addr: String::new(),
            hello: HelloResponse {
                protocol: PROTOCOL,
                node_id: id,
                node_uuid: uuid.to_owned(),
                cluster_id: None,
                pristine: true,
                me: Member::default(),
                about_you: AboutYou::Unknown,
            },
        }
    }

    #[test]
    fn the_cluster_id_depends_on_members_and_directories_and_not_on_the_order_of_responses() {
        let members = BTreeMap::from([(1, member("a")), (2, member("b"))]);
        let id = cluster_id(&members, &[found(1, "x"), found(2, "y")]);
        assert_eq!(id.len(), 32);
        assert_eq!(id, cluster_id(&members, &[found(2, "y"), found(1, "x")]));
        assert_ne!(id, cluster_id(&members, &[found(1, "x"), found(2, "z")]));
        let moved = BTreeMap::from([(1, member("a")), (2, member("c"))]);
        assert_ne!(id, cluster_id(&moved, &[found(1, "x"), found(2, "y")]));
    }

    #[test]
    fn a_list_without_this_node_or_with_an_address_twice_is_invalid() {
        let good = BTreeMap::from([(1, member("a")), (2, member("b"))]);
        check_list(1, &good).unwrap();
        assert!(check_list(3, &good).is_err());
        assert!(check_list(1, &BTreeMap::new()).is_err());
        let twice = BTreeMap::from([(1, member("a")), (2, member("a"))]);
        assert!(check_list(1, &twice).is_err());
        for (id, is_fine) in [(1 + LEAP_MAX, true), (2 + LEAP_MAX, false)] {
            let list = BTreeMap::from([(1, member("a")), (id, member("b"))]);
            assert_eq!(check_list(1, &list).is_ok(), is_fine, "{id}");
        }
    }

    #[test]
    fn a_node_with_a_past_in_another_cluster_is_not_adopted() {
        let mut node = found(1, "x");
        node.hello.cluster_id = Some("other".to_owned());
        check_free(&node.hello, "a:1", Some("this")).unwrap();
        let mut node = found(1, "x");
        node.hello.cluster_id = Some("other".to_owned());
        node.hello.pristine = false;
        assert!(check_free(&node.hello, "a:1", Some("this")).is_err());
    }
}
