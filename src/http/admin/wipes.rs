//! The endpoint that tells whether erased values have left the disks.

use quorate_client::api::wipes::{BackupWipe, NodeWipe, WipesBody};
use quorate_raft::{ReadLevel, Role};

use crate::access::READ_CLUSTER;
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Cost, Response, Result, Rules};
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    Routes::default().route(
        "GET /v1/wipes",
        Rules::read(READ_CLUSTER),
        show,
        Operation::new(
            "getWipes",
            "cluster",
            "Show whether erased values have left the nodes and the backups",
            "An erased personal value is in no response any more, but stays in files until a wipe. The leader answers, and counts every \
             erasure that was acknowledged before the request. A member that does not answer is not clean.",
        )
        .sends(&["Quorate-Index"])
        .waits()
        .answers::<WipesBody>(200, "The state of each member and of the backups."),
    )
}

async fn show(app: &Shared, call: &ClientRequest) -> Result {
    let deadline = call.only_deadline()?;
    let status = app.raft.status();
    if status.role != Role::Leader {
        return Err(ApiError::not_leader(status.leader));
    }
    // A new or a deposed leader may lack the newest erasure, and would call everything clean.
    app.raft.read(ReadLevel::Leader, deadline).await?;
    let (reader, index) = (app.state.reader(), app.state.index());
    let last = reader.read(Cost::Short, |view| Ok(view.last_erasure()?));
    let erased_index = last.await?.map_or(0, |last| last.index);
    let is_clean = |index: Option<u64>| index.unwrap_or(0) >= erased_index;
    let members = app.raft.clean_indexes();
    let of_backups = app.raft.backup_status().map(|status| status.clean_index);
    let places = members.values().copied().chain(of_backups);
    let clean_index = places
        .map(Option::unwrap_or_default)
        .fold(erased_index, u64::min);
    let nodes = members.into_iter().map(|(id, clean_index)| NodeWipe {
        id,
        clean: is_clean(clean_index),
        clean_index,
    });
    let body = WipesBody {
        clean: clean_index == erased_index,
        clean_index,
        erased_index,
        nodes: nodes.collect(),
        backups: of_backups.map(|clean_index| BackupWipe {
            clean: is_clean(clean_index),
            clean_index,
        }),
        index,
    };
    Ok(Response::json(&body).index(index))
}
