//! A restore goes back to a time before some erasures of personal values. It repeats those that it can find, and names the rest.

use quorate_backup::LaterErasures;
use quorate_machine::calendar::rfc3339;
use quorate_raft::RestoredValues;
use quorate_storage::Applied;
use quorate_storage::identity::Restoring;
use serde::Serialize;

use super::output::Result;

/// What became of the erasures after the restored moment.
#[derive(Serialize)]
pub struct ErasureReport {
    /// The number of changes that have erased values again.
    repeated: u64,
    /// The operator must repeat the erasures from this time on.
    unknown_from: String,
    /// So must the operator for these transfers, once their period files are back.
    unreached_transfers: Vec<String>,
}

/// Repeats the `later` erasures in the state `applied` of `restoring`, as `node`. Returns the state afterwards, and a report if it had
/// personal values.
pub fn repeat_erasures(
    restoring: &Restoring,
    applied: &Applied,
    node: u64,
    later: impl FnOnce() -> LaterErasures,
) -> Result<(Applied, Option<ErasureReport>)> {
    let Some(mut values) = RestoredValues::open(restoring, node)? else {
        return Ok((applied.clone(), None));
    };
    let later = later();
    for erasure in &later.found {
        values.repeat(erasure)?;
    }
    let report = ErasureReport {
        repeated: values.erased,
        unknown_from: rfc3339(later.until_ns),
        unreached_transfers: std::mem::take(&mut values.unreached),
    };
    Ok((values.close()?, Some(report)))
}

impl ErasureReport {
    /// Returns the lines for people.
    pub fn text(&self) -> String {
        let mut text = format!(
            "repeated erasures of personal values: {}\nvalues that were erased from {} on are back: erase them again\n",
            self.repeated, self.unknown_from
        );
        if !self.unreached_transfers.is_empty() {
            text += &format!(
                "erase the values of these transfers again when their period files are back: {}\n",
                self.unreached_transfers.join(", ")
            );
        }
        text
    }
}
