//! Tells chargebacks from other refunds, and open disputes from won ones.

use std::slice;

use quorate_machine::id::UNDO_PREFIX;
use quorate_machine::kinds::{Dispute, Kind};
use quorate_machine::notes::Note;
use quorate_machine::{Fault, Position};

use super::TransferRow;
use super::reading::Reading;

/// Maximum number of refunds of one payment that are searched for a refund of their own.
const REFUNDS_MAX: usize = 1000;

impl Reading<'_> {
    /// Returns the state of the dispute if `row` is a chargeback: a forced refund of a payment that is no part of an undo.
    pub fn dispute(&self, row: &TransferRow, note: &Note) -> Result<Option<Dispute>, Fault> {
        let is_forced_refund =
            note.label.is_forced && row.is_posted() && row.kind() == Kind::Refund;
        if !is_forced_refund || note.label.role.is_some() || row.id.starts_with(UNDO_PREFIX) {
            return Ok(None);
        }
        let earlier = row.step.as_ref().and_then(|step| step.step.of());
        let mut is_of_payment = false;
        self.recorded_rows(earlier.as_slice(), |earlier| {
            is_of_payment = earlier.kind() != Kind::Refund
        })?;
        let is_back = self.refunded(slice::from_ref(row))? == [Some(row.amount)];
        Ok(is_of_payment.then_some(if is_back { Dispute::Won } else { Dispute::Open }))
    }

    /// Returns a refund of a refund of `payment` of which something is left. The payer has thus paid again, although the
    /// payment counts as refunded.
    pub fn repayment_of(&self, payment: Position) -> Result<Option<TransferRow>, Fault> {
        if !self.core.has_steps(payment)? {
            return Ok(None);
        }
        for refund in self.core.later_steps(payment, REFUNDS_MAX)? {
            if !self.core.has_steps(refund.at)? {
                continue;
            }
            let later = self
                .core
                .later_steps(refund.at, REFUNDS_MAX)?
                .into_iter()
                .map(|step| step.at);
            let rows =
                self.transfers_at(&Vec::from_iter(later.filter(|at| at.index <= self.index)))?;
            for (refunded, row) in self.refunded(&rows)?.into_iter().zip(rows) {
                if refunded.is_some_and(|refunded| refunded < row.amount) {
                    return Ok(Some(row));
                }
            }
        }
        Ok(None)
    }
}
