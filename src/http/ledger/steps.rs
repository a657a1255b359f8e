//! Finds the steps of payments for a list.
//!
//! A late match can have an early step, so each page finds the positions of all steps before it
//! reads its own. [`STEPS_MAX`] bounds that work.

use quorate_machine::id;
use quorate_storage::state::{PaymentSteps, Reading, TransferQuery, TransferScan};

use crate::access::Caller;
use crate::core::{ApiError, Code, Place, Result, Shown};
use crate::ledger::transfer_query::STEPS;
use crate::ledger::transfer_row::{check_seen, visibility};
use crate::ledger::transfer_stream::ROWS;

/// Maximum number of steps in one list.
const STEPS_MAX: usize = 10_000;

/// Lists the payment that contains the transfer `name`, up to the entry `last`.
pub fn of_transfer(
    reading: &Reading<'_>,
    shown: &Shown,
    name: &str,
    last: u64,
    caller: &Caller,
) -> Result<TransferScan> {
    let steps = find(reading, shown, name, last, caller)?;
    let all = reading.scan(TransferQuery::default(), last, visibility(caller))?;
    Ok(all.of_steps(steps))
}

/// Finds the steps for [`of_transfer`], among them those that `caller` may not see.
pub fn find(
    reading: &Reading<'_>,
    shown: &Shown,
    name: &str,
    last: u64,
    caller: &Caller,
) -> Result<PaymentSteps> {
    let row = reading.transfer(id::named_transfer(name))?;
    let row = row.ok_or_else(|| ApiError::absent(Code::TransferNotFound, name, shown))?;
    check_seen(caller, &row)?;
    let known = (row.refusal == 0).then_some(row.position);
    reading
        .steps(known.as_slice(), last, STEPS_MAX)?
        .ok_or_else(|| {
            let detail = format!(
                "{name} has more than {STEPS_MAX} steps: list the transfers of its accounts"
            );
            ApiError::invalid(Place::parameter("id"), detail)
        })
}

/// Lists all steps of the matches of a `search`, up to the entry `last`.
pub fn of_matches(
    reading: &Reading<'_>,
    mut search: TransferScan,
    last: u64,
) -> Result<TransferScan> {
    let too_many = || {
        let detail = format!(
            "the search meets more than {STEPS_MAX} transfers: narrow it with \"from\" and \"to\", \
             or leave out \"steps\""
        );
        ApiError::invalid(Place::parameter(STEPS), detail)
    };
    let mut known = Vec::new();
    for _ in 0..STEPS_MAX / ROWS {
        let found = search.next(reading, ROWS)?;
        known.extend(found.rows.iter().map(|row| row.position));
        if found.more.is_none() {
            let steps = reading.steps(&known, last, STEPS_MAX)?;
            return Ok(search.of_steps(steps.ok_or_else(too_many)?));
        }
    }
    Err(too_many())
}
