//! Searches for transfers by account and metadata, and lists of the transfers of all accounts.
//!
//! Each account and each pair of metadata has a list of its transfers. A search follows the list whose next few transfers lead furthest,
//! because the fewest transfers need to be compared there. Without such a list, it reads the journal, and skips the transfers of
//! other ledgers before it builds their rows.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::{
    Fault, Left, Position, Record, changed_pair_key, left_key, metadata, parse_changed_pair_key,
};

use super::{At, Order, TransferRow, View};
use crate::state::archive::rows::{StubRow, StubRows, after};
use crate::state::core::Core;
use crate::state::db::journal::{Chunk, chunk_of};
use crate::state::db::layout::{FIRST, journal_key};
use crate::state::db::{Range, Table};

/// A list of journal positions that a search can follow.
enum List<'a> {
    /// The transfers of the account with this number.
    Account(u64),
    /// The transfers with this pair in their metadata.
    Pair(&'a str),
}

/// Size of the part of the journal that is read at once, in bytes.
const PART_BYTES: usize = 8 << 20;
/// Maximum number of transfers of other ledgers that are skipped at once.
const SKIPPED_MAX: usize = 100_000;

/// Selects the transfers that a search must compare.
#[derive(Clone, Debug)]
pub struct Query<'a> {
    /// Id of an account that the transfers debit or credit.
    pub account: Option<&'a str>,
    /// Pairs in the metadata of the transfers, as a canonical JSON object.
    pub metadata: &'a str,
    /// Order of the transfers.
    pub order: Order,
    /// Log indexes of the entries that can contain the transfers.
    pub entries: RangeInclusive<u64>,
}

/// The transfers that a list can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recorded {
    /// Those that moved money.
    Posted,
    /// Also holds, voids and remembered refusals.
    All,
}

/// A part of a list of transfers.
#[derive(Debug)]
pub struct Part<T = TransferRow> {
    /// The transfers in the order of the list.
    pub rows: Vec<T>,
    /// Position where the next part begins. `None` if this is the last part.
    pub more: Option<Position>,
    /// Log time from which on the list is complete, in nanoseconds since 1970. It is 0 if nothing is missing.
    pub complete_ns: u64,
}

impl View {
    /// Returns the next transfers that a search must compare, at most `limit`, beginning after the journal position `after`. They
    /// contain all posted transfers that `query` selects, but also others. Returns `None` if there is no such account.
    pub fn search(
        &self,
        query: &Query<'_>,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Part>>, Fault> {
        self.search_in(None, query, after, limit)
    }

    /// Searches as [`View::search`] does, for a caller that needs only the transfers of `ledger`.
    #[doc(hidden)]
    pub fn search_in(
        &self,
        ledger: Option<&str>,
        query: &Query<'_>,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Part>>, Fault> {
        let mut ledger = OfLedger::new(&self.core, ledger)?;
        let mut lists = Vec::new();
        if let Some(account) = query.account {
            let At { index, value } = self.core.account_number(account)?;
            let Some(number) = value else {
                return Ok(At { index, value: None });
            };
            if !ledger.contains(number)? {
                let value = Some(Part {
                    rows: Vec::new(),
                    more: None,
                    complete_ns: 0,
                });
                // The account may be newer than the log index of its look-up.
                let index = self.index();
                return Ok(At { index, value });
            }
            lists.push(List::Account(number));
        }
        let (mut complete_ns, searchable) = (0, self.core.read()?.searchable);
        // A search that began before the transfer lists of metadata, or ends before them, does
        // without them.
        if let Some(since) = searchable.filter(|since| since.after < *query.entries.end()) {
            let is_beyond = |after: Position| after.index >= since.after;
            let is_rest = query.order == Order::Ascending && after.is_some_and(is_beyond);
            // The list of an account is always complete.
            if query.account.is_none() || since.complete_ns == 0 || is_rest {
                lists.extend(metadata::pairs(query.metadata).map(List::Pair));
            }
            if query.account.is_none() && !query.metadata.is_empty() {
                complete_ns = since.complete_ns;
            }
        }
        let At { index, value } = self.core.candidates(&lists, ledger, query, after, limit)?;
        let value = Some(Part {
            rows: self.rows(&value.rows)?,
            more: value.more,
            complete_ns,
        });
        Ok(At { index, value })
    }

    /// Returns how much was left to refund of a payment of `paid` minor units when the state refused the refund `id`. The state has only
    /// the present remainder, so the later refunds are added to it. Returns `None` if they are not among the next `limit` transfers of an
    /// account.
    #[doc(hidden)]
    pub fn left_at_refusal(
        &self,
        id: &str,
        paid: u128,
        limit: usize,
    ) -> Result<Option<u128>, Fault> {
        let step_of = |row: &TransferRow| row.step.as_ref().and_then(|step| step.step.of());
        let Some(refused) = self.transfer(id)?.value else {
            return Ok(None);
        };
        let Some(payment) = step_of(&refused) else {
            return Ok(None);
        };
        let At { index, value: left } = {
            let live = self.core.read()?;
            let row = self.core.auxiliary_row(&live, &left_key(payment))?;
            let hold = self.core.paged_hold(&live, payment)?;
            live.at(hold.map_or(Left::of(row.as_deref(), paid).amount, |hold| hold.amount))
        };
        if left == paid {
            return Ok(Some(paid));
        }
        // The payer usually has fewer transfers than the payee.
        for account in [&refused.credit_account, &refused.debit_account] {
            let later =
                self.transfers_of(account, Order::Ascending, Some(refused.position), limit)?;
            if let Some(later) = later.value.filter(|later| later.len() < limit) {
                let is_refund = |row: &&TransferRow| {
                    row.position.index <= index && step_of(row) == Some(payment)
                };
                let refunds = later.iter().filter(is_refund).map(|row| row.amount);
                return Ok(Some(left + refunds.sum::<u128>()));
            }
        }
        Ok(None)
    }
}

impl Core {
    /// Returns the next positions in one of `lists`, or in the journal if there are none.
    fn candidates(
        &self,
        lists: &[List<'_>],
        ledger: OfLedger<'_>,
        query: &Query<'_>,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Part<Position>>, Fault> {
        let order = query.order;
        let mut best: Option<At<Vec<Position>>> = None;
        for list in lists {
            let found = match list {
                List::Account(number) => self.positions_of(*number, order, after, limit)?,
                List::Pair(pair) => self.positions_with(pair, order, after, limit)?,
            };
            let is_last = found.value.len() < limit;
            let leads_further = |best: &At<Vec<Position>>| match order {
                Order::Ascending => found.value.last() > best.value.last(),
                Order::Descending => found.value.last() < best.value.last(),
            };
            if is_last || best.as_ref().is_none_or(leads_further) {
                best = Some(found);
            }
            if is_last {
                break;
            }
        }
        let Some(At { index, value: rows }) = best else {
            return self.recorded(ledger, Recorded::Posted, query, after, limit);
        };
        let more = rows.last().copied().filter(|_| rows.len() == limit);
        let value = Part {
            rows,
            more,
            complete_ns: 0,
        };
        Ok(At { index, value })
    }

    /// Returns the positions of up to `limit` transfers that may have `pair` in their metadata, in the given order, beginning
    /// after the position `after`.
    pub(super) fn positions_with(
        &self,
        pair: &str,
        order: Order,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Vec<Position>>, Fault> {
        let list = self.read()?.seed.list(pair);
        let At { index, value } = self.positions_of(list, order, after, limit)?;
        let is_reversed = order == Order::Descending;
        // Transfers that got the pair after they were posted are not in its transfer list.
        let last = Position {
            index: u64::MAX,
            record: u32::MAX,
        };
        let (from, to) = match (after, is_reversed) {
            (Some(after), false) => ([&changed_pair_key(pair, after)[..], &[0]].concat(), last),
            (before, _) => (changed_pair_key(pair, FIRST), before.unwrap_or(last)),
        };
        let range = [&from[..], &changed_pair_key(pair, to)];
        let changed = self.auxiliary_rows_in(&*self.read()?, range, is_reversed, limit)?;
        let changed = changed
            .iter()
            .filter_map(|(key, _)| parse_changed_pair_key(key));
        let all: BTreeSet<Position> = value.into_iter().chain(changed).collect();
        let value = match is_reversed {
            true => all.into_iter().rev().take(limit).collect(),
            false => all.into_iter().take(limit).collect(),
        };
        Ok(At { index, value })
    }

    /// Returns the positions of the transfers in the journal. Reads at most about [`PART_BYTES`] of it, so the part can be short
    /// although more transfers follow.
    pub(super) fn recorded(
        &self,
        ledger: OfLedger<'_>,
        recorded: Recorded,
        query: &Query<'_>,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Part<Position>>, Fault> {
        let is_ascending = query.order == Order::Ascending;
        let floor = self.floor();
        let (first, last) = (
            ledger.created.max(*query.entries.start()),
            *query.entries.end(),
        );
        // Entries that are only in memory are later than those in the table.
        let (index, mut recent) = {
            let live = self.read()?;
            let recent = live.overlay.entries.values().map(Arc::clone);
            (live.index, recent.collect::<Vec<_>>())
        };
        let end = recent.first().map_or(index + 1, |rows| rows.index);
        let end = journal_key(end.min(last.saturating_add(1)), 0);
        recent.retain(|rows| query.entries.contains(&rows.index));
        if !is_ascending {
            recent.reverse();
        }
        let mut posted = Posted {
            positions: Vec::new(),
            is_ascending,
            after,
            limit,
            ledger,
            skipped: 0,
            recorded,
            ended_at: None,
        };
        let add_recent = |posted: &mut Posted<'_>| {
            let mut each = recent.iter();
            each.try_fold(true, |has_room, rows| match has_room {
                true => posted.add(rows.records().collect()),
                false => Ok(false),
            })
        };
        // The archived entries come before those in the table.
        let archived = first..=last.min(floor);
        let mut has_room = match is_ascending {
            true => self.add_archived(&mut posted, &archived)?,
            false => add_recent(&mut posted)?,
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
            return self.recorded(posted.ledger, recorded, query, after, limit);
        }
        let (mut bytes, mut more) = (0, None);
        while has_room && let Some((key, value)) = rows.next()? {
            let chunk = Chunk::read(&self.db, key, value)?;
            let records: Vec<_> = chunk.records().collect();
            bytes += value.len();
            if bytes >= PART_BYTES {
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
            has_room = posted.add(records)? && more.is_none();
        }
        match is_ascending {
            true if has_room => add_recent(&mut posted)?,
            false if has_room => self.add_archived(&mut posted, &archived)?,
            _ => false,
        };
        let value = Part {
            rows: posted.positions,
            more: posted.ended_at.or(more),
            complete_ns: 0,
        };
        Ok(At { index, value })
    }

    /// Adds the posted transfers in the archived `entries`. Returns whether there is room for more.
    fn add_archived(
        &self,
        posted: &mut Posted<'_>,
        entries: &RangeInclusive<u64>,
    ) -> Result<bool, Fault> {
        let mut from = Position {
            index: *entries.start(),
            ..FIRST
        };
        let mut to = after(*entries.end());
        match posted.after {
            Some(after) if posted.is_ascending => from = from.max(after),
            Some(before) => to = to.min(before),
            None => {}
        }
        if from >= to {
            return Ok(true);
        }
        // The row with the end of the range is stored under a later position.
        let mut last = self.stub_row(to)?;
        let mut rows = match posted.is_ascending {
            true => StubRows::new(&self.db, [from, to], |from| Range::from(from)),
            false => StubRows::new(&self.db, [from, to], |from| Range::from(from).reversed()),
        };
        loop {
            let row = match posted.is_ascending {
                true => rows.next()?.or_else(|| last.take()),
                false => last
                    .take()
                    .map_or_else(|| rows.next(), |row| Ok(Some(row)))?,
            };
            let Some(StubRow { mut items, .. }) = row else {
                return Ok(true);
            };
            if !posted.is_ascending {
                items.reverse();
            }
            for (at, _, stub) in items {
                if let Some(past) = stub
                    .past()
                    .filter(|past| posted.recorded == Recorded::All || past.is_posted())
                    && (from..to).contains(&at)
                    && posted.after != Some(at)
                    && !posted.add_one(at, past.accounts[0])?
                {
                    return Ok(false);
                }
            }
        }
    }
}

/// Selects the accounts of one ledger, or all accounts.
pub(super) struct OfLedger<'a> {
    core: &'a Core,
    number: Option<LedgerNumber>,
    /// Log index of the entry that created the ledger, or 0. No earlier entry has one of its transfers.
    created: u64,
    /// The results so far. Each other result needs the lock of the state.
    known: BTreeMap<AccountNumber, bool>,
}

impl<'a> OfLedger<'a> {
    pub(super) fn new(core: &'a Core, id: Option<&str>) -> Result<OfLedger<'a>, Fault> {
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
        if let Some(known) = self.known.get(&account) {
            return Ok(*known);
        }
        let db = &self.core.db;
        let found = self.core.read()?.accounts.get(db, account)?;
        let found = db.intact(Table::Balances, format_args!("of account {account}"), found)?;
        self.known.insert(account, found.ledger == ledger);
        Ok(found.ledger == ledger)
    }
}

/// Positions of posted transfers, while they are being collected from the journal.
struct Posted<'a> {
    positions: Vec<Position>,
    is_ascending: bool,
    after: Option<Position>,
    limit: usize,
    recorded: Recorded,
    ledger: OfLedger<'a>,
    /// Number of transfers of other ledgers so far.
    skipped: usize,
    /// The last transfer that was added or skipped, once there is no room for more.
    ended_at: Option<Position>,
}

impl Posted<'_> {
    /// Adds the posted transfers among `records`, which follow each other in the journal. Returns whether there is room for more.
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
                && (self.recorded == Recorded::All || record.sides().is_some())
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
            self.skipped += 1;
        }
        if self.positions.len() >= self.limit || self.skipped >= SKIPPED_MAX {
            self.ended_at = Some(at);
        }
        Ok(self.ended_at.is_none())
    }
}
