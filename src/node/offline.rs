//! Works on the data directory of a stopped node, for `quorate recover`, `quorate node move` and `quorate restore`.

use std::path::Path;

use quorate_client::cluster::NewMember;
use quorate_raft::Member;
pub use quorate_raft::Remains;
use quorate_storage::identity::{DataDir, Restoring};
use quorate_storage::{Applied, log, state};

/// Opens the data directory at `path`. The function reads the id of the node from the directory.
///
/// # Errors
/// If `path` is not a data directory or is in use, or if a node could not start with this directory. The error message
/// explains how to solve the problem.
pub async fn remains(path: &Path) -> anyhow::Result<Remains> {
    let node = DataDir::inspect(path)?.identity().node_id;
    let dir = DataDir::open(path, node)?;
    Remains::open(
        dir,
        log::LogOptions::default(),
        state::StateOptions::default(),
    )
    .await
}

/// Changes the addresses of cluster members in the data directory of a stopped node. `places` contains the new addresses. Returns
/// the id of the stopped node.
///
/// # Errors
/// If [`remains`] fails, or if one of the ids does not belong to a member.
pub async fn relocate(path: &Path, places: &[NewMember]) -> anyhow::Result<u64> {
    let remains = remains(path).await?;
    let members = places.iter().map(|new| (new.id, member(new))).collect();
    let node = remains.node;
    let relocated = remains.relocate(&members).await;
    remains.close().await?;
    relocated.map(|()| node)
}

/// Does the same as [`quorate_raft::finish_restore`] for the node `me`. The new epoch is also above `backup_epoch`.
pub(crate) async fn finish_restore(
    restoring: Restoring,
    from: &str,
    applied: &Applied,
    backup_epoch: u64,
    me: &NewMember,
    access_list: Option<&[u8]>,
) -> anyhow::Result<(String, u64)> {
    let record = Member {
        epoch: backup_epoch,
        ..member(me)
    };
    quorate_raft::finish_restore(restoring, from, applied, me.id, record, access_list).await
}

fn member(new: &NewMember) -> Member {
    Member {
        peer_addr: new.peer_addr.clone(),
        client_url: new.client_url.clone(),
        ..Member::default()
    }
}
