//! Lists of the accounts that need attention.

use quorate_machine::Fault;
use quorate_machine::id::AccountNumber;
use quorate_machine::store::{CLOSED, FROZEN, mark_key, parse_mark};

use super::{AccountWithCredit, At, View, account_row};

/// A state that few accounts are in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The balance on the normal side is below zero.
    Negative,
    /// One side or both are frozen.
    Frozen,
    /// The account is closed.
    Closed,
}

impl View {
    /// Returns up to `limit` accounts with this `standing` and their numbers, beginning after the
    /// number `after`.
    #[doc(hidden)]
    pub fn accounts_in(
        &self,
        standing: Standing,
        after: AccountNumber,
        limit: usize,
    ) -> Result<At<Vec<(AccountNumber, AccountWithCredit)>>, Fault> {
        let core = &self.core;
        // One lock covers all, so that each listed account is shown in this state.
        let live = core.read()?;
        let marked = |mark| {
            let rows = core.auxiliary_rows(
                &live,
                &mark_key(mark, after + 1),
                &mark_key(mark, u64::MAX),
                limit,
            )?;
            Ok::<_, Fault>(
                rows.iter()
                    .filter_map(|(key, _)| Some(parse_mark(key)?.0))
                    .collect(),
            )
        };
        let numbers: Vec<AccountNumber> = match standing {
            Standing::Negative => live.accounts.below_zero.after(after).take(limit).collect(),
            Standing::Frozen => marked(FROZEN)?,
            Standing::Closed => marked(CLOSED)?,
        };
        let rows = numbers.into_iter().map(|number| {
            let recent = live.overlay.account_rows.get(&number).cloned();
            let fixed = recent.map_or_else(|| core.account_fixed(number), Ok)?;
            Ok((number, account_row(core, &live, number, fixed)?))
        });
        Ok(live.at(rows.collect::<Result<_, Fault>>()?))
    }
}
