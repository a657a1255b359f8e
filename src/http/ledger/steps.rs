//! Finds the steps of payments for a list.
//!
//! A late match can have an early step, so each page finds the positions of all steps before it
//! reads its own. [`STEPS_MAX`] bounds that work.

use quorate_machine::{Position, id};
use quorate_storage::state::{At, PaymentSteps};

use crate::app::blocking;
use crate::core::{ApiError, ClientRequest, Code, Permitted, Place, Result};
use crate::ledger::transfer_row::check_seen;
use crate::ledger::transfer_scan::{ROWS, Scan, step};

/// Name of the parameter that adds the steps to a search.
pub const STEPS: &str = "steps";
/// Maximum number of steps in one list.
const STEPS_MAX: usize = 10_000;

/// Makes `scan` list the payment that contains the transfer `name`. `page` is the log index of the
/// earlier pages.
pub async fn of_transfer(
    scan: Scan,
    name: &str,
    page: Option<u64>,
    call: &ClientRequest,
    permit: &Permitted,
) -> Result<Scan> {
    let (view, id) = (scan.view().clone(), id::named_transfer(name).to_owned());
    let At { index, value } = blocking(move || view.transfer(&id)).await?;
    let absent = || ApiError::absent(Code::TransferNotFound, name, index, permit);
    let row = value.ok_or_else(absent)?;
    check_seen(call, &row)?;
    let known = Vec::from_iter((row.refusal == 0).then_some(row.position));
    let pin = page.unwrap_or(index);
    let steps = find(&scan, known, pin).await?.ok_or_else(|| {
        let detail =
            format!("{name} has more than {STEPS_MAX} steps: list the transfers of its accounts");
        ApiError::invalid(Place::parameter("id"), detail)
    })?;
    Ok(scan.of_steps(steps, pin))
}

/// Makes `scan`, a search by metadata, list all steps of its matches.
pub async fn of_matches(scan: Scan, permit: &Permitted) -> Result<Scan> {
    let too_many = || {
        let detail = format!(
            "the search meets more than {STEPS_MAX} transfers: narrow it with \"from\" and \"to\", \
             or leave out \"steps\""
        );
        ApiError::invalid(Place::parameter(STEPS), detail)
    };
    let (mut search, mut known) = (scan.with_holds(), Vec::new());
    for _ in 0..STEPS_MAX / ROWS {
        let found;
        (search, found) = step(search, ROWS).await?;
        let pin = search.pin();
        let absent = || ApiError::absent(Code::AccountNotFound, search.account(), pin, permit);
        let found = found.ok_or_else(absent)?;
        known.extend(found.rows.iter().map(|row| row.position));
        if found.more.is_none() {
            let mut steps = find(&scan, known, pin).await?.ok_or_else(too_many)?;
            steps.complete_ns = steps.complete_ns.max(search.complete_ns().unwrap_or(0));
            return Ok(scan.of_steps(steps, pin));
        }
    }
    Err(too_many())
}

async fn find(scan: &Scan, known: Vec<Position>, pin: u64) -> Result<Option<PaymentSteps>> {
    let view = scan.view().clone();
    blocking(move || view.steps(&known, pin, STEPS_MAX)).await
}
