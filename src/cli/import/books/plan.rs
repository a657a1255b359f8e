//! Plays the transactions through in the rehearsal, beginning with the present sums of their accounts. This shows which ones a node
//! would refuse, so that they are forced before a refusal uses up their ids, and what the end of the books will be.

use quorate_interchange::books::{DisputeState, Metadata};
use quorate_interchange::journal::DATE;
use quorate_interchange::{Problem, Unreadable};
use quorate_machine::kinds::{Dispute, Kind, Status};
use quorate_machine::{Adjustment, Position, decimal, id};
use quorate_storage::clock::now_ns;
use serde::{Deserialize, Serialize};

use super::chart::Chart;
use super::lapses::Lapses;
use super::play::{Unplayable, play};
use super::presence::conflict;
use super::transaction::{BookPosting, BookTransaction, CREDIT, DEBIT, LAPSED, PostingRef, Stated};
use super::transfers::Transfers;
use crate::cli::import::input::fail_if_any;
use crate::cli::import::meter::Meter;
use crate::cli::import::rehearsal::UNREFERRED;
use crate::cli::import::scratch::{Stored, Tape};
use crate::cli::output::{Exit, Failure, Result};

/// A change that follows the transactions. Each names a posting.
#[derive(Clone, Serialize, Deserialize)]
pub enum Amendment {
    Lose(String),
    /// Sets these pairs, and removes those names.
    Metadata(String, Metadata, Vec<String>),
}

/// The numbers that an import reports.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Tally {
    pub accounts: u64,
    pub transactions: u64,
    /// Transactions that an earlier run has posted.
    pub exists: u64,
    /// Transactions that only the import forces, and the id of the first one.
    pub forced: u64,
    pub first_forced: Option<String>,
    /// Accounts whose rows prove their balance and the money that they have on hold.
    pub balances_compared: u64,
}

/// All that an import will send for the file of transfers.
#[derive(Default)]
pub struct BooksPlan {
    pub transactions: Tape<BookTransaction>,
    pub amendments: Tape<Amendment>,
    /// The last of the holds that expire at once, unless a transaction waits for it.
    pub last_lapsed: Option<String>,
    pub tally: Tally,
}

impl BooksPlan {
    /// Fails if the books contradict themselves, or if the cluster would refuse a part of them. The plan for a dry run has no
    /// transactions, which saves their way to the disk.
    pub fn make(
        chart: &mut Chart,
        mut transfers: Transfers,
        is_dry_run: bool,
    ) -> Result<BooksPlan> {
        let ids = std::mem::take(&mut transfers.ids);
        let mut planner = Planner {
            chart,
            transfers,
            plan: BooksPlan::default(),
            refunded: Tape::default(),
            lapses: Lapses::default(),
            wrong: Unreadable::default(),
            conflicts: Unreadable::default(),
            refused: Unreadable::default(),
            now_ns: now_ns(),
            is_dry_run,
        };
        let (mut meter, mut lapsed) = (Meter::new("checking", ids.len()), Tape::default());
        for id in ids.iter() {
            meter.add(1);
            let transaction = planner
                .transfers
                .by_id
                .get(id?)?
                .expect("each id has its transaction");
            let is_untouched = |hold: &BookPosting| {
                hold.is_due(planner.now_ns) && hold.last_step.is_none() && !hold.has_late_step
            };
            if !transaction.is_posted() && transaction.postings.iter().all(is_untouched) {
                lapsed.push(transaction)?;
                continue;
            }
            planner.add(transaction)?;
        }
        // As the last ones, these holds get in the way of no payment, and no hold is worth a wait for another.
        planner.lapses.release(&mut planner.chart.rehearsal)?;
        planner.lapses.is_suspended = true;
        for transaction in lapsed.iter() {
            planner.add(transaction?)?;
        }
        planner.lapses.is_suspended = false;
        planner.lapses.release(&mut planner.chart.rehearsal)?;
        planner.plan.last_lapsed = planner.lapses.awaited.take();
        planner.finish(ids.len())
    }
}

/// The place of a posting in its transaction, and the hold that it is or refers to.
type StepOfHold = (usize, PostingRef, BookPosting);

struct Planner<'a> {
    chart: &'a mut Chart,
    transfers: Transfers,
    plan: BooksPlan,
    /// The postings with refunds whose rows state their end, which only the last row shows.
    refunded: Tape<(Position, BookPosting)>,
    lapses: Lapses,
    /// The rows that no node would accept, that differ from the cluster, and that contradict other rows or a close.
    wrong: Unreadable,
    conflicts: Unreadable,
    refused: Unreadable,
    now_ns: u64,
    is_dry_run: bool,
}

impl Planner<'_> {
    /// Adds `transaction` to the plan, unless the cluster has it. Ends each hold that is due, and of which this was the last row in time.
    fn add(&mut self, mut transaction: BookTransaction) -> Result {
        let mut holds = Vec::new();
        for (place, step) in transaction.postings.iter().enumerate() {
            if let (Kind::Adjust | Kind::Capture | Kind::Void, Some(of)) = (step.kind, &step.of) {
                holds.push((place, of.clone(), self.transfers.posting(of)?));
            }
        }
        let is_counted = transaction.is_posted() || self.is_overtaken(&mut transaction, &holds)?;
        if !self.play(&mut transaction, is_counted)? {
            return Ok(());
        }
        self.amend(&transaction)?;
        let due = self.settle_all(&transaction, &holds)?;
        for posting in &mut transaction.postings {
            posting.awaits_steps = posting.last_step.is_some();
            if posting.is_due(self.now_ns) {
                posting.expires_ns = None;
            }
        }
        for (place, _, hold) in &holds {
            let awaits_steps = hold.last_step > Some(transaction.position(*place));
            let step = &mut transaction.postings[*place];
            step.awaits_steps = awaits_steps;
            step.expires_ns = match step.expires_ns {
                _ if hold.is_due(self.now_ns) => None,
                // A later adjustment replaces this end, and the hold must last until then.
                Some(time_ns) if time_ns <= self.now_ns => hold.expires_ns,
                end => end,
            };
        }
        let mut lasting = Vec::new();
        for (place, of, hold) in due {
            let last = &mut transaction.postings[place];
            if has_ended(&hold) {
                if hold.has_late_step {
                    self.play(&mut void_of(&hold, of), true)?;
                }
            } else if !is_counted && matches!(last.kind, Kind::Hold | Kind::Adjust) {
                last.expires_ns = LAPSED;
                self.lapses.add(&of, &hold)?;
            } else {
                lasting.push((of, hold));
            }
        }
        if is_counted {
            self.plan.tally.exists += 1;
        } else {
            self.check_dates(&transaction);
            self.queue(transaction)?;
        }
        let mut lasting = lasting.into_iter();
        lasting.try_for_each(|(of, hold)| self.add_ending(&of, &hold))
    }

    /// Looks for steps of a new `transaction` whose `holds` are open in the books, but have ended in the cluster. Returns true if it
    /// therefore cannot be posted, or has nothing left to do.
    fn is_overtaken(
        &mut self,
        transaction: &mut BookTransaction,
        holds: &[StepOfHold],
    ) -> Stored<bool> {
        let (is_alone, mut is_overtaken) = (transaction.postings.len() == 1, false);
        for (place, of, hold) in holds {
            if !has_ended(hold) || self.chart.rehearsal.left(of.at)? == Some(0) {
                continue;
            }
            let step = &mut transaction.postings[*place];
            step.is_overtaken = step.excess;
            is_overtaken |= !step.excess;
            let remedy = match step.kind {
                Kind::Capture if !step.excess => "set excess in this row",
                Kind::Adjust | Kind::Void if !is_alone => "remove this row",
                _ => continue,
            };
            let why = format!("the hold {} has ended in the cluster: {remedy}", of.id());
            self.refused.add(Problem::new(step.line, why));
        }
        Ok(is_overtaken)
    }

    /// Settles the postings of which `transaction` has the last row. Returns the holds among them that are due and have money left.
    fn settle_all(
        &mut self,
        transaction: &BookTransaction,
        holds: &[StepOfHold],
    ) -> Stored<Vec<StepOfHold>> {
        let mut due = Vec::new();
        for (place, posting) in transaction.postings.iter().enumerate() {
            if posting.last_step.is_none() {
                let is_spent =
                    matches!(posting.kind, Kind::Adjust | Kind::Void) || posting.label.is_reversal;
                if self.settle(posting, if is_spent { 0 } else { posting.amount })? {
                    due.push((place, transaction.reference(place), posting.clone()));
                }
            } else if posting.kind != Kind::Hold && posting.stated != Stated::default() {
                self.refunded
                    .push((transaction.position(place), posting.clone()))?;
            }
            let is_last_step = |(step, _, hold): &&StepOfHold| {
                *step == place && hold.last_step == Some(transaction.position(place))
            };
            let Some((_, of, hold)) = holds.iter().find(is_last_step) else {
                continue;
            };
            let left = self.chart.rehearsal.left(of.at)?;
            let left = left.expect("a hold with a step is kept");
            if self.settle(hold, left)? {
                due.push((place, of.clone(), hold.clone()));
            } else if left > 0 && has_ended(hold) && !transaction.is_posted() {
                let why = format!(
                    "the hold {} has ended in the cluster, and cannot open again: add a void of it, and a new hold",
                    of.id()
                );
                self.refused.add(Problem::new(posting.line, why));
            }
        }
        Ok(due)
    }

    fn check_dates(&mut self, transaction: &BookTransaction) {
        for posting in &transaction.postings {
            // A posting gets the date of the first one, and its own by an amendment. Both must be open.
            let (ledger, date) = (
                &self.chart.ledgers[posting.ledger],
                posting.date.min(transaction.postings[0].date),
            );
            if posting.moves() && ledger.first_open > Some(date) {
                let why = format!("the date {date} is closed in the ledger {}", ledger.row.id);
                self.refused.add(Problem::new(posting.line, why));
            }
        }
    }

    /// Adds a step that ends the expired `hold`, because its last row cannot. An adjustment keeps its status, but not every cluster has those.
    fn add_ending(&mut self, of: &PostingRef, hold: &BookPosting) -> Result {
        let mut ending = void_of(hold, of.clone());
        if !id::is_valid(&ending.id) || self.transfers.by_id.get(&ending.id)?.is_some() {
            let why = format!(
                "the step that ends this expired hold cannot have the id {}: add a row for its void",
                ending.id
            );
            self.refused.add(Problem::new(hold.line, why));
        }
        if hold.has_adjustment_or_excess {
            let step = &mut ending.postings[0];
            (step.kind, step.adjustment) = (Kind::Adjust, Some(Adjustment::Raise));
            step.expires_ns = LAPSED;
            self.lapses.add(of, hold)?;
        }
        self.play(&mut ending, false)?;
        Ok(self.queue(ending)?)
    }

    fn queue(&mut self, mut transaction: BookTransaction) -> Stored {
        transaction.waits_for = self.lapses.awaited.take();
        if self.is_dry_run {
            return Ok(());
        }
        self.plan.transactions.push(transaction)
    }

    /// Plays `transaction`, and compares the result with the cluster. Returns false if no node would accept it.
    fn play(&mut self, transaction: &mut BookTransaction, is_counted: bool) -> Result<bool> {
        let line = transaction.postings[0].line;
        match play(
            self.chart,
            &mut self.transfers,
            &mut self.lapses,
            transaction,
            is_counted,
        ) {
            Ok(false) => {}
            Ok(true) => {
                self.plan.tally.forced += 1;
                self.plan
                    .tally
                    .first_forced
                    .get_or_insert_with(|| transaction.id.clone());
            }
            Err(unplayable) => {
                match unplayable {
                    Unplayable::Wrong(problem) => self.wrong.add(problem),
                    Unplayable::Overflows => self.refused.add(Problem::new(
                        line,
                        "the sums of the ledger would exceed 2^128 - 1",
                    )),
                    Unplayable::FollowsWrongRow => {}
                    Unplayable::Failed(fault) => {
                        return Err(Failure::from(fault)
                            .within(&format!("{}, line {line}", self.transfers.name)));
                    }
                }
                return Ok(false);
            }
        }
        let how = transaction
            .postings
            .iter()
            .find_map(|posting| match posting.in_cluster? {
                present if present.amount != posting.amount => Some("with another amount"),
                present if present.is_part != posting.part_of.is_some() => {
                    Some("with other fees or splits")
                }
                _ => None,
            });
        if let Some(how) = how {
            self.conflicts.add(conflict(transaction, how));
        }
        Ok(true)
    }

    /// Plans the changes that the postings of `transaction` need after it.
    fn amend(&mut self, transaction: &BookTransaction) -> Stored {
        let first = &transaction.postings[0].metadata;
        for (place, posting) in transaction.postings.iter().enumerate() {
            let id = || transaction.reference(place).numbered();
            if posting.stated.dispute == Some(DisputeState::Known(Dispute::Lost)) {
                self.plan.amendments.push(Amendment::Lose(id()))?;
            }
            // A node gives each posting the metadata of the first one.
            if posting.in_cluster.map_or_else(
                || place > 0 && posting.metadata != *first,
                |present| present.has_other_metadata,
            ) {
                let removed = first
                    .keys()
                    .filter(|name| !posting.metadata.contains_key(*name));
                let change =
                    Amendment::Metadata(id(), posting.metadata.clone(), removed.cloned().collect());
                self.plan.amendments.push(change)?;
            }
        }
        Ok(())
    }

    /// Compares the row of `posting` with the amount that the later rows have `left` of it. Returns true for a hold that is due, and
    /// that no row has ended.
    fn settle(&mut self, posting: &BookPosting, left: u128) -> Stored<bool> {
        if let Some(why) =
            contradiction(posting, left, self.chart.ledgers[posting.ledger].row.scale)
        {
            self.refused.add(Problem::new(posting.line, why));
        }
        if posting.kind != Kind::Hold || left == 0 {
            return Ok(false);
        }
        let is_due = posting.is_due(self.now_ns);
        // The stated sums contain a hold that has lapsed since the files were written.
        if !is_due || posting.stated.status == Some(Status::Held) {
            for side in [DEBIT, CREDIT] {
                self.chart.held.upsert(&posting.accounts[side], |held| {
                    held[side].add(left, posting.expires_ns)
                })?;
            }
        }
        Ok(is_due)
    }

    fn finish(mut self, transactions: u64) -> Result<BooksPlan> {
        for refunded in std::mem::take(&mut self.refunded).iter() {
            let (at, posting) = refunded?;
            let left = self
                .chart
                .rehearsal
                .left(at)?
                .expect("a posting with a refund is kept");
            self.settle(&posting, left)?;
        }
        let Planner {
            chart,
            transfers,
            mut plan,
            ..
        } = self;
        fail_if_any(&transfers.name, self.wrong, Exit::Usage)?;
        fail_if_any(&transfers.name, self.conflicts, Exit::Conflict)?;
        fail_if_any(&transfers.name, self.refused, Exit::Refused)?;
        (plan.tally.accounts, plan.tally.transactions) = (chart.accounts.len(), transactions);
        plan.tally.balances_compared = chart.check_sums(transfers.are_exported, self.now_ns)?;
        Ok(plan)
    }
}

fn has_ended(hold: &BookPosting) -> bool {
    hold.in_cluster.is_some_and(|present| present.has_ended)
}

/// Says how the end of the books, at which this much is `left` of `posting`, differs from what its row states.
fn contradiction(posting: &BookPosting, left: u128, scale: u8) -> Option<String> {
    let stated = &posting.stated;
    let says = |column, stated: Option<u128>, found: u128| {
        let [stated, found] = [stated.filter(|stated| *stated != found)?, found]
            .map(|amount| decimal::format(amount, scale));
        Some(format!(
            "{column} is {stated}, but the later rows give {found}"
        ))
    };
    let wrong = match (posting.kind, stated.status, stated.dispute) {
        (Kind::Hold, Some(Status::Expired), _) => return None,
        (Kind::Hold, Some(Status::Held), _) if left == 0 => {
            "the hold is held, but a later row ends it"
        }
        (Kind::Hold, Some(Status::Captured | Status::Voided), _) if left > 0 => {
            "the hold has ended, but no later row ends it"
        }
        (_, _, Some(DisputeState::Known(Dispute::Open | Dispute::Lost))) if left == 0 => {
            "the dispute is not won, but later rows reverse the chargeback"
        }
        (_, _, Some(DisputeState::Known(Dispute::Won) | DisputeState::Withdrawn)) if left > 0 => {
            "no later row brings the money of this chargeback back: add a refund of it with reversal"
        }
        _ => {
            let refunded = if posting.label.is_reversal || !posting.moves() {
                0
            } else {
                posting.amount - left
            };
            return says("refunded", stated.refunded, refunded)
                .or_else(|| says("the remaining amount", stated.remaining, left));
        }
    };
    Some(wrong.to_owned())
}

/// Returns the void that ends the expired `hold`, to which `of` refers.
fn void_of(hold: &BookPosting, of: PostingRef) -> BookTransaction {
    BookTransaction {
        id: format!("{}.expired", of.id().replace('/', ".")),
        number: UNREFERRED.index,
        postings: vec![BookPosting {
            kind: Kind::Void,
            amount: 0,
            of: Some(of),
            metadata: [(DATE.to_owned(), hold.date.to_string())].into(),
            label: Default::default(),
            own_name: None,
            has_late_step: false,
            expires_ns: None,
            last_step: None,
            in_cluster: None,
            ..hold.clone()
        }],
        waits_for: None,
    }
}
