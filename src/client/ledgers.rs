//! Creates and reads ledgers. This module also has the types that the modules `accounts` and
//! `transactions` share, and batches of transfers.

use serde::Serialize;

use super::Client;
use super::answer::{Created, Error, Read, Written};
pub use super::batch::{Batch, NewTransfer};
pub use super::change::Change;
pub use super::pages::Range;
#[doc(hidden)]
pub use super::paths::path;
use super::request::{Ask, Key, Repeat};
pub use crate::api::batch::{BatchResult, BatchResults};
pub use crate::api::ledgers::{Account, Balance, Ledger, Limits, Sums, TrialBalance};
pub use crate::api::transfers::{BalancesAfter, BatchFate, LineKind, StatementLine, Summary};
pub use quorate_machine::id::POSTINGS_MAX;

/// A ledger to be created.
#[derive(Clone, Debug, Serialize)]
pub struct NewLedger {
    /// Id of the ledger. A retry with the same id does not create a second ledger.
    pub id: String,
    /// Asset code, such as `USD`.
    pub asset: String,
    /// Number of decimal places of an amount, such as 2 if the minor unit is a cent.
    pub scale: u8,
}

impl NewLedger {
    /// Builds the request to create this ledger. Each call generates a new idempotency key. The ledger id alone is not
    /// enough for safe retries, because the cluster stores a refusal only under an idempotency key. Without a stored
    /// refusal, the client could not prove that an earlier attempt was not applied.
    pub fn ask(&self) -> Ask {
        self.ask_in(None)
    }

    /// Does the same for a ledger with this time zone.
    pub fn ask_in(&self, time_zone: Option<&str>) -> Ask {
        #[derive(Serialize)]
        struct Body<'a> {
            #[serde(flatten)]
            ledger: &'a NewLedger,
            #[serde(skip_serializing_if = "Option::is_none")]
            time_zone: Option<&'a str>,
        }
        let body = Body {
            ledger: self,
            time_zone,
        };
        Ask::post("/v1/ledgers", &body, Repeat::ByKey(Key::make()))
    }
}

impl Client {
    /// Creates a ledger whose days begin at midnight in `time_zone`, such as `Europe/Berlin`, or finds the existing one with
    /// the same fields.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn create_ledger_in(
        &self,
        new: &NewLedger,
        time_zone: &str,
    ) -> Result<Written<Created<Ledger>>, Error> {
        self.write(&new.ask_in(Some(time_zone))).await
    }

    /// Does the same as [`Client::create_ledger_in`] without a time zone. The dates of its transfers move when the ledger gets one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn create_ledger(&self, new: &NewLedger) -> Result<Written<Created<Ledger>>, Error> {
        self.write(&new.ask()).await
    }

    /// Reads a ledger. Returns `None` if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn ledger(&self, id: &str) -> Result<Option<Read<Ledger>>, Error> {
        let ask = Ask::read(path("ledgers", id, ""), self.options().level);
        self.find(&ask, "ledger_not_found").await
    }

    /// Reads the trial balance of a ledger. Returns `None` if the ledger does not exist.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn trial_balance(&self, ledger: &str) -> Result<Option<Read<TrialBalance>>, Error> {
        let path = path("ledgers", ledger, "/trial-balance");
        let ask = Ask::read(path, self.options().level);
        self.find(&ask, "ledger_not_found").await
    }
}
