//! The options and the commands for the keys of backups.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_backup::{Catalog, Encryption, Error, KeyUse, Keys, Repository, key_use};
use quorate_client::api::status::View;
use quorate_client::cluster::view_ask;
use serde::Serialize;
use serde_json::json;

use super::continuous::open_patiently;
use super::report::print_rows;
use crate::cli::Global;
use crate::cli::format::{Column, decode, optional, tell};
use crate::cli::output::{Failure, Progress, Result, note};

/// Names the key file.
#[derive(Debug, Args)]
pub struct KeyFile {
    /// The file of `quorate backup new-key` [default: backups are plain text].
    #[arg(long, env = "QUORATE_BACKUP_KEY_FILE", value_name = "FILE")]
    backup_key_file: Option<PathBuf>,
}

impl KeyFile {
    /// Uses `default` unless the user has named a file.
    pub fn or(&mut self, default: Option<&Path>) {
        if self.backup_key_file.is_none() {
            self.backup_key_file = default.map(Path::to_owned);
        }
    }

    fn keys(&self) -> Result<Option<Keys>> {
        let Some(path) = &self.backup_key_file else {
            return Ok(None);
        };
        if let Some(warning) = Keys::exposure(path) {
            note(&format!("warning: {warning}"));
        }
        Ok(Some(Keys::load(path)?))
    }

    pub fn is_named(&self) -> bool {
        self.backup_key_file.is_some()
    }

    pub fn encryption(&self) -> Result<Encryption> {
        Ok(self.keys()?.map(Encryption::new).unwrap_or_default())
    }
}

/// Says which backups a command accepts.
#[derive(Debug, Args)]
pub struct Trust {
    #[command(flatten)]
    pub file: KeyFile,
    /// Despite a key file, accept plain text from before the first key. It could be forged.
    #[arg(long)]
    allow_plain: bool,
}

impl Trust {
    pub fn encryption(&self) -> Result<Encryption> {
        let encryption = self.file.encryption()?;
        Ok(if self.allow_plain {
            encryption.allowing_plain()
        } else {
            encryption
        })
    }
}

/// Fails if the cluster encrypts its backups. Without the key, a command could not check what a node sends, and a node of 0.1.7
/// would send plain text.
pub async fn require_plain_cluster(global: &Global) -> Result {
    let client = global.client()?;
    // The request for the backup reports an endpoint that does not answer.
    for address in client.endpoints() {
        let answer = client.ask_one(address, &view_ask()).await;
        let Some(view) = answer.ok().and_then(|answer| decode::<View>(&answer).ok()) else {
            continue;
        };
        return match view.backup.and_then(|backup| backup.key_id) {
            Some(id) => Err(Failure::usage(format!(
                "the cluster encrypts its backups: add --backup-key-file with the key {id}"
            ))),
            None => Ok(()),
        };
    }
    Ok(())
}

pub fn create(global: &Global, file: &Path) -> Result {
    let id = Keys::add_to(file)?.to_string();
    tell(
        global.output,
        &format!("{} has the new key {id}\n", file.display()),
        &json!({ "key_id": id }),
    );
    note("store a copy of this file away from the nodes, before you give it to them");
    Ok(())
}

/// A row of `quorate backup keys`.
#[derive(Default, Serialize)]
struct KeyRow {
    /// Null for plain text.
    key_id: Option<String>,
    needed: bool,
    cluster_id: Option<String>,
    full_backups: u64,
    log_objects: u64,
    period_files: u64,
}

const COLUMNS: &[Column<KeyRow>] = &[
    ("KEY", |row| {
        row.key_id.as_deref().unwrap_or("plain text").to_owned()
    }),
    ("NEEDED BY", |row| {
        row.cluster_id.as_deref().unwrap_or("no cluster").to_owned()
    }),
    ("FULL BACKUPS", |row| row.full_backups.to_string()),
    ("LOG OBJECTS", |row| row.log_objects.to_string()),
    ("PERIOD FILES", |row| row.period_files.to_string()),
];

const CSV_COLUMNS: &[Column<KeyRow>] = &[
    ("key_id", |row| optional(row.key_id.as_ref())),
    ("needed", |row| row.needed.to_string()),
    ("cluster_id", |row| optional(row.cluster_id.as_ref())),
    ("full_backups", |row| row.full_backups.to_string()),
    ("log_objects", |row| row.log_objects.to_string()),
    ("period_files", |row| row.period_files.to_string()),
];

/// Prints the keys that the target `source` needs, and compares them with `key_file`.
pub fn list(global: &Global, source: &Path, key_file: &KeyFile) -> Result {
    let (keys, target) = (key_file.keys()?, open_patiently(global, source)?);
    let encryption = keys.clone().map(Encryption::new).unwrap_or_default();
    let (mut rows, mut needed, mut missing) = (Vec::new(), BTreeSet::new(), Vec::new());
    for repository in Repository::all(&target)? {
        let readable = repository.with_encryption(encryption.clone().allowing_plain());
        missing.extend(Catalog::read(&readable)?.survey().missing);
        let mut bar = None;
        let mut progress = |done, total| {
            bar.get_or_insert_with(|| Progress::new("objects", total))
                .at(done)
        };
        for (
            key,
            KeyUse {
                fulls,
                log_objects,
                periods,
                ..
            },
        ) in key_use(&repository, &mut progress)?
        {
            needed.extend(key);
            rows.push(KeyRow {
                key_id: key.map(|id| id.to_string()),
                needed: true,
                cluster_id: Some(repository.cluster.clone()),
                full_backups: fulls,
                log_objects,
                period_files: periods,
            });
        }
    }
    let held = keys.map_or_else(|| needed.clone(), |keys| keys.ids().collect());
    // An object that a list lacks can need any key. One with an unknown key has been counted.
    missing.retain(|error| !matches!(error, Error::WrongKey { .. }));
    if missing.is_empty() {
        rows.extend(held.difference(&needed).map(|id| KeyRow {
            key_id: Some(id.to_string()),
            ..KeyRow::default()
        }));
    }
    print_rows(global.output, &rows, COLUMNS, CSV_COLUMNS);
    let lacking: Vec<String> = needed.difference(&held).map(ToString::to_string).collect();
    if !lacking.is_empty() {
        return Err(Failure::refused(format!(
            "the key file lacks {}",
            lacking.join(" and ")
        )));
    }
    if let Some(error) = missing.first() {
        return Err(Failure::refused(format!(
            "the backups may need further keys, so keep all: {error}"
        )));
    }
    Ok(())
}
