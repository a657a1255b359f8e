//! A refund of a refund can mean several things, so the request must say which. These rules need only facts that never change, and
//! therefore hold at every cluster version.

use quorate_machine::Step;
use quorate_machine::notes::Intent;
use quorate_machine::postings::Tie;

use super::resolved::Resolved;
use crate::core::{ApiError, Result};
use crate::ledger::fixed_data::FixedData;

/// Refuses the `steps` for one posting of a request if it leaves their meaning open. `wrong` creates the error for a field.
pub async fn check(
    fixed: FixedData<'_>,
    steps: &[Resolved<'_>],
    wrong: impl Fn(&str, String) -> ApiError,
) -> Result<()> {
    for step in steps.iter().filter(|step| step.takes_refund_back()) {
        let of = step.reference().unwrap_or_default();
        let sent = step.requested.sent;
        let denies_reversal = sent.options().denies_reversal;
        let is_of_chargeback = step.earlier.as_ref().is_some_and(|it| it.is_chargeback);
        if is_of_chargeback {
            let is_stated = step.is_reversal() && step.intent().is_some();
            // A repetition posts nothing, so no rule that is newer than its first request may refuse it.
            if is_stated || (denies_reversal && fixed.is_recorded(&sent.id).await?) {
                continue;
            }
            let detail = format!(
                "{of} is a chargeback: write \"dispute\": \"won\" if its dispute is won, or \"reversal\": true and \
                 \"chargeback\": false if it was booked by mistake. If the payer pays again, post an ordinary transfer"
            );
            return Err(wrong("dispute", detail));
        }
        if !step.is_reversal() && !denies_reversal {
            let detail = format!(
                "{of} is a refund: write \"reversal\": true to make its payment refundable again, or false if the payer pays \
                 again and the payment stays refunded"
            );
            return Err(wrong("reversal", detail));
        }
    }
    Ok(())
}

impl Resolved<'_> {
    /// Returns whether this is a refund of a refund, unless the state machine refuses it whatever it says.
    fn takes_refund_back(&self) -> bool {
        let is_refund = |step: Step| matches!(step, Step::Refund { .. });
        is_refund(self.step)
            && self.tie() != Tie::Part
            && self.intent() != Some(Intent::Chargeback)
            && self.earlier.as_ref().is_some_and(|earlier| {
                is_refund(earlier.step) && !earlier.is_refused && !earlier.is_reversal
            })
    }
}
