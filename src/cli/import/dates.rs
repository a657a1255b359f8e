//! Gives the transfers of a file the dates of their rows.

use std::collections::BTreeMap;
use std::time::SystemTime;

use quorate_client::api::ledgers::LedgerBody;
use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::path;
use quorate_client::{Ask, Level};
use quorate_interchange::{Transfer, keep_date};
use quorate_machine::day::Day;
use quorate_machine::units::nanos;
use quorate_machine::zone::Zone;

use super::cluster::find;
use super::rehearsal::Rehearsal;
use crate::cli::Global;
use crate::cli::format::decode;
use crate::cli::output::Result;

/// The time zone and the present day of each ledger so far, by its place in the copy.
#[derive(Default)]
pub struct Todays(BTreeMap<usize, (Zone, Day)>);

impl Todays {
    /// Adds the metadata `date` to the `rows` that would count on another day without it.
    pub async fn keep_dates(
        &mut self,
        global: &Global,
        accounts: &Rehearsal,
        rows: &mut [Transfer],
    ) -> Result {
        let mut others = Vec::new();
        for row in rows {
            let Some(dated) = row.dated else { continue };
            let Some(handle) = accounts.handles.get(&row.debit_account)? else {
                continue;
            };
            let (zone, today) = match self.0.get(&handle.ledger) {
                Some(known) => *known,
                None => read_today(global, &accounts.ledgers[handle.ledger].id).await?,
            };
            self.0.insert(handle.ledger, (zone, today));
            // A row of today gets no date, so its id need not be read.
            if dated.day(zone) != today {
                others.push((row, dated.day(zone), today));
            }
        }
        let ids = others.iter().map(|(row, ..)| row.id.as_str());
        let existing: BTreeMap<String, TransferBody> = find(global, "transfers", ids).await?;
        for (row, day, today) in others {
            let earlier = existing
                .get(&row.id)
                .and_then(|body| body.metadata.as_ref());
            keep_date(&mut row.metadata, day, today, earlier);
        }
        Ok(())
    }
}

async fn read_today(global: &Global, ledger: &str) -> Result<(Zone, Day)> {
    let answer = global
        .ask(&Ask::read(path("ledgers", ledger, ""), Level::Leader))
        .await?;
    let name = decode::<LedgerBody>(&answer)?.time_zone;
    let zone = name.as_deref().and_then(Zone::parse).unwrap_or_default();
    // A transfer without a date counts on the day of the cluster, whatever the clock of this machine says. If a proxy has removed the
    // header, no day is known to be today, and each row keeps its date.
    let now = answer
        .header("date")
        .and_then(|text| httpdate::parse_http_date(text).ok());
    let now = now.and_then(|now| now.duration_since(SystemTime::UNIX_EPOCH).ok());
    Ok((zone, now.map_or(Day::LAST, |now| zone.day(nanos(now)))))
}
