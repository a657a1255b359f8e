//! The commands `quorate backup` and `quorate restore`.

mod continuous;
mod report;

use std::fs::File;
use std::io::{self, BufReader, IsTerminal as _, Read, Write as _};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use clap::{Args, Subcommand};
use quorate_client::Client;
use quorate_client::cluster::NewMember;
use quorate_client::request::Ask;
use quorate_client::save::{Download, backup_ask};
use quorate_machine::text::Text;
use quorate_storage::backup::{self, BackupManifest, Summary};
use quorate_storage::directory::{holder, keep_private, sync};
use serde::Serialize;
use serde_json::json;
use tempfile::{NamedTempFile, TempPath};
use tokio::sync::mpsc;

use super::arguments::{PIPE, new_path, temporary_dir};
use super::cluster::MemberParser;
use super::format::{Format, show, tell, text_of};
use super::global::asking;
use super::output::{Exit, Failure, Progress, Result, at, note};
use super::{Global, arguments};
use crate::node::{Restored, restore};
use continuous::{RestoreOptions, is_target};
use report::{RestoreReport, give_verdict};

/// Size of the buffer for reading a backup, in bytes.
const READ_LEN: usize = 256 << 10;

/// Save, list, inspect and verify backups.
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
backup goes to standard output. It is then complete only if the command ends with 0.")]
    Save {
        /// The new file, or - for standard output.
        #[arg(value_name = "FILE", value_parser = new_path())]
        file: PathBuf,
        /// Replace FILE if it exists, after the backup is complete.
        #[arg(long)]
        force: bool,
        /// Leave out the period files. Balances, limits and ids stay exact without them.
        #[arg(long)]
        live: bool,
    },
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
    },
    /// Show the cluster and the log index of a backup, and the sums of its ledgers.
    #[command(after_help = "Example:
  quorate backup inspect monday.tar

Reads only the beginning of the file. `quorate backup verify` checks all of it.")]
    Inspect {
        /// The backup, or - for standard input.
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Check every byte of a backup, and derive its state again.
    #[command(after_help = "Example:
  quorate backup verify monday.tar
  gunzip <monday.tar.gz | quorate backup verify -
  quorate backup verify s3://backups/quorate --scratch /var/tmp

Checks the hashes, the digest of the journal, all data that is derived from it, the counts and sums,
and that debits equal credits in every ledger. Needs no cluster, but temporary space for the state
beside FILE or in --scratch. After a killed command, the directory .quorate-verify-SOMETHING can be
deleted there. Ends with 0 if the backup is good, and with 1 if not.

For a backup target, it reads every object, and rehearses the restore of the newest moment. With --at,
--at-index, --full or --live, it reads only the objects of that restore. It also fails if period files
are missing, unless --live is given. It waits up to --timeout for a target that fails.")]
    Verify {
        /// The backup, - for standard input, or a backup target.
        #[arg(value_name = "FILE|TARGET")]
        file: PathBuf,
        #[command(flatten)]
        options: RestoreOptions,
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
#[command(after_help = "Example:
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
DIR must be absent or empty. If the command is interrupted, no node starts with the directory: run
the command again. It waits up to --timeout (default: 10m) for a target that fails.")]
pub struct Restore {
    /// The backup, - for standard input, or a backup target.
    #[arg(value_name = "FILE|TARGET")]
    file: PathBuf,
    #[command(flatten)]
    options: RestoreOptions,
    /// The new data directory.
    #[arg(long, value_name = "DIR", value_parser = new_path())]
    data_dir: PathBuf,
    /// The node: its id, peer address and client URL.
    #[arg(long, value_name = "ID=PEER,URL", value_parser = MemberParser)]
    member: NewMember,
}

impl Backup {
    /// Runs the command.
    pub fn run(self, global: &Global) -> Result {
        match self {
            Backup::Save { file, force, live } => {
                let ask = backup_ask(global.level()).param("periods", live.then_some("none"));
                asking(save(global, &ask, &file, force))
            }
            Backup::List { target } => continuous::list(global, &target),
            Backup::Inspect { file } if is_target(&file) => Err(Failure::refused(
                "this is not a file: `quorate backup list` shows a backup target",
            )),
            Backup::Inspect { file } => inspect(global, &file),
            Backup::Verify {
                file,
                options,
                scratch,
                age_max,
            } => {
                if is_target(&file) {
                    let scratch = scratch.unwrap_or_else(|| ".".into());
                    let age_max = age_max.unwrap_or(continuous::AGE_MAX);
                    return continuous::verify(global, &file, &options, &scratch, age_max);
                }
                if age_max.is_some() {
                    return Err(Failure::usage(
                        "--age-max needs a backup target, and not a file",
                    ));
                }
                options.refuse_for(&file)?;
                verify(global, &file, scratch.as_deref())
            }
        }
    }
}

impl Restore {
    /// Runs the command.
    pub fn run(self, global: &Global) -> Result {
        let Restore {
            file,
            options,
            data_dir,
            member,
        } = &self;
        if is_target(file) {
            return continuous::restore(global, file, options, data_dir, member);
        }
        options.refuse_for(file)?;
        let input = arguments::open(file).map_err(at(file))?;
        keep_private(data_dir);
        let Restored {
            cluster_id,
            epoch,
            node,
            manifest,
            summary,
        } = asking(async { Ok(restore(input, data_dir, member).await?) })?;
        let report = RestoreReport {
            node,
            cluster_id: &cluster_id,
            epoch,
            backup: BackupReport::new(&manifest, &summary),
        };
        report.announce(global, data_dir, &manifest.cluster, manifest.index(), "");
        Ok(())
    }
}

fn inspect(global: &Global, path: &Path) -> Result {
    let input = open(path)?;
    let (manifest, summary) = backup::head(input).map_err(at(path))?;
    let report = BackupReport::new(&manifest, &summary);
    show(global.output, &json!(report));
    Ok(())
}

fn verify(global: &Global, path: &Path, scratch: Option<&Path>) -> Result {
    let input = open(path)?;
    let scratch = scratch.unwrap_or_else(|| holder(path));
    let scratch = temporary_dir(scratch, ".quorate-verify-").map_err(at(scratch))?;
    let root = scratch.path().join("state");
    let (manifest, summary) = backup::unpack(input, &root).map_err(at(path))?;
    let problems = backup::check(&root, &manifest, &summary)
        .map_err(|error| Failure::refused(error.to_string()))?;
    give_verdict(global, BackupReport::new(&manifest, &summary), &problems)
}

fn open(path: &Path) -> Result<BufReader<File>> {
    let file = arguments::open(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Failure::new(
            Exit::NotFound,
            format!("the file {} does not exist", path.display()),
        ),
        _ => at(path)(error),
    })?;
    Ok(BufReader::with_capacity(READ_LEN, file))
}

/// The description of a backup in the output of commands.
#[derive(Serialize)]
struct BackupReport<'a> {
    cluster_id: &'a str,
    epoch: u64,
    index: Text<u64>,
    term: Option<Text<u64>>,
    digest: String,
    files: usize,
    bytes: Text<u64>,
    summary: &'a Summary,
}

impl<'a> BackupReport<'a> {
    fn new(manifest: &'a BackupManifest, summary: &'a Summary) -> BackupReport<'a> {
        BackupReport {
            cluster_id: &manifest.cluster,
            epoch: manifest.epoch,
            index: Text(manifest.index()),
            term: manifest.applied.log_id.map(|id| Text(id.term)),
            digest: hex::encode(manifest.applied.digest),
            files: manifest.files.len(),
            bytes: Text(manifest.bytes()),
            summary,
        }
    }
}

/// Default time limit until a node begins to send the backup, and for each pause during the download. The limit is
/// long, because a node reads its whole state before it sends the first byte.
const TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum number of received pieces that wait to be written to the file.
const PIECES_MAX: usize = 16;

/// Downloads a backup from a node and saves it as `file`. With `force`, an existing file is replaced.
async fn save(global: &Global, ask: &Ask, file: &Path, force: bool) -> Result {
    if file == Path::new(PIPE) || file == Path::new("/dev/stdout") {
        return send_on(global, ask).await;
    }
    let taken = || {
        let what = format!("{} exists already: --force replaces it", file.display());
        Failure::new(Exit::Conflict, what)
    };
    if file.metadata().is_ok_and(|found| !found.is_file()) {
        let what = format!(
            "{} is not a regular file: write the backup to standard output (-)",
            file.display()
        );
        return Err(Failure::new(Exit::Conflict, what));
    }
    if !force && file.exists() {
        return Err(taken());
    }
    if file.as_os_str().as_encoded_bytes().ends_with(b"/") {
        return Err(at(file)(io::ErrorKind::NotADirectory.into()));
    }
    let (out, partial) = beside(file).map_err(at(file))?.into_parts();
    let (manifest, summary) = receive(global, ask, &partial, out).await?;
    keep(partial, file, force).map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => taken(),
        _ => at(file)(error),
    })?;
    let shown = described(&file.display().to_string(), &manifest);
    let report = BackupReport::new(&manifest, &summary);
    tell(global.output, &shown, &json!(report));
    Ok(())
}

/// Writes a backup to standard output, and its description to standard error.
async fn send_on(global: &Global, ask: &Ask) -> Result {
    let stdout = io::stdout();
    if stdout.is_terminal() {
        return Err(Failure::usage(
            "a terminal cannot show a backup: name a file, or redirect standard output",
        ));
    }
    let name = Path::new("standard output");
    let out = stdout.as_fd().try_clone_to_owned();
    let out = out.map_err(at(name))?;
    let (manifest, summary) = receive(global, ask, name, out.into()).await?;
    let text = match global.output {
        Format::Table => described("backup", &manifest),
        other => text_of(other, &json!(BackupReport::new(&manifest, &summary))),
    };
    note(text.trim_end());
    Ok(())
}

fn described(name: &str, manifest: &BackupManifest) -> String {
    format!(
        "{name}: cluster {}, epoch {}, as of log index {}\n",
        manifest.cluster,
        manifest.epoch,
        manifest.index()
    )
}

/// Creates the file for the incomplete backup. It is in the same directory as `file`, and is deleted unless it gets another name. Other
/// users cannot read it, because it contains all data of the cluster.
fn beside(file: &Path) -> io::Result<NamedTempFile> {
    let mut name = file.file_name().unwrap_or_default().to_owned();
    name.push(".");
    let mut partial = tempfile::Builder::new();
    partial.prefix(&name).suffix(".partial");
    partial.tempfile_in(holder(file))
}

/// Gives the complete backup the name `file`, and syncs the directory. With `force`, an existing file is replaced.
fn keep(partial: TempPath, file: &Path, force: bool) -> io::Result<()> {
    if force {
        partial.persist(file)?;
    } else if let Err(failed) = partial.persist_noclobber(file) {
        if failed.error.kind() == io::ErrorKind::AlreadyExists {
            return Err(failed.error);
        }
        reserve(failed.path, file)?;
    }
    sync(holder(file))
}

/// Gives the backup the name `file` on a file system that has neither hard links nor a rename that spares an existing file. The name is
/// reserved with an empty file, which the backup replaces.
fn reserve(partial: TempPath, file: &Path) -> io::Result<()> {
    File::create_new(file)?;
    let renamed = partial.persist(file);
    renamed.inspect_err(|_| drop(std::fs::remove_file(file)))?;
    Ok(())
}

/// Downloads a backup to `out`, the open file at `path`, and syncs it. Fails if the backup is incomplete or damaged.
async fn receive(
    global: &Global,
    ask: &Ask,
    path: &Path,
    out: File,
) -> Result<(BackupManifest, Summary)> {
    let client = global.client()?;
    let client: Client = client.with(global.options(TIMEOUT));
    global.explain(&client.endpoints()[0], ask);
    let download = global.patiently(&client, client.download(ask)).await;
    let mut download: Download = download.map_err(|error| Failure::of(error, &client))?;
    let (sender, pieces) = mpsc::channel::<Bytes>(PIECES_MAX);
    let written = tokio::task::spawn_blocking(move || write(out, pieces));
    let mut progress = Progress::of_bytes("backup", download.len.unwrap_or(0));
    let mut done = 0;
    let broken = loop {
        match download.next().await {
            Ok(Some(piece)) => {
                done += piece.len() as u64;
                progress.at(done);
                if sender.send(piece).await.is_err() {
                    // The task that writes the file has failed. Its result contains the reason.
                    break None;
                }
            }
            Ok(None) => break None,
            Err(error) => break Some(error),
        }
    };
    drop((sender, progress));
    let written = written.await.expect("writing does not panic");
    match broken {
        Some(error) => Err(error.into()),
        None => written.map_err(at(path)),
    }
}

/// Writes the received pieces to `file`, verifies the backup and syncs the file.
fn write(file: File, pieces: mpsc::Receiver<Bytes>) -> io::Result<(BackupManifest, Summary)> {
    let mut kept = Kept {
        pieces,
        piece: Bytes::new(),
        file,
    };
    let told = backup::read(&mut kept, |_| Ok(()))?;
    // Standard output may be a pipe, which cannot be synced.
    if kept.file.metadata()?.is_file() {
        kept.file.sync_all()?;
    }
    Ok(told)
}

/// A reader of the received pieces that also writes each piece to a file.
struct Kept {
    pieces: mpsc::Receiver<Bytes>,
    piece: Bytes,
    file: File,
}

impl Read for Kept {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() {
            match self.pieces.blocking_recv() {
                Some(piece) => self.piece = piece,
                None => return Ok(0),
            }
            self.file.write_all(&self.piece)?;
        }
        let len = buffer.len().min(self.piece.len());
        buffer[..len].copy_from_slice(&self.piece.split_to(len));
        Ok(len)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn two_that_are_saved_under_one_name_do_not_write_into_each_other() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("monday.tar");
        let names = || {
            let listed = fs::read_dir(dir.path()).unwrap();
            let names = listed.map(|entry| entry.unwrap().file_name().into_string().unwrap());
            names.collect::<Vec<_>>()
        };
        let (mut first_out, first) = beside(&file).unwrap().into_parts();
        first_out.write_all(b"first").unwrap();
        let (mut second_out, second) = beside(&file).unwrap().into_parts();
        assert!(!file.exists());
        keep(first, &file, false).unwrap();
        second_out.write_all(b"second, and longer").unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"first");
        let refused = keep(second, &file, false).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&file).unwrap(), b"first");
        assert_eq!(names(), ["monday.tar"]);
        let (mut third_out, third) = beside(&file).unwrap().into_parts();
        third_out.write_all(b"third").unwrap();
        keep(third, &file, true).unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"third");
        let mode = fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "other users can read it");
        drop(beside(&file).unwrap());
        assert_eq!(names(), ["monday.tar"]);
    }

    #[test]
    fn a_reserved_name_belongs_to_one_backup() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("monday.tar");
        let partial = |text: &[u8]| {
            let (mut out, partial) = beside(&file).unwrap().into_parts();
            out.write_all(text).unwrap();
            partial
        };
        let lost = partial(b"lost");
        fs::remove_file(&lost).unwrap();
        reserve(lost, &file).unwrap_err();
        assert!(!file.exists(), "the name stays reserved");
        reserve(partial(b"first"), &file).unwrap();
        let refused = reserve(partial(b"second"), &file).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&file).unwrap(), b"first");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
