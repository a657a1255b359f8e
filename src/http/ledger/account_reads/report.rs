//! Reads the pages of a list of accounts, now or in the past.

use quorate_client::api::ledgers::AccountState;
use quorate_storage::state::{AccountPage, AccountQuery, AccountRow, Reading};

use crate::app::Shared;
use crate::core::{ClientRequest, EarlierState, Permitted, ReadTerms, Result, Rows};
use crate::ledger::ledgers::account_body;
use crate::ledger::past::{self, Cutoff, PastState};

/// Some accounts of a list, and the place after which it continues.
type Accounts = Rows<AccountState, String>;

/// A list of accounts, now or in the past.
pub(super) struct Report {
    pub(super) query: AccountQuery,
    pub(super) cutoff: Cutoff,
    pub(super) past: Option<PastState>,
}

impl Report {
    /// Waits until this node may read the list, and finds its state. `page` is the log index of the earlier pages.
    pub(super) async fn begin<'c>(
        app: &Shared,
        call: &'c ClientRequest,
        terms: ReadTerms,
        query: AccountQuery,
        cutoff: Cutoff,
        page: Option<u64>,
    ) -> Result<(Permitted<'c>, Report)> {
        let (permit, past) = past::permit(app, call, terms, cutoff.moment, page).await?;
        Ok((
            permit,
            Report {
                query,
                cutoff,
                past,
            },
        ))
    }

    /// Lets the report show the `closed` state, if a close covers its days.
    pub(super) fn use_close<'c>(
        &mut self,
        permit: Permitted<'c>,
        closed: Option<PastState>,
    ) -> Permitted<'c> {
        let Some(closed) = closed else {
            return permit;
        };
        self.past = Some(closed);
        permit.of(EarlierState::Report(closed.index))
    }

    /// Returns the field `final`. A list that selects by later metadata can change with it.
    pub(super) fn is_final(&self, reading: &Reading<'_>) -> Option<bool> {
        let PastState { index, is_final } = self.past?;
        Some(is_final && (self.query.metadata.is_empty() || reading.index() == index))
    }

    /// Returns a function that reads up to so many accounts after a place.
    pub(super) fn portions(
        &self,
        reading: &Reading<'_>,
    ) -> Result<impl FnMut(Option<String>, usize) -> Result<Accounts>> {
        let balances = self
            .past
            .map(|past| reading.balances(past.index))
            .transpose()?;
        let mut balances = balances.map(|balances| self.cutoff.select(balances));
        Ok(move |after: Option<String>, count| {
            let page = reading.accounts(&self.query, after.clone(), count)?;
            let Some(balances) = &mut balances else {
                let mut rows = reading.with_sums(page.rows)?;
                for account in &mut rows {
                    reading.fill_account(&mut account.row)?;
                }
                return Ok((rows.into_iter().map(account_body).collect(), page.more));
            };
            // The pending sums of the distant past are not known.
            let body = |row: AccountRow| AccountState {
                debits_pending: None,
                credits_pending: None,
                available: None,
                is_final: self.is_final(reading),
                ..account_body(row.into())
            };
            let AccountPage { mut rows, more } =
                balances.of_page(reading, &self.query, after, page)?;
            for row in &mut rows {
                reading.fill_account(row)?;
            }
            Ok((rows.into_iter().map(body).collect(), more))
        })
    }
}
