//! The forced refunds of 0.1.5 and 0.1.6 do not state whether they are chargebacks. `tests/formats/0.1.6` has such refunds. Their ids
//! decide, as for a request to 0.1.7 that states nothing.

use crate::commands::notes::{Label, Statement};
use crate::id::UNDO_PREFIX;

/// Returns whether a refund says that it is no part of a dispute. `quorate undo` says this by its ids.
pub(crate) fn denies_dispute(id: &str, label: &Label) -> bool {
    label.statement.map_or_else(
        || id.starts_with(UNDO_PREFIX),
        |said| said == Statement::NoChargeback,
    )
}
