//! Decides which steps reverse a wrong payment.
//!
//! The net amount that a [tree](super::tree) moves is the sum of `refundable` over its root and
//! every second generation below it. Steps for all that is left of these therefore make it zero,
//! whoever has posted the other refunds. A wrong refund within the tree of a wrong transfer needs no
//! step of its own: that step would pay the wrong transfer again.
//!
//! The undo of another token must therefore see that a tree is undone. The step for the root shows
//! this. A root with nothing left gets a [`Mark`] instead.
//!
//! A refund of a posting of this command moves the money on purpose, so it begins a tree of its own.

use std::collections::HashSet;

use quorate_client::api::transfers::{TransactionBody, TransferBody};
use quorate_client::transactions::TransferQuery;
use quorate_client::{Client, Error, Level};
use quorate_machine::calendar::rfc3339;
use quorate_machine::id::transaction_of;
use quorate_machine::kinds::{Kind, Status};

use super::holds::Timeline;
use super::incident::{Incident, UNDO_AUTHOR, UNDO_PREFIX, is_marked_for, undone_author};
use super::payments::{Grouping, PostedTransaction};
use super::plan::{Action, Mark, Reason, UndoPlan};
use super::tree::{Reader, Steps, left_of};

/// The undo of an earlier transfer that takes a wrong refund back too.
enum Cover {
    /// There is none, so the refund needs its own step.
    Missing,
    /// This command plans it.
    Planned,
    /// The command for another token or period has undone this transfer.
    Done(Box<TransferBody>),
    /// `--ledger` does not select the earlier wrong transfer.
    Unselected,
}

/// Whether a posting lets the rest of its payment be reversed.
enum Verdict {
    Proceed,
    Stay(Reason),
    /// The posting needs no step of its own, but must not be parted from the others.
    StayIfOthersMove(Reason),
}

/// Makes plans.
pub struct Planner<'a> {
    reader: Reader<'a>,
    incident: &'a Incident,
    ledger: Option<&'a str>,
    /// See [`restored_ids`]. `None` if the node refuses that list.
    restored: Option<HashSet<String>>,
}

/// Returns the ids of the transfers whose undo was taken back. Such a transfer can look untouched,
/// and this list saves reading the steps of all that do.
async fn restored_ids(client: &Client, incident: &Incident) -> Result<HashSet<String>, Error> {
    let query = TransferQuery::default()
        .metadata(UNDO_AUTHOR, &incident.author)
        .from(rfc3339(incident.from_ns).as_str());
    let mut rows = client.rows::<TransferBody>(query.ask(Level::Leader));
    let mut ids = HashSet::new();
    while let Some(undo) = rows.next().await? {
        if undo.refunded > Some(0) {
            ids.extend(undo.of_id);
        }
    }
    Ok(ids)
}

impl<'a> Planner<'a> {
    pub async fn new(
        client: &'a Client,
        incident: &'a Incident,
        ledger: Option<&'a str>,
    ) -> Result<Planner<'a>, Error> {
        let restored = match restored_ids(client, incident).await {
            Ok(ids) => Some(ids),
            Err(Error::Rejection(_)) => None,
            Err(error) => return Err(error),
        };
        Ok(Planner {
            reader: Reader::new(client),
            incident,
            ledger,
            restored,
        })
    }

    /// Returns the plan for `payment`, which counts on `date`. It has no targets if nothing is left to reverse.
    pub async fn plan(
        &self,
        payment: PostedTransaction,
        date: Option<String>,
    ) -> Result<UndoPlan, Error> {
        let first = &payment.postings[0];
        let mut plan = UndoPlan::new(&payment, date);
        if payment.grouping == Grouping::PartlyHidden {
            let detail = format!("the token may not read all postings of {}", payment.id);
            return Ok(plan.abandoned(first, Reason::new("forbidden", detail)));
        }
        let mut waiting = None;
        for wrong in payment.postings.iter().rev() {
            match self.add(wrong, &mut plan).await {
                Ok(Verdict::Proceed) => {}
                Ok(Verdict::Stay(reason)) => return Ok(plan.abandoned(wrong, reason)),
                Ok(Verdict::StayIfOthersMove(reason)) => waiting = Some((wrong, reason)),
                Err(error) => {
                    let why = format!("its steps cannot be read: {}", Reason::of(error)?.detail);
                    return Ok(plan.abandoned(wrong, stays("steps_unknown", &why)));
                }
            }
        }
        if !plan.targets.is_empty()
            && let Some((refund, reason)) = waiting
        {
            return Ok(plan.abandoned(refund, reason));
        }
        plan.arrange(&payment);
        plan.id = self.id_for(&payment, &plan).await?;
        Ok(plan)
    }

    /// Returns an id for `plan` that no remembered refusal has taken.
    async fn id_for(&self, payment: &PostedTransaction, plan: &UndoPlan) -> Result<String, Error> {
        // The position is short, whatever the id of the payment is.
        let first = &payment.postings[0];
        let stem = format!("{UNDO_PREFIX}{}.{}", first.created_index, first.seq);
        if !plan.has_fixed_amount() {
            // A remembered refusal advances the log index.
            return Ok(format!("{stem}-{}", payment.index));
        }
        // Only the id keeps a fixed amount from moving twice, so all commands must choose the same.
        let mut attempt = 1;
        loop {
            let id = format!("{stem}-try{attempt}");
            let taken = self.reader.find::<TransferBody>("transfers", &id).await?;
            if taken.is_none_or(|taken| taken.refusal.is_none()) {
                return Ok(id);
            }
            attempt += 1;
        }
    }

    /// Adds to `plan` what the posting `wrong` needs.
    async fn add(&self, wrong: &TransferBody, plan: &mut UndoPlan) -> Result<Verdict, Error> {
        match self.cover(wrong).await? {
            Cover::Missing => {}
            Cover::Planned => return Ok(Verdict::Proceed),
            Cover::Done(undone) => {
                self.check_offset(wrong, &undone, plan).await?;
                return Ok(Verdict::Proceed);
            }
            Cover::Unselected => {
                let why = "it refunds a wrong payment of another ledger: repeat the command without --ledger";
                return Ok(Verdict::StayIfOthersMove(stays("other_ledger", why)));
            }
        }
        let kind = wrong.kind();
        if matches!(kind, Kind::Adjust | Kind::Capture | Kind::Void) {
            let verdict = self.add_step_of_hold(wrong, plan).await?;
            if kind != Kind::Capture {
                return Ok(verdict);
            }
        }
        let may_be_restored = self
            .restored
            .as_ref()
            .is_none_or(|ids| ids.contains(&wrong.id));
        // A hold with a capture can have been raised to its first amount again.
        if kind != Kind::Hold && left_of(wrong) == wrong.amount && !may_be_restored {
            plan.take(wrong, Action::against(wrong));
            return Ok(Verdict::Proceed);
        }
        let steps = self.reader.steps(wrong).await?;
        Ok(if kind == Kind::Hold {
            self.add_hold(&steps, wrong, plan);
            Verdict::Proceed
        } else if wrong.reversal {
            self.add_reversal(&steps, wrong, plan)
        } else {
            self.add_tree(&steps, wrong, plan)
        })
    }

    /// Adds to `plan` what the hold of `wrong` needs. A wrong hold needs nothing here, because its own plan voids it.
    async fn add_step_of_hold(
        &self,
        wrong: &TransferBody,
        plan: &mut UndoPlan,
    ) -> Result<Verdict, Error> {
        let hold = self.reader.parent(wrong).await?;
        if hold
            .as_ref()
            .is_some_and(|hold| self.incident.contains(hold))
        {
            return Ok(Verdict::Proceed);
        }
        if wrong.kind() == Kind::Adjust || wrong.excess {
            let steps = self.reader.steps(wrong).await?;
            let timeline = Timeline::of(wrong, &steps, self.incident);
            if wrong.kind() == Kind::Adjust {
                let why = "the steps of its hold are in a missing period file";
                let added = timeline.ok_or_else(|| stays("steps_unknown", why));
                let added = added.and_then(|timeline| timeline.add(wrong, plan));
                return Ok(added.map_or_else(Verdict::Stay, |()| Verdict::Proceed));
            }
            if timeline.is_some_and(|timeline| timeline.had_ended_before(wrong)) {
                return Ok(Verdict::Proceed);
            }
        }
        let id = wrong.of_id.as_deref().unwrap_or("its hold");
        let detail = if hold.is_some_and(|hold| hold.status == Status::Held.name()) {
            format!(
                "{id} does not reserve this amount again: raise it with `quorate transfer adjust`"
            )
        } else {
            format!("{id} cannot reserve this amount again: post a new hold")
        };
        plan.leave(wrong, Reason::new("hold_lost", detail));
        Ok(Verdict::Proceed)
    }

    /// Reports `wrong` if the reports by date or by code would differ had it been undone first.
    async fn check_offset(
        &self,
        wrong: &TransferBody,
        undone: &TransferBody,
        plan: &mut UndoPlan,
    ) -> Result<(), Error> {
        // A transfer has no date if its metadata is in a missing period file.
        if wrong.date.is_some()
            && (&wrong.date, wrong.code) != (&undone.date, undone.code)
            && self.reader.steps(wrong).await?.is_in_effect(wrong)
        {
            let detail = format!(
                "the undo of {} has offset it, so the balances are right, but it still counts for its own date and code",
                undone.id
            );
            plan.leave(wrong, Reason::new("offset_elsewhere", detail));
        }
        Ok(())
    }

    fn add_hold(&self, steps: &Steps, hold: &TransferBody, plan: &mut UndoPlan) {
        plan.take(hold, Action::Void);
        let is_kept = |step: &&TransferBody| left_of(step) > 0 && !self.incident.contains(step);
        for capture in steps.of(hold).filter(is_kept) {
            let detail = format!(
                "it captures the wrong hold {}, but has another author or time: refund it if it is wrong",
                hold.id
            );
            plan.leave(capture, Reason::new("capture_kept", detail));
        }
    }

    fn add_reversal(&self, steps: &Steps, reversal: &TransferBody, plan: &mut UndoPlan) -> Verdict {
        let kept = |why| {
            Verdict::Stay(stays(
                "reversal_kept",
                &format!("{why}: refund the payment by hand"),
            ))
        };
        if let Some(undo) = steps.of(reversal).next() {
            if self
                .children(steps, undo)
                .iter()
                .any(|step| steps.is_in_effect(step))
            {
                return kept("its undo was taken back");
            }
            return Verdict::Proceed;
        }
        // A later command must be able to tell which reversal the refund belongs to.
        match steps.restored_by(reversal) {
            Some(payment) if steps.restorers_in(&plan.of, payment).eq([&reversal.id]) => {
                plan.take_amount(
                    reversal,
                    Action::RefundAgain(payment.clone()),
                    reversal.amount,
                );
                Verdict::Proceed
            }
            _ => kept(
                "it is linked to an earlier transfer, or to another reversal for the same payment",
            ),
        }
    }

    fn add_tree(&self, steps: &Steps, root: &TransferBody, plan: &mut UndoPlan) -> Verdict {
        let restored = self.restored_amount(steps, root);
        if restored == 0 {
            plan.take(root, Action::against(root));
        } else if restored != left_of(root) {
            let why =
                "it was restored after an undo, and has changed since: check its steps by hand";
            return Verdict::Stay(stays("restored", why));
        }
        let (mut unvisited, mut descendants) = (vec![root], Vec::new());
        while let Some(transfer) = unvisited.pop() {
            for refund in self.children(steps, transfer) {
                descendants.push(refund);
                for again in self.children(steps, refund) {
                    plan.take(again, Action::against(root));
                    descendants.push(again);
                    unvisited.push(again);
                }
            }
        }
        descendants.retain(|step| !self.incident.contains(step) && undone_author(step).is_none());
        if left_of(root) == 0
            && let Some(newest) = descendants.iter().max_by_key(|step| step.created_index)
            && !is_marked_for(root, newest)
            && !steps.of(root).any(|step| self.is_undo_after(step, newest))
        {
            plan.marks.push(Mark {
                transfer: root.clone(),
                index: newest.created_index,
            });
        }
        Verdict::Proceed
    }

    /// Returns how much of `transfer` is refundable again because its undo was reversed on purpose.
    fn restored_amount(&self, steps: &Steps, transfer: &TransferBody) -> u128 {
        let meant = steps.of(transfer).flat_map(|undo| {
            steps
                .of(undo)
                .filter(move |step| self.begins_tree(step, undo))
        });
        let reversals = meant.filter(|step| step.reversal && steps.is_in_effect(step));
        reversals
            .map(|step| step.amount)
            .fold(0, u128::saturating_add)
    }

    /// Returns the refunds of `transfer` that belong to its tree.
    fn children<'s>(&self, steps: &'s Steps, transfer: &TransferBody) -> Vec<&'s TransferBody> {
        Vec::from_iter(
            steps
                .of(transfer)
                .filter(|refund| !self.begins_tree(refund, transfer)),
        )
    }

    /// Returns whether `refund` takes back the undo `earlier` on purpose.
    fn begins_tree(&self, refund: &TransferBody, earlier: &TransferBody) -> bool {
        self.is_undo(earlier) && undone_author(refund).is_none() && !self.incident.contains(refund)
    }

    /// Returns whether `transfer` is a posting of this command that is not wrong itself.
    fn is_undo(&self, transfer: &TransferBody) -> bool {
        undone_author(transfer).is_some() && !self.incident.contains(transfer)
    }

    fn is_undo_after(&self, transfer: &TransferBody, earlier: &TransferBody) -> bool {
        self.is_undo(transfer) && transfer.created_index > earlier.created_index
    }

    /// Finds out whether `wrong` is a refund in the tree of a transfer that is wrong too, or that
    /// the undo of another period or token has reversed since.
    async fn cover(&self, wrong: &TransferBody) -> Result<Cover, Error> {
        let (mut refund, mut cover) = (wrong.clone(), Cover::Missing);
        while refund.kind() == Kind::Refund
            && let Some(earlier) = self.reader.parent(&refund).await?
            && !self.begins_tree(&refund, &earlier)
        {
            if self.incident.contains(&earlier) {
                // All transfers of a tree have one ledger.
                if self.selects(&earlier) {
                    return Ok(Cover::Planned);
                }
                // The oldest wrong transfer decides, because only its plan has the whole tree.
                cover = if self.selects_transaction_of(&earlier).await? {
                    Cover::Planned
                } else {
                    Cover::Unselected
                };
            }
            let mut is_undone = is_marked_for(&earlier, wrong);
            if !is_undone && earlier.refunded > Some(left_of(&refund)) {
                let steps = self.reader.steps(&earlier).await?;
                is_undone = steps
                    .of(&earlier)
                    .any(|step| self.is_undo_after(step, wrong) && steps.is_in_effect(step));
            }
            if is_undone {
                return Ok(Cover::Done(Box::new(earlier)));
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
        let id = transaction_of(&transfer.id);
        // A chain cannot be read as a whole.
        let found: Option<TransactionBody> = self.reader.find("transactions", id).await?;
        Ok(found.is_some_and(|found| found.postings.iter().any(|row| self.selects(row))))
    }
}

fn stays(code: &str, why: &str) -> Reason {
    Reason::new(
        code,
        format!("its transaction stays as it is, because {why}"),
    )
}
