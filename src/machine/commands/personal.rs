//! The auxiliary rows of [personal metadata](crate::personal), as commands read and write them.

use super::transfers::LogPoint;
use crate::bytes::to_postcard;
use crate::fault::Fault;
use crate::personal::{self, Values, WipeDue};
use crate::record::changes::Changed;
use crate::store::Store;

/// Returns the key of the row with the values of an object.
pub(super) fn values_key(of: Changed<'_>) -> Vec<u8> {
    match of {
        Changed::Account { number, .. } => personal::account_key(number),
        Changed::Transfer { at, .. } => personal::transfer_key(at),
    }
}

/// Returns the values of an object with this `stored` metadata.
pub(super) fn values<S: Store>(
    store: &mut S,
    of: Changed<'_>,
    stored: &str,
) -> Result<Values, Fault> {
    if !personal::may_have_hashes(stored) {
        return Ok(Values::default());
    }
    Values::parse(store.row(&values_key(of))?.as_deref())
}

/// Notes that `entry` leaves a value behind in the log or in the tables.
pub(crate) fn ask_for_wipe<S: Store>(store: &mut S, entry: LogPoint) -> Result<(), Fault> {
    let LogPoint { index, time_ns } = entry;
    let due = to_postcard(&WipeDue { index, time_ns });
    store.set_row((WipeDue::ROW.to_vec(), Some(due)))
}
