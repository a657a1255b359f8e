//! Chargebacks and their disputes.
//!
//! A *chargeback* is a forced refund with which a bank takes a payment back. Its dispute is open until all its money has
//! come back, which wins it, or until [`DisputeCommand::Lose`]. A reversal that is no part of a dispute *withdraws* a wrong
//! chargeback, which then has no state.
//!
//! The server proposes a refund that concerns a dispute only with a [`Intent`]. One without it is from an old log.
//!
//! A *repayment* is a refund of a refund that is no reversal. Chargebacks and repayments are the *claims* of a payment.
//!
//! Positions in keys are big-endian.
//!
//! | key | value |
//! |---|---|
//! | `P`, position of a payment, position of its claim | empty |
//! | `Q`, position of a chargeback | its [`Dispute`] after the last change, or none if it is withdrawn, encoded with `postcard` |

pub(super) mod old_data;

use serde::{Deserialize, Serialize};

use super::change_index::{self, Subject};
use super::cluster_version;
use crate::bytes::to_postcard;
use crate::fault::Fault;
use crate::new_transfer::NewTransfer;
use crate::old_data::disputes::denies_dispute;
use crate::position::Position;
use crate::record::Record;
use crate::record::kinds::Dispute;
use crate::record::notes::{ByPosition, Intent, Label, Note};
use crate::record::step::Step;
use crate::reply::{Obstacle, Refusal, Reply, TransferResult};
use crate::since;
use crate::store::{Store, parse_row};

/// A chargeback or a repayment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Claim {
    /// Position of the payment.
    pub payment: Position,
    /// Position of the chargeback or the repayment.
    pub at: Position,
}

impl Claim {
    /// Returns the key of the row that lists this claim.
    pub fn key(self) -> Vec<u8> {
        [claims_key(self.payment), self.at.key_bytes().to_vec()].concat()
    }
}

fn claims_key(payment: Position) -> Vec<u8> {
    [b"P", &payment.key_bytes()[..]].concat()
}

/// A command about disputes that moves no money.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DisputeCommand {
    /// Ends the open disputes of the chargebacks among these transfers as lost. A repetition changes nothing.
    Lose(Vec<Position>),
    /// Lists claims from before [`since::DISPUTES`]. The state machine cannot search for them, so the leader proposes
    /// this before the first command that depends on them.
    Recall(Vec<Claim>),
}

impl DisputeCommand {
    pub(super) fn execute<S: Store>(&self, store: &mut S) -> Result<Reply, Fault> {
        match self {
            DisputeCommand::Lose(transfers) => lose(store, transfers),
            DisputeCommand::Recall(claims) => {
                for claim in claims {
                    if store.row(&claim.key())?.is_none() {
                        list(store, *claim)?;
                    }
                }
                Ok(Reply::Changed)
            }
        }
    }
}

fn lose<S: Store>(store: &mut S, transfers: &[Position]) -> Result<Reply, Fault> {
    let mut states = Vec::new();
    for &at in transfers {
        let state = state_of(store, at)?;
        if state == Some(Dispute::Open) {
            set_state(store, at, Some(Dispute::Lost))?;
        }
        states.extend(state);
    }
    Ok(if states.is_empty() {
        Reply::Refused(Refusal::WrongKind)
    } else if states.iter().all(|state| *state == Dispute::Won) {
        Reply::Refused(Refusal::DisputeEnded { how: Dispute::Won })
    } else {
        Reply::Changed
    })
}

/// Returns whether a posted refund with this `id` and this `label` is a chargeback, provided that it refunds no refund.
pub fn is_chargeback(id: &str, label: &Label) -> bool {
    label.is_forced && label.role.is_none() && !denies_dispute(id, label)
}

/// Returns the state of a chargeback, or `None` if it is withdrawn. `row` is its row of [`ByPosition::Disputes`], and
/// `left` its amount that has not come back.
pub fn state(row: Option<&[u8]>, left: u128) -> Result<Option<Dispute>, Fault> {
    let recorded = row.map_or(Ok(Some(Dispute::Open)), parse_row)?;
    Ok(match (recorded, left) {
        (None, 0) => None,
        (Some(_), 0) => Some(Dispute::Won),
        (Some(Dispute::Lost), _) => Some(Dispute::Lost),
        (None | Some(Dispute::Open | Dispute::Won), _) => Some(Dispute::Open),
    })
}

/// Returns the state of the transfer at `at`, if it is a chargeback that is not withdrawn.
fn state_of<S: Store>(store: &mut S, at: Position) -> Result<Option<Dispute>, Fault> {
    let Step::Refund { of: payment } = store.stub(at)?.step else {
        return Ok(None);
    };
    if store.row(&Claim { payment, at }.key())?.is_none() {
        return Ok(None);
    }
    let left = store.referred(at)?.left.amount;
    state_with(store, at, left)
}

fn state_with<S: Store>(store: &mut S, at: Position, left: u128) -> Result<Option<Dispute>, Fault> {
    state(store.row(&ByPosition::Disputes.key(at))?.as_deref(), left)
}

fn set_state<S: Store>(store: &mut S, at: Position, state: Option<Dispute>) -> Result<(), Fault> {
    let (key, value) = (ByPosition::Disputes.key(at), to_postcard(&state));
    let old = store.row(&key)?;
    if old.as_ref() != Some(&value) {
        let record = Record::LedgerRow(&key, Some(&value));
        change_index::replace(store, Subject::Transfer(at), &record, old)?;
    }
    Ok(())
}

fn list<S: Store>(store: &mut S, claim: Claim) -> Result<(), Fault> {
    store.set_ledger_row(&claim.key(), &[])
}

/// Returns the refusal of a posting whose intent does not fit the transfer that it refunds.
pub(super) fn refusal<S: Store>(
    store: &mut S,
    step: Step,
    label: &Label,
) -> Result<Option<Refusal>, Fault> {
    let (Some(said), Step::Refund { of }) = (label.intent, step) else {
        return Ok(label.intent.map(|_| Refusal::WrongKind));
    };
    Ok(match said {
        Intent::NoChargeback => None,
        Intent::Chargeback => {
            let is_of_refund = matches!(store.stub(of)?.step, Step::Refund { .. });
            (is_of_refund || label.role.is_some()).then_some(Refusal::WrongKind)
        }
        Intent::Win => match state_of(store, of)? {
            None => Some(Refusal::WrongKind),
            Some(how @ Dispute::Lost) => Some(Refusal::DisputeEnded { how }),
            // Nothing is left of a chargeback that is won, so the rules of refunds refuse a second win.
            Some(Dispute::Open | Dispute::Won) => None,
        },
    })
}

/// A refund that was just posted, and is no part.
#[derive(Clone, Copy, Debug)]
pub(super) struct PostedRefund {
    at: Position,
    of: Position,
    effect: Effect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effect {
    Chargeback,
    /// It refunds a refund of `payment`.
    Repayment {
        payment: Position,
    },
    /// It reverses a refund of `payment`.
    Reversal {
        payment: Position,
        withdraws: bool,
    },
}

impl PostedRefund {
    /// Describes the `transfer` at `at`, if it is a refund that can concern a dispute.
    pub(super) fn read<S: Store>(
        store: &mut S,
        transfer: &NewTransfer<'_>,
        label: &Label,
        at: Position,
    ) -> Result<Option<PostedRefund>, Fault> {
        let (Step::Refund { of }, None) = (transfer.step, label.role) else {
            return Ok(None);
        };
        let effect = if let Step::Refund { of: payment } = store.stub(of)?.step {
            // A later posting of the transaction can win the rest, so the final remainder does not tell.
            let is_last = store.referred(of)?.left.amount == 0;
            let withdraws = is_last && denies_dispute(transfer.id, label);
            Some(if label.is_reversal {
                Effect::Reversal { payment, withdraws }
            } else {
                Effect::Repayment { payment }
            })
        } else {
            is_chargeback(transfer.id, label).then_some(Effect::Chargeback)
        };
        Ok(effect.map(|effect| PostedRefund { at, of, effect }))
    }

    /// Returns the payment of which this refund is a claim, and what that means for a later posting of its transaction.
    pub(super) fn as_claim(&self) -> Option<(Position, Obstacle)> {
        match self.effect {
            Effect::Chargeback => Some((self.of, Obstacle::OpenDispute)),
            Effect::Repayment { payment } => Some((payment, Obstacle::Repayment(None))),
            Effect::Reversal { .. } => None,
        }
    }

    /// Writes the rows that follow from this refund. All remainders must be final.
    pub(super) fn record<S: Store>(&self, store: &mut S) -> Result<(), Fault> {
        if let Some((payment, _)) = self.as_claim() {
            let at = self.at;
            list(store, Claim { payment, at })?;
        }
        match self.effect {
            Effect::Chargeback => Ok(()),
            Effect::Repayment { .. } => restate(store, self.of, false),
            Effect::Reversal { payment, withdraws } => {
                restate(store, self.of, withdraws)?;
                // The reversal of a repayment gives its money back to the chargeback.
                restate(store, payment, false)
            }
        }
    }
}

/// Records the state of the transfer at `at` after a change of its remainder, so that the feed can report it. A chargeback
/// from before [`since::DISPUTES`] may not be listed, so each forced refund gets the row.
fn restate<S: Store>(store: &mut S, at: Position, withdraws: bool) -> Result<(), Fault> {
    let is_forced = Note::read(store, at)?.label.is_forced;
    if !is_forced || !matches!(store.stub(at)?.step, Step::Refund { .. }) {
        return Ok(());
    }
    let left = store.referred(at)?.left.amount;
    let state = state_with(store, at, left)?;
    set_state(store, at, if withdraws && left == 0 { None } else { state })
}

/// Writes the rows that follow from the refunds in a `batch` without terms, which got these `results`.
pub(super) fn record_batch<S: Store>(
    store: &mut S,
    batch: &[NewTransfer<'_>],
    results: &[TransferResult],
) -> Result<(), Fault> {
    let is_refund = |transfer: &NewTransfer<'_>| matches!(transfer.step, Step::Refund { .. });
    if !batch.iter().any(is_refund) || cluster_version::of(store)? < since::DISPUTES {
        return Ok(());
    }
    for (transfer, result) in batch.iter().zip(results) {
        if let TransferResult::Created(at) = *result
            && let Some(refund) = PostedRefund::read(store, transfer, &Label::default(), at)?
        {
            refund.record(store)?;
        }
    }
    Ok(())
}
