//! The results of `quorate restore` and `quorate backup verify`, for a file and for a target.

use std::path::Path;

use quorate_machine::text::Text;
use serde::Serialize;
use serde_json::json;

use crate::cli::Global;
use crate::cli::audit::{OfflineChange, audited};
use crate::cli::format::{Format, show, tell};
use crate::cli::output::{Failure, Result, note};

/// The output of `quorate restore`.
#[derive(Serialize)]
pub struct RestoreReport<'a, B> {
    pub node: u64,
    pub cluster_id: &'a str,
    pub epoch: u64,
    pub backup: B,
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
             the data of cluster {backup_of} as of log index {index}\n{details}"
        );
        tell(global.output, &text, &json!(self));
        if global.output == Format::Table {
            note("start the node, then add others with `quorate node add`");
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
