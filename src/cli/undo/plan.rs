//! The steps that reverse one wrong payment, and the effects that stay.

use quorate_client::api::transfers::TransferBody;
use quorate_client::transactions::NewPosting;
use quorate_client::{Amount, Error};
use quorate_machine::id::{is_posting, posting};
use quorate_machine::kinds::Kind;
use quorate_machine::postings::{Refundable, refunds_of_parts};

use super::incident::undo_name;
use super::payments::{Grouping, PostedTransaction};
use super::tree::left_of;

/// The reason why something is not reversed.
#[derive(Clone, Debug)]
pub struct Reason {
    pub code: String,
    pub detail: String,
}

impl Reason {
    pub fn new(code: &str, detail: impl Into<String>) -> Reason {
        Reason {
            code: code.to_owned(),
            detail: detail.into(),
        }
    }

    /// Returns the reason in `error`, or the error if no other request would fare better.
    pub fn of(error: Error) -> Result<Reason, Error> {
        match error {
            Error::Rejection(rejection)
                if matches!(rejection.problem.status, 400 | 403 | 404 | 410 | 413) =>
            {
                Ok(Reason::new(
                    &rejection.problem.code,
                    &rejection.problem.detail,
                ))
            }
            error => Err(error),
        }
    }
}

/// The step that takes a transfer back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Void,
    Refund,
    Reverse,
    /// The transfer is a reversal, so its amount of the payment with this id is refunded again.
    RefundAgain(String),
    /// The transfer is an adjustment that has raised the hold with this id.
    Lower(String),
    /// The transfer is an adjustment that has lowered the hold with this id.
    Raise(String),
}

impl Action {
    /// Returns the action for the transfers in the tree of `root`, which is no reversal.
    pub fn against(root: &TransferBody) -> Action {
        match root.kind() {
            Kind::Hold => Action::Void,
            Kind::Refund => Action::Reverse,
            _ => Action::Refund,
        }
    }
}

/// A transfer to take back.
pub struct UndoneTransfer {
    pub transfer: TransferBody,
    pub action: Action,
    /// In minor units.
    pub amount: u128,
}

impl UndoneTransfer {
    /// Returns the step for `of`, which stands for the transfer or for its whole transaction.
    pub fn step(&self, of: &str) -> NewPosting {
        let amount = Amount::minor_units(self.amount);
        let adjust = |hold| {
            let step = NewPosting::adjust(&only(hold)).code(self.transfer.code);
            step.name(&undo_name(&self.transfer))
        };
        match &self.action {
            Action::Void => NewPosting::void(of),
            Action::Lower(hold) => adjust(hold).lower_by(amount),
            Action::Raise(hold) => adjust(hold).raise_by(amount),
            Action::Reverse => NewPosting::refund(of).reversal(),
            Action::Refund => NewPosting::refund(of),
            Action::RefundAgain(payment) => NewPosting::refund(&only(payment))
                .amount(amount)
                .code(self.transfer.code),
        }
    }
}

/// Returns the reference to the transfer `id` alone. Its parts are targets of their own.
pub fn only(id: &str) -> String {
    if is_posting(id) {
        id.to_owned()
    } else {
        posting(id, 1)
    }
}

/// Returns whether a refund of the payment at the beginning of `family` returns all that is left of its parts. It does not if an
/// earlier refund has kept some of them.
fn is_returned_by_one_refund(family: &[TransferBody]) -> bool {
    let amounts = Vec::from_iter(family.iter().map(|row| Refundable {
        whole: row.amount,
        left: left_of(row),
    }));
    let (payment, parts) = (amounts[0], &amounts[1..]);
    let returned = refunds_of_parts(payment.left, payment, parts, 0);
    returned.into_iter().eq(parts.iter().map(|part| part.left))
}

/// A wrong transfer that others have refunded completely. No step shows that it is undone, so its
/// metadata must.
pub struct Mark {
    pub transfer: TransferBody,
    /// The log index of the newest of those refunds.
    pub index: u64,
}

/// The undo of one payment.
#[derive(Default)]
pub struct UndoPlan {
    /// The id of the new transaction.
    pub id: String,
    /// The id of the payment.
    pub of: String,
    /// The ids of its postings.
    pub postings: Vec<String>,
    /// The date of the payment, unless it can still move or is known to be closed.
    pub date: Option<String>,
    /// The transfers to take back, in this order.
    pub targets: Vec<UndoneTransfer>,
    /// Set if the whole transaction stands for exactly the targets.
    is_whole: bool,
    pub marks: Vec<Mark>,
    /// The effects that stay even if the plan is posted.
    pub obstacles: Vec<(TransferBody, Reason)>,
}

impl UndoPlan {
    /// Returns a plan without an id and without targets.
    pub fn new(payment: &PostedTransaction, date: Option<String>) -> UndoPlan {
        UndoPlan {
            of: payment.id.clone(),
            postings: Vec::from_iter(payment.postings.iter().map(|row| row.id.clone())),
            date,
            ..UndoPlan::default()
        }
    }

    /// Adds all that is left of `transfer` as a target, unless that is nothing.
    pub fn take(&mut self, transfer: &TransferBody, action: Action) {
        self.take_amount(transfer, action, left_of(transfer));
    }

    /// Does the same for an `action` with a fixed `amount`.
    pub fn take_amount(&mut self, transfer: &TransferBody, action: Action, amount: u128) {
        if amount > 0 {
            self.targets.push(UndoneTransfer {
                transfer: transfer.clone(),
                action,
                amount,
            });
        }
    }

    pub fn leave(&mut self, transfer: &TransferBody, reason: Reason) {
        self.obstacles.push((transfer.clone(), reason));
    }

    /// Returns the plan that leaves the whole payment as it is, because of `transfer`.
    pub fn abandoned(mut self, transfer: &TransferBody, reason: Reason) -> UndoPlan {
        self.leave(transfer, reason);
        self.targets.clear();
        self.marks.clear();
        self
    }

    pub fn has_fixed_amount(&self) -> bool {
        self.targets.iter().any(|target| {
            matches!(
                target.action,
                Action::RefundAgain(_) | Action::Lower(_) | Action::Raise(_)
            )
        })
    }

    /// Completes a plan whose targets were added from the last posting of `payment` to the first.
    pub fn arrange(&mut self, payment: &PostedTransaction) {
        let open = || payment.postings.iter().rev().filter(|row| left_of(row) > 0);
        let mut families = payment.postings.chunk_by(|_, next| next.part_of.is_some());
        self.is_whole = payment.grouping == Grouping::Transaction
            && payment.postings.iter().all(|row| row.refundable.is_some())
            && families.all(is_returned_by_one_refund)
            && open()
                .map(|row| &row.id)
                .eq(self.targets.iter().map(|target| &target.transfer.id));
        // Voids and lowerings free money for the other steps. But a lowering must not end a hold that the plan also raises.
        let actions = Vec::from_iter(self.targets.iter().map(|target| target.action.clone()));
        self.targets.sort_by_key(|target| match &target.action {
            Action::Lower(hold) if actions.contains(&Action::Raise(hold.clone())) => 3,
            Action::Void | Action::Lower(_) => 0,
            Action::Refund | Action::Reverse | Action::RefundAgain(_) => 1,
            Action::Raise(_) => 2,
        });
    }

    /// Returns the target and the value of `of` for each step.
    pub fn steps(&self) -> Vec<(&UndoneTransfer, String)> {
        let first = &self.targets[0];
        let is_uniform = self
            .targets
            .iter()
            .all(|target| target.action == first.action);
        // With one step, the limits apply to the joint effect, so a fee can cover its payment.
        if self.is_whole && is_uniform {
            return vec![(first, self.of.clone())];
        }
        let mut targets = Vec::from_iter(&self.targets);
        // A payee needs the refunded money back before it can pay the parts again.
        let is_paid_again = |part: &&UndoneTransfer, next: &&UndoneTransfer| {
            let payee = &part.transfer.credit_account;
            let next = &next.transfer;
            let next_payee = if next.role.is_some() {
                &next.credit_account
            } else {
                &next.debit_account
            };
            part.action == Action::Reverse && part.transfer.role.is_some() && payee == next_payee
        };
        targets.chunk_by_mut(is_paid_again).for_each(<[_]>::reverse);
        Vec::from_iter(
            targets
                .into_iter()
                .map(|target| (target, only(&target.transfer.id))),
        )
    }
}
