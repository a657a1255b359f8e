//! Finds the imported transactions that an export leaves out together with their reversals.

use std::collections::BTreeMap;

use quorate_machine::day::Day;

use crate::cli::import::{Posted, date_of};
use crate::cli::output::note;

/// Reversals that wait for their transactions, by the ids of these. The list begins with the newest transaction.
#[derive(Default)]
pub struct Reversals(BTreeMap<String, Posted>);

impl Reversals {
    /// Takes the next older transaction. Returns those that the export shows now, the newest first.
    pub fn add(&mut self, posted: Posted) -> Vec<Posted> {
        if let Some(id) = posted.reverses() {
            self.0.insert(id.to_owned(), posted);
            return Vec::new();
        }
        let Some(reversal) = self.0.remove(posted.id()) else {
            return vec![posted];
        };
        if total(&reversal) != total(&posted) {
            note(&format!(
                "warning: an import counts {} as undone, but its reversal has another amount. The export has both",
                posted.id()
            ));
        }
        let pair = [reversal, posted];
        if cancels_out(&pair) {
            Vec::new()
        } else {
            pair.into()
        }
    }

    /// Returns the reversals whose transactions the list lacks, such as those of another period.
    pub fn finish(self) -> Vec<Posted> {
        self.0.into_values().collect()
    }
}

fn total(posted: &Posted) -> u128 {
    let amounts = posted.transfers.iter().map(|transfer| transfer.amount);
    amounts.fold(0, u128::saturating_add)
}

/// Returns true if `pair` changes no balance on any day. The journal of a month must not depend on whether it is closed.
fn cancels_out(pair: &[Posted; 2]) -> bool {
    let mut changes: BTreeMap<(&str, Day), u128> = BTreeMap::new();
    for transfer in pair.iter().flat_map(|posted| &posted.transfers) {
        let day = date_of(transfer);
        let debited = changes.entry((&transfer.debit_account, day)).or_default();
        *debited = debited.wrapping_sub(transfer.amount);
        let credited = changes.entry((&transfer.credit_account, day)).or_default();
        *credited = credited.wrapping_add(transfer.amount);
    }
    changes.values().all(|change| *change == 0)
}
