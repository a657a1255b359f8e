//! Reads what the closes of a ledger have stored for its accounts: see [`quorate_machine::closes`].

use std::ops::{Bound, Range};

use quorate_machine::closes::{Close, DaySum, Opening, carried_key, opening_key, sum_key};
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::store::parse_row;
use quorate_machine::{Balance, Fault, Position};
use serde::de::DeserializeOwned;

use crate::state::core::Core;
use crate::state::db::layout::auxiliary_row_key;
use crate::state::db::{self, Table};
use crate::state::read::places::Places;
use crate::state::read_fault::{Proceed, ReadFault};

/// Number of accounts whose sums are read between two looks at the deadline.
const ACCOUNTS_AT_ONCE: usize = if cfg!(test) { 2 } else { 256 };

/// The transfers of an account that a close has left open.
#[derive(Default)]
pub struct Unread {
    /// Single transfers before `after`, in order.
    pub carried: Vec<Position>,
    /// All transfers after this position follow.
    pub after: Option<Position>,
}

impl Core {
    /// Returns the opening of an account that applies after the close of the day `before`.
    pub(crate) fn opening(
        &self,
        account: AccountNumber,
        before: Day,
    ) -> Result<Option<Opening>, Fault> {
        let to = opening_key(account, before);
        // An account in use has an opening of each close, and a look-up costs far less than a cursor.
        let own = self.auxiliary_row(&*self.read()?, &to)?;
        if let Some(row) = own {
            return parse_row(&row).map(Some);
        }
        self.last_row(&opening_key(account, Day::FIRST), &to)
    }

    /// Returns the transfers of an account that were open after `close`.
    pub(crate) fn unread(
        &self,
        account: AccountNumber,
        close: Option<&Close>,
    ) -> Result<Unread, Fault> {
        let opening = close.map(|close| self.opening(account, close.before));
        let Some(opening) = opening.transpose()?.flatten() else {
            return Ok(Unread::default());
        };
        let mut carried = Vec::new();
        for page in 0..opening.pages {
            let key = carried_key(account, opening.before, page);
            let row = self.auxiliary_row(&*self.read()?, &key)?;
            let row = self.db.intact(Table::KeyedCommand, "of a close", row)?;
            carried.extend(parse_row::<Vec<Position>>(&row)?);
        }
        Ok(Unread {
            carried,
            after: Some(opening.last),
        })
    }

    /// Returns the balance of an account from its days before `to`, all of which are closed.
    pub(crate) fn closed_balance(&self, account: AccountNumber, to: Day) -> Result<Balance, Fault> {
        // Most reports end where a close does, and a look-up costs far less than a cursor.
        if let Some(row) = self.auxiliary_row(&*self.read()?, &opening_key(account, to))? {
            return Ok(parse_row::<Opening>(&row)?.balance);
        }
        let [from, to] = [Day::FIRST, to].map(|day| sum_key(account, day, 0));
        let last: Option<DaySum> = self.last_row(&from, &to)?;
        Ok(last.map(|last| last.running).unwrap_or_default())
    }

    /// Calls `each` with the place of an account, and with each of its stored sums of the closed `days`.
    pub(crate) fn day_sums(
        &self,
        accounts: &Places<'_>,
        days: Range<Day>,
        proceed: Proceed<'_, ReadFault>,
        mut each: impl FnMut(usize, DaySum),
    ) -> Result<(), ReadFault> {
        // In the order of the keys, one cursor serves many accounts, and stays in its block.
        let mut sorted = Vec::from_iter(accounts.numbers().iter().copied().zip(0..));
        sorted.sort_unstable();
        for part in sorted.chunks(ACCOUNTS_AT_ONCE) {
            proceed()?;
            let keys_of = |account| [days.start, days.end].map(|day| sum_key(account, day, 0));
            let ([first, _], [_, end]) = (keys_of(part[0].0), keys_of(part[part.len() - 1].0));
            let [first_row, end_row] = [&first, &end].map(|key| auxiliary_row_key(key));
            let range = db::Range::from(&first_row).to(&end_row);
            // A sum never changes, but it moves from the overlay to the table. Under the lock, it is in at least one of them.
            let live = self.read()?;
            let keys = (Bound::Included(&first[..]), Bound::Excluded(&end[..]));
            let recent = live.overlay.rows.range::<[u8], _>(keys);
            let recent = recent.filter_map(|(key, row)| Some((key.to_vec(), row.value.clone()?)));
            let (recent, snapshot) = (Vec::from_iter(recent), self.db.snapshot());
            drop(live);
            let mut rows = self.db.rows(Table::KeyedCommand, range, Some(&snapshot));
            for &(account, place) in part {
                let [from, to] = keys_of(account);
                let [start, end] =
                    [&from, &to].map(|bound| recent.partition_point(|(key, _)| key < bound));
                let own = &recent[start..end];
                for (_, row) in own {
                    each(place, parse_row(row)?);
                }
                let to = auxiliary_row_key(&to);
                rows.seek(&auxiliary_row_key(&from));
                while let Some((key, row)) = rows.next()?
                    && key < &to[..]
                {
                    if !own.iter().any(|(known, _)| key.ends_with(known)) {
                        each(place, parse_row(row)?);
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the value of the last auxiliary row from `from` (inclusive) to `to` (exclusive).
    pub(crate) fn last_row<T: DeserializeOwned>(
        &self,
        from: &[u8],
        to: &[u8],
    ) -> Result<Option<T>, Fault> {
        let rows = self.auxiliary_rows_in(&*self.read()?, [from, to], true, 1)?;
        rows.first().map(|(_, row)| parse_row(row)).transpose()
    }
}
