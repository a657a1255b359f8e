//! The command `quorate backup save`.

use std::fs::File;
use std::io::{self, BufReader, IsTerminal as _, Read, Write};
use std::os::fd::AsFd as _;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use quorate_backup::Encryption;
use quorate_client::Client;
use quorate_client::request::Ask;
use quorate_client::save::Download;
use quorate_storage::backup::{self, BackupManifest, Summary};
use serde_json::json;
use tokio::sync::mpsc;

use super::report::BackupReport;
use crate::cli::Global;
use crate::cli::arguments::PIPE;
use crate::cli::format::{Format, tell, text_of};
use crate::cli::new_file::NewFile;
use crate::cli::output::{Exit, Failure, Progress, Result, at, make_output_private, note};

/// Default time limit until a node begins to send the backup, and for each pause during the download. The limit is
/// long, because a node reads its whole state before it sends the first byte.
const TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum number of received pieces that wait to be written to the file.
const PIECES_MAX: usize = 16;
/// Maximum size of one write to the file, in bytes.
const WRITE_LEN: usize = 256 << 10;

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
    if file.metadata().is_ok_and(|found| !found.is_file()) {
        let what = format!(
            "{} is not a regular file: write the backup to standard output (-)",
            file.display()
        );
        return Err(Failure::new(Exit::Conflict, what));
    }
    if file.as_os_str().as_encoded_bytes().ends_with(b"/") {
        return Err(at(file)(io::ErrorKind::NotADirectory.into()));
    }
    let (new, out) = NewFile::create(file, force)?;
    let (manifest, summary) = receive(global, ask, encryption, file, out).await?;
    new.keep()?;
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
    make_output_private()?;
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
    let written = tokio::task::spawn_blocking(move || write(out, encryption, pieces));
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
    encryption: Encryption,
    pieces: mpsc::Receiver<Bytes>,
) -> io::Result<(BackupManifest, Summary)> {
    // Only its plain text shows whether a backup is intact. A node without a key sends that, and the command then encrypts it.
    let encryption = encryption.allowing_plain();
    let piece = Bytes::new();
    let plain = encryption.open_saved(Received { pieces, piece })?;
    let told = encryption.save(&mut file, |file| {
        let mut kept = BufReader::with_capacity(WRITE_LEN, Kept { plain, file });
        backup::read(&mut kept, |_| Ok(()))
    })?;
    // Standard output may be a pipe, which cannot be synced.
    if file.metadata()?.is_file() {
        file.sync_all()?;
    }
    Ok(told)
}

/// A reader of the received pieces.
struct Received {
    pieces: mpsc::Receiver<Bytes>,
    piece: Bytes,
}

impl Read for Received {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() {
            match self.pieces.blocking_recv() {
                Some(piece) => self.piece = piece,
                None => return Ok(0),
            }
        }
        let len = buffer.len().min(self.piece.len());
        buffer[..len].copy_from_slice(&self.piece.split_to(len));
        Ok(len)
    }
}

/// A reader that also writes to a file what it reads.
struct Kept<'a> {
    plain: Box<dyn Read + Send>,
    file: &'a mut dyn Write,
}

impl Read for Kept<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.plain.read(buffer)?;
        self.file.write_all(&buffer[..len])?;
        Ok(len)
    }
}
