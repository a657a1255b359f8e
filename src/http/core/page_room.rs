//! The limit of a page in bytes. The rows of a page are read in portions and encoded at once, so that the page ends when it is full,
//! and the [budget](super::budget) counts it while it grows.

use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use crate::core::budget::{Purpose, SMALL_BYTES_MAX, Share};
use crate::core::error::{ApiError, Code};
use crate::core::response::Result;

/// Size of the largest row, in bytes: an event with all metadata before and after a change.
const ROW_BYTES_MAX: usize = 40 << 10;

/// A row of a page, in JSON.
pub type EncodedRow = Box<RawValue>;

/// Rows of a list, and the place after which the list continues, unless they are the last.
pub type Rows<T, P> = (Vec<T>, Option<P>);

pub fn encode_row(row: &impl Serialize) -> EncodedRow {
    to_raw_value(row).expect("our own types are JSON")
}

/// The bytes that a page has so far, and their share of the budget.
pub struct PageRoom<'s> {
    share: &'s mut Share,
    bytes: usize,
    bytes_max: usize,
}

impl<'s> PageRoom<'s> {
    pub fn new(share: &'s mut Share, bytes_max: usize) -> PageRoom<'s> {
        PageRoom {
            share,
            bytes: 0,
            bytes_max,
        }
    }

    pub fn is_full(&self) -> bool {
        self.bytes >= self.bytes_max
    }

    /// Returns how many of the `wanted` rows may be read at once, although each can have the largest size.
    pub fn portion(&self, wanted: usize) -> usize {
        let fitting = self.bytes_max.saturating_sub(self.bytes) / ROW_BYTES_MAX;
        wanted.min(fitting.max(1))
    }

    /// Counts further `bytes` of the page.
    ///
    /// # Errors
    /// If the budget has no room for them. The request then waits for memory, and begins again.
    pub fn add(&mut self, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        if self.bytes <= SMALL_BYTES_MAX || self.share.cover(self.bytes, Purpose::Read) {
            return Ok(());
        }
        // With only the bytes so far, the next attempt would fail a few rows later.
        self.share.give_up(self.bytes.max(self.bytes_max));
        Err(self.share.budget().exhausted().into())
    }

    /// Returns a page of up to `limit` rows. `next` returns up to so many rows after the place that it has last returned.
    pub fn fill<T: Serialize, P>(
        &mut self,
        limit: usize,
        mut next: impl FnMut(Option<&P>, usize) -> Result<Rows<T, P>>,
    ) -> Result<Rows<EncodedRow, P>> {
        let (mut page, mut after) = (Vec::new(), None);
        loop {
            let wanted = self.portion(limit - page.len());
            let (rows, more) = match next(after.as_ref(), wanted) {
                // The page ends before a missing period file, and the next one names it.
                Err(ApiError::Problem(problem))
                    if problem.code == Code::HistoryArchived && after.is_some() =>
                {
                    return Ok((page, after));
                }
                portion => portion?,
            };
            let start = page.len();
            page.extend(rows.iter().map(encode_row));
            self.add(page[start..].iter().map(|row| row.get().len()).sum())?;
            after = more;
            // A short portion has used up the work that a page may cost.
            if after.is_none() || rows.len() < wanted || page.len() >= limit || self.is_full() {
                return Ok((page, after));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::budget::Budget;

    const MIB: usize = 1 << 20;

    /// Fills a page from an endless list. Returns the number of its rows, and the number of rows that were read.
    fn fill(share: &mut Share, row_bytes: usize) -> (Result<usize>, usize) {
        let mut read = 0;
        let page = PageRoom::new(share, 4 * MIB).fill(1000, |after: Option<&usize>, count| {
            assert_eq!(after.copied().unwrap_or(0), read);
            read += count;
            Ok((vec!["x".repeat(row_bytes - 2); count], Some(read)))
        });
        (page.map(|(rows, _)| rows.len()), read)
    }

    #[test]
    fn a_page_ends_at_its_rows_or_its_bytes() {
        let budget = Budget::new(80 * MIB);
        assert!(matches!(fill(&mut budget.share(), 500), (Ok(1000), 1000)));
        assert!(matches!(
            fill(&mut budget.share(), 32 << 10),
            (Ok(128), 128)
        ));
    }

    #[test]
    fn a_page_stops_growing_when_the_budget_has_no_room() {
        let budget = Budget::new(80 * MIB);
        let (mut others, mut share) = (budget.share(), budget.share());
        assert!(others.cover(49 * MIB, Purpose::Read));
        assert!(matches!(fill(&mut share, 32 << 10), (Err(_), 102)));
        assert_eq!(share.wanted(), Some(4 * MIB));
    }
}
