//! Finds the candidates for lists that select transfers by kind, status, author, several accounts or
//! inherited metadata.
//!
//! Each condition has a [`Source`] that contains all its transfers. As in a search, each part of a
//! list comes from the source that leads furthest. The lists of classes lack the transfers from
//! before their cluster version, so the journal stands in for them there.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use quorate_machine::id::AccountNumber;
use quorate_machine::notes::ByPosition;
use quorate_machine::position::end_of;
use quorate_machine::{Fault, Position, Record};

use super::search::{OfLedger, Part, Query, Recorded};
use super::{At, Order, View, Wanted, list_tables, overlaid};
use crate::state::archive::rows::{Found, after as after_entry};
use crate::state::core::Core;
use crate::state::db::Table;
use crate::state::db::classes::Class;
use crate::state::db::journal::{Chunk, chunk_of};
use crate::state::db::layout::{FIRST, next_position};

/// Maximum number of accounts whose lists are merged. For more, reading the journal costs less.
const MERGED_MAX: usize = 1000;
/// Reading the list of an account costs about as much as comparing this many transfers of the journal.
const TRANSFERS_PER_LIST: usize = 8;

/// A set of transfers that can be read in order.
#[derive(Clone, Debug)]
pub enum Source {
    /// The transfers of these accounts.
    Accounts(Arc<[AccountNumber]>),
    /// The holds, captures, voids or refunds, by the name of their step.
    Kind(&'static str),
    /// The remembered refusals.
    Refused,
    /// The open holds.
    Held,
    /// The holds that have expired.
    Expired,
    /// The forced postings.
    Forced,
    /// The transfers of the entries in which this author has a record.
    Author(String),
    /// The accepted transfers with this pair of metadata.
    Pair(String),
    /// The same, and all transfers that can inherit metadata.
    PairAndHeirs(String),
    /// The accepted transfers that have or inherit a pair, the oldest first.
    Listed(Arc<[Position]>),
}

/// Describes the next part of a list.
#[derive(Clone, Debug)]
pub struct Stretch<'a> {
    /// The caller needs only the transfers of this ledger.
    pub ledger: Option<&'a str>,
    /// The transfers that the caller needs.
    pub recorded: Recorded,
    /// Order of the list.
    pub order: Order,
    /// Log indexes of the entries that can contain the transfers.
    pub entries: RangeInclusive<u64>,
    /// The part begins after this position.
    pub after: Option<Position>,
    /// Maximum number of transfers.
    pub limit: usize,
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
        self.part(match self.order {
            Order::Ascending => sorted.take(self.limit).collect(),
            Order::Descending => sorted.rev().take(self.limit).collect(),
        })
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

impl View {
    /// Returns the next transfers that can be in all `sources`. The caller must compare them.
    #[doc(hidden)]
    pub fn candidates(&self, sources: &[Source], stretch: &Stretch<'_>) -> Result<At<Part>, Fault> {
        let (index, mut best) = (self.index(), None::<Positions>);
        for source in sources {
            let found = self.core.part_of(source, stretch)?;
            let leads_further =
                |best: &Positions| (found.more > best.more) == (stretch.order == Order::Ascending);
            if found.more.is_none() {
                best = Some(found);
                break;
            } else if best.as_ref().is_none_or(leads_further) {
                best = Some(found);
            }
        }
        let Part {
            rows,
            more,
            complete_ns,
        } = best.map_or_else(|| self.core.in_journal(stretch), Ok)?;
        let value = Part {
            rows: self.rows(&rows)?,
            more,
            complete_ns,
        };
        Ok(At { index, value })
    }

    /// Returns the source for an account, if it exists.
    #[doc(hidden)]
    pub fn source_of_account(&self, id: &str) -> Result<Option<Source>, Fault> {
        let number = self.core.account_number(id)?.value;
        Ok(number.map(|number| Source::Accounts([number].into())))
    }

    /// Returns the source for the accounts whose ids start with `prefix`, unless they are too many.
    #[doc(hidden)]
    pub fn source_of_prefix(&self, prefix: &str) -> Result<Option<Source>, Fault> {
        let wanted = Wanted {
            ledger: None,
            prefix,
            ids: None,
            after: None,
            limit: MERGED_MAX + 1,
        };
        let mut listed = overlaid(&*self.core.read()?, wanted);
        listed.extend(list_tables(&self.core, wanted)?);
        let numbers = listed.values().map(|(number, _)| *number);
        Ok((listed.len() <= MERGED_MAX).then(|| Source::Accounts(numbers.collect())))
    }
}

impl Core {
    fn part_of(&self, source: &Source, stretch: &Stretch<'_>) -> Result<Positions, Fault> {
        let seed = self.read()?.seed;
        let [from, to] = stretch.bounds();
        let of_class = |class: Class<'_>| {
            self.since_classes(stretch, || {
                self.merge(Vec::new(), [class.list(seed)], stretch)
            })
        };
        let with_pair =
            |pair| self.positions_with(pair, stretch.order, stretch.after, stretch.limit);
        if let Source::Accounts(numbers) = source
            && let Some(part) = self.of_busy_accounts(numbers, stretch)?
        {
            return Ok(part);
        }
        let has_pair_lists = self.read()?.searchable.is_some();
        match source {
            Source::Pair(_) | Source::Listed(_) if !has_pair_lists => self.in_journal(stretch),
            Source::Accounts(numbers) if stretch.recorded == Recorded::Posted => {
                self.merge(Vec::new(), numbers.iter().copied(), stretch)
            }
            Source::Accounts(numbers) => {
                let lists = numbers
                    .iter()
                    .flat_map(|&number| [number, Class::Unposted(number).list(seed)]);
                self.since_classes(stretch, || self.merge(Vec::new(), lists, stretch))
            }
            Source::Kind(name) => of_class(Class::Kind(name)),
            Source::Refused => of_class(Class::Refused),
            Source::Held => Ok(stretch.take(self.read()?.holds.open.range(from, to))),
            Source::Expired => {
                self.since_classes(stretch, || self.with_row(ByPosition::Expired, stretch))
            }
            Source::Forced => self.with_row(ByPosition::Forced, stretch),
            Source::Author(name) => self.since_classes(stretch, || {
                self.in_entries(Class::Author(name).list(seed), stretch)
            }),
            Source::Pair(pair) => Ok(stretch.part(with_pair(pair)?.value)),
            Source::PairAndHeirs(pair) => {
                let heirs = [
                    Class::Kind("capture"),
                    Class::Kind("void"),
                    Class::Kind("refund"),
                    Class::LaterPosting,
                ];
                self.since_classes(stretch, || {
                    self.merge(
                        with_pair(pair)?.value,
                        heirs.map(|class| class.list(seed)),
                        stretch,
                    )
                })
            }
            Source::Listed(all) => {
                Ok(stretch.take(all.iter().copied().filter(|at| (from..to).contains(at))))
            }
        }
    }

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

    fn in_journal(&self, stretch: &Stretch<'_>) -> Result<Positions, Fault> {
        let query = Query {
            account: None,
            metadata: "",
            order: stretch.order,
            entries: stretch.entries.clone(),
        };
        let ledger = OfLedger::new(self, stretch.ledger)?;
        Ok(self
            .recorded(
                ledger,
                stretch.recorded,
                &query,
                stretch.after,
                stretch.limit,
            )?
            .value)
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
            found.extend(
                self.positions_of(list, stretch.order, stretch.after, stretch.limit)?
                    .value,
            );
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
        let mut lasts = stretch.part(
            self.positions_of(list, stretch.order, after, stretch.limit)?
                .value,
        );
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
