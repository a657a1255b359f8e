//! The endpoints that compare the nodes: how far each member is behind the leader, and whether all of them have the same state.

use std::time::Instant;

use quorate_client::api::replication::{MemberLag, ReplicationBody};
use quorate_client::api::schema;
use quorate_client::api::text::Text;
use quorate_machine::units::millis;
use quorate_raft::{Agreement, Consistency, Health, MemberStatus, NodeDigest, Role, Status};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa::openapi::Object;

use crate::access::READ_CLUSTER;
use crate::admin::cluster::percent;
use crate::admin::health::{problems, state, tolerance};
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Response, Result, Rules, blocking};
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    let about = |id, summary, description| {
        let operation = Operation::new(id, "cluster", summary, description);
        operation.sends(&["Quorate-Index"])
    };
    Routes::default()
        .route(
            "GET /v1/cluster/consistency",
            Rules::read(READ_CLUSTER),
            show_consistency,
            about(
                "getConsistency",
                "Get the last comparison of the nodes' states",
                "The nodes compare the digests of their states every few seconds, at log indexes that several of them have \
                 reached. A node whose state differs from that of a majority of the voters stops and restores its state. If the \
                 states differ and no majority has the same one, the cluster accepts no writes.",
            )
            .answers::<ConsistencyView>(200, "The result of this node's last comparison."),
        )
        .route(
            "GET /v1/cluster/replication",
            Rules::read(READ_CLUSTER),
            show_replication,
            about(
                "getReplication",
                "Show how far each member is behind the leader",
                "Any node answers, because only the leader knows the other members, and other nodes forward the request to it.",
            )
            .waits()
            .answers::<ReplicationBody>(200, "The replication to each member."),
        )
}

async fn show_replication(app: &Shared, call: &ClientRequest) -> Result {
    let mut params = call.params(&["timeout"]);
    call.timeout(&mut params);
    params.problems.finish()?;
    let (status, health) = app.raft.status_and_health();
    if status.role != Role::Leader {
        return Err(ApiError::not_leader(status.leader));
    }
    let (raft, index) = (app.raft.clone(), app.state.index());
    // `log_bytes_after` reads the sizes of log files, so it may wait for the disk.
    blocking(move || {
        let members = status.members.iter().map(|member| {
            let bytes = raft.log_bytes_after(member.matched);
            member_lag((&status, &health), member, bytes)
        });
        let replication = ReplicationBody {
            leader: status.node,
            last_log_index: status.last_log_index.unwrap_or(0),
            commit_index: status.committed_index.unwrap_or(0),
            members: members.collect(),
            tolerance: tolerance(&health),
            problems: problems(&health),
            index,
        };
        Ok(Response::json(&replication).index(index))
    })
    .await
}

/// Describes the replication to `member`. `bytes` is the total size of the log entries that this member lacks.
fn member_lag(
    (status, health): (&Status, &Health),
    member: &MemberStatus,
    bytes: u64,
) -> MemberLag {
    let last = status.last_log_index.unwrap_or(0);
    let lag = last.saturating_sub(member.matched.unwrap_or(0));
    let is_leader = member.id == status.node;
    MemberLag {
        id: member.id,
        // Status and health come from the same membership.
        state: state(health.states[&member.id]),
        matched_index: member.matched,
        applied_index: if is_leader {
            status.applied_index
        } else {
            member.applied
        },
        lag_entries: lag,
        lag_bytes: if lag == 0 { 0 } else { bytes },
        staleness_ms: if is_leader {
            Some(0)
        } else {
            member.staleness.map(millis)
        },
        round_trip_us: member
            .round_trip
            .map(|time| u64::try_from(time.as_micros()).unwrap_or(u64::MAX)),
        last_ack_ms: member.last_ack.map(millis),
        snapshot_percent: member.snapshot.as_ref().map(percent),
    }
}

fn agreements() -> Object {
    schema::one_of(&["agrees", "differs", "disputed", "unknown"])
}

fn maybe_digest() -> Object {
    let mut digest = schema::maybe_digits();
    digest.pattern = Some("^[0-9a-f]{64}$".to_owned());
    digest
}

/// The result of comparing the nodes' states.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = View)]
struct ConsistencyView {
    /// Whether all members have the same state. Null before the first comparison, and if a member could not be compared.
    agree: Option<bool>,
    /// Milliseconds since the last comparison; null before the first one.
    age_ms: Option<u64>,
    nodes: Vec<NodeView>,
    /// The reason why the cluster accepts no writes, if the states differ and no majority has the same one.
    disputed: Option<String>,
    /// The applied index of this node.
    #[schema(schema_with = schema::digits)]
    index: Text<u64>,
}

/// The state of a member, as a digest.
#[derive(Debug, Serialize, ToSchema)]
struct NodeView {
    id: u64,
    /// `differs`: a majority of the voters has another state. `disputed`: another node has another state, and no state has a
    /// majority. `unknown`: the node was not reached, or was at no log index at which another node was.
    #[schema(schema_with = agreements)]
    agreement: &'static str,
    /// The log index of the digest; null if the node was not reached or has applied nothing.
    #[schema(schema_with = schema::maybe_digits)]
    digest_index: Option<Text<u64>>,
    /// The digest of all log entries that the node applied up to `digest_index`.
    #[schema(schema_with = maybe_digest)]
    digest: Option<String>,
}

impl ConsistencyView {
    fn new(seen: Consistency, now: Instant, index: u64) -> ConsistencyView {
        let differ =
            |node: &NodeDigest| matches!(node.agreement, Agreement::Differs | Agreement::Disputed);
        let is_unknown = |node: &NodeDigest| node.agreement == Agreement::Unknown;
        let agree = if seen.nodes.values().any(differ) {
            Some(false)
        } else if seen.nodes.is_empty() || seen.nodes.values().any(is_unknown) {
            None
        } else {
            Some(true)
        };
        let age = seen.at.map(|at| now.saturating_duration_since(at));
        let nodes = seen.nodes.into_iter().map(|(id, node)| NodeView {
            id,
            agreement: node.agreement.name(),
            digest_index: node.mark.map(|(index, _)| Text(index)),
            digest: node.mark.map(|(_, digest)| hex::encode(digest)),
        });
        ConsistencyView {
            agree,
            age_ms: age.map(millis),
            nodes: nodes.collect(),
            disputed: seen.disputed.map(|dispute| dispute.why),
            index: Text(index),
        }
    }
}

/// Answers with this node's own data, so that the endpoint also works without a leader.
async fn show_consistency(app: &Shared, call: &ClientRequest) -> Result {
    call.no_params()?;
    let index = app.state.index();
    let view = ConsistencyView::new(app.raft.consistency(), Instant::now(), index);
    Ok(Response::json(&view).index(index))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn they_agree_only_if_every_member_was_compared() {
        let seen = |agreements: &[Agreement]| {
            let nodes = agreements.iter().zip(1..).map(|(agreement, id)| {
                let mark = Some((7, [0xab; 32]));
                let agreement = *agreement;
                (id, NodeDigest { mark, agreement })
            });
            Consistency {
                nodes: nodes.collect(),
                ..Consistency::default()
            }
        };
        let agree = |agreements: &[Agreement]| {
            ConsistencyView::new(seen(agreements), Instant::now(), 9).agree
        };
        use Agreement::{Agrees, Differs, Disputed, Unknown};
        assert_eq!(agree(&[]), None);
        assert_eq!(agree(&[Agrees, Agrees, Unknown]), None);
        assert_eq!(agree(&[Agrees, Agrees, Agrees]), Some(true));
        assert_eq!(agree(&[Agrees, Differs, Unknown]), Some(false));
        assert_eq!(agree(&[Disputed, Disputed, Agrees]), Some(false));
        let view = ConsistencyView::new(seen(&[Agrees]), Instant::now(), 9);
        assert_eq!(view.nodes[0].digest.as_deref(), Some(&*"ab".repeat(32)));
    }
}
