//! The effects of the earlier postings of a transaction that are not in the store yet.
//!
//! The postings of a transaction have consecutive positions, so the rows that a reversal or a claim needs are written after the last
//! one. Until then, later postings find these effects here.

use std::collections::BTreeMap;

use super::reversals;
use crate::commands::disputes::{self, PostedRefund};
use crate::fault::Fault;
use crate::new_transfer::NewTransfer;
use crate::position::Position;
use crate::record::notes::Label;
use crate::record::step::Step;
use crate::reply::Obstacle;
use crate::since;
use crate::store::Store;

/// What the reversals of a transaction have done to one payment.
#[derive(Clone, Copy, Default)]
struct Restored {
    /// The amount that its remainder in the store still lacks.
    amount: u128,
    reversals: u128,
}

pub(super) struct Unwritten {
    cluster_version: u8,
    /// The effect of the reversals so far, by the position of the payment that they restore.
    restored: BTreeMap<Position, Restored>,
    /// The chargebacks and repayments so far, by the position of their payment. None of them can be taken back within this
    /// transaction, because no posting can refer to another one of its transaction.
    claims: BTreeMap<Position, Obstacle>,
    refunds: Vec<PostedRefund>,
}

impl Unwritten {
    pub fn new(cluster_version: u8) -> Unwritten {
        Unwritten {
            cluster_version,
            restored: BTreeMap::new(),
            claims: BTreeMap::new(),
            refunds: Vec::new(),
        }
    }

    /// Adds the effects of `transfer`, which was posted at `at`.
    pub fn add<S: Store>(
        &mut self,
        store: &mut S,
        transfer: &NewTransfer<'_>,
        label: &Label,
        at: Position,
    ) -> Result<(), Fault> {
        let Step::Refund { of } = transfer.step else {
            return Ok(());
        };
        if self.cluster_version < since::POSTINGS_IN_ORDER {
            return Ok(());
        }
        // The record of the refund has stored the whole remainder.
        if let Some(restored) = self.restored.get_mut(&of) {
            restored.amount = 0;
        }
        if label.is_reversal
            && let Some(payment) = reversals::payment_of(store, transfer.step)?
        {
            let restored = self.restored.entry(payment).or_default();
            restored.amount = restored.amount.saturating_add(store.stub(at)?.amount);
            restored.reversals = restored.reversals.saturating_add(1);
        }
        if let Some(refund) = PostedRefund::read(store, transfer, label, at)? {
            self.claims.extend(refund.as_claim());
            self.refunds.push(refund);
        }
        Ok(())
    }

    /// Returns the amount that the remainder of the transfer at `at` lacks in the store.
    pub fn restored(&self, at: Position) -> u128 {
        self.restored.get(&at).map_or(0, |restored| restored.amount)
    }

    /// Returns how many reversals have restored the transfer at `payment`.
    pub fn reversals<S: Store>(&self, store: &mut S, payment: Position) -> Result<u128, Fault> {
        let own = self.restored.get(&payment).map_or(0, |own| own.reversals);
        Ok(reversals::count(store, payment)?.saturating_add(own))
    }

    /// Returns a claim of `payment` that lasts.
    pub fn lasting_claim<S: Store>(
        &self,
        store: &mut S,
        payment: Position,
    ) -> Result<Option<Obstacle>, Fault> {
        if let Some(own) = self.claims.get(&payment) {
            return Ok(Some(*own));
        }
        disputes::old_data::lasting_claim(store, payment, |store, at| {
            let stored = store.referred(at)?.left.amount;
            Ok(stored.saturating_add(self.restored(at)))
        })
    }

    /// Writes the rows of the reversal at `at`.
    pub fn write_reversal<S: Store>(&mut self, store: &mut S, at: Position) -> Result<(), Fault> {
        reversals::restore(store, at, |payment, own_amount| {
            match self.restored.get_mut(&payment) {
                Some(restored) => std::mem::take(&mut restored.amount),
                None => own_amount,
            }
        })
    }

    /// Writes the rows of the claims and the disputes. Those of the reversals come first.
    pub fn write_disputes<S: Store>(&self, store: &mut S) -> Result<(), Fault> {
        self.refunds
            .iter()
            .try_for_each(|refund| refund.record(store))
    }
}
