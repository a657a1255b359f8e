//! `quorate undo` reverses what one token has posted in a period.
//!
//! The command keeps no state. Each of its postings takes *all that is left* of an earlier one, so
//! the ledger itself prevents a second reversal, whichever process sends it under whichever id.
//! The exceptions are the undos of reversals and adjustments, which have fixed amounts and therefore fixed ids.

mod dates;
mod holds;
mod incident;
mod payments;
mod plan;
mod planner;
mod post;
mod report;
mod tree;

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::Error;

use self::dates::Dates;
use self::incident::Incident;
use self::payments::Payments;
use self::plan::UndoPlan;
use self::planner::Planner;
use self::post::{Outcome, Poster};
use self::report::{Mode, Report};
use super::Global;
use super::output::{Failure, Result, is_lost};

/// Maximum number of passes over the period. A reversal can free the money for one that was refused
/// before it, and another writer can overtake a plan.
const PASSES_MAX: usize = 3;
/// Number of payments whose steps are read at once.
const READS_MAX: usize = 8;

/// Reverse what one token has posted in a period.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  quorate undo --author billing --from 2026-03-02T14:03:00Z --to 2026-03-02T14:20:00Z
  quorate undo --author billing --from 2026-03-02T14:03:00Z --to 2026-03-02T14:20:00Z --yes

The command refunds transfers, reverses refunds, voids open holds and takes adjustments of other holds back,
the newest first, and each transaction completely or not at all. It is safe to interrupt and to repeat. With
--yes, it ends with 10 if it lists something as not reversed.")]
pub struct Undo {
    #[command(flatten)]
    incident: Incident,
    /// Only transactions with a posting in this ledger.
    #[arg(long)]
    ledger: Option<String>,
    /// Post the reversals. Without this option, the command only shows them.
    #[arg(long)]
    yes: bool,
    /// Ignore limits, freezes and closed accounts. This needs the scope ledger:force.
    #[arg(long)]
    force: bool,
}

impl Undo {
    /// Runs the command.
    pub async fn run(self, global: &Global) -> Result {
        self.incident.check()?;
        let client = global.client()?;
        let mode = if self.yes { Mode::Post } else { Mode::Show };
        let mut report = Report::new(global, mode)?;
        let poster = Poster {
            global,
            client: &client,
            incident: &self.incident,
            is_forced: self.force,
        };
        let mut dates = Dates::default();
        for _ in 0..PASSES_MAX {
            report.begin_pass()?;
            if let Err(failure) = self.pass(&poster, &mut dates, &mut report).await {
                return Err(report.interrupted(failure));
            }
            if !report.needs_another_pass() {
                break;
            }
        }
        report.finish(&self.incident)
    }

    async fn pass(
        &self,
        poster: &Poster<'_>,
        dates: &mut Dates,
        report: &mut Report<'_>,
    ) -> Result {
        let client = poster.client;
        let failed = |error: Error| Failure::of(error, client);
        let incident = &self.incident;
        let mut payments = Payments::open(client, incident, self.ledger.as_deref())
            .await
            .map_err(failed)?;
        let planner = Planner::new(client, incident, self.ledger.as_deref())
            .await
            .map_err(failed)?;
        while self.yes || !is_lost() {
            let batch = payments.next_batch().await.map_err(failed)?;
            if batch.is_empty() {
                break;
            }
            let mut dated = Vec::with_capacity(batch.len());
            for payment in batch {
                dated.push((dates.of(poster.global, &payment).await?, payment));
            }
            let plans = stream::iter(dated).map(|(date, payment)| planner.plan(payment, date));
            let mut plans: Vec<UndoPlan> = plans
                .buffered(READS_MAX)
                .try_collect()
                .await
                .map_err(failed)?;
            if self.yes {
                for plan in &mut plans {
                    poster.mark(plan).await.map_err(failed)?;
                }
            }
            report.add_obstacles(&plans).await?;
            plans.retain(|plan| !plan.targets.is_empty());
            if self.yes {
                post_all(poster, plans, report).await?;
            } else {
                report
                    .add_outcomes(&plans, &vec![Outcome::Planned; plans.len()])
                    .await?;
            }
        }
        payments.gaps.iter().try_for_each(|gap| report.add_gap(gap))
    }
}

/// Posts `plans`. Only a refusal shows that a date is closed, because a close could overtake a read.
async fn post_all(
    poster: &Poster<'_>,
    mut plans: Vec<UndoPlan>,
    report: &mut Report<'_>,
) -> Result {
    while !plans.is_empty() {
        let outcomes = poster.post_some(&plans).await;
        let outcomes = outcomes.map_err(|error| Failure::of(error, poster.client))?;
        report.add_outcomes(&plans, &outcomes).await?;
        let mut outcomes = outcomes.iter();
        plans.retain_mut(|plan| match outcomes.next() {
            Some(Outcome::DateClosed) => {
                plan.date = None;
                true
            }
            Some(_) => false,
            None => true,
        });
    }
    Ok(())
}
