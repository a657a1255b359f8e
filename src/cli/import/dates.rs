//! Gives the transfers of a file the dates of their rows.

use std::collections::BTreeMap;

use quorate_client::Client;
use quorate_client::api::ledgers::LedgerBody;
use quorate_client::api::transfers::TransferBody;
use quorate_interchange::{Transfer, keep_date};
use quorate_machine::zone::Zone;
use quorate_storage::clock;

use super::accounts::Accounts;
use super::whole::find;
use crate::cli::Global;
use crate::cli::output::Result;

/// Adds the metadata `date` to the `rows` that would count on another day without it.
pub async fn keep_dates(
    global: &Global,
    client: &Client,
    accounts: &Accounts,
    rows: &mut [Transfer],
) -> Result {
    let ledger_of = |row: &Transfer| {
        let account = accounts.0.get(&row.debit_account);
        row.dated
            .and(account)
            .map(|body| body.account.ledger.as_str())
    };
    let ledgers: BTreeMap<String, LedgerBody> =
        find(global, client, "ledgers", rows.iter().filter_map(ledger_of)).await?;
    let now_ns = clock::now_ns();
    let days = |row: &Transfer| {
        let name = ledgers.get(ledger_of(row)?)?.time_zone.as_deref();
        let zone = name.and_then(Zone::parse).unwrap_or_default();
        Some((row.dated?.day(zone), zone.day(now_ns)))
    };
    // A row of today gets no date, so its id need not be read.
    let has_other_day = |row: &&Transfer| days(row).is_some_and(|(day, today)| day != today);
    let ids = rows.iter().filter(has_other_day).map(|row| row.id.as_str());
    let existing: BTreeMap<String, TransferBody> = find(global, client, "transfers", ids).await?;
    for row in rows {
        if let Some((day, today)) = days(row) {
            let earlier = existing
                .get(&row.id)
                .and_then(|body| body.metadata.as_ref());
            keep_date(&mut row.metadata, day, today, earlier);
        }
    }
    Ok(())
}
