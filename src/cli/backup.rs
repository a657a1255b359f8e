//! The commands `quorate backup` and `quorate restore`.

mod continuous;
mod control;
mod keys;
mod report;
mod save;

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use quorate_backup::{Error, LaterErasures};
use quorate_client::cluster::NewMember;
use quorate_client::save::backup_ask;
use quorate_raft::{restored_access, unpack_backup};
use quorate_storage::backup;
use quorate_storage::directory::{holder, keep_private};
use quorate_storage::identity::Restoring;
use serde_json::json;

use super::arguments::{new_path, temporary_dir};
use super::cluster::MemberParser;
use super::format::show;
use super::global::asking;
use super::output::{Exit, Failure, Result, at};
use super::restored_erasures::repeat_erasures;
use super::restored_tokens::TokenChoice;
use super::{Global, arguments};
use crate::config::Config;
use crate::config::sources::FILE_ENV;
use crate::node::{check_others_can_join, finish_restore, member_to_restore};
use continuous::{RestoreOptions, Undoing, is_target};
use keys::{KeyFile, Trust};
use report::{BackupReport, RestoreReport, give_verdict};

/// Size of the buffer for reading a backup, in bytes.
const READ_LEN: usize = 256 << 10;

type NodeSettings = fn(Option<PathBuf>) -> Result<Config, String>;

/// Save, list and verify backups, and manage their keys.
#[derive(Debug, Subcommand)]
pub enum Backup {
    /// Save a backup of a running node in a file.
    #[command(after_help = "Examples:
  quorate backup save monday.tar
  quorate backup save monday.tar --endpoint http://127.0.0.1:7002 --consistency follower
  quorate backup save - | gzip >monday.tar.gz

The first endpoint that answers makes the backup; to back up a certain node, name only that one. The
backup contains every write that was acknowledged before the command began, or with --consistency
follower the state of that node. Until all of it is on the disk with the right hashes, the file is
called FILE.SOMETHING.partial. After a killed command, that file can be deleted. --timeout is the
time until a node begins, and the longest pause afterwards. `quorate backup verify` checks more.

Only the owner of the file can read it, because it holds all data of the cluster. With - as FILE, the
backup goes to standard output. It is then complete only if the command ends with 0. With
--backup-key-file, the command encrypts the backup with the newest key. A cluster that encrypts its
backups demands that option, with a file that has its key.")]
    Save {
        /// The new file, or - for standard output.
        #[arg(value_name = "FILE", value_parser = new_path())]
        file: PathBuf,
        /// Replace FILE if it exists, after the backup is complete.
        #[arg(long)]
        force: bool,
        /// Leave out the period files, which hold old transfers. Balances, limits and ids stay exact without them.
        #[arg(long)]
        live: bool,
        #[command(flatten)]
        key_file: KeyFile,
    },
    /// Make a full backup in the target now, and wait for it.
    #[command(after_help = "Example:
  quorate backup now

The leader also reads the period files in the target, and replaces damaged ones. If it fails, the next
leader makes the backup. The backup goes on if the wait ends after --timeout (default: 24h).")]
    Now,
    /// Add a new key for backups to a file.
    #[command(after_help = "Example:
  quorate backup new-key backup.key

Creates FILE if it does not exist. First store a copy away from the nodes, because no backup can be
restored without its key. Then give the file to all nodes, as their backup_key_file.")]
    NewKey {
        /// The key file.
        #[arg(value_name = "FILE", value_parser = new_path())]
        file: PathBuf,
    },
    /// Show which keys a backup target still needs.
    #[command(after_help = "Example:
  quorate backup keys s3://backups/quorate --backup-key-file backup.key

Reads the beginning of each object, for all clusters in the target. With a key file, it also lists the
keys that the target does not need, and ends with 1 if the file lacks one that it needs. Files of
`quorate backup save` may need further keys.")]
    Keys {
        /// The setting backup_target of the nodes.
        #[arg(value_name = "TARGET")]
        target: PathBuf,
        #[command(flatten)]
        key_file: KeyFile,
    },
    /// Let the cluster forget that it has had backups, and their key.
    #[command(after_help = "Example:
  quorate backup forget

Run this after you have removed backup_target or backup_key_file from all nodes, or replaced a lost key
file. The leader then follows its settings. Without the old key, it needs a new folder as its target. The
command deletes no backup.")]
    Forget,
    /// List the moments that a backup target can restore.
    #[command(after_help = "Examples:
  quorate backup list /mnt/backups
  quorate backup list s3://backups/quorate

Each row is a span without a gap. Reads only the names of the objects; `quorate backup verify` checks
their contents. A bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and AWS_REGION or
AWS_ENDPOINT_URL.")]
    List {
        /// The setting backup_target of the nodes: a directory, or s3://BUCKET/FOLDER.
        #[arg(value_name = "TARGET")]
        target: PathBuf,
        #[command(flatten)]
        trust: Trust,
    },
    /// Show the cluster and the log index of a backup, and the sums of its ledgers.
    #[command(after_help = "Example:
  quorate backup inspect monday.tar

Reads only the beginning of the file. `quorate backup verify` checks all of it.")]
    Inspect {
        /// The backup, or - for standard input.
        #[arg(value_name = "FILE")]
        file: PathBuf,
        #[command(flatten)]
        trust: Trust,
    },
    /// Check every byte of a backup, and derive its state again.
    #[command(after_help = "Example:
  quorate backup verify monday.tar
  gunzip <monday.tar.gz | quorate backup verify -
  quorate backup verify s3://backups/quorate --scratch /var/tmp
  quorate backup verify --config /etc/quorate/quorate.toml --scratch /var/tmp

Checks the hashes, the digest of the journal, all data that is derived from it, the counts and sums,
and that debits equal credits in every ledger. Needs no cluster, but temporary space for the state
beside FILE or in --scratch. After a killed command, the directory .quorate-verify-SOMETHING can be
deleted there. Ends with 0 if the backup is good, and with 1 if not.

For a backup target, it reads every object, and rehearses the restore of the newest moment. With --at,
--at-index, --full or --live, it reads only the objects of that restore. It also fails if period files
are missing, unless --live is given. It waits up to --timeout for a target that fails.")]
    Verify {
        /// The backup, - for standard input, or a backup target.
        #[arg(value_name = "FILE|TARGET", required_unless_present = "config")]
        file: Option<PathBuf>,
        /// The settings of a node on this machine, instead of TARGET. They also give the key file and the cluster.
        #[arg(long, value_name = "FILE", conflicts_with = "file")]
        config: Option<PathBuf>,
        #[command(flatten)]
        options: RestoreOptions,
        #[command(flatten)]
        trust: Trust,
        /// Directory for temporary files [default: the directory of FILE, or the current one].
        #[arg(long, value_name = "DIR")]
        scratch: Option<PathBuf>,
        /// Fail if the newest moment of a target is older than this [default: 1h].
        #[arg(long, value_name = "AGE", value_parser = arguments::duration, conflicts_with_all = ["at", "at_index"])]
        age_max: Option<Duration>,
    },
}

/// Make the first node of a new cluster from a backup.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
A whole cluster whose hosts have the setting join. Run this on the first host, and start all nodes:
  quorate restore --config /etc/quorate/quorate.toml

By hand:
  quorate restore monday.tar --data-dir data/node1 --member 1=127.0.0.1:7101,http://127.0.0.1:7001
  quorate serve --node-id 1 --data-dir data/node1 --listen 127.0.0.1:7001 --peer-listen 127.0.0.1:7101 &
  quorate serve --node-id 2 --data-dir data/node2 --listen 127.0.0.1:7002 --peer-listen 127.0.0.1:7102 &
  quorate node add 2=127.0.0.1:7102,http://127.0.0.1:7002
  quorate node promote 2

From a backup target, to the newest moment or to an earlier one (`quorate backup list` shows them):
  quorate restore s3://backups/quorate --at 2026-03-02T14:03:00Z \\
    --data-dir data/node1 --member 1=127.0.0.1:7101,http://127.0.0.1:7001

The command checks every byte, and compares the digest with the original. The new cluster has a new id and
the next epoch, and this node is its only member. Add other nodes with empty directories; their ids
begin anew. The cluster has all data of the backup, including idempotency keys, and continues its
log indexes. Stop the nodes of the old cluster, because clients could still write to them.
Tokens that were revoked or rotated later stay so, as far as the log in a target shows it. A file
cannot show it, and needs --tokens if it has any. In the same way, later erasures of personal values
are repeated. The command prints the time from which you must repeat them yourself.
DIR must be absent or empty. If the command is interrupted, no node starts with the directory: run
the command again. It waits up to --timeout (default: 10m) for a target that fails.")]
pub struct Restore {
    /// The backup, - for standard input, or a backup target [default: backup_target of the settings].
    #[arg(value_name = "FILE|TARGET")]
    file: Option<PathBuf>,
    #[command(flatten)]
    options: RestoreOptions,
    #[command(flatten)]
    trust: Trust,
    #[command(flatten)]
    tokens: TokenChoice,
    /// Bring back the personal values that were erased after the restored moment, instead of erasing them again.
    #[arg(long)]
    revive_erased: bool,
    /// The file with the settings of the node, instead of --data-dir and --member.
    #[arg(long, env = FILE_ENV, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The new data directory.
    #[arg(long, value_name = "DIR", value_parser = new_path(), requires_all = ["member", "file"])]
    data_dir: Option<PathBuf>,
    /// The node: its id, peer address and client URL.
    #[arg(long, value_name = "ID=PEER,URL", value_parser = MemberParser, requires = "data_dir")]
    member: Option<NewMember>,
}

impl Backup {
    /// Runs the command. `node_settings` reads a file and the environment as `quorate serve` does.
    pub fn run(self, global: &Global, node_settings: NodeSettings) -> Result {
        match self {
            Backup::Save {
                file,
                force,
                live,
                key_file,
            } => {
                let ask = backup_ask(global.level()).param("periods", live.then_some("none"));
                asking(async {
                    if !key_file.is_named() {
                        keys::require_plain_cluster(global).await?;
                    }
                    save::save(global, &ask, key_file.encryption()?, &file, force).await
                })
            }
            Backup::Now => asking(control::full_now(global)),
            Backup::Forget => asking(control::forget(global)),
            Backup::NewKey { file } => keys::create(global, &file),
            Backup::Keys { target, key_file } => keys::list(global, &target, &key_file),
            Backup::List { target, trust } => {
                continuous::list(global, &target, &trust.encryption()?)
            }
            Backup::Inspect { file, .. } if is_target(&file) => Err(Failure::refused(
                "this is not a file: `quorate backup list` shows a backup target",
            )),
            Backup::Inspect { file, trust } => inspect(global, &file, &trust),
            Backup::Verify {
                file,
                config,
                mut options,
                mut trust,
                scratch,
                age_max,
            } => {
                // A target that is not mounted must not be taken for a file.
                let is_set = file.is_none();
                let file = match file {
                    Some(file) => file,
                    None => {
                        let config = node_settings(config).map_err(Failure::usage)?;
                        trust.file.or(config.backup.key_file.as_deref());
                        options.beside(&config);
                        target_of(&config)?
                    }
                };
                if is_set || is_target(&file) {
                    let scratch = scratch.unwrap_or_else(|| ".".into());
                    let age_max = age_max.unwrap_or(continuous::AGE_MAX);
                    return continuous::verify(
                        global,
                        &file,
                        &options,
                        trust.encryption()?,
                        &scratch,
                        age_max,
                    );
                }
                if age_max.is_some() {
                    return Err(Failure::usage(
                        "--age-max needs a backup target, and not a file",
                    ));
                }
                options.refuse_for(&file)?;
                verify(global, &file, &trust, scratch.as_deref())
            }
        }
    }
}

impl Restore {
    /// Runs the command. `node_settings` reads a file and the environment as `quorate serve` does.
    pub fn run(mut self, global: &Global, node_settings: NodeSettings) -> Result {
        if let (Some(file), Some(data_dir), Some(member)) =
            (&self.file, &self.data_dir, &self.member)
        {
            // Without settings, the command cannot know the other hosts.
            if let Ok(config) = node_settings(self.config.clone()) {
                check_others_can_join(&config, data_dir, member.id)?;
            }
            return self.restore(global, file, data_dir, member);
        }
        let config = node_settings(self.config.take()).map_err(|why| {
            Failure::usage(format!(
                "a restore needs --data-dir and --member, or the settings of the node (--config): {why}"
            ))
        })?;
        let file = self.file.take().map_or_else(|| target_of(&config), Ok)?;
        self.trust.file.or(config.backup.key_file.as_deref());
        let member = asking(async { Ok(member_to_restore(config.clone()).await?) })?;
        self.restore(global, &file, &config.data_dir, &member)
    }

    fn restore(&self, global: &Global, file: &Path, data_dir: &Path, member: &NewMember) -> Result {
        let Restore {
            options,
            trust,
            tokens,
            ..
        } = self;
        if is_target(file) {
            return continuous::restore(
                global,
                file,
                options,
                trust.encryption()?,
                Undoing {
                    tokens,
                    revives_erased: self.revive_erased,
                },
                data_dir,
                member,
            );
        }
        options.refuse_for(file)?;
        let input = decrypted(file, arguments::open(file).map_err(at(file))?, trust)?;
        keep_private(data_dir);
        let restoring = Restoring::begin(data_dir, member.id).map_err(Error::from)?;
        let (manifest, summary) = unpack_backup(input, &restoring)?;
        let tokens = tokens.decide(&restored_access(&restoring)?, || {
            Err("a file does not show what happened after it was saved".to_owned())
        })?;
        let (applied, erasures) =
            repeat_erasures(&restoring, &manifest.applied, member.id, || {
                LaterErasures::unknown_after(manifest.applied.time_ns)
            })?;
        let finishing = finish_restore(
            restoring,
            &manifest.cluster,
            &applied,
            manifest.epoch,
            member,
            tokens.list(),
        );
        let (cluster_id, epoch) = asking(async { Ok(finishing.await?) })?;
        let report = RestoreReport {
            node: member.id,
            cluster_id: &cluster_id,
            epoch,
            backup: BackupReport::new(&manifest, &summary),
            tokens: tokens.hand_over(data_dir)?,
            erasures,
        };
        report.announce(global, data_dir, &manifest.cluster, manifest.index(), "");
        Ok(())
    }
}

fn target_of(config: &Config) -> Result<PathBuf> {
    let target = config.backup.target.as_ref();
    let missing = || Failure::usage("name a backup, because the settings have no backup_target");
    Ok(target.ok_or_else(missing)?.to_string().into())
}

fn inspect(global: &Global, path: &Path, trust: &Trust) -> Result {
    let input = open(path, trust)?;
    let (manifest, summary) = backup::head(input).map_err(at(path))?;
    let report = BackupReport::new(&manifest, &summary);
    show(global.output, &json!(report));
    Ok(())
}

fn verify(global: &Global, path: &Path, trust: &Trust, scratch: Option<&Path>) -> Result {
    let input = open(path, trust)?;
    let scratch = scratch.unwrap_or_else(|| holder(path));
    let scratch = temporary_dir(scratch, ".quorate-verify-").map_err(at(scratch))?;
    let root = scratch.path().join("state");
    let (manifest, summary) = backup::unpack(input, &root).map_err(at(path))?;
    let problems = backup::check(&root, &manifest, &summary)
        .map_err(|error| Failure::refused(error.to_string()))?;
    give_verdict(global, BackupReport::new(&manifest, &summary), &problems)
}

fn open(path: &Path, trust: &Trust) -> Result<BufReader<Box<dyn Read + Send>>> {
    let file = arguments::open(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Failure::new(
            Exit::NotFound,
            format!("the file {} does not exist", path.display()),
        ),
        _ => at(path)(error),
    })?;
    Ok(BufReader::with_capacity(
        READ_LEN,
        decrypted(path, file, trust)?,
    ))
}

/// Returns the content of the backup `file`, which is at `path`.
fn decrypted(path: &Path, file: File, trust: &Trust) -> Result<Box<dyn Read + Send>> {
    trust
        .encryption()?
        .open_saved(file)
        .map_err(|error| match error {
            Error::WrongKey { why, .. } => Failure::refused(format!("{}: {why}", path.display())),
            other => at(path)(other.into()),
        })
}
