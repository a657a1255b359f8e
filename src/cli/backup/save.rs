//! The command `quorate backup save`.

use std::fs::File;
use std::io::{self, IsTerminal as _, Read, Write};
use std::os::fd::AsFd as _;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use quorate_backup::Encryption;
use quorate_client::Client;
use quorate_client::request::Ask;
use quorate_client::save::Download;
use quorate_storage::backup::{self, BackupManifest, Summary};
use quorate_storage::directory::{holder, sync};
use serde_json::json;
use tempfile::{NamedTempFile, TempPath};
use tokio::sync::mpsc;

use super::report::BackupReport;
use crate::cli::Global;
use crate::cli::arguments::PIPE;
use crate::cli::format::{Format, tell, text_of};
use crate::cli::output::{Exit, Failure, Progress, Result, at, note};

/// Default time limit until a node begins to send the backup, and for each pause during the download. The limit is
/// long, because a node reads its whole state before it sends the first byte.
const TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum number of received pieces that wait to be written to the file.
const PIECES_MAX: usize = 16;

/// Downloads a backup from a node and saves it as `file`. With `force`, an existing file is replaced.
pub async fn save(
    global: &Global,
    ask: &Ask,
    encryption: Encryption,
    file: &Path,
    force: bool,
) -> Result {
    if file == Path::new(PIPE) || file == Path::new("/dev/stdout") {
        return send_on(global, ask, encryption).await;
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
    let (manifest, summary) = receive(global, ask, encryption, &partial, out).await?;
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
async fn send_on(global: &Global, ask: &Ask, encryption: Encryption) -> Result {
    let stdout = io::stdout();
    if stdout.is_terminal() {
        return Err(Failure::usage(
            "a terminal cannot show a backup: name a file, or redirect standard output",
        ));
    }
    let name = Path::new("standard output");
    let out = stdout.as_fd().try_clone_to_owned();
    let out = out.map_err(at(name))?;
    let (manifest, summary) = receive(global, ask, encryption, name, out.into()).await?;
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
    encryption: Encryption,
    path: &Path,
    out: File,
) -> Result<(BackupManifest, Summary)> {
    let client = global.client()?;
    let client: Client = client.with(global.options(TIMEOUT));
    global.explain(&client.endpoints()[0], ask);
    let download = global.patiently(&client, client.download(ask)).await;
    let mut download: Download = download.map_err(|error| Failure::of(error, &client))?;
    let (sender, pieces) = mpsc::channel::<Bytes>(PIECES_MAX);
    let written = tokio::task::spawn_blocking(move || write(out, &encryption, pieces));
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
fn write(
    mut file: File,
    encryption: &Encryption,
    pieces: mpsc::Receiver<Bytes>,
) -> io::Result<(BackupManifest, Summary)> {
    let told = encryption.save(&mut file, |file| {
        let piece = Bytes::new();
        backup::read(
            &mut Kept {
                pieces,
                piece,
                file,
            },
            |_| Ok(()),
        )
    })?;
    // Standard output may be a pipe, which cannot be synced.
    if file.metadata()?.is_file() {
        file.sync_all()?;
    }
    Ok(told)
}

/// A reader of the received pieces that also writes each piece to a file.
struct Kept<'a> {
    pieces: mpsc::Receiver<Bytes>,
    piece: Bytes,
    file: &'a mut dyn Write,
}

impl Read for Kept<'_> {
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
