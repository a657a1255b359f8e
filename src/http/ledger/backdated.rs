//! Books that have moved in were posted long after their dates. A report of an old month by the time of posting is then empty, or
//! has all earlier months too, so its response points to `by=date`.

use std::sync::Arc;

use quorate_machine::Fault;
use quorate_machine::calendar::rfc3339;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use quorate_storage::state::{Reading, TransferQuery};

use crate::app::{Shared, blocking};
use crate::core::Result;

/// What a report is about.
#[derive(Clone, Copy)]
pub enum Subject<'a> {
    Account(&'a str),
    Ledger(&'a str),
}

/// Returns the warning for a report of `subject` whose earliest limit is the log time `time_ns`.
pub async fn warning(
    app: &Shared,
    subject: Subject<'_>,
    time_ns: Option<u64>,
) -> Result<Option<String>> {
    let Some(time_ns) = time_ns else {
        return Ok(None);
    };
    let (view, mut query) = (app.raft.view(), TransferQuery::default());
    match subject {
        Subject::Account(id) => query.account = Some(id.to_owned()),
        Subject::Ledger(id) => query.ledger = Some(id.to_owned()),
    }
    blocking(move || {
        let created_ns = match (&query.account, &query.ledger) {
            (Some(id), _) => view.account(id)?.value.map(|row| row.created_ns),
            (_, Some(id)) => view.ledger(id)?.value.map(|row| row.created_ns),
            (None, None) => None,
        };
        let Some(created_ns) = created_ns.filter(|created_ns| time_ns < *created_ns) else {
            return Ok(None);
        };
        let date = view.read(None, |reading| first_date(reading, query.clone()))?;
        // No offset from UTC reaches a whole day.
        let is_earlier = |date: &Day| *date < Zone::default().day(created_ns).previous();
        Ok(date.value.filter(is_earlier).map(|_| {
            format!(
                "this counts transfers at their time of posting, and none was posted before {}: older books need by=date (--by date)",
                &rfc3339(created_ns)[.."2026-01-31".len()]
            )
        }))
    })
    .await
}

/// Returns the date in the metadata of the first transfer of `query`.
fn first_date(reading: &Reading<'_>, query: TransferQuery) -> Result<Option<Day>, Fault> {
    let scan = reading.scan(query, reading.index(), Arc::new(|_| true));
    match scan.and_then(|mut scan| scan.next(reading, 1)) {
        Ok(first) => Ok(first
            .rows
            .first()
            .and_then(|row| Day::in_metadata(&row.metadata))),
        // The report itself may not need that file.
        Err(fault) if fault.archived.is_some() => Ok(None),
        Err(fault) => Err(fault),
    }
}
