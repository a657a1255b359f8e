//! The facts about the earlier transfer of a step that a response needs.

use quorate_client::api::transfers::SkippedPosting;
use quorate_machine::Step;

use crate::ledger::facts::Recorded;

/// The hold or payment that a capture, void or refund refers to, as far as a response needs it.
#[derive(Clone, Debug, Default)]
pub(super) struct Referred {
    pub(super) step: Step,
    pub(super) amount: u128,
    pub(super) is_refused: bool,
    pub(super) is_reversal: bool,
    pub(super) is_chargeback: bool,
    /// Set if it is a fee or a split, and the step is not taken for its payment too.
    pub(super) is_lone_part: bool,
    /// Set if it is a payout, and the caller has only the scope for refunds: see [`payouts`](super::payouts).
    pub(super) is_payout: bool,
    /// A reference to its first part, if the step is taken for that too.
    pub(super) first_part: Option<String>,
    /// The id of a plain refund of its refund, with which the payer has paid again.
    pub(super) repaid_by: Option<String>,
    /// Set if an earlier member of the same chain refers to this transfer, too.
    pub(super) is_shared: bool,
    /// The amount that a refund without an amount would have moved, see [`find_units`](super::reasons::find_units).
    pub(super) left: Option<u128>,
    /// This transfer, if `of` stands for more, so that the state machine can skip it.
    pub(super) posting: Option<SkippedPosting>,
    /// In the first step for a transaction, its postings that cannot have this step.
    pub(super) passed_over: Vec<SkippedPosting>,
    /// In the first step of a reversal, a reference to a refund in the transaction that it names.
    pub(super) reversible: Option<String>,
}

impl Referred {
    pub(super) fn new(earlier: &Recorded) -> Referred {
        Referred {
            step: earlier.step,
            amount: earlier.amount,
            is_refused: earlier.is_refused,
            is_reversal: earlier.note.label.is_reversal,
            is_chargeback: earlier.is_chargeback,
            ..Referred::default()
        }
    }

    /// Describes an accepted hold of this `amount`. No refusal names its duration.
    pub(super) fn hold(amount: u128) -> Referred {
        Referred {
            step: Step::Hold { lasts_ns: 0 },
            amount,
            ..Referred::default()
        }
    }

    /// Returns the error message for a capture, void or refund that names the wrong kind of transfer, such as a void of a
    /// payment. `of` is the id of the named transfer.
    pub(super) fn wrong_kind(&self, of: &str) -> String {
        let why = match self.step {
            _ if self.is_refused => "was refused, so it has neither held nor moved money",
            Step::Hold { .. } | Step::SweepHold { .. } => {
                "is a hold, which moves no money itself: name its capture in a refund, or void the hold while it is open"
            }
            Step::Void { .. } => "is a void, which neither holds nor moves money",
            Step::Capture { .. } => {
                "is not a hold, but a capture: name its hold, or refund the capture"
            }
            Step::Transfer | Step::Sweep | Step::Refund { .. } => {
                "is not a hold: its money has moved, and only a refund moves it back"
            }
        };
        format!("Transfer {of} {why}")
    }
}
