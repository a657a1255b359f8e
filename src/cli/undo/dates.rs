//! Keeps an undo from storing a date that can still move.
//!
//! An undo counts on the day of the wrong payment. Without an own date, that is its day of posting, which moves when its ledger gets
//! a time zone. A stored copy would stay behind, and could put the undo into another month than the payment.

use std::collections::BTreeMap;

use quorate_client::api::transfers::TransferBody;
use quorate_interchange::journal::DATE;

use super::payments::PostedTransaction;
use crate::cli::Global;
use crate::cli::output::{Result, note};
use crate::cli::past::has_time_zone;

/// Knows for each ledger so far whether it has its time zone.
#[derive(Default)]
pub struct Dates(BTreeMap<String, bool>);

fn has_own_date(row: &TransferBody) -> bool {
    row.date.as_ref() == row.metadata.as_ref().and_then(|pairs| pairs.get(DATE))
}

impl Dates {
    /// Returns the date for the undo of `payment`, if it has one that stays.
    pub async fn of(
        &mut self,
        global: &Global,
        payment: &PostedTransaction,
    ) -> Result<Option<String>> {
        let moved = || {
            payment
                .postings
                .iter()
                .filter(|row| row.refundable.is_some())
        };
        let movable = moved().filter(|row| row.date.is_some() && !has_own_date(row));
        for ledger in movable.filter_map(|row| row.ledger.as_ref()) {
            if !self.has_time_zone(global, ledger).await? {
                return Ok(None);
            }
        }
        // A transaction has one date. With the latest, no posting is taken back before it counts.
        Ok(moved().filter_map(|row| row.date.clone()).max())
    }

    async fn has_time_zone(&mut self, global: &Global, ledger: &str) -> Result<bool> {
        if let Some(known) = self.0.get(ledger) {
            return Ok(*known);
        }
        let has_zone = has_time_zone(global, ledger).await?;
        if !has_zone {
            note(&format!(
                "warning: {ledger} has no time zone, so the undo of a payment without an own date counts on its own day of posting. \
                 For the day of the payment, first run: quorate ledger set {ledger} --time-zone NAME"
            ));
        }
        self.0.insert(ledger.to_owned(), has_zone);
        Ok(has_zone)
    }
}
