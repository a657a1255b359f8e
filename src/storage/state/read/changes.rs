//! Reads the changes of the state in the order of the log, for clients that follow them.
//!
//! Each read returns the changes of whole entries, so its result depends only on the log index where it begins. Changes of keys exist only
//! in the journal. Changes of the ledger also come from period files.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::ops;
use std::sync::Arc;

use quorate_machine::closes::{Boundary, parse_boundary_key, parse_zone_key};
use quorate_machine::day::Day;
use quorate_machine::id::LedgerNumber;
use quorate_machine::notes::ByPosition;
use quorate_machine::rows::LedgerRow;
use quorate_machine::store::{FROZEN, parse_mark, parse_row};
use quorate_machine::zone::Zone;
use quorate_machine::{Changed, Fault, Position, Record};

use super::links::{KeyChange, PastError};
use super::reading::Reading;
use super::{AccountRow, At, TransferRow, View};
use crate::state::archive::rows::{StubRows, after};
use crate::state::core::Core;
use crate::state::db::journal::Chunk;
use crate::state::db::layout::journal_key;
use crate::state::db::{Caching, Range, Table};
use crate::state::memory::closes::Closes;

/// A read ends with the entry in which it has passed this many bytes of records.
pub const PART_BYTES: usize = 256 << 10;

/// A change of the state. Ledgers, accounts and transfers are as they are when the change is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateChange {
    /// A key was written or removed.
    Key(KeyChange),
    /// A ledger was created.
    Ledger(LedgerRow),
    /// An account was created.
    Account(AccountRow),
    /// An account was closed or opened again, or its metadata, credit limit or freeze was changed.
    AccountChanged(AccountRow),
    /// A transfer, a hold or a step was accepted.
    Transfer(TransferRow),
    /// The metadata of a transfer or the dispute about it was changed.
    TransferChanged(TransferRow),
    /// A hold has expired.
    Expired(TransferRow),
}

/// The changes of consecutive entries with the positions of their records. The log index is that of the last of these entries.
pub type StateChanges = At<Vec<(Position, StateChange)>>;

/// A close that has begun, or a time zone that an existing ledger has got. Either can change the dates of transfers.
#[derive(Debug)]
pub struct NewClose {
    /// Position of its first record.
    pub at: Position,
    /// Id of the ledger.
    pub ledger: String,
    /// The first open day, unless only the time zone is new.
    pub before: Option<Day>,
    /// The time zone of the days.
    pub zone: Zone,
    /// The days that were open until then, with their log times.
    pub days: Vec<(Day, ops::Range<u64>)>,
}

/// Function that receives the records of the journal.
pub type Each<'a> = dyn FnMut(Position, Record<'_>) -> Result<(), Fault> + 'a;

impl View {
    /// Returns the next changes of the ledger after the entry at `index`. Refused transfers are left out. This call may wait for the disk.
    ///
    /// # Errors
    /// Also if the next changes are in a period file that this node cannot reach.
    pub fn ledger_changes(&self, index: u64) -> Result<StateChanges, Fault> {
        Ok(self
            .read(None, |reading| reading.changes_of_ledgers(index, None))?
            .value
            .0)
    }
}

impl Reading<'_> {
    /// Does the same as [`View::ledger_changes`]. If `only` names ledgers, it leaves out the new accounts and transfers of the others.
    /// The closes come apart from the other changes, whose type is released.
    pub fn changes_of_ledgers(
        &self,
        index: u64,
        only: Option<&BTreeSet<String>>,
    ) -> Result<(StateChanges, Vec<NewClose>), Fault> {
        let is_wanted = |ledger| {
            let Some(only) = only else { return Ok(true) };
            let live = self.core.read()?;
            Ok::<_, Fault>(
                live.ledger(ledger)
                    .is_none_or(|ledger| only.contains(&ledger.fixed.id)),
            )
        };
        let mut accounts = HashMap::new();
        let mut is_wanted_account = |number| {
            if only.is_none() {
                return Ok(true);
            }
            Ok::<_, Fault>(match accounts.entry(number) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) => *new.insert(is_wanted(self.core.fixed(number)?.ledger)?),
            })
        };
        let (mut value, mut transfers, mut closes) = (Vec::new(), Vec::new(), Vec::new());
        let mut each = |at, record: Record<'_>| {
            if let Record::AccountCreated(new) = &record
                && !is_wanted(new.ledger)?
            {
                return Ok(());
            }
            if let Record::LedgerRow(key, Some(boundary)) = record
                && let Some(ledger) = parse_boundary_key(key)
                && is_wanted(ledger)?
            {
                let before = parse_row::<Boundary>(boundary)?.before;
                closes.push(self.new_close(at, ledger, Some(before))?);
            }
            if let Record::LedgerRow(key, _) = record
                && let Some(ledger) = parse_zone_key(key)
                && is_wanted(ledger)?
                && !self.is_created_in(ledger, at.index)?
            {
                closes.push(self.new_close(at, ledger, None)?);
            }
            match record.transfer() {
                Some(transfer) if transfer.refusal != 0 => {}
                // Transfers are read together, because they share chunks and accounts.
                Some(transfer) => {
                    transfers.extend(is_wanted_account(transfer.debit)?.then_some(at))
                }
                None => value.extend(self.ledger_change(&record)?.map(|change| (at, change))),
            }
            Ok(())
        };
        let last = self.index.max(index);
        let index = self.core.follow_ledger([index, last], &mut each)?;
        // This state was archived meanwhile, and lacks the objects of the later changes in its period file.
        if index > last {
            return Err(self.give_up());
        }
        for row in self.transfers_at(&transfers)? {
            if let Some(archived) = row.archived {
                return Err((*archived).into());
            }
            value.push((row.position, StateChange::Transfer(row)));
        }
        value.sort_by_key(|(at, _)| *at);
        Ok((At { index, value }, closes))
    }

    fn is_created_in(&self, ledger: LedgerNumber, index: u64) -> Result<bool, Fault> {
        let live = self.core.read()?;
        let found = live.ledger(ledger);
        Ok(found.is_some_and(|found| found.fixed.created.index == index))
    }

    fn new_close(
        &self,
        at: Position,
        ledger: LedgerNumber,
        before: Option<Day>,
    ) -> Result<NewClose, Fault> {
        let Closes {
            all,
            days,
            created_ns,
            ..
        } = self.core.closes(ledger)?;
        let time_ns = self.view.time_after(at.index - 1)?.unwrap_or(created_ns);
        let was_open = all
            .iter()
            .map(|close| close.before)
            .rfind(|day| Some(*day) < before);
        let first = days
            .date(None, created_ns)
            .max(was_open.unwrap_or(Day::FIRST));
        let times = |day: Day| (day, days.start_ns(day)..days.start_ns(day.next()));
        let ledger = self
            .core
            .read()?
            .ledger(ledger)
            .map(|found| found.fixed.id.clone());
        Ok(NewClose {
            at,
            ledger: ledger.unwrap_or_default(),
            before,
            zone: days.zone(),
            days: first.through(days.date(None, time_ns)).map(times).collect(),
        })
    }

    /// Returns the change of the ledger in a record that is not a transfer.
    fn ledger_change(&self, record: &Record<'_>) -> Result<Option<StateChange>, Fault> {
        let transfer = |at| self.transfers_at(&[at]).map(|mut rows| rows.pop());
        let account = |id: &str| Ok::<_, Fault>(self.account(id)?.map(|found| found.row));
        Ok(match *record {
            Record::LedgerCreated(new) => self.view.ledger(new.id)?.value.map(StateChange::Ledger),
            Record::AccountCreated(new) => account(new.id)?.map(StateChange::Account),
            Record::Ended(ended) => transfer(ended.hold)?.map(StateChange::Expired),
            Record::CreditLimit(limit) if !limit.is_new => {
                let id = self.core.fixed(limit.account)?.id;
                account(&id)?.map(StateChange::AccountChanged)
            }
            Record::LedgerRow(key @ [kind, ..], _) if *kind == ByPosition::Disputes as u8 => {
                let chargeback = ByPosition::position(key).map(transfer).transpose()?;
                chargeback.flatten().map(StateChange::TransferChanged)
            }
            Record::LedgerRow(key, _) => match parse_mark(key) {
                Some((number, FROZEN)) => {
                    account(&self.core.fixed(number)?.id)?.map(StateChange::AccountChanged)
                }
                _ => None,
            },
            Record::Changed(change) => match change.of {
                // The change that creates the account already shows its metadata.
                Changed::Account { is_new: true, .. } => None,
                Changed::Account { id, .. } => account(id)?.map(StateChange::AccountChanged),
                Changed::Transfer { at, .. } => transfer(at)?.map(StateChange::TransferChanged),
            },
            _ => None,
        })
    }
}

impl Core {
    /// Calls `each` with the records of the next entries after `index`, from the journal up to `last`, or from a
    /// period file. Returns the log index of the last of these entries.
    pub(super) fn follow_ledger(
        &self,
        [index, last]: [u64; 2],
        each: &mut Each<'_>,
    ) -> Result<u64, Fault> {
        match self.follow_retained([index, last], PART_BYTES, Caching::Fill, each)? {
            Some(last) => Ok(last),
            None => self.follow_archived(index, each),
        }
    }

    /// Does the same as [`Core::follow_retained`] for readers of keys, which need no chunk twice.
    pub(super) fn follow_keys(
        &self,
        [index, last]: [u64; 2],
        bytes_max: usize,
        each: &mut dyn FnMut(Position, &Record<'_>),
    ) -> Result<u64, PastError> {
        if index >= last {
            return Ok(index);
        }
        let mut each = |at, record: Record<'_>| {
            each(at, &record);
            Ok(())
        };
        let reached = self.follow_retained([index, last], bytes_max, Caching::Bypass, &mut each)?;
        reached.ok_or(PastError::Truncated)
    }

    /// Calls `each` with the records of the next entries after `index` and up to `last`. Returns
    /// the log index of the last of these entries. Returns `None` instead if the next entry is
    /// archived. The read ends with the entry in which it has passed `bytes_max` bytes of the table.
    fn follow_retained(
        &self,
        [index, last]: [u64; 2],
        bytes_max: usize,
        caching: Caching,
        each: &mut Each<'_>,
    ) -> Result<Option<u64>, Fault> {
        let (applied, end, recent) = {
            let live = self.read()?;
            let entries = &live.overlay.entries;
            let applied = live.index.min(last);
            let recent = entries
                .range(index + 1..)
                .take_while(|(at, _)| **at <= last);
            let recent = recent.map(|(_, rows)| Arc::clone(rows));
            // Entries that are only in memory are later than those in the table.
            let end = entries.keys().next().map_or(live.index + 1, |first| *first);
            (applied, end.min(applied + 1), recent.collect::<Vec<_>>())
        };
        let damaged = |what: String| self.db.damaged(Table::Journal, what);
        let [from, to] = [index + 1, end.max(index + 1)].map(|index| journal_key(index, 0));
        let range = Range::from(&from).to(&to).caching(caching);
        let mut rows = self.db.rows(Table::Journal, range, None);
        // A cursor keeps the rows that existed when it was created, and the floor rises before rows are deleted.
        if index < self.floor() {
            return Ok(None);
        }
        let mut bytes = 0;
        while let Some((key, value)) = rows.next()? {
            let chunk = Chunk::read(&self.db, key, value)?;
            for (at, record) in chunk.records() {
                each(at, Record::decode(record).map_err(damaged)?)?;
            }
            bytes += value.len();
            self.counters.read_cost.add(value.len() as u64);
            if chunk.last && bytes >= bytes_max {
                return Ok(Some(chunk.index));
            }
        }
        for (at, record) in recent.iter().flat_map(|rows| rows.records()) {
            each(at, Record::decode(record).map_err(damaged)?)?;
        }
        Ok(Some(applied.max(index)))
    }

    /// Does the same as [`Core::follow_retained`] for archived entries, with the records of one
    /// period file.
    fn follow_archived(&self, index: u64, each: &mut Each<'_>) -> Result<u64, Fault> {
        let floor = self.floor();
        let next = self.catalog.period_from(index + 1);
        let Some(period) = next.filter(|period| period.last <= floor) else {
            return Ok(floor);
        };
        let range = [after(index), after(period.last)];
        let mut rows = StubRows::new(&self.db, range, |from| Range::from(from));
        let (mut bytes, mut last) = (0, index);
        while let Some(row) = rows.next()? {
            let block = self.catalog.folders.read(&period, row.place)?;
            let block = block.ok_or_else(|| Fault::from(period.archived()))?;
            for (at, _, stored) in row.records(&self.db, &block)? {
                if at.index <= index {
                    continue;
                }
                if at.index > last && bytes >= PART_BYTES {
                    return Ok(at.index - 1);
                }
                last = at.index;
                each(at, self.db.intact(Table::History, at, stored.record())?)?;
            }
            bytes += block.len();
        }
        Ok(period.last)
    }
}
