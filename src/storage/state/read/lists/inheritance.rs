//! Searches in which later steps count as if they had the metadata of their earlier transfers.
//!
//! An adjustment, a capture, a void or a refund is an *heir* of the transfer that it refers to. So are the ordinary
//! postings that follow it in its transaction, such as its fee.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::id::{is_posting, posting};
use quorate_machine::{Position, metadata};

use super::part::{ListScope, Stretch};
use super::sources::Source;
use crate::state::db::layout::next_position;
use crate::state::read::reading::Reading;
use crate::state::read::{Order, TransferRow};
use crate::state::read_fault::ReadFault;

/// Maximum number of matches and heirs that are found in advance. Beyond it, matches are so frequent
/// that a list compares all heirs of the cluster instead.
const LISTED_MAX: usize = if cfg!(test) { 8 } else { 10_000 };

impl Reading<'_> {
    /// Returns a source with the accepted transfers that have or inherit `pair`.
    pub(crate) fn source_of_inherited(&self, pair: &str) -> Result<Source, ReadFault> {
        let all = Stretch {
            entries: 0..=self.index,
            limit: LISTED_MAX + 1,
            ledger: None,
            recorded: ListScope::All,
            order: Order::Ascending,
            after: None,
        };
        let (core, mut unread) = (self.core, self.with_pair(pair, &all)?.rows);
        // Later transfers must not count towards the limit, or one state could have two plans.
        unread.retain(|at| at.index <= self.index);
        let mut found = BTreeSet::from_iter(unread.iter().copied());
        while found.len() <= LISTED_MAX {
            let Some(at) = unread.pop() else {
                return Ok(Source::Listed(found.into_iter().collect()));
            };
            if !core.has_steps(at)? {
                continue;
            }
            let later = core.later_steps(at, LISTED_MAX)?.into_iter();
            for step in later.filter(|step| step.at.index <= self.index) {
                let (mut heir, mut is_linked) = (step.at, step.is_linked);
                unread.extend(found.insert(heir).then_some(heir));
                while is_linked
                    && found.len() <= LISTED_MAX
                    && let Some(next) = self.posting_after(heir)?
                    && next.step.is_none()
                {
                    (heir, is_linked) = (next.position, next.linked);
                    unread.extend(found.insert(heir).then_some(heir));
                }
            }
        }
        Ok(Source::PairAndHeirs(pair.to_owned()))
    }

    /// Returns the next posting of the transaction with the transfer at `at`. The next member of a
    /// chain may have existed before, so only the id shows whether a transfer follows.
    fn posting_after(&self, at: Position) -> Result<Option<TransferRow>, ReadFault> {
        let id = self.transfer_at(at, "")?.id;
        let (transaction, number) = id.split_once('/').unwrap_or((&id, "1"));
        let next = posting(transaction, number.parse().unwrap_or(0) + 1);
        self.transfer(&next)
    }
}

/// Tells which transfers have or inherit some metadata.
pub struct Inheritance<'a> {
    reading: &'a Reading<'a>,
    /// The wanted pairs, as a canonical JSON object.
    wanted: &'a str,
    /// Tells whether the client may know the metadata of a transfer.
    is_seen: &'a dyn Fn(&TransferRow) -> bool,
    /// Whether the transfers that were compared so far inherit them.
    inherits: BTreeMap<Position, bool>,
}

impl<'a> Inheritance<'a> {
    /// Prepares the search for the pairs in `wanted`, a canonical JSON object.
    pub fn new(
        reading: &'a Reading<'a>,
        wanted: &'a str,
        is_seen: &'a dyn Fn(&TransferRow) -> bool,
    ) -> Inheritance<'a> {
        Inheritance {
            reading,
            wanted,
            is_seen,
            inherits: BTreeMap::new(),
        }
    }

    /// Returns whether `row`, or a transfer of which it is a direct or indirect heir, has all pairs.
    pub fn matches(&mut self, row: &TransferRow) -> Result<bool, ReadFault> {
        if self.has_pairs(row)? {
            return Ok(true);
        }
        let (mut path, mut row) = (Vec::new(), row.clone());
        let inherits = loop {
            if let Some(known) = self.inherits.get(&row.position) {
                break *known;
            }
            path.push(row.position);
            if let Some(of) = row.step.as_ref().and_then(|step| step.step.of()) {
                row = self.reading.transfer_at(of, "")?;
                if (self.is_seen)(&row) && self.has_pairs(&row)? {
                    break true;
                }
            } else if row.step.is_none() && row.refusal == 0 && is_posting(&row.id) {
                // The postings of an accepted transaction have consecutive positions.
                let record = row.position.record - 1;
                row = self.reading.transfer_at(
                    Position {
                        record,
                        ..row.position
                    },
                    "",
                )?;
            } else {
                break false;
            }
        };
        self.inherits
            .extend(path.into_iter().map(|at| (at, inherits)));
        Ok(inherits)
    }

    fn has_pairs(&self, row: &TransferRow) -> Result<bool, ReadFault> {
        for pair in metadata::pairs(self.wanted) {
            let has_pair = if row.lacks_metadata {
                // The list of the pair has outlasted the period file.
                let end = Some(next_position(row.position));
                let core = self.reading.core;
                let list = core.read()?.seed.list(pair);
                core.positions_of(list, Order::Descending, end, 1)? == [row.position]
            } else {
                metadata::pairs(&row.metadata).any(|own| own == pair)
            };
            if !has_pair {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
