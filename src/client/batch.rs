//! Posts many transfers in one request, alone or in chains.

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_machine::BATCH_LEN_MAX;
use serde::{Deserialize, Serialize};

use super::Client;
use super::answer::{Error, Written};
use super::request::{Ask, Key, Repeat};
use crate::api::batch::{BatchBody, BatchFate, BatchRow, Summary};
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
    #[serde(with = "text")]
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
        Ok(Ask::post("/v1/transfers/batch", &body, repeat))
    }
}

/// The results of a batch.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "BatchBody<BatchResult>")]
pub struct BatchResults {
    /// Number of transfers with each result.
    pub summary: Summary,
    /// One result for each transfer, in the order of the batch.
    pub results: Vec<BatchResult>,
}

impl From<BatchBody<BatchResult>> for BatchResults {
    fn from(body: BatchBody<BatchResult>) -> BatchResults {
        BatchResults {
            summary: body.summary,
            results: body.results,
        }
    }
}

/// The result of one transfer of a batch.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "BatchRow<'static>")]
pub struct BatchResult {
    /// Id of the transfer.
    pub id: String,
    /// Result of the transfer.
    pub result: BatchFate,
    /// Machine-readable code of the refusal. Absent if the transfer was not refused.
    pub code: Option<String>,
    /// Human-readable reason for the refusal. Absent if the transfer was not refused.
    pub detail: Option<String>,
}

impl From<BatchRow<'_>> for BatchResult {
    fn from(body: BatchRow<'_>) -> BatchResult {
        BatchResult {
            id: body.id.into_owned(),
            result: body.result,
            code: body.code.map(Cow::into_owned),
            detail: body.detail,
        }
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
        assert!(text.contains(&format!("\"amount\":\"{}\"", u128::MAX)));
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
