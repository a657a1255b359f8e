//! The planner for all lists of transfers.
//!
//! Each condition with an index gives a [`Source`] that has all transfers of the list. Each part of the list comes from the
//! source that leads furthest, because the fewest transfers need to be compared there. Without a source, the journal is read.
//!
//! Take `account=shop&status=held` with a part of three. If the list of the shop gives the positions 2, 3 and 4, and the open
//! holds are at 3, 70 and 900, the holds lead further. No transfer between 4 and 70 can be in the list, so none of them is read.

use std::collections::BTreeSet;
use std::ops::{Bound, RangeInclusive};

use quorate_machine::dating::Dating;
use quorate_machine::day::Day;
use quorate_machine::kinds::{Kind, Status};
use quorate_machine::{Position, Record, metadata};

use super::part::{ListScope, Part, Positions, Stretch};
use super::query::{Dates, Listed, TransferQuery};
use super::sides::Side;
use super::sources::Source;
use crate::state::db::classes::Class;
use crate::state::read::Order;
use crate::state::read::indexes::account_ids::{FEW_MAX, IdRange};
use crate::state::read::ledger::ledgers::ledger_of;
use crate::state::read::reading::Reading;
use crate::state::read_fault::ReadFault;

/// Where the transfers of a list are.
#[derive(Debug)]
pub struct ListPlan {
    /// Log indexes of the entries that can have them.
    pub entries: RangeInclusive<u64>,
    pub sources: Vec<Source>,
    /// Log time from which on the sources are complete, or 0.
    pub complete_ns: u64,
}

impl ListPlan {
    /// Plans `query`. `dating` has the days of its ledger, if it is limited to one.
    pub fn new(
        reading: &Reading<'_>,
        query: &TransferQuery,
        dating: Option<&Dating>,
        entries: RangeInclusive<u64>,
    ) -> Result<ListPlan, ReadFault> {
        let is_forced = query.is_forced || query.disputes.is_some();
        let mut sources = Vec::from_iter(is_forced.then_some(Source::Forced));
        if query.disputes.is_some() {
            sources.push(Source::Kind(Kind::Refund));
        }
        sources.extend(of_status(reading, query)?);
        let mut ledger = query.ledger.as_deref();
        if let Some(id) = &query.account {
            add_account(&mut sources, reading, query, id, &mut ledger)?;
        }
        let complete_ns = add_pairs(&mut sources, reading, query, *entries.end())?;
        sources.extend(
            query
                .kind
                .filter(|kind| *kind != Kind::Transfer)
                .map(Source::Kind),
        );
        if let Some(prefix) = &query.prefix {
            let with_prefix = IdRange {
                prefix,
                ..IdRange::default()
            };
            sources.extend(
                reading
                    .core
                    .few_accounts(with_prefix)?
                    .map(Source::Accounts),
            );
        }
        add_strays(&mut sources, reading, query, dating, &entries)?;
        sources.extend(query.author.clone().map(Source::Author));
        if let Some(id) = ledger {
            let live = reading.core.read()?;
            sources.extend(live.ledger_numbers.get(id).copied().map(Source::Ledger));
        }
        Ok(ListPlan {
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
    ) -> Result<Part, ReadFault> {
        let (mut rows, mut more) = (Vec::new(), after);
        loop {
            let mut part = self.positions(reading, query, more, limit - rows.len())?;
            rows.append(&mut part.rows);
            more = part.more;
            // The strays end at the window, which is no reason for a short part.
            let ends_here = |source: &Source| matches!(source, Source::Strays { entries, .. } if Some(query.order.end_of(entries)) == more);
            if rows.len() >= limit || !self.sources.iter().any(ends_here) {
                return Ok(Part {
                    rows: reading.transfers_at(&rows)?,
                    more,
                    complete_ns: self.complete_ns,
                });
            }
        }
    }

    /// Does the same as [`ListPlan::candidates`] without reading the transfers. The part can be short although more follow.
    pub fn positions(
        &self,
        reading: &Reading<'_>,
        query: &TransferQuery,
        after: Option<Position>,
        limit: usize,
    ) -> Result<Positions, ReadFault> {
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
            // A ledger has no list, and its search of the journal pays only if the other sources lead to many transfers of others.
            if let (Source::Ledger(ledger), Some(part)) = (source, &best)
                && reading.core.is_mostly_in(*ledger, &part.rows)?
            {
                continue;
            }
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
        Ok(best)
    }
}

/// Adds the sources for the `entries` before and after those that were posted on the dates of `query`.
fn add_strays(
    sources: &mut Vec<Source>,
    reading: &Reading<'_>,
    query: &TransferQuery,
    dating: Option<&Dating>,
    entries: &RangeInclusive<u64>,
) -> Result<(), ReadFault> {
    let Some(Dates { from, to }) = query.dates else {
        return Ok(());
    };
    // The lists of days lack the holds and voids from before the lists of steps.
    if query.recorded() == ListScope::All && reading.core.steps_complete_ns()? > 0 {
        return Ok(());
    }
    let from = from.unwrap_or(Day::FIRST);
    let days = (
        Bound::Included(from),
        to.map_or(Bound::Unbounded, |to| Bound::Excluded(to.max(from))),
    );
    let (to, utc) = (to.unwrap_or(Day::LAST).max(from), Dating::default());
    // Each ledger can have another time zone, but no offset from UTC reaches a whole day.
    let posted = dating.map_or((&utc, [from.previous(), to.next()]), |own| {
        (own, [from, to])
    });
    let [early, _, late] = reading.core.regions_of(&days, posted, *entries.end())?;
    for region in [early, late] {
        let entries = *region.entries().start().max(entries.start())..=region.last;
        if !entries.is_empty() {
            sources.push(Source::Strays {
                days,
                entries,
                // The lists of days have no refusals.
                has_refusals: query
                    .status
                    .map_or(query.listed == Listed::Transactions, |status| {
                        status == Status::Refused
                    }),
            });
        }
    }
    Ok(())
}

fn of_status(reading: &Reading<'_>, query: &TransferQuery) -> Result<Option<Source>, ReadFault> {
    let holds_with = |steps| {
        Ok::<_, ReadFault>(few_holds_with(reading, steps)?.unwrap_or(Source::Kind(Kind::Hold)))
    };
    Ok(match query.status {
        None | Some(Status::Posted) => None,
        Some(Status::Refused) => Some(Source::Refused),
        // An account has its own index of open holds.
        Some(Status::Held) => query.account.is_none().then_some(Source::Held),
        Some(Status::Expired) => Some(Source::Expired),
        Some(Status::Captured) => Some(holds_with(&[Kind::Capture])?),
        Some(Status::Voided) => Some(holds_with(&[Kind::Void, Kind::Adjust])?),
        Some(Status::Adjusted) => Some(Source::Kind(Kind::Adjust)),
    })
}

/// Returns the holds that have a step of one of these `kinds`, if the cluster has only few such steps.
fn few_holds_with(reading: &Reading<'_>, kinds: &[Kind]) -> Result<Option<Source>, ReadFault> {
    let core = reading.core;
    let (lists, seed) = core.read().map(|live| (live.class_lists, live.seed))?;
    let mut steps = Vec::new();
    for kind in kinds {
        let list = Class::Kind(*kind).list(seed);
        steps.extend(core.positions_of(list, Order::Ascending, None, FEW_MAX + 1)?);
    }
    steps.sort_unstable();
    if steps.len() > FEW_MAX || lists.is_none_or(|lists| lists.0.complete_ns > 0) {
        return Ok(None);
    }
    let mut holds = BTreeSet::new();
    let read = core.records(&steps, &mut |_, _, found| {
        if let Record::Step(own) = found.record() {
            holds.extend(own.step.of());
        }
        Ok(())
    });
    match read {
        Err(fault) if fault.lacks_file() => Ok(None),
        read => read.map(|()| Some(Source::Listed(holds.into_iter().collect()))),
    }
}

/// Adds the sources for the account `id`. Its list makes that of its own `ledger` needless.
fn add_account(
    sources: &mut Vec<Source>,
    reading: &Reading<'_>,
    query: &TransferQuery,
    id: &str,
    ledger: &mut Option<&str>,
) -> Result<(), ReadFault> {
    let Some((number, fixed)) = reading.find_account(id)? else {
        sources.push(Source::Listed(Vec::new()));
        return Ok(());
    };
    let own = ledger_of(reading.core, &*reading.core.read()?, &fixed)?
        .fixed
        .id
        .clone();
    ledger.take_if(|wanted| *wanted == own);
    // Only a refusal can have accounts of two ledgers.
    if ledger.is_some() {
        sources.push(if query.is_plain() {
            Source::Listed(Vec::new())
        } else {
            Source::Refused
        });
    }
    sources.push(match query.status {
        Some(Status::Held) => Source::HeldBy(number),
        _ if query.side == Side::Any => Source::Accounts(vec![number]),
        _ => Source::Side(number, query.side),
    });
    Ok(())
}

/// Adds the sources for the metadata of a list that ends with the entry `last`. Returns [`ListPlan::complete_ns`].
fn add_pairs(
    sources: &mut Vec<Source>,
    reading: &Reading<'_>,
    query: &TransferQuery,
    last: u64,
) -> Result<u64, ReadFault> {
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
