//! Reads of transfers.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use quorate_machine::store::HAS_CHANGES;
use quorate_machine::{Balance, Fault, Position, Record, Step, id, metadata_key, parse_metadata};

use super::{At, Order, StepRow, TransferRow, View, ledger_of};
use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::db::journal::Chunk;
use crate::state::db::layout::{
    FIRST, IdKey, is_pair_list, journal_key, list_key, parse_list, parse_list_key,
};
use crate::state::db::{Range, Table};
use crate::state::memory::live::Live;
use crate::state::memory::transfer_index::TransferIndex;

/// Maximum number of recent transfers that are followed backwards from the newest one to the position where a list begins. If the
/// position is further away, the index of recent transfers is scanned from this position instead. The scan is fast, because on
/// average, at least one in a few hundred slots of the index then contains a transfer of this account.
const CHAIN_MAX: usize = 4096;

impl View {
    /// Returns a transfer by id, posted or refused.
    pub fn transfer(&self, id: &str) -> Result<At<Option<TransferRow>>, Fault> {
        let At { index, value: at } = self.core.transfer_position(id)?;
        let value = at.map(|at| self.row_at(at, id)).transpose()?;
        // The fields that can change may be newer than `index`.
        let index = value.as_ref().map_or(index, |row| index.max(row.index));
        Ok(At { index, value })
    }

    /// Returns the transfer for each of `ids`, as far as a later step needs it: without metadata,
    /// [`StepRow::of`] and [`StepRow::left`]. Each chunk of the journal is read only once.
    #[doc(hidden)]
    pub fn earlier_transfers(&self, ids: &[&str]) -> Result<Vec<Option<TransferRow>>, Fault> {
        let positions = self.core.transfer_positions(ids)?.into_iter().zip(0..);
        let mut found = Vec::from_iter(positions.filter_map(|(at, place)| Some((at?, place))));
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

    /// Returns the transfer `id` at journal position `at`. The caller knows this position from the reply to the transfer. Fails if
    /// there is no transfer at this position.
    pub fn transfer_at(&self, at: Position, id: &str) -> Result<At<TransferRow>, Fault> {
        let index = self.index();
        Ok(At {
            index,
            value: self.row_at(at, id)?,
        })
    }

    /// Returns the transfers at these journal positions: see [`View::transfer_at`]. An archived transfer can have an empty id.
    pub fn transfers_at(&self, positions: &[Position]) -> Result<Vec<TransferRow>, Fault> {
        self.rows(positions)
    }

    /// Returns `rows` as of one log entry. A read of several transfers finds the fields that can
    /// change in a state of its own for each of them.
    #[doc(hidden)]
    pub fn in_one_state(&self, mut rows: Vec<TransferRow>) -> Result<At<Vec<TransferRow>>, Fault> {
        let live = self.core.read()?;
        for row in &mut rows {
            self.read_mutable_fields(&live, row)?;
        }
        Ok(live.at(rows))
    }

    /// Returns up to `limit` posted transfers of an account, in the given order, beginning after the journal position `after`.
    /// Returns `None` if there is no such account.
    pub fn transfers_of(
        &self,
        account: &str,
        order: Order,
        after: Option<Position>,
        limit: usize,
    ) -> Result<At<Option<Vec<TransferRow>>>, Fault> {
        let At { index, value } = self.core.account_number(account)?;
        let Some(number) = value else {
            return Ok(At { index, value: None });
        };
        let At {
            index,
            value: positions,
        } = self.core.positions_of(number, order, after, limit)?;
        Ok(At {
            index,
            value: Some(self.rows(&positions)?),
        })
    }

    /// Returns the log index of the first entry whose log time is at least `time_ns`, or `None` if
    /// no entry is that late yet. Log time never goes back, so a binary search over the journal
    /// finds this entry. Of the archived entries, only those with ledger records count.
    pub fn entry_since(&self, time_ns: u64) -> Result<At<Option<u64>>, Fault> {
        let last = self.index();
        let first = partition_point(last, |from| {
            let entry = self.core.next_entry(from, last)?;
            Ok(entry.is_some_and(|(_, time)| time < time_ns))
        })?;
        Ok(At {
            index: last,
            value: self.core.next_entry(first, last)?.map(|(index, _)| index),
        })
    }

    /// Returns the log time of the first entry after the log index `index`, counted as in [`View::entry_since`].
    pub fn time_after(&self, index: u64) -> Result<Option<u64>, Fault> {
        let next = self
            .core
            .next_entry(index.saturating_add(1), self.index())?;
        Ok(next.map(|(_, time_ns)| time_ns))
    }

    /// Returns the log index of the first entry after which the balance of an account is `reached`, or `None` if there is none.
    /// The debits and the credits of an account never decrease. If a balance is `reached`, every later balance must be as well.
    pub fn entry_reaching(
        &self,
        account: &str,
        reached: impl Fn(&Balance) -> bool,
    ) -> Result<Option<u64>, Fault> {
        let last = self.index();
        let first = partition_point(last, |index| {
            Ok(!self
                .balance_at(account, index)?
                .is_some_and(|balance| reached(&balance)))
        })?;
        Ok((first <= last).then_some(first))
    }

    /// Returns the balance of an account after the log entry at `index`, as the last transfer until then has recorded it. Returns
    /// `None` if there was no transfer until then. Fails if this transfer is archived.
    pub fn balance_at(&self, account: &str, index: u64) -> Result<Option<Balance>, Fault> {
        let end = Position {
            index: index + 1,
            ..FIRST
        };
        let last = self.transfers_of(account, Order::Descending, Some(end), 1)?;
        let last = last.value.and_then(|mut rows| rows.pop());
        if let Some(archived) = last.as_ref().and_then(|row| row.archived.clone()) {
            return Err((*archived).into());
        }
        Ok(last.map(|row| *row.balance_of(account)))
    }

    pub(super) fn row_at(&self, at: Position, id: &str) -> Result<TransferRow, Fault> {
        let mut row = self.rows(&[at])?.pop().expect("each position has a row");
        if row.archived.is_some() {
            id.clone_into(&mut row.id);
        }
        Ok(row)
    }

    /// Returns the transfer at each of `positions`.
    pub(in crate::state) fn rows(&self, positions: &[Position]) -> Result<Vec<TransferRow>, Fault> {
        let mut rows = Vec::with_capacity(positions.len());
        self.recorded_rows(positions, |row| rows.push(row))?;
        for row in &mut rows {
            self.complete(row)?;
        }
        Ok(rows)
    }

    /// Calls `each` with the transfer at each of `positions`, without what [`View::complete`] adds.
    /// Reads every account only once.
    fn recorded_rows(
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
    /// left of a hold now.
    fn complete(&self, row: &mut TransferRow) -> Result<(), Fault> {
        if row.is_changed || row.is_accepted_hold() {
            self.read_mutable_fields(&*self.core.read()?, row)?;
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

    /// Sets the metadata of `row`, and the remainder of a hold, to their values in the state `live`.
    fn read_mutable_fields(&self, live: &Live, row: &mut TransferRow) -> Result<(), Fault> {
        let changed = self.core.auxiliary_row(live, &metadata_key(row.position))?;
        row.is_changed = changed.is_some();
        if let Some(metadata) = parse_metadata(changed)? {
            (row.metadata, row.index, row.lacks_metadata) = (metadata, live.index, false);
        }
        if row.is_accepted_hold()
            && let Some(step) = &mut row.step
        {
            step.left = Some(self.core.left_of_hold(live, row.position, row.amount)?);
            row.index = live.index;
        }
        Ok(())
    }

    fn account_of_transfer(&self, number: u64) -> Result<AccountOfTransfer, Fault> {
        let fixed = self.core.fixed(number)?;
        let live = self.core.read()?;
        let ledger = ledger_of(&self.core, &live, &fixed)?;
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
        let is_hold = |step: &StepRow| matches!(step.step, Step::Hold { .. });
        self.refusal == 0 && self.step.as_ref().is_some_and(is_hold)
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

/// Returns the smallest log index up to `last` for which `is_before` is false, or `last + 1` if there is none. `is_before` must be
/// true for all smaller indexes, and false for all larger ones.
pub fn partition_point(
    last: u64,
    is_before: impl Fn(u64) -> Result<bool, Fault>,
) -> Result<u64, Fault> {
    let (mut low, mut high) = (0, last + 1);
    while low < high {
        let middle = low.midpoint(high);
        if is_before(middle)? {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

impl Core {
    /// Returns the journal position of the transfer `id`.
    pub fn transfer_position(&self, id: &str) -> Result<At<Option<Position>>, Fault> {
        let (index, recent, hash, filter) = {
            let live = self.read()?;
            let hash = live.seed.hash(id.as_bytes());
            (
                live.index,
                live.find_recent(hash, id),
                hash,
                live.filter.clone(),
            )
        };
        let value = match recent {
            Some(at) => Some(at),
            // A transfer that was written to the tables after the lock was released may be newer than `index`. Such a transfer is
            // ignored.
            None => self
                .find_indexed(&filter, hash, id)?
                .filter(|at| at.index <= index),
        };
        Ok(At { index, value })
    }

    /// Returns the journal position of each of `ids`. Those that are not in memory are read together
    /// and in order, which costs far less than reading them one by one.
    pub(super) fn transfer_positions(&self, ids: &[&str]) -> Result<Vec<Option<Position>>, Fault> {
        /// Fewer ids do not pay for the change of thread in [`wait_for_disk`](crate::state::db::wait_for_disk).
        const TOGETHER_MIN: usize = 32;
        if ids.len() < TOGETHER_MIN {
            let singly = ids.iter().map(|id| Ok(self.transfer_position(id)?.value));
            return singly.collect();
        }
        let (mut positions, mut older) = (Vec::with_capacity(ids.len()), Vec::new());
        let index = {
            let live = self.read()?;
            for (place, id) in ids.iter().enumerate() {
                let hash = live.seed.hash(id.as_bytes());
                positions.push(live.find_recent(hash, id));
                if positions[place].is_none() && live.filter.may_contain(hash) {
                    older.push((IdKey::new(id.as_bytes()), place));
                }
            }
            live.index
        };
        if older.is_empty() {
            return Ok(positions);
        }
        older.sort_unstable_by(|(a, _), (b, _)| a.as_bytes().cmp(b.as_bytes()));
        let keys = older.iter().map(|(key, _)| key.as_bytes());
        for ((key, place), row) in older.iter().zip(self.db.get_sorted(Table::Ids, keys)?) {
            let at = row.map(|row| self.indexed_position(ids[*place], key, &row));
            // As in `transfer_position`, the tables may have become newer than `index`.
            positions[*place] = at.transpose()?.filter(|at| at.index <= index);
        }
        Ok(positions)
    }

    /// Returns the log index and the log time of the first entry from log index `from` to `last`,
    /// or `None` if there is none. Of the archived entries, only those with ledger records count.
    pub fn next_entry(&self, from: u64, last: u64) -> Result<Option<(u64, u64)>, Fault> {
        let floor = self.floor();
        if from <= floor {
            let row = self.stub_row(Position {
                index: from,
                ..FIRST
            })?;
            let mut items = row.into_iter().flat_map(|row| row.items);
            if let Some((at, time_ns, _)) = items.find(|(at, ..)| at.index >= from) {
                return Ok((at.index <= last).then_some((at.index, time_ns)));
            }
        }
        let retained = from.max(floor + 1);
        if retained > last {
            return Ok(None);
        }
        let recent = {
            let live = self.read()?;
            let mut entries = live.overlay.entries.range(retained..=last);
            entries.next().map(|(&index, rows)| (index, rows.time_ns))
        };
        let (begin, end) = (journal_key(retained, 0), journal_key(last + 1, 0));
        let mut rows = self
            .db
            .rows(Table::Journal, Range::from(&begin).to(&end), None);
        // A cursor keeps the rows that existed when it was created.
        if self.floor() != floor {
            return self.next_entry(from, last);
        }
        // Entries that are only in memory are later than those in the table.
        let Some((key, value)) = rows.next()? else {
            return Ok(recent);
        };
        let chunk = Chunk::read(&self.db, key, value)?;
        Ok(Some((chunk.index, chunk.time_ns)))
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
    ) -> Result<At<Vec<Position>>, Fault> {
        match order {
            Order::Ascending => self.positions_ascending(list, after, limit),
            Order::Descending => {
                let (index, indexed, mut value) = {
                    let live = self.read()?;
                    let recent = recent(&live, list, order, after, limit);
                    (live.index, live.indexed, recent)
                };
                let left = limit - value.len();
                let after = value.last().copied().or(after);
                value.extend(self.indexed_positions(list, order, after, left, indexed)?);
                Ok(At { index, value })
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
    ) -> Result<At<Vec<Position>>, Fault> {
        let (mut index, mut indexed) = {
            let live = self.read()?;
            (live.index, live.indexed)
        };
        loop {
            let mut value =
                self.indexed_positions(list, Order::Ascending, after, limit, indexed)?;
            if value.len() == limit {
                return Ok(At { index, value });
            }
            let live = self.read()?;
            index = live.index;
            // An index flush may have moved transfers from memory to the tables since the tables
            // were read.
            if live.indexed == indexed {
                let left = limit - value.len();
                value.extend(recent(&live, list, Order::Ascending, after, left));
                return Ok(At { index, value });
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
