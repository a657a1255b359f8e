//! Finds the candidates of a list in the journal and its archive. It skips the transfers of other ledgers before their rows are built.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::{Fault, Position, Record};

use super::part::{ListScope, Part, Positions, Stretch};
use crate::state::archive::rows::{StubRow, StubRows, after};
use crate::state::core::Core;
use crate::state::db::journal::{Chunk, chunk_of};
use crate::state::db::layout::{FIRST, journal_key};
use crate::state::db::{Range, Table};
use crate::state::read::Order;
use crate::state::read_fault::ReadFault;

/// Maximum number of transfers of other ledgers that are skipped at once.
const SKIPPED_MAX: usize = 100_000;
/// Skipping a transfer costs about as much as reading this many bytes of the journal.
const TRANSFER_BYTES: usize = 84;
/// Number of candidates that show whether an index leads to one ledger.
const SAMPLE_LEN: usize = if cfg!(test) { 2 } else { 16 };
/// Number of candidates from which on a sample costs far less than a search for as many.
const SAMPLED_MIN: usize = 4 * SAMPLE_LEN;

impl Core {
    /// Returns the positions of the transfers in the journal. Reads at most about 8 MiB of it, so the part can be short
    /// although more transfers follow.
    pub(crate) fn in_journal(&self, stretch: &Stretch<'_>) -> Result<Positions, Fault> {
        self.near_in_journal(stretch, SKIPPED_MAX)
    }

    /// Does the same as [`Core::in_journal`], but ends once it has done the work of skipping `skipped_max` transfers.
    pub(crate) fn near_in_journal(
        &self,
        stretch: &Stretch<'_>,
        skipped_max: usize,
    ) -> Result<Positions, Fault> {
        let Stretch {
            recorded,
            after,
            limit,
            ..
        } = *stretch;
        let ledger = OfLedger::new(self, stretch.ledger)?;
        let is_ascending = stretch.order == Order::Ascending;
        let floor = self.floor();
        let (first, last) = (
            ledger.created.max(*stretch.entries.start()),
            *stretch.entries.end(),
        );
        // Entries that are only in memory are later than those in the table.
        let (index, mut recent) = {
            let live = self.read()?;
            let recent = live.overlay.entries.values().map(Arc::clone);
            (live.index, recent.collect::<Vec<_>>())
        };
        let end = recent.first().map_or(index + 1, |rows| rows.index);
        let end = journal_key(end.min(last.saturating_add(1)), 0);
        recent.retain(|rows| stretch.entries.contains(&rows.index));
        if !is_ascending {
            recent.reverse();
        }
        let mut collector = Collector {
            positions: Vec::new(),
            is_ascending,
            after,
            limit,
            ledger,
            skips_left: skipped_max,
            recorded,
            ended_at: None,
        };
        let add_recent = |collector: &mut Collector<'_>| {
            let mut each = recent.iter();
            each.try_fold(true, |has_room, rows| match has_room {
                true => collector.add(rows.records().collect()),
                false => Ok(false),
            })
        };
        // The archived entries come before those in the table.
        let archived = first..=last.min(floor);
        let mut has_room = match is_ascending {
            true => self.add_archived(&mut collector, &archived)?,
            false => add_recent(&mut collector)?,
        };

        let key = |at: Position| journal_key(at.index, chunk_of(at.record).unwrap_or(u16::MAX));
        let (mut from, mut to) = (journal_key(first.max(floor + 1), 0), end.to_vec());
        match after.map(key) {
            Some(after) if is_ascending => from = from.max(after),
            // The chunk of this position is included.
            Some(before) => to = to.min([&before[..], &[0]].concat()),
            None => {}
        }
        // Without entries in between, the range is empty.
        let to = to.max(from.to_vec());
        let range = Range::from(&from).to(&to);
        let range = if is_ascending {
            range
        } else {
            range.reversed()
        };
        let mut rows = self.db.rows(Table::Journal, range, None);
        // A cursor keeps the rows that existed when it was created.
        if self.floor() != floor {
            return self.near_in_journal(stretch, skipped_max);
        }
        let (mut bytes, mut more) = (0, None);
        while has_room && let Some((key, value)) = rows.next()? {
            let chunk = Chunk::read(&self.db, key, value)?;
            let records: Vec<_> = chunk.records().collect();
            bytes += value.len();
            if bytes >= skipped_max * TRANSFER_BYTES {
                let last = if is_ascending {
                    records.last()
                } else {
                    records.first()
                };
                more = Some(last.map_or(
                    Position {
                        index: chunk.index,
                        record: 0,
                    },
                    |(at, _)| *at,
                ));
            }
            has_room = collector.add(records)? && more.is_none();
        }
        match is_ascending {
            true if has_room => add_recent(&mut collector)?,
            false if has_room => self.add_archived(&mut collector, &archived)?,
            _ => false,
        };
        Ok(Part {
            rows: collector.positions,
            more: collector.ended_at.or(more),
            complete_ns: 0,
        })
    }

    /// Returns whether a sample shows that half of the transfers at `positions` belong to `ledger`. A few are not worth one.
    pub(crate) fn is_mostly_in(
        &self,
        ledger: LedgerNumber,
        positions: &[Position],
    ) -> Result<bool, ReadFault> {
        if positions.len() < SAMPLED_MIN {
            return Ok(false);
        }
        // Neighbors share their chunks.
        let (sample, mut own) = (&positions[positions.len() - SAMPLE_LEN..], 0);
        self.records(sample, &mut |_, _, found| {
            let debit = found
                .record()
                .transfer()
                .map_or(0, |transfer| transfer.debit);
            own += usize::from(debit != 0 && self.fixed(debit)?.ledger == ledger);
            Ok(())
        })?;
        Ok(2 * own >= SAMPLE_LEN)
    }

    /// Adds the transfers in the archived `entries`. Returns whether there is room for more.
    fn add_archived(
        &self,
        collector: &mut Collector<'_>,
        entries: &RangeInclusive<u64>,
    ) -> Result<bool, Fault> {
        let mut from = Position {
            index: *entries.start(),
            ..FIRST
        };
        let mut to = after(*entries.end());
        match collector.after {
            Some(after) if collector.is_ascending => from = from.max(after),
            Some(before) => to = to.min(before),
            None => {}
        }
        if from >= to {
            return Ok(true);
        }
        // The row with the end of the range is stored under a later position.
        let mut last = self.stub_row(to)?;
        let mut rows = match collector.is_ascending {
            true => StubRows::new(&self.db, [from, to], |from| Range::from(from)),
            false => StubRows::new(&self.db, [from, to], |from| Range::from(from).reversed()),
        };
        loop {
            let row = match collector.is_ascending {
                true => rows.next()?.or_else(|| last.take()),
                false => last
                    .take()
                    .map_or_else(|| rows.next(), |row| Ok(Some(row)))?,
            };
            let Some(StubRow { mut items, .. }) = row else {
                return Ok(true);
            };
            if !collector.is_ascending {
                items.reverse();
            }
            for (at, _, stub) in items {
                if let Some(unpacked) = stub
                    .unpack()
                    .filter(|unpacked| collector.recorded == ListScope::All || unpacked.is_posted())
                    && (from..to).contains(&at)
                    && collector.after != Some(at)
                    && !collector.add_one(at, unpacked.accounts[0])?
                {
                    return Ok(false);
                }
            }
        }
    }
}

/// Selects the accounts of one ledger, or all accounts.
struct OfLedger<'a> {
    core: &'a Core,
    number: Option<LedgerNumber>,
    /// Log index of the entry that created the ledger, or 0. No earlier entry has one of its transfers.
    created: u64,
    /// The results so far for the accounts that are not in memory.
    known: BTreeMap<AccountNumber, bool>,
}

impl<'a> OfLedger<'a> {
    fn new(core: &'a Core, id: Option<&str>) -> Result<OfLedger<'a>, Fault> {
        let live = core.read()?;
        let number = id.and_then(|id| live.ledger_numbers.get(id)).copied();
        let ledger = number.and_then(|number| live.ledger(number));
        Ok(OfLedger {
            core,
            number,
            created: ledger.map_or(0, |ledger| ledger.fixed.created.index),
            // The number 0 stands for an account that did not exist.
            known: BTreeMap::from([(0, false)]),
        })
    }

    fn contains(&mut self, account: AccountNumber) -> Result<bool, Fault> {
        let Some(ledger) = self.number else {
            return Ok(true);
        };
        let live = self.core.read()?;
        if let Some(cached) = live.accounts.cached(account) {
            return Ok(cached.account.ledger == ledger);
        }
        if let Some(known) = self.known.get(&account) {
            return Ok(*known);
        }
        let db = &self.core.db;
        let found = live.accounts.get(db, account)?;
        let found = db.intact(Table::Balances, format_args!("of account {account}"), found)?;
        self.known.insert(account, found.ledger == ledger);
        Ok(found.ledger == ledger)
    }
}

/// Positions of transfers, while they are being collected from the journal.
struct Collector<'a> {
    positions: Vec<Position>,
    is_ascending: bool,
    after: Option<Position>,
    limit: usize,
    recorded: ListScope,
    ledger: OfLedger<'a>,
    /// Number of transfers of other ledgers that may still be skipped.
    skips_left: usize,
    /// The last transfer that was added or skipped, once there is no room for more.
    ended_at: Option<Position>,
}

impl Collector<'_> {
    /// Adds the transfers among `records`, which follow each other in the journal. Returns whether there is room for more.
    fn add(&mut self, mut records: Vec<(Position, &[u8])>) -> Result<bool, Fault> {
        if !self.is_ascending {
            records.reverse();
        }
        let db = &self.ledger.core.db;
        let damaged = |what| db.damaged(Table::Journal, what);
        for (at, bytes) in records {
            let is_next = |after| after != at && (after < at) == self.is_ascending;
            if self.after.is_none_or(is_next)
                && let record = Record::decode(bytes).map_err(damaged)?
                && let Some(transfer) = record.transfer()
                && (self.recorded == ListScope::All || record.sides().is_some())
                && !self.add_one(at, transfer.debit)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adds the transfer at `at`, unless its `debit` account belongs to another ledger. Returns whether there is room for more.
    fn add_one(&mut self, at: Position, debit: AccountNumber) -> Result<bool, Fault> {
        if self.ledger.contains(debit)? {
            self.positions.push(at);
        } else {
            self.skips_left -= 1;
        }
        if self.positions.len() >= self.limit || self.skips_left == 0 {
            self.ended_at = Some(at);
        }
        Ok(self.ended_at.is_none())
    }
}
