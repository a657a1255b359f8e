//! The steps of payments, and their refunded amounts.
//!
//! The record of a later step names the earlier transfer. For the other direction,
//! that transfer has a transfer list: see [`StepLists`](crate::state::db::meta::StepLists). The
//! postings of a transaction are found by their ids. A *payment* consists of all transfers that
//! these three relations connect, so each of them leads to the same steps.

use std::collections::BTreeSet;

use quorate_machine::notes::{ByPosition, Note};
use quorate_machine::store::parse_row;
use quorate_machine::{Fault, Left, Position, Record, id, left_key};

use crate::state::archive::rows::Found;
use crate::state::core::Core;
use crate::state::read::reading::Reading;
use crate::state::read::{At, Order, TransferRow};
use crate::state::read_fault::ReadFault;

/// The steps of one or more payments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PaymentSteps {
    /// Journal positions of the steps, the oldest first.
    pub positions: Vec<Position>,
    /// Log time before which steps may be missing, in nanoseconds since 1970, or 0.
    pub complete_ns: u64,
}

impl Reading<'_> {
    /// Returns the steps up to the log entry `last` of the payments that contain the accepted
    /// transfers `known`. Returns `None` if there are more than `max`. Fails if the period file of
    /// a step is missing, because only its id would show its transaction.
    pub fn steps(
        &self,
        known: &[Position],
        last: u64,
        max: usize,
    ) -> Result<Option<PaymentSteps>, ReadFault> {
        let core = &self.core;
        let lists = core.read()?.step_lists;
        let mut walk = Walk {
            last,
            found: BTreeSet::new(),
            unread: Vec::new(),
        };
        walk.add(known.iter().copied());
        let (mut transactions, mut complete_ns) = (BTreeSet::new(), 0);
        while !walk.unread.is_empty() {
            let mut unread = std::mem::take(&mut walk.unread);
            // Neighbors in the journal are read together.
            unread.sort_unstable();
            for step in core.relations(&unread)? {
                walk.add(step.of);
                if let Some(id) = step.transaction
                    && transactions.insert(id.clone())
                {
                    walk.add(core.postings(&id)?);
                }
                if core.has_steps(step.at)? {
                    let later = core.later_steps(step.at, max)?;
                    walk.add(later.iter().map(|later| later.at));
                    if !lists.is_some_and(|lists| lists.0.covers(step.at)) {
                        complete_ns = core.steps_complete_ns()?;
                    }
                }
                if walk.found.len() > max {
                    return Ok(None);
                }
            }
        }
        Ok(Some(PaymentSteps {
            positions: walk.found.into_iter().collect(),
            complete_ns,
        }))
    }

    /// Returns the amount of each transfer that no refund can take any more, or `None` for a transfer that moved no money.
    pub fn refunded(&self, rows: &[TransferRow]) -> Result<Vec<Option<u128>>, ReadFault> {
        let positions = Vec::from_iter(rows.iter().map(|row| row.position));
        let present = self.core.rows_at(&positions, left_key)?;
        let refunded = |(row, present): (&TransferRow, Option<Vec<u8>>)| {
            // A row that is absent now has never existed.
            if row.is_posted() && present.is_some() {
                let left = self.lock()?.lasting_row(&left_key(row.position))?;
                return Ok(Some(
                    row.amount - Left::of(left.as_deref(), row.amount).amount,
                ));
            }
            Ok(row.is_posted().then_some(0))
        };
        rows.iter().zip(present).map(refunded).collect()
    }

    /// Returns the note of each transfer. It is empty for a transfer without terms.
    pub fn notes(&self, rows: &[TransferRow]) -> Result<Vec<Note>, Fault> {
        let positions = Vec::from_iter(rows.iter().map(|row| row.position));
        let notes = self
            .core
            .rows_at(&positions, |at| ByPosition::Notes.key(at))?;
        let parse = |note: Option<Vec<u8>>| {
            note.map_or_else(|| Ok(Note::default()), |note| parse_row(&note))
        };
        notes.into_iter().map(parse).collect()
    }

    /// Returns how much was left to refund of a payment of `paid` minor units when the state refused the refund `id`. The state has only
    /// the present remainder, so the later refunds are added to it. Returns `None` if they are not among the next `limit` transfers of an
    /// account, or if a reversal has raised the remainder.
    pub fn left_at_refusal(
        &self,
        id: &str,
        paid: u128,
        limit: usize,
    ) -> Result<Option<u128>, ReadFault> {
        let step_of = |row: &TransferRow| row.step.as_ref().and_then(|step| step.step.of());
        let Some(refused) = self.transfer(id)? else {
            return Ok(None);
        };
        let Some(payment) = step_of(&refused) else {
            return Ok(None);
        };
        let At { index, value: left } = {
            let live = self.core.read()?;
            if self
                .core
                .auxiliary_row(&live, &ByPosition::Reversals.key(payment))?
                .is_some()
            {
                return Ok(None);
            }
            let row = self.core.auxiliary_row(&live, &left_key(payment))?;
            let hold = self.core.paged_hold(&live, payment)?;
            live.at(hold.map_or(Left::of(row.as_deref(), paid).amount, |hold| hold.amount))
        };
        if left == paid {
            return Ok(Some(paid));
        }
        // The payer usually has fewer transfers than the payee.
        for account in [&refused.credit_account, &refused.debit_account] {
            let Some(number) = self.core.account_number(account)? else {
                continue;
            };
            let later =
                self.core
                    .positions_of(number, Order::Ascending, Some(refused.position), limit)?;
            if later.len() < limit {
                let later = self.transfers_at(&later)?;
                let is_refund = |row: &&TransferRow| {
                    row.position.index <= index && step_of(row) == Some(payment)
                };
                let refunds = later.iter().filter(is_refund).map(|row| row.amount);
                return Ok(Some(left + refunds.sum::<u128>()));
            }
        }
        Ok(None)
    }
}

/// A breadth-first search for steps.
struct Walk {
    /// Log index of the last entry that counts.
    last: u64,
    found: BTreeSet<Position>,
    /// Found steps whose relations have not been followed yet.
    unread: Vec<Position>,
}

impl Walk {
    fn add(&mut self, positions: impl IntoIterator<Item = Position>) {
        for at in positions {
            if at.index <= self.last && self.found.insert(at) {
                self.unread.push(at);
            }
        }
    }
}

/// The relations that the record at `at` shows.
struct Relations {
    at: Position,
    /// The earlier transfer.
    of: Option<Position>,
    /// Id of the transaction to which the transfer may belong.
    transaction: Option<String>,
}

/// A step that refers to an earlier transfer.
pub struct FoundStep {
    pub at: Position,
    pub is_linked: bool,
}

fn earlier_transfer(record: &Record<'_>) -> Option<Position> {
    match record {
        Record::Step(step) => step.step.of(),
        _ => None,
    }
}

impl Core {
    /// Returns the log time from which on all steps can be found, or 0 if all of them can.
    pub(crate) fn steps_complete_ns(&self) -> Result<u64, ReadFault> {
        let live = self.read()?;
        Ok(match live.step_lists {
            Some(lists) => lists.0.complete_ns,
            None if live.has_transfers() => self.applied.lock().time_ns + 1,
            None => 0,
        })
    }

    fn relations(&self, positions: &[Position]) -> Result<Vec<Relations>, ReadFault> {
        let mut relations = Vec::with_capacity(positions.len());
        self.records(positions, &mut |at, _, found| {
            let record = match found {
                Found::Whole(record) => record,
                Found::Archived(_, period) => return Err(period.archived().into()),
            };
            let transaction = record.transfer().and_then(|transfer| {
                let named = transfer.id.split_once('/').map(|(id, _)| id);
                named.or(transfer.linked.then_some(transfer.id))
            });
            relations.push(Relations {
                at,
                of: earlier_transfer(&record),
                transaction: transaction.map(str::to_owned),
            });
            Ok(())
        })?;
        Ok(relations)
    }

    /// Returns the positions of the postings of an accepted transaction.
    fn postings(&self, id: &str) -> Result<Vec<Position>, ReadFault> {
        let (mut positions, mut next) = (Vec::new(), id.to_owned());
        while let Some(at) = self.transfer_position(&next)? {
            positions.push(at);
            next = id::posting(id, positions.len() + 1);
        }
        Ok(positions)
    }

    /// Returns up to `limit` steps that refer to the transfer at `of`.
    pub(crate) fn later_steps(
        &self,
        of: Position,
        limit: usize,
    ) -> Result<Vec<FoundStep>, ReadFault> {
        // The end of a hold is read first, so that the list has all steps before it.
        let (list, hold) = {
            let live = self.read()?;
            (live.seed.step_list(of), self.paged_hold(&live, of)?)
        };
        let mut positions = self.positions_of(list, Order::Ascending, None, limit)?;
        let last = hold.and_then(|hold| hold.last_step());
        // Steps can follow the one that has ended a hold.
        if let Some(last) = last {
            positions.insert(positions.partition_point(|at| *at < last), last);
        }
        positions.truncate(limit);
        let mut steps = Vec::new();
        self.records(&positions, &mut |at, _, found| {
            let record = found.record();
            // The number of a list is a hash, so two lists can share it.
            if earlier_transfer(&record) == Some(of) {
                steps.extend(record.transfer().map(|step| FoundStep {
                    at,
                    is_linked: step.linked,
                }));
            }
            Ok(())
        })?;
        Ok(steps)
    }

    /// Returns whether a step refers to the transfer at `at`. Each step changes its remainder.
    pub(crate) fn has_steps(&self, at: Position) -> Result<bool, ReadFault> {
        let live = self.read()?;
        Ok(match self.paged_hold(&live, at)? {
            Some(hold) => !hold.is_whole(),
            None => self.auxiliary_row(&live, &left_key(at))?.is_some(),
        })
    }
}
