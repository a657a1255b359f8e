//! Finds the candidates of a list in an index.
//!
//! The lists of classes lack the transfers from before their cluster version, so the journal stands in for them there.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use quorate_machine::id::{AccountNumber, LedgerNumber};
use quorate_machine::kinds::Kind;
use quorate_machine::notes::ByPosition;
use quorate_machine::position::end_of;
use quorate_machine::{Position, Record};

use super::part::{ListScope, Part, Positions, Stretch};
use super::sides::Side;
use crate::state::archive::rows::{Found, after as after_entry};
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::classes::Class;
use crate::state::db::journal::{Chunk, chunk_of};
use crate::state::db::layout::previous_position;
use crate::state::read::Order;
use crate::state::read::indexes::account_ids::IdRange;
use crate::state::read::indexes::dated::{DatedTransfers, DaysAt};
use crate::state::read::indexes::regions::DayBounds;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// Reading the list of an account costs about as much as comparing this many transfers of the journal.
const TRANSFERS_PER_LIST: usize = 8;

/// A set of transfers that can be read in order.
#[derive(Clone, Debug)]
pub enum Source {
    /// The transfers of these accounts.
    Accounts(Vec<AccountNumber>),
    /// The transfers on one side of an account.
    Side(AccountNumber, Side),
    /// The transfers of the ledger of the list.
    Ledger(LedgerNumber),
    /// The steps of one kind.
    Kind(Kind),
    /// The remembered refusals.
    Refused,
    /// The open holds.
    Held,
    /// The open holds of an account.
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
    /// The transfers with these own days, and the refusals if the list has any. It knows only these entries, outside the window of the days.
    Strays {
        days: DayBounds,
        entries: RangeInclusive<u64>,
        has_refusals: bool,
    },
}

impl Source {
    /// Returns whether this source can give the part `stretch`.
    pub fn covers(&self, stretch: &Stretch<'_>) -> bool {
        match self {
            Source::Pair {
                only_after: Some(last),
                ..
            } => stretch.bounds()[0].index >= *last,
            Source::Strays { entries, .. } => {
                let [from, to] = stretch.bounds();
                let start = match stretch.order {
                    Order::Ascending => from,
                    Order::Descending => previous_position(to),
                };
                entries.contains(&start.index)
            }
            _ => true,
        }
    }
}

impl Reading<'_> {
    /// Returns the next positions in `source`. They can include transfers that joined it after this state.
    pub(crate) fn part_of(
        &self,
        source: &Source,
        stretch: &Stretch<'_>,
    ) -> Result<Positions, ReadFault> {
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
        match source {
            Source::Accounts(numbers) => self.of_accounts(numbers, stretch),
            Source::Side(number, side) => {
                let posted = || self.on_side(*number, *side, stretch);
                if stretch.recorded == ListScope::Posted {
                    return Ok(stretch.part(posted()?));
                }
                let unposted = Class::Unposted(*number).list(seed);
                core.since_classes(stretch, || core.merge(posted()?, [unposted], stretch))
            }
            Source::Ledger(number) => self.of_ledger(*number, stretch),
            Source::Kind(kind) => of_class(Class::Kind(*kind)),
            Source::Refused => of_class(Class::Refused),
            Source::Held => Ok(stretch.part(self.lock()?.open_holds(from..to, order, limit)?)),
            Source::HeldBy(number) => {
                Ok(stretch.part(self.lock()?.open_holds_of(*number, order, after, limit)?))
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
                let steps =
                    [Kind::Adjust, Kind::Capture, Kind::Void, Kind::Refund].map(Class::Kind);
                let heirs = steps.into_iter().chain([Class::LaterPosting]);
                let lists = heirs.map(|class| class.list(seed));
                core.since_classes(stretch, || {
                    core.merge(self.with_pair(pair, stretch)?.rows, lists, stretch)
                })
            }
            Source::Strays {
                days,
                entries,
                has_refusals,
            } => {
                let Some(dated) = self.strays(*days, entries, stretch)? else {
                    return Ok(core.in_journal(stretch)?);
                };
                let mut part = if *has_refusals {
                    let refused = [Class::Refused.list(seed)];
                    core.since_classes(stretch, || core.merge(dated, refused, stretch))?
                } else {
                    stretch.part(dated)
                };
                // The source knows nothing beyond its entries, so the list continues at their end.
                part.rows.retain(|at| entries.contains(&at.index));
                part.more.take_if(|more| order.is_beyond(*more, entries));
                let end = order.end_of(entries);
                part.more = part
                    .more
                    .or((end != order.end_of(&stretch.entries)).then_some(end));
                Ok(part)
            }
            Source::Listed(all) => {
                Ok(stretch.take(all.iter().copied().filter(|at| (from..to).contains(at))))
            }
        }
    }

    /// Returns the next transfers in `entries` with one of the own `days`, unless the index of these days cannot tell them.
    fn strays(
        &self,
        days: DayBounds,
        entries: &RangeInclusive<u64>,
        stretch: &Stretch<'_>,
    ) -> Result<Option<Vec<Position>>, ReadFault> {
        let (core, days) = (self.core, (days, DaysAt::Index(self.index)));
        core.narrow_gap_of_days()?;
        let dated = DatedTransfers::new(core, days, entries, stretch.order, stretch.after)?;
        let next = dated.map(|mut dated| dated.next(core, stretch.limit));
        Ok(next.transpose()?.flatten())
    }

    fn of_accounts(
        &self,
        numbers: &[AccountNumber],
        stretch: &Stretch<'_>,
    ) -> Result<Positions, ReadFault> {
        let core = self.core;
        if let Some(part) = core.of_busy_accounts(numbers, stretch)? {
            return Ok(part);
        }
        if stretch.recorded == ListScope::Posted {
            return core.merge(Vec::new(), numbers.iter().copied(), stretch);
        }
        let seed = core.read()?.seed;
        let lists = numbers
            .iter()
            .flat_map(|&number| [number, Class::Unposted(number).list(seed)]);
        core.since_classes(stretch, || core.merge(Vec::new(), lists, stretch))
    }

    /// A ledger has no list. A busy one soon fills the part from the journal, and a small one has few lists of accounts.
    fn of_ledger(
        &self,
        ledger: LedgerNumber,
        stretch: &Stretch<'_>,
    ) -> Result<Positions, ReadFault> {
        let near = self
            .core
            .near_in_journal(stretch, stretch.limit * TRANSFERS_PER_LIST)?;
        if near.more.is_none() || near.rows.len() == stretch.limit {
            return Ok(near);
        }
        let of_ledger = IdRange {
            ledger: Some(ledger),
            ..IdRange::default()
        };
        match self.core.few_accounts(of_ledger)? {
            Some(numbers) => self.of_accounts(&numbers, stretch),
            None => Ok(self.core.in_journal(stretch)?),
        }
    }
}

impl Core {
    /// Returns the result of `newer` where the lists of classes exist, and the journal before that.
    fn since_classes(
        &self,
        stretch: &Stretch<'_>,
        newer: impl FnOnce() -> Result<Positions, ReadFault>,
    ) -> Result<Positions, ReadFault> {
        let lists = self.read()?.class_lists;
        let last_old = match lists {
            None => return Ok(self.in_journal(stretch)?),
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
            return Ok(self.in_journal(&older)?);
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
    ) -> Result<Option<Positions>, ReadFault> {
        let limit = numbers.len() * TRANSFERS_PER_LIST;
        if limit < stretch.limit || numbers.len() == 1 {
            return Ok(None);
        }
        let (wanted, mut rows) = (BTreeSet::from_iter(numbers), Vec::new());
        let near = Stretch {
            limit,
            ..stretch.clone()
        };
        let next = self.near_in_journal(&near, limit * TRANSFERS_PER_LIST)?;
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
    fn in_entry(&self, last: Position, stretch: &Stretch<'_>) -> Result<Positions, ReadFault> {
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
        Ok(self.in_journal(stretch)?)
    }

    /// Returns the next positions that are in `found` or in one of the transfer `lists`.
    pub(crate) fn merge(
        &self,
        mut found: Vec<Position>,
        lists: impl IntoIterator<Item = u64>,
        stretch: &Stretch<'_>,
    ) -> Result<Positions, ReadFault> {
        for list in lists {
            found.extend(self.positions_of(list, stretch.order, stretch.after, stretch.limit)?);
            // The stable sort merges the two runs in linear time.
            found.sort();
            found.dedup();
            found = stretch.take(found.into_iter()).rows;
        }
        Ok(stretch.part(found))
    }

    fn with_row(&self, kind: ByPosition, stretch: &Stretch<'_>) -> Result<Positions, ReadFault> {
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
    fn in_entries(&self, list: u64, stretch: &Stretch<'_>) -> Result<Positions, ReadFault> {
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
