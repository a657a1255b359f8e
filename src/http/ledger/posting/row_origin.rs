//! What a row says about the books that it comes from.

use quorate_interchange::Dated;

/// The ledger and the date that a row names.
#[derive(Clone, Debug)]
pub struct RowOrigin {
    pub ledger: Option<String>,
    pub dated: Option<Dated>,
}

impl RowOrigin {
    /// Returns `None` if the row names neither.
    pub fn new(ledger: Option<String>, dated: Option<Dated>) -> Option<Box<RowOrigin>> {
        (ledger.is_some() || dated.is_some()).then(|| Box::new(RowOrigin { ledger, dated }))
    }
}
