//! Reads the debits and credits of many accounts with their dates, for sums and closes.
//!
//! It follows the transfer lists of the accounts, so the pages of a ledger together read each
//! transfer at most twice, and need no state between them.

use std::collections::BTreeMap;

use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::store::HAS_CHANGES;
use quorate_machine::{Balance, Changed, Position, Record, metadata_key, parse_metadata};

use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::read::Order;
use crate::state::read_fault::ReadFault;

/// Number of transfers that are sorted and read together, because they share chunks of the journal.
const TRANSFERS_AT_ONCE: usize = if cfg!(test) { 5 } else { 4096 };

/// Function that a long read calls between its parts. An error ends the read.
pub type Proceed<'a, E> = &'a dyn Fn() -> Result<(), E>;

/// The transfers of an account that must be read.
#[derive(Clone)]
pub struct Unread {
    pub account: AccountNumber,
    /// Single transfers before `after`, in order.
    pub carried: Vec<Position>,
    /// All transfers after this position follow.
    pub after: Option<Position>,
    /// Log index of the last entry with these following transfers.
    pub last: u64,
}

impl Unread {
    /// Returns just these `transfers` of `account`.
    pub fn only(account: AccountNumber, transfers: Vec<Position>) -> Unread {
        Unread {
            account,
            carried: transfers,
            after: Some(end_of(0)),
            last: 0,
        }
    }
}

/// A debit or a credit.
pub struct AccountPosting {
    pub account: AccountNumber,
    pub at: Position,
    time_ns: u64,
    /// The day in the metadata of the transfer.
    day: Option<Day>,
    pub code: u32,
    pub amount: Balance,
}

impl AccountPosting {
    pub fn date(&self, days: &Dating) -> Day {
        days.date(self.day, self.time_ns)
    }
}

/// Adds `amount` to `sum`. Sums cannot overflow, because they are at most the totals of their ledger.
pub fn add(sum: &mut Balance, amount: Balance) {
    sum.debits += amount.debits;
    sum.credits += amount.credits;
}

/// The state in which the days are read from the metadata.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Days {
    /// They are not read, so no period file is needed.
    Ignored,
    /// The state at the log index of the reader.
    AtIndex,
    /// Any state from there on.
    Latest,
}

/// A reader of the movements up to one log index.
#[derive(Clone)]
pub struct Movements {
    index: u64,
    days: Days,
    /// Number of transfers that are read together.
    at_once: usize,
    /// Log index up to which `changed` is complete.
    followed: u64,
    /// The days at `index` of the transfers whose metadata has changed since. Without them, a
    /// transfer could count for only one of its accounts.
    changed: BTreeMap<Position, Option<Day>>,
}

impl Movements {
    pub fn new(index: u64, days: Days) -> Movements {
        Movements {
            index,
            days,
            at_once: TRANSFERS_AT_ONCE,
            followed: index,
            changed: BTreeMap::new(),
        }
    }

    /// Reads no more than `count` transfers ahead, because the caller may stop after so many.
    pub fn expect(&mut self, count: usize) {
        self.at_once = count.clamp(1, TRANSFERS_AT_ONCE);
    }

    /// Calls `each` with the `unread` movements, for each account the oldest first.
    pub fn for_each<E: From<ReadFault>>(
        &mut self,
        core: &Core,
        unread: Vec<Unread>,
        proceed: Proceed<'_, E>,
        mut each: impl FnMut(AccountPosting),
    ) -> Result<(), E> {
        let mut pending = Vec::new();
        for Unread {
            account,
            carried,
            mut after,
            last,
        } in unread
        {
            pending.extend(carried.into_iter().map(|at| (at, account)));
            let last = last.min(self.index);
            while after < Some(end_of(last)) {
                let mut positions = core
                    .positions_of(account, Order::Ascending, after, self.at_once)
                    .map_err(ReadFault::Store)?;
                positions.retain(|at| at.index <= last);
                after = positions.get(self.at_once - 1).copied();
                pending.extend(positions.into_iter().map(|at| (at, account)));
                if pending.len() >= self.at_once {
                    self.read(core, std::mem::take(&mut pending), proceed, &mut each)?;
                }
                if after.is_none() {
                    break;
                }
            }
        }
        self.read(core, pending, proceed, &mut each)
    }

    /// Reads `wanted`, which has transfers with one of their accounts.
    fn read<E: From<ReadFault>>(
        &mut self,
        core: &Core,
        mut wanted: Vec<(Position, AccountNumber)>,
        proceed: Proceed<'_, E>,
        each: &mut impl FnMut(AccountPosting),
    ) -> Result<(), E> {
        wanted.sort_unstable();
        for part in wanted.chunks(self.at_once) {
            proceed()?;
            let positions = Vec::from_iter(part.iter().map(|(at, _)| *at));
            let (mut movements, mut read_at) = (Vec::with_capacity(part.len()), 0);
            core.records(&positions, &mut |_, time_ns, found| {
                movements.push(self.movement(
                    core,
                    part[movements.len()],
                    time_ns,
                    &found,
                    &mut read_at,
                )?);
                Ok(())
            })?;
            while self.days == Days::AtIndex && self.followed < read_at {
                proceed()?;
                self.follow(core)?;
            }
            for movement in movements {
                let day = self
                    .changed
                    .get(&movement.at)
                    .copied()
                    .unwrap_or(movement.day);
                each(AccountPosting { day, ..movement });
            }
        }
        Ok(())
    }

    /// Returns a movement with its present day. If that may have changed, sets `read_at` to the
    /// present log index.
    fn movement(
        &self,
        core: &Core,
        (at, account): (Position, AccountNumber),
        time_ns: u64,
        found: &Found<'_>,
        read_at: &mut u64,
    ) -> Result<AccountPosting, ReadFault> {
        let (record, missing) = match found {
            Found::Whole(record) => (*record, None),
            Found::Archived(past, period) => (past.as_record(), past.metadata.map(|_| period)),
        };
        let transfer = core.db.intact(Table::History, at, record.transfer())?;
        let mut day = None;
        if self.days != Days::Ignored {
            let (live, mut changed) = (core.read()?, None);
            if live.accounts.marks(transfer.debit) & HAS_CHANGES != 0 {
                changed = parse_metadata(core.auxiliary_row(&live, &metadata_key(at))?)?;
                *read_at = live.index;
            }
            drop(live);
            if let (None, Some(period)) = (&changed, missing) {
                return Err(period.archived().into());
            }
            day = Day::in_metadata(changed.as_deref().unwrap_or(transfer.metadata));
        }
        let (debits, credits) = if account == transfer.debit {
            (transfer.amount, 0)
        } else {
            (0, transfer.amount)
        };
        Ok(AccountPosting {
            account,
            at,
            time_ns,
            day,
            code: transfer.code,
            amount: Balance { debits, credits },
        })
    }

    /// Reads the next part of the journal for changes of metadata.
    fn follow(&mut self, core: &Core) -> Result<(), ReadFault> {
        self.followed = core.follow_ledger([self.followed, u64::MAX], &mut |_, record| {
            if let Record::Changed(change) = record
                && let Changed::Transfer { at, .. } = change.of
            {
                self.changed
                    .entry(at)
                    .or_insert_with(|| Day::in_metadata(change.old));
            }
            Ok(())
        })?;
        Ok(())
    }
}
