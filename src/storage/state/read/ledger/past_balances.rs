//! Earlier balances. They need no undo log, because each transfer has recorded the balances of its accounts.

use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::store::Side;
use quorate_machine::{Account, Balance, Position};

use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::{PAGE_ACCOUNTS, page_key, parse_page_row};
use crate::state::memory::accounts::slot;
use crate::state::memory::live::Live;
use crate::state::read::Order;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

impl Reading<'_> {
    /// Returns the balance of an account after the log entry at `index`, as the last transfer until then has recorded it. Returns
    /// `None` if there was no transfer until then. Fails if the period file of this transfer is missing.
    pub fn balance_at(&self, account: &str, index: u64) -> Result<Option<Balance>, ReadFault> {
        let number = self.core.account_number(account)?;
        number.map_or(Ok(None), |number| {
            self.core.balance_before(number, end_of(index))
        })
    }
}

impl Core {
    /// Returns accounts with their balances after the entry at `index`, which are zero for later accounts. All else is of the present,
    /// and marks can be missing.
    pub fn accounts_after(
        &self,
        index: u64,
        numbers: &[AccountNumber],
    ) -> Result<Vec<Account>, ReadFault> {
        let db = &self.db;
        let live = self.read()?;
        let in_memory = numbers.iter().map(|&number| {
            let cached = live.accounts.cached(number);
            let account = cached.map(|state| state.account);
            (number, account, may_have_changed(&live, number, index))
        });
        let in_memory: Vec<_> = in_memory.collect();
        // The table has the present balance of each account that is not in memory.
        let snapshot = db.snapshot();
        drop(live);
        // Reading the pages together and in order costs less than reading them one by one.
        let uncached = in_memory.iter().filter(|(_, cached, _)| cached.is_none());
        let mut slots = Vec::from_iter(uncached.map(|(number, ..)| slot(*number)));
        slots.sort_unstable();
        let keys = Vec::from_iter(slots.iter().map(|slot| page_key(slot / PAGE_ACCOUNTS)));
        let keys = keys.iter().map(|key| &key[..]);
        let in_table = db.map_sorted(Table::Balances, keys, Some(&snapshot), |place, page| {
            parse_page_row(page?, slots[place] % PAGE_ACCOUNTS)
        })?;
        let stored = |number| {
            let account = in_table[slots.partition_point(|other| *other < slot(number))];
            db.intact(
                Table::Balances,
                format_args!("of account {number}"),
                account,
            )
        };
        let accounts = in_memory.into_iter().map(|(number, cached, is_doubtful)| {
            let mut account = cached.map_or_else(|| stored(number), Ok)?;
            if is_doubtful && let Some(earlier) = self.before_next_transfer(number, index)? {
                account.balance = earlier;
            }
            Ok(account)
        });
        accounts.collect()
    }

    /// Returns the balance of an account before its first transfer after the entry at `index`, if any.
    pub fn before_next_transfer(
        &self,
        number: AccountNumber,
        index: u64,
    ) -> Result<Option<Balance>, ReadFault> {
        let next = self.positions_of(number, Order::Ascending, Some(end_of(index)), 1)?;
        match self.effects(number, &next) {
            // The previous transfer has the same balance, and its file may be there.
            Err(fault) if fault.lacks_file() => Ok(Some(
                self.balance_before(number, end_of(index))?
                    .unwrap_or_default(),
            )),
            effects => Ok(effects?.pop().map(|effect| effect.before)),
        }
    }

    /// Returns the balance of an account after its last transfer before the position `end`, if any.
    pub fn balance_before(
        &self,
        number: AccountNumber,
        end: Position,
    ) -> Result<Option<Balance>, ReadFault> {
        let last = self.positions_of(number, Order::Descending, Some(end), 1)?;
        Ok(self
            .effects(number, &last)?
            .pop()
            .map(|effect| effect.after))
    }

    /// Returns the effects on an account of its transfers at `positions`.
    pub fn effects(
        &self,
        number: AccountNumber,
        positions: &[Position],
    ) -> Result<Vec<Side>, ReadFault> {
        let mut effects = Vec::with_capacity(positions.len());
        self.records(positions, &mut |at, _, found| match found {
            Found::Whole(record) => {
                let mut sides = record.sides().into_iter().flatten();
                let own = sides.find(|side| side.account == number);
                effects.push(self.db.intact(Table::History, at, own)?);
                Ok(())
            }
            Found::Archived(_, period) => Err(period.archived().into()),
        })?;
        Ok(effects)
    }
}

/// Returns false if the memory shows that an account has no transfer after the entry at `index`.
pub fn may_have_changed(live: &Live, number: AccountNumber, index: u64) -> bool {
    let newest = || {
        // An account with recent transfers is always in memory.
        let head = live.accounts.cached(number)?.head;
        let posting = live.transfer_index.posting(head);
        posting.or_else(|| live.frozen.as_ref()?.posting(head))
    };
    live.index > index && (live.indexed > index || newest().is_some_and(|(at, _)| at.index > index))
}
