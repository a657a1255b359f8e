//! Finds the candidates of a list in an index.
//!
//! The lists of classes lack the transfers from before their cluster version, so the journal stands in for them there.

use std::collections::BTreeSet;

use quorate_machine::id::AccountNumber;
use quorate_machine::kinds::Kind;
use quorate_machine::notes::ByPosition;
use quorate_machine::position::end_of;
use quorate_machine::{Fault, Position, Record, changed_pair_key, parse_changed_pair_key};

use super::Order;
use super::reading::Reading;
use super::search::{Part, Recorded, Stretch};
use crate::state::archive::rows::{Found, after as after_entry};
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::classes::Class;
use crate::state::db::journal::{Chunk, chunk_of};
use crate::state::db::layout::{FIRST, next_position};

/// Reading the list of an account costs about as much as comparing this many transfers of the journal.
const TRANSFERS_PER_LIST: usize = 8;

/// A set of transfers that can be read in order.
#[derive(Clone, Debug)]
pub enum Source {
    /// The transfers of these accounts.
    Accounts(Vec<AccountNumber>),
    /// The holds, captures, voids or refunds.
    Kind(Kind),
    /// The remembered refusals.
    Refused,
    /// The open holds.
    Held,
    /// The open holds of an account, the oldest first.
    HeldBy(AccountNumber),
    /// The holds that have expired.
    Expired,
    /// The forced postings.
    Forced,
    /// The transfers of the entries in which this author has a record.
    Author(String),
    /// The accepted transfers with this pair of metadata.
    Pair {
        pair: String,
        /// Log index up to which another source must be used.
        only_after: Option<u64>,
    },
    /// The same, and all transfers that can inherit metadata.
    PairAndHeirs(String),
    /// These transfers, the oldest first.
    Listed(Vec<Position>),
}

impl Source {
    /// Returns whether this source can give the part `stretch`.
    pub fn covers(&self, stretch: &Stretch<'_>) -> bool {
        match self {
            Source::Pair {
                only_after: Some(last),
                ..
            } => stretch.bounds()[0].index >= *last,
            _ => true,
        }
    }
}

type Positions = Part<Position>;

impl Stretch<'_> {
    /// Returns the first position that the part can have, and the one after the last.
    fn bounds(&self) -> [Position; 2] {
        match self.order {
            Order::Ascending => [self.after.map_or(FIRST, next_position), end_of(u64::MAX)],
            Order::Descending => [FIRST, self.after.unwrap_or(end_of(u64::MAX))],
        }
    }

    /// Returns the part with the first of `sorted`, which must be within the bounds.
    fn take(&self, sorted: impl DoubleEndedIterator<Item = Position>) -> Positions {
        self.part(self.order.first(sorted, self.limit))
    }

    fn part(&self, rows: Vec<Position>) -> Positions {
        let more = rows.last().copied().filter(|_| rows.len() >= self.limit);
        Part {
            rows,
            more,
            complete_ns: 0,
        }
    }
}

impl Reading<'_> {
    /// Returns the next positions in `source`. They can include transfers that joined it after this state.
    pub(super) fn part_of(
        &self,
        source: &Source,
        stretch: &Stretch<'_>,
    ) -> Result<Positions, Fault> {
        let (core, [from, to]) = (self.core, stretch.bounds());
        let Stretch {
            order,
            after,
            limit,
            ..
        } = *stretch;
        let seed = core.read()?.seed;
        let of_class = |class: Class<'_>| {
            core.since_classes(stretch, || {
                core.merge(Vec::new(), [class.list(seed)], stretch)
            })
        };
        if let Source::Accounts(numbers) = source
            && let Some(part) = core.of_busy_accounts(numbers, stretch)?
        {
            return Ok(part);
        }
        match source {
            Source::Accounts(numbers) if stretch.recorded == Recorded::Posted => {
                core.merge(Vec::new(), numbers.iter().copied(), stretch)
            }
            Source::Accounts(numbers) => {
                let lists = numbers
                    .iter()
                    .flat_map(|&number| [number, Class::Unposted(number).list(seed)]);
                core.since_classes(stretch, || core.merge(Vec::new(), lists, stretch))
            }
            Source::Kind(kind) => of_class(Class::Kind(*kind)),
            Source::Refused => of_class(Class::Refused),
            Source::Held => Ok(stretch.part(self.lock()?.open_holds(from..to, order, limit)?)),
            Source::HeldBy(number) => {
                Ok(stretch.part(self.lock()?.open_holds_of(*number, after, limit)?))
            }
            Source::Expired => {
                core.since_classes(stretch, || core.with_row(ByPosition::Expired, stretch))
            }
            Source::Forced => core.with_row(ByPosition::Forced, stretch),
            Source::Author(name) => core.since_classes(stretch, || {
                core.in_entries(Class::Author(name).list(seed), stretch)
            }),
            Source::Pair { pair, .. } => self.with_pair(pair, stretch),
            Source::PairAndHeirs(pair) => {
                let steps = [Kind::Capture, Kind::Void, Kind::Refund].map(Class::Kind);
                let heirs = steps.into_iter().chain([Class::LaterPosting]);
                let lists = heirs.map(|class| class.list(seed));
                core.since_classes(stretch, || {
                    core.merge(self.with_pair(pair, stretch)?.rows, lists, stretch)
                })
            }
            Source::Listed(all) => {
                Ok(stretch.take(all.iter().copied().filter(|at| (from..to).contains(at))))
            }
        }
    }

    /// Returns the next transfers that may have `pair` in their metadata.
    pub(super) fn with_pair(&self, pair: &str, stretch: &Stretch<'_>) -> Result<Positions, Fault> {
        // Transfers that got the pair after they were posted are not in its transfer list.
        let [from, to] = stretch.bounds().map(|at| changed_pair_key(pair, at));
        let keys = self
            .lock()?
            .row_keys([&from, &to], stretch.order, stretch.limit)?;
        let changed = keys.iter().filter_map(|key| parse_changed_pair_key(key));
        let list = self.core.read()?.seed.list(pair);
        self.core.merge(changed.collect(), [list], stretch)
    }
}

impl Core {
    /// Returns the result of `newer` where the lists of classes exist, and the journal before that.
    fn since_classes(
        &self,
        stretch: &Stretch<'_>,
        newer: impl FnOnce() -> Result<Positions, Fault>,
    ) -> Result<Positions, Fault> {
        let lists = self.read()?.class_lists;
        let last_old = match lists {
            None => return self.in_journal(stretch),
            Some(lists) if lists.0.complete_ns == 0 => return newer(),
            Some(lists) => lists.0.after,
        };
        let ([from, to], is_ascending) = (stretch.bounds(), stretch.order == Order::Ascending);
        let (start, end) = stretch.entries.clone().into_inner();
        let older = Stretch {
            entries: start..=end.min(last_old),
            ..stretch.clone()
        };
        if is_ascending && from < end_of(last_old) {
            let mut part = self.in_journal(&older)?;
            part.more.get_or_insert(end_of(last_old));
            return Ok(part);
        }
        if to <= after_entry(last_old) {
            return self.in_journal(&older);
        }
        let mut part = newer()?;
        if !is_ascending {
            part.rows.retain(|at| at.index > last_old);
            part.more = part.more.max(Some(after_entry(last_old)));
        }
        Ok(part)
    }

    /// Returns the next transfers of many accounts from the journal, if they fill the part sooner than
    /// their lists could be merged.
    fn of_busy_accounts(
        &self,
        numbers: &[AccountNumber],
        stretch: &Stretch<'_>,
    ) -> Result<Option<Positions>, Fault> {
        let limit = numbers.len() * TRANSFERS_PER_LIST;
        if limit < stretch.limit || numbers.len() == 1 {
            return Ok(None);
        }
        let (wanted, mut rows) = (BTreeSet::from_iter(numbers), Vec::new());
        let next = self.in_journal(&Stretch {
            limit,
            ..stretch.clone()
        })?;
        for positions in next.rows.chunks(stretch.limit) {
            self.records(positions, &mut |at, _, found| {
                let accounts = match found {
                    Found::Whole(record) => record
                        .transfer()
                        .map_or([0; 2], |own| [own.debit, own.credit]),
                    Found::Archived(past, _) => past.accounts,
                };
                rows.extend(
                    accounts
                        .iter()
                        .any(|account| wanted.contains(account))
                        .then_some(at),
                );
                Ok(())
            })?;
            if rows.len() >= stretch.limit {
                rows.truncate(stretch.limit);
                return Ok(Some(stretch.part(rows)));
            }
        }
        Ok(None)
    }

    /// Returns the next transfers of the entry in `stretch`, whose last transfer is at `last`.
    fn in_entry(&self, last: Position, stretch: &Stretch<'_>) -> Result<Positions, Fault> {
        let [from, to] = stretch.bounds();
        let transfers = |chunk: &Chunk<'_>| {
            let records = chunk.records().filter(|(at, _)| (from..to).contains(at));
            records
                .map(|(at, bytes)| Ok(Record::decode(bytes)?.transfer().and(Some(at))))
                .collect::<Result<Vec<_>, String>>()
        };
        // Most entries have one chunk, and a look-up costs far less than a cursor.
        let is_in_table = !self.read()?.overlay.entries.contains_key(&last.index);
        if is_in_table
            && chunk_of(last.record) == Some(0)
            && let Some(found) = self.with_chunk(last, transfers)?
        {
            let found = found.map_err(|what| self.db.damaged(Table::Journal, what))?;
            return Ok(stretch.take(found.into_iter().flatten()));
        }
        self.in_journal(stretch)
    }

    /// Returns the next positions that are in `found` or in one of the transfer `lists`.
    fn merge(
        &self,
        mut found: Vec<Position>,
        lists: impl IntoIterator<Item = u64>,
        stretch: &Stretch<'_>,
    ) -> Result<Positions, Fault> {
        for list in lists {
            found.extend(self.positions_of(list, stretch.order, stretch.after, stretch.limit)?);
            // The stable sort merges the two runs in linear time.
            found.sort();
            found.dedup();
            found = stretch.take(found.into_iter()).rows;
        }
        Ok(stretch.part(found))
    }

    fn with_row(&self, kind: ByPosition, stretch: &Stretch<'_>) -> Result<Positions, Fault> {
        let [from, to] = stretch.bounds().map(|at| kind.key(at));
        let is_reversed = stretch.order == Order::Descending;
        let rows =
            self.auxiliary_rows_in(&*self.read()?, [&from, &to], is_reversed, stretch.limit)?;
        Ok(stretch.part(
            rows.iter()
                .filter_map(|(key, _)| ByPosition::position(key))
                .collect(),
        ))
    }

    /// Returns the next transfers of the entries whose last transfer is in `list`.
    fn in_entries(&self, list: u64, stretch: &Stretch<'_>) -> Result<Positions, Fault> {
        let is_ascending = stretch.order == Order::Ascending;
        // The previous part may have ended within an entry.
        let after = stretch.after.map(|at| {
            if is_ascending || at.record == 0 {
                at
            } else {
                end_of(at.index)
            }
        });
        let mut lasts =
            stretch.part(self.positions_of(list, stretch.order, after, stretch.limit)?);
        let mut rows = Vec::new();
        for last in &lasts.rows {
            let entry = Stretch {
                entries: last.index..=last.index,
                limit: stretch.limit - rows.len(),
                ..stretch.clone()
            };
            let part = self.in_entry(*last, &entry)?;
            rows.extend(part.rows);
            if part.more.is_some() {
                return Ok(Part { rows, ..part });
            }
        }
        if !is_ascending && let Some(more) = &mut lasts.more {
            more.record = 0;
        }
        Ok(Part { rows, ..lasts })
    }
}
