//! The released reads of the ledger. Each one is a single [`Reading`] of the present state.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use quorate_machine::kinds::Status;
use quorate_machine::{Balance, Fault, Position};

use crate::state::read::events::changes::StateChanges;
use crate::state::read::lists::accounts::AccountQuery;
use crate::state::read::lists::part::Part;
use crate::state::read::lists::plan::Plan;
use crate::state::read::lists::query::TransferQuery;
use crate::state::read::reading::Reading;
use crate::state::read::{AccountRow, At, Order, TransferRow, View};
use crate::state::read_fault::ReadFault;

/// Selects the transfers that a search must compare.
#[derive(Clone, Debug)]
pub struct Query<'a> {
    /// Id of an account that the transfers debit or credit.
    pub account: Option<&'a str>,
    /// Pairs in the metadata of the transfers, as a canonical JSON object.
    pub metadata: &'a str,
    /// Order of the transfers.
    pub order: Order,
    /// Log indexes of the entries that can contain the transfers.
    pub entries: RangeInclusive<u64>,
}

impl View {
    fn present<T>(
        &self,
        read: impl FnMut(&Reading<'_>) -> Result<T, ReadFault>,
    ) -> Result<At<T>, Fault> {
        self.read(None, read).map_err(ReadFault::released)
    }

    /// Returns the log index of the first entry after which the balance of an account is `reached`, or `None` if there is none.
    /// The debits and the credits of an account never decrease. If a balance is `reached`, every later balance must be as well.
    pub fn entry_reaching(
        &self,
        account: &str,
        reached: impl Fn(&Balance) -> bool,
    ) -> Result<Option<u64>, Fault> {
        let found = self.present(|reading| match reading.find_account(account)? {
            Some((number, _)) => reading.first_transfer(number, |balance| reached(&balance)),
            None => Ok(None),
        });
        Ok(found?.value.map(|at| at.index))
    }

    /// Returns the balance of an account after the log entry at `index`, as the last transfer until then has recorded it. Returns
    /// `None` if there was no transfer until then. Fails if this transfer is archived.
    pub fn balance_at(&self, account: &str, index: u64) -> Result<Option<Balance>, Fault> {
        Ok(self
            .present(|reading| reading.balance_at(account, index))?
            .value)
    }

    /// Returns the next changes of the ledger after the entry at `index`. Refused transfers are left out. This call may wait for the disk.
    ///
    /// # Errors
    /// Also if the next changes are in a period file that this node cannot reach.
    pub fn ledger_changes(&self, index: u64) -> Result<StateChanges, Fault> {
        Ok(self
            .present(|reading| reading.changes_of_ledgers(index, None))?
            .value
            .0)
    }

    /// Returns an account by id.
    pub fn account(&self, id: &str) -> Result<At<Option<AccountRow>>, Fault> {
        self.present(|reading| Ok(reading.account(id)?.map(|account| account.row)))
    }

    /// Returns up to `limit` accounts in the order of their ids, beginning after the id `after`. Only accounts whose id starts
    /// with `prefix` are listed. If `ledger` is given, only accounts of this ledger are listed. If `ids` is given, only accounts
    /// with these ids are listed.
    pub fn accounts(
        &self,
        ledger: Option<&str>,
        prefix: &str,
        ids: Option<&BTreeSet<String>>,
        after: Option<&str>,
        limit: usize,
    ) -> Result<At<Vec<AccountRow>>, Fault> {
        let query = AccountQuery {
            ledger: ledger.map(str::to_owned),
            prefix: prefix.to_owned(),
            ids: ids.cloned(),
            ..AccountQuery::default()
        };
        self.present(|reading| {
            let page = reading.accounts(&query, after.map(str::to_owned), limit)?;
            Ok(Vec::from_iter(
                reading
                    .with_sums(page.rows)?
                    .into_iter()
                    .map(|account| account.row),
            ))
        })
    }

    /// Returns up to `limit` ids of accounts that have `pair` in their metadata, in order and beginning after the id `after`. Only ids
    /// that start with `prefix` are returned. The pair has the form of [`pairs`](quorate_machine::metadata::pairs).
    pub fn accounts_with(
        &self,
        pair: &str,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<BTreeSet<String>, Fault> {
        Ok(self
            .present(|reading| reading.accounts_with(pair, prefix, after, limit))?
            .value)
    }

    /// Returns a transfer by id, posted or refused.
    pub fn transfer(&self, id: &str) -> Result<At<Option<TransferRow>>, Fault> {
        self.present(|reading| reading.transfer(id))
    }

    /// Returns the transfer `id` at journal position `at`. The caller knows this position from the reply to the transfer. Fails if
    /// there is no transfer at this position.
    pub fn transfer_at(&self, at: Position, id: &str) -> Result<At<TransferRow>, Fault> {
        self.present(|reading| reading.transfer_at(at, id))
    }

    /// Returns the transfers at these journal positions: see [`View::transfer_at`]. An archived transfer can have an empty id.
    pub fn transfers_at(&self, positions: &[Position]) -> Result<Vec<TransferRow>, Fault> {
        Ok(self
            .present(|reading| reading.transfers_at(positions))?
            .value)
    }

    /// Returns up to `limit` posted transfers of an account, in the given order, beginning after the journal position `after`.
    /// Returns `None` if there is no such account.
    pub fn transfers_of(
        &self,
        account: &str,
        order: Order,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Vec<TransferRow>>>, Fault> {
        self.of_account(
            account,
            TransferQuery {
                order,
                ..TransferQuery::default()
            },
            after,
            limit,
        )
    }

    /// Returns up to `limit` open holds of an account, the oldest first, beginning after the journal position `after`. Returns
    /// `None` if there is no such account.
    pub fn holds_of(
        &self,
        account: &str,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Vec<TransferRow>>>, Fault> {
        let status = Some(Status::Held);
        self.of_account(
            account,
            TransferQuery {
                status,
                ..TransferQuery::default()
            },
            after,
            limit,
        )
    }

    /// Returns the next transfers that a search must compare, at most `limit`, beginning after the journal position `after`. They
    /// contain all posted transfers that `query` selects, but also others. Returns `None` if there is no such account.
    pub fn search(
        &self,
        query: &Query<'_>,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Part>>, Fault> {
        let conditions = TransferQuery {
            account: query.account.map(str::to_owned),
            metadata: query.metadata.to_owned(),
            order: query.order,
            ..TransferQuery::default()
        };
        self.candidates(&conditions, &query.entries, after, limit)
    }

    /// The lists of an account have only its matches, so the candidates need no comparison.
    fn of_account(
        &self,
        account: &str,
        mut query: TransferQuery,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Vec<TransferRow>>>, Fault> {
        query.account = Some(account.to_owned());
        let At { index, value } = self.candidates(&query, &(0..=u64::MAX), after, limit)?;
        let value = value.map(|part| part.rows);
        Ok(At { index, value })
    }

    fn candidates(
        &self,
        query: &TransferQuery,
        entries: &RangeInclusive<u64>,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Part>>, Fault> {
        self.present(|reading| {
            if let Some(id) = &query.account
                && !reading.has_account(id)?
            {
                return Ok(None);
            }
            let plan = Plan::new(
                reading,
                query,
                *entries.start()..=reading.index.min(*entries.end()),
            )?;
            plan.candidates(reading, query, after, limit).map(Some)
        })
    }
}
