//! All that the server may know while it turns a request into a command.
//!
//! Other writes can come between a read and the log entry of the command, also those of the same batch. So only the state machine
//! decides about money, and the server reads only facts that never change: the scale of a ledger, and what a transfer was when it was
//! recorded. These types have no balance, no remainder, no status and no metadata.

use std::time::Instant;

use quorate_machine::disputes::Claim;
use quorate_machine::entry::CLUSTER_VERSION_MIN;
use quorate_machine::notes::Note;
use quorate_machine::{Position, Step};
use quorate_storage::state::{ReadFault, Reading, SimpleHold};

use crate::app::Shared;
use crate::core::{ClientRequest, Code, Cost, Limits, Problem, Result};
use crate::ledger::references::{
    READ_MAX, Referable, RowDetail, read_named, read_simple_holds, referable,
};
use crate::ledger::scales::{self, AccountPair};

/// A transfer as it was recorded.
#[derive(Clone, Debug)]
pub struct Recorded {
    pub id: String,
    pub position: Position,
    pub debit_account: String,
    pub credit_account: String,
    pub amount: u128,
    pub code: u32,
    pub step: Step,
    pub is_refused: bool,
    pub is_chargeback: bool,
    pub note: Note,
}

impl From<Referable> for Recorded {
    fn from(
        Referable {
            row,
            note,
            is_chargeback,
        }: Referable,
    ) -> Recorded {
        Recorded {
            id: row.id,
            position: row.position,
            debit_account: row.debit_account,
            credit_account: row.credit_account,
            amount: row.amount,
            code: row.code,
            step: row.step.map_or(Step::Transfer, |own| own.step),
            is_refused: row.refusal != 0,
            is_chargeback,
            note,
        }
    }
}

/// Reads the facts for one request.
#[derive(Clone, Copy)]
pub struct FixedData<'a> {
    app: &'a Shared,
    deadline: Instant,
}

impl<'a> FixedData<'a> {
    pub fn new(app: &'a Shared, deadline: Instant) -> FixedData<'a> {
        FixedData { app, deadline }
    }

    /// Returns a cluster version that the command will find at least.
    pub fn cluster_version(self) -> u8 {
        self.app.raft.cluster_version().max(CLUSTER_VERSION_MIN)
    }

    pub fn limits(self) -> &'a Limits {
        &self.app.limits
    }

    /// Returns the scale for each of the `transfers`.
    pub async fn scales(
        self,
        call: &ClientRequest,
        transfers: Vec<AccountPair<'_>>,
    ) -> Result<Vec<u8>> {
        scales::of_transfers(self.app, call, transfers, self.deadline).await
    }

    /// Returns for each of `ids` its hold, if that is a [`SimpleHold`].
    pub async fn simple_holds(self, ids: Vec<String>) -> Result<Vec<Option<SimpleHold>>> {
        read_simple_holds(self.app, ids).await
    }

    /// Returns for each of `names` the transfer or all postings of the transaction, or nothing if it does not exist.
    pub async fn transactions(
        self,
        call: &ClientRequest,
        names: Vec<String>,
    ) -> Result<Vec<Vec<Recorded>>> {
        let found = read_named(self.app, call, names, self.deadline, RowDetail::ForStep).await?;
        if found.iter().map(Vec::len).sum::<usize>() > READ_MAX {
            let detail = format!(
                "the steps refer to transactions with more than {READ_MAX} postings in all"
            );
            return Err(Problem::new(Code::TooManyItems, detail)
                .with("limit", READ_MAX)
                .into());
        }
        let recorded =
            |postings: Vec<Referable>| postings.into_iter().map(Recorded::from).collect();
        Ok(found.into_iter().map(recorded).collect())
    }

    /// Returns whether the transaction of the posting `id` is recorded.
    pub async fn is_recorded(self, id: &str) -> Result<bool> {
        let transaction = quorate_machine::id::transaction_of(id).to_owned();
        let read =
            move |recordings: &Recordings<'_>| Ok(recordings.transfer(&transaction)?.is_some());
        self.read(Cost::Short, read).await
    }

    /// Calls `read` with what has been recorded.
    pub async fn read<T: Send + 'static>(
        self,
        cost: Cost,
        mut read: impl FnMut(&Recordings<'_>) -> Result<T, ReadFault> + Send + 'static,
    ) -> Result<T> {
        let reader = self.app.state.reader();
        reader
            .ledger(cost, move |reading| Ok(read(&Recordings(reading))?))
            .await
    }
}

/// What has been recorded so far. Only its absence can change.
pub struct Recordings<'a>(&'a Reading<'a>);

impl Recordings<'_> {
    pub fn transfer(&self, id: &str) -> Result<Option<Recorded>, ReadFault> {
        let found = referable(self.0, Vec::from_iter(self.0.transfer(id)?))?;
        Ok(found.into_iter().next().map(Recorded::from))
    }

    /// Returns the log index at which the cluster reached `version`.
    pub fn start_of_version(&self, version: u8) -> Result<Option<u64>, ReadFault> {
        self.0.start_of_version(version)
    }

    /// Returns the chargebacks and the repayments of `payment` that the state machine has not listed.
    pub fn unlisted_claims(&self, payment: Position) -> Result<Vec<Claim>, ReadFault> {
        self.0.unlisted_claims(payment)
    }
}
