//! The endpoints that form a cluster, show it, change its members, and transfer its leadership.

use std::collections::BTreeMap;
use std::time::Instant;

use axum::http::StatusCode;
use quorate_client::api::cluster::{Formed, Leader};
use quorate_client::api::status::{
    BackupBody, Effect, Formation, IncomingSnapshot, MembersChanged, Moved, NodeRole, View,
};
use quorate_client::api::{cluster, schema};
use quorate_client::{authority, refuse_password};
use quorate_machine::calendar::rfc3339;
use quorate_machine::units::millis;
use quorate_net::tls::NodeTls;
use quorate_raft::{
    BackupStatus, Changed, Initialized, Member, MemberChange, MemberStatus, Progress, Role,
    Transferred,
};
use serde::Serialize;
use serde_json::json;
use utoipa::ToSchema;
use utoipa::openapi::Object;

use crate::access::{CHANGE_CLUSTER, Need};
use crate::admin::health;
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Place, Problem, Repeat, Response, Result, Rules};
use crate::input::fields::{Fields, describe};
use crate::input::json::read_object;
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    let about = |id, summary, description| Operation::new(id, "cluster", summary, description);
    let member = |id: u32| {
        json!({
            "id": id, "peer_addr": format!("127.0.0.1:710{id}"), "client_url": format!("http://127.0.0.1:700{id}"),
        })
    };
    let example = json!({ "members": [member(1), member(2), member(3)] });
    Routes::default()
        .route(
            "GET /v1/cluster",
            Rules::read(Need::AnyToken),
            show,
            about(
                "getCluster",
                "Get this node's view of the cluster",
                "Also works if the node belongs to no cluster. Fields that only the leader knows are null on other nodes.",
            )
            .answers::<View>(200, "This node's view of the cluster.")
            .sends(&["Quorate-Index"]),
        )
        .route(
            "POST /v1/cluster/init",
            Rules::change(Need::Init, Repeat::ByState),
            init,
            about(
                "initCluster",
                "Form a cluster",
                "Nodes can form a cluster only once. A repeated request with the same members changes nothing. The default timeout \
                 is the longest one that the node allows.",
            )
            .waits()
            .takes(describe(read_members), example)
            .answers::<Formation>(201, "The cluster was formed.")
            .answers::<Formation>(200, "The cluster was formed earlier, with the same members.")
            .sends(&["Quorate-Index"]),
        )
        .route(
            "POST /v1/cluster/leader/transfer",
            Rules::change(CHANGE_CLUSTER, Repeat::Never),
            transfer_leader,
            about(
                "transferLeader",
                "Transfer the leadership to another voter",
                "The new leader is the named voter, or else the best one by health, priority and log. The answer is sent when another \
                 node leads. The transfer is refused if the target lags or did not answer recently, because the cluster accepts no \
                 writes during a transfer. If the named node is already the leader, nothing changes. Any node accepts this request \
                 and forwards it to the leader.",
            )
            .waits()
            .takes(describe(heir), json!({ "to": 2 }))
            .answers::<Moved>(200, "The current leader."),
        )
        .route(
            "POST /v1/cluster/upgrade",
            Rules::change(CHANGE_CLUSTER, Repeat::ByState),
            upgrade,
            about(
                "finishUpgrade",
                "Accept the requests of the new version now",
                "After an upgrade, the cluster accepts requests that the old version did not know one day after the last node was \
                 upgraded. This request ends the wait. No node can return to its old version afterwards. The request is refused if \
                 a node still runs an old version.",
            )
            .waits()
            .takes(describe(|_| ()), json!({}))
            .answers::<Upgraded>(200, "The upgrade is finished."),
        )
        .merge(member_routes())
}

/// The result of an upgrade.
#[derive(Debug, Serialize, ToSchema)]
struct Upgraded {
    /// The level of the cluster. It rises with each version that adds requests.
    level: u8,
}

async fn upgrade(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.body_deadline()?;
    read_object(&call.body, |_| ())?;
    let level = app.raft.finish_upgrade(deadline).await?;
    Ok(Response::json(&Upgraded { level }))
}

fn peer_addr() -> Object {
    schema::pattern("^[^:/ ]+:[0-9]{1,5}$")
}

fn client_url() -> Object {
    schema::pattern("^https?://[A-Za-z0-9.-]+:[0-9]{1,5}$")
}

/// Returns the percentage of a snapshot that has already been transferred. An empty snapshot is treated as one byte long, to
/// avoid a division by zero.
pub fn percent(progress: &Progress) -> u64 {
    let percent = u128::from(progress.done) * 100 / u128::from(progress.total.max(1));
    u64::try_from(percent).unwrap_or(u64::MAX).min(100)
}

/// Converts the status of a member to the type that the API returns. `last` is the index of the last entry in this node's log.
fn view(member: MemberStatus, last: Option<u64>) -> cluster::Member {
    let lag = member
        .matched
        .zip(last)
        .map(|(matched, last)| last.saturating_sub(matched));
    cluster::Member {
        id: member.id,
        role: member.role().to_owned(),
        peer_addr: member.member.peer_addr,
        client_url: member.member.client_url,
        matched_index: member.matched,
        lag_entries: lag,
        last_ack_ms: member.last_ack.map(millis),
        snapshot_percent: member.snapshot.as_ref().map(percent),
    }
}

/// Converts the status of this node to the type that the API returns.
fn cluster_body(app: &Shared, index: u64) -> View {
    let (status, health) = app.raft.status_and_health();
    let voters = status.members.iter().filter(|member| member.voter).count();
    let last = status.last_log_index;
    View {
        cluster_id: status.cluster_id,
        epoch: Some(status.epoch).filter(|epoch| *epoch > 0),
        node: status.node,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: app.commit.map(str::to_owned),
        role: match status.role {
            Role::Leader => NodeRole::Leader,
            Role::Follower => NodeRole::Follower,
            Role::Candidate => NodeRole::Candidate,
            Role::Learner => NodeRole::Learner,
            Role::Stopped => NodeRole::Stopped,
        },
        term: status.term,
        leader: status.leader.map(|(id, member)| Leader {
            id,
            client_url: member.client_url,
        }),
        quorum: if voters == 0 {
            0
        } else {
            voters as u64 / 2 + 1
        },
        changing: status.changing,
        next_node_id: Some(status.next_id).filter(|id| *id > 0),
        members: status
            .members
            .into_iter()
            .map(|member| view(member, last))
            .collect(),
        last_log_index: last,
        commit_index: status.committed_index,
        applied_index: status.applied_index,
        quorum_ack_ms: status.quorum_ack_age.map(millis),
        last_contact_ms: status.last_contact.map(millis),
        silence_max_ms: millis(app.silence_max),
        recovered: status.recovered,
        receiving_snapshot: status.receiving.map(|progress| IncomingSnapshot {
            from: progress.peer,
            done_bytes: progress.done,
            total_bytes: progress.total,
        }),
        writes_refused: status.writes_refused,
        joining: None,
        backup: None,
        removed: status.removed,
        fault: status.fault,
        warnings: status
            .upgrade
            .into_iter()
            .chain(health::warnings(&health))
            .collect(),
        problems: health::problems(&health),
        tolerance: (status.role == Role::Leader).then(|| health::tolerance(&health)),
        states: health::states(&health),
        placements: health::placements(&health),
        index,
    }
}

fn backup_body(status: BackupStatus) -> BackupBody {
    BackupBody {
        restorable_at: status.restorable_time_ns().map(rfc3339),
        restorable_index: status.restorable_index,
        age_ms: status.age().map(millis),
        full_at: status.full_ns.map(rfc3339),
        full_index: status.full_index,
        key_id: status.key.map(|key| key.to_string()),
        warning: status.warning(),
        earlier_clusters: status.earlier_clusters,
        target: status.target,
    }
}

/// Answers with this node's own data, so that the endpoint also works before the cluster is formed, and while the cluster has no
/// leader. Operators need this endpoint most at these times.
async fn show(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    let index = app.state.index();
    let mut cluster = View {
        joining: app.joining(),
        backup: app.raft.backup_status().map(backup_body),
        ..cluster_body(app, index)
    };
    let expiring = app.tls.iter().filter_map(NodeTls::warning);
    let of_backups = cluster
        .backup
        .as_ref()
        .and_then(|backup| backup.warning.clone());
    cluster.warnings.extend(expiring.chain(of_backups));
    Ok(Response::json(&cluster).index(index))
}

async fn init(app: &Shared, call: &ClientRequest) -> Result {
    call.expect_json()?;
    let mut params = call.params(&["timeout"]);
    // The node contacts the members one after the other, which can take longer than a write. The default timeout is therefore the
    // maximum timeout.
    let timeout = call.timeout(&mut params);
    let deadline = call.received + timeout.unwrap_or(call.timeout_max);
    params.problems.finish()?;
    let members = members(&call.body)?;
    let raft = app.raft.clone();
    // The formation runs in a separate task, so that a client that disconnects cannot interrupt it halfway.
    let forming = tokio::spawn(async move { raft.initialize(members).await });
    let left = deadline.saturating_duration_since(Instant::now());
    let formed = tokio::time::timeout(left, forming)
        .await
        .map_err(|_| ApiError::new(Code::CommitTimeout, "the cluster is still being formed"))?
        .expect("forming a cluster does not panic")?;
    let index = app.state.index();
    let (status, result) = match formed {
        Initialized::Formed => (StatusCode::CREATED, Formed::Now),
        Initialized::Already => (StatusCode::OK, Formed::Before),
    };
    let body = Formation {
        result,
        requires_tokens: app.access.requires_tokens(),
        view: cluster_body(app, index),
    };
    Ok(Response::json(&body).status(status).index(index))
}

/// Reads the members of a new cluster.
pub fn members(body: &[u8]) -> Result<BTreeMap<u64, Member>> {
    let listed = read_object(body, read_members)?;
    let count = listed.len();
    let members: BTreeMap<_, _> = listed.into_iter().collect();
    if members.len() < count {
        return Err(Problem::new(Code::InvalidMembers, "two members have the same id").into());
    }
    Ok(members)
}

fn read_members(fields: &mut Fields<'_, '_>) -> Vec<(u64, Member)> {
    let fields = fields.about("All nodes of the new cluster.");
    fields.objects("members", true, None, |fields| {
        let id = fields.about("The id of the node.").integer("id", u32::MAX);
        (u64::from(id), read_addresses(fields))
    })
}

/// Reads the peer address and the client URL of a member.
fn read_addresses(fields: &mut Fields<'_, '_>) -> Member {
    let peer_addr = fields
        .about(
            "The address at which the other nodes reach this node, such as `node1.example:7101`.",
        )
        .text("peer_addr", "host:port", peer_addr, is_address);
    let client_url = fields
        .about("The URL at which clients and the other nodes reach the API of the node.")
        .text("client_url", "http://host:port", client_url, |url| {
            // The error for a wrong URL would contain its password.
            refuse_password(url).is_err() || (url.contains("://") && authority(url).is_ok())
        });
    if let Err(why) = refuse_password(&client_url) {
        fields.wrong("client_url", why);
    }
    Member {
        peer_addr: peer_addr.into_owned(),
        client_url: client_url.into_owned(),
        ..Member::default()
    }
}

fn is_address(text: &str) -> bool {
    text.rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
}

const MEMBERS: &str = "/v1/cluster/members/";

fn member_routes() -> Routes {
    // All endpoints that change a member have these parameters and this response.
    let about = |id, summary, description| {
        Operation::new(id, "cluster", summary, description)
            .waits()
            .answers::<MembersChanged>(
                200,
                "The change is in effect at the log index of the answer.",
            )
            .sends(&["Quorate-Index"])
    };
    let one = |id, summary, description| {
        about(id, summary, description).path("id", "The member.", schema::small())
    };
    let rules = Rules::change(CHANGE_CLUSTER, Repeat::ByState);
    let addresses = json!({ "peer_addr": "127.0.0.1:7104", "client_url": "http://127.0.0.1:7004" });
    let mut joins = addresses.clone();
    joins["id"] = json!(4);
    Routes::default()
        .route(
            "POST /v1/cluster/members/{id}/promote",
            rules,
            promote,
            one(
                "promoteMember",
                "Give a member a vote",
                "The member must be healthy and must lack at most `max_lag_entries` entries of the log (default 1024). Enough voters \
                 must be healthy after the change. If `force` is true, these conditions are not checked.",
            )
            .takes(describe(|fields| read_promotion(0, fields)), json!({})),
        )
        .route(
            "POST /v1/cluster/members/{id}/demote",
            rules,
            demote,
            one(
                "demoteMember",
                "Remove the vote of a member",
                "The member stays in the cluster and keeps receiving the log. If it is the leader, another voter becomes the \
                 leader first. The request is refused if too few of the remaining voters are healthy and answer a large message in time, \
                 unless `force` is true.",
            )
            .takes(describe(|fields| read_demotion(0, fields)), json!({})),
        )
        .route(
            "POST /v1/cluster/members/{id}/replace",
            rules,
            replace,
            one(
                "replaceMember",
                "Replace a voter by a member without a vote",
                "Both members change in one step, so the number of voters never drops. The old voter is removed permanently. The \
                 conditions are the same as for giving a member a vote.",
            )
            .takes(describe(|fields| read_replacement(0, fields)), json!({ "by": 4 })),
        )
        .route(
            "POST /v1/cluster/members",
            rules,
            add_member,
            about(
                "addMember",
                "Add a node",
                "The node must answer at its address and must not belong to another cluster. It joins without a vote and starts to \
                 catch up. Its id must be higher than every id that was ever used. A repeated request with the same addresses \
                 changes nothing. With `replica`, the node is a permanent replica: it serves reads, never gets a vote, and never \
                 delays a write.",
            )
            .takes(describe(read_addition), joins)
            .answers::<MembersChanged>(201, "The node was added."),
        )
        .route(
            "PUT /v1/cluster/members/{id}",
            rules,
            relocate,
            one(
                "moveMember",
                "Change the addresses of a member",
                "The member must answer at the new address, with the same data directory as before.",
            )
            .takes(describe(read_addresses), addresses),
        )
        .route(
            "DELETE /v1/cluster/members/{id}",
            rules,
            remove,
            one(
                "removeMember",
                "Remove a member permanently",
                "The node stops, and its id can never be used again. If the member is the leader, another voter becomes the leader \
                 first. The request is refused if too few of the remaining voters are healthy and answer a large message in time, \
                 unless `force` is true.",
            )
            .query(
                "force",
                "Remove the member even if too few of the remaining voters are healthy.",
                schema::flag(),
            ),
        )
}

/// Reads the id and the addresses of a new member.
pub fn read_addition(fields: &mut Fields<'_, '_>) -> MemberChange {
    let id = fields
        .about("The id of the new node.")
        .integer("id", u32::MAX);
    let addresses = read_addresses(fields);
    let replica = fields
        .about("The node never gets a vote, so that it cannot delay writes.")
        .flag("replica");
    MemberChange::Add {
        id: id.into(),
        member: Member {
            replica,
            ..addresses
        },
    }
}

fn read_lag_max(fields: &mut Fields<'_, '_>) -> Option<u64> {
    fields
        .about("The number of log entries that the node may lack.")
        .node("max_lag_entries")
}

fn read_force(fields: &mut Fields<'_, '_>) -> bool {
    fields
        .about("Makes the change even if too few voters would answer afterwards.")
        .flag("force")
}

fn read_promotion(id: u64, fields: &mut Fields<'_, '_>) -> MemberChange {
    MemberChange::Promote {
        id,
        lag_max: read_lag_max(fields),
        force: read_force(fields),
    }
}

fn read_demotion(id: u64, fields: &mut Fields<'_, '_>) -> MemberChange {
    let force = read_force(fields);
    MemberChange::Demote { id, force }
}

/// Reads the new node that replaces the voter `old`, and the conditions for it.
pub fn read_replacement(old: u64, fields: &mut Fields<'_, '_>) -> MemberChange {
    let new = fields
        .about("The id of the member that gets the vote.")
        .integer("by", u32::MAX);
    MemberChange::Replace {
        old,
        new: new.into(),
        lag_max: read_lag_max(fields),
        force: read_force(fields),
    }
}

/// Returns the node id in the path of the request.
fn node_id(call: &ClientRequest) -> Result<u64> {
    let text = call.path_id(MEMBERS)?;
    let id = text.parse::<u32>().map_err(|_| {
        let max = u32::MAX;
        let detail = format!("{text:?} is not a node id, which is a number from 0 to {max}");
        ApiError::invalid(Place::parameter("id"), detail)
    })?;
    Ok(id.into())
}

async fn add_member(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.body_deadline()?;
    let addition = read_object(&call.body, read_addition)?;
    change_members(app, addition, deadline).await
}

async fn relocate(app: &Shared, call: &ClientRequest) -> Result {
    let read = |id, fields: &mut Fields<'_, '_>| MemberChange::Move {
        id,
        member: read_addresses(fields),
    };
    change_one(app, call, read).await
}

async fn promote(app: &Shared, call: &ClientRequest) -> Result {
    change_one(app, call, read_promotion).await
}

async fn demote(app: &Shared, call: &ClientRequest) -> Result {
    change_one(app, call, read_demotion).await
}

async fn replace(app: &Shared, call: &ClientRequest) -> Result {
    change_one(app, call, read_replacement).await
}

/// Makes the change that `read` returns for the member in the path and the body of the request.
async fn change_one(
    app: &Shared,
    call: &ClientRequest,
    read: fn(u64, &mut Fields<'_, '_>) -> MemberChange,
) -> Result {
    let (id, deadline) = (node_id(call)?, call.body_deadline()?);
    let change = read_object(&call.body, |fields| read(id, fields))?;
    change_members(app, change, deadline).await
}

async fn remove(app: &Shared, call: &ClientRequest) -> Result {
    let id = node_id(call)?;
    let mut params = call.params(&["timeout", "force"]);
    let deadline = call.deadline(&mut params);
    let (code, texts) = (Code::InvalidValue, &["true", "false"]);
    let force = params.choice("force", code, texts, [true, false]);
    params.problems.finish()?;
    let force = force.unwrap_or(false);
    change_members(app, MemberChange::Remove { id, force }, deadline).await
}

async fn change_members(app: &Shared, change: MemberChange, deadline: Instant) -> Result {
    let is_addition = matches!(change, MemberChange::Add { .. });
    let raft = app.raft.clone();
    // The change runs in a separate task, so that a client that disconnects cannot interrupt it halfway.
    let changing = tokio::spawn(async move { raft.change_members(change, deadline).await });
    let changed = changing.await.expect("changing members does not panic")?;
    let index = app.state.index();
    let (result, at, status) = match changed {
        Changed::Now(at) if is_addition => (Effect::Changed, Some(at), StatusCode::CREATED),
        Changed::Now(at) => (Effect::Changed, Some(at), StatusCode::OK),
        Changed::Before => (Effect::Unchanged, None, StatusCode::OK),
    };
    let body = MembersChanged {
        result,
        membership_index: at,
        view: cluster_body(app, index),
    };
    Ok(Response::json(&body).status(status).index(index))
}

fn heir(fields: &mut Fields<'_, '_>) -> Option<u64> {
    fields
        .about(
            "The id of the new leader. The default is the best voter by health, priority and log.",
        )
        .node("to")
}

async fn transfer_leader(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.body_deadline()?;
    let to = read_object(&call.body, heir)?;
    let raft = app.raft.clone();
    // The transfer runs in a separate task, so that a client that disconnects cannot interrupt it halfway.
    let moving = tokio::spawn(async move { raft.transfer(to, deadline).await });
    let Transferred {
        leader,
        term,
        moved,
    } = moving.await.expect("a transfer does not panic")?;
    Ok(Response::json(&Moved {
        result: if moved {
            Effect::Moved
        } else {
            Effect::Unchanged
        },
        leader,
        term,
        took_ms: millis(call.received.elapsed()),
    }))
}

#[cfg(test)]
mod tests;
