//! The commands that control the continuous backups of a running cluster.

use std::time::{Duration, Instant};

use quorate_client::api::status::{BackupBody, BackupChangeBody, View};
use quorate_client::cluster::view_ask;
use quorate_client::request::{Ask, Repeat};
use quorate_client::{Client, authority};
use serde_json::json;

use crate::cli::Global;
use crate::cli::format::{decode, optional, tell};
use crate::cli::output::{Exit, Failure, Result, note};

/// Default time for which `quorate backup now` waits.
const PATIENCE: Duration = Duration::from_hours(24);
const POLL: Duration = Duration::from_millis(250);

async fn change(global: &Global, action: &str) -> Result<BackupChangeBody> {
    let ask = Ask::post(
        format!("/v1/cluster/backups/{action}"),
        &json!({}),
        Repeat::ById,
    );
    decode(&global.ask(&ask).await?)
}

pub async fn forget(global: &Global) -> Result {
    let changed = change(global, "forget").await?;
    tell(
        global.output,
        "the backups now follow the settings of the leader\n",
        &json!(changed),
    );
    Ok(())
}

pub async fn full_now(global: &Global) -> Result {
    let (began, client) = (Instant::now(), global.client()?);
    let index = change(global, "full").await?.index;
    let mut shown = None;
    while began.elapsed() < global.options(PATIENCE).timeout {
        if let Some(backup) = status(global, &client).await {
            if backup.full_index >= Some(index) {
                let text = format!(
                    "{} has a full backup at log index {}\n",
                    backup.target,
                    optional(backup.full_index)
                );
                tell(global.output, &text, &json!(backup));
                return Ok(());
            }
            if let (None, Some(warning)) = (&shown, &backup.warning) {
                note(&format!("waiting: {warning}"));
            }
            shown = backup.warning;
        }
        tokio::time::sleep(POLL).await;
    }
    Err(Failure::new(
        Exit::Incomplete,
        "the full backup is not complete yet, and stays due: see `quorate status`",
    ))
}

/// Returns the backups as the leader sees them, because only it knows why a full backup fails. Behind
/// a proxy, the view of any node must do.
async fn status(global: &Global, client: &Client) -> Option<BackupBody> {
    let view: View = decode(&global.try_ask(client, &view_ask()).await.ok()?).ok()?;
    let of_leader = async {
        let address = authority(&view.leader.as_ref()?.client_url).ok()?;
        decode::<View>(&client.ask_one(&address, &view_ask()).await.ok()?)
            .ok()?
            .backup
    };
    of_leader.await.or(view.backup)
}
