//! Lets the state machine decide about one transaction of the books: its amounts, the form of its refunds, and whether it needs force.
//!
//! A node applies the limits to each group of postings, which sees the effects of the earlier ones. So each group is played alone.

use std::ops::Range;

use quorate_interchange::Problem;
use quorate_machine::kinds::Kind;
use quorate_machine::notes::{Intent, Label, Role};
use quorate_machine::postings::{Posting, PostingTerms, Tie};
use quorate_machine::{
    AccountRef, Adjustment, Command, Fault, NewTransfer, Position, Refusal, Step, TransferResult,
    decimal, id,
};

use super::chart::{Chart, ChartLedger};
use super::lapses::Lapses;
use super::transaction::{BookPosting, BookTransaction, CREDIT, DEBIT, WithParts};
use super::transfers::Transfers;
use crate::cli::import::rehearsal::{Effect, Rehearsal, Trial};
use crate::cli::import::scratch::Stored;

/// The reason why no node would accept a transaction, even with force.
pub enum Unplayable {
    Wrong(Problem),
    Overflows,
    /// It refers to a posting whose own problem is reported.
    FollowsWrongRow,
    Failed(Fault),
}

impl From<Fault> for Unplayable {
    fn from(fault: Fault) -> Unplayable {
        Unplayable::Failed(fault)
    }
}

/// Applies `transaction` to the rehearsal, and completes its postings. It `is_counted` if the sums from the cluster contain it.
/// Returns true if a group is now forced that the file does not force.
pub fn play(
    chart: &mut Chart,
    transfers: &mut Transfers,
    lapses: &mut Lapses,
    transaction: &mut BookTransaction,
    is_counted: bool,
) -> Result<bool, Unplayable> {
    // A hold can need a void that no row has.
    let is_referred = transaction
        .postings
        .iter()
        .any(|posting| posting.last_step.is_some() || posting.kind == Kind::Hold);
    if is_counted
        && !is_referred
        && transaction
            .postings
            .iter()
            .all(|posting| posting.of.is_none())
    {
        return Ok(false);
    }
    let (rehearsal, mut first, mut is_forced) = (&mut chart.rehearsal, 0, false);
    while first < transaction.postings.len() {
        let added = transaction.postings[first + 1..]
            .iter()
            .take_while(|next| next.is_added);
        let places = first..first + 1 + added.count();
        let left = resolve_amounts(rehearsal, &mut transaction.postings[places.clone()])?;
        let head = &transaction.postings[first];
        if head.has_late_step && left > 0 && lapses.release(rehearsal)? {
            continue;
        }
        if head.of.is_none() && head.label.role.is_some() {
            let why =
                "a fee or a split must follow its payment or capture, and the fee must come first";
            return Err(Unplayable::Wrong(Problem::new(head.line, why)));
        }
        check_held(
            head,
            "held_before",
            [head.held[0], Some(left)],
            &chart.ledgers,
        )?;
        let held = if head.kind == Kind::Refund { 0 } else { left };
        let is_overtaken = head.is_overtaken;
        let mut group = Group {
            at: transaction.position(first),
            effect: if is_counted {
                Effect::Counted { held }
            } else {
                Effect::New
            },
            postings: &mut transaction.postings[places.clone()],
            refunded_parts: Vec::new(),
        };
        if !group.find_refunded_parts(rehearsal, transfers)? {
            separate(transfers, transaction, places)?;
            continue;
        }
        let is_stated = group.postings.iter().any(|posting| posting.label.is_forced);
        let mut trial = group.attempt(rehearsal, is_stated)?;
        if refusal(&trial).is_some() && lapses.release(rehearsal)? {
            trial = group.attempt(rehearsal, is_stated)?;
        }
        let needs_force = !is_stated && refusal(&trial).is_some();
        if needs_force {
            trial = group.attempt(rehearsal, true)?;
        }
        if let Some((place, refusal)) = refusal(&trial) {
            let place = places.start + place.min(places.len() - 1);
            return Err(explain(
                refusal,
                chart,
                transfers,
                &transaction.postings[..=place],
            )?);
        }
        assert_eq!(
            trial.amounts.len(),
            places.len(),
            "the machine has made the postings of the file"
        );
        group.postings[0].label.is_forced = is_stated || needs_force;
        if is_overtaken {
            // The money has moved as in the cluster. What is left of the hold must still follow the books.
            rehearsal.commit(trial, false)?;
            group.effect = Effect::Counted { held };
            trial = group.attempt(rehearsal, true)?;
        }
        rehearsal.commit(trial, is_referred)?;
        let head = &group.postings[0];
        if let (Some(of), stated @ Some(_)) = (&head.of, head.held[1]) {
            check_held(
                head,
                "held_after",
                [stated, rehearsal.left(of.at)?],
                &chart.ledgers,
            )?;
        }
        (first, is_forced) = (places.end, is_forced || needs_force);
    }
    Ok(is_forced)
}

/// Fails if the row of `step` states another amount in `column` than the rehearsal has found.
fn check_held(
    step: &BookPosting,
    column: &str,
    amounts: [Option<u128>; 2],
    ledgers: &[ChartLedger],
) -> Result<(), Unplayable> {
    match amounts {
        [Some(stated), Some(found)] if stated != found => {
            let scale = ledgers[step.ledger].row.scale;
            let [stated, found] = [stated, found].map(|amount| decimal::format(amount, scale));
            let why = format!("{column} is {stated}, but the rows up to here give {found}");
            Err(Unplayable::Wrong(Problem::new(step.line, why)))
        }
        _ => Ok(()),
    }
}

/// Gives the steps without an amount all that is left. Returns what is left for the first one.
fn resolve_amounts(
    rehearsal: &mut Rehearsal,
    group: &mut [BookPosting],
) -> Result<u128, Unplayable> {
    let mut left = 0;
    for posting in group.iter_mut().rev() {
        left = match &posting.of {
            Some(of) => rehearsal.left(of.at)?.ok_or(Unplayable::FollowsWrongRow)?,
            None => 0,
        };
        if posting.amount == 0 && posting.kind != Kind::Adjust {
            posting.amount = left;
        }
    }
    Ok(left)
}

/// Makes the refunds of parts at these `places` postings of their own, because no request for the whole would give them.
fn separate(
    transfers: &mut Transfers,
    transaction: &mut BookTransaction,
    places: Range<usize>,
) -> Stored {
    for posting in &mut transaction.postings[places] {
        (posting.part_of, posting.is_added) = (None, false);
    }
    // A later reversal of this refund must leave them alone too.
    transfers.by_id.put(&*transaction.id, transaction.clone())
}

/// Returns the place of the posting that the machine has refused, and the reason.
fn refusal(trial: &Trial) -> Option<(usize, Refusal)> {
    trial
        .results
        .iter()
        .enumerate()
        .find_map(|(place, result)| match *result {
            TransferResult::Refused(refusal) if refusal != Refusal::ChainFailed => {
                Some((place, refusal))
            }
            _ => None,
        })
}

/// The postings that one posting of a request stands for.
struct Group<'t> {
    postings: &'t mut [BookPosting],
    at: Position,
    effect: Effect,
    /// For a refund with its parts, the parts of the payment that a node would try to return. Some may get nothing.
    refunded_parts: Vec<(Position, BookPosting)>,
}

impl Group<'_> {
    /// Finds the form of one refund that gives the postings of this group, if it has refunds of parts. Returns false if there is none.
    fn find_refunded_parts(
        &mut self,
        rehearsal: &mut Rehearsal,
        transfers: &Transfers,
    ) -> Stored<bool> {
        let count = self
            .postings
            .iter()
            .take_while(|posting| posting.kind == Kind::Refund)
            .count();
        let (2.., Some(of)) = (count, self.postings[0].of.clone()) else {
            return Ok(true);
        };
        let payment = transfers
            .by_id
            .get(&of.transaction)?
            .expect("references are checked");
        for keeps_fee in [false, true] {
            let later = (of.place() + 1..).zip(&payment.postings[of.place() + 1..]);
            let parts = later
                .take_while(|(_, part)| part.part_of == Some(of.place()))
                .filter(|(_, part)| !(keeps_fee && part.label.role == Some(Role::Fee)));
            self.refunded_parts = parts
                .map(|(place, part)| (payment.position(place), part.clone()))
                .collect();
            let trial = self.attempt(rehearsal, true)?;
            let parts = self
                .refunded_parts
                .iter()
                .map(|(at, part)| (*at, part.code));
            let tried = [(of.at, payment.postings[of.place()].code)]
                .into_iter()
                .chain(parts)
                .zip(&trial.results);
            let made = Vec::from_iter(
                tried
                    .filter(|(_, result)| result.position().is_some())
                    .map(|(earlier, _)| earlier),
            );
            let rows = || self.postings[..count].iter().zip(&made).zip(&trial.amounts);
            let is_same = made.len() == count
                && rows().all(|((row, (at, _)), amount)| {
                    row.of.as_ref().is_some_and(|of| of.at == *at) && row.amount == *amount
                });
            let inherits_codes = rows().all(|((row, (_, code)), _)| row.code == *code);
            if is_same
                && (inherits_codes || rows().all(|((row, _), _)| row.code == self.postings[0].code))
            {
                self.postings[0].with_parts = Some(WithParts {
                    keeps_fee,
                    inherits_codes,
                });
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Tries the command that a node makes of this group. Names and codes decide nothing, so it has none.
    fn attempt(&self, rehearsal: &mut Rehearsal, is_forced: bool) -> Stored<Trial> {
        let head = &self.postings[0];
        let posting = |of: &BookPosting, [debit, credit]: [usize; 2], amount, step, tie| Posting {
            transfer: NewTransfer {
                id: "t",
                debit: AccountRef::Number(of.numbers[debit]),
                credit: AccountRef::Number(of.numbers[credit]),
                amount,
                code: 0,
                linked: true,
                metadata: "",
                step,
            },
            terms: PostingTerms {
                label: Label {
                    role: of.label.role,
                    is_forced,
                    is_reversal: head.label.is_reversal,
                    ..Label::default()
                },
                tie,
                ..PostingTerms::default()
            },
        };
        let step = match (head.kind, head.of.as_ref().map(|of| of.at)) {
            // A capture with excess moves money as a transfer does once its hold has ended.
            (Kind::Capture, _) if head.is_overtaken && self.effect == Effect::New => Step::Transfer,
            (Kind::Adjust, Some(of)) => Step::Adjust {
                of,
                how: head.adjustment.unwrap_or(Adjustment::To),
                lasts_ns: 0,
            },
            (Kind::Capture, Some(of)) => Step::Capture {
                excess: head.excess,
                of,
                keep: head.keep,
            },
            (Kind::Void, Some(of)) => Step::Void { of },
            (Kind::Refund, Some(of)) => Step::Refund { of },
            (Kind::Hold, _) => Step::Hold { lasts_ns: 0 },
            _ => Step::Transfer,
        };
        let mut postings = vec![posting(
            head,
            [DEBIT, CREDIT],
            head.amount,
            step,
            Tie::First,
        )];
        postings[0].terms.label.intent = head.intent(is_forced);
        for (of, part) in &self.refunded_parts {
            postings.push(posting(
                part,
                [CREDIT, DEBIT],
                0,
                Step::Refund { of: *of },
                Tie::Part,
            ));
        }
        for added in self.postings[1..]
            .iter()
            .filter(|added| added.kind == Kind::Transfer)
        {
            // The fee of a bank is no part.
            let tie = if added.part_of.is_some() {
                Tie::Part
            } else {
                Tie::First
            };
            postings.push(posting(
                added,
                [DEBIT, CREDIT],
                added.amount,
                Step::Transfer,
                tie,
            ));
        }
        let ids = Vec::from_iter((2..=postings.len()).map(|number| id::posting("t", number)));
        for (posting, id) in postings[1..].iter_mut().zip(&ids) {
            posting.transfer.id = id;
        }
        postings[ids.len()].transfer.linked = false;
        rehearsal.attempt(Command::Postings(postings), self.at, self.effect)
    }
}

/// Words the `refusal` of the last of these `postings` for the author of the file.
fn explain(
    refusal: Refusal,
    chart: &Chart,
    transfers: &Transfers,
    postings: &[BookPosting],
) -> Stored<Unplayable> {
    let (posting, before) = postings.split_last().expect("one was refused");
    let of = posting.of.as_ref().map(|of| of.id()).unwrap_or_default();
    let earlier = posting
        .of
        .as_ref()
        .map(|of| transfers.posting(of))
        .transpose()?;
    let why = match (refusal, earlier) {
        (Refusal::AmountOverflow, _) => return Ok(Unplayable::Overflows),
        (Refusal::AccountsMustDiffer, _) => "the two accounts are the same".to_owned(),
        (Refusal::LedgerMismatch, _) => "the two accounts belong to different ledgers".to_owned(),
        (Refusal::PartsExceedPayment, _) => {
            "the fee and the splits are more than the payment".to_owned()
        }
        (Refusal::HoldEnded { .. }, _) if posting.kind == Kind::Adjust => {
            format!("{of} has ended, so it cannot be raised or extended: make this row a new hold")
        }
        (Refusal::HoldEnded { .. }, _) => format!(
            "{of} has ended: a capture that leaves the rest held needs keep, and one after the end needs excess"
        ),
        (Refusal::ExceedsHold { remaining }, _) => format!(
            "only {} is left of {of}: a capture above its hold needs excess",
            decimal::format(remaining, chart.ledgers[posting.ledger].row.scale)
        ),
        (Refusal::ExceedsRemaining { remaining }, _) => {
            format!(
                "only {} is left of {of}",
                decimal::format(remaining, chart.ledgers[posting.ledger].row.scale)
            )
        }
        (Refusal::WrongKind, _) if posting.kind != Kind::Refund => format!("{of} is no hold"),
        (Refusal::WrongKind, Some(earlier)) if !earlier.moves() => {
            format!("{of} has moved no money: a refund of a hold must name its capture")
        }
        (Refusal::WrongKind, Some(earlier))
            if posting.label.is_reversal && earlier.kind != Kind::Refund =>
        {
            format!("{of} is no refund, so it cannot be reversed")
        }
        (Refusal::WrongKind, _) if posting.label.intent == Some(Intent::Chargeback) => {
            format!("{of} is no payment, so it has no chargeback")
        }
        (other, _) => format!("a node would refuse this row with {}", other.code()),
    };
    // The column `fee` gives a row a second posting.
    let subject = if before.last().is_some_and(|last| last.line == posting.line) {
        "the fee: "
    } else {
        ""
    };
    Ok(Unplayable::Wrong(Problem::new(
        posting.line,
        format!("{subject}{why}"),
    )))
}
