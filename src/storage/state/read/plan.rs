//! The planner for all lists of transfers.
//!
//! Each condition with an index gives a [`Source`] that has all transfers of the list. Each part of the list comes from the
//! source that leads furthest, because the fewest transfers need to be compared there. Without a source, the journal is read.

use std::ops::RangeInclusive;

use quorate_machine::kinds::{Kind, Status};
use quorate_machine::position::end_of;
use quorate_machine::{Fault, Position, metadata};

use super::query::TransferQuery;
use super::reading::Reading;
use super::search::{Part, Stretch};
use super::sources::Source;
use super::{Order, Wanted, ledger_of};
use crate::state::archive::rows::after as after_entry;

/// Maximum number of accounts whose lists are merged. For more, reading the journal costs less.
const MERGED_MAX: usize = 1000;

/// Where the transfers of a list are.
#[derive(Debug)]
pub(super) struct Plan {
    /// Log indexes of the entries that can have them.
    pub entries: RangeInclusive<u64>,
    pub sources: Vec<Source>,
    /// Log time from which on the sources are complete, or 0.
    pub complete_ns: u64,
}

impl Plan {
    pub fn new(
        reading: &Reading<'_>,
        query: &TransferQuery,
        entries: RangeInclusive<u64>,
    ) -> Result<Plan, Fault> {
        let is_forced = query.is_forced || query.disputes.is_some();
        let mut sources = Vec::from_iter(is_forced.then_some(Source::Forced));
        sources.extend(match query.status {
            _ if query.is_of_open_holds() => None,
            None | Some(Status::Posted) => None,
            Some(Status::Refused) => Some(Source::Refused),
            Some(Status::Held) => Some(Source::Held),
            Some(Status::Expired) => Some(Source::Expired),
            Some(Status::Captured | Status::Voided) => Some(Source::Kind(Kind::Hold)),
        });
        if let Some(id) = &query.account {
            sources.push(of_account(reading, query, id)?);
        }
        let complete_ns = add_pairs(&mut sources, reading, query, *entries.end())?;
        sources.extend(
            query
                .kind
                .filter(|kind| *kind != Kind::Transfer)
                .map(Source::Kind),
        );
        if let Some(prefix) = &query.prefix {
            let wanted = Wanted {
                prefix,
                limit: MERGED_MAX + 1,
                ..Wanted::default()
            };
            let listed = reading.core.account_numbers(wanted)?;
            if listed.len() <= MERGED_MAX {
                sources.push(Source::Accounts(listed.into_values().collect()));
            }
        }
        sources.extend(query.author.clone().map(Source::Author));
        Ok(Plan {
            entries,
            sources,
            complete_ns,
        })
    }

    /// Returns up to `limit` transfers after the position `after`, which the caller must compare with `query`.
    pub fn candidates(
        &self,
        reading: &Reading<'_>,
        query: &TransferQuery,
        after: Option<Position>,
        limit: usize,
    ) -> Result<Part, Fault> {
        let (order, entries) = (query.order, &self.entries);
        let stretch = Stretch {
            ledger: query.ledger.as_deref(),
            recorded: query.recorded(),
            order,
            entries: entries.clone(),
            after: order.last(after.into_iter().chain(order.before(entries))),
            limit,
        };
        let mut best = None::<Part<Position>>;
        for source in self.sources.iter().filter(|source| source.covers(&stretch)) {
            let mut found = reading.part_of(source, &stretch)?;
            found.more.take_if(|more| order.is_beyond(*more, entries));
            let leads_further =
                |best: &Part<_>| (found.more > best.more) == (order == Order::Ascending);
            if found.more.is_none() {
                best = Some(found);
                break;
            } else if best.as_ref().is_none_or(leads_further) {
                best = Some(found);
            }
        }
        let mut best = best.map_or_else(|| reading.core.in_journal(&stretch), Ok)?;
        best.rows.retain(|at| entries.contains(&at.index));
        Ok(Part {
            rows: reading.transfers_at(&best.rows)?,
            more: best.more,
            complete_ns: self.complete_ns,
        })
    }
}

fn of_account(reading: &Reading<'_>, query: &TransferQuery, id: &str) -> Result<Source, Fault> {
    let Some((number, fixed)) = reading.find_account(id)? else {
        return Ok(Source::Listed(Vec::new()));
    };
    let ledger = ledger_of(reading.core, &*reading.core.read()?, &fixed)?
        .fixed
        .id;
    // Only a refusal can have accounts of two ledgers.
    if query.is_plain()
        && query
            .ledger
            .as_ref()
            .is_some_and(|wanted| *wanted != ledger)
    {
        return Ok(Source::Listed(Vec::new()));
    }
    Ok(if query.is_of_open_holds() {
        Source::HeldBy(number)
    } else {
        Source::Accounts(vec![number])
    })
}

/// Adds the sources for the metadata of a list that ends with the entry `last`. Returns [`Plan::complete_ns`].
fn add_pairs(
    sources: &mut Vec<Source>,
    reading: &Reading<'_>,
    query: &TransferQuery,
    last: u64,
) -> Result<u64, Fault> {
    if query.metadata.is_empty() {
        return Ok(0);
    }
    let searchable = reading.core.read()?.searchable;
    // The lists of pairs begin with a cluster version, and have no refusals.
    let lists =
        searchable.filter(|since| since.after < last && query.status != Some(Status::Refused));
    // The list of an account is complete, so it stands in where those of pairs are not.
    let has_substitute = query.is_plain() && query.account.is_some();
    if let Some(since) = lists {
        let only_after = (has_substitute && since.complete_ns > 0).then_some(since.after);
        for pair in metadata::pairs(&query.metadata) {
            sources.push(if query.inherits {
                reading.source_of_inherited(pair)?
            } else {
                Source::Pair {
                    pair: pair.to_owned(),
                    only_after,
                }
            });
        }
    }
    match lists {
        _ if !query.is_plain() => reading.core.steps_complete_ns(),
        Some(since) if !has_substitute => Ok(since.complete_ns),
        _ => Ok(0),
    }
}

impl Order {
    /// Returns the first `limit` items of a list in this order.
    pub(super) fn first<T>(
        self,
        sorted: impl DoubleEndedIterator<Item = T>,
        limit: usize,
    ) -> Vec<T> {
        match self {
            Order::Ascending => sorted.take(limit).collect(),
            Order::Descending => sorted.rev().take(limit).collect(),
        }
    }

    /// Returns the one of `positions` that comes last in this order.
    #[doc(hidden)]
    pub fn last(self, positions: impl Iterator<Item = Position>) -> Option<Position> {
        match self {
            Order::Ascending => positions.max(),
            Order::Descending => positions.min(),
        }
    }

    /// Returns the position after which a list in this order reaches `entries`.
    pub(super) fn before(self, entries: &RangeInclusive<u64>) -> Option<Position> {
        match self {
            Order::Ascending => entries.start().checked_sub(1).map(end_of),
            Order::Descending => Some(after_entry(*entries.end())),
        }
    }

    /// Returns whether a list in this order has left `entries` behind at the position `at`.
    pub(super) fn is_beyond(self, at: Position, entries: &RangeInclusive<u64>) -> bool {
        match self {
            Order::Ascending => at.index > *entries.end(),
            Order::Descending => at.index < *entries.start(),
        }
    }
}
