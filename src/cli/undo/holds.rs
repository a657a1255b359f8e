//! Decides what a wrong step of a good hold needs.
//!
//! An adjustment is taken back by the opposite of the difference that it has made, because differences commute with the good steps
//! since. A hold that has ended cannot open again, so no undo may lower one to zero while it lacks money that wrong steps have taken.

use std::collections::HashSet;

use quorate_client::api::transfers::TransferBody;
use quorate_machine::calendar::parse_time;
use quorate_machine::kinds::{Kind, Status};

use super::incident::{Incident, undo_name, undone_author};
use super::plan::{Action, Reason, UndoPlan};
use super::tree::{Steps, left_of};

/// The reason of a lowering that must follow the undo of another transaction.
pub const WAITING: &str = "waiting";

/// A hold with its adjustments, captures and voids.
pub struct Timeline<'a> {
    incident: &'a Incident,
    hold: &'a TransferBody,
    /// The oldest first.
    steps: Vec<&'a TransferBody>,
    /// The names of the steps that this command has posted.
    undo_names: HashSet<&'a str>,
    /// The last good adjustment that has set the amount, and is not undone.
    last_amount: Option<&'a TransferBody>,
}

/// Returns how far `step` has raised its hold, and how far it has lowered it. At most one is above zero.
fn difference(step: &TransferBody) -> (u128, u128) {
    let (before, after) = step.held_before.zip(step.held_after).unwrap_or_default();
    (after.saturating_sub(before), before.saturating_sub(after))
}

fn place(step: &TransferBody) -> (u64, u32) {
    (step.created_index, step.seq)
}

fn sets_amount(step: &TransferBody) -> bool {
    step.kind() == Kind::Adjust && step.change.is_none()
}

/// Returns what a hold reserves after `step`, if it has reserved `held` before.
fn held_after(step: &TransferBody, held: u128) -> u128 {
    match (step.kind(), step.change) {
        _ if held == 0 => 0,
        (Kind::Adjust, None) => step.amount,
        (Kind::Adjust, Some(change)) if !change.is_negative => held.saturating_add(step.amount),
        (Kind::Adjust, Some(_)) => held.saturating_sub(step.amount),
        _ if step.keep == Some(true) => held.saturating_sub(step.amount),
        _ => 0,
    }
}

impl<'a> Timeline<'a> {
    /// Returns the timeline of the hold of `step`, unless a part of it is only in a missing period file.
    pub fn of(
        step: &TransferBody,
        steps: &'a Steps,
        incident: &'a Incident,
    ) -> Option<Timeline<'a>> {
        let hold = steps.parent(step)?;
        let steps = Vec::from_iter(steps.of(hold).filter(|step| step.refusal.is_none()));
        let is_whole =
            |step: &&TransferBody| step.kind() != Kind::Adjust || step.held_after.is_some();
        if !steps.iter().all(is_whole) {
            return None;
        }
        let undos = steps.iter().filter(|step| undone_author(step).is_some());
        let undo_names = HashSet::from_iter(undos.filter_map(|undo| undo.name.as_deref()));
        let last_amount = steps.iter().copied().rfind(|step| {
            sets_amount(step) && !incident.contains(step) && !undo_names.contains(&*undo_name(step))
        });
        Some(Timeline {
            incident,
            hold,
            steps,
            undo_names,
            last_amount,
        })
    }

    /// Returns whether the hold had ended before `capture`, which has therefore taken nothing from it.
    pub fn had_ended_before(&self, capture: &TransferBody) -> bool {
        let earlier = self.steps.iter().take_while(|step| step.id != capture.id);
        let end_ns = self.hold.expires_at.as_deref().and_then(parse_time);
        end_ns.is_some() && end_ns <= parse_time(&capture.created_at)
            || earlier.fold(self.hold.amount, |held, step| held_after(step, held)) == 0
    }

    /// Adds to `plan` what the `wrong` adjustment needs. Fails if its whole transaction must wait.
    pub fn add(&self, wrong: &TransferBody, plan: &mut UndoPlan) -> Result<(), Reason> {
        self.report_end(wrong, plan);
        let (hold, (raised, lowered)) = (&self.hold.id, difference(wrong));
        if raised > 0 {
            self.report_captures(wrong, plan);
        }
        if raised + lowered == 0 || self.is_undone(wrong) {
            return Ok(());
        }
        if left_of(self.hold) == 0 {
            // After a void or an expiry, the hold would reserve nothing either.
            let is_captured = self.hold.status == Status::Captured.name();
            if lowered > 0 && (wrong.held_after == Some(0) || is_captured) {
                let detail = format!(
                    "{hold} has ended without this amount, and cannot reserve it again: post a new hold"
                );
                plan.leave(wrong, Reason::new("hold_lost", detail));
            }
        } else if let Some(later) = self.replacement(wrong) {
            let detail = format!(
                "{} has set the amount of {hold} since: if that is wrong too, undo it first, and repeat this command",
                later.id
            );
            plan.leave(wrong, Reason::new("amount_replaced", detail));
        } else if lowered > 0 {
            plan.take_amount(wrong, Action::Raise(hold.clone()), lowered);
        } else if self.can_be_lowered(wrong, plan)? {
            plan.take_amount(wrong, Action::Lower(hold.clone()), raised);
        }
        Ok(())
    }

    /// Returns whether the undo of the `raise` leaves the hold open, or ends one that would have ended without the wrong steps too.
    fn can_be_lowered(&self, raise: &TransferBody, plan: &mut UndoPlan) -> Result<bool, Reason> {
        let wrong = || {
            self.steps
                .iter()
                .filter(|step| self.incident.contains(step))
        };
        let in_effect =
            || wrong().filter(|step| !self.is_undone(step) && self.replacement(step).is_none());
        // The other wrong raises can be taken back at the same time.
        let raises = in_effect().map(|step| difference(step).0);
        if left_of(self.hold) > raises.fold(0, u128::saturating_add) {
            return Ok(true);
        }
        let hold = &self.hold.id;
        if let Some(capture) = wrong().find(|step| step.kind() == Kind::Capture) {
            let detail = format!(
                "its undo could end {hold}, which lacks the amount of the wrong capture {}: raise it by that, and repeat the command",
                capture.id
            );
            plan.leave(raise, Reason::new("raise_kept", detail));
            return Ok(false);
        }
        let is_elsewhere = |step: &TransferBody| !plan.postings.contains(&step.id);
        match in_effect().find(|step| difference(step).1 > 0 && is_elsewhere(step)) {
            Some(lowering) => {
                let detail = format!(
                    "its undo could end {hold}, so it waits for the undo of {}",
                    lowering.id
                );
                Err(Reason::new(WAITING, detail))
            }
            None => Ok(true),
        }
    }

    /// Reports `wrong` if the hold still has the end that it has set, or has expired at it.
    fn report_end(&self, wrong: &TransferBody, plan: &mut UndoPlan) {
        let (hold, Some(end)) = (&self.hold.id, &wrong.expires_at) else {
            return;
        };
        let mut later = self.steps.iter().filter(|step| place(step) > place(wrong));
        if later.any(|step| step.expires_at.is_some()) {
            return;
        }
        let detail = match Status::named(&self.hold.status) {
            Some(Status::Held) => format!(
                "it has moved the end of {hold} to {end}: set the right one with `quorate transfer adjust --expires-in`"
            ),
            Some(Status::Expired) => format!(
                "{hold} has expired at {end}, the end that it has set: post a new hold if that was too early"
            ),
            _ => return,
        };
        plan.leave(wrong, Reason::new("end_kept", detail));
    }

    /// Reports the good captures that only wrong raises have made possible, if `raise` is the first of these.
    fn report_captures(&self, raise: &TransferBody, plan: &mut UndoPlan) {
        let is_wrong_raise =
            |step: &&&TransferBody| self.incident.contains(step) && difference(step).0 > 0;
        if self
            .steps
            .iter()
            .find(is_wrong_raise)
            .is_none_or(|first| first.id != raise.id)
        {
            return;
        }
        let is_good = |step: &&&TransferBody| {
            !self.incident.contains(step) && undone_author(step) != Some(&self.incident.author)
        };
        let mut held = self.hold.amount;
        for step in self.steps.iter().filter(is_good) {
            if step.amount > held && !step.excess && left_of(step) > 0 {
                let detail = format!(
                    "it takes more than {} would have reserved without {}, but has another author or time: refund what is wrong",
                    self.hold.id, raise.id
                );
                plan.leave(step, Reason::new("capture_kept", detail));
            }
            held = held_after(step, held);
        }
    }

    /// Returns whether a command has taken back `step`.
    fn is_undone(&self, step: &TransferBody) -> bool {
        self.undo_names.contains(&*undo_name(step))
    }

    /// Returns a good adjustment after `wrong` that has set the amount, so that nothing is left of earlier differences.
    fn replacement(&self, wrong: &TransferBody) -> Option<&'a TransferBody> {
        self.last_amount.filter(|step| place(step) > place(wrong))
    }
}
