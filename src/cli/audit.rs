//! Audit lines of the commands that change the data directory of a stopped node.

use std::path::Path;

use quorate_machine::text::Text;
use quorate_storage::audit::Audit;
use quorate_storage::clock::rfc3339_now;
use serde::Serialize;
use serde_json::json;

use super::output::note;

/// A change to a data directory.
#[derive(Serialize)]
#[serde(tag = "command")]
pub enum OfflineChange<'a> {
    #[serde(rename = "quorate node move --data-dir")]
    Move {
        /// The new addresses, each as `ID=PEER,URL`.
        members: Vec<String>,
    },
    #[serde(rename = "quorate recover --force-new-cluster")]
    Recover {
        cluster: &'a str,
        given_up: &'a str,
        last_index: Text<u64>,
    },
    #[serde(rename = "quorate restore")]
    Restore {
        cluster: &'a str,
        epoch: u64,
        backup_of: &'a str,
        last_index: Text<u64>,
    },
}

#[derive(Serialize)]
struct AuditLine<'a> {
    at: String,
    node: u64,
    #[serde(flatten)]
    change: OfflineChange<'a>,
}

/// Records `change` in the audit file of `dir`, the data directory of `node`. The change remains
/// valid even if the file cannot be written.
pub fn audited(dir: &Path, node: u64, change: OfflineChange<'_>) {
    let at = rfc3339_now();
    let line = json!(AuditLine { at, node, change });
    if let Err(error) = Audit::of(dir).add(&line.to_string()) {
        note(&format!(
            "done, but the audit file in {} could not be written: {error}",
            dir.display()
        ));
    }
}
