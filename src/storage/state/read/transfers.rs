//! Reads of transfers.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use quorate_machine::change_index::Subject;
use quorate_machine::kinds::Kind;
use quorate_machine::store::HAS_CHANGES;
use quorate_machine::{Fault, Position, Record, Step, id, metadata_key, parse_metadata};

use super::reading::Reading;
use super::{Order, StepRow, TransferRow, ledger_of};
use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::layout::{FIRST, is_pair_list, list_key, parse_list, parse_list_key};
use crate::state::db::{Range, Table};
use crate::state::id_lookup::IdLookup;
use crate::state::memory::live::Live;
use crate::state::memory::transfer_index::TransferIndex;

/// Maximum number of recent transfers that are followed backwards from the newest one to the position where a list begins. If the
/// position is further away, the index of recent transfers is scanned from this position instead. The scan is fast, because on
/// average, at least one in a few hundred slots of the index then contains a transfer of this account.
const CHAIN_MAX: usize = 4096;

impl Reading<'_> {
    /// Returns a transfer by id, posted or refused.
    pub fn transfer(&self, id: &str) -> Result<Option<TransferRow>, Fault> {
        let at = self
            .core
            .transfer_position(id)?
            .filter(|at| at.index <= self.index);
        at.map(|at| self.transfer_at(at, id)).transpose()
    }

    /// Returns the transfer for each of `ids`, as far as a later step needs it: without metadata,
    /// [`StepRow::of`] and [`StepRow::left`]. Each chunk of the journal is read only once.
    pub fn earlier_transfers(&self, ids: &[&str]) -> Result<Vec<Option<TransferRow>>, Fault> {
        let positions = self.core.transfer_positions(ids)?.into_iter().zip(0..);
        let mut found = Vec::from_iter(positions.filter_map(|(at, place)| Some((at?, place))));
        found.retain(|(at, _)| at.index <= self.index);
        found.sort_unstable();
        let (positions, places): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        let mut places = places.into_iter();
        let mut rows = vec![None; ids.len()];
        self.recorded_rows(&positions, |mut row| {
            let place = places.next().expect("each position has one row");
            // The stub of an archived transfer has no id.
            ids[place].clone_into(&mut row.id);
            (row.metadata, row.is_changed) = (String::new(), false);
            rows[place] = Some(row);
        })?;
        Ok(rows)
    }

    /// Returns the transfer `id`, which must be at the position `at`.
    pub fn transfer_at(&self, at: Position, id: &str) -> Result<TransferRow, Fault> {
        let mut row = self
            .transfers_at(&[at])?
            .pop()
            .expect("each position has a row");
        if row.archived.is_some() {
            id.clone_into(&mut row.id);
        }
        Ok(row)
    }

    /// Returns the transfer at each of `positions`. An archived one can have an empty id.
    pub fn transfers_at(&self, positions: &[Position]) -> Result<Vec<TransferRow>, Fault> {
        let mut rows = Vec::with_capacity(positions.len());
        self.recorded_rows(positions, |row| rows.push(row))?;
        for row in &mut rows {
            self.complete(row)?;
        }
        Ok(rows)
    }

    /// Calls `each` with the transfer at each of `positions`, without what [`Reading::complete`] adds.
    /// Reads every account only once.
    pub(super) fn recorded_rows(
        &self,
        positions: &[Position],
        mut each: impl FnMut(TransferRow),
    ) -> Result<(), Fault> {
        let mut accounts: BTreeMap<u64, AccountOfTransfer> = BTreeMap::new();
        self.core.records(positions, &mut |at, time_ns, found| {
            let (decoded, archived, lacks_metadata) = match &found {
                Found::Whole(record) => (*record, None, false),
                Found::Archived(past, period) => {
                    let archived = Box::new(period.archived());
                    (past.record(), Some(archived), past.metadata.is_some())
                }
            };
            let what = format_args!("of transfer {at}");
            let record = self
                .core
                .db
                .intact(Table::Journal, what, decoded.transfer())?;
            let step = match &decoded {
                Record::Step(step) => Some(StepRow {
                    step: step.step,
                    of: None,
                    all: step.all,
                    ends_ns: step.ends_ns,
                    left: None,
                }),
                _ => None,
            };
            let mut account = |number, id: &str| {
                Ok::<_, Fault>(match accounts.entry(number) {
                    // A refused transfer may name an account that does not exist.
                    _ if number == 0 => AccountOfTransfer {
                        id: id.to_owned(),
                        ..AccountOfTransfer::default()
                    },
                    Entry::Occupied(known) => known.get().clone(),
                    Entry::Vacant(new) => new.insert(self.account_of_transfer(number)?).clone(),
                })
            };
            let debit = account(record.debit, record.debit_id)?;
            let credit = account(record.credit, record.credit_id)?;
            each(TransferRow {
                id: match &found {
                    Found::Whole(_) => record.id.to_owned(),
                    Found::Archived(past, _) => past.id.clone().unwrap_or_default(),
                },
                debit_account: debit.id,
                credit_account: credit.id,
                ledger: debit.ledger.filter(|_| credit.ledger.is_some()),
                amount: record.amount,
                code: record.code,
                linked: record.linked,
                metadata: record.metadata.to_owned(),
                is_changed: debit.has_changes,
                index: 0,
                refusal: record.refusal,
                debit_after: record.debit_after,
                credit_after: record.credit_after,
                position: at,
                time_ns,
                step: step.filter(|step| step.step != Step::Transfer),
                archived,
                lacks_metadata,
            });
            Ok(())
        })
    }

    /// Adds what the record of a transfer does not contain: changed metadata, and for a step the id of the earlier transfer and what is
    /// left of a hold.
    fn complete(&self, row: &mut TransferRow) -> Result<(), Fault> {
        if row.is_changed || row.is_accepted_hold() {
            self.read_mutable_fields(row)?;
        }
        let Some(step) = &mut row.step else {
            return Ok(());
        };
        if let Some(of) = step.step.of() {
            self.core.records(&[of], &mut |_, _, found| {
                let Found::Whole(earlier) = found else {
                    return Ok(());
                };
                // The id of a transaction alone stands for all of its postings.
                step.of = earlier.transfer().map(|earlier| {
                    match earlier.linked && !id::is_posting(earlier.id) {
                        true => id::posting(earlier.id, 1),
                        false => earlier.id.to_owned(),
                    }
                });
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Sets the metadata of `row`, and the remainder of a hold.
    fn read_mutable_fields(&self, row: &mut TransferRow) -> Result<(), Fault> {
        let state = self.lock()?;
        if row.is_accepted_hold()
            && let Some(step) = &mut row.step
        {
            step.left = Some(state.left_of_hold(row.position, row.amount)?);
            row.index = self.index;
        }
        let (key, is_forgotten) = (metadata_key(row.position), state.has_forgotten_rows());
        let mut changed = parse_metadata(if is_forgotten {
            self.core.auxiliary_row(state.present(), &key)?
        } else {
            state.lasting_row(&key)?
        })?;
        drop(state);
        if is_forgotten
            && changed.is_some()
            && let Some(old) = self
                .change_index()?
                .before_first(Subject::Transfer(row.position))?
        {
            changed = Some(old.metadata);
        }
        row.is_changed = changed.is_some();
        if let Some(metadata) = changed {
            (row.metadata, row.index, row.lacks_metadata) = (metadata, self.index, false);
        }
        Ok(())
    }

    fn account_of_transfer(&self, number: u64) -> Result<AccountOfTransfer, Fault> {
        let fixed = self.core.fixed(number)?;
        let live = self.core.read()?;
        let ledger = ledger_of(self.core, &live, &fixed)?;
        let marks = live.accounts.marks(number);
        Ok(AccountOfTransfer {
            id: fixed.id,
            ledger: Some(ledger.fixed.id),
            has_changes: marks & HAS_CHANGES != 0,
        })
    }
}

impl TransferRow {
    fn is_accepted_hold(&self) -> bool {
        self.refusal == 0 && self.kind() == Kind::Hold
    }
}

/// The fields of an account that the rows of its transfers need.
#[derive(Clone, Default)]
struct AccountOfTransfer {
    id: String,
    /// Id of its ledger. `None` if the account does not exist.
    ledger: Option<String>,
    /// Set if the metadata of a transfer that debits the account was changed.
    has_changes: bool,
}

impl Core {
    /// Returns the journal position of the transfer `id`.
    pub fn transfer_position(&self, id: &str) -> Result<Option<Position>, Fault> {
        let live = self.read()?;
        let hash = live.seed.hash(id.as_bytes());
        if let Some(at) = live.find_recent(hash, id) {
            return Ok(Some(at));
        }
        if !live.filter.may_contain(hash, id) {
            return Ok(None);
        }
        let keys = live.filter.keys_of(id);
        drop(live);
        self.find_indexed(id, keys)
    }

    /// Returns the journal position of each of `ids`.
    pub(super) fn transfer_positions(&self, ids: &[&str]) -> Result<Vec<Option<Position>>, Fault> {
        let (mut positions, mut older) = (Vec::with_capacity(ids.len()), IdLookup::default());
        let live = self.read()?;
        for (place, id) in ids.iter().enumerate() {
            let hash = live.seed.hash(id.as_bytes());
            positions.push(live.find_recent(hash, id));
            if positions[place].is_none() && live.filter.may_contain(hash, id) {
                older.add(&live.filter, id, place);
            }
        }
        drop(live);
        older.run(self, &mut positions)?;
        Ok(positions)
    }

    /// Returns the journal positions of up to `limit` posted transfers in a transfer list, in the
    /// given order, beginning after the position `after`. `list` is the number of an account or of
    /// a pair of metadata.
    pub fn positions_of(
        &self,
        list: u64,
        order: Order,
        after: Option<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, Fault> {
        match order {
            Order::Ascending => self.positions_ascending(list, after, limit),
            Order::Descending => {
                let (indexed, mut value) = {
                    let live = self.read()?;
                    let recent = recent(&live, list, order, after, limit);
                    (live.indexed, recent)
                };
                let left = limit - value.len();
                let after = value.last().copied().or(after);
                value.extend(self.indexed_positions(list, order, after, left, indexed)?);
                Ok(value)
            }
        }
    }

    /// Returns the result of [`Core::positions_of`] for [`Order::Ascending`]. Reads the recent
    /// transfers only if the tables contain too few, because finding the oldest recent transfer of
    /// a transfer list can take milliseconds.
    fn positions_ascending(
        &self,
        list: u64,
        after: Option<Position>,
        limit: usize,
    ) -> Result<Vec<Position>, Fault> {
        let mut indexed = self.read()?.indexed;
        loop {
            let mut value =
                self.indexed_positions(list, Order::Ascending, after, limit, indexed)?;
            if value.len() == limit {
                return Ok(value);
            }
            let live = self.read()?;
            // An index flush may have moved transfers from memory to the tables since the tables
            // were read.
            if live.indexed == indexed {
                let left = limit - value.len();
                value.extend(recent(&live, list, Order::Ascending, after, left));
                return Ok(value);
            }
            indexed = live.indexed;
        }
    }

    /// Returns journal positions from [`Table::History`] in the given order, beginning after the
    /// position `after`. Leaves out the transfers after log entry `indexed`, because they are still
    /// in memory.
    fn indexed_positions(
        &self,
        list: u64,
        order: Order,
        after: Option<Position>,
        limit: usize,
        indexed: u64,
    ) -> Result<Vec<Position>, Fault> {
        let end = Position {
            index: indexed + 1,
            ..FIRST
        };
        let (mut from, mut to) = (list_key(list, FIRST), list_key(list, end));
        let is_ascending = order == Order::Ascending;
        match after {
            Some(after) if is_ascending && after.index > indexed => return Ok(Vec::new()),
            Some(after) if is_ascending => from = self.list_row_with(list, after)?,
            Some(before) => to = to.min(list_key(list, before)),
            None => {}
        }
        if from >= to {
            return Ok(Vec::new());
        }
        let range = Range::from(&from).to(&to);
        let range = if is_ascending {
            range
        } else {
            range.reversed()
        };
        let mut rows = self.db.rows(Table::History, range, None);
        let (mut last, mut positions) = (after, Vec::new());
        while positions.len() < limit
            && let Some((key, value)) = rows.next()?
        {
            let mut row = self.list_row(key, value)?;
            if !is_ascending {
                row.reverse();
            }
            for at in row {
                // Two rows may contain the same position if two index flushes have grouped the
                // positions differently. Such a position is returned only once.
                let is_next = last.is_none_or(|last| (last < at) == is_ascending && last != at);
                if is_next && at.index <= indexed && positions.len() < limit {
                    positions.push(at);
                    last = Some(at);
                }
            }
        }
        Ok(positions)
    }

    /// Returns the key of the row that contains the position `at`, or would contain it. This is the last row that does not begin
    /// after `at`.
    fn list_row_with(&self, list: u64, at: Position) -> Result<[u8; 20], Fault> {
        let first = list_key(list, FIRST);
        let mut next = list_key(list, at).to_vec();
        next.push(0);
        let mut rows = self.db.rows(
            Table::History,
            Range::from(&first).to(&next).reversed(),
            None,
        );
        let row = rows.next()?.and_then(|(key, _)| parse_list_key(key));
        Ok(row.map_or(first, |(_, first)| list_key(list, first)))
    }

    fn list_row(&self, key: &[u8], value: &[u8]) -> Result<Vec<Position>, Fault> {
        let parsed = parse_list_key(key).and_then(|(_, first)| parse_list(first, value));
        self.db.intact(Table::History, key.escape_ascii(), parsed)
    }
}

/// Returns the in-memory indexes of recent transfers. The index with the newest transfers comes first.
fn generations(live: &Live) -> impl Iterator<Item = &TransferIndex> {
    std::iter::once(&live.transfer_index).chain(live.frozen.as_deref())
}

/// Returns the journal positions of an account's recent transfers, newest first. The list begins with posting number `from`. A
/// posting is one debit or credit.
fn chain(live: &Live, from: u64) -> impl Iterator<Item = Position> {
    let mut next = from;
    std::iter::from_fn(move || {
        let (at, previous) =
            generations(live).find_map(|transfer_index| transfer_index.posting(next))?;
        next = previous;
        Some(at)
    })
}

/// Returns journal positions of the recent transfers in a transfer list in the given order,
/// beginning after the position `after`.
pub(super) fn recent(
    live: &Live,
    list: u64,
    order: Order,
    after: Option<Position>,
    limit: usize,
) -> Vec<Position> {
    let chain = || -> Box<dyn Iterator<Item = Position>> {
        // An account with recent transfers is always in memory.
        let head = || live.accounts.cached(list).map_or(0, |state| state.head);
        match is_pair_list(list) {
            true => Box::new(generations(live).flat_map(move |index| index.with_pair(list))),
            false => Box::new(chain(live, head())),
        }
    };
    if order == Order::Ascending {
        let beyond = |at: &Position| after.is_none_or(|after| after < *at);
        let mut positions: Vec<Position> = chain().take_while(beyond).take(CHAIN_MAX).collect();
        if positions.len() < CHAIN_MAX {
            positions.reverse();
            positions.truncate(limit);
            return positions;
        }
        let frozen = live.frozen.as_deref().into_iter();
        let oldest_first = frozen.chain([&live.transfer_index]);
        let positions = oldest_first.flat_map(|index| index.scan(list, after, None));
        return positions.take(limit).collect();
    }
    if after.is_some_and(|after| after.index <= live.indexed) {
        return Vec::new();
    }
    let newer = after.map_or(0, |after| {
        let newer = chain().take_while(|at| *at >= after);
        newer.take(CHAIN_MAX).count()
    });
    if newer < CHAIN_MAX {
        return chain().skip(newer).take(limit).collect();
    }
    let positions = generations(live).flat_map(|index| index.scan(list, None, after).rev());
    positions.take(limit).collect()
}
