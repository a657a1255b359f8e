//! Requests that form a cluster, read its state as one node sees it, transfer leadership, and change the members. Each change of the
//! members can be repeated safely.

use serde::Serialize;
use serde_json::json;

use super::Client;
use super::answer::{Error, Read, Written};
use super::request::{Ask, Repeat};
pub use crate::api::cluster::{Formed, Leader, Member};
pub use crate::api::status::{Effect, Formation, MembersChanged, Moved, NodeRole, View};

/// A node that is to become a member of a new or an existing cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewMember {
    /// Id of the node.
    pub id: u64,
    /// `host:port` of the node's peer listener.
    pub peer_addr: String,
    /// URL of the node's client listener.
    pub client_url: String,
}

#[derive(Serialize)]
struct Members<'a> {
    members: &'a [NewMember],
}

/// Builds the request to form a cluster of `members`. A retry with the same members changes nothing.
pub fn init_ask(members: &[NewMember]) -> Ask {
    Ask::post("/v1/cluster/init", &Members { members }, Repeat::ById)
}

/// Builds the request for the state of the cluster, as the node that answers sees it.
pub fn view_ask() -> Ask {
    Ask::get("/v1/cluster")
}

/// Builds the request to transfer leadership to node `to`. Without `to`, the leader chooses by health, priority
/// and log. The client never repeats this request, because the leadership may have been transferred again in the
/// meantime.
pub fn move_ask(to: Option<u64>) -> Ask {
    let body = to.map_or(json!({}), |to| json!({ "to": to }));
    Ask::post("/v1/cluster/leader/transfer", &body, Repeat::Never)
}

/// Builds the request to finish an upgrade now, instead of one day after the upgrade of the last node.
pub fn upgrade_ask() -> Ask {
    Ask::post("/v1/cluster/upgrade", &json!({}), Repeat::ById)
}

impl Client {
    /// Forms a cluster of running nodes. Also succeeds if the cluster was formed earlier with the same members. The
    /// endpoint of this client must be one of these nodes.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn init(&self, members: &[NewMember]) -> Result<Written<Formation>, Error> {
        self.write(&init_ask(members)).await
    }

    /// Returns the cluster as seen by the node that answers.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn view(&self) -> Result<Read<View>, Error> {
        self.read(&view_ask()).await
    }

    /// Transfers leadership to node `to`, and waits until that node leads. Without `to`, the voter with the most
    /// complete log becomes the leader.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn move_leader(&self, to: Option<u64>) -> Result<Written<Moved>, Error> {
        self.write(&move_ask(to)).await
    }
}

const MEMBERS: &str = "/v1/cluster/members";

/// Builds the request to add a node as a learner.
pub fn add_ask(member: &NewMember) -> Ask {
    Ask::post(MEMBERS, member, Repeat::ById)
}

/// Builds the request to add a node as a permanent replica, which never gets a vote.
pub fn add_replica_ask(member: &NewMember) -> Ask {
    #[derive(Serialize)]
    struct NewReplica<'a> {
        #[serde(flatten)]
        member: &'a NewMember,
        replica: bool,
    }
    let replica = true;
    Ask::post(MEMBERS, &NewReplica { member, replica }, Repeat::ById)
}

/// Builds the request to change the addresses of a member.
pub fn move_member_ask(member: &NewMember) -> Ask {
    let place = json!({ "peer_addr": member.peer_addr, "client_url": member.client_url });
    let target = format!("{MEMBERS}/{}", member.id);
    Ask::put(target, place.to_string().into(), Repeat::ById)
        .header("content-type", "application/json")
}

/// Builds the request to give a member a vote.
pub fn promote_ask(id: u64, terms: Terms) -> Ask {
    let target = format!("{MEMBERS}/{id}/promote");
    Ask::post(target, &terms, Repeat::ById)
}

/// Builds the request to remove a member's vote.
pub fn demote_ask(id: u64, force: bool) -> Ask {
    let target = format!("{MEMBERS}/{id}/demote");
    Ask::post(target, &json!({ "force": force }), Repeat::ById)
}

/// Builds the request to remove a member permanently.
pub fn remove_ask(id: u64, force: bool) -> Ask {
    let forced = force.then_some("true");
    Ask::delete(format!("{MEMBERS}/{id}"), Repeat::ById).param("force", forced)
}

/// Builds the request to replace the voter `old` with the learner `by`. The node `old` is removed permanently.
pub fn replace_ask(old: u64, by: u64, terms: Terms) -> Ask {
    let target = format!("{MEMBERS}/{old}/replace");
    Ask::post(target, &Replacement { by, terms }, Repeat::ById)
}

#[derive(Serialize)]
struct Replacement {
    by: u64,
    #[serde(flatten)]
    terms: Terms,
}

/// Conditions for giving a member a vote.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Terms {
    /// Maximum number of log entries that the member may lack. If absent, the default of the server applies.
    #[serde(rename = "max_lag_entries", skip_serializing_if = "Option::is_none")]
    pub lag_max: Option<u32>,
    /// If set, the member gets the vote even if it lacks more log entries than allowed, or if too few of the new voters
    /// are healthy.
    pub force: bool,
}

impl Client {
    /// Adds a node as a learner. The node must answer within the timeout.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn add_member(&self, member: &NewMember) -> Result<Written<MembersChanged>, Error> {
        self.write(&add_ask(member)).await
    }

    /// Adds a node as a permanent replica, which never gets a vote. The node must answer within the timeout.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn add_replica(&self, member: &NewMember) -> Result<Written<MembersChanged>, Error> {
        self.write(&add_replica_ask(member)).await
    }

    /// Changes the addresses of a member.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn move_member(&self, member: &NewMember) -> Result<Written<MembersChanged>, Error> {
        self.write(&move_member_ask(member)).await
    }

    /// Waits until a member has caught up, and then gives it a vote. Both must happen within the timeout.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn promote_member(
        &self,
        id: u64,
        terms: Terms,
    ) -> Result<Written<MembersChanged>, Error> {
        self.write(&promote_ask(id, terms)).await
    }

    /// Removes a member's vote.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn demote_member(
        &self,
        id: u64,
        force: bool,
    ) -> Result<Written<MembersChanged>, Error> {
        self.write(&demote_ask(id, force)).await
    }

    /// Removes a member permanently.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn remove_member(
        &self,
        id: u64,
        force: bool,
    ) -> Result<Written<MembersChanged>, Error> {
        self.write(&remove_ask(id, force)).await
    }

    /// Waits until the learner `by` has caught up, and then replaces the voter `old` with it. Both must happen within the
    /// timeout. The node `old` is removed permanently.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn replace_member(
        &self,
        old: u64,
        by: u64,
        terms: Terms,
    ) -> Result<Written<MembersChanged>, Error> {
        self.write(&replace_ask(old, by, terms)).await
    }
}
