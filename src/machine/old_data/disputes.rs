//! The forced refunds and reversals of 0.1.5 to 0.1.7 need not state what they mean for a dispute. `tests/formats/0.1.6` and
//! `tests/formats/0.1.7/extra` have such refunds. Their ids decide.

use crate::record::notes::{Intent, Label};

/// Returns whether a refund says that it is no part of a dispute. `quorate undo` of these releases has said this by its ids.
pub fn denies_dispute(id: &str, label: &Label) -> bool {
    label.intent.map_or_else(
        || id.starts_with("undo-"),
        |said| said == Intent::NoChargeback,
    )
}
