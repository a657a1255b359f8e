//! 0.1.3 to 0.1.6 did not list chargebacks and repayments with their payments. `tests/formats/0.1.6` has such claims.

use quorate_machine::Position;
use quorate_machine::disputes::Claim;

use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

impl Reading<'_> {
    /// Returns the claims of `payment` that the state machine does not know, because they are older than its lists.
    pub fn unlisted_claims(&self, payment: Position) -> Result<Vec<Claim>, ReadFault> {
        let mut found = Vec::new();
        let refunds = self.refunds_of(payment)?;
        for (note, refund) in self.notes(&refunds)?.iter().zip(&refunds) {
            if self.is_chargeback(refund, note)? {
                found.push(refund.position);
            }
            let later = self.refunds_of(refund.position)?;
            for (note, row) in self.notes(&later)?.iter().zip(&later) {
                found.extend((!note.label.is_reversal).then_some(row.position));
            }
        }
        let mut unlisted = Vec::new();
        for claim in found.into_iter().map(|at| Claim { payment, at }) {
            if self.lock()?.lasting_row(&claim.key())?.is_none() {
                unlisted.push(claim);
            }
        }
        Ok(unlisted)
    }
}
