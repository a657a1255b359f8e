//! The endpoints that control continuous backups. Both write to the log, so that their effect outlasts
//! the leader.

use quorate_client::api::status::BackupChangeBody;
use quorate_machine::{BackupCommand, Command, Reply};
use serde_json::json;

use crate::access::CHANGE_CLUSTER;
use crate::app::Shared;
use crate::core::{ApiError, ClientRequest, Code, Repeat, Response, Result, Rules};
use crate::input::fields::describe;
use crate::input::json::read_object;
use crate::openapi::Operation;
use crate::routes::Routes;

pub fn routes() -> Routes {
    let about = |id, summary, description| {
        Operation::new(id, "cluster", summary, description)
            .waits()
            .takes(describe(|_| ()), json!({}))
            .answers::<BackupChangeBody>(200, "The request is recorded.")
    };
    Routes::default()
        .route(
            "POST /v1/cluster/backups/full",
            Rules::change(CHANGE_CLUSTER, Repeat::ByState),
            request_full,
            about(
                "requestFullBackup",
                "Start a full backup now",
                "The leader uploads a full backup to its target, and replaces damaged period files there. The backup is complete once \
                 `backup.full_index` in `GET /v1/cluster` has reached the `index` of the response.",
            ),
        )
        .route(
            "POST /v1/cluster/backups/forget",
            Rules::change(CHANGE_CLUSTER, Repeat::ByState),
            forget,
            about(
                "forgetBackups",
                "Let the cluster forget its backups and their key",
                "Nodes without a backup target no longer report a failure. A leader with a target continues as its settings say, even \
                 with another key or without one. The request deletes no backup.",
            ),
        )
}

async fn request_full(app: &Shared, call: &ClientRequest) -> Result {
    change(app, call, BackupCommand::RequestFull).await
}

async fn forget(app: &Shared, call: &ClientRequest) -> Result {
    change(app, call, BackupCommand::Forget).await
}

async fn change(app: &Shared, call: &ClientRequest, command: BackupCommand) -> Result {
    let deadline = call.body_deadline()?;
    read_object(&call.body, |_| ())?;
    let written = app.raft.write(&Command::Backups(command), deadline).await?;
    if let Reply::Refused(_) = written.reply {
        // The state learns of the backups only after the leader has reached its target.
        let own = app.raft.backup_status();
        if let Some(status) = own.filter(|status| !status.target.is_empty()) {
            return Err(match status.log_failure {
                None => ApiError::new(Code::NotReady, "the backups are about to begin"),
                Some(why) => {
                    let detail = format!("the continuous backups cannot begin: {why}");
                    ApiError::new(Code::NoBackups, detail)
                }
            });
        }
        return Err(ApiError::new(
            Code::NoBackups,
            "this cluster has no continuous backups",
        ));
    }
    Ok(Response::json(&BackupChangeBody {
        index: written.index,
    }))
}
