//! The results of `quorate restore` and `quorate backup`, for a file and for a target.

use std::path::Path;

use quorate_machine::text::Text;
use quorate_storage::backup::{BackupManifest, Summary};
use serde::Serialize;
use serde_json::json;

use crate::cli::Global;
use crate::cli::audit::{OfflineChange, audited};
use crate::cli::format::{Column, Csv, Format, cells_of, show, tabulate, tell};
use crate::cli::output::{Failure, Result, note, print};
use crate::cli::restored_erasures::ErasureReport;
use crate::cli::restored_tokens::TokenReport;

/// The output of `quorate restore`.
#[derive(Serialize)]
pub struct RestoreReport<'a, B> {
    pub node: u64,
    pub cluster_id: &'a str,
    pub epoch: u64,
    pub backup: B,
    #[serde(flatten)]
    pub tokens: TokenReport,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub erasures: Option<ErasureReport>,
}

impl<B: Serialize> RestoreReport<'_, B> {
    /// Prints the report, and records the restore in the audit file of `dir`. The data is that of
    /// the cluster `backup_of` at the log `index`. `details` are further lines for people.
    pub fn announce(
        &self,
        global: &Global,
        dir: &Path,
        backup_of: &str,
        index: u64,
        details: &str,
    ) {
        let &RestoreReport {
            node,
            cluster_id,
            epoch,
            ..
        } = self;
        let change = OfflineChange::Restore {
            cluster: cluster_id,
            epoch,
            backup_of,
            last_index: Text(index),
        };
        audited(dir, node, change);
        let text = format!(
            "node {node} is the only member of the new cluster {cluster_id}, epoch {epoch}, with \
             the data of cluster {backup_of} as of log index {index}\n{details}{}{}",
            self.tokens.text(),
            self.erasures
                .as_ref()
                .map(ErasureReport::text)
                .unwrap_or_default()
        );
        tell(global.output, &text, &json!(self));
        if global.output == Format::Table {
            note(
                "start the node. Hosts with the setting join then add themselves; add others with `quorate node add`",
            );
        }
    }
}

/// The output of `quorate backup verify`.
#[derive(Serialize)]
struct VerifiedBackup<'a, B> {
    #[serde(flatten)]
    backup: B,
    ok: bool,
    problems: &'a [String],
}

/// Prints the description of a verified `backup`. Fails if it has `problems`.
pub fn give_verdict(global: &Global, backup: impl Serialize, problems: &[String]) -> Result {
    let ok = problems.is_empty();
    show(
        global.output,
        &json!(VerifiedBackup {
            backup,
            ok,
            problems
        }),
    );
    if ok {
        Ok(())
    } else {
        Err(Failure::refused(problems.join("\n  ")))
    }
}

/// The description of a backup in the output of commands.
#[derive(Serialize)]
pub struct BackupReport<'a> {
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
    pub fn new(manifest: &'a BackupManifest, summary: &'a Summary) -> BackupReport<'a> {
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

/// Prints a list, with `columns` for people and `csv_columns` for programs.
pub fn print_rows<T: Serialize>(
    format: Format,
    rows: &[T],
    columns: &[Column<T>],
    csv_columns: &[Column<T>],
) {
    match format {
        Format::Table => print(&tabulate(columns, rows)),
        Format::Json => show(format, &json!({ "data": rows })),
        Format::Jsonl => rows.iter().for_each(|row| show(format, &json!(row))),
        Format::Csv | Format::Spreadsheet => {
            let mut csv = Csv::default();
            for row in rows {
                print(&csv.row(&cells_of(csv_columns, row)));
            }
        }
    }
}
