//! Finds the positions of transfers by their ids, and in the transfer lists. The newest part of each list is in memory, and
//! the rest in the tables.

use quorate_machine::{Fault, Position};

use crate::state::core::Core;
use crate::state::db::layout::{FIRST, is_pair_list, list_key, parse_list, parse_list_key};
use crate::state::db::{Range, Table};
use crate::state::id_lookup::IdLookup;
use crate::state::memory::live::Live;
use crate::state::memory::transfer_index::TransferIndex;
use crate::state::read::Order;

/// Maximum number of recent transfers that are followed backwards from the newest one to the position where a list begins. If the
/// position is further away, the index of recent transfers is scanned from this position instead. The scan is fast, because on
/// average, at least one in a few hundred slots of the index then contains a transfer of this account.
const CHAIN_MAX: usize = 4096;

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
    pub(crate) fn transfer_positions(&self, ids: &[&str]) -> Result<Vec<Option<Position>>, Fault> {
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
pub fn recent(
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
