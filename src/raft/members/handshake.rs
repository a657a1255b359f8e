//! Asks a node for its identity, and makes it store the id of a cluster, before it becomes a member.

use quorate_storage::identity::DataDir;

use crate::core::MemberError;
use crate::network::ask;
use crate::network::unary::UnaryCall;
use crate::wire::{AdoptRequest, AdoptResponse, Call, HelloRequest, HelloResponse, PROTOCOL};

pub(super) fn unreachable(id: u64, addr: &str, why: &str) -> MemberError {
    MemberError::PeerUnreachable(format!("node {id} at {addr}: {why}"))
}

/// Asks the node at `addr` for its identity. Fails unless it is node `id`.
pub async fn identify(
    dir: &DataDir,
    call: &UnaryCall,
    id: u64,
    addr: &str,
) -> Result<HelloResponse, MemberError> {
    let request = HelloRequest::of(dir, id);
    let hello: Result<HelloResponse, String> = ask(call, (id, addr), Call::Hello, &request).await;
    let hello = hello.map_err(|why| unreachable(id, addr, &why))?;
    match (hello.node_id, hello.protocol) == (id, PROTOCOL) {
        true => Ok(hello),
        false => {
            let why = format!("node {} answers at this address", hello.node_id);
            Err(unreachable(id, addr, &why))
        }
    }
}

/// Checks that the node which sent `hello` from `addr` may join cluster `cluster_id`. A node that belongs to another cluster may join
/// only if its log is empty and it has never voted.
pub fn check_free(
    hello: &HelloResponse,
    addr: &str,
    cluster_id: Option<&str>,
) -> Result<(), MemberError> {
    match &hello.cluster_id {
        Some(other) if Some(other.as_str()) != cluster_id && !hello.pristine => {
            let id = hello.node_id;
            let why = format!("node {id} at {addr} belongs to cluster {other}");
            Err(MemberError::PeerInOtherCluster(why))
        }
        _ => Ok(()),
    }
}

/// Makes node `id` at `addr` store the id of its new cluster.
pub async fn adopt(
    call: &UnaryCall,
    id: u64,
    addr: &str,
    node_uuid: String,
    cluster_id: String,
) -> Result<(), MemberError> {
    let request = AdoptRequest {
        to: id,
        node_uuid,
        cluster_id,
    };
    let response = ask(call, (id, addr), Call::Adopt, &request).await;
    match response.map_err(|why| unreachable(id, addr, &why))? {
        AdoptResponse::Adopted => Ok(()),
        AdoptResponse::Refused(why) => {
            let why = format!("node {id} at {addr} refused: {why}");
            Err(MemberError::PeerInOtherCluster(why))
        }
    }
}
