//! Decides which refunds and voids reverse a wrong payment.
//!
//! A transfer, its refunds and their refunds form a tree. The net amount that the tree moves is the
//! sum of `refundable` over the transfer and every second generation below it. A refund of all that
//! is left of these therefore makes it zero, whoever has posted the other refunds. A wrong refund
//! within the tree of a wrong transfer needs no reversal of its own.
//!
//! A refund of a reversal moves the money on purpose, so it begins a tree of its own.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_client::ledgers::path;
use quorate_client::{Ask, Client, Error, Level};
use quorate_machine::id::{is_posting, posting};
use quorate_machine::kinds::Kind;

use super::incident::{ID_PREFIX, Incident, undone_author};
use super::payments::{Grouping, Payment};

/// Returns the kind of the step that reverses `transfer`.
fn reversal_of(transfer: &TransferBody) -> Kind {
    if transfer.kind() == Kind::Hold {
        Kind::Void
    } else {
        Kind::Refund
    }
}

/// Returns the minor units that a refund or a void of `transfer` can take.
pub fn left_of(transfer: &TransferBody) -> u128 {
    transfer.refundable.or(transfer.remaining).unwrap_or(0)
}

/// The reason why something is not reversed.
#[derive(Clone, Debug)]
pub struct Reason {
    pub code: String,
    pub detail: String,
}

impl Reason {
    fn new(code: &str, detail: impl Into<String>) -> Reason {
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

/// The reversal of one payment.
#[derive(Default)]
pub struct Plan {
    /// The id of the reversal.
    pub id: String,
    /// The id of the payment.
    pub of: String,
    /// The transfers to void or to refund, in this order.
    pub targets: Vec<TransferBody>,
    /// Set if one step on the whole transaction covers exactly the targets.
    is_whole: bool,
    /// A posting whose [`Cover`] is unselected, so that the other postings must stay too.
    waiting: Option<TransferBody>,
    /// The effects that stay even if the reversal is posted.
    pub obstacles: Vec<(TransferBody, Reason)>,
}

impl Plan {
    /// Returns `kind` and `of` for each posting of the reversal.
    pub fn steps(&self) -> Vec<(Kind, String)> {
        // In this form, the limits apply to the joint effect, so a fee can cover its payment.
        if self.is_whole {
            return vec![(Kind::Refund, self.of.clone())];
        }
        let step = |target: &TransferBody| {
            let of = if is_posting(&target.id) {
                target.id.clone()
            } else {
                posting(&target.id, 1)
            };
            (reversal_of(target), of)
        };
        self.targets.iter().map(step).collect()
    }
}

/// The steps of a payment, by the id of the transfer that they refer to.
#[derive(Default)]
struct Steps(HashMap<String, Vec<TransferBody>>);

impl Steps {
    fn of(&self, transfer: &TransferBody) -> &[TransferBody] {
        self.0.get(&transfer.id).map_or(&[], Vec::as_slice)
    }
}

/// The other reversal that takes a wrong refund back.
#[derive(Clone, Copy)]
enum Cover {
    /// There is none, so the refund needs its own.
    Missing,
    /// It was posted, or this command plans it.
    Present,
    /// It is that of a wrong payment which `--ledger` does not select. A reversal of the refund
    /// alone would pay that wrong payment again.
    Unselected,
}

/// Makes plans, and reads the other steps that they depend on.
pub struct Planner<'a> {
    client: &'a Client,
    incident: &'a Incident,
    ledger: Option<&'a str>,
    /// Neighbours often share their steps, such as the postings of a transaction.
    last_steps: RefCell<Rc<Steps>>,
}

impl<'a> Planner<'a> {
    pub fn new(client: &'a Client, incident: &'a Incident, ledger: Option<&'a str>) -> Planner<'a> {
        Planner {
            client,
            incident,
            ledger,
            last_steps: RefCell::default(),
        }
    }

    /// Returns the plan for `payment`. It has no targets if nothing is left to reverse.
    pub async fn plan(&self, payment: Payment) -> Result<Plan, Error> {
        let first = &payment.postings[0];
        // The position is short, whatever the id is. A remembered refusal advances the log index,
        // so the next attempt has a free id.
        let id = format!(
            "{ID_PREFIX}{}.{}-{}",
            first.created_index, first.seq, payment.index
        );
        let mut plan = Plan {
            id,
            of: payment.id,
            ..Plan::default()
        };
        if payment.grouping == Grouping::PartlyHidden {
            let detail = format!("the token may not read all postings of {}", plan.of);
            plan.obstacles
                .push((first.clone(), Reason::new("forbidden", detail)));
            return Ok(plan);
        }
        for wrong in payment.postings.iter().rev() {
            if let Err(error) = self.add(wrong, &mut plan).await {
                let detail = format!(
                    "its transaction stays as it is, because its steps cannot be read: {}",
                    Reason::of(error)?.detail
                );
                plan.obstacles
                    .push((wrong.clone(), Reason::new("steps_unknown", detail)));
                plan.targets.clear();
                return Ok(plan);
            }
        }
        if !plan.targets.is_empty()
            && let Some(refund) = plan.waiting.take()
        {
            let detail = "its transaction stays as it is, because it refunds a wrong payment of another ledger: repeat the command without --ledger";
            plan.obstacles
                .push((refund, Reason::new("other_ledger", detail)));
            plan.targets.clear();
            return Ok(plan);
        }
        let open = payment.postings.iter().rev().filter(|row| left_of(row) > 0);
        plan.is_whole = payment.grouping == Grouping::Transaction
            && payment.postings.iter().all(|row| row.refundable.is_some())
            && open
                .map(|row| &row.id)
                .eq(plan.targets.iter().map(|row| &row.id));
        // Voids free money for the refunds.
        plan.targets
            .sort_by_key(|target| target.kind() != Kind::Hold);
        Ok(plan)
    }

    /// Adds to `plan` what the posting `wrong` needs.
    async fn add(&self, wrong: &TransferBody, plan: &mut Plan) -> Result<(), Error> {
        let kind = wrong.kind();
        match self.cover(wrong).await? {
            Cover::Missing => {}
            Cover::Present => return Ok(()),
            Cover::Unselected => {
                plan.waiting = Some(wrong.clone());
                return Ok(());
            }
        }
        if left_of(wrong) > 0 {
            plan.targets.push(wrong.clone());
        }
        if matches!(kind, Kind::Capture | Kind::Void)
            && !self
                .earlier(wrong)
                .await?
                .is_some_and(|hold| self.incident.contains(&hold))
        {
            let hold = wrong.of_id.as_deref().unwrap_or("its hold");
            let detail = format!("{hold} cannot reserve this amount again: post a new hold");
            plan.obstacles
                .push((wrong.clone(), Reason::new("hold_lost", detail)));
        }
        if kind == Kind::Void || left_of(wrong) == wrong.amount {
            return Ok(());
        }
        let steps = self.steps(wrong).await?;
        if kind == Kind::Hold {
            let is_kept = |step: &&TransferBody| left_of(step) > 0 && !self.incident.contains(step);
            for capture in steps.of(wrong).iter().filter(is_kept) {
                let detail = format!(
                    "it captures the wrong hold {}, but has another author or time: refund it if it is wrong",
                    wrong.id
                );
                plan.obstacles
                    .push((capture.clone(), Reason::new("capture_kept", detail)));
            }
            return Ok(());
        }
        let mut unvisited = vec![wrong];
        while let Some(transfer) = unvisited.pop() {
            let refunds = self.children(&steps, transfer).into_iter();
            for again in refunds.flat_map(|refund| self.children(&steps, refund)) {
                plan.targets
                    .extend((left_of(again) > 0).then(|| again.clone()));
                unvisited.push(again);
            }
        }
        Ok(())
    }

    /// Returns the refunds of `transfer` that belong to its tree.
    fn children<'s>(&self, steps: &'s Steps, transfer: &TransferBody) -> Vec<&'s TransferBody> {
        let refunds = steps.of(transfer).iter();
        Vec::from_iter(refunds.filter(|refund| !self.begins_tree(refund, transfer)))
    }

    /// Returns whether `refund` takes back the reversal `earlier` on purpose.
    fn begins_tree(&self, refund: &TransferBody, earlier: &TransferBody) -> bool {
        self.is_reversal(earlier)
            && undone_author(refund).is_none()
            && !self.incident.contains(refund)
    }

    /// Returns whether `transfer` is a reversal that is not wrong itself.
    fn is_reversal(&self, transfer: &TransferBody) -> bool {
        undone_author(transfer).is_some() && !self.incident.contains(transfer)
    }

    /// Finds out whether `wrong` is a refund in the tree of a transfer that is wrong too, or that
    /// the undo of another period or token has reversed since.
    async fn cover(&self, wrong: &TransferBody) -> Result<Cover, Error> {
        let (mut refund, mut cover) = (wrong.clone(), Cover::Missing);
        while refund.kind() == Kind::Refund
            && let Some(earlier) = self.earlier(&refund).await?
            && !self.begins_tree(&refund, &earlier)
        {
            if self.incident.contains(&earlier) {
                // All transfers of a tree have one ledger.
                if self.selects(&earlier) {
                    return Ok(Cover::Present);
                }
                // The oldest wrong transfer decides, because only its plan has the whole tree.
                cover = if self.selects_transaction_of(&earlier).await? {
                    Cover::Present
                } else {
                    Cover::Unselected
                };
            }
            let is_later_reversal = |other: &TransferBody| {
                other.created_index > wrong.created_index
                    && self.is_reversal(other)
                    && left_of(other) > 0
            };
            if earlier.refunded > Some(refund.amount) {
                let steps = self.steps(&earlier).await?;
                if steps.of(&earlier).iter().any(is_later_reversal) {
                    return Ok(Cover::Present);
                }
            }
            refund = earlier;
        }
        Ok(cover)
    }

    /// Returns whether `transfer` meets the option `--ledger`.
    fn selects(&self, transfer: &TransferBody) -> bool {
        self.ledger.is_none() || transfer.ledger.as_deref() == self.ledger
    }

    /// Returns whether a posting of the same transaction is known to meet the option `--ledger`.
    async fn selects_transaction_of(&self, transfer: &TransferBody) -> Result<bool, Error> {
        let id = transfer.id.split('/').next().unwrap_or_default();
        let ask = Ask::read(path("transactions", id, ""), Level::Leader);
        let answer = match self.client.ask(&ask).await {
            Ok(answer) => answer,
            // A chain cannot be read as a whole.
            Err(error) if error.code() == Some("transfer_not_found") => return Ok(false),
            Err(error) => return Err(error),
        };
        let transaction: TransactionBody =
            serde_json::from_slice(&answer.body).map_err(|why| Error::Protocol(why.to_string()))?;
        Ok(transaction.postings.iter().any(|row| self.selects(row)))
    }

    /// Reads the transfer that `step` refers to, unless its id is only in a missing period file.
    async fn earlier(&self, step: &TransferBody) -> Result<Option<TransferBody>, Error> {
        let Some(id) = &step.of_id else {
            return Ok(None);
        };
        let ask = Ask::read(path("transfers", id, ""), Level::Leader).with_details();
        let answer = self.client.ask(&ask).await?;
        serde_json::from_slice(&answer.body).map_err(|why| Error::Protocol(why.to_string()))
    }

    async fn steps(&self, transfer: &TransferBody) -> Result<Rc<Steps>, Error> {
        let last = self.last_steps.borrow().clone();
        if last.0.contains_key(&transfer.id) {
            return Ok(last);
        }
        let ask = Ask::read(path("transfers", &transfer.id, "/steps"), Level::Leader);
        let mut rows = self.client.rows::<TransferBody>(ask.with_details());
        let mut steps = Steps::default();
        while let Some(step) = rows.next().await? {
            steps.0.entry(step.id.clone()).or_default();
            if let Some(of) = step.of_id.clone() {
                steps.0.entry(of).or_default().push(step);
            }
        }
        let steps = Rc::new(steps);
        self.last_steps.replace(steps.clone());
        Ok(steps)
    }
}
