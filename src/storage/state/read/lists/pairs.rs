//! Finds the transfers with a pair of metadata.
//!
//! The transfer list of a pair has the transfers that were posted with it, and keeps them for ever. Once the metadata of a
//! transfer is changed, auxiliary rows name its present pairs, and its places in the lists are tombstones. A queue such as
//! `state=pending` consists almost wholly of them, so readers note the [gaps](crate::state::memory::gaps) that they leave.

use std::ops::Range;

use quorate_machine::{Position, changed_pair_key, metadata_key, parse_changed_pair_key};

use super::part::{Positions, Stretch};
use crate::state::archive::rows::after as after_entry;
use crate::state::db::layout::{next_position, previous_position};
use crate::state::read::Order;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// Fewer tombstones in a row do not pay for the memory of a gap.
const GAP_MIN: usize = if cfg!(test) { 2 } else { 8 };

impl Reading<'_> {
    /// Returns the next transfers that may have `pair` in their metadata.
    pub(crate) fn with_pair(
        &self,
        pair: &str,
        stretch: &Stretch<'_>,
    ) -> Result<Positions, ReadFault> {
        let [from, to] = stretch.bounds().map(|at| changed_pair_key(pair, at));
        let keys = self
            .lock()?
            .row_keys([&from, &to], stretch.order, stretch.limit)?;
        let list = self.core.read()?.seed.list(pair);
        let mut found = self.outside_gaps(list, stretch)?;
        found.extend(keys.iter().filter_map(|key| parse_changed_pair_key(key)));
        found.sort_unstable();
        found.dedup();
        Ok(stretch.take(found.into_iter()))
    }

    /// Returns the next transfers of `list` that are in no known gap.
    fn outside_gaps(&self, list: u64, stretch: &Stretch<'_>) -> Result<Vec<Position>, ReadFault> {
        let Stretch {
            order,
            mut after,
            limit,
            ..
        } = *stretch;
        let mut found = Vec::new();
        while found.len() < limit {
            let mut next = self.core.positions_of(list, order, after, limit)?;
            let (Some(&last), is_end) = (next.last(), next.len() < limit) else {
                break;
            };
            let gaps = self.core.pair_gaps.lock();
            let gap_around = |at| gaps.around((list, at), self.index);
            next.retain(|at| gap_around(*at).is_none());
            let gap =
                gap_around(last).map_or(last..next_position(last), |gap| gap.start.1..gap.end.1);
            drop(gaps);
            let beyond = order.beyond(after);
            let (seen, end) = match order {
                Order::Ascending => (beyond.start..gap.end, previous_position(gap.end)),
                Order::Descending => (gap.start..beyond.end, gap.start),
            };
            self.note_gaps(list, order.first(next.iter().copied(), limit), seen)?;
            found.append(&mut next);
            after = Some(end);
            if is_end {
                break;
            }
        }
        Ok(found)
    }

    /// Notes the runs of changed transfers among `sorted`, which are all transfers of `list` in the range `seen` that may be unchanged.
    fn note_gaps(
        &self,
        list: u64,
        sorted: Vec<Position>,
        seen: Range<Position>,
    ) -> Result<(), ReadFault> {
        if sorted.len() < GAP_MIN {
            return Ok(());
        }
        let changes = self.core.rows_at(&sorted, metadata_key)?;
        if changes.iter().flatten().count() < GAP_MIN {
            return Ok(());
        }
        // Later transfers can still join the list.
        let end = seen.end.min(after_entry(self.index));
        let (mut start, mut run) = (seen.start, 0);
        for at in sorted.into_iter().filter(|at| *at < end).chain([end]) {
            if at < end && self.lock()?.lasting_row(&metadata_key(at))?.is_some() {
                run += 1;
                continue;
            }
            if run >= GAP_MIN {
                self.core
                    .pair_gaps
                    .lock()
                    .add((list, start)..(list, at), self.index);
            }
            (start, run) = (next_position(at), 0);
        }
        Ok(())
    }
}
