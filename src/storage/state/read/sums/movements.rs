//! Reads the debits and credits of some accounts in a region of the log, with their dates, for sums, statements and closes.
//!
//! There are three ways to them. Each continues where the one before has given up:
//!
//! 1. The [lists of own days](crate::state::read::indexes::dated), if only strays count in the region.
//! 2. A [sweep](crate::state::read::journal::sweep).
//! 3. The transfer lists of the accounts. They alone lead to no transfers of others, and pass by those of closed days.

use std::collections::BTreeMap;

use quorate_machine::closes::Close;
use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::id::AccountNumber;
use quorate_machine::position::end_of;
use quorate_machine::store::HAS_CHANGES;
use quorate_machine::{
    Balance, Changed, Position, Record, TransferRecord, metadata_key, parse_metadata,
};

use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::journal::chunk_of;
use crate::state::db::layout::previous_position;
use crate::state::db::{Caching, Table};
use crate::state::read::Order;
use crate::state::read::indexes::dated::{DatedTransfers, DaysAt};
use crate::state::read::indexes::regions::Region;
use crate::state::read::journal::records::PART_BYTES;
use crate::state::read::journal::sweep::{PART_COST, SEEK_COST};
use crate::state::read::places::Places;
use crate::state::read_fault::{Archived, Proceed, ReadFault};

/// Number of transfers that are read together.
const TRANSFERS_AT_ONCE: usize = if cfg!(test) { 5 } else { 4096 };
/// The lists of several accounts are sorted together up to this many transfers, because they share chunks of the journal.
const SORTED_AT_ONCE: usize = if cfg!(test) { 12 } else { 1 << 17 };

/// The accounts of a read.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    pub accounts: &'a Places<'a>,
    /// The days of their ledger.
    pub dating: &'a Dating,
    /// A complete close whose transfers the reader does not need. It can get some of them nevertheless.
    pub closed: Option<&'a Close>,
}

/// A debit or a credit.
pub struct AccountPosting {
    /// The place of the account among the wanted ones.
    pub place: usize,
    pub at: Position,
    pub date: Day,
    pub code: u32,
    pub amount: Balance,
}

/// A posted transfer of a wanted account, whose metadata may have been changed.
struct Recorded {
    at: Position,
    time_ns: u64,
    own_day: Option<Day>,
    debit: AccountNumber,
    /// The places of the debit account and of the credit account, as far as it counts for them.
    places: [Option<usize>; 2],
    code: u32,
    amount: u128,
    /// The missing period file with its first metadata.
    lacks: Option<Box<Archived>>,
}

/// Compares the cost of the first two ways with that of the transfer lists.
struct Budget {
    spent: usize,
    /// What the lists are known to cost.
    allowed: usize,
}

/// A reader of the movements up to one log index.
#[derive(Clone)]
pub struct Movements {
    index: u64,
    /// `None` if the days in the metadata are not read, so that no period file is needed.
    days: Option<DaysAt>,
    /// Number of transfers that are read together.
    at_once: usize,
    /// Log index up to which `changed` is complete.
    followed: u64,
    /// The days at `index` of the transfers whose metadata has changed since. Without them, a
    /// transfer could count for only one of its accounts.
    changed: BTreeMap<Position, Option<Day>>,
}

impl Movements {
    pub fn new(index: u64, days: Option<DaysAt>) -> Movements {
        Movements {
            index,
            days,
            at_once: TRANSFERS_AT_ONCE,
            followed: index,
            changed: BTreeMap::new(),
        }
    }

    /// Reads no more than `count` transfers of one account ahead, because the caller may stop after so many.
    pub fn expect(&mut self, count: usize) {
        self.at_once = count.clamp(1, TRANSFERS_AT_ONCE);
    }

    /// Calls `each` with the movements in `region`, for each account the oldest first. Outside its own days, some can be left out.
    pub fn for_each<E: From<ReadFault>>(
        &mut self,
        core: &Core,
        wanted: Wanted<'_>,
        region: Region,
        proceed: Proceed<'_, E>,
        mut each: impl FnMut(AccountPosting),
    ) -> Result<(), E> {
        let open_from = wanted.closed.and_then(|close| close.open_from);
        let rest = Region {
            last: region.last.min(self.index),
            ..region.beyond(open_from.map(|first| end_of(first.index.saturating_sub(1))))
        };
        let mut walk = Walk {
            budget: Budget {
                spent: 0,
                allowed: wanted.accounts.numbers().len() * SEEK_COST,
            },
            movements: self,
            core,
            wanted,
            rest,
            proceed,
            each: &mut each,
            part: Vec::new(),
        };
        walk.by_own_days()?;
        walk.by_sweep()?;
        walk.by_lists()
    }

    /// Gives the transfers in `part` the days that they have in the state of this reader.
    fn update_days<E: From<ReadFault>>(
        &mut self,
        core: &Core,
        part: &mut [Recorded],
        proceed: Proceed<'_, E>,
    ) -> Result<(), E> {
        let Some(state) = self.days else {
            return Ok(());
        };
        if let Some(read_at) = read_present_days(core, part)?
            && !core.has_days_of(state).map_err(ReadFault::Store)?
        {
            while self.followed < read_at {
                proceed()?;
                self.follow(core)?;
            }
            for transfer in part {
                let earlier = self.changed.get(&transfer.at);
                transfer.own_day = earlier.copied().unwrap_or(transfer.own_day);
            }
        }
        Ok(())
    }

    /// Reads the next part of the journal for changes of metadata.
    fn follow(&mut self, core: &Core) -> Result<(), ReadFault> {
        let entries = [self.followed, u64::MAX];
        self.followed =
            core.follow_ledger(entries, PART_BYTES, Caching::Fill, &mut |_, _, record| {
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

/// Replaces the days of the transfers in `part` whose metadata was changed. If there are any, returns the present log index.
fn read_present_days(core: &Core, part: &mut [Recorded]) -> Result<Option<u64>, ReadFault> {
    let live = core.read()?;
    let is_marked =
        |transfer: &&mut Recorded| live.accounts.marks(transfer.debit) & HAS_CHANGES != 0;
    let marked = Vec::from_iter(part.iter_mut().filter(is_marked));
    drop(live);
    let positions = Vec::from_iter(marked.iter().map(|transfer| transfer.at));
    let mut has_changes = false;
    for (transfer, row) in marked
        .into_iter()
        .zip(core.rows_at(&positions, metadata_key)?)
    {
        if let Some(metadata) = parse_metadata(row)? {
            (transfer.own_day, transfer.lacks) = (Day::in_metadata(&metadata), None);
            has_changes = true;
        }
    }
    if let Some(file) = part.iter_mut().find_map(|transfer| transfer.lacks.take()) {
        return Err(ReadFault::Archived(file));
    }
    Ok(has_changes.then_some(core.read()?.index))
}

/// One call of [`Movements::for_each`].
struct Walk<'a, E> {
    movements: &'a mut Movements,
    core: &'a Core,
    wanted: Wanted<'a>,
    /// The part of the region that is not read yet.
    rest: Region,
    budget: Budget,
    proceed: Proceed<'a, E>,
    each: &'a mut dyn FnMut(AccountPosting),
    /// The transfers that were read, and that `each` has not got yet.
    part: Vec<Recorded>,
}

impl<E: From<ReadFault>> Walk<'_, E> {
    fn by_own_days(&mut self) -> Result<(), E> {
        let (core, Region { after, last, .. }) = (self.core, self.rest);
        let days = self.rest.own_days.zip(self.movements.days);
        let Some(days) = days.filter(|_| !self.rest.is_empty()) else {
            return Ok(());
        };
        let entries = self.rest.entries();
        let dated = DatedTransfers::new(core, days, &entries, Order::Ascending, Some(after));
        let Some(mut dated) = dated.map_err(ReadFault::Store)? else {
            return Ok(());
        };
        let at_once = self.movements.at_once;
        while !self.rest.is_empty()
            && let Some(mut positions) = dated.next(core, at_once).map_err(ReadFault::Store)?
        {
            let (listed, reached) = (positions.len(), positions.get(at_once - 1).copied());
            self.skip_others(&mut positions)?;
            let chunk = |at: &Position| (at.index, chunk_of(at.record));
            let chunks = positions.chunk_by(|a, b| chunk(a) == chunk(b)).count();
            let cost = listed + chunks * SEEK_COST;
            if !self.can_spend(cost)? {
                break;
            }
            (self.proceed)()?;
            core.records(&positions, &mut |at, time_ns, found| {
                let is_posted = match &found {
                    Found::Whole(record) => record.sides().is_some(),
                    Found::Archived(stub, _) => stub.is_posted(),
                };
                let record = found.record();
                if let Some(transfer) = record.transfer().filter(|_| is_posted) {
                    let places = self.places_of(transfer);
                    self.keep((at, time_ns), transfer, places, lacking(&found));
                }
                Ok(())
            })?;
            self.end_part(cost)?;
            self.rest.after = reached.unwrap_or(end_of(last));
        }
        Ok(())
    }

    /// Removes from the next `positions` those that the list of a single wanted account lacks. Reads no more of that list than they are.
    fn skip_others(&self, positions: &mut Vec<Position>) -> Result<(), ReadFault> {
        let (&[account], Some(&first)) = (self.wanted.accounts.numbers(), positions.first()) else {
            return Ok(());
        };
        let (after, count) = (Some(previous_position(first)), positions.len());
        let own = self
            .core
            .positions_of(account, Order::Ascending, after, count)?;
        let known_to = own.get(count - 1);
        positions
            .retain(|at| known_to.is_some_and(|last| at > last) || own.binary_search(at).is_ok());
        Ok(())
    }

    fn by_sweep(&mut self) -> Result<(), E> {
        // The list of a single account leads to each chunk only once anyway.
        if self.wanted.accounts.numbers().len() == 1 {
            return Ok(());
        }
        while !self.rest.is_empty() && self.can_spend(PART_COST)? {
            (self.proceed)()?;
            let (core, Region { after, last, .. }) = (self.core, self.rest);
            let entries = [self.rest.entries().start() - 1, last];
            let swept = core.sweep(entries, |at, time_ns, record| {
                if let Some(transfer) = record.transfer()
                    && let places = self.places_of(transfer)
                    && places != [None; 2]
                    && at > after
                    && record.sides().is_some()
                {
                    self.keep((at, time_ns), transfer, places, None);
                }
            })?;
            let Some(swept) = swept else {
                self.part.clear();
                break;
            };
            self.end_part(swept.cost)?;
            self.rest.after = end_of(swept.reached);
        }
        Ok(())
    }

    fn by_lists(&mut self) -> Result<(), E> {
        let (core, rest, numbers) = (self.core, self.rest, self.wanted.accounts.numbers());
        if rest.is_empty() {
            return Ok(());
        }
        let at_once = self.movements.at_once;
        let sorted_at_once = if numbers.len() == 1 {
            at_once
        } else {
            SORTED_AT_ONCE
        };
        let is_within = |at: &Position| rest.after < *at && at.index <= rest.last;
        let mut pending = Vec::new();
        for (place, &account) in numbers.iter().enumerate() {
            if place % at_once == at_once - 1 {
                (self.proceed)()?;
            }
            let unread = core.unread(account, self.wanted.closed);
            let unread = unread.map_err(ReadFault::Store)?;
            let carried = unread.carried.into_iter().filter(is_within);
            pending.extend(carried.map(|at| (at, place)));
            let mut after = Some(rest.beyond(unread.after).after);
            while after.is_some_and(|after| after < end_of(rest.last)) {
                let positions = core.positions_of(account, Order::Ascending, after, at_once);
                let mut positions = positions.map_err(ReadFault::Store)?;
                positions.retain(is_within);
                after = positions.get(at_once - 1).copied();
                pending.extend(positions.into_iter().map(|at| (at, place)));
                if pending.len() >= sorted_at_once {
                    self.read_listed(std::mem::take(&mut pending))?;
                }
            }
        }
        self.read_listed(pending)
    }

    /// Reads `listed`, which has transfers with the place of one of their accounts.
    fn read_listed(&mut self, mut listed: Vec<(Position, usize)>) -> Result<(), E> {
        let (core, numbers) = (self.core, self.wanted.accounts.numbers());
        listed.sort_unstable();
        for part in listed.chunks(self.movements.at_once) {
            (self.proceed)()?;
            let positions = Vec::from_iter(part.iter().map(|(at, _)| *at));
            core.records(&positions, &mut |at, time_ns, found| {
                let ((_, place), record) = (part[self.part.len()], found.record());
                let transfer = core.db.intact(Table::History, at, record.transfer())?;
                let is_debit = numbers[place] == transfer.debit;
                let places = [is_debit.then_some(place), (!is_debit).then_some(place)];
                self.keep((at, time_ns), transfer, places, lacking(&found));
                Ok(())
            })?;
            self.end_part(0)?;
        }
        Ok(())
    }

    /// Returns whether the lists would cost more than the work so far and this further `cost`.
    fn can_spend(&mut self, cost: usize) -> Result<bool, ReadFault> {
        let total = self.budget.spent + cost;
        // Twice as much is allowed, so that the lists are seldom asked.
        if total > self.budget.allowed && self.has_transfers(total / SEEK_COST)? {
            self.budget.allowed = 2 * total;
        }
        Ok(total <= self.budget.allowed)
    }

    /// Returns whether the accounts have `count` transfers or more in the rest.
    fn has_transfers(&self, mut count: usize) -> Result<bool, ReadFault> {
        let Region { after, last, .. } = self.rest;
        for &account in self.wanted.accounts.numbers() {
            let next = self
                .core
                .positions_of(account, Order::Ascending, Some(after), count)?;
            count -= next.partition_point(|at| at.index <= last);
            if count == 0 {
                return Ok(true);
            }
        }
        Ok(false)
    }

    #[inline]
    fn places_of(&self, transfer: &TransferRecord<'_>) -> [Option<usize>; 2] {
        [transfer.debit, transfer.credit].map(|account| self.wanted.accounts.of(account))
    }

    #[inline]
    fn keep(
        &mut self,
        (at, time_ns): (Position, u64),
        transfer: &TransferRecord<'_>,
        places: [Option<usize>; 2],
        lacks: Option<Box<Archived>>,
    ) {
        if places != [None; 2] {
            let days = self.movements.days;
            self.part.push(Recorded {
                at,
                time_ns,
                own_day: days.and_then(|_| Day::in_metadata(transfer.metadata)),
                debit: transfer.debit,
                places,
                code: transfer.code,
                amount: transfer.amount,
                lacks,
            });
        }
    }

    /// Passes the transfers of the part on, whose reading has had this `cost`.
    fn end_part(&mut self, cost: usize) -> Result<(), E> {
        self.budget.spent += cost;
        self.budget.allowed += self.part.len() * SEEK_COST;
        self.movements
            .update_days(self.core, &mut self.part, self.proceed)?;
        // The rules of a time zone are slow, and all transfers of an entry have one time.
        let mut posted_on = None;
        for transfer in self.part.drain(..) {
            let Recorded { time_ns, .. } = transfer;
            let date = transfer.own_day.unwrap_or_else(|| {
                posted_on.take_if(|(known_ns, _)| *known_ns != time_ns);
                let day = || (time_ns, self.wanted.dating.date(None, time_ns));
                posted_on.get_or_insert_with(day).1
            });
            let amounts = [(transfer.amount, 0), (0, transfer.amount)];
            for (place, (debits, credits)) in transfer.places.into_iter().zip(amounts) {
                if let Some(place) = place {
                    (self.each)(AccountPosting {
                        place,
                        at: transfer.at,
                        date,
                        code: transfer.code,
                        amount: Balance { debits, credits },
                    });
                }
            }
        }
        Ok(())
    }
}

/// Returns the missing period file that has the metadata of a transfer.
fn lacking(found: &Found<'_>) -> Option<Box<Archived>> {
    match found {
        Found::Whole(_) => None,
        Found::Archived(stub, period) => stub.metadata.map(|_| Box::new(period.archived())),
    }
}
