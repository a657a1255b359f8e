//! Reads chargebacks and their disputes by the rules of [`quorate_machine::disputes`].

use std::slice;

use quorate_machine::Position;
use quorate_machine::disputes;
use quorate_machine::kinds::{Dispute, Kind};
use quorate_machine::notes::{ByPosition, Note};

use crate::state::read::TransferRow;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// Maximum number of refunds of one transfer that are searched.
const REFUNDS_MAX: usize = 1000;

impl Reading<'_> {
    /// Returns whether `row` is a chargeback. This never changes.
    pub fn is_chargeback(&self, row: &TransferRow, note: &Note) -> Result<bool, ReadFault> {
        let is_refund = row.is_posted() && row.kind() == Kind::Refund;
        if !is_refund || !disputes::is_chargeback(&row.id, &note.label) {
            return Ok(false);
        }
        let earlier = row.step.as_ref().and_then(|step| step.step.of());
        let mut is_of_payment = false;
        self.recorded_rows(earlier.as_slice(), |earlier| {
            is_of_payment = earlier.kind() != Kind::Refund
        })?;
        Ok(is_of_payment)
    }

    /// Returns the state of the dispute if `row` is a chargeback that is not withdrawn.
    pub fn dispute(&self, row: &TransferRow, note: &Note) -> Result<Option<Dispute>, ReadFault> {
        if !self.is_chargeback(row, note)? {
            return Ok(None);
        }
        let back = self.refunded(slice::from_ref(row))?[0].unwrap_or(0);
        let key = ByPosition::Disputes.key(row.position);
        Ok(disputes::state(
            self.lock()?.lasting_row(&key)?.as_deref(),
            row.amount - back,
        )?)
    }

    pub(crate) fn refunds_of(&self, transfer: Position) -> Result<Vec<TransferRow>, ReadFault> {
        if !self.core.has_steps(transfer)? {
            return Ok(Vec::new());
        }
        let later = self.core.later_steps(transfer, REFUNDS_MAX)?.into_iter();
        let later = later
            .map(|step| step.at)
            .filter(|at| at.index <= self.index);
        let mut rows = self.transfers_at(&Vec::from_iter(later))?;
        rows.retain(|row| row.is_posted() && row.kind() == Kind::Refund);
        Ok(rows)
    }
}
