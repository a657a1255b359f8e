//! Requests that form a cluster, read its state as one node sees it, transfer leadership, and change the members. Each change of the
//! members can be repeated safely.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Client;
use super::answer::{Error, Read, Written};
use super::request::{Ask, Repeat};
pub use crate::api::cluster::{Formed, Leader, Member};
use crate::api::status::{ClusterBody, FormationBody, MembersChangedBody, MovedBody};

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

/// The result of a transfer of leadership.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "MovedBody")]
pub struct Moved {
    /// `moved` if the leadership was transferred, or `unchanged` if the node was already the leader.
    pub result: String,
    /// Id of the leader.
    pub leader: u64,
    /// Term of the leader.
    pub term: u64,
}

impl From<MovedBody> for Moved {
    fn from(body: MovedBody) -> Moved {
        Moved {
            result: body.result.to_string(),
            leader: body.leader,
            term: body.term,
        }
    }
}

/// A cluster as one node sees it.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "ClusterBody")]
pub struct View {
    /// Id of the cluster. Absent before the cluster is formed.
    pub cluster_id: Option<String>,
    /// Epoch of the cluster. It is 1 for a newly formed cluster, and each recovery or restore increases it by 1.
    pub epoch: Option<u64>,
    /// Id of the node that reported this state.
    pub node: u64,
    /// Role of the node: `leader`, `follower`, `candidate`, `learner` or `stopped`.
    pub role: String,
    /// Current term of the node.
    pub term: u64,
    /// The leader, if the node knows it.
    pub leader: Option<Leader>,
    /// All members of the cluster.
    pub members: Vec<Member>,
    /// Number of voters in a majority.
    pub quorum: u64,
    /// Set while a change of the voters is in progress.
    pub changing: bool,
    /// The smallest id that a new node may have. Absent before the cluster is formed.
    pub next_node_id: Option<u64>,
    /// Index of the last entry in the node's log.
    pub last_log_index: Option<u64>,
    /// Index of the last entry that the node knows to be committed.
    pub commit_index: Option<u64>,
    /// Index of the last entry that the node has applied.
    pub applied_index: Option<u64>,
    /// Milliseconds since a majority last confirmed that this node leads. Absent if it does not lead.
    pub quorum_ack_ms: Option<u64>,
    /// Milliseconds since the node last heard from a leader. It is 0 on the leader.
    pub last_contact_ms: Option<u64>,
    /// Set once the node has applied every entry that was committed before it started.
    pub recovered: bool,
    /// The reason why the leader refuses writes, if it does.
    pub writes_refused: Option<String>,
    /// The fault that stopped consensus on the node, if there was one.
    pub fault: Option<String>,
}

impl From<ClusterBody> for View {
    fn from(body: ClusterBody) -> View {
        View {
            cluster_id: body.cluster_id,
            epoch: body.epoch,
            node: body.node,
            role: body.role.to_string(),
            term: body.term,
            leader: body.leader,
            members: body.members,
            quorum: body.quorum,
            changing: body.changing,
            next_node_id: body.next_node_id,
            last_log_index: body.last_log_index,
            commit_index: body.commit_index,
            applied_index: body.applied_index,
            quorum_ack_ms: body.quorum_ack_ms,
            last_contact_ms: body.last_contact_ms,
            recovered: body.recovered,
            writes_refused: body.writes_refused,
            fault: body.fault,
        }
    }
}

/// The result of forming a cluster.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "FormationBody")]
pub struct Formation {
    /// Tells whether this request formed the cluster.
    pub result: Formed,
    /// The cluster as the node that answered sees it.
    pub view: View,
}

impl From<FormationBody> for Formation {
    fn from(body: FormationBody) -> Formation {
        Formation {
            result: body.result,
            view: body.cluster.into(),
        }
    }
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

/// The result of a membership change.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "MembersChangedBody")]
pub struct MembersChanged {
    /// `changed`, or `unchanged` if the membership was already as requested.
    pub result: String,
    /// Index of the log entry with the change. Absent if nothing had to be changed.
    pub membership_index: Option<u64>,
    /// The cluster as its leader sees it.
    pub view: View,
}

impl From<MembersChangedBody> for MembersChanged {
    fn from(body: MembersChangedBody) -> MembersChanged {
        MembersChanged {
            result: body.result.to_string(),
            membership_index: body.membership_index,
            view: body.cluster.into(),
        }
    }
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
