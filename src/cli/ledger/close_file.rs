//! The command `quorate ledger close-file`.

use std::io::Write as _;
use std::path::PathBuf;

use clap::Args;
use quorate_client::books::close_file_path;
use quorate_machine::close_file::FileHasher;
use quorate_machine::day::Day;
use serde_json::json;

use crate::cli::Global;
use crate::cli::arguments::checked_id;
use crate::cli::format::{record_lines, tell};
use crate::cli::new_file::NewFile;
use crate::cli::output::{Exit, Failure, Progress, Result, at};

/// Write the file of a close for an auditor. Its SHA-256 is the digest of the close.
#[derive(Debug, Args)]
#[command(after_help = "Example:
  quorate ledger close-file usd --before 2027-01-01 2026.jsonl

The file has the transfers since the previous close, and the sums of their accounts. Every node writes the same bytes, as long as it
has the period files of these transfers. The token needs the scope ledger:read without a prefix.")]
pub struct CloseFile {
    /// Id of the ledger.
    #[arg(value_parser = checked_id)]
    id: String,
    /// The day that `quorate ledger close` was given.
    #[arg(long, value_name = "DATE", value_parser = day)]
    before: Day,
    /// The file to write.
    file: PathBuf,
    /// Replace the file if it exists.
    #[arg(long)]
    force: bool,
}

fn day(text: &str) -> Result<Day, &'static str> {
    Day::parse(text).ok_or("not a day such as 2026-02-01")
}

impl CloseFile {
    /// Writes the file, and prints its digest.
    pub async fn run(self, global: &Global) -> Result {
        let path = &self.file;
        if path.metadata().is_ok_and(|found| !found.is_file()) {
            let what = format!("{} is not a regular file", path.display());
            return Err(Failure::new(Exit::Conflict, what));
        }
        let (new, mut out) = NewFile::create(path, self.force)?;
        let client = global.client()?;
        let ask = global.read(&close_file_path(&self.id, &self.before.to_string()));
        global.explain(&client.endpoints()[0], &ask);
        let download = global.patiently(&client, client.download(&ask)).await;
        let mut download = download.map_err(|error| Failure::of(error, &client))?;
        let mut progress = Progress::of_bytes("file", download.len.unwrap_or(0));
        let (mut hasher, mut done) = (FileHasher::default(), 0);
        while let Some(piece) = download.next().await? {
            out.write_all(&piece).map_err(at(path))?;
            hasher.add(&piece);
            done += piece.len() as u64;
            progress.at(done);
        }
        drop(progress);
        out.sync_all().map_err(at(path))?;
        new.keep()?;
        let (file, digest) = (
            path.display().to_string(),
            hex::encode(hasher.digest().sha256),
        );
        let record = json!({ "file": file, "digest": digest });
        let text = record_lines(&[("file", file), ("digest", digest)]);
        tell(global.output, &text, &record);
        Ok(())
    }
}
