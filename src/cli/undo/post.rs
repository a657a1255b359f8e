//! Posts plans as batches of transactions, and writes their marks.

use quorate_client::api::batch::{BatchFate, BatchResult, BatchResults};
use quorate_client::ledgers::Change;
use quorate_client::transactions::TransactionTerms;
use quorate_client::{Ask, Client, Error, Repeat};
use quorate_interchange::journal::DATE;
use serde::Serialize;

use super::incident::{Incident, UNDO_AUTHOR, UNDO_INDEX, UNDO_OF};
use super::plan::{Action, Mark, Reason, UndoPlan, only};
use crate::cli::Global;

/// What has become of a plan.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// It was not sent.
    Planned,
    Posted,
    /// The date of the payment is closed, so the plan must be sent again without it.
    DateClosed,
    Refused(Reason),
}

impl Outcome {
    fn of(plan: &UndoPlan, row: BatchResult<'_>) -> Outcome {
        match row.result {
            BatchFate::Created | BatchFate::Exists => Outcome::Posted,
            BatchFate::Refused
                if plan.date.is_some() && row.code.as_deref() == Some("date_closed") =>
            {
                Outcome::DateClosed
            }
            BatchFate::Refused => Outcome::Refused(Reason {
                code: row.code.unwrap_or_default().into_owned(),
                detail: row.detail.unwrap_or_default(),
            }),
        }
    }
}

#[derive(Serialize)]
struct Batch {
    transactions: Vec<TransactionTerms>,
}

/// Sends plans to the cluster.
pub struct Poster<'a> {
    pub global: &'a Global,
    pub client: &'a Client,
    pub incident: &'a Incident,
    pub is_forced: bool,
}

impl Poster<'_> {
    /// Writes the marks of `plan`. A mark that the cluster refuses becomes an obstacle.
    pub async fn mark(&self, plan: &mut UndoPlan) -> Result<(), Error> {
        for Mark { transfer, index } in std::mem::take(&mut plan.marks) {
            let change = Change {
                metadata: [(UNDO_INDEX.to_owned(), Some(index.to_string()))].into(),
                ..Change::default()
            };
            let ask = change.ask("transfers", &only(&transfer.id));
            match self.global.try_ask(self.client, &ask).await {
                Ok(_) => {}
                Err(Error::Rejection(why)) => {
                    let detail = format!(
                        "it is refunded, but an undo of its refunds would pay it again, because it cannot get the metadata {UNDO_INDEX}: {why}"
                    );
                    plan.leave(&transfer, Reason::new("unmarked", detail));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Returns the outcomes of the first `plans`, at least of one. A node rejects a whole batch that
    /// is too large or has one forbidden posting, so such a batch is shortened.
    pub async fn post_some(&self, mut plans: &[UndoPlan]) -> Result<Vec<Outcome>, Error> {
        loop {
            let reason = match self.post(plans).await {
                Ok(outcomes) => return Ok(outcomes),
                Err(error) => Reason::of(error)?,
            };
            if plans.len() == 1 {
                return Ok(vec![Outcome::Refused(reason)]);
            }
            plans = &plans[..plans.len().isqrt()];
        }
    }

    fn terms(&self, plan: &UndoPlan) -> TransactionTerms {
        let mut steps = plan.steps().into_iter().map(|(target, of)| {
            // An undo opens no dispute and wins none, and it withdraws a wrong chargeback.
            let step = match target.action {
                Action::Void | Action::Lower(_) => return target.step(&of),
                Action::Raise(_) => target.step(&of),
                Action::Reverse => target.step(&of).no_chargeback(),
                Action::Refund | Action::RefundAgain(_) => {
                    target.step(&of).no_reversal().no_chargeback()
                }
            };
            if self.is_forced { step.force() } else { step }
        });
        let first = TransactionTerms::new(&plan.id, steps.next().expect("the plan has a target"));
        let terms = steps
            .fold(first, TransactionTerms::and)
            .metadata(UNDO_OF, &plan.of)
            .metadata(UNDO_AUTHOR, &self.incident.author);
        match &plan.date {
            Some(date) => terms.metadata(DATE, date),
            None => terms,
        }
    }

    async fn post(&self, plans: &[UndoPlan]) -> Result<Vec<Outcome>, Error> {
        let batch = Batch {
            transactions: plans.iter().map(|plan| self.terms(plan)).collect(),
        };
        let ask = Ask::batch("transactions", &batch, Repeat::ById);
        let answer = self.global.try_ask(self.client, &ask).await?;
        match serde_json::from_slice::<BatchResults>(&answer.body) {
            Ok(body) if body.results.len() == plans.len() => {
                let rows = plans.iter().zip(body.results);
                Ok(rows.map(|(plan, row)| Outcome::of(plan, row)).collect())
            }
            _ => Err(Error::Protocol(
                "it lacks the results of the batch".to_owned(),
            )),
        }
    }
}
