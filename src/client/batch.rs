//! Posts many transfers in one request, alone or in chains.

use std::collections::BTreeMap;

use quorate_machine::BATCH_LEN_MAX;
use serde::{Deserialize, Serialize};

use super::Client;
use super::answer::{Error, Written};
use super::request::{Ask, Key, Repeat};
use crate::api::batch::BatchResults;
use crate::api::text;

/// A transfer of a [`Batch`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewTransfer {
    /// Id of the transfer, chosen by the caller. Because of this id, the request can be repeated safely.
    pub id: String,
    /// Id of the account to debit.
    pub debit_account: String,
    /// Id of the account to credit.
    pub credit_account: String,
    /// Amount in minor units.
    #[serde(with = "text", rename = "amount_minor")]
    pub amount: u128,
    /// The kind of the transfer, as a number that the caller chooses.
    #[serde(default)]
    pub code: u32,
    /// If set, the transfer is linked to the next one of the batch: either both are posted or neither.
    #[serde(default, skip_serializing_if = "is_false")]
    pub linked: bool,
    /// Metadata: names and values that the caller chooses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "the signature is serde's"
)]
fn is_false(flag: &bool) -> bool {
    !flag
}

/// Transfers that are posted in order, in one log entry. Each transfer succeeds or fails independently, unless it is
/// linked to another one.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The transfers, at most [`BATCH_LEN_MAX`].
    pub transfers: Vec<NewTransfer>,
    /// Idempotency key of the batch. The batch is executed only once under this key, and every retry gets the same
    /// response.
    pub idempotency_key: Key,
}

#[derive(Serialize)]
struct BatchRequest<'a> {
    transfers: &'a [NewTransfer],
}

impl Batch {
    /// Creates a batch with a new idempotency key.
    pub fn new(transfers: Vec<NewTransfer>) -> Batch {
        Batch {
            transfers,
            idempotency_key: Key::make(),
        }
    }

    /// Builds the request to post this batch.
    ///
    /// # Errors
    /// If there are no transfers, or more than [`BATCH_LEN_MAX`].
    pub fn ask(&self) -> Result<Ask, Error> {
        let count = self.transfers.len();
        if !(1..=BATCH_LEN_MAX).contains(&count) {
            let why = format!("a batch has 1 to {BATCH_LEN_MAX} transfers, this one has {count}");
            return Err(Error::Invalid(why));
        }
        let body = BatchRequest {
            transfers: &self.transfers,
        };
        let repeat = Repeat::ByKey(self.idempotency_key.clone());
        Ok(Ask::batch("transfers", &body, repeat))
    }
}

impl Client {
    /// Posts a batch. The refusal of a transfer is a result, not an error.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transfer_batch(&self, batch: &Batch) -> Result<Written<BatchResults>, Error> {
        self.write(&batch.ask()?).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transfer(id: &str) -> NewTransfer {
        NewTransfer {
            id: id.to_owned(),
            debit_account: "a".to_owned(),
            credit_account: "b".to_owned(),
            amount: u128::MAX,
            code: 0,
            linked: false,
            metadata: BTreeMap::new(),
        }
    }

    #[test]
    fn an_amount_travels_as_text() {
        let text = serde_json::to_string(&transfer("t")).unwrap();
        assert!(text.contains(&format!("\"amount_minor\":\"{}\"", u128::MAX)));
        assert!(!text.contains("linked"), "{text}");
        let back: NewTransfer = serde_json::from_str(&text).unwrap();
        assert_eq!(back, transfer("t"));
    }

    #[test]
    fn a_batch_has_its_bounds() {
        assert!(Batch::new(Vec::new()).ask().is_err());
        assert!(Batch::new(vec![transfer("t"); BATCH_LEN_MAX]).ask().is_ok());
        let more = Batch::new(vec![transfer("t"); BATCH_LEN_MAX + 1]);
        assert!(matches!(more.ask(), Err(Error::Invalid(_))));
    }

    #[test]
    fn every_batch_has_a_key_of_its_own_and_keeps_it() {
        let batch = Batch::new(vec![transfer("t")]);
        assert_eq!(batch.ask().unwrap().repeat(), batch.ask().unwrap().repeat());
        let other = Batch::new(vec![transfer("t")]);
        assert_ne!(batch.idempotency_key, other.idempotency_key);
    }
}
