//! What the [model](super::model) knows about chargebacks, and about payers who have paid again.

use std::collections::BTreeMap;

use super::Posting;

/// The state of a chargeback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dispute {
    Open,
    Won,
    Lost,
    Withdrawn,
}

/// Each map has the id of a posting as its key.
#[derive(Clone, Debug, Default)]
pub(super) struct Disputes {
    states: BTreeMap<String, Dispute>,
    /// The chargebacks of each payment, and the plain refunds of its refunds.
    claims: BTreeMap<String, Vec<Posting>>,
}

impl Disputes {
    /// Returns the state of the posting `id`, if it is a chargeback.
    pub(super) fn state(&self, id: &str) -> Option<Dispute> {
        self.states.get(id).copied()
    }

    /// Changes the state of the posting `id`, if it is a chargeback.
    pub(super) fn change(&mut self, id: &str, change: impl FnOnce(Dispute) -> Dispute) {
        if let Some(state) = self.states.get_mut(id) {
            *state = change(*state);
        }
    }

    pub(super) fn add_chargeback(&mut self, payment: &str, chargeback: &Posting) {
        self.states.insert(chargeback.id.clone(), Dispute::Open);
        self.add_claim(payment, chargeback);
    }

    pub(super) fn add_claim(&mut self, payment: &str, claim: &Posting) {
        self.claims
            .entry(payment.to_owned())
            .or_default()
            .push(claim.clone());
    }

    /// Returns whether the payer of `payment` has an open dispute, or has paid again. `left` gives the remainder of a posting.
    pub(super) fn is_claimed(&self, payment: &str, left: impl Fn(&Posting) -> i64) -> bool {
        let mut claims = self.claims.get(payment).into_iter().flatten();
        claims.any(|claim| match self.state(&claim.id) {
            Some(state) => state == Dispute::Open,
            None => left(claim) > 0,
        })
    }

    /// Ends the disputes about `postings` as lost, or returns the refusal.
    pub(super) fn lose(&mut self, postings: &[Posting]) -> Result<(), &'static str> {
        let states = Vec::from_iter(
            postings
                .iter()
                .filter_map(|posting| self.state(&posting.id)),
        );
        if !states.contains(&Dispute::Open) && !states.contains(&Dispute::Lost) {
            return Err(if states.contains(&Dispute::Won) {
                "dispute_ended"
            } else {
                "wrong_kind"
            });
        }
        for posting in postings {
            self.change(&posting.id, |state| {
                if state == Dispute::Open {
                    Dispute::Lost
                } else {
                    state
                }
            });
        }
        Ok(())
    }
}
