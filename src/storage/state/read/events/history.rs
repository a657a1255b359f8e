//! The history of one account or payment. [`quorate_machine::change_index`] has the positions of the changes, and
//! archiving keeps it. A page therefore reads only its own records, however old they are.

use std::collections::BTreeSet;
use std::ops::Range;

use quorate_machine::change_index::{IndexedChange, Subject};
use quorate_machine::hold_state::HoldStatus;
use quorate_machine::kinds::Kind;
use quorate_machine::{Ending, Position};

use super::facts::{Effect, Fact, Object};
use crate::state::archive::rows::after;
use crate::state::db::Table;
use crate::state::db::layout::{FIRST, next_position};
use crate::state::read::journal::provenance::Known;
use crate::state::read::reading::Reading;
use crate::state::read::{Order, TransferRow};
use crate::state::read_fault::{Archived, ReadFault};

/// The wanted part of a history.
#[derive(Clone, Copy, Debug)]
pub struct HistoryQuery {
    /// Order of the facts.
    pub order: Order,
    /// The position at which the previous page has ended.
    pub after: Option<Position>,
    /// Log index of the last entry that counts.
    pub last: u64,
    /// Maximum number of facts.
    pub limit: usize,
}

/// A part of a history. It can be short although more follows.
#[derive(Debug)]
pub struct HistoryPage {
    /// The facts, in the order of the query.
    pub facts: Vec<Fact>,
    /// The position after which the next page begins, unless this is the last one.
    pub more: Option<Position>,
    /// Log time before which changes may be missing, because an earlier cluster version has not listed them.
    pub complete_ns: Option<u64>,
}

/// The first positions of a page, and one more to show whether the history goes on.
struct Candidates {
    query: HistoryQuery,
    found: BTreeSet<Position>,
}

impl Candidates {
    fn new(query: HistoryQuery) -> Candidates {
        let found = BTreeSet::new();
        Candidates { query, found }
    }

    /// Returns the positions that can still get into the page.
    fn range(&self) -> Range<Position> {
        let HistoryQuery { order, last, .. } = self.query;
        let (mut from, mut to) = (FIRST, after(last));
        let is_full = self.found.len() > self.query.limit;
        if order == Order::Ascending {
            from = self.query.after.map_or(from, next_position);
            to = *self.found.last().filter(|_| is_full).unwrap_or(&to);
        } else {
            to = self.query.after.map_or(to, |after| after.min(to));
            from = *self.found.first().filter(|_| is_full).unwrap_or(&from);
        }
        from..to
    }

    fn add(&mut self, at: Position) {
        if self.range().contains(&at) {
            self.found.insert(at);
        }
        if self.found.len() > self.query.limit + 1 {
            match self.query.order {
                Order::Ascending => self.found.pop_last(),
                Order::Descending => self.found.pop_first(),
            };
        }
    }

    /// Returns the positions of the page in its order, and the position after which the next page begins.
    fn into_page(self) -> (Vec<Position>, Option<Position>) {
        let has_more = self.found.len() > self.query.limit;
        let (order, limit) = (self.query.order, self.query.limit);
        let page = order.first(self.found.into_iter(), limit);
        let more = page.last().copied().filter(|_| has_more);
        (page, more)
    }
}

impl Reading<'_> {
    /// Returns the creation and the changes of the account `id`, if it exists.
    pub fn account_history(
        &self,
        id: &str,
        query: HistoryQuery,
    ) -> Result<Option<HistoryPage>, ReadFault> {
        let Some((number, fixed)) = self.find_account(id)? else {
            return Ok(None);
        };
        let (subject, mut candidates) = (Subject::Account(number), Candidates::new(query));
        candidates.add(fixed.created);
        self.add_indexed(&mut candidates, |at| subject.key(at))?;
        self.add_indexed(&mut candidates, |at| subject.replaced_key(at))?;
        let (positions, more) = candidates.into_page();
        let mut facts = Vec::with_capacity(positions.len());
        // An account outlives its period files, and a deleted one must not hide the later changes.
        for at in positions {
            match self.facts(Vec::new(), &[at]) {
                Ok(fact) => facts.extend(fact),
                Err(ReadFault::Archived(file)) => {
                    facts.push(self.archived_fact(at, self.account_object(number)?, &file)?);
                }
                Err(fault) => return Err(fault),
            }
        }
        Ok(Some(HistoryPage {
            facts,
            more,
            complete_ns: self.complete_ns(fixed.created, self.eras()?.complete)?,
        }))
    }

    /// Returns the history of the transfers at `steps`, as far as `is_seen` accepts them: their creations, their changes
    /// and the expiries of holds.
    pub fn payment_history(
        &self,
        steps: &[Position],
        is_seen: impl Fn(&TransferRow) -> bool,
        query: HistoryQuery,
    ) -> Result<HistoryPage, ReadFault> {
        let mut rows = Vec::with_capacity(steps.len());
        self.recorded_rows(steps, |row| {
            // The metadata of all steps would be far larger than a page.
            let metadata = String::new();
            rows.extend(is_seen(&row).then_some(TransferRow { metadata, ..row }));
        })?;
        let mut candidates = Candidates::new(query);
        rows.iter().for_each(|row| candidates.add(row.position));
        for row in &rows {
            // All changes of a transfer come after it.
            if row.position >= candidates.range().end {
                break;
            }
            let subject = Subject::Transfer(row.position);
            if row.is_changed {
                self.add_indexed(&mut candidates, |at| subject.key(at))?;
            }
            if row.kind() == Kind::Refund {
                self.add_indexed(&mut candidates, |at| subject.replaced_key(at))?;
            }
            if row.kind() == Kind::Hold
                && let Some(hold) = self.core.paged_hold(&*self.core.read()?, row.position)?
                && let HoldStatus::Ended { how, by, .. } = hold.status
                && how == Ending::Expired
            {
                candidates.add(by);
            }
        }
        let (positions, more) = candidates.into_page();
        let (created, others): (Vec<_>, Vec<_>) = positions
            .into_iter()
            .partition(|at| steps.binary_search(at).is_ok());
        let mut facts = self.facts(self.transfers_at(&created)?, &others)?;
        facts.retain(|fact| !matches!(fact.effect, Effect::Nothing));
        let complete_ns = match steps.first() {
            Some(first) => self.complete_ns(*first, self.eras()?.indexed)?,
            None => None,
        };
        Ok(HistoryPage {
            facts: query.order.first(facts.into_iter(), query.limit),
            more,
            complete_ns,
        })
    }

    /// Adds the changes from the rows of the index that have such a `key`.
    fn add_indexed(
        &self,
        candidates: &mut Candidates,
        key: impl Fn(Position) -> Vec<u8>,
    ) -> Result<(), ReadFault> {
        let (core, Range { start, end }) = (self.core, candidates.range());
        let HistoryQuery { order, limit, .. } = candidates.query;
        let (keys, is_reversed) = ([&key(start)[..], &key(end)], order == Order::Descending);
        let rows = core.auxiliary_rows_in(&*core.read()?, keys, is_reversed, limit + 1)?;
        for row in rows {
            let change = IndexedChange::parse(&row);
            let change = core.db.intact(Table::KeyedCommand, "of a change", change)?;
            candidates.add(change.at);
        }
        Ok(())
    }

    /// Returns what the stubs know of the record at `at`, which is in a missing `file`.
    fn archived_fact(
        &self,
        at: Position,
        object: Object,
        file: &Archived,
    ) -> Result<Fact, ReadFault> {
        let items = self.core.stub_row(at)?.map(|row| row.items);
        let item = items.into_iter().flatten().find(|item| item.0 == at);
        let (_, time_ns, _) = self.core.db.intact(Table::History, at, item)?;
        let mut fact = [Fact {
            at,
            time_ns,
            author: Known::Unknown,
            object,
            effect: Effect::Archived(file.clone()),
        }];
        self.add_authors(&mut fact, self.eras()?)?;
        let [fact] = fact;
        Ok(fact)
    }

    /// Returns the log time from which on the history of an object is complete, if it was `created` before the entry at
    /// `start`, with which the index begins.
    fn complete_ns(&self, created: Position, start: u64) -> Result<Option<u64>, ReadFault> {
        if created.index >= start {
            return Ok(None);
        }
        let first = self
            .core
            .next_entry(start.min(self.index + 1), self.index)?;
        let now_ns = self.core.applied.lock().time_ns + 1;
        Ok(Some(first.map_or(now_ns, |(_, time_ns)| time_ns)))
    }
}
