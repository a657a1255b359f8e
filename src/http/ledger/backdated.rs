//! Books that have moved in were posted long after their dates. A report of an old month by the time of posting is then empty, or
//! has all earlier months too, so its response points to `by=date`.

use std::sync::Arc;

use quorate_machine::calendar::rfc3339;
use quorate_machine::day::Day;
use quorate_machine::zone::Zone;
use quorate_storage::state::{ReadFault, Reading, TransferQuery};

/// What a report is about.
#[derive(Clone, Copy)]
pub enum Subject<'a> {
    Account(&'a str),
    Ledger(&'a str),
}

/// Returns the warning for a report of `subject` whose earliest limit is the log time `time_ns`. The subject did not exist
/// then, so `reading` must show the present.
pub fn warning(
    reading: &Reading<'_>,
    subject: Subject<'_>,
    time_ns: Option<u64>,
) -> Result<Option<String>, ReadFault> {
    let Some(time_ns) = time_ns else {
        return Ok(None);
    };
    let mut query = TransferQuery::default();
    let created_ns = match subject {
        Subject::Account(id) => {
            query.account = Some(id.to_owned());
            reading.account(id)?.map(|account| account.row.created_ns)
        }
        Subject::Ledger(id) => {
            query.ledger = Some(id.to_owned());
            reading.ledger(id)?.map(|row| row.created_ns)
        }
    };
    let Some(created_ns) = created_ns.filter(|created_ns| time_ns < *created_ns) else {
        return Ok(None);
    };
    // No offset from UTC reaches a whole day.
    let is_earlier = |date: &Day| *date < Zone::default().day(created_ns).previous();
    Ok(first_date(reading, query)?.filter(is_earlier).map(|_| {
        format!(
            "this counts transfers at their time of posting, and none was posted before {}: older books need by=date (--by date)",
            &rfc3339(created_ns)[.."2026-01-31".len()]
        )
    }))
}

/// Returns the date in the metadata of the first transfer of `query`.
fn first_date(reading: &Reading<'_>, query: TransferQuery) -> Result<Option<Day>, ReadFault> {
    let scan = reading.scan(query, reading.index(), Arc::new(|_| true));
    match scan.and_then(|mut scan| scan.next(reading, 1)) {
        Ok(first) => Ok(first
            .rows
            .first()
            .and_then(|row| Day::in_metadata(&row.metadata))),
        // The report itself may not need that file.
        Err(fault) if fault.lacks_file() => Ok(None),
        Err(fault) => Err(fault),
    }
}
