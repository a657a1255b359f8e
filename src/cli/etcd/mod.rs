//! The commands `quorate etcd import` and `quorate etcd export`.
//!
//! Both sides speak etcd's API, so both directions have the same [`checks`] and the same [`copy`].
//! They differ only in how the revision of the target gets above that of the source.

mod checks;
mod copy;
mod differences;
mod error;
mod leases;
mod progress;
mod sides;
mod writer;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use quorate_client::kv::revision_ask;
use quorate_etcd::client::EtcdClient;
use quorate_machine::units::parse_duration;
use serde_json::json;

use super::format::tell;
use super::global::Global;
use super::output::{Exit, Failure, Result, at};
use checks::{check_limits, check_target};
use copy::{Switch, copy_store};
use sides::Sides;
use writer::Marker;

/// Number of revisions that the source can take during a copy without reaching those of the target.
const REVISION_MARGIN: i64 = 1_000_000_000;

/// Move keys and leases from etcd to Quorate, or back.
#[derive(Debug, Subcommand)]
pub enum Etcd {
    /// Copy a running etcd to a cluster that has no keys and no leases.
    #[command(after_help = "Example:
  quorate etcd import --etcd http://127.0.0.1:2379 --listener http://127.0.0.1:12379 --follow-until switch

Checks the limits, raises the revision above that of etcd, copies keys and leases, and follows their
changes. To switch, stop the clients of etcd and create the file. The command then compares both
sides. If it ends with 0, start the clients on Quorate. It never writes to etcd.

--endpoint must name the same cluster as --listener. --timeout is the time for which one side may be
unavailable, by default 60s.")]
    Import(Migration),
    /// Copy the keys and leases of the cluster to an empty etcd.
    #[command(after_help = "Example:
  quorate etcd export --listener http://127.0.0.1:12379 --etcd http://127.0.0.1:2379 --follow-until switch

Works like `quorate etcd import`. The revision of etcd must already be above that of Quorate. If it is
not, the command writes nothing, and shows how to raise it.")]
    Export(Migration),
}

#[derive(Debug, Args)]
pub struct Migration {
    #[command(flatten)]
    sides: Sides,
    /// Follow the changes of the source until this file exists [default: compare right after the copy].
    #[arg(long, value_name = "FILE")]
    follow_until: Option<PathBuf>,
    /// Minimum time at the end in which no client may write to the source.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = parse_duration)]
    settle: Duration,
    /// Continue an unfinished copy. This discards what others have written to the target.
    #[arg(long)]
    resume: bool,
}

impl Etcd {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        let (Etcd::Import(migration) | Etcd::Export(migration)) = &self;
        let switch = migration.switch()?;
        let etcd = migration.sides.connect_etcd(global).await?;
        let quorate = migration.sides.connect_quorate(global).await?;
        let (source, target) = match self {
            Etcd::Import(_) => (&etcd, &quorate),
            Etcd::Export(_) => (&quorate, &etcd),
        };

        check_target(source, target, migration.resume).await?;
        check_limits(source, target).await?;
        // Reading the source can take minutes, in which the target may have come into use.
        let unfinished = check_target(source, target, migration.resume).await?;
        let source_revision = source.revision().await?;
        let wanted = source_revision.saturating_add(REVISION_MARGIN);
        let base_revision = match (unfinished, &self) {
            (Some(marker), _) => marker.base_revision,
            (None, Etcd::Import(_)) => raise_revision(global, target, wanted).await?,
            (None, Etcd::Export(_)) => target.revision().await?,
        };
        if base_revision <= source_revision {
            let why = format!(
                "the target begins at revision {base_revision}, but the source is at {source_revision}, so nothing was written\n{}",
                self.new_target(wanted)
            );
            return Err(Failure::new(Exit::Refused, why));
        }

        let marker = Marker::new(source.cluster_id(), base_revision);
        let copied = Box::pin(copy_store(source, target, marker, switch)).await;
        let remedy = "do not use the target yet: the same command with --resume continues the copy";
        let report = copied.map_err(|failure| failure.after_a_part().with_remedy(Some(remedy)))?;
        let text = format!(
            "both sides have the same {} keys and {} leases; the source ends at revision {}, and the target continues at {}\n",
            report.keys.0, report.leases.0, report.source_revision.0, report.target_revision.0
        );
        tell(global.output, &text, &json!(report));
        Ok(())
    }

    /// Tells how to get a target that begins at `revision`.
    fn new_target(&self, revision: i64) -> String {
        match self {
            Etcd::Import(_) => "begin again with a cluster without keys and leases".to_owned(),
            Etcd::Export(_) => format!(
                "save a snapshot of an empty etcd, and create each member from it with `etcdutl snapshot restore --bump-revision {revision} --mark-compacted`"
            ),
        }
    }
}

impl Migration {
    fn switch(&self) -> Result<Switch<'_>> {
        let (file, settle) = (self.follow_until.as_deref(), self.settle);
        if let Some(file) = file
            && file.try_exists().map_err(at(file))?
        {
            return Err(Failure::usage(format!(
                "--follow-until: {} exists already: remove it, or omit the option if the clients have stopped",
                file.display()
            )));
        }
        Ok(Switch { file, settle })
    }
}

/// Raises the revision of Quorate to at least `revision`, and returns the new one.
async fn raise_revision(global: &Global, quorate: &EtcdClient, revision: i64) -> Result<i64> {
    // The request compacts all earlier revisions, so it must not reach another cluster.
    global.ask(&global.read("/v1/kv?limit=1")).await?;
    let session = global.client()?.session();
    let cluster_id = session.map(|session| u64::from(session.cluster) << 32 | session.epoch);
    if cluster_id != Some(quorate.cluster_id()) {
        let why = "--endpoint and --listener name different clusters, so nothing was written";
        return Err(Failure::usage(why));
    }
    global
        .ask(&revision_ask(revision.try_into().unwrap_or(0)))
        .await?;
    Ok(quorate.revision().await?)
}
