//! Earlier balances. They need no undo log, because each transfer has recorded the balances of its accounts.

use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::store::Side;
use quorate_machine::{Account, Balance, Fault, Position};

use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::layout::{PAGE_ACCOUNTS, page_key, parse_page_row};
use crate::state::memory::accounts::slot;
use crate::state::memory::live::Live;
use crate::state::read::Order;
use crate::state::read::group_sums::{GroupSums, add, without};
use crate::state::read::journal::sweep::{PART_COST, SEEK_COST};
use crate::state::read::places::Places;
use crate::state::read::reading::Reading;
use crate::state::read_fault::{Proceed, ReadFault};

/// Number of accounts that are read under one lock. It is small in tests, so that they need several.
const ACCOUNTS_AT_ONCE: usize = if cfg!(test) { 3 } else { 1024 };
/// Cost of finding the next transfer of an account, and of reading it: two cursors and a large chunk.
const LOOK_UP_COST: usize = 4 * SEEK_COST;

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
    /// Adds the balances of `accounts` after the entry at `index` to `sums`, which must be zero. Later accounts have no balance.
    pub fn add_balances(
        &self,
        index: u64,
        accounts: &Places<'_>,
        sums: &mut GroupSums,
        proceed: Proceed<'_, ReadFault>,
    ) -> Result<(), ReadFault> {
        let (numbers, present) = (accounts.numbers(), self.read()?.index);
        let mut allowed = 0;
        for part in numbers.chunks(ACCOUNTS_AT_ONCE) {
            let live = self.read()?;
            let doubtful = part
                .iter()
                .filter(|number| may_have_changed(&live, **number, index));
            allowed += doubtful.count() * LOOK_UP_COST;
        }
        // An account that is not done has no transfer between `index` and `reached`.
        let (mut is_done, mut reached) = (vec![false; numbers.len()], index);
        // The transfers until then add up to the balance, and the next one has recorded it. So the shorter side of the log is swept.
        if index < present.saturating_sub(index) {
            let each = |place, side: Side| add(sums.of(place), without(side.after, side.before));
            if self.sweep_sides([0, index], accounts, allowed, proceed, each)? == index {
                return Ok(());
            }
            sums.clear();
        } else {
            reached = self.sweep_sides(
                [index, present],
                accounts,
                allowed,
                proceed,
                |place, side| {
                    if !std::mem::replace(&mut is_done[place], true) {
                        add(sums.of(place), side.before);
                    }
                },
            )?;
        }
        let mut rest = (0..numbers.len())
            .filter(|place| !is_done[*place])
            .peekable();
        while rest.peek().is_some() {
            proceed()?;
            let places = Vec::from_iter(rest.by_ref().take(ACCOUNTS_AT_ONCE));
            let part = Vec::from_iter(places.iter().map(|place| numbers[*place]));
            let found = self.present_accounts(reached, &part)?;
            for (place, (account, is_doubtful)) in places.into_iter().zip(found) {
                let earlier =
                    is_doubtful.then(|| self.before_next_transfer(numbers[place], reached));
                let earlier = earlier.transpose()?.flatten();
                add(sums.of(place), earlier.unwrap_or(account.balance));
            }
        }
        Ok(())
    }

    /// Returns the accounts with these `numbers` as they are now. Marks can be missing.
    pub fn accounts(&self, numbers: &[AccountNumber]) -> Result<Vec<Account>, Fault> {
        let mut accounts = Vec::with_capacity(numbers.len());
        for part in numbers.chunks(ACCOUNTS_AT_ONCE) {
            let found = self.present_accounts(u64::MAX, part)?;
            accounts.extend(found.into_iter().map(|(account, _)| account));
        }
        Ok(accounts)
    }

    /// Calls `each` with the place of an account and with its side of each transfer in some entries, the oldest first. Returns the log
    /// index up to which it has had all of them. It ends early if the rest would cost more than `allowed`, or if a period file is missing.
    fn sweep_sides(
        &self,
        [start, end]: [u64; 2],
        accounts: &Places<'_>,
        allowed: usize,
        proceed: Proceed<'_, ReadFault>,
        mut each: impl FnMut(usize, Side),
    ) -> Result<u64, ReadFault> {
        let (mut reached, mut spent) = (start, 0);
        while reached < end {
            // Entries differ in size, so only a fair sample can show that the end is too far away.
            let is_hopeless = spent > allowed / 4
                && (spent as u64).saturating_mul(end - start) / (reached - start) > allowed as u64;
            if spent + PART_COST > allowed || is_hopeless {
                break;
            }
            proceed()?;
            let swept = self.sweep([reached, end], |_, _, record| {
                for side in record.sides().into_iter().flatten() {
                    if let Some(place) = accounts.of(side.account) {
                        each(place, side);
                    }
                }
            })?;
            let Some(swept) = swept else { break };
            (reached, spent) = (swept.reached, spent + swept.cost);
        }
        Ok(reached)
    }

    /// Returns the present accounts, and for each whether it may have a transfer after the entry at `index`.
    fn present_accounts(
        &self,
        index: u64,
        numbers: &[AccountNumber],
    ) -> Result<Vec<(Account, bool)>, Fault> {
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
            Ok((cached.map_or_else(|| stored(number), Ok)?, is_doubtful))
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
