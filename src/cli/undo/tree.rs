//! Reads the trees that transfers form with their refunds.
//!
//! Each child moves money of its parent back. A reversal cannot be refunded, so the command takes it
//! back by refunding the payment again. That refund counts as the child of the reversal.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use quorate_client::api::transfers::TransferBody;
use quorate_client::ledgers::path;
use quorate_client::{Ask, Client, Error, Level};
use quorate_machine::id::transaction_of;
use serde::de::DeserializeOwned;

use super::incident::undone_transaction;

/// Returns the minor units that a refund or a void of `transfer` can take.
pub fn left_of(transfer: &TransferBody) -> u128 {
    transfer.refundable.or(transfer.remaining).unwrap_or(0)
}

/// The steps of a payment. All keys are ids of transfers.
#[derive(Default)]
pub struct Steps {
    transfers: HashMap<String, TransferBody>,
    children: HashMap<String, Vec<String>>,
    /// The reversals that have made a transfer refundable again.
    restorers: HashMap<String, Vec<String>>,
}

impl Steps {
    /// Adds `step`, which must be newer than all others.
    fn push(&mut self, step: TransferBody) {
        if let Some(parent) = self.parent(&step) {
            let (parent, restored) = (parent.id.clone(), parent.of_id.clone());
            self.children
                .entry(parent)
                .or_default()
                .push(step.id.clone());
            if step.reversal
                && let Some(restored) = restored
            {
                self.restorers
                    .entry(restored)
                    .or_default()
                    .push(step.id.clone());
            }
        }
        self.transfers.insert(step.id.clone(), step);
    }

    /// Returns the transfer of which `step` is a child.
    pub fn parent(&self, step: &TransferBody) -> Option<&TransferBody> {
        let of = step.of_id.as_ref()?;
        let reversal =
            undone_transaction(step).and_then(|undone| self.restorers_in(undone, of).next());
        self.transfers.get(reversal.unwrap_or(of))
    }

    /// Returns the ids of the reversals in `transaction` that have made `payment` refundable again.
    pub fn restorers_in<'s>(
        &'s self,
        transaction: &'s str,
        payment: &str,
    ) -> impl Iterator<Item = &'s String> + use<'s> {
        let all = self.restorers.get(payment).into_iter().flatten();
        all.filter(move |id| transaction_of(id) == transaction)
    }

    /// Returns the id of the transfer that `reversal` has made refundable again.
    pub fn restored_by(&self, reversal: &TransferBody) -> Option<&String> {
        self.parent(reversal)?.of_id.as_ref()
    }

    /// Returns the children of `transfer`.
    pub fn of<'s>(
        &'s self,
        transfer: &TransferBody,
    ) -> impl Iterator<Item = &'s TransferBody> + use<'s> {
        let ids = self.children.get(&transfer.id).into_iter().flatten();
        ids.map(|id| &self.transfers[id])
    }

    /// Returns whether some money of `step` has not been moved back.
    pub fn is_in_effect(&self, step: &TransferBody) -> bool {
        left_of(step) > 0 || (step.reversal && self.of(step).next().is_none())
    }
}

/// Reads transfers and their steps from the leader.
pub struct Reader<'a> {
    client: &'a Client,
    /// Neighbours often share their steps, such as the postings of a transaction.
    last_steps: RefCell<Rc<Steps>>,
}

impl<'a> Reader<'a> {
    pub fn new(client: &'a Client) -> Reader<'a> {
        Reader {
            client,
            last_steps: RefCell::default(),
        }
    }

    /// Reads a transfer or a transaction, if it exists.
    pub async fn find<T: DeserializeOwned>(
        &self,
        resource: &str,
        id: &str,
    ) -> Result<Option<T>, Error> {
        let ask = Ask::read(path(resource, id, ""), Level::Leader).with_details();
        match self.client.ask(&ask).await {
            Ok(answer) => {
                serde_json::from_slice(&answer.body).map_err(|why| Error::Protocol(why.to_string()))
            }
            Err(error) if error.code() == Some("transfer_not_found") => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the parent of `step`, unless its id is only in a missing period file.
    pub async fn parent(&self, step: &TransferBody) -> Result<Option<TransferBody>, Error> {
        let Some(id) = &step.of_id else {
            return Ok(None);
        };
        if undone_transaction(step).is_some_and(|undone| undone != transaction_of(id)) {
            return Ok(self.steps(step).await?.parent(step).cloned());
        }
        self.find("transfers", id).await
    }

    pub async fn steps(&self, transfer: &TransferBody) -> Result<Rc<Steps>, Error> {
        let last = self.last_steps.borrow().clone();
        if last.transfers.contains_key(&transfer.id) {
            return Ok(last);
        }
        let ask = Ask::read(path("transfers", &transfer.id, "/steps"), Level::Leader);
        let mut rows = self.client.rows::<TransferBody>(ask.with_details());
        let mut steps = Steps::default();
        while let Some(step) = rows.next().await? {
            steps.push(step);
        }
        let steps = Rc::new(steps);
        self.last_steps.replace(steps.clone());
        Ok(steps)
    }
}
