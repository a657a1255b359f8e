//! Brings a cluster back whose hosts have the setting `join` and have all lost their disks.
//!
//! Only the first host forms a cluster. If its target has backups, it waits before it opens its data
//! directory. `quorate restore` can thus fill the directory while the node runs, as it must in a
//! container. The other hosts then join as usual.

use std::convert::Infallible;
use std::path::{Path, absolute};
use std::time::Duration;

use anyhow::bail;
use quorate_backup::BackupOptions;
use quorate_client::cluster::NewMember;
use quorate_raft::run_blocking;
use quorate_storage::identity::DataDir;
use tokio::sync::watch;
use tokio::time::sleep;

use super::hosts::Hosts;
use crate::config::Config;
use crate::config::join::HostList;

/// Pause between two looks at the data directory or at the other hosts.
const PAUSE: Duration = Duration::from_millis(300);
/// Pause between two requests to a target that fails.
const TARGET_PAUSE: Duration = Duration::from_secs(2);
/// Maximum time for the answer of a host before a restore. A slow survivor must not count as lost.
const SURVIVOR_ANSWER_MAX: Duration = Duration::from_secs(20);

const FOR_TARGET: &str = "it waits for its backup target, which may have the data of these hosts";
const FOR_RESTORE: &str = "it waits for `quorate restore` on this host, because its backup target has backups. An empty \
                           cluster needs a backup_target without any";

/// Waits while this node would form an empty cluster although the target may have backups. `stage`
/// shows the reason.
pub(super) async fn await_restore(
    hosts: &Hosts,
    dir: &Path,
    backup: &BackupOptions,
    stage: &watch::Sender<&'static str>,
) {
    if backup.target.is_none() || !hosts.is_first() || !DataDir::is_unused(dir) {
        return;
    }
    let before = stage.send_replace(FOR_TARGET);
    tokio::select! {
        () = until_restored(dir) => {}
        () = until_cluster_found(hosts) => {}
        () = until_found_empty(backup, stage) => {}
    }
    stage.send_replace(before);
}

async fn until_restored(dir: &Path) {
    while DataDir::is_unused(dir) || DataDir::is_locked(dir) {
        sleep(PAUSE).await;
    }
}

async fn until_cluster_found(hosts: &Hosts) {
    while hosts.find_member().await.is_none() {
        sleep(PAUSE).await;
    }
}

/// Never returns once the target has shown backups.
async fn until_found_empty(backup: &BackupOptions, stage: &watch::Sender<&'static str>) {
    let mut has_warned = false;
    let clusters = loop {
        let backup = backup.clone();
        match run_blocking(move || backup.clusters()).await {
            Ok(Ok(clusters)) => break clusters,
            Ok(Err(error)) if !has_warned => {
                tracing::warn!("this node forms no cluster: {FOR_TARGET}: {error}");
                has_warned = true;
            }
            _ => {}
        }
        sleep(TARGET_PAUSE).await;
    };
    if !clusters.is_empty() {
        tracing::warn!(
            clusters = clusters.join(","),
            "this node forms no cluster: {FOR_RESTORE}"
        );
        stage.send_replace(FOR_RESTORE);
        std::future::pending::<Infallible>().await;
    }
}

/// Checks a restore of node `id` into `data_dir`, if that is the directory of the node with the settings `config`.
///
/// # Errors
/// If the other hosts could not join this node after its restore.
pub(crate) fn check_others_can_join(
    config: &Config,
    data_dir: &Path,
    id: u64,
) -> anyhow::Result<()> {
    match config.host_list()? {
        Some(list) if absolute(data_dir)? == absolute(&config.data_dir)? => {
            check_is_first(&list, id)
        }
        _ => Ok(()),
    }
}

fn check_is_first(list: &HostList, id: u64) -> anyhow::Result<()> {
    let first = &list.hosts()[0];
    if first.id != id {
        bail!(
            "run this command on {first}, because a new member needs a higher id than all others"
        );
    }
    Ok(())
}

/// Returns the id and the addresses of the node with the settings `config`.
///
/// # Errors
/// If the other hosts could not join this node after its restore.
pub(crate) async fn member_to_restore(config: Config) -> anyhow::Result<NewMember> {
    let config = config.complete(None)?;
    let me = config.member(config.listen, config.peer_listen)?;
    if let Some(list) = config.host_list()? {
        check_is_first(&list, config.node_id)?;
        let mut hosts = Hosts::new(list, config.node_id, &me, config.load_tls()?.as_ref());
        hosts.answer_max = SURVIVOR_ANSWER_MAX;
        if let Some(host) = hosts.find_member().await {
            bail!(
                "{host} still belongs to a cluster, and may have later writes than the backups. Keep them with `quorate \
                 recover`, or stop that node and set its data directory aside"
            );
        }
    }
    Ok(NewMember {
        id: config.node_id,
        peer_addr: me.peer_addr,
        client_url: me.client_url,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_host_is_restored_into_the_directory_of_the_settings() {
        let address = ([127, 0, 0, 1], 1).into();
        let mut config = Config::new(0, "data".into(), address, address);
        config.join = Some("1=127.0.0.1:1,2=127.0.0.1:2".to_owned());
        let check = |dir: &str, id| check_others_can_join(&config, Path::new(dir), id);
        let refused = check("./data/", 2).unwrap_err().to_string();
        assert!(refused.contains("run this command on"), "{refused}");
        check("data", 1).unwrap();
        check("rehearsal", 2).unwrap();
    }
}
