//! The open holds of an account. They come from three places, in this order: the auxiliary rows of
//! the holds from before cluster version 5, the stored lists, and the recent transfers.

use quorate_machine::id::AccountNumber;
use quorate_machine::{Fault, Position, hold_key, holds_key, parse_hold_key};

use super::transfers::recent;
use super::{At, Order, TransferRow, View};
use crate::state::core::Core;
use crate::state::db::classes::Class;
use crate::state::db::hold_rows::HoldList;
use crate::state::db::layout::{FIRST, LAST, next_position};
use crate::state::db::{Range, Table, wait_for_disk};
use crate::state::memory::live::Live;

/// Number of recent holds, voids and refusals of an account that are examined together.
const RECENT_AT_ONCE: usize = 8192;

impl View {
    /// Returns up to `limit` open holds of an account, the oldest first, beginning after the journal position `after`. Returns
    /// `None` if there is no such account.
    pub fn holds_of(
        &self,
        account: &str,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Vec<TransferRow>>>, Fault> {
        let At { index, value } = self.core.account_number(account)?;
        let Some(number) = value else {
            return Ok(At { index, value: None });
        };
        let from = after.map_or(FIRST, next_position);
        let At { index, value } = {
            let live = self.core.read()?;
            let mut open = self.core.holds_in_rows(&live, number, from, limit)?;
            let missing = limit - open.len();
            open.extend(self.core.holds_in_lists(&live, number, from, missing)?);
            open.extend(recent_holds(&live, number, after, limit - open.len()));
            live.at(open)
        };
        let value = Some(self.rows(&value)?);
        Ok(At { index, value })
    }
}

impl Core {
    fn holds_in_rows(
        &self,
        live: &Live,
        account: AccountNumber,
        from: Position,
        limit: usize,
    ) -> Result<Vec<Position>, Fault> {
        let (from, to) = (hold_key(account, from), holds_key(account + 1));
        let rows = self.auxiliary_rows(live, &from, &to, limit)?;
        let holds = rows.iter().filter_map(|(key, _)| parse_hold_key(key));
        Ok(holds.collect())
    }

    fn holds_in_lists(
        &self,
        live: &Live,
        account: AccountNumber,
        from: Position,
        limit: usize,
    ) -> Result<Vec<Position>, Fault> {
        let holds = &live.holds;
        if limit == 0 || from.index > holds.stored_to {
            return Ok(Vec::new());
        }
        // A running index flush may have added later holds. They count as recent until it has ended.
        let is_wanted =
            |at: &Position| *at >= from && at.index <= holds.stored_to && holds.open.contains(*at);
        let [first, end] = [from, LAST].map(|at| HoldList::key(account, at));
        wait_for_disk(|| {
            let range = Range::from(&first).to(&end);
            let (mut rows, mut open) = (self.db.rows(Table::History, range, None), Vec::new());
            while open.len() < limit
                && let Some((key, value)) = rows.next()?
            {
                let list = HoldList::read(&self.db, key, value)?;
                open.extend(list.holds.into_iter().filter(is_wanted));
            }
            open.truncate(limit);
            Ok(open)
        })
    }
}

/// Returns the open holds of `account` that are newer than the stored lists. The transfer index has
/// them in the list of the account's holds, voids and refusals.
fn recent_holds(
    live: &Live,
    account: AccountNumber,
    mut after: Option<Position>,
    limit: usize,
) -> Vec<Position> {
    let list = Class::Unposted(account).list(live.seed);
    // The number of a list is a hash, so two accounts can share it.
    let is_wanted = |at: &Position| {
        let hold = live.holds.get(*at);
        at.index > live.holds.stored_to
            && hold.is_some_and(|hold| hold.is_open() && hold.accounts.contains(&account))
    };
    let mut open = Vec::new();
    while open.len() < limit {
        let some = recent(live, list, Order::Ascending, after, RECENT_AT_ONCE);
        let missing = limit - open.len();
        open.extend(some.iter().copied().filter(is_wanted).take(missing));
        if some.len() < RECENT_AT_ONCE {
            break;
        }
        after = some.last().copied();
    }
    open
}
